"""No page of the staff shows a hex id, a command's option, a FHIR element or an inner word.

``test_every_button`` holds each rendered page against the same judge.
"""

from __future__ import annotations

import ast
import inspect
import json
import re
from types import SimpleNamespace

import aiohttp
import pytest
from technical_words import inner_in, inner_on
from window import PASSPHRASE

from p2pmed.app.web.pages.commands import linked
from p2pmed.app.web.pages.languages import Language
from p2pmed.app.web.pages.patient_digits import with_patient_names
from p2pmed.app.web.pages.staff_wording import FOR_STAFF
from p2pmed.app.web.pages.task_search import DONE_ON, FOR_ADMINISTRATORS, FOR_PROGRAMS, is_technical
from p2pmed.errors import NotFound
from p2pmed.functions.roles import StaffRole
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.node.functions import functions
from p2pmed.node.status import findings as admin_findings
from p2pmed.replica.maintenance import findings as core_findings
from p2pmed.sentences import from_parts, say, say_as, say_with_id
from tests.medical.care.vaccines.test_pages import BOTH, stocked
from tests.web.pages.test_every_button import fill, stick  # noqa: F401
from tests.web.pages.test_no_english import readings
from tests.web.pages.test_nurses_words import PACKAGE, STRING

OPERATIONS = {act.operation for each in functions() for act in each.acts()}


async def sign_in(clinic, role):
    await clinic.node.service("staff").add("Ma Aye", words=PASSPHRASE, roles=(role,))
    await clinic.post("/signin", person="Ma Aye", words=PASSPHRASE, to="/find")


@pytest.mark.parametrize(
    "text",
    [
        "staff see 147292102c68",
        "Vial number 4fa2c9d1",
        "Records file number 3cdcc1",
        "which grant? see Details, or say --own",
        "valueQuantity is missing",
        "a FHIR Patient",
        "line 1 is not whole",
        "Another mesh is in sight.",
        "Renew this computer’s credential",
        "The author is not the party whose word this is.",
    ],
)
def test_the_judge_finds_what_staff_once_met(text):
    assert inner_on("/today", f"<p>{text}</p>")


def test_the_judge_leaves_a_clinics_own_words_alone():
    said = "Seal a bag. Lot 20270331, 120/80 mmHg, eGFR 45, HbA1c, 2 mL -- iPhone. 4fa2 c9d1 N"
    assert not inner_on("/today", f'<p data-id="147292102c68">{said}</p><code>--home</code>')


def test_no_template_has_an_inner_word():
    """This covers the boxes and notices that no walk happens to meet."""
    texts = [
        text
        for template in PACKAGE.rglob("templates/*.html")
        for call in re.findall(
            rf"(?:\b_|gettext)\(((?:{STRING}, )*{STRING})", template.read_text("utf-8")
        )
        for text in re.findall(STRING, call)
    ]
    assert len(texts) > 4_000
    assert [each for each in texts if inner_in(each)] == []


@pytest.mark.parametrize("code", ["en", "es", "zh"])
def test_a_page_names_no_option_of_a_command(code):
    language = Language(code)
    for said in ("if it is an additional pack, confirm that (--again)", "and {0} more: --limit"):
        assert "--" not in language.error(said) + language.said(say(said, 3))


@pytest.mark.parametrize("code", ["ar", "en", "es", "fr", "my", "zh"])
def test_why_a_message_waits_names_no_field_of_hl7(code):
    merged = "MRG-1: the sender has merged two patients, or changed a number"
    for why in ("PID-3: nobody here has this number", merged):
        for said in (Language(code).told(why), Language(code).told(say(why))):
            assert len(said) > 5
            assert not re.search("PID|MRG", said)


async def test_a_computer_without_a_key_for_laptops_names_no_command(clinic):
    page = await clinic.get("/laptops")
    assert "Ask whoever looks after the county" in page
    assert "laptops key" not in page


def test_an_error_calls_its_field_as_the_page_does():
    said = Language("en").error("next: the next visit must be after this one")
    assert said == "next visit: the next visit must be after this one"


