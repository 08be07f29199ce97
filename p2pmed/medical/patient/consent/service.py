"""``node.consent``: grant, request, delegate and revoke access to a patient's records.

Rule of this file: each reader's keys follow each reader's scope. A new epoch is wrapped to those
who stay, category by category. The scopes are told under the patient's consent key, so whoever ends
a grant must hold that: the patient, the clinic that registered, a delegate.

``node.consent``. A card makes it the patient's own word, or a guardian's.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Annotated, Any, Final

import msgspec

from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.functions.answers import Written
from p2pmed.functions.argument_types import CardHolder, UncheckedCard
from p2pmed.functions.function import Says, act, counts_as_operation
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, FRONT_DESK_ROLES
from p2pmed.functions.wide_parameters import OneOrMore, TextOrDate
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.argument_types import Card, CategoryName, DeviceKey, Patient, ReaderKey
from p2pmed.medical.patient.audit import ReadsOf, reads, rights_changed
from p2pmed.medical.patient.consent.answers import (
    Delegated,
    OpenedCategory,
    PharmacyAccess,
    PolicyNow,
    ReaderRow,
    ReadersOf,
    RenewedKey,
    UnsharedKeys,
)
from p2pmed.medical.patient.consent.argument_types import (
    AnyCategory,
    ConfidentialText,
    GrantId,
    Passphrase,
    RequestId,
    Ticked,
    Why,
)
from p2pmed.medical.patient.consent.clinic_decline import Declining
from p2pmed.medical.patient.consent.earlier.pharmacy_keys import PharmacyKeys
from p2pmed.medical.patient.consent.earlier.restricted_keys import RestrictedKeys
from p2pmed.medical.patient.consent.earlier.rights import (
    EarlierRights,
    earlier_lines,
    earlier_rights,
)
from p2pmed.medical.patient.consent.facility import Facility
from p2pmed.medical.patient.consent.formatters import (
    ENDINGS,
    pharmacy_lines,
    policy,
    renewed,
    shared_lines,
    unshared_lines,
)
from p2pmed.medical.patient.consent.formatters import readers as reader_lines
from p2pmed.medical.patient.consent.forms import (
    GrantedCategories,
    GrantEnd,
    chosen_categories,
    chosen_end,
    note_linked,
    within_request,
)
from p2pmed.medical.patient.consent.key_rotation import KeyRotator
from p2pmed.medical.patient.consent.own_place import OwnPlace
from p2pmed.medical.patient.consent.passphrases import Passphrases
from p2pmed.medical.patient.consent.reader_list import request_row, who_reads
from p2pmed.medical.patient.consent.reader_removal import end_accesses, kept_key
from p2pmed.medical.patient.consent.readers import Reader, Readers
from p2pmed.medical.patient.consent.requests import Requests
from p2pmed.medical.patient.consent.resealed_records import Resealing
from p2pmed.medical.record.access import lookups, visitor_records
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.ended_access import ended_for_good
from p2pmed.medical.record.access.exposed_keys import exposed_keys
from p2pmed.medical.record.access.link_grants import outlived
from p2pmed.medical.record.access.parties import emergency_key, newest_key
from p2pmed.medical.record.access.passed_results import card_results, key_note_drafts
from p2pmed.medical.record.access.patient_keys import UnlockedKeys, opened_by_card
from p2pmed.medical.record.access.rights import STAFF_CHANGED
from p2pmed.medical.record.access.visitor_records import ShownCard
from p2pmed.medical.record.cards import card_row
from p2pmed.medical.record.consent import (
    EPOCH_PURPOSE,
    AccessGrant,
    AccessRevoke,
    AccessRotate,
    Grant,
    Purpose,
    current_epoch,
    is_outdated,
    patient_grants,
)
from p2pmed.medical.record.consent import active_grants as grants_in_force
from p2pmed.medical.record.delegation import DELEGATION_PURPOSE, AccessDelegate, period_under
from p2pmed.medical.record.facilities import facility_keys, facility_of_key
from p2pmed.medical.record.grant_sources import ending_with, within
from p2pmed.medical.record.key_authority import is_grantee, is_managing, own_grants
from p2pmed.medical.record.keys.category_locks import Lock
from p2pmed.medical.record.keys.keyring import EVERY_CATEGORY, Category, KeyRing, WrappedKeys
from p2pmed.medical.record.keys.lost_keys import lost_keys, refuse_dead
from p2pmed.medical.record.links import Link, linked_pseudonyms
from p2pmed.medical.record.patients import patient_keys, patient_row
from p2pmed.medical.record.policy import ORDINARY, Audience
from p2pmed.medical.record.proofs import signed_message
from p2pmed.medical.record.referrals import results_of
from p2pmed.medical.record.scopes import reader_note_key, seal_reader_note
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import acts_as_device
from p2pmed.request import PAGE, current_request
from p2pmed.sentences import say

if TYPE_CHECKING:
    from collections.abc import Iterable

    from p2pmed.medical.patient.consent.context import ConsentContext
    from p2pmed.medical.record.keys.key_custody import PatientSecrets


ALL: Final = tuple(Category)


class Consent:
    """``node.consent``: grant and revoke access to a patient's record."""

    def __init__(self, node: ConsentContext) -> None:
        self._node = node
        self._readers = Readers(node.desk, node.opener.ring)
        self.facility = Facility(node)
        """This facility's shared key and its policy."""
        self.requests = Requests(node)
        """Leave that was asked for."""
        self.declining = Declining(node)
        """A patient's no to the whole clinic."""
        self.resealing = Resealing(node)
        self.own_place = OwnPlace(node)
        """Grants that this place's own devices lack."""
        self.restricted_keys = RestrictedKeys(node)
        """Restricted categories that this device has, and its facility lacks."""
        self.pharmacy_keys = PharmacyKeys(node)
        """The clinic's keys that a pharmacy of the same place holds."""
        self.turning = KeyRotator(node)
        """Late records, sealed again."""
        self.passphrases = Passphrases(node)
        """The patient's own, on any category."""

    # --- asking -----------------------------------------------------------------------------

    def readers(
        self, patient: bytes, category: Category | None = None, *, at_ms: int | None = None
    ) -> list[Reader]:
        """Who can read now (or at ``at_ms``), and under which grant.

        With ``category``, only those who can read it, and those for whom this device cannot tell.
        Raises ``NotFound`` for an unknown patient.
        """
        if not (found := self._readers.at(patient, category, at_ms)):
            self._node.desk.refuse_unknown(patient)
        return found

    def known_readers(self, patient: bytes) -> list[Reader]:
        """Internal: as ``readers``, but empty for a patient of whom nothing has arrived yet."""
        return self._readers.at(patient, None, None)

    # --- what a registration hands out ------------------------------------------------------

    def own_key(self) -> bytes:
        """The X25519 key of this facility, or of this device where it has none."""
        return lookups.own_key(self._node)

    def first_scopes(self, named: Iterable[bytes]) -> dict[bytes, tuple[Category, ...]]:
        """Which categories of a new patient's record each reader gets by default, by the reader's
        key.
        """
        refuse_dead(self._node.state(), named := tuple(map(self._box_key, named)))
        policy, dead = self.facility.policy(), lost_keys(self._node.state()).dead
        device, facility = self._node.keys.box_public, self.own_key()
        audiences = [(device, Audience.DEVICE), *((key, Audience.READERS) for key in named)]
        if public_key_id(facility) not in dead:
            audiences.append((facility, Audience.FACILITY))
        emergency = emergency_key(self._node.desk, self._node.key)
        if emergency is not None:
            audiences.append((emergency, Audience.EMERGENCY))
        pairs = {(key, e) for key, audience in audiences for e in ALL if audience in policy[e]}
        scopes = {key: tuple(e for e in ALL if (key, e) in pairs) for key, _ in audiences}
        return {key: scope for key, scope in scopes.items() if scope}

    # --- giving -----------------------------------------------------------------------------

    @counts_as_operation("share")
    async def grant(
        self,
        patient: bytes,
        reader: bytes,
        *,
        categories: Iterable[Category] | None = None,
        purpose: Purpose = Purpose.TREATMENT,
        since_ms: int = 0,
        until_ms: int | None = None,
        since_epoch: int = 0,
        by: UnlockedKeys | None = None,
        answers: bytes = b"",
    ) -> Receipt:
        """Give another device or person access to a patient's record.

        ``reader`` is that reader's public encryption key, such as a node's ``box_key``, and
        ``categories`` are the parts of the record that it may read.

        By default it gives those that are not restricted, for a year; ``until_ms=0`` has no end.
        ``by`` holds the unlocked keys of the patient or a delegate, whose signature the grant then
        carries; without it, this device alone vouches for it. ``since_epoch`` leaves older records
        closed. ``answers`` is the request that it answers. Raises ``Denied`` if no such key is
        here, or if staff whose role reads no records give a restricted category without a card.

        The grant ends with the card, or with the grants, by which this device gives it, and its
        period is cut to theirs. That of the patient's own clinic stands by itself.
        """
        categories, reader = chosen_categories(categories), self._box_key(reader)
        has_card = by is not None and by.patient == patient
        if not (has_card or self._node.desk.reads_records()):
            self._must_be_ordinary(categories)
        draft = self.grant_draft(
            patient,
            reader,
            categories=categories,
            purpose=purpose,
            period=(since_ms, chosen_end(self._node.desk, until_ms)),
            since_epoch=since_epoch,
            by=by,
            answers=answers,
        )
        note_linked(self._node.desk, patient, reader)
        receipt = (await self._node.submit_drafts([draft]))[-1]
        # After a loss or a put-out, only her card may be able to change her keys.
        if by is not None and exposed_keys(self._node.desk).has_newest_keys(patient):
            await self.turning.turn(patient)
        return receipt

    def _box_key(self, reader: bytes) -> bytes:
        """A device's signing key stands for its encryption key: both are 32 bytes to a program."""
        device = member(self._node.state(), reader)
        return device.box_key if device else reader

    def grant_draft(
        self,
        patient: bytes,
        reader: bytes,
        *,
        categories: Iterable[Category],
        purpose: Purpose = Purpose.TREATMENT,
        period: tuple[int, int] = (0, 0),
        since_epoch: int = 0,
        by: UnlockedKeys | None = None,
        answers: bytes = b"",
    ) -> Draft:
        """The draft of a grant, to be submitted with others."""
        refuse_dead(self._node.state(), [reader])
        whole = self._node.opener.ring(patient)
        ring = whole.only(categories, since_epoch=since_epoch)
        wrapped = ring.wrap(reader, network=self._node.network, purpose=purpose.value)
        under = by.under if by else b""
        since, until = period_under(self._node.state(), patient, under, period)
        sources = [] if by else self.sources(patient, {key.category for key in ring})
        since, until = within((since, until), [each.row for each in sources])
        body = AccessGrant(
            grantee_key=reader,
            purpose=purpose.value,
            epoch=ring.epoch,
            since=since,
            until=until,
            wrapped=wrapped.wrapped,
            told=self._seal_categories(whole, reader, ring),
            under=under,
            proof=b"",
        )
        if by is not None:
            body = _signed(body, "grant", by, self._node.network)
        if by:
            status = self._signed_with(by)
        elif sources:
            status = (*(each.row.entry for each in sources), *lookups.facility_refs(self._node))
        else:
            status = self.standing(patient)
        refs = self.refs(patient, body.under, answers, *status)
        return Draft(body=body, subject=patient, refs=refs)

    def sources(self, patient: bytes, wanted: set[Category]) -> list[Grant]:
        """The longest-lasting own grants that give ``wanted``; none if managing ones give it."""
        opener, state, found = self._node.opener, self._node.state(), []
        me = member(state, self._node.key)
        own = [each for each in opener.grants(patient) if me and is_grantee(state, me, each.row)]
        managing = [each for each in own if is_managing(state, patient, each.row)]
        others = [each for each in own if each not in managing]
        others.sort(key=lambda each: (bool(each.row.until), -each.row.until))
        for grant in (*managing, *others) if others else ():
            if given := wanted & opener.categories_of(patient, grant):
                wanted = wanted - given
                found.append(grant)
        return found if any(each in others for each in found) else []

    def _signed_with(self, by: UnlockedKeys) -> tuple[bytes, ...]:
        """The transactions that made the patient's key and the card that opened it."""
        card = card_row(self._node.state(), by.card) if by.card else None
        return (by.custody, card.entry) if card else (by.custody,)

    @counts_as_operation("make_guardian")
    async def delegate(
        self,
        patient: bytes,
        delegate_key: bytes,
        sign_key: bytes,
        *,
        by: UnlockedKeys,
        categories: Iterable[Category] | None = None,
        since_ms: int = 0,
        until_ms: int | None = None,
        depth: int = 0,
    ) -> Receipt:
        """Let somebody read, and grant in the patient's name: the guardian of a child.

        ``delegate_key`` (X25519) and ``sign_key`` (Ed25519) are the guardian's, as on the
        guardian's own card. ``by`` holds the unlocked keys of the patient, or of a delegate who may
        delegate further. The defaults are those of ``grant``.
        """
        whole = self._node.opener.ring(patient)
        usual = (*ORDINARY, Category.CONSENT)
        ring = whole.only(usual if categories is None else chosen_categories(categories))
        wrapped = ring.wrap(delegate_key, network=self._node.network, purpose=DELEGATION_PURPOSE)
        body = AccessDelegate(
            grantee_key=delegate_key,
            sign_key=sign_key,
            epoch=ring.epoch,
            since=since_ms,
            until=chosen_end(self._node.desk, until_ms),
            depth=depth,
            under=by.under,
            wrapped=wrapped.wrapped,
            told=self._seal_categories(whole, delegate_key, ring),
            proof=b"",
        )
        body = _signed(body, "delegate", by, self._node.network)
        refs = self.refs(patient, by.under, *self._signed_with(by))
        draft = Draft(body=body, subject=patient, refs=refs)
        return (await self._node.submit_drafts([draft]))[-1]

    def _seal_categories(self, whole: KeyRing, reader: bytes, given: KeyRing) -> bytes:
        """Seal which categories were given, so that a manager can renew the reader's keys."""
        if (key := reader_note_key(whole, given)) is None:
            return b""
        return seal_reader_note(
            {reader: dict.fromkeys(key.category.value for key in given)},
            key=key,
            network=self._node.network,
            patient=whole.patient,
            entropy=self._node.desk.entropy,
        )

    # --- ending -----------------------------------------------------------------------------

    @counts_as_operation("withdraw")
    async def revoke(self, patient: bytes, grant: bytes) -> Receipt:
        """End a grant, and give new keys to the patient and all other readers.

        A device that does not manage the patient's consent can end only grants that it received or
        gave, and rotates no keys. Raises ``NotFound`` if no such grant is valid,
        ``Denied`` if it is another's.
        """
        state = self._node.state()
        found = next((g for g in patient_grants(state, patient) if g.id == grant), None)
        if found is None or found.row.revoked or patient_row(state, patient) is None:
            self._node.desk.refuse_unknown(patient)
            raise NotFound("that access does not exist, or has ended", hint="see `patient readers`")
        self._must_not_be_put_out(patient, found)
        wraps: tuple[WrappedKeys, ...]
        try:
            epoch, wraps = self.new_epoch(patient, ended=frozenset({grant}), above=found.row.epoch)
        except Denied, NotFound:
            own = found.row.grantee in self._node.opener.secrets()
            if not own and not acts_as_device(state, self._node.key, found.row.author):
                raise
            epoch, wraps = found.row.epoch + 1, ()
        body = AccessRevoke(grant=grant, epoch=epoch, wraps=wraps, proof=b"")
        body = self.by_patient(body, "revoke", patient)
        refs = lookups.ending_refs(self._node, patient, found.row.entry, *self.standing(patient))
        return (await self._node.submit_drafts([Draft(body=body, subject=patient, refs=refs)]))[-1]

    async def end_undone_links(self, links: Iterable[Link]) -> None:
        """Internal: revoke the grants that undone links made, as far as this device may."""
        for patient, grant in list(outlived(self._node.desk, links)):
            with contextlib.suppress(Denied, NotFound):  # its giver does, on hearing of the unlink
                await self.revoke(patient, grant.id)
                await self._node.catch_up()

    def _must_not_be_put_out(self, patient: bytes, grant: Grant) -> None:
        """A laptop still manages the patients whom it registered, but not against its clinic."""
        clinic = clinic_of(self._node.desk)
        is_clinics = facility_of_key(self._node.state(), grant.row.grantee) == clinic.place
        if (
            is_clinics
            and clinic.is_apart
            and clinic.held_key()
            and not self._node.opener.hand(patient)
        ):
            raise Denied(
                "this computer is not one of the clinic's computers",
                hint="do this on one of the clinic's computers",
            )

    async def rotate(self, patient: bytes, *, reason: str = "rotation") -> Receipt:
        """Give new keys to everybody who may read, such as after staff left or an emergency."""
        return (await self._node.submit_drafts([self.rotation(patient, reason=reason)]))[-1]

    def rotation(
        self,
        patient: bytes,
        *,
        reason: str,
        locks: Mapping[Category, Lock] | None = None,
        renewed: PatientSecrets | None = None,
        lost: Iterable[bytes] = (),
    ) -> Draft:
        """The draft of a key rotation, to be submitted with other drafts.

        ``locks`` replace the current passphrase locks; ``renewed`` are the patient's new secrets,
        if their rekey is submitted just before, and ``lost`` the cards that are revoked with it.
        """
        patient_key = renewed.patient_key if renewed else b""
        epoch, wraps = self.new_epoch(
            patient, ended=frozenset(lost), locks=locks, patient_key=patient_key
        )
        body = AccessRotate(reason=reason, epoch=epoch, wraps=wraps, proof=b"")
        body = self.by_patient(body, "rotate", patient, renewed)
        return Draft(body=body, subject=patient, refs=self.refs(patient, *self.standing(patient)))

    def new_epoch(
        self,
        patient: bytes,
        *,
        ended: frozenset[bytes] = frozenset(),
        locks: Mapping[Category, Lock] | None = None,
        patient_key: bytes = b"",
        above: int = 0,
    ) -> tuple[int, tuple[WrappedKeys, ...]]:
        """Make new keys for every category, encrypted to each reader whose grant is not in
        ``ended``.

        The epoch is newer than all that are known here, and than ``above``.
        """
        state = self._node.state()
        ring = self._node.opener.ring(patient)
        self._must_manage(ring)
        epoch = max(current_epoch(state, patient), ring.epoch, above) + 1
        fresh = KeyRing.generate(
            patient,
            self._node.desk.entropy,
            epoch=epoch,
            locks=ring.locks if locks is None else locks,
            keeper=self._node.sessions._vault,
        )
        now = self._node.opener.now_ms()
        ended |= ending_with(state, patient, set(ended))
        ended |= {each.id for each in ended_for_good(self._node.desk, patient)}
        current = [
            each
            for each in grants_in_force(state, patient, inherited=self._node.opener.inherited)
            if each.id not in ended and not 0 < each.row.until <= now
        ]
        wanted, lost = dict[bytes, set[Category]](), lost_keys(state)
        for key, scope in self._readers.scopes(patient, current).values():
            if public_key_id(reader := newest_key(self._node.desk, key)) in lost.dead:
                is_inherited = public_key_id(key) in self._node.opener.secrets()
                heir = lost.succeeded.get(public_key_id(key), b"")
                reader = self._node.keys.box_public if is_inherited else heir
            if reader and not is_outdated(state, public_key_id(reader), lost):
                wanted.setdefault(reader, set()).update(scope)
        return epoch, self._epoch_wraps(ring, fresh, wanted, patient_key)

    def _epoch_wraps(
        self, ring: KeyRing, fresh: KeyRing, wanted: dict[bytes, set[Category]], patient_key: bytes
    ) -> tuple[WrappedKeys, ...]:
        """The ``fresh`` keys for each reader and the patient, and for no key that is exposed."""
        exposed, network = exposed_keys(self._node.desk), self._node.network
        rings = {key: fresh.only(scope) for key, scope in exposed.without_left(wanted).items()}
        if hers := patient_key or exposed.patient_key(ring.patient):
            rings[hers] = ring.joined(fresh) if exposed.has_missed_keys(ring.patient) else fresh
        return tuple(
            rings[e].wrap(e, network=network, purpose=EPOCH_PURPOSE) for e in sorted(rings)
        )

    def _must_manage(self, ring: KeyRing) -> None:
        with contextlib.suppress(Denied, NotFound):
            ring.current(Category.CONSENT)
            return
        raise Denied(
            "this computer is not allowed to give others access to this patient's record",
            hint="ask the clinic that registered the patient, or use the patient's card",
        )

    def by_patient(
        self, body: Any, purpose: str, patient: bytes, renewed: PatientSecrets | None = None
    ) -> Any:
        """Internal: ``body`` under the patient's signature, if her current card is here."""
        held = renewed or self._node.opener.hand(patient)
        secrets = held or getattr(self.own_place.hand(patient), "secrets", None)
        keys = patient_keys(self._node.state(), patient)
        if secrets is None or (renewed is None and secrets.sign_key != keys[-1].sign_key):
            return body
        message = signed_message(purpose, self._node.network, patient, body.words)
        return msgspec.structs.replace(body, proof=secrets.sign(message))

    def standing(self, patient: bytes) -> tuple[bytes, ...]:
        """The ids of the grant, and facility key, by which this device manages a patient's consent.

        A new consent transaction refers to them, so that it is ordered after them.
        """
        state = self._node.state()
        me = member(state, self._node.key)
        if me is None:
            return ()
        rows = [row for row in own_grants(state, patient, me) if not row.revoked]
        rows.sort(key=lambda row: (not is_managing(state, patient, row), row.entry))
        places = facility_keys(state, me.place) if me.place else []
        shared = [
            each.entry for each in places if rows and public_key_id(each.public) == rows[0].grantee
        ]
        newest = lookups.facility_refs(self._node) if shared else ()
        return tuple(dict.fromkeys((*(row.entry for row in rows[:1]), *shared, *newest)))

    # --- what is shared ---------------------------------------------------------------------

    def refs(self, patient: bytes, *others: bytes) -> tuple[bytes, ...]:
        """The ids that a new transaction about a patient must refer to, in order, each once."""
        return lookups.refs(self._node, patient, *others)

    @act(
        FRONT_DESK_ROLES,
        name="grant",
        example='3f2a "County hospital" --category laboratory',
        wrote="grant",
        partly=True,
        reads_to="decide",
    )
    async def share(
        self,
        patient: Patient,
        reader: ReaderKey | None = None,
        *,
        categories: GrantedCategories = None,
        purpose: Why = Purpose.TREATMENT,
        until_ms: GrantEnd = None,
        request: RequestId = b"",
        card: Card | None = None,
    ) -> Receipt:
        """Let another computer or facility read a patient's record.

        By default it gives the categories that are not restricted, for a year. With ``request`` it
        gives what that asks for, or the part of it that is named. Staff whose role reads no
        records need the patient's card for a restricted category.
        """
        is_ordinary_only = card is None and not self._node.desk.reads_records()
        with opened_by_card(self._node, patient, card) as unlocked_keys:
            if request:
                requested = self.requests.named(patient, request)
                reader, purpose = requested.requester_key, Purpose(requested.purpose)
                if is_ordinary_only and categories is None:
                    categories = [e for e in requested.categories or () if e in ORDINARY] or None
                categories, until_ms = within_request(categories, until_ms, requested)
            if reader is None:
                raise Invalid(
                    "who should get access?", hint="name a computer, or a facility as place:PLACE"
                )
            return await self.grant(
                patient,
                reader,
                categories=categories,
                purpose=purpose,
                until_ms=until_ms,
                by=unlocked_keys,
                answers=request,
            )

    def _must_be_ordinary(self, chosen: Iterable[Category]) -> None:
        if not set(chosen).issubset(ORDINARY):
            self._node.sessions._device_staff.note("refused", "patient.grant")
            raise Denied(
                "a confidential category needs the patient's card, a nurse or a doctor",
                code="staff-role",
            )

    @act(
        FRONT_DESK_ROLES,
        example="3f2a --card card.txt --category hiv_sti",
        wrote="grant",
        does="Open",
        partly=True,
        reads_to="decide",
    )
    async def treat(
        self,
        patient: CardHolder,
        *,
        card: Annotated[ShownCard, Says(help="the patient's or a guardian's card, as scanned")],
        categories: Ticked = (),
    ) -> Receipt:
        """Give this facility one day's access, with the patient's or a guardian's card.

        Of the sensitive categories, only those that are named are opened. If a visitor's card
        cannot be checked yet, her visit begins without her record, and joins it when that comes.
        """
        if isinstance(card, UncheckedCard):
            return await self._node.hooks.begin_visit(patient, card, tuple(categories))
        if card.patient == visitor_records.card_holder(self._node, patient):
            patient = card.patient
        return await self.open_for_a_day(patient, card, categories, self._node.opener.now_ms())

    async def open_for_a_day(
        self, patient: bytes, card: UnlockedKeys, categories: Iterable[Category], shown_ms: int
    ) -> Receipt:
        """Internal: the grants of ``treat``, which end a day after the card was shown.

        Linked registrations that the card speaks for, such as visits elsewhere, are opened too.
        """
        chosen = {*ORDINARY, *categories}
        receipt = await self._grant_a_day(patient, card, chosen, shown_ms)
        for other in linked_pseudonyms(self._node.state(), patient):
            is_open = self._node.opener.grants(other) and not self.open_until(other)
            if other != patient and not is_open:
                with contextlib.suppress(Invalid, Denied, NotFound):  # it has a card of its own
                    await self._grant_a_day(other, card, chosen, shown_ms)
        await visitor_records.refresh(self._node, patient)  # her open keys name her prescriptions
        for each in linked_pseudonyms(self._node.state(), patient):
            await self._open_results(each, card, chosen)
        return receipt

    async def _open_results(
        self, patient: bytes, card: UnlockedKeys, chosen: set[Category]
    ) -> None:
        """Let the day's grant open what hospitals wrote under her referrals, in its categories."""
        node, drafts = self._node, list[Draft]()
        if not results_of(node.state(), patient):
            return
        # A linked registration may have a card of its own.
        with contextlib.suppress(Invalid, Denied, NotFound), opened_by_card(node, patient, card):
            found = await card_results(node, patient, chosen)
            for category, results in found.items():
                drafts += key_note_drafts(node, patient, category, results)
        if drafts:
            await node.submit_drafts(drafts)

    async def _grant_a_day(
        self, patient: bytes, card: UnlockedKeys, chosen: set[Category], shown_ms: int
    ) -> Receipt:
        with opened_by_card(self._node, patient, card) as unlocked_keys:
            return await self.grant(
                patient,
                self.own_key(),
                categories=[each for each in EVERY_CATEGORY if each in chosen],
                since_ms=shown_ms,
                until_ms=shown_ms + DAY_MS,
                by=unlocked_keys,
            )

    def open_until(self, patient: bytes) -> int:
        """When this device's last grant for a patient ends; 0 if one has no end, or it has none."""
        ends = [each.row.until for each in self._node.opener.grants(patient)]
        return max(ends, default=0) if all(ends) else 0

    @act(FRONT_DESK_ROLES, name="revoke", example="3f2a 77c0", reads_to="decide", warns=ENDINGS)
    async def withdraw(
        self,
        patient: Patient,
        grant: GrantId = b"",
        *,
        reader: Annotated[
            str,
            Says(
                seen_by="here",
                help="or the name of a person or facility, to end all their access",
                limit=256,
            ),
        ] = "",
        own: Annotated[
            bool,
            Says(
                help="end this clinic's own access: none of its computers can then read the record"
            ),
        ] = False,
        no_recall_calls: Annotated[
            bool,
            Says(
                help=(
                    "when ending this clinic's own access (--own): also delete "
                    "the name and telephone kept for recalls"
                )
            ),
        ] = False,
        card: Card | None = None,
    ) -> Receipt:
        """Withdraw a patient's consent: end somebody's access to her record.

        ``grant`` is any row of ``readers``. A grant's reader can no longer open any record. A
        referral's receiver keeps what was sent and can still answer, but gets no new value. With
        ``own``, and one of this clinic's grants or none, it ends the access of all the clinic's
        computers, to prescriptions, letters and linked registrations too; only ``allow`` or her
        card restores that. The clinic keeps name and telephone for recalls and late answers only,
        unless she declines that.
        """
        if own and (not grant or self._is_clinics(patient, grant)):
            with opened_by_card(self._node, patient, card):
                return await self.declining.decline(patient, keeps_contact=not no_recall_calls)
        with opened_by_card(self._node, patient, card or kept_key(self._node, patient)):
            return await end_accesses(self._node, patient, grant, reader)

    @act(FRONT_DESK_ROLES, example="3f2a --until 0", wrote="grant", does="Save", reads_to="decide")
    async def allow(
        self,
        patient: Patient | None = None,
        *,
        name: Annotated[
            str,
            Says(
                seen_by="here", help="the patient's name, if you do not have her number", limit=200
            ),
        ] = "",
        birth_date: Annotated[
            TextOrDate | None,
            Says(
                seen_by="here",
                metavar="YYYY-MM-DD",
                help="needed with the patient's name",
                limit=32,
            ),
        ] = None,
        categories: GrantedCategories = None,
        until_ms: GrantEnd = None,
        card: Card | None = None,
    ) -> Receipt:
        """Record that a patient who withdrew consent lets this clinic read her record again.

        She must be present. If she has no card, her log names who recorded her word. The defaults
        are those of a grant.
        """
        born = self.declining.birth_date(birth_date)
        patient = self.declining.returning(patient or (card.patient if card else None), name, born)
        if card is None and not self._node.desk.reads_records():
            self._must_be_ordinary(chosen_categories(categories))
        with opened_by_card(
            self._node, patient, card or self.declining.key_without_card(patient)
        ) as unlocked_keys:
            key = self.own_key()
            return await self.grant(
                patient, key, categories=categories, until_ms=until_ms, by=unlocked_keys
            )

    def _is_clinics(self, patient: bytes, grant: bytes) -> bool:
        """Whether a grant is to one of this clinic's keys, or to one that this device holds."""
        keys = clinic_of(self._node.desk).key_ids().union(self._node.opener.secrets())
        return any(
            e.id == grant and e.row.grantee in keys
            for e in patient_grants(self._node.state(), patient)
        )

    @act(ALL_STAFF, name="readers", example="3f2a", reads=True, words=reader_lines)
    def overview(
        self,
        patient: Patient,
        *,
        category: Annotated[
            CategoryName | None, Says(help="show only those who can read this category")
        ] = None,
        card: Card | None = None,
    ) -> ReadersOf:
        """Show who may read a patient's record and why, and who has asked for access."""
        with opened_by_card(self._node, patient, card):
            found = who_reads(self._node, patient, category)
            requested = [each for each in self.requests.of(patient) if not each.answered]
        requests = tuple(request_row(self._node, each) for each in requested)
        return ReadersOf(patient=patient, readers=found, requests=requests)

    def readers_of(self, patient: bytes, category: Category, record: bytes) -> Iterable[ReaderRow]:
        """Internal: as ``overview``, with those to whom the entry ``record`` was sent."""
        return who_reads(self._node, patient, category, record)

    @act(FRONT_DESK_ROLES, name="delegate", example="--card child.txt --guardian-card mother.txt")
    async def make_guardian(
        self,
        *,
        card: Card | None = None,
        guardian_card: Annotated[Card, Says(help="scan the guardian’s card")],
        categories: GrantedCategories = None,
        until_ms: GrantEnd = None,
        may_hand_on: Annotated[
            bool, Says(help="the guardian may appoint another guardian")
        ] = False,
    ) -> Delegated:
        """Appoint a guardian; both cards are needed.

        By default the guardian reads the categories that are not restricted, for a year.
        """
        if card is None:
            raise Invalid("the patient's card is needed", hint="scan the card (--card)")
        guardian: UnlockedKeys = guardian_card
        with opened_by_card(self._node, card.patient, card):
            receipt = await self.delegate(
                card.patient,
                guardian.secrets.patient_key,
                guardian.secrets.sign_key,
                by=card,
                categories=(*chosen_categories(categories), Category.CONSENT),
                until_ms=until_ms,
                depth=int(may_hand_on),
            )
        return Delegated(receipt=receipt, patient=card.patient)

    @act(ALL_STAFF, name="reads", example="3f2a", reads=True, words=reads)
    async def read_by(self, patient: Patient) -> ReadsOf:
        """Show who has read a patient's record.

        The categories are named only where the patient's own key is here.
        """
        audit = self._node.audit
        read = audit.told(await audit.all_of(patient)).reads
        return ReadsOf(read, audit.cards_made(patient), await rights_changed(self._node, patient))

    @act(ADMIN_ROLES, name="earlier", words=earlier_lines, does="")
    async def earlier(self) -> EarlierRights:
        """Count this computer's older access permissions, cards and keys that are less secure.

        The manual's *Upgrading* says where they come from.
        """
        return await earlier_rights(self._node)

    @act(
        FRONT_DESK_ROLES,
        name="request",
        example="3f2a --category laboratory --words 'for the operation'",
        wrote="request",
        reads_to="decide",
    )
    async def ask(
        self,
        patient: Patient,
        *,
        categories: GrantedCategories = None,
        purpose: Why = Purpose.TREATMENT,
        until_ms: GrantEnd = None,
        words: ConfidentialText = "",
    ) -> Receipt:
        """Request permission to read a patient's record."""
        wanted, until_ms = chosen_categories(categories), chosen_end(self._node.desk, until_ms)
        return await self.requests.ask(
            patient, wanted, purpose=purpose, until_ms=until_ms, words=words
        )

    @act(
        ADMIN_ROLES,
        name="policy",
        example="--category surgery --to device --to facility",
        words=policy,
        does="Show or save",
        turn=TurnMode.NONE,
    )
    async def hand_out(
        self,
        *,
        category: Annotated[AnyCategory | None, Says(help="the setting to change")] = None,
        audiences: Annotated[
            OneOrMore[Audience],
            Says(option="to", metavar="WHOM", help="who gets access"),
        ] = (),
    ) -> PolicyNow:
        """See or change who may read a new patient's record."""
        if category is not None:
            await self.facility.set_policy({**self.facility.policy(), category: audiences})
            await self._node.catch_up()
        elif audiences:
            raise Invalid(
                "which category?",
                hint="choose the category (--category) and who may read it (--to)",
            )
        found = self.facility.policy()
        return PolicyNow({each: tuple(found[each]) for each in Category})

    @act(
        ADMIN_ROLES,
        name="facility",
        example="--device 'Ward 1' --device 'Ward 2'",
        words=renewed,
        turn=TurnMode.NONE,
    )
    async def renew(
        self,
        *,
        devices: Annotated[
            OneOrMore[DeviceKey],
            Says(
                help="only these computers; leave empty for all of the clinic's computers", items=32
            ),
        ] = (),
    ) -> RenewedKey:
        """Replace the key that this facility's computers share to open records.

        Without ``devices``, a call or command also admits the laptops that a person enrolled for
        this place, unless they were refused or put out; the page adds nobody. A device that is
        only a pharmacy gets a clinic's key only if ``devices`` names it.
        """
        opened = current_request().opened
        if not devices and opened and opened.way is PAGE:
            return await self.spread(await self.facility.renew())
        return await self.spread(await self.facility.publish(devices or None))

    async def spread(self, receipt: Receipt) -> RenewedKey:
        """Internal: give search and patients new keys, after the facility's key was renewed."""
        note_saved_so_far(
            say("the facility's new key"), say("renew the key again, for the remaining patients")
        )
        await self._node.catch_up()
        await self._node.search._keys.follow_facility()
        given = await self.own_place.run()
        await self._node.catch_up()
        due, left = self.facility.due(), []
        for patient in due:
            try:
                await self.rotate(patient, reason=STAFF_CHANGED)
            except (
                Denied,
                NotFound,
            ):  # another device manages this one; the rest must not wait for it
                left.append(patient)
        return RenewedKey(
            receipt=receipt,
            place=self.facility.place,
            patients=len(due) - len(left) + given,
            not_renewed=tuple(left),
            devices=tuple(map(self._node.desk.describe, self.facility.staff())),
            waits=clinic_of(self._node.desk).is_apart,
        )

    @act(ADMIN_ROLES, name="pharmacy", does="Save", words=pharmacy_lines, turn=TurnMode.NONE)
    async def separate_pharmacy(
        self,
        *,
        keep: Annotated[
            bool, Says(help="the pharmacy is part of the clinic, and keeps its access")
        ] = False,
    ) -> PharmacyAccess:
        """End a pharmacy's access to this clinic's records, if it was never meant to have it."""
        found = tuple(map(self._node.desk.describe, await self.pharmacy_keys.unnamed()))
        await (self.pharmacy_keys.keep() if keep else self.pharmacy_keys.end())
        return PharmacyAccess(pharmacies=found, kept=keep)

    @act(ADMIN_ROLES, name="unshared", words=unshared_lines)
    async def unshared(self) -> UnsharedKeys:
        """Count patients whose confidential entries our other computers cannot read."""
        return await self.restricted_keys.preview()

    @act(
        ADMIN_ROLES,
        name="share",
        confirm="unshared",
        does="Save",
        words=shared_lines,
        turn=TurnMode.NONE,
    )
    async def share_restricted(self) -> UnsharedKeys:
        """Let all of this clinic's computers read and write its patients' confidential entries.

        Run it on each computer that has registered patients. Categories that the facility's
        policy keeps from them stay as they are.
        """
        return await self.restricted_keys.share()

    @act(FRONT_DESK_ROLES, name="passphrase", example="3f2a --category mental_health")
    async def lock(
        self,
        patient: Patient,
        *,
        category: Annotated[AnyCategory, Says(help="the part of the record to lock or open")],
        words: Passphrase,
        open: Annotated[
            bool,
            Says(
                help="unlock this part until you sign out; leave this off to lock it with "
                "the passphrase"
            ),
        ] = False,
    ) -> Written | OpenedCategory:
        """Lock or unlock a part of the record with the patient's passphrase.

        An empty passphrase removes the lock.
        """
        if open:
            await self.passphrases.open(patient, category, words)
            return OpenedCategory(patient=patient, open=category)
        return Written(receipt=await self.passphrases.set(patient, category, words))


def _signed(body: Any, purpose: str, by: UnlockedKeys, network: bytes) -> Any:
    """``body`` with the signature of the hand ``by``."""
    message = signed_message(purpose, network, by.patient, body.words)
    return msgspec.structs.replace(body, proof=by.secrets.sign(message))
