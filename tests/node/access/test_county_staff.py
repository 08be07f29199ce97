"""The county's people sign in at a home that it adopted, and end there when they end at home."""

from __future__ import annotations

import pytest
from homes import PASSPHRASE

from p2pmed.app.staff import county_staff
from p2pmed.app.staff.county_staff import CountyStaff, SpareKeys
from p2pmed.app.staff.reset_envelope import make_envelope
from p2pmed.app.staff.staff_roles import keep_roles, roles_at
from p2pmed.errors import Locked
from p2pmed.functions.roles import EVERY_ROLE, StaffRole
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.node.home.setup import load_keys
from tests.node.access.staffed import NEW_WORDS, WORDS, key_of, logged


@pytest.fixture
async def adopted(node, opened):
    """``node`` is the county, with Aye; the village has Hla of its own."""
    village = await opened("Tam clinic", place="shan/tam")
    own, spare = village.sessions, SpareKeys(village.sessions.folder, node.keys.signing_seed)
    own._cost = CHEAP
    await own._device_staff.add("Hla", NEW_WORDS, roles=EVERY_ROLE)
    spare.make(PASSPHRASE)
    own._device_staff.county = CountyStaff(own, node.sessions, spare, lambda: PASSPHRASE)
    node.sessions._device_staff.at_change.append(own._device_staff.county.follow)
    return village, spare


def staff(node):
    return [each.name for each in node.sessions._staff()]


async def test_each_signs_in_with_the_secret_and_roles_of_her_own_home(node, adopted):
    village, _ = adopted
    own = village.sessions
    await make_envelope(village)
    keep_roles(node.sessions.folder, "Aye", [StaffRole.NURSE])
    with pytest.raises(Locked):
        await own.sign_in(NEW_WORDS, "Aye")
    aye = await own.sign_in(WORDS, "Aye")
    assert roles_at(own.folder)["Aye"] == (StaffRole.NURSE,)
    assert await own.sign_in(WORDS, key_of(village, "Aye").hex()) is aye
    await own.sign_in(NEW_WORDS, "Hla")
    assert await own._device_staff.county.admit(PASSPHRASE, "keeper") == PASSPHRASE
    assert logged(village, "signed_in") == ["county", "county", "passphrase"]
    assert own._device_staff.county.names() == ["Aye", "Hla", "keeper"]
    assert [own._device_staff.county.is_own(each) for each in ("Hla", "Aye", "envelope")] == [
        True,
        False,
        False,
    ]


async def test_a_change_at_the_county_ends_her_browsers_and_a_removal_her_file(node, adopted):
    village, _ = adopted
    aye, hla = [await village.sessions.sign_in(*e) for e in ((WORDS, "Aye"), (NEW_WORDS, "Hla"))]
    node.service("staff").role("Aye", roles=(StaffRole.NURSE,))
    assert (aye.changes, hla.changes) == (1, 0)
    node.sessions._device_staff.remove("Aye")
    assert staff(village) == ["Hla", "keeper"]
    await node.sessions._device_staff.add("Hla", WORDS, roles=EVERY_ROLE)
    assert staff(village) == ["Hla", "keeper"]
    node.sessions._device_staff.remove("Hla")
    assert staff(village) == ["keeper"], "one name is one person"


async def test_new_keys_at_the_county_give_a_new_file_once_she_has_her_own_secret(node, adopted):
    village, _ = adopted
    await village.sessions.sign_in(WORDS, "Aye")
    before = key_of(village, "Aye")
    node.sessions._device_staff.at_change.clear()  # the village's node was not running
    aye = await node.sessions._device_staff.reset("Aye", NEW_WORDS)
    node.sessions._device_staff.people.set_given(aye, is_given=True)
    with pytest.raises(Locked, match="change your passphrase"):
        await village.sessions.sign_in(NEW_WORDS, "Aye")
    node.sessions._device_staff.people.set_given(aye, is_given=False)
    await village.sessions.sign_in(NEW_WORDS, "Aye")
    assert key_of(village, "Aye") != before


async def test_the_spare_keys_give_the_home_a_new_passphrase(adopted, monkeypatch):
    village, spare = adopted
    monkeypatch.setattr(county_staff, "USUAL_STRETCH_COST", CHEAP)
    home = village.sessions.folder
    SpareKeys(home, b"another county's seed").set_passphrase(NEW_WORDS)
    spare.set_passphrase(WORDS)
    spare.make("they are there, so this is not tried")
    assert load_keys(home, WORDS).node_id == village.key
    assert (await village.sessions.unlock(WORDS, name="keeper"))["staff"] == "keeper"
    assert (await village.sessions.unlock(NEW_WORDS, name="Hla"))["staff"] == "Hla"
