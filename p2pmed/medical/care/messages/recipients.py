"""Who got something of a lot, whichever place gave it. Own packs have their list in ``drugs``."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.views import View
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.messages.lots_apart import LOTS_APART
from p2pmed.medical.care.messages.resources import TEXTED
from p2pmed.medical.care.prescriptions import fill_of, owners_of, written_here
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.record.access.ended_access import has_access_ended
from p2pmed.medical.record.access.recall_contacts import kept_lots
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.implants import DEVICE_TYPES, Implant, implants_in
from p2pmed.medical.supply.drugs import devices_sharing_shelf, is_pack_of
from p2pmed.medical.supply.medicines import lots_in, medicine_order_in
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.stockbook import lot_number
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.messages.context import MessagesContext
    from p2pmed.medical.care.prescriptions import Fill
    from p2pmed.medical.patient.timelines import TimelineItem

LOT_DAYS: Final = 365
"""Who got a medicine longer ago is not called after a recall."""
_Test: TypeAlias = Callable[[str, str], bool]


class LotRecipient(Redacted):
    """Somebody who got a medicine or an implant of a lot."""

    patient: bytes
    code: str
    lot: str
    implant: Implant | None = None


def recipients(
    node: MessagesContext, requested: tuple[str, str] | None, *, with_own_packs: bool = False
) -> list[LotRecipient]:
    """List this clinic's patients who got a recalled lot, each once for each lot.

    For an ``requested`` code and lot, it also has other clinics' patients who got it here.
    """
    recalls, found = Recalls(node.desk), dict[tuple[bytes, str], list[LotRecipient]]()
    if not (requested or recalls.has_any):
        return []
    is_meant, whose = _test(recalls, requested), "(ours OR given_here)" if requested else "ours"
    apart = f"apart_lot JOIN registration USING (patient) WHERE {whose} AND serial IS"
    shelf = () if with_own_packs else devices_sharing_shelf(node.state(), node.key)
    for each in (
        *_medicines(node, TEXTED, "text_lot WHERE true", is_meant),
        *_outside_records(node, recalls),
        *_medicines(node, LOTS_APART, f"{apart} NULL", is_meant),
        *_implants(node, TEXTED, "gtin, name, lot, serial FROM text_implant", shelf),
        *_implants(node, LOTS_APART, f"code, name, lot, serial FROM {apart} NOT NULL", shelf),
    ):
        if is_meant(each.code, each.lot):
            same = found.setdefault((each.patient, lot_number(each.lot)), [])
            if not any(recalls.is_same_medicine(each.code, other.code) for other in same):
                same.append(replace(each, lot=lot_number(each.lot)))
    return [each for some in found.values() for each in some]


async def customers(
    node: MessagesContext, requested: tuple[str, str] | None, passed: set[bytes] | None = None
) -> list[LotRecipient]:
    """List who got a loose lot here on a prescription, and has no record that opens here.

    Without an ``requested`` lot, every recalled one is meant. Hand-overs in ``passed`` are not
    opened, and those of other lots are added to it.
    """
    found = await fills_of_lots(node, requested, set() if passed is None else passed)
    known = await owners_of(node, [each[0] for each in found])
    return [LotRecipient(known.get(e.subject, e.subject), c, lot_number(n)) for e, c, n in found]


async def fills_of_lots(
    node: MessagesContext, requested: tuple[str, str] | None, passed: set[bytes]
) -> list[tuple[Fill, str, str]]:
    """The hand-overs behind ``customers``, each with its code and lot."""
    desk, is_meant, found = node.desk, _test(Recalls(node.desk), requested), []
    rows = written_here(desk, desk.now_ms() - LOT_DAYS * DAY_MS)
    async for key in desk.paced([row[0] for row in rows if row[0] not in passed], 16):
        if (fill := fill_of(desk, key)) is None:  # it may open later
            continue
        lots = [(fill, *each) for each in _sold_loose(fill) if is_meant(*each)]
        found += lots
        if not lots:
            passed.add(key)
    return found


def _sold_loose(fill: Fill) -> list[tuple[str, str]]:
    """Code and lot of the loose goods that a customer got in one hand-over."""
    goods = fill.goods
    if fill.is_undone or goods.gtin or not goods.is_for_customer:
        return []
    return [(goods.code or goods.name, lot) for lot in goods.lots]


async def product_name(node: MessagesContext, patient: bytes, code: str, lot: str) -> str:
    """What a patient got of a lot; empty if it is restricted, or the user reads no records."""
    items = []
    with suppress(Denied, NotFound), reads_to("select"):
        items = (
            await node.timelines.held_items(patient, person=True)
            if node.desk.reads_records()
            else []
        )
    for item in (each for each in items if not each.is_restricted):
        for its_code, text, its_lot, name in _goods_in(item):
            if code in (its_code, text) and lot_number(its_lot) == lot_number(lot):
                return name
    # What she bought with a bill is in no entry. But any restricted one could be that medicine.
    name = Recalls(node.desk).name_of(code) if items else ""
    return "" if hinted_restriction(name) or any(each.is_restricted for each in items) else name


def _goods_in(item: TimelineItem) -> list[tuple[str, str, str, str]]:
    """Code, text, lot and product's name of what an entry handed over."""
    if item.kind not in ("MedicationDispense", *DEVICE_TYPES):
        return []
    members = parse_json(item.resource or b"{}", "record")
    got = [(e.code, e.name, e.lot, medicine_order_in(members).product) for e in lots_in(members)]
    return got + [(e.gtin, e.name, e.lot, e.name) for e in implants_in([members])]


