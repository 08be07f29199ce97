"""Resources written over FHIR: each a signed transaction in a patient's sealed record.

Rule of this file: a resource goes into the record of the patient whom it names as its subject, or
is refused; what is about no patient goes to the node's directory. A condition is checked and the
change written under one lock. Implements ``spec/fhir-rest.md``, clauses 9 to 12.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlencode

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import InvalidTransaction, Locked
from p2pmed.functions.local import put_rows
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.exchange.fhir_server.path_patch import is_path_patch, path_patched
from p2pmed.medical.exchange.fhir_server.requests import version_of
from p2pmed.medical.exchange.fhir_server.search_results import Searching
from p2pmed.medical.exchange.fhir_server.store import PATIENT, Given, Store, is_given
from p2pmed.medical.exchange.fhir_server.tasks import change_task, check_task
from p2pmed.medical.exchange.resources import (
    AND_DELETED,
    DELETED,
    REDACTED,
    ResourceIndexRow,
    ResourceState,
    directory_of,
)
from p2pmed.medical.fhir.json import canonical_json, encode_json, parse_json
from p2pmed.medical.fhir.references import (
    is_uuid,
    parse_fhir_reference,
    read_search,
    reference_spellings,
)
from p2pmed.medical.fhir.resources import Resource, read_resource
from p2pmed.medical.fhir.rest.changes import check_size
from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.medical.fhir.rest.parameters import parameters, resource_types
from p2pmed.medical.fhir.rest.patches import patched, unwrapped
from p2pmed.medical.fhir.rest.reference_names import THINGS, nameless, with_names, without_names
from p2pmed.medical.fhir.rest.search_parser import escaped, pairs_of
from p2pmed.medical.fhir.rest.served_resources import (
    CHOSEN,
    Version,
    given,
    led_to,
    references,
    taken,
    unlabelled,
    with_chosen,
)
from p2pmed.medical.fhir.schema import masked
from p2pmed.medical.fhir.subject import subjects_of
from p2pmed.medical.fhir.versions import is_partial
from p2pmed.medical.patient.importing import (
    Earlier,
    FiledRecord,
    ImportJournal,
    WayBack,
    Withdrawals,
    by_number,
    check_record,
    directory,
    filed_rows,
    following_up,
    journal_key,
    numbered_person,
    subject_numbers,
    tied_to,
)
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.access.record_category import decide_categories, with_chosen_category
from p2pmed.medical.record.access.returned_records import CORRECTED, returned_entry
from p2pmed.medical.record.records import RecordRetract, all_record_versions, record_row
from p2pmed.medical.record.retractions import amendment, retraction, sealed_ahead
from p2pmed.medical.supply.medicines.imported_orders import REVIEWED
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import with_predecessors
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.node_types import Node


CHANGED: Final = CORRECTED
"""The reason of an amendment by PUT."""
_WITHHELD: Final = REDACTED | {"tag": [REDACTED["security"][0] | {"code": "SUBSETTED"}]}
"""The tag keeps a client from writing it back in the record's place."""


