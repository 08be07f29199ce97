"""The background task that keeps a county in step with its villages' state machines.

At a county it tells each village whose calls were missed. In a village it sends the machine's rows
once the county can run its calls. Both show a finding meanwhile. ``mesh/machines/restatement.py``
has the rules.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from itertools import count
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS, DiskFull
from p2pmed.mesh.county import anchored_height
from p2pmed.mesh.machines import groups, restatement, villages
from p2pmed.mesh.machines.rows import Writes
from p2pmed.mesh.machines.schema import can_follow
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica import events
from p2pmed.replica.maintenance.findings import NodeFinding
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.node.machines.calls import CallQueue
    from p2pmed.node.ports import OperatorPort

LOOK_S: Final = 0.5
"""Between two looks, however fast the node changes."""
ROUND_S: Final = 30.0
"""How long a validator waits for each connected one before it, which may be sending the rows."""
TRIES: Final = 8
PAUSE_S: Final = 5.0
"""After ``TRIES`` last pieces that a call has overtaken."""
_ROW_BYTES: Final = 8
"""What a row takes in a piece beside its key and value, at most."""
_ADVICE: Final = say(
    "give the county and the village the same version of the application; the village then sends "
    "its rows by itself, by line or by drive"
)

_Rows = tuple[tuple[bytes, bytes | None], ...]


async def keep_in_step(node: OperatorPort, name: str, queue: CallQueue | None) -> None:
    """Run until cancelled, for the machine ``name``; ``queue`` is ``None`` without its class."""
    keeper = _Keeper(node, name, queue)
    async for _ in node.inner.changes.rounds(LOOK_S):
        try:
            await keeper.look()
        except (*REQUEST_ERRORS, DiskFull):
            node.inner.changes.announce()  # so it is tried again


class _Keeper:
    def __init__(self, node: OperatorPort, name: str, queue: CallQueue | None) -> None:
        self._node, self._name, self._queue = node, name, queue
        self._prefix = f"x/{name}/".encode()
        self._shown = ""
        self._due_since: float | None = None

    async def look(self) -> None:
        node, home = self._node, self._node.inner.core.home
        if home is None or home.halted or node.inner.core.is_placing:
            return
        state = node.final_state()
        if villages.is_county(state, home.epoch):
            places = ", ".join(villages.places_out_of_step(state, self._prefix))
            text = say(
                "this county could not run the same calls of {0} as {1}: it does not check them, "
                "and its rows are outdated",
                self._name,
                places,
            )
            self._show(text if places else "")
            if home.seat is not None:
                await self._notify_villages()
            return
        reported = restatement.last_restatement(node.state(), self._prefix, home.ledger)
        text = say(
            "the county could not run the same calls of {0} as this village, and does not check "
            "their answers",
            self._name,
        )
        self._show(text if reported and reported.cause else "")
        if self._queue and self._is_own_round(validator_keys(home.epoch)):
            await self._send_rows(self._queue, home.ledger)

    def _show(self, text: str) -> None:
        finding = NodeFinding("county", "machine_out_of_step", "warn", text, _ADVICE)
        self._node.findings.report(f"machine {self._name} in step", finding if text else None)
        if text and text != self._shown:
            self._node.inner.news.on_notice(events.Alarm("out_of_step", (), text))
        self._shown = text

    # --- at a county --------------------------------------------------------------------------

    async def _notify_villages(self) -> None:
        """Write what has changed. A validator without the class leaves the schema to the others."""
        node, prefix, state = self._node, self._prefix, self._node.final_state()
        if (kind := node.desk.kind(f"{self._name}.calls.missed", 1)) is None:
            return
        causes = villages.ledgers_out_of_step(state, prefix)
        reported = {each.ledger: each for each in restatement.all_reported(node.state(), prefix)}
        is_fit = self._queue is not None and not self._queue.fit.fault()
        agreed = (is_fit and groups.agreed_schema(state, prefix)) or b""
        news = []
        for ledger in sorted({*causes, *reported}):
            before, cause = reported.get(ledger), causes.get(ledger, b"")
            schema = agreed if cause else b""
            if before is None or before.cause != cause or (is_fit and before.schema != schema):
                number, height = before.number + 1 if before else 0, anchored_height(state, ledger)
                news.append(kind.body(ledger, number, cause, height, schema))
        for body in news:
            await node.submit(body)

    # --- in a village -------------------------------------------------------------------------

    def _is_due(self) -> bool:
        """Whether the county lacks rows that are not on their way, and can run what follows."""
        node, prefix, ledger = self._node, self._prefix, self._node.ledger or b""
        if node.inner.core.is_placing:
            return False
        state, reported = (
            node.final_state(),
            restatement.last_restatement(node.state(), prefix, ledger),
        )
        if (
            reported is None
            or not reported.schema
            or not node.desk.knows(f"{self._name}.calls.rows", 1)
        ):
            return False
        agreed = groups.agreed_schema(state, prefix)
        is_stated = restatement.stated_height(state, prefix, ledger) > reported.height
        return not is_stated and agreed is not None and can_follow(reported.schema, agreed)

    def _is_own_round(self, validators: tuple[bytes, ...] | list[bytes]) -> bool:
        node, now = self._node, asyncio.get_running_loop().time()
        if node.key not in validators or not self._is_due():
            self._due_since = None
            return False
        if self._due_since is None:
            self._due_since = now
        before = sum(
            each in node.inner.core.links for each in validators[: validators.index(node.key)]
        )
        return node.inner.changes.is_past(self._due_since + before * ROUND_S)

    async def _send_rows(self, queue: CallQueue, ledger: bytes) -> None:
        """Send all rows, and then what has changed, until a last piece is not overtaken."""
        node, body, numbers = self._node, queue.rules.piece.body, count()
        sent: dict[bytes, bytes] = {}
        for tries in count(1):
            async with queue.turn:  # this node's own calls must not overtake a last piece
                if node.ledger != ledger or not self._is_due():
                    return
                state = node.final_state()
                rows = restatement.stated_rows(state, self._prefix)
                pieces, sent = list(_pieces(restatement.changes(sent, rows))), rows
                if len(pieces) == 1:
                    after = tuple(groups.last_groups(state, self._prefix))
                    await queue.order(
                        body(next(numbers), pieces.pop(), after), restatement.PIECE_BYTES
                    )
            for piece in pieces:
                await queue.order(body(next(numbers), piece, None), restatement.PIECE_BYTES)
            if tries % TRIES == 0:
                await asyncio.sleep(PAUSE_S)


def _pieces(writes: Writes) -> Iterator[_Rows]:
    """At least one."""
    piece: Writes = {}
    space = restatement.PIECE_BYTES
    for key, raw in writes.items():
        size = len(key) + len(raw or b"") + _ROW_BYTES
        if size > space and piece:
            yield tuple(piece.items())
            piece, space = {}, restatement.PIECE_BYTES
        piece[key], space = raw, space - size
    yield tuple(piece.items())
