"""Ids that clients choose with PUT, as Android's FHIR library does for all that it creates.

Rule: the ledger names a resource by its transaction. A chosen id is a tag within the sealed
resource, and is translated at the edge: in addresses, searches and references that come in, and in
all that is answered. A UUID means one thing on every node; any other id only on the node that took
it, since the next clinic's ``patient-1`` is somebody else.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Final
from urllib.parse import urlencode

from p2pmed.aio.threads import by_size
from p2pmed.errors import Locked
from p2pmed.medical.fhir.references import is_uuid, read_pointer
from p2pmed.medical.fhir.rest.asking import pairs_of
from p2pmed.medical.fhir.rest.given import CHOSEN, references
from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.medical.fhir.rest.parameters import parameters, types

if TYPE_CHECKING:
    from p2pmed.node.node import Node

_GIVEN: Final = re.compile("[0-9a-f]{32}|[0-9a-f]{64}")
_ID: Final = re.compile(r"[A-Za-z0-9.\-]{1,64}")
_NAMED: Final = re.compile(
    rb'(?P<before>"resourceType":"(?P<type>[A-Za-z]+)","id":"|\b(?P<of>[A-Z][A-Za-z]+)/)'
    rb"(?P<id>[0-9a-f]{64}|[0-9a-f]{32})\b"
)


def can_be_chosen(name: str) -> bool:
    """Numbers alone are what every other server gives, and would mix up their resources."""
    return bool(_ID.fullmatch(name)) and not _GIVEN.fullmatch(name) and not name.isdecimal()


class ChosenIds:
    """Translates between chosen ids and the node's own, by the index of resources."""

    def __init__(self, node: Node) -> None:
        self._index = node.resources
        self._here = f"{CHOSEN}:{node.key.hex()[:16]}"

    def tag(self, name: str) -> dict[str, str]:
        """What a resource of this chosen id is stored with."""
        return {"system": CHOSEN if is_uuid(name) else self._here, "code": name}

    def tags(self, kind: str, own: str) -> list[dict[str, str]]:
        """Those that a resource has, which its next version keeps."""
        found = self._index.table.chosen_tags(kind, own)
        return [{"system": system, "code": code} for system, code in found]

    def chosen(self, kind: str, own: str) -> str:
        """What a resource is called to clients."""
        codes = (e["code"] for e in self.tags(kind, own) if e == self.tag(e["code"]))
        return next((code for code in codes if self._known(kind, code) == own), own)

    def _known(self, kind: str, name: str) -> str:
        found = self._index.table.tagged(kind, **self.tag(name)) if can_be_chosen(name) else ""
        return found or name

    async def own(self, kind: str, name: str) -> str:
        """The node's id for a chosen one; any other as it is.

        Raises ``RestError`` (503) while the index cannot yet tell that there is none.
        """
        if kind not in types() or not can_be_chosen(name):
            return name
        await (self._index.people() if kind == "Patient" else self._index.everybody())
        return self._known(kind, name)

    async def links(self, raw: bytes, base: str) -> dict[str, str]:
        """References by chosen ids, each with what it is stored as."""
        names = await by_size(len(raw), references, raw)
        written = {name: read_pointer(name.removeprefix(base)) for name in names}
        found: dict[str, str] = {}
        for name, to in written.items():
            if to and not to.base:
                own = await self._referred(to.type, to.id)
                found |= {name: f"{to.type}/{own}"} if own != to.id else {}
        return found

    async def pairs(self, kind: str, pairs: Iterable[tuple[str, str]]) -> list[tuple[str, str]]:
        """A search with the node's ids."""
        return [
            (name, ",".join([await self._value(kind, name, each) for each in value.split(",")]))
            for name, value in pairs
        ]

    async def condition(self, kind: str, asked: str) -> str:
        """The same for the condition of a change, which may be a whole address."""
        start = re.match(r"[^?=]*\?|", asked)
        pairs = pairs_of(asked[start.end() if start else 0 :])
        own = await self.pairs(kind, pairs)
        return asked if own == list(pairs) else urlencode(own)

    async def _value(self, kind: str, name: str, value: str) -> str:
        known = parameters(kind).get(name.partition(":")[0]) if "." not in name else None
        if known is not None and known.kind != "reference" and known.name != "_id":
            return value
        if to := read_pointer(value):
            return f"{to.base}{to.type}/{await self._referred(to.type, to.id)}"
        if known is None or not can_be_chosen(value):
            return value
        for each in (kind,) if known.name == "_id" else known.targets or types():
            if (own := await self._referred(each, value)) != value:
                return own
        return value

    async def _referred(self, kind: str, name: str) -> str:
        """As ``own``; where no id was ever chosen, another server's need not wait for the index."""
        if kind == "Patient" and not self._is_any():
            with suppress(RestError):
                await self.own(kind, name)
        return await self.own(kind, name) if self._is_any() else name

    def _is_any(self) -> bool:
        with suppress(Locked):  # a locked node answers with no resource
            return self._index.table.has_chosen()
        return False

    def answered(self, raw: bytes) -> bytes:
        """An answer or an address, with chosen ids in place of the node's."""
        if not self._is_any():
            return raw
        known: dict[tuple[bytes, bytes], bytes] = {}

        def write(found: re.Match[bytes]) -> bytes:
            key = found["type"] or found["of"], found["id"]
            if key not in known:
                known[key] = self.chosen(key[0].decode(), key[1].decode()).encode()
            return found["before"] + known[key]

        return _NAMED.sub(write, raw)
