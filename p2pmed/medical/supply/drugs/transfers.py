"""Packs that a county sends to an adopted village, which is another network: ``drug.ship`` 2.

Nobody there can sign a receipt in this network, so here the packs change hands at once. The
county's home in the village's network then ships them in the ordinary way. ``spec/adoption.md``.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from p2pmed.functions.desk import Desk
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.drugs import custody
from p2pmed.medical.supply.drugs.contents import contents_of
from p2pmed.medical.supply.drugs.packs import Commission
from p2pmed.medical.supply.drugs.rows import (
    LOT_TABLE,
    PACK_TABLE,
    Pack,
    PackRow,
    PackState,
    lot_key,
    pack_key,
)
from p2pmed.medical.supply.products import DescribeProducts, product_of
from p2pmed.mesh.membership import member
from p2pmed.values import replace
from p2pmed.wire.codec import Wire


class Transfer(custody.Ship):
    """``drug.ship``, version 2: packs go to a device of another network, or come back from one."""


def _check(act: Act[Transfer], view: View) -> Checked:
    def keeps(act: Act[Transfer], view: View, holder: bytes) -> bool:
        if member(view, holder) is None:
            return act.body.to == act.entry.author
        return custody.shares_shelf(act, view, holder)

    return custody.check_leaving(act, view, keeps)


def shipped_again(entry: bytes, body: Transfer, here: Readable, office: Desk) -> Iterator[Wire]:
    """What ships the packs of a transfer in the other network, unless they have come back."""
    lots: dict[tuple[str, str, int, bytes], list[str]] = {}
    sent = (each for each in body.units if (row := _row(here, each)) and row.last == entry)
    there, packs = office.state(), tuple(each for each in sent if not _has_left(office, each))
    for pack in packs:
        if (row := _row(here, pack)) and _row(there, pack) is None:
            lots.setdefault((pack.gtin, row.lot, row.expiry, row.maker), []).append(pack.serial)
    for (gtin, lot, expiry, maker), serials in lots.items():
        if (product := product_of(here, gtin)) and product_of(there, gtin) is None:
            yield DescribeProducts((product,))
        known = LOT_TABLE.get(there, lot_key(gtin, lot))
        yield Commission(gtin, lot, expiry, tuple(serials), (known and known.maker) or maker)
    yield from contents_of(here, packs)
    if packs:
        yield custody.Ship(packs, body.to)


def _has_left(office: Desk, pack: Pack) -> bool:
    """Whether that home has shipped the pack already, which it forgets when it is restored."""
    row = _row(office.state(), pack)
    if row is None or (row.state, row.holder) == (PackState.HELD, office.key):
        return False
    return (first := office.find(row.commission)) is not None and first.author == office.key


def _row(state: Readable, pack: Pack) -> PackRow | None:
    return PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial))


KINDS: Final[tuple[Kind[Any], ...]] = (
    replace(
        custody.KINDS[0],
        version=2,
        body=Transfer,
        check=_check,
        apply=lambda act, view: custody.hand_to(act.body.to, view, act.body.units, act.entry.id),
        roles=role_texts(Role.COUNTY),
        since=7,
        rules="As version 1, but the addressee need not be a member, and holds the packs at once. "
        "The author may send to itself what no member holds.",
    ),
)
