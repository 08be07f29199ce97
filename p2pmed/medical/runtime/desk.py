"""The desk of a medical node: the library's, and what concerns patients."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, contextmanager, suppress
from typing import TYPE_CHECKING, Any

from p2pmed.errors import Invalid, InvalidArgument, Locked
from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.record.access import visitor_records
from p2pmed.medical.record.access.dates import check_dates
from p2pmed.medical.record.access.refiled_categories import is_closed_now
from p2pmed.medical.record.facilities import facility_keys
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.past_dates import SKEW_MS, dates_in
from p2pmed.medical.record.public_reasons import IMPORTED, reason_in, refuse_restricted
from p2pmed.medical.record.typed.fields import check_patient
from p2pmed.medical.record.typed.record_types import is_own_value
from p2pmed.medical.record.visitors import VISITOR, visitor_body
from p2pmed.medical.runtime.lock_rules import turn_of
from p2pmed.medical.runtime.request_notes import noting
from p2pmed.mesh.membership import member
from p2pmed.mesh.pharmacies import is_only_pharmacy
from p2pmed.node.desk import NodeDesk
from p2pmed.request import changed_request, current_request
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.functions.function import DeclaredOperation
    from p2pmed.functions.receipts import Receipt
    from p2pmed.identity.sealing import BoxSecret
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.node_types import Node
    from p2pmed.medical.record.access.patient_keys import UnlockedKeys
    from p2pmed.medical.record.access.read_notices import Opening
    from p2pmed.medical.record.keys.keyring import KeyRing
    from p2pmed.medical.runtime.views.service import Views
    from p2pmed.request import OperationCall

log = logging.getLogger("p2pmed.node")


class MedicalDesk(NodeDesk):
    _node: Node
    turn_takers = ("p2pmed.medical.",)

    def turn_of(
        self, operation: DeclaredOperation, method: str, given: Mapping[str, Any], *, shared: bool
    ) -> AbstractAsyncContextManager[None]:
        return turn_of(self._node, operation, method, given, shared=shared)

    def ring(self, patient: bytes) -> KeyRing:
        return self._node.patients._ring(patient)

    def secrets(self) -> Mapping[bytes, BoxSecret]:
        return self._node.opener.business_secrets()

    async def patient(self, text: str) -> bytes:
        from p2pmed.medical.patient.search.patient_lookup import named_patient

        patient = visitor_records.visit_named(self._node, text) or await named_patient(
            self._node, text
        )
        await visitor_records.refresh(self._node, patient)
        return patient

    def record(self, text: str, patient: bytes = b"") -> bytes:
        if not patient:
            return super().record(text)
        known = self._node.timelines.names(patient)
        return find_by_id_prefix(known, text, "record", "see `p2pmed patient timeline`")

    async def hand(self, card: str, pin: str) -> UnlockedKeys:
        return await self._node.cards.open(card, pin=pin)

    async def fetch_ward(self, card: Any, text: str) -> None:
        await visitor_records.fetch_ward(self, card, text)

    @property
    def views(self) -> Views:
        return self._node.views

    async def submit_fact(self, fact: Any, patient: bytes) -> Receipt:
        if is_own_value(fact):
            return await self._node.patients.add(fact, patient=patient or None)
        # Its caller cannot say that this machine's clock is the wrong one, so nothing is refused.
        receipt = await self._node.patients.add(fact, clock_behind=True)
        try:
            await check_dates(self._node, dates_in(fact.to_fhir()), skew_ms=SKEW_MS)
        except Invalid:
            log.warning("record %s has a date that cannot be right", receipt.id.hex()[:16])
        return receipt

    def check_subject(self, subject: bytes) -> None:
        check_patient(subject, "patient")

    async def check_public_texts(self, written: Iterable[tuple[bytes, Wire]]) -> None:
        node = self._node
        for subject, body in written:
            reason = reason_in(self.types, self.kind_of(body).name, body)
            # An import's own reason is skipped: waiting here would reorder its submissions.
            if reason not in ("", IMPORTED) and node.patients.is_known(subject):
                with suppress(Locked):  # then nobody has read the diagnosis either
                    refuse_restricted(reason, await node.restricted.words(subject))

    async def before_writing(self, drafts: Sequence[Draft]) -> None:
        """Let ``patient.visitor`` stand in for each registration that came only as an answer."""
        absent = (ref for each in drafts for ref in each.refs if not self.logs.has(ref))
        answered = filter(None, map(self.asking.find_answered, absent))
        named = dict.fromkeys(each.envelope.subject for each in answered)
        for patient in named if named and self.knows(VISITOR, 1) else ():
            if body := visitor_body(self.state(), patient, self.key):
                self.asking.keep_for_good(patient)
                await self._node.submit_drafts([Draft(body=body, subject=patient)])

    def subject_refs(self, subject: bytes, *, so_far: bool = False) -> Sequence[bytes] | None:
        patients = self._node.patients
        return patients._refs_so_far(subject) if so_far else patients._refs(subject)

    @contextmanager
    def watching(self, opened: Callable[[bytes], None]) -> Iterator[None]:
        def heard(opening: Opening) -> None:
            if opened in current_request().watchers:  # not what another request reads meanwhile
                opened(opening.patient)

        self._node.opener.watchers.append(heard)
        try:
            with changed_request(watchers=(*current_request().watchers, opened)):
                yield
        finally:
            self._node.opener.watchers.remove(heard)

    def rights(self, subject: bytes) -> Iterable[bytes]:
        return self._node.opener.leave(subject)[0]

    def clinic_name(self, device: bytes = b"") -> str:
        """Laptops may also share a facility's key without an admission; its maker is the first."""
        state = self._node.state()
        who = member(state, device or self._node.key)
        keys = facility_keys(state, who.place) if who and who.place else []
        # A pharmacy and the clinic beside it each keep their own name.
        for row in keys:
            maker = member(state, row.author)
            if who and maker and is_only_pharmacy(maker) == is_only_pharmacy(who):
                return super().clinic_name(row.author)
        return super().clinic_name(device)

    def is_closed(self, entry: Entry, subjects: set[bytes]) -> bool:
        return is_closed_now(self._node, entry, subjects)

    def refuse_erased(self, patient: bytes) -> None:
        self._node.opener.refuse_erased(patient)

    def refuse_anothers(self, argument: str, record: bytes, patient: bytes) -> None:
        entry = self._node.find(record)
        owner = entry.envelope.subject if entry else patient
        is_own = owner == patient or owner in linked_pseudonyms(self.state(), patient)
        if not is_own and self._node.patients.is_known(owner):
            hint = "see `p2pmed patient timeline`"
            raise InvalidArgument.of(argument, "this is another patient's", hint=hint)

    def refuse_unknown(self, patient: bytes) -> None:
        from p2pmed.medical.record.access.visitor_records import must_be_known

        must_be_known(self._node, patient)

    async def awaited(self) -> Sequence[Incomplete]:
        return await self._node.hooks.awaited()

    def awaited_now(self) -> Sequence[Incomplete]:
        return self._node.hooks.awaited_now()

    def noting(
        self, operation: DeclaredOperation | None, call: OperationCall
    ) -> AbstractContextManager[None]:
        return noting(self._node, operation, call)

    async def prepare_preview(self, patient: bytes) -> None:
        await self._node.restricted.words(patient)
