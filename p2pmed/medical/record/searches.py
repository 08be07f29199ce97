"""Reading many people's records to find one: told to each of them, and shown to nobody else.

Rule of this file: whoever is read in one search has something in common, a name or a diagnosis, and
an entry for each would tell it to every member. So ``audit.search`` tells of all at once by *tags*:
one for each key that opens records, which its patient finds and others cannot tell from the random
ones that fill up. Further tags carry short *notes*, each for the holder of one key.
Implements ``spec/reads.md``, clauses 8 to 10.
"""

from __future__ import annotations

import hmac
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Annotated, Any, Final, Protocol, TypeAlias

import msgspec

from p2pmed.engine import Entropy
from p2pmed.identity.sealing import macs
from p2pmed.kinds.concerns import CONCERNS_LOCAL
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.traits import EffectOnReads, NotSealed, TransactionTrait
from p2pmed.ledger.state import View
from p2pmed.wire import cbor
from p2pmed.wire.codec import Bytes16, NonNegativeInt, Wire
from p2pmed.wire.hashing import labelled_digest

SEARCHED_MAX: Final = 1_024
"""Records in one entry; a longer search is several."""
SEARCHES: Final = labelled_digest("searches", b"")[:16]
"""The subject of every ``audit.search``: nobody's pseudonym."""
TAG_BYTES: Final = 8
STEP: Final = 64
"""Tags are filled up to a multiple: how common a name is stays untold."""
DAY_MS: Final = 86_400_000
NOTE_STEP: Final = 4
"""Bytes of a note in one tag; the other four find the tag."""

Note: TypeAlias = tuple[bytes, bytes]
"""A key of the entry's day, and what its holder is told: a multiple of ``NOTE_STEP`` bytes."""


class TagKey(Protocol):
    """What tags need of a patient's key."""

    @property
    def key_id(self) -> bytes:
        """What tells it from other keys."""

    def mac(self, message: bytes) -> bytes:
        """HMAC-SHA256 of ``message`` under it."""


class AuditSearch(Wire):
    """``audit.search``: the author is about to open records of several patients at once."""

    purpose: Annotated[str, msgspec.Meta(pattern=r"\A[A-Z]{2,16}\Z")]
    day: NonNegativeInt
    """Since 1970, by the author's clock: whose keys are asked once for a day."""
    nonce: Bytes16
    tags: Annotated[
        bytes, msgspec.Meta(min_length=TAG_BYTES * STEP, max_length=TAG_BYTES * SEARCHED_MAX)
    ]
    """In ascending order; random ones among them."""


def day_key(key: TagKey, day: int) -> bytes:
    """What ``key`` is good for on one day (32 bytes)."""
    return key.mac(cbor.encode(["p2pmed/1 search", day]))


def _tag(of_day: bytes, nonce: bytes) -> bytes:
    return hmac.digest(of_day, nonce, "sha256")[:TAG_BYTES]


def make_search(
    keys: Sequence[TagKey],
    *,
    purpose: str,
    now_ms: int,
    entropy: Entropy,
    notes: Iterable[Note] = (),
) -> AuditSearch:
    """The announcement of records by the ``keys`` that open them."""
    day = max(0, now_ms) // DAY_MS
    of_day = {key.key_id: day_key(key, day) for key in {e.key_id: e for e in keys}.values()}
    return search_of(
        [of_day[e.key_id] for e in keys], purpose=purpose, day=day, entropy=entropy, notes=notes
    )


def search_of(
    of_day: Sequence[bytes], *, purpose: str, day: int, entropy: Entropy, notes: Iterable[Note] = ()
) -> AuditSearch:
    """The same, from what ``day_key`` gave for each key."""
    nonce = entropy.token(16)
    counts = Counter(of_day)  # the same tag for each record would tell how many a patient has
    tags = [_tag(key, nonce) for key in counts]
    for key, count in counts.items():
        if count > 1:
            start, mask = _counting(key, nonce)
            tags.append(start + (min(count, 0xFFFF) ^ mask).to_bytes(TAG_BYTES - len(start), "big"))
    for key, note in notes:
        pieces = (note[at : at + NOTE_STEP] for at in range(0, len(note), NOTE_STEP))
        tags += map(_masked, _note_masks(key, nonce), pieces, strict=False)
    tags += [entropy.token(TAG_BYTES) for _ in range(-len(tags) % STEP)]
    return AuditSearch(purpose=purpose, day=day, nonce=nonce, tags=b"".join(sorted(tags)))


def _counting(of_day: bytes, nonce: bytes) -> tuple[bytes, int]:
    """How the tag begins that says the number of records, and what hides that number."""
    tag = _tag(of_day, nonce + b"count")
    return tag[:-2], int.from_bytes(tag[-2:], "big")


def _note_masks(key: bytes, nonce: bytes) -> Iterator[bytes]:
    return (_tag(key, nonce + b"note" + bytes([number])) for number in range(256))


def _masked(mask: bytes, piece: bytes) -> bytes:
    return (int.from_bytes(mask) ^ int.from_bytes(piece)).to_bytes(TAG_BYTES)


def note_for(body: AuditSearch, key: bytes) -> bytes:
    """The note for the holder of ``key``; empty if there is none."""
    note = b""
    for mask in _note_masks(key, body.nonce):
        if not (tag := _find(body, mask[:-NOTE_STEP])):
            break
        note += _masked(mask, tag)[-NOTE_STEP:]
    return note


def _find(body: AuditSearch, start: bytes) -> bytes:
    at = body.tags.find(start)
    while at > 0 and at % TAG_BYTES:
        at = body.tags.find(start, at + 1)
    return body.tags[at : at + TAG_BYTES] if at >= 0 else b""


def is_told(body: AuditSearch, of_day: bytes) -> bool:
    """Whether a record under the key of ``day_key`` is among those that were opened."""
    return are_reported([body], of_day)[0]


def are_reported(bodies: Sequence[AuditSearch], of_day: bytes) -> list[bool]:
    """``is_told`` of several entries of one day: preparing the key is most of the work."""
    tags = macs(of_day, (each.nonce for each in bodies))
    return [bool(_find(body, tag[:TAG_BYTES])) for body, tag in zip(bodies, tags, strict=True)]


def how_many(body: AuditSearch, of_day: bytes) -> int:
    """The number of records under the key of ``day_key`` that were opened."""
    start, mask = _counting(of_day, body.nonce)
    if tag := _find(body, start):
        return int.from_bytes(tag[len(start) :], "big") ^ mask
    return int(is_told(body, of_day))


def _check(act: Act[AuditSearch], view: View) -> Rejection | None:
    whole = len(act.body.tags) % TAG_BYTES == 0 and act.entry.envelope.subject == SEARCHES
    return None if whole else Rejection.MALFORMED


@transaction(
    "audit.search",
    AuditSearch,
    _check,
    ordered=False,
    concerns=CONCERNS_LOCAL,
    traits=(
        TransactionTrait.AUTOMATIC,
        EffectOnReads.NONE,
        TransactionTrait.READ_TO_LOOK_BACK,
        NotSealed.PUBLIC,
    ),
)
def _search(act: Act[AuditSearch], view: View) -> None:
    """Refused unless its subject is that of all searches.

    It is found by its subject; the state need not know it.
    """


KINDS: Final[tuple[Kind[Any], ...]] = (_search,)
