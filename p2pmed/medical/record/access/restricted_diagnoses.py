"""Looks up each patient's diagnoses that a user marked confidential (``node.restricted``).

Every write asks for them, so a record is searched once, and after that only what is newly stored.
Only restricted entries are decrypted, as upkeep. Nothing is kept on the disk, or beyond a session.

A device without the key cannot find the words. Nor can it be given a token to compare texts with:
it could try every diagnosis against that. Where a facility keeps the keys from some of its own
devices, ``for_writer`` notes that in the answer.
"""

from __future__ import annotations

import re
from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import chain
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.labels import labelled_category, labels_in
from p2pmed.medical.fhir.secrecy import (
    RestrictedWords,
    codes_in,
    restricted_category_in,
    with_restriction_choices,
)
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.refiled_categories import own_filings, refilings
from p2pmed.medical.record.category_changes import REFILE
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.origins import resource_origin
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import first_record_version, record_row
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.request import running_call
from p2pmed.values import MutableStruct, field, replace

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.fhir.category import Category
    from p2pmed.medical.record.keys.keyring import KeyRing

PATIENTS_MAX: Final = 1_024
"""The most patients whose search is cached."""
PENDING_MAX: Final = 4_096
"""The most new entries queued for one patient; beyond that, the record is searched again."""
AT_ONCE: Final = 64
"""Entries that are sorted before other tasks get their turn."""
_RECORDS: Final = ("record.add", "record.amend")
_NONE: Final = RestrictedWords()
_QUALIFIER: Final = re.compile("[,;(，；（،]")
"""Ends the main term of a name such as "Leprosy, multibacillary"."""
_OWN_VISIT: Final = re.compile("Encounter/[0-9a-f]{32}")


class _Search(MutableStruct):
    """How far one registration has been searched."""

    is_whole: bool = False
    pending: list[bytes] = field(default_factory=list)
    """Records that were stored since."""
    by_key: dict[bytes, dict[bytes, None]] = field(default_factory=dict)
    """Records under a restricted or unknown key, by the key's id."""
    words: dict[bytes, RestrictedWords] = field(default_factory=dict)
    """The restricted diagnosis in each of those records that was read, or empty."""
    refilings: dict[bytes, None] = field(default_factory=dict)
    elsewhere: RestrictedWords = _NONE
    """Other facilities' restricted diagnoses, as the last writer found them."""

    def __repr__(self) -> str:
        return "<restricted diagnoses>"


