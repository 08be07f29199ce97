"""Sending a patient to another facility, and having the results back."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.identity.roles import Role

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.referrals.rules import ORDERS_MAX, Letter
    from p2pmed.medical.care.referrals.service import Referral, Referrals
    from p2pmed.medical.care.referrals.service_request import request_members
    from p2pmed.medical.care.referrals.views import REFERRALS_VIEW

__all__ = [
    "FUNCTION",
    "ORDERS_MAX",
    "REFERRALS_VIEW",
    "Letter",
    "Referral",
    "Referrals",
    "request_members",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="refer",
    help="refer patients to another facility, and get the answers",
    service="p2pmed.medical.care.referrals.service:Referrals",
    attribute="referrals",
    places=(*CLINIC_DEVICE_ROLES, Role.COUNTY),
    context="records",
    needs=("charts", "codes", "inbox", "linking", "timelines"),
    hooks=(
        "p2pmed.medical.care.referrals.in_records:close_referral",
        "_referral_as_fhir",
        "_referral_restriction",
        "_referral_text",
        "_referred_patients",
        "_results",
        "_returned",
        "return_result",
    ),
    kinds=(
        "p2pmed.medical.care.referrals.earlier.rules",
        "p2pmed.medical.care.referrals.rules",
        "p2pmed.medical.care.referrals.exam_windows",
    ),
    pages=("p2pmed.medical.care.referrals.pages:add_referrals",),
    views=(
        "p2pmed.medical.care.referrals.views:REFERRALS_VIEW",
        "p2pmed.medical.care.referrals.views:RETURNED",
    ),
    has_state_views=True,
    timeline="p2pmed.medical.care.referrals.in_records:TIMELINE",
)
