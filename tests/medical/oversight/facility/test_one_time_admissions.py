"""A further laptop joins its clinic by one call there, and ``join`` here."""

from contextlib import AsyncExitStack
from functools import partial

import pytest

import p2pmed
from p2pmed.functions.answers import plain
from p2pmed.medical.oversight.facility.answers import clinic_lines
from p2pmed.mesh.admission_texts import read_admission
from p2pmed.testing import PASSPHRASE
from p2pmed.values import replace


class Village:
    """Invited laptops, whose county never runs."""

    def __init__(self, folder, stack):
        self.folder, self._stack = folder, stack
        self.invite = partial(p2pmed.invite, folder / "shan", passphrase=PASSPHRASE)
        self.invite(role="county", place="shan")
        self.invitation = self.invite(role="clinic", place="shan/mu")

    def joining(self, name, **options):
        options = {
            "invitation": self.invitation,
            "passphrase": PASSPHRASE,
            "patience_s": 40,
            **options,
        }
        return p2pmed.join(self.folder / name, loopback=True, **options)

    async def join(self, name, **options):
        return await self._stack.enter_async_context(self.joining(name, **options))


@pytest.fixture
async def village(tmp_path):
    async with AsyncExitStack() as stack:
        yield Village(tmp_path, stack)


async def names_at(node):
    return sorted(each.name for each in (await node.patients.everybody()).patients if each.readable)


async def refusal_of(joining):
    with pytest.raises(p2pmed.P2pmedError) as raised:
        async with joining:
            pass
    assert raised.value.written == (), "a refusal is no partial save"
    return type(raised.value), raised.value.code


REFUSED = p2pmed.CredentialError, "admission-refused"


async def test_an_admission_opens_the_clinic_to_one_laptop(village):
    east = await village.join("east")
    await east.patients.register(family="Devi")
    admission = await east.facility.new_admission()
    assert admission.text not in repr(admission)
    async with village.joining("west", admission=admission.text) as west:
        found = await west.search.find_people("Devi")
        assert (len(found.patients), found.is_complete) == (1, True)
        await west.patients.register(family="Rai")
        from_west = await west.facility.new_admission()
        async with village.joining("north", admission=from_west.text) as north:
            assert await names_at(north) == ["Devi", "Rai"]
    assert await refusal_of(village.joining("thief", admission=admission.text)) == REFUSED
    async with village.joining("thief") as thief:
        assert await names_at(thief) == []
    shown = await east.facility.show()
    [use] = shown.admissions
    assert (use.used_by.name, [each.name for each in use.refused]) == ("west", ["thief"])
    assert sorted(each.name for each in shown.devices) == ["east", "north", "west"]
    assert sum("one-time admission" in line for line in clinic_lines(plain(shown))) == 2


async def test_a_late_or_made_up_admission_opens_nothing_and_a_new_one_does(village, monkeypatch):
    async with village.joining("east") as east:
        await east.patients.register(family="Devi")
        late = await east.facility.new_admission(minutes=1)
        made_up = replace(read_admission(late.text), secret=bytes(16)).text
        assert await refusal_of(village.joining("west", admission=made_up)) == REFUSED
        with monkeypatch.context() as patched:
            patched.setattr(east.desk, "now_ms", lambda: late.expires)
            assert await refusal_of(village.joining("west", admission=late.text)) == REFUSED
        fresh = await east.facility.new_admission()
    unanswered = village.joining("west", admission=fresh.text, patience_s=1)
    assert await refusal_of(unanswered) == (p2pmed.ConfigError, "admission-unanswered")
    async with village.joining("east"), village.joining("west", admission=fresh.text) as west:
        assert await names_at(west) == ["Devi"]
    # A program passes the same arguments at each start, also with its colleague off.
    async with village.joining("west", admission=fresh.text, unlock=False):
        pass


async def test_wrong_texts_are_refused_before_a_folder_is_made(village):
    east = await village.join("east")
    text = (await east.facility.new_admission()).text
    foreign = replace(read_admission(text), network=bytes(8)).text
    wrong = [{"admission": each} for each in (text[:-4], village.invitation, foreign, None)]
    for options in (*wrong, {"invitation": text}, {"invitation": None}):
        with pytest.raises(p2pmed.ConfigError) as raised:
            await village.join("west", **options)
        assert raised.value.field == next(iter(options))
    assert not (village.folder / "west").exists()
    for minutes in (0, -1, 121):
        with pytest.raises(p2pmed.InvalidArgument):
            await east.facility.new_admission(minutes=minutes)


async def test_only_an_administrator_or_the_device_makes_an_admission(village):
    east = await village.join("east")
    for name, role in (("Li", "nurse"), ("Wu", "administrator")):
        await east.staff.add(name, words=PASSPHRASE + name, roles=[role], given=False)
    nurse = await east.sessions.sign_in(PASSPHRASE + "Li", "Li")
    with pytest.raises(p2pmed.Denied):
        async with east.request(by=nurse):
            await east.facility.new_admission()
    async with east.request(by=await east.sessions.sign_in(PASSPHRASE + "Wu", "Wu")):
        await east.facility.new_admission()
    assert [each.made_by for each in (await east.facility.show()).admissions] == ["Wu"]


async def test_a_pharmacy_is_refused_and_leaves_the_admission_open(village):
    east = await village.join("east")
    text = (await east.facility.new_admission()).text
    invitation = village.invite(role="pharmacy", place="shan/mu")
    assert (
        await refusal_of(village.joining("shop", invitation=invitation, admission=text)) == REFUSED
    )
    assert [each.is_open for each in (await east.facility.show()).admissions] == [True]


async def test_a_clinic_without_a_county_admits_in_the_same_way(tmp_path):
    join = partial(p2pmed.join, passphrase=PASSPHRASE, loopback=True)
    invitation = p2pmed.invite(tmp_path / "east", role="clinic", place="mu", passphrase=PASSPHRASE)
    async with join(tmp_path / "east") as east:
        await east.patients.register(family="Devi")
        text = (await east.facility.new_admission()).text
        async with join(tmp_path / "west", invitation, admission=text) as west:
            assert await names_at(west) == ["Devi"]
