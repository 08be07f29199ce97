"""Members of ``p2pmed.consensus`` in virtual time, by its public names only, with a judge.

Each process runs a small program: its state is a count and a running hash of its commands. The
judge keeps the one history, and checks every ``Ready`` of an honest member against it:

* agreement: a command or a snapshot is what the history has at its index;
* a command was proposed, is committed once, and after those that its member proposed before;
* a read returns a state with all that anybody had applied when it began;
* the members are a set that an honest member asked for.
"""

import heapq
import itertools
import random
from functools import cache
from hashlib import blake2b

from p2pmed.consensus import Member, public_key


class BrokenPromise(AssertionError):
    """Its first argument names the promise."""


def promise(is_kept, name, *details):
    if not is_kept:
        raise BrokenPromise(name, *details)


def hashed(data):
    return blake2b(data, digest_size=32).digest()


@cache
def _random_bytes(count):
    return random.Random(0).randbytes(count)


class Process:
    """One machine: its secret and disk outlive its member."""

    def __init__(self, address, secret, *, is_honest=True):
        self.address, self.secret, self.key = address, secret, public_key(secret)
        self.is_honest = is_honest
        self.disk, self.member, self.starts = {}, None, 0
        self.applied, self.hash = 0, bytes(32)
        self.proposed, self.reads = [], {}
        self.snapshots = 0
        """How many it was given."""
        self.wakes_at = None
        self.make = Member
        """Another release's class may stand here."""
        self.kbit, self.line = 0, []
        """The speed of a thin line to it, and when each message that waits there will have left."""


