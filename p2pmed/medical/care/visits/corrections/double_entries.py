"""Find a medicine or a fee that two laptops entered apart, and withdraw the copy if it is one.

Rule: nothing is removed until somebody answers. Every laptop takes the same entry for the copy, so
two answers that are given apart remove one entry, and never both.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Conflict, NotFound
from p2pmed.functions.answers import Written
from p2pmed.functions.argument_types import Record
from p2pmed.functions.function import act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import CARE
from p2pmed.functions.typed_lookups import day_number_of
from p2pmed.medical.care.visits import formatters
from p2pmed.medical.care.visits.contacts import task
from p2pmed.medical.care.visits.corrections.unseen_pairs import unseen_pairs
from p2pmed.medical.care.visits.corrections.whole_visit import TWICE
from p2pmed.medical.care.visits.day_lists.lists import DayList, DayListRow
from p2pmed.medical.care.visits.patient_context import patient_context_of
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.fhir.display.record_status import is_empty
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import SourceRecord, chart_origins
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.access.shared_rows import read_rows
from p2pmed.medical.record.attendance import as_joined
from p2pmed.medical.record.origins import (
    VISIT_ID_PATTERN,
    origin_event_in,
    original_order_id,
    resource_origin,
    with_origin,
)
from p2pmed.medical.supply.medicines import medicine_order_in, stored_infusions
from p2pmed.medical.supply.medicines.dispense_reversal import returning
from p2pmed.sentences import say, say_as
from p2pmed.values import Redacted, replace
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.patient.chart import OpenedChart

GIVEN: Final = ("MedicationDispense", "MedicationAdministration")


class _Saving(Redacted, kw_only=True, eq=False):
    """What one laptop entered for one event: a consultation, medicines, or both."""

    first: bytes
    """Its first record, which no correction changes."""
    day: str
    visit: SourceRecord | None
    """Its Encounter, if that has a fee."""
    given: list[SourceRecord]
    rank: tuple[bool, int, bytes]
    """Of two, the lower is kept: one with a reason or a diagnosis, or else the earlier."""


class Doubled(Redacted, kw_only=True):
    """What one laptop may have entered a second time."""

    record: bytes
    """Names the question."""
    day: str
    medicines: list[tuple[list[SourceRecord], list[SourceRecord]]]
    """Each medicine or infusion: the entries that *once* keeps, and those that it withdraws."""
    visits: tuple[SourceRecord, SourceRecord] | None
    """The Encounter that keeps its fee, and the one that then follows it."""


def answer_name(record: bytes) -> bytes:
    """What *twice* marks as seen. The record's own id would also answer a clash of its medicine."""
    return labelled_digest("once or twice", record)


def doubled_in(node: VisitsContext, opened: OpenedChart) -> Iterator[Doubled]:
    """Compare what this clinic's laptops entered for one patient while they were apart."""
    savings = {each.first: each for each in _savings(node, opened)}
    days = [each.day for each in savings.values()]
    same_day = [first for first, each in savings.items() if days.count(each.day) > 1]
    pairs = (
        sorted((savings[e.earlier.record], savings[e.later.record]), key=lambda one: one.rank)
        for e in unseen_pairs(node, same_day, as_named=True)
        if e.is_sure
    )
    requested = set[bytes]()
    for kept, copy in sorted(pairs, key=lambda pair: pair[0].rank):
        found = _compared(node, kept, copy) if kept.day == copy.day else None
        if found and copy.first not in requested:
            requested.add(copy.first)
            yield found


def _by_event(
    node: VisitsContext, opened: OpenedChart
) -> dict[tuple[bytes, str], list[tuple[bytes, SourceRecord]]]:
    """By laptop and event, this clinic's visits and medicines, each after its first record."""
    origins, items = chart_origins(opened), {each.id: each for each in opened.items}
    groups = dict[tuple[bytes, str], list[tuple[bytes, SourceRecord]]]()
    for record, members in opened.records:
        first = origins.first_saved.get(record) or original_order_id(record, members)
        if _counts(members) and first in items and node.visits._is_own(opened, items[record]):
            key = items[first].author, origin_event_in(members) or occurred_day(members)
            groups.setdefault(key, []).append((first, (record, members)))
    return groups


