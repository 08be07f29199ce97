"""FHIRPath's operators and functions on single values: numbers, amounts, dates and texts.

Texts, partial dates and most conversions are left to ``fhirpathpy``, which is given one plain value
at a time. The rest is done here: the package cannot compare amounts, converts 1,400 mg to 1 g,
rounds 2.5 to 2, has no power of a fraction, and moves times to UTC without saying so.
"""

from __future__ import annotations

import operator
from calendar import monthrange
from collections.abc import Callable, Mapping
from datetime import date, datetime, timedelta
from decimal import ROUND_HALF_UP, Decimal
from typing import Any, Final

from p2pmed.errors import Invalid
from p2pmed.medical.patient.chart import POUND_GRAMS
from p2pmed.values import Value

TEXT_MAX: Final = 100_000
_WRONG: Final = "a value is of the wrong type"
SINGLE: Final[Mapping[str, tuple[int, ...]]] = {
    **dict.fromkeys(("abs", "ceiling", "exp", "floor", "ln", "sqrt", "truncate"), (0,)),
    **dict.fromkeys(("upper", "lower", "length", "trim", "toChars"), (0,)),
    **dict.fromkeys(("indexOf", "startsWith", "endsWith", "contains", "split"), (1,)),
    **dict.fromkeys(("log", "power", "encode", "decode"), (1,)),
    **{
        f"{how}{what}": (0,)
        for how in ("to", "convertsTo")
        for what in ("Boolean", "Integer", "Decimal", "String", "Date", "DateTime", "Time")
    },
    "convertsToQuantity": (0,),
    "toQuantity": (0, 1),
    "round": (0, 1),
    "substring": (1, 2),
    "replace": (2,),
}
"""Functions of one value, and how many arguments each takes."""
_SIZES: Final[tuple[Mapping[str, str], ...]] = (
    {"m": "1000", "cm": "10", "mm": "1", "[in_i]": "25.4", "[ft_i]": "304.8"},
    {"kg": "1000", "g": "1", "mg": "0.001", "ug": "0.000001", "[lb_av]": POUND_GRAMS},
    {"L": "1000", "l": "1000", "dL": "100", "mL": "1", "ml": "1"},
    {"wk": "604800", "d": "86400", "h": "3600", "min": "60", "s": "1", "ms": "0.001"},
    {"a": "12", "mo": "1"},
)
"""Units of UCUM that can be converted into each other."""
_CALENDAR: Final = {
    "year": "a", "month": "mo", "week": "wk", "day": "d", "hour": "h", "minute": "min",
    "second": "s", "millisecond": "ms",
}  # fmt: skip
_ORDER: Final[Mapping[str, Callable[[Any, Any], bool]]] = {
    "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge, "=": operator.eq,
}  # fmt: skip
_ARITHMETIC: Final[Mapping[str, Callable[[Decimal, Decimal], Decimal]]] = {
    "+": operator.add, "-": operator.sub, "*": operator.mul, "/": operator.truediv,
    "div": operator.floordiv, "mod": operator.mod,
}  # fmt: skip


class Amount(Value):
    """A number with its unit."""

    value: Decimal
    unit: str

    def within(self, unit: str) -> Decimal:
        """Its number in another unit. Raises ``Invalid`` if it cannot be converted."""
        if unit == self.unit:
            return self.value
        for sizes in _SIZES:
            if unit in sizes and self.unit in sizes:
                return self.value * Decimal(sizes[self.unit]) / Decimal(sizes[unit])
        raise Invalid("these units cannot be converted into each other")


def is_number(value: Any) -> bool:
    """Whether it is a number; true and false are none."""
    return isinstance(value, int | Decimal) and not isinstance(value, bool)


def is_time(value: Any) -> bool:
    """Whether it is a date or a time of ``fhirpathpy``."""
    return type(value).__name__ in ("FP_DateTime", "FP_Time")


def amount_of(value: Any) -> Amount | None:
    """An answer or a literal as an amount, if it is one."""
    if isinstance(value, Amount):
        return value
    if isinstance(value, dict):
        if not is_number(value.get("value")):
            return None
        return Amount(Decimal(value["value"]), str(value.get("code") or value.get("unit") or "1"))
    if type(value).__name__ == "FP_Quantity":
        unit = _CALENDAR.get(value.unit.removesuffix("s"), value.unit.strip("'"))
        return Amount(Decimal(value.value), unit)
    return None


def rounded(number: Decimal, places: int) -> Decimal:
    """With at most so many decimals; a half goes away from zero."""
    return number.scaleb(places).to_integral_value(ROUND_HALF_UP).scaleb(-places)


def _package(name: str, *values: Any) -> list[Any]:
    from fhirpathpy.engine.invocations import invocation_registry

    found = invocation_registry[name]["fn"]({}, *values)
    return found if isinstance(found, list) else [] if found is None else [found]


