"""The two times, as a program reads and awaits them; ``test_county_model.py`` has the bad lines."""

from __future__ import annotations

import asyncio
import socket
import time
from contextlib import asynccontextmanager, closing, suppress
from types import SimpleNamespace

import pytest
import skipping_time

from p2pmed import MeshPolicy
from p2pmed.app.drives import exchange
from p2pmed.cli.doctor_peers import WARN, Line, without_repeats
from p2pmed.functions.as_of import AS_OF_OWN_VIEW
from p2pmed.gossip.messages import mark
from p2pmed.medical.patient.chart.formatters import chart
from p2pmed.medical.patient.registration.formatters import listed
from p2pmed.medical.supply.drugs.packs import Recall
from p2pmed.node.operations import Arguments, operation_of
from p2pmed.replica.county_sync.copies.copy_client import CopyClient
from p2pmed.replica.county_sync.sync_times import REQUEST_MS, STORE_MS, SyncTimes, received_on
from p2pmed.testing import local_network
from p2pmed.testing.homes import ACCEPTS
from p2pmed.values import replace

VILLAGE = replace(ACCEPTS, own_part=True)
HOUR_MS, GTIN = 3_600_000, "09506000134352"


async def ask(node, operation, **given):
    return await operation_of(node, operation)(node, Arguments(given), lambda told: None)


def now_ms():
    return time.time_ns() // 1_000_000


def codes(node):
    return [each.code for each in node.findings.now() if each.check in ("county", "line")]


@asynccontextmanager
async def village_and_county(role="county", *, by_line=True):
    async with local_network() as network, asyncio.timeout(7_200):
        county = await network.open(network.home(role, place="shan"))
        home = network.home("clinic", place="shan/mu")
        mu = await network.open(home, mesh=VILLAGE, connect=by_line)
        for node in (county, mu):
            await node.found_mesh()
        yield network, county, mu


def test_a_program_awaits_the_countys_entries_and_its_own_anchors():
    async def story(move_wall):
        async with village_and_county() as (_, county, mu):
            await mu.sync.anchored()
            await ask(mu, "general.online", on=False)
            recall = await county.submit(Recall(gtin=GTIN, lot="L1", reason="contamination"))
            cut, who = now_ms(), {"family": "Sai", "given": ["Ko"], "birth_date": "1970-01-05"}
            await ask(mu, "patient.register", **who)
            move_wall(HOUR_MS)
            await asyncio.sleep(5)
            stuck = mu.sync.now()
            assert (stuck.received_ms or 0) <= cut <= stuck.unanchored_ms < cut + 1_000
            assert "\np2pmed_unanchored_timestamp_seconds " in mu.metrics()
            await ask(mu, "general.online", on=True)
            assert (await mu.sync.received()).received_ms >= cut + HOUR_MS
            assert mu.find(recall.id)
            assert (await mu.sync.anchored()).unanchored_ms is None

    skipping_time.run(story, 1)


@pytest.mark.usefixtures("whole_logs")
def test_a_villages_terminal_lists_no_stranger_and_dates_its_charts():
    async def story(move_wall):
        async with village_and_county("hospital") as (_, county, mu):
            await ask(county, "patient.register", family="Town", birth_date="1960-02-06")
            own = await ask(mu, "patient.register", family="Sai", birth_date="1970-01-05")
            await mu.sync.anchored()
            await mu.sync.received()
            answer = await ask(mu, "patient.list")
            first, others = listed(answer)
            assert ("Sai" in first, others[-3:], len(answer["patients"])) == (True, ": 1", 2)
            assert "(closed)" in str(listed(await ask(county, "patient.list")))
            assert "reached the county" not in str(
                chart(await ask(mu, "chart.show", patient=own["patient"]))
            )
            await ask(mu, "general.online", on=False)
            move_wall(4 * HOUR_MS)
            await asyncio.sleep(5)
            assert "reached the county" in str(
                chart(await ask(mu, "chart.show", patient=own["patient"]))
            )

    skipping_time.run(story, 1)