class World:
    """A group, its network and its judge."""

    def __init__(self, engine, size, seed=0, *, delay=(1, 5), padding=0, every=0, **options):
        self.engine, self.rng, self.options = engine, random.Random(seed), options
        self.delay, self.padding, self.every = delay, padding, every
        self.loss = self.repeats = 0
        self.is_cut = lambda sender, receiver, message: False
        self.tamper = lambda process, message: message
        self.now, self.events, self.order = 0, [], itertools.count()
        self.processes = []
        self.founders = [self.create(address).key for address in range(size)]
        self.history, self.hashes, self.open = [], [bytes(32)], {}
        self.members = dict(enumerate(self.founders))
        self.wanted, self.past = [self.members], ()
        self.sent = []
        """Sender, receiver and message, while ``records`` is set."""
        self.records = False
        for process in self.processes:
            self.start(process)

    def __getitem__(self, address):
        return next(each for each in reversed(self.processes) if each.address == address)

    def create(self, address, secret=None, **options):
        self.processes.append(Process(address, secret or self.rng.randbytes(32), **options))
        return self.processes[-1]

    @property
    def running(self):
        return [each for each in self.processes if each.member and each.is_honest]

    @property
    def current(self):
        """The honest processes that run and are members."""
        return [each for each in self.running if each.key in self.members.values()]

    @property
    def leader(self):
        return next((each for each in self.current if each.member.leader == each.address), None)

    # --- what a program does -----------------------------------------------------------------

    def start(self, process, *, keeps_state=False):
        if not keeps_state:
            process.applied, process.hash = 0, bytes(32)
        process.starts += 1
        process.proposed, process.reads, process.wakes_at = [], {}, None
        process.member = process.make(
            self.engine,
            self.founders,
            process.secret,
            stored=process.disk,
            now=self.now,
            applied=process.applied,
            index=process.address,
            **self.options,
        )
        self.call(process, "tick")
        return process

    def join(self, address):
        return self.start(self.create(address))

    def stop(self, process):
        process.member = None

    def propose(self, process, size=0):
        command = b"command %d " % next(self.order) + bytes(size)
        self.open[command] = process.proposed
        process.proposed.append(command)
        self.call(process, "propose", command)
        return command

    def read(self, process):
        token = next(self.order)
        process.reads[token] = len(self.history)
        self.call(process, "read", token)

    def change(self, askers, members, **learners):
        if any(each.is_honest for each in askers):
            self.wanted.append(members)
        for each in askers:
            self.call(each, "change", members, **learners)

    def recover(self, survivor):
        """All others are lost. What only they had is gone; the rest must be in the new group."""
        for each in self.processes:
            if each is not survivor:
                each.member = each.disk = None
        recovery, kept = survivor.member.recover(), survivor.applied
        promise(recovery.index >= kept, "recovery", recovery.index, kept)
        del self.history[recovery.index :], self.hashes[recovery.index + 1 :]
        self.founders, survivor.disk = recovery.keys, recovery.stored
        self.members, self.past = {survivor.address: survivor.key}, ({0: recovery.keys[0]},)
        self.wanted = [self.members, *self.past]
        self.start(survivor, keeps_state=self.rng.random() < 0.5)
        promise(survivor.applied == recovery.index, "recovery", survivor.applied)

    def state_at(self, index, running_hash=None):
        running_hash = running_hash or self.hashes[index]
        return b"state" + index.to_bytes(8, "big") + running_hash + self.filling()

    def filling(self):
        """No two parts of a state are equal, or a member would fetch only one of them."""
        return _random_bytes(self.padding)

    def compact(self, *processes):
        for each in processes:
            each.member.compact(each.applied, self.state_at(each.applied, each.hash))
            self.call(each, "tick")

    def call(self, process, method, *given, **named):
        """Step a member, and carry out its ``Ready``."""
        ready = getattr(process.member, method)(*given, self.now, **named)
        dies_at = self.dies_at(process)
        if dies_at == "store":
            return self.stop(process)
        for key, row in ready.store.items():
            if row is None:
                process.disk.pop(key, None)
            else:
                process.disk[key] = row
        for receiver, message in ready.send[: len(ready.send) // 2 if dies_at else None]:
            self.send(process, receiver, message)
        if dies_at:
            return self.stop(process)
        self.apply(process, ready)
        due = max(process.member.deadline, self.now + 1)
        if process.wakes_at is None or due < process.wakes_at:
            process.wakes_at = due
            self.at(due, self.wake, process, due)
        return ready

    def dies_at(self, process):
        """``"store"`` or ``"send"``, if the process dies at that part of this step."""

    def apply(self, process, ready):
        if ready.snapshot is not None:
            process.snapshots += 1
            process.applied = int.from_bytes(ready.snapshot[5:13], "big")
            process.hash = ready.snapshot[13:45]
            is_known = process.applied <= len(self.history)
            is_true = is_known and ready.snapshot == self.state_at(process.applied)
            promise(is_true or not process.is_honest, "snapshot", process.address)
        for command in ready.committed:
            process.applied, process.hash = process.applied + 1, hashed(process.hash + command)
            self.judge(process, command)
            if self.every and process.applied % self.every == 0:
                process.member.compact(
                    process.applied, self.state_at(process.applied, process.hash)
                )
        promise(ready.index == process.applied, "index", ready.index, process.applied)
        for token in ready.reads:
            least = process.reads.pop(token)
            promise(process.applied >= least or not process.is_honest, "read", process.address)
        if process.is_honest and (members := process.member.members) != self.members:
            promise(members in self.wanted, "members", process.address)
            if members not in self.past:
                self.past, self.members = (*self.past, self.members), members

    def judge(self, process, command):
        if process.applied <= len(self.history):
            promise(process.hash == self.hashes[process.applied], "agreement", process.applied)
            return
        promise(command in self.open, "once", command[:20])
        proposed = self.open.pop(command)
        promise(proposed.pop(0) == command, "order", command[:20])
        self.history.append(command)
        self.hashes.append(process.hash)

    # --- time and the network ----------------------------------------------------------------

    def at(self, time, action, *given):
        heapq.heappush(self.events, (time, next(self.order), action, given))

    def wake(self, process, due):
        if process.member and process.wakes_at == due:
            process.wakes_at = None
            self.call(process, "tick")

    def send(self, sender, address, message):
        if self.records:
            self.sent.append((sender.address, address, message))
        if not sender.is_honest:
            message = self.tamper(sender, message)
        for receiver in self.processes:
            if receiver.address == address and not self.is_cut(sender, receiver, message):
                chance = self.rng.random()
                for _ in range((chance >= self.loss) + (chance > 1 - self.repeats)):
                    if (leaves := self.leaves_at(receiver, message)) is not None:
                        arrives = leaves + self.rng.randint(*self.delay)
                        self.at(arrives, self.deliver, sender.address, receiver, message)

    def leaves_at(self, receiver, message):
        """All senders share a thin line, and its queue drops what is beyond 256 messages."""
        if not receiver.kbit:
            return self.now
        line = receiver.line = [each for each in receiver.line if each > self.now]
        if len(line) >= 256:
            return None
        line.append((line[-1] if line else self.now) + (len(message) + 40) * 8 / receiver.kbit)
        return int(line[-1])

    def deliver(self, sender, receiver, message):
        if receiver.member:
            self.call(receiver, "receive", sender, message)

    def run(self, ms, until=lambda: False):
        """Let time pass; whether ``until`` came true."""
        end = self.now + ms
        while self.events and self.events[0][0] <= end:
            time, _, action, given = heapq.heappop(self.events)
            self.now = time
            action(*given)
            if (not self.events or self.events[0][0] > time) and until():
                return True
        self.now = end
        return until()

    def is_settled(self):
        return all(
            each.applied == len(self.history)
            and not each.proposed
            and not each.reads
            and each.member.is_voting
            and each.member.members == self.members
            for each in self.current
        )

    def settle(self, ms=60_000, until=lambda: True):
        """Run until every running member has everything, and nothing waits."""
        promise(self.run(ms, lambda: until() and self.is_settled()), "progress", self.now)

    def commit(self, process, count=1):
        """Commit so many commands, each in a block of its own."""
        for _ in range(count):
            self.propose(process)
            promise(self.run(60_000, lambda: not process.proposed), "progress", self.now)
