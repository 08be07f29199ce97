"""Age as an interval: a year or a month of birth means every day in it."""

from __future__ import annotations

from datetime import date
from typing import Final

from p2pmed.medical.patient.chart.sources import fhir_date_range
from p2pmed.values import Redacted

LIFE_MONTHS: Final = 150 * 12


class Age(Redacted, kw_only=True):
    """In whole months, both ends included. An unknown age is every age."""

    youngest: int = 0
    oldest: int = LIFE_MONTHS

    @classmethod
    def of(cls, months: Age | int | None) -> Age:
        """From exactly so many months, or from ``None`` for an unknown age."""
        if isinstance(months, int):
            return cls(youngest=months, oldest=months)
        return cls() if months is None else months

    @property
    def is_known(self) -> bool:
        """Whether at least the year of birth is."""
        return self != Age()

    @property
    def middle(self) -> int | None:
        """For showing, and never for a limit."""
        return (self.youngest + self.oldest + 1) // 2 if self.is_known else None

    def may_be(self, least: int, under: int | None = None) -> bool:
        """Whether the patient can be at ``least`` so many months old, and ``under`` so many."""
        return self.oldest >= least and (under is None or self.youngest < under)


def age_of(birth_date: str, today: date) -> Age:
    """Of somebody with this FHIR date of birth; unknown if that is empty or still to come."""
    days = fhir_date_range(birth_date)
    if days is None or _is_to_come(days[0], today):
        return Age()
    return Age(youngest=_months(days[1], today), oldest=_months(days[0], today))


def spoken_age(birth_date: str, today: date) -> tuple[int, str] | None:
    """How old somebody is: years from two on, months from two on, else days; as exact as known.

    ``about`` so many years where only the year of birth is known: the likelier of two ages.
    """
    days = fhir_date_range(birth_date)
    if days is None or _is_to_come(days[0], today):
        return None
    age = age_of(birth_date, today)
    if len(birth_date) == len("2027"):
        return (age.middle or 0) // 12, "about"
    months = age.oldest
    if months >= 24:
        return months // 12, "years"
    if months >= 2 or days[0] != days[1]:
        return months, "months"
    return (today - days[0]).days, "days"


def _is_to_come(born: date, today: date) -> bool:
    """Tomorrow may be today in the zone where it was written; later days are a wrong clock's."""
    return (born - today).days > 1


def _months(born: date, today: date) -> int:
    months = (today.year - born.year) * 12 + today.month - born.month
    return max(0, months - (today.day < born.day))
