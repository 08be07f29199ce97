"""The views that find patients with unseen items, so that a day opens the records of only a few.

They only choose whom to look at. What the items are is decided in ``changes.py``.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from hashlib import blake2b
from typing import Final

from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.medical.care.inbox import ordered_results, unshown
from p2pmed.medical.care.inbox.changes import NEVER, is_news
from p2pmed.medical.care.inbox.gravity import gravity_of
from p2pmed.medical.care.inbox.resources import (
    is_on_paper,
    is_own_item,
    may_be_own_item,
    paper_source,
    seen_record,
)
from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.fhir.observations import observations_in


def _rows(record: OpenedRecord) -> Iterator[Row]:
    is_own, written = record.ours or record.taken_over, record.written_ms
    if is_own and record.type in ("Patient", "Encounter"):
        yield "inbox_care", written
    yield from unshown.view_rows(record)
    yield from ordered_results.view_rows(record)
    if record.type == "Patient":
        if record.earlier or record.corrected_ms > written:
            yield "inbox_corrected", record.corrected_ms
        return
    if "/" in record.type or (is_own and not _is_read_though_own(record)):
        return
    members = json_members_of(record.raw)
    if seen := seen_record(members):
        if is_own:
            yield "inbox_seen", seen
    elif not is_own or is_own_item(members):
        always = is_own or is_news(members, written, since_ms=NEVER)
        yield (
            "inbox_record",
            record.id.hex(),
            record.author,
            written,
            gravity_of(members).rank,
            always,
        )
        # A view knows neither the county's limits nor its names of tests: the service judges these.
        for each in observations_in(members):
            if value := {name: each[name] for name in each if name.startswith("value")}:
                yield (
                    "inbox_value",
                    record.id.hex(),
                    encode_json({"code": each.get("code"), **value}),
                )
        if is_own and is_on_paper(members):
            yield "inbox_paper", paper_source(members)[1], written


def _is_read_though_own(record: OpenedRecord) -> bool:
    return record.type == "Task" or may_be_own_item(record.type, record.raw)


def _unseen(rows: Mapping[str, Sequence[Row]]) -> Iterator[Row]:
    since = min((written for (written,) in rows["inbox_care"]), default=NEVER)
    seen = {name for (name,) in rows["inbox_seen"]}
    new = [
        (rank, written, name)
        for name, _, written, rank, always in rows["inbox_record"]
        if name not in seen and (always or written >= since)
    ]
    own = unshown.unshown(rows["inbox_result"], rows["inbox_visit"], seen)
    new += ((each.rank, each.written_ms, each.name) for each in own if each.name not in seen)
    answers = ordered_results.answers(rows["inbox_test"], seen)
    yield from (("inbox_answer", e.name, e.written_ms) for e in answers if e.name not in seen)
    if new:
        version = blake2b("".join(name for *_, name in new).encode(), digest_size=8).digest()
        yield "inbox_unseen", *min(new)[:2], version


INBOX: Final = View(
    name="inbox",
    version=5,
    tables={
        "inbox_record": "name TEXT, author BLOB, written_ms INT, rank INT, always INT",
        "inbox_value": "name TEXT, observation BLOB",
        "inbox_paper": "referral TEXT, written_ms INT",
        "inbox_seen": "name TEXT",
        "inbox_care": "written_ms INT",
        "inbox_corrected": "corrected_ms INT",
        "inbox_unseen": "rank INT, written_ms INT, version BLOB",
        **unshown.TABLES,
        **ordered_results.TABLES,
    },
    indexes=("inbox_answer (written_ms)",),
    record=_rows,
    summary=_unseen,
    ours_only=True,
)
"""``inbox_care`` has when a patient was registered or seen here; the first of them counts."""
NOTICES: Final = View(
    name="inbox notices",
    tables={"inbox_notice": "patient BLOB, author BLOB"},
    kinds=("record.retract", "consult.reply", "consult.withdraw"),
    transaction=lambda desk, entry: [("inbox_notice", entry.envelope.subject, entry.author)],
    kept_only=True,
)
"""Transactions that may be an item, and that no view of records is given."""
CHANGES: Final = View(
    name="inbox changes",
    tables={"inbox_change": "subject BLOB"},
    indexes=("inbox_change (subject)",),
    kinds=("record.amend", "record.note", "record.retract", "record.shred"),
    transaction=lambda desk, entry: [("inbox_change", entry.envelope.subject)],
    kept_only=True,
)
"""Transactions that may change what went along with a referral."""
