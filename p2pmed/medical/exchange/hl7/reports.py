"""Track the current state of the reports that one HL7 source sent about one patient. Pure.

A report is an order with its results, a stay with its diagnoses, a document, or an allergy. A later
message says only what has changed, so the device keeps each report, applies the message to it, and
hands all of it to the import again. The import writes only the entries that have a new version.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from hashlib import blake2b
from itertools import pairwise
from typing import Any, Final, TypeAlias

from p2pmed.medical.fhir.display.record import resource_description
from p2pmed.medical.fhir.display.record_status import EARLIER
from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.fhir.secrecy import restricted_category_in
from p2pmed.medical.fhir.whole_reports import ENTRY_NAMES, NOT_REPEATED, WHOLE_REPORT, is_earlier
from p2pmed.medical.record.typed.fields import HL7_CODE_SYSTEMS, without_empty
from p2pmed.values import Redacted, replace

Members: TypeAlias = dict[str, Any]

WITHDRAWN: Final = "entered-in-error"
ENDED: Final = ("cancelled", WITHDRAWN)
UNFINISHED: Final = ("registered", "preliminary")
RESTRICTED: Final = {"security": [{"system": f"{HL7_CODE_SYSTEMS}v3-Confidentiality", "code": "R"}]}
REPORTS_MAX: Final = 256
"""Remembered under one number."""
DIGESTS_MAX: Final = 64
"""How many of a report's messages are remembered, so that repeats are recognised."""
_UNCUT: Final = 1 << 30
_VERIFIED_BY: Final = {
    "Condition": "condition-ver-status",
    "AllergyIntolerance": "allergyintolerance-verification",
}


class ReportEntry(Redacted, kw_only=True):
    """One FHIR resource of a report, in its newest version."""

    id: str
    resource: bytes = b""
    """The FHIR resource, without id, subject and version."""
    stamp: str = ""
    """When the sender wrote this version, as a FHIR instant."""
    version: int = 0
    """The version number; 0 for what 0.5.0 filed, of which only name and status are known here."""
    codes: tuple[str, ...] = ()
    """The codes by which a later message may refer to it."""
    sub_id: str | None = ""
    """The observation's sub-id (OBX-4); ``None`` if it is not known."""
    text_ids: tuple[str, ...] = ()
    """Of a text: the sub-ids of its lines."""
    time: str = ""
    """The time of the observation (OBX-14)."""
    former: tuple[str, ...] = ()
    """Digests of its earlier values, or of a document's earlier texts."""

    @property
    def members(self) -> Members:
        """The entry's FHIR resource, parsed into a new dict."""
        return json_members_of(self.resource) if self.resource else {}

    @property
    def is_ended(self) -> bool:
        """Whether the entry's resource was cancelled or withdrawn."""
        return is_ended(self.members)

    def is_newer_than(self, stamp: str) -> bool:
        """Whether the stored report is newer than an HL7 timestamp; false if either is undated."""
        known = self.stamp and stamp
        return bool(known) and datetime.fromisoformat(self.stamp) > datetime.fromisoformat(stamp)

    def revised(self, members: Mapping[str, Any], stamp: str) -> ReportEntry:
        """Return a new version of this report entry with updated FHIR fields, if they differ.

        An entry that was cancelled or withdrawn and is active again gets a new id.
        """
        if (raw := encode_json(without_empty(**members))) == self.resource:
            return self
        name = id_of(self.id, "again") if self.is_ended and not is_ended(members) else self.id
        stamp = self.stamp if self.is_newer_than(stamp) else stamp or self.stamp
        return replace(self, id=name, resource=raw, stamp=stamp, version=self.version + 1)

    def ended(self, status: str, stamp: str) -> ReportEntry:
        """Return a copy of the entry with a cancelled or withdrawn ``status``."""
        return self if self.is_ended else self.revised(as_ended(self.members, status), stamp)

    def as_earlier(self, is_left_out: bool) -> ReportEntry:
        """Return this result, marked or unmarked as left out of its report's newest message."""
        if not self.version or self.is_ended or is_earlier(self.members) == is_left_out:
            return self
        mark = [{"url": NOT_REPEATED, "valueString": EARLIER}] if is_left_out else None
        # It keeps its time, so that a correction which is still on its way is not too old for it.
        return self.revised(self.members | {"extension": mark}, "")

    def noted(self, text: str, stamp: str) -> ReportEntry:
        """Return a copy of this report entry with a text note added to its FHIR resource."""
        members = self.members
        if not self.version or {"text": text} in (notes := members.get("note", [])):
            return self
        return self.revised(members | {"note": [*notes, {"text": text}]}, stamp)


