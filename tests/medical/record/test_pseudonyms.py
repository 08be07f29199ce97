"""Pseudonyms by purpose: stable with the key, unrelated without it."""

from __future__ import annotations

import pytest

from p2pmed.errors import Denied
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.medical.record.cards import cards_of
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.keys.keyring import Category, KeyRing
from p2pmed.medical.record.named_things import UnlinkableNameUse, next_unlinkable_names
from p2pmed.medical.record.pseudonyms import PURPOSES, purpose_pseudonym
from p2pmed.testing.clock import SimEntropy
from p2pmed.values import replace

PATIENT = b"p" * 16


def ring(seed: bytes = b"ring") -> KeyRing:
    return KeyRing.generate(PATIENT, SimEntropy(seed))


@pytest.mark.promise("privacy.md", "For each patient, every device")
async def test_the_pseudonym_of_a_registration_is_random(opened_at, monkeypatch) -> None:
    """All of it is drawn from the node's entropy, with or without a card."""
    node = await opened_at("mu")
    source, drawn = type(node.desk.entropy), []
    token = source.token

    def recorded(self, size):
        drawn.append(value := token(self, size))
        return value

    monkeypatch.setattr(source, "token", recorded)
    who = b'{"resourceType": "Patient", "name": [{"text": "Htun"}]}'
    plain, _ = await node.patients.register(who)
    enrolled = await node.cards.enrol(who, cost=CHEAP)
    assert plain != enrolled.patient
    assert {plain, enrolled.patient} <= set(drawn)


@pytest.mark.promise("threats.md", "joining claims with visits")
def test_every_purpose_and_audience_has_its_own() -> None:
    """No two of insurer, other insurer, study and statistic know one pseudonym."""
    found = [
        purpose_pseudonym(ring(), purpose, audience)
        for purpose in PURPOSES
        for audience in ("one", "other")
    ]
    assert len({*found, PATIENT}) == len(found) + 1
    assert all(len(pseudonym) == 16 for pseudonym in found)


def test_care_uses_the_patient_s_own() -> None:
    """Treatment and emergency find the record under the pseudonym that it has."""
    for purpose in (Purpose.TREATMENT, Purpose.EMERGENCY):
        assert purpose_pseudonym(ring(), purpose, "clinic") == PATIENT


def test_it_stays_when_keys_are_rotated() -> None:
    """A revocation gives new keys and no new insured person."""
    before = purpose_pseudonym(ring(), Purpose.PAYMENT, "insurer")
    later = ring().rotated(SimEntropy(b"new"), epoch=1)
    assert purpose_pseudonym(later, Purpose.PAYMENT, "insurer") == before


def test_one_category_s_keys_are_enough_and_no_other_s() -> None:
    """An insurer's grant makes the insurer's pseudonym, and not a study's."""
    insurer = ring().only([Category.INSURANCE])
    whole = purpose_pseudonym(ring(), Purpose.PAYMENT, "insurer")
    assert purpose_pseudonym(insurer, Purpose.PAYMENT, "insurer") == whole
    with pytest.raises(Denied):
        purpose_pseudonym(insurer, Purpose.RESEARCH, "study")


def test_another_patient_s_keys_make_another() -> None:
    """Even under one pseudonym of care: it is the key that decides."""
    one = purpose_pseudonym(ring(b"one"), Purpose.RESEARCH, "study")
    assert one != purpose_pseudonym(ring(b"two"), Purpose.RESEARCH, "study")


@pytest.mark.promise("privacy.md", "For each patient")
async def test_a_device_without_a_grant_sees_the_cards_and_the_readers(opened_at, meet) -> None:
    mu, tam, loi = [await opened_at(e, "clinic", f"shan/{e}") for e in ("mu", "tam", "loi")]
    who = b'{"resourceType": "Patient", "name": [{"text": "Htun"}]}'
    patient = (await mu.cards.enrol(who, cost=CHEAP)).patient
    grant = await mu.consent.grant(patient, tam.keys.box_public)
    await meet(mu, loi)
    seen = {(e.grant, e.grantee, e.categories) for e in loi.consent.readers(patient)}
    assert seen == {(e.grant, e.grantee, None) for e in mu.consent.readers(patient)}
    assert grant.id in {each[0] for each in seen}
    assert cards_of(loi.state(), patient) == cards_of(mu.state(), patient) != {}


@pytest.mark.promise("privacy.md", "For each patient")
async def test_no_detail_of_a_registration_or_a_visit_is_in_the_log(opened_at) -> None:
    node = await opened_at("mu")
    patient, _ = await node.patients.register(
        b'{"resourceType": "Patient", "name": [{"text": "Canary"}], "gender": "female",'
        b'"birthDate": "1980-01-02", "address": [{"city": "Canary"}],'
        b'"telecom": [{"system": "phone", "value": "555011201"}]}'
    )
    await node.visits.record(patient, diagnoses=("Canary fever",), takes=("Canary drops",))
    logs, own = node.desk.logs, node.desk.own_log
    public = b"".join(each.raw for each in logs.entries(own, 0, logs.next_seq(own))).lower()
    assert [e for e in (b"canary", b"female", b"1980-01", b"555011201") if e in public] == []


@pytest.mark.parametrize("use", UnlinkableNameUse)
@pytest.mark.promise("threats.md", "joining packs and prescriptions")
def test_names_of_nameless_entries_follow_from_nothing_that_is_public(
    use: UnlinkableNameUse,
) -> None:
    """Who knows the pseudonym and all of the key but its secret finds none of them."""
    key = ring().current(use.category)
    guessed = next_unlinkable_names(use, replace(key, key=bytes(32)), PATIENT, 0)
    assert guessed
    assert set(guessed).isdisjoint(next_unlinkable_names(use, key, PATIENT, 0))
