"""A staff member's vault holds their keys no longer than their work needs."""

import asyncio

import pytest

from p2pmed.errors import Locked
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.medical.runtime.vault.child import spawn
from p2pmed.testing import until
from p2pmed.testing.homes import local_network

WORDS = "seven other words"


@pytest.fixture
async def clinic():
    """The sessions of a clinic with a second person, and each vault that they open from now on."""
    async with local_network("clinic") as network:
        sessions, made = network.nodes[0].sessions, []
        sessions._cost, make = CHEAP, sessions._vault_of
        await sessions._device_staff.add("Aye", WORDS, roles=EVERY_ROLE)
        sessions._vault_of = lambda: made.append(make()) or made[-1]
        yield sessions, made


async def test_a_second_signers_vault_ends_with_the_signing(clinic):
    sessions, made = clinic
    async with sessions._device_staff.signing(WORDS, "Aye"):
        assert [vault.ended for vault in made] == [False]
    assert [vault.ended for vault in made] == [True]


async def test_a_wrong_passphrase_leaves_no_vault_behind(clinic):
    sessions, made = clinic
    with pytest.raises(Locked):
        await sessions.unlock("not her words at all", name="Aye")
    assert [vault.ended for vault in made] == [True]


def kill(vault):
    process = vault._call_vault.__self__.process
    process.kill()
    process.wait()


@pytest.mark.parametrize("is_alone", [True, False])
async def test_signing_in_replaces_a_vault_that_has_died(clinic, is_alone):
    sessions, _ = clinic
    sessions._vault_of = spawn
    if is_alone:
        sessions.lock()
    kill((await sessions.sign_in(WORDS, "Aye")).vault)
    who = await sessions.sign_in(WORDS, "Aye")
    assert who.vault.lend([bytes(32)]) == sessions._vault.lend([bytes(32)]) != []
    kill(who.vault)
    watching = asyncio.create_task(sessions._watch(look_s=0.01))
    await until(lambda: not sessions._is_here(who), "the sign-out")
    watching.cancel()
    assert sessions.unlocked != is_alone
