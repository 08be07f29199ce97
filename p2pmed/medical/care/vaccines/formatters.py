"""Answers about vaccines as lines for people."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from p2pmed.functions.columns import TableLine, column_lines, line_for_each, verdict_lines
from p2pmed.functions.table_files import left_out_lines
from p2pmed.sentences import join_sentences, say, say_as, say_check, say_count, say_stop

VERDICTS: Final = {
    "too-young": say("too young"),
    "too-soon": say("too soon"),
    "too-near-live": say("too soon after another live vaccine"),
    "dose-0": say("dose 0"),
    "extra": say("extra dose"),
    "dated-ahead": say("dated in the future"),
}


def dropped(names: Sequence[str]) -> list[str]:
    """A warning that names the vaccines which a schedule ends."""
    listed = join_sentences(", ", map(say, names))
    return (
        [
            say_check(
                "CAREFUL: these vaccines are not in this table, so they will leave the schedule: "
                "{0}",
                listed,
            )
        ]
        if names
        else []
    )


def published(answer: Mapping[str, Any]) -> list[str]:
    """How many vaccines, from when on, and whether somebody answers for them."""
    result = say("{0}, from {1}", say_count(answer["vaccines"], "vaccine"), answer["since"])
    unconfirmed, ended = answer["unconfirmed"], dropped(answer.get("dropped", ()))
    return [say("published: {0}", result), *left_out_lines(answer), *ended] + (
        [
            say_check(
                "CAREFUL: nobody has confirmed {0} of these vaccines for this country",
                unconfirmed,
            )
        ]
        if unconfirmed
        else []
    )


def card(answer: Mapping[str, Any]) -> list[str]:
    """Each vaccine with its doses, and what is next."""
    born = say(", born {0}", answer["birth_date"]) if answer["birth_date"] else ""
    lines = [say("{0}{1}", answer["name"], born)]
    lines += _caution(answer)
    lines += [say_check("CAREFUL: {0}", each) for each in answer["against"]]
    rows = [
        (
            each["name"],
            _stands(each),
            join_sentences(", ", map(_dose, each["doses"])),
        )
        for each in answer["lines"]
    ]
    rows += [(each["name"], "", _dose(each)) for each in answer["others"]]
    return lines + column_lines(rows, empty=say("no vaccination is known"))


def _stands(line: Mapping[str, Any]) -> str:
    """What is next of a vaccine."""
    result = {
        "complete": say("complete"),
        "ahead": say("dose {0} from {1}", line["dose"], line["due"]),
        "possible": say("dose {0} may be given; due {1}", line["dose"], line["due"]),
        "due": say_check("DOSE {0} TODAY", line["dose"]),
        "late": say_check("DOSE {0} TODAY: late", line["dose"]),
        "over": say("no longer given at this age"),
        "barred": say_check("NOT NOW"),
    }
    return result[line["stand"]]


def _dose(dose: Mapping[str, Any]) -> str:
    odd = dose["not_given"] and say("not given: {0}", dose["not_given"])
    odd = odd or VERDICTS.get(dose["verdict"] or "", "")
    return say("{0}{1}", dose["day"] or say("no date"), say(" ({0})", odd) if odd else "")


def gave(answer: Mapping[str, Any]) -> list[str]:
    """What was recorded, what is odd, and when the next one is due."""
    number = say(" {0}", answer["dose"]) if answer["dose"] else ""
    lot = say(", lot {0}", answer["lot"]) if answer["lot"] else ""
    what = (
        say(" not given: {0}", answer["not_given"])
        if answer["not_given"]
        else say("{0}{1}", number, lot)
    )
    lines = [
        say("recorded: {0}{1}", answer["name"], what),
        say("record {0}", answer["record"][:16]),
    ]
    lines += [say_check("CAREFUL: {0}", each) for each in answer["doubts"]]
    lines += [say("next dose from {0}", answer["following"])] if answer["following"] else []
    if answer["left"] is not None:
        lines.append(say("the vial has {0} left", say_count(answer["left"], "dose")))
    return lines


def due(answer: Mapping[str, Any]) -> list[str]:
    """Who is to be vaccinated, and how many are late in each village."""
    rows = [
        (
            each["patient"][:8],
            each["name"],
            each["birth_date"],
            each["village"],
            each["phone"] or (each["address"] if each["address"] != each["village"] else ""),
            join_sentences(", ", map(_vaccine, each["vaccines"])),
        )
        for each in answer["people"]
    ]
    lines = column_lines(rows, empty=say("nobody"))
    lines += [say("and {0} more: --limit", answer["more"])] if answer["more"] else []
    return [*lines, "", *_villages(answer["villages"])]


def _vaccine(vaccine: Mapping[str, Any]) -> str:
    late = say(" (late)") if vaccine["stand"] == "late" else ""
    return say("{0} {1}{2}", vaccine["name"], vaccine["dose"], late)


def _villages(villages: Sequence[Mapping[str, Any]]) -> list[str]:
    rows = [
        (
            each["village"] or say("no village recorded"),
            say(
                "{0} of {1} have had a first dose and are late for the next",
                each["late"],
                each["followed"],
            ),
        )
        for each in villages
    ]
    return column_lines(rows, empty=say("no children are being followed up here"))


def opened(answer: Mapping[str, Any]) -> list[str]:
    """What to write on the vial."""
    lot = say(", lot {0}", answer["lot"]) if answer["lot"] else ""
    return [
        say("{0}{1}: {2}", answer["name"], lot, say_count(answer["doses"], "dose")),
        say("write on the vial: {0}, until {1}", answer["vial"], answer["until"]),
        *(say_check("CAREFUL: {0}", each) for each in answer["doubts"]),
    ]


def taken_out(answer: Mapping[str, Any]) -> list[str]:
    """Until when they may be used."""
    if answer["verdict"] != "applied":
        return verdict_lines(answer)
    what = say("{0}, lot {1}, team {2}", answer["name"], answer["lot"], answer["team"])
    return [
        say(
            "{0}: outside the cold chain until {1}; throw away what is left then",
            what,
            answer["until"],
        ),
        say(
            "throw a vial away if its vial monitor is dark; throw all vials away if "
            "the 40 °C indicator has changed colour"
        ),
    ]


@line_for_each("vials", empty=say("no vial is open"))
def vials(each: Mapping[str, Any]) -> TableLine:
    """What is left, and how long."""
    return (
        each["vial"],
        each["name"],
        say("lot {0}", each["lot"]) if each["lot"] else "",
        say("open too long: throw it away")
        if each["over"]
        else say("enough for {0} more", each["left"]),
        say("until {0}", each["until"]),
        say("team {0}", each["team"]) if each["team"] else "",
    )


def closed(answer: Mapping[str, Any]) -> list[str]:
    """What became of vials."""
    titles = {
        "thrown": say("empty or thrown away (doses left)"),
        "kept": say("back to the refrigerator, open (doses left)"),
        "sealed": say("returned unopened, according to the stock book: count these vials"),
        "outside": say("stays with the team, outside the cold chain"),
    }
    lines = [
        line
        for name, title in titles.items()
        if answer[name]
        for line in (say("{0}:", title), *(say("  {0}", each) for each in answer[name]))
    ]
    return lines or [say("no vial was open")]


def vaccine_day(answer: Mapping[str, Any]) -> list[str]:
    """Vials out and back, doses given, left and wasted; and who got a dose twice."""
    lines = [answer["day"], *_sums(answer["teams"], answer["sums"])]
    for each in answer["twice"]:
        where = join_sentences(" and ", each["givers"])
        lines.append(
            say_check(
                "TWICE: {0} got {1} at {2}. {3}",
                each["name"],
                each["vaccine"],
                where,
                each["phone"],
            )
        )
    return lines


def needed(answer: Mapping[str, Any]) -> list[str]:
    """How much to order, and whether its vials are too large."""
    smaller = say("order smaller vials: with these, most doses in each vial would be thrown away")
    return [
        say(
            "{0}: {1}, of which {2} % are wasted",
            answer["name"],
            answer["amount"],
            answer["wastage"],
        ),
        *([smaller] if answer["smaller"] else []),
    ]


def use(answer: Mapping[str, Any]) -> list[str]:
    """Each place, and all together."""
    days = say("{0} to {1}", answer["since"], answer["until"])
    return [days, *_sums(answer["lines"], answer["sums"])]


def _sums(lines: Sequence[Mapping[str, Any]], sums: Sequence[Mapping[str, Any]]) -> list[str]:
    vials, doses = (
        (say("out"), say("opened"), say("back"), say("broken"), say("missing")),
        (say("given"), say("wasted"), say("left")),
    )
    heads = (say("at"), say("vaccine"), *vials, *doses, say("wastage"))
    rows = [_team(each, each["team"] or say("clinic")) for each in lines]
    rows += [_team(each, say("all")) for each in sums]
    return column_lines([heads, *rows] if rows else [], empty=say("no vial was opened"))


def _team(line: Mapping[str, Any], team: str) -> Sequence[Any]:
    counts = (
        say("out"),
        say("opened"),
        say("back"),
        say("broken"),
        say("missing"),
        say("given"),
        say("wasted"),
        say("left"),
    )
    return (
        team,
        line["name"],
        *(str(line[name]) for name in counts),
        say("{0} %", line["wastage"]),
    )


def reported(answer: Mapping[str, Any]) -> list[str]:
    """Who is told, and what nobody may give."""
    lines = [say("reported: event {0}", answer["event"][:8])]
    lines.append(
        say("notified: {0}", answer["county"])
        if answer["county"]
        else say("CALL your health office")
    )
    if answer["held"]:
        lines.append(
            say_stop(
                "HELD: do not give any vaccine from lot {0} here. Keep the vial and its box.",
                answer["held"],
            )
        )
    return lines


def events(answer: Mapping[str, Any]) -> list[str]:
    """Each event with its details, for whoever may read them."""
    lines = []
    for each in answer["events"]:
        found = (each["classified"] or each["found"] or "").replace("-", " ")
        stand = say(found) if found else say("not investigated")
        grave = (
            say_check("SERIOUS ({0})", say_as("name", each["serious"]))
            if each["serious"]
            else say("not serious")
        )
        held = say(", lot held") if each["held"] else ""
        lines.append(
            say(
                "{0}  {1}  {2}  {3} {4}  {5}{6}: {7}",
                each["event"][:8],
                each["day"],
                each["place"],
                each["vaccine"],
                each["lot"],
                grave,
                held,
                stand,
            )
        )
        lines += [say("  {0}", say("Withdrawn"))] if each["withdrawn"] else []
        lines += [say("  {0}", detail) for detail in each["details"]]
    return lines or [say("no adverse event is known")]


def _caution(card: Mapping[str, Any]) -> list[str]:
    if not card["missing"]:
        return []
    if any(each["stand"] in ("due", "late") for each in card["lines"]):  # advice despite a gap
        return [say_check("CAREFUL: {0}", say(card["missing"]))]
    return [say("No advice: {0}.", say(card["missing"]))]
