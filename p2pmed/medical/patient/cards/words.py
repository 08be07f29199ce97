"""Answers about cards as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import columns, field_lines, who
from p2pmed.sentences import say, say_check, say_stop


def listed(answer: Mapping[str, Any]) -> list[str]:
    """A line for each card."""
    rows = [
        (
            row["card"][:12],
            row.get("number") or row.get("patient", "")[:12],
            say("family") if row.get("family") else "",
            say("revoked") if row["revoked"] else say("good"),
        )
        for row in answer["cards"]
    ]
    return columns(rows, empty=say("no card is known here"))


def scanned(answer: Mapping[str, Any]) -> list[str]:
    """Whether a card may be used, and what it says, field by field."""
    told = {**answer, "issuer": who(answer["issuer"])}
    if answer["kind"] == "emergency":
        told["day"] = told.pop("date")
        told["patient"] = say("whose it is stands on the card, not in the code: compare the name")
        return field_lines(told)
    if told.pop("elsewhere", False):
        head = say_check(
            "This card CANNOT BE CHECKED here: this device holds only its own place's records. "
            "With the card, the county's hospital can open the record to this clinic"
        )
    elif answer["revoked"]:
        head = say_stop("This card was withdrawn: DO NOT accept it")
    elif not answer["good"]:
        head = say_stop("DO NOT accept this card: nobody here knows who made it, or for whom")
    else:
        head = say("This card is good")
    return [head, *field_lines(told)]


def asked(answer: Mapping[str, Any]) -> list[str]:
    """A line for each request."""
    rows = [(row["request"][:12], row["patient"][:12]) for row in answer["requests"]]
    return columns(rows, empty=say("nobody asks for a share"))
