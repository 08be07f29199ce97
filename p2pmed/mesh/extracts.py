"""Extracts: single entries of an insurer's accounts log, for the places that they concern.

A village with ``mesh.own_part`` does not hold that log. A ledger that does numbers, for each place,
the entries that concern it (``address``). A village that syncs by need takes them as any other copy
(``copies.py``). One that gets whole logs fetches them
(``replica/county_sync/whole_logs/extracts.py``), and writes each, with the insurer's signature,
into its own log.

Rule: an extract counts only with the insurer's signature, and changes nothing in a ledger that has
the log itself. Implements ``spec/anchors.md``, section 6.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from typing import Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.concerns import CONCERNS_LOCAL
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.author_log import is_accounts_log
from p2pmed.ledger.state import Readable, View
from p2pmed.ledger.transaction import Entry, LogKey, open_entry
from p2pmed.limits import ENTRY_BYTES_MAX
from p2pmed.mesh.colleagues import present_place
from p2pmed.mesh.membership import device_incarnations, member
from p2pmed.wire import codec, cose
from p2pmed.wire.codec import Bytes16, NonNegativeInt, OptionalId, Text, Wire
from p2pmed.wire.hashing import labelled_digest

EXTRACTED_BYTES_MAX: Final = ENTRY_BYTES_MAX - 1_024
"""The longest entry that an extract has room for."""
_PLACE_BYTES: Final = 16

Applies: TypeAlias = Callable[[Act[Any], View, bytes], None]
"""Applies an entry without the rest of its log; the bytes are its ``Addressed.note``."""


class Extract(Wire):
    """One entry of an accounts log. Each function has a subclass as its transaction type."""

    place: Text
    incarnation: Bytes16
    """Of the accounts log that addressed it to the place; it may stand in an earlier one."""
    number: NonNegativeInt
    """How many that log addressed to the place before."""
    note: OptionalId
    entry: Annotated[bytes, msgspec.Meta(min_length=1, max_length=EXTRACTED_BYTES_MAX)]


class Addressed(Wire):
    """An entry that concerns a place."""

    id: EntryId
    note: OptionalId = b""
    """What a ledger with the whole log worked out about it."""


class _Count(Wire):
    count: NonNegativeInt = 0


_COUNTS: Final = Table("addressed_count", _Count, b"Xn")
"""Key: place (16) + log (48)."""
_ADDRESSED: Final = Table("addressed", Addressed, b"Xa")
"""Key: place (16) + log (48) + number (8)."""
_EXTRACTED: Final = Table("extracted", _Count, b"Xe")
"""Key: likewise; the row is only a mark."""


def _name(place: str) -> bytes:
    return labelled_digest("extract place", place.encode())[:_PLACE_BYTES]


def _key(place: str, log: LogKey, number: int) -> bytes:
    return _name(place) + log.to_bytes() + number.to_bytes(8, "big")


# --- where the accounts log is held -------------------------------------------------------------


def address(view: View, by: Entry, places: Iterable[str], what: Addressed | None = None) -> None:
    """Number ``by``, or an entry that it brings along, for these places and those they lie in."""
    both = (each for place in places if place for each in (place, present_place(view, place)))
    names = (name for place in both for name in _names_around(place))
    _number(view, by.log_key, names, what or Addressed(by.id))


def readdress(view: View, former: str, place: str) -> None:
    """Number a laptop's entries again for the clinic that it joins: it may lack the last ones."""
    names = [name for name in _names_around(place) if name not in _names_around(former)]
    for log, _, row in list(addressed(view, former, {})):
        _number(view, log, names, row)


def _names_around(place: str) -> list[bytes]:
    parts = place.split("/")
    return [_name("/".join(parts[:end])) for end in range(1, len(parts) + 1)]


def address_all(view: View, by: Entry, note: bytes) -> None:
    """Number ``by`` for every place to which its author has addressed anything."""
    keys = [key for key, _ in _COUNTS.scan(view) if key[_PLACE_BYTES:].startswith(by.author)]
    _number(view, by.log_key, (key[:_PLACE_BYTES] for key in keys), Addressed(by.id, note))


