"""A dispute as an answer, with no more than its reader may see."""

from __future__ import annotations

from collections.abc import AsyncIterator
from functools import partial
from typing import TYPE_CHECKING

from p2pmed.functions.desk import Desk
from p2pmed.medical.insurance.arbitration import matters
from p2pmed.medical.insurance.arbitration.answers import (
    Decision,
    Dispute,
    DisputeLine,
    Evidence,
    Panel,
    Seat,
)
from p2pmed.medical.insurance.arbitration.file import ARBITER, ENDED, OFFICE, DisputeFile
from p2pmed.medical.insurance.arbitration.rules import ARBITERS, Side, StepRow
from p2pmed.medical.insurance.arbitration.texts import Statement
from p2pmed.medical.insurance.scheme.book import Book
from p2pmed.medical.record.access.patient_keys import Hand
from p2pmed.values import Moment, asdict, replace

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records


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
        claim = Book(desk).claim(file.matter.claim) if file.matter.claim else None
        return claim is not None and not claim.closed
    return file.role != OFFICE


def is_told(node: Records, file: DisputeFile, name: bytes, said: Statement) -> bool:
    """Whether a statement is shown. One with a secret is also read where the provider wrote it."""
    sides = {file.id: file.matter.claimant} | {each.id: each.side for each in file.steps}
    entry = node.find(name) if sides[name] is Side.PROVIDER else None
    is_own = entry is not None and entry.author == node.key and node.desk.reads_records()
    return is_own or not matters.is_withheld(node, file, said.words, said.file_name)


def statements(desk: Desk, file: DisputeFile) -> dict[bytes, Statement]:
    """The complaint and the parties' statements by their ids, before ``is_told`` judges each."""
    if file.complaint is None or not _reads(desk, file):
        return {}
    found = {file.id: file.complaint.statement}
    found |= {each.id: said for each in file.steps if each.side and (said := file.statement(each))}
    if file.role == Side.PROVIDER and not desk.reads_records():
        return {name: replace(each, copies=()) for name, each in found.items()}
    return found


async def _evidence(node: Records, file: DisputeFile) -> AsyncIterator[Evidence]:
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
            records = tuple(matters.checked(node, each) for each in text.copies)
            if file.role == Side.PROVIDER:
                records = tuple(map(partial(matters.at_provider, node, file), text.copies, records))
            head = replace(
                head, words=text.words, file=text.file_name, records=records, paid=text.paid
            )
        yield head


def _panel(node: Records, file: DisputeFile, panel: StepRow) -> Panel:
    """Nobody sees how another has voted before the panel has decided."""
    votes = {step.people[0]: each for step, each in file.opinions(panel).items()}
    is_decided, seats = file.outcome_of(panel) is not None, []
    for person in panel.people:
        offer, vote = ARBITERS.get(node.state(), person), votes.get(person)
        seat = Seat(name=offer.name if offer else "?", voted=vote is not None)
        if vote and is_decided:
            is_shown = _reads(node.desk, file) and not matters.is_withheld(node, file, vote.reasons)
            reasons = vote.reasons if is_shown else ""
            seat = replace(
                seat, upheld=vote.amount is not None, amount=vote.amount, reasons=reasons
            )
        seats.append(seat)
    return Panel(seated=Moment(panel.at), appeal=panel.appeal, seats=tuple(seats))


async def whole(node: Records, file: DisputeFile, card: Hand | None) -> Dispute:
    """All of it."""
    desk, asked, outcome = node.desk, file.complaint, file.outcome
    head = Dispute(**asdict(line(desk, file)), claim=file.matter.claim or None)
    if asked is None:
        return head
    claim, facts = matters.read_claim(node, head.claim, card) if head.claim else None, list[str]()
    if _reads(desk, file) and head.claim:
        is_staff = file.role == Side.PROVIDER and card is None
        shown = node.scheme.veiled(claim) if claim and is_staff else claim
        facts += matters.claim_facts(shown, desk.days.begun(file.row.at))
    elif _reads(desk, file):
        facts += await matters.operation_facts(node, file, asked)
    decision = outcome and Decision(
        upheld=outcome.opinion.amount is not None,
        amount=asked.before if outcome.opinion.amount is None else outcome.opinion.amount,
        review=outcome.opinion.review,
        at=Moment(outcome.votes[-1].at),
        appeal_until=None if file.panels[-1].appeal else Moment(outcome.appeal_until),
    )
    return replace(
        head,
        currency=asked.currency,
        before=asked.before,
        sought=asked.sought,
        facts=tuple(facts),
        evidence=tuple([each async for each in _evidence(node, file)]),
        panels=tuple(_panel(node, file, each) for each in file.panels),
        decision=decision,
        consequence=tuple(matters.consequence(file, claim)),
    )
