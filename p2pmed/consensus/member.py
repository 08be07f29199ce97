"""A replicated log of commands on the Raft or BFT engine, for a program that does its own I/O.

``Member`` adds what a node's ledger adds to the engines: it spreads proposals, stores decided
blocks, fetches those that it missed, and starts a new engine when the members change. It reads no
clock, and touches no disk or socket. It drives the same cores as a node (``runner``, ``reads``,
``proofs``, ``catch_up``, ``transfer``); its own formats are in ``group/`` and ``spec/member.md``.
"""

from __future__ import annotations

import warnings
from collections.abc import Mapping, Sequence
from typing import Any, Final, Literal

import msgspec

from p2pmed.consensus import interface as core
from p2pmed.consensus.group import formats
from p2pmed.consensus.group.catch_up import CLAIMS_MAX, LogFetcher
from p2pmed.consensus.group.catch_up_server import LogServer
from p2pmed.consensus.group.driver import EngineDriver
from p2pmed.consensus.group.formats import COMMAND_BYTES_MAX, COMMANDS_MAX
from p2pmed.consensus.group.identity import HashRng, MemberSigner, last_run, run_after
from p2pmed.consensus.group.lines import LineTable
from p2pmed.consensus.group.log import CommandLog
from p2pmed.consensus.group.output import ENGINE, HEAD_BYTES, MARKS, Ready, ReadyBuffer
from p2pmed.consensus.group.peers import PeerTable, Progress
from p2pmed.consensus.group.proposals import ProposalPool
from p2pmed.consensus.group.reads import ReadQueue
from p2pmed.consensus.group.recovery import Founding, Recovery
from p2pmed.consensus.group.rosters import ADDRESS_FAULT, RosterChain, roster_fault
from p2pmed.consensus.group.snapshots import SnapshotStore
from p2pmed.consensus.raft.bounds import HEARTBEAT_MS
from p2pmed.engine import DeadlineReached, Instant, Rng, earliest_deadline
from p2pmed.errors import ConfigError, InvalidTransaction, LocalProtocolError
from p2pmed.limits import VALIDATORS_MAX
from p2pmed.values import replace
from p2pmed.wire.hashing import labelled_digest

__all__ = ["Member", "Progress", "Ready", "Recovery", "public_key"]

TICK_MS: Final = 5 * HEARTBEAT_MS
"""The interval of a member's heartbeats, on the engine's clock; retries are counted in it."""


def public_key(secret: bytes) -> bytes:
    """The public key of a member whose secret is these 32 random bytes."""
    return MemberSigner(secret).key


