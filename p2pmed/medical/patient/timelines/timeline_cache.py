"""Keeps the timelines that were read last in memory, so that the next click decrypts nothing.

A kept timeline is used whole only while its ``Stamp`` is unchanged: nothing but audit and index
entries was stored, no verdict can have changed, and this task holds the same keys. After entries
that only add, such as a saved visit, its settled records are used and the others are read. The
reader is asked, and the audit written, each time. All are dropped at a lock, an erasure and
``KEPT_S`` after their use, and any new entry that may change a record or a permission drops them as
soon as it is stored. What is counted ``across`` patients is kept by the same stamp.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from operator import is_
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar, cast

from p2pmed.errors import CorruptRow, Denied, NotFound, OutOfReach
from p2pmed.functions.hooks import Result, Withdrawal
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.guests import past_days
from p2pmed.medical.record.access.role_limit import role_limit
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.timeline import TimelineMark

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.patient.timelines.answers import TimelineItem

T = TypeVar("T")
PEOPLE_MAX: Final = 8
BYTES_MAX: Final = 4 * 1024 * 1024
"""Of all kept resources, each counted with ``RECORD_BYTES`` more."""
RECORD_BYTES: Final = 512
KEPT_S: Final = 300.0
LOOKED_AT_MAX: Final = 256
"""More new entries than this count as a change without being read."""


class Stamp(NamedTuple):
    """All that a person's timeline depends on, but for the entries with keys of their own."""

    stored: object
    permission: object
    added: int
    """Changes with each ``ADDS`` entry."""
    order: object
    """Changes with each block, which may give provisional entries another verdict."""
    is_settled: bool
    """No provisional entry has changed the state, or is refused or waiting."""


@dataclass(slots=True, repr=False)
class Story:
    """Entries to be told, and which of them are in a branch that no block orders."""

    entries: list[Entry] = field(default_factory=list)
    lost: set[bytes] = field(default_factory=set)
    keyless: set[bytes] = field(default_factory=set)
    """Those without their key, though nobody erased them: told only to whoever names them."""
    returned: dict[bytes, Result] = field(default_factory=dict)
    """What this device may open by other keys than the record's, by the entry that has it."""
    packs: dict[bytes, bytes] = field(default_factory=dict)
    """The patient, by an entry about a medicine: its envelope names nobody."""
    withdrawals: dict[bytes, Withdrawal] = field(default_factory=dict)


@dataclass(slots=True, repr=False, eq=False)
class Kept:
    """One person's timeline with its bundles, and what it was made of."""

    stamp: Stamp | None
    story: Story
    entries: Sequence[Entry]
    """In causal order."""
    apart: Sequence[Entry]
    """Those that their functions open, afresh at each reading."""
    sealed: Sequence[Entry]
    """The others, which the record's keys open."""
    categories: dict[bytes, Category | None]
    """For the reader."""
    results: dict[bytes, Result] = field(default_factory=dict)
    items: tuple[TimelineItem, ...] = ()
    settled: Mapping[bytes, TimelineItem] = field(default_factory=dict)
    """Those of ``items`` that neither an ``ADDS`` entry nor a block can change, by id."""
    is_final: bool = False
    newest_ms: int = 0
    size: int = 0
    derived: dict[str, Any] = field(default_factory=dict)
    """What others have made of ``items``; it goes with them."""
    used_at: float = 0.0
    """By the event loop's clock."""


def ordered_branches(node: RecordAccess) -> dict[LogKey, dict[bytes, Entry]]:
    """By forked log, the entries beyond the fork that a block orders."""
    forked = (author_log for author_log in node.desk.logs if author_log.frozen)
    return {
        author_log.key: node.desk.ordered_since(author_log.key, author_log.forked_at or 0)
        for author_log in forked
    }


def _is_plain(item: TimelineItem) -> bool:
    return item.final and item.resource is not None and item.marks in ((), (TimelineMark.LATE,))


