"""Whether the text of another program's Dosage says no more than its codes. Pure.

Rule: nothing is taken from the text. Each of its numbers and words must be one of the order that
the codes make, so "except Sundays", or any word that is unknown here, is more.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from fractions import Fraction
from itertools import pairwise
from typing import Final

from p2pmed.errors import ConfigError
from p2pmed.medical.supply.medicines.forms import MICROGRAMS, Dose, Route
from p2pmed.medical.supply.medicines.orders import Frequency, MedicineOrder
from p2pmed.medical.supply.medicines.quantities import exact, in_symbols
from p2pmed.medical.supply.medicines.reading import NUMBER_WORDS, dose_unit, frequency_in

_NEUTRAL: Final = frozenset(
    {
        *("take", "give", "by", "a", "an", "per", "each", "every", "for", "of", "then", "x"),
        *("time", "times", "day", "days", "hour", "hours", "hourly", "h", "q", "s"),
        *("tomar", "vez", "veces", "al", "día", "días", "cada", "horas", "por", "durante", "vía"),
        *("prendre", "fois", "par", "jour", "jours", "toutes", "les", "heures", "pendant", "voie"),
        *(
            "每",
            "次",
            "日",
            "天",
            "小时",
            "共",
            "用法",
            "مرة",
            "مرات",
            "في",
            "اليوم",
            "كل",
            "ساعات",
        ),
    }
)
"""Words that join a dosage's figures, and say nothing themselves; model-made."""
_OF_ROUTES: Final = {
    Route.ORAL: ("po", "orally", "orale", "口服"),
    Route.IM: ("intramuscular", "肌注"),
    Route.IV: ("intravenous", "静滴"),
    Route.SC: ("subcutaneous", "皮下"),
}
_TOKEN: Final = re.compile(
    r"\d+(?:[.,/]\d+)?|[¼-¾]|小时|用法|口服|肌注|静滴|皮下|必要时|[\u3400-\u9fff]"
    r"|(?:[a-z]\.){2,}|[^\W\d\u3400-\u9fff]+|[-–~～<>]"
)


def says_no_more(text: str, order: MedicineOrder, name: str) -> bool:
    """Whether a text has only the numbers and words of ``order``, of the medicine ``name``."""
    route = order.likely_route
    others = (route, route.words(), *_OF_ROUTES.get(route, ())) if route else ()
    own = _tokens(" ".join((order.directions(), name, *others)))
    words = {each for each in own if _number(each) is None} | _NEUTRAL
    numbers = {*_figures(order), *filter(None, map(_number, _tokens(name)))}
    said, named = _tokens(text), _doses(_tokens(name), order)
    # The 2 of "twice a day" does not make "2 tablets" right.
    is_dosed_so = all(each in named or _is_dose(each, order) for each in _doses(said, order))
    return is_dosed_so and all(
        e in words or _number(e) in numbers or _is_of(e, order) for e in said
    )


def _doses(tokens: Sequence[str], order: MedicineOrder) -> list[Dose]:
    pairs = ((_number(much), dose_unit(word, order.product)) for much, word in pairwise(tokens))
    return [Dose(number, unit) for number, unit in pairs if number and unit]


def _is_dose(dose: Dose, order: MedicineOrder) -> bool:
    units = order.product.units
    own = [*filter(None, (order.dose, order.evening))]
    return dose in own or (units(dose) is not None and units(dose) in map(units, own))


def _tokens(text: str) -> list[str]:
    found = _TOKEN.findall(in_symbols(text).casefold())
    return [each.replace(".", "") if each.endswith(".") else each for each in found]  # b.i.d.


def _number(token: str) -> Fraction | None:
    with suppress(ConfigError):
        return exact(NUMBER_WORDS.get(token, token), "dose")
    return None


def _figures(order: MedicineOrder) -> set[Fraction]:
    """Its doses, also as masses, its days, and how often it is taken, also as hours."""
    doses = [*filter(None, (order.dose, order.evening))]
    masses = filter(None, map(order.product.micrograms, doses))
    counts = (1, order.times, order.every, order.days, Fraction(24, order.times or 1))
    found = {each.number for each in doses} | {*map(Fraction, counts)}
    return found | {each / factor for each in masses for factor in MICROGRAMS.values()}


def _is_of(word: str, order: MedicineOrder) -> bool:
    """Whether a word names one of its units, or how often it is taken."""
    frequency, times = frequency_in(word)
    if times:
        return times == order.times
    is_daily = frequency is Frequency.DAILY and order.every == 1
    is_own = frequency is not None and frequency is order.frequency
    return is_daily or is_own or dose_unit(word, order.product) is not None
