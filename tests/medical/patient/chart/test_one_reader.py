"""All areas of medicine ask the chart, and read no fact out of raw FHIR."""

from __future__ import annotations

import ast
from pathlib import Path

import pytest

from p2pmed import medical

ROOT = Path(medical.__file__).parent
AREAS = (
    *("care", "supply", "insurance", "pages"),
    *("patient", "exchange", "public_health", "oversight"),
)
RAW = {
    "allergies": {"AllergyIntolerance", "AdverseEvent", "doNotPerform", "ALLERGY", "REACTION"},
    "values": {"valueQuantity", "component", "contained", "quantity_of"},
    "results": {"Observation", "DiagnosticReport", "OBSERVATION", "lab_result_in"},
    "problems": {"Condition", "problems_of"},
    "medicines": {
        *("MedicationDispense", "MedicationRequest", "MedicationStatement", "HANDED_OUT"),
        *("MedicationAdministration", "MEDICINES", "daysSupply", "wish_in", "read_line"),
        "MEDICATION_TYPES",
    },
}
"""By fact, the types, members and readers by which code would work it out for itself."""
READER = {
    f"supply/medicines/{each}"
    for each in (
        *("dosing/coded_doses", "dosing/dosage", "earlier/old_records"),
        *("order_reader", "stored_medication", "wishes"),
    )
}
"""These are the one reader of a stored medicine."""
CHART = "patient/chart/"
"""This folder is the one reader of everything else."""
ALLOWED = {
    # Views over many patients cannot open each chart.
    "care/messages/lots_apart": ("medicines", "who got a lot outside the records"),
    "care/messages/recipients": ("medicines", "names what she got of a lot"),
    "care/messages/resources": ("medicines", "who got a lot, for a recall"),
    "care/monitoring/facts": ("problems results", "picks records for the chart's readers"),
    "care/monitoring/alarm_rules": (
        "problems results",
        "asks the chart's problems_of, for a past day",
    ),
    "care/pathways/candidates": ("problems", "whom to ask about; the chart says who belongs"),
    "care/pathways/programmes": ("problems", "asks the chart's problems_of, for a past day"),
    "care/pathways/residents": ("problems", "keeps the Conditions for problems_of"),
    "care/referrals/later_entries": ("results", "counts those that were not sent"),
    "care/visits/common_diagnoses": ("problems", "counts diagnoses, to offer the commonest"),
    "care/visits/day_lists/due_doses": (
        "medicines",
        "whom to ask about; the chart says what is due",
    ),
    "care/visits/day_lists/facts": ("medicines results", "picks records for observations_in"),
    "oversight/reports/events": ("problems", "asks the chart's problems_of, for a past day"),
    "oversight/reports/facts": ("allergies medicines problems results values", "the reports' view"),
    "public_health/outbreaks/contacts": ("results", "its own records of contacts"),
    "public_health/outcomes/records": ("results values", "its own records of answers"),
    "public_health/reactions/records": ("allergies", "its own records of side effects"),
    # They restrict, import or export records, by their types.
    "exchange/fhir_server/search_results": ("results", "serves Observation/$lastn"),
    "exchange/resources/index_table": ("results", "groups Observations for $lastn"),
    "patient/registration/secret_details": ("results", "finds the notes that it has written"),
    "exchange/hl7/orders": ("results", "makes results of a message"),
    "exchange/hl7/reports": ("allergies problems", "withdraws what a message made"),
    "patient/closing/copies": ("medicines problems", "finds the entries that repeat one"),
    "patient/closing/findings": ("medicines", "finds what derives from a restricted entry"),
    "patient/closing/pages": ("medicines", "offers to restrict a visit's medicines"),
    "patient/closing/new_categories": ("problems results", "looks up the secrets of free texts"),
    "patient/closing/service": ("problems", "restricts what goes with an entry"),
    "patient/importing/documents": ("values", "finds whom a contained resource is about"),
    "patient/timelines/restrictions": ("problems", "picks the diagnoses whose words restrict"),
    "patient/importing/own_system": ("problems results", "marks cases as this facility's own"),
    "patient/importing/way_back": ("medicines results", "picks what goes back with a referral"),
    "patient/registration/record_follower": ("medicines", "follows the records of one type"),
    "patient/registration/order_roles": ("medicines", "asks a prescriber's role for an order"),
    "patient/summaries/ips_profile": ("allergies problems results", "checks a document's profile"),
    "patient/summaries/summary": (
        "allergies medicines problems results",
        "sorts records into sections",
    ),
    # They use such a word for something else.
    "exchange/epcis/from_xml": ("values", "an element of EPCIS"),
    "exchange/epcis/event_hash": ("values", "an element of EPCIS"),
    "exchange/hl7/fields": ("problems", "the name of a field of HL7 v2"),
    "exchange/hl7/message": ("values", "a part of a field of HL7 v2"),
    # They write, copy, send or withdraw records.
    "care/consultations/deidentify": ("values", "lists the elements that may be copied"),
    "care/forms/extraction": ("results values", "writes a form's answers"),
    "care/forms/answer_parser": ("values", "reads a typed answer"),
    "care/forms/service": ("medicines", "asks a prescriber's role for a form's order"),
    "care/monitoring/service": ("results", "skips a meter's withdrawn readings at an import"),
    "care/phones/service": ("problems", "keeps restricted illnesses off a phone"),
    "care/prescriptions/fhir": ("medicines", "writes a prescription"),
    "care/referrals/exams": ("results", "picks records for observations_in"),
    "care/referrals/later_stops": ("medicines problems", "picks records; the chart judges them"),
    "patient/consent/kept_contacts": ("medicines", "copies the lots that a recall needs"),
    "care/referrals/contents": ("problems results", "sends the records that the chart names"),
    "care/referrals/pages": ("results", "offers the year's results to be sent"),
    "care/referrals/service": ("medicines", "asks a prescriber's role for a returned order"),
    "care/terminology/service": ("values", "reads a ValueSet's contained code systems"),
    "care/visits/own_records": ("medicines", "looks for an order that names no visit"),
    "care/visits/service": ("results", "corrects a number; judges those being saved"),
    "care/visits/stored_visit": ("allergies results", "reads one visit back, to correct it"),
    "care/visits/corrections/whole_visit": (
        "allergies medicines",
        "moves and withdraws a visit's parts",
    ),
    "care/visits/withheld_findings": ("problems", "finds the category of a diagnosis that waits"),
    "pages/entry_correction": ("medicines results", "corrects one entry"),
    "supply/drugs/dispensed_packs": ("medicines", "writes the entry of a pack"),
    "supply/medicines/dosing/dosage": ("values", "a doubted dose in an extension of its own"),
    "supply/medicines/fhir": ("medicines", "writes what was given"),
    "supply/medicines/dispensed_lots": ("medicines", "the lots and the bill of one hand-over"),
    "supply/medicines/service": ("medicines", "takes back what was given"),
    # They list what happened, and not what is true today.
    "care/inbox/changes": ("results", "which entries are news"),
    "care/inbox/gravity": ("allergies medicines problems results values", "ranks news by type"),
    "care/inbox/ordered_results": ("results", "pairs a test's order with its result"),
    "care/inbox/reports": ("results", "the lines of one report"),
    "care/inbox/resources": ("problems results", "news of a death, and a result on paper"),
    "care/monitoring/advice": ("results", "recent danger signs; its values are the chart's"),
    "care/pathways/pathway_comparison": ("allergies medicines", "which step of a plan was done"),
    "care/visits/measurements/alarms": ("results", "judges a corrected reading's day again"),
    "care/visits/charges": ("results", "the tests of one visit, to charge them"),
    "care/visits/check_in": ("results", "the measurements and tests of one check-in"),
    "care/visits/corrections/clashes": (
        "allergies medicines",
        "who wrote them when; the chart judges them",
    ),
    "care/visits/corrections/double_entries": (
        "medicines problems",
        "which visit of two laptops wrote them",
    ),
    "care/referrals/corrections": ("medicines", "follows an order that a letter quotes"),
    "care/visits/pregnancy_questions": ("results", "which of the chart's clues is a day's test"),
    "pages/current_facts": ("problems results", "words the records that the chart holds"),
    "pages/story": ("medicines problems results", "the timeline"),
}
"""By module, the facts whose resources it may name, and why that is no second chart."""


