"""Generate the benchmark tables of the manual and the README from one benchmark run.

A page has each table between ``<!-- bench: NAME -->`` and ``<!-- /bench -->``. A figure is the
median of its rounds, and a ratio the median of the pairs' ratios. What the run lacks is shown as
not measured.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from statistics import mean, median
from typing import Final, NamedTuple

import msgspec

from p2pmed.bench.goals import COUNTING, STORING, number
from p2pmed.bench.pairs import Later, Run, read_run
from p2pmed.bench.parts import PARTS, RESTART_SHARE
from p2pmed.bench.size import OF_TABLES
from p2pmed.bench.workload import ROWS, SATURATED
from p2pmed.errors import ConfigError

RESULTS: Final = Path("docs/reference/benchmarks.json")
PAGES: Final = (Path("docs/reference/benchmarks.md"), Path("README.md"))
"""In a checkout."""
IDLE_CORES: Final = 0.3
"""Other programs may use so much of a machine that counts as idle."""
MISSING: Final = "not measured"
_BLOCK: Final = re.compile(r"(<!-- bench: ([\w ]+) -->\n).*?(<!-- /bench -->)", re.DOTALL)


class Row(NamedTuple):
    """One row of a benchmark table: a measured figure with its label, unit and goal.

    The label may name the run's sizes in braces.
    """

    label: str
    part: str
    key: str
    unit: str
    bound: float | None = None
    """The goal for the figure itself."""
    times: float | None = None
    """The goal for its ratio to the other side's."""

    def is_met(self, value: float, goal: float) -> bool:
        """Whether ``value`` meets ``goal``: at least the goal for a rate, else at most."""
        return value >= goal if self.unit.endswith("/s") else value <= goal


TABLES: Final[Mapping[str, tuple[Row, ...]]] = {
    "machine": (
        Row("calls that count", "machine", "count", "/s", times=COUNTING),
        Row(
            "calls that store a row, under one of 6,000 keys",
            "machine",
            "store",
            "/s",
            times=STORING,
        ),
        Row("calls that then go through {keys} keys", "machine", "large", "/s", times=1),
        Row("processor time of all nodes for a call that stores", "machine", "time", "µs"),
        Row("written by all nodes for it", "machine", "written", "kB", bound=10),
        Row("longest wait of a call, in any round", "machine", "longest", "ms", bound=1_000),
        Row("elections under that load, in any round", "machine", "elections", "", bound=0),
        Row("wait of a lone call", "machine", "lone", "ms"),
        Row("processor time of all nodes for it", "machine", "lone time", "ms", bound=12),
        Row(
            f"calls that count, {SATURATED:,} in flight",
            "machine",
            "saturated count",
            "/s",
            times=1,
        ),
        Row("processor time of all nodes for each", "machine", "saturated count time", "µs"),
        Row(
            f"calls that store, {SATURATED:,} in flight",
            "machine",
            "saturated store",
            "/s",
            times=1,
        ),
        Row("processor time of all nodes for each", "machine", "saturated store time", "µs"),
    ),
    "live": (
        Row("processor time of all nodes, one message at a time", "live", "single", "µs", times=4),
        Row("the same for each of 1,000 in a row", "live", "burst", "µs", times=4),
    ),
    "maps": (
        Row("keys that were written together", "maps", "together", "/s", times=2),
        Row("keys that were written one by one", "maps", "singly", "/s", times=2),
        Row("size after 1,000 writes to each key, against one", "maps", "growth", "times", bound=2),
        Row("what stays of a write that had its own block", "maps", "left", "bytes"),
    ),
    "transactions": (
        Row("`submit()` until stored", "single", "submit", "ms"),
        Row("`submit()`, 64 in flight", "single", "submit_rate", "/s"),
        Row("final on 3 Raft nodes", "transactions", "rate", "/s", times=1),
        Row("processor time of all 3 for each", "transactions", "time", "µs", times=1),
        Row("wait of a lone one", "transactions", "lone", "ms", times=1),
        Row("PySyncObj on 3 nodes, changed to flush", "single", "flushing_peer", "/s"),
        Row("final on 4 BFT nodes", "single", "bft_rate", "/s"),
        Row("wait of a lone one there", "single", "bft_lone", "ms"),
        Row("longest wait after their leader is killed", "single", "bft_kill", "ms"),
        Row("a newcomer catches up with {stored}", "single", "catch_up", "/s"),
    ),
    "member": (
        Row(
            "Raft, 3 members, 1,000 in flight at the leader",
            "member",
            "leader time",
            "µs",
            times=0.45,
        ),
        Row("bytes on all links for each", "member", "leader bytes", "B"),
        Row("the same time, proposed at a follower", "member", "follower time", "µs"),
        Row("the same time, a block for each command", "member", "lone time", "µs"),
        Row("BFT, 4 members, 1,000 in flight", "member", "bft time", "µs"),
        Row("bytes on all their links for each", "member", "bft bytes", "B"),
    ),
    "reading": (
        Row("a repeated check of a medicine, 15 visits", "clicks", "short", "ms", times=1),
        Row("the same, 150 visits", "clicks", "long", "ms", times=1),
        Row("the first check, 500 records", "clicks", "first check", "ms", times=1),
        Row("the first page of that patient", "clicks", "first page", "ms", times=1),
        Row("search by whole name, {patients} patients", "clicks", "name", "ms", times=1),
        Row("search by family name", "clicks", "family", "ms", times=1),
        Row("preview of a glucose sensor's 2,000 lines, each", "clicks", "line", "ms", times=1),
        Row("`follow`, one chart of 300 records, each", "follow", "one chart", "ms", times=0.1),
        Row("`follow`, 60 charts of 5 records, each", "follow", "many charts", "ms", times=0.25),
        Row("resume `follow` behind 4,096 closed records", "resume", "time", "ms", bound=200),
    ),
    "visits": (
        Row("save a visit with one medicine", "visits", "save", "ms", times=0.75),
        Row("read a visit of a patient who has 4", "visits", "read short", "ms", times=1),
        Row("of one who has 40, against that", "visits", "read growth", "times", bound=1.3),
        Row("longest hold of the loop, up to the first visit", "visits", "hold", "ms", bound=100),
    ),
    "node": (
        Row("start without medicine", "start", "plain start", "ms"),
        Row("start with medicine", "start", "clinic start", "ms"),
        Row("idle memory without medicine", "start", "plain memory", "MB", times=1),
        Row("idle memory with medicine", "start", "clinic memory", "MB", bound=80, times=1),
        Row("restart of a machine with {rows} rows", "start", "restart", "s", times=1),
        Row("the README's program", "program", "time", "s", times=0.6),
        Row("its time asleep on timers", "program", "asleep", "s", bound=2),
        Row("its runs of Argon2", "program", "stretchings", "", bound=6),
    ),
    "county": (
        Row(
            "intake of {villages} drives of {each}, until anchored",
            "single",
            "intake",
            "/s",
            bound=2_000,
        ),
        Row("written for each transaction", "single", "intake_written", "kB", bound=5),
    ),
    "headline": (
        Row("`submit()` until a record is safe on the disk", "single", "submit", "ms"),
        Row(
            "final transactions on four nodes that tolerate a faulty one",
            "single",
            "bft_rate",
            "/s",
        ),
        Row("calls of a counter on three Raft nodes, signed and flushed", "machine", "count", "/s"),
        Row("calls that store 500 bytes there", "machine", "store", "/s"),
    ),
}
WORST: Final = frozenset({"longest", "elections"})
"""Figures of which the highest round is shown."""


