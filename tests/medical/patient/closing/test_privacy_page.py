"""What the page on privacy says of restricted entries, seen from a second reader's device."""

from __future__ import annotations

import pytest

from p2pmed.medical.fhir.secrecy import restricted_category_in, restricted_category_of
from tests.medical.patient.closing.test_closing import read, registered

TOPICS = {
    "hiv_sti": ("HIV test: negative", "CD4 count", "Syphilis", "Gonorrhoea", "Chlamydia"),
    "mental_health": ("Depression", "Psychosis", "Self-harm", "PHQ-9", "GAD-7"),
    "substance_use": ("Alcohol dependence", "Heroin use", "Drug addiction"),
    "reproductive": (
        *("Contraception", "Pregnancy test", "Abortion", "Miscarriage", "Infertility"),
        "Sexual violence",
    ),
    None: ("Tobacco use", "Smokes"),
}


@pytest.mark.promise("privacy.md", "hiv_sti")
@pytest.mark.promise("privacy.md", "mental_health")
@pytest.mark.promise("privacy.md", "substance_use")
@pytest.mark.promise("privacy.md", "reproductive")
@pytest.mark.promise("privacy.md", "An entry that mentions a sensitive topic")
def test_each_example_has_its_category():
    for category, texts in TOPICS.items():
        assert {text: restricted_category_of(text) for text in texts} == dict.fromkeys(
            texts, category
        )


@pytest.mark.promise("privacy.md", "Topics are detected")
def test_a_topic_is_found_in_six_languages():
    words = ("Miscarriage", "Fausse couche", "Aborto espontáneo", "流产", "إجهاض", "ကိုယ်ဝန်ပျက်")
    texts = [e.format(word) for word in words for e in ("{}", "2019: {}", "G2 {} in May", "有 {}")]
    assert {each: restricted_category_of(each) for each in texts} == dict.fromkeys(
        texts, "reproductive"
    )


@pytest.mark.promise("privacy.md", "An entry that mentions a sensitive topic")
def test_a_topic_is_found_in_each_kind_of_free_text():
    for name in (
        *("text", "display", "title", "description", "summary", "conclusion", "comment", "detail"),
        *("div", "disposition", "instruction", "patientInstruction"),
        *("valueString", "valueMarkdown"),
    ):
        said = {name: "HIV test: negative"}
        for members in (said, {"contained": [said]}):
            assert (
                restricted_category_in({"resourceType": "DiagnosticReport", **members}) == "hiv_sti"
            ), name


@pytest.mark.promise("privacy.md", "The registering clinic gets access")
@pytest.mark.promise("privacy.md", "Mrs Wang is registered")
async def test_named_readers_come_beside_the_clinics_own(opened_at, meet):
    desk, nurse = await opened_at("desk"), await opened_at("nurse")
    north = await opened_at("north", place="shan/north")
    await meet(desk, nurse)
    await desk.consent.facility.publish([desk.key, nurse.key])
    patient = await registered(desk, north)
    await meet(desk, nurse, north)
    for node in (desk, nurse, north):
        assert "Htun" in await read(node, patient)


@pytest.mark.promise("privacy.md", "By default only the registering clinic")
async def test_a_device_that_names_itself_as_a_reader_keeps_every_category(opened_at):
    desk = await opened_at("desk")
    patient = await registered(desk, desk)
    await desk.visits.record(patient, tests=("HIV test: negative",))
    assert "HIV" in await read(desk, patient)


