"""Reads a patient's text message: readings, a yes, a wish to stop, or words for a person. Pure.

Only a message that is read whole gives a reading. Of any other the numbers are guessed at, to tell
how soon a person must read it, and are never recorded.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final
from unicodedata import category, decimal, normalize

from p2pmed.medical.care.visits import usual_clinic_values
from p2pmed.values import Redacted, field

CHARS_MAX: Final = 2_000
GUESSES_MAX: Final = 16
DIGITS_MIN: Final = 7
"""Of a telephone number: so many last digits are the same with and without the country's code."""

_STOP: Final = re.compile(
    "stop(?: all)?|unsubscribe|td|退订|停止|توقف|[إا]يقاف|قف|ရပ်(?:ပါ)?|arr[eê]t(?:er)?|baja|alto|"
    "(?:please )?stop (?:sending(?: me)? (?:these )?(?:messages|texts|sms)|texting(?: me)?)|"
    "请?(?:不要|别)再发(?:短信)?了?"
)
_ALSO_A_VALUE: Final = ("alto", "baja")
"""Spanish for "stop", and for "high" and "low": a person reads these too."""
_WRONG: Final = re.compile(
    r"(?:wrong|incorrect) (?:(?:tele)?phone )?(?:num(?:ber)?\b|no\b|nbr|person|#)|"
    "not (?:my|his|her|their) (?:number|phone)|"
    "[发打]错|错号|号码(?:错|不对)|不是本人|"
    "رقم (?:خط[أا]|خاط[ئي]|غلط)|နံပါတ် ?မှား|လူမှား|"
    "(?:mauvais|faux|erreur de|tromp[eé]e?s? de) num[eé]ro|"
    "n[uú]mero (?:equivocado|incorrecto|err[oó]neo)|equivoc\\w+ de n[uú]mero"
)
_YES: Final = re.compile("1|yes|ok|是|好的?|نعم|ဟုတ်ကဲ့|oui|s[ií]")
_CALLED: Final = {
    "upper": "blood pressure|pressure|b[./]?p|血压|ضغط الدم|الضغط|ضغط|"
    "သွေးပေါင်ချိန်|သွေးပေါင်|tension|ta|presi[oó]n",
    "pulse": "pulse(?: rate)?|pul|heart rate|hr|脉搏|心跳|心率|النبض|نبض|pouls|pulso",
    "sugar": "(?:blood )?(?:sugar|glucose)(?: level)?|[fr]b[sg]|ppbs|b[sg]|血糖|السكر|سكر|"
    "သွေးချို|glyc[eé]mie|glucosa|az[uú]car",
    "oxygen": "oxygen|spo2|血氧|ال[أا]كسجين|[أا]كسجين|oxyg[eè]ne|ox[ií]geno",
    "weight": "weight|wt|体重|الوزن|وزن|ကိုယ်အလေးချိန်|poids|peso",
    "temperature": "temp[eé]rature|temperatura|temp|体温|الحرارة|حرارة|ကိုယ်အပူချိန်",
    "breaths": "breaths|呼吸|تنفس|respirations?",
}
_UNITS: Final = [
    unit
    for each in usual_clinic_values().measurements
    if each.name in _CALLED
    for unit in each.all_spellings
]
_UNIT: Final = "|".join(map(re.escape, sorted(dict.fromkeys(_UNITS), key=len, reverse=True)))
"""The patterns here only cut a message into pieces; the reader of visits reads each value."""
_VALUE: Final = (
    rf"\d{{1,5}}(?: ?/ ?\d{{1,4}}|[.,٫]\d{{1,3}})?(?![\d/.,٫]?\d)(?: ?(?:{_UNIT})(?![a-z]))?"
)
_NAME: Final = rf"(?<![a-z])(?:{'|'.join(_CALLED.values())}) ?[:=]? ?"
_TIME: Final = (
    r"\d{1,2}(?:(?:[:.]\d\d)? ?[ap]\.?m\.?|:\d\d|h\d\d|hrs?| ?(?:h|hours?|小时|时))(?![a-z])"
    r"|\d{1,2}点(?:半|\d\d分?(?= ))?(?= ?\d+(?:\d|[.,/]\d)| \d)"
)
_DATE: Final = r"(?:[0-2]?\d|3[01])/(?:[0-2]?\d|3[01])(?:/\d{2,4})?(?!\d)"
_WHEN: Final = re.compile(rf"({_NAME})(?:(?:{_TIME}|{_DATE})[ ,:]{{0,2}}){{1,2}}")
"""An hour or a date between a name and its value, which must not be taken for the value."""
_POINT: Final = re.compile(r"(?<=\d)(?:[·・]|度(?=\d(?!\d)))(?=\d)")
_POINT_PERHAPS: Final = re.compile(
    r"(?<![\d/.,])(\d{1,3})(?:[。点'’]|[.,] )(\d)(?= ?(?:[.。]?$|mmol|kg|°))"
)
_THIRD: Final = re.compile(r"(?<![\d/])((?:[4-9]\d|\d{3})/\d{2,3})/(?=\d{2,3}(?![\d/]))")
"""A meter shows the pulse under the pressure."""
_READING: Final = re.compile(
    rf"(?<![a-z])(?:{'|'.join(f'(?P<{name}>{called})' for name, called in _CALLED.items())})"
    rf" ?[:=]? ?(?P<value>[<>]?{_VALUE}|(?:lo|hi)(?![a-z]))"
)
_TWO_NUMBERS: Final = re.compile(
    rf"(?:(?<![a-z])(?:{_CALLED['upper']}) ?[:=]? ?(\d{{2,3}})(?: ?[-\\] ?| (?:over |sur |على )?)"
    r"|(?:(?:血压|bp) ?:? ?)?(?:高压|收缩压|(?<![a-z])sys(?:tolic)?) ?[:=]? ?(\d{2,3})[ ,、]{0,2}"
    r"(?:低压|舒张压|dia(?:stolic)?) ?[:=]? ?)"
    r"(\d{2,3})(?![\d/-]|[.,:٫]\d)"
)
"""A pressure without its slash, which is hard to find on a simple phone."""
_PRESSURE: Final = re.compile(rf"(?!{_DATE})\d{{2,3}}/\d{{2,3}}")
_MEAL: Final = (
    "fasting|random|(?:before|after) (?:food|meals?|breakfast|lunch|dinner|eating)|"
    "空腹|[餐饭][前后]|صائم|(?:قبل|بعد) ال[أا]كل|[aà] jeun|en ayunas"
)
_BESIDE: Final = re.compile(
    rf"(?<![a-z])(?:(?P<meal>{_MEAL})|today|now|今天|现在|اليوم|aujourd['’]hui|hoy|hello|"
    "good (?:morning|evening)|thanks|thank you|你好|谢谢|شكرا|bonjour|merci|hola|gracias)(?![a-z])"
)
"""Words that change neither whose number it is, nor its day, nor what was measured."""
_SPLIT: Final = re.compile(r"\d[ \0]*\0[ \0]*\d")
"""Such a word between two numbers, which must not become one reading without it."""
_NAMES: Final = "|".join(_CALLED.values())
_REWRITTEN: Final = tuple(
    (re.compile(pattern), plain)
    for pattern, plain in (
        (r" ?\( \) ?", " "),
        (rf"(?:(?<![a-z])my |我的? ?)(?={_NAMES})", ""),
        (r"(?<![a-z])(?:ma (?=tension|glyc)|mi (?=presi|glucosa|az))", ""),  # "Ma bp" is Mother's
        (rf"(?<![a-z])({_NAMES})(?: (?:is|est|es) | ?[是为] ?)(?=\d)", r"\1 "),
        (rf"^(?={_PRESSURE.pattern}(?![\d/]))", "bp "),
        (r"(\d\d/\d{2,3}(?: ?mmhg)?[ ,;]{1,2})pr?(?= ?[:=]? ?\d)", r"\1pulse"),
        (r"(?<![a-z])t(?= ?[:=]? ?(?:3[4-9]|4[0-2])(?!\d))", "temp"),
        (r"(?<![a-z\d])o2(?=[ :=]{1,3}(?:[5-9]\d|100)(?!\d))", "oxygen"),
    )
)
"""Everyday ways to write a reading. One letter is a name only where nothing else can be meant."""
_NEAR: Final = re.compile(
    rf"(?<![a-z])(?:{'|'.join(f'(?P<{name}>{called})' for name, called in _CALLED.items())})"
    rf"(?![a-z])(?:(?!(?<![a-z])(?:{_NAMES})(?![a-z]))\D){{1,24}}?(?P<value>{_VALUE})"
    r"(?! ?(?:days?|weeks?|months?|hours?|times?|tablets?|pills?|[天周次片]))"
)
"""A number some words behind a name: "sugar very low 2.1"."""
_PAIR: Final = re.compile(r"(?<![\d/.,:])([12]\d\d)(?=[^\d.:]{1,5}([4-9]\d|1\d\d)(?![\d/:]))")
"""Two numbers that may be a pressure, also where a modem has lost the words."""
_TOP: Final = re.compile(r"(?:高压|收缩压|(?<![a-z])sys(?:tolic)?)\D{0,4}(\d{3})(?![\d/])")
_IN_CM: Final = re.compile(
    rf"(?<![a-z])(?:{_CALLED['upper']})\D{{0,8}}([12]\d)(?:[.,](\d))? ?(?:/|sur) ?(1\d|[4-9])"
    r"(?:[.,](\d))?(?![\d/])"
)
"""A pressure in centimetres, as French and Spanish say it: 22/13. It may be a date too."""
_HAN: Final = {**{each: n for n, each in enumerate("零一二三四五六七八九")}, "两": 2}
_ONE: Final = f"[{''.join(_HAN)}]"
_SPOKEN: Final = re.compile(
    rf"(?={_ONE}?[十百]|{_ONE}[点度]{_ONE})(?:({_ONE})百(零)?)?(?:({_ONE})?(十))?({_ONE})?"
    rf"(?:[点度]({_ONE}))?"
)
"""A number in Chinese numerals. One numeral alone is mostly part of a word: 一直."""


