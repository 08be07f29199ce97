"""Declare transaction types: a body, its rules, and the tables that they write.

>>> from p2pmed.kinds import Act, Table, View, Wire, transaction
>>> class Refuelled(Wire):
...     litres: int
>>> FUEL = Table("van.fuel", Refuelled)
>>> @transaction("van.refuel", Refuelled, roles={"clinic"})
... def refuel(act: Act[Refuelled], view: View) -> None:
...     FUEL.add(view, act.body, act.entry.id)

The built-in types are declared the same way; ``docs/reference/transaction-types.md`` lists them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:
    from p2pmed.kinds.concerns import Concerns, EntryReach
    from p2pmed.kinds.declarations import Family, KindOptions, transaction
    from p2pmed.kinds.reasons import RefusalReason, Rejection
    from p2pmed.kinds.registry import Act, Checked, Kind, Refusal
    from p2pmed.kinds.tables import Table
    from p2pmed.ledger.state import Readable, View
    from p2pmed.wire.codec import Wire

__all__ = [
    "Act",
    "Checked",
    "Concerns",
    "EntryReach",
    "Family",
    "Kind",
    "KindOptions",
    "Readable",
    "Refusal",
    "RefusalReason",
    "Rejection",
    "Table",
    "View",
    "Wire",
    "transaction",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())


def __dir__() -> list[str]:
    return sorted(__all__)
