"""The transactions of a dispute, and who may write which.

Rule: all of them are mergeable, because parties and arbiters belong to different meshes. One
device, the office, seats the panel and closes the dispute; whatever others write only adds facts,
and no check asks that another's fact be absent. So the order of arrival changes no outcome.
Members see who disputes with whom, and who voted. Words, amounts and the votes themselves are
sealed. Implements ``spec/arbitration.md``.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum, StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import CredentialError
from p2pmed.identity.persons import Countersignature, check_countersignature
from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId, OptionalEntryId
from p2pmed.kinds.fields import DAY_MS, Pseudonym, duplicate_fault
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member
from p2pmed.kinds.roles import CARE_ROLES, OVERSEER_ROLES
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.insurance.scheme import Order, claim_head, note_dispute, order
from p2pmed.medical.record.named_things import PlaceKeys
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.mesh.membership import member
from p2pmed.mesh.qualifications import (
    ARBITER_SCOPES,
    is_registered,
    missing_qualification,
    qualifications,
)
from p2pmed.mesh.successors import acts_as_device
from p2pmed.wire import cbor
from p2pmed.wire.codec import Bytes32, OptionalId, Text, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

CLAIM_SCOPE, OPERATION_SCOPE = ARBITER_SCOPES
PANEL_SIZES: Final = (1, 3, 5)
ANSWER_DAYS: Final = 14
DECIDE_DAYS: Final = 30
APPEAL_DAYS: Final = 30
PURPOSE: Final = "arbitration"
"""What signatures and wrapped keys are bound to."""

People = Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=1, max_length=max(PANEL_SIZES))]
Name = Annotated[str, msgspec.Meta(min_length=1, max_length=64)]


class Refused(RefusalReason):
    """Why a step of a dispute is refused."""

    UNKNOWN = "arbitration_unknown", "This dispute, or its panel, is not known here."
    PARTIAL = "arbitration_partial", "An arbiter or the office belongs to a party of this dispute."
    VOTED = "arbitration_voted", "This arbiter has already voted in this dispute."
    UNHEARD = "arbitration_unheard", "The other party has not answered, and still has time to."
    NO_APPEAL = "arbitration_no_appeal", "Nobody has appealed, or the appeal was decided."
    EARLY = "arbitration_early", "The time to appeal is not over."
    CLOSED = "arbitration_closed", "This dispute is closed."


class Side(StrEnum):
    """A party of a dispute."""

    PATIENT = "patient"
    PROVIDER = "provider"
    INSURER = "insurer"


class Step(IntEnum):
    """What happens in a dispute. A party writes the first four."""

    EVIDENCE = 1
    APPEAL = 2
    ACCEPT = 3
    WITHDRAW = 4
    PANEL = 5
    VOTE = 6
    CLOSE = 7


class ArbiterOffer(Wire):
    """``arbitration.offer``: a person is willing to arbitrate, and reads at the author's device."""

    name: Name
    box: Bytes32
    """The person's own X25519 key."""
    word: Countersignature


class Matter(Wire, kw_only=True):
    """What every member may know of a dispute."""

    claim: OptionalEntryId
    """Empty for an operation, which only the sealed complaint names."""
    provider: Text
    """The facility's path."""
    insurer: OptionalId
    """Its device, if it is a party."""
    claimant: Side
    respondent: Side
    office: Bytes32
    speaker: OptionalId
    """The patient's signing key for this dispute alone, if the patient is the claimant."""

    @property
    def scope(self) -> str:
        """The qualification that its arbiters need."""
        return CLAIM_SCOPE if self.claim else OPERATION_SCOPE


class DisputeOpen(Wire, kw_only=True):
    """``arbitration.open``: a complaint. The subject is a name that the patient's keys give."""

    matter: Matter
    told: PlaceKeys
    """The dispute's key, for the parties and the office."""
    sealed: SealedContent


class Submission(Wire, kw_only=True):
    """``arbitration.submit``: a party's evidence, appeal, acceptance or withdrawal."""

    dispute: EntryId
    step: Step
    panel: OptionalEntryId
    """Whose decision is appealed or accepted."""
    told: PlaceKeys
    """Empty, or a key of its own if only the arbiters may read it."""
    sealed: SealedContent
    word: Countersignature | None
    """The patient's, by the dispute's ``speaker``."""


