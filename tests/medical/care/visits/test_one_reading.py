"""A visit that is saved, and a patient who is exported, are read under one audit entry."""

import pytest

from p2pmed.functions.purposes import reads_to
from p2pmed.medical import ClinicVisit, Measurements, MedicationOrder, VisitDiagnosis

ORDER = MedicationOrder(medicine="Paracetamol 500 mg tablet", dose=1, times=3, days=3)


def audits_since(node, first):
    entries = node.desk.logs.entries(node.desk.own_log, first, 2**20)
    return [each for each in entries if each.kind.startswith("audit.")]


async def as_after_a_start(node):
    await node.views.refresh(*node.views.declared())
    node.reader._own_since = node.desk.logs.next_seq(node.desk.own_log)
    return node.reader._own_since


@pytest.mark.parametrize(
    ("sex", "orders", "illness", "purpose"),
    [
        ("male", (ORDER,), "Headache", "TREAT"),
        ("female", (ORDER,), "Headache", "TREAT"),
        ("female", (), "Hypertension", "TREAT"),
        ("male", (), "Hypertension", "HSYSADMIN"),
    ],
)
async def test_a_visit_after_a_check_in_has_one_reading(
    opened_at, monkeypatch, sex, orders, illness, purpose
):
    node = await opened_at("c", ("county", "clinic"), "shan")
    await node.medicines.adopt()
    patient, _ = await node.patients.register(family="Wang", birth_date="1995-01-01", gender=sex)
    await node.visits.record(patient, diagnoses=("Asthma",))
    await node.visits.arrive(patient)
    await node.visits.today(), await node.visits._people([patient])
    first, opened, real = await as_after_a_start(node), [], node.charts._open
    monkeypatch.setattr(node.charts, "_open", lambda who: opened.append(who) or real(who))
    visit = ClinicVisit(
        complaints=("Feels unwell",),
        diagnoses=(VisitDiagnosis(illness),),
        measurements=Measurements(weight=60),
        no_known_allergy=True,
        orders=orders,
    )
    assert len((await node.visits.save(patient, visit)).given) == len(orders)
    assert [node.body(each).purpose for each in audits_since(node, first)] == [purpose]
    assert opened == [patient] or not orders  # a chronic illness's next date reads what was saved


async def test_a_visit_with_a_medicine_has_one_reading_though_no_list_has_shown_her(opened_at):
    node = await opened_at("c", ("county", "clinic"), "shan")
    await node.medicines.adopt()
    patient, _ = await node.patients.register(family="Wang", birth_date="1995-01-01")
    await node.visits.record(patient, diagnoses=("Asthma",))
    first = await as_after_a_start(node)
    node.visits._lists._people.clear()
    assert (await node.visits.save(patient, ClinicVisit(orders=(ORDER,)))).given
    assert [node.body(each).purpose for each in audits_since(node, first)] == ["TREAT"]


async def test_the_new_results_of_today_are_opened_under_one_entry(opened_at):
    node = await opened_at("c", ("county", "clinic"), "shan")
    for name in ("Wang", "Li", "Zhao"):
        patient, _ = await node.patients.register(family=name, birth_date="1995-01-01")
        await node.visits.record(patient, diagnoses=("Asthma",))
        await node.referrals.enter_paper_answer(patient, "Go on.", hospital="Shan hospital")
    first = await as_after_a_start(node)
    for _ in range(2):
        rows, _ = await node.inbox.unseen((), 30)
        assert len(rows) == 3
        assert [node.body(each).purpose for each in audits_since(node, first)] == ["HSYSADMIN"]


async def test_linked_registrations_have_one_row_of_results_and_no_repeated_audit(opened_at):
    node = await opened_at("c", ("county", "clinic"), "shan")
    for name in ("Wang", "Li"):
        pair = []
        for _ in range(2):
            patient, _ = await node.patients.register(family=name, another_person=True)
            await node.visits.record(patient, diagnoses=("Asthma",))
            await node.referrals.enter_paper_answer(patient, "Go on.", hospital="Shan hospital")
            pair.append(patient)
        await node.linking.link(*pair, reason="same-person")
    first = await as_after_a_start(node)
    rows, count = await node.inbox.unseen((), 30)
    assert ([len(each.items) for each in rows], count) == ([2, 2], 2)
    audits = len(audits_since(node, first))
    await node.inbox.unseen((), 30)
    assert len(audits_since(node, first)) == audits


async def test_what_was_only_selected_is_audited_again_when_it_is_shown(opened_at):
    node = await opened_at("c", ("county", "clinic"), "shan")
    patient, _ = await node.patients.register(family="Wang", birth_date="1995-01-01")
    first = await as_after_a_start(node)
    with node.reader.once():
        for why in ("select", "show", "select", "show"):
            with reads_to(why):
                await node.charts._open(patient)
    assert [node.body(e).purpose for e in audits_since(node, first)] == ["HSYSADMIN", "TREAT"]


async def test_an_export_names_each_patient_in_an_entry_of_her_own(
    opened_at, tmp_path, monkeypatch
):
    node, patients = await opened_at("c", ("county", "clinic"), "shan"), []
    for name in ("Wang", "Li", "Zhao"):
        patients.append((await node.patients.register(family=name, birth_date="1995-01-01"))[0])
        await node.visits.record(patients[-1], diagnoses=("Asthma",), note="Rest")
    first, commits, real = await as_after_a_start(node), [], node.submit_drafts
    monkeypatch.setattr(type(node), "submit_drafts", lambda _, e: commits.append(e) or real(e))
    assert (await node.exports.fhir(tmp_path / "out")).resources == 12
    told = [node.reader.notes.opened_in(node.body(e), node.key) for e in audits_since(node, first)]
    assert sorted(told) == [[(each, 4)] for each in sorted(patients)]
    assert len(commits) == 1
