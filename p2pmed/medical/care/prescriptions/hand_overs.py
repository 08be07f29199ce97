"""Find hand-overs that no view of records has: filled prescriptions, packs, referrals' results."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, Protocol, TypeAlias

from p2pmed.errors import NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import clinic_day_at, day_text
from p2pmed.functions.views import Row, View
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.prescriptions.bodies import PrescriptionGive, PrescriptionIssue
from p2pmed.medical.care.prescriptions.contents import PharmacyDispensing, names_of, unwrapped_key
from p2pmed.medical.care.prescriptions.fhir import DISPENSE, goods_members
from p2pmed.medical.care.prescriptions.goods import FilledGoods, bill_of_supply, goods_in
from p2pmed.medical.care.prescriptions.in_records import GAVE
from p2pmed.medical.care.prescriptions.prescription_answer import dispensed_of
from p2pmed.medical.care.prescriptions.prescription_lookup import opened
from p2pmed.medical.care.prescriptions.rows import GIVEN
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.medicine_names import entries_under_names, medicine_keys
from p2pmed.medical.record.access.returned_records import RESULT_RETURN_TYPE
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.medical.record.typed.fields import fhir_json
from p2pmed.medical.supply.drugs import (
    HANDED,
    HandOver,
    PartOver,
    is_customer,
    is_for_customer,
    pack_recipient,
    taking_back,
)
from p2pmed.medical.supply.medicines import Unit
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.products import product_of
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.search import Search
    from p2pmed.node.desk import NodeDesk

    class _WithSearch(Records, Protocol):
        search: Search


def _row(desk: Desk, entry: Entry) -> Iterator[Row]:
    yield "hand_over", entry.kind, entry.envelope.subject, entry.author, entry.envelope.wall


HAND_OVERS: Final = View(
    name="hand-overs",
    tables={"hand_over": "kind TEXT, subject BLOB, author BLOB, written INT"},
    indexes=("hand_over (author, written)", "hand_over (subject)"),
    kinds=(GAVE, "prescription.undo", *HANDED, RESULT_RETURN_TYPE),
    transaction=_row,
    kept_only=True,
)
"""It holds only what their envelopes show to every member."""


_Customer: TypeAlias = tuple[bytes, str, str, str]
"""The prescriber's device if it is needed, and the name, birth and telephone on the sheet."""


class Fill(Redacted, kw_only=True):
    """A filled prescription or a customer's pack, as its facility reads it without records."""

    id: bytes
    subject: bytes
    """The prescription's or pack's name. On a bill it stands for the customer."""
    patient_name: str
    day: int
    goods: FilledGoods
    bill: bytes
    is_undone: bool
    patient: bytes = b""
    """Who got a pack; empty for a prescription."""
    is_in_record: bool = True
    customer: _Customer | None = None
    """Each medicine of a paper is a prescription of its own: this tells which are one person's."""

    def members(self, desk: Desk) -> dict[str, Any]:
        """The FHIR MedicationDispense that a bill is made of."""
        name = self.goods.name or Recalls(desk).name_of(self.goods.code or self.goods.gtin)
        raw = fhir_json(
            resourceType=DISPENSE,
            status="completed",
            whenHandedOver=day_text(self.day),
            **goods_members(self.goods, name, self.bill),
        )
        members = dict(parse_json(raw, "record"))
        if not self.goods.count:  # a whole pack
            members.pop("quantity", None)
        return members


def written_here(
    desk: Desk, since_ms: int, until_ms: int = 2**62
) -> list[tuple[bytes, str, bytes, int]]:
    """Id, type, subject and time of this facility's entries in ``HAND_OVERS``."""
    authors = desk.views.query(HAND_OVERS, "SELECT DISTINCT author FROM hand_over")
    sql = """SELECT key, kind, subject, written FROM hand_over
        WHERE author = ? AND written >= ? AND written < ? ORDER BY written, key"""
    own = (author for (author,) in authors if clinic_of(desk).is_own(author))
    return [
        row for each in own for row in desk.views.query(HAND_OVERS, sql, (each, since_ms, until_ms))
    ]


def fill_of(desk: NodeDesk, given: bytes) -> Fill | None:
    """Open a supply of this facility; ``None`` for any other entry, or one without its goods."""
    entry = desk.find(given)
    body = desk.body(entry) if entry and clinic_of(desk).is_own(entry.author) else None
    if entry and isinstance(body, HandOver | PartOver):
        return _customers_pack(desk, entry, body)
    if entry is None or not isinstance(body, PrescriptionGive):
        return None
    name, row = entry.envelope.subject, GIVEN.get(desk.state(), body.prescription, given)
    reported = (*body.told, *_note_for_prescriber(desk, body))
    key = unwrapped_key(reported, desk.secrets(), network=desk.network, name=name) or b""
    dispensed = dispensed_of(desk, given, key)
    if row is None or dispensed is None or (goods := goods_in(dispensed)) is None:
        return None
    return Fill(
        id=given,
        subject=name,
        patient_name=dispensed.patient,
        day=body.day,
        goods=goods,
        bill=bill_of_supply(key, given),
        is_undone=bool(row.undone),
        customer=_customer(desk, body, dispensed, goods),
    )


def _note_for_prescriber(desk: NodeDesk, body: PrescriptionGive) -> tuple[WrappedKeys, ...]:
    """The key of our own prescription: a supply does not tell it to a laptop that still waits."""
    entry = desk.find(body.prescription)
    issued = desk.body(entry) if entry and entry.author == desk.key else None
    return issued.told if isinstance(issued, PrescriptionIssue) else ()


