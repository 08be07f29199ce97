"""Keeps a device in its village's one mesh, by the operations that an operator would use.

A device that was invited or paired knows its ``Village``. While its node runs, it takes whichever
of these steps is due:

===========  ====================================================================================
follow       it has no ledger, and hears of the village's
found        it has heard of none, and ``found_if_due`` allows it
merge        in a village without a founder, it meets another of the village's ledgers
fill a seat  the ledger has fewer seats than the village wants, and enough followers are in sight
===========  ====================================================================================

A village without a given number of seats wants three if it runs a machine (see ``own_vote.py``).
Successors are followed by the core (``replica/membership/succession.py``).
``spec/invitations.md``.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import REQUEST_ERRORS, DiskFull
from p2pmed.identity.credentials import credentials_in, issuers_in, place_covers
from p2pmed.kinds.registry import Member
from p2pmed.ledger.epochs import next_epoch_of
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.mesh.county import absorbing_ledger, open_ledger
from p2pmed.mesh.elections import is_crowded
from p2pmed.mesh.ledger_merge import MeshAdmit, MeshClose, awaited_merges
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.membership import INVITATION, MEMBER_TABLE, member
from p2pmed.mesh.seat_changes import MeshChange, MeshJoin, MeshLeave
from p2pmed.mesh.seats import STANDING, refused_validator, validator_keys
from p2pmed.node.admin import merges
from p2pmed.node.home.config import Config, read_config, write_config
from p2pmed.node.joining.own_vote import DECLINED, OFFERED, WITHDRAWN
from p2pmed.node.machines.merge_types import OfferedTypes
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.scope import VILLAGE_ROLES
from p2pmed.replica.events import RequestRules
from p2pmed.replica.maintenance.findings import NodeFinding
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.membership.migration import Migration
from p2pmed.replica.membership.reconfiguration import VALIDATOR_OFFER
from p2pmed.replica.ordering.rule_upgrades import RuleUpgrades
from p2pmed.sentences import say
from p2pmed.storage.files import read_file, replace_file
from p2pmed.storage.home import HomeFile, read_home, write_home
from p2pmed.transport.channel import NOT_ACCEPTED
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort, OperatorPort
    from p2pmed.replica.interface import Core
    from p2pmed.replica.ordering.local_ledger import LocalLedger

FILE: Final = "village"
"""In a home: its ``Village``."""
CONTINUES: Final = "continues"
"""In the home of a laptop that replaces a lost one: its ``Replacement``."""
ANYBODY: Final = bytes(32)
"""In place of a founder: each device may found, and their ledgers merge."""
SEATS: Final = 4
"""The fewest that tolerate a faulty one; further laptops follow without a seat."""
NAME_CHARS_MAX: Final = 64
PAUSE_S: Final = 0.5
"""Between two looks for a merge or a free seat, however fast the node changes."""
YIELD_S: Final = 10.0
"""How much longer a device waits if one with a smaller key is in sight, which should found."""
AGAIN_S: Final = 30.0
"""Before a request that was refused is made again."""
NO_SEATS_GIVEN: Final = 0
"""In place of a village's ``seats``: one validator, or ``DEFAULT_SEATS`` if it runs a machine."""
DEFAULT_SEATS: Final = 3
"""The fewest that outlive any one of them, under either engine."""
DEFAULT_SINCE: Final = 14
"""A mesh that was founded under an earlier edition keeps its validators."""
ARRIVAL_S: Final = 3.0
"""A device that has been there for less is not made a validator by default."""

Request = MeshJoin | MeshLeave | MeshChange | MeshAdmit | MeshClose


class Village(Wire):
    """A mesh, known before it exists."""

    name: Annotated[str, msgspec.Meta(min_length=1, max_length=NAME_CHARS_MAX)]
    founder: Bytes32
    """The only device that founds it, or ``ANYBODY``."""
    seats: NonNegativeInt = SEATS