class PanelSeat(Wire, kw_only=True):
    """``arbitration.seat``: these people decide; they replace any earlier panel."""

    dispute: EntryId
    arbiters: People
    appeal: bool
    told: PlaceKeys

    @property
    def fault(self) -> str:
        """An even number could tie."""
        odd = len(self.arbiters) in PANEL_SIZES
        return duplicate_fault("arbiters", self.arbiters) or (
            "" if odd else "arbiters: not 1, 3 or 5"
        )


class Vote(Wire, kw_only=True):
    """``arbitration.vote``: one arbiter's sealed opinion, signed by that person's own key."""

    dispute: EntryId
    panel: EntryId
    sealed: SealedContent
    word: Countersignature


class DisputeClose(Wire, kw_only=True):
    """``arbitration.close``: the decision of these votes is binding."""

    dispute: EntryId
    votes: Annotated[tuple[EntryId, ...], msgspec.Meta(min_length=1, max_length=max(PANEL_SIZES))]
    order: Order | None
    """What the insurer has to do about the claim."""
    locked: Annotated[bytes, msgspec.Meta(max_length=256)]
    """The amount of an award, under the claim's key."""


class ArbiterRow(NewestWinsRow):
    """A person's newest offer."""

    name: Name
    box: Bytes32
    device: Bytes32


class DisputeRow(Wire):
    """A dispute, and when and under which name it was opened."""

    matter: Matter
    subject: Pseudonym
    at: TimeMs


class StepRow(Wire, kw_only=True):
    """One step of a dispute."""

    id: Bytes32
    step: Step
    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]
    side: Side | None = None
    panel: OptionalId = b""
    people: tuple[Bytes32, ...] = ()
    """A panel's arbiters, the one who voted, or the votes that a close names."""
    appeal: bool = False

    @property
    def at(self) -> int:
        """When it was written, by its author's clock."""
        return self.hlc >> 16


ARBITERS: Final = Table("arbiter", ArbiterRow, b"Aa")
"""Key: the person (32)."""
DISPUTES: Final = Table("arbitration", DisputeRow, b"Ad")
"""Key: id of the opening (32)."""
STEPS: Final = Table("arbitration_step", StepRow, b"As")
"""Key: dispute (32) + id of the step (32)."""
_transaction: Final = Family(ordered=False, everywhere=True, refusals=Refused, since=6)


def steps(view: Readable, dispute: bytes, *which: Step) -> list[StepRow]:
    """A dispute's steps of these sorts, or all of them, the oldest first."""
    found = (row for _, row in STEPS.scan(view, dispute) if not which or row.step in which)
    return sorted(found, key=lambda row: (row.hlc, row.id))


def side_of(view: Readable, matter: Matter, device: bytes, known: Member | None) -> Side | None:
    """For which party a device speaks. A patient has no device, and speaks by a signature."""
    found = None
    if matter.insurer and acts_as_device(view, device, matter.insurer):
        found = Side.INSURER
    elif known and _is_provider(view, matter, known):
        found = Side.PROVIDER
    return found if found in (matter.claimant, matter.respondent) else None


def is_partial(view: Readable, matter: Matter, device: bytes) -> bool:
    """Whether a device is the provider's or the insurer's, who both have a stake in a claim."""
    known, head = member(view, device), claim_head(view, matter.claim) if matter.claim else None
    if known is None or (head is not None and acts_as_device(view, device, head.insurer)):
        return True
    return _is_provider(view, matter, known)


def _is_provider(view: Readable, matter: Matter, who: Member) -> bool:
    is_there = who.place == matter.provider or is_at_facility(view, who.place, matter.provider)
    return is_there and not CARE_ROLES.isdisjoint(who.roles)


def unfit(view: Readable, matter: Matter, person: bytes, at_ms: int) -> RefusalReason | None:
    """Why a person may not decide a dispute at a moment."""
    offer = ARBITERS.get(view, person)
    if offer is None or not (is_registered(view) or qualifications(view, person)):
        return Rejection.QUALIFICATION_MISSING
    issuers = {each.issuer for each in qualifications(view, person) if not each.revoked}
    if any(is_partial(view, matter, device) for device in (offer.device, *sorted(issuers))):
        return Refused.PARTIAL
    return missing_qualification(view, person, matter.scope, at_ms, place=matter.provider)


