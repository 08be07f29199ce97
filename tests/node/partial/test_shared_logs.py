"""Which logs of other places a village is told to follow, and until when."""

from __future__ import annotations

import pytest

from p2pmed.gossip.events import LeavesOut
from p2pmed.kinds.fields import DAY_MS
from p2pmed.mesh import county_requests
from p2pmed.mesh.county_requests import REQUEST_MS, CountyAsk
from p2pmed.mesh.membership import member
from p2pmed.mesh.places import listed as listed_places
from p2pmed.replica.components import make_shared_logs
from p2pmed.replica.county_sync.whole_logs import shared_logs
from p2pmed.replica.county_sync.whole_logs.shared_logs import (
    CALLED_DAYS,
    RETELL_MS,
    Concerns,
    SharedLogs,
)
from tests.node.partial.simulated_county import PATIENT, Hold, Parcel, Reply, sent


def shared(node):
    return node.core.component(SharedLogs)


def needs(county):
    """By place: the places whose logs it gets."""
    return shared(county.office).concerns().written_at


def for_drives(county):
    """A second component at the office, which no peer has woken."""
    return make_shared_logs(county.office.core, county.office.disk)


def test_a_grant_brings_the_logs_that_hold_the_record_and_no_others(county):
    mu, tam = county.mu, county.tam
    registration = county.register(tam)
    county.register(tam, b"o" * 16)
    county.run(2_000)
    assert (needs(county), len(shared(county.office))) == ({}, 0)
    grant = county.grant(tam, mu, registration)
    assert county.simulation.run_until(lambda: mu.core.logs.find(grant.id), 5_000)
    assert (needs(county)["shan/mu"], len(shared(county.office))) == ({"shan/tam"}, 1)
    assert mu.core.gossip.scopes.opened[county.office.key][grant.log_key] == grant.seq + 1
    assert (mu.core.scope.follows(PATIENT), mu.core.scope.follows(b"o" * 16)) == (True, False)
    later = county.publish(tam, subject=PATIENT)
    county.run(2_000)
    assert mu.core.gossip.scopes.opened[county.office.key][grant.log_key] == later.seq + 1


def test_a_county_that_starts_again_finds_the_grants_again(county):
    county.grant(county.tam, county.mu, county.register(county.tam))
    county.restart(county.office)
    county.until(lambda: needs(county))
    assert needs(county)["shan/mu"] == {"shan/tam"}


def test_a_grant_that_has_run_out_brings_no_more(county):
    until = county.tam.clock.wall_ms() + DAY_MS
    county.grant(county.tam, county.mu, county.register(county.tam), until)
    drives = for_drives(county)
    list(drives.look_for(["shan/mu"]))
    assert drives.concerns(["shan/mu"]).written_at["shan/mu"] == {"shan/tam"}
    assert drives.concerns(["shan/lo"]).written_at == {}
    county.office.core.gossip_driver.common_wall = lambda: until + 1
    list(drives.look_for(["shan/mu"]))
    found = drives.concerns(["shan/mu"])
    assert ("shan/mu" in found.written_at, "shan/mu" in found.ended_in) == (False, True)


def test_after_its_first_drive_a_county_looks_only_at_what_has_changed(county):
    core = shared(county.office)
    list(core.look_for(["shan/mu"]))
    assert list(core.look_for(["shan/lo"])) == []
    county.grant(county.tam, county.mu, county.register(county.tam))
    assert len(list(core.look_for(["shan/lo"]))) == 1
    assert list(core.look_for(["shan/lo"])) == []


def test_a_large_county_walks_for_a_drive_in_many_steps(county, monkeypatch):
    county.grant(county.tam, county.mu, county.register(county.tam))
    assert len(list(for_drives(county).look_at_all())) == 1
    monkeypatch.setattr(shared_logs, "AT_ONCE_MAX", 1)
    drives = for_drives(county)
    assert (len(list(drives.look_at_all())), len(drives)) == (256, 1)


def test_nothing_counts_as_whole_once_there_are_too_many_patients(county, monkeypatch):
    monkeypatch.setattr(shared_logs, "PATIENTS_MAX", 1)
    drives = for_drives(county)
    assert drives.concerns().is_whole
    for patient in (PATIENT, b"o" * 16):
        county.grant(county.tam, county.mu, county.register(county.tam, patient))
    list(drives.look_at_all())
    assert (len(drives), drives.concerns().is_whole) == (1, False)


def test_the_component_rests_while_no_peer_leaves_anything_out(county):
    core = shared(county.office)
    for node in (county.mu, county.tam):
        assert core.deadline is not None
        core.peer_down(county.turn(), node.key)
    core.on_deadline(turn := county.turn(2 * RETELL_MS))
    assert (core.deadline, turn.effects) == (None, [])


