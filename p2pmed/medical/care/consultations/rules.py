"""A question to a specialist far away: stored, carried, answered, closed.

Rule of this file: a consultation is an island. Question, attachments and copies of the records
that the specialist needs are *one* sealed body under a key of this case only
(``case_keys.py``); the specialist gets that key and no other, so there is nothing else to read.
The answer is sealed under the same key. Bodies of any length go in parts, and everything is
mergeable: it waits for whoever carries it. Implements
``spec/care.md``, section 5.

``consult.teach`` is the patient's leave to teach with the case: it carries the patient's own
signature (the card in hand), or it is refused.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, ClassVar, Final

import msgspec

from p2pmed.kinds.concerns import ENDING, Concerns
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId, NamedEntryId, UndoneEntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind, RecordOpening
from p2pmed.kinds.roles import CARE_ROLES, Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.keys.case_keys import PARTIES_MAX, Attachment
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.patients import check_about_patient, duplicate_reader_fault, patient_keys
from p2pmed.medical.record.proofs import Proof, is_proven, signed_message
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.record.traits import ReadersChange, SealedFor
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.mesh.membership import member
from p2pmed.wire.codec import Bytes16, Bytes32, OptionalId, Text, TimeMs, Wire

CONSULT_PURPOSE: Final = "consult"
"""What a consultation's wraps are bound to."""
QUESTION_TYPE: Final = "p2pmed/question"
REPLY_TYPE: Final = "p2pmed/reply"
ATTACHMENTS_MAX: Final = 64
WORDS_MAX: Final = 64 * 1024

Words = Annotated[str, msgspec.Meta(min_length=1, max_length=WORDS_MAX)]


class Question(Wire):
    """What is sealed in a request."""

    words: Words
    attachments: Annotated[tuple[Attachment, ...], msgspec.Meta(max_length=ATTACHMENTS_MAX)]


class Reply(Wire):
    """What is sealed in a reply."""

    words: Words
    attachments: Annotated[tuple[Attachment, ...], msgspec.Meta(max_length=ATTACHMENTS_MAX)]


class ConsultRequest(Wire):
    """``consult.request``: a sealed question about the subject."""

    COPIES: ClassVar = True
    """What it refers to is attached to it: whoever erases that erases this."""
    to: Bytes16
    """``box_id`` of the key that is asked: a specialist's device, or a facility's."""
    deadline: TimeMs
    """By when an answer is of use; 0: at any time."""
    wraps: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=PARTIES_MAX)]
    sealed: SealedContent
    """A ``Question``."""


class ConsultInvite(Wire):
    """``consult.invite``: a further specialist is asked, and gets the case's key."""

    consult: EntryId
    wrap: WrappedKeys


class ConsultReply(Wire):
    """``consult.reply``: a sealed answer."""

    consult: NamedEntryId
    """Its author gets the answer, even if it no longer reads the patient."""
    sealed: SealedContent
    """A ``Reply``."""


class ConsultWithdraw(Wire):
    """``consult.withdraw``: an answer was wrong."""

    consult: EntryId
    reply: UndoneEntryId


class ConsultClose(Wire):
    """``consult.close``: the requester has what was needed, and the case's key opens nothing."""

    consult: EntryId


class ConsultTeach(Wire):
    """``consult.teach``: the patient lets a copy without identifiers be used for teaching."""

    consult: EntryId
    until: TimeMs
    """0: open; a moment in the past takes the leave back."""
    proof: Proof
    """The patient's signature over ``words``."""

    @property
    def words(self) -> list[Any]:
        """What is signed."""
        return [self.consult, self.until]


class ConsultRow(Wire):
    """State of a consultation: the row of the pseudonym and its id."""

    author: Bytes32
    place: Text
    to: Bytes16
    deadline: TimeMs
    closed: OptionalId
    teach: TimeMs
    """Until when it may be taught with; -1: no leave, 0: open."""
    teach_hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]


class ReplyRow(Wire):
    """That a reply belongs to a consultation."""

    author: Bytes32


class WithdrawnRow(Wire):
    """Who says that an answer was wrong, and when."""

    author: Bytes32
    place: Text
    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]


class InvitedRow(Wire):
    """That a further specialist is asked: the key says it all."""


