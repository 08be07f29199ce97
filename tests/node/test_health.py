"""A device's report reaches its county by line and by drive, and every face says the same of it."""

from __future__ import annotations

import asyncio
import json
import re

import pytest

from p2pmed.app.health import reports
from p2pmed.app.health.metrics import metrics
from p2pmed.app.health.reports import report_health, troubles
from p2pmed.cli import main
from p2pmed.kinds.fields import DAY_MS
from p2pmed.mesh.health import HEALTH, REPORTS, Trouble, last_report
from p2pmed.replica.maintenance.findings import NodeFinding
from p2pmed.testing import local_network, until
from tests.node.test_own_part import county  # noqa: F401 (a fixture)
from tests.web.pages.test_two_places import signed_in


def problems(node):
    return {row.place: [each.code for each in row.problems] for row in node.findings.places()}


@pytest.mark.promise("privacy.md", "Members can see each device's")
async def test_the_county_names_the_village_without_a_backup(county, capsys):  # noqa: F811
    """On its page, in its commands and in its metrics; also once it has stopped."""
    office, home = county.office, county.office.sessions.folder

    async def said(*words):
        await asyncio.to_thread(main, [*words, "--home", str(home)])
        return capsys.readouterr().out

    (mu,) = await county.villages("mu")
    if county.by == "line":
        mu.findings.reports_begin.set()
    await county.comes([mu], [], lambda: "backup_none" in problems(office).get("shan/mu", ()))
    await until(lambda: office.findings.places()[0].devices[0].arrived_ms, "its block")
    (row,) = office.findings.places()
    assert (row.state, row.link) == ("warn", "connected" if county.by == "line" else "drive")
    async with signed_in(office) as pages:
        page = await pages.get("/county")
    assert re.search(r'data-place="shan/mu" data-state="warn">.*Never backed up', page)
    assert '<a class="mark warn" href="#p1"><bdi>mu</bdi>' in page
    async with signed_in(mu) as pages:
        branch = "connected" if county.by == "line" else "drive"
        assert re.search(
            rf'<li class="by-{branch}">.*\s*.*<bdi>shan</bdi>', await pages.get("/mesh")
        )
    series = 'p2pmed_place_problems{code="backup_none",level="warn",place="shan/mu"} 1.0'
    assert series in metrics(office)
    assert re.search(r"p2pmed_device_backup_timestamp_seconds\{.*shan/mu.*\} 0.0", metrics(office))
    assert "p2pmed_place_state{" not in metrics(mu)
    (line,) = (each for each in (await said("doctor")).splitlines() if "shan/mu" in each)
    assert line.startswith("warn  places      shan/mu (warn): never backed up")
    assert line in await said("status")
    await county.stacks["shan"].aclose()
    assert line in await said("status")
    (stopped,) = json.loads(await said("status", "--json"))["places"]
    assert stopped["devices"][0]["backed_up_ms"] == 0


@pytest.mark.promise("privacy.md", "Members can see each device's")
async def test_a_report_is_written_once_a_day_and_when_it_changes(monkeypatch):
    """By the device and not by a person; the state keeps the last one only."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        await network.found_mesh()
        assert [await report_health(node), await report_health(node)] == [True, False]
        node.findings.report(
            "a drive", NodeFinding("backup", "backup_failed", "fail", "Meilin Wang", "x")
        )
        assert [await report_health(node), await report_health(node)] == [True, False]
        entry = node.desk.logs.entry(node.inner.core.own_log, node.status()["own_next"] - 1)
        assert (entry.kind, entry.envelope.actor, b"Meilin" in entry.raw) == (HEALTH, b"", False)
        clock = type(node.desk.clock)
        monkeypatch.setattr(clock, "wall_ms", lambda it, wall=clock.wall_ms: wall(it) + DAY_MS)
        assert [await report_health(node), await report_health(node)] == [True, False]
        assert len(list(REPORTS.scan(node.state()))) == 1
        first = last_report(node.state(), node.key).health.findings[0]
        assert first == Trouble("backup", "backup_failed", True)


@pytest.mark.promise("privacy.md", "Members can see each device's")
async def test_a_finding_that_comes_and_goes_fills_no_log(monkeypatch):
    monkeypatch.setattr(reports, "FIRST_LOOK_S", 0)
    monkeypatch.setattr(reports, "DAILY_MAX", 2)
    async with local_network("clinic") as network:
        (node,) = network.nodes
        await network.found_mesh()
        before = node.status()["own_next"]
        node.findings.reports_begin.set()
        for number in range(5):
            node.findings.report("it", NodeFinding("mesh", f"code_{number}", "warn", "x", "x"))
            await until(lambda n=number: node.status()["own_next"] > before + min(n, 1), "a report")
            await asyncio.sleep(0.02)
        assert node.status()["own_next"] == before + 2
        clock = type(node.desk.clock)
        monkeypatch.setattr(clock, "wall_ms", lambda it, wall=clock.wall_ms: wall(it) + DAY_MS)
        last = last_report(node.state(), node.key).written_ms
        await until(
            lambda: last_report(node.state(), node.key).written_ms > last + DAY_MS // 2,
            "the next day's report",
        )


async def test_a_mesh_with_older_rules_gets_no_report(monkeypatch):
    """It could not execute one; its drive is written all the same."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        await network.found_mesh()
        rules = node.inner.replica.registry.editions.values()
        monkeypatch.setattr(node.desk, "kind", next(e for e in rules if e.edition == 7).find)
        before = node.status()["entries"]
        told = await node.service("bundles").export(network.folder / "old.bundle")
        assert told["entries"] == before
        monkeypatch.undo()
        told = await node.service("bundles").export(network.folder / "new.bundle")
        assert told["entries"] == before + 1


@pytest.mark.parametrize(
    ("check", "code", "sent"),
    [
        ("security", "weak_secret", ("security", "security")),
        ("county", "bed of Wang Mei", ("county", "county")),
        ("病房", "full", ("other", "full")),
    ],
)
@pytest.mark.promise("privacy.md", "Members can see each device's")
def test_a_report_has_no_free_text_and_no_hint_for_a_thief(check, code, sent):
    finding = NodeFinding(check, code, "warn", "says", "do")
    assert troubles([finding, finding]) == (Trouble(*sent, False),)
