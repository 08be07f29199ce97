"""Staff roles, and the sets of them that operations and pages declare: ``CARE | ADMINISTRATOR``."""

from __future__ import annotations

from enum import StrEnum
from typing import Final, TypeAlias


class StaffRole(StrEnum):
    """A staff member's role, such as nurse or pharmacist; one person may have several."""

    RECEPTION = "reception"
    """Registers and books patients, and takes payments."""
    NURSE = "nurse"
    """Treats patients, reads their records, and hands out medicines."""
    PRESCRIBER = "prescriber"
    """Does what a nurse does, and prescribes."""
    PHARMACIST = "pharmacist"
    """Hands out medicines, handles goods, and takes payments."""
    STOREKEEPER = "storekeeper"
    """Handles goods."""
    ADMINISTRATOR = "administrator"
    """Manages the node and its staff; also handles goods and payments."""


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
