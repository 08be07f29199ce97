"""How secret a text is, by its code and by its words."""

from __future__ import annotations

import base64
import json
import random

import pytest

from p2pmed.medical.fhir.display.sections import CERTIFICATES
from p2pmed.medical.fhir.secrecy import (
    WINDOW,
    hinted_restriction,
    is_of_pregnancy,
    restricted_category_in,
    restricted_category_of,
    texts_in_file,
)
from p2pmed.medical.record.keys.category_keys import Category

SECRETS = {
    Category.HIV_STI: (
        *("HIV抗体: 阳性", "HIV1/2 antibody: reactive", "Rapid test: HIV positive", "CD4 count: 9"),
        *("B20", "b20.1", "Wasting (B22.2)", "known B24 since May", "HIV wasting (R64)", "75622-1"),
        *(
            "فحص الايدز: إيجابي",
            "الإِيدز",
            "\uff28\uff29\uff36",
            "H.I.V.",
            "SÍFILIS",
            "ခုခံအားကျရောဂါ",
        ),
    ),
    Category.MENTAL_HEALTH: ("Low (F32.9)", "dépression", "Esquizofrenia", "产后抑郁", "PHQ9: 14"),
    Category.SUBSTANCE_USE: ("F11.2", "Héroïne", "Alcohol: 1.2", "酒精依赖", "إدمان", "အရက်စွဲ"),
    Category.REPRODUCTIVE: ("Pregnancy test: positive", "Z30.9", "fausse-couche", "人工流产"),
}


@pytest.mark.parametrize(
    ("text", "category"), [(text, kind) for kind, texts in SECRETS.items() for text in texts]
)
@pytest.mark.promise("privacy.md", "Topics are detected")
def test_a_secret_is_found_by_code_or_words(text: str, category: Category) -> None:
    """In any script, width, case and spelling of accents; a harmless code opens nothing."""
    assert restricted_category_of(text) is category


@pytest.mark.parametrize(
    "text",
    [
        *("Needs hearing aids", "Burn from alcohol stove", "Shivers, hives", "ST depression", ""),
        *("Catheter F20", "Vitamin B12", "慢性病", "酒精消毒", "Smokes (F17.2)", "Stiff neck"),
        *("Pregnancy check (Z34.9)", "Pre-eclampsia (O14.9)", "Psychological first aid course"),
    ],
)
def test_what_only_looks_like_a_secret_stays_open(text: str) -> None:
    """So does a pregnancy that goes on: the next clinic needs it."""
    assert hinted_restriction(text) is None


def test_traditional_names_are_as_secret_as_the_others() -> None:
    """But stagnant liver qi, epilepsy and rabies only share a character with them."""
    assert {*map(restricted_category_of, ("郁证", "癫狂", "脏躁", "抑郁证"))} == {
        Category.MENTAL_HEALTH
    }
    assert [*map(restricted_category_of, ("杨梅疮", "滑胎"))] == [
        Category.HIV_STI,
        Category.REPRODUCTIVE,
    ]
    assert {*map(restricted_category_of, ("肝郁证", "癫痫", "狂犬病"))} == {None}


@pytest.mark.promise("privacy.md", "Topics are detected")
def test_traditional_characters_are_read_as_simplified_ones() -> None:
    """In the words that close, and in the phrases that only look like them."""
    assert {*map(restricted_category_of, ("憂鬱症", "自殺", "焦慮", "思覺失調症"))} == {
        Category.MENTAL_HEALTH
    }
    assert {*map(restricted_category_of, ("墮胎", "流產", "驗孕"))} == {Category.REPRODUCTIVE}
    assert [*map(restricted_category_of, ("尖銳濕疣", "酒癮"))] == [
        Category.HIV_STI,
        Category.SUBSTANCE_USE,
    ]
    assert {*map(restricted_category_of, ("肝鬱證", "氣鬱證", "癲癇", "產檢"))} == {None}


def test_a_medicine_hints_at_a_secret_and_is_none() -> None:
    """Its writer is told; a note that names it is closed."""
    assert restricted_category_of("Dolutegravir 50 mg") is None
    assert hinted_restriction("Dolutegravir 50 mg") is Category.HIV_STI
    assert is_of_pregnancy("怀孕")


@pytest.mark.parametrize(
    "markup", ["&#33406;&#28363;&#x75C5;", "S&iacute;filis", "<b>H</b>IV", "<i>HIV</i><i>test</i>"]
)
@pytest.mark.promise("privacy.md", "An entry that mentions a sensitive topic")
def test_markup_hides_no_secret(markup: str) -> None:
    """Many XML writers escape whatever is not ASCII."""
    report = {"resourceType": "DiagnosticReport", "text": {"div": f"<div>{markup}</div>"}}
    assert restricted_category_in(report) is Category.HIV_STI


@pytest.mark.parametrize(
    ("text", "charset"),
    [("HIV", "utf-16"), ("HIV", "utf-16-be"), ("艾滋病", "gbk"), ("sífilis", "cp1252")],
)
def test_a_text_file_is_judged_in_any_usual_charset(text: str, charset: str) -> None:
    """A harmless one stays open."""
    for words, category in ((text, Category.HIV_STI), ("toux sèche", None)):
        data = base64.b64encode(words.encode(charset)).decode()
        form = [{"contentType": "text/plain", "data": data}]
        assert (
            restricted_category_in({"resourceType": "DiagnosticReport", "presentedForm": form})
            is category
        )


def with_file(content_type, text):
    form = [{"contentType": content_type, "data": base64.encodebytes(text.encode()).decode()}]
    return {"resourceType": "DiagnosticReport", "presentedForm": form}


