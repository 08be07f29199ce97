"""What a dispute is about: a claim or an operation, its patient, and what the ledger says of it."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING

from p2pmed.errors import Invalid
from p2pmed.functions.answers import plain
from p2pmed.functions.columns import money_text
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.surgery import (
    SurgeryNote,
    SurgeryPlan,
    note_texts,
    opens_here,
    shown,
    surgery_row,
)
from p2pmed.medical.fhir.display.stored_summary import describe_resource
from p2pmed.medical.insurance.arbitration.answers import (
    CopiedRecord,
    Decision,
    Dispute,
    DisputeLine,
    Evidence,
    Panel,
    Seat,
    Stage,
)
from p2pmed.medical.insurance.arbitration.file import ARBITER, ENDED, OFFICE, DisputeFile
from p2pmed.medical.insurance.arbitration.rules import ARBITERS, Side, Step, StepRow
from p2pmed.medical.insurance.arbitration.texts import Complaint, Copy, Opinion, Statement
from p2pmed.medical.insurance.scheme import JudgedClaim, SchemeBook, SchemeShow
from p2pmed.medical.record.access.medicine_names import free_name, open_category_keys
from p2pmed.medical.record.access.patient_keys import UnlockedKeys, opened_by_card
from p2pmed.medical.record.access.pieces import is_erased
from p2pmed.medical.record.access.refiled_categories import refilings
from p2pmed.medical.record.named_things import UnlinkableNameUse, next_unlinkable_names
from p2pmed.medical.record.records import later_record_versions, record_row
from p2pmed.medical.record.sealed_body import SealedContent, commitment
from p2pmed.mesh.successors import acts_as_device
from p2pmed.sentences import join_sentences, say, say_check
from p2pmed.values import Moment, asdict, replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.insurance.arbitration.context import ArbitrationContext


def patient_of(
    node: ArbitrationContext, claim: bytes, operation: bytes, card: UnlockedKeys | None = None
) -> bytes:
    """Whose claim or operation it is; empty where this device cannot tell."""
    if row := surgery_row(node.state(), operation) if operation else None:
        return row.patient
    return (node.scheme.book.patient_of(claim) if claim else b"") or (card.patient if card else b"")


def read_claim(
    node: ArbitrationContext, claim: bytes, card: UnlockedKeys | None
) -> JudgedClaim | None:
    """A claim as it opens to this device or, with a card, only if it is that patient's."""
    if card is None:
        return node.scheme.book.claim(claim)
    patient = patient_of(node, claim, b"", card)
    with opened_by_card(node, patient, card):
        return next((e for e in node.scheme.book.of_patient(patient) if e.claim == claim), None)


async def _as_the_parties_read(
    node: ArbitrationContext, claim: bytes | None, card: UnlockedKeys | None
) -> JudgedClaim | None:
    """``None`` also while its policy and decisions may not be here: it is not calculated then."""
    county_queries = node.desk.asking
    if not claim:
        return None
    if county_queries.holds_all() or (thing := node.scheme.book.claim_thing(claim)) is None:
        return read_claim(node, claim, card)
    await county_queries.ask(thing)
    with county_queries.reading(thing) as as_of:
        return read_claim(node, claim, card) if as_of.checked else None


def shared(node: ArbitrationContext, claim: bytes, patient: bytes, box: bytes) -> Wire:
    """Opens a claim to the office, also at a device that reads it only by the patient's card."""
    book = node.scheme.book
    for family, keys in book.families_of(patient) if patient and not book.key(claim) else ():
        for each in book.open(family.id, [claim], keys)[1]:
            return SchemeShow(claim=claim, told=(book.wrap(box, each.key, family.id),))
    return book.share(claim, [box])


def new_name(node: Records, patient: bytes) -> bytes:
    """A subject that an erasure of the patient finds; a random one without the patient's keys."""
    key = (
        next(open_category_keys(node, patient, UnlinkableNameUse.DISPUTE.category), None)
        if patient
        else None
    )
    if key is None:
        return node.desk.entropy.token(16)
    return free_name(node, key, patient, partial(next_unlinkable_names, UnlinkableNameUse.DISPUTE))


def involved(node: ArbitrationContext, claim: bytes, operation: bytes) -> set[bytes]:
    """The people who made a claim, or who planned, recorded or signed an operation."""
    if entry := node.find(claim) if claim else None:
        return {entry.envelope.actor}
    found = set()
    for entry, body in node.surgery.entries(operation) if patient_of(node, b"", operation) else ():
        found |= {entry.envelope.actor, *(person for _, person in getattr(body, "team", ()))}
        found |= {each.word.signer for each in getattr(body, "signers", ())}
    return found


