"""A visit that began with a card waits for the card's record, and then joins it."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from p2pmed.errors import LocalProtocolError
from p2pmed.medical.record.access import visitor_records
from p2pmed.medical.record.access.visitor_records import AWAITED, VISIT
from p2pmed.medical.record.cards import fallback_number
from tests.medical.record.access.patients import register, with_card


async def test_a_waiting_visit_is_found_by_the_cards_number_until_the_record_opens(opened_at, meet):
    home, host = await opened_at("home"), await opened_at("host", place="shan/tam")
    made, visit = await with_card(home), await register(host)
    AWAITED.put(host.desk.disk, visit, made.patient + made.card.card + home.key)
    number = fallback_number(made.card.card)
    assert [visitor_records.visit_named(host, text) for text in (number, "0" * 12)] == [visit, None]
    assert visitor_records.card_holder(host, visit) == made.patient
    await home.consent.grant(made.patient, host.keys.box_public)
    await meet(home, host)
    assert visitor_records.visit_named(host, number) is None


async def test_lists_show_a_joined_visit_under_the_cards_registration(opened_at):
    node = await opened_at("clinic")
    holder, visit, twin = [await register(node) for _ in range(3)]
    await node.linking.link(visit, holder, reason=VISIT)
    await node.linking.link(twin, holder, reason="same-person")
    assert (visitor_records.visits_of(node, holder), visitor_records.visits_of(node, visit)) == (
        [visit],
        [],
    )
    assert [visitor_records.card_holder(node, e) for e in (holder, visit, twin)] == [
        holder,
        holder,
        twin,
    ]
    assert [visitor_records.listed_as(node, e) for e in (holder, visit, twin)] == [
        holder,
        holder,
        twin,
    ]


async def test_only_a_card_whose_record_has_not_come_counts_as_unchecked(opened_at):
    node = await opened_at("clinic")
    made = await with_card(node)

    def refusing(code):
        async def hand(text, pin):
            raise LocalProtocolError("refused", code=code)

        return SimpleNamespace(hand=hand, network=node.network)

    shown = await visitor_records._shown(refusing("record_not_here"), made.card.text, "")
    assert shown.patient == made.patient
    with pytest.raises(LocalProtocolError):
        await visitor_records._shown(refusing("wrong-pin"), made.card.text, "")


async def test_another_places_patient_is_asked_for_and_is_unchecked_without_an_answer(
    shared, monkeypatch
):
    """Her logs are asked for only by force, and only of a county that answers no questions."""
    _, hospital, patient, _ = shared
    asking, asked, own = hospital.desk.asking, [], await register(hospital)

    async def ask(thing, force=False):
        asked.append(thing.topic)

    async def fetch_logs(thing):
        asked.append("logs")

    monkeypatch.setattr(asking, "ask", ask)
    monkeypatch.setattr(asking, "fetch_logs", fetch_logs)
    await visitor_records.refresh(hospital, patient)
    assert (asked, visitor_records.as_of(hospital, patient)) == (
        [],
        visitor_records.AS_OF_OWN_VIEW,
    ), "it knows no county"

    monkeypatch.setattr(type(asking), "has_county", True)
    for each in (own, patient):
        await visitor_records.refresh(hospital, each)
    await visitor_records.fetch_record(
        hospital.desk, visitor_records.patient_thing(hospital.desk, patient), force=True
    )
    assert asked == ["patient", "names", "patient", "logs"]
    # Nothing has come from that county, so her own patient's record may carry a date.
    ours, theirs = (visitor_records.as_of(hospital, each) for each in (own, patient))
    assert (ours.source, ours.checked, theirs.checked) == ("own", True, False)
    AWAITED.put(hospital.desk.disk, own, bytes(64))
    assert visitor_records.as_of(hospital, own) == visitor_records.NOT_CHECKED
