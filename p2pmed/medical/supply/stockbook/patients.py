"""Which patient got something: sealed to the place that gave it, and to nobody else."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.desk import Desk
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.named_things import READERS_MAX, wrap_for_readers
from p2pmed.medical.supply.shops import facility_of
from p2pmed.medical.supply.stockbook.rules import MovementEndKind, StockMove
from p2pmed.medical.supply.stockbook.views import moves_of_gift

DOMAIN: Final = "stock"


def seal_for_place(desk: Desk, patient: bytes, place: str) -> tuple[WrappedKeys, ...]:
    """The patient's pseudonym for a place. Raises ``Invalid`` if nobody there can read it."""
    readers = desk.readers_at(facility_of(place))[:READERS_MAX]
    if not readers:
        raise Invalid.of(
            "patient",
            "this computer cannot record who received the item in a way that the "
            "facility can read later",
            hint="issue it to the ward, or record it on a clinic computer",
        )
    return wrap_for_readers(patient, readers, domain=DOMAIN, network=desk.network, name=desk.key)


def patient_of(desk: Desk, entry_id: bytes) -> bytes | None:
    """Who got what an entry of the book gave; ``None`` for nobody, and for whoever may not know."""
    entry = desk.find(entry_id)
    body = desk.body(entry) if entry is not None else None
    if entry is None or not isinstance(body, StockMove):
        return None
    return sealed_patient(desk, body.told, entry.author)


def sealed_patient(desk: Desk, reader_keys: Iterable[WrappedKeys], author: bytes) -> bytes | None:
    """Inverse of ``seal_for_place``; ``None`` for whoever may not know."""
    return ReaderEnvelope(DOMAIN, (desk.network, author)).one_for(reader_keys, desk.secrets())


def had_before(desk: Desk, patient: bytes, gifts: Collection[bytes], place: str) -> bool:
    """Whether a patient got something of these gifts at a place before."""
    for entry_id, row in (each for gift in gifts for each in moves_of_gift(desk, place, gift)):
        given = any(
            move.gift in gifts and move.target.kind is MovementEndKind.PATIENT for move in row.moves
        )
        if given and patient_of(desk, entry_id) == patient:
            return True
    return False
