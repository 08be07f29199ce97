"""The International Patient Summary of a record: one FHIR document, made of what the ledger has.

Rule of this file: resources go in as they are; only references are rewritten, so that all of
them lead to entries of the document, and what IPS demands and a record does not say is said to
be unknown. What a heading takes, and all that it leads to, is in the document; bills are not, nor
the heads of other documents. What a line says is what ``medical/fhir/display`` says everywhere.
The one resource that is added is the entry of an allergy that the chart finds in another record.
The same records give the same bytes. Pure. Implements
``spec/summary.md``, clauses 1 to 9.

The chart, on the day of the summary, says which illnesses are past and which medicines have ended.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from datetime import date, timedelta
from typing import Any, Final

from p2pmed.errors import InvalidTransaction
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.catalogue import ConceptCatalogue
from p2pmed.medical.catalogue.medicines import MedicineCodes
from p2pmed.medical.fhir.bundles import urls_of
from p2pmed.medical.fhir.display import ResourceDescription
from p2pmed.medical.fhir.display.absence import is_absence
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import is_no_longer_current
from p2pmed.medical.fhir.display.references import References
from p2pmed.medical.fhir.display.sections import SECTIONS, is_from_home, newest_of_each, section_of
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import read_skeleton, shown_day
from p2pmed.medical.patient.chart import (
    ALLERGIES,
    MEDICATION_TYPES,
    Chart,
    ChartItem,
    ChartItems,
    ContraindicationReason,
    FactState,
    chart_of,
    reaction_texts,
)
from p2pmed.medical.patient.summaries.summary_document import (
    TERMINOLOGY,
    Writer,
    is_earlier,
    references_in,
)
from p2pmed.medical.patient.summaries.summary_parts import BRIEF_CHARS_MAX, Heading, Kept, Maker
from p2pmed.sentences import say
from p2pmed.values import MutableStruct, Redacted, field, replace
from p2pmed.wire.hashing import labelled_digest

__all__ = ["Heading", "Kept", "Maker", "Summary", "assemble", "skeleton_head", "skeleton_urls"]

LEFT_OUT: Final = frozenset(
    {
        *("Account", "Bundle", "ChargeItem", "Claim", "ClaimResponse", "Composition", "Coverage"),
        *("ExplanationOfBenefit", "Invoice", "PaymentNotice", "PaymentReconciliation"),
    }
)
"""Types that are never drawn in by a reference: bills, and other documents. An IPS has one
Composition (``bdl-ips-1``)."""
PAST: Final = "past"
"""Marks an illness that is over by the chart, though its own record says that it is active."""
STOPPED: Final = "a medicine of this visit was stopped: ask before taking more"
"""Marks a traditional formula, whose ingredients are medicines of the same visit."""
CONFLICTS: Final = "a medicine of this visit conflicts with an allergy: ask before taking more"
BARRED: Final = "conflicts with an allergy: ask before taking more"
"""Marks a medicine that is taken in spite of an allergy, or beside one without a date."""
FOLLOWED: Final = "another formula was given since: ask which to take"
OVER: Final = "this course is over"
"""Marks a formula and its ingredients after its last day."""
USED_UP: Final = "the days for which it was given are over"
"""Marks any other course."""
RAN_OUT: Final = f"{USED_UP}, and nobody has stopped it: still taken?"
"""Marks a lasting treatment whose supply is used up."""
ALLERGIC: Final = "but an allergy is recorded"
"""Marks a "no known allergy" that stands beside an allergy."""
BUT_BARRED: Final = "but something must not be given"
"""The mark of a denial of allergies beside a serious reaction, or an order not to give."""
BUT_NAMED: Final = "but an entry names a medicine: ask again"
"""The mark of a denial of allergies beside free words that may tell of one."""
SEE_BARRED: Final = say("See below: some medicines must not be given")
"""The allergy section's text if only a reaction or an order bars a medicine."""
MAY_BE_LOST: Final = say("Entries may be lost: ask about allergies and medicines")
"""Ends the allergies and the medicines while a gap is open. It fits a line of the printed code."""
ACTIVE: Final = {
    "coding": [{"system": TERMINOLOGY + "allergyintolerance-clinical", "code": "active"}]
}
UNCONFIRMED: Final = {
    "coding": [{"system": TERMINOLOGY + "allergyintolerance-verification", "code": "unconfirmed"}]
}
FROM_HOME: Final = "from home"
"""Marks what the patient, a relative or their meter measured: it is no laboratory's result."""
FORMULA_CHARS_MAX: Final = 8_000
"""A formula's directions and last day follow up to 40 ingredients, and must not be cut off."""
FORMULAS: Final = "urn:p2pmed:traditional"
_OF_ONE_VISIT: Final = ("id", "meta", "subject", "encounter", "recordedDate", "recorder")
LAST_ZONE_MS: Final = 14 * 3_600_000
"""No clock is further ahead of UTC: the summary's day has begun wherever a record was written."""


