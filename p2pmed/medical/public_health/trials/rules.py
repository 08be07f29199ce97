"""Transactions of trials.

Rule: each is only filed, under its own id, so every order and every ledger gives the same state.
Whether it counts is judged by whoever reads it (``tally.py``). Implements ``spec/trials.md``.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.entry_ids import EntryId, OptionalEntryId
from p2pmed.kinds.fields import Day, duplicate_fault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, always_urgent
from p2pmed.kinds.roles import OVERSEER_ROLES, STAFF
from p2pmed.kinds.tables import NewestWinsRow, Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.public_health.shares import are_points
from p2pmed.medical.public_health.trials.packets import HOLDERS, THRESHOLD, Packet, Wrapped
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.successors import with_successors
from p2pmed.wire.codec import ERASABLE, Bytes32, OptionalId, Text, Wire

VISITS_MAX: Final = 100
FORM_BYTES_MAX: Final = 32_000
CONSENT_BYTES_MAX: Final = 16_000
LISTED_MAX: Final = 2_000
SITE_READERS_MAX: Final = 8
NAME_BYTES: Final = 16

Number = Annotated[int, msgspec.Meta(ge=0, le=10**6)]
Short = Annotated[str, msgspec.Meta(min_length=1, max_length=160)]
Ids = Annotated[tuple[EntryId, ...], msgspec.Meta(max_length=LISTED_MAX)]


class What(StrEnum):
    """What a step of a trial is; the values are part of the protocol."""

    VERSION = "version"
    APPROVAL = "approval"
    HOLDING = "holding"
    CONSENT = "consent"
    FORM = "form"
    MISSING = "missing"
    WITHDRAWAL = "withdrawal"
    SAFETY = "safety"
    RETRACTION = "retraction"
    FORWARDED = "forwarded"
    RELEASE = "release"
    REVEAL = "reveal"


OF_SITES: Final = (
    What.CONSENT,
    What.FORM,
    What.MISSING,
    What.WITHDRAWAL,
    What.SAFETY,
    What.RETRACTION,
)


class Version(Wire, kw_only=True):
    """What can be amended."""

    reason: Short
    sites: Annotated[tuple[Short, ...], msgspec.Meta(min_length=1, max_length=50)]
    form: Annotated[bytes, msgspec.Meta(max_length=FORM_BYTES_MAX)]
    """The empty case form, a FHIR Questionnaire."""
    consent: Annotated[bytes, msgspec.Meta(min_length=1, max_length=CONSENT_BYTES_MAX)]
    """What a participant agrees to, in UTF-8."""
    protocol: Packet


class Terms(Wire, kw_only=True):
    """What cannot."""

    title: Short
    day: Day
    visits: Annotated[tuple[Day, ...], msgspec.Meta(min_length=1, max_length=VISITS_MAX)]
    """Days after enrolment on which a form is due."""
    promised: Day
    board: Bytes32
    holders: Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=HOLDERS, max_length=HOLDERS)]
    points: Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=THRESHOLD, max_length=THRESHOLD)]
    shares: Annotated[tuple[Wrapped, ...], msgspec.Meta(min_length=HOLDERS, max_length=HOLDERS)]


class TrialRegister(Wire):
    """``trial.register``: a sponsor's trial; its id names the trial and the first version."""

    terms: Terms
    version: Version

    @property
    def fault(self) -> str:
        """One device holds one share."""
        return duplicate_fault("holders", self.terms.holders)


class TrialAmend(Wire):
    """``trial.amend``: a further version."""

    trial: EntryId
    version: Version


class TrialApprove(Wire):
    """``trial.approve``: the ethics board approves a version."""

    trial: EntryId
    version: EntryId


class TrialHold(Wire):
    """``trial.hold``: a holder's share fits the commitments."""

    trial: EntryId


class TrialEntry(Wire, kw_only=True):
    """``trial.entry``: a participant's consent, form, missing form, withdrawal or retraction."""

    trial: EntryId
    version: EntryId
    what: What
    number: Number
    """Of a consent, the participant's at this site; else the visit's, from 1, or 0."""
    day: Day
    packet: Packet
    who: Annotated[
        tuple[Annotated[bytes, msgspec.Meta(max_length=128, extra=ERASABLE)], ...],
        msgspec.Meta(max_length=SITE_READERS_MAX),
    ]
    """Of a consent: the pseudonym, wrapped to the site."""
    target: OptionalEntryId = b""
    """Of a retraction, the entry that should not have been written; of a correction, the newest
    form of its visit that its device knew."""


class TrialSafety(TrialEntry, kw_only=True):
    """``trial.safety``: an adverse event, which the sponsor and the board can read at once."""


class TrialForward(Wire):
    """``trial.forward``: the sponsor has passed a safety report on to the regulator."""

    trial: EntryId
    report: EntryId


class TrialRelease(Wire):
    """``trial.release``: a holder gives its share to a device."""

    trial: EntryId
    to: Bytes32
    share: Wrapped


class TrialReveal(Wire):
    """``trial.reveal``: a file with this hash has the contents of these transactions."""

    trial: EntryId
    file: Bytes32
    items: Ids


class TrialRow(NewestWinsRow):
    """A trial."""

    sponsor: Bytes32
    terms: Terms


