"""The policy that holds on a laptop of a clinic, and what an admission may share.

The state keeps one policy for a place, whoever wrote it last. A laptop that waits there, or one
that joins, has its own, so these are read from the laptops' logs. A policy that a laptop brought
along stays in force on it, until somebody sets a policy on that laptop again.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from p2pmed.identity.sealing import public_key_id
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.record.access.clinic import Clinic, clinic_of
from p2pmed.medical.record.facilities import (
    KEY_HOLDER_TABLE,
    FacilityPolicy,
    policy_entry,
    policy_of,
)
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import DEFAULT_POLICY, Audience, Policy, read_policy
from p2pmed.mesh.colleagues import JOINED_FACILITY_TABLE, last_answer
from p2pmed.mesh.membership import MEMBER_TABLE, as_enrolled, member
from p2pmed.mesh.successors import with_predecessors

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

POLICY: Final = "facility.policy"


class SharingPolicies:
    """Says who gets the keys of each category: on this laptop, and in its clinic."""

    def __init__(self, desk: NodeDesk) -> None:
        self._desk = desk
        self._found: dict[LogKey, tuple[int, list[bytes]]] = {}
        """How far each log was searched, and the ids of its policies."""

    def here(self) -> Policy:
        """To whom a registration on this laptop wraps each category."""
        clinic = clinic_of(self._desk)
        return self._with_brought(clinic, with_predecessors(self._desk.state(), self._desk.key))

    def of_clinic(self) -> Policy:
        """The clinic's policy, whatever this laptop brought along."""
        return self._with_brought(clinic_of(self._desk), ())

    def shared_unasked(self) -> tuple[Category, ...]:
        """The categories that the facility gets by the policy of each laptop, also a newcomer."""
        clinic, state = clinic_of(self._desk), self._desk.state()
        newest = next(clinic.key_rows(), None) if clinic.key else None
        given = KEY_HOLDER_TABLE.get(state, newest.entry) if newest else None
        boxes = given.holders if given else ()
        coming = (
            key for key, row in MEMBER_TABLE.scan(state) if public_key_id(row.box_key) in boxes
        )
        policy = self._with_brought(clinic, {self._desk.key, *coming})
        return tuple(each for each in Category if Audience.FACILITY in policy[each])

    def _with_brought(self, clinic: Clinic, devices: Iterable[bytes]) -> Policy:
        entry = self._clinics(clinic)
        policy = self._policy(entry) if entry else self._without_entry(clinic)
        for device in devices:
            if (own := self._written(device)) and self._is_brought(clinic, own[-1]):
                brought = self._policy(own[-1])
                policy = {c: tuple(e for e in to if e in brought[c]) for c, to in policy.items()}
        return policy

    def _clinics(self, clinic: Clinic) -> Entry | None:
        """The newest policy that one of the clinic's laptops wrote as such."""
        state = self._desk.state()
        if not (name := policy_entry(state, clinic.place)):
            return None
        newest = self._desk.find(name)
        if newest is None or self._is_clinics(clinic, newest):
            return newest
        there = (key for key, row in MEMBER_TABLE.scan(state) if row.place == clinic.place)
        written = (e for device in there if clinic.had(device) for e in self._written(device))
        ours = (each for each in written if self._is_clinics(clinic, each))
        # Earlier versions made laptops colleagues by the key alone, under the place's one policy.
        is_named = clinic.wrote(newest) and not last_answer(state, newest.author, clinic.place)
        return max(ours, key=lambda each: each.envelope.hlc, default=newest if is_named else None)

    def _without_entry(self, clinic: Clinic) -> Policy:
        """A snapshot comes before its entries; an invited laptop cannot tell whose the row is."""
        desk, name = self._desk, policy_entry(self._desk.state(), clinic.place)
        if name and desk.find(name) is None and not desk.is_invited(desk.key):
            return policy_of(desk.state(), clinic.place)
        return DEFAULT_POLICY

    def _is_clinics(self, clinic: Clinic, entry: Entry) -> bool:
        return clinic.wrote(entry) and not self._is_brought(clinic, entry)

    def _is_brought(self, clinic: Clinic, entry: Entry) -> bool:
        """Whether its author wrote a policy before it joined this clinic, or has yet to join."""
        desk, author = self._desk, entry.author
        joins = [
            e.hlc
            for _, e in JOINED_FACILITY_TABLE.scan(desk.state(), author)
            if e.place == clinic.place
        ]
        if joins:
            return entry.envelope.hlc < min(joins)
        if desk.describe(author).place != clinic.place:
            return True
        return entry.envelope.hlc < clinic.admitted_at(author)

    def _written(self, device: bytes) -> list[Entry]:
        """A device's policies that count, the oldest first."""
        desk, state, names = self._desk, self._desk.state(), list[bytes]()
        who = member(state, device)
        places = (who.place, as_enrolled(state, device, who).place) if who else ()
        if not any(policy_entry(state, each) for each in places):
            return []  # as for most clinics, whose logs are then never searched
        for log in desk.logs.of_author(device):
            start, found = self._found.get(log.key, (0, []))
            end = desk.logs.next_seq(log.key)
            found = [*found, *(e.id for e in desk.logs.of_kinds(log.key, start, end, (POLICY,)))]
            self._found[log.key] = end, found
            names += found
        entries = (e for e in map(desk.find, names) if e and not desk.verdict_of(e).is_refused)
        return sorted(entries, key=lambda each: each.envelope.hlc)

    def _policy(self, entry: Entry) -> Policy:
        body = self._desk.body(entry)
        return read_policy(body.rows if isinstance(body, FacilityPolicy) else ())
