"""A facility as a reader: one key that its qualified staff's devices share, by epoch.

Rule of this file: a facility is a *place* of the members' credentials; only a device of that
place, of a caring role, may publish its key or its policy. The secret half is wrapped to each
device, with those of the epochs before, so that who joins reads what the facility may read. A
device that leaves gets no newer epoch, and patients' keys are wrapped to the newest only. From
edition 8 on the state records who was given each key, and only they speak for the facility.
Implements ``spec/records.md``, clauses 26.5 to 26.7.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.concerns import CONCERNS_INVOLVED, Concerns
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.fields import duplicate_fault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.keys.keyring import Category, WrappedKeys
from p2pmed.medical.record.patients import duplicate_reader_fault, readers_fault
from p2pmed.medical.record.policy import Audience, Policy, read_policy
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.colleagues import SINCE, dropped_devices
from p2pmed.mesh.expulsions import expulsions_of, is_expelled, rivals_of
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.pharmacies import is_pharmacy_beside_clinic, pharmacies_beside_clinic
from p2pmed.mesh.successors import is_or_succeeds
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, Text, Wire
from p2pmed.wire.hashing import labelled_digest

MEMBERS_MAX: Final = 32
FACILITY_EPOCHS_MAX: Final = 10_000
WRAPS: Final = "facility.wraps"


class FacilityKey(Wire):
    """``facility.key``: a new epoch of the key that the devices of the author's place share."""

    epoch: Annotated[int, msgspec.Meta(ge=0, lt=FACILITY_EPOCHS_MAX)]
    public: Bytes32
    """X25519 public key."""
    wraps: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=MEMBERS_MAX)]
    """The secret half, to each device of the staff."""

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        return readers_fault(self.wraps)


class FacilityPolicy(Wire):
    """``facility.policy``: to whom a registration at the author's place wraps what."""

    rows: Annotated[
        tuple[tuple[Category, tuple[Audience, ...]], ...], msgspec.Meta(max_length=len(Category))
    ]

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        return duplicate_fault("rows", (category for category, _ in self.rows))


class FacilityWraps(Wire):
    """``facility.wraps``: the secrets of single wraps to the key ``public``, for the facility."""

    public: Bytes32
    sealed: WrappedKeys


class _WrapsRow(Wire):
    """The key says it all."""


class FacilityKeyRow(Wire):
    """State of one epoch of a facility's key."""

    epoch: NonNegativeInt
    public: Bytes32
    entry: Bytes32
    author: Bytes32


class FacilityBoxRow(Wire):
    """Whose a facility's key is."""

    place: Text


class FacilityPolicyRow(NewestWinsRow):
    """State of a facility's policy."""

    rows: tuple[tuple[Category, tuple[Audience, ...]], ...]


class HoldersRow(Wire):
    """The devices to which a facility's key was given, and its maker, by their box ids."""

    holders: tuple[Bytes16, ...]


KEYS: Final = Table("facility_key", FacilityKeyRow, b"fk")
"""Key: digest of the place (32) + epoch (4) + entry (32)."""
BOXES: Final = Table("facility_box", FacilityBoxRow, b"fb")
"""Key: box id of a facility's key (16)."""
POLICIES: Final = Table("facility_policy", FacilityPolicyRow, b"fp")
"""Key: digest of the place (32)."""
KEY_HOLDER_TABLE: Final = Table("facility_holders", HoldersRow, b"fH")
"""Key: the transaction that made the key (32). Keys of earlier versions have no row."""
_WRAPS: Final = Table("facility_wraps", _WrapsRow, b"fW")
"""Key: digest of the place (32) + the transaction (32)."""
_transaction: Final = Family(ordered=False, roles=CARE_ROLES, traits=(TransactionTrait.AUTOMATIC,))


def facility_keys(view: Readable, place: str) -> list[FacilityKeyRow]:
    """Every epoch of the key of ``place``, the current one last.

    Of two of one epoch, made on both sides of a cut, the smaller id counts.
    """
    rows = [row for _, row in KEYS.scan(view, _name(place))]
    rows.sort(key=lambda row: row.entry, reverse=True)
    rows.sort(key=lambda row: row.epoch)
    return rows


