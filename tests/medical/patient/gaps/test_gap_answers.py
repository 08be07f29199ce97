"""One answer ends a gap, and one that stays is shown wherever that place could write."""

import re
import shutil
from contextlib import AsyncExitStack

import pytest

from p2pmed.aio.clock import SystemClock
from p2pmed.app.backup.backup_file import back_up_stopped, restore_home
from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.identity.keys import short_id
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.record.names.duplicates import SEALED_BYTES, MatchEntry
from p2pmed.mesh.gap_answers import GapAnswer, LaterWork
from p2pmed.mesh.seat_changes import MeshLeave
from p2pmed.node.home.restore_gap import write_gaps
from p2pmed.replica.county_sync.questions.answer_server import CountyLookup
from p2pmed.testing.homes import local_network
from tests.node.test_losses import answer, ask, dated, exchange, findings, printed, running, takes
from tests.web.pages.test_two_places import signed_in


class Places:
    def __init__(self, network, stack):
        self.network, self.stack, self.homes = network, stack, {}

    async def start(self, role, place, name=""):
        return await self._run(self.network.home(role, name=name or place[-2:], place=place))

    async def _run(self, home):
        own = await self.stack.enter_async_context(AsyncExitStack())
        node = await own.enter_async_context(running(home))
        self.homes[node.key] = home, own
        return node

    async def restore(self, node):
        home, own = self.homes[node.key]
        await own.aclose()
        back_up_stopped(home, file := home.with_suffix(".backup"))
        shutil.rmtree(home)
        restore_home(file, home)
        file.unlink()
        await write_gaps(node := await self._run(home))
        return node

    async def sync(self, *nodes):
        await exchange(self.network, *nodes)


@pytest.fixture
async def places():
    async with local_network() as network, AsyncExitStack() as stack:
        yield Places(network, stack)


async def people(node, *names):
    return [(await node.patients.register(family=e, birth_date="1975-03-04"))[0] for e in names]


async def cautioned(node, patients):
    found = [await dated(node, each) for each in patients]
    assert all(is_open == bool(gaps) for is_open, gaps in found), "no notice without a caution"
    return [each for each, (is_open, _) in zip(patients, found, strict=True) if is_open]


async def test_a_lone_clinic_is_asked_at_once_and_can_withdraw_its_answer(places):
    every = await people(mu := await places.start("clinic", "shan/mu"), "Lu", "Sai")
    assert "No records are missing because of a lost or restored computer" in await printed(
        mu, "gaps.show"
    )
    mu = await places.restore(mu)

    async def state():
        report = await printed(mu, "reports.show", period=str(clinic_today(mu))[:7])
        return await cautioned(mu, every), "gap_unanswered" in findings(mu), "was lost" in report

    assert await state() == (every, True, True)
    assert not (await mu.reports.show("2020-01")).gaps
    await mu.search.find_people("Lu")
    assert "was lost" not in await printed(mu, "find.index", again=True)
    assert "gaps answer nothing" in await printed(mu, "gaps.show")
    assert "exchange records first" not in await printed(mu, "gaps.show")
    for wrong in ({"later": "patients"}, {"later": "nothing", "patients": every}):
        with pytest.raises(Invalid):
            await mu.gaps.answer(**wrong)
    with pytest.raises(NotFound):
        await mu.gaps.answer("patients", patients=[bytes(16)])
    await mu.gaps.answer("unknown")
    assert await state() == (every, False, True)
    await mu.gaps.answer("nothing")
    assert await state() == ([], False, False)
    assert "may be missing" not in await printed(mu, "patient.list")
    await mu.gaps.withdraw()
    assert await state() == (every, True, True)
    await ask(mu, "gaps.answer", later="patients", patients=[every[0].hex()])
    assert await state() == (every[:1], False, True)
    about_her = len([*mu.desk.about(every[0])])
    assert f"{every[0].hex()[:8]}  Lu" in await printed(mu, "gaps.show")
    assert len([*mu.desk.about(every[0])]) == about_her, "no entry tells that she was named"
    mu = await places.restore(mu)
    assert await state() == (every, True, True), "an answer speaks of one gap"
    await mu.gaps.answer("nothing")
    assert await cautioned(mu, every) == every[:1]
    with pytest.raises(Conflict, match="which period"):
        await mu.gaps.withdraw()
    await mu.gaps.answer("patients", patients=every[1:], gap=(await mu.gaps.show()).gaps[0].gap)
    assert await cautioned(mu, every) == every


