"""Boxes, as people handle them: packed, opened, looked into."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Annotated, Any, Final, TypeAlias

from p2pmed.errors import Invalid, NotFound, P2pmedError
from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.columns import column_lines, device_text, verdict_lines
from p2pmed.functions.desk import Desk, Device
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ALL_STAFF, STOCK_ROLES
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.kinds.shown_things import Thing
from p2pmed.medical.supply.drugs.box_rules import PackBox, UnpackBox
from p2pmed.medical.supply.drugs.boxes import around, box_name, packs_in
from p2pmed.medical.supply.drugs.codes import PackCode, pack_readings
from p2pmed.medical.supply.drugs.custody import PACKS_PER_ENTRY_MAX
from p2pmed.medical.supply.drugs.questions import ask_which_pack, parse_scanned_pack
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, Pack, pack_key
from p2pmed.medical.supply.products import product_of
from p2pmed.medical.supply.typed_lots import typed_lot_or_serial
from p2pmed.sentences import join_sentences, say, say_count
from p2pmed.values import Value, replace

__all__ = ["BoxContents", "Boxes", "PackedBox", "box_or_pack", "scanned_packs"]

SSCC: Final = "106141412345678908"


class PackedBox(Written, kw_only=True):
    """A box that was packed or opened."""

    box: str
    """The box's code."""
    packs: int
    """In it now, with those in the boxes inside it."""


class InBox(Value, kw_only=True):
    """Packs of one lot in a box."""

    gtin: str
    name: str
    """The product's name."""
    lot: str
    serials: tuple[str, ...]


class BoxContents(Value, kw_only=True):
    """What is in a box, and where it is."""

    box: str
    """The box's code."""
    inside: tuple[str, ...]
    """The boxes around it."""
    holder: Device | None
    lots: tuple[InBox, ...]
    record_incomplete: bool = False
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""


def _packed(answer: Mapping[str, Any]) -> list[str]:
    applied = answer["verdict"] == "applied"
    head = [say("{0}: {1}", answer["box"], say_count(answer["packs"], "pack"))] if applied else []
    return [*head, *verdict_lines(answer)]


def _contents(answer: Mapping[str, Any]) -> list[str]:
    rows = [
        (
            row["name"] or row["gtin"],
            say("lot {0}", row["lot"]),
            say_count(len(row["serials"]), "pack"),
            join_sentences(", ", row["serials"][:12])
            + (", ..." if len(row["serials"]) > 12 else ""),
        )
        for row in answer["lots"]
    ]
    where = [say("at {0}", device_text(answer["holder"]))] if answer["holder"] else []
    outer = [say("in {0}", join_sentences(" in ", answer["inside"]))] if answer["inside"] else []
    return [*where, *outer, *column_lines(rows, empty=say("no contents are recorded for this box"))]


def _box(desk: Desk, text: str) -> str:
    name = box_or_pack(text)
    if not name:
        raise Invalid.of(
            "box",
            "that is not a valid box number",
            hint="enter the 18 digits after (00), or the box's own code",
        )
    return name


def box_or_pack(text: str) -> str:
    """The name of a box by its SSCC or, as cases have, by a GTIN and a serial; empty if neither."""
    found = box_name(text)
    if found:
        return found
    try:
        code = pack_readings(text)[0]
    except P2pmedError:
        return ""
    return f"01{code.gtin}21{code.serial}" if code.serial else ""


def _box_shown(desk: Desk, box: str) -> Thing:
    return _box_thing(desk, _box(desk, box))


def _box_thing(desk: Desk, name: str) -> Thing:
    with desk.asking.reading(None):
        state = desk.state()
    rows = (
        PACK_TABLE.get(state, pack_key(each.gtin, each.serial)) for each in packs_in(state, name)
    )
    place = next((desk.describe(row.holder).place for row in rows if row), "")
    return Thing(topic="box", arguments=(name.encode(),), kept_at=place or "")


Box: TypeAlias = Annotated[str, Says(help="the box's number (SSCC), typed or scanned", find=_box)]
Scans: TypeAlias = Annotated[
    OneOrMore[str],
    Says(
        help="the full scanned code of each pack or box", metavar="code", items=PACKS_PER_ENTRY_MAX
    ),
]


