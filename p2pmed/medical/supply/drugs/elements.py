"""The elements of a pack's code, as GS1 spells them: raw, in brackets, as a link, or as an EPC.

Rule: what a text says is taken as GS1 means it (General Specifications, sections 3, 7.2.7 and
7.8; Digital Link URI Syntax; EPC Tag Data Standard, sections 6 and 7). An element of no fixed
length ends at the separator FNC1. A scanner that leaves it out runs a lot and a serial together,
and nobody can tell from the text alone where one ends: ``elements_of`` gives every way to cut it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import chain, islice, product
from typing import Final, TypeAlias
from urllib.parse import parse_qsl, unquote, urlsplit

from p2pmed.errors import InvalidTransaction
from p2pmed.kinds.fields import gtin_check_digit

Elements: TypeAlias = list[tuple[str, str]]
"""Application identifier and value, as they stand in the text."""

GTIN, LOT, EXPIRY, SERIAL, EXPIRY_TIME = "01", "10", "17", "21", "7003"
NATIONAL: Final = "71"
"""710 to 717: the number under which a country pays for the pack."""
READINGS_MAX: Final = 16
VALUE_CHARS_MAX: Final = 20
"""Of a lot and of a serial."""

_DATES: Final = ("11", "12", "13", "15", "16", EXPIRY)
_FIXED: Final = {
    "00": 20,
    "01": 16,
    "02": 16,
    "03": 16,
    "04": 18,
    "20": 4,
    "41": 16,
    **dict.fromkeys((*_DATES, "14", "18", "19"), 8),
    **dict.fromkeys(("31", "32", "33", "34", "35", "36"), 10),
}
"""Length of an element, by its first two digits, where it has no separator (section 7.8.5)."""
_LONGER: Final = {"70": 4, "71": 3, "24": 3, "25": 3, "42": 3, "80": 4}
"""Digits of an identifier, by its first two, where it has more."""
_ELEMENT_NAMES: Final = {"gtin": GTIN, "lot": LOT, "ser": SERIAL, "exp": EXPIRY}
"""What the first editions of Digital Link wrote for the numbers."""
_ON_PACKS: Final = {
    **_ELEMENT_NAMES,
    "pc": GTIN,
    "sn": SERIAL,
    "s/n": SERIAL,
    "serial": SERIAL,
    "bn": LOT,
    "batch": LOT,
}
_SYMBOLOGY: Final = re.compile(r"\A\][A-Za-z][0-9]")
_CAPS_LOCK: Final = ("]D1", "]D2", "]c1", "]q1", "]q3", "]j1")
"""GS1's own prefixes with the other letter case: the keyboard's caps lock was on."""
_RETAIL: Final = re.compile(r"\A\]E[0-9](\d{8}|\d{12,14})\Z", re.ASCII)
"""EAN and UPC codes have a GTIN and nothing else."""
_SEPARATOR: Final = re.compile(
    r"\\x1[dD]|\\u001[dD]|%1[dD]|&#(?:29|x1[dD]);|[\[{<](?:GS|FNC1)[>}\]]|[^!\"%&'()*+,\-./0-9:;<=>?A-Z_a-z]+"
)
"""FNC1 as scanners send it: the character 29 or a name for it, or any other that no lot and
no serial may hold (GS1's set 82)."""
_NEXT_BAR: Final = re.compile(r"[\r\n]+(?:\][A-Za-z][0-9])?|\][A-Za-z][0-9]")
"""Between two codes of one pack that were read one after the other."""
_BRACKETED: Final = re.compile(
    r"\((\d{2,4})\)((?:\\.|.)*?)(?=\(\d{2,4}\)|\Z)", re.ASCII | re.DOTALL
)
_SQUARE: Final = re.compile(r"\[(\d{2,4})\]", re.ASCII)
_SPACED: Final = re.compile(r"01 \d{13,14}(?: \d{2,4} \S+)+", re.ASCII)
"""Identifiers and values in turn, as people copy them from a pack."""
_PRINTED: Final = re.compile(
    r"(?<!\S)(PC|GTIN|SN|S/N|SER|SERIAL|LOT|BN|BATCH|EXP)(?:[:.]\s*|\s+)(\S+)",
    re.ASCII | re.IGNORECASE,
)
"""The same by the words beside the code (EU, Delegated Regulation 2016/161, article 7)."""
_EPC: Final = re.compile(
    r"\Aurn:epc:(?:id:sgtin|class:lgtin):(\d{6,12})\.(\d{1,7})\.(\S+)\Z", re.ASCII | re.IGNORECASE
)


def elements_of(scan: str) -> list[Elements]:
    """Every way to read a code: one, unless separators are missing.

    Raises ``InvalidTransaction`` if it is none.
    """
    text = _SYMBOLOGY.sub("", scan.swapcase() if scan.startswith(_CAPS_LOCK) else scan)
    if not text.isascii():
        raise InvalidTransaction.of(
            "scan",
            "the scanned text has letters that do not belong in a pack's code",
            hint="set the computer's keyboard to the same language as the scanner",
        )
    epc = _EPC.match(text)
    if epc is not None:
        return [_epc(epc, LOT if ":lgtin:" in text.lower() else SERIAL)]
    if text.lower().startswith(("http://", "https://")):
        return [list(_linked(text))]
    if typed := _typed(text):
        return [typed]
    retail = _RETAIL.match(scan)
    if retail is not None:
        return [[(GTIN, retail[1])]]
    bars = [_raw(bar) for bar in _NEXT_BAR.split(text) if bar]
    return [list(chain(*each)) for each in islice(product(*bars), READINGS_MAX)]


def _typed(text: str) -> Elements:
    """What a person copied from the print, with brackets, spaces or words between; else empty."""
    if text.startswith("["):
        text = _SQUARE.sub(r"(\1)", text)
    begins = text.find("(")
    if begins == 0 or (begins >= _FIXED[GTIN] and text[:begins].isdecimal()):
        parts = _BRACKETED.finditer(text[begins:])
        rest = [(each[1], re.sub(r"\\(.)", r"\1", each[2].strip())) for each in parts]
        return [*_separated(text[:begins]), *rest] if rest else []
    if _SPACED.fullmatch(text):
        words = text.split()
        return list(zip(words[::2], words[1::2], strict=True))
    reported = {_ON_PACKS[each[1].lower()]: each[2] for each in _PRINTED.finditer(text)}
    if EXPIRY in reported:
        reported[EXPIRY] = re.sub(r"\A(\d\d)[./](\d{4})\Z", r"\2-\1", reported[EXPIRY])
    return list(reported.items()) if GTIN in reported else []


def _raw(text: str) -> list[Elements]:
    """Every way to read one bar code's text."""
    parts = _SEPARATOR.split(text)
    if len(parts) > 1:
        return [[element for part in parts for element in _separated(part)]]
    return list(islice(_cut(text, frozenset()), READINGS_MAX)) or [list(_separated(text))]


def _epc(found: re.Match[str], name: str) -> Elements:
    """The GTIN begins with the first digit of the item's number; its check digit is left out."""
    company, item = found[1], found[2]
    first = item[0] + company + item[1:]
    gtin = first + gtin_check_digit(first) if len(first) == 13 else ""
    return [(GTIN, gtin), (name, unquote(found[3]))]


def _linked(link: str) -> Iterator[tuple[str, str]]:
    """A GS1 Digital Link: keys and values alternate in the path, the rest is in the query.

    The path of a shop may have numbers of its own: the last ``01`` before a GTIN counts.
    """
    parts = urlsplit(link)
    path = parts.path.strip("/").split("/")
    keys = [_ELEMENT_NAMES.get(part, part) for part in path]
    starts = [
        at
        for at, (key, value) in enumerate(zip(keys, path[1:], strict=False))
        if key == GTIN and value.isdecimal() and len(value) in (8, 12, 13, 14)
    ]
    start = starts[-1] if starts else len(path)
    for key, value in zip(keys[start::2], path[start + 1 :: 2], strict=False):
        yield key, unquote(value)
    for key, value in parse_qsl(parts.query.replace(";", "&")):
        yield _ELEMENT_NAMES.get(key, key), value


def _separated(text: str) -> Iterator[tuple[str, str]]:
    """The elements up to a separator: those of fixed length, and one that ends there."""
    while text:
        name = text[: _LONGER.get(text[:2], 2)]
        length = _FIXED.get(text[:2])
        if not (name.isascii() and name.isdecimal()):
            raise InvalidTransaction.of(
                "scan", "the code has no product number, which begins with (01)"
            )
        if length is not None and len(text) < length:
            raise InvalidTransaction.of("scan", "the code is cut off after ({0})", name)
        if length is None and name in (LOT, SERIAL) and len(text) > VALUE_CHARS_MAX + 2:
            raise InvalidTransaction.of(
                "scan",
                "it is not clear where part ({0}) of the code ends; type the code with "
                "its brackets, or ask a technician to set the scanner to send GS1 "
                "separators",
                name,
            )
        yield name, text[len(name) : length]
        text = text[length:] if length is not None else ""


def _cut(text: str, seen: frozenset[str]) -> Iterator[Elements]:
    """Every way to take a text without separators apart into different elements of a pack."""
    if not text:
        yield []
        return
    name = text[:2]
    length = _FIXED.get(name)
    if name in seen or (length is None and name not in (LOT, SERIAL, NATIONAL)):
        return
    if length is not None:
        value = text[2:length]
        if len(text) >= length and (name not in _DATES or _is_date(value)):
            for rest in _cut(text[length:], seen | {name}):
                yield [(name, value), *rest]
        return
    for end in range(min(len(text), VALUE_CHARS_MAX + 2), 2, -1):
        for rest in _cut(text[end:], seen | {name}):
            yield [(name, text[2:end]), *rest]


def _is_date(value: str) -> bool:
    return value.isdecimal() and 1 <= int(value[2:4]) <= 12 and int(value[4:6]) <= 31