@pytest.mark.usefixtures("whole_logs")
def test_an_answer_moves_the_time_only_when_the_entries_that_it_names_are_here(monkeypatch):
    async def story(move_wall):
        async with village_and_county() as (_, county, mu):
            await mu.sync.anchored()
            await ask(mu, "general.online", on=False)
            cut, who = now_ms(), {"family": "Sai", "given": ["Ko"], "birth_date": "1970-01-05"}
            await ask(county, "patient.register", **who)
            move_wall(HOUR_MS)
            with monkeypatch.context() as patch:
                patch.setattr("p2pmed.gossip.wants.Wants.answer", lambda *_: [])
                await ask(mu, "general.online", on=True)
                await asyncio.sleep(100)
                assert mu.neighbours.now()
                assert (mu.sync.now().received_ms or 0) <= cut
            await mu.sync.received()

    skipping_time.run(story, 1)


@pytest.mark.lengthy
def test_a_hospitals_laptop_with_a_ledger_of_its_own_is_not_taken_for_the_county():
    async def story(move_wall):
        async with village_and_county() as (network, county, mu):
            known = (await mu.sync.received()).received_ms
            await ask(county, "general.online", on=False)
            move_wall(30 * HOUR_MS)
            van = await network.open(network.home("hospital", place="shan"), connect=False)
            await van.found_mesh()
            van.dial(f"127.0.0.1:{mu.port}")
            await asyncio.sleep(100)
            assert van.ledger in mu.desk.counties
            dated = mu.desk.asking.as_of_own()
            assert dated.old
            assert known <= dated.time < known + 60_000

    skipping_time.run(story, 1)


@pytest.mark.lengthy
def test_a_colleague_gets_the_time_and_the_warning_from_the_laptop_with_the_line():
    async def story(move_wall):
        async with village_and_county() as (network, county, mu):
            home = network.home("clinic", place="shan/mu")
            desk = await network.open(home, mesh=MeshPolicy(own_part=True), connect=False)
            desk.dial(f"127.0.0.1:{mu.port}")
            mu.findings.reports_begin.set()
            await desk.sync.received()
            assert desk.desk.asking.as_of_own() == AS_OF_OWN_VIEW
            await ask(county, "general.online", on=False)
            move_wall(2 * HOUR_MS)
            await asyncio.sleep(70)
            assert desk.desk.asking.as_of_own().time
            assert codes(mu) == codes(desk) == []
            move_wall(2 * HOUR_MS)
            await asyncio.sleep(70)
            assert codes(mu) == codes(desk) == ["line_fails"]
            move_wall(12 * HOUR_MS)  # both have slept
            await asyncio.sleep(5)
            assert codes(mu) == codes(desk) == ["line_fails"]
            await ask(mu, "general.online", on=False)
            await asyncio.sleep(70)
            assert codes(desk) == ["line_fails"]
            await ask(mu, "general.online", on=True)
            await ask(county, "general.online", on=True)
            await desk.sync.received()
            await asyncio.sleep(70)
            await ask(mu, "general.online", on=False)
            move_wall(4 * HOUR_MS)
            await asyncio.sleep(70)
            assert codes(desk) == ["line_away"]

    skipping_time.run(story, 1)


@pytest.mark.parametrize("ahead_ms", [4 * 60_000, 48 * HOUR_MS])
def test_a_clock_that_is_ahead_does_not_move_the_time_past_the_countys(ahead_ms, monkeypatch):
    async def story(move_wall):
        async with village_and_county() as (_, _, mu):
            await mu.sync.anchored()
            times = mu.inner.core.component(SyncTimes)
            clock = SimpleNamespace(wall_ms=lambda: now_ms() + ahead_ms, now=times._clock.now)
            monkeypatch.setattr(times, "_clock", clock)
            await asyncio.sleep(90)
            assert now_ms() - 60_000 < mu.sync.now().received_ms <= now_ms()
            assert times.is_fresh == (ahead_ms < HOUR_MS)

    skipping_time.run(story, 1)


def test_a_drive_moves_the_time_to_when_the_county_wrote_it_and_gives_no_warning(tmp_path):
    async def story(move_wall):
        async with village_and_county(by_line=False) as (_, county, mu):
            for node in (mu, county, mu, county):
                await exchange.exchange(node, tmp_path)
            written = now_ms()
            move_wall(30 * HOUR_MS)
            await exchange.exchange(mu, tmp_path)
            await asyncio.sleep(70)
            assert written - 10_000 < mu.sync.now().received_ms <= written
            assert mu.desk.asking.as_of_own().old
            assert codes(mu) == []

    skipping_time.run(story, 1)


