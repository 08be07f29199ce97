"""The inbox: whatever another facility writes, changes or withdraws about one of our patients.

An item is derived from the patient's timeline, so it does not matter which key sealed a record or
how it entered the other facility's node. Only *Seen* is stored, as a Task in the patient's record.
``changes.py`` turns a timeline into items, ``gravity.py`` ranks them, ``resources.py`` reads and
writes the inbox's own FHIR, and ``views.py`` finds the patients who have something unseen.
``unshown.py`` adds this clinic's own results that a visit's form did not show.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.inbox.answers import Headline, InboxItem, InboxUrgency
    from p2pmed.medical.care.inbox.formatters import item
    from p2pmed.medical.care.inbox.gravity import ranked
    from p2pmed.medical.care.inbox.ordered_results import is_pending, keys_of_test
    from p2pmed.medical.care.inbox.resources import (
        ANSWER,
        as_colleagues,
        paper_answer,
        reported_first,
        seen_record,
    )
    from p2pmed.medical.care.inbox.service import Unseen
    from p2pmed.medical.care.inbox.unshown import is_result
    from p2pmed.medical.care.inbox.views import INBOX
    from p2pmed.medical.fhir.display.findings import TASKS

__all__ = [
    "ANSWER",
    "FUNCTION",
    "INBOX",
    "TASKS",
    "Headline",
    "InboxItem",
    "InboxUrgency",
    "Unseen",
    "as_colleagues",
    "is_pending",
    "is_result",
    "item",
    "keys_of_test",
    "paper_answer",
    "ranked",
    "reported_first",
    "seen_record",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="visits",
    help="record visits, and see who is waiting, is overdue or has a new result",
    service="p2pmed.medical.care.inbox.service:Inbox",
    attribute="inbox",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("codes", "erasure", "medicines", "timelines"),
    views=(
        "p2pmed.medical.care.inbox.views:INBOX",
        "p2pmed.medical.care.inbox.views:NOTICES",
        "p2pmed.medical.care.inbox.views:CHANGES",
    ),
    pages=("p2pmed.medical.care.inbox.pages:add_inbox",),
)
