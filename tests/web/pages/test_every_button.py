"""Every role follows every link and presses every button, in an empty and in a filled home.

No link may lead to an error page, and no button to a failure or a refusal of the role; a button may
be told why what was typed will not do. From every page something leads on, and none shows the
digits of a key in place of a name, or a technical word.
The generated forms are sent in ``test_role_matrix.py``.
"""

from __future__ import annotations

import re
from collections import Counter
from datetime import date
from html.parser import HTMLParser
from urllib.parse import urljoin

import aiohttp
import pytest
from technical_words import inner_on, technical_on
from window import PASSPHRASE

from p2pmed.app.backup import daily_backup
from p2pmed.app.web.pages import first_run
from p2pmed.functions.roles import StaffRole
from p2pmed.medical import AllergyIntolerance, Demographics, PatientName
from p2pmed.medical.pages import settings
from p2pmed.node.joining import issuing_keys
from p2pmed.system import drives
from tests.web.browser.test_first_run import started
from tests.web.pages.test_settings import home, pages  # noqa: F401

LEAVING = ("/lock", "/language", "/patients")
"""Forms that end the walk; they are pressed last."""
OWN_END = {("name", "Ma Aye"), ("act", "remove")}
PATIENTS_NO = ("act", "end-own")
"""It would close the record for all later buttons."""
BACK = ("backups", "restore", "kits", "kit", "look", "discard")
"""Buttons of the set-up that lead no further."""
SUGGESTIONS = re.compile(r"<datalist\b[^>]*>(?:[^<]++|</?option\b)*+</datalist>")
"""Most tags of a page with medicines; they are neither links nor sent."""


@pytest.fixture(autouse=True)
def stick(tmp_path, monkeypatch):
    """A folder is the only stick: no button reaches a drive of the machine that runs the tests."""
    (folder := tmp_path / "stick").mkdir()
    monkeypatch.setattr(daily_backup, "mount_of", lambda found: found)
    for module in (drives, settings, daily_backup, first_run):
        monkeypatch.setattr(module, "mounted_drives", lambda: [folder] * folder.exists())
    for module in (settings, daily_backup, first_run, issuing_keys):
        monkeypatch.setattr(module, "share_a_disk", lambda found, _: found != folder)
    return folder


class Page(HTMLParser):
    """Its links, and for each button the form as it is sent with what is required filled in."""

    def __init__(self, text):
        super().__init__()
        self.links, self._forms, self._select = [], [], ""
        self.feed(SUGGESTIONS.sub("", text))
        self.presses = [
            (form, fields + button) for form, fields, buttons in self._forms for button in buttons
        ]

    def handle_starttag(self, tag, pairs):
        has = dict(pairs)
        name, kind = has.get("name"), has.get("type", "text")
        _, fields, buttons = self._forms[-1] if self._forms else ({}, [], [])
        if tag == "a" and has["href"].startswith(("/", "?")):
            self.links.append(has["href"])
        elif tag == "form":
            self._forms.append((has, [], []))
        elif tag == "button" and kind != "button" and not {"data-print", "disabled"} & {*has}:
            buttons.append([(name, has.get("value", ""))] if name else [])
        elif tag == "select":
            self._select = name if "required" in has else ""
        elif tag == "option" and self._select and has.get("value"):
            fields.append((self._select, has["value"]))
            self._select = ""
        elif tag in ("input", "textarea") and name and kind != "file":
            if kind not in ("radio", "checkbox"):
                usual = date.today().isoformat() if kind == "date" else "7"
                fields.append((name, has.get("value") or usual * ("required" in has)))
            elif "checked" in has or ("required" in has and name not in dict(fields)):
                fields.append((name, has.get("value", "on")))


def kind_of(address):
    """Without handles and values, so that one patient's page stands for all, as does one form."""
    return re.sub(
        r"=[^&]*|(?<=^/acts/).*\?for.*|(?<=/)(?=[^/?]*\d|[^/?.]{16})[\w-]{8,}",
        "",
        address.partition("#")[0],
    )


async def walk(clinic, starts, *, is_pressing=True):
    """What went wrong, and the kinds of links and buttons that were tried."""
    wrong, tried, links, presses = [], set(), [(each, "") for each in starts], []

    async def ask(method, address, source, **sent):
        headers = {"Origin": clinic.origin}
        async with clinic.client.request(method, address, headers=headers, **sent) as answer:
            text = await answer.text() if answer.content_type == "text/html" else ""
        at, page = answer.url.path_qs, Page(text)
        said = re.findall(r'role="alert">.*?<b>(.*?)</b>', text)
        is_refused = "<title>Not done" in text and (not sent or "of these roles" in text)
        # Each button sends its form as it was first shown, so an earlier press may clash with it.
        expected = (200, 400, 409) if "changed the same field" in text else (200, 400)
        if answer.status not in expected or is_refused or "/signin" in at:
            wrong.append(f"{source}: {method} {kind_of(address)}: {answer.status} {said}")
        elif text and not page.links:
            wrong.append(f"{kind_of(at)}: a dead end")
        found = (*technical_on(at, text), *inner_on(at, text))
        wrong.extend(f"{kind_of(at)}: says {each}" for each in found)
        links.extend((urljoin(at, each), kind_of(at)) for each in page.links)
        presses.extend((at, *each) for each in page.presses if is_pressing)

    while links or presses:
        if links:
            address, source = links.pop(0)
            if kind_of(address) not in tried:
                tried.add(kind_of(address))
                await ask("GET", address, source)
            continue
        at, form, fields = presses.pop(0)
        address = urljoin(at, form.get("action") or at)
        key = kind_of(address), frozenset(n + v * (n == "act") for n, v in fields), *fields[-1:]
        key = key if key[2:] and not re.search(r"\w{12}", key[2][1]) else key[:2]
        if (
            key in tried
            or address in LEAVING
            or address.startswith("/acts/")
            or {*fields} >= OWN_END
            or PATIENTS_NO in fields
        ):
            continue
        tried.add(key)
        source = f"{kind_of(at)} {[name for name, _ in fields[-2:]]}"
        if form.get("method") != "post":
            await ask("GET", address.partition("?")[0], source, params=fields)
        else:
            data = aiohttp.FormData(fields, default_to_multipart="enctype" in form)
            await ask("POST", address, source, data=data)
    return wrong, tried


