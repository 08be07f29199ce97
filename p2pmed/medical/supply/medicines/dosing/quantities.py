"""How much: numbers as people write them, doses, and what they come to, all exact.

Rule: what is counted is the smallest thing handed out (a tablet, a millilitre, a sachet), as whole
numbers. A strength is never a quantity. It is rounded up once, at the end. A number that can be
read in two ways is asked about, and none is guessed.
"""

from __future__ import annotations

import re
import unicodedata
from decimal import Decimal
from enum import StrEnum
from fractions import Fraction
from functools import lru_cache
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.typed_numbers import typed_number
from p2pmed.medical.countries.folders import brand_in
from p2pmed.sentences import say, say_amount
from p2pmed.values import Value
from p2pmed.wire.keyboards import ascii_form

_MICROGRAMS: Final = {"mg": 1_000, "g": 1_000_000, "mcg": 1, "μg": 1, "ug": 1}
"""By the unit in small letters: the sign for micro becomes the Greek letter then."""
MASSES: Final = "mg|g|mcg|µg|μg|ug"
NUMBER: Final = r"\d+(?:[.,]\d+)?"
_SIGNS: Final = {"毫克": " mg ", "微克": " mcg ", "克": " g ", "毫升": " ml ", "ملغ": " mg "}
_PART: Final = re.compile(r"(?:(\d{1,6}) )?(\d{1,6})/(0*[1-9]\d{0,5})", re.ASCII)
_VULGAR: Final = re.compile("[¼-¾⅐-⅞]")
_MASS: Final = re.compile(
    rf"(?<![\d.,/])({NUMBER}) ?({MASSES})\b(?: ?/ ?({NUMBER})? ?ml\b)?", re.IGNORECASE
)
_SPACED: Final = re.compile(rf"(?<!\S)\d{{1,3}} \d{{3}} ?({MASSES})\b", re.IGNORECASE)
PARTS: Final = {True: 10, False: 4}
"""Into how many parts a unit can be divided for one dose: a millilitre, and anything else."""


class Unit(StrEnum):
    """The unit in which a medicine is counted when it is handed out, such as a tablet."""

    TABLET = "tablet"
    CAPSULE = "capsule"
    ML = "ml"
    SACHET = "sachet"
    AMPOULE = "ampoule"
    DROP = "drop"
    PUFF = "puff"
    GRAM = "gram"
    PIECE = "piece"

    def many(self, count: int | Fraction, gap: str = "\u00a0") -> str:
        """Format a quantity with this unit, such as ``2 tablets``, without a line break."""
        return say_amount(number_text(count), self.word(count), gap)

    def word(self, count: int | Fraction) -> str:
        """The unit's name, singular or plural to fit ``count``: ``tablet`` or ``tablets``."""
        return self.value if 0 < count <= 1 or self is Unit.ML else f"{self.value}s"


def how_often(much: str, times: int, every: int = 1) -> str:
    """``2 tablets twice a day``; ``every`` counts the days from one such day to the next."""
    often = {1: "once", 2: "twice"}.get(times, "{} times")
    on = {1: "a day", 7: "on one day a week: NOT every day"}.get(
        every, "on one day in {}: NOT every day"
    )
    values = [much] * bool(much) + [times] * (times not in (1, 2)) + [every] * (every not in (1, 7))
    english = f"{'{} ' * bool(much)}{often} {on}"
    return say(english.format("{0}", "{1}", "{2}"), *values)


