"""Asking a specialist far away, and teaching with what was learned. ``node.consultations``.

Rule of this file: the specialist is given copies under a key of this case, never a key of the
patient's. A copy for teaching is made only while the patient permits it (``deidentify.py``).
Implements ``spec/care.md``, sections 5 and 6.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias, TypeVar, cast

import msgspec

from p2pmed.errors import REQUEST_ERRORS, Conflict, DecodeError, Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Hidden, Patient, ReaderKey, Record, Until
from p2pmed.functions.function import Says, act
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import CARE
from p2pmed.functions.typed_lookups import find_by_digits, moment_text
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.fields import DAY_MS, check_body
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.consultations.answers import (
    AllConsultations,
    AskedOf,
    AttachedFile,
    ConsultationCase,
    ConsultationRow,
    SaidBy,
    WrittenFile,
)
from p2pmed.medical.care.consultations.deidentify import without_identifiers
from p2pmed.medical.care.consultations.formatters import listed
from p2pmed.medical.care.consultations.rules import (
    CONSULT_PURPOSE,
    CONSULTS,
    INVITED,
    QUESTION_TYPE,
    REPLIES,
    REPLY_TYPE,
    WITHDRAWN,
    WORDS_MAX,
    ConsultClose,
    ConsultInvite,
    ConsultReply,
    ConsultRequest,
    ConsultRow,
    ConsultTeach,
    ConsultWithdraw,
    Question,
    Reply,
    asked_of,
    consult_row,
    teaching_leave,
    withdrawals,
)
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.patient.attachments import FHIR_TYPE, Files, attached, write_attached
from p2pmed.medical.record.access.case_texts import (
    Islands,
    own_records,
    refuse_closed,
    sealed_drafts,
)
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.ended_access import is_stopped
from p2pmed.medical.record.access.lookups import ending_refs
from p2pmed.medical.record.access.parties import refuse_leaver
from p2pmed.medical.record.access.patient_keys import UnlockedKeys
from p2pmed.medical.record.access.pieces import must_be_whole
from p2pmed.medical.record.access.record_category import carried_category
from p2pmed.medical.record.access.refiled_categories import is_closed_now
from p2pmed.medical.record.decided_entries import DecidedEntry, sealed_category
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.facilities import current_facility_key
from p2pmed.medical.record.keys.case_keys import Attachment, CaseKeys, new_case_key, wrap_case
from p2pmed.medical.record.keys.keyring import CategoryKey
from p2pmed.medical.record.proofs import signed_message
from p2pmed.medical.record.records import later_record_versions, record_row
from p2pmed.medical.record.sealed_body import SealedDraft
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.successors import acts_as_device
from p2pmed.sentences import say
from p2pmed.storage.named_files import local_path
from p2pmed.storage.new_file import write_new_file
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.consultations.context import ConsultationsContext

SPECIALISTS_MAX: Final = 16
"""On one consultation."""
TextT = TypeVar("TextT", Question, Reply)
REPORTED_DAYS: Final = 14
"""How long *Today* tells of a withdrawn answer."""


class Consultation(Redacted, kw_only=True):
    """One consultation, as the ledger shows it to everybody."""

    id: bytes
    patient: bytes
    row: ConsultRow
    replies: tuple[bytes, ...]
    mine: bool
    """Whether this device or its facility is asked."""


class Answered(Redacted, kw_only=True):
    """A reply, opened."""

    id: bytes
    author: bytes
    reply: Reply
    withdrawn: bool = False
    category: Category | None = None
    """The restricted category that its writer gave it, if any."""


def _words_of(text: Question | Reply) -> str:
    """All that the writer typed: the words, and the names of the files."""
    return "; ".join([text.words, *(each.name for each in text.attachments)])


def _judge_earlier(question: Question) -> Category | None:
    """Judge a question that an earlier version sealed without a decision."""
    copies = (each.content for each in question.attachments if each.type == FHIR_TYPE)
    return hinted_restriction(_words_of(question)) or next(
        filter(None, map(carried_category, copies)), None
    )


def attachments_of(question: Question, answers: Sequence[Answered]) -> list[Attachment]:
    """What came with the question, and with the answers that stand."""
    current = (each.reply for each in answers if not each.withdrawn)
    return [*question.attachments, *(one for each in current for one in each.attachments)]


_consultation = find_by_digits(CONSULTS, "consultation", "see `p2pmed consult list`", after=16)
_answer = find_by_digits(REPLIES, "answer", "see `p2pmed consult show`", after=32)
AnswerId: TypeAlias = Annotated[IdOrHex, Says(help="its reference number", find=_answer)]
ConsultationId: TypeAlias = Annotated[
    IdOrHex, Says(name="consultation", help="its reference number", find=_consultation)
]


class Consultations:
    """``node.consultations``: ask a specialist at another facility, and reply."""

    def __init__(self, node: ConsultationsContext) -> None:
        self._node = node
        self._island = Islands(node, CONSULT_PURPOSE)

    # --- asking -------------------------------------------------------------------------------

    @act(
        CARE,
        example='3f2a hospital "what is this?" --attach a.jpg',
        wrote="consultation",
        does="Ask",
        reads_to="decide",
    )
    async def ask(
        self,
        patient: Patient,
        specialist: ReaderKey,
        question: Annotated[str, Says(help="only the specialist can read it", limit=WORDS_MAX)],
        *,
        also: Annotated[
            OneOrMore[ReaderKey], Says(help="an additional specialist", items=SPECIALISTS_MAX - 1)
        ] = (),
        attachments: Files = (),
        records: Annotated[OneOrMore[Record], Says(help="a record to attach")] = (),
        deadline_ms: Annotated[
            Until, Says(name="deadline", help="the date by which you need the answer")
        ] = 0,
        actor: Hidden = b"",
    ) -> Receipt:
        """Ask a specialist about a patient.

        The receipt's id is the consultation; ``specialist`` is an X25519 key. ``records``
        (transaction ids) are copied into the question: the specialist does not get their keys.
        Raises ``InvalidTransaction`` (a field, or more than 64 MiB), ``Denied``,
        ``Invalid``.
        """
        self._island.must_treat()
        refuse_leaver(self._node.desk, patient)
        node, copied = self._node, own_records(self._node, patient, records)
        further = [each for each in dict.fromkeys(also) if each != specialist]
        self._must_fit(1, further)
        files = await attached(node, patient, attachments)
        query = Question(words=question, attachments=tuple(files))
        return await self._send(patient, [specialist, *further], query, copied, deadline_ms, actor)

    async def _send(
        self,
        patient: bytes,
        readers: Sequence[bytes],
        typed: Question,
        copied: Sequence[bytes],
        deadline_ms: int,
        actor: bytes = b"",
        restricted: Category | None = None,
    ) -> Receipt:
        node, (specialist, *further) = self._node, readers
        copies = [await self._copy(patient, record) for record in copied]
        found = filter(None, map(node.find, copied))
        nameless = node.timelines.apart.nameless
        named = (each.id for each in found if each.kind not in nameless)  # whose, nobody learns
        question = Question(words=typed.words, attachments=(*typed.attachments, *copies))
        check_body(question)
        decided = await self._island.decide(patient, question, _words_of(typed), copied)
        decided = replace(decided, category=decided.category or restricted)
        case = CaseKeys(key=new_case_key(node.desk.entropy), records=())
        wraps = wrap_case(
            case,
            [specialist, *self._island.own_parties(patient, secret=decided.category)],
            network=node.network,
            patient=patient,
            purpose=CONSULT_PURPOSE,
        )
        drafts = sealed_drafts(
            await self._sealed(decided, QUESTION_TYPE, case, patient),
            lambda sealed: ConsultRequest(
                to=public_key_id(specialist), deadline=deadline_ms, wraps=wraps, sealed=sealed
            ),
            patient=patient,
            refs=node.consent.refs(patient, *named),  # erased with any of them
            actor=actor,
        )
        last = len(drafts) - 1
        bodies = (partial(self._invitation, patient, case, each, last) for each in further)
        drafts += [replace(drafts[last], body=each) for each in bodies]
        return (await node.submit_drafts(drafts))[last]

    async def resend(self, consult: bytes) -> Receipt:
        """Replace an open question by one with the current versions of its records.

        The same specialists are asked. Withdrawn records stay out, and so do those that have become
        restricted. Raises ``Denied`` unless this facility asked, and the question is open.
        """
        self._island.must_treat()
        found, (entry, body) = self.one(consult), self._request_of(consult)
        if not clinic_of(self._node.desk).is_own(found.row.author):
            raise Denied("only the facility that sent the question can ask another specialist")
        refuse_closed(found.row.closed, 0, 0)
        old, copied = await self.question(consult), self._copied(consult)
        _, kind = await self._island.decoded(entry, body.sealed, self._keys(consult).key, Question)
        category = await self._category(old, kind)
        stale = {(await self._copy(found.patient, each)).name for each in copied}
        files = tuple(each for each in old.attachments if each.name not in stale)
        current = [
            each
            for each in self._current(copied)
            if self._island.restriction_among([each]) in (None, category)
        ]
        question = Question(words=old.words, attachments=files)
        sent = await self._send(
            found.patient,
            self._readers(found),
            question,
            current,
            found.row.deadline,
            restricted=category,
        )
        await self.close(consult)
        return sent

    def _current(self, records: Sequence[bytes]) -> list[bytes]:
        state = self._node.state()
        rows = {
            e: record_row(state, e) for each in records for e in later_record_versions(state, each)
        }
        return [e for e, row in rows.items() if row and not (row.retracted or row.superseded_by)]

    def _readers(self, requested: Consultation) -> list[bytes]:
        """The keys of a question's specialists, as far as they are still in use."""
        state = self._node.state()
        members = (row for _, row in MEMBER_TABLE.scan(state) if not row.revoked)
        keys = (e for row in members for e in (row.box_key, current_facility_key(state, row.place)))
        listed = (key for place in self._node.desk.listed_places().values() for key in place.keys)
        known = {public_key_id(each): each for each in (*keys, *listed) if each}
        if found := [
            known[to] for to in asked_of(state, requested.id, requested.row) if to in known
        ]:
            return found
        raise Conflict(
            "this specialist's security key has changed: send your question as a new consultation"
        )

    async def _sealed(
        self, text: DecidedEntry[TextT], kind: str, case: CaseKeys, patient: bytes
    ) -> SealedDraft:
        seal = partial(self._island.seal_text, kind=kind, key=case.key, patient=patient)
        size = sum(len(each.content) for each in text.contents.attachments)
        return await self._node.desk.by_size(size, seal, text)

    @act(CARE, example='77c0 "Skin clinic"', does="Ask", reads_to="decide")
    async def invite(self, consult: ConsultationId, specialist: ReaderKey) -> Receipt:
        """Ask an additional specialist, who can then read the question and all the answers.

        Only the place that asked can do that. Raises ``Invalid`` or ``NotFound`` and ``Denied``.
        """
        self._island.must_treat()
        self._must_stand(consult)
        found = self.one(consult)
        if not clinic_of(self._node.desk).is_own(found.row.author):
            raise Denied("only the facility that sent the question can ask another specialist")
        refuse_closed(found.row.closed, 0, 0)
        requested = asked_of(self._node.state(), consult, found.row)
        if public_key_id(specialist) in requested:
            raise Conflict("this specialist has already been asked")
        self._must_fit(len(requested), [specialist])
        body = self._invitation(found.patient, self._keys(consult), specialist, 0, [consult])
        return await self._about(consult, body, b"")

    def _must_stand(self, consult: bytes) -> None:
        """Raises ``Denied`` if the question was erased, so that nothing new is written about it."""
        must_be_whole(self._request_of(consult)[0])

    def is_waiting(self, consultation: Consultation) -> bool:
        """Whether a question is neither closed nor erased."""
        entry = self._node.find(consultation.id)
        return not (consultation.row.closed or (entry and entry.is_blank))

    def _must_fit(self, requested: int, further: Sequence[bytes]) -> None:
        if requested + len(further) > SPECIALISTS_MAX:
            raise Invalid(say("you can ask at most {0} specialists", SPECIALISTS_MAX))
        if further and not self._node.desk.knows("consult.invite", 1):
            hint = "update all computers, or send each specialist a separate question"
            raise Invalid(
                "until all computers are updated, a consultation can have only one specialist",
                hint=hint,
            )

    def _invitation(
        self, patient: bytes, case: CaseKeys, specialist: bytes, at: int, ids: Sequence[bytes]
    ) -> ConsultInvite:
        """To the consultation ``ids[at]``."""
        network = self._node.network
        [wrap] = wrap_case(
            case, [specialist], network=network, patient=patient, purpose=CONSULT_PURPOSE
        )
        return ConsultInvite(consult=ids[at], wrap=wrap)

    def _keys(self, consult: bytes) -> CaseKeys:
        """By the question, or by an invitation. Raises ``Denied``."""
        self._island.refuse_withdrawn(self._request_of(consult)[0])
        return self._keys_despite_no(consult)

    def own_consultation_keys(self, patient: bytes) -> list[CategoryKey]:
        """Hook: the keys of the questions that this facility asked about a patient."""
        found = []
        for consult, row in CONSULTS.scan(self._node.state(), patient):
            if clinic_of(self._node.desk).is_own(row.author):
                with suppress(Denied, NotFound, DecodeError):  # a colleague's secret, or erased
                    found.append(self._keys_despite_no(consult).key)
        return found

    def _keys_despite_no(self, consult: bytes) -> CaseKeys:
        node, (entry, body) = self._node, self._request_of(consult)
        sent = map(node.body, self._wrapping(consult))
        more = [each.wrap for each in sent if isinstance(each, ConsultInvite)]
        return self._island.keys(entry.envelope.subject, [*body.wraps, *more])

    def _wrapping(self, consult: bytes) -> list[Entry]:
        """The transactions that hand out a consultation's key: the question, then invitations."""
        invited = (key[16:] for key, _ in INVITED.scan(self._node.state(), consult))
        return [self._request_of(consult)[0], *filter(None, map(self._node.find, invited))]

    async def _copy(self, patient: bytes, record: bytes) -> Attachment:
        items = await self._node.timelines.held_items(
            patient, person=True, bundles=True, only=(record,)
        )
        item = next((each for each in items if each.id == record), None)
        if item is None:
            raise NotFound("this patient has no such record on this computer")
        if item.resource is None:
            raise Denied("this computer has no access to the records to be copied")
        return Attachment(name=item.kind, type=FHIR_TYPE, content=item.resource)

    @act(CARE, example="77c0", does="Close", reads_to="decide")
    async def close(self, consult: ConsultationId, *, actor: Hidden = b"") -> Receipt:
        """Close a consultation; the specialist can then no longer read it.

        The asking facility and the patient can still read it.
        """
        self._island.must_treat()
        return await self._about(consult, ConsultClose(consult=consult), actor)

    async def close_consultation(self, consult: bytes) -> Receipt:
        """Hook: ``close``, for a patient who ends this access."""
        return await self._about(consult, ConsultClose(consult=consult), b"")

    def specialists_reading(self, patient: bytes) -> list[tuple[bytes, bytes]]:
        """Hook: a patient's open consultations, each with the id of a specialist's key."""
        desk, state = self._node.desk, self._node.state()
        rows = CONSULTS.scan(state, patient) if not is_erased(state, patient) else ()
        held = ((e, row) for e, row in rows if not (row.closed or is_stopped(desk, patient, e)))
        return [(consult, key) for consult, row in held for key in asked_of(state, consult, row)]

    @act(CARE, example="77c0 --card card.txt", reads_to="decide")
    async def teach(
        self,
        consult: ConsultationId,
        *,
        by: Annotated[
            UnlockedKeys,
            Says(help="scan the patient’s card", name="card", form="card"),
        ],
        until_ms: Annotated[
            Until, Says(name="until", help="to withdraw the permission, enter a date in the past")
        ] = 0,
    ) -> Receipt:
        """Record the patient's permission to use a consultation for teaching.

        It needs the patient's card; an end time in the past withdraws the permission. Raises
        ``Denied`` if the card is another's.
        """
        self._must_stand(consult)
        patient = self._request_of(consult)[0].envelope.subject
        if by.patient != patient or not by.owner:
            raise Denied("this permission needs the patient's own card")
        body = ConsultTeach(consult=consult, until=until_ms, proof=b"")
        message = signed_message("teach", self._node.network, patient, body.words)
        body = msgspec.structs.replace(body, proof=by.secrets.sign(message))
        refs = self._node.consent.refs(patient, consult, by.custody)
        return (await self._node.submit_drafts([Draft(body=body, subject=patient, refs=refs)]))[-1]

    # --- answering ----------------------------------------------------------------------------

    @act(CARE, example='77c0 "not before Monday"', reads_to="decide")
    async def reply(
        self,
        consult: ConsultationId,
        words: Annotated[
            str,
            Says(
                help="only the clinic and the specialists of this case can read it", limit=WORDS_MAX
            ),
        ],
        *,
        attachments: Files = (),
        actor: Hidden = b"",
    ) -> Receipt:
        """Answer a consultation, also after it was closed or the patient ended it.

        Raises ``Denied`` if this device was not asked, or the case is erased."""
        self._must_stand(consult)
        patient, case = self._request_of(consult)[0].envelope.subject, self._keys(consult)
        self._row_of(patient, consult)
        answer = Reply(words=words, attachments=await attached(self._node, patient, attachments))
        drafts = await self._replying(patient, consult, case, answer, actor)
        return (await self._node.submit_drafts(drafts))[-1]

    @act(CARE, example='5be0 "the dose was wrong: give 50 mg"', does="Take back", reads_to="decide")
    async def withdraw(
        self,
        answer: AnswerId,
        words: Annotated[str, Says(help="what was wrong, and what is right", limit=WORDS_MAX)],
        *,
        actor: Hidden = b"",
    ) -> Receipt:
        """Withdraw a wrong answer that this facility gave, even after the question was closed.

        The ``words`` go as a new answer, since somebody may have acted on the wrong one. Raises
        ``Invalid`` or ``NotFound`` and ``Denied``.
        """
        node, entry = self._node, self._node.find(answer)
        body = node.body(entry) if entry and not entry.is_blank else None
        is_ours = entry is not None and clinic_of(node.desk).is_own(entry.author)
        if entry is None or not is_ours or not isinstance(body, ConsultReply):
            raise (NotFound if entry is None else Denied)(
                "only the facility that gave an answer can withdraw it"
            )
        patient, consult = entry.envelope.subject, body.consult
        self._must_stand(consult)
        if answer in dict(withdrawals(node.state(), consult)):
            raise Conflict("this answer is withdrawn already")
        if not words.strip():
            raise Invalid("the answer is empty", hint="write what you advise")
        node.desk.must_know([end := ConsultWithdraw(consult=consult, reply=answer)])
        reported = Reply(words=words, attachments=())
        drafts = await self._replying(patient, consult, self._keys(consult), reported, actor)
        refs = node.consent.refs(patient, consult, answer)
        drafts.append(Draft(body=end, subject=patient, refs=refs, actor=actor))
        return (await node.submit_drafts(drafts))[-1]

    async def _replying(
        self, patient: bytes, consult: bytes, case: CaseKeys, answer: Reply, actor: bytes
    ) -> list[Draft]:
        check_body(answer)
        if await self._node.consent.turning.before_writing(patient, self._wrapping(consult)):
            case = self._keys(consult)
        decided = await self._island.decide(patient, answer, _words_of(answer))
        if decided.category is None:  # an answer is as restricted as its question
            entry, body = self._request_of(consult)
            with reads_to("select"):
                question, kind = await self._island.decoded(entry, body.sealed, case.key, Question)
            decided = replace(decided, category=await self._category(question, kind))
        return sealed_drafts(
            await self._sealed(decided, REPLY_TYPE, case, patient),
            lambda sealed: ConsultReply(consult=consult, sealed=sealed),
            patient=patient,
            refs=self._node.consent.refs(patient, consult),
            actor=actor,
        )

    async def _about(self, consult: bytes, body: Any, actor: bytes) -> Receipt:
        patient = self._request_of(consult)[0].envelope.subject
        refs = ending_refs(self._node, patient, consult)
        draft = Draft(body=body, subject=patient, refs=refs, actor=actor)
        return (await self._node.submit_drafts([draft]))[-1]

    # --- reading ------------------------------------------------------------------------------

    @act(CARE, name="list", words=listed)
    def overview(
        self, *, mine: Annotated[bool, Says(help="only questions sent to this facility")] = False
    ) -> AllConsultations:
        """List the consultations on this computer."""
        return AllConsultations(tuple(ConsultationRow(**self._row(e)) for e in self.all(mine=mine)))

    @act(CARE, example="77c0 --into folder", reads_to="show")
    async def show(
        self,
        consult: ConsultationId,
        *,
        folder: Annotated[
            Path | None,
            Says(
                option="into",
                help="the folder to save the attachments in",
                form="new",
                find=local_path,
            ),
        ] = None,
    ) -> ConsultationCase:
        """Show a consultation: question and answers."""
        found = self.one(consult)
        question, answers = await self.question(consult), await self.answers(consult)
        files = attachments_of(question, answers)
        if folder is not None:
            folder.mkdir(exist_ok=True)
        missing = await write_attached(self._node, folder, files) if folder else []
        describe = self._node.desk.describe
        return ConsultationCase(
            **self._row(found),
            question=question.words,
            not_in_reach=tuple(missing),
            attachments=tuple(AttachedFile(f.name, f.type, len(f.content)) for f in files),
            answers=tuple(
                SaidBy(
                    by=describe(e.author), words=e.reply.words, answer=e.id, withdrawn=e.withdrawn
                )
                for e in answers
            ),
            asked=self.specialists(found),
            warnings=self.warnings(consult),
        )

    def _copied(self, consult: bytes) -> list[bytes]:
        node, requested = self._node, self._node.find(consult)
        named = filter(None, map(node.find, requested.envelope.refs if requested else ()))
        copied = (each.id for each in named if each.kind != "patient.register")
        return [each for each in copied if record_row(node.state(), each)]

    def outdated(self, consult: bytes) -> tuple[int, int]:
        """How many of the records that came with a question were withdrawn, and corrected."""
        rows = [row for e in self._copied(consult) if (row := record_row(self._node.state(), e))]
        withdrawn = sum(row.retracted for row in rows)
        return withdrawn, sum(bool(row.superseded_by) for row in rows if not row.retracted)

    def warnings(self, consult: bytes) -> tuple[str, ...]:
        """A copy does not change with its record, so whoever reads it is told."""
        withdrawn, corrected = self.outdated(consult)
        lines = (
            (withdrawn, say("Attached records that were withdrawn since: {0}", withdrawn)),
            (corrected, say("Attached records that were corrected since: {0}", corrected)),
        )
        return tuple(line for count, line in lines if count)

    def withdrawn_lately(self) -> list[tuple[bytes, bytes]]:
        """Patient and id of this place's questions, closed ones too, that have lost an answer."""
        node, since = self._node, self._node.desk.now_ms() - REPORTED_DAYS * DAY_MS
        lately = (key[:32] for key, row in WITHDRAWN.scan(node.state()) if row.hlc >> 16 > since)
        return [
            (each.envelope.subject, each.id)
            for each in filter(None, map(node.find, dict.fromkeys(lately)))
            if clinic_of(node.desk).is_own(each.author) and withdrawals(node.state(), each.id)
        ]

    def specialists(self, consultation: Consultation) -> tuple[AskedOf, ...]:
        """Who is asked, and whether each has answered."""
        state = self._node.state()
        authors = {row.author for _, row in REPLIES.scan(state, consultation.id)}
        names, answered = dict[bytes, str](), set[bytes]()
        for device, row in MEMBER_TABLE.scan(state):
            keys = {public_key_id(row.box_key): row.name}
            if shared := current_facility_key(state, row.place):
                keys[public_key_id(shared)] = row.place
            names |= keys
            answered.update(keys if device in authors else ())
        return tuple(
            AskedOf(name=names.get(to, "?"), answered=to in answered)
            for to in asked_of(state, consultation.id, consultation.row)
        )

    def one(self, consult: bytes) -> Consultation:
        """A consultation by its id. Raises ``NotFound`` if none counts here."""
        for each in self.all(patient=self._request_of(consult)[0].envelope.subject):
            if each.id == consult:
                return each
        raise NotFound("no such case is here")

    def _row(self, each: Consultation) -> dict[str, Any]:
        row = each.row
        return {
            "consultation": each.id,
            "patient": each.patient,
            "by": self._node.desk.describe(row.author),
            "mine": each.mine,
            "deadline": moment_text(row.deadline) if row.deadline else None,
            "replies": len(each.replies),
            "closed": not self.is_waiting(each),
        }

    def all(self, *, patient: bytes = b"", mine: bool = False) -> list[Consultation]:
        """List the consultations known here; with ``mine``, only those addressed to this device."""
        own = self._node.opener.secrets()
        found = []
        for key, row in CONSULTS.scan(self._node.state(), patient):
            whole = patient + key
            requested = not own.keys().isdisjoint(asked_of(self._node.state(), whole[16:], row))
            if requested or not mine:
                replies = [name for name, _ in REPLIES.scan(self._node.state(), whole[16:])]
                found.append(
                    Consultation(
                        id=whole[16:],
                        patient=whole[:16],
                        row=row,
                        replies=tuple(replies),
                        mine=requested,
                    )
                )
        return sorted(
            found, key=lambda each: (not self.is_waiting(each), each.row.deadline or 2**53, each.id)
        )

    async def question(self, consult: bytes) -> Question:
        """Decrypt a consultation's question and attachments.

        Raises ``Denied`` for a device that is no party to it.
        """
        entry, body = self._request_of(consult)
        patient = entry.envelope.subject
        case = self._keys(consult)
        await self._node.reader.reading([entry], about=patient, under=consult)
        self._refuse_stranger(patient, consult)
        question, kind = await self._island.decoded(entry, body.sealed, case.key, Question)
        is_colleagues = self._island.is_colleagues(entry) and not self.one(consult).mine
        if is_colleagues or self._island.is_declined(entry):
            self._refuse_secret(entry, await self._category(question, kind))
        self._refuse_stranger(patient, consult)  # it may have been closed meanwhile
        return question

    def _refuse_secret(self, entry: Entry, secret: Category | None) -> None:
        """A colleague of the asker holds the key of a question whose record was closed later, and
        of every question that an earlier version wrote.
        """
        node, patient = self._node, entry.envelope.subject
        copied = filter(None, map(node.find, entry.envelope.refs))
        is_closed = any(is_closed_now(node, each, [patient]) for each in copied)
        if is_closed or self._island.lacks_key(patient, secret):
            raise Denied("this computer has no access to this entry")

    async def _category(self, question: Question, kind: str) -> Category | None:
        size = len(question.words) + sum(len(each.content) for each in question.attachments)
        earlier = partial(_judge_earlier, question)
        return await self._node.desk.by_size(size, sealed_category, kind, earlier)

    async def answers(self, consult: bytes) -> list[Answered]:
        """Decrypt a consultation's replies; one that cannot be decrypted is left out.

        After it is closed, the consulted facility can read only its own replies.
        """
        entry = self._request_of(consult)[0]
        patient = entry.envelope.subject
        names = [name for name, _ in REPLIES.scan(self._node.state(), consult)]
        here = self._island.worth_opening(entry, filter(None, map(self._node.find, names)))
        case = self._keys_despite_no(consult) if here else self._keys(consult)
        here.sort(key=lambda each: each.envelope.hlc)  # one specialist may answer another
        own = [entry for entry in here if clinic_of(self._node.desk).is_own(entry.author)]
        try:
            self._refuse_stranger(patient, consult)
        except Denied, NotFound:
            if not own:
                raise
            here = own  # who was asked reads what this place answered
        await self._node.reader.reading(here, about=patient, under=consult)
        opened = [await self._opened(at, case, entry.author) for at in here]
        if here is not own:
            self._refuse_stranger(patient, consult)  # it may have been closed meanwhile
        return [e for e in opened if e and (at := self._node.find(e.id)) and not at.is_blank]

    async def _opened(self, entry: Entry, case: CaseKeys, requester: bytes) -> Answered | None:
        body = self._node.body(entry)
        if not isinstance(body, ConsultReply):
            return None
        try:
            reply, kind = await self._island.decoded(entry, body.sealed, case.key, Reply)
        except (*REQUEST_ERRORS, DecodeError):
            return None
        category = sealed_category(kind, lambda: hinted_restriction(_words_of(reply)))
        is_declined = self._island.is_declined(self._request_of(body.consult)[0])
        patient, kept_in = entry.envelope.subject, category or Category.GENERAL
        if is_declined and not self._island.escapes_no(patient, entry.id, kept_in):
            return None
        if self._island.withholds(entry, requester, category):
            return None
        is_wrong = entry.id in dict(withdrawals(self._node.state(), body.consult))
        return Answered(
            id=entry.id, author=entry.author, reply=reply, withdrawn=is_wrong, category=category
        )

    def _row_of(self, patient: bytes, consult: bytes) -> ConsultRow:
        if (row := consult_row(self._node.state(), patient, consult)) is None:
            raise NotFound("this consultation is not known here, or is not valid")
        return row

    def is_over_here(self, consultation: Consultation) -> bool:
        """Whether this specialist no longer reads the question, and can only answer it."""
        desk, row, entry = self._node.desk, consultation.row, self._node.find(consultation.id)
        if (
            not consultation.mine
            or clinic_of(desk).is_own(row.author)
            or (entry and entry.is_blank)
        ):
            return False
        return bool(row.closed) or is_stopped(desk, consultation.patient, consultation.id)

    def _refuse_stranger(self, patient: bytes, consult: bytes) -> None:
        """Raises ``Denied`` if the case is closed and this device is not where it was asked."""
        row = self._row_of(patient, consult)
        own = self._node.opener.secrets(patient)
        is_asked = not own.keys().isdisjoint(asked_of(self._node.state(), consult, row))
        if is_asked and not acts_as_device(self._node.state(), self._node.key, row.author):
            stopped = consult if is_stopped(self._node.desk, patient, consult) else b""
            refuse_closed(row.closed or stopped, 0, self._node.opener.now_ms())

    # --- teaching -----------------------------------------------------------------------------

    async def is_confidential(self, consult: bytes, question: Question) -> bool:
        """Whether a request for a consultation is confidential.

        It is if it is restricted, has a copy of a restricted record, or was kept from the
        requester's colleagues.
        """
        state, (entry, body) = self._node.state(), self._request_of(consult)
        requester, parties = member(state, entry.author), {each.grantee for each in body.wraps}
        shared = current_facility_key(state, requester.place) if requester else None
        _, kind = await self._island.decoded(entry, body.sealed, self._keys(consult).key, Question)
        return (
            self._island.restriction_among(entry.envelope.refs) is not None
            or await self._category(question, kind) is not None
            or (shared is not None and public_key_id(shared) not in parties)
        )

    async def teaching_copy(self, consult: bytes) -> bytes:
        """Export a case as a de-identified FHIR Bundle in JSON, without free text or pictures.

        The pseudonym is new at each call, and so is the shift of all dates. Raises ``Denied``
        unless the patient's permission is valid now.
        """
        entry, _ = self._request_of(consult)
        patient = entry.envelope.subject
        row = consult_row(self._node.state(), patient, consult)
        if row is None or not teaching_leave(row, self._node.opener.now_ms()):
            raise Denied(
                "the patient has not given permission to use this case for teaching",
                hint="`p2pmed consult teach` with the patient's card",
            )
        if self.outdated(consult)[0]:  # it may have been another patient's
            raise Denied("a record that was sent with the question has since been withdrawn")
        question, desk = await self.question(consult), self._node.desk
        size = sum(len(each.content) for each in question.attachments)
        return await desk.by_size(size, without_identifiers, desk, question)

    @act(CARE, example="77c0 lesson.json", reads_to="show")
    async def copy(
        self,
        consult: ConsultationId,
        file: Annotated[Path, Says(help="the name of the new file", form="new", find=local_path)],
    ) -> WrittenFile:
        """Copy a consultation without the details that identify the patient."""
        raw = await self.teaching_copy(consult)
        await asyncio.to_thread(write_new_file, file, raw)
        return WrittenFile(str(file), len(raw))

    def _request_of(self, consult: bytes) -> tuple[Entry, ConsultRequest]:
        return cast(tuple[Entry, ConsultRequest], self._island.entry(consult, ConsultRequest))
