"""Record issued laptop setup kits in the replicated ledger, so the list survives a disk loss.

The transaction is ``county.kits``.
Every village holds it, and gives it back to a county that is set up again. It has nothing secret:
no sealed kit and no code. Implements ``spec/invitations.md``, section 4.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.credentials import CREDENTIAL_BYTES_MAX, place_covers
from p2pmed.kinds.declarations import refuse_named_patient, transaction
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import NotSealed, TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.limits import CREDENTIAL_CHAIN_MAX
from p2pmed.wire.codec import Bytes32, Text, TimeMs, Wire

KITS: Final = "county.kits"
KITS_MAX: Final = 16
"""The most kits in one transaction, which then fits even with the longest names."""
_Credential = Annotated[bytes, msgspec.Meta(max_length=CREDENTIAL_BYTES_MAX)]
_Chain = Annotated[tuple[_Credential, ...], msgspec.Meta(max_length=CREDENTIAL_CHAIN_MAX)]


class ListedKit(Wire):
    """A setup kit's public details, which let a county show, revoke and replace it."""

    key: Bytes32
    credential: _Credential
    line: Annotated[bytes, msgspec.Meta(max_length=2_048)]
    """The kit's encoded line of the sheet of villages."""
    place: Text
    person: Bytes32
    made_ms: TimeMs
    use_by_ms: TimeMs


class CountyKits(Wire):
    """A ledger transaction that registers newly issued setup kits for clinic laptops.

    Its type is ``county.kits``. All of its kits have the same issuing key.
    """

    issuer: _Chain
    kits: Annotated[tuple[ListedKit, ...], msgspec.Meta(min_length=1, max_length=KITS_MAX)]


_LISTS: Final = Table("county_kits", CountyKits, b"yk")
"""Key: the transaction's id (32)."""


def listed_kits(state: Readable) -> Iterator[tuple[tuple[bytes, ...], ListedKit]]:
    """Yield each laptop setup kit registered in the ledger, with its credential chain.

    A kit may be listed twice.
    """
    for _, row in _LISTS.scan(state):
        yield from (((*row.issuer, each.credential), each) for each in row.kits)


@transaction(
    KITS,
    CountyKits,
    refuse_named_patient,
    roles=frozenset({"county"}),
    ordered=False,
    since=9,
    traits=(TransactionTrait.AUTOMATIC, NotSealed.PUBLIC),
)
def _list(act: Act[CountyKits], view: View) -> None:
    """It names no patient. Kits for places outside the author's are passed over."""
    if own := tuple(each for each in act.body.kits if place_covers(act.member.place, each.place)):
        _LISTS.put(view, CountyKits(act.body.issuer, own), act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_list,)
