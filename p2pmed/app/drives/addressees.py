"""Find the devices for which a drive's files are encrypted, and those too old to open them.

Rules:

* A revoked device is never an addressee. A reader's colleagues are, since a drive may be plugged
  into any laptop of a place.
* A device gets clear files only if its own note shows an older program, and it was never known to
  run a newer one. So an old note, copied back to the drive, uncovers nothing.
* A village that knows no county must still reach it with its first drive. It uses the network key,
  unless it knows of a revoked device, which has that key too.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.local import LocalTable
from p2pmed.identity.credentials import open_credential
from p2pmed.identity.device_wraps import network_seed
from p2pmed.identity.keys import public_key
from p2pmed.identity.release import version_order
from p2pmed.identity.roles import Role
from p2pmed.mesh.membership import MEMBER_TABLE, all_revocations, member
from p2pmed.mesh.programs import version_of
from p2pmed.mesh.seats import validator_keys

if TYPE_CHECKING:
    from p2pmed.app.drives.notes import Visitor
    from p2pmed.node.ports import NodePort

PROGRAMS: Final = LocalTable(b"drives.program.", erased="never")
"""Device (32) -> whether its notes have shown a program that decrypts bundles."""
_NEWER: Final = b"\x01"
_OLDER: Final = b"\x00"
FIRST_DECRYPTING: Final = (0, 11)
"""The first version that opens encrypted bundles."""
DEVICES_MAX: Final = 256
"""The most devices of one place, or of a network, that are addressed without a note of theirs."""


def own_seeds(node: NodePort) -> tuple[bytes, bytes]:
    """The seeds by which a device opens files: its own, and the network key's."""
    return node.keys.signing_seed, network_seed(node.inner.core.identity.manifest, node.network)


def network_key(node: NodePort) -> bytes:
    """The addressee that stands for every device which is or was in the network."""
    return public_key(own_seeds(node)[1])


def remember_programs(node: NodePort, visitors: Iterable[Visitor]) -> None:
    """Stage which of these devices can decrypt. One that could is never taken for older again."""
    disk = node.desk.disk
    for each in visitors:
        known, shown = PROGRAMS.get(disk, each.device), _NEWER if each.decrypts else _OLDER
        if known not in (_NEWER, shown):
            PROGRAMS.put(disk, each.device, shown)


def is_outdated(node: NodePort, device: bytes) -> bool:
    """Whether a device is known to run a program that cannot decrypt, and never a newer one."""
    return PROGRAMS.get(node.desk.disk, device) == _OLDER and not _has_newer_version(node, device)


def _has_newer_version(node: NodePort, device: bytes) -> bool:
    return (version_order(version_of(node.state(), device)) or ()) >= FIRST_DECRYPTING


def _is_working(node: NodePort, device: bytes) -> bool:
    trust = node.inner.core.trust
    if member(node.state(), device) is None:  # its log is not here, but its revocation may be
        return not trust.revocations_of(device)
    return not trust.is_revoked(device)


def county_devices(node: NodePort, visiting: Iterable[bytes] = ()) -> list[bytes]:
    """The county's working devices that are known here, after those that are ``visiting``."""
    core = node.inner.core
    epochs = filter(None, map(core.chains.epoch, core.watches))
    validators = (key for epoch in epochs for key in validator_keys(epoch))
    members = (key for key, row in MEMBER_TABLE.scan(node.state()) if Role.COUNTY in row.roles)
    known = (each for each in (*validators, *members) if _is_working(node, each))
    return list(dict.fromkeys((*visiting, *known)))


def _enrolling_counties(node: NodePort) -> list[bytes]:
    """The county devices in this device's own chain of credentials, as a set-up kit has one."""
    issuers = node.inner.core.identity.chain[:-1]
    links = (open_credential(each, network_id=node.network) for each in issuers)
    return [e.subject for e in links if Role.COUNTY in e.roles and _is_working(node, e.subject)]


class Addressees:
    """The working devices that ``node`` knows, with the ``visitors`` of one drive."""

    def __init__(self, node: NodePort, visitors: Sequence[Visitor] = ()) -> None:
        self._node = node
        self._counties = [each for each in visitors if each.note.is_county]
        self._by_place = defaultdict[str, list[bytes]](list)
        self._knows_revocation = any(all_revocations(node.state()))
        for device, row in MEMBER_TABLE.scan(node.state()):
            if row.revoked:
                self._knows_revocation = True
            else:
                self._by_place[row.place].append(device)

    def at(self, place: str) -> list[bytes]:
        """The devices of a place."""
        return self._by_place[place][:DEVICES_MAX]

    def own(self) -> list[bytes]:
        """This device, which may read its own drive after a restore, and its colleagues."""
        return [self._node.key, *self.at(self._node.desk.scope.own_place)]

    def of(self, reader: Visitor) -> list[bytes]:
        """A reader and its colleagues."""
        return list(dict.fromkeys((reader.device, *self.at(reader.place))))

    def county(self) -> list[bytes]:
        """The county's devices; the network key if none is known and nobody is revoked."""
        known = county_devices(self._node, (each.device for each in self._counties))
        known = known or _enrolling_counties(self._node)
        return known[:DEVICES_MAX] if known or self._knows_revocation else self.everyone()

    def outdated_county(self) -> bytes | None:
        """The county's device that will read the drive, if its program cannot decrypt."""
        if self._counties:
            expected = [max(self._counties, key=lambda each: each.note.time).device]
        else:
            disk = self._node.desk.disk
            expected = [e for e in county_devices(self._node) if PROGRAMS.get(disk, e) is not None]
        is_clear = expected and all(is_outdated(self._node, each) for each in expected)
        return expected[0] if is_clear else None

    def everyone(self) -> list[bytes]:
        """The network key; once a device is revoked, the others that are known here."""
        if not self._knows_revocation:
            return [network_key(self._node)]
        return [device for devices in self._by_place.values() for device in devices][:DEVICES_MAX]