def current_facility_key(view: Readable, place: str) -> bytes | None:
    """The X25519 public key that patients' keys are wrapped to, or ``None``."""
    rows = facility_keys(view, place) if place else []
    return rows[-1].public if rows else None


def facility_of_key(view: Readable, grantee: bytes) -> str | None:
    """The place whose key (of any epoch) has the ``public_key_id`` ``grantee``, or ``None``."""
    row = BOXES.get(view, grantee)
    return None if row is None else row.place


def holds_key(view: Readable, who: Member) -> bool:
    """Whether a device may use and renew the key of its place's facility.

    It or its predecessor was given the newest key; or there is none whose holders are known; or
    all of them are revoked, so that nobody is left to agree. A rival's keys take nothing from it.
    """
    if public_key_id(who.box_key) in dropped_keys(view, who.place) or is_expelled(view, who):
        return False
    rows = facility_keys(view, who.place)
    if rivals_of(view, who) or _has_outlasted(view, who, rows):
        return True
    given = [KEY_HOLDER_TABLE.get(view, row.entry) for row in rows if row.epoch == rows[-1].epoch]
    holders = {holder for row in given if row for holder in row.holders}
    if not holders or public_key_id(who.box_key) in holders:
        return True
    return _stands_in(view, who, sorted(holders))


def _has_outlasted(view: Readable, who: Member, rows: Sequence[FacilityKeyRow]) -> bool:
    """Whether the newest key is that of a device's rival, which has been revoked since."""
    return any(row.is_mutual and row.by == rows[-1].author for row in expulsions_of(view, who))


def _stands_in(view: Readable, who: Member, holders: Sequence[bytes]) -> bool:
    if any(is_or_succeeds(view, who, each) for each in holders):
        return True
    working = set(holders) - dropped_keys(view, who.place)
    return all(
        row.revoked for _, row in MEMBER_TABLE.scan(view) if public_key_id(row.box_key) in working
    )


def hide_keys_without(view: View, who: Member) -> None:
    """Delete from a scratch view the facility's keys that are newer than the last of a device's."""
    rows = facility_keys(view, who.place)
    held = [
        at
        for at, row in enumerate(rows)
        if _is_among(view, who, KEY_HOLDER_TABLE.get(view, row.entry))
    ]
    for row in rows[held[-1] + 1 :] if held else ():
        KEYS.delete(view, _name(who.place), row.epoch.to_bytes(4, "big"), row.entry)


def dropped_keys(view: Readable, place: str) -> set[bytes]:
    """The key ids of the devices whose admission to a facility ended with a theft."""
    rows = (member(view, device) for device, at in dropped_devices(view) if at == place)
    return {public_key_id(row.box_key) for row in rows if row}


def shared_wrap_entries(view: Readable, place: str) -> list[bytes]:
    """The ids of the transactions by which a facility's devices shared their earlier wraps."""
    return [name for name, _ in _WRAPS.scan(view, _name(place))]


def is_left_out_pharmacy(view: Readable, who: Member | None) -> bool:
    """Whether a device is a pharmacy beside a clinic that has renewed its key without it."""
    if who is None or not is_pharmacy_beside_clinic(view, who):
        return False
    rows = facility_keys(view, who.place)
    given = KEY_HOLDER_TABLE.get(view, rows[-1].entry) if rows else None
    return bool(given) and not _is_among(view, who, given)


def keys_of_left_out_pharmacies(view: Readable, place: str) -> frozenset[bytes]:
    """The ids of a facility's former keys that a pharmacy got, which now gets none."""
    rows, found = facility_keys(view, place), set[bytes]()
    there = pharmacies_beside_clinic(view, place).values() if len(rows) > 1 else ()
    for who in (each for each in there if is_left_out_pharmacy(view, each)):
        for at, row in enumerate(rows):
            if _is_among(view, who, KEY_HOLDER_TABLE.get(view, row.entry)):
                found.update(
                    public_key_id(each.public) for each in rows[: at + 1]
                )  # they came with it
    return frozenset(found)


def holders_named(view: Readable, place: str) -> str:
    """Name the holders of a facility's key, for a list of readers."""
    there = pharmacies_beside_clinic(view, place).values()
    if there and all(is_left_out_pharmacy(view, each) for each in there):
        return say("everybody at {0}, except its pharmacy", place)
    return say("everybody at {0}", place)


