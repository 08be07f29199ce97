"""A Questionnaire while it is filled in: what is asked, what is taken, what follows."""

from __future__ import annotations

import json
from datetime import date
from pathlib import Path
from typing import Any

import pytest
from published import DATA

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import Calendar
from p2pmed.medical.care.forms.answer_parser import Clock, options_of, read_answer
from p2pmed.medical.care.forms.filled_form import CALCULATED, PARTLY, Filled, Offer, fill
from p2pmed.medical.care.forms.questionnaire import Questionnaire, read_form
from p2pmed.medical.care.forms.support import check_form, unsupported_features
from p2pmed.medical.care.terminology.work_loader import open_package

CLOCK = Clock(date(2026, 7, 1), Calendar.GREGORIAN, "+06:30")
CORE = "http://hl7.org/fhir/StructureDefinition/"
SDC = "http://hl7.org/fhir/uv/sdc/StructureDefinition/"
OWN = Path(__file__).parents[4] / "p2pmed/medical/care/forms/own"
SAMPLES = DATA / "hl7-fhir-r4-examples/Questionnaire"


def form(*items: dict[str, Any], **more: Any) -> Questionnaire:
    """A form with these items."""
    whole = {"resourceType": "Questionnaire", "url": "http://clinic.example/f", "item": items}
    found = read_form(json.dumps(whole | more).encode(), "form.json")
    check_form(found)
    return found


def answered(found: Questionnaire, **answers: Any) -> Filled:
    """With these answers."""
    offered = {each.link_id: Offer(options_of(each.answer_option, ())) for each in found.every()}
    return fill(found, answers, offered, CLOCK)


def calculated(expression: str, name: str = "calculatedExpression") -> dict[str, Any]:
    value = {"language": "text/fhirpath", "expression": expression}
    return {"url": f"{SDC}sdc-questionnaire-{name}", "valueExpression": value}


def kept(filled: Filled) -> dict[str, list[Any]]:
    """Answers by linkId, as they would be kept."""
    found: dict[str, list[Any]] = {}
    waiting = list(filled.response()["item"])
    while waiting:
        item = waiting.pop(0)
        for answer in item.get("answer", ()):
            waiting += answer.get("item", ())
            value = next(answer[name] for name in answer if name != "item")
            found.setdefault(item["linkId"], []).append(value)
        waiting += item.get("item", ())
    return found


@pytest.mark.parametrize(
    ("type_", "typed", "value"),
    [
        ("decimal", "37,5", "37.5"),
        ("decimal", "٣٧٫٥", "37.5"),
        ("decimal", "4.00", "4.00"),
        ("decimal", "1,250", None),
        ("decimal", "10²", None),
        ("decimal", "1e3", None),
        ("integer", "12", "12"),
        ("integer", "12.5", None),
        ("boolean", "yes", True),
        ("boolean", "no", False),
        ("boolean", "perhaps", None),
        ("date", "2026-03", "2026-03"),
        ("date", "soon", None),
        ("dateTime", "2026-03-31 9:30", "2026-03-31T09:30:00+06:30"),
        ("time", "25:00", None),
        ("url", "no address", None),
        ("string", " ginger ", "ginger"),
        ("string", "\x07", None),
    ],
)
def test_an_answer_is_read_or_asked_again(type_: str, typed: str, value: Any) -> None:
    """Nothing is guessed, and no digit is lost."""
    filled = answered(form({"linkId": "a", "type": type_}), a=typed)
    assert kept(filled) == ({"a": [value]} if value is not None else {})
    assert bool(filled.faults()) is (value is None)


YES = {"question": "a", "operator": "=", "answerBoolean": True}
MANY = {"question": "n", "operator": ">", "answerInteger": 3}


