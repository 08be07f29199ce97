"""What a program writes as given goes through the gate afterwards."""

from __future__ import annotations

from typing import Any

from p2pmed.medical import AllergyIntolerance
from p2pmed.medical.clinic_time import clinic_today


async def test_what_was_given_today_against_an_allergy_reaches_the_day_s_list(fhir: Any) -> None:
    """By POST, PUT or a transaction; history, plans and harmless medicines do not."""
    node, day = fhir.node, clinic_today(fhir.node).isoformat()
    await node.medicines.adopt()

    async def allergic(to: str = "Penicillin") -> dict[str, str]:
        name = await fhir.patient()
        await node.patients.add(AllergyIntolerance(patient=bytes.fromhex(name), substance=to))
        return {"reference": f"Patient/{name}"}

    async def is_listed(who: dict[str, str]) -> bool:
        results = (await node.visits.today()).results
        return who["reference"] in [f"Patient/{each.patient.hex()}" for each in results]

    def given(who: dict[str, str], text: str = "Amoxicillin 250 mg", **more: Any) -> Any:
        said = {"medicationCodeableConcept": {"text": text}, "effectiveDateTime": day}
        return {"resourceType": kind, "status": "completed", "subject": who, **said, **more}

    kind, who = "MedicationAdministration", await allergic()
    await fhir.ask("POST", kind, 201, json=given(who, effectiveDateTime="2020-01-01"))
    await fhir.ask("POST", kind, 201, json=given(who, "Paracetamol 500 mg, 1 tablet 3 times a day"))
    planned = await fhir.ask("POST", kind, 201, json=given(who, status="on-hold"))
    assert not await is_listed(who)
    await fhir.ask("PUT", f"{kind}/{planned['id']}", json=given(who, id=planned["id"]))
    assert await is_listed(who)

    who = await allergic()
    entry = {"resource": given(who), "request": {"method": "POST", "url": kind}}
    bundle = {"resourceType": "Bundle", "type": "transaction", "entry": [entry]}
    await fhir.ask("POST", "", json=bundle)
    assert await is_listed(who)

    for to, vaccine, is_found in (
        ("Measles vaccine", {"text": "Measles vaccine"}, True),
        ("Penicillin", {"text": "Measles vaccine"}, False),
        ("Penicillin", {"coding": [{"system": "urn:other", "code": "x"}]}, False),
    ):
        who = await allergic(to)
        dose = {"vaccineCode": vaccine, "patient": who, "occurrenceDateTime": day}
        dose |= {"resourceType": "Immunization", "status": "completed"}
        await fhir.ask("POST", "Immunization", 201, json=dose)
        assert await is_listed(who) is is_found


async def test_a_dose_in_its_fields_is_checked_and_named_as_not_deducted(fhir: Any) -> None:
    """A day's total, one step of several, and a dose given on the spot."""
    node, day, name = fhir.node, clinic_today(fhir.node), "Paracetamol 500 mg tablet"
    await node.medicines.adopt()
    await node.stock.receive(name, "100")

    def step(mg: int, hours: int) -> dict[str, Any]:
        dose = {"doseQuantity": {"value": mg, "unit": "mg"}}
        return {"doseAndRate": [dose], "timing": {"repeat": {"period": hours, "periodUnit": "h"}}}

    handed = {"resourceType": "MedicationDispense", "whenHandedOver": str(day)}
    handed |= {"authorizingPrescription": [{"identifier": {"value": "R-7"}}]}
    given = {"resourceType": "MedicationAdministration", "effectiveDateTime": str(day)}
    for said, words in (
        (handed | {"dosageInstruction": [step(1_000, 6)]}, ""),
        (handed | {"dosageInstruction": [step(1_000, 4)]}, "6000 mg a day"),
        (handed | {"dosageInstruction": [step(500, 8), step(1_000, 3)]}, "8000 mg a day"),
        (given | {"dosage": {"dose": {"value": 3, "unit": "g"}}}, "3000 mg at one time"),
    ):
        patient = await fhir.patient(birthDate="1980-01-01", gender="male")
        more = {"status": "completed", "medicationCodeableConcept": {"text": name}}
        more |= {"subject": {"reference": f"Patient/{patient}"}}
        await fhir.ask("POST", said["resourceType"], 201, json=said | more)
        issues = (await fhir.ask("GET", f"DetectedIssue?patient={patient}")).get("entry", [])
        assert [words in each["resource"]["detail"] for each in issues] == [True] * bool(words)
    report = await node.reports.show(f"{day:%Y%m}")
    assert [(each.name, each.times) for each in report.not_deducted] == [(name, 4)]
    assert [(each.used, each.closing, each.order) for each in report.stock] == [(0, 100, None)]
