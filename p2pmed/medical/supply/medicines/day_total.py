"""The other doses of a substance that a patient takes on the day of an order. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from typing import TYPE_CHECKING

from p2pmed.medical.supply.medicines.known import Taken
from p2pmed.medical.supply.medicines.orders import IN_ALL, IN_IU, Intake
from p2pmed.medical.supply.medicines.wishes import parts_of

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.checks import Order


def other_doses(
    order: Order, same: Sequence[Taken], substance: str = "", own: Fraction | None = None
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

    found = list[tuple[str, Fraction | None]]()
    for each in (each for each in same if not each.never):
        is_other_dose = bool(own) and amount(each.daily) not in (None, own)
        intakes = (*each.given_today, *_going_on(order, each, is_other_dose=is_other_dose))
        found += ((each.words[0], amount(intake)) for intake in intakes)
    return found


def _going_on(order: Order, taken: Taken, *, is_other_dose: bool) -> Sequence[Intake]:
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
    # On the chart a new dose replaces an earlier day's. A page has *Change* for that, so it asks.
    return taken.ordered_today or (taken.daily,) * (is_other_dose and order.is_on_page)


def _starts_later(order: Order) -> bool:
    return bool(order.regimen and order.regimen.start)


def _is_more_of(order: Order, taken: Taken) -> bool:
    """More of the same strength may be a refill; a single dose, or one as needed, comes on top."""
    told_by = 1 if order.iu_once is None else 2  # insulins of one strength differ by their names
    same = parts_of(taken.words[0])[:told_by]
    is_same = bool(same[0]) and any(parts_of(name)[:told_by] == same for name in order.words)
    return is_same and not order.is_single and order.as_needed <= taken.as_needed
