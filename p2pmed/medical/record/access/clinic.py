"""Who a clinic is: its first laptop, those that were admitted or named, and their successors.

Every wrap, renewal, note and search asks ``clinic_of``. Sharing a place is not enough: a laptop
that waits, was refused, left out or put out is a clinic of its own. The members are read from the
holders of the clinic's newest key, and are its first laptop until it has one.

Each question about "ours" has one method:

- Was this written here? ``shares_place``.
- Is this our own letter, prescription or report? ``is_own``.
- May this device read or decide for us? ``device in clinic``.
- Is this stored place ours? ``has_place``.

Implements ``spec/facilities.md``, sections 0 and 10.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property
from itertools import chain, takewhile
from typing import TYPE_CHECKING, cast

from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.registry import Member
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.clinic_laptops import are_kept_apart, is_clinic_laptop, laptops_with
from p2pmed.medical.record.facilities import (
    KEY_HOLDER_TABLE,
    FacilityKey,
    FacilityKeyRow,
    facility_keys,
)
from p2pmed.mesh.colleagues import (
    are_one_facility,
    began,
    facility_places,
    first_laptop,
    has_lost_admission,
    is_at_facility,
    is_refused,
    is_refused_by_earlier,
    last_answer,
    rightful,
)
from p2pmed.mesh.expulsions import expulsions_of, is_expelled, rivals_of, valid_expulsions
from p2pmed.mesh.membership import MEMBER_TABLE, device_incarnations, member
from p2pmed.mesh.pharmacies import is_only_pharmacy
from p2pmed.mesh.successors import acts_as_device, is_or_succeeds

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.node.desk import NodeDesk


def clinic_of(desk: Desk, device: bytes = b"") -> Clinic:
    """The clinic of a device, by default of this one. Do not keep it across an ``await``."""
    return Clinic(desk, device or desk.key)


class Clinic:
    """One device's clinic. ``device in clinic`` says whether a working device belongs to it."""

    def __init__(self, desk: Desk, device: bytes) -> None:
        self._desk, self._state, self._device = desk, desk.state(), device
        self._logs = cast("NodeDesk", desk).logs
        self._who = member(self._state, device)
        self.place = self._who.place if self._who else ""
        self._neighbours = {device: True}

    def __contains__(self, device: bytes) -> bool:
        if device == self._device:
            return True
        who = member(self._state, device)
        if who is None or who.revoked or not self.shares_place(device):
            return False
        if self.has_key:
            return self._is_among(who, self._holders) and not self._is_out(device, who)
        return device in self._without_key

    def is_own(self, device: bytes) -> bool:
        """Whether what a device writes is this facility's own work.

        It is for a laptop that moved here, was put out or was replaced, and for a pharmacy at the
        place. It is not for a laptop that waits or was refused, nor for another clinic of the name.
        """
        return self.shares_place(device) and not are_kept_apart(self._state, self._device, device)

    def has_place(self, stored: str | None) -> bool:
        """Whether a stored place is this facility's, or that of a laptop which has moved here.

        A laptop that waits has the same place, so ask ``is_own`` where the author is known.
        """
        return stored == self.place or is_at_facility(self._state, self.place, stored)

    def includes(self, device: bytes) -> bool:
        """Whether a device belongs to the clinic, or did until it was revoked."""
        who = member(self._state, device)
        return self.had(device) if who and who.revoked else device in self

    @cached_property
    def is_outsider(self) -> bool:
        """Whether the place's stock and settings belong to a clinic that never admitted this one.

        Of two clinics that have taken one name, they belong to the enrolled one, else the earlier.
        """
        state = self._state
        if not is_clinic_laptop(self._who):
            return False
        working = (key for key, row in self._at_place() if not row.revoked)
        others = [key for key in working if are_kept_apart(state, self._device, key)]
        if not others:
            return False
        if self.is_apart:
            return True
        strangers = [each for each in others if not self.shares_place(each)]
        if not strangers:
            return False
        if rightly := rightful(state, [self._device, *strangers], self._desk.is_invited):
            return self._device not in rightly
        return min(map(self._founded, strangers)) < self._founded(self._device)

    @property
    def founder(self) -> bytes:
        """The earliest of the laptops that have ever been one clinic with this device."""
        return self._founded(self._device)[1]

    def _founded(self, device: bytes) -> tuple[int, bytes]:
        """When a device's clinic began, by the hybrid clock, and on which laptop."""
        laptops = laptops_with(self._state, device)
        return min((began(self._state, self._logs, each), each) for each in laptops)

    @cached_property
    def devices(self) -> dict[bytes, Member]:
        """The clinic's devices that are not revoked."""
        return {key: row for key, row in self._working.items() if key in self}

    @property
    def is_apart(self) -> bool:
        """Whether the device's place has another clinic, which has not admitted the device."""
        if self.has_key or not self._who:
            return False
        if any(self._is_among(row, self._holders) for row in self._working.values()):
            return True
        return not is_only_pharmacy(self._who) and self._first != self._device

    @property
    def needs_admission(self) -> bool:
        """Whether the device, also a pharmacy's, is not its place's first and never had the key."""
        return not self.held_key() and (self.is_apart or self._first != self._device)

    @cached_property
    def key(self) -> bytes | None:
        """The clinic's shared X25519 key; ``None`` if it has none that no former device holds."""
        if not self.has_key:
            return None
        there = self._at_place() if len(self._holders) > 1 else ()
        others = ((key, row) for key, row in there if key != self._device and not row.revoked)
        out = {public_key_id(row.box_key) for key, row in others if self._is_out(key, row)}
        safe = (row for row in self._newest if self._given(row) <= self._holders - out)
        return next((row.public for row in safe), None)

    def held_key(self) -> bool:
        """Whether the device, or one that it succeeds, was ever given a key of its place."""
        who = self._who
        return bool(who) and any(
            who and self._is_among(who, self._given(e)) for e in self.key_rows()
        )

    def admitted_at(self, device: bytes) -> int:
        """When a colleague first gave a device the key, by the hybrid clock; 0 if it made that."""
        who = member(self._state, device)
        given = [e for e in self.key_rows() if who and public_key_id(who.box_key) in self._given(e)]
        entry = self._desk.find(given[-1].entry) if given else None
        return entry.envelope.hlc if entry and entry.author != device else 0

    def left_at(self) -> int:
        """When the device was put out or left out, by the hybrid clock; else, or at a shop, 0."""
        who = self._who
        if who is None or is_only_pharmacy(who) or not (self.is_apart and self.held_key()):
            return 0
        later = takewhile(lambda row: not self._is_among(who, self._given(row)), self.key_rows())
        entries = filter(None, (self._desk.find(row.entry) for row in later))
        return min((each.envelope.hlc for each in entries), default=0)

    def had(self, device: bytes) -> bool:
        """Whether a device belongs to the clinic, or did so earlier."""
        return device in self or self._parted(device) is not None

    def wrote(self, entry: Entry) -> bool:
        """Whether an entry's author belonged to the clinic when it wrote that entry."""
        return self.belonged(entry.author, entry.envelope.hlc)

    def belonged(self, device: bytes, hlc: int) -> bool:
        """Whether a device belongs to the clinic, or had not left it yet at ``hlc``."""
        if device in self:
            return True
        parted = self._parted(device)
        return parted is not None and hlc < parted

    @cached_property
    def left(self) -> dict[bytes, Member]:
        """The working devices that the clinic has left out or put out, pharmacies excepted."""
        if not self.has_key or self._is_unchanged():
            return {}
        others = ((key, row) for key, row in self._working.items() if key not in self)
        former = ((key, row) for key, row in others if self.had(key) and not is_only_pharmacy(row))
        return {key: row for key, row in former if not self._awaits_key(row)}

    def _awaits_key(self, who: Member) -> bool:
        """Whether a device succeeds a lost holder, and was neither given a key yet nor put out."""
        rows = facility_keys(self._state, self.place)
        is_given = any(public_key_id(who.box_key) in self._given(row) for row in rows)
        return not (is_given or valid_expulsions(self._state, who))

    def _is_unchanged(self) -> bool:
        """Whether all who ever got a key still belong. Every write asks, so it is kept cheap."""
        rows = facility_keys(self._state, self.place)
        if any(not self._given(row) <= self._holders for row in rows):
            return False
        there = self._at_place() if len(self._holders) > 1 else ()
        return not any(self._is_out(key, row) for key, row in there)

    @property
    def rivals(self) -> list[bytes]:
        """The devices that have put each other out, until the county revokes one of them."""
        return [key for key, row in self._working.items() if rivals_of(self._state, row)]

    def key_ids(self) -> frozenset[bytes]:
        """The ids of all keys that are or were the clinic's, or one of its devices'."""
        found = {public_key_id(row.box_key) for key, row in self._at_place() if self.had(key)}
        if self.held_key():
            found.update(public_key_id(row.public) for row in self.key_rows())
            former = facility_places(self._state, self.place)[1:]
            found.update(
                public_key_id(e.public) for at in former for e in facility_keys(self._state, at)
            )
        return frozenset(found)

    def was_apart(self, key_id: bytes, hlc: int) -> bool:
        """Whether one of ``key_ids`` was another side's at that time, since a device had left."""
        who, there = self._who, self._at_place()
        if any(
            public_key_id(row.box_key) == key_id and not self.belonged(key, hlc)
            for key, row in there
        ):
            return True
        if self.has_key or who is None:
            return False
        later = takewhile(lambda row: not self._is_among(who, self._given(row)), self.key_rows())
        return any(public_key_id(row.public) == key_id for row in later)

    def keys_with_former(self) -> frozenset[bytes]:
        """For ``exposed_keys``: the ids of the keys that the devices in ``left`` hold."""
        found = {public_key_id(row.box_key) for row in self.left.values()}
        rows = facility_keys(self._state, self.place) if found else []
        for at, row in enumerate(rows):
            given = self._given(row)
            if any(self._is_among(each, given) for each in self.left.values()):
                # A key comes with those of the epochs before it.
                earlier = (each for each in rows[:at] if each.epoch < row.epoch)
                found.update(public_key_id(each.public) for each in (row, *earlier))
        return frozenset(found)

    def key_rows(self) -> Iterator[FacilityKeyRow]:
        """Yield the keys of its place, the newest first, without strangers' and rivals'."""
        for row in reversed(facility_keys(self._state, self.place) if self.place else []):
            maker = member(self._state, row.author)
            if maker and self.shares_place(row.author):
                ends = self._expelled_from(row.author, maker)
                if all(row.epoch < epoch for epoch in ends):
                    yield row

    def _is_among(self, who: Member, boxes: frozenset[bytes]) -> bool:
        if public_key_id(who.box_key) in boxes:
            return True
        return any(is_or_succeeds(self._state, who, box) for box in boxes)

    def _expelled_from(self, device: bytes, who: Member) -> list[int]:
        """The epochs from which a device's keys are not this clinic's."""
        rows = valid_expulsions(self._state, who)
        return [row.epoch for row in rows if not (row.is_mutual and device == self._device)]

    def _is_out(self, device: bytes, who: Member) -> bool:
        """Whether a device does not belong, even if it holds the newest key."""
        return bool(valid_expulsions(self._state, who)) or self._stays_refused(device, who)

    def _stays_refused(self, device: bytes, who: Member) -> bool:
        """Whether no key has named a device since its refusal; version 0.8 renewed for it too."""
        answer = last_answer(self._state, device, self.place)
        if answer is None or answer.key or expulsions_of(self._state, who):
            return False
        marks = {row.opened_by for row in device_incarnations(self._state, device).values()}
        entries = filter(None, (self._desk.find(row.entry) for row in self.key_rows()))
        later = (e for e in entries if e.envelope.hlc > answer.hlc and e.author != device)
        is_named = any(not marks.isdisjoint(each.envelope.refs) for each in later)
        return not is_named and is_refused_by_earlier(self._state, self._logs, device)

    def shares_place(self, device: bytes) -> bool:
        """Whether a device is of this place, and no stranger who took it by an invitation.

        That holds for a laptop that waits, moved here, was put out or was replaced.
        """
        if device not in self._neighbours:
            who, is_invited = member(self._state, device), self._desk.is_invited
            self._neighbours[device] = bool(who and self.place and who.place == self.place) and (
                are_one_facility(self._state, self._device, device, is_invited)
            )
        return self._neighbours[device]

    def _at_place(self) -> Iterator[tuple[bytes, Member]]:
        return (
            (key, row) for key, row in MEMBER_TABLE.scan(self._state) if row.place == self.place
        )

    @cached_property
    def _working(self) -> dict[bytes, Member]:
        there = self._at_place()
        return {key: row for key, row in there if not row.revoked and self.shares_place(key)}

    @cached_property
    def _newest(self) -> list[FacilityKeyRow]:
        """Several, if they were made apart."""
        rows = self.key_rows()
        if (last := next(rows, None)) is None:
            return []
        return [last, *takewhile(lambda row: row.epoch == last.epoch, rows)]

    @cached_property
    def _holders(self) -> frozenset[bytes]:
        """Of keys that were made apart, the holders of any, less those whom any has left out."""
        given = [self._given(row) for row in self._newest]
        every = frozenset(chain.from_iterable(given))
        if len(given) < 2:
            return every
        epoch = self._newest[0].epoch
        before = (self._given(row) for row in self.key_rows() if row.epoch == epoch - 1)
        left_out = frozenset(chain.from_iterable(before)) - frozenset.intersection(*given)
        return every - left_out

    @cached_property
    def has_key(self) -> bool:
        """Whether the device holds the newest key that counts at its place."""
        who, device = self._who, self._device
        if who is None or has_lost_admission(self._state, device) or is_expelled(self._state, who):
            return False
        return self._is_among(who, self._holders) and not self._stays_refused(device, who)

    def _given(self, row: FacilityKeyRow) -> frozenset[bytes]:
        """The key ids of the devices that got a key. The state has none for the earliest keys."""
        if given := KEY_HOLDER_TABLE.get(self._state, row.entry):
            return frozenset(given.holders)
        entry, maker = self._desk.find(row.entry), member(self._state, row.author)
        body = self._desk.body(entry) if entry else None
        wraps = body.wraps if isinstance(body, FacilityKey) else ()
        return frozenset(
            (*(e.grantee for e in wraps), *([public_key_id(maker.box_key)] if maker else ()))
        )

    @cached_property
    def _first(self) -> bytes:
        is_pharmacy = bool(self._who and is_only_pharmacy(self._who))
        clinics = [
            key
            for key, row in self._working.items()
            if CARE_ROLES.intersection(row.roles) and is_only_pharmacy(row) == is_pharmacy
        ]
        return first_laptop(self._state, self._logs, clinics)

    @cached_property
    def _without_key(self) -> list[bytes]:
        """The colleagues of a device that has no key: a pharmacy's other tills, or a successor."""
        state = self._state
        if self._who and is_only_pharmacy(self._who) and not is_refused(state, self._device):
            tills = (key for key, row in self._working.items() if is_only_pharmacy(row))
            return [each for each in tills if not is_refused(state, each)]
        return [each for each in self._working if acts_as_device(state, each, self._device)]

    def _parted(self, device: bytes) -> float | None:
        """When a device stopped being a colleague, by the hybrid clock; ``None`` if it was none."""
        who = member(self._state, device)
        if who is None or self._who is None or not self.shares_place(device):
            return None
        until = float("inf")
        for row in self.key_rows():
            given = self._given(row)
            has_key = self._is_among(self._who, given) or self.has_key
            if has_key and self._is_among(who, given) and not self._is_beyond(row, who):
                return until
            until = entry.envelope.hlc if (entry := self._desk.find(row.entry)) else until
        return float("inf") if who.revoked and self._came_before(device) else None

    def _is_beyond(self, row: FacilityKeyRow, who: Member) -> bool:
        """Whether a key was made when a device was put out already, by one that did not know."""
        return any(row.epoch >= each.epoch for each in valid_expulsions(self._state, who))

    def _came_before(self, lost: bytes) -> bool:
        """Whether a revoked device without the clinic's key was its laptop before it had one."""
        state, logs = self._state, self._logs
        if acts_as_device(state, self._device, lost):
            return True
        is_earlier = began(state, logs, lost) < began(state, logs, self._device)
        return is_earlier and not is_refused(state, lost)
