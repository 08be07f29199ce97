"""The story of the demonstration, scene by scene.

Six processes: three clinics, a pharmacy that also makes and recalls drugs, an insurer, and a county
hospital that appears late. The clinics and the pharmacy form a BFT mesh by themselves. While care
is recorded, one clinic is killed and restarted, another is cut off and goes on alone; a lot is
recalled; one pack is dispensed on both sides of the cut; one treatment is claimed and settled.
Then the county syncs the mesh over the network, and the cut-off clinic's last records by a file.

Every date follows from today. ``report.py`` counts the result.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import secrets
import signal
import subprocess
import sys
import tempfile
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import Any, Final

from p2pmed.cli.demo.day import write_day
from p2pmed.cli.demo.morning import play_morning
from p2pmed.cli.demo.open_village import stay
from p2pmed.cli.demo.report import count_all, describe_failure
from p2pmed.cli.demo.screen import Screen
from p2pmed.cli.demo.stage import Actor
from p2pmed.cli.demo.story import PATIENCE_S, Story, submit, submit_final
from p2pmed.cli.demo.village import Village, village_in
from p2pmed.errors import ConfigError, P2pmedError, counted_noun
from p2pmed.functions.columns import money_text
from p2pmed.medical.countries import GENERAL_COUNTRY
from p2pmed.medical.supply.drugs import expiry_day
from p2pmed.node.home.config import Config
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.sentences import error_sentence, say
from p2pmed.system.processes import die_with_parent, start

PASSPHRASE_WORDS: Final = 3
KILL_AFTER_S: Final = 0.05
"""Into the import of a patient's bundle."""
DARK_S: Final = 1.0
GTIN: Final = "09506000134352"
LOT: Final = "MU-11"
BAD_LOT: Final = "MU-12"
YEAR: Final = timedelta(days=365)
RECORD_SUFFIXES: Final = (".json", ".json.gz")


async def play(
    *,
    records: Path | None,
    patients: int,
    folder: Path | None,
    quiet: bool,
    country: str = GENERAL_COUNTRY,
) -> dict[str, Any]:
    """Play the whole story; the report. Raises ``P2pmedError`` if it cannot begin.

    SIGTERM, a terminal that closes, and the end of whoever started it end it like an interrupt:
    nothing of it is left.
    """
    if (request := die_with_parent()) is not None:
        request()
    if patients < 1:
        raise ConfigError("at least one patient is needed")
    village, playing = village_in(country), asyncio.current_task()
    assert playing is not None
    if sys.platform != "win32":
        for number in (signal.SIGTERM, signal.SIGHUP):
            asyncio.get_running_loop().add_signal_handler(number, playing.cancel)
    with folder_for(folder) as place:
        files = _records(records, patients, place, village)
        return await _play(files, place, village, kept=folder is not None, quiet=quiet)


async def _play(
    files: Sequence[Path], place: Path, village: Village, *, kept: bool, quiet: bool
) -> dict[str, Any]:
    screen = Screen(quiet=quiet)
    passphrase = "-".join(secrets.token_hex(4) for _ in range(PASSPHRASE_WORDS))
    secret = place / "passphrase"
    secret.touch(mode=0o600)
    secret.write_text(passphrase, encoding="ascii")
    story = Story(place, screen, passphrase)
    watching = asyncio.ensure_future(_watch(story))
    failure = ""
    try:
        await _scenes(story, files, village)
    except Exception as error:
        failure = describe_failure(story, error)
    finally:
        watching.cancel()
        await asyncio.gather(watching, return_exceptions=True)
        contradictions = await _contradictions(story)
        await asyncio.gather(*(actor.stop() for actor in story.actors.values()))
        screen.close()
    try:
        report = await count_all(story, contradictions, failure, kept=kept)
    except P2pmedError as error:  # a node that never started has nothing to count
        raise ConfigError(failure or error_sentence(error)) from None
    screen.finish(report, story.steps)
    if report["ok"] and (screen.is_watched or (kept and not quiet)):
        await stay(story, village, until_interrupted=screen.is_watched)
    return report


