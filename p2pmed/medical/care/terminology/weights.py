"""What codes count for in a score: FHIR's ``ordinalValue`` and ``itemWeight``.

Rule: the value set's word comes before the code system's, and a code system within a form before
one that is loaded. A code of which none speaks has no weight, which is not 0.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from decimal import Decimal
from typing import Final

import msgspec

from p2pmed.errors import ConfigError, InvalidTransaction
from p2pmed.functions.desk import Rows
from p2pmed.medical.care.terminology.resources import (
    CodeSystem,
    Coding,
    Concept,
    Contained,
    Resource,
    ValueSet,
    read,
)
from p2pmed.medical.care.terminology.sets import find_work, system_of

NAMES: Final = ("ordinalValue", "itemWeight")
_Weights = Iterator[tuple[tuple[str, str], Decimal]]


def weights_of(
    rows: Rows, codes: Sequence[Coding], within: str, beside: Sequence[bytes]
) -> dict[tuple[str, str], Decimal]:
    """Weights by system and code. ``within`` names the value set that offers the codes, or is
    empty; ``beside`` are the resources that stand within the form.
    """
    given: list[Resource] = []
    for raw in beside:
        with suppress(InvalidTransaction):  # a form may hold resources of any type
            given.append(read(raw, "contained", needs_url=False))
    found = dict(each for code in codes for each in _loaded(rows, code))
    for resource in given:
        if isinstance(resource, CodeSystem):
            found.update(_of_concepts(resource.url, resource.concept, resource.roles))
    found.update(_of_set(rows, within, given, set()))
    return found


def _said(system: str, one: Concept | Contained, roles: Mapping[str, str]) -> _Weights:
    for each in one.property if isinstance(one, Concept) else ():
        number = each.value_integer if each.value_decimal is None else each.value_decimal
        if roles.get(each.code, each.code) in NAMES and number is not None:
            yield (system, one.code), Decimal(number)
    for extension in one.extension:
        if extension.url.endswith(NAMES) and extension.value_decimal is not None:
            yield (system, one.code), extension.value_decimal


def _of_concepts(system: str, concepts: Sequence[Concept], roles: Mapping[str, str]) -> _Weights:
    for each in concepts:
        yield from _said(system, each, roles)
        yield from _of_concepts(system, each.concept, roles)


def _loaded(rows: Rows, code: Coding) -> _Weights:
    if work := system_of(rows, code.system):
        roles = msgspec.json.decode(work.body, type=CodeSystem).roles
        asked = "SELECT more FROM concept WHERE work = ? AND code = ?"
        for (raw,) in rows.execute(asked, (work.id, code.code)).fetchall():
            yield from _said(code.system, msgspec.json.decode(raw, type=Concept), roles)


def _of_set(rows: Rows, name: str, given: Sequence[Resource], seen: set[str]) -> _Weights:
    """Of a value set and those that it includes; its own come last."""
    if not name or name in seen:
        return
    seen.add(name)
    found = next((each for each in given if name == f"#{each.id}"), None)
    with suppress(ConfigError):  # one that is not loaded is named with its question
        found = found or msgspec.json.decode(find_work(rows, "ValueSet", name).body, type=ValueSet)
    if not isinstance(found, ValueSet):
        return
    for listed in found.listed():
        yield from _said(listed.system, listed, {})
    for part in found.compose.include if found.compose else ():
        for inner in part.value_set:
            yield from _of_set(rows, inner, given, seen)
        yield from _of_concepts(part.system, part.concept, {})
