"""The menu, the one search, and what an administrator does without a terminal."""

from __future__ import annotations

import asyncio
import re
from contextlib import asynccontextmanager
from datetime import date
from pathlib import Path
from types import SimpleNamespace

import aiohttp
import pytest
from served_pages import Clinic
from window import PASSPHRASE

import p2pmed
from p2pmed import Config, open_node
from p2pmed.app.backup import daily_backup
from p2pmed.app.drives import exchange
from p2pmed.app.provisioning.laptops.first_run import FirstRun
from p2pmed.app.staff.staff_roles import keep_roles
from p2pmed.app.web.server import serve_site
from p2pmed.functions.roles import EVERY_ROLE, StaffRole
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.pages import drive_exchange, settings
from p2pmed.medical.pages.menu import MENU
from p2pmed.node.home.setup import create_network, init_home, self_enrol

WORDS = "seven other words"
TWICE = {"words": WORDS, "words_again": WORDS}


@pytest.fixture
def home(tmp_path, request):
    """As ``p2pmed start`` makes it: no function is named, and its first person is."""
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    roles = getattr(request, "param", ["clinic"])
    about = {"name": "Mu", "roles": roles, "place": "shan/mu", "person": "Dr Li"}
    init_home(
        tmp_path / "h", **about, passphrase=PASSPHRASE, config=Config(functions=()), cheap=True
    )
    self_enrol(tmp_path / "authority", PASSPHRASE, tmp_path / "h", PASSPHRASE)
    return tmp_path / "h"


@asynccontextmanager
async def pages(home):
    async with (
        open_node(home, passphrase=PASSPHRASE, network=False) as node,
        serve_site(node, 0) as (site, port),
        aiohttp.ClientSession(
            f"http://127.0.0.1:{port}", cookie_jar=aiohttp.CookieJar(unsafe=True)
        ) as client,
    ):
        clinic = Clinic(node, client, f"http://127.0.0.1:{port}")
        clinic.site = site
        await clinic.post("/signin", person="Dr Li", words=PASSPHRASE, to="/find")
        yield clinic


def links(page, part="<html.*"):
    return re.findall(r'<a [^>]*href="([^"]+)"', re.search(part, page, re.DOTALL)[0])


async def menu(clinic):
    """Every page that the bar and its tabs lead to."""
    bar = links(await clinic.get("/find"), "<header.*</header>")
    assert len(bar) <= 5
    return {at for each in bar for at in links(await clinic.get(each), "<header.*<main")}


async def test_a_new_clinic_has_the_basic_functions_and_switches_others_on(home):
    async with pages(home) as clinic:
        basic = await menu(clinic)
        assert {"/today", "/vaccines", "/stock", "/reports", "/insurance", "/staff"} < basic
        assert not {"/trials", "/rebates", "/waste", "/monitoring"} & basic
        await clinic.get("/trials")
        assert not links((await clinic.post("/acts", look="trials"))[2], "<main.*</main>")
        await clinic.post("/functions", trials="1", scheme="1", cashier="1")
    async with pages(home) as clinic:
        assert await menu(clinic) == basic - {"/vaccines"} | {"/trials"}
        assert "/acts/trials.register" in links((await clinic.post("/acts", look="trials"))[2])
        assert "claim" not in clinic.site.frame.shown()
        declared = (*MENU.values(), *(each.menu for each in clinic.site.functions))
        paths = {tab.path.partition("?")[0] for some in declared for tab in some}
        assert paths <= {*clinic.site.access}


async def test_a_home_of_an_earlier_version_keeps_what_it_used_or_may_have_used(home):
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        await node.sessions.unlock(PASSPHRASE)
        names = (PatientName(text="Khin Oo"),)
        await node.patients.register(Demographics(patient=b"p" * 16, names=names))
        await node.equipment.register("Fridge 1", "refrigerator")
    async with pages(home) as clinic:
        found = await menu(clinic)
    assert found & {"/equipment", "/monitoring", "/trials"} == {"/equipment", "/monitoring"}


@pytest.mark.parametrize(
    ("language", "typed", "wanted"),
    [
        ("en", "forgot PIN", "/staff"),
        ("en", "backup", "/backups"),
        ("zh", "备份", "/backups"),
        ("zh", "忘记密码", "/staff"),
        ("zh", "门诊日志", "/reports/register"),
        ("zh", "打疫苗", "/vaccines"),
        ("zh", "传染病报告卡", "/outbreaks"),
        ("zh", "新患者", "/register"),
        ("zh", "修改身份证", "/find"),
        ("en", "Remove a computer", "/acts/facility.put-out"),
        ("zh", "改价", "/prices"),
        ("zh", "转诊单", "/refer"),
        ("en", "block a lot", "/stock"),
        ("en", "registered twice", "/acts/link.join"),
    ],
)
async def test_the_box_for_patients_finds_tasks(clinic, language, typed, wanted):
    await clinic.post("/language", language=language, to="/find")
    assert wanted in links((await clinic.post("/find", who=typed))[2], "<main.*</main>")


