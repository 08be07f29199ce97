"""Update a hospital stay and its diagnoses from ADT, and allergies from any HL7 message. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from html import escape
from typing import Any, Final

from p2pmed.medical.exchange.hl7.fields import remarks_of
from p2pmed.medical.exchange.hl7.message import Segment, first_of
from p2pmed.medical.exchange.hl7.reports import (
    WITHDRAWN,
    Members,
    ReportEntry,
    SentReport,
    SentReports,
    as_ended,
    coded,
    id_of,
    listing,
    notes_of,
)
from p2pmed.medical.exchange.hl7.values import SYSTEMS, Sender, concept
from p2pmed.medical.record.reported_deaths import death_finding
from p2pmed.medical.record.typed.fields import HL7_CODE_SYSTEMS, without_empty
from p2pmed.values import replace

VISITS: Final = {
    **dict.fromkeys(("A01", "A02", "A04", "A06", "A07", "A08", "A12", "A13"), "in-progress"),
    "A03": "finished",
    "A05": "planned",
    **dict.fromkeys(("A11", "A38"), WITHDRAWN),
}
DEATHS: Final = ("20", "40", "41", "42", "EXP", "EXPIRED", "DIED", "死亡")
"""Of PV1-36: the codes of table 0112 for *expired*, and words that are sent instead."""
DISPOSITIONS: Final = {"01": "Home", "02": "To another hospital", "07": "Left against advice"}
"""The words for the discharge dispositions (PV1-36) that are no death."""
CLASSES: Final = {"I": "IMP", "O": "AMB", "E": "EMER", "P": "PRENC"}
SEVERITIES: Final = {"MO": "Moderate", "MI": "Mild"}
DIED: Final = coded("discharge-disposition", "exp") | {"text": "Died"}
ALLERGIES: Final = "allergies"
DEATH: Final = "death"
NOTES_MAX: Final = 500


class StayReader:
    """Parses a patient's hospital stay, diagnoses, death and allergies from an HL7 v2 message."""

    def __init__(
        self,
        sender: Sender,
        header: Segment,
        segments: Sequence[Segment],
        stamp: str,
        patient: bytes,
    ) -> None:
        self._sender, self._segments, self._stamp, self._patient = sender, segments, stamp, patient
        self._event = header.get(9, 2)
        self._pid, self._pv1, self._pv2 = (
            first_of(segments, name, header) for name in ("PID", "PV1", "PV2")
        )
        pv1 = self._pv1
        self._numbers = [*dict.fromkeys(filter(None, (pv1.get(19), pv1.get(50), pv1.get(5))))]
        self._number = pv1.get(19) or pv1.get(44) or self._pid.get(18)
        self._id = id_of(patient, self._number or header.get(7))
        self._digest = id_of(stamp, self._event, *("|".join(each.fields) for each in segments))

    @property
    def is_visit(self) -> bool:
        """Whether the message is about a stay or a visit."""
        return self._event in VISITS and bool(self._number or self._event != "A08")

    @property
    def keys(self) -> list[str]:
        """List the keys for looking up a hospital stay: its visit numbers and admission time."""
        others = (id_of(self._patient, e) for e in (*self._numbers, self._pv1.get(44)) if e)
        return [f"visit {each}" for each in dict.fromkeys((self._id, *others))]

    @property
    def has_died(self) -> bool:
        """Whether PID or the discharge disposition says that the patient has died."""
        said = self._pid.get(30).upper()
        is_dated = said != "N" and self._sender.time(self._pid.get(29))
        how = self._pv1.repeats(36)[0][:2]
        return bool(said == "Y" or is_dated) or any(each.upper() in DEATHS for each in how)

    def stay(self, known: SentReports, others: Sequence[Segment]) -> SentReport:
        """Apply the ADT message to the hospital stay, and return the updated stay.

        ``others`` are further segments, which are kept with the stay as text.
        """
        report = self._earlier(known) or known.begin(self._id, self.keys)
        if self._digest in report.digests:
            return report
        members, is_late = report.head.members, report.head.is_newer_than(self._stamp)
        if self.is_visit and not is_late:
            members = members | self._encounter(members)
        head = report.head.revised(members, self._stamp) if members else report.head
        lines = self._diagnoses(report, head)
        said = remarks_of((self._pv1, self._pv2, *others)).words
        notes = tuple(dict.fromkeys((*report.notes, *said)))[-NOTES_MAX:]
        if members:
            listed, marks = listing(lines)
            members |= marks | {"diagnosis": [{"condition": each} for each in listed]}
            head = head.revised(members | {"text": _narrative(notes)}, self._stamp)
        report = replace(
            report.having(self._digest),
            keys=tuple(dict.fromkeys((*report.keys, *self.keys))),
            marks={**(report.marks or {}), **without_empty(number=self._pv1.get(19))},
            head=head,
            lines=lines,
            notes=notes,
        )
        return known.put(report) if report.entries else report

    def _earlier(self, known: SentReports) -> SentReport | None:
        """Find the known stay by number; by its start only if one of the two has no number."""
        own, numbered = (
            self._pv1.get(19),
            [f"visit {id_of(self._patient, e)}" for e in self._numbers],
        )
        found = known.under(numbered[:1]) or known.under(numbered)
        found = found or [e for e in known.under(self.keys) if not (own and e.marks)]
        return found[-1] if found else None

    def _encounter(self, known: Members) -> Members:
        """Build the Encounter. An empty field keeps what is ``known``; two quotes clear it."""
        pv1, pv2, event, time = self._pv1, self._pv2, self._event, self._sender.time
        period = known.get("period", {})

        def kept(segment: Segment, at: int, before: Any) -> Any:
            return None if segment.raw(at) == '""' else before

        start = time(pv1.get(44)) or kept(pv1, 44, period.get("start"))
        start = start or (self._stamp if event in ("A01", "A04") else "")
        end = time(pv1.get(45)) or kept(pv1, 45, period.get("end"))
        end = "" if event == "A13" else end or (self._stamp if event == "A03" else "")
        status = "finished" if end and VISITS[event] != WITHDRAWN else VISITS[event]
        if known.get("status") == WITHDRAWN and event not in ("A01", "A03", "A04"):
            status = WITHDRAWN
        elif known and not end and event in ("A05", "A08") and known["status"] != "finished":
            status = known["status"]
        is_undone = event == "A13" or self._pid.get(30) == "N"
        left = None if is_undone else kept(pv1, 36, known.get("hospitalization"))
        how = concept(pv1.repeats(36)[0])
        how |= without_empty(text=DISPOSITIONS.get(how.get("text", "")))
        if how := DIED if self.has_died else how:
            left = {"dischargeDisposition": how}
        kind, reason, ward = CLASSES.get(pv1.get(2)), concept(pv2.repeats(3)[0]), pv1.words(3)
        unknown = known.get("class") or {
            "system": f"{HL7_CODE_SYSTEMS}v3-NullFlavor",
            "code": "UNK",
        }
        return {
            "resourceType": "Encounter",
            "status": status,
            "class": {"system": f"{HL7_CODE_SYSTEMS}v3-ActCode", "code": kind} if kind else unknown,
            "period": without_empty(start=start if not end or (start or "") <= end else "", end=end)
            or None,
            "reasonCode": [reason] if reason else kept(pv2, 3, known.get("reasonCode")),
            "hospitalization": left,
            "location": [{"location": {"display": ward}}]
            if ward
            else kept(pv1, 3, known.get("location")),
        }

    def _diagnoses(self, report: SentReport, head: ReportEntry) -> tuple[ReportEntry, ...]:
        """Update a stay's diagnoses. An omitted one is kept; all end with their stay."""
        lines, said = {each.codes[0]: each for each in report.lines}, dict[str, Members]()
        for dg1 in (each for each in self._segments if each.name == "DG1"):
            if not (code := concept(dg1.repeats(3)[0]) or without_empty(text=dg1.text(4))):
                continue
            name = dg1.get(3) or code["text"]
            if name in said and said[name]["code"]["text"] != self._coded(dg1, code)["text"]:
                name = f"{name} {code['text']}"  # two diagnoses under one code
            line = lines.setdefault(name, ReportEntry(id=id_of(report.id, name), codes=(name,)))
            said[name] = self._condition(dg1, code, line.members, head)
        for name, members in said.items():
            if not lines[name].is_newer_than(self._stamp):
                final = as_ended(members, WITHDRAWN) if head.is_ended else members
                lines[name] = lines[name].revised(final, self._stamp)
        return tuple(
            e.ended(WITHDRAWN, self._stamp) if head.is_ended else e for e in lines.values()
        )

    def _coded(self, dg1: Segment, code: Members) -> Members:
        if (system := SYSTEMS.get(dg1.get(2).upper())) and "coding" in code:
            code["coding"][0].setdefault("system", system)
        if dg1.text(4) and not dg1.get(3, 2):
            code["text"] = dg1.text(4)
        return code

    def _condition(self, dg1: Segment, code: Members, known: Members, stay: ReportEntry) -> Members:
        code, time = self._coded(dg1, code), self._sender.time
        is_open, more = dg1.get(6) in ("A", "W"), dg1.text(4) != code["text"] and dg1.text(4)
        members = {
            "resourceType": "Condition",
            "verificationStatus": coded("condition-ver-status", "provisional") if is_open else None,
            "code": code,
            "encounter": {"reference": f"Encounter/{stay.id}"} if stay.resource else None,
            "recordedDate": time(dg1.get(5))
            or time(self._pv1.get(44))
            or known.get("recordedDate", self._stamp),
            "note": notes_of((more or "", *remarks_of([dg1]).words)),
        }
        return as_ended(members, WITHDRAWN) if dg1.get(21) == "D" else members

    def death(self, known: SentReports) -> SentReport:
        """Record a reported death as a finding, leaving the Patient resource unchanged.

        Only the patient's village clinic changes her details.
        """
        (report,) = known.under([DEATH]) or [known.begin(id_of(self._patient, "died"), [DEATH])]
        said = report.head.members | death_finding(self._sender.time(self._pid.get(29)))
        return known.put(replace(report, head=report.head.revised(said, self._stamp)))

    def allergies(self, known: SentReports) -> Iterator[SentReport]:
        """Update the patient's allergies from the message's AL1 and IAM segments.

        An AL1 with the HL7 null value (two double quotes) withdraws all allergies.
        """
        segments = [each for each in self._segments if each.name in ("AL1", "IAM")]
        reports = {each.test: each for each in known.under([ALLERGIES])}
        said: dict[str, Members] = {}
        if any(e.name == "AL1" and '""' in e.fields[1:4] and not e.words(3) for e in segments):
            said = {name: as_ended(each.head.members, WITHDRAWN) for name, each in reports.items()}
        for each in segments:
            if code := concept(each.repeats(3)[0]):
                said[each.get(3) or code["text"]] = _allergy(each, code)
        for name, members in said.items():
            report = reports.get(name) or known.begin(id_of(self._patient, name), [ALLERGIES])
            if self._digest not in report.digests and not report.head.is_newer_than(self._stamp):
                head = report.head.revised(members, self._stamp)
                report = replace(report.having(self._digest), test=name, head=head)
            yield known.put(report)


def _allergy(segment: Segment, code: Members) -> Members:
    signs = [{"text": each[1] or each[0]} for each in segment.repeats(5) if each[0] or each[1]]
    state = segment.get(17) if segment.name == "IAM" else ""
    members = {
        "resourceType": "AllergyIntolerance",
        "clinicalStatus": coded(
            "allergyintolerance-clinical", "inactive" if state == "I" else "active"
        ),
        "criticality": "high" if segment.get(4) == "SV" else None,
        "code": code,
        "reaction": [{"manifestation": signs}] if signs else None,
        "note": notes_of((SEVERITIES.get(segment.get(4), ""), *remarks_of([segment]).words)),
    }
    is_deleted = segment.name == "IAM" and (segment.get(6) == "D" or state == "E")
    return as_ended(members, WITHDRAWN) if is_deleted else members


def _narrative(notes: Sequence[str]) -> Members | None:
    lines = "".join(f"<p>{escape(line)}</p>" for each in notes for line in each.splitlines())
    div = f'<div xmlns="http://www.w3.org/1999/xhtml">{lines}</div>'
    return {"status": "additional", "div": div} if notes else None
