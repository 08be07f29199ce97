"""The plan for one document: whose each resource is, and what it changes in the records here.

Rule: nothing of a document is written before all of it has its place. A patient whom this node
knows keeps the pseudonym; a new one gets a random one, and keys that the import can seal with at
once, before anything is on the disk. Who people are is found by ``persons``, what is in already by
``known``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import Denied, NotFound
from p2pmed.functions.local import put_rows
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.categories import amended_category
from p2pmed.medical.fhir.json import canonical_json
from p2pmed.medical.fhir.references import is_everywhere, reference_spellings
from p2pmed.medical.fhir.resources import Resource, read_resource
from p2pmed.medical.fhir.rest.served_resources import references
from p2pmed.medical.patient.importing.contents import DOCUMENT
from p2pmed.medical.patient.importing.documents import Document
from p2pmed.medical.patient.importing.filed_records import (
    FiledRecord,
    filed_rows,
    numbered_person,
    sent_person,
)
from p2pmed.medical.patient.importing.journal import ImportJournal, ImportJournalRow
from p2pmed.medical.patient.importing.known_resources import FORMER_TYPE, Item, Known, Step
from p2pmed.medical.patient.importing.mentions import Outside, Person, own_name
from p2pmed.medical.patient.importing.merged_people import UnclearIdentity
from p2pmed.medical.patient.importing.persons import Persons, json_of
from p2pmed.medical.patient.importing.ties import keep_numbers, tied_numbers
from p2pmed.medical.patient.importing.way_back import (
    Earlier,
    Said,
    WayBack,
    Withdrawals,
    lacks_keys,
    lasting_id,
    self_contained,
)
from p2pmed.medical.record.access.dates import birth_date
from p2pmed.medical.record.access.refiled_categories import current_category
from p2pmed.medical.record.access.returned_records import returned_entry
from p2pmed.medical.record.keys.keyring import KeyRing
from p2pmed.medical.record.past_dates import AFTER_BIRTH, dates_in
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import all_record_versions, first_record_version, record_row
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records

PEOPLE_A_COMMIT: Final = 256
AT_ONCE: Final = 32
"""Patients before other tasks get their turn."""
_DIRECTORY: Final = (
    b'{"resourceType":"Patient","meta":{"tag":[{"system":"urn:p2pmed:subject","code":"directory"'
    b'}]},"active":false,"name":[{"text":"directory: about no patient"}]}'
)


@cache
def directory() -> Resource:
    """What the node's own directory is registered with.

    Read when it is asked for: a program that starts need not learn all of FHIR for it.
    """
    return read_resource(_DIRECTORY)


@dataclass(slots=True, kw_only=True, repr=False)
class Plan:
    """What is to be done with each resource of a document."""

    key: bytes
    """The document in the journal."""
    document: Document
    resources: list[Resource]
    """As they are to be sealed."""
    subjects: list[bytes]
    rings: dict[bytes, KeyRing]
    refs: dict[bytes, tuple[bytes, ...]]
    people: dict[int, Person]
    """The document's patients by their place, each once."""
    new: dict[int, Person]
    """Those of them who are to be registered."""
    steps: list[Step]
    """What is to be done with each resource."""
    withdrawn: list[tuple[bytes, bytes]]
    """Patient and transaction of records that were entered in error or deleted."""
    about_nobody: int
    """Resources that go to the directory."""
    home: bytes
    """Whose the skeleton is: the document's only subject, or the directory."""
    misdated: list[str]
    """Dates that look wrong. The clock or the birth date may be, so their resources are kept."""
    ids: dict[int, bytes] = field(default_factory=dict)
    """Records by the place of their resource, as far as they are durable."""
    said: dict[int, Said] = field(default_factory=dict)
    """By place, what is about a referred patient."""
    firsts: dict[int, bytes] = field(default_factory=dict)
    """Of these, the transactions that name those which were written before."""
    along: list[Withdrawals] = field(default_factory=list)
    """What referred patients' reports and documents no longer have."""
    frameless: set[bytes] = field(default_factory=set)
    """Patients for whom neither skeleton nor Patient is kept, as when a key is missing here."""

    @property
    def places(self) -> list[int]:
        """Places of the resources that are to be written, people first."""
        steps = self.steps
        return [i for i in self.document.order if not steps[i].record and steps[i].like < 0]


