"""Patients' receipts: beside the list price, checked by their code, and closed to others."""

from __future__ import annotations

from typing import Any

import pytest
from toy_scheme import Village

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.answers import plain
from p2pmed.medical.insurance.cashier import formatters
from p2pmed.medical.insurance.cashier.rules import Method

GTIN = "09506000134352"


async def test_a_share_is_paid_in_parts_and_checked_anywhere(
    opened: Any, meet: Any, ask: Any
) -> None:
    """More than the share needs a confirmation and stands on the receipt; too much goes back."""
    village = await Village.of(opened, meet)
    insurer, clinic, hospital = village.nodes
    [patient] = await village.family()
    claim, cashier = await village.claim(clinic, patient, "xray=2"), clinic.cashier
    assert [(e.name, e.listed, e.insurer, e.paid) for e in (await cashier.due(claim)).lines] == [
        ("Consultation", 1500, 1200, 300),
        ("X-ray", 1000, 2000, 0),
    ]
    part = (await cashier.pay(claim, amount="1.00", method=Method.MOBILE, reference="QAB1")).issued
    assert (part.number, part.total, part.left) == (1, 100, 200)
    with pytest.raises(Conflict, match="another receipt already has this payment reference"):
        await cashier.pay(claim, reference="qab 1")
    with pytest.raises(Invalid, match=r"3\.00 CNY more than the list"):
        await cashier.pay(claim, amount="5.00")
    over = await ask(clinic, "cashier.pay", claim=claim.hex()[:8], amount="5.00", over=True)
    assert "ABOVE THE LIST PRICE by 3.00 CNY" in formatters.issued(over)
    with pytest.raises(Invalid, match=r"only 6\.00 CNY was paid"):
        await cashier.pay(claim, amount="-6.01")
    back = (await cashier.pay(claim)).issued
    assert (back.total, back.before, back.over, back.left) == (-300, 600, 0, 0)
    with pytest.raises(Conflict, match="nothing is left"):
        await cashier.pay(claim)
    with pytest.raises(NotFound, match="no signed receipt"):
        hospital.cashier.verify(part.code)

    await village.meet()
    assert [each.total for each in insurer.cashier.receipts(claim)] == [100, 500, -300]
    assert hospital.cashier.receipts() == []
    assert hospital.cashier.verify(part.code.lower()).issued == part
    with pytest.raises(NotFound, match="no signed receipt"):
        hospital.cashier.verify(part.code[:39] + back.code[39:])
    with pytest.raises(Denied):
        await hospital.cashier.pay(claim)
    assert (await hospital.cashier.cancel(part.id, "mine")).receipt.verdict.code == "not_the_party"
    await cashier.cancel(part.id, "typing-error")
    await village.meet()
    assert not hospital.cashier.verify(part.code).valid
    assert [(e.method, e.amount) for e in cashier.day().takings] == [("cash", 200)]

    await clinic.scheme.withdraw(claim)
    again = (await clinic.scheme.claim(patient)).receipt.id
    due = await cashier.due(again)
    assert (due.before, due.total) == (200, 100)
    assert [bill.claim for _, bill in cashier.open_bills()] == [again]
    with pytest.raises(Conflict, match="a newer insurance claim"):
        await cashier.pay(claim)
    rows = b"".join(row for _, row in hospital.state().scan(b"M"))
    assert not any(each in rows for each in (b"X-ray", b"QAB1", b"CNY", patient))


async def test_an_entry_that_is_closed_later_closes_its_claim_and_receipt(
    opened: Any, meet: Any
) -> None:
    """Only a device that still reads the entry sees the lines; opening it undoes that."""
    village = await Village.of(opened, meet)
    insurer, clinic, hospital = village.nodes
    [patient] = await village.family()
    await village.seen(clinic, patient, tests=("X-ray: a shadow",))
    claim = (await clinic.scheme.claim(patient)).receipt.id
    paid = (await clinic.cashier.pay(claim)).issued
    assert [each.name for each in paid.lines] == ["Consultation", "X-ray"]
    [test] = [e.id for e in await clinic.timelines.of(patient) if b"shadow" in (e.resource or b"")]
    closed = await clinic.closing.close(patient, test)
    await village.meet()
    assert [each.name for each in clinic.cashier.receipt(paid.id).lines] == ["", ""]
    assert [each.name for each in (await clinic.cashier.due(claim)).lines] == ["", ""]
    assert hospital.scheme.cover(patient).claims[0].lines == ()
    assert [len(node.scheme.show(claim).lines) for node in (clinic, insurer)] == [2, 2]
    await clinic.closing.open(patient, closed.receipt.id)
    await village.meet()
    assert len(hospital.scheme.cover(patient).claims[0].lines) == 2


