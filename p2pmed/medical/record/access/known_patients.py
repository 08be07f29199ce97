"""Tells a patient without records from an id of which nothing is known here."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.errors import NotFound
from p2pmed.medical.record.patients import patient_row

if TYPE_CHECKING:
    from p2pmed.functions.ports import Ledger


def must_be_known(node: Ledger, patient: bytes) -> None:
    """Raise ``NotFound`` unless the registration is here, or an entry that came ahead of it."""
    if patient_row(node.state(), patient) is None and not any(node.desk.about(patient)):
        raise NotFound("no such patient is known here", code="unknown-patient")
