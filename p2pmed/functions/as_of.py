"""``AsOf``: whose word an answer about another place is, and of which date."""

from __future__ import annotations

from typing import Final, Literal

from p2pmed.kinds.fields import DAY_MS
from p2pmed.values import Moment, Value, replace

__all__ = ["AbsentDevice", "AsOf", "NewsGap", "PlaceNews"]

OLD_MS: Final = DAY_MS
"""News from a place is old after so long."""


class PlaceNews(Value, kw_only=True):
    """When a health facility last synced its records to the county's server.

    Its least recently synced device counts.
    """

    place: str
    time: Moment
    """When the county last heard from it."""
    linked: bool = False
    """Whether the place was connected to the county when that answered."""


class NewsGap(Value, kw_only=True):
    """A period in which a facility's records may be missing: a device was lost or restored."""

    place: str
    since: Moment
    """The time of the device's last news, or of its backup."""
    until: Moment
    """The time of the device's revocation or restore."""


class AbsentDevice(Value, kw_only=True):
    """Another computer at this facility whose latest records may not have synced to this one."""

    name: str
    """The device's name."""
    since: Moment
    """The time of its last news; 0 if none has a trustworthy date."""
    old: bool = False
    """Whether that was over a day ago."""


class AsOf(Value, kw_only=True):
    """The source and date of an answer about a pack, paper, practitioner or patient."""

    source: Literal["own", "county", "none"] = "own"
    """This place's own rows, the county's signed answer, or nothing: it is not checked."""
    checked: bool = True
    """False if the source could not be consulted."""
    time: Moment | None = None
    """The oldest date: what happened after it may be missing. ``None`` where no other place is
    concerned, or nothing was checked; 0 where a device has sent no news of a trustworthy date."""
    place: str = ""
    """Whose news is that old; empty if it is the county's answer itself."""
    old: bool = False
    """Whether a place has been silent for over a day, a gap is still open, or the county did not
    answer this time."""
    recent: bool = True
    """Whether the county answered this time, and not at an earlier showing."""
    news: tuple[PlaceNews, ...] = ()
    gaps: tuple[NewsGap, ...] = ()
    """Left by lost or restored devices. A gap also sets ``time``. It goes when an answer ends it,
    the patient is asked about allergies and medicines again, or the thing moves on."""
    absent: tuple[AbsentDevice, ...] = ()
    """This place's computers that have been out of touch for over an hour, the longest first.
    They set the ``time`` of an answer from its own rows, and do not make it ``old``."""
    own_gap: bool = False
    """Whether it is ``old`` by a gap that this place's rows show. ``time`` may lie before it."""

    @property
    def is_current(self) -> bool:
        """Whether something may be called verified, clear, complete or due by it."""
        is_own_rows = self.source == "own" and not self.place
        return is_own_rows or (self.checked and not self.old)

    @property
    def is_set_by_gap(self) -> bool:
        """Whether one of ``gaps`` makes it ``old``, so that waiting may bring no news."""
        starts = {(each.place, each.since) for each in self.gaps}
        return self.own_gap or (self.old and (self.place, self.time) in starts)

    def with_other(self, other: AsOf) -> AsOf:
        """Merge two "data as of" timestamps, keeping the staler one and all missing periods.

        It is for an answer that rests on both.
        """
        both = sorted(
            (self, other), key=lambda e: (e.checked, e.is_current, e.time is None, e.time)
        )
        gaps = {(each.place, each.until): each for each in (*other.gaps, *self.gaps)}
        absent = self.absent or other.absent
        if not (gaps or absent):
            return both[0]
        # An unchecked answer has no date, and must not turn an open gap into a mere notice.
        old = both[0].old or (not both[0].checked and both[1].is_set_by_gap)
        merged = replace(both[0], gaps=(*gaps.values(),), absent=absent, old=old)
        # A gap makes an answer old at once, so the other's date may be the earlier one.
        if merged.own_gap and merged.time and both[1].time:
            return replace(merged, time=min(merged.time, both[1].time))
        return merged


AS_OF_OWN_VIEW: Final = AsOf()
NOT_CHECKED: Final = AsOf(source="none", checked=False, recent=False)
