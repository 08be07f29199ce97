"""The demonstration's result, counted from the databases of its stopped nodes."""

import sys
from pathlib import Path
from typing import Any

from p2pmed.cli.demo.story import Story
from p2pmed.errors import P2pmedError, counted_noun, from_system, traceback_places
from p2pmed.sentences import error_sentence
from p2pmed.testing.census import Census, take_census


def describe_failure(story: Story, error: Exception) -> str:
    """Name the step that failed, its cause, and each node that has ended by itself."""
    deaths = [
        f"{actor.name} has ended, and its log says: {actor.last_output()}"
        for actor in story.actors.values()
        if actor.has_died()
    ]
    return _failed_step(story.step, [_cause_of(error), *deaths])


def _failed_step(step: str, causes: list[str]) -> str:
    return f'the step "{step}" failed: {"; ".join(causes)}'


def _cause_of(error: Exception) -> str:
    match error:
        case P2pmedError():
            return error_sentence(error)
        case TimeoutError():
            return "a node did not answer in time"
        case OSError():
            return error_sentence(from_system(error))
        case _:  # its own text might quote a record
            return f"a defect of p2pmed ({type(error).__name__} at {traceback_places(error)})"


async def count_all(
    story: Story, contradictions: list[dict[str, Any]], failure: str, *, kept: bool
) -> dict[str, Any]:
    """Build the report from the stopped nodes' logs and certificates.

    ``kept`` says whether the nodes' folders stay after the end.
    """
    homes = {name: story.folder / name for name in story.actors}
    census = await take_census(homes, story.network)
    county = census.homes.get("county")
    village_ledger = _ledger_of(story, "clinic-a")
    county_ledger = _ledger_of(story, "county")
    counts = {
        "processes": len(story.actors),
        "patients": max((home.patients for home in census.homes.values()), default=0),
        "records_submitted": len(census.records()),
        "records_stored": len(county.records) if county else 0,
        "records_final": census.ordered_by(village_ledger),
        "records_anchored": census.ordered_by(county_ledger),
        "lost": count_lost(story, census),
        "diverged": census.diverged + sum(len(home.faults) for home in census.homes.values()),
        "kills": story.kills,
        "discrepancies": len(contradictions),
        "mesh_height": census.height(village_ledger),
        "county_height": census.height(county_ledger),
    }
    failure = failure or judge_counts(counts)
    return {
        "ok": not failure,
        **counts,
        "contradictions": contradictions,
        "seconds": round(story.screen.seconds, 1),
        "discovery": story.discovery,
        "folder": str(story.folder) if kept else "",
        "failure": failure,
        "look_further": _next_command(story.folder, kept=kept),
    }


def judge_counts(counts: dict[str, int]) -> str:
    """Say what is wrong with the counts of a story that reached its end; empty if nothing is."""
    written = counts["records_submitted"]
    faults = {
        "lost": counts["lost"],
        "not on the county's disk": written - counts["records_stored"],
        "not anchored": written - counts["records_anchored"],
    }
    causes = [f"{counted_noun(n, 'record')} {fault}" for fault, n in faults.items() if n]
    if not written:
        causes.append("no record was written")
    if counts["diverged"]:
        causes.append("the nodes' ledgers disagree")
    return _failed_step("the records are counted", causes) if causes else ""


def count_lost(story: Story, census: Census) -> int:
    """Count the entries that a node acknowledged and its own database does not hold.

    A record that is safe at its clinic and has not reached the county is not lost.
    """
    lost = 0
    for actor in story.actors.values():
        logs = census.homes[actor.name].logs
        held = sum(count for log, count in logs.items() if log.author.hex() == actor.device)
        lost += max(0, story.acknowledged.get(actor.device, 0) - held)
    return lost


def _ledger_of(story: Story, name: str) -> bytes:
    """Give the id of the ledger that a node last named; empty if it never had one."""
    actor = story.actors.get(name)
    if actor is None:
        return b""
    return bytes.fromhex(actor.status.get("ledger") or "")


def _next_command(folder: Path, *, kept: bool) -> str:
    """Give the command for somebody who wants to see more."""
    if not kept:
        return f"{_program()} demo --folder p2pmed-demo   # keeps the homes"
    home = folder / "clinic-a"
    return f"{_program()} patient list --home {home} --passphrase-file {folder / 'passphrase'}"


def _program() -> str:
    """Give the name by which a shell starts this installation of p2pmed."""
    beside = Path(sys.executable).with_name("p2pmed")
    return str(beside) if beside.exists() else f"{sys.executable} -m p2pmed"
