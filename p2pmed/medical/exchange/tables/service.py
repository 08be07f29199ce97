"""``node.tables``: preview, load and take back the file of any operation that reads a table.

Each needs the staff roles of that operation, and a token must allow it too.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import nullcontext, suppress
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias, TypedDict, Unpack

from p2pmed.aio.threads import in_thread
from p2pmed.aio.workbooks import table_file
from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid, NotFound, P2pmedError
from p2pmed.functions.answers import Written, plain
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.arguments import Arguments
from p2pmed.functions.function import DeclaredOperation, Parameter, Says, act
from p2pmed.functions.hooks import load as load_hook
from p2pmed.functions.importing.cells import lines_refused
from p2pmed.functions.importing.choices import is_open_question
from p2pmed.functions.importing.loads import Choose, Load, Previewed, Run, loads_at
from p2pmed.functions.importing.published_loads import Replaced, is_answered, written_by
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.saved_tables import (
    TABLE_BYTES_MAX,
    TableFile,
    json_or_sheet,
    loaded_as,
    read_as,
)
from p2pmed.functions.sheet_refusals import without_refused
from p2pmed.functions.table_files import Table
from p2pmed.functions.typed_lookups import find_by_id_prefix, validated_body
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.medical.catalogue.local_rows import ROWS_PREFIX
from p2pmed.medical.countries import country_of
from p2pmed.medical.exchange.tables import answers
from p2pmed.medical.exchange.tables.answers import TableLoad, TableLoads, TablePreview
from p2pmed.medical.exchange.tables.rules import TableLayout, TableWithdraw, withdrawals
from p2pmed.medical.supply.stockbook import LOT_PACKS, UndoResults, standing_entries
from p2pmed.request import changed_request
from p2pmed.sentences import say, say_code
from p2pmed.values import Moment
from p2pmed.wire.saved_text import without_mark

if TYPE_CHECKING:
    from p2pmed.medical.exchange.tables.context import TablesContext

OPERATIONS: Final = {
    "register": "roster.add",
    "statement": "payments.reconcile",
    "meter": "monitoring.upload",
    "logger": "cold.load",
}
"""These read their file with a ``Run``."""
REVERSED: Final = (*OPERATIONS, "stock.opening", "stock.delivery", "stock.stocktake", "fraud.load")
"""Their services have ``take_back``. A medicine that a stock table has added stays."""
READERS: Final = {
    "register": "p2pmed.medical.patient.roster.lines:read_sheets",
    "statement": "p2pmed.medical.insurance.payments.statement_tables:read_statement_table",
    "meter": "p2pmed.medical.care.monitoring.device_files:read_device_file",
    "logger": "p2pmed.medical.supply.coldchain.loggers:read_logger",
}
"""A county maps a sample with these: it may have no books, patient or thermometer for it."""
KINDS: Final = {operation: kind for kind, operation in OPERATIONS.items()}

KindName: TypeAlias = Annotated[
    str, Says(help="register, statement, meter, logger, or an operation such as price.publish")
]
File: TypeAlias = Annotated[
    str | bytes, Says(help="the spreadsheet to read", form="table", limit=TABLE_BYTES_MAX)
]
Encoding: TypeAlias = Annotated[
    str, Says(metavar="NAME", help="the table's encoding, such as GBK, if it was misread", limit=40)
]


class How(TypedDict, total=False):
    """How a file is read, and the other arguments of its operation."""

    choose: Choose
    given: Annotated[
        OneOrMore[str],
        Says(option="with", metavar="NAME=VALUE", help="such as currency=CNY, or sensor=fridge-1"),
    ]
    encoding: Encoding
    patient: Patient | None
    report: Annotated[Callable[[int, int, str], None] | None, Says(hidden=True)]
    on_page: Annotated[bool, Says(hidden=True)]
    """Word the answer for a page, whose work outlives its request."""


class Tables:
    """``node.tables``: look, choose, confirm, take back."""

    def __init__(self, node: TablesContext) -> None:
        self._node = node

    def kinds(self, of: str = "") -> dict[str, tuple[DeclaredOperation, Parameter, str]]:
        """By operation: its declaration, the argument that is the file, and its service's name.

        With ``of``, an operation, only its function is loaded and asked.
        """
        return {
            one.operation: (one, each, function.attribute)
            for function in self._node.offered()
            if of.partition(".")[0] in ("", function.name)
            for one in function.acts()
            for each in one.parameters
            if each.says.sheet or (each.is_document and one.operation in KINDS)
        }

    @act(
        ALL_STAFF,
        example="statement bank.csv",
        words=answers.previewed,
        good="ready",
        progress="report",
        reads_to="show",
    )
    async def preview(self, kind: KindName, file: File, **how: Unpack[How]) -> TablePreview:
        """Preview how a file would be read, and what is unclear in it. Nothing is saved."""
        read = await _decoded(file, how.get("encoding"))
        run, fault, ready = self._run(kind, read.text, how, writes=False), "", False
        try:
            await self._call(run, read.text, how)
        except Previewed:
            ready = True
        except INPUT_ERRORS as error:
            fault = "" if is_open_question(error) else error.with_hint
        return TablePreview(
            top=tuple(run.choices.top),
            layout=run.choices.layout,
            choices=tuple(run.choices.made.values()),
            labels=dict(run.choices.labels),
            summary=run.summary,
            left_out=tuple(
                sorted(run.choices.left_out, key=lambda each: (len(each.line), each.line))
            ),
            fault=fault,
            ready=ready,
            absent=run.choices.absent,
            results=run.choices.results,
            places=run.choices.places,
            encoding=read.encoding,
            read_as=read_as(read) or (read.encoding and say("read as {0}", read.encoding)),
        )

    @act(
        ALL_STAFF,
        example="statement bank.csv",
        words=answers.listed,
        progress="report",
        does="Save",
        reads_to="show",
    )
    async def load(self, kind: KindName, file: File, **how: Unpack[How]) -> TableLoad:
        """Load a file as its preview shows it, and remember what its columns mean."""
        read = await _decoded(file, how.get("encoding"))
        run = self._run(kind, read.text, how, writes=True)
        answer = await self._call(run, read.text, how)
        reported = self._kind(kind)[0].lines(answer) if answer else []
        # A call sends a file's bytes; a command decodes them itself.
        option = "encoding=" if isinstance(file, bytes) else "--encoding"
        said = "" if how.get("on_page") else loaded_as(read, option)
        reported = [*filter(None, [said]), *reported]
        return _shown(self._find(run.id), told=(*reported,), answer=answer, encoding=read.encoding)

    @act(ALL_STAFF, name="list", words=answers.listed)
    def loads(self, *, patient: Patient | None = None) -> TableLoads:
        """List the files that were loaded on this device."""
        found = []
        for each in loads_at(self._node.desk, patient or b""):
            with suppress(Denied):
                self._require(OPERATIONS.get(each.kind, each.kind))
                found.append(_shown(each))
        return TableLoads(tuple(found))

    @act(ALL_STAFF, example="3f2a", words=answers.listed, does="Undo", turn=TurnMode.NONE)
    async def undo(
        self, load: Annotated[str, Says(help="its reference number: `tables list`")]
    ) -> TableLoad:
        """Undo the import of a file."""
        found = self._find(load)
        _, table, service = self._kind(found.kind)
        hint = sheet.too_late if (sheet := table.says.sheet) else ""
        if sheet and sheet.loaded_by != found.kind:
            raise Conflict("what was sent or only tried cannot be taken back", hint=hint)
        if found.state == "taken-back":
            raise Conflict("this load is taken back already")
        await self._node.catch_up()
        written = written_by(self._node.desk, found)
        if is_answered(self._node.state(), written):
            raise Conflict("this is signed or answered already", hint=hint)
        if found.kind in REVERSED:
            reported = await self._node.service(service).take_back(found)
            await self._node.desk.submit_all([*_answers_withdrawn(written)])
        elif bodies := [body for each in written.items() for body in withdrawals(*each)]:
            for each in await self._node.desk.submit_all(bodies):
                if not each.verdict.applied:
                    raise Conflict(each.meaning)
            reported = [say("Lines undone: {0}", found.summary.lines)]
        else:  # it was interrupted before its first row
            reported = [say("Lines undone: {0}", 0)]
        await found.store(self._node.desk, "taken-back")
        return _shown(self._find(load), told=tuple(reported))

    def undo_warnings(self, load: str) -> tuple[str, ...]:
        """Tell what ``undo`` would do to the stock, if its goods were counted or used since."""
        desk = self._node.desk
        result = UndoResults(desk).of_entries(standing_entries(desk, self._find(load)))
        return result.lines if result.counted or result.is_short else ()

    @act(ADMIN_ROLES, example='statement bank.csv "Farmers Bank"')
    async def publish(
        self,
        kind: KindName,
        file: File,
        name: Annotated[
            str,
            Says(
                help="a name for this file format, such as the bank's", limit=60, seen_by="members"
            ),
        ],
        *,
        choose: Choose = (),
    ) -> Written:
        """Publish for all clinics how files like this one are read. No cell of it is published."""
        text = (await _decoded(file, "")).text
        run = Run(self._node.desk, kind, text, choose)
        run.choices.is_shown = run.choices.is_sample = True
        sheet = None if kind in READERS else self._kind(kind)[1].says.sheet
        read = sheet.mapped if sheet else load_hook(READERS[KINDS.get(kind, kind)])
        await self._node.desk.by_size(len(text), lambda: read(text, choices=run.choices))
        known = tuple(sorted(run.choices.learnt.get(run.choices.head, {}).items()))
        return Written(
            receipt=await self._node.submit(
                validated_body(lambda: TableLayout(run.choices.head, name, known))
            )
        )

    def _kind(self, kind: str) -> tuple[DeclaredOperation, Parameter, str]:
        operation = OPERATIONS.get(kind, kind)
        if (found := self.kinds(operation).get(operation)) is None:
            hint = say("one of {0}", ", ".join(KINDS.get(each, each) for each in self.kinds()))
            raise NotFound(say("{0}: no such choice", "kind"), hint=hint)
        self._require(found[0].operation)
        return found

    def _require(self, operation: str) -> None:
        self._node.desk.require(operation)
        self._node.tokens.require(operation)

    def _find(self, digits: str) -> Load:
        known = {bytes.fromhex(each.id): each for each in loads_at(self._node.desk)}
        return known[find_by_id_prefix(known, digits, "load", "see `p2pmed tables list`")]

    def _run(self, kind: str, file: str, how: How, *, writes: bool) -> Run:
        if (sheet := self._kind(kind)[1].says.sheet) and sheet.must_be_allowed:
            sheet.must_be_allowed(self._node.desk)
        run = Run(self._node.desk, KINDS.get(kind, kind), file, how.get("choose") or ())
        run.choices.is_shown, run.writes, run.report = True, writes, how.get("report") or run.report
        run.choices.is_on_page = how.get("on_page", False)
        run.choices.is_preview = not writes
        if currency := country_of(self._node.desk).currency:
            run.choices.defaults = {"currency": currency}
        return run

    async def _call(self, run: Run, file: str, how: How) -> dict[str, Any]:
        (operation, table, service), desk = self._kind(run.kind), self._node.desk
        values = _values(operation, how)

        async def call() -> dict[str, Any]:
            requested = self._node.service(service), desk, Arguments(values, local=False)
            with (
                changed_request(call=None) if run.writes else nullcontext()
            ):  # its own hooks and flush
                answer: dict[str, Any] = plain(await operation.call(*requested))
            if not operation.is_good(answer):
                raise Conflict(operation.lines(answer)[0])
            return answer

        async def load(text: str, run: Run = run) -> dict[str, Any]:
            values[table.name] = json_or_sheet(text, "table") if sheet and is_json else text
            if sheet is None or (sheet.loaded_by == run.kind and (run.writes or not sheet.check)):
                with changed_request(load=run):
                    return await call()
            value = await table.take(desk, Arguments(values), {})
            if (check := sheet.check) is not None:
                await desk.reading(text, lambda there: check(there, value))
            async with run.writing():
                return await call()

        sheet = table.says.sheet.at(desk) if table.says.sheet else None
        is_json = table.says.form == "json"
        if sheet:
            run.resumes()
        if sheet is None or (is_json and file.lstrip().startswith(("{", "["))):
            return await load(file)
        found = await desk.by_size(len(file), sheet.map, file, run.choices)

        async def rehearse(changed: Table) -> P2pmedError | None:
            text, _ = await desk.by_size(len(file), sheet.written, changed)
            try:
                with suppress(Previewed):
                    await load(text, run.rehearsal())
            except INPUT_ERRORS as refused:
                return refused
            return None

        others = {each.name for each in operation.parameters} - {table.name}
        while True:  # each round leaves cells or lines out, before anything is written
            text, run.summary = await desk.by_size(len(file), sheet.written, found)
            if not found.rows:
                async with run.writing():  # it asks whether that is meant
                    return {}
            try:
                return _with_skipped(await load(text), found)
            except INPUT_ERRORS as refused:
                if is_open_question(refused) or run.has_begun:
                    raise
                if refused.field in others and not lines_refused(refused):
                    raise
                found = await without_refused(found, refused, rehearse)


async def _decoded(file: str | bytes, encoding: str | None) -> TableFile:
    """A command or a page has decoded its file already, and says in which ``encoding``."""
    if isinstance(file, str):
        return TableFile(without_mark(file), encoding or "")
    if not isinstance(file, bytes) or len(file) > TABLE_BYTES_MAX:
        raise Invalid(
            say("{0}: a text of at most {1} characters is needed", "file", TABLE_BYTES_MAX)
        )
    return await in_thread(table_file, file, say_code("file"), encoding or "")


def _answers_withdrawn(written: dict[bytes, Replaced]) -> Iterator[TableWithdraw]:
    """What a person said of a stock table's lines may be why it is taken back."""
    tables = ROWS_PREFIX, LOT_PACKS.key()
    for entry, replaced in written.items():
        yield from withdrawals(entry, (e for e in replaced if e[0].startswith(tables)))


