"""``p2pmed bench``: how fast this machine is, and how much of it p2pmed uses."""

from __future__ import annotations

import argparse
import json
import sys
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Any

from p2pmed.cli.columns import columns
from p2pmed.cli.session import add_json_option, command, run_async
from p2pmed.errors import ConfigError
from p2pmed.extras import OptionalExtra
from p2pmed.limits import VALIDATORS_MAX, VILLAGES_MAX
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.bench.size import SuiteSize
    from p2pmed.bench.suite import Report

FULL_PATIENTS = 50_000
"""What the goals of the records bench speak of."""


def add(commands: Any) -> None:
    """Declare ``bench``."""
    parser = command(
        commands, "bench", run, "consensus --engine bft --nodes 4 --json", add_json_option
    )
    parser.add_argument(
        "names",
        nargs="*",
        metavar="NAME",
        help="crypto, codec, disk, import, submit, consensus, gossip, catch-up, bundle, open, "
        "idle, records, supply, start, fraud (default: these); claims, hl7, life, county, "
        "sync, written, sd-card, clicks, clinic, machine-life, catalogue; machine, beside "
        "PySyncObj and etcd with as many calls in flight; or `goals` alone, for the table of "
        "goals; or "
        "`tables`, for the manual's, followed by any of its parts: machine, live, single, start, "
        "member, follow, program, transactions, clicks",
    )
    parser.add_argument("--suite", choices=("quick", "full"), default="quick")
    parser.add_argument("--engine", choices=("bft", "raft"), help="of `consensus` and `machine`")
    parser.add_argument("--nodes", type=int, help="of `consensus`, `machine`, `gossip` and `idle`")
    parser.add_argument(
        "--entries", type=int, help="of `open`, `catch-up`, `bundle`; lone ones of `written`"
    )
    parser.add_argument(
        "--patients",
        type=int,
        help="of `records` (by name alone 50,000), `written`, `sd-card`, `clicks`, `clinic` "
        "and `sync`",
    )
    parser.add_argument(
        "--visits", type=int, help="of `written`, `sd-card` and `sync`; each patient's of `clinic`"
    )
    parser.add_argument(
        "--filled",
        help="of `records`: copy this folder of p2pmed.bench.big_home; "
        "of `clicks` and `clinic`: keep its patients there",
    )
    parser.add_argument(
        "--against",
        help="of `clicks`, `clinic`, `sync` and `tables`: a folder with another version's package",
    )
    parser.add_argument("--pairs", type=int, help="rounds of `clicks` (default 3) and `tables` (5)")
    parser.add_argument("--calls", type=int, help="of `tables`: for each rate of a state machine")
    parser.add_argument("--write", type=Path, help="of `tables`: update the pages of this checkout")
    parser.add_argument("--resume", action="store_true", help="go on with what `--write` has saved")
    parser.add_argument("--villages", type=int, help="of the intake of `county`")
    parser.add_argument("--each", type=int, help="transactions of each of these villages")
    parser.add_argument("--many", type=int, help="villages that `county` compares with 10, or 0")
    parser.add_argument("--postgres", action="store_true", help="`county` through PostgreSQL too")
    parser.add_argument("--history", type=int, help="of `county`: compare so many with ten times")
    parser.add_argument("--drive", action="store_true", help="of `county`: only a village's drive")
    parser.add_argument("--seconds", type=float, help="of each load")
    parser.add_argument("--in-flight", type=int, help="batches under way at each node (default 4)")
    parser.add_argument("--batch", type=int, help="transactions or calls in a batch (default 64)")
    parser.add_argument("--folder", type=Path, help="where the files lie: the disk to be measured")


def run(parsed: argparse.Namespace) -> int:
    """Measure this machine, and p2pmed beside its limits.

    Measure and print.
    """
    if parsed.names[:1] == ["tables"]:
        return _tables(parsed)
    from p2pmed.bench import goals
    from p2pmed.bench.size import OF_GOALS
    from p2pmed.bench.state_machine import missing_peers
    from p2pmed.bench.suite import SUITES, run_benches

    def report(name: str) -> None:
        if sys.stderr.isatty():
            print(f"measuring {name} ...", file=sys.stderr)

    is_goals = parsed.names == ["goals"]
    if "goals" in parsed.names and not is_goals:
        raise ConfigError("`goals` chooses its own benches: name no other beside it")
    if is_goals and not OptionalExtra.PAGES.is_installed:
        raise OptionalExtra.PAGES.missing()  # before anything is measured
    size = _chosen(parsed, OF_GOALS if is_goals else SUITES[parsed.suite])
    names = goals.NAMES if is_goals else parsed.names
    found = run_async(run_benches(names, size, folder=parsed.folder, report=report))
    rows = goals.goal_rows(chain(*found.results.values())) if is_goals else []
    if parsed.json:
        print(json.dumps(found.to_json() | ({"goals": rows} if rows else {}), ensure_ascii=False))
    else:
        _print(found)
        if "machine" in found.results:
            print("", *missing_peers(), sep="\n")
        if rows:
            print("", *goals.markdown(rows), sep="\n")
    return 0


