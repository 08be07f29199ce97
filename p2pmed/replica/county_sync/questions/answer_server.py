"""The county's side of a question: run its topic on the county's state, and sign what was read.

Rule: the time named for a place is never later than the first transaction, of any of its devices,
that the county lacks or has not executed yet. Only a node that is current answers.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Final

from p2pmed.errors import CorruptRow, DecodeError, OutOfReach
from p2pmed.kinds.registry import Act
from p2pmed.ledger.author_log import AuthorLog
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.state import BlockContext, Layer, Readable, Verdict, View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.county import deciding_ledger
from p2pmed.mesh.gap_answers import LaterWork, asked_marks
from p2pmed.mesh.machine import kind_in_edition
from p2pmed.mesh.membership import is_revoked, member
from p2pmed.mesh.outcomes import entries_after_end, is_spend
from p2pmed.mesh.own_types import OWN_ERRORS
from p2pmed.mesh.questions import RESULT, ROWS, Topic, look_up_rows
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.county_sync.anchors.anchor_tracker import VillageBlocks
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.device_news import OFFICE_ROLES, DeviceGap, DeviceNews, LostPeriod
from p2pmed.replica.county_sync.moved_devices import MovedDevices
from p2pmed.replica.county_sync.questions import signed_answers
from p2pmed.replica.county_sync.questions.signed_answers import (
    Answer,
    Content,
    Judged,
    News,
    Question,
    Row,
    Statement,
)
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.village_order import verdict_in
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.logs.erasure_hooks import RecordRules
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Wire
from p2pmed.world import World

LOST: Final = b"lost periods"
"""The key of a result: the ``LostPeriod`` of each gap that concerns the thing."""
NAMED: Final = b"named gaps"
"""The key of a result: each ``NamedGap`` of a patient."""
_BAD_ARGUMENTS: Final = (ValueError, LookupError, DecodeError)


class NamedGap(Wire):
    """A gap whose answer names patients. Only a patient's reader can tell whether she is one."""

    period: LostPeriod
    id: Bytes16
    subjects: tuple[bytes, ...]
    """Her pseudonyms under which that place could write then; or a paper's subject."""
    marks: tuple[bytes, ...]
    """Of all who are named, and of those who were asked since."""


class _Recording:
    """A state that notes each row that is read."""

    def __init__(self, state: Readable) -> None:
        self._state = state
        self.rows: dict[bytes, bytes | None] = {}

    def get(self, key: bytes) -> bytes | None:
        self.rows[key] = value = self._state.get(key)
        return value

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        for key, value in self._state.scan(prefix):
            self.rows[key] = value
            yield key, value


