"""What ``node.service("province")`` answers, and how it reads in a terminal."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import zip_longest
from typing import Any, Final

from p2pmed.functions.columns import column_lines, minute_text
from p2pmed.sentences import join_sentences, say, say_check
from p2pmed.values import Value

__all__ = ["CountyHead", "Letter", "ProvinceStatus", "SpentTwice"]

SILENT_DAYS: Final = 2


class Letter(Value):
    """A file for the other end."""

    file: str


class CountyHead(Value, kw_only=True):
    """How far the province has a county's ledger."""

    name: str
    """The county's name."""
    place: str
    ledger: bytes
    height: int
    """The height of the newest block that the province has."""
    digest: bytes
    """That block's hash."""
    heard_ms: int
    """When the province last heard from the county."""
    forked: bool
    """Whether the county's ledger has forked."""
    device: bytes = b""
    """That reported last."""
    revoked: bool = False
    """Whether the county was revoked."""
    replaced: bool = False
    """A new ledger has reported for its place since."""
    silent_days: int = 0
    """At the province: whole days since its last report."""


class SpentTwice(Value, kw_only=True):
    """A discrepancy between two counties that is not decided, or is decided differently."""

    id: bytes
    reason: str
    """The discrepancy's code."""
    counties: tuple[str, ...]
    """The counties' names."""
    rulings: tuple[str, ...] = ()
    """Those of ``counties``, if they have decided it differently."""
    places: tuple[str, ...] = ()
    """Those of ``counties``, whose names may be the same."""


class ProvinceStatus(Value, kw_only=True):
    """The province as this device knows it."""

    province: str
    """The province's name."""
    counties: tuple[CountyHead, ...]
    spent_twice: tuple[SpentTwice, ...]
    unreported: int = 0
    """At a county: its blocks that the province has not confirmed."""
    unchecked: tuple[bytes, ...] = ()
    """At the province: keys that a county revoked, and that were not passed on."""
    fault: str = ""
    """Why the last exchange over the network failed."""
    answer: str = ""
    """The file that goes back to the county."""
    more: bool = False
    """At a county: the last answer did not hold all recalls and revocations."""
    silent_days: int = 0
    """At a county: whole days since the province wrote the last answer that was taken."""


def written(answer: Mapping[str, Any]) -> list[str]:
    """Where the file is."""
    return [say("written: {0}", answer["file"])]


def _called(name: str, place: str) -> str:
    return name if place in ("", name) else say("{0} ({1})", name, place)


def _sides(twice: Mapping[str, Any]) -> list[str]:
    return [
        _called(*each) for each in zip_longest(twice["counties"], twice["places"], fillvalue="")
    ]


def _rulings(twice: Mapping[str, Any]) -> str:
    sides = zip(_sides(twice), twice["rulings"], strict=True)
    return join_sentences(", ", [say("{0}: {1}", *each) for each in sides])


def status(answer: Mapping[str, Any]) -> list[str]:
    """Each county's head, and what waits for a person."""
    heads = [each for each in answer["counties"] if not each["replaced"]]
    called = [(_called(each["name"], each["place"]), each) for each in heads]
    rows = [
        (
            each["name"],
            each["place"],
            say("block {0}", each["height"]),
            each["digest"][:12],
            minute_text(each["heard_ms"]),
            say("FORKED: it has shown two histories") if each["forked"] else "",
        )
        for each in heads
    ]
    twice = [
        say(
            "{0}  spent twice ({1}): {2}",
            e["id"][:12],
            e["reason"],
            join_sentences(", ", _sides(e)),
        )
        for e in answer["spent_twice"]
    ]
    twice += [
        say("DECIDED DIFFERENTLY: {0} ({1}); one must decide again", e["id"][:12], _rulings(e))
        for e in answer["spent_twice"]
        if e["rulings"]
    ]
    silent = [
        say("NO NEWS from {0}; days: {1}", name, each["silent_days"])
        for name, each in ((answer["province"], answer), *called)
        if each["silent_days"] >= SILENT_DAYS
    ]
    devices = [
        say("REVOKED: {0} no longer reports; another of its devices must join", name)
        if each["revoked"]
        else say("{0} reports by the device {1}", name, each["device"])
        for name, each in called
        if each["device"]
    ]
    unchecked = [
        say_check("NOT PASSED ON: a county revoked {0}; if it is right, revoke it here", each)
        for each in answer["unchecked"]
    ]
    more = (
        ("unreported", say("blocks not yet confirmed there: {0}", answer["unreported"])),
        ("more", say("the province has more recalls or revocations: report again")),
        ("fault", say("the last exchange failed: {0}", answer["fault"])),
        ("answer", say("written: {0}", answer["answer"])),
    )
    return [
        answer["province"],
        *column_lines(rows, empty=say("no report has been answered yet")),
        *devices,
        *silent,
        *twice,
        *unchecked,
        *(line for name, line in more if answer[name]),
    ]
