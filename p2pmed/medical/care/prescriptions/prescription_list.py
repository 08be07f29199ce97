"""List prescriptions: for one patient, ask the county first, and say what the list may lack."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from p2pmed.medical.care.prescriptions.answers import Waiting
from p2pmed.medical.record.access import visitor_records
from p2pmed.medical.record.access.medicine_list import (
    is_list_awaited,
    is_list_closed,
    request_medicine_list,
)
from p2pmed.medical.record.access.medicine_names import with_card
from p2pmed.request import running_call
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.record.access.patient_keys import UnlockedKeys


async def list_prescriptions(
    node: Records, read: Callable[..., Waiting], patient: bytes | None, card: UnlockedKeys | None
) -> Waiting:
    """What ``read`` finds once the county has been asked, and its reading is audited."""
    is_closed = False
    if patient is not None:
        with with_card(node, card):
            await visitor_records.refresh(node, patient)
            await request_medicine_list(node, patient)
            is_closed = is_list_closed(node, patient)
            # The answer is dated after the card has left, so without the names that it gives.
            is_behind = card and visitor_records.awaits_news(node, patient)
            if (is_behind or is_list_awaited(node, patient)) and (call := running_call()):
                call.notes["record_incomplete"] = True
    found = read(patient=patient, card=card)
    await node.reader.settled()
    return replace(found, has_closed_medicines=is_closed)
