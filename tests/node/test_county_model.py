"""Seeds of the test county (``harness/county_world.py``), judged by ``harness/county_truth.py``.

``P2PMED_COUNTY_SEEDS=FIRST:END`` chooses the long run's.
"""

from __future__ import annotations

import os

import pytest
from county_continuity import with_stand_ins
from county_faults import (
    PLANTED,
    PLANTED_ON_LINES,
    PLANTED_ON_LOSSES,
    an_answer_ends_no_gap,
    only_the_own_places_gaps_are_shown,
)
from county_story import faults_of

from p2pmed.node.operations import Arguments, operation_of

SEEDS = (167, 285, 332, 358)
"""Chosen so that together they notice every planted fault."""
BAD_LINE_SEEDS = (15, 22)
"""A dead line with a visitor, and one that stalls on large frames."""
GUARDIAN_SEEDS = {"its part": 267, "all logs": 25}
"""The visit is by a guardian's card, which is then blocked. By what the visited clinic holds."""
GAP_SEED = 1
LOSS_SEED = 4
"""It has a village from a kit, a lone one by files, and one of two laptops without a line."""
LOSSES = ("an_old_backup", "a_replacement", "a_retirement", "a_grant_runs_out")
FIRST, END = map(int, os.environ.get("P2PMED_COUNTY_SEEDS", "0:1000").split(":"))


async def ask(node, operation, **given):
    return await operation_of(node, operation)(node, Arguments(given), lambda told: None)


@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "seed", [SEEDS[-1], *(pytest.param(each, marks=pytest.mark.lengthy) for each in SEEDS[:-1])]
)
def test_answers_are_true_rights_end_and_all_becomes_final(seed):
    assert not "\n".join(faults_of(seed))


@pytest.mark.lengthy
@pytest.mark.timeout(600)
@pytest.mark.parametrize("holds", GUARDIAN_SEEDS)
def test_a_guardians_blocked_card_closes_the_record_at_a_visited_clinic(holds):
    assert not "\n".join(faults_of(GUARDIAN_SEEDS[holds], only="a_days_visit"))


@pytest.mark.timeout(600)
@pytest.mark.lengthy
def test_laptops_that_began_apart_go_on_when_their_validator_is_stolen():
    assert not "\n".join(faults_of(176, only="a_theft"))


@pytest.mark.timeout(600)
@pytest.mark.lengthy
def test_a_restored_follower_goes_on_when_its_validator_is_stolen():
    assert not "\n".join(faults_of(783))


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seed", BAD_LINE_SEEDS)
def test_a_link_that_brings_nothing_moves_no_date(seed):
    assert not "\n".join(faults_of(seed, only="a_bad_line"))


@pytest.mark.lengthy
@pytest.mark.timeout(600)
def test_a_second_laptop_fetches_at_once_what_its_neighbour_says_it_misses():
    assert not "\n".join(faults_of(271))


@pytest.mark.lengthy
@pytest.mark.timeout(600)
def test_a_proof_has_its_anchor_though_the_countys_block_is_here_without_verdicts():
    """About half of this seed's runs leave the village with such a block."""
    assert not "\n".join(faults_of(74))


@pytest.mark.timeout(600)
@pytest.mark.parametrize("episode", LOSSES)
def test_a_place_goes_on_as_before_or_names_a_gap(episode):
    found = "\n".join(faults_of(LOSS_SEED, only=episode))
    assert not found, found


@pytest.mark.lengthy
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "seed", [pytest.param(e, marks=() if e == GAP_SEED else pytest.mark.slow) for e in range(100)]
)
def test_after_a_truthful_answer_only_who_lost_something_has_a_caution(seed):
    found = "\n".join(faults_of(seed, only="a_gap_is_answered"))
    assert not found, found


def test_the_general_judge_has_real_arguments_for_all_but_these():
    """The story has no insurer, study, complaint or operation. Give a new one its arguments."""
    assert with_stand_ins() == {
        *("arbitration.save", "arbitration.show", "cashier.bill", "payments.check"),
        *("scheme.divide", "scheme.trial", "sums.show", "feedback.comments", "teaching.show"),
        *("trials.check", "trials.participants", "trials.protocol", "trials.show"),
        *("case.export", "evidence.export", "evidence.show", "surgery.show"),
    }


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("fault", PLANTED_ON_LOSSES)
def test_the_losses_of_ci_notice_a_planted_fault(fault, monkeypatch):
    episode, plant = PLANTED_ON_LOSSES[fault]
    plant(monkeypatch)
    assert episode in LOSSES
    found = faults_of(LOSS_SEED, only=episode)
    assert found
    print(fault, *found[2:], sep="\n  ")


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("fault", PLANTED_ON_LINES)
def test_the_bad_lines_of_ci_notice_a_planted_fault(fault, monkeypatch):
    seed, plant = PLANTED_ON_LINES[fault]
    plant(monkeypatch)
    assert seed in BAD_LINE_SEEDS
    assert faults_of(seed, only="a_bad_line")


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(FIRST, END))
def test_many_seeds(seed):
    assert not "\n".join(faults_of(seed))


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("fault", PLANTED)
def test_the_seeds_of_ci_notice_a_planted_fault(fault, monkeypatch):
    seed, plant = PLANTED[fault]
    plant(monkeypatch)
    assert seed in SEEDS
    found = faults_of(seed)
    assert found
    print(fault, *found[2:], sep="\n  ")


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("plant", [an_answer_ends_no_gap, only_the_own_places_gaps_are_shown])
def test_the_judge_of_gaps_notices_a_false_alarm_and_a_missing_one(plant, monkeypatch):
    plant(monkeypatch)
    assert faults_of(GAP_SEED, only="a_gap_is_answered")
