"""Answers of EPCIS as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.columns import column_lines
from p2pmed.medical.exchange.epcis.answers import Seen
from p2pmed.sentences import join_sentences, say, say_count

LISTS: Final = ("epcList", "childEPCs", "inputEPCList", "outputEPCList")
QUANTITIES: Final = (
    "quantityList",
    "childQuantityList",
    "inputQuantityList",
    "outputQuantityList",
)
NAMED_MAX: Final = 3


def seen(event: Mapping[str, Any]) -> Seen:
    """An event in short."""
    about = [event["parentID"]] if "parentID" in event else []
    about += [each for name in LISTS for each in event.get(name, ())]
    about += [each["epcClass"] for name in QUANTITIES for each in event.get(name, ())]
    place = event.get("readPoint") or event.get("bizLocation") or {}
    return Seen(
        id=str(event["eventID"]),
        time=str(event["eventTime"]),
        step=str(event.get("bizStep") or event["type"]),
        about=tuple(map(str, about)),
        at=str(place.get("id", "")),
    )


def captured(answer: Mapping[str, Any]) -> list[str]:
    """How many events there are, and what came of their packs."""
    moved = answer["moved"]
    packs = {name: say_count(n, "pack") for name, n in moved.items() if name != "not_moved"}
    lines = {
        "taken_in": say("taken in: {0}", packs["taken_in"]),
        "shipped": say("shipped: {0}", packs["shipped"]),
        "received": say("received: {0}", packs["received"]),
        "taken_back": say("taken back: {0}", packs["taken_back"]),
        "destroyed": say("destroyed: {0}", packs["destroyed"]),
        "expected": say("expected: {0}", packs["expected"]),
    }
    return [
        say("{0} kept", say_count(answer["events"], "event")),
        *(line for name, line in lines.items() if moved[name]),
        *moved["not_moved"],
        *answer["refused"],
    ]


def expected(answer: Mapping[str, Any]) -> list[str]:
    """One line for each lot."""
    rows = [
        (each["gtin"], each["lot"], say_count(each["packs"], "pack")) for each in answer["lots"]
    ]
    return [*column_lines(rows, empty=say("no announced packs are outstanding"))]


def found(answer: Mapping[str, Any]) -> list[str]:
    """One line for each event."""
    lines = []
    for each in answer["events"]:
        about, more = each["about"][:NAMED_MAX], len(each["about"]) - NAMED_MAX
        result = join_sentences(", ", about) + (say(" and {0} more", more) if more > 0 else "")
        lines.append(say("{0}  {1}  {2}", each["time"], each["step"], result))
    if not lines:
        return [say("no event is like that")]
    return [*lines, *([say("and {0} more", answer["more"])] if answer["more"] else [])]
