"""Names, roles and removals of staff reach every laptop of a clinic, and no stranger's do."""

import asyncio
import re
import shutil
from unittest import mock

import pytest
from one_clinic import place_of
from served_pages import pages_of
from terminal import work_as

from p2pmed.app.staff import formatters
from p2pmed.app.staff.accounts import LocalAccounts
from p2pmed.app.staff.reset_envelope import only_starts, open_envelope, use_envelope
from p2pmed.errors import ConfigError, Conflict, Denied, Invalid, Locked, NotFound
from p2pmed.functions.roles import EVERY_ROLE, StaffRole
from p2pmed.medical.oversight.facility.answers import clinic_lines
from p2pmed.medical.oversight.facility.staff import ClinicStaff
from p2pmed.node.home.setup import load_keys
from p2pmed.storage.staff_files import every_staff

WORDS = "seven quiet river stones"
NURSE, PRESCRIBER = (StaffRole.NURSE,), (StaffRole.PRESCRIBER,)
ALL = [*EVERY_ROLE]
pytestmark = pytest.mark.parametrize("way", ["one place"])


def roles_at(node):
    people = node.service("staff").list().staff
    return {each["name"]: each["roles"] for each in people if not each["default"]}


def questions_at(node):
    return {each["name"]: each["reason"] for each in node.service("staff").list().questions}


async def set_up_by(node, name):
    """As the browser's set-up leaves a laptop: one person with all rights, and no keeper."""
    await add(node, name)
    await work_as(node.sessions, WORDS, name=name)
    node.service("staff").remove("keeper")


async def add(node, name="Aye", roles=()):
    """Without ``roles``, somebody new gets all, and a colleague keeps hers."""
    known = node.sessions._device_staff.accounts.stored().standing(name)
    roles = roles or (() if known and not known.is_removed else EVERY_ROLE)
    return (await node.service("staff").add(name, words=WORDS, roles=roles, given=False)).person


@pytest.fixture
async def clinic(laptops):
    return await laptops.open("East"), await laptops.open("West")


async def test_a_name_and_its_roles_reach_a_later_laptop(laptops, clinic):
    east, west = clinic
    person = await add(east, roles=NURSE)
    await laptops.admit(east, west)
    assert west.sessions._device_staff.names()[person] == "Aye"
    assert [each["name"] for each in west.service("staff").list().elsewhere] == ["Aye"]
    await add(west)
    await laptops.sync(east, west)
    assert roles_at(east) == roles_at(west) == {"Aye": ["nurse"]}
    west.service("staff").role("Aye", roles=PRESCRIBER)
    await laptops.sync(east, west)
    assert roles_at(east) == roles_at(west) == {"Aye": ["prescriber"]}


async def test_other_capitals_make_no_second_account(laptops, clinic):
    east, west = clinic
    assert not (await east.service("staff").add("Aye", words=WORDS, roles=NURSE)).kept_her_roles
    await laptops.admit(east, west)
    with pytest.raises(Conflict, match="already exists") as caught:
        await west.service("staff").add("AYE", words=WORDS, roles=PRESCRIBER)
    assert "“Aye”" in caught.value.hint
    made = await west.service("staff").add("Aye", words=WORDS, roles=PRESCRIBER)
    assert (made.roles, made.kept_her_roles) == (NURSE, True)
    await work_as(west.sessions, WORDS, name="AYE")
    assert west.sessions.name == "Aye"


async def add_twin(node, name):
    """As 0.9.0 did."""
    with mock.patch.object(LocalAccounts, "_must_be_no_twin"):
        await add(node, name, NURSE)


async def test_a_stored_twin_does_not_keep_a_removed_person_at_work(laptops, clinic):
    east, west = clinic
    await add(east, roles=NURSE)
    await laptops.admit(east, west)
    await add(west)
    await add_twin(east, "aye")
    await laptops.sync(east, west)
    assert (
        east.sessions._device_staff.accounts.twins()
        == west.sessions._device_staff.accounts.twins()
        == ["Aye", "aye"]
    )
    east.service("staff").remove("Aye")
    await laptops.sync(east, west)
    assert roles_at(east) == roles_at(west) == {}
    assert not west.sessions._device_staff.accounts.twins()


