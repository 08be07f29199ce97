"""Ask about a sender's merge of two patient numbers (A40, A47), and carry out the answer.

A referred patient's tie gets the former number, so that what was filed under it moves to her, and
later messages follow. Two of the facility's own registrations are linked instead.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from p2pmed.medical.exchange.hl7 import Part
from p2pmed.medical.exchange.intake.ties import Ties
from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.fhir.subject import patient_identifiers
from p2pmed.medical.patient.importing import (
    UnclearIdentity,
    identifier_of,
    keep_numbers,
    tied_numbers,
)
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.sentences import say
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext
    from p2pmed.medical.exchange.intake.registry import OwnPatients


class Merge(Redacted, kw_only=True):
    """A merge that a person has confirmed. It has no numbers if the message was no merge."""

    patient: bytes
    """The registration that goes on."""
    numbers: tuple[str, ...] = ()
    """The former numbers: those of MRG-1, and those that were merged into them before."""
    others: tuple[bytes, ...] = ()
    """The other registrations of the same person."""


class Merges:
    """The merges in one batch of messages. Changes are only staged: the caller flushes them."""

    def __init__(
        self,
        node: IntakeContext,
        own: OwnPatients,
        ties: Ties,
        takes_records: Callable[[bytes], bool],
    ) -> None:
        self._node, self._own, self._ties, self._takes_records = node, own, ties, takes_records
        self._way_back = node.opener.lent_records.way_back

    async def must_be_none(self, part: Part, fitting: Sequence[bytes]) -> None:
        """Raise ``UnclearIdentity`` if the former number and the present one are two people's."""
        same = {each for one in fitting for each in linked_pseudonyms(self._node.state(), one)}
        former = await self._former_owners(part)
        # If she has the former number too, this merge was carried out before.
        others = former if same.isdisjoint(former) else []
        if not others:
            return
        why = say("MRG-1: the sender has merged two patients, or changed a number")
        question = UnclearIdentity(why).about(encode_json(part.person()), [*fitting, *others])
        for each in others:
            question.filed += await self._filed_for(each)
        raise question

    async def confirmed(self, part: Part, fitting: Sequence[bytes], answer: bytes) -> Merge:
        """What follows from choosing the patient ``answer`` for a message."""
        former = await self._former_owners(part)
        if not (answer and part.former_numbers()):
            return Merge(patient=answer)
        offered = [*fitting, *former]
        if answer not in offered:  # a third patient: whoever has the present number stays apart
            offered = [answer, *former]
        # Either button says that they are one. Only a referred patient's entries reach a village.
        patient = next(filter(self._way_back, (answer, *offered)), offered[0])
        # Earlier merges have left their numbers with these registrations.
        kept = [number for each in offered for number in tied_numbers(self._node, each)]
        offered += filter(self._takes_records, await self._own.numbered(kept))
        return Merge(
            patient=patient,
            numbers=tuple(dict.fromkeys((*_former_numbers(part), *kept))),
            others=tuple(dict.fromkeys(each for each in offered if each != patient)),
        )

    async def carry_out(self, merge: Merge) -> None:
        """Give the patient her former numbers, and what was filed under them."""
        node, patient = self._node, merge.patient
        if not merge.numbers:
            return
        if self._way_back(patient):
            await self._tie(merge)
            return
        for other in merge.others:
            if other not in linked_pseudonyms(node.state(), patient):
                await node.linking.link(patient, other, reason="merged")
        keep_numbers(node, patient, {"identifier": [*map(identifier_of, merge.numbers)]})

    async def _tie(self, merge: Merge) -> None:
        # An emergency number has a made-up name and age, which would hold its reports back.
        for other in merge.others:
            for person in self._ties.mover.people_of(other, merge.numbers):
                self._own.confirm(person, merge.patient)
        numbers = dict.fromkeys((*merge.numbers, *tied_numbers(self._node, merge.patient)))
        await self._ties.change(merge.patient, [*numbers], merge.others)

    async def _former_owners(self, part: Part) -> list[bytes]:
        return [*filter(self._takes_records, await self._own.numbered(_former_numbers(part)))]

    async def _filed_for(self, patient: bytes) -> tuple[bytes, ...]:
        reports = await self._ties.mover.filed_since(patient, 0)
        return tuple(encode_json(each) for _, resources in reports for each in resources)


def _former_numbers(part: Part) -> list[str]:
    return patient_identifiers({"identifier": part.former_numbers()})
