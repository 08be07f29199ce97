"""Prescriptions on the clinic's pages: written beside the record, and filled at the counter."""

from __future__ import annotations

import re
from typing import Any

import pytest
from served_pages import faults, signed_in

from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.medical import AllergyIntolerance, Demographics, PatientName
from p2pmed.medical.supply.medicines.table_file import example


async def _patient(clinic: Any, *, allergic: bool = True) -> str:
    who = Demographics(
        patient=clinic.node.patients.new_pseudonym(),
        names=(PatientName(text="Wang Mei"),),
        birth_date="1968-05-01",
    )
    patient, _ = await clinic.node.patients.register(who)
    rash = AllergyIntolerance(
        patient=patient, substance="penicillin", reaction="rash", recorded="2019-04-01"
    )
    if allergic:
        await clinic.node.patients.add(rash)
    return f"{await clinic.find('Wang Mei')}/prescribe"


def _number(page: str) -> str:
    found = re.search(r"[0-9a-f]{4} [0-9a-f]{4} [G-Z]", page)
    assert found is not None
    return found[0]


async def test_a_prescription_from_the_form_to_the_label(clinic: Any) -> None:
    """The sheet has the code, the number and the box; part is given, and the rest is owed."""
    at = await _patient(clinic)
    order = {"medicine": "Quorbex 500 mg tablet", "dose": "1", "times": "2", "days": "3"}
    status, _, asked = await clinic.prescribe(at, **order)
    assert status == 400
    assert "Allergic to penicillin: ask the patient, and compare" in asked
    _, _, sheet = await clinic.prescribe(at, because="It is no penicillin.", **order)
    assert "<svg" in sheet
    assert "6\u00a0tablets" in sheet
    assert "Allergic to penicillin: ask the patient, and compare" in sheet
    assert "Stamp" in sheet
    number = _number(sheet)

    listed = await clinic.get("/dispense")
    assert "Quorbex 500 mg" in listed
    _, path, page = await clinic.post("/dispense", code=number)
    assert path == "/dispense"
    assert "1\u00a0tablet twice a day" in page
    assert "Allergic to penicillin: ask the patient, and compare" in page
    counter = {"code": number, "act": "give"}
    _, _, page = await clinic.post("/dispense", quantity="4", **counter)
    assert "Handed out." in page
    assert "Still owed: 2\u00a0tablets." in page
    _, _, page = await clinic.post("/dispense", quantity="9", **counter)
    assert "Only 2\u00a0tablets are left" in page
    _, _, page = await clinic.post("/dispense", **counter)
    assert "Handed out." in page
    _, _, page = await clinic.post("/dispense", code=number)
    assert "Do not give it." in page
    assert "Given in full on" in page
    assert "Hand it out" not in page  # what is not to be given has no button to go on
    assert "Given in full" in await clinic.get(at)


async def test_a_known_allergy_stops_it_without_any_table(clinic: Any) -> None:
    """Two people prescribe it, or nobody; a visit says the same."""
    at = await _patient(clinic)
    order = {
        "medicine": "Penicillin V 250 mg",
        "dose": "1",
        "times": "1",
        "days": "5",
        "because": "It helps.",
    }
    status, _, page = await clinic.prescribe(at, **order)
    assert status == 400
    assert "verdict stop" in page
    assert "penicillin (rash). This medicine contains it." in page
    await clinic.node.sessions._device_staff.add("Dr Aung", "his own words", roles=EVERY_ROLE)
    assert (await clinic.prescribe(at, second="Dr Aung", words="not his words", **order))[0] == 400
    _, _, sheet = await clinic.prescribe(at, second="Dr Aung", words="his own words", **order)
    assert "The prescriber has accepted this warning:" in sheet
    visit = at.replace("prescribe", "visit")
    _, _, page = await clinic.post(visit, give="Penicillin V 250 mg", then="refer")
    assert "The patient reacted to penicillin (rash)." in page
    _, _, page = await clinic.post(visit, give="Quorbex 500 mg")
    assert "Allergic to penicillin: ask the patient, and compare" in page


@pytest.mark.parametrize("clinic", [["clinic", "county"]], indirect=True)
async def test_an_allergy_is_asked_about_or_stops_it(clinic: Any) -> None:
    """A related medicine needs a reason; the very one has no way on in a browser."""
    await clinic.node.prescriptions.publish(example())
    at = await _patient(clinic)
    related = {"medicine": "Cefalexin 250 mg", "dose": "1", "times": "4", "days": "5"}
    status, _, page = await clinic.prescribe(at, **related)
    assert status == 400
    assert "penicillin (rash), which is related to this medicine. What reaction" in page
    assert "verdict check" in page
    _, _, sheet = await clinic.prescribe(at, because="It was a viral rash.", **related)
    assert "The prescriber has accepted this warning:" in sheet
    assert "It was a viral rash." in sheet
    same = {**related, "medicine": "Amoxicillin 250 mg", "because": "It was a viral rash."}
    _, _, page = await clinic.prescribe(at, **same)
    assert "verdict stop" in page


