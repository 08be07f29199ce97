"""What an audit entry without a pseudonym tells those who may know more.

The holder of the patient's keys learns under which grants the record was read. The reading device
and its supervisors learn how many records were opened, and whose, unless it was a list. Both are
notes among the entry's tags, so older programs read the entry as before, and other members see
nothing new. Implements ``spec/reads.md``, clauses 12 and 13.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Denied, Locked
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.medical.record.consent import patient_grants
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.medical.record.searches import NOTE_STEP, AuditSearch, Note, TagKey, day_key, note_for
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.wire import cbor

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

SUPERVISORS_MAX: Final = 8
NAMED_MAX: Final = 2
"""A reading of more patients is a list; one person may have two linked registrations."""
GRANTS_MAX: Final = 4
TAGS_MAX: Final = (1 + SUPERVISORS_MAX) * (1 + 2 * NAMED_MAX) + NAMED_MAX * GRANTS_MAX
_PSEUDONYM_BYTES: Final = 6
_KEYS_KEPT: Final = 1_024

Opened = Mapping[bytes, Sequence[TagKey]]
"""By patient: the key of each record that is opened."""


class ReadingNotes:
    """Writes and reads the notes in ``audit.search``."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self._keys: dict[tuple[bytes, int], bytes] = {}
        """By the other device's X25519 key and the day."""
        self._supervisors: tuple[object, list[bytes]] = None, []
        node.sessions._at_lock.append(self._keys.clear)

    def of(self, opened: Opened, day: int) -> Iterator[Note]:
        """The notes for one entry; they take at most ``TAGS_MAX`` tags."""
        named = opened if len(opened) <= NAMED_MAX else {}
        whose = b""
        for patient, keys in named.items():
            whose += patient[:_PSEUDONYM_BYTES] + min(len(keys), 0xFFFF).to_bytes(2)
            ids = sorted(self._node.opener.leave(patient)[0])[:GRANTS_MAX]
            yield day_key(keys[0], day), b"".join(each[:NOTE_STEP] for each in ids)
        yield from self.for_supervisors(sum(map(len, opened.values())), day, whose)

    def for_supervisors(self, count: int, day: int, whose: bytes = b"") -> Iterator[Note]:
        """The number of opened records, for this device and each supervisor."""
        for other in dict.fromkeys((self._node.keys.box_public, *self._supervising())):
            if key := self._shared(other, day):
                yield key, count.to_bytes(NOTE_STEP) + whose

    def grants_in(self, body: AuditSearch, patient: bytes, of_day: Sequence[bytes]) -> list[bytes]:
        """The grants that an entry names, by the patient's keys of its day."""
        note = b"".join(note_for(body, key) for key in of_day)
        begins = {note[at : at + NOTE_STEP] for at in range(0, len(note), NOTE_STEP)}
        known = patient_grants(self._node.state(), patient) if note else ()
        return [each.id for each in known if each.id[:NOTE_STEP] in begins]

    def opened_in(self, body: AuditSearch, author: bytes) -> list[tuple[bytes, int]]:
        """Patients and numbers of records, as told to this device; empty if they were not.

        The patient is empty for a list, and for one who is not known here.
        """
        state = self._node.state()
        reader = member(state, author)
        key = self._shared(reader.box_key, body.day) if reader else b""
        if not (note := note_for(body, key) if key else b""):
            return []
        found = []
        for at in range(NOTE_STEP, len(note), 2 * NOTE_STEP):
            start = note[at : at + _PSEUDONYM_BYTES]
            known = [start + rest for rest, _ in PATIENT_TABLE.scan(state, start)]
            count = int.from_bytes(note[at + _PSEUDONYM_BYTES : at + 2 * NOTE_STEP])
            found.append((known[0] if len(known) == 1 else b"", count))
        return found or [(b"", int.from_bytes(note))]

    def _shared(self, other: bytes, day: int) -> bytes:
        """The key of this device and another for one day; empty while the node is locked."""
        if (other, day) not in self._keys:
            if len(self._keys) >= _KEYS_KEPT:
                self._keys.clear()
            with contextlib.suppress(Denied, Locked):
                own, purpose = (
                    public_key_id(self._node.keys.box_public),
                    cbor.encode(["search", day]),
                )
                self._keys[other, day] = self._node.sessions._vault.agree(own, other, purpose)
        return self._keys.get((other, day), b"")

    def _supervising(self) -> list[bytes]:
        """X25519 keys of the overseers of this device's place, the nearest first."""
        node = self._node
        # Members are read again when a log is new, and each minute for revocations.
        stamp = len(node.desk.logs), node.desk.clock.wall_ms() // 60_000
        if stamp != self._supervisors[0]:
            me = member(state := node.state(), node.key)
            found = [
                each
                for _, each in MEMBER_TABLE.scan(state)
                if me and not each.revoked and not OVERSEER_ROLES.isdisjoint(each.roles)
                if place_covers(each.place, me.place)
            ]
            found.sort(key=lambda each: -len(each.place))
            self._supervisors = stamp, [each.box_key for each in found[:SUPERVISORS_MAX]]
        return self._supervisors[1]
