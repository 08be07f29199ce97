"""``audit.ending``: a token was revoked, or a member of staff removed, at the author's device.

Only that device can tell which. Implements ``spec/reads.md``, clause 11.
"""

from __future__ import annotations

import hmac
from typing import Any, Final

from p2pmed.kinds.concerns import CONCERNS_LOCAL
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.traits import EffectOnReads, TransactionTrait
from p2pmed.ledger.state import View
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.hashing import labelled_digest

ENDING: Final = "audit.ending"
ENDINGS: Final = labelled_digest("endings", b"")[:16]
"""The subject of every ``audit.ending``: nobody's pseudonym."""


class AuditEnding(Wire):
    """``audit.ending``: a right to use the author's device has ended."""

    mark: Bytes32


def mark_of(pepper: bytes, right: bytes) -> bytes:
    """The mark for a token's digest or a person's key, under the device's pepper."""
    return hmac.digest(pepper, b"p2pmed/1 ending" + right, "sha256")


def _check(act: Act[AuditEnding], view: View) -> Rejection | None:
    return None if act.entry.envelope.subject == ENDINGS else Rejection.MALFORMED


@transaction(
    ENDING,
    AuditEnding,
    _check,
    ordered=False,
    since=6,
    concerns=CONCERNS_LOCAL,
    traits=(TransactionTrait.AUTOMATIC, EffectOnReads.NONE),
)
def _ending(act: Act[AuditEnding], view: View) -> None:
    """Refused unless its subject is that of all endings.

    It is found by its subject; the state need not know it.
    """


KINDS: Final[tuple[Kind[Any], ...]] = (_ending,)
