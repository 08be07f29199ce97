"""The figures of a line that was typed whole, and ``Wish``, which holds them as texts.

Rule: pure. ``order_reader.py`` makes an order of it. A line's dose counts only if every figure of
the line is understood; otherwise it is marked as doubtful, and the gate says so.
"""

from __future__ import annotations

import re
from contextlib import suppress
from functools import lru_cache
from itertools import takewhile
from typing import Final

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical.supply.medicines.dosing.quantities import (
    FORMS,
    MASSES,
    NO_TABLET,
    SWALLOWED_UNITS,
    Unit,
    in_symbols,
    parse_exact_number,
    strength_of,
    unit_in_medicine_name,
)
from p2pmed.medical.supply.medicines.order_values import PrescriptionTerms as PrescriptionTerms
from p2pmed.medical.supply.medicines.orders import Frequency, interval_of
from p2pmed.values import Redacted, replace

_NUMBER: Final = r"(?<![\w.,/])(?:\d{1,2} ?[½¼¾]|\d/\d|\d{1,6}(?:[.,]\d+)?|[½¼¾])"
_PIECES: Final = (
    r"(?:tablets?|tabs?|capsules?|caps?|pills?|sachets?|ampoules?|pieces?|comprim[eé]s?"
    r"|comprimidos?|gélules?|片|粒)(?![a-z])"
)
_AMOUNT: Final = rf"({_NUMBER}) ?({_PIECES}|puffs?\b|[袋包支]|ml\b|(?:{MASSES})\b)?"
_TIMES: Final = {
    **dict.fromkeys(("once", "od", "qd", "qn", "daily"), 1),
    **dict.fromkeys(("twice", "two", "bd", "bid"), 2),
    **dict.fromkeys(("three", "tds", "tid"), 3),
    **dict.fromkeys(("four", "qds", "qid"), 4),
}
_A_DAY: Final = r"(?:(?:a|per|each|every) (?:day|morning|evening|night)|daily)\b"
_OFTEN: Final = re.compile(
    rf"(?:{_AMOUNT}(,? ))?\b(?:(once|twice|(?:\d{{1,2}}|two|three|four)(?= ?(?:times|x) ))"
    rf"(?: ?times| ?x)? {_A_DAY}|(od|bd|bid|tds|tid|qds|qid)\b|every (4|6|8|12|24) hours)",
    re.IGNORECASE,
)
_DAILY: Final = re.compile(rf"{_AMOUNT} {_A_DAY}", re.IGNORECASE)
_DAYS: Final = re.compile(r"(?:\bfor |, ?)(\d{1,3}) days?\b(?! (?:a|per|each))", re.IGNORECASE)
_NOT_IN_NAME: Final = r"(?<!(?<![a-z\d])(?<!\d )[a-wyz])"
"""The number behind a single letter, as in vitamin B12, is part of a name."""
_COUNT: Final = re.compile(
    rf"{_NOT_IN_NAME}(?<![\d.,/])(?<!/ )(\d{{1,6}}) ?{_PIECES}|(?<=, )(\d{{1,6}}) ?ml\b",
    re.IGNORECASE,
)
_STRENGTH: Final = re.compile(
    r"(?<!(?<![a-z\d])[a-z])(?<!(?<![a-z\d])[a-z]\d)"  # nor is it part of a strength
    rf"\d[\d.,/+ ]{{0,32}} ?(?:{MASSES}|iu|units|l|%)(?!\w)(?: ?/ ?[\d.]* ?ml\b)?",
    re.IGNORECASE,
)
_DOSE_WORDS: Final = re.compile(
    r"[½¼¾次]|\b(?:half|quarter|times|daily|morning|noon|midday|evening|night|bedtime|week|kg"
    r"|other day|once|twice)",
    re.IGNORECASE,
)
_OF_PRODUCT: Final = re.compile(
    "|".join((rf"{_NUMBER} ?ml\b", r"\([^\d()]*\)", NO_TABLET.pattern, *FORMS.values())),
    re.IGNORECASE,
)
_SCHEDULE: Final = (
    r"(?:(?P<once>, once only)| at one time"
    r"| in the morning; (?P<evening>[^,;]+) in the evening"
    r"|(?P<needed> as needed)(?:, at most (?P<most>once|\d\d?)(?: times)? a day)?"
    r"| (?P<times>once|twice|\d\d?)(?: times)? (?:a day|on one day (?:(?P<week>a week)"
    r"|in (?P<every>[1-9]\d{0,2})): NOT every day))(?:, |$)"
)
DIRECTIONS: Final = re.compile(rf"(?P<dose>[\d¼½¾][^,;]*?){_SCHEDULE}")
"""The inverse of ``MedicineOrder.schedule``."""
ANY_DOSE: Final = re.compile(rf"(?P<dose>[^,;]+?){_SCHEDULE}")
"""The same where the dose may be any words, such as ``thin layer``."""
UNSAID: Final = " (?)"
"""Behind a dose that is in doubt. Without it, "1 3 times a day" would also read as thirteen."""
_AT_ONCE_MAX: Final = {True: 20, False: 4}
"""Before a comma, more millilitres or pieces are what is handed out, and no dose."""


