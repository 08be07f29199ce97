"""The diagnoses that a visit's form offers: those that this clinic makes most often.

Children and adults are counted apart. A restricted diagnosis is never counted, since the list is
seen beside every patient.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from p2pmed.functions.views import OpenedRecord
from p2pmed.medical.catalogue import ConceptCatalogue, ConceptRow, diagnosis_in, shipped_catalogue
from p2pmed.medical.catalogue.suitability import SexAndAge
from p2pmed.medical.fhir.display.absence import is_absence
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES

OFFERED: Final = 8
HEAD_START: Final = 3
"""A usual diagnosis counts as made so often already, so that no rare one takes its place."""
ADULT_YEARS: Final = 15
COUNTED: Final = 300
"""How many of the newest diagnoses are counted, so that the list follows the season."""
TABLES: Final = {"day_diagnosis": "written_ms INT, code TEXT", "day_born": "year INT"}
INDEX: Final = "day_diagnosis (written_ms)"
NEWEST: Final = f"""
    SELECT code, 1970 + written_ms / 31556952000
        - (SELECT year FROM day_born WHERE day_born.patient = day_diagnosis.patient)
    FROM day_diagnosis ORDER BY written_ms DESC LIMIT {COUNTED}
"""  # noqa: S608
"""Each diagnosis with the patient's age in years, or NULL."""


def view_rows(record: OpenedRecord) -> Iterator[tuple[object, ...]]:
    """Extract from a record what the index of common diagnoses stores: birth year or code."""
    if record.type == "Patient":
        year = text_or_empty(parse_json(record.raw, "record").get("birthDate"))[:4]
        yield from [("day_born", int(year))] if year.isdecimal() else ()
    elif (
        record.type == "Condition" and record.ours and record.category not in RESTRICTED_CATEGORIES
    ):
        members = parse_json(record.raw, "record")
        meant = diagnosis_in(shipped_catalogue(), members)
        code = f"#{meant.row.id}" if meant.row else next(iter(meant.codes), "")
        if code and meant.certainty != "ruled-out" and not is_absence(members):
            yield "day_diagnosis", record.written_ms, code


def is_child(who: SexAndAge) -> bool:
    """Whether a patient is under the adult age, even at the oldest age that is possible."""
    return who.oldest < ADULT_YEARS * 12


def commonest(
    newest: Iterable[tuple[str, int | None]],
    catalogue: ConceptCatalogue,
    who: SexAndAge,
    usual: Iterable[str],
) -> list[ConceptRow]:
    """Choose the diagnoses to suggest for a patient: the clinic's commonest in her age group.

    A new clinic starts from the ids in ``usual``.
    """
    of_children = ((code, years is not None and years < ADULT_YEARS) for code, years in newest)
    counts = Counter({f"#{each}": HEAD_START for each in usual})
    counts.update(code for code, is_young in of_children if is_young == is_child(who))
    codes = (code for code, _ in counts.most_common())
    rows = (catalogue.rows.get(e[1:]) if e[0] == "#" else catalogue.by_code(e) for e in codes)
    fitting = (e for e in rows if e and e.id != "other" and not e.secret and who.may_have(e.code))
    return [*{each.id: each for each in fitting}.values()][:OFFERED]
