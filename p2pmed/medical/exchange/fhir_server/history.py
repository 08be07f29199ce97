"""``_history`` of a type and of the whole server: the feed, page by page.

Each resource comes once, in its current version. Implements ``spec/fhir-rest.md``, clause 3a.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Final
from urllib.parse import urlencode

from p2pmed.medical.exchange.fhir_server.requests import FhirRequest, version_entry
from p2pmed.medical.exchange.fhir_server.search_results import PAGE_MIB_MAX, number_in
from p2pmed.medical.exchange.fhir_server.store import PATIENT, Given, Store, is_given
from p2pmed.medical.exchange.resources import Position, ResourceIndexRow, ResourceState
from p2pmed.medical.fhir.rest import sets
from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.medical.fhir.rest.parameters import resource_types
from p2pmed.medical.fhir.rest.ranges import moment

HISTORY: Final = "_history"
BEFORE: Final = "_before"
COUNT: Final = 50
COUNT_MAX: Final = 200


def since_ms(store: Store, values: Mapping[str, str]) -> int:
    """The parameter ``_since``, or 0. Raises ``RestError``."""
    if "_since" not in values:
        return 0
    since = moment(values["_since"].replace(" ", "+"), store.index.begins)  # an unescaped plus
    if since is None:
        raise RestError(400, "_since: not a FHIR date")
    return int(since[0])


async def feed(store: Store, call: FhirRequest) -> bytes:
    """A Bundle with one page of what became readable, the newest first."""
    values = {name: value for name, value in call.pairs if value}
    kinds = call.path[:-1] or tuple(resource_types())
    since, count = since_ms(store, values), min(number_in(values, "_count") or COUNT, COUNT_MAX)
    await store.index.everybody(restated=True)
    found = store.index.table.changed(kinds, since, _position(values.get(BEFORE)), count + 1)
    rows = _fitting(store, found[:count])
    given = {(each.type, each.id): each for each in await store.open(rows)}
    entries = []
    for row in rows:
        if row.how is ResourceState.DELETED and is_given(row.patient, row.type):
            gone = Given(
                type=row.type, id=row.id, version=row.version, updated_ms=row.updated_ms, raw=b""
            )
            entries.append(version_entry(gone, call.base, first=False))
        elif each := given.get((row.type, row.id)):
            is_first = row.type != PATIENT and row.version == row.id
            entries.append(version_entry(each, call.base, first=is_first))
    address = call.base + "/".join(call.path)
    links = [("self", f"{address}?{urlencode(values)}".rstrip("?"))]
    if len(rows) < len(found):
        last = f"{rows[-1].updated_ms}-{rows[-1].id}-{rows[-1].type}"
        links.append(("next", f"{address}?{urlencode(values | {BEFORE: last})}"))
    return sets.written("history", entries, links=links)


def _position(text: str | None) -> Position | None:
    if text is None:
        return None
    if not (found := re.fullmatch(r"([0-9]{1,15})-([0-9a-f]+)-([A-Za-z]+)", text)):
        raise RestError(400, f"{BEFORE}: follow the links of the pages")
    return int(found[1]), found[2], found[3]


def _fitting(store: Store, rows: Sequence[ResourceIndexRow]) -> Sequence[ResourceIndexRow]:
    space = PAGE_MIB_MAX << 20
    for count, row in enumerate(rows):
        if (space := space - store.size(row)) < 0:
            return rows[: max(count, 1)]
    return rows
