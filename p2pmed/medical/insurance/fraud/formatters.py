"""Signs of fraud as lines for people; the page uses the same sentences."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final, TypeAlias

from p2pmed.functions.columns import column_lines, day, device_text, money_text
from p2pmed.sentences import join_sentences, say, say_check

ResultJson: TypeAlias = Mapping[str, Any]
RULES: Final = {
    "after-death": say("Care after death"),
    "two-places": say("In two hospitals at once"),
    "stay-twice": say("One stay claimed twice"),
    "never-there": say("Patient never there"),
    "other-drug": say("Medicine claimed, but not given"),
    "price-class": say("Wrong price class"),
    "overcharged": say("Patient charged for covered care"),
    "beds": say("More patients than beds"),
    "one-phone": say("One phone for many"),
    "one-card": say("One card for many"),
    "drug-shopping": say("The same medicine from several places"),
    "in-parts": say("A package claimed in parts"),
    "many-tests": say("Too many tests"),
    "unusual": say("Unusual for a place of this size"),
    "all": say("All rules"),
}
MISSING_DATA_TEXTS: Final = {
    "after-death": say("no deaths are known"),
    "price-class": say("an item has no list price"),
    "overcharged": say("no receipt"),
    "beds": say("the number of beds is not known"),
    "one-phone": say("no phone is known"),
    "in-parts": say("no packages are known"),
    "unusual": say("too few similar places, or too few claims"),
    "all": say_check("they do not open here"),
}
ADVICE: Final = say("A sign is advice and proves nothing. Ask the provider before you act.")


def name(rule: str) -> str:
    """Also of a rule that a newer program reports."""
    return RULES.get(rule, rule)


def head(summary: ResultJson) -> str:
    """What was searched."""
    days = day(summary["since"]), day(summary["until"])
    return say("Claims from {0} to {1}: {2}", *days, summary["claims"])


def unchecked(summary: ResultJson) -> Iterator[str]:
    """What each rule could not check, and why."""
    for rule, count in summary["unchecked"].items():
        why = MISSING_DATA_TEXTS.get(rule, say("the product does not say what kind an item is"))
        yield say("{0}: claims not checked: {1} ({2})", name(rule), count, why)


def counts(total: ResultJson) -> str:
    """One place's signs of one rule."""
    numbers = (total[each] for each in ("open", "explained", "confirmed", "cleared"))
    return say("open: {0}; explained: {1}; confirmed: {2}; cleared: {3}", *numbers)


def _summary(summary: ResultJson) -> list[str]:
    rows = [
        (
            each["place"],
            name(each["rule"]),
            money_text(each["amount"], each["currency"]),
            counts(each),
        )
        for each in summary["totals"]
    ]
    return [head(summary), *column_lines(rows, empty=say("no signs")), *unchecked(summary)]


def found(answer: ResultJson) -> list[str]:
    """The totals, then each sign."""
    lines = _summary(answer)
    for each in answer["signs"]:
        amount, seen = money_text(each["amount"], each["currency"]), each["confirmed"]
        state = {None: "", True: say("confirmed"), False: say("cleared")}[seen]
        cells = each["sign"][:12], each["score"], name(each["rule"]), each["place"], amount, state
        claims = " ".join(claim[:12] for claim in each["claims"])
        said = [each["why"], each["excuse"], each["review"], claims and say("claims: {0}", claims)]
        said.append(each["member"] and say("member: {0}", each["member"]))
        lines += [
            "",
            join_sentences("  ", cells),
            *(say("      {0}", line) for line in said if line),
        ]
    return [*lines, *[say("and {0} more", answer["more"])] * bool(answer["more"]), "", ADVICE]


def reported(answer: ResultJson) -> list[str]:
    """Each insurer's totals."""
    lines = [
        line for each in answer["reports"] for line in (device_text(each["by"]), *_summary(each))
    ]
    return lines or [say("nothing")]
