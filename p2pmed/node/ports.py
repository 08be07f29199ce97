"""What services about the node itself may ask of it: sticks, updates, meshes, and how it is.

The replica, its shell and the network are on ``Machine`` alone. What services of medical functions
ask stands in ``medical/ports.py``.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any, Literal, Protocol

from p2pmed.functions.ports import Writing

if TYPE_CHECKING:
    from p2pmed.functions.function import Function
    from p2pmed.functions.upkeep import Upkeep
    from p2pmed.ledger.genesis import Genesis
    from p2pmed.ledger.state import Readable
    from p2pmed.ledger.transaction import Entry
    from p2pmed.node.access.pages import Pages
    from p2pmed.node.access.sessions import Sessions
    from p2pmed.node.access.tokens import Tokens
    from p2pmed.node.admin.findings import Findings
    from p2pmed.node.admin.neighbours import Neighbours
    from p2pmed.node.application import Application
    from p2pmed.node.home.updates.service import Updates
    from p2pmed.node.inner import Inner
    from p2pmed.node.service_types import Attachments
    from p2pmed.sync.bundle import OrderFrame, StateFrame


class Machine(Writing, Protocol):
    """The node's own parts: for sticks, updates, meshes and whatever tells how it is."""

    inner: Inner
    applications: tuple[Application, ...]
    has_medicine: bool
    sessions: Sessions
    neighbours: Neighbours
    findings: Findings

    if TYPE_CHECKING:  # these are there only for a function that names them in its ``needs``
        attachments: Attachments
        functions: tuple[Function, ...]
        pages: Pages
        root_news: Upkeep
        tokens: Tokens
        updates: Updates

    @property
    def port(self) -> int: ...
    def is_anchored(self, entry: Entry) -> bool: ...
    def discrepancies(self) -> list[dict[str, Any]]: ...
    def meaning(self, verdict: str) -> str: ...
    def status(self) -> dict[str, Any]: ...


class Operator(Machine, Protocol):
    """And what an operator orders: ``Node`` says what each does."""

    def final_state(self) -> Readable: ...
    async def read_barrier(self, *, timeout: float = 10.0) -> int: ...  # noqa: ASYNC109
    async def found_mesh(
        self,
        members: Iterable[bytes] = (),
        *,
        engine: Literal["bft", "raft"] = "bft",
        liars: int | None = None,
        name: str = "mesh",
        patience_s: int = 10,
        successor: bool = False,
    ) -> bytes: ...
    def mesh_offers(self) -> list[tuple[bytes, Genesis]]: ...
    async def accept_mesh(self, proposer: bytes) -> bytes: ...
    async def follow(self, ledger: bytes) -> None: ...
    async def import_entries(self, entries: Sequence[bytes]) -> int: ...
    async def import_chain(
        self, ledger: bytes, founding: bytes, blocks: Sequence[bytes]
    ) -> int: ...
    async def import_state(
        self, frames: Sequence[StateFrame | OrderFrame], *, needed: bool = False
    ) -> int: ...
    async def resume_voting(self) -> None: ...
    async def prune(self, *, dry: bool = False) -> tuple[int, int]: ...
    def dial(self, address: str) -> None: ...
