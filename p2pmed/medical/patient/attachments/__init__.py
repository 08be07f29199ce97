"""Images, tracings and documents that stand in patients' records.

How they are sealed and named is in ``attachments.py``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.attachments.case_files import (
        FHIR_TYPE,
        SHORT_BYTES_MAX,
        Files,
        attached,
        write_attached,
    )
    from p2pmed.medical.patient.attachments.photographs import opened_photo
    from p2pmed.medical.patient.attachments.xrays import BYTES_MAX

__all__ = [
    "BYTES_MAX",
    "FHIR_TYPE",
    "FUNCTION",
    "SHORT_BYTES_MAX",
    "Files",
    "attached",
    "opened_photo",
    "write_attached",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="attach",
    help="images, tracings and documents of patients",
    service="p2pmed.medical.patient.attachments.service:Attachments",
    attribute="attachments",
    context="records",
    needs=("ask_files", "timelines"),
    pages=("p2pmed.medical.patient.attachments.pages:add_files",),
)
