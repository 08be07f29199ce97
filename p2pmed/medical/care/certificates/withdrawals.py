"""The view of withdrawn certificates: a withdrawal names the number in its reason, in clear."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.views import Row, View
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.withdrawn_certificates import certificate_notices, withdrawn_number
from p2pmed.mesh.county_requests import signed_thing
from p2pmed.mesh.membership import member
from p2pmed.mesh.questions import QuestionState
from p2pmed.values import replace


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


_WITHDRAWN: Final = b"withdrawn"


def certificate_thing(desk: Desk, number: bytes, signer: bytes) -> Thing:
    """A certificate as the county is asked about it."""
    return replace(
        signed_thing(desk.state(), signer), topic="certificate", arguments=(number, signer)
    )


def look_up_certificate(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """At a county: a certificate by its number and signer, and whether that place withdrew it."""
    number, signer = arguments
    lookup.concerns(place := lookup.place_of(signer))
    noticed = certificate_notices(lookup.unrecorded, number)
    by_notice = any(each.device == signer or each.place == place != "" for each in noticed)
    if by_notice or number in map(withdrawn_number, lookup.written_at(place, "record.retract")):
        lookup.result(_WITHDRAWN, b"\x01")


async def is_withdrawn(desk: Desk, number: bytes, signer: bytes) -> bool:
    """Whether a certificate's signer, or a device of its place, has withdrawn it in any county."""
    thing = certificate_thing(desk, number, signer)
    if desk.asking.as_of(thing).source == "county" and desk.asking.result(thing, _WITHDRAWN):
        return True
    await desk.views.refresh(WITHDRAWALS)
    sql = "SELECT device FROM withdrawn_certificate WHERE number = ?"
    state = desk.state()

    def place_of(device: bytes) -> str:
        return found.place if (found := member(state, device)) else ""

    by = [(key, place_of(key)) for (key,) in desk.views.query(WITHDRAWALS, sql, (number,))]
    by += [(each.device, each.place) for each in certificate_notices(state, number)]
    return any(device == signer or place == place_of(signer) != "" for device, place in by)
