"""Links patients referred to this facility to its own medical record numbers.

Also lists the referrals without a number.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.local import put_rows
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.exchange.hl7 import source_system
from p2pmed.medical.exchange.intake.answers import NumberedPatient, UntiedReferral
from p2pmed.medical.exchange.intake.report_moves import Move, Mover
from p2pmed.medical.exchange.intake.store import Store
from p2pmed.medical.fhir.subject import is_number, patient_identifiers
from p2pmed.medical.patient.importing import (
    NUMBERS_MAX,
    identifier_of,
    json_of,
    may_be_tied,
    number_value_key,
    set_numbers,
    tied_numbers,
)
from p2pmed.medical.patient.search.namesakes import namesakes
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext
    from p2pmed.medical.exchange.intake.registry import OwnPatients

ANY_SYSTEM: Final = "urn:p2pmed:hl7:any"
"""The system of a number that was entered without one; its first message tells the real one."""
LIKELY_MAX: Final = 5


class Ties:
    """Links referred patients to the patient numbers that this facility's systems use.

    Changes are only staged: the caller flushes them, and pauses imports.
    """

    def __init__(self, node: IntakeContext, own: OwnPatients, store: Store) -> None:
        self._node, self._own, self._sources = node, own, [*store.sources().values()]
        self._way_back = node.opener.lent_records.way_back
        self.mover = Mover(node, own, store)

    async def change(self, patient: bytes, numbers: Sequence[str], owners: Iterable[bytes]) -> int:
        """Assign local patient ``numbers`` to a patient, taking them from their ``owners``.

        What was filed under them follows, and what was filed under the patient's former numbers
        leaves her. Returns how many reports have moved.
        """
        node, journal, numbers = self._node, self._own.journal, numbers[-NUMBERS_MAX:]
        values = {number_value_key(each) for each in numbers}
        if former := [e for e in tied_numbers(node, patient) if number_value_key(e) not in values]:
            self.mover.plan(Move(source=patient, numbers=tuple(former), kept=tuple(numbers)))
        for owner in (each for each in owners if each != patient):
            taken = [
                *numbers,
                *(
                    e
                    for one in self.mover.people_of(owner, numbers)
                    for e in patient_identifiers(one)
                ),
            ]
            if self._way_back(owner):
                left = [e for e in tied_numbers(node, owner) if e not in taken]
                set_numbers(node, owner, [*map(identifier_of, left)])
            if self._way_back(owner) or not self._was_referred(owner):
                move = Move(
                    source=owner, to=patient, numbers=tuple(taken), since_ms=self.since(patient)
                )
                self.mover.plan(move)
        set_numbers(node, patient, [*map(identifier_of, numbers)])
        denials = [f"not {each}" for each in numbers]
        put_rows(node.desk.disk, [*journal.no_longer_leads(denials, patient)])
        return await self.mover.finish()

    async def owners(self, patient: bytes, numbers: Sequence[str]) -> list[bytes]:
        """Find the other people who have one of these medical record numbers.

        Registrations that are linked to ``patient`` are ignored.
        """
        linked = linked_pseudonyms(self._node.state(), patient)
        return [each for each in await self._own.numbered(numbers) if each not in linked]

    async def must_not_be_mistyped(
        self, patient: bytes, numbers: Sequence[str], owners: Iterable[bytes]
    ) -> None:
        """Raise ``Conflict`` if an entered medical record number seems to be another patient's.

        It does if its messages fit the patient who has it, and contradict ``patient``.
        """
        details = await self._own.details(patient) or {}
        for owner in filter(self._way_back, owners):
            known, people = (
                await self._own.details(owner) or {},
                self.mover.people_of(owner, numbers),
            )
            if any(may_be_tied(each, known) and not may_be_tied(each, details) for each in people):
                raise Conflict(
                    say("PID-3: somebody with other details has this number"),
                    hint=say(
                        "check the number; if it is right, first take it from the other patient"
                    ),
                )

    def _was_referred(self, patient: bytes) -> bool:
        return bool(tied_numbers(self._node, patient)) and any(
            True for _ in REFERRAL_TABLE.scan(self._node.state(), patient)
        )

    def since(self, patient: bytes) -> int:
        """Return the time, in Unix ms, of the patient's oldest referral still accepting results."""
        node, takes = self._node, self._node.opener.lent_records.takes_answers
        sent = (
            node.find(name)
            for name, row in REFERRAL_TABLE.scan(node.state(), patient)
            if takes(row)
        )
        return min((each.envelope.hlc >> 16 for each in sent if each), default=0)

    async def meant(self, typed: str) -> list[str]:
        """Expand a medical record number that a user entered to ``system|value`` identifiers.

        Raises ``Invalid``.
        A value that a patient here has brings her other numbers along.
        The input is ``VALUE`` or ``SYSTEM|VALUE``.
        """
        system, _, value = (each.strip() for each in typed.rpartition("|"))
        if not is_number(value):
            raise Invalid.of("number", "not known here", hint="H77")
        systems = [*dict.fromkeys(source_system(e.name, e.numbers) for e in self._sources)]
        tried = [f"{each}|{value}" for each in ([system] if system else systems)]
        owners = [
            *await self._own.numbered(tried),
            *self._own.journal.referred(number_value_key(value)),
        ]
        known = []
        for owner in dict.fromkeys(owners):
            numbers = await self._numbers_of(owner)
            if any(
                e in tried or (not system and number_value_key(e) == number_value_key(value))
                for e in numbers
            ):
                known.append(tied_numbers(self._node, owner) if self._way_back(owner) else numbers)
        if any(set(each).isdisjoint(known[0]) for each in known):
            choices = dict.fromkeys(e for some in known for e in some if e.endswith(f"|{value}"))
            raise Invalid(say("several patients have this number"), hint=", ".join(choices))
        found = [*dict.fromkeys(each for some in known for each in some)]
        return found or (tried if len(tried) == 1 else [f"{ANY_SYSTEM}|{value}"])

    async def _numbers_of(self, patient: bytes) -> list[str]:
        details = await self._own.details(patient) or {}
        own = [] if self._way_back(patient) else patient_identifiers(details)
        return [*dict.fromkeys((*own, *tied_numbers(self._node, patient)))]

    async def likely(self, patient: bytes) -> dict[bytes, list[str]]:
        """Find the local patients who may be the same person as a referred one, with numbers."""
        node = self._node
        with reads_to("select"):
            raw = await node.people.known(patient)
            alike = await namesakes(node, raw, loosely=True) if raw else []
        numbered = (
            (each.patient, patient_identifiers(json_of(each.demographics)))
            for each in alike
            if not self._way_back(each.patient)
        )
        return dict([each for each in numbered if each[1]][:LIKELY_MAX])

    async def lacking(self, patient: bytes, referral: bytes) -> UntiedReferral:
        """Describe a referral whose patient has no local patient number, with likely matches."""
        numbers = await self.likely(patient)
        who, *rows = (await self._node.patients.who((patient, *numbers))).patients
        return UntiedReferral(
            referral=referral,
            patient=who,
            likely=tuple(
                NumberedPatient(patient=e, numbers=tuple(numbers[e.patient])) for e in rows
            ),
        )
