"""A form calculates rightly, within its budget, or says that it could not."""

from __future__ import annotations

import json
import math
from datetime import date
from typing import Any

import pytest

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import Calendar
from p2pmed.medical.care.forms import expressions
from p2pmed.medical.care.forms.answer_parser import Clock, options_of, shown
from p2pmed.medical.care.forms.filled_form import Filled, Offer, fill
from p2pmed.medical.care.forms.questionnaire import read_form
from p2pmed.medical.care.forms.support import check_form, unsupported_features
from p2pmed.values import replace

CLOCK = Clock(date(2026, 7, 1), Calendar.GREGORIAN, "+06:30", "09:15:00")
CORE = "http://hl7.org/fhir/StructureDefinition/"
SDC = "http://hl7.org/fhir/uv/sdc/StructureDefinition/sdc-questionnaire-"
HIDDEN = {"url": f"{CORE}questionnaire-hidden", "valueBoolean": True}
CELSIUS = {"url": f"{CORE}questionnaire-unit", "valueCoding": {"code": "Cel"}}


def says(name: str, text: str, /, language: str = "text/fhirpath", **more: str) -> dict[str, Any]:
    value = {"language": language, "expression": text, **more}
    return {"url": (CORE if name == "variable" else SDC) + name, "valueExpression": value}


def of(link: str) -> str:
    return f"%resource.repeat(item).where(linkId='{link}').answer.value"


def result(text: str, type_: str = "string", *more: dict[str, Any]) -> dict[str, Any]:
    extension = [says("calculatedExpression", text), *more]
    return {"linkId": "r", "type": type_, "readOnly": True, "extension": extension}


def filled(items: list[dict[str, Any]], **answers: Any) -> Filled:
    whole = {"resourceType": "Questionnaire", "url": "urn:f", "item": items}
    form = read_form(json.dumps(whole).encode(), "form.json")
    check_form(form)
    offers = {each.link_id: Offer(options_of(each.answer_option, ())) for each in form.every()}
    return fill(form, answers, offers, CLOCK, patient={"birthDate": "2025-06-01"})


def kept(done: Filled) -> dict[str, str]:
    asked = (each for each in done.every() if each.is_asked and each.answers)
    return {each.item.link_id: ", ".join(map(shown, each.answers)) for each in asked}


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("1 + 2 * 3 - -1", "8"),
        ("10 - 3 - 2", "5"),
        ("1 / 3 * 3.0 > 0.99", "yes"),
        ("(7 div 2).toString() & '/' & (7 mod 2).toString()", "3/1"),
        ("2.5.round()", "3"),
        ("(0.94).power(0.5).round(3)", "0.97"),
        ("55.ln().exp().round(2).toString() & '%'", "55.00%"),
        (f"{of('heat')} >= 38.5 'Cel'", "yes"),
        (f"{of('heat')} = 39.6 'Cel'", "yes"),
        (f"{of('heat')} - 1 'Cel'", "38.6 Cel"),
        (f"{of('heat')}.value * 2", "79.2"),
        (f"{of('heat')} is Quantity and {of('no')}.ofType(FHIR.boolean).exists()", "yes"),
        ("1400 'mg' > 1 'g' and 115 'mm' = 11.5 'cm' and 2 weeks = 14 'd'", "yes"),
        ("1400 'mg'.toQuantity('g').value", "1.4"),
        ("item.where(answer.valueBoolean).count()", "0"),
        (f"{of('no')}.not()", "yes"),
        (f"iif({of('no')}, 'a', 'b')", "b"),
        ("{} and false", "no"),
        ("{} or false", None),
        ("false implies {}", "yes"),
        ("(1 | 2 | 2 | 3).aggregate($this + $total, 0)", "6"),
        ("(3 | 1 | 2).select($this * $index).max()", "4"),
        ("(1 | 2).where($this > 1).combine(5).avg()", "3.5"),
        ("('a' | 'b')[1].upper() + 'cd'.substring(1)", "Bd"),
        ("'b' in ('a' | 'b') and ('a' | 'b').exclude('a') = 'b' and 'A  b' ~ 'a B'", "yes"),
        ("%questionnaire.item.count().toString() & %qitem.linkId", "3r"),
        ("QuestionnaireResponse.descendants().where(linkId = 'no').answer.value", "no"),
        ("today() - 1 year", "2025-07-01"),
        ("%patient.birthDate + 6 months <= today()", "yes"),
        ("%patient.birthDate = @2025-06-01 and today() > @2026-06-30", "yes"),
        ("now()", "2026-07-01T09:15:00+06:30"),
        ("now() > @2026-07-01T02:00:00Z and now() - 4 hours > @2026-06-30", "yes"),
        ("@2026-01-31 + 1 month", "2026-02-28"),
        ("@2026-01 + 1 year", "2027-01"),
        ("1 / 0", None),
    ],
)
def test_an_expression_gives_what_fhirpath_says(text: str, value: str | None) -> None:
    """Amounts, dates, three-valued logic and the form's own definition too."""
    heat = {"linkId": "heat", "type": "quantity", "extension": [CELSIUS]}
    done = filled([heat, {"linkId": "no", "type": "boolean"}, result(text)], heat="39.6", no="no")
    assert (kept(done).get("r"), done.notes()) == (value, [])


