"""A patient's records as acts tell them: for the requester, and for nobody's log."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.desk import Device, OwnRecord
from p2pmed.functions.hooks import Withdrawal
from p2pmed.functions.json_values import to_json
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.fhir.application_records import RESOURCE_TYPE, record_type_name
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY
from p2pmed.medical.fhir.statuses import with_status
from p2pmed.medical.patient.chart.record_status import Standing
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.medical.record.typed.decoder import read_typed
from p2pmed.medical.record.typed.record_fields import FieldValue, stored_fields
from p2pmed.values import Moment, Redacted, asdict

if TYPE_CHECKING:
    from p2pmed.medical.record.typed.facts import Fact
    from p2pmed.medical.record.typed.resources import Clinical

__all__ = ["RecordRow", "ShownRecord", "Timeline", "TimelineItem"]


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
    """When it happened, in milliseconds since 1970; ``None`` if it does not say."""
    recorded_ms: int
    """When it was written, likewise."""
    author: bytes
    """The key of the device that wrote it."""
    final: bool
    """Whether the ledger has ordered it for good."""
    retracted: bool
    """Whether it was withdrawn."""
    superseded: bool
    """Whether a newer version replaces it."""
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
    restriction: Category | None = NARROWEST_CATEGORY
    """Its restricted category; ``None`` only if it is known to be unrestricted."""
    actor: bytes = b""
    """The key of the staff member who wrote it; empty if the device ``author`` did by itself."""
    standing: Standing | None = None
    """Whether it holds today. ``None`` if it is closed, and in a timeline as of an earlier time."""
    written_by: str = ""
    """The name of its ``actor``; empty unless that is one of this clinic's staff."""

    @property
    def is_restricted(self) -> bool:
        """Whether it stays off papers and lists. What this device cannot read does."""
        return self.restriction is not None

    @property
    def typed(self) -> Clinical | Fact | OwnRecord | None:
        """The ``Encounter``, ``Observation`` or other typed value of ``resource``, which may say
        more; ``None`` if it is closed, or of a type that has no class. It has the status of its
        ``standing``.
        """
        if not self.resource:
            return None
        status = self.standing.status if self.standing else ""
        return read_typed(with_status(self.resource, self.kind, status), self.patient)

    @property
    def record_type(self) -> str:
        """The name that an application declared for its type; empty for any other record."""
        is_form = self.kind == RESOURCE_TYPE and self.resource
        return record_type_name(json_members_of(self.resource or b"")) if is_form else ""

    @property
    def fields(self) -> dict[str, FieldValue]:
        """The fields that a record of an application's type has, by name; this needs no class."""
        return stored_fields(json_members_of(self.resource or b"")) if self.record_type else {}

    def _json_members(self) -> dict[str, Any]:
        """For ``to_json``: FHIR is given as text, and not in hex as other bytes are."""
        resource = self.resource and self.resource.decode("utf-8", "replace")
        texts = {"resource": resource or None, "open_part": self.open_part.decode()}
        if not self.record_type:
            return asdict(self) | texts | {"typed": self.typed}
        # Commands and HTTP convert no dataclass.
        own = {"record_type": self.record_type, "fields": self.fields, "typed": to_json(self.typed)}
        return asdict(self) | texts | own


class RecordRow(Redacted, kw_only=True):
    """One record, in a line."""

    id: bytes
    date: Moment
    """When it happened, or was recorded where it does not say."""
    day: str
    """As the record writes it: it may be a month or a year."""
    recorded: Moment
    """When it was recorded."""
    type: str
    """FHIR's, or ``closed`` or ``erased``."""
    text: str
    """What it says, in a line."""
    level: str
    retracted: bool
    """Whether it was withdrawn."""
    superseded: bool
    """Whether a newer version replaces it."""
    marks: tuple[TimelineMark, ...]
    """What a reader must know before trusting it."""
    rivals: tuple[bytes, ...]
    """The ids of other versions that replace the same record."""
    disputes: tuple[bytes, ...]
    """The ids of the objections to it."""
    refusal: str
    """Why the ledger refused it; empty if it did not."""
    patient: bytes
    """Of linked registrations, which."""
    author: str | None
    """The name of the device that wrote it."""
    restricted: bool = True
    """Whether it stays off papers and lists; so does one that this device cannot read."""
    standing: Standing | None = None
    """Whether it holds today; ``None`` if it is closed, or the list is as of an earlier time."""


class Timeline(NotedAnswer, Redacted, kw_only=True):
    """List a patient's records by date."""

    patient: bytes
    died: str
    records: tuple[RecordRow, ...]
    of: int
    """So many there are in all."""
    closed: int
    """So many this device may not read."""
    absent: int
    """So many were pruned here; others keep them."""
    awaited: bool
    """Whether others are still being fetched, or may be lost in a gap."""
    missing: int = 0
    """So many are damaged on this device, and left out until a peer has sent them again."""
    keyless: tuple[bytes, ...] = ()
    """Those of the ``missing`` that lack only their key, though nobody erased them."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""


class ShownRecord(NotedAnswer, Redacted, kw_only=True):
    """All that one record says."""

    record: bytes
    patient: bytes
    type: str
    """Its FHIR resource type."""
    day: str
    recorded: Moment
    """When it was recorded."""
    by: Device
    level: str
    marks: tuple[TimelineMark, ...]
    """What a reader must know about it."""
    supersedes: bytes
    """The id of the version that it replaces."""
    refusal: str
    """Why the ledger refused it; empty if it did not."""
    died: str
    text: str
    """What it says, in words."""
    details: tuple[tuple[str, str], ...]
    """Each element's name, and what it says."""
    texts: tuple[tuple[str, str], ...]
    """Long texts, with their titles."""
    resource: str
    """The FHIR resource as it came in."""
    restricted: bool = True
    """Whether it stays off papers and lists."""
    standing: Standing | None = None
    """Whether it holds today."""
