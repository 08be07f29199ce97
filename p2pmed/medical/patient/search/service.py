"""``node.search``: find patients and records by an encrypted index.

Rule of this file: tokens propose; the record decides, or its copy in the view of names. What a
token names by chance, or by somebody's lie, falls away there; what this device may not open is
counted and not named. Implements ``spec/search.md``, clauses 18 to 20.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from datetime import date
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Annotated, Final, Protocol, TypeAlias

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.functions.argument_types import DeviceKey
from p2pmed.functions.calendars import typed_date
from p2pmed.functions.completeness import reasons_from
from p2pmed.functions.function import Says, act
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, CARE
from p2pmed.functions.wide_parameters import OneOrMore, TextOrDate
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.patient.search import formatters as told
from p2pmed.medical.patient.search.answers import (
    PAGE,
    Cursor,
    Indexed,
    Limit,
    PeopleFound,
    PersonFound,
    PutOut,
    RecordsFound,
)
from p2pmed.medical.patient.search.details import as_in_view
from p2pmed.medical.patient.search.index_keys import IndexKeys
from p2pmed.medical.patient.search.index_table import IndexTable
from p2pmed.medical.patient.search.index_writer import INDEX_BY_THE_WAY, Indexing
from p2pmed.medical.patient.search.names import (
    NAMES,
    beginning_so,
    born_since,
    called,
    copies_of,
    ending_so,
    names_of,
    sounding_so,
)
from p2pmed.medical.patient.search.namesakes import FoundPatient, namesakes, shown
from p2pmed.medical.record.access.people import entries_of_histories
from p2pmed.medical.record.blind_index import SCOPES, Field, IndexUse, query_tokens
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.names.name_spelling import resident_id_fault
from p2pmed.medical.record.names.person_query import Fit, PersonQuery
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.record.typed.resources import Demographics

    class _SearchContext(RecordAccess, Protocol):
        search: Search


OPENED_MAX: Final = 160
"""Candidates opened for one search: a third of a millisecond each."""
WEAK_OPENED_MAX: Final = 48
"""Of these, candidates that share a single word of a name and nothing else."""
FOUND_MAX: Final = 100
ENOUGH: Final = 5
"""Candidates by what says much, beyond which single words of a name are not asked for."""
EPOCHS_QUERIED: Final = 4
"""Newest epochs that a search asks for; what is older has been indexed again, or will be."""
PATIENCE_S: Final = 2.0
"""For names that were not read yet; after that the reading goes on beside other work."""
MOMENT_S: Final = 0.1
"""The same, for a search that has found somebody without them."""
WAITING_MAX: Final = 4_096
"""The most patients that one search adds to the index. That takes seconds, after an import."""
SLICE: Final = 16
WEIGHT: Final = {
    Field.IDENTIFIER: 12,
    Field.LETTERS: 8,
    Field.SOUNDS: 6,
    Field.PHONE: 6,
    Field.BIRTH: 4,
    Field.WORD: 2,
}
"""How much a token says before anything is opened: the order in which candidates are."""


class FoundPatients(Redacted, kw_only=True):
    """The answer to a search for people."""

    patients: tuple[FoundPatient, ...]
    closed: int
    """People whom the index names and this device may not open: ask them for a grant."""
    more: bool
    """Whether candidates were left unopened: ask for more than a common name."""
    unread: int = 0
    """People whom this search could not find yet, as after a large import."""


RESIDENT_ID_CHARS: Final = 18

Place: TypeAlias = Annotated[
    str | None, Says(help="such as county/village (default: this device's)", limit=256)
]
Linkage: TypeAlias = Annotated[
    bool, Says(help="make an index for finding patients who are registered twice")
]


class Search:
    """``node.search``: search encrypted records for people, diagnoses and medicines."""

    def __init__(self, node: _SearchContext) -> None:
        self._node = node
        self._table = IndexTable(
            disk=node.desk.disk,
            logs=lambda: node.desk.logs,
            body=node.body,
            flush=node.desk.flush,
        )
        self._keys = IndexKeys(node, self._table)
        self._indexing = Indexing(node, self._table, self._keys)

    # --- asking -------------------------------------------------------------------------------

    async def _patients(
        self,
        *,
        name: str = "",
        birth: str = "",
        identifier: str = "",
        phone: str = "",
        limit: int = 20,
        beginnings: bool = True,
        indexing: bool = True,
    ) -> FoundPatients:
        """Search for patients whose records this device may read, the best match first.

        ``name`` in any script and order, also its first letters unless ``beginnings`` is false;
        ``birth`` as ``YYYY-MM-DD``, where day and month may be swapped. Without ``indexing`` new
        patients are not added to the shared index first, which writes their pseudonyms.

        Raises ``Invalid`` if nothing is asked for or a text is too long, ``Denied`` if a
        colleague has begun the index, and not shared it. Cancelling changes nothing.
        """
        query = PersonQuery.of(name=name, birth=birth, number=identifier, phone=phone)
        if not 1 <= limit <= FOUND_MAX:
            raise Invalid(say("the limit is {0}, but must be from 1 to {1}", limit, FOUND_MAX))
        await self._prepare(indexing=indexing)
        by_view = beginnings and query.is_name and self._is_admitted()
        find = partial(self._matching, query, limit, by_view=by_view)
        if not indexing:
            return await find()
        is_behind = await self._index(INDEX_BY_THE_WAY) == INDEX_BY_THE_WAY
        # Tokens miss who is not indexed yet, and whoever finds nobody registers somebody.
        found = None if is_behind and not by_view else await find()
        if found and (found.patients or (by_view and not (is_behind or found.unread))):
            return found
        indexed = await self._index(WAITING_MAX)
        if indexed or not found:
            found = await find()
        waiting = self._table.count_unindexed() if indexed == WAITING_MAX and not by_view else 0
        return replace(found, unread=max(found.unread, waiting))

    async def _by_text(self, text: str, *, birth: str = "", limit: int = 20) -> FoundPatients:
        """Search by what was typed into one box: a name, a number, a telephone or a birth date."""
        node, search = self._node, partial(self._patients, birth=birth, limit=limit)
        if not any(map(str.isdigit, text)):
            return await search(name=text)
        kind, has_letters = country_of(node.desk).identity, any(map(str.isalpha, text))
        is_identity = kind and kind.is_meant(text)  # its last digits may be somebody's telephone
        found = await search(identifier=text, phone="" if has_letters or is_identity else text)
        if found.patients or found.closed or is_identity:
            return found
        may_be_date = not (birth or text.strip().isdigit())
        written = _year_first(text)
        if may_be_date and (
            born := typed_date(written, node.desk.days.calendar, clinic_today(node))
        ):
            return await search(birth=born)
        return await search(name=text) if has_letters else found  # a name may have digits

    async def _matching(self, query: PersonQuery, limit: int, *, by_view: bool) -> FoundPatients:
        """Search without indexing new patients. With ``by_view``, also use the view of names."""
        views = self._node.views
        unread = await views.refresh(NAMES, patience_s=0) if by_view else 0
        votes = await self._votes(query, by_view=by_view and not unread)
        ranked = sorted(sorted(votes), key=votes.__getitem__, reverse=True)
        strong = sum(vote > WEIGHT[Field.WORD] for vote in votes.values())
        space, opener = min(OPENED_MAX, strong + WEAK_OPENED_MAX), self._node.opener
        begun = opener.beyond_views() if by_view else opener.unlocked_patients()
        if unread:
            unread = await views.refresh(NAMES, patience_s=MOMENT_S if ranked else PATIENCE_S)
        if by_view:
            begun += islice(beginning_so(views, query.begun), space + limit + 1)
            if len(begun) > space + limit:  # a common name: the page is full anyway
                space = min(space, strong + limit)
        opened = ranked[:space]
        begun = [patient for patient in begun if patient not in opened]
        found, closed = await self._scored(query, opened + begun[:limit])
        more = len(ranked) > space or len(begun) > limit or len(found) > limit
        return FoundPatients(
            patients=tuple(await shown(self._node, found[:limit])),
            closed=len(closed.intersection(opened)),
            more=more,
            unread=unread,
        )

    async def _scored(
        self, query: PersonQuery, candidates: Sequence[bytes]
    ) -> tuple[list[FoundPatient], set[bytes]]:
        """The candidates who fit, the best first; and those who are closed here."""
        fits = await self._fits_in_view(query, candidates)
        with reads_to("select"):
            found, closed = await self._fitting(query, [e for e in candidates if e not in fits])
        found += [
            FoundPatient(patient=patient, score=score, demographics=b"", reasons=reasons)
            for patient, (score, reasons) in fits.items()
            if score
        ]
        found.sort(key=lambda one: (-one.score, one.patient))
        return found, closed

    async def _called(self, text: str) -> list[bytes]:
        """Find readable patients who may have the name ``text``; returns their pseudonyms.

        These are only candidates: confirm each against the patient's record.
        """
        await self._node.views.refresh(NAMES)
        return [*called(self._node.views, text), *self._node.opener.beyond_views()]

    def _is_admitted(self) -> bool:
        """Whether this device holds newest keys of any index, and was not put out."""
        held = self._keys.held(IndexUse.SEARCH)
        return any(self._keys.current(IndexUse.SEARCH, place) for place, _ in held)

    async def _fits_in_view(
        self, query: PersonQuery, patients: Sequence[bytes]
    ) -> dict[bytes, Fit]:
        """Score those of ``patients`` who need not be opened: the view has them, and no card,
        emergency or passphrase changes what this task may read of them.
        """
        node, paced = self._node, partial(self._node.desk.paced, at_once=SLICE)
        same = await as_in_view(node, patients)
        if query.is_name:
            names = paced(names_of(node.views, same).items())
            return {patient: query.score_names(each) async for patient, each in names}
        return {e.patient: query.score(e.raw) async for e in paced(copies_of(node, same).values())}

    @reads_to("list")
    async def _fitting(
        self, query: PersonQuery, patients: Sequence[bytes]
    ) -> tuple[list[FoundPatient], set[bytes]]:
        """Open ``patients``; returns those who fit, and those who are closed here."""
        found, closed = list[FoundPatient](), set[bytes]()
        histories = self._node.people.lives(patients)
        async with self._node.reader.reading(entries_of_histories(histories)):
            for number, (patient, history) in enumerate(histories.items()):
                if number % SLICE == SLICE - 1:
                    await yield_to_loop()
                raw = await self._node.people.whole(history)
                if raw is None:
                    closed.add(patient)
                    continue
                score, reasons = await self._node.desk.by_size(len(raw), query.score, raw)
                if score:
                    found.append(
                        FoundPatient(
                            patient=patient, score=score, demographics=raw, reasons=reasons
                        )
                    )
        return found, closed

    async def _born_since(self, day: date) -> list[bytes]:
        """Patients born on or after a day, among those readable here.

        The first call reads all registrations.
        """
        await self._node.views.refresh(NAMES)
        return born_since(self._node.views, day.isoformat())

    async def _has_index(self) -> bool:
        """Whether this device holds keys of a search index; the first search begins one."""
        await self._table.refresh()
        return bool(self._keys.held(IndexUse.SEARCH))

    async def _prepare(self, *, indexing: bool = True) -> None:
        self._node.sessions.must_be_open()
        await self._node.catch_up()
        await self._table.refresh()
        if indexing:
            await self._keys.ensure()
        if not self._keys.held(IndexUse.SEARCH):
            raise Denied(
                "this computer is not set up to search for patients",
                hint="run `p2pmed patient facility` on a computer of the clinic that can search",
            )

    async def _votes(self, query: PersonQuery, *, by_view: bool) -> dict[bytes, int]:
        """Candidates by how much their terms say; the words of a name only if it needs them.

        A word has a thousand tokens. ``by_view``: the view of names is complete, and so tells the
        same as these, unless some patients are closed here.
        """
        views, votes = self._node.views, dict[bytes, int]()
        if query.phone_end and self._is_admitted():
            await views.refresh(NAMES, patience_s=PATIENCE_S)
            votes = dict.fromkeys(ending_so(views, query.phone_end), WEIGHT[Field.PHONE])
        for terms in (query.whole, query.words):
            if len(votes) >= ENOUGH:
                break
            for field, term in terms:
                if by_view and field is Field.WORD and not views.closed(NAMES):
                    patients = sounding_so(views, term)
                else:
                    named = dict.fromkeys(self._named(field, term))
                    patients = [patient for patient, record in named if not record]
                for patient in patients:
                    votes[patient] = votes.get(patient, 0) + WEIGHT[field]
                await yield_to_loop()
        return votes

    def _named(self, field: Field, term: str) -> Iterator[tuple[bytes, bytes]]:
        """What the tokens of a term name, under every index key for people that is held here."""
        for _, ring in self._keys.held(IndexUse.SEARCH):
            for key in ring:
                if (
                    key.category is Category.DEMOGRAPHICS
                    and key.epoch > ring.epoch - EPOCHS_QUERIED
                ):
                    yield from self._table.named_by_any(query_tokens(key, field, term))

    # --- indexing -----------------------------------------------------------------------------

    async def _index(self, count_max: int = 2**31, *, again: bool = False) -> int:
        """Index the readable patients who are new or changed; returns how many.

        ``again``: also reindex patients who were indexed by an older version, which matched fewer
        name forms. Needs the facility's newest index keys; what cannot be opened is left to others.
        """
        return await self._indexing.run(count_max, again=again)

    async def _follow(self) -> None:
        """Add some pending patients to the shared search index, if this device holds its keys, so
        that others find a corrected name soon.
        """
        if self._keys.held(IndexUse.SEARCH):
            await self._index(INDEX_BY_THE_WAY)

    def _forget_keys(self) -> None:
        """Drop all decrypted search keys from memory, when the session ends."""
        self._keys.forget()

    @act(ALL_STAFF, name="patient", example="王小明", words=told.people, reads_to="list")
    async def find_people(
        self,
        words: Annotated[
            OneOrMore[str], Says(help="a name or its first letters, a number or a birth date")
        ] = (),
        *,
        name: Annotated[str, Says(help="the patient's name", limit=256)] = "",
        birth: Annotated[
            TextOrDate,
            Says(help="the date of birth, such as 1985-03-12", metavar="YYYY-MM-DD", limit=32),
        ] = "",
        identifier: Annotated[str, Says(help="a card number or identity number", limit=256)] = "",
        phone: Annotated[str, Says(help="the patient's telephone number", limit=64)] = "",
        limit: Annotated[
            int, Says(help="how many of the best matches to list", limit=FOUND_MAX)
        ] = 20,
    ) -> PeopleFound:
        """Find patients, in any script.

        The birth date is in the clinic's calendar. Raises as ``patients``.

        Example::

            found = await node.search.find_people("Wang")
            ids = [each.patient for each in found.patients]
        """
        node, day = self._node, clinic_today(self._node)
        birth = typed_date(birth, node.desk.days.calendar, day) or birth
        text = name or " ".join(words)
        if name or identifier or phone:
            found = await self._patients(
                name=text, birth=birth, identifier=identifier, phone=phone, limit=limit
            )
        else:
            found = await self._by_text(text, birth=birth, limit=limit)
        return PeopleFound(
            patients=tuple([await self._person_found(each) for each in found.patients]),
            closed=found.closed,
            more=found.more,
            note=_number_note(identifier),
            unread=found.unread,
            incomplete_because=reasons_from(closed=node.views.closed(NAMES)),
        )

    async def _read_names(self) -> None:
        """Wait until all names are read, so that ``alike`` misses nobody."""
        await self._node.views.refresh(NAMES)

    async def _alike(self, who: Demographics | bytes) -> tuple[PersonFound, ...]:
        """Find registered patients who may be ``who``, the likeliest first, to avoid a duplicate
        registration.

        Each ``why`` says what fits. Twins and namesakes fit too: only a person can tell.
        """
        raw = who if isinstance(who, bytes) else who.to_fhir()
        return tuple([await self._person_found(each) for each in await namesakes(self._node, raw)])

    async def _person_found(self, found: FoundPatient) -> PersonFound:
        raw, day = found.demographics, clinic_today(self._node).isoformat()
        details = await self._node.desk.by_size(len(raw), describe_person, raw, day)
        state = self._node.state()
        others = (each for each in linked_pseudonyms(state, found.patient) if each != found.patient)
        linked = sum(not is_erased(state, each) for each in others)
        if linked and not details["died"]:
            details["died"] = await self._node.people.died(found.patient)
        return PersonFound(
            patient=found.patient,
            score=found.score,
            why=found.reasons,
            linked=linked,
            person=linked_pseudonyms(state, found.patient),
            has_closed_correction=self._node.people.has_closed_correction(found.patient),
            **details,
        )

    @act(
        CARE,
        name="record",
        example="--code E11.9",
        words=told.records,
        partly=True,
        reads_to="list",
    )
    async def find_records(
        self,
        *,
        code: Annotated[
            str, Says(help="a diagnosis, procedure or test code: R50.9, 8310-5", limit=64)
        ] = "",
        drug: Annotated[str, Says(help="a substance in any language, or its code", limit=64)] = "",
        limit: Limit = PAGE,
        cursor: Cursor = "",
    ) -> RecordsFound:
        """Find current and past records by a diagnosis, test or medicine code.

        What was withdrawn or ruled out is left out. ``charts.find`` says who has something now.
        """
        return await self._node.hooks.records_with(code, drug, limit, cursor)

    @act(ADMIN_ROLES, name="index", does="Start", turn=TurnMode.NONE)
    async def index_all(
        self,
        *,
        again: Annotated[
            bool,
            Says(help="rebuild the search index for all patients, such as after an update"),
        ] = False,
    ) -> Indexed:
        """Add new entries to the search index."""
        places = sorted({row.place for _, row in SCOPES.scan(self._node.state())})
        return Indexed(indexed=await self._index(again=again), places=tuple(places))

    @act(ADMIN_ROLES, reads_to="decide")
    async def begin(self, *, place: Place = None, linkage: Linkage = False) -> Receipt:
        """Set up the encrypted search index that a facility's devices share."""
        return await self._keys.begin(_use(linkage), place)

    @act(ADMIN_ROLES, example="'Mu clinic'", reads_to="decide")
    async def admit(
        self, device: DeviceKey, *, place: Place = None, linkage: Linkage = False
    ) -> Receipt:
        """Let another device use the facility's search index."""
        where = await self._keys.own_index(_use(linkage)) if place is None else place
        return await self._keys.admit(_use(linkage), where, self._reader(device))

    @act(ADMIN_ROLES, example="'Mu clinic'")
    async def expel(
        self, device: DeviceKey, *, place: Place = None, linkage: Linkage = False
    ) -> PutOut:
        """Stop a device from using the search index, and change the index's keys."""
        where = await self._keys.own_index(_use(linkage)) if place is None else place
        receipt = await self._keys.expel(_use(linkage), where, self._reader(device))
        again = await (self._node.hooks.encode() if linkage else self._index())
        return PutOut(receipt=receipt, indexed=again)

    def _reader(self, device: bytes) -> bytes:
        known = member(self._node.state(), device)
        if known is None:
            raise NotFound("no such device is known here")
        return known.box_key


def _use(linkage: bool) -> IndexUse:
    return IndexUse.LINKAGE if linkage else IndexUse.SEARCH


def _number_note(text: str) -> str:
    """What is wrong with a resident's number that was typed; empty if it is none, or right."""
    plain = "".join(char for char in text.upper() if char.isalnum())
    looks = len(plain) == RESIDENT_ID_CHARS and plain[:-1].isdigit()
    fault = resident_id_fault(plain) if looks else ""
    return f"identifier: {fault}" if fault else ""


def _year_first(text: str) -> str:
    """Rewrite a date such as 12/2/1975, which may be two days: a search looks for both."""
    found = re.fullmatch(r"(\d\d?)[./-](\d\d?)[./-](\d{4})", text.strip())
    if found is None or max(int(found[1]), int(found[2])) > 12:
        return text
    return f"{found[3]}-{found[2]}-{found[1]}"
