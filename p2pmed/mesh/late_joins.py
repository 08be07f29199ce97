"""Judge a clinic's entries again in a ledger that learnt only later of a laptop's admission.

Under older rules the laptop was a stranger, so its corrections of a colleague's records were
refused. Without a second verdict the wrong records would stay valid there for good.
"""

from __future__ import annotations

from typing import Final

from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.colleagues import JOINED_FACILITY_TABLE
from p2pmed.mesh.membership import member
from p2pmed.mesh.outcomes import outcome_of

AS_A_STRANGER: Final = (Rejection.NOT_THE_AUTHOR, Rejection.NOT_THE_PARTY, Rejection.RECORD_UNKNOWN)
"""Refusals that an unknown admission explains; the last is that of a second correction."""


def follows_late_join(state: Readable, entry: Entry) -> bool:
    """Whether an entry's clinic had gained a laptop by a join that this ledger executed late."""
    author = member(state, entry.author)
    joins = (
        row for _, row in JOINED_FACILITY_TABLE.scan(state) if author and row.place == author.place
    )
    return any(
        row.hlc < entry.envelope.hlc and outcome_of(state, row.id) is not None for row in joins
    )