def filled(page: str, run: Run) -> str:
    """Return a documentation page with its benchmark tables regenerated from ``run``."""
    return _BLOCK.sub(lambda at: "\n".join((at[1], *_block(at[2], run), "", at[3])), page)


def run_to_write(checkout: Path | None, new: Run, names: Sequence[str], *, resume: bool) -> Run:
    """Load the saved run if it is resumed or has other parts; otherwise return the ``new`` run.

    Without ``resume`` its parts ``names`` are dropped, to be measured again.
    These may be of another version or number of calls; the page says so. Raises ``ConfigError``.
    """
    if checkout is None or not all((checkout / each).is_file() for each in PAGES):
        raise ConfigError(f"--write needs a folder with {PAGES[0]}")
    try:
        saved = read_run((checkout / RESULTS).read_text("utf-8"))
    except OSError, msgspec.DecodeError:
        if not resume:
            return new
        raise ConfigError(f"{checkout / RESULTS} has no run to resume") from None
    if not resume:
        for name in names:
            saved.parts.pop(name, None)
            saved.later.pop(name, None)
        if not saved.parts or PARTS.keys() <= set(names):
            return new
    _admit(saved, new, names, checkout / RESULTS)
    return saved


def _admit(saved: Run, new: Run, names: Sequence[str], file: Path) -> None:
    """Note that the parts ``names`` are measured as in ``new``. Raises ``ConfigError``."""
    first, now = Later(saved.version, saved.sizes["calls"]), Later(new.version, new.sizes["calls"])
    measured = [saved.later.get(name, first) for name in names if saved.parts.get(name)]
    if any(each != now for each in measured) or saved.sizes | {"calls": now.calls} != new.sizes:
        raise ConfigError(f"{file} is of another version, or has other sizes")
    if now != first:
        saved.later |= dict.fromkeys(names, now)


def write(checkout: Path, run: Run) -> None:
    """Save a benchmark run, and regenerate the tables in the documentation pages."""
    (checkout / RESULTS).write_text(run.to_text(), "utf-8")
    for page in (checkout / each for each in PAGES):
        page.write_text(filled(page.read_text("utf-8"), run), "utf-8")


def printed(run: Run) -> Iterator[str]:
    """Yield the lines of the benchmark tables, with each figure beside its baseline's."""
    yield from _about(run)
    for name, rows in TABLES.items():
        if name != "headline":
            yield from ("", *_compared(rows, run, name))