class CountyLookup:
    """``mesh.questions.QuestionState`` on a node's own state."""

    def __init__(
        self,
        basics: NodeBasics,
        *,
        is_sent: bool = True,
        device_news: DeviceNews,
        gaps: EntryStubs,
        moved_devices: MovedDevices,
        shared_logs: SharedLogs,
        village_blocks: VillageBlocks,
    ) -> None:
        self._network, self._registry, self._logs = basics.network, basics.registry, basics.logs
        self._chains, self._trust, self._ledgers = basics.chains, basics.trust, basics.ledgers
        self._device_news, self._gaps, self._moved_devices = device_news, gaps, moved_devices
        self._shared_logs, self._village_blocks = shared_logs, village_blocks
        self.basics, self._is_sent = basics, is_sent
        self.unrecorded: Readable = basics.ledgers.overlay.state()
        self._own, self._general = _Recording(self.unrecorded), _Recording(self.unrecorded)
        self.state: Readable = self._own
        self.general: Readable = self._general
        self.entries: dict[bytes, Entry] = {}
        self.places: dict[str, int] = {}
        """Those concerned, and until when; 0: without an end."""
        self._writers: dict[str, list[tuple[bytes, int, int]]] = {}
        """Of a patient, by place: under which pseudonym it could write, since and until when."""
        self._papers: dict[str, tuple[bytes, ...]] = {}
        self.named: list[NamedGap] = []
        self.lost: dict[LostPeriod, bool] = {}
        """The gaps that concern the thing, and whether nobody has dealt with it since."""
        self._dealt_with: list[tuple[str, int]] | None = None
        self._subjects: dict[bytes, None] = {}
        self._unsent: list[bytes] = []

    def entry(self, entry_id: bytes) -> Entry | None:
        """Send a transaction, with its verdict and its author."""
        if (entry := self._logs.find(entry_id)) is not None:
            self.entries[entry.id] = entry
            self.place_of(entry.author)
        return entry

    def find(self, entry_id: bytes) -> tuple[Entry | None, Wire | None]:
        """A transaction and its body, which are not sent."""
        entry = self._logs.find(entry_id)
        return entry, self._registry.body(entry) if entry else None

    def about(self, subject: bytes) -> list[Entry]:
        """Send all transactions of a subject. Raises ``OutOfReach`` if one is missing here."""
        if len(subject) != 16:
            raise ValueError(len(subject))
        if not self._is_sent:  # only the places concerned are wanted
            self._unsent.append(subject)
            return []
        found = list(self._logs.about(subject))
        if self._gaps.about(subject):
            raise OutOfReach
        self._subjects |= {subject: None} if found else {}
        self.entries |= {each.id: each for each in found}
        for author in dict.fromkeys(each.author for each in found):
            self.place_of(author)
        return found

    def place_of(self, device: bytes) -> str:
        """Send a device's row; returns its place, or empty."""
        known = member(self.unrecorded, device) and member(self.general, device)
        return known.place if known else ""

    def place_with(self, key: bytes) -> str:
        """The place of the device or facility whose encryption key has this id; or empty."""
        return self._shared_logs.place_of(self.unrecorded, key)

    def concerns(self, place: str, until_ms: int = 0) -> None:
        """Mark a facility as a data source, so the query result can say when it last synced.

        The facility is one that can write about the answer's subject.
        """
        if place:
            before = self.places.get(place, until_ms)
            self.places[place] = before and until_ms and max(before, until_ms)

    @property
    def has_gaps(self) -> bool:
        """Whether any place has a gap; ``could_write`` is needless otherwise."""
        return self._device_news.has_gaps

    def could_write(self, place: str, subject: bytes, since_ms: int, until_ms: int = 0) -> None:
        """Note when a place could write about a patient: only its gaps of that time concern her."""
        place = self._moved_devices.forwarded(place)
        self._writers.setdefault(place, []).append((subject, since_ms, until_ms))

    def only_if_named(self, place: str, *papers: bytes) -> None:
        """Ignore a place's gaps that name patients, unless they mark one of these subjects."""
        self._papers[place] = papers

    def endings(self, subject: bytes) -> Iterator[tuple[Entry, Wire | None]]:
        """The transactions that end a right to a subject, with their bodies."""
        rules = self._registry
        return ((e, rules.body(e)) for e in self._logs.about(subject) if e.kind in rules.ending)

    def knows(self, kind: str) -> bool:
        """Whether the rules of this node's ledger have a transaction type."""
        home = self._ledgers.home
        rules = home.chain.rules if home else b""
        return kind_in_edition(self._registry, rules, kind, 1) is not None

    def dealt_with(self, gaps: Iterable[tuple[str, int]]) -> None:
        """Only these gaps, each by its place and end, no longer date the answer."""
        self._dealt_with = list(gaps)

    def note_lost(self) -> None:
        """Add to a query's result the periods for which lost devices' records may be missing."""
        for gap in self._device_news.gaps(self._writers or self.places) if self.has_gaps else ():
            lost = gap.period
            if self._writers:
                self._note_for_patient(gap)
            elif not 0 < self.places[lost.place] <= lost.since and not self._has_moved_on(lost):
                self._note_for_thing(gap)
        if self.lost:
            self.result(LOST, codec.encode(list(self.lost)))
        if self.named:
            self.result(NAMED, codec.encode(self.named))

    def _note_for_thing(self, gap: DeviceGap) -> None:
        lost, given = gap.period, gap.answers
        papers = self._papers.get(lost.place) if given.later is LaterWork.PATIENTS else None
        if papers == ():  # no patient's visit can have changed it
            return
        self.lost[lost] = True
        if papers:
            self.named.append(NamedGap(lost, given.gap, papers, given.marks))

    def _note_for_patient(self, gap: DeviceGap) -> None:
        lost, given = gap.period, gap.answers
        if (lost.place, lost.until) in (self._dealt_with or ()):
            return
        subjects = {
            subject: None
            for subject, since, until in self._writers[lost.place]
            if since < lost.until and not 0 < until <= lost.since
        }
        if subjects:
            self.lost[lost] = self._dealt_with is not None or not self._has_moved_on(lost)
        # Also without ``subjects``: her registration or her grant may be among the lost entries.
        if given.later is LaterWork.PATIENTS:
            marks = given.marks + asked_marks(self.unrecorded, given.gap)
            self.named.append(NamedGap(lost, given.gap, (*subjects,), marks))

    def _has_moved_on(self, lost: LostPeriod) -> bool:
        """Whether people have written about the thing since, at a place that keeps it."""
        entries = [*self.entries.values(), *(e for s in self._unsent for e in self._logs.about(s))]
        if not entries:
            return not all(map(self._trust.is_revoked, self._device_news.devices_at(lost.place)))
        later = (e for e in entries if e.envelope.wall > lost.until)
        work = (e for e in later if self._registry.is_work(e.kind))
        authors = (member(self.unrecorded, e.author) for e in work)
        return any(by and not by.revoked and self.places.get(by.place) == 0 for by in authors)

    def result(self, key: bytes, value: bytes) -> None:
        """Send something that is no row of the state."""
        self._own.rows[RESULT + key] = value

    def verdict(self, entry: Entry) -> Verdict:
        """The county's verdict on a transaction, which may be provisional."""
        return self._ledgers.final_verdict(entry) or self._ledgers.overlay.verdict_of(entry)

    def verdict_in(self, first: Entry, wanted: Entry, view: View) -> Verdict | None:
        """The verdict on ``wanted`` of the ledger that ``first`` was written for."""
        home = self._ledgers.home
        ledger = deciding_ledger(self._chains, first.envelope.ledger, home.ledger if home else b"")
        return verdict_in(self.basics, self._village_blocks, ledger, wanted, first.id, view)

    def written_at(self, place: str, kind: str) -> Iterator[Wire | None]:
        """The bodies of one type that a place has written."""
        for device in self._device_news.devices_at(place) if self._is_sent else ():
            for log in self._logs.of_author(device):
                yield from map(
                    self._registry.body, self._logs.of_kinds(log.key, 0, log.next_seq, [kind])
                )

    def after_revocation(self, device: bytes, kind: str) -> Iterator[Entry]:
        """Yield a device's transactions of one type that arrived after the device was revoked."""
        return entries_after_end(self.unrecorded, self._logs, device, [kind])

    def revoked_authors(self, subject: bytes) -> set[bytes]:
        """The revoked devices that wrote transactions about ``subject``, such as a patient."""
        authors = {entry.author for entry in self._logs.about(subject)}
        return {each for each in authors if is_revoked(self.unrecorded, each)}

    def written_by(self, entry: Entry) -> Iterator[bytes]:
        """The keys that applying a transaction once more would write; nothing is changed."""
        layer = Layer(self.unrecorded)
        kind = self._registry.find(entry.kind, entry.envelope.kind_version)
        body, author = self._registry.body(entry), member(layer, entry.author)
        if kind is not None and body is not None and author is not None:
            context = BlockContext(
                network=self._network,
                ledger=entry.envelope.ledger,
                height=0,
                time_ms=entry.envelope.wall,
                provisional=True,
            )
            with suppress(AssertionError, DecodeError, *OWN_ERRORS):  # its check was not made again
                kind.apply(Act(body=body, entry=entry, member=author, context=context), layer)
        return iter(layer.writes)

    def content(self) -> Content:
        """All that was read, in a fixed order."""
        rows = {key: Row(key, value, True) for key, value in self._general.rows.items()}
        rows |= {key: Row(key, value, False) for key, value in self._own.rows.items()}
        judged = (self._judged(self.entries[name]) for name in sorted(self.entries))
        return Content(tuple(rows[key] for key in sorted(rows)), (*self._subjects,), (*judged,))

    def _judged(self, entry: Entry) -> Judged:
        final = self._ledgers.final_verdict(entry)
        verdict = final or self._ledgers.overlay.verdict_of(entry)
        height = self._ledgers.home.chain.height_of(entry) if self._ledgers.home and final else 0
        return Judged(entry.id, height or 0, verdict.code, verdict.other, entry.is_blank)


