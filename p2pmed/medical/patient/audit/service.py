"""``node.audit``: who has read which record, from the entries that ``node.reader`` writes.

Implements ``spec/reads.md``.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import batched, compress
from typing import TYPE_CHECKING, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import MANY
from p2pmed.errors import REQUEST_ERRORS, DecodeError, Denied, Locked, NotFound
from p2pmed.functions.argument_types import DeviceKey
from p2pmed.functions.function import act
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.identity.sealing import BoxSecret, unpad
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.patient.audit.answers import CardMade, ReadRow, ReadsOf
from p2pmed.medical.patient.audit.formatters import reads_of_device
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.medicine_names import case_keys
from p2pmed.medical.record.cards import CardKind, cards_of, fallback_number
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.reads import (
    BY_PHONE,
    BY_PROGRAM,
    CARRIER_DOMAIN,
    AuditRead,
    open_details,
)
from p2pmed.medical.record.searches import SEARCHES, AuditSearch, are_reported, day_key, how_many
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import acts_as_device
from p2pmed.values import Moment, Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

LOOKED_AT_ONCE: Final = 128
"""Entries looked through before other tasks get their turn: some milliseconds."""


class ReadEvent(Redacted, kw_only=True):
    """One announcement: somebody opened ``count`` records of a patient."""

    entry: bytes
    patient: bytes
    author: bytes
    """The device."""
    actor: bytes
    """The person, or empty."""
    time_ms: int
    purpose: str
    grants: tuple[bytes, ...]
    count: int
    """0 if the entry does not tell this device the number."""
    records: tuple[tuple[Category, bytes], ...] | None
    """Category and id of each; ``None`` unless the patient's own key is here. Of a search, the
    categories that were opened, without ids.
    """


class Audit:
    """``node.audit``: the audit trail of who has read which record."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node

    @act(ADMIN_ROLES, name="reads", example="'Ward 1'", words=reads_of_device)
    async def of_device(self, device: DeviceKey) -> ReadsOf:
        """List a device's audit entries for a supervisor, without the records' contents.

        Raises as ``by``.
        """
        return self.told(await _beside_others(self._by(device)))

    def told(self, events: Iterable[ReadEvent]) -> ReadsOf:
        """Add each reader's name to audit entries, where this device knows it.

        Staff whose role reads no records get no categories: these tell who has closed entries.
        """
        names = self._node.sessions._device_staff.names()
        if not self._node.desk.reads_records():
            events = (replace(event, records=None) for event in events)
        return ReadsOf(tuple(self._row(event, names) for event in events))

    def cards_made(self, patient: bytes) -> tuple[CardMade, ...]:
        """Who made each card that opens a patient's record, the oldest first."""
        node, names = self._node, self._node.sessions._device_staff.names()
        cards = cards_of(node.state(), patient).items()
        issues = ((e, node.find(row.entry)) for e, row in cards if row.kind == CardKind.PATIENT)
        made = (
            CardMade(
                time=Moment(entry.envelope.hlc >> 16),
                number=fallback_number(card),
                device=node.desk.describe(entry.author).name,
                person=entry.envelope.actor,
                name=names.get(entry.envelope.actor)
                or node.reader.names.told(entry.author, entry.envelope.actor),
            )
            for card, entry in issues
            if entry
        )
        return tuple(sorted(made, key=lambda each: each.time))

    def carrier(self, event: ReadEvent) -> str | None:
        """Who carries the list that a phone fetched from this device, as its lender named them.

        Empty if nobody was named or the node is locked; ``None`` for any other reading.
        """
        node = self._node
        if (raw := BY_PHONE.get(node.desk.disk, event.entry)) is None:
            return None
        with contextlib.suppress(Locked):
            envelope = ReaderEnvelope(CARRIER_DOMAIN, (node.network,))
            if padded := envelope.unwrap(raw, node.sessions._boxes().values()):
                return unpad(padded).decode()
        return ""

    def _row(self, event: ReadEvent, names: Mapping[bytes, str]) -> ReadRow:
        categories = None
        if event.records is not None:
            categories = tuple(sorted({category for category, _ in event.records}))
        token = BY_PROGRAM.get(self._node.desk.disk, event.entry)
        is_shown = event.purpose != Purpose.UPKEEP.value  # upkeep gives a program nothing
        program, maker, *lent = json.loads(token) if token and is_shown else ("", "")
        carrier, reported = self.carrier(event), self._node.reader.names.told
        return ReadRow(
            is_phone_list=carrier is not None,
            program=program,
            maker=maker,
            is_application=any(lent),
            time=Moment(event.time_ms),
            patient=event.patient,
            device=self._node.desk.describe(event.author).name,
            person=event.actor,
            name=names.get(event.actor) or carrier or reported(event.author, event.actor),
            purpose=event.purpose,
            grants=event.grants,
            records=event.count,
            categories=categories,
        )

    def of(self, patient: bytes) -> list[ReadEvent]:
        """List who has read which of a patient's records, in causal order.

        The records are named only where the patient's own key is here: a card, or the device that
        keeps the key of a patient without one. It scans all audited searches and blocks meanwhile;
        ``all_of`` does not block. Raises ``NotFound`` for an unknown patient.
        """
        events = _in_order(filter(None, self._of(patient, self._patients_own(patient))))
        if not events:
            self._node.desk.refuse_unknown(patient)
        return events

    async def all_of(self, patient: bytes) -> list[ReadEvent]:
        """List who has read a patient's records, as ``of`` does, without blocking other tasks."""
        await self._node.reader.settled()
        await self._node.desk.find_parts(patient)
        return await _beside_others(self._of(patient, self._patients_own(patient)))

    async def readers(self, patient: bytes, *, searches: int = 0) -> list[ReadEvent]:
        """Who read the record and when, without the list of what was read.

        ``searches``: look for searches only in that many of the newest entries of each device.
        """
        await self._node.desk.find_parts(patient)
        return await _beside_others(self._of(patient, {}, searches))

    def _of(
        self, patient: bytes, secrets: Mapping[bytes, bytes | BoxSecret], newest: int = 0
    ) -> Iterator[ReadEvent | None]:
        logs = self._node.desk.logs
        entries = lookups.about(self._node, patient)
        for number, entry in enumerate(entries, 1):
            if not number % MANY:
                yield None
            body = self._node.body(entry)
            if isinstance(body, AuditRead):
                yield self._event(entry, body, secrets)
                yield None  # one reading may list thousands of records
        ends = dict(logs.readable_ends())
        lately = (
            e for log, end in ends.items() for e in logs.entries(log, max(0, end - newest), end)
        )
        yield from self._searches(patient, lately if newest else logs.about(SEARCHES))

    def _searches(self, patient: bytes, among: Iterable[Entry]) -> Iterator[ReadEvent | None]:
        """Searches in which a record of ``patient`` was opened, where its keys are here."""
        keys = list(case_keys(self._node, patient))
        with contextlib.suppress(Denied, NotFound):
            keys += [key for key in self._node.opener.ring(patient) if key.key]
        of_day = cache(lambda day: [(key.category, day_key(key, day)) for key in keys])
        for some in batched(among if keys else (), LOOKED_AT_ONCE, strict=False):
            yield None
            by_day: dict[int, list[tuple[Entry, AuditSearch]]] = {}
            for entry in (each for each in some if each.envelope.subject == SEARCHES):
                if isinstance(body := self._node.body(entry), AuditSearch):
                    self._node.reader.names.take(entry, body)
                    by_day.setdefault(body.day, []).append((entry, body))
            for day, searches in by_day.items():
                yield from self._searches_of_day(patient, searches, of_day(day))

    def _searches_of_day(
        self,
        patient: bytes,
        searches: Sequence[tuple[Entry, AuditSearch]],
        keys: Sequence[tuple[Category, bytes]],
    ) -> Iterator[ReadEvent]:
        """Those of one day's ``searches`` that have a tag of the patient's ``keys`` of that day."""
        bodies = [body for _, body in searches]
        by_search = zip(*(are_reported(bodies, key) for _, key in keys), strict=True)
        for (entry, body), has_tags in zip(searches, by_search, strict=True):
            if reported := [*compress(keys, has_tags)]:
                found = tuple(
                    (each, b"") for each in sorted({category for category, _ in reported})
                )
                count = sum(how_many(body, key) for _, key in reported)
                by = self._node.reader.notes.grants_in(body, patient, [key for _, key in keys])
                event = self._search(entry, body, patient, found)
                yield replace(event, count=count, grants=tuple(by))

    def _search(
        self,
        entry: Entry,
        body: AuditSearch,
        patient: bytes,
        records: tuple[tuple[Category, bytes], ...] | None,
    ) -> ReadEvent:
        return ReadEvent(
            entry=entry.id,
            patient=patient,
            author=entry.author,
            actor=entry.envelope.actor,
            time_ms=entry.envelope.hlc >> 16,
            purpose=body.purpose,
            grants=(),
            count=len(records or ()),
            records=records,
        )

    def by(self, reader: bytes) -> list[ReadEvent]:
        """What a device, or a person (32-byte keys), has read: for an auditor, without contents.

        Raises ``Denied`` unless this device is an authority's, a county's, a regulator's, or
        asks for itself.
        """
        return _in_order(filter(None, self._by(reader)))

    def _by(self, reader: bytes) -> Iterator[ReadEvent | None]:
        state = self._node.state()
        me = member(state, self._node.key)
        is_own = acts_as_device(state, self._node.key, reader)
        if not is_own and (me is None or OVERSEER_ROLES.isdisjoint(me.roles)):
            raise Denied(
                "only a supervisor may see which records other staff have read",
                hint="a patient can see who read their record with `p2pmed patient reads`",
            )
        logs = self._node.desk.logs
        for log_key, next_seq in logs.readable_ends():
            for entry in logs.entries(log_key, 0, next_seq):
                if entry.seq % LOOKED_AT_ONCE == 0:
                    yield None
                if reader not in (entry.author, entry.envelope.actor):
                    continue
                if entry.kind in ("audit.read", "audit.search"):
                    body = self._node.body(entry)
                    if isinstance(body, AuditRead):
                        yield self._event(entry, body, {})
                    elif isinstance(body, AuditSearch):
                        opened = self._node.reader.notes.opened_in(body, entry.author)
                        for patient, count in opened or [(b"", 0)]:
                            yield replace(self._search(entry, body, patient, None), count=count)

    def _patients_own(self, patient: bytes) -> dict[bytes, bytes | BoxSecret]:
        held: dict[bytes, bytes | BoxSecret] = dict(self._node.opener.secrets(patient))
        with contextlib.suppress(*REQUEST_ERRORS):
            unlocked_keys = self._node.hooks.alone(patient)
            return {**held, **unlocked_keys.secrets.box_secrets()}
        return held

    def _event(
        self, entry: Entry, body: AuditRead, secrets: Mapping[bytes, bytes | BoxSecret]
    ) -> ReadEvent:
        patient, records = entry.envelope.subject, None
        with contextlib.suppress(Denied, DecodeError):
            details = open_details(body, secrets, patient=patient, network=self._node.network)
            records = tuple(details.records)
        return ReadEvent(
            entry=entry.id,
            patient=patient,
            author=entry.author,
            actor=entry.envelope.actor,
            time_ms=entry.envelope.hlc >> 16,
            purpose=body.purpose,
            grants=body.grants,
            count=body.count,
            records=records,
        )


def _in_order(events: Iterable[ReadEvent]) -> list[ReadEvent]:
    return sorted(events, key=lambda event: (event.time_ms, event.entry))


async def _beside_others(found: Iterable[ReadEvent | None]) -> list[ReadEvent]:
    """``found`` in order; at each ``None`` other tasks get their turn."""
    events = []
    for each in found:
        if each is None:
            await yield_to_loop()
        else:
            events.append(each)
    return _in_order(events)
