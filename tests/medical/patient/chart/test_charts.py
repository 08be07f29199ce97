"""``node.charts``: the chart of a patient on a node."""

from __future__ import annotations

import json
from typing import Any

import msgspec

from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.patient.chart import formatters
from p2pmed.medical.record.typed.fields import patient_reference


async def test_a_chart_names_its_records_and_forgets_what_is_retracted(opened_at: Any) -> None:
    """What nobody recorded reads as not known."""
    clinic = await opened_at("clinic", "county")
    who = Demographics(
        patient=clinic.patients.new_pseudonym(),
        names=(PatientName(text="Mei"),),
        birth_date=str(clinic_today(clinic).year - 30),
        gender="female",
    )
    patient, _ = await clinic.patients.register(who)
    allergy = {"resourceType": "AllergyIntolerance", "code": {"text": "Penicillin"}}
    raw = json.dumps(allergy | {"patient": patient_reference(patient)}).encode()
    receipt = await clinic.patients.add(raw, patient=patient)
    chart = await clinic.charts.show(patient)
    assert [each.records for each in chart.must_not_have.lines] == [(receipt.id,)]
    assert (chart.death.state, len(chart.death.records)) == ("none", 1)
    assert formatters.chart(msgspec.to_builtins(chart))[1:] == [
        f"age: about {30 - (clinic_today(clinic).month < 7)} years",
        "pregnancy: not known",
        "weight: not known",
        "must not have: Penicillin",
        "problem: not known",
        "medicine: not known",
    ]
    await clinic.patients.retract(receipt.id, reason="typing-error")
    assert (await clinic.charts.show(patient)).must_not_have.state == "unknown"
