"""When each version of a resource became readable on this device.

That moment is ``meta.lastUpdated``. History, ``_since``, ``_lastUpdated`` and subscriptions all go
by it, so none misses a record that arrives late or is opened by a grant. What this device wrote
has its own time, and needs no row. Implements ``spec/fhir-rest.md``, clause 3a.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping, Sequence
from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from p2pmed.functions.local import LocalTable
from p2pmed.medical.exchange.resources.record import Held
from p2pmed.medical.patient.importing import journal_key
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

FEED: Final = LocalTable(b"feed.", erased="patient")
"""By pseudonym, a ``_MOMENT`` for each readable version. It outlasts the index."""
RESTATED: Final = LocalTable(b"restated.", erased="patient")
"""By pseudonym, a ``_STATUS`` for each version that was ever given out with the chart's status."""
PROGRESS: Final = LocalTable(b"task.", erased="patient")
"""By pseudonym and referral, the status that a client gave its Task after accepting it."""
_MOMENT: Final = struct.Struct(">8sq")
_STATUS: Final = struct.Struct(">8s8sq")


def stamped(node: Records, patient: bytes, found: Sequence[Held], *, is_all: bool) -> list[Held]:
    """``found``, each with its moment. If that ``is_all`` that can be read of the patient, the
    others are forgotten, and are new when they open again.
    """
    disk, now = node.desk.disk, node.desk.clock.wall_ms()
    before = dict(_MOMENT.iter_unpack(FEED.get(disk, patient) or b""))
    after, result = {} if is_all else dict(before), []
    for each in found:
        key = blake2b(f"{each.id} {each.version}".encode(), digest_size=8).digest()
        if key not in before and each.updated_ms <= now and _is_own(node, each):
            result.append(each)
        else:
            result.append(replace(each, updated_ms=after.setdefault(key, before.get(key, now))))
    if after != before:
        FEED.put(disk, patient, b"".join(_MOMENT.pack(*each) for each in after.items()) or None)
    return result


def restated_ms(node: Records, patient: bytes, statuses: Mapping[str, str]) -> dict[str, int]:
    """By version, since when it has been given out with its status of ``statuses``.

    Those that have always had their own, which is the empty one, are left out.
    """
    disk, now, key = node.desk.disk, node.desk.clock.wall_ms(), journal_key(node.keys.signing_seed)

    def hidden(text: str) -> bytes:  # the row is not encrypted
        return blake2b(text.encode(), digest_size=8, key=key, person=b"restated").digest()

    raw = RESTATED.get(disk, patient) or b""
    before = {name: rest for name, *rest in _STATUS.iter_unpack(raw)}
    after, found = {}, {}
    for version, status in statuses.items():
        if (name := hidden(version)) in before or status:
            said, (was, since) = hidden(f"{version} {status}"), before.get(name, (b"", now))
            found[version] = since if was == said else now
            after[name] = [said, found[version]]
    if after != before:
        RESTATED.put(disk, patient, b"".join(_STATUS.pack(k, *e) for k, e in after.items()) or None)
    return found


def _is_own(node: Records, resource: Held) -> bool:
    entry = node.find(bytes.fromhex(resource.version))
    return entry is not None and entry.author == node.key
