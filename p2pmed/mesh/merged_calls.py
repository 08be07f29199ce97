"""Let a county follow the order that a merge gave to the calls of a village's machines.

A county anchors each ledger by itself. Where a village's block imports another ledger, the county
runs that ledger's calls again at that point, as the village did. ``spec/machines.md``, section 8.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Final, cast

from p2pmed.kinds.registry import Registry
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import BlockContext, Readable, View
from p2pmed.ledger.tombstones import without_lost
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh import nested_imports
from p2pmed.values import replace
from p2pmed.wire.codec import NonNegativeInt, Wire

if TYPE_CHECKING:
    from p2pmed.mesh.county import Villages
    from p2pmed.mesh.ledger_merge import MeshImport

SINCE: Final = 8
_IMPORT: Final = "mesh.import"
_CALLS: Final = (".calls.group", ".calls.answered", ".calls.first")


class _Height(Wire):
    height: NonNegativeInt


class _Imported(Wire):
    done: NonNegativeInt
    """Up to where the calls were run again."""
    height: NonNegativeInt


_LAST: Final = Table("last_calls", _Height, b"lC")
"""Key: ledger (32). Its last anchored block with calls or an import."""
_IMPORTED: Final = Table("imported_calls", _Imported, b"iC")
"""Key: imported ledger (32) + importing ledger (32)."""


class MergedCalls:
    """Part of a county's state machine; it does nothing unless the rules have machines."""

    def __init__(
        self,
        registry: Registry,
        villages: Villages,
        run: Callable[[Entry, View, BlockContext], object],
    ) -> None:
        self._registry, self._villages, self._run = registry, villages, run
        self._kinds = {name for name in registry.skippable if name.endswith(_CALLS)}
        self._is_on = bool(self._kinds) and registry.edition >= SINCE

    def line(self, ledger: bytes) -> tuple[bytes, ...]:
        """For ``BlockContext.line``."""
        return self._villages.line(ledger) if self._is_on else ()

    def follow(self, entry: Entry, view: View, context: BlockContext) -> None:
        """After an entry of an anchored block: note calls, and run those that it imports."""
        announced = self._import(entry, context.ledger)
        if announced or (self._is_on and entry.kind in self._kinds):
            _LAST.put(view, _Height(context.height), context.ledger)
        if announced:
            self._take_in(announced, view, context)

    def catch_up(self, view: View, context: BlockContext, start: int) -> None:
        """After an anchor from ``start``: run its calls for ledgers that have imported them."""
        ledger = context.ledger
        for key, _ in list(_IMPORTED.scan(view, ledger)) if self._is_on else ():
            self._run_again(ledger, start, view, replace(context, line=self.line(key[-32:])))

    def lacking(
        self,
        entries: Iterable[Entry],
        ledger: bytes,
        state: Readable,
        within: tuple[bytes, ...] = (),
    ) -> Iterator[tuple[bytes, int]]:
        """The blocks, by ledger and height, that these entries import and that are not here."""
        for announced in filter(None, (self._import(each, ledger) for each in entries)):
            if announced.ledger in within:
                continue
            held, end = announced.start, min(announced.height, _last(state, announced.ledger))
            for block in self._villages.blocks(announced.ledger, announced.start, end):
                if without_lost(state, block.entries) is None:
                    break
                held = block.height
                yield from self.lacking(block.entries, announced.ledger, state, (*within, ledger))
            if held < end:
                yield announced.ledger, held + 1

    def _import(self, entry: Entry, ledger: bytes) -> MeshImport | None:
        body = self._registry.body(entry) if self._is_on and entry.kind == _IMPORT else None
        announced = cast("MeshImport | None", body)
        return announced if announced and announced.into == ledger != announced.ledger else None

    def _take_in(self, announced: MeshImport, view: View, context: BlockContext) -> None:
        into = context.line[0]
        row = _IMPORTED.get(view, announced.ledger, into) or _Imported(0, 0)
        if self._registry.edition >= nested_imports.SINCE:
            done = announced.height if announced.ledger in context.line else row.height
            nested_imports.note_nested(view, context, announced.ledger, announced.height, done)
        if (
            announced.ledger not in context.line
            and announced.start <= row.height < announced.height
        ):
            _IMPORTED.put(view, _Imported(row.done, announced.height), announced.ledger, into)
            self._run_again(announced.ledger, announced.start, view, context)

    def _run_again(self, ledger: bytes, start: int, view: View, context: BlockContext) -> None:
        row = _IMPORTED.get(view, ledger, context.line[0])
        assert row is not None
        start, end = max(start, row.done), min(row.height, _last(view, ledger))
        if start >= end:
            return
        _IMPORTED.put(view, _Imported(end, row.height), ledger, context.line[0])
        context = replace(context, imported=(*context.imported, self._villages.line(ledger)))
        for block in self._villages.blocks(ledger, start, end):
            there = replace(context, ledger=ledger, height=block.height, time_ms=block.time_ms)
            for entry in without_lost(view, block.entries) or ():
                if announced := self._import(entry, ledger):
                    self._take_in(announced, view, there)
                elif entry.kind in self._kinds and entry.envelope.ledger == ledger:
                    self._run(entry, view, there)


def imports_into(state: Readable, ledger: bytes) -> list[tuple[bytes, int]]:
    """The ledgers that ``ledger`` has imported in its anchored blocks, and up to which heights."""
    return [(key[:32], row.height) for key, row in _IMPORTED.scan(state) if key[32:] == ledger]


def _last(state: Readable, ledger: bytes) -> int:
    row = _LAST.get(state, ledger)
    return row.height if row else 0
