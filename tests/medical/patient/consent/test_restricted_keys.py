"""Restricted keys belong to the registering facility, and a form for a grant gives the least."""

import re

import pytest
from one_device import keep_on_one_device
from served_pages import pages_of

from p2pmed.medical import Category
from p2pmed.medical.record.policy import ORDINARY, RESTRICTED_CATEGORIES, Audience

PERSON = {"given": ["Su"], "birth_date": "1985-04-05", "gender": "female"}


async def register(node, family="Khin"):
    return (await node.registration.receive(family=family, **PERSON)).patient


def categories_at(node, patient):
    return RESTRICTED_CATEGORIES & set(node.opener.ring(patient).categories)


@pytest.fixture
async def laptops(opened_at, meet):
    desk, doctor = await opened_at("Desk"), await opened_at("Doctor")
    await meet(desk, doctor)
    await desk.consent.renew()
    return desk, doctor


@pytest.mark.promise("privacy.md", "For patients whose keys only one computer")
async def test_one_form_shares_the_keys_of_earlier_patients_and_says_who_reads(laptops, meet):
    desk, doctor = laptops
    await keep_on_one_device(desk)
    patient, declined = await register(desk), await register(desk, "Moe")
    await desk.visits.record(patient, diagnoses=["HIV infection"])
    [shared] = [each.grant for each in desk.consent.readers(declined) if each.facility]
    await desk.consent.revoke(declined, shared)
    assert (await desk.consent.unshared()).patients == 0  # the policy was set on purpose
    await desk.consent.facility.set_policy({Category.REPRODUCTIVE: (Audience.DEVICE,)})

    async with pages_of(desk) as site:
        assert "/acts/patient.share" in await site.get("/today")
        _, _, asked = await site.post("/acts/patient.share", press="")
        assert "only this computer can read: 1" in asked
        assert all(each in asked for each in ("Desk", "Doctor", "privacy settings keep these"))
        await meet(desk, doctor)
        assert categories_at(doctor, patient) == set()
        agreed = re.search(r'name="agreed" value="([^"]*)"', asked)[1].replace("&#39;", "'")
        await site.post("/acts/patient.share", agreed=agreed)
        assert "/acts/patient.share" not in await site.get("/today")
    await desk.consent.rotate(patient)
    await meet(desk, doctor)
    assert categories_at(doctor, patient) == RESTRICTED_CATEGORIES - {Category.REPRODUCTIVE}
    assert not doctor.opener.grants(declined)
    assert (await doctor.visits.record(patient, diagnoses=["Depression"])).withheld == ()
    assert "HIV infection" in [e.name for e in (await doctor.charts.read(patient)).problems.items]


@pytest.mark.promise("privacy.md", "Unless you name other categories")
async def test_the_form_begins_with_the_least_and_the_call_names_what_it_gave(opened_at, meet):
    clinic, hospital = await opened_at("Mu"), await opened_at("town", "hospital", "shan/town")
    await meet(clinic, hospital)
    patient = await register(clinic)
    async with pages_of(clinic) as site:
        for act in ("delegate", "request", "grant"):
            form = await site.get(f"/acts/patient.{act}")
            ticked = re.findall(r'name="categories" value="(\w+)" checked', form)
            until = re.search(r'name="until" value="([\d-]+)"', form)[1]
            assert ticked == [each.value for each in ORDINARY]
        typed = {
            "patient": patient.hex(),
            "reader": "place:shan/town",
            "purpose": "TREAT",
            "until": until,
        }
        status, _, page = await site.post("/acts/patient.grant", **typed)
        assert status == 400
        assert "at least one" in page.lower()
        await site.post("/acts/patient.grant", **typed, categories=ticked)
    await meet(clinic, hospital)
    assert categories_at(hospital, patient) == set()
    assert hospital.consent.open_until(patient) > 0

    await clinic.consent.share(patient, hospital.box_key, categories=RESTRICTED_CATEGORIES)
    await meet(clinic, hospital)
    assert categories_at(hospital, patient) == RESTRICTED_CATEGORIES


async def test_a_guardian_gets_only_the_chosen_categories(opened_at):
    clinic = await opened_at("Mu")
    made = [await clinic.cards.register(family=e, pin="482913", **PERSON) for e in ("Hla", "Moe")]
    child, mother = [await clinic.cards.open(e.printed.text, pin="482913") for e in made]
    await clinic.consent.make_guardian(card=child, guardian_card=mother, categories=ORDINARY)
    [guardian] = [e for e in clinic.consent.readers(child.patient) if e.proven]
    assert set(guardian.categories) == {*ORDINARY, Category.CONSENT}
