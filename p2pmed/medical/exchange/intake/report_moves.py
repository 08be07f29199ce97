"""Move imported reports to the right patient when a patient number is reassigned.

A move is noted with the tie, in one commit, and is done again after a crash: each report is written
for its new patient under new ids, then withdrawn from the old one, and only then forgotten there.
``fhir_moving.py`` does the same for what came by FHIR; ``unsure.py`` asks about the rest.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.errors import Denied, InvalidTransaction, NotFound
from p2pmed.functions.local import put_rows
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.exchange.hl7 import (
    WITHDRAWN,
    Members,
    ReportEntry,
    SentReport,
    SentReports,
    bundle_of,
    id_of,
    new_report,
    server_of,
)
from p2pmed.medical.exchange.intake.fhir_moving import MISFILED, FhirMover, FiledResource
from p2pmed.medical.exchange.intake.report_store import ReportStore
from p2pmed.medical.exchange.intake.store import FHIR_DOOR, MOVES, About, Header, Message, Store
from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.fhir.labels import with_category_label
from p2pmed.medical.fhir.same_person import agreement
from p2pmed.medical.fhir.subject import patient_identifiers
from p2pmed.medical.fhir.whole_reports import entry_name
from p2pmed.medical.patient.importing import (
    WayBack,
    by_number,
    identifier_of,
    json_of,
    may_be_tied,
    names_in,
    number_value_key,
    referred_names,
    tied_numbers,
)
from p2pmed.medical.patient.importing.filed_records import (
    FiledRecord,
    filed_records,
    numbered_person,
)
from p2pmed.medical.record.access.device_box import open_here, seal_here
from p2pmed.medical.record.access.refiled_categories import current_category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.retractions import retraction
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext
    from p2pmed.medical.exchange.intake.registry import OwnPatients

_OF_ITS_RECORD: Final = ("id", "meta", "subject", "patient", "identifier", "result", "encounter")


class Move(Redacted, kw_only=True):
    """A pending move of reports out of one patient's record."""

    source: bytes
    numbers: tuple[str, ...]
    """The reports that were filed under one of these numbers move."""
    kept: tuple[str, ...] = ()
    """Reports that were also filed under one of these numbers stay."""
    to: bytes = b""
    """The receiving patient; empty for the facility's own registration of their number."""
    since_ms: int = 0
    """Older reports stay, unless their details contradict the referred patient who has them."""

    def has(self, person: Mapping[str, Any]) -> bool:
        """Whether a FHIR Patient is identified by a patient number that is being reassigned.

        ``False`` if it also has a number that stays with the current patient.
        """
        own = {*map(number_value_key, patient_identifiers(person))}
        return own.isdisjoint(map(number_value_key, self.kept)) and bool(
            own & {*map(number_value_key, self.numbers)}
        )

    def takes(self, person: Mapping[str, Any], filed_ms: int, details: Mapping[str, Any]) -> bool:
        """Whether an imported report must move because its patient number was reassigned.

        ``person`` is the FHIR Patient that came with the report.
        ``details`` is the FHIR Patient of the record that holds the report.
        """
        is_due = filed_ms >= self.since_ms or agreement(person, details) != "same"
        return is_due and self.has(person)


