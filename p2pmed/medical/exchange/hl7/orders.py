"""Reads the orders of an ORU, OUL or ORM message: each OBR with its specimen, notes and results.

Pure, and without a memory of earlier messages; ``report_revisions.py`` applies an order to its
report.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from p2pmed.medical.catalogue import lab_result_in, shipped_catalogue
from p2pmed.medical.exchange.hl7.fields import (
    CANCELLATIONS,
    FIELDS,
    HARMLESS_SEGMENTS,
    ORDER_STATUSES,
    RESTRICTIONS,
    RESULT_STATUSES,
    in_words,
    remarks_of,
)
from p2pmed.medical.exchange.hl7.message import Segment
from p2pmed.medical.exchange.hl7.reports import ENDED, RESTRICTED, Members, coded, id_of, notes_of
from p2pmed.medical.exchange.hl7.values import (
    TEXTS,
    Sender,
    attachments_of,
    concept,
    flags_of,
    range_of,
    specimen_text,
    value_of,
    value_text,
)
from p2pmed.medical.fhir.whole_reports import UNREAD_FIELDS
from p2pmed.medical.record.typed.fields import without_empty
from p2pmed.values import MutableStruct, Redacted, field

LABORATORY: Final = ("", "LAB", "CH", "HM", "MB", "SR", "TX", "VR", "BG", "BLB", "IMM", "UR")
"""Of OBR-24."""
SUSCEPTIBILITIES: Final = ("S", "I", "R")
"""The flags (OBX-8) for susceptible, intermediate and resistant."""
SPECIMEN_FIRST: Final = ("R22", "R23")
"""Events of OUL in which a specimen stands before its orders."""
_OF_RESULTS: Final = ("OBR", "ORC", "OBX", "NTE", "SPM", "SAC")


class SentResult(Redacted, kw_only=True):
    """One result (OBX) in an HL7 v2 message."""

    code: str
    sub_id: str
    text_ids: tuple[str, ...]
    """Of a text: the sub-ids of its lines. Empty for any other value."""
    time: str
    """OBX-14, as a FHIR dateTime."""
    members: Members
    """The result as a FHIR Observation."""
    only_finishes: bool
    """Whether the result only says that the value which was sent before is final."""


class SentOrder(Redacted, kw_only=True):
    """One order (OBR) in an HL7 v2 message, with its results."""

    keys: tuple[str, ...]
    number: str
    test: str
    sample: str
    """A digest of its number, test and sample time."""
    marks: dict[str, str]
    status: str
    stamp: str
    members: Members
    """The order's DiagnosticReport, without status, results, notes and files."""
    notes: tuple[str, ...]
    results: tuple[SentResult, ...]
    files: tuple[Members, ...]
    withdrawn_files: tuple[str, ...]
    """The titles of the files that the message withdraws."""
    is_plain: bool
    """Whether a single result expresses the whole order."""
    digest: str


class _ResultSegments(MutableStruct, kw_only=True):
    obx: list[Segment]
    """The result's OBX segments: several for the lines of one text, or the pieces of files."""
    rest: list[Segment] = field(default_factory=list)
    is_of_specimen: bool = False

    @property
    def parts(self) -> list[Segment]:
        """The first OBX of each sub-id, by which other results may name it; none of a file."""
        first: dict[str, Segment] = {}
        for each in self.obx if self.obx[0].get(2) != "ED" else ():
            first.setdefault(each.get(4), each)
        return [*first.values()]

    @property
    def label(self) -> str:
        """The result's sub-id in words; none where they only number the lines of a text."""
        return self.obx[0].words(4) if len(self.parts) < 2 else ""


class _OrderSegments(MutableStruct, kw_only=True):
    own: list[Segment] = field(default_factory=list)
    results: list[_ResultSegments] = field(default_factory=list)

    def named(self, name: str) -> list[Segment]:
        return [each for each in self.own if each.name == name]

    def add_result(self, obx: Segment, *, is_of_specimen: bool) -> None:
        last = self.results[-1] if self.results else None
        if last and not last.rest and _continues(last.obx[-1], obx):
            last.obx.append(obx)
        else:
            self.results.append(_ResultSegments(obx=[obx], is_of_specimen=is_of_specimen))


