"""Every decoder that somebody else's bytes reach: strangers, members, files, cameras."""

from __future__ import annotations

import re
import zlib
from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any, Final

from p2pmed.consensus.bft import messages as bft
from p2pmed.consensus.raft import messages as raft
from p2pmed.county.relay import PURPOSES
from p2pmed.discovery.beacon import read_beacon
from p2pmed.discovery.invitation import read_invitation, write_invitation
from p2pmed.discovery.records import parse_address, read_txt
from p2pmed.identity.enrolment import answer_from_text, open_answer, open_request, request_from_text
from p2pmed.identity.manifest import open_manifest
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.evidence import decode_evidence
from p2pmed.ledger.stored_blocks import StoredBlock
from p2pmed.ledger.transaction import open_entry
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX
from p2pmed.medical import kinds
from p2pmed.medical.care.appointments.booking_lookup import parse_slip
from p2pmed.medical.care.certificates.papers import parse_certificate
from p2pmed.medical.care.prescriptions.sheet import parse_sheet
from p2pmed.medical.exchange.health_cards.covid_certificate import read_covid_certificate
from p2pmed.medical.exchange.health_cards.issuers import Issuers
from p2pmed.medical.exchange.hl7.message import read_message
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.oversight.cases.file import decode_case
from p2pmed.medical.oversight.cases.proof import decode_proof
from p2pmed.medical.patient.summaries.summary_code import parse_code
from p2pmed.medical.record.cards import parse_card, parse_emergency
from p2pmed.medical.record.sealed_body import inflate
from p2pmed.quorum.certificate import Certificate
from p2pmed.replica.network.messages import decode_message
from p2pmed.replica.transfer.bundle import BundleReader
from p2pmed.transport.compression import Packing
from p2pmed.transport.messages import parse_chunks, read_reason
from p2pmed.transport.pairing_protocol import Message as PairingMessage
from p2pmed.transport.proof import open_proof
from p2pmed.wire import cbor, codec
from p2pmed.wire.compressed_tables import decompress

NETWORK: Final = bytes(range(32))
TAG: Final = "cb2f5160fc1f7e05"
INVITATION: Final = write_invitation(TAG, 4_400, ["192.168.1.2", "fe80::1%eth0"])
_SENDER: Final = Packing()
PACKED: Final = tuple(_SENDER.pack(bytes(range(256)) * 8 + bytes([n])) for n in range(2))
"""Two messages of one channel; the first is the dictionary of the second."""
_REGISTRY: Final = Registry(kinds())


def _text(raw: bytes) -> str:
    return raw.decode("utf-8", "replace")


def _packed_second(raw: bytes) -> object:
    receiver = Packing()
    receiver.unpack(PACKED[0])
    return receiver.unpack(raw)


def _bundle(raw: bytes) -> object:
    reader = BundleReader(None)
    frames = [type(frame).__name__ for frame in reader.feed(raw)]
    return f"{frames} {reader.finish()} {reader.fault}"


def _entry(raw: bytes) -> object:
    return _REGISTRY.body(open_entry(raw, network=NETWORK))


def _txt(raw: bytes) -> object:
    pairs = re.findall(rb"(.{1,4})(.{0,20})", raw[:400], re.DOTALL)
    return read_txt({key: value or None for key, value in pairs})


DECODERS: Final[Mapping[str, Callable[[bytes], Any]]] = MappingProxyType(
    {
        # strangers on the LAN
        "proof of identity": lambda raw: open_proof(raw, bytes(32), bytes(32)),
        "beacon": lambda raw: read_beacon(raw, TAG),
        "mDNS record": _txt,
        "frame": lambda raw: list(parse_chunks(raw)),
        "parting word": read_reason,
        # members
        "packed message": lambda raw: Packing().unpack(raw),
        "second packed message": _packed_second,
        "cbor": cbor.decode,
        "message": decode_message,
        "purpose of a relay": PURPOSES.decode,
        "transaction": _entry,
        "bft": bft.decode_message,
        "raft": raft.decode,
        "block": lambda raw: decode_block_body(raw, limit=BLOCK_CONTENT_BYTES_MAX),
        "stored block": lambda raw: codec.decode(raw, StoredBlock),
        "certificate": lambda raw: codec.decode(raw, Certificate),
        "evidence": decode_evidence,
        "deflated record": inflate,
        "compressed table": lambda raw: decompress(raw, StoredBlock),
        "inside of a compressed table": lambda raw: decompress(zlib.compress(raw), StoredBlock),
        # files, papers and cameras
        "bundle": _bundle,
        "request": open_request,
        "request text": lambda raw: request_from_text(_text(raw)),
        "pairing": lambda raw: codec.decode(raw, PairingMessage),
        "answer": open_answer,
        "answer text": lambda raw: answer_from_text(_text(raw)),
        "manifest": open_manifest,
        "record proof": decode_proof,
        "case": decode_case,
        "FHIR resource": read_resource,
        "HL7 message": read_message,
        "prescription sheet": lambda raw: parse_sheet(_text(raw), network=NETWORK),
        "appointment slip": lambda raw: parse_slip(_text(raw), network=NETWORK),
        "medical certificate": lambda raw: parse_certificate(_text(raw)),
        "card": lambda raw: parse_card(_text(raw), network=NETWORK),
        "emergency card": lambda raw: parse_emergency(_text(raw), network=NETWORK),
        "summary code": lambda raw: parse_code(_text(raw)),
        "EU certificate": lambda raw: read_covid_certificate(_text(raw), Issuers([]), at_ms=0),
        "invitation": lambda raw: read_invitation(_text(raw), TAG),
        "address": lambda raw: parse_address(_text(raw)),
    }
)
