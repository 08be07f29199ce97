"""What the operations of ``node.intake`` answer, and their words."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.completeness import PatientsAnswer, reasons_from
from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.care.inbox import InboxUrgency
from p2pmed.medical.exchange.fhir_files import Refused
from p2pmed.medical.exchange.intake.store import Source
from p2pmed.medical.patient.registration import PatientRow
from p2pmed.sentences import say, say_check
from p2pmed.values import Moment, Redacted, Value

Told = Mapping[str, Any]


class SourceState(Value, kw_only=True):
    """A source, and what it has sent since the node started."""

    source: Source
    received: int
    """How many messages came."""
    refused: int
    """How many were refused."""
    last_refusal: str
    """Why the last one was refused."""
    fault: str
    """Why its port or folder cannot be used."""


class Sources(Value, kw_only=True):
    """The systems that send HL7 v2 to this device."""

    sources: tuple[SourceState, ...]
    queued: int
    """Messages that are safe on the disk, and not imported yet."""


class ImportedMessages(NotedAnswer, kw_only=True):
    """What became of the messages of some files."""

    taken: int
    """How many messages were filed."""
    waiting: int
    """How many wait for a person."""
    refused: tuple[Refused, ...]
    complete: bool
    """Whether nothing was refused."""


class WaitingMessage(Redacted, kw_only=True):
    """A message or a file that needs a person's answer."""

    id: bytes
    source: str
    """The system that sent it."""
    came: Moment
    """When it came."""
    why: str
    """Why it waits."""
    gravity: InboxUrgency
    """How grave its content is."""
    lines: tuple[str, ...]
    """What it says, the gravest first; a restricted entry is ``***``."""
    name: str
    """Of the person whom it names, as are ``birth_date``, ``gender`` and ``numbers``."""
    birth_date: str
    gender: str
    numbers: tuple[str, ...]
    """The patient's numbers in it."""
    candidates: tuple[PatientRow, ...]
    """The patients whom it may mean."""
    refused: bool = False
    """Whether the message is broken or of another type: it can only be retried or deleted."""


class NumberedPatient(Redacted, kw_only=True):
    """A patient with her medical record numbers at this facility."""

    patient: PatientRow
    numbers: tuple[str, ...]
    """The patient's numbers, each as ``system|value``."""


class UntiedReferral(Redacted, kw_only=True):
    """An active referral whose patient has no medical record number at this facility yet.

    Incoming messages are matched by that number.
    """

    referral: bytes
    patient: PatientRow
    likely: tuple[NumberedPatient, ...]
    """This facility's own patients who may be the referred one, the likeliest first."""


class TiedPatients(PatientsAnswer, Redacted, kw_only=True):
    """The patients referred to this facility, with their medical record numbers.

    The newest referral comes first.
    """

    ties: tuple[NumberedPatient, ...]
    of: int
    """How many there are in all."""

    def _implied_reasons(self) -> tuple[Incomplete, ...]:
        return reasons_from(more=self.of > len(self.ties))


class ChangedTie(NotedAnswer, Redacted, kw_only=True):
    """The result of changing a patient's medical record numbers at this facility."""

    numbers: tuple[str, ...]
    """The patient's numbers from now on, each as ``system|value``."""
    moved: int
    """Reports that were withdrawn from one patient, and filed for another."""
    taken: int
    """How many waiting messages were imported after the change."""
    waiting: int
    """How many messages still wait."""
    held_back: int = 0
    """Reports under her numbers that were not filed for her, as they may be another person's."""
    unreadable: int = 0
    """FHIR records that were withdrawn and not filed again, because they no longer open here."""


class Waiting(PatientsAnswer, Redacted, kw_only=True):
    """What waits for a person, the gravest first."""

    waiting: tuple[WaitingMessage, ...]
    of: int
    """How many wait in all."""
    referrals: tuple[UntiedReferral, ...] = ()
    """The open referrals whose patient has no number, the urgent ones first."""

    def _implied_reasons(self) -> tuple[Incomplete, ...]:
        return reasons_from(more=self.of > len(self.waiting))


class Answered(NotedAnswer, kw_only=True):
    """What an answer has done."""

    taken: int
    """Messages that were imported by it."""
    waiting: int
    """How many messages still wait."""


def sources(answer: Told) -> list[str]:
    """A line for each source, and its faults."""
    lines = []
    for each in answer["sources"]:
        source = each["source"]
        port = f"{source['host']}:{source['port']}" if source["port"] else ""
        lines.append("  ".join(filter(None, (source["name"], port, source["folder"]))))
        lines.append(say("received: {0}; refused: {1}", each["received"], each["refused"]))
        lines += filter(None, (each["fault"], each["last_refusal"]))
    return [*lines, say("not imported yet: {0}", answer["queued"])]


def imported(answer: Told) -> list[str]:
    """The counts, and each refusal."""
    refused = [f"{each['file']}: {each['why']}" for each in answer.get("refused", ())]
    return [
        say("taken: {0}; waiting for a person: {1}", answer["taken"], answer["waiting"]),
        *refused,
    ]


def waiting(answer: Told) -> list[str]:
    """Each message with its question, and whom it may mean."""
    lines = []
    for each in answer["waiting"]:
        who = each["name"], each["birth_date"], each["gender"], *each["numbers"]
        lines += [
            "  ".join(filter(None, (each["id"][:8], each["source"], *who))),
            f"  {each['why']}",
        ]
        said = "; ".join(each["lines"])
        is_first = InboxUrgency(each["gravity"]).level
        lines += [say_check("CAREFUL: {0}", said) if is_first else f"  {said}"] if said else []
        lines += (
            f"  --patient {one['patient'][:8]}  {one['name']}  {one['birth_date']}"
            for one in each["candidates"]
        )
    for each in answer.get("referrals", ()):
        lines.append(say("referred without a number: {0}", _person(each["patient"])))
        lines += (f"  {one['numbers'][0]}  {_person(one['patient'])}" for one in each["likely"])
    return [*lines, say("waiting for a person: {0}", answer["of"])]


def ties(answer: Told) -> list[str]:
    """Format one line of text per referred patient, with her medical record numbers."""
    lines = ["  ".join((_person(e["patient"]), *e["numbers"])) for e in answer["ties"]]
    left = answer["of"] - len(lines)
    return [*lines, *([say("and {0} more", left)] if left else [])] or [say("nothing new")]


def tied(answer: Told) -> list[str]:
    """Format the result of changing a patient's medical record numbers as lines of text."""
    lines: list[str] = [say("reports that have moved: {0}", answer["moved"])]
    if count := answer["held_back"]:
        lines.append(
            say(
                "reports that were not filed for this patient, because the details differ: {0}",
                count,
            )
        )
    if count := answer["unreadable"]:
        lines.append(say("entries that were withdrawn, and must be sent again: {0}", count))
    return [*lines, *imported(answer)]


def _person(row: Told) -> str:
    return "  ".join(filter(None, (row["patient"][:8], row["name"], row["birth_date"])))
