"""A party is a key, and a grant stays within its source: also for a program that writes raw."""

from __future__ import annotations

from contextlib import AsyncExitStack

import msgspec
import pytest
from homes import PASSPHRASE

import p2pmed
from p2pmed.errors import Conflict, Denied
from p2pmed.identity.key_stretching import USUAL_STRETCH_COST
from p2pmed.identity.persons import PersonKeys
from p2pmed.identity.sealing import public_key_id
from p2pmed.ledger.drafts import Draft
from p2pmed.medical import Category, Demographics, PatientName
from p2pmed.medical.care.referrals.rules import ReferralAccept, ReferralClose, ResultReturn
from p2pmed.medical.record.access.case_texts import facility_parties
from p2pmed.medical.record.access.parties import shared_key
from p2pmed.medical.record.consent import AccessRevoke, Purpose, current_epoch, grant_row
from p2pmed.medical.record.facilities import FacilityKey, FacilityPolicy
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.patients import SOURCES
from p2pmed.medical.record.visitors import visitor_body
from p2pmed.node.home.config import Config
from p2pmed.node.joining.invitations import newcomer_home, read_invitation
from p2pmed.node.node import open_node
from p2pmed.values import replace


def somebody(node) -> Demographics:
    return Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text="Htun"),))


async def verdict(node, draft: Draft) -> str:
    (receipt,) = await node.submit_drafts([draft])
    await node.catch_up()
    return receipt.verdict.code


@pytest.mark.promise("threats.md", "a second device that joins")
async def test_a_second_holder_of_an_invitation_gets_no_key(care_authority, tmp_path, meet):
    text = p2pmed.invite(care_authority, role="clinic", place="shan/mu", passphrase=PASSPHRASE)
    async with AsyncExitStack() as stack:
        nodes = []
        for home in (tmp_path / "a", tmp_path / "b"):
            newcomer_home(home, read_invitation(text), "east", PASSPHRASE, config=Config(port=0))
            opening = open_node(home, passphrase=PASSPHRASE, network=False)
            nodes.append(await stack.enter_async_context(opening))
        east, twin = nodes
        await meet(east, twin)
        await twin.consent.facility.publish([east.key, twin.key])
        await twin.consent.facility.set_policy({Category.HIV_STI: ["device", "readers"]})
        people = [PersonKeys.generate(twin.desk.entropy) for _ in range(2)]
        await twin.emergency.publish({each.person: each.box_public for each in people})
        before = east.consent.facility.policy()
        await meet(east, twin)
        patient, _ = await east.patients.register(somebody(east))
        assert [e.grantee for e in east.consent.readers(patient)] == [
            public_key_id(east.keys.box_public)
        ]
        assert east.consent.facility.policy() == before
        assert list(east.consent.facility.staff()) == [east.key]
        assert "same_name" in {each.code for each in east.findings.now()}
        with pytest.raises(Conflict, match="2 computers have joined"):
            facility_parties(east.desk, "shan/mu/east")


async def test_a_twins_patient_does_not_stop_a_new_facility_key(care_authority, tmp_path, meet):
    text = p2pmed.invite(care_authority, role="clinic", place="shan/mu", passphrase=PASSPHRASE)
    async with AsyncExitStack() as stack:
        nodes, patients = [], []
        for home in (tmp_path / "a", tmp_path / "b"):
            newcomer_home(home, read_invitation(text), "east", PASSPHRASE, config=Config(port=0))
            opening = open_node(home, passphrase=PASSPHRASE, network=False)
            nodes.append(node := await stack.enter_async_context(opening))
            patients.append((await node.patients.register(somebody(node)))[0])
        await meet(*nodes)
        renewed = await nodes[0].consent.renew()
        assert (renewed.patients, renewed.not_renewed) == (1, (patients[1],))


@pytest.mark.promise("threats.md", "a device that replaces its facility's key")
@pytest.mark.promise("threats.md", "a stolen device that goes on getting keys")
async def test_only_a_holder_changes_a_facilitys_key_or_policy(opened_at, meet, ask):
    county = await opened_at("County", "county", "shan")
    first, late = await opened_at("First"), await opened_at("Late")
    await meet(county, first, late)
    await first.consent.facility.publish([first.key])
    patient, _ = await first.patients.register(somebody(first))
    await meet(county, first, late)
    own = WrappedKeys(grantee=public_key_id(late.keys.box_public), wrapped=bytes(96))
    for body in (FacilityKey(epoch=1, public=bytes(32), wraps=(own,)), FacilityPolicy(rows=())):
        assert await verdict(late, Draft(body=body)) == "not_the_party"
    with pytest.raises(Denied, match="has not received"):
        await late.consent.facility.publish()
    rotation = first.consent.rotation(patient, reason="rotation")
    refs = late.consent.refs(patient, *rotation.refs)
    assert await verdict(late, replace(rotation, refs=refs)) == "not_the_party"
    await ask(county, "general.revoke", device="First", reason="key_compromised")
    await meet(county, late)
    assert (await late.consent.facility.publish()).verdict.applied


