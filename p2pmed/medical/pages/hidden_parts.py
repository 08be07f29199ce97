"""Say why a part of a patient's record may be hidden from the reader.

Rule: the answer follows from the reader's keys, and never from what the record has. Otherwise it
would tell a reader without the key that the patient has a confidential entry.
"""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING

from p2pmed.errors import Denied, NotFound
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.ended_access import has_access_ended
from p2pmed.medical.record.access.role_limit import role_shows
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


class HiddenPart(StrEnum):
    """The part of a record that a reader cannot open."""

    NONE = ""
    CONFIDENTIAL = "confidential"
    """The restricted categories, whether or not the patient has an entry in them."""
    NOT_SHARED = "not_shared"
    """Everything except what was granted, or sent with a referral."""
    ENDED = "ended"
    """What was written after the patient ended the access, or the laptop left its clinic."""


def hidden_part(node: Records, patient: bytes) -> HiddenPart:
    """Which part of a patient's record the current reader has no key or no role for."""
    lacking = {*Category} - _open_categories(node, patient) - {Category.CONSENT}
    has_left = bool(clinic_of(node.desk).left_at()) and node.opener.hand(patient) is None
    if has_left or (lacking and has_access_ended(node.desk, patient)):
        return HiddenPart.ENDED
    if not lacking:
        return HiddenPart.NONE
    is_restricted = lacking.issubset(RESTRICTED_CATEGORIES)
    return HiddenPart.CONFIDENTIAL if is_restricted else HiddenPart.NOT_SHARED


def _open_categories(node: Records, patient: bytes) -> set[Category]:
    try:
        ring = node.opener.ring(patient)
    except Denied, NotFound:
        return set()
    locked = {key.category for key in ring if not key.key}
    return {key.category for key in ring if role_shows(key.category)} - locked
