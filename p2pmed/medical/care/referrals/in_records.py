"""Results that a hospital returned, in the patient's timeline."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.hooks import Result, TimelineSource
from p2pmed.ledger.transaction import Entry

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.care.referrals.context import ReferralsContext


async def _results(
    node: ReferralsContext, patient: bytes, entries: Sequence[Entry]
) -> Sequence[Result]:
    return await node.referrals._returned(patient)


async def close_referral(node: ReferralsContext, referral: bytes) -> Receipt:
    """Hook: close a referral for a patient who ends this access."""
    return await node.referrals.close(referral)


TIMELINE: Final = TimelineSource(kinds=frozenset({"result.return"}), open=_results)
