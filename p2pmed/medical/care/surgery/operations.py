"""Operations as they stand here: every entry, what is odd, what was written. ``node.surgery``.

What is sealed is announced as any reading before it is opened.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Annotated, TypeAlias

from p2pmed.errors import DecodeError, Denied, LocalProtocolError
from p2pmed.ledger.state import APPLIED
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.referrals.service import Result
from p2pmed.medical.care.surgery.answers import (
    AllOperations,
    LateEntry,
    OperationEntry,
    OperationRecord,
    OperationRow,
)
from p2pmed.medical.care.surgery.report import note_words, operation_report
from p2pmed.medical.care.surgery.rules import (
    SURGERIES,
    SurgeryClose,
    SurgeryEvent,
    SurgeryNote,
    SurgeryPlan,
    surgery_row,
)
from p2pmed.medical.care.surgery.theatre import SURGERY_BODIES, Told, Written, assess, number_of
from p2pmed.medical.care.surgery.words import listed, shown
from p2pmed.medical.desk import Desk
from p2pmed.medical.fhir.display.stored import describe_resource
from p2pmed.medical.fhir.resources import reread_resource
from p2pmed.medical.finding import find_row, moment_text
from p2pmed.medical.function import Says, act
from p2pmed.medical.record.access.case_texts import Islands
from p2pmed.medical.record.sealed import OpenedBody, Sealed, open_body
from p2pmed.values import Discreet
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.ports import Clinic


def _surgery(desk: Desk, text: str) -> bytes:
    hint = "see `p2pmed surgery list`"
    return find_row(desk.state(), SURGERIES, text, "operation", hint)


OperationId: TypeAlias = Annotated[
    bytes, Says(name="surgery", help="the first digits of its number", find=_surgery)
]


class Operation(Discreet, kw_only=True):
    """An operation as it stands here."""

    id: bytes
    patient: bytes
    written: tuple[Written, ...]
    """By hybrid clock; ``applied`` is the verdict, provisional where not final."""
    told: Told
    closed: bool


class Operations:
    """The half of ``node.surgery`` that reads."""

    def __init__(self, node: Clinic) -> None:
        self._node = node
        self._island = Islands(node, "surgery")

    def all(self, patient: bytes | None = None) -> list[bytes]:
        """List the surgical operations known here, of one patient or of all, ordered by id."""
        found = SURGERIES.scan(self._node.state())
        return [name for name, row in found if patient in (None, row.patient)]

    def waiting(self) -> list[bytes]:
        """Operations that nobody has closed, the newest first."""
        names = (name for name, row in SURGERIES.scan(self._node.state()) if not row.closed)
        plans = [entry for name in names if (entry := self._node.find(name))]
        plans.sort(key=lambda entry: (entry.envelope.hlc, entry.id), reverse=True)
        return [entry.id for entry in plans]

    def entries(self, surgery: bytes) -> list[tuple[Entry, Wire]]:
        """All transactions about one operation, in the order of their logical clocks."""
        found: list[tuple[Entry, Wire]] = []
        for entry in self._node.patients.entries(self._patient(surgery)):
            body = self._node.body(entry)
            about = entry.id if isinstance(body, SurgeryPlan) else getattr(body, "surgery", b"")
            if body is not None and isinstance(body, SURGERY_BODIES) and about == surgery:
                found.append((entry, body))
        return found

    async def view(self, surgery: bytes) -> Operation:
        """An operation's status: its entries, missing steps, and steps entered late."""
        await self._node.catch_up()
        written = []
        for entry, body in self.entries(surgery):
            place = self._node.final_place(entry)
            verdict = place.verdict if place else self._node.desk.verdict_of(entry)
            written.append(Written(entry=entry, body=body, applied=verdict.code == APPLIED))
        closes = (each for each in written if isinstance(each.body, SurgeryClose))
        return Operation(
            id=surgery,
            patient=self._patient(surgery),
            written=tuple(written),
            told=assess(written),
            closed=any(each.applied for each in closes),
        )

    @act(name="list", words=listed)
    async def overview(self) -> AllOperations:
        """Operations known here."""
        return AllOperations(tuple([self._row(await self.view(name)) for name in self.all()]))

    def _row(self, seen: Operation) -> OperationRow:
        return OperationRow(
            surgery=seen.id,
            patient=seen.patient,
            entries=len(seen.written),
            closed=seen.closed,
            odd=len(seen.told.missing) + len(seen.told.late) + len(seen.told.unmet),
        )

    @act(example="77c0", words=shown)
    async def show(self, surgery: OperationId) -> OperationRecord:
        """Show an operation: every entry, and what is odd."""
        seen = await self.view(surgery)
        opened = await self.words(surgery)
        return OperationRecord(
            surgery=surgery,
            patient=seen.patient,
            closed=seen.closed,
            entries=tuple(self._entry(each, opened) for each in seen.written),
            missing=tuple(seen.told.missing),
            late=tuple(LateEntry(name, why) for name, why in seen.told.late),
            answered_no=tuple(seen.told.unmet),
        )

    def _entry(self, each: Written, opened: Mapping[bytes, OpenedBody]) -> OperationEntry:
        entry, body = each.entry, each.body
        raw = opened[entry.id].resource if entry.id in opened else b""
        phase = getattr(body, "phase", None)
        return OperationEntry(
            id=entry.id,
            kind=entry.kind,
            number=number_of(body),
            step=getattr(body, "step", "") or getattr(phase, "name", "").lower(),
            occurred=moment_text(getattr(body, "occurred", entry.envelope.wall)),
            recorded=moment_text(entry.envelope.hlc >> 16),
            words=note_words(raw) or describe_resource(raw),
            sealed=hasattr(body, "sealed") and entry.id not in opened,
            applied=each.applied,
            by=self._node.desk.describe(entry.author),
        )

    async def read(self, entry: Entry) -> OpenedBody | None:
        """Decrypt an operation's plan or note; ``None`` if the transaction seals nothing.

        Announced as any reading. Raises ``Denied`` or ``DecodeError``.
        """
        opened = await self._opened(entry.envelope.subject, [entry])
        return opened.get(entry.id)

    async def _opened(self, patient: bytes, entries: Iterable[Entry]) -> dict[bytes, OpenedBody]:
        """Plans and notes of one patient by their ids, announced together."""
        opener, ring = self._node.opener, self._node.opener.ring(patient)
        sealed = {}
        for entry in entries:
            body = self._node.body(entry)
            if isinstance(body, SurgeryPlan | SurgeryNote) and isinstance(body.sealed, Sealed):
                ring.find(body.sealed.key_id)  # what cannot be opened is not announced
                sealed[entry.id] = (entry, body.sealed)
        here = [entry for entry, _ in sealed.values()]
        await self._island.announce(patient, here, under=opener.leave(patient)[0])
        ring = opener.ring(patient)  # leave may have ended while the disk was written
        return {
            name: open_body(
                each,
                key=ring.find(each.key_id),
                place=opener.place(patient, entry.author),
                parts=opener.parts(each.parts),
            )
            for name, (entry, each) in sealed.items()
        }

    async def words(self, surgery: bytes) -> dict[bytes, OpenedBody]:
        """Decrypt an operation's plan and notes; none if this device has no key."""
        entries = [entry for entry, _ in self.entries(surgery)]
        try:
            return await self._opened(self._patient(surgery), entries)
        except (Denied, DecodeError, LocalProtocolError):
            return {}

    async def reports(self, patient: bytes, plans: Iterable[Entry]) -> list[Result]:
        """A FHIR resource for each planned operation, as the patient's timeline shows it."""
        found = []
        for plan in plans:
            if surgery_row(self._node.state(), plan.id) is None:
                continue
            written, opened = self.entries(plan.id), await self.words(plan.id)
            if plan.id not in opened:
                continue
            steps = [b.occurred for _, b in written if isinstance(b, SurgeryEvent)]
            closes = [body for _, body in written if isinstance(body, SurgeryClose)]
            notes = [
                (body.occurred, note_words(opened[entry.id].resource))
                for entry, body in written
                if isinstance(body, SurgeryNote) and entry.id in opened
            ]
            resource = operation_report(
                opened[plan.id].resource,
                steps=steps,
                notes=notes,
                close=closes[0] if closes else None,
            )
            read = reread_resource(resource)
            found.append(
                Result(
                    id=plan.id,
                    author=plan.author,
                    resource=resource,
                    kind=read.type,
                    occurred_ms=read.occurred_ms,
                )
            )
        return found

    def _patient(self, surgery: bytes) -> bytes:
        row = surgery_row(self._node.state(), surgery)
        if row is None:
            raise LocalProtocolError("no such operation is known here")
        return row.patient
