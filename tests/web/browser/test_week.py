"""A village doctor's week in Chromium: an infusion, insulin, a repeat, bills and the month's close.

Nothing is typed twice. With ``P2PMED_PICTURES`` each screen is saved, and each paper as a PDF.
"""

from __future__ import annotations

import os
from base64 import b64decode
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from person import Person
from window import LAPTOP, PHONE

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.clinic_time import clinic_today

WORDS = {
    "en": {
        "saline": "Sodium chloride 0.9% 500 ml infusion",
        "additive": "Ceftriaxone 1 g injection",
        "insulin": "Insulin 100 IU/ml biphasic injection",
        "tablets": "Amlodipine 5 mg tablet",
        "bought": "Metformin 500 mg tablet",
        "acute": "Pneumonia",
        "lasting": "Hypertension",
        "caveat": "hecked:",
    },
    "zh": {
        "saline": "氯化钠注射液 0.9% 500ml",
        "additive": "注射用头孢曲松钠 1g",
        "insulin": "精蛋白人胰岛素混合注射液(30R) 100IU/ml 3ml",
        "tablets": "苯磺酸氨氯地平片 5mg",
        "bought": "二甲双胍片 0.5g",
        "acute": "肺炎",
        "lasting": "高血压",
        "caveat": "未核查",
    },
}


class Doctor:
    """Notes each name and price that she types."""

    def __init__(self, me: Person, record: str, pictures: Path | None) -> None:
        self.me, self.browser, self.record, self.pictures = me, me.browser, record, pictures
        self.typed: list[str] = []
        self.rows = 0

    async def write(self, css: str, text: str) -> None:
        self.typed.append(text)
        await self.me.fill(css, text)

    async def begin(self, day: Any = None, **numbers: str) -> None:
        await self.me.go(f"{self.record}/visit")
        self.rows = 0
        if day:
            await self.browser.run(f"document.querySelector('[name=at]').value = '{day}'")
        for name, number in numbers.items():
            await self.me.fill(f"[name={name}]", number)

    async def order(self, medicine: str, **fields: str) -> None:
        self.rows += 1
        row = f".medicine:nth-child({self.rows})"
        if fields.pop("route", ""):
            await self.browser.find("[data-part=additive]:not([hidden])")
            await self.me.tap("[data-part=additive]:not([hidden])")
        await self.write(f"{row} [name=medicine]", medicine)
        for name, text in fields.items():
            await self.me.fill(f"{row} [name={name}]", text)

    async def save(self, name: str, medicines: int) -> None:
        await self.browser.find(f"#judged > div:nth-of-type({medicines})")
        await self.browser.run("performance.clearResourceTimings()")  # the checks while she typed
        await self.me.look(f"{name}, form")
        await self.me.press(".save .go")

    async def pay(self, name: str, *prices: str) -> None:
        await self.me.look(f"{name}, sheet")
        for price in prices:
            empty = "[...document.querySelectorAll('.bill [name^=price]')].find(e => !e.value).name"
            await self.write(f"[name={await self.browser.run(f'return {empty}')}]", price)
        await self.me.press("#pay .go", f"{name}, paid")

    async def print(self, name: str) -> str:
        """The text that is printed."""

        async def chromium(cmd: str, **params: Any) -> Any:
            return await self.browser.ask("POST", "/goog/cdp/execute", cmd=cmd, params=params)

        if self.pictures:
            pdf = await chromium("Page.printToPDF", preferCSSPageSize=True)
            (self.pictures / f"{name}.pdf").write_bytes(b64decode(pdf["data"]))
        await chromium("Emulation.setEmulatedMedia", media="print")
        text = await self.browser.run("return document.body.innerText")
        await chromium("Emulation.setEmulatedMedia", media="")
        return " ".join(text.split())


