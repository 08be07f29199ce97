"""Which stored findings derive from closed entries, by the rule of ``fhir/derived_findings.py``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.medical.fhir.categories import FINDINGS
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.derived_findings import as_closed_as_sources
from p2pmed.medical.fhir.display.references import Filed, References
from p2pmed.medical.fhir.labels import KEPT
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.patient.timelines import ALONE, came_with
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.arriving_resources import ArrivingResource
from p2pmed.medical.record.records import all_record_versions, first_record_version

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.timelines import TimelineItem

SOURCES: Final = FINDINGS | {
    *("CarePlan", "DeviceRequest", "ImmunizationRecommendation", "MedicationRequest"),
    *("NutritionOrder", "ServiceRequest"),
    *("DocumentReference", "ImagingStudy", "Media", "MolecularSequence", "QuestionnaireResponse"),
}
"""Resource types on which FHIR R4 lets a finding be based, or from which it may derive."""


async def derived_from(
    node: Records,
    items: Sequence[TimelineItem],
    sources: Mapping[bytes, Category],
    *,
    with_members: bool = False,
    arriving: Sequence[ArrivingResource] = (),
) -> dict[bytes, Category]:
    """The other findings that are as closed as ``sources``, each with its category.

    ``items`` are a timeline's with its ``bundles``. With ``with_members``, a panel among the
    sources closes its members even if its name tells no secret. Those ``arriving`` count as if they
    were in the record, under their ``name``.
    """
    kinds = {each.kind for each in items} | {each.resource.type for each in arriving}
    if not (sources or arriving) or FINDINGS.isdisjoint(kinds):
        return {}
    replaced = {each.supersedes for each in arriving}
    origins, filed, resources = came_with(items), list[Filed](), list[Resource]()
    by_id: dict[str, int] = {}
    async for item in node.desk.paced(items, 50):
        stands = not (item.superseded or item.retracted or item.id in replaced)
        if item.resource and stands and (item.kind in FINDINGS or item.id in sources):
            state = node.state()
            by_id |= {each.hex(): len(filed) for each in all_record_versions(state, item.id)}
            origin = origins.get(first_record_version(state, item.id), ALONE)
            members = await parse_record(item.resource)
            filed.append(
                Filed(record=item.id, members=members, url=origin.url, document=origin.document)
            )
            category = sources.get(item.id, Category.GENERAL)
            resources.append(_resource(item.resource, item.kind, category))
    async for new in node.desk.paced(arriving, 50):
        raw, kind, category = new.resource.raw, new.resource.type, new.resource.category
        if kind in SOURCES:
            by_id |= {new.supersedes.hex(): len(filed)} if new.supersedes else {}
            members = await parse_record(raw)
            filed.append(Filed(record=new.name, members=members, url=new.url, document=b"arriving"))
            category = category if category in KEPT else Category.GENERAL
            resources.append(_resource(raw, kind, category))
    size = sum(len(each.raw) for each in resources)
    found = await node.desk.by_size(size, _closed, filed, resources, by_id, with_members)
    return {record: category for record, category in found.items() if record not in sources}


def _resource(raw: bytes, kind: str, category: Category) -> Resource:
    return Resource(raw=raw, type=kind, id=None, category=category, occurred_ms=None, patient=None)


def _closed(
    filed: Sequence[Filed],
    resources: Sequence[Resource],
    by_id: Mapping[str, int],
    with_members: bool,
) -> dict[bytes, Category]:
    references = References(filed)
    places = {each.record: at for at, each in enumerate(filed)}

    def find(reference: str, at: int) -> int | None:
        name = reference.partition("/_history/")[0].rpartition("/")[2]
        if name in by_id:
            return by_id[name]
        meant = references.lead(reference, filed[at])
        return places[meant.record] if meant else None

    now = as_closed_as_sources(resources, find, with_members=with_members)
    pairs = zip(filed, now, strict=True)
    return {one.record: e.category for one, e in pairs if e.category is not Category.GENERAL}
