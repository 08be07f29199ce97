"""Take the manual's pictures of the pages, of people who do not exist.

``python tools/screenshots.py`` starts a practice clinic and then a small county in temporary
folders, and writes the pictures into ``docs/_static``. With ``clinic``, ``county`` or ``staff`` it
takes only those. It needs Debian's chromium, chromium-driver and fonts-noto-cjk.
"""

from __future__ import annotations

import asyncio
import sys
from base64 import b64decode
from contextlib import AsyncExitStack
from functools import partial
from io import BytesIO
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from PIL import Image

from p2pmed import Config, create_issuing_key, init_home, open_node, pair, testing
from p2pmed.app.health.reports import report_health
from p2pmed.app.provisioning.laptops.first_run import FirstRun
from p2pmed.app.web.pages.first_run import FirstRunPage
from p2pmed.app.web.server import serve_http
from p2pmed.cli import build_parser
from p2pmed.cli.demo.history import write_year
from p2pmed.cli.practice import PASSPHRASE, _make, _office, _query
from p2pmed.medical import AllergyIntolerance, Demographics, MedicationOrder, PatientName
from p2pmed.node.admin.merges import other_meshes

HERE = Path(__file__).parent.parent
sys.path += [str(HERE / each) for each in ("tests/web/browser", "tests/harness", "")]

from window import Browser, chromium  # noqa: E402

from tests.medical.insurance.arbitration.court import PLACES, court  # noqa: E402

UNNUMBERED = "MSH|^~\\&|||||||ORU^R01|1|P|2.5\rPID|1||||Wang^Mei||19850312|F\rOBX|1|NM|^Urea||7"
NOTE = """name,unit,quantity,lot,expiry
Metformin HCl tabs 500mg x 100,box,3,M41,2040-06
GENTAMYCIN INJ 40MG/ML 2ML 10 amps,box,2,G7,2040-01
Zinc sulphate 20 mg tablets,box,5,Z2,2040-09
"""
PICTURES = HERE / "docs" / "_static"
PEOPLE = (
    ("Wang Mei", "王梅", "female", "1967-06-02", "High blood pressure"),
    ("Zaw Zaw", "", "male", "2024-08-10", "Fever"),
    ("Amina Yusuf", "أمينة يوسف", "female", "2002-03-01", "Wound"),
    ("José Quispe Mamani", "", "male", "1985-11-30", "Cough"),
)
SCREENS = {
    "today": "/today",
    "register": "/register",
    "card": "/p/{}/who",
    "check-in": "/p/{}/arrive",
    "visit": "/p/{}/visit",
    "end": "/p/{}/end",
    "coding": "/to-be-coded",
    "vaccines": "/p/{1}/vaccines",
    "give": "/p/{}/give",
    "prescribe": "/p/{}/prescribe",
    "refer": "/refer?for={}",
    "readings": "/p/{}/readings",
    "messages": "/p/{}/messages",
    "takehome": "/p/{}/takehome",
    "operate": "/p/{}/operate",
    "traditional": "/p/{}/traditional",
    "emergency": "/p/{}/emergency",
    "reaction": "/p/{}/reaction",
    "phones": "/phones",
    "medicines": "/medicines",
    "stock": "/stock",
    "rules": "/rules",
    "security": "/security",
    "cold": "/cold",
    "delivery": "/stock/receive",
    "waste": "/waste",
    "cashier": "/cashier",
    "reports": "/reports",
    "outbreaks": "/outbreaks",
    "quality": "/quality",
    "reserves": "/reserves",
    "supervision": "/supervision",
    "tables": "/tables",
    "disputes": "/arbitration",
    "rebates": "/rebates",
    "feedback": "/feedback",
    "trials": "/trials",
    "sums": "/sums",
    "patient": "/p/{}",
}
"""Each picture's page; ``{}`` stands for the first of ``PEOPLE``, and ``{1}`` for the child."""
WEIGHTS = ("74.8", "74.5", "74.0", "73.1", "72.9", "72.4")
TREATMENT = {"Amlodipine 5 mg tablet": 1, "Metformin 500 mg tablet": 2}
"""How often a day."""
LOOPBACK = Config(host="127.0.0.1", port=0, discovery=False)
WORDS, CLERK = testing.PASSPHRASE, "the words for adding laptops"


