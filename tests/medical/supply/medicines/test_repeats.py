"""An unchanged repeat raises no finding that was answered, on whichever device it is made."""

import pytest

from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import AllergyIntolerance
from p2pmed.medical.care.prescriptions.questions import SECONDED_BEFORE
from p2pmed.medical.care.visits.orders.repeat_orders import repeats
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.record.keys.keyring import KeyRing
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.supply.medicines.gate import CONSIDERED, Against
from p2pmed.values import replace

BISOPROLOL = "Bisoprolol 5 mg tablet"


def same_as(chart, names):
    return [each.order for each in repeats(chart, names)]


async def test_an_answer_counts_on_each_device_with_the_same_keys(opened_at, meet, monkeypatch):
    """A changed order asks again, and a reader of only the medicines cannot make a mark."""
    first, second = await opened_at("First"), await opened_at("Second")
    await meet(first, second)
    await first.consent.facility.publish([first.key, second.key])
    await first.medicines.adopt()
    who = (
        await first.patients.receive(family="Ko", gender="male", birth_date="1970-01-01")
    ).patient
    await first.visits.record(who, diagnoses=("Asthma",))
    order = {"times": 1, "days": 20, "lasting": True}
    with pytest.raises(Against):
        await first.medicines.give(who, BISOPROLOL, "1", **order)
    await first.medicines.give(who, BISOPROLOL, "1", because="tolerated for years", **order)
    await meet(first, second)
    [again] = same_as(await second.charts.read(who), [BISOPROLOL])
    [same] = await second.medicines.judge(who, [again])
    [more] = await second.medicines.judge(who, [replace(again, dose="2")])
    assert (same.against, same.marks, bool(more.against)) == ((), again.answered, True)
    ring = second.desk.ring(who).only([Category.MEDICATION, Category.DEMOGRAPHICS])
    for few in (ring, KeyRing(who)):
        monkeypatch.setattr(type(second.desk), "ring", lambda *_, few=few: few)
        assert (await second.medicines.judge(who, [again]))[0].against