async def operation_copies(node: ArbitrationContext, operation: bytes) -> list[Copy]:
    """The plan and the notes, as far as they open here. The reading is audited."""
    opened = await node.surgery.words(operation)
    return [Copy(name, each.salt, each.resource) for name, each in opened.items()]


async def record_copies(
    node: ArbitrationContext, patient: bytes, records: Iterable[bytes], *, has_card: bool
) -> list[Copy]:
    """Entries of the patient's record. The reading is audited. Raises ``Invalid``."""
    entries = []
    for name in dict.fromkeys(records):
        entry, row = node.find(name), record_row(node.state(), name)
        if entry is None or row is None or row.subject != patient:
            raise Invalid(say("entry {0} is not of this dispute's patient", name.hex()[:12]))
        entries.append(entry)
    with node.reader.nameless():
        if not has_card and await node.hooks.restriction_among(patient, (e.id for e in entries)):
            raise Invalid("only the patient can hand in a closed entry, with the card")
        async with node.reader.reading(entries):
            opened = {each.id: await node.reader.must_open(each) for each in entries}
    opened |= {e.id: await node.surgery.read(e) for e in entries if surgery_row(node.state(), e.id)}
    return [Copy(name, each.salt, each.resource) for name, each in opened.items() if each]


def sources(node: ArbitrationContext, text: object) -> list[bytes]:
    """The ledger's entries with which an arbiter's device compares what a text hands in."""
    if isinstance(text, Complaint):
        steps = node.surgery.entries(text.operation) if text.operation else ()
        return [*(entry.id for entry, _ in steps), *sources(node, text.statement)]
    return [copy.record for copy in text.copies] if isinstance(text, Statement) else []


def checked(node: Records, copy: Copy) -> CopiedRecord:
    """A copy in words, held against the ledger's commitment."""
    entry, row = node.find(copy.record), record_row(node.state(), copy.record)
    if entry and is_erased(node.desk, entry):
        return CopiedRecord(words=say("erased"), written=None, genuine=None, current=False)
    sealed = getattr(node.body(entry), "sealed", None) if entry else None
    is_same = isinstance(sealed, SealedContent) and sealed.commitment == commitment(
        copy.salt, copy.resource
    )
    return CopiedRecord(
        words=note_texts(copy.resource) or describe_resource(copy.resource),
        written=Moment(entry.envelope.hlc >> 16) if entry else None,
        genuine=is_same if entry else None,
        current=row is None or not (row.retracted or row.superseded_by),
    )


def _gave_care(node: Records, file: DisputeFile) -> bool:
    """Whether this device made the claim or planned the operation: it has to answer."""
    entry = node.find(file.matter.claim or (file.complaint.operation if file.complaint else b""))
    return _is_own(node, entry)


def _is_own(node: Records, entry: Entry | None) -> bool:
    return entry is not None and acts_as_device(node.state(), node.key, entry.author)


def patient_in(node: ArbitrationContext, file: DisputeFile) -> bytes:
    """The patient whom a dispute is about; empty if this device cannot tell."""
    return patient_of(node, file.matter.claim, file.complaint.operation if file.complaint else b"")


def is_withheld(
    node: ArbitrationContext, file: DisputeFile, name: bytes, text: Statement | Opinion
) -> bool:
    """Whether a confidential text in an insurance dispute is hidden from the current user.

    This applies only at the provider.
    """
    if file.role != Side.PROVIDER or (node.desk.reads_records() and _gave_care(node, file)):
        return False
    if (secret := file.category_of(name, text)) is None:
        return False
    patient = patient_in(node, file)
    return not (
        patient and node.desk.reads_records() and any(open_category_keys(node, patient, secret))
    )


def at_provider(node: Records, file: DisputeFile, copy: Copy, shown: CopiedRecord) -> CopiedRecord:
    """A copy for the provider's staff: audited, and as closed as its source."""
    newest = node.find(later_record_versions(node.state(), copy.record)[-1])
    if newest is None or record_row(node.state(), newest.id) is None:
        opens = _gave_care(node, file) or (newest is not None and opens_here(node, newest))
        return shown if opens else replace(shown, words=say("closed"))
    category = node.patients._category_of(newest)
    if category is None and (refilings(node, [copy.record]) or not _gave_care(node, file)):
        return replace(shown, words=say("closed"))
    node.reader.reading_soon([(newest.envelope.subject, category)] if category else [])
    return shown


