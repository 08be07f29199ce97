"""Vaccine doses and the rests of vials, as they leave a clinic's shelf."""

from tests.released.comparison.access_cases import ADMIT, DESK
from tests.released.comparison.cases import ago
from tests.released.comparison.clinic_cases import SHELF
from tests.released.comparison.village_cases import attempt, do

CHILD = "register", str(ago(400)), "female"
DAY = do("vaccines.day", see="sums.name+given+wasted+left+missing")
EVENING = do("vaccines.evening")


def _stocked():
    for code, size in (("bcg", 10), ("penta", 10), ("hpv", 1)):
        yield do("stock.item", code, code, unit="dose", packs=[f"vial={size}"])
        yield do("stock.receive", code, "50", lot="L1", day=ago(9))


def _give(code, **named):
    return do("vaccines.give", "@patient", code, happened=True, **named)


def _sessions():
    vials = do("vaccines.open_vial", "bcg"), do("vaccines.open_vial", "penta")
    doses = _give("bcg"), _give("penta"), _give("hpv", lot="L1")
    yield "a session with open vials", [*vials, *doses, CHILD, _give("bcg")]
    undo = do("vaccines.undo", "@give.receipt.id")
    yield "a dose is undone after the evening", [*vials, _give("bcg"), EVENING, undo]
    lot = attempt("vaccines.correct", "@give.receipt.id", lot="L2")
    second = do("stock.receive", "hpv", "20", lot="L2", day=ago(9))
    yield "a dose's lot is corrected", [second, _give("hpv", lot="L1"), EVENING, lot]
    closed = do("vaccines.close_vial", "@open_vial.vial", given=3)
    yield "a vial is closed with a number", [vials[0], _give("bcg"), closed, undo]
    yield "a dose has no lot", [_give("hpv")]
    yield "a dose of yesterday", [_give("hpv", lot="L1", on=ago(1))]
    counted = do("stock.count", "bcg", "40", lot="L1", see="counted")
    yield "the shelf is counted after a session", [*vials, _give("bcg"), EVENING, counted]
    team = do("stock.move", "bcg", "3 vials", "team A"), do("vaccines.open_vial", "bcg", team="A")
    yield "a team comes back", [*team, _give("bcg"), do("vaccines.evening", team="A")]
    back = do("vaccines.undo", "@give.receipt.id"), do("vaccines.use", see="sums.name+given+wasted")
    yield "a team's dose is undone", [*team, _give("bcg"), do("medicines.book"), *back]
    yield "a dose is given twice", [_give("hpv", lot="L1"), _give("hpv", lot="L1")]
    eleven = do("vaccines.close_vial", "@open_vial.vial", given=11)
    yield "a vial gives a dose more", [vials[0], _give("bcg"), eleven, do("medicines.book")]
    yield "a vaccine is not in the schedule", [_give("Zyxovax", unlisted=True)]
    kept = do("vaccines.open_vial", "penta", team="A"), do("vaccines.evening", team="A")
    yield "a team brings an open vial", [do("stock.move", "penta", "20", "team A"), *kept]
    gone = _give("hpv", lot="L1"), ("retract", "Immunization")
    yield "a dose is withdrawn as a plain record", [*gone, _give("hpv", on=ago(1)), _give("mr")]
    late = do("vaccines.correct", "@give.receipt.id", not_given="refused")
    yield "a dose turns out not to be given", [_give("hpv", lot="L1"), ("later", 24), EVENING, late]
    month = do("reports.show", "2026-12", see="stock.#")
    there = ("switch", DESK), _give("bcg"), EVENING, ("switch", DESK)
    apart = [("meet", DESK), ADMIT, vials[0], _give("bcg"), CHILD, ("settle",), EVENING, *there]
    yield "a session ends on two laptops", [*apart, ("settle",), month, do("medicines.book")]


def vaccinations(_):
    """The shelf is compared once the day has ended."""
    for name, steps in _sessions():
        yield name, [("open", "clinic"), CHILD, *_stocked(), *steps, EVENING, SHELF, DAY]
