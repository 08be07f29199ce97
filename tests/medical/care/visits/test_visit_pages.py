"""The pages of a visit without any script, and with what people really type."""

from __future__ import annotations

import json
import re
from base64 import b64decode
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from p2pmed.app.web.pages.languages import Language
from p2pmed.app.web.server import serve_http
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.visits import form_pages
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.node.node import open_node

PASSPHRASE = "for these tests only"


@pytest.fixture
async def served(tmp_path: Path) -> Any:
    """A node, a browser's session that is signed in, and somebody who waits."""
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    home = tmp_path / "home"
    init_home(home, name="Mu", roles=["clinic"], place="a", passphrase=PASSPHRASE, cheap=True)
    self_enrol(tmp_path / "authority", PASSPHRASE, home, PASSPHRASE)
    jar = aiohttp.CookieJar(unsafe=True)
    async with (
        open_node(home, passphrase=PASSPHRASE, network=False) as node,
        serve_http(node, 0) as port,
        aiohttp.ClientSession(
            (origin := f"http://127.0.0.1:{port}"), cookie_jar=jar, headers={"Origin": origin}
        ) as client,
    ):
        await client.post("/signin", data={"person": "keeper", "words": PASSPHRASE})
        name = PatientName(text="<b>Ana</b> 王 & Co")
        who = Demographics(patient=node.patients.new_pseudonym(), names=(name,))
        patient, _ = await node.patients.register(who)
        await node.visits.arrive(patient, reasons=("100 % tired <script>",))
        yield node, client, patient


async def page(client: Any, path: str, **form: Any) -> tuple[str, str]:
    """Where one is then, and what stands there."""
    data = aiohttp.FormData([(k, v) for k, vs in form.items() for v in vs]) if form else None
    async with client.request("POST" if form else "GET", path, data=data) as answer:
        assert answer.status == 200, await answer.text()
        return answer.url.path, await answer.text()


async def test_a_visit_without_script(served: Any) -> None:
    """From the waiting list to the next day; what people typed stays text."""
    _, client, patient = served
    _, today = await page(client, "/today")
    assert "&lt;b&gt;Ana&lt;/b&gt; 王 &amp; Co" in today
    assert "100 % tired" not in today
    handle = re.search(r'class="name" href="(/p/[\w-]+)"', today)[1]
    assert patient.hex() not in today
    _, form = await page(client, f"{handle}/visit")
    assert "defaults. Nobody has confirmed them for this clinic" in form
    assert '<a href="/today"' in form  # the bar is the same on every page
    typed = {
        "upper": ["138"],
        "lower": ["84"],
        "temperature": ["375"],
        "reason": ["", "Oxygen 5 % at night"],
        "give": ["Iron", "Iron", ""],
        "pack": ["09506000134352 unknown\r\n"],
        "test Malaria test": ["negative"],
        "next": [""],
        "next_day": [""],
        "at": [""],
        "note": ["first line\nsecond"],
    }
    where, told = await page(client, f"{handle}/visit", **typed)
    assert where == f"{handle}/visit/slip"
    assert "Perhaps 37.5" in told
    assert "Do not give this pack" in told
    _, form = await page(client, f"{handle}/visit/saved")
    assert 'name="meant temperature 375" value="37.5"' in form
    corrects = re.search(r'name="corrects" value="(\w+)"', form)[1]
    right = typed | {"temperature": ["37.5"], "corrects": [corrects], "give": [], "pack": []}
    await page(client, f"{handle}/visit/saved", **right)
    _, form = await page(client, f"{handle}/visit/saved")
    assert ("Perhaps 37.5" in form, 'value="37.5"' in form) == (False, True)
    _, today = await page(client, "/today")
    assert "Nobody is waiting." in today


async def test_the_form_offers_this_clinic_s_commonest_diagnoses(clinic: Any) -> None:
    """Children's and adults' apart, and never a restricted one. A rare one displaces none."""
    node, made = clinic.node, {"Old": ("Gout",) * 4 + ("Asthma", "HIV"), "Kid": ("Scabies",)}
    for (name, diagnoses), years in zip(made.items(), (60, 4), strict=True):
        born = day_text(node.desk.days.this_day() - years * 365)
        who = await node.patients.receive(family=name, gender="male", birth_date=born)
        for each in diagnoses:
            await node.visits.record(who.patient, diagnoses=(each,))
    await node.visits.today()
    for name, ends in (("Old", ("Gout", "Asthma")), ("Kid", ("Malaria", "Scabies"))):
        form = await clinic.get(f"{await clinic.find(name)}/visit")
        offered = re.findall(r'type="checkbox" name="diagnosis" value="([^"]*)"', form)
        assert (offered[0], offered[-1], "HIV" in offered) == (*ends, False)


