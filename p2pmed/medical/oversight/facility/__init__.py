"""Several laptops as one clinic: a newcomer names its clinic, and the clinic admits it.

``rules.py`` has the transactions, ``applicants.py`` says who waits and for what, ``newcomer.py`` is
the newcomer's half, ``shared_secrets.py`` gives colleagues what only one laptop could read, and
``service.py`` is ``node.facility``. ``one_time_admissions.py`` lets a clinic agree beforehand.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import Function

FUNCTION: Final = Function(
    name="facility",
    help="admit and remove the computers of one clinic",
    service="p2pmed.medical.oversight.facility.service:Facilities",
    attribute="facility",
    context="records",
    needs=("codes", "medicines", "mesh", "scheme", "search", "timelines"),
    kinds=("p2pmed.medical.oversight.facility.rules",),
    local=(
        "p2pmed.medical.oversight.facility.one_time_admissions",
        "p2pmed.medical.oversight.facility.points",
        "p2pmed.medical.oversight.facility.shared_secrets",
        "p2pmed.medical.oversight.facility.staff",
        "p2pmed.medical.oversight.facility.staff_applicants",
    ),
    hooks=(
        "p2pmed.medical.oversight.facility.arrivals:awaited",
        "p2pmed.medical.oversight.facility.arrivals:awaited_now",
    ),
    tasks=("keep", "keep_due"),
    hears=("heard",),
)
