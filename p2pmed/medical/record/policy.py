"""What a registration hands out without being asked: a table by category.

Rule of this file: least surprise. Whoever registers must be able to write every category; the
facility's other devices must be able to treat the patient, so they get every category too. The
readers named at the desk get what any nurse needs, and nothing of the four categories that people
hide from their neighbours, unless the patient says so (``access.grant``).
A facility may publish another table (``facility.policy``); a category that
it does not name keeps the default.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from enum import StrEnum
from typing import Final

from p2pmed.medical.record.keys.keyring import EVERY_CATEGORY, Category


class Audience(StrEnum):
    """Who, besides the patient, may read a category of a new patient's record."""

    DEVICE = "device"
    """The device that registers."""
    FACILITY = "facility"
    """Everybody who holds the facility's key."""
    READERS = "readers"
    """Who is named at the desk."""
    EMERGENCY = "emergency"
    """Two of the qualified staff together, in an emergency."""


RESTRICTED_CATEGORIES: Final = frozenset(
    {
        Category.REPRODUCTIVE,
        Category.MENTAL_HEALTH,
        Category.HIV_STI,
        Category.SUBSTANCE_USE,
    }
)
"""HL7's labels of what is hidden most: never handed out unasked beyond the facility."""
ORDINARY: Final = tuple(each for each in EVERY_CATEGORY if each not in RESTRICTED_CATEGORIES)
"""The other categories of a record, with which every form for a grant begins."""

_OPEN: Final = (Audience.DEVICE, Audience.FACILITY, Audience.READERS, Audience.EMERGENCY)
_CLOSED: Final = (Audience.DEVICE, Audience.FACILITY, Audience.EMERGENCY)

DEFAULT_POLICY: Final[Mapping[Category, tuple[Audience, ...]]] = {
    category: (
        _CLOSED
        if category in RESTRICTED_CATEGORIES
        else (Audience.DEVICE, Audience.FACILITY)
        if category is Category.CONSENT
        else _OPEN
    )
    for category in Category
}
Policy = Mapping[Category, tuple[Audience, ...]]


def read_policy(rows: Iterable[tuple[Category, Sequence[Audience]]]) -> Policy:
    """The default with ``rows`` in the place of those that they name.

    The registering device keeps every category: it could not write its notes otherwise.
    """
    changed = {
        category: tuple(dict.fromkeys((Audience.DEVICE, *audiences)))
        for category, audiences in rows
    }
    return {**DEFAULT_POLICY, **changed}
