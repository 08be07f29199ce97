"""Find a pharmacy that holds its clinic's keys although nobody named it, and take them back.

Version 0.7 gave the facility's key and the search keys to every device of the place.
This is ``node.consent.pharmacy_keys``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.blind_index import IndexUse
from p2pmed.mesh.membership import member
from p2pmed.mesh.pharmacies import is_only_pharmacy, pharmacies_beside_clinic
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.patient.consent.context import ConsentContext


class PharmacyKeys:
    """Checks, ends or confirms the access of a pharmacy that shares this clinic's place."""

    def __init__(self, node: ConsentContext) -> None:
        self._node = node

    async def unnamed(self) -> list[bytes]:
        """The pharmacies with a key of this clinic that nobody gave them by name."""
        return list(dict.fromkeys((*self._reading(), *await self._searching())))

    async def end(self) -> None:
        """Renew the clinic's keys without those pharmacies."""
        consent, index = self._node.consent, self._node.search._keys
        for box in (await self._searching()).values():
            await index.expel(IndexUse.SEARCH, consent.facility.place, box)
            note_saved_so_far(
                say("new search keys"),
                say("do this again, to renew the keys that protect the records"),
            )
            await self._node.catch_up()
        if reading := self._reading():
            staying = (each for each in consent.facility.holders() if each not in reading)
            await consent.renew(devices=tuple(staying))

    async def keep(self) -> None:
        """Name those pharmacies, so that each keeps the keys that it has, and gets no others."""
        facility, index = self._node.consent.facility, self._node.search._keys
        for box in (await self._searching()).values():
            await index.admit(IndexUse.SEARCH, facility.place, box)
            note_saved_so_far(
                say("new search keys"),
                say("do this again, to renew the keys that protect the records"),
            )
        if self._reading():
            await facility.publish(facility.holders())

    def _candidates(self) -> dict[bytes, bytes]:
        """The encryption keys of this place's pharmacies that the facility's key does not name."""
        state = self._node.state()
        me = member(state, self._node.key)
        if me is None or me.revoked or not me.place or is_only_pharmacy(me):
            return {}
        is_named = self._node.consent.facility.is_named
        there = pharmacies_beside_clinic(state, me.place)
        return {device: row.box_key for device, row in there.items() if not is_named(device)}

    def _reading(self) -> list[bytes]:
        candidates = self._candidates()
        holders = self._node.consent.facility.holders() if candidates else []
        return [each for each in candidates if each in holders] if self._node.key in holders else []

    async def _searching(self) -> dict[bytes, bytes]:
        candidates = self._candidates()
        unasked = await self._node.search._keys.unnamed_readers() if candidates else ()
        return {device: box for device, box in candidates.items() if public_key_id(box) in unasked}
