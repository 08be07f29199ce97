"""``node.surgery``: operations, recorded while they happen and read afterwards.

What is sealed is announced as any reading before it is opened.

Rule of this file: numbers without gaps. Entries of one operation are written one after another,
each with the next number of this device; nothing waits for a quorum, and what a rule refuses
later keeps its number in the log. What people sign is made by ``words`` and ``closing``, so that
each can sign on a device of his own. Implements ``spec/care.md``, sections 7 to 9.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import (
    REQUEST_ERRORS,
    Conflict,
    DecodeError,
    Denied,
    Invalid,
    InvalidTransaction,
    NotFound,
    counted_noun,
)
from p2pmed.functions.argument_types import Hidden, Patient, Resource, When
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.hooks import Result
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import CARE, PRESCRIBER_ROLES
from p2pmed.functions.typed_lookups import (
    clinic_day_at,
    day_text,
    deciding_place,
    find_by_digits,
    moment_text,
)
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.identity.persons import Signer
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.ledger.state import VerdictStatus
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.surgery.answers import (
    AllOperations,
    ClosedOperation,
    Implanted,
    LateEntry,
    OperationEntry,
    OperationRecord,
    OperationRow,
    OperationSigner,
    SignedEntry,
    UnfitSigner,
)
from p2pmed.medical.care.surgery.checklist import (
    ITEMS,
    ROLES,
    SCOPE_OF_ROLE,
    STEPS,
    Answer,
    Phase,
    TeamRole,
)
from p2pmed.medical.care.surgery.formatters import RECALLED_IMPLANT, implant_lines, listed, shown
from p2pmed.medical.care.surgery.loose_implants import take_loose
from p2pmed.medical.care.surgery.report import (
    is_still_planned,
    note_texts,
    operation_report,
    says_died,
)
from p2pmed.medical.care.surgery.rules import (
    CHECKLIST_PURPOSE,
    CLOSE_PURPOSE,
    SURGERIES,
    Signed,
    SurgeryChecklist,
    SurgeryClose,
    SurgeryEvent,
    SurgeryNote,
    SurgeryPlan,
    checklist_digest,
    close_digest,
    counts_of,
    surgery_row,
)
from p2pmed.medical.care.surgery.sequel_reader import Sequel, read_sequels
from p2pmed.medical.care.surgery.sequels import target_of, words_of
from p2pmed.medical.care.surgery.texts import (
    decided_note,
    decided_plan,
    open_texts,
    restriction_of,
    text_drafts,
)
from p2pmed.medical.care.surgery.theatre import (
    SURGERY_BODIES,
    OperationFindings,
    Written,
    assess,
    number_of,
    outcome_of,
    signed_close,
)
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.display.stored_summary import describe_resource
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.resources import read_resource, reread_resource
from p2pmed.medical.patient.chart.day_visit import last_event_of
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.access.record_category import carrying
from p2pmed.medical.record.access.returned_records import RESULT_RETURN_TYPE
from p2pmed.medical.record.implants import DEVICE_TYPES, Implant, implant_record
from p2pmed.medical.record.origins import EntryOrigin, with_origin
from p2pmed.medical.record.person import Correction
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.record.records import all_record_versions, record_row
from p2pmed.medical.record.sealed_body import OpenedBody, commitment
from p2pmed.medical.record.typed.fields import DIED, record_named
from p2pmed.medical.supply.drugs import (
    devices_among,
    implant_of,
    is_recalled,
    parse_scanned_pack,
    take_from_shelf,
)
from p2pmed.medical.supply.medicines import AlreadyGiven
from p2pmed.mesh.membership import member
from p2pmed.mesh.qualifications import qualification_fault
from p2pmed.sentences import say
from p2pmed.storage.named_files import given_path
from p2pmed.values import Redacted, replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.care.surgery.context import SurgeryContext


_surgery = find_by_digits(SURGERIES, "operation", "see `p2pmed surgery list`")
OperationId: TypeAlias = Annotated[
    IdOrHex, Says(name="surgery", help="its reference number", find=_surgery)
]


class Operation(Redacted, kw_only=True):
    """An operation as it stands here."""

    id: bytes
    patient: bytes
    written: tuple[Written, ...]
    """The operation's entries by hybrid clock; a status is provisional until it is final."""
    told: OperationFindings
    closed: bool
    decided_at: str = ""
    """The place whose ledger decides whether its signatures count, if that is not known here."""
    closed_elsewhere: bool = False
    """Whether it was closed at ``decided_at``. ``closed`` covers only this ledger's closes."""
    withdrawn: bool = False
    """Whether the operation was withdrawn, such as a plan for the wrong patient."""


