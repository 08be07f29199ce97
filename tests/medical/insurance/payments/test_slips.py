"""Slips of a clerk's day: a second press, an odd statement, a village that holds little."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import pytest
from toy_scheme import TERMS, Village

from p2pmed import MeshPolicy
from p2pmed.app.backup.backup_file import copy_home, restore_home
from p2pmed.errors import INPUT_ERRORS, Conflict
from p2pmed.medical.insurance.payments.bookkeeping import Bookkeeper
from p2pmed.medical.insurance.payments.books import Books
from p2pmed.medical.insurance.payments.formatters import debts
from p2pmed.medical.insurance.payments.service import read_statements
from p2pmed.medical.insurance.scheme import views
from p2pmed.node.admin.restored_device import has_caught_up
from p2pmed.testing import local_network, until

HEAD = "Date,Details,Amount,Balance\n"


async def once(press: Any) -> Any:
    first, second = await asyncio.gather(press(), press(), return_exceptions=True)
    assert isinstance(second, INPUT_ERRORS)
    assert not isinstance(first, Exception)
    return first


async def test_money_moves_once(opened: Any, meet: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Pressed twice, cancelled after a refund, or loaded under a second name."""
    monkeypatch.setattr(views, "PAGE", 1)
    village = await Village.of(opened, meet)
    payments, cashier = village.insurer.payments, village.clinic.cashier
    [patient] = await village.family()
    await village.claim(village.clinic, patient, days_ago=1)
    claim = await village.claim(village.clinic, patient)
    taken = await once(lambda: cashier.pay(claim))
    await once(lambda: cashier.sell(lines=("xray:1",), reference="QAB12CD3"))
    back = await cashier.pay(claim, amount="-1.00")
    with pytest.raises(INPUT_ERRORS, match="a refund was made"):
        await cashier.cancel(taken.receipt.id, "typing-error")
    for each in (back, taken):
        await cashier.cancel(each.receipt.id, "typing-error")
    assert (await cashier.due(claim)).total == 300

    await village.meet()
    await village.insurer.scheme.settle()
    assert [each.amount for each in (await once(payments.pay)).payments] == [2400]
    first = f"{HEAD}2020-03-01,gift,50.00,50.00\n2020-03-01,gift,50.00,100.00\n"
    await once(lambda: payments.reconcile(first, bank="main"))
    with pytest.raises(INPUT_ERRORS, match="loaded already, as main"):
        await payments.reconcile(first, bank="other")
    part = f"{HEAD}2020-03-01,gift,50.00,100.00\n2020-03-01,gift,50.00,150.00\n"
    with pytest.raises(INPUT_ERRORS, match=r"the bank says 150\.00 CNY, the postings give 100"):
        await payments.reconcile(part)
    whole = await payments.reconcile(f"{first}2020-03-01,gift,50.00,150.00\n", bank="Main")
    assert [(each.name, each.amount) for each in whole.banks] == [("main", 15_000)]


@pytest.mark.parametrize(
    ("text", "amount", "is_fee"),
    [
        ("Business Payment Charge", "-1.00", True),
        ("手续费", "-1.00", True),
        ("School fees", "-9000.00", False),
        ("Consultation fees Mu clinic", "-12.00", False),
    ],
)
def test_only_a_bank_s_own_charge_is_a_fee(text: str, amount: str, is_fee: bool) -> None:
    """The date is written as Chinese banks do."""
    keeper = Bookkeeper(Books("CNY"), 0, 20_454)
    keeper.statement("main", read_statements(f"{HEAD}20260101,{text},{amount},\n", "CNY")[0])
    assert bool(keeper.books.open_lines) != is_fee


@pytest.mark.parametrize("own_part", [False, True])
async def test_a_village_that_holds_its_own_place_hears_its_insurer(own_part: bool) -> None:
    """Also after decisions about claims of a village whose log it does not hold."""
    async with local_network() as network:

        async def opened(role: str, place: str, **more: Any) -> Any:
            policy = MeshPolicy(auto=False, follow=False, **more)
            node = await network.open(network.home(role, place=place), mesh=policy)
            await node.found_mesh()
            return node

        await opened("county", "shan")
        insurer = await opened("insurer", "shan/town")
        far = await opened("clinic", "shan/lo")
        near = await opened("clinic", "shan/mu", hold="shan/mu", own_part=own_part)
        await insurer.scheme.publish(TERMS.replace("shan/county", "shan/lo"))
        for clinic in (far, near):
            await until(clinic.scheme.book.products, "the product")
            await clinic.scheme.sign("basic")
            village = Village(insurer, clinic, clinic, lambda *_: asyncio.sleep(0))
            await village.claim(clinic, (await village.family())[0])
            await until(insurer.scheme.book.waiting, "the claim")
            await insurer.scheme.settle()
        paid = (await insurer.payments.pay()).receipt
        await until(lambda: near.find(paid.id), "the payment")
        await near.catch_up()
        [owed] = (await near.payments.owed()).owed
        assert (owed.owed, owed.in_transit, owed.complete) == (1200, 1200, True)
        assert near.scheme.book.waiting() == []


