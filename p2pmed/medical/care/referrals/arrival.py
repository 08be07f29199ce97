"""Whether a referral has arrived, or has only come ahead as an urgent entry."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.errors import NotFound
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.referrals.rules import referral_row

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


async def patient_of_arrived(node: Records, referral: Entry) -> bytes:
    """The patient of a referral that can be answered now. Raises ``NotFound`` otherwise.

    A ledger that takes copies does not wait for the referral, and would refuse the answer for good.
    """
    patient = referral.envelope.subject
    if node.desk.syncs_by_need or referral.id in node.desk.logs.copies:
        await node.catch_up()
        if referral_row(node.state(), patient, referral.id) is None:
            raise NotFound("no such case is here")
    return patient
