"""What the fields of a generated form offer to pick: patients, places, devices and goods."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, get_args

from p2pmed.errors import P2pmedError
from p2pmed.functions.asked import DeviceKey, Facility, Patient, ReaderKey
from p2pmed.functions.function import Act, Parameter
from p2pmed.medical.insurance.claims.adjudication import PRODUCTS
from p2pmed.medical.record.facilities import current_facility_key
from p2pmed.medical.supply.products.rows import products
from p2pmed.medical.supply.stockbook.rows import ITEMS
from p2pmed.mesh.membership import MEMBERS
from p2pmed.node.node import Node
from p2pmed.web.pages.people import Row, rows_of
from p2pmed.web.pages.rights import place_named
from p2pmed.web.pages.site import Site

Options = Callable[[Node], Iterator[tuple[str, str]]]
"""Each value as the act takes it, with its name for people."""
CHOSEN: Final = "{} chosen"
"""The field of the patient who was picked, beside the one for typing."""
OPTIONS_MAX: Final = 500


def _devices(node: Node) -> Iterator[tuple[str, str]]:
    for key, row in MEMBERS.scan(node.state()):
        if not row.revoked:
            yield key.hex(), f"{row.name} ({row.place})" if row.place else row.name


def _places(node: Node) -> Iterator[tuple[str, str]]:
    places = {row.place for _, row in MEMBERS.scan(node.state()) if row.place and not row.revoked}
    return ((place, place_named(node, place)) for place in places)


def _readers(node: Node) -> Iterator[tuple[str, str]]:
    yield from _devices(node)
    for place, _ in _places(node):
        if current_facility_key(node.state(), place) is not None:
            yield f"place:{place}", place


def _products(node: Node) -> Iterator[tuple[str, str]]:
    return ((each.gtin, each.name) for each, _ in products(node.state()))


def _items(node: Node) -> Iterator[tuple[str, str]]:
    return ((row.item.item, row.item.name) for _, row in ITEMS.scan(node.state()))


def _contracts(node: Node) -> Iterator[tuple[str, str]]:
    for key, row in PRODUCTS.scan(node.state()):
        hospital = node.desk.describe(row.terms.hospital).name
        yield key.hex(), f"{row.terms.product} {row.terms.version}, {hospital}"


def _holders(node: Node) -> Iterator[tuple[str, str]]:
    named = (each for each in node.sessions.staff() if not each.anonymous)
    return (((each.person + each.box_key).hex(), each.name) for each in named)


def _finder(alias: Any) -> object:
    return get_args(alias)[1].find


BY_TYPE: Final[Mapping[object, Options]] = {
    _finder(DeviceKey): _devices,
    _finder(Facility): _places,
    _finder(ReaderKey): _readers,
}
BY_FIELD: Final[Mapping[str, Options]] = {
    "claim.approve.product": _contracts,
    "claim.policy.product": _contracts,
    "emergency.key.holders": _holders,
    "equipment.send.to": _places,
}
SUGGESTED: Final[Mapping[str, Options]] = {"gtin": _products, "item": _items, "place": _places}
"""By the field's name; something else may be typed or scanned there."""
ANYWHERE: Final = frozenset({"certificate", "vaccines"})
"""Functions whose ``place`` is any place on earth."""


def is_patient(parameter: Parameter) -> bool:
    """Whether the field names one patient."""
    return parameter.says.find is _finder(Patient) and not parameter.many


def options(node: Node, act: Act, parameter: Parameter) -> list[tuple[str, str]]:
    """All that a field can be, by name; empty for a field that is typed."""
    found = BY_TYPE.get(parameter.says.find) or BY_FIELD.get(f"{act.operation}.{parameter.name}")
    return sorted(found(node), key=lambda each: each[1]) if found else []


def suggestions(node: Node, act: Act, parameter: Parameter) -> list[tuple[str, str]]:
    """What a field for typing offers."""
    found = SUGGESTED.get(parameter.name)
    if found is None or (found is _places and act.function in ANYWHERE):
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
    return await rows_of(site, [(each, await site.node.people.known(each)) for each in found])
