"""Each laptop reads what a plain model of the clinic says, and nothing else."""

import pytest
from clinic_judge import World

one_place = pytest.mark.parametrize("way", ["one place"])


@pytest.fixture
async def world(laptops, opened_at):
    return World(laptops, await opened_at("Shan", "county", "shan"), seed=0)


async def play(world, *steps):
    for step in steps:
        await world.take(*step.split())
    return await world.judge()


@one_place
async def test_a_waiting_or_refused_laptop_gets_nothing(world):
    await world.begin()
    steps = ("register A", "usurp", "register C", "refuse B", "renew", "write A")
    assert await play(world, *steps) == []


@one_place
async def test_a_no_holds_on_every_laptop_and_on_a_later_one(world):
    await world.begin()
    steps = ("register A", "say_no A", "register A", "admit B", "say_no B", "admit C")
    assert await play(world, *steps) == []


@pytest.mark.parametrize("way", ["own places"])
async def test_a_newcomers_policy_stays_in_force(world):
    await world.begin("AB", strict="B")
    assert await play(world, "register B", "admit B", "register B") == []


@one_place
async def test_a_laptop_that_is_put_out_keeps_what_it_has_and_gets_no_more(world):
    await world.begin("AB")
    steps = ("register A", "admit B", "put_out B A", "write B", "usurp", "renew", "register B")
    assert await play(world, *steps) == []


@pytest.mark.parametrize("way", ["own places"])
async def test_a_newcomer_gets_a_key_that_follows_a_leavers_grant_before_its_admission(world):
    """Such a key rests on a patient's entry, so the county lists it as no fact of the clinic."""
    await world.begin("ABCD")
    steps = ("register C", "admit C", "put_out A C", "admit B", "put_out B A", "admit D")
    assert await play(world, *steps) == []


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", range(12))
async def test_generated_histories(world, seed):
    assert await world.generated_faults(seed) == [], "; ".join(map(" ".join, world.log))
