"""Writes and opens the sealed notes between clinics, an insurer and an auditor."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS, DecodeError, NotFound
from p2pmed.functions.receipts import Receipt
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.insurance.fraud.facts import Fact, FraudFactKind
from p2pmed.medical.insurance.fraud.rules import NOTES, FraudNote, Note, Review
from p2pmed.medical.offices import holds_office, office_holder
from p2pmed.medical.record.access.case_texts import sealed_drafts
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.medical.record.named_things import key_of_one, unwrapped_key, wrap_for_readers
from p2pmed.medical.record.sealed_body import open_body, seal_body
from p2pmed.mesh.successors import acts_as_device, with_predecessors
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

DOMAIN: Final = "fraud"
BYTES_MAX: Final = 8 * 1024 * 1024
OF_CLINICS: Final = (FraudFactKind.DIED, FraudFactKind.PHONE, FraudFactKind.COMMON_PHONE)
"""What a provider may tell. It cannot excuse itself by an outbreak or by more beds."""


async def write(node: Records, to: bytes, note: Note, load: str = "") -> Receipt:
    """Seal a note for one device; those of a table bear the id of its load."""
    entropy, reader = node.desk.entropy, office_holder(node.state(), to)
    if reader is None:
        raise NotFound("no such device is known here")
    key, name = entropy.token(32), bytes.fromhex(load) or entropy.token(16)
    reported = wrap_for_readers(
        key, [reader.box_key], domain=DOMAIN, network=node.network, name=name
    )
    sealed = seal_body(
        await node.desk.by_size(100 * len(note.facts), codec.encode, note),
        kind="p2pmed/fraud",
        key=key_of_one(key, name, Category.INSURANCE),
        place=node.opener.place(name),
        entropy=entropy,
    )
    drafts = sealed_drafts(
        sealed, lambda body: FraudNote(to, reported, body), patient=name, refs=()
    )
    return (await node.submit_drafts(drafts))[-1]


async def read(node: Records) -> list[tuple[Entry, Note]]:
    """The notes for this device, the oldest first."""
    found = []
    for entry, raw in _opened(node):
        if note := await node.desk.by_size(len(raw), _decoded, raw):
            found.append((entry, note))
    return found


def reviews(node: Records) -> Iterator[Review]:
    """This device's own reviews, the oldest first."""
    for _, raw in _opened(node, short_by=node.key):
        if (note := _decoded(raw)) and note.review:
            yield note.review


def _decoded(raw: bytes) -> Note | None:
    with suppress(DecodeError):
        return codec.decode(raw, Note, limit=BYTES_MAX)
    return None


def _opened(node: Records, *, short_by: bytes = b"") -> Iterator[tuple[Entry, bytes]]:
    """``short_by``: only that device's notes that fit one transaction."""
    state = node.state()
    readers = with_predecessors(state, node.key)
    rows = sorted((row.hlc, row.id) for each in readers for _, row in NOTES.scan(state, each))
    for entry in filter(None, (node.find(name) for _, name in rows)):
        body, name = node.body(entry), entry.envelope.subject
        assert isinstance(body, FraudNote)  # its row says so
        if short_by and (body.sealed.parts or not acts_as_device(state, short_by, entry.author)):
            continue
        key = unwrapped_key(
            body.told, node.desk.secrets(), domain=DOMAIN, network=node.network, name=name
        )
        with suppress(*REQUEST_ERRORS, DecodeError):
            if key is not None:
                opened = open_body(
                    body.sealed,
                    key=key_of_one(key, body.sealed.key_id, Category.INSURANCE),
                    place=node.opener.place(name, entry.author),
                    parts=node.opener.parts(body.sealed.parts),
                )
                yield entry, opened.resource


def facts_in(node: Records, notes: Iterable[tuple[Entry, Note]], places: set[str]) -> list[Fact]:
    """The insurer's own facts, and deaths and phones from its providers' ``places``."""
    newest: dict[tuple[bytes, FraudFactKind], list[Fact]] = {}
    for entry, note in notes:
        is_provider = node.desk.describe(entry.author).place in places
        author = node.key if holds_office(node.desk, entry.author) else entry.author
        for sort in note.replaces:
            if author == node.key or (is_provider and sort in OF_CLINICS):
                newest[author, sort] = [each for each in note.facts if each.sort is sort]
    return [each for some in newest.values() for each in some]
