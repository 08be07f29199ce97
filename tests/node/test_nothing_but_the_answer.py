"""What a village writes about another place's prescription, pack or patient brings no log of it."""

from __future__ import annotations

import json

import pytest

from p2pmed.errors import Conflict, Invalid
from p2pmed.medical.patient.linking import service as linking
from p2pmed.medical.record.access import visitor_records
from p2pmed.medical.record.cards import fallback_number
from p2pmed.mesh.county_requests import COUNTY_REQUEST
from p2pmed.replica.components import make_kept_answers
from p2pmed.replica.county_sync.questions.question_carrier import Questions
from p2pmed.replica.county_sync.whole_logs import shared_logs
from p2pmed.testing import until
from tests.node import test_own_part
from tests.node.test_county_model import ask
from tests.node.test_own_part import GTIN, allergy, enrolled, knows
from tests.node.test_shown_things import by_drive, by_line, prescribed
from tests.web.pages.test_two_places import signed_in

county = test_own_part.county


@pytest.fixture(autouse=True)
def _quick(monkeypatch):
    monkeypatch.setattr(shared_logs, "ANNOUNCE_MS", 5)
    monkeypatch.setattr(linking, "LOOK_S", 0.05)


async def has_no_log_of(county, node, other):
    """Also after something that the county wrote later has come."""
    later = await county.office.vaccines.publish(since=0)
    await county.comes([node], [node], lambda: node.find(later.receipt.id))
    own = node.desk.logs.of_kinds(
        log := node.desk.own_log, 0, node.desk.logs.next_seq(log), [COUNTY_REQUEST]
    )
    return not node.desk.logs.of_author(other.key) and not list(own)


async def test_a_hold_reaches_the_prescriber_and_brings_no_log_back(county):
    mu, pha = await county.villages("mu", "pha")
    sheet = await prescribed(mu, (await enrolled(mu)).patient)
    await county.comes([mu], [pha], lambda: county.office.find(sheet.receipt.id))
    await county.comes([], [pha], lambda: "shan/mu" in pha.desk.places())
    await pha.prescriptions.look_up(sheet.code)
    await county.comes([pha], [pha], lambda: True)
    held = await ask(pha, "prescription.hold", prescription=sheet.code, wait_s=30)
    assert held["verdict"] == "applied"
    [line] = (await pha.prescriptions.listed()).prescriptions
    assert line.prescription == sheet.receipt.id
    await county.comes([pha], [mu], lambda: mu.find(bytes.fromhex(held["id"])))
    assert (await ask(mu, "prescription.show", prescription=sheet.code))["state"] == "held"
    assert await has_no_log_of(county, pha, mu)
    after_a_start = make_kept_answers(pha.inner.replica, pha.desk.disk)
    assert [e.hex() for kept in after_a_start.kept.values() for e in kept.written] == [held["id"]]

    freed = await ask(pha, "prescription.release", prescription=held["number"])
    assert freed["verdict"] == "applied"
    assert not (await pha.prescriptions.listed()).prescriptions
    again = await ask(pha, "prescription.release", prescription=sheet.code)
    assert again["verdict"] == "prescription_not_held"


async def test_another_places_pack_is_taken_back_and_destroyed_by_the_countys_rows(county):
    """One that nobody was given is refused for that reason; the village's own goes with it."""
    mu, loi = await county.villages("mu", "loi")
    await mu.drugs.commission(GTIN, "L1", "2090-03", ("A", "B"))
    await loi.drugs.commission(GTIN, "L2", "2090-03", ("OWN",))
    patient = (await enrolled(mu)).patient.hex()
    pack = {"gtin": GTIN, "patient": patient, "drug": "Zinc 20 mg", "because": "needed"}
    given = await ask(mu, "drugs.dispense", serial="A", **pack)
    entry = mu.find(bytes.fromhex(given["id"]))
    await mu.receipt(entry.id).final(timeout=30)
    await county.comes([mu], [], lambda: county.office.is_anchored(entry))
    for serial in "AB":
        await ask(loi, "drugs.verify", gtin=GTIN, serial=serial)
    await county.comes([loi], [loi], lambda: True)
    back = {"gtin": GTIN, "reason": "not-needed", "wait_s": 30}
    assert (await ask(loi, "drugs.return", serial="B", **back))["verdict"] == "unit_not_dispensed"
    assert (await ask(loi, "drugs.return", serial="A", **back))["verdict"] == "applied"
    assert (await ask(loi, "drugs.return", serial="A", **back))["verdict"] == "unit_not_dispensed"
    gone = await ask(loi, "drugs.destroy", serials=["A", "OWN"], **back)
    assert (gone["verdict"], gone["packs"]) == ("applied", 2)

    def at_the_county():
        return [county.office.drugs.verify(GTIN, e).status for e in ("A", "B", "OWN")]

    await county.comes([loi], [], lambda: at_the_county() == ["destroyed", "held", "destroyed"])
    assert loi.drugs.verify(GTIN, "OWN").status == "destroyed"
    assert not county.office.desk.discrepancies()
    assert await has_no_log_of(county, loi, mu)


