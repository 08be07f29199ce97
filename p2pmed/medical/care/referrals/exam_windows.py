"""How long a result makes another examination superfluous, agreed and written down.

Rule of this file: who cares for, or supervises, a place sets its windows, and they hold there and
in all that lies in it; the nearest table counts, whole, and of two for one place the newer by
hybrid clock. So a county sets one for its villages, and a hospital may keep its own. It is
advice to people (``exams.py``): nothing is refused by it. Implements ``spec/care.md``,
section 4.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import CARE_ROLES, SUPERVISOR_ROLES
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.ledger.state import Readable, View
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

DAYS_MAX: Final = 36_500
"""For life."""
CODES_MAX: Final = 512

Days = Annotated[int, msgspec.Meta(ge=0, le=DAYS_MAX)]
LoincCode = Annotated[str, msgspec.Meta(pattern=r"\A[0-9]{1,7}-[0-9]\Z")]
Rows = Annotated[tuple[tuple[LoincCode, Days], ...], msgspec.Meta(max_length=CODES_MAX)]


class ExamWindows(Wire):
    """``exam.windows``: days in which an examination needs no other one, at the author's place."""

    rows: Rows
    """By LOINC code, ascending; 0 warns never."""
    others: Days
    """For every other code."""


class WindowsRow(NewestWinsRow):
    """State of a place's windows."""

    rows: Rows
    others: Days


WINDOWS: Final = Table("exam_windows", WindowsRow, b"xw")
"""Key: digest of the place (32)."""


def windows_at(view: Readable, place: str) -> tuple[Mapping[str, int], int]:
    """The windows by code, and that of other codes, which hold at ``place``."""
    while True:
        row = WINDOWS.get(view, _name(place))
        if row is not None:
            return dict(row.rows), row.others
        if not place:
            from p2pmed.medical.care.referrals.exams import DEFAULT_DAYS, WINDOW_DAYS

            return WINDOW_DAYS, DEFAULT_DAYS
        place = place.rpartition("/")[0]


def _name(place: str) -> bytes:
    return labelled_digest("exam-windows", place.encode())


def _check(act: Act[ExamWindows], view: View) -> Rejection | None:
    codes = [code for code, _ in act.body.rows]
    sound = not act.entry.envelope.subject and codes == sorted(set(codes))
    return None if sound else Rejection.MALFORMED


@transaction(
    "exam.windows", ExamWindows, _check, ordered=False, roles=CARE_ROLES | SUPERVISOR_ROLES
)
def _windows(act: Act[ExamWindows], view: View) -> None:
    """Refused unless codes are distinct and ascending; it names no patient."""
    entry, body = act.entry, act.body
    row = WindowsRow(hlc=entry.envelope.hlc, id=entry.id, rows=body.rows, others=body.others)
    put_newest(WINDOWS, view, row, _name(act.member.place))


KINDS: Final[tuple[Kind[Any], ...]] = (_windows,)