def signed(author: bytes, *said: bytes | str | int) -> bytes:
    """What a person signs (32 bytes): these values, for a transaction of the device ``author``."""
    return labelled_digest(PURPOSE, cbor.encode([author, *said]))


def _holds(act: Act[Any], word: Countersignature, *said: bytes | str | int) -> bool:
    try:
        check_countersignature(word, act.context.network, PURPOSE, signed(act.entry.author, *said))
    except CredentialError:
        return False
    return True


def _now(act: Act[Any]) -> int:
    return act.entry.envelope.hlc >> 16


def _note(act: Act[Any], view: View, step: Step, **more: Any) -> None:
    row = StepRow(id=act.entry.id, step=step, hlc=act.entry.envelope.hlc, **more)
    STEPS.put(view, row, act.body.dispute, act.entry.id)


def _check_offer(act: Act[ArbiterOffer], view: View) -> Checked:
    body = act.body
    return None if _holds(act, body.word, body.name, body.box) else Rejection.SIGNATURE_WRONG


@_transaction("arbitration.offer", ArbiterOffer, _check_offer, follows=lambda body, state: ())
def _offer(act: Act[ArbiterOffer], view: View) -> None:
    """Refused `signature_wrong`. A person's newest offer counts; it qualifies for nothing."""
    entry, body = act.entry, act.body
    row = ArbiterRow(entry.envelope.hlc, entry.id, body.name, body.box, entry.author)
    put_newest(ARBITERS, view, row, body.word.signer)


def _check_open(act: Act[DisputeOpen], view: View) -> Checked:
    matter = act.body.matter
    sides = {matter.claimant, matter.respondent}
    if (
        not (act.body.sealed.whole and act.entry.envelope.subject)
        or matter.respondent in (Side.PATIENT, matter.claimant)
        or bool(matter.speaker) != (Side.PATIENT in sides)
        or bool(matter.insurer) != (Side.INSURER in sides)
        or (matter.insurer and not matter.claim)
    ):
        return Rejection.MALFORMED
    if matter.claim:
        head = claim_head(view, matter.claim)
        if head is None:
            return Rejection.CLAIM_UNKNOWN
        if head.provider != matter.provider or matter.insurer not in (b"", head.insurer):
            return Rejection.REFERENCE_MISMATCH
    if (
        not matter.speaker
        and side_of(view, matter, act.entry.author, act.member) != matter.claimant
    ):
        return Rejection.NOT_THE_PARTY
    office = member(view, matter.office)
    if office is None or OVERSEER_ROLES.isdisjoint(office.roles):
        return Rejection.NOT_THE_PARTY
    return Refused.PARTIAL if is_partial(view, matter, matter.office) else None


def _takers(
    body: DisputeOpen | Submission | PanelSeat | Vote | DisputeClose, state: Readable
) -> Iterator[str | bytes]:
    """Who takes part: the parties, the office, and the devices of arbiters who are seated."""
    row = body if isinstance(body, DisputeOpen) else DISPUTES.get(state, body.dispute)
    if row is not None:
        yield from (row.matter.provider, row.matter.insurer, row.matter.office)
    for person in body.arbiters if isinstance(body, PanelSeat) else ():
        if offer := ARBITERS.get(state, person):
            yield offer.device


_STEP: Final = Concerns(
    reach=EntryReach.INVOLVED, topics=lambda body: [body.dispute], readers=_takers, joint=True
)


@_transaction(
    "arbitration.open",
    DisputeOpen,
    _check_open,
    follows=lambda body, state: (body.matter.claim,),
    concerns=Concerns(to=lambda body: body.matter.provider, readers=_takers, joint=True),
    traits=(SealedFor.ADMITTED,),
)
def _open(act: Act[DisputeOpen], view: View) -> None:
    """Refused `claim_unknown`, `reference_mismatch` unless the parties are the claim's,
    `not_the_party`, `arbitration_partial` for an office of the provider or the insurer.
    """
    row = DisputeRow(act.body.matter, act.entry.envelope.subject, _now(act))
    DISPUTES.put(view, row, act.entry.id)
    if row.matter.insurer:
        note_dispute(view, row.matter.claim, act.entry.id, has_ended=False)


