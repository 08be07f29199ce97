"""Watches the entries that went along with this facility's open referrals, and sends what changes.

An operation that changes one sends its correction before it returns. A background task does so for
what arrives from a colleague, and once for all open referrals when the node starts.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.errors import P2pmedError
from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.concerns import inbox_topic
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.registry import Registry
from p2pmed.kinds.traits import EffectOnReads, TransactionTrait
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.addenda import EntryOutcome
from p2pmed.medical.record.access.lent_records import LATE_DAYS, ended_ms
from p2pmed.medical.record.access.medicine_names import medicine_names
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.referrals import REFERRAL_TABLE, RESULTS, ReferralRow, as_it_stands
from p2pmed.medical.record.traits import MedicalTrait
from p2pmed.medical.record.unlinkable_notes import RECORD_NOTE_TYPE
from p2pmed.mesh.colleagues import is_at_facility

if TYPE_CHECKING:
    from p2pmed.ledger.logs import AuthorLogs
    from p2pmed.medical.care.referrals.context import ReferralsContext

SENT: Final = "referral.send"
VOID: Final = "prescription.void"
"""It names a prescription by a secret tag, so it may be about any of them."""
ISSUED: Final = "prescription.issue"
"""It has a new name, and may replace any prescription that was withdrawn or stopped."""
ANSWERED: Final = "result.return"
NEW_RECORDS: Final = ("record.add", ANSWERED)
ARRIVED_MAX: Final = 4_096
"""After more, as at a locked node, all open referrals are looked at instead."""
WRITTEN_MAX: Final = 1_024
"""Entries remembered between two operations; earlier ones are left to the background task."""
RETRY_S: Final = 60
log = logging.getLogger("p2pmed.node")


def may_change(types: Registry, entry: Entry) -> bool:
    """Whether a new entry may change a record that was sent with a referral."""
    kind = entry.kind
    if types.trait(kind, EffectOnReads) is not None:
        return kind in types.having(MedicalTrait.CHANGES_LETTERS)
    return bool(entry.envelope.subject) and kind not in types.having(TransactionTrait.AUTOMATIC)


class CorrectionWatch:
    """Sends the corrections that are due from one device."""

    def __init__(self, node: ReferralsContext) -> None:
        self._node = node
        self._lock = asyncio.Lock()
        self._watched: dict[bytes, set[bytes]] | None = None
        """By subject, or by ``VOID`` and ``ISSUED``: the ``REFERRAL_TABLE`` keys it concerns."""
        self._received: set[bytes] = set()
        """The watched names under which other places tell of the entries that they have quoted."""
        self._medicines: set[bytes] = set()
        """The watched names under which a referred patient's prescriptions and packs may stand."""
        self._guests: set[bytes] = set()
        """The watched patients who were referred here too, so that keys may come for them."""
        self._written: deque[Entry] = deque(maxlen=WRITTEN_MAX)
        self._arrived: list[Entry] = []
        """What the background task is to look at."""
        self._swept: AuthorLogs | None = None
        """The logs in which it has looked at all open referrals."""

    def heard(self, entries: Iterable[Entry]) -> None:
        """Note entries that were just stored, for the background task."""
        self._arrived += self._changing(entries)
        if len(self._arrived) > ARRIVED_MAX:
            self._arrived, self._swept = [], None

    async def keep(self) -> None:
        """Background task: send what is due whenever entries arrive and the node is unlocked."""
        node, changes = self._node, self._node.desk.changes
        while True:
            await changes.eventually(lambda: self._has_work() and node.sessions.unlocked)
            try:
                await self._follow()
            except P2pmedError as error:  # locked meanwhile, say, or the disk is full
                log.info("a referral's corrections were not sent: %s", type(error).__name__)
                self._swept = None
                await changes.until(lambda: not node.sessions.unlocked, RETRY_S)

    def _has_work(self) -> bool:
        # A node that began again from its disk has new logs, and may not have told of all in them.
        return bool(self._arrived) or self._swept is not self._node.desk.logs

    async def _follow(self) -> None:
        """Look at the entries that have arrived, or at all open referrals, and send what is due."""
        arrived, self._arrived = self._arrived, []
        due = [*self._concerned(arrived)]
        answered = [each.envelope.subject for each in arrived if each.kind == ANSWERED]
        if self._swept is not self._node.desk.logs:
            self._swept = self._node.desk.logs
            due += await self._watch_all()
            answered += await self._lately_answered()
        for key in dict.fromkeys(due):
            await self._send(key)
        await self._pass_on_deaths(answered)

    async def _lately_answered(self) -> list[bytes]:
        """The patients whom this facility has referred, and whose referral still takes answers."""
        node, state = self._node, self._node.state()
        since_ms = node.desk.now_ms() - LATE_DAYS * DAY_MS
        rows = [*REFERRAL_TABLE.scan(state)] if node.desk.reads_records() else []
        return [
            key[:16]
            async for key, row in node.desk.paced(rows)
            if is_at_facility(state, own_place(node.desk), row.place)
            if not 0 < ended_ms(node, row) < since_ms and any(RESULTS.scan(state, key[16:]))
        ]

    async def _pass_on_deaths(self, patients: Sequence[bytes]) -> None:
        if not patients or not self._node.desk.reads_records():
            return
        from p2pmed.medical.care.referrals.passed_deaths import pass_on_death

        await self._node.desk.catch_up()
        async for patient in self._node.desk.paced(dict.fromkeys(patients), 8):
            await pass_on_death(self._node, patient)

    def note_written(self, entries: Iterable[Entry]) -> None:
        """Note what this device has written, for ``after_writing``."""
        self._written += self._changing(entries)

    def _changing(self, entries: Iterable[Entry]) -> list[Entry]:
        types = self._node.desk.types
        return [each for each in entries if may_change(types, each) or self._is_watched(each)]

    def _is_watched(self, entry: Entry) -> bool:
        """A new record of a referred patient may belong on her chart, or end what went along."""
        subject = entry.envelope.subject
        if subject in self._guests and entry.kind in ("record.add", RECORD_NOTE_TYPE):
            return True  # a stop opens here once both it and the note with its key have come
        if entry.kind == ANSWERED and entry.author != self._node.key:
            return True  # it may tell of a death, also after its referral has ended
        if subject not in (self._watched or ()):
            return False
        return entry.kind in NEW_RECORDS or subject in self._received or subject in self._medicines

    async def after_writing(self) -> None:
        """Send what this device's own entries have made due: a command's node stops at once."""
        written = [*self._written]
        self._written.clear()
        try:
            if written and self._watched is None:
                await self._watch_all()
            for key in dict.fromkeys(self._concerned(written)):
                await self._send(key)
        except P2pmedError as error:  # the correction is saved, and ``keep`` will send it
            log.info("a referral's corrections were not sent: %s", type(error).__name__)

    async def _watch_all(self) -> list[bytes]:
        """Begin to watch the open referrals of this facility; return their keys."""
        node, desk, watched = self._node, self._node.desk, dict[bytes, set[bytes]]()
        await desk.catch_up()
        rows = [*REFERRAL_TABLE.scan(node.state())] if desk.reads_records() else []
        keys = [key async for key, row in desk.paced(rows) if self._is_open(row)]
        async for key in desk.paced(keys, 8):
            self._watch(key, watched)
        self._watched = watched
        return keys

    def _watch(self, key: bytes, watched: dict[bytes, set[bytes]]) -> None:
        node, patient, lent = self._node, key[:16], self._node.opener.lent_records
        with node.sessions.unattended(), node.opener.lasting():
            fates = lent.quote_fates(patient, key[16:])
            # What came here in a letter may have gone on in this one.
            received = [e for each in lent.of_person(patient) for e in lent.quote_names(*each)]
            self._guests.update(registration for registration, _ in lent.of_person(patient))
            medicines = [*medicine_names(node, patient)]
        self._received.update(received)
        self._medicines.update(medicines)
        quoted = filter(None, (node.find(each.record) for each in fates))
        subjects = [each for entry in quoted for each in (entry.envelope.subject, VOID.encode())]
        if any(each.outcome is not EntryOutcome.UNCHANGED for each in fates):
            subjects.append(ISSUED.encode())
        for subject in (
            *linked_pseudonyms(node.state(), patient),
            *subjects,
            *received,
            *medicines,
        ):
            watched.setdefault(subject, set()).add(key)

    def _concerned(self, entries: Iterable[Entry]) -> Iterator[bytes]:
        """The referrals for which these entries may have changed something."""
        for entry in entries:
            subject = entry.envelope.subject
            if entry.kind == SENT:
                yield subject + entry.id
            elif self._watched:
                for name in (subject, entry.kind.encode()):
                    yield from sorted(self._watched.get(name, ()))

    def _is_open(self, row: ReferralRow) -> bool:
        """Whether a referral is open, and this facility's."""
        node = self._node
        has_ended = row.has_ended(node.desk.now_ms())
        return not has_ended and is_at_facility(node.state(), own_place(node.desk), row.place)

    async def _send(self, key: bytes) -> None:
        node = self._node
        await node.desk.catch_up()
        row = REFERRAL_TABLE.get(node.state(), key)
        if row is None or not self._is_open(as_it_stands(node.state(), key, row)):
            return
        if not (node.desk.reads_records() and node.desk.knows(RECORD_NOTE_TYPE, 1)):
            return
        from p2pmed.medical.care.referrals.corrections import due_addenda

        node.sessions.must_be_open()
        self._watch(key, watched := {} if self._watched is None else self._watched)
        async with self._lock:  # else two tasks would both send it
            with node.sessions.unattended(), node.opener.lasting():
                drafts = await due_addenda(node, key[:16], key[16:], row.place)
                if drafts and await node.consent.turning.before_writing(key[:16]):
                    drafts = await due_addenda(node, key[:16], key[16:], row.place)
                if drafts:
                    await node.desk.write_by_itself(drafts)
                    await self._send_names({each.subject for each in drafts} - {key[:16]}, row.to)
        if drafts:
            await node.desk.catch_up()
            self._watch(key, watched)

    async def _send_names(self, names: set[bytes], receiver: str) -> None:
        """Have what stands under the names of quoted entries listed for a referral's receiver.

        No clear field ties these to the patient, and only a county hears the receiver ask for them.
        """
        desk = self._node.desk
        notes = (each.id for name in sorted(names) for each in desk.logs.about(name))
        if desk.counties:  # else everybody has whole logs
            await desk.cite([inbox_topic(receiver)], [*notes])