def scanned_packs(desk: Desk, scans: Iterable[str]) -> tuple[tuple[Pack, ...], tuple[str, ...]]:
    """The packs and boxes that were scanned one after the other.

    Raises ``Invalid`` or ``NotFound`` for what is neither, or could be several.
    """
    state, packs, boxes = desk.state(), {}, {}
    for scan in scans:
        sscc = box_name(scan)
        if sscc:
            boxes[sscc] = True
            continue
        code = parse_scanned_pack(desk, scan, needed=("serial",))
        pack = Pack(gtin=code.gtin, serial=code.serial)
        if PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial)) is not None:
            packs[pack] = True
        elif next(packs_in(state, f"01{pack.gtin}21{pack.serial}"), None) is not None:
            boxes[f"01{pack.gtin}21{pack.serial}"] = True
        else:
            ask_which_pack(state, PackCode(gtin=pack.gtin, serial=pack.serial))
            packs[pack] = True  # the ledger says that it is unknown
    return tuple(packs), tuple(boxes)


class Boxes:
    """Packs in cases, cases on pallets."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(STOCK_ROLES, example=f"{SSCC} '(01)09506000134352(21)A0001'", words=_packed)
    async def pack(self, box: Box, scans: Scans) -> PackedBox:
        """Put packs or boxes into a box, so that they are shipped together."""
        packs, boxes = scanned_packs(self._desk, scans)
        body = validated_body(lambda: PackBox(box=box, units=packs, boxes=boxes))
        return self._packed_box(box, await self._desk.submit(body))

    @act(STOCK_ROLES, example=SSCC, words=_packed)
    async def unpack(
        self,
        box: Box,
        *,
        serials: Annotated[
            OneOrMore[str],
            Says(
                option="serial",
                help="take out only this pack; if empty, ALL packs in the box",
                items=500,
            ),
        ] = (),
    ) -> PackedBox:
        """Take packs out of a box; without a serial number, all of them."""
        wanted = tuple(map(typed_lot_or_serial, serials))
        units = tuple(
            pack for pack in packs_in(self._desk.state(), box) if wanted and pack.serial in wanted
        )
        strange = set(wanted) - {pack.serial for pack in units}
        if strange:
            raise NotFound(
                say("pack {0} is not in this box", repr(min(strange))),
                hint="see `p2pmed drugs box`",
            )
        body = validated_body(lambda: UnpackBox(box=box, units=units))
        return self._packed_box(box, await self._desk.submit(body))

    def box_of(self, text: str) -> str:
        """Resolve a scanned or typed code to a shipping box's id. Raises ``Invalid``."""
        return _box(self._desk, text)

    def _packed_box(self, box: str, receipt: Any) -> PackedBox:
        packs = sum(1 for _ in packs_in(self._desk.state(), box))
        return PackedBox(receipt=receipt, box=box, packs=packs)

    @act(ALL_STAFF, example=SSCC, words=_contents, shows=_box_shown)
    def box(self, box: Box) -> BoxContents:
        """List what is in a box."""
        with self._desk.asking.reading(_box_thing(self._desk, box)) as as_of:
            return replace(self._contents(box), as_of=as_of, record_incomplete=not as_of.is_current)

    def _contents(self, box: str) -> BoxContents:
        state = self._desk.state()
        lots: dict[tuple[str, str], list[str]] = {}
        holder = b""
        for pack in packs_in(state, box):
            row = PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial))
            assert row is not None  # what is in a box is known
            holder = row.holder
            lots.setdefault((pack.gtin, row.lot), []).append(pack.serial)
        return BoxContents(
            box=box,
            inside=tuple(around(state, box)),
            holder=self._desk.describe(holder) if holder else None,
            lots=tuple(
                InBox(gtin=gtin, name=_name(state, gtin), lot=lot, serials=tuple(serials))
                for (gtin, lot), serials in lots.items()
            ),
        )


def _name(state: Any, gtin: str) -> str:
    product = product_of(state, gtin)
    return product.name if product is not None else ""
