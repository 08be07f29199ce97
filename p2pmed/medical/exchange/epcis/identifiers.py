"""Codes of goods, places and parties: the URNs of EPCIS 1, and GS1 Digital Links.

Rule: one thing is found by every spelling. So codes are compared as ``canonical`` spells them: the
link at ``id.gs1.org``, without a lot where a serial says more (CBV 2.0, section 8.9). What was
captured keeps its own spelling.

A link does not say where the maker's company prefix ends, so it cannot be made into a URN.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final
from urllib.parse import unquote

from p2pmed.kinds.fields import gtin_check_digit
from p2pmed.medical.supply.drugs import Pack
from p2pmed.values import Value

SITE: Final = "https://id.gs1.org/"


class Layout(Value):
    """How a URN's parts become a link."""

    key: str
    """The application identifier of the code."""
    digits: int = 0
    """Of prefix and reference together, without the check digit; 0: free text, and none."""
    qualifier: str = ""
    """The application identifier of the serial; empty: it is part of the code."""
    first: bool = False
    """The reference's first digit stands before the prefix."""
    before: str = ""


URNS: Final = {
    "sgtin": Layout("01", 13, "21", first=True),
    "upui": Layout("01", 13, "235", first=True),
    "lgtin": Layout("01", 13, "10", first=True),
    "itip": Layout("8006", 13, "21", first=True),
    "sscc": Layout("00", 17, first=True),
    "sgln": Layout("414", 12, "254"),
    "pgln": Layout("417", 12),
    "gsrn": Layout("8018", 17),
    "gsrnp": Layout("8017", 17),
    "grai": Layout("8003", 12, before="0"),
    "gdti": Layout("253", 12),
    "sgcn": Layout("255", 12),
    "gsin": Layout("402", 16),
    "cpi": Layout("8010", 0, "8011"),
    "giai": Layout("8004"),
    "ginc": Layout("401"),
}
SHORT_NAMES: Final = {
    "gtin": "01", "itip": "8006", "cpid": "8010", "gln": "414", "party": "417", "gsrnp": "8017",
    "gsrn": "8018", "gcn": "255", "sscc": "00", "gdti": "253", "ginc": "401", "gsin": "402",
    "grai": "8003", "giai": "8004", "cpv": "22", "lot": "10", "ser": "21",
}  # fmt: skip
QUALIFIERS: Final = {
    "01": ("21", "235", "10"), "8006": ("21", "10"), "414": ("254",), "8010": ("8011",),
}  # fmt: skip
"""The one that says most comes first; the others are left out."""
_KEYS: Final = "|".join(
    {*SHORT_NAMES, *(each.key for each in URNS.values())} - {"cpv", "lot", "ser"}
)
_LINK: Final = re.compile(
    rf"\Ahttps?://[^?#]*?/({_KEYS})/(\d{{4}}[^/?#]*)((?:/[^/?#]+)*)/?(?:[?#].*)?\Z"
)
_ENCODED: Final = str.maketrans({char: f"%{ord(char):02X}" for char in "!()*+,:"})
"""What a URN may have as it is, and a link may not."""
_RESERVED: Final = str.maketrans({char: f"%{ord(char):02X}" for char in '!()*+,:"%&/<>?#'})
_LENGTHS: Final = {
    "00": 18, "01": 14, "402": 17, "414": 13, "417": 13, "8006": 18, "8017": 18, "8018": 18,
}  # fmt: skip


@lru_cache(8_192)
def canonical(uri: str) -> str:
    """The one spelling of a GS1 code; any other address as it is.

    >>> canonical("urn:epc:id:sgtin:0614141.812345.6789")
    'https://id.gs1.org/01/80614141123458/21/6789'
    """
    if uri.startswith("urn:epc:"):
        return _from_urn(uri) or uri
    found = _LINK.match(uri)
    return (found and _from_link(*found.groups())) or uri


def _from_urn(uri: str) -> str:
    _, _, form, scheme, rest = [*uri.split(":", 4), "", ""][:5]
    layout, parts = URNS.get(scheme), rest.split(".")
    if layout is None or form not in ("id", "idpat", "class") or len(parts) < 2:
        return ""
    prefix, reference, *more = parts
    extra = ".".join(more)
    if scheme == "itip":
        if len(more) < 3:
            return ""
        between, extra = more[0] + more[1], ".".join(more[2:])
    else:
        between = ""
    if layout.digits:
        digits = prefix + reference
        if len(digits) != layout.digits or not (digits.isascii() and digits.isdigit()):
            return ""
        if layout.first:
            digits = reference[:1] + prefix + reference[1:]
        code = layout.before + digits
        code += _check_digit(code) + between
    elif scheme == "cpi":
        code = prefix + reference
    else:  # the reference may have points of its own
        code, extra = prefix + rest.partition(".")[2], ""
    if form == "idpat" and extra == "*":
        extra = ""
    elif form == "idpat" or "*" in code:
        return ""
    code, extra = code.translate(_ENCODED), extra.translate(_ENCODED)
    if scheme == "sgln" and extra == "0":
        extra = ""
    if not layout.qualifier:
        return f"{SITE}{layout.key}/{code}{extra}"
    return f"{SITE}{layout.key}/{code}" + (f"/{layout.qualifier}/{extra}" if extra else "")


