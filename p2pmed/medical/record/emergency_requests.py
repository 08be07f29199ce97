"""The second signer is somewhere else: an emergency asked for, and seconded at another device.

Rule of this file: nobody lends a share. ``emergency.ask`` carries the first person's word and says
who asks, for whom and why; ``emergency.second`` carries the second's word, and what their share
gives for each of this patient's wraps, sealed to the device that asked. With both words that device
writes an ordinary ``emergency.open``. All are mergeable: two devices on one switch are enough.
Implements ``spec/emergency.md``, clauses 12 to 16.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import CredentialError
from p2pmed.identity.persons import Countersignature, check_countersignature
from p2pmed.identity.sealing import WRAP_BYTES
from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind, RecordOpening
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.emergency import (
    EMERGENCY_MS_MAX,
    EMERGENCY_SCOPE,
    OPEN_PURPOSE,
    Reason,
    open_digest,
)
from p2pmed.medical.record.keys.category_keys import EVERY_CATEGORY, Category, categories_fault
from p2pmed.medical.record.patients import check_about_patient
from p2pmed.medical.record.traits import ReadersChange, SealedFor
from p2pmed.mesh.qualifications import qualification_fault
from p2pmed.wire.codec import Bytes32, OptionalId, Text, TimeMs, Wire

PARTIAL_DOMAIN: Final = "partial"
PARTIALS_MAX: Final = 256
"""Wraps of one patient to emergency keys: twenty years of new epochs."""
GIVEN_BYTES_MAX: Final = 32 * 1024
NAME_CHARS_MAX: Final = 64


class EmergencyAsk(Wire):
    """``emergency.ask``: one person wants to open the subject's record, and looks for a second."""

    reason: Reason
    categories: Annotated[
        tuple[Category, ...], msgspec.Meta(min_length=1, max_length=len(EVERY_CATEGORY))
    ]
    until: TimeMs
    name: Annotated[str, msgspec.Meta(max_length=NAME_CHARS_MAX)]
    """What colleagues call who asks; whoever seconds reads it."""
    first: Countersignature
    """As in ``emergency.open``."""

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        return categories_fault(self.categories)


class EmergencySecond(Wire):
    """``emergency.second``: another person agrees, and gives what their share is for."""

    ask: EntryId
    second: Countersignature
    """As in ``emergency.open``."""
    given: Annotated[bytes, msgspec.Meta(min_length=WRAP_BYTES, max_length=GIVEN_BYTES_MAX)]
    """Array of ``Given``, wrapped to the device that asked."""


class Given(Wire):
    """What a share gives for one wrap."""

    ephemeral: Bytes32
    """Of the wrap."""
    point: Annotated[int, msgspec.Meta(ge=1, le=255)]
    partial: Bytes32


class EmergencyRequestRow(Wire):
    """State of a request: the pseudonym's and the request's row."""

    author: Bytes32
    place: Text
    reason: Reason
    categories: tuple[Category, ...]
    asked: TimeMs
    until: TimeMs
    name: Text
    first: Bytes32
    second: OptionalId = b""
    """The ``emergency.second``, of several the smallest id; or empty."""


EMERGENCY_REQUESTS: Final = Table("emergency_ask", EmergencyRequestRow, b"ma")
"""Key: pseudonym (16) + id of the request (32)."""
_transaction: Final = Family(ordered=False, roles=CARE_ROLES)


def _fault(act: Act[Any], view: View, word: Countersignature, message: bytes) -> Rejection | None:
    """Why a person's word for an opening does not count, if so."""
    try:
        check_countersignature(word, act.context.network, OPEN_PURPOSE, message)
    except CredentialError:
        return Rejection.SIGNATURE_WRONG
    now = act.entry.envelope.hlc >> 16
    return qualification_fault(view, word.signer, EMERGENCY_SCOPE, now, place=act.member.place)


def _check_request(act: Act[EmergencyAsk], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    body, entry = act.body, act.entry
    now = entry.envelope.hlc >> 16
    if body.fault or not now < body.until <= now + EMERGENCY_MS_MAX:
        return Rejection.MALFORMED
    patient = entry.envelope.subject
    message = open_digest(patient, entry.author, body.reason, body.categories, body.until)
    return _fault(act, view, body.first, message)


def _request_openings(state: Readable, first: bytes, at_ms: int | None) -> Iterator[RecordOpening]:
    """A request opens nothing, but the patient's own clinic must get it."""
    return (
        RecordOpening((first + rest)[:16], row.place, "", False)
        for rest, row in EMERGENCY_REQUESTS.scan(state, first)
    )


@_transaction(
    "emergency.ask", EmergencyAsk, _check_request, concerns=Concerns(opens=_request_openings)
)
def _record_request(act: Act[EmergencyAsk], view: View) -> None:
    """Refused unless a person signed it who is qualified for emergencies then, and it ends within
    four hours.
    """
    body, entry = act.body, act.entry
    row = EmergencyRequestRow(
        author=entry.author,
        place=act.member.place,
        reason=body.reason,
        categories=body.categories,
        asked=entry.envelope.hlc >> 16,
        until=body.until,
        name=body.name,
        first=body.first.signer,
    )
    EMERGENCY_REQUESTS.put(view, row, entry.envelope.subject, entry.id)


def _check_second(act: Act[EmergencySecond], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    body, entry = act.body, act.entry
    row = asked_row(view, entry.envelope.subject, body.ask)
    if row is None:
        return Rejection.EMERGENCY_UNKNOWN
    if row.author != entry.author and body.ask not in entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    if body.second.signer == row.first:
        return Rejection.SIGNER_REPEATED
    patient = entry.envelope.subject
    message = open_digest(patient, row.author, row.reason, row.categories, row.until)
    return _fault(act, view, body.second, message)


@_transaction(
    "emergency.second",
    EmergencySecond,
    _check_second,
    traits=(SealedFor.NAMED, ReadersChange.EMERGENCY),
)
def _second(act: Act[EmergencySecond], view: View) -> None:
    """Refused unless it names a request of the patient, and another person signed it who is
    qualified for emergencies then.
    """
    patient, request = act.entry.envelope.subject, act.body.ask
    row = asked_row(view, patient, request)
    assert row is not None  # checked
    first = min(row.second or act.entry.id, act.entry.id)
    EMERGENCY_REQUESTS.put(view, msgspec.structs.replace(row, second=first), patient, request)


def asked_row(view: Readable, patient: bytes, request: bytes) -> EmergencyRequestRow | None:
    """The request about ``patient`` with this id, or ``None``."""
    return EMERGENCY_REQUESTS.get(view, patient, request)


KINDS: Final[tuple[Kind[Any], ...]] = (_record_request, _second)
