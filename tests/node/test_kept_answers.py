"""A village replaces and forgets the county's answers, and mixes no two of them."""

from __future__ import annotations

from types import SimpleNamespace

from p2pmed.kinds.shown_things import Thing
from p2pmed.medical.record.cards import cards_of
from p2pmed.replica.county_sync.questions import kept_answers, question_carrier
from tests.node import test_own_part
from tests.node.test_own_part import enrolled, treat
from tests.node.test_shown_things import by_drive

county = test_own_part.county


def thing(name):
    return Thing(topic="pack", subject=name * 16, arguments=(name, name))


@by_drive
async def test_a_later_answer_replaces_a_visitors_rows(county):
    mu, tam = await county.villages("mu", "tam")
    made = await enrolled(tam)
    await county.comes([tam], [], lambda: county.office.find(made.receipt.id))
    await treat(county, mu, made)
    await county.comes([mu], [mu], lambda: True)
    before = cards_of(mu.state(), made.patient)
    await tam.cards.report_lost(made.patient, made.card.card)
    wanted = cards_of(tam.state(), made.patient)
    assert wanted != before
    await county.comes([tam], [], lambda: cards_of(county.office.state(), made.patient) == wanted)
    await county.comes([mu], [mu], lambda: True)
    assert cards_of(mu.state(), made.patient) == wanted


@by_drive
async def test_only_questions_that_are_over_are_forgotten(county):
    [mu] = await county.villages("mu")
    answers, now = mu.inner.core.kept_answers, mu.desk.clock.wall_ms()
    old = answers.note(thing(b"a"), now)
    recent = answers.note(thing(b"b"), now + kept_answers.OPEN_MS)
    new = answers.note(thing(b"c"), now + kept_answers.OPEN_MS + 1)
    assert [each.slot in answers.kept for each in (old, recent, new)] == [False, True, True]


@by_drive
async def test_a_lost_line_drops_its_half_answers_and_no_others(county):
    """The next device is asked from the beginning."""
    [mu] = await county.villages("mu")
    core, sent = mu.inner.core, []
    asker = core.component(question_carrier.Questions)
    kept = core.kept_answers.note(thing(b"a"), mu.desk.clock.wall_ms())
    flying = question_carrier._Flying(kept.slot, [b"lost", b"next"], 0, got=bytearray(b"half"))
    asker._flying = {bytes(16): flying}
    asker._sending = {(b"lost", b"1"): b"one", (b"next", b"2"): b"two"}
    turn = SimpleNamespace(now=0, send=lambda peer, message, control: sent.append(peer))
    asker.peer_down(turn, b"lost")
    assert (sent, flying.got, asker._sending) == ([b"next"], b"", {(b"next", b"2"): b"two"})
    asker._flying.clear()
