"""A clinic puts out one of its own laptops, without the county."""

import re

import pytest
from one_clinic import place_of
from own_keys import decrypted
from served_pages import pages_of

from p2pmed.app.health.observations import places_of
from p2pmed.errors import Conflict, Denied
from p2pmed.identity.persons import PersonKeys
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.oversight.facility.service import REMOVAL
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.consent import EPOCHS, AccessRevoke
from p2pmed.medical.record.emergency import Reason

pytestmark = pytest.mark.parametrize("way", ["one place"])


async def register(node, family="Khin"):
    person = {"given": ["Su"], "birth_date": "1985-04-05", "gender": "female"}
    return (await node.registration.receive(family=family, another_person=True, **person)).patient


async def reads(node, patient):
    if not node.opener.grants(patient):
        return None
    return sorted(each.name for each in (await node.charts.read(patient)).problems.items)


async def names(node):
    return "".join(sorted(each.name for each in (await node.facility.show()).devices))


async def clinic(laptops, letters):
    first, *others = every = [await laptops.open(each) for each in letters]
    for each in others:
        await laptops.admit(first, each, *(e for e in others if e is not each))
    return every


async def test_one_press_puts_out_and_only_an_admission_brings_back(laptops):
    a, b = await clinic(laptops, "AB")
    patient = await register(b)
    await b.visits.record(patient, diagnoses=["Asthma"])
    await laptops.sync(a, b)
    with pytest.raises(Conflict, match="belongs to this clinic"):
        await a.facility.refuse(b.key)
    with pytest.raises(Conflict, match="cannot remove itself from the clinic"):
        await a.facility.put_out(a.key)
    async with pages_of(a) as pages:
        assert REMOVAL in (await pages.post("/acts/facility.put-out", device=b.key.hex()))[2]
        agreed = {"device": b.key.hex(), "agreed": REMOVAL}
        assert (await pages.post("/acts/facility.put-out", **agreed))[0] == 200
    await a.facility.put_out(b.key)  # a second press
    await a.consent.renew()
    await a.visits.record(patient, diagnoses=["Gout"])
    await laptops.sync(a, b)
    assert [await reads(each, patient) for each in (a, b)] == [["Asthma", "Gout"], ["Asthma"]]
    async with pages_of(b) as pages:
        assert "was removed from its clinic" in await pages.get("/today")
    with pytest.raises(Denied, match="was removed from"):
        await a.consent.renew(devices=(a.key, b.key))
    await laptops.admit(a, b)
    assert (await names(a), await reads(b, patient)) == ("AB", ["Asthma", "Gout"])


@pytest.mark.parametrize("stolen", "AB")
async def test_two_that_put_each_other_out_work_apart_until_the_county_decides(
    laptops, opened_at, stolen
):
    every = a, b, c = await clinic(laptops, "ABC")
    county = await opened_at("Shan", "county", "shan")
    patient = await register(a)
    await laptops.sync(county, *every)
    await a.facility.put_out(b.key)
    await b.facility.put_out(a.key)
    own = {a: "Asthma", b: "Gout"}
    for each, word in own.items():
        await each.visits.record(patient, diagnoses=[word])
    await laptops.sync(county, *every)
    await c.visits.record(patient, diagnoses=["Migraine"])
    new = {each: await register(each, word) for each, word in own.items()}
    await a.visits.record(patient, diagnoses=["Anaemia"])
    await laptops.sync(county, *every)
    assert [await reads(each, patient) for each in (a, b)] == [["Anaemia", "Asthma"], ["Gout"]]
    assert [await reads(a, new[b]), await reads(b, new[a])] == [None, None]
    assert len(await reads(c, patient)) == 4
    for each in every:
        assert {one.name for one in (await each.facility.show()).rivals} == {"A", "B"}
    lost, kept = (a, b) if stolen == "A" else (b, a)
    await county.service("itself").revoke(lost.key, keep=(kept.key, c.key))
    await laptops.sync(county, *every)
    await kept.visits.record(patient, diagnoses=["Epilepsy"])
    await c.visits.record(patient, diagnoses=["Eczema"])
    await laptops.sync(county, *every)
    for each in (kept, c):
        assert {"Epilepsy", "Eczema", "Migraine", own[kept]} <= {*await reads(each, patient)}
        assert (await each.facility.show()).rivals == ()
        assert len(await names(each)) == 2


