"""Which pack is meant, and which lot: what people typed or scanned, compared with the ledger.

Rule: a code leads to the pack that bears it, or to a question that names the others it could mean;
nothing is written then. Whoever has compared the code with the print answers with the lot, typed
as the pack shows it. Commands and programs are asked the same. The ledger alone cannot ask: it
refuses what was recalled by its name, and spells nothing otherwise.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.kinds.fields import SET_82
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.state import Readable
from p2pmed.medical.countries import national_pack
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.supply.drugs.codes import (
    PackCode,
    alternatives,
    pack_readings,
    typed_expiry,
    whole_gtin,
)
from p2pmed.medical.supply.drugs.likeness import recalled_like, units_like
from p2pmed.medical.supply.drugs.rows import (
    LOT_TABLE,
    PACK_HISTORY_TABLE,
    PACK_TABLE,
    SHIPMENT_TABLE,
    PackRow,
    PackState,
    lot_key,
    pack_key,
)
from p2pmed.medical.supply.typed_lots import typed_lot_or_serial
from p2pmed.sentences import say
from p2pmed.values import replace

GTIN_DIGITS: Final = 14
"""What is longer is no GTIN, but all that a scanner read."""
SEPARATE: Final = say(
    "type the code with its brackets, or ask a technician to set the scanner to send GS1 separators"
)
SCAN_ALL: Final = say("or scan the pack's square code, which has all these details")
PRINTED: Final = {
    "serial": say("after SN or (21)"),
    "lot": say("after LOT or (10)"),
    "expiry": say("after EXP or (17)"),
}
"""Where packs have their codes."""
_SERIES: Final = re.compile(r"\A(.{0,40}?)(\d{1,40})-\1(\d+)\Z", re.ASCII | re.DOTALL)


def parse_scanned_pack(
    desk: Desk,
    gtin: str,
    *,
    serial: str = "",
    lot: str = "",
    expiry: str = "",
    needed: Sequence[str] = (),
) -> PackCode:
    """What a pack has printed on it: typed one by one, or all of it in ``gtin`` as scanned.

    Raises ``Invalid`` if one of ``needed`` is missing, or if the scan could be several packs.
    """
    text = gtin.strip()
    scanned = len(re.sub(r"[ -]", "", text)) > GTIN_DIGITS or text.startswith("(")
    found = pack_readings(text) if scanned else (PackCode(gtin=whole_gtin(text)),)
    typed = {"serial": typed_lot_or_serial(serial), "lot": typed_lot_or_serial(lot)}
    typed = {name: value for name, value in typed.items() if value}
    code = replace(_one(desk.state(), found, typed), **typed)
    if expiry:
        code = replace(code, expiry=typed_expiry(expiry, desk.days))
    for name in needed:
        if getattr(code, name) in ("", None):
            scan = say("it is not in the scan: {0}", SEPARATE) if scanned else SCAN_ALL
            hint = say("type it as the pack shows it, {0}; {1}", PRINTED[name], scan)
            if national_pack(code.serial):
                hint = say(
                    "this code contains no lot or expiry date: type them as shown on the pack"
                )
            raise Invalid(say("{0} is needed", say(name)), hint=hint, code="required")
    return code


def pack_shown(desk: Desk, gtin: str, serial: str = "") -> Thing | None:
    """A pack as the county is asked about it; ``None`` for a code without a serial."""
    code = parse_scanned_pack(desk, gtin, serial=serial)
    return pack_thing(desk, code) if code.serial else None


def traced_thing(desk: Desk, gtin: str, serial: str = "", lot: str = "") -> Thing | None:
    """As ``pack_shown``; or a whole lot, whose packs may be anywhere."""
    if not lot:
        return pack_shown(desk, gtin, serial)
    code = parse_scanned_pack(desk, gtin, serial=serial, lot=lot)
    return Thing(topic="lot", arguments=(code.gtin.encode(), code.lot.encode()))


def pack_thing(desk: Desk, code: PackCode) -> Thing:
    """Its holder hears of all that happens to it, but a sender not of its arrival."""
    key = pack_key(code.gtin, code.serial)
    with desk.asking.reading(None):
        row = PACK_TABLE.get(desk.state(), key)
        shipment = SHIPMENT_TABLE.get(desk.state(), row.last) if row else None
    place = (row and desk.describe(row.holder).place) or ""
    if row and row.state is PackState.IN_TRANSIT and clinic_of(desk).has_place(place):
        place = (shipment and desk.describe(shipment.to).place) or ""
    return Thing(
        topic="pack",
        arguments=(code.gtin.encode(), code.serial.encode()),
        keys=(PACK_HISTORY_TABLE.key(key, b"\0"),),
        kept_at=place,
    )


def _one(state: Readable, found: Sequence[PackCode], typed: dict[str, str]) -> PackCode:
    """The reading that agrees with what was typed beside it, or with a pack or lot known here."""
    left = [code for code in found if all(getattr(code, n) == v for n, v in typed.items())] or found
    for is_known in (_is_unit, _is_lot):
        left = [code for code in left if is_known(state, code)] or left
    if len(left) > 1:
        raise Invalid.of(
            "scan",
            "the code can be read in more than one way; it could be {0}",
            alternatives(left),
            hint=SEPARATE,
        )
    return left[0]


def _is_unit(state: Readable, code: PackCode) -> bool:
    row = PACK_TABLE.get(state, pack_key(code.gtin, code.serial))
    return row is not None and code.lot in ("", row.lot)


def _is_lot(state: Readable, code: PackCode) -> bool:
    return bool(code.lot) and LOT_TABLE.get(state, lot_key(code.gtin, code.lot)) is not None


def packs_apart(serials: Sequence[str]) -> tuple[str, ...]:
    """Serials of packs to be taken in. Raises ``Invalid`` where one looks like several."""
    for serial in serials:
        parts = [part for part in re.split(r"[,;\s]+", serial) if part]
        if len(parts) > 1 and all(re.match(SET_82, part) for part in parts):
            raise Invalid.of(
                "serials",
                "is {0} one pack, or {1}?",
                repr(serial),
                len(parts),
                hint="type spaces between serial numbers; if one contains a comma, scan that pack",
            )
        series = _SERIES.match(serial)
        if series is not None and len(series[2]) == len(series[3]) and series[2] < series[3]:
            raise Invalid.of(
                "serials",
                "is {0} one serial number, or a range from the first to the last?",
                repr(serial),
                hint=(
                    "enter how many packs to number (--count, --prefix), or type each; if this "
                    "is one serial number, scan that pack"
                ),
            )
    return tuple(serials)


def ask_which_pack(state: Readable, code: PackCode, *, compared: bool = False) -> PackRow | None:
    """The pack, or ``None`` if nothing is known of one like it. Raises ``NotFound`` that names
    the packs that could be meant; ``compared``: somebody has looked at the print.
    """
    row = PACK_TABLE.get(state, pack_key(code.gtin, code.serial))
    like = () if row is not None or compared else units_like(state, code.gtin, code.serial)
    if like:
        raise NotFound(
            say(
                "pack {0} is not in the records here; did you mean {1}?",
                repr(code.serial),
                _either(like),
            ),
            hint="type the serial as the pack shows it; caps lock, or a keyboard set to "
            "another language, changes what a scanner types",
        )
    return row


def ask_which_lot(state: Readable, code: PackCode, row: PackRow, *, compared: bool) -> None:
    """Raises ``Conflict`` if the pack shows another lot than the ledger has, or its lot was
    perhaps recalled in another spelling; ``compared``: somebody typed the lot as the pack shows it.
    """
    if code.lot and code.lot != row.lot:
        raise Conflict(
            say(
                "the records say that pack {0} is from lot {1}, not {2}",
                repr(code.serial),
                repr(row.lot),
                repr(code.lot),
            ),
            hint=say(
                "compare the lot with the number on the pack: if it is {0}, type that; if not, "
                "do not hand the pack out",
                repr(row.lot),
            ),
        )
    recalled = () if compared else recalled_like(state, code.gtin, row.lot)
    if recalled:
        raise Conflict(
            say(
                "lot {0} was recalled, but the records say that this pack is from lot "
                "{1}: which lot is printed on the pack?",
                _either(recalled),
                repr(row.lot),
            ),
            hint=say(
                "if it is {0}, type that too (--lot); otherwise do not hand the pack out",
                repr(row.lot),
            ),
        )


def _either(codes: Iterable[str]) -> str:
    return " or ".join(map(repr, codes))


def full_size(known: int, full: int) -> int:
    """How many a full pack has.

    Raises ``Invalid`` or ``Conflict`` if nobody says, or the two differ.
    """
    if not known and not full:
        raise Invalid.of(
            "full",
            "how many units are in a full pack?",
            hint="enter the number printed on the pack (--full 100)",
        )
    if known and full and full != known:
        raise Conflict.of(
            "full", "the records say that this pack contains {0}, not {1}", known, full
        )
    return known or full