class Understood(Redacted, kw_only=True):
    """What a message says."""

    stop: bool = False
    wrong_number: bool = False
    """The telephone is not the patient's. Beside a reading, the words are about that."""
    yes: bool = False
    numbers: dict[str, str] = field(default_factory=dict)
    """As they were typed, by the names that a visit has for them; none unless it is whole."""
    perhaps: tuple[tuple[str, str], ...] = ()
    """What looks like a reading in a message that is not whole."""
    is_whole: bool = False
    """Whether nothing else stands in it."""
    says_more: bool = False
    """Whether a message with readings says what they do not keep, such as "fasting"."""


def understand(text: str, *, spoken: bool = False) -> Understood:
    """Digits of any script are read; a bare ``150/95`` is a pressure, a bare number is nothing.

    ``spoken``: its Chinese numerals have been turned into digits already.
    """
    letters = (str(decimal(c, c)) for c in normalize("NFKC", text[:CHARS_MAX]).casefold())
    plain = " ".join("".join(c for c in letters if category(c) != "Cf").split())
    word = plain.strip(" .!。؟။")
    if _STOP.fullmatch(word) or _YES.fullmatch(word):
        is_stop = bool(_STOP.fullmatch(word))
        return Understood(stop=is_stop, yes=not is_stop, is_whole=word not in _ALSO_A_VALUE)
    if _PRESSURE.fullmatch(word):
        return Understood(numbers={"upper": word}, is_whole=True)
    has_meal = any(each["meal"] for each in _BESIDE.finditer(plain))
    written = " ".join(_POINT.sub(".", _BESIDE.sub(" ", plain)).split()).lstrip(" ,.!")
    for pattern, instead in _REWRITTEN:
        written = pattern.sub(instead, written)
    guessed = _POINT_PERHAPS.sub(r"\1.\2", _THIRD.sub(r"\1 ", _WHEN.sub(r"\1 ", written)))
    plain = _TWO_NUMBERS.sub(
        lambda pair: f"bp {pair[1] or pair[2]}/{pair[3]}", " ".join(guessed.split())
    )
    matches = list(_READING.finditer(plain))
    found = tuple(map(_named, matches))
    rest = _READING.sub("", plain).strip(" .,;!()。、،؛။၊")
    is_all = 0 < len(dict(found)) == len(found) and not rest and len(text) <= CHARS_MAX
    is_all &= not _SPLIT.search(_BESIDE.sub("\0", word))
    if is_all and guessed == written and not any(map(_is_missing_a_part, matches)):
        return Understood(numbers=dict(found), is_whole=True, says_more=has_meal)
    others = _READING.sub("\0" * 6, plain)
    found += tuple(("upper", each) for each in _PRESSURE.findall(others))
    is_wrong = not found and bool(_WRONG.search(word))
    found += tuple(map(_named, _NEAR.finditer(others)))
    found += tuple(("upper", "/".join(e)) for e in _PAIR.findall(plain) if int(e[0]) > int(e[1]))
    if (in_digits := _SPOKEN.sub(_digits, word)) != word and not spoken:
        other = understand(in_digits, spoken=True)
        found += (*other.numbers.items(), *other.perhaps)
    if "upper" not in dict(found):
        found += tuple(("upper", each) for each in _TOP.findall(written))
        found += tuple(
            ("upper", f"{a}{b or 0}/{c}{d or 0}") for a, b, c, d in _IN_CM.findall(written)
        )
    return Understood(perhaps=tuple(dict.fromkeys(found))[:GUESSES_MAX], wrong_number=is_wrong)


