"""Nothing is made, lost or spent twice unseen: random histories of two villages that are cut off
from each other, and of the ledger that has both.
"""

from __future__ import annotations

from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from p2pmed.identity.sealing import WRAP_BYTES
from p2pmed.ledger.state import Layer
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.supply.drugs.box_rules import PackBox
from p2pmed.medical.supply.drugs.boxes import CONTENTS, INSIDE
from p2pmed.medical.supply.drugs.custody import Receive, Ship
from p2pmed.medical.supply.drugs.pack_disposal import CountShelf, DestroyPacks, ReturnPack
from p2pmed.medical.supply.drugs.packs import Commission, Recall
from p2pmed.medical.supply.drugs.rows import (
    OPENED_PACK_TABLE,
    PACK_PART_TABLE,
    PACK_STOCK_TABLE,
    PACK_TABLE,
    Pack,
    PackState,
)
from p2pmed.medical.supply.drugs.unlinkable_dispense import HandOver, PartOver, before_hand_over
from p2pmed.mesh.discrepancies import open_discrepancies

GTIN = "09506000134352"
SERIALS = ("A", "B", "C", "D")
PLACES = ("north", "south")
BOXES = ("00106141412345678908", "00106141412345678915")
TOLD = (WrappedKeys(grantee=bytes(16), wrapped=bytes(WRAP_BYTES + 16)),)
WAYS = ("ship", "receive", "give", "part", "return", "destroy", "lose", "find", "box", "recall")

step = st.tuples(st.sampled_from(WAYS), st.sampled_from(SERIALS))
history = st.lists(step, max_size=14)


class Villages:
    """What each village knows, and all that was written."""

    def __init__(self, hamlet):
        self.h = hamlet
        for place in PLACES:
            hamlet.join(place, "clinic", place=f"shan/{place}")
        hamlet.join("county", "county", place="shan")
        for place, serials in zip(PLACES, (SERIALS[:2], SERIALS[2:]), strict=True):
            body = Commission(
                gtin=GTIN, lot="L1", expiry=10**5, serials=serials, maker=hamlet.key("north")
            )
            assert hamlet.write(place, body).code == "applied"
        self.common = list(hamlet.past)

    def ledger(self):
        """One that has the common past, and the machine that goes on with it."""
        machine, view = self.h.new_machine(), Layer(Nothing())
        for entry, context in self.common:
            machine.apply(entry, view, context)
        return machine, view

    def write(self, view, way, place, serial):
        """The entry that ``place`` writes by what it sees in ``view``."""
        pack, other = Pack(GTIN, serial), PLACES[place == PLACES[0]]
        now, version, subject, refs = self.h.time_ms, 1, b"", ()
        match way:
            case "ship":
                body = Ship(units=(pack,), to=self.h.key(other))
            case "receive":
                body = Receive(shipment=PACK_TABLE.get(view, (GTIN + serial).encode()).last)
            case "give":
                body, version, subject = HandOver(GTIN, serial, TOLD, None), 2, bytes(range(16))
            case "part":
                body, subject = PartOver(GTIN, serial, 10, 4, TOLD, None), bytes(range(16))
            case "return":
                body = ReturnPack(GTIN, serial, "x", on_counter=place == PLACES[0])
            case "destroy":
                body = DestroyPacks((pack,), "old")
            case "lose":
                body = CountShelf(now, 0, (pack,), (), (), "x")
            case "find":
                body = CountShelf(now, 0, (), (pack,), (), "x")
            case "box":
                body = PackBox(BOXES[place == PLACES[0]], (pack,), ())
            case _:
                place, body = "county", Recall(gtin=GTIN, lot="L1", reason="mould")
        if subject:
            refs = tuple(ref for ref in before_hand_over(body, view) if ref)
        return self.h.sign(place, body, subject=subject, refs=refs, kind_version=version)


class Nothing:
    """The state below the first layer."""

    def get(self, key):
        return None

    def scan(self, prefix):
        return iter(())


def check(view):
    """Every pack is somewhere, once; what was given is what is gone."""
    rows = {key.decode(): row for key, row in PACK_TABLE.scan(view)}
    assert set(rows) == {GTIN + serial for serial in SERIALS}
    on_shelves = [(key[:32], key[32:].decode()) for key, _ in PACK_STOCK_TABLE.scan(view)]
    owned = {
        (row.holder, name)
        for name, row in rows.items()
        if row.state in (PackState.HELD, PackState.IN_TRANSIT)
    }
    assert sorted(on_shelves) == sorted(owned)
    for key, opened in OPENED_PACK_TABLE.scan(view):
        parts = sum(row.quantity for _, row in PACK_PART_TABLE.scan(view, key, b"\0"))
        assert parts == opened.given
        assert opened.left >= 0
        assert (rows[key.decode()].state is PackState.DISPENSED) >= (opened.left == 0)
    inside = {(row.box, key.decode()) for key, row in INSIDE.scan(view)}
    assert inside == {tuple(key.decode().split("\0")) for key, _ in CONTENTS.scan(view)}
    for _, name in inside:  # what moved alone has left its box
        assert rows[name[2:16] + name[18:]].state in (PackState.HELD, PackState.IN_TRANSIT)


@settings(
    max_examples=60, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture]
)
@given(north=history, south=history, turns=st.lists(st.booleans(), min_size=28, max_size=28))
def test_every_pack_is_somewhere_once(new_hamlet, north, south, turns):
    """In each village while it is cut off, and in a ledger that orders both in any way. A pack that
    both gave away is a discrepancy that names both.
    """
    villages = Villages(new_hamlet())
    written = []
    for place, steps in zip(PLACES, (north, south), strict=True):
        entries = []
        machine, view = villages.ledger()
        for way, serial in steps:
            entries.append(villages.write(view, way, place, serial))
            machine.apply(entries[-1], view, villages.h.context())
        check(view)
        written.append(entries)
    merged, queues = [], [list(written[0]), list(written[1])]
    for turn in turns:
        queue = queues[turn] or queues[not turn]
        merged += [queue.pop(0)] if queue else []
    machine, view = villages.ledger()
    verdicts = [machine.apply(entry, view, villages.h.context()) for entry in merged]
    check(view)
    quarrels = {frozenset({each.first, each.second}) for each in open_discrepancies(view)}
    for entry, verdict in zip(merged, verdicts, strict=True):
        if entry.kind == "drug.dispense" and verdict.code == "unit_dispensed":
            assert frozenset({entry.id, verdict.other}) in quarrels