@pytest.mark.parametrize(
    ("behavior", "a", "n", "is_asked"),
    [
        ("all", "yes", "4", True),
        ("all", "yes", "3", False),
        ("any", "yes", "3", True),
        ("any", "no", "3", False),
        ("any", None, "4", True),
        ("all", None, None, False),
    ],
)
def test_conditions_are_joined_as_the_form_says(
    behavior: str, a: str | None, n: str | None, is_asked: bool
) -> None:
    """A question without an answer fits no condition; what is not asked is not kept."""
    found = form(
        {"linkId": "a", "type": "boolean"},
        {"linkId": "n", "type": "integer"},
        {
            "linkId": "g",
            "type": "group",
            "enableWhen": [YES, MANY],
            "enableBehavior": behavior,
            "item": [{"linkId": "w", "type": "string", "required": True}],
        },
    )
    filled = answered(found, a=a, n=n, w="why")
    assert ("w" in kept(filled)) is is_asked
    assert bool(answered(found, a=a, n=n).faults()) is is_asked


def test_a_condition_over_what_is_not_asked_is_not_met() -> None:
    """Three questions in a row: the first one closes the third too."""
    after = {"question": "b", "operator": "=", "answerBoolean": True}
    found = form(
        {"linkId": "c", "type": "string", "enableWhen": [after]},
        {"linkId": "a", "type": "boolean"},
        {"linkId": "b", "type": "boolean", "enableWhen": [YES]},
    )
    assert kept(answered(found, a="yes", b="yes", c="x")) == {"c": ["x"], "a": [True], "b": [True]}
    assert kept(answered(found, a="no", b="yes", c="x")) == {"a": [False]}


def test_a_group_that_repeats_has_its_own_answers() -> None:
    """A condition within it looks at the same time first; one that was left blank is none."""
    old = {"question": "age", "operator": ">=", "answerInteger": 18}
    child = (
        {"linkId": "name", "type": "string", "required": True},
        {"linkId": "age", "type": "integer"},
        {"linkId": "work", "type": "string", "enableWhen": [old]},
    )
    found = form({"linkId": "child", "type": "group", "repeats": True, "item": child})
    times = [
        {"name": "Aye", "age": 20, "work": "rice"},
        {"name": "Mu", "age": 4, "work": "none"},
        {},
    ]
    filled = answered(found, child=times)
    assert not filled.faults()
    assert len(filled.response()["item"]) == 2
    assert kept(filled) == {"name": ["Aye", "Mu"], "age": ["20", "4"], "work": ["rice"]}
    assert answered(found, child=[{"age": 3}]).faults()


def test_a_score_needs_all_that_it_adds() -> None:
    """No answer is not 0. Scores count by FHIR's ``ordinalValue``."""
    score = {"url": f"{CORE}ordinalValue", "valueDecimal": 2}
    offered = [{"valueCoding": {"code": "x", "display": "Often", "extension": [score]}}]
    both = " + ".join(f"%resource.item.where(linkId='{n}').answer.value.ordinal()" for n in "ab")
    found = form(
        {"linkId": "a", "type": "choice", "answerOption": offered},
        {"linkId": "b", "type": "choice", "answerOption": offered},
        {"linkId": "s", "type": "integer", "readOnly": True, "extension": [calculated(both)]},
        {
            "linkId": "high",
            "type": "boolean",
            "enableWhen": [{"question": "s", "operator": ">=", "answerInteger": 4}],
        },
    )
    assert "s" not in kept(answered(found, a="Often"))
    filled = answered(found, a="Often", b="x", high="yes", s="99")
    assert kept(filled)["s"] == ["4"]
    assert kept(filled)["high"] == [True]


