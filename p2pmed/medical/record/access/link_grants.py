"""Which grants a link or a referral made, and which of them have outlived their link.

No grant names those, which are written after it. It is known by its place in the log, so
those of earlier versions count too. Implements ``spec/search.md``, clause 23.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.medical.record.consent import Grant, patient_grants
from p2pmed.medical.record.delegation import delegation_row
from p2pmed.medical.record.links import Link, linked_pseudonyms, links_of
from p2pmed.medical.record.patients import patient_keys, patient_row

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk

DELEGATED_MS: Final = 10_000
"""The other registration's card gets its delegation within so long before the link."""


def by_links(desk: Desk, patient: bytes) -> set[bytes]:
    """The ids of a patient's grants that one of her links made."""
    links = links_of(desk.state(), patient)
    return {each.id for link in links for each in _made_by(desk, link, patient)}


def outlived(desk: Desk, links: Iterable[Link]) -> Iterator[tuple[bytes, Grant]]:
    """The unrevoked grants of those ``links`` that were undone, each after its patient."""
    for link in (each for each in links if not each.in_force):
        for patient in (link.row.one, link.row.other):
            left = (each for each in _made_by(desk, link, patient) if not each.row.revoked)
            yield from ((patient, e) for e in left if not _is_still_due(desk, link, patient, e))


def _partner(link: Link, patient: bytes) -> bytes:
    return link.row.other if link.row.one == patient else link.row.one


def granted_with(desk: Desk, patient: bytes, name: bytes) -> list[Grant]:
    """A patient's grants in the commit of the transaction ``name``: one commit has one time."""
    found = _before(desk, patient, name, "access.grant")
    return [grant for grant, earlier_ms in found if earlier_ms == 0]


def _before(desk: Desk, patient: bytes, name: bytes, kind: str) -> Iterator[tuple[Grant, int]]:
    """Her grants of one type that precede ``name`` in its log, each with the time between."""
    if (last := desk.find(name)) is None:
        return
    for grant in (e for e in patient_grants(desk.state(), patient) if e.row.author == last.author):
        entry = desk.find(grant.row.entry)
        if entry and (entry.kind, entry.log_key) == (kind, last.log_key) and entry.seq < last.seq:
            yield grant, last.envelope.wall - entry.envelope.wall


def _made_by(desk: Desk, link: Link, patient: bytes) -> Iterator[Grant]:
    yield from granted_with(desk, patient, link.id)
    cards = {row.sign_key for row in patient_keys(desk.state(), _partner(link, patient))}
    for grant, earlier_ms in _before(desk, patient, link.id, "access.delegate"):
        row = delegation_row(desk.state(), patient, grant.id)
        if row and row.sign_key in cards and not row.until and earlier_ms < DELEGATED_MS:
            yield grant


def _is_still_due(desk: Desk, link: Link, patient: bytes, grant: Grant) -> bool:
    """A later link with the same place made no grant, since it found this one."""
    state, partner = desk.state(), _partner(link, patient)
    others = [each for each in linked_pseudonyms(state, patient) if each != patient]
    if delegation_row(state, patient, grant.id):
        return partner in others
    return _home(desk, partner) in (_home(desk, each) for each in others)


def _home(desk: Desk, patient: bytes) -> str | None:
    row = patient_row(desk.state(), patient)
    return desk.describe(row.author).place if row else None
