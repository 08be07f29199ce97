"""``access.decline``: a patient has said no to the author's whole clinic.

Revocations end the grants that their author knows and may end. This entry also holds against a
grant that a colleague gave meanwhile, and on a laptop that is admitted later. The ledger only
stores it; ``access/ended_access.py`` applies it. Implements ``spec/facilities.md``, section 6.
"""

from __future__ import annotations

from typing import Annotated, Any, ClassVar, Final

import msgspec

from p2pmed.kinds.concerns import ENDING
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import NewestWinsRow, Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.patients import check_about_patient
from p2pmed.medical.record.traits import ReadersChange, SealedFor
from p2pmed.wire.codec import ERASABLE, Bytes16, Bytes32, Wire

DECLINE: Final = "access.decline"
KEPT_BYTES_MAX: Final = 32 * 1024


class AccessDecline(Wire):
    """``access.decline``: the author's clinic reads nothing more of the subject's."""

    COPIES: ClassVar[bool] = True
    """It repeats her name, so it is erased with her registration."""

    grantee: Bytes16
    """The id of the clinic's key, or of its only device's."""
    wrapped: Annotated[bytes, msgspec.Meta(max_length=KEPT_BYTES_MAX, extra=ERASABLE)]
    """For that key: what the clinic keeps of her (``access/recall_contacts.py``)."""


class Decline(NewestWinsRow):
    """The row of one ``access.decline``: when a patient ended a clinic's access, and where."""

    author: Bytes32


DECLINES: Final = Table("access_decline", Decline, b"aN")
"""Key: pseudonym (16) + the transaction (32)."""


def declined_patients(view: Readable) -> list[bytes]:
    """The patients who have ever ended any clinic's access to their record."""
    return [*dict.fromkeys(key[:16] for key, _ in DECLINES.scan(view))]


@transaction(
    DECLINE,
    AccessDecline,
    check_about_patient,
    ordered=False,
    concerns=ENDING,
    since=12,
    title="end of a clinic's access",
    traits=(SealedFor.FACILITY, ReadersChange.REVOKED, TransactionTrait.AUTOMATIC),
)
def _decline(act: Act[AccessDecline], view: View) -> None:
    """Refused unless the patient is registered. It binds only its author's clinic."""
    entry = act.entry
    row = Decline(entry.envelope.hlc, entry.id, entry.author)
    DECLINES.add(view, row, entry.envelope.subject, entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_decline,)
