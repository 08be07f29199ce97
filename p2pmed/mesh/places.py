"""The places of a county, for villages that hold only their own part and so know few members.

A county's seats list every place that treats patients, with the keys that a letter to it is sealed
to. The state names only the entries, so a village stores the list once: 90 bytes for a place with
one device. Implements ``spec/anchors.md``, section 8.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import compress
from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import OutOfReach
from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import Family, refuse_named_patient
from p2pmed.kinds.listed_places import KEYS_MAX, SIGNERS_MAX, Listed
from p2pmed.kinds.registry import Act, Kind, Member
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.hlc import hlc_ms
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.colleagues import first_laptop, has_lost_admission, rightful
from p2pmed.mesh.membership import MEMBER_TABLE, all_revocations
from p2pmed.mesh.pharmacies import is_only_pharmacy, is_pharmacy_beside_clinic
from p2pmed.wire import codec
from p2pmed.wire.codec import Text, Wire
from p2pmed.wire.hashing import labelled_digest

PLACES_MAX: Final = 40
"""In one entry, which then fits even with the longest names."""


class CountyPlaces(Wire):
    """``county.places``: places that are new, or have changed."""

    places: Annotated[tuple[Listed, ...], msgspec.Meta(min_length=1, max_length=PLACES_MAX)]


class PlaceAsk(Wire):
    """``place.ask``: this place and the author's are to get each other's logs for a year."""

    place: Text


class _ListRow(Wire):
    ledger: bytes
    """The county's."""


_LISTS: Final = Table("county_places", _ListRow, b"Xp")
"""Key: hybrid clock (8) + id of the entry (32)."""
_transaction: Final = Family(everywhere=True, since=7)


def signer_id(device: bytes) -> bytes:
    """A short name of a device's key, by which its signature on paper is recognised."""
    return labelled_digest("listed signer", device)[:12]


def listed(state: Readable, logs: AuthorLogs, county: bytes = b"") -> dict[str, Listed]:
    """What was last said of each place, by one county or by any.

    A device that was revoked since is struck out. If that revocation does not hold, the county
    finds its list changed, and says the row again.
    """
    revoked: dict[bytes, int] = {}
    for device, name in all_revocations(state):
        signer = signer_id(device)
        revoked[signer] = max(revoked.get(signer, 0), _written(logs, name))
    found: dict[str, Listed] = {}
    for key, row in _LISTS.scan(state):
        if county in (b"", row.ledger) and (entry := logs.find(key[8:])):
            for each in codec.convert(entry.envelope.body, CountyPlaces).places:
                stay = [revoked.get(signer, 0) <= entry.envelope.hlc for signer in each.signers]
                found[each.place] = each if all(stay) else _only(each, stay)
    return found


def last_listed_ms(state: Readable) -> int:
    """When a county last changed its list of places; 0 if there is none."""
    return max((hlc_ms(int.from_bytes(key[:8])) for key, _ in _LISTS.scan(state)), default=0)


def _written(logs: AuthorLogs, name: bytes) -> int:
    """An entry's hybrid clock; 0 for one that a seat has dropped, long after it was weighed."""
    with suppress(OutOfReach):
        entry = logs.find(name)
        return entry.envelope.hlc if entry else 2**63  # it has come ahead of its log
    return 0


def _only(row: Listed, stay: Sequence[bool]) -> Listed:
    """With some of its signers; and with their keys only, where each has one."""
    keys = tuple(compress(row.keys, stay)) if len(row.keys) == len(stay) else row.keys
    return msgspec.structs.replace(row, keys=keys, signers=tuple(compress(row.signers, stay)))


