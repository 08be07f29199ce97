"""A store on a slow disk commits and folds in separate steps."""

from contextlib import closing

import pytest

from p2pmed.node.views import store


@pytest.fixture
def slow(tmp_path, monkeypatch):
    monkeypatch.setattr(store, "SLOW_S", -1)
    with closing(store.Store(tmp_path / "views.db", schema=(), columns=(), indexed=0)) as opened:
        opened.fold()
        yield opened


def test_a_slow_disk_gets_the_commit_first_and_the_fold_at_the_next_call(slow):
    """The file itself changes only in the second step, and the store is due until then."""
    slow.note(b"name", b"MARKER")
    assert not slow.save()
    assert b"MARKER" not in slow.path.read_bytes()
    assert slow.is_due
    assert slow.save()
    assert b"MARKER" in slow.path.read_bytes()
    assert not slow.is_due


def test_steady_changes_do_not_put_the_fold_off_for_ever(slow):
    """Otherwise the write-ahead log would grow without a bound."""
    folded = []
    for number in range(2 * store.UNFOLDED_MAX + 2):
        slow.note(b"name", bytes([number]))
        folded.append(slow.save())
    assert folded == ([False] * store.UNFOLDED_MAX + [True]) * 2
