"""Rows for people: columns as wide as their widest value."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from functools import wraps
from itertools import zip_longest
from typing import Any, Final

from p2pmed.functions.incomplete import Incomplete
from p2pmed.sentences import (
    LanguageCatalogue,
    Row,
    in_words,
    join_sentences,
    say,
    say_check,
    say_code,
)
from p2pmed.system.local_time import local_datetime, utc_at

DECIMALS: Final = {
    **dict.fromkeys(("BIF", "CLP", "DJF", "GNF", "ISK", "JPY", "KMF", "KRW"), 0),
    **dict.fromkeys(("PYG", "RWF", "UGX", "VND", "VUV", "XAF", "XOF", "XPF"), 0),
    **dict.fromkeys(("BHD", "IQD", "JOD", "KWD", "LYD", "OMR", "TND"), 3),
}
"""Of the minor unit, where ISO 4217 has other than two."""


TableLine = tuple[Any, ...]
EMPTY: Final[tuple[Any, ...]] = (None, [], {}, "")
"""What a field holds that says nothing."""
CODED: Final = frozenset({"gender", "kind", "level", "state", "status", "urgency", "verdict"})
"""Fields that hold codes of ours, and nothing that people typed."""
_UNDATED: Final = "1970-01-01T00:00:00Z"
"""The time of a device's news when it has sent none, or its clock cannot be trusted."""


def column_lines(rows: Sequence[Sequence[Any]], *, empty: str) -> list[str]:
    """One line per row; ``empty`` if there is none."""
    table = [["-" if value in (None, "") else value for value in row] for row in rows]
    return _rows(table) or [empty]


def line_for_each(
    field: str, *, empty: str
) -> Callable[[Callable[[Mapping[str, Any]], TableLine]], Callable[[Mapping[str, Any]], list[str]]]:
    """Turn the cells of one item into the words of an answer that lists such items in ``field``."""
    return lambda cells: wraps(cells)(
        lambda answer: column_lines([cells(each) for each in answer[field]], empty=empty)
    )


def fields(rows: Sequence[tuple[str, Any]]) -> list[str]:
    """Names with their values; a value's further lines begin below its first."""
    return _rows(rows)


def _rows(table: Sequence[Sequence[Any]]) -> list[str]:
    lines: list[str] = []
    for place, text in enumerate(_aligned(table)):
        row = Row(text)
        row.english, row.values, row.table, row.place = "", tuple(table[place]), table, place
        lines.append(row)
    return lines


def _aligned(table: Sequence[Sequence[Any]]) -> list[str]:
    texts = [[*(str(cell).replace("\n", " ") for cell in row[:-1]), str(row[-1])] for row in table]
    widths = [max(map(_width, column)) for column in zip_longest(*texts, fillvalue="")]
    return [_padded(row, widths) for row in texts]


def _padded(row: Sequence[str], widths: Sequence[int]) -> str:
    """The cells of a row; only the last one may have several lines."""
    *first, last = row
    head = "".join(
        value + " " * (width - _width(value) + 2)
        for value, width in zip(first, widths, strict=False)
    )
    return (head + last.replace("\n", "\n" + " " * _width(head))).rstrip()


def lines_in(lines: Iterable[str], text: LanguageCatalogue) -> Iterator[str]:
    """What an answer says, in another language; columns are as wide as its words need."""
    tables: dict[int, list[str]] = {}
    for line in lines:
        if not isinstance(line, Row):
            yield in_words(line, text)
            continue
        if id(line.table) not in tables:
            table = [[in_words(each, text) for each in row] for row in line.table]
            tables[id(line.table)] = _aligned(table)
        yield tables[id(line.table)][line.place]


def _width(text: str) -> int:
    """Places that ``text`` takes on a terminal: Chinese characters take two, accents none."""
    if text.isascii():
        return len(text)
    from wcwidth import wcswidth

    return width if (width := wcswidth(text)) >= 0 else len(text)  # a control character has none


INCOMPLETE: Final = say_check("CAREFUL: not complete, the county may have more")


def _is_as_of(value: object) -> bool:
    return isinstance(value, dict) and {"source", "recent", "news"} <= value.keys()


def as_of_lines(as_of: Mapping[str, Any] | None) -> list[str]:
    """The date of an answer about another place, from the JSON of its ``AsOf``."""
    if not as_of:
        return []
    gaps = gap_lines(as_of.get("gaps", ()))
    absent = (
        say(
            "Nothing has come from this clinic's computer {0} since {1}: "
            "what it has recorded may be missing.",
            each["name"],
            say("an unknown date") if each["since"] == _UNDATED else local_iso_time(each["since"]),
        )
        for each in as_of.get("absent", ())[:1]
        if each["old"]
    )
    return [*_date_lines(as_of), *gaps, *absent]


