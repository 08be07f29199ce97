"""Writes the transactions of a published table as one load, with the rows that they replace."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final, TypeAlias, cast

import msgspec

from p2pmed.errors import Conflict
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.choices import Summary
from p2pmed.functions.importing.loads import UNDO, Load, begin
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.sheet_tables import Sheet
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.kinds.fields import check_types
from p2pmed.kinds.published_tables import BY_PREFIX, OFFERS_BY_PREFIX
from p2pmed.kinds.tables import PREFIX_BYTES
from p2pmed.ledger.state import Layer, Readable
from p2pmed.values import Value, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.functions.importing.loading_desk import LoadingDesk

PART_BYTES: Final = 32_000
"""The most bytes of rows in one transaction, not counting its last row."""
Replaced: TypeAlias = list[tuple[bytes, bytes]]
"""Keys of the state, each with the row that counted before; empty if none did."""


class _Unpublished(Value):
    """The state without published rows, on which a transaction writes all of its own."""

    state: Readable

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        return iter(()) if prefix[:PREFIX_BYTES] in BY_PREFIX else self.state.scan(prefix)

    def get(self, key: bytes) -> bytes | None:
        return None if key[:PREFIX_BYTES] in BY_PREFIX else self.state.get(key)


def in_transactions[R: Wire, B: Wire](
    make: Callable[[tuple[R, ...]], B], rows: Sequence[R], rows_max: int
) -> list[B]:
    """Cut a table's rows into as many transactions as they need. Raises ``InvalidTransaction``.

    The first rows come last, so that of two rows with one key the first counts, as it does within
    a transaction.
    """
    bodies, first, size = list[B](), 0, 0
    for end, row in enumerate(rows, 1):
        size += len(codec.encode(row))
        if size > PART_BYTES or end in (first + rows_max, len(rows)):
            bodies.append(validated_body(partial(make, tuple(rows[first:end]))))
            first, size = end, 0
    return bodies[::-1]


async def write_table(
    desk: Desk, sheet: Sheet, bodies: Sequence[Wire], lines: int, *, warnings: Sequence[str] = ()
) -> Receipt:
    """Submit what a table's ``lines`` came to. A preview shows ``warnings``, and writes nothing."""
    run, here = begin(desk, sheet.loaded_by, "", ()), cast("LoadingDesk", desk)
    if warnings:
        summary = run.summary or Summary(lines=lines)
        run.summary = replace(summary, told=(*warnings, *summary.told))
    desk.must_know(bodies)
    check_types(bodies[0])
    await desk.catch_up()
    if not (verdict := here.held_back.rehearse(bodies[0], Layer(desk.state()))).applied:
        if run.choices.is_shown:
            raise Conflict(here.meaning(verdict.code))
        return (await desk.submit_all(bodies))[-1]  # its receipt tells the refusal
    replaced = [
        msgspec.msgpack.encode([*replaced_by(here, e)]) async for e in desk.paced(bodies, 1)
    ]
    async with run.writing(lines=lines):
        receipts = await here.submit_all(
            bodies, local=lambda at, entry: UNDO.row(run.id.encode() + entry, replaced[at])
        )
    return receipts[-1]


def replaced_by(desk: LoadingDesk, body: Wire) -> Iterator[tuple[bytes, bytes]]:
    """The published rows that ``body`` would write, each with the one that counts now."""
    state = desk.state()
    layer = Layer(_Unpublished(state))
    desk.held_back.rehearse(body, layer)
    for whole, raw in layer.writes.items():
        if whole[:PREFIX_BYTES] in OFFERS_BY_PREFIX:
            yield whole[:PREFIX_BYTES] + desk.key, b""
        elif raw and (table := BY_PREFIX.get(whole[:PREFIX_BYTES])):
            key = whole[PREFIX_BYTES:]
            held = table.get(state, key)
            before = {} if held is None else table.parts_of(key, held)
            for part in table.parts_of(key, table.read(raw)):
                yield table.key(part), codec.encode(before[part]) if part in before else b""


def written_by(desk: Desk, load: Load) -> dict[bytes, Replaced]:
    """The ids of a load's transactions, as far as it came, and what each replaced."""
    rows = UNDO.rows(desk.disk, load.id.encode())
    return {entry: msgspec.msgpack.decode(raw, type=Replaced) for entry, raw in rows if entry}


def is_answered(state: Readable, written: dict[bytes, Replaced]) -> bool:
    """Whether a load made an offer that somebody has signed or answered."""
    return any(
        offers.is_answered(state, entry)
        for entry, replaced in written.items()
        for key, _ in replaced
        if (offers := OFFERS_BY_PREFIX.get(key[:PREFIX_BYTES]))
    )