def _number(view: View, log_key: LogKey, names: Iterable[bytes], what: Addressed) -> None:
    log = log_key.to_bytes()
    for name in dict.fromkeys(names) if is_accounts_log(log_key) else ():
        count = (_COUNTS.get(view, name, log) or _Count()).count
        _ADDRESSED.put(view, what, name, log, count.to_bytes(8, "big"))
        _COUNTS.put(view, _Count(count + 1), name, log)


def addressed(
    state: Readable, place: str, known: Mapping[LogKey, int]
) -> Iterator[tuple[LogKey, int, Addressed]]:
    """Log, number and row of what concerns a place, from the numbers in ``known`` on."""
    for key, row in list(_COUNTS.scan(state, _name(place))):
        log = LogKey.from_bytes(key)
        for number in range(known.get(log, 0), row.count):
            found = _ADDRESSED.get(state, _key(place, log, number))
            assert found is not None  # written with the count
            yield log, number, found


# --- where it is not ----------------------------------------------------------------------------


def is_extracted(state: Readable, place: str, log: LogKey, number: int) -> bool:
    """Whether a device of the place has written this extract."""
    return _EXTRACTED.get(state, _key(place, log, number)) is not None


def extracted(state: Readable, place: str) -> dict[LogKey, int]:
    """For each accounts log, the first number of which the place has no extract."""
    prefix, found = _EXTRACTED.key(_name(place)), dict[LogKey, int]()
    for key, _ in state.scan(prefix):
        log, number = LogKey.from_bytes(key[len(prefix) : -8]), int.from_bytes(key[-8:], "big")
        if number == found.get(log, 0):
            found[log] = number + 1
    return found


def _by_name(kinds: Iterable[Kind[Any]]) -> dict[tuple[str, int], tuple[Kind[Any], Applies]]:
    return {(e.name, e.version): (e, alone) for e in kinds if (alone := e.concerns.apply_alone)}


def extract_kind(
    name: str, body: type[Extract], of: Iterable[Kind[Any]], *traits: Hashable
) -> Kind[Any]:
    """The transaction type for extracts of these types."""
    kinds = _by_name(of)

    def opened(act: Act[Extract], view: View) -> tuple[Act[Any], Applies] | Rejection:
        try:
            entry = open_entry(act.body.entry, network=act.context.network)
            kind, applies = kinds[entry.kind, entry.envelope.kind_version]
            inner = codec.convert(entry.envelope.body, kind.body)
        except DecodeError, KeyError:
            return Rejection.MALFORMED
        if entry.envelope.subject or not is_accounts_log(entry.log_key):
            return Rejection.MALFORMED
        if (author := member(view, entry.author)) is None:
            return Rejection.AUTHOR_UNKNOWN
        # The county gave it as written before the revocation: only its asker's ledger knows that.
        if author.revoked and act.entry.envelope.ledger != act.context.ledger:
            return Rejection.AUTHOR_REVOKED
        if kind.roles.isdisjoint(author.roles):
            return Rejection.ROLE_MISSING
        return Act(body=inner, entry=entry, member=author, context=act.context), applies

    def check(act: Act[Extract], view: View) -> Checked:
        if isinstance(found := opened(act, view), Rejection):
            return found
        entry = found[0].entry
        if not place_covers(act.body.place, act.member.place):
            return Rejection.NOT_THE_PARTY
        is_signed = cose.verify(entry.author, entry.signature, entry.to_be_signed)
        return None if is_signed and not act.entry.envelope.subject else Rejection.MALFORMED

    def apply(act: Act[Extract], view: View) -> None:
        found, said = opened(act, view), act.body
        assert not isinstance(found, Rejection)  # it was checked
        inner, applies = found
        if said.incarnation not in device_incarnations(view, inner.entry.author):
            log = LogKey(inner.entry.author, said.incarnation)
            _EXTRACTED.put(view, _Count(), _key(said.place, log, said.number))
            applies(inner, view, said.note)

    return Kind(
        name=name,
        body=body,
        check=check,
        apply=apply,
        ordered=False,
        everywhere=True,
        concerns=CONCERNS_LOCAL,
        traits=(TransactionTrait.AUTOMATIC, *traits),
        since=6,
        rules="A village's copy of an insurer's entry; its node writes it. Refused `malformed` "
        "without the insurer's signature, `not_the_party` for another place.",
    )
