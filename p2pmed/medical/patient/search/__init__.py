"""Finding people and records by what sealed records say."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function
from p2pmed.medical.patient.search.answers import PersonFound
from p2pmed.medical.patient.search.formatters import alike

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.search.answers import (
        PAGE,
        PAGE_MAX,
        Cursor,
        Limit,
        PagedAnswer,
        RecordFound,
        RecordsFound,
    )
    from p2pmed.medical.patient.search.details import (
        AT_ONCE,
        SLICE,
        compared_details,
        listed_details,
    )
    from p2pmed.medical.patient.search.formatters import outdated, page_lines, status_mark
    from p2pmed.medical.patient.search.names import NAMES
    from p2pmed.medical.patient.search.namesakes import FoundPatient, must_have_own_number
    from p2pmed.medical.patient.search.service import Search
    from p2pmed.medical.patient.search.uncompared_patients import (
        UNCOMPARED,
        earlier_namesakes,
        note_if_uncompared,
    )

__all__ = [
    "AT_ONCE",
    "FUNCTION",
    "NAMES",
    "PAGE",
    "PAGE_MAX",
    "SLICE",
    "UNCOMPARED",
    "Cursor",
    "FoundPatient",
    "Limit",
    "PagedAnswer",
    "PersonFound",
    "RecordFound",
    "RecordsFound",
    "Search",
    "alike",
    "compared_details",
    "earlier_namesakes",
    "listed_details",
    "must_have_own_number",
    "note_if_uncompared",
    "outdated",
    "page_lines",
    "status_mark",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="find",
    help="search patients and their records",
    service="p2pmed.medical.patient.search.service:Search",
    attribute="search",
    local=(
        "p2pmed.medical.patient.search.index_table",
        "p2pmed.medical.patient.search.uncompared_patients",
    ),
    context="records",
    views=("p2pmed.medical.patient.search.names:NAMES",),
    erase="p2pmed.medical.patient.search.index_table:erase",
    tasks=("_keys.keep",),
    hears=("_keys.upkeep.heard",),
)
