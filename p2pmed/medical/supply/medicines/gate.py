"""What the gate has found, and what it takes to pass it.

Rule: pure. A question needs a reason, and a stop a second person too. Whoever is at the device is
told every finding; what is written for others repeats nothing that is closed in the record.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from fractions import Fraction
from typing import Final

from p2pmed.errors import Conflict
from p2pmed.functions.as_of import AsOf
from p2pmed.medical.fhir.secrecy import is_kept_off_sheets as is_kept_off_sheets
from p2pmed.medical.supply.medicines.answers import MedicineCheck
from p2pmed.medical.supply.medicines.checks import ASK_OTHERS, Checked, SafetyFinding
from p2pmed.medical.supply.medicines.checks.findings import NO_COUNT, without_rules
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.forms import MedicineProduct
from p2pmed.medical.supply.medicines.objections import sentences, was_given
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.orders import MedicineOrder
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.sentences import Sentence, error_text, join_sentences, say, say_check, say_stop
from p2pmed.values import Redacted

CONSIDERED: Final = "Something else in the record was considered."
REASON: Final = " Reason: "
REASON_AND_SECOND: Final = say(
    "prescribe something else, or give a reason (--because) and ask a second prescriber to sign "
    "too (--person)"
)


class Against(Conflict):
    """Something speaks against a medicine, and nobody has answered for it."""

    code = "against"

    def __init__(self, message: str, *, hint: str, grave: bool, field: str = "") -> None:
        super().__init__(message, hint=hint, field=field)
        self.grave = grave
        """Whether a reason alone is not enough."""
        found = message.values if isinstance(message, Sentence) else (message,)
        self.findings = error_text(found[0] if len(found) == 1 else message)
        """The message without its heading."""


class BarredLot(Against):
    """A lot that nobody may be given; another lot of the medicine may be."""


class Amounts(Redacted, kw_only=True):
    """What an order comes to; 0 or ``None`` where it does not say."""

    dose: Fraction | None
    """Units at one time."""
    daily: Fraction | None
    """Micrograms a day."""
    once: Fraction | None
    """Micrograms at one time."""
    quantity: int
    days: int


class CheckedMedicine(Redacted, kw_only=True):
    """One medicine for one patient, after the check and before anything is written."""

    ordered: ProductOrder
    text: str
    """What the record will call it."""
    whole: Checked
    shared: Checked
    """The same for other readers."""
    unread_line: str = ""
    """The directions of a typed line, if they were not understood whole."""
    row: Medicine | None = None
    order: MedicineOrder = MedicineOrder(product=MedicineProduct(unit=Unit.PIECE))
    lots: tuple[tuple[str, int], ...] = ()
    """From which lots of loose goods it is taken, and how much of each."""
    band: str = ""
    """The patient's size, as ``regimens.band_of`` names it."""
    marks: tuple[str, ...] = ()
    """The marks of the findings that a repeat need not raise once it is given (``repeats.py``)."""

    @property
    def is_typed(self) -> bool:
        """Whether ``text`` is a typed line with its own figures, and no mere name."""
        return self.ordered.is_line

    @property
    def regimen(self) -> MedicineOrder:
        """What the checks judge: its order, or the course of which it is one dose."""
        return self.ordered.course or self.order

    @property
    def unit(self) -> Unit:
        """In which its amount is counted."""
        return self.order.product.unit

    @property
    def amounts(self) -> Amounts:
        """What its order comes to."""
        order = self.order
        return Amounts(
            dose=order.product.units(order.dose) if order.dose else None,
            daily=order.a_day(),
            once=order.at_once(),
            quantity=order.amount,
            days=order.supply_days,
        )

    @property
    def against(self) -> tuple[str, ...]:
        """What somebody must answer for, the gravest first."""
        return sentences(self.whole.found)

    @property
    def grave(self) -> bool:
        """Whether that takes a second person."""
        return any(each.level is FindingLevel.STOP for each in self.whole.found)

    @property
    def notes(self) -> tuple[str, ...]:
        """What interrupts nobody."""
        return tuple(each.text for each in self.whole.found if each.level is FindingLevel.NOTE)

    @property
    def unchecked(self) -> tuple[str, ...]:
        """What could not be checked, and what to ask. Answers give ``whole.unchecked``, which
        has the caveats too; pages say those once, elsewhere.
        """
        return tuple(each for each in self.whole.unchecked if each not in self.whole.caveats)

    @property
    def to_check(self) -> tuple[str, ...]:
        """The prominent warnings about medication safety checks that could not be performed.

        The rest of ``unchecked`` is shown under *What was compared*.
        """
        gaps = self.whole.to_check
        if (
            self.order.unread_dose
            and not self.ordered.unread_words
            and without_rules(self.text) in gaps
        ):
            # No rule could have compared a number either, so "a little" is as good a dose.
            return tuple(each for each in gaps if f"“{self.order.unread_dose}”" not in each)
        return gaps

    @property
    def when_ordered(self) -> tuple[str, ...]:
        """The gaps that a page shows only while the medicine is being ordered."""
        return (without_rules(self.text), *self.whole.of_words)

    @property
    def until_entered(self) -> tuple[str, ...]:
        """The gaps in ``to_check`` that only mean that its row is not filled in yet."""
        is_begun = not (self.order.dose_words and self.order.days)
        return (NO_COUNT,) if is_begun and NO_COUNT in self.to_check else ()

    @property
    def advice(self) -> tuple[str, ...]:
        """The informational notes from the medication safety checks to display prominently.

        A page shows them outside the collapsed details.
        """
        return tuple(
            e.text for e in self.whole.found if e.level is FindingLevel.NOTE and not e.is_aside
        )

    def passes(self, because: str, *, seconded: bool) -> bool:
        """Whether all that was found is answered."""
        return not self.needs(because, seconded=seconded)

    def needs(self, because: str, *, seconded: bool) -> tuple[str, ...]:
        """The arguments that must still be given: ``because``, ``second``, both or none."""
        missing = {"because": not because.strip(), "second": self.grave and not seconded}
        return tuple(filter(missing.get, missing)) if self.against else ()

    def refusal(self, because: str = "", *, seconded: bool = False) -> Against:
        """The error for a medicine that does not pass."""
        reported = quoted(self.whole.found)
        if not because.strip():
            hint = "give another medicine, or say why it is right (--because)"
            if self.grave and not seconded:
                hint = (
                    "give another medicine, or give a reason (--because) and ask a second "
                    "prescriber to sign too (--person)"
                )
            said = say_check("CHECK FIRST: {0}", reported)
            return Against(said, hint=hint, grave=self.grave, field="because")
        hint = "give another medicine, or ask a second prescriber to sign too (--person)"
        said = say_stop("DO NOT GIVE IT WITHOUT A SECOND PRESCRIBER: {0}", reported)
        return Against(said, hint=hint, grave=True, field="second")