def ordered(sign: str, left: Any, right: Any) -> list[bool]:
    """Whether one is less, more or the same; nothing for a month and a day within it."""
    one, other = amount_of(left), amount_of(right)
    if one and other:
        return [_ORDER[sign](one.value, other.within(one.unit))]
    if one or other:
        raise Invalid("these units cannot be converted into each other")
    if isinstance(left, dict) or isinstance(right, dict):
        raise Invalid(_WRONG)
    if (is_time(left) or is_time(right)) and (first := _day(left)) and (second := _day(right)):
        if type(first) is type(second):
            return [_ORDER[sign](first, second)]
        days = first.toordinal(), second.toordinal()
        return [] if days[0] == days[1] else [_ORDER[sign](*days)]
    return _package(sign, [left], [right])


def _day(value: Any) -> date | None:
    """A whole date, or one with a time and a zone."""
    text = str(value)
    try:
        found = datetime.fromisoformat(text)
    except ValueError:
        return None
    return found if found.tzinfo else found.date() if len(text) == len("2027-03-31") else None


def computed(sign: str, left: Any, right: Any) -> list[Any]:
    """A sum, difference, product or quotient; nothing for a division by zero."""
    if is_number(left) and is_number(right):
        if not right and sign in ("/", "div", "mod"):
            return []
        found = _ARITHMETIC[sign](Decimal(left), Decimal(right))
        is_whole = sign != "/" and isinstance(left, int) and isinstance(right, int)
        return [int(found) if is_whole or sign == "div" else found]
    if sign == "+" and isinstance(left, str) and isinstance(right, str):
        return [left + right]
    one, other = amount_of(left), amount_of(right)
    if other and sign in "+-" and (isinstance(left, str) or is_time(left)):
        return _later(sign, left, other)
    if one and other and sign in "+-/":
        numbers = computed(sign, one.value, other.within(one.unit))
        return numbers if sign == "/" else [Amount(each, one.unit) for each in numbers]
    if one and is_number(right) and sign in "*/":
        return [Amount(each, one.unit) for each in computed(sign, one.value, right)]
    if other and is_number(left) and sign == "*":
        return computed(sign, other, left)
    raise Invalid("these units cannot be converted into each other" if one or other else _WRONG)


def _later(sign: str, moment: Any, by: Amount) -> list[Any]:
    from fhirpathpy.engine.nodes import FP_Quantity

    if day := _day(moment):
        by = Amount(-by.value if sign == "-" else by.value, by.unit)
        if by.unit not in ("a", "mo"):
            seconds = int(by.within("s"))
            is_timed = isinstance(day, datetime)
            span = timedelta(seconds=seconds) if is_timed else timedelta(int(by.within("d")))
            return [(day + span).isoformat()]
        year, month = divmod(day.year * 12 + day.month - 1 + int(by.within("mo")), 12)
        last = monthrange(year, month + 1)[1]
        return [day.replace(year, month + 1, min(day.day, last)).isoformat()]
    words = {code: word for word, code in _CALENDAR.items()}
    return _package(sign, [moment], [FP_Quantity(by.value, words[by.unit])])


def applied(name: str, value: Any, given: list[Any]) -> list[Any]:
    """What a function of ``SINGLE`` gives."""
    amount = amount_of(value)
    if amount and name in ("abs", "round", "ceiling", "floor", "truncate"):
        return [Amount(each, amount.unit) for each in applied(name, amount.value, given)]
    if name == "toQuantity":
        amount = amount or next(map(amount_of, _package(name, [value])), None)
        if amount and given:
            unit = _CALENDAR.get(given[0].removesuffix("s"), given[0])
            return [Amount(amount.within(unit), unit)]
        return [amount] if amount else []
    if name == "toString" and (amount or isinstance(value, bool | Decimal)):
        if amount:
            return [f"{amount.value:f} '{amount.unit}'"]
        return [str(value).lower() if isinstance(value, bool) else format(value, "f")]
    if isinstance(value, dict | Amount):
        raise Invalid(_WRONG)
    if name in ("round", "power", "ln"):
        if not all(map(is_number, (value, *given))):
            raise Invalid(_WRONG)
        return _real(name, Decimal(value), Decimal(given[0] if given else 0))
    if name == "replace" and (value.count(given[0]) * len(given[1]) > TEXT_MAX):
        raise Invalid("it takes too many steps, or its values grow too large")
    if name in ("toDate", "toDateTime", "toTime") and is_time(value):
        value = str(value)
    return _package(name, [value[:10] if name == "toDate" else value], *given)


def _real(name: str, number: Decimal, other: Decimal) -> list[Decimal]:
    """Nothing where the result is no real number."""
    if name == "round":
        return [rounded(number, int(other))]
    if name == "ln":
        return [number.ln()] if number > 0 else []
    return [] if number < 0 and other != other.to_integral_value() else [number**other]
