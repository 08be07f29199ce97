"""Sheet, claim and cashier agree on random visits, also after corrections.

The model is a price list and the visit's items. Whatever is taken, claimed or corrected, in any
order, doing what the bill says leaves the money that the final visit costs.
"""

from __future__ import annotations

import html
import json
import random
import re
from collections import Counter
from typing import Any

import aiohttp
import pytest
from homes import PASSPHRASE
from served_pages import Clinic
from toy_scheme import TERMS, Village

from p2pmed.app.web.server import serve_http
from p2pmed.errors import Conflict

LISTED = {"Amlodipine 5 mg": (50, 100), "X-ray": (1_000, 100), "Suture": (2_000, 50)}
"""A unit's price, and the insurer's percentage."""
UNLISTED = {"Omeprazole 20 mg": 200, "Gui Zhi": 10, "Urine test": 300, "Dressing": 400, "Mesh": 900}
FEE, FEE_INSURED = 1_500, 1_200
PRODUCT = TERMS.replace("ceiling,,,100.00,,,family\n", "") + "item,sut,Suture,20.00,50,surgery\n"
UNITS = {"Amlodipine 5 mg": "tablets", "Omeprazole 20 mg": "capsules", "Gui Zhi": "grams"}
VISITS = 8
STEPS = ("take", "claim", "part", "add", "remove", "correct", "unclaim", "withdraw")


def resource(name: str, count: int, patient: bytes, encounter: str, at: str) -> bytes:
    visit, code = {"reference": f"Encounter/{encounter}"}, {"text": name}
    members: dict[str, Any] = {"resourceType": "Procedure", "status": "completed", "code": code}
    members |= {"encounter": visit, "performedDateTime": at}
    if name in UNITS:
        members = {"resourceType": "MedicationDispense", "status": "completed", "context": visit}
        members |= {"medicationCodeableConcept": code, "whenHandedOver": at}
        members["quantity"] = {"value": count, "unit": UNITS[name]}
    elif name in ("X-ray", "Urine test"):
        members = {"resourceType": "DiagnosticReport", "status": "final", "code": code}
        members |= {"encounter": visit, "effectiveDateTime": at}
    elif name == "Mesh":
        device = {"resourceType": "Device", "id": "d", "type": code}
        members = {"resourceType": "DeviceUseStatement", "status": "active", "contained": [device]}
        members |= {"device": {"reference": "#d"}, "timingPeriod": {"start": at}, "recordedOn": at}
    return json.dumps(members | {"subject": {"reference": f"Patient/{patient.hex()}"}}).encode()


def price(name: str) -> int:
    return LISTED[name][0] if name in LISTED else UNLISTED[name]


