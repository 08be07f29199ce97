"""The arguments of the operations about who reads a record."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Annotated, TypeAlias

from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.functions.wide_parameters import IdOrHex
from p2pmed.medical.argument_types import CategoryName
from p2pmed.medical.record.access.ended_access import declined_grants
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.consent import active_grants as grants_in_force
from p2pmed.medical.record.delegation import REQUESTS
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.links import linked_pseudonyms

if TYPE_CHECKING:
    from collections.abc import Iterable


LOOK = "see `p2pmed patient readers`"


def _grant(desk: Desk, text: str, patient: bytes) -> bytes:
    found = grants_in_force(desk.state(), patient, desk.now_ms())
    found += declined_grants(desk, patient)  # a script may go on to end these one by one
    about = (e for name in linked_pseudonyms(desk.state(), patient) for e in desk.about(name))
    cases = (e for e in about if e.kind in ("referral.send", "consult.request", "emergency.open"))
    return find_by_id_prefix({*(e.id for e in found), *(e.id for e in cases)}, text, "grant", LOOK)


def _request(desk: Desk, text: str, patient: bytes) -> bytes:
    found = REQUESTS.scan(desk.state(), patient)
    return find_by_id_prefix((request for request, _ in found), text, "request", LOOK)


GrantId: TypeAlias = Annotated[
    IdOrHex, Says(help="the reference number of the access to end", find=_grant, of="patient")
]
RequestId: TypeAlias = Annotated[
    IdOrHex, Says(help="the request for access that you are answering", find=_request, of="patient")
]
Ticked: TypeAlias = Annotated[
    Iterable[CategoryName],
    Says(
        option="category",
        help="a confidential part of the record to give access to as well",
        items=32,
    ),
]
Why: TypeAlias = Annotated[Purpose, Says(metavar="CODE", help="why")]
AnyCategory: TypeAlias = Annotated[Category, Says(metavar="CATEGORY")]
ConfidentialText: TypeAlias = Annotated[
    str, Says(seen_by="here", help="a confidential message to the patient", limit=256)
]
Passphrase: TypeAlias = Annotated[
    str, Says(form="secret", help="the patient's passphrase", limit=256)
]