class SentReport(Redacted, kw_only=True):
    """A report received by HL7 v2, with the details needed to match later updates to it.

    They tell it from other reports with the same number.
    """

    id: str
    keys: tuple[str, ...]
    """Every number that it has had. It is stored under the first."""
    head: ReportEntry
    """The report's own resource; empty if one result says all, or for diagnoses without a stay."""
    lines: tuple[ReportEntry, ...] = ()
    test: str = ""
    """OBR-4, or the type of a document."""
    samples: tuple[str, ...] = ()
    """Digests of its number, test and sample time, which a correction may have changed."""
    day: str = ""
    marks: Mapping[str, str] | None = None
    """The report's specimen, parent and numbers. Orders that differ in one are not the same."""
    notes: tuple[str, ...] = ()
    digests: tuple[str, ...] = ()
    """The digests of the messages that were applied to it."""
    person: bytes = b""
    """The FHIR Patient of its last message."""
    filed_ms: int = 0

    @property
    def entries(self) -> list[ReportEntry]:
        """List the report's FHIR resources in saving order: its results, then the report itself.

        In this order a written report never lacks one of its parts.
        """
        return [each for each in (*self.lines, self.head) if each.resource]

    def having(self, digest: str) -> SentReport:
        """Return a copy of the report that records an HL7 message's hash as already received."""
        return replace(self, digests=(*self.digests, digest)[-DIGESTS_MAX:])


class ReportRow(Redacted, kw_only=True):
    """A database row with the HL7 reports that share an order, document or visit number.

    It also links to other rows.
    """

    reports: tuple[SentReport, ...] = ()
    see: tuple[str, ...] = ()
    """The keys of other rows, whose reports have had this number too."""
    gone: tuple[str, ...] = ()
    """The ids of reports that have moved to another patient. They are not used again."""


class SentReports:
    """The stored reports of one patient from one HL7 source, with pending changes.

    ``read`` returns a stored row, and ``changed`` holds the rows to write.
    """

    def __init__(self, read: Callable[[str], ReportRow] = lambda _: ReportRow()) -> None:
        self._read, self._rows = read, dict[str, ReportRow]()
        self.changed: dict[str, ReportRow] = {}

    def under(self, keys: Collection[str]) -> list[SentReport]:
        """Find the reports that have had one of these order numbers, the oldest first."""
        homes = dict.fromkeys(e for key in keys for e in (key, *self._row(key).see))
        every = (report for home in homes for report in self._row(home).reports)
        return [each for each in every if not set(keys).isdisjoint(each.keys)]

    def begin(self, name: str, keys: Sequence[str]) -> SentReport:
        """Create an empty HL7 report with an id that has not been used before.

        The id is ``name``, or is derived from it.
        """
        used = {*self._row(keys[0]).gone, *(each.id for each in self.under(keys))}
        while name in used:
            name = id_of(name, "next")
        return new_report(name, keys)

    def put(self, report: SentReport) -> SentReport:
        """Add a report, or replace its earlier state; returns it."""
        home, *others = report.keys
        known = {each.id: each for each in self._row(home).reports} | {report.id: report}
        self._set(home, replace(self._row(home), reports=(*known.values(),)[-REPORTS_MAX:]))
        for key in (each for each in others if home not in self._row(each).see):
            self._set(key, replace(self._row(key), see=(*self._row(key).see, home)[-REPORTS_MAX:]))
        return report

    def _row(self, key: str) -> ReportRow:
        if key not in self._rows:
            self._rows[key] = self._read(key)
        return self._rows[key]

    def _set(self, key: str, row: ReportRow) -> None:
        if row != self._row(key):
            self._rows[key] = self.changed[key] = row


