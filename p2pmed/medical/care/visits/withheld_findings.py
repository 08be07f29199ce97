"""Findings of a visit that this device has no key to write, such as a visitor's HIV test.

Rule of this file: the rest of the visit is saved at once. What is withheld stays on this device,
sealed as an unfinished form is, until the patient's card or a grant lets it into the record, or
somebody deletes it. It never expires, and it is written once.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Denied, NotFound, P2pmedError
from p2pmed.functions.argument_types import Card, Patient
from p2pmed.functions.function import act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import CARE
from p2pmed.medical.care.visits import formatters
from p2pmed.medical.care.visits.answers import AllWithheld, Withheld
from p2pmed.medical.care.visits.resources import VisitSubject
from p2pmed.medical.care.visits.unfinished_forms import WITHHELD, Unfinished
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.display.parts import stripped
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.fhir.resources import occurred_day, read_resource
from p2pmed.medical.patient.chart import (
    NOTES,
    OrderHistory,
    follows_visit,
    not_among,
    warning_apart,
)
from p2pmed.medical.patient.closing import StillRead
from p2pmed.medical.patient.importing import restricting_after
from p2pmed.medical.record.access.ended_access import has_access_ended
from p2pmed.medical.record.access.patient_keys import opened_by_card
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.origins import NO_ORIGIN, with_origin
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.mesh.membership import is_distrusted
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext

FIELD: Final = "resources"


class VisitRecords(RecordBatch):
    """The submission of a visit, which leaves out what no key here seals."""

    _node: VisitsContext

    def __init__(self, node: VisitsContext, patient: bytes) -> None:
        super().__init__(node, patient)
        self.follows: Callable[[bytes], dict[str, Any]] = lambda _: {}
        """Gives an offered resource's ``origin``, and further arguments of ``add``."""
        self.replaced: set[bytes] = set()
        """The records of which an offered resource is the new version."""
        self._unfinished = node.visits._unfinished
        self._closed: list[bytes] = []
        self.noted: Category | None = None
        """The restriction of the visit's note and complaints; a refill can cause it too."""
        self.history: OrderHistory | None = None
        """The earlier orders, if the visit has a restricted note and a medicine."""
        self.apart: list[bytes] = []
        """Complaints and warnings that were taken out of open entries, for ``offer_apart``."""
        self.corrects: tuple[bytes, bytes] | None = None
        """If nothing is withdrawn: the stored Encounter's id and FHIR. It stays if none is new."""
        self._visit = ""
        self.still_read: tuple[StillRead, ...] = ()
        """After ``write``: entries that stay open, of a pregnancy that it ended."""

    def offer(self, raw: bytes) -> int | None:
        """As ``add``; ``None`` if it is withheld."""
        raw = self._with_origin(raw)
        earlier = self.follows(raw)
        if (origin := earlier.pop("origin", NO_ORIGIN)) != NO_ORIGIN:
            raw = with_origin(raw, replace(origin, order=self._origin.order or origin.order))
        members = parse_json(raw, "record") if self.history else {}
        order = self.history.refilled_by(members) if self.history else None
        raw = self._as_refill(members, order.restriction) if order else self._labelled(raw)
        try:
            if order is None:
                self._must_have_key(raw)
            with self.following(NO_ORIGIN):  # it is in ``raw`` already
                number = self.add(raw, **earlier)
        except Denied, NotFound:
            self._closed.append(raw)
            del self.filed[len(self) :]
            return None
        self.replaced.add(earlier.get("instead", b""))
        return number

    def _as_refill(self, members: Mapping[str, Any], category: Category | None) -> bytes:
        """A refill has the ``category`` of its order, unless its own words have given it one."""
        if category or members.get("meta"):
            return _with_label(members, category)
        rest, warnings = warning_apart(members)
        self.apart += warnings
        return encode_json(rest)

    def _labelled(self, raw: bytes) -> bytes:
        if self.noted and (members := parse_json(raw, "record"))["resourceType"] in NOTES:
            return _with_label(members, self.noted)
        return super()._labelled(raw)

    def offer_apart(self, visit: str) -> None:
        """Offer what is ``apart``, restricted like the note of the visit with this id."""
        self._visit = visit
        for raw in not_among(self.apart, (parse_json(each, "record") for each in self.resources)):
            self.offer(_with_label(parse_json(raw, "record"), self.noted))

    def _must_have_key(self, raw: bytes) -> None:
        """Raise ``Denied`` for a test or a procedure that must wait with its visit's diagnosis."""
        is_waiting = self.restricted and not self.can_write(self.restricted)
        if is_waiting and follows_visit(parse_json(raw, "record")):
            self.resources.append(raw)  # as ``add`` does: the checks of medicines need it
            raise Denied("this computer has no access to that part of the patient's record")

    def restrict_by(self, findings: Iterable[bytes]) -> None:
        """Restrict the note and the medicines if a Condition among ``findings`` is restricted."""
        kept = (each.category for each in map(read_resource, findings) if each.type == "Condition")
        self.restricted = next((each for each in kept if each in RESTRICTED_CATEGORIES), None)

    def offer_words(
        self, about: VisitSubject, make: Callable[[VisitSubject, str], bytes], texts: Iterable[str]
    ) -> None:
        """Offer a resource for each text that says something."""
        for text in filter(None, map(stripped, texts)):
            self.offer(make(about, text))

    @property
    def withheld(self) -> tuple[Withheld, ...]:
        """What is left out."""
        return _described(self._patient, self._closed)

    async def write(self) -> list[Receipt]:
        """As ``RecordBatch.write``; a closed end of a pregnancy closes that pregnancy."""
        with restricting_after(self._node.desk, self._patient, self):
            receipts = await self._write()
            # Earlier prescriptions, and the complaints of the check-in or of an earlier version.
            noted = {self._visit: self.noted} if self.noted else {}
            await self._node.closing.close_visits(self._patient, self.filed, noted)
            self.still_read = await self._node.closing.close_pregnancies(self._patient, self.filed)
        return receipts

    async def _write(self) -> list[Receipt]:
        """What is withheld is durable first: a power cut in between loses no result."""
        if not self._closed:
            if self.corrects and await self.only_repeats(*self.corrects):
                return [self._node.desk.receipt(self.corrects[0])]
            return await super().write()
        form = WITHHELD + self._node.desk.entropy.token(8)
        fields = {FIELD: [raw.decode() for raw in self._closed]}
        await self._unfinished.keep(self._patient, fields, form)
        try:
            return await super().write()
        except P2pmedError:  # it is typed again, as a whole
            await self._unfinished.drop(self._patient, form)
            raise


