"""Guardians, new epochs, copies and notes: what opens with which key, and what no longer does."""

from __future__ import annotations

import pytest
from msgspec.structs import replace as changed
from terminal import work_as

from p2pmed.errors import Denied
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.state import Layer
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.record import consent
from p2pmed.medical.record.access import (
    lookups,
    medicine_names,
    refiled_categories,
    unlinkable_records,
)
from p2pmed.medical.record.access.bodies import keys_of
from p2pmed.medical.record.access.rights import is_void_grant
from p2pmed.medical.record.delegation import REQUESTS
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.searches import SEARCHES
from tests.medical.record.access.patients import (
    add,
    observation,
    opens,
    register,
    with_card,
)


async def test_a_guardian_grants_only_by_her_own_signature_and_her_name_names_the_child(opened_at):
    node = await opened_at("clinic")
    child, _ = await with_card(node), await with_card(node, name="Stranger")
    mother = await with_card(node, name="Hla")
    own, hers = [await node.cards.open(each.card.text) for each in (child, mother)]
    await node.consent.make_guardian(card=own, guardian_card=hers)
    people = await node.people.with_guardians(child.patient)
    assert [each["name"][0]["text"] for each in people] == ["Htun", "Hla"]
    given = (await node.consent.share(child.patient, b"r" * 32, card=hers)).entry
    forged = changed(node.body(given), purpose="HPAYMT")
    draft = Draft(body=forged, subject=child.patient, refs=given.envelope.refs)
    [receipt] = await node.submit_drafts([draft])
    assert receipt.verdict.code == "proof_invalid"
    assert [is_void_grant(node, each) for each in (given, receipt.entry)] == [False, True]


@pytest.mark.promise("privacy.md", "A grant gives chosen keys")
@pytest.mark.promise("privacy.md", "When she asks the clinic")
async def test_a_grant_answers_the_request_that_it_names(shared, meet):
    clinic, hospital, patient, _ = shared
    request = await hospital.consent.ask(patient, categories=(Category.HIV_STI,))
    await meet(clinic, hospital)
    grant = await clinic.consent.grant(patient, hospital.keys.box_public, answers=request.id)
    assert REQUESTS.get(clinic.state(), patient, request.id).answer == grant.id


async def test_readers_get_the_keys_of_a_rotation_and_one_is_due_once_it_is_asked_for(shared, meet):
    clinic, hospital, patient, _ = shared
    consent.request_rotation(asked := Layer(clinic.state()), patient)
    assert [consent.rotation_due(each, patient) for each in (clinic.state(), asked)] == [
        False,
        True,
    ]
    await clinic.consent.rotate(patient)
    record = await add(clinic, patient)
    await meet(clinic, hospital)
    assert (consent.current_epoch(hospital.state(), patient), await opens(hospital, record)) == (
        1,
        [True],
    )


async def test_a_late_record_opens_by_its_copy_under_the_new_keys(shared, opened_at, meet):
    """The hospital had not heard of the rotation; the new reader has only the new epoch."""
    clinic, hospital, patient, _ = shared
    await clinic.consent.revoke(patient, (await clinic.consent.grant(patient, b"r" * 32)).id)
    late, new = await add(hospital, patient), await opened_at("new", place="shan/tam")
    await meet(clinic, hospital, new)
    await clinic.consent.grant(patient, new.keys.box_public, since_epoch=1)
    await clinic.consent.resealing.run(patient)
    await meet(clinic, new)
    assert await opens(new, late) == [True]


async def test_a_damaged_registration_does_not_close_the_record(shared, monkeypatch):
    _, hospital, patient, record = shared
    [grant] = hospital.opener.grants(patient)
    hospital.opener.ring(patient)
    hospital.opener.forget()
    find = hospital.find
    monkeypatch.setattr(hospital, "find", lambda e: None if e == grant.row.entry else find(e))
    assert hospital.opener.category_of(record, hospital.opener.ring(patient)) == Category.GENERAL


async def test_what_is_no_record_is_not_opened_and_nothing_stays_decoded(shared):
    clinic, _, patient, record = shared
    opener, grant = clinic.opener, (await clinic.consent.grant(patient, b"r" * 32)).entry
    assert (opener.read(grant), await clinic.reader.must_open(grant)) == (None, None)
    assert [*keys_of(opener, [grant, record.blanked()], opener.ring(patient))] == []
    with opener.bodies.decoded_once([record]):
        assert opener.bodies.of(record) is opener.bodies.of(record)
        assert repr(opener.bodies) == "<Bodies 1 kept>"
    assert repr(opener.bodies) == "<Bodies 0 kept>"


