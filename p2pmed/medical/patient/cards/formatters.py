"""Answers about cards as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import TableLine, device_text, field_lines, line_for_each
from p2pmed.sentences import say, say_check, say_stop


@line_for_each("cards", empty=say("no card is known here"))
def listed(row: Mapping[str, Any]) -> TableLine:
    """A line for each card."""
    return (
        row["card"][:12],
        row.get("number") or row.get("patient", "")[:12],
        say("family") if row.get("family") else "",
        say("revoked") if row["revoked"] else say("good"),
    )


def scanned(answer: Mapping[str, Any]) -> list[str]:
    """Whether a card may be used, and what it says, field by field."""
    result = {**answer, "issuer": device_text(answer["issuer"])}
    if answer["kind"] == "emergency":
        result["day"] = result.pop("date")
        result["patient"] = say(
            "the owner's name is printed on the card but is not in its code: check the name "
            "yourself"
        )
        return field_lines(result)
    printed = {name: result[name] for name in ("kind", "patient", "card", "number")}
    if result.pop("erased", False):
        head = say_stop("This patient's record was erased: the card opens nothing")
        return [head, *field_lines(printed)]
    if result.pop("records_awaited", False) and not answer["revoked"]:
        why = say("this laptop replaces a lost one, whose records have not arrived yet")
        return [say_check("This card COULD NOT BE CHECKED: {0}", why), *field_lines(printed)]
    return [_judged(answer, is_unchecked=result.pop("elsewhere", False)), *field_lines(result)]


def _judged(answer: Mapping[str, Any], *, is_unchecked: bool) -> str:
    as_of = answer["as_of"]
    is_answered = as_of["source"] == "county" and as_of["recent"]
    if not (answer["known"] or answer["revoked"]) and (
        is_answered or (answer["trusted"] and not is_unchecked)
    ):
        head = say_check(
            "This card COULD NOT BE CHECKED: its clinic's records have not arrived yet"
        )
    elif is_unchecked and as_of["checked"]:
        head = say_check(
            "This card was valid at that time, but may have been reported lost since then"
        )
    elif is_unchecked:
        head = say_check(
            "This card COULD NOT BE CHECKED: it is from another place, and the county has not "
            "answered"
        )
    elif answer["revoked"]:
        head = say_stop("This card was withdrawn: DO NOT accept it")
    elif not answer["good"]:
        head = say_stop(
            "DO NOT accept this card: this computer cannot tell who made it, or for whom"
        )
    else:
        head = say("This card is valid")
    return head


@line_for_each("requests", empty=say("no request to replace a lost card"))
def request_lines(row: Mapping[str, Any]) -> TableLine:
    """A line for each request."""
    return (row["request"][:12], row["patient"][:12])