def test_two_places_get_each_others_logs_for_a_year_after_one_addressed_the_other(county):
    parcel = county.publish(county.tam, Parcel("shan/mu"))
    county.publish(county.tam, Parcel("shan/tam"))
    county.publish(county.office, Parcel("shan/lo"))
    both = {"shan/mu": {"shan/tam"}, "shan/tam": {"shan/mu"}}
    assert needs(county) == both
    assert shared(county.office).concerns(["shan/mu"]).written_at == both
    assert shared(county.office).concerns(["shan/lo"]).written_at == {}
    county.until(lambda: county.mu.core.logs.find(parcel.id))
    county.restart(county.office)
    for days, wanted in ((CALLED_DAYS, both), (CALLED_DAYS + 1, {})):
        now = parcel.envelope.wall + days * DAY_MS
        county.office.core.gossip_driver.common_wall = lambda now=now: now
        assert needs(county) == wanted


@pytest.mark.parametrize("by", ["line", "drive"])
def test_the_addressee_also_gets_the_logs_that_an_entry_rests_on(county, by):
    """Also one that reaches the county later than the entry."""
    office, tam = county.office, county.tam
    county.simulation.separate([county.mu])
    earlier = county.write(county.mu)
    parcel = county.write(tam, Parcel("shan/lo"), refs=(earlier.id,))
    county.until(lambda: needs(county).get("shan/lo") == {"shan/tam"})
    county.simulation.separate()
    county.until(lambda: office.home.chain.verdict_of(earlier))
    if by == "drive":
        shared(office).note_for_drive(county.turn(), ())
    else:
        shared(office).on_deadline(county.turn(RETELL_MS))
    assert needs(county)["shan/lo"] == {"shan/tam", "shan/mu"}
    shared(office).note_late_sources(turn := county.turn())
    assert not turn.staged, "it is noted once"
    assert office.core.logs.find(parcel.id)


def test_the_places_of_two_entries_that_contradict_each_other_get_each_others_logs(county):
    ours, again, theirs = [county.publish(e).id for e in (county.mu, county.mu, county.tam)]
    shared(county.office).contradicted(turn := county.turn(), [(ours, again), (ours, bytes(32))])
    assert not turn.staged
    shared(county.office).contradicted(turn, [(ours, theirs)])
    assert needs(county) == {"shan/mu": {"shan/tam"}, "shan/tam": {"shan/mu"}}


def test_a_page_is_sent_once_and_again_only_while_the_village_is_behind(county, monkeypatch):
    office, mu = county.office, county.mu
    county.grant(county.tam, mu, county.register(county.tam))
    county.run(5_000)
    shared(office).on_deadline(turn := county.turn(2 * RETELL_MS))
    assert mu.key not in dict(sent(turn))
    monkeypatch.setattr(office.core.gossip, "peer_next_seq", lambda peer, log_key: 1)
    shared(office).on_deadline(turn := county.turn(4 * RETELL_MS))
    assert mu.key in dict(sent(turn))


def test_an_ask_for_logs_counts_as_answered_once_those_logs_are_here(county):
    mu, tam = county.mu, county.tam
    county.publish(tam, subject=PATIENT)
    last = county.publish(tam)
    ask = county.publish(mu, CountyAsk(tam.key, (), False), PATIENT)
    county.until(lambda: mu.core.scope.answered(ask.log_key) > ask.seq)
    assert mu.core.logs.find(last.id), "what withdraws a paper need not name it"
    county.run(100)
    county.restart(mu)
    assert mu.core.scope.answered(ask.log_key) == ask.seq + 1


def test_only_the_marks_of_a_county_or_of_the_own_place_answer_an_ask(county):
    mu, entry = county.mu.core, county.publish(county.mu)
    state, end = county.office.home.chain.state, entry.seq + 1
    office, tam = member(state, county.office.key), member(state, county.tam.key)
    for by, marks in ((tam, {entry.log_key: end}), (office, {entry.log_key: end + 1})):
        assert not mu.scope.settle(county.turn(), by, marks)
        assert mu.scope.answered(entry.log_key) == 0
    marks = {entry.log_key: end, county.office.core.own_log: 2}
    assert mu.scope.settle(turn := county.turn(), office, marks)
    assert (mu.scope.answered(entry.log_key), mu.scope.named, turn.staged) == (end, marks, True)
    assert mu.scope.answered(county.office.core.own_log) == 0
    assert not mu.scope.settle(turn, office, marks), "nothing is new"
    assert mu.scope.settle(turn, office, {entry.log_key: end}), "neighbours need the new marks"


