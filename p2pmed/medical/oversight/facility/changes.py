"""The changes by laptops that have left: which are open, what they say, and how one is decided."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import P2pmedError
from p2pmed.identity.sealing import public_key_id
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.oversight.facility.answers import WaitingChange
from p2pmed.medical.oversight.facility.rules import FacilityDecide
from p2pmed.medical.patient.timelines import describe_items, with_changes
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.consent import AccessGrant, AccessRevoke, grant_row
from p2pmed.medical.record.facilities import facility_of_key, holders_named, holds_key
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.supply.stockbook import (
    StockCount,
    StockMove,
    stock_item_of,
    stock_quantity_text,
)
from p2pmed.mesh.departures import CHANGES, STATED, ChangeState, may_agree
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.sentences import join_sentences, say, say_as
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.oversight.facility.context import FacilitiesContext

DESCRIBED_MAX: Final = 20
"""Each costs a reading of a record. The next ones move up as these are decided."""


def open_changes(node: FacilitiesContext) -> tuple[WaitingChange, ...]:
    """The undecided changes by this clinic's leavers, each laptop's in its order."""
    desk, state = node.desk, node.state()
    rows = sorted(CHANGES.scan(state), key=lambda pair: pair[1].journalled)
    if not rows or not _may_decide(node):
        return ()
    clinic = clinic_of(desk)
    return tuple(
        WaitingChange(
            change=name,
            by=desk.describe(row.journalled[:32]),
            what=desk.titled(row.kind),
            patient=row.subject if row.subject and patient_row(state, row.subject) else None,
            has_taken_effect=row.state is ChangeState.STANDS,
            may_agree=may_agree(state, row),
        )
        for name, row in rows
        if row.state in (ChangeState.WAITS, ChangeState.STANDS)
        if clinic.shares_place(row.journalled[:32])
    )


def _may_decide(node: FacilitiesContext) -> bool:
    """A clinic of one laptop has no key, and gets changes from its predecessor's late drive."""
    own = member(node.state(), node.key)
    return clinic_of(node.desk).has_key or (own is not None and holds_key(node.state(), own))


def decision(node: FacilitiesContext, change: WaitingChange, *, agrees: bool) -> Draft:
    """The transaction that agrees to a change, or dismisses it."""
    state, name = node.state(), change.change
    stated = (row.id for _, row in STATED.scan(state, change.by.device))
    subject = row.subject if (row := CHANGES.get(state, name)) else b""
    refs = lookups.refs(node, subject, name, *stated, *lookups.facility_refs(node))
    return Draft(body=FacilityDecide(name, agrees), subject=subject, refs=refs)


async def decide(node: FacilitiesContext, change: WaitingChange, *, agrees: bool) -> None:
    """Decide a change, and those that were one act with it."""
    act = _context_of(node, change)
    for each in [e for e in open_changes(node) if _context_of(node, e) == act]:
        row = CHANGES.get(node.state(), each.change)
        if row and (not agrees or may_agree(node.state(), row)):
            await node.submit_drafts([decision(node, each, agrees=agrees)])
            await node.catch_up()
    if agrees and change.patient and isinstance(_body_of(node, change), AccessGrant):
        await node.consent.turning.after_agreed_grant(change.patient, change.change)


def _body_of(node: FacilitiesContext, change: WaitingChange) -> Any:
    return node.body(entry) if (entry := node.find(change.change)) else None


def _context_of(node: FacilitiesContext, change: WaitingChange) -> Hashable:
    """A patient's no ends each grant to a place, and half of it would leave her record open."""
    place = _place_of(node, key) if (key := _ended_key(node, change)) else ""
    if not place:
        return change.change
    return change.by.device, change.patient, change.has_taken_effect, place


def _ended_key(node: FacilitiesContext, change: WaitingChange) -> bytes:
    """The id of the key whose grant a change ends; empty for any other change."""
    if not (change.patient and isinstance(body := _body_of(node, change), AccessRevoke)):
        return b""
    row = grant_row(node.state(), change.patient, body.grant)
    return row.grantee if row else b""


def _place_of(node: FacilitiesContext, key: bytes) -> str:
    places = (
        row.place for _, row in MEMBER_TABLE.scan(node.state()) if public_key_id(row.box_key) == key
    )
    return facility_of_key(node.state(), key) or next(places, "")


