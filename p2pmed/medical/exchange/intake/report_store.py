"""Stores each HL7 v2 source's reports per patient, encrypted, to match later messages to them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, TypeVar

import msgspec

from p2pmed.medical.exchange.hl7 import (
    ReportEntry,
    ReportRow,
    SentReport,
    SentReports,
    new_report,
)
from p2pmed.medical.exchange.intake.store import EARLIER, REPORTS
from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.patient.importing import ImportJournal, journal_key
from p2pmed.medical.record.access.device_box import open_here, seal_here
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

T = TypeVar("T")


class ReportStore:
    """Reads and updates this device's encrypted copies of the reports that HL7 v2 sources sent.

    Changes are staged, and become durable with the next records that are written.
    """

    def __init__(self, node: Records) -> None:
        self._node = node
        self._journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))

    async def change(
        self,
        patient: bytes,
        source: str,
        size: int,
        apply: Callable[[SentReports], T],
        person: bytes = b"",
    ) -> T:
        """Update the stored reports that one source sent about a patient, by calling ``apply``.

        The changed reports are staged for the next commit.
        They then name the FHIR Patient ``person``. For a message of some ``size``, ``apply``
        runs in a thread, which may not read the disk.
        """
        rows: dict[str, ReportRow] = {}
        missing: set[str] = set()

        def read(key: str) -> ReportRow:
            if key not in rows:
                missing.add(key)
            return rows.get(key) or ReportRow()

        while True:  # most rows are empty, as it assumed; it runs again with those that are not
            found = await self._node.desk.by_size(size, apply, known := SentReports(read))
            loaded = {key: self._row(patient, source, key) for key in sorted(missing)}
            rows |= loaded
            missing.clear()
            if all(each == ReportRow() for each in loaded.values()):
                break
        reported = {"person": person, "filed_ms": self._node.desk.now_ms()} if person else {}
        for key, row in known.changed.items():
            reports = (e if e in rows[key].reports else replace(e, **reported) for e in row.reports)
            self._put(patient, source, key, replace(row, reports=tuple(reports)))
        return found

    def every(self, patient: bytes) -> list[tuple[str, SentReport]]:
        """List a patient's stored HL7 reports, each with its sending system, the oldest first."""
        node = self._node
        opened = (open_here(node, raw, patient) for _, raw in REPORTS.rows(node.desk.disk, patient))
        rows = (msgspec.msgpack.decode(e, type=tuple[str, str, ReportRow]) for e in opened if e)
        found = [(source, each) for source, _, row in rows for each in row.reports]
        return sorted(found, key=lambda each: each[1].filed_ms)

    def forget(self, patient: bytes, source: str, report: SentReport) -> None:
        """Delete a report from a patient's stored reports after it moved to another patient."""
        row = self._row(patient, source, key := report.keys[0])
        left = tuple(each for each in row.reports if each.id != report.id)
        self._put(patient, source, key, replace(row, reports=left, gone=(*row.gone, report.id)))

    def _key(self, patient: bytes, source: str, key: str) -> bytes:
        return patient + self._journal.sent_row(patient, source.encode(), key.encode())[-16:]

    def _row(self, patient: bytes, source: str, key: str) -> ReportRow:
        node, name = self._node, self._key(patient, source, key)
        if raw := (sealed := REPORTS.get(node.desk.disk, name)) and open_here(
            node, sealed, patient
        ):
            return msgspec.msgpack.decode(raw, type=tuple[str, str, ReportRow])[2]
        if raw := (sealed := EARLIER.get(node.desk.disk, name)) and open_here(
            node, sealed, patient
        ):
            return _converted(key, msgspec.json.decode(raw))
        return ReportRow()

    def _put(self, patient: bytes, source: str, key: str, row: ReportRow) -> None:
        node, name = self._node, self._key(patient, source, key)
        raw = msgspec.msgpack.encode((source, key, row))
        REPORTS.put(node.desk.disk, name, seal_here(node, raw, patient))


def _converted(key: str, stored: Any) -> ReportRow:
    """A row of 0.5.0: a stay, or samples with the ids and codes of their results."""
    if isinstance(stored, dict):
        report, stamp = new_report(stored.pop("id"), [key]), _stamp(stored)
        stored.pop("meta", None)
        return ReportRow(
            reports=(
                replace(
                    report, head=replace(report.head, resource=encode_json(stored), stamp=stamp)
                ),
            )
        )
    reports = (
        replace(
            new_report(each["names"][0], [key]),
            test=each["test"],
            samples=tuple(each["names"]),
            day=each["day"],
            lines=tuple(_line(one, is_open=each["is_open"]) for one in each["results"].values()),
        )
        for each in stored
    )
    return ReportRow(reports=tuple(reports))


def _line(result: dict[str, Any], *, is_open: bool) -> ReportEntry:
    name, stamp, code = result.pop("id"), _stamp(result), result["code"]
    labels = result.pop("meta", {}).get("security")
    result |= {"status": "preliminary" if is_open else "final"}
    result |= {"meta": {"security": labels}} if labels else {}
    codes = (*(each["code"] for each in code.get("coding", ())), code.get("text", ""), "")
    return ReportEntry(
        id=name,
        resource=encode_json(result),
        stamp=stamp,
        codes=tuple(dict.fromkeys(codes)),
        sub_id=None,
    )


def _stamp(members: Mapping[str, Any]) -> str:
    return str(members.get("meta", {}).get("lastUpdated", ""))
