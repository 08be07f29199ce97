"""What a patient pays: a signed receipt that sets each amount beside its list price.

``rules.py`` keeps receipts in the ledger, encrypted, and ``receipts.py`` writes and opens them.
``bills.py`` gathers a visit's charges, claim and receipts, ``prices.py`` proposes prices, and
``visit_bill.py`` sets them against each other. ``debts.py`` finds the open bills, and
``stamps.py`` spares it the settled ones. ``sale.py`` builds a sale, whose goods ``counter.py``
takes from the shelf unless ``unpaid_goods.py`` finds that they may have left. ``settlements.py``
keeps a hand-over on one bill, and ``closed_bills.py`` a debt after its record has closed.
``offline_payments.py`` is for laptops that were cut off.
``service.py`` is ``node.cashier``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Switch
from p2pmed.identity.roles import Role

FUNCTION: Final = Function(
    name="cashier",
    help="take payments from patients, and give signed receipts that show the list price",
    service="p2pmed.medical.insurance.cashier.service:Cashier",
    attribute="cashier",
    places=(
        *CLINIC_DEVICE_ROLES,
        Role.PHARMACY,
        Role.INSURER,
        Role.COUNTY,
        Role.AUTHORITY,
        Role.REGULATOR,
    ),
    context="records",
    needs=("codes", "medicines", "scheme", "search"),
    hooks=("bills_to_keep", "has_claim", "money_to_settle", "number_and_amount", "own_prices"),
    kinds=("p2pmed.medical.insurance.cashier.rules",),
    views=(
        "p2pmed.medical.insurance.cashier.views:ISSUED",
        "p2pmed.medical.insurance.cashier.views:CHARGED",
        "p2pmed.medical.insurance.cashier.views:NOT_TAKEN",
    ),
    local=("p2pmed.medical.insurance.cashier.rows",),
    has_state_views=True,
    pages=("p2pmed.medical.insurance.cashier.pages:add_cashier",),
    switch=Switch(places=tuple(Role)),
)
