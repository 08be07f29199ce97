"""A dataclass as a record type: what is declared, stored and read, without a node."""

import dataclasses
import json
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum, Flag, StrEnum, auto
from typing import Annotated, Literal

import pytest

from p2pmed import Invalid, from_json, to_json
from p2pmed.medical import (
    Category,
    Coding,
    Quantity,
    QuestionnaireResponse,
    missing_fields,
    read_typed,
    record_type,
    replace,
    reveal,
)
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.record.typed.record_fields import comparable, stored_fields
from p2pmed.medical.record.typed.record_types import require_declaration

PATIENT = bytes(range(16))
NOON = datetime(2026, 3, 1, 12, 0, 0, 123456, timezone(timedelta(hours=6, minutes=30)))
type Score = Annotated[int, "0 to 10"]


class Lie(Enum):
    HEAD = auto()
    BREECH = auto()


class Level(StrEnum):
    LOW = "low"
    HIGH = "high"


class Mixed(Flag):
    ONE = auto()


def declared(hint, *, name="test.one", category="general", **more):
    """A type with one field ``value``, and others with their defaults."""
    others = [(key, type(each), field(default=each)) for key, each in more.items()]
    made = dataclasses.make_dataclass("One", [("value", hint), *others], frozen=True, slots=True)
    return record_type(name, category=category)(made)


def written(value):
    raw = require_declaration(type(value)).to_fhir(value, PATIENT, at="2026-03-01", written_ms=1)
    return read_resource(raw).raw  # checked as FHIR R4


def read(cls, raw):
    return require_declaration(cls).read(parse_json(raw, "record"), PATIENT)


def corrected(raw, value):
    return read_resource(require_declaration(type(value)).corrected(raw, value, PATIENT)).raw


@pytest.mark.parametrize(
    ("hint", "values"),
    [
        (bool, [True, False]),
        (Score, [0, -3, 2**31, -(2**62)]),
        (float, [0.0, 0.1, 1e-7, 1e22]),
        (Decimal, [Decimal("6.50"), Decimal("1E+3"), Decimal(0)]),
        (str, ["", " ", " two\nlines ", '孕 "x"', "12"]),
        (date, [date(2090, 2, 28), date(987, 1, 1)]),
        (datetime, [NOON, NOON.astimezone(UTC)]),
        (Quantity, [Quantity(value=Decimal("9.10"), unit="g/dL", comparator="<")]),
        (Coding, [Coding("a", "urn:test", "A"), Coding("b", "urn:test")]),
        (Lie, [Lie.BREECH]),
        (Level, [Level.HIGH]),
        (Literal["a", 1, True], ["a", 1, True]),
        (tuple[Level, ...], [(), (Level.LOW,), (Level.HIGH, Level.LOW, Level.HIGH)]),
        (list[int] | None, [None, [], [0]]),
        (str | None, [None, ""]),
    ],
)
def test_each_kind_of_value_comes_back_the_same_also_through_json(hint, values):
    cls = declared(hint)
    for value in values:
        back = read_typed(written(cls(value)))
        assert back == cls(value)
        assert reveal(back) == reveal(cls(value))
        assert type(back.value) is type(value)
        assert from_json(cls, json.dumps(to_json(back))) == back


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        *((bool, 1), (int, True), (int, "3"), (int, 1.5), (int, 2**64), (int, None)),
        *((float, float("nan")), (Decimal, Decimal("Infinity")), (float, "1"), (str, 3)),
        *((str, "\ud800"), (str, "x" * 1_000_000), (date, NOON), (date, "2026-03-01")),
        *((datetime, NOON.replace(tzinfo=None)), (Level, "Wang"), (Lie, 1), (Literal[1], True)),
        *((tuple[str, ...], "ab"), (tuple[str, ...], ("",)), (list[int], [None])),
        (list[int], [1] * 257),
    ],
    ids=lambda each: type(each).__name__,
)
def test_a_wrong_value_is_refused_by_its_field_and_not_repeated(hint, value):
    with pytest.raises(Invalid) as refused:
        written(declared(hint)(value))
    assert refused.value.field == "One.value"
    assert "Wang" not in str(refused.value)


@pytest.mark.parametrize(
    "hint",
    [bytes, dict[str, int], int | str, tuple[int, int], list, list[list[int]], Mixed, object],
)
def test_a_field_that_no_record_can_store_fails_at_the_declaration(hint):
    with pytest.raises(TypeError, match=r"One\.value"):
        declared(hint)


def test_a_declaration_needs_a_dataclass_a_plain_name_and_a_clinical_category():
    with pytest.raises(TypeError):
        record_type("test.plain", category="general")(type("Plain", (), {}))
    for name, category, wrong in (
        ("Risk assessment", "general", "name"),
        ("test.one", "secret", "category"),
        ("test.one", Category.DEMOGRAPHICS, "category"),
        ("test.one", Category.CONSENT, "category"),
    ):
        with pytest.raises(Invalid) as refused:
            record_type(name, category=category)
        assert refused.value.field == wrong


