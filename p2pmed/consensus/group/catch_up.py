"""Detect that a consensus group's member lags, and fetch the missed blocks from its peers.

It uses the same ``BlockFetcher`` as nodes do.

* A reply proves itself, so it may come from an address that this member does not know yet.
* While its engine runs, a member waits a tick before it fetches: the engine is likely to bring
  the same blocks.
* Peers take turns, so one that answers slowly on purpose only delays it.
* If a peer has compacted them, a member also begins to download a snapshot.
"""

from __future__ import annotations

from typing import Final

from p2pmed.consensus.catch_up import AnswerTimeouts, BlockFetcher, LooseLimits
from p2pmed.consensus.group.download import SnapshotDownload
from p2pmed.consensus.group.driver import EngineDriver
from p2pmed.consensus.group.formats import (
    Heartbeat,
    LogReply,
    LogRequest,
    ProvenBlock,
    SnapshotOffer,
    StatePart,
)
from p2pmed.consensus.group.log import CommandLog
from p2pmed.consensus.group.output import ReadyBuffer
from p2pmed.consensus.group.rosters import RosterChain
from p2pmed.consensus.group.snapshots import SnapshotStore
from p2pmed.consensus.raft.bounds import LOG_BYTES_MAX, LOG_ENTRIES_MAX
from p2pmed.engine import Instant
from p2pmed.errors import CredentialError
from p2pmed.limits import VALIDATORS_MAX

REPLY_MS: Final = 1_000
REPLY_MS_MAX: Final = 4_000
"""The bounds of a request's timeout. They are short, since the transport may lose messages."""
TURN_MS: Final = 10_000
CLAIMS_MAX: Final = 4 * VALIDATORS_MAX


class LogFetcher:
    """Fetches the blocks and membership changes that a lagging member lacks from its peers."""

    def __init__(
        self,
        log: CommandLog,
        rosters: RosterChain,
        snapshots: SnapshotStore,
        driver: EngineDriver,
        out: ReadyBuffer,
    ) -> None:
        self._log, self._rosters, self._snapshots = log, rosters, snapshots
        self._driver, self._out = driver, out
        self._blocks = BlockFetcher[int, ProvenBlock](
            AnswerTimeouts(REPLY_MS, REPLY_MS_MAX),
            LooseLimits(LOG_ENTRIES_MAX, LOG_BYTES_MAX),
            ProvenBlock.size,
        )
        self._lagged_at: int | None = None
        """This log's height at the last tick, if a peer was ahead then."""
        self._turn: tuple[int, int] | None = None
        """The peer that was asked last, and when its turn ends."""
        self._download: SnapshotDownload | None = None

    def heard(self, sender: int, heartbeat: Heartbeat, now: Instant) -> None:
        """Record the log height in a peer's heartbeat, and fetch missed blocks if necessary.

        They are fetched only if the consensus engine cannot deliver them.
        """
        claims, driver = self._blocks.claims, self._driver
        if sender in claims or len(claims) < CLAIMS_MAX:
            claims[sender] = heartbeat.height
        if heartbeat.height > self._log.position.height:
            if self._download is not None:
                self._download.add_peer(sender)
            if heartbeat.epoch > driver.epoch.number or driver.runner.engine is None:
                self._ask(now)

    def behind(self, address: int | None, height: int, now: Instant) -> None:
        """Start fetching missing blocks up to ``height``, noting the peer that may have them."""
        if address is not None:
            self._blocks.claims[address] = max(height, self._blocks.claims.get(address, 0))
        self._ask(now)

    def _ask(self, now: Instant) -> None:
        if self._turn is not None and now >= self._turn[1]:
            self._blocks.pass_over(self._turn[0])
            self._turn = None
        if request := self._blocks.ask(self._log.position.height, now):
            address, height = request
            if self._turn is None or address != self._turn[0]:
                if self._turn is not None:
                    self._blocks.pass_over(self._turn[0])
                self._turn = address, now + TURN_MS
            self._out.post([address], LogRequest(self._rosters.latest.epoch, height))

    def tick(self, now: Instant) -> None:
        """Time out unanswered block requests, and fetch again if the lagging log has stalled."""
        height = self._log.position.height
        if self._blocks.expire(now) or self._lagged_at == height:
            self._ask(now)
        claims = self._blocks.claims
        self._blocks.claims = {peer: claim for peer, claim in claims.items() if claim > height}
        self._lagged_at = height if self._blocks.claims else None
        self._go_on(now)

    def take_reply(self, sender: int, reply: LogReply, now: Instant) -> None:
        """Verify and apply the membership changes and blocks in a peer's catch-up reply.

        Processing stops at the first invalid item.
        """
        log, rosters = self._log, self._rosters

        def take(blocks: list[ProvenBlock]) -> tuple[bool, list[ProvenBlock]]:
            before = rosters.latest.epoch, log.position.height
            for proof in reply.rosters:
                rosters.follow(proof)
            while True:
                run, loose = log.verify(blocks, log.position)
                if not run:
                    return before < (rosters.latest.epoch, log.position.height), loose
                self._driver.append(run, now)

        try:
            was_asked = self._blocks.receive(sender, reply.blocks, now, take)
        except CredentialError:
            was_asked = self._blocks.forget(sender)
        if was_asked:
            self._ask(now)
            if reply.is_compacted and self._driver.key in rosters.members.values():
                self._begin_download(sender, now)

    def _begin_download(self, sender: int, now: Instant) -> None:
        if self._download is None:
            self._download = SnapshotDownload(
                self._log, self._rosters, self._snapshots, self._out, now
            )
        self._download.add_peer(sender)
        self._go_on(now)

    def take_piece(self, sender: int, piece: SnapshotOffer | StatePart, now: Instant) -> None:
        """Pass a peer's snapshot offer or snapshot chunk to the download in progress."""
        if self._download is not None:
            if isinstance(piece, SnapshotOffer):
                self._download.take_offer(sender, piece, now)
            else:
                self._download.take_part(sender, piece, now)
            self._go_on(now)

    def _go_on(self, now: Instant) -> None:
        """Continue the download, and replace the log when it is complete."""
        download = self._download
        if download is None or download.is_over(now):
            self._download = None
        elif (finished := download.finish()) is None:
            download.ask(now)
        else:
            signed, state, run = finished
            self._download = None
            self._snapshots.install(signed, state)
            for proven, executed in run:
                self._log.append(proven, executed)
            self._blocks.drop_loose()
            self._driver.restart(now)
            self._ask(now)
