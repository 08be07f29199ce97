"""Each person may do on each laptop what a plain model says, and Staff shows it."""

from random import Random

import pytest
from staff_judge import StaffWorld, WholeWorld, staff_history

from p2pmed.medical.oversight.facility.staff import ClinicStaff

NURSE, RECEPTION = ("nurse",), ("reception",)
STORIES = {
    "a laptop's only administrator is removed": [("admit", "Mya"), ("remove", 0, "Mya")],
    "a receptionist sets a laptop up": [("add", 0, "Aye", RECEPTION), ("admit", "Aye")],
    "accounts are made while decisions wait": [
        *(("add", 0, name, NURSE) for name in ("Aye", "Zaw")),
        ("admit", "Mya"),
        ("cut", 1),
        ("role", 0, "Aye", RECEPTION),
        ("remove", 0, "Zaw"),
        *(("add", 1, name, NURSE) for name in ("Aye", "Zaw")),
        ("heal",),
    ],
    "a lowered administrator promotes, unaware": [
        ("add", 0, "Aye", RECEPTION),
        ("admit", "Mya"),
        ("cut", 1),
        ("role", 0, "Mya", NURSE),
        ("role", 1, "Aye", ("nurse", "administrator")),
        ("heal",),
    ],
    "roles are given to one whom nobody has confirmed": [
        ("admit", "Mya"),
        ("add", 0, "Mya", RECEPTION),
    ],
    "a promotion outlasts a stale account, and a clash leaves no role": [
        *(("add", 0, name, RECEPTION) for name in ("Aye", "Zaw")),
        ("admit", "Mya"),
        ("cut", 1),
        ("role", 0, "Aye", NURSE),
        ("add", 1, "Aye", RECEPTION),
        ("role", 0, "Zaw", RECEPTION),
        ("role", 1, "Zaw", ("pharmacist",)),
        ("heal",),
        ("cut", 1),
        ("remove", 0, "Mya"),
    ],
}


@pytest.fixture
async def world(laptops, meet):
    await (made := StaffWorld(laptops, meet)).begin()
    return made


@pytest.mark.parametrize("way", ["one place"])
@pytest.mark.parametrize("story", STORIES)
async def test_stories(world, story):
    await world.play(STORIES[story])
    assert await world.judge() == []


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", range(8))
async def test_generated_histories(world, seed):
    assert await world.first_faults(staff_history(Random(seed), 14)) == [], world.story


@pytest.fixture
async def whole(laptops, opened_at):
    return WholeWorld(laptops, await opened_at("Shan", "county", "shan"), seed=0)


@pytest.mark.parametrize("way", ["one place"])
async def test_a_laptop_that_waits_or_is_put_out_decides_nothing(whole):
    await whole.begin("AB")
    for step in (
        *("register A", "hire A Aye reception", "hire B Aye nurse", "dismiss B Aye", "admit B"),
        *("put_out A B", "set_roles B Aye nurse"),
    ):
        await whole.take(*step.split())
    assert await whole.judge() == []


@pytest.mark.parametrize("way", ["one place"])
@pytest.mark.parametrize("is_planted", [False, True])
async def test_an_unheard_removal_is_found_if_it_counts(whole, monkeypatch, is_planted):
    if is_planted:
        monkeypatch.setattr(ClinicStaff, "_is_silent", lambda *_: False)
    await whole.begin("AB")
    for step in ("register A", "admit B", "hire A Aye nurse"):
        await whole.take(*step.split())
    await whole.dismiss("B", "Aye")
    await whole.nodes["B"].facility.settle()
    await whole.take("put_out", "A", "B")
    assert bool(faults := await whole.judge()) == is_planted, faults


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", range(8))
async def test_the_whole_judge(whole, seed):
    whole.dice.seed(seed)
    await whole.begin("ABCD")
    await whole.wander(18)
    assert await whole.judge() == [], whole.log
