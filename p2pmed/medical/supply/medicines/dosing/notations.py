"""Read the usual notations for an order's frequency and route, such as ``1-0-1`` or ``PO``. Pure.

Rule: a notation fills the order's fields only if all its words are understood and agree with the
numbers beside it. Any other word may change the schedule, as "a week" does. The words are
model-made.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Sequence
from contextlib import suppress
from fractions import Fraction
from typing import Final

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical.supply.medicines.dosing.quantities import json_decimal, parse_exact_number
from p2pmed.medical.supply.medicines.forms import Route
from p2pmed.medical.supply.medicines.order_values import Amount, MedicationOrder
from p2pmed.medical.supply.medicines.orders import Frequency, interval_of
from p2pmed.medical.supply.medicines.wishes import times_in, unread_of
from p2pmed.values import replace

ONCE_ONLY: Final = "once only"
"""A single dose. A bare ``once`` beside several days means once on each of them."""
CHARS_MAX: Final = 80
NUMBER_WORDS: Final = {
    **{word: str(at) for at, word in enumerate("一二三四五六七八九十", 1)},
    **{word: str(at) for at, word in enumerate(("one", "two", "three", "four", "five"), 1)},
    **{word: str(at) for at, word in enumerate(("six", "seven", "eight", "nine", "ten"), 6)},
    "两": "2",
    "半": "½",
    "half": "½",
}
_FREQUENCIES: Final = {
    **dict.fromkeys(("prn", "sos", "as needed", "必要时"), Frequency.AS_NEEDED),
    **dict.fromkeys(("stat", "st", "立即", ONCE_ONLY), Frequency.ONCE),
    **dict.fromkeys(("qod", "隔日"), Frequency.EVERY_OTHER_DAY),
    **dict.fromkeys(("qw", "每周"), Frequency.WEEKLY),
    **dict.fromkeys(("every day", "a day", "每日", "每天"), Frequency.DAILY),
    **{each.value: each for each in Frequency},
}
_ROUTES: Final = {
    Route.ORAL: "p/?o|per os|per oral|orally|mouth|(?:voie |v[ií]a )?orale?|vo|口服|内服|بالفم",
    Route.SUBLINGUAL: "s/?l|sublinguall?[ye]|舌下(?:含服)?",
    Route.INHALED: "inh|inhalation|(?:雾化)?吸入",
    Route.SKIN: "topical(?:ly)?|外用|外涂",
    Route.EYE: "ophthalmic|滴眼",
    Route.EAR: "otic|滴耳",
    Route.NOSE: "(?:intra)?nasal(?:ly)?|滴鼻",
    Route.RECTAL: "pr|per rectum|rectall?[ye]|直肠给药|纳肛",
    Route.VAGINAL: "pv|vaginall?[ye]|阴道给药",
    Route.IM: "i/m|intramuscul(?:ar|arly|aire)|肌注|肌[肉内]注射",
    Route.IV: "i/v|intravenous(?:ly)?|intraveineuse|intravenosa|静脉",
    Route.SC: "s/c|sq|subcut(?:aneous(?:ly)?)?|皮下(?:注射)?",
}
_IN_FIGURES: Final = {
    **NUMBER_WORDS,
    "une": "1",
    "deux": "2",
    "trois": "3",
    "quatre": "4",
    "una": "1",
    "dos": "2",
    "tres": "3",
    "cuatro": "4",
    "ثلاث": "3",
    "أربع": "4",
    "once": "1x",
    "twice": "2x",
    "thrice": "3x",
    "مرة": "1x",
    "مرتين": "2x",
    "十二": "12",
    "other": "2",
    "second": "2",
    "third": "3",
    "alternate": "every 2",
    "隔日": "每2日",
    "隔天": "每2日",
    "fortnightly": "every 2 weeks",
}
# In 周二 the figure names a weekday, and the figures of 二十 cannot be replaced one by one.
_WORD: Final = re.compile(r"周[一二三四五六](?!次)|[一二三四五六七八九十两]+|隔[日天]|[a-zء-ي]+")
_EVERY: Final = "(?:every|each|q|toutes les|tous les|cada|每|كل) ?"
_PER: Final = rf"(?:{_EVERY}|(?:in a|a|per|par|al|a la|por|في|/) ?|1(?=[日天周]))"
_HOURS: Final = "(?:hourly|hrly|hours?|hrs?|heures|horas|h|小时|ساعات|ساعة)"
_DAY: Final = "(?:days?|jours?|d[ií]as?|d|j|日|天|اليوم)"
_WEEK: Final = "(?:weeks?|wk|w|semaines?|semanas?|周)"
_SLOT: Final = r"(?:\d/\d|\d(?:\.\d\d?)?)"
_PHRASES: Final = {
    "slots": rf"{_SLOT}(?: ?[-+–] ?{_SLOT}){{2,3}}",
    "hours": rf"(?:{_EVERY}\d\d? ?{_HOURS}|\d\d?[ -]?(?:hourly|hrly))(?:1次)?",
    "days": rf"{_EVERY}[1-9]\d? ?{_DAY}",
    "weekday": r"(?:on |every )?(?:mon|tues|wednes|thurs|fri|satur|sun)days?"
    r"|每?周[一二三四五六日]",
    "month": rf"{_PER}(?:month|mois|mes|月)|monthly",
    "weeks": rf"{_EVERY}[1-9]\d? ?{_WEEK}|{_PER}{_WEEK}|weekly",
    "daily": rf"{_PER}{_DAY}|daily|everyday|diario|يومي(?:ا|اً|ًا)|日(?=\d)",
    # Behind other words, a bare figure may count days or tablets.
    "times": r"[1-9] ?(?:times?|x|×|fois|veces|vez|次|مرات|(?=/))|\A[1-9]\Z",
    "latin": "od|qd|bd|bid|tds|tid|qds|qid",
    "needed": "prn|sos|(?:as|when|if) (?:needed|required)|si besoin|必要时|需要时|按需",
    "meal": r"(?:before|after|with) (?:meals?|food)|on an empty stomach|[ap]c|[饭餐][前后]服?|空腹"
    r"|(?:avant|après|pendant) les? repas|(?:antes de|después de|con) las comidas",
    "moment": r"(?:(?:in the|at|every|each|before|after|with|le|au|por la) )?(?:mornings?|noon"
    r"|afternoon|evenings?|night(?:ly)?|bedtime|breakfast|lunch|dinner|matin|midi|soir|coucher"
    r"|mañana|noche)|mane|nocte|q?hs|qn|q[ap]m"
    r"|每?(?:早[上晨]?|晨|中午?|(?<!中)晚上?睡前|晚上?|睡前)",
    "filler": r"and|et|y|各1次|[ ,;&、()]",
}
"""Of several that fit, the first holds."""
_PHRASE: Final = re.compile(
    "|".join(f"(?P<{kind}>{words})(?!(?<=[a-z])[a-z])" for kind, words in _PHRASES.items())
)
_SLOTS_IN_LINE: Final = re.compile(
    rf"(?<= )({_PHRASES['slots']})(?: ?[x×] ?(\d+) ?days?)?(?![^ ,])"
)
_DOSE_SLOT: Final = r"(?:\d/\d|\d{1,4}(?:\.\d{1,6})?)"
_SLOTS_AS_DOSE: Final = re.compile(rf"{_DOSE_SLOT}(?: ?[-+–] ?{_DOSE_SLOT}){{2,3}}")
"""Only in the dose's own field are larger numbers, such as insulin's, surely no hours."""
_NAMED_SLOTS: Final = re.compile(rf"早({_SLOT})[ ,]?(?:中({_SLOT})[ ,]?)?晚({_SLOT})")
_PARTS_OF_DAY: Final = ("morning|breakfast|matin|mañana|mane|qam|[早晨]", "noon|lunch|midi|中")
"""The words of the morning and of midday; any other is of the evening."""
_AND: Final = ("and", "et", "y", "&", "、")
_DAYS_APART: Final = {"weekday": (7,), "month": (28, 30, 31)}
_Phrases = Sequence[tuple[str, str]]


def route_in(text: str) -> Route | None:
    """The route that a word such as ``PO`` or 肌注 names."""
    if not (word := " ".join(text.casefold().replace(".", "").split())):
        return None
    named = (e for e in Route if word in (e.value, e.words()) or re.fullmatch(_ROUTES[e], word))
    return next(named, None)


def frequency_in(text: str) -> tuple[Frequency | None, int]:
    """What a word for a frequency means, and the doses a day that the word itself says."""
    phrase = " ".join(text.casefold().replace("_", " ").split())
    named = _FREQUENCIES.get(phrase) or _FREQUENCIES.get(phrase.replace(" ", "-"))
    if named or not phrase:
        return named, 0
    return (Frequency.DAILY, times) if (times := times_in(phrase)) else (None, 0)


def in_fields(said: MedicationOrder) -> MedicationOrder:
    """Move what an order's frequency says in a notation into the fields for numbers."""
    if _says_days(said.route):  # "po weekly" is not understood, and is no daily dose
        return replace(said, frequency=f"{said.frequency} {said.route}".strip(), route="")
    words = said.frequency.strip()
    if words.casefold() == Frequency.ONCE and said.times <= 1 < said.days and not said.evening_dose:
        return replace(said, frequency=Frequency.DAILY, times=1)
    if words in ("", Frequency.DAILY):
        return _with_slots_as_dose(said)
    if frequency_in(words)[0] and words.casefold() != "qn":  # that also says when
        return said
    return _with_phrases(said, _phrases_in(words)) or said


