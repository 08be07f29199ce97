"""What 0.1.0 to 0.3.0 wrote as finished English is read into today's sentences."""

from __future__ import annotations

import re

import pytest

from p2pmed.medical.earlier.stored_english import read_stored_sentence, value_in_stored_text
from p2pmed.medical.pages.record_translation import ClinicLanguage

PACK = "药, 2 capsules 3 times a day for 5 days (allergy considered: 无关), lot 1,2, pack 7"


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        ("flag", "Very sleepy, Pressure, upper 190 mmHg, Pulse 150 a minute. Sent to hospital"),
        ("given", PACK),
        ("dosage", "½ tablet once on one day in 14: NOT every day, 饭后"),
        ("event", "皮疹\n瘙痒 (after Hepatitis B, lot 2401)"),
        ("request", "Referral on paper: 县医院"),
        ("warned", "药 was given. Allergic to penicillin. This contains it. Reason: 已服用"),
        ("warned", "norfloxacin is not usually given under 18 years of age."),
        ("warned", "药: it is in no table here. Ask: has any medicine ever made you ill?"),
        ("paper", "Cannot work. From 2027-03-01 to 2027-03-04. Seen on 2027-03-01. 李"),
        ("quoted", "2027-03-01 药: 1 tablet twice a day; 6 tablets [handed out]"),
    ],
)
def test_an_old_wording_keeps_its_english_and_has_a_translation(kind, text):
    assert read_stored_sentence(text, kind) == text
    assert re.findall(
        "[A-Za-z]+", ClinicLanguage("zh").amount(read_stored_sentence(text, kind))
    ) in ([], ["mmHg"])


def test_values_are_found_by_their_kind():
    found = [
        value_in_stored_text(PACK, "given", kind) for kind in ("medicine", "reason", "lot", "pack")
    ]
    assert found == ["药", "无关", "1,2", "7"]
    assert value_in_stored_text("Paracetamol, pack of ten, white", "given", "pack") == ""


@pytest.mark.parametrize(
    ("kind", "text"), [("warned", "Allergic to x" + "." * 1_900), ("quoted", "x" + " [a]" * 490)]
)
def test_endless_wordings_end(kind, text):
    assert ClinicLanguage("en").amount(read_stored_sentence(text, kind)) == text