class Answering:
    """Answers queries from village clinics' nodes, using the data on the county's server."""

    def __init__(
        self,
        basics: NodeBasics,
        world: World,
        topics: dict[str, Topic],
        *,
        new_lookup: Callable[..., CountyLookup],
        anchoring: AnchorRounds,
        device_news: DeviceNews,
        records: RecordRules,
        scope: SyncScope,
        is_placing: Callable[[], bool],
    ) -> None:
        self._me, self._registry, self._logs = basics.me, basics.registry, basics.logs
        self._trust, self._ledgers = basics.trust, basics.ledgers
        self._anchoring, self._device_news, self._records = anchoring, device_news, records
        self._scope, self._is_placing = scope, is_placing
        self._clock = world.clock
        self.new_lookup = new_lookup
        self._topics = {ROWS: look_up_rows, **topics}

    @property
    def is_county(self) -> bool:
        """Whether this node's own state is a county's."""
        return self._device_news.is_county

    @property
    def can_answer(self) -> bool:
        """Whether this node is a county server that is synced enough to answer clinics' queries."""
        return self.is_county and self._scope.is_county and self._device_news.is_current()

    def look_up(
        self, topic: str, arguments: tuple[bytes, ...], *, is_sent: bool = True
    ) -> CountyLookup | None:
        """Run a topic; ``None`` if it is unknown, badly asked, or cannot be answered in full."""
        run = self._topics.get(topic) or self._records.topic(topic)
        if run is None or self._is_placing():
            return None
        lookup = self.new_lookup(is_sent=is_sent)
        try:
            run(lookup, arguments)
            lookup.note_lost()
        except (OutOfReach, CorruptRow, *_BAD_ARGUMENTS):
            return None
        return lookup

    def answer(self, question: Question) -> Answer | None:
        """The signed answer, or ``None`` if this node has none."""
        if self._ledgers.home is None or not self.can_answer:
            return None
        if (lookup := self.look_up(question.topic, question.arguments)) is None:
            return None
        content = codec.encode(lookup.content())
        statement = Statement(
            question=signed_answers.question_id(question.topic, question.arguments),
            asked=question.asked,
            time=self._clock.wall_ms(),
            ledger=self._ledgers.home.ledger,
            news=self.news_for(lookup),
            content=signed_answers.content_id(content),
        )
        if (
            len(content)
            > signed_answers.ANSWER_BYTES_MAX - signed_answers.ENTRIES_BYTES_MAX - 65_536
        ):
            return None
        return Answer(
            self._ledgers.identity.chain,
            signed_answers.sign(self._ledgers.identity, signed_answers.DOMAIN, statement),
            b"" if statement.content == question.known else content,
            tuple(_missing(lookup, question.has)),
        )

    # --- the last news from each place ------------------------------------------------------

    def news_for(self, lookup: CountyLookup) -> tuple[News, ...]:
        """The news of an answer. A gap that its reader may rule out has a row of its own.

        So has that of a place which can write no more. Older versions take the oldest row.
        """
        named = {each.period for each in lookup.named}
        apart = [
            e
            for e, is_open in lookup.lost.items()
            if is_open and (e in named or lookup.places.get(e.place) != 0)
        ]
        rest = {each: is_open for each, is_open in lookup.lost.items() if each not in apart}
        return (*self.news(lookup.places, rest), *(News(e.place, e.since, False) for e in apart))

    def news(
        self, places: Mapping[str, int], lost: Mapping[LostPeriod, bool] | None = None
    ) -> tuple[News, ...]:
        """Of the places concerned, without those that were heard since their part ended."""
        still_open = [each for each, is_open in (lost or {}).items() if is_open]
        found = (self._oldest_at(place, still_open) for place in sorted(places))
        return tuple(each for each in found if each and not 0 < places[each.place] <= each.time)

    def _oldest_at(self, place: str, lost: list[LostPeriod]) -> News | None:
        """The oldest news of a place's devices; ``None`` if it has none any more."""
        news, now = self._device_news, self._clock.wall_ms()
        working = [each for each in news.devices_at(place) if not self._trust.is_revoked(each)]
        times = [each.since for each in lost if each.place == place]
        for device in working:
            row = member(self._ledgers.overlay.state(), device)
            if device == self._me or (row and OFFICE_ROLES.issuperset(row.roles)):
                times.append(now)
            else:
                times.append(news.time_of(device))
                times += filter(None, map(self._first_waiting, news.logs_of(device)))
        is_linked = any(each == self._me or news.is_linked(each) for each in working)
        return News(place, min(times), is_linked) if times else None

    def _first_waiting(self, log: AuthorLog) -> int:
        """When a log's first transaction was written that waits for its village's block; or 0."""

        def is_open(seq: int) -> bool:
            with suppress(OutOfReach):  # only what was executed is dropped
                return bool(
                    (e := self._logs.entry(log.key, seq)) and not self._anchoring.is_anchored(e)
                )
            return False

        first = bisect_left(range(log.next_seq), True, key=is_open)
        for entry in self._logs.undropped(log.key, first, log.next_seq):
            kind = self._registry.find(entry.kind, entry.envelope.kind_version)
            if (
                is_spend(kind)
                and self._ledgers.final_verdict(entry) is None
                and entry.envelope.ledger
            ):
                return entry.envelope.wall
        return 0


def _missing(lookup: CountyLookup, has: bytes) -> Iterator[bytes]:
    """The transactions that the asker does not hold, the short ones first, as many as fit."""
    size, space = signed_answers.SHORT_ID_BYTES, signed_answers.ENTRIES_BYTES_MAX
    held = {has[at : at + size] for at in range(0, len(has), size)}
    for entry in sorted(lookup.entries.values(), key=lambda each: len(each.raw)):
        if entry.id[:size] not in held and (space := space - len(entry.raw)) >= 0:
            yield entry.raw
