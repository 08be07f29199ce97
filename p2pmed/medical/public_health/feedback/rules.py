"""Transactions of feedback: a box of slips, bags of sealed answers, the count, and the result.

Rule: only the council that printed a box publishes of it, so its own log decides which slip is
spent. Implements ``spec/feedback.md``.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.declarations import Family, refuse_named_patient
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import Day, duplicate_fault
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import OVERSEER_ROLES, STAFF
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.ledger.state import View
from p2pmed.medical.public_health.feedback.slips import QUESTIONS, SEALED_BYTES, Secret, mark_of
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.successors import acts_as_device
from p2pmed.values import replace
from p2pmed.wire.codec import Bytes32, Text, Wire

SLIPS_MIN: Final = 50
SLIPS_MAX: Final = 500
BATCH_MIN: Final = 10
BAG_SLOTS: Final = 8

Count = Annotated[int, msgspec.Meta(ge=0, le=10**6)]
Slot = Annotated[bytes, msgspec.Meta(min_length=SEALED_BYTES, max_length=SEALED_BYTES)]
Tally = Annotated[
    tuple[tuple[Count, Count, Count], ...],
    msgspec.Meta(min_length=len(QUESTIONS), max_length=len(QUESTIONS)),
]
"""For each question: yes, partly, no."""


class FeedbackRefusal(RefusalReason):
    """Why feedback is not published."""

    SLIP = "feedback_slip_spent", "A slip is not of this box, or has been counted."
    FEW = "feedback_too_few", "Fewer than ten answers are never published."


class FeedbackBox(Wire):
    """``feedback.box``: a council has printed slips for a facility."""

    place: Text
    day: Day
    marks: Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=SLIPS_MIN, max_length=SLIPS_MAX)]
    """Sorted, so that they say nothing of the order in the box."""

    @property
    def fault(self) -> str:
        """A slip stands there once."""
        return duplicate_fault("marks", self.marks)


class FeedbackBag(Wire):
    """``feedback.bag``: what was handed in here during a week, filled up with blanks."""

    slots: Annotated[tuple[Slot, ...], msgspec.Meta(min_length=BAG_SLOTS, max_length=BAG_SLOTS)]


class FeedbackAccount(Wire, kw_only=True):
    """``feedback.account``: a facility gives a box back, and says what became of its slips."""

    box: EntryId
    drawn: Count
    void: Count
    visits: Count


class FeedbackResult(Wire, kw_only=True):
    """``feedback.result``: slips that were answered, and their ticks added up."""

    box: EntryId
    returned: Count
    """Unused slips, as the council counted them."""
    secrets: Annotated[tuple[Secret, ...], msgspec.Meta(max_length=SLIPS_MAX)]
    tally: Tally

    @property
    def fault(self) -> str:
        """No slip counts twice."""
        if any(sum(each) > len(self.secrets) for each in self.tally):
            return "tally: more ticks than slips"
        return duplicate_fault("secrets", self.secrets)


class BoxRow(NewestWinsRow):
    """A box, with all its results."""

    council: Bytes32
    place: Text
    day: Day
    slips: Count
    answers: Count
    tally: Tally
    returned: Count | None


class SlipRow(Wire):
    """A printed slip."""

    box: Bytes32
    is_spent: bool


class AccountRow(NewestWinsRow):
    """A facility's newest count of a box."""

    account: FeedbackAccount


BOXES: Final = Table("feedback_box", BoxRow, b"Tb")
SLIPS: Final = Table("feedback_slip", SlipRow, b"Tl")
"""Key: the council's device + the mark."""
ACCOUNTS: Final = Table("feedback_account", AccountRow, b"Ta")
"""Key: box + the writer's place."""
BAGS: Final = Table("feedback_bag", NewestWinsRow, b"Tg")
_transaction: Final = Family(ordered=False, since=6)


def _check_box(act: Act[FeedbackBox], view: View) -> Checked:
    own, place = act.member.place, act.body.place
    if own == place or not place_covers(own, place):
        return Rejection.NOT_THE_PARTY
    if any(SLIPS.get(view, act.entry.author, each) for each in act.body.marks):
        return FeedbackRefusal.SLIP
    return refuse_named_patient(act, view)


@_transaction(
    "feedback.box", FeedbackBox, _check_box, roles=OVERSEER_ROLES, refusals=FeedbackRefusal
)
def _box(act: Act[FeedbackBox], view: View) -> None:
    """Refused `not_the_party` unless the facility lies below the writer's place, and
    `feedback_slip_spent` for a slip of an earlier box.
    """
    entry, body, nothing = act.entry, act.body, ((0, 0, 0),) * len(QUESTIONS)
    made = entry.envelope.hlc, entry.id, entry.author, body.place, body.day, len(body.marks)
    BOXES.put(view, BoxRow(*made, 0, nothing, None), entry.id)
    for mark in body.marks:
        SLIPS.put(view, SlipRow(entry.id, False), entry.author, mark)


@_transaction(
    "feedback.bag",
    FeedbackBag,
    refuse_named_patient,
    roles=STAFF | OVERSEER_ROLES,
    traits=(SealedFor.NAMED,),
)
def _bag(act: Act[FeedbackBag], view: View) -> None:
    """It names no patient, facility or reader."""
    BAGS.put(view, NewestWinsRow(act.entry.envelope.hlc, act.entry.id), act.entry.id)


@_transaction("feedback.account", FeedbackAccount, refuse_named_patient, roles=STAFF)
def _account(act: Act[FeedbackAccount], view: View) -> None:
    """Readers heed the newest from the box's facility."""
    row = AccountRow(act.entry.envelope.hlc, act.entry.id, act.body)
    put_newest(ACCOUNTS, view, row, act.body.box, act.member.place.encode())


def _check_result(act: Act[FeedbackResult], view: View) -> Checked:
    body, box = act.body, BOXES.get(view, act.body.box)
    if box is None or not acts_as_device(view, act.entry.author, council := box.council):
        return Rejection.NOT_THE_PARTY
    if 0 < len(body.secrets) < BATCH_MIN:
        return FeedbackRefusal.FEW
    slips = (SLIPS.get(view, council, mark_of(council, each)) for each in body.secrets)
    if any(each != SlipRow(body.box, False) for each in slips):
        return FeedbackRefusal.SLIP
    return refuse_named_patient(act, view)


@_transaction(
    "feedback.result",
    FeedbackResult,
    _check_result,
    roles=OVERSEER_ROLES,
    refusals=FeedbackRefusal,
    follows=lambda body, _: (body.box,),
)
def _result(act: Act[FeedbackResult], view: View) -> None:
    """Refused `not_the_party` from another device than the box's, `feedback_too_few` with one to
    nine slips, and `feedback_slip_spent`.
    """
    body, box = act.body, BOXES.get(view, act.body.box)
    assert box is not None  # checked
    pairs = zip(box.tally, body.tally, strict=True)
    tally = tuple((a[0] + b[0], a[1] + b[1], a[2] + b[2]) for a, b in pairs)
    answers = box.answers + len(body.secrets)
    BOXES.put(view, replace(box, answers=answers, tally=tally, returned=body.returned), body.box)
    for secret in body.secrets:
        SLIPS.put(view, SlipRow(body.box, True), box.council, mark_of(box.council, secret))


KINDS: Final[tuple[Kind[Any], ...]] = (_box, _bag, _account, _result)
