"""Finds the record decryption keys that revoked devices hold: device keys and facility keys.

A device's membership is a source of its grants. This is read from the state, not written into it,
so it holds under every edition, and a device with the lost one's recovery words can be excepted.
The grants of a device that has a successor go on, but no new key is wrapped to the old one.
Implements ``spec/records.md``, clause 24.4.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from typing import Final

from p2pmed.errors import Denied
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.registry import Member
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.facilities import KEY_HOLDER_TABLE, facility_keys
from p2pmed.medical.record.patients import GRANT_TABLE
from p2pmed.mesh.colleagues import dropped_devices
from p2pmed.mesh.membership import all_revocations, is_distrusted, member
from p2pmed.mesh.successors import successors
from p2pmed.values import Value, field


class LostKeys(Value):
    """The ids of the encryption keys that revoked devices hold, grouped by their risk."""

    dead: frozenset[bytes] = frozenset()
    """The keys that no member holds: their grants have ended, unless they are ``succeeded``."""
    distrusted: frozenset[bytes] = frozenset()
    """The dead keys that a thief may hold: what was passed on from their grants has ended too."""
    exposed: frozenset[bytes] = frozenset()
    """Facilities' keys that a member holds as well, and that are to be renewed."""
    succeeded: Mapping[bytes, bytes] = field(default_factory=dict)
    """By dead key, the X25519 key of the working device that has taken its holder's place."""

    def __bool__(self) -> bool:
        return bool(self.dead or self.exposed)


NONE_LOST: Final = LostKeys()


def lost_keys(view: Readable, inherited: Container[bytes] = ()) -> LostKeys:
    """Find the ids of the record decryption keys that revoked devices hold.

    The caller's ``inherited`` keys are left out.
    """
    lost, places, succeeded = dict[bytes, bool](), dict[str, None](), dict[bytes, bytes]()
    revoked = dict.fromkeys(each for each, _ in all_revocations(view))
    for device in revoked:
        row = member(view, device)
        if row is not None and row.revoked and (key := public_key_id(row.box_key)) not in inherited:
            lost[key], succeeded[key] = _fate(view, device, row)
            places[row.place] = None
    for key, place in _dropped(view, inherited) if revoked else ():
        lost[key], places[place] = False, None
    if not lost:
        return NONE_LOST
    exposed = set[bytes]()
    for place in filter(None, places):
        exposed |= _add_facility(view, place, lost, succeeded)
    return _grouped(lost, exposed, succeeded)


def _dropped(view: Readable, inherited: Container[bytes]) -> Iterator[tuple[bytes, str]]:
    """The key id and clinic of each device whose admission ended with its admitter's theft."""
    for device, place in dropped_devices(view):
        if (row := member(view, device)) and public_key_id(row.box_key) not in inherited:
            yield public_key_id(row.box_key), place


def _grouped(lost: dict[bytes, bool], exposed: set[bytes], heirs: dict[bytes, bytes]) -> LostKeys:
    distrusted = frozenset(key for key, is_stolen in lost.items() if is_stolen)
    succeeded = {key: heir for key, heir in heirs.items() if heir}
    return LostKeys(frozenset(lost), distrusted, frozenset(exposed), succeeded)


def _fate(view: Readable, device: bytes, row: Member) -> tuple[bool, bytes]:
    """Whether a thief may hold a revoked device's key, and its working successor's key, if any.

    A stolen successor had the key too.
    """
    line = [(device, row), *successors(view, row.place, public_key_id(row.box_key))]
    working = next((each.box_key for _, each in line if not each.revoked), b"")
    return any(is_distrusted(view, key) for key, _ in line), working


def granted_to(view: Readable, keys: Container[bytes]) -> list[bytes]:
    """List the patients who ever granted record access to the holder of one of these keys."""
    return list({name[:16]: None for name, row in GRANT_TABLE.scan(view) if row.grantee in keys})


def refuse_dead(view: Readable, readers: Iterable[bytes]) -> None:
    """Raise ``Denied`` if only revoked devices hold one of these X25519 keys."""
    if not lost_keys(view).dead.isdisjoint(map(public_key_id, readers)):
        hint = "for the device that replaces it, name the facility, such as `place:shan/mu`"
        raise Denied(
            "that computer has been blocked, and cannot be given access",
            hint=hint,
            code="reader-revoked",
        )


def _add_facility(
    view: Readable, place: str, lost: dict[bytes, bool], succeeded: dict[bytes, bytes]
) -> set[bytes]:
    """Add a facility's dead keys to ``lost`` and ``succeeded``; returns its exposed ones.

    Each key comes with the earlier ones that its maker had. Holders are unknown before edition 8.
    """
    exposed, later, maker = set[bytes](), set[bytes](), b""
    for row in reversed(facility_keys(view, place)):
        given, key = KEY_HOLDER_TABLE.get(view, row.entry), public_key_id(row.public)
        holders = {*given.holders} if given else set()
        later = holders | later if not given or maker in holders else holders
        if given and later <= lost.keys():
            lost[key] = any(map(lost.get, later))
            succeeded[key] = max(filter(None, map(succeeded.get, later)), default=b"")
        elif not given or not later.isdisjoint(lost):
            exposed.add(key)
        maker = public_key_id(author.box_key) if (author := member(view, row.author)) else b""
    return exposed
