"""The catalogue: complaints, illnesses, tests, allergens, services and outcomes, as data. Pure.

Words mean a row only if somebody chose it, or if they are exactly one of its names. All other
words *wait* to be coded; no function guesses at them. ``node.codes.catalogue()`` is the starter
rows with those of the county and the clinic, and ``starter()`` the starter rows alone.

``rows.py`` has the row and its spreadsheet, ``lookup.py`` finds one by name or code, and
``suggestions.py`` several by loose words, within the limits of ``suitability.py``.
``diagnoses.py`` and ``results.py`` say what a typed or stored diagnosis or test means.
``choices.py`` and ``uncoded_words.py`` are for words that wait. ``local_rows.py`` has the rows that
places have added.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:
    from p2pmed.medical.catalogue.diagnoses import (
        Certainty,
        Diagnosis,
        diagnosis_in,
        reasons_in,
        typed_diagnosis,
    )
    from p2pmed.medical.catalogue.lookup import ConceptCatalogue, shipped_catalogue
    from p2pmed.medical.catalogue.results import (
        LabResult,
        is_lab_test,
        lab_result_in,
        lab_result_of,
        parse_lab_result,
    )
    from p2pmed.medical.catalogue.rows import PROBLEM_KINDS, ConceptRow

__all__ = [
    "PROBLEM_KINDS",
    "Certainty",
    "ConceptCatalogue",
    "ConceptRow",
    "Diagnosis",
    "LabResult",
    "diagnosis_in",
    "is_lab_test",
    "lab_result_in",
    "lab_result_of",
    "parse_lab_result",
    "reasons_in",
    "shipped_catalogue",
    "typed_diagnosis",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())
