"""Data classes for a clinic visit and its measurements, diagnoses, tests and medicines. Pure.

Pages, commands and programs save, read back and correct a visit as one such value.
Each class names the FHIR resource that it is stored as. A number may also be the text that a
person has typed: saving reads it, and asks about what is unclear.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date, datetime
from decimal import Decimal
from numbers import Number
from typing import TYPE_CHECKING, Any, ClassVar, Final, Self, TypeAlias

from msgspec.structs import force_setattr

from p2pmed.errors import InvalidArgument
from p2pmed.functions.checked_values import CheckedValue
from p2pmed.functions.program_arguments import wrong_type
from p2pmed.medical.care.visits.argument_types import Ended
from p2pmed.medical.care.visits.measurements.units import Measurement
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.catalogue.diagnoses import Certainty, typed_diagnosis
from p2pmed.medical.catalogue.lookup import shipped_catalogue
from p2pmed.medical.catalogue.results import number_text
from p2pmed.medical.fhir.meals import Meal
from p2pmed.medical.record.typed.fields import Quantity
from p2pmed.medical.supply.medicines import Additive as Additive
from p2pmed.medical.supply.medicines import DoseStep as DoseStep
from p2pmed.medical.supply.medicines import MedicationOrder as MedicationOrder
from p2pmed.medical.supply.medicines import OrderedProduct as OrderedProduct
from p2pmed.medical.supply.medicines import exact_number as exact_number
from p2pmed.sentences import say
from p2pmed.values import NO_ITEMS, Items, asdict, replace

Measure: TypeAlias = Quantity | int | float | Decimal | str | None


class Unmeasured(str):
    """Words in place of a measurement, such as a meter's ``Lo`` or an impossible number."""

    value: None = None
    unit: str = ""


if TYPE_CHECKING:
    from p2pmed.values import Converted

    Measured: TypeAlias = Converted[Quantity | Unmeasured | None, Measure]
    TestResult: TypeAlias = Converted[Quantity | int | Decimal | str, Measure]
    CertaintyField: TypeAlias = Converted[Certainty, Certainty | str]
    EndedField: TypeAlias = Converted[Ended | None, Ended | str | None]
    MealField: TypeAlias = Converted[Meal | None, Meal | str | None]
else:
    CertaintyField, EndedField, MealField = Certainty, Ended | None, Meal | None
    Measured = TestResult = Measure
_NONE: Final[Any] = None
_EMPTY: Final[Any] = ""
_DIAGNOSED: Final[Any] = Certainty.DIAGNOSED


def _quantity(name: str, given: Any) -> Quantity:
    if isinstance(given, Mapping) and {*given} - {"comparator"} == {"value", "unit"}:
        return Quantity(**{**given, "value": exact_number(name, given["value"])})
    if isinstance(given, Mapping) and {*given} == {"value"}:
        raise InvalidArgument.of(name, say("{0} is needed", "unit"))
    if not isinstance(given, Quantity):
        raise wrong_type(name, say("a number is needed"), given)
    return given


def _measure(row: Measurement, given: Any) -> Quantity | str | None:
    """A measurement in its usual unit; typed text stays as it is."""
    name = row.field
    if isinstance(given, str):
        return given if given.strip() else None
    if not isinstance(given, Quantity | Mapping):
        return Quantity(value=exact_number(name, given), unit=row.unit)
    given = _quantity(name, given)
    value = row.convert(Decimal(exact_number(name, given.value)), given.unit, decimals=2)
    if value is None:
        raise InvalidArgument.of(name, say("an exact number in {0} is needed", row.unit))
    return Quantity(value=exact_number(name, value), unit=row.unit, comparator=given.comparator)


