"""Histories of ``harness/twin_story.py``: each village answers as a twin that holds everything.

``P2PMED_TWIN_SEEDS=FIRST:END`` chooses the long run's. A seed's remainder by six is its mishap.
"""

from __future__ import annotations

import os

import pytest
from twin_keys import KeysStory
from twin_rows import RowsStory
from twin_story import TwinStory, faults_of
from twin_ways import ALink, AParcel, ASharedDrive, OldLogs, TheCountyIsAway

from p2pmed.app.drives import parts
from p2pmed.functions.as_of import NewsGap
from p2pmed.medical.record.access import medicine_list, sending_home
from p2pmed.node.county_questions import CountyQuestions
from p2pmed.replica.county_sync import routing
from p2pmed.replica.county_sync.copies import omitted_copies, recipients
from p2pmed.replica.county_sync.copies.recipients import Recipients
from p2pmed.replica.county_sync.copies.stranger_keys import StrangerKeys
from p2pmed.values import Moment, replace

LIE, NEW_COUNTY = 1, 4
"""The first has a lying county and a stranger's prescription; the second has a later grant after a
booking, an erasure, a drive and a replaced county."""
LATE_UPDATE = 5
FIRST, END = map(int, os.environ.get("P2PMED_TWIN_SEEDS", "0:100").split(":"))

pytestmark = pytest.mark.timeout(600)


@pytest.mark.parametrize("seed", [LIE, NEW_COUNTY])
def test_a_village_answers_as_its_twin_and_holds_no_stranger(seed):
    found = "\n".join(faults_of(seed))
    assert not found, found


@pytest.mark.lengthy
def test_a_village_knows_of_delivered_goods_what_its_twin_knows():
    found = "\n".join(faults_of(LIE, only_deliveries=True))
    assert not found, found


@pytest.mark.lengthy
@pytest.mark.parametrize("story_class", [OldLogs, ASharedDrive])
def test_a_way_brings_what_concerns_a_village_and_no_more(story_class):
    found = "\n".join(faults_of(LIE, story_class=story_class))
    assert not found, found


@pytest.mark.lengthy
@pytest.mark.parametrize(
    "story_class", [OldLogs, ASharedDrive, ALink, TheCountyIsAway, AParcel, RowsStory]
)
def test_after_each_way_every_reading_is_the_twins_or_marked(story_class, monkeypatch):
    monkeypatch.setattr(story_class, "EVERY_READING", True)
    found = "\n".join(faults_of(LIE, story_class=story_class))
    assert not found, found


@pytest.mark.lengthy
def test_a_village_finds_a_prescription_under_another_key_or_says_so():
    found = "\n".join(faults_of(0, story_class=KeysStory))
    assert not found, found


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", range(FIRST, END))
def test_many_seeds(seed):
    found = "\n".join(faults_of(seed))
    assert not found, found


@pytest.mark.lengthy
def test_a_strangers_erasure_may_reach_a_village_that_kept_her_entries():
    class ErasedAfterUpdate(TwinStory):
        async def a_late_update(self, case, site):
            await super().a_late_update(case, site)
            await self.work(self.cases[0], 1, among=[self.an_erasure])

    found = "\n".join(faults_of(LATE_UPDATE, story_class=ErasedAfterUpdate))
    assert not found, found


def a_gap_is_not_noticed(patch):
    patch.setattr(omitted_copies, "has_gap", lambda *given: False)


def erasures_are_not_listed(patch):
    may = Recipients._may_be_sent
    patch.setattr(Recipients, "_may_be_sent", lambda r, e: e.kind != "record.shred" and may(r, e))


def a_want_brings_nothing_earlier(patch):
    honest = Recipients._want

    def want(recipients, *given):
        recipients._send_history = lambda topic, name: iter(())
        yield from honest(recipients, *given)
        del recipients._send_history

    patch.setattr(Recipients, "_want", want)


