"""A seal, made from this device's logs and held against them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import LogKey
from p2pmed.medical.oversight.supervision.rules import ArchiveSeal, Head


def head_of(logs: AuthorLogs, log_key: LogKey, until_ms: int) -> Head | None:
    """The last entry before a moment; one that was pruned counts as old. ``None`` without any."""
    for seq in reversed(range(logs.next_seq(log_key))):
        entry = logs.entry(log_key, seq)
        if entry is None or entry.envelope.hlc >> 16 < until_ms:
            known = logs.id_at(log_key, seq)
            return Head(log_key.author, log_key.incarnation, seq, known) if known else None
    return None


def any_before(logs: AuthorLogs, author_logs: Iterable[LogKey], until_ms: int) -> bool:
    """Whether one of these logs began before a moment."""
    firsts = (logs.entry(log_key, 0) for log_key in author_logs if logs.next_seq(log_key))
    return any(each is None or each.envelope.hlc >> 16 < until_ms for each in firsts)


def faults(logs: AuthorLogs, seal: ArchiveSeal) -> Iterator[tuple[str, bytes]]:
    """Devices whose log ``differs`` from the seal or forked in it, or is ``lacking`` here."""
    for head in seal.heads:
        key = LogKey(head.author, head.incarnation)
        log_key, known = logs.author_log(key), logs.id_at(key, head.seq)
        is_forked = (
            log_key is not None and log_key.forked_at is not None and log_key.forked_at <= head.seq
        )
        if is_forked or known not in (None, head.id):
            yield "differs", head.author
        elif known is None:
            yield "lacking", head.author


def unsealed(logs: AuthorLogs, seal: ArchiveSeal, author_logs: Iterable[LogKey]) -> Iterator[bytes]:
    """The device of each entry that is dated before the seal's end, and that the seal lacks."""
    sealed = {LogKey(each.author, each.incarnation): each.seq + 1 for each in seal.heads}
    for log_key in author_logs:
        for entry in logs.entries(log_key, sealed.get(log_key, 0), logs.next_seq(log_key)):
            if entry.envelope.hlc >> 16 >= seal.until:
                break
            if entry.kind != "archive.seal":
                yield log_key.author
