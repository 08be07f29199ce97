"""The command and the roles of each built-in operation, so that a menu need not load its service.

``python -m p2pmed.cli.table`` writes the table from the declarations; a test fails if it is out of
date.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Final

import msgspec

from p2pmed.functions.roles import StaffRole
from p2pmed.node.functions import all_functions
from p2pmed.values import Value

OPERATIONS: Final = Path(__file__).parent / "operations.json"


class ListedOperation(Value):
    """What is known of an operation before its service is imported."""

    typed_as: str
    roles: frozenset[StaffRole]


@cache
def listed_operations() -> Mapping[str, ListedOperation]:
    """By their dotted names."""
    return msgspec.json.decode(OPERATIONS.read_bytes(), type=dict[str, ListedOperation])


def operations_text() -> str:
    """What the file must hold, an operation on each line."""
    rows = (
        {operation.operation: {"typed_as": operation.typed_as, "roles": sorted(operation.roles)}}
        for function in all_functions()
        for operation in function.acts()
    )
    return "{\n" + ",\n".join(f" {json.dumps(row)[1:-1]}" for row in rows) + "\n}\n"
