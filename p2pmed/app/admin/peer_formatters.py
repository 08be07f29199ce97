"""Answers about other nodes as lines for people."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any, Final

from p2pmed.functions.columns import column_lines, size_text
from p2pmed.sentences import join_sentences, say

TRYING_MAX: Final = 8
"""Addresses dialled in vain that a person is shown."""


def peers(answer: Mapping[str, Any]) -> list[str]:
    """A line for each peer, what is wrong, and how others are found; or an invitation."""
    if "text" in answer:
        return _invitation(str(answer["text"]))
    from p2pmed.discovery.diagnosis import last_try

    rows = [
        (
            name,
            join_sentences("/", row["roles"]),
            say("for {0}", _span(row["up_s"])),
            say("no answer lately") if row["suspect"] else say("{0} ms", row["rtt_ms"] or 0),
            _sync_text(row),
            say("{0}/s", size_text(row["sent_per_s"] + row["received_per_s"])),
            row["found_by"],
            row["address"],
        )
        for name, row in zip(names_of(answer["peers"]), answer["peers"], strict=True)
    ]
    trying = [
        say("  {0}: {1}", row["address"], last_try(row["why"], row.get("cause", "")))
        for row in answer["trying"][-TRYING_MAX:]
    ]
    return [
        *column_lines(rows, empty=say("nobody is connected; `p2pmed doctor` looks for the reason")),
        *([say("fetching: {0}", answer["catching_up"])] if answer["catching_up"] else []),
        *([say("dialled in vain:"), *trying] if trying else []),
        *(say("alarm: {0}", alarm_text(row)) for row in answer["alarms"]),
        say("discovery: {0}", say(answer["discovery"])),
    ]


def _invitation(text: str) -> list[str]:
    from io import StringIO

    import segno

    drawn = StringIO()
    segno.make_qr(text, error="m").terminal(drawn, compact=True)
    return [
        *drawn.getvalue().splitlines(),
        text,
        say("at the other node: p2pmed dial, and this text"),
    ]


def names_of(rows: Sequence[Mapping[str, Any]]) -> list[str]:
    """What people call these peers; two of one name have their short numbers behind it."""
    count = Counter(row["name"] for row in rows)
    return [
        row["name"]
        if row["name"] and count[row["name"]] == 1
        else f"{row['name'] or ''} {row['short']}".lstrip()
        for row in rows
    ]


def alarm_text(row: Mapping[str, Any]) -> str:
    """What is wrong, and when that was last seen."""
    return say("{0} ({1} min ago)", row["text"], row["ms_ago"] // 60000)


def _sync_text(row: Mapping[str, Any]) -> str:
    """How far a peer and this node are from holding the same."""
    if row["in_step"]:
        return say("equal")
    apart = ((row["missing"], say("to fetch")), (row["lacks"], say("it lacks")))
    return join_sentences(
        ", ", (say("{0} {1}", f"{count:,}", words) for count, words in apart if count)
    ) or say("catching up")


def _span(seconds: int) -> str:
    """A time span in its largest unit: ``3 h``."""
    for size, unit in ((86_400, "d"), (3_600, "h"), (60, "min")):
        if seconds >= size:
            return say("{0} {1}", seconds // size, unit)
    return say("{0} s", seconds)


def dialled(answer: Mapping[str, Any]) -> list[str]:
    """Addresses that are dialled from now on, or no longer."""
    if "forgotten" in answer:
        return [say("no longer dialled: {0}", join_sentences(", ", answer["forgotten"]))]
    return [say("dialled from now on: {0}", join_sentences(", ", answer["addresses"]))]


def figures(answer: Mapping[str, Any]) -> list[str]:
    """As a scraper reads them."""
    return [str(answer["text"]).rstrip()]
