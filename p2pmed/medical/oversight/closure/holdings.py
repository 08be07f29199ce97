"""What only some devices hold, as far as any member can tell from the ledger.

The ledger says who was given a patient's keys, and not of which categories.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Iterable
from itertools import groupby
from typing import TYPE_CHECKING

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.functions.function import CLINIC_DEVICE_ROLES
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.insurance.claims import CLAIM_TABLE
from p2pmed.medical.record.access.closed_places import LASTING
from p2pmed.medical.record.consent import Grant
from p2pmed.medical.record.delegation import delegation_holds
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.facilities import FacilityKey, facility_keys
from p2pmed.medical.record.patients import GRANT_TABLE, REGISTRATION_PURPOSE
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.medical.supply.drugs import (
    PACK_TABLE,
    Pack,
    PackState,
    devices_sharing_shelf,
    pack_key,
    stock,
)
from p2pmed.medical.supply.shops import facility_of, store_of
from p2pmed.medical.supply.stockbook import (
    SHELF_END_KINDS,
    STOCK_KEEPER_ROLES,
    LotOnShelf,
    shelves_now,
)
from p2pmed.mesh.membership import MEMBER_TABLE, member

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk
    from p2pmed.node.ports import DeskPort


def keys_of(desk: NodeDesk, devices: Iterable[bytes]) -> frozenset[bytes]:
    """Ids of the keys with which ``devices`` read: their own, and their facilities'."""
    rows = [row for device in devices if (row := member(desk.state(), device))]
    own, shared = {public_key_id(row.box_key) for row in rows}, []
    for place in dict.fromkeys(row.place for row in rows):
        epochs = facility_keys(desk.state(), place) if place else []
        for at, epoch in enumerate(epochs):
            entry = desk.find(epoch.entry)
            body = desk.body(entry) if entry is not None else None
            if isinstance(body, FacilityKey) and any(each.grantee in own for each in body.wraps):
                shared += [
                    public_key_id(each.public) for each in epochs[: at + 1]
                ]  # older ones too
    return frozenset({*own, *shared})


class Readership:
    """Tells the grants of devices that leave from those of clinics that stay."""

    def __init__(self, desk: NodeDesk, leaving: Collection[bytes]) -> None:
        self._desk = desk
        staying = [
            device
            for device, row in MEMBER_TABLE.scan(desk.state())
            if device not in leaving
            and not row.revoked
            and not set(CLINIC_DEVICE_ROLES).isdisjoint(row.roles)
        ]
        self._ours, self._others = keys_of(desk, leaving), keys_of(desk, staying)
        # A village may know another clinic only from its county's list.
        listed = (
            e
            for e in desk.listed_places().values()
            if not set(CLINIC_DEVICE_ROLES).isdisjoint(e.roles)
        )
        self._others |= {public_key_id(key) for each in listed for key in each.keys}

    async def patients(self) -> AsyncIterator[tuple[bytes, list[Grant], list[Grant]]]:
        """Each patient whom those who leave read for good, with all grants, and with the lasting
        ones of clinics that stay.
        """
        for first in range(256):
            await yield_to_loop()
            rows = list(GRANT_TABLE.scan(self._desk.state(), bytes([first])))
            for rest, own in groupby(rows, key=lambda each: each[0][:15]):
                patient = bytes([first]) + rest
                every = [Grant(id=key[15:], row=row) for key, row in own]
                ours = self._lasting(patient, every, self._ours)
                if ours and not is_erased(self._desk.state(), patient):
                    yield patient, every, self._lasting(patient, every, self._others)

    def _lasting(self, patient: bytes, every: list[Grant], keys: frozenset[bytes]) -> list[Grant]:
        return [
            grant
            for grant in every
            if grant.row.grantee in keys
            and grant.row.purpose in LASTING
            and not (grant.row.revoked or grant.row.until)
            and delegation_holds(self._desk.state(), patient, grant.row.under, None)
            and not self.came_with_referral(patient, grant)
        ]

    def came_with_referral(self, patient: bytes, grant: Grant) -> bool:
        """Whether a grant was written in one submission with a referral, whose closing ends it."""
        if grant.row.purpose == REGISTRATION_PURPOSE:
            return False
        sent = [self._desk.find(key) for key, _ in REFERRAL_TABLE.scan(self._desk.state(), patient)]
        given = self._desk.find(grant.row.entry) if sent else None
        return given is not None and any(
            each is not None
            and (each.log_key, each.envelope.wall) == (given.log_key, given.envelope.wall)
            and each.seq > given.seq
            for each in sent
        )


def is_last_at_place(desk: NodeDesk, leaving: Collection[bytes], place: str) -> bool:
    """Whether no device that keeps stock stays at ``place``."""
    return bool(place) and not any(
        row.place == place and not row.revoked and not STOCK_KEEPER_ROLES.isdisjoint(row.roles)
        for device, row in MEMBER_TABLE.scan(desk.state())
        if device not in leaving
    )


def shelf_left(desk: NodeDesk, device: bytes, leaving: Collection[bytes]) -> str:
    """The place in the stock book of a device's shelf, if nobody stays to keep it; else empty."""
    state = desk.state()
    own = store_of(desk, device)
    apart = (each for each, _ in MEMBER_TABLE.scan(state) if store_of(desk, each) != own)
    return own if is_last_at_place(desk, {*leaving, *apart}, facility_of(own)) else ""


def packs_in(desk: NodeDesk, devices: Collection[bytes], wanted: PackState) -> list[Pack]:
    """The packs of ``devices`` that are in one state."""
    state = desk.state()
    packs = (pack for device in devices for pack, _ in stock(state, device))
    rows = ((pack, PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial))) for pack in packs)
    return [pack for pack, row in rows if row is not None and row.state is wanted]


def loose_goods(desk: NodeDesk, place: str) -> list[LotOnShelf]:
    """The lots that lie at a place."""
    found = shelves_now(desk, place)
    return [each for each in found if each.end.kind in SHELF_END_KINDS and each.quantity > 0]


def open_claims(desk: NodeDesk, devices: Collection[bytes]) -> int:
    """How many claims of ``devices`` are neither settled nor withdrawn."""
    rows = CLAIM_TABLE.scan(desk.state())
    return sum(row.author in devices and not row.adjudicated for _, row in rows)


async def medical_holdings(node: DeskPort, device: bytes) -> dict[str, int]:
    """The medical fields of ``Holdings``, for whoever revokes ``device``."""
    desk, only, shared = node.desk, 0, 0
    async for _, _, others in Readership(desk, (device,)).patients():
        only, shared = only + (not others), shared + bool(others)
    state, place = desk.state(), shelf_left(desk, device, (device,))
    shelf = devices_sharing_shelf(state, device)
    stays = any(
        each != device and (row := member(state, each)) and not row.revoked for each in shelf
    )
    on_shelf = (PackState.HELD, PackState.RETURNED)
    return {
        "patients": only,
        "shared_patients": shared,
        "packs": 0 if stays else sum(len(packs_in(desk, shelf, each)) for each in on_shelf),
        "packs_sent": len(packs_in(desk, (device,), PackState.IN_TRANSIT)),
        "lots": len(loose_goods(desk, place)) if place else 0,
        "claims": open_claims(desk, (device,)),
    }
