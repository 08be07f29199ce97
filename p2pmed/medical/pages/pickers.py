"""What the fields of a generated form offer to pick: patients, places, devices and goods."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final, get_args

from p2pmed.app.web.pages.rights import place_named
from p2pmed.errors import P2pmedError
from p2pmed.functions.argument_types import DeviceKey, Facility, ReaderKey
from p2pmed.functions.function import DeclaredOperation, Parameter
from p2pmed.functions.typed_lookups import day_text
from p2pmed.identity.keys import short_id
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.medical.care.vaccines.events import events_in
from p2pmed.medical.insurance.claims.adjudication import CLAIM_TABLE, POLICIES, PRODUCTS, PolicyRow
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.people import Row, people_rows
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.facilities import current_facility_key
from p2pmed.medical.supply.products.rows import products
from p2pmed.medical.supply.stockbook.rules import ITEMS
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.node.admin.lookup import find_any_device
from p2pmed.sentences import join_sentences, say, say_as
from p2pmed.wire.typed_codes import spell_number

Options = Callable[[Node], Iterator[tuple[str, str]]]
"""Each value as the act takes it, with its name for people."""
OPTIONS_MAX: Final = 500
LOTS_MAX: Final = 4
"""Of a hold, in its label."""


def _devices(node: Node) -> Iterator[tuple[str, str]]:
    for key, row in MEMBER_TABLE.scan(node.state()):
        if not row.revoked:
            yield key.hex(), f"{row.name} ({row.place})" if row.place else row.name


def _colleagues(node: Node) -> Iterator[tuple[str, str]]:
    others = clinic_of(node.desk).devices.items()
    return ((key.hex(), f"{row.name} ({short_id(key)})") for key, row in others if key != node.key)


def _successors(node: Node) -> Iterator[tuple[str, str]]:
    rows = MEMBER_TABLE.scan(node.state())
    may = {
        key.hex() for key, row in rows if key != node.key and not CARE_ROLES.isdisjoint(row.roles)
    }
    return (each for each in _devices(node) if each[0] in may)


def _places(node: Node) -> Iterator[tuple[str, str]]:
    places = {
        row.place for _, row in MEMBER_TABLE.scan(node.state()) if row.place and not row.revoked
    }
    return ((place, place_named(node, place)) for place in {*places, *node.desk.listed_places()})


def _readers(node: Node) -> Iterator[tuple[str, str]]:
    yield from _devices(node)
    for place, _ in _places(node):
        if current_facility_key(node.state(), place) is not None:
            yield f"place:{place}", place


def _products(node: Node) -> Iterator[tuple[str, str]]:
    return ((each.gtin, say_as("medicine", each.name)) for each, _ in products(node.state()))


def _items(node: Node) -> Iterator[tuple[str, str]]:
    return ((e.item.item, say_as("medicine", e.item.name)) for _, e in ITEMS.scan(node.state()))


def _contracts(node: Node) -> Iterator[tuple[str, str]]:
    for key, row in PRODUCTS.scan(node.state()):
        hospital = node.desk.describe(row.terms.hospital).name
        yield key.hex(), f"{row.terms.product} {row.terms.version}, {hospital}"


def _claims(node: Node) -> Iterator[tuple[str, str]]:
    for key, row in _newest(CLAIM_TABLE.scan(node.state()), lambda each: each.time)[:OPTIONS_MAX]:
        day, items = day_text(row.time // DAY_MS), ", ".join(e.item for e in row.body.lines)
        by = node.desk.describe(row.author).name
        number = spell_number(key.hex()[:8])
        yield key.hex(), say("{0}, {1}: {2}, claim number {3}", day, by, items[:60], number)


def _policies(node: Node) -> Iterator[tuple[bytes, PolicyRow, str]]:
    """Each with its product and last day, those that end last first."""
    for key, row in _newest(POLICIES.scan(node.state()), lambda each: each.end):
        if product := PRODUCTS.get(node.state(), row.product):
            last = day_text(node.desk.days.begun(row.end) - 1)
            yield key, row, f"{product.terms.product}, {last}"


def _covers(node: Node) -> Iterator[tuple[str, str]]:
    return (
        (key.hex(), say("{0}, policy number {1}", name, spell_number(key.hex()[:8])))
        for key, _, name in _policies(node)
    )


def _events(node: Node) -> Iterator[tuple[str, str]]:
    for key, row in events_in(node.state()):
        vaccine = say_as("title", row.vaccine)
        yield key.hex(), say("{0}, {1}: {2} {3}", day_text(row.day), row.place, vaccine, row.lot)


def _holds(node: Node) -> Iterator[tuple[str, str]]:
    lots: dict[tuple[bytes, str], dict[str, None]] = {}
    for each in node.cold.overview().held:
        lot = say("{0} {1}", say_as("medicine", each.name or each.gtin), each.lot)
        lots.setdefault((each.cause, each.place), {})[lot] = None
    for (cause, place), held in lots.items():
        yield cause.hex(), say("{0}: {1}", place, join_sentences(", ", list(held)[:LOTS_MAX]))


def _newest[T](rows: Iterable[tuple[bytes, T]], by: Callable[[T], int]) -> list[tuple[bytes, T]]:
    return sorted(rows, key=lambda each: -by(each[1]))


def _holders(node: Node) -> Iterator[tuple[str, str]]:
    named = (each for each in node.sessions._staff() if not each.anonymous)
    return (((each.person + each.box_key).hex(), say_as("staff", each.name)) for each in named)


def _finder(alias: Any) -> object:
    return get_args(alias)[1].find


BY_TYPE: Final[Mapping[object, Options]] = {
    _finder(DeviceKey): _devices,
    find_any_device: _devices,
    _finder(Facility): _places,
    _finder(ReaderKey): _readers,
}
BY_FIELD: Final[Mapping[str, Options]] = {
    "claim.approve.product": _contracts,
    "closure.plan.to": _successors,
    "closure.run.to": _successors,
    "facility.put-out.device": _colleagues,
    "cold.discard.hold": _holds,
    "cold.release.hold": _holds,
    "vaccines.classify.event": _events,
    "vaccines.retract.event": _events,
    "vaccines.investigate.event": _events,
    "emergency.key.holders": _holders,
    "equipment.send.to": _places,
}
SUGGESTED: Final[Mapping[str, Options]] = {
    "gtin": _products,
    "item": _items,
    "place": _places,
    "claim.adjudicate.claim": _claims,
    "claim.show.claim": _claims,
    "claim.submit.policy": _covers,
    "claim.withdraw.claim": _claims,
}
"""By the field, or its name alone; something else may be typed or scanned there."""
ANYWHERE: Final = frozenset({"certificate", "vaccines"})
"""Functions whose ``place`` is any place on earth."""


def options(
    node: Node, operation: DeclaredOperation, parameter: Parameter
) -> list[tuple[str, str]]:
    """All that a field can be, by name; empty for a field that is typed."""
    found = BY_FIELD.get(f"{operation.operation}.{parameter.name}") or BY_TYPE.get(
        parameter.says.find
    )
    return sorted(found(node), key=lambda each: each[1]) if found else []


def suggestions(
    node: Node, operation: DeclaredOperation, parameter: Parameter
) -> list[tuple[str, str]]:
    """What a field for typing offers."""
    found = SUGGESTED.get(f"{operation.operation}.{parameter.name}") or SUGGESTED.get(
        parameter.name
    )
    if found is None or (found is _places and operation.function in ANYWHERE):
        return []
    return sorted(dict(found(node)).items(), key=lambda each: each[1])[:OPTIONS_MAX]


async def patients_for(site: Site, typed: str, chosen: str) -> list[Row]:
    """Whom a field offers: those whom ``typed`` could mean, or the one who was ``chosen``."""
    found: tuple[bytes, ...] = ()
    if typed:
        try:
            await site.node.desk.patient(typed)
        except P2pmedError as error:
            found = tuple(error.patients)
    elif chosen in site.handles:
        found = (site.handles.patient(chosen),)
    return await people_rows(site, [(each, await site.node.people.details(each)) for each in found])
