"""``county.ask``, which requests the logs about a ``Thing`` that is shown to a village.

A village learns about a thing by a question (``questions.py``). It asks for logs only where its own
ledger must judge by them; villages of 0.4.0 always do. Rule: an ask gives no key and no right. It
makes peers send logs (``replica/county_sync/whole_logs/shared_logs.py``), which stay sealed.
Implements ``spec/gossip.md``, section 9, clause 10.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, RecordOpening
from p2pmed.kinds.shown_things import Thing
from p2pmed.kinds.tables import PREFIX_BYTES, NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import NotSealed, TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.membership import member
from p2pmed.wire import cbor
from p2pmed.wire.codec import NonNegativeInt, Text, TimeMs, Wire

COUNTY_REQUEST: Final = "county.ask"
REQUEST_MS: Final = 30 * DAY_MS
"""For how long an ask brings news: long enough for a drive to go to the county and back."""
KEYS_MAX: Final = 4
ROWS_MAX: Final = 256
"""Of the state, that are read for each key of an ask."""
_ANYWHERE: Final = "/"
"""Who opens by showing something: no place's name, so apart from every asker's."""
_Key: TypeAlias = Annotated[bytes, msgspec.Meta(min_length=PREFIX_BYTES + 1, max_length=128)]
_Keys: TypeAlias = Annotated[tuple[_Key, ...], msgspec.Meta(max_length=KEYS_MAX)]
_Signer: TypeAlias = Annotated[bytes, msgspec.Meta(max_length=32)]


def signed_thing(state: Readable, signer: bytes, subject: bytes = b"") -> Thing:
    """A paper that ``signer`` made. Without a subject, an ask does not say which of its papers."""
    known = member(state, signer)
    return Thing(subject=subject, signer=signer, kept_at=known.place if known else "")


class CountyAsk(Wire):
    """``county.ask``: the subject was shown here; send the logs that speak of it."""

    signer: _Signer
    keys: _Keys
    again: bool
    """Whether those logs came here already, so that only the newest entries may lack."""


class CountyRequestRow(NewestWinsRow):
    """A place's last ask about one thing."""

    place: Text
    asked: TimeMs
    log: bytes
    seq: NonNegativeInt
    body: CountyAsk


_REQUESTS: Final = Table("county_ask", CountyRequestRow, b"Cq")
"""Key: subject (16) + ``again`` (1) + the asking place in UTF-8."""


def last_request(
    state: Readable, name: bytes, place: str, *, again: bool
) -> CountyRequestRow | None:
    """What ``place`` asked last about a thing that it followed already, or that it did not."""
    return _REQUESTS.get(state, name, bytes([again]), place.encode())


def has_requested(state: Readable, name: bytes, place: str, at_ms: int) -> bool:
    """Whether an ask of ``place`` about a thing still brings logs."""
    return any(
        e.place == place and at_ms < e.asked + REQUEST_MS for _, e in _REQUESTS.scan(state, name)
    )


def requested_sources(state: Readable, name: bytes, at_ms: int) -> list[bytes] | None:
    """Keys of devices and ids of entries to which the asks about a thing lead; ``None``: no ask."""
    requests = [
        row.body for _, row in _REQUESTS.scan(state, name) if at_ms < row.asked + REQUEST_MS
    ]
    found = [each.signer for each in requests if each.signer]
    for key in dict.fromkeys(key for each in requests for key in each.keys):
        for _, raw in islice(state.scan(key), ROWS_MAX):
            found += names_in(cbor.decode(raw))
    return list(dict.fromkeys(found)) if requests else None


def names_in(value: object) -> Iterator[bytes]:
    """The keys of devices and ids of transactions that a decoded row may hold."""
    if isinstance(value, bytes) and len(value) == 32:
        yield value
    elif isinstance(value, list | tuple):
        for each in value:
            yield from names_in(each)


def _request_openings(state: Readable, first: bytes, at_ms: int | None) -> Iterator[RecordOpening]:
    """An ask that has run out leaves nothing to end, so it is forgotten."""
    for rest, row in _REQUESTS.scan(state, first):
        if at_ms is None or at_ms < row.asked + REQUEST_MS:
            yield RecordOpening((first + rest)[:16], _ANYWHERE, row.place, holds=True)


def _check(act: Act[CountyAsk], view: View) -> Checked:
    return None if len(act.entry.envelope.subject) == 16 else Rejection.MALFORMED


@transaction(
    COUNTY_REQUEST,
    CountyAsk,
    _check,
    concerns=Concerns(opens=_request_openings),
    ordered=False,
    since=7,
    traits=(TransactionTrait.AUTOMATIC, NotSealed.PUBLIC),
)
def _record_request(act: Act[CountyAsk], view: View) -> None:
    """Refused unless it has a subject, which need not be known yet."""
    entry, said, place = act.entry, act.entry.envelope, act.member.place
    row = CountyRequestRow(
        said.hlc, entry.id, place, said.wall, entry.log_key.to_bytes(), entry.seq, act.body
    )
    put_newest(_REQUESTS, view, row, said.subject, bytes([act.body.again]), place.encode())


KINDS: Final[tuple[Kind[Any], ...]] = (_record_request,)
