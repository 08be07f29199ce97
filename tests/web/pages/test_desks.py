"""Several people work at one node, and nothing that they type is lost or booked twice."""

from __future__ import annotations

import asyncio
import re
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from served_pages import PHONE, Clinic, signed_in
from window import PASSPHRASE

import p2pmed
from p2pmed.app.web.pages import form_filler
from p2pmed.app.web.pages.drafts import HEADER, SECRET
from p2pmed.app.web.server import serve_http
from p2pmed.errors import Locked
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.node.functions import all_functions
from p2pmed.node.node import open_node
from p2pmed.world import Space, rows_under

WORDS = "seven other words"


@asynccontextmanager
async def desk(node: Any, origin: str, jar: Any = None) -> AsyncIterator[Clinic]:
    """Another browser."""
    jar = aiohttp.CookieJar(unsafe=True) if jar is None else jar
    async with aiohttp.ClientSession(origin, cookie_jar=jar) as client:
        yield Clinic(node, client, origin)


@pytest.fixture
async def colleague(clinic: Any) -> AsyncIterator[Clinic]:
    """Ma Aye, signed in beside the keeper."""
    await clinic.node.sessions._device_staff.add("Ma Aye", WORDS, roles=EVERY_ROLE)
    async with desk(clinic.node, clinic.origin) as other:
        await other.post("/signin", person="Ma Aye", words=WORDS, to="/find")
        yield other


def written(node: Any, kind: str) -> list[Any]:
    logs, own = node.desk.logs, node.desk.own_log
    return [each for each in logs.entries(own, 0, logs.next_seq(own)) if each.kind == kind]


def token(page: str, field: str) -> str:
    form, *_ = [each[0] for each in form_filler.FORM.finditer(page) if f'name="{field}"' in each[0]]
    return form_filler.hidden_in(form)["once"][0]


async def draft(clinic: Any, path: str, **form: str) -> None:
    headers = {"Origin": clinic.origin, HEADER: "A%20title"}
    async with clinic.client.post(path, data=form, headers=headers) as answer:
        assert answer.status == 204


async def test_two_people_write_and_read_at_once_under_their_own_names(
    clinic: Any, colleague: Any
) -> None:
    """In records and in the audit; and the second goes on when the first has left."""
    node = clinic.node
    hers = next(each.person for each in node.sessions._staff() if each.name == "Ma Aye")
    await asyncio.gather(
        clinic.post("/register", name="Khin Oo", sex="male", years="37"),
        colleague.post("/register", name="Daw Zin", sex="female", years="21"),
    )
    assert sorted(each.envelope.actor for each in written(node, "patient.register")) == [b"", hers]
    for who, name, actor in ((colleague, "Khin Oo", hers), (clinic, "Daw Zin", b"")):
        before = len(written(node, "audit.search"))
        await who.find(name)
        read = written(node, "audit.search")[before:]
        assert {x.envelope.actor for x in read if node.body(x).purpose == "TREAT"} == {actor}
    his = await clinic.find("Khin Oo")
    async with colleague.client.get(his) as page:
        assert page.status == 404
    await clinic.post("/lock")
    assert node.sessions.signed_in() == ["Ma Aye"]
    with node.sessions._serving(), pytest.raises(Locked):  # no command borrows her name
        node.sessions.must_be_open()
    at = await colleague.find("Khin Oo")
    assert "latex" in (await colleague.post(f"{at}/allergy", to="latex"))[2]
    await colleague.post("/lock")
    assert not node.sessions.unlocked


async def test_the_name_follows_into_work_that_a_request_starts(clinic: Any) -> None:
    """It signs as that person, and ends with their stay instead of taking a colleague's name."""
    sessions = clinic.node.sessions
    hers = await sessions._device_staff.add("Ma Aye", WORDS, roles=EVERY_ROLE)
    who, go_on = await sessions.sign_in(WORDS, "Ma Aye"), asyncio.Event()

    async def later() -> tuple[bytes, bytes]:
        await go_on.wait()
        return sessions._actor, sessions._countersign("a test", bytes(32)).signer

    with sessions._serving(who):
        first = asyncio.create_task(later())
    await sessions.unlock(PASSPHRASE, name="keeper")
    go_on.set()
    assert await first == (hers, hers)
    with sessions._serving(who):
        second = asyncio.create_task(later())
    sessions.sign_out(who)
    with pytest.raises(Locked, match="has signed out"):
        await second


async def test_a_draft_is_its_authors_and_goes_with_the_booking(
    clinic: Any, colleague: Any
) -> None:
    """A draft that arrives after its form was saved is not kept."""
    form = {
        "once": token(await clinic.get("/register"), "name"),
        "name": "Khin <Oo>",
        "years": "37",
    }
    await draft(clinic, "/register", **form, sex="male")
    page = await clinic.get("/register")
    assert 'value="Khin &lt;Oo&gt;"' in page
    assert re.search(r'value="male"[^>]* checked', page)
    assert token(page, "name") == form["once"]
    assert "A title" in await clinic.get("/drafts")
    assert "Khin" not in await colleague.get("/register")
    assert b"Khin" not in repr([*rows_under(clinic.node.desk.disk, Space.LOCAL, b"")]).encode()
    await clinic.post("/register", **form, sex="male")
    await draft(clinic, "/register", **form, sex="male")
    assert "Khin" not in await clinic.get("/register")