@pytest.mark.parametrize("code", ["ar", "en", "es", "fr", "zh"])
def test_the_refusal_of_an_outdated_form_does_not_repeat_its_hidden_id(code):
    language = Language(code)
    for digits, is_typed in (("4fa2c9d1" * 2, False), ("4fa2c9d1", True)):
        with pytest.raises(NotFound) as refused:
            find_by_id_prefix((), digits, "vial", "")
        for text in (refused.value, refused.value.with_hint):
            assert ("4fa2" in language.told(text)) is is_typed
            assert ("number that" in language.told(text)) is (is_typed and code == "en")
            assert code == "en" or "found" not in language.told(text)


@pytest.mark.parametrize(
    "template",
    [
        "entry {0} is not of this dispute's patient",
        "{0}: no member here has this device",
        "visit {0} is another patient's",
        "visit {0} was withdrawn",
        "patient {0} has died",
        "patient {0} is not on this policy",
        "patient {0} is insured until {1}",
        "the premium depends on the age of patient {0}",
        "this card's owner is registered here already, as {0}",
    ],
)
@pytest.mark.parametrize("code", ["en", "zh"])
def test_a_refusal_calls_nothing_by_its_digits(template, code):
    assert "4fa2" not in Language(code).told(NotFound(say(template, "4fa2c9d1", "2027-03-31")))


async def test_the_rule_of_the_allergy_check_is_a_sentence(clinic):
    await clinic.node.medicines.adopt()
    _, at, _ = await clinic.post("/register", name="Wang Mei", years="40", same="none")
    await clinic.post(f"{at}/allergy", none="1")
    [patient] = clinic.node.patients.known()
    checked = await clinic.node.medicines.check(patient, "Amoxicillin 250 mg")
    [rule] = (each.rule for each in checked.checks if each.name == "allergies")
    assert rule == "the patient must not be allergic to amoxicillin, beta-lactam, penicillin"


def test_a_stored_warning_is_shown_in_todays_words_and_translated():
    stored = from_parts(["{0} is {1} times the most{2}.", "5000 mg a day", "2", ""])
    assert Language("en").said(stored) == "5000 mg a day is 2 times the maximum."
    assert "máxim" in Language("es").said(stored)


async def test_a_warning_that_was_put_together_is_reworded_too(clinic):
    await clinic.node.medicines.adopt()
    _, at, _ = await clinic.post("/register", name="Wang Mei", years="1", same="none")
    assert "Ask about allergies to medicines." in await clinic.get(f"{at}/vaccines")


@pytest.mark.parametrize("code", ["ar", "es", "fr", "zh"])
def test_every_reworded_sentence_is_translated(code):
    language = Language(code)
    assert [new for old, new in FOR_STAFF.items() if language.sentence(old) == new] == []


async def test_a_nurses_search_leads_to_the_page_that_does_the_job(clinic):
    assert {each for some in DONE_ON.values() for each in some} <= OPERATIONS
    await sign_in(clinic, StaffRole.NURSE)
    for look, page in (("record a stock count", "/stock"), ("open a vial", "/vaccines")):
        found = (await clinic.post("/acts", look=look))[2].partition("<main")[2]
        links = re.findall(r'class="name" href="([^"]+)', found)
        assert links[0].startswith(page)
        assert not {"/acts/stock.count", "/acts/vaccines.open"} & {*links}
    every = (await clinic.post("/acts", look="a"))[2].partition("<main")[2]
    for link in re.findall(r'class="name" href="(/(?!acts)[^"]+)', every):
        await clinic.get(link)


async def test_a_nurses_search_leads_to_the_theatre_and_to_consultations(clinic):
    await sign_in(clinic, StaffRole.NURSE)
    for look, page in (("WHO checklist", "/theatre"), ("answer a consultation", "/consult")):
        found = (await clinic.post("/acts", look=look))[2].partition("<main")[2]
        assert re.findall(r'class="name" href="([^"]+)', found) == [page]


async def test_the_list_of_patients_is_whole_when_opened_from_a_patients_page(clinic):
    _, her, _ = await clinic.post("/register", name="Khin Oo", sex="male", years="57")
    handle = her.partition("?")[0].split("/")[2]
    assert "Khin Oo" in await clinic.get(f"/acts/patient.reads?for={handle}")
    form = await clinic.get(f"/acts/patient.list?for={handle}")
    assert f'value="{handle}"' not in form


