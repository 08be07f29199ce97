"""Sending a patient to another facility, and having the results back. ``node.referrals``.

Rule of this file: the receiver reads what was referred, and nothing else: single records by their
own keys, categories by a grant that ends with the referral. Results come back under the
referral's key, which the village holds too. Implements
``spec/care.md``, sections 3 and 4.
"""

from __future__ import annotations

import contextlib
from collections.abc import Container, Iterable, Mapping, Sequence
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Annotated, Any, Unpack, cast

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import REQUEST_ERRORS, Conflict, DecodeError, Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Day
from p2pmed.functions.function import Says, act
from p2pmed.functions.hooks import Result
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.program_arguments import wrong_type
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, CARE
from p2pmed.functions.typed_lookups import day_text
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.fields import check_body
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.argument_types import (
    Categories,
    Facility,
    Hidden,
    LeaveEnd,
    Patient,
    Record,
    Resource,
)
from p2pmed.medical.care.inbox import INBOX, InboxItem, paper_answer
from p2pmed.medical.care.referrals.answers import (
    AgreedWindows,
    AllReferrals,
    ChangedWindows,
    ReferralCase,
    ReferralOverview,
    Sent,
    Skimmed,
)
from p2pmed.medical.care.referrals.argument_types import (
    HowSoon,
    LeftOutParts,
    Orders,
    ReferralId,
    Window,
)
from p2pmed.medical.care.referrals.arrival import patient_of_arrived
from p2pmed.medical.care.referrals.chart_part import ChartPart
from p2pmed.medical.care.referrals.contents import choose_contents, omitted_names, skimmed_lines
from p2pmed.medical.care.referrals.delivery import ReferralDelivery, delivery_of, remedy_for
from p2pmed.medical.care.referrals.denials import without_denials
from p2pmed.medical.care.referrals.endings import (
    CLOSING,
    ReferralEnding,
    SendersEndings,
    closed_keys,
    ending_of,
    unusual_reason,
)
from p2pmed.medical.care.referrals.exam_windows import CODES_MAX, DAYS_MAX, ExamWindows
from p2pmed.medical.care.referrals.examinations import Examinations, examinations, windows_here
from p2pmed.medical.care.referrals.exams import Warned
from p2pmed.medical.care.referrals.formatters import agreed, examined, listed, sent, shown
from p2pmed.medical.care.referrals.later_entries import (
    count_unsent_others,
    followed_parts,
    unsent_entries,
)
from p2pmed.medical.care.referrals.lent_keys import lend
from p2pmed.medical.care.referrals.rules import (
    LETTER_TYPE,
    Letter,
    ReferralAccept,
    ReferralClose,
    referral_row,
)
from p2pmed.medical.care.referrals.service_request import service_request
from p2pmed.medical.care.referrals.views import REFERRALS_VIEW, RETURNED
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.resources import read_resource, reread_resource
from p2pmed.medical.fhir.secrecy import (
    RestrictedWords,
    hinted_restriction,
    with_restriction_choices,
)
from p2pmed.medical.offices import refuse_until_successor
from p2pmed.medical.patient.chart import Chart, OpenedChart
from p2pmed.medical.patient.importing import Sure, check_record
from p2pmed.medical.record.access.addenda import (
    EntryOutcome,
    QuotedEntry,
    SentRecords,
    followed_lists_key,
    with_fates,
)
from p2pmed.medical.record.access.case_texts import (
    Islands,
    own_records,
    referral_parties,
    refuse_closed,
    sealed_drafts,
)
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.lent_records import person_keys
from p2pmed.medical.record.access.lookups import category_of, ending_refs, facility_refs, log_ref
from p2pmed.medical.record.access.own_types import own_record_fhir
from p2pmed.medical.record.access.parties import refuse_leaver
from p2pmed.medical.record.access.passed_results import passed_keys
from p2pmed.medical.record.access.people import entries_of_histories
from p2pmed.medical.record.access.pieces import must_be_whole
from p2pmed.medical.record.access.quoted_copies import copy_drafts
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.access.record_category import carried_category, decide_categories
from p2pmed.medical.record.access.refiled_categories import (
    current_category,
    is_closed_now,
    refilings,
)
from p2pmed.medical.record.access.returned_records import with_withdrawals, without_withdrawn
from p2pmed.medical.record.attachments import LATE_FILES_MS
from p2pmed.medical.record.consent import Purpose, patient_grants
from p2pmed.medical.record.decided_entries import sealed_category
from p2pmed.medical.record.grant_sources import within
from p2pmed.medical.record.keys.case_keys import (
    RECORDS_MAX,
    CaseKeys,
    RecordKey,
    new_case_key,
    wrap_case,
)
from p2pmed.medical.record.keys.keyring import Category, CategoryKey, WrappedKeys
from p2pmed.medical.record.patients import PatientRegister
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.record.records import RecordAdd, RecordAmend
from p2pmed.medical.record.referrals import (
    REFERRAL_PURPOSE,
    REFERRAL_TABLE,
    RESULTS,
    ReferralRow,
    ReferralSend,
    ResultReturn,
    Urgency,
    as_it_stands,
)
from p2pmed.medical.record.sealed_body import body_key
from p2pmed.medical.record.typed.record_types import is_own_value
from p2pmed.medical.record.withdrawals import standing_withdrawals
from p2pmed.mesh.expulsions import is_expelled
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import Moment, Redacted, replace
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals.context import ReferralsContext


LETTER_BYTES_MAX = 256 * 1024
TEXT_CHARS_MAX = 64 * 1024


class Referral(Redacted, kw_only=True):
    """One referral, as the ledger shows it to everybody."""

    id: bytes
    patient: bytes
    row: ReferralRow
    results: tuple[bytes, ...]


