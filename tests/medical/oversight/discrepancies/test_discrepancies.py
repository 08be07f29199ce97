"""Contradictions are kept, shown, told to others, and resolved once by a person."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.oversight.discrepancies.service import Discrepancies
from p2pmed.mesh.discrepancies import (
    DiscrepancyReport,
    DiscrepancyResolve,
    Ruling,
    decided_discrepancies,
    discrepancy_id,
    find_discrepancy,
    is_discrepancy_decided,
    open_discrepancies,
)

ONE, TWO = bytes([1] * 32), bytes([2] * 32)


@pytest.fixture
def h(hamlet: Any) -> Any:
    hamlet.join("county", "county", place="county")
    hamlet.join("clinic", "clinic")
    return hamlet


def report(h: Any, first: bytes, second: bytes) -> str:
    body = DiscrepancyReport(first=first, second=second, reason="unit_dispensed")
    return h.write("county", body).code


def resolve(h: Any, who: str, name: bytes) -> Any:
    body = DiscrepancyResolve(discrepancy=name, ruling=Ruling.FIRST_STANDS, reason="inspected")
    return h.write(who, body)


def test_a_discrepancy_has_one_name_whichever_came_first(h: Any) -> None:
    """Reported in either order, twice, it is one row."""
    assert report(h, ONE, TWO) == "applied"
    assert report(h, TWO, ONE) == "applied"
    (only,) = open_discrepancies(h.view)
    assert only.id == discrepancy_id(TWO, ONE) == discrepancy_id(ONE, TWO)
    assert (only.first, only.second) == (ONE, TWO)


def test_a_decision_is_changed_by_those_who_know_it(h: Any) -> None:
    """The ruling and its transaction are kept; who has not heard of it decides nothing."""
    report(h, ONE, TWO)
    name = discrepancy_id(ONE, TWO)
    done = resolve(h, "county", name)
    assert done.code == "applied"
    assert open_discrepancies(h.view) == ()
    row = find_discrepancy(h.view, name)
    assert row is not None
    assert (row.resolved_by, row.ruling) == (done.id, "first_stands")
    assert resolve(h, "county", name).code == "discrepancy_resolved"
    body = DiscrepancyResolve(discrepancy=name, ruling=Ruling.BOTH_STAND, reason="asked-again")
    later = h.write("county", body, refs=(done.id,))
    row = find_discrepancy(h.view, name)
    assert row is not None
    assert (later.code, row.resolved_by, row.ruling) == ("applied", later.id, "both_stand")
    assert report(h, ONE, TWO) == "applied"
    assert open_discrepancies(h.view) == ()


def test_a_decision_may_be_known_before_what_it_is_about(h: Any) -> None:
    """A village hears of some contradictions as alarms only, or later: it is settled there too."""
    name = discrepancy_id(ONE, TWO)
    assert not is_discrepancy_decided(h.view, name)
    done = resolve(h, "county", name)
    assert is_discrepancy_decided(h.view, name)
    assert resolve(h, "county", name).code == "discrepancy_resolved"
    desk: Any = SimpleNamespace(
        state=lambda: h.view,
        told_by_county=lambda: [(ONE, TWO, "unit_dispensed")],
        find=lambda entry_id: None,
        meaning=str,
    )
    for _ in range(2):  # told by the county only, and then also in this ledger
        [told] = Discrepancies(desk).decided().discrepancies
        assert (told.id, told.ruling, told.reason) == (name, "first_stands", "unit_dispensed")
        report(h, ONE, TWO)
    assert open_discrepancies(h.view) == ()
    assert [each.resolved_by for each in decided_discrepancies(h.view)] == [done.id]


def test_refusals(h: Any) -> None:
    """A clinic resolves none."""
    assert resolve(h, "clinic", bytes(32)).code == "role_missing"


def test_a_transaction_cannot_contradict_itself() -> None:
    """The field is named when the body is made."""
    with pytest.raises(InvalidTransaction, match="second"):
        DiscrepancyReport(first=ONE, second=ONE, reason="x")
