"""Find the women whose birth may be overdue, without opening every chart.

The view only narrows the search. The chart decides.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from typing import Final

from p2pmed.functions.views import OpenedRecord
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.chart import (
    LONGEST_DAYS,
    OVERDUE_WEEKS,
    TOLD_IN,
    Says,
    pregnancy_clues_in,
)

TABLES: Final = {"day_pregnancy": "says INT, day INT, begun INT"}
"""The chart's clues; days are ordinals."""
INDEX: Final = "day_pregnancy (begun)"
CANDIDATES: Final = f"""
    SELECT patient, max(record) FROM day_pregnancy AS dated WHERE begun BETWEEN ? AND ? AND (
        SELECT says FROM day_pregnancy WHERE patient = dated.patient AND says != {Says.PERIOD:d}
        ORDER BY day DESC, says DESC LIMIT 1
    ) = {Says.PREGNANT:d} GROUP BY patient
"""  # noqa: S608
"""Each woman who was last recorded as pregnant, with a record that dates it."""
_KEPT: Final = (Says.PREGNANT, Says.PERIOD, Says.ENDED)


def view_rows(record: OpenedRecord) -> Iterator[tuple[object, ...]]:
    """Yield an index row for each pregnancy, last period or pregnancy's end in a record."""
    if record.type in TOLD_IN:
        for clue in pregnancy_clues_in(record.id, parse_json(record.raw, "record")):
            if clue.says in _KEPT:
                yield "day_pregnancy", clue.says.value, clue.day, clue.begun


def last_periods(today: date) -> tuple[int, int]:
    """The range of last-menstrual-period dates for which a pregnancy is overdue ``today``."""
    return today.toordinal() - LONGEST_DAYS, today.toordinal() - 7 * OVERDUE_WEEKS