async def test_a_new_weight_leaves_the_answer_about_a_fixed_limit(opened_at):
    node = await opened_at("Mu")
    await node.medicines.adopt()
    who = (await node.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    await node.medicines.give(
        who, name := "Amlodipine 5 mg tablet", "3", times=1, days=9, because="x"
    )
    await node.visits.record(who, weight="71")
    [same] = await node.medicines.judge(who, same_as(await node.charts.read(who), [name]))
    assert (same.against, any("71 kg" in each for each in same.notes)) == ((), True)


async def test_a_mark_about_a_restricted_illness_needs_its_key(opened_at, monkeypatch):
    node = await opened_at("Mu")
    await node.medicines.adopt()
    who = (await node.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    await node.visits.record(who, diagnoses=("Asthma", "HIV infection"))
    await node.medicines.give(who, BISOPROLOL, "1", times=1, days=9, because="tolerated")
    again = same_as(await node.charts.read(who), [BISOPROLOL])
    assert not (await node.medicines.judge(who, again))[0].against
    usual = node.desk.ring(who).only({*Category} - RESTRICTED_CATEGORIES)
    monkeypatch.setattr(type(node.desk), "ring", lambda *_: usual)
    assert (await node.medicines.judge(who, again))[0].against


async def test_a_renewed_prescription_keeps_its_reason(opened_at):
    """For the pharmacy too. Another dose, more days or a new finding ask again."""
    node = await opened_at("Mu")
    await node.medicines.adopt()
    who = (await node.patients.receive(family="Ko", gender="male", birth_date="1970-01-01")).patient
    await node.patients.add(AllergyIntolerance(patient=who, substance="Zorblax"))

    async def renew(dose="1", days=30, **more):
        issue = node.prescriptions.issue
        return await issue(who, "Amlodipine 5 mg tablet", dose, days=days, renews=True, **more)

    first = await renew(because="unrelated")
    assert (await renew()).accepted == first.accepted != ()
    for changed in ({"dose": "2", "days": 15}, {"days": 60}):
        with pytest.raises(Against, match="Zorblax"):
            await renew(**changed)
    await node.patients.add(AllergyIntolerance(patient=who, substance="Quuxol"))
    with pytest.raises(Against, match="Quuxol"):
        await renew()


async def test_a_renewal_asks_nothing_again_about_a_stop_an_illness_or_a_secret(opened_at):
    """The pharmacy reads the same lines and fills it; the marks are no entry of the record."""
    node = await opened_at("Mu")
    await node.medicines.adopt()
    who = (await node.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    await node.visits.record(who, diagnoses=("Asthma",))
    await node.reactions.report(who, "Rash; has HIV", medicine="bisoprolol", serious="hospital")
    second = PersonKeys.generate(node.inner.world.entropy)

    async def renew(**more):
        return await node.prescriptions.issue(who, BISOPROLOL, "1", days=30, renews=True, **more)

    first = await renew(because="tolerated", second=(second,))
    assert [e.partition(".")[0] for e in first.accepted] == [
        CONSIDERED.rstrip("."),
        "An entry in the record: this medicine may do harm with it",
    ]
    for _ in range(2):
        again = await renew()
        assert again.accepted == first.accepted
        await node.prescriptions.give(again.code, 7, box_empty=True)
    assert "Basic" not in {each.kind for each in await node.timelines.of(who)}
    await node.patients.add(AllergyIntolerance(patient=who, substance="Zorblax"))
    with pytest.raises(Against, match="Zorblax") as asked:
        await renew()
    assert ("Asthma" in str(asked.value), asked.value.grave) == (False, False)
    for changed in (await renew(because="unrelated"), await renew()):
        assert SECONDED_BEFORE in changed.accepted
    await node.prescriptions.give(changed.code, 7, box_empty=True)


async def test_a_renewal_asks_again_about_a_result_only_if_it_has_changed(opened_at):
    node = await opened_at("Mu")
    await node.medicines.adopt()
    who = (await node.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    days = node.desk.days

    async def renew(**more):
        name = "Enalapril 5 mg tablet"
        return await node.prescriptions.issue(who, name, "1", days=30, renews=True, **more)

    earlier = days.begins_ms(days.this_day() - 2)
    await node.visits.record(who, tests=("potassium: 5.7 mmol/L",), at=earlier)
    first = await renew(because="checked weekly")
    assert (await renew()).accepted == first.accepted != ()
    await node.visits.record(who, tests=("potassium: 5.9 mmol/L",))
    with pytest.raises(Against, match=r"5\.9"):
        await renew()


async def test_an_answer_about_a_pair_counts_for_the_renewal_of_either(opened_at):
    node = await opened_at("Mu")
    await node.medicines.adopt()
    who = (await node.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    order = {"times": 1, "days": 30, "lasting": True}
    await node.prescriptions.issue(who, "Enalapril 5 mg tablet", "1", **order)
    await node.medicines.give(who, "Spironolactone 25 mg tablet", "1", because="heart", **order)
    again = await node.prescriptions.issue(who, "Enalapril 5 mg tablet", "1", renews=True, **order)
    assert [each.endswith("This was answered before.") for each in again.accepted] == [True]


async def test_an_answered_pair_is_not_asked_about_from_its_other_side(opened_at):
    """Neither its interaction, whose words differ, nor that both are of one class."""
    node = await opened_at("Mu")
    await node.medicines.adopt()
    who = (await node.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    names = [f"{e} tablet" for e in ("Enalapril 5 mg", "Losartan 50 mg", "Ibuprofen 200 mg")]
    names.append("Naproxen 250 mg tablet")
    for name in names:
        await node.medicines.give(who, name, "1", times=1, days=30, lasting=True, because="needed")
    again = same_as(await node.charts.read(who), names)
    assert [each.against for each in await node.medicines.judge(who, again)] == [()] * 4
