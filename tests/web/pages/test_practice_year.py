"""The practice clinic has a year behind it: no chart, report or list is empty or unknown."""

from __future__ import annotations

import asyncio
import re
from contextlib import nullcontext
from datetime import date, timedelta
from functools import partial

import aiohttp
import pytest
from served_pages import Clinic, pages_of

from p2pmed.app.web.server import serve_http
from p2pmed.cli import practice
from p2pmed.cli.demo import history
from p2pmed.cli.demo.history import is_unwritten, write_year
from p2pmed.cli.demo.village import village_in
from p2pmed.cli.demo.year import Year
from p2pmed.errors import Locked
from p2pmed.medical.countries import countries
from p2pmed.node.functions import functions, operation_named
from p2pmed.node.node import open_node
from tests.web.pages.test_every_button import stick, walk  # noqa: F401
from tests.web.pages.test_no_english import answer_in_chinese, english_in

LISTS = {
    "/today": 'href="/p/',
    "/vaccines": 'href="/p/',
    "/refer": 'href="/p/',
    "/reports/register": 'href="/p/',
    "/to-be-coded": "<form",
    "/outcomes": 'href="/p/',
    "/reserves": 'class="dot"',
    "/cold": 'value="close"',
    "/waste": "0004",
    "/quality": 'class="dot"',
    "/outbreaks": 'class="dot"',
    "/stock": "16",
    "/prices": 'class="whole"',
    "/insurance": 'id="last"',
    "/feedback": '<td class="num">24',
}
"""Pages, each with what it has only if it shows something."""


@pytest.mark.parametrize("country", countries())
@pytest.mark.parametrize("today", ["2027-01-01", "2028-02-29", "2027-07-19"])
def test_the_year_is_the_same_each_time_and_has_no_silent_week(country, today):
    today, village = date.fromisoformat(today), village_in(country)
    year = Year(village, practice.PEOPLE, today)
    steps = year.steps()
    assert steps == Year(village, practice.PEOPLE, today).steps()
    assert len({(each["family"], *each["given"]) for each in year.people}) == practice.PEOPLE
    visits = {each.at.date() for each in steps if each.operation == "visits.record"}
    assert max(visits) < today
    for back in range(7, 358):
        assert not visits.isdisjoint(today - timedelta(back - day) for day in range(7))
    assert all(Year(village, count, today).steps() for count in (0, 1, 3, 60))


async def test_a_stop_loses_no_step_of_the_year(tmp_path, monkeypatch, capsys):
    done, offices, begun, locked = [], [], asyncio.Event(), False

    async def ask(home, operation, values, report):
        begun.set()
        await asyncio.sleep(0.01 if len(done) < 3 else 0)
        if locked:
            raise Locked("locked")
        done.append(operation)
        return {}

    async def registered(operation, /, **values):
        return {"patient": "00"}

    async def work_with(*_):
        offices.append(len(done))

    monkeypatch.setattr("p2pmed.app.admin.control_client.call_running_node", ask)
    monkeypatch.setattr(practice, "FIRST_PAGE_S", 0)
    monkeypatch.setattr(practice, "_office", nullcontext)
    monkeypatch.setattr(history, "work_with", work_with)
    await history.register(registered, tmp_path, village_in("cn"), 1)
    for locked in (False, True):
        begun.clear()
        async with practice._writing(tmp_path, quiet=False):
            await begun.wait()
        assert (len(done), is_unwritten(tmp_path)) == (1, True)
    said = capsys.readouterr().out
    assert ("Left out" in said, "complete" in said) == (False, False)
    locked = False
    await practice._write_year(tmp_path, asyncio.Event(), quiet=False)
    assert done == [each.operation for each in Year(village_in("cn"), 1, date.today()).steps()]
    assert offices == [len(done)]
    assert "The year is complete." in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("country", countries())
