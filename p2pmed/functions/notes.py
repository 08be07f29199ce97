"""Warnings and notes, such as "record incomplete", that accompany an operation's result."""

from __future__ import annotations

from collections.abc import Mapping
from copy import copy
from typing import Any, Final

from p2pmed.functions.as_of import AsOf
from p2pmed.request import OperationCall
from p2pmed.values import MutableStruct, Value, field, replace

__all__ = ["NotedAnswer", "RequestNotes"]


_KEPT_AS: Final = "_request_notes"


class RequestNotes(MutableStruct, kw_only=True):
    """The warnings returned with an API result, such as that a patient's record is incomplete."""

    record_incomplete: bool = False
    """Entries may be missing from what was read, so "none" does not mean no."""
    out_of_reach: bool = False
    """The record is incomplete because a county's validator cannot reach its older records."""
    as_of: AsOf | None = None
    """The source and date of what was read, where the answer has no such field itself."""
    no_match: str = ""
    """A warning that a write, such as a lot's recall, matches nothing; it names what is here."""
    restriction_unchecked: bool = False
    """What was written may repeat a restricted diagnosis that this device cannot read."""
    linked_not_granted: tuple[str, ...] = ()
    """Linked registrations of the person, in hex, for which that reader needs a grant too."""
    others: dict[str, Any] = field(default_factory=dict)
    """What applications have added in ``Application.operation``."""

    def __repr__(self) -> str:
        return f"<RequestNotes record_incomplete={self.record_incomplete}>"

    def add(self, call: OperationCall) -> None:
        """Internal: merge in the notes of one more operation."""
        notes = dict(call.notes)
        self.record_incomplete |= bool(notes.pop("record_incomplete", False))
        self.out_of_reach |= bool(notes.pop("out_of_reach", False))
        self.restriction_unchecked |= bool(notes.pop("restriction_unchecked", False))
        self.linked_not_granted += tuple(notes.pop("linked_not_granted", ()))
        self.no_match = notes.pop("no_match", self.no_match)
        if call.as_of is not None and notes.pop("as_of", None):
            self.as_of = call.as_of.with_other(self.as_of) if self.as_of else call.as_of
        self.others |= notes


def notes_on(answer: object) -> RequestNotes:
    """Return the warnings and notes that are attached to an operation's result."""
    found: RequestNotes = vars(answer).get(_KEPT_AS) or RequestNotes()
    # A chart or a timeline gets no note, since it has a field that says so.
    if getattr(answer, "awaited", False) is True:
        return replace(found, record_incomplete=True)
    return found


class NotedAnswer(Value, dict=True):
    """Base class of results about patients, which carry warnings such as "record incomplete"."""

    @property
    def request_notes(self) -> RequestNotes:
        """Warnings, such as "record incomplete", from the call that returned this result."""
        return notes_on(self)

    @property
    def record_incomplete(self) -> bool:
        """Whether the patient's record may lack entries, so an empty result proves nothing."""
        return notes_on(self).record_incomplete


def has_field(answer: object, name: str) -> bool:
    """Whether a msgspec struct, or a struct class, declares a field of this name."""
    return name in getattr(answer, "__struct_fields__", ())


def with_notes[T](answer: T, call: OperationCall) -> T:
    """Attach the call's warnings and notes to a copy of an operation's result.

    The result is returned unchanged if there are none, or if it cannot carry them.
    """
    result: Mapping[str, Any] = call.notes
    found: Any = answer
    if result.get("record_incomplete") and has_field(found, "record_incomplete"):
        found = replace(found, record_incomplete=True)
    if result and hasattr(type(found), "request_notes"):
        found, notes = copy(found), RequestNotes()
        notes.add(call)
        vars(found)[_KEPT_AS] = notes
    return found  # type: ignore[no-any-return]
