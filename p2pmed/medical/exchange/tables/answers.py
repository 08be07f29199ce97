"""What ``node.tables`` answers, and the same as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, local_iso_time
from p2pmed.functions.importing.choices import Choice, SkippedLine, Summary
from p2pmed.functions.notes import NotedAnswer
from p2pmed.sentences import say, say_as
from p2pmed.values import Moment, Redacted


class TablePreview(NotedAnswer, Redacted, kw_only=True):
    """What loading a file would do."""

    top: tuple[tuple[str, ...], ...]
    """The head and the first lines, each after its number."""
    layout: str
    """The layout in which the file was read."""
    choices: tuple[Choice, ...]
    labels: dict[str, str]
    """What pages call the options, in English."""
    summary: Summary | None
    left_out: tuple[SkippedLine, ...]
    fault: str
    """What keeps it from being loaded, beside open choices."""
    ready: bool
    """Whether it can be loaded as it is."""
    absent: tuple[str, ...] = ()
    """Fields without a column; ``FIELD/all`` gives one a value for all lines."""
    results: Mapping[str, tuple[str, ...]] = {}
    """By the words of a product's lines, what each comes to, such as ``4 bags = 200 sachets``."""
    places: Mapping[str, tuple[str, ...]] = {}
    """Beside each of the ``results``, its line's number, lot and expiry."""
    encoding: str = ""
    """In which the file was read; empty for a workbook, and for text that came decoded."""
    read_as: str = ""
    """The encoding with some of the file's words, by which a person sees whether it is right."""


class TableLoad(NotedAnswer, Redacted, kw_only=True):
    """A file that was loaded on this device."""

    load: str
    """The load's id."""
    kind: str
    """The kind of table."""
    at: Moment
    """When it was loaded."""
    state: str
    """``loaded``, ``interrupted`` or ``taken-back``."""
    summary: Summary
    told: tuple[str, ...] = ()
    """What the load did, a sentence each."""
    answer: Mapping[str, Any] = {}
    """Of ``load``: what the function's own operation answers."""
    encoding: str = ""
    """Of ``load``: in which the file was read."""


class TableLoads(NotedAnswer, Redacted):
    """The newest first."""

    loads: tuple[TableLoad, ...]


def extent(summary: Mapping[str, Any]) -> str:
    """How many lines, and of which days."""
    days = f" ({summary['first']} – {summary['last']})" if summary["first"] else ""
    return say("lines read: {0}", summary["lines"]) + days


def previewed(answer: Mapping[str, Any]) -> list[str]:
    """The file, the choices, what is left out, the result, and last the questions."""
    made, summary = answer["choices"], answer["summary"]
    parts = (
        [answer["read_as"]],
        column_lines(answer["top"], empty=""),
        [answer["layout"], *(f"{e['key']}={e['answer']}" for e in made if e["answer"])],
        _results(answer),
        [say("left out: line {0}, {1}: {2}", *each.values()) for each in answer["left_out"]],
        [*column_lines(summary["rows"], empty=""), extent(summary), *summary["told"]]
        if summary
        else [],
        [
            f'{e["question"]}\n  --choose "{e["key"]}=…"  {", ".join(e["options"])}'
            for e in made
            if not e["answer"]
        ],
        [answer["fault"], say("Preview: nothing is saved yet")],
    )
    return [line for part in parts if any(part) for line in ("", *filter(None, part))][1:]


def _results(answer: Mapping[str, Any]) -> list[str]:
    results = answer.get("results", {}).items()
    return [say("{0}: {1}", words, each) for words, some in results for each in some]


def listed(answer: Mapping[str, Any]) -> list[str]:
    """Of one load, or of several."""
    rows = [
        (
            e["load"][:8],
            local_iso_time(e["at"]),
            say_as("table", str(e["kind"])) if "." in e["kind"] else e["kind"],
            e["summary"]["into"],
            e["state"],
            extent(e["summary"]),
        )
        for e in answer.get("loads", [answer])
    ]
    return [*answer.get("told", ()), *column_lines(rows, empty=say("no file was loaded here"))]