class Planner:
    """Makes plans for one node. ``count`` is told what had to be written for one."""

    def __init__(
        self,
        node: Records,
        journal: ImportJournal,
        persons: Persons,
        count: Callable[[Sequence[Receipt]], None],
    ) -> None:
        self._node = node
        self._journal = journal
        self._persons = persons
        self._known = Known(node, journal)
        self.way_back: Final = WayBack(node)
        self._count = count
        self._births: dict[bytes | None, str] = {None: ""}
        self.keeps_frames = True
        """Whether an export can put documents together again; that takes two records for each."""
        self.all_are_in = False
        """All patients are in: a number that leads to none of them is nobody's."""

    async def plan(
        self, key: bytes, document: Document, folder: str, *, settled: bool = True
    ) -> Plan:
        """The plan of ``document``, which the journal knows by ``key``; ``folder`` is its export,
        and ``settled`` says that all people of that were met.

        Registers the node's directory if it is the first time that it is needed. Raises
        ``UnknownPatient``, ``UnclearIdentity``, or ``Denied`` where a known patient's keys are not
        this device's.
        """
        desk = self._node.desk
        await self._node.catch_up()
        self._persons.visit(document, folder)
        people = {person.index: person for person in document.persons}
        pseudonyms, new = await self._who(key, document, folder)
        known = await self._persons.referred(
            document, folder, settled=settled, last=self.all_are_in
        )
        found = await desk.by_size(document.work, document.subjects, pseudonyms, known)
        misdated = await self._misdated(document, found, pseudonyms)
        patients = dict.fromkeys(one for one in found if one is not None)
        one = next(iter(patients)) if len(patients) == 1 else None
        rings: dict[bytes, KeyRing] = {}
        async for patient in desk.paced((pseudonyms[index] for index in new), AT_ONCE):
            rings[patient] = self._node.patients._new_ring(patient)
            self._known.begin(patient)
        directory = b""
        if one is None or None in found:
            directory = self._journal.directory() or await self._open_directory(rings)
        subjects = [subject or directory for subject in found]
        refs: dict[bytes, tuple[bytes, ...]] = dict.fromkeys(rings, ())
        home = one or directory
        async for subject in desk.paced(dict.fromkeys([*subjects, home]), AT_ONCE):
            if subject not in rings:
                rings[subject] = self._ring(subject)
                refs[subject] = self._node.patients._refs(subject)
            await self._known.learn(subject)
        async for person in desk.paced(document.persons):
            self._persons.meet(person, pseudonyms[person.index], folder)
        steps = await self._steps(document, subjects, pseudonyms, new)
        plan = Plan(
            key=key,
            document=document,
            resources=self._sealed_as(document, subjects, pseudonyms, steps),
            subjects=subjects,
            rings=rings,
            refs=refs,
            people={index: one for index, one in people.items() if one.first == index},
            new=new,
            steps=steps,
            withdrawn=self._withdrawn(document, subjects, steps),
            about_nobody=found.count(None),
            home=home,
            misdated=misdated,
        )
        await self._lead_back(plan)
        return plan

    def _ring(self, patient: bytes) -> KeyRing:
        try:
            return self._node.patients._ring(patient)
        except Denied, NotFound:
            if not self.way_back.is_referred(patient):
                raise
            return KeyRing(patient)

    async def _lead_back(self, plan: Plan) -> None:
        """Fit a plan to what was written about referred patients by any door."""
        node, way_back = self._node, self.way_back
        places: dict[bytes, list[int]] = {}
        async for index, subject in node.desk.paced(enumerate(plan.subjects)):
            places.setdefault(subject, []).append(index)
        async for patient in node.desk.paced(places, AT_ONCE):
            is_referred = way_back.is_referred(patient)
            if self.keeps_frames and not is_referred:
                continue
            own = [
                i
                for i in places[patient]
                if plan.document.bundle.entries[i].resource.type != "Patient"
            ]
            if is_referred:
                await self._follow(plan, patient, own)
            resources = [plan.resources[i] for i in places[patient]]
            if not self.keeps_frames or lacks_keys(node, patient, resources):
                plan.frameless.add(patient)
                for index in places[patient]:
                    if plan.steps[index].former or index not in own:
                        plan.steps[index] = Step(record=node.people.newest(patient))
                await node.desk.by_size(plan.document.work * 64, _unframe, plan, patient, own)

    async def _follow(self, plan: Plan, patient: bytes, places: Sequence[int]) -> None:
        """Find what a referred patient's resources replace, and what goes with them."""
        node, way_back, document = self._node, self.way_back, plan.document
        every: dict[int, Said] = {}
        async for index in node.desk.paced(places, 16):
            resource, address = plan.resources[index], _address(plan, index)
            is_head = resource.type == DOCUMENT and document.bundle.type == "document"
            also = await in_thread_if_large(document.work, _identifier, document) if is_head else ()
            by_id = not address or bool(document.server)
            every[index] = await way_back.said(patient, resource, address, also=also, by_id=by_id)
            self._recognise(plan, index, every[index])
        state = node.state()
        deleted = [
            first_record_version(state, e) for whose, e in plan.withdrawn if whose == patient
        ]
        async for index in node.desk.paced(places, 16):
            if index in plan.said or plan.steps[index].retracts:
                self._fit_parts(plan, index, every)
        async for index in node.desk.paced([each for each in places if each in plan.said], 16):
            first, find = plan.firsts.get(index, b""), partial(self._part, plan, index)
            plan.said[index] = way_back.with_contents(
                plan.said[index], first, find, is_whole=self.keeps_frames
            )
        if self.keeps_frames:  # HL7 v2 sends only what changed, and withdraws each result itself
            written = [(plan.firsts.get(i, b""), plan.said[i]) for i in places if i in plan.said]
            plan.along.append(await way_back.withdrawals(patient, written, deleted))
        else:  # a withdrawal may come again after the record has closed here
            plan.along.append(
                Withdrawals(rows=tuple(way_back.gone_row(patient, e) for e in deleted))
            )

    def _part(self, plan: Plan, index: int, reference: str) -> Said | bytes | str:
        """What a reference of a report or document means, for ``WayBack.with_contents``."""
        if isinstance(to := plan.document.links.find(reference, index), str):
            return to
        to = like if (like := plan.steps[to].like) >= 0 else to
        known = plan.steps[to].record and first_record_version(
            self._node.state(), plan.steps[to].record
        )
        return plan.firsts.get(to) or plan.said.get(to) or known or reference

    def _fit_parts(self, plan: Plan, index: int, every: Mapping[int, Said]) -> None:
        """A new version brings back parts that an earlier one dropped; a withdrawn document brings
        no new ones.
        """
        said = every[index]
        for reference in said.parts:
            to = plan.document.links.find(reference, index)
            if not isinstance(to, int) or to not in every:
                continue
            part, step = self._part(plan, index, reference), plan.steps[to]
            if said.is_ended and said.type == DOCUMENT and isinstance(part, Said):
                del plan.said[to]
                plan.steps[to] = replace(step, former=True)
                plan.resources[to] = replace(plan.resources[to], type=FORMER_TYPE)
            elif said.is_ended or every[to].is_ended or step.former or not step.record:
                continue
            elif isinstance(part, bytes) and self.way_back.is_gone(said.patient, part):
                plan.firsts.pop(to, None)
                plan.steps[to], plan.said[to] = replace(step, record=b"", supersedes=b""), every[to]

    def _recognise(self, plan: Plan, index: int, said: Said) -> None:
        step, patient = plan.steps[index], said.patient
        if step.like >= 0 or (step.former and not step.retracts):
            return
        earlier = self.way_back.earlier(said) or self._moved_here(step, said)
        is_new = not (earlier or step.record or step.former or step.supersedes)
        if is_new and self.way_back.is_unsure(said):
            earlier = self._answered(plan, index, said)
        if earlier is None:
            if step.supersedes:
                plan.firsts[index] = first_record_version(self._node.state(), step.supersedes)
            if not (step.record or step.former):
                plan.said[index] = said
            return
        plan.firsts[index] = earlier.first
        if step.record or earlier.is_current:
            plan.steps[index] = replace(step, record=earlier.newest)
            if step.retracts:
                plan.withdrawn = [e for e in plan.withdrawn if e != (patient, step.retracts)]
        elif not step.retracts:
            resource = plan.resources[index]
            kept = amended_category(current_category(self._node, earlier.newest), resource.category)
            plan.resources[index] = replace(resource, type=said.type, category=kept)
            plan.steps[index], plan.said[index] = replace(step, supersedes=earlier.newest), said

    def _moved_here(self, step: Step, said: Said) -> Earlier | None:
        """The record of 0.5.0 that a changed tie has brought here without its address."""
        if not said.has_address or not any(step.server):
            return None
        sent = [e.record for e in self._journal.versions(step.row) if e.server == step.server]
        return self.way_back.earlier_as(said, sent[-1]) if sent else None

    def _answered(self, plan: Plan, index: int, said: Said) -> Earlier | None:
        """What a resource replaces whose id an earlier export gave to another code or day."""
        if self._persons.says_new or plan.document.bundle.type is not None:
            return None
        if plan.document.server:
            return self.way_back.earlier(replace(said, likely=said.local))
        raise UnclearIdentity(
            say(
                "{0}: an earlier export had this id with another code or day",
                f"{said.type}/{plan.resources[index].id}",
            ),
            hint=say("if it replaces that, import with --from SERVER; if not, with --new"),
        )

    async def _misdated(
        self, document: Document, subjects: Sequence[bytes | None], people: Mapping[int, bytes]
    ) -> list[str]:
        """A birth date is the document's own, else the record's."""
        node, resources = self._node, document.resources
        async for person in node.desk.paced(e for e in document.persons if e.first == e.index):
            raw = resources[person.index].raw
            dates = dict(await in_thread_if_large(len(raw), dates_in, raw))
            self._births[people[person.index]] = dates.get("birthDate", "")
        whose = [
            subject if each.type in AFTER_BIRTH else None
            for subject, each in zip(subjects, resources, strict=True)
        ]
        async for patient in node.desk.paced(set(filter(None, whose)), AT_ONCE):
            self._births[patient] = self._births.get(patient) or await birth_date(node, patient)
        size, births = sum(len(e.raw) for e in resources), [self._births[e] for e in whose]
        return await in_thread_if_large(
            size, document.misdated, births, clinic_today(node), node.desk.now_ms()
        )

    async def _who(
        self, key: bytes, document: Document, folder: str
    ) -> tuple[dict[int, bytes], dict[int, Person]]:
        """Pseudonyms of the document's patients by their places, and who of them is new."""
        pseudonyms: dict[int, bytes] = {}
        new: dict[int, Person] = {}
        same: dict[tuple[bytes, ...], bytes] = {}
        merged = {person.index for person in document.persons if person.former}
        others: set[bytes] = set()
        async for person in self._node.desk.paced(document.persons, AT_ONCE):
            found = pseudonyms.get(person.first) or same.get(person.identity)
            if found is not None and person.first in merged and person.index != person.first:
                found = self._persons.merged(document, person, found)
            if found is None:
                found = await self._persons.find(key, document, person, folder, others)
            if found is None:
                found = self._node.patients.new_pseudonym()
                new[person.index] = person
            pseudonyms[person.index] = found
            others.add(found)
            if person.proven:
                same[person.identity] = found
        return pseudonyms, new

    async def learn_people(self, key: bytes, document: Document, folder: str) -> None:
        """Remember by which names the patients of a complete document go in their export."""
        self._persons.visit(document, folder)
        for person in document.persons:
            if found := await self._persons.find(key, document, person, folder):
                self._persons.meet(person, found, folder)

    def in_directory(self, document: Document) -> list[tuple[int, bytes]]:
        """Places and records of what a complete document has that is about nobody."""
        directory = self._journal.directory()
        if directory is None:
            return []
        items = self._items(document, [directory] * len(document.bundle.entries))
        held = ((index, self._known.held(item)) for index, item in enumerate(items))
        return [(index, record) for index, record in held if record]

    # --- what is in already -------------------------------------------------------------------

    async def _steps(
        self,
        document: Document,
        subjects: Sequence[bytes],
        pseudonyms: Mapping[int, bytes],
        new: Mapping[int, Person],
    ) -> list[Step]:
        items = await self._node.desk.by_size(document.work, self._items, document, subjects)
        steps = await self._known.steps(items, document.bundle)
        async for index, patient in self._node.desk.paced(pseudonyms.items(), AT_ONCE):
            step = steps[index]
            if index in new or step.record or step.like >= 0:
                continue
            steps[index] = await self._corrected(patient, items[index], step)
        return steps

    @staticmethod
    def _items(document: Document, subjects: Sequence[bytes]) -> list[Item]:
        return [
            Item(
                patient=subject,
                resource=entry.resource,
                url=entry.full_url or "",
                server=document.links.server(index),
            )
            for index, (entry, subject) in enumerate(
                zip(document.bundle.entries, subjects, strict=True)
            )
        ]

    async def _corrected(self, patient: bytes, item: Item, step: Step) -> Step:
        """What a Patient does who says something else than before: it changes what *it* changed, so
        that a correction made here since holds; what another hospital says of somebody known is
        kept and corrects nobody.
        """
        people = self._node.people
        if own_name(f"Patient/{item.resource.id}") == patient:  # taken out, put right, brought back
            known = await people.known(patient)
            both = (known, item.resource.raw) if known else ()
            spellings = [await in_thread_if_large(len(raw), canonical_json, raw) for raw in both]
            if known and spellings[0] == spellings[1]:
                return replace(step, record=people.newest(patient))
            step = replace(step, supersedes=people.newest(patient))
        if step.supersedes and await self._persons.may_replace(patient, item.resource.raw):
            return step
        return replace(step, supersedes=b"", former=True)

    def _sealed_as(
        self,
        document: Document,
        subjects: Sequence[bytes],
        people: Mapping[int, bytes],
        steps: Sequence[Step],
    ) -> list[Resource]:
        """The resources, each of the type and in the category in which it is kept."""
        found = document.resources
        for index, step in enumerate(steps):
            if (
                step.copy_of
                and (kept := current_category(self._node, step.copy_of)) in RESTRICTED_CATEGORIES
            ):
                category = amended_category(kept, found[index].category)
                found[index] = replace(found[index], category=category)
            if step.former:
                found[index] = replace(found[index], type=FORMER_TYPE)
            elif step.supersedes and index in people:
                category = self._node.people.category(subjects[index])
                found[index] = replace(found[index], category=category)
            elif step.supersedes:
                kept = current_category(self._node, step.supersedes)
                category = amended_category(kept, found[index].category)
                found[index] = replace(found[index], category=category)
        return found

    def _withdrawn(
        self, document: Document, subjects: Sequence[bytes], steps: Sequence[Step]
    ) -> list[tuple[bytes, bytes]]:
        patients = list(dict.fromkeys(subjects))
        found = [
            record
            for deleted in document.bundle.deleted
            for record in self._known.deleted(deleted.name, patients)
        ]
        found += [(subjects[i], step.retracts) for i, step in enumerate(steps) if step.retracts]
        found += [step.moved for step in steps if step.moved]
        state = self._node.state()
        results = [pair for pair in dict.fromkeys(found) if returned_entry(self._node, pair[1])]
        return results + [
            (patient, version)
            for patient, record in dict.fromkeys(found)
            for version in all_record_versions(state, record)
            if (row := record_row(state, version)) is not None and not row.retracted
        ]

    # --- what the journal is to remember --------------------------------------------------------

    def written(self, plan: Plan, done: Mapping[int, bytes]) -> list[ImportJournalRow]:
        """Rows of the resources that were written, by their places, as these transactions."""
        added: list[tuple[bytes, bytes]] = []
        rows: list[ImportJournalRow] = []
        for index, record in done.items():
            step = plan.steps[index]
            added.append((step.row, step.imported(record).pack()))
            if said := plan.said.get(index):
                rows += self.way_back.rows(said, record, plan.firsts.get(index, b""))
            if step.place and not step.former:
                rows.append((step.place, plan.subjects[index]))
            if index in plan.people and not step.former:
                patient = plan.subjects[index]
                added += self._persons.names(plan.key, plan.people[index], patient)
                rows.append(self._journal.is_known(patient, record))
        rows += filed_rows(self._node, self._filed_by_number(plan, done))
        return [self._journal.begun(plan.key), *rows, *self._journal.added(added).items()]

    def _filed_by_number(
        self, plan: Plan, done: Mapping[int, bytes]
    ) -> Iterator[tuple[bytes, FiledRecord]]:
        """Describe the new records that would move with a tie; HL7 v2 keeps its own reports."""
        sender = cache(partial(self._sent_as, plan))
        for index, record in done.items() if self.keeps_frames else ():
            step, patient, meant = (
                plan.steps[index],
                plan.subjects[index],
                plan.document.meant[index],
            )
            is_new = not (step.former or step.supersedes or meant == index)
            if is_new and (index in plan.said or self._persons.says_own):
                person, names = sender(meant, patient)
                if person:
                    sent = plan.document.bundle.entries[index].resource
                    yield (
                        patient,
                        FiledRecord(
                            first=record,
                            type=sent.type,
                            id=sent.id or "",
                            url=_address(plan, index),
                            is_imported=True,
                            person=person,
                            names=names,
                        ),
                    )

    def _sent_as(
        self, plan: Plan, meant: int | Outside, patient: bytes
    ) -> tuple[bytes, tuple[str, ...]]:
        """The FHIR Patient by whose numbers a resource found its ``patient``, and her addresses."""
        if isinstance(meant, Outside):
            if own_name(meant.name) == patient:
                return b"", ()
            numbers = meant.numbers or tied_numbers(self._node, patient)
            return numbered_person(numbers), tuple(reference_spellings(meant.name))
        found = plan.people.get(meant)
        found = found or next(
            (e for e in plan.people.values() if plan.subjects[e.index] == patient), None
        )
        if found is None:
            return b"", ()
        members = json_of(plan.document.bundle.entries[found.index].resource.raw)
        return sent_person(members, patient), (*found.names, *filter(None, [found.alike]))

    async def remember_people(self, plan: Plan) -> None:
        """Stage the names of a document's patients, once all its resources are durable."""
        desk, journal = self._node.desk, self._journal
        for number, (index, person) in enumerate(plan.people.items(), 1):
            patient = plan.subjects[index]
            rows = journal.added(self._persons.names(plan.key, person, patient))
            rows.update((journal.place(name), patient) for name in person.names)
            if person.server and person.id:
                rows.update([journal.id_row(patient, person.server, person.id)])
            put_rows(desk.disk, rows.items())
            if self.way_back.is_referred(patient):
                keep_numbers(self._node, patient, json_of(plan.resources[index].raw))
            if not number % PEOPLE_A_COMMIT:
                await desk.flush()

    def complete(self, plan: Plan, made: Sequence[bytes]) -> list[ImportJournalRow]:
        """Rows of a document that is complete with ``made``: its skeleton and its file record."""
        added = [self._known.frame(plan.home, record) for record in made]
        faults = bool(plan.document.bundle.faults)
        rows = self._journal.complete(plan.key, made[-1], faults=faults)
        return [*rows, *self._journal.added(added).items()]

    async def _open_directory(self, rings: dict[bytes, KeyRing]) -> bytes:
        """Register the node's own directory, once."""
        pseudonym = self._node.patients.new_pseudonym()
        ring = rings[pseudonym] = self._node.patients._new_ring(pseudonym)
        drafts = self._node.patients._registration(directory(), pseudonym, ring=ring)
        row = self._journal.opened_directory(pseudonym)
        receipts = await self._node.submit_drafts(drafts, local=lambda ids: [row])
        self._count(receipts)
        self._known.begin(pseudonym)
        return pseudonym


