"""A county of many villages: rounds of anchors, flat cost and traffic, and the limit."""

from __future__ import annotations

import asyncio
import sys

import pytest

from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.bench.county import village_among
from p2pmed.bench.hamlets import Core, Road, make_bundles
from p2pmed.bench.load import registration
from p2pmed.cli import main
from p2pmed.ledger.author_log import anchor_log_of
from p2pmed.medical.oversight.cases.proof import check_proof
from p2pmed.medical.runtime.proofs.service import prove
from p2pmed.mesh.county import ANCHOR_TYPE, anchored_height
from p2pmed.mesh.seats import keys_ahead
from p2pmed.node.home.config import Config, read_config, with_own_part, write_config
from p2pmed.node.home.setup import load_issuer, new_network
from p2pmed.node.node import open_node
from p2pmed.node.status.mesh_status import mesh_status
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.homes import PASSPHRASE, local_network, until


def county_of(count: int) -> tuple[Road, Core, list[Core]]:
    """A county that has taken in so many villages, and has had time to anchor them."""
    road = Road(new_network("many"))
    county = Core(road, "shan", role="county")
    hamlets = [Core(road, f"shan/{number}") for number in range(count)]
    for hamlet in hamlets:
        county.take_in(hamlet.news())
    road.run_for(3_000, [county])
    return road, county, hamlets


@pytest.fixture(scope="module")
def large() -> tuple[Road, Core, list[Core]]:
    """More villages than version 0.2.0 had room for."""
    return county_of(260)


@pytest.mark.lengthy
def test_villages_are_anchored_together_in_a_log_of_their_own(large) -> None:
    """260 villages take two blocks; the county's other log has none, and keeps its vote keys."""
    _, county, hamlets = large
    node, chain = county.replica, county.replica.home.chain
    assert all(anchored_height(chain.state, each.replica.home.ledger) for each in hamlets)
    anchors = list(node.logs.entries(anchor_log_of(node.own_log), 1, 1_000))
    assert len(anchors) == 260
    assert len({chain.height_of(each) for each in anchors}) == 2
    assert all(each.kind != ANCHOR_TYPE for each in node.logs.entries(node.own_log, 0, 1_000))
    assert keys_ahead(chain.state, node.me)


def calls_for_one(road: Road, county: Core, hamlet: Core) -> int:
    """The Python calls with which a county takes in and anchors one transaction."""
    hamlet.write(1)
    news, calls = hamlet.news(), []
    before = sys.getprofile()
    sys.setprofile(lambda frame, event, argument: calls.append(event == "call"))
    try:
        county.take_in(news)
        road.run_for(3_000, [county])
    finally:
        sys.setprofile(before)
    height = hamlet.replica.home.chain.height
    assert anchored_height(county.replica.home.chain.state, news.ledger) == height
    return sum(calls)


@pytest.mark.lengthy
def test_a_lone_transaction_takes_no_more_calls_among_many_villages(large) -> None:
    """One walk over 260 logs or ledgers would show."""
    few, many = (calls_for_one(road, c, hamlets[0]) for road, c, hamlets in (county_of(2), large))
    assert many < few + 200


LISTED = 100
"""Bytes that one more row in the list of places may cost."""


def test_a_villages_traffic_and_disk_do_not_depend_on_the_others() -> None:
    """But for the list of places. Without ``own_part`` they do."""
    few, many, all_reported = village_among(2), village_among(20), village_among(20, own_part=False)
    for cost in (Core.traffic, Core.kept):
        assert cost(many) < 1.05 * cost(few) + 18 * LISTED
        assert cost(all_reported) > 3 * cost(few)


def test_nor_does_its_traffic_when_an_insurer_settles_their_claims() -> None:
    """The village gets the decisions about its own."""
    many, few = (village_among(count, insured=True) for count in (30, 2))
    assert many.traffic() < 1.05 * few.traffic() + 28 * LISTED


async def test_a_village_beyond_the_limit_is_told_of_and_taken_once_it_is_raised(
    monkeypatch, capsys
) -> None:
    """By an alarm, by the import's answer and by the doctor; a warning comes before."""
    async with local_network() as network:
        home = network.home("county", place="shan")
        issuer = load_issuer(network.folder / "authority", PASSPHRASE)
        bundles = make_bundles(issuer, network.folder, 3, 1)
        tight = MeshPolicy(follow=False, villages_max=2)
        settings = write_config(Config(host="127.0.0.1", port=0, discovery=False, mesh=tight))
        (home / "p2pmed.toml").write_text(settings)
        async with open_node(home, passphrase=PASSPHRASE) as county:
            await county.found_mesh()
            told = [await import_bundle(county, path) for path in bundles]
            assert [each["refusals"] for each in told] == [0, 0, 1]
            assert "mesh.villages_max" in told[2]["refused"][0]["reason"]
            assert not told[2]["gaps"]
            assert mesh_status(county)["villages_max"] == 2
            alarms = [each for each in county.alarms if each.kind == "villages"]
            assert [len(each.ids) for each in alarms[:2]] == [0, 1]
            monkeypatch.setenv("P2PMED_PASSPHRASE", PASSPHRASE)
            assert await asyncio.to_thread(main, ["doctor", "--home", str(home)]) == 1
            assert f"since the start: {alarms[1].ids[0].hex()[:12]}\n" in capsys.readouterr().out

        assert await asyncio.to_thread(main, ["doctor", "--home", str(home)]) == 1
        assert "2 villages, and the limit is 2" in capsys.readouterr().out
        imports = ["bundle", "import", str(bundles[2]), "--home", str(home)]
        assert await asyncio.to_thread(main, imports) == 1

        county = await network.open(home, mesh=MeshPolicy(follow=False), connect=False)
        again = await import_bundle(county, bundles[2])
        assert (again["refusals"], again["blocks_new"]) == (0, told[0]["blocks_new"])


async def test_with_its_own_part_a_village_proves_an_anchor_and_is_refused_aloud() -> None:
    """Over real channels: the proof file holds, and a village too many raises the alarm."""
    async with local_network() as network:
        tight = MeshPolicy(follow=False, villages_max=1)
        county = await network.open(network.home("county", place="shan"), mesh=tight)
        await county.found_mesh()
        policy = MeshPolicy(follow=False, hold="shan/mu", own_part=True)
        village = await network.open(network.home("clinic", place="shan/mu"), mesh=policy)
        await village.found_mesh()
        (receipt,) = await village.submit_drafts([registration(b"p" * 16)])
        await receipt.anchored(timeout=30)
        await village.sync.received()
        assert village.status()["ledgers"][county.ledger.hex()] == 0
        checked = check_proof(await prove(village, village.desk.find(receipt.id)))
        assert checked.anchored is not None

        late = await network.open(network.home("clinic", place="shan/lo"), connect=False)
        ledger = await late.found_mesh()
        late.dial(f"127.0.0.1:{county.port}")
        await until(lambda: any(each.ids == (ledger,) for each in county.alarms), "the alarm")


def test_the_settings_are_written_as_they_are_read() -> None:
    """Choosing what to hold changes nothing else."""
    config = Config(mesh=MeshPolicy(hold="shan/mu", own_part=True, villages_max=5_000))
    assert read_config(write_config(config)).mesh == config.mesh
    for own_part in (False, True):
        chosen = read_config(with_own_part(write_config(config).encode(), own_part=own_part))
        assert chosen.mesh == MeshPolicy(own_part=own_part, villages_max=5_000)
    assert read_config(with_own_part(b"port = 1", own_part=True)).mesh.own_part
