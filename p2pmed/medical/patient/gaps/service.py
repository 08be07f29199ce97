"""``node.gaps``: list the gaps of lost and restored computers, and answer for them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import TYPE_CHECKING, Annotated, Final, Literal, TypeAlias

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.desk import Device
from p2pmed.functions.function import Says, act
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, DISPENSING_ROLES
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.patient.gaps import formatters
from p2pmed.medical.record.access.gap_marks import marks_of
from p2pmed.medical.record.access.medicine_names import medicine_keys
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.mesh.gap_answers import ANY_PAPER, MARKS_MAX, GapAnswers, LaterWork, mark_of
from p2pmed.sentences import say
from p2pmed.values import Moment, Redacted

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.replica.county_sync.device_news import DeviceGap

ANSWERING: Final = DISPENSING_ROLES | ADMIN_ROLES
PATIENTS_MAX: Final = 500
GapName: TypeAlias = Annotated[
    str, Says(help="its reference number, if there are several: `gaps show`", limit=32)
]


class LostFile(Redacted, kw_only=True):
    """An attached file whose entry came back without it."""

    patient: bytes
    name: str
    """The patient's name; empty if it is closed to this reader."""
    record: bytes
    attached: Moment
    """When it was attached."""


class ListedGap(Redacted, kw_only=True):
    """The time for which a lost or restored computer's entries may be missing."""

    gap: str
    """Its id."""
    device: Device
    place: str
    since: Moment
    """All that the computer recorded up to then is back."""
    until: Moment
    """When it was revoked or restored."""
    later: LaterWork
    """What was recorded in between."""
    is_due: bool
    """Whether it waits for this place's answer, and the first sync since is over."""
    answered_by: Device | None = None
    """The computer that signed the answer."""
    answered: Moment | None = None
    """When it did."""
    patients: tuple[bytes, ...] = ()
    """Those who are named, as far as they may be read here."""
    lost_files: tuple[LostFile, ...] = ()
    """For two weeks: the attached files that have not come back."""
    awaits_sync: bool = False
    """Whether it is unanswered, and this place's first sync may still bring entries back."""
    names: tuple[str, ...] = ()
    """The names of ``patients``, in their order; empty where one is closed to this reader."""


class GapList(NotedAnswer, Redacted):
    """The gaps for which this computer may answer, the oldest first."""

    gaps: tuple[ListedGap, ...]