@pytest.mark.parametrize(
    ("name", "title", "attribute", "label", "needed"),
    [
        ("test.one", "HIV follow-up", "value", "", Category.HIV_STI),
        ("test.one", "", "hiv_status", "", Category.HIV_STI),
        ("test.one", "", "hasDepression", "Mood", Category.MENTAL_HEALTH),
        ("test.one", "", "value", "梅毒", Category.HIV_STI),
        ("test.abortion_care", "Care", "value", "", Category.REPRODUCTIVE),
    ],
)
def test_a_restricted_word_needs_its_own_category(name, title, attribute, label, needed):
    def declare(category):
        fields = [(attribute, bool, field(metadata={"title": label}))]
        made = dataclasses.make_dataclass("One", fields)
        return record_type(name, category=category, title=title)(made)

    for other in (Category.GENERAL, Category.SUBSTANCE_USE):
        with pytest.raises(Invalid) as refused:
            declare(other)
        assert refused.value.code == "restricted-word"
    assert read_resource(written(declare(needed)(True))).category is needed


def test_a_value_restricts_its_record_and_an_ordinary_one_has_the_declared_category():
    note = declared(str, category="laboratory")
    assert read_resource(written(note("Pregnant, pre-eclampsia"))).category is Category.LABORATORY
    assert read_resource(written(note("Partner has HIV"))).category is Category.HIV_STI
    for hint, value in (
        (tuple[str, ...], ("Anaemia", "Syphilis")),
        (Literal["hiv_positive"], "hiv_positive"),
        (Coding, Coding("B20", "http://hl7.org/fhir/sid/icd-10")),
    ):
        assert read_resource(written(declared(hint)(value))).category is Category.HIV_STI


def test_a_default_is_no_fact_and_a_correction_does_not_make_it_one():
    old, new = declared(int), declared(int, smokes=False)
    raw = written(old(1))
    value = read(new, raw)
    assert (value.smokes, missing_fields(value)) == (None, ("smokes",))
    assert stored_fields(json.loads(corrected(raw, replace(value, value=2)))) == {"value": 2}
    assert read(new, corrected(raw, replace(value, smokes=False))) == new(1, False)


def test_a_later_field_without_a_default_needs_no_value_in_a_correction():
    raw = written(declared(int)(1))
    made = dataclasses.make_dataclass("One", [("value", int), ("weeks", int)])
    new = record_type("test.one", category="general")(made)
    assert read(new, corrected(raw, replace(read(new, raw), value=2))) == new(2, None)


def test_an_older_class_keeps_the_fields_and_choices_that_it_lacks():
    old = declared(tuple[Literal["a"], ...], note="")
    new = declared(tuple[Literal["a", "b"], ...], note="", smokes=False)
    raw = written(new(("a", "b"), "first", True))
    value = read(old, raw)
    assert missing_fields(value) == ("value",)
    assert read(new, corrected(raw, replace(value, note=""))) == new(("a", "b"), "", True)
    assert read(new, corrected(raw, old(("a",), "x"))) == new(("a",), "x", True)


def test_a_correction_keeps_a_restriction_and_adds_that_of_a_newer_class():
    ordinary = declared(int)
    restricted = declared(int, category="hiv_sti", hiv_test=False)
    for raw in (
        corrected(written(ordinary(1)), restricted(1)),
        corrected(written(restricted(1)), ordinary(2)),
    ):
        assert read_resource(raw).category is Category.HIV_STI


def test_a_value_of_another_type_corrects_nothing():
    with pytest.raises(Invalid):
        corrected(written(declared(int)(1)), declared(int, name="test.other")(1))


def test_without_its_class_a_record_is_a_form_with_answers_by_name():
    raw = written(declared(str)("high")).replace(b"test.one", b"test.undeclared")
    form = read_typed(raw)
    assert isinstance(form, QuestionnaireResponse)
    assert [(each.link_id, each.value) for each in form.answers] == [("value", "high")]


def test_a_repr_hides_the_fields_unless_the_class_has_its_own():
    @record_type("test.shown", category="general")
    @dataclass
    class Shown:
        def __repr__(self):
            return "mine"

    assert (repr(declared(str)("Wang")), repr(Shown())) == ("<One>", "mine")


def test_equal_values_compare_equal_and_no_others():
    assert comparable(2) == comparable(Decimal("2.00"))
    assert comparable(NOON) == comparable(NOON.astimezone(UTC))
    assert len({*map(comparable, (1, True, "1", "True", NOON, NOON.date(), "2026-03-01"))}) == 7
