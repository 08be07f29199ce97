"""Copies what a recall needs from a record before the patient closes it to the clinic."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.typed_lookups import own_place
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.recall_contacts import (
    BILLS_MAX,
    CONTACTS,
    SHEETS_MAX,
    Contact,
    KeptAfterDecline,
    KeptBill,
    closed_sheets,
    contact_envelope,
    loose_lots,
    phones_of,
)
from p2pmed.medical.record.declines import KEPT_BYTES_MAX, AccessDecline
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.text import printable

if TYPE_CHECKING:
    from p2pmed.medical.patient.consent.context import ConsentContext


async def keep_contact(node: ConsentContext, patient: bytes) -> None:
    """Copy what a recall needs from a record that is about to close; durable on return."""
    if contact := await _contact(node, patient):
        sealed = contact_envelope(node, patient).wrap(node.keys.box_public, codec.encode(contact))
        CONTACTS.put(node.desk.disk, patient, sealed)
        await node.desk.flush()


async def sealed_decline(
    node: ConsentContext, patient: bytes, *, keeps_contact: bool
) -> AccessDecline:
    """Build a patient's ``access.decline``, with what the clinic keeps of her record."""
    contact = await _contact(node, patient) if keeps_contact else None
    written, owed = list[bytes](), dict[bytes, KeptBill]()
    for name in linked_pseudonyms(node.state(), patient):
        written += (*node.hooks.sheet_entries(name), *closed_sheets(node, name))
        owed |= {each.visit: each for each in await node.hooks.bills_to_keep(name)}
    sheets, bills = (*dict.fromkeys(written),)[-SHEETS_MAX:], (*owed.values(),)[:BILLS_MAX]
    raw = codec.encode(
        KeptAfterDecline((contact,) if contact else (), keeps_contact, sheets, bills)
    )
    if contact and len(raw) > KEPT_BYTES_MAX - 1024:  # years of medicines: the newest lots
        contact = replace(contact, lots=tuple(sorted(contact.lots, key=lambda e: -e[2])[:64]))
        raw = codec.encode(KeptAfterDecline((contact,), keeps_contact, sheets, bills))
    key = lookups.own_key(node)
    return AccessDecline(public_key_id(key), contact_envelope(node, patient).wrap(key, raw))


async def _contact(node: ConsentContext, patient: bytes) -> Contact | None:
    details, items = None, []
    with contextlib.suppress(Denied, NotFound), reads_to("select"):
        details = await node.people.details(patient)
        items = await node.timelines.held_items(patient, person=True)
    audit = node.reader.searches_of([(patient, Category.GENERAL)])
    if details is None or not audit:
        return None
    from p2pmed.medical.fhir.display.stored_summary import describe_person

    person, place = describe_person(details), own_place(node.desk)
    if person["died"]:
        return None
    return Contact(
        name=person["name"],
        birth_date=person["birth_date"],
        phone=printable(phones_of(details)),
        lots=tuple(
            (*lot, each.recorded_ms)
            for each in items
            if each.kind == "MedicationDispense" and not each.retracted
            if each.resource and (node.desk.describe(each.author).place or "") == place
            for lot in loose_lots(each.resource)
        ),
        audit=tuple(audit),
    )