def _continues(last: Segment, obx: Segment) -> bool:
    """Whether an OBX differs from the one before it only in its piece of a text or file."""
    if obx.get(2) not in (*TEXTS, "ED") or obx.get(6):
        return False
    free = (1, 4, 5)  # some senders number the lines of one text by their sub-ids
    ends = max(len(last.fields), len(obx.fields))
    compared = (at for at in range(ends) if at not in free and at not in FIELDS["OBX"].harmless)
    return all(last.raw(at) == obx.raw(at) for at in compared)


def _grouped(header: Segment, segments: Sequence[Segment]) -> list[_OrderSegments]:
    """Group segments by order. Those before the first order belong to all orders."""
    is_analyser, event = header.get(9) == "OUL", header.get(9, 2)
    common, specimen = _OrderSegments(), _OrderSegments()
    orders, now, last = list[_OrderSegments](), common, ""
    for each in (each for each in segments if each.name not in HARMLESS_SEGMENTS):
        if each.name in ("SPM", "SAC") and (now is common or (is_analyser and event != "R24")):
            is_next = now is not specimen and (each.name == "SPM" or event not in SPECIMEN_FIRST)
            now = specimen = _OrderSegments() if is_next or each.name == "SPM" else specimen
        elif each.name in ("ORC", "OBR"):
            follows = each.name == "OBR" or (is_analyser and event != "R21")
            if not (follows and orders and now is orders[-1] and not now.named(each.name)):
                now = _OrderSegments(own=[*specimen.own], results=specimen.results)
                specimen.results = []
                orders.append(now)
        if each.name == "OBX":
            is_after = last == "SPM" and bool(now.results) and event != "R24"
            now.add_result(each, is_of_specimen=now is specimen or is_after)
        elif each.name in ("ORC", "OBR", "SPM", "SAC"):
            now.own.append(each)
            last = "SPM" if each.name == "SPM" and now.results else ""
        else:
            is_attached = now.results and not last and each.name not in ("DG1", "TXA")
            (now.results[-1].rest if is_attached else now.own).append(each)
    if specimen.results or (specimen.own and not orders):  # no order followed it
        for each_result in specimen.results:
            each_result.is_of_specimen = False
        orders.append(specimen)
    for order in orders:
        order.own[:0] = common.own
    return [common, *orders] if common.results or (common.own and not orders) else orders


def order_keys(segments: Sequence[Segment]) -> set[str]:
    """The lookup keys of the order numbers in some segments, parent orders included."""
    orders = [each for each in segments if each.name in ("OBR", "ORC")]
    named = [each.get(at) for each in orders for at in (2, 3)]
    named += (number for each in orders if each.name == "OBR" for number in _parent_numbers(each))
    return {f"order {each}" for each in named if each}


def _parent_numbers(obr: Segment) -> list[str]:
    return [number for at in (2, 1) if (number := obr.get(29, at).partition("&")[0])]


