"""Forms on a node: loaded from a file, filled in for a patient, records made of the answers."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from p2pmed.errors import Invalid
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.visits.day_lists.facts import DayFactKind, facts_of
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.node.node import Node
from p2pmed.testing import local_network

ILLS = {
    "resourceType": "CodeSystem",
    "url": "http://clinic.example/ills",
    "content": "complete",
    "concept": [{"code": f"i{number}", "display": f"Illness {number}"} for number in range(300)]
    + [{"code": "cough", "display": "Dry cough"}],
}
SET = {
    "resourceType": "ValueSet",
    "url": "http://clinic.example/why",
    "compose": {"include": [{"system": ILLS["url"]}]},
}
FORM = {
    "resourceType": "Questionnaire",
    "url": "http://clinic.example/form",
    "title": "Why today",
    "contained": [
        {
            "resourceType": "ValueSet",
            "id": "how",
            "compose": {
                "include": [
                    {
                        "system": "http://clinic.example/how",
                        "concept": [{"code": "b", "display": "Badly"}, {"code": "w"}],
                    }
                ]
            },
        }
    ],
    "item": [
        {"linkId": "why", "type": "choice", "answerValueSet": SET["url"], "required": True},
        {"linkId": "how", "type": "choice", "answerValueSet": "#how"},
        {"linkId": "lost", "type": "choice", "answerValueSet": "http://clinic.example/lost"},
    ],
}


@pytest.fixture
async def node() -> AsyncIterator[Node]:
    async with local_network("clinic") as network:
        yield network.nodes[0]


@pytest.fixture
async def patient(node: Node) -> bytes:
    names = (PatientName(family="Wang", given=("Mei",)),)
    who = Demographics(patient=node.patients.new_pseudonym(), names=names)
    return (await node.patients.register(who))[0]


async def records(node: Node, patient: bytes) -> dict[str, list[dict[str, Any]]]:
    """What is in the record, by type."""
    found: dict[str, list[dict[str, Any]]] = {}
    for item in await node.timelines.of(patient):
        resource = json.loads(item.resource or b"{}")
        found.setdefault(resource["resourceType"], []).append(resource)
    return found


async def test_answers_become_records(node: Node, patient: bytes) -> None:
    """A suspected illness is a condition, a plan a task; both name the patient."""
    answers = {"illness": "Cholera", "since": "2026-01-05", "household": "2026-01-12"}
    done = await node.forms.fill(patient, "Outbreak report", answers)
    assert done.receipt.verdict.code == "applied"
    found = await records(node, patient)
    (condition,), (task,), (response,) = (
        found[each] for each in ("Condition", "Task", "QuestionnaireResponse")
    )
    assert condition["code"]["coding"][0]["code"] == "A00.9"
    assert condition["onsetDateTime"] == "2026-01-05"
    assert condition["verificationStatus"]["coding"][0]["code"] == "provisional"
    assert (task["status"], task["executionPeriod"]) == ("requested", {"start": "2026-01-12"})
    assert task["for"] == condition["subject"] == response["subject"]
    assert response["questionnaire"] == "urn:p2pmed:form:outbreak|1"


async def test_measurements_become_observations(node: Node, patient: bytes) -> None:
    """With their unit, and a reference to the answers."""
    answers = {"danger": ["None"], "heart": 140, "moves": "yes"}
    await node.forms.fill(patient, "antenatal contact", answers)
    found = await records(node, patient)
    (heart,), (response,) = found["Observation"], found["QuestionnaireResponse"]
    assert heart["valueQuantity"]["value"] == 140
    assert heart["valueQuantity"]["code"] == "/min"
    assert heart["code"]["coding"][0]["code"] == "55283-6"
    assert heart["derivedFrom"] == [{"reference": f"QuestionnaireResponse/{response['id']}"}]


async def test_a_danger_sign_puts_her_before_others(node: Node, patient: bytes) -> None:
    """The form marks her as a visit does, so that she is first on the list of the day."""
    await node.forms.fill(patient, "Antenatal contact", {"danger": ["Fits", "Fever"]})
    (flag,) = (await records(node, patient))["Flag"]
    (fact,) = facts_of(json.dumps(flag).encode(), record=bytes(32), told=0, mine=True)
    assert (fact.what, fact.text) == (DayFactKind.DANGER, "Fits, Fever")
    await node.forms.fill(patient, "Antenatal contact", {"danger": ["None"]})
    assert len((await records(node, patient))["Flag"]) == 1


async def test_labels_of_the_form_close_its_answers(
    node: Node, patient: bytes, tmp_path: Path
) -> None:
    """Who may read the rest of the record does not thereby read these."""
    label = {"system": "http://terminology.hl7.org/CodeSystem/v3-ActCode", "code": "HIV"}
    questions = [{"linkId": "a", "type": "boolean", "text": "Tested?"}]
    form = {"resourceType": "Questionnaire", "url": "http://clinic.example/t", "item": questions}
    (tmp_path / "t.json").write_text(json.dumps(form | {"meta": {"security": [label]}}))
    await node.forms.load(str(tmp_path / "t.json"))
    done = await node.forms.fill(patient, "http://clinic.example/t", {"a": "no"})
    plain = await node.forms.fill(patient, "Feedback on the clinic", {"again": "yes"})
    kept = [node.patients._category_of(node.find(each.receipt.id)) for each in (done, plain)]
    assert kept == [Category.HIV_STI, Category.GENERAL]


async def test_a_fault_keeps_nothing(node: Node, patient: bytes) -> None:
    """All faults are told at once; a question that is not there is one."""
    with pytest.raises(Invalid, match=r"danger: .*; heart: at most 250"):
        await node.forms.fill(patient, "Antenatal contact", {"heart": 1400})
    with pytest.raises(Invalid, match="pulse"):
        await node.forms.fill(patient, "Antenatal contact", {"danger": ["None"], "pulse": 70})
    assert "QuestionnaireResponse" not in await records(node, patient)


async def test_a_form_brings_its_value_sets(node: Node, patient: bytes, tmp_path: Path) -> None:
    """Codes of a long one are found by words; one that is not there is named."""
    bundle = {
        "resourceType": "Bundle",
        "type": "collection",
        "entry": [{"resource": each} for each in (ILLS, SET, FORM)],
    }
    (tmp_path / "form.json").write_text(json.dumps(bundle))
    loaded = await node.forms.load(str(tmp_path / "form.json"))
    assert loaded.works == 2
    (lack,) = loaded.forms[0].lacks
    assert lack.startswith("lost: ")
    with pytest.raises(Invalid, match="why: choose one"):
        await node.forms.fill(patient, "Why today", {"why": "illness"})
    await node.forms.fill(patient, "Why today", {"why": "dry cough", "how": "Badly"})
    (response,) = (await records(node, patient))["QuestionnaireResponse"]
    chosen = [item["answer"][0]["valueCoding"] for item in response["item"]]
    assert chosen[0] == {"system": ILLS["url"], "code": "cough", "display": "Dry cough"}
    assert chosen[1] == {"system": "http://clinic.example/how", "code": "b", "display": "Badly"}
    assert "Why today" not in [form.title for form in (await node.forms.remove("Why today")).forms]


@pytest.mark.parametrize(
    ("content", "says"),
    [
        (b'{"resourceType": "Patient"}', "contains no form"),
        (b'{"resourceType": "Questionnaire", "item": 3}', "item"),
        (b'{"resourceType": "Questionnaire", "item": []}', "no url"),
        (b"<html>", "web page|XML|JSON"),
    ],
)
async def test_a_broken_form_is_refused_by_its_file(
    node: Node, tmp_path: Path, content: bytes, says: str
) -> None:
    """Nothing of it is kept."""
    (tmp_path / "broken.json").write_bytes(content)
    with pytest.raises(Invalid, match=rf"broken\.json.*({says})"):
        await node.forms.load(str(tmp_path / "broken.json"))
    assert all(form.own for form in (await node.forms.all()).forms)


async def loaded_form(node: Node, folder: Path, *resources: dict[str, Any]) -> Any:
    """The form among these resources, once they are loaded."""
    bundle = {"resourceType": "Bundle", "entry": [{"resource": each} for each in resources]}
    (folder / "some.json").write_text(json.dumps(bundle))
    return (await node.forms.load(str(folder / "some.json"))).forms[0]


async def test_weights_come_from_value_sets_and_code_systems(
    node: Node, patient: bytes, tmp_path: Path
) -> None:
    """The value set's comes first; an answer without one is named, and gives no score."""
    weight = [{"url": "http://hl7.org/fhir/StructureDefinition/ordinalValue", "valueDecimal": 3}]
    concepts = [
        {"code": "a", "property": [{"code": "itemWeight", "valueDecimal": 1}]},
        {"code": "b", "extension": weight},
        {"code": "c", "property": [{"code": "itemWeight", "valueDecimal": 9}]},
        {"code": "d"},
    ]
    system = {"resourceType": "CodeSystem", "url": "urn:often", "concept": concepts}
    parts = [
        {"system": "urn:often"},
        {"system": "urn:often", "concept": [concepts[1] | {"code": "c"}]},
    ]
    score = {"language": "text/fhirpath", "expression": "item.answer.value.weight().sum()"}
    sums = [{"url": "sdc-questionnaire-calculatedExpression", "valueExpression": score}]
    form = FORM | {
        "contained": [{"resourceType": "ValueSet", "id": "v", "compose": {"include": parts}}],
        "item": [
            {"linkId": "q", "type": "choice", "repeats": True, "answerValueSet": "#v"},
            {"linkId": "s", "type": "integer", "readOnly": True, "extension": sums},
        ],
    }
    (lack,) = (await loaded_form(node, tmp_path, system, form)).lacks
    assert "answer d: it has no weight" in lack
    assert not (await node.forms.fill(patient, "Why today", {"q": ["a", "b", "c"]})).notes
    (response,) = (await records(node, patient))["QuestionnaireResponse"]
    assert response["item"][1]["answer"] == [{"valueInteger": 7}]
    (note,) = (await node.forms.fill(patient, "Why today", {"q": ["a", "d"]})).notes
    assert note.startswith("s: not calculated")