async def test_each_form_of_a_page_has_its_own_draft(clinic: Any) -> None:
    _, at, _ = await clinic.post("/register", name="Khin Oo", sex="male", years="37")
    await draft(clinic, f"{at}/arrive", reason="Cough", temperature="37", weight="")
    await clinic.post(f"{at}/arrive", back="1")
    assert 'value="Cough"' in await clinic.get(f"{at}/arrive")
    await clinic.post(f"{at}/arrive", reason="Cough", temperature="37", weight="", then="visit")
    assert "You have no unfinished" in await clinic.get("/drafts")


async def test_drafts_end_with_the_clinic_s_access(clinic: Any) -> None:
    _, at, _ = await clinic.post("/register", name="Khin Oo", sex="male", years="37")
    await draft(clinic, f"{at}/allergy", to="peanut")
    await draft(clinic, f"{at}/visit", diagnosis="Migraine")
    await draft(clinic, "/register", name="Daw Zin")
    await clinic.post(f"{at}/readers", act="end-own")
    assert [patient for patient, _ in clinic.node.visits._unfinished.forms(b"")] == [bytes(16)]


async def test_drafts_and_bookings_outlast_a_restart(tmp_path: Path, clinic: Any) -> None:
    """On a copy of the files as they are, without closing: a late form waits, a booked one is not
    booked again, and erasure leaves no draft.
    """
    _, at, _ = await clinic.post("/register", name="Khin Oo", sex="male", years="37")
    allergy = f"{at}/allergy"
    booked = {"once": token(await clinic.get(allergy), "to"), "to": "latex"}
    await clinic.post(allergy, **booked)
    typed = {"once": token(await clinic.get(allergy), "to"), "to": "peanut"}
    await draft(clinic, "/register", name="Khin Oo's son")
    await clinic.node.desk.flush()
    shutil.copytree(
        tmp_path / "home",
        tmp_path / "again",
        ignore=shutil.ignore_patterns("control"),
    )
    async with (
        open_node(tmp_path / "again", passphrase=PASSPHRASE, network=False) as node,
        serve_http(node, 0) as port,
        desk(node, f"http://127.0.0.1:{port}", clinic.client.cookie_jar) as again,
    ):
        assert "not been recorded twice" in (await again.post(allergy, **booked))[2]
        assert "What you typed is kept" in (await again.post(allergy, **typed))[2]
        assert "/drafts" in (await again.post("/signin", person="keeper", words=PASSPHRASE))[2]
        allergy = f"{await again.find('Khin Oo')}/allergy"
        await again.post(allergy, **booked)
        [patient] = node.patients.known()
        kinds = [each.kind for each in await node.timelines.of(patient)]
        assert kinds.count("AllergyIntolerance") == 1
        await draft(again, allergy, **typed)
        assert 'value="peanut"' in await again.get(allergy)
        assert "son" in await again.get("/register")
        staff = [PersonKeys.generate(node.desk.entropy) for _ in range(2)]
        await node.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=staff)
        assert "You have no unfinished" in await again.get("/drafts")


async def test_what_has_no_field_any_more_is_shown_and_can_be_discarded(clinic: Any) -> None:
    """And no secret is kept."""
    await draft(clinic, "/register", name="Khin", gone="three tins", pin="271828")
    page = await clinic.get("/register")
    assert "<bdi>three tins</bdi>" in page
    assert "271828" not in page
    name = re.findall(r'name="drop" value="(\w+)"', page)[0]
    _, where, page = await clinic.post("/drafts", drop=name, to="/register")
    assert (where, "Khin" in page) == ("/register", False)


def test_no_field_for_a_secret_is_kept() -> None:
    """Of any template, or any generated form."""
    texts = (each.read_text() for each in Path(p2pmed.__file__).parent.rglob("*.html"))
    tags = (tag for text in texts for tag in re.findall(r'<input[^>]*type="password"[^>]*>', text))
    names = {name for tag in tags for name in re.findall(r' name="(\w+)', tag)}
    for each in (p for f in all_functions() for act in f.acts() for p in act.parameters):
        names |= {"secret": {each.name}, "card": {each.name, each.pin}}.get(each.says.form, set())
    assert not [name for name in names if not SECRET.search(name)]


def test_every_kind_of_field_is_filled() -> None:
    """What was chosen beforehand gives way to what was typed; a hidden field stays."""
    form = (
        '<input type="hidden" name="h" value="1"><input name="t" value="old">'
        '<input name="r"><input type="checkbox" name="r" value="a"><details>'
        '<input type="checkbox" name="c" checked><textarea name="n">old</textarea></details>'
        '<select name="s"><option selected>x</option><option value="y">Y</option></select>'
    )
    typed = {"t": [""], "r": ["free", "a"], "n": ["<b>"], "s": ["y"], "gone": ["z"]}
    assert form_filler.filled(form, typed) == (
        '<input type="hidden" name="h" value="1"><input name="t" value="">'
        '<input name="r" value="free"><input type="checkbox" name="r" value="a" checked="">'
        '<details open><input type="checkbox" name="c"><textarea name="n">&lt;b&gt;</textarea>'
        '</details><select name="s"><option>x</option><option value="y" selected="">Y</option>'
        "</select>",
        {"gone": ["z"]},
    )


async def test_a_browser_keeps_what_was_typed_when_it_is_locked(clinic: Any, browser: Any) -> None:
    """Nothing but the lock was pressed."""
    await signed_in(browser, clinic, PHONE, "/register")
    await browser.type("[name=name]", "Khin Oo")
    await browser.press('form[action="/lock"] button')
    await signed_in(browser, clinic, PHONE, "/register")
    assert await browser.run("return document.querySelector('[name=name]').value") == "Khin Oo"
