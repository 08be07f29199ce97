"""A blind index: search over sealed records by keyed tokens, without opening them.

Rule of this file: a token is ``TOKEN_BYTES`` of HMAC-SHA256 under an index key of a place, a
category and an epoch; whoever has no such key can neither make nor check one. Every person has
``PERSON_TOKENS`` tokens and every record ``RECORD_TOKENS``, random ones filling up, in the
order of their bytes, so that neither their number nor their place tells a field. Implements
``spec/search.md``, clauses 9 to 20.

A term that many people share (a family name, a common diagnosis) is spread: one of ``SPREAD``
tokens is drawn for each person, and a search asks for all of them. What equal tokens still
tell is measured by an attack in ``tests/medical/record/test_leakage.py``.

Index keys are a key ring (``keyring.py``) whose owner is the place instead of a patient; a new
epoch, wrapped to the others, is how a reader is put out. Tokens of an old epoch stay readable
to whoever kept its keys; nodes replace them when they next can.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import EffectOnReads, NotSealed, TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.keys.keyring import CategoryKey, Keeper, KeyRing, WrappedKeys
from p2pmed.medical.record.patients import WRAPS_MAX, check_about_patient, duplicate_reader_fault
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.colleagues import facility_places
from p2pmed.wire import cbor
from p2pmed.wire.codec import ERASABLE, Bytes16, NonNegativeInt, Text, Wire
from p2pmed.wire.hashing import labelled_digest
from p2pmed.wire.text import nfc_text

TOKEN_BYTES: Final = 5
"""At 50,000 people and 16 tokens each, one foreign token in 1.4 million lookups (clause 12)."""
PERSON_TOKENS: Final = 16
RECORD_TOKENS: Final = 4
RECORDS_MAX: Final = 60
"""Records that one transaction indexes; its ``refs`` have room for them."""
EPOCH_MAX: Final = 2**31


class Field(StrEnum):
    """What is searched for; the value is part of the protocol."""

    LETTERS = "letters"
    SOUNDS = "sounds"
    WORD = "word"
    BIRTH = "birth"
    IDENTIFIER = "identifier"
    PHONE = "phone"
    CODE = "code"
    DRUG = "drug"


SPREAD: Final = {
    Field.LETTERS: 16,
    Field.SOUNDS: 16,
    Field.WORD: 1_024,
    Field.BIRTH: 4,
    Field.IDENTIFIER: 1,
    Field.PHONE: 4,
    Field.CODE: 256,
    Field.DRUG: 256,
}
"""Tokens that one term may have: so many that no token is common."""


class IndexUse(StrEnum):
    """What a place's keys are for."""

    SEARCH = "search"
    LINKAGE = "linkage"


class IndexKey(Wire):
    """``index.key``: index keys of a place and epoch, wrapped to those who may search there."""

    use: IndexUse
    place: Text
    """Whose patients are found with it: a catchment; empty is the whole network."""
    epoch: Annotated[int, msgspec.Meta(ge=0, le=EPOCH_MAX)]
    wraps: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=WRAPS_MAX)]


class IndexEntry(Wire):
    """``index.entry``: tokens by which the subject, and some records, can be found."""

    scope: Bytes16
    epoch: NonNegativeInt
    person: bool
    """Whether the first ``PERSON_TOKENS`` tokens are of the person."""
    records: Annotated[tuple[EntryId, ...], msgspec.Meta(max_length=RECORDS_MAX)]
    tokens: Annotated[
        bytes,
        msgspec.Meta(
            min_length=RECORD_TOKENS * TOKEN_BYTES,
            max_length=(PERSON_TOKENS + RECORDS_MAX * RECORD_TOKENS) * TOKEN_BYTES,
            extra=ERASABLE,
        ),
    ]

    @property
    def whole(self) -> bool:
        """Whether there are as many tokens as there must be."""
        count = PERSON_TOKENS * self.person + RECORD_TOKENS * len(self.records)
        return len(self.tokens) == count * TOKEN_BYTES


class ScopeRow(Wire):
    """State of a place's index: the scope's row."""

    use: IndexUse
    place: Text
    epoch: NonNegativeInt
    """The newest."""


SCOPES: Final = Table("scope", ScopeRow, b"ix")
"""Key: index scope (16)."""
_transaction: Final = Family(ordered=False, traits=(TransactionTrait.AUTOMATIC, EffectOnReads.NONE))


def scope_id(use: IndexUse, place: str) -> bytes:
    """What names the index of a place (16 bytes)."""
    return labelled_digest("index scope", cbor.encode([use.value, place]))[:16]


def index_topic(scope: bytes, epoch: int) -> bytes:
    """What a place follows while it has the keys of an index (``Concerns.topics``)."""
    return scope + epoch.to_bytes(8)


