"""Group a report and the records derived from it into a single inbox item. Pure.

``fhir/whole_reports.py`` says how they name each other. A record whose report does not open here
stays an item of its own.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import Any

from p2pmed.medical.care.inbox.answers import Change, InboxUrgency
from p2pmed.medical.care.inbox.changes import Found
from p2pmed.medical.care.inbox.gravity import gravest
from p2pmed.medical.care.inbox.resources import reported_first, shortened
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import join_parts, json_objects, one_line, text_or_empty
from p2pmed.medical.fhir.display.record import (
    LINE_CHARS_MAX,
    ResourceDescription,
    resource_description,
)
from p2pmed.medical.fhir.whole_reports import entry_name, is_earlier, is_whole_report, report_lines
from p2pmed.sentences import say, say_as
from p2pmed.values import replace

Members = Mapping[str, Any]


def with_reports(found: Sequence[Found], members: Mapping[bytes, Members]) -> list[Found]:
    """Merge the inbox items of a report's single results into one item for the report."""
    named: dict[str, list[Found]] = {}
    for each in found:
        if name := entry_name(members.get(each.record, {})):
            named.setdefault(name, []).append(each)
    joined, taken = dict[bytes, Found](), set[bytes]()
    for head in (each for each in found if is_whole_report(members.get(each.record, {}))):
        names = (name for name, _ in report_lines(members[head.record]))
        parts = [each for name in names for each in named.pop(name, ())]
        reason = _reason(head, members)
        joined[head.id] = _joined(replace(head, reason=reason), parts, members[head.record])
        taken.update(each.id for each in parts)
    return [joined.get(each.id, each) for each in found if each.id not in taken]


def _reason(head: Found, members: Mapping[bytes, Members]) -> str:
    """The reason for a report's change: the lines that were added to its conclusion."""
    last, shown = (
        text_or_empty(members.get(e, {}).get("conclusion")) for e in (head.id, head.record)
    )
    notes = [each for each in last.splitlines() if each not in shown]
    return " ".join(notes) or ("" if head.change is Change.CORRECTED else head.reason)


def _joined(head: Found, parts: Sequence[Found], report: Members) -> Found:
    """Join a report's item with those of its lines; the unseen ones decide its gravity."""
    news = [each for each in parts if not each.seen] or ([] if not head.seen else parts)
    change, own = head.change, head.gravity
    if parts and all(each.change is Change.WITHDRAWN for each in parts) and "result" in report:
        change = Change.WITHDRAWN
    elif any(each.change is not Change.NEW for each in news) and change is not Change.WITHDRAWN:
        change = Change.CORRECTED
    elif change is Change.CORRECTED and report.get("status") != "corrected":
        change = Change.NEW
    if report.get("resourceType") == "Encounter":
        own = gravest(own, InboxUrgency.TREATMENT)
    return replace(
        head,
        change=change,
        gravity=gravest(own, *(each.gravity for each in news)),
        covers=(*head.covers, *(name for each in parts for name in (each.id, *each.covers))),
        seen=head.seen and all(each.seen for each in parts),
        parts=tuple(parts),
    )


def report_line(found: Found, members: Mapping[bytes, Members]) -> str:
    """Summarize a report in one line: its name and as many of its results as fit.

    Unseen results come first, and among them the gravest.
    """
    report = members[found.record]
    own, is_withdrawn = resource_description(report), found.change is Change.WITHDRAWN
    parts = [each for each in found.parts if is_withdrawn or each.change is not Change.WITHDRAWN]
    parts.sort(key=lambda each: (each.seen, each.gravity.rank, is_earlier(members[each.record])))
    results = [members[each.record] for each in parts]
    timed = {(str(each.get("code")), str(each.get("effectiveDateTime"))) for each in results}
    is_series = len(timed) > len({code for code, _ in timed})
    wards = json_objects([each.get("location") for each in json_objects(report.get("location"))])
    ends = (
        each.get("dischargeDisposition") for each in json_objects([report.get("hospitalization")])
    )
    end = "".join(text_or_empty(each.get("end")) for each in json_objects([report.get("period")]))
    lines = chain(
        (text_or_empty(each.get("display")) for each in wards),
        (_timed(each) if is_series else resource_description(each).sentence() for each in results),
        map(concept_text, ends),
        [say("until {0}", end[:10]) if end and end[:10] not in own.value else ""],
        [own.found if "\n" not in own.value else one_line(own.value)],
    )
    said, space = list[str](), LINE_CHARS_MAX - len(own.what)
    for line in filter(None, lines):
        if (space := space - len(line) - 2) < 0:
            said.append("…" if said else shortened(line))
            break
        said.append(line)
    if parts and report.get("status") in ("appended", "corrected", "unknown"):
        own = replace(own, marks=())  # its lines say which of them that holds for
    return reported_first(
        report, join_parts(": ", (_with_marks(own.about, own), join_parts("; ", said)))
    )


def _timed(line: Members) -> str:
    """A line that begins with the day and time of its sample."""
    time = text_or_empty(line.get("effectiveDateTime"))[:16].replace("T", " ")
    return join_parts(" ", (time, resource_description(line).sentence()))


def _with_marks(text: str, described: ResourceDescription) -> str:
    marks = join_parts(", ", (say_as("name", each) for each in described.marks))
    return join_parts(" ", (text, marks and say("[{0}]", marks)))


def former_lines(found: Found, members: Mapping[bytes, Members]) -> str:
    """The previous text of a clinical report's corrected or retracted results, if any."""
    if found.change is not Change.CORRECTED:
        return ""
    changed = [each for each in found.parts if each.change is not Change.NEW]
    changed = [each for each in changed if not each.seen] or changed
    records = (e.record if e.change is Change.WITHDRAWN else e.before for e in changed)
    return join_parts(
        "; ", (resource_description(members[each]).sentence() for each in records if each)
    )


def report_rows(found: Found, members: Mapping[bytes, Members]) -> Iterator[tuple[str, str]]:
    """Yield the name and value of each result in a report, in the sender's order."""
    report = members[found.record]
    parts = sorted(found.parts, key=lambda each: each.change is not Change.WITHDRAWN)
    named = {entry_name(members[each.record]): each for each in parts}
    for name, words in report_lines(report):
        if (part := named.get(name)) is None:
            yield "result", words
            continue
        line = members[part.record]
        described, time = resource_description(line), text_or_empty(line.get("effectiveDateTime"))
        if line.get("resourceType") != "Observation":
            described = ResourceDescription(what="diagnosis", value=described.line())
        title = described.about or described.what
        kind = "".join(
            text_or_empty(each.get("display")) for each in json_objects([line.get("specimen")])
        )
        if kind not in title and line.get("specimen") not in report.get("specimen", ()):
            title = say("{0} ({1})", title, kind)
        if time and time != report.get("effectiveDateTime"):
            title = say("{0} ({1})", title, time[:16].replace("T", " "))
        if part.change is Change.WITHDRAWN and found.change is not Change.WITHDRAWN:
            yield title, say_as("name", "entered in error")
        else:
            yield title, _with_marks(described.found or described.value, described)
