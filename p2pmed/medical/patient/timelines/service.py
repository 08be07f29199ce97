"""``node.timelines``: a patient's records in causal order, as a list or one in full.

Rule of this file: what is here is shown, opened where this device may, closed where it may not,
and marked where a reader must know something first. Of a log whose author signed two stories the
one that a block orders is shown as the others are, the other one marked. Implements
``spec/records.md``, clauses 20.1 and 20.2.

Answers hold what this device's keys open: they are for the requester, and for no log.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from itertools import islice
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias, cast

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import MANY, in_thread_if_large, in_thread_if_many
from p2pmed.errors import Denied, NotFound
from p2pmed.functions.argument_types import Patient, PatientRecord, Until
from p2pmed.functions.as_of import AsOf
from p2pmed.functions.function import Says, act
from p2pmed.functions.hooks import Result, Withdrawal
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import CARE
from p2pmed.functions.typed_lookups import moment_text
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.long_texts import long_texts
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY
from p2pmed.medical.fhir.resources import occurred_ms, shown_day
from p2pmed.medical.patient.timelines import formatters
from p2pmed.medical.patient.timelines.answers import RecordRow, ShownRecord, Timeline, TimelineItem
from p2pmed.medical.patient.timelines.check_ins import with_finished_visits
from p2pmed.medical.patient.timelines.known_then import Then
from p2pmed.medical.patient.timelines.outside_entries import Apart
from p2pmed.medical.patient.timelines.record_summaries import describe_items, read_together
from p2pmed.medical.patient.timelines.restrictions import (
    as_restricted_here,
    for_this_role,
    of_own_key,
)
from p2pmed.medical.patient.timelines.timeline_cache import (
    Kept,
    KeptTimelines,
    Story,
    ordered_branches,
)
from p2pmed.medical.record.access import visitor_records
from p2pmed.medical.record.access.medicine_list import is_list_awaited, request_medicine_list
from p2pmed.medical.record.access.pieces import is_erased, is_keyless
from p2pmed.medical.record.access.rewritten import first_writings
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.dispute_rows import disputes_of
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.past_dates import AFTER_BIRTH, before_birth, dates_in, has_happened
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import RECORDS as RECORD_ROWS
from p2pmed.medical.record.records import RecordAmend, RecordRetract, record_row
from p2pmed.medical.record.records import RecordRow as StateRow
from p2pmed.medical.record.sealed_body import OpenedBody
from p2pmed.medical.record.timeline import (
    LATE_MS,
    TimelineMark,
    causal_order,
    is_ahead,
    is_late,
    rival_amendments,
)
from p2pmed.mesh.competence import FLAGS, Flag
from p2pmed.mesh.departures import CHANGES, ChangeState, is_beyond_point, points
from p2pmed.sentences import say
from p2pmed.values import Moment, Redacted, replace
from p2pmed.world import many_reads

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.patient.timelines.context import TimelinesContext


ENTRIES_A_SLICE: Final = 128
"""Records opened before other tasks get their turn: some milliseconds."""
APPLIED: Final = "applied"
NO_REFUSAL: Final = frozenset({"", Rejection.AUTHOR_REVOKED, Rejection.CARRIED})
"""Standings with a mark of their own: no rule says no to what was done."""
AMENDED: Final = "record.amend"
RECORDS: Final = frozenset({"patient.register", "record.add", AMENDED})


_RESTRICTIONS: Final[Mapping[Category | None, Category | None]] = {
    None: NARROWEST_CATEGORY,
    **{e: e if e in RESTRICTED_CATEGORIES else None for e in Category},
}
"""By the category under which a record was sealed; an unknown one counts as restricted."""


class OrdinaryRecords(set[bytes]):
    """A set of ids of patient records that can be fetched directly, without a slow search.

    The search that is skipped is the one for unlinkable entries.
    Pass them to ``of`` as ``only``. The ids are those of ``RECORDS``; the search is slow.
    """


class PaperEntries(Redacted, kw_only=True):
    """The entries that a paper is made of, and what it must say of them."""

    items: tuple[TimelineItem, ...]
    without_closed: bool
    """Whether restricted entries are left out, if there are any."""


def for_paper(items: Iterable[TimelineItem], *, with_closed: bool = False) -> PaperEntries:
    """Choose a paper's entries: of a restricted one only its ``open_part``, unless ``with_closed``.

    Entries that this device cannot read stay, since a paper counts them.
    """

    def stays(item: TimelineItem) -> bool:
        return with_closed or not item.is_restricted or not item.resource or item.kind == "Patient"

    chosen = (
        each if stays(each) else replace(each, resource=each.open_part)
        for each in items
        if stays(each) or each.open_part
    )
    return PaperEntries(items=tuple(chosen), without_closed=not with_closed)


ROWS_MAX: Final = 100_000
NewestRecords: TypeAlias = Annotated[
    int, Says(help="how many of the newest records to list", limit=ROWS_MAX)
]
OWN: Final = frozenset({"encounter", "patient", "subject"})
"""References that say where a record belongs; all others may name what it is about."""


class Timelines:
    """``node.timelines``: a patient's records in order, with corrections marked."""

    def __init__(self, node: TimelinesContext) -> None:
        self._node = node
        self.apart = Apart(node)
        self.kept = KeptTimelines(node)
        self._kinds = (RECORDS | self.apart.kinds) - self.apart.nameless
        self._missing: dict[bytes, int] = {}
        self._last_not_come: tuple[object, int] = None, 0

    def missing(self, patient: bytes) -> int:
        """How many of a person's entries ``of`` has just left out: damaged, keyless, or not come.

        While there is one, nothing may say that the record is complete, or that it lacks something.
        """
        names = linked_pseudonyms(self._node.state(), patient)
        return sum(self._missing.get(each, 0) + self._not_come(each) for each in names)

    def _not_come(self, patient: bytes) -> int:
        """At least so many of a patient's entries at other places have not been sent here."""
        desk = self._node.desk
        if not desk.logs.copies.log_key.next_seq:
            return 0
        key = patient, desk.logs.grown, desk.state()
        if self._last_not_come[0] != key:
            count = desk.left_out(patient)
            # After a grant's end they are not meant to come, and her record shows as closed.
            self._last_not_come = (
                key,
                0 if count and desk.scope.has_sharing_ended(patient) else count,
            )
        return self._last_not_come[1]

    def keyless(self, patient: bytes) -> list[bytes]:
        """The ids of a person's records that are here without their key, and were not erased."""
        desk = self._node.desk
        names = linked_pseudonyms(desk.state(), patient) if desk.lacks_keys else ()
        with skipping_unreachable():
            entries = [
                e for name in names for e in (*self.apart.entries(name), *self.entries(name))
            ]
            return [entry.id for entry in entries if is_keyless(desk, entry)]

    def is_awaited(self, patient: bytes, items: Iterable[TimelineItem] = ()) -> bool:
        """Whether a person's record is ``is_behind``, or her prescriptions may not have come."""
        return self.is_behind(patient, items) or is_list_awaited(self._node, patient)

    def is_behind(self, patient: bytes, items: Iterable[TimelineItem] = ()) -> bool:
        """Whether the county may know more about a person than this village, or has old news.

        Of a restored seat: whether its database may.

        Where ``items`` show as closed, of this place's own patient or after her sharing has ended,
        that says it all: a grant helps, and waiting does not.
        """
        desk = self._node.desk
        if not desk.asking.has_county:
            return desk.is_restoring or not self.as_of(patient).is_current
        is_closed = any(e.resource is None and TimelineMark.ERASED not in e.marks for e in items)
        row = patient_row(desk.state(), patient) if is_closed else None
        is_own = row is not None and not desk.asking.is_foreign(desk.describe(row.author).place)
        if is_own or (row is not None and not visitor_records.may_ask(self._node, patient)):
            return False
        return not self.as_of(patient).is_current

    def as_of(self, patient: bytes) -> AsOf:
        """Tell where this node's copy of a patient's record came from, and how recent it is."""
        return visitor_records.as_of(self._node, patient)

    @reads_to("show")
    async def of(
        self,
        patient: bytes,
        *,
        as_of_ms: int | None = None,
        known_ms: int | None = None,
        person: bool = False,
        bundles: bool = False,
        only: Container[bytes] | None = None,
        purpose: Purpose | None = Purpose.TREATMENT,
    ) -> list[TimelineItem]:
        """A patient's records in causal order.

        ``as_of_ms`` keeps those recorded up to that time, and ``known_ms`` those that had arrived
        at this device by then (``Invalid`` or ``NotFound`` if arrivals were not yet recorded).
        ``person`` adds the records of linked registrations, and ``bundles`` an import's own notes
        (types with a slash). ``only`` limits which records are decrypted and audited. With
        ``purpose=None`` the caller must have written the audit entry. May be cancelled at any time.

        Where a county's seat cannot reach older records it raises ``OutOfReach``, except in a page
        or operation that says that it is incomplete; ``missing`` then counts them.
        Raises ``NotFound`` if neither a registration nor a record of this patient is here.
        """
        items = await self.held_items(
            patient,
            as_of_ms=as_of_ms,
            known_ms=known_ms,
            person=person,
            bundles=bundles,
            only=only,
            purpose=purpose,
        )
        if not items:
            self._node.desk.refuse_unknown(patient)
        return self.with_writers(items)

    def with_writers(self, items: Sequence[TimelineItem]) -> list[TimelineItem]:
        """Internal: give items their ``written_by``. Names can change, so no cache has them."""
        if not any(each.actor for each in items):
            return [*items]
        names = self._node.sessions._device_staff.names()
        return [replace(e, written_by=names[e.actor]) if e.actor in names else e for e in items]

    async def held_items(
        self,
        patient: bytes,
        *,
        as_of_ms: int | None = None,
        known_ms: int | None = None,
        person: bool = False,
        bundles: bool = False,
        only: Container[bytes] | None = None,
        purpose: Purpose | None = Purpose.TREATMENT,
    ) -> list[TimelineItem]:
        """Internal: as ``of``, but empty for a patient of whom nothing has arrived yet."""
        await self._node.catch_up()
        if purpose not in (None, Purpose.UPKEEP):
            await visitor_records.refresh(self._node, patient)
            await request_medicine_list(self._node, patient)
        names = linked_pseudonyms(self._node.state(), patient) if person else (patient,)
        if known_ms is not None:
            self._node.arrivals.must_know(known_ms)
        is_whole = purpose is not None and (as_of_ms, known_ms, only) == (None, None, None)
        kept = self.kept.get(names) if is_whole else None
        found = kept or await self._find(names, as_of_ms, known_ms, only, is_whole=is_whole)
        results, reader = await self._open_apart(names, found, purpose), self._node.reader
        async with (
            reader.reading(found.sealed, purpose=purpose, categories=found.categories)
            if purpose
            else nullcontext()
        ):
            if kept and results == kept.results and self.kept.confirm(names, kept):
                return [*kept.items] if bundles else [i for i in kept.items if "/" not in i.kind]
            story = dataclasses.replace(found.story, returned=results)
            unchanged = self.kept.unchanged(names, found) if is_whole else {}
            items = await self._items(found.entries, names, story, unchanged)
        if known_ms is not None:
            items = list(map(Then(self._node, names, known_ms, story.withdrawals).item, items))
        copies = (entry for entry in found.entries if entry.envelope.refs)
        reported = {name for entry in copies for name in first_writings(self._node, entry)}
        items = with_finished_visits([item for item in items if item.id not in reported])
        items = for_this_role(await as_restricted_here(self._node, patient, items))
        if is_whole and not any(name in self._missing for name in names):
            found = dataclasses.replace(found, results=results, settled=unchanged, derived={})
            self.kept.put(names, found, items)
        return [item for item in items if bundles or "/" not in item.kind]

    async def _find(
        self,
        names: Sequence[bytes],
        as_of_ms: int | None,
        known_ms: int | None,
        only: Container[bytes] | None,
        *,
        is_whole: bool,
    ) -> Kept:
        """The entries that ``of`` is to open."""
        story, stamp = Story(), self.kept.stamp(names) if is_whole else None
        for name in names:
            await self._node.desk.find_parts(name, load=True)
        await yield_to_loop()
        for name in names:
            for _ in self._gather(name, story, nameless=not isinstance(only, OrdinaryRecords)):
                await yield_to_loop()
        if len(story.entries) > ENTRIES_A_SLICE:
            await yield_to_loop()
        entries = [
            entry
            for entry in causal_order(story.entries)
            if (as_of_ms is None or entry.envelope.hlc >> 16 <= as_of_ms)
            and (known_ms is None or self._node.arrivals.came_ms(entry) <= known_ms)
            and (entry.id not in story.keyless if only is None else entry.id in only)
        ]
        apart = [entry for entry in entries if entry.kind in self.apart.kinds]
        sealed = [entry for entry in entries if entry.kind not in self.apart.kinds]
        return Kept(stamp, story, entries, apart, sealed, self.kept.categories(names, stamp))

    async def _open_apart(
        self, names: Sequence[bytes], found: Kept, purpose: Purpose | None
    ) -> dict[bytes, Result]:
        """What the functions make of their own entries; each audits its reading."""
        node, packs, results = self._node, found.story.packs, list[Result]()
        for name in (each for each in names if not node.opener.is_beyond_card(each)):
            own = [e for e in found.apart if packs.get(e.id, e.envelope.subject) == name]
            with node.sessions.unattended() if purpose is Purpose.UPKEEP else nullcontext():
                results += await self.apart.open(name, own)
        return {result.id: result for result in results}

    async def closed_among(self, items: Iterable[TimelineItem]) -> set[bytes]:
        """The ids of those readable ``items`` that are confidential, nameless ones included."""
        return {each.id for each in items if each.resource is not None and each.is_restricted}

    async def without_closed(self, items: Sequence[TimelineItem]) -> list[TimelineItem]:
        """A timeline as a reader without the keys of confidential categories would see it."""
        return [*for_paper(items).items]

    def entries(self, patient: bytes) -> Iterator[Entry]:
        """A patient's record transactions, still encrypted; for auditing many patients at once.

        They are those that ``of`` would decrypt, unless an author's log is forked.
        """
        return (each for each in self._node.desk.about(patient) if each.kind in self._kinds)

    def names(self, patient: bytes) -> list[bytes]:
        """The ids of all of a person's records, whether or not this device can read them."""
        story = Story()
        for name in linked_pseudonyms(self._node.state(), patient):
            list(self._gather(name, story))
        return [entry.id for entry in story.entries]

    async def _items(
        self,
        entries: Sequence[Entry],
        names: Sequence[bytes],
        story: Story,
        unchanged: Mapping[bytes, TimelineItem],
    ) -> list[TimelineItem]:
        makers = [_Items(self._node, name, story) for name in names]
        items, new = dict(unchanged), [entry for entry in entries if entry.id not in unchanged]
        for start in range(0, len(new), ENTRIES_A_SLICE):
            if start:
                await yield_to_loop()  # a long life must not hold the loop
            some = new[start : start + ENTRIES_A_SLICE]
            with self._node.opener.bodies.decoded_once(some):
                async with self._node.opener.ahead(some):
                    items |= {item.id: item for maker in makers for item in maker.of(some)}
        items |= await self._with_own_keys(new, items, makers)
        return await _with_unborn([items[entry.id] for entry in entries])

    async def _with_own_keys(
        self, new: Sequence[Entry], items: Mapping[bytes, TimelineItem], makers: Iterable[_Items]
    ) -> dict[bytes, TimelineItem]:
        """Those of the ``new`` entries that no category's key opened, with their restriction."""
        node, others = self._node, {name for maker in makers for name in maker.by_own_key}
        return {
            e.id: replace(items[e.id], restriction=await of_own_key(node, e, items[e.id]))
            async for e in node.desk.paced([each for each in new if each.id in others], 50)
        }

    def _gather(self, patient: bytes, story: Story, *, nameless: bool = True) -> Iterator[None]:
        """Add a patient's records; of a forked log, what a block orders and what none does.

        It yields between the steps through a long history.
        """
        logs = self._node.desk.logs
        forked = ordered_branches(self._node)
        first = len(story.entries)
        missing, about, named = set[bytes](), self._node.desk.about(patient), list[Entry]()
        with logs.noting_missing(missing):
            for entry in self.apart.entries(patient) if nameless else ():
                story.entries.append(entry)
                story.packs[entry.id] = patient
        while True:
            with logs.noting_missing(missing):
                named += (some := list(islice(about, MANY)))
            if len(some) < MANY:
                break
            yield
        story.withdrawals |= withdrawals(self._node, named)
        known = set()
        for entry in (each for each in named if each.kind in self._kinds):
            known.add(entry.id)
            story.entries.append(entry)
            log_key = logs.author_log(entry.log_key) if entry.log_key in forked else None
            if log_key is not None and entry.seq >= (log_key.forked_at or 0):
                story.lost.update({entry.id} - forked[entry.log_key].keys())
        for branch in forked.values():
            story.entries += [
                entry
                for entry in branch.values()
                if entry.envelope.subject == patient
                and entry.id not in known
                and entry.kind in self._kinds
            ]
        if (desk := self._node.desk).lacks_keys:
            missing |= (keyless := {e.id for e in story.entries[first:] if is_keyless(desk, e)})
            story.keyless |= keyless
        before = self._missing.pop(patient, 0)  # a part of the search must not lower that
        count = len(missing) if nameless else max(before, len(missing))
        self._missing |= {patient: count} if count else {}

    @act(
        CARE,
        name="timeline",
        example="3f2a",
        reads=True,
        words=formatters.timeline,
        partly=True,
        reads_to="show",
    )
    async def by_date(
        self,
        patient: Patient,
        *,
        as_of_ms: Annotated[
            Until | None, Says(name="as_of", help="show only what was recorded up to this date")
        ] = None,
        known_ms: Annotated[
            Until | None,
            Says(
                name="known_at",
                help="show only entries that had reached this computer by this date",
            ),
        ] = None,
        type: Annotated[str, Says(help="only this type of record, such as Observation")] = "",
        limit: NewestRecords = ROWS_MAX,
    ) -> Timeline:
        """List a patient's records by date."""
        node = self._node
        found = await self.held_items(
            patient, as_of_ms=as_of_ms, known_ms=known_ms, person=True, bundles=True
        )
        absent, missing = node.desk.gaps.about(patient), self.missing(patient)
        keyless = tuple(self.keyless(patient))
        await yield_to_loop()
        reported = await describe_items(node, found, clinic_today(node).isoformat())
        items = await self._listed(patient, found, is_now=(as_of_ms, known_ms) == (None, None))
        rows = [
            RecordRow(
                id=item.id,
                date=Moment(item.recorded_ms if item.occurred_ms is None else item.occurred_ms),
                day=shown_day(reported[item.id][1]) if item.id in reported else "",
                recorded=Moment(item.recorded_ms),
                type=item.kind or ("erased" if TimelineMark.ERASED in item.marks else "closed"),
                text=reported[item.id][0].shown() if item.id in reported else "",
                level=node.receipt(item.id).level,
                retracted=item.retracted,
                superseded=item.superseded,
                marks=item.marks,
                rivals=item.rivals,
                disputes=item.disputes,
                refusal=item.refusal,
                patient=item.patient,
                author=node.desk.describe(item.author).name,
                restricted=item.is_restricted,
                standing=item.standing,
            )
            async for item in node.desk.paced(items)
            if not type or item.kind == type
        ]
        # Stable: those of one second stay in causal order.
        await in_thread_if_many(len(rows), lambda: rows.sort(key=lambda row: moment_text(row.date)))
        closed = sum(
            item.resource is None and TimelineMark.ERASED not in item.marks for item in items
        )
        return Timeline(
            patient=patient,
            died=await node.people.died(patient),
            records=tuple(rows[max(0, len(rows) - limit) :]),
            of=len(rows),
            closed=closed,
            absent=max(0, absent - missing + len(keyless)),
            missing=missing,
            keyless=keyless,
            awaited=node.desk.gaps.is_awaiting or self.is_awaited(patient, items),
            as_of=self.as_of(patient),
        )

    async def _listed(
        self, patient: bytes, found: list[TimelineItem], *, is_now: bool
    ) -> list[TimelineItem]:
        """Without an import's own notes; with their standings, unless they are history."""
        if is_now:
            found = await self._node.hooks.with_statuses(patient, found, is_whole=True)
        return [item for item in found if "/" not in item.kind]

    @act(
        CARE, name="show", example="3f2a 77c0", reads=True, words=formatters.shown, reads_to="show"
    )
    async def in_full(self, patient: Patient, record: PatientRecord) -> ShownRecord:
        """Show one record in full."""
        node = self._node
        items = await self.held_items(patient, person=True, only={record})
        if not items:
            raise NotFound("this patient has no such record on this computer")
        [item] = items
        if item.resource is None and record in self.keyless(patient):
            raise Denied(
                "this computer does not have the key to open this record",
                hint=say("try again later; `p2pmed doctor` names the cause"),
                code="record_not_here",
            )
        if item.resource is None:
            erased = TimelineMark.ERASED in item.marks
            raise Denied(
                "this was erased, and can no longer be opened"
                if erased
                else "this facility has no access to this record",
                hint=""
                if erased
                else "ask the patient for access, or ask whoever wrote the record",
            )
        references = await read_together(node, items)
        members = references[record].members
        if any(_pointed(members)):  # a drug, a device or a colleague whom another record names
            items = await self.held_items(patient, person=True, bundles=True)
            references = await read_together(node, items)
        found = references[record]
        [judged] = await node.hooks.with_statuses(patient, [item])
        return ShownRecord(
            record=item.id,
            patient=item.patient,
            type=item.kind,
            day=shown_day(members),
            recorded=Moment(item.recorded_ms),
            by=node.desk.describe(item.author),
            level=node.receipt(item.id).level,
            marks=item.marks,
            supersedes=item.supersedes,
            refusal=item.refusal,
            died=await node.people.died(patient),
            text=references.describe(found, clinic_today(node).isoformat()).shown(),
            details=tuple(references.details(found)),
            texts=tuple(long_texts(members)),
            resource=item.resource.decode("utf-8", "replace"),
            restricted=item.is_restricted,
            standing=judged.standing,
        )