class RestrictedDiagnoses:
    """Finds a patient's diagnoses marked confidential, to protect new records that mention them."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self._searches: OrderedDict[bytes, _Search] = OrderedDict()
        self._logs: object = None
        node.opener.at_forgetting.append(self._searches.clear)
        node.opener.at_new_entries.append(self._note_new)

    async def words(self, patient: bytes) -> RestrictedWords:
        """Collect the names of a person's restricted diagnoses that this device can decrypt.

        All of the person's registrations are searched.
        """
        return await self._restricted_terms(self._rings(patient))

    async def for_writer(self, patient: bytes) -> RestrictedWords:
        """Return the names of a patient's restricted diagnoses, to screen a new entry for them.

        The running call gets a warning if this device may not know all of them.
        """
        if (call := running_call()) and await self._is_missing_own_record(self._rings(patient)):
            call.notes["restriction_unchecked"] = True
        return await self.with_others(patient)

    async def with_others(self, patient: bytes) -> RestrictedWords:
        """As ``words``, with the restricted diagnoses that other facilities made."""
        words = await self.words(patient)
        if not (self.own_view(patient) or any(REFERRAL_TABLE.scan(self._node.state(), patient))):
            return words  # as for most patients
        elsewhere = await self._node.hooks.diagnosed_elsewhere(patient)
        if search := self._searches.get(patient):
            search.elsewhere = elsewhere
        return RestrictedWords.joined((words, elsewhere))

    def has_any(self, patient: bytes) -> bool:
        """Whether this device reads a restricted record of a person, or has restricted one here.

        Call ``words`` first.
        """
        searches = map(self._searches.get, linked_pseudonyms(self._node.state(), patient))
        if not any(each and (each.by_key or each.refilings) for each in searches):
            return False  # as for most patients
        for _, ring, search in self._searched(self._rings(patient), _opens_any):
            if not RESTRICTED_CATEGORIES.isdisjoint(map(ring.category_of, search.by_key)):
                return True
        return any(self.own_view(patient).values())

    def own_view(self, patient: bytes) -> dict[bytes, Category | None]:
        """The other facilities' entries that this one has restricted for itself, or opened again.

        They are named by their first version. Call ``words`` first.
        """
        names = linked_pseudonyms(self._node.state(), patient)
        searches = ((name, each) for name in names if (each := self._searches.get(name)))
        return {
            filing.record: filing.category if filing.category in RESTRICTED_CATEGORIES else None
            for name, search in searches
            for filing in own_filings(self._node, name, search.refilings)
        }

    async def _restricted_terms(self, rings: Mapping[bytes, KeyRing]) -> RestrictedWords:
        found = list[RestrictedWords]()
        for name, ring, search in self._searched(rings, _opens_any):
            await self._catch_up(name, ring, search)
            if not search.by_key:  # as for most patients
                continue
            with skipping_unreachable():  # a county's seat goes on writing without its old records
                restricted = self._restricted(ring, search)
                if unread := [each for each in restricted if each.id not in search.words]:
                    await self._read(unread, restricted, search)
            found += (search.words.get(each.id, _NONE) for each in restricted)
        return RestrictedWords.joined(found) if found else _NONE

    def known(self, patient: bytes) -> RestrictedWords:
        """Return the cached names of a patient's restricted diagnoses, for synchronous callers."""
        searches = map(self._searches.get, linked_pseudonyms(self._node.state(), patient))
        elsewhere = own.elsewhere if (own := self._searches.get(patient)) else _NONE
        if not any(each and each.by_key for each in searches):  # as for most patients
            return elsewhere
        found = (
            search.words.get(each.id, _NONE)
            for _, ring, search in self._searched(self._rings(patient), _opens_any)
            for each in self._restricted(ring, search)
        )
        return RestrictedWords.joined((*found, elsewhere))

    async def _is_missing_own_record(self, rings: Mapping[bytes, KeyRing]) -> bool:
        """Whether this facility wrote an entry about a patient that this device cannot decrypt.

        The timeline shows that, so the answer is ``False`` for a role that may not see it.
        """
        node, desk = self._node, self._node.desk
        for name, ring, search in self._searched(rings, _is_missing_any):
            with skipping_unreachable():
                await self._catch_up(name, ring, search)
                shut = (e for key, e in search.by_key.items() if ring.category_of(key) is None)
                for record in chain.from_iterable(shut):
                    row, entry = record_row(node.state(), record), node.find(record)
                    is_newest = row is not None and not row.superseded_by
                    if entry and is_newest and clinic_of(desk).shares_place(entry.author):
                        return desk.reads_records()
        return False

    async def _catch_up(self, patient: bytes, ring: KeyRing, search: _Search) -> None:
        desk = self._node.desk
        with skipping_unreachable() as reach:
            if not search.is_whole:
                await desk.find_parts(patient)
            for number, entry in enumerate(self._unseen(patient, search), 1):
                self._sort(entry, ring, search)
                if not number % AT_ONCE:
                    await desk.give_way()
            search.is_whole = not reach.is_partial

    def _rings(self, patient: bytes) -> dict[bytes, KeyRing]:
        """The keys that this device may use, by each of a person's registrations."""
        node = self._node
        rings: dict[bytes, KeyRing] = {}
        for name in linked_pseudonyms(node.state(), patient):
            with suppress(Denied, NotFound):
                rings[name] = node.opener.ring(name)
        return rings

    def _searched(
        self, rings: Mapping[bytes, KeyRing], is_wanted: Callable[[KeyRing], bool]
    ) -> Iterator[tuple[bytes, KeyRing, _Search]]:
        """The registrations whose keys are wanted, each with its search."""
        if self._logs is not self._node.desk.logs:  # the replica began again from its disk
            self._logs = self._node.desk.logs
            self._searches.clear()
        for name, ring in rings.items():
            if is_wanted(ring):
                search = self._searches.setdefault(name, _Search())
                self._searches.move_to_end(name)
                if len(self._searches) > PATIENTS_MAX:
                    self._searches.popitem(last=False)
                yield name, ring, search

    def _note_new(self, entries: Iterable[Entry]) -> None:
        for entry in entries:
            is_wanted = entry.kind in (*_RECORDS, REFILE)
            if is_wanted and (search := self._searches.get(entry.envelope.subject)):
                search.pending.append(entry.id)
                if len(search.pending) > PENDING_MAX:
                    del self._searches[entry.envelope.subject]

    def _unseen(self, patient: bytes, search: _Search) -> Iterator[Entry]:
        desk = self._node.desk
        if not search.is_whole:
            yield from desk.about(patient)
        # Taken off only once it is sorted: another write may ask meanwhile.
        while search.pending:
            record = search.pending[-1]
            yield from filter(None, [self._node.find(record)])
            if search.pending[-1:] == [record]:
                search.pending.pop()
        yield from desk.answered_about(patient)

    def _sort(self, entry: Entry, ring: KeyRing, search: _Search) -> None:
        if entry.kind == REFILE:
            search.refilings[entry.id] = None
        key_id = self._key_id(entry) if entry.kind in _RECORDS else None
        if key_id and ring.category_of(key_id) in (None, *RESTRICTED_CATEGORIES):
            search.by_key.setdefault(key_id, {})[entry.id] = None

    def _key_id(self, entry: Entry) -> bytes | None:
        """The id of a record's key. It is never masked, so the ciphertext need not be unmasked."""
        body = self._node.body(replace(entry, loose=b""))
        return getattr(getattr(body, "sealed", None), "key_id", None)

    def _restricted(self, ring: KeyRing, search: _Search) -> list[Entry]:
        """The readable restricted records that may be a diagnosis, oldest first."""
        node, found = self._node, []
        for record in chain.from_iterable(search.by_key.values()):
            if search.words.get(record) == _NONE:
                continue
            row, entry = record_row(node.state(), record), node.find(record)
            is_newest = row is not None and not row.superseded_by  # also if it was withdrawn
            if (
                entry
                and is_newest
                and node.opener.category_of(entry, ring) in RESTRICTED_CATEGORIES
            ):
                found.append(entry)
        return sorted(found, key=lambda each: (each.envelope.hlc, each.id))

    async def _read(self, unread: list[Entry], restricted: list[Entry], search: _Search) -> None:
        node = self._node
        with reads_to("select"):
            async with node.reader.reading(unread, purpose=Purpose.UPKEEP):
                async for entry in node.desk.paced(unread, 16):
                    if (opened := await node.reader.open(entry)) is None:
                        continue
                    if opened.type != "Condition":
                        search.words[entry.id] = _NONE
                        continue
                    others = (search.words.get(each.id, _NONE) for each in restricted)
                    is_refiled = bool(
                        refilings(node, [first_record_version(node.state(), entry.id)])
                    )
                    given = opened.resource, RestrictedWords.joined(others), is_refiled
                    search.words[entry.id] = await node.desk.by_size(
                        len(opened.resource), _chosen_words, *given
                    )