async def test_a_stored_twin_on_another_laptop_can_be_respelt(laptops, clinic):
    east, west = clinic
    await add(east, roles=NURSE)
    await laptops.admit(east, west)
    await add_twin(west, "aye")
    await laptops.sync(east, west)
    await add(west)
    west.service("staff").remove("aye")
    await laptops.sync(east, west)
    assert roles_at(east) == roles_at(west) == {"Aye": ["nurse"]}
    assert not east.sessions._device_staff.accounts.twins()


async def test_a_person_is_changed_and_removed_at_a_laptop_that_she_never_used(laptops, clinic):
    east, west = clinic
    await add(east, roles=NURSE)
    await add(east, "Hla", NURSE)
    await laptops.admit(east, west)
    async with pages_of(west) as pages:
        assert "sign in here too" in await pages.get("/staff")
        await pages.post("/staff", act="role", name="Aye", prescriber="1")
        await pages.post("/staff", act="remove", name="Hla", sure="1")
    await laptops.sync(east, west)
    assert roles_at(east) == {"Aye": ["prescriber"]}
    assert west.service("staff").list().elsewhere == ({"name": "Aye", "roles": ["prescriber"]},)
    async with pages_of(west) as pages:
        form = (await pages.get("/staff")).partition("sign in here too")[2].partition("</form>")[0]
        fields = dict(re.findall(r'name="(\w+)" value="(\w+)"', form))
        await pages.post("/staff", **fields, words=WORDS, words_again=WORDS)
    await west.sessions.sign_in(WORDS, "Aye")
    assert roles_at(west) == {"Aye": ["prescriber"]}


async def test_a_reset_says_that_her_other_passphrases_stay(laptops, clinic):
    east, west = clinic
    for node, name in ((east, "AYE"), (west, "Aye"), (west, "Hla")):
        await add(node, name)
    await laptops.admit(east, west)
    async with pages_of(west) as pages:
        for act, name in (("reset", "Aye"), ("reset", "Hla"), ("remove", "Aye")):
            *_, page = await pages.post("/staff", act=act, name=name)
            assert ("on this computer only" in page) == ((act, name) == ("reset", "Aye"))


async def test_a_removed_person_cannot_sign_in_at_a_laptop_that_was_locked(laptops, clinic, meet):
    east, west = clinic
    await add(east)
    await add(west)
    await laptops.admit(east, west)
    west.sessions.lock()
    east.service("staff").remove("Aye")
    await east.facility.settle()
    await meet(east, west)
    with pytest.raises(Locked, match="removed"):
        await west.sessions.sign_in(WORDS, "Aye")
    assert (west.sessions.unlocked, roles_at(west)) == (False, {})


async def test_namesakes_get_the_lesser_roles_and_new_keys_remove_nobody(laptops, clinic):
    east, west = clinic
    await add(east, roles=NURSE)
    await add(west, roles=PRESCRIBER)
    await laptops.admit(east, west)
    assert roles_at(east) == roles_at(west) == {"Aye": ["nurse"]}
    assert questions_at(east) == {"Aye": "differs"}
    east.service("staff").role("Aye", roles=PRESCRIBER)
    await east.service("staff").reset("Aye", words=WORDS)
    await laptops.sync(east, west)
    assert (roles_at(west), questions_at(west)) == ({"Aye": ["prescriber"]}, {})


@pytest.fixture
async def outpost(laptops, clinic):
    """Mya has set West up, and Hla owns the clinic."""
    east, west = clinic
    await set_up_by(east, "Hla")
    await set_up_by(west, "Mya")
    await laptops.admit(east, west)
    return east, west


