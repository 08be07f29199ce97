"""Rotates a patient's encryption keys after somebody loses access to her record.

A reader that ends its own grant can make no keys for the others, two that revoke at once know
nothing of each other, and a device's revocation names no patient. So the device that registered the
patient rotates her keys when it hears of it; if that device is revoked, whoever manages her consent
does. A facility's key is renewed first. Implements ``spec/records.md``, clauses 24.4 and 26.
This is ``node.consent.turning``.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from contextvars import Context
from typing import TYPE_CHECKING, Final

from p2pmed.errors import P2pmedError
from p2pmed.functions.local import LocalTable
from p2pmed.functions.upkeep import PAUSE_S, JobWaker
from p2pmed.identity.sealing import public_key_id
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.patient.consent.fresh_secrets import SecretSharing
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.exposed_keys import ExposedKeys, exposed_keys
from p2pmed.medical.record.clinic_custody import CUSTODY
from p2pmed.medical.record.consent import (
    EPOCH_PURPOSE,
    EPOCHS,
    READER_LEFT,
    AccessRotate,
    grant_row,
    rotation_due,
    successor_is_missing_keys,
)
from p2pmed.medical.record.declines import DECLINE
from p2pmed.medical.record.facilities import (
    KEY_HOLDER_TABLE,
    FacilityKeyRow,
    facility_keys,
    facility_of_key,
    holds_key,
)
from p2pmed.medical.record.grant_sources import wards_of
from p2pmed.medical.record.key_authority import has_made_key, is_managing, own_grants
from p2pmed.medical.record.keys.fresh_secrets import FRESH, patients_with_secrets, secret_entries
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.keys.lost_keys import LostKeys, granted_to, lost_keys
from p2pmed.medical.record.links import UNLINK, undone_links
from p2pmed.medical.record.patients import patient_keys, patient_row
from p2pmed.mesh.colleagues import KEEP, has_lost_admission
from p2pmed.mesh.expulsions import EXPEL
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import SUCCEED, is_or_succeeds
from p2pmed.values import replace
from p2pmed.wire.hashing import hash_bytes

if TYPE_CHECKING:
    from p2pmed.kinds.registry import Member
    from p2pmed.ledger.state import Readable
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.context import Records

REVOCATIONS: Final = ("access.revoke", "card.revoke", "card.notice", "patient.rekey", CUSTODY)
_OF_DEVICES: Final = ("credential.revoke", "facility.key", EXPEL, KEEP, SUCCEED)
_GRANTS: Final = ("patient.register", "access.grant", "access.rotate", "facility.decide")
"""The transaction types that may give keys to a device, and arrive after its revocation."""
_NEW_READERS: Final = ("access.grant", "access.delegate", "consult.invite", "facility.decide")
ROTATED_APART: Final = LocalTable(b"turned apart.", erased="patient")
"""By patient: those whose new keys the facility did not get, since rivals held each of its own."""


def _new_holders(
    state: Readable, rows: Sequence[FacilityKeyRow], staff: Iterable[bytes]
) -> list[bytes]:
    """The successors of former holders. One that had a key before was left out on purpose."""
    counted = (row for row in rows if row.epoch < rows[-1].epoch or row is rows[-1])
    given = filter(None, (KEY_HOLDER_TABLE.get(state, row.entry) for row in counted))
    ever = [box for each in given for box in each.holders]
    devices = ((key, member(state, key)) for key in staff)
    return [key for key, who in devices if who and _has_inherited(state, who, ever)]


def _has_inherited(state: Readable, who: Member, boxes: Sequence[bytes]) -> bool:
    return public_key_id(who.box_key) not in boxes and any(
        is_or_succeeds(state, who, e) for e in boxes
    )


class KeyRotator:
    """``node.consent.turning``."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._left: dict[bytes, None] | None = None
        """Patients somebody left since we looked; ``None``: any, as after a start."""
        self._lost = LostKeys()
        """The keys whose patients have been looked for."""
        self._leavers = frozenset[bytes]()
        """The same for the keys of laptops that their clinics have left out or put out."""
        self.secrets = SecretSharing(node)
        self._rotating = asyncio.Lock()
        self.upkeep = JobWaker(node, *REVOCATIONS, *_OF_DEVICES, DECLINE, UNLINK, FRESH, "log.open")

    def heard(self, entries: Iterable[Entry]) -> None:
        """Entries were stored: some may be revocations."""
        self.upkeep.heard(entries)
        if self._lost and any(each.kind in _OF_DEVICES for each in entries):
            self._lost = LostKeys()  # an exposed key may have been replaced
        kinds = (*REVOCATIONS, *_GRANTS) if self._lost or self._leavers else REVOCATIONS
        if gone := dict.fromkeys(e.envelope.subject for e in entries if e.kind in kinds):
            self.upkeep.stir()
        if any(map(self._may_miss_secret, entries)):
            self.upkeep.stir()
        if b"" in gone:  # a province's notice does not say whose card it is
            self._left = None
        elif self._left is not None:
            self._left.update(gone)

    def _may_miss_secret(self, entry: Entry) -> bool:
        """Whether an entry brings a reader to a patient who has secrets."""
        is_new = entry.kind in _NEW_READERS
        return is_new and bool(secret_entries(self._node.desk.so_far, entry.envelope.subject))

    def due(self) -> list[bytes]:
        """Patients whose keys this device should turn now."""
        state, exposed = self._node.state(), exposed_keys(self._node.desk)
        if self._left is None:
            left = [patient for patient, _ in EPOCHS.scan(state)]
        else:
            left = [each for patient in self._left for each in (patient, *wards_of(state, patient))]
        if (lost := exposed.lost) != self._lost:
            left += granted_to(state, lost.dead | lost.exposed)
        # Rivals would answer each other's new keys forever, so they change them only to write.
        has_rivals = self._has_rivals()
        leavers = frozenset[bytes]() if has_rivals else exposed.all_left()
        if leavers != self._leavers:
            left += granted_to(state, leavers)
        self._lost, self._leavers = lost, leavers
        due = (e for e in left if self._is_due(e, exposed, for_leavers=not has_rivals))
        self._left = dict.fromkeys(due)
        return [patient for patient in self._left if self._is_ours(patient)]

    def _has_rivals(self) -> bool:
        return bool(clinic_of(self._node.desk).rivals)

    def _is_due(self, patient: bytes, exposed: ExposedKeys, *, for_leavers: bool = True) -> bool:
        state, now, lost = self._node.state(), self._node.desk.now_ms(), exposed.lost
        if for_leavers and exposed.has_newest_keys(patient, only_left=True):
            return True
        return rotation_due(state, patient, lost) or successor_is_missing_keys(
            state, patient, lost, now
        )

    def _is_ours(self, patient: bytes) -> bool:
        state = self._node.state()
        row = patient_row(state, patient)
        entry = self._node.find(row.entry) if row else None
        if entry is None or entry.author == self._node.key:
            return entry is not None
        registrar = member(state, entry.author)
        if registrar is None or registrar.revoked or has_lost_admission(state, entry.author):
            return True
        return bool(self._leavers) and entry.author in clinic_of(self._node.desk).left

    def _may_rotate(self, patient: bytes) -> bool:
        """Whether the ledger takes a rotation from here: by her own key, or from a manager."""
        node, state = self._node, self._node.state()
        if (me := member(state, node.key)) is None or me.revoked:
            return False
        rows, keys = own_grants(state, patient, me), patient_keys(state, patient)
        if any(not row.revoked and is_managing(state, patient, row) for row in rows):
            return True
        if not rows and has_made_key(state, patient, node.key):
            return True
        unlocked_keys = node.opener.hand(patient)
        secrets = unlocked_keys or getattr(node.consent.own_place.hand(patient), "secrets", None)
        return bool(secrets and keys and secrets.sign_key == keys[-1].sign_key)

    async def before_writing(self, patient: bytes, cases: Sequence[Entry] = ()) -> bool:
        """See to it that the next write opens to no former reader; whether keys may have changed.

        This device rotates the patient's keys if that is its task, or a device has left: the
        responsible one may be away. For what it cannot rotate, it makes a fresh secret. ``cases``
        are the transactions of a consultation that is to be answered.
        """
        node, state = self._node, self._node.state()
        if not patient or patient_row(state, patient) is None:
            return False
        exposed = exposed_keys(node.desk)
        is_unsafe = exposed.has_newest_keys(patient) or not exposed.patient_key(patient)
        is_due = is_unsafe or (self._is_due(patient, exposed) and self._is_ours(patient))
        if is_due := is_due or bool(exposed.lost.exposed):
            # As background work: it is no part of the writer's request, and needs no role.
            await asyncio.create_task(self._renew_and_rotate(patient), context=Context())
        if drafts := self.secrets.new_drafts(patient, cases):
            await asyncio.create_task(self._write(drafts), context=Context())
        return is_due or bool(drafts)

    async def _write(self, drafts: Sequence[Draft]) -> None:
        await self._node.submit_drafts(drafts)
        await self._node.catch_up()

    async def _renew_and_rotate(self, patient: bytes) -> None:
        await self._renew()
        async with self._rotating:
            if not (exposed_keys(self._node.desk).patient_key(patient) or self._has_rivals()):
                with suppress(P2pmedError):  # locked, or a full disk: another time
                    await self._node.hooks.take_custody(patient)
            if await self._rotate_keys(patient):
                await self._node.catch_up()

    async def _renew(self) -> None:
        async with self._rotating:
            with suppress(P2pmedError):  # locked, or a full disk: another time
                await self._renew_facility_key()
                await self._share_with_successors()
                await self._replace_leavers_key()
                await self._share_rotated_apart()

    async def turn(self, patient: bytes) -> bool:
        """Rotate a patient's encryption keys if due and permitted; return whether it was done."""
        async with self._rotating:
            return await self._rotate_keys(patient)

    async def _rotate_keys(self, patient: bytes) -> bool:
        await self._node.catch_up()
        if not self._is_due(patient, exposed_keys(self._node.desk)):
            return False
        with suppress(P2pmedError):  # locked, or a full disk: another time
            if self._may_rotate(patient) and self._is_of_use(patient):
                if self._has_rivals() and not clinic_of(self._node.desk).key:
                    ROTATED_APART.put(self._node.desk.disk, patient, b"\x01")
                await self._node.consent.rotate(patient, reason=READER_LEFT)
                return True
            if self._node.sessions.unlocked:  # it waits for her card
                (self._left or {}).pop(patient, None)
        return False

    def _is_of_use(self, patient: bytes) -> bool:
        """A successor gets no keys by a grant whose categories cannot be told here."""
        state = self._node.state()
        if rotation_due(state, patient) or (newest := EPOCHS.get(state, patient)) is None:
            return True
        if exposed_keys(self._node.desk).has_newest_keys(patient, only_left=True):
            return True
        _, wraps = self._node.consent.new_epoch(patient)
        return any(each.grantee not in newest.recipients for each in wraps)

    async def _share_with_successors(self) -> None:
        """Give the facility's key to a holder's successor, if it was renewed without either."""
        node, state = self._node, self._node.state()
        me = member(state, node.key)
        rows = facility_keys(state, me.place) if me and not me.revoked else []
        if not rows or rows[-1].author != node.key or not lost_keys(state).succeeded:
            return
        facility = node.consent.facility
        if KEY_HOLDER_TABLE.get(state, rows[-1].entry) and (
            new := _new_holders(state, rows, facility.at_place())
        ):
            await facility.republish([node.key, *facility.holders(), *new])
            await node.catch_up()

    async def _share_rotated_apart(self) -> None:
        """Give the clinic what this device wrote while two of its laptops were rivals."""
        node, disk = self._node, self._node.desk.disk
        for patient, _ in list(ROTATED_APART.rows(disk)):
            if (key := clinic_of(node.desk).key) is None:
                return
            shared = (
                e
                for e in node.opener.grants(patient)
                if facility_of_key(node.state(), e.row.grantee)
            )
            if scope := {c for each in shared for c in node.opener.categories_of(patient, each)}:
                await node.submit_drafts([self._further_keys(patient, key, scope)])
            ROTATED_APART.put(disk, patient, None)

    async def after_agreed_grant(self, patient: bytes, grant: bytes) -> None:
        """Give a reader the keys that were made while its grant waited for an administrator."""
        node = self._node
        row = grant_row(node.state(), patient, grant)
        scope = next(
            (e.categories for e in node.consent.known_readers(patient) if e.grant == grant), ()
        )
        if row and scope and self._may_rotate(patient):
            draft = self._further_keys(patient, row.grantee_key, {*scope})
            body = node.consent.by_patient(draft.body, "rotate", patient)
            await node.submit_drafts([replace(draft, body=body)])
            await node.catch_up()

    def _further_keys(self, patient: bytes, reader: bytes, scope: set[Category]) -> Draft:
        """A grant would not do: its keys yield to others of the same epoch."""
        node = self._node
        ring = node.opener.ring(patient).only(scope)
        wrap = ring.wrap(reader, network=node.network, purpose=EPOCH_PURPOSE)
        body = AccessRotate(reason=READER_LEFT, epoch=ring.epoch, wraps=(wrap,), proof=b"")
        refs = node.consent.refs(patient, *node.consent.standing(patient))
        return Draft(body=body, subject=patient, refs=refs)

    async def _replace_leavers_key(self) -> None:
        """Outsiders write to a place's newest key, so it must not be one that a leaver made."""
        node, clinic = self._node, clinic_of(self._node.desk)
        if not clinic.left or self._has_rivals():
            return
        rows = facility_keys(node.state(), clinic.place)
        newest = {public_key_id(row.public) for row in rows if row.epoch == rows[-1].epoch}
        if not newest.isdisjoint(exposed_keys(node.desk).left_at(clinic.place)):
            await node.consent.facility.renew()
            await node.catch_up()

    async def _renew_facility_key(self) -> None:
        """Renew a facility key that a revoked device holds, for its remaining holders."""
        node, state = self._node, self._node.state()
        lost, me = lost_keys(state), member(state, node.key)
        rows = facility_keys(state, me.place) if lost and me and me.place and not me.revoked else []
        if not me or not rows or public_key_id(rows[-1].public) not in lost.dead | lost.exposed:
            return
        if holds_key(state, me) and self._is_own_key(rows[-1]):
            facility = node.consent.facility
            await facility.republish([node.key, *facility.holders()])
            await node.catch_up()

    def _is_own_key(self, row: FacilityKeyRow) -> bool:
        """Whether a key of this place is this facility's, or was a lost colleague's or rival's."""
        node, clinic = self._node, clinic_of(self._node.desk)
        if public_key_id(row.public) in node.opener.secrets() or has_lost_admission(
            node.state(), row.author
        ):
            return True
        return row in clinic.key_rows() or clinic.had(row.author)

    async def run(self) -> int:
        """Turn what is due; how many patients' keys. May be cancelled between patients."""
        await self._node.catch_up()
        await self._renew()
        with suppress(P2pmedError):  # a full disk: the no holds here all the same
            await self._node.consent.declining.finish()
            await self._node.consent.end_undone_links(undone_links(self._node.state()))
        # A lost laptop's colleagues all do this. Each in an order of its own, they share the work.
        due = sorted(self.due(), key=lambda patient: hash_bytes(self._node.key + patient))
        count = sum([await self.turn(patient) for patient in due])
        await self._pass_secrets_on()
        return count

    async def _pass_secrets_on(self) -> None:
        node = self._node
        async for patient in node.desk.paced(patients_with_secrets(node.state()), 4):
            with suppress(P2pmedError):  # locked, or a full disk: another time
                if drafts := self.secrets.further_drafts(patient):
                    await self._write(drafts)

    async def keep(self, *, pause_s: float = PAUSE_S) -> None:
        """Whenever news came, turn what is due; runs until the node closes."""
        async for _ in self.upkeep.turns(pause_s):
            # After a theft the keys must change before anybody writes, so unlocking starts it.
            async for _ in self._node.desk.changes.rounds(pause_s):
                if self._node.sessions.unlocked or not lost_keys(self._node.state()):
                    break
            await self.run()
            if self._left:
                self.upkeep.stir()  # ours to turn if whose it is leaves, too