TEN = "(0|1|2|3|4|5|6|7|8|9)"


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("(1).repeat($this + 1).count()", "too many steps"),
        ("'a'.repeat($this + $this).count()", "over 100000 characters"),
        (f"{TEN}.aggregate($total * $total, 99)", "over 100 digits"),
        ("9.power(9.power(9))", "too many steps"),
        ("1.5.round(999999999)", "too many steps"),
        (f"{TEN}.aggregate($total.replace('a', $total), 'aaaa')", "too many steps"),
        (f"{TEN}.select(" * 7 + "%questionnaire" + ")" * 7 + ".count()", "too many steps"),
        ("'a'.matches ('a')", "matches()"),
        ("'a'.`matches`('a')", "matches()"),
        ("(" * 1_500 + "1" + ")" * 1_500, "not FHIRPath"),
        ("1 'Cel' > 1 'kg'", "units"),
        ("'secret' * 2", "wrong type"),
        ("1 | 2", "several values"),
    ],
    ids=lambda each: each[:30],
)
def test_what_cannot_be_calculated_is_told(text: str, why: str) -> None:
    """It ends, gives no value, quotes no answer, and does not block saving."""
    done = filled([result(text)])
    (note,) = done.notes()
    assert why in note
    assert "secret" not in note
    assert (kept(done), done.faults()) == ({}, [])


def test_a_form_has_one_budget(monkeypatch: pytest.MonkeyPatch) -> None:
    """Many expressions cannot do together what one may not."""
    monkeypatch.setattr(expressions, "FORM_STEPS_MAX", 1_000)
    with pytest.raises(Invalid, match="too many steps"):
        filled([result(f"{TEN}.count()") | {"linkId": f"r{n}"} for n in range(50)])


def test_a_variable_of_a_group_is_of_that_group() -> None:
    """Each child has the dose for its own weight."""
    kg = says("variable", "item.where(linkId='kg').answer.value", name="kg")
    items = [{"linkId": "kg", "type": "decimal"}, result("%kg * 15", "decimal")]
    group = {"linkId": "g", "type": "group", "repeats": True, "extension": [kg], "item": items}
    done = filled([group], g=[{"kg": 8}, {"kg": 10}])
    assert [shown(each.answers[0]) for each in done.every() if each.is_calculated] == ["120", "150"]
    with pytest.raises(Invalid, match="'kg' is not a question"):
        filled([group], kg=8)


@pytest.mark.parametrize("path", ["answer.value", "answer", "where(answer.exists())"])
def test_a_score_needs_the_weight_of_every_chosen_answer(path: str) -> None:
    """Answers in words have weights too; a typed answer is no part of the score."""
    weight = [{"url": f"{CORE}itemWeight", "valueDecimal": 3}]
    offered = [{"valueString": "daily", "extension": weight}, {"valueCoding": {"code": "odd"}}]
    asked = [{"linkId": n, "type": "choice", "answerOption": offered} for n in "ab"]
    score = result(f"%resource.item.{path}.weight().sum()", "integer")
    items = [*asked, {"linkId": "name", "type": "string"}, score]
    assert kept(filled(items, a="daily", b="daily", name="Mu"))["r"] == "6"
    done = filled(items, a="daily", b="odd")
    assert "r" not in kept(done)
    assert "counts for" in done.notes()[0]


@pytest.mark.parametrize(
    "condition",
    [
        {"extension": [says("enableWhenExpression", f"{of('months')} >= 6")]},
        {"enableWhen": [{"question": "months", "operator": ">=", "answerInteger": 6}]},
    ],
)
def test_a_question_whose_condition_is_unknown_is_asked(condition: dict[str, Any]) -> None:
    """Its answer is kept but not needed; nothing is calculated of what is unknown."""
    age = [HIDDEN, says("initialExpression", "Months", "text/cql-identifier")]
    items = [
        {"linkId": "months", "type": "integer", "required": True, "extension": age},
        {"linkId": "arm", "type": "integer", "required": True, **condition},
        result(f"iif({of('months')} < 6, 'infant', 'child')"),
    ]
    done = filled(items, arm=105)
    assert kept(done) == {"arm": "105"}
    assert [each.partition(":")[0] for each in done.notes()] == ["months", "arm", "r"]
    assert not filled(items).faults()
    assert any(each.startswith("arm: asked whether") for each in unsupported_features(done.form))
    young = filled(items, months=3, arm=105)
    assert kept(young) == {"months": "3", "r": "infant"}
    assert young.notes() == [
        "arm: this question does not apply with these answers, so it was not saved"
    ]