def _savings(node: VisitsContext, opened: OpenedChart) -> Iterator[_Saving]:
    items = {each.id: each for each in opened.items}
    reported = {
        origin_event_in(e) for _, e in opened.records if e.get("resourceType") == "Condition"
    }
    for (_, event), some in _by_event(node, opened).items():
        visit = next((each for _, each in some if each[1]["resourceType"] == "Encounter"), None)
        first = min((items[first].recorded_ms, first) for first, _ in some)
        is_examined = bool(visit and (visit[1].get("reasonCode") or event in reported))
        yield _Saving(
            first=first[1],
            day=occurred_day(some[0][1][1]),
            visit=visit,
            given=[each for _, each in some if each[1]["resourceType"] in GIVEN],
            rank=(not is_examined, *first),
        )


def _counts(members: Mapping[str, Any]) -> bool:
    """Whether a record is a consultation, or a medicine of which something was given."""
    if members.get("resourceType") == "Encounter":
        is_ours = VISIT_ID_PATTERN.fullmatch(origin_event_in(members)) is not None
        return (
            is_ours
            and resource_status(members) == "finished"
            and not resource_origin(members).follows
        )
    is_given = members.get("resourceType") in GIVEN and resource_status(members) == "completed"
    return is_given and not is_empty(members)


def _orders(
    node: VisitsContext, given: Sequence[SourceRecord]
) -> list[tuple[set[str], list[SourceRecord]]]:
    """Each medicine or whole infusion, with the codes or names of its products."""
    found = []
    for order in stored_infusions([members for _, members in given]):
        names = [medicine_order_in(given[at][1]).product for at in order]
        codes = {node.medicines.code_of(each) or each.casefold() for each in names}
        found.append((codes, [given[at] for at in order]))
    return found


def _in_both(
    node: VisitsContext, kept: _Saving, copy: _Saving
) -> list[tuple[list[SourceRecord], list[SourceRecord]]]:
    """``Doubled.medicines``."""

    def has_pack(order: list[SourceRecord]) -> bool:
        return any(node.drugs.pack_in(members) for _, members in order)

    left, medicines = (
        _orders(node, kept.given),
        list[tuple[list[SourceRecord], list[SourceRecord]]](),
    )
    for codes, second in _orders(node, copy.given):
        at = next((at for at, (others, _) in enumerate(left) if others == codes), None)
        first = [] if at is None else left.pop(at)[1]
        # A scanned pack has really left. The same one twice is a discrepancy of its own.
        if first and not (has_pack(first) and has_pack(second)):
            medicines.append((second, first) if has_pack(second) else (first, second))
    return medicines


def _compared(node: VisitsContext, kept: _Saving, copy: _Saving) -> Doubled | None:
    medicines = _in_both(node, kept, copy)
    visits = (kept.visit, copy.visit) if kept.visit and copy.visit else None
    if visits and origin_event_in(visits[0][1]) == origin_event_in(
        visits[1][1]
    ):  # both ended one check-in
        visits = None
    if not (medicines or visits):
        return None
    return Doubled(record=copy.first, day=copy.day, medicines=medicines, visits=visits)


def doubled_rows(node: VisitsContext, opened: OpenedChart, since_day: int) -> Iterator[DayListRow]:
    """One patient's questions for *Today*, which name no restricted medicine."""
    for each in doubled_in(node, opened):
        names = [_pair_text(opened, *pair) for pair in each.medicines]
        names += [say("Consultation fee")] if each.visits else []
        if (day := day_number_of(each.day) or 0) >= since_day:
            yield DayListRow(
                on=DayList.TWICE, record=each.record, day=day, text=join_parts("; ", names)
            )


