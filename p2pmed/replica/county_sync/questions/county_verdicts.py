"""The county's refusals of a village's own transactions: asked for, and remembered.

An anchor lists only refused spends. So a village also asks, log by log, which of its transactions
the county refused since it last asked.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.author_log import is_side_log
from p2pmed.ledger.state import APPLIED, Verdict
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.lost_work import revived_from
from p2pmed.mesh.postponed_steps import is_postponed
from p2pmed.mesh.questions import RESULT, QuestionState
from p2pmed.mesh.renewals import is_lapsed
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.questions.answer_server import CountyLookup
from p2pmed.replica.county_sync.questions.kept_answers import KeptAnswers, slot_of
from p2pmed.replica.county_sync.questions.signed_answers import Content
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.whole_logs.filters import county_servers
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.wire import cbor
from p2pmed.world import Disk, Space, rows_under

TOPIC: Final = "verdicts"
READ_MAX: Final = 8_192
"""Transactions that the county reads for one answer."""
BEHIND_MAX: Final = 1_024
"""How far back in a log the first question begins, and an undecided transaction is waited for."""
_NOT_FINAL: Final = frozenset(
    {
        *(Rejection.REFERENCE_MISSING, Rejection.UNKNOWN_TYPE),
        *(Rejection.AUTHOR_EXPIRED, Rejection.AUTHOR_UNKNOWN),
    }
)
"""Refusals after which a county may execute the transaction again."""
_VILLAGES_OWN: Final = frozenset({Rejection.CARRIED, Rejection.AWAITS_ADMINISTRATOR})
"""No refusals: the village decides these, and may let a waiting change count later."""
_READ: Final = b"verdicts read."
"""In ``Space.LOCAL``, before a log: the seq (8) below which the county's verdicts are known."""
_REFUSED: Final = b"county refused."
"""In ``Space.LOCAL``, before a transaction's id: its verdict at the county."""
_EXPECTED: Final = b"county judges."
"""The same, by the rows of the county's answer, if this ledger lacks what it rests on."""
_REVIVED: Final = b"revived entries."
"""As an incarnation: not a log, but the list of a place's revived entries (``lost_work.py``)."""
_COUNTS: Final = cbor.encode([APPLIED, b""])
_MALFORMED: Final = cbor.encode([Rejection.MALFORMED.value, b""])


