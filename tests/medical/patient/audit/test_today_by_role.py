"""A patient's audit names whoever had her on *Today*, and nobody else."""

import json

import pytest
from served_pages import pages_of

from p2pmed.functions.answers import plain


@pytest.mark.parametrize(("role", "is_shown"), [("reception", False), ("nurse", True)])
async def test_an_unseen_answer_is_audited_only_where_it_is_shown(opened_at, meet, role, is_shown):
    clinic = await opened_at("Mu")
    hospital = await opened_at("Town", "hospital", "shan/town")
    patient, _ = await clinic.patients.register(family="Wang", birth_date="1975-03-04")
    await meet(clinic, hospital)
    sent = await clinic.referrals.send(patient, "shan/town", reason="Cough")
    await meet(clinic, hospital)
    result = {
        "resourceType": "Observation",
        "status": "final",
        "code": {"text": "Potassium"},
        "valueQuantity": {"value": 4.1, "unit": "mmol/L"},
        "subject": {"reference": f"Patient/{patient.hex()}"},
    }
    await hospital.referrals.return_result(sent.receipt.id, json.dumps(result).encode())
    await meet(clinic, hospital)
    words = "seven plain words open this page"
    await clinic.service("staff").add("Rose", words=words, roles=[role])
    async with pages_of(clinic, words, "Rose") as pages:
        assert ("Wang" in await pages.get("/today")) == is_shown
    await clinic.reader.settled()
    assert ("Rose" in json.dumps(plain(await clinic.consent.read_by(patient)))) == is_shown
