"""The resources in a FHIR document, as slices of its bytes: bundles within bundles too.

Rule of this file: bytes in, places out; nothing is copied but the slices, and what a resource says
is read elsewhere. A batch's answer holds search results, ``$everything`` comes in Parameters, and a
search finds stored documents: each of these is taken apart, so that every resource in it is a
record of its own. Where references lead is told by ``fhir_references``.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.json import decode_json_as, parse_json
from p2pmed.medical.fhir.references import Links, Place
from p2pmed.medical.fhir.schema import NESTED_MAX, check_resource
from p2pmed.sentences import say
from p2pmed.values import MutableStruct, Redacted

_UNSET: Final = msgspec.UNSET
DELETE: Final = "DELETE"


class Leaf(Redacted, kw_only=True):
    """A resource, or the word that one is deleted, where it stands."""

    path: str
    """Such as ``entry[3].resource``; empty for the whole."""
    url: str | None
    """The ``fullUrl`` of its entry."""
    within: int
    """The number of the Bundle in which it stands; 0 is the outermost."""
    raw: bytes
    """Empty for an entry without a resource."""
    deleted: str = ""
    """The resource that such an entry says is deleted, as ``Type/id``."""
    history: bool = False
    """It is one of the versions in a history, newest first."""


class _RequestJson(msgspec.Struct):
    method: str = ""
    url: str = ""


class _EntryJson(msgspec.Struct):
    resource: msgspec.Raw | msgspec.UnsetType = _UNSET
    fullUrl: str | msgspec.UnsetType = _UNSET  # noqa: N815 (FHIR's own name)
    request: _RequestJson | msgspec.UnsetType = _UNSET


class _ParameterJson(msgspec.Struct):
    resource: msgspec.Raw | msgspec.UnsetType = _UNSET
    part: list[_ParameterJson] = []


class _HolderJson(msgspec.Struct):
    """A Bundle or Parameters."""

    resourceType: str = ""  # noqa: N815 (FHIR's own name)
    type: str = ""
    entry: list[_EntryJson] = []
    parameter: list[_ParameterJson] = []


class Numbers(MutableStruct):
    """Counts the Bundles within a document of several lines."""

    bundles: int = 0


class _HeadJson(msgspec.Struct):
    resourceType: str = ""  # noqa: N815 (FHIR's own name)


def leaves_of(raw: bytes, path: str = "", *, numbers: Numbers | None = None) -> Iterator[Leaf]:
    """The resources in a document, in order; a single resource is its own.

    ``numbers`` are those of the document of which ``raw`` is one line. Raises
    ``InvalidTransaction`` that names the offending field, if what is around the resources is no
    FHIR.
    """
    return _leaves(raw, path, None, 0, numbers or Numbers(), int(numbers is not None))


def _leaves(
    raw: bytes, path: str, url: str | None, within: int, numbers: Numbers, depth: int
) -> Iterator[Leaf]:
    holder = _holder(raw, path)
    if holder is None:
        yield Leaf(path=path, url=url, within=within, raw=raw)
        return
    if depth > NESTED_MAX:
        raise InvalidTransaction(
            say("{0}: more than {1} resources in each other", path, NESTED_MAX)
        )
    if depth:
        check_resource(raw, holder.resourceType, path, entries=False)
        numbers.bundles += 1
        within = numbers.bundles
    dot = path + "." if path else ""
    for index, entry in enumerate(holder.entry):
        at = f"{dot}entry[{index}]"
        full_url = None if entry.fullUrl is _UNSET else entry.fullUrl
        if entry.resource is not _UNSET:
            inner = bytes(entry.resource)
            for leaf in _leaves(inner, f"{at}.resource", full_url, within, numbers, depth + 1):
                history = holder.type == "history" and leaf.within == within
                yield msgspec.structs.replace(leaf, history=True) if history else leaf
        else:
            request = entry.request
            gone = request.url if request is not _UNSET and request.method == DELETE else ""
            yield Leaf(path=at, url=full_url, within=within, raw=b"", deleted=gone)
    for at, inner in _parameters(holder.parameter, f"{dot}parameter"):
        yield from _leaves(inner, f"{at}.resource", None, within, numbers, depth + 1)


def _holder(raw: bytes, path: str) -> _HolderJson | None:
    """What holds other resources; ``None`` for a resource of its own."""
    kind = decode_json_as(raw, _HeadJson, path).resourceType
    if kind not in ("Bundle", "Parameters"):
        return None
    holder = decode_json_as(raw, _HolderJson, path)
    return holder if kind == "Bundle" or any(_parameters(holder.parameter, "")) else None


def _parameters(parameters: Sequence[_ParameterJson], path: str) -> Iterator[tuple[str, bytes]]:
    for index, parameter in enumerate(parameters):
        if parameter.resource is not _UNSET:
            yield f"{path}[{index}]", bytes(parameter.resource)
        yield from _parameters(parameter.part, f"{path}[{index}].part")


# --- what is left of a document ---------------------------------------------------------------


def links_of(pieces: Sequence[str], resources: Sequence[bytes | None]) -> Links:
    """Where references lead within a document that came in: ``find(reference, place)``.

    ``pieces`` are its skeleton's (``fhir.read_skeleton``), the text between the resources, which
    has their ``fullUrl``. ``resources`` are the records that the skeleton names, in its order, as
    far as they can be opened; places count these. The skeleton of a document is a record of type
    ``fhir.SKELETON_TYPE`` of the only patient whom the document is about, or of the importing
    node's directory; it names the transaction of each resource, so the document that a record
    came in is the one whose skeleton has its id.
    """
    places = []
    for (url, within), raw in zip(urls_of(pieces), resources, strict=False):
        head = msgspec.json.decode(raw, type=_NameJson) if raw else _NameJson()
        places.append(Place(url=url, type=head.resourceType, id=head.id, within=within))
    return Links(places)


def urls_of(pieces: Sequence[str]) -> list[tuple[str, int]]:
    """The ``fullUrl`` of each resource of a document, or empty, and the number of its Bundle."""
    text = "null".join(pieces).removeprefix("\ufeff")
    numbers = Numbers()
    try:
        return list(_urls(parse_json(text, "document"), numbers, 0, "", 0))
    except InvalidTransaction:  # lines, of which some may be bundles
        lines = [parse_json(line, "document") for line in text.split("\n") if line.strip()]
        return [one for line in lines for one in _urls(line, numbers, 0, "", 1)]


class _NameJson(msgspec.Struct):
    resourceType: str = ""  # noqa: N815 (FHIR's own name)
    id: str = ""


def _urls(
    holder: Any, numbers: Numbers, within: int, url: str, depth: int
) -> Iterator[tuple[str, int]]:
    """``fullUrl`` and Bundle of each resource that was taken out, where a null is left."""
    if not isinstance(holder, dict):
        yield url, within
        return
    if depth:
        numbers.bundles += 1
        within = numbers.bundles
    for entry in holder.get("entry", ()):
        if "resource" in entry:
            full_url = entry.get("fullUrl", "")
            yield from _urls(entry["resource"], numbers, within, full_url, depth + 1)
    parameters = list(reversed(holder.get("parameter", ())))
    while parameters:
        parameter = parameters.pop()
        if "resource" in parameter:
            yield from _urls(parameter["resource"], numbers, within, "", depth + 1)
        parameters += reversed(parameter.get("part", ()))
