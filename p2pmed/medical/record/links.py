"""Two pseudonyms that are one person: linked by somebody's signed word, and unlinked again.

Rule of this file: a link changes neither record; it says that they are read together. Both
kinds are mergeable: a link counts until an unlink names it, in whatever order they came;
unlinking twice is unlinking once. The people of a group are the connected component of the
links in force, so that taking back one wrong link takes apart what only it held together.
Implements ``spec/search.md``, clauses 21 to 26.

Nothing here links by itself: candidates come from ``names/duplicates.py``, and a person decides.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import ENDING, Concerns
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import UndoneEntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.patients import check_about_patient, patient_row
from p2pmed.medical.record.traits import HasPublicReason, ReadersChange
from p2pmed.values import Value
from p2pmed.wire.codec import Bytes16, Bytes32, OptionalId, Wire

VISIT: Final = "visit-by-card"
"""The reason of the link by which a visit joins the record of the card that was shown."""
UNLINK: Final = "patient.unlink"
LINKING: Final = frozenset({"patient.link", UNLINK})
GROUP_MAX: Final = 32
"""Pseudonyms of one person that are read together; more are somebody's mistake."""
ReasonCode = Annotated[str, msgspec.Meta(pattern=r"\A[a-z][a-z0-9-]{1,31}\Z")]
"""Such as ``same-card``, ``asked-the-patient``, ``moved``; words about people are sealed."""


class PatientLink(Wire):
    """``patient.link``: the subject and ``other`` are one person."""

    other: Bytes16
    reason: ReasonCode
    score: Annotated[int, msgspec.Meta(ge=0, le=100)]
    """What the match said, 0 if nobody asked it: so that a wrong link can be explained."""


class PatientUnlink(Wire):
    """``patient.unlink``: ``link`` was a mistake, or is one now."""

    link: UndoneEntryId
    reason: ReasonCode


class LinkRow(Wire):
    """State of a link: its transaction id's row."""

    one: Bytes16
    other: Bytes16
    reason: ReasonCode
    score: Annotated[int, msgspec.Meta(ge=0, le=100)]
    author: Bytes32
    undone_by: OptionalId
    """The unlink with the smallest id, or empty."""


class LinkedRow(Wire):
    """That a link concerns a pseudonym: the key says it all."""


LINKS: Final = Table("link", LinkRow, b"lk")
"""Key: id of the link transaction (32)."""
LINKED: Final = Table("linked", LinkedRow, b"ld")
"""Key: pseudonym (16) + other pseudonym (16) + id of the link transaction (32)."""
_transaction: Final = Family(ordered=False, traits=(HasPublicReason(),))


class Link(Value, kw_only=True):
    """A link as the state has it."""

    id: bytes
    row: LinkRow

    @property
    def in_force(self) -> bool:
        """Whether nobody took it back."""
        return not self.row.undone_by


def links_of(view: Readable, patient: bytes) -> list[Link]:
    """Every link that names ``patient``, those taken back too, by the other and by id."""
    found = []
    for key, _ in LINKED.scan(view, patient) if patient else ():  # an entry may name nobody
        row = LINKS.get(view, key[16:])
        assert row is not None  # both rows are written together
        found.append(Link(id=key[16:], row=row))
    return found


def undone_links(view: Readable) -> list[Link]:
    """All patients' links that were taken back."""
    return [Link(id=name, row=row) for name, row in LINKS.scan(view) if row.undone_by]


def is_visit(view: Readable, patient: bytes) -> bool:
    """Whether a registration is that of a visit, and has joined the record of a card."""
    return any(e.row.reason == VISIT and e.row.one == patient for e in links_of(view, patient))


def linked_pseudonyms(view: Readable, patient: bytes) -> tuple[bytes, ...]:
    """All pseudonyms that links in force join to ``patient``, itself included, ascending.

    At most ``GROUP_MAX``, the nearest first: what lies beyond is left out.
    """
    found = {patient: None}
    for known in (order := [patient]):
        for link in links_of(view, known):
            other = link.row.other if link.row.one == known else link.row.one
            if link.in_force and other not in found and len(found) < GROUP_MAX:
                found[other] = None
                order.append(other)
    return tuple(sorted(found))


def _check_link(act: Act[PatientLink], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    row = patient_row(view, act.body.other)
    if row is None:
        return Rejection.PATIENT_UNKNOWN
    if row.author != act.entry.author and row.entry not in act.entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    return Rejection.MALFORMED if act.body.other == act.entry.envelope.subject else None


@_transaction(
    "patient.link",
    PatientLink,
    _check_link,
    title="linking of two records",
    concerns=Concerns(topics=lambda body: [body.other]),
    traits=(ReadersChange.LINKED,),
)
def _link(act: Act[PatientLink], view: View) -> None:
    """Refused unless both patients are registered, before it in every order, and differ."""
    one, other, entry = act.entry.envelope.subject, act.body.other, act.entry
    row = LinkRow(
        one=one,
        other=other,
        reason=act.body.reason,
        score=act.body.score,
        author=entry.author,
        undone_by=b"",
    )
    LINKS.put(view, row, entry.id)
    LINKED.put(view, LinkedRow(), one, other, entry.id)
    LINKED.put(view, LinkedRow(), other, one, entry.id)


def _check_unlink(act: Act[PatientUnlink], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    row = LINKS.get(view, act.body.link)
    if row is None or act.body.link not in act.entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    if act.entry.envelope.subject not in (row.one, row.other):
        return Rejection.REFERENCE_MISMATCH
    return None


@_transaction(
    UNLINK,
    PatientUnlink,
    _check_unlink,
    title="separation of two records",
    concerns=ENDING,
    traits=(ReadersChange.UNLINKED,),
)
def _unlink(act: Act[PatientUnlink], view: View) -> None:
    """Refused unless it follows from a link that names the subject."""
    row = LINKS.get(view, act.body.link)
    assert row is not None  # checked
    first = min(row.undone_by or act.entry.id, act.entry.id)
    LINKS.put(view, msgspec.structs.replace(row, undone_by=first), act.body.link)


KINDS: Final[tuple[Kind[Any], ...]] = (_link, _unlink)