def _pair_text(
    opened: OpenedChart, kept: Sequence[SourceRecord], copy: Sequence[SourceRecord]
) -> str:
    if not opened.unrestricted.issuperset(record for record, _ in (*kept, *copy)):
        return say("Medicine")
    first, second = medicine_order_in(kept[0][1]), medicine_order_in(copy[0][1])
    name = say_as("medicine", first.product)
    if first.amount == second.amount:
        return name
    return say(
        "{0}: {1} or {2}; choosing “Once” keeps the first amount", name, first.amount, second.amount
    )


class CountedOnce(Written, Redacted, kw_only=True):
    """The answer that something was entered twice, and happened once."""

    to_do: tuple[str, ...] = ()
    """What a person must still do, such as give money back."""


class DoubledEntries:
    """The part of ``node.visits`` that answers "once or twice?"."""

    def __init__(self, node: VisitsContext) -> None:
        self._node = node

    async def _question(self, record: bytes) -> tuple[bytes, OpenedChart, Doubled]:
        node, entry = self._node, self._node.find(record)
        if entry is None or not node.patients.is_known(patient := entry.envelope.subject):
            raise NotFound("no such record is here", hint="`p2pmed visits today`")
        await read_rows(node)
        opened = await node.charts._open(patient)
        if found := next((e for e in doubled_in(node, opened) if e.record == record), None):
            return patient, opened, found
        raise Conflict(
            say("a colleague has already dealt with this, or the record has changed"),
            hint="`p2pmed visits today`",
        )

    @act(CARE, example="77c0", words=formatters.once, reads_to="decide")
    async def once(self, record: Record) -> CountedOnce:
        """Confirm that a medicine or fee entered on two laptops happened only once.

        The copy leaves the chart and the bill, and returns to the stock. Of two visits, one becomes
        a later treatment of the other, with all else that it has.
        """
        node, (patient, opened, found) = self._node, await self._question(record)
        items, written = {each.id: each for each in opened.items}, RecordBatch(node, patient)
        copies = [each for _, copy in found.medicines for each in copy]
        await node.patients._must_have_role(patient, [each for each, _ in copies])
        for each, _ in copies:
            written.withdraw(each, items[each].patient, reason=TWICE)
        if found.visits:
            (_, kept), (copy, members) = found.visits
            if node.hooks.has_claim(items[copy].patient, copy):
                raise Conflict(
                    say(
                        "an insurance claim was made for the second visit: withdraw that claim "
                        "first"
                    )
                )
            origin = replace(resource_origin(members), event="", follows=origin_event_in(kept))
            raw = with_origin(as_joined(items[copy].resource or b""), origin)
            written.add(raw, instead=copy, reason=TWICE)
        await self._add_answer(written, patient, record, "once")
        async with returning(node, copies) as rows:
            written.local += rows
            receipts = await written.write()
        if refused := next((each for each in receipts if not each.verdict.applied), None):
            raise Conflict(refused.meaning, code="refused")
        billed = found.visits[0][0] if found.visits else copies[0][0]
        to_do = await node.hooks.money_to_settle(patient, billed)
        to_do += (*node.medicines.loose.counted_since(dict(copies).values()),)
        return CountedOnce(receipt=receipts[-1], to_do=to_do)

    @act(CARE, example="77c0", partly=True, reads_to="decide")
    async def twice(self, record: Record) -> Receipt:
        """Confirm that what was entered on two laptops really happened twice."""
        patient, *_ = await self._question(record)
        written = RecordBatch(self._node, patient)
        await self._add_answer(written, patient, record, "twice")
        return (await written.write())[-1]

    async def _add_answer(
        self, written: RecordBatch, patient: bytes, record: bytes, said: str
    ) -> None:
        about = (await patient_context_of(self._node, patient, None)).about
        written.add(task(about, kind="compared", result=said, record=answer_name(record)))