class Writing:
    """Writes, changes and deletes single resources."""

    def __init__(self, node: Node, store: Store, searching: Searching) -> None:
        self._node = node
        self._store = store
        self._find = searching.find
        self.ids: Final = ChosenIds(node)
        self.way_back: Final = WayBack(node)
        self.one_by_one: Final = asyncio.Lock()
        """Held from checking a condition until the change is written and read for the answer."""

    async def create(
        self, kind: str, raw: bytes, base: str, unless: str = ""
    ) -> tuple[Given, bool]:
        """Write a new resource, and whether it is new.

        ``unless`` is a search: what it finds is given instead. Raises ``RestError`` (412 if it
        finds several) or ``InvalidTransaction`` that names the element.
        """
        resource = await self.checked(kind, raw, base)
        async with self.one_by_one:
            if unless and (row := await self.only(kind, unless, base)):
                return await self._store.read(kind, row.id), False
            return await self._written(resource, is_change=False, once=bool(unless))

    async def _written(
        self, resource: Resource, *, is_change: bool, once: bool = False
    ) -> tuple[Given, bool]:
        """Write a resource that no id or search has found, and whether it is new.

        Of a referred patient it may still be known, as ``known`` tells.
        """
        kind, receipt = resource.type, None
        if row := await self.known(resource, is_change=is_change or once):
            if kind == PATIENT:
                await self.way_back.announce_death(row.patient, resource.raw)
            elif not once and await self.is_newer(row, resource):
                receipt = await self._went_back(row.patient, await self.named(resource), row)
            return await self._now(kind, row.id, receipt, resource), False
        if kind == PATIENT:
            patient, receipt = await self._node.patients.register(resource.raw, another_person=True)
            return await self._now(kind, patient.hex(), receipt), True
        receipt = await self._add(resource)
        return await self._now(kind, receipt.id.hex(), receipt), True

    async def known(
        self, resource: Resource, *, is_change: bool, patient: bytes | None = None
    ) -> ResourceIndexRow | None:
        """The referred patient whom a Patient means, or what another resource repeats or corrects.

        Raises ``UnclearIdentity`` if a person must say who the patient is.
        """
        if resource.type == PATIENT:
            found = await self._node.intake.referred(resource.raw)
            return await self._store.row(PATIENT, found.hex()) if found else None
        with suppress(RestError):  # it is refused where it is written
            patient = patient or await self.subject(resource)
        if not patient or not self.way_back.is_referred(patient):
            return None
        said = await self.way_back.said(patient, await self.named(resource))
        is_change = is_change or said.is_correction
        earlier = self.way_back.earlier(said, is_change=is_change)
        return await self._row_of(patient, resource.type, earlier) if earlier else None

    async def is_newer(self, row: ResourceIndexRow, resource: Resource) -> bool:
        """Whether a resource that is ``known`` says something new."""
        if resource.type == PATIENT:
            return False
        said = await self.way_back.said(row.patient, await self.named(resource))
        earlier = self.way_back.earlier(said)
        return earlier is not None and not earlier.is_current

    async def _row_of(self, patient: bytes, kind: str, earlier: Earlier) -> ResourceIndexRow | None:
        """The row of what was written here, also if it has closed since; none if it is deleted."""
        await self._store.index.whole([patient])
        if row := self._store.index.table.row(kind, earlier.first.hex()):
            return None if row.how is ResourceState.DELETED else row
        if (entry := self._node.find(earlier.newest)) is None or entry.is_blank:
            return None
        return ResourceIndexRow(
            type=kind,
            id=earlier.first.hex(),
            patient=patient,
            record=entry.id,
            version=entry.id.hex(),
            updated_ms=entry.envelope.hlc >> 16,
            how=ResourceState.HOLDS,
            marks=(),
        )

    async def _own_row(self, kind: str, name: str) -> ResourceIndexRow:
        """As ``Store.row``, and also what this device wrote under a referral that has ended."""
        try:
            return await self._store.row(kind, name)
        except RestError:
            patient = self._store.owner(kind, name)
            is_referred = patient and self.way_back.is_referred(patient)
            earlier = (
                patient
                and is_referred
                and self.way_back.written(patient, kind, bytes.fromhex(name))
            )
            if patient and earlier and (row := await self._row_of(patient, kind, earlier)):
                return row
            raise

    async def _went_back(
        self, patient: bytes, resource: Resource, row: ResourceIndexRow | None
    ) -> Receipt:
        """Write a resource about a referred patient, in the place of ``row`` or as a new one."""
        node, said = self._node, await self.way_back.said(patient, resource)
        await check_record(node, patient, resource, {}, amends=row is not None)
        [resource] = await decide_categories(node, patient, [resource])
        earlier = Earlier(first=bytes.fromhex(row.id), newest=row.record) if row else None
        with following_up(node.desk, {patient: ()}):
            receipt = await self.way_back.write(resource, said, earlier)
            await node.closing.close_pregnancies(patient, [resource])
            return await self._reviewed(receipt, patient, resource)

    def withheld(self, error: RestError, kind: str, name: str) -> Given:
        """A resource without content, for an id that this device gave to a referred patient's
        record which has closed since. Raises ``error`` for any other.
        """
        node, patient = self._node, self._store.owner(kind, name)
        if error.status != 404 or not patient or not is_given(patient, kind):
            raise error
        earlier = self.way_back.written(patient, kind, bytes.fromhex(name))
        entry = earlier and node.find(earlier.newest)
        if not (earlier and entry) or entry.is_blank or not node.desk.reads_records():
            raise error
        if self.way_back.is_gone(patient, earlier.first):
            raise RestError(410, f"{kind}: this was deleted")
        version, updated_ms = entry.id.hex(), entry.envelope.hlc >> 16
        result = Version(type=kind, id=name, version=version, updated_ms=updated_ms)
        raw = given(encode_json({"resourceType": kind, "meta": _WITHHELD, **masked(kind)}), result)
        return Given(type=kind, id=name, version=version, updated_ms=updated_ms, raw=raw)

    async def only(
        self, kind: str, requested: str, base: str, *, withdrawn: bool = True
    ) -> ResourceIndexRow | None:
        """The one resource that a search finds, if any. Raises ``RestError`` if there are more.

        What was entered in error counts: else a message that is sent again would bring it back.
        """
        rows = await self._find(
            kind, await self.ids.condition(kind, requested), base, withdrawn=withdrawn
        )
        if (
            len(rows) > 1
            and kind == PATIENT
            and not withdrawn
            and (search := read_search(requested))
        ):
            node = self._node  # a reference by number means the patient who is tied to it
            journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))
            tied = tied_to(node, journal, [search[1]])
            rows = [each for each in rows if each.patient in tied] or rows
        if len(rows) > 1:
            raise RestError(412, f"{kind}: {len(rows)} fit", code="multiple-matches")
        return rows[0] if rows else None

    async def checked(self, kind: str, raw: bytes, base: str, path: str = "") -> Resource:
        """What a client sent, if it can be kept; ``path`` is where it stands in a larger document.

        Raises ``RestError`` or ``InvalidTransaction`` that names the element.
        """
        size = len(raw)
        check_size(raw)
        resource = await in_thread_if_large(size, read_resource, raw, path)
        if resource.type != kind:
            raise InvalidTransaction.of(
                "resourceType", "it is a {0}, sent as a {1}", resource.type, kind
            )
        if kind not in resource_types():
            raise RestError(405, f"{kind}: this type is not kept here")
        if await in_thread_if_large(size, is_partial, raw):
            raise RestError(
                422, "meta.tag: elements were left out of this copy", hint="read the whole resource"
            )
        # The server's own address may be another tomorrow.
        written = await in_thread_if_large(size, references, raw)
        led = {name: name.removeprefix(base) for name in written if name.startswith(base)}
        led |= await self.ids.links(raw, base)
        stored = await in_thread_if_large(size, lambda: with_chosen(led_to(raw, led), ()))
        return resource if stored == raw else await in_thread_if_large(size, read_resource, stored)

    def as_chosen(self, resource: Resource, name: str) -> Resource:
        """A new resource with the id that its client chose. Raises ``InvalidTransaction``."""
        if resource.id != name:
            raise InvalidTransaction(say("{0}.id: not the id that it is sent to", resource.type))
        return read_resource(with_chosen(resource.raw, [self.ids.tag(name)]))

    def is_called(self, resource: Resource, name: str) -> bool:
        """Whether a resource has the id ``name``, or the one that was chosen for it."""
        return resource.id in (name, self.ids.chosen(resource.type, name))

    async def named(
        self, resource: Resource, beside: Callable[[str], bytes | None] = lambda _: None
    ) -> Resource:
        """A resource with the name of the drug or device that it refers to; ``beside`` gives what
        is written together with it.
        """
        size = len(resource.raw)
        raw = await in_thread_if_large(size, lambda: without_names(resource.raw, only_stale=True))
        unnamed = await in_thread_if_large(size, lambda: list(nameless(raw)))
        things = {to: thing for to in unnamed if (thing := beside(to) or await self._thing(to))}
        made = await in_thread_if_large(size, with_names, raw, things)
        return (
            resource
            if made is resource.raw
            else await in_thread_if_large(size, read_resource, made)
        )

    async def _thing(self, reference: str) -> bytes | None:
        """The drug or device of this server that a reference means, even if it was deleted."""
        pointer = parse_fhir_reference(reference)
        if pointer is None or pointer.base or pointer.type not in THINGS:
            return None
        try:
            versions = await self._store.history(pointer.type, pointer.id)
        except RestError:
            return None
        meant = reference.partition("/_history/")[2]
        return next((e.raw for e in versions if e.raw and meant in ("", e.version)), None)

    async def _add(self, resource: Resource) -> Receipt:
        resource = await self.named(resource)
        patient = await self.subject(resource)
        node = self._node
        if patient is None:
            drafts = node.patients._addition(resource, await self.directory())
            return (await node.submit_drafts(drafts))[-1]
        if self.way_back.is_referred(patient):
            receipt = await self._went_back(patient, resource, None)
        else:
            with following_up(node.desk, {patient: ()} if resource.type in REVIEWED else {}):
                receipt = await node.patients.add(resource.raw, patient=patient)
                await self._reviewed(receipt, patient, resource)
        if numbers := await in_thread_if_large(len(resource.raw), subject_numbers, resource.raw):
            filed = FiledRecord(
                first=receipt.id, type=resource.type, person=numbered_person(numbers)
            )
            put_rows(node.desk.disk, filed_rows(node, [(patient, filed)]))
            await node.desk.flush()
        return receipt

    async def subject(self, resource: Resource) -> bytes | None:
        """The patient that a resource is about; ``None`` if it is about none.

        Raises ``RestError`` if nobody here is called so.
        """
        named = await in_thread_if_large(
            len(resource.raw), lambda: subjects_of(parse_json(resource.raw, "document"))
        )
        if not named or named[0].type not in ("", PATIENT):
            return None
        one = named[0]
        pointer = parse_fhir_reference(one.reference)
        found = pointer and not pointer.base and self._store.owner(PATIENT, pointer.id)
        if found:
            return found
        journal = ImportJournal(
            self._node.inner.world.disk, journal_key(self._node.keys.signing_seed)
        )
        people = {
            who for name in reference_spellings(one.reference) for who in journal.referred(name)
        }
        if not people and one.number:
            system, _, value = one.number.partition("|")
            number = urlencode({"identifier": f"{escaped(system)}|{escaped(value)}"})
            people = {row.patient for row in await self._find(PATIENT, number)}
            closed = filter(self.way_back.is_referred, journal.referred(by_number(one.number)))
            people = people or set(closed)
        if len(people) > 1:  # the facility's own registration has a tied number too
            numbers = await in_thread_if_large(len(resource.raw), subject_numbers, resource.raw)
            people = set(tied_to(self._node, journal, numbers)) or people
        if len(people) != 1:
            raise RestError(
                422,
                f"{resource.type}.{one.path}: nobody who is registered here is called so",
                hint='write the Patient first, and refer to it: {"reference": "Patient/..."}',
            )
        return people.pop()

    async def directory(self) -> bytes:
        """Where what is about no patient is kept; it is opened with the first such resource."""
        known = directory_of(self._node)
        if known is not None:
            return known
        pseudonym = self._node.patients.new_pseudonym()
        journal = ImportJournal(
            self._node.inner.world.disk, journal_key(self._node.keys.signing_seed)
        )
        row = journal.opened_directory(pseudonym)
        drafts = self._node.patients._registration(directory(), pseudonym)
        await self._node.submit_drafts(drafts, local=lambda ids: [row])
        return pseudonym

    # --- changing -----------------------------------------------------------------------------

    async def update(
        self, kind: str, name: str, raw: bytes, base: str, match: str = "", *, patch: bool = False
    ) -> tuple[Given, bool]:
        """Write a new version in the place of the one that holds; nothing if it says the same.

        ``raw`` is the resource, or a ``patch`` of it; ``match`` is the version that it was made
        from. Tells also whether it is new, by an id that the client chose. Raises ``RestError``.
        """
        async with self.one_by_one:
            name = await self.ids.own(kind, name)
            if can_be_chosen(name) and not patch and not match:
                resource = self.as_chosen(await self.checked(kind, raw, base), name)
                return await self._written(resource, is_change=True)
            receipt = await self._updated(kind, name, raw, base, match, patch=patch)
            sent = None if patch or receipt else await self.checked(kind, raw, base)
            return await self._now(kind, name, receipt, sent), False

    async def _now(
        self, kind: str, name: str, receipt: Receipt | None, sent: Resource | None = None
    ) -> Given:
        """A resource after a change, if any. Raises ``RestError`` if a rule refused that."""
        if receipt is not None:
            await self.must_hold(receipt)
        if sent and self._is_closed(row := await self._own_row(kind, name)):
            version = Version(type=kind, id=name, version=row.version, updated_ms=row.updated_ms)
            raw = await in_thread_if_large(len(sent.raw), given, sent.raw, version)
            return Given(
                type=kind,
                id=name,
                version=row.version,
                updated_ms=row.updated_ms,
                raw=raw,
                is_echo=True,
            )
        return await self._store.read(kind, name)

    def _is_closed(self, row: ResourceIndexRow) -> bool:
        return self._store.index.table.row(row.type, row.id) is None and self.way_back.is_referred(
            row.patient
        )

    async def task_changed(self, row: ResourceIndexRow, resource: Resource) -> Receipt | None:
        """Accept or answer the referral whose Task ``row`` is."""
        check_task(self._node, row, resource.raw)
        before = await self._store.read(row.type, row.id)
        receipts = await change_task(self._node, row, before.raw, resource.raw)
        await self.must_hold(*receipts)
        return receipts[-1] if receipts else None

    async def _updated(
        self, kind: str, name: str, raw: bytes, base: str, match: str = "", *, patch: bool
    ) -> Receipt | None:
        """The change itself, under the lock; ``None`` if nothing would change."""
        row = await self.changeable(kind, name, match)
        if patch:
            raw = await self.patched(row, raw)
        resource = await self.checked(kind, raw, base)
        if not self.is_called(resource, name):
            raise InvalidTransaction(say("{0}.id: not the id that it is sent to", kind))
        if self._store.is_derived(row):
            return await self.task_changed(row, resource)
        if (said := await self.changed(row, resource)) is None:
            return None
        said = await self.named(said)
        if kind == PATIENT:
            return await self._node.patients._secret_details.correct(row.patient, said.raw)
        if row.patient == directory_of(self._node):  # it is compared with no patient
            said = with_chosen_category(said, said.category)
            sealed = await sealed_ahead(self._node, row.record, said, row.patient)
            drafts = amendment(
                self._node, row.record, said, row.patient, reason=CHANGED, sealed=sealed
            )
            return (await self._node.submit_drafts(drafts))[-1]
        if self.way_back.is_referred(row.patient):
            return await self._went_back(row.patient, said, row)
        with following_up(self._node.desk, {row.patient: [row.record]}):
            receipt = await self._node.patients.amend(row.record, said.raw, reason=CHANGED)
            return await self._reviewed(receipt, row.patient, said)

    async def _reviewed(self, receipt: Receipt, patient: bytes, resource: Resource) -> Receipt:
        """``receipt``, after the gate has seen what the resource says was given."""
        if receipt.verdict.applied:
            await self._node.medicines.review_stored(patient, [resource], {receipt.id})
        return receipt

    async def patched(self, row: ResourceIndexRow, raw: bytes) -> bytes:
        """What holds, with a patch applied. Raises ``InvalidTransaction``."""
        check_size(raw)
        patch, before = parse_json(raw, "document"), await self._store.read(row.type, row.id)
        if (inner := unwrapped(patch)) is not None:
            check_size(inner)
            patch = parse_json(inner, "document")
        apply = path_patched if is_path_patch(patch) else patched
        known = await parse_record(
            self.ids.answered(before.raw), row.type
        )  # as its client knows it
        return await asyncio.to_thread(lambda: encode_json(apply(known, patch)))

    async def found(self, kind: str, asked: str, base: str, match: str) -> ResourceIndexRow | None:
        """The one resource that a change by a search is for. Raises ``RestError`` (412) if there
        are more, or if there is none though ``match`` names a version.
        """
        row = await self.only(kind, asked, base)
        if row is None and match:
            raise RestError(412, f"{kind}: there is none that fits")
        return row

    async def check_not_stored(self, resource: Resource) -> None:
        """Raise ``RestError`` (409) if a resource that its search did not find has the id of a
        stored one: writing it as a new one would leave both in the record.
        """
        kind = resource.type
        name = await self.ids.own(kind, resource.id or "")
        if name and not can_be_chosen(name) and self._store.owner(kind, name) is not None:
            raise RestError(409, f"{kind}.id: this one exists, and the search does not find it")

    async def changed(self, row: ResourceIndexRow, resource: Resource) -> Resource | None:
        """What ``resource`` would put in the place of what holds; ``None`` if it says the same."""
        if self._is_closed(row):
            said_now = await self.way_back.said(row.patient, resource)
            earlier = self.way_back.earlier(said_now)
            is_known = earlier and earlier.is_current and earlier.first.hex() == row.id
            return None if is_known else read_resource(taken(resource.raw))
        before, tags = await self._store.read(row.type, row.id), self.ids.tags(row.type, row.id)

        def is_same() -> bool:
            held, new = taken(before.raw), canonical_json(taken(resource.raw))
            bare = [unlabelled(held)] if b'"security"' in held else []
            return any(new == canonical_json(each) for each in (held, *bare))

        if await self._node.desk.by_size(len(before.raw) + len(resource.raw), is_same):
            return None
        self._must_keep_orders(row)
        said = await self._store.without_status(row, resource.raw, before.raw)
        by_size = self._node.desk.by_size
        return await by_size(len(said), lambda: read_resource(with_chosen(taken(said), tags)))

    def _must_keep_orders(self, row: ResourceIndexRow) -> None:
        """Raise ``Denied`` unless the user may change orders: they refer to a stored Medication."""
        if row.type == "Medication":
            self._node.desk.require("prescription.issue")

    async def update_found(
        self,
        kind: str,
        raw: bytes,
        base: str,
        requested: str,
        match: str = "",
        *,
        patch: bool = False,
    ) -> tuple[Given, bool]:
        """Update the one resource that a search finds, or write a new one, and whether it is new.

        Raises ``RestError`` (412 if it finds several).
        """
        resource = None if patch else await self.checked(kind, raw, base)
        async with self.one_by_one:
            row = await self.found(kind, requested, base, match)
            if row is None:
                if resource is None:
                    raise RestError(404, f"{kind}: there is none that fits")
                await self.check_not_stored(resource)
                return await self._written(resource, is_change=True)
            if resource is not None:
                if resource.id is not None and not self.is_called(resource, row.id):
                    raise RestError(400, f"{kind}.id: the search finds one of another id")
                if await self.is_stale(row, resource):
                    return await self._now(kind, row.id, None), False
                raw = encode_json({**parse_json(resource.raw, kind), "id": row.id})
            receipt = await self._updated(kind, row.id, raw, base, match, patch=patch)
            return await self._now(kind, row.id, receipt), False

    async def is_stale(self, row: ResourceIndexRow, resource: Resource) -> bool:
        """Whether a change by a search only sends again what a referred patient's resource said."""
        if row.type == PATIENT or not self.way_back.is_referred(row.patient):
            return False
        said = await self.way_back.said(row.patient, await self.named(resource))
        earlier = self.way_back.earlier(said)
        return earlier is not None and earlier.is_current and earlier.first.hex() == row.id

    async def delete(self, kind: str, name: str, match: str, requested: str, base: str) -> None:
        """Retract a resource, unless that was done already. Raises ``RestError``."""
        async with self.one_by_one:
            if row := await self.deletable(kind, name, match, requested, base):
                along, drafts = Withdrawals(), await self.deletion(row)
                if self.way_back.is_referred(row.patient):
                    along = await self.way_back.withdrawals(
                        row.patient, (), [bytes.fromhex(row.id)]
                    )
                receipts = await self._node.submit_drafts(
                    [*drafts, *along.drafts], local=lambda _: along.rows
                )
                await self.must_hold(*receipts)
                await self._node.hooks.follow_readings([row.record])

    async def deletable(
        self, kind: str, name: str, match: str, requested: str, base: str
    ) -> ResourceIndexRow | None:
        """The row of a resource to be deleted, by its id or else by the search ``requested``;
        ``None`` if it was deleted, or the search finds none. Raises ``RestError``.
        """
        if kind == PATIENT:
            raise RestError(
                405,
                "Patient: a patient is not deleted over FHIR",
                hint="`p2pmed patient erase` destroys what a patient wants destroyed",
            )
        row = await (
            self._own_row(kind, name) if name else self.found(kind, requested, base, match)
        )
        if row is None or row.how is ResourceState.DELETED:
            return None
        return await self.changeable(kind, row.id, match)

    async def deletion(self, row: ResourceIndexRow) -> list[Draft]:
        """Drafts that retract every version of a resource: else an older one would hold again. A
        certificate is withdrawn, too.
        """
        self._must_keep_orders(row)
        state, refs, reason = self._node.state(), self._node.consent.refs, DELETED
        if self._store.is_derived(row):
            raise RestError(405, f"{row.type}: a referral is not deleted", hint="reject its Task")
        if returned_entry(self._node, row.record):
            return [retraction(self._node, row.record, row.patient, reason=DELETED)]
        if row.type == "DocumentReference":
            withdrawn = await self._node.certificates.withdrawal(row.record)
            reason = f"{withdrawn}{AND_DELETED}" if withdrawn else DELETED
        return [
            Draft(
                body=RecordRetract(record=record, reason=reason),
                subject=row.patient,
                refs=refs(row.patient, record),
            )
            for record in all_record_versions(state, bytes.fromhex(row.id))
            if (kept := record_row(state, record)) and not kept.retracted
        ]

    async def changeable(self, kind: str, name: str, match: str) -> ResourceIndexRow:
        """The row of a resource that may be changed from here. Raises ``RestError``."""
        if can_be_chosen(name):
            raise RestError(412 if match else 404, f"{kind}: there is none that fits")
        if self._store.owner(kind, name) is None:
            raise RestError(
                405, f"{kind}.id: ids are given here", hint=say("POST {0} writes a new one", kind)
            )
        row = await self._own_row(kind, name)
        if row.how is ResourceState.DELETED:
            raise RestError(410, f"{kind}: this was deleted")
        if match and not _matches(match, row.version):
            raise RestError(412, f"{kind}: another version holds now", hint="read it again")
        result = returned_entry(self._node, row.record)
        if self._store.is_derived(row) or (
            result and clinic_of(self._node.desk).shares_place(result.author)
        ):
            return row
        kept = record_row(self._node.state(), row.record)
        me = member(self._node.state(), self._node.key)
        at_home = (
            kept is not None and bool(kept.place) and me is not None and kept.place == me.place
        )
        if kind != PATIENT and not at_home and (kept is None or kept.author != self._node.key):
            raise RestError(
                403, f"{kind}: another facility wrote this", hint="write what you found as your own"
            )
        return row

    async def must_hold(self, *receipts: Receipt) -> None:
        """Raise ``RestError`` if a rule of the ledger refused what was written."""
        await self._node.catch_up()
        refused: Sequence[Any] = [each for each in receipts if not each.verdict.applied]
        if refused:
            raise RestError(422, refused[0].meaning, code="business-rule")


