"""What passes between a county and its adopted villages, which are networks of their own.

The county's home in each (``node/joining/adoption.py``) writes the county's notices and shipments
again as its own. No ledger orders hand-overs of two networks, so the county compares its homes'
states, as a province compares counties. ``spec/adoption.md``.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from msgspec import msgpack

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Conflict, P2pmedError
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.published_loads import replaced_by
from p2pmed.functions.references import references
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.registry import Member
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.ledger.author_log import is_anchor_log
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.exchange.province import spends
from p2pmed.medical.exchange.province.at_county import brought
from p2pmed.medical.exchange.province.letters import Rows
from p2pmed.medical.exchange.province.upkeep import LOCAL
from p2pmed.medical.exchange.tables import TableWithdraw, withdrawals
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.supply import stockbook
from p2pmed.medical.supply.drugs import Transfer, shipped_again
from p2pmed.medical.supply.medicines.formulary import as_item, medicines_at
from p2pmed.medical.supply.stockbook import MovementEnd, MovementEndKind, own_place
from p2pmed.mesh.discrepancies import DiscrepancyReport, discrepancy_id, find_discrepancy
from p2pmed.mesh.membership import member
from p2pmed.node.ports import OperatorPort
from p2pmed.replica.maintenance.findings import NodeFinding, failure
from p2pmed.sentences import say
from p2pmed.wire.codec import NonNegativeInt, Wire

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals import Referrals


RECALLS: Final = ("drug.recall", "device.recall", "medicine.recall")
"""A manufacturer's count too, but for the last."""
TABLES: Final = (
    "medicine.facts",
    "medicine.rules",
    "report.define",
    "outbreak.define",
    "catalogue.define",
    "tables.withdraw",
)
REPEATED: Final = b"repeated/"
"""Row of ``LOCAL`` in an adopted home, before a notice's id: its id here, and what it replaced."""

Balances = Counter[tuple[str, str, str]]
"""By facility, item and lot."""


class Bridge:
    """Between one running county and its adopted homes."""

    def __init__(self, county: OperatorPort) -> None:
        self._county = county
        self._notices: list[Entry] = []
        self._read: dict[LogKey, int] = {}
        self._done: dict[str, int] = {}
        """By village: how many of the notices it has."""
        self._seen: object = None

    async def look(self) -> None:
        """Do what is due. What fails is a finding at the county, and is tried again."""
        county, adoptions = self._county, self._county.inner.adoptions
        nodes = adoptions.with_medicine()
        homes = [county, *nodes.values()]
        now = [(e.desk.logs.grown, e.desk.chains.height(e.ledger or b"")) for e in homes]
        if self._seen == (seen := (now, dict(county.desk.adopted()), dict(adoptions.pages))):
            return
        self._seen, offices, sent = seen, adoptions.medical_offices(), _outside(county.desk)
        self._collect()
        for name, home in nodes.items():
            try:
                if name in offices:
                    found = await self._pass_on(name, home, sent) if home.ledger else None
                else:
                    referrals: Referrals = home.services.attribute("referrals")
                    came = [e.row for e in referrals._not_closed() if not e.row.accepted]
                    found = self._referred(
                        name, sum(clinic_of(home.desk).has_place(e.to) for e in came)
                    )
            except P2pmedError as error:
                found = self._failed(name, error)
            county.findings.report(f"bridge {name}", found)
        if len(offices) == len(adoptions.facilities):
            with suppress(P2pmedError):  # a home has stopped; the same blocks are read again
                await compare_packs({each.network: each for each in (county, *offices.values())})

    def _referred(self, name: str, count: int) -> NodeFinding | None:
        port = self._county.inner.adoptions.pages.get(name)
        where = f"http://127.0.0.1:{port}/refer" if port else f"adopted/{name}"
        says = say("referrals from {0} that wait: {1}", name.partition(".")[0], count)
        do = say("accept them at {0}", where)
        return NodeFinding("villages", "adopted_referrals", "warn", says, do) if count else None

    def _failed(self, name: str, error: P2pmedError) -> NodeFinding:
        self._seen = None
        return failure("villages", "adopted_waits", say("not passed on to {0}", name), error)

    async def _pass_on(self, name: str, office: OperatorPort, sent: Balances) -> NodeFinding | None:
        """A shipment that the village's ledger would refuse holds up nothing else."""
        county, found = self._county, None
        places = county.inner.adoptions.facilities.get(name, {})
        for at in range(self._done.get(name, 0), len(self._notices)):
            try:
                await self._repeat(self._notices[at], office)
            except Conflict as error:
                found = self._failed(name, error)
            if found is None:
                self._done[name] = at + 1
        due = sent.copy()
        due.update(_outside(office.desk))
        ends = {place[-60:]: each.place for place, each in places.items() if each.desk}
        for goods in (goods for goods, quantity in due.items() if quantity and goods[0] in ends):
            try:
                await _write(office, [*_moved(county.desk, office.desk, ends, goods, due[goods])])
            except Conflict as error:
                found = self._failed(name, error)
        return found

    async def _repeat(self, entry: Entry, office: OperatorPort) -> None:
        row, body = REPEATED + entry.id, self._county.body(entry)
        if body is None or LOCAL.get(office.desk.disk, row) is not None:
            return
        if isinstance(body, TableWithdraw):  # ids and keys are others there
            if raw := LOCAL.get(office.desk.disk, REPEATED + body.published):
                await _write(office, [*withdrawals(raw[:32], msgpack.decode(raw[32:]))], row)
        elif not isinstance(body, Transfer):
            before = msgpack.encode([*replaced_by(office.desk, body)])
            await office.submit_drafts(
                [Draft(body=body)], local=lambda ids: [LOCAL.row(row, ids[0] + before)]
            )
        elif member(office.state(), body.to):
            bodies = shipped_again(entry.id, body, self._county.state(), office.desk)
            await _write(office, [*bodies], row)

    def _collect(self) -> None:
        """Note the notices that the county's ledger has applied since the last look."""
        desk, found = self._county.desk, list[Entry]()
        if (home := desk.local_ledger) is None:
            return
        for log_key, _ in desk.logs.frontier():
            start, end = self._read.get(log_key, 0), home.chain.ordered_next(log_key)
            if start == end or is_anchor_log(log_key):
                continue
            self._read[log_key], author = end, member(home.chain.state, log_key.author)
            kinds = self._binding(author) if author else ()
            for entry in desk.logs.of_kinds(log_key, start, end, kinds) if kinds else ():
                verdict, body = home.chain.verdict_of(entry), self._county.body(entry)
                is_notice = entry.kind != "drug.ship" or isinstance(body, Transfer)
                found += [entry] if verdict and verdict.applied and is_notice else []
        self._notices += sorted(found, key=lambda entry: entry.envelope.hlc)

    def _binding(self, author: Member) -> tuple[str, ...]:
        """The notices that hold in the whole county if ``author`` writes them."""
        if OVERSEER_ROLES.isdisjoint(author.roles):
            return RECALLS[:2] if "manufacturer" in author.roles else ()
        is_above = place_covers(author.place, own_place(self._county.desk))
        return (*RECALLS, *TABLES, "drug.ship") if is_above else RECALLS


