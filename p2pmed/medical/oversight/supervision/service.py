"""``node.supervision``: show a month's audit, and seal the month."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Iterator
from typing import TYPE_CHECKING, Annotated

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.function import Says, act
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.functions.typed_lookups import own_place, validated_body
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.ledger.author_log import is_copy_log
from p2pmed.ledger.transaction import LogKey
from p2pmed.medical.oversight.qualifications import KnownQualification
from p2pmed.medical.oversight.supervision import formatters, seals
from p2pmed.medical.oversight.supervision.answers import (
    Audited,
    LateVisits,
    Reader,
    Seal,
    Unqualified,
    Unreviewed,
)
from p2pmed.medical.oversight.supervision.readings import BY_READER, READINGS
from p2pmed.medical.oversight.supervision.rules import (
    ARCHIVE_SEAL_TABLE,
    HEADS_MAX,
    ArchiveSeal,
    SealRow,
)
from p2pmed.mesh.competence import flags
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import acts_as_device
from p2pmed.sentences import say
from p2pmed.values import Moment

if TYPE_CHECKING:
    from p2pmed.medical.oversight.supervision.context import SupervisionContext

Month = Annotated[str, Says(help="a month as 2027-03; else the last month", limit=10)]


class Supervision:
    """Audit and archive, without clinical content."""

    def __init__(self, node: SupervisionContext) -> None:
        self._node, self._desk = node, node.desk
        self._sealing = asyncio.Lock()

    @act(ADMIN_ROLES, example="2027-03", words=formatters.audited)
    async def show(self, period: Month = "") -> Audited:
        """Show who read how much, open reviews, lapsed qualifications, late entries and seals."""
        node, desk, office = self._node, self._desk, own_place(self._desk)
        span, _ = node.reports.period(period)
        (since, until), me = self._moments(span.name), member(desk.state(), desk.key)
        oversees = me is not None and not OVERSEER_ROLES.isdisjoint(me.roles)
        await node.catch_up()
        await desk.views.refresh(READINGS)
        return Audited(
            place=office,
            period=span.name,
            first=span.first.isoformat(),
            last=span.last.isoformat(),
            is_over=until <= desk.now_ms(),
            all_readers=oversees,
            readers=tuple(
                e
                for e in self._readers(since, until)
                if oversees or acts_as_device(desk.state(), desk.key, e.by.device)
            ),
            unreviewed=tuple(self._unreviewed(since, until)),
            lapsed=tuple(self._lapsed(office)),
            unqualified=tuple(self._unqualified(since, until)),
            late_visits=tuple(self._late_visits(span.name)),
            seals=tuple(self._checked(key, row) for key, row in self._seals(span.name, office)),
            # A later loss counts too: it takes late entries and seals with it.
            as_of=desk.asking.losses_under(office, since),
            has_entries=seals.any_before(desk.logs, self._author_logs(office), until),
        )

    @act(ADMIN_ROLES, example="2027-03", reads_to="decide", turn=TurnMode.NONE)
    async def seal(
        self,
        period: Month = "",
        *,
        place: Annotated[str, Says(help="only this place under your own", limit=256)] = "",
    ) -> Receipt:
        """Seal a month that is over: sign where each device's log stood at its end."""
        desk, (span, _) = self._desk, self._node.reports.period(period)
        at, (_, until) = (
            desk.facility(place) if place else own_place(desk),
            self._moments(span.name),
        )
        desk.days.must_be_sure()
        if desk.now_ms() < until:
            raise Conflict("This period is not over.")
        async with self._sealing:
            heads = []
            for log_key in self._author_logs(at):
                await yield_to_loop()
                if head := seals.head_of(desk.logs, log_key, until):
                    heads.append(head)
            if not heads:
                raise Conflict("nothing was written here until the end of this period")
            if len(heads) > HEADS_MAX:
                raise Invalid(say("a seal holds {0} logs: seal place by place", HEADS_MAX))
            body = ArchiveSeal(period=span.name, place=at, until=until, heads=tuple(heads))
            if any((e.seal, e.author) == (body, desk.key) for _, e in self._seals(span.name, at)):
                raise Conflict("this period is sealed already, and nothing has come since")
            return await desk.submit(validated_body(lambda: body))

    def _moments(self, period: str) -> tuple[int, int]:
        (span, _), begins = self._node.reports.period(period), self._desk.days.begins_ms
        return begins((span.first - DAY_ZERO).days), begins((span.last - DAY_ZERO).days + 1)

    def _is_under(self, office: str, device: bytes) -> bool:
        return place_covers(office, self._desk.describe(device).place or "")

    def _author_logs(self, office: str) -> list[LogKey]:
        author_logs = (
            log_key for log_key, _ in self._desk.logs.frontier() if not is_copy_log(log_key)
        )
        return sorted(log_key for log_key in author_logs if self._is_under(office, log_key.author))

    def _name(self, person: bytes) -> str:
        known = self._node.sessions._device_staff.names()  # also of those who have left
        return known.get(person) or self._desk.describe(person).name or person.hex()[:12]

    def _readers(self, since: int, until: int) -> Iterator[Reader]:
        desk = self._desk
        for device, person, purpose, readings, records, named in desk.views.query(
            READINGS, BY_READER, (since, until)
        ):
            if self._is_under(own_place(desk), device):
                yield Reader(
                    by=desk.describe(device),
                    person=self._name(person) if person else "",
                    purpose=purpose,
                    readings=readings,
                    records=int(records),
                    unnamed=readings - named,
                )

    def _unreviewed(self, since: int, until: int) -> Iterator[Unreviewed]:
        desk, office, known = self._desk, own_place(self._desk), self._node.emergency.known()
        for each in known:
            if not each.row.review and place_covers(office, each.row.place):
                by, overdue = desk.describe(each.row.author), each.is_overdue(desk.now_ms())
                opened = Moment(each.row.opened)
                yield Unreviewed(opening=each.opening, by=by, opened=opened, overdue=overdue)
        counted = {each.opening for each in known}
        sql = "SELECT key, at_ms, device FROM audit_opening WHERE at_ms >= ? AND at_ms < ?"
        for key, at_ms, device in desk.views.query(READINGS, sql, (since, until)):
            if key not in counted and self._is_under(office, device):
                by, opened = desk.describe(device), Moment(at_ms)
                yield Unreviewed(opening=key, by=by, opened=opened, overdue=False, refused=True)

    def _lapsed(self, office: str) -> Iterator[KnownQualification]:
        every = self._node.qualifications.overview().qualifications
        valid = [each for each in every if each.standing == "valid"]
        for each in every:
            is_ours = place_covers(office, each.place) or place_covers(each.place, office)
            if is_ours and each.standing in ("expired", "suspended", "revoked"):
                own = (
                    e
                    for e in valid
                    if e.person == each.person and place_covers(e.place, each.place)
                )
                if not {scope for e in own for scope in e.scopes}.issuperset(each.scopes):
                    yield each

    def _unqualified(self, since: int, until: int) -> Iterator[Unqualified]:
        desk, office = self._desk, own_place(self._desk)
        counts = Counter(
            (flag.actor, flag.scope)
            for key, flag in flags(desk.state())
            if (entry := desk.find(key)) and since <= entry.envelope.hlc >> 16 < until
            if self._is_under(office, entry.author)
        )
        for (actor, scope), operations in counts.most_common():
            yield Unqualified(person=self._name(actor), scope=scope, acts=operations)

    def _late_visits(self, period: str) -> Iterator[LateVisits]:
        reports, late = self._node.reports, ("visits", (), ("late",))
        lines = reports.period(period)[1].lines
        row = next((e.row for e in lines if (e.count, e.codes, e.only) == late), "")
        for each in reports.signed(period).places:
            yield LateVisits(place=each.place, visits=(each.cells or {}).get(row))

    def _seals(self, period: str, office: str) -> list[tuple[bytes, SealRow]]:
        rows = ARCHIVE_SEAL_TABLE.scan(self._desk.state(), f"{period}\0".encode())
        ours = (
            e
            for e in rows
            if place_covers(office, e[1].seal.place) or place_covers(e[1].seal.place, office)
        )
        return sorted(ours, key=lambda each: each[1].hlc, reverse=True)

    def _checked(self, key: bytes, row: SealRow) -> Seal:
        desk, seal = self._desk, row.seal
        faults = list(dict.fromkeys(seals.faults(desk.logs, seal)))
        late = Counter(seals.unsealed(desk.logs, seal, self._author_logs(seal.place)))
        return Seal(
            id=key,
            place=seal.place,
            by=desk.describe(row.author),
            at=Moment(row.hlc >> 16),
            entries=sum(each.seq + 1 for each in seal.heads),
            differs=tuple(desk.describe(device) for why, device in faults if why == "differs"),
            lacking=tuple(desk.describe(device) for why, device in faults if why == "lacking"),
            late=tuple(map(desk.describe, late)),
            late_entries=late.total(),
        )
