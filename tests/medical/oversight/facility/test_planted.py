"""Planted faults, each of a kind that 0.8.0 had: a generated history must show it to the judge."""

from operator import attrgetter
from random import Random

import pytest
from clinic_judge import World
from staff_judge import StaffWorld, staff_history

from p2pmed.app.staff.accounts import LocalAccounts
from p2pmed.app.staff.staff_view import StaffView
from p2pmed.functions.staff_list import RolesInForce, StaffList
from p2pmed.medical.care.prescriptions import in_records
from p2pmed.medical.oversight.facility.shared_secrets import WrapSharing
from p2pmed.medical.patient.consent.clinic_decline import Declining
from p2pmed.medical.patient.consent.policies import SharingPolicies
from p2pmed.medical.record.access.clinic import Clinic

pytestmark = [pytest.mark.lengthy, pytest.mark.parametrize("way", ["one place"])]
due, keep_new, brought = StaffList.due, LocalAccounts.keep_new, SharingPolicies._with_brought


def spares_the_removed(staff, account, spared=""):
    found = due(staff, account, spared)
    return RolesInForce(account.roles) if found.is_removed else found


def keeps_an_accounts_roles(staff, account, spared=""):
    found = due(staff, account, spared)
    return found if found.is_removed else RolesInForce(account.roles)


def decides_by_an_account(accounts, raw, roles):
    file = keep_new(accounts, raw, roles)
    accounts.decide(file.name, roles)
    return file


async def ends_one_grant(declining, patient, *, keeps_contact):
    node = declining._node
    return await node.consent.revoke(patient, node.opener.grants(patient)[0].id)


def drops_the_brought(policies, clinic, _):
    return brought(policies, clinic, ())


def nothing(*_):
    return ()


OF_STAFF = {
    "a removal spares her own laptop": ((StaffList, "due", spares_the_removed), 1, "leak"),
    "an account keeps its roles": ((StaffList, "due", keeps_an_accounts_roles), 0, "leak"),
    "a new account decides": ((LocalAccounts, "keep_new", decides_by_an_account), 5, "shut out"),
    "Staff hides the other laptops": ((StaffView, "laptops", nothing), 0, "Staff"),
}
OF_KEYS = {
    "the place is the clinic": ([(Clinic, "devices", property(attrgetter("_working")))], 6),
    "a no ends one grant": ([(Declining, "decline", ends_one_grant)], 0),
    "a later laptop gets her prescriptions": (
        [(WrapSharing, "_has_declined", nothing), (in_records, "closed_sheets", nothing)],
        6,
    ),
    "a newcomer's policy is dropped": ([(SharingPolicies, "_with_brought", drops_the_brought)], 7),
}


@pytest.mark.parametrize("fault", OF_STAFF)
async def test_the_staffs_judge_finds_it(laptops, meet, monkeypatch, fault):
    planted, seed, finding = OF_STAFF[fault]
    monkeypatch.setattr(*planted)
    await (world := StaffWorld(laptops, meet)).begin()
    assert finding in str(await world.first_faults(staff_history(Random(seed), 14)))


@pytest.mark.parametrize("fault", OF_KEYS)
async def test_the_clinics_judge_finds_it(laptops, opened_at, monkeypatch, fault):
    planted, seed = OF_KEYS[fault]
    for each in planted:
        monkeypatch.setattr(*each)
    world = World(laptops, await opened_at("Shan", "county", "shan"), seed)
    assert " reads " in str(await world.generated_faults(seed))