async def test_the_box_finds_a_medicine_and_not_every_task_of_a_function(clinic):
    await clinic.node.medicines.adopt()
    found = links((await clinic.post("/find", who="amox"))[2], "<main.*</main>")
    first = next(each for each in found if each.startswith("/stock?q=Amoxicillin"))
    assert "<bdi>Amoxicillin" in await clinic.get(first)
    found = links((await clinic.post("/acts", look="recall"))[2], "<main.*</main>")
    assert "/acts/drugs.recall" in found
    assert not {"/shelf", "/acts/drugs.ship"} & {*found}


async def test_the_search_offers_nothing_that_a_role_may_not_do(home):
    async with pages(home) as clinic:
        keep_roles(home, "Dr Li", [StaffRole.RECEPTION])
        found = links((await clinic.post("/acts", look="PIN"))[2], "<main.*</main>")
    assert ("/me" in found, "/staff" in found) == (True, False)


async def test_a_refusal_names_the_role_in_the_language(home):
    async with pages(home) as clinic:
        keep_roles(home, "Dr Li", [StaffRole.RECEPTION])
        _, _, page = await clinic.post("/language", language="zh", to="/staff")
    assert "角色之一：管理员" in page


async def test_a_colleague_is_added_forgets_everything_and_leaves(home):
    async with pages(home) as clinic:
        staff = clinic.node.service("staff")

        async def signs_in(person, words):
            return (await clinic.post("/signin", person=person, words=words, to="/me"))[1] == "/me"

        assert (await clinic.post("/staff", act="add", name="Aye", **TWICE))[0] == 400
        await clinic.post("/staff", act="add", name="Aye", nurse="1", **TWICE)
        await clinic.post("/staff", act="role", name="Aye", pharmacist="1")
        assert [(e["name"], e["roles"]) for e in staff.list().staff] == [
            ("Aye", ["pharmacist"]),
            ("Dr Li", [*EVERY_ROLE]),
        ]
        assert (await clinic.post("/staff", act="role", name="Dr Li", nurse="1"))[0] == 400
        assert await signs_in("Aye", WORDS)
        pin = {"act": "pin", "words": "271828", "words_again": "271828"}
        assert (await clinic.post("/me", words_now="a guess", **pin))[:2] == (400, "/me")
        await clinic.post("/me", words_now=WORDS, **pin)
        assert (await clinic.post("/staff", act="remove", name="Dr Li", sure="1"))[0] == 400
        await clinic.post("/lock")
        assert await signs_in("Aye", "２７１８２８")
        assert await signs_in("Dr Li", PASSPHRASE)
        new = {"words": "new words now", "words_again": "new words now"}
        await clinic.post("/staff", act="reset", name="Aye", sure="1", **new)
        assert not await signs_in("Aye", WORDS)
        assert await signs_in("Aye", "new words now")
        assert await signs_in("Dr Li", PASSPHRASE)
        asked = (await clinic.post("/staff", act="remove", name="Aye"))[2]
        assert len(staff.list().staff) == 2, "it asks first"
        assert ('href="/staff">Add a colleague</a>' in asked, "p2pmed staff" in asked) == (
            True,
            False,
        )
        await clinic.post("/staff", act="remove", name="Aye", sure="1")
        assert [each["name"] for each in staff.list().staff] == ["Dr Li"]


async def test_the_envelope_of_the_page_opens_a_home_whose_passphrase_is_forgotten(home):
    async with pages(home) as clinic:
        page = (await clinic.post("/staff", act="envelope"))[2]
    words = " ".join(re.findall(r"<span>([A-Z2-7]{4})</span>", page))
    FirstRun(home, Config()).regain(words, WORDS, "Dr Li")
    async with open_node(home, passphrase=WORDS, network=False) as node:
        assert (await node.sessions.unlock(WORDS))["staff"] == "Dr Li"


def test_set_up_gives_the_first_person_a_name(tmp_path):
    run, today = FirstRun(tmp_path / "home", Config(), cheap=True), date.today().isoformat()
    run.begin(name="Mu", kind="alone", today=today, passphrase=WORDS, person=" 王医生")
    assert run.people() == ["王医生"]


