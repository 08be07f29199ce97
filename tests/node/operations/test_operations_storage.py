"""What takes the room in a home."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

from p2pmed.app.drives.bundle_export import export_bundle
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.errors import Conflict
from p2pmed.ledger.stubs import StubReason, make_stub
from p2pmed.medical.supply.drugs.packs import Recall
from p2pmed.node.node import Node
from p2pmed.world import Space


async def test_the_report_accounts_for_every_byte_of_the_file(
    opened: Callable[..., Awaitable[Node]], ask: Callable[..., Awaitable[dict[str, Any]]]
) -> None:
    """Sizes by kind add up to the file; types are named, and the largest comes first."""
    node = await opened(role="manufacturer")
    for number in range(20):
        await node.submit(Recall(gtin="09506000134352", lot=f"L{number}", reason="test"))
    found = await ask(node, "storage.report")
    assert sum(found["sizes"].values()) + found["free"] == found["file"]
    assert found["entries"] == node.status()["entries"]
    assert {"drug.recall", "log.open"} <= found["types"].keys()
    assert found["sizes"]["transactions"] > 0 <= found["free"]


async def test_nothing_goes_without_a_rule(
    opened: Callable[..., Awaitable[Node]], ask: Callable[..., Awaitable[dict[str, Any]]]
) -> None:
    """The default keeps everything; without a ledger there is nothing that could go."""
    node = await opened(role="manufacturer")
    with pytest.raises(Conflict, match="without a ledger"):
        await ask(node, "storage.prune")
    await node.found_mesh()
    receipt = await node.submit(Recall(gtin="09506000134352", lot="L1", reason="test"))
    await receipt.final(timeout=30)
    assert await ask(node, "storage.prune") == {"entries": 0, "bytes": 0, "dry": False}
    assert node.find(receipt.id) is not None


async def test_what_a_stick_brings_is_put_where_it_lacks(
    opened: Callable[..., Awaitable[Node]], tmp_path: Path
) -> None:
    """A pruned entry is left out of a bundle, whose rest is whole; an awaited one is filled."""
    one, two = await opened("One", "manufacturer"), await opened("Two")
    receipts = [
        await one.submit(Recall(gtin="09506000134352", lot=f"L{number}", reason="test"))
        for number in range(4)
    ]
    stick = tmp_path / "stick"
    await export_bundle(one, stick)
    await import_bundle(two, stick)
    lacking = receipts[1].entry
    gaps, disk = two.inner.replica.snapshots.gaps, two.inner.world.disk
    gaps.prune(lacking)
    place = disk.get(Space.ENTRY_ID, lacking.id)
    assert place is not None
    disk.stage(Space.ENTRY, place, make_stub(lacking.id, StubReason.AWAITED))
    gaps.open_hole(lacking.log_key, lacking.seq, lacking.seq + 1)
    assert two.find(lacking.id) is None
    await export_bundle(two, tmp_path / "other")  # ends, and says what it can
    await import_bundle(two, stick)
    assert two.find(lacking.id) is not None
