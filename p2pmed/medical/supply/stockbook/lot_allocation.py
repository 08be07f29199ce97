"""Which lots and gifts a quantity is taken from, where nobody said.

Rule: a lot is read off the goods and never guessed. The gift is not printed on them: of one lot of
two givers, each has its share by quantity. What is taken beyond the balance belongs to no gift.
"""

from __future__ import annotations

from collections.abc import Iterable

from p2pmed.kinds.fields import Day
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.stockbook.rules import (
    Held,
    MovementEnd,
    StockMovement,
    stock_balances_at,
)


def shares(held: Iterable[tuple[bytes, int]], wanted: int) -> dict[bytes, int]:
    """``wanted`` by gift, in proportion to what is held; whole units, and none for nothing."""
    there = {gift: quantity for gift, quantity in sorted(held) if quantity > 0}
    total = sum(there.values())
    taken = min(wanted, total)
    found = {gift: taken * quantity // total for gift, quantity in there.items()}
    rests = sorted(there, key=lambda gift: (-(taken * there[gift] % total), gift))
    for gift in rests[: taken - sum(found.values())]:
        found[gift] += 1
    found[b""] = found.get(b"", 0) + wanted - taken
    return {gift: quantity for gift, quantity in found.items() if quantity}


def there(state: Readable, end: MovementEnd, item: str) -> list[Held]:
    """What lies at one end of an item, by lot and gift."""
    return [
        each for each in stock_balances_at(state, end.place) if (each.end, each.item) == (end, item)
    ]


def moves_per_donation(
    state: Readable,
    *,
    item: str,
    lot: str,
    quantity: int,
    source: MovementEnd,
    target: MovementEnd,
    reason: str,
    gift: bytes | None = None,
    expiry: Day = 0,
    evidence: str = "",
) -> tuple[StockMovement, ...]:
    """One movement for each gift that is in the quantity; ``gift`` where somebody knows it."""
    if gift is None:
        lots = (each for each in there(state, source, item) if each.lot == lot)
        parts = shares(((each.gift, each.quantity) for each in lots), quantity)
    else:
        parts = {gift: quantity}
    return tuple(
        StockMovement(
            item=item,
            lot=lot,
            quantity=part,
            source=source,
            target=target,
            reason=reason,
            gift=each,
            expiry=expiry,
            evidence=evidence,
        )
        for each, part in parts.items()
    )