class _Items:
    """Makes items of one registration's entries."""

    def __init__(self, node: TimelinesContext, patient: bytes, story: Story) -> None:
        self._node, self._patient, self._story = node, patient, story
        self._now_ms, self._state = node.desk.now_ms(), node.state()
        self._former = node.people.former(patient)
        self._disputes: dict[bytes, list[bytes]] = {}
        self._open: set[bytes] = set()
        self._refused: set[bytes] = set()
        """Of the entries in hand, those that the county refuses."""
        self.by_own_key: list[bytes] = []
        """The entries that were opened, but not by a category's key."""
        self._final: dict[LogKey, int] = {}
        """By log, the seq of a record that is final: so are all before it."""
        self._left = {device for device, _ in points(self._state)}
        self._awaited = awaited_changes(node, patient) if self._left else set()
        for name, row in disputes_of(self._state, patient).items():
            self._disputes.setdefault(row.record, []).append(name)
            if not row.answer:
                self._open.add(row.record)

    def of(self, entries: Iterable[Entry]) -> list[TimelineItem]:
        """Of those of ``entries`` that are this registration's. Permission is checked at each call.

        Each step is done for all before the next: its code then stays in the processor's caches.
        """
        node, story, self._state = self._node, self._story, self._node.state()
        own = [e for e in entries if story.packs.get(e.id, e.envelope.subject) == self._patient]
        apart = node.timelines.apart.kinds
        opened = node.opener.read_all(self._patient, [e for e in own if e.kind not in apart])
        stored, flags = node.desk.rows_of(RECORD_ROWS, own), node.desk.rows_of(FLAGS, own)
        rows = [None if e.id in story.lost else row for e, row in zip(own, stored, strict=True)]
        with many_reads(node.desk.disk, len(own)):
            statuses = [*map(self._ledger_status, reversed(own), reversed(rows), strict=False)][
                ::-1
            ]
            self._refused = node.desk.refused_by_county(each.id for each in own)
        filed = self._filed(own, opened)
        return [
            self._item(entry, opened.get(entry.id), row, flag, filed.get(entry.id), *current)
            for entry, row, flag, current in zip(own, rows, flags, statuses, strict=True)
        ]

    def _filed(self, own: Sequence[Entry], opened: Container[bytes]) -> dict[bytes, Category]:
        """The category of each record that its category's key has opened."""
        filed = self._node.opener.filed_in(self._patient, [e for e in own if e.id in opened])
        readable = (e.id for e in own if e.id in opened or e.id in self._story.returned)
        self.by_own_key += (each for each in readable if each not in filed)
        return filed

    def _leaver_marks(self, entry: Entry) -> list[TimelineMark]:
        is_beyond = entry.author in self._left and is_beyond_point(self._state, entry)
        return [TimelineMark.FROM_LEAVER] * is_beyond + [TimelineMark.CHANGE_WAITS] * (
            entry.id in self._awaited
        )

    def _county_marks(self, entry_id: bytes) -> list[TimelineMark]:
        return [TimelineMark.REFUSED_BY_COUNTY] if entry_id in self._refused else []

    def _item(
        self,
        entry: Entry,
        opened: OpenedBody | None,
        row: StateRow | None,
        flag: Flag | None,
        category: Category | None,
        final: bool,
        refusal: str,
    ) -> TimelineItem:
        node, name, recorded = self._node, entry.id, entry.envelope.hlc >> 16
        result, forked = self._story.returned.get(name), name in self._story.lost
        kind, resource, occurred = _content(entry, opened, result)
        body = node.body(entry) if entry.kind == AMENDED else None
        target, reason = (body.supersedes, body.reason) if type(body) is RecordAmend else (b"", "")
        corrects = kind in ("Patient", "") and node.people.is_about(entry)
        # Corrections made apart do not contradict each other: ``medical/record/person.py``.
        rivals = () if not row or not target or corrects else rival_amendments(self._state, target)
        superseded = name in self._former or (
            bool(row and row.superseded_by and rival_amendments(self._state, name)) and not corrects
        )
        withdrawal = (result.withdrawal if result else None) or self._story.withdrawals.get(name)
        ahead = resource is not None and is_ahead(occurred, min(recorded, self._now_ms))
        erased = (resource is None or result is not None) and is_erased(node.desk, entry)
        contested = refusal == Rejection.AUTHOR_REVOKED or node.desk.is_doubtful(entry)
        marks = (
            not final and not forked and TimelineMark.PROVISIONAL,
            is_late(occurred, recorded) and kind != "Patient" and TimelineMark.LATE,
            ahead and has_happened(resource or b"") and TimelineMark.AHEAD,
            (retracted := bool(withdrawal or (row and row.retracted))) and TimelineMark.RETRACTED,
            superseded and TimelineMark.SUPERSEDED,
            name in rivals and len(rivals) > 1 and TimelineMark.CONFLICT,
            name in self._open and TimelineMark.DISPUTED,
            contested and TimelineMark.CONTESTED,
            *self._leaver_marks(entry),
            refusal == Rejection.CARRIED and TimelineMark.ELSEWHERE,
            refusal not in NO_REFUSAL and TimelineMark.REFUSED,
            *self._county_marks(name),
            flag is not None and TimelineMark.UNQUALIFIED,
            forked and TimelineMark.FORKED,
            erased and TimelineMark.ERASED,
        )
        return TimelineItem(
            id=name,
            patient=self._patient,
            kind=kind,
            resource=resource,
            occurred_ms=occurred,
            recorded_ms=recorded,
            author=entry.author,
            actor=entry.envelope.actor,
            final=final,
            retracted=retracted,
            superseded=superseded,
            supersedes=target,
            marks=cast("tuple[TimelineMark, ...]", tuple(filter(None, marks))),
            rivals=tuple(each for each in rivals if each != name) if len(rivals) > 1 else (),
            disputes=tuple(self._disputes.get(name, ())),
            refusal=refusal or (flag.reason if flag is not None else ""),
            withdrawal=withdrawal,
            replaces=target if row else b"",
            reason=reason,
            open_part=result.open_part if result else b"",
            restriction=_RESTRICTIONS[category],
        )

    def _ledger_status(self, entry: Entry, row: StateRow | None) -> tuple[bool, str]:
        """Whether it is final, and why a rule says no to it, if one does; of what has a row in the
        state nobody need ask for the verdict.
        """
        if row is not None:
            log_key, seq = self._node.desk.logs.executed_at(entry)
            is_final = seq < self._final.get(log_key, 0)
            if not is_final and (is_final := self._node.final_height(entry) is not None):
                self._final[log_key] = seq
            return is_final, ""
        place = self._node.final_place(entry)
        if place is not None:
            return True, "" if place.verdict.applied else place.verdict.code
        if entry.id in self._story.lost:
            return False, ""
        code = self._node.desk.verdict_of(entry).code
        return False, "" if code == APPLIED else code


