"""Opens what other facilities wrote about one patient, and puts each item into words."""

from __future__ import annotations

import re
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.inbox.answers import Change, Headline, InboxItem, InboxUrgency
from p2pmed.medical.care.inbox.changes import Found, Versions, changes_in, warning_marks
from p2pmed.medical.care.inbox.gravity import depends_on_age, gravest, is_grave
from p2pmed.medical.care.inbox.referral_changes import SentChanges, notice_in_full, notice_line
from p2pmed.medical.care.inbox.reports import former_lines, report_line, report_rows, with_reports
from p2pmed.medical.care.inbox.resources import (
    answer_text,
    is_on_paper,
    is_warning,
    paper_source,
    reported_death,
    reported_first,
    shortened,
)
from p2pmed.medical.fhir.display.findings import warning_heading
from p2pmed.medical.fhir.display.full_text import has_files, is_all_in, other_texts
from p2pmed.medical.fhir.display.long_texts import long_texts
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.display.record import details as details_of
from p2pmed.medical.fhir.display.references import Filed, References
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.fhir.whole_reports import LISTS, entry_name, is_whole_report
from p2pmed.medical.patient.timelines import OrdinaryRecords, TimelineItem, read_together
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.late_answers import is_closed_by_no, is_late_answer
from p2pmed.medical.record.access.opener import REFILED
from p2pmed.medical.record.access.returned_records import following
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.origins import warned_medicine
from p2pmed.medical.record.records import first_record_version
from p2pmed.medical.record.referrals import REFERRAL_TABLE, ResultReturn
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.mesh.membership import member
from p2pmed.sentences import say, say_as
from p2pmed.values import Moment, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.inbox.context import InboxContext

BRIEF_BYTES: Final = 4_096
"""A longer resource never fits into one line."""
WARNING_HEAD: Final = frozenset({"code", "identifiedDateTime", "status"})
_SENTENCE: Final = re.compile(r"\n|(?<=[。；])|(?<=[.;])\s")

_LINE_OF_KIND: Final = {"Patient": say("The personal details have changed")}
"""In place of a line that would be only the patient's name."""