@pytest.mark.promise("threats.md", "a device that replaces its facility's key")
async def test_only_who_a_referral_was_sealed_to_answers_it(opened_at, meet):
    hospital = await opened_at("Hospital", "hospital", "shan")
    mu, tam = await opened_at("Mu"), await opened_at("Tam", place="shan/tam")
    await meet(hospital, mu, tam)
    patient, _ = await mu.patients.register(somebody(mu))
    sent = (await mu.referrals.send(patient, "shan", reason="diagnosis", text="a lump")).receipt.id
    late = await opened_at("Late", "hospital", "shan")
    await meet(hospital, mu, tam, late)
    assert tam.opener.lent_records.received(patient) == []
    result = ResultReturn(referral=sent, sealed=mu.body(next(iter(mu.desk.about(patient)))).sealed)
    for body in (
        ReferralAccept(referral=sent),
        result,
        ReferralClose(referral=sent, reason="done"),
    ):
        codes = [
            await verdict(e, Draft(body=body, subject=patient, refs=e.consent.refs(patient, sent)))
            for e in (tam, late, hospital)
        ]
        assert codes == ["not_the_party", "not_the_party", "applied"]
    await meet(hospital, mu, tam, late)
    void = (await mu.consent.earlier()).void_changes
    assert sorted((each.device, each.type, each.patient) for each in void) == [
        (name, what, patient)
        for name in ("Late", "Tam")
        for what in ("referral.accept", "referral.close", "result.return")
    ]


@pytest.mark.promise("threats.md", "a day's grant made permanent")
@pytest.mark.promise("privacy.md", "Access that a reader has passed on")
async def test_a_grant_does_not_exceed_the_day_that_it_came_from(opened_at, meet):
    mu, tam = await opened_at("Mu"), await opened_at("Tam", place="shan/tam")
    made = await mu.cards.enrol(somebody(mu))
    patient, own = made.patient, tam.keys.box_public
    await mu.consent.grant(patient, own, categories=[Category.LABORATORY], until_ms=0)
    await meet(mu, tam)
    day = await tam.consent.treat(patient, card=await tam.cards.open(made.card.text))
    await tam.catch_up()
    lasting = tam.consent.grant_draft(patient, own, categories=[Category.LABORATORY])
    assert lasting.body.until == 0
    draft = tam.consent.grant_draft(
        patient, own, categories=[Category.GENERAL], purpose=Purpose.FAMILY
    )
    assert draft.body.until == tam.body(tam.find(day.id)).until
    for change in ({"until": 0}, {"until": draft.body.until + 1}, {"since": 0}):
        longer = replace(draft, body=msgspec.structs.replace(draft.body, **change))
        (given,) = await tam.submit_drafts([longer])
        await tam.catch_up()
        row = grant_row(tam.state(), patient, given.id)
        assert (row.since, row.until) == (draft.body.since, draft.body.until)
    assert await verdict(tam, draft) == "applied"
    # A grant for a family's purposes has made it no manager, who would need no source.
    bare = replace(draft, refs=tam.consent.refs(patient))
    assert await verdict(tam, bare) == "reference_missing"
    # An earlier version wrote such grants and showed them as valid: they do not vanish unsaid.
    await meet(mu, tam)
    for node in (mu, tam):
        assert (await node.consent.earlier()).void_grants == (patient,)
    changes = (await mu.consent.read_by(patient)).changes
    assert [(e.device, e.reader) for e in changes if e.what == "void"] == [("Tam", "Tam")] * 3


@pytest.mark.promise("threats.md", "a day's grant made permanent")
@pytest.mark.promise("privacy.md", "Access that a reader has passed on")
async def test_only_a_grant_that_holds_is_passed_on(opened_at, meet):
    """Also by a device that has another, and to a day's grant that has run out."""
    mu, tam = await opened_at("Mu"), await opened_at("Tam", place="shan/tam")
    patient, own = (await mu.patients.register(somebody(mu)))[0], tam.keys.box_public
    past = await mu.consent.grant(patient, own, until_ms=1)
    ended = await mu.consent.grant(patient, own, categories=[Category.LABORATORY], until_ms=0)
    lasting = await mu.consent.grant(patient, own, categories=[Category.GENERAL], until_ms=0)
    await meet(mu, tam)
    draft = tam.consent.grant_draft(patient, own, categories=[Category.LABORATORY])
    await mu.consent.revoke(patient, ended.id)
    await meet(mu, tam)
    assert await verdict(tam, draft) == "not_the_party"
    (given,) = await tam.submit_drafts([replace(draft, refs=tam.consent.refs(patient, past.id))])
    await tam.catch_up()
    assert grant_row(tam.state(), patient, given.id).until == 0
    assert SOURCES.get(tam.state(), patient, given.id).sources == (lasting.id,)


