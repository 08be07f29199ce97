"""The author log that this device writes in this incarnation.

The first entry opens the log with the device's credential chain and keys; a new incarnation
names the last known head of the one before. It begins with the first start, with a restored
backup, and with credentials that were issued again: nobody else could learn of them.

A county's device writes its anchors into a second log, the *anchor log*, so that a village can
hold the first one, with recalls and revocations, without everybody's anchors. An insurer's device
likewise writes its decisions and its journal into an *accounts log*, and a village's device names
the entries that it takes of other places in a *copy log*.
"""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from contextlib import suppress
from copy import copy
from typing import Any, Final

from p2pmed.engine import Entropy
from p2pmed.errors import Conflict, CorruptRow
from p2pmed.kinds.erasable import masked_if_any
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.author_log import (
    accounts_log_of,
    anchor_log_of,
    copy_log_of,
    first_entry,
    is_side_log,
)
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.hlc import HybridClock
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.subject_numbers import MODULUS, NUMBERED, next_number
from p2pmed.ledger.transaction import (
    GENESIS_PREV,
    LOOSE_BYTES,
    Entry,
    Envelope,
    LogKey,
    sign_entry,
)
from p2pmed.mesh.copies import EntryCite, EntryTake, EntryWant
from p2pmed.mesh.lost_work import CredentialLost, LogWitness
from p2pmed.mesh.membership import LogOpen
from p2pmed.quorum.possession import prove
from p2pmed.replica.identity import NodeIdentity
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.world import Disk

_IN_COPY_LOG: Final = (EntryTake, EntryWant, EntryCite, LogWitness, CredentialLost)


