"""What services about the node itself may ask of it: sticks, updates, meshes, and how it is.

The replica, its shell and the network are on ``Machine`` alone. What services of medical functions
ask stands in ``medical/ports.py``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from p2pmed.functions.ports import Writing
from p2pmed.node.orders import Orders
from p2pmed.node.reading import Reading

if TYPE_CHECKING:
    from p2pmed.functions.function import Function
    from p2pmed.functions.upkeep import Upkeep
    from p2pmed.node.access.pages import Pages
    from p2pmed.node.access.sessions import Sessions
    from p2pmed.node.access.tokens import Tokens
    from p2pmed.node.admin.findings import Findings
    from p2pmed.node.admin.neighbours import Neighbours
    from p2pmed.node.admin.status_types import OpenDiscrepancy
    from p2pmed.node.admin.sync import Sync
    from p2pmed.node.application import Application
    from p2pmed.node.home.updates.service import Updates
    from p2pmed.node.hosting.service_types import Attachments


class Machine(Reading, Writing, Protocol):
    """The node's own parts: for sticks, updates, meshes and whatever tells how it is."""

    applications: tuple[Application, ...]
    has_medicine: bool
    sessions: Sessions
    neighbours: Neighbours
    findings: Findings
    sync: Sync

    if TYPE_CHECKING:  # these are there only for a function that names them in its ``needs``
        attachments: Attachments
        functions: tuple[Function, ...]
        pages: Pages
        root_news: Upkeep
        tokens: Tokens
        updates: Updates

    def discrepancies(self) -> list[OpenDiscrepancy]: ...
    def status(self) -> dict[str, Any]: ...


class Operator(Machine, Orders, Protocol):
    """And what an operator orders."""