def _says_days(route: str) -> bool:
    """Whether the words in place of a route say anything of the days on which it is taken."""
    if not route or route_in(route):
        return False
    named = {frequency_in(each)[0] for each in re.findall(r"\w+", route)} - {None, Frequency.DAILY}
    kinds = {each.lastgroup for each in _PHRASE.finditer(_plain(route), 0, CHARS_MAX)}
    return bool(named or kinds & {"days", "weeks", "needed", *_DAYS_APART})


def slots_in_words(line: str) -> tuple[str, str]:
    """Respell the doses of a typed line: ``1-0-1`` as ``1 2 times a day``.

    Also returns the notation, if it says more: a time of day, or unequal doses.
    """
    if not (found := _SLOTS_IN_LINE.search(line)):
        return line, ""
    doses = [*filter(None, _slots(found[1]))]
    days = f" for {found[2]} days" if found[2] else ""
    if not doses or _may_be_steps(_slots(found[1])):
        return line, ""
    text = f"{line[: found.start()]}{doses[0]} {len(doses)} times a day{days}{line[found.end() :]}"
    if unread_of(text):
        return line, ""
    return text, found[1] if len({*doses}) > 1 or _says_more([("slots", found[1])]) else ""


def _with_slots_as_dose(said: MedicationOrder) -> MedicationOrder:
    """``1-0-1`` is also typed in place of the dose."""
    if not slots_in(said.dose):
        return said
    moved = replace(said, dose=None, frequency=str(said.dose))
    return _with_phrases(moved, [("slots", _plain(str(said.dose)))]) or said


