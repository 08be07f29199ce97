"""Records written under an old key by devices that had not heard of a revocation: sealed again.

Rule of this file: history is not rewritten. A record counts as late if its author wrote it
*after* the new epoch began (by hybrid clock) and under an older key. It is sealed again under
the newest key, with the same salt, so with the same commitment: what was signed still proves the
content. The old ciphertext stays where it is, and the old key still opens that one record;
what this gives is that those with the new keys only can, and that no honest node shows it by the
old. Implements ``spec/records.md``, clause 20.1. ``node.consent.resealing``.
"""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread_if_large
from p2pmed.aio.write_locks import WorkLock
from p2pmed.errors import REQUEST_ERRORS, DecodeError, Denied, NotFound, P2pmedError
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.upkeep import PAUSE_S, JobWaker
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.pieces import must_be_whole
from p2pmed.medical.record.consent import EPOCH_KEY_TABLE
from p2pmed.medical.record.records import RecordAdd, RecordAmend, RecordReseal, reseals
from p2pmed.medical.record.sealed_body import seal_body

if TYPE_CHECKING:
    from collections.abc import Sequence

    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records


class Resealing:
    """``node.consent.resealing``."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self.upkeep = JobWaker(node, "access.revoke", "access.rotate")
        self._lock = WorkLock()
        """Held while sealing, so that two callers do not both seal one record again."""

    def due(self, patient: bytes) -> list[Entry]:
        """Late records of ``patient`` that this device can open, and nobody has sealed again."""
        state, found = self._node.state(), []
        begun = self._begun(patient)
        if not begun:
            return []
        try:
            ring = self._node.opener.ring(patient)
        except Denied, NotFound:
            return []
        epochs = {key.key_id: key.epoch for key in ring}
        for entry in lookups.about(self._node, patient):
            body = self._node.body(entry)
            if not isinstance(body, RecordAdd | RecordAmend):
                continue
            under = epochs.get(body.sealed.key_id)
            newest = max((e for e, hlc in begun.items() if hlc < entry.envelope.hlc), default=0)
            if under is not None and under < newest and not reseals(state, entry.id):
                found.append(entry)
        return found

    def _begun(self, patient: bytes) -> dict[int, int]:
        """When each epoch began here or elsewhere: epoch to the earliest hybrid clock."""
        begun: dict[int, int] = {}
        for name, row in EPOCH_KEY_TABLE.scan(self._node.state(), patient):
            entry = self._node.find(name)
            if entry is not None and row.epoch:
                hlc = entry.envelope.hlc
                begun[row.epoch] = min(begun.get(row.epoch, hlc), hlc)
        return begun

    async def run(self, patient: bytes) -> list[Receipt]:
        """Seal the late records of ``patient`` again. May be cancelled between records."""
        async with self._lock:
            return await self._run(patient)

    async def _run(self, patient: bytes) -> list[Receipt]:
        receipts = []
        await self._node.catch_up()
        await self._node.desk.find_parts(patient)
        for entry in self.due(patient):
            try:
                with reads_to("select"):
                    async with self._node.reader.reading([entry]):
                        drafts = await self._drafts(entry)
            except (*REQUEST_ERRORS, DecodeError):
                continue  # a lock is closed, or a part has not come yet: another time
            receipts.append((await self._node.submit_drafts(drafts))[-1])
        return receipts

    async def keep(self, *, pause_s: float = PAUSE_S) -> None:
        """On contact: whenever news came, seal again what is late of patients whose newest epoch
        this device began; runs until the node closes. May be cancelled at any time.
        """
        seen: dict[bytes, int] = {}
        async for _ in self.upkeep.turns(pause_s):
            await self._node.catch_up()
            for patient in self._begun_here():
                self.upkeep.stir()  # more may come under the old key
                await self._node.desk.find_parts(patient)
                count = len(lookups.about(self._node, patient))
                if seen.get(patient) != count:
                    # A full disk, say: the next news is another chance.
                    with contextlib.suppress(P2pmedError):
                        seen[patient] = count + len(await self.run(patient))
                await yield_to_loop()

    def _begun_here(self) -> list[bytes]:
        """Patients whose newest epoch this device began: it surely holds both keys."""
        newest: dict[bytes, tuple[int, bytes]] = {}
        for name, row in EPOCH_KEY_TABLE.scan(self._node.state()):
            patient, begun = name[:16], name[16:]
            newest[patient] = max(newest.get(patient, (0, b"")), (row.epoch, begun))
        found = []
        for patient, (_, name) in newest.items():
            entry = self._node.find(name)
            if entry is not None and entry.author == self._node.key:
                found.append(patient)
        return found

    async def _drafts(self, entry: Entry) -> list[Draft]:
        patient = entry.envelope.subject
        body = self._node.body(entry)
        opened = await self._node.reader.must_open(entry)
        ring = self._node.opener.ring(patient)
        assert opened is not None  # ``due`` names records only
        assert isinstance(body, RecordAdd | RecordAmend)
        category = ring.find(body.sealed.key_id).category
        key = ring.current(category)
        seal = partial(
            seal_body,
            kind=opened.type,
            key=key,
            place=self._node.opener.place(patient),
            entropy=self._node.desk.entropy,
            occurred_ms=opened.occurred_ms,
            salt=opened.salt,
        )
        sealed = await in_thread_if_large(len(opened.resource), seal, opened.resource)
        # A long record takes seconds, in which it may be erased or the keys may turn again.
        must_be_whole(self._node.find(entry.id) or entry)
        if self._node.opener.ring(patient).current(category).key_id != key.key_id:
            raise Denied("sealed under another key")
        refs = self._node.consent.refs(patient, entry.id, *self._node.consent.standing(patient))
        parts = [Draft(body=part, subject=patient, refs=refs) for part in sealed.parts]

        def whole(ids: Sequence[bytes]) -> RecordReseal:
            return RecordReseal(record=entry.id, sealed=sealed.named(ids[: len(sealed.parts)]))

        return [*parts, Draft(body=whole, subject=patient, refs=refs)]