def _records(source: Path | None, patients: int, folder: Path, village: Village) -> list[Path]:
    """The bundles that the clinics will record: one file per patient."""
    if source is None:
        return write_day(folder / "village-day", patients, village)
    if not source.is_dir():
        raise ConfigError(say("no folder {0}", source), hint="give a folder of FHIR R4 bundles")
    found = sorted(
        path
        for path in source.rglob("*")
        if path.name.endswith(RECORD_SUFFIXES) and path.parent.name == "patients"
    ) or sorted(path for path in source.rglob("*") if path.name.endswith(RECORD_SUFFIXES))
    if not found:
        raise ConfigError(say("no *.json or *.json.gz in {0}", source))
    return found[:patients]


async def _watch(story: Story) -> None:
    """Keep the live table up to date."""
    while True:
        actors = list(story.actors.values())
        await asyncio.gather(*(actor.look() for actor in actors))
        story.screen.show(actors)
        await asyncio.sleep(0.5)


# --- scenes -----------------------------------------------------------------------------------


async def _scenes(story: Story, files: Sequence[Path], village: Village) -> None:
    async with story.scene("a network is made; five nodes enrol and start"):
        await _enrol_all(story, village)
        await asyncio.gather(*(actor.start() for actor in story.actors.values()))
    async with story.scene("the clinics and the pharmacy find each other and form a mesh"):
        await _form_mesh(story)
    async with story.scene("drugs are made, shipped and received"):
        await _supply(story)
    async with story.scene("a nurse's morning: the gate stops a medicine"):
        patient = await play_morning(story["clinic-a"].ask, village, story.screen.say)
    async with story.scene("care is recorded; one clinic is killed, another cut off"):
        await _village_day(story, files)
    async with story.scene("the cut-off clinic is back; all agree"):
        await story["clinic-c"].ask("general.online", on=True)
        story["clinic-c"].note = "running"
        await until(story, all_equal, "the village does not come to agree")
    async with story.scene("a treatment is claimed and settled"):
        await _claim(story, patient, village.currency)
    async with story.scene("the county appears; the last records come by a file"):
        await _county(story, files, village.called("Shan county"))


async def _enrol_all(story: Story, village: Village) -> None:
    story.network = create_network(
        story.folder / "authority",
        village.called("Shan county health"),
        story.passphrase,
        cheap=True,
    )
    for name, roles in (
        ("clinic-a", ("clinic", "hospital")),
        ("clinic-b", ("clinic",)),
        ("clinic-c", ("clinic",)),
        ("pharmacy", ("pharmacy", "manufacturer")),
        ("insurer", ("insurer",)),
        ("county", ("county", "hospital")),
    ):
        await asyncio.to_thread(_enrol, story, name, roles, village)
    del story.actors["county"]  # it appears later


def _enrol(story: Story, name: str, roles: Sequence[str], village: Village) -> None:
    home = story.folder / name
    policy = MeshPolicy(
        auto=name not in ("insurer", "county"),
        size=MESH_SIZE,
        quiet_ms=1_000,
        name=village.called("Mu village"),
        follow=name == "insurer",
    )
    place = "shan" if name == "county" else f"shan/mu/{name}"
    init_home(
        home,
        name=village.called(name),
        roles=roles,
        place=village.called(place),
        passphrase=story.passphrase,
        config=Config(host="127.0.0.1", port=0, loopback=True, mesh=policy),
        cheap=True,
    )
    self_enrol(story.folder / "authority", story.passphrase, home, story.passphrase)
    story.actors[name] = Actor(home, story.passphrase)


async def _form_mesh(story: Story) -> None:
    with contextlib.suppress(TimeoutError):
        await until(story, all_meet, "", seconds=12)
    if not await all_meet(story):
        story.discovery = "typed"
        story.screen.say("multicast is not available here: addresses are typed instead")
        for actor in story.actors.values():
            for other in story.actors.values():
                if other is not actor:
                    await actor.ask("general.dial", address=f"127.0.0.1:{other.port}")
    await until(story, all_in_ledger, "no mesh was formed")
    status = story["clinic-a"].status
    story.screen.say(
        f"{status['ledger_name']}: {status['engine']}, ledger {status['ledger'][:12]}, "
        f"discovery: {status['discovery']}"
    )


