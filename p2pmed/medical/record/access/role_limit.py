"""The signed-in person's role, as it counts where a record is decrypted.

An application's page or operation sets ``RequestContext.shown`` for a person who treats nobody.
What it only compares or counts (``reads_to("select")``) shows nothing, and is not limited.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.errors import Denied
from p2pmed.functions.purposes import scope
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.request import Shown, current_request, open_request

if TYPE_CHECKING:
    from collections.abc import Iterable


def role_limit() -> Shown | None:
    """The running task's limit; a task that outlives its request has none."""
    shown = current_request().shown
    return shown if shown and open_request() and not scope().selects else None


def role_shows(category: Category | None) -> bool:
    """Whether the running task may decrypt a record of a category; ``None`` is an unknown one."""
    if (limit := role_limit()) is None or category is Category.DEMOGRAPHICS:
        return True
    return (
        limit is Shown.ORDINARY and category is not None and category not in RESTRICTED_CATEGORIES
    )


def require_role_for(categories: Iterable[Category | None]) -> None:
    """Raise ``Denied`` unless ``role_shows`` each of these."""
    if role_limit() and not all(map(role_shows, categories)):
        raise Denied(
            "your role has no access to this part of the record",
            hint="ask a nurse or a prescriber",
            code="staff-role",
        )
