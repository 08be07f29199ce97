"""What other programs' records mean here, and what ours mean to them."""

from datetime import date
from decimal import Decimal

from typed_lines import condition_of, planned

from p2pmed.medical import DoseStep, MedicationOrder
from p2pmed.medical.care.visits import resources
from p2pmed.medical.care.visits.measurements.number_checks import MeasuredValue
from p2pmed.medical.catalogue import lab_result_in, shipped_catalogue, typed_diagnosis
from p2pmed.medical.fhir.display.specimens import SpecimenKind
from p2pmed.medical.fhir.json import JsonNumber, parse_json
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.record.implants import Implant, implants_in
from p2pmed.medical.supply.medicines.dosing.dosage import dosages_json

ABOUT = resources.VisitSubject(patient=bytes(16), visit="0" * 32, at="2027-03-01")


def test_a_device_is_read_from_its_label_and_ends_with_its_statement():
    label = {"carrierHRF": "(01)09506000134352(17)300101(10)A213B1(21)1234"}
    device = {"resourceType": "Device", "id": "hip", "udiCarrier": [label]}
    said = {"resourceType": "DeviceUseStatement", "device": {"reference": "Device/hip"}}
    whole = Implant(name="", gtin="09506000134352", lot="A213B1", serial="1234")
    assert [*implants_in([device, said | {"status": "active"}])] == [whole]
    assert [*implants_in([device, said | {"status": "completed"}])] == []


def test_an_active_request_runs_out_with_its_dosage():
    bounds = {"boundsPeriod": {"start": "2026-01-01", "end": "2026-03-01"}}
    request = {"resourceType": "MedicationRequest", "status": "active", "intent": "order"}
    request |= {"authoredOn": "2026-01-01", "medicationCodeableConcept": {"text": "Warfarin"}}
    request["dosageInstruction"] = [{"timing": {"repeat": bounds}}]
    charts = (chart_of({}, [(b"1", request)], date(2026, 3, day)) for day in (1, 2))
    assert [[e.ran_out for e in each.medicines.items] for each in charts] == [[False], [True]]


def test_the_first_step_of_a_later_taper_has_its_last_day():
    steps, start = (DoseStep(dose=1, days=2),), date(2027, 3, 1)
    taper = MedicationOrder(
        medicine="Zinc tablet", dose=2, times=1, days=3, steps=steps, start=start
    )
    first, _ = dosages_json(planned(taper, lambda *_: None).order)
    assert first["timing"]["repeat"]["boundsPeriod"] == {"start": "2027-03-01", "end": "2027-03-03"}


def test_what_is_ruled_out_is_neither_active_nor_a_reason_to_return():
    line = "Tuberculosis (#tuberculosis, ruled-out)"
    assert "clinicalStatus" not in parse_json(condition_of(ABOUT, line), "")
    reasons = tuple(typed_diagnosis(shipped_catalogue(), each) for each in ("Cough", line))
    raw = resources.appointment(ABOUT, resources.Next(start="", end="", reasons=reasons))
    assert [each["text"] for each in parse_json(raw, "")["reasonCode"]] == ["Cough"]


def test_a_saturation_has_the_code_of_the_vital_signs_profile():
    [(_, raw)] = resources.numbers(
        ABOUT, [MeasuredValue(name="oxygen", typed="97", value=Decimal(97))]
    )
    assert [each["code"] for each in parse_json(raw, "")["code"]["coding"]] == ["59408-5", "2708-6"]
    assert len(resources.readings_of(parse_json(raw, ""))) == 1


def test_a_specimen_that_cannot_be_looked_up_is_not_blood():
    result = {"code": {"text": "Creatinine"}, "specimen": {"reference": "Specimen/drain"}}
    result["valueQuantity"] = {"value": JsonNumber("80"), "unit": "umol/L"}
    assert lab_result_in(shipped_catalogue(), result).specimen is SpecimenKind.UNCLEAR
