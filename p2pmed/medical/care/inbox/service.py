"""``node.inbox``: what other facilities wrote about this facility's patients, and what is unseen.

Implements ``spec/care.md``, section 3a.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Iterable, Mapping, Sequence, Set
from functools import cache
from itertools import islice
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.functions.argument_types import Patient
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import CARE
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.roles import Role
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.inbox import formatters, ordered_results, unshown
from p2pmed.medical.care.inbox.answers import (
    Change,
    Headline,
    InboxItem,
    InboxUrgency,
    PatientInbox,
)
from p2pmed.medical.care.inbox.changes import NEVER, Found
from p2pmed.medical.care.inbox.gravity import is_grave
from p2pmed.medical.care.inbox.item_reader import Received
from p2pmed.medical.care.inbox.referral_changes import SentChanges, changing_entries
from p2pmed.medical.care.inbox.views import CHANGES, INBOX, NOTICES
from p2pmed.medical.fhir.common_elements import resource_codes
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.observations import OBSERVATION
from p2pmed.medical.offices import has_recovered
from p2pmed.medical.record.access.addenda import valid_versions
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.closed_places import closed_places, is_at, is_taken_over
from p2pmed.medical.record.access.ended_access import last_access_decline
from p2pmed.medical.record.access.first_start import first_start_ms
from p2pmed.medical.record.access.late_answers import is_late_answer, late_answers
from p2pmed.medical.record.access.returned_records import RESULT_RETURN_TYPE
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.records import all_record_versions, first_record_version
from p2pmed.medical.record.referrals import REFERRAL_TABLE, ResultReturn, results_of
from p2pmed.mesh.membership import member
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.inbox.context import InboxContext

SHOWN: Final = 50
SHOWN_MAX: Final = 1_000
HEADLINES_MAX: Final = 6
"""Lines of one patient on the day's list."""
_OBSERVATION: Final = {"resourceType": OBSERVATION}
_LINKED: Final = "SELECT DISTINCT person FROM registration WHERE person != patient"


class Unseen(Redacted, kw_only=True):
    """A patient with items that nobody has seen."""

    patient: bytes
    headlines: tuple[Headline, ...]
    """The gravest of them."""
    records: tuple[bytes, ...]
    """The records whose words the headlines have."""
    items: tuple[bytes, ...]
    """The ids of all of them."""
    written_ms: int
    """When the gravest was written."""
    reports_death: bool = False
    """Whether one of them reports a death that the register lacks."""


