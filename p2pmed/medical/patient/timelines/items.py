"""``TimelineItem``: one opened record of a patient, with what a reader must know about it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from p2pmed.functions.hooks import Withdrawal
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.labels import NARROWEST
from p2pmed.medical.fhir.statuses import with_status
from p2pmed.medical.patient.chart.record_status import Standing
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.medical.record.typed.decoder import read_typed
from p2pmed.values import Redacted, asdict

if TYPE_CHECKING:
    from p2pmed.medical.record.typed.facts import Fact
    from p2pmed.medical.record.typed.resources import Clinical


class TimelineItem(Redacted, kw_only=True):
    """One record of a patient, opened."""

    id: bytes
    patient: bytes
    """The pseudonym it was written under: of linked ones, which."""
    kind: str
    """FHIR resource type; empty if this device may not read it."""
    resource: bytes | None
    """The FHIR JSON as it came in; ``None`` if this device may not read it."""
    occurred_ms: int | None
    recorded_ms: int
    author: bytes
    final: bool
    retracted: bool
    superseded: bool
    supersedes: bytes = b""
    """The record whose place it takes, or empty."""
    marks: tuple[TimelineMark, ...] = ()
    """What a reader must know before trusting it, in a fixed order."""
    rivals: tuple[bytes, ...] = ()
    """Other amendments of the same record, made apart."""
    disputes: tuple[bytes, ...] = ()
    """Every objection of the patient, answered ones too: ``node.disputes`` opens them."""
    refusal: str = ""
    """Name of the ``Rejection``, or of what was lacking in who did it; usually empty."""
    withdrawal: Withdrawal | None = None
    """Of what is ``retracted``: the transaction that did it, and why."""
    replaces: bytes = b""
    """As ``supersedes``, but empty if the ledger did not apply the amendment."""
    reason: str = ""
    """Of an amendment: why it was made."""
    open_part: bytes = b""
    """What everybody must know of it even if it is closed, as FHIR JSON; usually empty."""
    restriction: Category | None = NARROWEST
    """Its restricted category; ``None`` only if it is known to be unrestricted."""
    actor: bytes = b""
    """The key of the staff member who wrote it; empty if the device ``author`` did by itself."""
    standing: Standing | None = None
    """Whether it holds today. ``None`` if it is closed, and in a timeline as of an earlier time."""

    @property
    def is_restricted(self) -> bool:
        """Whether it stays off papers and lists. What this device cannot read does."""
        return self.restriction is not None

    @property
    def typed(self) -> Clinical | Fact | None:
        """The ``Encounter``, ``Observation`` or other typed value of ``resource``, which may say
        more; ``None`` if it is closed, or of a type that has no class. It has the status of its
        ``standing``.
        """
        if not self.resource:
            return None
        status = self.standing.status if self.standing else ""
        return read_typed(with_status(self.resource, self.kind, status), self.patient)

    def _json_members(self) -> dict[str, Any]:
        """For ``to_json``: FHIR is given as text, and not in hex as other bytes are."""
        resource = self.resource and self.resource.decode("utf-8", "replace")
        texts = {"resource": resource or None, "open_part": self.open_part.decode()}
        return asdict(self) | texts | {"typed": self.typed}
