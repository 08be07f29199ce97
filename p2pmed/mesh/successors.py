"""``device.succeed``: a replacement takes the place of a revoked device.

Ask ``is_or_succeeds`` wherever a right belongs to a device. The row gives standing and no key:
only the old device's recovery words open what was encrypted to it.

The county makes a replacement's kit before that laptop has a key. The row then names the kit, and
means the first laptop that starts from it. Implements ``spec/identity.md``, clause 7.8.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator
from typing import Any, Final

from p2pmed.identity.credentials import place_covers
from p2pmed.identity.revocation import may_revoke
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import refuse_named_patient, transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member
from p2pmed.kinds.roles import SUPERVISOR_ROLES
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.membership import (
    INVITATION,
    MEMBER_TABLE,
    NAMED_KITS,
    FirstLaptop,
    member,
    revocation_facts,
)
from p2pmed.wire.codec import Bytes16, Bytes32, Text, Wire
from p2pmed.wire.hashing import labelled_digest

SUCCEED: Final = "device.succeed"
LINE_MAX: Final = 16
"""Replacements in a row that are followed."""


class DeviceSucceed(Wire):
    """``device.succeed``: ``successor`` may do what the revoked ``device`` could."""

    device: Bytes32
    place: Text
    """The old device's; with ``box``, so that a ledger which has no log of it can keep the row."""
    box: Bytes16
    """The id of the old device's encryption key."""
    successor: Bytes32
    """A device, or a kit's key. One of another place counts once it has joined this one."""
    is_kit: bool


class _SuccessorRow(NewestWinsRow):
    device: Bytes32
    successor: Bytes32
    is_kit: bool


_SUCCESSORS: Final = Table("device_successor", _SuccessorRow, b"cS")
"""Key: digest of the place (32) + box id of the old device (16)."""


def succession(device: bytes, old: Member, successor: bytes, *, is_kit: bool) -> DeviceSucceed:
    """The transaction that puts ``successor`` in the place of ``device``, whose row is ``old``."""
    return DeviceSucceed(device, old.place, public_key_id(old.box_key), successor, is_kit)


def is_or_succeeds(view: Readable, who: Member, box: bytes) -> bool:
    """Whether the key with the id ``box`` is this device's, or that of one which it succeeds."""
    return box == public_key_id(who.box_key) or any(
        each.box_key == who.box_key for _, each in successors(view, who.place, box)
    )


def acts_as_device(view: Readable, device: bytes, other: bytes) -> bool:
    """Whether ``device`` is ``other`` or has replaced it; both are signing keys."""
    if device == other:
        return True
    old = member(view, other)
    who = member(view, device) if old and old.revoked else None
    return bool(old and who and is_or_succeeds(view, who, public_key_id(old.box_key)))


def successors(view: Readable, place: str, box: bytes) -> Iterator[tuple[bytes, Member]]:
    """Yield the replacement of the device with this box id, then that one's, and so on."""
    for _ in range(LINE_MAX):
        row = _SUCCESSORS.get(view, _name(place), box)
        if row is None or not _is_revoked_at(member(view, row.device), place, box):
            return
        kit = NAMED_KITS.get(view, row.successor) if row.is_kit else None
        device = kit.device if kit else row.successor
        if (new := member(view, device)) is None or new.place != place:
            return
        yield device, new
        box = public_key_id(new.box_key)


def with_successors(view: Readable, device: bytes) -> list[bytes]:
    """A device, its replacement, that one's, and so on."""
    old = member(view, device)
    later = successors(view, old.place, public_key_id(old.box_key)) if old and old.revoked else ()
    return [device, *(key for key, _ in later)]


def in_office(view: Readable, device: bytes) -> bytes:
    """Return the key of a device's latest replacement, or its own if it was never replaced."""
    return with_successors(view, device)[-1]


def with_predecessors(view: Readable, device: bytes) -> list[bytes]:
    """A device, and then those that it succeeds, the latest first."""
    return [device, *(row.device for row in _succeeded(view, device))]


