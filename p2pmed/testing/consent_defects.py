"""Rules of leave and of reading broken on purpose, which ``consent.py`` must find.

Each patches real code for the length of one seed; the oracle knows nothing of it.
"""

from __future__ import annotations

from typing import Any, Final

import msgspec

from p2pmed.medical.record.reads import Gate
from p2pmed.testing.defect_patches import Defects, Patch, patch_around, patch_to_skip

GATE: Final = "p2pmed.medical.record.reads:Gate"
CONSENT: Final = "p2pmed.medical.record.consent"
ROW: Final = "p2pmed.medical.record.emergency:EmergencyRow"


CONSENT_DEFECTS: Final = Defects(found_within=60)


@CONSENT_DEFECTS.add(
    "audit after plaintext",
    "an announcement is durable before what it announces is opened",
    "reads.md 4",
    "audited",
)
@patch_around(GATE, "announce")
def _at_once(real: Any, gate: Gate, records: Any) -> int:
    token: int = real(gate, records)
    gate.stored(token)
    return token


@CONSENT_DEFECTS.add(
    "revocation not asked",
    "a revocation counts as soon as it is stored",
    "records.md 24.1",
    "leave",
)
@patch_around(CONSENT, "grant_in_force")
def _never_revoked(real: Any, row: Any, at_ms: Any) -> Any:
    return real(msgspec.structs.replace(row, revoked=False), at_ms)


@CONSENT_DEFECTS.add(
    "last moment not asked", "a grant ends with its time", "records.md 24.1", "leave"
)
@patch_around(CONSENT, "grant_in_force")
def _never_over(real: Any, row: Any, at_ms: Any) -> Any:
    return real(msgspec.structs.replace(row, until=0), at_ms)


def _given_once(real: Any) -> Any:
    seen: dict[int, tuple[bytes, ...]] = {}

    def kept(node: Any, now: int) -> tuple[bytes, ...]:
        seen[id(node)] = seen.get(id(node)) or real(node, now)
        return seen[id(node)]

    return kept


CONSENT_DEFECTS.add(
    "gate left open",
    "only what was announced is opened",
    "reads.md 4",
    "audited",
    patch_to_skip(GATE, "may", answer=True),
)
CONSENT_DEFECTS.add(
    "delegation not asked",
    "what was given under a delegation ends with it",
    "records.md 26.4",
    "leave",
    patch_to_skip(CONSENT, "delegation_holds", answer=True),
)
CONSENT_DEFECTS.add(
    "emergency without end",
    "an emergency ends with its time, and when it is closed",
    "emergency.md 9",
    "leave",
    patch_to_skip(ROW, "is_open", answer=True),
)
CONSENT_DEFECTS.add(
    "leave asked once",
    "leave is asked at each opening",
    "records.md 24.1",
    "leave",
    Patch("p2pmed.testing.consent_world:ConsentNode", "leave", _given_once),
)
