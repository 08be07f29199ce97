"""What ``node.forms`` answers."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.medical.patient.closing import StillRead
from p2pmed.values import Value

__all__ = ["AllForms", "FilledIn", "Form", "FormShown", "LoadedForms", "Made", "Question"]


class Form(Value, kw_only=True):
    """A form that can be filled in."""

    url: str
    version: str
    title: str
    questions: int
    """How many questions it has."""
    own: bool
    """It came with p2pmed."""
    lacks: tuple[str, ...]
    """What of it does not work here, each beginning with the item."""


class AllForms(Value):
    """Forms of this device."""

    forms: tuple[Form, ...]


class LoadedForms(Value, kw_only=True):
    """What a file brought."""

    forms: tuple[Form, ...]
    works: int
    """Code systems, value sets and maps that came with them."""
    others: int = 0
    """Resources of other types, which were left out."""


class Question(Value, kw_only=True):
    """An item of a form."""

    link: str
    """By which an answer names it."""
    text: str
    """The question as it is shown."""
    type: str
    """Its FHIR item type."""
    needed: bool
    """Whether it must be answered."""
    repeats: bool
    """Whether it takes several answers."""
    choices: tuple[str, ...]
    """The answers to choose from."""
    unit: str
    """The units that it takes."""
    level: int
    """How many groups it is in."""


class FormShown(Value, kw_only=True):
    """A form with its questions."""

    form: Form
    questions: tuple[Question, ...]


class Made(Value, kw_only=True):
    """A record that answers became."""

    type: str
    """Its FHIR resource type."""
    id: bytes


class FilledIn(Written, kw_only=True):
    """Answers that were kept."""

    named = "response"
    records: tuple[Made, ...]
    notes: tuple[str, ...] = ()
    """What was not calculated, and answers that were not kept, each beginning with the item."""
    still_read: tuple[StillRead, ...] = ()
    """Entries that stay open, and speak for a pregnancy whose end was just closed."""
