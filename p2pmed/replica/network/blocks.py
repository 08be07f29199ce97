"""Exchange the certified blocks of every known ledger with peers.

``replica/transfer/chains.py`` decides whom to ask for what; ``replica/ordering/ledgers.py`` acts on
what arrives.

Pings tell of new blocks about once a second. A follower's calls, watches and leases wait for them,
so validators announce each at once, by asking the follower for the blocks above it.
"""

from __future__ import annotations

from typing import Final

from p2pmed.engine import DeadlineReached, Instant, earliest_deadline
from p2pmed.replica import events
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.whole_logs.filters import FilterServer
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.maintenance.scrubber import Scrubbing
from p2pmed.replica.transfer.chains import ChainBlocks, ChainRequest, FromPeer, PeerGone

ANNOUNCE_MS: Final = 5
"""The pause after an announcement, for each follower: many followers get blocks in batches."""


class BlockExchange(Component):
    """Serves blocks to peers, and takes theirs."""

    messages = (
        MessageType(ChainRequest, "serve", price=64, is_retried=True, is_read_only=True),
        MessageType(ChainBlocks, "take", price=0),
    )

    def __init__(
        self, basics: NodeBasics, *, filter_server: FilterServer, scrubbing: Scrubbing
    ) -> None:
        self._chains, self._links, self._ledgers = basics.chains, basics.links, basics.ledgers
        self._filter_server, self._scrubbing = filter_server, scrubbing
        self._followers: dict[bytes, None] = {}
        """Peers without a vote that have written to the home ledger since they connected."""
        self._has_news = False
        self._announce_at = Instant(0)

    @property
    def deadline(self) -> Instant | None:
        """When a request for blocks times out, or an announcement is due."""
        return earliest_deadline(
            self._chains.deadline, self._announce_at if self._has_news else None
        )

    def on_deadline(self, effects: StepEffects) -> None:
        """Repeat a timed-out request for blocks at another peer, and announce new blocks."""
        if effects.due(self._chains.deadline):
            self._ledgers.hear(effects, DeadlineReached())
        self._announce(effects)

    def on_final(self, effects: StepEffects, final: events.BlockFinalized) -> None:
        """As a validator, announce a durable block to the followers."""
        home, links = self._ledgers.home, self._links
        if home is None or home.seat is None:
            return
        authors = (each.author for each in final.entries if each.envelope.ledger == home.ledger)
        peers = (each for each in self._followers | dict.fromkeys(authors) if each in links)
        self._followers = {each: None for each in peers if home.epoch.index_of(each) is None}
        self._has_news = bool(self._followers)
        self._announce(effects)

    def _announce(self, effects: StepEffects) -> None:
        if self._has_news and effects.due(self._announce_at) and (home := self._ledgers.home):
            request = ChainRequest(home.ledger, home.durable_height)
            for peer in self._followers:
                effects.send(peer, request, control=False)
            self._has_news = False
            self._announce_at = Instant(effects.now + ANNOUNCE_MS * len(self._followers))

    def serve(self, effects: StepEffects, peer: bytes, request: ChainRequest) -> None:
        """Send blocks; a village with a filter gets only the genesis of a county's ledger."""
        if not self._filter_server.answers(effects, peer, request):
            self._ledgers.hear(effects, FromPeer(peer, request))

    def take(self, effects: StepEffects, peer: bytes, answer: ChainBlocks) -> None:
        """Repair corrupt blocks from the answer, then verify and store the new ones."""
        self._scrubbing.take_blocks(effects, answer.ledger, answer.blocks)
        self._ledgers.hear(effects, FromPeer(peer, answer))

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Ask others for what was asked of this peer."""
        self._followers.pop(peer, None)
        self._ledgers.hear(effects, PeerGone(peer))