async def test_the_last_key_of_a_removed_person_only_lets_an_administrator_in(
    laptops, outpost, ask
):
    east, west = outpost
    await east.registration.receive(family="Khin", birth_date="1985-04-05", gender="female")
    east.service("staff").remove("Mya")
    await laptops.sync(east, west)
    async with pages_of(east, WORDS, "Hla") as pages:
        assert "Mya was removed, but can still unlock West" in await pages.get("/today")
        assert "/acts/facility.put-out" in await pages.get("/staff")
        *_, page = await pages.post("/staff", act="code", device=west.key.hex())
    [code] = re.findall(r'class="big" dir="ltr">([0-9A-Z-]+)<', page)
    with pytest.raises(Denied, match="no role"):
        await ask(west, "patient.list")
    told = "\n".join(formatters.people(await ask(east, "staff.list")))
    assert "Mya was removed, but can still unlock West" in told
    assert "At West, Mya has the roles: none" in told
    assert (await ask(east, "staff.code", name="Hla", device="West"))["code"] == code
    with pytest.raises(NotFound, match="removed"):
        east.service("staff").role("Mya", roles=NURSE)
    async with pages_of(west, WORDS, "Mya") as pages:
        _, path, page = await pages.post("/find", who="Khin")
        assert (path, "Khin" in page, 'name="secret"' in page) == ("/take-over", False, True)
        form = {"name": "Hla", "words": WORDS, "words_again": WORDS}
        assert (await pages.post("/take-over", secret="AAAA-AAAA-AAAA-AAAA", **form))[0] == 400
        await pages.post("/take-over", secret=code.lower(), **form)
    await work_as(west.sessions, WORDS, name="Hla")
    await laptops.sync(east, west)
    assert roles_at(west) == {"Hla": ALL}
    assert east.service("staff").code("Hla", west.key).code != code


async def test_a_laptop_without_an_administrator_works_on_and_is_taken_over(laptops, outpost, ask):
    east, west = outpost
    await add(west, "Aye", NURSE)
    await work_as(west.sessions, WORDS, name="Aye")
    await laptops.sync(east, west)
    code, staff = east.service("staff").code("Hla", west.key).code, west.service("staff")
    paper = (await staff.envelope()).words
    with pytest.raises(Conflict, match="has an administrator"):
        await staff.take_over("Hla", code, words=WORDS)
    with pytest.raises(Invalid):
        east.service("staff").code("Aye", west.key)
    east.service("staff").remove("Mya")
    await add(east, "Zaw")
    await laptops.sync(east, west)
    assert roles_at(west) == {"Aye": ["nurse"], "envelope": ["none"]}
    assert east.service("staff").list().laptops[0]["lacks_administrator"]
    for name in ("Zaw", "Mya", "Stranger"):
        with pytest.raises(Denied):
            await staff.take_over(name, code, words=WORDS)
    await ask(west, "staff.take-over", name="Hla", code=code, words=WORDS)
    assert roles_at(west) == {"Aye": ["nurse"], "Hla": ALL}
    assert not west.sessions._device_staff.accounts.own_report().exposed_envelope
    with pytest.raises(ConfigError, match="no envelope"):  # Mya has kept the words
        await use_envelope(west, paper, WORDS, "Hla")


async def test_the_envelope_lets_an_administrator_take_a_laptop_over(laptops, outpost, meet):
    east, west = outpost
    paper = (await west.service("staff").envelope()).words
    west.sessions.lock()
    east.service("staff").remove("Mya")
    await east.facility.settle()
    await meet(east, west)
    with pytest.raises(Locked, match="removed"):
        await west.sessions.sign_in(WORDS, "Mya")
    assert west.sessions._device_staff.accounts.administrators_elsewhere() == ["Hla"]
    for name in ("Hla", "Mya", "keeper", ""):  # Mya has kept the words
        with pytest.raises(Denied):
            await use_envelope(west, paper, WORDS, name)
    code = east.service("staff").code("Hla", west.key).code
    with pytest.raises(Invalid) as weak:
        await use_envelope(west, paper, "clinic2027", "Hla", code=code)
    assert (weak.value.code, weak.value.field) == ("weak-secret", "passphrase")
    await use_envelope(west, paper, WORDS, "Hla", code=code)
    await work_as(west.sessions, WORDS, name="Hla")
    assert roles_at(west) == {"Hla": ALL}