async def test_a_laptop_that_is_put_out_cannot_end_the_clinics_access(laptops):
    a, b = await clinic(laptops, "AB")
    patient = await register(b)
    await laptops.sync(a, b)
    await a.facility.put_out(b.key)
    await laptops.sync(a, b)
    [grant] = a.opener.grants(patient)
    with pytest.raises(Denied, match="not one of the clinic"):
        await b.consent.withdraw(patient, grant.id)
    body = AccessRevoke(grant=grant.id, epoch=9, wraps=(), proof=b"")
    refs = b.consent.refs(patient, grant.row.entry)
    [forced] = await b.submit_drafts([Draft(body=body, subject=patient, refs=refs)])
    await b.consent.withdraw(patient, own=True)
    await laptops.sync(a, b)
    assert a.receipt(forced.id).verdict.code == "awaits_administrator"
    assert [await reads(each, patient) for each in (a, b)] == [[], None]


async def test_a_second_till_is_offered_for_admission_and_reads_meanwhile(laptops, opened_at):
    first, second = [await opened_at(each, "pharmacy", "shan/shop") for each in "AB"]
    await laptops.sync(first, second)
    assert [each.name for each in (await first.facility.show()).waiting] == ["B"]
    assert {*first.desk.readers_at("shan/shop")} == {first.box_key, second.box_key}


async def test_a_refused_laptop_belongs_only_once_it_is_named(laptops):
    a, b = await laptops.open("A"), await laptops.open("B")
    await laptops.sync(a, b)
    await a.facility.refuse(b.key)
    await a.consent.facility.republish([a.key, b.key])  # as a renewal by version 0.8 did
    await laptops.sync(a, b)
    patient = await register(a)
    await laptops.sync(a, b)
    assert (await names(a), await reads(b, patient)) == ("A", None)
    await a.consent.renew(devices=(a.key, b.key))
    await a.consent.renew()
    await laptops.sync(a, b)
    assert (await names(a), await reads(b, patient)) == ("AB", [])


async def test_under_edition_11_a_clinic_puts_out_and_a_patient_says_no(laptops, monkeypatch):
    every = a, b, c = await clinic(laptops, "ABC")
    for each in every:
        knows, new = each.desk.knows, ("facility.expel", "access.decline")
        monkeypatch.setattr(each.desk, "knows", lambda k, v, f=knows, n=new: k not in n and f(k, v))
    stays, leaves = await register(c), await register(a, "Moe")
    await laptops.sync(*every)
    await b.facility.put_out(c.key)
    await b.consent.withdraw(leaves, own=True)
    await laptops.sync(*every)
    await a.visits.record(stays, diagnoses=["Gout"])
    await laptops.sync(*every)
    assert [await reads(each, stays) for each in every] == [["Gout"], ["Gout"], []]
    assert [await reads(each, leaves) for each in every] == [None] * 3


@pytest.mark.promise("privacy.md", "After a laptop is lost or removed")
async def test_after_a_theft_a_colleague_does_not_wait_for_the_registering_laptop(
    laptops, opened_at, meet
):
    every = away, nurse, stolen = await clinic(laptops, "ANS")
    county = await opened_at("Shan", "hospital", "shan")
    office = await opened_at("Office", "county", "shan")
    patient = await register(away)
    await laptops.sync(county, office, *every)
    sent = await stolen.referrals.send(patient, "shan", reason="diagnosis", text="a lump")
    await laptops.sync(county, office, *every)
    await office.service("itself").revoke(stolen.key, keep=(away.key, nurse.key))
    held = stolen.desk.secrets().keys()
    await meet(office, nurse)
    await nurse.visits.record(patient, diagnoses=["Gout"])
    assert held.isdisjoint(EPOCHS.get(nurse.state(), patient).recipients)
    assert (await stolen.referrals.show(sent.receipt.id)).text == "a lump"
    await meet(office, stolen)
    assert (await stolen.referrals.show(sent.receipt.id)).text is None


