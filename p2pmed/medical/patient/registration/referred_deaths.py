"""Records or takes back a death where a facility has a patient's referral, and not her keys."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.errors import Conflict
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.stored_summary import death_of
from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.record.access.record_category import with_chosen_category
from p2pmed.medical.record.access.returned_records import (
    CORRECTED,
    referral_for_return,
    result_drafts,
    withdrawal,
)
from p2pmed.medical.record.person import Correction
from p2pmed.medical.record.reported_deaths import death_finding, with_death
from p2pmed.medical.record.typed.fields import DIED

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.access_context import RecordAccess


def death_alone(change: object, known: bytes | None) -> str | None:
    """What a correction says of her death, if it changes nothing else; empty: she is alive."""
    if isinstance(change, Correction):
        is_alone = change.died is not None and change == Correction(died=change.died)
        return change.died if is_alone else None
    if not isinstance(change, bytes) or known is None:
        return None
    new, old = json_members_of(change), json_members_of(known)
    changed = {name for name in {*new, *old} if new.get(name) != old.get(name)}
    return death_of(new) if changed and all(e.startswith("deceased") for e in changed) else None


def referral_for_death(node: RecordAccess, patient: bytes) -> bytes:
    """The referral under which a death is recorded because her details cannot be; else empty."""
    return referral_for_return(node, patient, node.people.category(patient))


async def record_death(
    node: RecordAccess, patient: bytes, died: str, known: bytes | None
) -> tuple[Receipt, bytes]:
    """Put ``died`` in place of what this facility has recorded; also return her details with it.

    Raises ``Conflict`` if that changes nothing.
    """
    details = known or b"{}"
    Correction(died=died).applied(details)  # not before her birth
    own = await node.people.reported_deaths.of(patient, only_own=True)
    recorded = [each.died for each in own] or [death_of(json_members_of(details))]
    if recorded == [died]:
        raise Conflict("nothing to change: this is already saved", code="unchanged")
    drafts = [withdrawal(node, each.entry, CORRECTED if died else "mistake") for each in own]
    if died:
        finding = death_finding("" if died == DIED else died)
        finding["subject"] = {"reference": f"Patient/{patient.hex()}"}
        resource = with_chosen_category(read_resource(encode_json(finding)), Category.GENERAL)
        referral = referral_for_death(node, patient)
        drafts += result_drafts(node, patient, referral, resource, before=len(drafts))
    elif not own:
        raise Conflict("this entry cannot be changed here", hint="ask the person who wrote it")
    receipt = (await node.submit_drafts(drafts))[-1]
    return receipt, with_death(known, died) if died else details
