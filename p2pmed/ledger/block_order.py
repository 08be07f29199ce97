"""What a block orders, by name: enough to check it, to prove from it, and to follow it unread.

A block carries tips, its summary the roots over ids and verdicts. A node with the bodies works the
ids out of them; one without is given an ``Ordering``, which the two roots prove. It stays on the
disk for every block of which a body is missing here.

Byte-exact: ``spec/snapshot.md``, section 4.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Annotated, Final

import msgspec

from p2pmed.errors import CredentialError
from p2pmed.ledger.author_log import fork_key
from p2pmed.ledger.block import BlockBody, Tip, order_entries, verdict_leaf
from p2pmed.ledger.execution import ordered_log_tip
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.merkle import merkle_root
from p2pmed.ledger.state import APPLIED, Readable, Verdict
from p2pmed.ledger.transaction import Entry, LogKey, open_entry
from p2pmed.limits import BLOCK_ENTRIES_MAX, BLOCK_TIPS_MAX
from p2pmed.values import replace
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import NonNegativeInt, Wire
from p2pmed.world import Disk, Space

ID_BYTES: Final = 32
OWNER_BYTES: Final = 2
assert BLOCK_TIPS_MAX < 1 << (8 * OWNER_BYTES)

Named = tuple[int, bytes]
"""Seq and id of an entry."""


class Refused(Wire):
    """An entry whose verdict is not *applied*."""

    index: Annotated[int, msgspec.Meta(ge=0, lt=BLOCK_ENTRIES_MAX)]
    code: Annotated[str, msgspec.Meta(min_length=1, max_length=64, pattern=r"\A[a-z0-9_.]+\Z")]
    other: Annotated[bytes, msgspec.Meta(max_length=32)]


class Ordering(Wire):
    """The entries of one block."""

    height: NonNegativeInt
    ids: Annotated[bytes, msgspec.Meta(max_length=ID_BYTES * BLOCK_ENTRIES_MAX)]
    """32 bytes each, in their order."""
    owners: Annotated[bytes, msgspec.Meta(max_length=OWNER_BYTES * BLOCK_ENTRIES_MAX)]
    """2 bytes each, big-endian: the place of its log among the block's tips."""
    refused: Annotated[tuple[Refused, ...], msgspec.Meta(max_length=BLOCK_ENTRIES_MAX)]

    def names(self) -> list[bytes]:
        """The ids."""
        return [self.ids[at : at + ID_BYTES] for at in range(0, len(self.ids), ID_BYTES)]

    def verdicts(self) -> list[Verdict]:
        """Of each entry."""
        found = [Verdict(code=APPLIED)] * (len(self.ids) // ID_BYTES)
        for each in self.refused:
            found[each.index] = Verdict(code=each.code, other=each.other)
        return found


def first_seq(disk: Disk, ledger: bytes, tip: Tip) -> int:
    """The first seq that the block with ``tip`` orders of its log; its own row may be there."""
    start = ledger + tip.log_key.to_bytes()
    end = start + tip.seq.to_bytes(8, "big")
    rows = disk.scan(Space.TIP, start, end, limit=1, reverse=True)
    return int.from_bytes(rows[0][0][-8:], "big") + 1 if rows else 0


def leads_to(
    disk: Disk,
    logs: AuthorLogs,
    network: bytes,
    log_key: LogKey,
    seq: int,
    entry_id: bytes,
    tip: Named,
) -> bool:
    """Whether the branch of ``log_key`` that ends with ``tip`` has ``entry_id`` at ``seq``.

    Told by names alone: a verdict depends on it, and must not on whose bodies are still here.
    """
    at, name = tip
    while at > seq and logs.id_at(log_key, at) != name:
        raw = disk.get(Space.FORK, fork_key(log_key, at, name))
        if raw is None:
            return False
        at, name = at - 1, open_entry(raw, network=network).envelope.prev
    return (name if at == seq else logs.id_at(log_key, seq)) == entry_id


def is_ordered(disk: Disk, logs: AuthorLogs, entry_id: bytes, state: Readable) -> bool:
    """Whether ``state`` orders this very entry with its log, not only one in its place."""
    place = logs.place(entry_id)
    if place is None:
        return False
    log_key, seq = place
    next_seq, last = ordered_log_tip(state, log_key)
    if seq >= next_seq:
        return False
    log = logs.author_log(log_key)
    if log is None or not log.frozen:
        return True
    return leads_to(disk, logs, logs.network, log_key, seq, entry_id, (next_seq - 1, last))


def bodies_of(
    disk: Disk,
    logs: AuthorLogs,
    ledger: bytes,
    body: BlockBody,
    *,
    lost: bool = False,
    inherited: Callable[[Tip], int] = lambda tip: 0,
) -> list[Entry] | None:
    """The entries that a block orders, in its order; ``None`` if one is not here.

    With ``lost`` its tombstone will do, which then has the entry's id. ``inherited`` says how far
    the ledger's predecessors had ordered a tip's log.
    """
    found: list[Entry] = []
    for tip in body.tips:
        seqs = range(first_seq(disk, ledger, tip) or inherited(tip), tip.seq + 1)
        entries = logs.branch(tip.log_key, seqs.start, tip.seq, tip.id)
        if entries is None and lost and logs.id_at(tip.log_key, tip.seq) == tip.id:
            run = (logs.entry(tip.log_key, seq) or logs.tombstone(tip.log_key, seq) for seq in seqs)
            held = [replace(each, id=each.link) for each in run if each]
            entries = (
                held if len(held) == len(seqs) and tip.seq < logs.next_seq(tip.log_key) else None
            )
        if entries is None:
            return None
        found += entries
    return order_entries(found)


def ordering_of(
    disk: Disk, logs: AuthorLogs, ledger: bytes, height: int, body: BlockBody
) -> Ordering | None:
    """What the home ledger's block at ``height`` orders; ``None`` if that is not known here."""
    raw = disk.get(Space.ORDER, ledger + height.to_bytes(8, "big"))
    if raw is not None:
        return codec.decode(raw, Ordering)
    entries = bodies_of(disk, logs, ledger, body)
    if entries is None:
        return None
    places = {tip.log_key: place for place, tip in enumerate(body.tips)}
    refused = []
    for index, entry in enumerate(entries):
        verdict = disk.get(Space.VERDICT, ledger + entry.id)
        if verdict is not None:
            code, other = cbor.decode(verdict)
            refused.append(Refused(index=index, code=code, other=other))
    return Ordering(
        height=height,
        ids=b"".join(entry.id for entry in entries),
        owners=b"".join(places[entry.log_key].to_bytes(OWNER_BYTES, "big") for entry in entries),
        refused=tuple(refused),
    )


def check_ordering(
    ordering: Ordering, body: BlockBody, starts: Sequence[int]
) -> Iterator[tuple[Tip, int, bytes]]:
    """Each entry's log, seq and id. ``starts``: the first seq of each tip's log in this block.

    Raises ``CredentialError`` unless the block orders just these, with these verdicts.
    """
    ids, count = ordering.names(), body.summary.count
    if len(ordering.ids) != ID_BYTES * count or len(ordering.owners) != OWNER_BYTES * count:
        raise CredentialError(f"block {ordering.height} does not order so many")
    if any(each.index >= count for each in ordering.refused):
        raise CredentialError(f"block {ordering.height}: a verdict on nothing")
    if merkle_root(ids) != body.summary.entries:
        raise CredentialError(f"block {ordering.height} orders other entries")
    leaves = [verdict_leaf(*each) for each in zip(ids, ordering.verdicts(), strict=True)]
    if merkle_root(leaves) != body.summary.verdicts:
        raise CredentialError(f"block {ordering.height} gives other verdicts")
    placed = list(_placed(ordering, ids, body, starts))
    last = {tip.log_key: entry_id for tip, _, entry_id in placed}
    ends = {tip.log_key: seq for tip, seq, _ in placed}
    if any(
        (ends.get(tip.log_key), last.get(tip.log_key)) != (tip.seq, tip.id) for tip in body.tips
    ):
        raise CredentialError(f"block {ordering.height}: entries that do not lead to its tips")
    return iter(placed)


def _placed(
    ordering: Ordering, ids: Sequence[bytes], body: BlockBody, starts: Sequence[int]
) -> Iterator[tuple[Tip, int, bytes]]:
    following = list(starts)
    for index, entry_id in enumerate(ids):
        raw = ordering.owners[OWNER_BYTES * index : OWNER_BYTES * (index + 1)]
        owner = int.from_bytes(raw, "big")
        if owner >= len(body.tips):
            raise CredentialError(f"block {ordering.height}: an entry of no log that it names")
        yield body.tips[owner], following[owner], entry_id
        following[owner] += 1
