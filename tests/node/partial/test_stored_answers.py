"""What a village keeps of the county's answers, for how long, and what it reads from them."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from p2pmed.errors import DecodeError
from p2pmed.kinds.shown_things import Thing
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.replica.components import make_kept_answers
from p2pmed.replica.county_sync.questions import kept_answers, signed_answers
from p2pmed.replica.county_sync.questions.kept_answers import OPEN_MS, Over, Rows, slot_of
from p2pmed.replica.county_sync.questions.signed_answers import Content, Judged, Row, Statement
from p2pmed.wire import codec
from p2pmed.world import Space, rows_under
from tests.node.partial.simulated_county import PATIENT, RECORD


class State(dict):
    def scan(self, prefix):
        return iter(sorted(row for row in self.items() if row[0].startswith(prefix)))


def give(store, kept, time, rows=(), entries=(), *, sent=None, erased=False):
    """Hand over an answer about the patient that names ``entries``; whether it was taken."""
    judged = tuple(Judged(each.id, 7, "applied", b"", erased) for each in entries)
    raw = codec.encode(Content(rows, (PATIENT,), judged))
    question = signed_answers.question_id(kept.asked.topic, kept.asked.arguments)
    statement = Statement(question, time, time, b"c" * 32, (), signed_answers.content_id(raw))
    return store.take(kept, statement, raw, [e.raw for e in (entries if sent is None else sent)])


def reopened(node):
    return make_kept_answers(node.core, node.disk)


def local_rows(node):
    return dict(rows_under(node.disk, Space.LOCAL, b""))


def test_an_answers_rows_replace_hide_and_add_to_the_states():
    below = State({b"a1": b"old", b"a2": b"hidden", b"b1": b"own"})
    top = Rows({b"a1": b"new", b"a2": None, b"a3": b"added"})
    state = Over(below, top, {b"b1": b"unused", b"b2": b"spare"})
    values = [state.get(key) for key in (b"a1", b"a2", b"a3", b"b1", b"b2", b"b3")]
    assert values == [b"new", None, b"added", b"own", b"spare", None]
    assert list(state.scan(b"a")) == [(b"a1", b"new"), (b"a3", b"added")]
    assert list(state.scan(b"b")) == [(b"b1", b"own")]


def test_an_answer_and_its_transactions_outlast_a_restart(county):
    entry, mu = county.publish(county.tam, subject=PATIENT), county.mu
    before = county.ask(mu)
    county.restart(mu)
    store = mu.core.kept_answers
    kept = store.kept[before.slot]
    assert (kept.is_answered, kept.statement) == (True, before.statement)
    assert [each.raw for each in store.about(PATIENT)] == [entry.raw]
    assert store.beginning_with(entry.id.hex()[:8]) == [entry.id]
    ledger, height, verdict = store.verdict(entry.id)
    assert (ledger, verdict.applied) == (county.office.home.ledger, True)
    assert height == county.office.home.chain.height_of(entry)
    assert (store.verdict(bytes(32)), store.find(bytes(32))) == (None, None)


def test_a_question_says_which_content_and_transactions_are_here(county):
    theirs, ours = [county.publish(node, subject=PATIENT) for node in (county.tam, county.mu)]
    kept = county.ask(county.mu)
    question = county.mu.core.kept_answers.question(kept, 5)
    assert (question.known, question.asked) == (kept.statement.content, 5)
    assert question.has == theirs.id[:8] + ours.id[:8]


def test_only_a_newer_answer_with_the_rows_that_were_signed_is_taken(county):
    store = county.mu.core.kept_answers
    kept = store.note(RECORD, 10)
    assert give(store, kept, 20)
    statement = kept.statement
    assert not give(store, kept, 20, (Row(b"key", b"value", False),))
    assert not give(store, kept, 19)
    other = replace(statement, time=21, content=bytes(32))
    assert not store.take(kept, other, b"", ()), "it leaves out rows that are not here"
    with pytest.raises(DecodeError, match="other rows than were signed"):
        store.take(kept, other, codec.encode(kept.content), ())
    assert kept.statement == statement
    assert store.take(kept, replace(statement, time=21), b"", ())
    assert store.take(kept, replace(statement, asked=21), b"", ())


def test_a_new_answer_drops_the_transactions_that_it_no_longer_names(county):
    first, second, unnamed = [county.write(county.tam, subject=PATIENT) for _ in range(3)]
    store = county.mu.core.kept_answers
    kept = store.note(RECORD, 10)
    give(store, kept, 20, entries=(first, second), sent=(first, unnamed))
    assert ([*kept.held], kept.lacking, kept.is_answered) == ([first.id], 1, False)
    assert store.find(second.id) is None
    give(store, kept, 21, entries=(first, second), sent=(second,))
    assert (kept.is_answered, store.find(second.id).raw) == (True, second.raw)
    give(store, kept, 22, entries=(second,), sent=())
    for each in (store, reopened(county.mu)):
        assert [entry.id for entry in each.about(PATIENT)] == [second.id]


def test_readers_of_the_logs_hear_when_an_answer_changes_or_goes(county, monkeypatch):
    entry, core, heard = county.write(county.tam, subject=PATIENT), county.mu.core, []
    monkeypatch.setattr(core.logs, "note_changed", lambda: heard.append("changed"))
    monkeypatch.setattr(core.logs, "note_revised", lambda revised: heard.append(revised.id))
    kept = core.kept_answers.note(RECORD, 10)
    give(core.kept_answers, kept, 20, entries=(entry,))
    give(core.kept_answers, kept, 21, entries=(entry,), sent=())
    assert heard == [entry.id, "changed"]
    core.kept_answers.note(Thing(subject=b"n" * 16), 11 + OPEN_MS)
    assert heard[2:] == ["changed"]


def test_a_transaction_that_is_gone_from_the_disk_is_asked_for_again(county):
    entry, mu = county.publish(county.tam, subject=PATIENT), county.mu
    kept = county.ask(mu)
    [key] = [key for key, value in local_rows(mu).items() if value == entry.raw]
    mu.disk.stage(Space.LOCAL, key, None)
    assert mu.core.kept_answers.find(entry.id) is None
    assert (kept.is_answered, mu.core.kept_answers.question(kept, 0).has) == (False, b"")


def test_a_question_that_is_over_leaves_nothing_on_the_disk_or_in_the_state(county):
    entry, mu = county.write(county.tam, subject=PATIENT), county.mu
    store = mu.core.kept_answers
    kept = store.note(RECORD, 10)
    give(store, kept, 20, (Row(b"key", b"first", False),), (entry,))
    store.note_written(kept, b"w" * 32)
    assert reopened(mu).kept[kept.slot].written == [b"w" * 32]
    assert store.over(State()).get(b"key") == b"first"
    store.note(Thing(subject=b"n" * 16), 11 + OPEN_MS)
    assert [key for key in local_rows(mu) if kept.slot in key] == []
    assert (store.over(State()).get(b"key"), store.find(entry.id)) == (None, None)


def test_a_treated_visitors_record_stays_and_is_the_last_to_make_room(county, monkeypatch):
    monkeypatch.setattr(kept_answers, "KEPT_MAX", 2)
    store = county.mu.core.kept_answers
    give(store, store.note(RECORD, 10), 20)
    store.keep_for_good(PATIENT)
    store.note(RECORD, 11)
    *_, last = [store.note(Thing(subject=bytes([n]) * 16), 2 * OPEN_MS + n) for n in range(2)]
    assert {*store.kept} == {*reopened(county.mu).kept} == {slot_of(RECORD), last.slot}


def test_a_drive_takes_open_questions_and_recent_visitors_along(county):
    store = county.mu.core.kept_answers
    things = [Thing(subject=bytes([n]) * 16) for n in range(5)]
    record, unanswered, answered, shown_again, written, unknown = (
        store.note(each, 10) for each in (RECORD, *things)
    )
    for kept in (record, answered, shown_again, written):
        give(store, kept, 10, rows=(Row(b"its row", b"there", False),))
    give(store, unknown, 10, rows=(Row(b"its row", None, False), Row(b"any", b"there", True)))
    store.note(things[2], 11)
    store.note_written(written, b"w" * 32)
    assert store.open_questions(12) == [record, unanswered, shown_again, written, unknown]
    assert store.open_questions(10 + OPEN_MS) == [shown_again]


def test_only_a_records_own_rows_lie_over_the_state_and_the_newest_answer_counts(county):
    store, state = county.mu.core.kept_answers, State()
    assert store.over(state) is state
    give(store, store.note(Thing(subject=b"t" * 16), 10), 20, (Row(b"pack", b"held", False),))
    kept = store.note(RECORD, 10)
    for time, value in ((20, b"first"), (21, b"second")):
        give(store, kept, time, (Row(b"own", value, False), Row(b"recall", b"none", True)))
        seen = [store.over(state).get(key) for key in (b"own", b"recall", b"pack")]
        assert seen == [value, None, None]


def test_a_general_row_replaces_the_villages_only_while_the_answer_is_recent(county):
    store, state = county.mu.core.kept_answers, State({b"known": b"ours"})
    kept = store.note(RECORD, 10)
    give(store, kept, 20, (Row(b"known", b"theirs", True), Row(b"unknown", b"theirs", True)))
    assert [*store.rows_of(kept, state, is_recent=True)] == [b"known", b"unknown"]
    assert [*store.rows_of(kept, state, is_recent=False)] == [b"unknown"]


def test_what_the_village_writes_after_an_answer_is_applied_on_top_of_it(county):
    """The county had no such patient."""
    store, key = county.mu.core.kept_answers, PATIENT_TABLE.prefix + PATIENT
    state = county.mu.core.overlay.state
    kept = store.note(RECORD, county.mu.clock.wall_ms())
    give(store, kept, 20, (Row(key, None, False),))
    assert store.over(state()).get(key) is None
    registration = county.register(county.mu)
    assert store.over(state()).get(key) is not None
    give(store, kept, 21, (Row(key, None, False),), (registration,), sent=())
    assert store.over(state()).get(key) is None, "the county has judged it"


def test_an_erasure_blanks_the_copy_that_came_with_an_answer(county, monkeypatch):
    registration, store, scrubbed = county.register(county.tam), county.mu.core.kept_answers, []
    monkeypatch.setattr(county.mu.disk, "scrub", lambda: scrubbed.append(True))
    kept = store.note(RECORD, 10)
    give(store, kept, 20, entries=(registration,))
    assert not store.blank([bytes(32)])
    assert (store.find(registration.id).is_blank, scrubbed) == (False, [])
    give(store, kept, 21, entries=(registration,), sent=(), erased=True)
    assert (store.find(registration.id).is_blank, scrubbed) == (True, [True])
    assert not store.blank([registration.id])


def test_a_write_on_an_answer_counts_at_once_with_the_rows_under_its_own_name(county):
    mu, store = county.mu, county.mu.core.kept_answers
    kept = store.note(Thing(subject=b"t" * 16), 10)
    give(store, kept, 20)
    registration = county.register(mu, b"o" * 16)
    key = PATIENT_TABLE.prefix + b"o" * 16
    state = Over(mu.core.overlay.state(), Rows({key: None}), {})
    store.note_written(kept, b"w" * 32)
    assert store.over(state).get(key) is None
    store.note_written(kept, registration.id)
    assert store.over(state).get(key) is not None


def test_a_transaction_that_an_answer_only_names_has_its_verdict_and_hides_no_copy(county):
    named, copied = [county.write(county.tam, subject=PATIENT) for _ in range(2)]
    store = county.mu.core.kept_answers
    give(store, store.note(RECORD, 10), 20, entries=(copied,))
    later = store.note(Thing(subject=b"t" * 16), 10)
    give(store, later, 21, entries=(named, copied), sent=())
    assert (store.verdict(named.id)[1], store.find(copied.id).raw) == (7, copied.raw)