INVITED: Final = Table("consult_invited", InvitedRow, b"Ei")
"""Key: consultation (32) + ``box_id`` of the specialist (16) + id of the invitation (32)."""
CONSULTS: Final = Table("consult", ConsultRow, b"co")
"""Key: pseudonym (16) + id of the request transaction (32)."""
REPLIES: Final = Table("consult_reply", ReplyRow, b"cy")
"""Key: consultation (32) + id of the reply transaction (32)."""
WITHDRAWN: Final = Table("consult_withdrawn", WithdrawnRow, b"Ew")
"""Key: consultation (32) + id of the reply (32) + id of the withdrawal (32)."""
NO_LEAVE: Final = -1
_transaction: Final = Family(prunable=True, ordered=False)


def consult_row(view: Readable, patient: bytes, consult: bytes) -> ConsultRow | None:
    """The consultation about ``patient`` with this id, closed or not, or ``None``."""
    return CONSULTS.get(view, patient, consult)


def asked_of(view: Readable, consult: bytes, row: ConsultRow) -> list[bytes]:
    """The ``box_id`` of everybody who is asked, each once."""
    return list(dict.fromkeys([row.to, *(key[:16] for key, _ in INVITED.scan(view, consult))]))


def withdrawals(view: Readable, consult: bytes) -> list[tuple[bytes, bytes]]:
    """Each answer that its own place withdrew, with the withdrawal's id; the newest last."""
    found = []
    for key, row in WITHDRAWN.scan(view, consult):
        reply = REPLIES.get(view, consult, key[:32])
        by = member(view, reply.author) if reply else None
        if reply and (reply.author == row.author or (by and by.place and by.place == row.place)):
            found.append((row.hlc, key[:32], key[32:]))
    return [(reply, entry) for _, reply, entry in sorted(found)]


def teaching_leave(row: ConsultRow, at_ms: int) -> bool:
    """Whether the patient lets the case be taught with at ``at_ms`` (milliseconds since 1970)."""
    return row.teach == 0 or (row.teach != NO_LEAVE and at_ms < row.teach)


def _check_request(act: Act[ConsultRequest], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view) or duplicate_reader_fault(act.body.wraps):
        return fault
    requested = any(wrapped.grantee == act.body.to for wrapped in act.body.wraps)
    return None if requested and act.body.sealed.whole else Rejection.MALFORMED


def _consulted_places(state: Readable, first: bytes, at_ms: int | None) -> Iterator[RecordOpening]:
    """Whom places asked about patients that begin with ``first``."""
    for rest, row in CONSULTS.scan(state, first):
        whole = first + rest
        for to in asked_of(state, whole[16:], row):
            yield RecordOpening(whole[:16], row.place, to, not row.closed, may_answer=True)


@_transaction(
    "consult.request",
    ConsultRequest,
    _check_request,
    concerns=Concerns(is_awaited=True, opens=_consulted_places),
    scope="refer",
    roles=CARE_ROLES,
    title="question to a specialist",
    traits=(SealedFor.ADMITTED, ReadersChange.SHARED),
)
def _request(act: Act[ConsultRequest], view: View) -> None:
    """Refused unless the patient is registered, each party is named once, and who is asked is among
    them.
    """
    row = ConsultRow(
        author=act.entry.author,
        place=act.member.place,
        to=act.body.to,
        deadline=act.body.deadline,
        closed=b"",
        teach=NO_LEAVE,
        teach_hlc=0,
    )
    CONSULTS.put(view, row, act.entry.envelope.subject, act.entry.id)


def _found(act: Act[Any], view: View) -> ConsultRow | Rejection:
    if fault := check_about_patient(act, view):
        return fault
    row = consult_row(view, act.entry.envelope.subject, act.body.consult)
    if row is None:
        return Rejection.CONSULT_UNKNOWN
    first = row.author == act.entry.author or act.body.consult in act.entry.envelope.refs
    return row if first else Rejection.REFERENCE_MISSING


def _check_reply(act: Act[ConsultReply], view: View) -> Rejection | None:
    """Who could open the question seals an answer that opens; another's opens nowhere."""
    row = _found(act, view)
    if isinstance(row, Rejection):
        return row
    return None if act.body.sealed.whole else Rejection.MALFORMED


def _check_withdraw(act: Act[ConsultWithdraw], view: View) -> Rejection | None:
    """Whose answer it is, ``withdrawals`` asks: so the order of arrival does not matter."""
    row = _found(act, view)
    return row if isinstance(row, Rejection) else None


