"""Words count only by a choice or an exact name; all others wait."""

from __future__ import annotations

import re
import unicodedata
from decimal import Decimal

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from typed_lines import condition_of, observation_of

from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.catalogue import (
    PROBLEM_KINDS,
    diagnosis_in,
    lab_result_in,
    parse_lab_result,
    shipped_catalogue,
    typed_diagnosis,
)
from p2pmed.medical.catalogue.choices import chosen, meaning_of
from p2pmed.medical.catalogue.uncoded_words import coded, waiting_in
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.typed.fields import ICD_10
from tests.medical.catalogue.test_every_row import gate

ROWS = shipped_catalogue()
ABOUT = fhir.VisitSubject(patient=bytes(16), visit="0" * 32, at="2025-03-10")
NAMES = [name for row in ROWS.rows.values() for name in row.every_name]
PIECES = st.sampled_from(NAMES) | st.text(
    st.characters(categories=("L", "N", "P", "S")), max_size=6
)
TEXTS = st.builds(
    str.join,
    st.sampled_from((" ", "", ": ", " + ", ", ")),
    st.lists(PIECES, min_size=1, max_size=3),
).filter(str.strip)


def letters(text):
    """Coarser than the catalogue's spelling, and written apart from it."""
    return "".join(filter(str.isalpha, unicodedata.normalize("NFKD", text).casefold())).replace(
        "ـ", ""
    )


@pytest.mark.parametrize(
    ("text", "counts_as"),
    [
        ("T2DM", "Diabetes"),
        ("sospecha de sarampión", "Measles, suspected"),
        ("？疟疾", "Malaria, suspected"),
        ("孕34周", "Pregnancy"),
        ("BLOODY  DIARRHOEA.", "Dysentery"),
        ("No cholera", "Cholera, ruled out"),
        ("No appetite (R63.0)", "R63.0"),
        ("rice water (#cholera, confirmed)", "Cholera, confirmed"),
    ],
)
def test_an_exact_name_or_a_choice_counts(text, counts_as):
    """The stored record means what the writer saw."""
    assert typed_diagnosis(ROWS, text).counts_as() == counts_as
    assert diagnosis_in(ROWS, parse_json(condition_of(ABOUT, text), "")).counts_as() == counts_as


@pytest.mark.parametrize(
    ("text", "offered"),
    [
        *(
            (text, "measles")
            for text in ("susp. measles", "B05.9 Measles", "麻疹合并肺炎", "measels")
        ),
        *((text, "malaria") for text in ("Malaria contact", "Malaria not ruled out", "Malaria -")),
        ("Suspected case of cholera", "cholera"),
        ("TB to be excluded", "tuberculosis"),
        ("Diabetes insipidus", "diabetes"),
        ("Pneumonia (D10)", "pneumonia"),
        ("rubeola", "measles"),
        ("Anaemia (B12)", "anaemia"),
        ("إسهال مائي حاد", "diarrhoea"),
    ],
)
def test_other_words_wait_with_an_offer(text, offered):
    """However near they are to a name."""
    meaning = meaning_of(ROWS, "diagnosis", text)
    assert not meaning.counts_as
    assert offered in [each.pick for each in meaning.options[:3]]


def test_a_number_is_taken_only_in_a_unit_that_is_certain():
    """95 is no haemoglobin in g/dL, and 1,200 is two different numbers."""
    assert all(
        parse_lab_result(ROWS, e).waits
        for e in ("Hb: 95", "CD4: 1,200", "ALT: 1.200", "Creatinine: 2.1")
    )
    picks = [each.pick for each in meaning_of(ROWS, "test", "Hb: 95").options]
    assert "haemoglobin: 95 g/L" in picks
    assert meaning_of(ROWS, "test", "血钾：6.5↑").counts_as == "Potassium: 6.5 mmol/L"
    [text] = chosen(ROWS, "test", "Hb: 95", ["haemoglobin: 95 g/L"])
    assert lab_result_in(ROWS, parse_json(observation_of(ABOUT, text), "")).value == Decimal("9.5")
    assert lab_result_in(ROWS, parse_json(observation_of(ABOUT, "eGFR: <15"), "")).comparator == "<"


def test_what_an_earlier_version_stored_is_read_alike():
    """Its visits wrote T2DM as a code, and called every diagnosis confirmed."""
    told = {"code": {"coding": [{"system": ICD_10, "code": "T2DM"}]}}
    told["verificationStatus"] = {"coding": [{"code": "confirmed"}]}
    assert diagnosis_in(ROWS, told | {"encounter": ABOUT.encounter}).counts_as() == "Diabetes"
    assert diagnosis_in(ROWS, told).counts_as() == "Diabetes, confirmed"


@settings(max_examples=200, deadline=None)
@given(TEXTS)
@example("Malaria + anaemia")
@example("Cholera test: not positive")
def test_no_text_is_guessed_at_or_lost(text):
    """It counts as the row that it names; or it is listed, and a choice takes it off the list."""
    for kind, make, pick in (
        ("diagnosis", condition_of, "gout"),
        ("test", observation_of, "other-test"),
    ):
        members = parse_json(make(ABOUT, text), "record")
        meant = (lab_result_in if kind == "test" else diagnosis_in)(ROWS, members)
        if waiting := list(waiting_in(ROWS, members)):
            assert letters(meant.words + getattr(meant, "said", "")) == letters(text)
            assert not meant.counts_as()
            outcomes = gate(make(ABOUT, text), "Metformin")[0]
            assert outcomes["kidneys" if kind == "test" else "illnesses"] != "clear"
            [after] = coded(ROWS, members, *waiting[0], [pick], "")
            assert not list(waiting_in(ROWS, after))
        elif kind == "test":
            assert letters(meant.words) in map(letters, meant.row.every_name)
            assert not meant.answer or letters(meant.said) in map(letters, meant.answer.every_name)
        elif not any(code in unicodedata.normalize("NFKC", text).upper() for code in meant.codes):
            sure = ROWS.rows.get(meant.certainty)
            beside = "|".join(map(letters, sure.every_name if sure else ()))
            names = "|".join(map(letters, meant.row.every_name))
            assert meant.row.kind in PROBLEM_KINDS
            assert re.fullmatch(f"({beside}|)({names})({beside}|)", letters(text))
