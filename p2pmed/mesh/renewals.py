"""Renewal of credentials by a transaction, and the acts that waited for one (edition 7).

Only ledgers judge expiry, so a renewal needs no new certificate and no root key: the issuer, or a
county or authority above the device, writes ``credential.renew``. It travels like any entry, also
in a bundle, and never reaches beyond its author's own credential.

An ordered act whose author had expired is refused ``author_expired`` and remembered as *lapsed*.
Once the credential covers its time, ``entry.resume`` executes it as of that time. So it is
with all entries of a device that was turned away, once it is admitted (``membership.py``).
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Annotated, Any, Final

import msgspec

from p2pmed.identity.revocation import may_revoke
from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import BlockContext, Readable, View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh import outcomes
from p2pmed.mesh.membership import MEMBER_TABLE, member, revocation_facts
from p2pmed.values import replace
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, TimeMs, Wire

if TYPE_CHECKING:
    from p2pmed.mesh.machine import MedicalMachine

RENEW: Final = "credential.renew"
RENEWING_ROLES: Final = role_texts(Role.AUTHORITY, Role.COUNTY)
"""These renew what they supervise, whoever issued it: root keys are offline."""


class Renewal(Wire):
    """``credential.renew``: one credential of a device holds until a later time."""

    device: Bytes32
    serial: Bytes16
    until: TimeMs


class _Renewed(Wire):
    until: TimeMs


class Lapsed(Wire):
    """An act that waits for its author's renewal, and where it was refused."""

    author: Bytes32
    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]
    ledger: Bytes32
    height: NonNegativeInt
    time_ms: TimeMs


_RENEWED: Final = Table("renewal", _Renewed, b"rw")
"""Key: device key (32) + serial (16)."""
_LAPSED: Final = Table("lapsed", Lapsed, b"lx")
"""Key: transaction id (32)."""


def valid_until(state: Readable, device: bytes, known: Member) -> int:
    """When a member's credential ends, renewals included, in milliseconds since 1970."""
    row = _RENEWED.get(state, device, known.serial)
    return max(known.not_after, row.until if row else 0)


def may_renew(author: bytes, by: Member, device: bytes, known: Member) -> bool:
    """Whether ``author`` issued the device's credential, or is a county or authority above it."""
    if author == device or by.revoked:
        return False
    supervises = not RENEWING_ROLES.isdisjoint(by.roles)
    return author == known.issuer or (
        supervises and may_revoke(revocation_facts(author, by), revocation_facts(device, known))
    )


def has_renewer(state: Readable, device: bytes, known: Member) -> bool:
    """Whether any known member renews this device's credential."""
    return any(may_renew(key, row, device, known) for key, row in MEMBER_TABLE.scan(state))


def _check(act: Act[Renewal], view: View) -> Checked:
    known = member(view, act.body.device)
    if known is None or may_renew(act.entry.author, act.member, act.body.device, known):
        return None
    return Rejection.ISSUER_NOT_ABOVE


@transaction(
    RENEW,
    Renewal,
    _check,
    ordered=False,
    since=7,
    concerns=Concerns(topics=lambda body: [body.device]),
)
def _renew(act: Act[Renewal], view: View) -> None:
    """Refused `issuer_not_above` unless the author issued the credential, or is a county or
    authority that supervises the device. It ends with the author's own credential at the latest,
    undoes no revocation, and changes nothing where the device is unknown.
    """
    body = act.body
    row = _RENEWED.get(view, body.device, body.serial)
    until = min(body.until, valid_until(view, act.entry.author, act.member))
    if member(view, body.device) is not None and (row is None or row.until < until):
        _RENEWED.put(view, _Renewed(until), body.device, body.serial)


KINDS: Final[tuple[Kind[Any], ...]] = (_renew,)


def note_lapsed(view: View, entry: Entry, context: BlockContext) -> None:
    """Remember an act that was refused because its author had expired."""
    row = Lapsed(entry.author, entry.envelope.hlc, context.ledger, context.height, context.time_ms)
    _LAPSED.put(view, row, entry.id)
    outcomes.note_awaited(view, entry.id)


def all_lapsed(state: Readable) -> Iterator[tuple[bytes, Lapsed]]:
    """Every act that waits for a renewal, by id."""
    return _LAPSED.scan(state)


def is_lapsed(state: Readable, entry_id: bytes) -> bool:
    """Whether an act waits for its author's renewal."""
    return _LAPSED.get(state, entry_id) is not None


def forget_lapsed(view: View, entry_id: bytes) -> None:
    """End an entry's wait for its author's renewal, because it is executed again."""
    if is_lapsed(view, entry_id):
        _LAPSED.delete(view, entry_id)


def is_covered(state: Readable, row: Lapsed, now_ms: int) -> bool:
    """Whether a lapsed act may count now. A ledger's time may have been set back since."""
    known = member(state, row.author)
    if known is None or known.revoked:
        return False
    return min(row.time_ms, now_ms) < valid_until(state, row.author, known)


def execute_lapsed(machine: MedicalMachine, entry: Entry, view: View, now: BlockContext) -> None:
    """Execute a lapsed act if it is covered, and store its outcome."""
    row = _LAPSED.get(view, entry.id)
    if row is None or not is_covered(view, row, now.time_ms):
        return
    _LAPSED.delete(view, entry.id)
    time_ms = min(row.time_ms, now.time_ms)
    then = replace(now, ledger=row.ledger, height=row.height, time_ms=time_ms)
    verdict = outcomes.execute_spend(machine, entry, view, then, witnessed=False)
    outcomes.keep_outcome(view, entry, verdict)
