"""A prescription gives a newborn's age in days (处方管理办法, article 6)."""

import re

import pytest

from p2pmed.medical.clinic_time import clinic_today


@pytest.mark.parametrize(("is_day_known", "printed"), [(True, "0天"), (False, "____天")])
async def test_a_newborns_days_are_printed_or_left_for_the_pen(clinic, is_day_known, printed):
    node, day = clinic.node, clinic_today(clinic.node)
    await node.medicines.country("CN")
    born = {"year": str(day.year), "month": str(day.month), "day": str(day.day) * is_day_known}
    _, at, _ = await clinic.post("/register", name="何小满", same="none", **born)
    await clinic.post("/language", language="zh", to=at)
    order = {"dose": "1", "times": "1", "days": "3", "because": "复诊"}
    status, _, page = await clinic.prescribe(f"{at}/prescribe", medicine="维生素D滴剂", **order)
    ages = re.findall(r"<span>年龄</span> <b>([^<]*)</b>", page)
    assert (status, ["".join(each.split()) for each in ages]) == (200, [printed])
