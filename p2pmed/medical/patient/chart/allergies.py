"""Lists what a patient must not be given: allergies, serious reactions, and orders not to give.

An allergy counts however it was written. None of them ends with time.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.catalogue import Certainty, ConceptCatalogue, Diagnosis, shipped_catalogue
from p2pmed.medical.catalogue.medicines import MedicineCodes
from p2pmed.medical.catalogue.proposals import allergies_named
from p2pmed.medical.catalogue.rows import SUBSTANCE_SYSTEM
from p2pmed.medical.earlier.stored_english import CHARS_MAX, value_in_stored_text
from p2pmed.medical.fhir.common_elements import resource_time
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.display.absence import ALL, TO_MEDICINES, none_of
from p2pmed.medical.fhir.display.codes import concept_codes, concept_sentence, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty, with_parts
from p2pmed.medical.fhir.display.record_status import is_no_longer_current
from p2pmed.medical.fhir.repeats import cached_by_resource
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.absences import denials_among
from p2pmed.medical.patient.chart.illnesses import (
    NamedIllness,
    free_words_in,
    is_drug_allergy,
    is_grave_reaction,
    proposed_in,
)
from p2pmed.medical.patient.chart.medicines import MEDICATION_TYPES
from p2pmed.medical.patient.chart.sources import (
    ChartItem,
    ChartItems,
    ContraindicationReason,
    FactState,
    SourceRecord,
    item_of,
    listed,
)
from p2pmed.medical.patient.chart.treatments import may_last, says_lasting, supply_days
from p2pmed.sentences import say, say_as
from p2pmed.values import replace

ALLERGY: Final = "AllergyIntolerance"
REACTION: Final = "AdverseEvent"
BARRING: Final = frozenset(
    {
        ALLERGY,
        REACTION,
        *MEDICATION_TYPES,
        "Condition",
        "Encounter",
        "Observation",
        "DiagnosticReport",
    }
)
"""The types of the resources that can say that something must not be given."""
RESTRICTED: Final = say("A restricted entry bars a medicine: ask the prescriber")
ALLERGIES: Final = (ContraindicationReason.ENTRY, ContraindicationReason.FINDING)
"""The grounds that say that the patient is allergic."""
POSITIVE_SKIN_TEST: Final = say("a positive skin test")


def must_not_have(
    records: Iterable[SourceRecord],
    illnesses: Iterable[NamedIllness],
    catalogue: ConceptCatalogue,
    *,
    closed: bool,
    partial: bool = False,
) -> ChartItems:
    """A later "no allergy" takes none back: the two are in conflict.

    So in a ``partial`` record, where any missing entry may be an allergy, it says nothing.
    """
    items, past, absences = (
        [*_diagnosed(illnesses, catalogue)],
        list[ChartItem](),
        list[ChartItem](),
    )
    for record, members in records:
        kind = members.get("resourceType")
        if kind in MEDICATION_TYPES and members.get("doNotPerform") is True:
            items.append(replace(item_of(record, members), ground=ContraindicationReason.ORDER))
        elif kind == REACTION and (suspects := _reacted_to(members)):
            items.append(
                replace(
                    item_of(record, members), name=suspects, ground=ContraindicationReason.REACTION
                )
            )
        elif kind == ALLERGY:
            into = (
                absences if none_of(members) else past if is_no_longer_current(members) else items
            )
            into.append(replace(item_of(record, members), ground=ContraindicationReason.ENTRY))
    if partial:
        return listed(items, past, closed=True)
    denials = listed(denials_among(absences), ()).items
    found = replace(listed(items, past, closed=closed), denials=denials)
    denied = [each for each in valid_denials(found) if none_of(each.resource) == ALL]
    allergic = [each for each in items if each.ground in ALLERGIES]
    if not all(none.is_before(each, if_unsure=False) for none in denied for each in allergic):
        return replace(found, state=FactState.CONFLICT)
    return (
        replace(found, state=FactState.NONE)
        if denied and found.state is FactState.UNKNOWN
        else found
    )


def tested_in(members: Mapping[str, Any]) -> str:
    """The product whose positive skin test a record is; empty for any other record."""
    seen = (
        concept_text(each.get("manifestation")) for each in json_objects(members.get("reaction"))
    )
    return concept_text(members.get("code")) if POSITIVE_SKIN_TEST in seen else ""


def valid_denials(barred: ChartItems) -> list[ChartItem]:
    """The answers "no known allergy" that no positive skin test has outdated.

    They were true when they were given, so such a test contradicts none.
    """
    tests = [each for each in barred.items if tested_in(each.resource)]
    return [e for e in barred.denials if all(t.is_before(e, if_unsure=False) for t in tests)]


def with_doubts(
    barred: ChartItems,
    worded: Iterable[SourceRecord],
    medicines: ChartItems,
    catalogue: ConceptCatalogue,
    codes: MedicineCodes,
) -> ChartItems:
    """Add to an allergy list the free-text notes that cast doubt on "no known allergy".

    A record in ``worded`` does not count if a denial of allergies followed it.
    "Lips swelled on amoxicillin" is on no list, and "none known" must not stand beside it. A
    medicine that was given again since raises no doubt.
    """
    said = [each for each in barred.denials if none_of(each.resource) in (ALL, TO_MEDICINES)]
    if barred.items or not said:
        return barred
    texts = [
        (record, members, words)
        for record, members in (*worded, (said[0].record, said[0].resource))
        if not "" < occurred_day(members) < said[0].day
        if (words := free_words_in(members, catalogue))
    ]
    if not codes.mentioned({each for *_, words in texts for each in words}):  # the usual case
        return barred
    given = [e for e in (*medicines.items, *medicines.past) if e.is_supply or e.is_order]
    doubts = []
    for record, members, words in texts:
        entry = entry_for(Diagnosis(words="; ".join(words))) | _time_and_labels(members)
        item = item_of(record, entry)
        borne = {code for e in given if _is_given_again(e, item) for code in _contents(e)}
        if not _is_answered(item, members, said) and codes.mentioned(words) - borne:
            doubts.append(item)
    state = FactState.UNKNOWN if doubts and barred.state is FactState.NONE else barred.state
    return replace(barred, state=state, doubts=listed(doubts, ()).items)


def _is_answered(words: ChartItem, members: Mapping[str, Any], denials: list[ChartItem]) -> bool:
    """Whether the newest denial of allergies was given in view of a record's words."""
    # A visit's form repeats the question only where a diagnosis names a medicine.
    is_repeated = len(denials) > 1 and members.get("resourceType") == "Condition"
    visit = members.get("encounter")
    if is_repeated and visit and visit == denials[0].resource.get("encounter"):
        return True
    return bool(words.day) and words.is_before(denials[0], if_unsure=False)