async def test_upkeep_is_audited_in_nobodys_name(shared):
    _, hospital, _, record = shared
    hospital.sessions._cost = CHEAP
    aye = await hospital.sessions._device_staff.add("Aye", "seven other words", roles=EVERY_ROLE)
    await work_as(hospital.sessions, "seven other words", name="Aye")
    for purpose in ("select", "list"):
        with reads_to(purpose):
            async with hospital.reader.reading([record]):
                pass
    assert [each.envelope.actor for each in lookups.about(hospital, SEARCHES)] == [b"", aye]


async def test_a_note_is_as_closed_as_its_prescription(shared, meet):
    clinic, hospital, patient, _ = shared
    issued = (await clinic.prescriptions.issue(patient, "Iron 60 mg", "1", days=3)).receipt
    resources = [read_resource(observation("Stopped"))]
    [draft] = await unlinkable_records.note_drafts(clinic, patient, issued.id, resources)
    [note] = await clinic.submit_drafts([draft])
    assert unlinkable_records.read_note(clinic, patient, note.entry).kind == "Observation"
    await clinic.closing.close(patient, issued.id, category=Category.HIV_STI)
    await meet(clinic, hospital)
    assert refiled_categories.is_shut(hospital, patient, note.entry)


async def test_names_are_looked_for_until_a_round_has_none_in_use(shared):
    clinic, _, patient, _ = shared
    key = clinic.opener.ring(patient).current(Category.MEDICATION)

    def names(key, patient, first):
        return [patient if first == 0 else bytes([first]) * 16]

    assert len([*medicine_names.entries_under_names(clinic, key, patient, names)]) == 2
    assert medicine_names.free_name(clinic, key, patient, names, {bytes([1]) * 16})[0] == 2


async def test_two_devices_are_one_place_only_if_they_name_the_same(shared, opened_at, meet):
    clinic, hospital, _, record = shared
    laptop = await opened_at("laptop")
    await meet(clinic, hospital, laptop)
    theirs = [await add(each, await register(each)) for each in (laptop, hospital)]
    assert [refiled_categories._same_place(clinic, record, each) for each in theirs] == [
        True,
        False,
    ]


async def test_a_card_on_its_holders_page_opens_no_referral_of_another_patient(opened_at, meet):
    clinic, hospital = await opened_at("clinic"), await opened_at("hospital", "hospital", "shan/h")
    await meet(clinic, hospital)
    made, other = await with_card(clinic), await register(clinic)
    record = await add(clinic, other)
    await clinic.referrals.send(other, "shan/h", reason="cough", records=[record.id])
    await meet(clinic, hospital)
    lent = hospital.opener.lent_records
    assert lent.key(record)
    async with hospital.reader.reading([record]):
        with pytest.raises(Denied):
            hospital.opener.read(record.blanked())
    async with hospital.cards.present(made.card.text):
        with hospital.reader.by_patient():
            assert lent.key(record) == b""


async def test_a_search_for_one_type_gives_way_between_slices(shared, monkeypatch):
    clinic, _, _, record = shared
    pauses = []

    async def give_way():
        pauses.append(True)

    monkeypatch.setattr(lookups, "yield_to_loop", give_way)
    assert [each.id async for each in lookups.of_kinds(clinic, ["record.add"])] == [record.id]
    assert len(pauses) == len(clinic.desk.logs)


async def test_an_earlier_grant_is_void_if_it_ended_with_its_card_and_was_not_taken_back(
    opened_at, monkeypatch
):
    """One from after the update was never shown as valid."""
    node = await opened_at("clinic")
    made = await with_card(node)
    hand = await node.cards.open(made.card.text)
    grants = [await node.consent.share(made.patient, e * 32, card=hand) for e in (b"a", b"b")]
    await node.consent.revoke(made.patient, grants[0].id)
    await node.cards.report_lost(made.patient, made.card.card)
    await node.catch_up()
    assert [is_void_grant(node, each.entry) for each in grants] == [False, False]
    monkeypatch.setattr(
        node.sessions._device_staff.people, "updated_ms", lambda: node.desk.now_ms() + 1
    )
    assert [is_void_grant(node, each.entry) for each in grants] == [False, True]