def facts_read(source):
    """Keys of a dictionary that is being written, and its ``resourceType``, are no reading."""
    if not any(name in source for raw in RAW.values() for name in raw):
        return set()
    tree, written = ast.parse(source), set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Dict):
            typed = zip(node.keys, node.values, strict=True)
            written |= {
                *node.keys,
                *(v for k, v in typed if getattr(k, "value", "") == "resourceType"),
            }
        elif isinstance(node, ast.Assign) and getattr(node.targets[0], "id", "") == "__all__":
            written.update(ast.walk(node))
        elif isinstance(node, ast.keyword) and node.arg in ("resourceType", "kind", "places"):
            written.add(node.value)
    read = [node for node in ast.walk(tree) if node not in written]
    names = {node.value for node in read if isinstance(node, ast.Constant)}
    used = (e.id for e in read if isinstance(e, ast.Name) and isinstance(e.ctx, ast.Load))
    names |= {each for each in used if each.isupper() or each.islower()}  # not classes
    return {fact for fact, raw in RAW.items() if names & raw}


def test_only_the_listed_modules_read_raw_resources():
    """New code asks ``Chart``, ``number_in`` or ``medicine_order_in``; unused exemptions fail."""
    paths = (path for area in AREAS for path in (ROOT / area).rglob("*.py"))
    found = {e.relative_to(ROOT).as_posix()[:-3]: facts_read(e.read_text("utf-8")) for e in paths}
    found = {name: facts for name, facts in found.items() if not name.startswith(CHART)}
    for name in READER:
        found[name] -= {"medicines"}
    listed = {name: {*facts.split()} for name, (facts, _) in ALLOWED.items()}
    assert {name: facts for name, facts in found.items() if facts} == listed


@pytest.mark.parametrize(
    ("source", "facts"),
    [
        ('[e for e in records if e["resourceType"] == "AllergyIntolerance"]', {"allergies"}),
        ('members.get("valueQuantity")', {"values"}),
        ("item.kind == HANDED_OUT", {"medicines"}),
        ('{"resourceType": "Observation", "valueQuantity": {}}', set()),
    ],
)
def test_reading_is_told_from_writing(source, facts):
    assert facts_read(source) == facts