class Measurements(CheckedValue, kw_only=True, dict=True):
    """Vital signs and bedside measurements, each an Observation.

    A bare number has the unit named here, and a ``Quantity`` in another usual unit is converted.
    Both are kept as a ``Quantity``. Words that were saved in place of a number are read back as a
    text whose ``value`` is ``None``.
    """

    systolic: Measured = _NONE
    """Systolic blood pressure, in mm[Hg]."""
    diastolic: Measured = _NONE
    """Diastolic blood pressure, in mm[Hg]."""
    pulse: Measured = _NONE
    """Heart rate, in /min."""
    respiratory_rate: Measured = _NONE
    """Breaths, in /min."""
    temperature: Measured = _NONE
    """Body temperature, in Cel."""
    oxygen_saturation: Measured = _NONE
    """Oxygen saturation (SpO2), in %."""
    weight: Measured = _NONE
    """Body weight, in kg."""
    height: Measured = _NONE
    """Body height, in cm."""
    arm_circumference: Measured = _NONE
    """cm, of the mid-upper arm."""
    glucose: Measured = _NONE
    """mmol/L; or ``Lo`` or ``Hi``, as the meter shows it."""
    hba1c: Measured = _NONE
    """Glycated haemoglobin, in %."""
    fundal_height: Measured = _NONE
    """Height of the uterine fundus, in cm."""
    fetal_heart_rate: Measured = _NONE
    """Heart rate of the fetus, in /min."""
    confirmed: Items[str] = NO_ITEMS
    """The names of those that somebody has checked again: unusual values raise no question."""
    meal: MealField = _NONE
    """Whether ``glucose`` was measured fasting or after a meal. Only a fasting one has a goal."""

    def __post_init__(self) -> None:
        super().__post_init__()
        names = [each.field for each in usual_clinic_values().measurements]
        vars(self)["_bare"] = {e for e in names if isinstance(getattr(self, e), Number)}
        for name in names:
            if (given := getattr(self, name)) is not None:
                row = next(
                    each for each in usual_clinic_values().measurements if each.field == name
                )
                force_setattr(self, name, _measure(row, given))
        if not {*names} >= {*self.confirmed}:
            hint = say("one of {0}", ", ".join(names))
            raise InvalidArgument.of("confirmed", say("no such choice"), hint=hint)

    @classmethod
    def typed(cls, texts: Mapping[str, Any], confirmed: tuple[str, ...] = ()) -> Self:
        """Build a visit's measurements from form fields, such as ``upper`` and ``sugar``."""
        rows = usual_clinic_values().measurements
        given = {each.field: texts.get(each.name) or None for each in rows}
        sure = tuple(each.field for each in rows if each.name in confirmed)
        meal = texts.get("meal") if given["glucose"] else None
        return cls(**given, confirmed=sure, meal=meal or None)

    def as_typed(self) -> dict[str, str]:
        """Return the measurements as the texts of a form's fields."""
        given = by_form_name(self).items()
        texts = {
            name: e if isinstance(e, str) else e.comparator + number_text(e.value)
            for name, e in given
        }
        return texts | ({"meal": self.meal.value} if self.meal else {})


def by_form_name(measurements: Measurements) -> dict[str, Quantity | str]:
    """The measurements that were taken, by their names in forms and questions."""
    given = {
        each.name: getattr(measurements, each.field) for each in usual_clinic_values().measurements
    }
    return {name: each for name, each in given.items() if each is not None}


def bare_names(measurements: Measurements) -> list[str]:
    """The measurements that were given without a unit: a question may suggest another for them.

    That is no part of the value, so a copy has none.
    """
    bare = vars(measurements).get("_bare", ())
    return [each.name for each in usual_clinic_values().measurements if each.field in bare]


def confirmed_names(measurements: Measurements) -> list[str]:
    """The confirmed measurements, by their names in forms and questions."""
    return [
        each.name
        for each in usual_clinic_values().measurements
        if each.field in measurements.confirmed
    ]


class VisitDiagnosis(CheckedValue):
    """A diagnosis made during a clinic visit; it is stored as a FHIR Condition."""

    name: str
    """The diagnosis in words, or its code."""
    code: str = ""
    """ICD-10, or ``#`` and the id of a catalogue's row. A name that the catalogue has needs none,
    and is read back without one."""
    certainty: CertaintyField = _DIAGNOSED
    """How certain it is."""
    literal: bool = False
    """The name is only a name, even if it ends like a code: ``Vitamin deficiency (K12)``."""

    @property
    def text(self) -> str:
        """Format the diagnosis with its code and certainty as one string.

        That string is also accepted as a diagnosis's name.
        """
        if self.code:
            return f"{self.name} ({self.code}, {self.certainty})"
        if self.certainty is Certainty.DIAGNOSED:
            return self.name
        return replace(
            typed_diagnosis(shipped_catalogue(), self.name), certainty=self.certainty
        ).choice


