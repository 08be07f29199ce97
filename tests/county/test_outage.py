"""A clinic's work at a seat whose dropped history is out of reach: PostgreSQL is down, and
SeaweedFS hangs.
"""

from __future__ import annotations

import re
from contextlib import asynccontextmanager

import aiohttp
import pytest

pytest.importorskip("obstore", reason="obstore: pip install 'p2pmed[s3]'")

from counties import ask, county_on, eventually, need_postgres
from served_pages import Clinic

from p2pmed.app.web.server import serve_http
from p2pmed.county.local_server import local_server
from p2pmed.errors import OutOfReach
from p2pmed.identity.persons import PersonKeys
from p2pmed.ledger.history import RUN, run_at, run_name
from p2pmed.medical import AllergyIntolerance
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.supply.medicines.allergy_entries import NONE
from p2pmed.testing.homes import PASSPHRASE
from p2pmed.world import Space
from tests.county.test_history import (  # noqa: F401
    _nothing_waits,
    hanging,
    new_seat,
    register,
    start,
    write,
)
from tests.web.pages.test_every_button import walk

NOTICE = 'id="incomplete"'
PATIENT = r'href="(/p/[^"/#?]+)'
AMOXICILLIN = {"medicine": "Amoxicillin 500 mg", "dose": "1", "times": 3, "days": 5}


@asynccontextmanager
async def pages_of(seat):
    async with (
        serve_http(seat, 0) as port,
        aiohttp.ClientSession(
            origin := f"http://127.0.0.1:{port}", cookie_jar=aiohttp.CookieJar(unsafe=True)
        ) as client,
    ):
        clinic = Clinic(seat, client, origin)
        await clinic.post("/signin", person="keeper", words=PASSPHRASE, to="/find")
        yield clinic


async def registered(seat, name: str) -> dict:
    family, given = name.split()
    return await ask(
        seat, "patient.register", family=family, given=[given], birth_date="1980-02-03"
    )


def place_of(seat, entry: bytes) -> bytes:
    return seat.desk.disk.get(Space.ENTRY_ID, entry)


def is_dropped(seat, entry: bytes) -> bool:
    return seat.desk.disk.near.get(Space.ENTRY, place_of(seat, entry)) is None


async def village_of(county, seat):
    home = county.network.home("clinic", name="Mu", place="county/mu")
    mu = await county.open(home, [seat.port])
    await mu.found_mesh(name="Mu")
    await mu.medicines.adopt()
    return mu


async def old_patient(node) -> tuple[bytes, bytes]:
    """Renamed, allergic and overdue."""
    patient = bytes.fromhex((await registered(node, "Wang Lan"))["patient"])
    await ask(node, "patient.correct", patient=patient.hex(), family="Li", given=["Mei"])
    allergy = await node.patients.add(AllergyIntolerance(patient=patient, substance="penicillin"))
    days = node.desk.days
    then = {"at": days.begins_ms(days.this_day() - 40), "next_visit": days.this_day() - 12}
    await node.visits.record(patient, diagnoses=("Diabetes",), upper="138", lower="84", **then)
    return patient, allergy.id


async def grown_old(node, seat) -> bytes:
    """Write about somebody else until all before has left the window; the first such record."""
    first, *_, last = await write(node, await register(node), RUN + 2)
    await (last.final if node is seat else last.anchored)(timeout=60)
    place = place_of(seat, first.id)
    await eventually(lambda: run_at(seat.desk.disk.near, run_name(Space.ENTRY, place)), "old")
    return first.id


async def prescribed(node, patient: bytes) -> bytes:
    issued = await node.prescriptions.issue(patient, "Amlodipine 5 mg", "1", times=1, days=30)
    return issued.receipt.id


async def opened_to(seat, mu, patient: bytes) -> None:
    await mu.consent.grant(patient, seat.box_key)
    await eventually(lambda: seat.opener.grants(patient), "the grant")


