"""Finds unrestricted entries that may reveal a manually restricted diagnosis, for review.

A device without the key cannot know the restricted words, and writes them openly. A device that has
the key finds such an entry here, and also one that only resembles the words. Nothing is restricted
by itself. Between sessions only the verdicts are kept, in memory, and never the words.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from enum import Enum, auto
from typing import TYPE_CHECKING, Final

from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.fhir.secrecy import RestrictedWords, choosing, secret_in
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.links import person_of
from p2pmed.values import Mutable, field

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

SEARCHES_MAX: Final = 16
"""The most patients whose record one call searches for the first time; the next call goes on."""


class Likeness(Enum):
    """Whether an entry repeats, resembles or is unrelated to a patient's restricted diagnoses."""

    NONE = auto()
    RESEMBLES = auto()
    REPEATS = auto()


def likeness_of(words: RestrictedWords, raw: bytes) -> Likeness:
    """Classify whether a resource repeats or resembles a patient's restricted diagnoses.

    A resource that is sensitive by its own content gives ``NONE``.
    """
    members = parse(raw, "record")
    with choosing():
        if secret_in(members):
            return Likeness.NONE
        with words.in_force():
            if secret_in(members):
                return Likeness.REPEATS
    return Likeness.RESEMBLES if words.resemble(members) else Likeness.NONE


class _Verdicts(Mutable):
    """What is known of one registration's open entries."""

    diagnoses: tuple[bytes, ...]
    """The restricted records with whose words they were compared."""
    needs_review: dict[bytes, bool] = field(default_factory=dict)
    searched_at: int = -1
    """The value of ``changes`` when the last search began that found nothing."""
    changes: int = 0

    def __repr__(self) -> str:
        return "<verdicts>"


class RestrictionReview:
    """Lists this facility's unrestricted records that may reveal a confidential diagnosis."""

    def __init__(self, node: Records, refilable: Callable[[bytes], set[bytes]]) -> None:
        """``refilable`` gives a registration's open entries that this device could restrict."""
        self._node, self._refilable = node, refilable
        self._verdicts: dict[bytes, _Verdicts] = {}
        node.opener.at_new_entries.append(self._note_new)

    async def waiting(
        self, diagnoses: Mapping[bytes, tuple[bytes, ...]]
    ) -> list[tuple[bytes, bytes]]:
        """List the unrestricted entries that may reveal a restricted diagnosis, with patients.

        ``diagnoses`` has the restricted records by patient.
        """
        state, wanted = self._node.state(), dict[bytes, tuple[bytes, ...]]()
        for patient, records in diagnoses.items():
            for name in person_of(state, patient):
                wanted[name] = (*wanted.get(name, ()), *records)
        self._verdicts = {
            name: each
            for name, each in self._verdicts.items()
            if wanted.get(name) == each.diagnoses
        }
        for name in [each for each in wanted if each not in self._verdicts][:SEARCHES_MAX]:
            self._verdicts[name] = _Verdicts(wanted[name])
        found = list[tuple[bytes, bytes]]()
        async for name, known in self._node.desk.paced(list(self._verdicts.items()), 1):
            if (changes := known.changes) != known.searched_at:
                due = await self._search(name, known)
                known.searched_at = -1 if due else changes
                found += ((name, each) for each in due)
        return found

    async def _search(self, patient: bytes, known: _Verdicts) -> list[bytes]:
        node, records = self._node, self._refilable(patient)
        if unread := records - known.needs_review.keys():
            words = await node.restricted.words(patient)
            with reads_to("select"):
                items = await node.timelines.of(patient, only=unread, purpose=Purpose.UPKEEP)
            for item in items:
                if raw := item.resource:
                    found = await node.desk.by_size(len(raw), likeness_of, words, raw)
                    # This device knew the words, so its writer chose to leave them open.
                    is_chosen = found is Likeness.REPEATS and item.author == node.key
                    known.needs_review[item.id] = found is not Likeness.NONE and not is_chosen
        return sorted(each for each in records if known.needs_review.get(each))

    def _note_new(self, entries: Iterable[Entry]) -> None:
        node = self._node
        for entry in entries if self._verdicts else ():
            if known := self._verdicts.get(entry.envelope.subject):
                known.changes += 1
            elif entry.author != node.key and entry.kind in node.timelines.apart.kinds:
                for each in self._verdicts.values():  # a prescription does not name its patient
                    each.changes += 1
