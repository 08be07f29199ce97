"""The part of ``node.codes`` that holds a place's catalogue, and adds rows and names to it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Annotated, Final, NamedTuple, cast, get_args

from msgspec.structs import asdict

from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.cells import invalid_cell_error
from p2pmed.functions.importing.published_loads import in_transactions, write_table
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, CARE
from p2pmed.functions.sheet_tables import Sheet
from p2pmed.functions.table_files import IgnoredContent, table_lines
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.care.terminology import formatters, rules
from p2pmed.medical.care.terminology.answers import CatalogueRows, PublishedRows
from p2pmed.medical.care.terminology.sealed_names import SealedNames
from p2pmed.medical.catalogue import (
    PROBLEM_KINDS,
    ConceptCatalogue,
    ConceptRow,
    shipped_catalogue,
    typed_diagnosis,
)
from p2pmed.medical.catalogue.local_rows import row_for_place
from p2pmed.medical.catalogue.name_spelling import normalised_name
from p2pmed.medical.catalogue.results import TEST_KINDS
from p2pmed.medical.catalogue.rows import RowKind, row_of, system_of
from p2pmed.medical.countries import country_of
from p2pmed.medical.record.outsiders import refuse_outsider
from p2pmed.medical.record.typed.fields import ICD_10
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

KINDS: Final = tuple(kind for kind in get_args(RowKind) if kind not in ("certainty", "item"))
"""Those that a place may extend."""
MANY: Final = 400
"""So many rows of one place are not built on the event loop."""
SHEET: Final = Sheet(
    vocabulary="catalogue",
    columns=ConceptRow.__struct_fields__,
    needed=("id", "kind", "source"),
    example="id,kind,code,en,zh,names,days,notify,source\n"
    "scrub-typhus,illness,A75.3,Scrub typhus,恙虫病,tsutsugamushi,28,yes,County health office\n"
    "malaria,illness,,,,打摆子,,,County health office\n",
    loaded_by="codes.publish",
)


class _Layer(NamedTuple):
    """One version of a place's rows, on those of the places above it."""

    base: ConceptCatalogue
    version: bytes
    rows: int
    whole: ConceptCatalogue


def _layer(base: ConceptCatalogue, version: bytes, stored: Sequence[rules.DefinedRow]) -> _Layer:
    return _Layer(base, version, len(stored), base.extended(rules.rows_in(stored)))