async def test_a_sale_stands_beside_the_list_price(opened: Any, meet: Any) -> None:
    """An authority's price or the scheme's; an item without one is not called within the list."""
    village = await Village.of(opened, meet)
    office = await opened("Office", "authority", "shan")
    await office.prices.publish(f"gtin,amount,currency\n{GTIN},2.50,CNY\n")
    await meet(*village.nodes, office)
    cashier = village.clinic.cashier
    sold = (await cashier.sell(lines=(f"{GTIN}:2", "x-ray:1:8.00", "Honey 标记:1:3"))).issued
    assert [(e.listed, e.paid) for e in sold.lines] == [(250, 500), (1000, 800), (None, 300)]
    assert (sold.total, sold.over, sold.left) == (1600, 0, 0)
    with pytest.raises(Invalid, match=r"0\.01 CNY more"):
        await cashier.sell(lines=(f"{GTIN}:1:2.51", "x-ray:1:1"))
    with pytest.raises(Invalid, match="Honey has no price yet"):
        await cashier.sell(lines=("x-ray", "Honey"))
    assert (await cashier.quote(("Honey:1:3",), (), "", already_left=False)).currency == "CNY"
    await village.meet()
    assert [len(node.cashier.day().receipts) for node in village.nodes] == [0, 1, 0]
    sold = (await cashier.sell(lines=("HIV test:1:3", "Efavirenz:1:2", "x-ray:1"))).issued
    assert [(e.item, e.paid) for e in sold.lines] == [("", 300), ("", 200), ("x-ray", 1000)]
    assert "HIV" not in str(plain(cashier.day())) + str(plain(cashier.verify(sold.code)))


async def test_bills_and_receipts_are_audited_without_the_pseudonym(opened: Any, meet: Any) -> None:
    """Each is asked by another program; another patient is not said to have been read."""
    village = await Village.of(opened, meet)
    clinic = village.nodes[1]
    [patient], [other] = await village.family(), await village.family()
    claim, cashier = await village.claim(clinic, patient, "xray=2"), clinic.cashier
    paid = (await cashier.pay(claim, amount="1.00")).issued
    calls = (
        lambda: cashier.verify(paid.code),
        lambda: cashier.receipt(paid.id),
        cashier.receipts,
        cashier.open_bills,
        cashier.day,
        clinic.scheme.show,
    )
    for at, call in enumerate(calls):
        before = [len(await clinic.audit.all_of(each)) for each in (patient, other)]
        with clinic.tokens.using(clinic.tokens.create(f"p{at}", staff="keeper", may=("*",)).token):
            call()
        [new] = (await clinic.audit.all_of(patient))[before[0] :]
        assert [category.value for category, _ in new.records] == ["insurance"]
        assert clinic.find(new.entry).envelope.subject != patient
        assert len(clinic.audit.of(other)) == before[1]


async def test_a_sale_names_nothing_that_is_restricted(opened: Any, meet: Any) -> None:
    """Also if it was restricted by hand, before the sale or after; other sales keep their names."""
    village = await Village.of(opened, meet)
    clinic, cashier, zinc = village.clinic, village.clinic.cashier, "Zinc 20 mg tablet"

    async def seen(name: str) -> tuple[bytes, bytes]:
        patient = await village.person(name)
        await village.seen(clinic, patient, gives=(f"{zinc}, 10 tablets",), happened=True)
        items = await clinic.timelines.of(patient)
        return patient, next(each.id for each in items if each.kind == "MedicationDispense")

    async def paid(patient: bytes) -> Any:
        [medicine, _] = (await cashier.bill_of(patient)).lines
        prices = (f"{medicine.item}:3.00", "Consultation fee:5")
        return (await cashier.take(patient, prices=prices, currency="CNY")).issued

    before, after, other = [await seen(name) for name in ("Li", "Zhao", "Sun")]
    await clinic.closing.close(*before)
    first, second, _ = [await paid(patient) for patient, _ in (before, after, other)]
    await clinic.closing.close(*after)
    await village.meet()
    assert "Zinc" not in str(plain(village.hospital.cashier.verify(first.code)))
    assert "Zinc" not in str(plain(cashier.verify(second.code)))
    shown = [(each.lines[0].name, bool(each.code)) for each in cashier.day().receipts]
    assert shown == [("", True), ("", False), (zinc, True)]
    for patient, _ in (before, after):
        bill = await cashier.bill_of(patient)
        assert ([each.paid for each in bill.lines], bill.left) == ([300, 500], 0)
        assert "Zinc" not in str(plain(bill))


