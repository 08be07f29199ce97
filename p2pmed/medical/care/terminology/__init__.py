"""Terminology without a network: code systems, value sets and maps that an administrator loads.

``work_loader.py`` reads FHIR packages and single resources, and puts them into the device's
library (``rows.py``), which is public data and no part of the ledger. ``code_search.py`` finds
codes by words, by the spelling that ``name_spelling.py`` gives both; ``sets.py`` works out value
sets, and ``code_queries.py`` what a code means. ``service.py`` is ``node.codes``;
``catalogue_editor.py`` and ``rules.py`` add a county's rows and a clinic's names to
``medical/catalogue``.

Another function finds codes by ``await node.codes.find("fever", within="icd-10")``; a form or a
record keeps the words that a person typed beside the code that they chose.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.terminology.answers import Code, TooCostly, UnknownCode
    from p2pmed.medical.care.terminology.resources import Coding, Resource
    from p2pmed.medical.care.terminology.rows import TerminologyRow
    from p2pmed.medical.care.terminology.service import Terminology
    from p2pmed.medical.care.terminology.sets import find_work
    from p2pmed.medical.care.terminology.work_loader import (
        FILE_BYTES_MAX,
        Package,
        loaded_terminologies,
        open_package,
        put,
        remove,
        work_bytes,
    )

__all__ = [
    "FILE_BYTES_MAX",
    "FUNCTION",
    "Code",
    "Coding",
    "Package",
    "Resource",
    "Terminology",
    "TerminologyRow",
    "TooCostly",
    "UnknownCode",
    "find_work",
    "loaded_terminologies",
    "open_package",
    "put",
    "remove",
    "work_bytes",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="codes",
    help="the catalogue; code systems: find, look up, translate",
    service="p2pmed.medical.care.terminology.service:Terminology",
    attribute="terminology",
    aliases=("codes",),
    kinds=("p2pmed.medical.care.terminology.rules",),
    pages=("p2pmed.medical.care.terminology.pages:add_codes",),
)
