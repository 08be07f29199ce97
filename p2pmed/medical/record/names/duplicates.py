"""Duplicate patients found across villages, without showing anybody a name.

Rule of this file: what is compared is an encoding under the network's linkage key, which
facilities alone hold, and it travels sealed: a raw copy shows ciphertext of one length. A
holder of the key sees keyed Bloom filters, not names; it could still encode a name that it
guesses, which is why the key is for facilities and not for devices of staff. Implements
``spec/search.md``, clauses 27 to 34.

The encoding follows R. Schnell, T. Bachteler and J. Reiher, "Privacy-preserving record linkage
using Bloom filters" (2009): pairs of letters hashed into a filter by keyed hashes, compared by
Dice's coefficient. Known attacks on bare filters (Christen and others, 2017) read the
frequencies of many filters; sealing keeps the filters from whoever lacks the key.

A match is a number and its reasons for a person to weigh. Nothing links by itself.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Annotated, Any, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import DecodeError
from p2pmed.identity import sealing
from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.traits import EffectOnReads, TransactionTrait
from p2pmed.ledger.state import View
from p2pmed.medical.record.blind_index import index_topic
from p2pmed.medical.record.keys.keyring import Category, CategoryKey
from p2pmed.medical.record.names.name_spelling import (
    ALIKE_MIN,
    ComparableName,
    Name,
    birth_variants,
    is_estimated,
    letters,
    sounds,
    whole_sounds,
)
from p2pmed.medical.record.patients import check_about_patient
from p2pmed.medical.record.traits import SealedFor
from p2pmed.sentences import say
from p2pmed.values import Redacted, Value, field, replace
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import ERASABLE, Bytes16, NonNegativeInt, Wire
from p2pmed.wire.text import nfc_text

FILTER_BITS: Final = 512
FILTER_BYTES: Final = FILTER_BITS // 8
HASHES: Final = 12
"""Bits a pair sets: with 15 pairs about a third of the filter, the best for Dice (Schnell)."""
BLOCKS: Final = 11
BLOCK_BYTES: Final = 5
BLOCK_MAX: Final = 256
"""People of one block that are compared: a block of more is of a name too common to say much."""
PAD_BYTES: Final = 320
SEALED_BYTES: Final = 24 + PAD_BYTES + sealing.TAG_BYTES
CANDIDATE_SCORE_MIN: Final = 67
"""Above an equal name with another birth date: those are different people more often than not."""
NAMES: Final = 2
"""Names encoded: as registered, and a former one."""
NUMBERS: Final = 2
"""Identity numbers encoded, and as many telephones after them: a family shares one of those."""

_OPEN: Final = CategoryKey(category=Category.DEMOGRAPHICS, epoch=0, key_id=bytes(16), key=bytes(32))
"""A key that hides nothing, for encodings that are compared on the spot."""


class Person(Redacted, kw_only=True):
    """What is known of somebody who may be registered twice."""

    names: tuple[Name, ...]
    former: tuple[Name, ...] = ()
    """Which of them the person had before."""
    divided: Mapping[Name, Name] = field(default_factory=dict)
    """Of names with joined parts: the same ones with those apart. Only searches ask for it."""
    birth: str = ""
    gender: str = ""
    identifiers: tuple[str, ...] = ()
    """Identity numbers, normalised."""
    phones: tuple[str, ...] = ()
    """Telephone numbers, normalised."""


class Encoding(Wire):
    """A person as others compare one: keyed, and without a way back."""

    names: Annotated[
        tuple[
            Annotated[bytes, msgspec.Meta(min_length=FILTER_BYTES, max_length=FILTER_BYTES)], ...
        ],
        msgspec.Meta(min_length=NAMES, max_length=NAMES),
    ]
    """A filter for each name; empty ones fill up."""
    births: Annotated[tuple[bytes, ...], msgspec.Meta(max_length=5)]
    """The date; day and month changed over; without day, without month, without year. Only the
    first of an estimated one."""
    gender: Annotated[bytes, msgspec.Meta(max_length=BLOCK_BYTES)]
    identifiers: Annotated[tuple[bytes, ...], msgspec.Meta(max_length=2 * NUMBERS)]
    """Identity numbers, then telephones, each filled up with empty ones. Of version 0.1.0, the same
    without the empty ones."""
    blocks: Annotated[tuple[bytes, ...], msgspec.Meta(max_length=BLOCKS)]
    """Two people are compared if they share one."""


class MatchEntry(Wire):
    """``match.entry``: the subject's encoding, sealed to holders of the linkage key."""

    scope: Bytes16
    epoch: NonNegativeInt
    sealed: Annotated[
        bytes,
        msgspec.Meta(min_length=SEALED_BYTES, max_length=2 * SEALED_BYTES, extra=ERASABLE),
    ]