async def test_a_restored_device_neither_pays_unasked_nor_renumbers(
    meet: Any, tmp_path: Path
) -> None:
    """Both work on before they have heard what they did after their backups."""
    async with local_network() as network:
        homes = [network.home("insurer", place="shan"), network.home("clinic", place="shan/mu")]
        insurer, clinic = [await network.open(each, connect=False) for each in homes]
        await insurer.found_mesh()
        village = Village(insurer, clinic, clinic, lambda *_: meet(insurer, clinic))
        await village.meet()
        await insurer.scheme.publish(TERMS)
        await village.meet()
        await clinic.scheme.sign("basic")
        await village.claim(clinic, (await village.family())[0])
        await village.meet()
        await insurer.scheme.settle()
        for at, home in enumerate(homes):
            copy_home(home, tmp_path / f"backup{at}")
            restore_home(tmp_path / f"backup{at}", tmp_path / f"home{at}")
        await clinic.cashier.sell(lines=("xray:1",))
        payer, again = [await network.open(tmp_path / f"home{n}", connect=False) for n in (0, 1)]
        with pytest.raises(Conflict, match="was restored"):
            await payer.payments.pay()
        with pytest.raises(Conflict, match="was restored"):
            await payer.payments.adjust("shan/mu", "1.00", "interest")
        assert (await payer.payments.pay(alone=True)).payments
        printed = (await again.cashier.sell(lines=("consult:1",))).issued
        await meet(clinic, again)
        numbers = {each.id: each.number for each in clinic.cashier.day().receipts}
        assert (len(numbers), numbers[printed.id]) == (2, printed.number)


async def test_what_does_not_open_is_not_called_nothing(meet: Any) -> None:
    """A clinic's second laptop has the claim and the payment, and no key to either."""
    async with local_network() as network:
        homes = [network.home("insurer", place="shan"), network.home("clinic", place="shan/mu")]
        insurer, clinic = [await network.open(each, connect=False) for each in homes]
        await insurer.found_mesh()
        village = Village(insurer, clinic, clinic, lambda *_: meet(insurer, clinic))
        await village.meet()
        await insurer.scheme.publish(TERMS)
        await village.meet()
        await clinic.scheme.sign("basic")
        await village.claim(clinic, (await village.family())[0])
        await village.meet()
        await insurer.scheme.settle()
        await insurer.payments.pay()
        await village.meet()
        second = await network.open(network.home("clinic", place="shan/mu"), connect=False)
        await meet(clinic, second)
        assert (await clinic.payments.owed()).complete
        found = await second.payments.owed()
        assert (found.owed, found.payments, found.complete) == ((), (), False)
        [line] = debts({"owed": [], "payments": [], "complete": found.complete})
        assert "do not open" in line


async def test_a_claim_that_a_restored_insurer_settles_again_is_owed_once(
    meet: Any, tmp_path: Path
) -> None:
    """It books its second decision before it hears of its first."""
    async with local_network() as network:
        home = network.home("insurer", place="shan")
        insurer = await network.open(home, connect=False)
        clinic = await network.open(network.home("clinic", place="shan/mu"), connect=False)
        await insurer.found_mesh()
        village = Village(insurer, clinic, clinic, lambda *_: meet(insurer, clinic))
        await village.meet()
        await insurer.scheme.publish(TERMS)
        await village.meet()
        await clinic.scheme.sign("basic")
        await village.claim(clinic, (await village.family())[0])
        await village.meet()
        copy_home(home, tmp_path / "backup")
        await insurer.scheme.settle()
        await village.meet()
        restore_home(tmp_path / "backup", tmp_path / "home")
        again = await network.open(tmp_path / "home", connect=False)
        await again.scheme.settle()
        with pytest.raises(Conflict, match="was restored"):
            await again.payments.book()
        await again.payments.book(alone=True)
        await meet(clinic, again)
        for node in (again, clinic):
            found = await node.payments.owed()
            assert [each.owed for each in found.owed] == [1200]
            assert (found.parted, found.discarded) == (False, False)


@pytest.mark.slow
@pytest.mark.parametrize("is_final", [False, True])
async def test_a_restored_insurer_that_booked_alone_is_stopped_and_finds_back(
    meet: Any, tmp_path: Path, is_final: bool
) -> None:
    """The earlier branch counts, unless the device's own ledger made the later one final."""
    async with local_network() as network:
        home = network.home("insurer", place="shan")
        insurer = await network.open(home, connect=False)
        clinic = await network.open(network.home("clinic", place="shan/mu"))
        await until(lambda: all(e.status()["entries"] for e in network.nodes), "first entries")
        await meet(insurer, clinic)
        copy_home(home, tmp_path / "backup")
        await insurer.payments.adjust("shan/mu", "7.00", "interest", currency="CNY")
        await meet(insurer, clinic)
        for name in ("alone", "linked"):
            restore_home(tmp_path / "backup", tmp_path / name)
        alone = await network.open(tmp_path / "alone", connect=False)
        with pytest.raises(INPUT_ERRORS, match="booked already"):
            await alone.payments.book(alone=True)
        booked = await alone.payments.adjust("shan/mu", "2.00", "interest", currency="CNY")
        if is_final:
            await alone.resume_voting()
            await alone.found_mesh()
            await booked.receipt.final()
        await meet(alone, clinic)
        found = await alone.payments.owed()
        assert (found.parted, found.discarded) == (is_final, not is_final)
        if is_final:
            assert "Restore that backup" in debts({"owed": [], "payments": [], "parted": True})[0]
            with pytest.raises(INPUT_ERRORS, match="Restore that backup"):
                await alone.payments.pay()

        linked = await network.open(tmp_path / "linked")
        await until(lambda: has_caught_up(linked.inner.replica), "catching up")
        assert [each.amount for each in (await linked.payments.pay()).payments] == [700]
        found = await linked.payments.owed()
        assert (found.parted, found.discarded) == (False, True)
