"""The book of stock: sums that add up to zero, in whatever order movements come."""

from __future__ import annotations

from itertools import permutations
from typing import Any

import msgspec
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from p2pmed.errors import Invalid
from p2pmed.ledger.state import Layer
from p2pmed.medical.supply.stockbook import (
    CLASSES,
    MovementEnd,
    MovementEndKind,
    StockItem,
    StockMove,
    StockMovement,
    StockUndo,
    Unit,
    norms_under,
    stock_norm_value,
)
from p2pmed.medical.supply.stockbook.lot_allocation import moves_per_donation, shares
from p2pmed.medical.supply.stockbook.norms import read_norms
from p2pmed.medical.supply.stockbook.queries import balance, lot_expiry_day, shelves
from p2pmed.medical.supply.stockbook.rules import StockLineUndo, stock_balances_at

MU, NORTH = "shan/mu", "shan/north"
OUTSIDE, STORE, WARD = (
    MovementEnd(MU, kind)
    for kind in (MovementEndKind.OUTSIDE, MovementEndKind.STORE, MovementEndKind.WARD)
)
WAY = MovementEnd(NORTH, MovementEndKind.WAY)
GIFT = bytes([9] * 32)


class Nothing:
    """The state below the first layer."""

    def get(self, key: bytes) -> bytes | None:
        return None

    def scan(self, prefix: bytes) -> Any:
        return iter(())


class Keeper:
    """Two stores over one ledger."""

    def __init__(self, hamlet: Any) -> None:
        self.h = hamlet
        hamlet.join("mu", "clinic", place=MU)
        hamlet.join("north", "clinic", place=NORTH)
        hamlet.join("county", "county", place="shan")

    def move(
        self, who: str, quantity: int, source: MovementEnd, target: MovementEnd, **more: Any
    ) -> Any:
        usual = StockMovement(
            item="nets",
            lot="",
            quantity=quantity,
            source=source,
            target=target,
            reason="used",
            gift=b"",
            expiry=0,
            evidence="",
        )
        moves = (msgspec.structs.replace(usual, **more),)
        return self.h.write(who, StockMove(day=1_000, moves=moves, told=(), first=False))

    def at(self, end: MovementEnd) -> int:
        return balance(self.h.view, end, "nets")


@pytest.fixture
def k(hamlet: Any) -> Keeper:
    return Keeper(hamlet)


def test_what_happened_counts_also_if_the_book_has_less(k: Keeper) -> None:
    """Yesterday's use is entered today: the shelf falls below zero, and has to be counted; the
    delivery that was forgotten puts it right.
    """
    assert k.move("mu", 8, STORE, WARD).code == "applied"
    assert [(shelf.quantity, shelf.to_count) for shelf in shelves(k.h.view, MU)] == [
        (-8, "negative"),
        (8, ""),
    ]
    assert k.move("mu", 20, OUTSIDE, STORE).code == "applied"
    assert (k.at(STORE), k.at(WARD), k.at(OUTSIDE)) == (12, 8, -20)


def test_each_place_signs_for_its_own_shelves(k: Keeper) -> None:
    """What is sent is on its way until the other place receives it; a county answers for both."""
    there = MovementEnd(NORTH, MovementEndKind.STORE)
    assert k.move("mu", 5, STORE, there).code == "not_the_party"
    assert k.move("mu", 5, STORE, WAY).code == "applied"
    assert k.at(WAY) == 5
    assert k.move("north", 4, WAY, there).code == "applied"
    assert (k.at(there), k.at(WAY)) == (4, 1)
    assert k.move("county", 1, WAY, MovementEnd(NORTH, MovementEndKind.LOSS)).code == "applied"
    assert k.at(WAY) == 0


def test_a_mistake_goes_back_once(k: Keeper) -> None:
    """Two people take the same entry back: the sums change once."""
    moved = k.move("mu", 5, OUTSIDE, STORE).id
    undo = StockUndo(moved=moved, reason="mistake")
    assert k.h.write("north", undo).code == "not_the_party"
    assert [k.h.write("mu", undo).code for _ in range(2)] == ["applied"] * 2
    assert list(stock_balances_at(k.h.view, below=True)) == []
    assert k.h.write("mu", StockUndo(moved=bytes(32), reason="x")).code == "reference_missing"


def test_one_item_has_one_smallest_unit(k: Keeper) -> None:
    """Doses, vials and packs are not confused: its name and packs can change, and not that."""
    dose, vial = Unit("dose", "doses", 1), Unit("vial", "vials", 10)
    item = StockItem(item="penta", name="Pentavalent", units=(dose,), gtins=())
    first = k.h.write("mu", item)
    assert k.h.write("north", msgspec.structs.replace(item, units=(dose, vial))).code == "applied"
    assert k.h.write("north", msgspec.structs.replace(item, units=(vial,))).code == "malformed"
    other = k.h.write("north", msgspec.structs.replace(item, units=(Unit("vial", "vials", 1),)))
    assert other.code == "stock_unit_differs"
    assert first.code == "applied"


