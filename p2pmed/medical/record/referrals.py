"""What in a referral decides who may read a record; ``care/referrals`` has the rest."""

from __future__ import annotations

from enum import IntEnum
from typing import Annotated, Final

import msgspec

from p2pmed.kinds.entry_ids import NamedEntryId
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.erasure_rules import shreds
from p2pmed.medical.record.keys.case_keys import PARTIES_MAX
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.wire.codec import Bytes16, Bytes32, OptionalId, Text, TimeMs, Wire

REFERRAL_PURPOSE: Final = "referral"
"""What a referral's wraps are bound to."""

FacilityPlace = Annotated[str, msgspec.Meta(min_length=1, max_length=256)]


class Urgency(IntEnum):
    """How urgent a referral is; the receiving facility's list is sorted by it."""

    ROUTINE = 0
    URGENT = 1
    EMERGENCY = 2


PRIORITIES: Final = ("routine", "urgent", "stat")
"""FHIR's priority for each ``Urgency``."""


class ReferralSend(Wire):
    """``referral.send``: the subject is sent to another facility."""

    to: FacilityPlace
    """The receiving facility's place."""
    urgency: Urgency
    until: TimeMs
    """When the leave to read ends; 0: when the referral is closed."""
    wraps: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=PARTIES_MAX)]
    """The case's key and the single records' keys, to each party."""
    sealed: SealedContent
    """A ``Letter``."""


class ResultReturn(Wire):
    """``result.return``: a FHIR resource of the receiving facility, under the case's key."""

    referral: NamedEntryId
    """Its sender gets the answer, even if it no longer reads the patient."""
    sealed: SealedContent


class ReferralRow(Wire):
    """State of a referral: the row of the pseudonym and its id."""

    author: Bytes32
    place: Text
    """The sender's."""
    to: Text
    urgency: Urgency
    until: TimeMs
    accepted: OptionalId
    """The smallest id of what accepts it, or empty."""
    closed: OptionalId

    def has_ended(self, now_ms: int) -> bool:
        """Whether the referral is closed, or its permission to read has expired."""
        return bool(self.closed or (self.until and self.until <= now_ms))


REFERRAL_TABLE: Final = Table("referral", ReferralRow, b"rl")
"""Key: pseudonym (16) + id of the send transaction (32)."""


class ResultRow(Wire):
    """That a result belongs to a referral."""

    patient: Bytes16


RESULTS: Final = Table("result", ResultRow, b"rt")
"""Key: referral (32) + id of the return transaction (32)."""


def results_of(state: Readable, patient: bytes) -> dict[bytes, bytes]:
    """The ids of the records written under a patient's referrals, each with its referral."""
    return {
        result: referral
        for referral, _ in REFERRAL_TABLE.scan(state, patient)
        for result, _ in RESULTS.scan(state, referral)
    }


def as_it_stands(state: Readable, key: bytes, row: ReferralRow) -> ReferralRow:
    """A row of ``REFERRAL_TABLE``; the erasure of its patient, or of its letter, has closed it."""
    for name, shred in () if row.closed else shreds(state, key[:16]).items():
        if not shred.records or key[16:] in shred.records:
            return msgspec.structs.replace(row, closed=name)
    return row