def _speaker(act: Act[Submission], view: View, matter: Matter) -> Side | None:
    body = act.body
    if body.word is None:
        return side_of(view, matter, act.entry.author, act.member)
    said = body.dispute, int(body.step), body.panel, body.sealed.commitment
    is_patient = body.word.signer == matter.speaker and _holds(act, body.word, *said)
    return Side.PATIENT if is_patient else None


def _panel(view: Readable, dispute: bytes, panel: bytes) -> StepRow | None:
    row = STEPS.get(view, dispute, panel)
    return row if row and row.step is Step.PANEL else None


def _check_submit(act: Act[Submission], view: View) -> Checked:
    body, row = act.body, DISPUTES.get(view, act.body.dispute)
    on_decision = body.step in (Step.APPEAL, Step.ACCEPT)
    if body.step >= Step.PANEL or not body.sealed.whole or on_decision != bool(body.panel):
        return Rejection.MALFORMED
    if row is None or (on_decision and _panel(view, body.dispute, body.panel) is None):
        return Refused.UNKNOWN
    side = _speaker(act, view, row.matter)
    if side is None or (body.step is Step.WITHDRAW and side != row.matter.claimant):
        return Rejection.NOT_THE_PARTY
    return None


def _before(body: Submission | PanelSeat | Vote | DisputeClose, state: Readable) -> Iterator[bytes]:
    """The dispute, its steps, and what makes its arbiters fit."""
    yield body.dispute
    earlier = steps(state, body.dispute)
    yield from (each.id for each in earlier)
    seated = [each.people for each in earlier if each.step is Step.PANEL][-1:]
    for person in body.arbiters if isinstance(body, PanelSeat) else sum(seated, ()):
        yield from (each.id for each in qualifications(state, person))
        if offer := ARBITERS.get(state, person):
            yield offer.id


@_transaction(
    "arbitration.submit",
    Submission,
    _check_submit,
    follows=_before,
    concerns=_STEP,
    traits=(SealedFor.ADMITTED,),
)
def _submit(act: Act[Submission], view: View) -> None:
    """Refused `arbitration_unknown`, or `not_the_party` unless a party's device wrote it or the
    patient signed it. Only the claimant withdraws.
    """
    row = DISPUTES.get(view, act.body.dispute)
    assert row is not None  # the check has read it
    _note(act, view, act.body.step, side=_speaker(act, view, row.matter), panel=act.body.panel)
    if row.matter.insurer and act.body.step is Step.WITHDRAW:
        note_dispute(view, row.matter.claim, act.body.dispute, has_ended=True)


def _check_panel(act: Act[PanelSeat], view: View) -> Checked:
    body, row = act.body, DISPUTES.get(view, act.body.dispute)
    if body.fault:
        return Rejection.MALFORMED
    if row is None:
        return Refused.UNKNOWN
    if not acts_as_device(view, act.entry.author, row.matter.office):
        return Rejection.NOT_THE_PARTY
    own = steps(view, body.dispute, Step.PANEL, Step.CLOSE)
    if any(each.step is Step.CLOSE and each.appeal >= body.appeal for each in own):
        return Refused.CLOSED
    if any(each.appeal > body.appeal for each in own):
        return Refused.CLOSED  # after an appeal there is no first instance again
    if body.appeal:
        if not steps(view, body.dispute, Step.APPEAL):
            return Refused.NO_APPEAL
        if any(not each.appeal and set(each.people) & set(body.arbiters) for each in own):
            return Refused.VOTED
    faults = (unfit(view, row.matter, person, _now(act)) for person in body.arbiters)
    return next(filter(None, faults), None)


@_transaction(
    "arbitration.seat",
    PanelSeat,
    _check_panel,
    follows=_before,
    concerns=_STEP,
    traits=(SealedFor.ADMITTED,),
)
def _appoint_panel(act: Act[PanelSeat], view: View) -> None:
    """Only by the dispute's office. Refused `arbitration_partial`, `arbitration_closed`, for an
    arbiter's qualification, and on appeal `arbitration_no_appeal` or `arbitration_voted`.
    """
    _note(act, view, Step.PANEL, people=act.body.arbiters, appeal=act.body.appeal)


