"""Send a patient's own clinic what another place has written by her card alone.

A prescription or a pack stands under a name (``medicine_names.py``), and her clinic asks for those
names only once her record is shared. A card shares nothing, so its writer cites the entries for
that clinic. That tells the county whose clinic it is, and not which patient.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from p2pmed.kinds.concerns import inbox_topic
from p2pmed.medical.record.patients import patient_row

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records


async def send_home(node: Records, patient: bytes, written: Iterable[Receipt]) -> None:
    """Have the county send these entries, and all later ones under their names, to her clinic."""
    desk = node.desk
    row = patient_row(node.state(), patient) if desk.counties else None
    if row is None or desk.scope.follows(patient):
        return
    home, (may_read, could_read) = desk.describe(row.author).place, desk.scope.readers(patient)
    if home and home != desk.scope.own_place and home not in could_read - may_read:
        await desk.cite([inbox_topic(home)], [each.id for each in written])
