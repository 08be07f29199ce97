"""A laptop that waits, and another clinic of the same name, change nothing of the clinic's."""

import pytest
from leaver_operations import Meddler
from one_clinic import place_of

from p2pmed.errors import Denied
from p2pmed.medical.care.prescriptions.bodies import PrescriptionEnd
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.mesh import membership
from tests.medical.oversight.reports.test_counting import MONTH, person, visit
from tests.medical.record.test_markers import only_here  # noqa: F401

TABLETS = "Paracetamol 500 mg tablet"
waiting_and_namesake = pytest.mark.parametrize("way", ["one place", "invited"])
only_waiting = pytest.mark.parametrize("way", ["one place"])


@pytest.fixture
async def county(opened_at):
    return await opened_at("Shan", "county", "shan")


@pytest.fixture
async def pair(laptops, county, way):
    """The clinic, and a later laptop at its place."""
    clinic = await laptops.open("Mu")
    await clinic.medicines.adopt()
    other = await laptops.open("Mu" if way == "invited" else "Desk", folder="second")
    await laptops.sync(county, clinic, other)
    assert place_of(clinic) == place_of(other)
    return clinic, other


def answers(node, other):
    """Whether the other's work is the node's own, it may decide for it, and has its place."""
    clinic = clinic_of(node.desk)
    return clinic.is_own(other.key), other.key in clinic, clinic.has_place(place_of(other))


def shelf(node):
    return {each.lot: each.quantity for each in node.stockbook.show().lying if each.quantity}


def visits_counted(county):
    return next(row.total for row in county.reports.totals(MONTH).rows if row.row == "visits")


@waiting_and_namesake
async def test_what_is_ours_for_a_laptop_that_waits_is_admitted_and_is_put_out(laptops, pair):
    clinic, other = pair
    assert answers(clinic, other) == answers(other, clinic) == (False, False, True)
    assert [clinic_of(each.desk).is_outsider for each in pair] == [False, True]
    await laptops.admit(clinic, other)
    assert answers(clinic, other) == answers(other, clinic) == (True, True, True)
    await clinic.facility.put_out(other.key)
    await laptops.sync(*pair)
    assert answers(clinic, other) == (True, False, True)
    assert [clinic_of(each.desk).is_outsider for each in pair] == [False, False]


@only_waiting
async def test_what_is_ours_for_a_moved_and_a_replaced_laptop(laptops, county, pair):
    clinic, spare = pair
    moved = await laptops.open("Far", "shan/tam")
    await laptops.sync(clinic, moved)
    assert answers(clinic, moved) == (False, False, False)
    await county.devices.revoke(clinic.key)
    await laptops.sync(county, spare, moved)
    assert answers(spare, clinic) == (True, False, True)
    await laptops.admit(spare, moved)
    assert answers(spare, moved) == (True, True, True)
    assert clinic_of(spare.desk).has_place("shan/tam")


@waiting_and_namesake
async def test_each_report_counts_once_before_and_after_an_admission(laptops, county, pair):
    clinic, other = pair
    for node, names in ((clinic, ("Aye", "Khin")), (other, ("Moe",))):
        for name in names:
            await visit(node, await person(node, name=name), "2025-03-10", "Pneumonia")
        assert (await node.reports.sign(MONTH)).revision == 1
        await laptops.sync(county, *pair)
    assert visits_counted(county) == 3
    first, second = county.reports.totals(MONTH).places
    assert (first.place, first.cells["visits"], second.cells["visits"]) == (place_of(clinic), 2, 1)
    assert not (await clinic.reports.show(MONTH)).needs_revision
    await laptops.admit(clinic, other, county)
    assert visits_counted(county) == 3
    assert (await clinic.reports.sign(MONTH)).revision == 2
    await laptops.sync(county, *pair)
    assert (visits_counted(county), len(county.reports.totals(MONTH).places)) == (3, 1)


@waiting_and_namesake
async def test_it_has_its_own_shelf_and_brings_that_along(laptops, pair):
    clinic, other = pair
    await clinic.stockbook.receive(TABLETS, "10", lot="L1", expiry="2039-01")
    await laptops.sync(*pair)
    assert shelf(other) == {}
    await other.stockbook.receive(TABLETS, "30", lot="L1", expiry="2039-01")
    await other.stockbook.move(TABLETS, "4", "waste", lot="L1", reason="broken")
    with pytest.raises(Denied) as refused:
        await other.stockbook.least(TABLETS, "500")
    assert refused.value.code == "not-admitted"
    await laptops.sync(*pair)
    assert (shelf(clinic), shelf(other)) == ({"L1": 10}, {"L1": 26})
    await laptops.admit(clinic, other)
    assert shelf(clinic) == shelf(other) == {"L1": 36}


@waiting_and_namesake
async def test_neither_its_call_nor_its_entry_cancels_a_prescription(laptops, pair):
    clinic, other = pair
    issued = await clinic.prescriptions.issue(await person(clinic), TABLETS, "1", times=1, days=3)
    await laptops.sync(*pair)
    with pytest.raises(Denied) as refused:
        await other.prescriptions.cancel(issued.receipt.id.hex(), "mistake")
    assert refused.value.code == "not-admitted"
    today = other.desk.days.this_day()
    end = PrescriptionEnd(
        prescription=issued.receipt.id, day=today, cancelled=True, reason="mistake"
    )
    assert (await other.submit(end)).verdict.code == "not_the_party"
    await laptops.sync(*pair)
    assert (await clinic.prescriptions.look_up(issued.receipt.id.hex())).state == "issued"


@only_waiting
async def test_laptops_from_before_the_update_share_until_one_is_refused(laptops, monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(membership, "note_needs_admission", lambda *_: None)
        pair = clinic, other = await laptops.open("Mu"), await laptops.open("Desk")
        await clinic.medicines.adopt()
        await clinic.stockbook.receive(TABLETS, "10", lot="L1", expiry="2039-01")
        await laptops.sync(*pair)
        assert (answers(other, clinic), shelf(other)) == ((True, False, True), {"L1": 10})
        assert [each.device for each in (await clinic.facility.show()).waiting] == [other.key]
        await clinic.facility.refuse(other.key)
        await laptops.sync(*pair)
        assert (answers(other, clinic), shelf(other)) == ((False, False, True), {})
        assert shelf(clinic) == {"L1": 10}


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.usefixtures("only_here")
@waiting_and_namesake
async def test_it_tries_every_operation_and_the_clinic_loses_nothing(
    laptops, county, way, opened_at, tmp_path
):
    """The two meet only after the clinic has run `patient facility`, which admits who waits."""
    clinic = await laptops.open("Mu")
    hospital = await opened_at("Town", "hospital", "shan/town")
    patient = await person(clinic)
    await laptops.sync(county, hospital, clinic)
    other = await laptops.open("Mu" if way == "invited" else "Desk", folder="second")
    pair = clinic, other
    (folder := tmp_path / "files").mkdir()
    meddler = Meddler.about(patient, folder, hospital, other)
    await meddler.furnish(clinic)
    await laptops.sync(county, hospital, *pair)
    assert clinic_of(other.desk).is_outsider
    before = await meddler.steady_at(clinic)
    done = await meddler.try_everything(other)
    await laptops.sync(county, hospital, *pair)
    assert "\n".join(await meddler.lost_at(clinic, before)) == ""
    assert len(done) > 20
