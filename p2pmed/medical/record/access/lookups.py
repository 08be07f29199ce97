"""What every service asks about a patient's transactions, without needing another service."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Iterable
from typing import TYPE_CHECKING, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import REQUEST_ERRORS, DecodeError, Denied, NotFound
from p2pmed.identity.sealing import public_key_id
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.parties import shared_key
from p2pmed.medical.record.cards import cards_of
from p2pmed.medical.record.facilities import facility_keys
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.patients import PATIENT_TABLE, patient_row
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import succession_refs

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

ENTRIES_A_SLICE: Final = 128


def known(node: RecordAccess) -> list[bytes]:
    """The pseudonyms of all registered patients."""
    return [pseudonym for pseudonym, _ in PATIENT_TABLE.scan(node.state())]


def about(node: RecordAccess, patient: bytes) -> list[Entry]:
    """A patient's transactions in causal order, without the parts of long records."""
    return sorted(node.desk.about(patient), key=lambda entry: (entry.envelope.hlc, entry.id))


def refs(node: RecordAccess, patient: bytes, *others: bytes) -> tuple[bytes, ...]:
    """What a new transaction must refer to: a registration in another log, then ``others``.

    A replacement also names what made it one: its standing for her may be its predecessor's.
    """
    row = patient_row(node.desk.so_far, patient) or patient_row(node.state(), patient)
    registration = b"" if row is None or row.author == node.key else row.entry
    inherited = succession_refs(node.desk.so_far, node.key) if registration else ()
    # A restore begins a new log, which another node may execute before the earlier one.
    if row and not registration and _is_in_other_log(node, row.entry):
        registration = row.entry
    return tuple(dict.fromkeys(filter(None, (registration, *others, *inherited))))


def ending_refs(node: RecordAccess, patient: bytes, *others: bytes) -> tuple[bytes, ...]:
    """``refs``, and her card if she is at her own page: so her log tells who ended an access."""
    is_hers = node.reader.is_by_patient() and node.opener.hand(patient) is not None
    cards = cards_of(node.state(), patient).values() if is_hers else ()
    return refs(node, patient, *others, *[each.entry for each in cards if not each.revoked][:1])


def facility_refs(node: RecordAccess) -> tuple[bytes, ...]:
    """The transaction of the facility's newest key, for what this device does as its holder."""
    me = member(state := node.state(), node.key)
    return tuple(row.entry for row in facility_keys(state, me.place)[-1:]) if me else ()


def _is_in_other_log(node: RecordAccess, entry: bytes) -> bool:
    logs = node.desk.logs
    place = logs.place(entry) if len(logs.of_author(node.key)) > 1 else None
    return place is not None and place[0] != node.desk.own_log


def log_ref(node: RecordAccess) -> bytes:
    """The first transaction of this device's log.

    A facility's key or a referral names it so that the rules record who holds it. Those of earlier
    versions name nothing of the kind, and keep the parties that they had.
    """
    return node.desk.logs.id_at(node.desk.own_log, 0) or b""


def category_of(node: RecordAccess, entry: Entry | None) -> Category | None:
    """The privacy category of a record; ``None`` if it is not here or not readable."""
    if entry is None:
        return None
    try:
        ring = node.opener.ring(entry.envelope.subject)
    except Denied, NotFound:
        return None
    return node.opener.category_of(entry, ring)


def lacks_key(node: RecordAccess, patient: bytes) -> bool:
    """Whether a key of a patient is missing or locked here, whatever is in her records."""
    try:
        ring = node.opener.ring(patient)
    except Denied, NotFound:
        return True
    return not all(key.key for key in ring) or {key.category for key in ring} != {*Category}


def behind_passphrase(node: RecordAccess, patient: bytes, entries: Iterable[Entry]) -> list[Entry]:
    """Those of a patient's ``entries`` that need the patient's passphrase, given here or not."""
    try:
        keys = {key.key_id for key in node.opener.ring(patient) if key.lock}
    except Denied, NotFound:
        return []
    bodies = ((e, getattr(node.body(e), "sealed", None)) for e in entries if not e.is_blank)
    return (
        [e for e, b in bodies if isinstance(b, SealedContent) and b.key_id in keys] if keys else []
    )


def decrypted(node: RecordAccess, entry: Entry) -> tuple[str, bytes, int | None] | None:
    """A record's type, bytes and time; ``None`` if this device cannot read it."""
    try:
        opened = node.opener.read(entry)
    except (*REQUEST_ERRORS, DecodeError):
        return None
    return (opened.type, opened.resource, opened.occurred_ms) if opened else None


def own_key(node: RecordAccess) -> bytes:
    """The X25519 key of this facility, or of this device where it has none."""
    me = member(node.state(), node.key)
    found = shared_key(node.desk, node.key) if me and not me.revoked else None
    # A facility key whose secret is not here would lock this device out.
    here = found is not None and public_key_id(found) in node.opener.secrets()
    return found if found is not None and here else node.keys.box_public


def unreadable(node: RecordAccess, patient: bytes, hint: str = "") -> Denied | NotFound:
    """Why a patient's details cannot be read here: erased, unknown, or not granted."""
    try:
        node.opener.ring(patient)
    except (Denied, NotFound) as error:
        if error.code != error.category:
            return error
    return Denied(
        "this computer has no access to this patient's personal details",
        hint=hint or "ask the patient for access",
    )


async def of_kinds(node: RecordAccess, kinds: Collection[str]) -> AsyncIterator[Entry]:
    """All transactions of these types on this device, log by log, giving way between slices."""
    logs = node.desk.logs
    for author_log in logs.readable():
        for start in range(0, author_log.next_seq, ENTRIES_A_SLICE):
            for entry in list(logs.of_kinds(author_log.key, start, start + ENTRIES_A_SLICE, kinds)):
                yield entry
            await yield_to_loop()
