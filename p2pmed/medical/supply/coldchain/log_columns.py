"""Which columns of a logger's table are the temperature, and in which unit.

Rule: pure. The head decides. Several thermometers, or a unit that is not certain, are asked about.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from enum import Enum
from functools import lru_cache
from typing import Final

from p2pmed.errors import ConfigError, Invalid
from p2pmed.functions.typed_numbers import CHARS_MAX, number_meanings
from p2pmed.sentences import say


class Unit(Enum):
    """The temperature unit of a data logger's file, for files that do not state it."""

    CELSIUS = "celsius"
    FAHRENHEIT = "fahrenheit"


def _words(pattern: str) -> re.Pattern[str]:
    return re.compile(pattern, re.IGNORECASE)


_UNITS: Final = {
    unit: _words(
        rf"(?:[°*\u030a] ?|(?-i:o(?={letter}))(?<![a-z]o)|\bdeg(?:rees?)?[. _]?){letter}\b|{name}"
        rf"|[(\[]{letter}[)\]]|(?:temp\w*|units?|scale)[\"\s:=_,;./]*(?:in )?(?-i:{letter})\b"
        rf"|\A{letter}\Z|(?-i:[ _]{letter})\Z"
    )
    for unit, letter, name in (
        (Unit.CELSIUS, "C", "celsius|centigrade|摄氏"),
        (Unit.FAHRENHEIT, "F", "fahrenheit|华氏"),
    )
}
"""NFKC makes ``oF`` of ``ºF``."""
_WARMTH: Final = _words(r"temp(?!s\b|o\b)|\AT\d?\Z|degrees|温度|حرارة|температур|suhu|အပူချိန်")
_TIME: Final = _words(r"time|date|yyyy|fecha|hora|heure|datum|zeit|时间|日期|وقت|تاريخ")
_OTHER: Final = _words(
    r"alarm|limit|alert|set ?point|dew|ros[ée]e|roc[ií]o|露点|[上下]限|hum[ie]|\brh\b|%|湿度|رطوبة"
    r"|batt|volt|\bmkt\b|offset|\A(no\.?|nr\.?|#|index|id|序号)\Z"
)
_ROOM: Final = _words(r"ambi[ae]n|环境|室温")
_SAME_PROBE: Final = _words(
    r"\b(m[ií]n|m[aá]x)(imum|imal|ima)?\b|\b(low|high)(est)?\b|\b(avg|average|mean|current)\b"
    r"|最[低高]|平均|\btemp\w*|\b(o?[CF]|celsius|fahrenheit)\b|\W"
)
"""What may differ between the columns of one thermometer."""
_PROBE: Final = _words(
    r"\A(sensor|probe|channel|logger|device|serial)( ?(id|name|no\.?|number))?\Z"
)
_DEGREES: Final = re.compile(r"(.*?) ?(?:[°*o] ?)?([CF])?")
_BELOW_ZERO: Final = re.compile(r"\A(?:\(([\d.,]+)\)|([\d.,]+)-)\Z")
"""As a spreadsheet may write it: (0.6), and 0.6-."""


def units_in(text: str) -> set[Unit]:
    """The units that a text names."""
    return {unit for unit, pattern in _UNITS.items() if pattern.search(text)}


def unit_question() -> ConfigError:
    """For a file that names both units, or none where it matters."""
    return Invalid(
        "are these temperatures in °C or in °F?",
        hint="say which: --unit celsius, or --unit fahrenheit",
    )


def temperature(cell: str) -> tuple[int, Unit | None] | None:
    """The hundredths of a degree in a cell, and the unit that stands with them."""
    return _temperature(cell) if len(cell) <= CHARS_MAX else None


@lru_cache(maxsize=2_048)
def _temperature(cell: str) -> tuple[int, Unit | None] | None:
    found = _DEGREES.fullmatch(cell)
    numbers = number_meanings(_BELOW_ZERO.sub(r"-\1\2", found[1].rstrip("°"))) if found else ()
    if found is None or not numbers:
        return None
    return round(numbers[0] * 100), {"C": Unit.CELSIUS, "F": Unit.FAHRENHEIT}.get(found[2])


def names_time(cell: str) -> bool:
    """Whether a cell of a head names a date or a time."""
    return bool(_TIME.search(cell))


def is_head(cells: Sequence[str]) -> bool:
    """Whether a line names a time and something else, and has no number or time of its own."""
    has_value = any(temperature(cell) or re.match(r"\d.*\d:\d\d", cell) for cell in cells)
    return len(cells) > 1 and not has_value and any(map(names_time, cells))


def chosen_columns(
    head: Sequence[str], rows: Sequence[Sequence[str]], times: range, wanted: str
) -> list[int]:
    """The columns of one thermometer; lowest and highest may both be there.

    ``wanted`` is the name or number of a column, or empty. Raises ``ConfigError``.
    """
    for at, name in enumerate(head):
        if _PROBE.match(name) and not wanted:
            probes = {row[at] for row in rows if row[at] and not re.search(r"\d[.,]\d", row[at])}
            if len(probes) > 1:
                raise Invalid("this file has several thermometers", hint="keep one in a copy")
    filled = [
        at
        for at in range(len(head))
        if at not in times and any(temperature(row[at]) for row in rows)
    ]
    if wanted:
        found = [at for at in filled if wanted.casefold() in (head[at].casefold(), str(at + 1))]
    else:
        named = [
            at
            for at, name in enumerate(head)
            if (_WARMTH.search(name) or units_in(name)) and at not in times
            if not _OTHER.search(name)
        ]
        named = [at for at in named if not _ROOM.search(head[at])]
        found = [at for at in filled if at in named or not (named or _OTHER.search(head[at]))]
    probes = {_SAME_PROBE.sub("", head[at].replace("_", " ")).lower() for at in found}
    if len(probes) == 1 and len({head[at] for at in found}) == len(found):
        return found
    if not filled:
        raise Invalid("the lines with a time have no temperature")
    offered = ", ".join(f"{at + 1} ({head[at][:40]})" if head[at] else str(at + 1) for at in filled)
    raise Invalid(
        say("which column has the temperature: {0}?", offered), hint="give its number: --column"
    )
