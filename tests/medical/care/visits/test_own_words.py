"""A doctor's own English words bring a notice only where they matter. Model-made."""

from datetime import timedelta

import pytest
from served_pages import clinic as clinic

from p2pmed.medical.care.visits.orders.medicine_fields import as_fields
from p2pmed.medical.catalogue import PROBLEM_KINDS, ConceptRow, shipped_catalogue
from p2pmed.medical.catalogue.topics import can_wait, may_mean
from p2pmed.medical.clinic_time import clinic_today
from tests.medical.care.visits.test_ordinary_month import Doctor, row, words

IBUPROFEN = row("Ibuprofen 400 mg tablet", 1, 3, 3)


@pytest.fixture
async def doctor(clinic):
    await clinic.node.medicines.adopt()
    return Doctor(clinic)


async def test_only_words_that_a_rule_may_be_about_are_quoted(doctor):
    await doctor.register(40)
    quiet = ("Laceration of left forearm", "OA both knees", "Hypertension, poorly controlled")
    for text in (*quiet, "HTN ESRD", "Bleeding gastritis", "Duodenal ulcer", "尿毒症", "mild"):
        fields = {"reason": "Panga cut", "diagnosis": text, "allergies": "none"}
        page = words(await doctor._checked(as_fields([IBUPROFEN]) | fields))
        assert "illnesses: could not be checked" in page
        assert ("Not checked:" not in page) if text in quiet else (f"safe with “{text}” " in page)
    order = (
        as_fields([row("Nitrofurantoin 100 mg tablet", 1, 2, 5)]) | fields | {"diagnosis": "UTI"}
    )
    for test in ("Urine nitrite: positive", "Creat: 400", "G6PD: positive"):
        page = await doctor._checked(order | {"test": test})
        assert ("Not checked:" in page) != ("nitrite" in test), test
    assert may_mean(shipped_catalogue(), "painful toe", ["M10"])
    assert may_mean(shipped_catalogue(), "knee " * 60 + "uraemia", ["N19"])


async def test_a_code_is_asked_for_where_it_changes_something_now(doctor):
    for kind, text, asks in (
        ("reason", "Fever 2 days", False),
        ("reason", "measles since Monday", True),
        ("diagnosis", "Cellulitis left leg", False),
        ("diagnosis", "Tennis elbow", False),
        ("diagnosis", "cholrea", True),
        ("diagnosis", "severe depression", True),
        ("test", "Urine nitrite: positive", False),
        ("test", "Haemoglobin: 95", True),
    ):
        _, _, box = await doctor.clinic.post("/codes/counts-as", kind=kind, words=text)
        assert (
            "you can choose later" in box,
            can_wait(shipped_catalogue(), kind, text),
        ) == (
            asks,
            not asks,
        ), text
        assert kind != "reason" or ("checkbox" in box) is asks


async def test_a_medicine_without_rules_is_named_when_it_is_ordered(doctor):
    await doctor.register(60)
    order = row("Zorbex 5 mg tablet", 1, 1, 28, elsewhere="yes")
    assert "no rules here" in await doctor._checked(as_fields([order]) | {"allergies": "none"})
    saved = await doctor.visit(order)
    assert ("that are not signed yet" in saved, "no rules here" in saved) == (True, False)


@pytest.mark.parametrize("answer", ["none", ""])
async def test_an_allergy_question_that_was_answered_again_is_over(doctor, answer):
    await doctor.register(66)
    await doctor.visit(diagnosis="Hypertension", ago=9)
    losartan = row("Losartan 50 mg tablet", 1, 1, 28)
    await doctor.visit(losartan, diagnosis="ACE inhibitor cough", allergies=answer)
    assert ("ask the patient again" in await doctor.clinic.get(doctor.page)) != bool(answer)
    again = await doctor._checked(as_fields([row("Enalapril 5 mg tablet", 1, 1, 28)]))
    assert "“ACE inhibitor cough”: if that was a reaction" in again


async def test_a_contraceptive_injection_asks_unless_it_is_on_time(doctor):
    depot = row("Medroxyprogesterone 150 mg/ml injection", 1, frequency="once", route="im")
    for ago in (84, 120):
        await doctor.register(29, "female")
        await doctor.visit(depot, ago=ago)
        assert ("first or late" in await doctor._checked(as_fields([depot]))) is (ago > 91)


async def test_unknown_vaccinations_are_not_late_and_a_pregnancy_has_td(doctor):
    get = doctor.clinic.get
    await doctor.register(2)
    for is_known in (False, True):
        pages = [await get(each) for each in ("/vaccines", f"{doctor.page}/vaccines")]
        assert ["(late)" in pages[0], ">late<" in pages[1]] == [is_known] * 2
        await doctor.node.vaccines.give(doctor.patient, "opv", lot="A", because="card")
    doctor.visits += 1
    await doctor.register(24, "female")
    assert "Earlier doses are not known" in await get(f"{doctor.page}/vaccines")
    period = str(clinic_today(doctor.node) - timedelta(168))
    await doctor.visit(reason="Pregnancy check", last_period=period)
    top, _, rest = words(await get(f"{doctor.page}/vaccines")).partition("Other vaccines")
    assert ("Td 1" in top, "live vaccine" in top, "is or may be" in rest) == (True, False, True)


def test_every_default_gives_way_to_a_row_of_the_county():
    for default in map(shipped_catalogue().rows.get, shipped_catalogue().defaults):
        own = ConceptRow(id="own", kind="illness", code=default.code, names=default.every_name)
        held = shipped_catalogue().extended([own])
        assert {held.named(name, PROBLEM_KINDS) for name in own.names} == {own}
        assert held.by_code(own.code).id not in shipped_catalogue().defaults
        other = ConceptRow(id=default.id, kind="illness", code="Q99.9", en="Another")
        held = shipped_catalogue().extended([other])
        assert (held.rows[other.id], held.named(default.en, PROBLEM_KINDS)) == (other, None)
    wide = ConceptRow(id="own", kind="illness", en="Pelvic infection", also=("N73",))
    assert shipped_catalogue().extended([wide]).by_code("N73.9") == wide


async def test_a_county_s_table_may_repeat_defaults(clinic):
    table = "id,kind,code,en,notify,source\npyelonephritis,illness,N10,Pyelonephritis,,Office\n"
    await clinic.node.codes.publish(table + "lamblia,illness,A07.1,Giardiasis,yes,Office")
    assert (await clinic.node.codes.searchable()).named("Giardiasis", PROBLEM_KINDS).notify
