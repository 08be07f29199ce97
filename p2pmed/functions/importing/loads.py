"""One load of a file, and what a device remembers: its loads and its confirmed layouts.

An operation reads its file with the ``Run`` that ``begin`` gives, and writes inside
``run.writing``. A preview is the same operation, stopped at that point.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager
from copy import copy
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias, cast

import msgspec

from p2pmed.errors import Conflict
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.choices import ImportChoices, Summary, fingerprint
from p2pmed.functions.local import LocalTable
from p2pmed.functions.parameters import Says
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.kinds.tables import NewestWinsRow, Table
from p2pmed.request import current_request
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.functions.importing.loading_desk import LoadingDesk

Choose: TypeAlias = Annotated[
    OneOrMore[str],
    Says(
        option="choose",
        metavar="KEY=ANSWER",
        help="how to read a column or a word: KEY=ANSWER, such as 3=skip or Date/order=day-first",
    ),
]


class LayoutRow(NewestWinsRow):
    """A layout that a county has published."""

    name: str
    answers: tuple[tuple[str, str], ...]


PUBLISHED: Final = Table("import_layout", LayoutRow, b"IL")
"""Key: the fingerprint of a head."""
LAYOUTS: Final = LocalTable(b"import.layout.", "never")
LOADS: Final = LocalTable(b"import.load.", "patient")
UNDO: Final = LocalTable(b"import.undo.", "patient")
SHARED_BYTES: Final = 8


class Load(Redacted, kw_only=True):
    """A file that was loaded on this device."""

    id: str
    kind: str
    at_ms: int
    summary: Summary
    source: str
    patient: bytes
    file: str
    reading: str
    head: str
    state: str = "interrupted"
    """Or ``loaded``, or ``taken-back``."""

    def undo(self, desk: Desk) -> bytes:
        """What its function gave to ``Run.writing``, to take it back with."""
        return UNDO.get(desk.disk, self.patient + self.id.encode()) or b""

    async def store(self, desk: LoadingDesk, state: str) -> None:
        """Durable on return."""
        raw = msgspec.json.encode(replace(self, state=state))
        LOADS.put(desk.disk, self.patient + self.id.encode(), raw)
        await desk.flush()


def loads_at(desk: LoadingDesk, patient: bytes = b"") -> list[Load]:
    """All, or one patient's; the newest first."""
    found = (msgspec.json.decode(raw, type=Load) for _, raw in LOADS.rows(desk.disk, patient))
    return sorted(found, key=lambda each: -each.at_ms)


def later_loads(desk: Desk, load: Load) -> list[Load]:
    """Those of the same patient or thermometer that still stand; the newest first."""
    same = (
        e
        for e in loads_at(cast("LoadingDesk", desk))
        if (e.kind, e.source) == (load.kind, load.source)
    )
    return [each for each in same if each.at_ms > load.at_ms and each.state != "taken-back"]


def shared(names: Iterable[bytes]) -> bytes:
    """The ``undo`` of a file that also has these records or patients, which were here before."""
    return b"".join(each[:SHARED_BYTES] for each in names)


def going_with(
    desk: LoadingDesk, load: Load, brought: Callable[[str], Iterable[bytes]]
) -> list[bytes]:
    """What no standing file has once ``load`` is gone. ``brought`` gives what a load has added."""
    found, kept = list[bytes](), set[bytes]()
    for each in (e for e in loads_at(desk, load.patient) if e.kind == load.kind):
        if each.id == load.id or each.state == "taken-back":
            found += brought(each.id)
        elif raw := each.undo(desk):
            kept.update(raw[at : at + SHARED_BYTES] for at in range(0, len(raw), SHARED_BYTES))
    return [each for each in found if each[:SHARED_BYTES] not in kept]


def layouts_at(desk: LoadingDesk) -> dict[str, tuple[str, dict[str, str]]]:
    """The published layouts, with this device's own answers laid over them."""
    found = {key.decode(): (e.name, dict(e.answers)) for key, e in PUBLISHED.scan(desk.state())}
    for key, raw in LAYOUTS.rows(desk.disk):
        name, answers = found.get(key.decode(), (say("confirmed here before"), {}))
        found[key.decode()] = name, answers | msgspec.json.decode(raw)
    return found


class Previewed(Exception):
    """Ends an operation before its first write."""


