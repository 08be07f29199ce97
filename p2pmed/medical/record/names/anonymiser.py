"""Takes out of a text what tells who somebody is: names, places, dates and numbers. Pure.

Rule: it finds the names that it is given, in any case and without accents, and a few shapes. A
nickname or a neighbour's name has neither, so a person reads the result before anybody else does.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.record.names.romanisation import han_words, is_han, pinyin

GONE: Final = "[…]"
"""Stands where something was taken out, in every language."""
TERMS_MAX: Final = 2_000

_UNWRITTEN: Final = re.compile("[\u00ad\u0640\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]")
_SAME_LETTERS: Final = {0x629: 0x647, 0x649: 0x64A, 0x6CC: 0x64A} | dict.fromkeys(
    (0x60, 0x2BC, 0x2018, 0x2019), 0x27
)
_PLAIN_LETTERS: Final = str.maketrans(
    dict(zip("đðłøıħŧŋɓɗƙɔɛəæœþ", (*"ddloihtnbdkoee", "ae", "oe", "th"), strict=True))
)
"""Letters whose stroke or hook Unicode does not treat as an accent."""
_WORD: Final = re.compile(r"[^\s,.;:/^()，、·-]+")
_UNSPACED: Final = re.compile("[\u0e00-\u0eff\u1000-\u109f\u1780-\u17ff\u3040-\u9fff]")
"""Scripts without spaces between words."""
_BREAK: Final = re.compile(
    r"-[ \t]{0,8}\r?\n[ \t]{0,8}|(?<=[\u4e00-\u9fff])\s{1,8}(?=[\u4e00-\u9fff])"
)
"""Within a name: a hyphen at a line's end, or space between Chinese characters."""
_GAP: Final = r"[ ().-]{0,2}"
_HAN_PLACE: Final = re.compile("([\u4e00-\u9fff]{1,8}?)([省市县区镇乡村寨路街])")
_NO_NAMES: Final = re.compile(
    "dr|mrs?|ms|miss|daw|of|the|and|nurse|doctor|keeper|village|town"
    "|city|county|district|road|street|lane|house|clinic|hospital"
)
_PARTICLE: Final = re.compile("del?|l[ae]|[ae]l|v[ao]n|bin")
"""Small words, which are taken for a name, such as Lê or Bin, only with a capital or an accent."""
_MONTH: Final = (
    r"(?:jan(?:uary|vier)?|feb(?:ruary|rero)?|fevrier|mar(?:ch|s|zo)?|apr(?:il)?|a[bv]ril|mayo?|mai"
    r"|jun(?:e|io)?|juin|jul(?:y|io)?|juillet|aug(?:ust)?|aout|agosto|sep(?:t|tember|ti?embre)?"
    r"|oct(?:ober|[ou]bre)?|nov(?:ember|i?embre)?|dec(?:ember|embre)?|diciembre|enero"
    r"|январ[ья]|феврал[ья]|марта?|апрел[ья]|ма[ия]|ию[нл][ья]|августа?"
    r"|(?:сент|окт|но)ябр[ья]|декабр[ья]"
    r"|يناير|فبراير|مارس|ابريل|مايو|يونيو|يوليو|اغسطس|سبتمبر|اكتوبر|نوفمبر|ديسمبر)"
)
_SURNAMES: Final = "王李张刘陈杨黄赵吴周徐孙马朱胡郭何林罗郑梁谢宋唐许韩冯邓曹彭"
_HAN_DIGIT: Final = "[〇零一二三四五六七八九十廿]"
_SPELLED_OUT: Final = str.maketrans(
    {"ä": "ae", "ö": "oe", "ü": "ue", "ø": "oe", "å": "aa", "đ": "dj"}
)
_RUSSIAN_END: Final = "(?:[аяуюеыиь]|[оеаы]и|[оеы][мхю]|ая|ую|ого|ому|ими?)?"
"""Of the cases, folded."""
_NUMBER_OF: Final = (
    r"(?:\b(?:mrn|passport|ssn|nrc|id|(?:record|hospital|file|policy) (?:no|number))\b"
    "|(?:住院|病历|病案|门诊|护照)号)"
)
_DOSED: Final = r" ?(?:units\b|iu\b|ui\b|mg\b|单位)"
"""After 10-10-12, this makes it a day's doses and no date."""
_ROUND: Final = rf"[1-9]\d{{0,3}}0{{5,9}}(?:{_DOSED}| ?(?:cfu|copies)\b)"
"""A large count with its unit, which is no telephone."""
_YEAR: Final = rf"(?:19[2-9]\d|20(?!00|48)\d\d)(?!\d|{_DOSED})"
"""Beside a month in digits; 1/2000 is a dilution and 1/2048 a titre."""
_SHAPES: Final = re.compile(
    "|".join(
        (
            r"[a-z0-9_.+-]{1,64}@[a-z0-9.-]{1,255}|(?:https?://|www\.)\S{1,2000}",
            r"\b(?:[a-z0-9-]{2,63}\.){1,4}(?:com|org|net|gov|edu|info)\b(?:/\S{0,2000})?",
            r"\bwxid_[a-z0-9_-]{4,32}|(?<!\w)@[a-z]{3,32}[\d_][a-z\d_]{0,32}",
            r"(?<![\d.])\d{1,3}(?:\.\d{1,3}){3,4}(?!\d)",
            r"(?<![\d.])\d\d?\.\d{4,12}°? ?[ns]?[,; ]{1,3}-?\d{1,3}\.\d{4,12}",
            r"\(0?\d{2,4}\) ?\d(?:[ .-]?\d){6,9}(?!\d)|(?<![\d.])\d{3}\.\d{3}\.\d{4}(?!\d)",
            rf"{_NUMBER_OF}[ :#.]{{0,3}}(?:no[ :.]{{1,3}}|number )?[a-z]{{0,4}}\d[a-z\d/-]{{3,24}}",
            r"(?<![\d.])\d{4}([-/.])\d\d?\1\d\d?(?:t[\d:.+z-]{1,24})?(?!\d)",
            rf"(?<![\d./])\d\d?([-/.])\d\d?\2(?:\d{{4}}|\d\d(?!{_DOSED}))(?!\d)",
            r"(?:\d{4} ?年 ?)?\d\d? ?月 ?\d\d? ?[日号]",
            rf"(?:{_HAN_DIGIT}{{4}}年)?{_HAN_DIGIT}{{1,2}}月{_HAN_DIGIT}{{1,3}}[日号]",
            rf"(?<!\d)\d\d?([-/.]?){_MONTH}\3(?:\d{{4}}|\d\d)(?!\d)",
            rf"\b\d\d?(?:st|nd|rd|th|er)? ?(?:of |de )?{_MONTH}\b(?:,? (?:de )?\d{{4}})?",
            rf"\b{_MONTH}\.? \d\d?(?:st|nd|rd|th)?\b(?:,? \d{{4}})?",
            rf"(?<![\d.])(?!{_ROUND})\+?\d(?:[ -]?\d){{7,24}}x?(?![\d/])",
            rf"\b{_MONTH}[.,]?[ /-]?(?:of |de )?(?:19|20)\d\d(?!\d|{_DOSED})",
            rf"\d{{4}} ?年 ?\d\d? ?月|{_HAN_DIGIT}{{4}}年{_HAN_DIGIT}{{1,2}}月",
            rf"(?<![\d./])(?:[1-9]/|(?:0[1-9]|1[0-2])[/.-]){_YEAR}",
            rf"(?<![\d./]){_YEAR}[/-](?:0[1-9]|1[0-2])(?!\d)",
            r"(?<![\d.])(?:9\d|1[01]\d)(?=[ -]?(?:years?\b|y[/.]?o\b|ans\b|anos\b|岁|سنه))",
            r"(?<![\d.])(?:9\d|1[01]\d)(?=[ -]?(?:yrs?\b|лет|год|周岁|عام))",
            r"(?:(?<=\bage )|(?<=\baged )|(?<=\bage: ))(?:9\d|1[01]\d)(?!\d)",
            r"(?<=\baged )ninety(?:-[a-z]{3,5})?|\bninety(?:[ -][a-z]{3,5})?(?=[ -]years?\b)",
            rf"(?:九十|一百){_HAN_DIGIT}{{0,2}}(?=多?周?岁)",
            rf"[\u4e00-\u9fff](?=先生|女士)|[{_SURNAMES}](?=医生|大夫|护士|主任|阿姨|奶奶|爷爷|某)",
        )
    )
)
"""In folded text: addresses on the internet, dates, long numbers, ages above 89, Chinese titles."""
_TITLED: Final = re.compile(
    r"\b(?:Mr|Mrs|Miss|Dr|Dra|Prof|Mme|Sra|Daw|Ms)\.?((?: [A-ZÀ-Þ][^\W\d]{1,30}){1,3})"
)
_CAPITAL: Final = re.compile(r"(?<=[^\s.!?:] )[A-ZÀ-Þ][a-zà-ÿ]+|\b[A-Z]{1,4}-?\d{5,24}\b")


