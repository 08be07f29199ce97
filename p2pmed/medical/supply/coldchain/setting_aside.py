"""What is held, for people: grouped by cause and lot, and found by what they type."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.coldchain.answers import HeldItem
from p2pmed.medical.supply.coldchain.rows import ColdItem, Hold, all_holds
from p2pmed.medical.supply.products import product_of
from p2pmed.sentences import say
from p2pmed.values import Moment

SEE_LIST: Final = "see `p2pmed cold list`"


def held_items(view: Readable) -> tuple[HeldItem, ...]:
    """Everything that is held, a line for each cause and lot."""
    groups: dict[tuple[bytes, str, str, str], list[Hold]] = {}
    for hold in all_holds(view):
        key = (hold.cause, hold.item.gtin, hold.item.lot, hold.place)
        groups.setdefault(key, []).append(hold)
    return tuple(_line(view, holds) for holds in groups.values())


def _line(view: Readable, holds: Sequence[Hold]) -> HeldItem:
    first = holds[0]
    product = product_of(view, first.item.gtin)
    return HeldItem(
        gtin=first.item.gtin,
        name=product.name if product else "",
        lot=first.item.lot,
        serials=tuple(hold.item.serial for hold in holds if hold.item.serial),
        place=first.row.place,
        reason=first.row.reason,
        since=Moment(first.row.since),
        cause=first.cause,
        releaser=first.row.releaser.value,
        evidence=first.row.evidence,
    )


def find_hold(view: Readable, text: str) -> bytes:
    """The cause whose first digits somebody typed. Raises ``Invalid`` or ``NotFound``."""
    return find_by_id_prefix(
        dict.fromkeys(hold.cause for hold in all_holds(view)), text, "hold", SEE_LIST
    )


def chosen(view: Readable, cause: bytes, lots: Iterable[str]) -> tuple[str, tuple[ColdItem, ...]]:
    """The place and the items of a hold that a decision is about.

    Raises ``Invalid`` or ``NotFound`` where it holds several lots and nobody has said which were
    checked.
    """
    holds = [hold for hold in all_holds(view) if hold.cause == cause]
    known, wanted = dict.fromkeys(hold.item.lot for hold in holds), tuple(lots)
    if not holds:
        raise NotFound.of("hold", "these goods have already been released", hint=SEE_LIST)
    if not wanted and len(known) > 1:
        raise Invalid(
            say("the lots {0} are in quarantine: which of them were checked?", ", ".join(known)),
            hint="each lot is checked separately: choose one (--lot)",
        )
    strange = [lot for lot in wanted if lot not in known]
    if strange:
        raise NotFound(
            say("lot {0} is not part of this quarantine", repr(strange[0])), hint=SEE_LIST
        )
    items = tuple(hold.item for hold in holds if not wanted or hold.item.lot in wanted)
    return holds[0].row.place, items