class LaterDose(Redacted):
    """A later step of a requested regimen, such as a taper: its dose and number of days."""

    dose: str
    """The dose, as it was written."""
    days: int
    """For how many days."""
    times: int = 0
    """A day; 0 keeps those of the dose before."""


class Wish(Redacted, kw_only=True):
    """Internal: the figures of a typed or stored line. Unsigned orders of 0.6.0 have all fields."""

    medicine: str
    """A code or name of the list, or a line as typed: ``Zinc 20 mg, 10 tablets, 1 a day``."""
    dose: str = ""
    """At one time: ``2``, ``1/2`` or ``500 mg``."""
    times: int = 0
    """A day."""
    days: int = 0
    """For how many days."""
    quantity: int = 0
    """In all, in the unit in which it is counted."""
    lot: str = ""
    formula: str = ""
    """The formula of which it is an ingredient; ``dose`` is then that of a whole day."""
    unit: str = ""
    """Of a ``dose`` that is a bare number: a ``DoseUnit``. Empty: the product's usual one."""
    frequency: str = ""
    """A ``Frequency``, such as ``once``, ``as-needed`` or ``weekly``. Empty: every day."""
    every: int = 1
    """Days from one day on which it is taken to the next, where no ``frequency`` says it."""
    evening: str = ""
    """The evening's dose; ``dose`` is then the morning's."""
    route: str = ""
    """A ``Route``. Empty: that of the product's form."""
    lasting: bool | None = None
    """Whether it goes on until a person stops it, or is a course; ``None`` does not say."""
    added_to: str = ""
    """The name of the infusion into which it is mixed."""
    unread: tuple[str, ...] = ()
    """What stood in a page's fields for numbers, and is none."""
    elsewhere: bool = False
    """It is prescribed, for a pharmacy to hand out: the stock here does not matter."""
    directions: str = ""
    """The prescriber's own words, such as ``before meals``."""
    instead: str = ""
    """The name of a medicine on the chart, which stops when this one is given or prescribed."""
    is_repeat: bool = False
    """Whether it is a medicine of the chart once more, unchanged."""
    answered: tuple[str, ...] = ()
    """The marks of the findings that were answered before, if it is a repeat."""
    supplies: bool = True
    """Whether anything is handed out. If not, the treatment is recorded with the amount 0."""
    start: str = ""
    """The ISO date of the first dose, if that is not the day on which it is given."""
    steps: tuple[LaterDose, ...] = ()
    """The doses that follow; their days are part of ``days``."""
    terms: PrescriptionTerms | None = None
    """Of one that is prescribed; ``None`` for those of its last prescription."""
    pack: str = ""
    """In a visit, the scanned code of its pack."""
    infusion: int = 0
    """In a visit, a number that a bag shares with its additives."""


