"""Staff roles, and the sets of them that operations and pages declare: ``CARE | ADMINISTRATOR``."""

from __future__ import annotations

from enum import StrEnum
from typing import Final, TypeAlias


class StaffRole(StrEnum):
    """A staff member's role, such as nurse or pharmacist; one person may have several."""

    RECEPTION = "reception"
    NURSE = "nurse"
    PRESCRIBER = "prescriber"
    PHARMACIST = "pharmacist"
    STOREKEEPER = "storekeeper"
    ADMINISTRATOR = "administrator"


StaffRoles: TypeAlias = frozenset[StaffRole]

ANYBODY: Final = frozenset(StaffRole)
ADMINISTRATOR: Final = frozenset({StaffRole.ADMINISTRATOR})
PRESCRIBER: Final = frozenset({StaffRole.PRESCRIBER})
CARE: Final = PRESCRIBER | {StaffRole.NURSE}
"""Who treats patients and reads their records."""
DESK: Final = CARE | {StaffRole.RECEPTION}
"""Who registers and books patients."""
COUNTER: Final = CARE | {StaffRole.PHARMACIST}
"""Who hands medicines to patients."""
BILLING: Final = DESK | COUNTER | ADMINISTRATOR
"""Who takes payments and files claims."""
STOCK: Final = COUNTER | ADMINISTRATOR | {StaffRole.STOREKEEPER}
"""Who handles goods."""