def _is_given_again(medicine: ChartItem, words: ChartItem) -> bool:
    """On the same day only a lasting treatment counts: a single dose may have done the harm."""
    if medicine.day != words.day:
        return medicine.day > words.day > ""
    members = medicine.resource
    return may_last(says_lasting(members), supply_days(members), medicine.product)


def _contents(medicine: ChartItem) -> frozenset[str]:
    return (medicine.product.suspects | medicine.product.groups) - medicine.product.mentions


def has_own_allergies(catalogue: ConceptCatalogue) -> bool:
    """Whether a local diagnosis catalogue adds to or changes the built-in allergy entries."""
    rows = () if catalogue is shipped_catalogue() else catalogue.rows.values()
    own = (row for row in rows if row != shipped_catalogue().rows.get(row.id))
    meant = (Diagnosis(words="", codes=(row.code, *row.about)) for row in own)
    return any(is_drug_allergy(each) or is_grave_reaction(each) for each in meant)


def was_asked(barred: ChartItems) -> bool:
    """Whether anybody has recorded an answer about allergies to medicines."""
    return any(
        each.ground in ALLERGIES and none_of(each.resource) in ("", ALL, TO_MEDICINES)
        for each in (*barred.items, *barred.past, *barred.denials)
    )


def reaction_texts(item: ChartItem) -> str:
    """Describe a serious drug reaction in one sentence, with the medicine and the symptoms."""
    symptoms = symptoms_of(item.resource) or resource_description(item.resource).what
    return say("Serious reaction to {0}: {1}", say_as("medicine", item.name), symptoms)


def entry_for(diagnosis: Diagnosis) -> dict[str, Any]:
    """Build a FHIR AllergyIntolerance from a diagnosis that denotes an allergy."""
    about = diagnosis.row.about if diagnosis.row else ()
    coding = [{"system": SUBSTANCE_SYSTEM, "code": code} for code in about]
    words = diagnosis.words or (diagnosis.row.name() if diagnosis.row else diagnosis.codes[0])
    return {"resourceType": ALLERGY, "code": with_parts({"text": words, "coding": coding})}


