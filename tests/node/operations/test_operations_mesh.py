"""Meshes by operation: whom the operator names."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from p2pmed.app.verify.checkpoint import audit_from
from p2pmed.errors import ConfigError, Unavailable
from p2pmed.identity.keys import short_id
from p2pmed.medical import Recall
from p2pmed.node.admin import meshes
from p2pmed.node.admin.mesh_formatters import status
from p2pmed.replica.membership.mesh_founding import Neighbour
from p2pmed.replica.ordering.local_ledger import OTHER_RULES
from p2pmed.values import replace


async def test_a_neighbour_is_named_as_peers_shows_it(opened: Any, carry: Any) -> None:
    """By its name, its short number or the first digits of its key; what names nobody says where
    names are.
    """
    mu, tam = await opened("Mu clinic"), await opened("Tam clinic")
    await carry(mu, tam)
    mu.inner.replica.links[tam.key] = ()
    assert (
        mu.mesh.connected(" tam CLINIC") == tam.key == mu.mesh.connected(tam.key.hex()[:4].upper())
    )
    assert mu.mesh.connected(short_id(tam.key)) == tam.key
    for nobody in ("Mu clinic", "", tam.key.hex()[:3]):
        with pytest.raises(ConfigError, match="names 0 connected devices"):
            mu.mesh.connected(nobody)
    del mu.inner.replica.links[tam.key]


async def test_mesh_status_says_why_nothing_becomes_final(opened: Any, ask: Any) -> None:
    """The ledger took newer rules than this program knows; a healthy one waits for nothing."""
    node = await opened("Mu clinic")
    await ask(node, "mesh.found")
    assert (await ask(node, "mesh.show"))["waits"] == []
    node.inner.replica.home.halted = OTHER_RULES
    told = status(await ask(node, "mesh.show"))
    assert f"  nothing becomes final here: {OTHER_RULES}" in told


async def test_the_checkpoint_that_status_shows_is_the_ledgers_head(
    opened: Any, ask: Any, tmp_path: Path
) -> None:
    """While the node runs, before and after the first block, it is what the disk leads to."""
    node = await opened("Mu clinic")
    await ask(node, "mesh.found")
    founded = (await ask(node, "mesh.show"))["checkpoint"]
    receipt = await node.submit(Recall(gtin="09506000134352", lot="L1", reason="contamination"))
    await receipt.decided(timeout=20)
    found = audit_from(tmp_path / "Mu-clinic", founded)
    shown = await ask(node, "mesh.show")
    assert found["height"] == shown["height"] > 0
    assert found["checkpoint"] == shown["checkpoint"] != founded


async def test_who_founds_hears_whom_it_waits_for(
    opened: Any, carry: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nobody has accepted yet at the other clinic: without a word that looks like a hang."""
    mu, tam = await opened("Mu clinic"), await opened("Tam clinic")
    await carry(mu, tam)
    monkeypatch.setattr(meshes, "REPORTED_EVERY_S", 0.01)
    peer = Neighbour(node=tam.key, roles=("clinic",), vote_key=bytes(32), free=True)
    mu.inner.replica.bootstrap.formation._seen = {mu.key: replace(peer, node=mu.key), tam.key: peer}
    mu.inner.replica.links[tam.key] = tam.inner.replica.identity.chain
    told: list[tuple[int, int, str]] = []
    with pytest.raises(Unavailable, match="not every named node signed"):
        await mu.mesh.found(
            ("Tam clinic",), patience_s=1, report=lambda *of, what: told.append((*of, what))
        )
    del mu.inner.replica.links[tam.key]
    assert told[-1] == (1, 2, "have accepted; the others do it with `p2pmed mesh offers`")