def belong(home: Path, village: Village, *, peer: str = "") -> None:
    """Let a stopped home live in this mesh and follow no other; it dials ``peer``, if given."""
    config = read_config(read_home(home, HomeFile.CONFIG))
    peers = tuple(dict.fromkeys(filter(None, (*config.peers, peer))))
    replace_file(home / FILE, codec.encode(village))
    write_home(home, HomeFile.CONFIG, write_config(loyal(replace(config, peers=peers))).encode())


def hold_invited_place(home: Path) -> None:
    """Let a stopped spare fetch the part of its whole village, in which the lost laptop wrote.

    An invited laptop has a place of its own, so its county would tell it of no other's records.
    """
    config = read_config(read_home(home, HomeFile.CONFIG))
    village = own_village(home)
    if village is None or village.founder != ANYBODY or not config.mesh.own_part:
        return
    *above, own = credentials_in(codec.decode(read_home(home, HomeFile.CHAIN), list[bytes]))
    is_invited = bool(above) and above[-1].name == INVITATION
    if is_invited and VILLAGE_ROLES.issuperset(own.roles) and not config.mesh.hold:
        widened = replace(config, mesh=replace(config.mesh, hold=above[-1].place))
        write_home(home, HomeFile.CONFIG, write_config(widened).encode())


def loyal(config: Config) -> Config:
    """These settings for a node that founds and follows no other mesh than its village's."""
    return replace(config, mesh=replace(config.mesh, auto=False, follow=False))


def own_village(home: Path) -> Village | None:
    """What ``belong`` wrote."""
    raw = read_file(home / FILE)
    return codec.decode(raw, Village) if raw else None


class Replacement(Wire):
    """A replacement laptop's note of which ledger it continues and which laptops were lost."""

    ledger: bytes = b""
    """The village's, which it continues; empty for a laptop that replaces none."""
    lost_keys: tuple[bytes, ...] = ()
    """The lost laptops' box ids."""


def own_replacement(home: Path) -> Replacement:
    """Read which lost laptops this laptop replaces, and the ledger that it continues for them."""
    raw = read_file(home / CONTINUES)
    return codec.decode(raw, Replacement) if raw else Replacement()


async def found_if_due(node: OperatorPort, village: Village | None, *, is_alone: bool) -> bool:
    """Create a clinic's ledger if this device is meant to bootstrap it; return whether it did.

    A device that continues a ledger never founds. Else the village's founder does; where anybody
    may, a device that ``is_alone`` as far as its caller can tell.
    """
    if village is None or node.ledger is not None or own_replacement(node.sessions.folder).ledger:
        return False
    if is_due := village.founder == node.key or (village.founder == ANYBODY and is_alone):
        await node.found_mesh(engine=node.inner.core.policy.engine, name=village.name)
    return is_due


def mesh_place(core: Core, chain: Sequence[bytes]) -> tuple[str, bool]:
    """The place of the mesh of the device with this chain, and whether that is a county's."""
    known = core.trust.opener(tuple(chain), core.trust.open_chain(chain))
    assert known is not None  # the chain was checked
    return invited_place(chain, known), not COUNTY_ROLES.isdisjoint(known.roles)


def invited_place(chain: Sequence[bytes], known: Member) -> str:
    """The place of the invitation that enrolled a device; else the device's own."""
    above = issuers_in(chain)
    return above[-1].place if above and above[-1].name == INVITATION else known.place


def runs_machine(node: NodePort) -> bool:
    """Whether this node was opened with a state machine's class."""
    return any(name.endswith(".calls.group") for name in node.inner.core.registry.skippable)


def has_three_devices(node: NodePort) -> bool:
    """Whether this node's mesh has at least three members that are not revoked, on or off."""
    core = node.inner.core
    place, is_county = mesh_place(core, core.identity.chain)
    members = (known for _, known in MEMBER_TABLE.scan(node.final_state()) if not known.revoked)
    alike = (each for each in members if COUNTY_ROLES.isdisjoint(each.roles) != is_county)
    own = (each for each in alike if place_covers(place, each.place))
    return len(list(islice(own, DEFAULT_SEATS))) == DEFAULT_SEATS


