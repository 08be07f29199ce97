"""What somebody typed or chose, as the value that FHIR keeps; a fault is a sentence for them.

Rule: nothing is guessed. What may mean two things, such as 1,250, is asked about again.
"""

from __future__ import annotations

import unicodedata
from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import date
from decimal import Decimal
from typing import Any, Final

import msgspec

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.functions.calendars import Calendar, typed_date
from p2pmed.functions.typed_dates import Stamp, read_stamp
from p2pmed.functions.typed_numbers import measured
from p2pmed.medical.care.forms.questionnaire import Answer, Item, Quantity, Scored
from p2pmed.medical.care.terminology import Coding
from p2pmed.medical.care.visits import is_own_unit
from p2pmed.medical.fhir.json import JsonNumber
from p2pmed.sentences import say
from p2pmed.values import Value, replace

TEXT_MAX: Final = 20_000
YES: Final = {"true": True, "yes": True, "是": True, "false": False, "no": False, "否": False}

Member = tuple[str, Any]
"""The name under which FHIR keeps an answer, such as ``valueCoding``, and its value as JSON."""


class Fault(Invalid):
    """An answer that cannot be kept, with a sentence for the person who gave it."""


class Clock(Value):
    """What day it is, how dates are written, and the zone of the clinic, such as +06:30."""

    day: date
    calendar: Calendar
    zone: str
    time: str = ""
    """Of the day, such as 14:30:00."""

    @property
    def now(self) -> str:
        """As FHIR writes it."""
        return f"{self.day}T{self.time}{self.zone}" if self.time else str(self.day)


class Option(Value):
    """An answer that is offered."""

    key: str
    """What is sent for it."""
    text: str
    member: Member
    weight: Decimal | None = None
    """What it counts for in a score, if that is known."""


def _plain(value: Any) -> Any:
    """A value as JSON, numbers as they were written."""
    if isinstance(value, Decimal):
        return JsonNumber(format(value, "f"))
    if isinstance(value, int) and not isinstance(value, bool):
        return JsonNumber(value)
    if isinstance(value, msgspec.Struct):
        return _plain(msgspec.to_builtins(value, builtin_types=(Decimal,)))
    if isinstance(value, dict):
        return {name: _plain(each) for name, each in value.items()}
    return [_plain(each) for each in value] if isinstance(value, list | tuple) else value


def given(answer: Answer) -> Member:
    """An offered or initial value as it is kept."""
    name, value = answer.member()
    scores = tuple(each for each in answer.extension if each.name in ("ordinalValue", "itemWeight"))
    if isinstance(value, Scored) and scores:
        value = replace(value, extension=(*value.extension, *scores))
    return name, _plain(value)


def _weight(answer: Answer) -> Decimal | None:
    own = (*answer.extension, *(answer.value_coding.extension if answer.value_coding else ()))
    said = (each.value for each in own if each.name in ("ordinalValue", "itemWeight"))
    return next((Decimal(each) for each in said if isinstance(each, int | Decimal)), None)


def options_of(
    answers: Sequence[Answer],
    codes: Sequence[Coding],
    weights: Mapping[tuple[str, str], Decimal] | None = None,
) -> tuple[Option, ...]:
    """What can be chosen: the form's own answers, or the codes of its value set.

    ``weights`` are by system and code; what the form itself says of an answer comes first.
    """
    known = weights or {}
    listed = [
        known.get((each.system, each.code)) if each else None
        for each in (*(answer.value_coding for answer in answers), *codes)
    ]
    own = [*map(_weight, answers), *(None for _ in codes)]
    members = [given(each) for each in answers]
    members += [("valueCoding", _plain(each)) for each in codes]
    plain = [_key(member) for member in members]
    times = Counter(plain)
    return tuple(
        Option(
            key if times[key] == 1 else f"{member[1].get('system', '')}|{key}",
            shown(member),
            member,
            other if weight is None else weight,
        )
        for key, member, weight, other in zip(plain, members, own, listed, strict=True)
    )


def _key(member: Member) -> str:
    value = member[1]
    return value.get("code") or value.get("display", "") if isinstance(value, dict) else str(value)


def shown(member: Member) -> str:
    """A value for people, as it was written."""
    name, value = member
    if name == "valueCoding":
        return str(value.get("display") or value.get("code") or "")
    if name == "valueQuantity":
        return f"{value.get('value', '')} {value.get('unit') or value.get('code') or ''}".strip()
    if name == "valueBoolean":
        return "yes" if value else "no"
    return str(value)


def read_answer(item: Item, text: str, options: Sequence[Option], clock: Clock) -> Member:
    """One answer to a question. Raises ``Fault``."""
    text = text.strip()
    match item.type:
        case "choice" | "open-choice":
            return _chosen(item, text, options)
        case "boolean":
            if text.lower() not in YES:
                raise Fault("yes or no?")
            return "valueBoolean", YES[text.lower()]
        case "decimal" | "integer":
            number = _number(item, text)
            _check_limits(item, number)
            name = "valueInteger" if item.type == "integer" else "valueDecimal"
            return name, JsonNumber(format(number, "f"))
        case "quantity":
            return "valueQuantity", _quantity(item, text)
        case "date":
            return "valueDate", _date(item, text, clock)
        case "dateTime":
            return "valueDateTime", _moment(item, text, clock)
        case "time":
            return "valueTime", _time(text)
    return ("valueUri" if item.type == "url" else "valueString"), _text(item, text)