async def test_the_rest_of_a_claimed_visit_and_a_visit_that_is_moved(
    opened: Any, meet: Any, ask: Any
) -> None:
    """What was paid first is not paid back; a free visit does not become the usual fee."""
    village = await Village.of(opened, meet)
    clinic, cashier = village.clinic, village.clinic.cashier
    [patient], other = await village.family(), await village.person("Li Na")
    await village.seen(clinic, patient, gives=("Zinc 20 mg tablet, 14 tablets",), happened=True)
    with pytest.raises(Invalid, match="Zinc 20 mg tablet has no price"):
        await cashier.take(patient)
    await cashier.take(patient, prices=("zinc 20 mg tablet:28", "Consultation fee:10"))
    claim = (await clinic.scheme.claim(patient)).receipt.id
    due = await ask(clinic, "cashier.bill", claim=claim.hex())
    assert (due["total"], due["before"]) == (-700, 3_800)
    await cashier.pay(claim)

    visit = (await cashier.bill_of(patient)).visit
    await clinic.visits.move(visit, other)
    listed = formatters.unpaid(await ask(clinic, "cashier.unpaid"))
    assert ("withdraw the claim too" in listed[0], "Wang 0" in listed[0]) == (True, True)
    assert ("Li Na" in listed[1], "38.00 CNY" in listed[1]) == (True, True)
    await clinic.scheme.withdraw(claim)
    assert await cashier.money_to_settle(patient, visit) == ("Give the patient 31.00 CNY back.",)
    await cashier.take(patient, visit=visit)
    await cashier.take(other, prices=("Consultation fee:0",))
    assert formatters.cash_month(await ask(clinic, "cashier.month"))[-1].endswith("28.00 CNY")
    await village.seen(clinic, other)
    assert [each.left for each in (await cashier.unpaid()).bills] == [1_000]
    assert (await village.insurer.cashier.unpaid()).bills == ()


async def test_what_a_clerk_leaves_out_of_a_claim_is_the_patient_s(
    opened: Any, meet: Any, monkeypatch: Any
) -> None:
    """Receptionists see the fee and listed items, and no other words of the record."""
    village = await Village.of(opened, meet)
    clinic, cashier, [patient] = village.clinic, village.clinic.cashier, await village.family()
    gives = "Amlodipine 5 mg, 30 tablets", "Honey syrup, 2 bottles"
    await village.seen(clinic, patient, gives=gives, happened=True)
    await clinic.scheme.claim(patient, items=("amlo5=20",))
    bill = await cashier.bill_of(patient)
    split = [(e.quantity, e.insurer, e.due) for e in bill.lines if "Amlodipine" in e.name]
    assert (sorted(split), bill.claim_differs) == ([(10, 0, 500), (20, 1_000, 0)], False)
    with monkeypatch.context() as patch:
        patch.setattr(type(clinic.desk), "reads_records", lambda _: False)
        patch.setattr(type(clinic.desk), "handles_medicines", lambda _: False)
        names = {each.name for each in (await cashier.bill_of(patient)).lines}
    assert names == {"Amlodipine 5 mg", "", "Consultation fee"}
    await cashier.take(patient, prices=(f"{gives[1]}:4", "Gauze:1"))
    bill = await cashier.bill_of(patient)
    assert (bill.left, [e.name for e in bill.lines if e.kind == "other"]) == (0, ["Gauze"])
