"""Detect that a consensus group's member lags, and fetch the missed blocks from its peers.

It uses the same ``BlockFetcher`` as nodes do.

* A reply proves itself, so it may come from an address that this member does not know yet.
* While its engine runs, a member waits a tick before it fetches: the engine is likely to bring
  the same blocks.
* Peers take turns, so one that answers slowly on purpose only delays it.
* If a peer has compacted them, a member also begins to download a snapshot.
* No request runs out while its reply comes in slices.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import msgspec

from p2pmed.consensus.catch_up import AnswerTimeouts, BlockFetcher, LooseLimits
from p2pmed.consensus.group.catch_up_server import REPLY_BYTES
from p2pmed.consensus.group.download import SnapshotDownload
from p2pmed.consensus.group.driver import EngineDriver
from p2pmed.consensus.group.formats import (
    Heartbeat,
    LogReply,
    LogRequest,
    ProvenBlock,
    Slice,
    SnapshotOffer,
    StatePart,
    decode_reply,
)
from p2pmed.consensus.group.log import CommandLog
from p2pmed.consensus.group.output import ReadyBuffer
from p2pmed.consensus.group.rosters import RosterChain
from p2pmed.consensus.group.slices import PULL_MS_MAX, SliceFetcher
from p2pmed.consensus.group.snapshots import SnapshotStore
from p2pmed.consensus.raft.bounds import LOG_BYTES_MAX, LOG_ENTRIES_MAX
from p2pmed.engine import Instant
from p2pmed.errors import CredentialError
from p2pmed.limits import VALIDATORS_MAX

REPLY_MS: Final = 1_000
REPLY_MS_MAX: Final = 4_000
"""The bounds of a request's timeout. They are short, since the transport may lose messages."""
SLICE_MS: Final = 10_000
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
        self._serving: tuple[int, int] | None = None
        """The peer that was asked last, and when its turn ends."""
        self._download: SnapshotDownload | None = None
        self._slices = SliceFetcher(out)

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
                self._send_request(now)

    def behind(self, address: int | None, height: int, now: Instant) -> None:
        """Start fetching missing blocks up to ``height``, noting the peer that may have them."""
        if address is not None:
            self._blocks.claims[address] = max(height, self._blocks.claims.get(address, 0))
        self._send_request(now)

    def _send_request(self, now: Instant) -> None:
        if self._serving is not None and now >= self._serving[1]:
            self._blocks.pass_over(self._serving[0])
            self._serving = None
        if request := self._blocks.ask(self._log.position.height, now):
            address, height = request
            if self._serving is None or address != self._serving[0]:
                if self._serving is not None:
                    self._blocks.pass_over(self._serving[0])
                self._serving = address, now + SLICE_MS
            self._out.post([address], LogRequest(self._rosters.latest.epoch, height))

    def tick(self, now: Instant) -> None:
        """Time out unanswered block requests, and fetch again if the lagging log has stalled."""
        height = self._log.position.height
        self._slices.tick(now)
        self._await_slices()
        self._driver.is_muted = self._rosters.is_bft and self._is_pulling(height)
        if self._blocks.expire(now) or self._lagged_at == height:
            self._send_request(now)
        claims = self._blocks.claims
        self._blocks.claims = {peer: claim for peer, claim in claims.items() if claim > height}
        self._lagged_at = height if self._blocks.claims else None
        if claims and self._lagged_at is None and self._download is None:
            self._slices.give_up()  # the engine has brought what was asked for
        self._go_on(now)

    def _is_pulling(self, height: int) -> bool:
        """Whether slices are coming, while an honest peer is ahead and the log stands still."""
        ahead = [peer for peer, claim in self._blocks.claims.items() if claim > height]
        is_behind = sum(peer in self._rosters.members for peer in ahead) > self._driver.epoch.liars
        return is_behind and self._lagged_at == height and bool(self._slices.pulled_from)

    def _await_slices(self) -> None:
        for peer, due in self._slices.flowing.items():
            self._blocks.prolong(peer, due + REPLY_MS)
            if self._download is not None:
                self._download.prolong(peer, due + REPLY_MS)

    def take_slice(self, sender: int, piece: Slice, now: Instant) -> None:
        """Collect a long reply, and take it once it is whole."""
        if sender not in self._blocks.claims and self._rosters.last_epoch_of(sender) is None:
            return  # nothing was asked of it
        raw, reply = self._slices.take(sender, piece, now), None
        self._await_slices()
        with suppress(msgspec.DecodeError):
            reply = None if raw is None else decode_reply(raw)
        if isinstance(reply, LogReply):
            self.take_reply(sender, reply, now)
        elif reply is not None:
            self.take_piece(sender, reply, now)

    def _keep_serving(self, sender: int, reply: LogReply, now: Instant) -> None:
        """On a thin line one page outlasts a turn, and an unproven one would be dropped with it."""
        is_full = sum(map(ProvenBlock.size, reply.blocks)) >= REPLY_BYTES
        if is_full and self._blocks.asked == sender and not reply.blocks[-1].is_certified():
            self._serving = sender, now + SLICE_MS + PULL_MS_MAX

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

        self._keep_serving(sender, reply, now)
        try:
            was_asked = self._blocks.receive(sender, reply.blocks, now, take)
        except CredentialError:
            was_asked = self._blocks.forget(sender)
        if was_asked:
            self._send_request(now)
            if reply.is_compacted and self._driver.key in rosters.everyone.values():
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
            self._send_request(now)
