"""What a county puts into an answer."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.state import Layer
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.medical.supply.drugs.packs import Dispense
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.questions import RESULT, ROWS
from p2pmed.replica.county_sync.questions import county_verdicts, signed_answers
from p2pmed.replica.county_sync.questions.kept_answers import Over, Rows
from p2pmed.replica.county_sync.questions.signed_answers import Question
from p2pmed.replica.county_sync.village_order import verdict_in
from p2pmed.testing.workload import GTIN
from p2pmed.wire import cbor, codec
from tests.node.partial.simulated_county import PATIENT, Note

ABOUT = Question(ROWS, (PATIENT, b""), 1, b"", b"")


def test_an_answer_leaves_out_what_the_asker_has(county):
    first, second = [county.publish(county.tam, subject=PATIENT) for _ in range(2)]
    answer = county.office.core.questions.answering.answer
    whole = answer(ABOUT)
    assert {*whole.entries} == {first.raw, second.raw}
    assert codec.decode(whole.content, signed_answers.Content).subjects == (PATIENT,)
    short = answer(replace(ABOUT, known=signed_answers.content_id(whole.content), has=first.id[:8]))
    assert (short.content, short.entries) == (b"", (second.raw,))


def test_a_county_gives_no_answer_that_it_cannot_give_in_full(county, monkeypatch):
    county.publish(county.tam, subject=PATIENT)
    office = county.office.core
    answer = office.questions.answering.answer
    assert county.tam.core.questions.answering.answer(ABOUT) is None, "a village is no county"
    assert answer(replace(ABOUT, topic="unknown")) is None
    assert answer(replace(ABOUT, arguments=(b"short", b""))) is None
    with monkeypatch.context() as patch:
        patch.setattr(signed_answers, "ANSWER_BYTES_MAX", signed_answers.ENTRIES_BYTES_MAX + 65_536)
        assert answer(ABOUT) is None
    with monkeypatch.context() as patch:
        patch.setattr(type(office.gaps), "about", lambda gaps, subject: True)
        assert answer(ABOUT) is None
    assert answer(ABOUT) is not None


def test_each_transaction_comes_with_its_verdict_and_its_authors_row(county):
    entry, office = county.publish(county.tam, subject=PATIENT), county.office
    for read in (lambda lookup: lookup.entry(entry.id), lambda lookup: lookup.about(PATIENT)):
        read(lookup := office.core.questions.answering.new_lookup())
        [row], [judged] = lookup.content().rows, lookup.content().entries
        assert (row.key, row.is_general) == (MEMBER_TABLE.prefix + county.tam.key, True)
        assert (judged.id, judged.code) == (entry.id, "applied")
        assert judged.height == office.home.chain.height_of(entry) > 0
    unsent = office.core.questions.answering.new_lookup(is_sent=False)
    assert (unsent.about(PATIENT), unsent.content().entries) == ([], ())
    assert list(unsent.written_at("shan/tam", "test.note")) == []
    assert list(lookup.written_at("shan/tam", "test.note")) == [Note()]


def test_an_answer_names_the_places_of_the_signer_the_authors_and_the_rows(county):
    county.register(county.tam)
    look_up = county.office.core.questions.answering.look_up
    assert look_up(ROWS, (PATIENT, b"")).places == {"shan/tam": 0}
    assert look_up(ROWS, (b"", county.mu.key)).places == {"shan/mu": 0}
    assert look_up(ROWS, (b"", b"", PATIENT_TABLE.prefix + PATIENT)).places == {"shan/tam": 0}


def request_verdicts(county):
    county.until(county.mu.core.county_verdicts.is_due)
    county.ask(county.mu, county.mu.core.county_verdicts.thing())


def test_a_village_learns_which_of_its_transactions_the_county_refused(county):
    mu, office = county.mu, county.office.core
    good, bad = county.publish(mu), county.publish(mu, Dispense(gtin=GTIN, serial="A"), PATIENT)
    county.until(lambda: mu.core.is_anchored(bad))
    assert not mu.core.county_verdicts.is_known(good)
    request_verdicts(county)
    county.restart(mu)
    known, refusal = mu.core.county_verdicts, office.ledgers.final_verdict(bad)
    assert not refusal.applied
    assert (known.is_known(good), known.is_known(bad), known.is_due()) == (True, True, False)
    assert (known.refusal(good.id), known.refusal(bad.id)) == (None, refusal)
    assert dict(known.refusals()) == {bad.id: refusal}
    [only] = known.thing().arguments  # no log is left: it asks whether the refused one counts now
    assert b"revived entries" in only
    later = county.write(mu)
    assert not known.is_known(later)
    assert known.thing().arguments == (later.log_key.to_bytes() + later.seq.to_bytes(8), only)


@pytest.mark.parametrize("code", [None, Rejection.REFERENCE_MISSING])
def test_verdicts_end_before_a_transaction_that_may_still_be_executed(county, monkeypatch, code):
    """Unless it is so far back that nobody waits for it any more."""
    _, waiting, last = [county.publish(county.mu) for _ in range(3)]

    ledgers = county.office.core.ledgers
    final_verdict = ledgers.final_verdict

    def verdict(entry):
        if entry.id == waiting.id:
            return code and county_verdicts.Verdict(code=code)
        return final_verdict(entry)

    def reached():
        look_up = county.office.core.questions.answering.look_up
        [row] = look_up(county_verdicts.TOPIC, (last.log_key.to_bytes() + bytes(8),)).content().rows
        assert row.key == RESULT + last.log_key.to_bytes()
        return int.from_bytes(row.value)

    monkeypatch.setattr(ledgers, "final_verdict", verdict)
    assert reached() == waiting.seq
    monkeypatch.setattr(county_verdicts, "BEHIND_MAX", 1)
    assert reached() == last.seq + 1


def test_a_village_asks_for_the_verdicts_of_its_own_place_only(county):
    county.grant(county.tam, county.mu, registration := county.register(county.tam))
    laptop = county.add("clinic", "shan/mu")
    entry = county.publish(laptop)
    county.until(lambda: all(county.mu.core.logs.find(e.id) for e in (registration, entry)))
    thing = county.mu.core.county_verdicts.thing()
    assert {each[:32] for each in thing.arguments} == {county.mu.key, laptop.key}


def test_a_verdict_on_the_countys_rows_stands_until_the_county_refuses(county):
    known, name = county.mu.core.county_verdicts, b"e" * 32
    assert known.expected(name) is None
    known.expect(name, applied := county_verdicts.Verdict(code="applied"))
    assert known.expected(name) == applied
    row = signed_answers.Row(RESULT + name, cbor.encode(["malformed", b""]), False)
    known.take(signed_answers.Content((row,), (), ()))
    assert known.expected(name).code == "malformed"


def test_the_county_works_out_what_a_transaction_writes_and_how_its_village_judged_it(county):
    """The second registration of a patient is refused, once that village's block is here."""
    tam, lookup = county.tam, county.office.core.questions.answering.new_lookup()
    first = county.publish(tam, subject=PATIENT)
    good, _, twice = county.register(tam), county.publish(tam), county.register(tam)
    county.run(500)
    county.until(lambda: county.office.core.chains.height(tam.home.ledger) == tam.height)
    unseen = county.write(tam, subject=PATIENT)
    assert PATIENT_TABLE.prefix + PATIENT in [*lookup.written_by(good)]

    known = county.office.core.basics, county.office.core.village_blocks

    def judged(entry):
        state = Over(
            county.office.core.overlay.state(), Rows({PATIENT_TABLE.prefix + PATIENT: None}), {}
        )
        return verdict_in(*known, tam.home.ledger, entry, first.id, Layer(state))

    assert [judged(each) for each in (good, twice)] == [
        *map(tam.home.chain.verdict_of, (good, twice))
    ]
    assert (judged(good).applied, judged(unseen)) == (True, None)
    own = county.publish(county.office, subject=PATIENT)
    assert verdict_in(*known, county.office.home.ledger, own, b"", None).applied