_MEASURES: Final = {
    **dict.fromkeys(("g", "gram", "克"), (1, Unit.GRAM)),
    **dict.fromkeys(("kg", "kilo", "kilogram", "公斤", "千克"), (1_000, Unit.GRAM)),
    "斤": (500, Unit.GRAM),
    **dict.fromkeys(("l", "litre", "liter", "升"), (1_000, Unit.ML)),
}
SWALLOWED_UNITS: Final = (Unit.TABLET, Unit.CAPSULE)
"""People say either for both."""
FORMS: Final = {
    Unit.TABLET: r"\b(?:tablets?|tabs?|comprim[eé]s?|comprimidos?|tabletas?)\b|片|أقراص|قرص",
    Unit.CAPSULE: r"\b(?:c[aá]psul[ea]s?|caps|gélules?)\b|胶囊|(?<!颗)粒|كبسول(?:ات|ة)?",
    Unit.SACHET: r"\b(?:sachets?|sobres?|granules)\b|颗粒",
    Unit.ML: r"(?<![a-z])ml\b|\b(?:syrup|suspensi[oó]n|solution|solución|elixir|liquid|sirop"
    r"|jarabe)\b|糖浆|口服液|混悬液|毫升|شراب",
}
"""Words in a medicine's name that say what is counted; of several, the first row holds."""
PLASTERS: Final = r"\bplasters?\b|贴|(?:止痛|壮骨|追风|镇痛|白药)膏|膏药|膏(?=.{0,12}cm)"
NO_TABLET: Final = re.compile(
    r"\b(?:inj(?:ection|ectable)?|inyectable|ampoules?|vials?|drops|gouttes|gotas|inhaler|spray"
    r"|cream|crème|crema|ointment|gel|suppositor(?:y|ies)|patch(?:es)?)\b|注射|滴眼|软膏|乳膏|气雾"
    f"|{PLASTERS}",
    re.IGNORECASE,
)
"""Forms that are counted in more ways than one."""
_BAG_VOLUME: Final = re.compile(r"(?<![\d.,])(?:50|[1-9]\d{2,3}) ?ml(?![a-z])", re.IGNORECASE)
_INJECTED: Final = re.compile(r"\b(?:inj(?:ection|ectable)?|inyectable)\b|注射液", re.IGNORECASE)
_FLUID: Final = re.compile(
    r"saline|sodium.chloride|nacl|dextrose|glucose|ringer|hartmann|mannitol|normal|lactate|[-'’]s?"
    r"|(?<![a-z])(?:g?ns|gs|d5w)(?![a-z])|复方|生理|氯化钠|糖?盐水|葡萄糖|乳酸钠?|林格氏?液?|甘露醇",
    re.IGNORECASE,
)
"""The words of which the names of infusion fluids are made; model-made."""
_FLUID_EXTRAS: Final = re.compile(rf"(?<=\d) ?ml(?![a-z])|{_INJECTED.pattern}", re.IGNORECASE)


def is_bag(medicine: str) -> bool:
    """Whether a medicine's name denotes an infusion bag, by its volume and its form or fluid.

    That is an injection, or a plain fluid, with the volume of a bag.
    """
    rest, volumes = _BAG_VOLUME.subn(" ", in_symbols(medicine))
    return bool(volumes and (is_plain_fluid(rest) or _INJECTED.search(rest)))


def is_plain_fluid(medicine: str) -> bool:
    """Whether a name has only the words of infusion fluids, such as ``0.9% NS 250ml``."""
    others, fluids = _FLUID.subn("", _FLUID_EXTRAS.sub(" ", in_symbols(medicine)))
    return bool(fluids) and not any(map(str.isalpha, others))


def in_symbols(text: str) -> str:
    """With the units behind numbers as their symbols: ``500毫克`` is ``500 mg``."""
    text = re.sub(rf"(?<=\d) ?({'|'.join(_SIGNS)})", lambda sign: _SIGNS[sign[1]], text)
    return re.sub(r"(?<=[gl])(?=[\u3400-\u9fff])", " ", text).strip()


def measure_in(word: str) -> tuple[int, Unit] | None:
    """The grams or millilitres in a unit of a table, such as ``kg`` or ``500g``."""
    found = re.fullmatch(r"([1-9]\d{0,2})? ?(\D+?)s?", word.casefold())
    if not found or found[2] not in _MEASURES:
        return None
    size, unit = _MEASURES[found[2]]
    return size * int(found[1] or 1), unit


def is_weight(word: str) -> bool:
    """Whether a table's unit says that its goods are weighed, as herbs are."""
    return (measure_in(word) or (0, None))[1] is Unit.GRAM


def says_form(medicine: str) -> bool:
    """Whether a name has a word for its form."""
    return bool(re.search("|".join((NO_TABLET.pattern, *FORMS.values())), medicine, re.IGNORECASE))


def generic(medicine: str) -> str:
    """With the generic name and form in place of a brand that tells them."""
    brand, name = brand_in(medicine) or ("", "")
    return medicine.replace(brand, name, 1) if name and not says_form(medicine) else medicine


def is_formless(medicine: str) -> bool:
    """Whether it may be any form: it says none, and has no strength or is a brand of several."""
    is_open = brand_in(medicine) or not _MASS.search(in_symbols(medicine))
    return bool(is_open) and not says_form(generic(medicine))


def unit_in_medicine_name(medicine: str) -> Unit | None:
    """What a medicine's name says is counted, if it says that."""
    if NO_TABLET.search(medicine := generic(medicine)) or is_bag(medicine):
        return None
    found = (unit for unit, words in FORMS.items() if re.search(words, medicine, re.IGNORECASE))
    return next(found, None)


