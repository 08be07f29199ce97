"""What changes a view of timelines or charts, though it is not written under the pseudonym.

A prescription, a pack or a booking stands under a name that the patient's keys give. Writers take
the first free one, so a few of each kind are noted, and lead to the patient when an entry comes.
Rows that follow from a chart also hold only for some days.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING, Final

from p2pmed.medical.record.access.medicine_names import entries_under_names, naming_keys
from p2pmed.medical.record.named_things import UnlinkableNameUse, next_unlinkable_names

if TYPE_CHECKING:
    from p2pmed.medical.access_context import Viewed
    from p2pmed.medical.runtime.views.store import Store

SCHEMA: Final = (
    """CREATE TABLE IF NOT EXISTS watched (name BLOB, patient BLOB, PRIMARY KEY (name, patient))
        WITHOUT ROWID""",
    "CREATE INDEX IF NOT EXISTS watched_patient ON watched (patient)",
    """CREATE TABLE IF NOT EXISTS holding (patient BLOB, view TEXT, since INT, until INT,
        PRIMARY KEY (patient, view)) WITHOUT ROWID""",
    "CREATE INDEX IF NOT EXISTS holding_since ON holding (since)",
    "CREATE INDEX IF NOT EXISTS holding_until ON holding (until)",
)
"""``holding``: the days for which a patient's rows were made, from ``since`` up to ``until``."""
FREE_NAMES: Final = 3
"""Beyond the last one that was used: the entries of two laptops may come in any order."""
_IN_NO_TIMELINE: Final = (UnlinkableNameUse.CLAIM, UnlinkableNameUse.DISPUTE)


class ChartSources:
    """The two tables of ``SCHEMA``."""

    def __init__(self, node: Viewed, store: Store) -> None:
        self._node, self._store = node, store

    def is_watched(self, patient: bytes) -> bool:
        """Whether a patient's names are noted."""
        return bool(self._store.one("SELECT 1 FROM watched WHERE patient = ?", patient))

    def watch_names(self, patient: bytes, *, again: bool = False) -> bool:
        """Note a patient's names, unless that was done; whether a new one is in use already."""
        if not again and self.is_watched(patient):
            return False
        add, is_missed = "INSERT OR IGNORE INTO watched VALUES (?, ?)", False
        for name, is_used in self._names(patient):
            is_missed |= bool(self._store.sql.execute(add, (name, patient)).rowcount) and is_used
        return is_missed

    def _names(self, patient: bytes) -> Iterator[tuple[bytes, bool]]:
        for use, key in naming_keys(self._node, patient):
            if use not in _IN_NO_TIMELINE:
                found = [
                    *entries_under_names(
                        self._node, key, patient, partial(next_unlinkable_names, use)
                    )
                ]
                used = max((at for at, (_, entries) in enumerate(found, 1) if entries), default=0)
                yield from ((name, bool(entries)) for name, entries in found[: used + FREE_NAMES])

    def owners(self, name: bytes) -> list[bytes]:
        """The patient for whom a name was noted, if there is one."""
        rows = self._store.sql.execute("SELECT patient FROM watched WHERE name = ?", (name,))
        return [patient for (patient,) in rows]

    def note_days(self, view: str, patient: bytes, since: int, until: int | None) -> None:
        """Note for which days a patient's rows hold."""
        row = patient, view, since, until
        self._store.sql.execute("INSERT OR REPLACE INTO holding VALUES (?, ?, ?, ?)", row)

    def take_outdated(self, today: int, most: int) -> list[bytes]:
        """Some patients whose rows do not hold today, as also after a wrong date; each once."""
        sql = """SELECT patient FROM holding WHERE until <= ?1
            UNION ALL SELECT patient FROM holding WHERE since > ?1 LIMIT ?2"""
        found = self._store.sql.execute(sql, (today, most)).fetchall()
        self._store.sql.executemany("DELETE FROM holding WHERE patient = ?", found)
        return [patient for (patient,) in found]

    def forget(self, patient: bytes) -> None:
        """Delete what was noted of a patient."""
        self._store.sql.execute("DELETE FROM watched WHERE patient = ?", (patient,))
        self._store.sql.execute("DELETE FROM holding WHERE patient = ?", (patient,))
