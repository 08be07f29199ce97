"""A referred patient is a patient like any other (``tests/harness/referred_judge.py``)."""

from __future__ import annotations

import pytest
from referred_judge import SCENARIOS, Stay, faults


@pytest.fixture
async def stays(opened_at, meet):
    """A hospital's own patient, and one who was referred to another hospital."""
    first = await opened_at("kyaukme", "hospital", "shan/kyaukme")
    other = await opened_at("lashio", "hospital", "shan/lashio")
    both = Stay(first, first, meet), Stay(other, await opened_at("mu"), meet)
    for each in both:
        await each.begin()
    return both


async def test_a_hospital_answers_about_a_referred_patient_as_about_its_own(stays):
    *alive, death = SCENARIOS
    assert await faults(*stays, alive) == []
    assert await faults(*stays, [death]) == []


@pytest.mark.lengthy
@pytest.mark.parametrize("scenario", SCENARIOS)
async def test_each_scenario_by_itself(stays, scenario):
    assert not (found := await faults(*stays, [scenario])), "\n".join(found)
