"""An insurer's money: what providers are owed, payments, bank statements, and sealed quarters.

``books.py`` is double entry, and ``bookkeeping.py`` the postings for each event; both are pure.
``rules.py`` keeps the encrypted journal in the ledger, and ``journal.py`` reads and writes it.
``camt.py`` and ``statement_tables.py`` read statements; ``quarter_audit.py`` checks a seal.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.identity.roles import Role

FUNCTION: Final = Function(
    name="payments",
    turn=TurnMode.NONE,  # its accounts have a log and a lock of their own
    help="an insurer's books: what is owed, payments, statements, sealed quarters",
    service="p2pmed.medical.insurance.payments.service:Payments",
    attribute="payments",
    places=(
        *CLINIC_DEVICE_ROLES,
        Role.PHARMACY,
        Role.INSURER,
        Role.COUNTY,
        Role.AUTHORITY,
        Role.REGULATOR,
    ),
    needs=("scheme",),
    kinds=("p2pmed.medical.insurance.payments.rules",),
    local=("p2pmed.medical.insurance.payments.branches",),
    pages=("p2pmed.medical.insurance.payments.pages:add_payments",),
    menu=(Link("/payments", "Payments", "office"),),
    switch=Switch(used="journal", places=(Role.INSURER,)),
)