async def test_whom_a_laptop_admits_while_it_is_put_out_is_not_the_clinic(laptops):
    a, b = await clinic(laptops, "AB")
    friend = await laptops.open("F")
    await laptops.sync(a, b, friend)
    await laptops.admit(b, friend)
    await a.facility.put_out(b.key)
    await laptops.sync(a, b, friend)
    patient = await register(a)
    await laptops.sync(a, b, friend)
    assert (await names(a), await reads(friend, patient)) == ("A", None)
    assert friend.desk.secrets().keys().isdisjoint(b.desk.readers_at(place_of(a)))


@pytest.mark.parametrize("is_visitor", [False, True])
async def test_it_holds_for_a_patient_who_granted_by_card(laptops, is_visitor):
    a, b = await clinic(laptops, "AB")
    far = await laptops.open("Far", "shan/tam")
    patient = await register(home := far if is_visitor else a)
    card = (await home.cards.make(patient)).text
    await register(a, "Soe")
    if not is_visitor:
        await a.consent.withdraw(patient, own=True)
    await laptops.sync(a, b, far)
    await a.consent.treat(patient, card=await a.cards.open(card))
    await a.visits.record(patient, diagnoses=["Asthma"])
    await laptops.sync(a, b, far)
    assert (await a.facility.put_out(b.key)).patients_with_old_keys == 0
    await a.visits.record(patient, diagnoses=["Gout"])
    await laptops.sync(a, b, far)
    assert [await reads(each, patient) for each in (a, b)] == [["Asthma", "Gout"], ["Asthma"]]
    assert not any(b"Gout" in (e.resource or b"") for e in await b.patients.timeline(patient))
    await a.consent.treat(patient, card=await a.cards.open(card))
    await laptops.sync(a, b, far)
    assert b.desk.secrets().keys().isdisjoint(EPOCHS.get(a.state(), patient).recipients)
    await b.consent.treat(patient, card=await b.cards.open(card))
    assert await reads(b, patient) == ["Asthma", "Gout"]


@pytest.mark.parametrize("leaves_out", [0, 1])
async def test_of_two_keys_made_apart_the_clinic_uses_none_that_a_leaver_has(
    laptops, meet, leaves_out
):
    a, b, c = await clinic(laptops, "ABC")
    made = [
        await each.consent.facility.publish([a.key, b.key, *([] if at == leaves_out else [c.key])])
        for at, each in enumerate((a, b))
    ]
    for each in a, b:  # as in the moment before their background work replaces both keys
        each.consent.turning.run = each.consent.turning._renew = do_nothing
    await meet(a, b)
    safe = a.desk.body(a.find(made[leaves_out].id)).public
    assert [clinic_of(each.desk).key for each in (a, b)] == [safe, safe]


async def do_nothing():
    return 0


async def test_an_emergency_opens_what_a_visited_clinic_wrote_after_its_put_out(laptops):
    a, b = await clinic(laptops, "AB")
    home = await laptops.open("Far", "shan/tam")
    people = [PersonKeys.generate(a.desk.entropy) for _ in range(2)]
    for each in a, home:
        await each.emergency.publish({one.person: one.box_public for one in people})
        await each.catch_up()
    patient = await register(home)
    await laptops.sync(a, b, home)
    await home.consent.grant(patient, a.consent.own_key())
    await laptops.sync(a, b, home)
    assert not (await a.facility.show()).has_old_emergency_key
    assert (await a.facility.put_out(b.key)).has_old_emergency_key
    await a.visits.record(patient, diagnoses=["Gout"])
    await laptops.sync(a, b, home)
    await home.consent.withdraw(patient, own=True)
    assert await reads(home, patient) is None
    await home.emergency.open(patient, people, reason=Reason.UNCONSCIOUS)
    assert await reads(home, patient) == ["Gout"]
    await a.emergency.publish({one.person: one.box_public for one in people})
    await a.catch_up()
    assert not (await a.facility.show()).has_old_emergency_key