async def test_a_nurses_search_finds_no_form_for_programs(clinic):
    assert FOR_PROGRAMS | FOR_ADMINISTRATORS <= OPERATIONS
    assert "/acts/patient.add" in (await clinic.post("/acts", look="FHIR"))[2]
    await sign_in(clinic, StaffRole.NURSE)
    assert "/acts/patient.add" not in (await clinic.post("/acts", look="FHIR"))[2]


async def test_a_success_says_what_was_done_and_shows_no_id(clinic):
    await clinic.post("/register", name="Wang Mei", same="none")
    await sign_in(clinic, StaffRole.NURSE)
    _, path, page = await clinic.post("/acts/visits.plan", patient="Wang Mei", day="4w")
    assert "Done: schedule a follow-up without recording a visit" in page
    assert inner_on(path, page) == []


async def test_an_answer_calls_a_patient_by_name(clinic):
    await clinic.node.found_mesh()
    _, at, _ = await clinic.post("/register", name="Wang Mei", same="none")
    await clinic.post(f"{at}/operate", what="Appendectomy")
    [operation] = (await clinic.node.surgery.overview()).operations
    page = (await clinic.post("/acts/surgery.list"))[2]
    assert "patient Wang Mei" in page
    assert operation.patient.hex()[:8] not in page


@pytest.mark.parametrize("module", [admin_findings, core_findings])
def test_no_warning_about_this_computer_has_an_inner_word(module):
    """They stand on *Today*, but only after a mishap that no walk meets."""
    calls = (e for e in ast.walk(ast.parse(inspect.getsource(module))) if isinstance(e, ast.Call))
    texts = [e.args[0].value for e in calls if getattr(e.func, "id", "") == "say"]
    shown = [re.sub("`.*?`", "", FOR_STAFF.get(each, each)) for each in texts]
    assert len(shown) > 10
    assert [each for each in shown if inner_in(each) and "p2pmed.toml" not in each] == []


@pytest.mark.parametrize(
    ("label", "templates"),
    [
        ("Cancel the appointment", {"appointments"}),
        ("Discard the goods", {"cold"}),
        ("Kind of device", {"equipment"}),
        ("Name of the device", {"equipment"}),
    ],
)
def test_a_label_that_names_its_thing_stands_only_beside_that_thing(label, templates):
    found = PACKAGE.rglob("templates/*.html")
    assert {each.stem for each in found if f'"{label}"' in each.read_text("utf-8")} == templates


async def test_a_new_pin_is_repeated_as_a_pin(clinic):
    after = (await clinic.get("/me")).partition("New PIN")[2]
    assert re.search(r"Repeat the (\w+)", after)[1] == "PIN"


NAME_A_FORMAT = {"trials.amend", "trials.register"}
"""Their files must be FHIR, and the form says so."""
FOLDED = re.compile(r'<details class="references">.*?</details>', re.DOTALL)
MEDICINE_CODE = re.compile(r"[a-z-]+-[0-9a-f]{8}\b")


def unplain_on(path, page):
    """Inner words and ids, and here also commands and FHIR's types, unless they are folded."""
    shown = MEDICINE_CODE.sub("", FOLDED.sub("", page))
    others = re.findall(r"<code\b.*?</code>|· (?:Observation|Condition|Encounter) ·", shown)
    return [f"{path}: {each}" for each in (*inner_on(path, shown), *others)]


@pytest.mark.lengthy
@pytest.mark.timeout(300)  # some 700 pages, beside other tests
async def test_no_generated_form_or_answer_shows_an_id_or_a_command(clinic):
    await fill(clinic.node)
    acts = [act for each in clinic.node.offered() for act in each.acts()]
    plain = {e.operation for e in acts if not is_technical(e)} - NAME_A_FORMAT
    assert len(plain) > 400
    wrong = []
    for path in (f"/acts/{each}" for each in sorted(plain)):
        wrong += unplain_on(path, await clinic.get(path))
    for act, asked in readings([each.hex() for each in clinic.node.patients.known()]):
        if act.operation in plain:
            wrong += unplain_on(*(await clinic.post(f"/acts/{act.operation}", **asked))[1:])
    assert wrong == []


