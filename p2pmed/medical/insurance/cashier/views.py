"""Views of receipts and of charged records, so that no list reads them all."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.insurance.cashier.rules import RECEIPTS, ReceiptRow
from p2pmed.mesh.colleagues import facility_places

ISSUED: Final = View(
    name="patient_receipts",
    tables={
        "patient_receipt": "place TEXT, time INT, number INT, claim BLOB, visit BLOB, once BLOB"
    },
    indexes=tuple(f"patient_receipt ({each})" for each in ("time", "claim", "visit", "once")),
    source=RECEIPTS,
    state=lambda desk, key, e: [
        ("patient_receipt", e.place, e.time, e.number, e.body.claim, e.body.visit, e.body.once)
    ],
)


def issued(desk: Desk, where: str, *values: Any) -> list[tuple[bytes, ReceiptRow]]:
    """The receipts that meet a condition of SQL, oldest first."""
    sql = f"SELECT key FROM patient_receipt WHERE {where} ORDER BY time, number"  # noqa: S608
    keys = desk.views.query(ISSUED, sql, values)
    return [(key, row) for (key,) in keys if (row := RECEIPTS.get(desk.state(), key))]


def has_issued(desk: Desk) -> bool:
    """Whether this facility has ever signed a receipt."""
    sql = "SELECT 1 FROM patient_receipt WHERE place = ? LIMIT 1"
    return bool(desk.views.query(ISSUED, sql, (own_place(desk),)))


def first_issued_ms(desk: Desk) -> int | None:
    """When this facility signed its first receipt."""
    sql = "SELECT time FROM patient_receipt WHERE place = ? ORDER BY time LIMIT 1"
    places = facility_places(desk.state(), own_place(desk))
    return min((at for e in places for (at,) in desk.views.query(ISSUED, sql, (e,))), default=None)


def sales_beside(desk: Desk, at_ms: int, *, is_later: bool, most: int) -> list[bytes]:
    """The ids of this facility's sales until a moment, or after that; the nearest first."""
    sales = "SELECT key FROM patient_receipt WHERE place = ? AND length(claim) = 0 AND time"
    side = ">= ? ORDER BY time, number" if is_later else "< ? ORDER BY time DESC, number DESC"
    values = own_place(desk), at_ms + 1, most
    return [key for (key,) in desk.views.query(ISSUED, f"{sales} {side} LIMIT ?", values)]


def _charged(record: OpenedRecord) -> Iterator[Row]:
    # An idle node loads this module for ``ISSUED`` and needs none of these.
    from p2pmed.medical.care.visits import day_of_care
    from p2pmed.medical.fhir.json import parse_json
    from p2pmed.medical.supply.medicines import BILL

    if record.ours and record.type != "Patient":
        has_bill = record.type == "Encounter" or BILL.encode() in record.raw
        day = day_of_care(parse_json(record.raw, "record")) if has_bill else None
        is_handed = has_bill and record.type != "Encounter"
        yield "charged", day, record.written_ms, int.from_bytes(record.id[:4]), is_handed


CHARGED: Final = View(
    name="charged records",
    tables={"charged": "day INT, written INT, mark INT, is_hand_over INT"},
    indexes=("charged (day) WHERE day IS NOT NULL",),
    record=_charged,
    ours_only=True,
)
"""This facility's records. ``day`` is null unless the record begins a bill; the sum of a patient's
``mark`` changes with any of them."""


def _returned(desk: Desk, entry: Entry) -> Iterator[Row]:
    from p2pmed.medical.supply.drugs import ReturnPack

    if isinstance(body := desk.body(entry), ReturnPack) and body.on_counter:
        yield "pack_not_taken", body.gtin, body.serial


NOT_TAKEN: Final = View(
    name="packs not taken",
    tables={"pack_not_taken": "gtin TEXT, serial TEXT"},
    kinds=("drug.return",),
    transaction=_returned,
    kept_only=True,
)
"""The packs that never left the counter, and so go off their bills."""