@pytest.mark.parametrize("how", ["removed", "lowered"])
async def test_a_former_administrators_envelope_resets_nobody_without_a_code(laptops, outpost, how):
    east, west = outpost
    paper = (await west.service("staff").envelope()).words
    await add(west, "Hla")
    await work_as(west.sessions, WORDS, name="Hla")
    await laptops.sync(east, west)
    assert not only_starts(west.sessions.folder)
    staff = east.service("staff")
    staff.remove("Mya") if how == "removed" else staff.role("Mya", roles=NURSE)
    await laptops.sync(east, west)
    assert only_starts(west.sessions.folder)
    async with pages_of(east, WORDS, "Hla") as pages:
        assert "Get a code" in await pages.get("/staff")
    async with pages_of(west, WORDS, "Hla") as pages:
        assert "A former administrator may know" in await pages.get("/today")
        assert 'name="code"' in await pages.get("/envelope")
    for code in ("", "AAAA-AAAA-AAAA-AAAA"):
        with pytest.raises(Denied):
            await use_envelope(west, paper, "words of a leaver", "Hla", code=code)
    code = staff.code("Hla", west.key).code
    await use_envelope(west, paper, "she had forgotten them", "Hla", code=code)
    await work_as(west.sessions, "she had forgotten them", name="Hla")
    paper = (await west.service("staff").envelope()).words
    await laptops.sync(east, west)
    assert not staff.list().laptops[0]["has_exposed_envelope"]
    assert staff.code("Hla", west.key).code != code
    await use_envelope(west, paper, WORDS, "Hla")


async def test_on_a_stopped_laptop_a_leavers_envelope_only_starts_it(laptops, outpost, tmp_path):
    east, west = outpost
    paper = (await west.service("staff").envelope()).words
    await add(west, "Aye", NURSE)
    east.service("staff").remove("Mya")
    await work_as(west.sessions, WORDS, name="Aye")
    await laptops.sync(east, west)
    home = shutil.copytree(west.sessions.folder, tmp_path / "stopped")
    assert open_envelope(home, paper, "starts the laptop", name="Aye") == ""
    assert load_keys(home, "starts the laptop").node_id == west.key
    assert [each for each, _ in every_staff(home)] == west.sessions._staff()


async def test_a_new_person_who_gets_her_roles_afterwards_is_no_former_administrator(clinic):
    east, _ = clinic
    await set_up_by(east, "Mya")
    await east.service("staff").envelope()
    for name, signs_in in (("Lin", False), ("Hla", True)):
        await add(east, name)
        for each in (name, "Mya") if signs_in else ():
            await work_as(east.sessions, WORDS, name=each)
        east.service("staff").role(name, roles=NURSE)
        assert east.sessions._device_staff.accounts.is_envelope_exposed() == signs_in


async def test_a_lone_laptops_envelope_still_works_after_a_removal(clinic):
    east, _ = clinic
    await set_up_by(east, "Mya")
    paper = (await east.service("staff").envelope()).words
    await add(east, "Hla")
    await work_as(east.sessions, WORDS, name="Hla")
    east.service("staff").remove("Mya")
    assert east.sessions._device_staff.accounts.is_envelope_exposed()
    assert not only_starts(east.sessions.folder)
    await use_envelope(east, paper, WORDS, "Hla")


async def test_a_laptop_that_was_not_admitted_changes_nobody(laptops, clinic, monkeypatch):
    east, west = clinic
    other = await laptops.open("Other")
    await laptops.admit(east, west, other)
    monkeypatch.setattr(ClinicStaff, "_is_shared", lambda self: True)
    stranger = await add(other, "Min")
    await laptops.sync(east, west, other)
    assert stranger not in east.sessions._device_staff.names()