def gap_lines(gaps: Iterable[Mapping[str, Any]]) -> list[str]:
    """A notice for the JSON of each ``NewsGap``."""
    return [
        say(
            "A computer of {0} was lost or restored from a backup: "
            "what it recorded from {1} to {2} may be missing.",
            each["place"],
            say("an unknown date") if each["since"] == _UNDATED else local_iso_time(each["since"]),
            local_iso_time(each["until"]),
        )
        for each in gaps
    ]


def gap_question(computer: str, since: str) -> str:
    """The question that can end a gap, which began at the ISO 8601 moment ``since``."""
    when = say("an unknown date") if since == _UNDATED else local_iso_time(since)
    return say(
        "All that {0} recorded up to {1} is back. "
        "Was anything recorded on it later, before it was lost or restored?",
        computer,
        when,
    )


def _date_lines(as_of: Mapping[str, Any]) -> list[str]:
    if not as_of["time"] or not (as_of["source"] == "county" or as_of["old"]):
        return []
    date, place = local_iso_time(as_of["time"]), as_of["place"] or say("the county")
    if as_of["time"] == _UNDATED:
        return [say_check("CAREFUL: no reliably dated update has come from {0}.", place)]
    if as_of["source"] == "own" and not as_of["place"]:
        return sync_lines(as_of)
    if not as_of["old"]:
        return [say("as of {0}, according to the county", date)]
    return [_old_line(as_of, date, place)]


def sync_lines(as_of: Mapping[str, Any]) -> list[str]:
    """Up to when a place's own rows include other places' entries, if ``as_of`` has a date."""
    if not as_of["time"] or as_of["time"] == _UNDATED:
        return []
    date = local_iso_time(as_of["time"])
    return [say("Visits at other facilities are shown if they reached the county by {0}.", date)]


def is_set_by_gap(as_of: Mapping[str, Any]) -> bool:
    """``AsOf.is_set_by_gap``, from its JSON."""
    gaps = ((each["place"], each["since"]) for each in as_of.get("gaps", ()))
    return as_of.get("own_gap") or (as_of["old"] and (as_of["place"], as_of["time"]) in gaps)


def _old_line(as_of: Mapping[str, Any], date: str, place: str) -> str:
    if is_set_by_gap(as_of):
        return say_check("CAREFUL: as of {0}. Later records of {1} may be lost.", date, place)
    return say_check("CAREFUL: as of {0}. Nothing newer has come from {1}.", date, place)


def _warns(as_of: Mapping[str, Any] | None) -> bool:
    """Whether its date is shown as a caution. That of a place's own rows is only a notice."""
    return bool(as_of and as_of["old"] and (as_of["source"] != "own" or as_of["place"]))


def answer_lines(answer: Mapping[str, Any], words: Callable[[Any], list[str]]) -> list[str]:
    """What ``words`` say of an answer, after whom part of a name has found, and a caution."""
    found = people_lines(answer.get("found", ()))
    as_of = next((each for each in answer.values() if _is_as_of(each)), None)
    found += _incomplete_lines(answer, as_of)
    found += as_of_lines(as_of)
    if answer.get("no_match"):
        found.append(say_check("CAREFUL: {0}", answer["no_match"]))
    found += _restriction_lines(answer)
    notes = ("found", "record_incomplete", "out_of_reach", "no_match", *_RESTRICTION_NOTES)
    return _each_once(found, words({k: each for k, each in answer.items() if k not in notes}))


def _incomplete_lines(answer: Mapping[str, Any], as_of: Mapping[str, Any] | None) -> list[str]:
    if answer.get("out_of_reach"):
        return [say_check("CAREFUL: not complete, older records cannot be reached right now")]
    if Incomplete.KEYS_AWAITED in answer.get("incomplete_because", ()):
        return [say_check("CAREFUL: not complete, the clinic's other patients are still to come")]
    return [INCOMPLETE] if answer.get("record_incomplete") and not _warns(as_of) else []


def _each_once(notices: list[str], lines: Iterable[str]) -> list[str]:
    """Put notices before an answer's lines, unless it has them itself, as a report has its gaps."""
    own = [*lines]
    return [*(each for each in notices if each not in own), *own]


_RESTRICTION_NOTES: Final = ("restriction_unchecked", "linked_not_granted")


def _restriction_lines(answer: Mapping[str, Any]) -> list[str]:
    found = []
    if answer.get("restriction_unchecked"):
        unchecked = say(
            "this device cannot read all restricted entries, so a word of theirs may stay open: "
            "run `p2pmed patient exposed` on a device that can"
        )
        found.append(say_check("CAREFUL: {0}", unchecked))
    for each in answer.get("linked_not_granted", ()):
        left = say(
            "a linked registration needs separate permission, and may hold allergies: {0}",
            each[:12],
        )
        found.append(say_check("CAREFUL: {0}", left))
    return found


