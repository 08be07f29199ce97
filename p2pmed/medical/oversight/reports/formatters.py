"""The answers of ``node.reports`` as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, TypeAlias

from p2pmed.functions.columns import column_lines, gap_lines, verdict_lines
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.oversight.reports.tally import MEASURES
from p2pmed.sentences import join_sentences, say, say_as, say_check, say_instead

ResultJson: TypeAlias = Mapping[str, Any]
MEASURES_HEAD: Final = (
    *(say("At the start"), say("Received"), say("Used"), say("Discarded")),
    *(
        say("Sent to other facilities"),
        say("Returned to the supplier"),
        say("Lost"),
        say("Carried over"),
        say("Adjusted"),
    ),
    *(say("At the end"), say("Days out of stock"), say("Monthly use"), say("What to order")),
)


def uncounted_lines(gaps: ResultJson) -> list[str]:
    """What was not counted."""
    sentences = {
        "unread": say_check(
            "CAREFUL: not complete, patients still to be read: {0}", gaps["unread"]
        ),
        "closed": say_check(
            "CAREFUL: records that cannot be opened here, and are not counted: {0}", gaps["closed"]
        ),
        "undated": say_check("CAREFUL: not counted, records without a day: {0}", gaps["undated"]),
        "phones": say_check(
            "CAREFUL: not counted, lists and visits on phones: {0}", gaps["phones"]
        ),
        "uncoded": say_check("CAREFUL: entries that wait to be coded: {0}", gaps["uncoded"]),
        "proposed": say_check(
            "CAREFUL: counted by a proposed code, which nobody has confirmed: {0}",
            gaps.get("proposed"),
        ),
        "undiagnosed": say_check(
            "CAREFUL: positive tests that have no diagnosis, and so count as no case: {0}",
            gaps.get("undiagnosed"),
        ),
        "imported": say_check(
            "CAREFUL: not counted, cases that were imported as another facility's: {0}",
            gaps.get("imported"),
        ),
        "no_outcome": say_check(
            "CAREFUL: pregnancies that ended, nobody recorded how: {0}", gaps["no_outcome"]
        ),
        "no_cause": say_check(
            "CAREFUL: cases that died, nobody recorded of what: {0}", gaps["no_cause"]
        ),
    }
    return [sentence for name, sentence in sentences.items() if gaps.get(name)]


def uncounted(answer: ResultJson) -> list[str]:
    """A line for each entry."""
    rows = (
        (e["patient"][:8], e["day"], e["name"], e["text"], say(e["why"])) for e in answer["cases"]
    )
    return [join_sentences("  ", each) for each in rows] or [say("nothing waits")]


def to_be_coded(answer: ResultJson) -> list[str]:
    """A line for each wording, with what it may count as."""
    rows = [
        (
            str(e["entries"]),
            e["kind"],
            e["words"],
            e["counts_as"] or join_sentences(", ", map(_option, e["options"])),
            say("proposed: {0}", e["proposed"]) if e.get("proposed") else "",
        )
        for e in answer["lines"]
    ]
    more = [say("and {0} more", answer["more"])] if answer["more"] else []
    return [*column_lines(rows, empty=say("Nothing needs a diagnosis code.")), *more]


def _option(option: ResultJson) -> str:
    return say_instead(option["pick"], option["label"])


def coded(answer: ResultJson) -> list[str]:
    """How many entries count now."""
    return [say("entries coded: {0}", answer["entries"]), *verdict_lines(answer)]


def cautions(answer: ResultJson) -> list[str]:
    """What to know before a report is believed or signed."""
    lines = (
        uncounted_lines(answer["not_counted"])
        + _silent_lines(answer)
        + gap_lines(answer.get("gaps", ()))
    )
    for each in answer.get("not_deducted", ()):
        name = say_as("medicine", each["name"]) if each["name"] else say("other medicines")
        lines.append(
            say_check(
                "CAREFUL: handed out, and not taken from the stock: {0} ({1})", name, each["times"]
            )
        )
    short = (e for e in answer.get("stock", ()) if e["closing"] is None and e["used"] is not None)
    lines += (
        say_check("CAREFUL: more was handed out than the book had. Count: {0}", name)
        for name in map(_goods, short)
    )
    if not answer["is_over"]:
        lines.append(say("This period is not over."))
    if answer["needs_revision"]:
        lines.append(
            say_check("CAREFUL: this report has changed since it was signed: sign it again")
        )
    if answer.get("recounted"):
        lines.append(say("These are the signed numbers. This version would count:"))
    for each in (*answer["changed"], *answer.get("recounted", ())):
        lines.append(
            say("{0}: {1}, now {2}", each["label"], *map(_n, (each["signed"], each["now"])))
        )
    return lines


def _silent_lines(answer: ResultJson) -> list[str]:
    return [
        say_check("CAREFUL: entries of {0} may be missing. Connect it before you sign.", name)
        for name in answer.get("absent", ())
    ]


def absent(answer: ResultJson) -> list[str]:
    """The places that are in no total, and what the others did not count."""
    lines = []
    for each in answer["places"]:
        place = each["place"]
        lines += {
            "missing": [say_check("CAREFUL: no report from {0}", place)],
            "closed": [say_check("CAREFUL: the report of {0} does not open on this device", place)],
            "other_definition": [say_check("CAREFUL: {0} counted by another definition", place)],
        }.get(each["state"], [])
        lines += gap_lines(each.get("gaps", ()))
        gaps = dict(each["not_counted"] or {})
        if proposed := gaps.pop("proposed", 0):
            lines.append(say_check("CAREFUL: {0} counted by proposed codes: {1}", place, proposed))
        if count := sum(gaps.values()):
            lines.append(say_check("CAREFUL: {0} could not count everything: {1}", place, count))
    return lines


def part_words(part: str) -> list[str]:
    """The ages and the sex of a part of a row, such as ``0-<5y:f``."""
    found = []
    for at, each in enumerate(filter(None, part.split(":"))):
        ages = each.removeprefix("0-").replace("-<", " – <").replace("y", "").replace("m", "")
        known = {
            "f": say("female"),
            "m": say("male"),
            "?": say("sex not known") if at else say("age not known"),
        }
        aged = say("{0} years", ages) if "y" in each else say("{0} months", ages)
        found.append(known.get(each, aged))
    return found


def _part(part: str) -> str:
    return say_instead(part, join_sentences(", ", part_words(part)))


def _measure(name: str) -> str:
    return say_instead(name, MEASURES_HEAD[MEASURES.index(name)])


def _goods(row: ResultJson) -> str:
    """A medicine with its unit, which a report holds as one text."""
    return read_stored_sentence(str(row["name"]), "stock")


def _n(value: int | None) -> str:
    return "?" if value is None else str(value)


def _numbers(answer: ResultJson) -> list[str]:
    rows = [
        (
            row["label"],
            _n(row["total"]),
            "" if row["percent"] is None else say("/ {0} = {1} %", row["of"], row["percent"]),
            join_sentences(
                "  ", (say("{0} {1}", _part(part), n) for part, n in row["parts"].items() if n)
            ),
            say("proposed: {0}", row["proposed"]) if row.get("proposed") else "",
        )
        for row in answer["rows"]
    ]
    stock = [
        (_goods(row), *(say("{0} {1}", _measure(e), _n(row[e])) for e in row if e in MEASURES))
        for row in answer["stock"]
    ]
    title = f"{answer['period']}: {answer['first']} - {answer['last']}"
    return [title, *column_lines(rows, empty=""), *(column_lines(stock, empty="") if stock else ())]


def report(answer: ResultJson) -> list[str]:
    """The numbers, then who signed and what to know."""
    by = answer["signed"]
    signed = [say("revision {0}, signed by {1}", by["revision"], by["by"])] if by else []
    return [*_numbers(answer), *signed, *cautions(answer)]


def totals(answer: ResultJson) -> list[str]:
    """The numbers, and who is missing."""
    return [*_numbers(answer), *absent(answer)]


def as_reason(text: str) -> str:
    """A visit's reason, marked so that nobody takes it for a diagnosis."""
    return say("Reason for the visit: {0}", text) if text else ""