async def test_every_chart_report_and_list_shows_something(tmp_path, country):
    home = tmp_path / "Mu"
    setup = practice.PracticeSetup(country=country, one_machine=True)
    await asyncio.to_thread(practice._make, home, setup)
    refused, asked, answers, told = [], [], [], set()
    async with (
        open_node(home, passphrase=practice.PASSPHRASE, network=False) as node,
        serve_http(node, 0) as port,
        aiohttp.ClientSession(
            origin := f"http://127.0.0.1:{port}", cookie_jar=aiohttp.CookieJar(unsafe=True)
        ) as client,
    ):

        async def ask(operation, /, **values):
            asked.append(operation)
            if len(answers) == 50:
                answers.append({})
                raise asyncio.CancelledError  # Ctrl-C, and the same command again
            answers.append(await practice._query(node, operation, **values))
            if country == "cn" and not operation.startswith(("bundle.", "stock.item")):
                told.add(answer_in_chinese(operation_named(operation, functions())[1], answers[-1]))
            return answers[-1]

        office = partial(practice._office, home)
        write = partial(write_year, ask, home, lambda *why: refused.append(why), office)
        with pytest.raises(asyncio.CancelledError):
            await write()
        await write()
        assert (refused, is_unwritten(home)) == ([], False)
        steps = Year(village_in(country), practice.PEOPLE, date.today()).steps()
        assert asked[: len(steps) + 1] == [*(each.operation for each in steps), "bundle.export"]
        for each in (each for each in answers if "counts_as" in each):
            assert not any((each["held_because"], each["questions"], each["danger"]["level"])), each

        assert any(each.get("counts") == "before" for each in answers)

        clinic = Clinic(node, client, origin)
        await clinic.post("/signin", person="keeper", words=practice.PASSPHRASE, to="/find")
        await clinic.post("/language", language=countries()[country].language or "en", to="/today")
        lists = LISTS | (
            {"/programmes?row=1": "/form/"} if await node.pathways.programmes() else {}
        )
        pages = {path: await clinic.get(path) for path in (*lists, "/reports", "/supervision")}
        first = Year(village_in(country), 1, date.today()).people[0]
        pages["patient"] = await clinic.get(record := await clinic.find(first["phones"][0]))
        pages["sheet"] = await clinic.get(f"{record}/visit/slip")
        pages["entries"] = await clinic.get(f"{record}?show=all")
        product = re.search(r'href="(/insurance/product/[^"]+)"', pages["/insurance"])
        pages["product"] = await clinic.get(product[1])
        assert '<bdi class="whole">' in pages["sheet"].partition('class="bill"')[2]
        assert [path for path, shows in lists.items() if shows not in pages[path]] == []
        assert pages["patient"].count('class="chart"') >= 2
        assert [path for path, page in pages.items() if re.search(r">\s*\?\s*<", page)] == []
        if country == "cn":
            assert english_in("\n".join(told)) == set()
            assert not {
                line for page in pages.values() for line in english_in(page[page.find("<body") :])
            }
        month = f"{date.today().replace(day=1) - timedelta(1):%Y-%m}"
        weekly = (e for e in (await node.quality.show(month)).indicators if "Weekly" in e.title)
        assert [e.total.numerator == e.total.denominator >= 3 for e in weekly] == [True, True]
        for back in (40, 160, 300):
            month = f"{date.today() - timedelta(back):%Y-%m}"
            rows = (await practice._query(node, "reports.show", period=month))["rows"]
            totals = {each["row"]: each["total"] for each in rows}
            assert totals["visits"] >= 8
            assert totals["late"] == 0
            assert None not in totals.values()


@pytest.mark.lengthy
@pytest.mark.timeout(600)
async def test_no_page_of_a_year_shows_an_id_an_option_or_an_inner_word(tmp_path):
    """Its vials, claims, receipts and alerts bring up lines that a nearly empty home has not."""
    home = tmp_path / "Mu"
    await asyncio.to_thread(practice._make, home, practice.PracticeSetup(one_machine=True))
    async with open_node(home, passphrase=practice.PASSPHRASE, network=False) as node:
        await write_year(
            partial(practice._query, node), home, print, partial(practice._office, home)
        )
        async with pages_of(node, practice.PASSPHRASE) as clinic:
            wrong, tried = await walk(clinic, ["/"])
    assert (wrong, len(tried) > 300) == ([], True), "\n".join(wrong)
