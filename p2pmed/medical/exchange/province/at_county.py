"""A county's end: it reports from where the province last was, and acts on the answer."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.consensus.interface import header_digest
from p2pmed.errors import Invalid
from p2pmed.identity.revocation import Revocation
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.block_order import first_seq
from p2pmed.ledger.light import handovers_to, lighten
from p2pmed.ledger.state import APPLIED
from p2pmed.ledger.transaction import Entry, batches
from p2pmed.medical.exchange.couriers import Reach
from p2pmed.medical.exchange.province import spends
from p2pmed.medical.exchange.province.letters import (
    CONFLICTS_MAX,
    FULL_BYTES,
    Answer,
    Control,
    Head,
    Mark,
    Report,
    Rows,
    logs_of_authorities,
    myself,
)
from p2pmed.medical.record.cards import CardRevoke
from p2pmed.medical.record.withdrawn_certificates import CertificateNotice, withdrawn_number
from p2pmed.mesh.county import ANCHOR_TYPE, Anchor
from p2pmed.mesh.discrepancies import (
    DECIDED_ELSEWHERE,
    DiscrepancyReport,
    DiscrepancyResolve,
    Ruling,
    find_discrepancy,
)
from p2pmed.mesh.outcomes import RESUME_TYPE
from p2pmed.mesh.qualifications import QualificationRevoke, QualificationSuspend
from p2pmed.node.ports import OperatorPort
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

_FORWARDED_TYPES: Final = ("card.revoke", "record.retract", "discrepancy.resolve")
_READ: Final = (*_FORWARDED_TYPES, *spends.KINDS, ANCHOR_TYPE, RESUME_TYPE)


def county_ledger(node: OperatorPort) -> bytes:
    """Raises ``Invalid`` unless this device can speak for a county."""
    if "county" not in myself(node).roles or node.ledger not in node.desk.counties:
        raise Invalid(
            "this device does not speak for a county",
            hint="use one that has the role `county`, and is in the county's mesh",
        )
    assert node.ledger is not None
    return node.ledger


def last_answer(node: OperatorPort) -> Answer:
    """Without its entries."""
    return Rows(node.desk.disk, "answer", Answer).get() or Answer((), (), ())


def unreported(node: OperatorPort) -> dict[bytes, int]:
    """How many blocks the province lacks, by ledger: first those that a restore has ended."""
    chains, ledger = node.desk.chains, node.ledger or b""
    reported = {each.ledger: each.height for each in last_answer(node).heads}
    ended = chains.restarted_from(ledger).items()
    owed = {each: end - reported.get(each, 0) for each, end in ended if end > reported.get(each, 0)}
    return owed | {ledger: chains.height(ledger) - reported_height(node, ledger)}


def reported_height(node: OperatorPort, ledger: bytes) -> int:
    """Up to which the province has confirmed this county's blocks.

    After a restore the province may name a block that the county has lost, and makes again with
    other contents. The last one on which both agreed then counts.
    """
    named = _head(last_answer(node), ledger)
    heads = (named, Rows(node.desk.disk, "agreed", Head).get()) if named else ()
    return next((each.height for each in heads if each and _is_ours(node, ledger, each)), 0)


def _head(answer: Answer, ledger: bytes | None) -> Head | None:
    return next((each for each in answer.heads if each.ledger == ledger), None)


def _digest_at(node: OperatorPort, ledger: bytes, height: int) -> bytes:
    stored = node.desk.chains.block_at(ledger, height) if height else None
    return header_digest(stored.block.header) if stored else b""


def _is_ours(node: OperatorPort, ledger: bytes, head: Head) -> bool:
    is_reached = head.ledger == ledger and head.height <= node.desk.chains.height(ledger)
    return is_reached and _digest_at(node, ledger, head.height) in (head.digest, b"")


class _News:
    """What some blocks brought for the province, and about how many bytes that takes."""

    def __init__(self, node: OperatorPort, ledger: bytes) -> None:
        self._node, self._ledger, self.size = node, ledger, 0
        self.controls: list[Control] = []
        self.marks: dict[bytes, Mark] = {}
        self.cards: list[bytes] = []
        self.certificates: list[CertificateNotice] = []
        self.decided = [each.id for each in last_answer(node).conflicts]

    def add(self, entry: Entry) -> None:
        """One more transaction."""
        node = self._node
        if entry.kind in node.desk.types.having(TransactionTrait.PROVINCE_WIDE):
            if control := _control(node, self._ledger, entry):
                self.controls.append(control)
                self.size += len(codec.encode(control))
        elif entry.kind in _FORWARDED_TYPES:
            if _is_applied(node, self._ledger, entry):
                self._forward(entry)
        elif mark := spends.mark_for(node.desk, node.final_state(), entry):
            self.size += len(codec.encode(mark)) * (mark.thing not in self.marks)
            self.marks[mark.thing] = mark

    def _forward(self, entry: Entry) -> None:
        body = self._node.body(entry)
        if isinstance(body, CardRevoke):
            self.cards.append(body.card)
            self.size += len(body.card) + 1
        elif isinstance(body, DiscrepancyResolve):
            self.decided.append(body.discrepancy)
        elif number := withdrawn_number(body):
            place = self._node.desk.describe(entry.author).place or ""
            self.certificates.append(CertificateNotice(number, entry.author, place))
            self.size += len(codec.encode(self.certificates[-1]))


async def report(node: OperatorPort) -> Report:
    """All since the last confirmed block, as far as one letter takes it."""
    chains, ledger = node.desk.chains, next(iter(unreported(node)))
    top = chains.restarted_from(county_ledger(node)).get(ledger, chains.height(ledger))
    start = height = reported_height(node, ledger)
    news = _News(node, ledger)
    while height < top and news.size < FULL_BYTES:
        height += 1
        for entry in list(brought(node, ledger, height)):
            news.add(entry)
        await yield_to_loop()
    head = lighten(lambda at: chains.block_at(ledger, at), height) if height else None
    founding, epochs = chains.founding(ledger), chains.epochs(ledger)
    if head is None or founding is None or epochs is None:
        raise Invalid("the county has no certified block to report yet")
    named, state = _head(last_answer(node), ledger), node.final_state()
    rows = (find_discrepancy(state, each) for each in dict.fromkeys(news.decided))
    decided = [(row.id, Ruling(row.ruling)) for row in rows if row and row.ruling]
    return Report(
        founding=founding,
        handovers=handovers_to(head.header.epoch, epochs, lambda at: chains.block_at(ledger, at)),
        head=head,
        start=start,
        start_digest=_digest_at(node, ledger, start),
        controls=tuple(news.controls),
        marks=tuple(news.marks.values()),
        decided=tuple(decided[:CONFLICTS_MAX]),
        logs=tuple(Reach(*log_key, end) for log_key, end in logs_of_authorities(node)),
        number=last_answer(node).number + 1,
        cards=tuple(news.cards),
        certificates=tuple(news.certificates),
        compared=(named.height, _digest_at(node, ledger, named.height)) if named else (0, b""),
    )


def _ordered(node: OperatorPort, ledger: bytes, height: int) -> Iterator[Entry]:
    desk, body = node.desk, node.desk.villages.body(ledger, height)
    kinds = desk.types.having(TransactionTrait.PROVINCE_WIDE).union(_READ)
    for tip in body.tips if body else ():
        start = first_seq(desk.disk, ledger, tip)
        yield from desk.logs.of_kinds(tip.log_key, start, tip.seq + 1, kinds)


def brought(node: OperatorPort, ledger: bytes, height: int) -> Iterator[Entry]:
    """What a county's block ordered, and the spends that it executed for villages."""
    for entry in _ordered(node, ledger, height):
        if entry.kind == RESUME_TYPE:
            named = (node.find(each) for each in entry.envelope.refs)
            yield from (each for each in named if each and each.kind in spends.KINDS)
        elif entry.kind != ANCHOR_TYPE:
            yield entry
        elif _is_applied(node, ledger, entry) and isinstance(anchor := node.body(entry), Anchor):
            for at in range(anchor.start + 1, anchor.height + 1):
                yield from (e for e in _ordered(node, anchor.ledger, at) if e.kind in spends.KINDS)


