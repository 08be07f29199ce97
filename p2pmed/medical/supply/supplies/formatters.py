"""Answers about gifts as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.sentences import join_sentences, say, say_as


def pledged(answer: Mapping[str, Any]) -> list[str]:
    """Its number, and what to ask before accepting it."""
    return [
        say("gift {0}", answer["gift"][:8]),
        *map(say, answer["findings"]),
        *verdict_lines(answer),
    ]


def decided(answer: Mapping[str, Any]) -> list[str]:
    """What was decided, and what speaks against it."""
    word = say("accepted") if answer["accepted"] else say("declined")
    return [
        say("{0}: {1}", answer["giver"], word),
        *map(say, answer["findings"]),
        *verdict_lines(answer),
    ]


def listed(answer: Mapping[str, Any]) -> list[str]:
    """Each gift with its items, and who asks for some of it."""
    lines = []
    for gift in answer["gifts"]:
        lines.append(say("{0}  {1}: {2}", gift["id"][:8], gift["giver"], say(gift["state"])))
        rows = [
            (
                say("  {0}", say_as("medicine", each["item"])),
                say("pledged {0}", each["pledged"]),
                say("received {0}", each["received"]),
                say("allocated {0}", each["allocated"]),
                say("in store {0}", each["in_store"]),
            )
            for each in gift["items"]
        ]
        lines += column_lines(rows, empty="")
        lines += [
            say(
                "  {0}: {1} asks for {2} of {3} for {4}",
                each["id"][:8],
                each["who"],
                each["quantity"],
                each["item"],
                each["to"],
            )
            for each in gift["asking"]
        ]
    return lines or [say("no donations are recorded here")]


def allocated(answer: Mapping[str, Any]) -> list[str]:
    """What may go where."""
    return [
        say("{0}: {1} for {2}", answer["item"], say(answer["quantity"]), answer["to"]),
        *verdict_lines(answer),
    ]


def followed(answer: Mapping[str, Any]) -> list[str]:
    """A report for the giver."""
    rows = [(say("in store"), *_at(each)) for each in answer["in_store"]]
    rows += [(say("used"), *_at(each)) for each in answer["used"]]
    rows += [(say("expired"), "", "", answer["expired"]), (say("lost"), "", "", answer["lost"])]
    first = say(
        "{0}, given by {1}: {2} received", answer["item"], answer["giver"], answer["received"]
    )
    return [first, *column_lines(rows, empty="")]


def _at(each: Mapping[str, Any]) -> tuple[str, str, str]:
    where = join_sentences(" at ", filter(None, (each["ward"], each["place"]))) or say(
        "several places"
    )
    return where, say("week of {0}", each["week"]) if each["week"] else "", each["quantity"]
