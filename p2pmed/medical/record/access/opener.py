"""``node.opener``: the patients' keys that this device may use, for the reader (``reader.py``).

Rule of this file: leave is asked before a key is used, each time. A key counts only through a
grant in force *now*, by what is stored here: a revocation takes effect the moment it is stored,
an expiry the moment it comes, and keys that were open are dropped with them. No body is opened
but what ``node.reader.reading`` told of, durably, before (``gate``). ``watchers`` hear of each
unwrapping and each opening, and refuse by raising. Implements
``spec/records.md``, clauses 24.1 and 24.2, and ``spec/reads.md``.

What it cannot do: bind another program. A device that keeps keys and runs other software reads
what it could read before; what is written afterwards it cannot.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import OrderedDict, defaultdict
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Literal

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import LONG_BYTES, in_thread, in_thread_if_large
from p2pmed.errors import (
    REQUEST_ERRORS,
    CorruptRow,
    DecodeError,
    Denied,
    InvalidTransaction,
    Locked,
    NotFound,
    StorageError,
)
from p2pmed.functions.local import LocalTable
from p2pmed.identity.sealing import BoxSecret, box_public, public_key_id
from p2pmed.kinds.registry import Member
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.access.bodies import RECORDS, Bodies, keys_of
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.ended_access import current_decline, declined_grants
from p2pmed.medical.record.access.fresh_keys import FreshKeys
from p2pmed.medical.record.access.lent_records import LentRecords
from p2pmed.medical.record.access.open_emergencies import Glass
from p2pmed.medical.record.access.pieces import is_erased as is_blanked
from p2pmed.medical.record.access.pieces import must_be_whole, parts_of
from p2pmed.medical.record.access.read_notices import Opening
from p2pmed.medical.record.access.request import Request, amend, request, requesting
from p2pmed.medical.record.access.role_limit import require_role_for, role_limit
from p2pmed.medical.record.access.shared_wraps import SharedWraps
from p2pmed.medical.record.consent import EPOCH_KEY_TABLE, Grant, Purpose, active_grants
from p2pmed.medical.record.consent import patient_grants as all_grants
from p2pmed.medical.record.drafts import wraps_in
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.facilities import (
    FacilityKey,
    FacilityKeyRow,
    facility_keys,
    is_left_out_pharmacy,
)
from p2pmed.medical.record.key_authority import MANAGING
from p2pmed.medical.record.keys.fresh_secrets import secret_entries
from p2pmed.medical.record.keys.key_custody import PatientSecrets
from p2pmed.medical.record.keys.keyring import CACHE_PATIENTS_MAX, Category, KeyRing
from p2pmed.medical.record.patients import patient_keys, patient_row
from p2pmed.medical.record.reads import Gate
from p2pmed.medical.record.records import RECORDS as RECORD_ROWS
from p2pmed.medical.record.records import (
    OpenedBody,
    Part,
    RecordAmend,
    RecordReseal,
    SealBinding,
    SealedContent,
    later_record_versions,
    record_row,
    reseals,
)
from p2pmed.medical.record.sealed_body import body_key, open_bodies, open_body_with
from p2pmed.medical.record.vault.face import KeptBox, KeptTogether
from p2pmed.mesh.colleagues import facility_places, has_lost_admission
from p2pmed.mesh.membership import is_distrusted, member
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

__all__ = ["Opener", "Opening"]

UNLOCKED_MAX: Final = 64
PARTS_AT_ONCE: Final = 16
"""Parts of a long record that are fetched before other tasks get their turn."""
REFILED: Final = "refiled"
"""The reason of an amendment that closes or opens a record."""
Stamp = tuple[object, ...]
SPARE_KEYS: Final = LocalTable(b"spare keys.", erased="patient")
"""By patient and transaction: a copy of the keys that it wraps to this device, still wrapped.
Without it one damaged registration or grant would close all of a record."""
_SPARE: Final = msgspec.msgpack.Decoder(list[tuple[bytes, bytes, str]])


async def parse_record(raw: bytes, path: str = "record") -> Any:
    """Parse an opened record as ``parse`` does, a long one in a thread: it may have 64 MiB."""
    return await in_thread_if_large(len(raw), parse_json, raw, path)


def _is_long(sealed: SealedContent) -> bool:
    """Whether it may take long to open: some kilobytes can inflate to megabytes."""
    return bool(sealed.parts) or len(sealed.data) >= LONG_BYTES


def _task() -> object:
    """The running task; ``None`` outside an event loop."""
    try:
        return asyncio.current_task()
    except RuntimeError:
        return None


Request.running_task = _task


class _NeededError(Exception):
    """Ends a ``read`` where it would decrypt, so that ``ahead`` can do that in a thread."""

    def __init__(self, sealed: SealedContent, entry: Entry, key: bytes) -> None:
        self.sealed, self.entry, self.key = sealed, entry, key

    def __repr__(self) -> str:
        return "<a body to decrypt>"

    __str__ = __repr__


class InheritedKeys:
    """The revoked devices' keys that this device may still use to decrypt records.

    They are those of lost devices whose recovery words were entered, and this device's own
    unless it is stolen.
    A clinic that has closed goes on reading what it has. Looking one up raises ``Locked``.
    """

    def __init__(self, node: RecordAccess) -> None:
        self._node = node

    def __contains__(self, key: object) -> bool:
        node = self._node
        return key in node.sessions._boxes() and not is_distrusted(node.state(), node.key)


class _Held(Redacted, kw_only=True):
    """A patient's open keys, and what they stand on."""

    stamp: Stamp
    ring: KeyRing
    grants: tuple[bytes, ...]
    seen: Stamp
    """``Opener._seen`` when leave was last asked."""
    missing: tuple[bytes, ...]
    """Transactions that hand out keys and are not here yet: a snapshot comes before them."""


