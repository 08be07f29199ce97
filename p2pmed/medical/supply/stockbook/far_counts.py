"""A count that looks like a slip is asked about before it changes the stock book."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Final

from p2pmed.errors import Conflict
from p2pmed.functions.function import Says
from p2pmed.functions.importing.choices import how_to_answer
from p2pmed.functions.importing.loads import running_load
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.supply.stockbook.quantities import stock_quantity_text
from p2pmed.medical.supply.stockbook.reasons import MovementReason
from p2pmed.medical.supply.stockbook.rules import StockItem
from p2pmed.sentences import say

FAR_TIMES: Final = 4
FAR_UNITS: Final = 20
NAMED_MAX: Final = 10
SureOfCount = Annotated[
    bool, Says(help="confirm a count that is far from what the stock book shows")
]


def is_far_from_book(there: int, book: int) -> bool:
    """Whether a count looks like a slip: a digit too many or too few, or boxes for tablets."""
    less, more = sorted((there, book))
    return book > 0 and more - less >= FAR_UNITS and more >= FAR_TIMES * less


def ask_if_far(
    item: StockItem | None, there: int, book: int, reason: MovementReason = MovementReason.COUNT
) -> None:
    """Raise ``Conflict`` that shows a count beside the book's amount, if they are far apart."""
    # Whoever says that the gloves were used, or that more were found, expects the difference.
    is_explained = (
        reason is MovementReason.FOUND
        if there > book
        else reason not in (MovementReason.COUNT, MovementReason.FOUND)
    )
    if is_far_from_book(there, book) and not is_explained:
        amounts = (stock_quantity_text(item, each) for each in (there, book))
        raise _far(
            say("You counted {0}, and the stock book has {1}. Is the number right?", *amounts)
        )


def ask_about_shortage(item: StockItem | None, there: int, book: int) -> None:
    """Raise ``Conflict`` that asks for the reason, if a count has found less than the book has."""
    if there < book:
        missing = stock_quantity_text(item, book - there)
        question = say("That is {0} less than the stock book has. Choose the reason.", missing)
        raise Conflict(question, code="shortage")


def ask_about_far_lots(lots: Sequence[str]) -> None:
    """Raise one question about the far counts of a table, which ``lots`` has in words."""
    if not lots:
        return
    named = join_parts(" · ", lots[:NAMED_MAX])
    question = say("{0}. Are the numbers right? (lots affected: {1})", named, len(lots))
    if (run := running_load()) is None:
        raise _far(question)
    if not run.choices.ask("/far", question, ("yes",), holds_for="file"):
        hint = how_to_answer("/far", ("yes",))
        raise Conflict(question, hint=hint, code="far-from-book", field="choose")
    run.choices.settle()


def _far(requested: str) -> Conflict:
    hint = say("count again, or confirm the count (--sure)")
    return Conflict(requested, hint=hint, code="far-from-book", field="sure")
