"""The month that ``p2pmed bench sync`` makes of its counts."""

from __future__ import annotations

import pytest

from p2pmed.bench import sync
from p2pmed.bench.size import QUICK
from p2pmed.values import replace

COUNTED = {
    "visits": {"line": 100_000, "disk": 50_000, "cpu": 1.0},
    "referrals": {"line": 300_000, "disk": 150_000, "cpu": 1.5},
    "strangers": {"line": 50_000, "disk": 100_000, "cpu": 2.0},
    "answer": 50_000,
}
"""Of 10 visits, 3 referrals and 50 strangers."""


async def test_each_count_is_scaled_to_its_share_of_a_month(monkeypatch):
    async def printed_by(*words, package):
        assert words[-3:] == ("10", "50", "500")
        return COUNTED

    monkeypatch.setattr(sync, "printed_by", printed_by)
    results = await sync.sync_bench(None, replace(QUICK, visits=10, patients=500))
    month, disk = 22 + 9 + 3 + 3, 4.5 + 1.5 + 6
    line = [month, 9, 3, 3, (month + 27) / month]
    expected = [*line, disk, (disk + 54) / disk, 50, 50_000 / 5_000, 200 * 3.5 + 4]
    assert [each.value for each in results] == pytest.approx(expected)
