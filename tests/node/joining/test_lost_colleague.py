"""Losing one of a clinic's laptops is one call at the county, and surprises nobody."""

import asyncio
import shutil
from contextlib import AsyncExitStack

import pytest

import p2pmed
from p2pmed.cli import main
from p2pmed.mesh.colleagues import has_lost_admission
from p2pmed.mesh.successors import in_office
from p2pmed.testing import until
from tests.node.joining.test_lost_laptop import invitation, join  # noqa: F401


async def names_at(node):
    return sorted(each.name for each in (await node.patients.everybody()).patients if each.readable)


async def admitted(by, name, text):
    return join(name, text, admission=(await by.facility.new_admission()).text)


def revoked_at(county):
    return [each.name for each in county.devices.known() if each.is_revoked]


async def test_one_call_revokes_keeps_and_names_the_successor(invitation, capfd):  # noqa: F811
    async with AsyncExitStack() as stack:
        county = await stack.enter_async_context(join("county"))
        async with join("east", invitation) as east:
            words, lost = east.recovery_words, east.key
            await east.patients.register(family="Devi")
            west = await stack.enter_async_context(await admitted(east, "west", invitation))
            thief = await stack.enter_async_context(await admitted(east, "thief", invitation))
            await east.sync.anchored()
        shutil.rmtree("east")
        await until(lambda: len(county.devices.known()) == 4, "the county knows all")

        with pytest.raises(p2pmed.Conflict) as raised:
            await county.devices.revoke(lost)
        assert (raised.value.code, raised.value.field) == ("who-stays", "keep")
        assert all(name in str(raised.value) for name in ("west", "thief"))
        assert "keep_none=" in raised.value.hint
        assert await asyncio.to_thread(main, ["revoke", "east", "--home", "county"]) != 0
        assert "--keep-none" in capfd.readouterr().err
        for wrong in ({"keep_none": True}, {"successor": lost}, {"successor": county.key}):
            with pytest.raises((p2pmed.Conflict, p2pmed.InvalidArgument)):
                await county.devices.revoke(lost, keep=[west.key], **wrong)
        assert revoked_at(county) == []

        spare = await stack.enter_async_context(join("east", invitation, recovery_words=words))
        revoked = await county.devices.revoke(lost, keep=[west.key], successor=spare.key)
        assert [each.name for each in revoked.dropped] == ["thief"]
        assert revoked_at(county) == ["east"]
        await until(lambda: in_office(west.state(), lost) == spare.key, "west knows", seconds=60)
        assert has_lost_admission(west.state(), thief.key)
        await spare.facility.admitted()
        patient, receipt = await west.patients.register(family="Rai")
        await until(lambda: spare.opener.grants(patient), "the successor has her", seconds=60)
        await until(lambda: thief.find(receipt.id), "the thief holds the entry", seconds=60)
        assert await names_at(west) == await names_at(spare) == ["Devi", "Rai"]
        assert "Rai" not in await names_at(thief)


async def test_a_successor_that_was_admitted_stays_without_being_named_twice(invitation):  # noqa: F811
    async with AsyncExitStack() as stack:
        county = await stack.enter_async_context(join("county"))
        async with join("east", invitation) as east:
            west = await stack.enter_async_context(await admitted(east, "west", invitation))
            await west.sync.anchored()
            lost = east.key
        revoked = await county.devices.revoke(lost, successor=west.key.hex())
        assert (revoked.dropped, revoked.successor.name) == ((), "west")
        assert in_office(county.state(), lost) == west.key
