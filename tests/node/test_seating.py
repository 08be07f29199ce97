"""What an engine is told of the life of other seats."""

from __future__ import annotations

import pytest

from p2pmed.consensus.interface import ValidatorAlive
from p2pmed.engine import Instant
from p2pmed.gossip.messages import Have, Pong
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.membership.validators import ALIVE_MS
from p2pmed.testing.village import Village


def test_an_engine_is_told_of_every_answer_and_of_other_words_now_and_then(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A flood of gossip does not wake it at each message; no ping is ever kept from it."""
    village = Village(1)
    assert village.form()
    node = village.nodes[0]
    assert node.replica is not None
    assert node.home is not None
    validators = node.replica.ledgers.validators
    peer, seat = next(iter(validators.seats.items()))
    told: list[int] = []

    def run(turn: StepEffects, event: ValidatorAlive) -> None:
        assert event == ValidatorAlive(seat)
        told.append(turn.now)

    monkeypatch.setattr(node.home, "run", run)
    start = village.simulation.now + ALIVE_MS
    for after in range(ALIVE_MS + 1):
        validators.lives(StepEffects(Instant(start + after)), peer, Have(()))
    assert told == [start, start + ALIVE_MS]
    for after in range(3):
        validators.lives(StepEffects(Instant(start + ALIVE_MS + after)), peer, Pong(1))
    assert len(told) == 5
