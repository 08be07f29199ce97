"""Villages that are cut off from each other and meet again, in any history: a model of the ledgers.

Each village has a ledger of its own, orders what is written there at once, and what it hears from
others when they meet. Whoever writes is honest: a counter gives only what its own ledger allows.
"""

from __future__ import annotations

from typing import Any

import msgspec
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from p2pmed.ledger.state import Layer
from p2pmed.medical.care.prescriptions.bodies import (
    PrescriptionEnd,
    PrescriptionGive,
    PrescriptionIssue,
    PrescriptionUndo,
)
from p2pmed.medical.care.prescriptions.rows import Terms, prescription_facts
from p2pmed.medical.care.prescriptions.rules import _follows, refused
from p2pmed.medical.care.prescriptions.supplies import excess
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.mesh.discrepancies import open_discrepancies

NAME = bytes([7] * 16)
SEALED = SealedContent(
    suite=1, key_id=bytes(16), nonce=bytes(16), commitment=bytes(32), data=b"x", parts=()
)
VILLAGES = ("mu", "north", "south")


class Nothing:
    """The state below the first layer."""

    def get(self, key: bytes) -> bytes | None:
        return None

    def scan(self, prefix: bytes) -> Any:
        return iter(())


class County:
    """Three villages, each with a ledger and one device."""

    def __init__(self, hamlet: Any) -> None:
        self.h = hamlet
        self.views = {name: Layer(Nothing()) for name in VILLAGES}
        self.heard: dict[str, list[Any]] = {name: [] for name in VILLAGES}
        self.verdicts: dict[bytes, set[str]] = {}
        for name in VILLAGES:
            role = "clinic" if name == "mu" else "pharmacy"
            hamlet.enrol(name, role, place=f"shan/{name}")
            self.order(name, hamlet.sign(name, hamlet.opening(name)))
        self.meet(*VILLAGES)

    def order(self, village: str, entry: Any) -> str:
        """The village's ledger takes an entry."""
        self.heard[village].append(entry)
        verdict = self.h.machine.apply(entry, self.views[village], self.h.context())
        self.verdicts.setdefault(entry.id, set()).add(verdict.code)
        return str(verdict.code)

    def write(self, village: str, body: Any) -> Any:
        """An entry of the village's device, with what its own ledger knows."""
        known = [] if isinstance(body, PrescriptionIssue) else _follows(body, self.views[village])
        refs = tuple(dict.fromkeys(ref for ref in known if ref))
        entry = self.h.sign(village, body, subject=NAME, refs=refs)
        assert self.order(village, entry) == "applied"
        return entry

    def meet(self, *villages: str) -> None:
        """Each hears all that the others have, in the order in which they had it."""
        for one in villages:
            for other in villages:
                have = {entry.id for entry in self.heard[one]}
                for entry in [each for each in self.heard[other] if each.id not in have]:
                    self.order(one, entry)


ACTS = st.lists(
    st.one_of(
        st.tuples(st.just("give"), st.sampled_from(VILLAGES), st.sampled_from([10, 20, 30])),
        st.tuples(st.just("undo"), st.sampled_from(VILLAGES), st.just(0)),
        st.tuples(st.just("end"), st.just("mu"), st.just(0)),
        st.tuples(st.just("wait"), st.just(""), st.integers(1, 40)),
        st.tuples(st.just("meet"), st.sampled_from(["mu north", "north south", "mu south"])),
    ),
    max_size=30,
)


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], max_examples=200)
@given(acts=ACTS)
def test_nothing_is_spent_twice_unseen(new_hamlet: Any, acts: list[tuple[Any, ...]]) -> None:
    """Whatever an honest counter gave counts in every ledger, alike and for ever; and if it came to
    too much, every village is told by whom as soon as it has heard of both.
    """
    county = County(new_hamlet())
    today = county.h.time_ms // county.h.DAY_MS
    terms = Terms(
        quantity=30,
        supplies=3,
        days=30,
        written=today,
        until=today + 180,
        controlled=False,
        pharmacy="",
    )
    rx = county.write("mu", PrescriptionIssue(terms=terms, told=(), sealed=SEALED)).id
    county.meet(*VILLAGES)
    for what, where, *more in acts:
        if what == "wait":
            today += more[0]
        elif what == "meet":
            county.meet(*where.split())
        else:
            act(county, rx, what, where, *more, today=today)
    county.meet(*VILLAGES)
    county.meet(*VILLAGES)
    assert all(codes == {"applied"} for codes in county.verdicts.values())
    facts = [prescription_facts(view, rx) for view in county.views.values()]
    assert facts[0] == facts[1] == facts[2]
    over = excess(terms.supply, facts[0].gifts)
    for view in county.views.values():
        named = {
            frozenset({each.first, each.second}) & {entry_id for entry_id, _ in facts[0].given}
            for each in open_discrepancies(view)
        }
        assert over is None or any(facts[0].given[over][0] in pair for pair in named)


def act(county: County, rx: bytes, what: str, where: str, quantity: int, *, today: int) -> None:
    """Something that the village's own ledger allows, or nothing."""
    facts, place = prescription_facts(county.views[where], rx), f"shan/{where}"
    if what == "give" and refused(facts, place, today, quantity) is None:
        body = PrescriptionGive(
            prescription=rx, day=today, quantity=quantity, told=(), sealed=SEALED
        )
        county.write(where, body)
    elif what == "undo":
        own = [entry_id for entry_id, row in facts.given if row.place == place]
        if own:
            county.write(where, PrescriptionUndo(prescription=rx, given=own[-1]))
    elif what == "end" and not facts.ended and facts.standing(today).rest:
        body = PrescriptionEnd(prescription=rx, day=today, cancelled=True, reason="mistake")
        county.write(where, body)


def test_the_model_would_see_a_rule_that_forgets(new_hamlet: Any) -> None:
    """Two full supplies given apart are told in all three villages, with both sides."""
    county = County(new_hamlet())
    today = county.h.time_ms // county.h.DAY_MS
    terms = Terms(
        quantity=30,
        supplies=1,
        days=30,
        written=today,
        until=today + 90,
        controlled=False,
        pharmacy="",
    )
    rx = county.write("mu", PrescriptionIssue(terms=terms, told=(), sealed=SEALED)).id
    county.meet(*VILLAGES)
    for where in ("north", "south"):
        act(county, rx, "give", where, 30, today=today)
    county.meet(*VILLAGES)
    sides = {entry_id for entry_id, _ in prescription_facts(county.views["mu"], rx).given}
    for view in county.views.values():
        [row] = open_discrepancies(view)
        assert {row.first, row.second} == sides
    assert msgspec.structs.asdict(row)["reason"] == "prescription_twice"
