"""Ask the county for what stands under a shared patient's names: prescriptions, packs, bookings.

No clear field ties such an entry to its patient (``medicine_names.py``), so a county cannot pick it
for her clinic. A village that syncs by need works the names out from her keys, also the next unused
ones, and writes them into an ``entry.want``. It gives them up when it may no longer read her.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Final

from p2pmed.errors import P2pmedError
from p2pmed.functions.local import LocalTable
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.medicine_names import (
    entries_under_names,
    medicine_keys,
    naming_keys,
    secret_aside,
)
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.named_things import (
    NAMES_AT_ONCE,
    UnlinkableNameUse,
    name_of,
    next_unlinkable_names,
)
from p2pmed.medical.record.patients import patient_row
from p2pmed.mesh.copies import WANTED_MAX, EntryWant
from p2pmed.world import Disk

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.node.lifecycle.news import Unread

WANTED: Final = LocalTable(b"wanted names.", erased="patient")
"""By pseudonym: the names (16 bytes each) that were wanted for her, to give them up later."""
LOOKED_TO: Final = LocalTable(b"wanted names cursor.", erased="never")
"""By staff member, whose keys may open more than a colleague's: how far the logs were looked at."""
SWEEP_S: Final = 3_600.0
"""Between two looks for what no entry announces: a grant may begin or end by its date."""
SWEEPS: Final = 16
"""So many of them go through all shared patients."""
_OF_DEVICE_KEYS: Final = ("facility.key", "facility.join", "facility.wraps", "device.succeed")
LOOK_AHEAD: Final = 4
"""Times as many names are wanted as are used."""
LOOKED_AT_ONCE: Final = 256
SWEPT_AT_ONCE: Final = 2_048
"""With more entries than this, patients are looked for by the first byte of their pseudonyms."""
log = logging.getLogger("p2pmed.node")


def _by_key(
    node: RecordAccess, patient: bytes
) -> Iterator[tuple[UnlinkableNameUse, list[tuple[bytes, list[Entry]]]]]:
    for use, key in naming_keys(node, patient):
        names = list(entries_under_names(node, key, patient, partial(next_unlinkable_names, use)))
        # Where whole rounds of names are used, many more may be: each look costs a drive's round.
        full = sum(bool(entries) for _, entries in names) // NAMES_AT_ONCE
        for first in range(len(names), LOOK_AHEAD * full * NAMES_AT_ONCE, NAMES_AT_ONCE):
            names += ((name, []) for name in next_unlinkable_names(use, key, patient, first))
        yield use, names


def _names_in(row: bytes) -> set[bytes]:
    return {row[at : at + 16] for at in range(0, len(row), 16)}


def wanted_for(disk: Disk, patient: bytes) -> list[bytes]:
    """The names that this device has worked out for a shared patient."""
    return sorted(_names_in(WANTED.get(disk, patient) or b""))


def patient_with(disk: Disk, name: bytes) -> bytes:
    """The shared patient for whom this device has worked out a name; or empty."""
    return next((patient for patient, names in WANTED.rows(disk) if name in names), b"")


def names_to_want(node: RecordAccess, patient: bytes) -> set[bytes]:
    """Each name that a patient's open keys give, and at least a round of unused ones."""
    found = {*node.hooks.insurance_topics(patient)[0]}
    for use, names in _by_key(node, patient):
        found.update(name for name, _ in names)
        prescribed = [
            name for name, entries in names if entries and use is UnlinkableNameUse.PRESCRIPTION
        ]
        for key in medicine_keys(node, patient) if prescribed else ():
            found.update(name_of(secret_aside(key, name)) for name in prescribed)
    lent = node.opener.lent_records
    for referral in lent.received(patient):
        found.update(lent.quote_names(patient, referral))
    return found