def _folded(text: str) -> tuple[str, list[int]]:
    """In one case and width, without accents; and where each character stood in ``text``."""
    letters, places = list[str](), list[int]()
    for at, char in enumerate(text):
        small = unicodedata.normalize("NFKD", char).casefold()
        for each in small.translate(_SAME_LETTERS).translate(_PLAIN_LETTERS):
            if unicodedata.category(each) != "Mn" and not _UNWRITTEN.match(each):
                letters.append(str(unicodedata.decimal(each, each)))
                places.append(at)
    return "".join(letters), places


def _texts(members: Mapping[str, Any], *names: str) -> Iterator[str]:
    for value in map(members.get, names):
        several = value if isinstance(value, list) else [value]
        yield from (each for each in several if isinstance(each, str))


def _listed(members: Mapping[str, Any], name: str) -> list[dict[str, Any]]:
    value = members.get(name)
    return json_objects(value if isinstance(value, list) else [value])


def of_name(name: str) -> Iterator[str]:
    """A person's name, each of its words, and how a Chinese one is shortened and spelled."""
    words = _WORD.findall(name)
    yield from (word for word in words if len(word) > 1)
    yield from (
        to for word in words if (to := word.lower().translate(_SPELLED_OUT)) != word.lower()
    )
    if len(words) > 1:
        yield from ("".join(words), "".join(words[::-1]))
    whole = "".join(words)
    if whole and all(map(is_han, whole)):
        family, given = whole[0], whole[1:]
        yield from (each + family for each in "老小")
        yield from (family + each for each in ("某", "姐", "哥", "叔", "阿姨", "大爷", "大妈"))
        yield from (given,) if len(given) > 1 else (f"小{given}", f"阿{given}") * len(given)
        yield from (*han_words(whole), "".join(han_words(whole)))
        if len(given) > 1:
            yield " ".join(map(pinyin, given))


