"""A recall reaches a patient who has ended the clinic's access, unless she declined that."""

from __future__ import annotations

import pytest

from p2pmed.identity.key_stretching import CHEAP
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.messages.texts import Occasion
from p2pmed.medical.record.access.recall_contacts import kept_lots
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.record.searches import SEARCHES
from p2pmed.world import Space
from tests.medical.patient.erasure.test_erasure import answered

GTIN, PHONE = "09506000134352", "+959555011201"


async def _treated_and_gone(opened_at, **how):
    """She got a pack and loose tablets, and then closed her record."""
    node = await opened_at("clinic")
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(text="Hla"),),
        phone=PHONE,
        birth_date="1980-01-02",
    )
    enrolled = await node.cards.enrol(who, cost=CHEAP)
    patient = enrolled.patient
    await node.drugs.commission(GTIN, "L1", "2090-03-31", ["A"])
    await node.drugs.dispense(GTIN, "A", patient, because="asked")
    await node.medicines.add("Zinc 20 mg tablet")
    await node.stock.receive("Zinc 20 mg tablet", "100", lot="Z9", expiry="2090-03")
    await node.medicines.give(patient, "Zinc 20 mg tablet", "1", times=1, days=5, because="asked")
    [grant] = node.consent.readers(patient)
    await node.consent.withdraw(patient, grant.grant, own=True, **how)
    return node, patient, enrolled.card.text


async def _recall(node, opened_at, meet):
    county = await opened_at("county", "county", "shan")
    await meet(node, county)
    assert (await county.drugs.recall(GTIN, "L1", "contamination")).receipt.verdict.applied
    await meet(node, county)
    await node.medicines.recall("Zinc 20 mg tablet", "Z9", "contamination")


async def _listed(node):
    return [(e.name, e.phone) for e in (await node.drugs.patients(GTIN, "L1")).patients]


@pytest.mark.promise("privacy.md", "The clinic keeps her name")
async def test_name_and_telephone_show_for_a_recall_only_and_are_audited(opened_at, meet):
    node, patient, _ = await _treated_and_gone(opened_at)
    assert await _listed(node) == [("", "")]
    assert not (await node.messages.due()).people
    await _recall(node, opened_at, meet)
    audits = len(list(node.desk.logs.about(SEARCHES)))
    assert await _listed(node) == [("Hla", PHONE)]
    assert len(list(node.desk.logs.about(SEARCHES))) == audits + 1
    assert (await node.drugs.patients(GTIN, "L1")).patients[0].birth_date == "1980-01-02"
    due = [(e.name, e.phone, e.lot) for e in (await node.messages.due()).people]
    assert due == [("Hla", PHONE, ""), ("Hla", PHONE, "Z9")]
    assert await node.messages.recalled_lots() == ["Z9"]
    await node.messages.called(patient, Occasion.LOT)
    assert await node.messages.recalled_lots() == []


@pytest.mark.promise("privacy.md", "Tell the patient about this")
async def test_nothing_is_kept_of_a_patient_who_declines(opened_at, meet):
    node, *_ = await _treated_and_gone(opened_at, no_recall_calls=True)
    await _recall(node, opened_at, meet)
    assert await _listed(node) == [("", "")]
    assert not (await node.messages.due()).people
    assert not list(kept_lots(node))


@pytest.mark.promise("privacy.md", "Tell the patient about this")
async def test_declining_deletes_the_contact_kept_when_she_left_before(opened_at):
    node, patient, card = await _treated_and_gone(opened_at)
    assert list(kept_lots(node))
    async with node.cards.present(card) as hand:
        await node.consent.grant(patient, node.keys.box_public, by=hand)
    [grant] = node.consent.readers(patient)
    await node.consent.withdraw(patient, grant.grant, own=True, no_recall_calls=True)
    assert not list(kept_lots(node))
    assert node.desk.disk.get(Space.LOCAL, b"recall contact." + patient) is None


async def test_the_contact_is_erased_with_the_patient(opened_at, meet):
    node, patient, card = await _treated_and_gone(opened_at)
    files = [node.sessions.folder / name for name in ("node.db", "node.db-wal")]
    sealed = node.desk.disk.get(Space.LOCAL, b"recall contact." + patient)[:64]
    assert any(sealed in each.read_bytes() for each in files)
    async with node.cards.present(card) as hand:
        await node.erasure.shred(patient, reason=ShredReason.UNLAWFUL, by=hand)
    await answered(node, patient)
    assert not any(sealed in each.read_bytes() for each in files)
    await _recall(node, opened_at, meet)
    assert ("Hla", PHONE) not in await _listed(node)
    assert not (await node.messages.due()).people
