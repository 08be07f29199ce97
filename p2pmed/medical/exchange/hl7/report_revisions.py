"""Match incoming HL7 orders and results to the stored reports, and update those. Pure.

Rule: nothing is told apart by its place in a message, and nothing is overwritten on a guess. A line
is replaced only if it is the only one that a result can mean; otherwise both stay, and both say so.
The newest message is the report: the lines that it does not repeat stay, marked as earlier.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from datetime import date
from typing import Final

from p2pmed.medical.exchange.hl7.orders import SentOrder, SentResult
from p2pmed.medical.exchange.hl7.reports import (
    ENDED,
    UNFINISHED,
    Members,
    ReportEntry,
    SentReport,
    SentReports,
    id_of,
    listing,
)
from p2pmed.medical.fhir.display.record import resource_description
from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.fhir.whole_reports import is_earlier
from p2pmed.medical.record.typed.fields import without_empty
from p2pmed.values import replace

NEAR_DAYS: Final = 1
"""Laboratories use numbers again, so a sample of another day may be another sample."""
MAY_REPLACE: Final = "Unclear: this may replace an earlier result. Ask the laboratory."
MAY_BE_REPLACED: Final = "Unclear: a later message may change or cancel this. Ask the laboratory."
_FINAL: Final = ("final", "corrected")
_REPORTING_STATUSES: Final = ("preliminary", "corrected", "final", "registered")
"""Statuses by precedence: a report that names none takes the first that one of its lines has."""
_CHANGING: Final = ("corrected", *ENDED)
_SAMPLE_MARKS: Final = ("specimen", "bodySite")
"""The marks of a sample that a correction may change."""


def apply_orders(orders: Sequence[SentOrder], known: SentReports) -> list[SentReport]:
    """Apply one HL7 message's orders to the known reports, and return those affected."""
    touched: dict[str, tuple[int, SentReport]] = {}
    repeats = [any(_repeats(each, e) for e in known.under(each.keys)) for each in orders]
    claimed: set[str] = set()
    for at in sorted(range(len(orders)), key=lambda at: not repeats[at]):
        order, others = orders[at], known.under(orders[at].keys)
        meant, doubted = _meant(order, [each for each in others if each.id not in claimed])
        for report in doubted:
            touched[report.id] = at, known.put(_doubted(report, order.stamp))
        for report in meant or [_begun(order, known, is_doubtful=bool(doubted))]:
            touched[report.id] = at, known.put(_applied(report, order))
            claimed.add(report.id)
    return [report for _, report in sorted(touched.values(), key=lambda each: each[0])]


# --- which report -----------------------------------------------------------------------------


def _meant(
    order: SentOrder, reports: Sequence[SentReport]
) -> tuple[list[SentReport], list[SentReport]]:
    """The reports that an order changes, or else those that it may mean."""
    if again := [each for each in reports if order.digest in each.digests]:
        return again if not order.test else again[:1], []
    states = {order.status, *(each.members["status"] for each in order.results)}
    is_change, day = not states.isdisjoint(_CHANGING), _day(order)
    named = [e for e in reports if order.test in ("", e.test) and _fits(order, e, _SAMPLE_MARKS)]
    alike = [each for each in named if _fits(order, each, ())]
    found = [each for each in alike if order.sample in each.samples]
    if not found and order.number and is_change:
        found = [each for each in alike if _is_near(day, each.day)]
        found = found or [each for each in named if _is_near(day, each.day)]
        if not found:
            return [], alike
    elif not found and order.number and order.test and states.isdisjoint(UNFINISHED):
        found = [each for each in alike if _is_near(day, each.day) and _is_open(each)]
        return found if len(found) == 1 else [], []
    if len(found) < 2:
        return found, []
    if not order.test and not order.results:  # all tests of one number, unless it was used again
        is_one = all(_is_near(found[0].day, each.day) for each in found)
        return (found, []) if is_one else ([], found)
    if same := [each for each in found if _repeats(order, each)]:
        return same[:1], []
    codes = {each.code for each in order.results}
    found = [e for e in found if not codes or any(codes & {*line.codes} for line in e.lines)]
    return (found, []) if len(found) == 1 else ([], found)