async def check_pages(clinic: Clinic, *, is_pressing: bool) -> None:
    """Every page opens and says what it lacks; only files, which cannot say it, are refused."""
    listed = await clinic.get("/today")
    pages = {path: await clinic.get(path) for path in re.findall(PATIENT, listed)}
    [old] = [path for path, page in pages.items() if NOTICE in page]
    assert "Mei Li" in (page := pages.pop(old))
    assert "No allergy known" not in page
    assert "Known medicines (may be incomplete)" in page
    for answer in ({"none": "1"}, {"to": "Ibuprofen"}):
        assert (await clinic.post(f"{old}/allergy", **answer))[:2] == (200, old)
    assert "ibuprofen" in (await clinic.get(old)).casefold()
    assert ["Hua Zhao" in page for page in pages.values()] == [True]
    status, at, _ = await clinic.post("/register", name="Khin Oo", sex="male", years="37")
    assert (status, at[:3]) == (200, "/p/")
    wrong, _ = await walk(clinic, [old, "/today"], is_pressing=is_pressing)
    assert wrong
    is_file = re.compile(r"(&as|/fhir\?period|/template\.\w+): 400").search
    assert [each for each in wrong if not is_file(each)] == []


async def check_nothing_vital_is_refused(seat, who: str) -> None:
    day = clinic_today(seat).isoformat()
    await ask(seat, "messages.stop", patient=who)
    await ask(seat, "refer.send", patient=who, to="county/mu", reason="E11")
    await ask(seat, "episodes.birth", mother=who, day=day, sex="female")
    await ask(seat, "patient.correct", patient=who, died=day)
    await ask(seat, "episodes.death", patient=who, cause="Cholera")


@pytest.mark.lengthy
@pytest.mark.parametrize("were_lists_made", [False, True])
async def test_new_work_goes_on_and_what_lacks_records_says_so(
    access, seaweed, tmp_path, were_lists_made
):
    """The record is first opened here in the outage. Nothing derived from it stays incomplete."""
    need_postgres()
    async with local_server() as server, county_on(server.url()) as county:
        seat, home = await new_seat(county, access)
        await seat.medicines.adopt()
        await seat.search.begin()
        mu = await village_of(county, seat)
        old, allergy = await old_patient(mu)
        await grown_old(mu, seat)
        assert is_dropped(seat, allergy)
        who = old.hex()
        if were_lists_made:
            await seat.visits.today()
            await seat.search._patients(name="Li Mei")
        port = seat.port
        await county.close(seat)
        await server.stop(crash=True)
        async with hanging(seaweed.pid):
            seat = await start(county, home, port=port)
            await opened_to(seat, mu, old)
            await mu.patients.add(AllergyIntolerance(patient=old, substance=NONE))
            takes = await mu.visits.record(old, takes=("Amlodipine 5 mg, 1 a day",))
            await eventually(lambda: place_of(seat, takes.receipt.id), "the village's visit")
            namesake = await registered(seat, "Li Mei")
            assert [each["patient"] for each in namesake["alike"]] == [who]
            new = (await registered(seat, "Zhao Hua"))["patient"]
            for patient in (who, new):
                await ask(seat, "visits.arrive", patient=patient)
            day = await ask(seat, "visits.today")
            assert {each["patient"] for each in day["waiting"]} == {who, new}
            assert day["out_of_reach"]

            assert (await seat.visits.record(old, reasons=("Cough",))).record_incomplete
            assert (await ask(seat, "visits.record", patient=who, note="better"))["out_of_reach"]
            issued = await ask(seat, "prescription.issue", patient=who, **AMOXICILLIN)
            whole = await ask(seat, "prescription.issue", patient=new, **AMOXICILLIN)
            assert issued["record_incomplete"]
            assert set(issued["checked"]) < set(whole["checked"])
            assert set(issued["unchecked"]) - set(whole["unchecked"])
            chart = await ask(seat, "chart.show", patient=who)
            assert (chart["name"], chart["must_not_have"]["state"]) == ("Mei Li", "closed")
            assert "nobody has asked" not in str(issued)
            card = await ask(seat, "vaccines.show", patient=who)
            assert not {"due", "late"} & {each["stand"] for each in card["lines"]}

            # What would store or send a result of the whole record, or cannot say what it lacks.
            with pytest.raises(OutOfReach):
                await ask(seat, "vaccines.give", patient=who, vaccine="td", lot="L1")
            with pytest.raises(OutOfReach):
                await ask(seat, "export.fhir", folder=str(tmp_path / "all"))
            with pytest.raises(OutOfReach):
                await seat.charts.read(old)

            await seat.visits.arrive(old)
            async with pages_of(seat) as clinic:
                await check_pages(clinic, is_pressing=not were_lists_made)
            if were_lists_made:  # else the buttons have recorded these already
                await check_nothing_vital_is_refused(seat, who)

        await server.start()
        await eventually(lambda: not is_dropped(seat, allergy), "back on the disk")
        assert "out_of_reach" not in await ask(seat, "visits.today")
        assert any(e.day < seat.desk.days.this_day() for e in await seat.visits._agenda.of(old))
        chart = await ask(seat, "chart.show", patient=who)
        assert (chart["missing"], chart["must_not_have"]["state"]) == (0, "conflict")
        assert seat.inner.shell.lives.number == 1


