"""Tokens for people whom this device can open and nobody can find yet: the writing half of search.

Rule of this file: a bounded number at each search, so that an index fills, moves to a new epoch and
follows corrections without a night's work. Tokens of a person name the corrections that they were
made from; tokens of former details are replaced, and no longer found. What is behind a patient's
passphrase gets none. Implements ``spec/search.md``, clauses 18 to 19.2.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.partly import or_later
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.patient.search.index_keys import IndexKeys
from p2pmed.medical.patient.search.index_table import IndexTable
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.people import entries_of_histories, sources_of
from p2pmed.medical.record.blind_index import (
    PERSON_TOKENS,
    IndexEntry,
    IndexUse,
    drawn_tokens,
    scope_id,
    scope_row,
)
from p2pmed.medical.record.keys.keyring import Category, KeyRing
from p2pmed.medical.record.names.search_terms import person_terms
from p2pmed.medical.record.patients import PATIENT_TABLE, patient_row

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

INDEX_BY_THE_WAY: Final = 128
"""People indexed at a search, if any wait: a fifth of a second."""
SUBMIT_AT_ONCE: Final = 128
OPENED_AT_ONCE: Final = 512
LOOKED_AT_ONCE: Final = 512
MOVED_AT_ONCE: Final = 4_096
"""Of a large index, after its keys have changed: nobody waits for a walk through all of it."""
SLICE: Final = 4
"""Patients read before other tasks get their turn."""
REGISTRATION: Final = "patient.register"
INDEXED: Final = "index.entry"

Waiting: TypeAlias = tuple[Entry, bytes]
"""A registration that is to be indexed, and the id that waits for that."""
Groups: TypeAlias = dict[tuple[str, bytes], list[bytes]]
"""By place and patient, the ids that wait for her tokens."""


class Indexing:
    """For ``node.search``."""

    def __init__(self, node: RecordAccess, table: IndexTable, keys: IndexKeys) -> None:
        self._node = node
        self._table = table
        self._keys = keys
        self._looked_until = b""
        self._places: dict[str, str | None] = {}
        """During one indexing: whose index takes patients of a catchment."""
        self._closed = 0
        """During one indexing: what could not be opened, and is left to others."""

    async def run(self, count_max: int, *, again: bool = False) -> int:
        """Look at ``count_max`` people at most; how many could be opened.

        ``again``: people too who are indexed, by a program that found less in a name.
        """
        await self._table.refresh()
        self._places.clear()
        self._closed, left = 0, count_max
        waiting = self._waiting(count_max > INDEX_BY_THE_WAY)
        found = chain(waiting, self._registrations() if again else ())
        with or_later():  # else a person who is out of reach would be settled without tokens
            while groups := self._next(found, min(left, OPENED_AT_ONCE)):
                await self._index(groups)
                left -= len(groups)
        return count_max - left - self._closed

    def newcomers(self) -> list[bytes]:
        """Some patients whose present details the index lacks, as many as a search would add."""
        entries = map(self._node.find, self._table.unindexed(b"", LOOKED_AT_ONCE))
        about = (each for each in entries if each and self._node.people.is_about(each))
        return [each.envelope.subject for each in about][:INDEX_BY_THE_WAY]

    def with_new(self, patient: bytes, person: Resource) -> list[Draft]:
        """The tokens of a patient who is registered in the same submission, so that nobody need
        open her registration again; ``wrote`` comes afterwards.
        """
        own = self._keys.for_place(IndexUse.SEARCH, self._keys.own_place())
        return [self._draft(*own, patient, person.raw, ())] if own else []

    async def wrote(self, ids: Iterable[bytes]) -> None:
        """These transactions were written with their tokens."""
        await self._table.refresh()
        for entry_id in ids:
            self._table.settle(entry_id)

    def _next(self, found: Iterator[Waiting], count: int) -> Groups:
        """The next ``count`` people, by place and patient."""
        groups: Groups = {}
        while len(groups) < count and (each := next(found, None)):
            entry, requested = each
            if (place := self._place_of(entry)) is not None:
                groups.setdefault((place, entry.envelope.subject), []).append(requested)
        return groups

    async def _index(self, groups: Groups) -> None:
        """Write tokens for some people: their readings are told of together."""
        people = self._node.people
        histories = {patient: people.indexable(patient) for _, patient in groups}
        drafts, done = list[Draft](), list[bytes]()
        with reads_to("select"):
            async with self._node.reader.reading(entries_of_histories(histories)):
                async for place, patient in self._node.desk.paced(groups, SLICE):
                    ring, history = self._keys.ring(IndexUse.SEARCH, place), histories[patient]
                    assert ring is not None  # it was found for this place
                    if known := await people.brief(history):
                        drafts.append(self._draft(place, ring, patient, known, sources_of(history)))
                        done += groups[place, patient]
        self._closed += len(groups) - len(drafts)
        for at in range(0, len(drafts), SUBMIT_AT_ONCE):
            await self._node.submit_drafts(drafts[at : at + SUBMIT_AT_ONCE])
        for each in done:
            self._table.settle(each)
        await self._table.refresh()

    def _unsettled(self, whole: bool) -> Iterator[bytes]:
        """Ids that wait: all, or some, going round, so that closed ones do not block the others."""
        at = b"" if whole else self._looked_until
        some = self._table.unindexed(at, LOOKED_AT_ONCE)
        if at and len(some) < LOOKED_AT_ONCE:
            some += self._table.unindexed(b"", LOOKED_AT_ONCE - len(some))
        yield from some
        self._looked_until = some[-1] if len(some) == LOOKED_AT_ONCE else b""
        while whole and len(some) == LOOKED_AT_ONCE:
            some = self._table.unindexed(some[-1], LOOKED_AT_ONCE)
            yield from some

    def _waiting(self, whole: bool) -> Iterator[Waiting]:
        """Registrations of people without tokens of the newest epoch and of their present details;
        new ones first.
        """
        looked: set[bytes] = set()
        for entry_id in self._unsettled(whole):
            entry = self._node.find(entry_id)
            if entry is None:
                self._table.settle(entry_id)
            elif entry.envelope.subject not in looked:
                looked.add(entry.envelope.subject)
                yield from self._waiting_of(entry.envelope.subject)
        state = self._node.state()
        for place, ring in self._keys.held(IndexUse.SEARCH):
            scope = scope_id(IndexUse.SEARCH, place)
            row = scope_row(state, scope)
            if row is None or ring.epoch < row.epoch:
                continue
            for target in self._table.outdated(scope, row.epoch, 2**62 if whole else MOVED_AT_ONCE):
                patient = patient_row(state, target) if len(target) == 16 else None  # or a record
                if patient and (entry := self._node.find(patient.entry)):
                    self._table.wait(entry.id)  # it may be closed here
                    yield entry, entry.id

    def _waiting_of(self, patient: bytes) -> Iterator[Waiting]:
        for entry in [*self._node.desk.about(patient)]:
            if not self._table.is_waiting(entry.id):
                continue
            source = None if entry.is_blank else self._source(entry)
            if source is None or self._is_indexed(source):
                self._table.settle(entry.id)
            else:
                yield source, entry.id

    def _registrations(self) -> Iterator[Waiting]:
        for _, row in PATIENT_TABLE.scan(self._node.state()):
            if (entry := self._node.find(row.entry)) and not entry.is_blank:
                yield entry, entry.id

    def _source(self, entry: Entry) -> Entry | None:
        """The registration to be indexed on account of ``entry``, if that tells of the person."""
        if entry.kind not in (INDEXED, REGISTRATION) and not self._node.people.is_about(entry):
            return None
        row = patient_row(self._node.state(), entry.envelope.subject)
        return self._node.find(row.entry) if row else None

    def _place_of(self, entry: Entry) -> str | None:
        """Whose index takes an entry: the nearest at or above the patient's catchment."""
        row = patient_row(self._node.state(), entry.envelope.subject)
        if row is None:
            return None
        if row.catchment not in self._places:
            place = row.catchment or self._keys.own_place()
            found = self._keys.for_place(IndexUse.SEARCH, place)
            self._places[row.catchment] = found[0] if found else None
        return self._places[row.catchment]

    def _is_indexed(self, entry: Entry) -> bool:
        place, patient = self._place_of(entry), entry.envelope.subject
        if place is None:
            return False
        scope = scope_id(IndexUse.SEARCH, place)
        row = scope_row(self._node.state(), scope)
        held = self._table.indexed(scope, patient)
        if row is None or held is None or held[0] < row.epoch:
            return False
        return self._node.people.is_current(patient, self._node.find(held[1]))

    def _draft(
        self, place: str, ring: KeyRing, patient: bytes, person: bytes, sources: tuple[bytes, ...]
    ) -> Draft:
        key, entropy = ring.current(Category.DEMOGRAPHICS), self._node.desk.entropy
        body = IndexEntry(
            scope=scope_id(IndexUse.SEARCH, place),
            epoch=ring.epoch,
            person=True,
            records=(),
            tokens=drawn_tokens(key, person_terms(person), count=PERSON_TOKENS, entropy=entropy),
        )
        refs = (*lookups.refs(self._node, patient), *sources)
        return Draft(body=body, subject=patient, refs=refs)
