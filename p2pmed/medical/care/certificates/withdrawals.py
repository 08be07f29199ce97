"""The view of withdrawn certificates: a withdrawal names the number in its reason, in clear."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.views import Row, View
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.withdrawn_certificates import certificate_notices, withdrawn_number
from p2pmed.mesh.membership import member


def _rows(desk: Desk, entry: Entry) -> Iterator[Row]:
    if number := withdrawn_number(desk.body(entry)):
        yield "withdrawn_certificate", number, entry.author


WITHDRAWALS: Final = View(
    name="withdrawn certificates",
    tables={"withdrawn_certificate": "number BLOB, device BLOB"},
    indexes=("withdrawn_certificate (number)",),
    kinds=("record.retract",),
    transaction=_rows,
)


async def is_withdrawn(desk: Desk, number: bytes, signer: bytes) -> bool:
    """Whether a certificate's signer, or a device of its place, has withdrawn it in any county."""
    await desk.views.refresh(WITHDRAWALS)
    sql = "SELECT device FROM withdrawn_certificate WHERE number = ?"
    state = desk.state()

    def place_of(device: bytes) -> str:
        return found.place if (found := member(state, device)) else ""

    by = [(key, place_of(key)) for (key,) in desk.views.query(WITHDRAWALS, sql, (number,))]
    by += [(each.device, each.place) for each in certificate_notices(state, number)]
    return any(device == signer or place == place_of(signer) != "" for device, place in by)
