"""Searches answered: matches page by page, with what belongs to them.

Rule of this file: what a search finds is settled with its first page, so that each match comes once
whatever is written meanwhile; of very many, each page is looked for when it is asked for, after the
last resource of the one before. Each page opens its own resources, as they are then. After a
right has ended, only what the search would still find is given or counted. Whether records are
withheld is told by the reader's keys alone, never by what was asked for. Implements
``spec/fhir-rest.md``, clauses 13 to 18.
"""

from __future__ import annotations

import secrets
from array import array
from collections import OrderedDict
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from itertools import accumulate, product, takewhile
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlencode

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import StaffRole
from p2pmed.medical.exchange.fhir_server.store import PATIENT, Given, Store, limit
from p2pmed.medical.exchange.resources import ResourceIndexRow
from p2pmed.medical.fhir.rest import sets
from p2pmed.medical.fhir.rest.latest import Candidate, latest
from p2pmed.medical.fhir.rest.outcomes import RestError, outcome
from p2pmed.medical.fhir.rest.parameters import Parameter, parameters, resource_types
from p2pmed.medical.fhir.rest.questions import Question
from p2pmed.medical.fhir.rest.search_parser import (
    Condition,
    Include,
    Search,
    parse_search_pairs,
    read_condition,
)
from p2pmed.medical.fhir.rest.served_resources import shortened
from p2pmed.medical.fhir.rest.terms import values_at
from p2pmed.node.roles import own_roles
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

OPEN_MAX: Final = 64
"""Searches whose further pages can be had; the oldest goes first."""
INCLUDED_MAX: Final = 1_000
PAGE_MIB_MAX: Final = 8
"""Of a page's matches, and again of what is included beside them; one longer match comes alone."""
ROUNDS_MAX: Final = 3
"""Of ``_include:iterate``."""
AUDITED_MAX: Final = 100
"""Matches that are audited of a count about certain patients."""
WHO: Final = ("_id", "identifier", "name", "family", "given", "phonetic", "phone", "telecom")
OBSERVATION: Final = "Observation"
BUSY: Final = 503
PAGE: Final = "_page"
AT: Final = "_at"
OFFSET: Final = "_offset"
"""Not of R4; HAPI's client has it."""


class Open(Redacted, kw_only=True):
    """A search whose pages are being read."""

    reader: str
    search: Search
    patients: Sequence[bytes] | None
    """To whose records it is limited, if it is."""
    found: array[int] | Question
    """The numbers of all matches (0: it has closed since), or what finds a page of them."""
    total: int | None
    redacted: bool
    warning: str = ""
    """What the search did not look at."""
    address: str = ""
    """What was asked for, where that is no search."""
    roles: tuple[StaffRole, ...] = ()
    """Of its reader when it began; it ends when they change."""
    deletions: object = None
    """The index's mark when the matches were last checked."""


