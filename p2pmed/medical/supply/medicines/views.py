"""The view of recalled lots of loose goods; a county's database shows it to analysts."""

from __future__ import annotations

from typing import Final

from p2pmed.functions.views import View
from p2pmed.medical.supply.medicines.rules import RECALLS

RECALLED: Final = View(
    name="recalled loose lots",
    tables={"loose_lot_recalled": "recall BLOB"},
    source=RECALLS,
    state=lambda desk, key, row: [] if row.lifted else [("loose_lot_recalled", row.id)],
)
