"""Answers about versions as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.sentences import say


def versions(answer: Mapping[str, Any]) -> list[str]:
    """This device, what it could take, and the others."""
    lines = [say("this device runs {0}", answer["version"])]
    lines += [
        say(
            "{0} is offered by {1} ({2} MB at most): `p2pmed update take`",
            each["version"],
            each["by"],
            f"{each['bytes'] / 1000000.0:.0f}",
        )
        for each in answer["offers"]
    ] or [say("nobody offers a newer version")]
    if answer["updating"]:
        lines.append(say("{0} is being updated now", answer["updating"]))
    rows = [
        (
            say("  {0}", each["short"]),
            each["name"],
            each["version"] or say("unknown"),
            say("here") if each["here"] else say("not connected now"),
        )
        for each in answer["devices"]
    ]
    return [*lines, *column_lines(rows, empty=say("no other device is known here"))]


def offered(answer: Mapping[str, Any]) -> list[str]:
    """The receipt of an offer, and what it means."""
    done = say("version {0} is offered to the other computers", answer["version"])
    return [*verdict_lines(answer), done]
