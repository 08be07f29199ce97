"""``gap.answer``: a person says whether anything was recorded in a lost or restored device's gap.

No program can know that. An answer names patients only by marks that their readers can recompute
(``medical/record/access/gap_marks.py``). Implements ``spec/restore.md``, section 8. Pure.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.revocation import may_revoke
from p2pmed.kinds.declarations import refuse_named_patient, transaction
from p2pmed.kinds.entry_ids import UndoneEntryId
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.membership import as_enrolled, member, revocation_facts
from p2pmed.mesh.restore_gaps import RESTORE_GAPS
from p2pmed.mesh.successors import acts_as_device
from p2pmed.values import Value
from p2pmed.wire.codec import Bytes16, Bytes32, Text, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

GAP_ANSWER: Final = "gap.answer"
MARKS_MAX: Final = 1_024
REPLACED_MAX: Final = 64
ANY_PAPER: Final = bytes(16)
"""A mark that stands for all papers, where those of a named patient could not be marked."""


class LaterWork(StrEnum):
    """What was recorded in a gap, the least cautious first; the values are part of the protocol."""

    NOTHING = "nothing"
    PATIENTS = "patients"
    UNKNOWN = "unknown"
    UNANSWERED = "unanswered"


class GapAnswer(Wire):
    """``gap.answer``: what a device recorded after the last of its entries that came back."""

    gap: Bytes16
    later: LaterWork
    marks: Annotated[tuple[Bytes16, ...], msgspec.Meta(max_length=MARKS_MAX)]
    """One for each registration and each valid prescription of a patient who is named."""
    replaces: Annotated[tuple[UndoneEntryId, ...], msgspec.Meta(max_length=REPLACED_MAX)]
    """The answers that its author knew, so that no clock decides."""


class GapAsked(Wire):
    """``gap.asked``: as ``patient.asked``, which would tell everybody that she was named."""

    gap: Bytes16
    marks: Annotated[tuple[Bytes16, ...], msgspec.Meta(min_length=1, max_length=MARKS_MAX)]


class AnswerRow(Wire):
    """An answer, with who gave it, where and when."""

    answer: GapAnswer
    author: Bytes32
    place: Text
    written_ms: TimeMs


_ANSWERS: Final = Table("gap_answer", AnswerRow, b"yA")
_GAP_REQUESTS: Final = Table("gap_asked", GapAsked, b"yQ")
"""Key of both: the gap's id (16) + the transaction's id (32)."""


class GapAnswers(Value):
    """The answers about one gap that no other replaces; several if they were given apart."""

    gap: bytes
    rows: dict[bytes, AnswerRow]

    @property
    def later(self) -> LaterWork:
        """The most cautious of a gap's standing answers."""
        given = (row.answer.later for row in self.rows.values())
        return max(given, key=[*LaterWork].index, default=LaterWork.UNANSWERED)

    @property
    def marks(self) -> tuple[bytes, ...]:
        """The marks of all who are named."""
        return tuple(mark for row in self.rows.values() for mark in row.answer.marks)

    def replaced_by(self, later: LaterWork, marks: Iterable[bytes] = ()) -> GapAnswer:
        """Make the body of an answer that takes their place."""
        return GapAnswer(self.gap, later, tuple(sorted({*marks})), (*self.rows,)[:REPLACED_MAX])


def gap_answers(view: Readable, device: bytes, incarnation: bytes = b"") -> GapAnswers:
    """The answers about the restore that began a device's log, or else about its revocation."""
    gap = labelled_digest("gap", device + incarnation)[:16]
    rows = {
        name: row
        for name, row in _ANSWERS.scan(view, gap)
        if incarnation or row.author != device  # a thief must not vouch for the stolen laptop
        if may_answer(view, row.author, row.place, device)
    }
    replaced = {name for row in rows.values() for name in row.answer.replaces}
    return GapAnswers(gap, {name: row for name, row in rows.items() if name not in replaced})


def mark_of(secret: bytes, gap: bytes, requested: str = "") -> bytes:
    """The mark by which only the holders of ``secret`` see that an answer names its owner."""
    return labelled_digest("gap mark", secret + gap + requested.encode())[:16]


def may_answer(view: Readable, author: bytes, place: str, device: bytes) -> bool:
    """Whether ``author``, at ``place``, is a device's colleague, successor or supervisor."""
    by, lost = member(view, author), member(view, device)
    if by is None or lost is None:
        return False
    enrolled = as_enrolled(view, device, lost)
    # A pharmacy may share its place with a clinic, and does not know the clinic's register.
    if place in (lost.place, enrolled.place) and not {*by.roles}.isdisjoint(lost.roles):
        return True
    is_above = may_revoke(revocation_facts(author, by), revocation_facts(device, enrolled))
    return is_above or acts_as_device(view, author, device)


def gap_entries(view: Readable) -> int:
    """How many restores and answers about gaps a state has; it tells when one has come."""
    return sum(1 for table in (RESTORE_GAPS, _ANSWERS) for _ in view.scan(table.prefix))


def asked_marks(view: Readable, gap: bytes) -> tuple[bytes, ...]:
    """The marks which say that a named patient was asked about something."""
    return tuple(mark for _, row in _GAP_REQUESTS.scan(view, gap) for mark in row.marks)


@transaction(
    GAP_ANSWER,
    GapAnswer,
    refuse_named_patient,
    ordered=False,
    since=11,
    traits=(TransactionTrait.UPKEEP,),
)
def _answer(act: Act[GapAnswer], view: View) -> None:
    """It names no patient. It counts only from the device's colleague, successor or supervisor."""
    row = AnswerRow(act.body, act.entry.author, act.member.place, act.entry.envelope.wall)
    _ANSWERS.put(view, row, act.body.gap, act.entry.id)


@transaction(
    "gap.asked",
    GapAsked,
    refuse_named_patient,
    ordered=False,
    roles=CARE_ROLES,
    since=11,
    traits=(TransactionTrait.UPKEEP,),
)
def _record_request(act: Act[GapAsked], view: View) -> None:
    """It names no patient."""
    _GAP_REQUESTS.put(view, act.body, act.body.gap, act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_answer, _record_request)
