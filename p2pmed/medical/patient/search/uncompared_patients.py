"""Find the earlier registration of a patient whom a replacement laptop registered again.

Registering compares a new patient with those who are here. While a lost laptop's records are
awaited nobody is, so that comparison is made when her chart is opened later.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.functions.local import LocalTable
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.patient.search.namesakes import namesakes
from p2pmed.medical.record.links import linked_pseudonyms, links_of
from p2pmed.medical.record.patients import patient_row

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.patient.search.namesakes import NamesakesContext

UNCOMPARED: Final = LocalTable(b"uncompared patients.", erased="patient")
"""By pseudonym: she was registered while this laptop's records were awaited."""


def note_if_uncompared(node: RecordAccess, patient: bytes) -> None:
    """Stage that a patient who is being registered could not be compared with earlier ones."""
    if node.desk.asking.awaits_records:
        UNCOMPARED.put(node.desk.disk, patient, b"1")


async def earlier_namesakes(node: NamesakesContext, patient: bytes) -> tuple[bytes, ...]:
    """Find the registrations that came after hers was made, and may be of the same person.

    One that somebody has linked with hers, even if that was undone, has been decided on.
    """
    # A patient who is handed the screen learns nothing of other people.
    if not UNCOMPARED.get(node.desk.disk, patient) or node.reader.is_by_patient():
        return ()
    with reads_to("select"):
        raw, _ = await node.people.details_and_death(patient)
        alike = [each.patient for each in await namesakes(node, raw)] if raw else []
    state = node.state()
    linked = (end for each in links_of(state, patient) for end in (each.row.one, each.row.other))
    decided = {*linked_pseudonyms(state, patient), *linked}
    rows = ((each, patient_row(state, each)) for each in alike if each not in decided)
    # This laptop's own registrations were compared with hers when they were made.
    return tuple(each for each, row in rows if row and row.author != node.key)
