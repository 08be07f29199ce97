"""Share a visit's unsigned prescriptions among a clinic's computers, in notes.

An order is added once and ended once, under a random id, so the order of the notes does not matter.
It is sealed under its patient's keys too, and an erasure that destroys those destroys it.
Every visit has such a note, also an empty one: members could otherwise match the visits that have
one with the prescriptions that follow. So orders must be packed into few bytes.
"""

from __future__ import annotations

import zlib
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import product
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.functions.local import LocalTable, put_rows
from p2pmed.medical.record.access.colleague_notes import PlainNote, new_notes
from p2pmed.medical.record.access.medicine_names import medicine_keys, open_category_keys
from p2pmed.medical.record.access.shared_rows import shares_rows
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.record.access.record_batch import RecordBatch

TOPIC: Final = "orders"
ORDERS: Final = LocalTable(b"visit.order.", erased="entry")
"""Key: patient (16) + id (16). Its note's sealed orders; the id's last byte says which it is."""
ENDED: Final = LocalTable(b"visit.ended.", erased="never")
"""Key: id (16). An order's end may be read before the order."""
POSITIONS: Final = LocalTable(b"visit.notes.", erased="never")
ORDERS_MAX: Final = 16
"""Added in one note, and ended too."""
ORDER_BYTES_MAX: Final = 256 * 1024
RECORD_BYTES: Final = 76
"""Room for each record of the visit, which keeps the note near a quarter of its bytes."""
RECORDS_MIN: Final = 4
RECORDS_MAX: Final = 16
END_BYTES: Final = 64
BATCHES_AT_ONCE: Final = 4
LocalRows: TypeAlias = list[tuple[bytes, bytes | None]]
_Sealed = Annotated[bytes, msgspec.Meta(max_length=ORDER_BYTES_MAX)]
_USUAL: Final = (
    rb'["{\"context\":{\"reference\":\"Encounter/\"},\"dosage\":[{\"_text\":{\"extension\":'
    rb"[{\"url\":\"urn:p2pmed:sentence\",\"valueString\":\"[\\\"{0} once a day\\\","
    rb"{\\\"amount\\\":[\\\"{0} {1}\\\",\\\"1\\\",\\\"tablet\\\"]}]\"}]},\"text\":\"1 tablet "
    rb"twice a day\"}],\"effectiveDateTime\":\"20:00\",\"medicationCodeableConcept\":{\"coding\":"
    rb"[{\"code\":\"mg|\",\"system\":\"urn:p2pmed:product\"}],\"text\":\"\"},\"meta\":{\"tag\":"
    rb"[{\"code\":\"\",\"system\":\"urn:p2pmed:ends\"}]},\"resourceType\":\"MedicationStatement\","
    rb'\"status\":\"stopped\",\"subject\":{\"reference\":\"Patient/\"}}"],"because":"","follows":"'
    b' capsule ml oral "lasting":true,"is_repeat":true,"renews":true,'
    b'{"entered":{"medicine":"0 mg tablet","dose":1,"unit":"tablet","evening_dose":null,"times":1,'
    b'"frequency":"","every":1,"days":30,"route":"","lasting":null,"amount":null,"lot":"",'
    b'"pack":"","directions":"","skin_test":null,"minutes":0,"replaces":"","is_repeat":false,'
    b'"answered":[],"unread":[],"has_unread_frequency":false,"start":null,"steps":[],'
    b'"additives":[],"at_pharmacy":true,"terms":null,"added_to":"","formula":"","is_dose":false},'
    b'"medicine":"","renews":false,"encounter":"","before":[],"stops":[],"because":"",'
    b'"follows":"","is_old":false,"since":0}\n'
)
"""DEFLATE's preset dictionary. It is part of the format: stored orders open with no other."""


class _OrdersNote(Wire):
    patient: Bytes16
    stem: Annotated[bytes, msgspec.Meta(max_length=15)]
    """With one more byte, which counts from 0, the id of each added order."""
    count: Annotated[int, msgspec.Meta(ge=0, le=ORDERS_MAX)]
    added: _Sealed
    ended: Annotated[tuple[Bytes16, ...], msgspec.Meta(max_length=ORDERS_MAX)]


def can_share(node: Records, patient: bytes) -> bool:
    """Whether this computer has colleagues, and a key for this patient's orders."""
    return shares_rows(node.desk) and any(medicine_keys(node, patient))


