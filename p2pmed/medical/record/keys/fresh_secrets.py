"""``access.secret``: a secret that makes exposed keys safe again, from any writer.

Only a manager can rotate a patient's keys, and nobody can change the key of a referral. A writer
who has heard that a holder has left therefore wraps a secret to the present readers, and writes
under keys that are derived from it and the exposed ones. The secret alone opens nothing, so each
reader keeps its categories, and the writer need not know them.
Implements ``spec/facilities.md``, section 7.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import AWAITED
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.patients import WRAPS_MAX, check_about_patient, duplicate_reader_fault
from p2pmed.medical.record.traits import SealedFor
from p2pmed.wire.codec import Bytes16, NonNegativeInt, Wire

FRESH: Final = "access.secret"
FRESH_PURPOSE: Final = "secret"
"""What its wraps are bound to."""
COVERED_MAX: Final = 64
BARRED_MAX: Final = 512


class AccessSecret(Wire):
    """``access.secret``: a secret for some of the subject's keys, or further wraps of one."""

    name: Bytes16
    """The key id of the secret."""
    epochs: Annotated[tuple[NonNegativeInt, ...], msgspec.Meta(max_length=COVERED_MAX)]
    """It is for the record's keys of these epochs."""
    cases: Annotated[tuple[Bytes16, ...], msgspec.Meta(max_length=COVERED_MAX)]
    """And for the referrals' and consultations' keys with these ids."""
    barred: Annotated[tuple[Bytes16, ...], msgspec.Meta(max_length=BARRED_MAX)]
    """The ids of the exposed keys that its maker knew of: a reader may not have heard of them."""
    is_new: bool
    """Whether the author made the secret."""
    wraps: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=WRAPS_MAX)]
    """A ring with the secret as its only key."""


class _SecretRow(Wire):
    """The key says it all."""


_SECRETS: Final = Table("access_secret", _SecretRow, b"aS")
"""Key: pseudonym (16) + the transaction (32)."""


def secret_entries(view: Readable, patient: bytes) -> list[bytes]:
    """The ids of the transactions that hand out a secret for a patient's keys."""
    return [name for name, _ in _SECRETS.scan(view, patient)]


def patients_with_secrets(view: Readable) -> list[bytes]:
    """The patients about whom somebody has written under a fresh secret."""
    return [*dict.fromkeys(key[:16] for key, _ in _SECRETS.scan(view))]


def _check(act: Act[AccessSecret], view: View) -> Checked:
    return check_about_patient(act, view) or duplicate_reader_fault(act.body.wraps)


@transaction(
    FRESH,
    AccessSecret,
    _check,
    ordered=False,
    roles=CARE_ROLES,
    since=13,
    concerns=AWAITED,
    traits=(SealedFor.NAMED, TransactionTrait.AUTOMATIC),
)
def _secret(act: Act[AccessSecret], view: View) -> None:
    """Refused unless the patient is registered and each reader is named once. It gives no right."""
    _SECRETS.add(view, _SecretRow(), act.entry.envelope.subject, act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_secret,)
