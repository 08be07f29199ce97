"""The numbers that an authority publishes for stock, gifts, equipment and waste."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any, Final

from p2pmed.errors import Invalid
from p2pmed.functions.answers import Written
from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.sheet_tables import Lines, Sheet, read_sheet
from p2pmed.functions.table_files import IgnoredContent, left_out_lines
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.medical.supply.stockbook.norms import StockNorms as NormsBody
from p2pmed.medical.supply.stockbook.norms import known_names, norms_under, read_norms
from p2pmed.sentences import join_sentences, say, say_as, say_instead, say_key
from p2pmed.values import Value
from p2pmed.wire.codec import Wire

__all__ = ["NormLine", "Norms", "PublishedNorms", "StockNorms", "submit_stock_body"]

MEANINGS: Final = {
    "device.faulty-days": say("days after which a fault counts as long"),
    "gift.carton-kg": say("heaviest carton of a gift, in kg"),
    "gift.days-to-expiry": say("days that a gift must keep at least"),
    "gift.patients": say("fewest patients in a sum that a donor sees"),
    "quality.report-days": say("days within which a report is due"),
    "resources.count-days": say("days after which stock is counted again"),
    "resources.cover-days": say("days that the stock should last after an order"),
    "resources.short-days": say("stock is low if it lasts fewer days than this"),
    "stock.soon-days": say("days before expiry from which a lot is marked"),
    "waste.bag-grams": say("grams by which a bag's weight may differ"),
    "waste.bag-percent": say("percent by which a bag's weight may differ"),
    "waste.trip-percent": say("percent by which a trip's weight may differ"),
    "waste.weeks-of-one-sign": say("weeks in a row in which weights may differ the same way"),
}
"""What each norm sets, for pages on which its English name says nothing."""


class NormLine(Value, kw_only=True):
    """One number or class."""

    name: str
    """The norm's name."""
    value: int
    """The delivery note’s number."""
    text: str
    """Its text."""


class Norms(Value, kw_only=True):
    """All that count here."""

    norms: tuple[NormLine, ...]
    published: bool
    """Whether an authority has published any; else these are start values."""


class PublishedNorms(Written, kw_only=True):
    """Norms that were published."""

    norms: int
    """How many norms were published."""
    left_out: IgnoredContent | None = None


def _read(table: Mapping[str, Any]) -> tuple[NormsBody, IgnoredContent | None]:
    return read_sheet(
        table, SHEET, lambda rows: validated_body(lambda: known_names(read_norms(rows)))
    )


def _of_lines(lines: Lines) -> dict[str, Any]:
    for where, row in lines:
        if not {"value", "text"} & set(row):  # it would withdraw the norm
            raise Invalid(say("{0}: the value is not a number", where), code="not-a-number")
    sources = dict.fromkeys(row.pop("source") for _, row in lines if "source" in row)
    return {"source": "; ".join(sources), "norms": [row for _, row in lines]}


SHEET: Final[Sheet] = Sheet(
    vocabulary="norms",
    columns=("name", "value", "text"),
    needed=("name", "value"),
    example="name,value,source\nstock.soon-days,90,Example\ndevice.months.ventilator,6,\n",
    loaded_by="stock.publish",
    table=_of_lines,
    counts=("value",),
)


def published(answer: Mapping[str, Any]) -> list[str]:
    """What was published, and what of the file was not."""
    count = say("norms: {0}", answer["norms"])
    return [count, *left_out_lines(answer), *verdict_lines(answer)]


def _called(name: str) -> str:
    """A norm's name; on a translated page it follows what the norm sets."""
    group, _, last = name.rpartition(".")
    kind = say_as("code", last)
    of_lists = {
        "device.months": say("months between checks: {0}", kind),
        "quality.target": say("target in percent"),
        "waste.class": say("hours that a bag may wait: {0}", kind),
    }
    meaning = MEANINGS.get(name) or of_lists.get(group, "")
    return say_instead(name, join_sentences(" ", (meaning, say_key(name))))


def listed(answer: Mapping[str, Any]) -> list[str]:
    """The table as lines."""
    rows = [
        (_called(str(e["name"])), e["value"], say_as("title", e["text"])) for e in answer["norms"]
    ]
    unsure = [] if answer["published"] else [say("start values: no authority has confirmed them")]
    return [*column_lines(rows, empty=say("nothing")), *unsure]


async def submit_stock_body(desk: Desk, body: Wire) -> Receipt:
    """Submit it. Raises ``ConfigError`` where the ledger's rules do not know it yet."""
    return await desk.submit(body)


class StockNorms:
    """Tolerances, intervals and classes."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(ALL_STAFF, words=listed)
    def norms(self) -> Norms:
        """Show this facility's stock standards: tolerances, intervals and classes of waste."""
        found, published = norms_under(self._desk.state(), "")
        lines = (NormLine(name=name, value=n.value, text=n.text) for name, n in found.items())
        return Norms(norms=tuple(lines), published=published)

    async def publish(self, table: Mapping[str, Any]) -> Receipt:
        """Publish stock norms, such as tolerances and intervals; for an authority, a county or a
        regulator.
        """
        return (await self.publish_file(table)).receipt

    @act(ADMIN_ROLES, name="publish", example="norms.xlsx", words=published)
    async def publish_file(
        self,
        table: Annotated[
            Mapping[str, Any], Says(form="json", sheet=SHEET, help="a file of standards")
        ],
    ) -> PublishedNorms:
        """Publish standards for stock, donations, equipment and waste.

        An authority, a county or a regulator does that.
        """
        self._desk.days.must_be_sure()
        body, left_out = await self._desk.reading(table, lambda _: _read(table))
        receipt = await write_table(self._desk, SHEET, [body], len(body.norms))
        return PublishedNorms(receipt=receipt, norms=len(body.norms), left_out=left_out)