class Received:
    """One patient's opened records, and the items among them."""

    def __init__(
        self, node: InboxContext, items: Mapping[bytes, TimelineItem], references: References[Filed]
    ) -> None:
        self._node, self.items, self._references = node, items, references
        self.is_after_no = False
        """Whether the patient's no has closed her record here."""
        self.entry_count = 0
        """How many entries the patient's whole timeline had when these records were opened."""
        self._purpose = Purpose.TREATMENT
        self._grave = set[bytes]()
        """The records with a result that reaches a grave limit."""
        self.members: Mapping[bytes, dict[str, Any]] = {
            name: references[name].members for name, each in items.items() if each.resource
        }

    @classmethod
    async def open(
        cls, node: InboxContext, patient: bytes, wanted: Callable[[Entry], bool], purpose: Purpose
    ) -> Received:
        """Audit and decrypt the ``wanted`` records of a person."""
        await node.catch_up()
        names = node.timelines.names(patient)
        kinds = {
            name: entry.kind
            async for name in node.desk.paced(names)
            if (entry := node.find(name)) and wanted(entry)
        }
        opened: list[TimelineItem] = []
        if kinds:
            # Mostly the search for nameless entries need not be repeated.
            is_ordinary = node.timelines.apart.kinds.isdisjoint(kinds.values())
            only = OrdinaryRecords(kinds) if is_ordinary else set(kinds)
            opened = await node.timelines.held_items(
                patient, person=True, bundles=True, only=only, purpose=purpose
            )
        items = {each.id: each for each in opened if "/" not in each.kind}
        received = cls(node, items, await read_together(node, opened))
        received._purpose, received.entry_count = purpose, len(names)
        received.is_after_no = is_closed_by_no(node, patient)
        await received._judge(patient)
        return received

    async def _judge(self, patient: bytes) -> None:
        """Find the grave results. The birth date is read only if it matters."""
        node = self._node
        rules, catalogue = node.medicines.tables, node.codes.catalogue()
        named = {
            name: members
            async for name in node.desk.paced(self.members, 50)
            if depends_on_age(
                members := self._references.named(self._references[name]), rules, catalogue
            )
        }
        if named:
            born = text_or_empty(
                json_members_of(await node.people.details(patient) or b"{}").get("birthDate")
            )
            self._grave = {e for e in named if is_grave(named[e], rules, catalogue, born)}

    def found(
        self,
        *,
        is_own: Callable[[bytes], bool],
        seen: Container[str],
        since_ms: int,
        own_news: Container[bytes] = (),
        referrals: Sequence[SentChanges] = (),
    ) -> list[Found]:
        """The items, the gravest first, and of equally grave ones the oldest.

        What has changed among the entries of ``referrals`` is an item whenever it happened.
        """
        versions = Versions(
            items=self.items,
            members=self.members,
            replaces=self._corrections(),
            refiled={name for name, each in self.items.items() if each.reason == REFILED},
            written_ms=self._written_ms,
            own_news=own_news,
        )
        changed = {(e.id, e.covers): e for one in referrals for e in one.found(versions, seen)}
        reported = {name for one in referrals for name in one.versions}
        others = changes_in(versions, is_own=is_own, seen=seen, since_ms=since_ms)
        found = [
            *changed.values(),
            *(each for each in others if each.record not in reported),
            *(
                Found(
                    id=name,
                    change=Change.CLOSED,
                    gravity=InboxUrgency.RESULT,
                    record=name,
                    written_ms=each.recorded_ms,
                    seen=name.hex() in seen,
                )
                for name, each in self.items.items()
                if self._is_closed_answer(each)
            ),
        ]
        found = [self._with_limits(each) for each in found]
        found = with_reports(found, self.members)
        return sorted(found, key=lambda each: (each.gravity.rank, each.written_ms))

    def _with_limits(self, found: Found) -> Found:
        """Raise an item's gravity if its value, or the one it replaces, is at a grave limit."""
        if found.record in self._grave and found.change is not Change.WITHDRAWN:
            return replace(found, gravity=InboxUrgency.CRITICAL)
        if found.record in self._grave or found.before in self._grave:
            return replace(found, gravity=gravest(found.gravity, InboxUrgency.ABNORMAL))
        return found

    def _written_ms(self, name: bytes) -> int:
        entry = self._node.find(name)
        return entry.envelope.hlc >> 16 if entry else 0

    def _corrections(self) -> dict[bytes, bytes]:
        """By correction, the version before it.

        A result that went back with a referral is corrected by its withdrawal and, right after
        that in the same log, a result about the same thing.
        """
        found = {name: e.replaces for name, e in self.items.items() if e.replaces in self.items}
        ended = {e.withdrawal.id: name for name, e in self.items.items() if e.withdrawal}
        pairs = following(self._node, ended, self.members)
        return found | {new: old for new, old in pairs if self._is_same_thing(old, new)}

    def _is_same_thing(self, old: bytes, new: bytes) -> bool:
        names = {entry_name(self.members.get(each, {})) for each in (old, new)}
        return len(names) == 1 if all(names) else self._subject(old) == self._subject(new)

    def _subject(self, record: bytes) -> tuple[str, str] | None:
        if record not in self.members:
            return None
        return self.items[record].kind, self._references.describe(self._references[record]).what

    def _is_closed_answer(self, item: TimelineItem) -> bool:
        """Whether it answers a referral of this facility, and does not open on this device.

        What a patient's no has closed is no news, unless it came afterwards.
        """
        node = self._node
        if item.resource or item.refusal or TimelineMark.ERASED in item.marks:
            return False
        body = node.body(entry) if (entry := node.find(item.id)) else None
        if entry and is_late_answer(node, entry):
            return True
        if self.is_after_no or not isinstance(body, ResultReturn):
            return False
        row = REFERRAL_TABLE.get(node.state(), item.patient, body.referral)
        return row is not None and clinic_of(node.desk).shares_place(row.author)

    async def unrecorded_death(self, records: Iterable[bytes]) -> str:
        """The day of a death that one of these records reports, unless the register has it."""
        for item in filter(None, map(self.items.get, records)):
            is_valid = not (item.retracted or item.superseded)
            if is_valid and (day := reported_death(self.members.get(item.id, {}))):
                return "" if await self._node.people.died(item.patient) else day
        return ""

    # --- words --------------------------------------------------------------------------------

    def _line(self, record: bytes) -> str:
        if record not in self.members:
            return ""
        line = self._references.describe(self._references[record]).sentence() or say("no words")
        return reported_first(self.members[record], line)

    def _changed(self, record: bytes, other: bytes) -> str:
        """The line of a version, with those words of its long texts that the ``other`` lacks."""
        if not {record, other} <= self.members.keys():
            return self._line(record)
        own, others = (
            [e for _, text in long_texts(self.members[name]) for e in _SENTENCE.split(text)]
            for name in (record, other)
        )
        same = set(others)
        words = shortened(" ".join(each for each in own if each not in same))
        return say("{0}: {1}", self._line(record), words) if words else self._line(record)

    def _place(self, record: bytes) -> str:
        if is_on_paper(members := self.members.get(record, {})):
            return paper_source(members)[0]
        author = member(self._node.state(), self.items[record].author)
        return (author.place or author.name) if author else ""

    async def in_full(self, found: Found) -> InboxItem:
        """An item with everything that its record says."""
        if found.fate:
            return await notice_in_full(self._node, found, self._line(found.before))
        item, members = self.items[found.record], self.members.get(found.record, {})
        has_ended = await self._has_ended(item)

        def words() -> dict[str, Any]:
            if is_whole_report(members):
                return self._report_in_full(found)
            if is_warning(members):
                return self._warning_in_full(found, has_ended=has_ended)
            filed = self._references[item.id] if members else None
            details = self._references.details(filed) if filed else []
            texts = tuple(long_texts(members, generated=True))
            return {
                "text": self._line(item.id),
                "before": self._changed(found.before, item.id),
                "details": (*details, *other_texts(members, [*details, *texts])),
                "texts": texts,
                "has_files": has_files(members),
            }

        return InboxItem(
            id=found.id,
            record=item.id,
            change=found.change,
            gravity=found.gravity,
            seen=found.seen,
            type=item.kind,
            place=self._place(item.id),
            on_paper=is_on_paper(members),
            written=Moment(found.written_ms),
            day=max(occurred_day(self.members.get(e.record, {})) for e in (found, *found.parts)),
            reason=found.reason,
            unrecorded_death=await self.unrecorded_death([item.id]),
            marks=warning_marks(item.marks),
            was_sent=found.was_sent,
            letter=answer_text(members),
            is_after_no=self.is_after_no,
            **await self._node.desk.by_size(len(item.resource or b""), words),
        )

    def _medicine_of(self, record: bytes) -> bytes:
        members = self.members.get(record, {})
        return warned_medicine(members) if is_warning(members) else b""

    def follows_medicines(self, found: Iterable[Found]) -> bool:
        """Whether the words of one of these items change when a medicine ends."""
        return any(self._medicine_of(each.record) for each in found)

    async def _has_ended(self, warning: TimelineItem) -> bool:
        """Whether a record says that a warning's medicine is over, or it was withdrawn."""
        if not (medicine := self._medicine_of(warning.id)):
            return False
        node, first = self._node, first_record_version(self._node.state(), medicine)
        names = node.desk.paced(node.timelines.names(warning.patient))
        only = {each async for each in names if first_record_version(node.state(), each) == first}
        versions = await node.timelines.held_items(
            warning.patient, only=only, purpose=self._purpose
        )
        opened = [each for each in versions if each.id in only and each.resource]
        current = [each for each in opened if not (each.superseded or each.retracted)]
        judged = await node.hooks.with_statuses(warning.patient, current)
        return bool(opened) and all(e.standing and e.standing.state == "ended" for e in judged)

    def _warning_in_full(self, found: Found, *, has_ended: bool) -> dict[str, Any]:
        """The display fields of a warning. Its status and time are not its medicine's."""
        members, line = self.members[found.record], self._line(found.record)
        rest = {name: e for name, e in members.items() if name not in WARNING_HEAD}
        return {
            "text": _with_end(line, has_ended=has_ended),
            "before": self._changed(found.before, found.record),
            "details": tuple(details_of(rest)),
            "texts": tuple(long_texts(rest, generated=True)),
            "has_files": has_files(rest),
        }

    def _report_in_full(self, found: Found) -> dict[str, Any]:
        """The display fields of a whole report: a row for each line, then its own details."""
        rest = {name: e for name, e in self.members[found.record].items() if name not in LISTS}
        details, texts = [*details_of(rest)], tuple(long_texts(rest))
        details += other_texts(rest, [*details, *texts])
        return {
            "text": report_line(found, self.members),
            "before": former_lines(found, self.members),
            "details": (*report_rows(found, self.members), *details),
            "texts": texts,
            "has_files": has_files(rest),
        }

    def _report_headline(self, found: Found) -> tuple[str, bool]:
        """A report's one-line summary, and whether that line says all of the report."""
        line, before = report_line(found, self.members), former_lines(found, self.members)
        rest = {name: e for name, e in self.members[found.record].items() if name not in LISTS}
        every = (rest, *(self.members[each.record] for each in found.parts))
        is_complete = all(is_all_in(line, each) for each in every)
        if found.change is Change.WITHDRAWN:
            return say("Withdrawn: {0}", line), is_complete
        return say("{0} (before: {1})", line, before) if before else line, is_complete

    def _correction(self, found: Found) -> str:
        now = self._changed(found.record, found.before)
        before = self._changed(found.before, found.record)
        return (
            say("Corrected: {0}", now) if now == before else say("{0} (before: {1})", now, before)
        )

    async def notice_headline(self, found: Found) -> Headline:
        """As ``headline``, of a notice about an entry that came with a referral."""
        shown = [self.items[found.before]] if found.before in self.members else []
        is_secret = shown and await self._node.timelines.closed_among(shown)
        text = "" if is_secret else await notice_line(self._node, found, self._line(found.before))
        return Headline(id=found.id, text=text, gravity=found.gravity, is_complete=False)

    async def headline(self, found: Found) -> Headline:
        """An item as a line for a screen that others may see; without text if it is a secret."""
        item, members = self.items[found.record], self.members.get(found.record, {})
        size = len(item.resource or b"")
        shown = [self.items[each] for each in found.records if each in self.members]
        line = await self._node.desk.by_size(size, self._line, item.id)
        is_complete = 0 < size <= BRIEF_BYTES and is_all_in(line, members)
        if found.change is Change.CLOSED:
            text: str = say("Answer from {0}", say_as("place", self._place(item.id)))
        elif await self._node.timelines.closed_among(shown):
            text, is_complete = "", False
        elif is_warning(members):
            text = _with_end(warning_heading(members), has_ended=await self._has_ended(item))
            is_complete = False
        elif is_whole_report(members):
            text, is_complete = await self._node.desk.by_size(size, self._report_headline, found)
        elif found.change is Change.WITHDRAWN:
            text = say("Withdrawn: {0}", line)
        elif found.before:
            size = sum(len(each.resource or b"") for each in shown)
            text = await self._node.desk.by_size(size, self._correction, found)
        else:
            text = _LINE_OF_KIND.get(item.kind, line)
        is_complete &= not await self.unrecorded_death([item.id])  # its button is in the inbox
        return Headline(id=found.id, text=text, gravity=found.gravity, is_complete=is_complete)


def _with_end(warning: str, *, has_ended: bool) -> str:
    """The warning stays until it is seen: the patient may have taken the medicine meanwhile."""
    return say("This medicine has ended since. {0}", warning) if has_ended else warning
