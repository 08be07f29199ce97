"""Works out what the receiver of an open referral lacks after the record has changed.

It compares the record with what was sent so far, so any of the sender's computers can do it, at any
time and again. Implements ``spec/care.md``, section 3c.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import batched
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from p2pmed.errors import REQUEST_ERRORS, DecodeError
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.referrals.chart_part import ChartPart
from p2pmed.medical.care.referrals.later_entries import due_entries, followed_parts
from p2pmed.medical.care.referrals.later_stops import LaterStops, may_be_stop
from p2pmed.medical.care.referrals.lent_keys import copy_of, quoted
from p2pmed.medical.care.referrals.onward_quotes import ReceivedQuote, received_quotes
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.common_elements import is_void, resource_status
from p2pmed.medical.patient.chart import WITHDRAWN_MARKS, Chart, OpenedChart, with_quoted
from p2pmed.medical.patient.timelines import Said, said_of
from p2pmed.medical.record.access.addenda import (
    LATER_ENTRIES,
    LINES_CHARS_MAX,
    NO_KEY,
    Addendum,
    EntryOutcome,
    NewVersion,
    QuotedEntry,
    QuoteUpdate,
    SentRecords,
    addendum_draft,
    last_update,
    letter_line_id,
    valid_versions,
)
from p2pmed.medical.record.access.ended_access import is_stopped
from p2pmed.medical.record.access.lent_records import version_key
from p2pmed.medical.record.access.lookups import category_of
from p2pmed.medical.record.access.pieces import is_erased
from p2pmed.medical.record.access.quoted_copies import EntryCopy, copy_drafts, referral_copies
from p2pmed.medical.record.access.refiled_categories import current_category
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.keys.case_keys import RECORDS_MAX, RecordKey
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.origins import original_order_id, resource_origin
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import all_record_versions, amendments
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals.context import ReferralsContext
    from p2pmed.medical.patient.timelines import TimelineItem

PRESCRIBED: Final = "MedicationRequest"
_WITHHELD: Final = QuoteUpdate(EntryOutcome.WITHHELD, (), "")


async def due_addenda(
    node: ReferralsContext, patient: bytes, referral: bytes, sender: str
) -> list[Draft]:
    """The addenda that an open referral of the place ``sender`` lacks.

    Once the patient has ended its access, they say what has changed, and not how.
    """
    lent, is_over = node.opener.lent_records, is_stopped(node.desk, patient, referral)
    key, sent = lent.case_key(patient, referral), lent.sent(patient, referral)
    if key is None or sent is None or (letter := node.find(referral)) is None:
        return []
    quotes, parts = lent.quotes(patient, referral), followed_parts(node, letter)
    records = [*filter(node.find, (*sent.first, *sent.added))]
    withdrawn = _withdrawn(node, records)
    pairs, changed, record = [(each, each) for each in records], [], None
    if parts or quotes or withdrawn or _may_have_stops(node, letter):
        record = await _Record.read(node, letter)
        pairs += record.successors(records, withdrawn, parts)
        changed = [*_changed_quotes(node, patient, record, quotes, key, sender, is_over=is_over)]
    notes = [*_quote_notes(node, patient, changed, key, sender)]
    closed = {*RESTRICTED_CATEGORIES} - {*node.referrals._shared_categories(patient, referral)}
    new = [*_new_versions(node, sent, pairs, closed, is_over=is_over)]
    if record and parts:
        keys, copies = due_entries(node, letter, *await record.chart(), _going(new, changed))
        new += keys
        notes += copy_drafts(node, LATER_ENTRIES.subject(key), key, copies)
    batches = batched(new, RECORDS_MAX, strict=False)
    return [*(addendum_draft(node, patient, key, Addendum(e, None, ())) for e in batches), *notes]


class _ChangedQuote(NamedTuple):
    quote: QuotedEntry
    update: QuoteUpdate
    source: _Record | ReceivedQuote


def _withdrawn(node: ReferralsContext, records: Sequence[bytes]) -> list[bytes]:
    return [e for e in records if not valid_versions(node, all_record_versions(node.state(), e))]


def _going(keys: Sequence[NewVersion], changed: Sequence[_ChangedQuote]) -> set[bytes]:
    """The entries that are about to go in place of earlier ones."""
    quoted_again = (record for each in changed for record in each.update.versions)
    return {*(each.key.record for each in keys), *quoted_again}


def _may_have_stops(node: ReferralsContext, letter: Entry) -> bool:
    with skipping_unreachable():
        return any(may_be_stop(node, e, letter) for e in node.desk.about(letter.envelope.subject))


def _new_versions(
    node: ReferralsContext,
    sent: SentRecords,
    pairs: Sequence[tuple[bytes, bytes]],
    closed: Container[Category | None],
    *,
    is_over: bool,
) -> Iterator[NewVersion]:
    """The keys that are due. A pair is a record that went along, and it or its rewriting."""
    known = set(sent.told)
    for old, record in pairs:
        entry = node.find(old)
        assert entry is not None
        for version in _due(node, entry, record, closed):
            if version in known:
                continue
            known.add(version)
            with suppress(*REQUEST_ERRORS, DecodeError):  # a colleague will send it
                key = version_key(node, entry.envelope.subject, version)
                key = RecordKey(version, NO_KEY) if is_over else key
                yield NewVersion(key, b"" if record == old else old)


def _due(
    node: ReferralsContext, sent: Entry, record: bytes, closed: Container[Category | None]
) -> list[bytes]:
    """The versions that the receiver is to have; none of a record that is erased, or has moved
    into one of the ``closed`` categories since it was ``sent``.
    """
    if node.people.is_about(sent):
        return [e.id for e, _ in node.people.versions(sent.envelope.subject) if not e.retracted]
    versions = all_record_versions(state := node.state(), record)
    if any(is_erased(node.desk, each) for each in filter(None, map(node.find, versions))):
        return []
    # The receiver takes a newest version that it cannot open for a restriction.
    due = [*valid_versions(node, versions), *(e for e in versions if not amendments(state, e))]
    kept = [current_category(node, record), *(category_of(node, node.find(each)) for each in due)]
    return [] if any(e in closed and e != category_of(node, sent) for e in kept) else due


def _changed_quotes(
    node: ReferralsContext,
    patient: bytes,
    record: _Record,
    quotes: Sequence[QuotedEntry],
    key: CategoryKey,
    sender: str,
    *,
    is_over: bool,
) -> Iterator[_ChangedQuote]:
    received = received_quotes(node, patient)
    for quote in quotes:
        source = record if record.has(quote) else received.get(quote.record, record)
        update = source.update_of(quote)
        last = last_update(node, quote, key, sender)[1]
        if is_over and update and update != last and update.outcome is EntryOutcome.CORRECTED:
            update = replace(update, outcome=EntryOutcome.AWAITED, text="")
        if update and update != last:
            yield _ChangedQuote(quote, update, source)


def _quote_notes(
    node: ReferralsContext,
    patient: bytes,
    changed: Sequence[_ChangedQuote],
    key: CategoryKey,
    sender: str,
) -> Iterator[Draft]:
    copied = referral_copies(node, patient, key, sender) if changed else {}
    for quote, update, source in changed:
        if update.outcome is EntryOutcome.CORRECTED and quote.record in copied:
            yield from copy_drafts(node, quote.subject(key), key, source.copies(update.versions))
        yield addendum_draft(node, quote.subject(key), key, Addendum((), update, ()))


class _Record:
    """A patient's record at the sender."""

    def __init__(
        self, node: ReferralsContext, patient: bytes, items: Sequence[TimelineItem], said: Said
    ) -> None:
        self._node, self._patient, self._said = node, patient, said
        self._items: Mapping[bytes, TimelineItem] = {each.id: each for each in items}
        self._stops = LaterStops(node, self._items, said.members)

    @classmethod
    async def read(cls, node: ReferralsContext, letter: Entry) -> _Record:
        with reads_to("select"), skipping_unreachable():
            items = await node.timelines.held_items(
                letter.envelope.subject, person=True, bundles=True, purpose=Purpose.UPKEEP
            )
            said = await said_of(node, items, clinic_today(node).isoformat())
            record = cls(node, letter.envelope.subject, items, said)
            await record._stops.find(letter)
        return record

    async def chart(self) -> tuple[OpenedChart, Chart]:
        """Her chart, with what the letters to this place quote."""
        node = self._node
        with reads_to("select"), skipping_unreachable():
            items, sources = await with_quoted(node, self._patient, [*self._items.values()])
            opened = replace(await node.charts._open_items(self._patient, items), quoted=sources)
        return opened, await node.charts._build(opened)

    def has(self, quote: QuotedEntry) -> bool:
        """Whether the quoted entry itself opens here."""
        return quote.record in self._said

    def copies(self, records: Sequence[bytes]) -> list[EntryCopy]:
        """These entries, for the receiver's chart."""
        return [copy_of(self._items[each], self._said.members[each]) for each in records]

    def successors(
        self, sent: Sequence[bytes], withdrawn: Sequence[bytes], followed: Container[ChartPart]
    ) -> Iterator[tuple[bytes, bytes]]:
        """Each record that went with its key, and a later one that is no version of it."""
        node = self._node
        for old in sent:
            again = self.rewritings(old) if old in withdrawn else []
            yield from ((old, each) for each in again)
            for version in valid_versions(node, all_record_versions(node.state(), old)) or again:
                stops, taken = self._stops.instead_of(version)
                # A prescription has no key to send, and a stop alone would hide that it is taken.
                keyed = [*filter(self._has_key, taken)]
                if keyed == taken or ChartPart.MEDICINES in followed:  # its copy then follows
                    yield from ((old, each) for each in (*stops, *keyed))

    def _has_key(self, record: bytes) -> bool:
        entry = self._node.find(record)
        return entry is not None and entry.kind in ("record.add", "record.amend")

    def _after_stops(self, records: Sequence[bytes]) -> list[bytes]:
        """Of a medicine or illness that has ended since: what holds of it now, or else its end."""
        found = ((each, *self._stops.instead_of(each)) for each in records)
        return [*dict.fromkeys(e for one, stops, taken in found for e in taken or stops or [one])]

    def rewritings(self, old: bytes) -> list[bytes]:
        """The medicines that a visit's correction has written in place of a withdrawn one."""
        members = self._said.members
        if old not in members:
            return []
        first = original_order_id(old, members[old])
        return [
            name
            for name, each in members.items()
            if name != old and self._holds(name)
            if resource_origin(each).corrects == first or self._is_prescribed_again(old, name)
        ]

    def _is_prescribed_again(self, old: bytes, new: bytes) -> bool:
        """A prescription has no versions: its visit gets a later one for the same medicine."""
        one, other = self._items[old], self._items[new]
        if not one.kind == other.kind == PRESCRIBED or other.recorded_ms < one.recorded_ms:
            return False
        visit, medicine = self._order(old)
        return bool(visit) and (visit, medicine) == self._order(new)

    def _order(self, record: bytes) -> tuple[str, Any]:
        members = self._said.members[record]
        return resource_origin(members).event, members.get("medicationCodeableConcept")

    def _holds(self, record: bytes) -> bool:
        members = self._said.members[record]
        is_taken_back = is_void(members) or resource_status(members) == "cancelled"
        return WITHDRAWN_MARKS.isdisjoint(self._items[record].marks) and not is_taken_back

    def update_of(self, quote: QuotedEntry) -> QuoteUpdate | None:
        """What is to be said of a quoted entry now; ``None`` if this device cannot tell."""
        versions = all_record_versions(self._node.state(), quote.record)
        if any(TimelineMark.ERASED in self._items[e].marks for e in versions if e in self._items):
            return _WITHHELD
        if not all(each in self._said for each in versions):
            return None
        now = [*filter(self._holds, versions)] or self.rewritings(quote.record)
        if not quote.was_restricted and any(self._items[e].is_restricted for e in now or versions):
            return _WITHHELD
        return self._compared(quote, self._after_stops(now))

    def _compared(self, quote: QuotedEntry, now: Sequence[bytes]) -> QuoteUpdate | None:
        """How the entries that stand for a quoted one ``now`` differ from its line."""
        lines = [quoted(*self._said[each]) for each in now or [quote.record]]
        is_same = [*map(letter_line_id, lines)] == [quote.line]
        if not now:
            was_so = is_same and WITHDRAWN_MARKS.isdisjoint(self._items[quote.record].marks)
            return None if was_so else QuoteUpdate(EntryOutcome.WITHDRAWN, (), "")
        # That a prescription was filled changes its line, and corrects nothing.
        is_stopped = resource_status(self._said.members[quote.record]) == "stopped"
        if is_same or ([*now] == [quote.record] and not is_stopped):
            return QuoteUpdate(EntryOutcome.UNCHANGED, tuple(now), "")
        text = "\n".join(lines)[:LINES_CHARS_MAX]
        return QuoteUpdate(EntryOutcome.CORRECTED, tuple(now[:RECORDS_MAX]), text)
