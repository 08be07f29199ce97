"""What the acts about summaries answer."""

from __future__ import annotations

from collections.abc import Mapping

from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.desk import Device
from p2pmed.functions.notes import NotedAnswer
from p2pmed.values import Redacted

__all__ = ["CodeSaid", "HeadingSaid", "SummarySaid"]


class HeadingSaid(Redacted, kw_only=True):
    """One heading of a summary."""

    title: str
    code: str
    """LOINC's."""
    lines: tuple[str, ...]
    """What stands under it."""
    left_out: int
    """So many older ones are in the records only."""


class SummarySaid(NotedAnswer, Redacted, kw_only=True):
    """A patient's summary."""

    patient: bytes
    person: Mapping[str, str]
    """``name``, ``birth_date``, ``gender`` and ``died``."""
    made_ms: int
    """When it was made."""
    maker: str
    """The device that made it, with its place."""
    document: str
    """The International Patient Summary, as FHIR in JSON."""
    faults: tuple[str, ...]
    """What keeps it from being one."""
    headings: tuple[HeadingSaid, ...]
    closed: int
    """So many records are closed to this device, and not in it."""
    code: str
    """The text of a QR code, signed."""
    without_closed: bool = False
    """Restricted entries were left out, if there are any."""
    withheld: tuple[str, ...] = ()
    """The current medicines and allergies among those."""
    is_practice: bool = False
    """It was made in a practice network, where nobody is real."""


class CodeSaid(Redacted, kw_only=True):
    """What a printed code says."""

    as_of: str
    """The day on which it was made."""
    name: str
    """The patient's name."""
    birth_date: str
    gender: str
    allergies: tuple[str, ...]
    medications: tuple[str, ...]
    """The medicines that it names."""
    problems: tuple[str, ...]
    """The illnesses that it names."""
    immunizations: tuple[str, ...]
    """The vaccinations that it names."""
    left_out: int
    """How many entries did not fit into the code."""
    document: str
    """The summary's digest."""
    network: bytes
    signer: Device
    trusted: bool
    """Whether its signer is a member of this network."""
    record_incomplete: bool = False
    """The county has not answered this village, and may know more."""
    checked_as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""
