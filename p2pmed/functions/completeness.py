"""The one way in which an answer about many patients says whether it is complete, and why not.

A service returns a ``PatientsAnswer`` with what it knows itself, such as that another page follows.
``calls.py`` adds what is true of the whole device, so no service can forget that.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Self, get_args

from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.notes import NotedAnswer
from p2pmed.values import replace


class PatientsAnswer(NotedAnswer, kw_only=True):
    """Base class of the answers about many patients."""

    is_complete: bool = False
    """Whether nobody can be missing from this answer. If not, an empty list proves nothing."""
    incomplete_because: tuple[Incomplete, ...] = ()
    """Why it is not complete; empty if it is."""

    def _implied_reasons(self) -> tuple[Incomplete, ...]:
        """The reasons that the answer's other fields give."""
        return reasons_from(
            more=getattr(self, "more", 0),
            closed=getattr(self, "closed", 0),
            unread=getattr(self, "unread", 0),
        )

    def with_reasons(self, reasons: Iterable[Incomplete]) -> Self:
        """Internal: return a copy that has these reasons too, and says whether it is complete."""
        found = {*self.incomplete_because, *self._implied_reasons(), *reasons}
        ordered = tuple(each for each in Incomplete if each in found)
        return replace(self, is_complete=not ordered, incomplete_because=ordered)


def is_about_many(hint: object) -> bool:
    """Whether a return type is a ``PatientsAnswer``, or a union that has one."""
    classes = (each for each in (hint, *get_args(hint)) if isinstance(each, type))
    return any(issubclass(each, PatientsAnswer) for each in classes)


def reasons_from(*, more: int = 0, closed: int = 0, unread: int = 0) -> tuple[Incomplete, ...]:
    """Return the reasons for incompleteness, from counts of omitted, locked and unread results."""
    counts = {Incomplete.MORE: more, Incomplete.NO_ACCESS: closed, Incomplete.LOADING: unread}
    return tuple(reason for reason, count in counts.items() if count)


def with_completeness[T](
    answer: T, notes: Mapping[str, Any], reasons: Iterable[Incomplete] = ()
) -> T:
    """Add ``reasons``, and those that the call's notes imply, to a ``PatientsAnswer``.

    Any other answer is returned unchanged.
    """
    if not isinstance(answer, PatientsAnswer):
        return answer
    found = {*reasons}
    # Awaited keys set that note too, for the programs that read only the note.
    is_explained = Incomplete.KEYS_AWAITED in (*found, *answer.incomplete_because)
    if notes.get("record_incomplete") and not is_explained:
        found.add(Incomplete.RECORDS_AWAITED)
    return answer.with_reasons(found)