class LocalCatalogue:
    """The starter rows, extended by the country, the county and then by this place."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk
        self._sealed = SealedNames(desk)
        self._top: tuple[ConceptCatalogue, tuple[ConceptRow, ...], ConceptCatalogue] | None = None
        self._layers: dict[str, _Layer] = {}
        self._building, self._indexing = desk.one_at_a_time(), desk.one_at_a_time()
        self._was_awaited = False

    def catalogue(self) -> ConceptCatalogue:
        """The catalogue of this place. A change to a long one shows after the next ``current``."""
        state, found = self._desk.state(), shipped_catalogue(country_of(self._desk).code)
        for office, version in rules.versions_for(state, own_place(self._desk)).items():
            held = self._layers.get(office)
            is_stale = not held or (held.base, held.version) != (found, version)
            most = MANY if self._was_awaited else None
            if is_stale and not (most and held and held.rows >= most):
                stored = list(islice(rules.stored_by(state, office), most))
                if len(stored) != most:
                    held = self._layers[office] = _layer(found, version, stored)
            found = held.whole if held else found
        return self._with_sealed(found)

    def _with_sealed(self, base: ConceptCatalogue) -> ConceptCatalogue:
        if not (rows := self._sealed.rows()):
            return base
        if not self._top or self._top[0] is not base or self._top[1] != rows:
            self._top = base, rows, base.extended(rows)
        return self._top[2]

    def can_seal(self) -> bool:
        """Whether the mesh's rules let a restricted row get a name that is not public."""
        return self._sealed.is_possible

    async def current(self) -> ConceptCatalogue:
        """The catalogue with all that is published by now; a long one is built in a thread."""
        desk, found = self._desk, shipped_catalogue(country_of(self._desk).code)
        self._was_awaited = True
        async with self._building:
            for office, version in rules.versions_for(desk.state(), own_place(desk)).items():
                held = self._layers.get(office)
                if not held or (held.base, held.version) != (found, version):
                    stored = await self._stored(office)
                    held = await desk.by_size(1_000 * len(stored), _layer, found, version, stored)
                self._layers[office], found = held, held.whole
        return self._with_sealed(found)

    async def _stored(self, office: str) -> list[rules.DefinedRow]:
        """Rows that arrive meanwhile change the version, so the layer is built again."""
        parts = (list(rules.stored_by(self._desk.state(), office, bytes([n]))) for n in range(256))
        return [row async for part in self._desk.paced(parts, 4) for row in part]

    async def searchable(self) -> ConceptCatalogue:
        """The same, with its index for suggestions."""
        found = await self.current()
        if "index" not in vars(found):
            async with self._indexing:
                await self._desk.by_size(1_000 * len(found.rows), lambda: found.index)
        return found

    @act(ALL_STAFF, example="cholera", words=formatters.rows)
    async def rows(
        self,
        text: Annotated[str, Says(help="words to search for, in any language", limit=256)] = "",
        *,
        kind: Annotated[
            str, Says(help="list only rows of this kind", choices={each: each for each in KINDS})
        ] = "",
    ) -> CatalogueRows:
        """List the catalogue's entries, or search them by words."""
        found, kinds = await self.searchable(), (kind,) if kind else KINDS
        rows = found.suggest(text, kinds) if text else found.of(*kinds)
        return CatalogueRows(rows=tuple(map(asdict, rows)))

    @act(ADMIN_ROLES, example="catalogue.csv", words=table_lines)
    async def publish(
        self,
        table: Annotated[
            str,
            Says(
                help="a table with one line for each catalogue entry",
                form="table",
                sheet=SHEET,
                limit=4_000_000,
            ),
        ],
    ) -> PublishedRows:
        """Add or extend entries in the catalogue of diagnoses, tests and procedures."""
        desk, held = self._desk, await self.current()
        rows, left_out = await desk.by_size(10 * len(table), read_rows, held, table)
        bodies = await desk.by_size(len(table), _definitions, rows)
        receipt = await write_table(desk, SHEET, bodies, len(rows))
        await self.current()
        return PublishedRows(receipt=receipt, rows=len(rows), left_out=left_out)

    @act(CARE | ADMIN_ROLES, example="'sugar sickness' diabetes", does="Save", reads_to="decide")
    async def wording(
        self,
        text: Annotated[
            str, Says(help="the name as your staff write it", limit=80, seen_by="members")
        ],
        row: Annotated[
            str, Says(help="the catalogue entry's id or name", limit=160, seen_by="members")
        ],
        *,
        forget: Annotated[bool, Says(help="remove this name from the catalogue entry")] = False,
    ) -> Receipt:
        """Add this clinic's own wording for a catalogue entry; earlier records are matched too.

        Every member reads it, unless the row is restricted: then only this facility does, and
        `patient exposed --close` closes the older entries with these words.
        """
        named, key, is_restricted = await self.name_for(text, row, forget=forget)
        return await self.define([named], key, is_restricted=is_restricted)

    async def own_names(self) -> dict[str, str]:
        """Map each wording that this facility keeps as a name to its row's id."""
        await self.current()
        state, place = self._desk.state(), own_place(self._desk)
        # A row of a published table is stored under its id, and a wording under its words.
        own = [
            e
            for e in rules.rows_in(await self._stored(place))
            if e != row_for_place(state, place, e.id)
        ]
        return {name: row.id for row in (*own, *self._sealed.rows()) for name in row.names}

    async def name_for(
        self, text: str, row: str, *, forget: bool = False
    ) -> tuple[ConceptRow, str, bool]:
        """Internal: check a wording; the row to write, its key, and whether it is restricted."""
        found, text = await self.current(), " ".join(text.split())
        meant = found.rows.get(row) or found.named(row, PROBLEM_KINDS) or found.named(row, KINDS)
        if meant is None or not (forget or meant.kind in KINDS):
            raise NotFound(say("the catalogue has no such entry"), hint="`p2pmed codes rows`")
        named = ConceptRow(id=meant.id, kind=meant.kind, names=(text,))
        is_restricted = bool(meant.secret)
        if forget:
            is_restricted = _has_name(self._sealed.rows(), meant, text)
            own = rules.rows_in(await self._stored(own_place(self._desk)))
            if not is_restricted and not _has_name(own, meant, text):
                raise NotFound(say("this facility has not added this name to that catalogue entry"))
            named = ConceptRow(id=meant.id, kind=meant.kind)
        # A name that ships only as a default gives way once the row is added.
        elif not normalised_name(text) or _is_taken(found.extended([named]), named, text):
            raise Invalid(say("these words are empty, or already mean something else"))
        elif meant.kind in PROBLEM_KINDS and typed_diagnosis(found, text).certainty != "diagnosed":
            raise Invalid(say("leave words such as “suspected” or “confirmed” out of the name"))
        return named, normalised_name(text)[:160], is_restricted

    def defining(self, rows: Mapping[str, tuple[str, ConceptRow]]) -> list[rules.CatalogueDefine]:
        """The transactions that add rows within another table's load; by id, each with its line."""
        if not rows:
            return []
        _check_rows(self.catalogue(), rows)
        return _definitions([row for _, row in rows.values()])

    async def define(
        self, rows: Sequence[ConceptRow], wording: str = "", *, is_restricted: bool = False
    ) -> Receipt:
        """Publish up to 100 rows as they are; or seal one that ``is_restricted``."""
        refuse_outsider(self._desk)
        body = rules.CatalogueDefine(rows=tuple(rows), wording=wording)
        self._desk.must_know([body])
        is_sealed = is_restricted and self.can_seal()
        if is_sealed:  # the newest name holds, so those that wait come first
            held = cast("NodeDesk", self._desk).held_back
            await held.release(lambda each: each.kind == "catalogue.seal")
        receipt = await self._desk.submit(self._sealed.seal(body) if is_sealed else body)
        await self.current()
        return receipt

    async def hold_name(self, row: ConceptRow, wording: str) -> None:
        """Internal: seal a name that holds here at once, and enters the log after midnight."""
        body = self._sealed.seal(rules.CatalogueDefine(rows=(row,), wording=wording))
        await cast("NodeDesk", self._desk).held_back.hold(body, b"")
        await self.current()


