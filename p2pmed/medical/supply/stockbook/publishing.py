"""The numbers that an authority publishes for stock, gifts, equipment and waste."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any, Final

from p2pmed.functions.columns import columns
from p2pmed.functions.desk import Desk, Receipt
from p2pmed.functions.finding import built
from p2pmed.functions.function import Says, act
from p2pmed.medical.supply.stockbook.norms import norms_under, read_norms
from p2pmed.sentences import say
from p2pmed.values import Value
from p2pmed.wire.codec import Wire

__all__ = ["NormLine", "Norms", "StockNorms", "write"]

KIND: Final = "stock.move"


class NormLine(Value, kw_only=True):
    """One number or class."""

    name: str
    value: int
    text: str


class Norms(Value, kw_only=True):
    """All that count here."""

    norms: tuple[NormLine, ...]
    published: bool
    """Whether an authority has published any; else these are start values."""


def listed(answer: Mapping[str, Any]) -> list[str]:
    """The table as lines."""
    rows = [(each["name"], each["value"], each["text"]) for each in answer["norms"]]
    unsure = [] if answer["published"] else [say("start values: no authority has confirmed them")]
    return [*columns(rows, empty=say("nothing")), *unsure]


async def write(desk: Desk, body: Wire) -> Receipt:
    """Submit it. Raises ``ConfigError`` where the ledger's rules do not know it yet."""
    return await desk.submit(body)


class StockNorms:
    """Tolerances, intervals and classes."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(words=listed)
    def norms(self) -> Norms:
        """The numbers that count here: tolerances, intervals, classes of waste."""
        found, published = norms_under(self._desk.state(), "")
        lines = (NormLine(name=name, value=n.value, text=n.text) for name, n in found.items())
        return Norms(norms=tuple(lines), published=published)

    @act(example="norms.json")
    async def publish(
        self, table: Annotated[Mapping[str, Any], Says(form="json", help="a file of norms")]
    ) -> Receipt:
        """Publish such numbers; an authority, a county or a regulator can."""
        return await write(self._desk, built(lambda: read_norms(table)))
