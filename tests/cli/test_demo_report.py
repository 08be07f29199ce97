"""The demonstration says which step failed and why, and calls lost only what is lost."""

import asyncio
import errno
import json
from datetime import date, datetime
from unittest.mock import AsyncMock

import pytest

from p2pmed.cli.demo import day, script
from p2pmed.cli.demo.report import count_lost, describe_failure, judge_counts
from p2pmed.cli.demo.screen import Screen
from p2pmed.cli.demo.stage import Actor
from p2pmed.cli.demo.story import Story
from p2pmed.cli.demo.village import village_in
from p2pmed.errors import ConfigError
from p2pmed.ledger.transaction import LogKey
from p2pmed.testing.census import Census, HomeCount

DEVICE = bytes(range(32))
ALL_ARRIVED = {
    "records_submitted": 5,
    "records_stored": 5,
    "records_anchored": 5,
    "lost": 0,
    "diverged": 0,
}


@pytest.fixture
def story(tmp_path):
    story = Story(tmp_path, Screen(quiet=True), "passphrase")
    clinic = story.actors["clinic-a"] = Actor(tmp_path / "clinic-a", "passphrase")
    clinic.device = DEVICE.hex()
    return story


@pytest.mark.parametrize(
    ("error", "cause"),
    [
        (ConfigError("the visit is before the birth"), "the visit is before the birth"),
        (TimeoutError(), "in time"),
        (OSError(errno.ENOSPC, "No space"), "disk is full"),
        (KeyError("Wang"), "KeyError"),
    ],
)
async def test_a_failure_names_its_step_and_its_cause(story, error, cause):
    async with story.scene("drugs are made"):
        pass
    with pytest.raises(type(error)):
        async with story.scene("a treatment is claimed"):
            raise error
    failure = describe_failure(story, error)
    assert "a treatment is claimed" in failure
    assert cause in failure
    assert "Wang" not in failure


async def test_a_node_that_died_ends_the_wait_and_is_named(story, monkeypatch):
    clinic = story["clinic-a"]
    clinic.home.mkdir()
    (clinic.home / "node.log").write_text("the database is damaged")
    monkeypatch.setattr(clinic, "has_died", lambda: True)
    with pytest.raises(ConfigError) as raised:
        async with asyncio.timeout(5):
            await script.until(story, AsyncMock(return_value=False), "no mesh was formed")
    failure = describe_failure(story, raised.value)
    assert "clinic-a" in failure
    assert "the database is damaged" in failure


@pytest.mark.parametrize(("held", "lost"), [(7, 0), (9, 0), (4, 3)])
def test_only_what_was_acknowledged_and_is_gone_is_lost(story, held, lost):
    story.acknowledged[DEVICE.hex()] = 7
    logs = {LogKey(DEVICE, bytes(16)): held, LogKey(bytes(32), bytes(16)): 50}
    assert count_lost(story, Census({"clinic-a": HomeCount(logs=logs)})) == lost


def test_counts_that_agree_are_no_failure():
    assert judge_counts(ALL_ARRIVED) == ""


@pytest.mark.parametrize(
    "changed",
    [
        {"records_stored": 4},
        {"records_anchored": 4},
        {"diverged": 1},
        {"lost": 1},
        {"records_submitted": 0, "records_stored": 0, "records_anchored": 0},
    ],
)
def test_counts_that_disagree_fail_and_only_a_loss_is_called_one(changed):
    failure = judge_counts(ALL_ARRIVED | changed)
    assert failure
    assert ("lost" in failure) == ("lost" in changed)


@pytest.mark.parametrize("today", [date(2001, 1, 1), date(2028, 2, 29), date(2061, 12, 31)])
def test_the_made_up_visits_are_recent_on_any_day(tmp_path, monkeypatch, today):
    class Today(date):
        @classmethod
        def today(cls):
            return today

    monkeypatch.setattr(day, "date", Today)
    for file in day.write_day(tmp_path, 24, village_in("general")):
        patient, *others = (each["resource"] for each in json.loads(file.read_bytes())["entry"])
        starts = [each["period"]["start"] for each in others if "period" in each]
        visits = [datetime.fromisoformat(start).date() for start in starts]
        assert date.fromisoformat(patient["birthDate"]) < min(visits)
        assert all(0 < (today - visit).days < 31 for visit in visits)
