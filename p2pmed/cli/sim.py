"""``p2pmed sim``: many seeds in virtual time, every promise checked at every step.

A scenario is a row of ``testing/scenarios.py``. The resume file holds the counts of each scenario
under its name, and the next seed: they accumulate over time.
"""

from __future__ import annotations

import argparse
import gc
import json
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.cli.session import add_flag, add_json_option, command
from p2pmed.errors import ConfigError, counted_noun, traceback_places
from p2pmed.sentences import say
from p2pmed.testing.scenarios import SCENARIOS, defects, play_of, scenario_of_defect

if TYPE_CHECKING:
    from p2pmed.testing.scenario import SeedOptions, SeedReport

OneSeed: TypeAlias = "Callable[[int], SeedReport]"

SEEDS_MAX: Final = 10_000_000
JOBS_MAX: Final = 64
NODES_MAX: Final = 10_000
SEEDS_DEFAULT: Final = 20
KEEP_EVERY: Final = 20
"""Seeds after which the resume file is written, so that little is lost."""
ALL: Final = "all"
GARBAGE_AFTER: Final = 100_000
"""Objects between two collections: a simulated world is one big heap that stays."""
COUNTED: Final = ("played", "seeds", "virtual_s", "away_s", "events", "commits", "acknowledged")


def add(commands: Any) -> None:
    """Declare ``sim``."""
    parser = command(
        commands, "sim", _run, "--scenario village --seeds 100 --jobs 2", add_json_option
    )
    parser.add_argument("--scenario", choices=tuple(SCENARIOS), default="village")
    parser.add_argument("--seeds", type=int, help="how many (default 20)")
    parser.add_argument("--first", type=int, default=0, help="the first seed (default 0)")
    parser.add_argument(
        "--nodes", type=int, default=0, help="of one network, with `gossip` or `supply`"
    )
    parser.add_argument(
        "--churn", type=int, default=0, metavar="MINUTES", help="let its nodes come and go so long"
    )
    parser.add_argument("--jobs", type=int, default=1, help="processes at once")
    parser.add_argument("--resume", type=Path, help="file in which counts accumulate")
    parser.add_argument(
        "--planted",
        nargs="?",
        const=ALL,
        metavar="NAME",
        help="switch a defect on, or all in turn if none is named; each must be found",
    )
    add_flag(parser, "--once", "with --planted: stop at the first seed that finds it")
    add_flag(parser, "--shrink", "write a failing seed as a short story, in a file")
    parser.add_argument("--replay", type=Path, metavar="FILE", help="play such a file instead")


def _run(parsed: argparse.Namespace) -> int:
    """Simulate nodes under crashes, cuts and faulty validators, by seed."""
    seeds = SEEDS_DEFAULT if parsed.seeds is None else parsed.seeds
    if not 0 < seeds <= SEEDS_MAX or not 0 < parsed.jobs <= JOBS_MAX or parsed.first < 0:
        raise ConfigError(
            "seeds, jobs and the first seed are positive numbers",
            hint=say("at most {0} seeds, and {1} jobs", SEEDS_MAX, JOBS_MAX),
        )
    sized = parsed.nodes or parsed.churn
    chosen = parsed.scenario == "gossip" or (parsed.scenario == "supply" and not parsed.churn)
    if sized and not (chosen and 2 <= parsed.nodes <= NODES_MAX):
        raise ConfigError(
            say("--nodes is 2 to {0}, and goes with --scenario gossip or supply alone", NODES_MAX),
            hint="--churn needs --nodes, and --scenario gossip",
        )
    if parsed.replay is not None:
        return _replay(parsed)
    if parsed.planted:
        return _planted(parsed)
    return _many(parsed, seeds)


# --- many seeds -----------------------------------------------------------------------------


def _many(parsed: argparse.Namespace, seeds: int) -> int:
    from p2pmed.testing.scenario import SeedOptions

    everything = _read(parsed.resume)
    total = everything.setdefault(parsed.scenario, _empty(parsed.first))
    first = total["next"]
    before, began = total["seconds"], time.monotonic()
    options = SeedOptions(nodes=parsed.nodes, churn_min=parsed.churn)
    play = partial(_play, parsed.scenario, options, parsed.shrink)
    for report in _reports(play, range(first, first + seeds), parsed.jobs):
        _add(total, report)
        total["seconds"] = round(before + time.monotonic() - began, 1)
        if report.violations and not parsed.json:
            print(
                f"seed {report.seed}: {counted_noun(len(report.violations), 'violation')}",
                flush=True,
            )
        if total["played"] % KEEP_EVERY == 0:
            _keep(parsed.resume, everything)
    _keep(parsed.resume, everything)
    _print_total(parsed, total)
    return 1 if total["violations"] else 0