def _has_name(rows: Sequence[ConceptRow], row: ConceptRow, text: str) -> bool:
    return any(
        e.id == row.id and [*map(normalised_name, e.names)] == [normalised_name(text)] for e in rows
    )


def read_rows(held: ConceptCatalogue, text: str) -> tuple[list[ConceptRow], IgnoredContent]:
    """The rows of a spreadsheet that extends ``held``. Raises ``Invalid`` with the line."""
    table, rows = SHEET.find(text), dict[str, tuple[str, ConceptRow]]()
    for where, cells in ((each.where, each) for each in table.rows):
        try:
            row = row_of(cells | {"code": cells["code"].upper(), "kind": cells["kind"].lower()})
        except ValueError as column:
            raise invalid_cell_error(where, str(column), cells[str(column)]) from None
        if rows.setdefault(row.id, (where, row))[1] != row:
            raise invalid_cell_error(where, "id", row.id)
    if not rows:
        raise Invalid(say("the table has no rows"))
    _check_rows(held, rows)
    return [row for _, row in rows.values()], table.left_out


def _check_rows(held: ConceptCatalogue, rows: Mapping[str, tuple[str, ConceptRow]]) -> None:
    whole = held.extended(row for _, row in rows.values())
    notified = {
        (e.code, e.notify)
        for e in whole.of(*PROBLEM_KINDS)
        if e.code and e.id not in whole.defaults
    }
    for where, row in rows.values():
        for fault in _faults(whole, row):
            raise invalid_cell_error(where, *fault)
        now = whole.rows[row.id]
        if (row.code or row.notify) and (now.code, not now.notify) in notified:
            raise invalid_cell_error(
                where, "code", now.code
            )  # signals go by the code, and would take both
        for name in (each for each in row.every_name if _is_taken(whole, row, each)):
            raise Invalid(
                say("{0}: {1} is already the name of another catalogue entry", where, repr(name))
            )


def _faults(whole: ConceptCatalogue, row: ConceptRow) -> Iterator[tuple[str, str]]:
    """Wrong columns with their cells. A starter row keeps its code: records count by it."""
    shipped = _as_shipped(row)
    code = row.code or whole.rows.get(row.id, row).code
    is_icd = system_of(code) == ICD_10
    if row.kind not in KINDS or row.kind != whole.rows.get(row.id, row).kind:
        yield "kind", row.kind
    if row.code and (row.code != shipped.code or not system_of(code)):
        yield "code", row.code
    if (row.notify or (row.code and row.kind == "illness")) and not is_icd:
        yield "code", code
    # The limits of the medicine checks are for a starter test, in its first unit.
    if row.units and shipped.units and row.units[0] != shipped.units[0]:
        yield "units", row.units[0]
    for each in (row.code, *row.also):
        other = shipped_catalogue().by_code(each)
        if other and other.kind == "test" and other.id != row.id:
            yield "code", each
    if row.id not in whole.rows:
        yield "en", ""
    if not row.source:
        yield "source", ""
    yield from (("also", each) for each in row.also if not system_of(each))
    yield from (("about", each) for each in row.about if each.startswith("-"))
    yield from (("results", e) for e in row.results if whole.rows.get(e, row).kind != "result")
    yield from (("units", each) for each in row.units[:1] if "=" in each)


def _as_shipped(row: ConceptRow) -> ConceptRow:
    """The starter row that fixes a row's code and unit, or else the row itself."""
    return (
        row if row.id in shipped_catalogue().defaults else shipped_catalogue().rows.get(row.id, row)
    )


def _is_taken(catalogue: ConceptCatalogue, row: ConceptRow, name: str) -> bool:
    kinds = next((each for each in (PROBLEM_KINDS, TEST_KINDS) if row.kind in each), (row.kind,))
    return any(each.id != row.id for each in catalogue.called(name, kinds))


def _definitions(rows: Sequence[ConceptRow]) -> list[rules.CatalogueDefine]:
    return in_transactions(lambda part: rules.CatalogueDefine(rows=part), rows, rules.ROWS_MAX)
