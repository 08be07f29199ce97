"""Answers about quality as lines for people."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines
from p2pmed.sentences import join_sentences, say


def share(score: Mapping[str, Any]) -> str:
    """``44 / 80 = 55 %``."""
    if score["denominator"] is None:
        return "?"
    counts = f"{score['numerator']} / {score['denominator']}"
    return counts if score["percent"] is None else f"{counts} = {score['percent']:g}\u00a0%"


def remark(score: Mapping[str, Any]) -> str:
    """What to know of a score; empty if nothing."""
    if (score["numerator"] or 0) < 0:
        return say("other children counted")
    return say("misses the target") if score["misses_target"] else ""


def thresholds(answer: Mapping[str, Any]) -> list[str]:
    """The targets and the deadline of weekly reports, each with its standing."""
    lines = [
        (say("{0}: target {1} %", say(each["title"]), each["target"]), each["target_confirmed"])
        for each in answer["indicators"]
        if each["target"] is not None and each["in_report"]
    ]
    days = say("A weekly report is in time for {0} days", answer["report_days"])
    lines.append((days, answer["report_days_confirmed"]))
    return [line if is_so else say("{0} (unconfirmed start value)", line) for line, is_so in lines]


def shown(answer: Mapping[str, Any]) -> list[str]:
    """Each indicator with its places, then waiting times."""
    rows: list[tuple[str, str, str, str]] = []
    for one in answer["indicators"]:
        title = join_sentences(" / ", (say(one[name]) for name in ("title", "of") if one[name]))
        rows.append((title, share(one["total"]), "", remark(one["total"])))
        for each in one["places"] if len(one["places"]) > 1 else ():
            peers = say("like places: {0} %", each["peers_percent"]) if each["peers"] else ""
            rows.append((f"  {each['place']}", share(each), peers, remark(each)))
    waits = [(e["place"], e["median"] or "?", e["ninetieth"] or "?") for e in answer["waiting"]]
    head = say("Waiting, in minutes"), say("Median"), say("90th percentile")
    tables = [*column_lines(rows, empty=""), *column_lines([head, *waits], empty="")]
    return [*map(say, answer["notes"]), *tables, *thresholds(answer)]


def bundle(answer: Mapping[str, Any]) -> list[str]:
    """The JSON itself."""
    return [json.dumps(answer["bundle"], ensure_ascii=False)]
