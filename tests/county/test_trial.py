"""The trial's processes, killed one after the other while villages write."""

from __future__ import annotations

import asyncio
import contextlib
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from counties import GTIN, Database, all_views, eventually, need_postgres

from p2pmed.county import schema
from p2pmed.county.trial import MARK, _make, trial
from p2pmed.errors import ConfigError, P2pmedError


def test_a_folder_is_made_again_after_an_interruption(tmp_path, monkeypatch):
    """A folder of somebody else's is refused, and keeps what it has."""

    def interrupt(*_):
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr("p2pmed.county.trial.enrol_to_practise", interrupt)
        with pytest.raises(KeyboardInterrupt):
            _make(tmp_path / "trial", 1, 0, 0)
    assert (_make(tmp_path / "trial", 1, 0, 0) / MARK).exists()
    (theirs := tmp_path / "other" / "seat-1").mkdir(parents=True)
    with pytest.raises(ConfigError, match="no trial's folder"):
        _make(theirs.parent, 1, 0, 0)
    assert theirs.exists()


@pytest.mark.slow
@pytest.mark.timeout(900)
async def test_any_process_may_be_killed():
    """After SIGKILL of each seat, gateway and village, and a crash of the database: every pack that
    was answered is there once, no log has forked, and the views equal rebuilt ones.
    """
    need_postgres()
    with TemporaryDirectory() as folder:
        Path(folder).chmod(0o711)
        async with trial(Path(folder) / "county") as county, Database(county.server.url()) as db:
            answered: set[str] = set()

            async def write() -> None:
                for number in count():
                    village = county.villages[number % 2]
                    values = {
                        "gtin": GTIN,
                        "lot": f"K{number % 2}",
                        "expiry": "2040-03-31",
                        "count": 1,
                    }
                    with contextlib.suppress(P2pmedError, OSError):
                        await village.ask("drugs.commission", prefix=f"K{number}-", **values)
                        answered.add(f"K{number}-0001")
                    await asyncio.sleep(0.1)

            async def has(serials: set[str]) -> bool:
                return serials <= {
                    row[0] for row in await db.rows("SELECT serial FROM county.packs")
                }

            writing = asyncio.ensure_future(write())
            for process in county.processes:
                await asyncio.sleep(1)
                await process.stop(kill=True)
                if process not in county.villages:  # the others go on without it
                    await asyncio.sleep(1)
                    await eventually(lambda so_far=set(answered): has(so_far), process.home.name)
                await process.start()
            await county.server.stop(crash=True)
            await asyncio.sleep(2)
            await county.server.start()
            writing.cancel()
            await eventually(lambda: has(answered), "every pack")
            assert len(answered) > 50
            for village in county.villages:
                await village.stop()

            async def is_settled() -> bool:
                told = [await seat.ask("general.status") for seat in county.seats]
                due = [(await seat.ask("mesh.villages"))["villages"] for seat in county.seats]
                same = {(each["entries"], each["height"], each["pending"]) for each in told}
                query = "SELECT transactions, views_height, 0 FROM county.progress"
                return same == set(await db.rows(query)) and not any(v["due"] for v in due[0])

            await eventually(is_settled, "all seats and the database alike")
            await asyncio.sleep(2)
            await eventually(is_settled, "all seats and the database alike")
            told = [await seat.ask("general.status") for seat in county.seats]
            assert len({each["state_root"] for each in told}) == 1
            assert not any(each["halted"] or each["evidence"] or each["muted"] for each in told)
            views = await all_views(db)
            assert (views["forks"], views["discrepancies"]) == ([], [])
            assert len(views["transactions"]) == told[0]["entries"]
            await db.run(lambda sql: schema.empty(sql, 0, views_only=False))

            async def is_rebuilt() -> bool:
                return await all_views(db) == views

            await eventually(is_rebuilt, "the same views from nothing")