def treating(
    state: Readable,
    shared: Callable[[Readable, str], bytes | None],
    is_invited: Callable[[bytes], bool],
    logs: AuthorLogs,
) -> dict[str, Listed]:
    """The places whose members here treat patients. ``shared`` gives a place's shared key.

    An invited device that shares a place without an admission is left out, and so is a key that
    it may have made. So is the key of a laptop that waits for an admission.
    """
    found: dict[str, Listed] = {}
    carers = [
        (key, row) for key, row in MEMBER_TABLE.scan(state) if CARE_ROLES.intersection(row.roles)
    ]
    doubtful = _doubtful(state, carers, is_invited)
    waiting = _waiting(state, logs, [each for each in carers if each[0] not in doubtful])
    for device, row in carers:
        if row.place and not row.revoked and device not in doubtful:
            roles = CARE_ROLES.intersection(row.roles)
            was = found.get(row.place) or Listed(row.place, row.name, (), ())
            key = None if row.place in doubtful.values() else shared(state, row.place)
            own = was.keys if device in waiting else _with_key_of(state, row, was.keys)
            keys = own if key is None else (key,)
            signers = (*was.signers, *[signer_id(device)] * (roles != {"pharmacy"}))[:SIGNERS_MAX]
            every = tuple(sorted({*roles, *was.roles}))
            found[row.place] = Listed(row.place, was.name, every, keys, signers)
    return found


def _waiting(
    state: Readable, logs: AuthorLogs, carers: Sequence[tuple[bytes, Member]]
) -> set[bytes]:
    """The laptops that are not their clinic while it has no key: all but its first."""
    places = dict[str, list[bytes]]()
    for device, row in carers:
        if not row.revoked and not is_only_pharmacy(row):
            places.setdefault(row.place, []).append(device)
    return {e for there in places.values() for e in {*there} - {first_laptop(state, logs, there)}}


def _doubtful(
    state: Readable, carers: Sequence[tuple[bytes, Member]], is_invited: Callable[[bytes], bool]
) -> dict[bytes, str]:
    """The devices that share a place without belonging to its facility, with that place."""
    working, found = dict[str, list[bytes]](), dict[bytes, str]()
    for device, row in carers:
        if not row.revoked:
            working.setdefault(row.place, []).append(device)
    for device, row in carers:
        there = working.get(row.place, ())
        if len(there) < 2 or not (is_invited(device) or has_lost_admission(state, device)):
            continue
        # A revoked stranger counts too: the place's newest key may be its.
        if device not in rightful(state, [*there, device], is_invited):
            found[device] = row.place
    return found


def _with_key_of(state: Readable, device: Member, keys: tuple[bytes, ...]) -> tuple[bytes, ...]:
    if is_pharmacy_beside_clinic(state, device):
        return keys  # a letter to the place is for its clinic
    return (*keys, device.box_key)[:KEYS_MAX]


def changes(before: dict[str, Listed], now: dict[str, Listed]) -> Iterator[CountyPlaces]:
    """What a county has to write so that its list is ``now``."""
    gone = {place: Listed(place, "", (), ()) for place in before}
    rows = [row for place, row in sorted((gone | now).items()) if row != before.get(place)]
    for at in range(0, len(rows), PLACES_MAX):
        yield CountyPlaces(tuple(rows[at : at + PLACES_MAX]))


@_transaction(
    "county.places",
    CountyPlaces,
    refuse_named_patient,
    roles=frozenset({"county", "hospital"}),
    traits=(TransactionTrait.AUTOMATIC,),
)
def _list(act: Act[CountyPlaces], view: View) -> None:
    """It names no patient. For each place, the row that was written last holds."""
    envelope = act.entry.envelope
    _LISTS.put(view, _ListRow(envelope.ledger), envelope.hlc.to_bytes(8, "big"), act.entry.id)


@_transaction(
    "place.ask",
    PlaceAsk,
    refuse_named_patient,
    concerns=Concerns(reach=EntryReach.INVOLVED, to=lambda body: body.place),
)
def _record_request(act: Act[PlaceAsk], view: View) -> None:
    """It names no patient, changes no row, and gives no key or right."""


KINDS: Final[tuple[Kind[Any], ...]] = (_list, _record_request)
