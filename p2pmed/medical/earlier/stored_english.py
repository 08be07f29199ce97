"""The one module that takes English apart: the wordings that signed records hold.

A record keeps each sentence of ours with its template and values. Those of 0.1.0 to 0.3.0 have the
English alone, and ``read_stored_sentence`` makes the same sentence of it. So do the formats that
those releases must still read: a certificate's code, a prescription's sheet, a letter's lines, a
signed report.
"""

from __future__ import annotations

import re
from collections.abc import Container
from functools import cache
from importlib.resources import files
from typing import Final

from p2pmed.sentences import Sentence, first_term, join_sentences, say, say_amount, say_as

CHARS_MAX: Final = 2_000
DEPTH_MAX: Final = 16
"""What is longer, or has more wordings within each other, stays as it is."""
_NUMBER: Final = r"(?:[\d.,/]*[\d¼½¾]|Lo|Hi)"
_AMOUNT: Final = rf"{_NUMBER}(?:[ \u00a0](?:a minute|[^\s,;]+))?"
_DAY: Final = r"\d{4}-\d\d(?:-\d\d)?"
_LABEL: Final = (
    "Pressure, upper|Pressure, lower|Pulse|Breaths|Temperature|Oxygen|Weight|Height"
    "|Upper arm, round|Sugar|Long-term sugar, HbA1c|Height of the womb|Baby's heart"
)
_BLANKS: Final = {
    "n": _NUMBER,
    "amount": _AMOUNT,
    "year": r"\d{4}",
    "day": _DAY,
    "born": _DAY,
    "birth": rf"{_DAY}|\d{{4}}",
    "dates": rf"{_DAY}(?:, {_DAY})*",
    "done": "Sent to hospital|Treated here|Measured again",
    "label": _LABEL,
    "measured": rf"(?:{_LABEL}) {_AMOUNT}",
    "unended": r".*(?:Allergic to|patient had|no table|which is related|ask, and compare).*",
    "unit": r"[^()]+",
    "packs": r"(?:lot .+?, )?pack [^,]+(?:, pack [^,]+)*",
    "dose": r".*?(?:a day|every day|at one time)",
}
"""What fits a blank of each kind; anything fits the others."""
_LISTS: Final = {
    "signs": ("danger", r"(?<!Pressure)(?<!Upper arm)(?<!Long-term sugar)(?<!Urine strip)(, )"),
    "packs": ("packed", r"(, )(?=pack )"),
    "warnings": ("warning", r"(?<=[.?])( )"),
    "substances": ("substance", "(, )"),
    "paper": ("certificate", r"(\. )"),
    "vaccinations": ("vaccination", "(; )"),
    "dates": ("day", "(, )"),
}
"""Kinds that hold several: of which kind each is, and what stands between them."""


def read_stored_sentence(text: str, kind: str, depth: int = 0) -> str:
    """A record's ``text`` as the sentence that it was made of; any other text stays as it is."""
    if isinstance(text, Sentence) or len(text) > CHARS_MAX or depth > DEPTH_MAX:
        return text
    if kind in _LISTS:
        item, between = _LISTS[kind]
        parts = re.split(between, text)
        return join_sentences(
            "".join(parts[1:2]), (_value(each, item, depth) for each in parts[::2])
        )
    for pattern, english, kinds in _sentence_patterns()[kind]:
        if found := pattern.fullmatch(text):
            values = [_value(*each, depth) for each in zip(found.groups(), kinds, strict=True)]
            return values[0] if english == "{0}" else say(english, *values)
    return text


def _value(text: str, kind: str, depth: int) -> str:
    if kind == "amount" and (found := re.fullmatch(r"(\S+)(\s)(.+)", text)):
        return say_amount(found[1], found[3], found[2])
    if kind in ("n", "text", "amount", "year", "words"):
        return say(text) if kind == "words" else text
    said = (
        read_stored_sentence(text, kind, depth + 1)
        if kind in _LISTS or kind in _sentence_patterns()
        else text
    )
    return say_as("day" if kind == "date" else kind, said)


@cache
def _sentence_patterns() -> dict[str, list[tuple[re.Pattern[str], str, list[str]]]]:
    """By kind: each wording's pattern, its template, and the kinds of its blanks."""
    found: dict[str, list[tuple[re.Pattern[str], str, list[str]]]] = {}
    text = files("p2pmed.medical.earlier").joinpath("stored_english.txt").read_text("utf-8")
    for section in text.split("\n= ")[1:]:
        kind, *lines = section.strip().splitlines()
        for parts in (re.split(r"\{(\w+)\}", line) for line in lines):
            blanks = [f"({_BLANKS.get(each, '.+?')})" for each in parts[1::2]]
            pattern = "{}".join(map(re.escape, parts[::2])).format(*blanks)
            english = "{}".join(parts[::2]).format(*(f"{{{n}}}" for n in range(len(blanks))))
            found.setdefault(kind, []).append((re.compile(f"(?s){pattern}"), english, parts[1::2]))
    return found


def templates() -> list[str]:
    """Of all wordings, for translators."""
    return [english for some in _sentence_patterns().values() for _, english, _ in some]


def value_in_stored_text(text: str, kind: str, blank: str) -> str:
    """The value of the kind ``blank`` in a record's text, such as a lot; empty if it has none."""
    return str(first_term(read_stored_sentence(text, kind), blank))


def letter_parts(text: str, titles: Container[str]) -> tuple[str, dict[str, list[str]]]:
    """What somebody wrote, and records that came along as lines, by the headings of a summary."""
    written, found = list[str](), dict[str, list[str]]()
    for line in text.splitlines():
        title, colon, record = line.partition(": ")
        if colon and title in titles:
            found.setdefault(title, []).append(read_stored_sentence(record, "quoted"))
        else:
            written.append(line)
    return "\n".join(written), found