async def test_a_cancelled_prescription_is_not_given(clinic: Any) -> None:
    """By the clinic that wrote it; the counter says so."""
    at = await _patient(clinic)
    _, _, sheet = await clinic.prescribe(
        at, medicine="Ibuprofen 400 mg", dose="1", times="1", days="5", because="unrelated"
    )
    number = _number(sheet)
    _, _, page = await clinic.post(at, number=number, act="cancel")
    assert "Cancelled" in page
    _, _, page = await clinic.post("/dispense", code=number)
    assert "not needed. Do not give it." in page


async def test_what_is_typed_wrong_is_asked_about(clinic: Any) -> None:
    """The form keeps what was typed."""
    at = await _patient(clinic)
    assert "keeper: lock" in await clinic.get(at)
    status, _, page = await clinic.prescribe(
        at, medicine="Ibuprofen 400 mg", dose="1.000", times="1", days="5"
    )
    assert status == 400
    assert "or 1000?" in re.sub("[\u2066-\u2069]", "", page)
    assert 'value="Ibuprofen 400 mg"' in page
    status, _, page = await clinic.post("/dispense", code="12")
    assert status == 400
    assert "Scan the code on the printed prescription" in page


@pytest.mark.lengthy
async def test_prescribe_and_fill_in_a_browser(clinic: Any, browser: Any) -> None:
    """On a phone, readable for everybody; the scanner presses Enter."""
    await _patient(clinic, allergic=False)
    await signed_in(browser, clinic, (360, 740), "/find")
    await browser.enter("#who", "Wang Mei")
    await browser.press("[href$=prescribe]")
    assert await faults(browser) == []
    await browser.type("[name=medicine]", "Quorbex 500 mg tablet")
    await browser.type("[name=dose]", "1")
    await browser.type("[name=times]", "13")
    await browser.find("#judged [data-amount='3']")
    await browser.press("main .save button.go")
    await browser.press("[value=sign]")
    assert "3\u00a0tablets" in (await browser.text(".sheet")).replace(" ", "\u00a0")
    assert await faults(browser) == []
    number = _number(await browser.text(".rx"))
    await browser.go(f"{clinic.origin}/dispense")
    assert await faults(browser) == []
    await browser.enter("#code", number)
    assert await faults(browser) == []
    await browser.press("[value=give]")
    assert "Handed out." in await browser.text("[role=status]")
    assert await faults(browser) == []


async def test_a_new_allergy_shows_the_open_prescriptions_against_it(clinic: Any) -> None:
    """Whoever records it is led to them, and the counter has no button to hand them out."""
    at = await _patient(clinic, allergic=False)
    _, _, sheet = await clinic.prescribe(
        at, medicine="Metronidazole 400 mg", dose="1", times="1", days="5"
    )
    _, path, page = await clinic.post(at.replace("prescribe", "allergy"), to="metronidazole")
    assert path == at
    assert "Metronidazole 400 mg: Allergic to metronidazole" in page
    _, _, page = await clinic.post("/dispense", code=_number(sheet), act="give", empty="on")
    assert "DO NOT GIVE IT: Allergic to metronidazole" in page
    assert "Hand it out" not in page


async def test_counts_are_read_as_everywhere_and_0_is_not_all(clinic: Any) -> None:
    """Thousands with a space, and Arabic digits with the mark that a message puts before them."""
    at = await _patient(clinic, allergic=False)
    order = {"medicine": "Zinc 20 mg", "quantity": "1 000", "directions": "as told"}
    order["pharmacy"] = "shan/mu"
    _, _, sheet = await clinic.prescribe(at, **order)
    assert "1000\u00a0tablets" in sheet
    counter = {"code": _number(sheet), "act": "give", "empty": "on"}
    status, _, page = await clinic.post("/dispense", quantity="0", **counter)
    assert (status, "Handed out." in page) == (400, False)
    _, _, page = await clinic.post("/dispense", quantity="\u200f٢", **counter)
    assert "Still owed: 998\u00a0tablets." in page


async def test_how_often_is_asked_and_never_assumed(clinic: Any) -> None:
    """No number is chosen beforehand, and a dose without one is not prescribed."""
    at = await _patient(clinic, allergic=False)
    assert not re.search(r'name="times"[^>]*value="\d', await clinic.get(at))
    status, _, page = await clinic.prescribe(at, medicine="Quorbex 500 mg", dose="1", days="3")
    assert status == 400
    assert "how many times a day" in page


@pytest.mark.parametrize("more", [{}, {"quantity": "6"}])
async def test_a_dose_that_is_one_or_a_thousand_is_asked_about(clinic, more):
    at = await _patient(clinic, allergic=False)
    order = {"medicine": "Paracetamol 500 mg tablet", "dose": "1.000", "times": "2", "days": "3"}
    status, _, page = await clinic.prescribe(at, **order, **more)
    assert status == 400
    assert "1.000 mean the number 1 or 1000?" in re.sub("[\u2066-\u2069]", "", page)
