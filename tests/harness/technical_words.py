"""Finds what no page for clinic staff may say: the program's inner words, types and ids."""

from __future__ import annotations

import re
from functools import cache
from html import unescape

from p2pmed.app.web.pages.task_search import FOR_PROGRAMS, SETTINGS
from p2pmed.medical import kinds

WORDS = {
    "en": r"(?i:(?<![Ll]ymph )(?<![\w.])(?:node|ledger)s?\b(?!\.\w))",
    "zh": "节点|账本",
    "es": r"(?i:\bnodos?\b|libros? mayor|registro común)",
    "fr": r"(?i:nœud|grand livre|registre commun)",
    "ar": r"عقدة|عقدته|عُقد|دفا?تر\S* (?:ال)?مشترك",
}
"""By language. ``node.patients`` is code. The plain words for a register or a book (registro,
registre, دفتر) also name the stock book and a patient's record, so they cannot be told apart here.
"""
INNER = re.compile(
    # An error may repeat what was typed.
    r"(?<!number that begins with )\b(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{6,}\b"
    r"|(?<![\w-])--[a-z]{2}"
    r"|\b(?:FHIR|JSON|[a-z]{3,}(?:[A-Z][a-z]{2,})+)\b"
    r"|(?i:(?<!\.)\b(?:mesh|meshes|keystore|epoch|anchor(?:ed|s)?|bundles?|credential|not whole"
    r"|whose word|closed to (?:you|this))\b)"
)
"""In English: a hex id, a command's option, a FHIR element such as ``valueQuantity``, a word."""
_ANY = re.compile("|".join(WORDS.values()))
_DOTTED = re.compile(r"(?<![\w./-])[a-z]+\.[a-z]+(?![\w/-])")
_SETTING = re.compile(rf"/security|/acts/({'|'.join(SETTINGS)})\.")
"""The other pages of the settings are looked at too: nurses use them."""
_READ_OUT = r'<[^>]*?(?:placeholder|aria-label|title|alt)="([^"]+)"[^>]*>'


@cache
def _types() -> frozenset[str]:
    return frozenset(each.name for each in kinds())


def technical_in(text: str) -> list[str]:
    """The words and types in a text, each with its surroundings."""
    types = [each for each in _DOTTED.finditer(text) if each[0] in _types()]
    found = [*_ANY.finditer(text), *types]
    return [text[max(each.start() - 40, 0) : each.end() + 20] for each in found]


def technical_on(path: str, page: str) -> list[str]:
    """The same in what people see or hear of a page, unless it is a technical setting."""
    return [] if _SETTING.match(path) else technical_in(_text_of(page))


def inner_in(text: str) -> list[str]:
    """What ``INNER`` finds in a text, each with its surroundings."""
    return [text[max(each.start() - 40, 0) : each.end() + 20] for each in INNER.finditer(text)]


def inner_on(path: str, page: str) -> list[str]:
    """The same on a page. A command that a technician must type stands as it is."""
    if _SETTING.match(path) or path.partition("?")[0].removeprefix("/acts/") in FOR_PROGRAMS:
        return []
    return inner_in(_text_of(re.sub(r"<code.*?</code>", " ", page)))


def _text_of(page: str) -> str:
    page = re.sub(r"<(script|style)\b.*?</\1>", " ", page, flags=re.DOTALL)
    text = re.sub(r"<[^>]*>", " ", re.sub(_READ_OUT, r" \1 ", page))
    return " ".join(unescape(text).split())