def _fits(order: SentOrder, report: SentReport, but: Sequence[str]) -> bool:
    """Whether an order and a report agree in all shared marks, and in having a parent."""
    marks = report.marks or {}
    if (
        report.marks is not None
        and order.results
        and ("parent" in marks) != ("parent" in order.marks)
    ):
        return False
    return all(marks.get(e, said) == said for e, said in order.marks.items() if e not in but)


def _repeats(order: SentOrder, report: SentReport) -> bool:
    """Whether a report has all values of an order already."""
    values = {(code, _value(each.members)) for each in report.lines for code in each.codes}
    has_all = all((each.code, _value(each.members)) in values for each in order.results)
    return order.digest in report.digests or (bool(order.results) and has_all)


def _is_open(report: SentReport) -> bool:
    return all(each.members.get("status") in UNFINISHED for each in report.entries)


def _day(order: SentOrder) -> str:
    return str(order.members.get("effectiveDateTime", ""))[:10]


def _is_near(one: str, other: str) -> bool:
    if len(one) < 10 or len(other) < 10:
        return True
    return abs((date.fromisoformat(one) - date.fromisoformat(other)).days) <= NEAR_DAYS


def _begun(order: SentOrder, known: SentReports, *, is_doubtful: bool) -> SentReport:
    report = known.begin(order.sample, order.keys)
    return replace(report, test=order.test, day=_day(order), notes=(MAY_REPLACE,) * is_doubtful)


def _doubted(report: SentReport, stamp: str) -> SentReport:
    lines = [each if each.is_ended else each.noted(MAY_BE_REPLACED, stamp) for each in report.lines]
    notes = report.notes if lines else tuple(dict.fromkeys((*report.notes, MAY_BE_REPLACED)))
    report = replace(report, lines=tuple(lines), notes=notes)
    return _with_head(report, report.head.members, stamp) if report.head.resource else report


# --- the report's new state -------------------------------------------------------------------


def _applied(report: SentReport, order: SentOrder) -> SentReport:
    if order.digest in report.digests:
        return report
    is_late = any(each.is_newer_than(order.stamp) for each in report.entries)
    if is_late and report.entries and all(each.is_ended for each in report.entries):
        return report
    lines = _Lines(report, order).revised(is_late=is_late)
    if order.status in ENDED:
        stamp = order.stamp
        lines = [e if e.is_newer_than(stamp) else e.ended(order.status, stamp) for e in lines]
    is_whole = len(order.results) >= len(lines) and bool(order.notes) and not is_late
    kept = [each for each in report.notes if not is_whole or each == MAY_REPLACE]
    before, status = report.head.members, _status(report, order, lines)
    if before and (is_late or not order.test):
        members = before
    else:
        named = {"code": before["code"]} if before and _says_less(order, report) else {}
        members = before | order.members | named
    members |= {"status": status, "presentedForm": _files(before, order)}
    report = replace(
        report.having(order.digest),
        keys=tuple(dict.fromkeys((*report.keys, *order.keys))),
        samples=tuple(dict.fromkeys((*report.samples, order.sample))),
        marks={**(report.marks or {}), **order.marks},
        lines=tuple(lines),
        notes=tuple(dict.fromkeys((*kept, *order.notes))),
    )
    is_plain = order.is_plain and (len(lines) == 1 or not order.test) and not report.notes
    is_bare_end = status in ENDED and lines and not report.notes
    if not before and (is_plain or is_bare_end):
        return report
    return _with_head(report, members, order.stamp)


def _says_less(order: SentOrder, report: SentReport) -> bool:
    """Whether a message leaves out the specimen or the parent that its report is named by."""
    return any(
        e not in order.marks for e in (*_SAMPLE_MARKS, "parent") if e in (report.marks or {})
    )


def _with_head(report: SentReport, members: Members, stamp: str) -> SentReport:
    results, marks = listing(report.lines, members.get("effectiveDateTime", ""))
    members = members | marks | {"result": results, "conclusion": "\n".join(report.notes)}
    return replace(report, head=report.head.revised(members, stamp))


def _status(report: SentReport, order: SentOrder, lines: Sequence[ReportEntry]) -> str:
    """A report's new status. It never regresses: the import would see an older version."""
    states = {each.members["status"] for each in lines if each.resource}
    if states and states <= {*ENDED} and not order.files:
        return str(order.status if order.status in ENDED else min(states))
    states -= {*ENDED}
    status = "" if order.status in ENDED and states else order.status
    status = status or next((each for each in _REPORTING_STATUSES if each in states), "unknown")
    was_final = report.head.members.get("status") in ("final", "corrected", "appended")
    return "appended" if was_final and status in (*UNFINISHED, "unknown") else status