def _digits(number: re.Match[str]) -> str:
    """一百九 is 190, 一百零九 is 109, and 三十九度五 is 39.5."""
    hundreds, zero, tens, ten, ones, tenths = number.groups()
    whole = 100 * _HAN.get(hundreds, 0) + (10 * _HAN.get(tens, 1) if ten else 0)
    whole += _HAN.get(ones, 0) * (10 if hundreds and not (zero or ten) else 1)
    return number[0] and f"{whole}" + (f".{_HAN[tenths]}" if tenths else "")


def _named(reading: re.Match[str]) -> tuple[str, str]:
    return next(name for name in _CALLED if reading[name]), re.sub(" ?/ ?", "/", reading["value"])


def _is_missing_a_part(reading: re.Match[str]) -> bool:
    """Half a pressure, or no unit where people use two whose numbers overlap.

    Beside kg, Chinese has jin and Burmese pounds; beside mmol/L, French has g/L.
    """
    if reading["upper"]:
        return "/" not in reading["value"]
    has_two = reading["weight"] in ("体重", "ကိုယ်အလေးချိန်") or (reading["sugar"] or "").startswith(
        "glyc"
    )
    return has_two and reading["value"][-1].isdecimal()


_TRUNK_ZERO: Final = re.compile(
    r"^(2[07]|3[1-3]|4[1349]|5[1458]|6[0-46]|8[1246]|9[0-58]|21[1238]|23[34]|24[39]|25[012456]"
    r"|26[0135]|85[56]|880|96[1-467]|97[17])0"
)
"""Countries whose leading 0 is dialled only at home. In others, such as Italy, it stays."""