class Gaps:
    """``node.gaps``: end the cautions that a lost or restored computer leaves on charts."""

    def __init__(self, node: Records) -> None:
        self._node = node

    @act(ANSWERING, words=formatters.shown, reads_to="list")
    async def show(self) -> GapList:
        """List periods whose records may be missing after a computer was lost or restored."""
        await self._node.catch_up()
        desk, found = self._node.desk, []
        due = [each.answers.gap for each in desk.asking.gaps_due()]
        for each in desk.asking.gaps_to_answer():
            answers = each.answers
            row = next((e for e in answers.rows.values() if e.answer.later is answers.later), None)
            is_unanswered = answers.later is LaterWork.UNANSWERED
            named = await self._named(answers)
            listed = ListedGap(
                gap=answers.gap.hex(),
                device=desk.describe(each.device),
                place=each.period.place,
                since=Moment(each.period.since),
                until=Moment(each.period.until),
                later=answers.later,
                is_due=answers.gap in due,
                answered_by=desk.describe(row.author) if row else None,
                answered=Moment(row.written_ms) if row else None,
                patients=named,
                names=await self._names(named),
                lost_files=await self._lost_files(each),
                awaits_sync=is_unanswered and desk.asking.awaits_sync(each),
            )
            found.append(listed)
        return GapList(tuple(found))

    async def _lost_files(self, gap: DeviceGap) -> tuple[LostFile, ...]:
        node, found = self._node, []
        for entry in node.desk.asking.lost_files.records(gap):
            patient, at = entry.envelope.subject, Moment(entry.envelope.wall)
            with reads_to("list"):
                raw = await node.people.details(patient) if node.sessions.unlocked else None
            name = describe_person(raw or b"{}", str(clinic_today(node)))["name"] or ""
            found.append(LostFile(patient=patient, name=name, record=entry.id, attached=at))
        return tuple(found)

    async def _names(self, patients: tuple[bytes, ...]) -> tuple[str, ...]:
        node = self._node
        # Read as a list: an audit entry about each would tell every member who was named.
        raw = await node.people.listed(patients) if patients and node.sessions.unlocked else {}
        day = str(clinic_today(node))
        return tuple(describe_person(raw.get(e) or b"{}", day)["name"] or "" for e in patients)

    async def _named(self, answers: GapAnswers) -> tuple[bytes, ...]:
        node, marks = self._node, {*answers.marks}
        known = [*node.patients.known()] if marks and node.desk.reads_records() else []
        return tuple(
            [
                e
                async for e in node.desk.paced(known, 20)
                if marks_of(node, e, answers.gap).get(e) in marks
            ]
        )

    @act(ANSWERING, example="nothing", does="Sign")
    async def answer(
        self,
        later: Annotated[
            Literal["nothing", "patients", "unknown"],
            Says(
                help="whether anything was entered on that computer after its last recovered entry"
            ),
        ],
        *,
        patients: Annotated[OneOrMore[Patient], Says(option="patient", items=PATIENTS_MAX)] = (),
        gap: GapName = "",
    ) -> Receipt:
        """State whether anything was entered in a period whose records may be missing.

        `nothing` ends its caution everywhere, and `patients` for all but those named: check them
        against the register. `unknown` keeps it. Patients who were named before stay named.
        """
        if bool(patients) != (later == "patients"):
            raise Invalid(say("name the patients, or choose another answer"))
        await self._node.catch_up()
        chosen = self._chosen(gap, [LaterWork.UNANSWERED], [*LaterWork])
        answers, papers = chosen.answers, set[bytes]()
        marks = [*answers.marks] if patients else []
        async for patient in self._node.desk.paced(patients, 20):
            if patient not in (own := marks_of(self._node, patient, answers.gap)):
                raise (Denied if self._node.patients.is_known(patient) else NotFound)(
                    "this facility has no access to this record",
                    hint="ask the patient for access, or ask whoever wrote the record",
                )
            marks += own.values()
            papers.update(self._prescription_marks(patient, chosen))
        # Half of the room stays free for patients whom a later answer adds.
        marks += papers if len(marks) + len(papers) <= MARKS_MAX // 2 else [ANY_PAPER]
        return await self._write(answers, LaterWork(later), marks)

    def _prescription_marks(self, patient: bytes, gap: DeviceGap) -> Iterator[bytes]:
        """Mark a person's valid prescriptions, or all if this computer may not know hers."""
        node, desk = self._node, self._node.desk
        for each in linked_pseudonyms(node.state(), patient):
            if gap.period.place != desk.scope.own_place or not any(medicine_keys(node, each)):
                yield ANY_PAPER
            for key in node.hooks.valid_sheet_keys(each):
                yield mark_of(key, gap.answers.gap) if key else ANY_PAPER

    @act(ANSWERING, does="Withdraw")
    async def withdraw(self, *, gap: GapName = "") -> Receipt:
        """Withdraw the answer about missing records, so that the warning shows again."""
        await self._node.catch_up()
        answers = self._chosen(gap, {*LaterWork} - {LaterWork.UNANSWERED}).answers
        return await self._write(answers, LaterWork.UNANSWERED)

    def _chosen(self, digits: str, *states: Collection[LaterWork]) -> DeviceGap:
        """The gap with these digits; or this place's only one in the first ``states`` with any."""
        desk = self._node.desk
        every = desk.asking.gaps_to_answer()
        if digits:
            found = [e for e in every if e.answers.gap.hex().startswith(digits.lower())]
        else:
            due = desk.asking.gaps_due()
            own = [e for e in every if e.period.place == desk.scope.own_place or e in due]
            fitting = ([e for e in own if e.answers.later in some] for some in states)
            found = next(filter(None, fitting), [])
        if len(found) != 1:
            raise Conflict(
                say("choose which period of missing records you mean"),
                hint="`p2pmed gaps show`",
                code="no-gap",
            )
        return found[0]

    async def _write(
        self, answers: GapAnswers, later: LaterWork, marks: Iterable[bytes] = ()
    ) -> Receipt:
        self._node.desk.must_know([body := answers.replaced_by(later, marks)])
        return await self._node.desk.submit(body)
