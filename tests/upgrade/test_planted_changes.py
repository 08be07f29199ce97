"""A change in an ended rule, or in a comparison of editions, fails a test of this folder."""

import subprocess
import sys
from pathlib import Path

import pytest

HARMLESS = {
    "_without_type: self.edition < enclosed_types.SINCE -> true": "edition 12 has each such type",
    "assumed: kind.since <= edition -> true": "no topic's type is newer than edition 7",
    "base_called: lot is not None -> true": "every pack has its lot's row",
    "base_recall: maker -> true": "nobody acts as an empty key",
    "_check_issue: len(held) >= HELD_MAX -> true": "the next condition implies it",
    "credential.revoke 1 since 10 -> judged by the next rule": "edition 10 has no colleagues' rows",
}
"""Changes that alter nothing under a released edition, and why."""


@pytest.mark.lengthy
@pytest.mark.timeout(900)
def test_every_planted_change_is_noticed():
    """For a rule that has just ended, freeze more: ``docs/develop/frozen-data.md``."""
    program = Path(__file__).with_name("plants.py")  # it changes the process that it runs in
    printed = subprocess.check_output([sys.executable, program], text=True)
    results = [line.split("\t") for line in printed.splitlines()]
    assert len(results) > 400
    assert sorted({plant for result, plant in results if result != "noticed"} - {*HARMLESS}) == []
