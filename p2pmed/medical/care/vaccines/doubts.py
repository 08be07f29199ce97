"""What speaks against a dose, asked before it is recorded.

Rule: nothing here refuses. A dose that is in the arm belongs into the record, with a reason.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import date, timedelta
from typing import Final

from p2pmed.errors import Conflict
from p2pmed.medical.care.vaccines.doses import TD, TD_FROM_MONTHS, Child, given_in
from p2pmed.medical.care.vaccines.engine import (
    LIVE_DAYS,
    Judged,
    Next,
    Shot,
    Verdict,
    accepts,
    schedule_progress,
)
from p2pmed.medical.care.vaccines.products import Product
from p2pmed.medical.care.vaccines.schedule import Vaccine
from p2pmed.medical.countries import vaccine_relations
from p2pmed.medical.patient.chart import age_of
from p2pmed.sentences import error_text, join_sentences, say, say_as, say_check
from p2pmed.values import replace

TOO_EARLY: Final = (Verdict.TOO_YOUNG, Verdict.ZERO, Verdict.TOO_SOON, Verdict.LIVE)


class CheckFirst(Conflict):
    """Something speaks against a dose, and nobody has said why it is right."""

    code = "check-first"

    def __init__(self, doubts: Sequence[str], *, grave: bool = False) -> None:
        hint = "if it was given despite the warning, enter the reason (--because)"
        if grave:
            hint = (
                "enter a reason (--because) and let a second person agree (--person), or confirm "
                "that it was already given (--happened)"
            )
        super().__init__(
            say_check("CHECK FIRST: {0}", join_sentences(" ", map(error_text, doubts))), hint=hint
        )
        self.doubts = tuple(doubts)
        self.grave = grave
        """Whether a reason alone is not enough."""


def judged(
    vaccines: Sequence[Vaccine], product: Product, child: Child, day: date
) -> tuple[Judged | None, Next | None]:
    """What a dose on ``day`` would be worth, and the next one without it.

    ``None`` where nobody knows the birth date, or nobody is called for this vaccine.
    """
    vaccine = product.line
    if child.birth is None or not vaccine.courses:
        return None, None
    new = Shot(day=day, products=frozenset({product.word}), record=b"\xff")
    if child.is_too_young_for(new.products, day):
        return None, None
    before = schedule_progress(vaccines, child.birth, child.shots, day)
    after = schedule_progress(vaccines, child.birth, [*child.shots, new], day)
    following = next((each.next for each in before if each.vaccine.code == vaccine.code), None)
    doses = next(each.judged for each in after if each.vaccine.code == vaccine.code)
    return next(each for each in doses if each.shot is new), following


def against(
    vaccines: Sequence[Vaccine], product: Product, child: Child, day: date
) -> Iterator[str]:
    """Sentences about a dose of ``product`` on ``day``; none if all is well."""
    vaccine, name = product.line, say_as("name", product.line.name)
    age = age_of(child.birth_date, day)
    if product.word in TD and age.is_known and age.youngest < TD_FROM_MONTHS:
        yield "Td is for children from four years on: it does not protect against whooping cough."
    for each in given_in(child.doses):
        if each.is_ahead and accepts(vaccine, each.products):
            yield say("A dose of {0} is dated {1}: ask when it was given.", name, each.day)
    dose, following = judged(vaccines, product, child, day)
    if dose is None:
        return
    if _may_not_fit(vaccines, product, child, day):
        yield say("No exact birth date: ask whether the age is right for {0}.", name)
    own = [
        each
        for each in given_in(child.doses)
        if each.day is not None and each.day <= day and accepts(vaccine, each.products)
    ]
    last = max(own, key=lambda each: (each.day or day, each.told), default=None)
    where = say(" at {0}", last.place) if last and last.place else ""
    related = vaccine_relations(vaccine.source)
    if related and dose.verdict is Verdict.VALID and following and day < following.earliest:
        for first in (e for e in vaccines if e.code == related.after.get(vaccine.code)):
            yield say(
                "{0} comes four weeks after the last dose of {1}.", name, say_as("name", first.name)
            )
    match dose.verdict:
        case Verdict.TOO_YOUNG | Verdict.ZERO:
            yield say("Too young for {0}: this dose will not count.", name)
        case Verdict.TOO_SOON if last:
            yield say("{0} was given on {1}{2}: too soon.", name, last.day, where)
        case Verdict.LIVE:
            yield say("Another live vaccine was given less than {0} days ago.", LIVE_DAYS)
        case Verdict.EXTRA if last and last.day == day:
            yield say("{0} was given on {1}{2} already.", name, day, where)
        case Verdict.EXTRA:
            yield say("{0} is complete: this dose is not needed.", name)
    if following is not None and dose.verdict in TOO_EARLY:
        yield say("It is possible from {0}.", following.earliest)
    if following is not None and following.is_over(day) and following.until is not None:
        last_day = following.until - timedelta(days=1)
        yield say("{0} is given until {1} at this age.", name, last_day)


def _may_not_fit(vaccines: Sequence[Vaccine], product: Product, child: Child, day: date) -> bool:
    """Whether the youngest or the oldest that the child can be is outside the vaccine's ages."""
    days = child.births
    if days is None or days[0] == days[1]:
        return False
    for birth in days:
        dose, following = judged(vaccines, product, replace(child, born=(birth, birth)), day)
        if dose is not None and dose.verdict in (Verdict.TOO_YOUNG, Verdict.ZERO):
            return True
        if following is not None and following.is_over(day):
            return True
    return False