@pytest.mark.promise("privacy.md", "An entry that mentions a sensitive topic")
@pytest.mark.promise("privacy.md", "By default only the registering clinic")
@pytest.mark.promise("privacy.md", "For safety, these stay open")
@pytest.mark.promise("privacy.md", "After a positive pregnancy test")
async def test_another_reader_gets_what_safety_needs_and_no_secret(opened_at, meet):
    clinic, north = await opened_at("clinic"), await opened_at("north", place="shan/north")
    await meet(clinic, north)
    patient = await registered(clinic, north)
    tests = ("HIV test: negative", "Pregnancy test: positive")
    await clinic.visits.record(patient, tests=tests, takes=("Efavirenz",))
    await clinic.visits.record(patient, diagnoses=("Syphilis",), signs=("Confused",), pregnant=True)
    for raw in (
        b'{"resourceType":"AllergyIntolerance","patient":{"display":"Htun"},'
        b'"code":{"text":"Abacavir"},"note":[{"text":"given for depression"}]}',
        b'{"resourceType":"Immunization","status":"completed","patient":{"display":"Htun"},'
        b'"vaccineCode":{"text":"Tetanus after an abortion"},"occurrenceString":"May"}',
    ):
        await clinic.patients.add(raw, patient=patient)
    await meet(clinic, north)
    secrets = ["HIV test", "Pregnancy test", "Syphilis"]
    needed = ["Efavirenz", "Confused", "Abacavir", "Tetanus"]
    for node, shown in ((clinic, secrets + needed), (north, needed)):
        record = await read(node, patient)
        assert [each for each in secrets + needed if each in record] == shown
    assert (await north.visits.before(patient)).pregnant


@pytest.mark.promise("privacy.md", "By default only the registering clinic")
async def test_every_topic_is_restricted_until_a_policy_hands_it_out(opened_at, meet, ask):
    clinic, north = await opened_at("clinic"), await opened_at("north", place="shan/north")
    topics = set(filter(None, TOPICS))
    policy = (await ask(clinic, "patient.policy"))["policy"]
    assert {tuple(policy[each]) for each in topics} == {("device", "facility", "emergency")}
    before = await registered(clinic, north)
    await ask(clinic, "patient.policy", category="mental_health", audiences=["readers"])
    after = await registered(clinic, north)
    await meet(clinic, north)
    for patient, given in ((before, set()), (after, {"mental_health"})):
        assert {key.category for key in north.opener.ring(patient)} & topics == given


@pytest.mark.promise("privacy.md", "For safety, these stay open")
@pytest.mark.promise("privacy.md", "hiv_sti")
@pytest.mark.promise("privacy.md", "mental_health")
@pytest.mark.promise("privacy.md", "substance_use")
@pytest.mark.promise("privacy.md", "reproductive")
@pytest.mark.parametrize(
    ("category", "codes"),
    [
        ("hiv_sti", "B20 B24 Z21 24467-3 A51.0 A54.0 A60.0 86406008 76272004"),
        ("mental_health", "F32.1 F20.0 F29 X70 44249-1 44261-6 70274-6 35489007"),
        ("substance_use", "F10.2 F11.2 F19.1 Z72.1 7200002"),
        ("reproductive", "Z30.0 2106-3 O04.9 O03.9 N97.9 T74.2 17369002"),
        (None, "F17.2 Z72.0"),  # tobacco
        (None, "Z33 Z34.0 Z35.9 O14.1 77386006"),  # an ongoing pregnancy
    ],
)
def test_each_example_has_its_category_by_its_code_alone(category, codes):
    assert [each for each in codes.split() if restricted_category_of("", [each]) != category] == []


@pytest.mark.promise("privacy.md", "After a positive pregnancy test")
@pytest.mark.parametrize("form", ["arrive", "visit"])
async def test_the_tick_on_the_form_records_the_pregnancy(clinic, form):
    patient = await registered(clinic.node)
    path = f"{await clinic.find('Htun')}/{form}"
    assert 'name="pregnant" value="1"' in await clinic.get(path)
    await clinic.post(path, reason="Cough", pregnant="1")
    assert (await clinic.node.visits.before(patient)).pregnant


@pytest.mark.promise("privacy.md", "For safety, these stay open")
def test_no_word_restricts_what_a_visit_coded_as_a_danger_sign():
    for kind, system in (("Flag", "urn:p2pmed:danger"), ("Observation", "urn:p2pmed:sign")):
        code = {"text": "Wants to die", "coding": [{"system": system, "code": "x"}]}
        assert restricted_category_in({"resourceType": kind, "code": code}) is None
