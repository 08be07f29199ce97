"""Suggestions fit the patient, and none is offered for its sound or a stray word alone."""

import re
from datetime import date

import pytest
from hypothesis import given
from hypothesis import strategies as st

from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.catalogue import PROBLEM_KINDS, shipped_catalogue, typed_diagnosis
from p2pmed.medical.catalogue.choices import meaning_of
from p2pmed.medical.catalogue.suitability import SexAndAge

ROWS = shipped_catalogue("cn")
NAMES = [name for row in ROWS.of(*PROBLEM_KINDS, "test") for name in row.every_name]
PREGNANCY = {row.id for row in ROWS.rows.values() if row.code[:1] == "O"}
PREGNANCY |= {"pregnancy", "pregnancy-check", "childbirth", "period-late", "pregnancy-test"}
MAN, WOMAN = SexAndAge("male", 840, 840), SexAndAge("female", 300, 300)
NEVER = [
    (MAN, {*PREGNANCY, "vaginitis", "heavy-period", "newborn-jaundice", "neonatal-tetanus"}),
    (SexAndAge("male", 60, 71), {*PREGNANCY, "enlarged-prostate"}),
    (SexAndAge("female", 36, 36), {*PREGNANCY, "painful-period", "baby-cries"}),
    (SexAndAge("female", 960, 971), PREGNANCY),
    (WOMAN, {"enlarged-prostate", "newborn-jaundice"}),
]


def offered(text, who=SexAndAge(), kind="diagnosis"):
    picks = (each.pick.partition(":")[0] for each in meaning_of(ROWS, kind, text, who=who).options)
    return [each for each in picks if not each.startswith("other")]


@given(
    st.sampled_from(NAMES),
    st.integers(1, 30),
    st.sampled_from(["", " again", "复查"]),
    st.sampled_from(["diagnosis", "reason", "test"]),
)
def test_no_part_of_any_name_offers_what_the_patient_cannot_have(name, typed, more, kind):
    for who, never in NEVER:
        if not (kind == "test" and ROWS.named(name[:typed] + more, ["test"])):
            assert never.isdisjoint(offered(name[:typed] + more, who, kind))


def test_any_row_can_be_recorded_on_purpose_and_an_unknown_patient_hides_none():
    for row in ROWS.of(*PROBLEM_KINDS):
        assert SexAndAge().may_have(row.code), row.id
        assert meaning_of(ROWS, "diagnosis", f"x (#{row.id})", who=MAN).counts_as
    assert meaning_of(ROWS, "diagnosis", "Ectopic pregnancy", who=MAN).counts_as
    for who in (
        WOMAN,
        SexAndAge("female"),
        SexAndAge("unknown", 300, 300),
        SexAndAge("other"),
        SexAndAge("", 96, 119),
    ):
        assert offered("ectopic preg", who)[0] == "ectopic-pregnancy"


def test_a_row_that_does_not_fit_leaves_its_place_to_one_that_does():
    assert "threatened-miscarriage" in offered("mis", WOMAN)
    assert "postpartum-haemorrhage" in offered("haemorr", WOMAN)
    assert offered("haemorr", MAN)[0] in ("piles", "haemorrhagic-fever")


@pytest.mark.parametrize(
    "text",
    [
        *("外出", "产品", "hotness of body", "loss of appetite", "pain in the foot"),
        *("newmonya", "hypotension", "car accident", "perte de cheveux"),
    ],
)
def test_a_sound_or_a_stray_word_offers_nothing(text):
    assert typed_diagnosis(ROWS, text).waits
    assert offered(text) == []


@pytest.mark.parametrize(
    ("text", "first"),
    [
        ("pnemonia", "pneumonia"),
        ("chr kid dis", "chronic-kidney-disease"),
        ("bad choler", "cholera"),
        ("霍", "cholera"),
        ("换药", "wound-care"),
        ("股癣", "ringworm"),
        ("手部外伤", "injury"),
        ("慢性支气", "chronic-bronchitis"),
        ("deep laceration", "cut"),
    ],
)
def test_a_begun_or_mistyped_name_is_offered(text, first):
    assert offered(text)[0] == first


async def register(node, name, gender="female", years=30):
    patient, born = node.patients.new_pseudonym(), f"{date.today().year - years}-01-01"
    names = (PatientName(text=name),)
    await node.patients.register(
        Demographics(patient=patient, names=names, gender=gender, birth_date=born)
    )
    return patient


@pytest.mark.parametrize("gender", ["male", "female"])
async def test_the_answer_the_pages_and_the_waiting_list_fit_the_patient(clinic, gender):
    node = clinic.node
    await node.medicines.adopt()
    patient = await register(node, "Lan Wang", gender)
    [answered] = (await node.visits.record(patient, diagnoses=["eclamp"])).counts_as
    [waiting] = (await node.reports.uncoded()).lines
    at = await clinic.find("Lan Wang")
    visit = await clinic.get(f"{at}/visit")
    who = re.search('data-who="([^"]*)"', visit)[1]
    _, _, box = await clinic.post("/codes/counts-as", kind="diagnosis", words="eclamp", who=who)
    shown = [
        *(any(e.pick == "eclampsia" for e in each.options) for each in (answered, waiting)),
        *('value="eclampsia"' in page for page in (box, await clinic.get("/to-be-coded"))),
        'value="Eclampsia"' in visit,
        *('value="Oxytocin' in page for page in (visit, await clinic.get(f"{at}/give"))),
    ]
    assert shown == [gender == "female"] * 7


async def test_a_name_as_it_is_written_comes_before_those_that_sound_like_it(clinic):
    for name in ("Hope Moraa", "Mary Atieno", "Ann Mora", "Maryam Ali", "Joy Mery"):
        await register(clinic.node, name)
    _, _, page = await clinic.post("/find", who="Mary")
    written, _, alike = page.partition("sound alike")
    assert re.findall("Mary Atieno|Maryam|Mora|Mery", written) == ["Mary Atieno", "Maryam"]
    assert "Hope Moraa" in alike
    best, second, *_ = (await clinic.node.search._patients(name="Mary")).patients
    assert (b"Atieno" in best.demographics, best.score > second.score) == (True, True)


async def test_today_begins_with_whoever_is_in_danger(clinic):
    """Before the search box, the drafts and those who came earlier; and only once."""
    visits = clinic.node.visits
    await visits.arrive(await register(clinic.node, "Early Bird"), reasons=["Cough"])
    assert 'id="first"' not in await clinic.get("/today")
    await visits.arrive(await register(clinic.node, "Late Comer", years=1), signs=["Fit"])
    page = await clinic.get("/today")
    assert re.findall('Late Comer|id="notices"|Early Bird', page) == [
        "Late Comer",
        'id="notices"',
        "Early Bird",
    ]
    assert page.index("autofocus") < page.index("Late Comer"), "the cursor scrolls nobody away"
