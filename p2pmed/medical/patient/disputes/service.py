"""The patient's objections on a node: raised with a card, listed by age, answered.

Rule of this file: whoever speaks for the patient has the card on the table; the words are sealed
under the category of the record they are about, or of the secret that they name. Implements
``spec/records.md``, clauses 20.3 to 20.7.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Annotated, Any, TypeAlias

import msgspec

from p2pmed.errors import Invalid, NotFound, Unavailable
from p2pmed.functions.argument_types import Card, Patient
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import CARE, FRONT_DESK_ROLES
from p2pmed.functions.typed_lookups import find_by_digits, find_by_id_prefix
from p2pmed.functions.wide_parameters import IdOrHex
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.categories import amended_category
from p2pmed.medical.fhir.secrecy import restricted_category_of
from p2pmed.medical.patient.disputes.answers import DisputeRow as Row
from p2pmed.medical.patient.disputes.answers import DisputesFound, Raised
from p2pmed.medical.patient.disputes.formatters import listed
from p2pmed.medical.patient.disputes.under_referrals import (
    is_disputable_result,
    open_words,
    seal_words,
)
from p2pmed.medical.record.access.patient_keys import UnlockedKeys, opened_by_card
from p2pmed.medical.record.access.record_category import decide_entry_category
from p2pmed.medical.record.access.refiled_categories import current_category
from p2pmed.medical.record.access.returned_records import returned_entry
from p2pmed.medical.record.decided_entries import DecidedEntry, categorised_contents
from p2pmed.medical.record.dispute_rows import DISPUTES, DisputeRow, dispute_row, disputes_of
from p2pmed.medical.record.disputes import (
    WORDS_BYTES_MAX,
    WORDS_TYPE,
    DisputeAnswer,
    RecordDispute,
    check_passphrase,
    read_words,
)
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.patients import PatientRegister
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.proofs import signed_message
from p2pmed.medical.record.records import RecordAdd, RecordAmend, record_row
from p2pmed.medical.record.sealed_body import SealedContent, seal_body
from p2pmed.values import Moment, Redacted

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


class Dispute(Redacted, kw_only=True):
    """One objection, opened where this device may."""

    id: bytes
    patient: bytes
    record: bytes
    words: str | None
    """``None`` if this device may not read it."""
    raised_ms: int
    by_guardian: bool
    answer: bytes
    """The amendment, retraction or answer; empty while it is open."""
    answer_words: str | None
    """Of an answer in words that this device may read."""
    answered_ms: int | None

    @property
    def is_open(self) -> bool:
        """Whether nobody has answered it."""
        return not self.answer

    def age_ms(self, now_ms: int) -> int:
        """How long it was, or has been, open."""
        return max(0, (now_ms if self.answered_ms is None else self.answered_ms) - self.raised_ms)


_dispute = find_by_digits(DISPUTES, "dispute", "see `p2pmed patient disputes`", after=16)
DisputeId: TypeAlias = Annotated[
    IdOrHex, Says(help="the first digits of the dispute's reference number", find=_dispute)
]
ObjectionText: TypeAlias = Annotated[str, Says(limit=WORDS_BYTES_MAX)]


class Disputes:
    """``node.disputes``: patients' objections to their records, and the answers."""

    def __init__(self, node: Records) -> None:
        self._node = node

    # --- as people say it -------------------------------------------------------------------

    @act(
        FRONT_DESK_ROLES,
        name="dispute",
        example="--card wang.txt 77c0 --words 'I never took this drug'",
        writes_words=True,
        reads_to="show",
    )
    async def object_to(
        self,
        record: Annotated[str, Says(help="the record's reference number, or its first digits")],
        *,
        words: Annotated[
            ObjectionText, Says(help="what is wrong with the record; kept confidential")
        ],
        ward: Annotated[
            Patient | None, Says(help="the patient, if a guardian's card is used")
        ] = None,
        card: Annotated[
            Card | None, Says(help="the patient's or a guardian's card, as scanned")
        ] = None,
    ) -> Raised:
        """Record that the patient disputes a record."""
        if card is None:
            raise Invalid("the patient's card is needed", hint="give --card FILE, or --card -")
        with opened_by_card(self._node, ward or card.patient, card) as unlocked_keys:
            assert unlocked_keys is not None  # a card is here
            names = (entry.id for entry in self._node.patients.about(unlocked_keys.patient))
            found = find_by_id_prefix(names, record, "record", "see `p2pmed patient timeline`")
            receipt = await self.dispute(found, words, by=unlocked_keys)
        return Raised(receipt=receipt, patient=unlocked_keys.patient)

    @act(CARE, name="disputes", reads=True, words=listed, reads_to="show")
    async def overview(
        self,
        patient: Annotated[
            Patient | None, Says(help="list only this patient's disputes, including answered ones")
        ] = None,
    ) -> DisputesFound:
        """List patients' disputes, the oldest first."""
        found = await (self.waiting() if patient is None else self.of(patient))
        return DisputesFound(tuple(map(self._row, found)))

    def _row(self, each: Dispute) -> Row:
        return Row(
            dispute=each.id,
            patient=each.patient,
            record=each.record,
            words=each.words,
            raised=Moment(each.raised_ms),
            days=each.age_ms(self._node.desk.now_ms()) // DAY_MS,
            by="guardian" if each.by_guardian else "patient",
            open=each.is_open,
            answer=each.answer or None,
            answer_words=each.answer_words,
        )

    @act(CARE, name="answer", example="5ac1 --words 'the pharmacy confirms it'", reads_to="decide")
    async def reply(
        self,
        dispute: DisputeId,
        *,
        words: Annotated[ObjectionText, Says(help="the answer; kept confidential")],
    ) -> Receipt:
        """Answer a patient who disagrees with an entry in her record."""
        return await self.answer(dispute, words)

    # --- as programs say it -----------------------------------------------------------------

    async def dispute(self, record: bytes, words: str, *, by: UnlockedKeys) -> Receipt:
        """Record a patient's objection that ``record`` (a transaction id) is wrong, and why.

        ``by`` holds the unlocked keys of the patient or a guardian: ``node.cards.present``. Raises
        ``NotFound`` or ``Unavailable`` if no such record of that patient is here, ``Denied`` if it
        cannot be read here, ``InvalidTransaction`` for no words, or more than ``WORDS_BYTES_MAX``.
        """
        await self._node.catch_up()
        row = record_row(self._node.state(), record)
        is_hers = row is not None and row.subject == by.patient
        if not is_hers and not is_disputable_result(self._node, by.patient, record):
            raise NotFound(
                "no such record of this patient is known here", hint="see `patient timeline`"
            )
        with self._node.opener.lent(by.patient, by.secrets):
            decided = await decide_entry_category(
                self._node, by.patient, words, typed=restricted_category_of
            )
            sealed = await self._sealed(by.patient, record, decided)
        body = RecordDispute(record=record, sealed=sealed, under=by.under, proof=b"")
        message = signed_message("dispute", self._node.network, by.patient, body.words)
        body = msgspec.structs.replace(body, proof=by.secrets.sign(message))
        refs = self._node.consent.refs(by.patient, record, by.under, by.custody)
        draft = Draft(body=body, subject=by.patient, refs=refs)
        return (await self._node.submit_drafts([draft]))[-1]

    async def answer(self, dispute: bytes, words: str) -> Receipt:
        """Reply to a patient's dispute; to correct the record, use ``node.patients.amend(...,
        answers=dispute)``.

        Raises ``NotFound`` or ``Unavailable`` if no such dispute is here, ``Denied`` if the record
        cannot be read here.
        """
        await self._node.catch_up()
        patient, row = self.find(dispute)
        decided = await decide_entry_category(
            self._node, patient, words, typed=restricted_category_of
        )
        sealed = await self._sealed(patient, row.record, decided, dispute)
        body = DisputeAnswer(dispute=dispute, sealed=sealed)
        refs = self._node.consent.refs(patient, row.record, dispute)
        draft = Draft(body=body, subject=patient, refs=refs)
        return (await self._node.submit_drafts([draft]))[-1]

    def find(self, dispute: bytes) -> tuple[bytes, DisputeRow]:
        """Look up a dispute's patient and state. Raises ``NotFound`` if unknown."""
        entry = self._node.find(dispute)
        patient = entry.envelope.subject if entry else b""
        row = dispute_row(self._node.state(), patient, dispute) if entry else None
        if row is None:
            raise NotFound("no such dispute is known here", hint="see `patient disputes`")
        return patient, row

    async def of(self, patient: bytes) -> list[Dispute]:
        """Every objection of a patient, the oldest first."""
        await self._node.catch_up()
        rows = disputes_of(self._node.state(), patient)
        return await self._oldest_first([(patient, name, row) for name, row in rows.items()])

    async def waiting(self) -> list[Dispute]:
        """Objections that nobody has answered, of all patients, the oldest first."""
        await self._node.catch_up()
        return await self._oldest_first(self.unanswered())

    def unanswered(self) -> list[tuple[bytes, bytes, DisputeRow]]:
        """List unanswered disputes (patient, id and state) without decrypting them, so no read is
        audited.
        """
        rows = DISPUTES.scan(self._node.state())
        return [(name[:16], name[16:], row) for name, row in rows if not row.answer]

    async def _oldest_first(self, rows: list[tuple[bytes, bytes, DisputeRow]]) -> list[Dispute]:
        names = [name for _, dispute, row in rows for name in (dispute, row.answer) if name]
        entries = [entry for name in names if (entry := self._node.find(name)) is not None]
        opened = await self._node.reader.read(entries)
        said = {name: read_words(e.resource) for name, e in opened.items() if e.type == WORDS_TYPE}
        for patient, dispute, row in rows:
            if returned_entry(self._node, row.record):
                said |= await open_words(self._node, patient, row.record, (dispute, row.answer))
        found = [item for each in rows if (item := self._item(*each, said)) is not None]
        return sorted(found, key=lambda item: (item.raised_ms, item.id))

    def _item(
        self, patient: bytes, name: bytes, row: DisputeRow, said: Mapping[bytes, str | None]
    ) -> Dispute | None:
        entry = self._node.find(name)
        if entry is None:
            return None  # ordered in a branch that is not here
        answer = self._node.find(row.answer) if row.answer else None
        record = self._node.find(row.record)
        is_closed = record is not None and self._was_closed(record)
        return Dispute(
            id=name,
            patient=patient,
            record=row.record,
            words=None if is_closed else said.get(entry.id),
            raised_ms=entry.envelope.hlc >> 16,
            by_guardian=bool(row.under),
            answer=row.answer,
            answer_words=said.get(answer.id) if answer and not is_closed else None,
            answered_ms=answer.envelope.hlc >> 16 if answer else None,
        )

    # --- sealing and opening ----------------------------------------------------------------

    async def _sealed(
        self, patient: bytes, record: bytes, decided: DecidedEntry[str], dispute: bytes = b""
    ) -> SealedContent:
        """Words under the current key of the record's category, unless they name a secret; and as
        closed as the record's later versions, and the ``dispute`` that they answer.
        """
        words = categorised_contents(decided)
        if result := returned_entry(self._node, record):
            return await seal_words(self._node, result, decided)
        ring = self._node.opener.ring(patient)
        entry = self._node.find(record)
        body: Any = self._node.body(entry) if entry else None
        if not isinstance(body, PatientRegister | RecordAdd | RecordAmend):
            raise Unavailable("that record has not reached this computer yet")
        category = ring.find(body.sealed.key_id).category
        requested = self._node.patients._category_of(self._node.find(dispute)) if dispute else None
        for kept in (current_category(self._node, record), requested):
            category = kept if kept is not None and kept in RESTRICTED_CATEGORIES else category
        category = amended_category(category, decided.category or Category.GENERAL)
        draft = seal_body(
            check_passphrase(words),
            kind=WORDS_TYPE,
            key=ring.current(category),
            place=self._node.opener.place(patient),
            entropy=self._node.desk.entropy,
        )
        return draft.named()

    def _was_closed(self, record: Entry) -> bool:
        """Whether the record was closed to this device since: what was said of it is, too."""
        if returned_entry(self._node, record.id):  # ``open_words`` has looked
            return False
        return not record.is_blank and self._node.patients._category_of(record) is None