class Run:
    """One preview or load of a file, on a device."""

    def __init__(self, desk: LoadingDesk, kind: str, text: str, chosen: Iterable[str]) -> None:
        self.choices = ImportChoices(chosen)
        self._desk, self.kind, self._file = desk, kind, fingerprint(kind, text.strip())
        self.choices.layouts = layouts_at(desk)
        self.writes, self.id = True, desk.entropy.token(16).hex()
        self.has_begun = False
        """Whether the table has passed, so that a later refusal is not about its cells."""
        self.summary: Summary | None = None
        self.report: Callable[[int, int, str], None] = lambda *_: None
        self._earlier: Load | None = None
        self._reading, self._is_rehearsal = "", False

    @property
    def file(self) -> str:
        """The fingerprint of the file as it came."""
        return self._file

    def rehearsal(self) -> Run:
        """A copy that ends before its first write, and whose questions nobody sees."""
        run = copy(self)
        run.choices = choices = copy(self.choices)
        choices.made, choices.left_out = dict(choices.made), []
        run.writes, run.report, run._is_rehearsal = False, lambda *_: None, True
        return run

    def standing(self) -> list[Load]:
        """The loads of this device that were not taken back."""
        return [each for each in loads_at(self._desk) if each.state != "taken-back"]

    def identify(self, reading: object = None) -> None:
        """Continue the load of the same file, if one stands and its ``reading`` was the same."""
        same = self._file, fingerprint(self.choices.source)
        earlier = [each for each in self.standing() if (each.file, each.source) == same]
        if earlier or self.writes:
            self._reading = fingerprint(reading)
        for each in earlier:
            if each.reading != self._reading:
                raise Conflict(
                    "this file is loaded already, and was read in another way",
                    hint=take_back_first(each.id),
                )
            self._earlier, self.id = each, each.id

    def resumes(self) -> bool:
        """Continue an interrupted load of the same file; whether there is one."""
        same = self._file, fingerprint(self.choices.source), "interrupted"
        for each in (e for e in self.standing() if (e.file, e.source, e.state) == same):
            self._earlier, self.id = each, each.id
            return True
        return False

    @asynccontextmanager
    async def writing(
        self, *, patient: bytes = b"", undo: bytes = b"", lines: int = 0
    ) -> AsyncIterator[None]:
        """The load is on the disk before its first write, so half of one can be taken back."""
        if self._is_rehearsal:
            raise Previewed
        if self.choices.is_shown and self.summary and not _has_lines(self.summary):
            question = say("no line of this file would be loaded: go on all the same?")
            self.choices.ask("/empty", question, ("yes",), holds_for="file")
            self.choices.settle()
        self.summary = self.summary or Summary(lines=lines)
        self.has_begun = True
        self.choices.must_all_be_used()
        if not self.writes:
            raise Previewed
        desk, kept = (
            self._desk,
            Summary(lines=self.summary.lines),
        )  # this row is not encrypted
        if self.kind != "register":
            into = self.summary.into if self.kind == "logger" else ""
            kept = replace(kept, first=self.summary.first, last=self.summary.last, into=into)
        load = self._earlier or Load(
            id=self.id,
            kind=self.kind,
            at_ms=max([desk.now_ms(), *(each.at_ms + 1 for each in loads_at(desk))]),
            summary=kept,
            source=fingerprint(self.choices.source),
            patient=patient,
            file=self._file,
            reading=self._reading,
            head=self.choices.head,
        )
        for head, answers in self.choices.learnt.items() if self.choices.is_shown else ():
            before = msgspec.json.decode(LAYOUTS.get(desk.disk, head.encode()) or b"{}")
            # What a county says is not copied, so that its correction counts here too.
            row = PUBLISHED.get(desk.state(), head.encode())
            own = {
                k: e for k, e in (before | answers).items() if not row or (k, e) not in row.answers
            }
            LAYOUTS.put(desk.disk, head.encode(), msgspec.json.encode(own))
        UNDO.put(desk.disk, patient + load.id.encode(), undo)
        await load.store(desk, "interrupted")
        yield
        await load.store(desk, "loaded")


def _has_lines(summary: Summary) -> bool:
    return summary.lines > summary.sums.get("refused", 0)


def running_load() -> Run | None:
    """The table that the current request previews or loads."""
    run: Run | None = current_request().load
    return run


def begin(desk: Desk, kind: str, text: str, chosen: Iterable[str]) -> Run:
    """The run of an operation that loads ``text``."""
    return running_load() or Run(cast("LoadingDesk", desk), kind, text, chosen)


def take_back_first(load: str) -> str:
    """The hint of a refusal that an earlier load causes."""
    return say("take back the load {0} first", load[:8])


def last_written(desk: Desk) -> Receipt:
    """The receipt of this device's newest transaction."""
    here = cast("LoadingDesk", desk)
    end = here.logs.next_seq(here.own_log)
    [last] = here.logs.entries(here.own_log, end - 1, end)
    return desk.receipt(last.id)
