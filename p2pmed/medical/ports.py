"""Protocols for what a service may ask of its node: the ledger, writing, and patients' records.

A function that declares ``context="records"`` gets a ``Records``. ``Node`` has all of these members
and documents them. The clock, randomness and this device's own rows are on ``desk``.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from p2pmed.aio.receipts import FinalPlace, Receipt
    from p2pmed.functions.function import Function
    from p2pmed.identity.keys import DeviceKeys
    from p2pmed.ledger.drafts import Draft, LocalRows
    from p2pmed.ledger.state import Readable
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.care.certificates.service import Certificates
    from p2pmed.medical.care.consultations.service import Consultations
    from p2pmed.medical.care.prescriptions.service import Prescriptions
    from p2pmed.medical.care.referrals.service import Referrals
    from p2pmed.medical.care.surgery.service import Surgery
    from p2pmed.medical.care.terminology.service import Terminology
    from p2pmed.medical.care.vaccines.service import Vaccines
    from p2pmed.medical.care.visits.service import Visits
    from p2pmed.medical.exchange.resources.index import Index
    from p2pmed.medical.patient.attachments.service import Attachments
    from p2pmed.medical.patient.audit.service import Audit
    from p2pmed.medical.patient.cards.service import Cards
    from p2pmed.medical.patient.chart.service import Charts
    from p2pmed.medical.patient.consent.service import Consent
    from p2pmed.medical.patient.emergencies.service import Emergencies
    from p2pmed.medical.patient.erasure.service import Erasure
    from p2pmed.medical.patient.linking.service import Linking
    from p2pmed.medical.patient.registration.service import Registration
    from p2pmed.medical.patient.search.service import Search
    from p2pmed.medical.patient.timelines.service import Timelines
    from p2pmed.medical.record.access.opening import Opener
    from p2pmed.medical.record.access.people import People
    from p2pmed.medical.record.access.upkeep import Upkeep
    from p2pmed.medical.record.typed import Clinical
    from p2pmed.medical.supply.drugs.service import Drugs
    from p2pmed.medical.supply.medicines.service import Medicines
    from p2pmed.node.arrivals import Arrivals
    from p2pmed.node.desk import NodeDesk
    from p2pmed.node.sessions import Sessions
    from p2pmed.node.tokens import Tokens
    from p2pmed.node.views.service import Views
    from p2pmed.sync.attachments.events import AttachmentEvent
    from p2pmed.wire.codec import Wire


class Ledger(Protocol):
    """Read access to transactions and to the state."""

    desk: NodeDesk

    @property
    def key(self) -> bytes: ...
    @property
    def network(self) -> bytes: ...
    @property
    def ledger(self) -> bytes | None: ...
    def state(self) -> Readable: ...
    async def catch_up(self) -> None: ...
    def find(self, entry_id: bytes) -> Entry | None: ...
    def body(self, entry: Entry) -> Wire | None: ...
    def receipt(self, entry_id: bytes) -> Receipt: ...
    def final_place(self, entry: Entry) -> FinalPlace | None: ...
    def final_height(self, entry: Entry) -> int | None: ...


class Writing(Ledger, Protocol):
    """Read access, and submitting transactions in this device's name."""

    @property
    def keys(self) -> DeviceKeys: ...
    async def submit(
        self,
        body: Wire | Clinical,
        *,
        patient: bytes = b"",
        refs: Sequence[bytes] = (),
        actor: bytes = b"",
    ) -> Receipt: ...
    async def submit_drafts(
        self, drafts: Sequence[Draft], *, local: LocalRows | None = None
    ) -> list[Receipt]: ...
    @property
    def heard(self) -> asyncio.Event: ...
    async def news(self, heard: asyncio.Event) -> bool: ...


class Records(Writing, Protocol):
    """The context of a service that works with patients' records, as far as keys here open them."""

    sessions: Sessions
    opener: Opener
    reads: Audit
    consent: Consent
    patients: Registration
    people: People
    views: Views

    @property
    def is_practice(self) -> bool: ...
    def urgent(self) -> list[Entry]: ...

    if TYPE_CHECKING:  # these are there only for a function that names them in its ``needs``
        arrivals: Arrivals
        attachments: Attachments
        cards: Cards
        certificates: Certificates
        charts: Charts
        codes: Terminology
        consultations: Consultations
        drugs: Drugs
        emergency: Emergencies
        erasure: Erasure
        linking: Linking
        medicines: Medicines
        prescriptions: Prescriptions
        referrals: Referrals
        root_news: Upkeep
        search: Search
        surgery: Surgery
        timelines: Timelines
        vaccines: Vaccines
        visits: Visits
        tokens: Tokens
        functions: tuple[Function, ...]

        @property
        def resources(self) -> Index: ...
        async def ask_files(self, make: Callable[[int], AttachmentEvent]) -> None: ...
        def context_of(self, function: Function) -> Any: ...
