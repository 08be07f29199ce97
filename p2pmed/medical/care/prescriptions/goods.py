"""The goods with which a prescription was filled: product, amount and lots. Pure.

They are lines of ``PharmacyDispensing.packs``, sealed with the prescription's key and so as
restricted as its medicine. A further field would close the whole entry to clinics that run an
earlier release.
"""

from __future__ import annotations

import re
from typing import Final

from p2pmed.medical.care.prescriptions.contents import PACKS_MAX, PharmacyDispensing
from p2pmed.medical.supply.medicines import BILL_BYTES, Unit
from p2pmed.values import Redacted
from p2pmed.wire.hashing import labelled_digest

_LOT: Final = "lot "
_JOINT: Final = re.compile(", (?=lot |pack )")
_IN_ONE_LINE: Final = 32
_PRODUCT: Final = re.compile(
    rf"(given|sold) (\d{{1,9}}) ({'|'.join(Unit)}) (?:(\d{{1,9}}) free )?(item|gtin|of) (.+)",
    re.DOTALL,
)


class FilledGoods(Redacted, kw_only=True):
    """The product, amount and lots with which a prescription was filled.

    One of ``code``, ``gtin`` and ``name`` is stored.
    """

    count: int
    unit: Unit
    code: str = ""
    gtin: str = ""
    name: str = ""
    lots: tuple[str, ...] = ()
    donated: int = 0
    is_for_customer: bool = False
    """Whether the patient's record did not open at the pharmacy."""

    def lines(self) -> tuple[str, ...]:
        """Spell it for ``PharmacyDispensing.packs``."""
        names = {"gtin": self.gtin, "item": self.code, "of": self.name}
        product = next(f"{word} {value}" for word, value in names.items() if value)
        product = f"{self.donated} free {product}" if self.donated else product
        how = "sold" if self.is_for_customer else "given"
        return f"{how} {self.count} {self.unit.value} {product}", *(_LOT + e for e in self.lots)


def joined_to_fit(lines: tuple[str, ...]) -> tuple[str, ...]:
    """Join lots and serial numbers if ``PharmacyDispensing.packs`` has too few lines for them."""
    if len(lines) <= PACKS_MAX:
        return lines
    first, *numbers, last = lines  # the last may be a substitute's count
    starts = range(0, len(numbers), _IN_ONE_LINE)
    return first, *(", ".join(numbers[at : at + _IN_ONE_LINE]) for at in starts), last


def _lines(dispensed: PharmacyDispensing) -> tuple[str, ...]:
    return dispensed.packs[0], *(
        each for line in dispensed.packs[1:] for each in _JOINT.split(line)
    )


def goods_in(dispensed: PharmacyDispensing) -> FilledGoods | None:
    """Read the goods of a supply; ``None`` for one from before version 0.8."""
    if not (found := _PRODUCT.fullmatch(dispensed.packs[0]) if dispensed.packs else None):
        return None
    how, count, unit, donated, word, product = found.groups()
    return FilledGoods(
        count=int(count),
        unit=Unit(unit),
        donated=int(donated or 0),
        code=product if word == "item" else "",
        gtin=product if word == "gtin" else "",
        name=product if word == "of" else "",
        lots=tuple(each.removeprefix(_LOT) for each in _lines(dispensed) if each.startswith(_LOT)),
        is_for_customer=how == "sold",
    )


def after_goods(dispensed: PharmacyDispensing) -> tuple[str, ...]:
    """The other lines of ``PharmacyDispensing.packs``: serial numbers, and a substitute's count."""
    goods = goods_in(dispensed)
    return _lines(dispensed)[len(goods.lines()) :] if goods else dispensed.packs


def bill_of_supply(key: bytes, given: bytes) -> bytes:
    """The secret name of the bill for the transaction ``given``, by the prescription's key."""
    return labelled_digest("bill", key + given)[:BILL_BYTES]
