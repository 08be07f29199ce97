"""Scripts made comparable: Han read as pinyin, Cyrillic and Arabic letter by letter as Latin.

Rule of this file: a reading is part of the protocol, because search tokens are made of it; the
vectors of ``tests/medical/record`` hold it still. One reading for each character: the first
that the dictionary gives, but for family names that are read otherwise (``SURNAMES``).
Implements ``spec/search.md``, clauses 3 and 4.

Traditional and simplified characters of one name have one reading, so no table folds them.
The readings are those of one release of ``pypinyin``, in ``pinyin.txt``, and not the package's:
its releases correct some, and two devices with different ones would miss each other's patients.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterator
from functools import cache
from importlib.resources import files
from itertools import islice, product
from typing import Final


def _table(text: str) -> dict[str, str]:
    """From ``ж:zh ь:``: each left of the colon as it is read."""
    return {left: right for left, _, right in (pair.partition(":") for pair in text.split())}


CYRILLIC: Final = str.maketrans(
    _table(
        "а:a б:b в:v г:g д:d е:e ё:e ж:zh з:z и:i й:i к:k л:l м:m н:n о:o п:p р:r с:s т:t у:u "
        "ф:f х:kh ц:c ч:ch ш:sh щ:shch ъ: ы:y ь: э:e ю:yu я:ya і:i ї:i є:e ґ:g ў:u ђ:dj ј:j "
        "љ:lj њ:nj ћ:c џ:dz қ:k ғ:g ө:o"
    )
)
ARABIC: Final = str.maketrans(
    _table(
        "ا:a أ:a إ:a آ:a ء:a ئ:y ؤ:w ب:b پ:p ت:t ث:th ج:j چ:ch ح:h خ:kh د:d ذ:dh ر:r ز:z ژ:zh "
        "س:s ش:sh ص:s ض:d ط:t ظ:z ع:a غ:gh ف:f ق:q ك:k ک:k گ:g ل:l م:m ن:n ه:h ة:a و:w ي:y ی:y "
        "ى:a \u0640:"
    )
)
SURNAMES: Final = _table(
    "单:shan 單:shan 解:xie 仇:qiu 曾:zeng 查:zha 区:ou 區:ou 任:ren 盖:ge 蓋:ge 朴:piao 种:chong "
    "乐:yue 樂:yue 缪:miao 繆:miao 翟:zhai 尹:yin 覃:qin 谌:chen 召:shao 员:yun 折:she 黑:he "
    "秘:bi 万:wan 萬:wan 宿:su 冼:xian 洗:xian 逄:pang 幺:yao"
)
"""Family names whose reading differs from the character's commonest."""
COMPOUND: Final = _table(
    "欧阳:ouyang 歐陽:ouyang 司马:sima 司馬:sima 上官:shangguan 诸葛:zhuge 諸葛:zhuge 司徒:situ "
    "尉迟:yuchi 尉遲:yuchi 皇甫:huangfu 东方:dongfang 東方:dongfang 慕容:murong 令狐:linghu "
    "公孙:gongsun 公孫:gongsun 夏侯:xiahou 端木:duanmu 长孙:zhangsun 長孫:zhangsun 宇文:yuwen "
    "独孤:dugu 獨孤:dugu 南宫:nangong 南宮:nangong 澹台:tantai 万俟:moqi 萬俟:moqi 赫连:helian "
    "赫連:helian 轩辕:xuanyuan 軒轅:xuanyuan"
)
"""Family names of two characters."""
ALSO_READ: Final = _table(
    "长:chang 長:chang 乐:yue 樂:yue 朝:zhao 重:chong 行:hang 茜:xi 曾:zeng 晟:sheng 蔚:yu "
    "莘:xin 参:shen 藏:zang 调:tiao 厦:xia"
)
"""Second readings that are common in names; only lists on this device use them, and no token."""
SPELLINGS_MAX: Final = 8
SYLLABLE_CHARS_MAX: Final = 6


def is_han(char: str) -> bool:
    """Whether ``char`` is a Chinese character."""
    return "\u3400" <= char <= "\u9fff" or "\uf900" <= char <= "\ufaff" or char >= "\U00020000"


@cache
def _readings() -> tuple[list[str], array[int]]:
    """The readings without tones, and by code point which is a character's first; 0 for none.

    A dictionary of the 42,000 characters would take ten times the memory.
    """
    text = files("p2pmed.medical.record.names").joinpath("pinyin.txt").read_text("utf-8")
    rows = [line.split() for line in text.split("\n") if line and not line.startswith("#")]
    numbers = array("H", [0]) * (ord(max(text)) + 1)
    for number, (_, chars) in enumerate(rows, 1):
        for char in chars:
            numbers[ord(char)] = number
    return ["", *(reading for reading, _ in rows)], numbers


def pinyin(text: str) -> str:
    """The readings of Chinese characters, joined, without tones; others are left out."""
    readings, numbers = _readings()
    return "".join(
        readings[numbers[point]] if point < len(numbers) and numbers[point] else f"u{point:x}"
        for point in map(ord, filter(is_han, text))
    )


def pinyin_readings(text: str) -> Iterator[tuple[str, ...]]:
    """The ways to read the Chinese characters of a name, a syllable for each."""
    first = ((pinyin(char), char) for char in text if is_han(char))
    each = (dict.fromkeys((reading, ALSO_READ.get(char, reading))) for reading, char in first)
    return islice(product(*each), SPELLINGS_MAX)


def initials(text: str) -> str:
    """The first letters of each way to read it, between spaces: ``amxl`` for 阿莫西林."""
    return " ".join(
        dict.fromkeys("".join(one[0] for one in each) for each in pinyin_readings(text))
    )


def han_words(text: str) -> tuple[str, ...]:
    """A Chinese name, family name first, as two words of pinyin; one if it is one character."""
    if len(text) > 2 and text[:2] in COMPOUND:
        return (COMPOUND[text[:2]], pinyin(text[2:]))
    family = SURNAMES.get(text[0], pinyin(text[0]))
    return (family, pinyin(text[1:])) if len(text) > 1 else (family,)


def latin(word: str) -> str:
    """A folded word of Cyrillic or Arabic letters in Latin ones; any other as it is."""
    return word.translate(CYRILLIC).translate(ARABIC)


@cache
def _syllables() -> frozenset[str]:
    return frozenset(each for each in _readings()[0] if 0 < len(each) <= SYLLABLE_CHARS_MAX)


def is_syllabic(word: str) -> bool:
    """Whether ``word`` is made of syllables of pinyin, so that it may be a Chinese name."""
    known = _syllables()
    reach = [True, *[False] * len(word)]
    for end in range(1, len(word) + 1):
        starts = range(max(0, end - SYLLABLE_CHARS_MAX), end)
        reach[end] = any(reach[start] and word[start:end] in known for start in starts)
    return bool(word) and reach[-1]