def _followed_key(leave_out: Container[ChartPart]) -> list[RecordKey]:
    """What tells both sides which lists the sender keeps current."""
    parts = [each for each in ChartPart if each not in leave_out]
    return [followed_lists_key(parts)] if parts else []


class Referrals:
    """``node.referrals``: send patients to another facility, and get results back."""

    def __init__(self, node: ReferralsContext) -> None:
        self._node = node
        self._island = Islands(node, REFERRAL_PURPOSE)
        self._senders_endings = SendersEndings(node)

    def all(self, *, patient: bytes = b"", place: str | None = None) -> list[Referral]:
        """Referrals known here: of one patient, or to one ``place``; the urgent ones first."""
        rows = REFERRAL_TABLE.scan(self._node.state(), patient)
        return self._keyed(patient + key for key, row in rows if place in (None, row.to))

    def _not_closed(self) -> list[Referral]:
        """The referrals that nobody has closed or erased, the urgent ones first."""
        keys = self._node.views.query(REFERRALS_VIEW, "SELECT key FROM referral WHERE closed = 0")
        return [each for each in self._keyed(key for (key,) in keys) if not each.row.closed]

    def _ended(self, skipped: Container[str] = ()) -> list[tuple[Referral, ReferralEnding]]:
        """Internal: last year's closed referrals but for the ids ``skipped``, the newest first."""
        keys = (key for key in closed_keys(self._node) if key[16:].hex() not in skipped)
        found = ((e, end) for e in self._keyed(keys) if (end := ending_of(self._node, e)))
        return sorted(found, key=lambda pair: -pair[1].at_ms)

    def _by_id(self, referral: bytes) -> Referral | None:
        """The referral that this transaction sent, if it is known here."""
        sql = "SELECT key FROM referral WHERE id = ?"
        keys = self._node.views.query(REFERRALS_VIEW, sql, (referral,))
        found = [key for (key,) in keys]
        if not found and (entry := self._node.find(referral)):  # it came with a visitor's record
            found = [entry.envelope.subject + referral]
        return next(iter(self._keyed(found)), None)

    def _referred_patients(self, place: str) -> dict[bytes, set[bytes]]:
        """Hook: the patients of current referrals between this place and ``place``, or any.

        Each has the entries that went along. The urgent ones come first.
        """
        node, found = self._node, dict[bytes, set[bytes]]()
        sql = "SELECT key FROM referral WHERE closed = 0 OR sent_ms > ?"
        keys = node.views.query(REFERRALS_VIEW, sql, (node.desk.now_ms() - LATE_FILES_MS,))
        for each in self._keyed(key for (key,) in keys):
            is_sent = clinic_of(node.desk).is_own(each.row.author)
            other = each.row.to if is_sent else each.row.place
            if (is_sent or self._came(each)) and (not place or place_covers(place, other)):
                sent = node.opener.lent_records.sent(each.patient, each.id)
                found.setdefault(each.patient, set()).update(sent.keys if sent else ())
        return found

    async def _answered(self, place: str, seen: Container[str]) -> list[Referral]:
        """A facility's referrals that have a result whose id, in hex, is not in ``seen``."""
        await self._node.views.refresh(REFERRALS_VIEW, RETURNED)
        sql = """SELECT referral.key, result FROM referral_result CROSS JOIN referral USING (id)
            WHERE sender = ?"""
        rows = self._node.views.query(RETURNED, sql, (place,))
        return self._keyed({key: None for key, result in rows if result.hex() not in seen})

    async def _answer_counts(self, several: Sequence[Referral]) -> dict[bytes, int]:
        """By referral, how many entries answer it, under whichever key they came."""
        node = self._node
        ours = [e for e in several if self._came(e) or clinic_of(node.desk).is_own(e.row.author)]
        if not ours or not node.sessions.unlocked:
            return {each.id: len(each.results) for each in several}
        await node.views.refresh(INBOX, patients={each.patient for each in ours})
        return {each.id: self._count_answers(each) async for each in node.desk.paced(several, 16)}

    def _count_answers(self, referral: Referral) -> int:
        """As ``answer_counts``, of one referral, and as far as the inbox has read."""
        inbox = self._node.inbox
        count = inbox.own_answers if self._came(referral) else inbox.answers_in_record
        return len(referral.results) + count(referral.patient, referral.id)

    def _came(self, referral: Referral) -> bool:
        return clinic_of(self._node.desk).has_place(referral.row.to)

    def _delivery(self, referral: Referral, *, is_answered: bool = False) -> ReferralDelivery:
        """Whether the receiver has a referral, as far as is known here."""
        found = delivery_of(self._node, referral.patient, referral.id, referral.row)
        return ReferralDelivery.RECEIVED if is_answered else found

    def _keyed(self, keys: Iterable[bytes]) -> list[Referral]:
        state, found = self._node.state(), []
        for key in filter(self._is_listed, keys):
            if (row := REFERRAL_TABLE.get(state, key)) is not None:
                row = as_it_stands(state, key, row)
                results = tuple(name for name, _ in RESULTS.scan(state, key[16:]))
                found.append(Referral(id=key[16:], patient=key[:16], row=row, results=results))
        return sorted(found, key=lambda each: (bool(each.row.closed), -each.row.urgency, each.id))

    def _is_listed(self, key: bytes) -> bool:
        """A laptop that was put out lists only the referrals whose keys it had."""
        node = self._node
        if (me := member(node.state(), node.key)) is None or not is_expelled(node.state(), me):
            return True
        return node.sessions.unlocked and bool(
            node.opener.lent_records.case_key(key[:16], key[16:])
        )

    async def _letter(self, referral: bytes) -> Letter:
        """Decrypt a referral's letter. Raises ``Denied`` if it is not addressed to this device."""
        entry, body = self._sent(referral)
        self._island.refuse_withdrawn(entry)
        letter, kind = await self._read(entry, body)
        if self._needs_own_keys(entry, body):
            text = f"{letter.reason}; {letter.text}"
            secret = await in_thread_if_large(
                len(text), sealed_category, kind, partial(hinted_restriction, text)
            )
            patient, along = entry.envelope.subject, map(self._node.find, letter.records)
            is_closed = any(each and is_closed_now(self._node, each, [patient]) for each in along)
            if is_closed or self._island.lacks_key(patient, secret):
                raise Denied("this computer has no access to this entry")
        return letter

    async def _referral_text(self, referral: bytes) -> str:
        """Hook: the text of a letter, as it was signed."""
        return (await self._letter(referral)).text

    async def _letter_now(self, referral: bytes) -> Letter:
        """As ``letter``, with each entry that it quotes as that stands now. Nobody signed this."""
        letter, patient = await self._letter(referral), self._known(referral).patient
        fates = self._node.opener.lent_records.quote_fates(patient, referral)
        return replace(letter, text=with_fates(letter.text, fates))

    def _needs_own_keys(self, entry: Entry, body: ReferralSend) -> bool:
        """Earlier versions gave colleagues every letter's key, and a no takes none away."""
        is_colleagues = self._island.is_colleagues(entry) and not clinic_of(
            self._node.desk
        ).has_place(body.to)
        row = referral_row(self._node.state(), entry.envelope.subject, entry.id)
        has_ended = row is not None and row.has_ended(self._node.opener.now_ms())
        return is_colleagues or has_ended or self._island.is_declined(entry)

    async def _read(self, entry: Entry, body: ReferralSend) -> tuple[Letter, str]:
        patient, referral = entry.envelope.subject, entry.id
        case = self._island.keys(patient, body.wraps)
        await self._announce_open(patient, referral, [entry])
        return self._open_letter(entry, body, case)

    def _open_letter(self, entry: Entry, body: ReferralSend, case: CaseKeys) -> tuple[Letter, str]:
        """Open a letter; return it and its sealed type."""
        opened = self._island.open(entry, body.sealed, case.key)
        return codec.decode(opened.resource, Letter, limit=LETTER_BYTES_MAX), opened.type

    def _referral_restriction(self, patient: bytes, referral: bytes) -> Category | None:
        """Hook: the category of a restricted referral. Nothing of its letter leaves this method.

        At the sender it also counts if its reason or one of its records was restricted later.
        """
        if (found := self._unshown(patient, referral)) is None:
            return None
        letter, kind = found
        text = f"{letter.reason}; {letter.text}"
        return sealed_category(kind, partial(hinted_restriction, text)) or self._since(
            patient, letter
        )

    def _shared_categories(self, patient: bytes, referral: bytes) -> tuple[Category, ...]:
        """Internal: the categories that a referral shares whole."""
        found = self._unshown(patient, referral)
        return found[0].categories if found else ()

    def _unshown(self, patient: bytes, referral: bytes) -> tuple[Letter, str] | None:
        """As ``_letter``, for a decision: no person reads it."""
        node, entry = self._node, self._node.find(referral) if referral else None
        body = node.body(entry) if entry and entry.envelope.subject == patient else None
        key = node.opener.lent_records.case_key(patient, referral) if body else None
        if not (entry and key and isinstance(body, ReferralSend)):
            return None
        try:
            with reads_to("select"):
                return self._open_letter(entry, body, CaseKeys(key=key, records=()))
        except (*REQUEST_ERRORS, DecodeError):  # erased, or not whole yet
            return None

    def _since(self, patient: bytes, letter: Letter) -> Category | None:
        """The category of an open letter's reason or record, if one was restricted by hand."""
        node = self._node
        refiled = (
            current_category(node, each) for each in letter.records if refilings(node, [each])
        )
        with (
            with_restriction_choices()
        ):  # a reason that is sensitive by itself was left open on purpose
            words = (
                RestrictedWords()
                if hinted_restriction(letter.reason)
                else node.restricted.known(patient)
            )
            named = words.hints_at(letter.reason) if words.words else None
        return named or next((each for each in refiled if each in RESTRICTED_CATEGORIES), None)

    async def records(self, referral: bytes) -> list[Result]:
        """Decrypt the records that were attached to a referral, each in its newest version.

        Those that have not arrived, were withdrawn or erased, or are now restricted beyond the
        referral are left out. The patient's details are in ``node.people``.
        """
        entry, body = self._sent(referral)
        patient = entry.envelope.subject
        self._island.refuse_withdrawn(entry)
        case = self._island.keys(patient, body.wraps)
        sent = self._node.opener.lent_records.sent(patient, referral) or SentRecords(
            self._node, {each.record: each.key for each in case.records}, ()
        )
        keys = sent.keys
        here = {e.id: e for e in map(self._node.find, keys) if e and e.envelope.subject == patient}
        await self._announce_open(patient, referral, [entry, *here.values()])
        first = (*self._open_letter(entry, body, case)[0].records, *sent.added)
        opened = [await self._lent(keys[e], here[e]) for e in sent.standing(first) if e in here]
        shown = [*filter(None, opened), *await self._by_own_keys(patient, sent.awaited(first))]
        if self._needs_own_keys(entry, body):
            shown = [each for each in shown if not await self._is_closed_here(patient, each)]
        shown = await self._island.allowed(entry, shown)
        self._refuse_ended(patient, referral)  # a long record takes seconds
        return shown

    async def _by_own_keys(self, patient: bytes, versions: Sequence[bytes]) -> list[Result]:
        """Those that this device reads without the referral, as by a grant."""
        items = await self._node.timelines.held_items(patient, only={*versions}) if versions else []
        return [
            Result(
                id=e.id,
                author=e.author,
                resource=e.resource,
                kind=e.kind,
                occurred_ms=e.occurred_ms,
            )
            for e in items
            if e.resource and e.id in versions
        ]

    async def _is_closed_here(self, patient: bytes, lent: Result) -> bool:
        if (entry := self._node.find(lent.id)) and is_closed_now(self._node, entry, [patient]):
            return True
        if self._node.patients._category_of(entry) is not None:
            return False
        secret = await in_thread_if_large(len(lent.resource), carried_category, lent.resource)
        return self._island.lacks_key(patient, secret)

    async def _announce_open(
        self, patient: bytes, referral: bytes, entries: Sequence[Entry]
    ) -> None:
        """Tell of it, then ask again: leave may have ended while the disk was written."""
        await self._node.reader.reading(entries, about=patient, under=referral)
        self._refuse_ended(patient, referral)

    def _refuse_ended(self, patient: bytes, referral: bytes) -> None:
        row = referral_row(self._node.state(), patient, referral)
        if row is None:
            raise NotFound("this referral is not known here, or is not valid")
        # The sender keeps its own letter for as long as it reads her record anyway.
        is_sender = clinic_of(self._node.desk).is_own(row.author)
        if not is_sender or self._island.lacks_key(patient, Category.GENERAL):
            refuse_closed(row.closed, row.until, self._node.opener.now_ms())

    async def _lent(self, key: bytes, entry: Entry) -> Result | None:
        body = self._node.body(entry)
        if not isinstance(body, PatientRegister | RecordAdd | RecordAmend):
            return None
        try:
            opened = await self._node.opener.open_by(body.sealed, entry, key)
        except (*REQUEST_ERRORS, DecodeError):
            return None
        return Result(
            id=entry.id,
            author=entry.author,
            resource=opened.resource,
            kind=opened.type,
            occurred_ms=opened.occurred_ms,
        )

    async def _results(self, patient: bytes, referral: bytes = b"") -> list[Result]:
        """The readable results that came back from one referral, or from all of a patient's.

        A closed referral's results stay readable to the sender, to the patient and to the facility
        that wrote them. Those that were withdrawn are left out.
        """
        return without_withdrawn(await self._returned(patient, referral))

    async def _returned(self, patient: bytes, referral: bytes = b"") -> list[Result]:
        """As ``results``, with those that were withdrawn, and with the withdrawals."""
        found: list[Result] = []
        for each in self.all(patient=patient):
            if (referral and each.id != referral) or not each.results:
                continue
            entry, body = self._sent(each.id)
            try:
                case = self._island.keys(patient, body.wraps)
            except Denied, NotFound, DecodeError:
                found += await self._passed(each)
                continue
            here = self._island.worth_opening(
                entry, filter(None, map(self._node.find, each.results))
            )
            if self._has_ended(each):
                here = [at for at in here if clinic_of(self._node.desk).is_own(at.author)]
            await self._node.reader.reading(here, about=patient, under=each.id)
            opened = [await self._open_result(at, case.key, each.row.author) for at in here]
            allowed = await self._island.allowed(entry, filter(None, opened))
            # A long result takes seconds, in which the leave may end.
            has_ended = any(map(self._has_ended, self._keyed([patient + each.id])))
            found += (
                result
                for result in allowed
                if not has_ended or clinic_of(self._node.desk).is_own(result.author)
            )
        return with_withdrawals(self._node, found)

    async def _passed(self, referral: Referral) -> list[Result]:
        """The results of others' referral that this device reads by a grant of their category."""
        node, patient = self._node, referral.patient
        keys = passed_keys(node, patient)
        here = [*filter(None, (node.find(each) for each in referral.results if each in keys))]
        if not here:
            return []
        await node.reader.reading(here, about=patient)
        opened = [await self._open_result(at, keys[at.id], referral.row.author) for at in here]
        keys = passed_keys(node, patient)  # the grant may have ended meanwhile
        return [each for each in opened if each and each.id in keys]

    def _has_ended(self, referral: Referral) -> bool:
        """Whether this device is of the receiver's side, and its leave has ended."""
        row = referral.row
        if clinic_of(self._node.desk).is_own(row.author):
            return False
        return row.has_ended(self._node.opener.now_ms())

    async def _open_result(
        self, entry: Entry, key: CategoryKey | bytes, sender: bytes
    ) -> Result | None:
        """Decrypt a result with its referral's key, or with its own."""
        body = self._node.body(entry)
        if not isinstance(body, ResultReturn):
            return None
        try:
            must_be_whole(entry)
            own = key if isinstance(key, bytes) else body_key(body.sealed, key)
            opened = await self._node.opener.open_by(body.sealed, entry, own)
            raw, secret = opened.resource, None
            resource = await in_thread_if_large(len(raw), reread_resource, raw)
            if self._island.is_for_colleague(entry, sender):
                secret = await in_thread_if_large(len(raw), carried_category, raw)
            must_be_whole(self._node.find(entry.id) or entry)  # it may have been erased meanwhile
            if self._island.withholds(entry, sender, secret):
                return None
        except (*REQUEST_ERRORS, DecodeError):
            return None
        return Result(
            id=entry.id,
            author=entry.author,
            resource=opened.resource,
            kind=resource.type,
            occurred_ms=resource.occurred_ms,
        )

    def _known(self, referral: bytes) -> Referral:
        if (found := self._by_id(referral)) is None:
            raise NotFound("no such case is here")
        return found

    def _sent(self, referral: bytes) -> tuple[Entry, ReferralSend]:
        entry, body = self._island.entry(referral, ReferralSend)
        return entry, cast(ReferralSend, body)

    # --- sending ----------------------------------------------------------------------------

    @act(
        CARE,
        example="3f2a shan/county --reason E11 --order 4548-4",
        words=sent,
        does="Send",
        partly=True,
        reads_to="show",
    )
    async def send(
        self,
        patient: Patient,
        to: Facility,
        *,
        reason: Annotated[
            str, Says(help="the reason, as a code or in words; kept confidential", limit=256)
        ],
        text: Annotated[
            str,
            Says(
                help="a message to the receiving facility; kept confidential", limit=TEXT_CHARS_MAX
            ),
        ] = "",
        records: Annotated[
            Iterable[Record], Says(help="a record to send with the referral", items=128)
        ] = (),
        categories: Annotated[Categories, Says(help="a whole category of records to send")] = (),
        leave_out: LeftOutParts = (),
        orders: Orders = (),
        urgency: HowSoon = None,
        until_ms: LeaveEnd = 0,
        patient_agrees: Annotated[
            bool,
            Says(help="the patient has ended that facility's access, and agrees to this referral"),
        ] = False,
        actor: Hidden = b"",
    ) -> Sent:
        """Refer a patient to another facility.

        Her current allergies, medicines and illnesses go along, unless ``leave_out`` names them,
        and new ones follow while the referral is open. ``records`` (transaction ids) go along too;
        a visit's id means all its entries. A restricted entry or a file goes only by its own id.
        An entry without its own key, such as a prescription, is
        quoted in the letter, and copied for the receiver's chart. ``categories`` are shared whole,
        by a grant until ``until_ms`` (0: until the referral is closed). ``orders`` are the LOINC
        codes of requested examinations. Unless this is the patient's own clinic, the receiver's
        access is cut to this device's, and ends with it. Raises ``NotFound`` (the facility or a
        record is unknown here), ``Denied`` (this device cannot decrypt what it would share),
        ``InvalidTransaction``. If the patient has ended that facility's access, it raises
        ``Conflict`` (``access-withdrawn``), unless ``patient_agrees`` or it is an emergency.
        """
        self._island.must_treat()
        refuse_leaver(self._node.desk, patient)
        node, parties = self._node, referral_parties(self._node.desk, to)  # before any reading
        if urgency is None:
            urgency = Urgency.EMERGENCY if await node.hooks.dangers(patient) else Urgency.ROUTINE
        ended = self._ended_access(patient, to, urgency, patient_agrees=patient_agrees)
        chosen, requested = tuple(dict.fromkeys(categories)), tuple(dict.fromkeys(orders))
        found = await self._duplicates(patient, requested) if requested else []
        named = own_records(node, patient, records)
        opened, chart = await self._chart(patient)
        contents = choose_contents(opened, chart, named, leave_out)
        contents, barred = without_denials(node, patient, opened, chart, contents, chosen)
        along, text = (*contents.records, *contents.overflow), "\n".join((text, *barred))
        lent = await lend(node, patient, opened, contents, named, TEXT_CHARS_MAX - len(text))
        names, text = tuple(e.record for e in lent.keys), "\n".join((text, *lent.lines))
        text = text.removeprefix("\n")
        letter = Letter(
            reason=reason, text=text, records=names, categories=chosen, orders=requested
        )
        check_body(letter)
        person = person_keys(node, patient, room=RECORDS_MAX - len(lent.keys))
        keys = (*lent.keys, *person, *_followed_key(leave_out), *lent.allergies)
        case = self._new_case(patient, keys, lent.quotes)
        decided = await self._island.decide(patient, letter, f"{reason}; {text}", along)
        wraps = self._wrapped(case, parties, patient, secret=decided.category)
        refs, until = self._sources(patient, along, chosen, until_ms)
        given = copy_drafts(node, patient, case.key, lent.copies)
        given += [  # last: ``close`` knows them by their place, just before the letter
            node.consent.grant_draft(patient, key, categories=chosen, period=(0, until_ms))
            for key in (parties if chosen else ())
        ]
        body = partial(ReferralSend, to, urgency, until, wraps)
        drafts = sealed_drafts(
            self._island.seal_text(decided, kind=LETTER_TYPE, key=case.key, patient=patient),
            body,
            patient=patient,
            refs=tuple(dict.fromkeys((*refs, *filter(node.find, ended)))),
            before=len(given),
            actor=actor,
        )
        omitted = omitted_names(opened, chart, contents.withheld, chosen)
        return Sent(
            left_out=tuple(await self._chart_attachments(patient, omitted)),
            has_unread=opened.has_unread,
            did_not_fit=lent.did_not_fit,
            receipt=(await node.submit_drafts([*given, *drafts]))[-1],
            until=Moment(until) if until else None,
            warnings=tuple(found),
            says_who=bool(person),
            died=await node.people.died(patient),
            undeliverable=remedy_for(node, patient),
            is_after_withdrawal=bool(ended),
        )

    def _ended_access(
        self, patient: bytes, to: str, urgency: Urgency, *, patient_agrees: bool
    ) -> tuple[bytes, ...]:
        """The id of the access that the patient has withdrawn from ``to``, if she has.

        Raises ``Conflict`` unless this referral may open her record there again.
        """
        withdrawal = standing_withdrawals(self._node.desk, patient).get(to)
        if withdrawal is None:
            return ()
        if not patient_agrees and urgency != Urgency.EMERGENCY:
            raise Conflict(
                "the patient has ended this facility's access to her record",
                hint="ask her, and confirm that she agrees; an emergency referral goes at once",
                code="access-withdrawn",
                field="patient_agrees",
            )
        return (withdrawal.ended,)

    async def _chart(self, patient: bytes) -> tuple[OpenedChart, Chart]:
        with reads_to("select"), skipping_unreachable():
            opened = await self._node.charts._open(patient)
        return opened, await self._node.charts._build(opened)

    async def _omitted(self, patient: bytes, whole: Sequence[Category]) -> dict[str, bytes]:
        """Internal: by name, the chart's restricted entries outside the categories ``whole``."""
        opened, chart = await self._chart(patient)
        withheld = choose_contents(opened, chart).withheld
        return await self._chart_attachments(patient, omitted_names(opened, chart, withheld, whole))

    async def _chart_attachments(
        self, patient: bytes, omitted: dict[str, bytes]
    ) -> dict[str, bytes]:
        if omitted:  # their names are shown, and that is a reading
            await self._node.timelines.held_items(patient, person=True, only={*omitted.values()})
        return omitted

    def _sources(
        self, patient: bytes, records: Iterable[bytes], whole: Iterable[Category], until_ms: int
    ) -> tuple[tuple[bytes, ...], int]:
        """A referral's references and its end, from the grants by which this device refers.

        An emergency's hours do not limit its letter.
        """
        node = self._node
        along = filter(None, (category_of(node, node.find(each)) for each in records))
        found = node.consent.sources(patient, {Category.GENERAL, *along, *whole})
        rows = [each.row for each in found if each.row.purpose != Purpose.EMERGENCY]
        refs = node.consent.refs(patient, log_ref(node), *(row.entry for row in rows))
        return refs, within((0, until_ms), rows)[1]

    def _wrapped(
        self,
        case: CaseKeys,
        parties: Iterable[bytes],
        patient: bytes,
        *,
        secret: Category | None = None,
    ) -> tuple[WrappedKeys, ...]:
        return wrap_case(
            case,
            [*parties, *self._island.own_parties(patient, secret=secret)],
            network=self._node.network,
            patient=patient,
            purpose=REFERRAL_PURPOSE,
        )

    def _new_case(
        self, patient: bytes, lent: Sequence[RecordKey], quotes: Sequence[QuotedEntry]
    ) -> CaseKeys:
        """Make a referral's keys: a case key, ``lent``, and what fits of insurance and quotes."""
        more = [*self._node.hooks.insurance_keys(patient), *(each.as_key() for each in quotes)]
        records = {key.record: key for key in (*lent, *more)[:RECORDS_MAX]}  # each once
        key = new_case_key(self._node.desk.entropy)
        return CaseKeys(key=key, records=tuple(records.values()))

    def _windows(self) -> tuple[Mapping[str, int], int]:
        """For how many days an examination's result makes a repeat unnecessary: by LOINC code, and
        a default.

        From the ``exam.windows`` of this facility, or of the nearest area that contains it.
        """
        return windows_here(self._node.desk)

    async def _set_windows(self, days: Mapping[str, int], others: int) -> Receipt:
        """Publish how long each examination's result stays valid, here and in places below."""
        body = ExamWindows(rows=tuple(sorted(days.items())), others=others)
        return await self._node.submit(body)

    @act(CARE, name="windows", example="--days 4548-4=60", words=agreed)
    async def change_windows(
        self,
        *,
        days: Annotated[
            OneOrMore[Window],
            Says(
                option="days",
                metavar="CODE=DAYS",
                help="a test's LOINC code and the days its result stays valid, such as 4548-4=60",
                items=CODES_MAX,
            ),
        ] = (),
        others: Annotated[
            int | None,
            Says(
                metavar="DAYS",
                help="the days that results of all other tests stay valid",
                limit=DAYS_MAX,
            ),
        ] = None,
    ) -> AgreedWindows | ChangedWindows:
        """Set how many days a result stays valid, so that the examination need not be repeated.

        Only the given values of this facility's table change.
        """
        table, rest = self._windows()
        if not days and others is None:
            return AgreedWindows(days=table, others=rest)
        table, rest = {**table, **dict(days)}, rest if others is None else others
        return ChangedWindows(receipt=await self._set_windows(table, rest), days=table, others=rest)

    async def _duplicates(
        self, patient: bytes, orders: Iterable[str], *, within: int | None = None
    ) -> list[Warned]:
        """Which of the ordered examinations (LOINC) already have a result that is readable here.

        ``within`` is the maximum age in days, in place of the published validity periods. Records
        and results received through referrals count too. The read is audited. An empty result does
        not prove that there is none: ``examinations`` also reports what this device cannot read.
        """
        found = await self.examinations(patient, orders, within=within)
        return list(found.warnings)

    @act(
        CARE,
        name="check",
        example="3f2a --order 4548-4",
        reads=True,
        words=examined,
        reads_to="show",
    )
    async def examinations(
        self,
        patient: Patient,
        orders: Orders = (),
        *,
        within: Annotated[
            int | None,
            Says(
                metavar="DAYS",
                help="how many days back to look for results; the usual period if empty",
                limit=DAYS_MAX,
            ),
        ] = None,
    ) -> Examinations:
        """Check whether the patient has already had an examination.

        ``orders`` are LOINC codes. The answer also says what cannot be known here.
        """
        return await examinations(self._node, patient, orders, within=within)

    # --- answering ----------------------------------------------------------------------------

    @act(CARE, example="77c0", reads_to="decide")
    async def accept(self, referral: ReferralId, *, actor: Hidden = b"") -> Receipt:
        """Accept a referred patient.

        Raises ``NotFound`` if no such referral is here, ``Denied`` on a device that does
        not treat patients, and for a referral that is closed.
        """
        self._island.must_treat()
        state, patient = self._node.state(), self._sent(referral)[0].envelope.subject
        row = referral_row(state, patient, referral)
        if row is not None and as_it_stands(state, patient + referral, row).closed:
            raise Denied("this referral is closed", hint="ask for a new one")
        return await self._about(referral, ReferralAccept(referral=referral), actor)

    @act(CARE, example="77c0", does="Close", reads_to="decide", warns=(("referral", CLOSING),))
    async def close(
        self, referral: ReferralId, *, reason: CareReason = "done", actor: Hidden = b""
    ) -> Receipt:
        """Close a referral, and end the access that it gave.

        Access ends here and on every honest node that receives the transaction. The referral's
        grants are revoked first, so an interrupted call can be repeated. If this device does not
        manage the patient's consent, it ends only its own access.
        """
        self._island.must_treat()
        entry, body = self._sent(referral)
        patient, desk = entry.envelope.subject, self._node.desk
        if not clinic_of(desk).has_place(body.to) and not clinic_of(desk).is_own(entry.author):
            refuse_until_successor(desk, entry.author)
            raise Denied("only the sending and the receiving facility can close a referral")
        note_saved_so_far(
            say("the end of the temporary access to the record"), say("close the referral again")
        )
        for grant in await self._came_along(referral, entry, body):
            with contextlib.suppress(Denied, NotFound):
                await self._node.consent.revoke(patient, grant)
        return await self._about(referral, ReferralClose(referral=referral, reason=reason), actor)

    async def _came_along(self, referral: bytes, entry: Entry, body: ReferralSend) -> list[bytes]:
        """Grants in force that the referral itself gave: one to each receiver, just before it.

        Only the letter tells that there are any; others written shortly before are the patient's.
        """
        try:
            if not (await self._read(entry, body))[0].categories:
                return []
        except Denied, NotFound:  # not addressed to this device, or closed
            return []
        patient, parts = entry.envelope.subject, len(body.sealed.parts)
        earlier = list(islice(self._node.desk.logs.before(entry), parts, parts + len(body.wraps)))
        given = {grant.row.entry: grant for grant in patient_grants(self._node.state(), patient)}
        for count in range(1, len(body.wraps)):  # the receivers are named first
            before = reversed(earlier[:count])
            found = [given.get(each.id) for each in before]
            named = [wrapped.grantee for wrapped in body.wraps[:count]]
            if [grant and grant.row.grantee for grant in found] == named:
                return [grant.id for grant in found if grant and not grant.row.revoked]
        return []

    async def _referral_as_fhir(self, entry: Entry) -> tuple[bytes, Mapping[str, Any]]:
        """Hook: a referral's patient, and the members of its ServiceRequest."""
        return await service_request(self, self._node.desk, entry)

    @act(CARE, name="result", example="77c0 report.json", does="Send", reads_to="decide")
    async def return_result(
        self,
        referral: ReferralId,
        result: Annotated[
            Any, Resource, Says(help="one result in FHIR, the standard format for health data")
        ],
        *,
        actor: Hidden = b"",
        **sure: Unpack[Sure],
    ) -> Receipt:
        """Send a result back to the referring place.

        It is a typed record or FHIR bytes; ``sure`` as for ``node.patients.add``.
        Raises ``Denied`` if this is not the receiver, ``InvalidTransaction``.
        """
        self._island.must_treat()
        entry, body = self._sent(referral)
        must_be_whole(entry)
        if is_own_value(result):
            result = own_record_fhir(self._node.desk, result, entry.envelope.subject)
        raw = _fhir_of(result)
        resource = await in_thread_if_large(len(raw), read_resource, raw)
        if resource.type == "MedicationRequest":
            self._node.desk.require("prescription.issue")
        patient = entry.envelope.subject
        await check_record(self._node, patient, resource, sure)
        self._island.keys(patient, body.wraps)
        [resource] = await decide_categories(self._node, patient, [resource], goes_back=referral)
        case = self._island.keys(patient, body.wraps)  # it may have a fresh key now
        seal = partial(self._island.seal_result, key=case.key, patient=patient)
        drafts = sealed_drafts(
            await in_thread_if_large(len(raw), seal, resource),
            lambda sealed: ResultReturn(referral=referral, sealed=sealed),
            patient=patient,
            refs=self._node.consent.refs(patient, referral, *facility_refs(self._node)),
            actor=actor,
        )
        return (await self._node.submit_drafts(drafts))[-1]

    @act(
        CARE,
        name="paper",
        example="3f2a 'Stop metformin.' --hospital 'Shan county hospital'",
        does="Save",
        reads_to="decide",
    )
    async def enter_paper_answer(
        self,
        patient: Patient,
        words: Annotated[str, Says(help="what the letter says", limit=16_384)],
        *,
        hospital: Annotated[
            str,
            Says(
                help=(
                    "who wrote the letter; if empty, the hospital that the patient was referred to"
                ),
                limit=200,
            ),
        ] = "",
        day: Annotated[Day | None, Says(help="the letter's date; today if empty")] = None,
        referral: ReferralId | None = None,
    ) -> Receipt:
        """Enter a hospital's answer that came on paper.

        It joins the patient's record and inbox. Without ``referral`` it answers the patient's open
        referral from here, if there is exactly one and no ``hospital`` is named.
        """
        node = self._node
        sent = [e for e in self.all(patient=patient) if clinic_of(node.desk).is_own(e.row.author)]
        meant = [e for e in sent if (e.id == referral if referral else not e.row.closed)]
        if referral and not meant:
            raise NotFound.of("referral", "this referral is not known here, or is not valid")
        found = meant[0] if len(meant) == 1 and (referral or not hospital.strip()) else None
        if not (name := hospital.strip() or (found.row.to if found else "")):
            raise Invalid.of("hospital", "which hospital?", hint="enter the hospital's name")
        if not words.strip():
            raise Invalid.of("words", "no text was entered", hint="in your own words")
        raw = paper_answer(
            patient,
            hospital=name,
            words=words.strip(),
            day=clinic_today(node).isoformat() if day is None else day_text(day),
            referral=found.id if found else b"",
        )
        written = RecordBatch(node, patient)
        written.add(raw)
        return (await written.write())[-1]

    async def _about(self, referral: bytes, body: Any, actor: bytes) -> Receipt:
        patient = await patient_of_arrived(self._node, self._sent(referral)[0])
        refs = ending_refs(self._node, patient, referral, *facility_refs(self._node))
        draft = Draft(body=body, subject=patient, refs=refs, actor=actor)
        return (await self._node.submit_drafts([draft]))[-1]

    # --- reading ------------------------------------------------------------------------------

    @act(ALL_STAFF, name="list", words=listed, reads_to="list")
    async def overview(
        self,
        *,
        place: Annotated[
            str | None, Says(help="only referrals to this place, such as shan/county", limit=256)
        ] = None,
    ) -> AllReferrals:
        """List the referrals known here, urgent ones first."""
        rows = await self._described(self.all(place=place))
        return AllReferrals(tuple(ReferralOverview(**row) for row in rows))

    @act(CARE, example="77c0", words=shown, reads_to="show")
    async def show(self, referral: ReferralId) -> ReferralCase:
        """Show a referral: the letter, the records sent with it, later changes, and results."""
        found, node = self._known(referral), self._node
        letter, records, changes, refusal = None, list[Result](), list[InboxItem](), ""
        follows: tuple[ChartPart, ...] = ()
        left_behind: tuple[str, ...] = ()
        others_behind = 0
        try:
            letter = await self._letter(referral)
            records = await self.records(referral)
            changes = await node.inbox.changes(found.patient, referral)
            follows = followed_parts(node, self._sent(referral)[0])
            left_behind, others_behind = await self._left_behind(found, letter)
        except (Denied, NotFound) as denied:
            refusal = str(denied)
        answer = await node.inbox.answer(found.patient, referral, letter.orders if letter else ())
        results = [raw for _, some in answer for raw in some]
        (row,) = await self._described([found])
        return ReferralCase(
            **row,
            refusal=refusal,
            reason=letter.reason if letter else None,
            text=self._without_withheld(found, letter) if letter else None,
            categories=letter.categories if letter else (),
            orders=letter.orders if letter else (),
            records=tuple(each.resource.decode("utf-8", "replace") for each in records),
            returned=tuple(each.decode("utf-8", "replace") for each in results),
            described=Skimmed(
                records=await skimmed_lines([each.resource for each in records]),
                returned=await skimmed_lines(results),
            ),
            answer=tuple(item for item, _ in answer),
            changes=tuple(changes),
            follows=follows,
            left_behind=left_behind,
            others_behind=others_behind,
        )

    async def _left_behind(self, referral: Referral, letter: Letter) -> tuple[tuple[str, ...], int]:
        """What has not followed an open letter of ours: the chart's names, and how many others."""
        node, entry = self._node, self._sent(referral.id)[0]
        if referral.row.closed or not clinic_of(node.desk).is_own(referral.row.author):
            return (), 0
        opened, chart = await self._chart(referral.patient)
        later = {each.id for each in opened.items if each.recorded_ms >= entry.envelope.hlc >> 16}
        unsent = [
            each
            for each in unsent_entries(node, entry, opened, chart)
            if each in later and category_of(node, node.find(each)) not in letter.categories
        ]
        names = omitted_names(opened, chart, unsent, letter.categories)
        others = count_unsent_others(node, entry, opened, letter.categories)
        return tuple(await self._chart_attachments(referral.patient, names)), others

    def _without_withheld(self, referral: Referral, letter: Letter) -> str:
        """A letter's text without the lines of entries that were erased or restricted since."""
        fates = self._node.opener.lent_records.quote_fates(referral.patient, referral.id)
        return with_fates(letter.text, (e for e in fates if e.outcome is EntryOutcome.WITHHELD))

    async def _described(self, several: Sequence[Referral]) -> list[dict[str, Any]]:
        """Referrals, each with who comes as far as this device may read it."""
        node = self._node
        histories = node.people.lives(each.patient for each in several)
        with reads_to("list" if len(histories) > 1 else "show"):
            async with node.reader.reading(entries_of_histories(histories)):
                known = {
                    patient: await node.people.brief(history) or b"{}"
                    for patient, history in histories.items()
                }
        day, counts = clinic_today(node).isoformat(), await self._answer_counts(several)
        people = {patient: describe_person(raw, day) for patient, raw in known.items()}
        return [
            {
                "referral": each.id,
                "patient": each.patient,
                "by": node.desk.describe(each.row.author),
                "to": each.row.to,
                "urgency": each.row.urgency,
                "accepted": bool(each.row.accepted),
                "closed": bool(each.row.closed),
                "closed_as": unusual_reason(node, each),
                "results": counts[each.id],
                "delivery": self._delivery(each, is_answered=counts[each.id] > 0),
                **people[each.patient],
            }
            for each in several
        ]


def _fhir_of(result: Any) -> bytes:
    """The FHIR JSON of a result that a caller has given. Raises ``InvalidArgument``."""
    if isinstance(result, bytes):
        return result
    if not hasattr(result, "to_fhir"):
        raise wrong_type("result", say("a typed record or FHIR JSON as bytes is needed"), result)
    return bytes(result.to_fhir())