def new_report(name: str, keys: Iterable[str]) -> SentReport:
    """Create an empty HL7 report with an id and the numbers by which it is looked up."""
    return SentReport(id=name, keys=tuple(keys), head=ReportEntry(id=name))


def is_ended(members: Mapping[str, Any]) -> bool:
    """Whether a resource says that it was cancelled or withdrawn."""
    verified = members.get("verificationStatus", {}).get("coding", ())
    return members.get("status") in ENDED or any(each["code"] == WITHDRAWN for each in verified)


def as_ended(members: Members, status: str) -> Members:
    """Return a copy of a resource with the status that cancels or withdraws it."""
    if system := _VERIFIED_BY.get(members.get("resourceType", "")):
        return members | {"clinicalStatus": None, "verificationStatus": coded(system, WITHDRAWN)}
    return members | {"status": status, "docStatus": None} if members else members


def listing(lines: Sequence[ReportEntry], time: str = "") -> tuple[list[Members], Members]:
    """Build a report's FHIR References to its results, and the marker that it lists them all.

    A line names its time unless that is ``time``. Those that were not repeated come last.
    """
    listed, meta = [], None
    for each in sorted((e for e in lines if e.version), key=lambda e: is_earlier(e.members)):
        members = each.members
        words, own = (
            resource_description(members).line(_UNCUT),
            members.get("effectiveDateTime", time),
        )
        # The words may not tell what the code does. Results restrict their report at the import.
        is_diagnosis = members["resourceType"] == "Condition"
        meta = (
            meta
            or members.get("meta")
            or category_meta(restricted_category_in(members) if is_diagnosis else None)
        )
        listed.append(
            {
                "reference": f"{members['resourceType']}/{each.id}",
                "identifier": {"system": ENTRY_NAMES, "value": each.id},
                "display": words if own == time else f"{words} ({own})",
            }
        )
    versions = id_of(*(f"{each.id} {each.version}" for each in lines))
    mark = {"extension": [{"url": WHOLE_REPORT, "valueString": versions}]}
    return listed, mark | without_empty(meta=meta)


def bundle_of(reports: Iterable[SentReport], patient: bytes, source: str) -> bytes:
    """Build a FHIR Bundle from reports received by HL7 v2; empty if there is nothing to save."""
    entries = {each["fullUrl"]: each for each in _entries(reports, patient, source)}
    whole = {"resourceType": "Bundle", "type": "collection", "entry": [*entries.values()]}
    return encode_json(whole) if entries else b""


def server_of(source: str) -> str:
    """Return the placeholder FHIR base URL under which an HL7 source's data is imported."""
    return f"https://{source}.hl7.invalid/"


def _entries(reports: Iterable[SentReport], patient: bytes, source: str) -> Iterator[Members]:
    groups = (patient[a:b].hex() for a, b in pairwise((0, 4, 6, 8, 10, 16)))
    subject = {"reference": f"urn:uuid:{'-'.join(groups)}"}
    for each in (each for report in reports for each in report.entries if each.version):
        kind = (members := each.members)["resourceType"]
        meta = without_empty(versionId=str(each.version), lastUpdated=each.stamp)
        members |= {"id": each.id, "meta": members.get("meta", {}) | meta}
        members["identifier"] = [{"system": ENTRY_NAMES, "value": each.id}]
        members["patient" if kind == "AllergyIntolerance" else "subject"] = subject
        yield {"fullUrl": f"{server_of(source)}{kind}/{each.id}", "resource": members}


def coded(system: str, code: str) -> Members:
    """Build a FHIR CodeableConcept from a code and the name of its HL7 code system."""
    return {"coding": [{"system": HL7_CODE_SYSTEMS + system, "code": code}]}


def notes_of(words: Iterable[str]) -> list[Members]:
    """Make a FHIR Annotation of each text that is not empty."""
    return [{"text": each} for each in words if each]


def id_of(*parts: str | bytes) -> str:
    """Derive a FHIR id by hashing ``parts``."""
    return blake2b(repr(parts).encode(), digest_size=12).hexdigest()