def unit_for(medicine: str, dose: str, chosen: Unit | None) -> Unit:
    """What is counted: what was ``chosen``, else what the dose or the name says, else tablets,
    or pieces of what is no tablet and has no dose.

    Raises ``Invalid`` where a liquid, an injection or a cream would be counted in tablets.
    """
    typed = (each for each in Unit if re.search(rf"[\d½¼¾ ]{each.value}s?\Z", dose.casefold()))
    is_liquid = unit_in_medicine_name(medicine) is Unit.ML or is_bag(medicine)
    no_tablet = is_liquid or NO_TABLET.search(generic(medicine))
    is_open = brand_in(medicine) and is_formless(medicine)
    usual = Unit.PIECE if (no_tablet or is_open) and not dose else Unit.TABLET
    said = (
        chosen
        or next(typed, None)
        or unit_in_medicine_name(medicine)
        or (unit_in_medicine_name(dose) if is_open else None)
    )
    if is_open and dose and not said:
        raise Invalid.of("unit", "this brand is sold in several forms. In what unit is it counted?")
    unit = said or usual
    if no_tablet and unit in (Unit.TABLET, Unit.CAPSULE):
        raise Invalid.of(
            "unit", "judging by its name, this is not a tablet. In what unit is it counted?"
        )
    return unit


class Strength(Value):
    """What one unit holds: micrograms, and in how many millilitres if it is a liquid."""

    micrograms: Fraction
    ml: Fraction | None = None

    def in_one(self, unit: Unit) -> Fraction | None:
        """Micrograms in one ``unit``; ``None`` where the name does not say it: nobody knows how
        many millilitres are in an ampoule or a drop, nor how many a powder is dissolved in.
        """
        if (unit is Unit.ML) is not bool(self.ml):
            return None
        return self.micrograms / self.ml if self.ml else self.micrograms


def parse_exact_number(text: str, field: str) -> Fraction:
    """A number as people write it: ``2``, ``2.5``, ``2,5``, ``1/2``, ``1½``.

    Raises ``Invalid`` that names ``field``, also where the number can be read in two ways.
    """
    # Apart, or 1½ would become 11/2.
    plain = _VULGAR.sub(lambda sign: f" {unicodedata.normalize('NFKC', sign[0])} ", text)
    plain = " ".join(ascii_form(plain).replace("\u2044", "/").split())
    if part := _PART.fullmatch(plain):
        return int(part[1] or 0) + Fraction(int(part[2]), int(part[3]))
    # "2 500" may be two of 500 mg, and ".5" a 5 behind a speck.
    is_plain = plain[:1].isdecimal() and " " not in plain and len(plain) <= 20
    number = typed_number(plain, field) if is_plain else None
    if number is None:
        raise Invalid(
            say("{0}: not a number", field), hint="write 2, 2.5 or 1/2", code="not-a-number"
        )
    return number


def json_decimal(number: int | Fraction) -> int | Decimal:
    """A number as JSON holds it, exact to six decimals."""
    value = round(Decimal(number.numerator) / number.denominator, 6)
    return int(value) if value == int(value) else Decimal(f"{value.normalize():f}")


def fraction(number: int | Decimal) -> Fraction:
    """The inverse of ``decimal``: 0.333333 is a third."""
    value = Fraction(round(Decimal(number), 6))
    near = value.limit_denominator(100)
    return near if json_decimal(near) == json_decimal(value) else value


def number_text(number: int | Fraction) -> str:
    """A number as people read it: a half is ``½``, a tenth ``0.1``."""
    whole, part = divmod(Fraction(number), 1)
    sign = {Fraction(1, 4): "¼", Fraction(1, 2): "½", Fraction(3, 4): "¾"}.get(part, "")
    if not part or sign:
        return f"{whole}{sign}" if whole or not sign else sign
    for digits in range(1, 7):
        if (part * 10**digits).denominator == 1:
            return f"{whole}.{int(part * 10**digits):0{digits}}"
    return f"{Fraction(number)}"


@lru_cache(maxsize=256)
def strength_of(medicine: str) -> Strength | None:
    """The strength in a medicine's name, such as ``250 mg`` or ``125 mg/5 ml``.

    ``None`` if there is none, or several: of what is mixed, no single one is the strength. ``None``
    also where a space could stand between thousands: is ``1 250 mg`` one tablet of 250 mg?
    """
    medicine = in_symbols(medicine)
    found = _MASS.findall(medicine)
    if (
        _SPACED.search(medicine)
        or len(found) != 1
        or re.search(rf"/ ?{NUMBER} ?({MASSES})", medicine, re.IGNORECASE)
    ):
        return None
    [(number, unit, ml)] = found
    micrograms = parse_exact_number(number, "strength") * _MICROGRAMS[unit.casefold()]
    if not micrograms:
        return None
    liquid = re.search(rf"{re.escape(unit)} ?/ ?({NUMBER})? ?ml\b", medicine, re.IGNORECASE)
    return Strength(
        micrograms, parse_exact_number(ml, "strength") if ml else Fraction(1) if liquid else None
    )