class WithheldEntries:
    """The part of ``node.visits`` that finishes such visits."""

    def __init__(self, node: VisitsContext, unfinished: Unfinished) -> None:
        self._node = node
        self.unfinished = unfinished

    @act(CARE, words=formatters.withheld, reads_to="list")
    def withheld(self, *, patient: Patient | None = None) -> AllWithheld:
        """List visit entries that cannot be saved until the patient's card is scanned.

        They could not be saved because this device lacks their category's key.
        """
        self._node.sessions.must_be_open()
        desk, entries = self._node.desk, list[Withheld]()
        is_stolen = is_distrusted(desk.state(), desk.key)
        for owner, form in self.unfinished.forms(WITHHELD, patient or b""):
            found = _described(owner, self._kept(owner, form))
            is_closed = is_stolen or has_access_ended(desk, owner)  # the card can still save them
            entries += (replace(each, text=say("closed")) if is_closed else each for each in found)
        return AllWithheld(entries=tuple(entries))

    @act(
        CARE,
        example="3f2a --card wang.txt",
        words=formatters.completed,
        does="Save",
        partly=True,
        reads_to="show",
    )
    async def complete(self, patient: Patient, *, card: Card | None = None) -> AllWithheld:
        """Use the patient's card to save confidential items that could not be saved without it.

        After a grant, no card is needed.
        """
        forms, written = self._forms(patient), RecordBatch(self._node, patient)
        raws = [raw for form in forms for raw in self._kept(patient, form)]
        with opened_by_card(self._node, patient, card):
            there = {item.resource for item in await self._node.timelines.held_items(patient)}
            for raw in raws:
                if raw not in there:  # it is, if the power failed last time
                    written.add(raw)
            if written:
                with restricting_after(self._node.desk, patient, written):
                    await written.write()
                    await self._node.closing.close_visits(patient, written.filed)
                    await self._node.closing.close_pregnancies(patient, written.filed)
        for form in forms:
            await self.unfinished.drop(patient, form)
        return AllWithheld(entries=_described(patient, raws))

    @act(CARE, example="3f2a", words=formatters.discarded, deletes=True, partly=True)
    async def discard(self, patient: Patient) -> AllWithheld:
        """Delete confidential items that could not be saved without the patient's card."""
        gone = self.withheld(patient=patient)
        for form in self._forms(patient):
            await self.unfinished.drop(patient, form)
        return gone

    def _forms(self, patient: bytes) -> list[bytes]:
        forms = [form for _, form in self.unfinished.forms(WITHHELD, patient)]
        if not forms:
            raise NotFound("no unsaved confidential items are waiting for this patient's card")
        return forms

    def _kept(self, patient: bytes, form: bytes) -> list[bytes]:
        return [text.encode() for text in self.unfinished.fields(patient, form).get(FIELD, ())]


def _with_label(members: Mapping[str, Any], category: Category | None) -> bytes:
    return encode_json({**members, "meta": members.get("meta") or category_meta(category)})


def _described(patient: bytes, raws: Sequence[bytes]) -> tuple[Withheld, ...]:
    resources = [parse_json(raw, "record") for raw in raws]
    return tuple(
        Withheld(
            patient=patient, day=occurred_day(each), text=resource_description(each).sentence()
        )
        for each in resources
    )
