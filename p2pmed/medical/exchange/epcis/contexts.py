"""Prefixes of JSON-LD: which namespace ``example:field`` belongs to.

Rule of this file: nothing is fetched. A context that is an address says what GS1's own does; one
that is an object names its prefixes itself.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final

GS1_CONTEXT: Final = "https://ref.gs1.org/standards/epcis/epcis-context.jsonld"
PREFIXES: Final[Mapping[str, str]] = {
    "cbv": "https://ref.gs1.org/cbv/",
    "cbvmda": "urn:epcglobal:cbv:mda:",
    "dcterms": "http://purl.org/dc/terms/",
    "epcis": "https://ref.gs1.org/epcis/",
    "gs1": "https://gs1.org/voc/",
    "owl": "http://www.w3.org/2002/07/owl#",
    "rdfs": "http://www.w3.org/2000/01/rdf-schema#",
    "xsd": "http://www.w3.org/2001/XMLSchema#",
}
"""Of GS1's context."""


def _each(context: Any) -> list[Any]:
    if context is None:
        return []
    return context if isinstance(context, list) else [context]


def prefixes(context: Any) -> dict[str, str]:
    """Namespaces by prefix, of a document's or an event's context."""
    found = dict(PREFIXES)
    for each in _each(context):
        if isinstance(each, dict):
            named = {name: value for name, value in each.items() if isinstance(value, str)}
            found |= {name: value for name, value in named.items() if not name.startswith("@")}
    if found["cbvmda"] == "urn:epcglobal:cbv:mda":  # as the namespace is called in XML
        found["cbvmda"] += ":"
    return found


def expanded(name: str, known: Mapping[str, str]) -> tuple[str, str]:
    """Namespace and local name of an extension; the first is empty if its prefix is unknown.

    An address or a URN stays whole, even if a prefix is called like its scheme.
    """
    prefix, colon, local = name.partition(":")
    is_address = local.startswith("//") or (prefix == "urn" and ":" in local)
    if colon and prefix in known and not is_address:
        return known[prefix], local
    return "", name


def merged(contexts: Iterable[Any]) -> tuple[list[Any], bool]:
    """One context for several events; whether it says of each what its own does."""
    addresses: dict[str, None] = {}
    named: dict[str, Any] = {}
    agree = True
    for context in contexts:
        for each in _each(context):
            if isinstance(each, dict):
                agree &= all(named.get(name, value) == value for name, value in each.items())
                named |= {name: value for name, value in each.items() if name not in named}
            else:
                addresses[each] = None
    return [*(addresses or {GS1_CONTEXT: None}), *([named] if named else [])], agree
