"""Every planted defect is found by the general checkers, within the seeds that it states."""

from __future__ import annotations

import pytest
from repeats import first

from p2pmed.testing import defect_patches
from p2pmed.testing.defect_patches import InjectedDefect, sown
from p2pmed.testing.node_defects import PLANTED, plant
from p2pmed.testing.scenario import Play, SeedOptions
from p2pmed.testing.scenarios import SCENARIOS, defects, play_of, scenario_of_defect
from p2pmed.testing.village import Village

SOME = (
    "forgotten votes",
    "majority one too small",
    "final before durable",
    "flush said too early",
    "verdicts not kept",
    "proof not kept",
    "a lie halts the ledger",
)
"""Found in the first seeds; all of them: ``p2pmed sim --planted``, and the test marked slow."""


def _look_for(name: str) -> tuple[Play, SeedOptions]:
    """The scenario in which a defect is looked for, and how it is switched on there."""
    scenario = scenario_of_defect(name)
    assert scenario is not None
    return play_of(scenario), SeedOptions(planted=name)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("name", first(4, SOME))
def test_a_planted_defect_is_found_by_checkers_that_do_not_know_it(name: str) -> None:
    """Some promise breaks in one of the first seeds."""
    play, options = _look_for(name)
    for seed in range(plant(name).found_within):
        if play(seed, options).violations:
            return
    pytest.fail("no promise broke")


def test_every_defect_names_its_rule_and_where_it_stands() -> None:
    """Forty and more, each with a promise that a checker makes."""
    assert len(PLANTED) >= 40
    for defect in PLANTED.values():
        assert defect.rule
        assert defect.source
        assert defect.promise
    assert all(name in PLANTED for name in SOME)


def test_a_patch_goes_when_its_seed_is_over() -> None:
    """Real code is as it was."""
    from p2pmed.ledger.chain import Chain

    before = Chain._load
    with sown(plant("tips forgotten at a start")):
        assert Chain._load is not before
    assert Chain._load is before


@pytest.mark.slow
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name", PLANTED)
def test_a_planted_defect_is_reported_as_the_promise_that_it_breaks(name: str) -> None:
    """One of the first ``found_within`` seeds names the broken promise."""
    play, options = _look_for(name)
    said: set[str] = set()
    for seed in range(plant(name).found_within):
        said |= play(seed, options).promises
        if plant(name).promise in said:
            return
    pytest.fail(f"reported: {sorted(said)}")


def test_an_unknown_defect_is_a_mistake_of_the_caller() -> None:
    """Nothing is switched on by a misspelt name."""
    with pytest.raises(KeyError):
        plant("no such defect")


def test_validators_who_agree_on_no_block_do_not_spin() -> None:
    """Refused blocks end views by the timer: a minute costs tens of views, not thousands."""
    village = Village(0, planted="rules read the clock")
    assert village.form()
    village.workload.write_at(village.nodes[0])
    simulation = village.simulation
    simulation.run_for(60_000)
    assert village.nodes[0].height == 0
    views = []
    for node in village.nodes:
        assert node.home is not None
        assert node.home.engine is not None
        views.append(node.home.engine.status()["view"])
    assert max(int(view) for view in views) < 60
    assert max(node.flushes for node in village.nodes) < 600


def test_what_nodes_share_changes_nothing_that_happens(monkeypatch: pytest.MonkeyPatch) -> None:
    """A seed's trace is the same, byte for byte, if each node works everything out by itself."""

    def trace() -> str:
        with sown(InjectedDefect()):
            village = Village(4, engine="bft")
            assert village.form()
            for node in village.nodes:
                village.workload.write_at(node)
            assert village.simulation.run_until_settled(30_000)
            return village.simulation.trace_digest

    shared = trace()
    monkeypatch.setattr(defect_patches, "SHARED", ())
    assert trace() == shared


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_every_defect_names_code_that_exists(scenario: str) -> None:
    """Its patches name classes as text, which a rename does not follow."""
    for defect in defects(scenario).values():
        with sown(defect):
            assert defect.promise
