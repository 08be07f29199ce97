"""An admission between running nodes, with real ledgers, a restart and a county."""

import json
from functools import partial

import pytest
from county_laptops import CLERK, ON_LOOPBACK, county_laptops_of
from homes import PASSPHRASE as KIT_WORDS
from one_clinic import Laptops
from served_pages import pages_of

import p2pmed
from p2pmed.app.provisioning.kits.answers import shown
from p2pmed.functions.answers import plain
from p2pmed.medical import ClinicVisit, MedicationOrder
from p2pmed.mesh.colleagues import stays_after
from p2pmed.mesh.lost_work import stolen_since
from p2pmed.testing import PASSPHRASE, local_network

WAIT_S = 60


async def until(node, holds):
    assert await node.desk.changes.until(holds, WAIT_S)


def problems_of(county):
    return {each.code for place in county.findings.places() for each in place.problems}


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


async def test_two_laptops_from_one_kit_are_no_misuse_once_one_has_admitted_the_other(
    opened_at, meet, care_authority, tmp_path
):
    async with county_laptops_of("kit", opened_at, meet, care_authority, tmp_path) as laptops:
        kits, homes = laptops.county.kits, (tmp_path / "east", tmp_path / "west")
        await kits.plan("village,name\nmu,Mu\n")
        drives = [tmp_path / f"drive of {home.name}" for home in homes]
        slips = [(await kits.make(drive, CLERK)).slips[0] for drive in drives]
        for home, drive, slip in zip(homes, drives, slips, strict=True):
            await p2pmed.start_from_kit(
                home,
                drive,
                slip.code,
                person="Aye",
                passphrase=KIT_WORDS,
                config=ON_LOOPBACK,
                cheap=True,
            )
        opened = partial(p2pmed.open_node, passphrase=KIT_WORDS)
        async with opened(homes[0]) as east, opened(homes[1]) as west:
            for each in (east, west):
                await each.sessions.unlock(KIT_WORDS)
            await laptops.sync(east, west, laptops.county)
            assert (await kits.show("Mu")).state == "used-twice"
            assert "kit_used_twice" in problems_of(laptops.county)
            await Laptops.admit(laptops, east, west, laptops.county)
            assert (await kits.show("Mu")).state == "in-use"
            assert "kit_used_twice" not in problems_of(laptops.county)
            assert "If you revoke this kit:" in shown(plain(await kits.show("Mu")))
            with pytest.raises(p2pmed.Conflict, match="needs no new kit"):
                await kits.replacement("Mu", CLERK)
            await revoke_on_the_page(laptops.county, east, stays=west)


async def revoke_on_the_page(county, lost, *, stays):
    shorts = {each.device: each.short for each in (await county.kits.show("Mu")).laptops}
    form = {"name": "Mu", "laptop": shorts[lost.key], f"stays-{shorts[stays.key]}": "on"}
    async with pages_of(county, KIT_WORDS) as pages:
        assert 'name="since"' in (await pages.post("/kits", act="ask", name="Mu"))[2]
        page = (await pages.post("/kits", act="laptop", name="Mu", laptop=shorts[lost.key]))[2]
        assert "nothing is revoked yet" in page.lower()
        page = (await pages.post("/kits", act="laptop", since="2091-01-01T08:00", **form))[2]
        assert "still to come" in page
        page = (await pages.post("/kits", act="laptop", since="2024-03-01T18:00", **form))[2]
    assert ("is blocked" in page, "No longer in the clinic" in page) == (True, False)
    assert stays_after(county.state(), stays.key, lost.key)
    assert county.desk.days.clock_ms(19_783, 18 * 60) == stolen_since(county.state(), lost.key)


async def test_a_laptop_can_search_as_soon_as_it_is_admitted(tmp_path):
    join = partial(p2pmed.join, passphrase=PASSPHRASE, loopback=True)
    p2pmed.invite(tmp_path / "shan", role="county", place="shan", passphrase=PASSPHRASE)
    village = p2pmed.invite(
        tmp_path / "shan", role="clinic", place="shan/mu", passphrase=PASSPHRASE
    )
    async with join(tmp_path / "east", village) as east, join(tmp_path / "west", village) as west:
        patient = await register(east)
        await east.search._patients(name="Wang")
        await admit(east, west)
        await west.facility.admitted()
        await until(west, lambda: west.opener.grants(patient))
        assert [e.patient for e in (await west.search._patients(name="Wang")).patients] == [patient]