async def test_a_replacement_knows_the_staff(laptops, clinic, opened_at):
    east, west = clinic
    county = await opened_at("Shan", "county", "shan")
    person = await add(east, roles=NURSE)
    await laptops.admit(east, west, county)
    spare, itself = await laptops.open("Spare"), county.service("itself")
    await laptops.sync(east, west, spare, county)
    await itself.revoke(east.key, keep=(west.key,))
    await itself.replace(east.key, spare.key)
    await laptops.sync(west, spare, county)
    assert spare.sessions._device_staff.names()[person] == "Aye"
    await add(spare)
    await laptops.sync(west, spare, county)
    assert roles_at(spare) == {"Aye": ["nurse"]}


async def test_a_named_laptop_shares_staff_until_it_is_left_out(laptops, clinic):
    east, west = clinic
    await add(east, roles=NURSE)
    await add(west)
    await laptops.sync(east, west)
    await east.consent.facility.publish()
    await laptops.sync(east, west)
    assert roles_at(west) == {"Aye": ["nurse"]}
    await east.consent.facility.publish([east.key])
    west.service("staff").role("Aye", roles=ALL)
    await laptops.sync(east, west)
    assert roles_at(east) == {"Aye": ["nurse"]}
    assert east.service("staff").list().laptops == ()


async def test_a_laptops_past_removes_nobody_from_the_clinic_that_it_joins(laptops, clinic):
    east, west = clinic
    await add(east, roles=NURSE)
    await add(west)
    west.service("staff").remove("Aye")
    await laptops.admit(east, west)
    assert (roles_at(east), questions_at(east)) == ({"Aye": ["nurse"]}, {})


async def test_an_admission_lists_the_accounts_and_takes_an_answer(laptops, clinic, ask):
    east, west = clinic
    await add(east, "Aye", NURSE)
    for name in ("aye", "Mya", "Zaw"):
        await add(west, name)
    await laptops.sync(east, west)
    await west.facility.join(place_of(east))
    await laptops.sync(east, west)
    [applicant] = (await east.facility.show()).waiting
    gets = {each["name"]: each["gets"] for each in applicant.accounts}
    assert gets == {"aye": ["nurse"], "Mya": ALL, "Zaw": ALL, "keeper": ALL}
    told = "\n".join(clinic_lines(await ask(east, "facility.show")))
    assert "aye signs in on that computer, and would get these roles: nurse. Is that right?" in told
    async with pages_of(east) as pages:
        assert "Save" in (await pages.post("/staff", act="choose", name="Mya"))[2]
        assert "<bdi>Mya</bdi></b>: May do everything" in await pages.get("/today")
        await pages.post("/staff", act="role", name="Mya", reception="1")
        await pages.post("/staff", act="remove", name="Zaw", sure="1")
        await east.facility.admit(west.key)
        await laptops.sync(east, west)
        assert roles_at(west) == {"aye": ["nurse"], "Mya": ["reception"]}
        assert "different roles" in await pages.get("/today")
        await pages.post("/staff", act="role", name="Aye", nurse="1")
        assert "different roles" not in await pages.get("/today")


async def test_a_stale_button_brings_no_removed_person_back(laptops, clinic):
    east, west = clinic
    await add(east, roles=NURSE)
    await laptops.admit(east, west)
    east.service("staff").remove("Aye")
    await laptops.sync(east, west)
    async with pages_of(west) as pages:
        form = {"name": "Aye", "further": "1", "words": WORDS, "words_again": WORDS}
        assert "removed in the meantime" in (await pages.post("/staff", act="add", **form))[2]
    assert roles_at(west) == {}


async def test_two_who_remove_each_other_leave_one_administrator(laptops, clinic):
    east, west = clinic
    await set_up_by(east, "Hla")
    await set_up_by(west, "Mya")
    await laptops.admit(east, west)
    east.service("staff").remove("Mya")
    await asyncio.sleep(0.002)  # so that her removal is the earlier one
    west.service("staff").remove("Hla")
    await laptops.sync(east, west)
    assert (roles_at(east), roles_at(west)) == ({"Hla": ["administrator"]}, {"Mya": ["none"]})
    assert questions_at(east) == {"Hla": "last-administrator"}
    east.service("staff").role("Hla", roles=ALL)
    await laptops.sync(east, west)
    assert (roles_at(east), questions_at(east)) == ({"Hla": ALL}, {})


