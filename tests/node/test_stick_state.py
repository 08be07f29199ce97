"""A ledger begins from a stick: written where old entries are gone, read where no peer is."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import pytest

from p2pmed.app.drives.bundle_export import export_bundle
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.app.drives.contents import describe_known, inspect_file, read_known
from p2pmed.app.verify import audit_bundle, audit_home
from p2pmed.medical import Recall
from p2pmed.node.home.config import Config
from p2pmed.node.node import Node, open_node
from p2pmed.replica.transfer.bundle import BundleReader, BundleStatus
from p2pmed.testing.homes import PASSPHRASE, LocalNetwork

ALONE = Config(host="127.0.0.1", port=0, discovery=False)
WRITES = 24


def recall(lot: str) -> Recall:
    return Recall(gtin="09506000134352", lot=lot, reason="contamination")


async def write(node: Node, lots: range) -> None:
    for number in lots:
        receipt = await node.submit(recall(f"L{number}"))
        await receipt.final(timeout=30)


async def forget(node: Node) -> None:
    """Let go of all old entries, as if other seats kept them."""
    home, snapshots = node.inner.replica.home, node.inner.replica.snapshots
    assert home is not None
    log_key = node.inner.replica.local_log.key
    for seq in range(1, node.inner.replica.logs.next_seq(log_key) - 2):
        entry = node.inner.replica.logs.entry(log_key, seq)
        if entry is not None:
            assert node.inner.replica.pruning._note_order(home, entry)
            snapshots.gaps.prune(entry)
    await node.inner.shell.flush()


@asynccontextmanager
async def forgetful(folder: Path) -> AsyncIterator[tuple[LocalNetwork, Node]]:
    """A ledger whose only seat keeps the ids of its old entries."""
    async with AsyncExitStack() as stack:
        network = LocalNetwork(folder, stack)
        old = await network.open(network.home("manufacturer"), connect=False)
        await old.found_mesh()
        await write(old, range(WRITES))
        await forget(old)
        yield network, old


def is_like(node: Node, other: Node) -> bool:
    mine, theirs = node.status(), other.status()
    return all(mine[name] == theirs[name] for name in ("ledger", "height", "state_root"))


async def test_a_new_device_begins_from_the_stick_of_one_that_forgot(tmp_path: Path) -> None:
    """Without the state it cannot execute the ledger, and the writer is told; with it, it goes on
    at once, also with what is written later, and its home verifies.
    """
    async with forgetful(tmp_path) as (network, old):
        bare = await export_bundle(old, tmp_path / "bare")
        assert not bare["begins"]
        full = await export_bundle(old, tmp_path / "full", snapshot=True)
        assert full["begins"]
        assert full["state"] == old.status()["height"]
        home = network.home("manufacturer")
        async with open_node(home, passphrase=PASSPHRASE, config=ALONE, network=False) as new:
            stuck = await import_bundle(new, tmp_path / "bare")
            assert new.status()["height"] < old.status()["height"]
            assert stuck["waiting"]
            taken = await import_bundle(new, tmp_path / "full")
            assert (taken["status"], taken["refusals"], taken["waiting"]) == ("complete", 0, 0)
            assert taken["state"] == full["state"]
            assert is_like(new, old)
            again = await import_bundle(new, tmp_path / "full")
            assert (again["state"], again["entries_new"], again["waiting"]) == (0, 0, 0)
            await write(old, range(WRITES, WRITES + 3))
            known = read_known(tmp_path / "full", old.network)
            await export_bundle(old, tmp_path / "rest", known=known)
            await import_bundle(new, tmp_path / "rest")
            assert is_like(new, old)
        findings = audit_home(home)
        assert [f"{found.where}: {found.what}" for found in findings.found] == []


async def test_who_says_what_it_has_is_given_a_state_if_it_needs_one(tmp_path: Path) -> None:
    """The list of a device that executed nothing calls for it, that of a member does not."""
    async with forgetful(tmp_path) as (network, old):
        home = network.home("manufacturer")
        async with open_node(home, passphrase=PASSPHRASE, config=ALONE, network=False) as new:
            for state in (old.status()["height"], 0):
                (tmp_path / "has.json").write_text(json.dumps(describe_known(new)))
                known = read_known(tmp_path / "has.json", old.network)
                told = await export_bundle(old, tmp_path / "next", known=known, force=True)
                assert told["state"] == state
                await import_bundle(new, tmp_path / "next")
                assert is_like(new, old)


async def test_a_file_with_a_state_says_so_to_old_programs(tmp_path: Path) -> None:
    """They refuse it by its version, and others read it; without a state nothing changed."""
    async with forgetful(tmp_path) as (_, old):
        await export_bundle(old, tmp_path / "bare")
        await export_bundle(old, tmp_path / "full", snapshot=True)
    for name, version in (("bare", 1), ("full", 3)):
        reader = BundleReader(None)
        reader.feed((tmp_path / name).read_bytes())
        assert reader.finish() is BundleStatus.COMPLETE
        assert reader.header is not None
        assert reader.header.version == version
        assert bool(inspect_file(tmp_path / name).states) is (version == 3)
        findings = audit_bundle(tmp_path / name)
        assert [f"{found.where}: {found.what}" for found in findings.found] == []


@pytest.mark.parametrize("fault", ["cut", "flipped"])
async def test_a_broken_file_leaves_the_ledger_as_it_was_and_what_came_is_kept(
    tmp_path: Path, fault: str
) -> None:
    """Wherever it breaks: the node lives on with what it has, and the whole file mends it."""
    async with forgetful(tmp_path) as (network, old):
        await export_bundle(old, tmp_path / "full", snapshot=True)
        raw = (tmp_path / "full").read_bytes()
        home = network.home("manufacturer")
        async with open_node(home, passphrase=PASSPHRASE, config=ALONE, network=False) as new:
            for share in range(1, 10):
                at = len(raw) * share // 10
                broken = (
                    raw[:at] if fault == "cut" else raw[:at] + bytes([raw[at] ^ 4]) + raw[at + 1 :]
                )
                (tmp_path / "broken").write_bytes(broken)
                taken = await import_bundle(new, tmp_path / "broken")
                assert taken["status"] == ("torn" if fault == "cut" else "damaged")
                assert taken["refusals"] == 0
                home_ledger = new.inner.replica.home
                assert home_ledger is None or not home_ledger.halted
                assert new.inner.replica.snapshots.state_import.gathered is None
            assert (await import_bundle(new, tmp_path / "full"))["complete"]
            assert is_like(new, old)