class Member:
    """One member of a group that agrees on a sequence of commands.

    ``keys`` are the public keys that the group began with, in one order, also after changes of
    members; a key's position is its address. A member that joins later passes its address as
    ``index``. ``stored`` has the rows of all earlier ``Ready.store``. The first step gives their
    commands again, except the first ``applied``. ``now`` is always milliseconds on a monotonic
    clock. All timeouts scale with ``heartbeat_ms``, which should be at least half of a round trip.
    ``rng`` varies the timeouts, and is not needed. Raises ``ConfigError``, also for rows of
    another group or member, and ``StorageError`` for damaged ones.
    """

    def __init__(
        self,
        engine: Literal["raft", "bft"],
        keys: Sequence[bytes],
        secret: bytes,
        *,
        stored: Mapping[bytes, bytes],
        now: int,
        rng: Rng | None = None,
        applied: int = 0,
        index: int | None = None,
        heartbeat_ms: int = HEARTBEAT_MS,
    ) -> None:
        _check_arguments(engine, keys, secret, applied, heartbeat_ms)
        signer, group = (
            MemberSigner(secret),
            labelled_digest("consensus group", engine.encode() + b"".join(keys)),
        )
        run = last_run(stored, group, engine, signer.key)
        dice = HashRng(secret + repr((run, now, rng and rng.randint(0, 2**64))).encode())
        identity = formats.MemberIdentity(
            group, engine, signer.key, run_after(run, dice.randint(0, 2**64))
        )
        self._key, self._heartbeat_ms = signer.key, heartbeat_ms
        self._engine, self._signer = engine, signer
        self._out = out = ReadyBuffer(group, applied)
        self._rosters = rosters = RosterChain(group, keys, is_bft=engine == "bft", out=out)
        self._log = log = CommandLog(rosters, out)
        self._snapshots = snapshots = SnapshotStore(log, rosters, signer, out)
        self._load(stored, applied)
        self.index = self._find_address(index)
        """This member's address: its position in ``keys``, or what ``change`` gave it."""
        self._lines = LineTable(self._scaled(now))
        self._pool = pool = ProposalPool(identity, signer, rosters, out, self._lines.is_thin)
        self._reads = ReadQueue(out)
        if rosters.is_bft:  # Raft has flow control of its own
            out.admits = self._lines.admits
        self._driver = EngineDriver(
            log=log,
            pool=pool,
            reads=self._reads,
            rosters=rosters,
            signer=signer,
            rng=dice,
            out=out,
            stored=stored,
            is_thin=self._lines.is_thin,
        )
        self._server = LogServer(log, rosters, snapshots, out)
        self._fetcher = LogFetcher(log, rosters, snapshots, self._driver, out)
        self._strangers: dict[int, None] = {}
        self._peers = PeerTable()
        self._held: formats.GroupRoster | None = None
        """A change that waits for learners to catch up."""
        self._now, self._is_due = now, True
        self._tick_at = self._scaled(now)
        self._roster, self._epoch = rosters.latest, log.position.epoch
        self._is_removed, self._compacted_height = rosters.is_removed(self._key), 0
        self._driver.restart(self._tick_at)

    def _load(self, stored: Mapping[bytes, bytes], applied: int) -> None:
        self._rosters.load(stored)
        self._snapshots.load(stored)
        self._log.load(stored)
        if applied > self._log.index:
            raise ConfigError(
                f"{applied} commands are applied, but the stored rows have {self._log.index}",
                hint="a member that lost rows must be replaced by one with a new secret",
                field="applied",
            )

    def _address_in(self, rosters: Sequence[formats.GroupRoster]) -> int | None:
        pairs = (pair for roster in reversed(rosters) for pair in roster.members + roster.learners)
        return next((address for address, key in pairs if key == self._key), None)

    def _find_address(self, given: int | None) -> int:
        if given is None:
            given = self._address_in(self._rosters.rosters)
        if given is None:
            raise ConfigError(
                "the secret belongs to none of the members' keys",
                hint="a member that joins later passes its address as index",
            )
        if (address := self._address_in([self._rosters.latest])) not in (None, given):
            raise ConfigError(f"this member's address is {address}, not {given}", field="index")
        return given

    def __repr__(self) -> str:
        return f"<Member {self.index}>"

    @property
    def deadline(self) -> int:
        """When to call ``tick`` at the latest."""
        due = earliest_deadline(self._driver.runner.deadline.get(), self._tick_at) or 0
        return self._now if self._is_due else -(-due * self._heartbeat_ms // HEARTBEAT_MS)

    @property
    def leader(self) -> int | None:
        """The member that leads, as far as this one knows."""
        leader = self._known_leader()
        # An idle Raft leader checks its quorum seldom, and would claim the lead for long.
        is_cut_off = leader == self.index and not (self._rosters.is_bft or self.has_quorum)
        return None if self._is_removed or is_cut_off else leader

    def _known_leader(self) -> int | None:
        if self._is_learner:
            return self._peers.reported_leader(self._rosters.members, self._rosters.latest.epoch)
        return self._driver.leader

    @property
    def _is_learner(self) -> bool:
        return (self.index, self._key) in self._rosters.latest.learners

    @property
    def has_quorum(self) -> bool:
        """Whether a quorum of ``members`` was heard within about 20 heartbeats; a hint only."""
        received = (
            each == self.index or self._peers.is_active(each) for each in self._rosters.members
        )
        return sum(received) >= self._rosters.epochs[-1].quorum

    @property
    def members(self) -> dict[int, bytes]:
        """The members' keys by address, after the latest change that this member knows of."""
        return dict(self._rosters.members)

    @property
    def learners(self) -> dict[int, bytes]:
        """The keys by address of those that get every command, but do not vote."""
        return dict(self._rosters.latest.learners)

    @property
    def progress(self) -> dict[int, Progress]:
        """How far each member and learner is, this one too. It is up to five heartbeats old."""
        learners, peers = self.learners, self._peers
        found = {e: peers.progress(e, is_learner=e in learners) for e in self._rosters.everyone}
        if self._rosters.everyone.get(self.index) == self._key:
            own = {"is_active": True, "is_caught_up": True}
            found[self.index] = replace(found[self.index], index=self._log.index, **own)
        return found

    @property
    def is_voting(self) -> bool:
        """Whether this member currently takes part in consensus votes.

        It does if it is in ``members`` and has applied the latest membership change.
        """
        return self._driver.runner.engine is not None and self._epoch == self._roster.epoch

    @property
    def compacted(self) -> int:
        """The index of the snapshot that has replaced the start of the log, or 0."""
        return self._snapshots.index

    @property
    def strangers(self) -> list[int]:
        """The addresses of peers that are ignored for a mismatched configuration or version.

        Their last message showed other ``keys``, another ``engine`` or another version.
        """
        return sorted(self._strangers)

    def propose(self, command: bytes, now: int) -> Ready:
        """Propose a command, to be committed once and after this member's earlier proposals.

        Any member may propose, whichever is the leader.
        A restart forgets undecided proposals. Raises ``InvalidTransaction`` beyond 32 KiB, or
        while 1,024 proposals are undecided; ``LocalProtocolError`` on a learner, or once removed.
        """
        if not isinstance(command, bytes):
            raise InvalidTransaction(f"a command is bytes, not {type(command).__name__}")
        if len(command) > COMMAND_BYTES_MAX:
            raise InvalidTransaction(f"a command is up to {COMMAND_BYTES_MAX} bytes")
        self._check_is_member()
        if self._pool.add(command):
            return self._run(now, core.Work())
        return self._out.take()

    def read(self, token: Any, now: int) -> Ready:
        """Begin a linearizable read, which writes nothing.

        ``token`` comes back in ``Ready.reads`` when your state holds every command that was
        committed anywhere before this call. Without a quorum it waits. Raises
        ``LocalProtocolError`` while 1,024 reads wait, on a learner, or on a removed member.
        """
        self._check_is_member()
        self._reads.add(token)
        return self._run(now)

    def change(
        self,
        members: Mapping[int, bytes] | Sequence[bytes],
        now: int,
        *,
        learners: Mapping[int, bytes] | None = None,
    ) -> Ready:
        """Propose a new membership, as public keys by address or as a list in address order.

        ``learners`` get every command and do not vote; by default those stay that do not become
        members. A change that promotes a learner waits until that one has caught up.
        Under BFT it takes the same request from one member more than may be faulty. A request
        lapses if another change comes first. Raises ``ConfigError``, and as ``propose`` does.
        """
        voters, latest = _pairs_of(members, "members"), self._rosters.latest
        if learners is None:
            taken = {part for pair in voters for part in pair}
            learners = dict(each for each in latest.learners if taken.isdisjoint(each))
        wanted = formats.GroupRoster.of(latest.epoch + 1, voters, _pairs_of(learners, "learners"))
        if fault := roster_fault(wanted, latest):
            raise ConfigError(fault, field="members")
        self._held = None
        if wanted.pairs != latest.pairs:
            self._check_is_member()
            if self._is_safe(wanted):
                self._pool.add(wanted)
            else:
                self._held = wanted
        return self._run(now, core.Work())

    def _is_safe(self, wanted: formats.GroupRoster) -> bool:
        """Whether a change would stop nothing, as far as learners are concerned."""
        promoted = [pair for pair in wanted.members if pair in self._rosters.latest.learners]
        if not (promoted or wanted.learners):
            return True
        progress = self.progress
        return self.has_quorum and all(progress[address].is_caught_up for address, _ in promoted)

    def _propose_held(self) -> None:
        wanted = self._held
        if wanted is not None and wanted.epoch <= self._rosters.latest.epoch:
            self._held = None
        elif wanted is not None and self._pool.undecided < COMMANDS_MAX and self._is_safe(wanted):
            self._held = None
            self._pool.add(wanted)
            self._driver.events.append(core.Work())

    def recover(self) -> Recovery:
        """Begin a new group with this member's commands, after a quorum is lost for good.

        Call it on one survivor, after its first ``tick``; it changes nothing here. The new group
        has only this member, with its secret and address, and is a stranger to the old one.
        Commands that only the lost members had are gone.
        """
        tip = self._log.position.digest + repr((self._now, self.index)).encode()
        secret = labelled_digest(
            "group founder", self._signer.sign(labelled_digest("group recovery", tip))
        )
        founder = Member(self._engine, [public_key(secret)], secret, stored={}, now=0)
        founding = Founding(founder, founder._log)
        if (stable := self._snapshots.stable) is not None:
            founding.begin_at(self.compacted, stable.state)
        # A lost leader may have answered for blocks that this member does not know to be decided.
        commands = self._log.commands_after(self.compacted) + self._driver.undecided_commands()
        founding.commit(commands)
        return founding.hand_to(self.index, self._key)

    def hand_over(self, to: int | None, now: int) -> Ready:
        """Request a leadership transfer to member ``to``, or to any member that is up to date.

        Under BFT members lead in turn, so this one only passes its turn on, whatever ``to`` is.
        Raises ``ConfigError`` if ``to`` is no member.
        """
        if to is not None and to not in self._rosters.members:
            raise ConfigError(f"{to} is not the address of a member", field="to")
        leader = self._known_leader()
        if leader == self.index:
            self._leave(to)
        elif leader is not None and not self._rosters.is_bft:
            self._out.post([leader], formats.LeadRequest(to))
        return self._run(now)

    def compact(self, index: int, state: bytes) -> None:
        """Snapshot the log: ``state`` is the application's state after command ``index``.

        It may be called while a ``Ready`` is carried out; the next one stores the snapshot.
        Under BFT the log shrinks when a quorum has given the same index and bytes.
        Raises ``ConfigError`` for commands that were not committed yet.
        """
        if not isinstance(state, bytes):
            raise ConfigError(f"a state is bytes, not {type(state).__name__}", field="state")
        if type(index) is not int or not 0 <= index <= self._log.index:
            raise ConfigError(f"the index is from 0 to {self._log.index}", field="index")
        self._snapshots.add(index, state)
        self._is_due = True
        if self._rosters.is_bft:
            self._send_heartbeat()

    def receive(self, sender: int, message: bytes | bytearray | memoryview, now: int) -> Ready:
        """Take a message. Your transport must prove that it comes from the member ``sender``."""
        message = bytes(message)  # a transport may hand over its own buffer
        driver, mark = self._driver, MARKS.get(message[:1])
        self._lines.now = self._scaled(now)
        if sender == self.index:
            return self._run(now)
        if mark is None or not message.startswith(self._out.group_tag, 1):
            if len(self._strangers) < CLAIMS_MAX:
                self._strangers[sender] = None
            return self._run(now)
        if sender in self._rosters.everyone:
            self._peers.heard(sender)
        if mark == ENGINE:
            driver.receive(sender, message)
            return self._run(now)
        self._strangers.pop(sender, None)
        try:
            decoded = formats.decode_message(memoryview(message)[HEAD_BYTES:])
        except msgspec.DecodeError:
            return self._run(now)
        self._dispatch(sender, decoded, self._scaled(now))
        if sender in driver.seats:
            driver.events.append(core.ValidatorAlive(driver.seats[sender]))
        return self._run(now)

    def tick(self, now: int) -> Ready:
        """Let time pass: call it once at the start, and whenever ``deadline`` has come."""
        scaled = self._lines.now = self._scaled(now)
        if scaled >= self._tick_at:
            self._tick_at = Instant(scaled + TICK_MS)
            self._pool.tick()
            self._reads.tick()
            self._server.tick(scaled)
            self._fetcher.tick(scaled)
            self._peers.tick(self._log.position.height)
            self._propose_held()
            self._send_heartbeat()
        due = self._driver.runner.deadline.get()
        return self._run(now, *([DeadlineReached()] if due is not None and scaled >= due else []))

    def _dispatch(self, sender: int, message: formats.GroupMessage, now: Instant) -> None:
        key = self._rosters.members.get(sender)
        match message:
            case formats.CommandBatch():
                if message.author == key and self._pool.receive(message, self._log.position):
                    self._driver.events.append(core.Work())
            case formats.Heartbeat():
                self._on_heartbeat(sender, message, now)
            case formats.LeadRequest():
                if sender in self._rosters.everyone and not self._rosters.is_bft:
                    self._leave(message.to)
            case _:
                self._catch_up(sender, message, now)

    def _catch_up(self, sender: int, message: formats.GroupMessage, now: Instant) -> None:
        """Serve a peer that lags, or take a peer's answer."""
        match message:
            case formats.LogRequest():
                self._server.serve_log(sender, message, now)
            case formats.SnapshotRequest():
                self._server.serve_snapshot(sender, now)
            case formats.StatePartRequest():
                self._server.serve_part(sender, message, now)
            case formats.SliceRequest():
                self._server.serve_slice(sender, message, now)
            case formats.LogReply():
                self._fetcher.take_reply(sender, message, now)
            case formats.SnapshotOffer() | formats.StatePart():
                self._fetcher.take_piece(sender, message, now)
            case formats.Slice():
                self._fetcher.take_slice(sender, message, now)

    def _on_heartbeat(self, sender: int, heartbeat: formats.Heartbeat, now: Instant) -> None:
        self._note_heartbeat(sender, heartbeat)
        self._fetcher.heard(sender, heartbeat, now)
        if (key := self._rosters.members.get(sender)) is not None:
            self._snapshots.receive(key, heartbeat.votes)
            if heartbeat.is_waiting:
                self._driver.nudge(now)
        elif sender in self._rosters.everyone:
            pass  # a learner
        elif (last := self._rosters.last_epoch_of(sender)) is not None and heartbeat.epoch <= last:
            self._send_heartbeat([sender])  # it does not know that it was removed

    def _note_heartbeat(self, sender: int, heartbeat: formats.Heartbeat) -> None:
        self._peers.note_heartbeat(sender, heartbeat)
        if not isinstance(heartbeat, formats.IndexedHeartbeat):
            self._lines.forget([sender])  # it has restarted as 0.9.0, and not heard from us yet
        elif sender in self._rosters.everyone:
            self._lines.note_echo(sender, heartbeat.echo)

    def _send_heartbeat(self, receivers: Sequence[int] | None = None) -> None:
        if receivers is None:
            receivers = [each for each in self._rosters.everyone if each != self.index]
        is_waiting = bool(self._pool.undecided or self._reads.count)
        epoch, height = self._rosters.latest.epoch, self._log.position.height
        fields = epoch, height, is_waiting, self._snapshots.votes, self._log.index
        for each in receivers:
            echo = self._lines.echo_for(each)
            self._out.post([each], formats.IndexedHeartbeat(*fields, self._driver.leader, echo))

    def _leave(self, to: int | None) -> None:
        if to is None or (to != self.index and to in self._driver.seats):
            self._driver.events.append(core.Leave(None if to is None else self._driver.seats[to]))

    def _check_is_member(self) -> None:
        if self._is_removed:
            raise LocalProtocolError("this member was removed from its group", code="removed")
        if self._is_learner:
            raise LocalProtocolError(
                "a learner only follows the log", hint="ask a member", code="learner"
            )

    def _scaled(self, now: int) -> Instant:
        """The engine's clock, which runs slower where heartbeats are longer than its own."""
        return Instant(int(now * HEARTBEAT_MS // self._heartbeat_ms))

    def _run(self, now: int, *events: core.ConsensusEvent) -> Ready:
        driver, self._now, self._is_due = self._driver, now, False
        self._lines.now = self._scaled(now)
        driver.events.extend(events)
        if self._compacted_height != self._log.base.height:
            self._compacted_height = self._log.base.height
            driver.events.append(core.Compact(self._compacted_height))
        driver.run(self._scaled(now))
        if driver.behind is not None:
            self._fetcher.behind(*driver.behind, self._scaled(now))
            driver.behind = None
        if self._roster is not self._rosters.latest or self._epoch != driver.epoch.number:
            before, kept = self._roster.members + self._roster.learners, self._rosters.everyone
            gone = [address for address, key in before if kept.get(address) != key]
            self._peers.forget(gone)
            self._lines.forget(gone)
            self._roster, self._epoch = self._rosters.latest, driver.epoch.number
            if (address := self._address_in([self._roster])) is not None:
                self.index = address
            self._is_removed = self._rosters.is_removed(self._key)
            self._send_heartbeat()
        return self._out.take()


def _pairs_of(
    keys: Mapping[int, bytes] | Sequence[bytes], field: str
) -> tuple[tuple[int, bytes], ...]:
    pairs = list(keys.items() if isinstance(keys, Mapping) else enumerate(keys))
    if not all(type(address) is int and _is_key(key) for address, key in pairs):
        raise ConfigError(f"{field} are public keys of 32 bytes, by address", field=field)
    if not all(0 <= address <= formats.ADDRESS_MAX for address, _ in pairs):
        raise ConfigError(ADDRESS_FAULT, field=field)
    return tuple(sorted(pairs))


def _is_key(key: object) -> bool:
    return isinstance(key, bytes) and len(key) == 32


def _check_arguments(
    engine: str, keys: Sequence[bytes], secret: bytes, applied: int, heartbeat_ms: int
) -> None:
    if engine not in ("bft", "raft"):
        raise ConfigError('engine is "bft" or "raft"', field="engine")
    if not _is_key(secret):
        raise ConfigError("a secret is 32 bytes", field="secret")
    if not keys or not all(map(_is_key, keys)) or len(set(keys)) < len(keys):
        raise ConfigError("keys are a list of distinct public keys of 32 bytes", field="keys")
    if len(keys) > VALIDATORS_MAX:  # not refused: earlier versions have stored such groups
        warnings.warn(f"a group has at most {VALIDATORS_MAX} members", RuntimeWarning, stacklevel=3)
    if type(applied) is not int or applied < 0:
        raise ConfigError("applied is a number of commands", field="applied")
    if type(heartbeat_ms) is not int or heartbeat_ms < 1:
        raise ConfigError("heartbeat_ms is a positive whole number", field="heartbeat_ms")
