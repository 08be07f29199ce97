"""Who is here already and may be whom somebody is about to register.

Rule of this file: it proposes, and whoever registers decides. Everybody is read once, and what
could lead to them again is kept as keyed hashes, of which only this device makes sense
(``medical/patient/importing/journal.py``); so a registration opens a few records, however many
there are.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import ConfigError, Denied, P2pmedError
from p2pmed.medical.fhir.display.stored import describe_person
from p2pmed.medical.patient.importing.journal import Journal, journal_key
from p2pmed.medical.record.access.people import entries_in
from p2pmed.medical.record.matching import (
    BLOCK_MAX,
    CANDIDATE_SCORE_MIN,
    blocks_of,
    likeness_of,
)
from p2pmed.medical.record.patients import PATIENTS
from p2pmed.medical.record.terms import birth_as_written, person_of_resource
from p2pmed.values import Discreet
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

OPENED_MAX: Final = 24
"""People who share the most with the new one are opened, and held against that one."""
LEARNED_AT_ONCE: Final = 32
FEW: Final = 256
"""Up to this many new patients are read while the user waits; more, in the background."""
PATIENCE_S: Final = 2.0
"""For a command on a stopped home, after which nothing goes on."""


class FoundPatient(Discreet, kw_only=True):
    """A patient whom this device may open and who fits what was asked."""

    patient: bytes
    """Pseudonym, 16 bytes."""
    score: int
    """0 to 100; the surest first."""
    demographics: bytes
    """The FHIR Patient as it came in."""
    reasons: tuple[str, ...]
    """What fits, as codes."""


async def namesakes(node: Records, raw: bytes) -> list[FoundPatient]:
    """People here who may be the FHIR Patient ``raw``, the likeliest first."""
    node.sessions.must_be_open()
    await node.catch_up()
    journal = Journal(node.desk.disk, journal_key(node.keys.signing_seed))
    is_whole = await node.search.learning.done()
    person = person_of_resource(raw)
    votes: Counter[bytes] = Counter()
    for block in blocks_of(person):
        people = journal.referred(_name(block))
        votes.update(people if len(people) <= BLOCK_MAX else ())
    nearest = sorted(votes, key=lambda patient: (-votes[patient], patient))[:OPENED_MAX]
    nearest += [] if is_whole else await _by_tokens(node, raw)
    lives = node.people.lives(nearest)
    found = []
    async with node.reads.searched(entries_in(lives)):
        for patient, life in lives.items():
            known = node.people.read(life)
            score, why = likeness_of(person, person_of_resource(known)) if known else (0, ())
            if known and score >= CANDIDATE_SCORE_MIN:
                found.append(
                    FoundPatient(patient=patient, score=score, demographics=known, reasons=why)
                )
    return sorted(found, key=lambda one: (-one.score, one.patient))


async def _by_tokens(node: Records, raw: bytes) -> list[bytes]:
    """The patients found by name and birth date, for use while many are still unread."""
    name, birth = describe_person(raw)["name"], birth_as_written(raw)
    try:
        found = await node.search.patients(name=name, birth=birth, beginnings=False)
    except (ConfigError, Denied):  # no name, or no index
        return []
    return [each.patient for each in found.patients]


class Learning:
    """Reads new and corrected patients: ``node.search.learning``."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._task: asyncio.Task[None] | None = None

    def forget(self) -> None:
        """The session is over."""
        if self._task is not None:
            self._task.cancel()
        self._task = None

    def begin(self) -> asyncio.Task[None]:
        """Start reading in the background, unless that is under way."""
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._learn_all())
        return self._task

    async def done(self) -> bool:
        """Whether everybody is known, after a wait for the few that are not."""
        await self._node.search.table.refresh()
        if len(self._new(FEW + 1)) > FEW:
            await asyncio.wait([self.begin()], timeout=self._node.sessions.patience(PATIENCE_S))
            if len(self._new(FEW + 1)) > FEW:
                return False
        with self._node.sessions.unattended():  # nobody is shown these
            while some := self._new(LEARNED_AT_ONCE):
                await self._learn(some)
        return True

    def _new(self, limit: int) -> list[bytes]:
        everybody = (patient for patient, _ in PATIENTS.scan(self._node.state()))
        return self._node.search.table.new_people(everybody, limit)

    async def _learn_all(self) -> None:
        with suppress(P2pmedError), self._node.sessions.unattended():  # the next caller gets it
            await self._node.search.table.refresh()
            await self._node.catch_up()
            # The last few are read when somebody is registered.
            while len(some := self._new(LEARNED_AT_ONCE)) == LEARNED_AT_ONCE:
                await self._learn(some)
                await self._node.sessions.give_way()

    async def _learn(self, patients: list[bytes]) -> None:
        node, disk = self._node, self._node.desk.disk
        journal = Journal(disk, journal_key(node.keys.signing_seed))
        lives = node.people.lives(patients)
        async with node.reads.searched(entries_in(lives)):
            for patient, life in lives.items():
                known = node.people.read(life)
                blocks = blocks_of(person_of_resource(known)) if known else ()
                leads = journal.leads(map(_name, blocks), patient)
                for key, value in journal.added(leads).items():
                    disk.stage(Space.LOCAL, key, value)
                node.search.table.settle_person(patient)


def _name(block: str) -> str:
    """As the journal knows it."""
    return f"alike {block}"
