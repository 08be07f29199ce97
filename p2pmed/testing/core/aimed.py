"""Faults that are no accidents: schedules aimed at the bounds of a protocol.

What a protocol forbids by its finest rules goes wrong in few schedules, and dice alone meet
them once in millions of runs. Each plot here plays the known hard schedule with dice for all
that it leaves open; it knows of no defect, and of a correct engine it asks nothing new.

Rules:

* A plot watches from outside (``status``, what was said) and strikes at the instant that hurts.
* One plot at a time (``CoreMischief.plotting``); the end of the storm ends it.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from types import MappingProxyType
from typing import TYPE_CHECKING, Final

from p2pmed.testing.core.figure_8 import figure_8
from p2pmed.testing.core.plots_bft import laggard_amnesia, leader_amnesia, lonely_amnesia
from p2pmed.testing.core.plots_raft import (
    late_words,
    newcomer_leads,
    torn_leaders,
    untold,
)

if TYPE_CHECKING:
    from p2pmed.testing.core.faults import CoreMischief

AIMED: Final = MappingProxyType[str, Callable[["CoreMischief", Random], bool]](
    {
        "torn leaders": torn_leaders,
        "figure 8": figure_8,
        "newcomer leads": newcomer_leads,
        "late words": late_words,
        "untold decision": untold,
        "lonely amnesia": lonely_amnesia,
        "amnesia of the next leader": leader_amnesia,
        "amnesia beside a laggard": laggard_amnesia,
    }
)
"""By the name that reports use."""
