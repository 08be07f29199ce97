"""Answers about trials as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.columns import TableLine, column_lines, line_for_each
from p2pmed.sentences import join_sentences, say, say_code

NOT_ALL_LOGS: Final = say("This device does not fetch all logs, so these counts may be too low.")
STATES: Final = {
    "registered": say(
        "That its board and its five holders have signed is not known here. A clinic sees it only "
        "if it holds all records: `p2pmed mesh hold all`."
    ),
    "enrolling": say("It takes participants."),
    "closed": say("It takes no new participants."),
    "overdue": say("The promised day has passed, and nothing is revealed."),
    "revealed": say("The sponsor says what it has revealed: only a check of the file proves it."),
    "opened": say("It was opened by escrow: only a check of the file proves what is in it."),
}
CLOSED_LINK: Final = say(
    "This patient has a second, linked record that cannot be opened here. It may show "
    "a serious event, or that the patient is in another trial: ask the patient for "
    "access."
)


def twice(visit: int) -> str:
    """Asks which of two first forms holds."""
    return say("Visit {0} was typed in on two devices: take one form back, or correct it.", visit)


def flow(n: Mapping[str, int]) -> list[str]:
    """The counts; those that should be zero only if they are not."""
    due = say(
        "{0} enrolled, {1} forms due: {2} committed, {3} declared missing, {4} silent",
        *(n[name] for name in ("enrolled", "due", "committed", "missing", "silent")),
    )
    shown = say("{0} revealed, {1} withheld", n["revealed"], n["withheld"])
    more = (
        (n["revealed"] or n["withheld"], shown),
        (n["other_withheld"], say("Other entries that are withheld: {0}", n["other_withheld"])),
        (n["erased"], say("Forms that were erased with their patient: {0}", n["erased"])),
        (n["withdrawn"], say("Forms not due after a withdrawal: {0}", n["withdrawn"])),
        (n["late"], say("Forms committed late: {0}", n["late"])),
        (n["corrected"], say("Forms that were corrected: {0}", n["corrected"])),
        (
            n["conflicting"],
            say("Visits with two forms that nobody has compared: {0}", n["conflicting"]),
        ),
        (n["retracted"], say("Entries that their site took back: {0}", n["retracted"])),
        (n["unenrolled"], say("Enrolments that their site took back: {0}", n["unenrolled"])),
        (n["unconsented"], say("Forms without consent to their version: {0}", n["unconsented"])),
    )
    return [due, *(line for count, line in more if count)]


def about(trial: Mapping[str, Any]) -> list[str]:
    """State, parties, versions and counts."""
    lines = [
        STATES[trial["state"]],
        say(
            "Sponsor {0}, board {1}; promised for {2}",
            trial["sponsor"],
            trial["board"],
            trial["promised"],
        ),
        say("Sites: {0}", ", ".join(trial["sites"])),
        say("Holders: {0}", ", ".join(name for name, _ in trial["holders"])),
    ]
    lines += [
        say("{0} has not checked its share.", name) for name, ok in trial["holders"] if not ok
    ]
    for each in trial["versions"]:
        said = each["number"], each["day"], each["enrolled_before"], each["reason"]
        lines.append(say("Version {0} of {1}, after {2} enrolments: {3}", *said))
        lines += [] if each["approved"] else [say("Version {0} is not approved.", each["number"])]
    lines += flow(trial["counts"])
    if trial["safety"]:
        lines.append(
            say("Safety reports: {0}, passed on: {1}", trial["safety"], trial["forwarded"])
        )
    if trial["released"]:
        lines.append(say("Shares that were released: {0}", trial["released"]))
    if not trial["is_whole"]:
        lines.append(NOT_ALL_LOGS)
    return lines


def _gaps(answer: Mapping[str, Any]) -> list[str]:
    rows = [(e["participant"], e["visit"], say_code(e["state"])) for e in answer["gaps"]]
    return column_lines(rows, empty="") if rows else []


def shown(trial: Mapping[str, Any]) -> list[str]:
    """One trial with its gaps."""
    return [f"{trial['trial'][:8]}  {trial['title']}", *about(trial), *_gaps(trial)]


def listed(answer: Mapping[str, Any]) -> list[str]:
    """A line for each."""
    trials = answer["trials"]
    rows = [(e["trial"][:8], e["title"], e["promised"], STATES[e["state"]]) for e in trials]
    is_partial = not all(each["is_whole"] for each in trials)
    return [*column_lines(rows, empty=say("nothing")), *([NOT_ALL_LOGS] if is_partial else [])]


def verdict(answer: Mapping[str, Any]) -> list[str]:
    """What a file is worth."""
    lines = [
        say("The file has all that was committed, unchanged.")
        if answer["good"]
        else say("The file is not what was committed."),
        *flow(answer["counts"]),
    ]
    if answer["changed"] or answer["added"]:
        lines.append(say("{0} entries changed, {1} added", answer["changed"], answer["added"]))
    if answer["newer"]:
        again = say("Committed after this file was announced: {0}. Reveal again.", answer["newer"])
        lines.append(again)
    return lines if answer["is_announced"] else [*lines, say("This file is not on record.")]


def checked(answer: Mapping[str, Any]) -> list[str]:
    """The verdict, and which forms it is about."""
    return [answer["title"], *verdict(answer), *_gaps(answer)]


def participants(answer: Mapping[str, Any]) -> list[str]:
    """A line for each visit that is open."""
    rows = [
        (one["participant"], one["name"], each["number"], each["day"], say_code(each["state"]))
        for one in answer["participants"]
        for each in one["visits"]
    ]
    again = (one["participant"] for one in answer["participants"] if one["must_consent"])
    owed = (one["participant"] for one in answer["participants"] if one["must_report"])
    dead = (one["participant"] for one in answer["participants"] if one["has_died"])
    return [
        *column_lines(rows, empty=say("nothing")),
        *(say("{0} must consent to the new version.", each) for each in again),
        *(say("{0} needs a safety report.", each) for each in owed),
        *(say("{0} has died: record the withdrawal.", each) for each in dead),
        *(
            say("{0} is the same person as {1}.", one["participant"], one["same_as"])
            for one in answer["participants"]
            if one["same_as"]
        ),
        *(
            say("{0}: {1}", one["participant"], doubt)
            for one in answer["participants"]
            for doubt in (*map(twice, one["typed_twice"]), one["has_closed_link"] and CLOSED_LINK)
            if doubt
        ),
    ]


def deadline(report: Mapping[str, Any]) -> str:
    """What is still to be done about a safety report."""
    if report["retracted"]:
        said = say("Taken back by its site: {0}", report["retracted"])
        again = say("The regulator has it: pass this on too.")
        return join_sentences(". ", (said, again)) if report["forwarded"] else said
    if report["forwarded"]:
        return say("Passed on to the regulator")
    if report["overdue"]:
        return say("Overdue: the regulator should have had it by {0}", report["until"])
    return say("The regulator must have it by {0}", report["until"]) if report["until"] else ""


def event_line(report: Mapping[str, Any]) -> str:
    """What happened, and when."""
    return ": ".join(filter(None, (report["began"], report["text"])))


@line_for_each("reports", empty=say("nothing"))
def reports(e: Mapping[str, Any]) -> TableLine:
    """A line for each."""
    return (
        e["report"][:8],
        e["participant"],
        e["day"],
        say_code(e["grade"]),
        event_line(e),
        deadline(e),
    )