def is_heard(view: Readable, dispute: bytes, row: DisputeRow, at_ms: int) -> bool:
    """Whether the respondent has answered, or has let its time pass."""
    answered = any(each.side == row.matter.respondent for each in steps(view, dispute))
    return answered or at_ms >= row.at + ANSWER_DAYS * DAY_MS


def _check_vote(act: Act[Vote], view: View) -> Checked:
    body, person = act.body, act.body.word.signer
    row, panel = DISPUTES.get(view, body.dispute), _panel(view, body.dispute, body.panel)
    if not body.sealed.whole:
        return Rejection.MALFORMED
    if row is None or panel is None:
        return Refused.UNKNOWN
    if person not in panel.people:
        return Rejection.NOT_THE_PARTY
    if not _holds(act, body.word, body.dispute, int(Step.VOTE), body.panel, body.sealed.commitment):
        return Rejection.SIGNATURE_WRONG
    earlier = steps(view, body.dispute, Step.VOTE)
    if any((each.panel, each.people) == (body.panel, (person,)) for each in earlier):
        return Refused.VOTED
    if not is_heard(view, body.dispute, row, _now(act)):
        return Refused.UNHEARD
    return unfit(view, row.matter, person, _now(act))


@_transaction(
    "arbitration.vote",
    Vote,
    _check_vote,
    follows=_before,
    concerns=_STEP,
    traits=(SealedFor.NAMED,),
)
def _vote(act: Act[Vote], view: View) -> None:
    """Refused `not_the_party` unless the signer is on the panel, `signature_wrong`,
    `arbitration_voted`, `arbitration_unheard`, and for the signer's qualification.
    """
    _note(act, view, Step.VOTE, panel=act.body.panel, people=(act.body.word.signer,))


def _check_close(act: Act[DisputeClose], view: View) -> Checked:
    body, row = act.body, DISPUTES.get(view, act.body.dispute)
    panels = steps(view, body.dispute, Step.PANEL)
    if row is None or not panels:
        return Refused.UNKNOWN
    if not acts_as_device(view, act.entry.author, row.matter.office):
        return Rejection.NOT_THE_PARTY
    if body.order is not None and not row.matter.insurer:
        return Rejection.MALFORMED
    panel = panels[-1]
    of_panel = [each for each in steps(view, body.dispute) if each.panel == panel.id]
    if any(each.step is Step.CLOSE for each in of_panel):
        return Refused.CLOSED
    votes = [each for each in of_panel if each.step is Step.VOTE and each.id in body.votes]
    if len(votes) != len(body.votes) or 2 * len(votes) <= len(panel.people):
        return Rejection.SIGNER_MISSING
    is_over = _now(act) >= max(each.at for each in votes) + APPEAL_DAYS * DAY_MS
    is_accepted = any(each.step is Step.ACCEPT for each in of_panel)
    return None if panel.appeal or is_over or is_accepted else Refused.EARLY


@_transaction(
    "arbitration.close",
    DisputeClose,
    _check_close,
    follows=_before,
    concerns=_STEP,
    traits=(SealedFor.NAMED,),
)
def _close(act: Act[DisputeClose], view: View) -> None:
    """Only by the dispute's office. Refused `signer_missing` without votes of most of the last
    panel, `arbitration_early`, `arbitration_closed`. It may order the insurer to pay.
    """
    body, row = act.body, DISPUTES.get(view, act.body.dispute)
    assert row is not None  # the check has read it
    panel = steps(view, body.dispute, Step.PANEL)[-1]
    _note(act, view, Step.CLOSE, panel=panel.id, people=body.votes, appeal=panel.appeal)
    if row.matter.insurer:
        note_dispute(view, row.matter.claim, body.dispute, has_ended=True)
    if body.order is not None:
        hlc = act.entry.envelope.hlc
        order(view, row.matter.claim, act.entry.id, body.order, hlc=hlc, locked=body.locked)


KINDS: Final[tuple[Kind[Any], ...]] = (_offer, _open, _submit, _appoint_panel, _vote, _close)