def _is_among(view: Readable, who: Member, given: HoldersRow | None) -> bool:
    return given is not None and any(is_or_succeeds(view, who, box) for box in given.holders)


def policy_entry(view: Readable, place: str) -> bytes:
    """The transaction that set the policy of ``place``; empty if it has the default."""
    row = POLICIES.get(view, _name(place))
    return row.id if row else b""


def policy_of(view: Readable, place: str) -> Policy:
    """What a registration at ``place`` wraps to whom: its own policy, or the default."""
    row = POLICIES.get(view, _name(place)) if place else None
    return read_policy(row.rows if row is not None else ())


def _name(place: str) -> bytes:
    return labelled_digest("facility", place.encode())


def _place_fault(act: Act[Any]) -> Rejection | None:
    if act.entry.envelope.subject:
        return Rejection.MALFORMED
    return None if act.member.place else Rejection.NOT_THE_PARTY


def _check_key(act: Act[FacilityKey], view: View) -> Rejection | None:
    if fault := _place_fault(act) or duplicate_reader_fault(act.body.wraps):
        return fault
    known = facility_of_key(view, public_key_id(act.body.public))
    return Rejection.NOT_THE_PARTY if known not in (None, act.member.place) else None


@_transaction(
    "facility.key",
    FacilityKey,
    _check_key,
    traits=(SealedFor.NAMED,),
    concerns=Concerns(is_about_author=True),  # an admission names it, but has no reference to it
)
def base_key(act: Act[FacilityKey], view: View) -> None:
    """Refused unless the author's credential names a place; it is that place's key."""
    body, entry, place = act.body, act.entry, act.member.place
    row = FacilityKeyRow(epoch=body.epoch, public=body.public, entry=entry.id, author=entry.author)
    KEYS.put(view, row, _name(place), body.epoch.to_bytes(4, "big"), entry.id)
    BOXES.put(view, FacilityBoxRow(place=place), public_key_id(body.public))


def _check_policy(act: Act[FacilityPolicy], view: View) -> Rejection | None:
    return Rejection.MALFORMED if act.body.fault else _place_fault(act)


@_transaction("facility.policy", FacilityPolicy, _check_policy)
def base_policy(act: Act[FacilityPolicy], view: View) -> None:
    """Refused unless the author's credential names a place; each category stands once."""
    row = FacilityPolicyRow(hlc=act.entry.envelope.hlc, id=act.entry.id, rows=act.body.rows)
    put_newest(POLICIES, view, row, _name(act.member.place))


def _by_holder(kind: Kind[Any]) -> Kind[Any]:
    """Complete a type: where the facility has a key, only its holders write it."""

    def check(act: Act[Any], view: View) -> Checked:
        fault = kind.check(act, view)
        return fault or (None if holds_key(view, act.member) else Rejection.NOT_THE_PARTY)

    rules = f"{kind.rules} Where the facility has a key, only a device that holds it may write it."
    return replace(kind, check=check, rules=rules, since=8)


def _key_with_holders(act: Act[FacilityKey], view: View) -> None:
    """A key without ``refs`` is of an earlier version, whose other devices could replace it."""
    earlier = facility_keys(view, act.member.place)
    base_key.apply(act, view)
    if act.entry.envelope.refs or any(KEY_HOLDER_TABLE.get(view, row.entry) for row in earlier):
        holders = {public_key_id(act.member.box_key), *(each.grantee for each in act.body.wraps)}
        KEY_HOLDER_TABLE.put(view, HoldersRow(tuple(sorted(holders))), act.entry.id)


def _check_wraps(act: Act[FacilityWraps], view: View) -> Rejection | None:
    return _place_fault(act)


@_transaction(
    WRAPS,
    FacilityWraps,
    _check_wraps,
    since=SINCE,
    concerns=CONCERNS_INVOLVED,
    traits=(SealedFor.NAMED,),
)
def _wraps(act: Act[FacilityWraps], view: View) -> None:
    """Refused unless the author has a place. It names no patient."""
    _WRAPS.add(view, _WrapsRow(), _name(act.member.place), act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (
    _wraps,
    replace(_by_holder(base_key), apply=_key_with_holders),
    _by_holder(base_policy),
)
