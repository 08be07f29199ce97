"""Seal what a pharmacy writes about a prescription."""

from __future__ import annotations

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.fields import check_body
from p2pmed.medical.care.prescriptions.bodies import PrescriptionGive
from p2pmed.medical.care.prescriptions.contents import (
    PharmacyDispensing,
    seal_dispensing,
    wrap_for_readers,
)
from p2pmed.medical.care.prescriptions.prescription_lookup import FoundPrescription
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.sealed_body import SealBinding


def supply_of(
    desk: Desk,
    found: FoundPrescription,
    quantity: int,
    *,
    medicine: str,
    reason: str,
    packs: tuple[str, ...],
) -> PrescriptionGive:
    """Build the transaction that says what was handed over."""
    said = found.prescribed
    assert said is not None  # ``ask_about`` has seen it
    assert found.key is not None
    dispensed = PharmacyDispensing(
        patient=said.patient,
        birth=said.birth,
        reach=said.reach,
        medicine=medicine,
        reason=reason,
        packs=packs,
        pharmacy=desk.clinic_name(),
    )
    check_body(dispensed)
    place = SealBinding(network=desk.network, patient=found.name, author=desk.key)
    return PrescriptionGive(
        prescription=found.id,
        day=desk.days.this_day(),
        quantity=quantity,
        told=reported_here(desk, found),
        sealed=seal_dispensing(dispensed, key=found.key, place=place, entropy=desk.entropy),
    )


def reported_here(desk: Desk, found: FoundPrescription) -> tuple[WrappedKeys, ...]:
    """The key for each till of this place: the sheet goes home with the patient."""
    if found.key is None:
        return ()
    readers = desk.readers_at(own_place(desk))
    return wrap_for_readers(found.key, readers, network=desk.network, name=found.name)
