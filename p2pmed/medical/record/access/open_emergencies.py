"""Emergencies that are open here: which patients, until when, and by which shares.

Rule of this file: nothing is kept but in memory, and nothing counts that the ledger does not say is
open *now*. The keys are joint ones (``identity/joint.py``), opened in the vault: the emergency key
itself is nowhere, and what it opens never leaves the vault. Keys that another place lent for
a request are in the ledger, as a grant: they count only while its opening is open.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Mapping

from p2pmed.errors import Locked
from p2pmed.functions.desk import Desk
from p2pmed.identity.sealing import public_key_id
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.access.request import request
from p2pmed.medical.record.consent import Grant, Purpose, active_grants
from p2pmed.medical.record.emergency import EMERGENCIES, EmergencyRow, emergency_row
from p2pmed.medical.record.emergency_requests import EMERGENCY_REQUESTS
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.medical.record.vault.face import KeptTogether, Vault
from p2pmed.mesh.expulsions import is_expelled
from p2pmed.mesh.membership import member

_Broken = tuple[bytes, dict[bytes, KeptTogether], tuple[bytes, ...]]


def is_loan(state: Readable, patient: bytes, grant: Grant, device: bytes) -> bool:
    """Whether a grant to ``device`` answers its emergency request: both end at the same moment."""
    if grant.row.purpose != Purpose.EMERGENCY or not grant.row.until:
        return False
    requests = (row for _, row in EMERGENCY_REQUESTS.scan(state, patient))
    return any((row.author, row.until) == (device, grant.row.until) for row in requests)


def loans(state: Readable, patient: bytes, device: bytes, until: int) -> list[Grant]:
    """The unrevoked grants that were lent to ``device`` for its request that ends at ``until``."""
    requester = member(state, device)
    return [
        grant
        for grant in active_grants(state, patient)
        if requester
        and (grant.row.grantee, grant.row.until) == (public_key_id(requester.box_key), until)
        if is_loan(state, patient, grant, device)
    ]


class Glass:
    """``node.opener.glass``."""

    def __init__(self, desk: Desk, vault: Callable[[], Vault]) -> None:
        self._desk = desk
        self._vault = vault
        self._held: dict[bytes, _Broken] | None = None

    def __repr__(self) -> str:
        return f"<Glass broken for {len(self._held or ())}>"

    @property
    def _broken(self) -> dict[bytes, _Broken]:
        """A session begins with this device's open emergencies that need no shares."""
        if self._held is None:
            state, own, now = self._desk.state(), self._desk.key, self._desk.now_ms()
            self._held = {
                name[:16]: (name[16:], {}, ())
                for name, row in sorted(EMERGENCIES.scan(state), key=lambda each: each[1].opened)
                if row.author == own and row.is_open(now)
                if loans(state, name[:16], own, row.until)
            }
        return self._held

    def smash(
        self,
        patient: bytes,
        opening: bytes,
        keys: Mapping[bytes, KeptTogether],
        lent: Iterable[bytes] = (),
    ) -> None:
        """Use ``keys`` (by ``public_key_id``) for ``patient`` during the emergency ``opening``.

        ``lent`` are boxes of people who are here, which the vault forgets afterwards.
        """
        self.mend(patient, self.opening(patient))
        self._broken[patient] = (opening, dict(keys), tuple(lent))

    def mend(self, patient: bytes, opening: bytes) -> None:
        """Forget the shares of an emergency."""
        if not opening or self.opening(patient) != opening:
            return
        _, _, lent = self._broken.pop(patient)
        with contextlib.suppress(Locked):
            self._vault().take_back(lent)

    def clear(self) -> None:
        """Forget all: the session is over, and the vault with it."""
        self._held = None

    def patients(self) -> list[bytes]:
        """Those for whom shares, or lent keys, are here."""
        return list(self._broken)

    def opening(self, patient: bytes) -> bytes:
        """The opening whose keys are here, or empty."""
        held = self._broken.get(patient)
        return b"" if held is None else held[0]

    def row(self, patient: bytes) -> EmergencyRow | None:
        """The emergency that is open for ``patient`` here now, by what is stored here."""
        opening = b"" if request().lasting else self.opening(patient)
        row = emergency_row(self._desk.state(), patient, opening) if opening else None
        is_open = row is not None and row.is_open(self._desk.now_ms())
        return row if is_open and not self._is_put_out() else None

    def _is_put_out(self) -> bool:
        """Whether this laptop was put out. New entries still go to its clinic's emergency key."""
        me = member(self._desk.state(), self._desk.key)
        return me is not None and is_expelled(self._desk.state(), me)

    def allows(self, patient: bytes, grant: Grant) -> bool:
        """Whether one of this device's grants may be used: a loan only within its emergency."""
        if grant.row.purpose != Purpose.EMERGENCY:
            return True
        if (row := self.row(patient)) is not None and row.until == grant.row.until:
            return True
        return not is_loan(self._desk.state(), patient, grant, self._desk.key)

    def keys(self, patient: bytes) -> dict[bytes, KeptTogether]:
        """Joint keys by ``public_key_id`` while an emergency is open; else none."""
        return self._broken[patient][1] if self.row(patient) is not None else {}

    def categories(self, patient: bytes) -> tuple[Category, ...]:
        """What the emergency that is open covers; nothing if there is none."""
        row = self.row(patient)
        return row.categories if row is not None else ()
