"""``node.arbitration``: open a dispute, hand in evidence, seat arbiters, vote, appeal and close."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias, TypeVar

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Card, DeviceKey, Record
from p2pmed.functions.columns import money_text
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.references import references
from p2pmed.functions.roles import ADMIN_ROLES, FRONT_DESK_ROLES
from p2pmed.functions.typed_lookups import (
    find_by_digits,
    find_by_id_prefix,
    own_place,
    validated_body,
)
from p2pmed.functions.typed_numbers import minor_units
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.identity.persons import Countersignature
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.ledger.author_log import is_side_log
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.care.surgery import OperationId, surgery_row
from p2pmed.medical.insurance.arbitration import formatters, matters, rules
from p2pmed.medical.insurance.arbitration.answers import (
    Arbiter,
    Arbiters,
    Dispute,
    Disputes,
    SavedFile,
    Stage,
)
from p2pmed.medical.insurance.arbitration.file import (
    DisputeFile,
    secret_in_text,
    speaker_of,
    text_key,
)
from p2pmed.medical.insurance.arbitration.rules import PURPOSE, Matter, Side, Step
from p2pmed.medical.insurance.arbitration.texts import (
    COPIES_MAX,
    FILE_BYTES_MAX,
    TEXT_BYTES_MAX,
    WORDS_MAX,
    Complaint,
    Opinion,
    Statement,
)
from p2pmed.medical.insurance.scheme import ClaimId, Order, Status
from p2pmed.medical.offices import holds_office, office_holder
from p2pmed.medical.record.access.case_texts import sealed_drafts
from p2pmed.medical.record.access.patient_keys import UnlockedKeys, opened_by_card
from p2pmed.medical.record.access.record_category import decide_entry_category
from p2pmed.medical.record.decided_entries import DecidedEntry, categorised_contents, sealed_type
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.named_things import wrap_for_readers
from p2pmed.medical.record.sealed_body import SealedContent, seal_body
from p2pmed.mesh.colleagues import is_at_facility, present_place
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.qualifications import missing_qualification
from p2pmed.sentences import say
from p2pmed.storage.named_files import local_path
from p2pmed.storage.new_file import write_new_file
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.insurance.arbitration.context import ArbitrationContext

TextT = TypeVar("TextT", Complaint, Statement, Opinion)

SEE: Final = "see `p2pmed arbitration list`"
QUIET_MS: Final = 365 * DAY_MS
STEPS_MAX: Final = 200
"""The limit for one dispute; further evidence is refused."""


_dispute = find_by_digits(rules.DISPUTES, "dispute", SEE)


def _arbiter(desk: Desk, text: str) -> bytes:
    offers = dict(rules.ARBITERS.scan(desk.state()))
    named = [key for key, row in offers.items() if row.name.casefold() == text.strip().casefold()]
    hint = "see `p2pmed arbitration arbiters`"
    return named[0] if len(named) == 1 else find_by_id_prefix(offers, text, "arbiter", hint)


async def _file(desk: Desk, path: str) -> tuple[str, bytes]:
    return Path(path).name, await desk.file(path, FILE_BYTES_MAX)


DisputeId: TypeAlias = Annotated[
    IdOrHex, Says(help="the first digits of the dispute's reference number", find=_dispute)
]
DisputeText: TypeAlias = Annotated[
    str, Says(help="read by the parties and the arbiters", limit=WORDS_MAX)
]
Money: TypeAlias = Annotated[str, Says(help="such as 12.50", limit=24)]
File: TypeAlias = Annotated[
    Any, Says(help="a photograph or a document of up to 2 MB", form="path", find=_file)
]
"""A file's name and its bytes."""