@pytest.mark.parametrize(
    ("expression", "value"),
    [
        ("%resource.item.where(linkId != 's').answer.value.sum()", "7"),
        ("(%weight / (%height * %height)).round(1)", "24.2"),
        ("iif(%weight > 60, 1, 2)", "1"),
        ("%missing + 1", None),
    ],
)
def test_variables_are_worked_out_first(expression: str, value: str | None) -> None:
    """Of the form, then of the item; what cannot be calculated is no answer."""

    def variable(name: str, text: str) -> dict[str, Any]:
        value = {"name": name, "language": "text/fhirpath", "expression": text}
        return {"url": f"{CORE}variable", "valueExpression": value}

    found = form(
        {"linkId": "a", "type": "integer"},
        {"linkId": "b", "type": "integer"},
        {"linkId": "s", "type": "decimal", "readOnly": True, "extension": [calculated(expression)]},
        extension=[variable("weight", "70"), variable("height", "1.70")],
    )
    result = kept(answered(found, a=3, b=4)).get("s")
    assert result == ([value] if value else None)
    assert bool(list(unsupported_features(found))) is (value is None)


def test_what_turns_in_a_circle_is_refused() -> None:
    """A number that counts itself never settles."""
    more = calculated("%resource.item.answer.value.sum() + 1")
    found = form(
        {"linkId": "a", "type": "integer"},
        {"linkId": "s", "type": "integer", "readOnly": True, "extension": [more]},
    )
    with pytest.raises(Invalid, match="depend on each other"):
        answered(found, a=1)


@pytest.mark.parametrize(
    ("item", "says"),
    [
        ({"linkId": "", "type": "string"}, "linkId"),
        ({"linkId": "a", "type": "attachment", "required": True}, "attachment"),
        ({"linkId": "a", "type": "string", "enableWhen": [YES | {"question": "z"}]}, "nowhere"),
        ({"linkId": "a", "type": "string", "enableWhen": [YES, MANY]}, "enableBehavior"),
        (
            {"linkId": "a", "type": "string", "enableWhen": [{"question": "n", "operator": "="}]},
            "with nothing",
        ),
        ({"linkId": "a", "type": "string", "modifierExtension": [{"url": "x"}]}, "modifier"),
    ],
)
def test_what_would_change_the_meaning_is_refused(item: dict[str, Any], says: str) -> None:
    """Before anybody fills it in."""
    with pytest.raises(Invalid, match=says):
        form(item, {"linkId": "n", "type": "integer"})


@pytest.mark.parametrize(
    ("item", "says"),
    [
        ({"type": "attachment"}, "pictures"),
        ({"type": "string", "extension": [{"url": f"{CORE}regex", "valueString": "a"}]}, "regex"),
        (
            {
                "type": "integer",
                "extension": [
                    calculated("1")
                    | {"valueExpression": {"language": "text/cql", "expression": "1"}}
                ],
            },
            "not in FHIRPath",
        ),
        (
            {"type": "string", "_text": {"extension": [{"url": f"{CORE}translation"}]}},
            "translation",
        ),
        ({"type": "integer", "extension": [calculated("1 +")]}, "not FHIRPath"),
        ({"type": "integer", "extension": [calculated("1 2")]}, "not FHIRPath"),
        ({"type": "string", "extension": [calculated("'a'.matches('a')")]}, "matches"),
    ],
)
def test_what_does_not_work_here_is_named(item: dict[str, Any], says: str) -> None:
    """With its item, when the form is loaded."""
    (lack,) = unsupported_features(form({"linkId": "photo", **item}))
    assert lack.startswith("photo: ")
    assert says in lack


@pytest.mark.parametrize("path", sorted(OWN.glob("*.json")), ids=lambda path: path.stem)
def test_our_own_forms_work_whole(path: Path) -> None:
    """Nothing of them is unsupported."""
    found = read_form(path.read_bytes(), path.name)
    check_form(found)
    assert list(unsupported_features(found)) == []


def test_the_due_date_is_280_days_after_the_last_period() -> None:
    """5 January 2026 gives 12 October; a danger sign asks for a referral."""
    found = read_form((OWN / "antenatal.json").read_bytes(), "antenatal.json")
    filled = answered(found, danger=["Fits"], period="2026-01-05")
    assert kept(filled)["due"] == ["2026-10-12"]
    refer = {each.item.link_id: each.is_asked for each in filled.every()}["refer"]
    assert refer
    calm = {each.item.link_id: each for each in answered(found, danger=["None"]).every()}
    assert not calm["refer"].is_asked
    assert answered(found, danger=["None", "Fits"]).faults()


