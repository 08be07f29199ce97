"""What a FHIR resource says, in words for people: the one place that timelines, summaries, printed
sheets, signed codes and letters take them from.

Rule: what was recorded is shown, digits, comparator and unit as they were written; what turns a
record's meaning round (FHIR R4's modifier elements) always stands beside it and is never cut off.
Pure: no clock, and other resources only through who calls. The words are a patient's: they go to
the requester, never into a log.

``record.describe`` puts a line together; ``standing`` knows statuses, ``values`` data types,
``codes`` the words of codes, ``names`` people, ``references`` where a reference leads.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:
    from p2pmed.medical.fhir.display.names import person_name
    from p2pmed.medical.fhir.display.record import (
        LINE_CHARS_MAX,
        ResourceDescription,
        details,
        resource_description,
    )

__all__ = [
    "LINE_CHARS_MAX",
    "ResourceDescription",
    "details",
    "person_name",
    "resource_description",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())