def _matches(tags: str, version: str) -> bool:
    """Whether ``If-Match`` allows a version: it is a list of entity tags, or ``*``."""
    return tags.strip() == "*" or version in map(version_of, tags.split(","))


# --- chosen ids -------------------------------------------------------------------------------
# Ids that clients choose with PUT, as Android's FHIR library does for all that it creates. Rule:
# the ledger names a resource by its transaction. A chosen id is a tag within the sealed resource,
# and is translated at the edge: in addresses, searches and references that come in, and in all that
# is answered. A UUID means one thing on every node; any other id only on the node that took it
# and on its successors, since the next clinic's `patient-1` is somebody else.

_GIVEN: Final = re.compile("[0-9a-f]{32}|[0-9a-f]{64}")
_ID: Final = re.compile(r"[A-Za-z0-9.\-]{1,64}")
_NAMED: Final = re.compile(
    rb'(?P<before>"resourceType":"(?P<type>[A-Za-z]+)","id":"|\b(?P<of>[A-Z][A-Za-z]+)/)'
    rb"(?P<id>[0-9a-f]{64}|[0-9a-f]{32})\b"
)


def can_be_chosen(name: str) -> bool:
    """Numbers alone are what every other server gives, and would mix up their resources."""
    return bool(_ID.fullmatch(name)) and not _GIVEN.fullmatch(name) and not name.isdecimal()


