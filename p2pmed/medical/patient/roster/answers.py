"""What acts about the register of patients answer."""

from __future__ import annotations

from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.values import Redacted

__all__ = ["RosterLine", "RosterRead", "RosterSaved"]


class RosterLine(Redacted, kw_only=True):
    """One line of a spreadsheet, and what becomes of it."""

    line: str
    """Its number; ``2.14`` is line 14 of the second sheet."""
    state: str
    """``new``, ``registered``, ``known`` already, ``alike`` and so held back, or ``refused``."""
    name: str
    """The patient's name."""
    birth_date: str = ""
    gender: str = ""
    died: str = ""
    """The day, or ``yes``; empty for the living."""
    why: str = ""
    """The reason for its ``state``."""


class RosterRead(NotedAnswer, Redacted, kw_only=True):
    """A spreadsheet of patients, as it was read."""

    columns: dict[str, str]
    """Which column was taken for which field."""
    unread: tuple[str, ...]
    """The other columns."""
    left_out: tuple[str, ...]
    """Lines of titles and totals."""
    lines: tuple[RosterLine, ...]
    counts: dict[str, int]
    """Of lines, by their state."""


class RosterSaved(PatientsAnswer, kw_only=True):
    """A spreadsheet of patients was written."""

    file: str
    patients: int
    """How many patients it lists."""
    closed: int
    """Registrations that do not open on this device, and are not in it."""