class Searching:
    """Answers searches, and keeps those whose further pages may be asked for."""

    def __init__(self, node: Node, store: Store) -> None:
        self._node = node
        self._store = store
        self._open: OrderedDict[str, Open] = OrderedDict()
        node.sessions._at_lock.append(self._open.clear)  # what was asked for may be a name

    async def find(
        self, kind: str, requested: str, base: str = "", *, withdrawn: bool = False
    ) -> list[ResourceIndexRow]:
        """What a change's condition finds; with ``withdrawn``, also what was entered in error."""
        search = read_condition(kind, requested, withdrawn=withdrawn)
        if not search.conditions:
            raise RestError(412, f"{kind}: the condition names nothing to search by")
        await self._ready(
            search, restated="status" in requested
        )  # else each write would read a chart
        table = self._store.index.table
        found = table.find(self._question(search, base))
        if found is None:
            raise RestError(412, f"{kind}: very many fit", code="multiple-matches")
        return list(table.rows(found))

    async def answer(
        self,
        kind: str,
        pairs: Sequence[tuple[str, str]],
        base: str,
        *,
        reader: str,
        lenient: bool,
    ) -> bytes:
        """A Bundle with the first page of a search, or with the page that a link named.

        Raises ``InvalidTransaction`` that names a parameter, or ``RestError``.
        """
        requested = dict(pairs)
        if PAGE in requested:
            return await self._page(requested[PAGE], number_in(requested, AT), base, reader)
        search = parse_search_pairs(kind, [e for e in pairs if e[0] != OFFSET], lenient=lenient)
        skipped = number_in(requested, OFFSET)
        warning = ""
        try:
            await self._ready(search)
        except RestError as error:
            if not lenient or error.status != BUSY:
                raise
            warning = str(error)
        deletions = self._node.views.deletions()
        table, question = self._store.index.table, self._question(search, base)
        found = table.find(question)
        total = None if found is None else len(found)
        if found is None and (search.total or _is_count(search)):
            total = table.count(question)
        if _is_count(search) and singles_out(search):  # "1" tells the diagnosis, so it is audited
            counted = table.page(question, 0, AUDITED_MAX) if found is None else found[:AUDITED_MAX]
            await self._store.open(await self._store.rows(table.names(counted or ())))
        if skipped:
            if found is None:
                raise RestError(400, f"{OFFSET}: very many fit, follow the links of the pages")
            search = replace(search, used=(*search.used, (OFFSET, str(skipped))))
        opened = Open(
            reader=reader,
            search=search,
            patients=_patients(search),
            found=question if found is None else array("q", found[skipped:]),
            total=None if warning else total,
            redacted=self._store.index.is_missing(_patients(search)),
            warning=warning,
            deletions=deletions,
        )
        return await self._first(opened, base)

    async def listed(
        self,
        found: Sequence[int],
        search: Search,
        patients: Sequence[bytes],
        base: str,
        *,
        reader: str,
        address: str,
    ) -> bytes:
        """A Bundle with the first page of what was ``found`` in the index, of ``patients``."""
        opened = Open(
            reader=reader,
            search=search,
            patients=patients,
            found=array("q", found),
            total=len(found),
            redacted=self._store.index.is_missing(patients),
            address=address,
        )
        return await self._first(opened, base)

    async def last(
        self, pairs: Sequence[tuple[str, str]], base: str, *, reader: str, lenient: bool
    ) -> bytes:
        """A Bundle with the ``max`` latest of each code among the Observations that are found."""
        if not (most := number_in({"max": "1"} | dict(pairs), "max")):
            raise RestError(400, "max: at least 1")
        requested = [each for each in pairs if each[0] not in ("max", "_sort")]
        search = parse_search_pairs(OBSERVATION, [*requested, ("_sort", "-date")], lenient=lenient)
        if not any(map(_leads_to_patients, search.conditions)):
            raise RestError(400, "patient: it is needed", hint="$lastn?patient=ID")
        await self._ready(search)
        if (found := self._store.index.table.find(self._question(search, base))) is None:
            raise RestError(400, "$lastn: very many fit", hint="name a code, a category or a date")
        candidates, owners = await self._candidates(found)
        return await self.listed(
            latest(candidates, most),
            search,
            _patients(search) or owners,
            base,
            reader=reader,
            address=_link(f"{base}{OBSERVATION}/$lastn", pairs),
        )

    async def _candidates(self, found: Sequence[int]) -> tuple[list[Candidate], list[bytes]]:
        """Observations with their codes and times, and whose they are."""
        table, paced = self._store.index.table, self._node.desk.paced
        known = [
            (number, row, *table.codes_and_time(number))
            async for number in paced(found)
            for row in table.rows([number])
        ]
        with reads_to("select"):  # the index has no texts; what is given is audited with its page
            worded = await self._store.open([row for _, row, codes, _ in known if not codes])
        texts = {e.id: msgspec.json.decode(e.raw).get("code", {}).get("text") for e in worded}
        candidates = [
            Candidate(
                number=number,
                codes=[
                    (row.patient, each) for each in codes or [("", texts.get(row.id) or row.id)]
                ],
                time=time,
            )
            for number, row, codes, time in known
        ]
        return candidates, [*dict.fromkeys(row.patient for _, row, *_ in known)]

    async def _first(self, opened: Open, base: str) -> bytes:
        token, found = secrets.token_urlsafe(16), opened.found
        has_more = isinstance(found, Question) or (
            opened.search.count > 0
            and await self._fitting(found[: opened.search.count]) < len(found)
        )
        if has_more:
            self._open[token] = replace(opened, roles=own_roles(self._node.sessions))
            while len(self._open) > OPEN_MAX:
                self._open.popitem(last=False)
        return await self._written(opened, token, 0, base)

    def _question(self, search: Search, base: str) -> Question:
        return Question(search, self._store.index.begins, base, limit())

    async def _ready(self, search: Search, *, restated: bool = True) -> None:
        """Have what a search looks at. Raises ``RestError`` if that takes long."""
        index = self._store.index
        patients = _patients(search)
        if patients is not None:
            await index.whole(patients, restated=restated)
        elif any(map(_looks_back, search.conditions)):
            await index.everybody(restated=restated)
        elif search.type == PATIENT and not any(each.then for each in search.conditions):
            await index.people()
        elif {"patient", "subject"}.isdisjoint(parameters(search.type)):
            await index.whole(())
        else:
            await index.everybody(restated=restated)

    async def _page(self, token: str, at: int, base: str, reader: str) -> bytes:
        found = self._open.get(token)
        if found is None:
            raise _over()
        if found.reader != reader:
            raise RestError(403, "_page: this search was somebody else's")
        if found.roles != own_roles(self._node.sessions):
            raise _over()
        self._open.move_to_end(token)
        if found.deletions is not await self._store.index.deletions():
            found = await self._narrowed(found, base)
            if token in self._open:
                self._open[token] = found
        return await self._written(found, token, at, base)

    async def _narrowed(self, opened: Open, base: str) -> Open:
        """A search without what its reader would no longer find; the rest keep their places."""
        index, search, found = self._store.index, opened.search, opened.found
        deletions = self._node.views.deletions()
        try:
            await (index.whole(opened.patients or ()) if opened.address else self._ready(search))
        except RestError as error:
            if not opened.warning or error.status != BUSY:
                raise
        if isinstance(found, Question):
            total = None if opened.total is None else index.table.count(found)
        else:
            now = None if opened.address else index.table.find(self._question(search, base))
            if now is None and not opened.address:
                raise _over()
            found = await index.remaining(found, None if now is None else set(now))
            has_skipped = OFFSET in dict(search.used)
            left = len(now or ()) if has_skipped else len(found) - found.count(0)
            total = None if opened.total is None else left
        redacted = index.is_missing(opened.patients)
        return replace(opened, found=found, total=total, redacted=redacted, deletions=deletions)

    # --- one page -----------------------------------------------------------------------------

    async def _written(self, found: Open, token: str, at: int, base: str) -> bytes:
        search, is_count = found.search, _is_count(found.search)
        numbers, beside_it = ((), []) if is_count else await self._numbers(found, at)
        rows = await self._store.rows(self._store.index.table.names(numbers))
        matches = await self._store.open(rows)
        by_size = self._node.desk.by_size
        entries = [
            await by_size(len(e.raw), _entry, e, base, "match", search)
            async for e in self._node.desk.paced(matches)
        ]
        beside, is_cut = await self._beside(search, matches) if matches else ([], False)
        entries += [await by_size(len(e.raw), _entry, e, base, "include", search) for e in beside]
        if is_cut:
            text = (
                f"a page includes at most {INCLUDED_MAX} resources and {PAGE_MIB_MAX} MiB beside "
                "its matches, so some are left out: ask with a smaller _count, or search for them"
            )
            result = outcome(text, severity="warning", code="incomplete")
            entries.append(sets.entry(msgspec.json.encode(result), mode="outcome"))
        if not at and search.ignored:
            names = ", ".join(name[:64] for name in search.ignored)
            text = f"{names}: not known here, so these narrow nothing"
            result = outcome(text, severity="warning", code="not-supported")
            entries.append(sets.entry(msgspec.json.encode(result), mode="outcome"))
        if not at and found.warning:
            result = outcome(found.warning, severity="warning", code="incomplete")
            entries.append(sets.entry(msgspec.json.encode(result), mode="outcome"))
        if not at and found.redacted and found.patients is not None and not is_count:
            entries.append(sets.entry(sets.withheld(), mode="outcome"))
        links = [("self", found.address or _link(f"{base}{search.type}", search.used))]
        for relation, to in beside_it:
            page = [(PAGE, token), (AT, str(to))]
            links.append((relation, _link(f"{base}{search.type}", page)))
        work = partial(sets.written, total=found.total, links=links, redacted=found.redacted)
        longest = max((len(each.raw) for each in (*matches, *beside)), default=0)
        return await by_size(longest, work, "searchset", entries)

    async def _numbers(self, opened: Open, at: int) -> tuple[Sequence[int], list[tuple[str, int]]]:
        """The matches of a page, and where the pages beside it begin."""
        found, count = opened.found, opened.search.count
        if isinstance(found, Question):
            numbers = self._store.index.table.page(found, at, count + 1)
            if numbers is None:
                raise _over()
            count = await self._fitting(numbers[:count])
            return numbers[:count], [("next", numbers[count - 1])] if numbers[count:] else []
        back = await self._fitting(found[max(0, at - count) : at][::-1])
        beside = [("previous", at - back)] if any(found[:at]) else []
        count = await self._fitting(found[at : at + count])
        return found[at : at + count], beside + [("next", at + count)] * any(found[at + count :])

    async def _fitting(self, numbers: Sequence[int]) -> int:
        """How many of these matches fit a page, at least one. Nothing is opened to tell, so what is
        left for the next page is not audited as read.
        """
        space, count = PAGE_MIB_MAX << 20, 0
        async for number in self._node.desk.paced(numbers):
            space -= sum(map(self._store.size, self._store.index.table.rows([number])))
            if space < 0:
                return max(count, 1)
            count += 1
        return count

    async def _beside(self, search: Search, matches: Sequence[Given]) -> tuple[list[Given], bool]:
        """What the search includes beside its matches, each once; and whether some is left out."""
        space = PAGE_MIB_MAX << 20
        seen = {(each.type, each.id) for each in matches}
        every: list[Given] = []
        latest: Sequence[Given] = matches
        for round_number in range(ROUNDS_MAX):
            requested = [each for each in search.include if not round_number or each.again]
            back = [each for each in search.revinclude if not round_number or each.again]
            if not latest or not (requested or back):
                break
            paced = self._node.desk.paced(latest)
            patients = {row.patient async for each in paced if (row := self._row(each))} - {b""}
            await self._store.index.whole(sorted(patients))
            rows: list[ResourceIndexRow] = []
            for given in latest if requested else ():
                members = await self._node.desk.by_size(
                    len(given.raw), msgspec.json.decode, given.raw
                )
                for include in (each for each in requested if each.source in ("*", given.type)):
                    rows += self._referred(include, given.type, members)
                    await yield_to_loop()  # matches times includes: the loop goes on voting
            for given, include in product(latest, back):
                rows += self._referring([include], [given])
                await yield_to_loop()
            new = {(row.type, row.id): row for row in rows if (row.type, row.id) not in seen}
            seen |= new.keys()
            rows = list(new.values())[: INCLUDED_MAX - len(every)]
            rows = rows[: _within(map(self._store.size, rows), space) or int(not every)]
            latest = await self._store.open(rows)
            every += latest
            space -= sum(map(self._store.size, rows))
            if len(rows) < len(new):
                return every, True
        return every, False

    def _row(self, given: Given) -> ResourceIndexRow | None:
        return self._store.index.table.row(given.type, given.id)

    def _referred(self, include: Include, source: str, members: Any) -> Iterable[ResourceIndexRow]:
        for parameter in _references(source, include.parameter):
            for path in parameter.paths:
                for value in values_at(members, path):
                    name = value.get("reference") if isinstance(value, dict) else value
                    kind, _, to = str(name).partition("/")
                    row = self._store.index.table.row(kind, to)
                    if row and include.target in ("", kind):
                        yield row

    def _referring(
        self, requested: Sequence[Include], targets: Iterable[Given]
    ) -> Iterable[ResourceIndexRow]:
        for target in targets:
            name = f"{target.type}/{target.id}"
            for include in requested:
                for source in resource_types() if include.source == "*" else (include.source,):
                    for parameter in _references(source, include.parameter):
                        yield from self._store.index.table.referring(source, parameter.number, name)