async def test_a_backup_goes_to_the_stick_that_is_chosen(home, tmp_path, monkeypatch):
    """A folder stands for the stick: mounting one needs root."""
    (stick := tmp_path / "stick").mkdir()
    monkeypatch.setattr(daily_backup, "mount_of", lambda folder: folder)
    for module in (settings, daily_backup):
        monkeypatch.setattr(module, "mounted_drives", lambda: [stick])
        monkeypatch.setattr(module, "share_a_disk", lambda *_: False)
    async with pages(home) as clinic:
        assert str(stick) in await clinic.get("/backups")
        assert (await clinic.post("/backups", act="add", drive=str(stick)))[0] == 200
        assert clinic.node.sessions._backed_up
        monkeypatch.setattr(settings, "mounted_drives", list)
        assert 'name="folder"' in await clinic.get("/backups")
        assert (await clinic.post("/backups", act="add", folder=f" {stick} "))[0] == 200
    assert len(list(stick.iterdir())) == 2


async def test_one_press_exchanges_by_a_drive_and_shows_how_far_it_is(home, tmp_path, monkeypatch):
    """The drive for backups stays plugged in, and is not the one that is suggested."""
    drives = [tmp_path / "BACKUP", tmp_path / "ROUND"]
    monkeypatch.setattr(daily_backup, "mount_of", lambda folder: folder)
    for drive, module in zip(drives, (settings, daily_backup), strict=True):
        drive.mkdir()
        monkeypatch.setattr(module, "mounted_drives", lambda: drives)
        monkeypatch.setattr(module, "share_a_disk", lambda *_: False)
    (drives[1] / "torn.bundle").write_bytes(b"torn")
    goes_on = asyncio.Event()
    monkeypatch.setattr(exchange, "_answered", lambda node: goes_on.wait())
    monkeypatch.setattr(drive_exchange, "WAIT_S", 0.05)
    async with pages(home) as clinic:
        await clinic.post("/backups", act="add", drive=str(drives[0]))
        assert re.findall("data-carrier[^>]*>([^<]*)", await clinic.get("/backups")) == [
            "Exchange records using ROUND"
        ]
        await clinic.post("/backups", act="exchange", drive=str(drives[1]))
        while "Checking the received records" not in (page := await clinic.get("/backups")):
            assert "<progress" in page
        goes_on.set()
        while "<progress" in (page := await clinic.get("/backups")):
            pass
        assert "torn.bundle was only partly imported" in page
        assert "you can remove the drive now" in page
        assert "you can remove the drive now" not in await clinic.get("/backups")
        assert Path((await clinic.node.service("drives").exchange())["file"]).parent == drives[1]
        monkeypatch.setattr(drive_exchange, "WAIT_S", 30)
        assert "X is no USB drive" in (await clinic.post("/backups", act="exchange", drive="X"))[2]


async def test_only_a_newer_signed_stick_is_installed_and_a_failure_is_told(
    home, tmp_path, monkeypatch
):
    """Folders stand for the stick. The packages are not those that were signed."""
    versions = {"old": "0.0.1", "same": p2pmed.__version__, "new": "9.0.0", "bare": "9.0.1"}
    for name, version in versions.items():
        (packages := tmp_path / "stick" / name / "packages").mkdir(parents=True)
        (packages / f"p2pmed-{version}-py3-none-any.whl").touch()
        if name != "bare":
            (packages.parent / "release.p2pmed").touch()
    monkeypatch.setattr(settings, "mounted_drives", lambda: [tmp_path / "stick"])
    monkeypatch.setattr(settings, "share_a_disk", lambda *_: False)
    (home / settings.UPDATE_LOG).write_text('p2pmed: full\n{"error": "full", "hint": "tidy"}\n')
    async with pages(home) as clinic:
        page = await clinic.get("/updates")
        old = await clinic.post("/updates", act="take", folder=str(tmp_path / "stick" / "old"))
    assert re.findall(r'(\w+)">\s*<label class="tick"', page) == ["new"]
    assert (page.count('value="offer"'), page.count("update sign"), old[0]) == (2, 1, 400)
    assert "<b>Full</b><br>Tidy" in page


async def test_a_download_shows_its_progress_and_that_it_waits(home: Path):
    async with pages(home) as clinic:
        assert "Downloading" not in await clinic.get("/updates")
        clinic.node.updates.download = SimpleNamespace(
            done=3_140_000, total=8_630_000, is_waiting=True
        )
        page = await clinic.get("/updates")
    assert "Downloading: 3.1 of 8.7 MB" in page
    assert "Waiting for a connection" in page