class Opener:
    """``node.opener``: decrypts patients' records, and checks that this device may read them."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self._held: OrderedDict[bytes, _Held] = OrderedDict()
        self._lent: defaultdict[bytes, list[PatientSecrets]] = defaultdict(list)
        self.glass = Glass(node.desk, lambda: node.sessions._vault)
        self.lent_records = LentRecords(node)
        self._unlocked: OrderedDict[tuple[bytes, Category, bytes], bytes] = OrderedDict()
        """Secrets of locks, by patient, category and the person to whom they were told."""
        self._facility: tuple[Stamp, dict[bytes, KeptBox], Stamp] = ((), {}, ())
        self.shared_wraps = SharedWraps(node)
        self.fresh_keys = FreshKeys(node)
        self._is_left_out = False
        """Whether this is a pharmacy whose clinic has taken its keys back."""
        self._left_at = 0
        """When this laptop was put out of its clinic, if it was."""
        self._unshared: set[bytes] = set()
        """Patients whose keys were opened within ``lasting``, and asked for by nobody else."""
        self._checked: set[bytes] = set()
        self._checked_at: Stamp = ()
        """Patients whose permission was checked, and all on which that depended."""
        self._ahead: dict[tuple[object, bytes, bytes], OpenedBody] = {}
        """Long bodies within ``ahead``, by task, transaction and key."""
        self._stops_short = False
        self.bodies = Bodies(node.body)
        self.gate = Gate()
        self.watchers: list[Callable[[Opening], None]] = []
        """Called in order; one that raises keeps closed what was asked for."""
        self.at_forgetting: list[Callable[[], None]] = []
        """Called with ``forget``, by whoever keeps plaintext."""
        self.at_storing: list[Callable[[], None]] = []
        """Called when entries were stored, since any of them may end a permission."""
        self.at_new_entries: list[Callable[[Sequence[Entry]], None]] = []
        """Called with those entries."""

    def __repr__(self) -> str:
        return f"<Opener of {len(self._held)} patients>"

    # --- whose keys these are ---------------------------------------------------------------

    @contextlib.contextmanager
    def lent(self, patient: bytes, secrets: PatientSecrets) -> Iterator[None]:
        """Within the block, also decrypt ``patient``'s record with ``secrets``, the keys of a
        presented card.
        """
        vault = self._node.sessions._vault
        names = secrets.box_secrets()
        vault.lend(names.values())
        self._lent[patient].append(secrets)
        amend(cards=(secrets, *request().cards))
        try:
            yield
        finally:
            here = list(request().cards)
            here.remove(secrets)
            amend(cards=tuple(here))
            self._held.pop(patient, None)
            if not vault.ended:  # with the session all was forgotten
                self._lent[patient].remove(secrets)  # once: others may lend the same card
                with contextlib.suppress(Locked):
                    vault.take_back(names)

    def lasting(self) -> contextlib.AbstractContextManager[None]:
        """Within the block, decrypt only with this device's own grants and referrals.

        Temporary access by a card, an emergency or a passphrase is ignored. Use it when the
        decrypted data will be stored.
        """
        return requesting(lasting=True)

    def is_beyond_card(self, patient: bytes) -> bool:
        """Whether this task shows a card's holder their record, and ``patient`` is not the card's.

        A link is the word of whoever made it, so it must not widen what a card opens.
        """
        now = request()
        return now.by_patient and bool(now.cards) and not now.lasting and not self.hand(patient)

    def opens_more(self, patient: bytes) -> bool:
        """Whether a card, an emergency or a passphrase opens a patient's record for this task."""
        return bool(self.hand(patient) or self.glass.row(patient) or self._passphrases(patient))

    def beyond_views(self) -> list[bytes]:
        """The patients whose record this task can read by a card, an emergency access or a
        passphrase.
        """
        return list(filter(self.opens_more, self._opened_besides()))

    def unlocked_patients(self) -> list[bytes]:
        """The patients whose passphrase is open for this task."""
        return list(filter(self._passphrases, dict.fromkeys(name[0] for name in self._unlocked)))

    def _opened_besides(self) -> dict[bytes, None]:
        """Patients of whom anybody has a card, an emergency or a passphrase at hand."""
        lent = (patient for patient, cards in self._lent.items() if cards)
        return dict.fromkeys((*lent, *self.glass.patients(), *(name[0] for name in self._unlocked)))

    def _passphrases(self, patient: bytes) -> list[tuple[Category, bytes]]:
        said = () if request().lasting else self._unlocked.items()
        return [
            (category, secret)
            for (who, category, person), secret in said
            if who == patient and person == self._node.sessions.person
        ]

    def forget_passphrases(self, person: bytes) -> None:
        """Lock again what patients unlocked by passphrase for a staff member who signs out."""
        for name in [name for name in self._unlocked if name[2] == person]:
            del self._unlocked[name]
            self._held.pop(name[0], None)

    def release(self, patient: bytes, *, drop: bool) -> None:
        """Signal that a patient's record is no longer being read in a ``lasting`` block.

        With ``drop``, unload keys that nobody else uses, so that the session's key store does not
        fill up.
        """
        if patient in self._unshared:
            self._unshared.remove(patient)
            if drop and patient not in self._opened_besides():
                self.forget(patient)

    def hand(self, patient: bytes) -> PatientSecrets | None:
        """The patient's own keys while their card is presented; only the task that presented it
        gets them.
        """
        if request().lasting:
            return None
        return next((card for card in request().cards if card in self._lent.get(patient, ())), None)

    def secrets(self, patient: bytes = b"") -> dict[bytes, KeptBox]:
        """The usable X25519 secret keys by key id: the device's, its facility's, and a presented
        card's.

        They can be used and not be read. Raises ``Locked``.
        """
        shared = self._facility_secrets()
        found = {**self._node.sessions._boxes(), **({} if self._is_left_out else shared)}
        if (lent := self.hand(patient)) is None:
            return found
        publics = [box_public(secret) for secret in lent.box_secrets().values()]
        return {**found, **self._node.sessions._vault.kept(publics)}

    def business_secrets(self) -> dict[bytes, BoxSecret]:
        """The secret keys for prescriptions, receipts and the like, by key id.

        A pharmacy that no longer reads its clinic's records keeps the earlier keys for these.
        """
        return {**self.case_secrets(), **self._facility_secrets()}

    def case_secrets(self, patient: bytes = b"") -> dict[bytes, BoxSecret]:
        """The secret keys for letters and questions: ``secrets``, and what colleagues shared."""
        own = self.secrets(patient)
        if is_distrusted(self._node.state(), self._node.key):  # only a card opens anything here
            return {key: box for key, box in own.items() if key not in self._node.sessions._boxes()}
        if self._is_left_out or not self._facility[1]:
            return dict(own)
        return {**self.shared_wraps.keys(own, self._seen()), **own}

    def open_ring(
        self, box: KeptBox | KeptTogether, wrapped: bytes, patient: bytes, purpose: str
    ) -> KeyRing:
        """Decrypt the patient keys that were encrypted to the key ``box``.

        Raises ``Denied`` or ``DecodeError``.
        """
        rows = box.open_keys(wrapped, self._node.network, patient, purpose)
        return KeyRing.kept(patient, rows, box.vault)

    def _facility_secrets(self) -> dict[bytes, KeptBox]:
        if self._facility[2] == self._seen():
            return self._facility[1]
        me = member(state := self._node.state(), self._node.key)
        rows = self._facility_rows(state, me)
        stamp: Stamp = tuple(row.entry for _, row in rows if self._node.find(row.entry))
        seen = self._seen() if len(stamp) == len(rows) else ()  # a missing row may still arrive
        if self._facility[0] == stamp:
            self._facility = (*self._facility[:2], seen)
            return self._facility[1]
        boxes, vault = self._node.sessions._boxes(), self._node.sessions._vault
        found: dict[bytes, KeptBox] = {}
        for place, row in rows:
            body = self._node.body(entry) if (entry := self._node.find(row.entry)) else None
            for wrap in body.wraps if isinstance(body, FacilityKey) else ():
                if wrap.grantee not in boxes:
                    continue
                # A key that was made ill takes nothing away from the others.
                with contextlib.suppress(Denied, DecodeError):
                    publics = vault.open_facility(
                        wrap.grantee,
                        wrap.wrapped,
                        network=self._node.network,
                        place=place,
                        epoch=row.epoch,
                    )
                    found.update(vault.kept(publics))
        self._facility = (stamp, found, seen)
        self._is_left_out = is_left_out_pharmacy(state, me)
        self._left_at = clinic_of(self._node.desk).left_at()
        return found

    def _facility_rows(
        self, state: Readable, me: Member | None
    ) -> list[tuple[str, FacilityKeyRow]]:
        """The keys of this device's facility and of the places that moved into it, by place."""
        if me is None or not me.place or me.revoked or has_lost_admission(state, self._node.key):
            return []
        return [
            (at, row) for at in facility_places(state, me.place) for row in facility_keys(state, at)
        ]

    def now_ms(self) -> int:
        """The time against which grants expire; setting the clock back does not extend them."""
        return self._node.desk.now_ms()

    @property
    def inherited(self) -> InheritedKeys:
        """Return the revoked devices' keys that this device may still use to decrypt records."""
        return InheritedKeys(self._node)

    def grants(self, patient: bytes) -> list[Grant]:
        """The grants in force by which this device, or a card that is here, may read."""
        mine = {*self.secrets(patient), *self.glass.keys(patient)}
        if is_distrusted(self._node.state(), self._node.key):  # its grants are its successor's now
            mine -= self._node.sessions._boxes().keys()
        found = active_grants(self._node.state(), patient, self.now_ms(), inherited=self.inherited)
        declined = declined_grants(self._node.desk, patient)
        found = [each for each in found if each not in declined]
        return [e for e in found if e.row.grantee in mine and self.glass.allows(patient, e)]

    def categories_of(self, patient: bytes, grant: Grant) -> set[Category]:
        """The categories that one of this device's ``grants`` gives."""
        given = self._given_by(patient, grant)
        return given & self.limits(patient).get(grant.id, given)

    def _given_by(self, patient: bytes, grant: Grant) -> set[Category]:
        ring = self._joined(KeyRing(patient), [grant.row.entry], {grant.row.grantee})
        return {key.category for key in ring}

    def limits(self, patient: bytes) -> dict[bytes, set[Category]]:
        """By grant that a person's no covers: the categories that she has opened again since."""
        if (no := current_decline(self._node.desk, patient)) is None or not no.limited:
            return {}
        named = {category for each in no.later for category in self._given_by(*each)}
        return dict.fromkeys((each.id for each in no.limited), named)

    def refuse_erased(self, patient: bytes) -> None:
        """Raises ``Denied`` if all of this patient was erased."""
        if is_erased(self._node.state(), patient):
            self._held.pop(patient, None)
            raise Denied(
                "this patient's whole record was erased",
                hint="register the patient again",
                code="erased",
            )

    def ring(self, patient: bytes) -> KeyRing:
        """The patient's keys that may be used here now. Raises ``Denied`` if there is none."""
        state = self._node.state()
        if not request().lasting:
            self._unshared.discard(patient)
        if (held := self._just_checked(state, patient)) is not None:
            return held.ring
        self._checked.discard(patient)
        self.refuse_erased(patient)
        if self.is_beyond_card(patient):
            raise Denied("this card belongs to another registration")
        grants, limits = self.grants(patient), self.limits(patient)
        epochs = [name for name, _ in EPOCH_KEY_TABLE.scan(state, patient)]
        fresh = secret_entries(state, patient)
        lent = self.hand(patient), [category for category, _ in self._passphrases(patient)]
        if request().lasting and patient not in self._held:
            self._unshared.add(patient)
        stamp: Stamp = (
            [grant.id for grant in grants],
            limits,
            epochs,
            fresh,
            self._facility[0],
            lent,
        )
        held, seen = self._held.get(patient), self._seen()
        if held is None or held.stamp != stamp or any(map(self._node.find, held.missing)):
            self._held.pop(patient, None)  # what is told to watchers names today's grants
            ring = self._unwrapped(state, patient, grants, epochs, limits)
            key_entries = (*(grant.row.entry for grant in grants), *epochs, *fresh)
            missing = tuple(name for name in key_entries if self._node.find(name) is None)
            ids = tuple(grant.id for grant in grants)
            held = _Held(stamp=stamp, ring=ring, grants=ids, seen=seen, missing=missing)
            self._keep(patient, held)
        elif held.seen != seen:
            self._keep(patient, held := replace(held, seen=seen))
        if not len(held.ring):
            raise self._without_keys(state, patient)
        can_end = any(grant.row.until or grant.row.under for grant in grants)
        if not any((can_end, limits, held.missing, self._has_more(patient))):
            self._checked.add(patient)
        return held.ring

    def _without_keys(self, state: Readable, patient: bytes) -> Denied | NotFound:
        """Why none of a patient's keys opens here."""
        if patient_row(state, patient) is not None:
            if is_distrusted(state, self._node.key):
                return Denied(
                    "this computer has been blocked", hint="use the computer that replaced it"
                )
            return Denied(
                "this computer has no access to that patient", hint="ask the patient for access"
            )
        if self._node.desk.asking.awaits_records:
            return Denied(
                "this laptop replaces a lost one, whose records have not arrived yet",
                hint=(
                    "she may already be registered: begin her visit with her card, using `p2pmed "
                    "patient treat`"
                ),
                code="records-awaited",
            )
        return NotFound(
            "no such patient is registered here",
            hint="register the patient",
            code="unknown-patient",
        )

    def _just_checked(self, state: Readable, patient: bytes) -> _Held | None:
        """A patient's keys, if ``ring`` gave them within this second by grants that have no end,
        and nothing was stored or decided since. Raises ``Locked``.
        """
        desk = self._node.desk
        now = state, self._seen(), desk.logs.revisions, desk.order_marks(), self.now_ms() // 1_000
        if now != self._checked_at:
            self._checked_at = now
            self._checked.clear()
        if patient not in self._checked or self._has_more(patient):
            return None
        self._node.sessions.must_be_open()
        return self._held.get(patient)

    def _has_more(self, patient: bytes) -> bool:
        """Whether a card, an emergency or a passphrase may change a patient's keys here."""
        return bool(request().cards or self._unlocked or self.glass.opening(patient))

    def revoked_ring(self, patient: bytes) -> KeyRing:
        """The keys of this device's revoked grants: only to recognise what it must stop showing."""
        state, own = self._node.state(), self.secrets(patient)
        no = current_decline(self._node.desk, patient)
        declined = (*no.ended, *no.limited) if no else ()
        ended = (e for e in all_grants(state, patient) if e.row.revoked or e in declined)
        return self.ring_of(patient, [each for each in ended if each.row.grantee in own])

    def ring_of(self, patient: bytes, grants: Sequence[Grant]) -> KeyRing:
        """The keys that ``grants`` gave, in force or not; the caller decides what they may open."""
        state = self._node.state()
        epochs = [name for name, _ in EPOCH_KEY_TABLE.scan(state, patient)]
        return self._unwrapped(state, patient, grants, epochs, {})

    def _keep(self, patient: bytes, held: _Held) -> None:
        self._held[patient] = held
        self._held.move_to_end(patient)
        while len(self._held) > CACHE_PATIENTS_MAX:
            self._held.popitem(last=False)

    def _unwrapped(
        self,
        state: Readable,
        patient: bytes,
        grants: Sequence[Grant],
        epochs: Sequence[bytes],
        limits: Mapping[bytes, set[Category]],
    ) -> KeyRing:
        """What grants in force opened, and newer epochs' keys of the same categories."""
        rings = {True: KeyRing(patient), False: KeyRing(patient)}  # a reader's word comes last
        for grant in grants:
            found = self._joined(KeyRing(patient), [grant.row.entry], {grant.row.grantee})
            if grant.row.grantee in self.glass.keys(patient):
                found = found.only(self.glass.categories(patient))
            if grant.id in limits:
                found = found.only(limits[grant.id])
            manages = grant.row.purpose in MANAGING or grant.row.proven  # her card may rotate too
            rings[manages] = rings[manages].joined(found)
        ring = rings[True].filled(rings[False])
        allowed = {key.category for key in ring}
        secrets = {**self.secrets(patient), **self.glass.keys(patient)}
        own = {public_key_id(row.patient_key) for row in patient_keys(state, patient)} & set(
            secrets
        )
        if own:
            row = patient_row(state, patient)
            ring = self._joined(ring, [row.entry, *epochs] if row else epochs, own)
        newer = self._joined(KeyRing(patient), epochs, set(secrets) - own)
        ring = ring.joined(newer.only(allowed))
        for category, secret in self._passphrases(patient):
            with contextlib.suppress(Denied):
                ring = ring.unlocked(category, secret)
        return self.fresh_keys.with_derived(ring)

    def _joined(self, ring: KeyRing, entries: Iterable[bytes], grantees: set[bytes]) -> KeyRing:
        """``ring`` and the keys that ``entries`` wrap to ``grantees``, whose secrets are here."""
        secrets: dict[bytes, KeptBox | KeptTogether] = dict(self.secrets(ring.patient))
        secrets.update(self.glass.keys(ring.patient))
        for name in entries:
            for grantee, wrapped, purpose in self._wraps(ring.patient, name):
                if grantee not in grantees or grantee not in secrets:
                    continue
                self.tell("keys", ring.patient, name)
                # Anybody may write a grant: one that does not open takes nothing away.
                with contextlib.suppress(Denied, DecodeError, InvalidTransaction):
                    opened = self.open_ring(secrets[grantee], wrapped, ring.patient, purpose)
                    ring = ring.joined(opened)
        return ring

    def _wraps(self, patient: bytes, name: bytes) -> list[tuple[bytes, bytes, str]]:
        """The wrapped keys in a transaction; those for this device also if it is damaged here."""
        disk, entry = self._node.desk.disk, self._node.find(name)
        with contextlib.suppress(CorruptRow):
            if entry is None:
                return _SPARE.decode(raw) if (raw := SPARE_KEYS.get(disk, patient + name)) else []
        wraps = wraps_in(self._node.body(entry)) if entry else []
        own = {**self._node.sessions._boxes(), **self._facility[1]}
        spare = [each for each in wraps if each[0] in own]
        with contextlib.suppress(StorageError):  # a full disk must not keep a record closed
            is_new = spare and _task() and SPARE_KEYS.get(disk, patient + name) is None
            if is_new and not is_erased(self._node.state(), patient):
                SPARE_KEYS.put(disk, patient + name, msgspec.msgpack.encode(spare))
        return wraps

    def leave(self, patient: bytes) -> tuple[tuple[bytes, ...], Purpose | None]:
        """The grants that let this device read a patient's record now, and the purpose if they
        require one.
        """
        if self.glass.row(patient) is not None:
            return (self.glass.opening(patient),), Purpose.EMERGENCY
        return tuple(grant.id for grant in self.grants(patient)), None

    def unlock(self, patient: bytes, category: Category, secret: bytes) -> None:
        """Open a passphrase-protected category with its ``secret`` for this staff member, until
        they sign out.

        Raises ``Denied`` if it opens no key of ``category``.
        """
        self.ring(patient).unlocked(category, secret)
        self._unlocked[patient, category, self._node.sessions.person] = secret
        while len(self._unlocked) > UNLOCKED_MAX:
            self._unlocked.popitem(last=False)
        self._held.pop(patient, None)

    def forget(self, patient: bytes | None = None) -> None:
        """Drop decrypted keys from memory: one patient's, or all when the session ends."""
        for drop in self.at_forgetting:
            drop()
        if patient is not None:
            held = self._held.pop(patient, None)
            if held is not None:
                with contextlib.suppress(Locked):
                    self._node.sessions._vault.drop(key.key for key in held.ring if key.key)
            for name in [name for name in self._unlocked if name[0] == patient]:
                del self._unlocked[name]
            return
        self._held.clear()
        self._ahead.clear()
        self._unlocked.clear()
        self._unshared.clear()
        self._checked_at = ()
        self._lent.clear()
        self.glass.clear()
        self.lent_records.forget()
        self._facility, self.shared_wraps = ((), {}, ()), SharedWraps(self._node)
        self.fresh_keys = FreshKeys(self._node)
        self.gate.close()

    # --- bodies -----------------------------------------------------------------------------

    def place(self, patient: bytes, author: bytes | None = None) -> SealBinding:
        """The associated data (AAD) for encrypting a body: it binds the body to patient and author.

        The author is this device, unless ``author`` is given.
        """
        return SealBinding(
            network=self._node.network, patient=patient, author=author or self._node.key
        )

    def category_of(self, entry: Entry, ring: KeyRing) -> Category | None:
        """The privacy category of an encrypted body; ``None`` if no key in ``ring`` decrypts it."""
        category = self._filed_in(entry, ring)
        return None if category is None or self._was_closed(entry, ring) else category

    def categories(self, entries: Sequence[Entry], ring: KeyRing) -> list[Category | None]:
        """``category_of`` each of ``entries``; quicker for many."""
        filed, closed = [self._filed_in(e, ring) for e in entries], self._closed(entries, ring)
        return [None if e.id in closed else each for e, each in zip(entries, filed, strict=True)]

    def filed_in(self, patient: bytes, opened: Sequence[Entry]) -> dict[bytes, Category]:
        """By id, the category of each of the records just ``opened`` whose key is here."""
        ring = KeyRing(patient)
        with contextlib.suppress(Denied, NotFound):
            ring = self.ring(patient) if opened else ring
        return {each.id: found for each in opened if (found := self._filed_in(each, ring))}

    def _closed(self, entries: Sequence[Entry], ring: KeyRing) -> set[bytes]:
        """The ids of those of ``entries`` that stay closed although their key may be here."""
        rows = zip(entries, self._node.desk.rows_of(RECORD_ROWS, entries), strict=True)
        amended = [entry for entry, row in rows if row and row.superseded_by]
        later = filter(self._is_after_leaving, entries if self._left_at else ())
        return {each.id for each in (*later, *(e for e in amended if self._was_closed(e, ring)))}

    def _is_after_leaving(self, entry: Entry) -> bool:
        """Whether a record is newer than this laptop's put-out, and was not opened to it again.

        Under edition 12 a clinic has no fresh secrets, and writes a visitor's under her old keys.
        """
        node, patient = self._node, entry.envelope.subject
        if not 0 < self._left_at < entry.envelope.hlc or entry.author == node.key:
            return False
        own = [e.row for e in self.grants(patient) if e.row.grantee in node.sessions._boxes()]
        if self.opens_more(patient) or (own and not clinic_of(node.desk).had(entry.author)):
            return False
        given = filter(None, (node.find(row.entry) for row in own))
        return all(each.envelope.hlc < self._left_at for each in given)

    def _filed_in(self, entry: Entry, ring: KeyRing) -> Category | None:
        sealed = getattr(self.bodies.of(entry), "sealed", None)
        if not isinstance(sealed, SealedContent) or entry.is_blank or self._is_after_leaving(entry):
            return None
        if category := ring.category_of(sealed.key_id):
            return category
        again = (ring.category_of(body.sealed.key_id) for _, body in self._again(entry))
        return next(filter(None, again), None)

    def _was_closed(self, entry: Entry, ring: KeyRing) -> bool:
        """Whether a later version was filed under a key that ``ring`` lacks: by hand, or by the
        label or words of a correction. A patient's details are put together from all versions.
        """
        state = self._node.state()
        if (row := record_row(state, entry.id)) is None or not row.superseded_by:
            return False
        is_clinical = self._filed_in(entry, ring) not in (None, Category.DEMOGRAPHICS)
        for later in filter(None, map(self._node.find, later_record_versions(state, entry.id)[1:])):
            if self._filed_in(later, ring) is not None:
                continue
            body = self.bodies.of(later)
            is_refiled = isinstance(body, RecordAmend) and body.reason == REFILED
            if is_refiled or (is_clinical and not later.is_blank):
                return True
        return False

    def read(
        self, entry: Entry, *, ring: KeyRing | None = None, key: bytes = b""
    ) -> OpenedBody | None:
        """Decrypt a record; ``None`` if the transaction is no record.

        ``ring`` and ``key`` (``bodies.py``) are for callers that have them already. Raises
        ``Denied`` (no permission, no key, or outside ``node.reader.reading``),
        ``NotFound`` (a part is not here yet) or ``DecodeError`` (its author wrote what
        does not open).
        """
        body = self.bodies.of(entry)
        if not isinstance(body, RECORDS):
            return None
        try:
            ring = self.admit(entry, entry.envelope.subject, ring)
            if self._was_closed(entry, ring):
                ring = None
                raise Denied("this computer has no access to that part of the patient's record")
            return self._open(body.sealed, entry, ring, entry.id, key)
        except (Denied, NotFound) as denied:
            again = self._resealed(entry, body.sealed, ring) if ring else None
            again = again or self._referred(entry, body.sealed)
            if again is None:
                raise denied from None
            return again

    def read_all(self, patient: bytes, entries: Sequence[Entry]) -> dict[bytes, OpenedBody]:
        """``read`` each of one patient's ``entries``, by id; what does not open is left out."""
        ring, keys, found = None, dict[bytes, bytes](), dict[bytes, OpenedBody]()
        with contextlib.suppress(Denied, NotFound, DecodeError):  # then ``read`` finds out which
            ring = self.ring(patient)
            keys = keys_of(self, entries, ring)
            found = self._open_short([each for each in entries if each.id in keys], ring, keys)
        for entry in (each for each in entries if each.id not in found):
            with contextlib.suppress(*REQUEST_ERRORS, DecodeError):
                if opened := self.read(entry, ring=ring, key=keys.get(entry.id, b"")):
                    found[entry.id] = opened
        return found

    def _open_short(
        self, entries: Sequence[Entry], ring: KeyRing, keys: Mapping[bytes, bytes]
    ) -> dict[bytes, OpenedBody]:
        """Decrypt the short ones of ``entries`` together; ``keys_of`` has just admitted them."""
        closed = self._closed(entries, ring)
        every = [(e, self.bodies.of(e).sealed) for e in entries if e.id not in closed]
        short = [(entry, sealed) for entry, sealed in every if not _is_long(sealed)]
        for entry, sealed in short if self.watchers else ():
            self.tell("body", ring.patient, entry.id, ring.category_of(sealed.key_id))
        places = {log: self.place(ring.patient, log.author) for log in {e.log_key for e in entries}}
        opened = open_bodies([(sealed, keys[e.id], places[e.log_key], ()) for e, sealed in short])
        return {entry.id: body for (entry, _), body in zip(short, opened, strict=True)}

    @contextlib.asynccontextmanager
    async def ahead(self, entries: Iterable[Entry]) -> AsyncIterator[None]:
        """Decrypt the long ones of ``entries`` in a thread, for this task's ``read`` in the block.

        ``read`` checks the permission again, and raises for what did not open here.
        """
        task, names = asyncio.current_task(), []
        try:
            for entry in entries:
                body = self.bodies.of(entry)
                if not isinstance(body, RECORDS) or not _is_long(body.sealed):
                    continue
                with contextlib.suppress(*REQUEST_ERRORS, DecodeError):
                    if needed := self._needed(entry):
                        opened = await self.open_by(needed.sealed, needed.entry, needed.key)
                        names.append((task, needed.entry.id, needed.key))
                        self._ahead[names[-1]] = opened
            yield
        finally:
            for name in names:
                self._ahead.pop(name, None)

    def _needed(self, entry: Entry) -> _NeededError | None:
        """What ``read`` would decrypt, after all its checks; ``None`` if that is done already."""
        self._stops_short = True
        try:
            self.read(entry)
        except _NeededError as needed:
            return needed.with_traceback(None)
        finally:
            self._stops_short = False
        return None

    async def open_by(self, sealed: SealedContent, entry: Entry, key: bytes) -> OpenedBody:
        """Decrypt a body of ``entry`` by its own ``body_key``, a long one in a thread.

        The caller checks the permission and audits. Raises ``Denied`` if it was erased,
        ``Unavailable`` if a part is missing, or ``DecodeError``.
        """
        parts = list[Part]()
        for at in range(0, len(sealed.parts), PARTS_AT_ONCE):
            parts += self.parts(sealed.parts[at : at + PARTS_AT_ONCE])
            await yield_to_loop()
        place = self.place(entry.envelope.subject, entry.author)
        work = partial(open_body_with, sealed, key=key, place=place, parts=parts)
        return await in_thread(work) if _is_long(sealed) else work()

    def _referred(self, entry: Entry, sealed: SealedContent) -> OpenedBody | None:
        """The record by the key that came with a referral to this place, if one did."""
        key = self.lent_records.key(entry)
        if not key or not (self.gate.may(entry.id) or self._node.reader.is_own(entry)):
            return None
        must_be_whole(entry)
        return self._body(sealed, entry, key, entry.id)

    def _again(self, entry: Entry) -> Iterator[tuple[Entry, RecordReseal]]:
        for name in reseals(self._node.state(), entry.id):
            found = self._node.find(name)
            if found and isinstance(body := self._node.body(found), RecordReseal):
                yield found, body

    def _resealed(self, entry: Entry, first: SealedContent, ring: KeyRing) -> OpenedBody | None:
        """The record as it was sealed again under a key that is here, if it was."""
        for found, body in self._again(entry):
            if body.sealed.commitment == first.commitment:
                with contextlib.suppress(*REQUEST_ERRORS, DecodeError):
                    return self._open(body.sealed, found, ring, entry.id)
        return None

    def open_sealed(
        self, sealed: SealedContent, entry: Entry, *, ring: KeyRing | None = None
    ) -> OpenedBody:
        """Decrypt text that ``entry`` carries beside a record, not the record itself.

        Raises as ``read``.
        """
        ring = self.admit(entry, entry.envelope.subject, ring)
        return self._open(sealed, entry, ring, entry.id)

    def admit(self, entry: Entry, patient: bytes, ring: KeyRing | None) -> KeyRing:
        """The keys that decrypt ``entry``, if reading is permitted now and its audit entry is on
        the disk. Raises ``Denied``.
        """
        held = self._held.get(patient)
        if ring is None or held is None or held.ring is not ring or held.seen != self._seen():
            ring = self.ring(patient)  # something was stored since it was asked for
        if role_limit() and (category := self.category_of(entry, ring)):
            require_role_for([category])
        reported = self.gate.may(entry.id) or self._node.reader.is_own(entry)
        if not reported and self.category_of(entry, ring) is not None:
            raise Denied(
                "this reading of the record has not been logged on the disk yet",
                hint="read within `async with node.reader.reading(entries)`",
            )
        return ring

    def _seen(self) -> Stamp:
        """Changes with each entry that is stored or comes ahead of its log: any of them may end a
        permission.
        """
        logs = self._node.desk.logs
        return logs.grown, *logs.ahead

    def _open(
        self, sealed: SealedContent, entry: Entry, ring: KeyRing, record: bytes, key: bytes = b""
    ) -> OpenedBody:
        must_be_whole(entry)
        if self._is_after_leaving(entry):
            raise Denied("this computer has no access to that part of the patient's record")
        above = ring.find(sealed.key_id)
        return self._body(sealed, entry, key or body_key(sealed, above), record, above.category)

    def _body(
        self,
        sealed: SealedContent,
        entry: Entry,
        key: bytes,
        record: bytes,
        category: Category | None = None,
    ) -> OpenedBody:
        """Tell the watchers and decrypt, unless ``ahead`` has done both for this task."""
        if role_limit():  # a record that came with a referral tells no category
            is_person = self._node.people.is_about(entry)
            require_role_for([category or (Category.DEMOGRAPHICS if is_person else None)])
        opened = self._ahead.get((_task(), entry.id, key)) if self._ahead else None
        if opened and not is_blanked(self._node.desk, entry):  # else its parts refuse below
            return opened
        self.tell("body", entry.envelope.subject, record, category)
        if self._stops_short:
            raise _NeededError(sealed, entry, key)
        place, parts = self.place(entry.envelope.subject, entry.author), self.parts(sealed.parts)
        return open_body_with(sealed, key=key, place=place, parts=parts)

    def parts(self, ids: Sequence[bytes]) -> list[Part]:
        """The parts of a record that was too long for one transaction."""
        return parts_of(self._node.desk, ids)

    def tell(
        self,
        what: Literal["keys", "body"],
        patient: bytes,
        entry: bytes,
        category: Category | None = None,
    ) -> None:
        """Tell the ``watchers`` that something is about to be handed out."""
        if not self.watchers:
            return
        held = self._held.get(patient)
        grants = held.grants if held else tuple(grant.id for grant in self.grants(patient))
        opening = Opening(what=what, patient=patient, entry=entry, category=category, grants=grants)
        for watcher in self.watchers:
            watcher(opening)
