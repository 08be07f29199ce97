"""The medicine order that visits, hand-outs, prescriptions and FHIR records share. Pure.

Its fields follow FHIR's ``Dosage`` and OpenMRS's drug order. ``order_reader.py`` reads what people
enter into one. A figure whose inputs are missing is ``None`` or 0, and is never guessed.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import StrEnum
from fractions import Fraction
from math import ceil
from typing import Final, TypeAlias

from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.supply.medicines.dosing.quantities import how_often, json_decimal
from p2pmed.medical.supply.medicines.forms import Dose, DoseUnit, MedicineProduct, Route
from p2pmed.sentences import say, say_as
from p2pmed.values import Redacted, replace


class Frequency(StrEnum):
    """On which days a medicine is taken; an order's ``times`` says how often on each."""

    DAILY = "daily"
    ONCE = "once"
    AS_NEEDED = "as-needed"
    MORNING_AND_EVENING = "morning-and-evening"
    EVERY_OTHER_DAY = "every-other-day"
    WEEKLY = "weekly"
    EVERY_FOUR_WEEKS = "every-four-weeks"
    EVERY_THREE_MONTHS = "every-three-months"


class SkinTest(StrEnum):
    """The result of a skin test with a medicine, before it is given."""

    NEGATIVE = "negative"
    POSITIVE = "positive"

    def words(self) -> str:
        """As directions say it."""
        is_negative = self is SkinTest.NEGATIVE
        return say("skin test negative") if is_negative else say("skin test positive")


INTERVALS: Final = {
    Frequency.EVERY_OTHER_DAY: 2,
    Frequency.WEEKLY: 7,
    Frequency.EVERY_FOUR_WEEKS: 28,
    Frequency.EVERY_THREE_MONTHS: 90,
}
"""Days from one dose to the next."""
Intake: TypeAlias = Mapping[str, Fraction]
"""Micrograms ``IN_ALL`` or by the code of a combination's substance, and thousandths ``IN_IU``."""
IN_ALL: Final = ""
IN_IU: Final = "IU"
UNTIL_STOPPED: Final = say("until it is stopped")
EARLIER_LIMIT: Final = say("{0}, at most {1} a day")
"""The wording of stored as-needed doses. It stays here so that it stays translated."""
ONE_COURSE: Final = say("one course only")


def interval_of(every: int) -> Frequency | None:
    """The frequency that says so many days from one dose to the next, if there is one."""
    return next((each for each, days in INTERVALS.items() if days == every), None)


class Schedule(Redacted):
    """How often, and for how many days, an infusion runs."""

    frequency: Frequency | None
    times: int
    every: int
    days: int


