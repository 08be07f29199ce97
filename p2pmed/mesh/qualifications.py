"""What a practitioner may do: issued, suspended and revoked, and asked at the time of the act.

Rule: an act signed on a person's word (``Envelope.actor``) is checked against the
qualifications of that person at block time, where the act is ordered; which acts ask for which
scope is a table of ``mesh/competence.py``.
A ledger that has never ordered a qualification has no register to ask, and refuses nobody.
From edition 11 on, an arbiter's qualification does not begin that register.
A province passes on what one county suspended or revoked. That changes the qualification wherever
it is known, or becomes known later; the person's other qualifications stay as they are.
A person holds at most ``HELD_MAX`` live qualifications, in one row: an act costs two reads.

Scopes are codes (``dispense``, ``encounter``, ``prescribe``); ``*`` would be no code, so the
widest scope is named ``any``.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import UndoneEntryId
from p2pmed.kinds.fields import CodeText, FieldFault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, always_urgent
from p2pmed.kinds.roles import OVERSEER_ROLES, Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh.county import is_ordered_here
from p2pmed.mesh.membership import may_withdraw
from p2pmed.values import replace
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, OptionalId, Text, TimeMs, Wire

ANY_SCOPE: Final = "any"
ARBITER_SCOPES: Final = ("arbitrate-claims", "arbitrate-surgery")
HELD_MAX: Final = 32
SCOPES_MAX: Final = 32

Scopes = Annotated[tuple[CodeText, ...], msgspec.Meta(min_length=1, max_length=SCOPES_MAX)]


class QualificationIssue(Wire):
    """``qual.issue``: qualifies a person for certain tasks, at a facility and for a period."""

    holder: Bytes32
    """The person's key, as ``Envelope.actor`` names it."""
    role: CodeText
    scope: Scopes
    facility: Text
    """A place; empty: anywhere."""
    valid_from: TimeMs
    valid_until: TimeMs
    """The first moment at which it no longer holds."""

    def __post_init__(self) -> None:
        if self.valid_from >= self.valid_until:
            raise FieldFault.of("valid_until", "not after valid_from")


class QualificationSuspend(Wire):
    """``qual.suspend``: suspends a qualification until ``until``; a past time lifts that."""

    qualification: UndoneEntryId
    until: TimeMs
    reason: CodeText


class QualificationRevoke(Wire):
    """``qual.revoke``: ends a person's qualification permanently."""

    qualification: UndoneEntryId
    reason: CodeText


class QualificationNotice(Wire):
    """``qual.notice``: a province repeats a suspension or revocation that a county has applied."""

    qualification: UndoneEntryId
    holder: OptionalId
    """Empty if that county no longer had the issue."""
    until: TimeMs | None
    """Of a suspension; null: it is revoked."""
    reason: CodeText
    author: Bytes32
    """Of the original; ``incarnation`` and ``seq`` say where it stands in that device's log."""
    incarnation: Bytes16
    seq: NonNegativeInt
    written: TimeMs
    place: Text
    """That author's."""
    supervises: bool
    """Whether that author may withdraw what others issued in its place."""


class Qualification(Wire):
    """One qualification as it stands."""

    id: Bytes32
    role: CodeText
    scope: Scopes
    facility: Text
    valid_from: TimeMs
    valid_until: TimeMs
    issuer: Bytes32
    issuer_place: Text
    suspended_until: TimeMs
    revoked: bool


class _Held(Wire):
    items: Annotated[tuple[Qualification, ...], msgspec.Meta(max_length=HELD_MAX)]


class _Holder(Wire):
    key: Bytes32


class _Noticed(Wire):
    notice: QualificationNotice
    province: Text
    """The place of the authority that repeated it."""


class _Register(Wire):
    first: Bytes32
    """The first qualification that this ledger ordered."""


_HELD: Final = Table("qualification", _Held, b"ql")
"""Key: holder (32): all that this person holds."""
_HOLDERS: Final = Table("qualification_holder", _Holder, b"qh")
"""Key: id of the issue transaction (32)."""
_REGISTER: Final = Table("qualification_register", _Register, b"qr")
"""Key: nothing: one row, from the first qualification on."""
_NOTICED: Final = Table("qualification_notice", _Noticed, b"qn")
"""Key: id of the issue transaction (32) + the original's author (32): that author's last word."""

_LONG_AGO: Final = -(2**53)


def qualifications(view: Readable, holder: bytes) -> tuple[Qualification, ...]:
    """What a person holds, in the order of issue; dead ones may have been dropped."""
    row = _HELD.get(view, holder)
    return row.items if row else ()


def is_registered(view: Readable) -> bool:
    """Whether this ledger has ever ordered a qualification: from then on, acts are asked."""
    return _REGISTER.get(view) is not None