class Step(NewestWinsRow, kw_only=True, gc=False):
    """All that is public of a step.

    The garbage collector skips it: it is in no cycle, and a board keeps tens of thousands.
    """

    device: Bytes32
    place: Text
    what: What
    name: Annotated[bytes, msgspec.Meta(max_length=NAME_BYTES)] = b""
    """The participant's."""
    about: OptionalId = b""
    """A version, a safety report, a retracted entry, a file's hash, or who gets a share."""
    number: Number = 0
    day: Day = 0
    commitment: OptionalId = b""
    sites: tuple[Text, ...] = ()
    items: Ids = ()
    """What a reveal lists, or the form that a form corrects."""


TRIALS: Final = Table("trial", TrialRow, b"Tr")
STEPS: Final = Table("trial_step", Step, b"Ts")
"""Key: trial + id."""
OUTLINE: Final = Table("trial_outline", NewestWinsRow, b"To")
"""All steps but forms and missing forms. Key: trial + participant's name or ``NAMELESS`` + id."""
REPORTED: Final = Table("trial_reported", NewestWinsRow, b"Tp")
"""Safety reports. Key: trial + participant's name + id."""
NAMELESS: Final = bytes(NAME_BYTES)


def replaced_parties(state: Readable, row: TrialRow) -> dict[bytes, bytes]:
    """Map the key of each replacement laptop in a clinical trial to the key of the original."""
    parties = row.sponsor, row.terms.board, *row.terms.holders
    return {heir: each for each in parties for heir in with_successors(state, each)[1:]}


def _check(act: Act[Any], view: View) -> Checked:
    body, name = act.body, act.entry.envelope.subject
    if isinstance(body, TrialEntry):
        fits = body.what in OF_SITES and (body.what == What.SAFETY) == isinstance(body, TrialSafety)
        if body.what != What.FORM:
            fits = fits and (body.what == What.RETRACTION) == bool(body.target)
        return None if fits and len(name) == NAME_BYTES else Rejection.MALFORMED
    if isinstance(body, TrialRegister):
        if act.entry.author in (body.terms.board, *body.terms.holders):
            return Rejection.NOT_THE_PARTY
        if not are_points(body.terms.points):
            return Rejection.MALFORMED
    return Rejection.MALFORMED if name else None


def _public(body: Any) -> dict[str, Any]:
    match body:
        case TrialRegister(version=one) | TrialAmend(version=one):
            return {"what": What.VERSION, "commitment": one.protocol.commitment, "sites": one.sites}
        case TrialApprove():
            return {"what": What.APPROVAL, "about": body.version}
        case TrialEntry():
            about = body.target or body.version
            said: dict[str, Any] = {"what": body.what, "about": about, "number": body.number}
            if body.what == What.FORM and body.target:
                said |= {"about": body.version, "items": (body.target,)}
            return said | {"day": body.day, "commitment": body.packet.commitment}
        case TrialForward():
            return {"what": What.FORWARDED, "about": body.report}
        case TrialRelease():
            return {"what": What.RELEASE, "about": body.to}
        case TrialReveal():
            return {"what": What.REVEAL, "about": body.file, "items": body.items}
    return {"what": What.HOLDING}


def _apply(act: Act[Any], view: View) -> None:
    entry, body, hlc = act.entry, act.body, act.entry.envelope.hlc
    if is_new := isinstance(body, TrialRegister):
        TRIALS.put(view, TrialRow(hlc, entry.id, entry.author, body.terms), entry.id)
    who = {"device": entry.author, "place": act.member.place, "name": entry.envelope.subject}
    step = Step(hlc, entry.id, **who, **_public(body))  # type: ignore[arg-type]
    trial = entry.id if is_new else body.trial
    STEPS.put(view, step, trial, entry.id)
    if step.what not in (What.FORM, What.MISSING):
        OUTLINE.put(view, NewestWinsRow(hlc, entry.id), trial, step.name or NAMELESS, entry.id)
    if step.what == What.SAFETY:
        REPORTED.put(view, NewestWinsRow(hlc, entry.id), trial, step.name, entry.id)


def _kind(name: str, body: type[Wire], rules: str, **more: Any) -> Kind[Any]:
    return Kind(
        name=name,
        body=body,
        check=_check,
        apply=_apply,
        ordered=False,
        everywhere=True,
        since=6,
        rules=rules,
        **more,
    )


_SITE: Final = "Its subject is a name that the patient's keys give. Readers heed it from a site."
KINDS: Final[tuple[Kind[Any], ...]] = (
    _kind(
        "trial.register",
        TrialRegister,
        "Refused `not_the_party` if the sponsor is its own board or holds a share.",
        traits=(SealedFor.NAMED,),
    ),
    _kind(
        "trial.amend", TrialAmend, "Readers heed it from the sponsor.", traits=(SealedFor.NAMED,)
    ),
    _kind("trial.approve", TrialApprove, "Readers heed it from the board.", roles=OVERSEER_ROLES),
    _kind("trial.hold", TrialHold, "Readers heed it from a holder."),
    _kind("trial.entry", TrialEntry, _SITE, roles=STAFF, traits=(SealedFor.NAMED,)),
    _kind(
        "trial.safety",
        TrialSafety,
        _SITE,
        roles=STAFF,
        urgent=always_urgent,
        traits=(SealedFor.NAMED,),
    ),
    _kind("trial.forward", TrialForward, "Readers heed it from the sponsor."),
    _kind(
        "trial.release", TrialRelease, "Readers heed it from a holder.", traits=(SealedFor.NAMED,)
    ),
    _kind(
        "trial.reveal",
        TrialReveal,
        "Readers heed it from the sponsor, or from a device to which three holders released.",
    ),
)
