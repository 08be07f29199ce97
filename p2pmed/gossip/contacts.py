"""Members that a node knows and is not a neighbour of: some at hand, the others remembered.

Rule: what others say of a member is a hint; it takes nobody's place but a random other's, so
that whoever invents members crowds out some of the remembered and none of the neighbours.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Sequence
from typing import Final

from p2pmed.engine import Rng
from p2pmed.gossip.overlay_messages import SHUFFLE_CONTACTS_MAX, Contact
from p2pmed.limits import ADDRESSES_REMEMBERED_MAX

PASSIVE_MAX: Final = 36
"""Six for each neighbour (HyParView, section 5.1: 30 for 5)."""

MEMBERS_MAX: Final = ADDRESSES_REMEMBERED_MAX


class Contacts:
    """The passive view, and behind it every member that was ever named."""

    def __init__(self, me: bytes, rng: Rng) -> None:
        self.passive: dict[bytes, str] = {}
        self.members: dict[bytes, str] = {}
        self._me = me
        self._rng = rng

    def address(self, peer: bytes) -> str:
        """Where ``peer`` was last reached; empty if nobody said."""
        return self.passive.get(peer) or self.members.get(peer, "")

    def learn(self, contacts: Iterable[tuple[bytes, str]], near: Container[bytes]) -> None:
        """These members exist, or did; those ``near`` are neighbours already."""
        for peer, address in contacts:
            if peer != self._me and address:
                self.remember(peer, address)
                if peer not in near:
                    self.note(peer, address)

    def mix(
        self, contacts: Sequence[Contact], given: Sequence[Contact], near: Container[bytes]
    ) -> None:
        """Note what a shuffle brought; to make room, forget first what was given for it."""
        spare = [each.peer for each in given]
        for each in contacts:
            if each.peer != self._me and each.address:
                self.remember(each.peer, each.address)
                if each.peer not in near:
                    self.note(each.peer, each.address, spare)

    def some(self, peer: bytes, neighbours: list[tuple[bytes, str]]) -> tuple[Contact, ...]:
        """Three neighbours and others, none of them ``peer``: what a shuffle gives."""
        chosen = self._sample(neighbours, 3)
        others = [each for each in self.passive.items() if each[0] != peer]
        chosen += self._sample(others, SHUFFLE_CONTACTS_MAX - len(chosen))
        return tuple(Contact(*each) for each in chosen if each[1])

    def note(self, peer: bytes, address: str, spare: Sequence[bytes] = ()) -> None:
        """Have ``peer`` at hand, in place of somebody in ``spare`` if there is no room."""
        if len(self.passive) >= PASSIVE_MAX and peer not in self.passive:
            victim = next((each for each in spare if each in self.passive), None)
            del self.passive[victim or self.pick(list(self.passive))]
        self.passive[peer] = address

    def remember(self, peer: bytes, address: str) -> None:
        """Keep where ``peer`` was."""
        if peer not in self.members and len(self.members) >= MEMBERS_MAX:
            del self.members[self.pick(list(self.members))]
        self.members[peer] = address

    def pick(self, peers: Sequence[bytes]) -> bytes:
        """One by chance."""
        return peers[self._rng.randint(0, len(peers) - 1)]

    def _sample(self, items: list[tuple[bytes, str]], count: int) -> list[tuple[bytes, str]]:
        return [
            items.pop(self._rng.randint(0, len(items) - 1)) for _ in range(min(count, len(items)))
        ]
