"""How to reach a patient who has ended this clinic's access, if a medicine is recalled.

Before the record closes, the device copies name, birth date, telephone and the lots of loose
medicines that this place gave. The copy goes into her ``access.decline``, encrypted to the clinic,
and into a row of ``Space.LOCAL``, encrypted to the device. It is shown only for a recalled lot
or a late answer, each showing is audited, and it is erased with the patient. That entry also keeps
the sums of her open bills.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError
from p2pmed.functions.hooks import Erased
from p2pmed.functions.local import LocalTable
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.access.ended_access import (
    declined_as,
    has_access_ended,
    last_access_decline,
)
from p2pmed.medical.record.declines import AccessDecline, declined_patients
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.names.name_spelling import may_be_one_birth, name_words
from p2pmed.medical.record.searches import AuditSearch
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, OptionalId, Wire

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess


MEDICINE: Final = "urn:p2pmed:medicine"
LOT: Final = "urn:p2pmed:lot"
SHEETS_MAX: Final = 256
BILLS_MAX: Final = 48
CONTACTS: Final = LocalTable(b"recall contact.", erased="hook")


class Contact(Wire):
    """What is kept of one patient."""

    name: str
    birth_date: str
    phone: str
    lots: tuple[tuple[str, str, int], ...]
    """Of loose medicines: code, lot, and when it was given."""
    audit: tuple[AuditSearch, ...]
    """The audit entry for a showing, made while the patient's keys were still open here."""


class KeptBill(Wire):
    """The sums of a bill that was open when its patient said no. It names no care or medicine."""

    visit: Bytes32
    day: str
    currency: str
    names: tuple[bytes, ...]
    """What receipts call the visit."""
    charged: int
    """What the receipts outside the claim must add up to, in minor units."""
    claim: OptionalId
    prepaid: int
    """The part of the claim's share that other receipts than the claim's own have paid."""


class KeptAfterDecline(Wire):
    """What a patient's no leaves with every laptop of the clinic."""

    contact: tuple[Contact, ...]
    """None if she wants no calls."""
    wants_calls: bool
    sheets: tuple[Bytes32, ...]
    """The entries of her prescriptions, which a laptop without her keys could not recognise."""
    bills: tuple[KeptBill, ...] = ()


def loose_lots(dispense: bytes) -> Iterator[tuple[str, str]]:
    """Code and lot of the loose medicine that a FHIR MedicationDispense handed out."""
    members = parse_json(dispense, "record")
    concepts = json_objects([members.get("medicationCodeableConcept")])
    codings = [each for one in concepts for each in json_objects(one.get("coding"))]
    for code in (
        text_or_empty(each.get("code")) for each in codings if each.get("system") == MEDICINE
    ):
        for each in json_objects(members.get("identifier")):
            if each.get("system") == LOT and members.get("status") == "completed":
                yield code, text_or_empty(each.get("value"))


def phones_of(patient: bytes) -> str:
    """Every telephone number of a FHIR Patient."""
    telecom = json_objects(parse_json(patient, "record").get("telecom"))
    return ", ".join(
        text_or_empty(each.get("value")) for each in telecom if each.get("system") == "phone"
    )


def closed_sheets(node: RecordAccess, patient: bytes) -> tuple[bytes, ...]:
    """The entries of a patient's prescriptions, as her latest decline lists them."""
    return kept.sheets if (kept := _kept(node, patient)) else ()


def kept_bills(node: RecordAccess, patient: bytes) -> tuple[KeptBill, ...]:
    """The bills that were open at a patient's latest decline, unless she has granted again."""
    kept = _kept(node, patient)
    return kept.bills if kept and kept.bills and has_access_ended(node.desk, patient) else ()


def _kept(node: RecordAccess, patient: bytes) -> KeptAfterDecline | None:
    no = (
        last_access_decline(node.desk, patient)
        if declined_as(node.desk, patient) == patient
        else None
    )
    entry = node.find(no.id) if no else None
    if entry is None or entry.is_blank or not isinstance(body := node.body(entry), AccessDecline):
        return None
    with contextlib.suppress(DecodeError):
        if raw := contact_envelope(node, patient).one_for([body], node.desk.secrets()):
            return codec.decode(raw, KeptAfterDecline)
    return None


async def drop_contact(node: RecordAccess, patient: bytes) -> None:
    """Delete the copy, if there is one."""
    if CONTACTS.get(node.desk.disk, patient) is not None:
        CONTACTS.put(node.desk.disk, patient, None)
        node.desk.disk.scrub()
        await node.desk.flush()


def erase(erased: Erased) -> None:
    """Delete the copy with the patient, or with the registration."""
    if erased.wholly or erased.registration in erased.records:
        CONTACTS.put(erased.disk, erased.patient, None)


def kept_lots(node: RecordAccess) -> Iterator[tuple[bytes, str, str, int]]:
    """Patient, code, lot and time of the loose medicines in all copies."""
    for patient in _with_copies(node):
        if contact := _opened(node, patient):
            yield from ((patient, *lot) for lot in contact.lots)


async def contacts(node: RecordAccess, patients: Iterable[bytes]) -> dict[bytes, Contact]:
    """Audit, then return the copies of those ``patients`` whose records are closed here.

    Pass only patients who got a recalled lot, or about whom a late answer has come.
    """
    kept_as = {each: declined_as(node.desk, each) or each for each in patients}
    found = {each: kept for each, name in kept_as.items() if (kept := _opened(node, name))}
    await node.reader.listed_by([each for contact in found.values() for each in contact.audit])
    return found


def declined_called(node: RecordAccess, name: str, birth_date: str) -> list[bytes]:
    """The patients whose copy has these words in its name, and this birth date. It shows none."""
    words, copies = {*name_words(name)}, {e: _opened(node, e) for e in _with_copies(node)}
    born = {e: c.birth_date for e, c in copies.items() if c and words <= {*name_words(c.name)}}
    return [e for e, day in born.items() if day == birth_date or may_be_one_birth(day, birth_date)]


def _with_copies(node: RecordAccess) -> Iterable[bytes]:
    local = (key for key, _ in CONTACTS.rows(node.desk.disk))
    return dict.fromkeys((*local, *declined_patients(node.state())))


def _opened(node: RecordAccess, patient: bytes) -> Contact | None:
    sealed, kept = CONTACTS.get(node.desk.disk, patient), _kept(node, patient)
    if not (sealed or kept) or not has_access_ended(node.desk, patient):
        return None
    if kept and not (sealed and kept.wants_calls):
        return next(iter(kept.contact), None)
    raw = contact_envelope(node, patient).unwrap(sealed or b"", node.sessions._boxes().values())
    return codec.decode(raw, Contact) if raw else None


def contact_envelope(node: RecordAccess, patient: bytes) -> ReaderEnvelope:
    return ReaderEnvelope("recall contact", (node.network, patient), padding=256)