class Summary(Redacted, kw_only=True):
    """A patient summary."""

    document: bytes
    """The FHIR document, a Bundle in its one spelling."""
    made_ms: int
    """As of when: the newest record in it, unless the caller said otherwise."""
    patient: dict[str, Any]
    headings: tuple[Heading, ...]
    closed: int
    """Records that the maker may not open."""


def skeleton_urls(raw: bytes) -> dict[bytes, str]:
    """By record: the ``fullUrl`` in the document that an import took apart.

    Raises ``InvalidTransaction`` if it is no skeleton.
    """
    return skeleton_head(raw)[0]


def skeleton_head(raw: bytes) -> tuple[dict[bytes, str], dict[str, Any] | None]:
    """The same, and the document's own identifier."""
    skeleton = read_skeleton(raw)
    urls = [url for url, _ in urls_of(skeleton.pieces)]
    document: Any = None
    with contextlib.suppress(InvalidTransaction):  # lines are no document with an identifier
        document = parse_json("null".join(skeleton.pieces).removeprefix("\ufeff"), "skeleton")
    identifier = document.get("identifier") if isinstance(document, dict) else None
    return (
        dict(zip(skeleton.record_ids, urls, strict=False)),
        identifier if isinstance(identifier, dict) else None,
    )


def assemble(
    pseudonym: bytes,
    kept: Sequence[Kept],
    *,
    maker: Maker,
    closed: int = 0,
    made_ms: int | None = None,
    who: bytes = b"",
    codes: MedicineCodes | None = None,
    catalogue: ConceptCatalogue | None = None,
    has_gap: bool = False,
) -> Summary:
    """The summary of a person: ``kept`` in causal order, with a Patient among them.

    ``who`` is the record that says who it is about; without it, the last Patient does. Raises
    ``InvalidTransaction`` if there is no Patient. With ``has_gap`` it denies nothing.
    """
    kept = [each for each in kept if not (has_gap and is_absence(each.members))]
    patients = [each for each in kept if each.type == "Patient"]
    if not patients:
        raise InvalidTransaction(
            "a summary needs the patient's personal details",
            hint="ask the patient for access to them",
        )
    patient = next((each for each in patients if each.record == who), patients[-1])
    document = _Document(
        pseudonym, patient, kept, maker, closed, References(kept), codes, catalogue
    )
    newest = max(each.recorded_ms for each in kept)
    made = newest if made_ms is None else made_ms
    headings = tuple(document.headings(DAY_ZERO + timedelta(milliseconds=made + LAST_ZONE_MS)))
    headings = tuple(map(_with_gap, headings)) if has_gap else headings
    return Summary(
        document=document.written(headings, made),
        made_ms=made,
        patient=patient.members,
        headings=headings,
        closed=closed,
    )


def _valid_denials(found: ChartItems) -> Sequence[ChartItem]:
    return () if found.overruled else found.denials


def _without_absent_illnesses(kept: Sequence[Kept], chart: Chart) -> Iterator[Kept]:
    """Leave out "no known problems" and the like, unless the chart says so too."""
    valid = {each.record for each in _valid_denials(chart.problems)}
    for each in kept:
        if each.type != "Condition" or each.record in valid or not is_absence(each.members):
            yield each


def _with_gap(heading: Heading) -> Heading:
    # The printed code, which is made of the briefs, has room to say it once.
    fields = {"allergies": ("lines", "said", "briefs"), "medications": ("lines", "said")}
    reported = fields.get(heading.section.name, ())
    return replace(heading, **{name: (*getattr(heading, name), MAY_BE_LOST) for name in reported})


def _is_traditional(each: Kept) -> bool:
    kinds = json_objects(each.members.get("category"))
    return any(
        e.get("system") == FORMULAS for kind in kinds for e in json_objects(kind.get("coding"))
    )


def _section_of(kept: Kept, ran_out: set[bytes]) -> str:
    """A medicine that has run out is listed, even if its sender calls that stopped."""
    return "medications" if kept.record in ran_out else section_of(kept.members)


def _is_formula(each: Kept) -> bool:
    return each.type == "CarePlan" and _is_traditional(each)


def _without_repeats(problems: Sequence[Kept]) -> list[Kept]:
    """Each treatment records its traditional diagnosis; of those that say the same, the first."""
    first: dict[object, bytes] = {}
    for each in sorted(problems, key=lambda each: each.moment_ms):
        said = [e for e in sorted(each.members.items()) if e[0] not in _OF_ONE_VISIT]
        key = (repr(said).casefold(), each.marks) if _is_traditional(each) else each.record
        first.setdefault(key, each.record)
    earliest = set(first.values())
    return [each for each in problems if each.record in earliest]