def check_sought(claim: JudgedClaim, sought: int, *, is_less: bool) -> None:
    """Raises ``Invalid`` unless the insurer seeks to pay less, or the others more."""
    requested = sum(each.total_asked for each in claim.lines)
    low, high = (0, claim.insurer_pays - 1) if is_less else (claim.insurer_pays + 1, requested)
    if not low <= sought <= high:
        sums = (money_text(each, claim.currency) for each in (claim.insurer_pays, requested))
        raise Invalid.of(
            "amount",
            "the insurer pays {0} of the {1} that were claimed",
            *sums,
            hint="name what it should pay for this claim in all",
        )


def claim_facts(claim: JudgedClaim | None, opened_day: int) -> Iterator[str]:
    """The claim, line by line, with the reason for each cut."""
    if claim is None:
        yield say_check("CHECK: the claim is not on this device, or does not open here")
        return
    amount = partial(money_text, currency=claim.currency)
    yield say(
        "Care from {0} to {1}; rule: {2}",
        day_text(claim.first_day),
        day_text(claim.last_day),
        claim.rule,
    )
    for line in claim.lines:
        what = f"{line.units} × {line.name or line.item}"
        sums = amount(line.total_asked), amount(line.insurer), amount(line.patient)
        yield join_sentences(
            " ", (say("{0}: asked {1}, insurer {2}, patient {3}.", what, *sums), *line.why)
        )
    if claim.object_until is not None and opened_day > claim.object_until:
        yield say_check("CHECK: the last day to object was {0}", day_text(claim.object_until))


async def operation_facts(
    node: ArbitrationContext, file: DisputeFile, requested: Complaint
) -> list[str]:
    """The operation's signed steps, with what is missing or late, from this device's own ledger."""
    operation = requested.operation
    row = surgery_row(node.state(), operation)
    if row is None:
        return [say_check("CHECK: the operation is not on this device")]
    if node.desk.describe(row.author).place != file.matter.provider:
        return [say_check("CAREFUL: this operation was not planned at {0}", file.matter.provider)]
    with node.reader.nameless():
        record = plain(await node.surgery.show(operation))
    for each in record["entries"]:  # the words stand among the evidence
        each |= {"sealed": False, "words": ""}
    said = [file.statement(each) for each in file.of(Step.EVIDENCE)]
    given = {copy.record for each in (requested.statement, *said) if each for copy in each.copies}
    missing = sum(
        isinstance(body, SurgeryPlan | SurgeryNote) and entry.id not in given
        for entry, body in node.surgery.entries(operation)
    )
    missed = say_check("CHECK: notes of the operation that nobody handed in: {0}", missing)
    return [*shown(record), *[missed] * bool(missing)]


def consequence(file: DisputeFile, claim: JudgedClaim | None) -> Iterator[str]:
    """What follows from a binding decision, and how far that has been done."""
    requested, outcome = file.complaint, file.outcome
    if file.stage is not Stage.CLOSED or requested is None or outcome is None:
        return
    granted, amount = outcome.opinion.amount, partial(money_text, currency=requested.currency)
    if file.owed:
        paid, received = amount(file.paid(Side.PROVIDER)), amount(file.paid(Side.PATIENT))
        yield say("The provider has paid {0}; the patient has confirmed {1}.", paid, received)
    elif file.matter.insurer and granted is not None and claim is not None:
        close = file.of(Step.CLOSE)[-1].id
        booked = [at for at, each in enumerate(claim.movements, 1) if each.because == close]
        total = sum(each.amount for each in claim.movements[: max(booked, default=None)])
        if total == granted:
            yield say("The insurer has booked it: {0} for this claim.", amount(total))
        elif booked:
            yield say_check(
                "CAREFUL: the insurer has booked {0}, and not what was decided", amount(total)
            )
        else:
            yield say("The insurer books it when it next settles claims.")
        if booked and claim.insurer_pays != total:
            yield say_check(
                "CHECK: since then the claim was changed to {0}", amount(claim.insurer_pays)
            )
        elif total == granted and claim.refund:
            yield say(
                "The provider owes the patient {0}, if the patient already paid that.",
                amount(claim.refund),
            )
    if outcome.opinion.review:
        yield say("The arbiters ask the office to review the qualifications of those involved.")


# --- a dispute as an answer, with no more than its reader may see -----------------------------


def line(desk: Desk, file: DisputeFile) -> DisputeLine:
    """What a list shows: nothing of the patient."""
    matter = file.matter
    return DisputeLine(
        dispute=file.id,
        about="claim" if matter.claim else "operation",
        claimant=matter.claimant,
        respondent=matter.respondent,
        provider=matter.provider,
        office=desk.describe(matter.office),
        opened=Moment(file.row.at),
        role=str(file.role),
        stage=file.stage,
        overdue=file.is_overdue,
        may=tuple(file.may),
        is_due=any(file.may.values()),
    )


