"""The entries of a batch or a transaction, and the order in which they are carried out.

Rule of this file: an entry's resource stays the bytes that came in. By R4, http.html#transaction.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.json import typed
from p2pmed.medical.fhir.schema import check_resource
from p2pmed.values import Discreet, field

__all__ = ["ENTRIES_MAX", "Change", "frame", "in_order", "read_changes", "refuse_doubles"]

ENTRIES_MAX: Final = 2_000
"""Of one transaction: it is written at once."""
ORDER: Final = ("DELETE", "POST", "PUT", "PATCH", "GET", "HEAD")
BUNDLES: Final = ("batch", "transaction")


class Change(Discreet, kw_only=True):
    """One entry."""

    number: int
    method: str
    url: str
    """As in an address: ``Patient``, ``Patient/ID``, ``Patient?identifier=...``."""
    name: str = ""
    """Its ``fullUrl``: what other entries call it."""
    raw: bytes = b""
    unless: str = ""
    match: str = ""

    @property
    def path(self) -> str:
        """Where it stands in its Bundle."""
        return f"entry[{self.number}]"

    @property
    def type(self) -> str:
        """The resource type that it is about."""
        return re.split(r"[/?]", self.url.lstrip("/"), maxsplit=1)[0]


class _Request(Discreet):
    method: str = ""
    url: str = ""
    ifNoneExist: str = ""  # noqa: N815 (FHIR's own names)
    ifMatch: str = ""  # noqa: N815


class _Entry(Discreet):
    fullUrl: str = ""  # noqa: N815
    resource: msgspec.Raw = msgspec.Raw(b"")
    request: _Request = _Request()


class _Bundle(Discreet):
    resourceType: str = ""  # noqa: N815
    type: str = ""
    entry: list[_Entry] = field(default_factory=list)


def read_changes(raw: bytes, base: str) -> tuple[str, list[Change]]:
    """``batch`` or ``transaction``, and its entries; ``base`` is the server's own address.

    Raises ``InvalidTransaction`` that names the entry.
    """
    bundle = typed(raw, _Bundle, "")
    if bundle.resourceType != "Bundle" or bundle.type not in BUNDLES:
        raise InvalidTransaction("Bundle.type: only a batch or a transaction is carried out")
    if len(bundle.entry) > ENTRIES_MAX:
        raise InvalidTransaction(f"entry: more than {ENTRIES_MAX}", hint="send it in parts")
    check_resource(raw, "Bundle", entries=False)
    changes = []
    for number, entry in enumerate(bundle.entry):
        request = entry.request
        if request.method not in ORDER or not request.url:
            raise InvalidTransaction(
                f"entry[{number}].request: missing, or without a method or an address"
            )
        changes.append(
            Change(
                number=number,
                method=request.method,
                url=request.url.removeprefix(base),
                name=entry.fullUrl,
                raw=bytes(entry.resource),
                unless=request.ifNoneExist,
                match=request.ifMatch,
            )
        )
    return bundle.type, changes


def in_order(changes: Iterable[Change]) -> list[Change]:
    """As a transaction is carried out: what is deleted first, what is read last."""
    return sorted(changes, key=lambda change: ORDER.index(change.method))


def refuse_doubles(changes: Sequence[Change]) -> None:
    """Refuse a transaction that would write one thing twice. Raises ``InvalidTransaction``."""
    seen: dict[str, Change] = {}
    for change in changes:
        if (change.method == "POST" and not change.unless) or change.method in ("GET", "HEAD"):
            continue
        target = f"{change.url}?{change.unless}" if change.unless else change.url
        if other := seen.get(target):
            raise InvalidTransaction(f"{change.path}: it writes what {other.path} writes")
        seen[target] = change


def frame(names: Sequence[str]) -> tuple[str, ...]:
    """The text around resources that are called ``names``, as a Bundle's skeleton keeps it."""
    heads = [f'{{"fullUrl":{msgspec.json.encode(name).decode()},"resource":' for name in names]
    first = f'{{"resourceType":"Bundle","type":"collection","entry":[{heads[0]}'
    return first, *(f"}},{head}" for head in heads[1:]), "}]}"
