"""HL7 v2 messages in: pure parsing, and mapping to FHIR.

``exchange/intake`` stores what arrives, and imports it. Implements ``spec/hl7.md``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.exchange.hl7.fhir_mapping import Part, part_of, source_system
    from p2pmed.medical.exchange.hl7.message import (
        MESSAGE_BYTES_MAX,
        CutOff,
        Unwanted,
        acknowledgements,
        by_person,
        codec_of,
        header_of,
        is_acknowledgement,
        is_cut_off,
        messages_in,
        messages_of,
        read_message,
    )
    from p2pmed.medical.exchange.hl7.reports import (
        WITHDRAWN,
        Members,
        ReportEntry,
        ReportRow,
        SentReport,
        SentReports,
        bundle_of,
        id_of,
        new_report,
        server_of,
    )
    from p2pmed.medical.exchange.hl7.values import Sender

__all__ = [
    "MESSAGE_BYTES_MAX",
    "WITHDRAWN",
    "CutOff",
    "Members",
    "Part",
    "ReportEntry",
    "ReportRow",
    "Sender",
    "SentReport",
    "SentReports",
    "Unwanted",
    "acknowledgements",
    "bundle_of",
    "by_person",
    "codec_of",
    "header_of",
    "id_of",
    "is_acknowledgement",
    "is_cut_off",
    "messages_in",
    "messages_of",
    "new_report",
    "part_of",
    "read_message",
    "server_of",
    "source_system",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())