async def take(window: Browser, name: str) -> None:
    """Save the top of the page, without the empty room below it."""
    await window.run("scrollTo(0, 0)")
    last = "[...document.querySelectorAll('main, footer')].at(-1)"
    end = await window.run(f"return {last}.getBoundingClientRect().bottom")
    screen = Image.open(BytesIO(b64decode(await window.ask("GET", "/screenshot"))))
    screen = screen.crop((0, 0, screen.width, min(screen.height, round(end))))
    small = screen.convert("RGB").quantize(64, Image.Quantize.FASTOCTREE)
    small.save(PICTURES / f"{name}.png", optimize=True)


async def save(window: Browser) -> None:
    """Send the form without aiming at its button, which moves when a check's answer arrives."""
    async with window.next_page():
        await window.run("document.querySelector('.save .go').click()")


async def fill(node: Any) -> None:
    """A morning in a village."""
    for name, other, gender, born, _ in PEOPLE:
        names = tuple(PatientName(text=text) for text in (name, other) if text)
        patient, _ = await node.patients.register(
            Demographics(
                patient=node.patients.new_pseudonym(), names=names, gender=gender, birth_date=born
            )
        )
        if name == "Wang Mei":
            await live(node, patient)
        if name == "Amina Yusuf":
            await node.visits.record(patient, diagnoses=("bad malaria attack",))


async def live(node: Any, patient: bytes) -> None:
    """Half a year of somebody with high blood pressure."""
    allergy = AllergyIntolerance(patient=patient, substance="penicillin", reaction="face swelled")
    await node.patients.add(allergy)
    days, treatment = node.desk.days, []
    for name, times in TREATMENT.items():
        treatment += [MedicationOrder(medicine=name, dose="1", times=times, days=30, lasting=True)]
        amount, first = 30 * times * len(WEIGHTS), days.this_day() - 30 * len(WEIGHTS)
        await node.stock.receive(name, str(amount), day=first)
    for number, weight in enumerate(WEIGHTS):
        day = days.this_day() - 30 * (len(WEIGHTS) - number)
        await node.visits.record(
            patient,
            reasons=("High blood pressure",) if number else ("Headache",),
            diagnoses=() if number else ("High blood pressure", "Type 2 diabetes"),
            upper=str(172 - 6 * number),
            lower=str(104 - 3 * number),
            weight=weight,
            orders=treatment,
            at=days.begins_ms(day),
            next_visit=day + 30,
        )


async def photograph(home: Path) -> None:
    """Check the people in, and take the top of each page."""
    async with (
        open_node(home, passphrase=PASSPHRASE, network=False) as node,
        serve_http(node, 0) as port,
        chromium(home.with_name("browser")) as window,
    ):
        origin = f"http://127.0.0.1:{port}"
        await _query(node, "find.index")
        await window.size(1100, 820)
        await window.go(f"{origin}/signin?to=/today")
        await window.enter("[name=words]", PASSPHRASE)
        handles = []
        for name, *_, reason in PEOPLE:
            await window.go(f"{origin}/find")
            await window.enter("#who", name)
            if await window.count("#found"):
                await window.press(".rows a")
            handles.append((await window.address()).rpartition("/")[2])
            await window.press("a[href$=arrive]")
            if name == "Zaw Zaw":
                await window.run("document.querySelector('[value=\"Breathes fast\"]').click()")
            await window.run(f"document.querySelector('[name=reason]').value = {reason!r}")
            await save(window)
        for name, path in SCREENS.items():
            await window.go(origin + path.format(*handles))
            await take(window, name)
        await window.go(f"{origin}/p/{handles[0]}/visit")
        await window.type("[name=upper]", "136")
        await window.type("[name=lower]", "84")
        await window.run("document.querySelectorAll('[name=give]').forEach(e => e.click())")
        await window.find("#judged > div:nth-of-type(2)")
        await save(window)
        await take(window, "sheet")
        await window.go(f"{origin}/p/{handles[0]}/give")
        await take(window, "later")
        await photograph_note(window, origin, home.with_name("note.csv"))


