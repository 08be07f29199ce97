"""Find the patients of whom the county has refused an entry that counts at this clinic."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache, partial
from typing import TYPE_CHECKING, Final

from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.medicine_names import entries_under_names, naming_keys
from p2pmed.medical.record.named_things import next_unlinkable_names
from p2pmed.medical.record.patients import patient_row
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.node.status.county_refusals import CountyRefusal

NEARBY: Final = 8
"""A prescription names no patient, but its author reads or writes her record just beside it."""


class RefusedWork(Redacted, kw_only=True):
    """What the county has refused of one patient."""

    patient: bytes
    refusals: tuple[CountyRefusal, ...]
    """The oldest first."""
    titles: tuple[str, ...]
    """What their types are called, each once."""
    lacks_patient: bool
    """Whether her registration is among them: then nothing about her reaches another place."""

    @property
    def remedy(self) -> str:
        """What to do about the first refusal, which the others often follow from."""
        return self.refusals[0].remedy


def refused_work(node: Records) -> list[RefusedWork]:
    """List the refusals by patient, as far as this computer can tell whose they are."""
    found, state = dict[bytes, list["CountyRefusal"]](), node.state()
    names_of = cache(partial(_names_of, node))
    for each in node.desk.county_refusals():
        subject = each.entry.envelope.subject
        hers = (e for e in _patients_near(node, each.entry) if subject in names_of(e))
        if patient := subject if subject and patient_row(state, subject) else next(hers, b""):
            found.setdefault(patient, []).append(each)
    return [
        RefusedWork(
            patient=patient,
            refusals=tuple(refusals),
            titles=tuple(map(node.desk.titled, dict.fromkeys(e.entry.kind for e in refusals))),
            lacks_patient=is_unknown_at_county(node, patient),
        )
        for patient, refusals in found.items()
    ]


def refused_of(node: Records, patient: bytes) -> RefusedWork | None:
    """What the county has refused of one patient, if anything."""
    return next((each for each in refused_work(node) if each.patient == patient), None)


def is_unknown_at_county(node: Records, patient: bytes) -> bool:
    """Whether the county has refused a patient's registration."""
    row = patient_row(node.state(), patient)
    return row is not None and node.desk.is_refused_by_county(row.entry)


def _patients_near(node: Records, entry: Entry) -> Iterator[bytes]:
    """The patients of the entries around one in its log."""
    if not entry.envelope.subject:
        return
    around = node.desk.logs.entries(entry.log_key, max(0, entry.seq - NEARBY), entry.seq + NEARBY)
    subjects = dict.fromkeys(each.envelope.subject for each in around)
    yield from (each for each in subjects if each and patient_row(node.state(), each))


def _names_of(node: Records, patient: bytes) -> set[bytes]:
    """The names under which her prescriptions, packs and bookings stand."""
    return {
        name
        for use, key in naming_keys(node, patient)
        for name, _ in entries_under_names(node, key, patient, partial(next_unlinkable_names, use))
    }