def _within(sizes: Iterable[int], space: int) -> int:
    """How many of the first ``sizes`` fit into ``space``."""
    return sum(1 for _ in takewhile(lambda total: total <= space, accumulate(sizes)))


def _is_count(search: Search) -> bool:
    """Whether nothing but the number of matches is asked for."""
    return search.summary == "count" or not search.count


def singles_out(search: Search) -> bool:
    """Whether a search names a patient, by an id or by personal details."""
    names = {each.parameter.name for each in search.conditions}
    if search.type == PATIENT:
        return not names.isdisjoint(WHO)
    return not names.isdisjoint(("_id", "patient", "subject", "encounter", "identifier"))


def _over() -> RestError:
    return RestError(410, "_page: this search is over", hint="search again", code="expired")


def _references(kind: str, name: str) -> list[Parameter]:
    known = parameters(kind).values()
    return [each for each in known if each.kind == "reference" and name in ("*", each.name)]


def _patients(search: Search) -> list[bytes] | None:
    """The patients to whom a search is limited, if it says so by their ids."""
    for each in search.conditions:
        if each.modifier or each.then or not each.values:
            continue
        names = [value.removeprefix("Patient/") for value in each.values]
        is_id = search.type == PATIENT and each.parameter.name == "_id"
        if not is_id and not _leads_to_patients(each):
            continue
        if all(len(name) == 32 and set(name) <= set("0123456789abcdef") for name in names):
            return [bytes.fromhex(name) for name in names]
    return None


def _looks_back(query: Condition) -> bool:
    """Whether a condition has ``_has``: what refers to a match may stand in anybody's record."""
    return bool(query.of) or (query.then is not None and _looks_back(query.then))


def _leads_to_patients(query: Condition) -> bool:
    """Whether a resource with this reference stands in the record of the patient it names."""
    return query.parameter.name in ("patient", "subject")


def _entry(given: Given, base: str, mode: str, search: Search) -> dict[str, object]:
    raw = given.raw
    if search.elements or search.summary:
        raw = shortened(raw, search.elements, search.summary)
    return sets.entry(raw, f"{base}{given.type}/{given.id}", mode)


def _link(address: str, pairs: Iterable[tuple[str, str]]) -> str:
    requested = urlencode(list(pairs))
    return f"{address}?{requested}" if requested else address


def number_in(requested: Mapping[str, str], name: str) -> int:
    """A parameter that counts; 0 if it is not there. Raises ``RestError``."""
    text = requested.get(name, "0")
    if not text.isdecimal() or not text.isascii() or len(text) > 9:
        raise RestError(400, f"{name}: not a whole number")
    return int(text)
