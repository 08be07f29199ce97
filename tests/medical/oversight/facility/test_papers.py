"""A clinic's laptops head their papers alike, and no two of their receipts have one number."""

import re


async def sell(node):
    return (await node.cashier.sell(lines=("Bandage:1:2.50",), currency="KES")).issued


async def test_receipts_have_the_clinics_name_and_a_series_for_each_laptop(laptops):
    east, west = await laptops.open("East"), await laptops.open("West")
    alone = await sell(west)
    assert alone.clinic == "West"
    await laptops.admit(east, west)
    new = [await sell(each) for each in (east, west)]
    assert [(each.clinic, each.by.name, each.number) for each in new] == [
        ("East", "East", 1),
        ("East", "West", 2),
    ]
    printed = {each.full_number for each in (alone, *new)}
    assert len(printed) == 3
    assert all(re.fullmatch(r"[A-Z]{4}-[12]", each) for each in printed)
    await laptops.sync(east, west)
    assert {each.full_number for each in east.cashier.day().receipts} == printed


async def test_a_pharmacy_beside_the_clinic_keeps_its_name(opened_at, meet):
    clinic = await opened_at("Mu", "clinic", "shan/mu")
    await meet(clinic, pharmacy := await opened_at("Shop", "pharmacy", "shan/mu"))
    await clinic.consent.renew()
    await meet(clinic, pharmacy)
    assert [each.desk.clinic_name() for each in (clinic, pharmacy)] == ["Mu", "Shop"]
