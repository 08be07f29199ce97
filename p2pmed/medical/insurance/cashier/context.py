"""What this folder's service may use of its node. Written by ``make reference``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from p2pmed.medical.context import Records

if TYPE_CHECKING:
    from p2pmed.medical.care.terminology.service import Terminology
    from p2pmed.medical.insurance.cashier.service import Cashier
    from p2pmed.medical.insurance.scheme.service import Scheme
    from p2pmed.medical.patient.search.service import Search
    from p2pmed.medical.supply.medicines.service import Medicines


class CashierContext(Records, Protocol):
    """``Records``, with the service ``cashier`` and what its ``needs`` name."""

    cashier: Cashier
    codes: Terminology
    medicines: Medicines
    scheme: Scheme
    search: Search
