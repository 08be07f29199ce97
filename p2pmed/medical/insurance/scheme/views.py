"""Views of claims, decisions, undone visits and deaths, so that nothing reads all history."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.visits import FINISHED
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.insurance.scheme.rules import HEADS, PREMIUMS, SETTLEMENT_TABLE
from p2pmed.medical.record.access.opener import REFILED
from p2pmed.medical.record.records import (
    RecordAmend,
    RecordRetract,
    all_record_versions,
    record_row,
)
from p2pmed.mesh.colleagues import facility_places, is_at_facility
from p2pmed.mesh.successors import acts_as_device, with_predecessors

PAGE: Final = 500
SENT: Final = View(
    name="scheme_sent",
    tables={"scheme_sent": "family BLOB, insurer BLOB, provider TEXT, hlc INT"},
    indexes=("scheme_sent (hlc)",),
    source=HEADS,
    state=lambda desk, key, row: [("scheme_sent", row.family, row.insurer, row.provider, row.hlc)],
)
TAKEN: Final = View(
    name="scheme_premiums",
    tables={"scheme_premium": "place TEXT, day INT"},
    indexes=("scheme_premium (place, day)",),
    source=PREMIUMS,
    state=lambda desk, key, row: [("scheme_premium", row.by.place, row.body.day)],
)
DECIDED: Final = View(
    name="scheme_decided",
    tables={"scheme_decided": "claim BLOB, author BLOB, because BLOB"},
    indexes=("scheme_decided (claim)", "scheme_decided (because)"),
    source=SETTLEMENT_TABLE,
    state=lambda desk, key, row: [
        ("scheme_decided", row.body.claim, row.by.author, row.body.because)
    ],
)


def _retraction(desk: Desk, entry: Entry) -> Iterator[Row]:
    if isinstance(body := desk.body(entry), RecordRetract):
        yield "scheme_retracted", body.record


def _refiling(desk: Desk, entry: Entry) -> Iterator[Row]:
    if isinstance(body := desk.body(entry), RecordAmend) and body.reason != FINISHED:
        yield "scheme_refiled" if body.reason == REFILED else "scheme_corrected", entry.envelope.hlc


def _death(record: OpenedRecord) -> Iterator[Row]:
    if record.type == "Patient" and (died := describe_person(record.raw)["died"]):
        yield "scheme_dead", died


RETRACTED: Final = View(
    name="scheme_retracted",
    tables={"scheme_retracted": "target BLOB"},
    kinds=("record.retract",),
    transaction=_retraction,
)
REFILINGS: Final = View(
    name="scheme_refiled",
    tables={"scheme_refiled": "hlc INT", "scheme_corrected": "hlc INT"},
    indexes=("scheme_refiled (hlc)", "scheme_corrected (hlc)"),
    kinds=("record.amend",),
    transaction=_refiling,
)
DEAD: Final = View(
    name="scheme_dead", tables={"scheme_dead": "died TEXT"}, record=_death, categories=()
)


def retracted(desk: Desk, place: str) -> dict[bytes, set[bytes]]:
    """By patient, the first versions of the records that ``place`` wrote and took back."""
    state, found = desk.state(), dict[bytes, set[bytes]]()
    for (record,) in desk.views.query(RETRACTED, "SELECT DISTINCT target FROM scheme_retracted"):
        row = record_row(state, record)
        if (
            row
            and row.retracted
            and is_at_facility(state, place, row.place)
            and not row.superseded_by
        ):
            versions = all_record_versions(
                state, record
            )  # one of two that were made apart may stay
            rows = (record_row(state, each) for each in versions if each != record)
            if all(each is None or each.retracted or each.superseded_by for each in rows):
                found.setdefault(row.subject, set()).add(versions[0])
    return found


def has_refiled(desk: Desk, hlc: int) -> bool:
    """Whether anybody has closed or opened a record by hand since."""
    sql = "SELECT 1 FROM scheme_refiled WHERE hlc > ? LIMIT 1"
    return bool(desk.views.query(REFILINGS, sql, (hlc,)))


def refiled_since(desk: Desk, hlc: int) -> list[bytes]:
    """List the patients with a record whose confidentiality a user changed after a timestamp."""
    return _patients(desk, "SELECT key FROM scheme_refiled WHERE hlc > ?", hlc)


def corrected_since(desk: Desk, hlc: int) -> list[bytes]:
    """List the patients with a record that was corrected after the time ``hlc``."""
    return _patients(desk, "SELECT key FROM scheme_corrected WHERE hlc > ?", hlc)


def _patients(desk: Desk, sql: str, hlc: int) -> list[bytes]:
    rows = desk.views.query(REFILINGS, sql, (hlc,))
    entries = filter(None, (desk.find(key) for (key,) in rows))
    return list(dict.fromkeys(each.envelope.subject for each in entries))


async def dead(desk: Desk) -> list[bytes]:
    """The registrations that open here and record a death."""
    await desk.views.refresh(DEAD)
    return [each for (each,) in desk.views.query(DEAD, "SELECT DISTINCT patient FROM scheme_dead")]


def decisions(desk: Desk, place: str) -> Iterator[tuple[bytes, str, bytes, bytes, bytes]]:
    """Insurer, provider, family, claim and id of the decisions of this device or for ``place``.

    They are fetched a page at a time, so the caller may let other tasks run in between.
    """
    desk.views.query(DECIDED, "SELECT 1")  # a query brings only its own view up to date
    sql = """SELECT author, insurer, provider, family, claim, decided.key, hlc
             FROM scheme_sent AS sent CROSS JOIN scheme_decided AS decided ON claim = sent.key
             WHERE (instr(?1, insurer) OR provider IN (SELECT value FROM json_each(?2)))
             AND hlc >= ?3 AND (hlc > ?3 OR decided.key > ?4)
             ORDER BY hlc, decided.key LIMIT ?5"""
    hlc, key, places = 0, b"", _places(desk, place)
    while rows := desk.views.query(SENT, sql, (_own_keys(desk), places, hlc, key, PAGE)):
        state = desk.state()
        yield from [(*row[1:5], row[5][-32:]) for row in rows if acts_as_device(state, *row[:2])]
        key, hlc = rows[-1][5:]


def _own_keys(desk: Desk) -> bytes:
    """The keys of this device and its predecessors in one value, for SQL's ``instr``."""
    return b"".join(with_predecessors(desk.state(), desk.key))


