"""Record what a patient says that she is allergic to, for the call and for the page."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final

from p2pmed.functions.purposes import reads_to
from p2pmed.medical.catalogue import ConceptCatalogue
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.display.absence import NONE_KNOWN, says_none
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.patient.chart import ContraindicationReason
from p2pmed.medical.record.access.gap_cautions import note_asked, note_beside_record
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.gap_interview import GapQuestion
from p2pmed.medical.record.typed.documents import AllergyIntolerance
from p2pmed.medical.record.typed.fields import SNOMED_CT, Coding, check_text
from p2pmed.medical.supply.medicines.names import all_allergens, allergens_in
from p2pmed.medical.supply.medicines.starter import antigens
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.supply.medicines.context import MedicinesContext

NONE: Final = Coding(NONE_KNOWN, SNOMED_CT, "No known allergy")
KINDS: Final = ("allergen",)


class SaidAllergy(Redacted):
    """An allergy in the patient's words."""

    substance: str
    reaction: str = ""
    is_severe: bool = False
    with_medicines: bool = False
    """Whether she was asked about her medicines too."""


async def add_allergy(node: MedicinesContext, patient: bytes, said: SaidAllergy) -> Receipt | None:
    """Record it by the tables' names; words that no table knows are stored as they are."""
    check_text(said.substance, "substance")
    every = all_allergens(node.medicines.tables, node.codes.catalogue())
    codes = known_allergens(node, every, said.substance)
    codes = codes or ([] if says_none(said.substance) else [""])
    return await write_allergy(node, patient, said, allergen_concepts(every, said.substance, codes))


def known_allergens(node: MedicinesContext, every: ConceptCatalogue, text: str) -> list[str]:
    """The codes of the substances, or of the vaccine, that ``text`` surely name."""
    picked = every.named(text, KINDS)
    vaccine = [picked.id] if picked and picked.id in antigens() else []
    return sorted(_codes(node, {"text": text})) or vaccine


def allergen_concepts(
    every: ConceptCatalogue, text: str, codes: Sequence[str], language: str = "en"
) -> list[dict[str, Any]]:
    """A FHIR concept for each code; an empty code stands for the words alone."""
    rows = [every.rows.get(code) for code in codes]
    is_name = rows == [every.named(text, KINDS)]
    names = (row.name(language) if row and not is_name else text for row in rows)
    return list(map(every.concept, rows, names, strict=False))


async def write_allergy(
    node: MedicinesContext, patient: bytes, said: SaidAllergy, concepts: list[dict[str, Any]]
) -> Receipt | None:
    """Without ``concepts`` she knows of no allergy. ``None`` if the chart has it already."""
    record = AllergyIntolerance(
        patient=patient,
        substance=said.substance if concepts else NONE,
        reaction=said.reaction or None if concepts else None,
        criticality="high" if concepts and said.is_severe else "unable-to-assess",
        recorded=local_time(node.desk.now_ms()),
    )
    if not (written := await _drafted(node, record, concepts)):
        await note_nothing_new(node, patient, with_medicines=said.with_medicines)
        return None
    receipts = await written.write()
    await note_beside_record(node, patient, GapQuestion.MEDICINES, was_asked=said.with_medicines)
    return receipts[-1]


async def note_nothing_new(node: MedicinesContext, patient: bytes, *, with_medicines: bool) -> None:
    """She was asked about allergies, and her chart has all that she said."""
    await note_asked(node, patient, *(GapQuestion if with_medicines else [GapQuestion.ALLERGIES]))


def _codes(node: MedicinesContext, concept: Any) -> set[str]:
    return allergens_in(concept, node.medicines.tables, node.codes.catalogue())


async def _drafted(
    node: MedicinesContext, record: AllergyIntolerance, concepts: list[dict[str, Any]]
) -> RecordBatch:
    """One entry for each substance, unless the chart has it and nothing new is said of it.

    A second entry takes the first one's name, so that the strip shows them as one.
    """
    typed, written = parse_json(record.to_fhir(), "allergy"), RecordBatch(node, record.patient)
    with reads_to("select"):
        items = (await node.charts.read(record.patient)).must_not_have.items
    known = [each.resource for each in items if each.ground is ContraindicationReason.ENTRY]
    news = ["reaction"] * bool(record.reaction) + ["criticality"] * (record.criticality == "high")
    for concept in concepts:
        codes = _codes(node, concept)
        same = [
            e for e in known if (_codes(node, e.get("code")) or e.get("code")) in (codes, concept)
        ]
        if not any(all(each.get(name) == typed[name] for name in news) for each in same):
            note = (
                {}
                if concept["text"] == record.substance
                else {"note": [{"text": record.substance}]}
            )
            written.add(encode_json(typed | note | {"code": same[0]["code"] if same else concept}))
    if not concepts:
        written.add(record.to_fhir())
    return written
