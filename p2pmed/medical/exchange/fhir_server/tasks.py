"""A client's change of a referral's Task: it accepts the referral, or answers it.

Implements ``spec/fhir-rest.md``, clause 30.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.functions.receipts import Receipt
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.exchange.resources import (
    ANSWERED,
    ENDS,
    ResourceIndexRow,
    answer_task,
    note_progress,
)
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.medical.record.access.clinic import clinic_of

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

UNDER_WAY: Final = ("received", "accepted", "ready", "in-progress")
"""The statuses of an open Task. ``received`` decides nothing, and accepts nothing in the ledger."""


def check_task(node: Node, row: ResourceIndexRow, raw: bytes) -> None:
    """Raise ``RestError`` unless this facility may change a Task as ``raw`` says."""
    referral = node.referrals._by_id(row.record) if row.type == "Task" else None
    if referral is None or not clinic_of(node.desk).has_place(referral.row.to):
        raise RestError(403, f"{row.type}: only the receiver of a referral changes its Task")
    if parse_json(raw, "Task").get("status") not in (*UNDER_WAY, "on-hold", "requested", *ENDS):
        raise RestError(
            422, "Task.status: not known for a referral", hint="accepted, completed or rejected"
        )
    node.desk.require("refer.accept")


async def change_task(
    node: Node, row: ResourceIndexRow, before: bytes, raw: bytes
) -> list[Receipt]:
    """Write what the Task ``raw`` says more than the one ``before``. Raises ``RestError``."""
    referral = node.referrals._by_id(row.record)
    assert referral is not None  # ``check_task`` has looked
    old, new = parse_json(before, "Task"), parse_json(raw, "Task")
    status, receipts = new["status"], []
    is_reopened = status not in (old["status"], *ENDS)
    if is_reopened and (referral.row.closed or status == "requested"):
        raise RestError(409, f"Task.status: it is {old['status']}", hint="read it again")
    is_open = not (referral.row.accepted or referral.row.closed)
    if status in (*UNDER_WAY[1:], "completed") and is_open:
        receipts.append(await node.referrals.accept(referral.id))
    for number in json_objects([each.get("identifier") for each in json_objects([new.get("for")])]):
        if status in (*UNDER_WAY, "completed") and node.opener.lent_records.way_back(
            referral.patient
        ):
            await node.intake.tie_accepted(referral.patient, number)
    is_plain = status in UNDER_WAY and old["status"] in ("requested", *UNDER_WAY)
    has_words = any(new.get(name) != old.get(name) for name in ANSWERED)
    if has_words or not (is_plain or status == old["status"]):
        answer = answer_task(referral, new, local_time(node.desk.now_ms()))
        receipts.append(await node.referrals.return_result(referral.id, answer))
    if status in UNDER_WAY and status != old["status"]:
        note_progress(node, referral, status)
        await node.desk.flush()
    return receipts
