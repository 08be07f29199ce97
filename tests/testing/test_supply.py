"""Packs of villages that were cut off from each other, in whole nodes."""

from __future__ import annotations

import pytest

from p2pmed.testing.supply import Supply


@pytest.mark.lengthy
def test_what_is_spent_twice_is_seen_at_both_places() -> None:
    """Copies that were handed out or scanned, and the patients of a recalled lot. The full size is
    ``tox -e supply``.
    """
    supply = Supply(0, nodes=6, packs=40)
    supply.play()
    report = supply.report()
    assert report.violations == ()
    assert report.notes == {
        "packs": 240,
        "packs handed out": 60,
        "copies handed out": 5,
        "copies scanned": 5,
    }
