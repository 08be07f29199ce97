"""Matches an incoming HL7 v2 message to a patient by medical record number.

Rule: a number leads to the referred patient who is tied to it, else to the facility's own
registration. No likeness is searched here. A message only waits if it has the very name of a
referred patient who lacks its number; ``strays.py`` finds what was filed under a similar one.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from p2pmed.errors import Denied, InvalidTransaction, NotFound
from p2pmed.functions.local import put_rows
from p2pmed.medical.exchange.hl7 import Part
from p2pmed.medical.exchange.intake.merges import Merges
from p2pmed.medical.exchange.intake.ties import Ties
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.fhir.same_person import agreement
from p2pmed.medical.fhir.subject import patient_identifiers
from p2pmed.medical.patient.importing import (
    UnclearIdentity,
    keep_numbers,
    may_be_tied,
    number_value_key,
    tied_numbers,
    tied_to,
)
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext
    from p2pmed.medical.exchange.intake.registry import OwnPatients

Members = Mapping[str, Any]


class Router:
    """Matches the HL7 v2 messages from one sending system to patients."""

    def __init__(
        self, node: IntakeContext, own: OwnPatients, ties: Ties, *, may_register: bool
    ) -> None:
        self._node, self._own, self._ties, self._may_register = node, own, ties, may_register
        self._journal, self._way_back = own.journal, node.opener.lent_records.way_back
        self._merges = Merges(node, own, ties, self._takes_records)

    async def patient(self, part: Part, place: str, settled: Mapping[bytes, bytes]) -> bytes:
        """Match an HL7 v2 message to a patient; raise ``UnclearIdentity`` if a user must decide.

        ``settled`` has people's answers by FHIR Patient; ``place`` remembers one for this message.
        """
        person = part.person()
        raw, numbers, named = (
            encode_json(person),
            patient_identifiers(person),
            self._named(part, person),
        )
        is_lasting = numbers and not part.former_numbers()  # then the tie holds, which may change
        if not is_lasting and (answered := self._journal.referred(place)):
            return answered[0]
        owners = [*named, *filter(self._takes_records, await self._own.numbered(numbers))]
        owners = [*dict.fromkeys((*owners, *self._tied_by_value(numbers)))]
        fitting = await self._fitting(person, owners, named)
        if (answer := settled.get(raw)) is not None:
            merge = await self._merges.confirmed(part, fitting, answer)
            patient = await self._answered(part, place, merge.patient, owners, fitting)
            await self._merges.carry_out(merge)
            return patient
        try:
            return await self._routed(part, named, owners, fitting)
        except UnclearIdentity as question:
            raise question.against(each for each in owners if each not in fitting) from None

    async def _routed(
        self, part: Part, named: Sequence[bytes], owners: Sequence[bytes], fitting: Sequence[bytes]
    ) -> bytes:
        person = part.person()
        raw, numbers = encode_json(person), patient_identifiers(person)
        if not (numbers or fitting):
            raise _match_question(raw, say("PID-3: it has no patient's number"), named)
        await self._merges.must_be_none(part, fitting)
        referred = [each for each in fitting if self._way_back(each)]
        if len(referred) > 1 and not {*referred} <= {
            *linked_pseudonyms(self._node.state(), referred[0])
        }:
            why = say("PID-3: several referred patients have this number")
            raise UnclearIdentity(why).about(raw, referred)
        if offered := [] if named else await self._offered(person, fitting):
            why = say("it may be a patient who was referred here")
            raise UnclearIdentity(why).about(raw, dict.fromkeys((*offered, *fitting)))
        if referred:
            if self._missing_numbers(referred[0], person):
                await self._tie(referred[0], person, fitting)
            return referred[0]
        unlike = [each for each in owners if each not in fitting]
        ruled_out = self._own.ruled_out(numbers) if unlike else ()
        if fitting and not any(self._way_back(e) and e not in ruled_out for e in unlike):
            return fitting[0]
        if owners:
            raise _match_question(raw, await self._why_unfitting(person, owners), owners)
        if not self._may_register or "name" not in person:
            raise _match_question(raw, say("PID-3: nobody here has this number"), [])
        return await self._own.register(person, part.stamp)

    async def _why_unfitting(self, person: Members, owners: Sequence[bytes]) -> str:
        """Explain why a message does not fit the patients who have its number."""
        known = [await self._own.details(each) or {} for each in owners]
        if "name" not in person and all(agreement(person, each) == "same" for each in known):
            return say("PID-5: no name, and the number is tied in another system")
        return say("PID-3: somebody with other details has this number")

    def _named(self, part: Part, person: Members) -> list[bytes]:
        """Referred patients whom the message names by their Task's Patient id, or the Task's id."""
        values = [each["value"] for each in person.get("identifier", ())]
        found = [bytes.fromhex(each) for each in values if re.fullmatch("[0-9a-f]{32}", each)]
        orders = (each.get(2) for each in part.segments if each.name in ("ORC", "OBR"))
        sent = (
            self._node.find(bytes.fromhex(e)) for e in orders if re.fullmatch("[0-9a-f]{64}", e)
        )
        found += (e.envelope.subject for e in sent if e and e.kind == "referral.send")
        return [each for each in dict.fromkeys(found) if self._way_back(each)]

    def _tied_by_value(self, numbers: Sequence[str]) -> list[bytes]:
        """Find referred patients by a number's value alone: a tie may name another system."""
        found = (
            each for number in numbers for each in self._journal.referred(number_value_key(number))
        )
        ruled_out = self._own.ruled_out(numbers)
        return [each for each in found if each not in ruled_out and self._way_back(each)]

    def _takes_records(self, patient: bytes) -> bool:
        """Whether records can be filed for a patient; a referral's permission may lapse."""
        node = self._node
        if self._way_back(patient) or not any(
            True for _ in REFERRAL_TABLE.scan(node.state(), patient)
        ):
            return True
        try:
            node.opener.ring(patient).current(Category.GENERAL)
        except Denied, NotFound:
            return False
        return True

    async def _fitting(
        self, person: Members, owners: Sequence[bytes], named: Sequence[bytes]
    ) -> list[bytes]:
        """The owners of a number whose details do not contradict the message's."""
        numbers, confirmed = patient_identifiers(person), self._own.confirmed(person)
        known = {each: await self._own.details(each) for each in owners}
        tied = [*named, *tied_to(self._node, self._journal, numbers)]
        same = [e for e in owners if e in confirmed or agreement(person, known[e] or {}) == "same"]

        def fits(patient: bytes) -> bool:
            details = known[patient] or {}
            if patient in tied:
                return patient in same or may_be_tied(person, details)
            if patient in self._own.owners(numbers):
                return patient in same
            is_named = "name" in person and agreement({"name": person["name"]}, details) == "same"
            return patient in confirmed or (
                bool(details) and is_named and may_be_tied(person, details)
            )

        return [*filter(fits, owners)]

    async def _offered(self, person: Members, fitting: Sequence[bytes]) -> list[bytes]:
        """The referred patients who may be lacking this number; the surest, if there are any."""
        numbers = patient_identifiers(person)
        systems, ruled_out = (
            {each.partition("|")[0] for each in numbers},
            self._own.ruled_out(numbers),
        )
        found = {}
        for patient, is_exact in await self._own.memory.referred.named(encode_json(_who(person))):
            if patient not in ruled_out and patient not in fitting:
                tied = {each.partition("|")[0] for each in tied_numbers(self._node, patient)}
                if tied.isdisjoint(systems) or (is_exact and not fitting):
                    found[patient] = is_exact
        exact = [each for each in found if found[each]]
        return exact if any(map(self._way_back, fitting)) else exact or [*found]

    async def _answered(
        self,
        part: Part,
        place: str,
        answer: bytes,
        owners: Sequence[bytes],
        fitting: Sequence[bytes],
    ) -> bytes:
        """Remember a user's choice of patient, for this message and later ones by number."""
        person, journal = part.person(), self._journal
        numbers = patient_identifiers(person)
        others = [*await self._offered(person, fitting), *filter(self._way_back, owners)]
        patient = answer or next((each for each in fitting if not self._way_back(each)), b"")
        if not patient and "name" not in person:
            hint = "register the patient, then choose"
            raise InvalidTransaction.of("name", "missing", hint=hint)
        patient = patient or await self._own.register(person, part.stamp, place)
        self._own.rule_out(numbers, (each for each in others if each != patient))
        put_rows(self._node.desk.disk, journal.added(journal.leads([place], patient)).items())
        if numbers:
            self._own.confirm(person, patient)
            if self._way_back(patient):
                await self._tie(patient, person, fitting)
            else:
                keep_numbers(self._node, patient, person)
        return patient

    def _missing_numbers(self, patient: bytes, person: Members) -> list[str]:
        """The numbers of a message that its patient's tie does not have."""
        tied = tied_numbers(self._node, patient)
        return [
            e
            for e in patient_identifiers(person)
            if e not in tied and not e.endswith(patient.hex())
        ]

    async def _tie(self, patient: bytes, person: Members, fitting: Sequence[bytes]) -> None:
        numbers = [*tied_numbers(self._node, patient), *self._missing_numbers(patient, person)]
        linked = linked_pseudonyms(self._node.state(), patient)
        await self._ties.change(patient, numbers, [each for each in fitting if each not in linked])


def _match_question(raw: bytes, why: str, known: Sequence[bytes]) -> UnclearIdentity:
    """Build the question about a FHIR Patient who may be one of the ``known``, or anybody."""
    question = UnclearIdentity(why).about(raw, known)
    question.is_open = True
    return question


def _who(person: Members) -> dict[str, Any]:
    return {e: person[e] for e in ("resourceType", "name", "birthDate", "gender") if e in person}
