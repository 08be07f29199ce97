"""Reads and writes an insurer's encrypted journal.

The insurer has a root key. A quarter's key is derived from it, and a part's key from the quarter's.
A provider gets the keys of its own parts; an auditor those of sealed quarters, and no later ones.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.identity import sealing
from p2pmed.kinds.fields import Currency
from p2pmed.ledger.state import Readable
from p2pmed.medical.insurance.parties import Readers, decrypt, encrypt, unwrap_key, wrap_key
from p2pmed.medical.insurance.payments.books import Account, Books, Posting
from p2pmed.medical.insurance.payments.rules import (
    ENTRIES,
    EXTRACTS,
    HASHES,
    PARTS_MAX,
    QUARTER_SEAL_TABLE,
    SHARES,
    JournalEntry,
    JournalPart,
    at,
    entry_hash,
)
from p2pmed.mesh.successors import with_predecessors
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Text, Wire

PART_BYTES_MAX: Final = 56_000
ENTRY_BYTES: Final = 80_000
"""Of its parts, which leaves room for the envelope."""
EXTRACTS_AT_ONCE: Final = 64

Secrets = Mapping[bytes, sealing.BoxSecret]


class Postings(Wire):
    """The contents of a part."""

    postings: tuple[Posting, ...]


class SealedBalance(Wire):
    """One balance at a quarter's end; a debit is positive."""

    currency: Currency
    account: Account
    name: Text
    amount: int


class SealContents(Wire):
    """What a seal tells the auditor."""

    keys: tuple[tuple[Annotated[int, msgspec.Meta(ge=0)], Bytes32], ...]
    balances: tuple[SealedBalance, ...]


def _derived(key: bytes, what: bytes, salt: bytes) -> bytes:
    return sealing.derive_hkdf(key, salt=salt, info=b"p2pmed/1 journal " + what)[
        : sealing.KEY_BYTES
    ]


def quarter_key(root: bytes, quarter: int) -> bytes:
    """The key from which those of a quarter's parts are derived."""
    return _derived(root, b"quarter", at(quarter))


def tag_key(root: bytes, party: str) -> bytes:
    """The key under which a provider's claims are tagged. No auditor gets it."""
    return _derived(root, b"tags", party.encode())


def seal_key(root: bytes, quarter: int) -> bytes:
    """The key of a seal's contents."""
    return _derived(root, b"seal", at(quarter))


def root_key(state: Readable, insurer: bytes, secrets: Secrets) -> bytes:
    """The insurer's root key; empty for anybody else, and before the first entry."""
    first = ENTRIES.get(state, insurer, at(0))
    return unwrap_key(first.entry.root, secrets) if first else b""


def open_seal(
    state: Readable, insurer: bytes, quarter: int, reader: bytes, secrets: Secrets
) -> SealContents | None:
    """A seal's contents, for the insurer and for the auditors with whom it was shared."""
    row = QUARTER_SEAL_TABLE.get(state, insurer, at(quarter))
    shares = (SHARES.get(state, insurer, at(quarter), e) for e in with_predecessors(state, reader))
    share = next(filter(None, shares), None)
    if root := root_key(state, insurer, secrets):
        key = seal_key(root, quarter)
    else:
        key = unwrap_key(share.readers, secrets) if share else b""
    return decrypt(key, row.seal.sealed, insurer, SealContents) if row and key else None


def sealed_keys(
    state: Readable, insurer: bytes, root: bytes, quarter: int, books: Iterable[Books]
) -> tuple[tuple[int, bytes], ...]:
    """The keys of everything up to a quarter's end."""
    quarters = {int.from_bytes(key, "big") for key, _ in HASHES.scan(state, insurer)}
    quarters.update(each for one in books for each in one.quarters)
    return tuple((each, quarter_key(root, each)) for each in sorted(quarters) if each <= quarter)


def balances_of(books: Iterable[Books], quarter: int | None) -> tuple[SealedBalance, ...]:
    """All balances at a quarter's end, in the order of a seal."""
    return tuple(
        SealedBalance(one.currency, account, name, amount)
        for one in sorted(books, key=lambda each: each.currency)
        for (account, name), amount in one.balances(quarter).items()
    )


