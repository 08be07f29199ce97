"""What the acts of consultations answer."""

from __future__ import annotations

from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.desk import Device
from p2pmed.functions.notes import NotedAnswer
from p2pmed.values import Value, field

__all__ = [
    "AllConsultations",
    "AskedOf",
    "AttachedFile",
    "ConsultationCase",
    "ConsultationRow",
    "SaidBy",
    "WrittenFile",
]


class ConsultationRow(Value, kw_only=True):
    """One consultation, as the ledger shows it to everybody."""

    consultation: bytes
    patient: bytes
    by: Device = field(name="from")
    mine: bool
    """Whether this device or its facility is asked."""
    deadline: str | None
    """By when an answer is of use."""
    replies: int
    """How many answers there are."""
    closed: bool
    """Whether it was closed."""


class AllConsultations(PatientsAnswer):
    """List the consultations on this computer."""

    consultations: tuple[ConsultationRow, ...]


class AttachedFile(Value):
    """A file that came along."""

    name: str
    """The file's name."""
    type: str
    """Its media type."""
    bytes: int
    """Its size."""


class WrittenFile(NotedAnswer):
    """A file that was written on the node's machine."""

    file: str
    bytes: int
    """The file's size."""


class SaidBy(Value, kw_only=True):
    """An answer, and whose it is."""

    by: Device = field(name="from")
    words: str
    """The answer's text."""
    answer: bytes = b""
    withdrawn: bool = False
    """Whether its author took it back."""


class AskedOf(Value, kw_only=True):
    """A specialist or a facility that is asked."""

    name: str
    """The name of the specialist's device, or of the facility."""
    answered: bool
    """Whether it has answered."""


class ConsultationCase(ConsultationRow, NotedAnswer, kw_only=True):
    """A consultation with its question and answers, for its parties."""

    question: str
    """The question, in the asker's words."""
    not_in_reach: tuple[str, ...]
    """Files that nobody in reach holds."""
    attachments: tuple[AttachedFile, ...]
    answers: tuple[SaidBy, ...]
    asked: tuple[AskedOf, ...] = ()
    warnings: tuple[str, ...] = ()
    """That records which came along were withdrawn or corrected since."""