def _empty(first: int) -> dict[str, Any]:
    counts: dict[str, Any] = dict.fromkeys(COUNTED, 0)
    return {"next": first, **counts, "faults": {}, "notes": {}, "violations": [], "seconds": 0.0}


def _read(resume: Path | None) -> dict[str, dict[str, Any]]:
    """Counts so far, by scenario: none, or those of earlier runs."""
    if resume is None or not resume.exists():
        return {}
    problem = ConfigError(
        say("{0} does not hold counts of an earlier run", resume), hint="name another file"
    )
    try:
        found = json.loads(resume.read_text(encoding="utf-8"))
    except ValueError:
        raise problem from None
    if not isinstance(found, dict) or not all(
        isinstance(total, dict) and {*total, "notes"} == set(_empty(0)) for total in found.values()
    ):
        raise problem
    for total in found.values():
        total.setdefault("notes", {})  # written before there were notes
    return found


def _keep(resume: Path | None, everything: dict[str, dict[str, Any]]) -> None:
    if resume is not None:
        from p2pmed.storage.files import replace_file

        replace_file(resume, json.dumps(everything, indent=1).encode() + b"\n")


def _reports(play: OneSeed, seeds: Sequence[int], jobs: int) -> Iterator[SeedReport]:
    """Reports in the order of the seeds."""
    if jobs == 1:
        yield from map(play, seeds)
        return
    from concurrent.futures import ProcessPoolExecutor

    with ProcessPoolExecutor(jobs) as pool:
        yield from pool.map(play, seeds, chunksize=1)


def _play(scenario: str, options: SeedOptions, shrinks: bool, seed: int) -> SeedReport:
    """One seed, in whichever process; ``shrinks`` writes a failing one as a short story."""
    gc.set_threshold(GARBAGE_AFTER)
    from p2pmed.testing.seed_shrinker import shrink, write_story

    play = play_of(scenario)
    try:
        report = play(seed, options)
    except Exception as error:  # the simulator's own: it shall not end a night of seeds
        return _failed(scenario, seed, error)
    if report.violations and shrinks:
        name = options.planted.replace(" ", "-") or f"{scenario}-{seed}"
        write_story(Path(f"{name}.json"), shrink(play, report, options))
    return report


def _failed(scenario: str, seed: int, error: Exception) -> SeedReport:
    """A seed that could not be played to its end proves nothing, and names what is to be mended."""
    from p2pmed.testing.scenario import SeedReport

    return SeedReport(
        scenario=scenario,
        seed=seed,
        virtual_ms=0,
        steps=0,
        faults={},
        commits=0,
        violations=(
            f"at 0 ms: simulator: {type(error).__name__} {error} at {traceback_places(error)}",
        ),
        digest="",
    )


def _add(total: dict[str, Any], report: SeedReport) -> None:
    total["next"] = report.seed + 1
    total["played"] += 1
    total["seeds"] += report.counts or bool(report.violations)
    total["virtual_s"] += report.virtual_ms // 1_000
    total["away_s"] += report.away_ms // 1_000  # nothing happens then: no part of the ratio
    total["events"] += report.steps
    total["commits"] += report.commits
    total["acknowledged"] += report.acknowledged
    total["faults"] = dict(sorted((Counter(total["faults"]) + Counter(report.faults)).items()))
    for name, value in report.notes.items():
        total["notes"][name] = max(value, total["notes"].get(name, value))
    total["violations"] += [f"seed {report.seed}: {text}" for text in report.violations]


