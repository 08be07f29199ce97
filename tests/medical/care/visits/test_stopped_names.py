"""A visit stops the one medicine that its words can mean."""

from datetime import timedelta

import pytest

from p2pmed.errors import Invalid, NotFound
from p2pmed.medical import ClinicVisit, MedicationOrder
from p2pmed.medical.clinic_time import clinic_today

METFORMIN, METOPROLOL = "Metformin 500 mg tablet", "Metoprolol 50 mg tablet"


@pytest.fixture
async def treated(opened_at):
    node = await opened_at("Mu", "clinic", "shan/mu")
    patient, _ = await node.patients.register(family="Wang", birth_date="1972-04-05", gender="male")
    order = MedicationOrder(medicine=METFORMIN, dose=1, times=2, days=30)
    await node.visits.save(patient, ClinicVisit(orders=(order,), takes=(METOPROLOL,)))
    return node, patient


async def taken(node, patient):
    chart = await node.charts._build(await node.charts._open(patient))
    return {each.name for each in chart.medicines.items}


@pytest.mark.parametrize("words", ["Metformin", "metformin 500mg", METFORMIN])
async def test_a_part_of_a_name_stops_the_only_medicine_that_has_it(treated, words):
    node, patient = treated
    saved = await node.visits.save(patient, ClinicVisit(stopped=(words,)))
    assert await taken(node, patient) == {METOPROLOL}
    await node.visits.amend(saved.receipt.id, ClinicVisit(stopped=(words,), note="Nausea"))
    assert await taken(node, patient) == {METOPROLOL}


async def test_a_medicine_that_was_stopped_meanwhile_refuses_no_visit(treated):
    node, patient = treated
    await node.visits.save(patient, ClinicVisit(stopped=(METFORMIN,)))
    await node.visits.save(patient, ClinicVisit(complaints=("Cough",), stopped=(METFORMIN,)))
    assert await taken(node, patient) == {METOPROLOL}


async def test_words_that_mean_none_or_several_are_refused_but_on_an_earlier_day(treated):
    node, patient = treated
    for words, error in (("Met", Invalid), ("Metformin 50", NotFound), ("Digoxin", NotFound)):
        visit = {"complaints": ("Nausea",), "stopped": (words,)}
        with pytest.raises(error, match=words) as refused:
            await node.visits.save(patient, ClinicVisit(**visit))
        assert refused.value.field == "stopped"
        yesterday = clinic_today(node) - timedelta(days=1)
        saved = await node.visits.save(patient, ClinicVisit(**visit, at=yesterday))
        assert any(words in each for each in saved.to_do)
    assert await taken(node, patient) == {METFORMIN, METOPROLOL}
