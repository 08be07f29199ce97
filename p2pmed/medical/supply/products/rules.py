"""Products as a transaction: ``gtin.describe``.

Rule: a GTIN belongs to one maker, and an authority says to which. Until it does, two manufacturers
that were cut off from each other may both claim one: neither is refused, since each ledger would
refuse another, and people are asked.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import OVERSEER_ROLES, Role, role_texts
from p2pmed.ledger.state import View
from p2pmed.medical.supply.products.rows import PRODUCTS, Product, ProductRow, Said
from p2pmed.mesh.discrepancies import record_discrepancy
from p2pmed.wire.codec import Wire

PRODUCTS_MAX: Final = 500
"""In one transaction."""


class ProductRefusal(RefusalReason):
    """Why a product is not taken."""

    GTIN_OF_ANOTHER = "gtin_of_another", "This bar code (GTIN) belongs to another manufacturer."
    GTIN_TWICE = "gtin_twice", "Two manufacturers say that this bar code (GTIN) is theirs."


class DescribeProducts(Wire):
    """``gtin.describe``: these GTINs stand for these products."""

    products: Annotated[tuple[Product, ...], msgspec.Meta(min_length=1, max_length=PRODUCTS_MAX)]

    @property
    def fault(self) -> str:
        """A product that cannot be, or that stands twice."""
        gtins = [each.gtin for each in self.products]
        if len(set(gtins)) < len(gtins):
            return "products: a GTIN stands twice"
        return next((each.fault for each in self.products if each.fault), "")


def _check(act: Act[DescribeProducts], view: View) -> Checked:
    if act.body.fault or act.entry.envelope.subject:
        return Rejection.MALFORMED
    own = all(each.maker == act.member.place for each in act.body.products)
    return None if own or _oversees(act) else ProductRefusal.GTIN_OF_ANOTHER


def _oversees(act: Act[DescribeProducts]) -> bool:
    return not OVERSEER_ROLES.isdisjoint(act.member.roles)


@transaction(
    "gtin.describe",
    DescribeProducts,
    _check,
    everywhere=True,
    contradicts=True,
    roles=OVERSEER_ROLES | role_texts(Role.MANUFACTURER),
    refusals=ProductRefusal,
    since=5,
    title="description of a product",
)
def _describe(act: Act[DescribeProducts], view: View) -> None:
    """Refused `gtin_of_another` when a manufacturer names another one as the maker. Two that claim
    one GTIN open a discrepancy, `gtin_twice`; what an authority says counts.
    """
    entry, place = act.entry, "" if _oversees(act) else act.member.place
    for each in act.body.products:
        said = Said(hlc=entry.envelope.hlc, id=entry.id, place=place, product=each)
        key, nothing = each.gtin.encode("ascii"), ProductRow(said=())
        known, written = (e.get(view, key) or nothing for e in (PRODUCTS, PRODUCTS.written))
        PRODUCTS.put(view, written.after(said), key)
        row = known.after(said)
        new = place and place not in {other.place for other in known.said}
        if new and known.makers and row.makers != (place,):
            reason, now = ProductRefusal.GTIN_TWICE.value, act.context.time_ms
            record_discrepancy(view, reason, known.said[0].id, entry.id, now)


KINDS: Final[tuple[Kind[Any], ...]] = (_describe,)