def read_line(wish: Wish) -> Wish:
    """The same with the name alone, and the figures of its line in the fields that were empty."""
    rest, dose, times = wish.medicine, "", 0
    days = _DAYS.findall(rest)
    rest = _DAYS.sub("", rest)
    if often := _OFTEN.search(rest):
        (number, unit, gap), times = often.group(1, 2, 3), _times(often)
        is_dose = number and ("," not in gap or _is_small(number, unit or ""))
        dose = _dose(number, unit) if is_dose else ""
        rest = _without(rest, often, often.end(3) if number and not is_dose else often.start())
    elif daily := _DAILY.search(rest):
        rest = _without(rest, daily, daily.start())
        dose, times = _daily_dose(daily, rest, days), 1
    counts = ["".join(each) for each in _COUNT.findall(rest)]
    name = " ".join(re.sub(r"\s*,[\s,]*$|,(?:\s*,)+", "", _COUNT.sub("", rest)).split())
    has_more = unread_in(name) or re.search(r"\b\d", _STRENGTH.sub("", name))
    if has_more or len(counts) > 1 or len(days) > 1:
        dose, times = (
            (dose.removesuffix(UNSAID) + UNSAID, times) if dose and not wish.dose else ("", 0)
        )
    return replace(
        wish,
        medicine=name.strip(", ") or wish.medicine,
        dose=wish.dose or dose,
        times=wish.times or times,
        days=wish.days or (int(days[0]) if len(days) == 1 else 0),
        quantity=wish.quantity or (int(counts[0]) if len(counts) == 1 else 0),
    )


def _daily_dose(daily: re.Match[str], rest: str, days: list[str]) -> str:
    """The dose of "3 a day". After "2 tablets", which would not last, it may mean three times."""
    dose, counts = _dose(daily[1], daily[2]), ["".join(each) for each in _COUNT.findall(rest)]
    if daily[2] or not daily[1].isdecimal() or len(counts) != 1 or len(days) > 1:
        return dose
    count, needed = int(counts[0]), int(daily[1]) * int(days[0] if days else 1)
    return dose + UNSAID if count <= _AT_ONCE_MAX[False] and count < needed else dose


def read_schedule(wish: Wish, said: re.Match[str]) -> Wish:
    """A wish with the dose and frequency of a match of ``DIRECTIONS``."""
    times = said["times"] or said["most"] or "0"
    every = 7 if said["week"] else int(said["every"] or 1)
    needed = Frequency.AS_NEEDED if said["needed"] else interval_of(every) or ""
    return replace(
        wish,
        dose=said["dose"],
        evening=said["evening"] or "",
        times={"once": 1, "twice": 2}.get(times) or int(times),
        every=every,
        frequency=Frequency.ONCE if said["once"] else needed,
    )


def unread_of(line: str) -> str:
    """The directions of a typed line, unless ``read_line`` has understood every word of them.

    They begin at the first dose, amount or duration. Of what is left from there on, only a
    strength, a form and a name in brackets are no directions.
    """
    read = read_line(Wish(medicine=line))
    same = takewhile(lambda pair: pair[0] == pair[1], zip(line, read.medicine, strict=False))
    at = len([*same])
    is_named_first = any(map(str.isalpha, line[:at]))
    left = _OF_PRODUCT.sub("", _STRENGTH.sub("", read.medicine[at:])) if is_named_first else ""
    _, *behind = _STRENGTH.split(in_symbols(read.medicine))
    has_figures = any(map(str.isnumeric, _OF_PRODUCT.sub("", " ".join(behind))))
    is_dropped = _COUNT.search(line) and not (read.dose or read.quantity)
    is_left = any(map(str.isalnum, left)) or has_figures or unread_in(read.medicine)
    if not (is_left or read.dose.endswith(UNSAID) or is_dropped or _DAYS.findall(line)[1:]):
        return ""
    return line[at:].strip(", ") or line


def has_lone_count(line: str) -> bool:
    """Whether a free-text medicine order has a bare quantity, like "20 tablets", between commas."""
    return any(_COUNT.fullmatch(f", {each.strip()}", 2) for each in line.split(","))


def unread_in(name: str) -> bool:
    """Whether what ``read_line`` has left as the name still speaks of a dose."""
    return _DOSE_WORDS.search(_STRENGTH.sub("", name)) is not None


