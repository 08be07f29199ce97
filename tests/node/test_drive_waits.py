"""How long a drive's exchange waits for what is written about the entries that it brought."""

from types import SimpleNamespace

import pytest

from p2pmed.app.drives import exchange


@pytest.mark.parametrize("last_write_s", [0, 0.25, 2.25, 2.5])
async def test_the_quiet_time_counts_from_the_last_write(last_write_s, monkeypatch):
    logs, slept = SimpleNamespace(grown=0), []

    async def sleep(seconds):
        logs.grown += sum(slept) < last_write_s <= sum(slept) + seconds
        slept.append(seconds)

    node = SimpleNamespace(inner=SimpleNamespace(core=SimpleNamespace(home=None, logs=logs)))
    with monkeypatch.context() as patch:
        patch.setattr(exchange.asyncio, "sleep", sleep)
        await exchange._answered(node)
    assert sum(slept) == last_write_s + exchange.QUIET_S
