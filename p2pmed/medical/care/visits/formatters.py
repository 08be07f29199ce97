"""Answers about visits as lines for people."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, Final

from p2pmed.functions.columns import (
    TableLine,
    column_lines,
    day,
    death,
    line_for_each,
    local_iso_time,
)
from p2pmed.medical.care.visits.privacy import IN_THE_RECORD
from p2pmed.medical.clinic_time import day_before
from p2pmed.medical.patient.closing import still_pregnant
from p2pmed.medical.patient.search import page_lines
from p2pmed.sentences import join_sentences, say, say_check, say_count, say_instead

_NEVER_EMPTY: Final = ("amount", "lasting", "medicine", "pregnancy_status", "result", "value")
"""The fields of a visit in which 0, false or an empty text says something."""
LISTS: Final = {
    "waiting": say("Waiting"),
    "open": say("Checked in on an earlier day, but no visit was recorded"),
    "apart": say("This visit was changed on two computers: check its medicines"),
    "clashes": say("Entered on two computers while they were not connected"),
    "twice": say("This was entered on two computers. Did it really happen once or twice?"),
    "missed": say("Missed visits"),
    "came": say("Referrals received"),
    "sent": say("Referrals sent, no answer yet"),
    "ended": say("Referrals closed by the hospital"),
    "cancelled": say("Referrals closed by the sender"),
    "results": say("New results"),
    "calls": say("To call about a result"),
    "asked": say("Questions from patients"),
    "confirm": say("Reported to have died: please confirm"),
}
SOON: Final = {"first": say("See first"), "next": say("See this patient next")}
CLOSED_URGENCY: Final = {
    "first": say("Emergency referral closed"),
    "next": say("Urgent referral closed"),
}


def today(answer: Mapping[str, Any]) -> list[str]:
    """Each list that is not empty."""
    lines = [answer["day"]]
    for name, title in LISTS.items():
        rows = answer.get(name, ())
        count = answer["counts"].get(name, len(rows))
        row = _cancelled_row if name == "cancelled" else partial(_row, name)
        if count:
            lines += ["", say("{0}: {1}", title, count)]
            lines += column_lines([row(each) for each in rows], empty="")
    if answer["unread"]:
        lines += [
            "",
            say(
                "still loading {0}: the lists may be incomplete",
                say_count(answer["unread"], "patient"),
            ),
        ]
    return lines if len(lines) > 1 else [*lines, say("nobody is waiting, and nothing is due")]


def due(answer: Mapping[str, Any]) -> list[str]:
    """A line for each appointment."""
    rows = [
        (
            row["day"],
            row["patient"][:8],
            row["name"],
            row["phone"],
            say("{0} late", say_count(row["late"], "day")) if row["late"] else "",
        )
        for row in answer["patients"]
    ]
    return column_lines(rows, empty=say("no patient was found")) + page_lines(answer)


def _cancelled_row(row: Mapping[str, Any]) -> Sequence[str]:
    """Nobody is to be seen first, so the level is worded as the referral's urgency."""
    name = row["name"] or say("Name hidden: you have no access")
    urgency = CLOSED_URGENCY.get(row["level"], "")
    return (row["patient"][:8], name, row["text"], row["day"], urgency, row["record"][:8])


def _row(name: str, row: Mapping[str, Any]) -> Sequence[str]:
    when = say("{0} late", say_count(row["late"], "day")) if name == "missed" else ""
    if name == "waiting" and row["since"]:
        when = say("since {0}", local_iso_time(row["since"])[11:])
    if row.get("taken_by"):
        when = say("called in by {0}", row["taken_by"])
    if name in ("clashes", "twice", "ended"):
        when = row["record"][:8]
    if name == "apart":
        when = say("visit {0}", row["record"][:8])
    text = say(IN_THE_RECORD) if row["text"] == IN_THE_RECORD else row["text"]
    why = join_sentences(", ", [*map(say, row["danger"]), *filter(None, [text])])
    call = row["phone"] if name in ("missed", "calls", "confirm", "asked") else ""
    more = say("and {0} more", row["more"]) if row["more"] else ""
    marks = join_sentences(" ", filter(None, (SOON.get(row["level"], ""), when, more)))
    return (row["patient"][:8], row["name"], row["birth_date"], why, marks, call)


def _how_to_give(needs: Sequence[str]) -> list[str]:
    """The visit is saved, so its own command would record it twice."""
    if "second" in needs:
        return [
            say(
                "if the medicine is right, it needs a reason and a second prescriber: "
                "`p2pmed medicines give --because --person`"
            )
            if "because" in needs
            else say(
                "a reason alone is not enough; a second prescriber must sign too: "
                "`p2pmed medicines give --because --person`"
            )
        ]
    reason = say("if the medicine is right, give a reason: `p2pmed medicines give --because`")
    return [reason] if needs else []


