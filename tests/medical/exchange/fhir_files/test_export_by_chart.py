"""An export's statuses are the chart's, and one patient's export has no secret unasked."""

import json

import pytest

from p2pmed import Invalid
from p2pmed.medical import Category, ClinicVisit
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.typed.fields import HL7_CODE_SYSTEMS


def resources_in(folder):
    bundles = (json.loads(each.read_text()) for each in folder.rglob("*.json"))
    return [entry["resource"] for bundle in bundles for entry in bundle["entry"]]


@pytest.mark.parametrize("is_whole", [False, True])
async def test_what_was_stopped_is_not_active(opened_at, tmp_path, is_whole):
    node = await opened_at("Desk", "clinic", "shan/mu")
    patient, _ = await node.patients.register(family="Rai")
    await node.visits.save(patient, ClinicVisit(takes=("Zinc 20 mg", "Warfarin 5 mg")))
    await node.visits.save(patient, ClinicVisit(stopped=("Warfarin 5 mg",)))
    await node.exports.fhir(tmp_path / "out", patient=None if is_whole else patient)
    taken = (e for e in resources_in(tmp_path / "out") if "medicationCodeableConcept" in e)
    active = [e["medicationCodeableConcept"]["text"] for e in taken if e["status"] == "active"]
    assert active == ["Zinc 20 mg"]
    other = await opened_at("Other", "clinic", "shan/other")
    assert (await other.imports.fhir(tmp_path / "out")).complete
    [there] = other.patients.known()
    [line] = (await other.charts.show(there)).medicines.lines
    assert ("Zinc" in line.text, line.restricted) == (True, False)


async def test_an_illness_that_has_passed_is_known_again_at_home(opened_at, tmp_path):
    node = await opened_at("Desk", "clinic", "shan/mu")
    patient, _ = await node.patients.register(family="Rai")
    cold = {"resourceType": "Condition", "code": {"text": "Common cold"}}
    active = {"system": HL7_CODE_SYSTEMS + "condition-clinical", "code": "active"}
    cold |= {"clinicalStatus": {"coding": [active]}, "recordedDate": "2020-01-05"}
    cold |= {"subject": {"reference": f"Patient/{patient.hex()}"}}
    await node.patients.add(json.dumps(cold).encode(), patient=patient)
    await node.exports.fhir(tmp_path / "out")
    assert "clinicalStatus" not in resources_in(tmp_path / "out")[1]
    assert (await node.imports.fhir(tmp_path / "out")).complete
    assert [each.kind for each in await node.patients.timeline(patient)].count("Condition") == 1


async def test_a_restricted_category_leaves_only_if_it_is_named(opened_at, tmp_path):
    node = await opened_at("Desk", "clinic", "shan/mu")
    about = {"subject": {"reference": "urn:uuid:p"}}
    cites = {"reasonReference": [{"reference": "urn:uuid:c"}], "status": "completed"}
    sections = [{"title": "Problems", "entry": [{"reference": "urn:uuid:c"}]}]
    resources = {
        "d": {"resourceType": "Composition", "title": "Letter", "section": sections, **about}
        | {"status": "final", "type": {"text": "Note"}, "date": "2026-01-05"}
        | {"author": [{"display": "Dr Li"}]},
        "p": {"resourceType": "Patient", "name": [{"family": "Rai"}]},
        "c": {"resourceType": "Condition", "code": {"text": "HIV infection"}, **about},
        "o": {"resourceType": "Procedure", "code": {"text": "Dressing"}, **cites, **about},
    }
    entries = [{"fullUrl": f"urn:uuid:{name}", "resource": e} for name, e in resources.items()]
    source = json.dumps({"resourceType": "Bundle", "type": "document", "entry": entries})
    (tmp_path / "letter.json").write_text(source)
    assert (await node.imports.fhir(tmp_path / "letter.json")).refused == ()
    [patient] = [each.patient for each in (await node.search.find_people("Rai")).patients]
    await node.visits.save(patient, ClinicVisit(diagnoses=("Depression", "Gout")))

    async def exported(name, **options):
        answer = await node.exports.fhir(tmp_path / name, **options)
        text = "".join(each.read_text() for each in (tmp_path / name).iterdir())
        words = ("HIV", "Depression", "Gout", "Dressing", "Letter", "REDACTED")
        return answer, {each for each in words if each in text}

    answer, found = await exported("plain", patient=patient)
    assert found == {"Gout", "Dressing", "REDACTED"}
    assert ({*answer.without}, len(answer.left_out)) == (RESTRICTED_CATEGORIES, 1)
    answer, found = await exported("named", patient=patient, categories=[Category.HIV_STI])
    assert found == {"HIV", "Gout", "Dressing", "Letter", "REDACTED"}
    assert (Category.HIV_STI in answer.without, answer.left_out) == (False, ())
    answer, found = await exported("whole")
    assert (found, answer.without) == ({"HIV", "Depression", "Gout", "Dressing", "Letter"}, ())
    assert (tmp_path / "whole" / "letter.json").read_text() == source
    for wrong in ({"patient": patient, "categories": ["laboratory"]}, {"categories": ["hiv_sti"]}):
        with pytest.raises(Invalid):
            await node.exports.fhir(tmp_path / "refused", **wrong)