def test_a_link_stays_when_only_the_end_that_dials_takes_it_for_far(monkeypatch):
    """As with a name that leads to the same LAN, or a proxy beside the county."""
    monkeypatch.setattr("p2pmed.node.lifecycle.shell.is_near", lambda host, _: host != "localhost")

    async def story(move_wall):
        async with local_network("county", place="shan") as network:
            [county], home = network.nodes, network.home("clinic", place="shan/mu")
            mu = await network.open(home, connect=False)
            mu.dial(f"localhost:{county.port}")
            await asyncio.sleep(100)
            assert [each.up_ms > 90_000 for each in mu.neighbours.now()] == [True]

    skipping_time.run(story, 1)


async def carried(sender, receiver, file, **more):
    await ask(sender, "bundle.export", file=str(file), **more)
    await ask(receiver, "bundle.import", file=str(file))
    await asyncio.sleep(10)


async def allergic(county):
    await ask(county, "patient.register", family="Sai", given=["Ko"], birth_date="1970-01-05")
    await asyncio.sleep(10)
    return now_ms()


def test_a_plain_bundle_moves_the_time_only_if_it_leaves_nothing_missing(tmp_path):
    async def story(move_wall):
        async with village_and_county(by_line=False) as (network, county, mu):
            await carried(mu, county, tmp_path / "up")
            await carried(county, mu, tmp_path / "first")
            first = mu.sync.now().received_ms
            assert now_ms() - 30_000 < first < now_ms()
            move_wall(HOUR_MS)
            van = await network.open(network.home("hospital", place="shan/h"), connect=False)
            await allergic(van)
            await carried(van, county, tmp_path / "van")
            written = now_ms()
            await ask(van, "bundle.export", file=str(tmp_path / "of the van"))
            await carried(county, mu, tmp_path / "rest", since=str(tmp_path / "of the van"))
            assert mu.sync.now().received_ms == first
            await ask(county, "bundle.export", file=str(tmp_path / "all"))
            move_wall(30 * HOUR_MS)
            await ask(mu, "bundle.import", file=str(tmp_path / "all"))
            assert written - 30_000 < mu.sync.now().received_ms <= written

    skipping_time.run(story, 1)


def test_a_parcel_moves_the_time_though_it_leaves_other_villages_out(tmp_path):
    async def story(move_wall):
        async with village_and_county(by_line=False) as (network, county, mu):
            tam = await network.open(network.home("clinic", place="shan/tam"), connect=False)
            await carried(county, mu, tmp_path / "first")
            move_wall(HOUR_MS)
            await allergic(tam)
            await carried(tam, county, tmp_path / "tam")
            for sender, receiver, place in ((mu, county, "shan"), (county, mu, "shan/mu")):
                packed = await ask(sender, "courier.pack", to=place, file=str(tmp_path))
                await ask(receiver, "courier.take", file=packed["file"])
            assert not mu.desk.logs.of_author(tam.key)
            assert now_ms() - 30_000 < mu.sync.now().received_ms <= now_ms()

    skipping_time.run(story, 1)


def test_doctor_has_one_line_for_a_county_that_was_given_two_addresses():
    async def story(move_wall):
        async with village_and_county() as (_, county, mu):
            await mu.sync.anchored()
            await ask(mu, "general.dial", address=f"localhost:{county.port}")
            await asyncio.sleep(5)
            await county.inner.shell.links.close()
            move_wall(4 * HOUR_MS)
            with socket.socket() as held:  # so that no other program takes the port
                held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                held.bind(("127.0.0.1", county.port))
                await asyncio.sleep(100)
            [row] = (await ask(mu, "general.peers"))["trying"]
            assert [row["finding"]] == codes(mu) == ["county_off"]
            assert {row["address"], row["also"]} == {
                f"{host}:{county.port}" for host in ("localhost", "127.0.0.1")
            }

    skipping_time.run(story, 1)


