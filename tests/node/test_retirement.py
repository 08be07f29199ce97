"""A root key was stolen: what its thief made ends, what he ended goes on, and he cannot answer."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from p2pmed.errors import ConfigError, CredentialError
from p2pmed.identity.revocation import EVERY_SERIAL, RevocationReason
from p2pmed.identity.roots import SignedRootStatement
from p2pmed.mesh.membership import Revocation, member
from p2pmed.mesh.retirements import RootsRetire
from p2pmed.node.admin.known_roots import keep_retirements
from p2pmed.node.home.setup import (
    SUCCESSOR_FILE,
    create_network,
    create_successor,
    init_home,
    read_chain,
    retired_in,
    self_enrol,
    sign_retirement,
)
from p2pmed.node.node import Node, open_node
from p2pmed.node.operations import Arguments, operations
from p2pmed.testing.homes import until
from p2pmed.wire import codec

PASSPHRASE = "for these tests only"


@pytest.fixture
def authority(tmp_path: Path) -> Path:
    """Three roots in three folders; the first is the one that is stolen."""
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True, spares=2)
    return tmp_path / "authority"


@pytest.fixture
async def opened(authority: Path, tmp_path: Path) -> AsyncIterator[Any]:
    async with AsyncExitStack() as stack:

        async def make(name: str, role: str, root: Path = authority) -> Node:
            home = tmp_path / name
            place = "" if role == "authority" else f"shan/{name}"
            init_home(home, name=name, roles=[role], place=place, passphrase=PASSPHRASE, cheap=True)
            self_enrol(root, PASSPHRASE, home, PASSPHRASE)
            node = open_node(home, passphrase=PASSPHRASE, network=False)
            return await stack.enter_async_context(node)

        yield make


async def carry(source: Node, target: Node) -> None:
    while source.status()["own_next"] == 0:
        await asyncio.sleep(0.01)  # its log is being opened
    for log_key, next_seq in source.inner.replica.logs.frontier():
        have = target.inner.replica.logs.next_seq(log_key)
        raws = source.inner.replica.logs.read(log_key, have, next_seq, bytes_max=2**30)
        if raws:
            await target.import_entries(raws)
    await target.catch_up()


async def ask(node: Node, operation: str, **values: Any) -> dict[str, Any]:
    return await operations()[operation](node, Arguments(values), lambda progress: None)


async def test_the_other_roots_retire_a_stolen_one(
    opened: Any, authority: Path, tmp_path: Path
) -> None:
    """The thief's device is out, the clinic that it revoked is back, the new root issues; and one
    root alone, his or another, retires nobody.
    """
    ward, clinic = await opened("ward", "hospital"), await opened("clinic", "clinic")
    await ward.found_mesh()
    await carry(clinic, ward)
    for node in (ward, clinic):
        opening = ward.inner.replica.logs.entry(node.inner.replica.local_log.key, 0)
        assert opening is not None
        await until(lambda: ward.final_place(opening) is not None, "ordered", seconds=60)
    safe = datetime.fromtimestamp(ward.inner.world.clock.wall_ms() / 1_000 + 0.001, UTC)
    thief = await opened("thief", "authority")
    revoke = Revocation(
        subject=clinic.key, serial=EVERY_SERIAL, reason=RevocationReason.KEY_COMPROMISED, text=""
    )
    await thief.submit(revoke)
    await carry(thief, ward)
    known = member(ward.state(), clinic.key)
    assert known is not None
    assert known.revoked

    stolen = (await ask(ward, "network.roots"))["roots"][0]
    spares = [authority.with_name(f"authority-spare-{number}") for number in (1, 2)]
    heir = tmp_path / "authority-new"
    create_successor(spares[0], heir, PASSPHRASE, cheap=True)
    drafted = await ask(
        ward,
        "network.retire",
        root=stolen[:8],
        before=safe.isoformat(timespec="milliseconds"),
        successor=(heir / SUCCESSOR_FILE).read_bytes().hex(),
    )
    assert (drafted["keeps"], drafted["ends"]) == (["clinic", "ward"], ["thief"])
    one, words = sign_retirement(authority, bytes.fromhex(drafted["statement"]), PASSPHRASE)
    assert words == 1
    with pytest.raises(ConfigError, match="1 roots said it where 2 are needed"):
        await ask(ward, "network.publish", statement=one.hex())
    alone = RootsRetire(
        manifest=ward.inner.replica.identity.manifest_raw,
        statement=codec.decode(one, SignedRootStatement),
    )
    place = await (await ward.submit(alone)).decided(timeout=10)
    assert place.verdict.code == "issuer_not_above"

    raw = bytes.fromhex(drafted["statement"])
    for spare in spares:
        raw, words = sign_retirement(spare, raw, PASSPHRASE)
    await ask(ward, "network.publish", statement=raw.hex(), wait_s=10)
    state = ward.state()
    assert [member(state, node.key).revoked for node in (ward, clinic, thief)] == [  # type: ignore[union-attr]
        False,
        False,
        True,
    ]
    # Who hears of it from others tells whom he enrols.
    await carry(ward, clinic)
    keeping = asyncio.create_task(keep_retirements(clinic, tmp_path / "clinic", pause_s=0))
    await until(lambda: retired_in(tmp_path / "clinic") != (), "noted for answers")
    keeping.cancel()
    assert [each.says.retired.hex() for each in retired_in(tmp_path / "clinic")] == [stolen]

    trust = ward.inner.replica.trust
    trust.authenticate(clinic.key, read_chain(tmp_path / "clinic"))
    with pytest.raises(CredentialError, match="root key that was stolen"):
        trust.authenticate(thief.key, read_chain(tmp_path / "thief"))
    late = await opened("late", "clinic")  # by the stolen root, after all
    await carry(late, ward)
    assert member(ward.state(), late.key).revoked  # type: ignore[union-attr]
    young = await opened("young", "clinic", heir)
    await carry(young, ward)
    assert not member(ward.state(), young.key).revoked  # type: ignore[union-attr]
    # Whoever is enrolled later and has the statement refuses the thief before it meets anybody.
    newest = await opened("newest", "clinic", heir)
    newest.inner.replica.trust.authenticate(thief.key, read_chain(tmp_path / "thief"))
    await ask(newest, "network.publish", statement=raw.hex())
    await newest.catch_up()
    with pytest.raises(CredentialError, match="root key that was stolen"):
        newest.inner.replica.trust.authenticate(thief.key, read_chain(tmp_path / "thief"))
    now = await ask(ward, "network.roots")
    assert (len(now["roots"]), now["needed"], now["retired"]) == (3, 2, [stolen])
    assert "ward" in now["enrolled"][stolen]
    with pytest.raises(ConfigError, match="out of its turn"):
        await ask(ward, "network.publish", statement=raw.hex())