class MedicineOrder(Redacted, kw_only=True):
    """One product, and how a patient takes it."""

    product: MedicineProduct
    dose: Dose | None = None
    """At one time; the morning's, if there is an ``evening`` dose."""
    evening: Dose | None = None
    slots: tuple[Dose | None, ...] = ()
    """Unequal doses of morning, noon, evening and night, as in 2-1-1; ``dose`` is the first."""
    route: Route | None = None
    """One that somebody has entered, or the only one that the form has."""
    frequency: Frequency | None = None
    times: int = 0
    """Doses on a day on which it is taken; of one that is taken as needed, the most.

    Without a ``frequency`` nobody knows on which days: they are checked, and not counted."""
    every: int = 1
    """Days from one such day to the next."""
    days: int = 0
    """Of a course, its length; of a lasting treatment, what this supply is for."""
    lasting: bool | None = None
    """Whether it goes on until a person stops it; ``None`` if nobody has said."""
    quantity: int = 0
    """The amount that somebody has named, in the product's unit."""
    weighed: Fraction | None = None
    """Of a formula's ingredient, the exact amount. The stock book takes ``quantity``."""
    supplies: bool = True
    """Whether anything is handed out: the patient may have enough at home."""
    added_to: str = ""
    """The infusion into which it is mixed."""
    unread_dose: str = ""
    """The words of a dose that was not understood."""
    is_unsure: bool = False
    """Those words have a number, but no unit, or other words beside them may change it."""
    doubted: Dose | None = None
    """What these words may mean. It is checked, and neither counted nor recorded."""
    is_per_dose: bool = False
    """They are only figures, such as a range, so they are no day's total. It is not recorded."""
    unread: tuple[str, ...] = ()
    """Other entries that were not understood. They are printed, and their fields are empty."""
    start: str = ""
    """The ISO date of the first dose, if that is not the day on which it is given."""
    steps: tuple[MedicineOrder, ...] = ()
    """The doses that follow the first, each with its own days, which are part of ``days``."""
    skin_test: SkinTest | None = None
    minutes: int = 0
    """How long one infusion runs."""
    instruction: str = ""
    """The prescriber's own line, such as ``before meals``."""

    @property
    def phases(self) -> tuple[MedicineOrder, ...]:
        """Split a stepped order, such as a taper, into one simple order for each dose."""
        if not self.steps:
            return (self,)
        days = self.days - sum(each.days for each in self.steps)
        return replace(self, days=days, steps=()), *self.steps

    @property
    def is_single(self) -> bool:
        """Whether it is taken on one day only."""
        return self.days == 1

    @property
    def is_unscheduled(self) -> bool:
        """Whether an order's timing has numbers, beside words that may change them."""
        return bool(self.unread and not self.frequency and (self.times or self.every > 1))

    @property
    def likely_route(self) -> Route | None:
        """What the safety checks assume; it is never recorded."""
        by_name = Route.ORAL if self.product.is_oral_by_name else None
        return self.route or self.product.route or by_name

    @property
    def is_route_picked(self) -> bool:
        """Whether the route says more than the form does."""
        return self.route not in (None, self.product.only_route)

    @property
    def doses(self) -> tuple[Dose, ...]:
        """Those of one day; none if the order does not say them all."""
        if self.dose is None:
            return ()
        return self.checked if self.varies else (self.dose,) * self.times

    @property
    def varies(self) -> bool:
        """Whether each time of day has a dose of its own."""
        return bool(self.evening or self.slots)

    @property
    def slots_text(self) -> str:
        """The ``slots`` as they are entered, such as ``2-1-1``."""
        return "-".join(str(json_decimal(each.number)) if each else "0" for each in self.slots)

    @property
    def checked(self) -> tuple[Dose, ...]:
        """The different doses that the safety checks see."""
        return tuple(filter(None, self.slots or (self.dose or self.doubted, self.evening)))

    def at_once(self, *, iu: bool = False) -> Fraction | None:
        """The largest dose, in micrograms or in international units."""
        return max(filter(None, self._contents(iu)), default=None)

    def a_day(self, *, iu: bool = False) -> Fraction | None:
        """The doses of a day together, in micrograms or in international units."""
        each = [one for one in self._contents(iu) if one]
        if not (each and self.times) or len(each) < max(len(self.checked), 1 + self.varies):
            return None
        return sum(each, Fraction()) if self.varies else each[0] * self.times

    def counted_in(self, unit: DoseUnit) -> tuple[Fraction | None, Fraction | None]:
        """Convert the largest dose and the daily total to ``unit``; ``None`` if impossible."""
        one = self.product.units(Dose(Fraction(1), unit))
        counts = [
            each.number if each.unit is unit else one and (self.product.units(each) or 0) / one
            for each in self.checked
        ]
        if not (found := [Fraction(each) for each in counts if each]) or not all(counts):
            return None, None
        return max(found), sum(found, Fraction()) * (1 if self.varies else self.times) or None

    def parts(self, *, a_day: bool) -> tuple[Fraction, ...]:
        """Micrograms of each part of a combination, in a day or in the largest dose."""
        counted = [self.product.units(each) or Fraction() for each in self.checked]
        in_all = sum(counted) * (1 if self.varies else self.times)
        many = (in_all if a_day else max(counted)) if counted and all(counted) else 0
        return tuple(each * many for each in self.product.parts if many)

    def intake(self, substances: Sequence[str], *, a_day: bool = True) -> Intake:
        """The amount of each substance in a day's doses, or else in the largest single dose."""
        parts = self.parts(a_day=a_day) or self.parts(a_day=False)
        mass, iu = (
            (self.a_day(iu=each) if a_day else None) or self.at_once(iu=each)
            for each in (False, True)
        )
        found = {IN_ALL: mass, IN_IU: iu and iu * 1_000}
        if parts and len(substances) == 1:  # its limits are those of its first part
            found[IN_ALL] = parts[0]
        elif len(parts) == len(substances):
            found |= dict(zip(substances, parts, strict=True))
        return {key: much for key, much in found.items() if much}

    def _contents(self, iu: bool) -> list[Fraction | None]:
        content = self.product.international_units if iu else self.product.checked_micrograms
        return [content(each) for each in self.checked]

    @property
    def _used_a_day(self) -> Fraction | None:
        if self.dose is None or not self.frequency or not (first := self.product.uses(self.dose)):
            return None
        if not self.varies:
            return first * self.times or None
        used = [self.product.uses(each) or Fraction() for each in self.checked]
        return sum(used, Fraction()) if all(used) else None

    @property
    def proposed(self) -> int:
        """The amount that the order needs, rounded up to what can be handed out; 0 if unknown."""
        used = [(e._used_a_day or 0) * ceil(Fraction(e.days, e.every)) for e in self.phases]
        if all(used):
            return ceil(sum(used))
        is_counted = self.doubted is not None and self.product.holds is not None and self.days > 1
        return int(self.product.is_container and not is_counted)

    @property
    def amount(self) -> int:
        """The quantity supplied, in the product's unit; 0 if there is none or it is unknown."""
        return (self.quantity or self.proposed) if self.supplies else 0

    @property
    def exact_amount(self) -> int | Fraction:
        """The ``amount`` before it is rounded for the stock book."""
        return self.weighed or self.amount

    @property
    def supply_days(self) -> int:
        """For how many days the amount is supplied; 0 if nobody can say."""
        used = self._used_a_day if self.frequency is not Frequency.AS_NEEDED else None
        if self.steps:
            return self.days
        enough = int(self.amount // used) * self.every if used else 0
        if self.lasting and enough:  # it runs out with the tablets, whatever was planned
            return min(enough, self.days or enough)
        return self.days or enough

    @property
    def course_days(self) -> int | None:
        """The length of the course in days; ``None`` if it is open-ended or unknown."""
        return None if self.lasting else self.supply_days or None

    def schedule(self) -> tuple[str, ...]:
        """Describe the dose and frequency, in one sentence per step or time of day."""
        if self.steps:
            first, *later = (_for_its_days(each) for each in self.phases)
            return join_parts(", ", (self._from, first)), *(say("then {0}", each) for each in later)
        if self.slots:
            return _by_time_of_day(self.slots)
        much = self.dose_words
        if self.evening:
            return say("{0} in the morning", much), say("{0} in the evening", self.evening.words())
        if self.frequency is Frequency.AS_NEEDED:
            return (self._as_needed(much),)
        if self.frequency is Frequency.ONCE:
            return (say("{0}, once only", much) if much else say("once only"),)
        if self.times and self.frequency:
            return (how_often(much, self.times, self.every),)
        return (say("{0} at one time", much),) if much else ()

    @property
    def dose_words(self) -> str:
        """The dose as it is printed. Without its mark, "1 3 times a day" could read as thirteen."""
        return self.dose.words() if self.dose else self.unread_dose + " (?)" * self.is_unsure

    def _as_needed(self, much: str) -> str:
        needed = say("{0} as needed", much) if much else say("as needed")
        if self.times and self.every > 1:
            return join_parts(", ", (needed, how_often("", self.times, self.every)))
        if self.times == 1:
            return say("{0}, at most once a day", needed)
        return say("{0}, at most {1} times a day", needed, self.times) if self.times else needed

    def remarks(self) -> tuple[str, ...]:
        """List a medication order's directions other than its dose and frequency.

        They are unread words, the route unless the form implies it, the infusion and its minutes,
        its skin test, whether it is lasting, its start, and the prescriber's line.
        """
        route = self.route.words() if self.route and self.is_route_picked else ""
        mixed = say("added to {0}", say_as("medicine", self.added_to)) if self.added_to else ""
        is_course = self.lasting is False and not self.is_single
        ends = UNTIL_STOPPED if self.lasting else ONE_COURSE if is_course else ""
        start = "" if self.steps else self._from  # there it stands before the first dose
        runs = say("over {0} min", self.minutes) if self.minutes else ""
        said = (*self.unread, route, runs, mixed, self.tested, ends, start, self.instruction)
        return tuple(filter(None, said))

    @property
    def tested(self) -> str:
        """The result of its skin test in words; empty if none was done."""
        return self.skin_test.words() if self.skin_test else ""

    @property
    def _from(self) -> str:
        return say("from {0}", say_as("day", self.start)) if self.start else ""

    def directions(self) -> str:
        """How it is taken, in words."""
        return join_parts(", ", (join_parts("; ", self.schedule()), *self.remarks()))


def _for_its_days(phase: MedicineOrder) -> str:
    said = join_parts("; ", phase.schedule())
    return (
        say("{0} for 1 day", said) if phase.is_single else say("{0} for {1} days", said, phase.days)
    )


def _by_time_of_day(slots: Sequence[Dose | None]) -> tuple[str, ...]:
    much = [each.words() if each else "" for each in (*slots, None)]
    said = (
        say("{0} in the morning", much[0]),
        say("{0} at noon", much[1]),
        say("{0} in the evening", much[2]),
        say("{0} at night", much[3]),
    )
    return tuple(text for text, dose in zip(said, slots, strict=False) if dose)
