"""Which vaccine was given: a line of the card takes several, such as Td on that of pentavalent.

Rule: pure; the record names what was given, and the line only says which series it counts for.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import date
from typing import Final

from p2pmed.medical.care.vaccines.doses import TD, TD_FROM_MONTHS, Dose
from p2pmed.medical.care.vaccines.engine import later
from p2pmed.medical.care.vaccines.schedule import Span, Vaccine
from p2pmed.medical.record.typed.fields import CVX
from p2pmed.medical.record.typed.resources import Coding
from p2pmed.medical.supply.medicines import CheckedOrder
from p2pmed.values import Value

NAMES: Final = {
    "01": "DTP",
    "03": "MMR",
    "05": "Measles",
    "09": "Td",
    "94": "MMRV",
    "102": "DTP-Hib-HepB",
    "110": "DTaP-HepB-IPV",
    "116": "RV5",
    "120": "DTaP-Hib-IPV",
    "130": "DTaP-IPV",
    "146": "DTaP-IPV-Hib-HepB",
}
"""Short names of CVX codes that stand on another vaccine's line."""
PRIMARY_DOSES: Final = 3
TD_ONLY_MONTHS: Final = 7 * 12
BCG: Final = "19"
_PROPER_NAMES: Final = {name.casefold(): name for name in NAMES.values()}


class Product(Value, kw_only=True):
    """What was given."""

    line: Vaccine
    word: str
    """One of the line's ``products``."""
    name: str

    @property
    def is_usual(self) -> bool:
        """Whether it is the vaccine that the line is named after."""
        return self.word == self.line.products[0]

    @property
    def is_live(self) -> bool:
        """Whether it is a live vaccine. Schedules do not mark BCG, which needs no interval."""
        return self.line.live or BCG in self.line.products

    @property
    def order(self) -> CheckedOrder:
        """For the gate. Td stands on the line of pentavalent, and has none of its other parts."""
        words = (self.word, *([] if self.word in TD else [self.line.name]))
        known_as = tuple(each for each in words if each and not each.isdecimal())
        return CheckedOrder(
            medicine=self.name,
            daily=None,
            ingredients=(*known_as, *(["td"] if self.word in TD else [])),
            is_vaccine=True,
            is_live=self.is_live,
        )

    @property
    def coding(self) -> Coding | str:
        """How a record names it, so that the line knows it again."""
        if self.word.isdecimal():
            return Coding(self.word, CVX, self.name)
        return self.name if self.name.casefold() in self.line.products else self.word


def named(line: Vaccine, word: str) -> Product:
    """The product ``word`` of a line; the line's own code or name means its first one."""
    if word in (line.code, line.name.casefold(), line.products[0]):
        return Product(line=line, word=line.products[0], name=line.name)
    name = NAMES.get(word, f"CVX {word}") if word.isdecimal() else _PROPER_NAMES.get(word, word)
    return Product(line=line, word=word, name=name)


def next_of(line: Vaccine, birth: date, dose: int, day: date) -> Product:
    """What the next dose of a line is given with: Td for boosters from four years on, and for every
    dose from seven on. No clinician has confirmed it.
    """
    months = TD_FROM_MONTHS if dose > PRIMARY_DOSES else TD_ONLY_MONTHS
    words = [word for word in line.products if word in TD]
    is_td = words and day >= later(birth, Span(months=months))
    return named(line, words[0] if is_td else line.code)


def others_of(line: Vaccine) -> list[Product]:
    """The further products of a line that people know by name, to choose from."""
    return [named(line, word) for word in line.products[1:] if word in NAMES]


def line_for(schedule: Sequence[Vaccine], words: Collection[str]) -> Vaccine | None:
    """The line of a dose. A combination counts on several, and is stock of one: the one that has
    it nearest to the front.
    """
    places = [
        (place, number)
        for number, line in enumerate(schedule)
        for place, word in enumerate(line.products)
        if word in words
    ]
    return schedule[min(places)[1]] if places else None


def product_in(line: Vaccine, dose: Dose) -> Product:
    """What a recorded dose of ``line`` was; its code says more than its name."""
    words = [word for word in line.products if word in dose.products]
    found = named(line, next((word for word in words if word.isdecimal()), words[0]))
    return found if found.is_usual else Product(line=line, word=found.word, name=dose.name)
