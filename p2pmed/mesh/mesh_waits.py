"""What a mesh waits for, said to people: often they can help.

=========  ================================================================================
quorum     ``count`` more seats must be in sight before anything becomes final
decision   the device broke the protocol, provably: a supervisor decides whether it may vote
vote_key   the seats must change, and the device keeps one for which it has published no key
ballots    an election is open, and ``count`` more members must vote
=========  ================================================================================
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from p2pmed.ledger.state import Readable
from p2pmed.mesh.elections import PERIOD_MS, is_crowded, is_held_up, period_of, turnout
from p2pmed.mesh.seat_changes import dismissal
from p2pmed.mesh.seats import STANDING, is_barred_from_voting, keys_ahead, validator_keys
from p2pmed.quorum.certificate import Epoch
from p2pmed.values import Value


class Wait(Value, kw_only=True):
    """One thing that has to happen first."""

    what: str
    device: bytes = b""
    count: int = 0


def next_election(view: Readable, epoch: Epoch, time_ms: int) -> int | None:
    """When the members vote again (ledger time); ``None`` while there is room for all of them."""
    return (period_of(time_ms) + 1) * PERIOD_MS if is_crowded(view, epoch) else None


def _without_quorum(quorum: int, voices: int, remaining: int) -> Wait:
    if remaining < quorum:
        return Wait(what="recovery")
    return Wait(what="quorum", count=quorum - voices)


def waits_of(
    view: Readable,
    epoch: Epoch,
    *,
    here: Collection[bytes],
    time_ms: int,
    lost: Collection[bytes] = (),
) -> Iterator[Wait]:
    """What the mesh waits for, the worst first; ``here`` are the devices in sight.

    ``lost`` are the seats that are known to be revoked: without a quorum no block can say so.
    """
    validators = validator_keys(epoch)
    voices = sum(node in here and not is_barred_from_voting(view, node) for node in validators)
    if voices < epoch.quorum:
        yield _without_quorum(epoch.quorum, voices, len(validators) - len(lost))
    for device, row in STANDING.scan(view):
        if row.quarantined:
            yield Wait(what="decision", device=device)
    barred = [node for node in validators if is_barred_from_voting(view, node)]
    stands = bool(barred) and dismissal(view, epoch) is None
    if stands or is_held_up(view, epoch, time_ms):
        for node in validators:
            if node not in barred and not keys_ahead(view, node):
                yield Wait(what="vote_key", device=node)
    if is_crowded(view, epoch):
        voted, electors = turnout(view, epoch, time_ms)
        if 2 * voted <= electors:
            yield Wait(what="ballots", count=electors // 2 + 1 - voted)
