"""A county with 50 places and 10,000 packs: ten villages are cut off, a forger clones serials, and
a lot is recalled. When they meet, nothing was spent twice unseen, and both places know.
"""

from __future__ import annotations

from random import Random

from p2pmed.identity.sealing import WRAP_BYTES
from p2pmed.ledger.state import Layer
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.supply.drugs.alerts import Move, SeenPack, impossible
from p2pmed.medical.supply.drugs.custody import Receive, Ship
from p2pmed.medical.supply.drugs.packs import Commission, Recall
from p2pmed.medical.supply.drugs.queries import holders_of_lot
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, Pack, PackState
from p2pmed.medical.supply.drugs.unlinkable_dispense import HandOver, before_hand_over
from p2pmed.mesh.discrepancies import open_discrepancies

GTIN = "09506000134352"
VILLAGES, PLACES, PACKS, GIVEN, CLONES = 10, 50, 10_000, 12, 40
EACH = PACKS // PLACES
TOLD = (WrappedKeys(grantee=bytes(16), wrapped=bytes(WRAP_BYTES + 16)),)


class County:
    """A past that all share, and a ledger for each village on top of it."""

    def __init__(self, hamlet):
        self.h, self.clock = hamlet, 0
        hamlet.join("county", "county", place="shan")
        self.names = [f"place-{number}" for number in range(PLACES)]
        for number, name in enumerate(self.names):
            hamlet.join(name, "clinic", place=f"shan/{number % VILLAGES}/{name}")
            serials = tuple(f"{number}-{pack}" for pack in range(EACH))
            made = Commission(
                gtin=GTIN,
                lot=f"L{number % 5}",
                expiry=10**5,
                serials=serials,
                maker=hamlet.key("county"),
            )
            assert hamlet.write("county", made).code == "applied"
            units = tuple(Pack(GTIN, serial) for serial in serials)
            sent = hamlet.write("county", Ship(units=units, to=hamlet.key(name)))
            assert hamlet.write(name, Receive(shipment=sent.id)).code == "applied"
        self.views = [Layer(hamlet.view) for _ in range(VILLAGES)]
        self.written = [[] for _ in range(VILLAGES)]

    def write(self, name, body, *, at=None, **fields):
        """In the village of ``name`` only; the verdict there."""
        village = int(name.partition("-")[2] or 0) % VILLAGES if at is None else at
        self.clock += 1
        entry = self.h.sign(name, body, wall=self.clock, **fields)
        self.written[village].append(entry)
        return entry, self.h.machine.apply(entry, self.views[village], self.h.context())

    def give(self, name, serial):
        """As staff do who do not look at the screen."""
        body = HandOver(GTIN, serial, TOLD, None)
        known = self.views[int(name.partition("-")[2]) % VILLAGES]
        refs = tuple(ref for ref in before_hand_over(body, known) if ref)
        return self.write(name, body, subject=bytes(16), refs=refs, kind_version=2)


def test_a_county_meets_again(hamlet):
    """Every copy that was given or scanned is an alert that names both places; every pack of the
    recalled lot that a patient has is on a list, and each pack is somewhere once.
    """
    dice, county = Random(7), County(hamlet)
    given, clones, scanned = {}, [], []
    recall, _ = county.write("county", Recall(gtin=GTIN, lot="L0", reason="mould"), at=0)
    for name in county.names:
        number = name.partition("-")[2]
        for pack in dice.sample(range(EACH), GIVEN):
            entry, verdict = county.give(name, f"{number}-{pack}")
            knew = number == "0" or (int(number) % VILLAGES == 0 and int(number) % 5 == 0)
            assert verdict.code == ("lot_recalled" if knew else "applied")
            if not knew:
                given[f"{number}-{pack}"] = entry
    for _ in range(CLONES):
        owner, victim = dice.sample(range(PLACES), 2)
        if owner % VILLAGES == victim % VILLAGES:
            continue
        serial = f"{owner}-{dice.randrange(EACH)}"
        if dice.random() < 0.5:
            clones.append((serial, county.give(f"place-{victim}", serial)[0]))
        else:
            scanned.append((serial, county.write(f"place-{victim}", SeenPack(GTIN, serial))[0]))
    assert len(clones) > 10 < len(scanned)
    for serial, _ in scanned:  # the real pack is handed out after its copy was seen
        owner = f"place-{serial.partition('-')[0]}"
        if serial not in given and int(serial.partition("-")[0]) % 5:
            given[serial], _ = county.give(owner, serial)

    queues = [list(entries) for entries in county.written]
    merged = Layer(hamlet.view)
    moves = {}
    while any(queues):
        entry = dice.choice([queue for queue in queues if queue]).pop(0)
        hamlet.machine.apply(entry, merged, hamlet.context())
        place = next(m.place for n, m in hamlet.members.items() if hamlet.key(n) == entry.author)
        moves[entry.id] = Move(at=entry.envelope.wall, place=place)

    rows = [row for _, row in PACK_TABLE.scan(merged)]
    assert len(rows) == PACKS
    assert sum(row.state is PackState.DISPENSED for row in rows) == len(given)
    sides = {each.second: each for each in open_discrepancies(merged)}
    for _, entry in clones:
        assert sides[entry.id].reason in ("unit_not_held", "unit_dispensed")
    alerts = {each.id for each in impossible(merged, moves.get)}
    assert {entry.id for _, entry in scanned} <= alerts  # also what a patient may have brought
    had = {serial for reach in holders_of_lot(merged, GTIN, "L0") for serial, _ in reach.dispensed}
    assert had == {serial for serial in given if int(serial.partition("-")[0]) % 5 == 0}
    late = {each.second for each in sides.values() if each.first == recall.id}
    assert late  # given before the news had come: on the list, and told to both
    assert late <= {given[serial].id for serial in had}
