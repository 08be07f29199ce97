"""Vaccinations on their pages: one press a dose, and questions only where there are any."""

from __future__ import annotations

import re
from datetime import timedelta
from typing import Any

import pytest

from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.clinic_time import clinic_today

BOTH = pytest.mark.parametrize("clinic", [["clinic", "county"]], indirect=True)


async def child(clinic: Any, days: int, name: str) -> str:
    """The path of a child's page for vaccinations."""
    node = clinic.node
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(family="Wang", given=(name,)),),
        birth_date=(clinic_today(node) - timedelta(days=days)).isoformat(),
        phone="0991 234",
        address="Nam",
    )
    await node.patients.register(who)
    return f"{await clinic.find(f'{name} Wang')}/vaccines"


async def stocked(clinic: Any) -> None:
    """A schedule, and three vials."""
    await clinic.node.vaccines.publish(since=0)
    for code, name in (("penta", "Pentavalent"), ("mr", "Measles-rubella")):
        await clinic.node.stock.item(code, name, unit="dose", packs=("vial=10",))
        expiry = (clinic_today(clinic.node) + timedelta(days=300)).isoformat()
        await clinic.node.stock.receive(code, "3 vials", lot=f"{code}1", expiry=expiry)


async def test_without_a_schedule_nobody_is_told_that_nothing_is_due(clinic: Any) -> None:
    """The page cannot know it."""
    text = await clinic.get(await child(clinic, 50, "Na"))
    assert "cannot tell which vaccines are due:" in text
    assert "Nothing is due." not in text


@BOTH
async def test_a_birth_known_to_the_month_can_be_completed(clinic: Any) -> None:
    """Without the day the advice is an estimate; the page leads to where it is written."""
    await stocked(clinic)
    who = Demographics(
        patient=clinic.node.patients.new_pseudonym(),
        names=(PatientName(text="Na"),),
        birth_date=f"{clinic_today(clinic.node).year - 1}-04",
    )
    await clinic.node.patients.register(who)
    at = await clinic.find("Na")
    assert f'<a href="{at}/who">' in await clinic.get(f"{at}/vaccines")


@BOTH
async def test_a_dose_is_one_press(clinic: Any) -> None:
    """A vial is opened once; then a press on the child's page records dose, lot and giver."""
    await stocked(clinic)
    page = await child(clinic, 50, "Mei")
    assert "No vial is open." in await clinic.get(page)
    _, _, text = await clinic.post("/vaccines", act="open", item="penta\npenta1")
    assert re.search(r"Write on it:.*Opened \d.*Use until \d", text, re.DOTALL)
    text = await clinic.get(page)
    vial = re.search(r'name="vial" value="([^"]+)"', text)
    assert vial is not None
    assert "Enough for 10 more" in text
    status, _, text = await clinic.post(page, act="give", vaccine="penta", vial=vial[1])
    assert status == 200
    assert "Saved: Pentavalent 1" in text
    assert "lot penta1" in text
    assert "Enough for 9 more" in text
    record = re.search(r'name="record" value="([^"]+)"', text)
    assert record is not None
    _, _, text = await clinic.post(page, act="paper")
    assert "Vaccination card" in text
    assert "<svg" in text
    rows = re.findall(r"<tr><th scope=.row.>.*?</tr>", text)
    [row] = (re.sub(r"<[^>]+>", " ", each).split() for each in rows if "penta1" in each)
    assert (row[-1], "1" in row) == ("penta1", True)
    for each in (text, await clinic.get(page.removesuffix("/vaccines"))):
        assert re.search(r"Next vaccination <b>[^<]*20\d\d</b>: <bdi>", each)
    assert "Doses given" in await clinic.get(page)
    _, _, text = await clinic.post(
        page, act="ill", record=record[1], symptoms="seizure", serious="hospital"
    )
    assert "Do not give any vaccine from lot penta1 here" in text
    assert "Do not give Pentavalent of lot penta1 at shan/mu." in await clinic.get("/vaccines")
    status, _, text = await clinic.post(page, act="undo", record=record[1])
    assert "The dose was withdrawn from the record." in text
    assert "reacted to Pentavalent" in text  # the reaction stands, and bars the next dose
    assert "Enough for 10 more" in await clinic.get("/vaccines")


@BOTH
async def test_what_speaks_against_it_is_asked_once(clinic: Any) -> None:
    """A second press with a reason records it; rubbish is answered in words."""
    await stocked(clinic)
    page = await child(clinic, 20, "Lan")
    status, _, text = await clinic.post(page, act="give", vaccine="penta")
    assert status == 400
    assert "Too young for Pentavalent" in text
    status, _, text = await clinic.post(
        page, act="give", vaccine="penta", because="outbreak in the next village"
    )
    assert status == 200
    assert "(too young)" in text
    for form in (
        {"act": "give", "vaccine": "rubbish"},
        {"act": "skip", "vaccine": "penta", "reason": "rubbish"},
        {"act": "elsewhere", "vaccine": "bcg", "on": "yesterday"},
        {"act": "elsewhere", "vaccine": "bcg"},
        {"act": "undo", "record": "zz"},
        {"act": "rubbish"},
        {},
    ):
        status, _, text = await clinic.post(page, **form)
        assert status == 400, form
    assert (await clinic.post("/vaccines", act="close", vial="ffffffff"))[0] == 400


@BOTH
async def test_who_is_due_and_the_evening(clinic: Any) -> None:
    """The session's page names children with village and telephone, and counts vials."""
    assert "No vaccination schedule is known here." in await clinic.get("/vaccines")
    await stocked(clinic)
    page = await child(clinic, 300, "Bo")
    text = await clinic.get("/vaccines")
    assert "Bo Wang" in text
    assert "Nam" in text
    assert "Bo Wang" not in await clinic.get("/vaccines?village=elsewhere")
    assert 'href="/vaccines' in await clinic.get("/today")
    await clinic.post("/vaccines", act="open", item="mr\nmr1")
    await clinic.post(page, act="give", vaccine="mr")
    _, _, text = await clinic.post("/vaccines", act="evening", team="")
    assert "Measles-rubella, lot mr1: 9 of 10" in text
    assert re.search(r"Measles-rubella</td><td[^>]*>1</td><td[^>]*>1</td><td[^>]*>9<", text)