class Case:
    """One visit, and what the model knows of it."""

    def __init__(self, village: Village, clinic: Clinic, dice: random.Random) -> None:
        self.village, self.node, self.clinic, self.dice = village, village.clinic, clinic, dice
        self.items: dict[str, tuple[bytes, int]] = {}
        self.claim, self.is_withdrawn = b"", False

    async def begin(self) -> None:
        self.name = f"Wang {self.dice.getrandbits(32):x}q"
        self.patient, scheme = await self.village.person(self.name), self.node.scheme
        day = self.village.today - 3
        await scheme.enrol("basic", members=(self.patient,), date=day)
        await scheme.pay(self.patient, "100.00", self.name, date=day)
        saved = await self.node.visits.record(self.patient, reasons=("Cough",), weight="60")
        self.visit, self.encounter = saved.receipt.id, saved.encounter
        self.day = (await self.bill()).day
        for _ in range(self.dice.randint(1, 4)):
            await self.add()

    async def bill(self) -> Any:
        return await self.node.cashier.bill_of(self.patient, self.visit)

    async def add(self, name: str = "") -> None:
        name = name or self.dice.choice([e for e in (*LISTED, *UNLISTED) if e not in self.items])
        count = self.dice.randint(2, 60) if name in UNITS else 1
        raw = resource(name, count, self.patient, self.encounter, self.day)
        self.items[name] = (await self.node.patients.add(raw, patient=self.patient)).id, count

    async def remove(self) -> str:
        name = self.dice.choice(sorted(self.items)) if self.items else ""
        if name:
            await self.node.patients.retract(self.items.pop(name)[0], reason="typing-error")
        return name

    async def correct(self) -> None:
        await self.add(await self.remove())

    async def withdraw(self) -> None:
        await self.node.visits.withdraw(self.visit, reason="never-happened")
        self.items, self.is_withdrawn = {}, True

    async def unclaim(self) -> None:
        if self.claim:
            await self.node.scheme.withdraw(self.claim)
        self.claim = b""

    async def make_claim(self) -> None:
        await self.unclaim()
        sent = await self.node.scheme.claim(self.patient, visit=self.visit)
        self.claim, counts = sent.receipt.id, {name: e[1] for name, e in self.items.items()}
        self.claimed = {name: count for name, count in counts.items() if name in LISTED}
        assert {e.name: e.units for e in sent.quote.lines} == {"Consultation": 1} | self.claimed
        assert {e.name for e in sent.quote.unclaimed} == counts.keys() - LISTED.keys()

    @property
    def differs(self) -> bool:
        now = {name: count for name, (_, count) in self.items.items() if name in LISTED}
        return bool(self.claim) and (self.is_withdrawn or now != self.claimed)

    async def take(self) -> None:
        bill = await self.bill()
        prices = [
            f"{e.name}:{price(e.name) * e.quantity / 100:.2f}" for e in bill.lines if e.due is None
        ]
        if self.differs or not (bill.left or prices or bill.void_paid):
            with pytest.raises(Conflict):
                await self.node.cashier.take(self.patient, visit=self.visit)
            return
        await self.node.cashier.take(self.patient, visit=self.visit, prices=tuple(prices))
        assert self.paid() == self.costs()

    async def part(self) -> None:
        if self.claim and not self.differs and (left := (await self.bill()).left) > 1:
            before, amount = self.paid(), self.dice.randint(1, left - 1)
            await self.node.cashier.pay(self.claim, amount=f"{amount / 100:.2f}")
            assert self.paid() == before + amount

    def insured(self, name: str, count: int) -> int:
        return price(name) * count * LISTED[name][1] // 100 if self.claim and name in LISTED else 0

    def costs(self) -> int:
        fee = 0 if self.is_withdrawn else FEE - FEE_INSURED * bool(self.claim)
        return fee + sum(price(e) * n - self.insured(e, n) for e, (_, n) in self.items.items())

    def paid(self) -> int:
        return sum(each.amount for each in self.node.cashier.day().takings) - self.takings_before

    async def check(self) -> None:
        bill = await self.bill()
        assert (bill.claim_differs, bill.claim or b"") == (self.differs, self.claim)
        if self.differs:
            assert "withdraw" in bill.to_do[0]
            return
        parts, insurer = Counter[str](), Counter[str]()
        for line in (each for each in bill.lines if each.record and each.kind != "fee"):
            parts[line.name] += line.quantity
            insurer[line.name] += line.insurer
        assert parts == {name: count for name, (_, count) in self.items.items()}
        assert dict(insurer) == {name: self.insured(name, count) for name, count in parts.items()}
        if all(each.due is not None for each in bill.lines):
            assert bill.left == self.costs() - self.paid()
            assert bool(bill.to_do) or not (bill.left and self.paid())
        if self.claim:
            due = await self.node.cashier.due(self.claim)
            assert due.total == bill.left
            assert {each.name for each in due.lines} >= parts.keys()

    async def check_pages(self) -> None:
        bill, at = await self.bill(), await self.clinic.find(self.name)
        if not self.is_withdrawn:
            sheet = text_of(await self.clinic.get(f"{at}/visit/slip"))
            for name, (_, count) in self.items.items():
                assert (f"{name} {count} {UNITS[name]}" if name in UNITS else name) in sheet
            if bill.left > 0 and not any(each.needs_price for each in bill.lines):
                assert f"Still to pay {bill.left / 100:,.2f} CNY" in sheet
        if self.claim:
            counts = {name: count for name, (_, count) in self.items.items()}
            is_less = any(counts.get(name, 0) < count for name, count in self.claimed.items())
            assert not is_less or "Claims to withdraw" in await self.clinic.get("/insurance")
        is_listed = self.name in await self.clinic.get("/cashier?unpaid=")
        is_unpriced = any(each.needs_price for each in bill.lines)
        assert is_listed == bool(self.differs or bill.left or is_unpriced or bill.void_paid)

    async def run(self) -> None:
        self.takings_before = 0
        self.takings_before = self.paid()
        await self.begin()
        for _ in range(6):
            step = self.dice.choices(STEPS, (4, 4, 2, 2, 2, 3, 1, 0.5))[0]
            if not self.is_withdrawn and (step != "add" or len(self.items) < 6):
                await getattr(self, "make_claim" if step == "claim" else step)()
                await self.check()
        await self.check_pages()
        if self.differs:
            await (self.unclaim() if self.is_withdrawn else self.make_claim())
        await self.take()
        assert (self.paid(), (await self.bill()).to_do) == (self.costs(), ())


def text_of(page: str) -> str:
    return " ".join(html.unescape(re.sub(r"(?s)<svg.*?</svg>|<[^>]*>", " ", page)).split())


@pytest.mark.lengthy
async def test_sheet_claim_and_cashier_agree(opened: Any, meet: Any) -> None:
    village = await Village.of(opened, meet, PRODUCT)
    node, jar = village.clinic, aiohttp.CookieJar(unsafe=True)
    async with (
        serve_http(node, 0) as port,
        aiohttp.ClientSession(origin := f"http://127.0.0.1:{port}", cookie_jar=jar) as client,
    ):
        clinic = Clinic(node, client, origin)
        await clinic.post("/signin", person="keeper", words=PASSPHRASE, to="/find")
        for seed in range(VISITS):
            await Case(village, clinic, random.Random(seed)).run()
        month = await node.cashier.month()
        assert month.takings == node.cashier.day().takings
        assert f"{month.takings[0].amount / 100:,.2f} CNY" in await clinic.get("/cashier?month=")
    assert (await node.cashier.unpaid()).bills == ()
    await village.meet()
    told = {line.name for each in village.insurer.cashier.receipts() for line in each.lines}
    assert told <= {"Consultation", *LISTED}