def _files(before: Members, order: SentOrder) -> list[Members]:
    """Merge a report's files: a title is replaced only by a correction, or if unfinished."""
    gone = {*order.withdrawn_files}
    if order.status == "corrected" or before.get("status") in UNFINISHED:
        gone |= {each.get("title", "") for each in order.files}
    kept = [each for each in before.get("presentedForm", ()) if each.get("title", "") not in gone]
    return [*kept, *(each for each in order.files if each not in kept)]


class _Lines:
    """Matches each result of one order to a line of its report."""

    def __init__(self, report: SentReport, order: SentOrder) -> None:
        self._report, self._order = report, order
        self._lines = list(report.lines)
        self._free = dict[str, list[int]]()
        """By code, the earlier lines that no result of this message has named yet."""
        for at, line in enumerate(report.lines):
            for code in line.codes:
                self._free.setdefault(code, []).append(at)
        self._ids = {each.id for each in report.lines}
        self._left_out = {*range(len(report.lines))}
        """The earlier lines that this message neither repeats nor replaces."""

    def revised(self, *, is_late: bool) -> list[ReportEntry]:
        """Merge the order's results into the report, and return all its result entries.

        New results follow in the sender's order.
        """
        self._renumber_texts()
        self._merge()
        known = self._report.lines
        if is_late:  # the newest message is here already, and lacked whatever this one adds
            marks = [is_earlier(each.members) for each in known]
            marks += [True] * (len(self._lines) - len(known))
        elif all(each.members["status"] in ENDED for each in self._order.results):
            return self._lines  # a status or a withdrawal alone says nothing of other lines
        else:
            marks = [at in self._left_out for at in range(len(self._lines))]
        return [line.as_earlier(mark) for line, mark in zip(self._lines, marks, strict=True)]

    def _renumber_texts(self) -> None:
        """Let a code's only text match its only earlier text, whatever their sub-ids."""
        codes = Counter(each.code for each in self._order.results)
        for text in (e for e in self._order.results if e.text_ids and codes[e.code] == 1):
            found = [at for at in self._free.get(text.code, ()) if not self._lines[at].is_ended]
            # One that begins in the middle of the earlier text corrects only that part of it.
            if len(found) == 1 and text.sub_id not in self._lines[found[0]].text_ids[1:]:
                self._lines[found[0]] = replace(self._lines[found[0]], sub_id=text.sub_id)

    def _merge(self) -> None:
        left = [each for each in self._order.results if not self._repeat(each)]
        fitting = [self._fitting(each) for each in left]
        named = [found[0] for found in fitting if len(found) == 1]
        for result, found in zip(left, fitting, strict=True):
            self._take(result, found, is_sure=len(found) == 1 and named.count(found[0]) == 1)

    def _take(self, result: SentResult, found: Sequence[int], *, is_sure: bool) -> None:
        """Replace the one line that a result means, or add it beside those that it may mean."""
        if found and all(self._lines[at].is_newer_than(self._order.stamp) for at in found):
            return
        if is_sure and self._may_replace(result, found[0]):
            self._replace(found[0], result)
        else:
            self._add(result, [at for at in found if not self._lines[at].is_ended])

    def _repeat(self, result: SentResult) -> bool:
        """Apply a result that repeats a line's value; return whether there is such a line."""
        value, free = _value(result.members), self._free.get(result.code, [])
        for at in free:
            line = self._lines[at]
            is_same = line.time == result.time or not (line.time and result.time)
            if line.sub_id == result.sub_id and is_same and _value(line.members) == value:
                free.remove(at)
                self._replace(at, result)
                return True
        return False

    def _fitting(self, result: SentResult) -> list[int]:
        """The earlier lines that a result may mean."""
        lines = {at: self._lines[at] for at in self._free.get(result.code, ())}
        lines = {at: each for at, each in lines.items() if not each.is_ended} or lines
        named = [at for at, each in lines.items() if each.sub_id in (None, result.sub_id)]
        timed = [at for at, each in lines.items() if each.time == result.time]
        if exact := [at for at in named if at in timed]:
            return exact
        if self._is_change(result):
            return [*dict.fromkeys((*named, *(timed if result.time else ())))] or [*lines]
        return [at for at in named if lines[at].members.get("status") in UNFINISHED]

    def _is_change(self, result: SentResult) -> bool:
        states = result.members["status"], self._order.status
        return result.only_finishes or any(each in _CHANGING for each in states)

    def _may_replace(self, result: SentResult, at: int) -> bool:
        """Whether a result may replace a line; a final value changes only by a correction."""
        line = self._lines[at]
        old, new = line.members, result.members
        if line.sub_id not in (None, result.sub_id):
            return False
        if new["status"] in UNFINISHED and old["status"] in _FINAL and _has_value(new):
            return id_of(_value(new)) in line.former
        if not _has_value(old) or self._is_change(result):
            return True
        is_whole = self._order.status == "final" or 1 < len(self._report.lines) <= len(
            self._order.results
        )
        if line.time and result.time and line.time != result.time and not is_whole:
            return False  # it may be the next sample of a series
        if old["status"] in (*UNFINISHED, *ENDED) or id_of(_value(new)) in line.former:
            return True
        if "valueString" in old and new.get("valueString", "").startswith(
            f"{old['valueString']}\n"
        ):
            return True
        return not _has_value(new) or (old["status"] == "unknown" and bool(self._order.number))

    def _replace(self, at: int, result: SentResult) -> None:
        self._left_out.discard(at)
        line, stamp = self._lines[at], self._order.stamp
        old, new = line.members, result.members
        if line.is_newer_than(stamp):
            return
        if new["status"] in ENDED and old:
            self._lines[at] = line.ended(new["status"], stamp)
            return
        if result.only_finishes:
            is_open = old.get("status") in UNFINISHED and line.version
            self._lines[at] = line.revised(old | {"status": "final"}, stamp) if is_open else line
            return
        is_final = old.get("status") in _FINAL
        is_stale = id_of(_value(new)) in line.former or not _has_value(new)
        if is_final and (new["status"] in UNFINISHED or (is_stale and not self._is_change(result))):
            return
        kept = ("specimen", "bodySite", "effectiveDateTime")
        new = {name: old[name] for name in kept if name in old} | new
        is_retimed = "effectiveDateTime" in result.members and (
            self._order.sample not in self._report.samples
        )
        if time := result.time or ("" if is_retimed else line.time):
            new["effectiveDateTime"] = time
        former = (*line.former, id_of(_value(old))) if _value(old) != _value(new) else line.former
        line = replace(
            line, sub_id=result.sub_id, text_ids=result.text_ids, time=time, former=former
        )
        self._lines[at] = line.revised(new, stamp)

    def _add(self, result: SentResult, doubted: Sequence[int]) -> None:
        stamp, members = self._order.stamp, result.members
        for at in doubted:
            self._lines[at] = self._lines[at].noted(MAY_BE_REPLACED, stamp)
        if result.only_finishes:
            return
        if members["status"] in ENDED:  # nobody has acted on it, so its flag alarms nobody
            members = members | {"interpretation": None}
        if "effectiveDateTime" not in members:
            members = members | without_empty(issued=stamp)
        name = id_of(self._report.id, f"{result.code} {result.sub_id}", result.time or "1")
        while name in self._ids:
            name = id_of(name, _value(members), str(len(self._ids)))
        self._ids.add(name)
        line = ReportEntry(id=name, codes=(result.code,), sub_id=result.sub_id, time=result.time)
        line = replace(line, text_ids=result.text_ids).revised(members, stamp)
        is_stray = result.members["status"] == "corrected" and bool(self._report.lines)
        self._lines.append(line.noted(MAY_REPLACE, stamp) if doubted or is_stray else line)


def _has_value(members: Members) -> bool:
    return any(name.startswith("value") for name in members)


def _value(members: Members) -> bytes:
    return encode_json({name: each for name, each in members.items() if name.startswith("value")})


def organisms_in(known: SentReports, keys: set[str]) -> dict[tuple[str, str, str], str]:
    """Collect earlier lab results' values, to name the organism of a susceptibility test.

    They are keyed by order number, code and sub-id.
    """
    return {
        (key.removeprefix("order "), code, line.sub_id): resource_description(
            {name: each for name, each in line.members.items() if name.startswith("value")}
            | {"resourceType": "Observation"}
        ).value
        for report in known.under(keys)
        for key in report.keys
        for line in report.lines
        for code in line.codes
        if line.sub_id is not None and not line.is_ended
    }