def _has_ended(formula: Kept, day: date) -> bool:
    """In every time zone: ``day`` may be a day ahead of the patient's."""
    ends = (
        text_or_empty(each.get("end")) for each in json_objects([formula.members.get("period")])
    )
    return "" < next(ends, "") < str(day - timedelta(days=1))


def _is_followed(formula: Kept, others: Sequence[Kept]) -> bool:
    """Whether a later formula began before its last day. ``others`` are in causal order."""
    periods = [next(iter(json_objects([e.members.get("period")])), {}) for e in others]
    spans = [
        (text_or_empty(e.get("start")), n, text_or_empty(e.get("end")))
        for n, e in enumerate(periods)
    ]
    own = spans[[each.record for each in others].index(formula.record)]
    return any(other > own and other[0] < own[2] for other in spans)


class _Document(MutableStruct):
    """One summary being put together."""

    pseudonym: bytes
    patient: Kept
    kept: Sequence[Kept]
    maker: Maker
    closed: int
    references: References[Kept]
    codes: MedicineCodes | None
    catalogue: ConceptCatalogue | None
    told: dict[bytes, ResourceDescription] = field(default_factory=dict)

    def _placed(self, day: date) -> dict[str, list[Kept]]:
        """Records by their section, as the chart of ``day`` has them."""
        named = [(each.record, self.references.named(each)) for each in self.kept]
        chart = chart_of(
            self.patient.members, named, day, codes=self.codes, catalogue=self.catalogue
        )
        medicines = (*chart.medicines.items, *(e for e in chart.medicines.past if not e.ended))
        shown = {each.record for each in (*medicines, *_valid_denials(chart.medicines))}
        past = {each.record for each in chart.problems.past}
        stopped = [e.resource.get("context") for e in chart.medicines.past if e.ended]
        barred = [e.resource.get("context") for e in medicines if e.state is FactState.CONFLICT]
        conflicting = {each.record for each in medicines if each.state is FactState.CONFLICT}
        formulas = [each for each in self.kept if _is_formula(each)]
        ended = [each for each in formulas if _has_ended(each, day)]
        visits = [each.members["encounter"] for each in ended if "encounter" in each.members]
        over = {each.record for each in ended}
        over |= {e.record for e in chart.medicines.past if e.resource.get("context") in visits}
        supplies = (e for e in chart.medicines.past if "daysSupply" in e.resource)
        used_up = {each.record for each in supplies if "" < each.until < str(day)}
        ran_out = {each.record for each in chart.medicines.items if each.ran_out}
        barring = chart.must_not_have
        but = ALLERGIC if any(e.ground in ALLERGIES for e in barring.items) else BUT_BARRED
        but = BUT_NAMED if barring.doubts else but
        denials = {each.record for each in barring.overruled}
        placed = {"not_to_be_given": self._reactions(chart)}
        self.kept = (*self.kept, *self._found_allergies(chart))
        for each in _without_absent_illnesses(self.kept, chart):
            section = _section_of(each, ran_out)
            if section == "problems" and each.record in past:
                section, each = "past_problems", replace(each, marks=(*each.marks, PAST))
            elif section == "medications" and each.type in MEDICATION_TYPES:
                is_barred = each.members.get("doNotPerform") is True
                section = section if each.record in shown or is_barred else ""
            elif _is_formula(each) and each.members.get("encounter", {}) in stopped:
                each = replace(each, marks=(*each.marks, STOPPED))
            elif _is_formula(each) and each.members.get("encounter", {}) in barred:
                each = replace(each, marks=(*each.marks, CONFLICTS))
            elif _is_formula(each) and each.record not in over and _is_followed(each, formulas):
                each = replace(each, marks=(*each.marks, FOLLOWED))
            if each.record in conflicting:
                each = replace(each, marks=(*each.marks, BARRED))
            if each.record in over:
                each = replace(each, marks=(*each.marks, OVER))
            elif each.record in ran_out:
                each = replace(each, marks=(*each.marks, RAN_OUT))
            elif each.record in used_up:
                each = replace(each, marks=(*each.marks, USED_UP))
            elif each.record in denials:
                each = replace(each, marks=(*each.marks, but))
            elif each.type == "Observation" and is_from_home(each.members):
                each = replace(each, marks=(*each.marks, FROM_HOME))
            placed.setdefault(section, []).append(each)
        return placed | {"problems": _without_repeats(placed.get("problems", []))}

    def _reactions(self, chart: Chart) -> list[Kept]:
        """The serious reactions, each in words that begin with what it bars."""
        barred = (
            e for e in chart.must_not_have.items if e.ground is ContraindicationReason.REACTION
        )
        words = {each.record: reaction_texts(each) for each in barred}
        return [replace(e, words=words[e.record]) for e in self.kept if e.record in words]

    def _found_allergies(self, chart: Chart) -> list[Kept]:
        """An allergy entry for each allergy that is a diagnosis, a reason or a skin test."""
        found, by_record = {}, {each.record: each for each in self.kept}
        for item in chart.must_not_have.items:
            if item.ground in (ContraindicationReason.FINDING, ContraindicationReason.WORDS):
                name = labelled_digest(
                    "summary allergy", item.record + item.name.encode(errors="replace")
                )
                members = {**item.resource, "clinicalStatus": ACTIVE}
                if item.state is FactState.MAYBE:
                    members["verificationStatus"] = UNCONFIRMED
                found[name] = replace(by_record[item.record], record=name, members=members, url="")
        return list(found.values())

    def _about(self, each: Kept) -> str:
        """Readings from home are a kind of their own, so that they displace no clinic's result."""
        return f"{FROM_HOME in each.marks} {self.told[each.record].what}"

    def headings(self, day: date) -> Iterator[Heading]:
        """Every section that has something on ``day``, or must stand."""
        placed = self._placed(day)
        for section in SECTIONS:
            some = placed.get(section.name, [])
            for each in some:
                self.told[each.record] = self._described(each)
            found, left_out = newest_of_each(some, self._about, lambda each: each.moment_ms)
            # What does not hold today comes last; stable: then causal.
            found.sort(key=lambda each: (is_no_longer_current(each.members), -each.moment_ms))
            if section.name == "allergies" and not found and placed["not_to_be_given"]:
                said = (SEE_BARRED,)
                yield Heading(section=section, lines=said, said=said, records=(), left_out=0)
            elif found or section.required:
                yield Heading(
                    section=section,
                    lines=tuple(self._line(each) for each in found),
                    said=tuple(map(self._sentence, found)),
                    briefs=tuple(self._line(each, BRIEF_CHARS_MAX) for each in found),
                    records=tuple(each.record for each in found),
                    left_out=left_out,
                )

    def _described(self, each: Kept) -> ResourceDescription:
        reported = self.references.describe(each)
        if each.words:
            marks = reported.marks if each.type == "AdverseEvent" else ()
            return ResourceDescription(what=str(each.words), about=each.words, marks=marks)
        return (
            reported
            if reported.what or reported.value
            else ResourceDescription(what=each.type, marks=reported.marks)
        )

    def _line(self, each: Kept, length: int | None = None) -> str:
        reported, date = self.told[each.record], shown_day(each.members)
        if length is None and _is_formula(each):
            length = FORMULA_CHARS_MAX
        if length is None:
            return reported.line(before=date, more=each.marks)
        return reported.line(length, before=date, more=each.marks)

    def _sentence(self, each: Kept) -> str:
        said = self.told[each.record].sentence(before=shown_day(each.members), more=each.marks)
        return said if said == (line := self._line(each)) else line

    def lead(self, name: str, source: Kept) -> Kept | None:
        """Where a reference leads; every Patient of the record is the summary's."""
        if name in (f"Patient/{self.pseudonym.hex()}", f"urn:p2pmed:{self.pseudonym.hex()}"):
            return self.patient
        found = self.references.lead(name, source)
        return self.patient if found is not None and found.type == "Patient" else found

    def _drawn_in(self, headings: Sequence[Heading]) -> list[Kept]:
        """What the headings name and all that it leads to, in causal order."""
        by_record = {each.record: each for each in self.kept}
        chosen = {self.patient.record: None}
        chosen |= dict.fromkeys(record for heading in headings for record in heading.records)
        reached = list(chosen)
        for record in reached:  # it grows meanwhile
            source = by_record[record]
            for name in references_in(source.members):
                found = self.lead(name, source)
                if found is not None and found.record not in chosen and found.type not in LEFT_OUT:
                    chosen[found.record] = None
                    reached.append(found.record)
        return [each for each in self.kept if each.record in chosen]

    def written(self, headings: Sequence[Heading], made_ms: int) -> bytes:
        """The document."""
        writer = Writer(
            pseudonym=self.pseudonym,
            patient=self.patient,
            lead=self.lead,
            about=lambda each: self.references.describe(each).what,
            maker=self.maker,
            closed=self.closed,
            earlier=[each for each in self.kept if is_earlier(each)],
        )
        return writer.document(headings, self._drawn_in(headings), made_ms)