def _opens_any(ring: KeyRing) -> bool:
    return not RESTRICTED_CATEGORIES.isdisjoint(ring.categories)


def _is_missing_any(ring: KeyRing) -> bool:
    return not ring.open_categories.issuperset(RESTRICTED_CATEGORIES)


def _chosen_words(condition: bytes, earlier: RestrictedWords, is_refiled: bool) -> RestrictedWords:
    """The name and codes of a restricted Condition, if its restriction was a person's choice.

    It was not if its words tell it anyway, if it only repeats an ``earlier`` diagnosis or answers a
    restricted referral, or if it came from another system with a label: there "Other" would
    restrict half of the record.
    """
    members = parse_json(condition, "record")
    with with_restriction_choices():  # by its words alone, whatever a writer is choosing
        if restricted_category_in(members):
            return _NONE
        if not is_refiled:
            with earlier.in_force():
                if restricted_category_in(members) or resource_origin(members).referral:
                    return _NONE
            if labelled_category(labels_in(members)) and not _is_of_own_visit(members):
                return _NONE
    return words_of(members)


def words_of(condition: Mapping[str, Any]) -> RestrictedWords:
    """The name of a diagnosis, its main term and its codes."""
    name = concept_text(condition.get("code"))
    names = dict.fromkeys(filter(None, (name, _QUALIFIER.split(name)[0].strip())))
    return RestrictedWords(tuple(names), codes_in(condition.get("code"))) if name else _NONE


def _is_of_own_visit(condition: dict[str, Any]) -> bool:
    visit = condition.get("encounter")
    return isinstance(visit, dict) and bool(_OWN_VISIT.fullmatch(str(visit.get("reference"))))
