"""People whom the place that a file is from holds for one person since: who they are here."""

from __future__ import annotations

from collections.abc import Iterable

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.patient.importing.documents import Document
from p2pmed.medical.patient.importing.journal import ImportJournal
from p2pmed.medical.patient.importing.mentions import Person


class UnclearIdentity(InvalidTransaction):
    """It is not clear who somebody in a file is."""

    candidates: tuple[bytes, ...] = ()
    """The patients who may be meant, if choosing one answers it."""
    person: bytes = b""
    """The FHIR Patient in question: for the person who answers, and for no log."""
    unlike: tuple[bytes, ...] = ()
    """The patients who have the number but other details, so that it may not be theirs."""
    is_open: bool = False
    """Whether it may be anybody: likely patients are searched when a person looks."""
    filed: tuple[bytes, ...] = ()
    """FHIR resources that are filed already, and that the answer concerns too."""

    def against(self, unlike: Iterable[bytes]) -> UnclearIdentity:
        """Attach to this patient-matching error the candidates whose demographics conflict.

        Returns ``self``.
        """
        self.unlike = tuple(unlike)
        return self

    def about(self, person: bytes, candidates: Iterable[bytes]) -> UnclearIdentity:
        """The same question, with whom it is about."""
        self.person, self.candidates = person, tuple(candidates)
        return self


def going_by(journal: ImportJournal, person: Person) -> set[bytes]:
    """Who is known here by an address or UUID of ``person``."""
    return {one for name in person.names for one in journal.referred(name)}


def merged_and_unlike(document: Document, person: Person) -> UnclearIdentity:
    """What is asked where the details of the two speak against it."""
    return UnclearIdentity(
        f"{_place(document, person)}: it was merged into another patient, who has other details",
        hint="import the file with --new; if they are one person all the same, join them then by "
        "`p2pmed link join`",
    )


def two_were_merged(
    document: Document, person: Person, patients: tuple[bytes, bytes]
) -> UnclearIdentity:
    """What is asked where both are here and nobody has linked them."""
    names = " ".join(patient.hex()[:8] for patient in patients)
    return UnclearIdentity(
        f"{_place(document, person)}: two patients here were merged where the file is from",
        hint=f"if they are one person, join them first: `p2pmed link join {names}`; if not, "
        "import the file with --new",
    )


def _place(document: Document, person: Person) -> str:
    return document.bundle.entries[person.index].path or "Patient"
