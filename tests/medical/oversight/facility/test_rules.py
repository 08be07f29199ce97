"""A device writes each entry that the rules of admission refuse, past the checks of its calls."""

from functools import partial

import pytest
from one_clinic import place_of

from p2pmed.ledger.drafts import Draft
from p2pmed.medical.oversight.facility.rules import FacilityAdmit, FacilityExpel, FacilityJoin
from p2pmed.medical.record.declines import AccessDecline
from p2pmed.medical.record.facilities import facility_keys
from p2pmed.mesh.colleagues import FacilityAsk, FacilityKeep
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import succession

PATIENT = bytes(16)


@pytest.fixture
def opened_at(opened_at):
    """Every device knows every other, whatever its place."""
    return partial(opened_at, holds_all=True)


async def verdict(node, body, *refs, subject=b""):
    (receipt,) = await node.submit_drafts([Draft(body=body, refs=refs, subject=subject)])
    await node.catch_up()
    return receipt.verdict.code


async def admission(host, device, *, given_to=None):
    """The id of an admission that nobody has asked for."""
    key = host.consent.facility.key_with((given_to or device).key)
    admit = Draft(body=lambda ids: FacilityAdmit(device.key, ids[0]))
    *_, receipt = await host.submit_drafts([key, admit])
    await host.catch_up()
    assert receipt.verdict.applied
    return receipt.id


def key_of(node):
    return facility_keys(node.state(), place_of(node))[-1].entry


async def test_an_admission_takes_a_holder_of_the_key_and_names_that_key(opened_at, meet):
    host, waiting = await opened_at("Host"), await opened_at("Waiting")
    other, office = await opened_at("Other", place="shan/tam"), await opened_at("Shan", "insurer")
    nowhere = await opened_at("Nowhere", place="")
    await host.consent.facility.publish()
    await other.consent.facility.publish()
    await meet(host, waiting, other, office, nowhere)
    for key in (key_of(host), b""):
        assert await verdict(waiting, FacilityAdmit(other.key, key)) == "not_the_party"
    assert await verdict(nowhere, FacilityAdmit(other.key, b"")) == "not_the_party"
    assert await verdict(office, FacilityAdmit(other.key, b"")) == "role_missing"
    assert await verdict(office, FacilityAsk("shan/mu")) == "role_missing"
    assert await verdict(waiting, FacilityAsk("shan/mu"), subject=PATIENT) == "malformed"
    assert await verdict(host, FacilityAdmit(host.key, key_of(host))) == "malformed"
    assert await verdict(host, FacilityAdmit(other.key, key_of(other))) == "reference_mismatch"
    right = FacilityAdmit(other.key, key_of(host))
    assert await verdict(host, right, subject=PATIENT) == "malformed"
    assert await verdict(host, right) == "applied"


async def test_a_join_takes_an_admission_that_gave_its_author_the_key(opened_at, meet):
    host = await opened_at("Host")
    new, other = [await opened_at(each, place=f"shan/{each}") for each in ("new", "other")]
    await meet(host, new, other)
    anothers = await admission(host, other)
    keyless = await admission(host, new, given_to=other)
    refusal = (await host.submit(FacilityAdmit(new.key, b""))).id
    right = await admission(host, new)
    await meet(host, new, other)
    assert await verdict(new, FacilityJoin(right, False)) == "reference_missing"
    assert await verdict(new, FacilityJoin(right, False), right, subject=PATIENT) == "malformed"
    for name in (anothers, keyless, refusal):
        assert await verdict(new, FacilityJoin(name, False), name) == "reference_mismatch"
    assert await verdict(new, FacilityJoin(right, False), right) == "applied"


@pytest.mark.parametrize("role", ["pharmacy", ["clinic", "county"]])
async def test_a_pharmacy_or_a_county_moves_into_no_clinic(opened_at, meet, role):
    host, new = await opened_at("Host"), await opened_at("New", role, "shan/new")
    await meet(host, new)
    name = await admission(host, new)
    await meet(host, new)
    assert await verdict(new, FacilityJoin(name, False), name) == "not_the_party"


@pytest.mark.parametrize("place", ["shan/mu", "shan/new"])
async def test_a_device_does_not_join_one_that_it_has_admitted(opened_at, meet, place):
    host, new = await opened_at("Host"), await opened_at("New", place=place)
    await meet(host, new)
    name = await admission(host, new)
    await meet(host, new)
    await admission(new, host)
    assert await verdict(new, FacilityJoin(name, False), name) == "not_the_party"


