"""The thresholds of readings from home, and the illnesses that they and advice depend on. Data.

The danger signs of a visit (``visits/usual.toml``) hold at home too. No clinician confirmed either.
"""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from enum import StrEnum
from typing import Any, Final, Literal

from p2pmed.medical.catalogue import Certainty, ConceptCatalogue, diagnosis_in, shipped_catalogue
from p2pmed.sentences import say
from p2pmed.values import Value, field

UNCONFIRMED: Final = say("No clinician has confirmed these thresholds and this advice.")
TREND_READINGS: Final = 3
"""A trend is the median of so many of the last readings, or more until they span two days."""
TREND_DAYS: Final = 30
QUIET_DAYS: Final = 14
"""After somebody dealt with an alarm, the same measurement raises no trend for so long."""


class Urgency(StrEnum):
    """How soon somebody acts on an alarm, the soonest first."""

    NOW = "now"
    TODAY = "today"
    SOON = "soon"


class Illness(Value):
    """Illnesses, by the beginnings of their ICD-10 codes."""

    icd: tuple[str, ...]

    def has(self, codes: tuple[str, ...]) -> bool:
        """Whether one of some codes is among them."""
        return any(each.startswith(self.icd) for each in codes)

    def is_in(
        self, condition: Mapping[str, Any], catalogue: ConceptCatalogue | None = None
    ) -> bool:
        """Whether a FHIR Condition is one of them."""
        meant = diagnosis_in(catalogue or shipped_catalogue(), condition)
        return meant.certainty is not Certainty.RULED_OUT and self.has(meant.codes)


HEART_FAILURE: Final = Illness(("I50", "I11.0", "I13.0", "I13.2"))


class Threshold(Value, kw_only=True):
    """One line of the table."""

    topic: str
    """Of one patient's alarms with the same topic, the most urgent stands for all."""
    urgency: Urgency
    action: str
    source: str
    at_least: dict[str, Decimal] = field(default_factory=dict)
    under: dict[str, Decimal] = field(default_factory=dict)
    of: Literal["one", "median", "gain", "loss"] = "one"
    who: Literal["all", "adult", "pregnant", "heart failure", "infant"] = "all"
    days: int = 0
    """Within which a gain counts, in kilograms; or a loss, in per cent."""

    def is_crossed(self, name: str, value: Decimal) -> bool:
        """Whether this value of a measurement raises the alarm."""
        is_high = name in self.at_least and value >= self.at_least[name]
        return is_high or (name in self.under and value < self.under[name])


def _pressure(upper: int, lower: int) -> dict[str, Decimal]:
    return {"upper": Decimal(upper), "lower": Decimal(lower)}


USUAL: Final = say("Usual practice; check your national guideline")
DANGER_SIGNS: Final = say("The clinic’s danger signs")
EMERGENCY: Final = say("Call now, and arrange emergency care")
SEE_TODAY: Final = say("Call, and see the patient today")
_REVIEW: Final = say("Review the treatment within 4 weeks")
_ADA: Final = "American Diabetes Association, Standards of Care, 2023"

THRESHOLDS: Final = (
    Threshold(
        topic="pressure",
        at_least=_pressure(180, 110),
        who="adult",
        urgency=Urgency.TODAY,
        action=say("Measure again after 10 minutes; if it stays, refer today"),
        source="WHO, 2012",
    ),
    Threshold(
        topic="pressure",
        at_least=_pressure(140, 90),
        who="pregnant",
        urgency=Urgency.TODAY,
        action=SEE_TODAY,
        source=USUAL,
    ),
    Threshold(
        topic="pressure",
        at_least=_pressure(160, 100),
        of="median",
        who="adult",
        urgency=Urgency.TODAY,
        action=say("Review the treatment without delay"),
        source="WHO, Pharmacological treatment of hypertension in adults, 2021",
    ),
    Threshold(
        topic="pressure",
        at_least=_pressure(135, 85),
        of="median",
        who="adult",
        urgency=Urgency.SOON,
        action=_REVIEW,
        source="Hypertension Canada, Home BP measurement, 2017",
    ),
    Threshold(
        topic="low pressure",
        under={"upper": Decimal(90)},
        who="adult",
        urgency=Urgency.TODAY,
        action=SEE_TODAY,
        source=USUAL,
    ),
    Threshold(
        topic="pulse",
        at_least={"pulse": Decimal(130)},
        under={"pulse": Decimal(40)},
        who="adult",
        urgency=Urgency.TODAY,
        action=SEE_TODAY,
        source=USUAL,
    ),
    Threshold(
        topic="low sugar",
        under={"sugar": Decimal(3)},
        urgency=Urgency.NOW,
        action=say("Call now: sugar at once if awake, and emergency care"),
        source=_ADA,
    ),
    Threshold(
        topic="low sugar",
        under={"sugar": Decimal("3.9")},
        urgency=Urgency.NOW,
        action=say("Call now: sugar at once, and measure again after 15 minutes"),
        source=_ADA,
    ),
    Threshold(
        topic="sugar",
        at_least={"sugar": Decimal(18)},
        urgency=Urgency.TODAY,
        action=SEE_TODAY,
        source=DANGER_SIGNS,
    ),
    Threshold(
        topic="sugar",
        at_least={"sugar": Decimal("11.1")},
        of="median",
        urgency=Urgency.SOON,
        action=_REVIEW,
        source=USUAL,
    ),
    Threshold(
        topic="oxygen",
        under={"oxygen": Decimal(94)},
        urgency=Urgency.TODAY,
        action=say("Call, and have it measured again"),
        source=USUAL,
    ),
    Threshold(
        topic="temperature",
        at_least={"temperature": Decimal("39.5")},
        urgency=Urgency.TODAY,
        action=SEE_TODAY,
        source=USUAL,
    ),
    Threshold(
        topic="temperature",
        at_least={"temperature": Decimal(38)},
        who="pregnant",
        urgency=Urgency.TODAY,
        action=SEE_TODAY,
        source=USUAL,
    ),
    Threshold(
        topic="breaths",
        at_least={"breaths": Decimal(30)},
        who="adult",
        urgency=Urgency.TODAY,
        action=SEE_TODAY,
        source=USUAL,
    ),
    Threshold(
        topic="weight",
        at_least={"weight": Decimal(2)},
        of="gain",
        days=3,
        who="heart failure",
        urgency=Urgency.TODAY,
        action=say("The weight rose quickly: call today"),
        source="European Society of Cardiology, heart failure guidelines",
    ),
    Threshold(
        topic="weight",
        at_least={"weight": Decimal("2.5")},
        of="gain",
        days=7,
        who="heart failure",
        urgency=Urgency.TODAY,
        action=say("The weight rose quickly: call today"),
        source=USUAL,
    ),
    Threshold(
        topic="weight",
        at_least={"weight": Decimal(10)},
        of="loss",
        days=28,
        who="infant",
        urgency=Urgency.TODAY,
        action=say("The baby has lost weight: call, and see the baby today"),
        source=USUAL,
    ),
)