def _diagnosed(
    illnesses: Iterable[NamedIllness], catalogue: ConceptCatalogue
) -> Iterator[ChartItem]:
    for each in illnesses:
        ground = (
            ContraindicationReason.FINDING
            if is_drug_allergy(each.diagnosis)
            else ContraindicationReason.WORDS
        )
        said = each.diagnosis
        meant = (
            (said,)
            if ground is ContraindicationReason.FINDING
            else _allergies_in(catalogue, said.words)
        )
        if not meant and said.codes and is_grave_reaction(said):
            meant = (Diagnosis(words=said.words or said.codes[0], codes=said.codes),)
        for one in meant:
            entry = entry_for(one) | _time_and_labels(each.resource)
            entry |= {"criticality": "high"} if is_grave_reaction(one) else {}
            if ground is ContraindicationReason.WORDS or one.certainty is Certainty.SUSPECTED:
                entry["verificationStatus"] = {"coding": [{"code": "unconfirmed"}]}
            yield replace(item_of(each.record, entry), ground=ground)


@cached_by_resource
def _allergies_in(catalogue: ConceptCatalogue, text: str) -> tuple[Diagnosis, ...]:
    """Find the allergies that a text names; its other clauses may tell an illness, and stay out."""
    if not (clauses := allergies_named(text)):
        return ()
    rows = ([*filter(is_drug_allergy, proposed_in(catalogue, each, False))] for each in clauses)
    return tuple(
        replace(some[0], words=clause) if some else Diagnosis(words=clause)
        for clause, some in zip(clauses, rows, strict=True)
    )


def _time_and_labels(members: Mapping[str, Any]) -> dict[str, Any]:
    day, start = occurred_day(members), _part(members.get("period")).get("start")
    times = resource_time(members), members.get("onsetDateTime"), start, members.get("recordedDate")
    time = next((e for e in map(text_or_empty, times) if day and e.startswith(day)), day)
    found = {"recordedDate": time, "meta": members.get("meta")}
    return {name: each for name, each in found.items() if each}


def _reacted_to(event: Mapping[str, Any]) -> str:
    """The names of the medicines suspected of a serious reaction; empty for any other event."""
    return ", ".join(suspects_of(event)) if _is_serious(event) else ""


def suspects_of(event: Mapping[str, Any]) -> list[str]:
    """The names of the medicines and vaccines that an AdverseEvent suspects."""
    named = [name for _, name, _ in suspected(event) if name]
    text = concept_sentence(event.get("event"))
    after = value_in_stored_text(
        text[-CHARS_MAX:] if text[CHARS_MAX:] else text, "event", "suspect"
    )
    return named or [after] * bool(after)


def symptoms_of(event: Mapping[str, Any]) -> str:
    """An AdverseEvent's text without the medicine or vaccine that it names."""
    text = concept_sentence(event.get("event"))
    return value_in_stored_text(text, "event", "symptoms") or str(text)


def event_texts(symptoms: str, suspect: str, lot: str) -> str:
    """The text of an AdverseEvent."""
    both = say_as("symptoms", symptoms), say_as("suspect", say_as("entry", suspect))
    if suspect and lot:
        return say("{0} (after {1}, lot {2})", *both, say_as("lot", lot))
    return say("{0} (after {1})", *both) if suspect else symptoms


def suspected(event: Mapping[str, Any]) -> Iterator[tuple[Mapping[str, Any], str, str]]:
    """Each suspect's reference, its name, and the lot that a resource within the event gives."""
    within = {
        f"#{text_or_empty(each.get('id'))}": each for each in json_objects(event.get("contained"))
    }

    def inside(reference: Any) -> Mapping[str, Any]:
        return within.get(text_or_empty(_part(reference).get("reference")), {})

    for one in json_objects(
        [each.get("instance") for each in json_objects(event.get("suspectEntity"))]
    ):
        use = inside(one)
        product = inside(use.get("medicationReference")) or use
        is_product = product.get("resourceType") in ("Medication", "Substance")
        names = (
            text_or_empty(one.get("display")),
            concept_text(product.get("code")) if is_product else "",
            concept_text(use.get("medicationCodeableConcept") or use.get("vaccineCode")),
            text_or_empty(_part(use.get("medicationReference")).get("display")),
        )
        lot = _part(product.get("batch")).get("lotNumber") or use.get("lotNumber")
        yield one, next(filter(None, names), ""), text_or_empty(lot)


def _part(value: Any) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def is_harmless(*said: str) -> bool:
    """Whether the text or a code of an event's seriousness is exactly a name of *not serious*."""
    return any(
        row.id == "not-serious" for e in said for row in shipped_catalogue().called(e, ["result"])
    )


def _is_serious(event: Mapping[str, Any]) -> bool:
    said = concept_text(event.get("seriousness")), *concept_codes(event.get("seriousness"))
    is_serious = any(said) and not is_harmless(*said)
    is_severe = "severe" in concept_codes(event.get("severity"))
    is_fatal = "fatal" in concept_codes(event.get("outcome"))
    return event.get("actuality") == "actual" and (is_serious or is_severe or is_fatal)