def _print_total(parsed: argparse.Namespace, total: dict[str, Any]) -> None:
    seeds, seconds = total["seeds"], max(total["seconds"], 0.001)
    bound = None if total["violations"] or not seeds else round(3 / seeds, 6)
    answer = {
        "ok": not total["violations"],
        "scenario": parsed.scenario,
        **total,
        "times_real": round(total["virtual_s"] / seconds, 1),
        "undetected_at_most": bound,
    }
    if parsed.json:
        print(json.dumps(answer))
        return
    for violation in total["violations"]:
        print(violation)
    print(
        f"{counted_noun(seeds, 'seed')} ({total['played'] - seeds} more had too few faults, blocks "
        "or seconds "
        f"to count), {total['virtual_s']} virtual seconds in {seconds} s "
        f"({answer['times_real']} times as fast as real), "
        f"{counted_noun(total['away_s'] // 86_400, 'day')} of "
        f"absence beside, {counted_noun(total['events'], 'event')}, "
        f"{counted_noun(total['commits'], 'block')}, "
        f"{counted_noun(total['acknowledged'], 'transaction')} acknowledged"
    )
    print("faults: " + ", ".join(f"{kind} {n}" for kind, n in total["faults"].items()))
    for name, value in total["notes"].items():
        print(f"{name}: at most {value}")
    if bound is None:
        print(f"{counted_noun(len(total['violations']), 'violation')}")
    else:
        few = "too few seeds to say how rare one is"
        result = f"the chance of one a seed is under {bound:.6f} (95 %)" if bound < 1 else few
        print(f"0 violations: {result}")


# --- a story ----------------------------------------------------------------------------------


def _replay(parsed: argparse.Namespace) -> int:
    """Play a file; the status is 0 if every promise held."""
    from p2pmed.testing.seed_shrinker import read_story

    story = read_story(parsed.replay)
    known = story.scenario in SCENARIOS and (
        not story.planted or story.planted in defects(story.scenario)
    )
    if not known:
        raise ConfigError(say("{0} names a scenario or a defect that is not there", parsed.replay))
    report = play_of(story.scenario)(story.seed, story.options)
    if parsed.json:
        print(json.dumps({"ok": report.passed, "violations": report.violations}))
    else:
        print("\n".join(report.violations) or "every promise held")
    return 0 if report.passed else 1


# --- planted defects ----------------------------------------------------------------------------


def _planted(parsed: argparse.Namespace) -> int:
    """Switch defects on; the status is 0 only if every one of them was found."""
    from p2pmed.testing.scenario import SeedOptions

    rows = []
    for scenario, name in _wanted(parsed):
        defect = defects(scenario)[name]
        options = SeedOptions(planted=name)
        seeds = range(parsed.first, parsed.first + (parsed.seeds or defect.found_within))
        play = partial(_play, scenario, options, False)
        reports = list((_first_find if parsed.once else _reports)(play, seeds, parsed.jobs))
        hits = [report.seed for report in reports if report.violations]
        if hits and parsed.shrink:
            _play(scenario, options, True, hits[0])
        rows.append(
            {
                "name": name,
                "scenario": scenario,
                "rule": defect.rule,
                "source": defect.source,
                "seeds": len(reports),
                "found_in": len(hits),
                "first": hits[0] if hits else None,
            }
        )
        if not parsed.json:
            _print_defect(rows[-1])
    found = sum(bool(row["found_in"]) for row in rows)
    if parsed.json:
        print(json.dumps({"ok": found == len(rows), "found": found, "defects": rows}))
    else:
        print(
            f"\n{found} of {counted_noun(len(rows), 'defect')} found "
            f"({100 * found / len(rows):.1f} %)"
        )
    return 0 if found == len(rows) else 1


def _first_find(play: OneSeed, seeds: Sequence[int], jobs: int) -> Iterator[SeedReport]:
    """Reports up to the first that found something, and those of the same moment."""
    for start in range(0, len(seeds), jobs):
        reports = list(_reports(play, seeds[start : start + jobs], jobs))
        yield from reports
        if any(report.violations for report in reports):
            return


def _wanted(parsed: argparse.Namespace) -> list[tuple[str, str]]:
    """Scenario and name of each defect that was asked for."""
    if parsed.planted == ALL:
        return [(scenario, name) for scenario in SCENARIOS for name in defects(scenario)]
    scenario = scenario_of_defect(parsed.planted)
    if scenario is None:
        names = ", ".join(name for scenario in SCENARIOS for name in defects(scenario))
        raise ConfigError(
            say("no planted defect is called {0}", repr(parsed.planted)),
            hint=say("there are {0}", names),
        )
    return [(scenario, parsed.planted)]


def _print_defect(row: dict[str, Any]) -> None:
    """A row of the table of planted defects."""
    first = "**not found**" if row["first"] is None else row["first"]
    cells = (row["name"], row["scenario"], row["rule"], row["source"], row["seeds"])
    print("| " + " | ".join(map(str, (*cells, row["found_in"], first))) + " |", flush=True)
