"""A recall goes by substance and lot, whatever a place calls the product."""

import pytest

from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.supply.medicines.gate import Against

LISTED, LOT = "Metformin 500 mg tablet", "20260701"


@pytest.fixture
async def recalled(opened_at, meet):
    """Stocks and gives a medicine at a village; then the county recalls its own metformin."""
    county, mu = await opened_at("c", "county", "shan"), await opened_at("Mu")
    for node in (county, mu):
        await node.medicines.adopt()

    async def recall(name):
        who = Demographics(
            patient=mu.patients.new_pseudonym(), names=(PatientName(text="Mo"),), birth_date="1970"
        )
        patient, _ = await mu.patients.register(who)
        await mu.stock.item("own-code", name, unit="tablet")
        await mu.stock.receive("own-code", "100", lot=LOT, expiry="2099-03")
        await mu.medicines.give(patient, "own-code", "1", times=1, days=5, happened=True)
        await meet(mu, county)
        receipt = await county.medicines.recall(LISTED, LOT, "contamination")
        await meet(mu, county)
        return mu, patient, receipt

    recall.county = county
    return recall


async def to_call(node):
    return [each.patient for each in (await node.drugs.patients(LISTED, LOT)).patients]


@pytest.mark.parametrize("name", ["Metformin hydrochloride 0.5 g", "盐酸二甲双胍片 0.5g"])
async def test_another_name_of_the_substance_is_stopped_and_its_patients_listed(
    recalled, meet, name
):
    mu, patient, receipt = await recalled(name)
    assert [each.set_aside for each in mu.stock.show().lying] == ["recalled"]
    assert (await to_call(mu), receipt.request_notes.no_match) == ([patient], "")
    with pytest.raises(Against, match="recalled"):
        await mu.medicines.give(patient, "own-code", "1", times=1, days=5)
    await recalled.county.medicines.recall(LISTED, LOT, "mistake", lifted=True)
    await meet(mu, recalled.county)
    assert [each.set_aside for each in mu.stock.show().lying] == [""]


@pytest.mark.parametrize(
    ("name", "is_asked"),
    [("Zinc 20 mg", False), ("Xyzzol 500 mg", True), ("Metformin + amlodipine", True)],
)
async def test_the_number_alone_stops_nothing_and_only_a_doubt_asks(recalled, name, is_asked):
    mu, patient, receipt = await recalled(name)
    assert ([each.set_aside for each in mu.stock.show().lying], await to_call(mu)) == ([""], [])
    assert "has no lot" in receipt.request_notes.no_match
    checked = await mu.medicines.check(patient, "own-code", "1", times=1, days=5)
    assert ("Is it this one?" in str(checked.against)) == is_asked