PLANS: Final = ("Procedure", "ServiceRequest")
"""FHIR resource types that can say what is going to be done."""


def _content(desk: Desk, path: str) -> Awaitable[bytes]:
    return asyncio.to_thread(given_path(path).read_bytes)


async def _result(entry: Entry, resource: bytes) -> Result:
    read = await in_thread_if_large(len(resource), reread_resource, resource)
    return Result(
        id=entry.id,
        author=entry.author,
        resource=resource,
        kind=read.type,
        occurred_ms=read.occurred_ms,
    )


class Closing(Redacted, kw_only=True):
    """What is signed at the end: it must be the same for everybody who signs."""

    surgery: bytes
    occurred_ms: int
    outcome: str
    counts: tuple[tuple[bytes, int], ...]


class Surgery:
    """``node.surgery``: record an operation and its signed safety checklist."""

    def __init__(self, node: SurgeryContext) -> None:
        self._node = node

    def all(self, patient: bytes | None = None) -> list[bytes]:
        """List the surgical operations known here, of one patient or of all, ordered by id."""
        found = SURGERIES.scan(self._node.state())
        return [name for name, row in found if patient in (None, row.patient)]

    def waiting(self) -> list[bytes]:
        """Operations that nobody has closed, the newest first."""
        names = (name for name, row in SURGERIES.scan(self._node.state()) if not row.closed)
        plans = [e for name in names if (e := self._node.find(name)) and self._is_open(name)]
        plans.sort(key=lambda entry: (entry.envelope.hlc, entry.id), reverse=True)
        return [entry.id for entry in plans]

    def _is_open(self, surgery: bytes) -> bool:
        """Whether an operation's close is still to be signed.

        One of this place that a lost ledger was to decide can be signed again.
        """
        close, desk = signed_close(self._written(surgery)), self._node.desk
        is_open = close is None or clinic_of(desk).has_place(deciding_place(desk, close.entry))
        return is_open and not self._is_withdrawn(surgery)

    def closed(self) -> Iterator[ClosedOperation]:
        """Operations that were closed, with the time and the outcome; nothing is decrypted."""
        for name, row in SURGERIES.scan(self._node.state()):
            is_closed = row.closed and not self._is_withdrawn(name)
            entry = self._node.find(row.closed) if is_closed else None
            if entry is not None and isinstance(body := self._node.body(entry), SurgeryClose):
                yield ClosedOperation(
                    surgery=name,
                    patient=row.patient,
                    author=row.author,
                    occurred_ms=body.occurred,
                    outcome=body.outcome,
                    has_died=says_died(body.outcome),
                )

    def performed_ms(self, surgery: bytes, closed_ms: int) -> int:
        """When an operation took place: its record may be closed days later."""
        during = (
            body.occurred
            for _, body in self.entries(surgery)
            if (isinstance(body, SurgeryEvent) and body.step == "incision")
            or (isinstance(body, SurgeryChecklist) and body.phase != Phase.SIGN_IN)
        )
        return min([closed_ms, *during])

    def entries(self, surgery: bytes) -> list[tuple[Entry, Wire]]:
        """All transactions about one operation, in the order of their logical clocks."""
        found: list[tuple[Entry, Wire]] = []
        for entry in self._node.patients.about(self._patient(surgery)):
            body = self._node.body(entry)
            about = entry.id if isinstance(body, SurgeryPlan) else getattr(body, "surgery", b"")
            if body is not None and isinstance(body, SURGERY_BODIES) and about == surgery:
                found.append((entry, body))
        return found

    async def view(self, surgery: bytes) -> Operation:
        """An operation's status: its entries, missing steps, and steps entered late."""
        await self._node.catch_up()
        written = self._written(surgery)
        close = signed_close(written)
        elsewhere = [each.entry for each in written if each.status is VerdictStatus.ELSEWHERE]
        return Operation(
            id=surgery,
            patient=self._patient(surgery),
            written=written,
            told=assess(written),
            closed=close is not None and close.status is VerdictStatus.APPLIED,
            decided_at=deciding_place(self._node.desk, elsewhere[-1]) if elsewhere else "",
            closed_elsewhere=close is not None and close.status is VerdictStatus.ELSEWHERE,
            withdrawn=self._is_withdrawn(surgery),
        )

    def _written(self, surgery: bytes) -> tuple[Written, ...]:
        status = self._node.desk.verdict_status
        return tuple(Written(entry=e, body=b, status=status(e)) for e, b in self.entries(surgery))

    @act(CARE, name="list", words=listed)
    async def overview(self) -> AllOperations:
        """List the operations known here."""
        return AllOperations(tuple([self._row(await self.view(name)) for name in self.all()]))

    def _row(self, seen: Operation) -> OperationRow:
        return OperationRow(
            surgery=seen.id,
            patient=seen.patient,
            entries=len(seen.written),
            closed=seen.closed,
            odd=len(seen.told.missing) + len(seen.told.late) + len(seen.told.unmet),
            decided_at=seen.decided_at,
            closed_elsewhere=seen.closed_elsewhere,
            withdrawn=seen.withdrawn,
        )

    @act(CARE, example="77c0", words=shown, reads_to="show")
    async def show(self, surgery: OperationId) -> OperationRecord:
        """Show an operation's record, with the steps that are missing, late or answered no."""
        seen = await self.view(surgery)
        opened = await self.words(surgery)
        corrected = await self._corrected(surgery)
        sequels = await self.sequels(surgery)
        opened |= {each.entry.id: each.opened for each in sequels if each.opened}
        status = self._node.desk.verdict_status
        later = (Written(entry=e.entry, body=e.body, status=status(e.entry)) for e in sequels)
        return OperationRecord(
            later=tuple(self._entry(each, opened) for each in later),
            outcome=outcome_of(seen.written),
            corrected=describe_resource(corrected[1]) if corrected else "",
            surgery=surgery,
            patient=seen.patient,
            closed=seen.closed,
            entries=tuple(self._entry(each, opened) for each in seen.written),
            missing=tuple(seen.told.missing),
            late=tuple(LateEntry(name, why) for name, why in seen.told.late),
            answered_no=tuple(seen.told.unmet),
            decided_at=seen.decided_at,
            closed_elsewhere=seen.closed_elsewhere,
            withdrawn=seen.withdrawn,
        )

    async def sequels(self, surgery: bytes, *, with_contents: bool = True) -> list[Sequel]:
        """An operation's later versions, withdrawals, disputes and implants, the oldest first."""
        patient = self._patient(surgery)
        return await read_sequels(self._node, patient, surgery, with_contents=with_contents)

    def _entry(self, each: Written, opened: Mapping[bytes, OpenedBody]) -> OperationEntry:
        entry, body = each.entry, each.body
        raw = opened[entry.id].resource if entry.id in opened else b""
        phase, staff = getattr(body, "phase", None), self._node.sessions._device_staff.names()
        return OperationEntry(
            id=entry.id,
            kind=self._node.desk.titled(entry.kind),
            number=number_of(body) if isinstance(body, SURGERY_BODIES) else 0,
            step=getattr(body, "step", "") or getattr(phase, "name", "").lower(),
            occurred=moment_text(getattr(body, "occurred", entry.envelope.wall)),
            recorded=moment_text(entry.envelope.hlc >> 16),
            words=words_of(body, raw),
            about=target_of(body) or None,
            reason=getattr(body, "reason", ""),
            sealed=hasattr(body, "sealed") and entry.id not in opened,
            applied=each.applied,
            status=each.status,
            signers=tuple(
                OperationSigner(
                    role=e.role.name.lower(),
                    person=e.word.signer,
                    name=staff.get(e.word.signer, ""),
                )
                for e in getattr(body, "signers", ())
            ),
            by=self._node.desk.describe(entry.author),
        )

    async def read(self, entry: Entry) -> OpenedBody | None:
        """Decrypt a surgical plan or note; ``None`` if nothing in ``entry`` is encrypted.

        The read is audited. Raises ``Denied`` or ``DecodeError``.
        """
        opened = await open_texts(self._node, entry.envelope.subject, [entry])
        return opened.get(entry.id)

    async def words(self, surgery: bytes) -> dict[bytes, OpenedBody]:
        """Decrypt an operation's plan and notes; none if this device has no key."""
        entries = [entry for entry, _ in self.entries(surgery)]
        try:
            return await open_texts(self._node, self._patient(surgery), entries)
        except (*REQUEST_ERRORS, DecodeError):
            return {}

    async def reports(self, patient: bytes, plans: Iterable[Entry]) -> list[Result]:
        """A FHIR resource for each planned surgical operation, for the patient's timeline."""
        found = []
        for plan in plans:
            if surgery_row(self._node.state(), plan.id) is None:
                continue
            if plan.id not in (opened := await self.words(plan.id)):
                continue
            resource = await self._report(plan.id, opened[plan.id].resource, opened)
            texts = ((self._node.find(name), each) for name, each in opened.items())
            kept = [await restriction_of(self._node, at, each) for at, each in texts if at]
            secret = next(filter(None, kept), None)  # the report quotes them all
            resource = await in_thread_if_large(len(resource), carrying, resource, secret)
            found.append(await _result(plan, resource))
            with suppress(Denied, NotFound):
                found += await self._amended_report(plan.id)
        return found

    async def _amended_report(self, surgery: bytes) -> list[Result]:
        """The amended plan with the steps so far; the close adds the notes."""
        if len(all_record_versions(self._node.state(), surgery)) == 1:
            return []
        steps = (e for _, e in self.entries(surgery) if isinstance(e, SurgeryEvent | SurgeryClose))
        amended = await self._amendment(surgery) if [*steps] else None
        entry = self._node.find(amended[0]) if amended else None
        if not (amended and entry):
            return []
        is_planned = await in_thread_if_large(len(plan := amended[1]), is_still_planned, plan)
        return [await _result(entry, await self._report(surgery, plan, {}))] if is_planned else []

    async def _report(
        self, surgery: bytes, plan: bytes, opened: Mapping[bytes, OpenedBody]
    ) -> bytes:
        written = self._written(surgery)
        notes = [
            (each.body.occurred, note_texts(opened[each.entry.id].resource))
            for each in written
            if isinstance(each.body, SurgeryNote) and each.entry.id in opened
        ]
        return await in_thread_if_large(len(plan), operation_report, plan, written, notes, surgery)

    def _is_withdrawn(self, surgery: bytes) -> bool:
        state = self._node.state()
        rows = [record_row(state, each) for each in all_record_versions(state, surgery)]
        is_retracted = all(row is not None and row.retracted for row in rows)
        return is_retracted and not self._sent_back(surgery)

    def _sent_back(self, surgery: bytes) -> list[bytes]:
        """The ids of the corrected plans that a referral's receiver has sent back."""
        about = self._node.desk.about(self._patient(surgery))
        return [e.id for e in about if e.kind == RESULT_RETURN_TYPE and surgery in e.envelope.refs]

    async def _corrected(self, surgery: bytes) -> tuple[bytes, bytes] | None:
        """Id and resource of the amendment that has replaced the plan, if it opens here."""
        node, row = self._node, record_row(self._node.state(), surgery)
        if row is not None and row.retracted and (names := self._sent_back(surgery)):
            results = await node.hooks.results(row.subject)
            return next(((e.id, e.resource) for e in results if e.id in names), None)
        return await self._amendment(surgery)

    async def _amendment(self, surgery: bytes) -> tuple[bytes, bytes] | None:
        node = self._node
        rows = (
            (e, record_row(node.state(), e)) for e in all_record_versions(node.state(), surgery)[1:]
        )
        later = [e for name, row in rows if row and not row.retracted and (e := node.find(name))]
        opened = await node.reader.read(later[-1:]) if later else {}
        return next(((name, each.resource) for name, each in opened.items()), None)

    async def implanted(self, gtin: str, lot: str) -> dict[bytes, Implant]:
        """Find the surgically implanted devices with a product code (GTIN) and lot, by patient."""
        return await self._node.hooks.lot_implants(gtin, lot)

    async def implants_of(self, surgery: bytes) -> list[bytes]:
        """List the ids of a surgery's valid implant records; empty if the id is not a surgery's."""
        if (row := surgery_row(self._node.state(), surgery)) is None:
            return []
        with reads_to("select"):
            items = await self._node.timelines.held_items(row.patient)
        return [
            each.id
            for each in items
            if each.kind in DEVICE_TYPES
            and each.resource
            and not (each.retracted or each.superseded)
            if record_named(surgery)
            in json_objects(json_members_of(each.resource).get("derivedFrom"))
        ]

    def _operated(self, surgery: bytes) -> bytes:
        """The patient of an operation. Raises ``Conflict`` if it was withdrawn."""
        patient = self._patient(surgery)
        if self._is_withdrawn(surgery):
            raise Conflict("this operation was withdrawn", hint="plan it again")
        return patient

    def _patient(self, surgery: bytes) -> bytes:
        row = surgery_row(self._node.state(), surgery)
        if row is None:
            raise NotFound("no such operation is known here")
        return row.patient

    # --- writing ------------------------------------------------------------------------------

    @act(PRESCRIBER_ROLES, example="3f2a procedure.json", wrote="surgery", reads_to="decide")
    async def plan(
        self,
        patient: Patient,
        procedure: Annotated[
            Any,
            Says(help="the planned operation, in FHIR, the standard format for health data"),
            Resource,
        ],
        *,
        planned_ms: Annotated[When, Says(help="the planned time; now if empty")] = None,
        team: Annotated[Iterable[tuple[TeamRole, bytes]], Says(hidden=True)] = (),
        actor: Hidden = b"",
    ) -> Receipt:
        """Plan an operation.

        It is a record of the patient, and the receipt's id names both. ``procedure`` is typed, or
        FHIR bytes. Raises ``InvalidTransaction`` (also for another type than ``PLANS``), or
        ``Denied`` without a key of the category *surgery* and without a referral to this place.
        """
        raw = procedure if isinstance(procedure, bytes) else procedure.to_fhir()
        plan = await in_thread_if_large(len(raw), read_resource, raw)
        if (kind := plan.type) not in PLANS:
            raise InvalidTransaction.of(
                "resourceType",
                "{0} is no plan of an operation",
                kind,
                hint=say("use {0}", " or ".join(PLANS)),
            )
        node, body = self._node, partial(SurgeryPlan, self._at(planned_ms), tuple(team))
        # Its sealed id names its bill, on a day without a visit.
        name, referral = (
            node.desk.entropy.token(16).hex(),
            node.opener.lent_records.way_back(patient),
        )
        visit = await self._visit_at(patient, self._at(planned_ms))
        origin = EntryOrigin(event=name, follows=visit.follows, referral=referral)
        raw = await in_thread_if_large(len(raw), with_origin, raw, origin)
        decided = await decided_plan(node, patient, replace(plan, raw=raw))
        drafts = await text_drafts(node, patient, decided, body, actor=actor)
        return (await node.submit_drafts(drafts))[-1]

    async def _visit_at(self, patient: bytes, moment_ms: int) -> EntryOrigin:
        """This facility's visit on the planned day, as far as the record opens here."""
        with suppress(Denied, NotFound), reads_to("select"), skipping_unreachable():
            opened = await self._node.charts._open(patient)
            return last_event_of(self._node, opened, local_time(moment_ms)[:10])
        return EntryOrigin()

    def _at(self, moment_ms: int | None) -> int:
        return self._node.desk.clock.wall_ms() if moment_ms is None else moment_ms

    def sign(
        self,
        person: Signer,
        role: TeamRole,
        surgery: bytes,
        phase: Phase,
        answers: Sequence[Answer],
        occurred_ms: int,
    ) -> Signed:
        """Sign a checklist phase as one person in ``role``, to pass to ``checklist``."""
        said = checklist_digest(surgery, phase, answers, occurred_ms, role)
        word = person.countersign(self._node.network, CHECKLIST_PURPOSE, said)
        return Signed(role=role, word=word)

    async def checklist(
        self,
        surgery: bytes,
        phase: Phase,
        answers: Sequence[Answer],
        signers: Iterable[Signed],
        *,
        occurred_ms: int,
        actor: bytes = b"",
    ) -> Receipt:
        """Record one phase of the WHO checklist, with all answers and the team's signatures.

        The ledger's verdict says whether all required and qualified people have signed. Raises
        ``InvalidTransaction`` for too few answers or the wrong role.
        """
        if len(answers) != len(ITEMS[phase]):
            raise InvalidTransaction(
                say(
                    "{0} where the phase asks {1}",
                    counted_noun(len(answers), "answer"),
                    counted_noun(len(ITEMS[phase]), "question"),
                )
            )
        signed = tuple(signers)
        return await self._write(
            surgery,
            lambda number: SurgeryChecklist(
                surgery=surgery,
                number=number,
                phase=phase,
                answers=tuple(answers),
                occurred=occurred_ms,
                signers=signed,
            ),
            actor,
        )

    @act(
        CARE,
        name="checklist",
        example="77c0 sign-in --sign anaesthetist=a.keys --sign nurse=n.keys",
    )
    async def record_phase(
        self,
        surgery: OperationId,
        phase: Annotated[Phase, Says(help="the part of the checklist")],
        *,
        no: Annotated[OneOrMore[str], Says(metavar="ITEM", help="answered no")] = (),
        skip: Annotated[
            OneOrMore[str], Says(metavar="ITEM", help="a checklist question that does not apply")
        ] = (),
        occurred_ms: When = None,
        people: Signers = (),
    ) -> SignedEntry:
        """Sign one phase of the WHO checklist, as those who did it.

        Every item is answered with *yes*, but those in ``no`` and ``skip``. Raises ``Invalid``,
        before anything is written, if a signature is missing, or one person signed in two roles.
        """
        unknown = sorted({*no, *skip} - set(ITEMS[phase]))
        if unknown:
            raise Invalid(
                say("{0} is not on the checklist for that phase", repr(unknown[0][:64])),
                hint=", ".join(ITEMS[phase]),
            )
        answers = [
            Answer.NO if item in no else Answer.NOT_APPLICABLE if item in skip else Answer.YES
            for item in ITEMS[phase]
        ]
        at = self._at(occurred_ms)
        people = _with_roles(people)
        refuse_slips(people, ROLES[phase])
        signed = [self.sign(person, role, surgery, phase, answers, at) for person, role in people]
        receipt = await self.checklist(surgery, phase, answers, signed, occurred_ms=at)
        return SignedEntry(receipt=receipt, unfit=unfit(self._node.desk, people))

    @act(CARE, example="77c0 incision", reads_to="decide")
    async def event(
        self,
        surgery: OperationId,
        step: Annotated[str, Says(help="such as incision, closure, count", limit=32)],
        *,
        occurred_ms: When = None,
        actor: Hidden = b"",
    ) -> Receipt:
        """Record a step of an operation.

        It is one of ``checklist.STEPS``. Raises ``InvalidTransaction`` for any other text, because
        this field is not encrypted.
        """
        if step not in STEPS:
            raise InvalidTransaction(
                "not a step of an operation", hint=say("one of {0}", ", ".join(STEPS)), field="step"
            )
        at = self._at(occurred_ms)
        return await self._write(
            surgery,
            lambda number: SurgeryEvent(surgery=surgery, number=number, step=step, occurred=at),
            actor,
        )

    @act(CARE, example='77c0 "appendix inflamed"', reads_to="decide")
    async def note(
        self,
        surgery: OperationId,
        text: Annotated[str, Says(help="in your own words", limit=65_536)],
        *,
        media: Annotated[
            Sequence[bytes],
            Says(
                option="media",
                help="a file that belongs to the note, such as a photograph",
                form="path",
                items=64,
                find=_content,
            ),
        ] = (),
        occurred_ms: When = None,
        actor: Hidden = b"",
    ) -> Receipt:
        """Write an encrypted note about an operation.

        For each file in ``media`` a salted hash is written, with its salt encrypted.
        """
        salts = [self._node.desk.entropy.token(32) for _ in media]
        committed = tuple(commitment(salt, each) for salt, each in zip(salts, media, strict=True))
        content = msgspec.json.encode({"text": text, "salts": [salt.hex() for salt in salts]})
        node, patient, at = self._node, self._patient(surgery), self._at(occurred_ms)
        note = await decided_note(node, patient, surgery, text, content)
        async with self._node.desk.turns.turn():
            body = partial(SurgeryNote, surgery, await self._next_number(surgery), at, committed)
            drafts = await text_drafts(node, patient, note, body, about=surgery, actor=actor)
            return (await node.submit_drafts(drafts))[-1]

    @act(
        CARE,
        example="77c0 '(01)09506000134352(10)L1' --name 'Hernia mesh'",
        words=implant_lines,
        reads_to="decide",
    )
    async def implant(
        self,
        surgery: OperationId,
        scan: Annotated[str, Says(help="the scanned code on the implant's label", limit=512)] = "",
        *,
        name: Annotated[
            str, Says(help="what the implant is; not needed if its code is known", limit=160)
        ] = "",
        lot: Annotated[str, Says(help="as printed on the label", limit=20)] = "",
        happened: AlreadyGiven = False,
        occurred_ms: When = None,
    ) -> Implanted:
        """Record an implant: a step of the operation, and a device in the patient's record.

        It leaves this shelf, as a pack or from its lot in the stock book. A recalled implant
        needs ``happened`` or an earlier day, since a label is often scanned while another one can
        still be taken. An expired one gets a warning. The receipt is that of the record.
        """
        node, patient, at = self._node, self._operated(surgery), self._at(occurred_ms)
        if not (scan.strip() or name.strip()):
            raise Invalid("which implant?", hint="scan the implant's label, or type what it is")
        code = parse_scanned_pack(node.desk, scan, lot=lot) if scan.strip() else None
        named = Implant(name=name.strip(), lot=lot.strip())
        implant = implant_of(node.state(), code, named.name) if code else named
        warnings = [RECALLED_IMPLANT] if is_recalled(node.desk, implant) else []
        if (
            warnings
            and not happened
            and clinic_day_at(node.desk.days, at) >= node.desk.days.this_day()
        ):
            hint = (
                "the implant was not recorded: use another one, or confirm that it is already "
                "implanted (--happened)"
            )
            raise Conflict(RECALLED_IMPLANT, hint=hint, code="unfit-lot")
        records = RecordBatch(node, patient)
        await self._must_be_new(patient, implant)
        raw = implant_record(patient, implant, at, surgery)
        records.add(await take_loose(node, records, implant, raw, at), about=surgery)
        if code is None:
            warnings.append(say("Without its code, no recall will find this implant."))
        else:
            if code.expiry is not None and code.expiry < clinic_day_at(node.desk.days, at):
                warnings.append(say("Its last day of use was {0}.", day_text(code.expiry)))
            take_from_shelf(node, records, patient, code)
        step = SurgeryEvent(surgery, await self._next_number(surgery), "implant", at)
        records.also([Draft(body=step, subject=patient, refs=node.consent.refs(patient, surgery))])
        [receipt] = await records.write()
        return Implanted(receipt=receipt, implant=implant.words, warnings=tuple(warnings))

    async def _must_be_new(self, patient: bytes, implant: Implant) -> None:
        """A serial number names one device, so a second scan would bill it twice."""
        with reads_to("select"):
            items = await self._node.timelines.held_items(patient) if implant.serial else []
        if (implant.gtin, implant.serial) in [
            (e.gtin, e.serial) for e in await devices_among(items)
        ]:
            raise Conflict(say("this is in the patient's record already. {0}", implant.words))

    async def closing(
        self, surgery: bytes, outcome: str, *, occurred_ms: int | None = None
    ) -> Closing:
        """The statement that staff sign to close a surgical record.

        It holds each device's number of entries.
        """
        await self._node.catch_up()
        counts = self._counts(surgery)
        at = self._at(occurred_ms)
        return Closing(surgery=surgery, occurred_ms=at, outcome=outcome, counts=counts)

    def sign_close(self, person: Signer, role: TeamRole, closing: Closing) -> Signed:
        """Make one person's signature for closing an operation's record."""
        said = close_digest(
            closing.surgery, closing.occurred_ms, closing.outcome, closing.counts, role
        )
        word = person.countersign(self._node.network, CLOSE_PURPOSE, said)
        return Signed(role=role, word=word)

    async def close(
        self, closing: Closing, signers: Iterable[Signed], *, actor: bytes = b""
    ) -> Receipt:
        """Close an operation's record as complete; one of the signers must be a surgeon.

        An outcome that says the patient died records her death too.
        """
        signed = tuple(signers)
        receipt = await self._write(
            closing.surgery,
            lambda number: SurgeryClose(
                surgery=closing.surgery,
                number=number,
                occurred=closing.occurred_ms,
                outcome=closing.outcome,
                counts=closing.counts,
                signers=signed,
            ),
            actor,
        )
        note_saved_so_far(
            say("the end of the operation"),
            say("record a death, if there was one; the operation's page has the signed steps"),
        )
        if receipt.verdict.applied and says_died(closing.outcome):
            await self._record_death(closing)
        if receipt.verdict.applied and (corrected := await self._corrected(closing.surgery)):
            record, plan = corrected  # it has replaced the plan, so the signed steps go into it
            report = await self._report(closing.surgery, plan, await self.words(closing.surgery))
            await self._node.patients.amend(record, report, reason="completed")
        return receipt

    async def _record_death(self, closing: Closing) -> None:
        """With its day only if the record was closed on the day of the operation."""
        node, patient = self._node, self._patient(closing.surgery)
        performed = self.performed_ms(closing.surgery, closing.occurred_ms)
        first, last = (
            clinic_day_at(node.desk.days, each) for each in (performed, closing.occurred_ms)
        )
        died = Correction(died=day_text(last) if first == last else DIED)
        if not await node.people.died(patient):
            receipt = await node.patients._correct(patient, died, reason="died")
            receipt._raise_if_refused()

    @act(CARE, name="close", example="77c0 --sign surgeon=s.keys", reads_to="show")
    async def finish(
        self,
        surgery: OperationId,
        *,
        outcome: Annotated[
            CareReason, Says(help="a short code; do not name any patient", limit=32)
        ] = "done",
        occurred_ms: When = None,
        people: Signers = (),
    ) -> SignedEntry:
        """Close the record of an operation.

        Of those who sign, one is a surgeon. Raises ``Invalid`` as ``record_phase``.
        """
        people = _with_roles(people)
        refuse_slips(people, (TeamRole.SURGEON,))
        closing = await self.closing(surgery, outcome, occurred_ms=occurred_ms)
        signed = [self.sign_close(person, role, closing) for person, role in people]
        receipt = await self.close(closing, signed)
        return SignedEntry(receipt=receipt, unfit=unfit(self._node.desk, people))

    async def _write(self, surgery: bytes, make: Callable[[int], Wire], actor: bytes) -> Receipt:
        patient = self._operated(surgery)
        refs = self._node.consent.refs(patient, surgery)
        body = make(await self._next_number(surgery))
        draft = Draft(body=body, subject=patient, refs=refs, actor=actor)
        return (await self._node.submit_drafts([draft]))[-1]

    async def _next_number(self, surgery: bytes) -> int:
        """Above all that this device ever wrote of it, refused entries too."""
        await self._node.catch_up()
        return dict(self._counts(surgery)).get(self._node.key, 0) + 1

    def _counts(self, surgery: bytes) -> tuple[tuple[bytes, int], ...]:
        """By what is in the logs here: a refused entry has its number as well."""
        counts = dict(counts_of(self._node.state(), surgery))
        for entry, body in self.entries(surgery):
            counts[entry.author] = max(counts.get(entry.author, 0), number_of(body))
        return tuple(sorted(counts.items()))


