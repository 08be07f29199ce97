"""Every answer about many patients says in one way whether it is complete, and why not."""

from functools import partial
from inspect import isawaitable

import p2pmed
from p2pmed.medical import ClinicVisit, Incomplete, VisitDiagnosis
from p2pmed.medical.oversight.facility import service
from p2pmed.mesh.successors import succession_refs
from p2pmed.testing import PASSPHRASE, local_clinic

QUESTIONS = {
    "search": lambda node: node.search.find_people("Devi"),
    "records": lambda node: node.search.find_records(code="A15.0"),
    "find": lambda node: node.charts.find(diagnosis="A15"),
    "due": lambda node: node.visits.due(),
    "today": lambda node: node.visits.today(),
    "everybody": lambda node: node.patients.everybody(),
    "referrals": lambda node: node.referrals.overview(),
    "report": lambda node: node.reports.show(),
    "uncounted": lambda node: node.reports.uncounted(),
    "duplicates": lambda node: node.patients.compare(family="Devi", age="40"),
    "takings": lambda node: node.cashier.month(),
    "vaccine day": lambda node: node.vaccines.day(),
    "indicators": lambda node: node.quality.show(),
    "operations": lambda node: node.surgery.overview(),
    "disputes": lambda node: node.disputes.overview(),
    "one or all claims": lambda node: node.scheme.review(),
    # These are not awaited.
    "cash day": lambda node: node.cashier.day(),
    "reactions": lambda node: node.vaccines.events(),
    "erasures": lambda node: node.erasure.overview(),
    "all claims": lambda node: node.claims.show(),
}
TUBERCULOSIS = ClinicVisit(diagnoses=(VisitDiagnosis("Pulmonary tuberculosis", "A15.0"),))


async def reasons_at(node):
    answers = {}
    for name, ask in QUESTIONS.items():
        answer = ask(node)
        answers[name] = await answer if isawaitable(answer) else answer
    assert all(each.is_complete != bool(each.incomplete_because) for each in answers.values())
    return {name: set(each.incomplete_because) for name, each in answers.items()}


async def test_answers_say_that_keys_are_awaited_until_the_patients_have_come(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(service, "MEETING_S", 1)
    join = partial(p2pmed.join, passphrase=PASSPHRASE, loopback=True)
    invite = partial(p2pmed.invite, tmp_path / "shan", passphrase=PASSPHRASE)
    invite(role="county", place="shan")
    village = invite(role="clinic", place="shan/mu")
    async with join(tmp_path / "east", village) as east:
        await east.patients.register(family="Devi")
        assert not any((await reasons_at(east)).values())
        async with join(tmp_path / "west", village) as west:
            assert await west.desk.until(lambda: west.desk.describe(east.key).name, 60)
            await west.facility.join("east")
            assert all(Incomplete.KEYS_AWAITED in e for e in (await reasons_at(west)).values())
            applicant = await east.facility.applicant()
        await east.facility.admit(applicant.device)
        east.sessions.lock()  # so it passes the admission on, and shares no patient
        async with join(tmp_path / "west") as west:
            await west.facility.admitted()
            assert all(Incomplete.KEYS_AWAITED in e for e in (await reasons_at(west)).values())
            assert (await west.search.find_people("Devi")).record_incomplete
            await east.sessions.unlock(PASSPHRASE)
            monkeypatch.undo()
            await west.facility.admitted()
            found = await west.search.find_people("Devi")
            assert [each.name for each in found.patients] == ["Devi"]
            assert Incomplete.NO_ACCESS not in found.incomplete_because
            assert Incomplete.KEYS_AWAITED not in found.incomplete_because


async def test_a_page_and_a_strangers_search_are_incomplete_and_the_clinics_is_not():
    async with local_clinic() as clinic:
        for name in ("Devi", "Rai"):
            patient, _ = await clinic.east.patients.register(family=name)
            await clinic.east.visits.save(patient, TUBERCULOSIS)
        await clinic.settle()
        first = await clinic.east.charts.find(diagnosis="A15", limit=1)
        assert Incomplete.MORE in first.incomplete_because
        last = await clinic.east.charts.find(diagnosis="A15", limit=1, cursor=first.cursor)
        assert Incomplete.MORE not in last.incomplete_because
        assert Incomplete.NO_ACCESS not in last.incomplete_because
        as_json = p2pmed.to_json(first)
        assert (as_json["is_complete"], as_json["incomplete_because"][0]) == (False, "more")
        found = await clinic.hospital.search.find_people("Devi")
        assert not found.patients
        assert Incomplete.NO_ACCESS in found.incomplete_because


async def test_a_spare_is_incomplete_until_somebody_says_that_nothing_was_lost(tmp_path):
    join = partial(p2pmed.join, passphrase=PASSPHRASE, loopback=True, port=0)
    invite = partial(p2pmed.invite, tmp_path / "shan", passphrase=PASSPHRASE)
    invite(role="county", place="shan")
    village = invite(role="clinic", place="shan/mu")

    async def reasons(node):
        return (await node.search.find_people("Devi")).incomplete_because

    async with join(tmp_path / "shan"), join(tmp_path / "east", village) as east:
        await east.sync.anchored()
        words = east.recovery_words
    async with join(tmp_path / "east") as east:
        await east.patients.register(family="Devi")  # she never reaches the county
    async with (
        join(tmp_path / "shan") as county,
        join(tmp_path / "spare", village, recovery_words=words) as spare,
    ):
        await spare.sync.received()
        assert Incomplete.RECORDS_AWAITED in await reasons(spare)
        await county.devices.revoke(east.key, successor=spare.key)
        assert await spare.desk.until(lambda: succession_refs(spare.state(), spare.key), 60)
        assert await spare.desk.until(spare.desk.asking.gaps_due, 60)
        await spare.gaps.answer("unknown")
        assert Incomplete.RECORDS_AWAITED in await reasons(spare)
        await spare.gaps.answer("nothing")
        assert await spare.desk.until(lambda: not spare.desk.awaited_now(), 60)
        assert not await reasons(spare)
