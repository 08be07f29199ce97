"""Referrals and claims as FHIR, for programs that follow them; no timeline has these entries."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.columns import DECIMALS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.patient.timelines import TimelineItem
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.records import record_row
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.registration.context import RegistrationContext

KINDS: Final = {"referral.send": "ServiceRequest", "claim.submit": "Claim", "scheme.claim": "Claim"}
"""The FHIR type of each transaction type."""


def entries(node: RegistrationContext, patient: bytes, types: Container[str]) -> list[Entry]:
    """A patient's referrals and claims, as far as ``types`` has their FHIR types."""
    names = list[bytes]()
    if "ServiceRequest" in types:
        names += (name for name, _ in REFERRAL_TABLE.scan(node.state(), patient))
    if "Claim" in types:
        names += (each.claim for each in node.service("claims").cover(patient).claims)
        names += (each.claim for each in node.service("scheme").book.of_patient(patient))
    return sorted(filter(None, map(node.find, names)), key=lambda each: each.envelope.hlc)


async def of_patient(
    node: RegistrationContext, patient: bytes, types: Container[str]
) -> list[TimelineItem]:
    """Read the referrals and claims among a patient's ``entries`` that open here."""
    items = [await case_item(node, each) for each in entries(node, patient, types)]
    return [each for each in items if each is not None]


def claims_in(entry: Entry, body: object) -> list[bytes]:
    """The claim that a transaction decides or takes back, if it does."""
    is_insurance = entry.kind.startswith(("claim.", "scheme."))
    return [claim] if is_insurance and (claim := getattr(body, "claim", b"")) else []


async def case_item(node: RegistrationContext, entry: Entry) -> TimelineItem | None:
    """A referral or a claim, opened and audited by its service; ``None`` while it is closed."""
    read = {"referral.send": _referral, "claim.submit": _claim, "scheme.claim": _scheme_claim}
    try:
        patient, members = await read[entry.kind](node, entry)
    except Denied, NotFound:
        return None
    if not patient or is_erased(node.state(), patient):
        return None
    kind, wall, receipt = KINDS[entry.kind], entry.envelope.wall, node.receipt(entry.id)
    return TimelineItem(
        id=entry.id,
        patient=patient,
        kind=kind,
        resource=fhir_json(resourceType=kind, id=entry.id.hex(), **members),
        occurred_ms=wall,
        recorded_ms=entry.envelope.hlc >> 16,
        author=entry.author,
        actor=entry.envelope.actor,
        final=receipt.final_place is not None,
        retracted=False,
        superseded=False,
        refusal="" if receipt.verdict.applied else receipt.verdict.code,
    )


async def _referral(node: Records, entry: Entry) -> tuple[bytes, Mapping[str, Any]]:
    return await node.hooks.referral_as_fhir(entry)


async def _claim(node: RegistrationContext, entry: Entry) -> tuple[bytes, Mapping[str, Any]]:
    shown = node.service("claims").show(entry.id)
    visits = (record_row(node.state(), each) for each in shown.encounters)
    patient = next((each.subject for each in visits if each), b"")
    lines = ((e.item, e.quantity, e.amount) for e in getattr(node.body(entry), "lines", ()))
    return patient, _claimed(patient, entry, shown.currency, lines, shown.withdrawn)


async def _scheme_claim(node: Records, entry: Entry) -> tuple[bytes, Mapping[str, Any]]:
    patient, currency, lines, is_cancelled = node.hooks.claimed_items(entry.id)
    return (
        (patient, _claimed(patient, entry, currency, lines, is_cancelled)) if lines else (b"", {})
    )


def _claimed(
    patient: bytes,
    entry: Entry,
    currency: str,
    lines: Iterable[tuple[str, int, int]],
    is_cancelled: bool,
) -> Mapping[str, Any]:
    """``lines`` are item, quantity, and amount in minor units."""

    def money(amount: int) -> dict[str, Any]:
        return {"value": Decimal(amount).scaleb(-DECIMALS.get(currency, 2)), "currency": currency}

    given = list(lines)
    return {
        "status": "cancelled" if is_cancelled else "active",
        "use": "claim",
        "patient": patient_reference(patient),
        "created": instant_of(entry.envelope.wall),
        "item": [
            {
                "sequence": number,
                "productOrService": {"text": item},
                "quantity": {"value": quantity},
                "net": money(amount),
            }
            for number, (item, quantity, amount) in enumerate(given, 1)
        ],
        "total": money(sum(amount for _, _, amount in given)),
    }
