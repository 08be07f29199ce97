"""What people read of what a mesh waits for."""

from __future__ import annotations

import argparse

import pytest

from p2pmed.cli.session import show_written
from p2pmed.node.admin.mesh_formatters import waits_reported

WAITS = ("quorum", "recovery", "decision", "vote_key", "ballots")


def test_each_wait_is_told_whether_or_not_it_is_about_a_device() -> None:
    """A missing quorum names nobody; a device that the ledger has forgotten has no name."""
    nobody = {"device": None, "name": None, "count": 2}
    for device in (nobody, {**nobody, "device": "5f17169d4b7dd3df"}):
        rows = [{"what": what, **device} for what in WAITS]
        told = dict(waits_reported({"waits": rows}))
        assert len(told) == len(WAITS)
        assert all(told.values())
    assert "5f17169d4b7d broke the protocol" in " ".join(told)


def test_whoever_waited_in_vain_for_finality_is_told(capsys: pytest.CaptureFixture[str]) -> None:
    """A node that lives in no ledger gives its records to others, and they never become final."""
    answer = {"id": "ab", "level": "replicated(4)", "verdict": "applied", "height": None}
    for wait, height, told in ((10, None, True), (10, 7, False), (0, None, False)):
        parsed = argparse.Namespace(json=False, wait=wait)
        assert show_written(parsed, {**answer, "height": height}) == 0
        assert ("not final after 10 s" in capsys.readouterr().out) is told


def test_a_seat_that_lacks_the_rules_is_told() -> None:
    """It is in sight and looks well, but the mesh stops when one more seat is away."""
    seats = [{"name": name, "device": "ab", "lacks_rules": name == "D"} for name in "ABCD"]
    ((says, _),) = waits_reported({"waits": [], "seats": seats})
    assert says.startswith("D cannot vote")
