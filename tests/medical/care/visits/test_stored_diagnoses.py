"""A stored diagnosis reads back as it was saved."""

from p2pmed.medical import VisitDiagnosis, replace
from p2pmed.medical.care.visits import stored_visit
from p2pmed.medical.catalogue import ConceptCatalogue, shipped_catalogue, typed_diagnosis


def test_a_row_that_differs_only_in_its_source_adds_no_code():
    row = typed_diagnosis(shipped_catalogue(), "Hypertension").row
    own = ConceptCatalogue([replace(row, source="an earlier release")])
    coding = [{"system": "http://hl7.org/fhir/sid/icd-10", "code": row.code}]
    condition = {"resourceType": "Condition", "code": {"text": "Hypertension", "coding": coding}}
    assert stored_visit.diagnosis_of(own, condition) == VisitDiagnosis("Hypertension")