async def photograph_note(window: Browser, origin: str, file: Path) -> None:
    """The products and packs that are proposed for a delivery note."""
    await asyncio.to_thread(file.write_text, NOTE, encoding="utf-8")
    await window.go(f"{origin}/tables/stock.delivery")
    await window.type("[name=file]", str(file))
    await window.press("#file button")
    await window.find("[data-key^=pack]")
    await take(window, "stock-table")


async def photograph_china(home: Path) -> None:
    """The pages that only a clinic in China has."""
    async with (
        open_node(home, passphrase=PASSPHRASE, network=False) as node,
        serve_http(node, 0) as port,
        chromium(home.with_name("browser")) as window,
    ):
        origin = f"http://127.0.0.1:{port}"
        await window.size(1100, 820)
        await window.go(f"{origin}/signin?to=/programmes")
        await window.enter("[name=words]", PASSPHRASE)
        await window.press(".tiles li:nth-child(2) a")
        await take(window, "programmes")
        await window.press("a[href*='/form/']")
        await take(window, "form")
        await window.go(f"{origin}/register")
        await window.press("[name=language][value=zh]")
        await take(window, "china")


def practice_clinic(folder: Path, country: str) -> Path:
    """The home of a new practice clinic, with its year."""
    home = folder / ("Mu-clinic" if country == "general" else "practice-clinic")
    asked = ["practice", "--one-machine", "--country", country]
    _make(home, build_parser("practice").parse_args(asked))

    async def write() -> None:
        async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
            if country == "general":  # before the year's reports are signed
                await fill(node)
            await write_year(partial(_query, node), home, print, partial(_office, home))

    asyncio.run(write())
    return home


async def first_run(window: Browser, home: Path) -> None:
    """What ``p2pmed start`` shows on a new computer."""
    page = FirstRunPage(FirstRun(home, LOOPBACK, cheap=True))
    async with page.served():
        await window.go(page.address)
        await take(window, "setup")


async def in_step(*nodes: Any) -> None:
    """Wait until all hold the same entries."""
    await testing.until(lambda: len({each.status()["entries"] for each in nodes}) == 1, "in step")
    for node in nodes:
        await node.catch_up()