class KeptTimelines:
    """``node.timelines.kept``, by the linked registrations of a person."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self._kept: OrderedDict[tuple[bytes, ...], Kept] = OrderedDict()
        self._across: dict[str, tuple[object, Any]] = {}
        self._logs: AuthorLogs | None = None
        self._next: dict[LogKey, int] = {}
        self._grown = self._added = 0
        self._change = object()
        self._timer: asyncio.TimerHandle | None = None
        node.opener.at_forgetting.append(self.forget)
        node.opener.at_storing.append(self._on_stored)

    def __len__(self) -> int:
        return len(self._kept)

    def forget(self) -> None:
        """Drop all, and keep none of those that are being read."""
        self._kept.clear()
        self._across.clear()
        self._change = object()
        if self._timer is not None:
            self._timer.cancel()

    def _on_stored(self) -> None:
        """Entries were stored: drop what they may have outdated."""
        if self._kept or self._across:
            self._follow()

    async def across(self, name: str, key: object, make: Callable[[], Awaitable[T]]) -> T:
        """What ``make`` counts from the views of records, the ledger's state and ``key``.

        It is made again for another reader or day, and after any entry or change of those views.
        The value is shared, so it must be frozen.
        """
        if (before := self._across_stamp(key)) is None:
            return await make()
        held, value = self._across.get(name, (None, None))
        if held != before:
            value = await make()
            if self._across_stamp(key) == before:
                self._across[name] = before, value
        return cast("T", value)

    def _across_stamp(self, key: object) -> object:
        node = self._node
        if (stamp := self.stamp(())) is None:
            return None
        stamp = stamp._replace(order=None) if stamp.is_settled else stamp
        return key, stamp, node.views.version(), node.reader.viewer(), node.desk.days.this_day()

    def stamp(self, names: Sequence[bytes]) -> Stamp | None:
        """``None`` where nothing is kept: what a card, an emergency or a passphrase opens, what a
        role limits, and at a county's seat, whose old entries may go out of reach.
        """
        node, logs = self._node, self._node.desk.logs
        if (
            role_limit()
            or node.ledger in node.desk.counties
            or any(map(node.opener.opens_more, names))
        ):
            return None
        self._follow()
        ledger, order, is_settled = node.desk.order_marks()
        forked = {log_key: [*branch] for log_key, branch in ordered_branches(node).items()}
        waiting = [entry.id for entry in node.desk.held_back.entries()]
        return Stamp(
            stored=(self._change, logs.revisions, [*logs.ahead], waiting, forked, ledger),
            permission=[self._permission(name) for name in names],
            added=self._added,
            order=order,
            is_settled=is_settled,
        )

    def _permission(self, patient: bytes) -> object:
        """The opener gives the same ring only as long as the same grants are in force."""
        opener, ring = self._node.opener, None
        with suppress(Denied, NotFound):
            ring = opener.ring(patient)
        days = [each.id for each in past_days(self._node, patient)]
        lent = opener.lent_records
        sent = {each: lent.sent(*each) for each in lent.of_person(patient)}
        referrals = {name: len(each.keys) if each else 0 for name, each in sent.items()}
        return ring, opener.is_beyond_card(patient), referrals, days

    def _follow(self) -> None:
        logs = self._node.desk.logs
        if logs is self._logs and logs.grown == self._grown:
            return
        kinds = self._new_kinds(logs) if logs is self._logs else None
        types = self._node.desk.types
        if kinds is None or not types.having(EffectOnReads).issuperset(kinds):
            self.forget()
        elif not types.having(EffectOnReads.ADDS).isdisjoint(kinds):
            self._added += 1
        author_logs = logs.grown_since(self._grown) if logs is self._logs else logs
        self._next |= {author_log.key: author_log.next_seq for author_log in author_logs}
        self._logs, self._grown = logs, logs.grown

    def _new_kinds(self, logs: AuthorLogs) -> list[str] | None:
        """The type of each step of ``logs.grown`` since the last look, if all were new entries."""
        steps = logs.grown - self._grown
        new = [(e.key, self._next.get(e.key, 0), e.next_seq) for e in logs.grown_since(self._grown)]
        if steps > LOOKED_AT_MAX or steps != sum(end - start for _, start, end in new):
            return None
        with suppress(OutOfReach, CorruptRow):
            kinds = [entry.kind for each in new for entry in logs.entries(*each)]
            return kinds if len(kinds) == steps else None
        return None

    def get(self, names: Sequence[bytes]) -> Kept | None:
        """A person's timeline, if it still holds for this task."""
        kept = self._kept.get(tuple(names))
        if kept is None or (stamp := self.stamp(names)) is None:
            return None
        if not self._holds(kept, stamp):
            if not (kept.settled and self._holds_in_part(kept, stamp)):
                self._kept.pop(tuple(names), None)
            return None
        self._used(tuple(names))
        return kept

    def categories(
        self, names: Sequence[bytes], stamp: Stamp | None
    ) -> dict[bytes, Category | None]:
        """For the reader: those of a person's settled records, if they still hold at ``stamp``."""
        kept = self._kept.get(tuple(names))
        if kept is None or stamp is None or not self._holds_in_part(kept, stamp):
            return {}
        return {name: each for name, each in kept.categories.items() if name in kept.settled}

    def unchanged(self, names: Sequence[bytes], found: Kept) -> Mapping[bytes, TimelineItem]:
        """The items of ``found`` that need not be made again, now that its reading is audited."""
        kept = self._kept.get(tuple(names))
        if kept is None or not kept.settled or (stamp := self.stamp(names)) is None:
            return {}
        items = {e.id: kept.settled[e.id] for e in found.sealed if e.id in kept.settled}
        is_allowed = self._holds_in_part(kept, stamp) and self._notify_watchers(
            found, items.values()
        )
        return items if is_allowed else {}

    def confirm(self, names: Sequence[bytes], kept: Kept) -> bool:
        """Whether ``kept`` may be handed out, now that its reading is audited."""
        return self.get(names) is kept and self._notify_watchers(kept, kept.items)

    def _notify_watchers(self, kept: Kept, items: Iterable[TimelineItem]) -> bool:
        """Tell the opener's watchers of each record as if it were decrypted; they may refuse."""
        node = self._node
        if node.opener.watchers:
            readable = {item.id for item in items if item.resource is not None}
            try:
                for entry in (each for each in kept.sealed if each.id in readable):
                    category = kept.categories.get(entry.id) or lookups.category_of(node, entry)
                    node.opener.tell("body", entry.envelope.subject, entry.id, category)
            except Denied, NotFound:
                return False
        return True

    def _holds(self, kept: Kept, stamp: Stamp) -> bool:
        if (before := kept.stamp) is None or before.added != stamp.added:
            return False
        is_settled = kept.is_final and before.is_settled and stamp.is_settled
        return (is_settled or stamp.order == before.order) and self._holds_in_part(kept, stamp)

    def _holds_in_part(self, kept: Kept, stamp: Stamp) -> bool:
        """Whether ``kept.settled`` holds: nothing has come but ``ADDS`` entries and blocks."""
        return (
            (before := kept.stamp) is not None
            and (stamp.stored, stamp.permission) == (before.stored, before.permission)
            and kept.newest_ms <= self._node.desk.now_ms()  # else a mark depends on the clock
        )

    def put(self, names: Sequence[bytes], kept: Kept, items: Sequence[TimelineItem]) -> None:
        """Keep ``items``, unless something changed while they were read, or they are too long."""
        kept.items, kept.is_final = tuple(items), all(each.final for each in items)
        kept.newest_ms = max((each.recorded_ms for each in items), default=0)
        kept.size = sum(RECORD_BYTES + len(each.resource or b"") for each in items)
        stamp = kept.stamp and self.stamp(names)
        if stamp is None or kept.size > BYTES_MAX or not self._holds_in_part(kept, stamp):
            return
        if kept.stamp and kept.stamp.is_settled:  # else a correction may still get its verdict
            added = {entry.id for entry in kept.sealed if entry.kind == "record.add"}
            kept.settled = {e.id: e for e in items if e.id in added and _is_plain(e)}
        self._kept[tuple(names)] = kept
        self._used(tuple(names))
        while len(self) > PEOPLE_MAX or sum(e.size for e in self._kept.values()) > BYTES_MAX:
            self._kept.popitem(last=False)

    def _used(self, names: tuple[bytes, ...]) -> None:
        self._kept.move_to_end(names)
        self._kept[names].used_at = asyncio.get_running_loop().time()
        self._drop_unused()

    def _drop_unused(self) -> None:
        """Drop each timeline ``KEPT_S`` after its own last use, however often others are read."""
        loop = asyncio.get_running_loop()
        if self._timer is not None:
            self._timer.cancel()
        for names, kept in list(self._kept.items()):
            if (left := kept.used_at + KEPT_S - loop.time()) > 0:
                self._timer = loop.call_later(left, self._drop_unused)
                return
            del self._kept[names]

    def derived(self, items: Sequence[TimelineItem]) -> dict[str, Any]:
        """Where to keep what is made of exactly these ``items``, if they are kept themselves."""
        self._on_stored()
        for kept in self._kept.values():
            if (
                items
                and len(items) == len(kept.items)
                and all(map(is_, items, kept.items, strict=False))
            ):
                return kept.derived
        return {}
