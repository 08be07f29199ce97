"""Index the lots that patients got on prescriptions, as packs or during referrals, for recalls.

Prescriptions and packs name nobody. So the view also keeps the names that her keys give, and she
is read again when an entry comes under one of them. It is built only once a lot is recalled.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Final

from p2pmed.functions.views import Row, View
from p2pmed.medical.care.prescriptions import HAND_OVERS
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.medicine_names import entries_under_names, medicine_keys
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.implants import DEVICE_TYPES, implants_in
from p2pmed.medical.record.named_things import UnlinkableNameUse, next_unlinkable_names
from p2pmed.medical.supply.medicines import lots_in

if TYPE_CHECKING:
    from p2pmed.medical.care.messages.context import MessagesContext
    from p2pmed.medical.patient.timelines import TimelineItem

NAMES_AHEAD: Final = 4
"""Unused names that are watched. A writer takes the first that it knows to be free."""
ROWS_AT_ONCE: Final = 200


async def _fill(
    node: MessagesContext, patient: bytes, _: object, pause: Callable[[], Awaitable[None]]
) -> None:
    names = {each: _entries_under(node, each) for each in _names(node, patient)}
    wanted = {*_entries_under(node, patient), *(e for some in names.values() for e in some)}
    items = (
        await node.timelines.held_items(patient, only=wanted, purpose=Purpose.UPKEEP)
        if wanted
        else ()
    )
    rows = [(patient, each.id, *row) for each in items for row in _lots(node, each)]
    await pause()
    sql = node.views.connection(LOTS_APART)
    sql.execute("DELETE FROM apart_name WHERE patient = ?", (patient,))
    sql.execute("DELETE FROM apart_lot WHERE patient = ?", (patient,))
    counts = ((patient, name, len(entries)) for name, entries in names.items())
    sql.executemany("INSERT INTO apart_name VALUES (?, x'', '', ?, ?)", counts)
    sql.executemany("INSERT INTO apart_lot VALUES (?, ?, '', ?, ?, ?, ?, ?, ?)", rows)


LOTS_APART: Final = View(
    name="lots apart",
    tables={
        "apart_name": "name BLOB, entries INT",
        "apart_lot": "code TEXT, name TEXT, lot TEXT, serial TEXT, written INT, given_here INT",
    },
    indexes=("apart_name (name)", "apart_lot (code, lot)"),
    categories=(),
    fill=_fill,
)
"""``serial`` is null for a medicine."""


def _names(node: MessagesContext, patient: bytes) -> Iterator[bytes]:
    for key in medicine_keys(node, patient):
        for use in (UnlinkableNameUse.PRESCRIPTION, UnlinkableNameUse.PACK):
            found = [*entries_under_names(node, key, patient, partial(next_unlinkable_names, use))]
            used = max((at for at, (_, entries) in enumerate(found, 1) if entries), default=0)
            yield from (name for name, _ in found[: used + NAMES_AHEAD])


def _entries_under(node: MessagesContext, subject: bytes) -> list[bytes]:
    rows = node.views.query(HAND_OVERS, "SELECT key FROM hand_over WHERE subject = ?", (subject,))
    return [key for (key,) in rows]


def _lots(node: MessagesContext, item: TimelineItem) -> Iterator[Row]:
    is_wanted = item.kind in ("MedicationDispense", *DEVICE_TYPES)
    if not (is_wanted and item.resource) or item.retracted or item.superseded:
        return
    members, is_own = (
        parse_json(item.resource, "record"),
        clinic_of(node.desk).shares_place(item.author),
    )
    for each in lots_in(members):
        if not (is_own and each.is_pack):  # those are on the list of this shelf's packs
            yield each.code, each.name, each.lot, None, item.recorded_ms, is_own
    for implant in (each for each in implants_in([members]) if each.gtin):
        yield implant.gtin, implant.name, implant.lot, implant.serial, item.recorded_ms, is_own


class LotsApart:
    """Keeps the view ``LOTS_APART`` in step with the entries that name nobody."""

    def __init__(self, node: MessagesContext) -> None:
        self._node = node
        self._last: Row = 0, b""
        """Number and id of the last row of ``HAND_OVERS`` that was compared."""

    async def refresh(self, patience_s: float | None) -> int:
        """Read what is new; returns how many patients are still unread."""
        views = self._node.views
        await views.refresh(HAND_OVERS)
        # A patient who is being read has no names yet, so a new entry of hers would be passed.
        if unread := await views.refresh(LOTS_APART, patience_s=patience_s):
            return unread
        is_there = "SELECT 1 FROM hand_over WHERE rowid = ? AND key = ?"
        if not views.query(HAND_OVERS, is_there, self._last):  # that view was built again
            self._last = 0, b""
        new = "SELECT rowid, key, subject FROM hand_over WHERE rowid > ? ORDER BY rowid LIMIT ?"
        while rows := views.query(HAND_OVERS, new, (self._last[0], ROWS_AT_ONCE)):
            for subject in dict.fromkeys(row[2] for row in rows):
                self._compare(subject)
            self._last = rows[-1][:2]
            await self._node.desk.give_way()
        return await views.refresh(LOTS_APART, patience_s=patience_s)

    def owner_of(self, name: bytes) -> bytes:
        """The patient for whom a prescription's name stands; any other name stays as it is."""
        sql = "SELECT patient FROM apart_name WHERE name = ?"
        return next((e for (e,) in self._node.views.query(LOTS_APART, sql, (name,))), name)

    def _compare(self, name: bytes) -> None:
        views, sql = self._node.views, "SELECT patient, entries FROM apart_name WHERE name = ?"
        for patient, entries in views.query(LOTS_APART, sql, (name,)):
            if entries != len(_entries_under(self._node, name)):
                views.read_again(patient)
