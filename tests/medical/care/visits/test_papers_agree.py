"""A visit's sheet, its prescription and the cashier's pages say the same, and say it plainly."""

from __future__ import annotations

import html
import re
from datetime import timedelta
from typing import Any

import pytest

from p2pmed.medical.care.visits.sheet import own_visits
from p2pmed.medical.clinic_time import clinic_today
from tests.medical.care.visits.test_sheet import AMLODIPINE, DAILY, METFORMIN, Desk, desk, words

__all__ = ["desk"]
IN_CHINA = pytest.mark.parametrize("desk", ["cn"], indirect=True)


async def other_patient(desk: Desk) -> Desk:
    who = await desk.node.patients.receive(family="Lan", gender="female", birth_date="1998-02-03")
    return Desk(desk.clinic, who.patient, await desk.clinic.find("Lan"))


@IN_CHINA
async def test_a_herb_leads_with_the_amount_of_one_day(desk: Desk) -> None:
    for days, doses in ((5, "5 daily doses in all"), (1, "1 daily dose in all")):
        herbs = {"ingredients": ("Gui Zhi 9 g", "Da Zao 4 pieces"), "days": days}
        await desk.node.traditional.record(desk.patient, "Tea", **herbs, because="known")
        await desk.sheet()
        sheet, prescription = desk.papers()
        for paper in (sheet, prescription):
            assert f"Gui Zhi 9 g a day {9 * days} grams in all" in paper
            assert paper.count(doses) == 1
        assert not any("45" in each for each in re.findall(r"<b[ >].*?</b>", desk.page))


async def test_a_supply_is_enough_until_its_last_dose(desk: Desk) -> None:
    day = clinic_today(desk.node)
    row = DAILY | {"medicine": AMLODIPINE, "days": "3", "lasting": "yes"}
    await desk.visit(row, next=str(day + timedelta(28)))
    last = rf"(Enough|last only) until \D*\b{(day + timedelta(2)).day}\b"
    assert re.search(last, words(desk.page))
    assert re.search(last, words(await desk.clinic.get(f"{desk.at}/visit")))
    used_up = (await desk.node.visits.before(desk.patient)).lasts
    assert used_up == {AMLODIPINE: str(day + timedelta(3))}


@IN_CHINA
async def test_a_patent_medicine_that_is_swallowed_prints_its_route(desk: Desk) -> None:
    swallowed = ("感冒灵颗粒", "连花清瘟胶囊", "六味地黄丸")
    for names, count in ((swallowed, 3), (("速效救心丸", "复方丹参滴丸", "妇炎平胶囊"), 0)):
        await desk.visit(*(DAILY | {"medicine": name, "days": "3"} for name in names))
        await desk.sheet()
        paper = desk.papers()[1]
        assert (paper.count("by mouth"), paper.count("Route:")) == (count, 3 - count)


async def test_an_antenatal_sheet_has_the_week_of_its_day_and_the_due_date(desk: Desk) -> None:
    her, node = await other_patient(desk), desk.node
    then = node.desk.days.begins_ms(node.desk.days.this_day() - 14)
    begun = clinic_today(node) - timedelta(weeks=12)
    await node.visits.record(her.patient, pregnant=True, last_period=begun, at=then)
    assert "Pregnancy week 10 · Due on" in await her.sheet()
    await her.visit(reason="Antenatal check")
    assert "Pregnancy week 12 · Due on" in await her.sheet()
    await node.visits.record(her.patient, diagnoses=("Cold",))
    assert "Pregnancy" not in await her.sheet()


async def test_sheet_and_cashier_list_the_charges_in_one_order(desk: Desk) -> None:
    await desk.visit(DAILY | {"medicine": METFORMIN}, test="Malaria test: negative")
    await desk.sheet()
    bill = re.findall(r'href="(/cashier\?payer=[^"]+)"', await desk.clinic.get("/cashier?unpaid="))
    pages = desk.page, await desk.clinic.get(html.unescape(bill[0]))
    on_sheet, at_cashier = (re.findall(r'name="item\d" value="([^"]+)"', each) for each in pages)
    assert (len(on_sheet), on_sheet) == (3, at_cashier)


async def test_a_dose_that_was_supplied_twice_is_shown_changed_once(desk: Desk) -> None:
    for _ in range(2):
        await desk.visit(DAILY | {"medicine": AMLODIPINE}, because="lost them")
    await desk.visit(DAILY | {"medicine": AMLODIPINE, "dose": "2", "instead": AMLODIPINE})
    assert len(own_visits(desk.node, await desk.node.charts._open(desk.patient))) == 3
    assert words(await desk.clinic.get(desk.at)).lower().count("now changed amlodipine") == 1
    assert await desk.takes() == [AMLODIPINE]


async def test_the_cashiers_lists_have_sums(desk: Desk) -> None:
    node = desk.node
    await node.cashier.sell(lines=(f"{AMLODIPINE}:28:14.00",), currency="KES")
    await node.cashier.sell(lines=("Bandage:1:2.50",), currency="KES", method="mobile")
    assert "Total: 16.50 KES" in words(await desk.clinic.get("/cashier?month="))
    her = await other_patient(desk)
    for each in (desk, her):
        await each.visit(DAILY | {"medicine": AMLODIPINE})
    unpaid = words(await desk.clinic.get("/cashier?unpaid="))
    assert ("Total still to pay: 28.00 KES" in unpaid, "not included in the total" in unpaid) == (
        True,
        False,
    )
    await her.visit(DAILY | {"medicine": METFORMIN})
    unpaid = words(await desk.clinic.get("/cashier?unpaid="))
    assert (
        "Total still to pay: 28.00 KES Bills that have no price yet are not included in the total."
        in unpaid
    )


async def test_insurance_without_a_product_names_the_next_step(desk: Any) -> None:
    for path in ("/insurance", f"{desk.at}/insurance"):
        assert "must publish a product" in await desk.clinic.get(path)
