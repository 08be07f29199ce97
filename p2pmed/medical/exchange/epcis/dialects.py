"""Events as makers' programs write them, respelled as the standard's JSON has them.

What is kept must pass ``schema.py`` on every member's computer, so nothing is tolerated there.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from difflib import get_close_matches
from typing import Any, Final, TypeAlias
from urllib.parse import quote

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.exchange.epcis.contexts import expanded, prefixes
from p2pmed.medical.exchange.epcis.identifiers import gln_uri
from p2pmed.medical.exchange.epcis.members import JSON_LD_CONTEXT, is_uri
from p2pmed.medical.exchange.epcis.schema import FIELDS
from p2pmed.medical.exchange.epcis.vocabulary import FAMILIES
from p2pmed.medical.supply.drugs import expiry_day

Lot: TypeAlias = tuple[str, int]
"""A lot's number and its last day of use."""
PREFIX: Final = "p2pmed"
NAMESPACE: Final = "urn:p2pmed:epcis:"
"""Of names and values that came without one."""
LOT_NAMES: Final = ("lotnumber", "lot", "batchnumber", "lotno", "batch")
EXPIRY_NAMES: Final = ("itemexpirationdate", "expirationdate", "datex", "expiry")
"""The standard's name comes first. SAP writes LOTNO and DATEX, Optel BATCH and EXPIRY."""
_LOCAL_TIME: Final = re.compile(r"\d{4}-\d\d-\d\d(T\d\d:\d\d:\d\d(\.\d+)?)?", re.ASCII)
_LISTS: Final = (
    ("bizTransactionList", "bizTransaction", "BTT"),
    ("sourceList", "source", "SDT"),
    ("destinationList", "destination", "SDT"),
)
_FOLDED: Final = [each.lower() for each in sorted(FIELDS)]
_COMPARED_MAX: Final = 16
"""Of an event's unknown names, so many are compared with the standard's."""


def add_zone(holder: Any, name: str, offset: Any) -> None:
    """Give a time without a zone this offset."""
    value = holder.get(name) if isinstance(holder, dict) else None
    if isinstance(value, str) and (found := _LOCAL_TIME.fullmatch(value)):
        holder[name] = f"{value}{'' if found[1] else 'T00:00:00'}{offset}"


def respell(event: Any, *, is_xml: bool) -> None:
    """Mend in place what has one clear meaning; ``check_event`` judges the rest."""
    if not isinstance(event, dict):
        return
    offset = event.get("eventTimeZoneOffset", "")
    add_zone(event, "recordTime", offset)
    add_zone(event.get("errorDeclaration"), "declarationTime", offset)
    if "T" in str(event.get("eventTime")):  # a day alone would not order its events
        add_zone(event, "eventTime", offset)
    is_extended = _prefix_names(event, _makers_names(event))
    if is_xml:
        _respell_values(event)
        if isinstance(ilmd := event.get("ilmd"), dict):
            is_extended |= _prefix_names(ilmd, [name for name in ilmd if ":" not in name])
            if event["type"] == "ObjectEvent" and event.get("action") != "ADD":
                is_extended = _prefix_names(event, ["ilmd"])  # some repeat it in every event
    if is_extended:
        own = event.get(JSON_LD_CONTEXT, [])
        event[JSON_LD_CONTEXT] = [*(own if isinstance(own, list) else [own]), {PREFIX: NAMESPACE}]


def _makers_names(event: Mapping[str, Any]) -> list[str]:
    """A name that resembles one of the standard is a slip, whose field must not go unread."""
    unknown = [name for name in event if ":" not in name and name not in FIELDS]
    return [
        name
        for name in unknown[:_COMPARED_MAX]
        if not get_close_matches(name[:64].lower(), _FOLDED, cutoff=0.85)
    ]


def _prefix_names(holder: dict[str, Any], names: list[str]) -> bool:
    for name in names:
        holder[f"{PREFIX}:{quote(name, safe='')}"] = holder.pop(name)
    return bool(names)


def _respell_values(event: dict[str, Any]) -> None:
    """XML's schema takes any text for an address or a word, and a code twice in a list."""
    codes: Any = event.get("epcList", [] if event["type"] == "ObjectEvent" else None)
    is_list = isinstance(codes, list) and all(isinstance(each, str) for each in codes)
    if is_list and (codes or "quantityList" not in event):
        event["epcList"] = list(dict.fromkeys(codes))
    _as_address(event, "eventID")
    _as_word(event, "bizStep", "BizStep")
    _as_word(event, "disposition", "Disp")
    _respell_declaration(event.get("errorDeclaration"))
    for name in ("readPoint", "bizLocation"):
        _as_address(event.get(name), "id")
    for name, member, family in _LISTS:
        for each in event[name] if isinstance(event.get(name), list) else ():
            _as_address(each, member)
            _as_word(each, "type", family)


def _respell_declaration(declared: Any) -> None:
    _as_word(declared, "reason", "ER")
    if isinstance(declared, dict) and isinstance(ids := declared.get("correctiveEventIDs"), list):
        ids[:] = (e if is_uri(e) else NAMESPACE + quote(str(e), safe="") for e in ids)


def _as_address(holder: Any, name: str) -> None:
    value = holder.get(name) if isinstance(holder, dict) else None
    if isinstance(value, str) and not is_uri(value):
        is_gln = name in ("id", "source", "destination") and re.fullmatch("[0-9]{13}", value)
        holder[name] = gln_uri(value) if is_gln else NAMESPACE + quote(value, safe="")


def _as_word(holder: Any, name: str, family: str) -> None:
    value = holder.get(name) if isinstance(holder, dict) else None
    if not isinstance(value, str) or value in FAMILIES[family]:
        return
    if value.startswith("urn:epcglobal:cbv") or not is_uri(value):
        holder[name] = NAMESPACE + quote(value, safe="")


def lot_of(event: Mapping[str, Any]) -> Lot | None:
    """Lot and last day of use of what an event commissions, if it says both."""
    if event.get("action") != "ADD":
        return None
    known = prefixes(event.get(JSON_LD_CONTEXT))
    extensions = {name: value for name, value in event.items() if ":" in name}
    said = dict(_texts([extensions, event.get("ilmd", {})], "", known))  # the later one counts
    lot = next((said[name] for name in LOT_NAMES if name in said), "")
    expiry = next((said[name] for name in EXPIRY_NAMES if name in said), "")
    with suppress(InvalidTransaction):
        day = expiry_day(re.sub(r"\A(20\d\d)(\d\d)(\d\d)\Z", r"\1-\2-\3", expiry)[:10])
        return (lot, day) if lot else None
    return None


def _texts(value: Any, name: str, known: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Each text at any depth, by its local name in small letters or by its attribute ``name``."""
    if isinstance(value, list):
        for each in value:
            yield from _texts(each, name, known)
    elif isinstance(value, dict):
        for inner, each in value.items():
            called = str(value.get("name", name)) if inner == "#text" else expanded(inner, known)[1]
            yield from _texts(each, called, known)
    elif value is not None:
        yield name.lower(), str(value)
