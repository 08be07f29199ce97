"""The answers of ``node.monitoring`` as lines for people."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any, Final

from p2pmed.functions.table_files import left_out_lines
from p2pmed.medical.care.monitoring.thresholds import UNCONFIRMED
from p2pmed.sentences import join_sentences, say, say_as
from p2pmed.system.local_time import local_datetime

Answer = Mapping[str, Any]
URGENCY: Final = {"now": say("Now"), "today": say("Today"), "soon": say("Soon")}
MAY_NOT_FIT: Final = say("Some entries are hidden here, so this advice may not fit.")
UNCHECKED: Final = say("This advice was not checked against")
LISTED: Final = 30


def _line(*parts: object) -> str:
    return join_sentences("  ", filter(None, parts))


def _reading(each: Answer) -> str:
    doubt = say("not confirmed") if each["doubted"] else ""
    at = local_datetime(datetime.fromisoformat(each["at"])) if each.get("at") else None
    when = f"{at:%Y-%m-%d %H:%M}" if at else each["day"]
    given = (
        say("{0}: {1}", say("Reported time"), each["time_given"]) if each.get("time_given") else ""
    )
    return _line(
        each["record"][:8], when, say(each["label"]), each["text"], doubt, given, each.get("note")
    )


def _alarms(answer: Answer) -> Iterator[str]:
    for each in answer["alarms"]:
        yield _line(
            URGENCY[each["urgency"]], each["name"], each["phone"], _reading(each["reading"])
        )
        median = say("median {0}", each["median"]) if each["median"] else ""
        source = say("Source: {0}", say(each["source"])) if each["source"] else ""
        yield say("  {0}", _line(median, say(each["action"]), each["question"], source))
        if not each["median"] and each["more"]:
            yield say("  {0}", say("and {0} more", each["more"]))
        yield from (say("  {0}", _reading(e)) for e in each.get("notes", ()))


def _due(each: Answer) -> str:
    return _line(each["name"], each["phone"], say(each["label"]), say("due {0}", each["due"]))


def saved(answer: Answer) -> list[str]:
    """How many readings were saved, and the alarms."""
    counts = answer["saved"], answer["doubted"], answer["known"]
    result = say("readings saved: {0}; doubtful: {1}; already recorded: {2}", *counts)
    gone = answer.get("taken_back")
    why = (
        [say("readings skipped because they were corrected or withdrawn earlier: {0}", gone)]
        if gone
        else []
    )
    return [result, *why, *left_out_lines(answer), *_alarms(answer)]


def watchlist(answer: Answer) -> list[str]:
    """Alarms, then who is late."""
    lines = [*_alarms(answer), *map(_due, answer["late"])]
    if answer["unread"]:
        lines.append(
            say(
                "Records are still loading. For a few minutes, some patients may be missing from "
                "the lists."
            )
        )
    return [*(lines or [say("There are no alarms and no overdue readings.")]), UNCONFIRMED]


def alarmed(answer: Answer) -> list[str]:
    """Format the patients who have an alarm, each with its urgency."""
    lines = [_line(URGENCY[each["urgency"]], each["name"]) for each in answer["alarms"]]
    return [*lines, say("Tell a nurse about this alarm.")] if lines else [say("nobody")]


def advice(answer: Answer) -> list[str]:
    """Each line with its source."""
    lines = [
        say("{0}: {1} ({2})", say(each["topic"]), say(each["text"]), say(each["source"]))
        for each in answer["lines"]
    ]
    if answer.get("unchecked"):
        names = join_sentences(", ", (say_as("medicine", each) for each in answer["unchecked"]))
        lines.append(say("{0}: {1}", UNCHECKED, names))
    return [*lines, *([MAY_NOT_FIT] if answer["closed"] else []), UNCONFIRMED]


def monitored(answer: Answer) -> list[str]:
    """Alarms, plans, trends and the last readings."""
    trends = [
        _line(
            say(each["label"]),
            each["until"],
            say("median {0}", each["recent"]),
            say("before: {0}", each["before"]) if each["before"] else "",
        )
        for each in answer["trends"]
    ]
    readings, older = answer["readings"][:LISTED], len(answer["readings"]) - LISTED
    return [
        *_alarms(answer),
        *map(_due, answer["plans"]),
        *trends,
        *(map(_reading, readings) if readings else [say("No reading from home yet.")]),
        *([say("and {0} older ones", older)] if older > 0 else []),
        UNCONFIRMED,
    ]
