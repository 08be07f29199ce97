"""What the acts about duplicates answer."""

from __future__ import annotations

from p2pmed.functions.completeness import PatientsAnswer, reasons_from
from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.notes import NotedAnswer
from p2pmed.values import Value

__all__ = ["Candidate", "Candidates", "LinkRow", "LinksOf"]


class Candidate(Value, kw_only=True):
    """Two patients who may be one person."""

    one: bytes
    """The first patient's pseudonym."""
    other: bytes
    """The second patient's pseudonym."""
    score: int
    """0 to 100."""
    why: tuple[str, ...]
    """What the two have in common."""


class Candidates(PatientsAnswer, kw_only=True):
    """Pairs that may be one person, the surest first."""

    candidates: tuple[Candidate, ...]
    encoded: int
    """So many patients were made comparable now."""
    waiting: int
    """Patients of others who are not compared yet."""

    def _implied_reasons(self) -> tuple[Incomplete, ...]:
        return reasons_from(closed=self.waiting)


class LinkRow(Value, kw_only=True):
    """One link of a patient."""

    link: bytes
    other: bytes
    """The other registration's pseudonym."""
    reason: str
    """Why they were linked."""
    score: int
    """How well the two matched."""
    by: str | None
    """The name of the device that linked them."""
    in_force: bool
    """False once it was taken back."""
    erased: bool = False
    """Whether the record of ``other`` was erased."""


class LinksOf(NotedAnswer, kw_only=True):
    """A patient's links, those taken back too, and who is this person by them."""

    patient: bytes
    person: tuple[bytes, ...]
    """The pseudonyms that are this one person."""
    links: tuple[LinkRow, ...]