async def _write(office: OperatorPort, bodies: Sequence[Wire], row: bytes = b"") -> None:
    """Write them in turn, and ``row`` with the last. Raises ``Conflict`` before a refusal."""
    for body in bodies:
        if not (verdict := office.desk.held_back.verdict(body, b"")).applied:
            raise Conflict(office.meaning(verdict.code), hint="take the shipment back")
        refs = await references(office, body, b"", ())
        noted = (lambda ids: [LOCAL.row(row, b"")]) if row and body is bodies[-1] else None
        await office.submit_drafts([Draft(body=body, refs=refs)], local=noted)


# --- loose goods ------------------------------------------------------------------------------


def _outside(desk: Desk) -> Balances:
    """What left a book for adopted facilities. Both books together have zero of each lot."""
    found: Balances = Counter()
    for each in stockbook.stock_balances_at(desk.state(), own_place(desk)):
        if each.end.kind is MovementEndKind.OUTSIDE and each.end.name:
            found[each.end.name, each.item, each.lot] += each.quantity
    return found


def _moved(
    county: Desk, office: Desk, places: Mapping[str, str], goods: tuple[str, str, str], more: int
) -> Iterator[Wire]:
    """What puts ``more`` of a lot on its way in the village's book, or takes it off."""
    (name, code, lot), state = goods, office.state()
    ours, theirs = (
        stockbook.stock_item_of(county.state(), code),
        stockbook.stock_item_of(state, code),
    )
    listed = medicines_at(state, places[name]).get(code)
    meant = filter(None, (ours, theirs or (as_item(listed) if listed else None)))
    if len({(each.name.casefold(), each.units[0].one) for each in meant}) > 1:
        text = say("the item {0} has another name or unit there", code)
        raise Conflict(text, hint="take the shipment back")
    if ours and not theirs:
        yield ours
    outside, way = (
        MovementEnd(own_place(office), MovementEndKind.OUTSIDE, name),
        MovementEnd(places[name], MovementEndKind.WAY),
    )
    source, target = (outside, way) if more > 0 else (way, outside)
    expiry = stockbook.lot_expiry_day(county.state(), code, lot)
    move = stockbook.StockMovement(code, lot, abs(more), source, target, "sent", b"", expiry, "")
    yield stockbook.StockMove(office.days.this_day(), (move,), (), first=False)


# --- packs that were handed out twice ---------------------------------------------------------


class _Compared(Wire):
    height: NonNegativeInt


async def compare_packs(homes: Mapping[bytes, OperatorPort]) -> None:
    """Report, in both networks, the conflicts that new blocks bring. ``homes`` is by network."""
    for home in homes.values():
        ledger, compared = home.ledger or b"", Rows(home.desk.disk, "compared", _Compared)
        start, top = (compared.get(ledger) or _Compared(0)).height, home.desk.chains.height(ledger)
        for height in range(start + 1, top + 1):
            for entry in [
                e for e in brought(home, ledger, height) if e.kind in spends.DISPENSE_TYPES
            ]:
                await _report(homes, entry)
            await yield_to_loop()
        if top > start:
            compared.put(_Compared(top), ledger)
            await home.desk.flush()


async def _report(homes: Mapping[bytes, OperatorPort], entry: Entry) -> None:
    marks = {name: spends.mark_for(h.desk, h.final_state(), entry) for name, h in homes.items()}
    for twice in spends.spent_twice({name: mark for name, mark in marks.items() if mark}):
        (one, first), (other, second) = twice.first, twice.second
        for home in (homes[one], homes[other]):
            if find_discrepancy(home.state(), discrepancy_id(first, second)) is None:
                with home.sessions.unattended():
                    await home.submit(DiscrepancyReport(first, second, twice.reason))
