"""What two enrolled laptops of one place share on purpose, before either has admitted the other."""

from contextlib import suppress

import pytest

from p2pmed.errors import Denied, P2pmedError
from p2pmed.medical.record.facilities import facility_keys


async def register(node, family):
    return (await node.patients.receive(family=family, age="40")).patient


async def hears_of(node, family):
    answer = await node.search._patients(name=family)
    return len(answer.patients) + answer.closed


async def test_a_clinic_refers_to_the_hospital_at_its_own_place(opened_at, meet):
    """That is how ``local_network("clinic", "hospital")`` places them."""
    clinic = await opened_at("Clinic")
    hospital, waiting = await opened_at("Ward", "hospital"), await opened_at("Desk")
    await meet(clinic, hospital, waiting)
    patient = await register(clinic, "Khin")
    first = (await clinic.referrals.send(patient, "shan/mu", reason="Fever")).receipt.id
    await clinic.facility.refuse(hospital.key)
    await meet(clinic, hospital, waiting)
    later = (await clinic.referrals.send(patient, "shan/mu", reason="Cough")).receipt.id
    await meet(clinic, hospital, waiting)
    assert (await hospital.referrals._letter(first)).reason == "Fever"
    for reader, referral in ((waiting, first), (hospital, later)):
        with pytest.raises(Denied):
            await reader.referrals._letter(referral)


async def test_the_later_laptop_shares_the_search_that_it_began(opened_at, meet):
    first, second = await opened_at("First"), await opened_at("Second")
    await meet(first, second)
    await register(second, "Khin")
    await second.search.begin()
    await second.search._index()
    await meet(first, second)
    assert await hears_of(first, "Khin") == 0
    await second.search.admit(first.key)
    await meet(first, second)
    assert await hears_of(first, "Khin") == 1
    await second.search.expel(first.key)
    await register(second, "Wang")
    await second.search._index()
    await meet(first, second)
    assert (await hears_of(first, "Wang"), await hears_of(second, "Wang")) == (0, 1)


async def test_the_key_is_renewed_on_both_in_either_order(opened_at, meet):
    both = first, second = await opened_at("First"), await opened_at("Second")
    await meet(*both)
    await register(first, "Khin")
    await register(second, "Wang")
    assert (await second.consent.renew()).waits
    for step in (first.facility.settle, second.facility.settle):
        await meet(*both)
        await step()
    assert await hears_of(second, "Khin") == 0, "asking alone gives nothing"
    await first.consent.renew()
    for each in (first, second, first):
        await each.facility.settle()
        await meet(*both)
    for each in both:
        shown = await each.facility.show()
        assert (shown.waits_for, shown.waiting) == ("", ())
        for family in ("Khin", "Wang"):
            assert (await each.search._patients(name=family)).patients


async def test_the_first_laptop_joins_the_later_one(opened_at, meet):
    both = first, second = await opened_at("First"), await opened_at("Second")
    await meet(*both)
    patient = await register(second, "Wang")
    await first.facility.join("shan/mu")
    await meet(*both)
    await second.facility.admit(first.key)
    for each in (first, second):
        await meet(*both)
        await each.facility.settle()
    await meet(*both)
    assert [e.patient for e in (await first.search._patients(name="Wang")).patients] == [patient]


async def test_a_waiting_laptop_makes_no_first_key_by_any_call(opened_at, meet):
    every = first, second, third = [await opened_at(each) for each in ("First", "Second", "Third")]
    await meet(*every)
    for attempt in (
        second.consent.renew,
        lambda: second.consent.renew(devices=[second.key, third.key]),
        lambda: second.consent.facility.republish([second.key]),
        second.consent.facility.renew,
        lambda: second.facility.admit(third.key),
        lambda: second.facility.refuse(first.key),
        lambda: second.facility.put_out(first.key),
        second.consent.turning.run,
    ):
        with suppress(P2pmedError):
            await attempt()
        await second.catch_up()
        assert facility_keys(second.state(), "shan/mu") == []


async def test_a_key_of_one_that_knew_no_earlier_laptop_opens_nothing_of_that(opened_at, meet):
    both = first, second = await opened_at("First"), await opened_at("Second")
    await second.consent.renew()
    await register(first, "Khin")
    for _ in range(2):
        await meet(*both)
        for each in both:
            await each.facility.settle()
    await register(first, "Wang")
    await meet(*both)
    assert [await hears_of(second, each) for each in ("Khin", "Wang")] == [0, 0]
    assert [await hears_of(first, each) for each in ("Khin", "Wang")] == [1, 1]
    assert (await first.facility.show()).waits_for == "shan/mu"