async def test_a_form_without_an_address_is_filled_in(
    node: Node, patient: bytes, tmp_path: Path
) -> None:
    """It makes no second patient, and definitions that make no record are named."""
    core = "http://hl7.org/fhir/StructureDefinition/"
    part = [{"url": "definition", "valueCanonical": f"{core}Patient"}]
    items = [
        {
            "linkId": "born",
            "type": "date",
            "definition": f"{core}Patient#Patient.birthDate",
            "extension": [{"url": "sdc-questionnaire-definitionExtract", "extension": part}],
        },
        {"linkId": "sys", "type": "integer", "definition": "urn:systolic#Observation.value[x]"},
    ]
    form = {"resourceType": "Questionnaire", "id": "intake", "item": items}
    told = await loaded_form(node, tmp_path, form)
    assert [each.partition(":")[0] for each in told.lacks] == ["born", "sys"]
    assert (await loaded_form(node, tmp_path, form)).url == told.url
    done = await node.forms.fill(patient, "intake", {"born": "2001-02-03", "sys": 170})
    assert done.records == ()
    assert (await loaded_form(node, tmp_path, form | {"item": items[1:]})).url != told.url


async def test_many_choices_are_not_compared_in_pairs(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Comparisons of keys are counted, since a test measures no time."""
    compared = []

    class Key(str):
        __hash__ = str.__hash__

        def __eq__(self, other: object) -> bool:
            compared.append(other)
            return super().__eq__(other)

    monkeypatch.setattr("p2pmed.medical.care.forms.answer_parser._key", lambda each: Key(each[1]))
    villages = [{"valueString": f"Village {number}"} for number in range(300)]
    item = {"linkId": "village", "type": "choice", "answerOption": villages}
    await node.forms.take(json.dumps({**FORM, "item": [item]}).encode(), "villages.json")
    assert len((await node.forms.show("Why today")).questions[0].choices) == 300
    assert len(compared) < 3_000