async def test_who_waited_was_not_corrected(served: Any) -> None:
    """The visit takes the place of the row that waited, and the record tells it once."""
    _, client, _ = served
    _, today = await page(client, "/today")
    handle = re.search(r'class="name" href="(/p/[\w-]+)"', today)[1]
    await page(client, f"{handle}/arrive", sign=["Bleeds heavily"], pregnant=["1"])
    _, form = await page(client, f"{handle}/visit")
    assert '<details id="danger" open>' in form
    assert "In labour" in form
    await page(client, f"{handle}/visit", upper=["120"], done=["treated"])
    _, told = await page(client, handle)
    assert "Bleeds heavily. Treated here" in told
    assert "Corrected" not in told


async def test_what_cannot_be_saved_comes_back_as_it_was_typed(served: Any) -> None:
    """An empty form, and a next visit in the past."""
    _, client, _ = served
    _, today = await page(client, "/today")
    handle = re.search(r'class="name" href="(/p/[\w-]+)"', today)[1]
    for form in ({"note": " "}, {"note": "typed", "next_day": "2020-01-01"}, {"at": "soon"}):
        async with client.post(f"{handle}/visit", data=form) as answer:
            assert answer.status == 400
            assert form.get("note", "").strip() in await answer.text()


async def test_a_patient_of_another_session_is_in_no_address(served: Any) -> None:
    """An address that the browser kept leads nowhere after the lock."""
    _, client, _ = served
    _, today = await page(client, "/today")
    handle = re.search(r'class="name" href="(/p/[\w-]+)"', today)[1]
    await client.post("/lock")
    async with client.get(f"{handle}/visit") as answer:
        assert answer.url.path == "/signin"
    await client.post("/signin", data={"person": "keeper", "words": PASSPHRASE})
    async with client.get(f"{handle}/visit") as answer:
        assert answer.status == 404


async def test_a_sick_note_is_printed_and_checked(served: Any) -> None:
    """By the code on the paper; a wrong day is asked about."""
    node, client, patient = served
    _, today = await page(client, "/today")
    handle = re.search(r'class="name" href="(/p/[\w-]+)"', today)[1]
    day = node.desk.days.this_day()
    until = day_text(day + 3)
    _, paper = await page(client, f"{handle}/certificate", until=[until])
    assert "Cannot work" in paper
    assert f"to {Language('en').day(until)}" in paper
    assert "<svg" in paper
    assert "tired" not in paper
    last = json.loads((await node.patients.timeline(patient))[-1].resource)
    code = b64decode(last["content"][0]["attachment"]["data"]).decode()
    _, told = await page(client, "/certificate", code=[code])
    assert ">Genuine<" in told
    _, told = await page(client, "/certificate", code=["<b>something else"])
    assert "Do not trust this" in told
    async with client.post(f"{handle}/certificate", data={"until": "2020-01-01"}) as answer:
        assert (answer.status, 'name="sure"' in await answer.text()) == (400, False)
    typed = {"purpose": "HIV counsellor", "result": "fit"}
    async with client.post(f"{handle}/certificate", data=typed) as answer:
        assert (answer.status, (await answer.text()).count('name="sure"')) == (400, 1)
    async with client.post(f"{handle}/certificate", data=typed | {"sure": "1"}) as answer:
        assert "For: HIV counsellor" in await answer.text()


async def test_a_high_pressure_is_not_left_without_a_next_visit(served: Any) -> None:
    """Also where nobody has named an illness; one tap plans it."""
    node, client, patient = served
    _, today = await page(client, "/today")
    handle = re.search(r'class="name" href="(/p/[\w-]+)"', today)[1]
    _, today = await page(client, f"{handle}/visit", upper=["152"], lower=["88"])
    assert "no next visit is planned" in today
    day = day_text(node.desk.days.this_day() + 28)
    _, today = await page(client, f"{handle}/visit/next", next=[day])
    assert f"Next visit on {Language('en').day(day)}" in today
    assert (await node.visits.before(patient)).planned == day
    _, record = await page(client, handle)
    assert "<b>Next visit</b>" in record
    assert (await node.visits.record(patient, upper="152", lower="94")).again == 0