def _index_of(body: IndexEntry) -> list[bytes]:
    return [index_topic(body.scope, body.epoch)]


def _index_keyed(body: IndexKey) -> list[bytes]:
    return [index_topic(scope_id(body.use, body.place), body.epoch)]


def _index_readers(body: IndexKey, state: Readable) -> list[bytes]:
    return [each.grantee for each in body.wraps]


def scope_row(view: Readable, scope: bytes) -> ScopeRow | None:
    """The index whose id is ``scope``, or ``None``."""
    return SCOPES.get(view, scope)


# --- tokens ---------------------------------------------------------------------------------


_PARTS: Final = [cbor.encode(part) for part in range(max(SPREAD.values()))]


def _tokens(key: CategoryKey, field: Field, term: str, parts: Iterable[int]) -> list[bytes]:
    # Letters in the order of the alphabet may come to stand beside what they compose with.
    head = cbor.encode(["p2pmed/1 index", field.value, nfc_text(term), 0]).removesuffix(_PARTS[0])
    return [mac[:TOKEN_BYTES] for mac in key.mac_all([head + _PARTS[part] for part in parts])]


def query_tokens(key: CategoryKey, field: Field, term: str) -> list[bytes]:
    """Every token that ``term`` may have: what a search asks for."""
    return _tokens(key, field, term, range(SPREAD[field]))


def drawn_tokens(
    key: CategoryKey, terms: Iterable[tuple[Field, str]], *, count: int, entropy: Entropy
) -> bytes:
    """``count`` tokens of ``terms``, the first ones if there are more, filled up at random."""
    distinct = [term for term in dict.fromkeys(terms) if term[1]]
    found: dict[bytes, None] = {}
    for field, term in distinct[:count]:
        part = int.from_bytes(entropy.token(2), "big") % SPREAD[field]
        found[_tokens(key, field, term, [part])[0]] = None
    while len(found) < count:
        found[entropy.token(TOKEN_BYTES)] = None
    return b"".join(sorted(found))


def split_tokens(entry: IndexEntry) -> list[tuple[bytes, list[bytes]]]:
    """Record ids, empty for the person, each with its tokens. ``entry`` is ``whole``."""
    sizes = [(b"", PERSON_TOKENS)] * entry.person + [(r, RECORD_TOKENS) for r in entry.records]
    found, at = [], 0
    for target, count in sizes:
        end = at + count * TOKEN_BYTES
        tokens = [entry.tokens[i : i + TOKEN_BYTES] for i in range(at, end, TOKEN_BYTES)]
        found.append((target, tokens))
        at = end
    return found


def index_ring(
    use: IndexUse, place: str, entropy: Entropy, *, epoch: int, keeper: Keeper | None = None
) -> KeyRing:
    """New index keys of a place, one for each category; kept by ``keeper``, if there is one."""
    return KeyRing.generate(scope_id(use, place), entropy, epoch=epoch, keeper=keeper)


# --- kinds ----------------------------------------------------------------------------------


def may_begin(member_place: str, place: str) -> bool:
    """Whether a member of ``member_place`` may publish index keys of ``place``."""
    return not member_place or member_place == place or place.startswith(f"{member_place}/")


def _check_key(act: Act[IndexKey], view: View) -> Rejection | None:
    if fault := duplicate_reader_fault(act.body.wraps):
        return fault
    places = facility_places(view, act.member.place)
    return None if any(may_begin(at, act.body.place) for at in places) else Rejection.NOT_THE_PARTY


@_transaction(
    "index.key",
    IndexKey,
    _check_key,
    concerns=Concerns(reach=EntryReach.INVOLVED, topics=_index_keyed, readers=_index_readers),
    traits=(SealedFor.NAMED,),
)
def _key(act: Act[IndexKey], view: View) -> None:
    """Refused unless the author's credential is of that place or of one above it."""
    body = act.body
    scope = scope_id(body.use, body.place)
    row = scope_row(view, scope)
    if row is None or body.epoch > row.epoch:
        SCOPES.put(view, ScopeRow(use=body.use, place=body.place, epoch=body.epoch), scope)


def _check_entry(act: Act[IndexEntry], view: View) -> Rejection | None:
    if not act.body.whole:
        return Rejection.MALFORMED
    return check_about_patient(act, view)


@_transaction(
    "index.entry",
    IndexEntry,
    _check_entry,
    prunable=True,
    concerns=Concerns(topics=_index_of),
    traits=(NotSealed.PUBLIC,),
)
def _entry(act: Act[IndexEntry], view: View) -> None:
    """Refused unless the patient is registered and the number of tokens fits.

    Tokens are kept by each node in a table of its own; the state need not know them.
    """


KINDS: Final[tuple[Kind[Any], ...]] = (_key, _entry)
