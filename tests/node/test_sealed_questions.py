"""What a drive's carrier sees of questions and answers, also with a side that is not updated."""

from __future__ import annotations

import pytest

from p2pmed.app.drives import exchange, questions, sealed_questions
from p2pmed.errors import DecodeError
from p2pmed.identity.keys import public_key
from p2pmed.replica.county_sync.device_news import last_news_from
from p2pmed.replica.county_sync.log_ends import LOG_ENDS, LogEnds
from p2pmed.replica.county_sync.questions.signed_answers import Answer, Question, sign
from p2pmed.testing.clock import SimEntropy
from p2pmed.values import replace
from tests.node.test_own_part import county, enrolled  # noqa: F401 (a fixture)

NETWORK, SEEDS = b"n" * 32, [bytes([each]) * 32 for each in range(3)]


@pytest.mark.parametrize("size", [0, sealed_questions.PIECE_BYTES])
def test_only_the_named_devices_open_them(size):
    asked = [Question("patient", (b"her pseudonym",), 1, b"", bytes(size))]
    pieces = sealed_questions.seal_questions(
        asked, map(public_key, SEEDS[:2]), NETWORK, SimEntropy(b"")
    )
    assert [sealed_questions.open_questions(pieces, each, NETWORK) for each in SEEDS] == [
        asked,
        asked,
        [],
    ]
    answers = (Answer((), b"signed", b"content", ()),)
    raw = sealed_questions.seal_answers(answers, public_key(SEEDS[0]), NETWORK)
    assert sealed_questions.open_answers(raw, SEEDS[0], NETWORK) == answers
    with pytest.raises(DecodeError):
        sealed_questions.open_answers(raw, SEEDS[1], NETWORK)


@pytest.mark.parametrize("county", ["drive"], indirect=True)
async def test_they_travel_sealed_also_to_a_county_that_cannot_open_them(county, monkeypatch):  # noqa: F811
    """The same file brings the news of a neighbour that has no drive."""
    (mu, tam), made = await county.villages("mu", "tam"), await enrolled(county.office)
    stated = LogEnds(tam.desk.clock.wall_ms(), ())
    signed = sign(tam.inner.core.identity, LOG_ENDS, stated)
    assert mu.inner.core.questions.log_ends.take(Question(LOG_ENDS, (), 0, b"", signed), tam.key)
    await mu.cards.fetched(made.card.text)

    async def round_shows_her():
        for node in (mu, county.office):
            await exchange.exchange(node, county.drive)
        files = (e for e in county.drive.iterdir() if e.suffix in (".questions", ".answers"))
        return {each.suffix for each in files if made.patient in each.read_bytes()}

    with monkeypatch.context() as older:
        older.setattr(questions, "open_questions", lambda *given: [])
        real = questions.DriveQuestions
        older.setattr(questions, "DriveQuestions", lambda *e: replace(real(*e), seal_to=b""))
        assert await round_shows_her() == set()
        assert await round_shows_her() == set()
    assert await round_shows_her() == set()
    assert await round_shows_her() == set()
    assert mu.timelines.as_of(made.patient).source == "county"
    assert last_news_from(county.office.state(), county.office.desk.disk, tam.key) == stated.time
