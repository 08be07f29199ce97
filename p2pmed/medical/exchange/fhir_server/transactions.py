"""A FHIR transaction: all of its changes in one submission to the ledger, or none.

Rule of this file: everything is looked at before anything is written. References between entries
stay as they were sent; a frame beside the resources says what each was called, as an import's
does, and they are followed when a resource is given out. Implements ``spec/fhir-rest.md``, clauses
19 to 22.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import InvalidTransaction
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.exchange.fhir_server.requests import moved_outcome, still_pregnant_outcome
from p2pmed.medical.exchange.fhir_server.resource_writes import CHANGED, Writing, can_be_chosen
from p2pmed.medical.exchange.fhir_server.store import PATIENT, Store
from p2pmed.medical.exchange.fhir_server.tasks import check_task
from p2pmed.medical.exchange.resources import ResourceIndexRow, directory_of
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.references import Links, Place, read_search
from p2pmed.medical.fhir.resources import Bundle, BundleEntry, Resource
from p2pmed.medical.fhir.rest.changes import Change, frame, in_order, refuse_doubles
from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.medical.fhir.rest.reference_names import THINGS
from p2pmed.medical.fhir.rest.served_resources import CHOSEN, instant, led_to, references
from p2pmed.medical.fhir.subject import subjects_of
from p2pmed.medical.fhir.versions import is_withdrawn
from p2pmed.medical.patient.importing import (
    FiledRecord,
    Said,
    check_days,
    check_entries,
    filed_rows,
    following_up,
    lacks_keys,
    lasting_id,
    numbered_person,
    self_contained,
    sent_person,
    subject_numbers,
)
from p2pmed.medical.record.access.record_category import decide_each, record_sealer
from p2pmed.medical.record.access.returned_records import (
    referral_for_return,
    result_drafts,
    sealed_result,
)
from p2pmed.medical.record.arriving_resources import ArrivingResource
from p2pmed.medical.record.drafts import record_drafts
from p2pmed.medical.record.keys.keyring import KeyRing
from p2pmed.medical.record.records import RecordAdd, RecordDraft
from p2pmed.medical.record.retractions import amendment, sealed_ahead
from p2pmed.sentences import say
from p2pmed.values import MutableStruct, Redacted, field, replace

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.node_types import Node

STEPS_A_SLICE: Final = 64
FRAME_MAX: Final = 400
"""Resources named by one frame: it then fits one transaction of the ledger."""
STATUSES: Final = {200: "200 OK", 201: "201 Created", 204: "204 No Content"}


class Step(Redacted, kw_only=True):
    """What is done for one entry."""

    change: Change
    resource: Resource | None = None
    """What is written."""
    row: ResourceIndexRow | None = None
    """What is there already."""
    subject: bytes = b""
    task: Resource | None = None
    """A referral's Task as it shall be; it is written after the rest."""


class Plan(MutableStruct):
    """A submission being put together."""

    steps: dict[int, Step]
    """By the entry's number."""
    links: Links
    rings: dict[bytes, KeyRing] = field(default_factory=dict)
    drafts: list[Draft] = field(default_factory=list)
    ends: dict[int, int] = field(default_factory=dict)
    """By the entry's number: the draft that is its version."""
    said: dict[int, Said] = field(default_factory=dict)
    """By the entry's number: what is about a referred patient."""
    frameless: set[bytes] = field(default_factory=set)
    """Referred patients for whom a key is missing here."""
    rows: list[tuple[bytes, bytes | None]] = field(default_factory=list)
    """For the journal: what is deleted, or goes with a report or document."""
    filed: dict[int, FiledRecord] = field(default_factory=dict)
    """By the entry's number: a new resource that found its patient by a number."""