def _block(name: str, run: Run) -> Iterable[str]:
    if name == "run":
        return _about(run)
    if _peer_of(name):
        return _compared(TABLES[name], run, name)
    rows = TABLES[name]
    if name == "headline":
        where = f"on {run.conditions.cpus} cores" + (", in a trial run" if _is_trial(run) else "")
        measured = [row for row in rows if _value(row, run) is not None]
        return _table((where, ""), [(row.label, _figure(row, run)) for row in measured])
    cells = [(_label(row, run), _figure(row, run), _own_goal(row, run)) for row in rows]
    return _table(("figure", "measured", "goal")[: 2 + any(goal for *_, goal in cells)], cells)


def _peer_of(table: str) -> str:
    """The other library of a table that is named after a part that has one; else empty."""
    return PARTS[table].peer if table in PARTS and PARTS[table].beside == "peer" else ""


def _compared(rows: Iterable[Row], run: Run, name: str) -> list[str]:
    other = _peer_of(name) or "other version"
    cells = []
    for row in rows:
        pairs = [each for each in run.parts.get(row.part, ()) if each.other.get(row.key)]
        ratios = sorted(each.ours[row.key] / each.other[row.key] for each in pairs)
        ratio, goals = "", [_own_goal(row, run)]
        if ratios and row.key not in WORST:
            spread = f" ({ratios[0]:.2f} to {ratios[-1]:.2f})" if ratios[1:] else ""
            ratio_shown = round(median(ratios), 2)  # a goal is judged by what the reader sees
            ratio = f"{ratio_shown:.2f}{spread}"
            if row.times is not None:
                goal = "no worse" if row.times == 1 else f"{row.times:g} times"
                goals.append(_marked(goal, row.is_met(ratio_shown, row.times)))
        both = _figure(row, run), _figure(row, run, of_other=True)
        cells.append((_label(row, run), *both, ratio, "; ".join(filter(None, goals))))
    return _table(("figure", "p2pmed", other, "ratio", "goal"), cells)


def _value(row: Row, run: Run, *, of_other: bool = False) -> float | None:
    sides = (each.other if of_other else each.ours for each in run.parts.get(row.part, ()))
    values = [each[row.key] for each in sides if row.key in each]
    return None if not values else max(values) if row.key in WORST else median(values)


def _figure(row: Row, run: Run, *, of_other: bool = False) -> str:
    if (value := _value(row, run, of_other=of_other)) is None:
        return "" if of_other else MISSING
    return f"{number(value)} {row.unit}".strip()


def _own_goal(row: Row, run: Run) -> str:
    if row.bound is None or (value := _value(row, run)) is None:
        return ""
    return _marked(f"{number(row.bound)} {row.unit}".strip(), row.is_met(value, row.bound))


def _marked(goal: str, is_met: bool) -> str:
    return goal if is_met else f"**{goal}**"


def _label(row: Row, run: Run) -> str:
    calls = run.later[row.part].calls if row.part in run.later else run.sizes["calls"]
    sizes = run.sizes | {"rows": calls // RESTART_SHARE, "keys": min(calls, ROWS["large"])}
    return row.label.format(**{name: f"{size:,.0f}" for name, size in sizes.items()})


def _busy(run: Run) -> float:
    """Cores that other programs used, in the part that they disturbed most."""
    means = (mean(each.busy for each in pairs) for pairs in run.parts.values() if pairs)
    return max(means, default=0)


def _rounds(run: Run) -> list[int]:
    counts = (len(run.parts.get(name, ())) for name, part in PARTS.items() if part.beside)
    return [count for count in counts if count] or [0]  # a part without any is "not measured"


def _is_trial(run: Run) -> bool:
    """Whether the run is smaller than the method asks, or the machine was busy."""
    is_small = run.sizes["calls"] < OF_TABLES.calls or min(_rounds(run)) < OF_TABLES.pairs
    return is_small or _busy(run) > IDLE_CORES


def _about(run: Run) -> list[str]:
    at, least, most = run.conditions, min(_rounds(run)), max(_rounds(run))
    rounds = f"{least} to {most}" if least < most else most
    trial = "**This is a trial run: it was small, or the machine was busy. Do not rely on it.**"
    return [
        f"Version {run.version}, on {at.cpus} cores with {at.system}, {at.file_system}, "
        f"Python {at.python}, {at.loop} and SQLite {at.sqlite}.",
        f"Rounds: {rounds}. Calls of a machine for each rate: {run.sizes['calls']:,.0f}. "
        f"Other loads lasted {run.sizes['load_s']:g} s.",
        *(
            f"The part `{name}` is of a later run of version {each.version}"
            + (
                "."
                if each.calls == run.sizes["calls"]
                else f", with {each.calls:,.0f} calls instead."
            )
            for name, each in run.later.items()
        ),
        f"Other programs used up to {_busy(run):.1f} cores meanwhile.",
        *([trial] if _is_trial(run) else []),
    ]


def _table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> list[str]:
    lines = (f"| {' | '.join(row[: len(head)])} |".replace("  ", " ") for row in (head, *rows))
    return [next(lines), "|---" * len(head) + "|", *lines]
