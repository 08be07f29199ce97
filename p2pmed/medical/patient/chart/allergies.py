"""What must not be given: allergies, serious reactions, and orders not to give. Time ends none."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import codes_in, concept_text
from p2pmed.medical.fhir.display.no_allergy import ALL, UNSAID, none_of
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.standing import is_over, stands_in_summary
from p2pmed.medical.patient.chart.medicines import MEDICINES
from p2pmed.medical.patient.chart.sources import Item, Listed, Source, State, item_of, listed
from p2pmed.values import replace

ALLERGY: Final = "AllergyIntolerance"
REACTION: Final = "AdverseEvent"
_AFTER: Final = re.compile(r" \(after (.+?)(?:, lot .*)?\)$")
"""How a reaction that was reported here names its vaccine."""


def must_not_have(records: Iterable[Source], *, closed: bool) -> Listed:
    """A later "no allergy" takes none back: the two are in conflict."""
    items, past, denials = list[Item](), list[Item](), list[Item]()
    for record, members in records:
        kind = members.get("resourceType") if stands_in_summary(members) else ""
        if kind in MEDICINES and members.get("doNotPerform") is True:
            items.append(item_of(record, members))
        elif kind == REACTION and _is_serious(members) and (suspects := suspects_of(members)):
            items.append(replace(item_of(record, members), name=", ".join(suspects)))
        elif kind == ALLERGY and (none := none_of(members)) != UNSAID:
            into = past if is_over(members) else denials if none else items
            into.append(item_of(record, members))
    found = replace(listed(items, past, closed=closed), denials=listed(denials, ()).items)
    denied = [each.day for each in denials if none_of(each.resource) == ALL]
    allergic = [each.day for each in items if each.resource.get("resourceType") == ALLERGY]
    if denied and allergic and max(denied) >= min(allergic):
        return replace(found, state=State.CONFLICT)
    return replace(found, state=State.NONE) if denied and found.state is State.UNKNOWN else found


def suspects_of(event: Mapping[str, Any]) -> list[str]:
    """The names of the medicines and vaccines that an AdverseEvent suspects."""
    entities = objects(event.get("suspectEntity"))
    named = [plain(one.get("display")) for e in entities for one in objects([e.get("instance")])]
    return [*filter(None, named)] or _AFTER.findall(concept_text(event.get("event")))


def _is_serious(event: Mapping[str, Any]) -> bool:
    said = " ".join((concept_text(event.get("seriousness")), *codes_in(event.get("seriousness"))))
    is_serious = bool(said) and not re.search(r"no[nt].?serious", said, re.IGNORECASE)
    is_severe = "severe" in codes_in(event.get("severity"))
    return event.get("actuality") == "actual" and (is_serious or is_severe)
