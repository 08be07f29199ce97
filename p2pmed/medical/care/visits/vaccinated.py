"""An index of the patients with a newly recorded dose, and when it was recorded.

A vaccination session opens only their records, not those of other visitors or imported patients.

Rule of this file: it proposes, and the opened record decides. The disk does not show who was
vaccinated: each row is sealed, and holds all patients whose pseudonyms share their first byte.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.functions.calendars import EPOCH
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.visits import NEW_DOSE_DAYS
from p2pmed.medical.care.visits.day_key import PREFIX, DayKey
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

DOSES: Final = PREFIX + b"dos"
ROW_MAX: Final = 1_000
"""People in a row, the latest: 256,000 in all."""

Row = dict[bytes, int]
"""By patient, when the last new dose was written down."""


class Vaccinated:
    """The index; ``Agenda`` passes it every Immunization that it reads."""

    def __init__(self, node: Records, key: DayKey) -> None:
        self._node, self._key = node, key
        self._rows: dict[bytes, Row] | None = None

    def forget(self) -> None:
        """The session is over."""
        self._rows = None

    def since(self, since_ms: int) -> list[bytes]:
        """The patients with a dose recorded since then."""
        rows = self._all().values()
        return [patient for row in rows for patient, told in row.items() if told >= since_ms]

    def note(self, patient: bytes, raw: bytes, told: int) -> None:
        """An Immunization was written down at ``told``."""
        try:
            day = occurred_day(parse(raw, "record"))
        except InvalidTransaction:  # taken in by the rules of another day
            return
        # Two days more, for any time zone.
        first = (EPOCH + timedelta(days=told // DAY_MS - NEW_DOSE_DAYS - 2)).isoformat()
        row = self._all().get(patient[:1], {})
        if day >= first and told > row.get(patient, 0):
            self._keep(patient[:1], row | {patient: told})

    def drop(self, patient: bytes) -> None:
        """The patient's records are read again, or were erased."""
        row = self._all().get(patient[:1], {})
        if patient in row:
            self._keep(patient[:1], {one: told for one, told in row.items() if one != patient})

    def _keep(self, first: bytes, row: Row) -> None:
        self._all()[first] = row = dict(sorted(row.items(), key=lambda pair: pair[1])[-ROW_MAX:])
        sealed = self._key.sealed(first * 16, msgspec.msgpack.encode(row))
        self._node.desk.disk.stage(Space.LOCAL, DOSES + first, sealed)

    def _all(self) -> dict[bytes, Row]:
        if self._rows is None:
            self._key.open()  # a new one deletes the rows
            rows = rows_under(self._node.desk.disk, Space.LOCAL, DOSES)
            opened = self._key.opened({first * 16: raw for first, raw in rows})
            self._rows = {name[:1]: msgspec.msgpack.decode(raw, type=Row) for name, raw in opened}
        return self._rows
