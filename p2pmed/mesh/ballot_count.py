"""How ballots are counted, and how a Raft mesh goes to what was elected: plain sums, no state."""

from __future__ import annotations

from collections.abc import Mapping, Sequence


def approvals(
    electors: Sequence[bytes], ballots: Mapping[bytes, Sequence[bytes]]
) -> dict[bytes, int] | None:
    """How many approve each elector; ``None`` unless more than half of them have voted."""
    cast = [ballots[device] for device in electors if device in ballots]
    if 2 * len(cast) <= len(electors):
        return None
    counts = dict.fromkeys(electors, 0)
    for approved in (device for ballot in cast for device in ballot if device in counts):
        counts[approved] += 1
    return counts


def one_step(validators: list[bytes], winners: list[bytes], *, most: int) -> list[bytes]:
    """Raft goes from one set of seats to another one seat at a time.

    A seat is given before one is taken, as long as there are less than ``most``.
    """
    new = [device for device in winners if device not in validators]
    lost = [device for device in sorted(validators) if device not in winners]
    if new and (not lost or (len(validators) <= len(winners) and len(validators) < most)):
        return [*validators, new[0]]
    return [device for device in validators if not lost or device != lost[0]]
