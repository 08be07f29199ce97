"""``node.products``: what GTINs stand for, published and found."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import islice
from typing import Annotated, Any, Final

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.answers import Written
from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.published_loads import in_transactions, write_table
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.sheet_tables import LIST_CHARS_MAX
from p2pmed.functions.table_files import IgnoredContent, left_out_lines
from p2pmed.kinds.roles import OVERSEER_ROLES, Role
from p2pmed.medical.supply.products.rows import Product, makers_of, products, singular_unit
from p2pmed.medical.supply.products.rules import PRODUCTS_MAX, DescribeProducts
from p2pmed.medical.supply.products.stability import band_text
from p2pmed.medical.supply.products.table_file import SHEET, read_products
from p2pmed.mesh.membership import member
from p2pmed.sentences import join_sentences, say, say_count
from p2pmed.values import Value

__all__ = ["Catalogue", "Described", "Products"]

SHOWN_MAX: Final = 200


class Described(Written, kw_only=True):
    """Products that were published."""

    products: int
    """How many products were published."""
    left_out: IgnoredContent | None = None


class Known(Value, kw_only=True):
    """A product, as it was published."""

    gtin: str
    name: str
    """The product's name."""
    unit: str
    """What a pack's content is counted in."""
    units: int
    """How many of those a pack holds."""
    maker: str
    """Who makes it."""
    keeping: tuple[str, ...]
    """How it must be kept."""
    stability: tuple[str, ...] = ()
    """For how long it may be warmer: ``8..25=72h``."""
    outside_days: int = 0
    """For how long its label allows to take it out of the cold chain on purpose."""
    doubtful: bool = False
    """Another manufacturer says something else of this GTIN."""


class Catalogue(Value):
    """Products that were found."""

    products: tuple[Known, ...]


def _described(answer: Mapping[str, Any]) -> list[str]:
    return [
        say_count(answer["products"], "product"),
        *left_out_lines(answer),
        *verdict_lines(answer),
    ]


def _listed(answer: Mapping[str, Any]) -> list[str]:
    rows = [
        (
            row["gtin"],
            row["name"],
            say_count(row["units"], singular_unit(row["unit"])),
            join_sentences(" ", (*row["keeping"], *row["stability"])),
            say("outside the cold chain for {0}", say_count(row["outside_days"], "day"))
            if row["outside_days"]
            else "",
            say(
                "UNCERTAIN: this is according to {0}, but another manufacturer disagrees",
                row["maker"],
            )
            if row["doubtful"]
            else "",
        )
        for row in answer["products"]
    ]
    return column_lines(rows, empty=say("no such product was published"))


class Products:
    """``node.products``: the name, contents and maker of each product code (GTIN)."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(ADMIN_ROLES, example="products.csv", words=_described)
    async def publish(
        self,
        table: Annotated[
            str,
            Says(
                form="table",
                sheet=SHEET,
                limit=LIST_CHARS_MAX,
                help="a table with the columns gtin, name, unit, units, maker, keeping, stability, "
                "outside",
            ),
        ],
    ) -> Described:
        """Publish the name, contents and maker of each product code (GTIN).

        An authority, a county or a regulator does that for all, and a manufacturer for its own.
        """
        me = member(self._desk.state(), self._desk.key)
        makes = me is not None and Role.MANUFACTURER.value in me.roles
        if me is not None and OVERSEER_ROLES.isdisjoint(me.roles) and not makes:
            raise Invalid(
                "only an authority or the manufacturer can say which product a bar code belongs to"
            )
        maker = me.place if me is not None and makes else ""
        found, left_out = await self._desk.by_size(len(table), read_products, table, maker)
        if me is not None and makes:
            self._are_free(found, me.place)
        bodies = await self._desk.by_size(
            len(table), in_transactions, DescribeProducts, found, PRODUCTS_MAX
        )
        receipt = await write_table(self._desk, SHEET, bodies, len(found))
        return Described(receipt=receipt, products=len(found), left_out=left_out)

    def _are_free(self, found: Sequence[Product], place: str) -> None:
        for each in found:
            makers = makers_of(self._desk.state(), each.gtin)
            if makers and place not in makers:
                raise Conflict(
                    say("{0} belongs to {1}", each.gtin, makers[0]),
                    hint=(
                        "if the bar code is yours, ask an authority to publish it with you as "
                        "the maker"
                    ),
                )

    @act(ALL_STAFF, name="list", example="amoxicillin", words=_listed)
    def find(
        self, text: Annotated[str, Says(help="part of a name or of a GTIN", limit=80)] = ""
    ) -> Catalogue:
        """Find products by their name or GTIN."""
        wanted = text.casefold().split()
        found = (
            Known(
                gtin=each.gtin,
                name=each.name,
                unit=each.unit,
                units=each.units,
                maker=each.maker,
                keeping=each.keeping,
                stability=tuple(map(band_text, each.stability)),
                outside_days=each.outside_days,
                doubtful=not certain,
            )
            for each, certain in products(self._desk.state())
            if all(word in f"{each.name} {each.gtin}".casefold() for word in wanted)
        )
        return Catalogue(tuple(islice(found, SHOWN_MAX)))
