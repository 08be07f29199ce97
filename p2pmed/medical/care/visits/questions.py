"""Between visits: what patients ask and are answered, calls, and results that were read."""

from __future__ import annotations

from typing import Annotated, TypeAlias

from p2pmed.aio.receipts import Receipt
from p2pmed.errors import ConfigError
from p2pmed.medical.asked import Patient, Record
from p2pmed.medical.care.visits.asked import CallResult, NextVisit, Then
from p2pmed.medical.care.visits.before import BeforeVisits
from p2pmed.medical.care.visits.contacts import message, task
from p2pmed.medical.function import Says, act
from p2pmed.medical.record.access.writing import Together

Words: TypeAlias = Annotated[str, Says(help="in plain words", limit=2_000)]


class Questions(BeforeVisits):
    """The part of ``node.visits`` that needs no visit."""

    @act(example="3f2a 'May I take the tablets before food?'")
    async def question(self, patient: Patient, words: Words) -> Receipt:
        """Leave a question of a patient's for the clinic, under Today until somebody answers."""
        return await self._tell(patient, words)

    @act(example="77c0 'Yes, with a glass of water.'")
    async def answer(self, question: Record, words: Words) -> Receipt:
        """Answer a question that a patient left; both stand in the record."""
        entry = self._node.find(question)
        assert entry is not None  # it was found here
        return await self._tell(entry.envelope.subject, words, answers=question)

    @act(example="3f2a comes --until 2027-03-31")
    async def call(
        self, patient: Patient, result: CallResult, *, until: NextVisit = None
    ) -> Receipt:
        """Say what came of a call to somebody who missed a visit."""
        now = await self._standing(patient, None)
        day = self._date(until) if until is not None else ""
        written = Together(self._node, patient)
        written.add(task(now.about, kind="call", result=result.value, until=day))
        return (await written.write())[-1]

    @act(example="77c0 --then call")
    async def seen(self, record: Record, *, then: Then = Then.NOTHING) -> Receipt:
        """Say that somebody has read a result, and what follows."""
        entry = self._node.find(record)
        assert entry is not None  # it was found here
        patient = entry.envelope.subject
        now = await self._standing(patient, None)
        written = Together(self._node, patient)
        for each in await self._results(patient, record):
            written.add(task(now.about, kind="seen", result=then.value, record=each))
        return (await written.write())[-1]

    async def _tell(self, patient: bytes, words: str, *, answers: bytes = b"") -> Receipt:
        if not words.strip():
            raise ConfigError("words: nothing is written", hint="in your own words")
        now, written = await self._standing(patient, None), Together(self._node, patient)
        written.add(message(now.about, words.strip(), answers=answers))
        return (await written.write())[-1]
