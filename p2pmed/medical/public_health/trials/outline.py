"""An index of trials' steps, so that safety reports are found without reading every form.

It is part of the ledger's state. A view would have to catch up with every form that arrived since
it was last read, and first pages read it on the event loop.
"""

from __future__ import annotations

from collections.abc import Iterator

from p2pmed.ledger.state import Readable
from p2pmed.medical.public_health.trials.rules import NAMELESS, OUTLINE, REPORTED, STEPS, Step


def outline(state: Readable, trial: bytes) -> Iterator[Step]:
    """The steps that name no participant, and those of participants with a safety report.

    Forms, and declarations that one is missing, are left out.
    """
    reported = (key.removesuffix(row.id) for key, row in REPORTED.scan(state, trial))
    for name in dict.fromkeys((NAMELESS, *reported)):
        rows = OUTLINE.scan(state, trial, name)
        yield from filter(None, (STEPS.get(state, trial, row.id) for _, row in rows))
