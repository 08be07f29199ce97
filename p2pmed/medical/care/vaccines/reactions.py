"""Reported reactions in the patient's timeline.

A report names no patient, and nothing is written beside it that does: its name and its key derive
from a key of the patient, so whoever reads the record finds and opens it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import count
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError
from p2pmed.functions.hooks import Result, TimelineSource, Withdrawal
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.vaccines.event_service import open_reaction
from p2pmed.medical.care.vaccines.events import Reaction, VaccineEvent, events_in, voided_by
from p2pmed.medical.fhir.labels import meta_of
from p2pmed.medical.fhir.secrecy import hints_at
from p2pmed.medical.record.access.case_texts import Islands
from p2pmed.medical.record.access.ended import revoking
from p2pmed.medical.record.access.medicine_names import closed_keys, open_keys, sealing_key
from p2pmed.medical.record.keyring import Category, CategoryKey
from p2pmed.medical.record.records import first_version
from p2pmed.medical.record.typed_fields import fhir_json, reference

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

EVENT: Final = "vaccine.event"
DAY_MS: Final = 86_400_000


def next_secret(node: Records, patient: bytes, symptoms: str) -> tuple[bytes, bytes]:
    """The key and the name of a patient's next report. Raises ``Denied``."""
    closing = sealing_key(node, patient, hints_at(symptoms), needed=False)
    under = closing or node.opener.ring(patient).current(Category.IMMUNIZATION)
    taken = _reports(node)
    return next(pair for pair in _secrets(under, patient) if pair[1] not in taken)


def dose_id(node: Records, patient: bytes, dose: bytes) -> bytes:
    """What the reports about a dose share, also after it is corrected; empty without a key."""
    salt = first_version(node.state(), dose)
    keys = open_keys(node, patient, Category.IMMUNIZATION)
    ids = [key.derive(salt=salt, info=b"p2pmed/1 reaction dose")[:16] for key in keys]
    used = {body.sealed.key_id for *_, body in reported(node, [patient])}
    return next((each for each in (*(e for e in ids if e in used), *ids)), b"")


def last_told(node: Records, patient: bytes, dose: bytes) -> tuple[Reaction, str, bytes] | None:
    """The newest report about a dose that still counts, why any is serious, and its subject."""
    about, found = dose_id(node, patient, dose), None
    for key, entry in sorted(_of(node, patient, _reports(node)), key=lambda e: e[1].envelope.hlc):
        body, stands = node.body(entry), not voided_by(node.state(), entry.id)
        if stands and isinstance(body, VaccineEvent) and body.sealed.key_id == about:
            with suppress(DecodeError):
                told = open_reaction(body, key, network=node.network, author=entry.author)
                found = told, body.serious or (found[1] if found else ""), entry.envelope.subject
    return found


def _secrets(key: CategoryKey, patient: bytes) -> Iterator[tuple[bytes, bytes]]:
    for number in count():
        salt = patient + number.to_bytes(4, "big")
        name = key.derive(salt=salt, info=b"p2pmed/1 reaction name")[:16]
        yield key.derive(salt=name, info=b"p2pmed/1 reaction key")[:32], name


def _reports(node: Records) -> Mapping[bytes, list[Entry]]:
    """All that the ledger knows, by name."""
    found: dict[bytes, list[Entry]] = {}
    for entry in filter(None, (node.find(event) for event, _ in events_in(node.state()))):
        if isinstance(body := node.body(entry), VaccineEvent):
            found.setdefault(body.name, []).append(entry)
    return found


def reported(
    node: Records, patients: Iterable[bytes]
) -> Iterator[tuple[bytes, Entry, VaccineEvent]]:
    """The reports about each of the ``patients``, unopened."""
    reports = _reports(node)
    for patient in patients:
        for _, entry in _of(node, patient, reports):
            if isinstance(body := node.body(entry), VaccineEvent):
                yield patient, entry, body


def standing(
    node: Records, patients: Iterable[bytes]
) -> Iterator[tuple[bytes, Entry, VaccineEvent]]:
    """As ``reported``, without those that no longer count."""
    return (each for each in reported(node, patients) if not voided_by(node.state(), each[1].id))


def _of(
    node: Records, patient: bytes, reports: Mapping[bytes, list[Entry]]
) -> Iterator[tuple[bytes, Entry]]:
    """A patient's reports, each with its key."""
    if not reports:
        return
    keys = *open_keys(node, patient, Category.IMMUNIZATION), *closed_keys(node, patient)
    yield from _under(keys, patient, reports)


def revoked(node: Records) -> Iterator[Entry]:
    """The reports about patients who have ended this device's access; they still open."""
    reports = _reports(node)
    for patient in revoking(node.desk) if reports else ():
        keys = (each for each in node.opener.revoked_ring(patient) if each.key)
        yield from (entry for _, entry in _under(keys, patient, reports))


def _under(
    keys: Iterable[CategoryKey], patient: bytes, reports: Mapping[bytes, list[Entry]]
) -> Iterator[tuple[bytes, Entry]]:
    for under in keys:
        for key, name in _secrets(under, patient):
            if name not in reports:
                break
            yield from ((key, entry) for entry in reports[name])


def _entries(node: Records, patient: bytes) -> list[Entry]:
    return [entry for _, entry in _of(node, patient, _reports(node))]


async def _notes(node: Records, patient: bytes, entries: Sequence[Entry]) -> list[Result]:
    await Islands(node, EVENT).announce(patient, entries, under=node.opener.leave(patient)[0])
    wanted, notes = {entry.id for entry in entries}, []
    for key, entry in _of(node, patient, _reports(node)):
        body = node.body(entry)
        if entry.id in wanted and isinstance(body, VaccineEvent):
            with suppress(DecodeError):
                told = open_reaction(body, key, network=node.network, author=entry.author)
                ended = voided_by(node.state(), entry.id)
                note = Result(
                    id=entry.id,
                    author=entry.author,
                    resource=_adverse(patient, told, body.serious),
                    kind="AdverseEvent",
                    occurred_ms=body.day * DAY_MS,
                    withdrawal=Withdrawal(id=ended, reason="entered-in-error") if ended else None,
                )
                notes.append(note)
    return notes


def _adverse(patient: bytes, told: Reaction, serious: str) -> bytes:
    lot = f", lot {told.lot}" if told.lot else ""
    return fhir_json(
        resourceType="AdverseEvent",
        meta=meta_of(hints_at(told.symptoms)),
        actuality="actual",
        event={"text": f"{told.symptoms} (after {told.vaccine}{lot})"},
        subject=reference(patient),
        date=told.given,
        seriousness={"text": serious.replace("-", " ") or "not serious"},
        suspectEntity=[{"instance": {"type": "Immunization", "display": told.vaccine}}],
    )


TIMELINE: Final = TimelineSource(kinds=frozenset({EVENT}), open=_notes, find=_entries)