async def photograph_county() -> None:
    """Take the pages that need several places: two villages, an insurer and their county."""
    async with AsyncExitStack() as stack:
        network = await stack.enter_async_context(testing.local_network())
        window = await stack.enter_async_context(chromium(network.folder / "browser"))
        await window.size(1100, 820)
        await first_run(window, network.folder / "new")
        homes = {
            key: network.home(role, name=name, place=place)
            for key, (name, role, place) in PLACES.items()
        }
        homes["hospital"] = network.home("hospital", name="County hospital", place="shan/county")
        create_issuing_key(homes["office"], network.folder / "authority", WORDS, CLERK)
        nodes = {key: await network.open(home) for key, home in homes.items()}
        it = await court(nodes, in_step, arbiters=0)

        async def go(node: Any, path: str) -> None:
            await it.meet()
            port = await stack.enter_async_context(serve_http(node, 0))
            await window.go(f"http://127.0.0.1:{port}/signin?to={path}")
            await window.enter("[name=words]", WORDS)

        day = it.hospital.desk.days.this_day() + 3
        await it.hospital.appointments.offer(it.clinic.key, "Eye clinic", day, at=(540, 600))
        await go(it.clinic, "/find")
        await window.enter("#who", it.card)
        patient = await window.address()
        for name in ("insurance", "book"):
            await window.go(f"{patient}/{name}")
            await take(window, name)

        member = it.insurer.scheme.show(it.claim).member.hex()
        await it.insurer.fraud.load(f"fact,about,from\ndied,{member},2020-01-01\n")
        await go(it.insurer, "/fraud")
        await window.press("[value=search]")
        await take(window, "fraud")

        question = "Wang fell on her wrist. It is still swollen after six weeks. Ask Thandar."
        asked = await it.clinic.consultations.ask(it.patient, it.hospital.box_key, question)
        await it.meet()
        await it.hospital.consultations.reply(asked.id, "Take a second X-ray of the scaphoid.")
        await go(it.clinic, "/today")
        await window.press("a[href*=inbox]")
        await take(window, "inbox")
        with TemporaryDirectory() as drop:
            (file := Path(drop, "result.hl7")).write_text(UNNUMBERED)
            await it.clinic.intake.hl7((file,), source="laboratory")
        await go(it.clinic, "/incoming")
        await take(window, "incoming")
        await go(it.clinic, "/consult")
        await window.press(".rows .name")
        await window.press("[href^='/teaching/from']")
        await window.type("[name=card]", it.card)
        await window.press("[value=consent]")
        await take(window, "teaching")

        await it.office.found_mesh(name="Shan county")
        await it.north.found_mesh(name="Tam")
        await it.clinic.found_mesh(name="Mu")
        await testing.until(lambda: other_meshes(it.north.inner.replica), "Mu is in sight")
        await it.clinic.consent.grant(it.patient, it.north.box_key)
        await go(it.north, "/find")
        await window.enter("#who", it.card)
        await take(window, "visitor")
        await go(it.north, "/mesh/merge")
        await take(window, "merge")
        for node in nodes.values():
            await report_health(node)
        for name in ("county", "renew"):
            await go(it.office, f"/{name}")
            await take(window, name)

        laptop, opened = network.folder / "laptop", await it.office.laptops.open(CLERK)
        init_home(
            laptop, name="Nam clinic", roles=["clinic"], place="", passphrase=WORDS, config=LOOPBACK
        )
        async with pair(laptop, WORDS, address=opened.addresses[0]):
            await testing.until(lambda: it.office.laptops.show().asking, "the laptop asks")
            await go(it.office, "/laptops")
            await take(window, "laptops")

        await it.office.kits.plan("village,role\nLoi,\nNam,\nNam,pharmacy\nPha,\n")
        await it.office.kits.slips(CLERK)
        await go(it.office, "/kits")
        await take(window, "kits")


async def photograph_staff() -> None:
    """Take the page *Staff* of a clinic with two laptops."""
    async with testing.local_network() as network, chromium(network.folder / "browser") as window:
        homes = (network.home("clinic", name=e, place="shan/mu") for e in ("Mu clinic", "Desk"))
        first, desk = [await network.open(each) for each in homes]
        await network.found_mesh(first, desk, engine="raft")
        await first.facility.admit((await first.facility.applicant()).device)
        await desk.facility.admitted()
        await first.staff.add("Dr Hla", words=WORDS, roles=["prescriber", "administrator"])
        await desk.staff.add("Ma Aye", words=WORDS, roles=["nurse"])
        await testing.until(lambda: first.staff.list().elsewhere, "Ma Aye is known")
        await testing.until(
            lambda: first.staff.list().laptops[0]["has_heard"], "the desk has heard"
        )
        async with serve_http(first, 0) as port:
            await window.size(1100, 820)
            await window.go(f"http://127.0.0.1:{port}/signin?to=/staff")
            await window.enter("[name=words]", WORDS)
            await take(window, "staff")


if __name__ == "__main__":
    chosen = sys.argv[1:] or ["clinic", "county", "staff"]
    if "clinic" in chosen:
        with TemporaryDirectory() as folder:
            asyncio.run(photograph(practice_clinic(Path(folder), "general")))
        with TemporaryDirectory() as folder:
            asyncio.run(photograph_china(practice_clinic(Path(folder), "cn")))
    if "county" in chosen:
        asyncio.run(photograph_county())
    if "staff" in chosen:
        asyncio.run(photograph_staff())
