"""A drive serves a county and a village of which only one can decrypt, and then both."""

import pytest

from tests.released.processes import county_of
from tests.released.releases import LAST

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.mark.parametrize("outdated", ["village", "county"])
async def test_entries_are_clear_only_until_the_last_update(environment, tmp_path, outdated):
    (drive := tmp_path / "drive").mkdir()
    async with county_of(environment(LAST), tmp_path, mu="shan/mu") as (county, mu):
        old = mu if outdated == "village" else county
        for each in (county, mu):
            await each.start(environment(LAST if each is old else ""), [])
        patient = await mu.do("register", 0, 1)

        async def is_shown_on_the_way():
            """Carry a visit until it is confirmed; whether the drive ever had the pseudonym."""
            visit, is_shown = await mu.do("save", patient, "Cough"), False
            for laptop in (mu, county) * 4:
                assert await laptop.do("exchange", str(drive)) is True
                is_shown |= any(bytes.fromhex(patient) in e.read_bytes() for e in drive.iterdir())
                if not await mu.do("unconfirmed", visit):
                    return is_shown
            pytest.fail("the visit was not confirmed")

        assert await is_shown_on_the_way()
        await old.start(environment(), [])
        for laptop in (old, mu, county):
            assert await laptop.do("exchange", str(drive)) is True
        assert not await is_shown_on_the_way()
