"""Whether another ledger's machines can run this one's calls, which a merge runs again there.

That ledger's state is not here. So while it awaits a merge its seats offer their agreed schemas in
their logs (``upkeep.tend``), and this reads them.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BATCH_ENTRIES_MAX

if TYPE_CHECKING:
    from p2pmed.mesh.machines.schema import Schema
    from p2pmed.replica.interface import Core


class OfferedTypes:
    """The schemas that seats have offered last; their logs are read a stretch at each question."""

    def __init__(self) -> None:
        self._read: dict[LogKey, int] = {}
        self._offers: dict[tuple[bytes, str], Schema] = {}
        self.is_behind = False
        """Whether the last ``fits`` left entries unread: it reads a batch of each log."""

    def fits(self, core: Core, state: Readable, validators: Collection[bytes]) -> bool | None:
        """Whether this program's machines fit what ``validators`` offer; ``None`` if not known."""
        self.is_behind = False
        for kind in (each.name for each in core.registry if each.name.endswith(".calls.group")):
            from p2pmed.mesh.machines import groups
            from p2pmed.mesh.machines.schema import conflict, read_schema

            if raw := groups.agreed_schema(state, f"x/{kind.partition('.')[0]}/".encode()):
                own = read_schema(raw)
                if not (
                    offers := [
                        o for validator in validators if (o := self._offer(core, validator, kind))
                    ]
                ):
                    return None
                if all(each.version != own.version or conflict(own, each) for each in offers):
                    return False
        return True

    def _offer(self, core: Core, validator: bytes, kind: str) -> Schema | None:
        from p2pmed.mesh.machines import groups
        from p2pmed.mesh.machines.schema import read_schema

        for log in core.logs.of_author(validator):
            start = self._read.get(log.key, 0)
            end = self._read[log.key] = min(log.durable_next, start + BATCH_ENTRIES_MAX)
            self.is_behind |= end < log.durable_next
            for entry in core.logs.entries(log.key, start, end):
                if isinstance(body := core.registry.body(entry), groups.Group):
                    with suppress(*groups.UNREADABLE):
                        for name, raw, _ in groups.calls_in(body):
                            if name == groups.OFFER:
                                self._offers[validator, entry.kind] = read_schema(raw)
        return self._offers.get((validator, kind))
