"""Packs handed to patients: written so that no other member learns to whom, and found again.

Rule of this file: what names the patient is sealed. The own keys find a patient's packs, the place
that handed them out finds the patients of a pack, and each reading is announced as any other.
A mesh whose rules are older than that goes on as before: there the envelope names the patient.
Implements ``spec/packs.md``.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.errors import Conflict, DecodeError, Denied
from p2pmed.functions.hooks import Result, TimelineSource, Withdrawal
from p2pmed.kinds.fields import check_body
from p2pmed.ledger.state import VerdictStatus
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.record.access.medicine_names import (
    entries_under_names,
    free_name,
    medicine_keys,
)
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.keys.category_keys import CategoryKey
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference
from p2pmed.medical.supply.drugs.codes import PackCode
from p2pmed.medical.supply.drugs.pack_disposal import ReturnPack
from p2pmed.medical.supply.drugs.packs import Dispense
from p2pmed.medical.supply.drugs.queries import pedigree
from p2pmed.medical.supply.drugs.questions import ask_which_lot, ask_which_pack
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, pack_key
from p2pmed.medical.supply.drugs.unlinkable_dispense import (
    HandOver,
    PartOver,
    customer_token,
    names_of_packs,
    open_note,
    seal_note,
    seal_patient,
)
from p2pmed.medical.supply.medicines import GTIN_SYSTEM as GTIN_SYSTEM
from p2pmed.medical.supply.medicines import PACK_SYSTEM as PACK_SYSTEM
from p2pmed.medical.supply.medicines import bill_json, new_bill, pack_text
from p2pmed.medical.supply.products import product_of
from p2pmed.mesh.membership import member
from p2pmed.sentences import first_term, say, say_as
from p2pmed.values import Redacted, Value
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.functions.ports import Ledger
    from p2pmed.medical.context import Records
    from p2pmed.node.desk import NodeDesk

DISPENSED = "drug.dispense"
HANDED = (DISPENSED, "drug.part")
KIND = "MedicationDispense"
_NO_ORDER: Final[Mapping[str, Any]] = {}


class Part(Value, kw_only=True):
    """Some of what is in a pack."""

    size: int
    """Of the full pack."""
    quantity: int
    unit: str
    """What is counted: "tablet"; empty if nobody has said."""


class PackToDispense(Redacted, kw_only=True):
    """A pack that is about to be handed out."""

    body: Wire
    subject: bytes
    resource: bytes
    """What the record says of it."""


def written(
    node: Records,
    patient: bytes,
    code: PackCode,
    *,
    compared: bool = False,
    drug: str = "",
    prescription: bytes = b"",
    part: Part | None = None,
    happened: bool = False,
    taken: Container[bytes] = (),
    encounter: Mapping[str, Any] | None = None,
    order: Mapping[str, Any] = _NO_ORDER,
    for_customer: bool = False,
    is_held: bool = False,
) -> PackToDispense:
    """The transaction that hands a pack to ``patient``, under a name that is not ``taken``.

    Raises ``InvalidTransaction``, which names the field, and ``NotFound`` or ``Conflict`` where
    somebody has to look at the pack first; ``compared``: ``code.lot`` was read off it by a person.
    ``happened``: the patient had it before that, so it is kept whatever speaks against it.
    ``order`` has further elements of its record. One ``for_customer`` is billed without that
    record.
    """
    gtin, serial = code.gtin, code.serial
    plain = Dispense(gtin=gtin, serial=serial, prescription=prescription)
    check_body(plain)
    row = ask_which_pack(node.state(), code, compared=compared)
    if row is not None:
        ask_which_lot(node.state(), code, row, compared=compared)
    if not node.desk.knows(DISPENSED, 2):
        if part is not None or happened:
            raise Conflict(
                "part of a pack cannot be given until all computers are updated",
                hint=(
                    "update the program on every computer: `p2pmed mesh status` shows which need it"
                ),
                code="older-rules",
            )
        return PackToDispense(body=plain, subject=patient, resource=b"")
    entropy, network = node.desk.entropy, node.network
    # A pack that ``is_held`` back loses its note, so its name must have the customer's mark.
    key = None if for_customer and is_held else next(iter(medicine_keys(node, patient)), None)
    token = customer_token(entropy.token(16)) if for_customer else entropy.token(16)
    name = free_name(node, key, patient, names_of_packs, taken) if key else token
    bill = name if for_customer else new_bill(entropy, encounter)
    now = node.desk.clock.wall_ms()
    resource = _resource(
        node, patient, plain, now, drug, part, encounter, order, bill, is_held=is_held
    )
    note = (
        seal_note(
            resource,
            kind=KIND,
            key=key,
            place=node.opener.place(name),
            occurred_ms=now,
            entropy=entropy,
            key_id=token,
        )
        if key
        else None
    )
    reported = tuple(
        seal_patient(patient, each, network=network, name=name) for each in place_keys(node)
    )
    body = HandOver(gtin=gtin, serial=serial, told=reported, note=note, happened=happened)
    return PackToDispense(
        body=_part_of(body, part) if part else body, subject=name, resource=resource
    )


def is_customer(node: Records, patient: bytes) -> bool:
    """Whether a patient's medicines are closed to the cashier here, who is shown no card."""
    with node.opener.lasting():
        return next(iter(medicine_keys(node, patient)), None) is None