class Giving(Redacted, kw_only=True):
    """What became of medicines that were to be given together."""

    given: tuple[CheckedMedicine, ...]
    stopped: tuple[CheckedMedicine, ...]
    """Nothing is written of these: their findings are not answered."""

    @property
    def despite(self) -> tuple[str, ...]:
        """What was given although something speaks against it."""
        return tuple(was_given(e.text, text) for e in self.given for text in e.against)

    @property
    def unchecked(self) -> tuple[str, ...]:
        """List what the medication safety checks could not verify for the dispensed medicines.

        Each text appears once.
        Doubts come first.
        """
        notes = (e for one in self.given for e in one.whole.found if e.level is FindingLevel.NOTE)
        doubts = (each.text for each in notes if each.is_proposed)
        return tuple(
            dict.fromkeys((*doubts, *(e for one in self.given for e in one.whole.unchecked)))
        )


def quoted(found: Iterable[SafetyFinding]) -> str:
    """The findings that need an answer, as one translatable text for an error."""
    return join_sentences(
        " ", (error_text(each.text) for each in found if each.level > FindingLevel.NOTE)
    )


def for_others(whole: Checked, of_open: Checked) -> Checked:
    """What others may read of the ``whole`` check; ``of_open`` is that of open records alone.

    Of the other findings it says that there are some, since silence would read as "none".
    """
    found: Sequence[SafetyFinding] = [
        each if each in of_open.found else SafetyFinding(level=each.level, text=CONSIDERED)
        for each in whole.found
    ]
    more = () if set(whole.unchecked) <= set(of_open.unchecked) else (ASK_OTHERS,)
    return Checked(
        found=tuple({(each.level, each.text): each for each in found}.values()),
        checked=tuple(each for each in whole.checked if each in of_open.checked),
        unchecked=tuple(dict.fromkeys((*more, *of_open.unchecked))),
        quoting=of_open.quoting,
    )


def check_of(judged: CheckedMedicine, as_of: AsOf) -> MedicineCheck:
    """What the safety checks have found, as an operation answers it."""
    count = judged.amounts.quantity
    return MedicineCheck(
        medicine=judged.text,
        quantity=judged.unit.many(count) if count else "",
        lots=tuple(lot for lot, _ in judged.lots),
        against=judged.against,
        grave=judged.grave,
        notes=judged.notes,
        checked=judged.whole.checked,
        unchecked=judged.whole.unchecked,
        checks=judged.whole.checks,
        caveats=judged.whole.caveats,
        directions="" if judged.is_typed else judged.order.directions(),
        as_of=as_of,
    )
