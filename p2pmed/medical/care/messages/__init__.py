"""Text messages to and from patients, through Gammu's SMS daemon; without it, a list to call.

``due_messages.py`` finds who is to be told what, and ``texts.py`` has the sentences, which name no
illness. ``spool.py`` is the daemon's folder, and ``rows.py`` what this device remembers of it.
``message_parser.py`` reads what comes in, ``danger_words.py`` ranks it, and ``resources.py`` is
what stands in the record. ``colleagues.py`` and ``call_notes.py`` tell the other computers.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

FUNCTION: Final = Function(
    name="messages",
    help="remind patients by text message or by phone call, and read their replies",
    service="p2pmed.medical.care.messages.service:Messages",
    attribute="messages",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=(
        "appointments",
        "drugs",
        "linking",
        "medicines",
        "monitoring",
        "search",
        "timelines",
        "vaccines",
        "visits",
    ),
    tasks=("keep",),
    woken_by=tuple(f"p2pmed.medical.care.messages.rows:{e}" for e in ("MODEM", "IN", "ERASED")),
    hooks=("lot_calls", "lot_implants", "lot_prescribed", "note_lot_call"),
    views=("p2pmed.medical.care.messages.resources:TEXTED",),
    erase="p2pmed.medical.care.messages.rows:erase",
    pages=("p2pmed.medical.care.messages.pages:add_messages",),
    local=("p2pmed.medical.care.messages.inbox", "p2pmed.medical.care.messages.rows"),
    menu=(
        Link("/messages", "Reminders"),
        Link("/p/{handle}/messages", "Reminders by text message", "living patient"),
    ),
    switch=Switch(),
)