def test_nothing_hidden_blocks_saving() -> None:
    """A hidden time is the clinic's; a hidden result of the wrong type is told."""
    when = [HIDDEN, says("initialExpression", "now() + 1 hour")]
    items = [{"linkId": "t", "type": "dateTime", "extension": when}, result("'x'", "date", HIDDEN)]
    done = filled(items)
    assert (kept(done), done.faults()) == ({"t": "2026-07-01T10:15:00+06:30"}, [])
    assert done.notes()[0].startswith("r: not calculated")


def test_answers_that_rule_each_other_out_are_both_marked() -> None:
    """A result beside "no test was possible", as WHO's forms for sick children have it."""
    items = [
        {
            "linkId": one,
            "type": "string",
            "extension": [says("enableWhenExpression", f"{of(other)}.empty()")],
        }
        for one, other in ("ab", "ba")
    ]
    assert [each.item.link_id for each in filled(items, a="8", b="none").faults()] == ["a", "b"]
    assert kept(filled(items, a="8")) == {"a": "8"}


@pytest.mark.parametrize("calendar", list(Calendar))
def test_a_calculated_date_is_the_same_day_in_every_calendar(calendar: Calendar) -> None:
    """It is not read as if somebody had typed it."""
    form = filled([result("today() + 280 days", "date")]).form
    assert kept(fill(form, {}, {}, replace(CLOCK, calendar=calendar))) == {"r": "2027-04-07"}


def test_a_risk_is_worked_out_from_logarithms_by_the_branch_that_fits() -> None:
    """What a form like HL7's Framingham needs; the equation is invented."""
    variables = {
        "age": "item.where(linkId='age').answer.value",
        "sex": "item.where(linkId='sex').answer.value.display",
        "sum": "2.5 * (%age.ln() - 3.9) - 0.1 * (%age.ln() * %age.ln() - 15.2)",
        "hers": "iif(%sex = 'Female', 1 - (0.98).power(%sum.exp()), {})",
        "his": "iif(%sex = 'Male', iif(%age <= 70, 1 - (0.94).power((%sum).exp()), {}), {})",
        "risk": "%hers | %his",
    }
    sexes = [{"valueCoding": {"code": each[0], "display": each}} for each in ("Female", "Male")]
    items = [
        {"linkId": "age", "type": "integer"},
        {"linkId": "sex", "type": "choice", "answerOption": sexes},
        result("iif(%risk.exists(), (%risk * 100).round(2).toString() & '%', {})"),
    ]
    extension = [says("variable", text, name=name) for name, text in variables.items()]
    form = [{"linkId": "g", "type": "group", "extension": extension, "item": items}]
    power = math.exp(2.5 * (math.log(55) - 3.9) - 0.1 * (math.log(55) ** 2 - 15.2))
    for sex, base in (("F", 0.98), ("M", 0.94)):
        assert kept(filled(form, age=55, sex=sex))["r"] == f"{100 * (1 - base**power):.2f}%"
    assert "r" not in kept(filled(form, sex="M"))


@pytest.mark.parametrize(("answer", "wanted"), [("often", "Refer"), ("never", "Fine"), ("", None)])
def test_a_verdict_is_taken_from_the_forms_own_choices(answer: str, wanted: str | None) -> None:
    """What a form like HL7's Hunger Vital Sign needs."""
    choice = "%questionnaire.item.where(linkId = 'r').answerOption.value.where(code='{}')".format
    at_risk = f"'often'.combine('daily') contains {of('q')}.code"
    text = f"iif({of('q')}.exists(), iif({at_risk}, {choice('1')}, {choice('0')}), {{}})"
    verdicts = [{"code": "0", "display": "Fine"}, {"code": "1", "display": "Refer"}]
    offered = [{"valueCoding": {"code": code}} for code in ("often", "never")]
    items = [
        {"linkId": "q", "type": "choice", "answerOption": offered},
        result(text, "choice") | {"answerOption": [{"valueCoding": each} for each in verdicts]},
    ]
    assert kept(filled(items, **({"q": answer} if answer else {}))).get("r") == wanted


def test_an_index_and_a_folded_score_are_calculated() -> None:
    """What forms like HL7's body mass index and item weights need."""
    index = result(f"({of('kg')} / ({of('cm')} * 0.01).power(2)).round(1)", "decimal")
    sizes = [{"linkId": name, "type": "decimal"} for name in ("kg", "cm")]
    assert kept(filled([*sizes, index], kg=70, cm=178))["r"] == "22.1"
    weight = [{"url": f"{CORE}itemWeight", "valueDecimal": 3}]
    offered = [{"valueCoding": {"code": "daily"}, "extension": weight}]
    asked = [{"linkId": name, "type": "choice", "answerOption": offered} for name in "abc"]
    within = "%resource.repeat(item).where(linkId='g').item"
    enough = says("enableWhenExpression", f"{within}.where(answer.exists()).count() >= 2")
    score = result(
        f"{within}.answer.value.weight().aggregate($this + $total, 0)", "integer", enough
    )
    form = [{"linkId": "g", "type": "group", "item": asked}, score]
    assert kept(filled(form, a="daily", b="daily", c="daily"))["r"] == "9"
    assert "r" not in kept(filled(form, a="daily", b="daily"))
