"""A chart as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.columns import column_lines, death, is_set_by_gap, sex, sync_lines
from p2pmed.medical.patient.search import outdated, page_lines, status_mark
from p2pmed.medical.patient.timelines import missing
from p2pmed.sentences import join_sentences, say

CLOSED_MEDICINES: Final = say(
    "Medicines from another facility may be hidden here. Ask what else the patient takes."
)


def _age_or_death(answer: Mapping[str, Any]) -> list[str]:
    """Her age while she lives; afterwards, which other facility has recorded her death."""
    if not answer["died"]:
        return [say("age: {0}", _age(*answer["age"]) if answer["age"] else say("not known"))]
    place = answer.get("death_recorded_at")
    return [say("The death was recorded at {0}.", place)] if place else []


def chart(answer: Mapping[str, Any]) -> list[str]:
    """Who it is, and fact by fact what is known."""
    is_partial = any(map(answer.get, ("missing", "awaited", "earlier_namesakes")))
    if answer["missing"] and not answer["closed"]:  # what is hidden is then not closed
        hidden = (
            k for k, v in answer.items() if isinstance(v, dict) and v.get("state") == "closed"
        )
        answer = {**answer, **{name: answer[name] | {"state": "unknown"} for name in hidden}}
    who = (answer["name"], answer["birth_date"], sex(answer), death(answer))
    first = join_sentences(
        ", ", filter(None, (join_sentences(" ", filter(None, who)), outdated(answer)))
    )
    lines = [say("This record was erased") if answer["erased"] else first]
    lines += _age_or_death(answer)
    if answer["weeks_after"] is not None:
        lines.append(say("completed weeks since the pregnancy ended: {0}", answer["weeks_after"]))
    if answer["pregnancy"]["state"] != "none":
        week = say("week {0}", answer["weeks"]) if answer["weeks"] is not None else ""
        request = say("ask how the pregnancy ended") if answer["ask_outcome"] else ""
        due = say("due on {0}", answer["due"]) if answer.get("due") else ""
        result = join_sentences(
            ", ", filter(None, (_state(answer["pregnancy"]), week, due, request))
        )
        lines.append(say("pregnancy: {0}", result))
        if answer.get("overdue"):
            lines.append(say("The birth is overdue: 41 weeks or more."))
    weight = _state(answer["weight"])
    if answer["grams"]:
        again = say("weigh again") if answer["weigh_again"] else ""
        parts = (f"{answer['grams'] / 1_000:g} kg", answer["weighed"], again)
        weight = join_sentences(", ", filter(None, parts))
    lines.append(say("weight: {0}", weight))
    lines += [say("must not have: {0}", each) for each in _lines(answer["must_not_have"])]
    lines += [say("problem: {0}", each) for each in _lines(answer["problems"], is_partial)]
    lines += [say("medicine: {0}", each) for each in _lines(answer["medicines"], is_partial)]
    lines += _closed_medicines(answer)
    for each in answer["medicines"]["stopped"]:
        lines.append(say("tell the patient to stop taking: {0}", each["text"]))
    for each in answer["relatives"]:
        other = each["patient"][:8]
        lines.append(
            say("mother: {0}", other) if each["role"] == "mother" else say("child: {0}", other)
        )
    lines += missing(answer) + _earlier_namesakes(answer) + _synced(answer.get("as_of"))
    lines += [say("a change needs an administrator's decision")] * answer.get(
        "has_waiting_change", False
    )
    lines += _awaited(answer["as_of"]) if answer["awaited"] else ()
    return lines + ([say("Some records are hidden here: ask the patient.")] * answer["closed"])


def matches(answer: Mapping[str, Any]) -> list[str]:
    """What was searched for, and a line for each person."""
    rows = [
        (
            row["patient"][:8],
            row["name"],
            row["birth_date"],
            sex(row),
            *(row["records"][0][name] for name in ("day", "text")),
            status_mark(row["records"][0]),
            say("{0} weeks, due {1}", row["weeks"], row["due"]) if row.get("due") else "",
        )
        for row in answer["patients"]
    ]
    lines = [
        _meant(join_sentences(", ", answer["counts_as"])),
        *column_lines(rows, empty=say("no patient was found")),
    ]
    uncoded = say("entries without a code were searched by their text only")
    return lines + page_lines(answer) + [uncoded] * answer["has_uncoded"]


def latest(answer: Mapping[str, Any]) -> list[str]:
    """What was searched for, and the value with its day."""
    doubt = _state(answer) if answer["state"] != "known" else ""
    result = join_sentences(", ", filter(None, (answer["text"], answer["day"], doubt)))
    closed = [say("Some records are hidden here: ask the patient.")] * answer["closed"]
    return [_meant(answer["counts_as"]), result, *closed]


def _meant(names: str) -> str:
    return say("searched for: {0}", names) if names else say("searched for exactly these words")


def _synced(as_of: Mapping[str, Any] | None) -> list[str]:
    """The date of the last sync. Once that is old, it stands above every answer."""
    if not as_of or as_of["old"] or as_of["source"] != "own" or as_of["place"]:
        return []
    return sync_lines(as_of)


def _earlier_namesakes(answer: Mapping[str, Any]) -> list[str]:
    return [
        say(
            "CAREFUL: {1} may be an earlier record of this patient. If it is, run "
            "`p2pmed link join {0} {1} --reason same-person`; if not, `p2pmed link apart {0}`.",
            answer["patient"][:8],
            each[:8],
        )
        for each in answer.get("earlier_namesakes", ())
    ]


def _closed_medicines(answer: Mapping[str, Any]) -> list[str]:
    return [CLOSED_MEDICINES] if answer["has_closed_medicines"] and not answer["closed"] else []


def _awaited(as_of: Mapping[str, Any]) -> list[str]:
    if not as_of["old"]:
        return [say("This record may not be complete: the county has not sent all of it yet.")]
    request = say("Ask about allergies and medicines, record them, and run `p2pmed chart asked`.")
    return [say("This record may not be complete."), *[request] * is_set_by_gap(as_of)]


def _age(count: int, unit: str) -> str:
    result: dict[str, str] = {
        "about": say("about {0} years", count),
        "years": say("{0} years", count),
        "months": say("{0} months", count),
    }
    return result.get(unit) or say("{0} days", count)


def _lines(listed: Mapping[str, Any], is_partial: bool = False) -> list[str]:
    texts = [
        say("{0} (conflicts with an allergy)", each["text"])
        if each["state"] == "conflict"
        else say("{0} (supply ran out: is it still taken?)", each["text"])
        if each.get("ran_out")
        else each["text"]
        for each in listed["lines"]
    ]
    for at, each in enumerate(listed["lines"]):
        if each.get("restricted"):
            texts[at] = say("{0} (confidential entry)", texts[at])
    if is_partial:
        texts = [say("{0} (as far as known)", each) for each in texts]
    return texts if texts and listed["state"] != "conflict" else [*texts, _state(listed)]


def _state(fact: Mapping[str, Any]) -> str:
    result: dict[str, str] = {
        "known": say("yes"),
        "maybe": say("perhaps"),
        "conflict": say("records contradict each other"),
        "none": say("none known"),
        "closed": say("hidden from this computer"),
    }
    return result.get(fact["state"]) or say("not known")