def prescriptions_go_to_everybody(patch):
    def route(entry, facts):
        way = routing.route(entry, facts)
        return replace(way, is_for_everybody=True) if "prescription." in entry.kind else way

    patch.setattr(recipients, "route", route)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("plant", "seed", "finding"),
    [
        (a_gap_is_not_noticed, LIE, "differs and says"),
        (prescriptions_go_to_everybody, LIE, "has entries of strangers"),
        (erasures_are_not_listed, NEW_COUNTY, "was not sent ['record.shred'"),
        (a_want_brings_nothing_earlier, NEW_COUNTY, "was not sent"),
    ],
)
def test_the_seeds_of_ci_notice_a_planted_fault(plant, seed, finding, monkeypatch):
    plant(monkeypatch)
    found = "\n".join(faults_of(seed))
    print(found)
    assert finding in found


def any_answered_key_will_do(patch):
    patch.setattr(medicine_list, "_has_unanswered_name", lambda *_: False)


def a_lacking_key_closes_nothing(patch):
    patch.setattr(medicine_list, "_is_missing_key", lambda *_: False)


def a_card_sends_nothing_home(patch):
    patch.setattr(sending_home, "patient_row", lambda *_: None)


def a_link_is_about_its_subject_alone(patch):
    def route(entry, facts):
        way = routing.route(entry, facts)
        return replace(way, patients=(), filed_under=()) if way.patients else way

    patch.setattr(recipients, "route", route)


def an_erasure_goes_only_to_followers(patch):
    patch.setattr(StrangerKeys, "_drop", lambda *_: None)
    patch.setattr(recipients.ReplicaFacts, "whole_log_holders", lambda *_: ())


def only_a_county_lists(patch):
    can = parts.can_list_for
    patch.setattr(parts, "can_list_for", lambda n, e: n.desk.scope.is_county and can(n, e))


def not_here_is_not_so(patch):
    patch.setattr(CountyQuestions, "holds_all", lambda *_: True)


def a_policy_is_not_wanted(patch):
    not_here_is_not_so(patch)
    patch.setattr(Recipients, "_want", lambda *_: iter(()))


def a_gap_is_invented(patch):
    gap = NewsGap(place="shan/mu", since=Moment(1), until=Moment(2))
    patch.setattr(
        CountyQuestions, "with_absent", lambda _, dated: replace(dated, old=True, gaps=(gap,))
    )


def a_named_entry_stays_behind(patch):
    patch.setattr(routing, "ids_in", lambda *_: [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("plant", "story_class", "only", "finding"),
    [
        (any_answered_key_will_do, KeysStory, "under_new_keys", "Warfarin 5 mg silently"),
        (
            a_lacking_key_closes_nothing,
            KeysStory,
            "under_a_letter",
            "Warfarin 5 mg silently",
        ),
        (a_card_sends_nothing_home, KeysStory, "by_her_card", "Warfarin 5 mg silently"),
        (a_link_is_about_its_subject_alone, ALink, "", "patient.link: tam-0 was not sent"),
        (an_erasure_goes_only_to_followers, OldLogs, "", "keeps the keys"),
        (only_a_county_lists, ASharedDrive, "", "has entries of strangers"),
        (a_gap_is_invented, ASharedDrive, "", "names a gap without a cause"),
        (a_policy_is_not_wanted, RowsStory, "a_visitor", "scheme.cover"),
        (not_here_is_not_so, RowsStory, "an_arbiter", "the claim: tam-0 reads"),
        (a_named_entry_stays_behind, RowsStory, "waste", "waste.list"),
        (a_named_entry_stays_behind, RowsStory, "a_gift", "supplies.follow"),
        (not_here_is_not_so, RowsStory, "a_trial", "trials.check"),
    ],
)
def test_each_history_notices_its_planted_fault(plant, story_class, only, finding, monkeypatch):
    plant(monkeypatch)
    seed = 0 if story_class is KeysStory else LIE
    found = "\n".join(faults_of(seed, story_class=story_class, only=only))
    print(found)
    assert finding in found
