"""Updating one seat at a time, and telling the others which version runs here.

Rule: a device with a seat restarts with another program only while the ledger gives it the turn
(``mesh/programs.py``), and gives the turn back by telling its version, whichever runs then.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS, Conflict, StorageError
from p2pmed.exports import running_version
from p2pmed.identity.keys import short_id
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.membership import member
from p2pmed.mesh.programs import ProgramRuns, ProgramTurn, SlotTaken, turn_of, version_of
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.functions.ports import Ledger, Writing
    from p2pmed.node.ports import NodePort
    from p2pmed.replica.ordering.local_ledger import LocalLedger

LOOK_S: Final = 5.0
"""Between two looks at the rules, however fast the node changes."""
REPORT_S: Final = 1.0
"""Between two reports of a device that waits for its turn."""
REQUEST_S: Final = 60
"""The ledger's time moves with its blocks only, so a turn is asked for though one seems taken."""
FINAL_S: Final = 30
AGAIN: Final = frozenset({SlotTaken.TURN_TAKEN.value, "epoch_stale", "change_pending", ""})
WITHOUT_SLOT: Final = "give --now to update without a turn"
NOTHING_FINAL: Final = "the mesh decides nothing now: too few seats are here"


def name_of(node: Ledger, device: bytes) -> str:
    """What people call a device."""
    known = member(node.state(), device)
    return known.name if known else short_id(device)


async def take_update_slot(
    node: NodePort, patience_s: float, report: Callable[[str], None] = lambda name: None
) -> bool:
    """Wait until no other device with a seat is being updated; whether a turn was needed.

    Raises ``Conflict`` if the mesh does not decide it in time. ``report`` takes the name
    of the device that is waited for.
    """
    clock = asyncio.get_running_loop().time
    end, requested = clock() + patience_s, clock() - REQUEST_S
    changes = node.inner.changes
    async for _ in changes.rounds(REPORT_S):
        if (home := node.inner.core.home) is None or not _votes(node, home):
            break
        if not _knows(node, home.chain.rules):
            raise Conflict(node.meaning("unknown_type"), hint=WITHOUT_SLOT)
        holder = turn_of(node.state(), home.chain.time_ms)
        if holder in (b"", node.key) or changes.is_past(requested + REQUEST_S):
            requested = clock()
            code = await _final_verdict(node, home.epoch.number, end - requested)
            if code == "applied":
                return True
            if code not in AGAIN:
                raise Conflict(node.meaning(code) or code, hint=WITHOUT_SLOT)
        if changes.is_past(end):
            says = say("{0} is being updated", name_of(node, holder)) if holder else NOTHING_FINAL
            raise Conflict(says, hint=say("try again later, or {0}", WITHOUT_SLOT))
        if holder:
            report(name_of(node, holder))
    return False


def _votes(node: NodePort, home: LocalLedger) -> bool:
    """After going back, a program may not know its ledger's rules; nobody misses its vote then."""
    rules = home.chain.rules
    is_too_old = rules and kinds_for_edition(node.inner.core.registry, rules) is None
    return home.seat is not None and not is_too_old


async def _final_verdict(node: Writing, epoch: int, patience_s: float) -> str:
    """The verdict once it is final; empty if it is not in time."""
    receipt = await node.submit(ProgramTurn(epoch=epoch))
    try:
        place = await receipt.decided(timeout=min(FINAL_S, max(1.0, patience_s)))
    except TimeoutError:
        return ""
    return place.verdict.code


async def keep_announcing(node: NodePort) -> None:
    """Tell the others which version runs here, if it is news; until the node closes.

    Once under each edition of the ledger's rules: an older one may not know what is told. A turn
    ends with the first look of a process; one that is taken later is for the next process to end.
    """
    looked: bytes | None = None
    async for _ in node.inner.changes.rounds(LOOK_S):
        if node.inner.shell.stopped.done():
            return
        home = node.inner.core.home
        rules = home.chain.rules if home else b""
        if node.inner.core.links and rules != looked:
            if _knows(node, rules) and (_is_news(node) or (looked is None and _has_slot(node))):
                with suppress(*REQUEST_ERRORS, StorageError):
                    await node.submit(ProgramRuns(version=running_version()))
            looked = rules


def _knows(node: NodePort, rules: bytes) -> bool:
    """Whether the ledger's rules have the types by which versions are told and turns taken."""
    newest = node.inner.core.registry
    known = kinds_for_edition(newest, rules) if rules else newest
    return known is not None and known.find("program.runs", 1) is not None


def _is_news(node: Ledger) -> bool:
    return bool(version_of(node.state(), node.key) != running_version())


def _has_slot(node: NodePort) -> bool:
    home = node.inner.core.home
    return home is not None and turn_of(node.state(), home.chain.time_ms) == node.key
