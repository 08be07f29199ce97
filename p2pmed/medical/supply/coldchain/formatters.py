"""Answers about the cold chain as lines for people."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from p2pmed.functions.columns import column_lines, local_iso_time, verdict_lines
from p2pmed.functions.table_files import left_out_lines
from p2pmed.medical.supply.coldchain.limits import Limit
from p2pmed.sentences import join_sentences, say, say_check, say_code, say_count, say_stop

NO_LIMITS: Final = say_check(
    "CAREFUL: no temperature limits are set here, so nothing was checked; an authority or the "
    "county sets them (`p2pmed cold limits`)"
)
RELEASERS: Final = {
    "place": say("this facility can release it for use"),
    "authority": say("an authority or the county must release it for use"),
    "nobody": say("spoilt: discard it"),
}


def read_out(answer: Mapping[str, Any]) -> list[str]:
    """What a thermometer showed, and what to do."""
    lines = [say("{0}: {1} to {2}", answer["sensor"], answer["lowest"], answer["highest"])]
    lines += _file(answer["file"]) if answer.get("file") else []
    for each in answer["beyond"]:
        hours, minutes = divmod(each["minutes"], 60)
        lines.append(
            say(
                "{0}: {1} for {2} h {3} min, since {4} ({5} to {6}). {7}",
                (say_stop if each["effect"] != "warn" else say_check)(each["effect"].upper()),
                say_code(each["limit"]),
                hours,
                f"{minutes:02}",
                local_iso_time(each["since"]),
                each["lowest"],
                each["highest"],
                say(each["do"]),
            )
        )
    if answer["outside"]:
        lines.append(
            say_check(
                "CAREFUL: the temperature was outside the limits: check the goods stored there, "
                "and read the thermometer again"
            )
        )
    lines += map(_warmed, answer["warmed"])
    if answer["held"]:
        lines.append(say("held: {0}", say_count(answer["held"], "pack or lot", "packs or lots")))
    if answer["warned"]:
        lines.append(
            say("look at {0}", say_count(answer["warned"], "pack or lot", "packs or lots"))
        )
    if answer["unknown"]:
        named = join_sentences(", ", answer["unknown"][:8])
        lines.append(
            say_check(
                "CAREFUL: the storage temperature of {0} is not known; if it was stored with "
                "this thermometer, enter it (--beside)",
                named,
            )
        )
    if answer["unnamed"]:
        lines.append(
            say_check(
                "CAREFUL: nothing was set aside: enter the goods that came with the thermometer "
                "(--beside)"
            )
        )
    unjudged = [NO_LIMITS] if answer["unjudged"] else []
    return [*lines, *unjudged, *verdict_lines(answer)]


def _file(file: Mapping[str, Any]) -> Iterator[str]:
    """What was taken of a logger's file, and what was left out."""
    times = file["taken"], local_iso_time(file["since"]), local_iso_time(file["until"])
    if file["daily"]:
        yield say("days loaded: {0}, from {1} to {2}", *times)
        yield say(
            "the file has only daily summaries, so each day's time outside a limit is "
            "counted as one period at that day's lowest or highest temperature"
        )
    else:
        named = join_sentences(", ", file["columns"])
        yield say("readings loaded: {0}, from {1} to {2}, in the column {3}", *times, named)
    if file["fahrenheit"]:
        yield say("converted from °F")
    if file["left_out"]:
        yield say_check(
            "CAREFUL: lines left out, without a temperature or outside the table: {0} (line {1})",
            file["left_out"],
            ", ".join(map(str, file["lines"])) + "…" * (file["left_out"] > len(file["lines"])),
        )
    if file["older"]:
        yield say(
            "older readings were checked too; goods that were inspected since then are "
            "not quarantined again"
        )


def _warmed(one: Mapping[str, Any]) -> str:
    """How much of its time outside the refrigerator something has used."""
    packs = say(", {0}", say_count(len(one["serials"]), "pack")) if one["serials"] else ""
    what = say("{0}, lot {1}{2}", one["name"] or one["gtin"], one["lot"], packs)
    if one["beyond"]:
        return say_stop("HOLD: {0}: it was warm for longer than its maker allows", what)
    return say_check(
        "USE FIRST: {0}: it has used {1} % of the time that it may be out of the refrigerator",
        what,
        one["percent"],
    )


def set_aside(answer: Mapping[str, Any]) -> list[str]:
    """How much is held."""
    return _decided(answer, say("set aside: {0}", _items(answer)))


def released(answer: Mapping[str, Any]) -> list[str]:
    """How much may be used again."""
    return _decided(answer, say("may be used again: {0}", _items(answer)))


def discarded(answer: Mapping[str, Any]) -> list[str]:
    """How much is spoilt."""
    return _decided(answer, say("spoilt, to be thrown away: {0}", _items(answer)))


def _items(answer: Mapping[str, Any]) -> str:
    return say_count(answer["items"], "pack or lot", "packs or lots")


def _decided(answer: Mapping[str, Any], result: str) -> list[str]:
    return [*([result] if answer["verdict"] == "applied" else []), *verdict_lines(answer)]


def threshold(limit: Limit) -> str:
    """A limit's temperature and time."""
    return f"{'≥' if limit.above else '≤'} {limit.degrees / 100:g} °C, {limit.minutes / 60:.3g} h"


def dropped(thresholds: Sequence[str]) -> list[str]:
    """A warning that names the thresholds which a table ends."""
    warning = say_check(
        "CAREFUL: these vaccines are not in this table, so they will leave the schedule: {0}",
        "; ".join(thresholds),
    )
    return [warning] if thresholds else []


def published(answer: Mapping[str, Any]) -> list[str]:
    """Limits, and where they are from."""
    return [
        say("{0}: {1}", say_count(answer["limits"], "limit"), answer["source"]),
        *dropped(answer.get("dropped", ())),
        *left_out_lines(answer),
        *verdict_lines(answer),
    ]


def overview(answer: Mapping[str, Any]) -> list[str]:
    """Thermometers, then what is held."""
    fridges = [
        (
            row["sensor"],
            row["degrees"],
            local_iso_time(row["read"]),
            say("no reading for a day: UNKNOWN") if row["silent"] else "",
            say("beyond: {0}", join_sentences(", ", row["beyond"])) if row["beyond"] else "",
        )
        for row in answer["fridges"]
    ]
    held = [
        (
            row["cause"][:12],
            row["name"] or row["gtin"],
            say("lot {0}", row["lot"]),
            say_count(len(row["serials"]), "pack") if row["serials"] else say("all of it"),
            say("at {0}", row["place"]),
            say_code(row["reason"]),
            RELEASERS[row["releaser"]],
            say("by {0}", join_sentences(" or ", map(say_code, row["evidence"])))
            if row["evidence"]
            else "",
        )
        for row in answer["held"]
    ]
    return [
        *column_lines(fridges, empty=say("no thermometer readings are recorded here")),
        *column_lines(held, empty=say("nothing is in quarantine")),
        *map(_warmed, answer["warmed"]),
        *([NO_LIMITS] if answer["unjudged"] else []),
    ]
