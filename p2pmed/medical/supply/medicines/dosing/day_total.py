"""The other doses of a substance that a patient takes on the day of an order. Pure."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import TYPE_CHECKING

from p2pmed.medical.supply.medicines.orders import IN_ALL, IN_IU, Intake
from p2pmed.medical.supply.medicines.patient_facts import PatientMedicine
from p2pmed.medical.supply.medicines.wishes import parts_of

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.checks import CheckedOrder


def other_doses(
    order: CheckedOrder,
    same: Sequence[PatientMedicine],
    substance: str = "",
    own: Fraction | None = None,
) -> list[tuple[str, Fraction | None]]:
    """Names and amounts of what adds to ``order`` today; ``None`` where a record does not say.

    They are micrograms of ``substance``, or thousandths of IU if the order is dosed in those; so is
    ``own``, the order's amount a day. ``same`` is what the patient has of it. Medicines of the same
    step and single doses of today always count. So does what is still taken at home, whichever
    visit ordered it, unless the order repeats or renews it.
    """
    code = substance or "".join(order.substances)

    def amount(intake: Intake) -> Fraction | None:
        if order.iu_once is not None:
            return intake.get(IN_IU)
        return intake.get(code) or intake.get(IN_ALL)

    def is_own_dose(intake: Intake) -> bool:
        return own is None or amount(intake) in (None, own)

    found = list[tuple[str, Fraction | None]]()
    for each in (each for each in same if not each.never):
        intakes = (*each.given_today, *_going_on(order, each, is_own_dose))
        found += ((each.words[0], amount(intake)) for intake in intakes)
    return found


def _going_on(
    order: CheckedOrder, taken: PatientMedicine, is_own_dose: Callable[[Intake], bool]
) -> Sequence[Intake]:
    """The daily amounts of a medicine that are taken beside ``order``."""
    if taken.is_beside:
        return (taken.daily,)
    continues = not (order.is_new or order.is_direct)  # a prescription that is renewed or filled
    if not taken.goes_on or (continues and taken.is_prescribed):
        return ()
    if not _is_more_of(order, taken):
        return taken.ordered_today or (taken.daily,)
    if order.is_repeat or continues or _starts_later(order):
        return ()
    return _not_renewed(order, taken, is_own_dose)


def _not_renewed(
    order: CheckedOrder, taken: PatientMedicine, is_own_dose: Callable[[Intake], bool]
) -> Sequence[Intake]:
    """What goes on beside more of the same strength, for which nobody said *Same* or *Change*."""
    if taken.ordered_today:
        return taken.ordered_today
    # The chart lets it renew an earlier day's order. A late entry is not asked about that.
    is_refill = taken.is_lasting and is_own_dose(taken.daily)
    return (taken.daily,) if order.could_repeat and not is_refill else ()


def _starts_later(order: CheckedOrder) -> bool:
    return bool(order.regimen and order.regimen.start)


def _is_more_of(order: CheckedOrder, taken: PatientMedicine) -> bool:
    """More of the same strength may be a refill; a single dose, or one as needed, comes on top."""
    told_by = 1 if order.iu_once is None else 2  # insulins of one strength differ by their names
    same = parts_of(taken.words[0])[:told_by]
    is_same = bool(same[0]) and any(parts_of(name)[:told_by] == same for name in order.words)
    return is_same and not order.is_single and order.as_needed <= taken.as_needed