def _places(desk: Desk, place: str) -> str:
    """A facility's place and its laptops' former ones, for SQL's ``json_each``."""
    return json.dumps(facility_places(desk.state(), place))


def newest(desk: Desk, place: str, most: int) -> list[tuple[bytes, bytes]]:
    """Family and id of the last claims to this device or from ``place``."""
    sql = """SELECT family, key FROM scheme_sent
             WHERE instr(?, insurer) OR provider IN (SELECT value FROM json_each(?))
             ORDER BY hlc DESC LIMIT ?"""
    rows = desk.views.query(SENT, sql, (_own_keys(desk), _places(desk, place), most))
    return [(family, key) for family, key in rows]


def sent_since(desk: Desk, place: str, hlc: int) -> list[bytes]:
    """List the ids of the insurance claims that a facility has submitted since a timestamp."""
    sql = "SELECT key FROM scheme_sent WHERE hlc >= ? AND provider = ?"
    places = facility_places(desk.state(), place)
    return [key for each in places for (key,) in desk.views.query(SENT, sql, (hlc, each))]


def is_carried_out(desk: Desk, order: bytes, insurer: bytes) -> bool:
    """Whether the insurer has signed a decision because of this order."""
    rows = desk.views.query(
        DECIDED, "SELECT author FROM scheme_decided WHERE because = ?", (order,)
    )
    return any(acts_as_device(desk.state(), author, insurer) for (author,) in rows)