def slots_in(dose: Amount) -> list[Fraction]:
    """The numbers of a dose such as ``2-1-1``; none for any other dose."""
    text = _plain(dose) if isinstance(dose, str) else ""
    return _slots(text) if _SLOTS_AS_DOSE.fullmatch(text) else []


def _plain(text: str) -> str:
    text = unicodedata.normalize("NFKC", text).casefold().replace("⁄", "/")
    text = " ".join(re.sub(r"(?<=[a-z])\.", "", text).replace("_", " ").split())
    text = _WORD.sub(lambda word: _IN_FIGURES.get(word[0], word[0]), text)
    return "-".join(named.groups("0")) if (named := _NAMED_SLOTS.fullmatch(text)) else text


def _phrases_in(phrase: str) -> _Phrases:
    """The kind and the text of each phrase; none if anything is left over."""
    text = _plain(phrase)
    found = [(each.lastgroup or "", each[0]) for each in _PHRASE.finditer(text, 0, CHARS_MAX)]
    return found if "".join(each for _, each in found) == text else ()


def _with_phrases(said: MedicationOrder, phrases: _Phrases) -> MedicationOrder | None:
    """``None`` unless the phrases and the order's numbers make one schedule."""
    kinds = {kind for kind, _ in phrases} - {"filler"}
    counts = {*_doses_a_day(phrases), *filter(None, [said.times])}
    counts |= _doses_by_moments(phrases, counts)
    intervals = {*_intervals(phrases), said.every} - {0, 1}
    if not kinds or len(counts) > 1 or len(intervals) > 1 or 0 in counts:
        return None
    times, every = max(counts, default=0), max(intervals, default=1)
    if not (_is_schedule(said, kinds, times, every) and _fits_calendar(phrases, every)):
        return None
    frequency = Frequency.AS_NEEDED if "needed" in kinds else interval_of(every) or Frequency.DAILY
    timed = replace(said, frequency=frequency, times=times, every=every)
    return _with_words(said, timed, phrases)