# People who sign what a team did in the theatre, each by a key file and for one role.

Signers: TypeAlias = Annotated[
    Sequence[tuple[Signer, TeamRole]],
    Says(
        name="person_files",
        form="people",
        roles=TeamRole,
        items=12,
        help="the key file of a person who signs",
    ),
]


def _with_roles(people: Iterable[tuple[Signer, TeamRole | str]]) -> list[tuple[Signer, TeamRole]]:
    """A program may name a role by its word, as it does a phase."""
    roles: dict[object, TeamRole] = {
        e: role for role in TeamRole for e in (role, role.name.lower())
    }
    try:
        return [(person, roles[role]) for person, role in people]
    except KeyError:
        raise Invalid.of("signers", "one of {0}", "surgeon, anaesthetist, nurse") from None


def refuse_slips(people: Sequence[tuple[Signer, TeamRole]], needed: Iterable[TeamRole]) -> None:
    """Who forgot to sign, or signed twice, does it again: nothing is written yet."""
    present = [role for _, role in people]
    missing = [role.name.lower() for role in needed if role not in present]
    if missing:
        raise Invalid.of(
            "signers",
            "{0} must sign this too",
            " and ".join(missing),
            hint=say("--sign {0}=FILE; `p2pmed card person` makes the file", missing[0]),
        )
    if len({person.person for person, _ in people}) < len(people):
        raise Invalid.of("signers", "each person can sign for only one role")


def unfit(desk: Desk, people: Iterable[tuple[Signer, TeamRole]]) -> tuple[UnfitSigner, ...]:
    """Who of them is not qualified now, for what, and why: what a refusal was about."""
    state, now, found = desk.state(), desk.now_ms(), []
    me = member(state, desk.key)
    for person, role in people:
        scope = SCOPE_OF_ROLE[role]
        why = qualification_fault(state, person.person, scope, now, place=me.place if me else None)
        if why is not None:
            found.append(
                UnfitSigner(
                    person=person.person, role=role.name.lower(), scope=scope, reason=why.value
                )
            )
    return tuple(found)
