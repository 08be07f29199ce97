"""Defines how a surgical operation is stored in the ledger's state.

``care/surgery`` has the rest.

From edition 9 an operation's plan is a record like any other, with a row in ``RECORDS``. An earlier
one has only this row, and gets the other when it is amended or withdrawn.
The rules for records need this row.
"""

from __future__ import annotations

from typing import Final

from p2pmed.kinds.tables import Table
from p2pmed.wire.codec import Bytes16, Bytes32, OptionalId, Wire

PLANNED: Final = "surgery.plan"


class SurgeryRow(Wire):
    """State of an operation: its plan's id."""

    patient: Bytes16
    author: Bytes32
    entry: Bytes32
    closed: OptionalId


SURGERIES: Final = Table("surgery", SurgeryRow, b"sg")
"""Key: id of the plan transaction (32)."""