def orders_of(node: Records, patient: bytes) -> Iterator[tuple[bytes, str]]:
    """Yield the id and text of each shared order of a patient that opens here, the oldest first."""
    _read_some_notes(node)
    for name, sealed in [*ORDERS.rows(node.desk.disk, patient)]:
        opened = (
            ReaderEnvelope().open_once(key, sealed) for key in _keys(node, patient, name[:-1])
        )
        with suppress(zlib.error, UnicodeError, IndexError):
            if packed := next(filter(None, opened), None):
                unpacker = zlib.decompressobj(-zlib.MAX_WBITS, _dictionary(patient))
                texts = unpacker.decompress(packed, ORDER_BYTES_MAX).split(b"\n")
                yield name, texts[name[-1]].decode()


async def patients_with_orders(node: Records) -> list[bytes]:
    """Read all new notes, and list the patient of each shared order, the oldest first."""
    while _read_some_notes(node):
        await node.desk.give_way()
    keys = sorted((key[16:], key[:16]) for key, _ in ORDERS.rows(node.desk.disk))
    return [patient for _, patient in keys]


def changes(
    node: Records, patient: bytes, texts: Sequence[str], ended: Collection[bytes]
) -> tuple[list[PlainNote], LocalRows]:
    """Build the notes and local rows that add orders, and end those with these ids."""
    gone, notes = tuple(sorted(ended)), []
    for at in range(0, max(len(texts), len(gone)), ORDERS_MAX):
        cut = slice(at, at + ORDERS_MAX)
        # An id begins with a time, so that the oldest order comes first.
        stem = (node.desk.now_ms() + at).to_bytes(6) + node.desk.entropy.token(9)
        added = _sealed(node, patient, stem, texts[cut]) if texts[cut] else b""
        notes.append(_OrdersNote(patient, stem, len(texts[cut]), added, gone[cut]))
    plain = [PlainNote(TOPIC, codec.encode(each), END_BYTES) for each in notes]
    return plain, [row for note in notes for row in _rows(node, note)]


def conceal(node: Records, written: RecordBatch) -> None:
    """Give a complete visit a note whose size follows from its number of records alone."""
    if shares_rows(node.desk):
        size = RECORD_BYTES * min(max(len(written), RECORDS_MIN), RECORDS_MAX)
        padded = [replace(each, size=size) for each in written.notes]
        written.notes = padded or [PlainNote(TOPIC, b"", size)]


def forget(node: Records, patient: bytes, name: bytes) -> None:
    """End an order on this computer alone."""
    put_rows(node.desk.disk, _rows(node, _OrdersNote(patient, b"", 0, b"", (name,))))


def _sealed(node: Records, patient: bytes, stem: bytes, texts: Sequence[str]) -> bytes:
    packer = zlib.compressobj(9, wbits=-zlib.MAX_WBITS, zdict=_dictionary(patient))
    packed = packer.compress("\n".join(texts).encode()) + packer.flush()
    return ReaderEnvelope().seal_once(next(_keys(node, patient, stem)), packed)


def _dictionary(patient: bytes) -> bytes:
    return patient.hex().encode() + _USUAL


def _keys(node: Records, patient: bytes, name: bytes) -> Iterator[bytes]:
    """Yield an order's possible keys, the current first. A referred patient has no general key."""
    of_visits = [*open_category_keys(node, patient, Category.GENERAL), None]
    for pair in product(medicine_keys(node, patient), of_visits):
        parts = (key.derive(salt=name, info=b"p2pmed/1 unsigned order") for key in pair if key)
        yield labelled_digest("name", b"".join(parts))


def _rows(node: Records, note: _OrdersNote) -> Iterator[tuple[bytes, bytes | None]]:
    for name in (note.stem + bytes([number]) for number in range(note.count)):
        if ENDED.get(node.desk.disk, name) is None and not is_erased(node.state(), note.patient):
            yield ORDERS.row(note.patient + name, note.added)
    for name in note.ended:
        yield from (ENDED.row(name, b""), ORDERS.row(note.patient + name, None))


def _read_some_notes(node: Records) -> bool:
    """Copy the orders of new notes without opening them; return whether more notes are left."""
    is_due = node.sessions.unlocked and shares_rows(node.desk)
    for count, batch in enumerate(new_notes(node, TOPIC, POSITIONS) if is_due else ()):
        if count == BATCHES_AT_ONCE:
            return True
        for _, text in batch:
            with suppress(DecodeError):  # also the empty text of a visit without orders
                put_rows(node.desk.disk, _rows(node, codec.decode(text, _OrdersNote)))
    return False
