"""What a final block must be, checked from its bytes alone.

Nothing here is shared with the ledger: bytes are read with plain CBOR, hashes and Merkle roots
are computed by the few lines below, and signatures are counted again. Protocol pages:
``block.md``, ``certificate.md``. What each check says is told in the promise *final is true*:

* the header names its parent, its height and its content; time goes forward;
* the content says which entries, how many and with which verdicts, as the node was told;
* every author log is ordered from 0 on, without a gap, each entry once;
* an applied entry refers to nothing that is not ordered; a pack is handed out once;
* what was refused for want of something that the same ledger ordered later was written again by
  its author, and then judged with all that it refers to: applied, or refused for what it says;
* the state root is that of the state which the node holds, and that is the sum of its rows;
* the certificate holds a quorum's signatures, each seat's own, over this very block.

And *nobody writes in another's name*: an honest device's log holds what it signed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from hashlib import blake2b, sha256, shake_128
from operator import add
from struct import pack, unpack
from typing import Any, Final

import cbor2

from p2pmed.ledger.state import Verdict
from p2pmed.ledger.transaction import Entry, LogKey

_PARENT: Final = 5
_HEIGHT: Final = 4
_VIEW: Final = 3
_CONTENT: Final = 8
_TIME, _TIPS, _ENTRIES, _COUNT, _VERDICTS, _STATE = 2, 3, 4, 5, 6, 7
_LANES_BYTES: Final = 2_048
_LANES: Final = ">1024H"
Verify = Callable[[bytes, bytes, bytes], bool]


def _hash(data: bytes) -> bytes:
    return blake2b(data, digest_size=32).digest()


def _dumps(value: Any) -> bytes:
    return cbor2.dumps(value, canonical=True)


def _root(leaves: Sequence[bytes]) -> bytes:
    """RFC 9162, section 2.1.1, by its recursion."""
    if not leaves:
        return _hash(b"")
    if len(leaves) == 1:
        return _hash(b"\x00" + leaves[0])
    split = 1 << (len(leaves) - 1).bit_length() - 1
    return _hash(b"\x01" + _root(leaves[:split]) + _root(leaves[split:]))


def sum_of_rows(rows: Iterable[tuple[bytes, bytes]]) -> bytes:
    """The commitment to a state, summed row by row, sixteen bits at a time (``block.md``, 6)."""
    total: list[int] = [0] * (_LANES_BYTES // 2)
    for key, value in rows:
        hashed = sha256(value).digest() if key[:2] == b"\x00l" else value
        row = shake_128(len(key).to_bytes(4, "big") + key + hashed).digest(_LANES_BYTES)
        total = list(map(add, total, unpack(_LANES, row), strict=False))
    return _hash(pack(_LANES, *(log_key & 0xFFFF for log_key in total)))


def certificate_fault(
    stored: bytes, validators: Sequence[bytes], faulty_count: int, verify: Verify
) -> str | None:
    """What is wrong with the proof in a stored block, or ``None``; ``""`` if it has none.

    ``validators`` are the vote keys of the block's epoch.
    """
    found = cbor2.loads(stored)
    block, certificate, tail = found[0], found[-1], found[1] if len(found) > 2 else ()
    if certificate is None:
        return ""
    last = tail[-1] if tail else block[0]
    ledger, epoch, kind, view, digest, signers, signatures = certificate
    if (ledger, epoch, view, digest) != (last[1], last[2], last[_VIEW], _hash(_dumps(last))):
        return "a certificate of something else"
    if kind != 3:
        return "a certificate that makes nothing final"
    names = [validator for validator in range(64) if signers >> validator & 1]
    if len(names) != len(signatures) or (names and names[-1] >= len(validators)):
        return "signers and signatures that do not match"
    if len(names) < (len(validators) + faulty_count) // 2 + 1:
        return f"{len(names)} signers are no quorum"
    message = _dumps(["p2pmed/1", "vote", ledger, epoch, kind, view, digest])
    for validator, signature in zip(names, signatures, strict=True):
        if not verify(validators[validator], signature, message):
            return f"seat {validator} did not sign"
    return None


def _says_who(entry: Entry) -> tuple[bytes, bytes, str, bytes]:
    """By whom, on whose word, of what kind and about whom."""
    envelope = entry.envelope
    return entry.author, envelope.actor, entry.kind, envelope.subject


class Truths:
    """What became final in one simulation, by ledger; ``say(detail)`` reports a broken promise."""

    def __init__(self) -> None:
        self._blocks: dict[tuple[bytes, int], tuple[bytes, int]] = {}
        """Ledger and height -> digest and time."""
        self._heights: dict[bytes, int] = {}
        self._author_logs: dict[tuple[bytes, bytes], int] = {}
        self._ordered: dict[bytes, set[bytes]] = {}
        self._packs: dict[tuple[bytes, str, str], bytes] = {}
        self._decided: dict[tuple[bytes, int], tuple[Sequence[Entry], Sequence[Verdict]]] = {}
        """Ledger and height -> what was ordered there."""
        self._predecessors: dict[bytes, tuple[bytes, int]] = {}
        self._early: dict[tuple[bytes, bytes], Entry] = {}
        """Ledger and id -> entries refused for want of something that was not ordered yet, and
        not judged again."""
        self._written: dict[LogKey, list[bytes]] = {}
        """Entries that honest devices stored in their own logs, by seq."""

    # --- entries ----------------------------------------------------------------------------

    def wrote(self, entry: Entry) -> None:
        """An honest device stored an entry of its own."""
        ids = self._written.setdefault(entry.log_key, [])
        if entry.seq == len(ids):
            ids.append(entry.id)

    def known(self, log_key: LogKey) -> int:
        """How many entries of its own the author is known to have stored."""
        return len(self._written.get(log_key, ()))

    def genuine(self, entry: Entry) -> bool:
        """Whether an honest device, the author, stored this before anybody else did."""
        ids = self._written.get(entry.log_key, ())
        return entry.seq < len(ids) and ids[entry.seq] == entry.id

    # --- successors -------------------------------------------------------------------------

    def succeed(self, ledger: bytes, predecessor: tuple[bytes, int]) -> None:
        """``ledger`` goes on where another one, ``predecessor``, stood after a height."""
        if ledger not in self._predecessors:
            self._predecessors[ledger] = predecessor
            self._inherit(ledger, *predecessor)

    def _inherit(self, ledger: bytes, predecessor: bytes, last: int) -> None:
        if predecessor in self._predecessors:
            self._inherit(ledger, *self._predecessors[predecessor])
        for height in range(1, last + 1):
            self._orders(ledger, *self._decided.get((predecessor, height), ((), ())))

    # --- blocks -----------------------------------------------------------------------------

    def height(self, ledger: bytes) -> int:
        """Of the highest block that is known here; 0 if there is none."""
        return self._heights.get(ledger, 0)

    def block(
        self, stored: bytes, entries: Sequence[Entry], verdicts: Sequence[Verdict], state: bytes
    ) -> list[str]:
        """What is wrong with a block that was said final; ``state`` is the node's state root."""
        (header, content), *_ = cbor2.loads(stored)
        ledger, height = header[1], header[_HEIGHT]
        summary = cbor2.loads(content)[0]
        faults = self._chained(ledger, header, summary)
        if _hash(_dumps(summary)) != header[_CONTENT]:
            faults.append("a header with another content")
        if summary[_COUNT] != len(entries):
            faults.append("another number of entries")
        if summary[_ENTRIES] != _root([entry.id for entry in entries]):
            faults.append("other entries than its summary says")
        leaves = [
            entry.id + verdict.other.ljust(32, b"\x00") + verdict.code.encode()
            for entry, verdict in zip(entries, verdicts, strict=True)
        ]
        if summary[_VERDICTS] != _root(leaves):
            faults.append("other verdicts than its summary says")
        if state and summary[_STATE] != state:
            faults.append("another state than its summary says")
        if (ledger, height) in self._blocks:
            return [f"block {height}: {fault}" for fault in faults]
        self._blocks[ledger, height] = (_hash(_dumps(header)), summary[_TIME])
        self._heights[ledger] = max(height, self.height(ledger))
        self._decided[ledger, height] = (entries, verdicts)
        faults += self._orders(ledger, entries, verdicts)
        return [f"block {height}: {fault}" for fault in faults]

    def _chained(self, ledger: bytes, header: list[Any], summary: list[Any]) -> list[str]:
        height = header[_HEIGHT]
        parent, time_ms = self._blocks.get((ledger, height - 1), (None, 0))
        if height == 1:
            parent = ledger
        faults = []
        if parent is not None and header[_PARENT] != parent:
            faults.append("another parent than the block below")
        if summary[_TIME] <= time_ms:
            faults.append("time that does not go forward")
        return faults

    def _orders(
        self, ledger: bytes, entries: Sequence[Entry], verdicts: Sequence[Verdict]
    ) -> list[str]:
        faults = []
        ordered = self._ordered.setdefault(ledger, set())
        for entry, verdict in zip(entries, verdicts, strict=True):
            place = (ledger, entry.log_key.to_bytes())
            if self._author_logs.get(place, 0) != entry.seq:
                faults.append(
                    f"entry {entry.seq} after {self._author_logs.get(place, 0)} of its log"
                )
            self._author_logs[place] = entry.seq + 1
            if verdict.applied:
                faults += self._applied(ledger, entry, ordered)
            if ordered.issuperset(entry.envelope.refs):
                self._judged(ledger, entry)
            elif not verdict.applied:
                self._early[ledger, entry.id] = entry
            ordered.add(entry.id)
        return faults

    def _judged(self, ledger: bytes, entry: Entry) -> None:
        """Of what came too early, ``entry`` may be the second writing, which names the first."""
        for name in entry.envelope.refs:
            first = self._early.get((ledger, name))
            if first is not None and _says_who(first) == _says_who(entry):
                del self._early[ledger, name]

    def too_early(self, ledger: bytes) -> list[Entry]:
        """Entries refused for want of something that ``ledger`` did order later.

        Unless their authors wrote them again, and that was judged with all it refers to. It may be
        refused all the same: a permission from somebody without one is refused whenever it is
        given.
        """
        ordered = self._ordered.get(ledger, set())
        return [
            entry
            for (where, _), entry in self._early.items()
            if where == ledger and ordered.issuperset(entry.envelope.refs)
        ]

    def _applied(self, ledger: bytes, entry: Entry, ordered: set[bytes]) -> list[str]:
        faults = []
        if not ordered.issuperset(entry.envelope.refs):
            faults.append("an applied entry that refers to what is not ordered")
        if entry.kind == "drug.dispense":
            gtin, serial = entry.envelope.body[:2]
            first = self._packs.setdefault((ledger, gtin, serial), entry.id)
            if first != entry.id:
                faults.append(f"the pack {serial} is handed out twice")
        return faults