async def test_only_her_readers_learn_that_she_was_named(places):
    every = await people(mu := await places.start("clinic", "shan/mu"), "Lu", "Sai", "Noi")
    named, other, told = every
    hospital = await places.start("hospital", "shan/town")
    [stranger] = await people(hospital, "Zaw")
    mu = await places.restore(mu)
    await places.sync(hospital, mu)
    [again] = await people(mu, "Registered anew")
    with pytest.raises(Denied):
        await mu.gaps.answer("patients", patients=[stranger])
    written = [await mu.gaps.answer("patients", patients=[named, told, again])]
    for each in every:  # a later reader, who gets none of her category keys
        await mu.referrals.send(each, "shan/town", reason="Anaemia")
    await places.sync(mu, hospital)
    assert await cautioned(hospital, [*every, stranger]) == [named, told]
    assert await cautioned(mu, [again]) == [again]
    written.append(await mu.charts.asked(named))
    assert not any(e.entry.envelope.refs or named in e.entry.raw for e in written)
    for each in (other, told):
        await answer(mu, each)
        assert await cautioned(mu, every) == [told]
        await takes(mu, each)
        assert [e.kind for e in mu.desk.about(each)].count("patient.asked") == 2
    await places.sync(mu, hospital)
    assert await cautioned(hospital, every) == []


async def test_a_gap_is_on_the_charts_to_which_that_place_could_write_then(places):
    mu, hospital = await places.start("clinic", "shan/mu"), await places.start("hospital", "shan/x")
    every = granted, referred, ended_after, ended_before, later, _ = await people(mu, *"ABCDEF")
    reader = hospital.keys.box_public
    await places.sync(hospital, mu)
    grants = {e: await mu.consent.grant(e, reader) for e in (granted, ended_after, ended_before)}
    await mu.referrals.send(referred, "shan/x", reason="Anaemia")
    await mu.consent.revoke(ended_before, grants[ended_before].id)
    await places.sync(mu, hospital)
    hospital = await places.restore(hospital)
    await mu.consent.revoke(ended_after, grants[ended_after].id)
    for each in (later, ended_before):
        await mu.consent.grant(each, reader)
    await places.sync(hospital, mu)
    assert await cautioned(mu, every) == every[:3]
    assert not (await mu.gaps.show()).gaps
    [gap] = (await hospital.gaps.show()).gaps
    await mu.submit(GapAnswer(bytes.fromhex(gap.gap), LaterWork.NOTHING, (), ()))
    assert await cautioned(mu, every) == every[:3], "another place's word does not count"
    await hospital.gaps.answer("patients", patients=[referred])
    await places.sync(hospital, mu)
    assert await cautioned(mu, every) == [referred]


async def test_a_record_after_a_restore_waits_for_the_registration_in_the_earlier_log(places):
    mu = await places.start("clinic", "shan/mu")
    patient, registered = await mu.patients.register(family="Lu", birth_date="1975-03-04")
    assert not (await answer(mu, patient)).entry.envelope.refs
    assert (await answer(await places.restore(mu), patient)).entry.envelope.refs == (registered.id,)


async def test_of_answers_given_apart_the_more_cautious_counts(places):
    mu, desk = [await places.start("clinic", "shan/mu", name) for name in ("mu", "desk")]
    every, _ = await people(mu, "Lu", "Sai"), await people(desk, "Zaw")
    await places.sync(desk, mu)
    mu = await places.restore(mu)
    await places.sync(mu, desk)
    await mu.gaps.answer("patients", patients=every[:1])
    await desk.gaps.answer("nothing")
    await places.sync(desk, mu)
    assert await cautioned(mu, every) == every[:1]


async def test_under_older_rules_work_ends_her_caution_and_an_index_does_not(places, monkeypatch):
    monkeypatch.setattr(CountyLookup, "knows", lambda *_: False)
    [lu] = await people(mu := await places.start("clinic", "shan/mu"), "Lu")
    mu = await places.restore(mu)
    now = SystemClock.wall_ms
    monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: now(clock) + 60_000)
    index = MatchEntry(scope=bytes(16), epoch=0, sealed=bytes(SEALED_BYTES))
    assert (await mu.submit(index, patient=lu)).verdict.applied
    assert (await dated(mu, lu))[0]
    await mu.visits.record(lu, reasons=["Cough"])
    assert not (await dated(mu, lu))[0]


async def test_the_question_waits_for_the_first_sync_with_a_county(places):
    office, mu = await places.start("county", "shan"), await places.start("clinic", "shan/mu")
    await office.found_mesh()
    await places.sync(office, mu)
    assert "gap_unanswered" not in findings(await places.restore(mu))