async def fill(node):
    """A patient who waits and is overdue, with an allergy, a visit, and medicine in stock."""
    await node.found_mesh()
    await node.medicines.adopt()
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(text="Wang Mei"),),
        birth_date="1990-03-01",
        gender="female",
        phone="0005550119",
    )
    await node.cards.enrol(who)
    await node.patients.add(AllergyIntolerance(patient=who.patient, substance="penicillin"))
    days = node.desk.days
    then = {"at": days.begins_ms(days.this_day() - 40), "next_visit": days.this_day() - 12}
    await node.visits.record(who.patient, diagnoses=("Diabetes",), upper="138", lower="84", **then)
    await node.visits.arrive(who.patient)
    await node.drugs.commission("09506000134352", "M22", "2099-05", ("A1", "A2"))


@pytest.mark.parametrize("is_filled", [False, True])
@pytest.mark.parametrize(
    "role",
    [pytest.param(e, marks=() if e is StaffRole.NURSE else pytest.mark.lengthy) for e in StaffRole],
)
async def test_no_link_or_button_leads_astray(clinic, role, is_filled):
    if is_filled:
        await fill(clinic.node)
    await clinic.node.service("staff").add("Ma Aye", words=PASSPHRASE, roles=(role,))
    await clinic.post("/signin", person="Ma Aye", words=PASSPHRASE, to="/find")
    starts = ["/", *([await clinic.find("Wang Mei")] if is_filled else ())]
    wrong, tried = await walk(clinic, starts)
    assert (wrong, len(tried) > 30) == ([], True), "\n".join(wrong)
    assert (await clinic.post("/language", language="zh", to="/find"))[:2] == (200, "/find")
    assert (await clinic.post("/patients"))[:2] == (200, "/mine")


@pytest.mark.parametrize("home", [["county", "authority"], ["insurer"]], indirect=True)
async def test_no_link_or_button_of_an_office_leads_astray(home):  # noqa: F811
    async with pages(home) as office:
        await office.node.found_mesh()
        wrong, tried = await walk(office, ["/"])
    assert (wrong, len(tried) > 30) == ([], True), "\n".join(wrong)


async def test_no_link_leads_to_a_function_that_is_switched_off(home):  # noqa: F811
    async with pages(home) as clinic:
        await fill(clinic.node)
        starts = ["/", await clinic.find("Wang Mei")]
        wrong, tried = await walk(clinic, starts, is_pressing=False)
        off = [e for e in clinic.site.functions if e.name not in clinic.site.frame.shown()]
    theirs = [f"/acts/{each.name}." for each in off]
    theirs += [kind_of(link.path.format(handle="")) for each in off for link in each.menu]
    assert len(theirs) > 30
    assert wrong + [each for each in tried if each.startswith((*theirs,))] == []


@pytest.mark.parametrize("kind", ["alone", "clinic"])
async def test_no_button_of_the_set_up_leads_astray(tmp_path, stick, kind, unused_tcp_port):
    """Computers are set up until each button is pressed. No county answers the clinic."""
    typed = {"kind": kind, "name": "Mu", "address": f"127.0.0.1:{unused_tcp_port}"}
    pressed, known, ends = Counter(), set(), []

    async def set_up(client, address):
        text = await (await client.get(address)).text()
        origin = address.partition("/?")[0]
        for _ in range(30):
            step = re.search(r'<main id="(\w+)"', text)[1]
            presses = {
                (step, dict(fields).get("act", "")): (form["action"], fields)
                for form, fields in reversed(Page(text).presses)
                if form["action"] != "/language"
            }
            known.update(presses)
            assert presses, f"{step}: a dead end"
            if step == "unplug" and pressed[step, ""]:
                stick.rename(tmp_path / f"key {len(ends)}")
                stick.mkdir()
            new = sorted({*presses} - {*pressed}, key=lambda each: (each[1] not in BACK, each))
            key = new[0] if new else min(presses, key=lambda each: each[1] in BACK)
            if kind == "clinic" and known == {*pressed} and step == "pair":
                return step
            pressed[key] += 1
            action, fields = presses[key]
            typed["passphrase"] = typed["words_again"] = f"the words of step {step}"
            form = [(name, typed.get(name, value)) for name, value in fields]
            async with client.post(origin + action, data=form, headers={"Origin": origin}) as sent:
                text = await sent.text()
            assert (sent.status, technical_on(action, text)) == (200, []), (key, text)
            if '<main id="main"' in text:
                return sent.url.path
        raise AssertionError(f"it does not end: {pressed}")

    while not ends or known != {*pressed}:
        jar = aiohttp.CookieJar(unsafe=True)
        async with (
            started(tmp_path / f"home{len(ends)}") as (page, _),
            aiohttp.ClientSession(cookie_jar=jar) as client,
        ):
            ends.append(await set_up(client, page.address))
        assert len(ends) < 6, known - {*pressed}
    assert {*ends} == {"/today" if kind == "alone" else "pair"}
    assert kind == "clinic" or {("backup", "later"), ("starter", "later")} < known
