"""What this folder's service may use of its node. Written by ``make reference``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from p2pmed.medical.context import Records

if TYPE_CHECKING:
    from p2pmed.medical.patient.search.service import Search
    from p2pmed.medical.patient.timelines.service import Timelines


class ConsentContext(Records, Protocol):
    """``Records``, with the service ``consent`` and what its ``needs`` name."""

    search: Search
    timelines: Timelines
