"""A clinic's only laptop is stolen and revoked; a new one goes on with its patients."""

from __future__ import annotations

import p2pmed
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.medical.record.typed.resources import Demographics, Encounter, PatientName
from p2pmed.node.home.config import Config
from p2pmed.node.home.recovery_words import show_recovery_words, take_over
from p2pmed.node.node import Node
from p2pmed.testing import PASSPHRASE, local_network, until

PLACE = "shan/mu"


async def read(node: Node, patient: bytes) -> list[str]:
    items = await node.patients.timeline(patient)
    return [item.kind if item.resource else "closed" for item in items]


async def join(node: Node, ledger: bytes) -> None:
    await until(lambda: node.ledger == ledger, "it follows the mesh of the office above it")


async def test_the_recovery_words_open_what_the_mesh_kept() -> None:
    """Replicated and final was true, and nobody could read it: now the new laptop does, and what it
    adds becomes final under a grant of its own; the peers that kept the records read nothing.
    """
    async with local_network() as network:
        peer, _, office = [
            await network.open(network.home(role, place=place))
            for role, place in (("clinic", "shan/a"), ("pharmacy", "shan/b"), ("authority", "shan"))
        ]
        await network.found_mesh(engine="raft")
        peers = tuple(f"127.0.0.1:{node.port}" for node in network.nodes)
        config = Config(host="127.0.0.1", port=0, discovery=False, peers=peers)
        home = network.home("clinic", place=PLACE)
        words = show_recovery_words(home, PASSPHRASE)
        async with p2pmed.open_node(home, passphrase=PASSPHRASE, config=config) as lost:
            await join(lost, peer.ledger)
            patient = lost.patients.new_pseudonym()
            name = PatientName(family="Li")
            await lost.patients.register(Demographics(patient=patient, names=(name,)))
            visit = Encounter(patient=patient, period_start="2026-05-01T08:00:00Z")
            await (await lost.submit(visit)).final(timeout=30)
        stolen = Revocation(
            subject=lost.key,
            serial=EVERY_SERIAL,
            reason=RevocationReason.KEY_COMPROMISED,
            text="",
        )
        await (await office.submit(stolen)).final(timeout=30)
        again = network.home("clinic", place=PLACE)
        take_over(again, words, PASSPHRASE)
        async with p2pmed.open_node(again, passphrase=PASSPHRASE, config=config) as new:
            await join(new, peer.ledger)
            await until(lambda: len(new.patients._entries(patient)) == 2, "the record came back")
            assert await read(new, patient) == ["Patient", "Encounter"]
            await until(lambda: not new.consent.own_place.inherited(), "it has its own grant")
            receipt = await new.submit(visit)
            await receipt.final(timeout=30)
            assert receipt.verdict.applied
            assert await read(new, patient) == ["Patient", "Encounter", "Encounter"]
            assert set(await read(peer, patient)) == {"closed"}