def hold_back(node: Records, records: RecordBatch, dispensing: PackToDispense) -> bool:
    """Put a pack into ``records``, and its transaction among those that wait outside the log.

    ``False`` under older rules, which name the patient. Raises ``Conflict`` if the ledger would
    refuse it; if that is for another transaction, as with a copy, the attempt waits as evidence.
    """
    body, held = dispensing.body, node.desk.held_back
    if not isinstance(body, HandOver | PartOver):
        return False
    beside = held.among(records.local)
    verdict = held.verdict(body, dispensing.subject, after=beside)
    if verdict.other in [each.id for each in beside]:
        return True  # it was scanned twice
    if not verdict.applied:
        if verdict.other:
            tried = msgspec.structs.replace(body, note=None)
            records.local.append(held.evidence(tried, dispensing.subject))
        raise Conflict(node.desk.meaning(verdict.code), code="refused")
    records.offer(dispensing.resource)
    records.local.append(waiting_row(node, dispensing))
    return True


def waiting_row(node: Records, dispensing: PackToDispense) -> tuple[bytes, bytes]:
    """The row of a pack that is held back, and has an entry in the record."""
    # By the time it is written the patient has it, whatever became known meanwhile.
    late = msgspec.structs.replace(dispensing.body, note=None, happened=True)
    return node.desk.held_back.row(late, dispensing.subject)


def _part_of(body: HandOver, part: Part) -> PartOver:
    return PartOver(
        gtin=body.gtin,
        serial=body.serial,
        size=part.size,
        quantity=part.quantity,
        told=body.told,
        note=body.note,
        happened=body.happened,
    )


def place_keys(node: Records) -> list[bytes]:
    """X25519 keys of who may have to find the patient after a recall: this place's."""
    me = member(node.state(), node.key)
    others = node.desk.readers_at(me.place) if me and me.place and not me.revoked else []
    return list(dict.fromkeys((node.consent.own_key(), *others)))


def entries_of(node: Records, patient: bytes) -> list[Entry]:
    """The packs handed to a patient, as far as this device may know of them."""
    apart = [
        entry
        for key in medicine_keys(node, patient)
        for _, entries in entries_under_names(node, key, patient, names_of_packs)
        for entry in entries
        if entry.kind in HANDED
    ]
    return [*apart, *(e for e in node.desk.about(patient) if e.kind in HANDED)]


def _noted(node: Records, patient: bytes) -> list[Entry]:
    """Those that say it themselves; one that was held back has an entry in the record instead.

    A refused one that was written again as having happened is shown once, by the second.
    """
    found = [(entry, node.body(entry)) for entry in entries_of(node, patient)]
    again = {
        _what(e, body): e.envelope.hlc for e, body in found if getattr(body, "happened", False)
    }
    return [
        entry
        for entry, body in found
        if getattr(body, "note", True)
        if again.get(_what(entry, body), 0) <= entry.envelope.hlc
        or node.desk.verdict_status(entry) is not VerdictStatus.REFUSED
    ]


def _what(entry: Entry, body: Wire | None) -> tuple[object, ...]:
    """Who handed out how much of which pack."""
    return entry.author, *(getattr(body, name, None) for name in ("gtin", "serial", "quantity"))


def refuse_repeated(node: Records, patient: bytes, dispensing: PackToDispense) -> None:
    """Raises ``Conflict`` if this was written here before, and would be refused again."""
    body = dispensing.body
    if not isinstance(body, HandOver | PartOver):
        return
    what = (node.key, body.gtin, body.serial, getattr(body, "quantity", None))
    if any(_what(each, node.body(each)) == what for each in entries_of(node, patient)):
        verdict = node.desk.held_back.verdict(body, dispensing.subject)
        if not verdict.applied:
            raise Conflict(
                say(
                    "this is in the patient's record already. {0}", node.desk.meaning(verdict.code)
                ),
                hint="nothing more was saved; see `p2pmed discrepancies`",
            )


