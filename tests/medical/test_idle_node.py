"""An idle node loads no code that it does not need, and still does all its work by itself."""

import asyncio
import subprocess
import sys

import pytest

import p2pmed
from p2pmed.functions.hooks import load
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.supply.stockbook.current_shelf import UNBOOKED
from p2pmed.medical.supply.stockbook.undeducted_medicines import RECORDED, times_by_item
from p2pmed.node.functions import all_functions
from p2pmed.testing import PASSPHRASE, local_network
from p2pmed.testing.homes import until

CONFIG = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
GTIN = "09506000134352"
ZINC = "Zinc 20 mg tablet"

MESH = """
import asyncio, sys, p2pmed

async def main(first, second):
    async with p2pmed.join(first, loopback=True), p2pmed.join(second, loopback=True) as other:
        await (await other.topic("news").publish(b"hello")).final(timeout=60)

asyncio.run(main(*sys.argv[1:]))
print(*sys.modules)
"""
CLINIC = """
import asyncio, sys, p2pmed
from p2pmed.medical.runtime.views import service as views
from p2pmed.medical.supply.medicines.views import RECALLED
from p2pmed.medical.insurance.cashier.views import ISSUED
from p2pmed.node.home import drive_watch

async def main(home, passphrase):
    views.LOOK_S = drive_watch.LOOK_S = 0.01
    drive_watch.mounted_drives = list
    config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
    async with p2pmed.open_node(home, passphrase=passphrase, config=config) as node:
        while not {RECALLED, ISSUED} <= node.views._kept.keys():  # views of the state are kept up
            await asyncio.sleep(0.01)

asyncio.run(main(*sys.argv[1:]))
print(*sys.modules)
"""
NEEDLESS_IN_ANY = {
    "p2pmed.consensus.raft.engine",
    "p2pmed.mesh.machines.groups",
    "p2pmed.node.admin.meshes",
    "p2pmed.app.backup.daily_backup",
    "p2pmed.node.home.repair",
    "p2pmed.node.machines.binding",
    "p2pmed.storage.rescue",
}
NEEDLESS_IN_A_CLINIC = {
    "cryptography.hazmat.backends.openssl",
    "p2pmed.functions.sheet_tables",
    "p2pmed.medical.care.messages.resources",
    "p2pmed.medical.catalogue.suggestions",
    "p2pmed.medical.exchange.intake.store",
    "p2pmed.medical.exchange.province.service",
    "p2pmed.medical.oversight.reports.facts",
    "p2pmed.medical.patient.chart.pregnancy",
    "p2pmed.medical.patient.search.patient_lookup",
    "p2pmed.medical.public_health.feedback.service",
    "p2pmed.medical.public_health.reactions.service",
    "p2pmed.medical.record.names.anonymiser",
    "p2pmed.medical.supply.drugs.service",
    "p2pmed.medical.supply.medicines.checks",
    "p2pmed.medical.supply.medicines.service",
}


