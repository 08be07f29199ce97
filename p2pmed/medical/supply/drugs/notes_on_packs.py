"""Name the entries that describe packs without moving them, so that a receiver gets those too.

A shipment refers only to its packs' last steps. A corrected expiry date, what is left in an open
pack, and the carton around it are no steps (``spec/copies.md``, clause 2.6).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from p2pmed.kinds.concerns import topic_of
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.drugs.boxes import INSIDE, around, child_name
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, Pack, lot_key, pack_key


def date_topic(gtin: str, lot: str) -> bytes:
    """The topic of the corrections of a lot's expiry date."""
    return topic_of(b"expiry date of the lot " + lot_key(gtin, lot))


def contents_topic(pack: Pack) -> bytes:
    """The topic of the entries that say what is left in a pack."""
    return topic_of(b"contents of the pack " + pack_key(pack.gtin, pack.serial))


def notes_on(state: Readable, packs: Iterable[Pack]) -> Iterator[bytes]:
    """The topics and entries that describe these packs, some of them repeatedly."""
    for pack in packs:
        key, name = pack_key(pack.gtin, pack.serial), child_name(pack)
        if row := PACK_TABLE.get(state, key):
            yield date_topic(pack.gtin, row.lot)
        yield contents_topic(pack)  # the county may not know yet that a village has opened it
        for each in (name, *around(state, name)):
            if box := INSIDE.get(state, each.encode("ascii")):
                yield box.entry