def times_in(text: str) -> int:
    """The doses a day in ``bd``, ``q8h``, ``twice a day`` or ``3次``; 0 for other words."""
    if (often := _OFTEN.fullmatch(text)) and not often[1]:
        return _times(often)
    if hours := re.fullmatch(r"q(4|6|8|12|24)h", text):
        return 24 // int(hours[1])
    count = re.fullmatch(r"(?:[每一][日天])?([1-6]) ?(?:次|x|times)", text)
    return int(count[1]) if count else _TIMES.get(text.replace(".", ""), 0)


def bare_name(line: str) -> str:
    """A typed line without its strength, form, dose and amount."""
    return _without_form(read_line(Wish(medicine=in_symbols(line))).medicine)


def _without_form(name: str) -> str:
    """A medicine's name without its strength and form."""
    return re.sub("|".join(FORMS.values()), "", _STRENGTH.sub("", name), flags=re.IGNORECASE)


@lru_cache(maxsize=256)  # one visit asks for its medicine's a dozen times
def parts_of(line: str) -> tuple[str, str, str]:
    """The strength, the bare name and the form of a line. Tablets and capsules have no form.

    Equal strengths are spelled alike; a volume stands in for a missing one. What begins with a
    number after a comma is an amount or a direction, and other words there may tell the product.
    """
    named = read_line(Wish(medicine=in_symbols(line))).medicine
    much = "".join(_STRENGTH.findall(named)).replace(" ", "").replace(",", ".").casefold()
    with suppress(*INPUT_ERRORS):
        if one := strength_of(named):
            much = f"{float(one.micrograms / (one.ml or 1) / 1_000):g}mg{'/ml' * bool(one.ml)}"
    head = re.sub(r", \d(?:[^,]|,(?=\d))*", "", line)
    if not much and (volume := re.search(rf"{_NUMBER} ?ml\b", named, re.IGNORECASE)):
        much, head = volume[0].replace(" ", "").casefold(), head.replace(volume[0], "")
    unit, other = unit_in_medicine_name(_STRENGTH.sub("", in_symbols(head))), NO_TABLET.search(head)
    form = other[0].casefold() if other else "" if unit in SWALLOWED_UNITS else unit
    bare = _without_form(named) if head == line else bare_name(head)
    return much, NO_TABLET.sub("", bare, 1).strip(", ") or head, form or ""


def counts_in(line: str, unit: Unit) -> bool:
    """Whether a typed line counts in ``unit``: 100 ml are not 100 bottles, nor tablets boxes."""
    if unit is Unit.PIECE:
        return re.search(r"\d ?pieces?\b", line, re.IGNORECASE) is not None
    in_ml = re.search(r"(?<![/\d.])(?<!/ )[\d.]+ ?ml\b", line, re.IGNORECASE) is not None
    return in_ml is (unit is Unit.ML) or not re.search(rf"{_PIECES}|, \d+ ?ml\b", line)


def _times(often: re.Match[str]) -> int:
    said, short, hours = often.group(4, 5, 6)
    word = (said or short or "").lower()
    return 24 // int(hours) if hours else _TIMES.get(word) or int(word)


def _without(text: str, found: re.Match[str], start: int) -> str:
    """A dose in milligrams that is the line's only such figure is the strength too, and stays."""
    before, is_mass = text[: found.start()], re.fullmatch(MASSES, found[2] or "", re.IGNORECASE)
    if is_mass and not _STRENGTH.search(before):
        start = max(start, found.end(2))
    return text[:start] + text[found.end() :]


def _is_small(number: str, unit: str) -> bool:
    with suppress(*INPUT_ERRORS):
        is_mass = re.fullmatch(MASSES, unit, re.IGNORECASE)
        return (
            bool(is_mass)
            or parse_exact_number(number, "dose") <= _AT_ONCE_MAX[unit.lower() == "ml"]
        )
    return False


def _dose(number: str, unit: str | None) -> str:
    return f"{number} {unit}" if unit else number
