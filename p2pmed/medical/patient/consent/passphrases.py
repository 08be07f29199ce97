"""A passphrase of the patient's own on a category. ``node.consent.passphrases``.

Rule of this file: it works from now on. A new epoch of keys is made, sealed under the passphrase
for that category; records written before stay as they are. Whoever makes a later epoch locks it
alike without knowing the words (``medical/record/keys/category_locks.py``).
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING

from p2pmed.errors import Conflict, Denied
from p2pmed.identity.key_stretching import USUAL_STRETCH_COST, Cost
from p2pmed.medical.record.access.rights import PASSPHRASE
from p2pmed.medical.record.keys.category_locks import Lock
from p2pmed.medical.record.keys.keyring import Category

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records


class Passphrases:
    """For ``node.consent``."""

    def __init__(self, node: Records) -> None:
        self._node = node

    async def set(
        self,
        patient: bytes,
        category: Category,
        passphrase: str,
        *,
        cost: Cost = USUAL_STRETCH_COST,
    ) -> Receipt:
        """Close ``category`` with ``passphrase`` from now on; empty takes it off.

        Raises ``Denied`` (no keys, or no right to manage consent) or ``NotFound``.
        """
        ring = self._node.opener.ring(patient)
        locks = dict(ring.locks)
        locks.pop(category, None)
        secret = b""
        if passphrase:
            await self._node.sessions._device_staff.judge_secret(passphrase, field="passphrase")
            entropy = self._node.desk.entropy
            lock = await asyncio.to_thread(Lock.new, passphrase, entropy, cost=cost)
            secret = await asyncio.to_thread(lock.secret, passphrase)
            locks[category] = lock
        draft = self._node.consent.rotation(patient, reason=PASSPHRASE, locks=locks)
        receipt = (await self._node.submit_drafts([draft]))[-1]
        if secret:
            self._node.opener.unlock(patient, category, secret)
        return receipt

    async def open(self, patient: bytes, category: Category, passphrase: str) -> None:
        """Open ``category`` with the patient's passphrase until the session ends.

        Raises ``Denied`` for other words, ``Conflict`` if there is no passphrase.
        """
        ring = self._node.opener.ring(patient)
        locks = {key.lock.public: key.lock for key in ring if key.lock and key.category is category}
        if not locks:
            raise Conflict("that part of the record has no passphrase")
        for lock in locks.values():
            with contextlib.suppress(Denied):
                secret = await asyncio.to_thread(lock.secret, passphrase)
                self._node.opener.unlock(patient, category, secret)
                return
        raise Denied("that is not the patient's passphrase for this part of the record")
