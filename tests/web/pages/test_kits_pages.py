"""Kits on pages: the county's list, and the first page of an empty laptop."""

from __future__ import annotations

import io
import re
from zipfile import ZipFile

import aiohttp
import pytest

import p2pmed
from p2pmed.app.backup import daily_backup
from p2pmed.app.web.pages import first_run
from p2pmed.identity.keys import short_id
from p2pmed.node.home.setup import self_enrol
from tests.node.test_kits import HERE, NURSE, carry, county, laptop, prepared  # noqa: F401 (fixtures)
from tests.node.test_laptops import CLERK, WORDS
from tests.web.browser.test_first_run import started
from tests.web.pages.test_two_places import signed_in

CODE = re.compile(r"(?:[0-9A-Z]{4} ){5}[0-9A-Z]{4}")


@pytest.fixture
def drive(tmp_path, monkeypatch):
    """A folder is the only drive."""
    (folder := tmp_path / "drive").mkdir()
    for module in (daily_backup, first_run):
        monkeypatch.setattr(module, "mounted_drives", lambda: [folder])
        monkeypatch.setattr(module, "share_a_disk", lambda found, _: found != folder)
    return folder


async def test_the_clerk_makes_prints_writes_and_revokes(county, drive, laptop, tmp_path):  # noqa: F811
    """The sheet's own heading is a question of the preview."""
    how = {"choose": ("自然屯=village",)}
    assert not (await county.tables.preview("kits.plan", "自然屯\n河东村\nTam\n")).ready
    await county.tables.load("kits.plan", "自然屯\n河东村\nTam\n", **how)
    async with signed_in(county) as pages:
        await pages.post("/signin", person="keeper", words=WORDS, to="/county")

        async def pressed(act, **form):
            return (await pages.post("/kits", act=act, **form))[2]

        assert 'href="/kits"' in await pages.get("/county")
        assert not CODE.search(await pressed("make", passphrase=WORDS))
        codes = CODE.findall(await pressed("make", passphrase=CLERK))
        assert len(codes) == 2
        assert not CODE.search(await pages.get("/kits"))
        assert CODE.findall(await pressed("make", passphrase=CLERK)) == codes
        sent = {"data": {"act": "download"}, "headers": {"Origin": pages.origin}}
        async with pages.client.post("/kits", **sent) as archive:
            names = ZipFile(io.BytesIO(await archive.read())).namelist()
        await pressed("save", only="Tam/clinic")
        assert [each.name for each in drive.iterdir()] == names[1:]

        assert "import its USB drive first" in await pressed("ask", name="河东村/clinic")
        await pressed("revoke", name="河东村/clinic")
        [new] = CODE.findall(await pressed("make", passphrase=CLERK))
        assert new not in codes

        slip = next(each for each in (await county.kits.slips(CLERK)).slips if each.name == "Tam")
        await carry(await laptop(slip), county, tmp_path)
        [short] = re.findall(r'name="laptop" value="(.+?)"', await pressed("ask", name="Tam"))
        assert "laptop was blocked" in await pressed("laptop", name="Tam", laptop=short)

        slip = next(each for each in (await county.kits.slips(CLERK)).slips if each.name != "Tam")
        await pressed("save")
        await pressed("revoke", name=slip.name)
        await carry(late := await laptop(slip), county, tmp_path)
        page = await pages.get("/kits")
        assert ('id="admit"' in page, short_id(late.key)[:9] in page) == (True, False)
        assert "no laptop with this code" in (await pressed("admit", name=slip.name, letters=short))
        assert "is admitted" in await pressed("admit", name=slip.name, letters=short_id(late.key))


async def test_a_county_that_is_a_hospital_too_sees_first_who_needs_it(tmp_path):
    p2pmed.create_network(tmp_path / "authority", "Shan", WORDS, cheap=True)
    home, how = tmp_path / "county", {"passphrase": WORDS, "config": HERE, "cheap": True}
    p2pmed.init_home(home, name="county", roles=["county", "hospital"], place="shan", **how)
    self_enrol(tmp_path / "authority", WORDS, home, WORDS)
    p2pmed.create_issuing_key(home, tmp_path / "authority", WORDS, CLERK, cheap=True)
    async with p2pmed.open_node(home, passphrase=WORDS) as node:
        await node.found_mesh()
        await prepared(node, "village\nMu\nTam\n")
        async with signed_in(node) as pages:
            await pages.post("/signin", person="keeper", words=WORDS, to="/")
            assert "Places that need attention 2 of 2 places" in await pages.get("/ward")


async def test_the_pages_speak_the_kits_language(county, laptop):  # noqa: F811
    """Also after a start by command, which leaves no cookie."""
    [slip] = await prepared(county, "village,country\nMu,cn\n")
    async with signed_in(await laptop(slip)) as pages:
        assert '<html lang="zh"' in await pages.get("/signin")


@pytest.mark.parametrize("is_sent", [False, True])
async def test_the_nurse_types_a_code_her_name_and_a_passphrase(county, drive, tmp_path, is_sent):  # noqa: F811
    """From a drive or a file, in the kit's language; a power cut costs only the passphrase."""
    mu, tam = await prepared(county, "village,language\nMu,fr\nTam,fr\n")
    raw = (drive / mu.file).read_bytes()
    for each in list(drive.iterdir()) if is_sent else ():
        each.unlink()
    async with aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True)) as browser:

        async def send(step, **form):
            origin = f"http://127.0.0.1:{page.port}"
            data = aiohttp.FormData(form, default_to_multipart=True)
            if is_sent and "code" in form:
                data.add_field("kit", raw, filename=mu.file)
            async with browser.post(
                f"{origin}/{step}", data=data, headers={"Origin": origin}
            ) as to:
                return to.url.path, await to.text()

        async with started(tmp_path / "mu") as (page, _):
            first = await (await browser.get(page.address)).text()
            assert ('id="about"' if is_sent else "Démarrer avec un kit") in first
            hers = {"act": "kit", "person": "Ma Aye", "passphrase": NURSE, "words_again": NURSE}
            wrong = tam.code if is_sent else tam.code[::-1]
            _, text = await send("about", code=wrong, **hers)
            assert ('role="alert"' in text, wrong in text, 'id="kit"' in text) == (True,) * 3
            assert "Étape 2 sur 3" in (await send("about", code=mu.code, **hers))[1]
        async with started(tmp_path / "mu") as (page, nodes):
            await browser.get(page.address)
            await send("unlock", passphrase=NURSE)
            _, text = await send("words", act="written")
            assert str(drive) not in text or is_sent, "a drive with others' kits takes no backup"
            path, text = await send("backup", act="later")
            assert (path, '<html lang="fr"' in text, "Ma Aye" in text) == ("/today", True, True)
            assert all(part.adopted for part in nodes[0].medicines.starter().parts)
