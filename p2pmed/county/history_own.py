"""The part of a county's history that a seat keeps on its disk: that of its own place.

Rule: the work at a seat needs no copy. It keeps all that its place's clinic, hospital or pharmacy
wrote, and every entry about a person whose record was ever open to that place. What it had dropped
before a record was opened comes back.

Envelopes and the state decide that. But a prescription, a booking or a pack names nobody, and only
the patient's keys find it. So these are looked for when a record is opened here, and whenever
another place's entry about that patient leaves the window; a locked seat does it later.

Implements ``spec/store.md``, clause 7.3.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Denied, Locked, NotFound, OutOfReach
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.ledger.history import holding
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.mesh.county import ANCHOR_TYPE
from p2pmed.mesh.membership import member
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.storage.sqlite import SqliteDisk
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

WHOLE: Final = b"history whole "
"""Empty row of ``Space.LOCAL``, before an own patient of whom nothing is dropped."""
NAMELESS: Final = b"history stays "
"""The same, before the subject of nameless entries of any own patient."""
WALK_S: Final = 3_600.0
"""Between two walks over all grants, for one that took effect only after it had come."""
AT_ONCE: Final = 64
"""Entries that come back before other tasks get their turn."""
SUBJECTS_MAX: Final = 4_096


class OwnHistory:
    """Says which entries stay, and brings back those of records that were opened since."""

    def __init__(self, node: Node, disk: SqliteDisk) -> None:
        self._node, self._disk = node, disk
        self._opening = node.inner.core.registry.opening | {"patient.link"}
        self._stays: dict[bytes, bool] = {}
        """By subject, for one look: most entries of a log are about the same few."""
        self._received: set[bytes] = set()
        """Patients whose record was opened to somebody since the last look."""
        self._due: dict[bytes, bool] = {}
        """Own patients that are not ``WHOLE``, and whether all entries that name them are here."""
        self._walk_at = time.monotonic()

    def heard(self, stored: Sequence[Entry]) -> None:
        """Entries became durable at the seat."""
        self._received.update(e.envelope.subject for e in stored if e.kind in self._opening)

    def keeps(self, entry: Entry) -> bool:
        """Whether the work of this seat's place may need ``entry``, which has left the window."""
        if self._is_own_work(entry):
            return True
        if (subject := entry.envelope.subject) and subject not in self._stays:
            if len(self._stays) >= SUBJECTS_MAX:
                self._stays.clear()
            self._stays[subject] = self._note(subject) or self._has(NAMELESS + subject)
        return self._stays.get(subject, False)

    def _is_own_work(self, entry: Entry) -> bool:
        core = self._node.inner.core
        at = core.component(SharedLogs).home(entry.author)
        is_here = entry.author == core.me or at == core.scope.own_place != ""
        by = (
            member(self._node.state(), entry.author)
            if is_here and entry.kind != ANCHOR_TYPE
            else None
        )
        return by is not None and not CARE_ROLES.isdisjoint(by.roles)

    def _note(self, patient: bytes) -> bool:
        """Whether a person is this place's own; if so, the record is due for a look."""
        names = linked_pseudonyms(self._node.state(), patient)
        if not any(any(self._opened(name)) for name in names):
            return False
        for name in names:
            self._due.setdefault(name, False)
            if self._has(WHOLE + name):
                self._disk.stage(Space.LOCAL, WHOLE + name, None)
        return True

    def _has(self, key: bytes) -> bool:
        return self._disk.get(Space.LOCAL, key) is not None

    def _opened(self, first: bytes) -> Iterator[bytes]:
        """The patients that begin with these bytes, and whose record was ever open here.

        A village lies within a county's place, but does not share its keys.
        """
        core, state = self._node.inner.core, self._node.state()
        place, me = core.scope.own_place, member(state, core.me)
        own = core.me, public_key_id(me.box_key) if me else b""
        for each in core.registry.openings(state, first, None):
            if each.to in own or core.component(SharedLogs).place_of(state, each.to) == place != "":
                yield each.patient

    # --- bringing back --------------------------------------------------------------------------

    async def bring_back(self) -> None:
        """Write to the disk what it lacks of own patients; what is out of reach waits."""
        if time.monotonic() >= self._walk_at:
            for first in range(256):
                own = self._opened(bytes([first]))
                self._received.update(each for each in own if not self._has(WHOLE + each))
                await asyncio.sleep(0)
            self._walk_at = time.monotonic() + WALK_S
        while self._received:
            self._note(self._received.pop())
            await asyncio.sleep(0)
        for patient, has_named in list(self._due.items()):
            self._due[patient] = has_named or await self._fetch(patient)
            if self._due[patient] and await self._fetch_nameless(patient):
                self._disk.stage(Space.LOCAL, WHOLE + patient, b"")
                del self._due[patient]
            await asyncio.sleep(0)
        self._stays.clear()

    async def _fetch(self, subject: bytes) -> bool:
        """Whether all entries with this subject are on the disk now."""
        disk, places = self._disk, self._node.desk.logs.places_about(subject)
        dropped = [each for each in places if holding(disk.near, Space.ENTRY, each)]
        missing = len(dropped)
        for start in range(0, missing, AT_ONCE):
            for place in dropped[start : start + AT_ONCE]:
                with suppress(OutOfReach):  # nothing is awaited here, so no erasure comes between
                    disk.stage(Space.ENTRY, place, disk.get(Space.ENTRY, place))
                    missing -= 1
            await disk.commit()
            await asyncio.sleep(0)
        return not missing

    async def _fetch_nameless(self, patient: bytes) -> bool:
        """The same for the entries that only a patient's keys find; later ones will stay too."""
        node, found = self._node, list[Entry]()
        try:
            with (
                node.sessions.unattended(),
                node.opener.lasting(),
                skipping_unreachable(False),
                suppress(Denied, NotFound),
            ):
                found = node.timelines.apart.entries(patient)
        except Locked, OutOfReach:
            return False
        finally:
            node.opener.release(patient, drop=True)
        subjects = {each.envelope.subject for each in found}
        for subject in subjects:
            self._disk.stage(Space.LOCAL, NAMELESS + subject, b"")
        return all([await self._fetch(subject) for subject in subjects])
