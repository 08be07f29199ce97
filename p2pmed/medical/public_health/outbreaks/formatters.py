"""The answers of ``node.outbreaks`` as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeAlias

from p2pmed.functions.columns import column_lines
from p2pmed.medical.oversight.reports import uncounted_lines
from p2pmed.sentences import say, say_check, say_code, say_instead

ResultJson: TypeAlias = Mapping[str, Any]


def cautions(answer: ResultJson) -> list[str]:
    """What to know before the absence of a signal is believed."""
    lines = uncounted_lines(answer["not_counted"])
    lines += [
        say_check(
            "CAREFUL: not judged, earlier weeks are unknown: {0}, {1}", e["label"], e["village"]
        )
        for e in answer["signals"]
        if not e["level"]
    ]
    lines += [
        say_check("CAREFUL: fewer cases are counted now than the alert says: {0}, {1}", *about)
        for about in ((each["label"], each["village"]) for each in answer["overstated"])
    ]
    if answer["is_shipped"]:
        lines.append(say("These thresholds are unconfirmed: no clinician has checked them."))
    return lines


def alerts(answer: ResultJson) -> list[str]:
    """A line for each alert, and for each signal that nobody has raised."""
    rows = [
        [each["id"][:8], *_about(each), each["standing"], _step(each)] for each in answer["alerts"]
    ]
    rows += [
        ["-", *_about(e), say_code(e["rule"]), say(e["source"])]
        for e in answer["signals"]
        if e["level"]
    ]
    proposed = [
        say_check("CAREFUL: {0}, {1}: cases that are only proposed: {2}", *about)
        for about in ((e["label"], e["village"], e.get("proposed")) for e in answer["signals"])
        if about[2]
    ]
    return [*column_lines(rows, empty=say("No alert is open.")), *proposed, *cautions(answer)]


def _about(each: ResultJson) -> list[str]:
    numbers = f"{each['cases']}" + (f" †{each['deaths']}" if each["deaths"] else "")
    return [
        each["level"],
        say_instead(each["illness"], each.get("label") or each["illness"]),
        each["village"],
        each["week"],
        numbers,
    ]


def _step(alert: ResultJson) -> str:
    steps = (name for name in ("investigated", "verified", "raised") if alert[name])
    return say("closed: {0}", say_code(alert["outcome"])) if alert["closed"] else say(next(steps))


def number(tally: ResultJson) -> str:
    """``?`` is silence, and ``3+`` a number to which somebody may still add."""
    if tally["cases"] is None:
        return "?"
    return f"{tally['cases']}{'' if tally['is_whole'] else '+'}"


def course(answer: ResultJson) -> list[str]:
    """The villages side by side, and the curve as bars."""
    villages = answer["villages"]
    rows = [["", *(week["day"][5:] for week in each["weeks"])] for each in villages[:1]]
    rows += [[each["village"], *map(number, each["weeks"])] for each in villages]
    bars = [[e["day"], number(e), "#" * min(e["cases"] or 0, 60)] for e in answer["curve"]]
    tables = *column_lines(rows, empty=""), "", *column_lines(bars, empty="")
    return [answer["label"], *tables, *uncounted_lines(answer["not_counted"])]


def gaps(answer: ResultJson) -> list[str]:
    """What a line list lacks."""
    secret = say_check(
        "CAREFUL: not counted, cases in closed parts of records: {0}", answer["secret"]
    )
    return [*uncounted_lines(answer["not_counted"]), *([secret] if answer["secret"] else [])]


def line_list(answer: ResultJson) -> list[str]:
    """A line for each case."""
    head = ["case", "onset", "name", "village", "months", "sex", "died", "contacts"]
    lines = (each | {"died": "†?"} if each["no_cause"] else each for each in answer["lines"])
    rows = [
        [*(_cell(each[name]) for name in head), say("proposed") if each.get("is_proposed") else ""]
        for each in lines
    ]
    return [*column_lines([[*map(say, head), ""], *rows], empty=""), *gaps(answer)]


def _cell(value: Any) -> Any:
    return ("†" if value else "") if isinstance(value, bool) else "?" if value is None else value
