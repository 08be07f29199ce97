"""Choose and check the loose lots for a prescription or a sale, which pass no visit's checks."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.medicines.gate import Against, BarredLot, quoted
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.sentences import error_text, say, say_as, say_check

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.lots.stock_deductions import (
        LooseGoods,
        Lots,
        StockDeductions,
    )


def checked_lots(
    desk: Desk,
    loose: LooseGoods,
    item: str,
    quantity: int,
    *,
    unit: str,
    lot: str = "",
    is_answered: bool = False,
    answer: str = "other_medicine",
    returned: StockDeductions | None = None,
    name: str = "",
) -> tuple[Lots, list[str]]:
    """Pick lots from the store, and warn of those beside them that must stay there.

    Raises ``Against`` if the goods would be recalled, set aside or expired. It does so too if they
    may be recalled under another name, unless that question ``is_answered`` by the caller's
    argument ``answer``. Each text begins with the medicine's ``name``, if one is given.
    """
    choice = loose.choice(item, loose.store, desk.days.this_day(), returned)
    lots, found = choice.pick(quantity, unit=unit, lot=lot, days=0)
    if any(each.level is FindingLevel.STOP for each in found):
        raise barred(about_medicine(name, quoted(found)))
    if (question := quoted(found)) and not is_answered:
        question = say("CHECK FIRST: {0}", about_medicine(name, question))
        raise Against(question, hint="take another one", grave=False, field=answer)
    return lots, [
        careful(about_medicine(name, e.text)) for e in found if e.level is FindingLevel.NOTE
    ]


def about_medicine(name: str, text: str) -> str:
    """A text about a lot, with its medicine's name: a sale has several."""
    if not name:
        return text
    said = say(text) if type(text) is str else error_text(text)
    return say("{0}: {1}", say_as("medicine", name), said)


def at_hand(
    loose: LooseGoods, item: str, lots: Lots, returned: StockDeductions | None = None
) -> int:
    """How much the store has of the lots from which something would be taken."""
    lying = loose.lying(loose.store, returned, item=item).get(item, {})
    return sum(max(0, lying[name][0]) for name, many in lots if many and name in lying)


def barred(why: str) -> BarredLot:
    """The refusal of a lot that nobody may be given."""
    return BarredLot(say("DO NOT GIVE IT: {0}", why), hint="take another one", grave=True)


def careful(text: str) -> str:
    """A warning about goods that were handed over all the same."""
    return say_check("CAREFUL: {0}", say(text) if type(text) is str else error_text(text))