def people_lines(people: Sequence[Mapping[str, Any]]) -> list[str]:
    """A line for each patient: digits, name, birth date, sex, and a death."""
    rows: list[tuple[Any, ...]] = [
        (
            each["patient"][:12],
            each["name"],
            each["birth_date"],
            sex(each),
            death(each),
        )
        for each in people
    ]
    rows = rows if any(row[-1] for row in rows) else [row[:-1] for row in rows]
    return column_lines(rows, empty="") if rows else []


def field_lines(answer: Mapping[str, Any]) -> list[str]:
    """An answer field by field."""
    return fields([(_called(name), _plain(value, name)) for name, value in _shown_fields(answer)])


def finding_lines(findings: Iterable[Mapping[str, Any]]) -> list[str]:
    """Each finding's level, topic and sentence, and below it what to do."""
    lines = []
    for row in findings:
        lines.append(f"{row['level']:<4}  {row['check']:<10}  {row['says']}")
        if row["do"]:
            lines.append(f"{'':<18}{row['do']}")
    return lines


def place_checks(places: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """A county's places in the form of findings: one for each that has a problem, one for the rest.

    Those that have not started share one.
    They are warnings, since a failure is one of the machine on which the command runs.
    """
    found = []
    waiting = [each for each in places if each["state"] == "prepared"]
    grouped = ("prepared",) if waiting[1:] else ()
    for row in (each for each in places if each["problems"] and each["state"] not in grouped):
        problems = "; ".join(each["says"] for each in row["problems"])
        devices = "".join(f" [{each['name']}: {each['says']}]" for each in row["devices"])
        news = f"; last news {minute_text(row['news_ms'])[:10]}" if row["news_ms"] else ""
        says = f"{row['place']} ({row['state']}): {problems}{news}{devices}"
        found.append({"level": "warn", "says": says, "do": row["do"]})
    if grouped:
        names = ", ".join(each["place"] for each in waiting[:5]) + ", …" * bool(waiting[5:])
        says = f"have a kit, and have not started: {len(waiting)} ({names})"
        found.append({"level": "warn", "says": says, "do": waiting[0]["do"]})
    if count := sum(each["state"] == "ok" for each in places):
        found.append(
            {"level": "ok", "says": f"reported lately, and need nothing: {count}", "do": ""}
        )
    return [{"check": "places", **each} for each in found]


def _shown_fields(answer: Mapping[str, Any]) -> list[tuple[str, Any]]:
    """Fields that say something; if there is none, all of them."""
    reported = [
        each for each in answer.items() if not _is_as_of(each[1])
    ]  # it has a line of its own
    return [each for each in reported if each[1] not in EMPTY] or reported


def _called(name: str) -> str:
    """A field: in English by the name that programs have for it."""
    return say_code(name)


def _plain(value: Any, name: str = "") -> str:
    """A JSON value for people, in the field ``name``."""
    if value in EMPTY:
        return "-"
    match value:
        case str() if name in CODED:
            return say_code(value)
        case bool():
            return say("yes") if value else say("no")
        case {"device": str(), "name": _}:
            return device_text(value)
        case dict():
            return join_sentences(
                ", ", (say("{0} {1}", _called(n), _plain(v, n)) for n, v in _shown_fields(value))
            )
        case [dict(), *_]:
            return join_sentences("\n", map(_plain, value))
        case list():
            return join_sentences(", ", map(_plain, value))
    return value if isinstance(value, str) else str(value)


def device_text(device: Mapping[str, Any] | None) -> str:
    """A device as its name and place, or the first digits of its key."""
    if not device or not device.get("device"):
        return "?"
    name = device.get("name") or str(device["device"])[:12]
    return f"{name} ({device['place']})" if device.get("place") else str(name)


def sex(person: Mapping[str, Any]) -> str:
    """Of a person; what is not known is said to be the sex."""
    return say("sex unknown") if person["gender"] == "unknown" else say_code(person["gender"])


def is_dated_ahead(died: str | None) -> bool:
    """Whether a date of death is after tomorrow, which may be today where it was written."""
    tomorrow = local_datetime(datetime.now(UTC)).date() + timedelta(days=1)
    return died is not None and died[:1].isdigit() and died > tomorrow.isoformat()


def death(person: Mapping[str, Any]) -> str:
    """That the person has ``died``, in words; empty if nothing says so."""
    died = person.get("died")
    if is_dated_ahead(died):
        return say("died {0} (a date in the future: check it)", died)
    return "" if not died else say("has died") if died == "yes" else say("died {0}", died)


def oddities(record: Mapping[str, Any]) -> str:
    """What a reader must know of a record before trusting it; empty if nothing is odd."""
    refusal = str(record["refusal"]).replace("_", " ")
    reason = say(refusal) if refusal else say("not accepted")
    marks = {
        "late": say("written down {0}", day(record["recorded"])),
        "dated ahead": say("dated in the future"),
        "before the birth": say("dated before the birth"),
        "retracted": say("taken back"),
        "superseded": say("replaced by a later version"),
        "conflict": say("two versions: somebody must choose"),
        "disputed": say("disputed by the patient"),
        "from a computer that has left the clinic": say("from a computer that has left the clinic"),
        "a change waits": say("a change needs an administrator's decision"),
        "contested": say("written on a computer that was blocked"),
        "refused": say("refused: {0}", reason),
        "refused by the county": say("refused by the county"),
        "judged elsewhere": say("another group of computers decides about it"),
        "unqualified": say("not allowed: {0}", reason),
        "forked": say("from a computer with conflicting records"),
        "erased": say("erased"),
    }
    return join_sentences(", ", (marks[mark] for mark in record["marks"] if mark in marks))


def minute_text(wall_ms: int | None) -> str:
    """A moment by this machine's time zone, to the minute."""
    if wall_ms is None:
        return "?"
    try:
        return local_datetime(wall_ms).strftime("%Y-%m-%d %H:%M")
    except OverflowError, OSError, ValueError:
        return "?"


def local_iso_time(text: str) -> str:
    """A moment in ISO 8601 by this machine's time zone, to the minute."""
    try:
        return local_datetime(datetime.fromisoformat(text)).strftime("%Y-%m-%d %H:%M")
    except OverflowError, ValueError:
        return text


def moment_text(moment_ms: int) -> str:
    """ISO 8601 in UTC; a moment outside the calendar is shown as its number."""
    try:
        return utc_at(moment_ms).strftime("%Y-%m-%dT%H:%M:%SZ")
    except OverflowError, OSError, ValueError:
        return f"{moment_ms} ms"


def utc_text(moment_ms: int) -> str:
    """A moment in UTC for people, to the second; any number that a file may hold."""
    try:
        return utc_at(moment_ms).strftime("%Y-%m-%d %H:%M:%S UTC")
    except OverflowError, OSError, ValueError:
        return "at no time that a calendar knows"


def size_text(size: int) -> str:
    """Bytes for people."""
    if size < 1024 * 1024:
        return f"{max(1, size // 1024)} KiB"
    if size < 1024**3:
        return f"{size / 1024**2:.1f} MiB"
    return f"{size / 1024**3:.1f} GiB"


def same_disk_lines(same: bool) -> list[str]:
    """What a person should know of a file on the home's own disk."""
    text = say(
        "this file is on the same disk as this computer's records: copy it to a USB drive or "
        "another disk"
    )
    return [text] if same else []


def day(text: str) -> str:
    """The date, by this machine's time zone, of a moment in ISO 8601."""
    try:
        return local_datetime(datetime.fromisoformat(text)).strftime("%Y-%m-%d")
    except OverflowError, ValueError:
        return text[:10]


def money_text(minor: int | None, currency: str) -> str:
    """An amount as people write it: 1500 fen are 15.00 CNY."""
    if minor is None:
        return "?"
    if minor < 0:
        return f"-{money_text(-minor, currency)}"
    decimals = DECIMALS.get(currency, 2)
    whole, rest = divmod(minor, 10**decimals)
    part = f".{rest:0{decimals}}" if decimals else ""
    grouped = f"{whole:,}" if part or whole >= 10**6 else whole  # 1,250 alone has two meanings
    return f"{grouped}{part} {currency}".rstrip()


def plain_money(amount: int, currency: str) -> str:
    """An amount for a spreadsheet's cell: without its currency, and without groups of digits."""
    return money_text(amount, currency).removesuffix(f" {currency}").replace(",", "")


def verdict_lines(answer: Mapping[str, Any]) -> list[str]:
    """What became of a transaction that was written."""
    if answer["verdict"] == "applied":
        return [say("{0}  {1}", say_code(answer["level"]), answer["id"])]
    verdict, meaning = answer["verdict"], say(answer["meaning"] or "")
    is_refused = verdict != "carried"  # else another ledger decides
    lines: list[str] = [say("refused: {0}. {1}", verdict, meaning) if is_refused else meaning]
    lines.append(say("it is kept as {0}", answer["id"]))
    lines += [
        say(
            "  {0} {1}: {2} for {3}",
            say_code(each["role"]),
            each["person"][:12],
            say_code(each["reason"]),
            repr(each["scope"]),
        )
        for each in answer.get("unfit", ())
    ]
    if answer.get("contradicts"):
        lines.append(say("it contradicts {0}", answer["contradicts"]))
    return lines