@pytest.mark.promise("threats.md", "a day's grant made permanent")
@pytest.mark.promise("privacy.md", "Access that a reader has passed on")
async def test_the_rules_cut_a_referral_that_its_sender_did_not(opened_at, meet, monkeypatch):
    mu, tam = await opened_at("Mu"), await opened_at("Tam", place="shan/tam")
    made = await mu.cards.enrol(somebody(mu))
    await meet(mu, tam)
    day = await tam.consent.treat(made.patient, card=await tam.cards.open(made.card.text))
    await tam.catch_up()
    monkeypatch.setattr("p2pmed.medical.care.referrals.service.within", lambda period, _: period)
    sent = await tam.referrals.send(made.patient, "shan/mu", reason="anaemia")
    await tam.catch_up()
    assert sent.until is None
    assert tam.referrals._by_id(sent.receipt.id).row.until == tam.body(day.entry).until


async def test_a_guardians_grant_that_names_no_card_is_an_earlier_one(opened_at):
    mu = await opened_at("Mu")
    child, mother = [await mu.cards.enrol(somebody(mu)) for _ in range(2)]
    own, guardians = [await mu.cards.open(each.card.text) for each in (child, mother)]
    await mu.consent.make_guardian(card=own, guardian_card=guardians)
    for hand, listed in ((guardians, ()), (replace(guardians, card=b""), (child.patient,))):
        await mu.consent.share(child.patient, mu.keys.box_public, card=hand)
        await mu.catch_up()
        assert (await mu.consent.earlier()).patients == listed


async def test_new_keys_count_although_the_grant_that_they_end_was_refused(opened_at, meet):
    mu, tam = await opened_at("Mu"), await opened_at("Tam", place="shan/tam")
    made = await mu.cards.enrol(somebody(mu))
    patient = made.patient
    await meet(mu, tam)
    given = await tam.consent.treat(patient, card=await tam.cards.open(made.card.text))
    await mu.cards.revoke(made.card.card)
    await mu.catch_up()
    await bring(tam, mu)
    epoch, wraps = mu.consent.new_epoch(patient)
    body = AccessRevoke(grant=given.id, epoch=epoch, wraps=wraps, proof=b"")
    draft = Draft(body=body, subject=patient, refs=mu.consent.refs(patient, given.id))
    assert await verdict(mu, replace(draft, refs=())) == "grant_unknown"
    assert await verdict(mu, draft) == "applied"
    assert current_epoch(mu.state(), patient) == epoch
    strangers = await opened_at("Kyi", place="shan/kyi")
    await bring(mu, strangers)
    await bring(tam, strangers)
    refs = strangers.consent.refs(patient, given.id)
    assert await verdict(strangers, replace(draft, refs=refs)) == "not_the_party"


async def test_a_device_that_is_left_out_keeps_the_keys_that_it_handed_out(opened_at, meet):
    """Whichever log a third device executes first."""
    first, second = await opened_at("First"), await opened_at("Second")
    third = await opened_at("Third", place="shan/tam")
    await meet(first, second)
    await first.consent.facility.publish()
    patient, _ = await first.patients.register(somebody(first))
    await meet(first, second)
    turned = await second.consent.rotate(patient)
    await meet(first, second)
    renewed = await first.consent.facility.publish([first.key])
    await bring(first, third)
    await bring(second, third)
    assert [third.receipt(each.id).verdict.code for each in (turned, renewed)] == ["applied"] * 2


@pytest.mark.promise("threats.md", "a second device that joins")
async def test_an_invited_device_is_no_party_beside_an_enrolled_one(
    opened_at, care_authority, tmp_path, meet
):
    text = p2pmed.invite(care_authority, role="clinic", place="shan/mu", passphrase=PASSPHRASE)
    newcomer_home(tmp_path / "a", read_invitation(text), "east", PASSPHRASE, config=Config(port=0))
    enrolled = await opened_at("East", place="shan/mu/east")
    async with open_node(tmp_path / "a", passphrase=PASSPHRASE, network=False) as invited:
        assert facility_parties(invited.desk, "shan/mu/east") == [invited.keys.box_public]
        await meet(enrolled, invited)
        assert facility_parties(invited.desk, "shan/mu/east") == [enrolled.keys.box_public]
        await invited.consent.facility.publish()
        own = shared_key(invited.desk, invited.key)
        await meet(enrolled, invited)
        assert own
        assert shared_key(enrolled.desk, enrolled.key) is None


