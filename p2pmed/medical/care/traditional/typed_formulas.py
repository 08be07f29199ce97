"""Ingredients and diagnoses, from what a practitioner types. Pure.

Rule: an amount is in grams or pieces. A qian, a liang or a tola is asked about, because each has
had several sizes. A code is never taken for one of ICD-10, which national lists resemble.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable, Sequence
from fractions import Fraction
from typing import Final

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.medical.care.traditional.rules import INGREDIENTS_MAX, NAME_MAX, Ingredient
from p2pmed.medical.supply.medicines import herb_key, lower_unaccented, parse_exact_number
from p2pmed.sentences import say, say_amount
from p2pmed.values import Redacted

ICD_11: Final = "http://id.who.int/icd/release/11/mms"
LINE_MAX: Final = 200
TEXT_MAX: Final = INGREDIENTS_MAX * LINE_MAX
_BETWEEN: Final = re.compile(r"[\n;、؛،]|(?<!\d),|,(?!\d)|(?:(?<=\dg)|(?<=\d g)|(?<=\d克)) (?!\()")
_LINE: Final = re.compile(
    r"([^\d(]+(?:\([^\d()]*\))?)[ :]*(\d[\d.,/]*) ?"
    r"(g|grams?|grammes?|gramos?|克|غ|غرام|(mg|毫克)|(pieces?|slices?|枚|片|个))"
    r"(?: ?(\([^\d()]*\)))?",
    re.IGNORECASE,
)
_POINT: Final = tuple(".。·・٫'’")
"""Between a name and its digits: ``.5 g`` may be a half or five."""
_NOT_FOR_A_DAY: Final = re.compile(
    r"\b(?:twice|thrice|times|each|every|per|dose|weekly|week|kg|morning|evening|night"
    r"|b\.?i?\.?d|[tq]\.?i\.?d|tds|qds|qod|prn|fois|chaque|prise|veces|cada|dosis)\b"
    r"|(?<!分)[一二两兩三四五六]次|每[次服周週]|[隔早][日天晚]|各|مرتين|مرات|جرعة"
    r"|(?:တစ်|နှစ်|သုံး)ကြိမ်",
    re.IGNORECASE,
)
"""Words by which an amount may be for one dose or one week. 分三次 divides a day's amount."""
_HAN: Final = r"[\u3400-\u9fff]{1,12}"
_EACH: Final = re.compile(
    rf"(?<![^\n;,、 ])((?:{_HAN}[、 ]){{1,39}}{_HAN}) ?各 ?"
    r"(\d[\d.]{0,8} ?(?:毫克|mg|[克g枚片个]))"
)
"""Several names with one amount for each: 桂枝、白芍各9克."""
_CODED: Final = re.compile(r"(.*\S) ?\(((?!TM\d\))(?=[^()]*\d)[A-Z0-9][A-Z0-9.-]{1,19})\)", re.I)
_CHAPTER_26: Final = re.compile(r"S[A-HJ-NP-T]\d[0-9A-Z](?:\.[0-9A-Z]{1,2})?")


class Diagnosis(Redacted, kw_only=True):
    """A disorder or a pattern, in words and perhaps as a code."""

    text: str
    code: str = ""
    system: str = ""


def read_ingredients(texts: Iterable[str]) -> tuple[Ingredient, ...]:
    """Of lines such as ``Gui Zhi 9 g``; a text may hold several. Raises ``Invalid``."""
    text = unicodedata.normalize("NFKC", "\n".join(texts)[: TEXT_MAX + 1])
    apart = _EACH.sub(lambda m: "、".join(e + m[2] for e in re.split("[、 ]", m[1])), text)
    lines = [line for each in _BETWEEN.split(apart) if (line := " ".join(each.split()))]
    if len(text) > TEXT_MAX or len(lines) > INGREDIENTS_MAX:
        raise Invalid(say("a formula has at most {0} ingredients", INGREDIENTS_MAX))
    found = tuple(_ingredient(number, line) for number, line in enumerate(lines, 1))
    if len({herb_key(each.name) for each in found}) < len(found):
        raise Invalid("an ingredient is listed twice", hint="write it once, with its whole amount")
    return found