def _content(
    entry: Entry, opened: OpenedBody | None, result: Result | None
) -> tuple[str, bytes | None, int | None]:
    """Type, bytes and time of an entry, by whichever opened it: the record's keys or a function.

    The amended plan of an operation has both, and the function's has the steps so far.
    """
    if opened and not (result and entry.kind == AMENDED):
        return opened.type, opened.resource, opened.occurred_ms
    return (result.kind, result.resource, result.occurred_ms) if result else ("", None, None)


def withdrawals(node: RecordAccess, entries: Iterable[Entry]) -> dict[bytes, Withdrawal]:
    """By record, the one of ``entries`` that retracted it. The state says which are retracted, so
    an attempt that the ledger refused changes nothing.
    """
    state, found = node.state(), dict[bytes, Withdrawal]()
    attempts = [each for each in entries if each.kind == "record.retract"]
    attempts.sort(key=lambda e: (not node.receipt(e.id).verdict.applied, e.envelope.hlc, e.id))
    for entry in attempts:
        body = node.body(entry)
        row = record_row(state, body.record) if isinstance(body, RecordRetract) else None
        if isinstance(body, RecordRetract) and row is not None and row.retracted:
            found.setdefault(body.record, Withdrawal(id=entry.id, reason=body.reason))
    return found


