"""Who decides changes while faults strike: devices come, are seated and unseated, and go.

A village that founded its mesh never stays as it was. In most seeds people write changes of the
seats all through it, each on what the device before them knows, so that changes are out of date,
contradict each other, or wait in the smaller part of a mesh that was cut:

===============  ==========================================================================
seat given       a device without a seat, or without one any more, asks until it has one
seat taken       one seat takes another's
seat given back  a device leaves by its own word
election         members write ballots, for much the same devices, and they are counted
device revoked   a clinic withdraws a newcomer's credential, or a robbed one gives its key up
===============  ==========================================================================

And *membership change*, a fault of the swarm as well: any of them while the mesh is in two parts.

Rule: people ask for no mesh that could not go on. Of the seats that a change would leave, a quorum
belongs to devices that neither lie nor were revoked, for those may be silent for good; and who may
lie has a seat only beside enough others. All else is for the nodes to refuse.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import partial
from random import Random
from types import MappingProxyType
from typing import Final

from p2pmed.identity.credentials import Role
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.limits import VALIDATORS_MAX
from p2pmed.mesh.elections import MeshBallot, MeshElect
from p2pmed.mesh.membership import member
from p2pmed.mesh.seat_changes import MeshChange, MeshJoin, MeshLeave
from p2pmed.mesh.seats import learners, validator_keys, validator_status
from p2pmed.quorum.certificate import quorum_size
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.faults import Fault, Mischief
from p2pmed.testing.simulation import SimNode
from p2pmed.wire.codec import Wire

REQUEST_COUNT: Final = 4
REQUEST_MS: Final = 2_500
"""Whoever wants a seat asks again so soon, so often."""
AGREE_MS: Final = 1_500
"""Within this time others ask for the same."""
LONELY_SHARE: Final = 0.2
"""Of the changes, those that one seat too few asks for, so that nothing may come of them."""
ROBBED_SHARE: Final = 0.3
BALLOT_MS: Final = 1_500
COUNT_MS: Final = (1_000, 6_000)
"""From the first ballot until they are counted: sometimes too soon."""
REPAIR_MS: Final = (1_000, 12_000)
VALIDATORS_MIN: Final = 3
QUIET_SHARE: Final = 0.35
"""Of the seeds, those in which people change nothing."""
KIND_SHARE: Final = 0.6
CHANGE_MS: Final = (2_000, 14_000)
"""From one change to the next."""


# --- what a change may leave ------------------------------------------------------------------


def _faulty_count(mischief: Mischief, home: LocalLedger, validator_count: int, dice: Random) -> int:
    """How many liars an epoch of so many seats is to withstand."""
    most = 0 if home.founding.genesis.engine == "raft" else (validator_count - 1) // 3
    return most if mischief.liar is not None else dice.randint(0, most)


def _goes_on(
    mischief: Mischief,
    home: LocalLedger,
    validators: Collection[bytes],
    faulty_count: int,
    also: bytes = b"",
) -> bool:
    """Whether these seats decide though suspects, and ``also``, are silent, whatever they say."""
    lost = len(mischief.simulation.suspects.union((also,)).intersection(validators))
    lies = mischief.liar is not None and mischief.liar.key in validators
    withstood = not lies or faulty_count > 0 or home.founding.genesis.engine == "raft"
    enough = VALIDATORS_MIN <= len(validators) <= VALIDATORS_MAX
    return (
        enough
        and withstood
        and lost + quorum_size(len(validators), faulty_count) <= len(validators)
    )


def _request_change(mischief: Mischief, node: SimNode, home: LocalLedger, body: Wire) -> None:
    """Write what ends the epoch that ``node`` lives in."""
    mischief.asked = max(mischief.asked, home.epoch.number)
    mischief.simulation.write(node, body)


def _move(
    mischief: Mischief, node: SimNode, home: LocalLedger, body: MeshChange | MeshElect
) -> None:
    """Ask for what others with a seat must want as well; now and then one too few does."""
    _request_change(mischief, node, home, body)
    dice, number = mischief.dice, home.epoch.number
    others = [
        other
        for other, there in _validator_nodes(mischief)
        if other is not node and there.epoch.number == number
    ]
    wanted = max(0, home.epoch.liars - (dice.random() < LONELY_SHARE))
    for other in dice.sample(others, min(wanted, len(others))):
        mischief.later(dice.randint(0, AGREE_MS), partial(mischief.simulation.write, other, body))


def _validator_nodes(mischief: Mischief) -> list[tuple[SimNode, LocalLedger]]:
    """Devices that are on and believe that they have a seat, and the ledger that each lives in."""
    return [(n, n.home) for n in mischief.nodes if n.home and n.home.seat is not None]


def _speaker(mischief: Mischief, dice: Random) -> tuple[SimNode, LocalLedger] | None:
    """A device that is on and believes that it has a seat; and the ledger it lives in."""
    validators = _validator_nodes(mischief)
    return dice.choice(validators) if validators else None


# --- seats ------------------------------------------------------------------------------------


def _validator_added(mischief: Mischief) -> None:
    simulation, dice = mischief.simulation, mischief.dice
    removed_validators = [
        node
        for node in mischief.nodes
        if node.home and node.home.seat is None and node.key not in simulation.suspects
    ]
    if not removed_validators:
        return
    simulation.struck("seat given")
    guest = dice.choice(removed_validators)
    for number in range(REQUEST_COUNT):
        mischief.later(number * REQUEST_MS, lambda: _volunteer(mischief, guest, dice))


def _volunteer(mischief: Mischief, guest: SimNode, dice: Random) -> None:
    """The next thing that ``guest`` lacks for a seat."""
    home, found = guest.home, _speaker(mischief, dice)
    if home is None or home.seat is not None or guest.key in mischief.simulation.suspects:
        return
    if validator_status(home.chain.state, guest.key) != "willing":
        mischief.simulation.write(
            guest, MeshJoin(height=home.chain.height, digest=home.chain.head_digest)
        )
    elif found is not None:
        _change(mischief, *found, add=(guest.key,), dice=dice)


def _validator_removed(mischief: Mischief) -> None:
    found = _speaker(mischief, mischief.dice)
    if found is None:
        return
    node, home = found
    others = [validator for validator in validator_keys(home.epoch) if validator != node.key]
    if others:
        remove = (mischief.dice.choice(others),)
        if _change(mischief, node, home, remove=remove, dice=mischief.dice):
            mischief.simulation.struck("seat taken")


def _change(
    mischief: Mischief,
    node: SimNode,
    home: LocalLedger,
    *,
    add: tuple[bytes, ...] = (),
    remove: tuple[bytes, ...] = (),
    dice: Random,
) -> bool:
    """``node`` asks for other seats, if such a mesh could go on; whether it did."""
    validators = {*validator_keys(home.epoch), *add}.difference(remove)
    faulty_count = _faulty_count(mischief, home, len(validators), dice)
    if not _goes_on(mischief, home, validators, faulty_count):
        return False
    change = MeshChange(epoch=home.epoch.number, add=add, remove=remove, liars=faulty_count)
    _move(mischief, node, home, change)
    return True


def _validator_resigned(mischief: Mischief) -> None:
    found = _speaker(mischief, mischief.dice)
    if found is None:
        return
    node, home = found
    left = [validator for validator in validator_keys(home.epoch) if validator != node.key]
    faulty_count = min(home.epoch.liars, (len(left) - 1) // 3)
    if _goes_on(mischief, home, left, faulty_count):
        mischief.simulation.struck("seat given back")
        _request_change(mischief, node, home, MeshLeave(epoch=home.epoch.number))


# --- elections --------------------------------------------------------------------------------


def _election(mischief: Mischief) -> None:
    found, dice = _speaker(mischief, mischief.dice), mischief.dice
    if found is None:
        return
    mischief.simulation.struck("election")
    members = _members(found[1])
    validators = dice.randint(min(VALIDATORS_MIN, len(members)), len(members))
    liked = sorted(dice.sample(members, validators))
    for node in mischief.nodes:
        if dice.random() < 0.9:
            ballot = liked if dice.random() < 0.7 else sorted(dice.sample(members, validators))
            wait_ms = dice.randint(0, BALLOT_MS)
            mischief.later(wait_ms, lambda n=node, b=tuple(ballot): _vote(mischief, n, b))  # type: ignore[misc]
    mischief.later(dice.randint(*COUNT_MS), lambda: _count(mischief, validators, dice))


def _members(home: LocalLedger) -> list[bytes]:
    """Who may write a ballot, and win."""
    willing = [device for device, word in learners(home.chain.state) if word == "willing"]
    return sorted({*validator_keys(home.epoch), *willing})


def _vote(mischief: Mischief, node: SimNode, approve: tuple[bytes, ...]) -> None:
    if node.home is not None:
        mischief.simulation.write(node, MeshBallot(epoch=node.home.epoch.number, approve=approve))


def _count(mischief: Mischief, validator_count: int, dice: Random) -> None:
    """Have the ballots counted, if the mesh could go on whoever wins."""
    found = _speaker(mischief, dice)
    if found is None:
        return
    node, home = found
    members, now = _members(home), len(home.epoch.validators)
    faulty_count = _faulty_count(mischief, home, validator_count, dice)
    # The worst outcome seats every suspect. Raft goes there by one seat, up or down.
    members.sort(key=lambda device: device not in mischief.simulation.suspects)
    sizes = (now - 1, now + 1) if home.founding.genesis.engine == "raft" else (validator_count,)
    if all(_goes_on(mischief, home, members[:size], faulty_count) for size in sizes):
        _move(
            mischief,
            node,
            home,
            MeshElect(epoch=home.epoch.number, seats=validator_count, liars=faulty_count),
        )


# --- the end of a device ----------------------------------------------------------------------


def _device_revoked(mischief: Mischief) -> None:
    """From now on nobody listens to it, and what it says of itself proves nothing.

    A newcomer is revoked only while no change is under way, for that may count on its voice.
    """
    simulation, dice = mischief.simulation, mischief.dice
    if mischief.liar is not None and dice.random() < ROBBED_SHARE:
        _revoke(mischief, mischief.liar, mischief.liar)
        return
    clinics = [node for node in mischief.nodes if _is_clinic(node)]
    known = [node for node in mischief.newcomers if node.key not in simulation.suspects]
    if not clinics or not known:
        return
    clinic, device = dice.choice(clinics), dice.choice(known)
    homes = [node.home for node in mischief.nodes if node.home]
    home = max(homes, key=lambda home: home.epoch.number)
    epoch = home.epoch
    if epoch.number > mischief.asked and _goes_on(
        mischief, home, validator_keys(epoch), epoch.liars, also=device.key
    ):
        simulation.suspects.add(device.key)
        _revoke(mischief, clinic, device)


def _is_clinic(node: SimNode) -> bool:
    """Whether the ledger lets ``node`` revoke a device of its place."""
    known = member(node.home.chain.state, node.key) if node.home else None
    return known is not None and Role.CLINIC.value in known.roles


def _revoke(mischief: Mischief, node: SimNode, device: SimNode) -> None:
    mischief.simulation.struck("device revoked")
    reason = RevocationReason.KEY_COMPROMISED
    if node.up:
        mischief.simulation.write(node, Revocation(device.key, EVERY_SERIAL, reason, ""))


# --- all of them ------------------------------------------------------------------------------

CHANGES: Final[Mapping[str, Fault]] = MappingProxyType(
    {
        "seat given": _validator_added,
        "seat taken": _validator_removed,
        "seat given back": _validator_resigned,
        "election": _election,
        "device revoked": _device_revoked,
    }
)


def membership_change(mischief: Mischief) -> None:
    """Any change while the mesh is in two parts, from either."""
    simulation, dice = mischief.simulation, mischief.dice
    simulation.struck("membership change")
    away = dice.sample(mischief.nodes, dice.randint(1, len(mischief.nodes) // 2))
    simulation.cut(away, [node for node in mischief.nodes if node not in away])
    mischief.later(dice.randint(*REPAIR_MS), simulation.mend)
    CHANGES[dice.choice(tuple(CHANGES))](mischief)


class Turnover:
    """When the seats of one seed are to change, and how."""

    def __init__(self, seed: int) -> None:
        self._dice = dice = seeded_random(seed, "turnover")
        self.quiet = dice.random() < QUIET_SHARE
        """Whether the founders keep their seats, but for faults of the swarm."""
        drawn = [kind for kind in CHANGES if dice.random() < KIND_SHARE]
        self._kinds = (*drawn, "seat given", "membership change")
        self._at_ms = dice.randint(*CHANGE_MS)

    def due(self, at_ms: int) -> str:
        """The kind of change that is due by now; empty if none is."""
        if self.quiet or at_ms < self._at_ms:
            return ""
        self._at_ms = at_ms + self._dice.randint(*CHANGE_MS)
        return self._dice.choice(self._kinds)