def dialled(number: str) -> str:
    """A telephone number as a modem dials it; empty if it is none."""
    plain = "".join(each for each in normalize("NFKC", number) if category(each) != "Cf").strip()
    plain = plain.replace("(0)", "") if plain.startswith("+") else plain
    digits = "".join(str(decimal(each)) for each in plain if each.isdecimal())
    is_international = plain.lstrip("(").startswith("+")
    digits = _TRUNK_ZERO.sub(r"\1", digits) if is_international else digits
    is_one = not any(each.isalpha() or each in "/,;、#*" for each in plain)
    is_number = is_one and DIGITS_MIN <= len(digits) <= 15
    return ("+" if is_international else "") + digits if is_number else ""


def distinct(numbers: Iterable[str]) -> list[str]:
    """Each telephone once, with the country's code if one of its spellings has that."""
    found: list[str] = []
    for number in sorted(filter(None, map(dialled, numbers)), key=lambda e: e[0] != "+"):
        if not any(is_same_number(number, each) for each in found):
            found.append(number)
    return found


def is_same_number(one: str, other: str) -> bool:
    """Whether two dialled numbers are one, though only one may have the country's code."""
    short, long = sorted((each.lstrip("+0") for each in (one, other)), key=len)
    is_abroad = one.startswith("+") != other.startswith("+") and len(long) - len(short) <= 3
    return bool(short) and (short == long or (is_abroad and long.endswith(short)))
