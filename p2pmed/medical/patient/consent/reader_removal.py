"""End one row of the list of readers, whatever it reads by. Implements ``spec/care.md``, 3d."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.errors import REQUEST_ERRORS, Conflict, Denied, Invalid, NotFound
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.patient.consent.answers import AccessBasis, ReaderRow
from p2pmed.medical.patient.consent.reader_list import who_reads
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.link_grants import granted_with
from p2pmed.medical.record.access.lookups import ending_refs
from p2pmed.medical.record.access.medicine_names import open_category_keys
from p2pmed.medical.record.consent import AccessRevoke, grant_row
from p2pmed.medical.record.grant_sources import ending_with
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records
    from p2pmed.medical.record.access.patient_keys import UnlockedKeys


async def end_accesses(node: Records, patient: bytes, access: bytes, reader: str) -> Receipt:
    """End the row with the id ``access``, or else all rows of the ``reader`` of that name."""
    if access:
        rows = [each for each in who_reads(node, patient) if each.grant == access][:1]
    elif reader.strip():
        rows = _rows_called(node, patient, reader)
    else:
        raise Invalid(
            "choose whose access to end",
            hint="choose whose access to end, or choose to end this clinic's own access",
        )
    _must_keep_own(node, patient, {access, *(each.grant for each in rows)})
    if not rows:  # the list shows it as a part of another row, or it has not begun
        return await node.consent.revoke(patient, access)
    receipts = []
    for row in rows:
        if row.grant in (each.grant for each in who_reads(node, patient)):  # else it went along
            receipts.append(await _end_access(node, row))
            note_saved_so_far(
                say("the end of the temporary access to the record"), say("end the access again")
            )
            await node.catch_up()
    return receipts[-1]


def _must_keep_own(node: Records, patient: bytes, ended: set[bytes]) -> None:
    passed_on, held = ending_with(node.state(), patient, ended), node.opener.secrets()
    ours = {e.grant for e in node.consent.known_readers(patient) if e.grantee in held} - passed_on
    if ours and ours <= ended:
        raise Invalid(
            "that is this clinic's own access: without it the clinic cannot read or add to the "
            "patient's record",
            hint=(
                "if the patient wants that, choose to end this clinic's own access (--own). Her "
                "name and telephone are kept for medicine recalls, unless she refuses that too "
                "(--no-recall-calls)"
            ),
        )


def _rows_called(node: Records, patient: bytes, text: str) -> list[ReaderRow]:
    """All that one reader reads by; ``text`` are its name, its place, or that's last part."""
    rows, typed = who_reads(node, patient), " ".join(text.casefold().split())
    places = {each.place for each in rows if typed in _names_of(each)}
    if len(places) > 1:
        raise Invalid.of(
            "reader",
            "more than one person or facility with access has that name",
            hint="enter the facility's full name",
        )
    found = [e for e in rows if typed in _names_of(e) or (e.place and e.place in places)]
    if not (open_ones := [each for each in found if not each.is_ended]):
        raise NotFound.of(
            "reader",
            "that access does not exist, or has ended",
            hint="see `p2pmed patient readers`",
        )
    return open_ones


def _names_of(row: ReaderRow) -> set[str]:
    place = row.place or ""
    return {each.casefold() for each in (row.name, place, place.rpartition("/")[2]) if each}


def kept_key(node: Records, patient: bytes) -> UnlockedKeys | None:
    """The key of a patient without a card, where this clinic's grant cannot change her keys."""
    with suppress(*REQUEST_ERRORS):
        if not any(open_category_keys(node, patient, Category.CONSENT)):
            return node.hooks.alone(patient)
    return None


async def _end_access(node: Records, row: ReaderRow) -> Receipt:
    if row.is_ended:
        raise Conflict("this access has ended already")
    if grant_row(node.state(), row.patient, row.grant):
        return await node.consent.revoke(row.patient, row.grant)
    if row.basis is AccessBasis.EMERGENCY:
        return await node.hooks.close_emergency(row.grant)
    if row.basis is AccessBasis.REFERRAL:
        return await _end_referral(node, row)
    requested = node.find(row.grant)
    if requested and clinic_of(node.desk).shares_place(requested.author):
        return await node.hooks.close_consultation(row.grant)
    return await _stop(node, row)


async def _end_referral(node: Records, row: ReaderRow) -> Receipt:
    """It stays open for the answer, unless this device cannot change the patient's keys."""
    if not any(open_category_keys(node, row.patient, Category.CONSENT)):
        return await node.hooks.close_referral(row.grant)
    for grant in granted_with(node.desk, row.patient, row.grant):
        with suppress(Denied, NotFound):  # it was revoked before
            await node.consent.revoke(row.patient, grant.id)
            note_saved_so_far(
                say("the end of the temporary access to the record"), say("end the access again")
            )
    return await _stop(node, row)


async def _stop(node: Records, row: ReaderRow) -> Receipt:
    """Write the revocation that ``is_stopped`` finds."""
    consent, patient = node.consent, row.patient
    await node.catch_up()
    epoch, wraps = consent.new_epoch(patient)
    body = AccessRevoke(grant=row.grant, epoch=epoch, wraps=wraps, proof=b"")
    refs = ending_refs(node, patient, row.grant, *consent.standing(patient))
    draft = Draft(body=consent.by_patient(body, "revoke", patient), subject=patient, refs=refs)
    return (await node.submit_drafts([draft]))[-1]