async def test_revoking_a_silent_laptop_asks_whether_its_work_is_lost(places, monkeypatch):
    office = await places.start("county", "shan")
    cases = {  # the reason, the answer, whether it is asked for, and whether a gap stays
        "silent": ("superseded", "unknown", True, True),
        "whole": ("superseded", "no", True, False),
        "stolen": ("key_compromised", "no", True, False),
        "retired": ("superseded", "unknown", False, False),
        "store": ("superseded", "no", True, False),
        "spare": ("superseded", "unknown", False, False),
        "spare in use": ("affiliation_ended", "yes", False, True),
    }
    for name in cases:
        laptop = await places.start("clinic", "shan/mu", name)
        if name == "store":  # equipment is work, though its types begin with "device."
            await laptop.equipment.register("Fridge 1", "refrigerator")
        elif "spare" not in name:
            await people(laptop, "Lu")
        if name == "retired":
            await laptop.submit(MeshLeave(epoch=0))
        await places.sync(laptop, office)
    assert not (await ask(office, "general.holds", device="silent"))["may_hold_work"]
    now = SystemClock.wall_ms
    monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: now(clock) + 3 * 86_400_000)
    for name, (reason, lost, *expected) in cases.items():
        is_asked = "Is work lost" in await printed(office, "general.holds", device=name)
        done = await ask(office, "general.revoke", device=name, reason=reason, work_lost=lost)
        assert [is_asked, done["leaves_gap"]] == expected, name
    [gap] = (e for e in (await office.gaps.show()).gaps if e.device.name == "silent")
    await office.gaps.answer("nothing", gap=gap.gap[:8])
    assert len(office.desk.asking.losses_under("shan", 0).gaps) == 1
    totals = await printed(office, "reports.totals", period=str(clinic_today(office))[:7])
    assert "A computer of shan/mu was lost" in totals


async def test_a_device_is_revoked_by_its_listed_number_and_not_with_a_mistyped_answer(places):
    office, mu = await places.start("county", "shan"), await places.start("clinic", "shan/mu")
    await places.sync(mu, office)
    listed = short_id(mu.key)[:9]
    for operation, values in (
        ("general.revoke", {"device": listed, "work_lost": "Yess"}),
        ("gaps.answer", {"later": "none"}),
    ):
        with pytest.raises(Invalid, match="no such choice"):
            await ask(office, operation, **values)
    assert (await ask(office, "general.revoke", device=listed))["device"] == mu.key.hex()


async def test_before_the_first_sync_the_question_says_that_more_may_come_back(places):
    office, mu = await places.start("county", "shan"), await places.start("clinic", "shan/mu")
    await office.found_mesh()
    await people(mu, "Lu")
    await places.sync(office, mu)
    mu = await places.restore(mu)
    assert "exchange records first" in await printed(mu, "gaps.show")
    async with signed_in(mu) as pages:
        assert "exchange records first" in await pages.get("/gaps")
    await mu.gaps.answer("nothing")
    assert "exchange records first" not in await printed(mu, "gaps.show")


async def test_the_nurse_answers_on_a_page(places):
    every = await people(mu := await places.start("clinic", "shan/mu"), "Lu", "Sai")
    mu = await places.restore(mu)
    async with signed_in(mu) as pages:
        assert 'href="/gaps"' in await pages.get("/today")
        gap = re.search(r'name="gap" value="(\w+)"', await pages.get("/gaps"))[1]
        found = (await pages.post("/gaps", gap=gap, who="Sai", find="1"))[2]
        handle = re.search(r'name="add" value="([^"]+)"', found)[1]
        assert f'"named" value="{handle}"' in (await pages.post("/gaps", gap=gap, add=handle))[2]
        await pages.post("/gaps", gap=gap, named=handle, later="patients")
        outdated = (await pages.post("/gaps", gap=gap, seen="0", later="nothing"))[2]
        assert await cautioned(mu, every) == every[1:]
        assert all(each in outdated for each in ("answered meanwhile", "Sai"))
        seen = re.search(r'name="seen" value="(\d+)"', outdated)[1]
        assert 'href="/gaps"' not in await pages.get("/today")
        for later in ("withdraw", "nothing"):
            await pages.post("/gaps", gap=gap, seen=seen, later=later)
            assert await cautioned(mu, every) == (every if later == "withdraw" else [])


async def test_one_save_or_command_ends_a_named_patients_caution_and_betrays_nobody(places):
    mu, hospital = await places.start("clinic", "shan/mu"), await places.start("hospital", "shan/x")
    every = _, unticked, by_command, _ = await people(mu, "Lu", "Sai", "Noi", "Kham")
    await places.sync(hospital, mu)
    for each in every:
        await mu.consent.grant(each, hospital.keys.box_public)
    await (mu := await places.restore(mu)).gaps.answer("patients", patients=every[:3])
    async with signed_in(mu) as pages:
        for name, ticks in (("Lu", {"medicines": "1"}), ("Sai", {}), ("Kham", {})):
            at = f"{await pages.find(name)}/allergy"
            assert (await pages.post(at, none="1", **ticks))[0] == 200
    await places.sync(mu, hospital)
    assert await cautioned(mu, every) == await cautioned(hospital, every) == [unticked, by_command]
    notes = [[mu.body(e) for e in mu.desk.about(p) if e.kind == "patient.asked"] for p in every]
    named, _, _, unnamed = ([(e.about, [at for _, at in e.gaps]) for e in n] for n in notes)
    assert named == unnamed
    await ask(mu, "chart.asked", patient=unticked.hex())
    assert await cautioned(mu, every) == [by_command]
    mu = await places.restore(mu)  # now she has an unanswered gap too
    await ask(mu, "chart.asked", patient=by_command.hex())
    assert not await cautioned(mu, [by_command])
