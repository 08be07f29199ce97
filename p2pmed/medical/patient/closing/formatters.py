"""Answers about closed and open entries as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.columns import TableLine, column_lines, line_for_each
from p2pmed.sentences import say, say_as, say_code

ONLY_HERE: Final = say(
    "Another facility wrote this entry. You can hide it from this clinic’s lists and "
    "printouts, but others who can read the record still see it."
)


def audience(answer: Mapping[str, Any]) -> list[str]:
    """A line for each text."""
    rows = [
        (
            say_as("entry", row["text"]),
            say("closed") if row["closed"] else say("open"),
            say("read by {0}", ", ".join(row["readers"])),
            "" if row["can_write"] else say("this computer needs the patient's card to save this"),
        )
        for row in answer["texts"]
    ]
    return column_lines(rows, empty=say("read by {0}", ", ".join(answer["open_to"])))


def refiled(answer: Mapping[str, Any]) -> list[str]:
    """Who reads the entry now."""
    copies, left = answer.get("copies"), answer.get("left_open")
    return [
        *([ONLY_HERE] if answer.get("only_here") else []),
        *([say("read by {0}", ", ".join(answer["readers"]))] if answer["readers"] else []),
        *(
            [say("Entries that repeat this information, and were changed too: {0}", copies)]
            if copies
            else []
        ),
        *(
            [say("Entries that repeat this information, and are still not confidential: {0}", left)]
            if left
            else []
        ),
        *_still_read(answer),
    ]


def still_pregnant(answer: Mapping[str, Any]) -> list[str]:
    """The entries that stay open after a closed end of a pregnancy."""
    lines = _still_read(answer)
    return (
        [say("These entries are not confidential, and still say that she is pregnant:"), *lines]
        if lines
        else []
    )


def _still_read(answer: Mapping[str, Any]) -> list[str]:
    return [
        say("{0} {1}: {2}", e["kind"], e["record"][:12], remedy(e["remedy"], e["place"]))
        for e in answer.get("still_read", ())
    ]


def remedy(code: str, place: str) -> str:
    """Who still reads an entry, and what to do about it."""
    if code == "ask":
        return say(
            "The entry is still not confidential. Only the facility that wrote it can change "
            "that: ask {0}.",
            place,
        )
    if code == "end":
        return say(
            "A letter or question repeats this entry, and its recipients can still read it. "
            "Close the referral or consultation when it is no longer needed."
        )
    if code == "card":
        return say(
            "The entry is still not confidential. Use the patient's card to make it confidential."
        )
    if code == "update":
        return say("The entry is still not confidential. Try again when every computer is updated.")
    return say(
        "The entry is confidential, but {0} can still read it. If it is still needed, cancel it "
        "and write it again without these words.",
        place or say("any pharmacy that scans the printed prescription"),
    )


@line_for_each(
    "entries", empty=say("no confidential information was found in the ordinary entries")
)
def exposed(row: Mapping[str, Any]) -> TableLine:
    """A line for each entry."""
    return (
        row["patient"][:12],
        row["record"][:12],
        row["kind"],
        say_code(row["category"]),
        say("closed") if row["closed"] else row["why_not"] or say("open"),
    )
