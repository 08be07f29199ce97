"""Who a patient is now, for everything that names one: ``node.people``.

Rule of this file: lists, search, duplicates and summaries ask here, and nowhere else. What is known
is the registration with every correction in it (``medical/record/person.py``), in causal order,
as far as this device may open it. A correction counts only under a key of the registration's
category: who was let read a bill cannot rename the patient. Implements ``spec/records.md``, clauses
19.2 to 19.4.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.threads import LONG_BYTES, in_thread_if_large
from p2pmed.errors import Conflict, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.resources import without_files
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.delegation import DELEGATIONS
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.patients import PATIENT_KEYS, patient_row
from p2pmed.medical.record.person import Version, put_together, versions_of
from p2pmed.medical.record.records import first_record_version, later_record_versions
from p2pmed.medical.record.reported_deaths import ReportedDeaths, with_death
from p2pmed.world import many_reads

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.record.names.anonymiser import Names

Life = Sequence[tuple[Version, Entry]]
"""The registration of a patient and its corrections that are here and can be opened, causes first.

Looked up once, told of, then read: what comes in between was not told of, and waits.
"""

Opened = Sequence[tuple[Version, bytes | None]]

NAMED_MAX: Final = 32
"""Corrections that a token or an encoding names as what it was made from: the newest."""


class People:
    """``node.people``: reads patients' demographic details, with all corrections applied."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self.reported_deaths = ReportedDeaths(node)
        """Internal: the deaths that hospitals have recorded under referrals."""

    # --- what there is ------------------------------------------------------------------------

    def versions(self, patient: bytes) -> Life:
        """A patient's registration and its corrections."""
        state = self._node.state()
        row = patient_row(state, patient)
        versions = versions_of(state, row.entry) if row else []
        found = [(each, entry) for each in versions if (entry := self._node.find(each.id))]
        if len(found) < 2:
            return found
        category, lent = self.category(patient), self._node.opener.lent_records
        found = [
            (each, entry)
            for each, entry in found
            if not each.supersedes
            or lookups.category_of(self._node, entry) is category
            or lent.key(entry)  # whoever sent it along had looked
        ]
        return sorted(found, key=lambda pair: (pair[1].envelope.hlc, pair[0].id))

    def indexable(self, patient: bytes) -> Life:
        """The ``versions`` that a shared index may tell of: none that needs a passphrase."""
        history = self.versions(patient)
        corrections = [entry for each, entry in history if each.supersedes]
        locked = corrections and lookups.behind_passphrase(self._node, patient, corrections)
        return [(each, entry) for each, entry in history if entry not in locked]

    def has_closed_correction(self, patient: bytes) -> bool:
        """Whether the details that open here were corrected behind the patient's passphrase."""
        node, state = self._node, self._node.state()
        row = patient_row(state, patient)
        every = versions_of(state, row.entry)[1:] if row else []
        entries = [entry for each in every if not each.retracted and (entry := node.find(each.id))]
        locked = lookups.behind_passphrase(node, patient, entries) if entries else []
        if not locked:
            return False
        shown = {each.id for each, _ in self.versions(patient) if not each.retracted}
        return any(shown.isdisjoint(later_record_versions(state, each.id)) for each in locked)

    def category(self, patient: bytes) -> Category:
        """The privacy category in which a patient's details are encrypted: that of the
        registration.
        """
        row = patient_row(self._node.state(), patient)
        entry = self._node.find(row.entry) if row else None
        return lookups.category_of(self._node, entry) or Category.DEMOGRAPHICS

    def lives(self, patients: Iterable[bytes]) -> dict[bytes, Life]:
        """The registrations and corrections of several patients, by patient."""
        with many_reads(self._node.desk.disk, len(patients := list(patients))):
            return {patient: self.versions(patient) for patient in patients}

    def former(self, patient: bytes) -> frozenset[bytes]:
        """The versions of a patient's details that later ones have replaced."""
        current = [each.id for each, _ in self.versions(patient) if not each.retracted]
        return frozenset(current[:-1])

    def newest(self, patient: bytes) -> bytes:
        """The transaction with a patient's current details, which the next correction replaces.

        Raises ``NotFound`` if the patient is not known here.
        """
        current = [each.id for each, _ in self.versions(patient) if not each.retracted]
        if not current:
            raise NotFound("no such patient is registered here", code="unknown-patient")
        return current[-1]

    def is_about(self, entry: Entry | None) -> bool:
        """Whether ``entry`` holds a patient's details: a registration, or a correction of it."""
        if entry is None or entry.kind != "record.amend":
            return entry is not None and entry.kind == "patient.register"
        state = self._node.state()
        row = patient_row(state, entry.envelope.subject)
        return row is not None and first_record_version(state, entry.id) == row.entry

    # --- what it says -------------------------------------------------------------------------

    def read(self, history: Life) -> bytes | None:
        """A patient's current details as a FHIR Patient; ``None`` if this device cannot decrypt
        them.

        Within ``node.reader.reading`` of its entries only.
        """
        return put_together((each, self._opened(entry)) for each, entry in history)

    async def as_written(self, history: Life) -> bytes | None:
        """As ``read``, but long details are decrypted and parsed in a thread."""
        return await self._made(history, put_together)

    async def whole(self, history: Life) -> bytes | None:
        """As ``as_written``, with a death that was recorded under a referral."""
        return await self._as_now(history, await self.as_written(history))

    async def brief(self, history: Life) -> bytes | None:
        """As ``whole``, without long photographs: for lists and charts, never to be written."""
        return await self._as_now(history, await self._made(history, _briefly))

    async def _as_now(self, history: Life, details: bytes | None) -> bytes | None:
        if details is None:
            return None
        return await self.with_reported_death(history[0][1].envelope.subject, details)

    async def with_reported_death(self, patient: bytes, details: bytes | None) -> bytes | None:
        """Internal: add a death that was recorded under a referral to a patient's ``details``.

        Where those are closed, a facility still knows of the death that it has recorded itself.
        """
        deaths = await self.reported_deaths.of(patient, only_own=details is None)
        if not deaths:
            return details
        died = max((each.died for each in deaths), key=len)
        return await in_thread_if_large(len(details or b""), with_death, details, died)

    async def _made(self, history: Life, make: Callable[[Opened], bytes | None]) -> bytes | None:
        async with self._node.opener.ahead(entry for _, entry in history):
            opened = [(each, self._opened(entry)) for each, entry in history]
            size = sum(len(raw or b"") for _, raw in opened)
            made = await in_thread_if_large(size, make, opened)
            # The permission may have ended, or an erasure come, while the thread worked.
            again = (self._node.find(each.id) for each, raw in opened if raw)
            is_open = size < LONG_BYTES or all(each and self._opened(each) for each in again)
        return made if is_open else None

    @reads_to("show")
    async def known(self, patient: bytes) -> bytes | None:
        """Write the audit entry, then return the patient's details as ``read`` does."""
        history = self.versions(patient)
        async with self._node.reader.reading(entry for _, entry in history):
            return await self.as_written(history)

    @reads_to("show")
    async def details(self, patient: bytes) -> bytes | None:
        """Write the audit entry, then return the patient's details as ``brief`` does."""
        history = self.versions(patient)
        async with self._node.reader.reading(entry for _, entry in history):
            return await self.brief(history)

    async def details_and_death(self, patient: bytes) -> tuple[bytes | None, str]:
        """Internal: read a patient's demographics and date of death, and log the access.

        The results are those of ``details`` and ``died``.
        """
        from p2pmed.medical.fhir.display.stored_summary import describe_person

        raw = await self.details(patient)
        if raw is None or linked_pseudonyms(self._node.state(), patient) != (patient,):
            return raw, await self.died(patient)
        return raw, describe_person(raw)["died"]

    @reads_to("list")
    async def listed(self, patients: Iterable[bytes]) -> dict[bytes, bytes | None]:
        """As ``details``, for the lines of a list: the audit entry names none of them."""
        histories = self.lives(patients)
        async with self._node.reader.reading(entries_of_histories(histories)):
            return {patient: await self.brief(history) for patient, history in histories.items()}

    async def must_live(self, patient: bytes) -> None:
        """Raises ``Conflict`` if the patient is recorded as dead."""
        if await self.died(patient):
            raise Conflict(
                "this patient has died",
                hint="if that is wrong, correct the record first",
                code="patient-died",
            )

    async def died(self, patient: bytes, *, unnamed: bool = False) -> str:
        """Whether the patient is recorded as dead, under any linked registration.

        It agrees with the chart's ``died``, but decrypts only the registration. With ``unnamed``
        the read is audited without the patient's pseudonym.
        """
        return (await self.deaths([patient], unnamed=unnamed)).get(patient, "")

    async def deaths(self, patients: Iterable[bytes], *, unnamed: bool = True) -> dict[bytes, str]:
        """As ``died``, for those of ``patients`` who are dead; the most exact date counts."""
        from p2pmed.medical.fhir.display.stored_summary import describe_person

        node = self._node
        linked = {
            each: dict.fromkeys((each, *linked_pseudonyms(node.state(), each))) for each in patients
        }
        histories = self.lives(one for some in linked.values() for one in some)
        reported = {}
        for some in (
            [histories] if unnamed else ({one: history} for one, history in histories.items())
        ):
            with reads_to("list" if unnamed else "show"):
                async with node.reader.reading(entries_of_histories(some)):
                    for one, history in some.items():
                        reported[one] = describe_person(await self._or_death(one, history))["died"]
        found = ((each, max((reported[e] for e in some), key=len)) for each, some in linked.items())
        return {each: died for each, died in found if died}

    async def _or_death(self, patient: bytes, history: Life) -> bytes:
        """A patient's ``brief`` details; if they are closed, only a death recorded here."""
        return await self.brief(history) or await self.with_reported_death(patient, None) or b"{}"

    @reads_to("show")
    async def ever(self, patient: bytes) -> list[dict[str, Any]]:
        """Write the audit entry, then return every version of the details, under all linked
        registrations: a name that was corrected still stands in older texts.
        """
        linked = linked_pseudonyms(self._node.state(), patient)
        entries = [entry for each in linked for _, entry in self.versions(each)]
        async with self._node.reader.reading(entries), self._node.opener.ahead(entries):
            return [await parse_record(raw, "Patient") for raw in map(self._opened, entries) if raw]

    async def with_guardians(self, patient: bytes) -> list[dict[str, Any]]:
        """As ``ever``, and the same of all who are or were guardians: their names name the patient.

        A guardian whose details are closed here is left out.
        """
        found = await self.ever(patient)
        guardians = await self.guardians(linked_pseudonyms(self._node.state(), patient))
        for each in dict.fromkeys(guardians.values()):
            found += await self.ever(each)
        return found

    async def guardians(self, patients: Iterable[bytes]) -> dict[bytes, bytes]:
        """By delegation of these patients, ended or not, the guardian's pseudonym if known."""
        state = self._node.state()
        keys = {name: row.sign_key for e in patients for name, row in DELEGATIONS.scan(state, e)}
        if not (wanted := {*keys.values()}):
            return {}
        rows = self._node.desk.rows(PATIENT_KEYS)  # a delegation has keys, and no pseudonym
        owners = {row.sign_key: at[:16] async for at, row in rows if row.sign_key in wanted}
        return {name: owners[key] for name, key in keys.items() if key in owners}

    async def sure_names(self, patient: bytes) -> Names:
        """Whole names and long numbers that name a person, to keep them out of what leaves."""
        from p2pmed.medical.record.names import anonymiser  # large, and only free text needs it

        people = await self.with_guardians(patient)
        return anonymiser.Names(
            (term for each in people for term in anonymiser.surely_of(each)), shapes=False
        )

    def put_together(self, patient: bytes, opened: Callable[[Entry], bytes | None]) -> bytes | None:
        """Build the FHIR Patient, as ``read`` does, from versions that the caller has already
        ``opened``.
        """
        return put_together((each, opened(entry)) for each, entry in self.versions(patient))

    async def assembled(
        self, patient: bytes, opened: Mapping[bytes, bytes | None], *, brief: bool = False
    ) -> bytes | None:
        """As ``whole`` or ``brief``, from records by their ids that the caller has ``opened``.

        It has a death that was recorded under a referral, so it is never to be written.
        """
        versions = [(each, opened.get(each.id)) for each, _ in self.versions(patient)]
        size = sum(len(raw or b"") for _, raw in versions)
        made = await in_thread_if_large(size, _briefly if brief else put_together, versions)
        return await self.with_reported_death(patient, made) if made else None

    def _opened(self, entry: Entry) -> bytes | None:
        found = lookups.decrypted(self._node, entry)
        return found[1] if found and found[0] == "Patient" else None

    # --- what was made from it ----------------------------------------------------------------

    def is_current(self, patient: bytes, made: Entry | None) -> bool:
        """Whether the index entry ``made`` was computed from the patient's current details.

        ``made`` holds search tokens or a duplicate-matching encoding. It also counts as current if
        its author could read more versions than this device.
        """
        history = self.indexable(patient)
        refs = frozenset(made.envelope.refs if made else ())
        retracted = any(each.retracted and each.id in refs for each, _ in history)
        return refs.issuperset(sources_of(history)) and not retracted


def _briefly(versions: Opened) -> bytes | None:
    raw = put_together(versions)
    return raw and without_files(raw)


def entries_of_histories(histories: Mapping[bytes, Life]) -> list[Entry]:
    """All that is opened to read ``histories``: for ``node.reader.reading``."""
    return [entry for history in histories.values() for _, entry in history]


def sources_of(history: Life) -> tuple[bytes, ...]:
    """The corrections that hold: what tokens and encodings of a patient name as sources."""
    holding = [each.id for each, _ in history if each.supersedes and not each.retracted]
    return tuple(holding[-NAMED_MAX:])