def _with_words(
    said: MedicationOrder, timed: MedicationOrder, phrases: _Phrases
) -> MedicationOrder | None:
    """Add to a timed order the doses and the directions that its notation holds."""
    if _says_more(phrases):
        timed = replace(timed, directions=f"{said.frequency}, {said.directions}".strip(", "))
    if not (slots := _slots(dict(phrases).get("slots", ""))):
        return timed
    return None if _may_be_steps(slots) and not said.times else _with_slots(timed, slots)


def _may_be_steps(slots: Sequence[Fraction]) -> bool:
    """``4-3-2-1`` is also how a taper is written, one dose on each day."""
    return all(slots) and sorted({*slots}) in ([*slots], [*reversed(slots)])


def _is_schedule(said: MedicationOrder, kinds: set[str], times: int, every: int) -> bool:
    if said.evening_dose:
        return times in (0, 2) and every == 1 and "needed" not in kinds
    if kinds & {"weeks", "days", *_DAYS_APART}:
        # Twice a week is not twice on one day of it, and "daily every other week" is 7 doses.
        return times <= 1 and not kinds & {"daily", "needed"}
    return bool(times) or ("meal" not in kinds and every == 1)


def _fits_calendar(phrases: _Phrases, every: int) -> bool:
    """One weekday or "monthly" gives no interval of its own, but may repeat the order's."""
    named = [_DAYS_APART[kind] for kind, _ in phrases if kind in _DAYS_APART]
    return not named or (len(named) == 1 and every in named[0])


def _says_more(phrases: _Phrases) -> bool:
    """Whether the patient needs the words too: for a meal, a time of day, or a least gap."""
    said = dict(phrases)
    slots = _slots(said.get("slots", ""))
    if len({*slots} - {0}) == 1 and not (slots[0] and slots[-1]):  # unequal ones are spelled out
        return True
    return bool(said.keys() & {"meal", "moment", "weekday"}) or said.keys() >= {"hours", "needed"}


def _figure(text: str) -> int:
    return int(found[0]) if (found := re.search(r"\d+", text)) else 1


def _doses_a_day(phrases: _Phrases) -> Iterator[int]:
    """Yield what each phrase says; 0 for a number that does not fit into a day."""
    for kind, text in phrases:
        if kind == "slots":
            yield sum(map(bool, _slots(text)))
        elif kind == "hours":
            hours = _figure(text)
            yield 24 // hours if hours and not 24 % hours else 0
        elif kind in ("times", "latin"):
            yield times_in(text) or _figure(text)


def _doses_by_moments(phrases: _Phrases, counts: set[int]) -> set[int]:
    """The number of doses that the times of day allow; 0 if it is in doubt.

    "Every night at bedtime" is one dose, and "evening, night" two. So unless an "and" parts two
    words for one time of day, one of the other ``counts`` must decide.
    """
    moments, listed = list[tuple[int, ...]](), 0
    for kind, text in phrases:
        listed += text in _AND
        if kind == "moment":
            moments.append((listed, *(bool(re.search(e, text)) for e in _PARTS_OF_DAY)))
    least, most = len({*moments}), len(moments)
    if least == most:
        return {most} - {0}
    return counts & {*range(least, most + 1)} or {0}


def _intervals(phrases: _Phrases) -> Iterator[int]:
    days = {"days": 1, "weeks": 7}
    return (_figure(text) * days[kind] for kind, text in phrases if kind in days)


def _slots(text: str) -> list[Fraction]:
    """The doses of morning, noon, evening and night; only a 0 if one is no number."""
    with suppress(ZeroDivisionError):
        return [Fraction(each) for each in re.findall(_DOSE_SLOT, text)]
    return [Fraction()]


def _with_slots(said: MedicationOrder, slots: Sequence[Fraction]) -> MedicationOrder | None:
    """Beside a dose, a 1 only marks its time. Any other number is itself the dose."""
    first, *later = filter(None, slots)
    if said.dose and {first, *later} == {1}:
        return said
    if not (_agrees(said.dose, first) and _agrees(said.evening_dose, slots[-1])):
        return None
    said = replace(said, dose=json_decimal(first))
    if {*later} <= {first}:
        return said
    if (said.frequency, said.every) != (Frequency.DAILY, 1) or said.steps:
        return None
    if not any(slots[1:-1]):
        return replace(said, evening_dose=json_decimal(later[0]))
    return replace(
        said, dose="-".join(str(json_decimal(each)) for each in slots), evening_dose=None
    )


def _agrees(dose: Amount, number: Fraction) -> bool:
    with suppress(*INPUT_ERRORS):
        return not dose or parse_exact_number(str(dose), "dose") == number
    return False