async def test_an_id_that_another_form_asks_for_is_a_folded_footnote(clinic):
    await clinic.post("/register", name="Wang Mei", same="none")
    [patient] = clinic.node.patients.known()
    page = (await clinic.post("/acts/patient.timeline", patient="Wang Mei"))[2]
    [first, *_] = await clinic.node.patients.timeline(patient)
    assert "· [1] ·" in page
    assert first.id.hex()[:12] in FOLDED.search(page)[0]
    page = (await clinic.post("/acts/patient.list"))[2]
    assert ("<div>Wang Mei" in page, patient.hex()[:8] in page) == (True, False)


@pytest.mark.parametrize(("command", "path"), [("staff role", "/staff"), ("staff pin", "/me")])
def test_a_command_that_a_page_does_is_a_link_to_it(command, path):
    assert f'href="{path}"' in linked(f"use `p2pmed {command}`", str)


@BOTH
async def test_a_vial_a_donation_and_a_hand_over_are_not_called_by_their_ids(clinic):
    await stocked(clinic)
    await clinic.post("/waste", act="seal", kind="sharps", number="0010", weight="2.1")
    gift = {"act": "pledge", "giver": "Red Cross", "item": "penta", "quantity": "9"}
    for at, form, said in (
        ("/vaccines", {"act": "open", "item": "penta\npenta1"}, "Use until"),
        ("/waste", {"act": "give", "to": "Truck 7"}, "1 bag"),
        ("/gifts", gift, "recorded as offered"),
        ("/acts/vaccines.vials", {}, "[1]"),
        ("/acts/vaccines.open", {"item": "penta", "lot": "penta1"}, "on the vial: use until"),
    ):
        page = (await clinic.post(at, **form))[2]
        assert said in page
        assert not re.search(r"(?<![\w\"/=-])[0-9a-f]{8}(?![\w\"/-])", FOLDED.sub("", page)), at


async def test_a_question_of_an_import_calls_the_patient_by_name(clinic):
    known = {"resourceType": "Patient", "id": "1", "name": [{"text": "Wang Mei"}]}
    known |= {"identifier": [{"system": "urn:mrn", "value": "77"}], "birthDate": "1990-03-01"}
    other = known | {"id": "2", "name": [{"text": "Zaw Zaw"}]}
    headers = {"Origin": clinic.origin}
    for each in (known, other):
        form = aiohttp.FormData()
        form.add_field("paths", json.dumps(each).encode(), filename="patient.json")
        async with clinic.client.post("/acts/import.fhir", data=form, headers=headers) as answer:
            page = await answer.text()
    assert "has a number of Wang Mei" in page
    assert clinic.node.patients.known()[0].hex()[:8] not in page


async def test_digits_stay_in_a_command_and_where_they_name_no_patient():
    async def people(subjects):
        return {each: SimpleNamespace(name="Wang Mei") for each in subjects}

    known = {"4fa2c9d1": b"her"}
    site = SimpleNamespace(frame=SimpleNamespace(subject_of=known.get, people=people))
    asked = say("Patient: it would turn {0} into another person", "4fa2c9d1")
    kept = ["`p2pmed link join 4fa2c9d1`", "4fa2c9d1.json", "lot 20270331"]
    named = await with_patient_names(site, [asked, *kept])
    assert named[1:] == kept
    assert "turn Wang Mei into" in Language("en").told(named[0])
    assert "Wang Mei en otra" in Language("es").told(named[0])


@pytest.mark.parametrize("code", ["ar", "en", "zh"])
def test_a_page_leaves_out_the_digits_that_only_a_command_needs(code):
    language = Language(code)
    line = say("{0} is now paid on the bill of {1}.", "ORS", say_with_id("Wang Mei", "4fa2c9d1"))
    assert line.endswith("Wang Mei 4fa2c9d1.")
    for shown in (language.said(line), language.error(line)):
        assert ("Wang Mei" in shown, "4fa2" in shown) == (True, False)
    assert "4fa2 c9d1 N" in language.told(say("patient {0}", say_as("number", "4fa2c9d1")))