def of_place(place: str) -> Iterator[str]:
    """An address, and each of its words."""
    yield place
    yield from (word for word in _WORD.findall(place) if len(word) > 1 and not word.isdecimal())
    for name, kind in _HAN_PLACE.findall(place):
        yield from (name + kind, name) if len(name) > 1 else (name + kind,)


def of_person(members: Mapping[str, Any]) -> Iterator[str]:
    """All that names a FHIR Patient or RelatedPerson, and its contacts."""
    for who in (members, *_listed(members, "contact")):
        for name in _listed(who, "name"):
            for text in (*_texts(name, "text"), " ".join(_texts(name, "family", "given"))):
                yield from of_name(text)
        for address in _listed(who, "address"):
            for text in _texts(address, "text", "line", "city", "district", "postalCode"):
                yield from of_place(text)
        for each in (*_listed(who, "telecom"), *_listed(who, "identifier")):
            yield from (value for value in _texts(each, "value") if len(value) > 3)


def surely_of(members: Mapping[str, Any]) -> Iterator[str]:
    """What names a FHIR Patient and can be nothing else: a whole name, or a long number.

    For texts that nobody reviews, where "green" must stay though the patient is called so.
    Those of the patient's contacts count too.
    """
    for who in (members, *_listed(members, "contact")):
        yield from _surely_of_one(who)


def _surely_of_one(members: Mapping[str, Any]) -> Iterator[str]:
    for name in _listed(members, "name"):
        family, given = " ".join(_texts(name, "family")), " ".join(_texts(name, "given"))
        for text in (*_texts(name, "text"), f"{family} {given}", f"{given} {family}"):
            words = _WORD.findall(text)
            if len(words) > 1:
                yield from (" ".join(words), " ".join(words[::-1]))
            elif words and _UNSPACED.search(text):
                yield words[0]
    for each in (*_listed(members, "telecom"), *_listed(members, "identifier")):
        yield from (value for value in _texts(each, "value") if len(value) > 6)