async def test_a_saved_form_that_is_changed_and_sent_again_is_asked_about(served: Any) -> None:
    """After the browser's *Back* it would be a second visit, with both pressures in the curve."""
    node, client, patient = served
    _, today = await page(client, "/today")
    at = re.search(r'class="name" href="(/p/[\w-]+)"', today)[1] + "/visit"

    async def pulses() -> int:
        return [each.kind for each in await node.timelines.of(patient)].count("Observation")

    await page(client, at, pulse=["70"], after=[""])
    async with client.post(at, data={"pulse": "80", "after": ""}) as answer:
        form = await answer.text()
    assert (answer.status, await pulses(), 'value="80"' in form) == (400, 1, True)
    await page(client, at, pulse=["80"], after=re.findall(r'name="after" value="(\w+)"', form))
    assert await pulses() == 2


async def test_the_history_is_told_by_visits(served: Any) -> None:
    """Two visits of one day stay apart, each with its own entries and its next date."""
    node, client, patient = served
    _, today = await page(client, "/today")
    handle = re.search(r'class="name" href="(/p/[\w-]+)"', today)[1]
    day = node.desk.days.this_day() + 7
    await node.visits.record(patient, diagnoses=("Malaria",), pulse="88", next_visit=day)
    await node.visits.record(patient, reasons=("Cough",), pulse="72")
    _, record = await page(client, handle)
    rows = re.findall(r'(?s)<li class="seen".*?</li>', record)
    words = ("Cough", "72", "88", "Malaria", "Next visit")
    found = [[w for w in words if w in re.sub(r"<[^>]*>", "", row)] for row in rows]
    assert found == [["Cough", "72"], ["88", "Malaria", "Next visit"]]
    await node.visits.arrive(patient, reasons=("Rash",))
    await node.visits.record(patient, reasons=("Fever",))
    assert "visit recorded" not in (await page(client, handle))[1]  # a step, and no correction


async def test_a_sign_at_the_door_survives_every_button(served: Any) -> None:
    """It stands on the visit; a last period that cannot be is asked about."""
    _, client, _ = served
    _, today = await page(client, "/today")
    handle = re.search(r'class="name" href="(/p/[\w-]+)"', today)[1]
    path, form = await page(client, f"{handle}/arrive", sign=["Cannot be woken"], then=["visit"])
    assert path == f"{handle}/visit"
    assert "<bdi>Cannot be woken</bdi>" in form
    _, saved = await page(client, f"{handle}/visit", last_period=["2001-01-01"])
    assert "over 44 weeks ago" in saved


async def test_the_patient_s_page_says_the_week_of_a_pregnancy(served: Any) -> None:
    """The first visit's form takes the last period."""
    node, client, patient = served
    _, today = await page(client, "/today")
    handle = re.search(r'class="name" href="(/p/[\w-]+)"', today)[1]
    assert 'name="last_period"' in (await page(client, f"{handle}/visit"))[1]
    assert 'id="pregnancy"' not in (await page(client, handle))[1]
    await node.visits.record(patient, last_period=node.desk.days.this_day() - 240)
    assert "<b>Pregnancy</b> week 34" in (await page(client, handle))[1]


async def test_a_form_and_its_saving_are_one_reading(served: Any, monkeypatch: Any) -> None:
    """Saving writes only the visit, unless the record has grown or the form is old."""
    node, client, _ = served
    logs, own = node.desk.logs, node.desk.own_log
    node.reader._own_since = 2**40  # as after a restart: all that is read is audited
    form = re.search(r'class="name" href="(/p/[\w-]+)"', (await page(client, "/today"))[1])[1]

    async def audits(**typed: Any) -> list[str]:
        start, data = logs.next_seq(own), typed or None
        method = "POST" if typed else "GET"
        await client.request(method, f"{form}/visit", data=data, allow_redirects=False)
        entries = list(logs.entries(own, start, logs.next_seq(own)))
        assert any(each.kind.startswith("record.") for each in entries) == bool(typed)
        return [node.body(each).purpose for each in entries if each.kind.startswith("audit.")]

    visit = {"give": "Iron", "note": "Tired."}
    assert [(await audits()).count("TREAT") for _ in range(2)] == [1, 1]
    assert await audits(**visit) == []
    assert (await audits(**visit)).count("TREAT") == 1  # the first visit was not on the form
    await audits()
    monkeypatch.setattr(form_pages, "OPEN_MS", 0)
    assert (await audits(**visit)).count("TREAT") == 1