def _reads(desk: Desk, file: DisputeFile) -> bool:
    """Whether the reader is shown the texts. Of an operation or a closed claim, a clerk is not."""
    if file.role == ARBITER:
        return file.stage not in ENDED
    if file.role == Side.PROVIDER and not desk.reads_records():
        claim = SchemeBook(desk).claim(file.matter.claim) if file.matter.claim else None
        return claim is not None and not claim.closed
    return file.role != OFFICE


def is_told(node: ArbitrationContext, file: DisputeFile, name: bytes, said: Statement) -> bool:
    """Whether a statement is shown. One with a secret is also read where the provider wrote it."""
    sides = {file.id: file.matter.claimant} | {each.id: each.side for each in file.steps}
    entry = node.find(name) if sides[name] is Side.PROVIDER else None
    is_own = _is_own(node, entry) and node.desk.reads_records()
    return is_own or not is_withheld(node, file, name, said)


def statements(desk: Desk, file: DisputeFile) -> dict[bytes, Statement]:
    """The complaint and the parties' statements by their ids, before ``is_told`` judges each."""
    if file.complaint is None or not _reads(desk, file):
        return {}
    found = {file.id: file.complaint.statement}
    found |= {each.id: said for each in file.steps if each.side and (said := file.statement(each))}
    if file.role == Side.PROVIDER and not desk.reads_records():
        return {name: replace(each, copies=()) for name, each in found.items()}
    return found


async def _evidence(node: ArbitrationContext, file: DisputeFile) -> AsyncIterator[Evidence]:
    said = statements(node.desk, file)
    heads = [
        Evidence(id=file.id, by=file.matter.claimant, step="complaint", at=Moment(file.row.at))
    ]
    heads += [
        Evidence(
            id=each.id,
            by=each.side,
            step=each.step.name.lower(),
            at=Moment(each.at),
            arbiters_only=file.is_private(each),
        )
        for each in file.steps
        if each.side
    ]
    async for head in node.desk.paced(heads, 10):
        if (text := said.get(head.id)) and is_told(node, file, head.id, text):
            records = tuple(checked(node, each) for each in text.copies)
            if file.role == Side.PROVIDER:
                records = tuple(
                    map(partial(at_provider, node, file), text.copies, records, strict=False)
                )
            head = replace(
                head, words=text.words, file=text.file_name, records=records, paid=text.paid
            )
        yield head


def _panel(node: ArbitrationContext, file: DisputeFile, panel: StepRow) -> Panel:
    """Nobody sees how another has voted before the panel has decided."""
    votes = {step.people[0]: (step.id, each) for step, each in file.opinions(panel).items()}
    is_decided, seats = file.outcome_of(panel) is not None, []
    for person in panel.people:
        offer, (name, vote) = ARBITERS.get(node.state(), person), votes.get(person, (b"", None))
        seat = Seat(name=offer.name if offer else "?", voted=vote is not None)
        if vote and is_decided:
            is_shown = _reads(node.desk, file) and not is_withheld(node, file, name, vote)
            reasons = vote.reasons if is_shown else ""
            seat = replace(
                seat, upheld=vote.amount is not None, amount=vote.amount, reasons=reasons
            )
        seats.append(seat)
    return Panel(seated=Moment(panel.at), appeal=panel.appeal, seats=tuple(seats))


async def whole(node: ArbitrationContext, file: DisputeFile, card: UnlockedKeys | None) -> Dispute:
    """All of it."""
    desk, requested, outcome = node.desk, file.complaint, file.outcome
    head = Dispute(**asdict(line(desk, file)), claim=file.matter.claim or None)
    if requested is None:
        return head
    claim, facts = await _as_the_parties_read(node, head.claim, card), list[str]()
    if _reads(desk, file) and head.claim:
        is_staff = file.role == Side.PROVIDER and card is None
        shown = node.scheme.veiled(claim) if claim and is_staff else claim
        facts += claim_facts(shown, desk.days.begun(file.row.at))
    elif _reads(desk, file):
        facts += await operation_facts(node, file, requested)
    decision = outcome and Decision(
        upheld=outcome.opinion.amount is not None,
        amount=requested.before if outcome.opinion.amount is None else outcome.opinion.amount,
        review=outcome.opinion.review,
        at=Moment(outcome.votes[-1].at),
        appeal_until=None if file.panels[-1].appeal else Moment(outcome.appeal_until),
    )
    return replace(
        head,
        currency=requested.currency,
        before=requested.before,
        sought=requested.sought,
        facts=tuple(facts),
        evidence=tuple([each async for each in _evidence(node, file)]),
        panels=tuple(_panel(node, file, each) for each in file.panels),
        decision=decision,
        consequence=tuple(consequence(file, claim)),
    )