def _is_applied(node: OperatorPort, ledger: bytes, entry: Entry) -> bool:
    return node.desk.villages.first_verdict(ledger, entry.id) in ("", APPLIED)


def _control(node: OperatorPort, ledger: bytes, entry: Entry) -> Control | None:
    logs, body = node.desk.logs, node.body(entry)
    opening = logs.entry(entry.log_key, 0)
    if opening is None or not _is_applied(node, ledger, entry):
        return None
    revoked = logs.of_author(body.subject) if isinstance(body, Revocation) else []
    target = logs.entry(revoked[-1].key, 0) if revoked else None
    if isinstance(body, QualificationSuspend | QualificationRevoke):
        target = node.find(body.qualification)
    return Control(entry.raw, opening.raw, target.raw if target else None)


async def heed(node: OperatorPort, answer: Answer) -> int:
    """Take in the province's log, and open or settle what it found; how many entries were new."""
    new = 0
    for batch in batches(answer.entries):
        new += await node.import_entries(batch)
    await node.catch_up()
    state, bodies = node.state(), list[Wire]()
    for each in answer.conflicts:
        row = find_discrepancy(state, each.id)
        if row is None:
            bodies.append(DiscrepancyReport(each.first, each.second, each.reason))
        if each.ruling and not (row and row.ruling):
            bodies.append(DiscrepancyResolve(each.id, each.ruling, DECIDED_ELSEWHERE))
    await node.desk.submit_all(bodies)
    if _order(node, answer) >= _order(node, last_answer(node)):
        Rows(node.desk.disk, "answer", Answer).put(replace(answer, entries=()))
        if (head := _head(answer, node.ledger)) and _is_ours(node, head.ledger, head):
            Rows(node.desk.disk, "agreed", Head).put(head)
    await node.desk.flush()
    return new


def _order(node: OperatorPort, answer: Answer) -> tuple[int, int]:
    """Heights cannot tell a late answer: a restored province rightly goes back."""
    received = (each.heard_ms for each in answer.heads if each.ledger == node.ledger)
    return answer.number, max(received, default=0)
