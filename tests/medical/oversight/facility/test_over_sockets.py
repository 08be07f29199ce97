"""An admission between running nodes, with real ledgers, a restart and a county."""

import json
from functools import partial

import pytest

import p2pmed
from p2pmed.medical import ClinicVisit, MedicationOrder
from p2pmed.testing import PASSPHRASE, local_network

WAIT_S = 60


async def until(node, holds):
    assert await node.desk.changes.until(holds, WAIT_S)


async def admit(host, newcomer):
    await until(newcomer, lambda: newcomer.desk.describe(host.key).name)
    await newcomer.facility.join(host.desk.describe(host.key).name)
    await host.facility.admit((await host.facility.applicant()).device)


async def register(node):
    return (await node.registration.receive(family="Wang", birth_date="1975-03-04")).patient


async def test_invited_laptops_are_one_clinic_also_for_the_county(tmp_path):
    join = partial(p2pmed.join, passphrase=PASSPHRASE, loopback=True)
    invite = partial(p2pmed.invite, tmp_path / "shan", passphrase=PASSPHRASE)
    invite(role="county", place="shan")
    village = invite(role="clinic", place="shan/mu")
    async with join(tmp_path / "east", village) as east:
        await east.medicines.adopt()
        patient = await register(east)
        await east.visits.arrive(patient, reasons=["Pain"])
        async with join(tmp_path / "west", village) as west:
            await admit(east, west)  # and it is switched off before it has answered
        async with join(tmp_path / "west") as west:
            await west.facility.admitted()
            await until(west, lambda: west.opener.grants(patient))
            assert len((await west.visits.today()).waiting) == 1
            daily = MedicationOrder(medicine="Methotrexate 2.5 mg tablet", dose=3, times=1, days=14)
            saved = await west.visits.save(
                patient, ClinicVisit(orders=(daily,), no_known_allergy=True)
            )
            assert saved.held_orders
            async with join(tmp_path / "shan") as county:
                await until(west, lambda: west.desk.readers_at("shan"))
                sent = (await west.referrals.send(patient, "shan", reason="E11")).receipt
                await sent.anchored()
    # The answer reaches the laptop that did not ask, while the other is off.
    async with join(tmp_path / "shan") as county, join(tmp_path / "east") as east:
        potassium = {
            "resourceType": "Observation",
            "status": "final",
            "code": {"text": "Potassium"},
        }
        answer = await county.referrals.return_result(sent.id, json.dumps(potassium).encode())
        await until(east, lambda: east.find(answer.id))
        assert any(
            b"Potassium" in (e.resource or b"") for e in await east.patients.timeline(patient)
        )


@pytest.mark.parametrize("place", ["shan/mu", "shan/outpost"])
async def test_a_laptops_own_ledger_merges_into_the_clinics(place):
    async with local_network() as network:
        homes = network.home("clinic", place="shan/mu"), network.home("clinic", place=place)
        for home in homes:
            async with p2pmed.open_node(home, passphrase=PASSPHRASE, network=False) as alone:
                await alone.found_mesh(engine="raft")
                patient = await register(alone)
        east, west = [await network.open(home) for home in homes]
        await admit(east, west)
        await until(west, lambda: west.ledger == east.ledger)
        await until(east, lambda: east.opener.grants(patient))
        visit = await west.visits.record(patient, diagnoses=["Cough"])
        assert (await visit.receipt.final(timeout=WAIT_S)).verdict.applied
