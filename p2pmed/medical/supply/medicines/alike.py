"""Whether the names of an allergy and of a medicine share a word, where no table knows them.

Rule: a long word counts within another one, as penicillin in phenoxymethylpenicillin. Families of
medicines are not known here: no shared word does not mean that a medicine is safe. Pure.
"""

from __future__ import annotations

import re
import unicodedata
from typing import Final

COMMON: Final = (
    "allergy allergic allergies intolerance intolerant reaction known severe mild rash history "
    "medicine medicines medication drug drugs and the for with from not after type group class "
    "acid sodium potassium chloride hydrochloride sulfate sulphate phosphate acetate citrate "
    "maleate tartrate oral tablet tablets capsule capsules syrup suspension solution injection "
    "cream ointment drops spray powder vial ampoule bottle day days daily once twice times"
)
"""Salts, forms and small words, which say nothing of the substance."""
FAMILIES: Final = {"statin": "vastatin"}
"""Words that stand in others by chance, and how they are written in those that they mean: nystatin
is no statin."""
WORD: Final = re.compile(r"[\u3400-\u9fff]+|[^\W\d_\u3400-\u9fff]+")
FILLERS: Final = re.compile("对|對|过敏|過敏|类|類|药物|藥物")
"""Chinese has no spaces: "allergic to", "class", "medicine"."""
SYLLABLE: Final = re.compile(
    "(?:[zcs]h|[b-df-hj-np-tw-z])[iuv]?(?:[ae]i|ao|ou|[aeiouv](?:ng?)?)|er?"
)
"""Of pinyin, roughly."""
WHOLE_MIN, PART_MIN, HAN_MIN = 3, 5, 2
"""Letters of a word that counts alone, and within another; Chinese signs of either."""


def plainly(text: str) -> str:
    """Small letters without accents, and one space between words."""
    parts = unicodedata.normalize("NFKD", text.casefold())
    letters = "".join(char for char in parts if unicodedata.category(char)[0] != "M")
    return " ".join(re.split(r"[\W_]+", letters)).strip()


def share_a_word(allergy: str, medicine: str) -> bool:
    """Whether a word of one is in the other."""
    ours, theirs = _syllables(allergy), _syllables(medicine)
    if "".join(ours) in _words(medicine) or "".join(theirs) in _words(allergy):
        return True  # Gan Cao and gancao
    return any(_same(one, other) for one in _words(allergy) for other in _words(medicine))


def share_only_a_syllable(allergy: str, medicine: str) -> bool:
    """Whether both are names in pinyin with one syllable in common: Ma Huang and Huang Qi."""
    ours, theirs = set(_syllables(allergy)), set(_syllables(medicine))
    return len(ours & theirs) == 1 and min(len(ours), len(theirs)) > 1


def _syllables(text: str) -> list[str]:
    """Of a name that is all pinyin; else none."""
    words = [each for each in WORD.findall(plainly(text)) if each not in COMMON.split()]
    return words if len(words) > 1 and all(map(SYLLABLE.fullmatch, words)) else []


def _words(text: str) -> set[str]:
    """Without the ending of a plural, or of French."""
    said = set(WORD.findall(FILLERS.sub(" ", plainly(text)))) - set(COMMON.split())
    whole = {word.rstrip("es") for word in said} - {""}
    return {FAMILIES.get(word, word) for word in whole}


def _same(one: str, other: str) -> bool:
    short, long = sorted((one, other), key=len)
    han = "\u3400" <= short[0] <= "\u9fff"
    if short == long:
        return len(short) >= (HAN_MIN if han else WHOLE_MIN)
    return len(short) >= (HAN_MIN if han else PART_MIN) and short in long


def herb_key(name: str) -> str:
    """The same for ``Ma Huang``, ``má huáng`` and ``Mahuang``."""
    return plainly(name).replace(" ", "")