class ChosenIds:
    """Translates between chosen ids and the node's own, by the index of resources."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._index = node.resources

    def tag(self, name: str) -> dict[str, str]:
        """What a resource of this chosen id is stored with."""
        return {"system": self._systems(name)[0], "code": name}

    def _systems(self, name: str) -> list[str]:
        """The tag systems in which this node looks an id up: its own, then its predecessors'."""
        if is_uuid(name):
            return [CHOSEN]
        devices = with_predecessors(self._node.state(), self._node.key)
        return [f"{CHOSEN}:{each.hex()[:16]}" for each in devices]

    def tags(self, kind: str, own: str) -> list[dict[str, str]]:
        """Those that a resource has, which its next version keeps."""
        found = self._index.table.chosen_tags(kind, own)
        return [{"system": system, "code": code} for system, code in found]

    def chosen(self, kind: str, own: str) -> str:
        """What a resource is called to clients."""
        codes = (e["code"] for e in self.tags(kind, own) if e["system"] in self._systems(e["code"]))
        return next((code for code in codes if self._known(kind, code) == own), own)

    def _known(self, kind: str, name: str) -> str:
        systems = self._systems(name) if can_be_chosen(name) else ()
        found = (self._index.table.tagged(kind, system, name) for system in systems)
        return next(filter(None, found), name)

    async def own(self, kind: str, name: str) -> str:
        """The node's id for a chosen one; any other as it is.

        Raises ``RestError`` (503) while the index cannot yet tell that there is none.
        """
        if kind not in resource_types() or not can_be_chosen(name):
            return name
        await (self._index.people() if kind == "Patient" else self._index.everybody())
        return self._known(kind, name)

    async def links(self, raw: bytes, base: str) -> dict[str, str]:
        """References by chosen ids, each with what it is stored as."""
        names = await in_thread_if_large(len(raw), references, raw)
        written = {name: parse_fhir_reference(name.removeprefix(base)) for name in names}
        found: dict[str, str] = {}
        for name, to in written.items():
            if to and not to.base:
                own = await self._referred(to.type, to.id)
                found |= {name: f"{to.type}/{own}"} if own != to.id else {}
        return found

    async def pairs(self, kind: str, pairs: Iterable[tuple[str, str]]) -> list[tuple[str, str]]:
        """A search with the node's ids."""
        return [
            (name, ",".join([await self._value(kind, name, each) for each in value.split(",")]))
            for name, value in pairs
        ]

    async def condition(self, kind: str, requested: str) -> str:
        """The same for the condition of a change, which may be a whole address."""
        start = re.match(r"[^?=]*\?|", requested)
        pairs = pairs_of(requested[start.end() if start else 0 :])
        own = await self.pairs(kind, pairs)
        return requested if own == list(pairs) else urlencode(own)

    async def _value(self, kind: str, name: str, value: str) -> str:
        known = parameters(kind).get(name.partition(":")[0]) if "." not in name else None
        if known is not None and known.kind != "reference" and known.name != "_id":
            return value
        if to := parse_fhir_reference(value):
            return f"{to.base}{to.type}/{await self._referred(to.type, to.id)}"
        if known is None or not can_be_chosen(value):
            return value
        for each in (kind,) if known.name == "_id" else known.targets or resource_types():
            if (own := await self._referred(each, value)) != value:
                return own
        return value

    async def _referred(self, kind: str, name: str) -> str:
        """As ``own``; where no id was ever chosen, another server's need not wait for the index."""
        if kind == "Patient" and not self._is_any():
            with suppress(RestError):
                await self.own(kind, name)
        return await self.own(kind, name) if self._is_any() else name

    def _is_any(self) -> bool:
        with suppress(Locked):  # a locked node answers with no resource
            return self._index.table.has_chosen()
        return False

    def answered(self, raw: bytes) -> bytes:
        """An answer or an address, with chosen ids in place of the node's."""
        if not self._is_any():
            return raw
        known: dict[tuple[bytes, bytes], bytes] = {}

        def write(found: re.Match[bytes]) -> bytes:
            key = found["type"] or found["of"], found["id"]
            if key not in known:
                known[key] = self.chosen(key[0].decode(), key[1].decode()).encode()
            return found["before"] + known[key]

        return _NAMED.sub(write, raw)