async def test_a_device_does_not_join_one_that_has_joined_it(opened_at, meet):
    host, new = await opened_at("Host"), await opened_at("New")
    await meet(host, new)
    name = await admission(host, new)
    await meet(host, new)
    assert await verdict(new, FacilityJoin(name, False), name) == "applied"
    back = await admission(new, host)
    await meet(host, new)
    assert await verdict(host, FacilityAdmit(new.key, b"")) == "applied"  # no admission is open
    assert await verdict(host, FacilityJoin(back, False), back) == "not_the_party"


@pytest.mark.parametrize(
    ("role", "due"), [("clinic", "applied"), ("pharmacy", "reference_mismatch")]
)
async def test_a_successor_joins_by_the_order_that_names_it(opened_at, meet, role, due):
    lost, new = await opened_at("Lost"), await opened_at("New", role, "shan/new")
    county = await opened_at("Shan", "county", "shan")
    await meet(lost, new, county)
    await county.service("itself").revoke(lost.key)
    old = member(county.state(), lost.key)
    order = (await county.submit(succession(lost.key, old, new.key, is_kit=False))).id
    other = (await new.submit(FacilityAsk("shan/tam"))).id
    await meet(new, county)
    assert await verdict(new, FacilityJoin(other, False), other) == "reference_mismatch"
    assert await verdict(new, FacilityJoin(order, False), order) == due


async def test_a_decline_names_a_registered_patient(opened_at):
    host, body = await opened_at("Host"), AccessDecline(bytes(16), b"")
    assert await verdict(host, body) == "malformed"
    assert await verdict(host, body, subject=PATIENT) == "patient_unknown"


async def test_who_stays_is_said_by_one_above_them_all(opened_at, meet):
    lost, nurse = await opened_at("Lost"), await opened_at("Nurse")
    far, county = (
        await opened_at("Far", place="kachin/a"),
        await opened_at("Shan", "county", "shan"),
    )
    await meet(lost, nurse, far, county)
    right = FacilityKeep(lost.key, (nurse.key,), ())
    for author, body in (
        (lost, right),
        (nurse, right),
        (nurse, FacilityKeep(lost.key, (), ())),
        (nurse, FacilityKeep(bytes(32), (), ())),
        (county, FacilityKeep(lost.key, (county.key,), ())),
        (county, FacilityKeep(lost.key, (far.key,), ())),
    ):
        assert await verdict(author, body) == "issuer_not_above"
    assert await verdict(county, right, subject=PATIENT) == "malformed"
    assert await verdict(county, right) == "applied"


async def test_only_a_holder_puts_out_a_device_of_its_place(opened_at, meet):
    every = host, desk, third, waiting = [await opened_at(each) for each in "HDTW"]
    other, office = await opened_at("Other", place="shan/tam"), await opened_at("Shan", "insurer")
    await meet(*every, other, office)
    assert await verdict(office, FacilityExpel(host.key, 0)) == "role_missing"
    assert await verdict(waiting, FacilityExpel(host.key, 0)) == "reference_mismatch"
    await host.consent.facility.publish([host.key, desk.key, third.key])
    await meet(*every, other)
    assert await verdict(waiting, FacilityExpel(host.key, 1)) == "not_the_party"
    assert await verdict(host, FacilityExpel(host.key, 1)) == "malformed"
    assert await verdict(host, FacilityExpel(desk.key, 1), subject=PATIENT) == "malformed"
    for stranger in (other.key, bytes(32)):
        assert await verdict(host, FacilityExpel(stranger, 1)) == "reference_mismatch"
    assert await verdict(host, FacilityExpel(desk.key, 1)) == "applied"
    await meet(*every)
    for body in (FacilityExpel(third.key, 1), FacilityAdmit(waiting.key, key_of(desk))):
        assert await verdict(desk, body) == "not_the_party"


async def test_a_device_that_was_left_out_answers_only_the_one_that_did_it(opened_at, meet):
    every = host, left, third = [await opened_at(each) for each in "HLT"]
    await meet(*every)
    await host.consent.facility.publish()
    await host.consent.facility.publish([host.key, third.key])
    await meet(*every)
    assert await verdict(left, FacilityExpel(third.key, 1)) == "not_the_party"
    assert await verdict(left, FacilityExpel(host.key, 1)) == "applied"
