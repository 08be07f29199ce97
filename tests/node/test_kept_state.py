"""What the log of a home without a ledger says is kept, and is what working it out would give."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import msgspec
import pytest

from p2pmed.app.verify import audit_home
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.medical import Commission, Recall
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.node.lifecycle.kept_state import KEY, NAME
from p2pmed.node.node import Node, open_node
from p2pmed.world import Space

PASSPHRASE = "for these tests only"
GTIN = "09506000134352"


@pytest.fixture
def home(tmp_path: Path) -> Path:
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    return enrolled(tmp_path, "clinic")


def enrolled(folder: Path, name: str, role: str = "clinic") -> Path:
    home = folder / name
    init_home(home, name=name, roles=[role], place="mu", passphrase=PASSPHRASE, cheap=True)
    self_enrol(folder / "authority", PASSPHRASE, home, PASSPHRASE)
    return home


@asynccontextmanager
async def opened(home: Path) -> AsyncIterator[Node]:
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        yield node


def rows(node: Node) -> dict[bytes, int]:
    """Keys and lengths: some rows hold the time at which they were worked out."""
    return {key: len(value) for key, value in node.state().scan(b"")}


async def write(node: Node, lot: str) -> Any:
    """Packs, and the same packs again: the second is refused."""
    packs = Commission(gtin=GTIN, lot=lot, expiry=40_000, serials=("1",), maker=node.key)
    await node.submit(packs)
    refused = await node.submit(packs)
    await node.submit(Recall(gtin=GTIN, lot=lot, reason="contamination"))
    return refused


async def test_it_is_what_working_it_out_would_give(home: Path) -> None:
    """Row by row and verdict by verdict, over several runs; and nothing is worked out again."""
    refusals = []
    for lot in ("L1", "L2", "L3"):
        async with opened(home) as node:
            assert not (refusals and node.inner.replica.overlay.approach(1)), (
                "it is worked out again"
            )
            refusals.append((await write(node, lot)).id)
    async with opened(home) as node:
        kept = rows(node)
        verdicts = [node.receipt(each).verdict for each in refusals]
        node.inner.world.disk.stage(Space.META, KEY, None)
        node.inner.replica.ledgers.overlay = node.inner.replica.ledgers.make_overlay()
        assert kept == rows(node)
        assert [node.receipt(each).verdict for each in refusals] == verdicts
        assert all(not verdict.applied for verdict in verdicts)


async def test_others_logs_are_kept_too(home: Path, tmp_path: Path) -> None:
    """A clinic with neighbours and without a mesh: once somebody has looked, nothing is worked out
    again, and what comes later goes on top.
    """
    async with opened(home) as node, opened(enrolled(tmp_path, "other")) as other:
        await write(node, "L1")
        await write(other, "L2")
        await bring(other, node)
        shown = rows(node)
    async with opened(home) as node, opened(tmp_path / "other") as other:
        assert not node.inner.replica.overlay.approach(1), "it is worked out again"
        assert rows(node) == shown
        await write(other, "L3")
        await bring(other, node)
        shown = rows(node)
        assert len(shown) > 0
    async with opened(home) as node:
        assert not node.inner.replica.overlay.approach(1), "it is worked out again"
        assert rows(node) == shown


async def test_a_revocation_that_comes_later_changes_what_is_kept(
    home: Path, tmp_path: Path
) -> None:
    """It is worked out anew: what the device wrote before holds, and what it adds does not."""
    async with opened(enrolled(tmp_path, "thief")) as thief:
        packs = Commission(gtin=GTIN, lot="L1", expiry=40_000, serials=("1",), maker=thief.key)
        before = await thief.submit(packs)
        async with opened(home) as node:
            await bring(thief, node)
            assert node.receipt(before.id).verdict.applied
        async with opened(home) as node, opened(enrolled(tmp_path, "county", "county")) as above:
            assert not node.inner.replica.overlay.approach(1), "it is worked out again"
            await bring(thief, above)
            reason = RevocationReason.KEY_COMPROMISED
            await above.submit(Revocation(thief.key, EVERY_SERIAL, reason, ""))
            await bring(above, node)
            added = await thief.submit(msgspec.structs.replace(packs, lot="L2"))
            await bring(thief, node)
            codes = [node.receipt(each.id).verdict.code for each in (before, added)]
            assert codes == ["applied", "author_revoked"]
        async with opened(home) as node:
            assert [node.receipt(each.id).verdict.code for each in (before, added)] == codes
            assert node.inner.replica.trust.is_revoked(thief.key)


async def bring(source: Node, node: Node) -> None:
    """All that one holds."""
    for log_key, end in source.inner.replica.logs.frontier():
        await node.import_entries(source.inner.replica.logs.read(log_key, 0, end, bytes_max=2**30))


async def test_a_ledger_ends_it(home: Path) -> None:
    """Its own state takes the place."""
    async with opened(home) as node:
        await write(node, "L1")
        await node.found_mesh()
        await (await write(node, "L2")).decided(timeout=30)
    async with opened(home) as node:
        assert node.inner.world.disk.get(Space.META, KEY) is None
        assert not node.inner.world.disk.scan(Space.STATE, NAME, NAME + b"\xff" * 40, limit=1)


async def test_another_program_begins_again(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its rules may say something else of the same log."""
    from p2pmed.node.lifecycle import kept_state

    async with opened(home) as node:
        await write(node, "L1")
        before = rows(node)
    monkeypatch.setattr(kept_state, "_sources", lambda: b"a newer version")
    async with opened(home) as node:
        assert rows(node) == before


async def test_a_home_that_keeps_it_verifies(home: Path) -> None:
    """``p2pmed verify`` finds nothing wrong in a clinic that has not founded a ledger yet."""
    async with opened(home) as node:
        await write(node, "L1")
    assert audit_home(home).found == []