async def test_what_a_removed_administrator_decided_unaware_is_asked(laptops, clinic):
    east, west = clinic
    await set_up_by(west, "Mya")
    await laptops.admit(east, west)
    east.service("staff").remove("Mya")
    await add(west, "Friend", PRESCRIBER)
    await east.facility.settle()
    await work_as(west.sessions, WORDS, name="Friend")
    await laptops.sync(east, west)
    assert questions_at(east) == {"Friend": "by-removed"}


async def test_roles_for_somebody_whom_nobody_confirmed_are_not_passed_over(laptops, outpost):
    east, west = outpost
    assert questions_at(east) == {"Mya": "arrived"}
    assert (await east.service("staff").add("Mya", words=WORDS, roles=NURSE)).roles == NURSE
    await laptops.sync(east, west)
    assert (roles_at(west), questions_at(east)) == ({"Mya": ["nurse"]}, {"Mya": "differs"})


async def test_a_long_list_goes_in_several_notes(laptops, clinic, monkeypatch):
    east, west = clinic
    monkeypatch.setattr("p2pmed.medical.oversight.facility.staff.NOTE_BYTES_MAX", 100)
    await add(east, roles=NURSE)
    east.service("staff").remove("Aye")
    await add(east, roles=PRESCRIBER)
    await add(west)
    await laptops.admit(east, west)
    assert roles_at(west) == {"Aye": ["prescriber"]}
    assert east.service("staff").list().laptops[0]["has_heard"]


async def test_a_misspelt_account_is_removed_without_its_person(clinic):
    east, _ = clinic
    await add(east, "aye", NURSE)
    await add_twin(east, "Aye")
    east.service("staff").remove("aye")
    await east.facility.settle()
    assert roles_at(east) == {"Aye": ["nurse"]}


@pytest.mark.parametrize("was_heard", [False, True])
async def test_a_lowered_administrators_unheard_decision_is_only_asked(laptops, clinic, was_heard):
    east, west = clinic
    await set_up_by(west, "Mya")
    await add(east, roles=NURSE)
    await laptops.admit(east, west)
    west.service("staff").role("Aye", roles=ALL)
    await (laptops.sync(east, west) if was_heard else asyncio.sleep(0))
    east.service("staff").role("Mya", roles=NURSE)
    await laptops.sync(east, west)
    asked = questions_at(east).get("Aye")
    assert (roles_at(east)["Aye"], asked) == ((ALL, None) if was_heard else (["nurse"], "unheard"))
    async with pages_of(east) as pages:
        page = await pages.get("/today")
    assert ("<bdi>Mya</bdi> (" in page) == ("gave Aye these roles:" in page) != was_heard
    east.service("staff").role("Aye", roles=ALL)
    assert (roles_at(east)["Aye"], "Aye" in questions_at(east)) == (ALL, False)


async def test_a_laptop_that_was_out_removes_nobody_and_brings_no_old_roles(laptops, clinic):
    east, west = clinic
    await laptops.admit(east, west)
    await add(west, roles=NURSE)
    await add(east, "Zaw", NURSE)
    await laptops.sync(east, west)
    await add(east)
    west.service("staff").remove("Zaw")
    await west.facility.settle()
    await east.facility.put_out(west.key)
    east.service("staff").role("Aye", roles=ALL)
    await laptops.sync(east, west)
    assert (roles_at(east)["Zaw"], questions_at(east)) == (["nurse"], {"Zaw": "unheard"})
    east.service("staff").role("Zaw", roles=NURSE)
    await laptops.admit(east, west)
    assert (roles_at(east), questions_at(east)) == ({"Aye": ALL, "Zaw": ["nurse"]}, {})
    assert roles_at(west) == {"Aye": ALL}


async def test_nobody_is_asked_about_the_user_of_a_laptop_that_is_out(laptops, outpost):
    east, west = outpost
    assert questions_at(east) == {"Mya": "arrived"}
    await east.facility.put_out(west.key)
    assert questions_at(east) == {}
    await laptops.admit(east, west)
    assert questions_at(east) == {"Mya": "arrived"}