@pytest.mark.parametrize(
    ("code", "says", "do"), [("line_down", "since", "router"), ("line_fails", "since; why", "dial")]
)
def test_doctor_joins_a_lines_finding_and_its_failed_dial(code, says, do):
    dial, other = Line("peer", WARN, "why", "dial", repeats=code), Line("peer", WARN, "a laptop")
    lines = [Line("county", WARN, "since", "router", code), dial, other]
    assert list(without_repeats(lines)) == [Line("county", WARN, says, do, code), other]
    assert list(without_repeats([dial, other])) == [dial, other]


@pytest.fixture
def _far(monkeypatch):
    monkeypatch.setattr("p2pmed.aio.dialler.is_on_lan", lambda host: False)
    monkeypatch.setattr("p2pmed.node.lifecycle.shell.is_near", lambda host, interfaces: False)
    monkeypatch.setattr("p2pmed.discovery.surroundings.LOOK_MS", 60_000)


async def carry(reader, writer, sizes, bytes_per_s, delay_s):
    loop, free_at = asyncio.get_running_loop(), 0.0
    with closing(writer), suppress(OSError):
        while data := await reader.read(1_200):
            sizes.append(len(data))
            free_at = max(free_at, loop.time()) + len(data) / bytes_per_s
            loop.call_at(free_at + delay_s, lambda d: writer.is_closing() or writer.write(d), data)


@pytest.mark.usefixtures("_far")
@pytest.mark.parametrize("line", [(1_000, 0.5), (8_000, 5)], ids=["8 kbit", "10 s there and back"])
def test_a_backlog_crosses_a_thin_line_once(line):
    sizes, who = [], {"given": ["Mei"], "birth_date": "1980-03-12", "another_person": True}

    async def story(move_wall):
        async def relay(reader, writer):
            back, on = await asyncio.open_connection("127.0.0.1", county.port)
            await asyncio.gather(carry(reader, on, sizes, *line), carry(back, writer, [], *line))

        async with village_and_county(by_line=False) as (_, county, mu):
            for number in range(40):
                await ask(mu, "patient.register", family=f"Htun{number}", **who)
            with closing(await asyncio.start_server(relay, "127.0.0.1", 0)) as server:
                mu.dial(f"127.0.0.1:{server.sockets[0].getsockname()[1]}")
                await mu.sync.received()
                await mu.sync.anchored()
        assert sum(sizes) < 200_000  # a good line carries 170 kB

    skipping_time.run(story, 1)


@pytest.mark.usefixtures("_far")
def test_an_idle_far_line_carries_little_and_a_recall_at_once(monkeypatch):
    """``tox -e lines`` counts the packets; here each frame is taken to cost 100 bytes more."""
    frames = []
    monkeypatch.setattr("p2pmed.aio.connection.Meter.add", lambda _, n, now: frames.append(n + 100))

    async def story(move_wall):
        async with village_and_county() as (_, county, mu):
            await asyncio.sleep(200)
            frames.clear()
            await asyncio.sleep(1_800)
            assert sum(frames) / 2 * 48 * 30 < 30_000_000  # each is counted at both ends
            assert mu.neighbours.now()[0].up_ms >= 2_000_000
            assert mu.desk.asking.as_of_own() == AS_OF_OWN_VIEW
            recall = await county.submit(Recall(gtin=GTIN, lot="L1", reason="contamination"))
            await asyncio.sleep(1)
            assert mu.find(recall.id)

    skipping_time.run(story, 1)