def _from_link(key: str, code: str, rest: str) -> str:
    key = SHORT_NAMES.get(key, key)
    if key == "01" and len(code) in (8, 12, 13):
        code = code.rjust(14, "0")
    if _LENGTHS.get(key, len(code)) != len(code):
        return ""
    steps = rest.split("/")[1:]
    if len(steps) % 2:
        return ""
    names = [SHORT_NAMES.get(name, name) for name in steps[::2]]
    said = dict(zip(names, steps[1::2], strict=True))
    for name in QUALIFIERS.get(key, ()):
        if name in said:
            return f"{SITE}{key}/{code}/{name}/{said[name].translate(_ENCODED)}"
    return f"{SITE}{key}/{code}"


def _check_digit(digits: str) -> str:
    weighted = sum(int(digit) * (1 if place % 2 else 3) for place, digit in enumerate(digits[::-1]))
    return str(-weighted % 10)


def pattern(uri: str) -> str:
    """What ``canonical`` spellings look like that a pattern means, for SQLite's GLOB; empty if
    ``uri`` is no pattern that says more than one code.
    """
    parts = uri.removeprefix("urn:epc:idpat:").partition(":")
    layout, fields = URNS.get(parts[0]), parts[2].split(".")
    if not uri.startswith("urn:epc:idpat:") or layout is None or fields[-1] != "*":
        return ""
    if len(fields) > 1 and fields[1] != "*":
        whole = _from_urn(uri)
        return whole and _plain(whole) + (f"/{layout.qualifier}/*" if layout.qualifier else "*")
    prefix = fields[0].replace("*", "")
    return f"{SITE}{layout.key}/{layout.before}{'?' * layout.first}{prefix}*"


def _plain(text: str) -> str:
    return re.sub(r"[\[*?]", lambda found: f"[{found[0]}]", text)


# --- packs and places ----------------------------------------------------------------------


_PACK: Final = re.compile(rf"\A{re.escape(SITE)}01/(\d{{14}})/21/([^/]+)\Z")
_GLN: Final = re.compile(rf"\A{re.escape(SITE)}41[47]/(\d{{13}})(?:/254/[^/]+)?\Z")


def pack_of(uri: str) -> Pack | None:
    """The pack that a code names, or ``None`` if it is no GTIN with a serial of GS1's letters."""
    found = _PACK.match(canonical(uri))
    if found is None or gtin_check_digit(found[1][:13]) != found[1][13]:
        return None
    serial = unquote(found[2])
    return Pack(gtin=found[1], serial=serial) if re.match(r"\A[!-z]{1,20}\Z", serial) else None


def class_of(uri: str) -> tuple[str, str]:
    """The GTIN and the lot that a class names; any other address, and no lot."""
    found = re.fullmatch(rf"{re.escape(SITE)}01/(\d{{14}})(?:/10/(.+))?", canonical(uri))
    return (found[1], unquote(found[2] or "")) if found else (uri, "")


def pack_uri(gtin: str, serial: str = "", lot: str = "") -> str:
    """The link of a pack, or of a lot."""
    name, value = ("21", serial) if serial else ("10", lot)
    return f"{SITE}01/{gtin}/{name}/{value.translate(_RESERVED)}"


def box_of(uri: str) -> str:
    """A container as the ledger names it: ``00`` and its SSCC, or ``01``, GTIN, ``21`` and serial.
    Empty if it is neither.
    """
    name, pack = canonical(uri).removeprefix(f"{SITE}00/"), pack_of(uri)
    if pack is not None:
        return f"01{pack.gtin}21{pack.serial}"
    return f"00{name}" if re.match(r"\A\d{18}\Z", name) else ""


def box_uri(name: str) -> str:
    """The link of what the ledger names so."""
    return pack_uri(name[2:16], name[18:]) if name.startswith("01") else f"{SITE}00/{name[2:]}"


def gln_of(uri: str) -> str:
    """The location number of a place or a party; empty if it names none."""
    found = _GLN.match(canonical(uri))
    return found[1] if found else ""


def gln_uri(gln: str, *, party: bool = False) -> str:
    """The link of a place, or of the party that owns it."""
    return f"{SITE}{417 if party else 414}/{gln}"
