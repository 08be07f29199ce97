"""How a certificate's withdrawal is published: in its county, and by a province in the others.

In its county it is a ``record.retract`` whose reason has the number. That entry names the patient
and follows the record, so a province repeats only the number and who withdrew it.
"""

from __future__ import annotations

import re
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.records import RecordRetract
from p2pmed.wire.codec import Bytes32, Text, Wire
from p2pmed.wire.hashing import labelled_digest

WITHDRAWN: Final = "certificate-"
"""How the reason begins for which a certificate is taken back; its number follows."""
_REASON: Final = re.compile(WITHDRAWN + r"([0-9a-f]{16})(?:-|\Z)")


class CertificateNotice(Wire):
    """``certificate.notice``: a province repeats that a certificate was withdrawn."""

    number: Annotated[bytes, msgspec.Meta(min_length=8, max_length=8)]
    device: Bytes32
    """That withdrew it."""
    place: Text
    """That device's."""


_NOTICED: Final = Table("certificate_notice", CertificateNotice, b"Cw")
"""Key: number (8) + device (32) + a hash of the place (8)."""


def withdrawn_number(body: object) -> bytes:
    """The number of the certificate that a transaction withdraws; empty if it withdraws none."""
    found = _REASON.match(body.reason) if isinstance(body, RecordRetract) else None
    return bytes.fromhex(found[1]) if found else b""


def certificate_notices(view: Readable, number: bytes) -> list[CertificateNotice]:
    """What provinces have repeated about one certificate."""
    return [row for _, row in _NOTICED.scan(view, number)]


@transaction(
    "certificate.notice",
    CertificateNotice,
    lambda act, view: None,
    ordered=False,
    roles=role_texts(Role.AUTHORITY),
    since=6,
)
def _notice(act: Act[CertificateNotice], view: View) -> None:
    """Never refused. It counts for a certificate that this device or its place signed."""
    body = act.body
    _NOTICED.put(
        view, body, body.number, body.device, labelled_digest("place", body.place.encode())[:8]
    )


KINDS: Final[tuple[Kind[Any], ...]] = (_notice,)
