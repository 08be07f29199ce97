"""Which of two channels to one peer survives: the same one at both ends."""

from __future__ import annotations

import pytest

from p2pmed.discovery.channel_choice import QUIET_MS, ChannelFacts, survives

OWN = b"\x00" * 32
PEER = b"\x01" * 32


def standing(dialler: bytes, binding: bytes, boot: bytes = b"b", quiet_ms: int = 0) -> ChannelFacts:
    return ChannelFacts(dialler=dialler, boots=(b"a", boot), binding=binding, quiet_ms=quiet_ms)


@pytest.mark.parametrize("new_dialler", [OWN, PEER])
@pytest.mark.parametrize("old_dialler", [OWN, PEER])
def test_both_ends_keep_the_same_channel_in_either_order(
    new_dialler: bytes, old_dialler: bytes
) -> None:
    """Whichever of two channels an end saw first, the survivor is the same."""
    first, second = standing(new_dialler, b"1"), standing(old_dialler, b"2")
    assert survives(first, second) != survives(second, first)
    if new_dialler != old_dialler:
        assert survives(first, second) == (new_dialler == min(OWN, PEER))


def test_a_restart_and_a_dead_line_let_the_new_channel_win() -> None:
    """A peer of another boot, or an old channel long silent, gives way whoever dialled."""
    old, new = standing(OWN, b"1"), standing(PEER, b"2")
    assert not survives(new, old)
    assert survives(standing(PEER, b"2", boot=b"c"), old)
    assert survives(new, standing(OWN, b"1", quiet_ms=QUIET_MS + 1))
    assert not survives(new, standing(OWN, b"1", quiet_ms=QUIET_MS))
