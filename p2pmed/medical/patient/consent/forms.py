"""The defaults of a grant, a request and a guardian: the ordinary categories, for one year."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated, Final, TypeAlias

from p2pmed.errors import Denied, Invalid
from p2pmed.functions.argument_types import LeaveEnd
from p2pmed.functions.calendars import calendar_day
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says
from p2pmed.functions.typed_lookups import day_text
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.argument_types import CategoryName
from p2pmed.medical.patient.consent.requests import AccessRequestView
from p2pmed.medical.record.consent import active_grants
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.policy import ORDINARY
from p2pmed.request import running_call
from p2pmed.sentences import say

GRANT_DAYS: Final = 365


def _in_a_year(desk: Desk) -> str:
    return calendar_day(day_text(desk.days.this_day() + GRANT_DAYS), desk.days.calendar)


GrantedCategories: TypeAlias = Annotated[
    Iterable[CategoryName] | None,
    Says(
        option="category",
        help="if empty, everything that is not confidential",
        items=32,
        begins=lambda _: [each.value for each in ORDINARY],
    ),
]
GrantEnd: TypeAlias = Annotated[
    LeaveEnd | None,
    Says(help="the last day of access; one year if empty; 0 for no end", begins=_in_a_year),
]


def chosen_categories(categories: Iterable[Category] | None) -> tuple[Category, ...]:
    """The named categories, or else the ordinary ones. Raises ``Invalid`` for an empty list."""
    chosen = ORDINARY if categories is None else tuple(categories)
    if not chosen:
        raise Invalid(
            say("{0}: at least one is needed", "categories"), code="required", field="categories"
        )
    return chosen


def chosen_end(desk: Desk, until_ms: int | None) -> int:
    """The named end, where 0 is none; or else the end of the day in a year."""
    if until_ms is None:
        return desk.days.begins_ms(desk.days.this_day() + GRANT_DAYS + 1) - 1
    return until_ms


def within_request(
    categories: Iterable[Category] | None, until_ms: int | None, requested: AccessRequestView
) -> tuple[tuple[Category, ...], int | None]:
    """The categories and end of a request's answer: what it asks for, and no more."""
    if (named := requested.categories if categories is None else categories) is None:
        raise Denied(
            "only the patient and the clinic that registered her can see which parts "
            "this request is for",
            hint="name the categories, or use the patient's card",
        )
    wanted = tuple(
        each for each in named if requested.categories is None or each in requested.categories
    )
    return wanted, min(filter(None, (until_ms, requested.until_ms)), default=until_ms)


def note_linked(desk: Desk, patient: bytes, reader: bytes) -> None:
    """Name in the running call's answer the linked registrations that stay closed to a reader.

    They are not granted along: a link can be wrong, and reception can make one.
    """
    state, now = desk.state(), desk.now_ms()
    others = (
        e for e in linked_pseudonyms(state, patient) if e != patient and not is_erased(state, e)
    )
    closed = {
        e.hex()
        for e in others
        if public_key_id(reader) not in (g.row.grantee for g in active_grants(state, e, now))
    }
    if closed and (call := running_call()):
        call.notes["linked_not_granted"] = sorted(
            closed.union(call.notes.get("linked_not_granted", ()))
        )
