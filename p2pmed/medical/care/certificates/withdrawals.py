"""The view of withdrawn certificates: a withdrawal names the number in its reason, in clear."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.views import Row, View
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.records import RecordRetract

WITHDRAWN: Final = "certificate-"
"""How the reason begins for which a certificate is taken back; its number follows."""


def _rows(desk: Desk, entry: Entry) -> Iterator[Row]:
    body = desk.body(entry)
    if isinstance(body, RecordRetract) and body.reason.startswith(WITHDRAWN):
        with contextlib.suppress(ValueError):
            number = bytes.fromhex(body.reason.removeprefix(WITHDRAWN).partition("-")[0])
            yield "withdrawn_certificate", number, entry.author


WITHDRAWALS: Final = View(
    name="withdrawn certificates",
    tables={"withdrawn_certificate": "number BLOB, device BLOB"},
    indexes=("withdrawn_certificate (number)",),
    kinds=("record.retract",),
    transaction=_rows,
)


async def withdrawn_by(desk: Desk, number: bytes) -> list[bytes]:
    """The devices that have withdrawn the certificate of this number."""
    await desk.views.refresh(WITHDRAWALS)
    sql = "SELECT device FROM withdrawn_certificate WHERE number = ?"
    return [device for (device,) in desk.views.query(WITHDRAWALS, sql, (number,))]