@pytest.mark.parametrize("content_type", ["application/xml", "Text/RTF", "application/msword", ""])
@pytest.mark.parametrize(
    ("text", "secret"),
    [
        ("<text>HIV disease</text>", Category.HIV_STI),
        ('<value code="F32"/>', Category.MENTAL_HEALTH),
        ('<value code="I10" postalCode="F32"/>', None),
        (json.dumps({"code": "86406008"}), Category.HIV_STI),
        (json.dumps({"dx": "艾滋病"}), Category.HIV_STI),
        (json.dumps({"dx": "Cough\nHIV"}), Category.HIV_STI),
        (r"{\rtf1\ansi d\'e9pression}", Category.MENTAL_HEALTH),
        (r"{\rtf1 \'b0\'ac\'d7\'cc\'b2\'a1}", Category.HIV_STI),
        (r"{\rtf1 \u-32130?\u28363\'3f\u30149 }", Category.HIV_STI),
        (r"{\rtf1 Cough\par {\b H}IV}", Category.HIV_STI),
        (r"{\rtf1 {\fonttbl\f20 Arial;}toux s\'e8che}", None),
        ("Hypertension/Diabetes/Tuberculosis/Asthma/Epilepsy/Malaria/HIV", Category.HIV_STI),
    ],
)
def test_a_file_is_judged_by_its_content_whatever_its_type(content_type, text, secret) -> None:
    """Hospitals send letters as CDA, JSON and RTF."""
    assert restricted_category_in(with_file(content_type, text)) is secret


def test_a_picture_inside_a_letter_names_no_secret() -> None:
    """Its digits spell CD4 by chance."""
    picture = random.Random(1).randbytes(100_000)
    assert restricted_category_of(picture.hex()) is Category.HIV_STI
    for text in (r"{\rtf1{\pict " + picture.hex("\n", -39), base64.encodebytes(picture).decode()):
        assert restricted_category_in(with_file("text/plain", text)) is None


@pytest.mark.parametrize(("filler", "secret"), [("archive ", " self harm "), ("咳", "抑郁症")])
@pytest.mark.promise("privacy.md", "An entry that mentions a sensitive topic")
def test_a_long_text_is_judged_in_windows_that_split_no_secret(filler, secret) -> None:
    """Nor does a cut make one of a harmless word."""
    text = filler * (2 * WINDOW // len(filler))
    assert restricted_category_of(text) is None
    for before_the_cut in (0, 1, 8, 256, 257, 264, 768):
        at = (WINDOW * 5 // 4 - before_the_cut) // len(filler) * len(filler)
        assert restricted_category_of(text[:at] + secret + text[at:]) is Category.MENTAL_HEALTH
    letter = with_file("text/plain", text + secret)
    assert restricted_category_in(letter) is Category.MENTAL_HEALTH
    assert max(map(len, texts_in_file(letter["presentedForm"][0]["data"], ""))) < 1.3 * WINDOW


@pytest.mark.parametrize(
    ("system", "code", "secret"),
    [
        ("urn:oid:2.16.840.1.113883.6.3", "B24", Category.HIV_STI),
        ("urn:oid:2.16.840.1.113883.6.90", "F32.A", Category.MENTAL_HEALTH),
        ("urn:oid:2.16.840.1.113883.6.96", "86406008", Category.HIV_STI),
        ("urn:oid:2.16.840.1.113883.6.1", "25836-8", Category.HIV_STI),
        ("http://id.who.int/icd/release/10", "B24", Category.HIV_STI),
        ("LN", "25836-8", Category.HIV_STI),
        ("urn:oid:2.16.840.1.113883.6.3", "I10", None),
        ("urn:oid:2.16.840.1.113883.6.139", "F10", None),
    ],
)
@pytest.mark.promise("privacy.md", "Topics are detected")
def test_a_code_system_has_several_names(system, code, secret):
    """The last is another system, whose OID only begins like LOINC's."""
    coded = {"coding": [{"system": system, "code": code}]}
    assert restricted_category_in({"resourceType": "Condition", "code": coded}) == secret


def test_usual_shorthand_closes() -> None:
    """Harmless texts with the same words stay open."""
    assert restricted_category_of("on PrEP") is Category.HIV_STI
    assert restricted_category_of("ETOH abuse") is Category.SUBSTANCE_USE
    assert restricted_category_of("took overdose on purpose") is Category.MENTAL_HEALTH
    assert not any(map(restricted_category_of, ("bowel prep", "EtOH swab", "accidental overdose")))


def test_inflected_words_for_rape_and_abortion_close() -> None:
    """Harmless texts with the same letters stay open."""
    said = ("elle a été violée", "fue violada", "fausses couches", "أجهضت أمس", "做过人流")
    assert {restricted_category_of(each) for each in said} == {Category.REPRODUCTIVE}
    assert not any(map(restricted_category_of, ("lèvres violettes", "病人流鼻血", "老人流感")))


def test_a_certificate_is_judged_by_its_words_and_not_by_its_signed_code():
    code = {"contentType": "text/plain", "data": base64.b64encode(b"P2PC1:4P6+HIV*0WO").decode()}
    document = {"resourceType": "DocumentReference", "content": [{"attachment": code}]}
    certificate = document | {"identifier": [{"system": CERTIFICATES}], "description": "Fit"}
    assert restricted_category_in(certificate) is None
    assert restricted_category_in(certificate | {"description": "HIV"}) is Category.HIV_STI
    assert restricted_category_in(document) is Category.HIV_STI
