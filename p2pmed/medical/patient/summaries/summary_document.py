"""How a patient summary is spelled: a FHIR document whose references all lead somewhere.

Rule of this file: a resource stays as it is, but for its references and for what IPS demands and
it does not say. Pure. Implements ``spec/summary.md``, clauses 1 to 4 and 9.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from p2pmed.medical.fhir.display.parts import is_parts
from p2pmed.medical.fhir.display.sections import codes_of
from p2pmed.medical.fhir.instants import day_of, instant_of
from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.fhir.labels import LEVELS, confidentiality, with_category_label
from p2pmed.medical.fhir.references import parse_fhir_reference, read_search
from p2pmed.medical.fhir.types import PATIENT_FIELDS
from p2pmed.medical.patient.summaries.summary_parts import (
    Heading,
    Kept,
    Maker,
    entry_url,
    narrative,
    uuid_of,
)
from p2pmed.values import Redacted
from p2pmed.wire.hashing import labelled_digest

SUMMARY: Final = "60591-5"
"""LOINC: a patient summary."""
ADDRESS: Final = "urn:ietf:rfc:3986"
PROFILE: Final = "http://hl7.org/fhir/uv/ips/StructureDefinition/"
TERMINOLOGY: Final = "http://terminology.hl7.org/CodeSystem/"
ABSENT: Final = {
    "extension": [
        {
            "url": "http://hl7.org/fhir/StructureDefinition/data-absent-reason",
            "valueCode": "unknown",
        }
    ]
}
DEMANDED: Final[Mapping[str, Mapping[str, tuple[str, Any]]]] = {
    "AllergyIntolerance": {"code": ("code", ABSENT)},
    "Condition": {"code": ("code", ABSENT)},
    "DeviceUseStatement": {"timing": ("_timingDateTime", ABSENT)},
    "DiagnosticReport": {"effective": ("_effectiveDateTime", ABSENT)},
    "Medication": {"code": ("code", ABSENT)},
    "MedicationStatement": {"effective": ("_effectiveDateTime", ABSENT)},
    "Observation": {"effective": ("_effectiveDateTime", ABSENT)},
    "Organization": {"name": ("_name", ABSENT)},
    "Patient": {"birthDate": ("_birthDate", ABSENT), "name": ("name", [{"_text": ABSENT}])},
    "Practitioner": {"name": ("name", [{"_text": ABSENT}])},
    "Procedure": {"performed": ("_performedDateTime", ABSENT)},
    "Specimen": {"type": ("type", ABSENT)},
}
"""By type: how a member begins that IPS demands and R4 does not, and how it is said to be unknown
(IPS 2.0, Required Data Elements)."""
SUBJECT: Final = {
    "AdverseEvent": "subject",
    "AllergyIntolerance": "patient",
    "Immunization": "patient",
    "CarePlan": "subject",
    "Condition": "subject",
    "DeviceUseStatement": "subject",
    "DiagnosticReport": "subject",
    "Flag": "subject",
    "ImagingStudy": "subject",
    "MedicationRequest": "subject",
    "MedicationStatement": "subject",
    "Observation": "subject",
    "Procedure": "subject",
}


def is_earlier(each: Kept) -> bool:
    """Whether it is the head of a summary that came in as a document."""
    return each.type == "Composition" and SUMMARY in codes_of(each.members.get("type"))


def references_in(value: Any) -> Iterator[str]:
    """Every reference in a resource, in order."""
    if isinstance(value, dict):
        name = value.get("reference")
        if isinstance(name, str):
            yield name
        for item in value.values():
            yield from references_in(item)
    elif isinstance(value, list):
        for item in value:
            yield from references_in(item)


class Writer(Redacted, kw_only=True):
    """Spells the summaries of one patient."""

    pseudonym: bytes
    patient: Kept
    lead: Callable[[str, Kept], Kept | None]
    """Which record a reference means, as the record that has it writes it."""
    about: Callable[[Kept], str]
    """What a record is about, in words."""
    maker: Maker
    closed: int
    earlier: Sequence[Kept]
    """Heads of summaries that came in as documents."""

    def document(self, headings: Sequence[Heading], drawn: Sequence[Kept], made_ms: int) -> bytes:
        """The document: the headings' composition, what is ``drawn`` in, and who made it."""
        urls = {each.record: entry_url(self.pseudonym, each.record) for each in drawn}
        seed = b"".join((self.pseudonym, self.maker.device, *urls))
        name = uuid_of(labelled_digest("summary", seed + made_ms.to_bytes(8, "big", signed=True)))
        device, place = (
            entry_url(self.maker.device, what) for what in (b"device", self.maker.place.encode())
        )
        own = [
            (device, self._device(place)),
            (place, {"resourceType": "Organization", "name": self.maker.place or "unnamed"}),
        ]
        composition = self._composition(headings, urls, made_ms, (device, place))
        level = max(map(_level, drawn), key=LEVELS.index)
        composition["confidentiality"] = level
        named = [
            {"code": "transforms", "targetIdentifier": identifier}
            for each in self.earlier
            if (identifier := each.members.get("identifier") or each.identifier)
        ]
        if named:
            composition["relatesTo"] = named
        entries = [
            (f"urn:uuid:{uuid_of(labelled_digest('composition', name.encode()))}", composition)
        ]
        entries += [(urls[each.record], self._rewritten(each, urls)) for each in drawn]
        meta: dict[str, Any] = {"profile": [PROFILE + "Bundle-uv-ips"]}
        if LEVELS.index(level) > LEVELS.index("N"):
            label = {"system": TERMINOLOGY + "v3-Confidentiality", "code": level}
            meta["security"] = [label]
        document = {
            "resourceType": "Bundle",
            "meta": meta,
            "identifier": {"system": ADDRESS, "value": f"urn:uuid:{name}"},
            "type": "document",
            "timestamp": instant_of(made_ms),
            "entry": [{"fullUrl": url, "resource": made} for url, made in entries + own],
        }
        return encode_json(document)

    def _device(self, place: str) -> dict[str, Any]:
        return {
            "resourceType": "Device",
            "identifier": [{"system": "urn:p2pmed:device", "value": self.maker.device.hex()}],
            "deviceName": [{"name": self.maker.name, "type": "user-friendly-name"}],
            "owner": {"reference": place},
        }

    def _composition(
        self,
        headings: Sequence[Heading],
        urls: dict[bytes, str],
        made_ms: int,
        by: tuple[str, str],
    ) -> dict[str, Any]:
        return {
            "resourceType": "Composition",
            "meta": {"profile": [PROFILE + "Composition-uv-ips"]},
            "status": "final",
            "type": {"coding": [{"system": "http://loinc.org", "code": SUMMARY}]},
            "subject": {"reference": urls[self.patient.record]},
            "date": instant_of(made_ms),
            "author": [{"reference": by[0]}],
            "title": f"Patient summary as of {day_of(made_ms)}",
            "custodian": {"reference": by[1]},
            "section": [self._section(heading, urls) for heading in headings],
        }

    def _section(self, heading: Heading, urls: dict[bytes, str]) -> dict[str, Any]:
        section = heading.section
        codings = [{"system": "http://loinc.org", "code": section.loinc}]
        made: dict[str, Any] = {
            "title": section.title,
            "code": {"coding": codings} if section.loinc else {"text": section.title},
        }
        lines = list(heading.lines)
        if heading.left_out:
            lines.append(f"and {heading.left_out} older ones that are not in this summary")
        if heading.records:
            made["entry"] = [{"reference": urls[record]} for record in heading.records]
            made["text"] = narrative(lines, empty="")
            return made
        # A record that says nothing is no statement that there is nothing.
        code, why = (
            ("withheld", "not open to the author of this summary")
            if self.closed
            else (
                "unavailable",
                "not in the records at hand",
            )
        )
        coding = {"system": TERMINOLOGY + "list-empty-reason", "code": code}
        made["emptyReason"] = {"coding": [coding], **({"text": str(lines[0])} if lines else {})}
        made["text"] = narrative((), empty=" ".join((f"{section.title}: {why}.", *lines)))
        return made

    def _rewritten(self, each: Kept, urls: dict[bytes, str]) -> dict[str, Any]:
        """A resource with its references led to entries, and what IPS demands."""
        made: dict[str, Any] = {
            name: self._led(value, each, urls)
            for name, value in with_category_label(each.members, each.category).items()
            if not is_parts(value)
        }
        drug = made.get("medicationReference")
        if isinstance(drug, dict) and "reference" not in drug:
            # Whoever reads the document has no other place to look for the drug's name.
            made["medicationCodeableConcept"] = {"text": self.about(each)}
            del made["medicationReference"]
        for start, (member, unknown) in DEMANDED.get(each.type, {}).items():
            if not any(name.lstrip("_").startswith(start) for name in made):
                made[member] = unknown
        about: dict[str, Any] = {
            name: each.members[name] for name in PATIENT_FIELDS if name in each.members
        }
        if each.type in SUBJECT:
            about.setdefault(SUBJECT[each.type], {})
        for name, value in about.items():
            if isinstance(value, dict) and _may_be_patient(value):
                # It is kept in this patient's record, whatever another system's file called her.
                found = self.lead(str(value.get("reference")), each)
                if found is None or found.type == "Patient":
                    made[name] = {**value, "reference": urls[self.patient.record]}
        return made

    def _led(self, value: Any, source: Kept, urls: dict[bytes, str]) -> Any:
        if isinstance(value, list):
            return [self._led(item, source, urls) for item in value]
        if not isinstance(value, dict):
            return value
        made = {
            name: self._led(item, source, urls)
            for name, item in value.items()
            if not is_parts(item)  # of use to our own pages only
        }
        name = value.get("reference")
        if isinstance(name, str) and not name.startswith("#"):
            found = self.lead(name, source)
            if found is not None and found.record in urls:
                made["reference"] = urls[found.record]
            elif not name.startswith(("http://", "https://")):
                made = _unled(made, name, source)
        return made