def count_erased_here(node: FacilitiesContext) -> int:
    """Count the patients whose keys a leaver's erasure has destroyed here, until they are back."""
    desk = node.desk
    rows = CHANGES.scan(node.state()) if desk.lacks_keys else ()
    patients = {row.subject for _, row in rows if row.kind == "record.shred"}
    return sum(any(map(desk.lacks_key, desk.about(each))) for each in patients)


async def described(
    node: FacilitiesContext, changes: Sequence[WaitingChange]
) -> tuple[WaitingChange, ...]:
    """One change of each act; for whoever decides them, the first with patients and entries."""
    operations: dict[Hashable, WaitingChange] = {}
    for each in changes:
        operations.setdefault(_context_of(node, each), each)
    changes = [*operations.values()]
    if not changes or not node.desk.administers():
        return tuple(changes)
    first, people = list(changes[:DESCRIBED_MAX]), dict[bytes, bytes | None]()
    for at, each in enumerate(first):
        with suppress(P2pmedError):  # a question must be shown even if its record does not open
            first[at] = await _with_entry(node, each)
    with suppress(P2pmedError):
        people = await node.people.listed({each.patient for each in first if each.patient})
    names = {patient: describe_person(e)["name"] for patient, e in people.items() if e}
    named = (replace(each, name=names.get(each.patient or b"", "")) for each in first)
    return (*named, *changes[DESCRIBED_MAX:])


async def _with_entry(node: FacilitiesContext, change: WaitingChange) -> WaitingChange:
    body = _body_of(node, change)
    if prescription := getattr(body, "prescription", b""):
        patient, medicine = await node.hooks.patient_and_medicine(prescription)
        return replace(change, patient=patient, entry=medicine)
    if reported := _reader_in(node, change, body) or _goods_in(node, body):
        return replace(change, entry=reported)
    if receipt := getattr(body, "receipt", b""):
        return replace(change, entry=node.hooks.number_and_amount(receipt))
    entry, becomes = await _entry_of(node, change, body)
    return replace(change, entry=entry, becomes=becomes)


def _reader_in(node: FacilitiesContext, change: WaitingChange, body: Any) -> str:
    """Whom a change lets read, or whose access it ends."""
    if isinstance(body, AccessGrant):
        return _holder(node, public_key_id(body.grantee_key))
    if not (key := _ended_key(node, change)):
        return ""
    place = _place_of(node, key)
    return (
        holders_named(node.state(), place)
        if place == clinic_of(node.desk).place
        else _holder(node, key)
    )


def _goods_in(node: FacilitiesContext, body: Any) -> str:
    """The quantities that a count found, or that a movement takes away."""
    if not isinstance(body, StockCount | StockMove):
        return ""
    lines = []
    for each in body.counted if isinstance(body, StockCount) else body.moves:
        item = stock_item_of(node.state(), each.item)
        name = say_as("medicine", item.name if item else each.item)
        name = say("{0}{1}", name, say(", lot {0}", each.lot)) if each.lot else name
        lines.append(say("{0}: {1}", name, stock_quantity_text(item, each.quantity)))
    return join_sentences("; ", lines)


async def _entry_of(node: FacilitiesContext, change: WaitingChange, body: Any) -> tuple[str, str]:
    """The entry that a change is about, and what a correction would make of it."""
    corrected = getattr(body, "supersedes", b"")
    names = [corrected, change.change] if corrected else [getattr(body, "record", b"")]
    if not (change.patient and names[0] and node.desk.reads_records()):
        return "", ""
    first, second, *_ = *await _versions(node, change.patient, names), "", ""
    return first, second


async def _versions(node: FacilitiesContext, patient: bytes, names: Sequence[bytes]) -> list[str]:
    """What these versions of an entry say; nothing unless all of them open here."""
    items = await node.timelines.held_items(patient, only={*names})
    if any(each.is_restricted and each.kind != "Patient" for each in items):
        return [say("a confidential entry: see the record")]  # it stays off lists
    reported = await describe_items(node, items, clinic_today(node).isoformat())
    if reported.keys() != {*names}:
        return []
    shown = [reported[each][0] for each in names]
    if names[1:] and items[0].kind == "Patient":
        after, *before = with_changes([reported[names[1]], reported[names[0]]])
        shown = [(before or shown)[0], after]
    return [each.shown() for each in shown]


def _holder(node: FacilitiesContext, key: bytes) -> str:
    """The facility or computer that has the key with this id; empty if it is unknown here."""
    state = node.state()
    if place := facility_of_key(state, key):
        return holders_named(state, place)
    return next(
        (row.name for _, row in MEMBER_TABLE.scan(state) if public_key_id(row.box_key) == key), ""
    )