def test_the_newest_word_on_a_lot_counts(k: Keeper) -> None:
    """Whoever read its date last was corrected by nobody."""
    entries = [
        k.h.sign(
            who,
            StockMove(
                day=1,
                moves=(
                    StockMovement(
                        "nets", "L1", 1, OUTSIDE, STORE, "received", b"", expiry=expiry, evidence=""
                    ),
                ),
                told=(),
                first=False,
            ),
            hlc=hlc,
        )
        for who, expiry, hlc in (("mu", 2_000, 5), ("county", 2_100, 7))
    ]
    opening = [entry for entry, _ in k.h.past]
    for order in permutations(entries):
        view = Layer(Nothing())
        for entry in (*opening, *order):
            assert k.h.machine.apply(entry, view, k.h.context()).code == "applied"
        assert lot_expiry_day(view, "nets", "L1") == 2_100


def test_one_lot_of_two_givers_is_shared_out_by_quantity() -> None:
    """Whole units, nothing invented; what nobody gave is not charged to a giver."""
    held = [(b"a", 60), (b"b", 40)]
    assert shares(held, 10) == {b"a": 6, b"b": 4}
    assert shares(held, 1) == {b"a": 1}
    assert shares(held, 120) == {b"a": 60, b"b": 40, b"": 20}
    assert shares([], 3) == {b"": 3}


ENDS = (
    OUTSIDE,
    STORE,
    WARD,
    MovementEnd(MU, MovementEndKind.TEAM, "A"),
    MovementEnd(MU, MovementEndKind.LOSS),
    MovementEnd(MU, MovementEndKind.WASTE),
)
STEPS = st.lists(
    st.tuples(st.sampled_from(ENDS), st.sampled_from(ENDS), st.integers(1, 50), st.booleans()),
    max_size=12,
)


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], max_examples=25)
@given(steps=STEPS, seed=st.randoms(use_true_random=False))
def test_any_history_adds_up_to_zero_in_any_order(new_hamlet: Any, steps: Any, seed: Any) -> None:
    """Also with gifts that are shared out, and with entries that were taken back: two places that
    heard of them in another order have the same rows.
    """
    k = Keeper(new_hamlet())
    opening = len(k.h.past)
    for source, target, quantity, undone in steps:
        if source == target:
            continue
        gift = GIFT if source == OUTSIDE else None
        moves = moves_per_donation(
            k.h.view,
            item="nets",
            lot="",
            quantity=quantity,
            source=source,
            target=target,
            reason="used",
            gift=gift,
        )
        assert sum(move.quantity for move in moves) == quantity
        moved = k.h.write("mu", StockMove(day=1, moves=moves, told=(), first=False))
        if undone:
            k.h.write("mu", StockUndo(moved=moved.id, reason="mistake"), refs=(moved.id,))
    assert sum(each.quantity for each in stock_balances_at(k.h.view, below=True)) == 0
    late = k.h.past[opening:]
    undos = [each for each in late if each[0].kind == "stock.undo"]
    moved_first = [each for each in late if each[0].kind != "stock.undo"]
    seed.shuffle(moved_first)
    view = Layer(Nothing())
    for entry, context in (*k.h.past[:opening], *moved_first, *reversed(undos)):
        assert k.h.machine.apply(entry, view, context).code == "applied"
    assert {key: row for key, row in view.writes.items() if row} == {
        key: row for key, row in k.h.rows().items() if row
    }


def test_an_authority_s_classes_replace_the_start_values(k: Keeper) -> None:
    """India has other colours: none of the old list stays. Other numbers change one by one."""
    classes, published = norms_under(k.h.view, CLASSES)
    assert (classes["sharps"].text, published) == ("yellow box", False)
    rows = [
        {"name": "waste.class.white", "text": "white"},
        {"name": "waste.bag-percent", "value": 4},
    ]
    table = read_norms({"source": "India", "norms": rows})
    assert k.h.write("mu", table).code == "role_missing"
    assert k.h.write("county", table).code == "applied"
    classes, published = norms_under(k.h.view, CLASSES)
    assert (list(classes), published) == (["white"], True)
    assert (
        stock_norm_value(k.h.view, "waste.bag-percent"),
        stock_norm_value(k.h.view, "waste.bag-grams"),
    ) == (4, 200)
    with pytest.raises(Invalid, match="nothing is called 'price'"):
        read_norms({"source": "India", "norms": [{"name": "x", "price": 3}]})


def test_lines_and_their_entry_go_back_once_in_any_order(k: Keeper) -> None:
    moves = tuple(
        StockMovement("nets", lot, 5, OUTSIDE, STORE, "received", b"", 0, "") for lot in "AB"
    )
    moved = k.h.write("mu", StockMove(day=1, moves=moves, told=(), first=False)).id
    opening, whole = [*k.h.past], StockUndo(moved, "mistake")
    a, b, c = (StockLineUndo(moved, "nets", lot, "mistake") for lot in "ABC")
    steps = [("mu", a, "applied"), ("county", a, "applied"), ("mu", b, "applied")]
    steps += [("mu", whole, "applied"), ("north", whole, "not_the_party")]
    entries = [(k.h.sign(who, body, refs=(moved,)), code) for who, body, code in steps]
    refused = (("north", a, "not_the_party"), ("mu", c, "malformed"))
    last = [(k.h.sign(who, body, refs=(moved,)), code) for who, body, code in refused]
    states = set()
    for order in permutations(entries):
        view = Layer(Nothing())
        for entry, context in opening:
            k.h.machine.apply(entry, view, context)
        for entry, code in (*order, *last):
            assert k.h.machine.apply(entry, view, k.h.context()).code == code
        assert not [*stock_balances_at(view, MU)]
        states.add(frozenset(e for e in view.writes.items() if e[1]))
    assert len(states) == 1