class Mover:
    """Records moves of reports between patients, and carries them out."""

    def __init__(self, node: IntakeContext, own: OwnPatients, store: Store) -> None:
        self._node, self._own, self._reports = node, own, ReportStore(node)
        self._store, self._sources = store, store.sources()
        self.held_back = 0
        """How many reports did not follow their number, because they may be another person's."""
        self.unreadable = 0
        """How many records were only withdrawn, because they no longer open here."""
        self._fhir = FhirMover(node, own.journal)

    def people_of(self, patient: bytes, numbers: Sequence[str]) -> list[dict[str, Any]]:
        """List the FHIR Patients in a patient's imported messages with one of these numbers."""
        sent = [each.person for _, each in self._reports.every(patient)]
        notes, way_back = filed_records(self._node, patient), WayBack(self._node)
        sent += (each.person for each in notes if not way_back.is_gone(patient, each.first))
        people = map(json_of, dict.fromkeys(filter(None, sent)))
        return [each for each in people if not set(numbers).isdisjoint(patient_identifiers(each))]

    async def filed_since(self, patient: bytes, since_ms: int) -> list[tuple[str, list[Members]]]:
        """List the reports imported for a patient since ``since_ms``, as (source, resources).

        Only those that were filed by the patient's number are listed.
        """
        found = [
            (
                source,
                [each.members for each in report.entries if each.version and not each.is_ended],
            )
            for source, report in self._reports.every(patient)
            if report.filed_ms >= since_ms
        ]
        sent = (e for e in await self._fhir.standing(patient) if e.raw and e.filed_ms >= since_ms)
        found += ((FHIR_DOOR, [json_members_of(each.raw)]) for each in sent)
        return [each for each in found if each[1]]

    def plan(self, move: Move) -> None:
        """Store the plan to move reports from one patient's record to another's.

        The plan is durable with the next commit.
        """
        sealed = seal_here(self._node, msgspec.msgpack.encode(move), move.source)
        MOVES.put(self._node.desk.disk, move.source + self._node.desk.entropy.token(8), sealed)

    async def finish(self) -> int:
        """Carry out all pending moves of reports between patients; return how many moved."""
        node, moved = self._node, 0
        for key, sealed in list(MOVES.rows(node.desk.disk)):
            raw = open_here(node, sealed, key[:16])
            if raw and self._takes(move := msgspec.msgpack.decode(raw, type=Move)):
                try:
                    moved += await self._move_former(move) + await self._move(move)
                except (
                    Denied,
                    NotFound,
                    InvalidTransaction,
                ):  # it would fail again before every message
                    MOVES.put(node.desk.disk, key, None)
                    raise
            MOVES.put(node.desk.disk, key, None)
        return moved

    def _takes(self, move: Move) -> bool:
        """Whether the move's target still takes records: after a crash it may not."""
        return not move.to or bool(self._node.opener.lent_records.way_back(move.to))

    async def _move(self, move: Move) -> int:
        is_referred = self._node.opener.lent_records.way_back(move.source)
        details = (await self._own.details(move.source) or {}) if is_referred else {}
        moved, is_doubted = 0, await self._is_another_s(move)
        for source, report in self._reports.every(move.source):
            person = json_of(report.person or b"{}")
            if not move.takes(person, report.filed_ms, details):
                continue
            if (to := await self._destination(move, person, is_doubted=is_doubted)) != move.source:
                moved += await self._file(source, _for_another(report, to), to)
                await self._write(source, [_withdrawn(report)], move.source)
                self._reports.forget(move.source, source, report)
        return moved + await self._move_fhir(move, is_doubted=is_doubted)

    async def _move_fhir(self, move: Move, *, is_doubted: bool) -> int:
        """Move the records that FHIR has filed under a move's numbers."""
        if unnoted := await self._fhir.unnoted(move.source):
            self._fhir.keep_notes(move.source, (each for each in unnoted if each.filed.person))
            await self._forget_former_names(move)
            await self._hold_for_decision(move)
        if not (notes := [e for e in filed_records(self._node, move.source) if e.person]):
            return 0
        is_referred = self._node.opener.lent_records.way_back(move.source)
        known = await self._own.details(move.source) or {}

        def person_of(filed: FiledRecord) -> dict[str, Any]:
            """Return the FHIR Patient that was sent with a record, or else the registered one.

            The local registration is used if the sent Patient has no name, unless the patient
            was referred here.
            """
            sent = json_of(filed.person)
            return dict(sent if is_referred or "name" in sent else known)

        moves = list[tuple[FiledResource, bytes]]()
        for one in await self._fhir.standing(move.source):
            person = person_of(one.filed)
            if move.takes(person, one.filed_ms, known if is_referred else {}):
                moves.append((one, await self._destination(move, person, is_doubted=is_doubted)))
        moves = [(one, to) for one, to in moves if to != move.source]
        if is_referred:
            self._fhir.forget_names(move.source, (e for e in notes if move.has(person_of(e))))
        await self._fhir.move(move.source, moves)
        self.unreadable += (unreadable := sum(not one.raw for one, _ in moves))
        return len(moves) - unreadable

    async def unsure(self, move: Move) -> list[FiledResource]:
        """Read the imported records that may have to follow a reassigned patient number.

        Each may have been filed by one of the move's numbers, or by the patient's id.
        """
        since = 0 if self._node.opener.lent_records.way_back(move.source) else move.since_ms
        unnoted = await self._fhir.unnoted(move.source)
        return [each for each in unnoted if not each.filed.person and each.filed_ms >= since]

    async def settle(self, move: Move, patient: bytes) -> int:
        """Assign imported records whose patient is uncertain to the patient that a user chose.

        These are the ``unsure`` records. Returns how many have moved.
        """
        records, person = await self.unsure(move), numbered_person(move.numbers)
        if patient == move.source:
            self._fhir.keep_notes(patient, records)
            return 0
        moves = [(replace(e, filed=replace(e.filed, person=person)), patient) for e in records]
        await self._fhir.move(move.source, moves)
        return sum(bool(each.raw) for each in records)

    async def _hold_for_decision(self, move: Move) -> None:
        """Let one item wait for a patient's ``unsure`` records, if she has any."""
        if not await self.unsure(move):
            return
        message = Message(
            format="move",
            source=FHIR_DOOR,
            raw=msgspec.msgpack.encode(move),
            came_ms=self._node.desk.now_ms(),
            person=encode_json(await self._stand_in(move)),
            why=str(say("this number has moved, and these entries may have been filed by it")),
        )
        header = Header(
            came_ms=message.came_ms,
            size=len(message.raw),
            candidates=(move.source,),
            about=About(patients=(move.source,)),
            is_split=True,
            is_move=True,
        )
        name = self._store.id_of(replace(message, raw=move.source))
        self._store.hold(name, header, self._store.sealed(message))

    async def _forget_former_names(self, move: Move) -> None:
        """Stage that senders' addresses no longer lead to a referred patient who loses a number.

        Those of 0.5.0 are only known as hashes, so all names go that cannot be worked out again.
        """
        node, patient = self._node, move.source
        if not node.opener.lent_records.way_back(patient):
            return
        details = await self._own.details(patient)
        kept = [
            name(e) for e in tied_numbers(node, patient) for name in (by_number, number_value_key)
        ]
        kept += (f"not {each}" for each in move.numbers)
        kept += (*names_in(details), *referred_names(encode_json(details))) if details else ()
        kept += (name for each in filed_records(node, patient) for name in each.names)
        put_rows(node.desk.disk, [*self._own.journal.leads_only_by(kept, patient)])

    async def _stand_in(self, move: Move) -> dict[str, Any]:
        """A FHIR Patient for records that name none: the numbers, and their present patient."""
        known = await self._own.details(move.source) or {}
        if self._node.opener.lent_records.way_back(move.source):
            known = {name: known[name] for name in ("name", "birthDate", "gender") if name in known}
        return {
            "resourceType": "Patient",
            "identifier": [*map(identifier_of, move.numbers)],
            **known,
        }

    async def _fits(self, person: dict[str, Any], patient: bytes) -> bool:
        details = await self._own.details(patient) or {}
        return may_be_tied(person, details) or patient in self._own.confirmed(person)

    async def _is_another_s(self, move: Move) -> bool:
        """Whether all that was filed by name under a move's numbers contradicts its new patient."""
        people = self.people_of(move.source, move.numbers) if move.to else []
        fits = [await self._fits(each, move.to) for each in people if "name" in each]
        return bool(fits) and not any(fits)

    async def _destination(
        self, move: Move, person: dict[str, Any], *, is_doubted: bool = False
    ) -> bytes:
        """Choose a report's new patient, never one whose details contradict it.

        If it ``is_doubted``, a report without a name stays with those that have one.
        """
        if move.to and not is_doubted and await self._fits(person, move.to):
            return move.to
        self.held_back += bool(move.to)
        is_referred = self._node.opener.lent_records.way_back(move.source)
        return await self.own_patient(person) if is_referred else move.source

    async def _move_former(self, move: Move) -> int:
        """Move what 0.5.0 filed. It names no number, so only if the patient keeps none."""
        node, journal = self._node, self._own.journal
        is_referred = node.opener.lent_records.way_back(move.source)
        if is_referred and tied_numbers(node, move.source):
            return 0
        servers = {journal.server(server_of(name)): name for name in self._sources}
        every = (each for _, some in journal.records(move.source) for each in some)
        filed = {each.record: servers[each.server] for each in every if each.server in servers}
        since = 0 if node.opener.lent_records.received(move.source) else move.since_ms
        with reads_to("select"):
            items = await node.timelines.held_items(move.source, only=set(filed)) if filed else []
        person, moved = await self._stand_in(move), 0
        for item in (e for e in items if e.id in filed and e.resource and e.recorded_ms >= since):
            members = json_members_of(item.resource or b"{}")
            if item.withdrawal or item.retracted or item.superseded or entry_name(members):
                continue
            if (to := await self._destination(move, person)) == move.source:
                continue
            members = {name: each for name, each in members.items() if name not in _OF_ITS_RECORD}
            if (category := current_category(node, item.id)) in RESTRICTED_CATEGORIES and category:
                members = dict(with_category_label(members, category))
            report = new_report(id_of(item.id, to), [f"moved {item.id.hex()}"])
            report = replace(
                report, head=report.head.revised(members, ""), person=encode_json(person)
            )
            moved += await self._file(
                filed[item.id], replace(report, filed_ms=item.recorded_ms), to
            )
            await node.submit_drafts([retraction(node, item.id, move.source, reason=MISFILED)])
        return moved

    async def own_patient(self, person: dict[str, Any]) -> bytes:
        """Find or register the local patient who matches a FHIR Patient, and return her id."""
        lent = self._node.opener.lent_records
        for each in await self._own.numbered(patient_identifiers(person)):
            details = None if lent.way_back(each) else await self._own.details(each)
            if details and agreement(person, details) == "same":
                return each
        return await self._own.register(person, "")

    async def _file(self, source: str, report: SentReport, patient: bytes) -> bool:
        """Add a report to a patient's record, unless all of it was withdrawn."""
        if all(each.is_ended for each in report.entries):
            return False

        def put(known: SentReports) -> SentReport:
            return known.put(report)

        await self._write(source, [await self._reports.change(patient, source, 0, put)], patient)
        return True

    async def _write(self, source: str, reports: Sequence[SentReport], patient: bytes) -> None:
        is_own = self._sources[source].own if source in self._sources else True
        size = sum(len(each.resource) for report in reports for each in report.entries)
        if bundle := await self._node.desk.by_size(size, bundle_of, reports, patient, source):
            await self._own.importer(is_own=is_own).take(bundle, f"{source}.json", framed=False)


def _for_another(report: SentReport, patient: bytes) -> SentReport:
    """Copy a report under new ids, since the import never revives what was withdrawn."""
    names = {each.id: id_of(each.id, patient) for each in (report.head, *report.lines)}

    def renamed(entry: ReportEntry) -> ReportEntry:
        raw = entry.resource if entry.version else b""
        for old in (each for each in names if each.encode() in raw):
            raw = raw.replace(old.encode(), names[old].encode())
        return replace(entry, id=names[entry.id], resource=raw)

    lines = tuple(renamed(each) for each in report.lines if each.version)
    return replace(report, id=id_of(report.id, patient), head=renamed(report.head), lines=lines)


def _withdrawn(report: SentReport) -> SentReport:
    def ended(entry: ReportEntry) -> ReportEntry:
        return entry.ended(WITHDRAWN, "") if entry.version else entry

    return replace(report, head=ended(report.head), lines=tuple(map(ended, report.lines)))