async def bring(source, target) -> None:
    """Only the source's own log."""
    logs, own = source.desk.logs, source.desk.own_log
    have = target.desk.logs.next_seq(own)
    await target.import_entries(logs.read(own, have, logs.next_seq(own), bytes_max=2**30))
    await target.catch_up()


@pytest.mark.promise("threats.md", "a day's grant made permanent")
@pytest.mark.promise("privacy.md", "Access that a reader has passed on")
async def test_a_visitors_grant_ends_with_a_card_that_its_ledger_learns_of_later(opened_at, meet):
    mu, tam = await opened_at("Mu"), await opened_at("Tam", place="shan/tam")
    desk = await opened_at("Desk", place="shan/tam")
    made = await mu.cards.enrol(somebody(mu))
    patient = made.patient
    await meet(mu, tam)
    await tam.submit_drafts([Draft(body=visitor_body(tam.state(), patient, b""), subject=patient)])
    given = await tam.consent.treat(patient, card=await tam.cards.open(made.card.text))
    await bring(tam, desk)
    assert not desk.cards.known(patient)
    assert given.id in {each.grant for each in desk.consent.readers(patient)}
    await mu.cards.revoke(made.card.card)
    await bring(mu, desk)
    assert given.id not in {each.grant for each in desk.consent.readers(patient)}


@pytest.mark.parametrize("whose", ["patient", "guardian"])
@pytest.mark.promise("threats.md", "a day's grant made permanent")
@pytest.mark.promise("privacy.md", "Access that a reader has passed on")
async def test_a_blocked_card_grants_nothing_where_that_was_not_known(opened_at, meet, whose):
    mu, tam = await opened_at("Mu"), await opened_at("Tam", place="shan/tam")
    child, mother = [await mu.cards.enrol(somebody(mu)) for _ in range(2)]
    own, guardians = [await mu.cards.open(each.card.text) for each in (child, mother)]
    await mu.consent.make_guardian(card=own, guardian_card=guardians)
    await meet(mu, tam)
    card = (child if whose == "patient" else mother).card
    await mu.cards.revoke(card.card)
    await mu.catch_up()
    given = await tam.consent.treat(child.patient, card=await tam.cards.open(card.text))
    await bring(tam, mu)
    assert mu.receipt(given.id).verdict.code == "proof_invalid"


async def test_an_administrator_sees_grants_without_a_recorded_source(opened_at, ask, monkeypatch):
    mu = await opened_at("Mu")
    made = await mu.cards.enrol(
        somebody(mu), pin="482913", cost=USUAL_STRETCH_COST
    )  # as earlier versions
    hand = await mu.cards.open(made.card.text, pin="482913")
    await mu.consent.grant(made.patient, PersonKeys.generate(mu.desk.entropy).box_public, by=hand)
    await mu.catch_up()
    now = {"has_old_rules": False, "patients": [], "cards": 1, "has_old_facility_key": False}
    now |= {"void_grants": [], "void_changes": []}
    assert await ask(mu, "patient.earlier") == now
    monkeypatch.setattr(SOURCES, "prefix", SOURCES.prefix + b"none")
    assert await ask(mu, "patient.earlier") == now | {"patients": [made.patient.hex()]}
    (card,) = (await ask(mu, "patient.reads", patient=made.patient.hex()))["cards"]
    assert (card["number"], card["device"]) == (made.card.number, "Mu")


@pytest.mark.promise("threats.md", "a device that replaces its facility's key")
async def test_a_holder_of_an_earlier_key_changes_nothing(opened_at, meet):
    first, left = await opened_at("First"), await opened_at("Left")
    await meet(first, left)
    for holders, code in (([first.key, left.key], "applied"), ([first.key], "not_the_party")):
        await first.consent.facility.publish(holders)
        await meet(first, left)
        assert await verdict(left, Draft(body=FacilityPolicy(rows=()))) == code


@pytest.mark.promise("threats.md", "a day's grant made permanent")
@pytest.mark.promise("privacy.md", "Access that a reader has passed on")
async def test_a_grant_ends_with_its_source_however_often_it_was_passed_on(opened_at, meet):
    mu, tam = await opened_at("Mu"), await opened_at("Tam", place="shan/tam")
    patient, own = (await mu.patients.register(somebody(mu)))[0], tam.keys.box_public
    chain = [(await mu.consent.grant(patient, own)).id]
    await meet(mu, tam)
    draft = tam.consent.grant_draft(patient, own, categories=[Category.GENERAL])
    for _ in range(3):
        refs = tam.consent.refs(patient, chain[-1])
        (given,) = await tam.submit_drafts([replace(draft, refs=refs)])
        chain.append(given.id)
    await meet(mu, tam)
    assert {*chain} <= {each.grant for each in mu.consent.readers(patient)}
    await mu.consent.revoke(patient, chain[0])
    await meet(mu, tam)
    assert not {*chain} & {each.grant for each in mu.consent.readers(patient)}
