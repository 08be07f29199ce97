"""What must not be given: allergies, and orders not to give something. Time ends neither."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from p2pmed.medical.fhir.display.no_allergy import ALL, UNSAID, none_of
from p2pmed.medical.fhir.display.standing import is_over, stands_in_summary
from p2pmed.medical.patient.chart.medicines import MEDICINES
from p2pmed.medical.patient.chart.sources import Item, Listed, Source, State, item_of, listed
from p2pmed.values import replace

ALLERGY: Final = "AllergyIntolerance"


def must_not_have(records: Iterable[Source], *, closed: bool) -> Listed:
    """A later "no allergy" takes none back: the two are in conflict."""
    items, past, denials = list[Item](), list[Item](), list[Item]()
    for record, members in records:
        kind = members.get("resourceType") if stands_in_summary(members) else ""
        if kind in MEDICINES and members.get("doNotPerform") is True:
            items.append(item_of(record, members))
        elif kind == ALLERGY and (none := none_of(members)) != UNSAID:
            into = past if is_over(members) else denials if none else items
            into.append(item_of(record, members))
    found = replace(listed(items, past, closed=closed), denials=listed(denials, ()).items)
    denied = [each.day for each in denials if none_of(each.resource) == ALL]
    allergic = [each.day for each in items if each.resource.get("resourceType") == ALLERGY]
    if denied and allergic and max(denied) >= min(allergic):
        return replace(found, state=State.CONFLICT)
    return replace(found, state=State.NONE) if denied and found.state is State.UNKNOWN else found