class OrderReader:
    """Parses one patient's test orders and results from an HL7 v2 message.

    ``organisms`` has the values of earlier results by order number, code and sub-id.
    """

    def __init__(
        self,
        sender: Sender,
        header: Segment,
        stamp: str,
        patient: bytes,
        organisms: dict[tuple[str, str, str], str],
    ) -> None:
        self._sender, self._header, self._stamp = sender, header, stamp
        self._patient, self._organisms = patient, organisms
        self._none = header.blank()

    def orders(self, segments: Sequence[Segment]) -> list[SentOrder]:
        """Read all orders as sent. Raises ``InvalidTransaction`` for a damaged file."""
        groups = _grouped(self._header, segments)
        for group in groups:
            numbers = [e.get(at) for e in group.own if e.name in ("OBR", "ORC") for at in (2, 3)]
            for obx in (one for each in group.results for one in each.parts):
                for number in (*numbers, ""):
                    self._organisms[number, _code_of(obx), obx.get(4)] = value_text(obx)
        return [self._order(each) for each in groups]

    def _order(self, group: _OrderSegments) -> SentOrder:
        obr, orc = (next(iter(group.named(e)), self._none) for e in ("OBR", "ORC"))
        filler, placer = obr.get(3) or orc.get(3), obr.get(2) or orc.get(2)
        number, test = filler or placer, obr.get(4) or obr.raw(4)
        is_cancelled = orc.get(1) in CANCELLATIONS or orc.get(5) == "CA"
        status = "cancelled" if is_cancelled else ORDER_STATUSES.get(obr.get(25).upper(), "")
        shared, notes, tubes = self._shared(group, obr, orc)
        taken = shared.get("effectiveDateTime", "")
        when = obr.get(7) if self._sender.time(obr.get(7)) else ""
        sent = self._header.get(7) + self._header.get(10)
        when = when or (self._stamp[:10] if number else taken or sent)
        code = concept(obr.repeats(4)[0], self._sender.loinc) or without_empty(text=obr.words(4))
        organism = self._organism(obr, number)
        results = [*self._results(group, code, status, shared, organism)]
        files = [each.obx for each in group.results if each.obx[0].get(2) == "ED"]
        ended = [e for e in files if RESULT_STATUSES.get(e[0].get(11)) in ENDED]
        marks = {"filler": filler, "placer": placer, "tube": " ".join(tubes)}
        marks |= {"parent": " ".join(_parent_of(obr)).strip()}
        marks |= {e: str(shared.get(e, "")) for e in ("specimen", "bodySite")}
        is_same = len(results) == 1 and (results[0].code, results[0].time or taken) == (test, taken)
        sample = id_of(b"" if number and taken else self._patient, number, test, when)
        sample = sample if group.results or test or number else id_of(self._patient, *notes)
        return SentOrder(
            keys=tuple(f"order {e}" for e in dict.fromkeys((number or sample, placer)) if e),
            number=number,
            test=test,
            sample=sample,
            marks=without_empty(**marks),
            status=status,
            stamp=self._sender.instant(obr.get(22)) or self._stamp,
            members=_report(code, shared, organism),
            notes=notes,
            results=tuple(results),
            files=tuple(one for each in files if each not in ended for one in attachments_of(each)),
            withdrawn_files=tuple(each[0].get(3, 2) for each in ended),
            is_plain=not (notes or files) and (is_same or obr is self._none),
            digest=_digest(group, self._sender.instant(obr.get(22)) or self._stamp),
        )

    def _shared(
        self, group: _OrderSegments, obr: Segment, orc: Segment
    ) -> tuple[Members, tuple[str, ...], list[str]]:
        """The members that all results of an order have, its notes, and its specimens' numbers."""
        specimens = group.named("SPM")
        remarks = remarks_of(e for e in group.own if e.name in _OF_RESULTS or e.name not in FIELDS)
        foreign = [in_words(e) for e in group.own if e.name in FIELDS and e.name not in _OF_RESULTS]
        times = [obr.get(7), *(each.get(17).partition("&")[0] for each in specimens)]
        taken, *others = [*dict.fromkeys(filter(None, map(self._sender.time, times)))] or [""]
        kind, site = specimen_text(obr, specimens)
        unread = [*remarks.unread]
        if len({each.raw(4) for each in specimens}) > 1:
            unread.append("SPM-4: it is not said which result is of which specimen")
        tubes = [*dict.fromkeys(filter(None, (each.words(2) for each in specimens)))]
        numbers = (*(e.get(at) for e in (obr, orc) for at in (3, 2)), *_parent_numbers(obr), *tubes)
        is_test = obr is not self._none and obr.get(24) in LABORATORY
        shared = without_empty(
            meta=RESTRICTED if orc.get(28) in RESTRICTIONS else None,
            modifierExtension=_unread(unread),
            basedOn=[{"display": each} for each in dict.fromkeys(numbers) if each],
            category=[coded("observation-category", "laboratory")] if is_test else None,
            effectiveDateTime=taken,
            specimen={"display": kind} if kind else None,
            bodySite={"text": site} if site else None,
        )
        notes = (*remarks.named, *foreign, *(f"Collected: {each}" for each in others), *unread)
        return shared, notes, tubes

    def _organism(self, obr: Segment, own: str) -> str:
        """The result that OBR-26 names as this order's parent, in words."""
        if not obr.words(26):
            return ""
        code, sub_id = _parent_of(obr)
        numbers = (*_parent_numbers(obr), own, *([] if _parent_numbers(obr) else [""]))
        known = (self._organisms.get((each, code, sub_id), "") for each in numbers)
        named = dict.fromkeys(filter(None, (next(filter(None, known), ""), obr.get(26, 3))))
        return ", ".join(named) or obr.words(26)

    def _results(
        self, group: _OrderSegments, ordered: Members, status: str, shared: Members, organism: str
    ) -> Iterator[SentResult]:
        if self._header.get(9) == "ORM":  # its OBX answer questions about the order
            return
        grown: dict[str, str] = {}
        for each in group.results:
            obx, isolate = each.obx[0], each.obx[0].get(4).partition(".")[0]
            if obx.get(2) == "ED" and not (each.rest or obx.get(8) or remarks_of([obx]).words):
                continue
            is_tested = obx.get(8).upper() in SUSCEPTIBILITIES
            if not is_tested:
                grown = _isolates(each) | grown
            named = organism or (grown.get(isolate, "") if is_tested else "")
            members = self._observation(each, ordered, status, shared, named)
            yield SentResult(
                code=_code_of(obx),
                sub_id=obx.get(4),
                text_ids=tuple(e.get(4) for e in each.parts if obx.get(2) in TEXTS),
                time=self._sender.time(obx.get(14)),
                members=members,
                only_finishes=obx.get(11) == "U" and not obx.words(5),
            )

    def _observation(
        self, result: _ResultSegments, ordered: Members, status: str, shared: Members, organism: str
    ) -> Members:
        obx, sub_id = result.obx[0], result.label
        code = concept(obx.repeats(3)[0], self._sender.loinc) or ordered or {"text": "Result"}
        codings = code.get("coding", ())
        is_bare = codings and not any("system" in e or "display" in e for e in codings)
        if is_bare and code["text"].isdecimal() and any(map(str.isalpha, sub_id)):
            code, sub_id = code | {"text": sub_id}, ""  # Mindray's name of the test
        own = [obx, *(e for e in result.rest if e.name == "NTE" or e.name not in FIELDS)]
        remarks, state = remarks_of(own), RESULT_STATUSES.get(obx.get(11).upper())
        foreign = [in_words(each) for each in result.rest if each not in own]
        value = value_of(result.obx) if obx.get(2) != "ED" else {"valueString": "See the file"}
        if obx.get(11).upper() == "N":
            value = {"dataAbsentReason": coded("data-absent-reason", "not-asked")}
        unit = obx.get(6) if "valueCodeableConcept" in value else ""
        notes = (sub_id and f"#{sub_id}", organism, unit, *remarks.named, *foreign, *remarks.unread)
        found = shared | without_empty(
            resourceType="Observation",
            status=status if status in ENDED else state or status or "unknown",
            code=code,
            **value,
            effectiveDateTime=self._sender.time(obx.get(14)),
            bodySite={"text": obx.words(20)} if obx.words(20) else None,
            focus=[{"display": "the specimen"}] if result.is_of_specimen else None,
            interpretation=flags_of(obx),
            referenceRange=range_of(obx),
            note=notes_of(notes),
            modifierExtension=[*shared.get("modifierExtension", ()), *_unread(remarks.unread)],
        )
        # A bare local code may stand for an HIV test, and no word would tell.
        if (
            is_bare
            and not lab_result_in(
                shipped_catalogue(), {"code": {"text": code["text"]}, **value}
            ).row
        ):
            found["meta"] = RESTRICTED
        return found


