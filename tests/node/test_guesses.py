"""Wrong passphrases are counted in one place, whichever way they come."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import pytest
from terminal import work_as

from p2pmed.app.admin.control_client import call_running_node, is_served
from p2pmed.app.staff.guesses import FREE_TRIES, WAIT_S, Guesses
from p2pmed.app.web.passphrase_wait import UNLOCK, wait_for_passphrase
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.identity.persons import PersonKeys
from p2pmed.node.home.setup import seal_secret
from p2pmed.testing.homes import PASSPHRASE, local_network

WRONG = "not the right words"
WAITS = "too many wrong passphrases"


async def refusals(*tries: Any) -> list[str]:
    return [str(each) for each in await asyncio.gather(*tries, return_exceptions=True)]


@pytest.mark.promise("threats.md", "guessed secrets, a reused envelope")
async def test_every_way_shares_one_count_for_a_person(tmp_path: Path) -> None:
    """Then one try a minute; the PIN and colleagues go on, and the right words start over."""
    async with local_network() as network:
        node, now = await network.open(network.home("clinic")), [1000.0]
        sessions = node.sessions
        sessions._device_staff.guesses, sessions._cost = Guesses(lambda: now[0]), CHEAP
        await sessions._device_staff.add("Aye", PASSPHRASE, roles=EVERY_ROLE)
        await work_as(sessions, PASSPHRASE, name="Aye")
        await sessions._device_staff.change_pin("582947")
        await sessions._unlock_default(PASSPHRASE)

        async def within(block: Any) -> None:
            async with block:
                pass

        def every_way(words: str) -> list[Any]:
            return [
                node.tokens.make("app", staff="Aye", pin=words, may=("*",)),
                sessions.unlock(words, name="Aye"),
                sessions.sign_in(words, "Aye"),
                within(sessions._device_staff.signing(words, "Aye")),
                within(sessions._device_staff.visiting(words, "Aye")),
            ]

        said = await refusals(*every_way(WRONG), *every_way(WRONG), *every_way(WRONG))
        assert said == ["wrong passphrase"] * 10 + [WAITS] * 5
        now[0] += 59
        assert await refusals(*every_way(PASSPHRASE)) == [WAITS] * 5
        await sessions.sign_in("582947", "Aye")
        assert await sessions._unlock_default(PASSPHRASE)
        now[0] += WAIT_S
        assert await refusals(*every_way(WRONG)) == ["wrong passphrase", *[WAITS] * 4]
        now[0] += WAIT_S
        await sessions.sign_in(PASSPHRASE, "Aye")
        assert await refusals(*every_way(WRONG)) == ["wrong passphrase"] * 5

        keys = PersonKeys.generate(node.desk.entropy).to_secret_bytes()
        (tmp_path / "nurse.keys").write_bytes(seal_secret(keys, PASSPHRASE, True))
        spelled = (f"{tmp_path}/{f'../{tmp_path.name}/' * n}nurse.keys" for n in range(12))
        said = await refusals(*(node.desk.person(each, WRONG) for each in spelled))
        assert said.count(WAITS) == 12 - FREE_TRIES


@pytest.mark.promise("threats.md", "guessed secrets")
async def test_a_node_that_waits_for_its_passphrase_counts_too() -> None:
    """Before it has any staff member's session."""
    async with local_network() as network:
        home = network.home("clinic")
        waiting = asyncio.create_task(wait_for_passphrase(home))
        while not await is_served(home):
            assert not waiting.done()
            await asyncio.sleep(0)
        said = await refusals(
            *(call_running_node(home, UNLOCK, {"words": WRONG}, print) for _ in range(12))
        )
        waiting.cancel()
        await asyncio.wait([waiting])
    assert said.count(WAITS) == 12 - FREE_TRIES
