"""An insurance scheme: products, families' policies, and claims that only their parties read.

The ledger keeps signed facts, in any order, and sees no item and no amount of a claim. Whoever has
the keys calculates the same from them: ``claim_prices.py`` one claim, ``policies.py`` premiums and
cover, ``family_claims.py`` a family's claims across places that are cut off. ``book.py`` opens the
facts, and ``service.py`` is ``node.scheme``. ``claims`` keeps the contracts of earlier versions.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function
from p2pmed.functions.hooks import Switch
from p2pmed.identity.roles import Role

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.insurance.scheme.argument_types import ClaimId
    from p2pmed.medical.insurance.scheme.book import SchemeBook, by_family, charged_ms
    from p2pmed.medical.insurance.scheme.charge_items import ListedCharge, VisitClaim
    from p2pmed.medical.insurance.scheme.claim_answers import (
        JudgedClaim,
        Order,
        Status,
        cost_of,
        is_taken_back,
    )
    from p2pmed.medical.insurance.scheme.item_products import counted_name
    from p2pmed.medical.insurance.scheme.rules import (
        CLAIMS,
        HEADS,
        NAMES,
        Kept,
        SchemeReport,
        SchemeShow,
        claim_head,
        note_dispute,
        order,
    )
    from p2pmed.medical.insurance.scheme.service import Scheme

__all__ = [
    "CLAIMS",
    "FUNCTION",
    "HEADS",
    "NAMES",
    "ClaimId",
    "JudgedClaim",
    "Kept",
    "ListedCharge",
    "Order",
    "Scheme",
    "SchemeBook",
    "SchemeReport",
    "SchemeShow",
    "Status",
    "VisitClaim",
    "by_family",
    "charged_ms",
    "claim_head",
    "cost_of",
    "counted_name",
    "is_taken_back",
    "note_dispute",
    "order",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="scheme",
    help="insurance: products, families, premiums, claims",
    service="p2pmed.medical.insurance.scheme.service:Scheme",
    attribute="scheme",
    context="records",
    hooks=("claimed_items", "insurance_keys", "insurance_topics"),
    needs=("charts", "codes", "linking", "medicines"),
    kinds=("p2pmed.medical.insurance.scheme.rules",),
    tasks=("keep",),
    hears=("heard",),
    woken_by=("p2pmed.medical.insurance.scheme.rules:PRODUCTS",),
    views=(
        "p2pmed.medical.insurance.scheme.views:SENT",
        "p2pmed.medical.insurance.scheme.views:TAKEN",
        "p2pmed.medical.insurance.scheme.views:DECIDED",
        "p2pmed.medical.insurance.scheme.views:RETRACTED",
        "p2pmed.medical.insurance.scheme.views:REFILINGS",
        "p2pmed.medical.insurance.scheme.views:DEAD",
    ),
    has_state_views=True,
    pages=("p2pmed.medical.insurance.scheme.pages:add_insurance",),
    switch=Switch(places=tuple(Role)),
)
