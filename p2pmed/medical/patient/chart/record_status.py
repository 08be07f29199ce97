"""The answer to whether a record still holds; ``statuses.py`` works it out.

It stands apart because the feed's events name it, and a first write must not load the whole chart.
"""

from __future__ import annotations

from typing import Final, Literal

from p2pmed.values import Redacted

CLINICAL_TABLES: Final = ("catalogue.", "medicine.list", "medicine.facts")
"""The types of the transactions that change how a chart reads illnesses and medicines."""


class Standing(Redacted):
    """A record's current status, worked out from all of the patient's records."""

    state: Literal["current", "ended", "assumed-over", "not-begun"]
    """``ended``: a record says so. ``assumed-over``: only time has passed, or it is in doubt."""
    day: str
    """A FHIR date: since when it has that state, or when it begins. Empty if nothing says."""
    is_sure: bool = True
    """False for what is suspected, contradicted, assumed or impossible, or has run out."""
    status: str = ""
    """The FHIR status that says so, where the stored one says that it goes on; else empty."""