class Match(Value, kw_only=True):
    """Two pseudonyms that may be one person."""

    one: bytes
    other: bytes
    score: int
    """0 to 100."""
    reasons: tuple[str, ...]
    """Codes, such as ``names-equal`` and ``day-and-month-swapped``."""


def _keyed(key: CategoryKey, label: str, text: str) -> bytes:
    return key.mac(cbor.encode(["p2pmed/1 match", label, nfc_text(text)]))


def _short(key: CategoryKey, label: str, text: str) -> bytes:
    return _keyed(key, label, text)[:BLOCK_BYTES] if text else b""


def _filter(key: CategoryKey, name: Name, pairs: dict[str, int]) -> bytes:
    bits = 0
    for pair in (f" {word} "[i : i + 2] for word in name for i in range(len(word) + 1)):
        if pair not in pairs:
            hashed = _keyed(key, "pair", pair)
            places = (int.from_bytes(hashed[2 * at : 2 * at + 2], "big") for at in range(HASHES))
            pairs[pair] = sum({1 << (each % FILTER_BITS) for each in places})
        bits |= pairs[pair]
    return bits.to_bytes(FILTER_BYTES, "big")


def encode_person(
    key: CategoryKey, person: Person, pairs: dict[str, int] | None = None
) -> Encoding:
    """The encoding of ``person`` under the linkage ``key``: the same at every facility.

    ``pairs`` is filled with the bits of each pair of letters: pass it again with the same key.
    """
    pairs = {} if pairs is None else pairs
    births = birth_variants(person.birth)
    day = births[0] if births and not is_estimated(births[0]) else ""
    swapped = births[1] if len(births) == 2 else ""
    near = [f"ym{day[:7]}", f"yd{day[:4]}{day[8:]}", f"md{day[5:]}"] if day else []
    blocks: dict[bytes, None] = {}
    for text in blocks_of(person):
        blocks[_short(key, "block", text)] = None
    return Encoding(
        names=tuple(_filter(key, name, pairs) for name in (*person.names, (), ())[:NAMES]),
        births=tuple(
            _short(key, "birth", text) for text in (births[0] if births else "", swapped, *near)
        ),
        gender=_short(key, "gender", person.gender),
        identifiers=tuple(_short(key, "number", text) for text in _numbers(person)),
        blocks=tuple(blocks)[:BLOCKS],
    )


def _numbers(person: Person) -> list[str]:
    phones = [f"T{phone}" for phone in person.phones]
    return [text for some in (person.identifiers, phones) for text in (*some, "", "")[:NUMBERS]]


def blocks_of(person: Person) -> Iterator[str]:
    """What two writings of one person probably share, the most telling first.

    The last but one is of the year, which ``_is_near`` relies on.
    """
    births = birth_variants(person.birth)
    yield from [f"n{number}" for number in _numbers(person) if number][:2]
    for name in person.names[:1]:
        yield f"l{letters(name)}"
        yield from (f"s{code}" for code in whole_sounds(name)[:2])
        codes = sorted(sounds(word)[-1] for word in name)[:2]
        if births and is_estimated(births[0]):
            year = int(births[0][:4])
            yield from (f"y{code}{year + by:04}" for code in codes for by in (-1, 0, 1))
            return
        if births:
            yield f"b{min(births)}"
        for code in codes:
            yield f"y{code}{births[0][:4] if births else ''}"
            yield f"d{code}{births[0][5:] if births else ''}"


def seal_encoding(key: CategoryKey, encoding: Encoding, patient: bytes, entropy: Entropy) -> bytes:
    """``encoding`` for holders of the linkage key, bound to the pseudonym."""
    nonce = entropy.token(24)
    padded = sealing.pad(codec.encode(encoding), PAD_BYTES)
    return nonce + sealing.seal(_sealing_key(key), nonce, padded, patient)


