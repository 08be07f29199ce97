"""When a node lives in a ledger without its operator's word: the first one, and a successor.

Rule: a home is for life, so a founding of others is followed by policy only, and not if it is
another place's; and a successor of
the home only if the old quorum is out of sight and its founders are believed. A follower holds the
state with which the successor begins (``ledger/inheritance.py``). One that lacks some of it, such
as a newcomer, lives in the old ledger and catches up, or begins with a snapshot of a later one.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator
from typing import Final

from p2pmed.consensus.interface import header_digest
from p2pmed.engine import Instant
from p2pmed.errors import Conflict, Unavailable
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.roles import SUPERVISOR_ROLES
from p2pmed.ledger.genesis import FoundingProof, Genesis, ledger_id
from p2pmed.ledger.inheritance import holds_estate
from p2pmed.mesh.county import absorbing_ledger
from p2pmed.mesh.seats import validator_keys
from p2pmed.quorum.certificate import Epoch
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.anchors.dependent_ledgers import DependentLedgers
from p2pmed.replica.identity import NodeIdentity
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.membership.vote_keys import WENT_BACK
from p2pmed.replica.network.authentication import CredentialVerifier, Linked
from p2pmed.replica.ordering.local_ledger import PLACING, LocalLedger
from p2pmed.replica.transfer.chains import LedgerChains
from p2pmed.sentences import say
from p2pmed.world import Disk, Space

CHOSEN: Final = b"chosen heir"
"""Row of ``Space.LOCAL``: the successor to which a node is on its way, as it lacks what that begins
with: its operator sent it, or it lived there before rows rotted (``node/home/repair.py``)."""

FOLLOW_LATE_MS: Final = 600_000
"""Founders who are in sight take seconds, and those who still come in the morning some minutes."""


def check_predecessor(founding: FoundingProof, home: bytes) -> None:
    """Raises ``Conflict`` or ``Unavailable`` unless one may go from ledger ``home``, or none, to
    this.
    """
    predecessor = founding.genesis.predecessor
    if home and predecessor != home:
        raise Conflict("this node lives in a ledger already")
    if predecessor != home:
        raise Unavailable(
            "this ledger begins with the state of another one, which is not here",
            hint=say("follow {0} first, and then this one", predecessor.hex()[:12]),
        )


class Succession:
    """Decides for one node. ``links`` are the connected peers."""

    def __init__(
        self,
        *,
        identity: NodeIdentity,
        disk: Disk,
        policy: MeshPolicy,
        chains: LedgerChains,
        links: Linked,
        trust: CredentialVerifier,
        customers: DependentLedgers,
        lacks_rules: Callable[[bytes], bool],
    ) -> None:
        own = trust.opener(identity.chain, identity.keys.node_id)
        self._place = own.place if own else ""
        self._customers = customers
        self._me = identity.keys.node_id
        self._disk = disk
        self._policy = policy
        self._chains = chains
        self._links = links
        self._is_revoked, self._opener = trust.is_revoked, trust.opener
        self._roles_of = trust.roles_of
        self._is_county = not COUNTY_ROLES.isdisjoint(trust.roles_of(identity.chain))
        """Whether this device speaks for a county or hospital."""
        self._is_insurer = "insurer" in trust.roles_of(identity.chain)
        self._founds = policy.auto and any(
            r in policy.roles for r in trust.roles_of(identity.chain)
        )
        """Whether it forms a mesh by itself, once enough others are in sight."""
        self._waits_since: Instant | None = None
        """Since when it does not live in a ledger that is known."""
        self._is_missing_rules = lacks_rules
        """Whether a device is halted at the home's rules, as this one is, and so casts no vote."""

    def is_first(self, founding: FoundingProof, *, county: bool) -> bool:
        """Whether a ledger becomes the first home without a word: a founder has given it.

        It is for life: so no other county's, not one of a device known to be revoked, and, where
        this node founds meshes by itself, not at once a smaller one than it would found: anybody
        may found a ledger of one. And no successor, which begins with a state that is not here. Nor
        does a county's device live in a village: it is to found its own ledger, or to follow that.
        An insurer that is linked to a county hears of all villages, and follows only one that it
        meets, or that claims on its policies.
        """
        founders = [validator.node for validator in founding.genesis.validators]
        if founding.genesis.predecessor or self._me in founders:
            return not founding.genesis.predecessor
        small = self._founds and len(founders) < self._policy.size
        revoked = any(map(self._is_revoked, founders))
        far = self._is_insurer and self._links.keys().isdisjoint(founders) and self._has_county()
        far = far and ledger_id(founding.genesis) not in self._customers.ledgers
        far = far or self.is_strangers(founding)
        return self._policy.follow and not (small or county or revoked or far or self._is_county)

    def is_strangers(self, founding: FoundingProof) -> bool:
        """Whether a ledger is another place's, which only an operator's word makes the home."""
        is_own = any(place_covers(each, self._place) for each in self.places_of(founding))
        return bool(self._place) and not (is_own or self._is_insurer)

    @property
    def follows_by_itself(self) -> bool:
        """Whether this node takes a first ledger by its setting ``mesh.follow``."""
        return self._policy.follow

    def places_of(self, founding: FoundingProof) -> list[str]:
        """The places of a ledger's founders."""
        signers = zip(founding.chains, founding.genesis.validators, strict=False)
        members = (self._opener(tuple(chain), validator.node) for chain, validator in signers)
        return list(dict.fromkeys(each.place for each in members if each))

    def present_ledgers(self) -> dict[str, bytes]:
        """By place, the ledger in which it goes on: its newest, unless an older one is alive."""
        found: list[tuple[bool, int, bytes, str]] = []
        for ledger in self._chains.ledgers:
            founding, epoch = self._chains.founding(ledger), self._chains.epoch(ledger)
            if (
                founding
                and epoch
                and not absorbing_ledger(epoch)
                and not self._chains.successors(ledger)
            ):
                is_alive, created = not self.is_orphaned(ledger), founding.genesis.created
                found += [(is_alive, created, ledger, at) for at in self.places_of(founding)]
        return {place: ledger for *_, ledger, place in sorted(found)}

    def is_orphaned(self, ledger: bytes) -> bool:
        """Whether all validators of a ledger are revoked."""
        epoch = self._chains.epoch(ledger)
        return epoch is not None and all(map(self._is_revoked, validator_keys(epoch)))

    def _has_county(self) -> bool:
        """Whether a device of a county or hospital is connected."""
        peers = (self._opener(chain, peer) for peer, chain in self._links.items())
        return any(each and not COUNTY_ROLES.isdisjoint(each.roles) for each in peers)

    def _lost_home(self) -> FoundingProof | None:
        """Where a node whose home was damaged sets out again: it chose or founded that line."""
        chosen = self._disk.get(Space.LOCAL, CHOSEN) or b""
        for ledger in (chosen, *dict(self._chosen()), *self._chains.founded_by(self._me)):
            founding = self._chains.founding(ledger)
            if founding and not founding.genesis.predecessor:
                return founding if self._disk.get(Space.LOCAL, WENT_BACK) else None
        return None

    def _met(self, counties: Container[bytes]) -> FoundingProof | None:
        """For an insurer: a ledger that it heard of before it met a founder, or got a claim."""
        if not self._is_insurer:
            return None
        self._customers.look()
        met = (each for peer in sorted(self._links) for each in self._chains.founded_by(peer))
        for ledger in (*self._customers.ledgers, *met):
            founding = self._chains.founding(ledger)
            if founding and self.is_first(founding, county=ledger in counties):
                return founding
        return None

    def _late(self, counties: Container[bytes], now: Instant) -> FoundingProof | None:
        """A small ledger, after this node has waited in vain for a mesh that it would found."""
        ledgers = [ledger for ledger, _ in self._chains.heads()]
        if not self._founds or not ledgers:
            return None
        if self._waits_since is None:
            self._waits_since = now
        if now - self._waits_since < FOLLOW_LATE_MS:
            return None
        self._founds = False
        known = ((ledger, self._chains.founding(ledger)) for ledger in ledgers)
        return next(
            (
                each
                for ledger, each in known
                if each and self.is_first(each, county=ledger in counties)
            ),
            None,
        )

    def heir(
        self, home: LocalLedger | None, counties: Container[bytes], now: Instant
    ) -> FoundingProof | None:
        """The known ledger in which this node lives from now on, if there is one.

        A successor of ``home``; without a home a smaller one than this node waited for.
        """
        if home is None:
            return self._lost_home() or self._met(counties) or self._late(counties, now)
        if home.halted == PLACING:
            return None  # its state is half one and half another
        followed = self._followed(home.ledger)
        return next((each for each in followed if holds_estate(self._disk, each.genesis)), None)

    def line(self, home: LocalLedger) -> list[tuple[bytes, int]]:
        """The home and the ledgers after it in which this node is to live, though it lacks blocks.

        Each with its last height that counts; that of the last one is open (0).
        """
        found = [(home.ledger, 0)]
        while (heir := next(self._followed(found[-1][0]), None)) is not None:
            genesis = heir.genesis
            if len(found) == 1 and home.chain.height > genesis.predecessor_height:
                break  # it has seen more of the old ledger than the founders had
            found[-1] = found[-1][0], genesis.predecessor_height
            found.append((ledger_id(genesis), 0))
        return found

    def is_open(self, home: LocalLedger) -> bool:
        """Whether a known ledger follows a block of the home that is not here yet."""
        height = self._chains.height(home.ledger)
        heirs = self._chains.successors(home.ledger).values()
        return any(each.genesis.predecessor_height > height for each in heirs)

    def end_of(self, ledger: bytes) -> int | None:
        """The height at which this node is to leave ``ledger`` for its successor, if it is."""
        return dict(self._chosen()).get(ledger)

    def _chosen(self) -> Iterator[tuple[bytes, int]]:
        """The ledgers that lead to the chosen successor, each with its last height."""
        chosen = self._disk.get(Space.LOCAL, CHOSEN)
        founding = None if chosen is None else self._chains.founding(chosen)
        return iter(()) if founding is None else self.elders(founding)

    def elders(self, founding: FoundingProof) -> Iterator[tuple[bytes, int]]:
        """The ledgers that one follows, the nearest first, each with its last height."""
        genesis = founding.genesis
        while genesis.predecessor:
            yield genesis.predecessor, genesis.predecessor_height
            predecessor = self._chains.founding(genesis.predecessor)
            if predecessor is None:
                return
            genesis = predecessor.genesis

    def _followed(self, predecessor: bytes) -> Iterator[FoundingProof]:
        """The successors of ``predecessor`` in which this node is to live.

        It founded one, its operator chose one, or the old ledger has been replaced by one.
        """
        if not self._chains.successors(predecessor):
            return  # asked after every block
        chosen = {self._disk.get(Space.LOCAL, CHOSEN), *(ledger for ledger, _ in self._chosen())}
        heirs = self._chains.successors(predecessor)
        for ledger in [each for each in heirs if each in chosen] or heirs:
            founding = heirs[ledger]
            epoch = self._last_epoch(founding.genesis)
            if epoch is None or (ledger not in chosen and self._is_outgrown(predecessor, ledger)):
                continue
            founders = {validator.node for validator in founding.genesis.validators}
            if self._me in founders or ledger in chosen or self._replaces(founding, epoch):
                yield founding

    def _is_outgrown(self, predecessor: bytes, heir: bytes) -> bool:
        """Whether a restored seat took itself for the only one, and others had joined since."""
        epoch = self._chains.epoch(predecessor)
        return epoch is not None and len(epoch.validators) > 1 and self._chains.is_restart(heir)

    def holds_line(self, founding: FoundingProof) -> bool:
        """Whether all blocks are here with which a ledger and its predecessors begin."""
        genesis = founding.genesis
        while genesis.predecessor:
            predecessor = self._chains.founding(genesis.predecessor)
            if predecessor is None or self._last_epoch(genesis) is None:
                return False
            genesis = predecessor.genesis
        return True

    def _replaces(self, founding: FoundingProof, last: Epoch) -> bool:
        """Whether to follow a successor unasked; ``last`` is the old ledger's last epoch.

        The old quorum must be out of sight. Then the founders are believed like any change of
        seats: one seat more than may be faulty, or a supervisor. A node without a seat also
        believes fewer seats, and any member if no seat is left and none was taken to be faulty.
        """
        founders, old = set(validator_keys(founding.genesis.epoch())), set(validator_keys(last))
        now = self._chains.epoch(ledger_id(founding.genesis))
        moved = founders.union(validator_keys(now) if now else ())
        left = (old - moved) & {self._me, *self._links}
        voters = [each for each in sorted(left) if not self._is_missing_rules(each)]
        if len(voters) >= last.quorum or any(map(self._is_revoked, sorted(founders))):
            return False
        if self._is_believed(founding, last):
            return True
        return self._me not in old and (founders <= old or not (left or last.liars))

    def _is_believed(self, founding: FoundingProof, last: Epoch) -> bool:
        validators = set(validator_keys(founding.genesis.epoch())).intersection(
            validator_keys(last)
        )
        roles = {role for chain in founding.chains for role in self._roles_of(chain)}
        return len(validators) > last.liars or not SUPERVISOR_ROLES.isdisjoint(roles)

    def rivals(self, home: LocalLedger, *, believed: bool = False) -> list[bytes]:
        """The connected seats of successors that this node has not followed.

        With ``believed``, only where the home's present seats would believe the founders.
        """
        found: set[bytes] = set()
        for ledger, founding in self._chains.successors(home.ledger).items():
            epoch = self._chains.epoch(ledger)
            counts = not believed or self._is_believed(founding, home.epoch)
            if epoch and counts and not self._chains.is_restart(ledger):
                found.update(validator_keys(epoch))
        return sorted(found.intersection(self._links))

    def is_replaced(self, home: LocalLedger) -> bool:
        """Whether a successor is known that this node would follow if its blocks allowed it.

        Its validators need not be connected: it may have come on a drive.
        """
        successors = self._chains.successors(home.ledger).items()
        return home.proven.end is not None or any(
            self._replaces(founding, home.epoch) and not self._is_outgrown(home.ledger, ledger)
            for ledger, founding in successors
        )

    def _last_epoch(self, genesis: Genesis) -> Epoch | None:
        """Who would decide next in the ledger that ``genesis`` follows.

        ``None`` while the block that it names there is not here, or if another one is.
        """
        predecessor, height = genesis.predecessor, genesis.predecessor_height
        epochs = self._chains.epochs(predecessor)
        last = self._chains.block_at(predecessor, height) if height else None
        digest = predecessor if last is None else header_digest(last.block.header)
        return epochs.at(height + 1) if epochs and digest == genesis.predecessor_digest else None
