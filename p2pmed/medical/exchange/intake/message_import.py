"""Validates an incoming HL7 v2 message, and imports it into the matching patient's record.

``patient_match.py`` finds the patient.
"""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import datetime, tzinfo
from functools import partial
from typing import TYPE_CHECKING
from zoneinfo import ZoneInfo

from p2pmed.errors import Invalid, InvalidTransaction
from p2pmed.medical.exchange.hl7 import (
    Part,
    Sender,
    bundle_of,
    codec_of,
    header_of,
    part_of,
    read_message,
)
from p2pmed.medical.exchange.intake.patient_match import Router
from p2pmed.medical.exchange.intake.registry import OwnPatients
from p2pmed.medical.exchange.intake.report_store import ReportStore
from p2pmed.medical.exchange.intake.store import Message, Source, Store
from p2pmed.medical.exchange.intake.ties import Ties
from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.patient.importing import Memory

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext


def zone_of(name: str) -> tzinfo | None:
    """The zone of a name or an offset; ``None`` for this machine's. Raises ``Invalid``."""
    with suppress(ValueError, KeyError, OSError):
        if name[:1] in ("+", "-"):
            return datetime.strptime(name, "%z").tzinfo
        return ZoneInfo(name) if name else None
    raise Invalid.of("zone", "not known here", hint="Asia/Shanghai, +08:00")


def _sender(source: Source) -> Sender:
    return Sender(
        name=source.name,
        zone=zone_of(source.zone),
        numbers=source.numbers,
        authority=source.authority,
        loinc=dict(each.rpartition("=")[::2] for each in source.codes),
    )


def part_in(raw: bytes, source: Source, *, is_practice: bool = True) -> Part:
    """Parse and validate the raw bytes of an HL7 v2 message about one patient.

    Raises ``InvalidTransaction`` that says why it is refused.
    """
    segments = read_message(raw, codec_of(source.charset))
    return part_of(segments, _sender(source), is_practice=is_practice)


def check_message(raw: bytes, source: Source, *, is_practice: bool) -> bytes:
    """Validate a single-patient HL7 v2 message, and return its patient as FHIR JSON.

    Raises ``InvalidTransaction`` if it is broken, or not taken here.
    """
    part = part_in(raw, source, is_practice=is_practice)
    if any(each.name == "TXA" or each.get(2) == "ED" for each in part.segments):
        part.bundle(bytes(16))  # a document may lack its text, and a file be damaged
    return encode_json(part.person())


def person_in(raw: bytes, source: Source) -> bytes:
    """Extract the patient's identity, as a FHIR Patient, from a possibly invalid HL7 message.

    An erasure of the patient finds the message by it.
    """
    if not (pid := re.search(rb"(PID(?<![^\r\n]PID)[^\w\s][^\r\n]{,4096})", raw)):
        return b""
    header = header_of(raw, codec_of(source.charset))
    head = f"MSH{header.marks}{header.marks[0]}" if header else "MSH|^~\\&|"
    charset = header.charset if header else codec_of(source.charset) or "utf-8"
    fields = pid[1].decode(charset, "replace").split(head[3])
    # A garbled name would be another person's, whose message an erasure spares.
    line = head[3].join(fields[:5] if "\ufffd" in "".join(fields[5:6]) else fields)
    with suppress(InvalidTransaction):
        first, *rest = read_message(f"{head}\r{line}".encode(), "utf-8")
        return encode_json(Part(sender=_sender(source), header=first, segments=(*rest,)).person())
    return b""


class Filing:
    """Imports a batch of HL7 v2 messages into the patients' records, one at a time."""

    def __init__(self, node: IntakeContext, store: Store, memory: Memory) -> None:
        self._node, self._sources, self.own = node, store.sources(), OwnPatients(node, memory)
        self._reports = ReportStore(node)
        self.ties = Ties(node, self.own, store)

    async def file(self, message: Message, name: bytes) -> None:
        """Import the message with the id ``name``. Raises ``UnclearIdentity``, or why it fails."""
        node, size, settled = self._node, len(message.raw), dict(message.answers.settled)
        source = self._sources.get(message.source) or Source(name=message.source)
        part = await node.desk.by_size(size, part_in, message.raw, source)
        router = Router(node, self.own, self.ties, may_register=not source.analyser)
        patient = await router.patient(part, f"message {name.hex()} 0", settled)
        person = part.person()
        self.own.note_details(person, patient)
        if part.is_about_person or "name" not in (await self.own.details(patient) or {}):
            await self.own.update(part, patient)
        sender, apply = source.name, partial(part.reports, patient)
        reports = await self._reports.change(patient, sender, size, apply, encode_json(person))
        if bundle := await self._node.desk.by_size(size, bundle_of, reports, patient, sender):
            await self.own.importer(is_own=source.own).take(bundle, f"{sender}.json", framed=False)
