"""Images, tracings and documents that stand in patients' records.

How they are sealed and named is in ``attachments.py``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import Function

__all__ = ["FUNCTION"]

FUNCTION: Final = Function(
    name="attach",
    help="images, tracings and documents of patients",
    service="p2pmed.medical.patient.attachments.service:Attachments",
    attribute="attachments",
    context="records",
    needs=("ask_files",),
    pages=("p2pmed.medical.patient.attachments.pages:add_files",),
)
