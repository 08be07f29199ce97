"""The answers of ``node.medicines`` as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.functions.table_files import left_out_lines
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.rulebook.changes import change_lines
from p2pmed.medical.supply.stale_figures import behind_lines
from p2pmed.sentences import join_sentences, say, say_check, say_count, say_instead, say_key


def _stock(row: Mapping[str, Any]) -> str:
    if row.get("short"):
        return say("The book has too few. Count them.")
    return say(Unit(row["unit"]).many(row["stock"])) if row["stock"] is not None else ""


def found(answer: Mapping[str, Any]) -> list[str]:
    """A line for each medicine."""
    rows = [
        (
            row["shown"],
            _stock(row),
            say_count(row["packs"], "pack") if row.get("packs") else "",
            "" if row["confirmed"] else say("unconfirmed"),
            say_instead(row["code"], ""),
        )
        for row in answer["medicines"]
    ]
    return [
        *column_lines(rows, empty=say("no such medicine is on the list")),
        *behind_lines(answer),
    ]


def listed(answer: Mapping[str, Any]) -> list[str]:
    """How many rows, and those that cannot be checked."""
    unknown = [
        say_check("CAREFUL: the ingredients of {0} are not known, so it cannot be checked", each)
        for each in answer["unknown"]
    ]
    count = say("medicines: {0}", len(answer["codes"]))
    return [count, *unknown, *left_out_lines(answer), *verdict_lines(answer)]


def checked(answer: Mapping[str, Any]) -> list[str]:
    """What was found, and then what each other check answers."""
    rows = [
        (say(e["name"]), say(e["outcome"]), say(e["fact"]), say(e["rule"]))
        for e in answer.get("checks", ())
        if e["outcome"] != "found"
    ]
    return [
        *_found(answer),
        "",
        *column_lines(rows, empty=""),
        *map(say, answer.get("caveats", ())),
    ]


def _found(answer: Mapping[str, Any]) -> list[str]:
    lots = [say("lot {0}", lot) for lot in answer["lots"] if lot]
    gaps = [each for each in answer["unchecked"] if each not in answer.get("caveats", ())]
    return [
        *(say_check("CAREFUL: {0}", each) for each in answer["against"]),
        *filter(None, (answer["medicine"], answer.get("directions"), answer["quantity"], *lots)),
        *answer["notes"],
        *(say("not checked: {0}", say(each)) for each in gaps),
    ]


def given(answer: Mapping[str, Any]) -> list[str]:
    """The check, and the verdict."""
    return [*_found(answer["check"]), *verdict_lines(answer)]


def rules(answer: Mapping[str, Any]) -> list[str]:
    """Each rule, and under it its id, its source and who has confirmed it."""
    lines = []
    for rule in answer["rules"]:
        by = (
            say("confirmed by {0}", rule["confirmed_by"])
            if rule["confirmed_by"]
            else say("unconfirmed")
        )
        lines.append(say("{0}: {1}", rule["about"], rule["says"]))
        lines.append(join_sentences(" · ", (say_key(f"  {rule['id']}"), rule["source"], by)))
        if stricter := rule["outranked_by"]:
            lines.append(
                join_sentences("", ("  ", say("A stricter rule applies: {0}", say_key(stricter))))
            )
    return lines or [say("the tables have no rule for it")]


def rules_loaded(answer: Mapping[str, Any]) -> list[str]:
    """Each change, the lost rules first."""
    return [*change_lines(answer["changes"]), *left_out_lines(answer), *verdict_lines(answer)]


def starter(answer: Mapping[str, Any]) -> list[str]:
    """Part by part, what counts here."""
    lines = column_lines([(row["part"], _status_text(row)) for row in answer["parts"]], empty="")
    return lines if answer["stocked"] else [*lines, say("no medicine is in stock")]


def _status_text(row: Mapping[str, Any]) -> str:
    if row["published"] and not (row["adopted"] and row["part"] == "medicines"):
        return say("published by a health authority")
    if not row["adopted"]:
        return say("MISSING: `p2pmed medicines adopt` loads the starter set")
    if row["confirmed_by"]:
        return say("confirmed by {0}", row["confirmed_by"])
    return say("UNCONFIRMED, from: {0}", say(row["source"]))
