"""Bits flip on the disk of a node in a mesh: it finds them, and gets the entries back."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from p2pmed.ledger.author_log import entry_row_key
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.stubs import StubReason, make_stub
from p2pmed.medical import Demographics, PatientName
from p2pmed.mesh.files import AttachmentAdd
from p2pmed.node.home.config import Config
from p2pmed.node.node import open_node
from p2pmed.replica.attachments.placement import AttachmentPolicy
from p2pmed.replica.components import make_scrubbing
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.maintenance import scrubber as scrubbing
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing import Simulation
from p2pmed.testing.homes import PASSPHRASE, local_network, until
from p2pmed.world import Space


@pytest.mark.promise("threats.md", "flipped bits, damaged files")
async def test_flipped_bits_in_a_real_database_are_healed_by_the_mesh() -> None:
    """Entries of a stopped node rot, neighbours too; back in the mesh it has them again, alike."""
    async with local_network("clinic", "clinic") as network:
        here, _ = network.nodes
        await network.found_mesh()
        home = network.home("pharmacy")
        config = Config(
            host="127.0.0.1",
            port=0,
            discovery=False,
            peers=tuple(f"127.0.0.1:{node.port}" for node in network.nodes),
        )
        entries = []
        for number in range(20):
            name = PatientName(family=f"Wang{number}")
            person = Demographics(patient=here.patients.new_pseudonym(), names=(name,))
            _, receipt = await here.patients.register(person)
            entries.append(receipt.entry)
        async with open_node(home, passphrase=PASSPHRASE, config=config) as node:
            last = entries[-1]
            await until(lambda: node.find(last.id) is not None, "replicated")
            await until(lambda: node.final_place(last) is not None, "final there")
        hurt = [*entries[:10:2], *entries[10:12], *entries[15:]]
        await asyncio.to_thread(flip, home / "node.db", [entry.raw for entry in hurt])
        async with open_node(home, passphrase=PASSPHRASE, config=config) as node:
            await until(
                lambda: not any(each.code == "damaged_entries" for each in node.findings.now()),
                "the finding is gone",
                seconds=30,
            )

            def healed() -> bool:
                return all((at := node.find(each.id)) and at.raw == each.raw for each in hurt)

            await until(healed, "all are back", seconds=90)
            assert node.final_place(hurt[0]) is not None


def flip(database: Path, rows: list[bytes]) -> None:
    """One bit in each of ``rows``, near its end, wherever it stands in the file."""
    content = bytearray(database.read_bytes())
    for row in rows:
        at = content.index(row[-64:])
        content[at + 7] ^= 0x10
    database.write_bytes(content)


def test_a_peer_that_asks_for_a_rotten_entry_stops_nobody() -> None:
    """It is put in quarantine, fetched from a third node, and given after that."""
    simulation = Simulation(3, attachments=AttachmentPolicy())
    policy = MeshPolicy(auto=True, size=3)
    nodes = [simulation.add_node(f"clinic-{number}", policy=policy) for number in range(3)]
    assert simulation.run_until(lambda: all(node.home for node in nodes), 30_000)
    body = AttachmentAdd(file=b"f" * 32, size=1, copies=1)
    for _ in range(5):
        simulation.submit(nodes[0], Draft(body=body))
    assert simulation.run_until_settled(20_000)
    one = nodes[1]
    assert one.replica is not None
    log_key = next(log_key for log_key in one.replica.logs if log_key.key.author == nodes[0].key)
    place = entry_row_key(log_key.number, 3)
    before = one.disk.durable(Space.ENTRY, place)
    one.disk.rot(Space.ENTRY, place)
    late = simulation.add_node("late")
    simulation.run_for(400_000)
    assert one.disk.durable(Space.ENTRY, place) == before
    assert one.disk.get(Space.ENTRY, place) == before
    assert late.up
    assert simulation.run_until_settled(20_000)
    assert not simulation.oracle.violations


def test_an_entry_that_lacks_and_that_nobody_asks_for_is_found() -> None:
    """Whatever made a node forget that it waits for one: a round later it is here."""
    simulation = Simulation(3, attachments=AttachmentPolicy())
    nodes = [simulation.add_node(f"clinic-{number}") for number in range(2)]
    for _ in range(3):
        simulation.submit(nodes[0], Draft(body=AttachmentAdd(file=b"f" * 32, size=1, copies=1)))
    simulation.run_for(3_000)
    one = nodes[1]
    assert one.replica is not None
    logs = one.replica.logs
    log_key = next(log_key for log_key in logs if log_key.key.author == nodes[0].key)
    entry = logs.entry(log_key.key, 2)
    assert entry is not None
    one.disk.stage(
        Space.ENTRY, entry_row_key(log_key.number, 2), make_stub(entry.id, StubReason.AWAITED)
    )
    logs.forget(entry.id)
    assert logs.entry(log_key.key, 2) is None
    assert simulation.run_until(lambda: logs.entry(log_key.key, 2) is not None, 120_000)


@pytest.mark.parametrize(
    ("share", "goes"), [(1, [[1, 2, 3, 4, 5, 6]]), (1 / 2, [[1, 2, 3], [4, 5, 6]])]
)
def test_long_entries_are_read_in_more_goes(monkeypatch, share: float, goes: list) -> None:
    """An entry of ``ENTRY_BYTES`` or more counts for several, and each is still read once."""
    simulation = Simulation(3)
    node = simulation.add_node("clinic")
    for _ in range(6):
        simulation.submit(node, Draft(body=AttachmentAdd(file=b"f" * 32, size=1, copies=1)))
    simulation.run_for(1_000)
    [log_key] = node.core.logs
    size = len(node.disk.get(Space.ENTRY, entry_row_key(log_key.number, 6)))
    monkeypatch.setattr(scrubbing, "ENTRIES", 6)
    monkeypatch.setattr(scrubbing, "ENTRY_BYTES", int(1.5 * size * share))
    scrubber = make_scrubbing(node.core, node.disk, active=True)
    scrubber._author_logs, scrubber._seq, look, read = [log_key], 1, scrubber._look, []

    def noted(turn, log_key, seq):
        read[-1].append(seq)
        return look(turn, log_key, seq)

    monkeypatch.setattr(scrubber, "_look", noted)
    while scrubber._author_logs:
        read.append([])
        scrubber.on_deadline(StepEffects(scrubber.deadline))
    assert read == goes
