"""Answers about parcels as lines for people."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from p2pmed.functions.columns import minute_text, size_text
from p2pmed.sentences import say, say_check


def packed(answer: Mapping[str, Any]) -> list[str]:
    """Where the file is."""
    number, size = answer["number"], size_text(answer["size"])
    behind = say_check(
        "images and documents that did not fit in the file: {0}", answer["left_behind"]
    )
    return [
        say(
            "records file {0} for {1}; entries: {2}, {3}",
            number,
            answer["to"],
            answer["entries"],
            size,
        ),
        say("written: {0}", answer["file"]),
        *([behind] if answer["left_behind"] else []),
    ]


def taken(answer: Mapping[str, Any]) -> list[str]:
    """Each parcel, and why others were left."""
    return [line for each in answer["parcels"] for line in _taken(each)] + list(answer["left"])


def _taken(each: Mapping[str, Any]) -> Iterator[str]:
    yield say(
        "records file {0} from {1}; new entries: {2}",
        each["number"],
        each["sender"],
        each["entries_new"],
    )
    if each["no_room"]:
        yield _no_space(each["no_room"])
    if each.get("needs_answer"):
        yield say_check("INCOMPLETE: send a records file back; their next file will bring the rest")
    elif not each["whole"]:
        yield say_check(
            "INCOMPLETE: copy the file again, or send a records file back; their next "
            "file will bring the rest"
        )
    if not each["whole"]:
        yield from each["details"]


def _no_space(count: int) -> str:
    return say(
        "NO ROOM here for images and documents: {0}; raise store_mb, and take it again", count
    )


def roads(answer: Mapping[str, Any]) -> list[str]:
    """Place by place."""
    return [line for each in answer["places"] for line in _road(each)] or [
        say("No parcel is on its way.")
    ]


def _road(road: Mapping[str, Any]) -> Iterator[str]:
    place = road["place"]
    for each in road["out"]:
        made = minute_text(each["made_ms"])
        yield say(
            "to {0}: records file {1} of {2}; entries: {3}",
            place,
            each["number"],
            made,
            each["entries"],
        )
    if road["lacking"]:
        yield say("from {0}: entries that have not arrived: {1}", place, road["lacking"])
    if road["no_room_here"]:
        yield say("{0}: {1}", place, _no_space(road["no_room_here"]))
    if road["no_room_there"]:
        yield say("{0} had NO ROOM for images and documents: {1}", place, road["no_room_there"])
    if road["untold"]:
        yield say(
            "{0} needs a records file from us: patients who were erased, or whose "
            "access ended: {1}",
            place,
            road["untold"],
        )
    if road["awaits_answer"]:
        yield say("{0} is waiting for a records file from us", place)