def awaited_changes(node: RecordAccess, patient: bytes) -> set[bytes]:
    """The records whose changes wait; a change of anything else counts as the registration's."""
    state, found = node.state(), set[bytes]()
    registered = patient_row(state, patient)
    for name, row in CHANGES.scan(state):
        if row.subject == patient and row.state is ChangeState.WAITS and registered:
            body = node.body(entry) if (entry := node.find(name)) else None
            found.add(getattr(body, "supersedes", b"") or getattr(body, "record", registered.entry))
    return found


async def _with_unborn(items: list[TimelineItem]) -> list[TimelineItem]:
    """Mark what is dated before every birth date that stands among ``items``."""
    events = [e for e in items if e.kind in AFTER_BIRTH and e.resource]
    people = (e for e in items if e.kind == "Patient" and not (e.retracted or e.superseded))
    births = [dict(await _dates(each)).get("birthDate", "") for each in people if events]
    born, unborn = min(filter(None, births), default=""), set[bytes]()
    if not born:
        return items
    born_ms = occurred_ms(born, "birthDate") + LATE_MS  # in any time zone
    for each in (e for e in events if e.occurred_ms is not None and e.occurred_ms < born_ms):
        unborn |= {each.id} if before_birth(await _dates(each), born) else set()
        await yield_to_loop()
    return [
        replace(e, marks=(*e.marks, TimelineMark.UNBORN)) if e.id in unborn else e for e in items
    ]


async def _dates(item: TimelineItem) -> list[tuple[str, str]]:
    return (
        await in_thread_if_large(len(item.resource), dates_in, item.resource)
        if item.resource
        else []
    )


def _pointed(members: Mapping[str, Any]) -> Iterator[str]:
    for name, value in members.items():
        found = value.get("reference") if isinstance(value, dict) and name not in OWN else None
        if isinstance(found, str) and not found.startswith("#") and "display" not in value:
            yield found