def loaded_by(program, *arguments):
    command = [sys.executable, "-c", program, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    return set(done.stdout.split())


async def test_a_mesh_without_medicine_loads_no_second_openssl(tmp_path):
    """Only making a home needs it."""
    first, second = tmp_path / "first", tmp_path / "second"
    invitation = p2pmed.invite(first)
    async with p2pmed.join(first, loopback=True), p2pmed.join(second, invitation, loopback=True):
        pass
    loaded = loaded_by(MESH, first, second)
    assert not loaded & {"cryptography", *NEEDLESS_IN_ANY}


async def test_a_clinic_loads_no_service_for_its_background_tasks():
    async with local_network() as network:
        loaded = loaded_by(CLINIC, network.home("clinic"), PASSPHRASE)
    assert not loaded & (NEEDLESS_IN_ANY | NEEDLESS_IN_A_CLINIC)


def test_the_vault_loads_no_ledger():
    program = "import sys, p2pmed.medical.runtime.vault.program\nprint(*sys.modules)"
    assert not [e for e in loaded_by(program) if e.startswith(("p2pmed.ledger", "p2pmed.mesh"))]


def test_each_function_says_whether_a_view_of_it_follows_the_state():
    for each in all_functions():
        assert each.has_state_views == any(load(name).state for name in each.views), each.service


@pytest.fixture
async def home():
    async with local_network() as network:
        yield network.home("clinic")


async def patient_at(node):
    patient, names = node.patients.new_pseudonym(), (PatientName(text="Mo"),)
    await node.patients.register(Demographics(patient=patient, names=names, birth_date="1970"))
    return patient


def next_day(node, monkeypatch):
    tomorrow = node.desk.days.this_day() + 1
    monkeypatch.setattr(type(node.desk.days), "this_day", lambda _: tomorrow)


async def test_a_held_back_pack_is_written_after_a_restart(home, monkeypatch):
    async with p2pmed.open_node(home, passphrase=PASSPHRASE, network=False) as node:
        await node.drugs.commission(GTIN, "L1", "2099-12-31", count=1, prefix="A")
        pack = f"(01){GTIN}(21)A0001"
        await node.visits.record(await patient_at(node), gives=("Zinc",), packs=(pack,))
        assert node.desk.held_back.entries()
        next_day(node, monkeypatch)
    async with p2pmed.open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        await until(lambda: not node.desk.held_back.entries(), "its release", seconds=60)
        assert "drug.dispense" in [e.kind for e in node.desk.logs.entries(node.desk.own_log, 0, 99)]


async def test_loose_goods_are_booked_and_noted_after_a_restart(home, monkeypatch):
    async with p2pmed.open_node(home, passphrase=PASSPHRASE, network=False) as node:
        await node.medicines.adopt()
        await node.stock.receive(ZINC, "500")
        patient, disk, today = await patient_at(node), node.desk.disk, node.desk.days.this_day()
        await node.medicines.give(patient, ZINC, quantity=10, happened=True)
        await node.medicines.give(await patient_at(node), ZINC, happened=True)
        noted = times_by_item(node.desk, today, today)
        assert (noted.total(), len(UNBOOKED.first(disk, 9))) == (1, 1)
        for key, _ in RECORDED.first(disk, 9):  # as if another computer had given it
            RECORDED.put(disk, key, None)
        await node.desk.flush()
        next_day(node, monkeypatch)
    async with p2pmed.open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        await until(lambda: times_by_item(node.desk, today, today) == noted, "a note", seconds=60)
        assert not UNBOOKED.first(node.desk.disk, 1)


async def test_erasures_are_looked_for_only_after_a_change(home, monkeypatch):
    ticks, looks = [], []

    async def tick(_):
        ticks.append(await asyncio.sleep(0))

    async def look():
        looks.append(node.desk.changes.count)

    async with p2pmed.open_node(home, passphrase=PASSPHRASE, network=False) as node:
        monkeypatch.setattr("p2pmed.medical.runtime.views.service.next_tick", tick)
        monkeypatch.setattr("p2pmed.medical.runtime.views.service.FIRST_ROUND", 0)
        monkeypatch.setattr(node.views, "finish_erasures", look)
        keeping = asyncio.create_task(node.views.keep())
        await until(lambda: looks, "a look")
        for _ in range(100):
            await asyncio.sleep(0)
        assert len(ticks) == len(looks) == len(set(looks)), "it sleeps until something changes"
        node.desk.changes.announce()
        changed = node.desk.changes.count
        await until(lambda: looks[-1] >= changed, "another look")
        keeping.cancel()


def test_roles_and_links_of_pages_load_no_service():
    program = (
        "import sys\n"
        "from p2pmed.node.roles import allowed\n"
        "from p2pmed.app.web.pages.commands import linked\n"
        "assert 'nurse' in allowed('visits.save') and 'nurse' not in allowed('no.such')\n"
        "assert '<code' in linked('type `p2pmed run`', str)\n"
        "print(*sys.modules)\n"
    )
    assert not [each for each in loaded_by(program) if each.endswith(".visits.service")]