@pytest.mark.skipif(not SAMPLES.exists(), reason="no hl7-fhir-r4-examples; set P2PMED_DATA")
def test_the_specification_s_examples_are_forms() -> None:
    """Those with an address are taken, and nothing of them is left out in silence."""
    taken = []
    for path in sorted(SAMPLES.glob("*.json")):
        found = read_form(path.read_bytes(), path.name)
        if found.url:
            check_form(found)
            assert {each.partition(" ")[2] for each in unsupported_features(found)} <= {
                "it offers no answer to choose",
                "additional-information has no effect",
            }
            taken.append(answered(found))
    assert len(taken) == 4


@pytest.mark.parametrize(
    "expression",
    ["%resource.item.where(linkId != 's').answer.value.sum()", "%all.aggregate($this + $total, 0)"],
)
def test_no_sum_is_stored_from_a_part_of_its_answers(expression):
    """The blank question is one that counts; a blank remark is none."""
    every = "%resource.item.where(linkId != 's').answer.value"
    variable = {"name": "all", "language": "text/fhirpath", "expression": every}
    source = {
        "resourceType": "Questionnaire",
        "extension": [{"url": "http://x.example/variable", "valueExpression": variable}],
        "item": [
            *({"linkId": link, "type": "integer"} for link in "ab"),
            {"linkId": "remark", "type": "string"},
            {"linkId": "s", "type": "integer", "readOnly": True, "extension": [{
                "url": f"http://x.example/{CALCULATED}",
                "valueExpression": {"language": "text/fhirpath", "expression": expression},
            }]},
        ],
    }  # fmt: skip
    made = read_form(json.dumps(source).encode(), "form")
    assert kept(fill(made, {"a": 3, "b": 4}, {}, CLOCK))["s"] == ["7"]
    partly = fill(made, {"a": 3}, {}, CLOCK)
    assert "s" not in kept(partly)
    assert partly.notes() == [f"s: not calculated: {PARTLY}"]


@pytest.mark.parametrize(
    ("wanted", "is_asked", "is_sure"),
    [
        ({"answerQuantity": {"value": 2500, "code": "g"}}, True, True),
        ({"answerQuantity": {"value": 3500, "code": "g"}}, False, True),
        ({"answerQuantity": {"value": 5, "code": "cm"}}, True, False),
        ({"answerInteger": 5}, True, False),
    ],
)
def test_a_condition_that_cannot_be_compared_is_unknown(wanted, is_asked, is_sure):
    """Then the question is asked; another unit of the same kind is converted."""
    items = [
        {"linkId": "a", "type": "quantity"},
        {
            "linkId": "b",
            "type": "string",
            "enableWhen": [{"question": "a", "operator": ">", **wanted}],
        },
    ]
    made = read_form(json.dumps({"resourceType": "Questionnaire", "item": items}).encode(), "form")
    asked = fill(made, {"a": "3 kg"}, {}, CLOCK).top[1]
    assert (asked.is_asked, not asked.unsure) == (is_asked, is_sure)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_form_that_windows_saved_is_the_same(encoding: str) -> None:
    """Notepad writes a byte order mark, and PowerShell UTF-16."""
    text = '{"resourceType": "Questionnaire", "title": "产检"}'
    assert open_package(text.encode(encoding), "f") == open_package(text.encode(), "f")


def test_a_date_that_could_be_two_names_both() -> None:
    """So that nobody types it again as it was."""
    [item] = form({"linkId": "d", "type": "date"}).every()
    with pytest.raises(Invalid, match="2026-03-04 or 2026-04-03"):
        read_answer(item, "03/04/2026", (), CLOCK)
