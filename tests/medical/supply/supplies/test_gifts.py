"""Gifts: what speaks against one, who may have some, and what its giver is told."""

from __future__ import annotations

from datetime import date
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from state_views import StateViews

from p2pmed.medical.supply.stockbook import MovementEnd, MovementEndKind, StockMove, StockMovement
from p2pmed.medical.supply.supplies.donation_checks import findings
from p2pmed.medical.supply.supplies.donor_report import Group, Used, expired_of, merged, used_of
from p2pmed.medical.supply.supplies.rules import (
    Fact,
    GiftAllocate,
    GiftDecide,
    GiftPledge,
    GiftRequest,
    Goods,
    Pledged,
)
from p2pmed.medical.supply.supplies.service import left_for
from p2pmed.mesh.discrepancies import open_discrepancies

MU, NORTH = "shan/mu", "shan/north"
OUTSIDE, STORE = MovementEnd(MU, MovementEndKind.OUTSIDE), MovementEnd(MU, MovementEndKind.STORE)
WARD, OTHER = MovementEnd(MU, MovementEndKind.WARD, "2"), MovementEnd(MU, MovementEndKind.WARD, "3")
TODAY = (date(2026, 12, 1) - date(1970, 1, 1)).days
PLEDGE = GiftPledge(
    giver="Rotary",
    place=MU,
    goods=Goods.SUPPLY,
    lines=(Pledged("net", 100, 0),),
    arrives=0,
    facts=(Fact.ASKED,),
    carton_kg=0,
    wards=(),
)
NURSE, MATRON = bytes([1] * 32), bytes([2] * 32)


def against(**fields: Any) -> list[str]:
    pledge = msgspec.structs.replace(PLEDGE, **fields)
    return findings(pledge, TODAY, days_to_expiry=365, carton_kg=50)


def test_the_who_s_guidelines_are_findings() -> None:
    """A year to the expiry date when it arrives; cartons up to 50 kg; what was asked for, with
    readable labels; equipment that somebody can repair.
    """
    assert against() == []
    assert against(facts=()) == ["Nobody here has asked for this donation."]
    assert against(lines=(Pledged("net", 1, TODAY + 365),)) == []
    [soon] = against(lines=(Pledged("net", 1, TODAY + 364),))
    assert soon == "net expires on 2027-11-30, too soon after it arrives."
    assert len(against(lines=(Pledged("net", 1, TODAY + 365),), arrives=TODAY + 30)) == 1
    assert against(carton_kg=50) == []
    assert against(carton_kg=51) == ["A carton of 51 kg is too heavy: 50 kg at most."]
    assert len(against(goods=Goods.MEDICINE)) == 6
    device = (Fact.ASKED, Fact.VOLTAGE, Fact.MANUAL, Fact.SPARES)
    assert against(goods=Goods.EQUIPMENT, facts=device) == [
        "Can somebody here repair the equipment?"
    ]


class Giving:
    """A gift of 100 nets to one place, and another place that was cut off."""

    def __init__(self, hamlet: Any) -> None:
        self.h = hamlet
        hamlet.join("mu", "clinic", place=MU)
        hamlet.join("north", "clinic", place=NORTH)
        hamlet.join("county", "county", place="shan")
        self.gift = hamlet.write("mu", PLEDGE).id

    def decide(self, accepted: bool = True) -> Any:
        return self.h.write("mu", GiftDecide(pledge=self.gift, accepted=accepted, reason=""))

    def move(
        self, who: str, quantity: int, source: MovementEnd, target: MovementEnd, **more: Any
    ) -> Any:
        move = StockMovement("net", "", quantity, source, target, "used", self.gift, 0, "")
        body = StockMove(day=more.pop("day", TODAY), moves=(move,), told=(), first=False)
        return self.h.write(who, msgspec.structs.replace(body, **more)).code

    def ask(self, quantity: int, to: MovementEnd, actor: bytes = NURSE) -> bytes:
        body = GiftRequest(pledge=self.gift, item="net", quantity=quantity, to=to)
        return self.h.write("mu", body, actor=actor).id

    def allocate(
        self,
        quantity: int,
        to: MovementEnd,
        request: bytes = b"",
        who: str = "mu",
        actor: bytes = MATRON,
    ) -> Any:
        body = GiftAllocate(
            pledge=self.gift, item="net", quantity=quantity, to=to, request=request, signed=()
        )
        return self.h.write(who, body, actor=actor)

    def left(self, place: str, to: MovementEnd) -> int:
        desk: Any = SimpleNamespace(state=lambda: self.h.view)
        desk.views = StateViews(desk)
        return left_for(desk, self.gift, "net", place, to)