class Transactions:
    """Carries out FHIR transactions."""

    def __init__(self, node: Node, store: Store, writing: Writing) -> None:
        self._store = store
        self._node = node
        self._writing = writing

    async def carry_out(self, changes: Sequence[Change], base: str) -> dict[int, dict[str, Any]]:
        """Write all that ``changes`` say; what came of each, by its number.

        Raises ``RestError`` or ``InvalidTransaction`` that names the entry; nothing is written
        then.
        """
        refuse_doubles(changes)
        written = [change for change in in_order(changes) if change.method not in ("GET", "HEAD")]
        with ExitStack() as reviewing:
            async with self._writing.one_by_one:
                plan, sent = await self._planned(written, base)
                reviewing.enter_context(following_up(self._node.desk, self._gone(plan)))
                receipts = await self._write(plan, sent)
            warned = await self._review(plan.steps.values(), {each.id for each in receipts})
        steps = plan.steps
        tagged = (e for e in steps.values() if e.resource and CHOSEN.encode() in e.resource.raw)
        if patients := {step.subject for step in tagged}:  # the answer finds their ids there
            await self._node.resources.whole(patients)
        result = {}
        for at, (number, step) in enumerate(steps.items(), 1):
            if at % STEPS_A_SLICE == 0:
                await yield_to_loop()
            result[number] = self._entry_response(step, plan, receipts)
            person = step.resource if step.change.type == PATIENT else None
            if person and (warning := await moved_outcome(person.raw)):
                result[number]["outcome"] = warning
            elif step.resource and step.resource.raw in warned:
                result[number]["outcome"] = still_pregnant_outcome()
        return result

    async def _planned(self, written: Iterable[Change], base: str) -> tuple[Plan, dict[int, Step]]:
        """The submission, and the steps as they were sent."""
        steps = {}
        for change in written:
            await yield_to_loop()  # a long life must not hold the loop
            steps[change.number] = await self._step(change, base)
        requested, sent = steps, await self._linked(steps, base, is_final=False)
        steps = await self._recognised(sent)
        _refuse_twice(steps)
        steps = await self._named(await self._linked(steps, base))
        plan = Plan(steps=steps, links=_links(steps))
        await self._subjects(plan)
        await self._decide(plan)
        await self._lead_back(plan)
        await self._let_go(plan)
        await self._draft(plan)
        await self._note_numbers(plan, requested)
        return plan, sent

    def _gone(self, plan: Plan) -> dict[bytes, list[bytes]]:
        """The patients about whom something is written, each with the records that give way."""
        gone: dict[bytes, list[bytes]] = {}
        for step in (plan.steps[number] for number in plan.ends):
            gone.setdefault(step.subject, []).extend([step.row.record] if step.row else ())
        gone.pop(directory_of(self._node) or b"", None)
        return gone

    async def _write(self, plan: Plan, sent: Mapping[int, Step]) -> list[Receipt]:
        is_noted = plan.said or plan.rows or plan.filed
        local = partial(self._remembered, plan) if is_noted else None
        receipts = await self._node.submit_drafts(plan.drafts, local=local) if plan.drafts else []
        await self._writing.must_hold(*receipts)
        await self._answer_tasks(plan, receipts)
        for number, step in sent.items():
            now = plan.steps[number]
            if step.resource and step.change.type == PATIENT and not now.resource:
                await self._writing.way_back.announce_death(now.subject, step.resource.raw)
        return receipts

    async def _review(self, steps: Iterable[Step], records: set[bytes]) -> set[bytes]:
        """Let the gate see what was written as given.

        Returns the closed ends of pregnancies of which entries stay open.
        """
        warned = set()
        written: dict[bytes, list[Resource]] = {}
        for step in steps:
            if step.row:
                await self._node.hooks.follow_readings([step.row.record])
            if step.resource:
                written.setdefault(step.subject, []).append(step.resource)
        written.pop(directory_of(self._node) or b"", None)
        for patient, resources in written.items():
            await self._node.medicines.review_stored(patient, resources, records)
            for each in resources:
                if await self._node.closing.close_pregnancies(patient, [each]):
                    warned.add(each.raw)
        return warned

    # --- looking ------------------------------------------------------------------------------

    async def _step(self, change: Change, base: str) -> Step:
        kind, _, rest = change.url.partition("?")
        kind, _, name = kind.strip("/").partition("/")
        try:
            if rest and name:
                raise RestError(400, f"search: this condition is not known for {change.method}")
            if change.method == "POST" and name:  # Android's library adds the phone's own id
                if not can_be_chosen(name):
                    raise RestError(405, f"{kind}: nothing is done at this address in this way")
                name = ""
            name = await self._writing.ids.own(kind, name)
            is_new = change.method == "PUT" and can_be_chosen(name) and not change.match
            if change.method == "DELETE":
                row = await self._writing.deletable(kind, name, change.match, rest, base)
                return Step(change=change, row=row)
            unless, row, raw = change.unless or rest, None, change.raw
            if unless:
                row = await self._writing.found(kind, unless, base, change.match)
            if change.method == "POST" and row:
                return Step(change=change, row=row)
            if not is_new and (meant := row.id if row else name):
                row = await self._writing.changeable(kind, meant, change.match)
            if change.method == "PATCH":
                if row is None:
                    raise RestError(404, f"{kind}: there is none that fits")
                raw = await self._writing.patched(row, raw)
            resource = await self._writing.checked(kind, raw, base, "resource")
            if name and not self._writing.is_called(resource, name):
                raise InvalidTransaction.of("resource.id", "not the id of the address")
            if change.method == "PUT" and unless and row is None:
                await self._writing.check_not_stored(resource)
            if is_new:
                resource = self._writing.as_chosen(resource, name)
            if row and self._store.is_derived(row):
                check_task(self._node, row, resource.raw)
                return Step(change=change, row=row, task=resource)
            if row and unless and await self._writing.is_stale(row, resource):
                return Step(change=change, row=row)
            if row:
                if (said := await self._writing.changed(row, resource)) is None:
                    return Step(change=change, row=row)
                resource = said
            await check_days(self._node, resource, {}, "resource")
        except (RestError, InvalidTransaction) as error:
            status = error.status if isinstance(error, RestError) else 400
            raise RestError(status, f"{change.path}.{error}", hint=error.hint) from None
        return Step(change=change, resource=resource, row=row)

    async def _recognised(self, sent: Mapping[int, Step]) -> dict[int, Step]:
        """The same, where referred patients, and what was written of them, are there already."""
        steps, links, numbers, writing = dict(sent), _links(sent), list(sent), self._writing
        for index, number in sorted(
            enumerate(numbers), key=lambda e: steps[e[1]].change.type != PATIENT
        ):
            await yield_to_loop()
            step, patient = steps[number], None
            if step.resource is None or step.row:
                continue
            if isinstance(to := links.find(step.resource.patient or "", index), int):
                if (beside := steps[numbers[to]].row) is None:
                    continue
                patient = beside.patient
            once = step.change.method == "POST" and bool(step.change.unless)
            is_change = once or step.change.method == "PUT"
            if row := await writing.known(step.resource, is_change=is_change, patient=patient):
                is_newer = not once and await writing.is_newer(row, step.resource)
                steps[number] = replace(step, row=row, resource=step.resource if is_newer else None)
        for index, step in enumerate(list(steps.values())):
            if step.resource and step.row and writing.way_back.is_referred(step.row.patient):
                if is_withdrawn(step.resource.raw):
                    continue
                # A new version brings back the parts that an earlier one dropped.
                found = (links.find(name, index) for name in references(step.resource.raw))
                for number in (numbers[to] for to in found if isinstance(to, int)):
                    row = steps[number].row
                    if row and writing.way_back.is_gone(row.patient, bytes.fromhex(row.id)):
                        steps[number] = sent[number]
        return steps

    async def _let_go(self, plan: Plan) -> None:
        """Draft the withdrawal of what referred patients' reports and documents no longer have."""
        way_back, numbers = self._writing.way_back, list(plan.steps)
        written: dict[bytes, list[tuple[bytes, Said]]] = {}
        deleted: dict[bytes, list[bytes]] = {}

        def find(index: int, reference: str) -> Said | bytes | str:
            to = plan.links.find(reference, index)
            return to if isinstance(to, str) else plan.said.get(numbers[to], reference)

        async for index, (number, step) in self._node.desk.paced(enumerate(plan.steps.items())):
            first = bytes.fromhex(step.row.id) if step.row else b""
            if said := plan.said.get(number):
                plan.said[number] = way_back.with_contents(said, first, partial(find, index))
                written.setdefault(step.subject, []).append((first, plan.said[number]))
            elif first and step.change.method == "DELETE" and way_back.is_referred(step.subject):
                deleted.setdefault(step.subject, []).append(first)
        for patient in written | deleted:
            along = await way_back.withdrawals(
                patient, written.get(patient, ()), deleted.get(patient, ())
            )
            plan.drafts += along.drafts
            plan.rows += along.rows

    async def _lead_back(self, plan: Plan) -> None:
        """Note what is about referred patients, and free of its frame what their keys seal."""
        node, way_back, numbers = self._node, self._writing.way_back, list(plan.steps)
        written: dict[bytes, dict[int, Resource]] = {}
        for number, step in plan.steps.items():
            if step.resource and step.resource.type != PATIENT and step.subject not in plan.rings:
                written.setdefault(step.subject, {})[number] = step.resource
        for patient, own in ((e, own) for e, own in written.items() if way_back.is_referred(e)):
            plan.said |= {n: await way_back.said(patient, each) for n, each in own.items()}
            if not lacks_keys(node, patient, list(own.values())):
                continue
            plan.frameless.add(patient)
            ids = {n: lasting_id(patient, replace(e, id=None), "") for n, e in own.items()}
            async for number, resource in node.desk.paced(own.items(), 16):
                index = numbers.index(number)
                found = {name: plan.links.find(name, index) for name in references(resource.raw)}
                beside = {name: numbers[to] for name, to in found.items() if isinstance(to, int)}
                led = {name: f"{own[n].type}/{ids[n]}" for name, n in beside.items() if n in own}
                alone = await in_thread_if_large(
                    len(resource.raw), self_contained, resource, patient, ids[number], led
                )
                plan.steps[number] = replace(plan.steps[number], resource=alone)

    async def _note_numbers(self, plan: Plan, requested: Mapping[int, Step]) -> None:
        """Note the new resources that name their patient by a number, or by a Patient with one."""
        links, listed = _links(requested), list(requested.values())
        people: dict[int, bytes] = {}
        async for index, (number, step) in self._node.desk.paced(enumerate(requested.items()), 16):
            now, resource = plan.steps[number], step.resource
            if not (resource and now.resource) or now.row or resource.type == PATIENT:
                continue
            to = links.find(resource.patient or "", index)
            if isinstance(to, int) and listed[to].change.type == PATIENT:
                if to not in people:
                    raw = listed[to].change.raw or b"{}"
                    people[to] = sent_person(
                        await in_thread_if_large(len(raw), json_members_of, raw), now.subject
                    )
                person = people[to]
            else:
                numbers = await in_thread_if_large(len(resource.raw), subject_numbers, resource.raw)
                person = numbered_person(numbers) if numbers else b""
            if person:
                plan.filed[number] = FiledRecord(
                    first=b"", type=resource.type, url=step.change.name, person=person
                )

    def _remembered(self, plan: Plan, ids: Sequence[bytes]) -> list[tuple[bytes, bytes | None]]:
        filed = (
            (plan.steps[number].subject, replace(each, first=ids[plan.ends[number]]))
            for number, each in plan.filed.items()
        )
        rows = [*plan.rows, *filed_rows(self._node, filed)]
        for number, said in plan.said.items():
            first = bytes.fromhex(row.id) if (row := plan.steps[number].row) else b""
            rows += self._writing.way_back.rows(said, ids[plan.ends[number]], first)
        return rows

    async def _answer_tasks(self, plan: Plan, receipts: Sequence[Receipt]) -> None:
        """Change referrals' Tasks, whose outputs may name what was just written."""
        result = (
            (step.change.name, self._entry_response(step, plan, receipts))
            for step in plan.steps.values()
        )
        tasks = {number: step for number, step in plan.steps.items() if step.task}
        led = {n: e.get("location", "").partition("/_history")[0] for n, e in result if tasks and n}
        for number, step in tasks.items():
            assert step.task and step.row  # noqa: PT018
            await self._writing.task_changed(
                step.row, replace(step.task, raw=led_to(step.task.raw, led))
            )
            plan.steps[number] = replace(step, row=await self._store.row("Task", step.row.id))

    async def _linked(
        self, steps: Mapping[int, Step], base: str, *, is_final: bool = True
    ) -> dict[int, Step]:
        """The same, references led to what is there already: by a search, or by an entry that found
        what it would have written. Unless ``is_final``, only searches that find something count.
        """
        known = {
            step.change.name: f"{step.row.type}/{step.row.id}"
            for step in steps.values()
            if step.row and step.change.name and is_final
        }
        found = {}
        for number, step in steps.items():
            await yield_to_loop()
            if step.resource is None or not (is_final or b"?" in step.resource.raw):
                found[number] = step
                continue
            written = await in_thread_if_large(
                len(step.resource.raw), references, step.resource.raw
            )
            led = {name: known[name] for name in written if name in known}
            for name in written:
                if requested := read_search(name):
                    if name not in known:
                        row = await self._writing.only(requested[0], name, base, withdrawn=False)
                        if row is None and not is_final:
                            continue
                        if row is None:
                            text = f"{step.change.path}.resource: a reference finds nothing"
                            raise RestError(412, text, hint="write what it refers to first")
                        known[name] = f"{row.type}/{row.id}"
                    led[name] = known[name]
            resource = step.resource
            if led:
                resource = replace(resource, raw=led_to(resource.raw, led))
            found[number] = replace(step, resource=resource)
        return found

    async def _named(self, steps: dict[int, Step]) -> dict[int, Step]:
        """The same, with the names of the drugs and devices that resources refer to."""
        links, listed = _links(steps), list(steps.values())
        changed = {f"{step.row.type}/{step.row.id}": step for step in listed if step.row}

        def beside(index: int, reference: str) -> bytes | None:
            to = links.find(reference, index)
            step = listed[to] if isinstance(to, int) else changed.get(reference)
            thing = step.resource if step else None
            return thing.raw if thing and thing.type in THINGS else None

        found = dict(steps)
        for index, step in enumerate(listed):
            if index % STEPS_A_SLICE == 0:
                await yield_to_loop()
            if step.resource:
                resource = await self._writing.named(step.resource, partial(beside, index))
                found[step.change.number] = replace(step, resource=resource)
        return found

    async def _decide(self, plan: Plan) -> None:
        """Give each resource its final category."""
        written = {number: step for number, step in plan.steps.items() if step.resource}
        pairs = [(step.subject, step.resource) for step in written.values() if step.resource]
        decided = await decide_each(self._node, pairs, _links(written).find)
        found: dict[bytes, list[ArrivingResource]] = {}
        for (number, step), resource in zip(written.items(), decided, strict=True):
            old = step.row.record if step.row else b""
            each = ArrivingResource(place=number, resource=resource, supersedes=old)
            found.setdefault(step.subject, []).append(each)
        async for patient, some in self._node.desk.paced(found.items(), 16):
            filed = await self._node.closing.with_pregnancy_ends(
                patient, some, is_new=patient in plan.rings, only_recent=False
            )
            for each, resource in zip(some, filed, strict=True):
                plan.steps[each.place] = replace(plan.steps[each.place], resource=resource)

    async def _subjects(self, plan: Plan) -> None:
        """Whose record each resource goes to; keys of patients who are new.

        Raises ``InvalidTransaction`` if one is in the record of another than its patient.
        """
        numbers = list(plan.steps)
        patients = self._node.patients
        for number, step in plan.steps.items():
            if step.row:
                plan.steps[number] = replace(step, subject=step.row.patient)
            elif step.resource and step.resource.type == PATIENT:
                pseudonym = patients.new_pseudonym()
                plan.rings[pseudonym] = patients._new_ring(pseudonym)
                plan.steps[number] = replace(step, subject=pseudonym)
        for index, number in enumerate(numbers):
            await yield_to_loop()
            step = plan.steps[number]
            if step.resource is None or step.resource.type == PATIENT:
                continue
            raw = step.resource.raw
            named = subjects_of(await self._node.desk.by_size(len(raw), msgspec.json.decode, raw))
            to = plan.links.find(named[0].reference, index) if named else ""
            beside = plan.steps[numbers[to]] if isinstance(to, int) else None
            if step.row:
                if beside and beside.subject in plan.rings:
                    raise InvalidTransaction(
                        say(
                            "{0}.resource.{1}: it is in another patient's record",
                            step.change.path,
                            named[0].path,
                        ),
                        hint="write it as a new resource",
                    )
                continue
            if beside and beside.change.type == PATIENT:
                subject: bytes | None = beside.subject
            elif beside:
                subject = None
            else:
                subject = await self._writing.subject(step.resource)
            subject = subject or await self._writing.directory()
            plan.steps[number] = replace(step, subject=subject)
        await self._compare(plan)

    async def _compare(self, plan: Plan) -> None:
        """Refuse what does not fit the known patient in whose record it would be."""
        written: dict[bytes, list[BundleEntry]] = {}
        for number, step in plan.steps.items():
            if step.resource and step.resource.type != PATIENT and step.subject not in plan.rings:
                path = f"{step.change.path}.resource"
                entry = BundleEntry(index=number, path=path, full_url="", resource=step.resource)
                written.setdefault(step.subject, []).append(entry)
        written.pop(directory_of(self._node) or b"", None)
        for patient, entries in written.items():
            await check_entries(self._node, patient, entries, {})

    # --- writing ------------------------------------------------------------------------------

    async def _draft(self, plan: Plan) -> None:
        """What is to be submitted: what is deleted, new patients, the rest, and the frames."""
        patients = self._node.patients
        people = [n for n, step in plan.steps.items() if step.subject in plan.rings]
        people = [n for n in people if plan.steps[n].change.type == PATIENT]
        for number, step in plan.steps.items():
            if step.change.method == "DELETE" and step.row:
                plan.drafts += await self._writing.deletion(step.row)
                plan.ends[number] = len(plan.drafts) - 1
        for number in people:
            step = plan.steps[number]
            assert step.resource is not None  # a new patient
            before, ring = len(plan.drafts), plan.rings[step.subject]
            person, notes = await patients._secret_details.split(step.resource, step.subject)
            ahead = await patients._sealed_person(person, step.subject, ring)
            plan.drafts += patients._registration(
                person, step.subject, ring=ring, before=before, ahead=ahead
            )
            plan.ends[number] = len(plan.drafts) - 1
            plan.drafts += patients._secret_details.first_notes(
                step.subject, notes, ring, before=len(plan.drafts)
            )
        new = {n: s for n, s in plan.steps.items() if s.resource and not s.row and n not in people}
        new = {n: s for n, s in new.items() if not await self._went_back(plan, n)}
        for step in new.values():
            if step.subject not in plan.rings:
                plan.rings[step.subject] = patients._ring(step.subject)
        sealed = await asyncio.to_thread(lambda: [self._sealed(plan, s) for s in new.values()])
        for (number, step), draft in zip(new.items(), sealed, strict=True):
            refs, before = patients._refs(step.subject), len(plan.drafts)
            plan.drafts += record_drafts(draft, step.subject, refs, before=before)
            plan.ends[number] = len(plan.drafts) - 1
        for number, step in plan.steps.items():
            if step.resource and step.row:
                plan.drafts += amendment(
                    self._node,
                    step.row.record,
                    step.resource,
                    step.subject,
                    reason=CHANGED,
                    before=len(plan.drafts),
                    sealed=await sealed_ahead(
                        self._node, step.row.record, step.resource, step.subject
                    ),
                )
                plan.ends[number] = len(plan.drafts) - 1
        plan.drafts += self._frames(plan)

    async def _went_back(self, plan: Plan, number: int) -> bool:
        """Draft a new resource as a referral's result, if its own key is missing here."""
        node, patient, resource = (
            self._node,
            plan.steps[number].subject,
            plan.steps[number].resource,
        )
        if resource is None or patient not in plan.frameless:
            return False
        if referral := referral_for_return(node, patient, resource.category):
            ahead, at = await sealed_result(node, patient, referral, resource), len(plan.drafts)
            plan.drafts += result_drafts(node, patient, referral, resource, before=at, ahead=ahead)
            plan.ends[number] = len(plan.drafts) - 1
        return bool(referral)

    def _sealed(self, plan: Plan, step: Step) -> RecordDraft:
        assert step.resource is not None  # nothing else is sealed
        return self._seal(step.resource, step.subject, plan.rings[step.subject])

    def _seal(self, resource: Resource, subject: bytes, ring: KeyRing) -> RecordDraft:
        return record_sealer(self._node, subject, ring)(resource)

    def _frames(self, plan: Plan) -> Iterator[Draft]:
        """For each record: what its resources, and those that they lead to, were called."""
        numbers = list(plan.steps)
        led: dict[bytes, dict[int, None]] = {}
        for index, step in enumerate(plan.steps.values()):
            if step.resource is None or step.subject in plan.frameless:
                continue
            for name in references(step.resource.raw):
                to = plan.links.find(name, index)
                if isinstance(to, int):
                    beside = led.setdefault(step.subject, {})
                    beside.update(dict.fromkeys((numbers[index], numbers[to])))
        for subject, named in led.items():
            called = [n for n in named if n in plan.ends and plan.steps[n].resource]
            for at in range(0, len(called), FRAME_MAX):
                yield self._frame(plan, subject, called[at : at + FRAME_MAX])

    def _frame(self, plan: Plan, subject: bytes, named: Sequence[int]) -> Draft:
        steps = [plan.steps[number] for number in named]
        bundle = Bundle(
            type="collection",
            entries=tuple(
                BundleEntry(index=n, path="", full_url=step.change.name, resource=step.resource)
                for n, step in enumerate(steps)
                if step.resource
            ),
            pieces=frame([step.change.name for step in steps]),
        )
        ring = plan.rings.get(subject) or self._node.patients._ring(subject)

        def body(ids: Sequence[bytes]) -> RecordAdd:
            skeleton = bundle.skeleton([ids[plan.ends[number]] for number in named])
            return self._seal(skeleton, subject, ring).added()

        return Draft(body=body, subject=subject, refs=self._node.patients._refs(subject))

    def _entry_response(
        self, step: Step, plan: Plan, receipts: Sequence[Receipt]
    ) -> dict[str, Any]:
        """The response to an entry."""
        kind, row = step.change.type, step.row
        end = plan.ends.get(step.change.number)
        if step.change.method == "DELETE":
            return {"status": STATUSES[204]}
        if end is None:
            assert row is not None  # it was found
            name, version, updated = row.id, row.version, row.updated_ms
        else:
            entry = receipts[end].entry
            version, updated = entry.id.hex(), entry.envelope.hlc >> 16
            name = row.id if row else step.subject.hex() if kind == PATIENT else version
        return {
            "status": STATUSES[200 if row else 201],
            "location": f"{kind}/{name}/_history/{version}",
            "etag": f'W/"{version}"',
            "lastModified": instant(updated),
        }


def _refuse_twice(steps: Mapping[int, Step]) -> None:
    """Refuse entries whose different conditions found the same resource to change."""
    seen: dict[str, Change] = {}
    for step in steps.values():
        if step.row and step.change.method != "POST":
            change, other = step.change, seen.setdefault(step.row.id, step.change)
            if other is not change:
                raise InvalidTransaction(
                    say("{0}: it writes what {1} writes", change.path, other.path)
                )


def _links(steps: Mapping[int, Step]) -> Links:
    """Entries as references between them see them."""
    return Links(
        [
            Place(
                url=step.change.name,
                type=step.change.type,
                id=(step.resource.id if step.resource else None) or "",
            )
            for step in steps.values()
        ]
    )