async def test_a_consultation_is_answered_under_a_fresh_key(laptops, opened_at):
    a, b = await clinic(laptops, "AB")
    town = await opened_at("Town", "hospital", "shan/town")
    patient = await register(a)
    await laptops.sync(a, b, town)
    asked = await a.consultations.ask(patient, town.box_key, "What is this rash?")
    await a.facility.put_out(b.key)
    await laptops.sync(a, b, town)
    await town.consultations.reply(asked.id, "Scabies")
    await laptops.sync(a, b, town)
    assert [each.reply.words for each in await a.consultations.answers(asked.id)] == ["Scabies"]
    assert "Scabies" not in decrypted(b.opener.secrets(), [a], patient)


async def test_any_laptop_makes_a_first_card_unless_a_policy_keeps_a_category(laptops):
    a, b = await laptops.open("A"), await laptops.open("B")
    earlier = await register(a)
    await a.visits.record(earlier, diagnoses=["Asthma"])
    await laptops.admit(a, b)
    later = await register(a, "Moe")
    await a.consent.hand_out(category="hiv_sti", audiences=["device"])
    kept = await register(a, "Zaw")
    await laptops.sync(a, b)
    cards = [await b.cards.open((await b.cards.make(each)).text) for each in (earlier, later)]
    assert "Asthma" in decrypted(cards[0].secrets.box_secrets(), [b], earlier)
    with pytest.raises(Denied, match="make the first card at A"):
        await b.cards.make(kept)


async def test_two_rivals_that_join_again_read_what_each_wrote_meanwhile(laptops):
    a, b = await clinic(laptops, "AB")
    patient = await register(a)
    await laptops.sync(a, b)
    await a.facility.put_out(b.key)
    await b.facility.put_out(a.key)
    for word in ("Asthma", "Gout"):
        await (a if word == "Asthma" else b).visits.record(patient, diagnoses=[word])
        await laptops.sync(a, b)
    await b.visits.record(patient, diagnoses=["Migraine"])
    await laptops.admit(a, b)
    assert [await reads(each, patient) for each in (a, b)] == [["Asthma", "Gout", "Migraine"]] * 2


async def test_nobody_is_warned_of_a_laptop_that_is_out_or_offered_a_wrong_one(laptops, opened_at):
    a, b = await clinic(laptops, "AB")
    county = await opened_at("Shan", "county", "shan")
    await laptops.sync(county, a, b)
    async with pages_of(a) as pages:
        offered = re.findall('<option value="(.+?)"', await pages.get("/acts/facility.put-out"))
        assert offered == [b.key.hex()]
        page = (await pages.post("/acts/facility.put-out", device=b.key.hex(), agreed=REMOVAL))[2]
    assert re.search("Removed from this clinic: (<bdi>)?B", page)
    await laptops.sync(county, a, b)
    [place] = (each for each in places_of(county) if each.place == place_of(a))
    assert [each.says for each in place.devices][1:] == ["removed from its clinic"]
    assert not any(each.says.startswith("B") for each in place.problems)


async def test_under_edition_12_a_leaver_shows_no_later_entry_of_a_visitor(laptops, monkeypatch):
    a, b = await clinic(laptops, "AB")
    patient = await register(far := await laptops.open("Far", "shan/tam"))
    await laptops.sync(a, b, far)
    await far.consent.grant(patient, a.consent.own_key())
    await laptops.sync(a, b, far)
    knows = a.desk.knows
    monkeypatch.setattr(a.desk, "knows", lambda k, v: k != "access.secret" and knows(k, v))
    assert (await a.facility.put_out(b.key)).patients_with_old_keys == 1
    await a.visits.record(patient, diagnoses=["Gout"])
    await laptops.sync(a, b)
    assert [await reads(each, patient) for each in (a, b)] == [["Gout"], []]