def open_encoding(key: CategoryKey, sealed: bytes, patient: bytes) -> Encoding:
    """Inverse of ``seal_encoding``. Raises ``DecodeError`` for another key or patient."""
    if len(sealed) < SEALED_BYTES:
        raise DecodeError(say("a sealed encoding of {0} bytes", len(sealed)))
    padded = sealing.open_sealed(_sealing_key(key), sealed[:24], sealed[24:], patient)
    return codec.decode(sealing.unpad(padded), Encoding)


def _sealing_key(key: CategoryKey) -> bytes:
    return key.mac(b"p2pmed/1 match seal")


# --- comparing ------------------------------------------------------------------------------

BIRTH_REASONS: Final = (
    "birth-date-equal",
    "day-and-month-swapped",
    "birth-day-differs",
    "birth-month-differs",
    "birth-year-differs",
)
BIRTH_POINTS: Final = (34, 28, 22, 20, 18)
ESTIMATED: Final = {True: (18, "birth-year-equal"), False: (14, "birth-year-fits")}
"""Where a date is an estimate: the same one, and one that it may stand for."""
SCORE_MAX: Final = 95
"""Twins and namesakes share all that is compared, so that nothing here makes it sure."""


def compare(one: Encoding, other: Encoding) -> tuple[int, tuple[str, ...]]:
    """How surely two encodings are of one person, 0 to ``SCORE_MAX``, and why.

    Points: names up to 60, birth date up to 34, sex 6, a shared identity number 30 more, a shared
    telephone 4.
    """
    alike = max(_dice(left, right) for left in one.names for right in other.names)
    names = max(0, alike - 40)
    reasons = ["names-equal" if alike == 100 else "names-alike"] if alike >= 70 else []
    birth, why = _births(one.births, other.births, near=_is_near(one, other))
    reasons += [why] if why else []
    sex = 6 if one.gender == other.gender and one.gender else 0
    reasons += ["sex-differs"] if one.gender and other.gender and not sex else []
    numbers, why = _shared(one.identifiers, other.identifiers)
    reasons += [why] if why else []
    return min(SCORE_MAX, names + birth + sex + numbers), tuple(reasons)


ESTIMATE_YEARS_MAX: Final = 10
"""How far a birth date that somebody estimated may be off."""


def may_be_born_together(one: Mapping[str, Any], other: Mapping[str, Any]) -> bool:
    """Whether two FHIR Patients' sex and birth year are compatible, if an age is estimated."""
    years = [int(year) for e in (one, other) if (year := str(e.get("birthDate"))[:4]).isdecimal()]
    is_near = len(years) < 2 or abs(years[0] - years[1]) <= ESTIMATE_YEARS_MAX
    return is_near and {one.get("gender"), other.get("gender")} != {"male", "female"}


class Compared:
    """A person whose names lie open here, prepared for comparing with many others."""

    def __init__(self, person: Person) -> None:
        known = replace(person, gender=person.gender.replace("unknown", ""))
        self._encoding, self._names = (
            encode_person(_OPEN, known),
            [*map(ComparableName.of, person.names)],
        )
        self._details = {"birthDate": known.birth, "gender": known.gender}

    def may_be(self, other: Compared) -> bool:
        """Whether two patients may be one person, by match score or by name, sex and rough age.

        The birth date may be an estimate.
        """
        if self.likeness(other, CANDIDATE_SCORE_MIN)[0]:
            return True
        return may_be_born_together(self._details, other._details) and self._is_called(other)

    def is_equal(self, other: Compared) -> bool:
        """Whether two patients have the same name and birth date, and their sexes do not differ."""
        is_same = self._details["birthDate"] == other._details["birthDate"] != ""
        return (
            is_same
            and may_be_born_together(self._details, other._details)
            and self._is_called(other)
        )

    def _is_called(self, other: Compared) -> bool:
        return any(e.likeness(known) >= ALIKE_MIN for e in self._names for known in other._names)

    def likeness(self, other: Compared, score_min: int = 0) -> tuple[int, tuple[str, ...]]:
        """As ``likeness_of``; 0 also below ``score_min``."""
        score, reasons = compare(self._encoding, other._encoding)
        if score < score_min:
            return 0, ()
        pairs = [(name, known) for name in self._names for known in other._names]
        if self._is_called(other):
            return score, reasons
        if any(name.is_part(known) for name, known in pairs):
            return score, ("name-in-part", *(why for why in reasons if why[:6] != "names-"))
        return (score, reasons) if "number-shared" in reasons else (0, ())


