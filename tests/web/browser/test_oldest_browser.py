"""The pages in the oldest Firefox that the manual names, and beside a script that fails."""

import re
import shutil
from pathlib import Path

import pytest
from window import PASSPHRASE, firefox

from p2pmed.app.web.pages import site
from p2pmed.testing import until

MANUAL = Path(__file__).parents[3] / "docs/operate/computers.md"
WATCH = """
if (!window.errors) {
  window.errors = [];
  addEventListener('error', ({ message }) => errors.push(message));
  addEventListener('unhandledrejection', ({ reason }) => errors.push(String(reason)));
  const later = setTimeout;
  window.setTimeout = (act, ms) => (ms >= 60000 ? void (window.idle = act) : later(act, ms));
}
"""
"""Before each script: it lists errors, and ``idle()`` lets the lock's minutes pass."""


@pytest.fixture
def scripts(served, tmp_path, monkeypatch):
    """The folder of the static files that are served."""
    shutil.copytree(site.HERE / "static", folder := tmp_path / "static")
    for each in folder.glob("*.js"):
        strict = "'use strict';"
        each.write_text(each.read_text("utf-8").replace(strict, strict + WATCH, 1), "utf-8")
    monkeypatch.setattr(site, "HERE", tmp_path)
    return folder


async def open_visit(browser, node, url):
    await node.patients.receive(family="Mei", gender="female", birth_date="1970-03-04")
    await browser.go(f"{url}/signin")
    await browser.enter("[name=words]", PASSPHRASE)
    await browser.enter("#who", "Mei")
    record = await browser.address()
    await browser.go(f"{record}/visit")
    return record


async def check_draft_and_lock(browser, node):
    await browser.type("[name=note]", "Sleeps badly")
    await until(lambda: node.visits._unfinished.forms(b""), "the draft has come")
    async with browser.next_page():
        await browser.run("window.idle()")
    assert "/signin" in await browser.address()
    await browser.enter("[name=words]", PASSPHRASE)
    await browser.press("#begun + .rows .name")
    assert await browser.run("return document.querySelector('[name=note]').value") == "Sleeps badly"


@pytest.mark.lengthy
@pytest.mark.usefixtures("scripts")
async def test_a_visit_in_the_oldest_firefox(served):
    (node, url), version = served, re.search(r"Firefox (\d+)", MANUAL.read_text("utf-8"))[1]
    async with firefox(version) as browser:
        record = await open_visit(browser, node, url)
        assert await browser.text(".because") == ""
        order = {"medicine": "Paracetamol 500 mg tablet", "dose": "8", "times": "4", "days": "3"}
        for name, text in order.items():
            await browser.run(f"document.querySelector('[name={name}]').value = ''")
            await browser.type(f"[name={name}]", text)
        assert "Do not give" in await browser.text("#judged .verdict.stop")
        assert "Why should the patient" in await browser.text(".because")
        await browser.find(".save .held")
        assert await browser.run("return window.errors") == []
        await check_draft_and_lock(browser, node)

        await browser.run("document.querySelector('[name=drop]').click()")
        await browser.press(".save .go")
        assert any(each.kind == "Encounter" for each in await timeline(node))
        pages = ("/today", "/find", "/stock", "/cashier", "/staff", "/drafts")
        for page in (record, f"{record}/allergy", *(url + each for each in pages)):
            await browser.go(page)
            assert await browser.run("return window.errors") == [], page


async def timeline(node):
    (row,) = (await node.patients.everybody()).patients
    return await node.timelines.of(row.patient)


async def test_a_script_that_cannot_be_read_leaves_drafts_and_lock(browser, served, scripts):
    (scripts / "page.js").write_text("of a later language")
    await browser.size(1280, 800)
    await open_visit(browser, *served)
    await check_draft_and_lock(browser, served[0])


async def test_a_part_that_fails_leaves_the_later_ones(browser, served, scripts):
    text, first = (scripts / "page.js").read_text("utf-8"), "all('[data-pressure]'"
    broken = text.replace(first, f"all('p:of-a-later-browser', alert); all('body', null); {first}")
    (scripts / "page.js").write_text(broken, "utf-8")
    await browser.size(1280, 800)
    await open_visit(browser, *served)
    await browser.type("[name=medicine]", "Paracetamol 500 mg tablet")
    await browser.find("#judged .verdict")
    assert len(await browser.run("return window.errors")) == 2