async def earlier_days(doctor: Doctor, said: dict[str, str], first: Any) -> None:
    """An infusion, the same on the next day, and then the start of two lasting treatments."""
    await doctor.begin(first, temperature="38.4", upper="162", lower="96")
    await doctor.write("[name=diagnosis]", said["acute"])
    await doctor.order(said["saline"], dose="500", unit="ml", frequency="once")
    await doctor.order(said["additive"], dose="2", unit="gram", route="additive")
    await doctor.save("infusion", 1)
    await doctor.pay("infusion", "4.50", "7.00", "10.00")
    await doctor.begin(first + timedelta(1), upper="156", lower="92")
    await doctor.me.tap("[type=checkbox][name=reason]")
    await doctor.me.tap(f"[name=give][value='{said['saline']}']")
    await doctor.save("infusion again", 1)
    await doctor.pay("infusion again")
    printed = await doctor.print("infusion")
    assert said["additive"] in printed
    assert said["acute"] in printed
    await doctor.begin(first + timedelta(4), upper="138", lower="86", sugar="11.2")
    await doctor.write("[name=diagnosis]", said["lasting"])
    twice = {"unit": "IU", "frequency": "morning-and-evening", "evening": "8"}
    await doctor.order(said["insulin"], dose="12", **twice, days="28")
    await doctor.order(said["tablets"], dose="1", times="1", days="28")
    await doctor.save("insulin", 2)
    await doctor.pay("insulin", "52.00", "2.80")


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("size", [PHONE, LAPTOP], ids=["phone", "laptop"])
@pytest.mark.parametrize("language", WORDS)
async def test_a_week_needs_nothing_typed_twice(browser, served, language, size):
    (node, url), said, pictures = served, WORDS[language], None
    if wanted := os.environ.get("P2PMED_PICTURES"):
        (pictures := Path(wanted) / f"week-{size[0]}-{language}").mkdir(parents=True, exist_ok=True)
    if language == "zh":
        await node.medicines.country("cn")
    await node.medicines.adopt()
    first = clinic_today(node).replace(day=1) - timedelta(7)
    await node.stock.receive(said["additive"], "10", expiry="2090-01", day=(first - DAY_ZERO).days)
    await node.cashier.sell(lines=("Dressing:1:1.00",), currency="CNY")
    name = {"en": "Mei", "zh": "王秀英"}[language]
    await node.patients.receive(family=name, gender="female", birth_date="1958-03-04")
    me = Person(browser, language, pictures)
    await browser.size(*size)
    await me.sign_in(url, "")
    doctor = Doctor(me, await me.find(name), pictures)
    await earlier_days(doctor, said, first)

    await doctor.begin(upper="150", lower="88")
    assert await browser.count(".trend li") == 3
    await me.look("the card")
    await me.tap(f"[name=give][value='{said['insulin']}']")
    await me.tap(f"[name=change][value='{said['tablets']}']")
    await browser.keys("2")
    doctor.rows = 1
    await doctor.order(said["bought"], dose="1", times="2", days="28", elsewhere="yes")
    await doctor.save("follow-up", 3)
    await me.look("to sign")
    await me.press("[value=sign]")
    await doctor.pay("follow-up")
    printed = await doctor.print("follow-up")
    assert all(said[each] in printed for each in ("insulin", "tablets", "bought"))
    assert said["caveat"] not in printed
    assert node.prescriptions.show(await me.printed_code(".stub svg")).quantity == 56
    await me.press("[href^='/cashier?receipt']", "receipt")
    assert {"en": "67.60 CNY", "zh": "67.60元"}[language] in await doctor.print("receipt")

    await me.go("/reports", "the month")
    await me.press("[value=sign]")
    await me.press("p [href^='/reports/register']", "register")
    assert "38.4 162/96" in await doctor.print("register")
    assert sorted(doctor.typed) == sorted({*doctor.typed})
    assert [each.quantity for each in node.stock.show().lying] == [6]
    assert [each.amount for each in node.cashier.day().takings] == [100 + 4_300 + 6_480 + 6_760]
    assert me.wrong == []
