"""Patient summaries on a node: put together from what this device may open, printed, signed.

Rule of this file: a summary says how many records its author could not open. What is retracted
or superseded is not in it; what is disputed, in conflict or provisional is, and says so.
``node.summaries``. Implements
``spec/summary.md``.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.aio.threads import LONG_BYTES, MANY, in_thread, in_thread_if_large
from p2pmed.errors import DecodeError, Invalid, InvalidTransaction, NotFound
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.as_of import AS_OF_OWN_VIEW
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ALL_STAFF, CARE
from p2pmed.kinds.shown_things import Thing
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.stored_summary import describe_person, is_directory
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.patient.importing import with_shared_drugs
from p2pmed.medical.patient.search import earlier_namesakes
from p2pmed.medical.patient.summaries.answers import CodeSaid, HeadingSaid, SummarySaid
from p2pmed.medical.patient.summaries.formatters import code, summary
from p2pmed.medical.patient.summaries.ips_profile import profile_faults
from p2pmed.medical.patient.summaries.summary import Summary, assemble
from p2pmed.medical.patient.summaries.summary_code import code_of, described, parse_code, print_code
from p2pmed.medical.patient.summaries.summary_parts import Kept, Maker
from p2pmed.medical.patient.timelines import ALONE, TimelineItem, came_with, for_paper
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.mesh.county_requests import signed_thing
from p2pmed.mesh.membership import member
from p2pmed.sentences import error_sentence
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.summaries.context import SummariesContext

SHOWN: Final = (
    TimelineMark.AHEAD,
    TimelineMark.DISPUTED,
    TimelineMark.CONFLICT,
    TimelineMark.CONTESTED,
    TimelineMark.FROM_LEAVER,
    TimelineMark.ELSEWHERE,
    TimelineMark.UNQUALIFIED,
)
"""Marks that a summary tells beside a line."""
GONE: Final = (
    TimelineMark.RETRACTED,
    TimelineMark.SUPERSEDED,
    TimelineMark.REFUSED,
    TimelineMark.FORKED,
)
"""Marks of what is in no summary."""


class PrintedSummary(Redacted, kw_only=True):
    """A summary, and the signed text of its QR code."""

    summary: Summary
    code: str
    person: dict[str, str]
    """``name``, ``birth_date`` and ``gender``."""
    maker: Maker


def _shown(desk: Desk, code: str) -> Thing:
    return signed_thing(desk.state(), parse_code(code).signer)


class Summaries:
    """``node.summaries``: patient summaries as FHIR, on paper and as a QR code."""

    def __init__(self, node: SummariesContext) -> None:
        self._node = node

    @act(
        CARE,
        name="summary",
        example="3f2a --ips wang.json --pdf wang.pdf",
        reads=True,
        words=summary,
        reads_to="show",
    )
    async def make(
        self,
        patient: Patient,
        *,
        with_closed: Annotated[
            bool, Says(help="also include confidential entries, such as HIV and mental health")
        ] = False,
    ) -> SummarySaid:
        """Make a summary of the patient's record, as a file and for printing."""
        node, withheld = self._node, tuple[str, ...]()
        every = await node.timelines.held_items(patient, person=True, bundles=True)
        if not every and not node.patients.is_known(patient):
            raise NotFound("no such patient is registered here", code="unknown-patient")
        chosen = for_paper(every, with_closed=with_closed)
        items = chosen.items
        if len(items) < len(every):
            withheld = await node.charts._missing_from(
                await node.charts._open(patient, every), items
            )
        made = await self.printed(patient, items=items)
        found = made.summary
        return SummarySaid(
            patient=patient,
            person={**made.person, "died": await self._node.people.died(patient)},
            made_ms=found.made_ms,
            maker=", ".join(filter(None, (made.maker.name, made.maker.place))),
            document=found.document.decode(),
            faults=tuple(
                await in_thread_if_large(len(found.document), profile_faults, found.document)
            ),
            headings=tuple(
                HeadingSaid(
                    title=heading.section.title,
                    code=heading.section.loinc,
                    lines=heading.said or heading.lines,
                    left_out=heading.left_out,
                )
                for heading in found.headings
            ),
            closed=found.closed - self._is_county_awaited(patient, items),
            code=made.code,
            without_closed=chosen.without_closed,
            withheld=withheld,
            is_practice=node.is_practice,
        )

    @act(ALL_STAFF, name="read_summary", typed=False, words=code, shows=_shown)
    def check(
        self, code: Annotated[str, Says(help="the text of the code, as scanned")]
    ) -> CodeSaid:
        """Read the code on a printed summary, and check who signed it."""
        try:
            found = parse_code(code)
        except DecodeError as error:
            raise Invalid(error_sentence(error), hint="scan the code again") from None
        signer = member(self._node.state(), found.signer)
        desk, ours = self._node.desk, found.code.network == self._node.network
        as_of = desk.asking.as_of(_shown(desk, code)) if ours else AS_OF_OWN_VIEW
        return CodeSaid(
            **described(found.code),
            network=found.code.network,
            signer=self._node.desk.describe(found.signer),
            trusted=ours and signer is not None and not signer.revoked,
            record_incomplete=not as_of.recent,
            checked_as_of=as_of,
        )

    async def assemble(
        self, patient: bytes, *, made_ms: int | None = None, with_closed: bool = False
    ) -> Summary:
        """The International Patient Summary of a person, linked pseudonyms together.

        It has restricted entries only ``with_closed``. The same records, opened by the same
        device, give the same bytes. Raises ``InvalidTransaction`` if the demographics are closed
        to this device. May be cancelled at any time.
        """
        every = await self._node.timelines.held_items(patient, person=True, bundles=True)
        items = for_paper(every, with_closed=with_closed).items
        return await self._assembled(patient, items, made_ms)

    async def _assembled(
        self, patient: bytes, items: Sequence[TimelineItem], made_ms: int | None = None
    ) -> Summary:
        closed = sum(
            each.resource is None and TimelineMark.ERASED not in each.marks for each in items
        )
        closed += self._node.timelines.missing(patient)
        closed += self._is_county_awaited(patient, items)
        opened = {item.id: item.resource for item in items}
        people = self._node.people
        known = await people.assembled(patient, opened)
        who = people.newest(patient) if known else b""
        if known:
            opened[who] = known
        kept = [each async for each in self._kept(items, opened)]
        if not kept and is_erased(self._node.state(), patient):
            raise InvalidTransaction("This record was erased")
        named = await with_shared_drugs(self._node, {each.record: each.members for each in kept})
        kept = [replace(each, members=named[each.record]) for each in kept]
        is_long = len(kept) >= MANY or any(len(e or b"") >= LONG_BYTES for e in opened.values())
        work = partial(
            assemble,
            patient,
            kept,
            maker=self.maker(),
            closed=closed,
            made_ms=made_ms,
            who=who,
            codes=self._node.hooks.resolver(),
            catalogue=await self._node.codes.current(),
            has_gap=await self._may_miss_entries(patient),
        )
        return await in_thread(work) if is_long else work()

    async def _may_miss_entries(self, patient: bytes) -> bool:
        """Whether entries may be lost, or stand in an earlier record that nobody has linked."""
        return self._has_open_gap(patient) or bool(await earlier_namesakes(self._node, patient))

    def _has_open_gap(self, patient: bytes) -> bool:
        """Whether entries may be lost: in a gap, or with a laptop whose records are awaited."""
        dated = self._node.timelines.as_of(patient)
        return (dated.old and bool(dated.gaps)) or self._node.desk.asking.awaits_records

    def _is_county_awaited(self, patient: bytes, items: Sequence[TimelineItem]) -> bool:
        """Whether the county may have more, which counts as one closed record; a gap does not."""
        return self._node.timelines.is_awaited(patient, items) and not self._has_open_gap(patient)

    async def printed(
        self, patient: bytes, *, items: Sequence[TimelineItem] = ()
    ) -> PrintedSummary:
        """The summary with the signed text of its QR code. Raises as ``assemble``.

        ``items``: what ``for_paper`` chose of her timeline, if the caller has just opened it.
        """
        summary = await (self._assembled(patient, items) if items else self.assemble(patient))
        size, day = len(summary.document), clinic_today(self._node).isoformat()
        person = await in_thread_if_large(
            size, lambda: describe_person(encode_json(summary.patient), day)
        )
        work = partial(code_of, network=self._node.network, person=person)
        code = await in_thread_if_large(size, work, summary)
        text = print_code(code, seed=self._node.keys.signing_seed, signer=self._node.key)
        return PrintedSummary(summary=summary, code=text, person=person, maker=self.maker())

    async def _kept(
        self, items: Sequence[TimelineItem], opened: Mapping[bytes, bytes | None]
    ) -> AsyncIterator[Kept]:
        origins, sealed = came_with(items), self._node.patients._category_of
        async for item in self._node.desk.paced(items, 100):
            raw = opened[item.id]
            if raw is None or "/" in item.kind or is_directory(raw):
                continue
            if any(mark in item.marks for mark in GONE):
                continue
            origin = origins.get(item.id, ALONE)
            yield Kept(
                record=item.id,
                members=await in_thread_if_large(len(raw), parse_json, raw, "record"),
                occurred_ms=item.occurred_ms,
                recorded_ms=item.recorded_ms,
                url=origin.url,
                document=origin.document,
                identifier=origin.identifier,
                category=item.restriction or sealed(self._node.find(item.id)) or Category.GENERAL,
                marks=tuple(mark.value for mark in item.marks if mark in SHOWN),
            )

    def maker(self) -> Maker:
        """This device as the author of a summary, with the name from its credential."""
        me = member(self._node.state(), self._node.key)
        return Maker(
            device=self._node.key,
            name=me.name if me else self._node.key.hex()[:12],
            place=me.place if me else "",
        )
