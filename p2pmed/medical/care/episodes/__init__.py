"""Things end: an illness is cured, a medicine is stopped or changed, a pregnancy ends.

Each end is a record of its own, which the chart reads. So any clinic can end what another one
wrote, and withdrawing that record undoes the end; one that cancels a prescription stands under that
one's name, and stays. ``resources.py`` makes the records.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.episodes.resources import stopped

__all__ = ["FUNCTION", "stopped"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="episodes",
    help="end an illness, a medicine or a pregnancy",
    service="p2pmed.medical.care.episodes.service:Episodes",
    attribute="episodes",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("charts", "closing", "linking", "medicines", "prescriptions", "visits"),
    pages=("p2pmed.medical.care.episodes.pages:add_episodes",),
)
