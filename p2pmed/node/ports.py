"""What services about the node itself may ask of it: sticks, updates, meshes, and how it is.

The replica, its shell and the network are on ``NodePort`` alone. What services of medical functions
ask stands in ``medical/context.py``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from p2pmed.functions.ports import Writing
from p2pmed.node.node_reader import Reading
from p2pmed.node.orders import Orders

if TYPE_CHECKING:
    from collections.abc import AsyncIterable, Callable, Mapping, Sequence
    from pathlib import Path

    from p2pmed.functions.function import Function
    from p2pmed.node.application import Application
    from p2pmed.node.desk import NodeDesk
    from p2pmed.node.sessions import Sessions
    from p2pmed.node.status.findings import Findings
    from p2pmed.node.status.neighbours import Neighbours
    from p2pmed.node.status.status_types import OpenDiscrepancy
    from p2pmed.node.status.sync_status import Sync


class DeskPort(Writing, Protocol):
    """``Writing``, with all that a node's own desk has beyond ``Desk``."""

    @property
    def desk(self) -> NodeDesk: ...


class NodePort(Reading, Writing, Protocol):
    """The node's own parts: for sticks, updates, meshes and whatever tells how it is."""

    applications: tuple[Application, ...]
    has_medicine: bool
    neighbours: Neighbours
    findings: Findings
    sync: Sync

    @property
    def sessions(self) -> Sessions: ...
    def discrepancies(self) -> list[OpenDiscrepancy]: ...
    def status(self) -> dict[str, Any]: ...


class OperatorPort(NodePort, Orders, Protocol):
    """And what an operator orders."""


class HostPort(OperatorPort, Protocol):
    """And the program's own functions, which only the desk may see without ``needs``."""

    functions: tuple[Function, ...]


class AttachmentStore(Protocol):
    """What updates and USB drives ask of an application's attachments. Links are opaque here."""

    async def add(
        self,
        source: AsyncIterable[bytes],
        *,
        title: str,
        copies: int,
        report: Callable[[int, int], None],
    ) -> Any:
        """Store a file; the answer's ``link.url`` names it."""

    def read_link(self, url: str, /) -> Any: ...
    def is_dropped(self, link: Any) -> bool: ...
    async def drop(self, link: Any) -> None: ...
    async def fetch(self, link: Any, *, report: Callable[[int, int], None]) -> None: ...
    async def write(self, link: Any, path: Path, *, report: Callable[[int, int], None]) -> None: ...
    async def shared_files(self, place: str = "") -> dict[bytes, Sequence[bytes]]: ...
    def status(self) -> Mapping[str, Any]: ...


class FilesOperatorPort(OperatorPort, Protocol):
    """The context of a service that names ``attachments`` in its ``needs``."""

    @property
    def attachments(self) -> AttachmentStore: ...