class WantedNames:
    """Keeps the wants of one device up to date while it is unlocked."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self._patients: dict[bytes, bytes] = {}
        """By wanted name: whose it is."""
        self._granted: set[bytes] = set()
        """Patients with a grant since the last sweep. Its reader may be known only later."""
        self._are_names_loaded = False
        self._sweep_at_ms = node.desk.clock.now() + SWEEP_S * 1_000

    async def keep(self) -> None:
        """Background task: look at all shared patients once, and then at each with a new entry."""
        node, changes = self._node, self._node.desk.changes
        while True:
            await changes.until(lambda: node.desk.syncs_by_need and node.sessions.unlocked)
            try:
                cursor = LOOKED_TO.get(node.desk.disk, person := node.sessions.person)
                with node.desk.unread(cursor) as unread:
                    await self._follow(unread, person, is_first=cursor is None)
            except P2pmedError as error:  # locked meanwhile, say, or the disk is full
                log.info("prescriptions elsewhere were not asked for: %s", type(error).__name__)
                await changes.until(lambda: not node.sessions.unlocked, 60)

    async def _follow(self, unread: Unread, person: bytes, *, is_first: bool) -> None:
        """Returns when the session ends."""
        node, desk = self._node, self._node.desk
        session = node.sessions._number
        if is_first:
            await self.look_at_all()
        while node.sessions._number == session:
            entries = list(islice(unread, LOOKED_AT_ONCE))
            await self._look_at_new(entries)
            if (entries or is_first) and node.sessions._number == session:
                LOOKED_TO.put(desk.disk, person, unread.cursor())
                is_first = False
            if desk.clock.now() >= self._sweep_at_ms:
                await self._sweep()
            await desk.changes.until(
                lambda: unread.has_more or node.sessions._number != session,
                SWEEP_S,
            )

    async def _look_at_new(self, entries: list[Entry]) -> None:
        desk = self._node.desk
        if not entries:
            return
        await desk.catch_up()
        if not self._are_names_loaded:
            for patient, row in list(WANTED.rows(desk.disk)):
                self._patients |= dict.fromkeys(_names_in(row), patient)
            self._are_names_loaded = True
        here = (e for e in entries if desk.describe(e.author).place == desk.scope.own_place)
        if any(each.kind in _OF_DEVICE_KEYS for each in here):
            await self.look_at_all()
        for patient in self._due(entries):
            await self._look_at(patient)

    async def _sweep(self) -> None:
        """Give up the names of ended grants, and look at a share of all patients."""
        desk = self._node.desk
        self._sweep_at_ms = desk.clock.now() + SWEEP_S * 1_000
        self._granted.clear()
        async for patient in desk.paced([each for each, _ in WANTED.rows(desk.disk)], 16):
            if not desk.scope.follows(patient):
                await self._look_at(patient)
        share = desk.now_ms() // int(SWEEP_S * 1_000) % SWEEPS
        for first in map(int.to_bytes, range(share, 256, SWEEPS)):
            for patient in dict.fromkeys(desk.scope.shared_patients(first)):
                await self._look_at(patient)
            await desk.give_way()

    async def look_at_all(self) -> None:
        """Want the names of the shared patients that this place may read; give up the others."""
        desk = self._node.desk
        await desk.catch_up()
        for patient, _ in list(WANTED.rows(desk.disk)):
            await self._look_at(patient)
        is_small = sum(end for _, end in desk.logs.readable_ends()) < SWEPT_AT_ONCE
        for first in [b""] if is_small else map(int.to_bytes, range(256)):
            for patient in dict.fromkeys(desk.scope.shared_patients(first)):
                if WANTED.get(desk.disk, patient) is None:
                    await self._look_at(patient)
            await desk.give_way()

    def _due(self, entries: list[Entry]) -> list[bytes]:
        self._granted.update(e.envelope.subject for e in entries if e.kind == "access.grant")
        again = sorted(self._granted) if any(e.kind == "log.open" for e in entries) else []
        insured = (patient for entry in entries for patient in self._insured_by(entry))
        return [*dict.fromkeys(filter(None, (*map(self._changed_by, entries), *again, *insured)))]

    def _insured_by(self, entry: Entry) -> Iterable[bytes]:
        """The patients to whom a new insurer may give a name, or whom a policy names."""
        desk = self._node.desk
        if entry.kind == "scheme.product":
            return dict.fromkeys(self._patients.values())
        kind = desk.kind(entry.kind, entry.envelope.kind_version)
        if entry.kind.startswith("scheme.") and kind and kind.concerns.topics:
            names = kind.concerns.topics(body) if (body := desk.body(entry)) else ()
            return filter(None, map(self._patients.get, names))
        return ()

    def _changed_by(self, entry: Entry) -> bytes:
        """The patient whose names or readers an entry may have changed; or empty."""
        desk, subject = self._node.desk, entry.envelope.subject
        if not subject or subject in self._patients:
            return self._patients.get(subject, b"")
        kind = desk.kind(entry.kind, entry.envelope.kind_version)
        is_of_keys = entry.kind in ("access.rotate", "access.secret", "patient.rekey")
        is_of_access = kind is not None and (kind.concerns.opens or kind.concerns.ends)
        # A referral's addendum may quote more; a reading changes no name.
        is_of_names = WANTED.get(desk.disk, subject) and not entry.kind.startswith("audit.")
        return subject if is_of_keys or is_of_access or is_of_names else b""

    async def _look_at(self, patient: bytes) -> None:
        node, desk = self._node, self._node.desk
        before = _names_in(WANTED.get(desk.disk, patient) or b"")
        if not (before or any(desk.scope.shared_patients(patient))):
            return
        node.sessions.must_be_open()  # a lock must not look like the end of a grant
        state = node.state()
        is_open = patient_row(state, patient) and not is_erased(state, patient)
        # Names stay while she is followed: this user's keys may open less than a colleague's.
        is_followed = is_open and desk.scope.follows(patient)
        now = before | names_to_want(node, patient) if is_followed else set()
        if now - before:  # before the want, by which a neighbour's list learns of them
            WANTED.put(desk.disk, patient, b"".join(sorted(now)))
        await self._want(patient, now)
        await self._write([e for e in before - now if desk.wants.is_wanted(e)], is_wanted=False)
        if before - now:
            WANTED.put(desk.disk, patient, None)
        self._patients |= dict.fromkeys(now, patient)
        await desk.give_way()

    async def _want(self, patient: bytes, names: set[bytes]) -> None:
        node = self._node
        # A family is never given up: this place may have enrolled it, or treat another member.
        families = node.hooks.insurance_topics(patient)[1] if names else ()
        new = [each for each in (*names, *families) if not node.desk.wants.is_wanted(each)]
        await self._write(new, is_wanted=True)

    async def _write(self, names: list[bytes], *, is_wanted: bool) -> None:
        names.sort()  # their order must not tell their uses
        for at in range(0, len(names), WANTED_MAX):
            body = EntryWant(tuple(names[at : at + WANTED_MAX]), is_wanted)
            await self._node.desk.write_by_itself([Draft(body=body)])