def likeness_of(one: Person, other: Person) -> tuple[int, tuple[str, ...]]:
    """``compare`` for two people whose names lie open here; 0 where these speak against it.

    Twins share the family name, the day, the sex and the telephone: without a given name that fits,
    or a number of one's own, these say nothing. Where one has no given name, the reasons say so.
    """
    return Compared(one).likeness(Compared(other))


def _shared(one: tuple[bytes, ...], other: tuple[bytes, ...]) -> tuple[int, str]:
    """A number of both is a telephone if it stands among the telephones of either."""
    both = {number for number in one if number} & {number for number in other if number}
    phones = {number for each in (one, other) for number in each[NUMBERS:]}
    if both - phones:
        return 30, "number-shared"
    return (4, "phone-shared") if both else (0, "")


def _is_near(one: Encoding, other: Encoding) -> bool:
    """Whether the birth years are equal, or next to each other where one is an estimate."""
    years = {*one.blocks[-2:-1], *other.blocks[-2:-1]}
    return bool(years & set(one.blocks) & set(other.blocks))


def _births(one: tuple[bytes, ...], other: tuple[bytes, ...], *, near: bool) -> tuple[int, str]:
    if not (one and other and one[0] and other[0]):
        return 12, ""  # unknown is no evidence against
    if any(len(births) == 2 for births in (one, other)):
        same = one[0] == other[0]
        return ESTIMATED[same] if same or near else (0, "birth-date-differs")
    if one[0] == other[0]:
        return BIRTH_POINTS[0], BIRTH_REASONS[0]
    if one[1:2] == (other[0],) or other[1:2] == (one[0],):
        return BIRTH_POINTS[1], BIRTH_REASONS[1]
    for at in (2, 3, 4):
        if one[at : at + 1] and one[at : at + 1] == other[at : at + 1]:
            return BIRTH_POINTS[at], BIRTH_REASONS[at]
    return 0, "birth-date-differs"


def _dice(one: bytes, other: bytes) -> int:
    left, right = int.from_bytes(one, "big"), int.from_bytes(other, "big")
    total = left.bit_count() + right.bit_count()
    return 200 * (left & right).bit_count() // total if total else 0


def candidates(
    encodings: Mapping[bytes, Encoding], *, score_min: int = CANDIDATE_SCORE_MIN
) -> list[Match]:
    """Pairs of pseudonyms that may be one person, the surest first.

    Only people of one block are compared, and of a block of more than ``BLOCK_MAX`` its first.
    """
    blocks: dict[bytes, list[bytes]] = {}
    for patient in sorted(encodings):
        for block in encodings[patient].blocks:
            members = blocks.setdefault(block, [])
            if len(members) < BLOCK_MAX:
                members.append(patient)
    found: dict[tuple[bytes, bytes], Match] = {}
    seen: set[tuple[bytes, bytes]] = set()
    for members in blocks.values():
        for at, one in enumerate(members):
            for other in members[at + 1 :]:
                if (one, other) in seen:
                    continue
                seen.add((one, other))
                score, reasons = compare(encodings[one], encodings[other])
                if score >= score_min:
                    match = Match(one=one, other=other, score=score, reasons=reasons)
                    found[one, other] = match
    return sorted(found.values(), key=lambda match: (-match.score, match.one, match.other))


# --- the kind -------------------------------------------------------------------------------


def _check_match(act: Act[MatchEntry], view: View) -> Rejection | None:
    return check_about_patient(act, view)


@transaction(
    "match.entry",
    MatchEntry,
    _check_match,
    ordered=False,
    concerns=Concerns(topics=lambda body: [index_topic(body.scope, body.epoch)]),
    traits=(
        SealedFor.NAMED,
        TransactionTrait.AUTOMATIC,
        EffectOnReads.NONE,
        TransactionTrait.READ_TO_LOOK_BACK,
    ),
)
def _match(act: Act[MatchEntry], view: View) -> None:
    """Refused unless the patient is registered.

    Holders of the key read encodings from the logs; the state need not know them.
    """


KINDS: Final[tuple[Kind[Any], ...]] = (_match,)