def first_issued(view: Readable) -> bytes:
    """The qualification with which this ledger's register began; empty if it has none."""
    row = _REGISTER.get(view)
    return row.first if row else b""


def holders(view: Readable) -> Iterator[tuple[bytes, Qualification]]:
    """Everybody's qualifications, each with its holder, in the order of their keys."""
    for holder, row in _HELD.scan(view):
        for item in row.items:
            yield holder, item


def withdrawn_elsewhere(view: Readable, time_ms: int) -> Iterator[QualificationNotice]:
    """Revocations and running suspensions that were passed on, and changed nothing here."""
    last: dict[bytes, QualificationNotice] = {}
    for row in _in_order(view):
        last[row.notice.qualification] = row.notice
    for notice in last.values():
        found = _find(view, notice.qualification)
        if notice.until is None:
            if found is None or not found[1].revoked:
                yield notice
        elif found is None and time_ms < notice.until:
            yield notice


def _in_order(view: Readable, *qualification: bytes) -> list[_Noticed]:
    """As they were written, but revocations last."""
    rows = (row for _, row in _NOTICED.scan(view, *qualification))
    return sorted(rows, key=lambda row: (row.notice.until is None, row.notice.written))


def qualification_fault(
    view: Readable, actor: bytes, scope: str, time_ms: int, *, place: str | None = None
) -> Rejection | None:
    """Why ``actor`` may not do an act of ``scope`` at ``time_ms``; ``None`` if it may.

    With ``place``, only qualifications for a facility that covers it count. Of several the best
    counts; of several reasons the nearest to validity.
    """
    if not is_registered(view):
        return None
    return missing_qualification(view, actor, scope, time_ms, place=place)


def is_for_arbiter(scopes: Iterable[str]) -> bool:
    """Whether a qualification permits nothing but judging disputes."""
    return set(scopes).issubset(ARBITER_SCOPES)


def missing_qualification(
    view: Readable, actor: bytes, scope: str, time_ms: int, *, place: str | None = None
) -> Rejection | None:
    """Why ``actor`` holds no valid qualification for ``scope``, with or without a register."""
    best = 0
    for item in qualifications(view, actor):
        rank = _validity_rank(item, scope, time_ms, place)
        if rank == len(_NEARER):
            return None
        best = max(best, rank)
    return _NEARER[best]


_NEARER: Final = (
    Rejection.QUALIFICATION_MISSING,
    Rejection.QUALIFICATION_OUT_OF_SCOPE,
    Rejection.QUALIFICATION_ELSEWHERE,
    Rejection.QUALIFICATION_EXPIRED,
    Rejection.QUALIFICATION_SUSPENDED,
)
"""From farthest to nearest to validity."""
_transaction: Final = Family(everywhere=True)


def _validity_rank(item: Qualification, scope: str, time_ms: int, place: str | None) -> int:
    """How near one qualification is to validity: a place in ``_NEARER``, or beyond it."""
    if item.revoked:
        return 0
    if scope not in item.scope and ANY_SCOPE not in item.scope:
        return 1
    if place is not None and not place_covers(item.facility, place):
        return 2
    if not item.valid_from <= time_ms < item.valid_until:
        return 3
    return 4 if time_ms < item.suspended_until else 5


def _live(items: tuple[Qualification, ...], time_ms: int) -> tuple[Qualification, ...]:
    return tuple(item for item in items if not item.revoked and time_ms < item.valid_until)


def _check_issue(act: Act[QualificationIssue], view: View) -> Checked:
    held = qualifications(view, act.body.holder)
    if len(held) >= HELD_MAX and len(_live(held, act.context.time_ms)) >= HELD_MAX:
        return Rejection.QUALIFICATION_FULL
    return None


def _find(view: Readable, qualification: bytes) -> tuple[bytes, Qualification] | None:
    holder = _HOLDERS.get(view, qualification)
    if holder is None:
        return None
    for item in qualifications(view, holder.key):
        if item.id == qualification:
            return holder.key, item
    return None


def _check_change(act: Act[QualificationSuspend] | Act[QualificationRevoke], view: View) -> Checked:
    found = _find(view, act.body.qualification)
    if found is None:
        return Rejection.QUALIFICATION_UNKNOWN
    item = found[1]
    if item.revoked:
        return Rejection.QUALIFICATION_REVOKED
    if not may_withdraw(act.entry.author, act.member, item.issuer, item.issuer_place):
        return Rejection.ISSUER_NOT_ABOVE
    return None


def _replace(view: View, qualification: bytes, **changes: Any) -> None:
    found = _find(view, qualification)
    assert found is not None  # the check has read it
    holder, old = found
    new = msgspec.structs.replace(old, **changes)
    items = tuple(new if item.id == old.id else item for item in qualifications(view, holder))
    _HELD.put(view, _Held(items=items), holder)