def recorded(answer: Mapping[str, Any]) -> list[str]:
    """What was saved, what to look at again, and who must be seen first."""
    lines = [say_check("LOOK AT ONCE: {0}", each) for each in answer["allergies"]]
    lines += [
        say_check("NOT GIVEN: {0}: {1}", drug, " ".join(found))
        for drug, found in answer["held_because"].items()
    ]
    lines += _how_to_give(answer["held_needs"])
    lines.append(say("saved: visit {0}", answer["visit"][:16]))
    lines += [say("  {0} {1}", say(each["label"]), each["text"]) for each in answer["measured"]]
    for each in answer["counts_as"]:
        if not each["counts_as"]:
            picks = (say_instead(e["pick"], e["label"]) for e in each["options"])
            near = join_sentences(", ", picks)
            lines.append(
                say(
                    "still needs a diagnosis code: {0} (`p2pmed reports code`: {1})",
                    each["words"],
                    near,
                )
            )
        elif each["kind"] == "reason" and each["counts_as"] != each["words"]:
            lines.append(
                say(
                    "{0} counts as a reason for the visit, not as a case: {1}",
                    each["words"],
                    each["counts_as"],
                )
            )
        elif each["counts_as"] != each["words"]:
            lines.append(say("{0} counts as: {1}", each["words"], each["counts_as"]))
    if answer["planned"]:
        lines.append(say("next visit: {0}", day(answer["planned"])))
    lines += [
        say("{0} will last until {1}", drug, day(day_before(used_up)))
        for drug, used_up in answer["short"].items()
    ]
    if answer["died"]:
        lines.append(say("this patient {0}", death(answer)))
    lines += [say("not handed out: {0}", each) for each in answer["packs"]]
    lines += [say("not checked: {0}", say(each)) for each in answer["unchecked"]]
    lines += [
        say("confidential, hidden from other facilities: {0}", each) for each in answer["closed"]
    ]
    lines += [
        say("visible to everyone who can read this record: {0}", each)
        for each in answer["left_open"]
    ]
    lines += still_pregnant(answer)
    lines += [say_check("NOT IN THE RECORD YET: {0}", each["text"]) for each in answer["withheld"]]
    if answer["withheld"]:
        lines.append(say("the patient's card is needed to save this: `p2pmed visits complete`"))
    return [*lines, *_alarms(answer), *_to_do(answer)]


def amended(answer: Mapping[str, Any]) -> list[str]:
    """Format a corrected visit: what was removed, and then what was saved."""
    removed = (say("withdrawn: {0}", each["text"]) for each in answer["removed"])
    return [*removed, *recorded(answer)]


def once(answer: Mapping[str, Any]) -> list[str]:
    """Format the answer that something happened once, with what is left to do."""
    return [say("the copy was withdrawn"), *answer["to_do"]]


def stored(answer: Mapping[str, Any]) -> list[str]:
    """Format a saved visit as JSON input for the `visits amend` command, omitting empty fields."""
    return json.dumps(_filled(answer["visit"]), indent=2, ensure_ascii=False).splitlines()


def _filled(value: Any) -> Any:
    if isinstance(value, list):
        return [*map(_filled, value)]
    if not isinstance(value, dict):
        return value
    found = {name: _filled(each) for name, each in value.items() if each is not None}
    return {name: each for name, each in found.items() if each or name in _NEVER_EMPTY}


def _to_do(answer: Mapping[str, Any]) -> list[str]:
    return [say("still to do: {0}", each) for each in answer["to_do"]]


@line_for_each("entries", empty=say("nothing is waiting for a patient's card"))
def withheld(each: Mapping[str, Any]) -> TableLine:
    """A line for each entry that waits."""
    return (each["patient"][:8], each["day"], each["text"])


def completed(answer: Mapping[str, Any]) -> list[str]:
    """What is in the record now."""
    return [say("saved: {0}", each["text"]) for each in answer["entries"]]


def discarded(answer: Mapping[str, Any]) -> list[str]:
    """What will be in no record."""
    return [say("deleted: {0}", each["text"]) for each in answer["entries"]]


def _alarms(answer: Mapping[str, Any]) -> list[str]:
    lines, danger = (
        [say("check: {0}", say(each["text"])) for each in answer["questions"]],
        answer["danger"],
    )
    if danger["level"]:
        lines.append(say("{0}: {1}", SOON[danger["level"]], join_sentences(", ", danger["words"])))
    lines += danger["again"]
    return [*lines, say(answer["note"])] if lines else []


def before(answer: Mapping[str, Any]) -> list[str]:
    """Who it is, and what is known."""
    who = join_sentences(" ", filter(None, (answer["name"], answer["birth_date"], death(answer))))
    lines = [who]
    lines += [say("allergy: {0}", each) for each in answer["allergies"]]
    lines += [say("problem: {0}", each) for each in answer["problems"]]
    lines += [say("medicine: {0}", each) for each in answer["medicines"]]
    lines += [
        say("last {0}: {1} ({2})", say(e["label"]), e["text"], e["day"]) for e in answer["measured"]
    ]
    lines += [say("next visit: {0}", answer["planned"])] if answer["planned"] else []
    return lines


def undone(answer: Mapping[str, Any]) -> list[str]:
    """What went with a visit, and what did not."""
    to, danger = answer["moved_to"][:8], answer["danger"] or {"words": (), "again": ()}
    return [
        say("the visit was moved to {0}", to) if to else say("the visit was withdrawn"),
        *(say("together with the visit: {0}", each["text"]) for each in answer["parts"]),
        *(say_check("CAREFUL: {0}", each) for each in (*danger["words"], *danger["again"])),
        *(say_check("CAREFUL: {0}", each) for each in answer["against"]),
        *(
            say("cancelled; write it again for the right patient: {0}", each["text"])
            for each in answer["rewrite"]
        ),
        *(
            say("not withdrawn, check it: {0} {1}", each["record"][:8], each["text"])
            for each in answer["stays"]
        ),
        *(
            say("not saved until the patient's card is scanned: {0}", each["text"])
            for each in answer["withheld"]
        ),
        *([say("Some records are hidden here: ask the patient.")] * answer["closed"]),
        *_to_do(answer),
    ]


def growth(answer: Mapping[str, Any]) -> list[str]:
    """That the tables are loaded."""
    return [
        say(
            "{0} rows loaded: this device now uses them to assess weight for length", answer["rows"]
        )
    ]
