"""Answers about prescriptions as lines for people, for a terminal and for a page."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.functions.table_files import left_out_lines
from p2pmed.medical.supply.medicines import CLOSED_MEDICINES, Unit, change_lines
from p2pmed.sentences import join_sentences, say, say_check, say_stop

NO_ANSWER: Final = say(
    "whether the prescription was cancelled or filled elsewhere, because the county has not "
    "answered"
)


def shown(answer: Mapping[str, Any]) -> list[str]:
    """A prescription, first of all whether it may be given."""
    lines = [say_stop("DO NOT GIVE IT: {0}", say(answer["why_not"]))] if answer["why_not"] else []
    lines += [
        say_check("NOT CHECKED: {0}", NO_ANSWER) if answer.get("elsewhere") else "",
        say_check("CHECK: {0}", say(answer["caution"])) if answer.get("caution") else "",
        _joined(answer["patient"], answer["birth_date"]),
        answer["medicine"],
        _joined(answer["dose"], answer["directions"]),
        _amount(answer),
        say(
            "If the prescriber's clinic cannot be reached: give at most 7 days' supply, and no "
            "controlled medicine."
        )
        if answer.get("needs_answer")
        else "",
        say("only at {0}", answer["pharmacy"]) if answer["pharmacy"] else "",
        *(say_check("CHECK: {0}", say(each)) for each in answer["accepted"]),
        *(say_check("NOT CHECKED: {0}", say(each)) for each in answer["unchecked"]),
        say("no other medicine may be substituted") if answer["fixed"] else "",
        ""
        if answer["known"]
        else say("read from the printed code: this prescription has not reached this computer yet"),
        _joined(answer["prescriber"], answer["clinic"], answer["phone"]),
        say("number {0}, from {1} to {2}", answer["number"], answer["written"], answer["until"]),
    ]
    gifts = [
        say(
            "given {0} at {1}: {2}",
            each["day"],
            each["place"],
            each.get("amount") or each["quantity"],
        )
        + (say(" of {0} ({1})", each["medicine"], each["reason"]) if each["medicine"] else "")
        for each in answer["gifts"]
    ]
    return [line for line in (*lines, *gifts) if line]


def _joined(*parts: str) -> str:
    return join_sentences(", ", filter(None, parts))


def _amount(answer: Mapping[str, Any]) -> str:
    amount = Unit(answer["unit"]).many(answer["quantity"]) if answer["unit"] else "?"
    supplies = say(", {0} supplies in all", answer["supplies"]) if answer["supplies"] > 1 else ""
    due = say(", the next supply from {0}", answer["due"]) if answer["due"] else ""
    if answer.get("elsewhere"):
        return say("{0}{1}", amount, supplies)
    return say("{0}{1}; {2} may be given now{3}", amount, supplies, answer["offered"], due)


def listed(answer: Mapping[str, Any]) -> list[str]:
    """Those that are not finished."""
    rows = [
        (
            row["number"],
            say("needs a new prescription") if row.get("is_owed_late") else say(row["state"]),
            row["patient"],
            row["medicine"],
            row["left"],
            row["until"],
        )
        for row in answer["prescriptions"]
    ]
    more = [say("and {0} older ones", answer["more"])] if answer["more"] else []
    closed = [CLOSED_MEDICINES] if answer.get("has_closed_medicines") else []
    return [*column_lines(rows, empty=say("no prescriptions are waiting here")), *more, *closed]


def issued(answer: Mapping[str, Any]) -> list[str]:
    """What was written, and what the patient takes along."""
    supplies = say(", {0} supplies in all", answer["supplies"]) if answer["supplies"] > 1 else ""
    is_open = [say("visible to everyone who can read this record: {0}", answer["medicine"])]
    return [
        say(
            "{0}: {1}{2}, until {3}",
            answer["medicine"],
            answer["quantity"],
            supplies,
            answer["until"],
        ),
        *(say_check("CHECK: {0}", say(each)) for each in answer["accepted"]),
        *(say_check("NOT CHECKED: {0}", say(each)) for each in answer["unchecked"]),
        *(
            [say("confidential, hidden from other facilities: {0}", answer["medicine"])]
            if answer["closed"]
            else []
        ),
        *(is_open if answer["left_open"] else []),
        say("number {0}; print its sheet: `p2pmed prescription sheet`", answer["number"]),
        *verdict_lines(answer),
    ]


def printed(answer: Mapping[str, Any]) -> list[str]:
    """The sheet, for whoever has no printer: the words, and the text of the code."""
    return [*shown(answer["shown"]), "", answer["code"]]


def held(answer: Mapping[str, Any]) -> list[str]:
    """Who prepares it, and how much."""
    return [
        say(
            "{0} to prepare; other pharmacies are asked not to fill this prescription for two days",
            answer["left"],
        )
    ]


def gave(answer: Mapping[str, Any]) -> list[str]:
    """What was handed over, and what is still to come."""
    lines = [say("given: {0}", answer["gave"])]
    lines += filter(None, [_joined(answer.get("dose", ""), answer.get("directions", ""))])
    lines += [
        *(say("lot {0}", each) for each in answer.get("lots", ())),
        *answer.get("warnings", ()),
    ]
    lines += [say("owed: {0}", answer["owed"])] if answer["owed"] else []
    lines += [say("the next supply is due from {0}", answer["due"])] if answer["due"] else []
    lines += [say_check("NOT CHECKED: {0}", say(each)) for each in answer["unchecked"]]
    if answer["alone"]:
        lines.append(say("write this amount in the box on the prescription, and stamp it"))
    return [*lines, *verdict_lines(answer)]


def ended(answer: Mapping[str, Any]) -> list[str]:
    """Whom to call, if anybody."""
    lines = [say("nothing more will be dispensed on this prescription")]
    if answer["holder"]:
        lines = [
            say(
                "{0} is preparing this prescription: call them, and ask them to stop",
                answer["holder"],
            )
        ]
    if answer["given"]:
        lines.append(say("the patient has already received {0}", answer["given"]))
    return [*lines, *verdict_lines(answer)]


def published(answer: Mapping[str, Any]) -> list[str]:
    """How much, and whether anybody answers for it."""
    lines = [say("{0} medicines and groups", answer["substances"]), *left_out_lines(answer)]
    lines += change_lines(e for e in answer.get("changes", ()) if e["change"] != "new")
    if answer.get("undefined"):
        named = ", ".join(answer["undefined"])
        lines.append(
            say_check(
                "CAREFUL: these are not on the list of medicines, so they cannot be checked: {0}",
                named,
            )
        )
    if answer["unconfirmed"]:
        lines.append(
            say(
                "{0} entries have not been confirmed by anybody: each safety check will say so",
                answer["unconfirmed"],
            )
        )
    return [*lines, *verdict_lines(answer)]