def _level(each: Kept) -> str:
    """How confidential a record is, by its labels and by where it is kept."""
    return confidentiality(with_category_label(each.members, each.category))


def _may_be_patient(reference: Mapping[str, Any]) -> bool:
    """Whether a reference may be to a patient: not to a group or a device."""
    name = str(reference.get("reference", ""))
    pointer, search = parse_fhir_reference(name), read_search(name)
    kind = (pointer and pointer.type) or (search and search[0]) or reference.get("type", "Patient")
    return kind == "Patient" and not name.startswith("#")


def _unled(reference: dict[str, Any], name: str, source: Kept) -> dict[str, Any]:
    """A reference to what is not in the document: by an address or a number, or in words."""
    pointer, search, server = (
        parse_fhir_reference(name),
        read_search(name),
        parse_fhir_reference(source.url),
    )
    made = {member: value for member, value in reference.items() if member != "reference"}
    system, _, value = search[1].rpartition("|") if search else ("", "", "")
    if pointer and server and server.base:
        system, value = ADDRESS, server.base + name
    elif name.startswith("urn:"):
        system, value = ADDRESS, name
    if value:
        number = {"system": system, "value": value} if system else {"value": value}
        made.setdefault("identifier", number)
    elif "identifier" not in made:
        made.setdefault("display", name)
    return made