def _customer(
    desk: NodeDesk, body: PrescriptionGive, dispensed: PharmacyDispensing, goods: FilledGoods
) -> _Customer | None:
    """Build the key by which a pharmacy groups one customer's prescriptions.

    A name and a year of birth fit too many people, so these also need the same prescriber.
    """
    if not goods.is_for_customer:
        return None
    person = dispensed.patient, dispensed.birth, dispensed.reach
    if dispensed.reach or len(dispensed.birth) == len("2000-01-31"):
        return (b"", *person)
    written = desk.find(body.prescription)  # a sheet can be filled before its entry is here
    return (written.author, *person) if written else None


def _customers_pack(desk: NodeDesk, entry: Entry, body: HandOver | PartOver) -> Fill | None:
    name = entry.envelope.subject
    if not (is_for_customer(body, name) and desk.verdict_of(entry).applied):
        return None
    product = product_of(desk.state(), body.gtin)
    return Fill(
        id=entry.id,
        subject=name,
        patient_name="",
        day=clinic_day_at(desk.days, entry.envelope.wall),
        goods=FilledGoods(
            count=body.quantity if isinstance(body, PartOver) else 0,
            unit=next((e for e in Unit if product and e.value == product.unit), Unit.PIECE),
            gtin=body.gtin,
            name=product.name if product else "",
            is_for_customer=True,
        ),
        bill=name,
        is_undone=taking_back(desk, entry) is not None,
        patient=pack_recipient(desk, entry) or name,
        is_in_record=body.note is not None,
    )


def packs_for(desk: NodeDesk, patient: bytes, since: int, until: int) -> list[Fill]:
    """The packs that a patient got here as a customer between two days, the oldest first."""
    rows = written_here(desk, desk.days.begins_ms(since), desk.days.begins_ms(until + 1))
    packs = (fill_of(desk, row[0]) for row in sorted(rows, key=lambda e: e[3]) if row[1] in HANDED)
    return [each for each in packs if each and each.patient == patient]


def billed_with(desk: NodeDesk, fill: Fill, days: dict[int, list[Fill]]) -> list[Fill]:
    """List the medicines that share a bill with ``fill``: the same customer's, on that day.

    ``days`` keeps each day's supplies, so that a list of bills opens them once.
    """
    if fill.patient:
        return packs_for(desk, fill.patient, fill.day, fill.day)
    if fill.customer and fill.day not in days:
        days[fill.day] = _filled_on(desk, fill.day)
    same = [e for e in days[fill.day] if e.customer == fill.customer] if fill.customer else []
    if fill in same:
        return same
    return [each for each in fills_under(desk, fill.subject) if each.day == fill.day]


def _filled_on(desk: NodeDesk, day: int) -> list[Fill]:
    """This facility's supplies on prescriptions of one day, the oldest first."""
    # An entry that was begun before midnight may be signed after it.
    rows = written_here(desk, desk.days.begins_ms(day), desk.days.begins_ms(day + 2))
    entries = filter(None, (desk.find(key) for key, kind, *_ in rows if kind == GAVE))
    fills = (fill_of(desk, e.id) for e in sorted(entries, key=lambda e: (e.envelope.hlc, e.id)))
    return [each for each in fills if each and each.day == day]


def fills_under(desk: NodeDesk, subject: bytes) -> list[Fill]:
    """This facility's supplies under a prescription's name, the oldest first."""
    entries = sorted(desk.about(subject), key=lambda each: (each.envelope.hlc, each.id))
    return [*filter(None, (fill_of(desk, each.id) for each in entries))]


async def owners_of(node: _WithSearch, fills: Sequence[Fill]) -> dict[bytes, bytes]:
    """Map each supply's subject to its patient, where her record opens here."""
    registered = {each.subject for each in fills if not each.goods.is_for_customer}
    names = {each.patient_name for each in fills} - {""}
    return _owners_of_packs(node, fills) | await _owners(node, names, registered)


async def prescribed_for(node: _WithSearch, prescriptions: Sequence[bytes]) -> set[bytes]:
    """Find the patients of those prescriptions that open here."""
    names = dict[bytes, str]()
    async for each in node.desk.paced(prescriptions, 20):
        with suppress(NotFound):  # it was refused or erased
            if (found := opened(node.desk, each)).prescribed:
                names[found.name] = found.prescribed.patient
    owners = await _owners(node, {*names.values()}, {*names})
    return {patient for subject, patient in owners.items() if subject in names}


async def _owners(node: _WithSearch, names: set[str], wanted: set[bytes]) -> dict[bytes, bytes]:
    found = dict[bytes, bytes]()
    async for name in node.desk.paced(names, 4):
        for patient in await node.search._called(name):
            found |= _prescription_names(node, patient)
    if wanted - found.keys():
        # The sheet has the name of its day, which may have been corrected since.
        async for patient in node.desk.paced(
            [key for key, _ in PATIENT_TABLE.scan(node.state())], 50
        ):
            if len(node.people.versions(patient)) > 1:
                found |= _prescription_names(node, patient)
    return found


def _owners_of_packs(node: Records, fills: Sequence[Fill]) -> dict[bytes, bytes]:
    """A pack that was recorded with her card is billed with her record, once that opens here."""
    packs = (each for each in fills if each.patient and each.is_in_record)
    return {each.subject: each.patient for each in packs if not is_customer(node, each.patient)}


def _prescription_names(node: Records, patient: bytes) -> dict[bytes, bytes]:
    found = (
        e
        for key in medicine_keys(node, patient)
        for e in entries_under_names(node, key, patient, names_of)
    )
    return {name: patient for name, entries in found if entries}