class Names:
    """What is known to name the people and places of one case."""

    def __init__(self, terms: Iterable[str], *, shapes: bool = True) -> None:
        """Without ``shapes``, only the ``terms`` are taken out."""
        self._shapes = shapes
        folded = dict.fromkeys(_folded(term.strip()[:200])[0] for term in terms)
        kept = [each for each in folded if len(each) > 1 and not _NO_NAMES.fullmatch(each)]
        small = [each for each in kept if _PARTICLE.fullmatch(each)]
        self._particles = re.compile("|".join(map(_pattern, small)) or "(?!)")
        kept = [each for each in kept if each not in small]
        longest = sorted(kept[:TERMS_MAX], key=len, reverse=True)
        self._known = re.compile("|".join(map(_pattern, longest)) or "(?!)")
        whole = (each for each in longest if shapes and len(each) == 3 and all(map(is_han, each)))
        self._sounds = {tuple(map(pinyin, each)) for each in whole}

    def __repr__(self) -> str:
        return "<Names>"

    def without(self, text: str) -> str:
        """``text`` with ``GONE`` in the place of each name and shape."""
        folded, places = _folded(text)
        spans = [each.span(1) for each in _TITLED.finditer(text) if self._shapes]
        spans = [(start + 1, end) for start, end in spans]
        for pattern in (self._known, _SHAPES) if self._shapes else (self._known,):
            spans += [
                (places[e.start()], places[e.end() - 1] + 1) for e in pattern.finditer(folded)
            ]
        for each in self._particles.finditer(folded):
            start, end = places[each.start()], places[each.end() - 1] + 1
            spans += [(start, end)] if text[start:end] != each[0] else []
        spans += self._disguised(folded, places)
        pieces, done = list[str](), 0
        for start, end in sorted(spans):
            between = text[done:start]
            if not pieces or between.strip(" -"):
                pieces += (between, GONE)
            done = max(done, end)
        return "".join((*pieces, text[done:]))

    def _disguised(self, folded: str, places: list[int]) -> Iterator[tuple[int, int]]:
        """Names that are broken in two; Chinese ones in traditional or like-sounding characters."""
        if broken := {at for each in _BREAK.finditer(folded) for at in range(*each.span())}:
            folded = _BREAK.sub("", folded)
            places = [place for at, place in enumerate(places) if at not in broken]
            for each in self._known.finditer(folded):
                yield places[each.start()], places[each.end() - 1] + 1
        if self._sounds:
            sound = {char: pinyin(char) for char in dict.fromkeys(folded) if is_han(char)}
            for at in range(len(folded) - 2):
                if tuple(map(sound.get, folded[at : at + 3])) in self._sounds:
                    yield places[at], places[at + 2] + 1


def _telephone(number: str) -> str:
    """With or without its country's code, however its digits are grouped."""
    digits = re.sub(r"\D", "", number).lstrip("0")
    cuts = (1, 2, 3) if number.startswith(("+", "00")) else (0,)
    own = "|".join(_GAP.join(digits[cut:]) for cut in cuts if len(digits) - cut > 6)
    return rf"(?<![\d.])(?:(?:\+|00)\d{{1,3}}{_GAP}|\d{{1,3}})?(?:0{_GAP})?(?:{own})(?!\d)"


def _pattern(term: str) -> str:
    """A whole word; but Arabic joins small words to it, Russian declines it, some scripts join."""
    text = re.escape(term).replace("\\ ", r"[\s,-]{0,3}").replace("'", "['\\s]?")
    if re.fullmatch(r"\+?[\d ().-]+", term) and len(re.sub(r"\D", "", term).lstrip("0")) > 7:
        return rf"(?<!\d){text}(?!\d)|{_telephone(term)}"
    if _UNSPACED.search(term):
        return text
    if "\u0600" <= term[0] <= "\u06ff":
        text = f"(?:ال|لل){text[2:]}" if term.startswith("ال") else text
        return rf"(?<!\w)[وف]?[بل]?{text}(?!\w)"
    if re.fullmatch("[а-я]{3,}", term):
        stem = re.sub("(?<=...)(?:ая|[иыо]и|[аяиь])$", "", term)
        text = f"(?:{text}|{stem}{_RUSSIAN_END})"
    before, after = (r"\d" if each.isdecimal() else "[a-zа-я]" for each in (term[0], term[-1]))
    return rf"(?<!{before}){text}(?!{after})"


def doubtful(text: str) -> tuple[str, ...]:
    """Words that may still be names, by a capital letter within a sentence or before digits."""
    return tuple(dict.fromkeys(_CAPITAL.findall(text)))