def _report(code: Members, shared: Members, organism: str) -> Members:
    name = code.get("text", "Report")
    members = {e: shared[e] for e in ("meta", "basedOn", "effectiveDateTime") if e in shared}
    kind, site = shared.get("specimen", {}).get("display"), shared.get("bodySite", {}).get("text")
    of = ", ".join(each for each in (kind, site, organism) if each and each not in name)
    return members | without_empty(
        resourceType="DiagnosticReport",
        code=code | {"text": f"{name} ({of})" if of else name},
        category=[coded("v2-0074", "LAB")] if "category" in shared else None,  # it has the values
        specimen=[{"display": kind}] if kind else None,
    )


def _isolates(result: _ResultSegments) -> dict[str, str]:
    """The organisms that a result may name, by the first number of their sub-ids."""
    named = (each for each in result.parts if each.get(4) and each.get(2) not in ("NM", "SN"))
    return {each.get(4).partition(".")[0]: value_text(each) for each in reversed([*named])}


def _code_of(obx: Segment) -> str:
    return obx.get(3) or obx.get(3, 4) or obx.get(3, 2)


def _parent_of(obr: Segment) -> tuple[str, str]:
    """The code and sub-id of the result that an order follows from."""
    code, name, _, other, *_ = *obr.get(26).split("&"), "", "", ""
    return code or other or name, obr.get(26, 2)


def _unread(fields: Sequence[str]) -> list[Members]:
    return [{"url": UNREAD_FIELDS, "valueString": "; ".join(fields)}] if fields else []


def _digest(group: _OrderSegments, stamp: str) -> str:
    every = (*group.own, *(one for each in group.results for one in (*each.obx, *each.rest)))
    return id_of(stamp, *("|".join((each.name, *each.fields[1:])) for each in every))
