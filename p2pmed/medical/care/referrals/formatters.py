"""Answers about referrals as lines for people."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from p2pmed.functions.columns import death, field_lines
from p2pmed.medical.care.inbox import item
from p2pmed.medical.care.referrals.delivery import IN_WORDS, ReferralDelivery
from p2pmed.sentences import join_sentences, say, say_code, say_count

OMITTED: Final = say("Confidential entries that the letter leaves out")


def sent(answer: Mapping[str, Any]) -> list[str]:
    """What was sent, and what its sender should know."""
    until = answer.get("until")
    unnamed = say(
        "this computer has no access to the patient's details, so the letter does not name the "
        "patient"
    )
    return [
        *_undeliverable(answer.get("undeliverable", "")),
        say("referred: {0}", answer["referral"]),
        *_after_withdrawal(answer),
        *_warned(answer["warnings"]),
        *(say("{0}: {1}", OMITTED, each) for each in answer.get("left_out", ())),
        *_unsent(answer),
        *([say("this patient {0}", death(answer))] if death(answer) else []),
        *([] if answer["says_who"] else [unnamed]),
        *([say("the receiving facility can read the referral until {0}", until)] if until else []),
        say(
            "without a connection, the patient can carry the referral as a file: `p2pmed courier "
            "pack`"
        ),
    ]


def _after_withdrawal(answer: Mapping[str, Any]) -> Iterator[str]:
    if answer.get("is_after_withdrawal"):
        yield say("the patient had ended this facility's access; her log shows this referral")


def _unsent(answer: Mapping[str, Any]) -> Iterator[str]:
    if answer["has_unread"]:
        yield say("part of the record cannot be read here, so it is missing from the letter")
    if count := answer["did_not_fit"]:
        yield say("entries that did not fit in the letter: {0}", count)


def _undeliverable(remedy: str) -> list[str]:
    result = say("NOT DELIVERED: the county has refused this patient’s registration")
    return [result, say("To do: {0}", remedy)] if remedy else []


def _state(row: Mapping[str, Any]) -> str:
    if reason := row.get("closed_as"):
        return join_sentences(", ", (say("closed"), say_code(reason)))
    if row["closed"] or row["accepted"]:
        return say("closed") if row["closed"] else say("accepted")
    return join_sentences(
        ", ", (say("open"), IN_WORDS[row.get("delivery", ReferralDelivery.UNCONFIRMED)])
    )


def _warned(warnings: Sequence[Mapping[str, Any]]) -> list[str]:
    return [
        say(
            "{0}: {1} was done {2} ago (within {3}), record {4}",
            each["warning"],
            each["code"],
            say_count(each["days"], "day"),
            each["within"],
            each["record"][:16],
        )
        for each in warnings
    ]


def listed(answer: Mapping[str, Any]) -> list[str]:
    """A line for each referral."""
    return [
        say(
            "{0}  {1}  {2}  {3} -> {4}  ",
            each["referral"][:16],
            say_code(each["urgency"]),
            _who_comes(each),
            each["from"]["name"],
            each["to"],
        )
        + _state(each)
        + say(", entries in answer: {0}", each["results"])
        for each in answer["referrals"]
    ] or [say("no referral is known here")]


def _who_comes(row: Mapping[str, Any]) -> str:
    named = join_sentences(" ", filter(None, (row["name"], row["birth_date"], death(row))))
    return say("patient {0}", row["patient"][:8]) + (say(" {0}", named) if named else "")


def _behind(names: Sequence[str], others: int) -> list[str]:
    """What is newer than the letter, and has stayed at the sender."""
    lines = []
    if names:
        listing = join_sentences(", ", names)
        lines.append(say("These newer entries have not gone to the receiver: {0}", listing))
    if others:
        lines.append(say("Newer results, notes and files that were not sent: {0}", others))
    return lines


def shown(answer: Mapping[str, Any]) -> list[str]:
    """The letter, with each record in words."""
    result = {**answer, **answer["described"]}
    del result["described"], result["answer"]
    delivery = IN_WORDS[result.pop("delivery", ReferralDelivery.UNCONFIRMED)]
    changes = [line for each in result.pop("changes", ()) for line in (*item(each), "")]
    behind = _behind(result.pop("left_behind", ()), result.pop("others_behind", 0))
    return [
        *behind,
        *([say("Changes to the record since the letter was sent"), *changes] if changes else []),
        *field_lines(result),
        delivery,
        *(line for each in answer["answer"] for line in ("", *item(each))),
    ]


def examined(answer: Mapping[str, Any]) -> list[str]:
    """What is known of each examination; "none exists" only where nothing is closed here."""
    lines = _warned(answer["warnings"])
    lines += [
        say(
            "{0} is {1} old, more than {2}: order it",
            each["code"],
            say_count(each["days"], "day"),
            each["within"],
        )
        for each in answer["older"]
    ]
    lines += [
        say("{0} was done, but no date was recorded: look at the result first", code)
        for code in answer["undated"]
    ]
    missing = join_sentences(", ", answer["missing"])
    if not missing:
        return lines
    if not answer["closed"] and not answer["absent"]:
        return [
            *lines,
            say("{0}: no result exists", missing)
            if lines
            else say("no result exists: order the test"),
        ]
    lines.append(say("{0}: no result on this computer, but one may exist elsewhere", missing))
    if answer["closed"]:
        lines.append(
            say(
                "this facility has no access to: {0}; ask the referring clinic, or the patient",
                say_count(answer["closed"], "record"),
            )
        )
    if answer["absent"]:
        lines.append(
            say("other records are not on this computer: they were archived, or are on their way")
        )
    return lines


def agreed(answer: Mapping[str, Any]) -> list[str]:
    """A line for each code that has a window of its own."""
    rows = [
        say("{0}  {1}", f"{code:>9}", say_count(days, "day"))
        for code, days in sorted(answer["days"].items())
    ]
    return [*rows, say("   others  {0}", say_count(answer["others"], "day"))]
