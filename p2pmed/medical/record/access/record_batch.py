"""Several resources about one patient, written together: all of them or none.

Each is sealed as ``node.patients`` would seal it, under the keys of its own category. Where the
patient was referred to this place and gave it no such key, it goes back with the referral.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Final

from p2pmed.aio.write_locks import resource_release
from p2pmed.errors import Denied, Invalid, InvalidTransaction, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.fhir.categories import amended_category
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.fhir.resources import Resource, read_resource
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.colleague_notes import PlainNote, submit_noted
from p2pmed.medical.record.access.dates import check_dates
from p2pmed.medical.record.access.gap_cautions import note_answers
from p2pmed.medical.record.access.medicine_names import open_category_keys
from p2pmed.medical.record.access.record_category import (
    by_words,
    decide_categories,
    record_sealer,
    with_chosen_category,
)
from p2pmed.medical.record.access.refiled_categories import as_refiled, current_category
from p2pmed.medical.record.access.returned_records import correction, result_drafts, returned_entry
from p2pmed.medical.record.consent import EPOCHS
from p2pmed.medical.record.drafts import record_drafts
from p2pmed.medical.record.keys.fresh_secrets import secret_entries
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.origins import NO_ORIGIN, EntryOrigin, with_origin
from p2pmed.medical.record.past_dates import dates_in
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import own_versions
from p2pmed.medical.record.retractions import retraction
from p2pmed.sentences import say
from p2pmed.values import Redacted, asdict, replace

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records


RESOURCE_BYTES_MAX: Final = 256 * 1024
"""They are parsed and sealed on the event loop. ``node.patients.add`` takes longer ones."""
REVEALING_TYPES: Final = (
    "CarePlan",
    "ClinicalImpression",
    "MedicationAdministration",
    "MedicationDispense",
    "MedicationStatement",
    "DetectedIssue",
)
"""A visit's note, its medicines and their warnings: they give its diagnosis away."""


def must_be_short(raw: bytes) -> None:
    """Raises ``InvalidTransaction`` if a resource is too long to be written with others."""
    if len(raw) > RESOURCE_BYTES_MAX:
        raise InvalidTransaction(
            say("a resource of {0} bytes where {1} are allowed", len(raw), RESOURCE_BYTES_MAX),
            hint="store large binaries as attachments",
        )


class _Sealing(Redacted):
    """A resource as it was sealed, with the record that it replaces and why."""

    resource: Resource
    instead: bytes
    reason: str


