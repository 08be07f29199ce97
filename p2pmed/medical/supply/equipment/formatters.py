"""Answers about equipment as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.sentences import join_sentences, say, say_code, say_stop


def registered(answer: Mapping[str, Any]) -> list[str]:
    """Its number, and whether to write that on it."""
    label = (
        [say("write this number on the device, because it has no label")] if answer["label"] else []
    )
    return [say("number {0}", answer["number"]), *label, *verdict_lines(answer)]


def noted(answer: Mapping[str, Any]) -> list[str]:
    """How it stands now."""
    return [*_device_lines(answer["device"]), *verdict_lines(answer)]


def shown(answer: Mapping[str, Any]) -> list[str]:
    """Whether it may be used, and its life."""
    rows = [
        (e["day"], say_code(e["event"]), e["place"], e["ward"], e["note"]) for e in answer["life"]
    ]
    return [
        *_device_lines(answer["device"]),
        "",
        *column_lines(rows, empty=say("nothing has been recorded about this device")),
    ]


def listed(answer: Mapping[str, Any]) -> list[str]:
    """Those first that need somebody."""
    rows = [
        (
            each["number"],
            each["name"],
            each["ward"] or each["place"],
            say_stop("DO NOT USE IT: {0}", say(each["why_not"]))
            if each["why_not"] and each["state"] == "in use"
            else say(each["state"]),
            say("{0} days", each["days"]) if each["why_not"] else "",
            say("check by {0}", each["due"]) if each["due"] else "",
        )
        for each in answer["devices"]
    ]
    result = [
        (answer["long_faulty"], say("out of use for too long")),
        (answer["overdue"], say("with a check overdue")),
        (answer["litres"], say("litres of refrigerator space that work today")),
    ]
    sums = [say("{0} {1}", number, what) for number, what in result if number]
    return [*column_lines(rows, empty=say("no devices are registered here")), *sums]


def _device_lines(device: Mapping[str, Any]) -> list[str]:
    where = join_sentences(" at ", filter(None, (device["ward"], device["place"])))
    lines = [say_stop("DO NOT USE IT: {0}", say(device["why_not"]))] if device["why_not"] else []
    lines.append(
        say(
            "{0}, number {1}: {2}, {3}",
            device["name"],
            device["number"],
            say(device["state"]),
            where,
        )
    )
    if device["claimed"]:
        lines.append(
            say(
                "this device is also registered at {0}: ask for a photo of its label "
                "there, and compare",
                device["claimed"],
            )
        )
    return lines
