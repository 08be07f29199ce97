"""``desk.asking``: ask the county about what comes from another place, and read its answer.

Rule: a village never takes its own replay of another place's transactions for that place's state.
It asks, however much it holds, and runs its query on the county's rows (``mesh/questions.py``).
``as_of`` says whose word the result is, and of which date.

An operation that a program awaits calls ``ask``; any other declares ``act(shows=...)``. A node that
knows no county asks nobody, and a county answers itself.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from contextvars import ContextVar
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final

from p2pmed.errors import P2pmedError
from p2pmed.functions.as_of import (
    AS_OF_OWN_VIEW,
    NOT_CHECKED,
    OLD_MS,
    AbsentDevice,
    AsOf,
    NewsGap,
    PlaceNews,
)
from p2pmed.functions.receipts import Receipt
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.state import Layer, Readable
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.copies import EntryWant
from p2pmed.mesh.county_requests import COUNTY_REQUEST, CountyAsk, last_request, signed_thing
from p2pmed.mesh.gap_answers import (
    ANY_PAPER,
    GAP_ANSWER,
    LaterWork,
    gap_entries,
    mark_of,
    may_answer,
)
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.places import PlaceAsk, last_listed_ms
from p2pmed.mesh.questions import RESULT, question_of
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.county_sync.copies.need_mode import TAKES_LISTINGS, listings_thing
from p2pmed.replica.county_sync.device_news import LINE_MS, DeviceGap, DeviceNews, LostPeriod
from p2pmed.replica.county_sync.questions.answer_server import LOST, NAMED, CountyLookup, NamedGap
from p2pmed.replica.county_sync.questions.kept_answers import Kept, Over, Rows, slot_of
from p2pmed.replica.county_sync.questions.question_carrier import Questions
from p2pmed.replica.county_sync.questions.signed_answers import News
from p2pmed.replica.county_sync.scope import VILLAGE_ROLES
from p2pmed.replica.county_sync.sync_times import FRESH_MS, SyncTimes
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.events import SendQuestion
from p2pmed.values import Moment, MutableStruct, replace
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort
    from p2pmed.node.status.awaited_records import AwaitedRecords
    from p2pmed.node.status.lost_files import LostFiles

SHOWING_MS: Final = 60_000
"""How long an answer counts as recent: a sheet is scanned, read and filled in that time."""
WAIT_MS: Final = 6_000
"""For an answer that is on its way."""
NEWS_WAIT_MS: Final = 1_000
NEWS_MS: Final = 3_600_000
"""For so long the county's word counts that a place is silent."""
VERDICTS_S: Final = 10.0
"""Between two questions about this place's own transactions."""


class _Reading(MutableStruct):
    """The answer that a block of one node reads."""

    asking: CountyQuestions
    rows: Rows | None


_READING: Final[ContextVar[_Reading | None]] = ContextVar("reading", default=None)


