"""Four members agree on a log over a lossy network of our own, while one crashes and returns."""

import argparse
import os
import random
from typing import Literal

from p2pmed.consensus import Member, Ready, public_key

MEMBERS = 4
STEP_MS = 10
LOSS = 0.05  # the share of messages that never arrive


class Group:
    """The members, with everything that a real program would provide for them."""

    def __init__(self, engine: Literal["raft", "bft"]) -> None:
        self.engine: Literal["raft", "bft"] = engine
        self.secrets = [os.urandom(32) for _ in range(MEMBERS)]
        self.keys = [public_key(secret) for secret in self.secrets]
        self.disks: list[dict[bytes, bytes]] = [{} for _ in self.keys]  # your storage
        self.wire: list[tuple[int, int, bytes]] = []  # your transport: sender, receiver, message
        self.logs: list[list[bytes]] = [[] for _ in self.keys]  # your state machine
        self.now = 0  # your clock, in milliseconds
        self.running: dict[int, Member] = {}
        self.chance = random.SystemRandom()

    def start(self, index: int) -> None:
        """Start a member from what its disk holds."""
        self.logs[index] = []  # the first step gives all stored commands again
        member = Member(
            self.engine, self.keys, self.secrets[index], stored=self.disks[index], now=self.now
        )
        self.running[index] = member
        self.carry_out(index, member.tick(self.now))

    def propose(self, index: int, command: bytes) -> None:
        """Ask a member to add a command to the log."""
        ready = self.running[index].propose(command, self.now)
        self.carry_out(index, ready)

    def carry_out(self, index: int, ready: Ready) -> None:
        """Do what a member asks for, in this order."""
        for key, value in ready.store.items():  # 1. write durably
            if value is None:
                self.disks[index].pop(key, None)
            else:
                self.disks[index][key] = value
        for receiver, message in ready.send:  # 2. send
            self.wire.append((index, receiver, message))
        self.logs[index] += ready.committed  # 3. apply

    def run_until(self, length: int) -> None:
        """Let time pass until every running member has applied ``length`` commands."""
        while any(len(self.logs[index]) < length for index in self.running):
            self.now += STEP_MS
            arrived = self.wire
            self.wire = []
            for sender, receiver, message in arrived:
                if receiver in self.running and self.chance.random() > LOSS:
                    ready = self.running[receiver].receive(sender, message, self.now)
                    self.carry_out(receiver, ready)
            for index, member in self.running.items():
                if self.now >= member.deadline:
                    self.carry_out(index, member.tick(self.now))


def main(engine: Literal["raft", "bft"]) -> None:
    group = Group(engine)
    for index in range(MEMBERS):
        group.start(index)
    group.propose(0, b"admit")
    group.run_until(1)

    crashed = group.running[0].leader or 0
    del group.running[crashed]
    survivor = min(group.running)
    group.propose(survivor, b"discharge")
    group.run_until(2)

    group.start(crashed)
    group.run_until(2)
    all_agree = all(log == group.logs[0] for log in group.logs)
    print(engine, group.logs[crashed], "on all:", all_agree)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("engine", nargs="?", choices=("raft", "bft"), default="raft")
    arguments = parser.parse_args()
    main(arguments.engine)
