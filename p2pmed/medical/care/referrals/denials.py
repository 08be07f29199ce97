"""Keep a referral from stating "no known allergy" for a patient who has an allergy."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.medical.care.referrals.contents import Contents
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.display.sections import SECTIONS
from p2pmed.medical.patient.chart import (
    RESTRICTED,
    Chart,
    ChartItem,
    ContraindicationReason,
    OpenedChart,
    reaction_texts,
)
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals.context import ReferralsContext

TITLE: Final = next(each.title for each in SECTIONS if each.name == "not_to_be_given")


def without_denials(
    node: ReferralsContext,
    patient: bytes,
    opened: OpenedChart,
    chart: Chart,
    contents: Contents,
    categories: Collection[Category],
) -> tuple[Contents, tuple[str, ...]]:
    """Remove misleading "no known allergy" records from those sent with a referral.

    Returns the remaining contents, and lines for the referral letter.
    If a denial would go and what contradicts it would not, the letter names that in its place.
    What a linked registration has on the chart in the shared ``categories`` joins the records.
    """
    barred = chart.must_not_have
    linked = (e for e in _of_linked(node, patient, chart, categories) if e not in contents.overflow)
    contents = replace(contents, records=(*dict.fromkeys((*contents.records, *linked)),))
    records = {*contents.records, *contents.overflow}

    def goes(item: ChartItem) -> bool:
        category = node.patients._category_of(node.find(item.record))
        return item.record in records or category in categories

    denials = {each.record for each in barred.denials if goes(each)}
    behind = {each.record: each for each in barred.items if denials and not goes(each)}
    if not behind and all(map(goes, barred.doubts)):
        return contents, ()
    closed = {each.id for each in opened.items if each.is_restricted}
    said = (RESTRICTED if record in closed else _text_of(each) for record, each in behind.items())
    lines = (f"{TITLE}: {each}" for each in dict.fromkeys(said))
    kept = tuple(each for each in contents.records if each not in denials)
    return replace(contents, records=kept), tuple(lines)


def _of_linked(
    node: ReferralsContext, patient: bytes, chart: Chart, categories: Collection[Category]
) -> Iterator[bytes]:
    """A category's grant opens one registration only, so the letter must quote these."""
    for item in (*chart.must_not_have.items, *chart.medicines.items, *chart.problems.items):
        entry = node.find(item.record)
        is_linked = entry and entry.envelope.subject in {*node.linking.person(patient)} - {patient}
        if is_linked and node.patients._category_of(entry) in categories:
            yield item.record


def _text_of(item: ChartItem) -> str:
    is_reaction = item.ground is ContraindicationReason.REACTION
    return reaction_texts(item) if is_reaction else resource_description(item.resource).line()