class CountyQuestions:
    """``desk.asking``."""

    def __init__(
        self, node: NodePort, write: Callable[[Sequence[Draft]], Awaitable[object]]
    ) -> None:
        self._node, self._desk, self._write = node, node.desk, write
        self._awaited: AwaitedRecords | None = None
        self._gap_news = 0, 0
        """How many entries about gaps are here, and when that was first seen."""
        self.must_be_asked: Callable[[bytes, NamedGap], bool] = lambda patient, gap: True
        """Whether a gap that names patients still concerns this one; it takes her keys."""

    @property
    def _questions(self) -> Questions:
        return self._node.inner.core.component(Questions)

    @property
    def _news(self) -> DeviceNews:
        return self._node.inner.core.component(DeviceNews)

    @property
    def has_county(self) -> bool:
        """Whether another ledger than this node's has the last word about other places."""
        desk = self._desk
        # A replacement has a county from its first start: its records are there.
        is_known = desk.counties or desk.scope.held or self.awaits_records
        return bool(is_known) and not self._questions.answering.is_county

    @property
    def awaits_records(self) -> bool:
        """Whether this laptop replaces a lost one, and that one's records have not come yet."""
        return self._replacement().is_waiting

    def _replacement(self) -> AwaitedRecords:
        if self._awaited is None:
            from p2pmed.node.status.awaited_records import AwaitedRecords

            self._awaited = AwaitedRecords(self._node)
        return self._awaited

    @property
    def may_lack_patients(self) -> bool:
        """Whether this facility lost or restored a laptop, and nobody knows what is missing."""
        if self._replacement().is_loss_unrecorded:
            return True
        gaps = self._news.gaps({self._desk.scope.own_place}) if self._news.has_gaps else ()
        return any(e.answers.later in (LaterWork.UNANSWERED, LaterWork.UNKNOWN) for e in gaps)

    @property
    def has_lost(self) -> bool:
        """Whether records here may lack entries: there is a gap, or this computer awaits them."""
        return self._news.has_gaps or self.awaits_records

    def is_foreign(self, place: str | None) -> bool:
        """Whether a place, or an unknown one, writes into another ledger than this node's."""
        if not self.has_county:
            return False
        core = self._node.inner.core
        own = core.scope.place or core.scope.own_place
        if not place or place_covers(own, place):
            return not place
        validators = core.home.epoch.validators if core.home else ()
        return place not in (
            core.component(SharedLogs).home(validator.node) for validator in validators
        )

    # --- asking -----------------------------------------------------------------------------

    async def ask(self, thing: Thing, *, force: bool = False) -> bool:
        """Ask the county, and wait some seconds if an answer can come. Returns ``is_checked``.

        An answer of the last minute is asked for again only with ``force``, and only by a line.
        """
        kept = self._kept(thing)
        force = (force or self._is_before_gap_news(kept)) and self._desk.has_peers
        if self.is_foreign(thing.kept_at) and (force or not (kept and self._is_recent(kept))):
            await self._node.inner.ask(lambda request: SendQuestion(request, thing))
            await self._until(lambda: not self._questions.is_flying(slot_of(thing)))
        await self._desk.catch_up()
        return self.is_checked(thing)

    def holds_all(self, *topics: bytes) -> bool:
        """Whether all that other places wrote under these topics is here, as of the last sync.

        Without a topic: whether all that they wrote is. Else "not here" does not mean "not so".
        """
        desk = self._desk
        if not desk.scope.held:
            return True
        return bool(topics) and desk.syncs_by_need and all(map(desk.wants.is_answered, topics))

    async def fetch_all(self, *topics: bytes) -> None:
        """Have the county send all under these topics from now on; wait if it is on the line."""
        desk = self._desk
        if not desk.syncs_by_need or self.holds_all(*topics):
            return
        if new := sorted(each for each in topics if not desk.wants.is_wanted(each)):
            await desk.write_by_itself([Draft(body=EntryWant(tuple(new), is_wanted=True))])
        if topics and desk.scope.counties():
            await self._until(lambda: self.holds_all(*topics))
            await desk.catch_up()

    async def fetch_devices(self, place: str) -> None:
        """Have the county send a listed place's devices; wait if it is on the line."""
        desk = self._desk
        await desk.write_by_itself([Draft(body=PlaceAsk(place))])
        if desk.scope.counties():
            await self._until(
                lambda: any(e.place == place for _, e in MEMBER_TABLE.scan(desk.state()))
            )
            await desk.catch_up()

    async def request_news(self, places: Iterable[str]) -> None:
        """Ask when the county last heard from these places, if it is on the line.

        The answer only dates what is here, so nobody waits long for it.
        """
        things = self._news_things(places) if self._desk.scope.counties() else ()
        due = [e for e in things if not (self.is_awaited(e) or self.is_checked(e))]
        for thing in due:
            await self._node.inner.ask(partial(SendQuestion, thing=thing))
        if due:
            await self._node.inner.until(
                lambda: not any(map(self.is_awaited, due)), NEWS_WAIT_MS / 1000
            )

    def _news_things(self, places: Iterable[str]) -> list[Thing]:
        """The answer about a device has the news of its whole place."""
        devices = (min(self._news.devices_at(each), default=b"") for each in places)
        return [signed_thing(self._desk.state(), each) for each in devices if each]

    def with_silent(self, dated: AsOf, places: Iterable[str]) -> AsOf:
        """Date this place's own rows by those of ``places`` that the county does not reach."""
        now = self._desk.clock.wall_ms()
        answers = map(self._as_of_places, filter(self._is_of_now, self._news_things(places)))
        silent = tuple(e for each in answers for e in each.news if e.time and not e.linked)
        if not silent:
            return dated
        time = min(*(each.time for each in silent), dated.time or now)
        return replace(dated, time=Moment(time), old=dated.old or now - time > OLD_MS, news=silent)

    def _is_of_now(self, thing: Thing) -> bool:
        kept, now = self._kept(thing), self._desk.clock.wall_ms()
        return bool(kept and kept.statement and now - kept.statement.asked < NEWS_MS)

    def is_awaited(self, thing: Thing) -> bool:
        """Whether a question about ``thing`` is on its way."""
        return self._questions.is_flying(slot_of(thing))

    def _is_before_gap_news(self, kept: Kept | None) -> bool:
        """Whether this node has heard of a restore, or an answer about a gap, since it asked."""
        count = gap_entries(self._node.inner.core.overlay.state())
        if count != self._gap_news[0]:
            self._gap_news = count, self._desk.clock.wall_ms()
        return kept is not None and kept.asked.time < self._gap_news[1]

    async def _until(self, is_done: Callable[[], bool]) -> None:
        await self._node.inner.until(is_done, WAIT_MS / 1000)

    @property
    def is_answered_here(self) -> bool:
        """Whether this village's county is known to answer questions."""
        return self._questions.has_met_county

    async def fetch_logs(self, thing: Thing) -> None:
        """Have the logs sent that speak of a thing. It checks nothing.

        Only until the county has answered a question, or for a ledger under rules before edition 8.
        """
        desk, scope = self._desk, self._desk.scope
        if not scope.limited or not desk.knows(COUNTY_REQUEST, 1):
            return
        name = thing.name(scope.own_place)
        again = scope.follows(name)
        requests = (
            last_request(desk.state(), name, scope.own_place, again=e) for e in (False, True)
        )
        if any(each and 0 <= desk.clock.wall_ms() - each.asked < SHOWING_MS for each in requests):
            return
        with suppress(P2pmedError):  # a full disk, say
            await self._write(
                [Draft(body=CountyAsk(thing.signer, thing.keys, again), subject=name)]
            )
        last = last_request(desk.state(), name, scope.own_place, again=again)
        if last is not None and scope.held and desk.has_peers:
            await self._until(lambda: scope.answered(LogKey.from_bytes(last.log)) > last.seq)
        await desk.catch_up()

    @asynccontextmanager
    async def writing(self, thing: Thing) -> AsyncIterator[list[Receipt]]:
        """A block that writes about a thing, and appends the receipts to the list that it gets.

        This ledger lacks another place's earlier steps, so it refuses the next one. Such a
        transaction is judged on the rows of the county's answer instead, until the county has it.
        """
        is_foreign, written = self.is_foreign(thing.kept_at), list[Receipt]()
        if is_foreign and not self.is_answered_here:
            await self.fetch_logs(thing)
        core, kept = self._node.inner.core, self._kept(thing) if is_foreign else None
        rows = (
            core.kept_answers.rows_of(kept, core.overlay.state(), is_recent=False) if kept else {}
        )
        yield written
        await self._desk.catch_up()
        core = self._node.inner.core
        layer = Layer(Over(core.overlay.state(), Rows(rows), {}))
        for receipt in (self._desk.receipt(each.id) for each in written):
            if kept is not None and not receipt.verdict_here.applied:
                core.county_verdicts.expect(receipt.id, self._desk.try_out(receipt.entry, layer))
                core.kept_answers.note_written(kept, receipt.id)
                await self._desk.flush()

    def find_answered(self, entry_id: bytes) -> Entry | None:
        """A transaction that came with one of the county's answers."""
        return self._node.inner.core.kept_answers.find(entry_id)

    def keep_for_good(self, patient: bytes) -> None:
        """Keep the county's answer about a patient, since entries written here rest on it."""
        self._node.inner.core.kept_answers.keep_for_good(patient)

    def takes_listings(self, place: str) -> bool | None:
        """What a place's logs and ledger show, here or at the county; ``None`` if nothing yet."""
        here = self._node.inner.core.by_need.parcel_forms().get(place)
        forms = {here, self.result(listings_thing(), place.encode())} - {None}
        return TAKES_LISTINGS in forms if forms else None

    def verdicts_due(self) -> Thing | None:
        """The question about this place's anchored transactions, if it can be answered now."""
        verdicts = self._node.inner.core.county_verdicts
        is_due = self.has_county and self._desk.has_peers and verdicts.is_due()
        return verdicts.thing() if is_due else None

    async def request_verdicts(self) -> None:
        """Ask which of this place's transactions the county has refused; many callers ask once."""
        if thing := self.verdicts_due():
            slot = slot_of(thing)
            await self._until(lambda: not self._questions.is_flying(slot))
        if thing := self.verdicts_due():
            await self.ask(thing, force=True)

    async def _ask_about_listings(self) -> None:
        """Ask early which neighbours take listings: a parcel is packed when there is no line."""
        if self._desk.syncs_by_need and self._are_listings_due():
            await self._node.inner.ask(partial(SendQuestion, thing=listings_thing()))

    def _are_listings_due(self) -> bool:
        """Daily, and at doubling pauses after the county has listed a village that takes none.

        A new village is listed before its first entries show that it takes listings.
        """
        desk, thing = self._desk, listings_thing()
        kept = self._node.inner.core.kept_answers.kept.get(slot_of(thing))
        if kept is None or not 0 <= (age_ms := desk.clock.wall_ms() - kept.asked.time) < DAY_MS:
            return True
        if age_ms < abs(kept.asked.time - last_listed_ms(desk.state())):
            return False
        villages = (e for e in desk.listed_places().values() if VILLAGE_ROLES.issuperset(e.roles))
        return any(self.result(thing, e.place.encode()) != TAKES_LISTINGS for e in villages)

    async def keep(self) -> None:
        """Background task: bring home the county's verdicts, and its word on the neighbours."""
        while True:
            await asyncio.sleep(VERDICTS_S)
            with suppress(P2pmedError):  # a damaged row, say: the next round asks again
                await self.request_verdicts()
                await self._ask_about_listings()

    # --- the answer -------------------------------------------------------------------------

    def _kept(self, thing: Thing) -> Kept | None:
        """The whole answer to this very question, unless this node has later steps of the thing."""
        core = self._node.inner.core
        kept = core.kept_answers.kept.get(slot_of(thing))
        if kept is None or not kept.is_answered or not _covers(kept, thing):
            return None
        own = [key for each in thing.keys for key, _ in core.overlay.state().scan(each)]
        is_behind = thing.topic and own and not {*own} <= {row.key for row in kept.content.rows}
        return None if is_behind else kept

    def _is_recent(self, kept: Kept) -> bool:
        assert kept.statement is not None  # it is answered
        requested, now = kept.statement.asked, self._desk.clock.wall_ms()
        return requested >= kept.asked.time and 0 <= now - requested < SHOWING_MS

    def is_checked(self, thing: Thing) -> bool:
        """Whether this node knows all that the county knew of ``thing`` when it was shown."""
        return not self.is_foreign(thing.kept_at) or self._as_of_places(thing).recent

    def as_of(self, thing: Thing) -> AsOf:
        """Whose word it is that this node knows about ``thing``, and of which date."""
        return self.with_absent(self._as_of_places(thing))

    def silent_since(self, place: str, moment_ms: int) -> tuple[str, ...]:
        """Name a facility's other computers whose entries up to a moment may not all be here."""
        found = self._news.absent_at(place, moment_ms)
        return tuple(name for heard_ms, name in found if heard_ms < moment_ms)

    def with_absent(self, dated: AsOf) -> AsOf:
        """Add to a result's "data as of" metadata the facility's devices that are out of sync."""
        found = self._news.absent_colleagues()
        if not found or not dated.checked:
            return dated
        now, oldest = self._desk.clock.wall_ms(), found[0][0]
        if oldest and dated.source == "own" and (dated.own_gap or not dated.place):
            dated = replace(
                dated, time=Moment(oldest if dated.time is None else min(oldest, dated.time))
            )
        absent = (AbsentDevice(name=n, since=Moment(t), old=now - t > OLD_MS) for t, n in found)
        return replace(dated, absent=tuple(absent))

    def _as_of_places(self, thing: Thing) -> AsOf:
        if self._questions.answering.is_county:
            return self._as_of_county(thing)
        if not self.is_foreign(thing.kept_at):
            return AS_OF_OWN_VIEW
        if (kept := self._kept(thing)) is None or kept.statement is None:
            return NOT_CHECKED
        statement, raw = kept.statement, _result(kept, LOST)
        lost = codec.decode(raw, tuple[LostPeriod, ...]) if raw else ()
        news, hers = self._for_patient(thing, statement.news, lost, _named_in(kept))
        dated = self._dated("county", news, statement.time, not self._is_recent(kept))
        return _with_gaps(dated, hers)

    def _for_patient(
        self,
        thing: Thing,
        news: Iterable[News],
        lost: Iterable[LostPeriod],
        named: Iterable[NamedGap],
    ) -> tuple[list[News], list[LostPeriod]]:
        """An answer's news and gaps, once it is decided which of the ``named`` ones concern her."""
        rows, periods = list(news), list(lost)
        for gap in named:
            row = News(gap.period.place, gap.period.since, False)
            if gap.period in periods and row in rows:  # an equal row may be another gap's
                rows.remove(row)
            periods = [each for each in periods if each != gap.period]
            if self._is_named(thing, gap):
                rows.append(row)
                periods.append(gap.period)
        return rows, periods

    def _is_named(self, thing: Thing, gap: NamedGap) -> bool:
        if thing.secret:
            return ANY_PAPER in gap.marks or mark_of(thing.secret, gap.id) in gap.marks
        return self.must_be_asked(thing.subject, gap)

    def named_gaps(self, thing: Thing) -> list[NamedGap]:
        """The gaps whose answers may name a patient, by this node's rows and the county's."""
        kept = self._kept(thing) if self.is_foreign(thing.kept_at) else None
        lookup = self._own_lookup(thing)
        return [*(lookup.named if lookup else ()), *(_named_in(kept) if kept else ())]

    def _own_lookup(self, thing: Thing) -> CountyLookup | None:
        if not self._news.has_gaps:
            return None
        return self._questions.answering.look_up(*question_of(thing), is_sent=False)

    def _as_of_county(self, thing: Thing) -> AsOf:
        """Date an answer at a county's device; if it is cut off, by its last block.

        A validator without its quorum answers no village, so its own users' answers are old too.
        """
        answering, own = self._questions.answering, self._desk.scope.own_place
        dated, is_own = AS_OF_OWN_VIEW, thing.kept_at == own
        if lookup := None if is_own else answering.look_up(*question_of(thing), is_sent=False):
            news, lost = self._for_patient(
                thing, answering.news_for(lookup), lookup.lost, lookup.named
            )
            dated = _with_gaps(self._dated("own", news), lost)
        if (is_own and thing.is_record) or self._news.is_current():
            return dated
        dated = dated.with_other(self._own_rows_of(self._desk.news_ms() or 0))
        core = self._node.inner.core
        is_validator = core.home is not None and core.me in validator_keys(core.home.epoch)
        return replace(dated, old=True, recent=False) if is_validator and not is_own else dated

    def _own_rows_of(self, time: int) -> AsOf:
        is_old = self._desk.clock.wall_ms() - time > OLD_MS
        return AsOf(time=Moment(time), place=self._desk.scope.own_place, old=is_old)

    @property
    def has_own_gap(self) -> bool:
        """Whether entries of a lost or restored computer of this place may be missing."""
        own, news = self._desk.scope.own_place, self._news
        return bool(own) and any(news.lost_periods([own]))

    def with_own_gaps(self, dated: AsOf, thing: Thing) -> AsOf:
        """Add to a result's "data as of" metadata the periods of data missing from lost devices.

        For this place's own patient every place's devices count. Otherwise only its own do, and
        the county's answer has the others.
        """
        if (lookup := self._own_lookup(thing)) is None:
            return dated
        own = self._desk.scope.own_place
        is_kept_here = thing.is_record and not self.is_foreign(thing.kept_at)
        for lost in self._for_patient(thing, (), lookup.lost, lookup.named)[1]:
            if is_kept_here or lost.place == own:
                left_open = AsOf(time=Moment(lost.since), place=lost.place, old=True, own_gap=True)
                is_open = lookup.lost.get(lost, True)
                dated = dated.with_other(
                    _with_gaps(left_open if is_open else AS_OF_OWN_VIEW, [lost])
                )
        return dated

    def gaps_between(self, place: str, since_ms: int, until_ms: int) -> tuple[NewsGap, ...]:
        """A place's gaps that reach into a period, unless nothing was recorded in them."""
        lost = self._news.lost_periods([place])
        return _with_gaps(
            AS_OF_OWN_VIEW, (e for e in lost if since_ms < e.until and e.since < until_ms)
        ).gaps

    def gaps_to_answer(self) -> list[DeviceGap]:
        """The gaps for which this device's word counts, answered ones too, the oldest first."""
        desk, every = self._desk, self._news.gaps(None, ended=True)
        own = (
            e for e in every if may_answer(desk.state(), desk.key, desk.scope.own_place, e.device)
        )
        return sorted(own, key=lambda each: each.period.until)

    @cached_property
    def lost_files(self) -> LostFiles:
        """The attached files that have not come back after a recent gap here."""
        from p2pmed.node.status.lost_files import LostFiles

        return LostFiles(self._node)

    def gaps_due(self) -> list[DeviceGap]:
        """The gaps about which this device asks, once all has come back that others held."""
        core = self._node.inner.core
        if not self._news.has_gaps or core.trust.is_revoked(core.me):
            return []
        every = self.gaps_to_answer() if self._desk.knows(GAP_ANSWER, 1) else []
        return [each for each in every if self._is_due(each)]

    def awaits_sync(self, gap: DeviceGap) -> bool:
        """Whether this facility has not synced since its gap, so entries may still come back."""
        return gap.period.place == self._desk.scope.own_place and not self._has_synced(gap.period)

    def _is_due(self, gap: DeviceGap) -> bool:
        place, later = gap.period.place, gap.answers.later
        if place != self._desk.scope.own_place:
            return later is LaterWork.UNANSWERED and not self._can_answer_itself(gap)
        # A county does not know the register, so its "I do not know" leaves the question open.
        is_theirs = all(row.place != place for row in gap.answers.rows.values())
        is_open = later is LaterWork.UNANSWERED or (later is LaterWork.UNKNOWN and is_theirs)
        return is_open and self._has_synced(gap.period)

    def _can_answer_itself(self, gap: DeviceGap) -> bool:
        """Whether a gap's place has a computer left whose answer would count."""
        place, trust = gap.period.place, self._node.inner.core.trust
        left = (each for each in self._news.devices_at(place) if not trust.is_revoked(each))
        return any(may_answer(self._desk.state(), each, place, gap.device) for each in left)

    def _has_synced(self, lost: LostPeriod) -> bool:
        """Whether the county was heard since a gap's end; or, without one, any colleague in use."""
        core = self._node.inner.core
        if self.has_county:
            return core.component(SyncTimes).has_received(lost.until)
        others = (e for e in self._news.devices_at(lost.place) if e != core.me)
        working = [e for e in others if not core.trust.is_revoked(e) and self._news.has_worked(e)]
        return not working or any(self._news.time_of(e) + LINE_MS >= lost.until for e in working)

    def losses_under(self, office: str, since_ms: int) -> AsOf:
        """Name the periods in which records may be missing because a laptop was lost or restored.

        It covers the facilities at or below the place ``office``, from ``since_ms`` on.
        """
        places = {
            e.place
            for _, e in MEMBER_TABLE.scan(self._desk.state())
            if place_covers(office, e.place)
        }
        periods = self._news.lost_periods(places)
        if not (lost := sorted((e for e in periods if e.until > since_ms), key=lambda e: e.since)):
            return AS_OF_OWN_VIEW
        return _with_gaps(AsOf(time=Moment(lost[0].since), place=lost[0].place, old=True), lost)

    def as_of_own(self) -> AsOf:
        """For this place's own patient: up to when her visits elsewhere are known here."""
        core = self._node.inner.core
        times, now = core.component(SyncTimes), self._desk.clock.wall_ms()
        if not self.has_county or times.is_fresh:
            return AS_OF_OWN_VIEW
        # A county had nothing for anybody before its network was made.
        time = times.received_ms or core.identity.manifest.created_ms
        if not times.received_ms and abs(now - time) <= FRESH_MS:
            return AS_OF_OWN_VIEW
        return AsOf(time=Moment(time), old=now - time > OLD_MS)

    def _dated(
        self, source: str, news: Iterable[News], time: int = 0, is_old: bool = False
    ) -> AsOf:
        own, now = self._desk.scope.own_place, time or self._desk.clock.wall_ms()
        others = sorted((e for e in news if e.place != own), key=lambda each: each.time)
        if not others and not time:
            return AS_OF_OWN_VIEW
        oldest = others[0] if others and others[0].time < now else News("", now, True)
        return AsOf(
            source="own" if source == "own" else "county",
            time=Moment(oldest.time),
            place=oldest.place,
            old=is_old or now - oldest.time > OLD_MS,
            recent=not is_old,
            news=tuple(
                PlaceNews(place=each.place, time=Moment(each.time), linked=each.is_linked)
                for each in others
            ),
        )

    @contextmanager
    def reading(self, thing: Thing | None) -> Iterator[AsOf]:
        """A block in which ``desk.state()`` has the county's rows about ``thing``.

        Nothing may be written in it: a transaction is judged by this node's own ledger.
        """
        core = self._node.inner.core
        kept = self._kept(thing) if thing and self.is_foreign(thing.kept_at) else None
        block = _Reading(self, None)
        if kept is not None and not kept.asked.is_record:
            state = core.overlay.state()
            block.rows = Rows(
                core.kept_answers.rows_of(kept, state, is_recent=self._is_recent(kept))
            )
        token = _READING.set(block)
        try:
            yield self.as_of(thing) if thing else AS_OF_OWN_VIEW
        finally:
            _READING.reset(token)
            block.rows = None  # for tasks that outlive the block

    def result(self, thing: Thing, key: bytes) -> bytes | None:
        """The ``QuestionState.result`` of the topic of ``thing``; ``None`` if unanswered."""
        if self.is_foreign(thing.kept_at) and (self.is_answered_here or self._desk.scope.held):
            kept = self._kept(thing)
            rows = kept.content.rows if kept else ()
        else:
            lookup = self._questions.answering.look_up(*question_of(thing))
            rows = lookup.content().rows if lookup else ()
        return next((row.value for row in rows if row.key == RESULT + key), None)


