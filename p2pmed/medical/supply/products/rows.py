"""The table of products, and what is asked of it."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Annotated, Final

import msgspec

from p2pmed.errors import DecodeError, Invalid
from p2pmed.kinds.fields import CodeText, Gtin, gtin_check_digit
from p2pmed.kinds.published_tables import PublishedTable, oversees
from p2pmed.kinds.registry import Member
from p2pmed.kinds.tables import NewestWinsRow
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.products.stability import Band, bands_fault
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.wire import codec
from p2pmed.wire.codec import Text, Wire

KEPT_COLD: Final = "cold"
"""It is kept at 2 to 8 °C."""
FREEZE_SENSITIVE: Final = "freeze-sensitive"
FREEZE_DRIED: Final = "freeze-dried"
ORAL_POLIO: Final = "oral-polio"
HEAT_MARKED: Final = "heat-marked"
"""Each vial has a mark that darkens with heat."""
KEEPING: Final = (KEPT_COLD, FREEZE_SENSITIVE, FREEZE_DRIED, ORAL_POLIO, HEAT_MARKED)

Line = Annotated[str, msgspec.Meta(max_length=160)]
UnitsInPack = Annotated[int, msgspec.Meta(ge=0, le=1_000_000)]


class Product(Wire):
    """What one GTIN stands for."""

    gtin: Gtin
    name: Annotated[str, msgspec.Meta(min_length=2, max_length=160)]
    """With its strength: "Amoxicillin 250 mg tablets"."""
    unit: Line
    """What is counted in it: "tablet", "dose", "ml"."""
    units: UnitsInPack
    """In a pack; 0 if nobody has said."""
    maker: Text
    """The place of the manufacturer to which the GTIN belongs; empty: not known."""
    keeping: Annotated[tuple[CodeText, ...], msgspec.Meta(max_length=8)]
    """``cold``, ``freeze-sensitive`` and so on; empty: on any shelf."""
    stability: Annotated[tuple[Band, ...], msgspec.Meta(max_length=8)] = ()
    """For how long it may be warmer than it is kept; empty: its maker has not said."""
    outside_days: Annotated[int, msgspec.Meta(ge=0, le=60)] = 0
    """For so long its label allows to take it out of the cold chain on purpose, once."""

    @property
    def fault(self) -> str:
        """A check digit that is wrong, or bands that are no table."""
        if gtin_check_digit(self.gtin[:13]) != self.gtin[13:]:
            return "gtin: a digit is off"
        return bands_fault(self.stability)


class Said(NewestWinsRow):
    """The last word of one manufacturer, or of the authorities."""

    place: Text
    """Of the manufacturer; empty for an authority."""
    product: Product


class ProductRow(Wire):
    """All that was said of a GTIN, by place: so every ledger, with an order of its own, comes to
    the same answer.
    """

    said: tuple[Said, ...]

    def after(self, new: Said) -> ProductRow:
        """With a further word, unless a newer one of that place is here."""
        words = {each.place: each for each in self.said}
        held = words.setdefault(new.place, new)
        words[new.place] = max(held, new, key=_age)
        return ProductRow(said=tuple(words[place] for place in sorted(words)))

    @property
    def official(self) -> Product | None:
        """What an authority said last."""
        return next((each.product for each in self.said if not each.place), None)

    @property
    def makers(self) -> tuple[str, ...]:
        """To whom it may belong: several until an authority names one; empty if nobody knows."""
        official = self.official
        if official is not None and official.maker:
            return (official.maker,)
        return tuple(each.place for each in self.said if each.place)

    @property
    def product(self) -> Product | None:
        """What it stands for; ``None`` where only manufacturers speak, and differ."""
        received = [each for each in self.said if each.place in ("", *self.makers)]
        if len(self.makers) <= 1:
            return max(received, key=_age).product
        alike = {msgspec.structs.replace(each.product, maker="") for each in received}
        return self.official or (alike.pop() if len(alike) == 1 else None)


def _age(said: Said) -> tuple[int, bytes]:
    return said.hlc, said.id


class _Products(PublishedTable[ProductRow]):
    """What each place has said is taken back by itself, under the GTIN and that place."""

    def parts_of(self, key: bytes, row: ProductRow) -> dict[bytes, NewestWinsRow]:
        return {key + each.place.encode(): each for each in row.said}

    def joined(self, parts: list[Said]) -> ProductRow:
        return ProductRow(said=tuple(parts))

    def read_part(self, key: bytes, raw: bytes) -> Said:
        said = codec.decode(raw, Said)
        if key != (said.product.gtin + said.place).encode() or said.place not in (
            "",
            said.product.maker,
        ):
            raise DecodeError("a row under another key")
        return said


def _is_own(member: Member, key: bytes) -> bool:
    makes = "manufacturer" in member.roles
    return makes and key[14:] == member.place.encode() if key[14:] else oversees(member)


PRODUCTS: Final = _Products("product_of_gtin", ProductRow, b"gt", _is_own)
"""Key: GTIN (14)."""


def singular_unit(unit: str) -> str:
    """``tablet`` of ``tablets``, as people write a unit into a table."""
    word = re.fullmatch(r"(\w+(?:x|ch|ss))es|(\w+[^su])s", unit)
    return word[1] or word[2] if word else unit


def product_of(view: Readable, gtin: str) -> Product | None:
    """What was published of a GTIN."""
    row = PRODUCTS.get(view, gtin.encode("ascii"))
    return row.product if row is not None else None


def products(view: Readable) -> Iterator[tuple[Product, bool]]:
    """All that are published, by GTIN, and whether that is certain: where manufacturers contradict
    each other, what each of them said.
    """
    for _, row in PRODUCTS.scan(view):
        product = row.product
        if product is not None:
            yield product, True
        else:
            yield from ((each.product, False) for each in row.said)


def makers_of(view: Readable, gtin: str) -> tuple[str, ...]:
    """The places of the manufacturers to which a GTIN may belong; empty if nobody has said."""
    row = PRODUCTS.get(view, gtin.encode("ascii"))
    return row.makers if row is not None else ()


def is_maker(view: Readable, device: bytes, gtin: str) -> bool:
    """Whether ``device`` stands where the product is made, as far as that was published."""
    known = member(view, device)
    if known is None or "manufacturer" not in known.roles:
        return False
    makers = makers_of(view, gtin)
    return not makers or known.place in makers


def keeping_of(words: list[str], where: str) -> tuple[str, ...]:
    """How a product is kept. Raises ``Invalid`` for a word that means nothing here."""
    strange = [each for each in words if each not in KEEPING]
    if strange:
        hint = say("one or several of {0}", ", ".join(KEEPING))
        raise Invalid(
            say("{0}: keeping: {1} means nothing here", where, repr(strange[0])), hint=hint
        )
    kept = dict.fromkeys(words)
    return tuple(dict.fromkeys([KEPT_COLD, *kept])) if kept else ()