class LocalLog:
    """Signs drafts in order."""

    def __init__(
        self,
        *,
        identity: NodeIdentity,
        logs: AuthorLogs,
        registry: Registry,
        clock: HybridClock,
        entropy: Entropy,
    ) -> None:
        self.key = LogKey(identity.keys.node_id, identity.incarnation)
        self._keys = identity.keys
        self._chain = identity.chain
        self._boot = identity.boot
        self._network = identity.network
        self._logs = logs
        self._registry = registry
        self._clock = clock
        self._entropy = entropy

    def for_anchors(self) -> LocalLog:
        """The writer of this device's anchor log."""
        writer = copy(self)
        writer.key = anchor_log_of(self.key)
        return writer

    def for_drafts(self, drafts: Sequence[Draft]) -> LocalLog:
        """The writer of the log that a submission goes into. Raises ``ConfigError``."""
        logs = [self._log_for(each.body) for each in drafts]
        if self.key in logs or len(set(logs)) != 1:
            return self
        writer = copy(self)
        writer.key = logs[0]
        return writer

    def _log_for(self, body: object) -> LogKey:
        if isinstance(body, _IN_COPY_LOG):
            return copy_log_of(self.key)
        is_account = isinstance(body, Wire) and self._registry.of(body).concerns.extract
        return accounts_log_of(self.key) if is_account else self.key

    @property
    def frozen(self) -> bool:
        """Whether this device's log forked: somebody else writes with its key."""
        log_key = self._logs.author_log(self.key)
        return log_key is not None and log_key.frozen

    def opening(self) -> Draft | None:
        """The log's first entry, or ``None`` if it is open already."""
        if self._logs.author_log(self.key) is not None:
            return None
        if is_side_log(self.key):  # with boot 0 it is never taken for the device's newest log
            body = LogOpen(self._chain, b"", 0, b"", self._keys.box_public, vote_keys=(), boot=0)
            return Draft(body=body)
        mine = self._logs.of_author(self.key.author)
        earlier = [author_log for author_log in mine if not is_side_log(author_log.key)]
        last = max(earlier, key=lambda author_log: author_log.number) if earlier else None
        return Draft(
            body=LogOpen(
                chain=self._chain,
                previous=last.key.incarnation if last else b"",
                previous_seq=last.next_seq - 1 if last else 0,
                previous_head=last.head if last else b"",
                box_key=self._keys.box_public,
                vote_keys=tuple(
                    prove(
                        self._keys.vote_signer(epoch),
                        network=self._network,
                        ledger=b"",
                        device=self._keys.node_id,
                    )
                    for epoch in self._keys.vote_epochs
                ),
                boot=self._boot,
            )
        )

    def sign(
        self,
        drafts: Sequence[Draft],
        *,
        ledger: bytes,
        wall_ms: int,
        hlc_ms: int | None = None,
        after: Sequence[Entry] = (),
    ) -> list[Entry]:
        """Entries of ``drafts``, next in the log, for the caller to append all at once.

        ``hlc_ms`` moves the hybrid clock in place of ``wall_ms``; ``after`` were signed before.
        Raises ``InvalidTransaction``, ``ConfigError``, ``Conflict`` if the log forked,
        and whatever a draft's own function raises.
        """
        author_log = self._logs.author_log(self.key)
        if author_log is not None and author_log.frozen:
            raise Conflict(
                "this device's log forked, and takes no more transactions",
                hint="somebody has a copy of its key: enrol the device again",
            )
        seq, prev = (author_log.next_seq, author_log.head) if author_log else (0, GENESIS_PREV)
        seq, prev = (after[-1].seq + 1, after[-1].id) if after else (seq, prev)
        signed = [*after]
        made = [entry.id for entry in after]
        for draft in drafts:
            body = draft.body(made) if callable(draft.body) else draft.body
            kind = self._registry.of(body)
            plain, loose = self._plain(body, draft.subject)
            envelope = Envelope(
                version=1,
                incarnation=self.key.incarnation,
                seq=seq,
                prev=prev,
                ledger=ledger,
                hlc=self._tick(wall_ms if hlc_ms is None else hlc_ms, draft.subject, signed),
                wall=wall_ms,
                clock=NUMBERED if draft.subject else 0,
                kind=kind.name,
                kind_version=kind.version,
                actor=draft.actor,
                subject=draft.subject,
                refs=draft.refs,
                body=plain,
            )
            entry = sign_entry(
                envelope,
                seed=self._keys.signing_seed,
                author=self.key.author,
                network=self._network,
                loose=loose,
            )
            signed.append(entry)
            made.append(entry.id)
            seq, prev = seq + 1, entry.id
        return signed[len(after) :]

    def _tick(self, wall_ms: int, subject: bytes, signed: Sequence[Entry]) -> int:
        """The next entry's hybrid clock; with a ``subject`` it also numbers the entry."""
        if not subject:
            return self._clock.tick(wall_ms)
        earlier = self._logs.newest_about(self.key, subject)
        if signed:  # they are not stored yet
            unstored = (each for each in reversed(signed) if each.envelope.subject == subject)
            earlier = itertools.chain(unstored, earlier)
        return self._clock.tick_to(wall_ms, next_number(earlier, self._registry.counted), MODULUS)

    def _plain(self, body: Wire, subject: bytes) -> tuple[Any, bytes]:
        """A body as it is signed, and the key that masks its erasable fields, if it has any."""
        plain = codec.plain(body)
        return masked_if_any(plain, type(body), self._loose_key) if subject else (plain, b"")

    def _loose_key(self) -> bytes:
        return self._entropy.token(LOOSE_BYTES)


def shows(disk: Disk, key: LogKey, chain: tuple[bytes, ...], network: bytes) -> bool:
    """Whether the log ``key``, as far as its beginning is here, tells of these credentials."""
    opening = first_entry(disk, key, network)
    return opening is None or codec.convert(opening.envelope.body, LogOpen).chain == chain


def last_hlc(logs: AuthorLogs, author: bytes) -> int:
    """The hybrid time of the last entry of an author's logs, or 0: the next one is later."""
    latest = 0
    for author_log in logs.of_author(author):
        with suppress(CorruptRow):  # it is fetched again; a node starts without it
            last = logs.entry(author_log.key, author_log.next_seq - 1)
            latest = max(latest, last.envelope.hlc if last else 0)
    return latest
