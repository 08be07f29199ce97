"""Answers about stock as lines for people."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from p2pmed.functions.columns import column_lines, device_text, verdict_lines
from p2pmed.medical.supply.stale_figures import behind_lines
from p2pmed.medical.supply.stockbook.answers import ON_ITS_WAY
from p2pmed.sentences import join_sentences, say, say_as, say_check, say_code, say_stop

ENDS: Final = {
    "store": say("store"),
    "outside": say("outside"),
    "supplier": say("the supplier"),
    "a patient": say("a patient"),
    "patients": say("patients"),
    "waste": say("waste"),
    "lost": say("lost"),
}
"""Where goods come from or go, besides wards and places, which have names."""
TO_COUNT = {
    "negative": say("count this stock: more was given out than received"),
    "late": say("count this stock again: entries from before the last count were added or changed"),
}


def end_name(text: str, name_of: Callable[[str], str] = str) -> str:
    """Where goods lie or went, as a sentence that can be translated."""
    match text.split(" ", 1):
        case ["ward", name]:
            return say("ward {0}", name)
        case ["team", name]:
            return say("team {0}", name)
    if text == ON_ITS_WAY:
        return say("on its way here")
    if (place := text.removeprefix("on its way to ")) != text:
        return say("on its way to {0}", name_of(place))
    return ENDS.get(text, text)


def moved(answer: Mapping[str, Any], name_of: Callable[[str], str] = str) -> list[str]:
    """What went where, and what to look at."""
    lot = say(", lot {0}", answer["lot"]) if answer["lot"] else ""
    name, much = say_as("medicine", answer["item"]), say(answer["quantity"])
    if (answer["source"], answer["target"]) == ("outside", "store"):
        lines = [say("{0}{1}: {2} received", name, lot, much)]
    else:
        source, target = end_name(answer["source"]), end_name(answer["target"], name_of)
        lines = [say("{0}{1}: {2} from {3} to {4}", name, lot, much, source, target)]
    if answer["left"]:
        left = say(answer["left"])
        lines.append(say("{0} left of this lot", left) if lot else say("{0} left", left))
    gaps = [say("not checked: {0}", each) for each in answer["unchecked"]]
    return [*lines, *map(say, answer["warnings"]), *gaps, *verdict_lines(answer)]


def counted(answer: Mapping[str, Any]) -> list[str]:
    """What lay there, and what should have."""
    lot = say(", lot {0}", answer["lot"]) if answer["lot"] else ""
    agrees = not answer["difference"]
    result = (
        say("matches the stock book")
        if agrees
        else say("the stock book said {0}", say(answer["book"]))
    )
    return [
        say(
            "{0}, {1}: {2}, {3}",
            say("{0}{1}", say_as("medicine", answer["item"]), lot),
            end_name(answer["at"]),
            say(answer["counted"]),
            result,
        ),
        *behind_lines(answer),
        *verdict_lines(answer),
    ]


def _advice(lot: Mapping[str, Any]) -> str:
    """The most important advice about a lot; empty if there is none."""
    if lot["set_aside"]:
        return say_stop("DO NOT USE IT: {0}", say(lot["set_aside"]))
    is_first = (lot["soon"] or lot["warm"]) and not lot["expired"]
    return TO_COUNT.get(lot["to_count"], "") or (say("use it first") if is_first else "")


def stocked(answer: Mapping[str, Any]) -> list[str]:
    """What lies where, then what there is too little of."""
    lots = [(each, end_name(each["at"])) for each in answer["lying"]]
    lots += ((each, say("in scanned packs")) for each in answer.get("in_packs", ()))
    lots.sort(key=lambda lot: lot[0]["item"].casefold())
    rows = [
        (
            say_as("medicine", each["item"]),
            each["lot"],
            say(each["amount"]),
            where,
            say_stop("EXPIRED {0}", each["expiry"]) if each["expired"] else each["expiry"],
            _advice(each),
            say("has used {0} % of the time that it may be out of the refrigerator", each["warm"])
            if each["warm"]
            else "",
        )
        for each, where in lots
    ]
    low = [
        say(
            "low stock of {0}: {1} of {2}",
            say_as("medicine", each["item"]),
            each["there"],
            each["least"],
        )
        for each in answer["low"]
    ]
    lines = column_lines(rows, empty=say("the stock book is empty"))
    late = [
        say_check("CAREFUL: {0}", late_move(each["item"], each["lot"], each["amount"], each["day"]))
        for each in answer.get("not_counted", ())
    ]
    if answer.get("may_lack_deductions"):
        late.append(say_check("CAREFUL: {0}", lost_deductions()))
    return [*lines, *low, *behind_lines(answer), *late]


def lost_deductions() -> str:
    """Build the warning that a lost computer's last deductions may be missing."""
    return say(
        "Medicines handed out on a lost computer's last day may not have been deducted. Count "
        "the stock."
    )


def late_move(item: str, lot: str, amount: str, day: str) -> str:
    """Build the warning that a stock movement entered on a lost or stolen computer was ignored."""
    return say(
        "A lost computer recorded {0} of {1} on {2}, which is not included here. Count that lot.",
        say(amount),
        join_sentences(" ", filter(None, (say_as("medicine", item), lot))),
        say_as("day", day),
    )


def booked(answer: Mapping[str, Any]) -> list[str]:
    """What moved, the newest first."""
    rows = [
        (
            each["id"][:8],
            each["day"],
            join_sentences(" ", filter(None, (say_as("medicine", each["item"]), each["lot"]))),
            say(each["amount"]),
            say(
                "{0} -> {1}",
                end_name(each["source"]),
                end_name(each["target"]),
            ),
            say("taken back") if each["undone"] else say_code(each["reason"]),
            device_text(each["by"]),
        )
        for each in answer["steps"]
    ]
    more = [say("and {0} older ones", answer["more"])] if answer["more"] else []
    return [*column_lines(rows, empty=say("no stock has come in or gone out here")), *more]