async def notes_of(node: Records, patient: bytes, entries: Sequence[Entry]) -> list[Result]:
    """What the record says of packs, told to the patient before it is read."""
    sealed = [entry for entry in entries if entry.envelope.subject != patient]
    await node.reader.reading(sealed, about=patient)
    keys = list(medicine_keys(node, patient))
    notes = (_note(node, patient, entry, keys) for entry in entries)
    return [note async for note in node.desk.paced(notes, 25) if note is not None]


def _note(node: Records, patient: bytes, entry: Entry, keys: list[CategoryKey]) -> Result | None:
    body, wall = node.body(entry), entry.envelope.hlc >> 16
    resource = b""
    if isinstance(body, Dispense) and keys:
        resource = _resource(node, patient, body, wall)
    elif isinstance(body, HandOver | PartOver) and body.note is not None:
        place = node.opener.place(entry.envelope.subject, entry.author)
        for key in keys:
            try:
                opened = open_note(body.note, key=key, place=place)
            except Denied, DecodeError:
                continue
            resource, wall = opened.resource, opened.occurred_ms or wall
            break
    if not resource:
        return None
    if withdrawal := taking_back(node.desk, entry):
        resource = encode_json({**parse_json(resource, "record"), "status": "entered-in-error"})
    return Result(
        id=entry.id,
        author=entry.author,
        resource=resource,
        kind=KIND,
        occurred_ms=wall,
        withdrawal=withdrawal,
    )


def taking_back(desk: NodeDesk, entry: Entry) -> Withdrawal | None:
    """The return which says that a pack or part never left the counter, if there is one."""
    body = desk.body(entry)
    history = pedigree(desk.state(), getattr(body, "gtin", ""), getattr(body, "serial", ""))
    later = map(desk.find, history[history.index(entry.id) + 1 :] if entry.id in history else ())
    waiting = (each for each in desk.held_back.entries() if entry.id in each.envelope.refs)
    parts = (entry.id,) if entry.kind == "drug.part" else (b"", entry.id)
    for each in filter(None, (*later, *waiting)):
        if isinstance(back := desk.body(each), ReturnPack) and back.part in parts:
            return Withdrawal(id=each.id, reason=back.reason) if back.on_counter else None
    return None


def _resource(
    node: Ledger,
    patient: bytes,
    body: Dispense,
    wall: int,
    drug: str = "",
    part: Part | None = None,
    encounter: Mapping[str, Any] | None = None,
    dosing: Mapping[str, Any] = _NO_ORDER,
    bill: bytes = b"",
    *,
    is_held: bool = False,
) -> bytes:
    """A FHIR MedicationDispense: what was handed over, with the lot that a recall names."""
    row = PACK_TABLE.get(node.state(), pack_key(body.gtin, body.serial))
    product = product_of(node.state(), body.gtin)
    name = drug or (product.name if product else say("GTIN {0}", body.gtin))
    name = name if first_term(name, "product") else pack_text(name)
    lot = say("lot {0}", say_as("lot", row.lot)) if row else ""
    pack = {"system": PACK_SYSTEM, "value": f"{body.gtin}/{body.serial}"}
    order = {"system": "urn:p2pmed:record", "value": body.prescription.hex()}
    unit = {"unit": part.unit} if part and part.unit else {}
    # By this number, withdrawing an entry of the record puts its pack back.
    numbers = [pack] if encounter or (is_held and not part) else []
    return fhir_json(
        resourceType=KIND,
        identifier=[*numbers, *bill_json(bill)],
        status="completed",
        medicationCodeableConcept={
            "coding": [{"system": GTIN_SYSTEM, "code": body.gtin}],
            "text": join_parts(", ", (name, lot, say("pack {0}", say_as("pack", body.serial)))),
        },
        quantity={"value": part.quantity, **unit} if part else None,
        subject=patient_reference(patient),
        context=encounter,
        authorizingPrescription=[{"identifier": order}] if body.prescription else None,
        whenHandedOver=instant_of(wall),
        **dosing,
    )


TIMELINE: Final = TimelineSource(kinds=frozenset(HANDED), open=notes_of, find=_noted)
