"""A finding is as closed as the order, the results or the panel that it comes from.

"Result: reactive" names no secret, but it tells the answer to the HIV test that it refers to. A
common test that has its own LOINC code, and a vital sign, say the same without their order or
panel, and stay open. Pure. Implements ``spec/records.md``, clause 29.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from p2pmed.medical.fhir.categories import FINDINGS
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import json_objects, parse_json
from p2pmed.medical.fhir.labels import KEPT
from p2pmed.medical.fhir.loinc import LABORATORY_TESTS
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.fhir.secrecy import restricted_category_in
from p2pmed.values import replace

_LINKED: Final = re.compile(rb'"(?:basedOn|derivedFrom|result|hasMember)"')


def is_linked(resource: Resource) -> bool:
    """Whether a resource is a test result that seems to refer to an order or to other results.

    Searches the unparsed JSON for ``basedOn``, ``derivedFrom``, ``result`` and ``hasMember``,
    so false positives are possible.
    """
    return resource.type in FINDINGS and bool(_LINKED.search(resource.raw))


def as_closed_as_sources(
    resources: Sequence[Resource],
    find: Callable[[str, int], int | Category | None],
    *,
    with_members: bool = False,
) -> list[Resource]:
    """``resources``, of which those that derive from something closed are closed too.

    ``find`` is given a reference and the place of its resource. It answers with the place of what
    is meant, or with the category of a stored record. ``with_members``: a closed panel closes its
    members whatever its name is.
    """
    found = list(resources)
    heirs: dict[int, list[int]] = {}
    closing = [(at, each.category) for at, each in enumerate(found) if each.category in KEPT]
    for at, each in enumerate(resources):
        if not is_linked(each):
            continue
        members = parse_json(each.raw, "record")
        order = () if is_common(members) else ("basedOn",)
        for reference in _references(members, "derivedFrom", "result", "hasMember", *order):
            source = find(reference, at)
            if isinstance(source, Category):
                closing += [(at, source)] if source in KEPT else []
            elif source is not None:
                heirs.setdefault(source, []).append(at)
        if each.category in KEPT and (
            with_members or restricted_category_in({"code": members.get("code")})
        ):
            for reference in _references(members, "result", "hasMember"):
                part = find(reference, at)
                if isinstance(part, int) and _is_unnamed_finding(resources[part]):
                    closing.append((part, each.category))
    for at, category in closing:  # grows while it is read
        if found[at].category not in KEPT:
            found[at] = replace(found[at], category=category)
        closing += ((heir, found[at].category) for heir in heirs.pop(at, ()))
    return found


def _references(members: Mapping[str, Any], *names: str) -> Iterator[str]:
    for name in names:
        for each in json_objects(members.get(name)):
            if isinstance(each.get("reference"), str):
                yield each["reference"]


def _is_unnamed_finding(resource: Resource) -> bool:
    return resource.type in FINDINGS and not is_common(parse_json(resource.raw, "record"))


def is_common(members: Mapping[str, Any]) -> bool:
    """Whether a finding is a vital sign or a common test, by its codes."""
    concepts = [*json_objects([members.get("code")]), *json_objects(members.get("category"))]
    codes = {str(each.get("code")) for one in concepts for each in json_objects(one.get("coding"))}
    return "vital-signs" in codes or not codes.isdisjoint(LABORATORY_TESTS)
