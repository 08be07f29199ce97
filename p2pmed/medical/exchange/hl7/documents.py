"""Apply an HL7 MDM message to the document that it creates, changes or withdraws. Pure.

A document is known by every number that it has had.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.exchange.hl7.fields import (
    FIELDS,
    RESTRICTIONS,
    RESULT_STATUSES,
    UNSIGNED,
    in_words,
    remarks_of,
)
from p2pmed.medical.exchange.hl7.message import Segment, first_of
from p2pmed.medical.exchange.hl7.reports import (
    ENDED,
    RESTRICTED,
    WITHDRAWN,
    Members,
    SentReport,
    SentReports,
    id_of,
)
from p2pmed.medical.exchange.hl7.values import (
    TEXTS,
    Sender,
    attachments_of,
    concept,
    text_file,
    value_text,
)
from p2pmed.medical.record.typed.fields import without_empty
from p2pmed.values import replace

ADDENDUM: Final = "addendum"
AVAILABILITIES: Final = {"UN": "Not released for patient care", "OB": "Replaced by a later one"}
"""The words for a document's availability status (TXA-19)."""
_APART: Final = ("TXA", "PV1", "PV2", "AL1", "IAM")


def _keys(txa: Segment) -> list[str]:
    """The lookup keys of a document's own number and of its parent's."""
    return [
        f"document {e}" for e in (txa.get(12) or txa.text(12), txa.get(13) or txa.text(13)) if e
    ]


class DocumentReader:
    """Parses the clinical document in an HL7 v2 MDM message.

    Raises ``InvalidTransaction`` if it has no content.
    """

    def __init__(
        self, sender: Sender, header: Segment, segments: Sequence[Segment], stamp: str
    ) -> None:
        self._sender, self._stamp, self._event = sender, stamp, header.get(9, 2)
        self._txa = txa = first_of(segments, "TXA", header)
        files = (e for e in segments if e.name == "OBX" and e.get(2) == "ED")
        pieces = [list(some) for _, some in groupby(files, key=lambda each: each.raw(3))]
        self._text_of = "\n".join(_lines(segments, sender)).strip()
        attached = (
            self._text_of and text_file(self._text_of),
            *(e for p in pieces for e in attachments_of(p)),
        )
        self._content = [{"attachment": each} for each in attached if each]
        self._is_void = self._event == "T11" or txa.get(19) == "CA"
        if not self._content and not self._is_void:
            raise InvalidTransaction.of("OBX", "missing")
        self._digest = id_of(stamp, self._event, *("|".join(each.fields) for each in segments))

    def documents(self, patient: bytes, known: SentReports) -> list[SentReport]:
        """Apply the MDM message to the known documents, and return those that it affects."""
        txa, is_addendum = self._txa, self._event == "T06"
        own = txa.get(12) or txa.text(12)
        keys = _keys(txa)[: 2 if self._event == "T10" else bool(own)]
        keys = keys or [f"document {id_of(str(self._content))}"]
        found = known.under(keys)
        if self._is_void and found:
            return [known.put(self._withdrawn(each)) for each in found]
        number = (self._event == "T10" and txa.get(13)) or own or str(self._content)
        name = id_of(patient, number, self._text_of if is_addendum else "")
        kind = f"{ADDENDUM} {name}" if is_addendum else txa.get(2)
        named = [each for each in found if each.test == kind]
        if not named and self._event not in ("T02", "T06"):
            named = [e for e in found if not e.test.startswith(ADDENDUM)] or found
        report, *replaced = named[::-1] or [replace(known.begin(name, keys), test=kind)]
        replaced = replaced if self._event == "T10" else []
        return [*map(known.put, (*map(self._withdrawn, replaced), self._revised(report, keys)))]

    def _withdrawn(self, report: SentReport) -> SentReport:
        if self._digest in report.digests or report.head.is_newer_than(self._stamp):
            return report
        return replace(report.having(self._digest), head=report.head.ended(WITHDRAWN, self._stamp))

    def _revised(self, report: SentReport, keys: Sequence[str]) -> SentReport:
        head, text = report.head, id_of(str(self._content))
        is_former = self._event != "T10" and (report.marks or {}).get("key", keys[0]) != keys[0]
        is_known = is_former and (text in head.former or self._txa.get(19) == "OB")
        report = replace(report, keys=tuple(dict.fromkeys((*report.keys, *keys))))
        if self._digest in report.digests or head.is_newer_than(self._stamp) or is_known:
            return report
        head = head.revised(self._members(head.members), self._stamp)
        head = replace(head, former=tuple(dict.fromkeys((*head.former, text))))
        return replace(report.having(self._digest), head=head, marks={"key": keys[0]})

    def _members(self, before: Members) -> Members:
        txa, instant = self._txa, self._sender.instant
        kind = concept(txa.repeats(2)[0])
        if kind.get("text") == "DS":
            kind["text"] = "Discharge summary"
        is_draft = txa.get(17) in UNSIGNED or txa.get(19) == "UN"
        # The import takes a preliminary version for older than a final one, so words must say it.
        falls = is_draft and bool(before) and before.get("docStatus") != "preliminary"
        said = ("Not signed yet" * falls, AVAILABILITIES.get(txa.get(19)), *remarks_of([txa]).words)
        status = "superseded" if txa.get(19) == "OB" else "current"
        return without_empty(
            resourceType="DocumentReference",
            meta=RESTRICTED if txa.get(18) in RESTRICTIONS else None,
            status=WITHDRAWN if self._is_void else status,
            docStatus=None if self._is_void or falls else "preliminary" if is_draft else "final",
            type=kind or None,
            date=instant(txa.get(4)) or instant(txa.get(6)) or before.get("date", self._stamp),
            description="; ".join(filter(None, said)),
            content=self._content or [{"attachment": {"title": "Cancelled"}}],
        )


def _lines(segments: Sequence[Segment], sender: Sender) -> Iterator[str]:
    """The lines of a document; what is no running text has its name before it."""
    for each in (each for each in segments if each.name not in _APART):
        if each.name in FIELDS and each.name not in ("OBX", "NTE"):
            yield in_words(each)
            continue
        if each.name == "OBX" and each.get(2) != "ED":
            is_text, status = each.get(2) in TEXTS, RESULT_STATUSES.get(each.get(11), "")
            time = "" if is_text else sender.time(each.get(14))
            more = [
                *map(each.words, (7, 8, 20) if is_text else (4, 7, 8, 20)),
                time,
                status * (status in ENDED),
            ]
            remark = ", ".join(filter(None, more))
            value = " ".join(
                filter(None, (value_text(each), each.words(6), remark and f"({remark})"))
            )
            name = "" if is_text else each.get(3, 2) or each.get(3)
            yield ": ".join(filter(None, (name, value)))
        yield from remarks_of([each]).words