@pytest.mark.lengthy
async def test_a_seat_keeps_its_own_part_so_that_its_work_is_whole(access, seaweed):
    """Its own patient, one opened to it before the village wrote, and one opened after the drop.

    An erasure then finds the keys of what came back.
    """
    need_postgres()
    async with local_server() as server, county_on(server.url()) as county:
        seat, home = await new_seat(county, access)
        await seat.medicines.adopt()
        mu = await village_of(county, seat)
        (own, _), (early, _), (late, allergy) = [await old_patient(e) for e in (seat, mu, mu)]
        await opened_to(seat, mu, early)
        sheets = [await prescribed(*each) for each in ((seat, own), (mu, early), (mu, late))]
        await mu.visits.record(early, reasons=("Cough",))
        assert not is_dropped(seat, await grown_old(seat, seat))
        assert is_dropped(seat, stranger := await grown_old(mu, seat))
        assert is_dropped(seat, allergy)
        assert is_dropped(seat, sheets[2])
        await opened_to(seat, mu, late)
        await eventually(lambda: not any(is_dropped(seat, e) for e in (allergy, *sheets)), "back")
        assert is_dropped(seat, stranger)

        port = seat.port
        await county.close(seat)
        await server.stop(crash=True)
        async with hanging(seaweed.pid):
            seat = await start(county, home, port=port)
            for patient, sheet in zip((own, early, late), sheets, strict=True):
                chart = await seat.charts.read(patient)
                assert not chart.is_partial
                assert [each.name for each in chart.must_not_have.items] == ["penicillin"]
                assert len(chart.medicines.items) == 1
                for operation, values in {
                    "prescription.show": {"prescription": sheet.hex()},
                    "vaccines.give": {"patient": patient.hex(), "vaccine": "td", "lot": "L1"},
                    "messages.stop": {"patient": patient.hex()},
                }.items():
                    assert "out_of_reach" not in await ask(seat, operation, **values)
            await ask(seat, "prescription.give", prescription=sheets[0].hex())
            assert "out_of_reach" not in await ask(seat, "visits.today")
        await server.start()

        key = seat.find(allergy).loose
        staff = [PersonKeys.generate(mu.inner.world.entropy) for _ in range(2)]
        await mu.erasure.shred(late, (), reason=ShredReason.WRONG_PATIENT, staff=staff)
        await eventually(lambda: not seat.find(allergy).loose, "erased")
        await county.close(seat)
        assert key
        assert not any(key in path.read_bytes() for path in home.glob("node.db*"))