class RecordBatch:
    """One submission in the making."""

    def __init__(self, node: Records, patient: bytes) -> None:
        self._node = node
        self._patient = patient
        self._drafts: list[Draft] = []
        self._steps: list[_Sealing | Draft] = []
        """The inputs from which the drafts were made, in order."""
        self._dates: list[tuple[str, bytes]] = []
        """Each with the record that its resource corrects or is about, if any."""
        self._keys = self._keys_now()
        """What stood for the patient's keys before anything was sealed."""
        self._ends: list[int] = []
        """Which drafts are records; those before them are their parts."""
        self.resources: list[bytes] = []
        """The FHIR resources, as they were given."""
        self.filed: list[Resource] = []
        """The same, each with the category in which it is kept."""
        self.on_decided: Callable[[], None] = lambda: None
        """Called when ``filed`` has the final categories, before anything is written."""
        self.local: list[tuple[bytes, bytes | None]] = []
        """Rows of ``Space.LOCAL`` that are stored with them."""
        self.notes: list[PlainNote] = []
        """Texts for the clinic's other computers."""
        self.afterwards: list[Callable[[], Awaitable[None]]] = []
        """What is done once they are written; each step once."""
        self.restricted: Category | None = None
        """The category of a restricted diagnosis; ``offer`` puts ``REVEALING_TYPES`` types there
        too."""
        self._origin = NO_ORIGIN

    def __len__(self) -> int:
        return len(self._ends)

    @property
    def has_drafts(self) -> bool:
        """Whether there is anything to write, be it only a withdrawal."""
        return bool(self._drafts)

    @contextmanager
    def following(self, origin: EntryOrigin) -> Iterator[None]:
        """Store ``origin`` in each resource that is added in this block."""
        outer, self._origin = self._origin, origin
        try:
            yield
        finally:
            self._origin = outer

    def add(self, raw: bytes, *, instead: bytes = b"", reason: str = "", about: bytes = b"") -> int:
        """Add a FHIR resource; its number among the receipts. ``instead`` of an earlier record, for
        a ``reason``; or ``about`` one, and as closed as that.

        Raises ``InvalidTransaction``, also beyond ``RESOURCE_BYTES_MAX``, or ``Denied``.
        """
        must_be_short(raw)
        raw = self._with_origin(raw)
        node, resource = self._node, read_resource(raw)
        if instead or about:
            instead = instead and as_refiled(node, instead)
            before = current_category(node, instead or about)
            resource = replace(resource, category=amended_category(before, resource.category))
        resource = by_words(resource, node.restricted.known(self._patient))
        self._dates += [(text, instead or about) for _, text in dates_in(raw)]
        self.resources.append(raw)
        self.filed.append(resource)
        # Sealed now, so that a missing key is known at once; ``write`` decides the category.
        step = _Sealing(with_chosen_category(resource, resource.category), instead, reason)
        self._drafts += self._sealed(step)
        self._steps.append(step)
        self._ends.append(len(self._drafts) - 1)
        return len(self._ends) - 1

    def _with_origin(self, raw: bytes) -> bytes:
        return raw if self._origin == NO_ORIGIN else with_origin(raw, self._origin)

    def _sealed(self, step: _Sealing) -> list[Draft]:
        """The drafts of one resource, to follow those that are there."""
        node, patient, resource, at = self._node, self._patient, step.resource, len(self._drafts)
        if result := returned_entry(node, step.instead):
            return correction(node, result, resource, step.reason, before=at)
        try:
            sealed = record_sealer(node, patient)(resource)
        except Denied, NotFound:
            referral = node.opener.lent_records.way_back(patient)
            if step.instead or not self._may_go_back(resource.category, referral):
                raise
            return result_drafts(node, patient, referral, resource, before=at)
        refs = lookups.refs(node, patient, step.instead)
        return record_drafts(
            sealed, patient, refs, before=at, supersedes=step.instead, reason=step.reason
        )

    def can_write(self, category: Category) -> bool:
        """Whether this device has a category's key, or may send such a resource back."""
        node, patient = self._node, self._patient
        referral = node.opener.lent_records.way_back(patient)
        return any(open_category_keys(node, patient, category)) or self._may_go_back(
            category, referral
        )

    def _may_go_back(self, category: Category, referral: bytes) -> bool:
        """The key of an open referral may be with more devices than a restricted entry is for."""
        is_restricted = partial(self._node.hooks.referral_restriction, self._patient)
        return bool(referral and (category not in RESTRICTED_CATEGORIES or is_restricted(referral)))

    def _way_back(self) -> bytes:
        """The referral that takes the resources back; a new version of a record cannot go so."""
        node, steps = self._node, (each for each in self._steps if isinstance(each, _Sealing))
        replaced = (e.instead for e in steps if e.instead and e.resource.type != "Encounter")
        can_go = all(returned_entry(node, each) for each in replaced)
        return node.opener.lent_records.way_back(self._patient) if can_go else b""

    def _keys_now(self) -> object:
        state = self._node.state()
        return EPOCHS.get(state, self._patient), secret_entries(state, self._patient)

    async def _decide(self) -> None:
        """Give each resource its final category, and seal again if that or the keys changed."""
        sealed = [each.resource for each in self._steps if isinstance(each, _Sealing)]
        given = [Resource(**asdict(each)) for each in sealed]
        self.filed = await decide_categories(
            self._node, self._patient, given, goes_back=self._way_back()
        )
        self.on_decided()
        if self.filed == sealed and self._keys_now() == self._keys:
            return
        decided, self._drafts, self._ends = iter(self.filed), [], []
        for step in self._steps:
            if isinstance(step, _Sealing):
                self._drafts += self._sealed(replace(step, resource=next(decided)))
                self._ends.append(len(self._drafts) - 1)
            else:
                self._drafts.append(step)

    async def only_repeats(self, record: bytes, stored: bytes) -> bool:
        """Whether this write only repeats ``record``: the same FHIR in the same category.

        What was added by ``also`` is not looked at.
        """
        has_more = self.local or self.afterwards or any(each.text for each in self.notes)
        if has_more or self.resources != [stored]:
            return False
        await self._decide()  # the writer may have chosen to close it
        return self.filed[0].category == current_category(self._node, record)

    def withdraw(self, record: bytes, patient: bytes, *, reason: str) -> None:
        """Also withdraw a record of ``patient``, with its versions."""
        for each in own_versions(self._node.state(), record):
            self.also([retraction(self._node, each, patient, reason=reason)])

    def also(self, drafts: Iterable[Draft]) -> None:
        """Write other transactions with the resources."""
        for draft in drafts:
            self._drafts.append(draft)
            self._steps.append(draft)

    def offer(self, raw: bytes) -> int | None:
        """As ``add``, here; a visit keeps what no key seals for later, and answers ``None``."""
        return self.add(self._labelled(raw))

    def _labelled(self, raw: bytes) -> bytes:
        members = parse_json(raw, "record") if self.restricted else {}
        if members.get("resourceType") not in REVEALING_TYPES:
            return raw
        return encode_json(
            {**members, "meta": members.get("meta") or category_meta(self.restricted)}
        )

    async def check(self) -> None:
        """Raise ``Invalid`` for a wrong date. One that is stored already prevents no correction."""
        node, what = self._node, say("date")
        try:
            await check_dates(node, [(what, text) for text, _ in self._dates], self._patient)
        except Invalid:
            new = [(what, text) for text, of in self._dates if text not in await self._stored(of)]
            await check_dates(node, new, self._patient)

    async def _stored(self, record: bytes) -> list[str]:
        """The dates of a record, if it is this person's."""
        node, entry = self._node, self._node.find(record) if record else None
        if not entry or entry.envelope.subject not in linked_pseudonyms(
            node.state(), self._patient
        ):
            return []
        with reads_to("select"):
            async with node.reader.reading([entry]):
                opened = await node.reader.open(entry)
        return [text for _, text in dates_in(opened.resource)] if opened else []

    async def write(self) -> list[Receipt]:
        """All receipts, in order; durable on return. Raises ``Invalid`` for a wrong date."""
        await self.check()
        await self._decide()
        # The shelf is free once the rows are staged, so the next visit need not await the flush.
        written = await submit_noted(
            self._node, self._drafts, self.local, resource_release(), self.notes
        )
        for step in dict.fromkeys(self.afterwards):
            await step()
        receipts = [written[end] for end in self._ends]
        await note_answers(self._node, self._patient, self._new(receipts))
        return receipts

    def _new(self, receipts: Iterable[Receipt]) -> Iterator[tuple[Resource, bytes]]:
        """Each resource that corrects none, with its record's id."""
        steps = (each for each in self._steps if isinstance(each, _Sealing))
        pairs = zip(steps, receipts, strict=True)
        return ((step.resource, receipt.id) for step, receipt in pairs if not step.instead)
