"""Renews the credentials that this device is responsible for, and resumes acts that waited.

A credential is renewed when half of its term is left, for that term again. A device that has
neither written nor connected since its last renewal gets no further one until it does, so a
forgotten laptop still expires. One that runs and has nothing to write writes an empty entry.
``mesh/renewals.py`` has the rules.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import REQUEST_ERRORS, CorruptRow
from p2pmed.identity.credentials import Credential, credentials_in
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.registry import Member, Registry
from p2pmed.ledger.author_log import is_accounts_log
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.limits import REFS_MAX
from p2pmed.mesh.late_machine import EntryResume
from p2pmed.mesh.machine import kind_in_edition
from p2pmed.mesh.membership import ADMIT, MEMBER_TABLE, LogOpen, member
from p2pmed.mesh.outcomes import RESUME_TYPE
from p2pmed.mesh.reclaims import RECLAIM_TYPE, EntryReclaim
from p2pmed.mesh.renewals import (
    RENEW,
    RENEWING_ROLES,
    Renewal,
    all_lapsed,
    is_covered,
    may_renew,
    valid_until,
)
from p2pmed.mesh.time_reset import TIME_SET
from p2pmed.replica import events
from p2pmed.replica.component import Component
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import LinkUp
from p2pmed.replica.logs.local_log import last_hlc
from p2pmed.world import Disk, Space

if TYPE_CHECKING:
    from p2pmed.replica.ordering.ledgers import Ledgers

TERM_MS: Final = 1_095 * DAY_MS
"""The longest renewal, and the usual term of a credential."""
LOOK_MS: Final = 3_600_000
"""How often an issuer looks at all its devices."""
RESUMED_MAX: Final = 8 * REFS_MAX
"""Lapsed acts named at once; the next ones follow when these are decided."""
_OPEN: Final = "log.open"
_WRITTEN: Final = b"renewed at"
"""Row of ``Space.LOCAL``, before a device key: how many entries it had when it was renewed (8),
and the end that it earned by that contact (8), which this device's own end may have cut short."""


