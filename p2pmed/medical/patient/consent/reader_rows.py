"""Name those who read a patient's record, or ask to, for the list of her readers."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.identity.sealing import box_id
from p2pmed.medical.patient.consent.answers import ReaderRow, RequestRow
from p2pmed.medical.patient.consent.readers import Reader
from p2pmed.medical.patient.consent.requests import Asked
from p2pmed.medical.record.delegation import DELEGATION_PURPOSE
from p2pmed.medical.record.emergency import emergency_of
from p2pmed.medical.record.facilities import holders_named
from p2pmed.values import Moment

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


def _listed(node: Records, grantee: bytes) -> tuple[str | None, str | None]:
    """Name and place of a reader that a village knows only from its county's list."""
    rows = node.desk.listed_places().values()
    found = ((row.name, row.place) for row in rows if grantee in map(box_id, row.keys))
    return next(found, (None, None))


def reader_row(node: Records, held: Reader, device: bytes | None) -> ReaderRow:
    """Name a reader of a patient's record."""
    known = node.desk.describe(device) if device else None
    name, place = (known.name, known.place) if known else _listed(node, held.grantee)
    if held.purpose == DELEGATION_PURPOSE:
        device, name, place = None, "a guardian", None
    elif held.facility:
        device, name, place = (
            None,
            holders_named(node.state(), held.facility),
            held.facility,
        )
    elif where := emergency_of(node.state(), held.grantee):
        device, name, place = None, f"two at {where} in an emergency", where
    return ReaderRow(
        grant=held.grant,
        device=device,
        name=name,
        place=place,
        purpose=held.purpose,
        until=Moment(held.until_ms) if held.until_ms else None,
        categories=held.categories,
        by="patient" if held.proven else "clinic",
        under=held.under or None,
    )


def request_row(node: Records, asked: Asked) -> RequestRow:
    """Name a device that asks to read."""
    known = node.desk.describe(asked.author)
    return RequestRow(
        request=asked.request,
        device=known.device,
        name=known.name,
        place=known.place,
        purpose=asked.purpose,
        categories=asked.categories,
        words=asked.words,
    )