async def _supply(story: Story) -> None:
    """Packs for clinic C, of a good lot and of one that will be recalled."""
    pharmacy, clinic = story["pharmacy"], story["clinic-c"]
    expiry = expiry_day(str(date.today() + 2 * YEAR))
    for lot, serials in ((LOT, ["P1", "P2", "P3"]), (BAD_LOT, ["B1", "B2"])):
        fields = {
            "gtin": GTIN,
            "lot": lot,
            "expiry": expiry,
            "serials": serials,
            "maker": f"hex:{pharmacy.device}",
        }
        await submit_final(pharmacy, "drug.commission", fields)
    units = [[GTIN, serial] for serial in ("P1", "P2", "P3", "B1", "B2")]
    shipped = await submit_final(
        pharmacy, "drug.ship", {"units": units, "to": f"hex:{clinic.device}"}
    )
    await submit_final(clinic, "drug.receive", {"shipment": f"hex:{shipped['id']}"})


async def _village_day(story: Story, files: Sequence[Path]) -> None:
    """All clinics write at once; B loses its power, C its cable."""
    shares = [files[number::3] for number in range(3)]
    a, b, c = story["clinic-a"], story["clinic-b"], story["clinic-c"]
    # C keeps some patients for when it is alone, and some for the file at the end.
    alone = shares[2][len(shares[2]) // 3 :]
    last = alone[len(alone) // 2 :]
    writing = [
        asyncio.ensure_future(_record(story, a, shares[0])),
        asyncio.ensure_future(_record_through_kill(story, b, shares[1])),
        asyncio.ensure_future(_record(story, c, shares[2][: len(shares[2]) // 3])),
    ]
    try:
        await writing[2]
        await until(story, lambda _: has(c, pending=0), "clinic C is not final", seconds=60)
        await c.ask("general.online", on=False)
        c.note = "cut off, recording alone"
        story.screen.say("clinic-c is cut off from the others")
        writing[2] = asyncio.ensure_future(_record(story, c, alone[: len(alone) - len(last)]))
        await _both_sides(story)
        await asyncio.gather(*writing)
    finally:
        for task in writing:
            task.cancel()
        await asyncio.gather(*writing, return_exceptions=True)


async def _both_sides(story: Story) -> None:
    """The same pack on both sides of the cut, and a recall that C cannot hear."""
    patient = secrets.token_hex(16)
    pack = {"gtin": GTIN, "serial": "P1"}
    c, a, pharmacy = story["clinic-c"], story["clinic-a"], story["pharmacy"]
    alone = await submit(c, "drug.dispense", pack, patient=patient)
    there = await submit(a, "drug.dispense", pack, patient=patient, wait_s=20)
    story.screen.say(
        f"pack P1 is dispensed at clinic-c ({alone['level']}, {alone['verdict']}) "
        f"and at clinic-a ({there['level']}, {there['verdict']})"
    )
    recall = {"gtin": GTIN, "lot": BAD_LOT, "reason": "contamination"}
    recalled = await submit_final(pharmacy, "drug.recall", recall)
    story.screen.say(f"lot {BAD_LOT} is recalled ({recalled['verdict']})")


async def _record(story: Story, clinic: Actor, files: Sequence[Path]) -> None:
    """One patient after the other: import the bundle, note what the clinic acknowledged."""
    records = patients = 0
    for path in files:
        answer = await clinic.ask("import.fhir", paths=[str(path.absolute())])
        if answer["refused"]:
            refused = answer["refused"][0]
            raise ConfigError(
                say("{0} refused {1}: {2}", clinic.name, refused["file"], refused["why"])
            )
        records, patients = records + answer["records"], patients + answer["patients"]
        await _note_acknowledged(story, clinic)
    if files:
        story.screen.say(
            f"{clinic.name} recorded {counted_noun(records, 'record')} "
            f"of {counted_noun(patients, 'patient')}"
        )


async def _note_acknowledged(story: Story, clinic: Actor) -> None:
    """What the clinic has said is stored must never be missing from here on."""
    own_next = (await clinic.ask("general.status"))["own_next"]
    story.acknowledged[clinic.device] = max(story.acknowledged.get(clinic.device, 0), own_next)


async def _record_through_kill(story: Story, clinic: Actor, files: Sequence[Path]) -> None:
    """Import, kill the process in the middle, start it again, and go on."""
    before = files[: len(files) // 2]
    await _record(story, clinic, before)
    work = asyncio.ensure_future(_record(story, clinic, files[len(before) :]))
    await asyncio.sleep(KILL_AFTER_S)
    await clinic.kill()
    story.kills += 1
    story.screen.say(f"{clinic.name} was killed (SIGKILL) while it wrote")
    with contextlib.suppress(P2pmedError, OSError):
        await work
    await asyncio.sleep(DARK_S)
    await clinic.start()
    await _check_acknowledged(story, clinic)
    story.screen.say(f"{clinic.name} is back with all that it acknowledged, and goes on")
    await _record(story, clinic, files)


async def _check_acknowledged(story: Story, clinic: Actor) -> None:
    status = await clinic.ask("general.status")
    known = story.acknowledged.get(clinic.device, 0)
    if status["own_next"] < known:
        raise ConfigError(say("{0} lost acknowledged records: that is a defect", clinic.name))


async def _claim(story: Story, patient: str, currency: str) -> None:
    """Insurer and hospital agree on a rule; a clinic claims; the insurer settles."""
    insurer, clinic = story["insurer"], story["clinic-a"]
    encounter = await _visit(clinic, patient)
    policy_end = datetime.now(UTC) + YEAR
    product = await submit_final(
        insurer,
        "product.publish",
        {
            "product": "village-basic",
            "version": 1,
            "insurer": f"hex:{insurer.device}",
            "hospital": f"hex:{clinic.device}",
            "conditions": [["too_many", ["<=", ["var", "quantity"], 10]]],
            "allowed": ["min", ["var", "amount"], ["var", "remaining"]],
            "ceiling": 10_000,
            "currency": currency,
            "waiting_days": 0,
        },
    )
    await submit_final(clinic, "product.approve", {"product": f"hex:{product['id']}"})
    policy = await submit_final(
        insurer,
        "policy.issue",
        {
            "product": f"hex:{product['id']}",
            "members": [f"hex:{patient}"],
            "start": 0,
            "end": int(policy_end.timestamp() * 1_000),
        },
    )
    claim = await submit_final(
        clinic,
        "claim.submit",
        {
            "policy": f"hex:{policy['id']}",
            "encounters": [f"hex:{encounter}"],
            "lines": [
                ["consultation", 1, 8_000],
                ["paracetamol", 20, 1_500],
                ["fever-kit", 1, 4_000],
            ],
        },
        patient=patient,
    )
    settled = await insurer.ask("claim.adjudicate", claim=claim["id"], wait_s=PATIENCE_S)
    await until(story, all_equal, "the claim is not settled alike everywhere")
    story.screen.say(
        "the claim is settled alike on all nodes: "
        f"{money_text(settled['allowed'], settled['currency'])} are allowed"
    )


async def _visit(clinic: Actor, patient: str) -> str:
    """Record that the patient comes once more, now; return the encounter's id in hex."""
    encounter = {
        "resourceType": "Encounter",
        "status": "finished",
        "class": {
            "system": "http://terminology.hl7.org/CodeSystem/v3-ActCode",
            "code": "AMB",
        },
        "period": {"start": datetime.now(UTC).isoformat(timespec="seconds")},
    }
    added = await clinic.ask(
        "patient.add", patient=patient, fhir=json.dumps(encounter), wait_s=PATIENCE_S
    )
    return str(added["id"])


async def _county(story: Story, files: Sequence[Path], name: str) -> None:
    clinic = story["clinic-c"]
    share = files[2::3]
    alone = share[len(share) // 3 :]
    await clinic.ask("general.online", on=False)
    clinic.note = "cut off, recording alone"
    await _record(story, clinic, alone[len(alone) - len(alone[len(alone) // 2 :]) :])
    drive = story.folder / "stick.p2pmed"
    await clinic.ask("bundle.export", file=str(drive))
    story.screen.say(f"clinic-c wrote its last records to a file of {drive.stat().st_size} bytes")
    county = Actor(story.folder / "county", story.passphrase)
    story.actors["county"] = county
    await county.start()
    await county.ask("mesh.found", engine="raft", name=name, members=[])
    if story.discovery == "typed":
        for actor in story.mesh:
            await county.ask("general.dial", address=f"127.0.0.1:{actor.port}")
    await county.ask("bundle.import", file=str(drive))
    await _note_acknowledged(story, clinic)
    await until(story, all_anchored, "not everything is anchored at the county")
    await clinic.ask("general.online", on=True)
    clinic.note = "running"
    await until(story, everything_equal, "not every node has everything")


async def _contradictions(story: Story) -> list[dict[str, Any]]:
    """What contradicts, as the county tells it, or a clinic if there is no county."""
    for name in ("county", "clinic-a"):
        actor = story.actors.get(name)
        if actor is not None and actor.runs:
            with contextlib.suppress(P2pmedError, TimeoutError):
                found = await actor.ask("discrepancies.unresolved")
                return list(found["discrepancies"])
    return []


# Where the demonstration keeps its homes: a folder that goes with it, or one that was named. Rule:
# a folder that nobody named is deleted however the demonstration ends. So a small process of its
# own does it, which waits for ours to be gone: it outlives a closed terminal and a SIGKILL.

DELETE: Final = """
import os, shutil, sys, time
sys.stdin.read()  # until nobody has the other end
for _ in range(300):  # nodes that end may still write
    shutil.rmtree(sys.argv[1], ignore_errors=True)
    if not os.path.exists(sys.argv[1]):
        break
    time.sleep(0.1)
"""


@contextmanager
def folder_for(named: Path | None) -> Iterator[Path]:
    """The folder ``named``, which is kept, or a new one for this block.

    Raises ``ConfigError`` if the named one holds anything.
    """
    if named is not None:
        if named.exists() and any(named.iterdir()):
            raise ConfigError(say("{0} is not empty", named), hint="name a new folder")
        named.mkdir(parents=True, exist_ok=True)
        yield named
        return
    folder = Path(tempfile.mkdtemp(prefix="p2pmed-demo-"))
    words = [sys.executable, "-I", "-S", "-c", DELETE, str(folder)]
    with start(words, stdin=subprocess.PIPE, cwd="/", orphan="left", apart=True):
        yield folder


# When a scene of the demonstration is over: asked of the nodes, never assumed.

LOOK_S: Final = 0.25
MESH_SIZE: Final = 4


async def until(
    story: Story,
    done: Callable[[Story], Awaitable[bool]],
    failure: str,
    *,
    seconds: float = PATIENCE_S,
) -> None:
    """Poll the nodes until ``done`` is true, the time is up, or a node has died.

    Raises ``ConfigError`` with ``failure``.
    """
    try:
        async with asyncio.timeout(seconds):
            while not await done(story):
                if any(actor.has_died() for actor in story.actors.values()):
                    raise TimeoutError  # waiting longer would not help
                await asyncio.sleep(LOOK_S)
    except TimeoutError:
        if failure:
            raise ConfigError(
                failure, hint=say("the nodes' logs are in {0}", story.folder)
            ) from None
        raise


async def _statuses(actors: Sequence[Actor]) -> list[dict[str, Any]]:
    return list(await asyncio.gather(*(actor.look() for actor in actors)))


async def all_meet(story: Story) -> bool:
    """Everybody in the village is connected to everybody."""
    statuses = await _statuses(story.mesh)
    return all(status.get("peers", 0) >= MESH_SIZE - 1 for status in statuses)


async def all_in_ledger(story: Story) -> bool:
    """All nodes live in one ledger."""
    statuses = await _statuses(list(story.actors.values()))
    return len({status.get("ledger") for status in statuses}) == 1 and bool(statuses[0]["ledger"])


async def all_equal(story: Story) -> bool:
    """Everybody in the village holds the same, and nothing waits."""
    statuses = await _statuses([*story.mesh, story["insurer"]])
    seen = {(s.get("entries"), s.get("height"), s.get("state_root")) for s in statuses}
    return len(seen) == 1 and all(status.get("pending") == 0 for status in statuses)


async def has(actor: Actor, **wanted: Any) -> bool:
    """The actor's status says what is wanted."""
    status = await actor.look()
    return all(status.get(name) == value for name, value in wanted.items())


async def all_anchored(story: Story) -> bool:
    """The county has ordered all that it was told was written, and has executed the village."""
    county = await story["county"].look()
    if county.get("pending") != 0:
        return False
    wanted = {device: seq for device, seq in story.acknowledged.items() if seq}
    held = (await story["county"].ask("general.logs"))["logs"]
    if any(held.get(device, 0) < seq for device, seq in wanted.items()):
        return False
    anchored = (await story["county"].ask("mesh.villages"))["villages"]
    return bool(anchored) and not any(row["due"] for row in anchored)


async def everything_equal(story: Story) -> bool:
    """The county too has all that the village has, and has executed it."""
    if not await all_equal(story):
        return False
    statuses = await _statuses(list(story.actors.values()))
    return len({status.get("entries") for status in statuses}) == 1 and await all_anchored(story)
