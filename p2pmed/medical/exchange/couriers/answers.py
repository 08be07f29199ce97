"""What ``node.service("couriers")`` answers."""

from __future__ import annotations

from p2pmed.values import Value

__all__ = ["OnTheRoad", "PackedParcel", "Road", "Roads", "TakenParcel", "TakenParcels"]


class PackedParcel(Value, kw_only=True):
    """A parcel that is ready to be carried."""

    file: str
    number: str
    """The parcel's number."""
    to: str
    """The place that it is for."""
    entries: int
    """How many transactions it holds."""
    size: int
    """In bytes."""
    left_behind: int
    """Attachments that the place has not confirmed, and for which there was no room."""


class TakenParcel(Value, kw_only=True):
    """What came of one parcel."""

    number: str
    """The parcel's number."""
    sender: str
    """Its place."""
    whole: bool
    """Whether it was complete."""
    entries_new: int
    """How many of its transactions were new here."""
    lacking: int
    """Entries that it should have brought, and that are not here."""
    details: tuple[str, ...]
    """As ``bundle import`` says them."""
    no_room: int = 0
    """Attachments in it for which this disk had no room."""
    needs_answer: bool = False
    """Whether it is incomplete though undamaged: only a parcel back brings the rest."""


class TakenParcels(Value, kw_only=True):
    """What came of a file, or of the parcels in a folder."""

    parcels: tuple[TakenParcel, ...]
    left: tuple[str, ...]
    """Why each other parcel was not taken."""
    whole: bool
    """Whether everything was complete and taken in."""


class OnTheRoad(Value, kw_only=True):
    """A parcel from here whose arrival nobody has confirmed."""

    number: str
    """The parcel's number."""
    made_ms: int
    """When it was packed."""
    entries: int
    """How many transactions it holds."""


class Road(Value, kw_only=True):
    """What is under way between here and one place."""

    place: str
    out: tuple[OnTheRoad, ...]
    heard_ms: int | None
    """When a parcel from there was taken in last."""
    lacking: int
    """Entries that were sent from there, and are not here."""
    awaits_answer: bool
    """Whether that place waits for a parcel from here."""
    no_room_here: int = 0
    """Attachments from there for which this disk had no room, and that are still missing."""
    no_room_there: int = 0
    """The same of those from here, as its last parcel said."""
    untold: int = 0
    """Of a place in another county: patients who were referred there, and whose erasure or ended
    access no parcel has taken along."""


class Roads(Value):
    """Every place with which parcels were exchanged."""

    places: tuple[Road, ...]
