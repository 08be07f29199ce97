"""The CapabilityStatement: what a client may ask for, made from the tables that answer it."""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from typing import Any, Final

from p2pmed.medical.fhir.rest.operations import OPERATIONS
from p2pmed.medical.fhir.rest.parameters import RESULT, parameters, resource_types

INTERACTIONS: Final = (
    *("read", "vread", "history-instance", "history-type", "search-type"),
    *("create", "update", "patch", "delete"),
)
"""What can be done with a type."""
DEFINITIONS: Final[Mapping[str, Mapping[str, str]]] = {
    "PlanDefinition": {
        "_id": "token",
        "url": "uri",
        "version": "token",
        "status": "token",
        "name": "string",
        "title": "string",
    }
}
"""Types that are read and searched only, with the elements by which they are found."""
NOT_FOR: Final = {"Patient": frozenset({"delete"})}
OAUTH: Final = "http://fhir-registry.smarthealthit.org/StructureDefinition/oauth-uris"
SUBSCRIBED: Final = frozenset({"create", "read", "delete", "search-type"})


def capability(base: str, version: str, made: str) -> dict[str, Any]:
    """The statement of a server at ``base``, its program's ``version`` ``made`` at a time."""
    referring = _referring()
    others = sorted({name for each in OPERATIONS for name in each.types} - set(resource_types()))
    return {
        "resourceType": "CapabilityStatement",
        "status": "active",
        "date": made,
        "kind": "instance",
        "software": {"name": "p2pmed", "version": version},
        "implementation": {"description": "Records of one p2pmed node", "url": base.rstrip("/")},
        "fhirVersion": "4.0.1",
        "format": ["json", "application/fhir+json"],
        "patchFormat": [
            "application/json-patch+json",
            "application/merge-patch+json",
            "application/fhir+json",
        ],
        "rest": [
            {
                "mode": "server",
                "documentation": "What the token's person may not read is not found.",
                "security": _security(base),
                "resource": [
                    *(_resource(name, referring) for name in resource_types()),
                    *({"type": name, "operation": _operations(name)} for name in others),
                    *(_definition(name, known) for name, known in DEFINITIONS.items()),
                    {"type": "Subscription", "interaction": _codes(SUBSCRIBED)},
                ],
                "interaction": [{"code": e} for e in ("transaction", "batch", "history-system")],
                "searchParam": [
                    {"name": name, "type": "special", "documentation": reported}
                    for name, reported in RESULT.items()
                ],
            }
        ],
    }


def _security(base: str) -> dict[str, Any]:
    """How programs get a token; where, as those ask that read no ``.well-known`` address."""
    root = base.removesuffix("/").rpartition("/")[0]
    places = (("authorize", f"{root}/smart/authorize"), ("token", f"{root}/smart/token"))
    return {
        "description": "Bearer or Basic, with a token by `p2pmed token create` or SMART App Launch",
        "extension": [
            {"url": OAUTH, "extension": [{"url": url, "valueUri": at} for url, at in places]}
        ],
    }


def _referring() -> Mapping[str, Sequence[str]]:
    """By type: what refers to it, as ``_revinclude`` spells it."""
    found: dict[str, list[str]] = {name: [] for name in resource_types()}
    for source in resource_types():
        for each in parameters(source).values():
            for target in each.targets:
                if target in found:
                    found[target].append(f"{source}:{each.name}")
    return found


def _resource(name: str, referring: Mapping[str, Sequence[str]]) -> dict[str, Any]:
    known = parameters(name).values()
    result: dict[str, Any] = {
        "type": name,
        "interaction": _codes(set(INTERACTIONS) - NOT_FOR.get(name, frozenset())),
        "versioning": "versioned-update",
        "readHistory": True,
        "updateCreate": True,
        "conditionalCreate": True,
        "conditionalRead": "full-support",
        "conditionalUpdate": True,
        "conditionalDelete": "not-supported" if name == "Patient" else "single",
        "searchInclude": [f"{name}:{each.name}" for each in known if each.kind == "reference"],
        "searchRevInclude": list(referring[name]),
        "searchParam": [{"name": each.name, "type": each.kind} for each in known],
    }
    result["operation"] = _operations(name)
    return {key: value for key, value in result.items() if value != []}


def _definition(name: str, known: Mapping[str, str]) -> dict[str, Any]:
    parameters = [{"name": each, "type": kind} for each, kind in known.items()]
    return {
        "type": name,
        "interaction": _codes({"read", "search-type"}),
        "searchParam": parameters,
    }


def _codes(interactions: Container[str]) -> list[dict[str, str]]:
    return [{"code": code} for code in INTERACTIONS if code in interactions]


def _operations(name: str) -> list[dict[str, str]]:
    """What can be called at a type, or at one resource of it."""
    return [
        {"name": each.name, "definition": each.definition, "documentation": each.help}
        for each in OPERATIONS
        if name in each.types
    ]