def look_up_verdicts(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """Each argument is a log (48) and a seq (8): the refusals from there on, and their end."""
    assert isinstance(lookup, CountyLookup)
    logs, ledgers, space = lookup.basics.logs, lookup.basics.ledgers, READ_MAX
    for each in arguments:
        log_key, start = LogKey.from_bytes(each), int.from_bytes(each[48:56])
        if log_key.incarnation == _REVIVED:
            _look_up_revived(lookup, log_key, start)
            continue
        end = max(start, min(logs.next_seq(log_key), start + space))
        space, reached = space - (end - start), end
        for entry in logs.undropped(log_key, start, end):
            verdict = ledgers.final_verdict(entry)
            waits = ledgers.home is not None and is_lapsed(ledgers.home.chain.state, entry.id)
            if verdict is None or verdict.code in _NOT_FINAL or waits:
                reached = min(reached, entry.seq if entry.seq >= end - BEHIND_MAX else end)
            elif not verdict.applied and verdict.code not in _VILLAGES_OWN:
                lookup.result(entry.id, cbor.encode([verdict.code, verdict.other]))
        lookup.result(log_key.to_bytes(), reached.to_bytes(8))


def _look_up_revived(lookup: CountyLookup, log_key: LogKey, start: int) -> None:
    """The new verdicts of the revived entries of the asker's place, from a number on."""
    logs, ledgers = lookup.basics.logs, lookup.basics.ledgers
    names = revived_from(lookup.unrecorded, log_key.author, start)
    for number, entry in enumerate(map(logs.find, islice(names, READ_MAX)), start + 1):
        if entry is None or (verdict := ledgers.final_verdict(entry)) is None:
            return
        if ledgers.home and is_postponed(ledgers.home.chain.state, entry.id):
            return
        is_waiting = verdict.code == Rejection.AWAITS_ADMINISTRATOR  # the village decides that
        said = cbor.encode([verdict.code, verdict.other])
        lookup.result(entry.id, _COUNTS if is_waiting else said)
        lookup.result(log_key.to_bytes(), number.to_bytes(8))


class CountyVerdicts:
    """``core.county_verdicts``: the village's side."""

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        *,
        anchoring: AnchorRounds,
        kept_answers: KeptAnswers,
        scope: SyncScope,
        shared_logs: SharedLogs,
    ) -> None:
        self._me, self._logs, self._chains = basics.me, basics.logs, basics.chains
        self._watches, self._ledgers = basics.watches, basics.ledgers
        self._anchoring, self._kept_answers, self._scope = anchoring, kept_answers, scope
        self._shared_logs = shared_logs
        self._disk = disk

    def _unread(self) -> Iterator[tuple[LogKey, int, int]]:
        """The logs of this place, each from the first seq without a verdict to its end."""
        place_of = self._shared_logs.home
        for log in self._logs:
            author = log.key.author
            is_ours = author == self._me or "" != place_of(author) == self._scope.own_place
            if is_ours and not is_side_log(log.key):
                raw = self._disk.get(Space.LOCAL, _READ + log.key.to_bytes())
                start = max(0, log.next_seq - BEHIND_MAX) if raw is None else int.from_bytes(raw)
                if start < log.next_seq:
                    yield log.key, start, log.next_seq

    def thing(self) -> Thing:
        """The question about all that has no verdict yet."""
        logs = tuple(log_key.to_bytes() + start.to_bytes(8) for log_key, start, _ in self._unread())
        if any(self.refusals()) or self._anchoring.county_alarms():
            revived = self._me + _REVIVED
            logs += (revived + (self._disk.get(Space.LOCAL, _READ + revived) or bytes(8)),)
        return Thing(topic=TOPIC, subject=self._me[:16], arguments=logs)

    @property
    def slot(self) -> bytes:
        """Where that question and its last answer are kept."""
        return slot_of(Thing(topic=TOPIC, subject=self._me[:16]))

    @property
    def answered_ms(self) -> int:
        """When the county last answered it, by the county's clock; 0 if never."""
        kept = self._kept_answers.kept.get(self.slot)
        return kept.statement.time if kept and kept.statement else 0

    def is_due(self) -> bool:
        """Whether a transaction is anchored whose verdict has not come."""
        firsts = (self._logs.entry(log_key, start) for log_key, start, _ in self._unread())
        return any(each is None or self._anchoring.is_anchored(each) for each in firsts)

    def is_known(self, entry: Entry) -> bool:
        """Whether the county has answered for a transaction of this place."""
        raw = self._disk.get(Space.LOCAL, _READ + entry.log_key.to_bytes())
        return entry.seq < int.from_bytes(raw or b"")

    def take(self, content: Content) -> None:
        """Remember what an answer says; durable with the next commit."""
        for row in content.rows:
            name = row.key.removeprefix(RESULT)
            if row.value == _MALFORMED and self._is_enclosed(name):
                continue  # a county before edition 12 executes it once it is updated
            key, counts = (_REFUSED if len(name) == 32 else _READ) + name, row.value == _COUNTS
            self._disk.stage(Space.LOCAL, key, None if counts else row.value)
            if counts:
                self._anchoring.note_revived(name)
            if len(name) == 32:  # kept timelines mark what the county refuses
                self._logs.note_changed()

    def _is_enclosed(self, entry_id: bytes) -> bool:
        entry = self._logs.find_intact(entry_id)
        return entry is not None and entry.is_enclosed

    def is_taken(self, entry: Entry) -> bool:
        """Whether a county is known to count an entry, also if this node is that county."""
        if self._ledgers.home is not None and self._ledgers.home.ledger in self._watches:
            return (verdict := self._ledgers.final_verdict(entry)) is not None and verdict.applied
        is_judged = self.is_known(entry) or entry.id in self._logs.copies
        return is_judged and self.refusal(entry.id) is None

    def judges(self) -> list[bytes]:
        """The validators of the counties whose verdicts count here."""
        return list(county_servers(self._chains, self._watches))

    def refusal(self, entry_id: bytes) -> Verdict | None:
        """The county's verdict, if it is a refusal."""
        raw = self._disk.get(Space.LOCAL, _REFUSED + entry_id)
        return None if raw is None else _verdict(raw)

    def refused_among(self, entry_ids: Iterable[bytes]) -> set[bytes]:
        """Those that the county has refused. Mostly it has refused none at all."""
        requested = entry_ids if any(self.refusals()) else ()
        return {each for each in requested if self.refusal(each) is not None}

    def expect(self, entry_id: bytes, verdict: Verdict) -> None:
        """Remember a transaction's verdict on the county's rows; durable with the next commit."""
        raw = cbor.encode([verdict.code, verdict.other])
        self._disk.stage(Space.LOCAL, _EXPECTED + entry_id, raw)

    def expected(self, entry_id: bytes) -> Verdict | None:
        """That verdict, or the county's refusal; ``None`` for a transaction that is judged here."""
        raw = self._disk.get(Space.LOCAL, _EXPECTED + entry_id)
        return None if raw is None else self.refusal(entry_id) or _verdict(raw)

    def refusals(self) -> Iterator[tuple[bytes, Verdict]]:
        """All of them, by id."""
        return (
            (name, _verdict(raw)) for name, raw in rows_under(self._disk, Space.LOCAL, _REFUSED)
        )


def _verdict(raw: bytes) -> Verdict:
    code, other = cbor.decode(raw)
    return Verdict(code=code, other=other)
