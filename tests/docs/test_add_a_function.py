"""The application of ``docs/library/add-a-function.md`` works as that page says."""

from __future__ import annotations

import asyncio
import importlib
import re
import shutil
import subprocess
import sys
from pathlib import Path

import aiohttp
import pytest

import p2pmed
from p2pmed.app.web.server import serve_http
from p2pmed.functions import Function
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import Demographics, PatientName, ShredReason
from p2pmed.medical.functions import FOLDERS
from p2pmed.medical.record.erasure_rules import receipts
from p2pmed.testing import PASSPHRASE, local_network
from p2pmed.testing.homes import until


@pytest.fixture
def ward(monkeypatch):
    """The page's program as a module."""
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "examples" / "function")
    yield importlib.import_module("ward")
    del sys.modules["ward"]


async def admitted(node):
    name, names = node.patients.new_pseudonym(), (PatientName(text="Wang"),)
    who = Demographics(patient=name, names=names, birth_date="2021-05-04")
    patient, _ = await node.patients.register(who)
    await node.service("beds").take(patient, "B", 3, diet="no salt")
    return patient


async def erased(node, patient):
    """The id of the erasure."""
    staff = [PersonKeys.generate(node.inner.world.entropy) for _ in range(2)]
    await node.erasure.shred(patient, reason=ShredReason.UNLAWFUL, staff=staff)
    return next(each.id for each in node.desk.logs.about(patient) if each.kind == "record.shred")


async def test_an_application_brings_a_page_and_its_link(ward):
    """Only for those who are signed in."""
    jar = aiohttp.CookieJar(unsafe=True)
    async with local_network("hospital", functions=[ward.BEDS]) as network:
        [node] = network.nodes
        await admitted(node)
        async with serve_http(node, 0) as port:
            origin = f"http://127.0.0.1:{port}"
            async with aiohttp.ClientSession(origin, cookie_jar=jar) as client:
                async with client.get("/beds") as page:
                    assert page.url.path == "/signin"
                form = {"person": "keeper", "words": PASSPHRASE, "to": "/beds"}
                async with client.post("/signin", data=form, headers={"Origin": origin}) as page:
                    text = await page.text()
    assert "Last bed taken: 3" in text
    assert '<a href="/beds" aria-current="page">Beds</a>' in text


async def test_a_page_that_raises_gives_an_error_page(ward, monkeypatch, caplog):
    """Neither the page nor the log repeats the error's words."""
    jar = aiohttp.CookieJar(unsafe=True)
    monkeypatch.setattr(ward.Beds, "last", lambda *_: int("Wang"))
    async with (
        local_network("hospital", functions=[ward.BEDS]) as network,
        serve_http(network.nodes[0], 0) as port,
        aiohttp.ClientSession(origin := f"http://127.0.0.1:{port}", cookie_jar=jar) as client,
    ):
        form = {"person": "keeper", "words": PASSPHRASE, "to": "/beds"}
        headers = {"Origin": origin, "Accept": "text/html"}
        async with client.post("/signin", data=form, headers=headers) as page:
            assert (page.status, page.url.path, page.content_type) == (500, "/beds", "text/html")
            text = await page.text()
        async with client.get("/beds") as page:
            assert (page.status, page.content_type) == (500, "application/problem+json")
    assert "This computer could not answer" in text
    assert "Back to the first page" in text
    assert re.search("ValueError at .*<lambda>", caplog.text)
    assert "Wang" not in text + caplog.text


async def test_an_application_brings_a_timeline_entry_a_view_and_its_erasure(ward):
    """Its own copy is gone by the time the receipt is signed."""
    async with local_network("hospital", functions=[ward.BEDS]) as network:
        [node] = network.nodes
        patient = await admitted(node)
        assert any("Bed B3" in row.text for row in (await node.timelines.by_date(patient)).records)
        assert ward.DIETS[patient] == "no salt"
        assert ward.BIRTHS in node.views.declared()
        assert await node.service("beds").born("2020-01-01") == ward.Counted(1, 0)
        shred = await erased(node, patient)
        await until(lambda: node.key in receipts(node.state(), shred), "the receipt")
        assert not ward.DIETS
        assert await node.service("beds").born("2020-01-01") == ward.Counted(0, 0)


