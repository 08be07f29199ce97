"""The actors of the demonstration: one operating-system process each, as anybody would run them."""

from __future__ import annotations

import asyncio
import contextlib
from pathlib import Path
from typing import Any, Final

from p2pmed.app.admin.control_client import call_running_node
from p2pmed.errors import P2pmedError
from p2pmed.testing.processes import RealNode

ANSWER_S: Final = 300


class Actor(RealNode):
    """One node: its home, and its process while it runs."""

    def __init__(self, home: Path, passphrase: str) -> None:
        super().__init__(0, home, (), {"P2PMED_PASSPHRASE": passphrase})
        self.status: dict[str, Any] = {}
        """As it last answered."""
        self.note = "not started"

    async def start(self) -> None:
        """Start the process, and wait until it is ready. Raises ``P2pmedError``."""
        await super().start()
        self.note = "running"

    async def ask(self, operation: str, seconds: float = ANSWER_S, **values: Any) -> dict[str, Any]:
        """One operation of the node. Raises ``P2pmedError`` with its sentence."""
        async with asyncio.timeout(seconds):
            return await call_running_node(self.home, operation, values, lambda progress: None)

    async def look(self) -> dict[str, Any]:
        """Its status now; the last one known if it does not answer."""
        if self.runs:
            with contextlib.suppress(P2pmedError, TimeoutError):
                self.status = await self.ask("general.status")
        return self.status

    async def kill(self) -> None:
        """SIGKILL, as a power cut for the process; returns when it is gone."""
        self.note = "killed"
        await super().kill()
