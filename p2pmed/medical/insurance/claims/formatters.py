"""Answers about insurance as lines for people, for a terminal and for a page."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, device_text, money_text, verdict_lines
from p2pmed.sentences import say, say_code, say_count


def named(answer: Mapping[str, Any]) -> list[str]:
    """A name to be said or sent."""
    return [answer["name"]]


def written(answer: Mapping[str, Any]) -> list[str]:
    """What became of a transaction, and what it comes to."""
    lines = [*verdict_lines(answer)]
    if "total" in answer:
        lines.append(say("claimed {0}", money_text(answer["total"], answer["currency"])))
    if "allowed" in answer:
        lines.append(say("allowed {0}", money_text(answer["allowed"], answer["currency"])))
    return [*lines, *(_lines(answer) if "lines" in answer else [])]


def _lines(answer: Mapping[str, Any]) -> list[str]:
    rows = [
        (
            row["item"],
            row["quantity"],
            money_text(row["amount"], answer["currency"]),
            say("allowed {0}", money_text(row["allowed"], answer["currency"])),
            say_code(row["reason"]),
        )
        for row in answer["lines"]
    ]
    return column_lines(rows, empty=say("no lines"))


def shown(answer: Mapping[str, Any]) -> list[str]:
    """One claim, or all there is."""
    return _claim(answer) if "claim" in answer else _all(answer)


def _claim(answer: Mapping[str, Any]) -> list[str]:
    state = (
        say("adjudicated")
        if answer["adjudicated"]
        else say("not settled yet; by the insurance rules, it would be:")
    )
    if answer["withdrawn"]:
        state = say("taken back")
    total = money_text(answer["total"], answer["currency"])
    head = say(
        "claim {0} by {1}, {2} in all: {3}",
        answer["claim"][:12],
        device_text(answer["by"]),
        total,
        state,
    )
    return [head, *_lines(answer)]


def _state(claim: Mapping[str, Any]) -> str:
    if claim["withdrawn"]:
        return say("taken back")
    if not claim["adjudicated"]:
        return say("open")
    return say("allowed {0}", money_text(claim["allowed"], claim["currency"]))


def _all(answer: Mapping[str, Any]) -> list[str]:
    products = [
        (
            say("product"),
            row["product"][:12],
            say("{0} v{1}", row["name"], row["version"]),
            say("approved") if row["approved"] else say("not approved"),
            say("ceiling {0}", money_text(row["ceiling"], row["currency"])),
        )
        for row in answer["products"]
    ]
    policies = [
        (
            say("policy"),
            row["policy"][:12],
            say("{0}", say_count(len(row["members"]), "person", "people")),
            say("{0} to {1}", row["start"], row["end"]),
            say("{0} left", money_text(row["remaining"], row["currency"])),
        )
        for row in answer["policies"]
    ]
    claims = [
        (
            say("claim"),
            row["claim"][:12],
            device_text(row["by"]),
            _state(row),
            say("{0} claimed", money_text(row["total"], row["currency"])),
        )
        for row in answer["claims"]
    ]
    return column_lines([*products, *policies, *claims], empty=say("no product, policy or claim"))
