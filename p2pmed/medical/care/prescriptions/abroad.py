"""A prescription that was written in another village's mesh: the county's lookups, and a hold.

That mesh's ledger decides who holds it, and the county reads its blocks.
Implements ``spec/prescriptions.md``, clause 18.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.ledger.state import Layer, Verdict
from p2pmed.medical.care.prescriptions.prescription_lookup import (
    VERDICT,
    FoundPrescription,
    thing_of,
)
from p2pmed.medical.care.prescriptions.rows import ENDED, GIVEN, HELD, VOIDED, prescription_facts
from p2pmed.mesh.qualifications import is_registered, qualifications
from p2pmed.mesh.questions import QuestionState
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.context import Records

POLL_S: Final = 0.2


def look_up_prescription(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """A prescription by its id and signer: all that was done with it, and its prescriber."""
    prescription, signer = arguments
    facts, issue = prescription_facts(lookup.state, prescription), lookup.entry(prescription)
    place = lookup.place_of(signer)
    is_registered(lookup.general)
    qualifications(lookup.general, (issue and issue.envelope.actor) or signer)
    lookup.concerns(place)
    if facts.held:
        lookup.concerns(facts.held.place)
    if issue is not None:
        lookup.about(issue.envelope.subject)
        lookup.only_if_named(place, issue.envelope.subject)
        lookup.result(VERDICT, lookup.verdict(issue).code.encode())
    if facts.row is not None:
        lookup.concerns(facts.row.terms.pharmacy)
        # Only its key tells which of them is its own.
        for key, row in VOIDED.scan(lookup.unrecorded):
            if row.place == place and facts.row.terms.written <= row.day <= facts.row.terms.until:
                VOIDED.get(lookup.state, key)


def look_up_hold(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """A prescription and a hold on it: the verdict of the ledger that decides, once it has one."""
    issue, hold = map(lookup.entry, arguments)
    if issue is None or hold is None:
        return
    view = Layer(state := lookup.unrecorded)
    HELD.delete(view, issue.id)
    for table in (GIVEN, ENDED):
        for key, _ in table.scan(state, issue.id):
            table.delete(view, issue.id, key)
    if verdict := lookup.verdict_in(issue, hold, view):
        lookup.result(VERDICT, verdict.code.encode())


async def verdict_abroad(node: Records, found: FoundPrescription, hold: Entry) -> Verdict:
    """Wait until the ledger that decides has ordered ``hold``.

    Raises ``TimeoutError`` at once if the county has just said that it has no line to that place.
    """
    requesting, prescription = node.desk.asking, thing_of(node.desk, found)
    thing = replace(prescription, topic="hold", arguments=(found.id, hold.id))
    while True:
        await requesting.ask(thing, force=True)
        if code := requesting.result(thing, VERDICT):
            await requesting.ask(prescription, force=True)
            return Verdict(code=code.decode())
        dated, place = requesting.as_of(prescription), node.desk.describe(found.by).place
        if dated.recent and any(each.place == place and not each.linked for each in dated.news):
            raise TimeoutError
        await asyncio.sleep(POLL_S)
