"""``device.health``: a device's daily report on itself. Implements ``spec/health.md``.

A report has numbers and codes only: the sentence of a finding may name a file, a pack or a person.
Each replaces the one before it, so the state does not grow with the years.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import transaction, well_formed
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.programs import Version, note_version
from p2pmed.wire.codec import NonNegativeInt, TimeMs, Wire
from p2pmed.wire.text import is_printable

HEALTH: Final = "device.health"
FINDINGS_MAX: Final = 16
CODE_CHARS_MAX: Final = 32

Code = Annotated[str, msgspec.Meta(min_length=1, max_length=CODE_CHARS_MAX)]


def is_code(text: str) -> bool:
    """Whether ``text`` may stand in a report as a finding's topic or code."""
    return text.isascii() and text.isidentifier() and len(text) <= CODE_CHARS_MAX


class Trouble(Wire):
    """A finding without its sentences. Its level is sent, so that an unknown code can be ranked."""

    check: Code
    code: Code
    fails: bool


class DeviceHealth(Wire):
    """``device.health``: how its author's machine is. The entry's own time shows its clock."""

    version: Version
    backed_up_ms: TimeMs
    """0: never."""
    free_mb: NonNegativeInt | None
    credential_ms: TimeMs
    """When its credential ends, as far as the device knows."""
    line_ms: TimeMs
    """When a line last brought it all that its county had for it; 0: never."""
    findings: Annotated[tuple[Trouble, ...], msgspec.Meta(max_length=FINDINGS_MAX)]

    @property
    def fault(self) -> str:
        """A version is one line of text, and a finding has codes."""
        if not all(is_code(each.check) and is_code(each.code) for each in self.findings):
            return "findings: not a code"
        return "" if is_printable(self.version) else "version: not one line of text"


class Reported(Wire):
    """The last report of one author log."""

    health: DeviceHealth
    written_ms: TimeMs
    """By the device's clock."""
    arrived_ms: TimeMs
    """By this ledger's clock; 0 while it is not final."""


REPORTS: Final = Table("device_health", Reported, b"yd")
"""Key: device (32) + incarnation (16)."""


def last_report(state: Readable, device: bytes) -> Reported | None:
    """The newest report in any of a device's logs. None counts as newer than its arrival."""
    rows = (row for _, row in REPORTS.scan(state, device))
    return max(rows, key=lambda e: min(e.written_ms, e.arrived_ms or e.written_ms), default=None)


@transaction(
    HEALTH,
    DeviceHealth,
    well_formed,
    ordered=False,
    prunable=True,
    since=8,
    concerns=CONCERNS_INVOLVED,
    traits=(TransactionTrait.UPKEEP,),
)
def _report(act: Act[DeviceHealth], view: View) -> None:
    """Refused `malformed` if it names a patient, or a finding is not given by codes. It replaces
    the last report of its log, and says which version its author runs.
    """
    entry, context = act.entry, act.context
    row = Reported(act.body, entry.envelope.wall, 0 if context.provisional else context.time_ms)
    REPORTS.put(view, row, entry.author, entry.log_key.incarnation)
    note_version(view, entry.author, act.body.version)


KINDS: Final[tuple[Kind[Any], ...]] = (_report,)
