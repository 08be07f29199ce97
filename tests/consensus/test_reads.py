"""``ReadBarriers``: which reader is answered when, and how."""

import pytest

from p2pmed.consensus.interface import ReadAt, ReadFailed
from p2pmed.consensus.reads import READERS_MAX, ReadBarriers, ReadResult


def test_readers_are_bounded_and_answered_once():
    reads = ReadBarriers(lambda number: None)
    first, second, *_ = (reads.begin(reader, 0).token for reader in range(READERS_MAX))
    assert reads.settle(ReadAt(first, 5), 4) == []
    assert reads.is_full
    assert reads.settle(ReadFailed(second), 4) == [(1, ReadResult.NO_QUORUM)]
    assert (reads.settle(ReadFailed(second), 4), reads.is_full) == ([], False)
    assert reads.give_up() == [(reader, ReadResult.NO_QUORUM) for reader in range(2, READERS_MAX)]
    assert (reads.reached(5), reads.reached(6)) == ([(0, ReadResult.CONFIRMED)], [])


@pytest.mark.promise("machines.md", "Commands and reads are linearizable")
def test_an_answer_that_names_the_seal_is_asked_again_in_the_next_epoch():
    """At or above the seal the next epoch's validators may know more; below it, it stands."""
    begun = {}
    reads = ReadBarriers(begun.get)
    for reader, height in (("below", 6), ("seal", 7), ("tail", 9)):
        assert reads.settle(ReadAt(reads.begin(reader, 0).token, height), 5) == []
    begun[1] = 8
    over = ReadResult.EPOCH_OVER
    assert reads.reached(7) == [("below", ReadResult.CONFIRMED), ("seal", over), ("tail", over)]
    again = reads.begin("seal", 1).token
    assert reads.settle(ReadAt(again, 7), 7) == [("seal", ReadResult.CONFIRMED)]
