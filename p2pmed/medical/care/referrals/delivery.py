"""Whether a referral has reached its receiver, as far as the sender knows."""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING, Final

from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.refused_work import is_unknown_at_county
from p2pmed.medical.record.deliveries import is_delivered
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.referrals import ReferralRow
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


class ReferralDelivery(StrEnum):
    """How far a referral is known to have come."""

    UNCONFIRMED = "unconfirmed"
    AT_COUNTY = "at-county"
    """The county has it, and passes it on."""
    RECEIVED = "received"
    REFUSED = "refused"
    """The county refuses it, or its patient: the receiver does not get it."""


IN_WORDS: Final = {
    ReferralDelivery.UNCONFIRMED: say("delivery not confirmed yet"),
    ReferralDelivery.AT_COUNTY: say("delivered to the county"),
    ReferralDelivery.RECEIVED: say("delivered to the receiving facility"),
    ReferralDelivery.REFUSED: say("refused by the county: not delivered to the receiving facility"),
}


def delivery_of(
    node: Records, patient: bytes, referral: bytes, row: ReferralRow
) -> ReferralDelivery:
    """Work out how far a referral has come, by the receiver's word or the county's."""
    desk = node.desk
    if row.accepted or clinic_of(desk).has_place(row.to):
        return ReferralDelivery.RECEIVED
    if desk.is_refused_by_county(referral) or is_unknown_at_county(node, patient):
        return ReferralDelivery.REFUSED
    entry = node.find(referral)
    if entry is not None and is_delivered(desk.disk, row.to, entry):
        return ReferralDelivery.RECEIVED
    if entry is None or not desk.is_taken_by_county(entry):
        return ReferralDelivery.UNCONFIRMED
    return (
        ReferralDelivery.RECEIVED if row.to in desk.county_places() else ReferralDelivery.AT_COUNTY
    )


def remedy_for(node: Records, patient: bytes) -> str:
    """What to do if the county has refused a patient's registration; else empty."""
    row = patient_row(node.state(), patient)
    return node.desk.remedy_at_county(row.entry) if row else ""