def is_founded_with_default(core: Core, home: LocalLedger) -> bool:
    """Whether a mesh is new enough to get ``DEFAULT_SEATS`` validators without being asked."""
    elders = [ledger for ledger, _ in core.ledgers.succession.elders(home.founding)]
    first = (core.chains.founding(elders[-1]) if elders else None) or home.founding
    rules = kinds_for_edition(core.registry, first.genesis.rules)
    return rules is None or rules.edition >= DEFAULT_SINCE


def is_refused(node: NodePort) -> bool:
    """Whether the only peers in reach have refused this device's credential."""
    inner = node.inner
    return not inner.core.links and NOT_ACCEPTED in inner.shell.finder.failures.values()


async def keep_settled(node: OperatorPort) -> None:
    """Background task: get into the village's mesh, and keep that whole."""
    if village := own_village(node.sessions.folder):
        settler = Settler(node, village)
        if village.seats != NO_SEATS_GIVEN and node.inner.own_vote.earlier_validators:
            node.inner.own_vote.forget_offer()  # ``seats`` has been given since
        await settler.arrive()
        has_work = village.seats > 1 or village.founder == ANYBODY
        if has_work or settler.may_use_default or not node.inner.own_vote.is_allowed:
            await settler.tend()


class Settler:
    """The steps of one running node."""

    def __init__(self, node: OperatorPort, village: Village) -> None:
        self._node = node
        self._village = village
        self._now = asyncio.get_running_loop().time
        self._changes = node.inner.changes
        self._own = self._village_of(self._core.identity.chain)
        _, is_county = self._own
        self.may_use_default = (
            village.seats == NO_SEATS_GIVEN and runs_machine(node) and not is_county
        )
        """Whether this device is one that brings a new mesh to ``DEFAULT_SEATS`` validators."""
        self._vote = node.inner.own_vote
        self._second = b""
        """The validator that this one has added by default, until there is a third."""
        self._types = OfferedTypes()
        self._is_ours: dict[bytes, bool] = {}
        self._hindered_since = math.inf
        """Since when a merge has waited for the other ledger's types."""
        self._request_again: dict[bytes, float] = {}
        """By ledger: when its validators may be asked again for its rules."""
        self._not_admitted: dict[bytes, tuple[int, float, float]] = {}
        """By ledger: its height, when to look again, and the pause before that."""

    @property
    def _core(self) -> Core:
        return self._node.inner.core

    # --- the village's ledgers --------------------------------------------------------------

    def _village_of(self, chain: Sequence[bytes]) -> tuple[str, bool]:
        return mesh_place(self._core, chain)

    def _founding(self, ledger: bytes) -> FoundingProof:
        founding = self._core.chains.founding(ledger)
        assert founding is not None
        return founding

    def _ledgers(self) -> list[bytes]:
        """The known ledgers of this village, successors included."""
        chains, founder = self._core.chains, self._village.founder
        for ledger in chains.ledgers if founder == ANYBODY else chains.founded_by(founder):
            if ledger not in self._is_ours:
                places = map(self._village_of, self._founding(ledger).chains)
                self._is_ours[ledger] = founder != ANYBODY or self._own in places
        return [ledger for ledger, is_ours in self._is_ours.items() if is_ours]

    def _validators_of(self, ledger: bytes) -> list[bytes]:
        epoch = self._core.chains.epoch(ledger)
        return validator_keys(epoch) if epoch else []

    def _rank(self, ledger: bytes) -> tuple[bool, int, bytes]:
        """The lower one takes in the higher: one that tolerates a faulty seat, else the older."""
        epoch = self._core.chains.epoch(ledger)
        return not (epoch and epoch.liars), self._founding(ledger).genesis.created, ledger

    def _is_in_sight(self, ledger: bytes) -> bool:
        return not self._core.links.keys().isdisjoint(self._validators_of(ledger))

    def _goes_on(self, ledger: bytes) -> bool:
        core = self._core
        has_validators = not all(map(core.trust.is_revoked, self._validators_of(ledger)))
        return has_validators or bool(core.chains.successors(ledger))

    def _to_follow(self) -> bytes:
        """The ledger in which a newcomer begins; empty if none is known."""
        opened = (open_ledger(self._core.chains, each) for each in self._ledgers())
        found = [each for each in opened if self._goes_on(each)]
        if not found:
            return b""
        best = min(found, key=lambda each: (not self._is_in_sight(each), self._rank(each)))
        elders = self._core.ledgers.succession.elders(self._founding(best))
        return [best, *(ledger for ledger, _ in elders)][-1]

    # --- following and founding -------------------------------------------------------------

    async def arrive(self) -> None:
        """Wait until the node has a ledger."""
        node, village = self._node, self._village
        near: list[bytes] = []
        since, was_held = self._now(), False
        while self._core.home is None:
            looked = self._changes.count
            peers = sorted(self._core.links.items()) if village.founder == ANYBODY else ()
            seen = [peer for peer, chain in peers if self._village_of(chain) == self._own]
            is_held = is_refused(node) or self._core.chains.awaits_foundings
            if seen != near or is_held or was_held:
                near, since, was_held = seen, self._now(), is_held
            try:
                if ledger := self._to_follow():
                    await node.follow(ledger)
                elif not await found_if_due(node, village, is_alone=self._is_alone(since, near)):
                    await self._changes.after(looked)
            except REQUEST_ERRORS:
                node.inner.refuse_if_stopped()
                await asyncio.sleep(PAUSE_S)

    def _is_alone(self, since: float, near: Sequence[bytes]) -> bool:
        yields = any(peer < self._node.key for peer in near)
        end = since + self._core.policy.quiet_ms / 1_000 + yields * YIELD_S
        return self._changes.is_past(end) or self._can_meet_nobody()

    def _can_meet_nobody(self) -> bool:
        """Whether listening is in vain: the node stays on a machine where no other one runs."""
        shell, is_usual = (
            self._node.inner.shell,
            self._core.policy.quiet_ms == MeshPolicy().quiet_ms,
        )
        has_peers = shell.config.peers or self._core.links or is_refused(self._node)
        return is_usual and shell.config.loopback and not has_peers and shell.finder.is_only_node

    # --- merging and filling seats ----------------------------------------------------------

    async def tend(self) -> None:
        """Write what is due, one request at a time, until cancelled."""
        granted: tuple[bytes, Request] | None = None
        await asyncio.sleep(PAUSE_S)  # peers that are in reach connect meanwhile
        async for _ in self._changes.rounds(PAUSE_S):
            due = self._due()
            if due is None or due == granted:  # other seats must ask for the same
                continue
            with suppress(*REQUEST_ERRORS, DiskFull):
                if (await (await self._node.submit(due[1])).decided()).verdict.applied:
                    granted = due
                    if isinstance(due[1], MeshJoin):  # a later leave may be a person's, and stands
                        self._note_offer(OFFERED)
                elif self._due() == due or isinstance(due[1], MeshJoin):
                    await asyncio.sleep(AGAIN_S)
            self._changes.announce()  # what failed is tried again

    def _due(self) -> tuple[bytes, Request] | None:
        home = self._core.home
        if home is None or home.halted or self._core.component(Migration).move is not None:
            return None
        if absorbing_ledger(home.epoch) or next_epoch_of(home.chain.state) is not None:
            return None
        request = self._merging(home) or self._validators(home)
        return (home.ledger, request) if request else None

    def _merging(self, home: LocalLedger) -> Request | None:
        """The next step towards one ledger.

        A mesh that has admitted another cannot close before that has come, or gone elsewhere.
        So only the best one in sight admits, and no ledger closes into one that closes first.
        """
        _, is_county = self._own
        if home.seat is None or is_county or self._village.founder != ANYBODY:
            return None
        core, expected = self._core, awaited_merges(home.chain.state)
        for ledger in expected:
            if absorbing_ledger(core.chains.epoch(ledger)) not in (b"", home.ledger):
                return merges.admission(core, ledger, closes=False)
        near = [each for each in self._ledgers() if self._could_merge(home, each)]
        others = sorted(set(near and merges.other_meshes(core)) & set(near), key=self._rank)
        better = [each for each in others if self._rank(each) < self._rank(home.ledger)]
        if not better:
            self._hindered_since = math.inf
            new = (e for e in others if e not in expected and not self._has_admitted(e, home))
            other = next(new, None)
            return merges.admission(core, other, closes=True) if other else None
        if expected or home.epoch.liars:  # any member can found a ledger that looks older
            return None
        into = next((each for each in better if self._has_admitted(each, home)), b"")
        fits = self._types.fits(core, home.chain.state, self._validators_of(into)) if into else None
        says = say("this mesh waits to merge: the other one's state machines have other types")
        waits = NodeFinding(
            "mesh", "mesh_waits", "warn", says, say("update the application on both")
        )
        is_hindered = into and not fits
        self._hindered_since = min(self._hindered_since, self._now()) if is_hindered else math.inf
        if is_hindered and self._types.is_behind:
            self._changes.announce()  # the next look reads on
        is_unoffered = self._changes.is_past(self._hindered_since + AGAIN_S)  # they lack a class
        self._node.findings.report("merge", waits if fits is False or is_unoffered else None)
        return MeshClose(into=into) if fits else None

    def _could_merge(self, home: LocalLedger, ledger: bytes) -> bool:
        if ledger == home.ledger or not self._is_in_sight(ledger):
            return False
        genesis = self._founding(ledger).genesis
        return genesis.engine == home.founding.genesis.engine and self._knows_rules_of(ledger)

    def _knows_rules_of(self, ledger: bytes) -> bool:
        """Whether the rules that ``ledger`` was founded with are known; if not, asks for them."""
        theirs = kinds_for_edition(self._core.registry, self._founding(ledger).genesis.rules)
        if theirs is None and self._changes.is_past(self._request_again.get(ledger, 0)):
            self._request_again[ledger] = self._now() + AGAIN_S
            self._node.inner.shell.put(RequestRules(ledger))
        return theirs is not None

    def _has_admitted(self, ledger: bytes, home: LocalLedger) -> bool:
        """Whether ``ledger`` takes the home in. That reads logs, so it is asked less and less."""
        height = self._core.chains.height(ledger)
        seen, again, pause = self._not_admitted.get(ledger, (-1, 0.0, 0.0))
        if seen == height and not self._changes.is_past(again):
            return False
        if merges.is_admitted(self._core, home, ledger, closes=True):
            return True
        pause = min(2 * pause, AGAIN_S) if seen == height else PAUSE_S
        self._not_admitted[ledger] = height, self._now() + pause, pause
        return False

    def _has_followed(self, device: bytes, home: LocalLedger) -> bool:
        """Whether a device lives here: an offer that a successor inherited does not show that."""
        if not home.founding.genesis.predecessor:
            return True
        logs = self._core.logs
        ends = ((log.key, logs.next_seq(log.key)) for log in logs.of_author(device))
        last = (logs.entry(log_key, end - 1) for log_key, end in ends if end)
        return any(entry and entry.envelope.ledger == home.ledger for entry in last)

    def _offer(self, home: LocalLedger) -> Request | None:
        """Offer this follower for a free seat, unless it was removed and has not joined again."""
        core, me, state = self._core, self._node.key, home.chain.state
        if offer := STANDING.get(state, me):
            is_due = not self._has_followed(me, home) if offer.willing else self._may_return(home)
            if not is_due:
                return None
        is_current = home.chain.height >= core.chains.height(home.ledger)
        if is_current and core.component(RuleUpgrades).is_fit_to_vote(home) and member(state, me):
            self._note_offer(self._noted or OFFERED)
            return MeshJoin(height=home.chain.height, digest=home.chain.head_digest)
        return None

    def _may_return(self, home: LocalLedger) -> bool:
        """Whether a device that has left the validators, or was removed, offers itself again."""
        # A passing script removes the other newcomer too (``own_vote.py``).
        is_needed = self._uses_default(home) and len(home.epoch.validators) == 1
        return self._noted == WITHDRAWN or is_needed

    def _default_offer(self, home: LocalLedger) -> Request | None:
        """Offer this follower once it has run for a while, and there are enough devices."""
        node, vote = self._node, self._vote
        if node.desk.disk.get(Space.LOCAL, DECLINED):
            return None
        has_arrived = self._changes.is_past(vote.opened_at + ARRIVAL_S)
        offer = self._offer(home) if has_arrived and has_three_devices(node) else None
        if offer:
            vote.note_offer(validator_keys(home.epoch))
        return offer

    def _resignation(self, home: LocalLedger) -> Request | None:
        """Give up the vote or the offer of a device that was opened with ``vote=False``."""
        me, validators = self._node.key, validator_keys(home.epoch)
        is_willing = refused_validator(home.chain.state, me) is None
        if me not in validators and not is_willing:
            return None
        self._note_offer(WITHDRAWN)
        return MeshLeave(epoch=home.epoch.number)

    def _withdrawal(self, home: LocalLedger) -> Request | None:
        """Take a needless offer back where there are so many that the mesh would elect more."""
        offer = STANDING.get(home.chain.state, self._node.key)
        if offer and offer.willing and self._noted and is_crowded(home.chain.state, home.epoch):
            self._note_offer(WITHDRAWN)
            return MeshLeave(epoch=home.epoch.number)
        return None

    @property
    def _noted(self) -> bytes | None:
        return self._node.desk.disk.get(Space.LOCAL, VALIDATOR_OFFER)

    def _note_offer(self, value: bytes | None) -> None:
        """It is durable with the request that follows."""
        if value != self._noted:
            self._node.desk.disk.stage(Space.LOCAL, VALIDATOR_OFFER, value)

    def _uses_default(self, home: LocalLedger) -> bool:
        return self.may_use_default and is_founded_with_default(self._core, home)

    def _validators(self, home: LocalLedger) -> Request | None:
        """A follower offers itself for a free seat, and the seats take it in."""
        me, validators = self._node.key, validator_keys(home.epoch)
        is_default = self._uses_default(home)
        wanted = DEFAULT_SEATS if is_default else self._village.seats
        self._vote.keep_if_staying()
        if not self._vote.is_allowed and validators != [me]:
            return self._resignation(home)
        if me in validators:
            self._note_offer(None)
            return self._filling(home, wanted, is_default=is_default)
        if len(validators) >= wanted:
            return self._withdrawal(home)
        return self._default_offer(home) if is_default else self._offer(home)

    def _filling(self, home: LocalLedger, wanted: int, *, is_default: bool) -> Request | None:
        """A validator's next step towards ``wanted`` validators."""
        validators = validator_keys(home.epoch)
        if len(validators) >= wanted:
            self._second = b""
            return None
        addition = self._addition(home, wanted)
        if is_default and len(validators) == 1:
            self._second = addition.add[0] if addition else b""
        elif addition is None and self._second in validators:
            # The third has gone meanwhile, and two validators are worse than one.
            return MeshChange(epoch=home.epoch.number, add=(), remove=(self._second,), liars=0)
        return addition

    def _is_candidate(self, device: bytes, home: LocalLedger) -> bool:
        """Whether a connected follower may be added now."""
        if refused_validator(home.chain.state, device) or not self._has_followed(device, home):
            return False
        if not self._uses_default(home):
            return True
        # Its offer may be of an earlier run, and this run a short one.
        link = self._node.inner.shell.links.view(device)
        return link is not None and self._changes.is_past(
            self._now() + ARRIVAL_S - link.up_ms / 1e3
        )

    def _addition(self, home: LocalLedger, wanted: int) -> MeshChange | None:
        """A validator's request to seat the next willing follower."""
        core, validators = self._core, validator_keys(home.epoch)
        # Raft adds one at a time, and the second must not be a laptop that is only passing: a lone
        # validator takes the longest connected. Several must all choose alike.
        linked = list(core.links) if len(validators) == 1 else sorted(core.links)
        willing = [key for key in linked if key not in validators and self._is_candidate(key, home)]
        # Two validators stop when either is away, so a lone one waits until it can become three.
        if len(willing) < (2 if len(validators) == 1 and wanted > 2 else 1):
            return None
        faulty = len(validators) // 3 if home.founding.genesis.engine == "bft" else 0
        return MeshChange(epoch=home.epoch.number, add=(willing[0],), remove=(), liars=faulty)
