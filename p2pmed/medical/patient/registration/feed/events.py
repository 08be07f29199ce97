"""The events of ``node.patients.changes``."""

from __future__ import annotations

from typing import TypeAlias

from p2pmed.functions.desk import Clinical, OwnRecord
from p2pmed.medical.patient.chart import PatientChart, Standing
from p2pmed.medical.patient.timelines import TimelineItem
from p2pmed.medical.record.typed.facts import Fact
from p2pmed.values import Redacted


class CurrentRecord(TimelineItem, kw_only=True, dict=True):
    """A record of the feed: a timeline's item, and what the other records say of it."""

    standing: Standing
    """Whether it holds today."""
    visit: bytes
    """The id that saving its visit gave, also after corrections; empty if it belongs to none."""

    @property
    def typed(self) -> Clinical | Fact | OwnRecord | None:
        """As a timeline's item has it; of an application's type, a value of the class asked for."""
        asked: OwnRecord | None = vars(self).get("_typed")
        return super().typed if asked is None else asked


def with_typed(record: CurrentRecord, typed: object) -> CurrentRecord:
    """Give a record the value that its ``typed`` returns. That is no field, so JSON has it once."""
    vars(record)["_typed"] = typed
    return record


class PatientChanged(Redacted, kw_only=True):
    """A patient's current records, which replace all that the feed gave for her before."""

    patient: bytes
    """The pseudonym."""
    records: tuple[CurrentRecord, ...]
    """Those of the wanted types that this device may read, without the corrected, withdrawn and
    refused ones. Empty once she is erased, or this device's access has ended."""
    person: tuple[bytes, ...]
    """The pseudonyms of all registrations that are linked as one person, in ascending order."""
    is_erased: bool
    """Whether her whole record was erased; delete whatever else you keep of her."""
    is_partial: bool
    """Whether she may have entries here that this device cannot read, of whichever type."""
    cursor: bytes
    """Pass it to ``changes`` to go on after this event."""
    chart: PatientChart | None = None
    """Her chart today, if ``changes`` was asked for it and anything of hers is open here."""


class CaughtUp(Redacted, kw_only=True):
    """The feed has given every change that this device knows of."""

    cursor: bytes
    """Pass it to ``changes`` to go on after this event."""


class StartOver(Redacted, kw_only=True):
    """The feed cannot go on from its cursor: empty your table, and all patients come again."""

    cursor: bytes
    """Pass it to ``changes`` to go on after this event."""


FeedEvent: TypeAlias = PatientChanged | CaughtUp | StartOver
