"""Each hour: write what patients got on earlier days, which waited so that it tells of nobody.

It loads ``node.medicines`` only when loose goods wait (``lots/stock_deductions.py``), or a name
needs its code.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import P2pmedError
from p2pmed.functions.desk import Desk
from p2pmed.ledger.author_log import logs_beside
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.medical.record.access.shared_rows import send_rows
from p2pmed.medical.supply import stockbook
from p2pmed.medical.supply.drugs import devices_sharing_shelf, full_months, lots_on
from p2pmed.medical.supply.shops import is_shop, store_place
from p2pmed.medical.supply.stockbook import (
    BACK,
    UNBOOKED,
    StockUndo,
    counted_items,
    first_days,
    has_timed_counts,
    notify_new_readers,
    read_notes,
    repeated_bookings,
    rest_entries,
    settlements,
    unbooked_moves,
)

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.context import MedicinesContext

BOOK_S: Final = 3_600
REGAIN_S: Final = 600
"""A restored home first hears from its neighbours what it booked after the backup."""
REPEATED_DAYS: Final = 366
NOTES_S: Final = 0.5


async def keep(node: MedicinesContext) -> None:
    """Background task: enter medicines given on earlier days in the stock book."""
    desk = node.desk
    own = logs_beside(desk.own_log)
    if any(author_log.key not in own for author_log in desk.logs.of_author(desk.key)):
        await asyncio.sleep(REGAIN_S)
    while True:
        with suppress(P2pmedError):  # a full disk, say: it waits for the next round
            await book_earlier_days(node)
        await asyncio.sleep(BOOK_S)


async def follow_notes(node: MedicinesContext) -> None:
    """Background task: keep the shelf up to date with the clinic's other computers."""
    desk, done = node.desk, None
    async for _ in desk.changes.rounds(NOTES_S):
        stored = desk.logs, desk.logs.grown, desk.logs.revisions, desk.order_marks()
        if (now := (stored, node.sessions.unlocked, node.sessions._number)) == done:
            continue  # a node at rest takes steps too, as when it checks its disk
        with suppress(P2pmedError):  # it was locked meanwhile, say
            await read_notes(node)
            await notify_new_readers(node)
            await send_rows(node)  # a note may have put a count in doubt
            done = now


async def settle(node: MedicinesContext, only: str = "") -> None:
    """Correct the public book: dispensings that it has twice, vials' rests, and counts.

    ``only`` names one item.
    """
    desk = node.desk
    if not (has_timed_counts(desk) and node.sessions.unlocked):  # locked, it lacks the notes
        return
    for entry in repeated_bookings(desk, desk.days.this_day() - REPEATED_DAYS, only):
        await desk.submit(StockUndo(moved=entry, reason="mistake"))
    for entries in [*rest_entries(desk, [*unbooked_moves(desk, only)], only)]:
        await desk.submit_all(entries)
    for item, lots in counted_items(desk, only).items():
        await desk.give_way()
        await node.catch_up()
        await read_notes(node)
        if bodies := [*settlements(desk, lots, unbooked_moves(desk, item))]:
            await desk.submit_all(bodies)


async def book_earlier_days(node: MedicinesContext) -> None:
    """Write the loose goods and packs that patients got before today."""
    await node.catch_up()
    desk = node.desk
    await read_notes(node)
    begun = desk.days.begins_ms(day := desk.days.this_day())
    if UNBOOKED.first(desk.disk, 1) or BACK.first(desk.disk, 1):
        await node.medicines.loose.book(before=day)
        await node.medicines.loose.catch_up()
    await desk.held_back.release(lambda entry: entry.envelope.wall < begun)
    desk.held_back.forget_written()
    await node.erasure.release_erased()
    await note_undeducted(node)
    await settle(node)


async def book_all(node: MedicinesContext) -> int:
    """Write all loose goods and packs that wait, today's too; returns how many."""
    await read_notes(node)
    await node.medicines.loose.catch_up()
    await note_undeducted(node)
    booked = await node.medicines.loose.book() + await node.desk.held_back.release()
    await settle(node)
    return booked


def keeps_stock(desk: Desk) -> bool:
    """Whether this place keeps a stock book, of loose goods or of packs."""
    # A shop's book begins when the clinic sends it goods: it may sell before anybody presses.
    if first_days(desk, store_place(desk), shelved=not is_shop(desk.state(), desk.key)):
        return True
    return any(lots_on(desk, devices_sharing_shelf(desk.state(), desk.key)))


async def note_undeducted(node: MedicinesContext, days: tuple[int, int] | None = None) -> None:
    """Copy into the stock book what the records say was given without lowering it: from the
    first to the last of ``days``, or else in the months by which an order is judged.

    On a locked node the rows stay as they are.
    """
    if not node.sessions.unlocked or (days is None and not keeps_stock(node.desk)):
        return
    today = node.desk.days.this_day()
    first, last = days or (full_months(today)[0], today)
    with suppress(P2pmedError), skipping_unreachable():
        given, is_complete = await node.hooks.undeducted(first, last)
        codes = {name: node.medicines.code_of(name) for name in {name for _, name in given}}
        times = Counter((day, codes[name]) for day, name in given)
        stockbook.copy_recorded(node.desk, first, last, times, is_complete=is_complete)
