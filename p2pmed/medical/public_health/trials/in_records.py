"""A patient's entries of trials: found by the patient's keys, and shown in the timeline.

Rule: no entry of a trial has a pseudonym. Its subject is a name that a key of the patient gives: a
closed one if the trial's title names a secret, since every member reads that title.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import InvalidTransaction
from p2pmed.functions.hooks import Result, TimelineSource, Withdrawal
from p2pmed.functions.typed_lookups import day_text
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.display.parts import with_parts
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY, category_meta
from p2pmed.medical.public_health.trials import packets
from p2pmed.medical.public_health.trials.outline import outline
from p2pmed.medical.public_health.trials.rules import (
    STEPS,
    TRIALS,
    TrialEntry,
    TrialRow,
    What,
    replaced_parties,
)
from p2pmed.medical.public_health.trials.tally import Board
from p2pmed.medical.record.access.medicine_names import (
    entries_under_names,
    open_category_keys,
    restricted_category_keys,
)
from p2pmed.medical.record.access.refiled_categories import filing_of, opening_key
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.named_things import UnlinkableNameUse, next_unlinkable_names
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.typed.fields import patient_reference, without_empty
from p2pmed.sentences import say, say_as

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

NAMES: Final = partial(next_unlinkable_names, UnlinkableNameUse.TRIAL)


def key_of(under: CategoryKey, commitment: bytes) -> bytes:
    """The key of one entry."""
    return under.derive(salt=commitment, info=b"p2pmed/1 trial key")[:32]


def _keys(node: Records, patient: bytes) -> list[CategoryKey]:
    return [
        *open_category_keys(node, patient, UnlinkableNameUse.TRIAL.category),
        *restricted_category_keys(node, patient),
    ]


def names_of(node: Records, patient: bytes) -> Iterator[tuple[CategoryKey, bytes, list[Entry]]]:
    """Each name under which the patient takes part in a trial, with its key and its entries."""
    if next(TRIALS.scan(node.state()), None) is not None:
        for key in _keys(node, patient):
            yield from (
                (key, name, some)
                for name, some in entries_under_names(node, key, patient, NAMES)
                if some
            )


def _entries(node: Records, patient: bytes) -> list[Entry]:
    every = (entry for _, _, entries in names_of(node, patient) for entry in entries)
    return [each for each in every if each.kind.startswith("trial.") and not each.is_blank]


async def grades(
    node: Records, patient: bytes, reports: Iterable[bytes]
) -> list[tuple[str, str, str]]:
    """Of each safety report that opens here: the event's day or "", its own day, and its grade."""
    entries = [each for each in map(node.find, reports) if each and not each.is_blank]
    if not entries:
        return []
    with node.reader.nameless():
        notes = await _notes(node, patient, entries)
    said = (parse_json(each.resource, "record") for each in notes)
    return [(e.get("detected", ""), e["recordedDate"], e["seriousness"]["text"]) for e in said]


def _board_of(node: Records, row: TrialRow, name: bytes) -> Board:
    """A trial with one participant's steps, so that opening a record reads nobody else's."""
    own = (STEPS.get(node.state(), row.id, each.id) for each in node.desk.logs.about(name))
    general = (each for each in outline(node.state(), row.id) if not each.name)
    return Board(row, [*general, *filter(None, own)], (), replaced_parties(node.state(), row))


async def _notes(node: Records, patient: bytes, entries: Sequence[Entry]) -> list[Result]:
    await node.reader.reading(entries, about=patient)
    keys, notes, boards = _keys(node, patient), [], dict[bytes, Board]()
    for entry in entries:
        body = node.body(entry)
        if not isinstance(body, TrialEntry) or not (row := TRIALS.get(node.state(), body.trial)):
            continue
        name = entry.envelope.subject
        board = boards[row.id + name] = boards.get(row.id + name) or _board_of(node, row, name)
        step = board.retracted.get(entry.id)
        ended = Withdrawal(id=step.id, reason="entered-in-error") if step else None
        tried = [(each.category, key_of(each, body.packet.commitment)) for each in keys]
        if opening := opening_key(node, patient, entry):
            tried = [(UnlinkableNameUse.TRIAL.category, opening)]
        for category, key in tried:
            item = packets.opened(entry.id, body.packet, [key])
            with suppress(InvalidTransaction, KeyError, TypeError):  # no honest site wrote that
                if item is not None:
                    said = parse_json(item.content.encode(), "record")
                    members = with_parts(_fhir(body, row.terms.title, said, patient))
                    label = category_meta(category if category in RESTRICTED_CATEGORIES else None)
                    note = Result(
                        id=entry.id,
                        author=entry.author,
                        resource=encode_json(without_empty(**members, meta=label)),
                        kind=members["resourceType"],
                        occurred_ms=body.day * DAY_MS,
                        withdrawal=ended,
                    )
                    notes.append(note)
    return notes


def _own_key(node: Records, entry: Entry, under: CategoryKey) -> bytes:
    if not isinstance(body := node.body(entry), TrialEntry):
        return b""
    key = key_of(under, body.packet.commitment)
    return key if packets.opened(entry.id, body.packet, [key]) else b""


def _visit_of(node: Records, entry: Entry) -> bytes:
    body = node.body(entry)
    if not isinstance(body, TrialEntry) or body.what != What.FORM:
        return b""
    return body.trial + str(body.number).encode()


def closed_as(node: Records, patient: bytes, step: bytes) -> Category | None:
    """The closed category of an entry, if it has one; one that does not open here is closed."""
    if (entry := node.find(step)) is None:
        return None
    filing = filing_of(node, patient, entry)
    sealed = (key.category for key in _keys(node, patient) if _own_key(node, entry, key))
    category = filing.category if filing else next(sealed, NARROWEST_CATEGORY)
    return category if category in RESTRICTED_CATEGORIES else None


def _fhir(body: TrialEntry, title: str, said: Mapping[str, Any], patient: bytes) -> dict[str, Any]:
    day, subject = day_text(body.day), patient_reference(patient)
    if body.what == What.FORM:
        return {**said["answers"], "subject": subject, "authored": day}
    if body.what == What.SAFETY:
        return {
            "resourceType": "AdverseEvent",
            "actuality": "actual",
            "event": {"text": f"{said['text']} ({title})"},
            "subject": subject,
            "date": said.get("began") or day,
            "detected": said.get("began"),
            "recordedDate": day,
            "seriousness": {"text": said["grade"].replace("-", " ")},
        }
    if body.what == What.CONSENT:
        text = say(
            "{0}: consent to version {1}, {2}",
            said["participant"],
            said["version"],
            say_as("choice", said["how"]),
        )
    elif body.what == What.MISSING:
        text = say("visit {0} is missing: {1}", body.number, said["reason"])
    elif body.what == What.RETRACTION:
        text = say("an entry was taken back: {0}", said["reason"])
    else:
        text = say("withdrawn: {0}", said["reason"])
    return {
        "resourceType": "Observation",
        "status": "final",
        "code": {"text": say("Clinical trial: {0}", title)},
        "subject": subject,
        "effectiveDateTime": day,
        "valueString": text,
    }


def _recipients(node: Records, entry: Entry) -> list[str]:
    return ["the trial's sponsor", *(["the trial's board"] if entry.kind == "trial.safety" else [])]


TIMELINE: Final = TimelineSource(
    kinds=frozenset({"trial.entry", "trial.safety"}),
    open=_notes,
    find=_entries,
    own_key=_own_key,
    matter=_visit_of,
    recipients=_recipients,
)
