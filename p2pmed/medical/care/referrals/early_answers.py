"""Fetch a referral's answer ahead of the hospital's log, at a village that gets whole logs.

The first referral brings such a village all that the hospital ever wrote, and the answer stands at
the end of that. Meanwhile the village asks its county for the patient, as it does for a visitor.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import P2pmedError
from p2pmed.medical.record.access.visitor_records import patient_thing
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

BACKLOG_MIN: Final = 256
"""Entries that are still to come; fewer take under half a minute at 40 kbit/s."""
REQUEST_S: Final = 20.0
REQUESTED_MAX: Final = 16
"""Of the open referrals, those that end last."""


async def keep_answers_ahead(desk: NodeDesk) -> None:
    """Background task: while logs lag, ask about the patients whom this place has referred."""
    while True:
        await asyncio.sleep(REQUEST_S)
        if desk.scope.held and not desk.syncs_by_need and desk.entries_to_come >= BACKLOG_MIN:
            with suppress(P2pmedError):  # a damaged row, say: the next round asks again
                await request_answers(desk)


async def request_answers(desk: NodeDesk) -> None:
    """Ask the county for the record of each patient with an open referral from here."""
    own, now = desk.scope.own_place, desk.now_ms()
    rows = ((row, key[:16]) for key, row in REFERRAL_TABLE.scan(desk.state()) if row.place == own)
    sent = [(row, patient) for row, patient in rows if not row.has_ended(now)]
    for row, patient in sorted(sent, key=lambda each: -each[0].until)[:REQUESTED_MAX]:
        await desk.asking.ask(replace(patient_thing(desk, patient), kept_at=row.to), force=True)