def _result(kept: Kept, key: bytes) -> bytes | None:
    return next((row.value for row in kept.content.rows if row.key == RESULT + key), None)


def _named_in(kept: Kept) -> tuple[NamedGap, ...]:
    raw = _result(kept, NAMED)
    return codec.decode(raw, tuple[NamedGap, ...]) if raw else ()


def _with_gaps(dated: AsOf, lost: Iterable[LostPeriod]) -> AsOf:
    """A gap that still dates the answer makes it old at once: waiting brings no news."""
    gaps = tuple(NewsGap(place=e.place, since=Moment(e.since), until=Moment(e.until)) for e in lost)
    is_open = any(e.place == gap.place and e.time <= gap.since for gap in gaps for e in dated.news)
    return replace(dated, gaps=gaps, old=dated.old or is_open) if gaps else dated


def _covers(kept: Kept, thing: Thing) -> bool:
    """The arguments of a record's question are subjects, so an answer about more will do."""
    requested, wanted = kept.asked.arguments, question_of(thing)[1]
    return {*wanted} <= {*requested} if thing.is_record else wanted == requested


def with_answer(desk: object, state: Readable) -> Readable:
    """``state`` with the rows of the answer that the running block reads at this desk, if any."""
    block = _READING.get()
    if block is None or block.rows is None or block.asking is not getattr(desk, "asking", None):
        return state
    return Over(state, block.rows, {})
