"""The typed dictionaries that ``node.mesh.status()`` and ``node.discrepancies()`` return."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import ClassVar, Literal

from p2pmed.values import AttributeDict


class OpenDiscrepancy(AttributeDict):
    """An unresolved conflict between transactions, as listed by ``Node.discrepancies``.

    It is a ``dict`` whose keys are also typed attributes.
    """

    reason: str
    """A code, which ``Node.meaning`` explains."""
    first: str
    """The id of the transaction that came first, in hex; for a call, that of its receipt."""
    second: str
    """The id of the one that contradicts it; for a call that ran again, a hash of the conflict."""
    told_by: Literal["ledger", "county"]
    """Whether this node's ledger found it, or only a county reported it."""


class MeshDevice(AttributeDict):
    """A device's public key and name, as listed in the cluster status report (``MeshStatus``)."""

    device: str
    """Its key, in hex."""
    name: str | None
    """Its name; ``None`` if the ledger does not know the device."""


class MeshSeat(MeshDevice):
    """A validator in a ``MeshStatus``."""

    seat: int
    """Its place among the validators."""
    here: bool
    """Whether it is this node, or connected to it."""
    keys_ahead: int
    """Vote keys that it has published for later epochs."""
    updated: bool
    """Whether it is ready for the newest rules that this node knows."""
    lacks_rules: bool
    """Whether its program lacks the rules in force."""


class MeshLearner(MeshDevice):
    """A device in a ``MeshStatus`` that follows the ledger without a vote."""

    standing: str
    """How far it is from a seat, such as ``willing``."""


class MeshProgram(MeshDevice):
    """The software version that this node or a peer runs, in a ``MeshStatus``."""

    version: str | None
    """The version of p2pmed that the device has announced."""
    at_least: str
    """If it has announced none: the oldest version that speaks its channel. Else empty."""

    _if_absent: ClassVar[Mapping[str, Callable[[], object]]] = {"at_least": str}


class NamedLedger(AttributeDict):
    """The id and name of another ledger, in a ``MeshStatus``."""

    ledger: str
    """Its id, in hex."""
    name: str
    """The name of its mesh."""


class MeshWait(AttributeDict):
    """Something that holds up a ledger, such as a missing quorum, in its status report."""

    what: str
    """A code; ``p2pmed mesh status`` says it in words."""
    device: str | None
    """The key of the device that it waits for, if it is one."""
    name: str | None
    """That device's name, if it is known."""
    count: int
    """The number that belongs to the code."""


class MeshMotion(AttributeDict):
    """A pending proposal to change the set of validators, in a ``MeshStatus``."""

    by: list[str]
    """The names of those that have asked."""
    voices_missing: int
    """How many more validators must ask for it."""
    elect: int
    """For how many seats the ballots are to be counted; 0 if for none."""
    add: list[str]
    """Who would get a seat."""
    remove: list[str]
    """Who would lose one."""
    liars: int
    """How many faulty validators the mesh would tolerate."""


class MeshStatus(AttributeDict):
    """The status of a node's ledger: its id, consensus engine, validators and other members.

    ``node.mesh.status()`` returns it: a ``dict`` whose keys are also typed attributes.
    Without a ledger it has only the keys ``ledger`` and ``programs``; other attributes are empty.
    """

    ledger: str | None
    """Its id, in hex; likewise ``rules`` and every device."""
    name: str
    """The name with which the ledger was founded."""
    engine: str
    """Its consensus engine, ``bft`` or ``raft``."""
    liars: int
    """How many faulty validators it tolerates."""
    quorum: int
    """How many votes a block needs."""
    height: int
    """The height of the last block here, with those of ``restarted_from``."""
    restarted_from: dict[str, int]
    """The ledgers that it continues after a restore, with their last heights."""
    checkpoint: str
    """The ledger and its last block as a text, to compare with another device's."""
    time_ms: int
    """The time of the ledger's last block."""
    halted: str
    """Why this node has stopped executing blocks; empty while it runs normally."""
    muted: bool
    """Whether this node was restored, and does not vote yet."""
    abstains: int
    """For how many more views this validator stays silent, after it forgot votes."""
    epoch: int
    """The number of the present set of validators."""
    seat: int | None
    """This node's place in ``seats``."""
    votes: bool
    """Whether this node votes."""
    vote_key_lost: bool
    """Whether this node has a seat, but not the key to vote with."""
    rules: str
    """The hash of the rules in force."""
    edition: int | None
    """The edition of p2pmed's own rules in force; ``None`` if this version does not know them."""
    newer_rules: bool
    """Whether this node knows newer rules."""
    rules_wait_for: list[MeshDevice]
    """The followers that must be updated before newer rules take effect."""
    seats: list[MeshSeat]
    """The validators of the current epoch."""
    learners: list[MeshLearner]
    """The devices that follow the ledger without a vote."""
    next_election_ms: int | None
    """When the next election is due, in milliseconds since 1970."""
    waits: list[MeshWait]
    """What holds up the mesh, such as a missing quorum or missing ballots."""
    motions: list[MeshMotion]
    """The pending proposals to change the validators."""
    could_merge: list[NamedLedger]
    """Other meshes within reach, with which no merge is agreed yet."""
    expects: list[NamedLedger]
    """The meshes that are to merge into this one."""
    expected_by: list[NamedLedger]
    """Those of ``expects`` that have also agreed to take this mesh in."""
    moves_to: NamedLedger | None
    """The mesh into which this device is moving or merging, if any."""
    closed: bool
    """Whether it has merged into another mesh."""
    waiting_types: dict[str, int]
    """How many transactions wait for newer rules, by type."""
    villages: int
    """How many villages' ledgers this node carries."""
    villages_max: int | None
    """The limit on villages; set only when there is little room for further ledgers."""
    turned_away: list[str]
    """The ids of ledgers for which it had no room."""
    programs: list[MeshProgram]
    """The version of p2pmed on this node and on each connected peer."""

    _if_absent: ClassVar[Mapping[str, Callable[[], object]]] = {
        name: make
        for make, names in (
            (str, "name engine checkpoint halted rules"),
            (int, "liars quorum height time_ms abstains epoch villages"),
            (bool, "muted votes vote_key_lost newer_rules closed"),
            (dict, "restarted_from waiting_types"),
            (list, "rules_wait_for seats learners waits motions"),
            (list, "could_merge expects expected_by turned_away"),
            (type(None), "edition seat next_election_ms moves_to villages_max"),
        )
        for name in names.split()
    }


class SessionStatus(AttributeDict):
    """Who is signed in."""

    locked: bool
    """Whether patients' records are closed."""
    staff: str | None
    """The name of the person who is signed in."""
    person: str | None
    """That person's key, in hex."""
    locks_in_s: int | None
    """The seconds without activity that are left until the node locks."""
    memory_locked: bool | None
    """Whether the system keeps the keys out of its swap file."""
    why: str
    """Why it is locked; empty if it is not."""
