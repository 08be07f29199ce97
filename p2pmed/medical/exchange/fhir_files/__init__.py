"""FHIR files into a node and out again: the two walks, and what touches the disk.

Rule: a document becomes one sealed record per resource, one for its skeleton and one for its
name, in this order; the last one makes it complete. ``medical/patient/importing`` says who a
resource is about, and remembers what is done.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.exchange.fhir_files.file_import import Importer, Refused
    from p2pmed.medical.exchange.fhir_files.import_writer import Counts
    from p2pmed.medical.exchange.fhir_files.left_follow_ups import finish_follow_ups

__all__ = ["Counts", "Importer", "Refused", "finish_follow_ups"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())