class Inbox:
    """``node.inbox``: what other facilities wrote, changed or withdrew about our patients."""

    def __init__(self, node: InboxContext) -> None:
        self._node = node
        self._unseen: dict[bytes, tuple[object, Unseen | None]] = {}
        """By patient: what the row was derived from, and the row."""
        self._warned: dict[bytes, int] = {}
        """By patient: how many entries she had when her warning was worded; 0 without one."""
        self._names: dict[bytes, tuple[object, tuple[bytes, ...]]] = {}
        """By patient: how far the other devices' logs went, and ``_received`` then."""
        self._judged: dict[bytes, tuple[object, bool]] = {}
        """Cache of ``_may_be_grave``: its inputs and its result, by patient."""
        node.erasure.at_erasure.append(self.forget)
        node.sessions._at_lock.append(self.forget)

    def forget(self) -> None:
        """Drop what was decrypted: the session is over, or something was erased."""
        self._unseen.clear()
        self._warned.clear()
        self._names.clear()
        self._judged.clear()

    # --- one patient --------------------------------------------------------------------------

    @act(CARE, name="inbox", example="3f2a", reads=True, words=formatters.inbox, reads_to="show")
    async def of(
        self,
        patient: Patient,
        *,
        seen: Annotated[bool, Says(help="also show items that were already seen")] = False,
        limit: Annotated[
            int, Says(help="the maximum number of results to list", limit=SHOWN_MAX)
        ] = SHOWN,
    ) -> PatientInbox:
        """Read what other facilities wrote, changed or withdrew about a patient.

        Unseen items come first, and of these the gravest. Reading does not mark them as seen.
        """
        received, found = await self._open(patient, Purpose.TREATMENT)
        found = sorted((each for each in found if seen or not each.seen), key=lambda e: e.seen)
        items = [await received.in_full(each) async for each in self._paced(found[:limit])]
        return PatientInbox(patient=patient, items=tuple(items), of=len(found))

    async def to_mark(self, items: Sequence[bytes], patient: bytes) -> list[bytes]:
        """The transactions that are seen with a patient's ``items``: these, and their earlier
        versions. An item that came or changed since it was shown is never among them.
        """
        with self._node.sessions.unattended():  # nothing of it is shown
            _, found = await self._open(patient, Purpose.UPKEEP)
        seen, named = self._seen(patient), set(items)
        covered = (name for each in found if each.id in named for name in each.covers)
        return list(dict.fromkeys((*items, *(e for e in covered if e.hex() not in seen))))

    async def unrecorded_death(self, items: Sequence[bytes], patient: bytes) -> str:
        """The day, or ``yes``, if one of ``items`` reports a death that the register lacks."""
        node = self._node
        with node.sessions.unattended():  # nothing of it is shown
            received = await Received.open(node, patient, lambda e: e.id in items, Purpose.UPKEEP)
            return await received.unrecorded_death(items)

    def patient_of(self, item: Entry) -> bytes:
        """Whose item it is; empty if it names nobody, as a prescription does, and is on no list."""
        if self._node.patients.is_known(item.envelope.subject):
            return item.envelope.subject
        rows = (row for _, row in self._unseen.values() if row)
        return next((row.patient for row in rows if item.id in row.items), b"")

    async def _open(self, patient: bytes, purpose: Purpose) -> tuple[Received, list[Found]]:
        node = self._node
        await node.views.refresh(INBOX, patients=linked_pseudonyms(node.state(), patient))
        closed = closed_places(node.state())
        left_by = closed if is_taken_over(node.state(), node.opener, patient, closed) else ()
        is_own = cache(lambda key: self._is_own(key) or is_at(node.state(), key, left_by))
        listed = {bytes.fromhex(name) for (name,) in self._rows(patient, "name", "inbox_record")}
        listed |= (own_news := self._unshown(patient))
        listed |= {first_record_version(node.state(), name) for name in listed}
        sent = [SentChanges(node, *each) for each in node.opener.lent_records.of_person(patient)]
        listed.update(name for each in sent for name in each.versions)
        received = await Received.open(
            node, patient, lambda entry: entry.id in listed or not is_own(entry.author), purpose
        )
        seen, since = self._seen(patient), self._since_ms(patient)
        return received, received.found(
            is_own=is_own, seen=seen, since_ms=since, own_news=own_news, referrals=sent
        )

    def _unshown(self, patient: bytes) -> set[bytes]:
        """This clinic's results about a person that their visit's form did not show, or that
        answer a colleague's order.
        """
        results = self._rows(patient, ", ".join(unshown.OwnResult._fields), "inbox_result")
        visits = self._rows(patient, ", ".join(unshown.OwnVisit._fields), "inbox_visit")
        tests = self._rows(patient, ", ".join(ordered_results.OwnTest._fields), "inbox_test")
        seen, since = self._seen(patient), first_start_ms(self._node)
        names = [each.name for each in unshown.unshown(results, visits, seen)]
        names += (
            each.name for each in ordered_results.answers(tests, seen) if each.written_ms >= since
        )
        return {*map(bytes.fromhex, names)}

    def _since_ms(self, patient: bytes) -> int:
        """When this facility first registered, saw or referred a person."""
        node, state = self._node, self._node.state()
        sent = (
            node.find(name)
            for each in linked_pseudonyms(state, patient)
            for name, row in REFERRAL_TABLE.scan(state, each)
            if self._is_own(row.author)
        )
        late = (
            entry
            for each in linked_pseudonyms(state, patient)
            for entry in late_answers(node, each)
        )
        moments = [entry.envelope.hlc >> 16 for entry in (*sent, *late) if entry]
        moments += (each for (each,) in self._rows(patient, "written_ms", "inbox_care"))
        return min(moments, default=NEVER)

    def _seen(self, patient: bytes) -> set[str]:
        noted = (each.hex() for each in self._node.opener.lent_records.seen(patient))
        return {*noted, *(name for (name,) in self._rows(patient, "name", "inbox_seen"))}

    def _rows(self, patient: bytes, columns: str, table: str) -> list[tuple[Any, ...]]:
        """Rows of the view, under all registrations of a person."""
        node = self._node
        sql = f"SELECT {columns} FROM {table} WHERE patient = ?"  # noqa: S608 - our own names
        names = linked_pseudonyms(node.state(), patient)
        return [row for each in names for row in node.views.query(INBOX, sql, (each,))]

    def _is_own(self, author: bytes) -> bool:
        desk = self._node.desk
        return clinic_of(desk).shares_place(author) or has_recovered(desk, author)

    def _paced(self, found: Sequence[Found]) -> AsyncIterator[Found]:
        return self._node.desk.paced(found, 8)

    # --- a referral's changes and answer ------------------------------------------------------

    async def changes(self, patient: bytes, referral: bytes) -> list[InboxItem]:
        """List what has changed among the entries that went along with a referral, seen or not."""
        node = self._node
        if not (sent := SentChanges(node, patient, referral)):
            return []
        await node.views.refresh(INBOX, patients=linked_pseudonyms(node.state(), patient))
        received = await Received.open(
            node, patient, lambda entry: entry.id in sent.versions, Purpose.TREATMENT
        )
        seen = self._seen(patient)
        found = received.found(is_own=lambda _: True, seen=seen, since_ms=NEVER, referrals=[sent])
        return [await received.in_full(each) async for each in self._paced(found)]

    async def answer(
        self, patient: bytes, referral: bytes, orders: Collection[str] = ()
    ) -> list[tuple[InboxItem, list[bytes]]]:
        """List the inbox items that reply to a referral, with their records' FHIR JSON.

        Items that were already seen are included.
        Critical ones come first, then the results of the ``orders`` (LOINC), then the gravest.
        There is no JSON of a record that was withdrawn or is closed.
        """
        node = self._node
        await node.views.refresh(INBOX, patients=linked_pseudonyms(node.state(), patient))
        is_answer, papers = self._answering(patient, referral), self._papers(patient, referral)

        def wanted(entry: Entry) -> bool:
            body = node.body(entry) if entry.kind == RESULT_RETURN_TYPE else None
            if isinstance(body, ResultReturn):
                return body.referral == referral
            first = node.find(first_record_version(node.state(), entry.id)) or entry
            return entry.id in papers or is_answer(entry.author, first.envelope.hlc >> 16)

        received = await Received.open(node, patient, wanted, Purpose.TREATMENT)
        found = received.found(is_own=lambda _: False, seen=self._seen(patient), since_ms=0)

        def order(each: Found) -> tuple[bool, bool]:
            codes = (
                e for name in each.records for e in resource_codes(received.members.get(name, {}))
            )
            return each.gravity is not InboxUrgency.CRITICAL, set(orders).isdisjoint(codes)

        def resources(found: Found) -> list[bytes]:
            current = (e for e in (*found.parts, found) if e.change is not Change.WITHDRAWN)
            return [raw for each in current if (raw := received.items[each.id].resource)]

        return [
            (await received.in_full(each), resources(each))
            async for each in self._paced(sorted(found, key=order))
        ]

    def answers_in_record(self, patient: bytes, referral: bytes) -> int:
        """Count the answers to a referral that stand in the patient's own record: those in shared
        categories, and those on paper. Refresh ``INBOX`` first.
        """
        is_answer = self._answering(patient, referral)
        results = results_of(self._node.state(), patient)  # these name their referral themselves
        rows = self._rows(patient, "record, author, written_ms", "inbox_record")
        count = sum(is_answer(*written) for record, *written in rows if record not in results)
        return count + len(self._papers(patient, referral))

    def own_answers(self, patient: bytes, referral: bytes) -> int:
        """As ``answers_in_record`` at the receiver, whose own records the view leaves out."""
        node, is_answer = self._node, self._answering(patient, referral)
        marks = {record for (record,) in self._rows(patient, "record", "inbox_seen")}
        with skipping_unreachable():
            added = [e for e in node.desk.about(patient) if e.kind == "record.add"]
        own = (e.id for e in added if is_answer(e.author, e.envelope.hlc >> 16))
        versions = (all_record_versions(node.state(), each) for each in own if each not in marks)
        return sum(bool(valid_versions(node, each)) for each in versions)

    def has_paper_answer(self, patient: bytes, since_ms: int) -> bool:
        """Whether an answer on paper was entered from ``since_ms`` on. Refresh ``INBOX`` first."""
        return any(each >= since_ms for (each,) in self._rows(patient, "written_ms", "inbox_paper"))

    def _papers(self, patient: bytes, referral: bytes) -> set[bytes]:
        rows = self._rows(patient, "record, referral", "inbox_paper")
        return {record for record, named in rows if named == referral.hex()}

    def _answering(self, patient: bytes, referral: bytes) -> Callable[[bytes, int], bool]:
        """A test of whether a record, by its author and time, answers a referral: the receiver
        wrote it after that referral, and before the sender's next one to the same facility.
        """
        node, state = self._node, self._node.state()
        rows = dict(REFERRAL_TABLE.scan(state, patient))
        sent = {name: e.envelope.hlc >> 16 for name in rows if (e := node.find(name))}
        row, start = rows[referral], sent.get(referral, NEVER)
        same = (at for e, at in sent.items() if (rows[e].place, rows[e].to) == (row.place, row.to))
        end = min((at for at in same if at > start), default=NEVER)

        def is_answer(author: bytes, written_ms: int) -> bool:
            who = member(state, author) if start <= written_ms < end else None
            if who is None or who.place == row.place or not place_covers(row.to, who.place):
                return False
            return who.place == row.to or Role.HOSPITAL in who.roles  # not a village of the county

        return is_answer

    # --- all patients -------------------------------------------------------------------------

    async def seen(self) -> frozenset[str]:
        """The ids, in hex, of all that was seen at this facility. Refresh ``INBOX`` first."""

        async def listed() -> frozenset[str]:
            rows = self._node.views.query(INBOX, "SELECT name FROM inbox_seen")
            return frozenset(name for (name,) in rows)

        return await self._node.timelines.kept.across("seen items", None, listed)

    async def unseen(
        self, referred: Iterable[bytes], limit: int, came: Iterable[bytes] = ()
    ) -> tuple[list[Unseen], int]:
        """The first patients with unseen items, the gravest first, and how many there are.

        ``referred`` are patients whose whole timeline is watched, since the answer to a referral
        can be in it under any key; those who ``came`` are watched for changes to what was sent.
        Refresh ``INBOX`` first. The caller audits what it shows.
        """
        node = self._node
        await node.views.refresh(NOTICES, CHANGES)
        seen = await self.seen()
        sources = await self._unranked(referred, seen)
        await self._across_links(sources, seen)
        self._add_answers(sources)
        changed = await self._changed(came)
        sql = "SELECT patient, version FROM inbox_unseen ORDER BY rank, written_ms"
        ranked: dict[bytes, bytes] = dict(node.views.query(INBOX, sql))
        guests = changed.keys() - ranked.keys() - sources.keys()
        sources |= {each: [*sources.get(each, ()), *names] for each, names in changed.items()}
        rows, people, left = list[Unseen](), set[bytes](), limit
        limits = node.medicines.tables.rules, node.codes.catalogue()
        may_be_grave = await self._may_be_grave(ranked, seen) if len(ranked) > limit else set()
        due = may_be_grave.union(sources)
        with node.reader.once():
            await self._audit_together(islice(ranked, limit))
            for patient in {**ranked, **sources}:
                names = linked_pseudonyms(node.state(), patient)
                if names[0] in people:
                    continue
                people.add(names[0])
                if left <= 0 and due.isdisjoint(names):
                    continue  # the view knows that the others are no graver
                stamp = [(ranked.get(each), sources.get(each)) for each in names], limits
                if row := await self._row(patient, stamp, is_guest=patient in guests):
                    rows.append(row)
                    left -= 1
                else:
                    people.remove(names[0])
        self._unseen = {e: row for e, row in self._unseen.items() if e in ranked or e in sources}
        rows.sort(key=lambda row: (row.headlines[0].gravity.rank, row.written_ms))
        return rows[:limit], len(people)

    async def _audit_together(self, patients: Iterable[bytes]) -> None:
        """Audit the records of the rows that are new, as after an unlock, in one entry.

        An entry for each row would cost a block each. Call it within ``reader.once``.
        """
        node, held = self._node, self._unseen.keys()
        new = [each for each in patients if each not in held]
        new = [each for each in new if held.isdisjoint(linked_pseudonyms(node.state(), each))]
        if len(new) < 2:
            return
        rows = (row for each in new for row in self._rows(each, "name", "inbox_record"))
        entries = [
            e async for (name,) in node.desk.paced(rows) if (e := node.find(bytes.fromhex(name)))
        ]
        with node.sessions.unattended(), node.opener.lasting():
            async with node.reader.reading(entries, purpose=Purpose.UPKEEP):
                pass

    async def with_changes(self, patients: Iterable[bytes]) -> set[bytes]:
        """These patients' referrals to this place of which an entry changed after it was sent."""
        node = self._node
        if not node.sessions.unlocked:
            return set()
        await node.views.refresh(CHANGES)
        return {
            referral
            for patient in await self._changed(patients)
            for referral in node.opener.lent_records.received(patient)
            if SentChanges(node, patient, referral)
        }

    async def _changed(self, came: Iterable[bytes]) -> dict[bytes, list[bytes]]:
        """By patient whose referral here has changed since, what her items depend on."""
        some = self._node.desk.paced(dict.fromkeys(came), 8)
        return {each: names async for each in some if (names := changing_entries(self._node, each))}

    async def _may_be_grave(self, versions: Mapping[bytes, bytes], seen: Set[str]) -> set[bytes]:
        """The patients with an unseen result that reaches a grave limit at some age."""
        node, judged = self._node, {}
        rules, catalogue = node.medicines.tables, node.codes.catalogue()
        async for patient, version in node.desk.paced(versions.items(), 8):
            stamp = version, rules.rules, catalogue
            if (held := self._judged.get(patient)) is None or held[0] != stamp:
                rows = self._rows(patient, "name, observation", "inbox_value")
                values = (json_members_of(e) | _OBSERVATION for at, e in rows if at not in seen)
                held = stamp, any(is_grave(each, rules, catalogue, "") for each in values)
            judged[patient] = held
        self._judged = judged
        return {patient for patient, (_, is_so) in judged.items() if is_so}

    async def _unranked(
        self, referred: Iterable[bytes], seen: Set[str]
    ) -> dict[bytes, list[bytes]]:
        """By patient, the unseen transactions that the view of records is not given."""
        node, is_own = self._node, cache(self._is_own)
        ours = "SELECT 1 FROM registration WHERE patient = ? AND ours"
        is_ours = cache(lambda patient: bool(node.views.query(INBOX, ours, (patient,))))
        found: dict[bytes, list[bytes]] = {}
        notices = node.views.query(NOTICES, "SELECT key, patient, author FROM inbox_notice")
        async for name, patient, author in node.desk.paced(notices):
            if (
                name.hex() not in seen
                and not is_own(author)
                and self._is_for_us(patient, name, is_ours)
            ):
                found.setdefault(patient, []).append(name)
        logs = [each for each in node.desk.logs.readable_ends() if each[0] != node.desk.own_log]
        corrected: dict[bytes, int] = dict(
            node.views.query(INBOX, "SELECT patient, corrected_ms FROM inbox_corrected")
        )
        linked = (  # the view is not given the records of another facility's registration
            next(filter(is_ours, names))
            for (person,) in node.views.query(INBOX, _LINKED)
            for names in (linked_pseudonyms(node.state(), person),)
            if any(map(is_ours, names)) and not all(map(is_ours, names))
        )
        watched: dict[bytes, object] = {**corrected, **dict.fromkeys((*referred, *linked), logs)}
        async for patient, stamp in node.desk.paced(watched.items(), 4):
            if patient not in self._names or self._names[patient][0] != stamp:
                self._names[patient] = stamp, self._received(patient, whole=stamp is logs)
            if new := [each for each in self._names[patient][1] if each.hex() not in seen]:
                found.setdefault(patient, []).extend(new)
        return found

    def _is_for_us(self, patient: bytes, name: bytes, is_ours: Callable[[bytes], bool]) -> bool:
        """Whether a notice is about this clinic's patient, or is a late answer to it."""
        if is_ours(patient):
            return True
        entry = self._node.find(name) if last_access_decline(self._node.desk, patient) else None
        return entry is not None and is_late_answer(self._node, entry)

    def _since_no(self, patient: bytes) -> object:
        """What her row depends on after a no, and no view tells: new grants, and what was seen."""
        opener = self._node.opener
        if last_access_decline(self._node.desk, patient) is None:
            return None
        return [each.id for each in opener.grants(patient)], [*opener.lent_records.seen(patient)]

    async def _across_links(self, found: dict[bytes, list[bytes]], seen: Set[str]) -> None:
        """Add own results whose visit may be under another registration: the view has only one."""
        node = self._node
        async for (person,) in node.desk.paced(node.views.query(INBOX, _LINKED), 8):
            if new := sorted(each for each in self._unshown(person) if each.hex() not in seen):
                found.setdefault(person, []).extend(new)

    def _add_answers(self, found: dict[bytes, list[bytes]]) -> None:
        """Add own results that answer a colleague's order: the view cannot tell which are new."""
        sql = "SELECT patient, name FROM inbox_answer WHERE written_ms >= ?"
        for patient, name in self._node.views.query(INBOX, sql, (first_start_ms(self._node),)):
            found.setdefault(patient, []).append(bytes.fromhex(name))

    def _received(self, patient: bytes, *, whole: bool) -> tuple[bytes, ...]:
        """Other facilities' entries: in the ``whole`` timeline, or among the personal details."""
        node = self._node
        if whole:
            entries = [*filter(None, map(node.find, node.timelines.names(patient)))]
        else:
            entries = [entry for _, entry in node.people.versions(patient)[1:]]
        return tuple(each.id for each in entries if not self._is_own(each.author))

    async def _row(self, patient: bytes, sources: object, *, is_guest: bool) -> Unseen | None:
        """Of a guest, who was only referred here, what came with the letter is no news."""
        node = self._node
        stamp = sources, node.views.deletions(), self._since_no(patient)
        self._drop_outdated_warning(patient)
        if (held := self._unseen.get(patient)) and held[0] == stamp:
            return held[1]
        # What only a card opens stays off the list.
        with node.sessions.unattended(), node.opener.lasting():
            received, found = await self._open(patient, Purpose.UPKEEP)
            new, row = [e for e in found if not e.seen and (e.was_sent or not is_guest)], None
            first = new[:HEADLINES_MAX]
            if new:
                row = Unseen(
                    patient=patient,
                    headlines=tuple([await _headline(received, each) for each in first]),
                    records=tuple(name for e in first for name in e.records),
                    items=tuple(each.id for each in new),
                    written_ms=new[0].written_ms,
                    reports_death=bool(await received.unrecorded_death(e.record for e in new)),
                )
        self._unseen[patient] = stamp, row
        self._warned[patient] = received.entry_count * received.follows_medicines(first)
        return row

    def _drop_outdated_warning(self, patient: bytes) -> None:
        """Any later entry, also an own one, may have ended the medicine of a listed warning."""
        if (entries := self._warned.get(patient)) and entries != self._entry_count(patient):
            self._unseen.pop(patient, None)

    def _entry_count(self, patient: bytes) -> int:
        with self._node.opener.lasting():  # as ``_row`` has counted them
            return len(self._node.timelines.names(patient))


async def _headline(received: Received, found: Found) -> Headline:
    line = await (received.notice_headline(found) if found.fate else received.headline(found))
    return replace(line, was_sent=found.was_sent, is_after_no=received.is_after_no)