async def test_no_receipt_is_signed_while_an_erasure_hook_fails(ward, monkeypatch, caplog):
    """The keys go all the same, and the hook is called again at the next start."""

    def failing(erased):
        raise RuntimeError("Wang")

    async with local_network() as network:
        home = network.home("hospital")
        config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
        settings = {"passphrase": PASSPHRASE, "functions": [ward.BEDS], "config": config}
        with monkeypatch.context() as broken:
            broken.setattr(ward, "erase", failing)
            broken.setattr("p2pmed.medical.patient.erasure.service.WAIT_S", 0)  # for the receipt
            async with p2pmed.open_node(home, **settings) as node:
                patient = await admitted(node)
                shred = await erased(node, patient)
                await until(lambda: "erasure hook of beds failed" in caplog.text, "the failure")
                await admitted(node)  # a later commit: a receipt would have come before it
                assert not any(each.loose for each in node.desk.logs.about(patient))
                assert not receipts(node.state(), shred)
        assert "Wang" not in caplog.text
        async with p2pmed.open_node(home, **settings) as node:
            await until(lambda: node.key in receipts(node.state(), shred), "the receipt")
            assert patient not in ward.DIETS


class Rounds:
    def __init__(self, desk, *, patients):
        self.patients, self.kinds, self.running = patients, [], asyncio.Event()

    async def keep(self):
        self.running.set()
        try:
            await asyncio.Future()
        finally:
            self.running.clear()

    def heard(self, entries):
        self.kinds += [entry.kind for entry in entries]


async def test_a_service_gets_what_it_needs_runs_its_task_and_hears(monkeypatch):
    """The task ends with the node."""
    monkeypatch.setitem(sys.modules, "rounds", sys.modules[__name__])
    hooks = {"needs": ("patients",), "tasks": ("keep",), "hears": ("heard",)}
    function = Function(
        name="rounds", help="", service="rounds:Rounds", attribute="rounds", **hooks
    )
    async with local_network("clinic", functions=[function]) as network:
        [node] = network.nodes
        rounds = node.service("rounds")
        await rounds.running.wait()
        who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text="Li"),))
        await rounds.patients.register(who)
        await until(lambda: "patient.register" in rounds.kinds, "the registration")
    assert not rounds.running.is_set()


NAMES_WASTE = re.compile(
    r'supply\.waste|\w\.waste\b|"/waste|waste\.(\*|seal|give|take)|waste: Waste'
)
"""Its module, attribute, page or operations. Stock that is thrown away is also called waste."""
WITHOUT_WASTE = """
import aiohttp, p2pmed
from p2pmed.testing import PASSPHRASE, local_network, run
from p2pmed.app.web.server import serve_http

async def main():
    async with local_network("clinic") as network, serve_http(network.nodes[0], 0) as port:
        origin, jar = f"http://127.0.0.1:{port}", aiohttp.CookieJar(unsafe=True)
        form = {"person": "keeper", "words": PASSPHRASE, "to": "/supplies"}
        async with aiohttp.ClientSession(origin, cookie_jar=jar) as client:
            async with client.post("/signin", data=form, headers={"Origin": origin}) as page:
                text = await page.text()
        print(page.status, 'href="/gifts"' in text, 'href="/waste"' in text)
        print(hasattr(network.nodes[0], "waste"))
run(main())
"""


@pytest.mark.lengthy
def test_a_function_is_its_folder_and_one_line(tmp_path):
    """Without both, a node starts and serves the other pages; and once the generated tables are
    written again, no other file of the program or its tools names the function.
    """
    if "supply.waste" not in FOLDERS:
        pytest.skip("the function that it takes away is gone")
    copy = shutil.copytree(Path(p2pmed.__file__).parent, tmp_path / "p2pmed")
    shutil.rmtree(copy / "medical" / "supply" / "waste")
    listed = copy / "medical" / "functions.py"
    listed.write_text(listed.read_text("utf-8").replace('    "supply.waste",\n', ""), "utf-8")
    for words, said in (
        (["-c", WITHOUT_WASTE], ["200", "True", "False", "False"]),
        (["-m", "p2pmed.cli.table"], []),
    ):
        done = subprocess.run(
            [sys.executable, *words], cwd=tmp_path, capture_output=True, text=True
        )
        assert (done.returncode, done.stdout.split()) == (0, said), done.stderr
    files = [*copy.rglob("*.py"), *copy.rglob("*.html"), *copy.glob("cli/*.json")]
    naming = [
        path.name
        for path in (*files, *(Path(__file__).parents[2] / "tools").glob("*.py"))
        if NAMES_WASTE.search(path.read_text("utf-8"))
    ]
    # The practice year, which leaves out what is not offered; its manual page.
    assert naming == ["year.py", "screenshots.py"]
