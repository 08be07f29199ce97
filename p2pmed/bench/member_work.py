"""Benchmark the CPU time and network bytes that a consensus group uses to commit one command.

All members run in this process, without sockets or disks. It is run by its path, and uses only
names that version 0.5.0 has, so that it measures whichever package is first on ``PYTHONPATH``.
"""

from __future__ import annotations

import json
import random
import time
from collections import deque
from typing import Any, Final, Literal

from p2pmed.consensus import Member, public_key

COMMAND: Final = bytes(500)
CASES: Final[dict[str, tuple[Literal["bft", "raft"], int, bool, int, int]]] = {
    # engine, members, whether a follower proposes, commands in flight, commands
    "leader": ("raft", 3, False, 1_000, 10_000),
    "follower": ("raft", 3, True, 1_000, 5_000),
    "lone": ("raft", 3, False, 1, 200),
    "bft": ("bft", 4, False, 1_000, 2_000),
}


def measure(
    engine: Literal["bft", "raft"], size: int, at_follower: bool, burst: int, total: int
) -> tuple[float, float]:
    """Measure a consensus group's total CPU microseconds and network bytes per command."""
    secrets = [bytes([n]) * 32 for n in range(size)]
    keys = [public_key(secret) for secret in secrets]
    members = [
        Member(engine, keys, secret, stored={}, now=0, rng=random.Random(secret))
        for secret in secrets
    ]
    wire, applied, now, sent = deque[Any](), [0] * size, 0, 0

    def carry_out(index: int, ready: Any) -> None:
        wire.extend((index, *each) for each in ready.send)
        applied[index] += len(ready.committed)

    def advance(ms: int) -> None:
        nonlocal now, sent
        now += ms
        for index, member in enumerate(members):
            if now >= member.deadline:
                carry_out(index, member.tick(now))
        while wire:
            sender, receiver, message = wire.popleft()
            sent += len(message)
            carry_out(receiver, members[receiver].receive(sender, message, now))

    for _ in range(300):
        advance(10)
    leader = members[0].leader
    assert leader is not None
    proposer, sent, start = (leader + at_follower) % size, 0, time.process_time()
    for done in range(burst, total + 1, burst):
        for _ in range(burst):
            carry_out(proposer, members[proposer].propose(COMMAND, now))
        while min(applied) < done:
            advance(1)
    return (time.process_time() - start) / total * 1e6, sent / total


if __name__ == "__main__":
    found: dict[str, float] = {}
    for name, case in CASES.items():
        found[f"{name} time"], found[f"{name} bytes"] = measure(*case)
    print(json.dumps(found))
