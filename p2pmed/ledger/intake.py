"""What becomes of entries that arrive: the gate before the author logs.

Cheapest checks first, the signature last:

1. spelling and size (``open_entry``);
2. known already: dropped; another entry at a known place: a fork, to be proven;
3. connected: ``seq`` and ``prev`` follow what is stored or already being checked, else a gap;
4. a log's first entry carries a credential chain of this network for its author, who has not
   opened more logs than a device ever needs;
5. signatures, many at once, off the loop: ``offer`` gives the batch, ``checked`` takes the
   answers and stages the good prefix of each log.

Nothing is staged before its signature was found good.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from p2pmed.errors import DecodeError, OutOfReach
from p2pmed.ledger.logs import AuthorLog, AuthorLogs
from p2pmed.ledger.transaction import GENESIS_PREV, Entry, LogKey, open_entry
from p2pmed.values import MutableStruct, Value, field

SignatureCheck = tuple[bytes, bytes, bytes]
"""Public key, signature, message: what ``cose.verify`` takes."""


class Gap(Value):
    """An entry came whose predecessors are not here."""

    log_key: LogKey
    next_seq: int
    got_seq: int


class Offered(MutableStruct):
    """What ``offer`` made of some bytes."""

    token: int = 0
    checks: list[SignatureCheck] = field(default_factory=list)
    gaps: list[Gap] = field(default_factory=list)
    fault: str = ""
    """Why the sender broke the protocol; empty if it did not."""


class Admitted(MutableStruct):
    """What ``checked`` staged."""

    source: bytes | None
    entries: list[Entry] = field(default_factory=list)
    forks: list[Entry] = field(default_factory=list)
    fault: str = ""


class _Batch(MutableStruct):
    source: bytes | None
    entries: list[Entry]
    suspects: list[Entry]


class Intake:
    """The gate of one node. ``valid_opening(entry)`` judges a log's first entry; ``kept(entry)`` is
    what is stored of one: without its loose key, if that was to be destroyed.
    """

    def __init__(
        self,
        logs: AuthorLogs,
        network: bytes,
        valid_opening: Callable[[Entry], bool],
        kept: Callable[[Entry], Entry] = lambda entry: entry,
    ) -> None:
        self._logs = logs
        self._network = network
        self._valid_opening = valid_opening
        self._kept = kept
        self._last_token = 0
        self._batches: dict[int, _Batch] = {}
        self._ahead: dict[LogKey, tuple[int, bytes]] = {}
        """Logs with entries being checked: the seq and head they will have."""

    def offer(self, source: bytes | None, raws: Sequence[bytes]) -> Offered:
        """Take in entries from a peer (``source``) or a file (``None``)."""
        offered = Offered()
        batch = _Batch(source, [], [])
        gapped: set[LogKey] = set()
        for raw in raws:
            try:
                entry = self._kept(open_entry(raw, network=self._network))
            except DecodeError as error:
                offered.fault = str(error)
                break
            if fault := self._sort(entry, batch, offered, gapped):
                offered.fault = fault
                break
        everything = batch.entries + batch.suspects
        if everything:
            self._last_token += 1
            offered.token = self._last_token
            self._batches[offered.token] = batch
            offered.checks = [(e.log_key.author, e.signature, e.to_be_signed) for e in everything]
        return offered

    def reaches(self, log_key: LogKey) -> int:
        """The seq below which entries are stored, staged or being checked; 0 if none are."""
        ahead = self._ahead.get(log_key)
        if ahead is not None:
            return ahead[0]
        log = self._logs.author_log(log_key)
        return log.next_seq if log else 0

    def _sort(self, entry: Entry, batch: _Batch, offered: Offered, gapped: set[LogKey]) -> str:
        """Put one entry where it belongs; the fault if the sender should be dropped."""
        key, seq = entry.log_key, entry.envelope.seq
        log_key = self._logs.author_log(key)
        next_seq, head = self._ahead.get(key) or _end(log_key)
        if log_key is not None and log_key.frozen:
            return ""
        if seq > next_seq:
            if key not in gapped:
                gapped.add(key)
                offered.gaps.append(Gap(key, next_seq, seq))
            return ""
        if seq < next_seq or entry.envelope.prev != head:
            is_ahead = entry.is_tombstone and seq >= _end(log_key)[0]
            if is_ahead or (log_key is not None and self._contradicts(entry, log_key)):
                batch.suspects.append(entry)
            return ""
        if seq == 0:
            if not self._logs.space_for(key):
                return ""
            if not self._valid_opening(entry):
                return "an author log that does not open with a credential of this network"
        self._ahead[key] = (seq + 1, entry.link)
        batch.entries.append(entry)
        return ""

    def _contradicts(self, entry: Entry, author_log: AuthorLog) -> bool:
        """Whether another entry is stored at the same place, or as the predecessor."""
        if self._logs.stands_in(entry):  # no fork, but checked and kept once: a block may order it
            return self._logs.tombstone(entry.log_key, entry.seq) is None
        if entry.seq < author_log.next_seq:
            try:
                return self._logs.id_at(entry.log_key, entry.seq) != entry.id
            except OutOfReach:  # it is not stored either way, and a fork shows when it comes again
                return False
        return entry.seq == author_log.next_seq and entry.envelope.prev != author_log.head

    def checked(self, token: int, good: Sequence[bool]) -> Admitted:
        """Stage what proved genuine. ``good`` answers ``Offered.checks`` in order."""
        batch = self._batches.pop(token)
        admitted = Admitted(batch.source)
        broken: set[LogKey] = set()
        for entry, is_good in zip(batch.entries, good, strict=False):
            log_key = self._logs.author_log(entry.log_key)
            if not is_good:
                admitted.fault = "a signature that does not hold"
                broken.add(entry.log_key)
            seq = entry.envelope.seq
            connects = _end(log_key) == (seq, entry.envelope.prev)
            connects = connects and (log_key is not None or self._logs.space_for(entry.log_key))
            if entry.log_key in broken or not connects or (log_key is not None and log_key.frozen):
                self._ahead.pop(entry.log_key, None)
                continue
            self._logs.append(entry, last=False)
            admitted.entries.append(entry)
            if self._ahead.get(entry.log_key) == (seq + 1, entry.link):
                del self._ahead[entry.log_key]
        self._logs.stage_rows({entry.log_key: None for entry in admitted.entries})
        for entry, is_good in zip(batch.suspects, good[len(batch.entries) :], strict=True):
            log_key = self._logs.author_log(entry.log_key)
            if is_good and self._logs.stands_in(entry):
                self._logs.keep_branch(entry)
            elif is_good and log_key and not log_key.frozen and self._contradicts(entry, log_key):
                self._logs.freeze(entry)
                admitted.forks.append(entry)
        return admitted


def _end(author_log: AuthorLog | None) -> tuple[int, bytes]:
    """The seq and the predecessor that a log's next entry has."""
    return (0, GENESIS_PREV) if author_log is None else (author_log.next_seq, author_log.head)
