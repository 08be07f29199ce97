"""Answers about resources as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.supply.stale_figures import behind_lines
from p2pmed.sentences import say


def cautions(answer: Mapping[str, Any]) -> list[str]:
    """What the figures do not say."""
    days = say(
        "Short: under {0} days. A transfer fills up to {1} days.",
        answer["short_days"],
        answer["cover_days"],
    )
    unknown = ", ".join(answer["unknown"])
    return [
        *([say("No figures from: {0}", unknown)] if unknown else []),
        *behind_lines(answer),
        days,
        *([] if answer["confirmed"] else [say("start values: no authority has confirmed them")]),
    ]


def situation(answer: Mapping[str, Any]) -> list[str]:
    """The levels, then proposals, then transfers."""
    head = ("", "", say("Usable"), say("Reserved"), say("A day"), say("Days left"), "")
    levels = [
        (
            *(
                each["place"],
                read_stored_sentence(str(each["item"]), "stock"),
                each["usable"],
                each["reserved"],
            ),
            *("?" if each[name] is None else each[name] for name in ("daily_use", "days_left")),
            say("Count again") if each["old"] else each["counted"],
        )
        for each in answer["at_hand"]
    ]
    lines = column_lines([head, *levels] if levels else [], empty=say("nothing"))
    for each in answer["proposals"]:
        goods = each["item"], say(each["amount"])
        lines.append(
            say("proposed: {0}, {1}, from {2} to {3}", *goods, each["source"], each["target"])
            if each["source"]
            else say("nobody can spare: {0}, {1}, for {2}", *goods, each["target"])
        )
    rows = [
        (
            each["id"][:8],
            each["item"],
            f"{each['source']} > {each['target']}",
            progress(each),
            each["cancelled"],
        )
        for each in answer["transfers"]
    ]
    return [*lines, *(column_lines(rows, empty="") if rows else []), *cautions(answer)]


def progress(transfer: Mapping[str, Any]) -> str:
    """How far a transfer has come."""
    numbers = (transfer[name] for name in ("to_send", "on_its_way", "received"))
    return say("{0} to send, {1} on the way, {2} received", *numbers)
