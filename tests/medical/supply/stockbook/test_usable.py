"""Every list of the stock has the same usable amount, whatever bars a lot."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

from p2pmed.app.web.pages.outcomes import outcome_lines
from p2pmed.functions.answers import plain
from p2pmed.medical.supply.coldchain import ColdHold, ColdItem
from p2pmed.medical.supply.stockbook.formatters import stocked
from p2pmed.medical.supply.stockbook.rules import MovementEndKind
from p2pmed.medical.supply.stockbook.table import stock_table
from p2pmed.medical.supply.stockbook.usable import _without_deficits
from p2pmed.node.functions import all_functions, operation_named

GTIN, NAME = "09506000134352", "Quinine 300 mg tablet"


def figures(node: Any) -> dict[str, Any]:
    """What each reader takes for the amount that may be given."""
    [listed], [line] = node.medicines.find(NAME).medicines, stock_table(node, "en")
    [low] = node.stock.show().low
    return {
        "warning": int(low.there.split()[0]),
        "order list": sum(each.stock for each in node.drugs.order().products),
        "table": line.figures.stock,
        "prescribing": listed.stock,
        "reserves": sum(e.usable for e in node.reserves.show().at_hand if e.place == "shan/mu"),
    }


async def stocked_clinic(opened_at: Any, meet: Any, ask: Any) -> tuple[Any, Any]:
    clinic, county = await opened_at("clinic"), await opened_at("county", "county", "shan")
    await ask(county, "product.publish", table=f"gtin,name,unit,units\n{GTIN},{NAME},tablet,10\n")
    await meet(clinic, county)
    await clinic.medicines.add(NAME, gtins=(GTIN,))
    await clinic.stock.least(NAME, "900")
    return clinic, county


async def test_all_readers_agree_while_lots_are_barred(opened_at: Any, meet: Any, ask: Any) -> None:
    """Loose and in packs: expired, recalled here, recalled by the county, frozen, and lifted."""
    clinic, county = await stocked_clinic(opened_at, meet, ask)
    for lot, many, expiry in (("A", 1, 2090), ("B", 2, 2091), ("C", 4, 2092), ("D", 200, 2020)):
        await clinic.stock.receive(NAME, str(many), lot=lot, expiry=f"{expiry}-06", sure=True)
    await clinic.drugs.commission(GTIN, "P", "2093-06-30", ("1", "2"))
    await clinic.drugs.commission(GTIN, "Q", "2094-06-30", ("3", "4", "5", "6"))
    await meet(clinic, county)
    for step, usable, first in (
        (clinic.catch_up, 67, "2090"),
        (lambda: clinic.medicines.recall(NAME, "a-", "contaminated"), 66, "2091"),
        (lambda: county.drugs.recall(GTIN, "B", "contaminated"), 64, "2092"),
        (
            lambda: clinic.submit(ColdHold(items=(ColdItem(GTIN, "C", ""),), reason="frozen")),
            60,
            "2093",
        ),
        (lambda: county.drugs.recall(GTIN, "P", "contaminated"), 40, "2094"),
        (
            lambda: clinic.submit(ColdHold(items=(ColdItem(GTIN, "Q", "3"),), reason="frozen")),
            30,
            "2094",
        ),
        (lambda: clinic.medicines.recall(NAME, "A", "other", lifted=True), 31, "2090"),
    ):
        await step()
        await meet(clinic, county)
        found, [line] = figures(clinic), stock_table(clinic, "en")
        assert found == dict.fromkeys(found, usable)
        assert (line.expiry[:4], line.figures.barred) == (first, 267 - usable)
    shown = clinic.stock.show()
    marks = {each.lot: (each.set_aside, each.expired) for each in shown.lying}
    assert marks == {
        "A": ("", False),
        "B": ("recalled", False),
        "C": ("frozen", False),
        "D": ("", True),
    }
    packs = [(each.lot, each.quantity, each.set_aside) for each in shown.in_packs]
    assert packs == [("P", 20, "recalled"), ("Q", 30, ""), ("Q", 10, "set aside")]
    assert sum("DO NOT USE IT" in line for line in stocked(plain(shown))) == 4


async def test_a_recalled_lot_on_its_way_lowers_no_order(
    opened_at: Any, meet: Any, ask: Any
) -> None:
    """Nobody waits for goods that will be thrown away."""
    clinic, county = await stocked_clinic(opened_at, meet, ask)
    await clinic.stock.receive(NAME, "1", lot="A", expiry="2090-06")
    await meet(clinic, county)
    await county.stock.receive(f"(01){GTIN}(17)400600(10)B", "5")
    await county.stock.move(NAME, "5", "shan/mu")
    hospital = await opened_at("hospital", "hospital", "shan")
    await meet(clinic, county, hospital)
    await ask(hospital, "drugs.commission", gtin=(scan := f"(01){GTIN}(17)400600(10)B(21)1"))
    await ask(hospital, "drugs.ship", to="clinic", gtin=scan)
    await meet(clinic, county, hospital)
    assert [each.coming for each in clinic.drugs.order().products] == [15]
    await county.drugs.recall(GTIN, "B", "contaminated")
    await meet(clinic, county)
    assert [each.coming for each in clinic.drugs.order().products] == [0]


async def test_a_recall_of_an_unknown_lot_names_the_lots_in_stock(
    opened_at: Any, meet: Any, ask: Any
) -> None:
    """It holds all the same. A lot that is used up is known, and a county knows its villages'."""
    clinic, county = await stocked_clinic(opened_at, meet, ask)
    assert "no other" in (await clinic.medicines.recall(NAME, "X", "other")).request_notes.no_match
    for lot in ("Gone", "Ab-12", "Z9"):
        await clinic.stock.receive(NAME, "5", lot=lot, expiry="2090-06")
    await clinic.stock.count(NAME, "0", lot="Gone")
    await meet(clinic, county)
    for node in (clinic, county):
        for lot in ("ab12", "Gone"):
            assert not (await node.medicines.recall(NAME, lot, "other")).request_notes.no_match
        receipt = await node.medicines.recall(NAME, "Z8", "other")
        assert receipt.verdict.applied
        assert receipt.request_notes.no_match.endswith("no lot Z8 of this item. It has: Ab-12, Z9")
    answer = await ask(clinic, "medicines.recall", medicine=NAME, lot="Z7", reason="other")
    _, operation = operation_named("medicines.recall", all_functions())
    for lines in (operation.lines(answer), outcome_lines(operation, answer)[1]):
        assert lines[0] == "CAREFUL: the stock book has no lot Z7 of this item. It has: Ab-12, Z9"


def test_a_mistyped_move_between_shelves_adds_no_stock():
    """The store had 300 gloves, and 100,100 were booked to a ward. Another lot is not lowered."""

    def lying(kind, lot, quantity):
        end = SimpleNamespace(kind=kind)
        return SimpleNamespace(shelf=SimpleNamespace(item="g", lot=lot, quantity=quantity, end=end))

    lots = [
        lying(MovementEndKind.STORE, "1", -99_800),
        lying(MovementEndKind.STORE, "2", 5),
        lying(MovementEndKind.TEAM, "1", 100_100),
    ]
    assert [quantity for _, quantity in _without_deficits(lots)] == [0, 5, 300]
