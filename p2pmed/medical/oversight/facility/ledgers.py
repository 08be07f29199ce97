"""Bring an admitted laptop into its clinic's ledger, if it had none or one of its own."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.mesh.colleagues import JOINED_FACILITY_TABLE, last_answer

if TYPE_CHECKING:
    from p2pmed.medical.oversight.facility.context import FacilitiesContext


async def share_ledger(node: FacilitiesContext) -> bool:
    """Take this device's next step towards one ledger; return whether none is left for it."""
    state, colleagues, is_done = node.state(), node.consent.facility.holders(), True
    for key, joined in list(JOINED_FACILITY_TABLE.scan(state)):
        answer = last_answer(state, key[:32], joined.place)
        if key[:32] in colleagues and answer is not None:
            ledgers = ledger_of(node, joined.id), ledger_of(node, answer.id)
            is_done &= await node.mesh.uniting.step(key[:32], *ledgers)
    return is_done


def ledger_of(node: FacilitiesContext, name: bytes) -> bytes:
    """The ledger in which a transaction's author lived when it wrote it; empty if in none."""
    entry = node.find(name)
    return entry.envelope.ledger if entry else b""