def test_an_ask_needs_a_subject_and_runs_out(county):
    mu, office = county.mu, county.office
    ask = county.publish(mu, CountyAsk(county.tam.key, (), False), PATIENT)
    state, end = office.home.chain.state, ask.envelope.wall + REQUEST_MS
    assert county_requests.last_request(state, PATIENT, "shan/mu", again=False).seq == ask.seq
    assert county_requests.last_request(state, PATIENT, "shan/mu", again=True) is None
    assert county_requests.has_requested(state, PATIENT, "shan/mu", end - 1)
    assert not county_requests.has_requested(state, PATIENT, "shan/mu", end)
    assert not county_requests.has_requested(state, PATIENT, "shan/tam", end - 1)
    assert county_requests.requested_sources(state, PATIENT, end - 1) == [county.tam.key]
    assert county_requests.requested_sources(state, PATIENT, end) is None
    nameless = county.publish(mu, CountyAsk(b"", (), False))
    assert office.home.chain.verdict_of(nameless).code == "malformed"
    assert list(county_requests.names_in([b"k" * 32, (b"short", [b"i" * 32]), 7])) == [
        b"k" * 32,
        b"i" * 32,
    ]


def test_a_hold_sends_logs_one_way_unless_it_rests_on_the_entry_that_it_answers(county):
    mu, tam = county.mu, county.tam
    entry = county.publish(tam)
    county.publish(mu, Hold(entry.id))
    assert needs(county) == {"shan/tam": {"shan/mu"}}
    county.run(1_500)
    assert tam.home.ledger not in dict(county.office.core.filter_server.heads(mu.key))
    county.write(mu, Hold(entry.id), refs=(entry.id,))
    county.until(lambda: needs(county) == {"shan/tam": {"shan/mu"}, "shan/mu": {"shan/tam"}})
    assert tam.home.ledger in dict(county.office.core.filter_server.heads(mu.key))


def test_an_entry_to_a_device_is_one_to_its_place(county):
    county.publish(county.mu, Reply(county.tam.key))
    assert needs(county) == {"shan/tam": {"shan/mu"}, "shan/mu": {"shan/tam"}}


def test_a_village_follows_a_log_until_it_has_heard_what_ended_there(county, monkeypatch):
    """That is, a grant that it had, or a record that it holds by chance."""
    office, drives = county.office.core, for_drives(county)
    registration = county.register(county.tam)
    log_key, first = registration.log_key, registration.seq
    ended = Concerns(True, ended_in={"shan/mu": {log_key: 9}})
    marks = [drives.marks(ended, "shan/mu", lambda log_key, end=end: end) for end in (0, 8, 9)]
    assert marks == [{}, {log_key: 1}, {}]

    erasure = county.publish(county.tam, subject=PATIENT)
    monkeypatch.setattr(office.registry, "ending", {erasure.kind})
    monkeypatch.setattr(office.records.__class__, "withdrawn", lambda *_: iter([PATIENT]))
    list(drives.look_at_all())
    held = (first, first + 1, erasure.seq + 1)
    marks = [drives.marks(drives.concerns(), "shan/mu", lambda log_key, e=e: e) for e in held]
    assert marks == [{}, {log_key: 1}, {}]


def test_a_new_device_brings_the_list_of_places_up_to_date_by_line_and_for_a_drive(
    county, monkeypatch
):
    core, listed = shared(county.office), []
    laptop = county.add("clinic", "shan/lo")
    county.publish(laptop)
    assert county.simulation.run_until(lambda: "shan/lo" in places(county.office), 3_000)
    monkeypatch.setattr(county.office.core.filter_server, "list_places", listed.append)
    for present in (["shan/mu"], ["shan/mu"], ["shan/mu", "shan/lo"]):
        core.note_for_drive(county.turn(), present)
    assert len(listed) == 2


def places(node):
    return listed_places(node.core.overlay.state(), node.core.logs, node.home.ledger)


def test_a_peer_is_served_once_it_leaves_logs_out_or_asks_for_some(county):
    core, mu = shared(county.office), county.mu
    for node in (mu, county.tam):
        core.peer_down(county.turn(), node.key)
    core.leaves_out(county.turn(), LeavesOut(mu.key, frozenset()))
    assert core.deadline is None
    core.leaves_out(county.turn(), LeavesOut(mu.key, frozenset({county.tam.key})))
    assert core.deadline is not None
    core.peer_down(county.turn(), mu.key)
    county.publish(mu, CountyAsk(b"", (), False), PATIENT)
    assert core.deadline is not None


def test_a_patient_whose_ask_has_run_out_is_forgotten(county):
    ask, drives = (
        county.publish(county.mu, CountyAsk(b"", (), False), PATIENT),
        for_drives(county),
    )
    list(drives.look_at_all())
    assert len(drives) == 1
    county.office.core.gossip_driver.common_wall = lambda: ask.envelope.wall + REQUEST_MS
    list(drives.look_at_all())
    assert (len(drives), drives.concerns(["shan/mu"]).written_at) == (0, {})