@pytest.mark.lengthy
@pytest.mark.parametrize("way_out", ["found", "follow"])
def test_a_laptop_follows_another_place_only_when_told_and_leaves_with_all_it_did(way_out):
    async def story(move_wall):
        async with village_and_county() as (network, county, mu):
            policy, tam_at = MeshPolicy(own_part=False), {"place": "shan/tam"}
            await ask(county, "general.online", on=False)
            tam = await network.open(network.home("pharmacy", **tam_at), mesh=policy)
            await asyncio.sleep(10)
            assert tam.ledger is None
            await tam.follow(mu.ledger)
            packs = {"gtin": GTIN, "lot": "L1", "expiry": "2090-03-31"}
            near = await ask(tam, "drugs.commission", serials=["A"], **packs)
            await tam.receipt(bytes.fromhex(near["id"])).final()
            await ask(mu, "general.online", on=False)
            away = await ask(tam, "drugs.commission", serials=["B"], **packs)
            gone = await ask(tam, "drugs.destroy", gtin=GTIN, serials=["A"], reason="damaged")
            await asyncio.sleep(5)
            assert any("`p2pmed mesh found`" in each.do for each in tam.findings.now())
            if way_out == "found":
                await ask(tam, "mesh.found", name="Tam")
            else:
                desk = await network.open(network.home("clinic", **tam_at), mesh=policy)
                await desk.found_mesh()
                await asyncio.sleep(5)
                await ask(tam, "mesh.follow", ledger=desk.ledger.hex())
            assert not tam.desk.is_judged_elsewhere(tam.key)
            for node in (county, mu):
                await ask(node, "general.online", on=True)
            await asyncio.sleep(60)
            assert tam.ledger not in (None, mu.ledger)
            for told in (near, away, gone):
                shown = await ask(tam, "general.show", id=told["id"])
                assert (shown["level"], shown["verdict"]) == ("anchored", "applied")
            for node in (tam, county):
                found = [await ask(node, "drugs.verify", gtin=GTIN, serial=e) for e in "AB"]
                assert [each["status"] for each in found] == ["destroyed", "held"]
            assert not county.discrepancies()
            assert all(e["present"] for e in (await ask(county, "mesh.villages"))["villages"])

    skipping_time.run(story, 1)


@pytest.mark.usefixtures("_far")
def test_on_an_idle_line_the_answers_show_life_and_the_disk_follows_every_few_minutes():
    async def story(move_wall):
        async with village_and_county() as (_, county, mu):
            await mu.sync.anchored()
            await mu.sync.received()
            await asyncio.sleep(200)
            stored, clock = set(), mu.inner.world.clock
            for _ in range(9):
                await asyncio.sleep(40)
                stored.add(on_disk := received_on(mu.desk.disk).time)
                assert mu.sync.now().received_ms - on_disk <= STORE_MS
                live = mu.inner.core.gossip._members.get(county.key)
                assert live.is_far
                assert clock.now() - live.heard_at <= REQUEST_MS + 1_000
            assert len(stored) == 2

    skipping_time.run(story, 1)


def test_a_named_entry_that_does_not_come_dates_the_chart_before_the_time_is_old(monkeypatch):
    async def story(move_wall):
        async with village_and_county() as (_, county, mu):
            await mu.sync.anchored()
            await mu.sync.received()
            assert mu.desk.asking.as_of_own() == AS_OF_OWN_VIEW
            never = mark(county.desk.own_log, 10_000)
            monkeypatch.setattr(county.inner.core.sync_times, "_missing", lambda peer: [never])
            await asyncio.sleep(REQUEST_MS / 1_000 + 15)
            assert mu.desk.asking.as_of_own().time

    skipping_time.run(story, 1)


def test_a_county_that_answers_without_its_quorum_is_named_as_the_cause(monkeypatch):
    async def story(move_wall):
        async with village_and_county() as (_, county, mu):
            await mu.sync.anchored()
            await mu.sync.received()
            assert not mu.inner.core.sync_times.is_behind(county.key)
            monkeypatch.setattr(county.inner.core.device_news, "is_current", lambda: False)
            move_wall(4 * HOUR_MS)
            await asyncio.sleep(70)
            assert codes(mu) == ["county_behind"]

    skipping_time.run(story, 1)


def test_an_answer_moves_the_time_only_when_the_listed_copies_are_here(monkeypatch):
    async def story(move_wall):
        async with village_and_county() as (_, county, mu):
            await mu.sync.anchored()
            await ask(mu, "general.online", on=False)
            cut = now_ms()
            sent = await county.submit(Recall(gtin=GTIN, lot="L1", reason="contamination"))
            product = await county.products.publish(
                f"gtin,name,unit,units\n{GTIN},Zinc,tablet,10\n"
            )
            move_wall(HOUR_MS)
            with monkeypatch.context() as patch:
                patch.setattr(CopyClient, "go_on", lambda *_, **__: None)
                await ask(mu, "general.online", on=True)
                await asyncio.sleep(100)
                assert mu.neighbours.now()
                assert (mu.sync.now().received_ms or 0) <= cut
            await mu.sync.received()
            assert mu.find(sent.id)
            assert mu.find(product.receipt.id)

    skipping_time.run(story, 1)
