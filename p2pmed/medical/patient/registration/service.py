"""``node.patients``: register patients, and write and read their encrypted records.

Keys and records are decrypted in ``medical/record/access/opener.py``; ``node.consent`` changes who
may read. Nothing is written in the clear. Results hold decrypted data: never log or keep them.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Collection, Iterable, Iterator, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Annotated, Any, TypeVar, Unpack

from p2pmed.aio.threads import LONG_BYTES, in_thread_if_large
from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.answers import notes_of
from p2pmed.functions.argument_types import Resource as ResourceFile
from p2pmed.functions.argument_types import UncheckedCard
from p2pmed.functions.as_of import NOT_CHECKED
from p2pmed.functions.completeness import reasons_from
from p2pmed.functions.function import Says, act, counts_as_operation
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.program_arguments import check_names
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, CARE, FRONT_DESK_ROLES, PRESCRIBER_ROLES
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.argument_types import Card, CategoryName, Patient, PatientRecord, ReaderKey
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.stored_summary import describe_person, is_directory
from p2pmed.medical.fhir.json import canonical_json
from p2pmed.medical.fhir.resources import Resource, without_files
from p2pmed.medical.patient.importing import (
    Sure,
    add_bundle,
    check_record,
    following_up,
    if_restricted,
)
from p2pmed.medical.patient.registration import formatters
from p2pmed.medical.patient.registration.answers import (
    Added,
    Alike,
    Amended,
    Corrected,
    NewPatient,
    PatientRow,
    Registered,
)
from p2pmed.medical.patient.registration.answers import Patients as Found
from p2pmed.medical.patient.registration.argument_types import (
    ClockBehind,
    Compared,
    OpenDetails,
    PatientFile,
    Settled,
)
from p2pmed.medical.patient.registration.feed.changes import ChangeFeed
from p2pmed.medical.patient.registration.feed.events import FeedEvent
from p2pmed.medical.patient.registration.given_records import (
    Details,
    naming_arguments,
    read_correction,
    read_record,
    roles_for_record,
    subject_of,
)
from p2pmed.medical.patient.registration.given_records import new_person as new_person
from p2pmed.medical.patient.registration.order_roles import require_role_for_orders
from p2pmed.medical.patient.registration.record_follower import Followed, Follower
from p2pmed.medical.patient.registration.referred_deaths import (
    death_alone,
    record_death,
    referral_for_death,
)
from p2pmed.medical.patient.registration.secret_details import SecretDetails, moved_texts
from p2pmed.medical.patient.registration.typed_person import (
    Typed,
    correction,
    demographics,
    has_identity,
    with_identity,
)
from p2pmed.medical.patient.search import (
    AT_ONCE,
    NAMES,
    SLICE,
    PersonFound,
    listed_details,
    must_have_own_number,
    note_if_uncompared,
)
from p2pmed.medical.patient.timelines import TimelineItem
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.colleague_notes import submit_if_noted, submit_noted
from p2pmed.medical.record.access.gap_cautions import note_answers
from p2pmed.medical.record.access.open_details import open_secrets
from p2pmed.medical.record.access.own_types import own_record_fhir
from p2pmed.medical.record.access.patient_keys import Custody, opened_by_card
from p2pmed.medical.record.access.record_category import (
    by_words,
    decide_categories,
    record_sealer,
    with_chosen_category,
)
from p2pmed.medical.record.access.refiled_categories import as_refiled
from p2pmed.medical.record.access.returned_records import RESULT_RETURN_TYPE
from p2pmed.medical.record.access.visitor_records import listed_as, must_be_known
from p2pmed.medical.record.consent import Grant, Purpose, active_grants
from p2pmed.medical.record.drafts import part_drafts, record_drafts
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.keyring import Category, KeyRing
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.patients import (
    PATIENT_TABLE,
    REGISTRATION_PURPOSE,
    PatientRegister,
    patient_row,
)
from p2pmed.medical.record.person import Correction
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.record.records import OpenedBody, RecordDraft, SealBinding, first_record_version
from p2pmed.medical.record.referrals import ResultReturn
from p2pmed.medical.record.retractions import (
    amendment,
    retraction,
    sealed_ahead,
    versions_to_retract,
)
from p2pmed.medical.record.scopes import seal_reader_note
from p2pmed.medical.record.timeline import rival_amendments
from p2pmed.medical.record.typed.corrections import corrected, is_correctable
from p2pmed.medical.record.typed.fields import PatientName, check_patient
from p2pmed.medical.record.typed.record_types import is_own_value
from p2pmed.medical.record.typed.resources import Demographics
from p2pmed.request import running_call
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.functions.desk import OwnRecord
    from p2pmed.medical.patient.registration.context import RegistrationContext
    from p2pmed.medical.record.typed.resources import Clinical


T = TypeVar("T")


class Registration:
    """``node.patients``: register patients, correct their details, add and read records."""

    def __init__(self, node: RegistrationContext) -> None:
        self._node = node
        self._secret_details = SecretDetails(node)
        """Internal: keeps what names a secret out of the open details."""

    # --- writing ----------------------------------------------------------------------------

    @counts_as_operation("receive", turn=TurnMode.NONE)
    async def register(
        self,
        demographics: Demographics | bytes | None = None,
        *,
        catchment: str = "",
        readers: Iterable[bytes] = (),
        leave_open: OneOrMore[str] = (),
        another_person: bool = False,
        **details: Unpack[Details],
    ) -> NewPatient:
        """Register a patient, and return her id (a 16-byte pseudonym) and the receipt.

        - ``details``: her details as keywords, such as ``family``, ``given``, ``birth_date``,
          ``gender`` and ``phones``.
        - ``demographics``: her details as one value instead. It is a ``Demographics`` whose
          ``patient`` comes from ``new_pseudonym``, or the bytes of a FHIR Patient.
        - ``readers``: the encryption keys (``box_key``) of other devices that may read her record
          from the start.
        - ``another_person``: skips the search for duplicates. Otherwise the result's ``alike``
          lists the registered patients who may be the same person.
        - ``leave_open``: texts that stay ordinary although they mention a sensitive topic. Any
          other such detail, like the address "HIV ward", is moved into a confidential note.

        A birth date in the future is refused, unless ``clock_behind`` says that this computer's
        clock is wrong.

        Example::

            patient, receipt = await node.patients.register(family="Wang", birth_date="1985-03-12")
        """
        check_names("register()", details, [*Details.__annotations__, "another_person", "patient"])
        who: Any = demographics  # a bare None is refused below, like any other wrong type
        if demographics is None and details:
            with naming_arguments():
                who = self._typed(None, details, clock_behind=details.get("clock_behind", False))
        elif both := details.keys() & Typed.__optional_keys__:
            raise TypeError(f"register takes demographics or {min(both)!r}, not both")
        sure: Any = {name: e for name, e in details.items() if name not in Typed.__optional_keys__}
        resource = await new_person(self._node, who, sure)
        pseudonym = getattr(who, "patient", None) or self.new_pseudonym()
        alike = await self._namesakes(resource.raw, another_person=another_person)
        resource, notes = await self._secret_details.split(resource, pseudonym, leave_open)
        ring = self._new_ring(pseudonym)
        ahead = await self._sealed_person(resource, pseudonym, ring)
        drafts = self._registration(
            resource, pseudonym, catchment=catchment, readers=readers, ring=ring, ahead=ahead
        )
        noted = self._secret_details.first_notes(pseudonym, notes, ring, before=len(drafts))
        receipts = await self._node.submit_drafts([*drafts, *noted])
        registered = NewPatient((pseudonym, receipts[len(drafts) - 1]))
        registered.alike = alike
        return registered

    def new_pseudonym(self) -> bytes:
        """Generate a pseudonym (16 random bytes) for a patient who is about to be registered."""
        return self._node.desk.entropy.token(16)

    def _new_ring(self, pseudonym: bytes) -> KeyRing:
        """Generate the record keys for a patient who is about to be registered. Raises
        ``Locked``.
        """
        vault = self._node.sessions._vault
        return KeyRing.generate(pseudonym, self._node.desk.entropy, keeper=vault)

    async def _sealed_person(
        self, resource: Resource, pseudonym: bytes, ring: KeyRing | None = None
    ) -> tuple[KeyRing, RecordDraft] | None:
        """For ``registration``: a long Patient sealed in a thread, with its keys; else ``None``."""
        if len(resource.raw) < LONG_BYTES:
            return None
        node, ring = self._node, ring or self._new_ring(pseudonym)
        seal = record_sealer(node, pseudonym, ring)
        return ring, await in_thread_if_large(len(resource.raw), seal, resource)

    def _registration(
        self,
        resource: Resource,
        pseudonym: bytes,
        *,
        catchment: str = "",
        readers: Iterable[bytes] = (),
        ring: KeyRing | None = None,
        custody: Custody | None = None,
        before: int = 0,
        ahead: tuple[KeyRing, RecordDraft] | None = None,
    ) -> list[Draft]:
        """The drafts that register a patient under a new pseudonym; the registration comes last.

        ``ring`` are the patient's new keys, if the caller needs them at once; ``custody`` the
        patient's own key (without it, this clinic alone holds it until a card is made);
        ``before`` says how many drafts come first in the same submission; ``ahead`` is what
        ``sealed_person`` gave.
        """
        entropy, network = self._node.desk.entropy, self._node.network
        ring, sealed = ahead or (ring, None)
        note_if_uncompared(self._node, pseudonym)
        consent = self._node.consent
        ring = ring or self._new_ring(pseudonym)
        if custody is None:
            custody = Custody.alone(pseudonym, consent.facility.custodian_key(), network, entropy)
        scopes = consent.first_scopes(readers)
        wraps = tuple(
            ring.only(scopes.get(key, tuple(Category))).wrap(
                key, network=network, purpose=REGISTRATION_PURPOSE
            )
            for key in (custody.secrets.patient_key, *scopes)
        )
        reported = seal_reader_note(
            scopes,
            key=ring.current(Category.CONSENT),
            network=network,
            patient=pseudonym,
            entropy=entropy,
        )
        sealed = sealed or record_sealer(self._node, pseudonym, ring)(resource)
        drafts = part_drafts(sealed, pseudonym, ())
        patient_key, holding = custody.secrets.patient_key, custody.holding

        def body(ids: Sequence[bytes]) -> PatientRegister:
            return PatientRegister(
                catchment=catchment,
                patient_key=patient_key,
                wraps=wraps,
                sealed=sealed.added(ids[before : before + len(sealed.parts)]).sealed,
                told=reported,
                holding=holding,
            )

        # Only a finished body has its fields checked if other drafts follow it.
        return [*drafts, Draft(body=body if drafts else body(()), subject=pseudonym)]

    @counts_as_operation("write", turn=TurnMode.NONE, roles=roles_for_record)
    async def add(
        self,
        record: Clinical | OwnRecord | bytes,
        *,
        patient: IdOrHex | None = None,
        category: Category | None = None,
        rows: Sequence[tuple[bytes, bytes]] = (),
        **sure: Unpack[Sure],
    ) -> Receipt:
        """Add a record: a typed one (which names its patient), or FHIR bytes with ``patient``.

        A value of your own ``record_type`` takes ``patient`` too, and is dated now.
        ``category`` decides which keys encrypt it, and so who may read it; by default it is derived
        from the content. A FHIR Patient corrects the patient's details, as ``correct`` does. A
        resource that names another patient is refused, unless ``same_person`` confirms that
        somebody compared the two; so is an event dated in the future, unless ``clock_behind`` says
        that the machine's clock is wrong. A Bundle is added as by ``add_bundle``, and the last
        receipt is returned. For a referred patient whose keys this device lacks, the record is sent
        back as the referral's result (``node.referrals``). Raises ``InvalidTransaction`` (the field
        is named) or ``Denied``. ``rows`` are p2pmed's own, and take the record's goods from stock.
        """
        subject: bytes = getattr(record, "patient", b"") if patient is None else patient
        check_patient(subject, "patient")
        if is_own_value(record):
            record = own_record_fhir(self._node.desk, record, subject)
        resource = await read_record(record)
        if resource.type == "Bundle":
            added = await self._add_bundle(resource.raw, patient=subject, category=category, **sure)
            return added[-1]
        await check_record(self._node, subject, resource, sure)
        if resource.type == "Patient":
            return await self._correct(subject, resource.raw, **sure)
        if category is not None:
            resource = with_chosen_category(resource, category)
        referral = self._node.opener.lent_records.way_back(subject)
        [resource] = await decide_categories(self._node, subject, [resource], goes_back=referral)
        try:
            seal = record_sealer(self._node, subject, moves_stock=bool(rows))
            sealed = await in_thread_if_large(len(resource.raw), seal, resource)
            drafts = record_drafts(sealed, subject, self._refs(subject))
        except Denied, NotFound:
            if category is not None or not referral:
                raise
            receipt = await self._node.hooks.return_result(referral, resource.raw, **sure)
        else:
            with following_up(self._node.desk, if_restricted(subject, resource)):
                receipt = (await submit_if_noted(self._node, drafts, rows))[-1]
                await self._node.hooks.close_pregnancies(subject, [resource])
        await note_answers(self._node, subject, [(resource, receipt.id)])
        return receipt

    @counts_as_operation("write")
    async def _add_bundle(
        self,
        raw: bytes,
        *,
        patient: bytes,
        category: Category | None = None,
        **sure: Unpack[Sure],
    ) -> list[Receipt]:
        """Add each resource of a FHIR Bundle as a record of its own, as ``add`` would; their
        receipts, in order. An export puts the file together again.
        """
        return await add_bundle(self._node, raw, patient, category=category, sure=sure)

    @counts_as_operation("put_right")
    async def _correct(
        self,
        patient: bytes,
        change: Correction | Demographics | bytes | None,
        *,
        reason: str = "corrected",
        leave_open: OneOrMore[str] = (),
        is_alive: bool = False,
        **sure: Unpack[Sure],
    ) -> Receipt:
        """Correct a patient's details; lists, search, duplicates and summaries follow at once.

        ``change`` is a ``Correction``, which leaves all else as it is, or a whole new Patient:
        ``Demographics`` or FHIR bytes. What was known before stays in the record, marked
        superseded; ``retract`` takes the correction back. Raises ``InvalidTransaction`` (the field
        is named), ``Denied`` if this device cannot read the patient's details, and
        ``NotFound`` or ``Conflict`` if nothing would change or the mesh's rules are older than
        corrections. New details that name a secret move into restricted notes, but for
        the texts in ``leave_open``; with ``change=None``, those that are open so far do.
        ``is_alive``, like an empty ``died``, contradicts a death recorded under a referral.
        """
        written = await self._write_correction(
            patient, change, reason, leave_open, sure, is_alive=is_alive
        )
        return written[0]

    async def _write_correction(
        self,
        patient: bytes,
        change: Correction | Demographics | bytes | None,
        reason: str,
        leave_open: Collection[str],
        sure: Sure,
        *,
        is_alive: bool = False,
    ) -> tuple[Receipt, bytes, tuple[str, ...]]:
        """As ``correct``; also returns the details that now hold, and the texts that moved."""
        people = self._node.people
        known = await people.known(patient)
        if patient_row(self._node.state(), patient) is None:
            raise NotFound(
                "this patient is not registered",
                hint="node.patients.register(...) does that",
                code="unknown-patient",
            )
        if referral_for_death(self._node, patient):
            died = "" if is_alive and change == known else death_alone(change, known)
            if died is not None:
                return *await record_death(self._node, patient, died, known), ()
        if known is None:
            raise lookups.unreadable(self._node, patient)
        is_alive |= isinstance(change, Correction) and change.died == ""
        denied = await people.reported_deaths.of(patient) if is_alive else []
        return await self._amend_details(
            patient, known, change, reason, leave_open, sure, denied[-1].entry.id if denied else b""
        )

    async def _amend_details(
        self,
        patient: bytes,
        known: bytes,
        change: Correction | Demographics | bytes | None,
        reason: str,
        leave_open: Collection[str],
        sure: Sure,
        denied: bytes,
    ) -> tuple[Receipt, bytes, tuple[str, ...]]:
        """Write a new version of the details; it contradicts the reported death ``denied``."""
        people = self._node.people
        if isinstance(change, Correction):
            raw = await in_thread_if_large(len(known), change.applied, known)
            if has_identity(change, self._node.desk):
                await must_have_own_number(self._node, patient, raw)
        elif is_correctable(change):
            raw = await in_thread_if_large(len(known), corrected, known, change)
        else:
            raw = known if change is None else (await read_record(change)).raw
        leave_open = (*leave_open, *(() if change is None else await open_secrets(known)))
        moved = await moved_texts(raw, leave_open)
        rest, notes = await self._secret_details.split(await read_record(raw), patient, leave_open)
        if not denied and await in_thread_if_large(
            len(raw) + len(known), lambda: canonical_json(rest.raw) == canonical_json(known)
        ):
            if noted := await self._secret_details.write_notes(patient, notes):
                return noted, known, moved
            raise Conflict("nothing to change: this is already saved", code="unchanged")
        receipt = await self._amend(people.newest(patient), raw, reason, denied, sure, leave_open)
        note_saved_so_far(
            say("the corrected details"), say("nothing: the search updates automatically")
        )
        await self._node.search._follow()
        return receipt, await people.with_reported_death(patient, rest.raw) or rest.raw, moved

    def _addition(self, resource: Resource, patient: bytes) -> list[Draft]:
        """The drafts that add one resource to a patient's record.

        It cannot wait, so it heeds only the restricted diagnoses that an earlier call has read.
        Prefer ``add``.
        """
        category = by_words(resource, self._node.restricted.known(patient)).category
        sealed = record_sealer(self._node, patient)(with_chosen_category(resource, category))
        return record_drafts(sealed, patient, self._refs(patient))

    @counts_as_operation("replace", roles=roles_for_record)
    async def amend(
        self,
        target: IdOrHex,
        record: Clinical | OwnRecord | bytes,
        *,
        reason: str,
        answers: bytes = b"",
        **sure: Unpack[Sure],
    ) -> Receipt:
        """Correct a record by replacing it with a new version; ``target`` is the record's id.

        A typed value changes only the fields in which it differs, while FHIR bytes replace the
        whole record. ``answers`` is the id of the patient's dispute that this correction settles.
        ``same_person`` and ``clock_behind`` have the same meaning as in ``add``.
        """
        return await self._amend(target, record, reason, answers, sure)

    async def _amend(
        self,
        target: bytes,
        record: Clinical | OwnRecord | bytes,
        reason: str,
        answers: bytes,
        sure: Sure,
        leave_open: Collection[str] = (),
    ) -> Receipt:
        patient = subject_of(self._node, target)
        resource = await read_correction(self._node, target, record)
        await check_record(self._node, patient, resource, sure, amends=True)
        if resource.type == "Patient":
            resource, notes = await self._secret_details.split(resource, patient, leave_open)
            # First: without their key nothing changes, and a power cut loses no text.
            if await self._secret_details.write_notes(patient, notes):
                note_saved_so_far(say("the confidential notes"), say("correct the details again"))
        [resource] = await decide_categories(self._node, patient, [resource])
        target = target if answers else as_refiled(self._node, target)
        sealed = await sealed_ahead(self._node, target, resource, patient)
        drafts = amendment(
            self._node, target, resource, patient, reason=reason, answers=answers, sealed=sealed
        )
        with following_up(self._node.desk, if_restricted(patient, resource, target)):
            receipt = (await self._node.submit_drafts(drafts))[-1]
            await self._node.hooks.close_pregnancies(patient, [resource])
            await self._node.hooks.follow_readings([target])
        return receipt

    @counts_as_operation("take_back")
    async def retract(self, target: IdOrHex, *, reason: str, answers: bytes = b"") -> Receipt:
        """Mark the record ``target`` as entered in error; it stays in the timeline.

        ``answers`` is the dispute that it settles.
        """
        patient = subject_of(self._node, target)
        await self._must_have_role(patient, [target])
        draft = retraction(self._node, target, patient, reason=reason, answers=answers)
        [receipt] = await self._node.submit_drafts([draft])
        await self._node.hooks.follow_readings([target])
        return receipt

    async def _grant(self, patient: bytes, reader: bytes, **terms: Any) -> Receipt:
        """Give the X25519 key ``reader`` access to a patient's record; see ``consent.grant``."""
        return await self._node.consent.grant(patient, reader, **terms)

    async def revoke(self, patient: bytes, grant: bytes) -> Receipt:
        """End a grant, with new keys for all other readers: ``node.consent.revoke``."""
        return await self._node.consent.revoke(patient, grant)

    def _place(self, patient: bytes, author: bytes | None = None) -> SealBinding:
        """The associated data (AAD) that binds a record's encryption to patient and author.

        The author is this device, unless ``author`` is given.
        """
        return self._node.opener.place(patient, author)

    def _refs(self, patient: bytes) -> tuple[bytes, ...]:
        """The ids that a new transaction about a patient must refer to: the registration, if
        another device made it.
        """
        return lookups.refs(self._node, patient)

    def _refs_so_far(self, patient: bytes) -> tuple[bytes, ...] | None:
        """The ids that a new transaction about a patient must refer to, by the cached state.

        As ``refs``, but ``None`` if the last computed state does not have the registration yet.
        """
        return self._refs(patient) if patient_row(self._node.desk.so_far, patient) else None

    def _category_of(self, entry: Entry | None) -> Category | None:
        """The privacy category of a record; ``None`` if it is not here or not readable."""
        return lookups.category_of(self._node, entry)

    # --- reading ----------------------------------------------------------------------------

    def known(self) -> list[bytes]:
        """Pseudonyms of all patients registered, final or provisional."""
        return lookups.known(self._node)

    def is_known(self, patient: bytes) -> bool:
        """Whether this pseudonym is registered, final or provisional."""
        return patient_row(self._node.state(), patient) is not None

    def _readers(self, patient: bytes) -> list[Grant]:
        """The grants that are valid now for a patient's record."""
        return active_grants(self._node.state(), patient)

    def _ring(self, patient: bytes) -> KeyRing:
        """The patient's keys that this device may use now. Raises ``Denied`` if there is none."""
        return self._node.opener.ring(patient)

    def _entries(self, patient: bytes) -> list[Entry]:
        """All transactions about a patient that this node has, ordered by hybrid logical clock."""
        desk = self._node.desk
        found = {
            each.id: each for each in (*desk.logs.about(patient), *desk.about(patient))
        }.values()
        return sorted(found, key=lambda entry: (entry.envelope.hlc, entry.id))

    def about(self, patient: bytes) -> list[Entry]:
        """A patient's transactions as in ``entries``, without the parts of long records."""
        return lookups.about(self._node, patient)

    async def timeline(
        self, patient: IdOrHex, *, as_of_ms: int | None = None
    ) -> list[TimelineItem]:
        """List a patient's records in causal order, decrypted where this device has the keys.

        Corrections are marked.

        An import's own notes (types with a slash) and the records of linked registrations are left
        out. Raises ``NotFound`` for an unknown patient.
        """
        node = self._node
        items = await node.timelines.held_items(patient, as_of_ms=as_of_ms, bundles=True)
        must_be_known(node, patient)
        if as_of_ms is None:
            is_whole = len(node.linking.person(patient)) == 1
            items = await node.charts._with_statuses(patient, items, is_whole=is_whole)
        return node.timelines.with_writers([each for each in items if "/" not in each.kind])

    def follow(
        self, kind: type[T], *, cursor: bytes | str | None = None
    ) -> AsyncGenerator[Followed[T]]:
        """Iterate over the records of one type, such as ``Encounter``, until the node closes.

        It begins after ``cursor``, or with the oldest record, and waits while the node is locked.
        An amendment comes as a new record, and a retracted one comes again, marked; ``changes``
        also has cancellations, erasures and later ends.
        """
        return Follower(self._node, kind, cursor)

    def changes(
        self, *kinds: type, cursor: bytes | str | None = None, chart: bool = False
    ) -> AsyncGenerator[FeedEvent]:
        """Stream each patient's current records whenever they change, to keep your own table.

        - ``kinds``: the record types that you want, such as ``Condition``; none means all.
        - ``cursor``: the ``cursor`` of the last event that you handled. Without it, the stream
          begins with every patient.
        - ``chart``: whether each event also carries the patient's chart.

        ``PatientChanged`` has one patient's current records, and comes whenever they or their
        statuses change. ``CaughtUp`` says that you have everything that this node knows.
        ``StartOver`` says that the cursor cannot be used, and that all patients will come again.
        The stream pauses while the node is locked.

        Example::

            async for event in node.patients.changes(chart=True):
                if isinstance(event, CaughtUp):
                    break
        """
        return ChangeFeed(self._node, kinds, cursor, with_chart=chart)

    async def _opened(
        self, entry: Entry | None, *, purpose: Purpose = Purpose.TREATMENT
    ) -> tuple[str, bytes, int | None] | None:
        """Write the audit entry for a record, then decrypt it as ``open`` does; ``None`` for
        ``None``.
        """
        if entry is None:
            return None
        if entry.kind == RESULT_RETURN_TYPE:
            results = await self._node.hooks.results(entry.envelope.subject)
            found = (each for each in results if each.id == entry.id)
            return next(((each.kind, each.resource, each.occurred_ms) for each in found), None)
        body = (await self._node.reader.read([entry], purpose=purpose)).get(entry.id)
        return (body.type, body.resource, body.occurred_ms) if body else None

    def _open(self, entry: Entry) -> tuple[str, bytes, int | None] | None:
        """Decrypt a record to its type, bytes and time; ``None`` if this device cannot read it.

        Call it inside ``node.reader.reading``, which audits the read; ``opened`` does both.
        """
        return lookups.decrypted(self._node, entry)

    def _read(self, entry: Entry) -> OpenedBody | None:
        """Decrypt a record, as ``Opener.read`` does; ``None`` if the transaction is no record."""
        return self._node.opener.read(entry)

    def _forget_keys(self) -> None:
        """Drop all decrypted keys from memory, when the session ends."""
        self._node.opener.forget()

    # --- who somebody is --------------------------------------------------------------------

    @act(
        FRONT_DESK_ROLES,
        name="register",
        example="--family Wang --given Mei --birth-date 1985-03-12 --gender female",
        words=formatters.registered,
        partly=True,
        reads_to="list",
    )
    async def receive(
        self,
        fhir: PatientFile = None,
        *,
        catchment: Annotated[
            str,
            Says(
                seen_by="members",
                help="the patient's home village, such as county/village",
                limit=256,
            ),
        ] = "",
        readers: Annotated[
            OneOrMore[ReaderKey], Says(help="a computer that may read the record", items=16)
        ] = (),
        another_person: Compared = False,
        leave_open: OpenDetails = (),
        clock_behind: ClockBehind = False,
        shows: Annotated[
            str, Says(form="code", help="a visitor's card that cannot be checked yet", limit=1_024)
        ] = "",
        **typed: Unpack[Typed],
    ) -> Registered:
        """Register a patient.

        The answer names those here who may be the same person (``alike``), unless
        ``another_person`` says that somebody compared them. A visitor who ``shows`` a card is
        linked with its record once that has come, and her own clinic then reads this visit.
        """
        if shows and (visit := self._node.hooks.visit_of(shows)):
            raise Conflict(
                say("this card's owner is registered here already, as {0}", visit.hex()[:12]),
                code="visitor-registered",
            )
        who = self._typed(fhir, typed, clock_behind=clock_behind)
        patient, receipt = registered = await self.register(
            who,
            another_person=another_person,
            catchment=catchment,
            readers=readers,
            leave_open=leave_open,
            clock_behind=clock_behind,
        )
        if shows:
            await self._node.hooks.expect_card(patient, shows)
        return Registered(
            receipt=receipt,
            patient=patient,
            birth_date="" if isinstance(who, bytes) else who.birth_date,
            recoverable=self._node.sessions._recoverable,
            alike=registered.alike,
            closed=await moved_texts(who, leave_open),
        )

    async def _begin_visit(
        self, patient: bytes, card: UncheckedCard, categories: tuple[Category, ...]
    ) -> Receipt:
        """Internal: begin the visit of a card that cannot be checked yet, unless it has begun.

        Nothing says who she is, so she is called by the card's number.
        """
        node = self._node
        visit = node.hooks.visit_of(card.text)
        if patient not in (card.patient, visit):
            raise Invalid.of("card", "this card is another patient's")
        if visit is None:
            who = Demographics(patient=self.new_pseudonym(), names=(PatientName(text=card.number),))
            visit, _ = await self.register(who, another_person=True)
        await node.hooks.expect_card(visit, card.text, opens=(card.pin, categories))
        if call := running_call():  # no record was opened, so nothing else dates the answer
            call.as_of = NOT_CHECKED
            call.notes |= notes_of(NOT_CHECKED)
        row = patient_row(node.state(), visit)
        assert row is not None  # a visit waits only once it is registered
        return node.receipt(row.entry)

    @act(ALL_STAFF, name="alike", words=formatters.compared, typed=False, reads_to="list")
    async def compare(
        self,
        fhir: PatientFile = None,
        *,
        clock_behind: ClockBehind = False,
        **typed: Unpack[Typed],
    ) -> Alike:
        """Find possible duplicates among registered patients, before a new registration."""
        who = self._typed(fhir, typed, clock_behind=clock_behind)
        alike = await self._namesakes(who, another_person=False)
        return Alike(alike, incomplete_because=reasons_from(closed=self._node.views.closed(NAMES)))

    async def _namesakes(
        self, who: Demographics | bytes, *, another_person: bool
    ) -> tuple[PersonFound, ...]:
        """Possible duplicates of ``who`` among registered patients; none if somebody has already
        compared them.
        """
        return () if another_person else await self._node.search._alike(who)

    def _typed(
        self, fhir: bytes | None, typed: Typed, *, clock_behind: bool
    ) -> Demographics | bytes:
        """Build a new patient's details from a FHIR Patient or from form fields.

        Raises ``Invalid``.
        """
        if fhir is not None:
            return fhir
        desk = self._node.desk
        who = demographics(typed, self.new_pseudonym(), desk.days, ahead=clock_behind)
        return with_identity(who, desk)

    @act(
        FRONT_DESK_ROLES,
        name="correct",
        example="3f2a --family Zhang --birth-date 1985-03-12",
        words=formatters.corrected,
        partly=True,
        reads_to="show",
    )
    async def put_right(
        self,
        patient: Patient,
        fhir: PatientFile = None,
        *,
        renamed: Annotated[
            bool, Says(help="the name has changed: keep the old one as a former name")
        ] = False,
        leave_open: OpenDetails = (),
        clock_behind: ClockBehind = False,
        **typed: Unpack[Typed],
    ) -> Corrected:
        """Correct a patient's personal details.

        Without any change, it moves the open details that name a secret into restricted notes.
        """
        days = self._node.desk.days
        change: Correction | bytes | None = fhir
        if not fhir and any(each not in (None, ()) for each in typed.values()):
            change = correction(typed, days, ahead=clock_behind, renamed=renamed)
            if change.identifiers and (before := await self._node.people.known(patient)):
                change = with_identity(change, self._node.desk, before)
        reason = "renamed" if renamed else "corrected"
        sure = Sure(clock_behind=clock_behind)
        receipt, known, moved = await self._write_correction(
            patient, change, reason, leave_open, sure
        )
        if not receipt.verdict.applied:
            known = await self._node.people.known(patient) or b"{}"
        brief = await in_thread_if_large(len(known), without_files, known)
        who = describe_person(brief, clinic_today(self._node).isoformat())
        return Corrected(receipt=receipt, patient=patient, closed=moved, **who)

    @act(ALL_STAFF, name="list", words=formatters.listed, reads_to="list")
    async def everybody(
        self,
        *,
        limit: Annotated[
            int, Says(help="the maximum number of results; all if empty", limit=1_000_000)
        ] = 0,
        after: Annotated[
            Patient | None, Says(help="to continue a list: the last patient on the previous page")
        ] = None,
    ) -> Found:
        """List the patients known here.

        Names are given for those whose record this device may read.
        """
        node, rows = self._node, list[PatientRow]()
        node.sessions.must_be_open()  # a locked device reads nobody, and says why
        known = self._known_after(after or b"")
        while some := list(islice(known, min(AT_ONCE, limit - len(rows)) if limit else AT_ONCE)):
            rows += await self._rows(some)
        linked = (
            [each for row in rows for each in node.linking.person(row.patient)]
            if limit or after
            else []
        )
        beside = await self.who(tuple(sorted({*linked} - {row.patient for row in rows})))
        reported = tuple(self._deaths_reported([*rows, *beside.patients]))[: len(rows)]
        return Found(reported, more=next(known, None) is not None)

    def _known_after(self, after: bytes) -> Iterator[bytes]:
        """The pseudonyms above one, in order; the state is read a 256th at a time."""
        for first in range(after[0] if after else 0, 256):
            start = bytes([first])
            rows = PATIENT_TABLE.scan(self._node.state(), start)
            later = [start + rest for rest, _ in rows if start + rest > after]
            yield from (each for each in later if listed_as(self._node, each) == each)

    @act(ALL_STAFF, name="who", typed=False, reads_to="list")
    async def who(
        self,
        patients: Annotated[
            OneOrMore[Patient], Says(help="the first digits of each patient's number", items=64)
        ],
    ) -> Found:
        """Show who these patients are, so that you can pick the right one."""
        return Found(tuple(await self._rows([*dict.fromkeys(patients)])))

    async def _rows(self, patients: Sequence[bytes]) -> list[PatientRow]:
        node, rows = self._node, list[PatientRow]()
        details, now = await listed_details(node, patients), clinic_today(node).isoformat()
        async for patient in node.desk.paced(patients, SLICE):
            state, known = node.state(), details.get(patient)
            if known and is_directory(known):
                continue
            registered = patient_row(state, patient)
            row = PatientRow(
                patient=patient,
                readable=known is not None,
                catchment=registered.catchment if registered else "",
                erased=is_erased(state, patient),
                stranger=known is None and self._is_from_elsewhere(patient),
                **describe_person(known or b"{}", now),
            )
            rows.append(row)
        return rows

    def _is_from_elsewhere(self, patient: bytes) -> bool:
        desk, row = self._node.desk, patient_row(self._node.state(), patient)
        return row is not None and desk.asking.is_foreign(desk.describe(row.author).place)

    def _deaths_reported(self, rows: Iterable[PatientRow]) -> Iterable[PatientRow]:
        """The same, where a death in one stands in other registrations of the person too."""
        by_patient = {row.patient: row for row in rows}
        for row in [row for row in by_patient.values() if row.died]:
            for other in self._node.linking.person(row.patient):
                if other in by_patient and not by_patient[other].died:
                    by_patient[other] = replace(by_patient[other], died=row.died)
        return by_patient.values()

    # --- what is written --------------------------------------------------------------------

    @act(
        PRESCRIBER_ROLES,
        name="add",
        example="3f2a visit.json",
        words=formatters.added,
        partly=True,
        reads_to="show",
        turn=TurnMode.SHARED,
    )
    async def write(
        self,
        patient: Patient,
        fhir: Annotated[bytes, ResourceFile, Says(help="a FHIR resource as JSON")],
        *,
        category: Annotated[
            CategoryName | None,
            Says(
                help=(
                    "the part of the record that the entry belongs to, which decides who may "
                    "read it"
                )
            ),
        ] = None,
        card: Card | None = None,
        **sure: Unpack[Sure],
    ) -> Added:
        """Add one entry in FHIR, the standard format for health data.

        Of a Bundle each resource becomes a record. If this device has no keys for the patient, it
        needs the patient's card.
        """
        if card is not None and card.patient != patient:
            raise Invalid("that card is another patient's", hint="see `p2pmed card scan`")
        with opened_by_card(self._node, patient, card), self._node.hooks.collecting() as stay:
            if (await read_record(fhir)).type == "Bundle":
                receipts = await self._add_bundle(fhir, patient=patient, category=category, **sure)
            else:
                receipts = [await self.add(fhir, patient=patient, category=category, **sure)]
            kept = dict.fromkeys(self._category_of(receipt.entry) for receipt in receipts)
        body = self._node.body(receipts[-1].entry)
        return Added(
            receipt=receipts[-1],
            category=", ".join(each for each in kept if each) or None,
            records=tuple(receipt.id for receipt in receipts),
            referral=body.referral if isinstance(body, ResultReturn) else b"",
            still_read=tuple(stay),
        )

    @act(
        PRESCRIBER_ROLES,
        name="amend",
        example="3f2a 77c0 visit.json --reason typing-error",
        words=formatters.amended,
        reads_to="show",
    )
    async def replace(
        self,
        patient: Patient,
        record: PatientRecord,
        fhir: Annotated[bytes, ResourceFile, Says(help="the FHIR resource as JSON")],
        *,
        reason: CareReason,
        dispute: Settled = b"",
        **sure: Unpack[Sure],
    ) -> Amended:
        """Amend a record with a new version."""
        earlier = rival_amendments(
            self._node.state(), record if dispute else as_refiled(self._node, record)
        )
        with self._node.hooks.collecting() as stay:
            receipt = await self.amend(record, fhir, reason=reason, answers=dispute, **sure)
        is_person = self._node.people.is_about(receipt.entry)  # corrections of a person add up
        return Amended(
            receipt=receipt, rivals=() if is_person else tuple(earlier), still_read=tuple(stay)
        )

    @act(
        CARE,
        name="retract",
        example="3f2a 77c0 --reason wrong-patient",
        does="Withdraw",
        reads_to="decide",
    )
    async def take_back(
        self,
        patient: Patient,
        record: PatientRecord,
        *,
        reason: CareReason,
        dispute: Settled = b"",
    ) -> Receipt:
        """Withdraw a record that should not have been written.

        It stays, marked, and so do its versions, except amendments that others made independently.
        A correction of the patient's own data is taken back alone.
        """
        await self._must_have_role(patient, [record])
        node, implants = self._node, list[bytes]()
        is_other = reason == "wrong-patient"  # what was implanted is then in another's body too
        entry = node.find(first_record_version(node.state(), record)) if is_other else None
        # A referral's receiver corrects a plan by sending back an entry that names it.
        refs = entry.envelope.refs if entry and entry.kind == RESULT_RETURN_TYPE else ()
        for plan in filter(None, (entry, *map(node.find, refs))):
            implants += await node.hooks.implants_of(plan.id) if plan.kind == "surgery.plan" else []
        records = [*implants, record]
        with node.reader.once():  # certificates and alarms both look at it
            return await self._take_back_all(patient, records, reason=reason, dispute=dispute)

    def _owner(self, record: bytes, patient: bytes) -> bytes:
        """The registration of a person under which a record stands: it may be a linked one."""
        entry = self._node.find(record)
        subject = entry.envelope.subject if entry else patient
        return subject if subject in linked_pseudonyms(self._node.state(), patient) else patient

    async def _must_have_role(self, patient: bytes, records: Iterable[bytes]) -> None:
        await require_role_for_orders(self._node, patient, records)

    @counts_as_operation("take_back")
    async def _take_back_all(
        self,
        patient: bytes,
        records: Sequence[bytes],
        *,
        reason: str,
        dispute: bytes = b"",
        rows: Sequence[tuple[bytes, bytes | None]] = (),
        also: Sequence[Draft] = (),
        certificates: bool = True,
    ) -> Receipt:
        """Retract one or more records that should not have been written, in one submission.

        ``rows`` of this device alone are stored with it, and ``also`` is written before it.
        Each is opened, since a certificate or an alarm may end with it, unless ``certificates`` is
        false.
        """
        said: list[tuple[bytes, str]] = []
        for record in records:
            said += [(each, reason) for each in versions_to_retract(self._node, record)]
            if certificates and (withdrawal := await self._node.hooks.withdrawal(record)):
                said.append((record, withdrawal))  # whoever is shown the paper is told
        drafts = [
            retraction(self._node, each, self._owner(each, patient), reason=why, answers=dispute)
            for each, why in dict.fromkeys(said)
        ]
        receipts = await submit_noted(self._node, [*also, *drafts], rows)  # all or none
        await self._node.hooks.follow_readings(records if certificates else ())
        refused = (receipt for receipt in receipts if not receipt.verdict.applied)
        return next(refused, receipts[-1])