def _address(plan: Plan, index: int) -> str:
    """What a resource is called at its server, if that means one thing everywhere."""
    return next(filter(is_everywhere, plan.document.links.names(index)), "")


def _identifier(document: Document) -> list[Any]:
    """The Identifier of a Bundle itself, if it can be read."""
    try:
        return [json_of("null".join(document.bundle.pieces).encode()).get("identifier")]
    except ValueError:
        return []


def _unframe(plan: Plan, patient: bytes, places: Sequence[int]) -> None:
    """Let a patient's resources refer to each other without their document."""
    ids = {i: lasting_id(patient, plan.resources[i], _address(plan, i)) for i in places}
    ids_here = ids | {i: first.hex() for i, first in plan.firsts.items() if i in ids}
    names = {i: f"{plan.resources[i].type}/{name}" for i, name in ids_here.items()}
    names |= {i: f"Patient/{patient.hex()}" for i in plan.people if plan.subjects[i] == patient}
    for index in (each for each in places if not plan.steps[each].record):
        resource = plan.resources[index]
        found = {name: plan.document.links.find(name, index) for name in references(resource.raw)}
        led = {name: names[to] for name, to in found.items() if isinstance(to, int) and to in names}
        plan.resources[index] = self_contained(resource, patient, ids[index], led, is_imported=True)