def _test(recalls: Recalls, requested: tuple[str, str] | None) -> _Test:
    @cache
    def is_meant(code: str, lot: str) -> bool:
        if requested is None:
            return bool(recalls.of(code, lot))
        # An implant whose lot nobody wrote down may be of any.
        is_open = not lot and code.isdecimal()
        return recalls.is_same_lot((code, requested[1] if is_open else lot), requested)

    return is_meant


def _medicines(
    node: MessagesContext, view: View, table: str, is_meant: _Test
) -> Iterator[LotRecipient]:
    query, since = node.views.query, node.desk.now_ms() - LOT_DAYS * DAY_MS
    recent = f"FROM {table} AND written > ?"
    got = f"SELECT DISTINCT patient {recent} AND code = ? AND name = ? AND lot = ?"
    for code, name, lot in query(view, f"SELECT DISTINCT code, name, lot {recent}", [since]):
        # Another place's own code may mean nothing here, but the name has the substances.
        if meant := next((e for e in (code, name) if e and is_meant(e, lot)), ""):
            for (patient,) in query(view, got, [since, code, name, lot]):
                yield LotRecipient(patient, meant, lot)


def _implants(
    node: MessagesContext, view: View, columns: str, shelf: Container[bytes]
) -> Iterator[LotRecipient]:
    """However long ago. A pack of the ``shelf`` is on the packs' list."""
    for patient, gtin, name, lot, serial in node.views.query(view, f"SELECT patient, {columns}"):
        if not is_pack_of(node.state(), shelf, gtin, serial):
            yield LotRecipient(
                patient, gtin, lot, Implant(name=name, gtin=gtin, lot=lot, serial=serial)
            )


def _outside_records(node: MessagesContext, recalls: Recalls) -> Iterator[LotRecipient]:
    """Those whom only a kept contact or the stock book names. They count only after a recall."""
    desk = node.desk
    for patient, code, lot, at in kept_lots(node):
        if at > desk.now_ms() - LOT_DAYS * DAY_MS and recalls.of(code, lot):
            yield LotRecipient(patient, code, lot)
    booked = node.medicines.loose.recalled_recipients(desk.days.this_day() - LOT_DAYS)
    for patient, code, lot in booked if recalls.has_any else ():
        if not (is_erased(desk.state(), patient) or has_access_ended(desk, patient)):
            yield LotRecipient(patient, code, lot)