class Arbitration:
    """``node.arbitration``: disputes about a claim or an operation, decided by arbiters.

    A patient acts by ``card``, a provider or an insurer by its device, and an arbiter as the person
    who is signed in.
    """

    def __init__(self, node: ArbitrationContext) -> None:
        self._node, self._desk = node, node.desk

    # --- arbiters -----------------------------------------------------------------------------

    @act(FRONT_DESK_ROLES | ADMIN_ROLES, example='"Dr Hla"', reads_to="decide")
    async def offer(
        self, name: Annotated[str, Says(help="your name", limit=64, seen_by="members")]
    ) -> Receipt:
        """Offer to arbitrate, as the person who is signed in."""
        name, box = name.strip(), self._node.sessions._person_box
        word = self._sign(name, box)
        return await self._desk.submit(validated_body(lambda: rules.ArbiterOffer(name, box, word)))

    @act(FRONT_DESK_ROLES | ADMIN_ROLES, words=formatters.arbiters)
    def arbiters(self, dispute: DisputeId | None = None) -> Arbiters:
        """List who has offered to arbitrate, and who may not decide a dispute."""
        state, now = self._desk.state(), self._desk.now_ms()
        file = self._open(dispute) if dispute else None
        scopes = (rules.CLAIM_SCOPE, rules.OPERATION_SCOPE)
        found = (
            Arbiter(
                person=person,
                name=row.name,
                at=self._desk.describe(row.device),
                scopes=tuple(
                    each for each in scopes if not missing_qualification(state, person, each, now)
                ),
                unfit=self._unfit(file, person) if file else "",
            )
            for person, row in rules.ARBITERS.scan(state)
        )
        return Arbiters(tuple(sorted(found, key=lambda each: each.name)))

    def _unfit(self, file: DisputeFile, person: bytes) -> str:
        operation = file.complaint.operation if file.complaint else b""
        if reason := rules.unfit(self._desk.state(), file.matter, person, file.now):
            return say(reason.meaning)
        if person in matters.involved(self._node, file.matter.claim, operation):
            return say("This person took part in what is disputed.")
        if file.is_on_appeal and any(person in e.people for e in file.panels if not e.appeal):
            return say("This person sat on the first panel.")
        return ""

    def offices(self) -> dict[bytes, str]:
        """The names of the devices that can run a dispute, by their keys."""
        rows = MEMBER_TABLE.scan(self._desk.state())
        return {key: e.name for key, e in rows if not e.revoked and OVERSEER_ROLES & set(e.roles)}

    # --- the parties --------------------------------------------------------------------------

    @act(
        FRONT_DESK_ROLES | ADMIN_ROLES,
        example='--claim c4c4 --office county --amount 45.00 --words "The X-ray was needed"',
        wrote="dispute",
        reads_to="decide",
    )
    async def open(
        self,
        *,
        claim: ClaimId | None = None,
        surgery: OperationId | None = None,
        office: Annotated[
            DeviceKey, Says(help="the county's or regulator's device that seats the arbiters")
        ],
        words: DisputeText,
        amount: Annotated[
            Money, Says(help="what the insurer should pay in all, or the provider to the patient")
        ] = "0",
        currency: Annotated[
            str, Says(help="the currency of an operation's compensation", limit=3)
        ] = "",
        against: Annotated[Side | None, Says(help="for a patient: provider or insurer")] = None,
        file: File | None = None,
        card: Card | None = None,
    ) -> Receipt:
        """Dispute a claim or an operation's outcome. A patient does so with the card."""
        node, about = self._node, (claim or b"", surgery or b"")
        if bool(claim) == bool(surgery):
            raise Invalid("a dispute is about one claim, or about one operation")
        async with self._desk.turns.turn():
            await node.catch_up()
            patient = matters.patient_of(node, *about, card)
            with self._lent(patient, card), node.reader.nameless():
                name = matters.new_name(node, patient)
                speaker = speaker_of(card, name) if card else None
                given = {"office": office, "speaker": speaker.person if speaker else b""}
                statement = self._statement(words, file)
                if claim:
                    matter, requested = self._of_claim(
                        claim, card, amount, against, statement, given
                    )
                else:
                    matter, requested = await self._of_operation(
                        about[1], amount, currency, statement, given
                    )
                self._refuse_second(matter, requested, card)
                key = self._desk.entropy.token(32)
                boxes = [self._box(office), *self._boxes(matter, matter.respondent)]
                boxes += [speaker.box_public] if speaker else self._boxes(matter, matter.claimant)
                reported = self._wrap_key(key, boxes, name)
                shared = [matters.shared(node, claim, patient, self._box(office))] if claim else []
                return await self._write(
                    lambda sealed: rules.DisputeOpen(matter=matter, told=reported, sealed=sealed),
                    await self._decided(requested, patient), key, name, then=shared,
                )  # fmt: skip

    def _unopened(self, claim: bytes) -> NotFound | Denied:
        error = NotFound if (is_unknown := self._node.find(claim) is None) else Denied
        if is_unknown and not self._desk.asking.holds_all():
            return error(
                "this claim is not known here",
                hint="dispute it where it was made, or at the county's office",
            )
        return error("this claim does not open here, or is another patient's")

    def _of_claim(
        self, claim: bytes, card: UnlockedKeys | None, amount: str, against: Side | None,
        statement: Statement, given: dict[str, bytes],
    ) -> tuple[Matter, Complaint]:  # fmt: skip
        judged, is_patient = matters.read_claim(self._node, claim, card), card is not None
        if judged is None:
            raise self._unopened(claim)
        claimant = Side.INSURER if holds_office(self._desk, judged.insurer) else Side.PROVIDER
        claimant = Side.PATIENT if is_patient else claimant
        respondent = against or (Side.PROVIDER if claimant is Side.INSURER else Side.INSURER)
        if respondent in (claimant, Side.PATIENT):
            raise Invalid.of("against", "name the other party, the provider or the insurer")
        is_insurers, sought = (
            Side.INSURER in (claimant, respondent),
            minor_units(amount, judged.currency),
        )
        before = judged.insurer_pays if is_insurers else 0
        if is_insurers:
            if judged.status not in (Status.SETTLED, Status.REVERSED):
                raise Conflict("only a claim that the insurer has settled can be disputed")
            matters.check_sought(judged, sought, is_less=claimant is Side.INSURER)
        matter = Matter(
            claim=claim,
            provider=judged.provider,
            insurer=judged.insurer if is_insurers else b"",
            claimant=claimant,
            respondent=respondent,
            **given,
        )
        return matter, Complaint(
            operation=b"",
            before=before,
            sought=sought,
            currency=judged.currency,
            statement=statement,
        )

    async def _of_operation(
        self,
        surgery: bytes,
        amount: str,
        currency: str,
        statement: Statement,
        given: dict[str, bytes],
    ) -> tuple[Matter, Complaint]:
        row, currency = surgery_row(self._desk.state(), surgery), currency.strip().upper()
        if row is None:
            raise NotFound("no such operation is known here", hint="see `p2pmed surgery list`")
        if not given["speaker"]:
            raise Invalid("the patient's card is needed", hint="give --card FILE, or --card -")
        sought = minor_units(amount, currency) if amount.strip() not in ("", "0") else 0
        copies = await matters.operation_copies(self._node, surgery)  # the rest shows as lacking
        matter = Matter(
            claim=b"",
            provider=self._desk.describe(row.author).place or "",
            insurer=b"",
            claimant=Side.PATIENT,
            respondent=Side.PROVIDER,
            **given,
        )
        return matter, Complaint(
            operation=surgery,
            before=0,
            sought=sought,
            currency=currency if sought else "",
            statement=replace(statement, copies=tuple(copies[:COPIES_MAX])),
        )

    def _refuse_second(
        self, matter: Matter, requested: Complaint, card: UnlockedKeys | None
    ) -> None:
        """A matter is decided once, and a claim has one dispute with its insurer at a time."""
        for key, row in rules.DISPUTES.scan(self._desk.state()):
            if row.matter.claim != matter.claim:
                continue
            other = DisputeFile(self._node, key, card)
            has_ended = bool(other.of(Step.CLOSE) or other.of(Step.WITHDRAW))
            is_rival = bool(row.matter.insurer and matter.insurer) and not has_ended
            if is_rival or other.is_about(matter, requested):
                raise Conflict("there is already a dispute about this", hint=SEE)

    @act(
        FRONT_DESK_ROLES | ADMIN_ROLES,
        example='d15b --words "The form was signed" --record 77c0',
        reads_to="decide",
    )
    async def evidence(
        self,
        dispute: DisputeId,
        *,
        words: DisputeText = "",
        file: File | None = None,
        records: Annotated[OneOrMore[Record], Says(items=COPIES_MAX)] = (),
        arbiters_only: Annotated[bool, Says(help="the other party cannot read it")] = False,
        card: Card | None = None,
    ) -> Receipt:
        """Answer a complaint, or hand in words, a file or entries of the record.

        The insurer never reads entries of the record: they go to the seated arbiters alone.
        """
        node, opened = self._node, self._open(dispute, card)
        self._must("evidence", opened)
        assert opened.complaint is not None  # nothing may be done without it
        if len(opened.steps) >= STEPS_MAX:
            raise Invalid(say("a dispute takes {0} statements", STEPS_MAX))
        if records and not card and not self._desk.reads_records():
            raise Denied("your role reads no records")
        is_private = arbiters_only or bool(records and opened.matter.insurer)
        if is_private and (not opened.panels or opened.stage is Stage.APPEALED):
            raise Conflict("this is for the arbiters alone: wait until they are seated")
        patient = matters.patient_of(node, opened.matter.claim, opened.complaint.operation, card)
        statement = self._statement(words, file, needed=not records)
        with self._lent(patient, card):
            copies = await matters.record_copies(node, patient, records, has_card=bool(card))
        statement = replace(statement, copies=tuple(copies))
        return await self._say("evidence", Step.EVIDENCE, dispute, card, statement, is_private)

    @act(FRONT_DESK_ROLES | ADMIN_ROLES, example="d15b", does="Accept", reads_to="decide")
    async def accept(self, dispute: DisputeId, *, card: Card | None = None) -> Receipt:
        """Accept a decision, and give up the right to appeal."""
        return await self._say("accept", Step.ACCEPT, dispute, card, Statement())

    @act(
        FRONT_DESK_ROLES | ADMIN_ROLES,
        example='d15b --words "The night was overlooked"',
        does="Appeal",
        reads_to="decide",
    )
    async def appeal(
        self, dispute: DisputeId, *, words: DisputeText, card: Card | None = None
    ) -> Receipt:
        """Appeal against a decision within 30 days. Other arbiters then decide finally."""
        return await self._say("appeal", Step.APPEAL, dispute, card, self._statement(words))

    @act(FRONT_DESK_ROLES | ADMIN_ROLES, example="d15b", does="Withdraw", reads_to="decide")
    async def withdraw(self, dispute: DisputeId, *, card: Card | None = None) -> Receipt:
        """Take back a complaint before it is decided."""
        return await self._say("withdraw", Step.WITHDRAW, dispute, card, Statement())

    @act(FRONT_DESK_ROLES | ADMIN_ROLES, example="d15b", reads_to="decide")
    async def paid(self, dispute: DisputeId, *, card: Card | None = None) -> Receipt:
        """Say that the provider has paid the patient what was awarded; the patient confirms it."""
        owed = self._open(dispute, card).owed
        return await self._say("paid", Step.EVIDENCE, dispute, card, Statement(paid=owed))

    async def _say(
        self,
        what: str, step: Step, dispute: bytes, card: UnlockedKeys | None, statement: Statement,
        is_private: bool = False,
    ) -> Receipt:  # fmt: skip
        async with self._desk.turns.turn():
            await self._node.catch_up()
            file = self._open(dispute, card)
            key, reported = self._must(what, file), tuple[WrappedKeys, ...]()
            panel = file.panels[-1].id if step in (Step.APPEAL, Step.ACCEPT) else b""
            if is_private:
                key = self._desk.entropy.token(32)
                own = file.speaker.box_public if file.speaker else self._node.consent.own_key()
                reported = self._wrap_key(
                    key, [own, *self._persons(file.panels[-1].people)], file.row.subject
                )

            def make(sealed: SealedContent) -> Wire:
                said = rules.signed(self._desk.key, dispute, int(step), panel, sealed.commitment)
                signer = file.speaker
                word = signer.countersign(self._desk.network, PURPOSE, said) if signer else None
                return rules.Submission(
                    dispute=dispute, step=step, panel=panel, told=reported, sealed=sealed, word=word
                )

            decided = await self._decided(statement, matters.patient_in(self._node, file))
            return await self._write(make, decided, key, self._subject(file))

    # --- the office and the arbiters ----------------------------------------------------------

    @act(ADMIN_ROLES, example='d15b --arbiter "Dr Hla"', reads_to="decide")
    async def seat(
        self,
        dispute: DisputeId,
        *,
        arbiters: Annotated[
            OneOrMore[bytes],
            Says(help="a name: one, three or five of them", items=5, find=_arbiter),
        ],
    ) -> Receipt:
        """Seat the arbiters of a dispute, in place of any who have not decided."""
        await self._node.catch_up()
        file, state = self._open(dispute), self._desk.state()
        key = self._must("seat", file)
        if len(set(arbiters)) != len(arbiters) or len(arbiters) not in rules.PANEL_SIZES:
            raise Invalid("choose one, three or five different arbiters")
        offers = [rules.ARBITERS.get(state, person) for person in arbiters]
        for person, offer in zip(arbiters, offers, strict=True):
            if unfit := self._unfit(file, person):
                raise Invalid(say("{0}: {1}", offer.name if offer else "?", unfit))
        reported = self._wrap_key(key, self._persons(arbiters), file.row.subject)
        body = rules.PanelSeat(
            dispute=dispute, arbiters=arbiters, appeal=file.is_on_appeal, told=reported
        )
        if claim := file.matter.claim:
            boxes = [self._box(each.device) for each in offers if each]
            note_saved_so_far(
                say("the arbiters' access to the claim"), say("seat the arbiters again")
            )
            await self._desk.submit(self._node.scheme.book.share(claim, boxes))
        return await self._desk.submit(body)

    @act(
        FRONT_DESK_ROLES | ADMIN_ROLES,
        example='d15b --amount 30.00 --reasons "The X-ray was needed, the second was not"',
        does="Sign",
        reads_to="decide",
    )
    async def vote(
        self,
        dispute: DisputeId,
        *,
        reasons: DisputeText,
        amount: Annotated[Money, Says(help="uphold the complaint with this amount")] = "",
        reject: Annotated[bool, Says(help="reject the complaint")] = False,
        review: Annotated[bool, Says(help="ask for a review of qualifications")] = False,
    ) -> Receipt:
        """Sign your vote as an arbiter. It cannot be changed."""
        await self._node.catch_up()
        file = self._open(dispute)
        key, requested, panel = self._must("vote", file), file.complaint, file.panels[-1].id
        assert requested is not None  # nothing may be done without it
        if reject == bool(amount.strip()) or not reasons.strip():
            raise Invalid("either reject the complaint or name an amount, and give reasons")
        granted = None if reject else minor_units(amount, requested.currency or "XXX")
        if not requested.admits(granted):
            sums = (
                money_text(each, requested.currency)
                for each in sorted((requested.before, requested.sought))
            )
            raise Invalid.of("amount", "it must lie between {0} and {1}", *sums)

        def make(sealed: SealedContent) -> Wire:
            word = self._sign(dispute, int(Step.VOTE), panel, sealed.commitment)
            return rules.Vote(dispute=dispute, panel=panel, sealed=sealed, word=word)

        opinion = Opinion(amount=granted, review=review, reasons=reasons.strip())
        return await self._write(make, await self._decided(opinion, b""), key, self._subject(file))

    @act(ADMIN_ROLES, example="d15b", does="Close", reads_to="decide")
    async def close(self, dispute: DisputeId) -> Receipt:
        """Make a decision binding, once nobody can appeal. A claim is then paid as decided."""
        await self._node.catch_up()
        file = self._open(dispute)
        self._must("close", file)
        self._desk.days.must_be_sure()
        assert file.outcome is not None  # it was decided
        assert file.complaint is not None
        total, order, locked = file.outcome.opinion.amount, None, b""
        if total is None and file.of(Step.CLOSE):  # a late appeal undoes the first order
            total = file.complaint.before
        if file.matter.insurer and total is not None:
            order = Order.AWARD if total else Order.REVERSE
            locked = self._node.scheme.book.lock_award(file.matter.claim, total) if total else b""
        votes = tuple(each.id for each in file.outcome.votes)
        body = rules.DisputeClose(dispute=dispute, votes=votes, order=order, locked=locked)
        return await self._desk.submit(body)

    # --- reading ------------------------------------------------------------------------------

    @act(FRONT_DESK_ROLES | ADMIN_ROLES, name="list", words=formatters.listed)
    async def overview(self, *, card: Card | None = None) -> Disputes:
        """List the disputes in which you have a part, those that wait for you first."""
        await self._node.catch_up()
        found = []
        for key in [key for key, _ in rules.DISPUTES.scan(self._desk.state())]:
            await yield_to_loop()
            if (file := DisputeFile(self._node, key, card)).role:
                found.append(matters.line(self._desk, file))
        return Disputes(tuple(sorted(found, key=lambda each: (not each.is_due, -each.opened))))

    def due(self) -> int:
        """How many disputes wait for this device or person; not those that are quiet for a year."""
        state, since = self._desk.state(), self._desk.now_ms() - QUIET_MS
        files = (DisputeFile(self._node, key) for key, _ in rules.DISPUTES.scan(state))
        recent = (e for e in files if (e.steps[-1] if e.steps else e.row).at > since)
        return sum(any(each.may.values()) for each in recent if each.role)

    @act(FRONT_DESK_ROLES | ADMIN_ROLES, example="d15b", words=formatters.shown, reads_to="show")
    async def show(self, dispute: DisputeId, *, card: Card | None = None) -> Dispute:
        """Show a dispute: its evidence, the votes, the decision and what follows from it."""
        await self._node.catch_up()
        return await matters.whole(self._node, self._open(dispute, card), card)

    def attached(
        self, dispute: bytes, evidence: bytes, card: UnlockedKeys | None = None
    ) -> tuple[str, bytes]:
        """The name and bytes of the file that came with a piece of evidence. Raises ``Denied``."""
        file = self._open(dispute, card)
        found = matters.statements(self._desk, file).get(evidence)
        if not (found and found.file and matters.is_told(self._node, file, evidence, found)):
            raise Denied("no such file opens for you")
        return found.file_name, found.file

    @act(FRONT_DESK_ROLES | ADMIN_ROLES, example="d15b 88e2 receipt.jpg", reads_to="show")
    async def save(
        self,
        dispute: DisputeId,
        evidence: Annotated[Record, Says(help="its first digits: `arbitration show`")],
        file: Annotated[Path, Says(help="the name of the new file", form="new", find=local_path)],
        *,
        card: Card | None = None,
    ) -> SavedFile:
        """Save the file that came with a piece of evidence."""
        await asyncio.to_thread(write_new_file, file, self.attached(dispute, evidence, card)[1])
        return SavedFile(str(file))

    # --- shared steps -------------------------------------------------------------------------

    def _open(self, dispute: bytes, card: UnlockedKeys | None = None) -> DisputeFile:
        file = DisputeFile(self._node, dispute, card)
        if not file.role:
            raise Denied("you have no part in this dispute", hint="a patient needs the card")
        return file

    def _must(self, what: str, file: DisputeFile) -> bytes:
        """The dispute's key. Raises ``Conflict`` unless the reader may do this now."""
        if what not in file.may or file.key is None:
            raise Conflict("you cannot do this now", hint=formatters.STAGES[file.stage])
        return file.key

    def _lent(self, patient: bytes, card: UnlockedKeys | None) -> AbstractContextManager[object]:
        return opened_by_card(self._node, patient, card) if card else nullcontext()

    def _statement(
        self, said: str, file: tuple[str, bytes] | None = None, *, needed: bool = True
    ) -> Statement:
        name, raw = file or ("", b"")
        if needed and not (said.strip() or raw):
            raise Invalid("say what you want the arbiters to know")
        if len(raw) > FILE_BYTES_MAX:
            raise Invalid("the file is too large", hint=say("at most {0} MB", FILE_BYTES_MAX >> 20))
        return Statement(
            words=said.strip(), file_name=(name[-128:] or "file") if raw else "", file=raw
        )

    def _subject(self, file: DisputeFile) -> bytes:
        """An insurer cannot make a name that an erasure finds: the provider's answer brings one."""
        if file.matter.claimant is not Side.INSURER:
            return file.row.subject
        for each in (each for each in file.steps if each.side is Side.PROVIDER):
            if entry := self._node.find(each.id):
                return entry.envelope.subject
        if file.role != Side.PROVIDER:
            return file.row.subject
        return matters.new_name(self._node, matters.patient_of(self._node, file.matter.claim, b""))

    def _sign(self, *said: bytes | str | int) -> Countersignature:
        return self._node.sessions._countersign(PURPOSE, rules.signed(self._desk.key, *said))

    def _box(self, device: bytes) -> bytes:
        known = office_holder(self._desk.state(), device)
        if known is None:
            raise NotFound("no such device is known here")
        return known.box_key

    def _boxes(self, matter: Matter, side: Side) -> list[bytes]:
        if side is Side.INSURER:
            return [self._box(matter.insurer)]
        own = [self._node.consent.own_key()] if side is matter.claimant else []
        return [*own, *self._desk.readers_at(present_place(self._desk.state(), matter.provider))]

    def _persons(self, arbiters: Iterable[bytes]) -> Iterator[bytes]:
        offers = (rules.ARBITERS.get(self._desk.state(), each) for each in arbiters)
        return (each.box for each in offers if each)

    def _wrap_key(self, key: bytes, boxes: Iterable[bytes], name: bytes) -> tuple[WrappedKeys, ...]:
        return wrap_for_readers(key, boxes, domain=PURPOSE, network=self._desk.network, name=name)

    async def _decided(self, text: TextT, patient: bytes) -> DecidedEntry[TextT]:
        """Decide a text's restriction. The patient's restricted words count only for staff who
        read records: a clerk would learn them by what is withheld.
        """
        whose = patient if self._desk.reads_records() else b""
        with self._node.reader.nameless():
            return await decide_entry_category(self._node, whose, text, typed=secret_in_text)

    def _office_opening(self, body: Wire) -> list[bytes]:
        """A computer that gets all logs at once must know the office before it judges a dispute."""
        if not isinstance(body, rules.DisputeOpen):
            return []
        openings = self._desk.logs.openings_of(body.matter.office)
        return [each.id for each in openings if not is_side_log(each.log_key)][:1]

    async def _write(
        self,
        make: Callable[[SealedContent], Wire], text: DecidedEntry[TextT], key: bytes, name: bytes,
        then: Sequence[Wire] = (),
    ) -> Receipt:  # fmt: skip
        """Seal and write a text, unless the ledger would refuse it."""
        node, raw = self._node, codec.encode(validated_body(lambda: categorised_contents(text)))
        if len(raw) > TEXT_BYTES_MAX:
            raise Invalid("this is too long: hand it in as several parts", code="too-long")
        place, entropy = node.opener.place(name), self._desk.entropy
        kind = sealed_type("p2pmed/arbitration", text)
        sealed = seal_body(raw, kind=kind, key=text_key(key), place=place, entropy=entropy)
        body = make(sealed.named([bytes(32)] * len(sealed.parts)))
        self._desk.must_know([body])
        verdict = self._desk.held_back.verdict(body, name)
        if not verdict.applied:
            raise Conflict(say(self._desk.meaning(verdict.code)), code="refused")
        refs = await references(node, body, b"", self._office_opening(body))
        # Signed above: the node finishes a draft in its own task, where another person is current.
        drafts = sealed_drafts(sealed, lambda e: replace(body, sealed=e), patient=name, refs=refs)
        for each in then:
            drafts.append(Draft(body=each, refs=tuple(await references(node, each, b"", ()))))
        receipt = (await node.submit_drafts(drafts))[-1 - len(then)]
        dispute = getattr(body, "dispute", receipt.id)
        await node.desk.cite([dispute], matters.sources(node, categorised_contents(text)))
        return receipt


def unfinished(desk: Desk) -> list[str]:
    """What a place that closes must still do about its disputes."""
    state, place = desk.state(), own_place(desk)
    count = sum(
        not rules.steps(state, key, Step.CLOSE, Step.WITHDRAW)
        for key, row in rules.DISPUTES.scan(state)
        if is_at_facility(state, place, row.matter.provider)
        or holds_office(desk, row.matter.office)
        or holds_office(desk, row.matter.insurer)
    )
    return [say("end the disputes that are still open: {0}", count)] if count else []