def awaiting_successor(view: Readable, device: bytes, boxes: Container[bytes]) -> bytes:
    """Find the lost device whose keys a replacement has recovered, if it has no successor yet.

    Returns its key, or empty. ``boxes`` are the ids of the keys that ``device`` holds. Only a
    device of the same place can be named as a successor.
    """
    own = member(view, device)
    for key, row in MEMBER_TABLE.scan(view):
        is_recovered = row.revoked and key != device and public_key_id(row.box_key) in boxes
        if own and is_recovered and row.place == own.place and in_office(view, key) == key:
            return key
    return b""


def continued(view: Readable, device: bytes, has_begun: Callable[[bytes], bool]) -> bytes:
    """Return the key under which a device stores records that have one owner, such as accounts.

    That is its own, unless it has begun none and a device that it replaced has.
    """
    line = with_predecessors(view, device)
    return next(filter(has_begun, line), device) if len(line) > 1 else device


def succession_refs(view: Readable, device: bytes) -> list[bytes]:
    """The transactions by which a device succeeds others, which its own must come after."""
    return [row.id for row in _succeeded(view, device)]


def _succeeded(view: Readable, device: bytes) -> list[_SuccessorRow]:
    if (who := member(view, device)) is None:
        return []
    rows = _SUCCESSORS.scan(view, _name(who.place))
    own = public_key_id(who.box_key)
    found = (row for box, row in rows if box != own and is_or_succeeds(view, who, box))
    return sorted(found, key=lambda row: row.hlc, reverse=True)


def named_elsewhere(view: Readable, device: bytes) -> Iterator[tuple[NewestWinsRow, Member]]:
    """Yield each succession that names a device of another place, with the device it replaces."""
    who = member(view, device)
    for _, row in _SUCCESSORS.scan(view):
        old = member(view, row.device) if row.successor == device else None
        if who and old and old.place != who.place:
            yield row, old


def _is_revoked_at(old: Member | None, place: str, box: bytes) -> bool:
    return (
        old is not None and old.revoked and (old.place, public_key_id(old.box_key)) == (place, box)
    )


def _name(place: str) -> bytes:
    return labelled_digest("successors", place.encode())


def _check(act: Act[DeviceSucceed], view: View) -> Checked:
    body, author = act.body, act.entry.author
    if refuse_named_patient(act, view) or body.successor == body.device:
        return Rejection.MALFORMED
    # Both may revoke the device, and both may be in a thief's hands.
    if author == body.device or act.member.name == INVITATION:
        return Rejection.ISSUER_NOT_ABOVE
    if (old := member(view, body.device)) is None:  # a village knows few of the county's devices
        may = not SUPERVISOR_ROLES.isdisjoint(act.member.roles) and place_covers(
            act.member.place, body.place
        )
    elif (old.place, public_key_id(old.box_key)) != (body.place, body.box):
        return Rejection.MALFORMED
    else:
        may = may_revoke(revocation_facts(author, act.member), revocation_facts(body.device, old))
    return None if may else Rejection.ISSUER_NOT_ABOVE


@transaction(
    SUCCEED,
    DeviceSucceed,
    _check,
    ordered=False,
    since=10,
    concerns=Concerns(topics=lambda body: [body.device, body.successor]),
    traits=(TransactionTrait.UPKEEP,),
)
def _succeed(act: Act[DeviceSucceed], view: View) -> None:
    """Refused `issuer_not_above` unless its author may revoke the old device, and is neither that
    device nor an invitation. It counts once the old device is revoked; of two, the newer counts.
    """
    body, entry = act.body, act.entry
    row = _SuccessorRow(entry.envelope.hlc, entry.id, body.device, body.successor, body.is_kit)
    put_newest(_SUCCESSORS, view, row, _name(body.place), body.box)
    if body.is_kit and NAMED_KITS.get(view, body.successor) is None:
        # The village's own ledger has its new laptop's log before the county's.
        started = (
            k for k, e in MEMBER_TABLE.scan(view) if e.issuer == body.successor and not e.revoked
        )
        NAMED_KITS.put(view, FirstLaptop(next(started, b"")), body.successor)


KINDS: Final[tuple[Kind[Any], ...]] = (_succeed,)
