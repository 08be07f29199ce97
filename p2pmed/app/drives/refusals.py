"""A county tells a device that it refuses, by a signed file beside that device's bundle.

Such a device gets nothing else from its county. Byte-exact: ``spec/drives.md``.

Rule: the county's newest word counts, so an old drive neither raises nor ends the finding.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives import notes, signed_file
from p2pmed.app.drives.arrivals import REFUSED, Arrival
from p2pmed.functions.local import LocalTable
from p2pmed.identity.credentials import place_covers
from p2pmed.mesh.membership import is_turned_away
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.maintenance.findings import COUNTY_REFUSES, NodeFinding, refusal_finding
from p2pmed.storage.new_file import write_new_file
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, TimeMs, Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

SUFFIX: Final = ".refused"
DOMAIN: Final = "drive refusal"
LAST_WORD: Final = LocalTable(COUNTY_REFUSES, erased="never")
"""One row: the county's time (8), and the code of its refusal if it still refuses."""


class _Refusal(Wire):
    device: Bytes32
    time: TimeMs
    code: Literal["revoked", "kit_revoked"]


async def leave_refusals(node: OperatorPort, arrivals: Sequence[Arrival]) -> None:
    """At a county: answer each revoked device on the drive."""
    for each in arrivals if notes.is_county(node) else ():
        if each.visitor and node.inner.core.trust.is_revoked(device := each.visitor.device):
            may_be_admitted = is_turned_away(node.state(), device)
            said = _Refusal(
                device, node.desk.clock.wall_ms(), "kit_revoked" if may_be_admitted else "revoked"
            )
            raw = signed_file.signed(node, DOMAIN, said)
            await in_thread(partial(write_new_file, each.file.with_suffix(SUFFIX), raw, force=True))


async def take_refusal(
    node: OperatorPort, own: Path, arrivals: Sequence[Arrival]
) -> NodeFinding | None:
    """Remember whether the county refuses this device, whose bundle is ``own``; the finding."""
    disk = node.desk.disk
    words = [row] if (row := LAST_WORD.get(disk)) else []
    with suppress(*REFUSED):
        if raw := await signed_file.read_file(own.with_suffix(SUFFIX)):
            file = signed_file.opened(node, DOMAIN, raw)
            said = codec.decode(file.contents, _Refusal)
            if said.device == node.key and is_by_own_county(node, file):
                words.append(said.time.to_bytes(8) + said.code.encode())
    if not words:
        return None
    left = (each.visitor.note for each in arrivals if each.visitor)
    words += (e.time.to_bytes(8) for e in left if e.is_county and node.key in e.readers)
    LAST_WORD.put(disk, b"", max(words))
    await node.desk.flush()
    return refusal_finding(max(words), node.key)


def is_by_own_county(node: OperatorPort, file: signed_file.Opened) -> bool:
    """Whether a county or hospital above this place, and not a revoked one, signed a file."""
    if file.by is None or COUNTY_ROLES.isdisjoint(file.by.roles) or file.is_revoked:
        return False
    return place_covers(file.by.place, node.inner.core.scope.own_place)
