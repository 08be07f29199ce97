"""Decide, before a visit is sealed, which of its complaints and medicines inherit a restriction."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from p2pmed.aio.threads import in_thread_if_many
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.later_treatment import restriction_of
from p2pmed.medical.care.visits.orders.dispensation import Overrides, Wanted, earlier_orders
from p2pmed.medical.care.visits.visit_draft import VisitDraft
from p2pmed.medical.care.visits.withheld_findings import VisitRecords
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.patient.chart import (
    OpenedChart,
    complaint_entry,
    not_among,
    open_illnesses,
    revealing_reasons,
    without_reasons,
)
from p2pmed.medical.patient.timelines import order_history
from p2pmed.medical.record.origins import origin_event_in, with_origin
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext


async def with_restrictions(
    node: VisitsContext, written: VisitRecords, draft: VisitDraft
) -> VisitDraft:
    """Tell ``written`` what a visit inherits; the new draft names its restricted complaints."""
    about, follows = draft.now.about, draft.now.origin.follows
    if not (written.restricted or node.restricted.has_any(about.patient)):
        return draft  # as for most patients
    with reads_to("select"):
        opened = draft.opened or await node.charts._open(about.patient)
    for visit in filter(None, (follows, about.visit)):  # its check-in may have a restricted reason
        written.restricted = written.restricted or restriction_of(opened, visit)
    written.noted = written.restricted or written.noted or await _of_refills(node, draft, opened)
    if draft.products and not written.restricted:
        draft = replace(draft, unlisted=await _unlisted(node, draft, opened))
    return await _split(node, written, draft, opened) if written.noted else draft


async def _unlisted(node: VisitsContext, draft: VisitDraft, opened: OpenedChart) -> tuple[str, ...]:
    """The new names that no list knows, if one could be a brand of a restricted medicine."""
    taken, public = (await node.charts._build(opened)).medicines, opened.unrestricted
    new = {e.text: draft.now.about.codes.medicine({"text": e.text}) for e in draft.products}
    restricted = {each.product.base for each in taken.items if each.record not in public}
    if restricted <= {each.base for each in new.values()}:
        return ()
    known = {each.product.base for each in (*taken.items, *taken.past)}
    return tuple(name for name, e in new.items() if not e.suspects and e.base not in known)


async def _split(
    node: VisitsContext, written: VisitRecords, draft: VisitDraft, opened: OpenedChart
) -> VisitDraft:
    about = draft.now.about
    if draft.products or draft.visit.stopped or draft.visit.takes:
        written.history = await order_history(node, opened.items)
    why = draft.said.reasons or draft.now.came_for
    raw = fhir.encounter(about, status="finished", start=about.at, reasons=why)
    made = (fhir.condition(about, each) for each in draft.said.diagnoses)
    diagnoses = [
        parse_json(e, "record")
        for e in made
        if read_resource(e).category not in RESTRICTED_CATEGORIES
    ]
    revealing = await _take_complaints(written, about, opened, raw, diagnoses)
    return replace(draft, telling=revealing, appointment=without(draft.appointment, revealing))


async def restricted_at_door(
    node: VisitsContext,
    written: VisitRecords,
    about: fhir.VisitSubject,
    reasons: Sequence[str],
    raw: bytes,
) -> bytes:
    """A check-in's Encounter; beside a restricted reason, its complaints are entries apart."""
    secret = (fhir.secret_reason(about, each) for each in reasons if about.secret_of(each))
    written.noted = next((read_resource(each).category for each in secret), None)
    if written.noted is None:
        return raw
    with reads_to("select"):
        opened = await node.charts._open(about.patient)
    revealing = await _take_complaints(written, about, opened, raw)
    written.offer_apart(about.visit)
    return without(raw, revealing)


async def _take_complaints(
    written: VisitRecords,
    about: fhir.VisitSubject,
    opened: OpenedChart,
    encounter: bytes,
    diagnoses: Iterable[Mapping[str, Any]] = (),
) -> tuple[Mapping[str, Any], ...]:
    """Put the complaints of a restricted visit's Encounter apart, and return them.

    ``diagnoses`` are the visit's open ones that are not saved yet.
    """
    members, unrestricted = parse_json(encounter, "record"), opened.unrestricted
    if "reasonCode" not in members:
        return ()
    public = [*diagnoses, *(each for record, each in opened.records if record in unrestricted)]
    known = await in_thread_if_many(
        len(public), open_illnesses, about.catalogue, public, about.visit
    )
    revealing = revealing_reasons(about.catalogue, members, known)
    saved = (each for _, each in opened.records if origin_event_in(each) == about.visit)
    written.apart += not_among([complaint_entry(members, each) for each in revealing], saved)
    return tuple(revealing)


def without(raw: bytes, reasons: Sequence[Mapping[str, Any]]) -> bytes:
    """An Encounter or an Appointment without these reasons."""
    return (
        encode_json(without_reasons(parse_json(raw, "record"), reasons)) if raw and reasons else raw
    )


async def _of_refills(
    node: VisitsContext, draft: VisitDraft, opened: OpenedChart
) -> Category | None:
    """The restriction that one of a visit's medicines will inherit from an earlier order."""
    about, products = draft.now.about, [each for each in draft.products if each.text]
    if not products:
        return None
    follows = (await earlier_orders(node, about, products, opened))[1]
    origin_of = Wanted(products, Overrides(), follows=follows).origin_of
    # Outside the visit: a correction may be about to withdraw its restricted diagnosis.
    alone = replace(about, visit="none")
    orders = [read_resource(with_origin(fhir.taken(alone, e.text), origin_of(e))) for e in products]
    return next(filter(None, await node.hooks.inherited_by(about.patient, orders, b"")), None)