def _chosen(item: Item, text: str, options: Sequence[Option]) -> Member:
    found = [each for each in options if each.key == text]
    found = found or [each for each in options if each.text.casefold() == text.casefold()]
    if len(found) == 1:
        return found[0].member
    if item.type == "open-choice" and not found:
        return "valueString", _text(item, text)
    raise Fault("choose one of the answers")


def _measured(text: str) -> tuple[Decimal, str]:
    """A number, and what stands behind it."""
    meanings, rest = measured(text)
    if not meanings:
        raise Fault("a number is needed")
    if meanings[1:]:
        raise Fault("is the comma a decimal point? Write 1250 or 1.25")
    return meanings[0], rest


def _number(item: Item, text: str) -> Decimal:
    """It may be followed by the question's own unit."""
    (number, rest), whole = _measured(text), item.type == "integer"
    if rest and not any(_is_unit(rest, each) for each in item.units[:1]):
        raise Fault("a number is needed")
    if whole and number != number.to_integral_value():
        raise Fault("a whole number is needed")
    return number.to_integral_value() if whole else number


def _is_unit(typed: str, unit: Coding) -> bool:
    return typed in (unit.code, unit.display) or (
        unit.code == "kg" and is_own_unit("weight", typed)
    )


def _check_limits(item: Item, number: Decimal) -> None:
    places = item.says("maxDecimalPlaces")
    exponent = number.as_tuple().exponent
    if places is not None and isinstance(exponent, int) and -exponent > places:
        raise Fault(say("at most {0} decimals", places))
    low, high = item.says("minValue"), item.says("maxValue")
    if isinstance(low, int | Decimal) and number < low:
        raise Fault(say("at least {0}", low))
    if isinstance(high, int | Decimal) and number > high:
        raise Fault(say("at most {0}", high))


def _quantity(item: Item, text: str) -> dict[str, Any]:
    """``70 kg``; without a unit where there is only one."""
    number, typed = _measured(text)
    _check_limits(item, number)
    units = item.units
    fitting = [each for each in units if _is_unit(typed, each)]
    if not fitting and not typed and len(units) == 1:
        fitting = list(units)
    if units and not fitting:
        raise Fault(
            say("in which unit? {0}", ", ".join(each.display or each.code for each in units))
        )
    unit = fitting[0] if fitting else Coding(display=typed)
    made = Quantity(
        value=number, unit=unit.display or unit.code, system=unit.system, code=unit.code
    )
    return dict(_plain(made))


def _date(item: Item, text: str, clock: Clock) -> str:
    try:
        found = typed_date(text, clock.calendar, clock.day, say("date"))
    except INPUT_ERRORS as error:
        raise Fault(error.with_hint if error.hint else error.sentence) from None
    if not found:
        raise Fault("a date is needed, such as 2027-03-31")
    low, high = item.says("minValue"), item.says("maxValue")
    if isinstance(low, str) and found < low[: len(found)]:
        raise Fault(say("not before {0}", low))
    if isinstance(high, str) and found > high[: len(found)]:
        raise Fault(say("not after {0}", high))
    return found


def _moment(item: Item, text: str, clock: Clock) -> str:
    """A date, or a date with a time in the clinic's zone."""
    stamp = read_stamp(text)
    if stamp is None:
        return _date(item, text, clock)
    if not stamp.date:
        raise Fault("enter the full date with the time")
    return f"{_date(item, stamp.date, clock)}T{_clock(stamp)}{_zone(stamp, text) or clock.zone}"


def _zone(stamp: Stamp, text: str) -> str:
    if stamp.zone_s is None or text.endswith("Z"):
        return "" if stamp.zone_s is None else "Z"
    hours, minutes = divmod(abs(stamp.zone_s) // 60, 60)
    return f"{'-' if stamp.zone_s < 0 else '+'}{hours:02}:{minutes:02}"


def _time(text: str) -> str:
    stamp = read_stamp(text)
    return _clock(None if stamp is None or stamp.date or stamp.zone_s is not None else stamp)


def _clock(stamp: Stamp | None) -> str:
    if stamp is None or stamp.second >= 86_400:
        raise Fault("a time is needed, such as 14:30")
    return f"{stamp.second // 3_600:02}:{stamp.second // 60 % 60:02}:{stamp.second % 60:02}"


def _text(item: Item, text: str) -> str:
    most = min(item.max_length or TEXT_MAX, TEXT_MAX)
    if len(text) > most:
        raise Fault(say("at most {0} characters", most))
    if len(text) < (item.says("minLength") or 0):
        raise Fault(say("at least {0} characters", item.says("minLength")))
    if item.type == "url" and (":" not in text or any(char.isspace() for char in text)):
        raise Fault("an address is needed, such as https://clinic.example")
    if any(unicodedata.category(char) == "Cc" and char not in "\n\r\t" for char in text):
        raise Fault("the text contains a character that cannot be shown")
    return text