def _check_asker(act: Act[Any], view: View) -> Rejection | None:
    row = _found(act, view)
    if isinstance(row, Rejection):
        return row
    ours = row.author == act.entry.author or is_at_facility(view, act.member.place, row.place)
    return None if ours else Rejection.NOT_THE_PARTY


def _check_teach(act: Act[ConsultTeach], view: View) -> Rejection | None:
    row = _found(act, view)
    if isinstance(row, Rejection):
        return row
    patient = act.entry.envelope.subject
    message = signed_message("teach", act.context.network, patient, act.body.words)
    # The current key only: who found a lost card must not give leave with it.
    current = patient_keys(view, patient)[-1]
    proven = is_proven(current.sign_key, act.body.proof, message)
    return None if proven else Rejection.PROOF_INVALID


_ABOUT: Final = "Refused `consult_unknown` or `reference_missing`"


@_transaction(
    "consult.invite",
    ConsultInvite,
    _check_asker,
    concerns=Concerns(opens=_consulted_places),
    scope="refer",
    roles=CARE_ROLES,
    since=6,
    rules=_ABOUT + ", `not_the_party` unless written where it was asked.",
    traits=(SealedFor.NAMED, ReadersChange.SHARED),
)
def _invite(act: Act[ConsultInvite], view: View) -> None:
    INVITED.put(view, InvitedRow(), act.body.consult, act.body.wrap.grantee, act.entry.id)


@_transaction(
    "consult.close",
    ConsultClose,
    _check_asker,
    concerns=ENDING,
    scope="refer",
    roles=CARE_ROLES,
    rules=_ABOUT + ", `not_the_party` unless written where it was asked.",
    traits=(ReadersChange.UNSHARED,),
)
def _close(act: Act[ConsultClose], view: View) -> None:
    patient, consult = act.entry.envelope.subject, act.body.consult
    row = consult_row(view, patient, consult)
    assert row is not None  # checked
    first = min(row.closed or act.entry.id, act.entry.id)
    CONSULTS.put(view, msgspec.structs.replace(row, closed=first), patient, consult)


@_transaction(
    "consult.teach",
    ConsultTeach,
    _check_teach,
    concerns=ENDING,
    rules=_ABOUT + ", `proof_invalid` without the patient's own signature.",
)
def _teach(act: Act[ConsultTeach], view: View) -> None:
    """The newest word by hybrid clock counts; of two at once the one that ends sooner."""
    patient, consult, hlc = act.entry.envelope.subject, act.body.consult, act.entry.envelope.hlc
    row = consult_row(view, patient, consult)
    assert row is not None  # checked
    until = act.body.until if act.body.until >= 0 else 1
    if hlc < row.teach_hlc:
        return
    if hlc == row.teach_hlc and row.teach != NO_LEAVE:
        until = min(until or 2**53, row.teach or 2**53)
    CONSULTS.put(view, msgspec.structs.replace(row, teach=until, teach_hlc=hlc), patient, consult)


_SPECIALISTS: Final = CARE_ROLES | role_texts(Role.PRACTITIONER, Role.COUNTY)


@_transaction(
    "consult.reply",
    ConsultReply,
    _check_reply,
    scope="consult",
    roles=_SPECIALISTS,
    rules=_ABOUT + ". An answer that is not sealed under the case's key opens nowhere.",
    title="reply in a consultation",
    concerns=Concerns(is_counted=True, is_awaited=True),
    traits=(SealedFor.NAMED,),
)
def _reply(act: Act[ConsultReply], view: View) -> None:
    REPLIES.put(view, ReplyRow(author=act.entry.author), act.body.consult, act.entry.id)


@_transaction(
    "consult.withdraw",
    ConsultWithdraw,
    _check_withdraw,
    scope="consult",
    roles=_SPECIALISTS,
    since=6,
    rules=_ABOUT + ". It has no effect unless written at the place that answered.",
)
def _withdraw(act: Act[ConsultWithdraw], view: View) -> None:
    row = WithdrawnRow(author=act.entry.author, place=act.member.place, hlc=act.entry.envelope.hlc)
    WITHDRAWN.put(view, row, act.body.consult, act.body.reply, act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_request, _invite, _reply, _withdraw, _close, _teach)
