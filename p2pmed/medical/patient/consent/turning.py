"""Keys that must turn because a reader is gone and nobody has made new ones.

Rule of this file: who ends its own leave (a hospital that closes a referral) can make no keys for
the others, and two who revoke at once know nothing of each other's revocation. The device that
registered the patient turns the keys when it hears of it; if that device is no member any more,
whoever manages the patient's consent does. Until then new records are sealed under keys that the
reader who left has kept. Implements ``spec/records.md``, clause 26.
``node.consent.turning``.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final

from p2pmed.errors import P2pmedError
from p2pmed.medical.record.access.upkeep import PAUSE_S, Upkeep
from p2pmed.medical.record.consent import EPOCHS, rotation_due
from p2pmed.medical.record.patients import patient_row
from p2pmed.mesh.membership import member

if TYPE_CHECKING:
    from collections.abc import Iterable

    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.ports import Records

REVOCATION: Final = "access.revoke"


class Turning:
    """``node.consent.turning``."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._left: dict[bytes, None] | None = None
        """Patients somebody left since we looked; ``None``: any, as after a start."""
        self.upkeep = Upkeep(node, REVOCATION)

    def heard(self, entries: Iterable[Entry]) -> None:
        """Entries were stored: some may be revocations."""
        self.upkeep.heard(entries)
        if self._left is not None:
            gone = [each.envelope.subject for each in entries if each.kind == REVOCATION]
            self._left.update(dict.fromkeys(gone))

    def due(self) -> list[bytes]:
        """Patients whose keys this device should turn now."""
        state = self._node.state()
        left = (patient for patient, _ in EPOCHS.scan(state)) if self._left is None else self._left
        self._left = {patient: None for patient in left if rotation_due(state, patient)}
        return [patient for patient in self._left if self._is_ours(patient)]

    def _is_ours(self, patient: bytes) -> bool:
        state = self._node.state()
        row = patient_row(state, patient)
        entry = self._node.find(row.entry) if row else None
        if entry is None or entry.author == self._node.key:
            return entry is not None
        registrar = member(state, entry.author)
        return registrar is None or registrar.revoked

    async def run(self) -> int:
        """Turn what is due; how many patients' keys. May be cancelled between patients."""
        done = 0
        await self._node.catch_up()
        for patient in self.due():
            with contextlib.suppress(P2pmedError):  # locked, or not ours to manage: another time
                await self._node.consent.rotate(patient, reason="reader-left")
                done += 1
        return done

    async def keep(self, *, pause_s: float = PAUSE_S) -> None:
        """Whenever news came, turn what is due; runs until the node closes."""
        async for _ in self.upkeep.turns(pause_s):
            await self.run()
            if self._left:
                self.upkeep.stir()  # ours to turn if whose it is leaves, too