def _with_skipped(answer: dict[str, Any], found: Table) -> dict[str, Any]:
    """Name the file's skipped columns, which the operation never saw. A page's preview did."""
    if isinstance(answer.get("left_out"), dict) and not found.is_on_page:
        answer["left_out"]["columns"] = list(found.left_out.columns)
    return answer


def _values(operation: DeclaredOperation, how: How) -> dict[str, Any]:
    """``NAME=VALUE`` as the operation's arguments."""
    known, patient = {each.name: each for each in operation.parameters}, how.get("patient")
    values: dict[str, Any] = {"patient": patient.hex()} if patient else {}
    for name, _, text in (each.partition("=") for each in how.get("given") or ()):
        if (one := known.get(name.replace("-", "_"))) is None:
            raise Invalid(say("no field {0}; there are {1}", repr(name), ", ".join(known)))
        if one.many:
            values.setdefault(one.name, []).append(text)
        elif one.type is bool:
            values[one.name] = {"yes": True, "no": False}.get(text, text)
        else:
            is_count = one.type is int and not one.says.find and text.isdecimal()
            values[one.name] = whole_number(text, name) if is_count else text
    return values


def _shown(load: Load, **more: Any) -> TableLoad:
    known: dict[str, Any] = {"kind": load.kind, "state": load.state, "summary": load.summary}
    return TableLoad(load=load.id, at=Moment(load.at_ms), **known, **more)
