"""What the acts of qualifications answer."""

from __future__ import annotations

from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.desk import Device
from p2pmed.values import Moment, Value, field

__all__ = ["AllQualifications", "Issued", "KnownQualification", "StoppedWork", "Stops", "Withdrawn"]


class StoppedWork(Value, kw_only=True):
    """Somebody whose work a network's first qualification stops or marks."""

    person: bytes
    """The person's key, or that of a device which acts for nobody in person."""
    name: str
    """The person's or device's name."""
    place: str
    scopes: tuple[str, ...]
    """What the acts of late need."""


class Stops(Value):
    """Whose work would need a qualification from the first one on."""

    stops: tuple[StoppedWork, ...]


class Withdrawn(Value, kw_only=True):
    """A qualification that another county revoked or suspended, and that changed nothing here."""

    qualification: bytes
    person: bytes
    name: str | None
    """The person's name, if this device knows it."""
    place: str
    """Of whoever did it."""
    reason: str
    """The reason that was given."""
    until_ms: Moment | None = field(name="until")
    """Of a suspension."""


class Issued(Written, kw_only=True):
    """A qualification that was issued, and whose work that stops."""

    named: ClassVar[str] = "qualification"
    person: bytes
    stops: tuple[StoppedWork, ...]
    elsewhere: tuple[Withdrawn, ...] = ()


class KnownQualification(Value, kw_only=True):
    """One qualification, and whether it holds now."""

    qualification: bytes
    person: bytes
    name: str | None
    """The person's, where this device knows it."""
    role: str
    """The profession."""
    scopes: tuple[str, ...]
    """What it permits."""
    place: str
    """The place in which it is valid; empty if it names none."""
    since_ms: Moment = field(name="since")
    """When it begins."""
    until_ms: Moment = field(name="until")
    """When it ends."""
    standing: str
    """Whether it holds now, or why not.
    One of ``valid``, ``not yet valid``, ``expired``, ``suspended`` (for a time) and ``revoked``.
    """
    issuer: Device


class AllQualifications(Value):
    """Qualifications known here."""

    qualifications: tuple[KnownQualification, ...]
    elsewhere: tuple[Withdrawn, ...] = ()
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""
