"""Say with a revocation which of the device's last entries may be a thief's."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says
from p2pmed.functions.typed_lookups import parse_clinic_time
from p2pmed.functions.wide_parameters import IntOrDate
from p2pmed.ledger.drafts import Draft
from p2pmed.mesh.lost_work import LOST, STOLEN, CredentialLost, TheftNotice, stolen_since
from p2pmed.mesh.membership import member
from p2pmed.mesh.outcomes import is_powerless

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort


def read_since(desk: Desk, text: str) -> int:
    """Read a past moment, or *never* as 0."""
    if text.strip().casefold() == "never":
        return 0
    since_ms = parse_clinic_time(desk.days, text, "since")
    if since_ms > desk.now_ms():
        raise Invalid.of("since", "that is still to come")
    return since_ms


StolenSince: TypeAlias = Annotated[
    IntOrDate | None,
    Says(
        metavar="TIME",
        help="from when a thief may have used it near its village's other computers; or never",
        find=read_since,
    ),
]
"""A moment in milliseconds since 1970, or 0 for never; ``None`` keeps what was said before."""


async def note_loss(node: NodePort, device: bytes, since_ms: int | None) -> None:
    """Let a revoked laptop's work count as far as its village had received it before a time."""
    state = node.state()
    lost = member(state, device)
    if lost is None or device == node.key or not (is_powerless(lost) and node.desk.knows(LOST, 1)):
        return  # its work then ends where this ledger's copy of its log does
    said = stolen_since(state, device)
    if said is None or since_ms not in (None, said):
        await node.desk.write_by_itself([Draft(body=CredentialLost(device, since_ms or 0))])
        if (since_ms or said) and node.desk.knows(STOLEN, 1):
            await node.desk.write_by_itself([Draft(body=TheftNotice(device, since_ms or 0))])