class CredentialRenewal(Component):
    """Renewals that one device writes, and the lapsed acts of its home ledger."""

    def __init__(
        self,
        *,
        disk: Disk,
        logs: AuthorLogs,
        registry: Registry,
        ledgers: Ledgers,
        links: Collection[bytes],
        write: Callable[[StepEffects, tuple[Draft, ...]], Sequence[Entry]],
    ) -> None:
        own = credentials_in(ledgers.identity.chain)[-1]
        self._me, self._serial = own.subject, own.serial
        self._issues = bool(own.delegate) or not RENEWING_ROLES.isdisjoint(own.roles)
        self._disk = disk
        self._logs = logs
        self._registry = registry
        self._ledgers = ledgers
        self._links = links
        self._write = write
        self._terms: dict[bytes, int] = {}
        """The term of each credential that was looked at, by serial."""
        self.deadline: Instant | None = None

    def soon(self, effects: StepEffects) -> None:
        """Look at everything: the node has started, or its time or its credential has changed."""
        self.deadline = earliest_deadline(self.deadline, effects.now)

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """Renew the credential of a new peer, if it is due."""
        self.renew(effects, (up.peer,))

    def on_deadline(self, effects: StepEffects) -> None:
        """Renew what is due, and resume what renewals cover."""
        if not effects.due(self.deadline):
            return
        self.deadline = Instant(effects.now + (LOOK_MS if self._issues else DAY_MS))
        self._show_alive(effects)
        if self._issues:
            self.renew(
                effects, [key for key, _ in MEMBER_TABLE.scan(self._ledgers.overlay.state())]
            )
        self._resume(effects)

    def _show_alive(self, effects: StepEffects) -> None:
        """Give the next bundle something new, if a renewal is due and this device was silent."""
        home, now = self._ledgers.home, self._ledgers.time.wall_ms()
        state = home.chain.state if home else self._ledgers.overlay.state()
        own = member(state, self._me)
        if own is None or not self._is_near(state, self._me, now):
            return
        silent_ms = abs(now - (last_hlc(self._logs, self._me) >> 16))
        is_known = kind_in_edition(
            self._registry, home.chain.rules if home else b"", RECLAIM_TYPE, 1
        )
        if is_known and 4 * silent_ms > self._term(self._me, own):
            with suppress(*REQUEST_ERRORS):  # a log that forked takes nothing more
                self._write(effects, (Draft(body=EntryReclaim()),))

    def hear(self, effects: StepEffects, final: events.BlockFinalized) -> None:
        """A block is durable: its authors were in contact, and it may cover lapsed acts."""
        if self._issues:
            self.renew(effects, dict.fromkeys(entry.author for entry in final.entries))
        # A village that syncs by need gets renewals as copies, which no block orders.
        applied = [entry for entry, verdict in final.judged if verdict.applied]
        if any(self._moves_own_end(entry) for entry in applied):
            self.soon(effects)
        elif any(entry.kind in (RENEW, ADMIT, _OPEN, TIME_SET, RESUME_TYPE) for entry in applied):
            self._resume(effects)

    def _moves_own_end(self, entry: Entry) -> bool:
        if entry.kind == RENEW:
            body = self._registry.body(entry)
            return isinstance(body, Renewal) and body.device == self._me
        return entry.kind == _OPEN and entry.author == self._me

    def renew(self, effects: StepEffects, devices: Iterable[bytes]) -> None:
        """Write a renewal for each of ``devices`` that is due one from this device."""
        if not self._issues:
            return
        home, now = self._ledgers.home, self._ledgers.time.wall_ms()
        if not kind_in_edition(self._registry, home.chain.rules if home else b"", RENEW, 1):
            return
        others = [device for device in devices if device != self._me]
        decided = home.chain.state if home else None
        near = [each for each in others if decided is None or self._is_near(decided, each, now)]
        if not near:
            return  # the usual case, which needs no provisional state
        state = self._ledgers.overlay.state()
        due = [found for device in near if (found := self._due(state, device, now))]
        with suppress(*REQUEST_ERRORS):  # a log that forked takes nothing more
            for renewal, earned in due:
                self._write(effects, (Draft(body=renewal, refs=self._authority(state)),))
                row = self._written(renewal.device) + earned.to_bytes(8, "big")
                self._disk.stage(Space.LOCAL, _WRITTEN + renewal.device, row)

    def _is_near(self, state: Readable, device: bytes, now: int) -> bool:
        """Whether less than half of a credential's term is left."""
        known = member(state, device)
        if known is None or known.revoked:
            return False
        left = valid_until(state, device, known) - now
        return 2 * left < TERM_MS and 2 * left < self._term(device, known)

    def _due(self, state: Readable, device: bytes, now: int) -> tuple[Renewal, int] | None:
        own, known = member(state, self._me), member(state, device)
        if own is None or known is None or not may_renew(self._me, own, device, known):
            return None
        if not self._is_near(state, device, now):
            return None
        earned = now + self._term(device, known)
        last = self._disk.get(Space.LOCAL, _WRITTEN + device) or b""
        if last[:8] == self._written(device) and device not in self._links:  # silent since
            earned = min(earned, int.from_bytes(last[8:], "big"))
        until = min(earned, valid_until(state, self._me, own))
        if until <= valid_until(state, device, known):
            return None
        return Renewal(device, known.serial, until), earned

    def _written(self, device: bytes) -> bytes:
        return sum(log.next_seq for log in self._logs.of_author(device)).to_bytes(8, "big")

    def _authority(self, state: Readable) -> tuple[bytes, ...]:
        """The opening that shows this device's newest credential, if a lost disk wrote it.

        A ledger that executed a renewal before it would cut the renewal short.
        """
        own = member(state, self._me)
        found = self._opening(self._me, own) if own and own.serial != self._serial else None
        return (found[0],) if found else ()

    def _opening(self, device: bytes, known: Member) -> tuple[bytes, Sequence[Credential]] | None:
        """The id of an entry that shows a member's credential, and its chain."""
        with suppress(CorruptRow):
            for log in self._logs.of_author(device):
                opening = None if is_accounts_log(log.key) else self._logs.entry(log.key, 0)
                body = self._registry.body(opening) if opening else None
                chain = credentials_in(body.chain) if isinstance(body, LogOpen) else []
                if opening and chain and chain[-1].serial == known.serial:
                    return opening.id, chain
        return None

    def _term(self, device: bytes, known: Member) -> int:
        """For how long a credential was issued; the usual term if its issuer's end cut it short."""
        if known.serial not in self._terms and (found := self._opening(device, known)):
            *issuers, leaf = found[1]
            is_cut = any(link.not_after == leaf.not_after for link in issuers)
            term = TERM_MS if is_cut else min(TERM_MS, leaf.not_after - leaf.not_before)
            self._terms[known.serial] = term
        return self._terms.get(known.serial, TERM_MS)

    def _resume(self, effects: StepEffects) -> None:
        """Name the oldest lapsed acts that may count now."""
        home = self._ledgers.home
        if home is None or home.halted or home.seat is None:
            return
        state, now = home.chain.state, home.chain.time_ms
        covered = sorted(
            (row.hlc, name) for name, row in all_lapsed(state) if is_covered(state, row, now)
        )
        due = [name for _, name in covered[:RESUMED_MAX] if self._logs.has(name)]
        runs = (tuple(due[at : at + REFS_MAX]) for at in range(0, len(due), REFS_MAX))
        if drafts := tuple(Draft(body=EntryResume(), refs=run) for run in runs):
            with suppress(*REQUEST_ERRORS):  # a log that forked takes nothing more
                self._write(effects, drafts)