@pytest.fixture
def g(hamlet: Any) -> Giving:
    return Giving(hamlet)


def test_a_request_is_approved_once(g: Giving) -> None:
    """A second press of the button, or a second matron, adds nothing."""
    g.decide()
    g.move("mu", 100, OUTSIDE, STORE)
    request = g.ask(30, WARD)
    first = g.allocate(10, WARD, request)
    assert first.code == "applied"
    again = g.allocate(10, WARD, request)
    assert (again.code, again.other) == ("gift_approved", first.id)
    assert g.left("shan/mu", WARD) == 10


def test_whoever_asks_does_not_approve(g: Giving) -> None:
    """The same person, on whatever device, is refused; another one approves as much as was asked
    for, of what has come.
    """
    request = g.ask(30, WARD)
    assert g.allocate(30, WARD, request).code == "gift_not_accepted"
    assert g.decide().code == "applied"
    assert g.decide(accepted=False).code == "gift_decided"
    assert g.allocate(30, WARD, request).code == "gift_spent"
    assert g.move("mu", 100, OUTSIDE, STORE) == "applied"
    assert g.allocate(30, WARD, request, actor=NURSE).code == "gift_own_request"
    assert g.allocate(30, WARD).code == "gift_own_request"
    assert g.allocate(31, WARD, request).code == "gift_own_request"
    assert g.allocate(30, WARD, request, who="north").code == "not_the_party"
    assert g.allocate(30, WARD, request).code == "applied"
    assert (g.left(MU, WARD), g.left(MU, OTHER)) == (30, 0)
    g.move("mu", 20, STORE, WARD)
    assert g.left(MU, WARD) == 10


def test_a_quota_serves_a_place_that_is_cut_off(g: Giving) -> None:
    """Signed in advance, it is shared by all wards of that place; the first allocation in the
    agreed order stands, and who comes too late is named beside it.
    """
    g.decide()
    g.move("mu", 100, OUTSIDE, STORE)
    store = MovementEnd(NORTH, MovementEndKind.STORE)
    quota = g.allocate(60, store, who="county")
    assert quota.code == "applied"
    assert g.left(MU, MovementEnd(NORTH, MovementEndKind.WAY)) == 60
    g.move("mu", 60, STORE, MovementEnd(NORTH, MovementEndKind.WAY))
    assert g.left(MU, MovementEnd(NORTH, MovementEndKind.WAY)) == 0
    g.move("north", 60, MovementEnd(NORTH, MovementEndKind.WAY), store)
    one, two = (
        MovementEnd(NORTH, MovementEndKind.WARD, "1"),
        MovementEnd(NORTH, MovementEndKind.TEAM, "A"),
    )
    g.move("north", 45, store, one)
    assert (g.left(NORTH, one), g.left(NORTH, two)) == (15, 15)
    late = g.allocate(50, WARD, g.ask(50, WARD))
    assert (late.code, late.other) == ("gift_spent", quota.id)
    [open_one] = open_discrepancies(g.h.view)
    assert {open_one.first, open_one.second} == {quota.id, late.id}


def test_a_giver_learns_wards_and_weeks(g: Giving) -> None:
    """What went to patients, by the Monday of its week; what expired apart from what was lost."""
    g.move("mu", 100, OUTSIDE, STORE)
    g.move("mu", 50, STORE, WARD)
    patient = MovementEnd(MU, MovementEndKind.PATIENT)
    g.move("mu", 40, WARD, patient)
    waste = StockMovement(
        "net", "", 7, STORE, MovementEnd(MU, MovementEndKind.WASTE), "expired", g.gift, 0, ""
    )
    g.h.write("mu", StockMove(day=TODAY, moves=(waste,), told=(), first=False))
    monday = (date(2026, 11, 30) - date(1970, 1, 1)).days
    assert used_of(g.h.view, g.gift, "net") == ({}, {Group(MU, "2", monday): 40})
    assert expired_of(g.h.view, g.gift, "net") == 7


def test_no_sum_is_told_of_fewer_than_five_patients() -> None:
    """Small groups join the ward's other weeks, then the place's other wards, then all."""
    one, two, three = (Group(MU, ward, week) for ward, week in (("2", 1), ("2", 8), ("3", 1)))
    groups = {one: Used(12, 6), two: Used(4, 2), three: Used(3, 3)}
    assert merged(groups, 5) == {one: 12, Group(MU): 7}
    assert merged({one: Used(12, 6), two: Used(4, 2)}, 5) == {one: 16}
    assert merged({two: Used(4, 2), three: Used(1, 1)}, 5) == {Group(): 5}
    assert merged({}, 5) == {}
    for least in range(1, 9):
        assert sum(merged(groups, least).values()) == 19
