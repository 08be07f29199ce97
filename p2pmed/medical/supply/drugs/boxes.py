"""Boxes: packs in cases, cases on pallets. What is inside moves with what is around it.

Rule: the ledger follows packs, and a box is where its packs are. So a box has no owner, and cannot
contradict its contents. A shipment that has all of a box leaves it packed; a pack that moves alone
has been taken out, whether or not anybody said so.

A box is named as GS1 spells it: ``00`` and its SSCC, or ``01``, a GTIN of its own, ``21`` and a
serial. Its GTIN is not that of the packs inside: it never counts as one of them.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Annotated, Final

import msgspec

from p2pmed.errors import Invalid
from p2pmed.kinds.fields import gtin_check_digit
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, Pack, pack_key
from p2pmed.wire.codec import Bytes32, Wire

DEPTH_MAX: Final = 6
"""Packs in a bundle, in a case, on a pallet, in a container."""
_NAME: Final = r"\A(00[0-9]{18}|01[0-9]{14}21[!\"%&'()*+,\-./0-9:;<=>?A-Z_a-z]{1,20})\Z"
_SSCC_URN: Final = re.compile(r"\Aurn:epc:id:sscc:(\d{6,12})\.(\d)(\d{4,10})\Z", re.ASCII)
_SSCC: Final = re.compile(r"\A(?:\]C1)?\(?00\)? ?(\d{18})\Z", re.ASCII)
_SSCC_DIGITS: Final = 18

BoxName = Annotated[str, msgspec.Meta(pattern=_NAME)]


class BoxRow(Wire):
    """That something is in a box."""

    box: BoxName
    entry: Bytes32
    """Who packed it."""


INSIDE: Final = Table("in_box", BoxRow, b"bi")
"""Key: name of what is inside."""
CONTENTS: Final = Table("box_contents", BoxRow, b"bc")
"""Key: box + 00 + name of what is inside."""


def child_name(pack: Pack) -> str:
    """A pack as GS1 spells it, beside the names of boxes."""
    return f"01{pack.gtin}21{pack.serial}"


def box_name(text: str) -> str:
    """An SSCC as it was scanned or typed: with or without ``(00)``, or as an EPC.

    Empty if it is something else. Raises ``Invalid`` for a wrong check digit.
    """
    plain = re.sub(r"[ -]", "", text.strip())
    epc, found = _SSCC_URN.match(plain), _SSCC.match(plain)
    if epc is not None:
        first = epc[2] + epc[1] + epc[3]
        return f"00{first}{gtin_check_digit(first)}" if len(first) == _SSCC_DIGITS - 1 else ""
    if found is None and not (len(plain) == _SSCC_DIGITS and plain.isascii() and plain.isdigit()):
        return ""
    digits = found[1] if found else plain
    if gtin_check_digit(digits[:-1]) != digits[-1]:
        raise Invalid.of(
            "box", "a digit of this number is wrong", hint="scan the number, or type it again"
        )
    return f"00{digits}"


def _children(view: Readable, box: str) -> list[str]:
    start = f"{box}\0".encode("ascii")
    return [key.decode("ascii") for key, _ in CONTENTS.scan(view, start)]


def packs_in(view: Readable, box: str, depth: int = DEPTH_MAX) -> Iterator[Pack]:
    """All packs in a box, and in the boxes inside it."""
    for child in _children(view, box):
        pack = _pack(child)
        if pack is not None and PACK_TABLE.get(view, pack_key(pack.gtin, pack.serial)) is not None:
            yield pack
        elif depth:
            yield from packs_in(view, child, depth - 1)


def _pack(name: str) -> Pack | None:
    return Pack(gtin=name[2:16], serial=name[18:]) if name.startswith("01") else None


def around(view: Readable, name: str) -> list[str]:
    """The boxes around a pack or box, from the inside."""
    found: list[str] = []
    while len(found) <= DEPTH_MAX:
        row = INSIDE.get(view, name.encode("ascii"))
        if row is None:
            break
        name = row.box
        found.append(name)
    return found


def put_in(view: View, box: str, children: Iterable[str], entry: bytes) -> None:
    """Pack a box; what was in another one is taken out of that."""
    row = BoxRow(box=box, entry=entry)
    for child in children:
        _remove(view, child)
        INSIDE.put(view, row, child.encode("ascii"))
        CONTENTS.put(view, row, f"{box}\0{child}".encode("ascii"))


def take_out(view: View, packs: Iterable[Pack], *, alone: bool = False) -> None:
    """What moves leaves its box, unless all of the box moves; ``alone``: it leaves it anyway."""
    moved = dict.fromkeys(map(child_name, packs))
    grew = not alone
    while grew:
        boxes = dict.fromkeys(_parent(view, name) for name in moved)
        whole = [
            box
            for box in boxes
            if box and box not in moved and all(child in moved for child in _children(view, box))
        ]
        moved |= dict.fromkeys(whole)
        grew = bool(whole)
    for name in moved:
        if _parent(view, name) not in moved:
            _remove(view, name)


def _parent(view: Readable, name: str) -> str:
    row = INSIDE.get(view, name.encode("ascii"))
    return row.box if row is not None else ""


def _remove(view: View, child: str) -> None:
    key = child.encode("ascii")
    row = INSIDE.get(view, key)
    if row is not None:
        INSIDE.delete(view, key)
        CONTENTS.delete(view, f"{row.box}\0{child}".encode("ascii"))
