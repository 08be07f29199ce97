"""Insurance: products whose rules insurer and hospital sign, policies, and claims that every node
calculates alike.

``adjudication.py`` is the calculation, ``insurance.py`` and ``late_claims.py`` the types of
transactions, ``service.py`` what people and programs do with them, ``formatters.py`` how they read
it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.insurance.claims.adjudication import CLAIM_TABLE, policy_row, product_row
    from p2pmed.medical.insurance.claims.unlinkable_claims import insured_name

__all__ = ["CLAIM_TABLE", "FUNCTION", "insured_name", "policy_row", "product_row"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="claim",
    help="individual insurance contracts; new ones belong to a scheme",
    service="p2pmed.medical.insurance.claims.service:Claims",
    attribute="claims",
    needs=("reader",),
    kinds=(
        "p2pmed.medical.insurance.claims.earlier.rules",
        "p2pmed.medical.insurance.claims.insurance",
        "p2pmed.medical.insurance.claims.late_claims",
        "p2pmed.medical.insurance.claims.unlinkable_claims",
    ),
    views=(
        "p2pmed.medical.insurance.claims.views:INSURED",
        "p2pmed.medical.insurance.claims.views:CLAIMED",
    ),
    has_state_views=True,
    pages=("p2pmed.medical.insurance.claims.pages:add_claiming",),
)