@by_line
async def test_a_card_asks_for_logs_only_under_a_county_without_answers(county, monkeypatch):
    """A connected county is known to answer before it has answered anything."""
    mu, tam = await county.villages("mu", "tam")
    assert mu.desk.asking.is_answered_here
    made = await enrolled(tam)
    await made.receipt.anchored(timeout=30)
    await ask(mu, "patient.treat", patient=made.patient.hex(), card=made.card.text)
    assert await has_no_log_of(county, mu, tam)
    monkeypatch.setattr(Questions, "has_met_county", False)
    await mu.cards.fetched(made.card.text)
    await until(lambda: knows(mu, tam), "the logs")


def findings(node):
    return {each.code: each for each in node.findings.now()}


async def names_listed(node):
    return [each["name"] for each in (await ask(node, "patient.list"))["patients"]]


@by_drive
async def test_a_visitor_with_an_unchecked_card_is_treated_once(county):
    """Her own clinic reads all of the visit, and the village all that her card opens."""
    mu, tam = await county.villages("mu", "tam")
    made = await enrolled(tam)
    at_home = await allergy(tam, made.patient)
    number, card = fallback_number(made.card.card), made.card.text
    with pytest.raises(Invalid):
        await ask(mu, "patient.treat", patient=(await enrolled(mu)).patient.hex(), card=card)
    for named in (number, made.patient.hex()[:8]):
        assert (await ask(mu, "patient.treat", patient=named, card=card))["verdict"] == "applied"
    assert sorted(await names_listed(mu)) == [number, "Mei"]
    chart = await ask(mu, "chart.show", patient=number)
    assert (chart["awaited"], chart["as_of"]["checked"]) == (True, False)
    visit = await mu.desk.patient(number)
    said = {"resourceType": "Condition", "code": {"text": "HIV"}}
    raw = json.dumps(said | {"subject": {"reference": f"Patient/{visit.hex()}"}})
    secret = await mu.patients.add(raw.encode(), patient=visit)

    await county.comes([tam, mu], [mu], lambda: mu.opener.grants(made.patient))
    await until(lambda: not visitor_records.awaited(mu), "the end of the wait")
    chart = await mu.charts.show(await mu.desk.patient(number))
    assert [each.records for each in chart.must_not_have.lines] == [(at_home.id,)]
    assert await names_listed(mu) == ["Mei", "Mei"]  # she, and the village's own
    await ask(mu, "patient.treat", patient=visit.hex(), card=card)
    await county.comes([mu], [tam], lambda: visit in tam.linking.person(made.patient))
    chart = await tam.charts.show(made.patient)
    assert ([e.records for e in chart.problems.lines], chart.closed) == ([(secret.id,)], False)
    rows = (await ask(tam, "patient.list"))["patients"]
    assert [e["patient"] for e in rows if e["readable"]] == [made.patient.hex()]
    rows = (await ask(county.office, "patient.list"))["patients"]
    assert visit.hex() not in [each["patient"] for each in rows]
    assert await has_no_log_of(county, mu, tam)


@by_drive
async def test_a_named_visit_is_found_as_one_patient_and_her_card_is_asked_for(county):
    """Without her card the village reads only its own visit; a lost card joins nothing."""
    mu, tam = await county.villages("mu", "tam")
    made, lost = await enrolled(tam), await enrolled(tam)
    await tam.cards.report_lost(lost.patient, lost.card.card)
    visits = [
        await ask(mu, "patient.register", family="Mei", another_person=True, shows=each.card.text)
        for each in (made, lost)
    ]
    visit, apart = (bytes.fromhex(each["patient"]) for each in visits)
    await county.comes([tam, mu], [mu], lambda: "visitor_card_lost" in findings(mu))
    await until(lambda: visit in mu.linking.person(made.patient), "the link")
    assert mu.linking.person(apart) == (apart,)
    assert apart.hex()[:8] in findings(mu)["visitor_card_lost"].says
    assert not (await mu.charts.show(apart)).as_of.checked
    with pytest.raises(Conflict) as twice:
        await ask(mu, "patient.register", family="Mei", shows=made.card.text)
    assert twice.value.code == "visitor-registered"
    rows = (await ask(mu, "patient.list"))["patients"]
    assert {each["patient"] for each in rows} == {visit.hex(), apart.hex(), lost.patient.hex()}
    async with signed_in(mu) as pages:
        assert 'name="pin"' in (await pages.post("/find", who=made.card.text))[2]
    await county.comes([mu], [tam], lambda: visit in tam.linking.person(made.patient))
    await ask(tam, "find.begin")
    found = await tam.search._patients(name="Mei")
    assert await tam.desk.patient(visit.hex()) == visit
    assert {each.patient for each in found.patients} == {made.patient, lost.patient}
    await mu.linking.link(apart, lost.patient, reason="asked-the-patient")
    await until(lambda: "visitor_card_lost" not in findings(mu), "the end of the warning")
