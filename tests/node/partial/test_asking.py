"""``desk.asking`` at real nodes: when the county is asked, and whose word a result is."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack

import pytest

from p2pmed.functions.as_of import AS_OF_OWN_VIEW, NOT_CHECKED, OLD_MS
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.record.patients import PATIENT_TABLE, patient_row
from p2pmed.medical.record.records import RecordAdd
from p2pmed.medical.supply.drugs.packs import Dispense
from p2pmed.mesh.county_requests import COUNTY_REQUEST
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.node import county_questions as module
from p2pmed.replica.components import make_kept_answers
from p2pmed.replica.county_sync.questions.county_verdicts import TOPIC
from p2pmed.replica.county_sync.questions.kept_answers import slot_of
from p2pmed.replica.county_sync.questions.question_carrier import Questions
from p2pmed.replica.county_sync.questions.signed_answers import News
from p2pmed.replica.county_sync.whole_logs import shared_logs
from p2pmed.storage.home import read_disk
from p2pmed.testing import local_network, until
from p2pmed.values import replace
from tests.node.partial.simulated_county import SEALED
from tests.node.test_own_part import GTIN, County, enrolled


@pytest.fixture
async def linked(monkeypatch):
    """The county's office, mu, and a patient of tam's as mu would ask about her."""
    monkeypatch.setattr(shared_logs, "ANNOUNCE_MS", 5)
    async with local_network() as network, AsyncExitStack() as stack:
        county = County(network, stack, "line")
        county.office = await county.open("county", "shan")
        mu, tam = await county.villages("mu", "tam")
        made = await enrolled(tam)
        await until(lambda: county.office.find(made.receipt.id), "the registration")
        keys = (PATIENT_TABLE.prefix + made.patient,)
        yield county.office, mu, Thing(subject=made.patient, keys=keys, kept_at="shan/tam")


async def test_another_places_rows_are_read_inside_a_block_and_asked_for_once_a_minute(
    linked, monkeypatch
):
    office, mu, thing = linked
    asking, asked, ask = mu.desk.asking, [], Questions.ask
    monkeypatch.setattr(Questions, "ask", lambda *given: asked.append(given[2]) or ask(*given))
    places = ("shan/mu", "shan/tam", "", None)
    assert [asking.is_foreign(each) for each in places] == [False, True, True, True]
    assert not any(map(office.desk.asking.is_foreign, places))
    own = replace(thing, kept_at="shan/mu")
    assert (await asking.ask(own), asking.as_of(own)) == (True, AS_OF_OWN_VIEW)
    assert (asking.is_checked(thing), asking.as_of(thing)) == (False, NOT_CHECKED)

    assert [await asking.ask(thing, force=force) for force in (False, False, True)] == [True] * 3
    assert asked.count(thing) == 2
    with asking.reading(thing) as as_of:
        assert patient_row(mu.desk.state(), thing.subject)
        with asking.reading(None):
            assert patient_row(mu.desk.state(), thing.subject) is None
        assert patient_row(mu.desk.state(), thing.subject)
    assert patient_row(mu.desk.state(), thing.subject) is None
    assert (as_of.source, as_of.place, as_of.is_current) == ("county", "shan/tam", True)
    at_county = office.desk.asking.as_of(thing)
    assert (at_county.source, at_county.place) == ("own", "shan/tam")
    assert office.desk.asking.as_of(replace(thing, kept_at="shan")) == AS_OF_OWN_VIEW
    assert office.desk.asking.as_of(Thing(subject=b"n" * 16, kept_at="shan/tam")) == AS_OF_OWN_VIEW

    monkeypatch.setattr(module, "SHOWING_MS", 0)
    assert (asking.as_of(thing).old, asking.is_checked(thing)) == (True, False)
    news = [News("shan/mu", 1, True), News("shan/tam", 5, False), News("shan/lo", 9, True)]
    dated = [asking._dated("county", news, time) for time in (5, 5 + OLD_MS, 6 + OLD_MS)]
    assert [(e.place, e.old) for e in dated] == [
        ("", False),
        ("shan/tam", False),
        ("shan/tam", True),
    ]


async def test_logs_are_asked_for_once_and_are_here_when_the_call_returns(linked):
    office, mu, thing = linked
    for node in (office, mu, mu):
        await node.desk.asking.fetch_logs(thing)
    assert patient_row(mu.desk.state(), thing.subject)
    assert [e.author for e in office.desk.about(thing.subject) if e.kind == COUNTY_REQUEST] == [
        mu.key
    ]


async def test_the_countys_refusals_come_home_in_the_background(linked, monkeypatch):
    _, mu, thing = linked
    monkeypatch.setattr(module, "VERDICTS_S", 0.01)
    draft = Draft(body=Dispense(gtin=GTIN, serial="A"), subject=thing.subject)
    [receipt] = await mu.submit_drafts([draft])
    keeping = asyncio.create_task(mu.desk.asking.keep())
    try:
        await until(lambda: mu.inner.core.county_verdicts.refusal(receipt.id), "the refusal")
    finally:
        keeping.cancel()
    await mu.sync.received()
    assert mu.desk.asking.as_of_own() == AS_OF_OWN_VIEW
    mu.inner.shell.set_online(False)
    await until(lambda: not mu.desk.has_peers, "the cut")
    assert (bool((cut_off := mu.desk.asking.as_of_own()).time), cut_off.old) == (True, False)


async def test_a_step_that_only_the_countys_rows_allow_counts_on_them_and_is_durable(linked):
    """This ledger knows no such patient, so it refuses a record about her."""
    _, mu, thing = linked
    asking, verdicts = mu.desk.asking, mu.inner.core.county_verdicts
    assert await asking.ask(thing)
    async with asking.writing(thing) as written:
        draft = Draft(body=RecordAdd(sealed=SEALED), subject=thing.subject)
        written += await mu.submit_drafts([draft])
    [receipt], slot = written, slot_of(thing)
    assert not mu.desk.receipt(receipt.id).verdict_here.applied
    assert verdicts.expected(receipt.id).code != mu.desk.receipt(receipt.id).verdict_here.code
    with read_disk(mu.desk.disk.path) as committed:
        assert make_kept_answers(mu.inner.replica, committed).kept[slot].written == [receipt.id]


async def test_a_topics_result_is_read_from_the_answer_to_this_very_question(linked):
    office, mu, _ = linked
    log = mu.desk.own_log.to_bytes()
    asked = Thing(topic=TOPIC, subject=b"s" * 16, arguments=(log + bytes(8),))
    assert mu.desk.asking.result(asked, log) is None
    await mu.desk.asking.ask(asked)
    assert [len(node.desk.asking.result(asked, log)) for node in (mu, office)] == [8, 8]
    assert mu.desk.asking.result(asked, b"another key") is None
    fewer = replace(asked, arguments=())
    checked = [mu.desk.asking.is_checked(replace(fewer, is_record=e)) for e in (False, True)]
    assert checked == [False, True], "for a record, an answer about more will do"
    ours = replace(asked, keys=(MEMBER_TABLE.prefix + mu.key,))
    assert not mu.desk.asking.is_checked(ours), "this node has a row that the answer lacks"
