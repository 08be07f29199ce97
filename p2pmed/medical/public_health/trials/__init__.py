"""Clinical trials: everything is committed at once, and revealed when promised or by escrow.

``packets.py`` has commitments, the escrow key and the revealed file, ``rules.py`` the transactions,
and ``tally.py`` what follows from them in public. ``in_records.py`` finds a patient's entries, and
``site.py`` writes them. ``outline.py`` finds safety reports; ``service.py`` is ``node.trials``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import GOODS_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

FUNCTION: Final = Function(
    name="trials",
    help="clinical trials in which no result can be dropped or changed",
    service="p2pmed.medical.public_health.trials.service:Trials",
    attribute="trials",
    places=GOODS_DEVICE_ROLES,
    context="records",
    needs=("charts", "forms", "reactions", "visits"),
    kinds=("p2pmed.medical.public_health.trials.rules",),
    timeline="p2pmed.medical.public_health.trials.in_records:TIMELINE",
    pages=("p2pmed.medical.public_health.trials.pages:add_trials",),
    menu=(Link("/trials", "Trials", "office"), Link("/p/{handle}/trial", "Trials", "patient")),
    switch=Switch(used="trial"),
)