class LabTest(CheckedValue):
    """A test that was done in a visit, stored as an Observation.

    Without a result the test is pending.
    """

    name: str
    """The test's name. Without a ``result`` it may be a line: ``Malaria test: negative``."""
    result: TestResult = _EMPTY
    """Words such as ``negative``, or a ``Quantity``. A bare number has the test's usual unit."""
    restricted: bool = False
    """Other facilities read it only if the patient allows it."""
    literal: bool = False
    """The name of a pending test is only a name, even if it reads as ``name: result``."""

    def __post_init__(self) -> None:
        super().__post_init__()
        given: Any = self.result
        result = "" if given is None else given
        if isinstance(result, Quantity | Mapping):
            result = _quantity("result", result)
        elif not isinstance(result, str):
            result = exact_number("result", result)
        force_setattr(self, "result", result)

    @property
    def text(self) -> str:
        """Format the lab test as "name: result".

        This string is also accepted as a test's name.
        """
        said = self.result
        if isinstance(said, Quantity):
            said = f"{said.comparator}{number_text(said.value)} {said.unit}"
        elif not isinstance(said, str):
            said = number_text(said)
        return f"{self.name}: {said}" if said else self.name


class ClinicVisit(CheckedValue, kw_only=True, eq=False):
    """The data of one clinic visit: complaints, measurements, diagnoses, tests and medicines.

    It is stored as an Encounter and the resources that reference it.
    """

    FORM_NAMES: ClassVar = {"reason": "complaints", "next": "next_visit"}
    """Internal: the fields that forms and commands call otherwise, for an error's ``field``."""

    complaints: Items[str] = NO_ITEMS
    """Why the patient came: the Encounter's reasons. A code may follow: ``Gout (M10)``."""
    measurements: Measurements = Measurements()
    diagnoses: Items[VisitDiagnosis] = NO_ITEMS
    tests: Items[LabTest] = NO_ITEMS
    procedures: Items[str] = NO_ITEMS
    """What was done, such as a dressing: each a Procedure."""
    orders: Items[MedicationOrder] = NO_ITEMS
    left_out: Items[MedicationOrder] = NO_ITEMS
    """Orders that were not given after their skin test. Only the results are saved, as entries that
    are read back among the visit's ``others``."""
    stopped: Items[str] = NO_ITEMS
    """The names of the chart's medicines that the patient no longer takes. A part of a name is
    enough if only one has it. Words that mean none or several are refused, unless the visit is of
    an earlier day."""
    takes: Items[str] = NO_ITEMS
    """Medicines that the patient has from elsewhere: each a MedicationStatement."""
    danger_signs: Items[str] = NO_ITEMS
    """Those that were seen or told. Measurements and tests add their own."""
    danger_handled: EndedField = _NONE
    """What was done about a danger sign."""
    pregnant: bool = False
    """Pregnant, or within six weeks after a birth: the danger signs of that time count."""
    pregnancy_status: bool | None = None
    """Her answer, if she was asked whether she is pregnant."""
    last_period: date | None = None
    """The first day of the last menstrual period."""
    no_known_allergy: bool = False
    """The patient was asked, and knows of none."""
    note: str = ""
    """The visit's note."""
    next_visit: date | None = None
    """The day on which the patient should come again."""
    at: datetime | date | None = None
    """When it was; ``None`` is now, or in a correction the time that it has."""
    shown: tuple[str, ...] | None = None
    """Set by ``visits.read``: the ids of the separately issued prescriptions among ``orders``.
    A correction cancels those of them that it leaves out. ``==`` ignores this field."""

    def _contents(self) -> tuple[object, ...]:
        return tuple(each for name, each in asdict(self).items() if name != "shown")

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ClinicVisit) and self._contents() == other._contents()

    def __ne__(self, other: object) -> bool:
        return not self == other  # the base class has its own

    def __hash__(self) -> int:
        return hash(self._contents())
