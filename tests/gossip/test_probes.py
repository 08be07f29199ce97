"""Before a silent peer is given up, others are asked."""

from __future__ import annotations

import random

import pytest

from p2pmed.engine import Instant
from p2pmed.gossip.events import SendMessage
from p2pmed.gossip.overlay_messages import SILENCE_MS_MAX, Probe
from p2pmed.gossip.probes import NEVER_SEEN, QUESTION, Probes, answer, suspect_ms
from p2pmed.limits import PEER_SILENT_MS

from .test_gossip_engine import Net, Node

GONE, *OTHERS = [bytes([n]) * 32 for n in range(6)]
NOW = Instant(20_000)


def suspect() -> tuple[Probes, list[bytes]]:
    probes = Probes(random.Random(1))
    sent = probes.silent(GONE, [GONE, *OTHERS], NOW)
    assert {each.message for each in sent} == {Probe(GONE, QUESTION)}
    return probes, [each.peer for each in sent]


def test_three_others_are_asked_once() -> None:
    """The silent peer is not among them, and its next missed ping asks nobody again."""
    probes, asked = suspect()
    assert len(set(asked)) == 3
    assert GONE not in asked
    assert probes.silent(GONE, OTHERS, NOW) == []


def test_who_has_nobody_to_ask_gives_up_at_once() -> None:
    """Two nodes alone are as quick as before."""
    probes = Probes(random.Random(1))
    assert probes.silent(GONE, [GONE], NOW) == []
    assert probes.given_up(NOW) == [GONE]


def test_a_peer_that_another_hears_gets_a_new_channel_now() -> None:
    """It lives: what is broken is our channel."""
    probes, asked = suspect()
    assert probes.given_up(NOW) == []
    probes.answered(asked[0], answer(GONE, 300), NOW)
    assert probes.given_up(NOW) == [GONE]


def test_each_confirmation_shortens_the_wait() -> None:
    """From six times the shortest wait down to it, and only by those who were asked, once."""
    probes, asked = suspect()
    waits = [probes.deadline()]
    probes.answered(next(each for each in OTHERS if each not in asked), answer(GONE, None), NOW)
    for teller in asked:
        probes.answered(teller, answer(GONE, None), NOW)
        probes.answered(teller, answer(GONE, None), NOW)
        waits.append(probes.deadline())
    assert waits == [NOW + 24_000, NOW + 14_000, NOW + 8_200, NOW + 4_000]


@pytest.mark.parametrize(("size", "shortest"), [(3, 4_000), (10, 4_000), (32, 6_000), (64, 7_200)])
def test_a_larger_cell_waits_longer(size: int, shortest: int) -> None:
    """4 s times the decimal logarithm of its size."""
    assert suspect_ms(size, 3, 3) == shortest
    assert suspect_ms(size, 3, 0) == 6 * shortest


def test_a_word_of_the_peer_ends_the_suspicion() -> None:
    """Whatever others say afterwards."""
    probes, asked = suspect()
    probes.heard(GONE)
    probes.answered(asked[0], answer(GONE, None), NOW)
    assert len(probes) == 0
    assert probes.deadline() is None


def test_answers_stay_within_their_bounds() -> None:
    """A peer that was silent for a day is told as an hour."""
    assert answer(GONE, 86_400_000).heard_ms == SILENCE_MS_MAX
    assert answer(GONE, None).heard_ms == NEVER_SEEN


@pytest.mark.parametrize(("deaf", "waits_ms"), [(1, 0), (4, 4_000)])
def test_a_cell_tells_a_broken_line_from_a_dead_peer(deaf: int, waits_ms: int) -> None:
    """Whom others still hear gets a new channel at once; whom nobody hears, after the shortest
    wait. Alone with its suspicion a node would wait six times as long.
    """
    net = Net(5, 1)
    net.mesh()
    net.run(5_000)
    gone, *others = net.nodes
    lost = {frozenset((gone, other)) for other in others[:deaf]}
    asked_at: dict[bytes, int] = {}
    send = net.send

    def lossy(node: Node, effect: SendMessage) -> None:
        if frozenset((node.me, effect.peer)) not in lost:
            send(node, effect)
            if isinstance(effect.message, Probe) and effect.message.heard_ms == QUESTION:
                asked_at.setdefault(node.me, net.now)

    net.send = lossy  # type: ignore[method-assign]
    until = net.now + 10 * PEER_SILENT_MS
    while not (dropped := [node for node in net.nodes.values() if node.dropped]):
        net.run(10)
        assert net.now < until
    waited = net.now - asked_at[dropped[0].me]
    assert waits_ms <= waited <= waits_ms + 50