class Journal:
    """The postings of one insurer that a reader can open; only new entries are decrypted."""

    def __init__(
        self, insurer: bytes, key_of: Callable[[JournalPart], bytes | None], *, own: bool = False
    ) -> None:
        """``key_of`` gives a part's key, or ``None`` if the part is none of the reader's.

        ``own``: a provider reads its own postings, which it may have as extracts only.
        """
        self.insurer = insurer
        self.postings: list[tuple[int, Posting]] = []
        """In the order of the journal, each with its quarter."""
        self.closed = 0
        """How many of the reader's parts do not open."""
        self._tag_keys: dict[str, bytes] = {}
        self._key_of, self._entries, self.last = key_of, 0, b""
        self._names = [insurer]
        """What the parts may be bound to: a village may not know that a predecessor began."""
        self._own, self._hashes, self._extracts = own, set[bytes](), list[bytes]()

    def tag_key(self, party: str) -> bytes:
        """A provider's key for the tags of one of its places; empty until it has read a part."""
        return self._tag_keys.get(party, b"")

    def _begin_again(self) -> None:
        self.postings, self.closed, self._entries, self.last = [], 0, 0, b""
        self._hashes, self._extracts = set(), []

    def read_next(self, state: Readable) -> bool:
        """Read one more entry, if there is one; begin again if the last is no longer there."""
        last = ENTRIES.get(state, self.insurer, at(self._entries - 1)) if self._entries else None
        if (last.hash if last else b"") != self.last:
            self._begin_again()
        row = ENTRIES.get(state, self.insurer, at(self._entries))
        if row is None:
            return self._own and self._read_extracts(state)
        if self._extracts:  # the journal itself has come, and goes first
            self._begin_again()
            return True
        for part in row.entry.parts:
            self._open(part)
        self._entries, self.last = self._entries + 1, row.hash
        self._hashes.add(row.hash)
        return True

    def _read_extracts(self, state: Readable) -> bool:
        """Read some of the entries that are here without the journal; whether there were any."""
        every = state.scan(EXTRACTS.key(self.insurer))
        rows, done = [e for e in every if e[0][-32:] not in self._hashes], len(self._extracts)
        if [key for key, _ in rows[:done]] != self._extracts:
            self._begin_again()
            return True
        self._names = with_predecessors(state, self.insurer)
        for key, raw in rows[done : done + EXTRACTS_AT_ONCE]:
            for part in EXTRACTS.read(raw).parts:
                self._open(part)
            self._extracts.append(key)
        return len(rows) > done

    def _open(self, part: JournalPart) -> None:
        key = self._key_of(part)
        if key is None:
            return
        self._tag_keys[part.to] = key[sealing.KEY_BYTES :] or self.tag_key(part.to)
        key = key[: sealing.KEY_BYTES]
        tried = (decrypt(key, part.sealed, name, Postings) for name in self._names if key)
        opened = next(filter(None, tried), None)
        if opened is None or any(each.party != part.to for each in opened.postings):
            self.closed += 1
        else:
            self.postings += [(part.quarter, each) for each in opened.postings]

    def books(self) -> dict[str, Books]:
        """New books for each currency, which the caller may change."""
        found: dict[str, Books] = {}
        for quarter, each in self.postings:
            if each.currency not in found:
                found[each.currency] = Books(each.currency)
            found[each.currency].post(each, quarter)
        return found


def part_key(quarter: bytes, part: JournalPart) -> bytes:
    """A part's key, from its quarter's."""
    return _derived(quarter, b"part", part.salt)


def parts_of(
    postings: Sequence[tuple[int, Posting]],
    root: bytes,
    insurer: bytes,
    readers: Callable[[str], Iterable[bytes]],
    entropy: Entropy,
) -> Iterator[JournalPart]:
    """Encrypt postings. Each provider's keep their order, after those that concern no provider."""
    by_party = sorted(postings, key=lambda each: each[1].party)
    for (party, quarter), run in groupby(by_party, lambda each: (each[1].party, each[0])):
        for some in _at_most((each for _, each in run), PART_BYTES_MAX):
            salt = entropy.token(16)
            key = _derived(quarter_key(root, quarter), b"part", salt)
            yield JournalPart(
                quarter=quarter,
                to=party,
                salt=salt,
                readers=wrap_key(key + tag_key(root, party), readers(party)) if party else (),
                sealed=encrypt(key, Postings(some), insurer, entropy),
            )


def entries_of(parts: Iterable[JournalPart], after: bytes, root: Readers) -> list[JournalEntry]:
    """A chain of entries that hold the parts; ``root`` is given for a journal's first."""
    entries = [JournalEntry(after, root, ())] if root else []
    for _, own in groupby(parts, lambda part: part.to):  # a village fetches its own entries only
        for some in _at_most(own, ENTRY_BYTES, PARTS_MAX):
            entries.append(JournalEntry(entry_hash(entries[-1]) if entries else after, (), some))
    return entries


def _at_most[WireT: Wire](
    items: Iterable[WireT], size: int, count: int = 0
) -> Iterator[tuple[WireT, ...]]:
    some, total = list[WireT](), 0
    for item in items:
        length = len(codec.encode(item))
        if some and (total + length > size or len(some) == count):
            yield tuple(some)
            some, total = [], 0
        some.append(item)
        total += length
    if some:
        yield tuple(some)