def register(answer: ResultJson) -> list[str]:
    """A line for each visit."""
    names = "day", "name", "sex", "attendance", "tests", "diagnoses", "treatment"
    lines = (
        {**e, "diagnoses": e["diagnoses"] or as_reason(e.get("reason", ""))}
        for e in answer["lines"]
    )
    rows = [
        (str(e["number"]), *(e[n] for n in names), say("proposed") if e.get("is_proposed") else "")
        for e in lines
    ]
    return [*column_lines(rows, empty=say("No visits.")), *uncounted_lines(answer["not_counted"])]


def signed(answer: ResultJson) -> list[str]:
    """Which revision, and what it lacks."""
    title = say("{0}: revision {1}", answer["period"], answer["revision"])
    alone = say("no county is known here: print the report, or save it as a file")
    lines = [title] if answer.get("has_county", True) else [title, alone]
    lines += gap_lines(answer.get("gaps", ()))
    return [*lines, *uncounted_lines(answer["not_counted"]), *verdict_lines(answer)]


def saved(answer: ResultJson) -> list[str]:
    """The files, and what is not in them."""
    return [*answer["files"], *answer["notes"]]


def delivered(answer: ResultJson) -> list[str]:
    """Place by place."""
    return [
        line
        for each in answer["places"]
        for line in (say("{0}: {1}", each["place"], each["state"]), *each["notes"])
    ]