def _ingredient(number: int, line: str) -> Ingredient:
    match = _LINE.fullmatch(line) if len(line) <= LINE_MAX else None
    name = " ".join(filter(None, (match[1].strip(" :"), match[6]))) if match else ""
    is_unsure = match is not None and match[1].endswith(_POINT)
    if match is None or is_unsure or not lower_unaccented(name) or len(name) > NAME_MAX:
        raise Invalid(
            say("ingredient {0}: enter its name and the amount for one day", number),
            hint="in grams or pieces: Gui Zhi 9 g, Da Zao 4 pieces",
            field="ingredients",
        )
    if _NOT_FOR_A_DAY.search(name):
        raise Invalid(
            say("ingredient {0}: enter its name and the amount for one day", number),
            hint=(
                "write one name with its whole amount for a day; put how often it is taken in "
                "the directions (--how)"
            ),
            field="ingredients",
        )
    thousandths = parse_exact_number(match[2], "ingredient") * (1 if match[4] else 1_000)
    if thousandths.denominator != 1 or not 1 <= thousandths <= 1_000_000:
        raise Invalid(
            say("ingredient {0}: that is not a possible amount for one day", number),
            hint="from 1 mg to 1000 g",
        )
    return Ingredient(name=name, thousandths=int(thousandths), is_counted=bool(match[5]))


def amount_of(ingredient: Ingredient) -> str:
    """``4.5 g`` or ``4 pieces``, as ``read_ingredients`` reads it."""
    whole, part = divmod(ingredient.thousandths, 1_000)
    digits = f"{part:03}".rstrip("0")
    digits += "0" * (len(digits) == 3)  # 1.125 could be read as more than a thousand
    number = f"{whole}.{digits}".rstrip(".")
    pieces = "pieces" if Fraction(ingredient.thousandths, 1_000) > 1 else "piece"
    return say_amount(number, pieces if ingredient.is_counted else "g", " ")


def line_of(ingredient: Ingredient) -> str:
    """Its name and its amount."""
    return f"{ingredient.name} {amount_of(ingredient)}"


def _bare(name: str) -> str:
    """Without what stands in brackets, which mostly says how it is boiled."""
    return herb_key(name.partition("(")[0])


def changed(
    base: Sequence[Ingredient], given: Sequence[Ingredient], without: Iterable[str]
) -> tuple[Ingredient, ...]:
    """A formula of the book with other amounts, additions and omissions.

    Raises ``Invalid`` or ``NotFound``.
    """
    found = {herb_key(each.name): each for each in base}
    for each in given:  # the book's spelling stays: tables and the stock know that one
        known = found.get(herb_key(each.name), each)
        found[herb_key(each.name)] = Ingredient(
            name=known.name, thousandths=each.thousandths, is_counted=each.is_counted
        )
    for name in without:
        if found.pop(herb_key(name), None) is None:
            hint = "see `p2pmed traditional list`"
            raise NotFound.of("without", "the formula has no such ingredient", hint=hint)
    named, booked = ({herb_key(each.name) for each in some} for some in (given, base))
    added = {_bare(each.name) for each in given if herb_key(each.name) not in booked}
    for key, each in found.items():
        if key not in named and _bare(each.name) in added:
            raise Conflict(
                say("{0} is there already{1}. Instead of it, or on top?", each.name, ""),
                hint="leave it out (--without), or write both with their amounts",
            )
    if len(found) > INGREDIENTS_MAX:
        raise Invalid(say("a formula has at most {0} ingredients", INGREDIENTS_MAX))
    return tuple(found.values())


def read_diagnosis(text: str, system: str) -> Diagnosis:
    """Words, and perhaps a code in brackets: of ``system``, else of ICD-11's chapter 26."""
    text = " ".join(unicodedata.normalize("NFKC", text[: 2 * LINE_MAX]).split())
    if len(text) > LINE_MAX:
        raise Invalid(say("a diagnosis has at most {0} characters", LINE_MAX))
    match = _CODED.fullmatch(text)
    if match is None:
        return Diagnosis(text=text)
    if system:
        return Diagnosis(text=match[1], code=match[2], system=system)
    if not _CHAPTER_26.fullmatch(match[2].upper()):
        raise Invalid(
            "this code is not in ICD-11's chapter on traditional medicine",
            hint=(
                "leave the code out, or name its code system (--system); record other diagnoses "
                "in a visit"
            ),
        )
    return Diagnosis(text=match[1], code=match[2].upper(), system=ICD_11)