def _check_notice(act: Act[QualificationNotice], view: View) -> Checked:
    """An echo must not undo what its author has written since."""
    body = act.body
    if is_ordered_here(view, LogKey(body.author, body.incarnation), body.seq):
        return Rejection.QUALIFICATION_CHANGE_KNOWN
    return None


@_transaction(
    "qual.notice",
    QualificationNotice,
    _check_notice,
    urgent=always_urgent,
    roles=role_texts(Role.AUTHORITY),
    since=6,
)
def _notice(act: Act[QualificationNotice], view: View) -> None:
    """Refused `qualification_change_known` where the original is ordered. It changes the
    qualification, also one that comes later, if both its author and the original's may.
    """
    body, row = act.body, _Noticed(notice=act.body, province=act.member.place)
    before = _NOTICED.get(view, body.qualification, body.author)
    if before is None or (before.notice.until is not None and not _is_older(body, before.notice)):
        _NOTICED.put(view, row, body.qualification, body.author)
        _heed(view, row)


def _is_older(notice: QualificationNotice, than: QualificationNotice) -> bool:
    return notice.incarnation == than.incarnation and notice.seq < than.seq


def _heed(view: View, row: _Noticed) -> None:
    """Change a qualification, if both the original's author and the province could."""
    notice, found = row.notice, _find(view, row.notice.qualification)
    if found is None or not place_covers(row.province, found[1].issuer_place):
        return
    item = found[1]
    is_above = notice.supervises and place_covers(notice.place, item.issuer_place)
    if is_above or notice.author == item.issuer:
        if notice.until is None:
            _replace(view, item.id, revoked=True)
        else:
            _replace(view, item.id, suspended_until=notice.until)


def _issued(body: Any, state: Readable) -> tuple[bytes, ...]:
    """The qualification that is changed."""
    return (body.qualification,)


_ISSUERS: Final = OVERSEER_ROLES | role_texts(Role.HOSPITAL)


@_transaction(
    "qual.issue",
    QualificationIssue,
    _check_issue,
    roles=_ISSUERS,
    rules=f"Refused `qualification_full` when the person holds {HELD_MAX} live ones.",
    since=11,
    concerns=Concerns(topics=lambda body: [body.holder]),
)
def _issue(act: Act[QualificationIssue], view: View) -> None:
    _add(act, view, registers=not is_for_arbiter(act.body.scope))


def _add(act: Act[QualificationIssue], view: View, *, registers: bool = True) -> None:
    body = act.body
    held = qualifications(view, body.holder)
    if len(held) >= HELD_MAX:
        held = _live(held, act.context.time_ms)
    item = Qualification(
        id=act.entry.id,
        role=body.role,
        scope=body.scope,
        facility=body.facility,
        valid_from=body.valid_from,
        valid_until=body.valid_until,
        issuer=act.entry.author,
        issuer_place=act.member.place,
        suspended_until=_LONG_AGO,
        revoked=False,
    )
    _HELD.put(view, _Held(items=(*held, item)), body.holder)
    _HOLDERS.put(view, _Holder(key=body.holder), act.entry.id)
    if registers and not is_registered(view):
        _REGISTER.put(view, _Register(first=act.entry.id))
    for row in _in_order(view, act.entry.id):  # none before edition 6
        _heed(view, row)


_CHANGE_RULES: Final = (
    "Refused `qualification_unknown`, `qualification_revoked`, or `issuer_not_above` unless the "
    "author issued it or supervises the issuer's place."
)


@_transaction(
    "qual.suspend",
    QualificationSuspend,
    _check_change,
    urgent=always_urgent,
    follows=_issued,
    roles=_ISSUERS,
    rules=_CHANGE_RULES + " A moment in the past lifts the suspension.",
    traits=(TransactionTrait.PROVINCE_WIDE,),
)
def _suspend(act: Act[QualificationSuspend], view: View) -> None:
    _replace(view, act.body.qualification, suspended_until=act.body.until)


@_transaction(
    "qual.revoke",
    QualificationRevoke,
    _check_change,
    urgent=always_urgent,
    follows=_issued,
    roles=_ISSUERS,
    rules=_CHANGE_RULES + " It is for good.",
    traits=(TransactionTrait.PROVINCE_WIDE,),
)
def _revoke(act: Act[QualificationRevoke], view: View) -> None:
    _replace(view, act.body.qualification, revoked=True)


KINDS: Final[tuple[Kind[Any], ...]] = (_issue, _suspend, _revoke, _notice)
ISSUE_AND_REGISTER: Final = replace(_issue, apply=_add, since=1)
REPLAYED: Final = (ISSUE_AND_REGISTER, _suspend, _revoke, _notice)
"""For a case file, which names no edition: each qualification in it implies a register."""