def _tables(parsed: argparse.Namespace) -> int:
    """Measure what the manual shows, and print it; 1 if a part failed."""
    from p2pmed.bench import pairs, tables
    from p2pmed.bench.parts import PARTS
    from p2pmed.bench.size import OF_TABLES

    names, size, checkout = (
        parsed.names[1:] or list(PARTS),
        _chosen(parsed, OF_TABLES),
        parsed.write,
    )
    pairs.check_parts(names)
    found = pairs.new_run(size, parsed.folder)
    if checkout or parsed.resume:
        found = tables.run_to_write(checkout, found, names, resume=parsed.resume)

    def report(line: str) -> None:
        print(line, file=sys.stderr)
        if checkout and any(found.parts.values()):
            tables.write(checkout, found)

    failed = run_async(pairs.measure(found, names, size, parsed.folder, report))
    print(
        *([found.to_text().replace("\n", "")] if parsed.json else tables.printed(found)), sep="\n"
    )
    return int(bool(failed))


def _chosen(parsed: argparse.Namespace, size: SuiteSize) -> SuiteSize:
    """The suite's size with what was chosen by hand."""
    chosen: dict[str, Any] = {"patients": FULL_PATIENTS} if parsed.names == ["records"] else {}
    for name, of, low, high in (
        ("nodes", "nodes", 1, VALIDATORS_MAX),
        ("entries", "stored", 10, 10**7),
        ("patients", "patients", 10, 10**6),
        ("entries", "lone", 10, 10**7),
        ("patients", "residents", 10, 10**6),
        ("patients", "imported", 10, 10**6),
        ("patients", "clinic", 10, 10**6),
        ("visits", "visits", 1, 10_000),
        ("visits", "attendances", 1, 10_000),
        ("pairs", "pairs", 1, 100),
        ("calls", "calls", 10, 10**7),
        ("villages", "villages", 1, VILLAGES_MAX),
        ("each", "each", 1, 10**6),
        ("many", "many", 0, VILLAGES_MAX - 1),
        ("history", "history", 1_000, 10_000_000),
        ("seconds", "load_s", 0.1, 3_600),
        ("in_flight", "clients", 1, 1_024),
        ("batch", "batch", 1, 256),
    ):
        value = getattr(parsed, name)
        if value is not None and not low <= value <= high:
            raise ConfigError(
                say("--{0} {1} where {2} to {3} can be", name.replace("_", "-"), value, low, high)
            )
        chosen |= {} if value is None else {of: value}
    chosen |= {"filled": parsed.filled} if parsed.filled else {}
    chosen |= {"against": parsed.against} if parsed.against else {}
    chosen |= {"drive": True} if parsed.drive else {}
    if parsed.postgres or parsed.history:
        OptionalExtra.POSTGRES.require()
        from p2pmed.county.local_server import programs

        chosen["postgres"] = bool(programs())  # raises before anything is measured
    if parsed.nodes is not None:
        engines = (parsed.engine,) if parsed.engine else ("bft", "raft")
        chosen["meshes"] = tuple((engine, parsed.nodes) for engine in engines)
    elif parsed.engine is not None:
        chosen["meshes"] = tuple(mesh for mesh in size.meshes if mesh[0] == parsed.engine)
    return replace(size, **chosen)


def _print(found: Report) -> None:
    """A table for people."""
    from p2pmed.bench import clinic
    from p2pmed.bench.goals import number

    for name, value in found.conditions.to_json().items():
        print(f"{name.replace('_', ' '):<12} {value}")
    for name, results in found.results.items():
        if name == "clinic":
            print(f"\n{name}", *columns(clinic.table(results), right=(1, 2, 3, 4)), sep="\n")
            continue
        rows = [("figure", "value", "limit", "share", "the limit is", "goal")]
        rows += [
            (
                result.name,
                f"{number(result.value)} {result.unit}",
                "" if result.limit is None else number(result.limit),
                "" if result.ratio is None else f"{result.ratio:.2f}",
                result.limit_name,
                result.goal,
            )
            for result in results
        ]
        print(f"\n{name}", *columns(rows, right=(1, 2, 3)), sep="\n")
        for result in results:
            if result.details:
                reported = ", ".join(
                    f"{key.replace('_', ' ')} {value}" for key, value in result.details.items()
                )
                print(f"  {result.name}: {reported}")
