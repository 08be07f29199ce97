"""Open referrals and consultations that repeat an entry: closing it takes nothing out of them."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError, Denied, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.patient.closing.answers import Remedy, StillRead
from p2pmed.medical.patient.closing.copies import Source
from p2pmed.values import Moment

if TYPE_CHECKING:
    from p2pmed.medical.patient.closing.context import ClosingContext

REFERRAL: Final = "referral"
CONSULTATION: Final = "consultation"


async def letters_with(
    node: ClosingContext, patient: bytes, source: Source, records: set[bytes]
) -> list[StillRead]:
    """The cases that this device reads, and that have the words of ``source`` or a record."""
    with reads_to("select"):
        return [
            StillRead(
                record=case,
                kind=kind,
                written=Moment(entry.envelope.hlc >> 16),
                place=place,
                remedy=Remedy.END,
            )
            for name in dict.fromkeys((patient, *node.linking.person(patient)))
            async for kind, case, place, text, along in _cases(node, name)
            if not records.isdisjoint(along) or source.is_named_in(text)
            if (entry := node.find(case))
        ]


async def _cases(
    node: ClosingContext, patient: bytes
) -> AsyncIterator[tuple[str, bytes, str, str, Iterable[bytes]]]:
    """Of each: its kind, id, place and words, and the records that came along."""
    for sent in node.referrals.all(patient=patient):
        if not sent.row.closed:
            with suppress(Denied, NotFound, DecodeError):
                letter = await node.referrals._letter(sent.id)
                text = f"{letter.reason}; {letter.text}"
                yield REFERRAL, sent.id, sent.row.to, text, letter.records
    for requested in node.consultations.all(patient=patient):
        if not requested.row.closed and (entry := node.find(requested.id)):
            with suppress(Denied, NotFound, DecodeError):
                question = await node.consultations.question(requested.id)
                yield (
                    CONSULTATION,
                    requested.id,
                    requested.row.place,
                    question.words,
                    entry.envelope.refs,
                )
