"""A pharmacy at a clinic's place is its dispensary, or a shop with its own shelf and drawer.

Rule: the answer decides only shelf and drawer, never keys or membership. A shop's stock book is
that of a place of its own below the facility's. So is the stock book of a laptop that the clinic at
its place has not admitted. Implements ``spec/stock.md``, clause 3a.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Conflict
from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import refuse_named_patient, transaction
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.kinds.tables import NewestWinsRow, Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.clinic_laptops import (
    SHELF_KEEPERS,
    ShelfKeeper,
    is_clinic_laptop,
    laptops_with,
)
from p2pmed.mesh.colleagues import is_refused
from p2pmed.mesh.membership import APART_SINCE, MEMBER_TABLE, member, needs_admission_since
from p2pmed.mesh.pharmacies import is_pharmacy_beside_clinic
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.ledger.transaction import Entry

SINCE: Final = 12
SHOP: Final = "stock.shop"
_BELOW: Final = "/(shop)"
_SEPARATE_SHELF: Final = re.compile(r"/\((?:shop|[0-9a-f]{8})\)\Z")
_NOW: Final = 2**62
_SHELF_AND_DRAWER: Final = ("stock.", "drug.", "cashier.", "prescription.give", "vaccine.open")
"""The beginnings of the names of the types whose meaning depends on the answer."""
_ON_NO_SHELF: Final = (SHOP, "stock.item", "drug.seen", "drug.recall", "drug.redate")


class StockShop(Wire):
    """``stock.shop``: whether the author is a shop from now on, or the clinic's dispensary."""

    is_shop: bool


class _Answer(NewestWinsRow):
    is_shop: bool


_ANSWERS: Final = Table("stock_shop", _Answer, b"kH")
"""Key: device (32) + id of the entry (32)."""


@transaction(
    SHOP,
    StockShop,
    refuse_named_patient,
    ordered=False,
    roles=role_texts(Role.PHARMACY),
    since=SINCE,
    title="answer whether a pharmacy is a shop",
    concerns=CONCERNS_INVOLVED,
)
def _answer(act: Act[StockShop], view: View) -> None:
    """Never refused; it speaks of its author."""
    entry = act.entry
    row = _Answer(hlc=entry.envelope.hlc, id=entry.id, is_shop=act.body.is_shop)
    _ANSWERS.put(view, row, entry.author, entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_answer,)


def is_shop(state: Readable, device: bytes, hlc: int = _NOW) -> bool:
    """Whether a device is a shop; or was one at the time ``hlc``."""
    answers = ((e.hlc, e.id, e.is_shop) for _, e in _ANSWERS.scan(state, device) if e.hlc <= hlc)
    return max(answers, default=(0, b"", False))[2]


def shop_of(place: str) -> str:
    """The place under which the stock book has the shop at a facility."""
    return place + _BELOW


def facility_of(place: str) -> str:
    """The facility at which a place of the stock book lies. Its lists and keys hold there."""
    return _SEPARATE_SHELF.sub("", place) if place.endswith(")") else place


def facility_in_edition(place: str, edition: int) -> str:
    """As ``facility_of``, for a rule: shops are of edition 12, and outsiders' shelves of 14."""
    if edition >= APART_SINCE:
        return facility_of(place)
    return place.removesuffix(_BELOW) if edition >= SINCE else place


def outsiders_shelf(place: str, founder: bytes) -> str:
    """The place in the stock book of a clinic that the one at ``place`` has not admitted."""
    return f"{place}/({founder[:4].hex()})"


def note_keeper(act: Act[Any], view: View, places: Iterable[str]) -> None:
    """Record that a clinic's laptop has booked on its place's shelf, if ``places`` has that."""
    key = act.entry.author, act.member.place.encode()
    if act.edition < APART_SINCE or not is_clinic_laptop(act.member):
        return
    if act.member.place in places and SHELF_KEEPERS.get(view, *key) is None:
        SHELF_KEEPERS.put(view, ShelfKeeper(), *key)


def store_of(desk: Desk, device: bytes, hlc: int = _NOW) -> str:
    """The place in the stock book of a device's shelf; empty for an unknown device."""
    known = member(desk.state(), device)
    return _shelf_at(desk, known.place if known else "", device, hlc)


def store_place(desk: Desk) -> str:
    """The place in the stock book of this computer's shelf."""
    return _shelf_at(desk, desk.describe(desk.key).place or "", desk.key, _NOW)


def _shelf_at(desk: Desk, place: str, device: bytes, hlc: int) -> str:
    state = desk.state()
    if is_shop(state, device, hlc):
        return shop_of(place)
    if not needs_admission_since(state, device) or _keeps_shelf(state, place, device):
        return place
    clinic = clinic_of(desk, device)
    if not clinic.is_outsider:
        return place
    if any(_keeps_shelf(state, place, each) for each in laptops_with(state, device)):
        return place
    return outsiders_shelf(place, clinic.founder)


def _keeps_shelf(state: Readable, place: str, device: bytes) -> bool:
    """Whether a laptop has goods on its place's shelf, from before it met the other clinic.

    They would vanish from its lists with a new shelf, so it shares that one until it is refused.
    """
    has_booked = SHELF_KEEPERS.get(state, device, place.encode()) is not None
    return has_booked and not is_refused(state, device)


def shops_at(state: Readable, place: str) -> list[bytes]:
    """The devices at a facility that are its shop."""
    return [
        key for key, row in MEMBER_TABLE.scan(state) if row.place == place and is_shop(state, key)
    ]


def is_unanswered(desk: Desk) -> bool:
    """Whether this is a pharmacy beside a clinic that has not said yet which of the two it is."""
    state = desk.state()
    if not is_pharmacy_beside_clinic(state, member(state, desk.key)):
        return False
    return desk.knows(SHOP, 1) and next(iter(_ANSWERS.scan(state, desk.key)), None) is None


def must_have_answered(desk: Desk, kinds: Iterable[str], written: Iterable[Entry]) -> None:
    """Raise ``Conflict`` for a pharmacy's first use of a shelf or drawer that may be the clinic's.

    ``kinds`` are to be written. One whose ``written`` entries have used them keeps sharing them.
    """
    if not any(map(_uses_shelf_or_drawer, kinds)) or not is_unanswered(desk):
        return
    if not any(_uses_shelf_or_drawer(each.kind) for each in written):
        raise Conflict(
            "Is this pharmacy the clinic’s dispensary, or a shop of its own?",
            hint="an administrator answers once: `p2pmed stock shop`, or with `--dispensary`",
            code="shop-or-dispensary",
        )


def _uses_shelf_or_drawer(kind: str) -> bool:
    return kind.startswith(_SHELF_AND_DRAWER) and kind not in _ON_NO_SHELF


def is_in_drawer(desk: Desk, author: bytes, at_ms: int) -> bool:
    """Whether a receipt's money lies in this computer's drawer. Before they parted, both had it."""
    state, hlc = desk.state(), (at_ms + 1 << 16) - 1
    is_of_shop = is_shop(state, author, hlc)
    if not is_shop(state, desk.key):
        return not is_of_shop or store_of(desk, author, hlc) != shop_of(store_place(desk))
    shops = shops_at(state, facility_of(store_place(desk)))
    return is_of_shop or not any(is_shop(state, each, hlc) for each in shops)
