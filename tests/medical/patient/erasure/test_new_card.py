"""A card is used at another laptop before any block has ordered its key."""

import asyncio

import pytest

from p2pmed.medical.record.patients import patient_keys
from p2pmed.testing import local_network, until

PIN = "739284"


def erase(node, patient, keys):
    return node.erasure.erase_patient(patient, reason="patient-wish", for_good=True, by=keys)


def grant(node, patient, keys):
    return node.consent.grant(patient, node.box_key, by=keys)


@pytest.mark.parametrize("write", [erase, grant])
async def test_what_a_card_signs_is_ordered_after_its_key(write):
    async with local_network() as network:
        east = await network.open(network.home("clinic", name="east", place="shan/mu"))
        await asyncio.sleep(0.002)
        west = await network.open(network.home("clinic", name="west", place="shan/mu"))
        await network.in_sight(east, west)
        patient = (await east.registration.receive(family="Cui", birth_date="1980-03-04")).patient
        card = await east.cards.make(patient, pin=PIN)
        log = east.desk.own_log
        end = east.desk.logs.next_seq(log)
        await until(lambda: west.desk.logs.next_seq(log) >= end, "the card")
        await west.catch_up()
        key = patient_keys(west.state(), patient)[-1].entry
        async with west.cards.present(card.text, pin=PIN) as keys:
            await write(west, patient, keys)
        own = (each for each in west.desk.about(patient) if each.author == west.key)
        [signed] = [each for each in own if getattr(west.body(each), "proof", b"")]
        assert key in signed.envelope.refs
        await network.found_mesh(east, west, engine="raft", name="mu")
        assert (await west.receipt(signed.id).decided(timeout=60)).verdict.applied
