"""``node.takehome``: the next dates, the summary and advice as one sealed PDF."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from itertools import filterfalse
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.errors import NotFound
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.calendars import calendar_day
from p2pmed.functions.function import Says, act
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import CARE
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.monitoring import Advice
from p2pmed.medical.care.monitoring.formatters import advice as advice_lines
from p2pmed.medical.care.takehome import formatters
from p2pmed.medical.care.takehome.answers import SealedCopy
from p2pmed.medical.care.takehome.pdf_encryption import new_code, seal
from p2pmed.medical.care.visits import NEEDS_NO_ANSWER, DayFactKind, last_plan, needed_plans
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.patient.summaries import notes, shown
from p2pmed.medical.patient.timelines import for_paper
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.typed.fields import codeable_concept, fhir_json, patient_reference
from p2pmed.medical.runtime.printing.sheets import (
    MARKED,
    Sheet,
    introduction,
    marked_lines,
    print_sheet,
)
from p2pmed.sentences import say
from p2pmed.storage.named_files import local_path
from p2pmed.storage.new_file import refuse_existing, write_new_file
from p2pmed.values import asdict

if TYPE_CHECKING:
    from p2pmed.medical.care.takehome.context import TakeHomeContext

PAPER: Final = "80mm"
"""As narrow as a phone: its lines are read without zooming."""
SCAN: Final = say("A clinic can scan the code to check who signed this.")
REQUEST_FIRST: Final = say(
    "If you have an illness, ask your clinician whether this advice fits you."
)
"""In every copy too: the advice knows only some illnesses."""


class TakeHome:
    """``node.takehome``: a sealed copy of a patient's record, for their own phone."""

    def __init__(self, node: TakeHomeContext) -> None:
        self._node = node

    @act(CARE, example="3f2a wang.pdf", words=formatters.sealed, reads_to="show")
    async def seal(
        self,
        patient: Patient,
        file: Annotated[
            Path | None,
            Says(help="the name of the new PDF file", form="new", find=local_path),
        ] = None,
        *,
        with_closed: Annotated[
            bool, Says(help="also include confidential entries, such as HIV and mental health")
        ] = False,
        translate: Annotated[Callable[[str], str], Says(hidden=True)] = str,
    ) -> SealedCopy:
        """Make a PDF with the next dates, medicines and summary, which opens only with its code."""
        node = self._node
        if not node.patients.is_known(patient):
            raise NotFound("no such patient is registered here", code="unknown-patient")
        if file is not None:
            refuse_existing(Path(file), force=False)
        await node.people.must_live(patient)
        sheet, delicate, left_out = await self.sheet(patient, with_closed, translate)
        code = new_code(node.desk.entropy)
        document, doubtful = await asyncio.to_thread(
            lambda: (seal(print_sheet(sheet, paper=PAPER), code), marked_lines(sheet))
        )
        written = RecordBatch(node, patient)
        written.add(_given(patient, local_time(node.desk.now_ms())))
        if file is not None:
            await asyncio.to_thread(write_new_file, Path(file), document)
        [receipt] = await written.write()
        return SealedCopy(
            receipt=receipt,
            code=code,
            file=str(file or ""),
            document=b"" if file else document,
            doubtful=doubtful,
            delicate=() if with_closed else delicate,
            left_out=left_out,
        )

    async def sheet(
        self, patient: bytes, with_closed: bool, translate: Callable[[str], str]
    ) -> tuple[Sheet, tuple[str, ...], tuple[str, ...]]:
        """Internal: the sheet, its lines that hint at a secret, and closed medicines and allergies.

        The patient's own page prints it too.
        """
        node = self._node
        every = await node.timelines.held_items(patient, person=True, bundles=True)
        chosen = for_paper(every, with_closed=with_closed)
        items = [*chosen.items]
        printed = await node.summaries.printed(patient, items=items)
        opened = await node.charts._open(patient, every, is_whole=True)  # advice must fit all of it
        part = await node.charts._open(patient, items) if items != every or opened.quoted else None
        history = await node.monitoring.history_of(opened)
        advice = await node.monitoring.advice_of(opened, history, shown=part)
        dates = [each async for each in self._dates(patient)] or [say("No visit is planned.")]
        headings = [(say("Next visit"), dates)]
        for each in printed.summary.headings:
            lines = shown({"lines": each.said, "left_out": each.left_out})
            headings.append(
                (say(each.section.title), lines or [say("nothing in the available records")])
            )
        delicate = tuple(
            str(line) for _, lines in headings for line in lines if hinted_restriction(line)
        )
        headings.append((say("Advice"), [*advice_lines(_plain(advice)), REQUEST_FIRST]))
        left_out = {"closed": printed.summary.closed, "without_closed": chosen.without_closed}
        remarks = notes({**left_out, "is_practice": node.is_practice})
        maker = ", ".join(filter(None, (printed.maker.name, printed.maker.place)))
        intro = (*introduction(printed.person, printed.summary.made_ms, maker), SCAN)
        sheet = Sheet(
            person=printed.person,
            made_ms=printed.summary.made_ms,
            maker=maker,
            headings=[(translate(title), [*map(translate, lines)]) for title, lines in headings],
            notes=[*map(translate, remarks)],
            code=printed.code,
            intro=[*map(translate, intro)],
            marked=translate(MARKED),
        )
        return sheet, delicate, await node.charts._missing_from(opened, items)

    async def _dates(self, patient: bytes) -> AsyncIterator[str]:
        """Without their reasons."""
        node, days = self._node, self._node.desk.days
        linked = filterfalse(node.opener.is_beyond_card, node.linking.person(patient))
        names = dict.fromkeys((patient, *linked))
        facts = [fact for each in names for fact in await node.visits._agenda.of(each)]
        elsewhere = (each for each in needed_plans(facts) if not each.mine)
        other = max(elsewhere, key=lambda each: each.told, default=None)
        for plan in filter(None, (last_plan(facts), other)):
            came = (e for e in facts if e.what is DayFactKind.VISIT and e.mine == plan.mine)
            if plan.day >= days.this_day() and not any(e.day == plan.day for e in came):
                when = calendar_day(day_text(plan.day), days.calendar)
                yield when if plan.mine else say("{0}: {1}", say("At another facility"), when)
        with reads_to("select"):
            booked = node.appointments.booked().visits
        for visit in booked:
            if visit.patient in names and not visit.tell:
                start = local_time(visit.time.start)
                when = f"{calendar_day(start[:10], days.calendar)} {start[11:16]}"
                yield say(
                    "{0}: {1}", say("Appointment at a hospital"), f"{when}, {visit.time.place}"
                )


def _plain(advice: Advice) -> dict[str, object]:
    return {"lines": [asdict(each) for each in advice.lines], "closed": advice.closed}


def _given(patient: bytes, at: str) -> bytes:
    return fhir_json(
        resourceType="Communication",
        status="completed",
        category=[codeable_concept(NEEDS_NO_ANSWER)],
        subject=patient_reference(patient),
        recipient=[patient_reference(patient)],
        sent=at,
        payload=[{"contentString": "A sealed copy of the record was made for the patient"}],
    )
