"""``Records`` for a program's own functions: type checkers see every service that it may need.

At run time only those that its ``needs`` name are there. Built-in functions do not import this
module: each has a narrower protocol in its own ``context.py``.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable
from typing import TYPE_CHECKING, Any, Protocol

from p2pmed.functions.ports import Ledger, Writing

__all__ = ["Ledger", "Records", "Writing"]

if TYPE_CHECKING:
    from p2pmed.app.staff.tokens import Tokens
    from p2pmed.functions.function import Function
    from p2pmed.functions.upkeep import JobWaker
    from p2pmed.medical.care.appointments.service import Appointments
    from p2pmed.medical.care.certificates.service import Certificates
    from p2pmed.medical.care.consultations.service import Consultations
    from p2pmed.medical.care.forms.service import Forms
    from p2pmed.medical.care.inbox.service import Inbox
    from p2pmed.medical.care.monitoring.service import Monitoring
    from p2pmed.medical.care.phones.service import Phones
    from p2pmed.medical.care.prescriptions.service import Prescriptions
    from p2pmed.medical.care.referrals.service import Referrals
    from p2pmed.medical.care.surgery.service import Surgery
    from p2pmed.medical.care.terminology.service import Terminology
    from p2pmed.medical.care.vaccines.service import Vaccines
    from p2pmed.medical.care.visits.service import Visits
    from p2pmed.medical.context import Records as CommonRecords
    from p2pmed.medical.exchange.intake.service import Intake
    from p2pmed.medical.exchange.resources.index import Index
    from p2pmed.medical.insurance.cashier.service import Cashier
    from p2pmed.medical.insurance.scheme.service import Scheme
    from p2pmed.medical.oversight.qualifications.service import Qualifications
    from p2pmed.medical.oversight.reports.service import Reports
    from p2pmed.medical.patient.attachments.service import Attachments
    from p2pmed.medical.patient.cards.service import Cards
    from p2pmed.medical.patient.chart.service import Charts
    from p2pmed.medical.patient.closing.service import Closing
    from p2pmed.medical.patient.disputes.service import Disputes
    from p2pmed.medical.patient.emergencies.service import Emergencies
    from p2pmed.medical.patient.erasure.service import Erasure
    from p2pmed.medical.patient.linking.service import Linking
    from p2pmed.medical.patient.search.service import Search
    from p2pmed.medical.patient.summaries.service import Summaries
    from p2pmed.medical.patient.timelines.service import Timelines
    from p2pmed.medical.public_health.outbreaks.service import Outbreaks
    from p2pmed.medical.public_health.reactions.service import Reactions
    from p2pmed.medical.runtime.arrivals import Arrivals
    from p2pmed.medical.supply.drugs.service import Drugs
    from p2pmed.medical.supply.equipment.service import Equipment
    from p2pmed.medical.supply.medicines.service import Medicines
    from p2pmed.medical.supply.stockbook.service import Stockbook
    from p2pmed.node.admin.meshes import Meshes
    from p2pmed.node.lifecycle.news import Happening
    from p2pmed.replica.attachments.events import AttachmentEvent

    class Records(CommonRecords, Protocol):
        """What a service that reads and writes patients' records may use of its node."""

        appointments: Appointments
        arrivals: Arrivals
        attachments: Attachments
        cards: Cards
        cashier: Cashier
        certificates: Certificates
        charts: Charts
        closing: Closing
        codes: Terminology
        consultations: Consultations
        disputes: Disputes
        drugs: Drugs
        equipment: Equipment
        mesh: Meshes
        emergency: Emergencies
        erasure: Erasure
        forms: Forms
        inbox: Inbox
        intake: Intake
        linking: Linking
        medicines: Medicines
        monitoring: Monitoring
        outbreaks: Outbreaks
        phones: Phones
        prescriptions: Prescriptions
        qualifications: Qualifications
        referrals: Referrals
        reports: Reports
        root_news: JobWaker
        scheme: Scheme
        search: Search
        stockbook: Stockbook
        summaries: Summaries
        reactions: Reactions
        surgery: Surgery
        timelines: Timelines
        vaccines: Vaccines
        visits: Visits
        tokens: Tokens
        functions: tuple[Function, ...]

        @property
        def resources(self) -> Index: ...
        async def ask_files(self, make: Callable[[int], AttachmentEvent]) -> None: ...
        def events(self, *, cursor: bytes | None = None) -> AsyncGenerator[Happening]: ...
        def offered(self) -> tuple[Function, ...]: ...
        def service(self, attribute: str) -> Any: ...
        def context_of(self, function: Function) -> Any: ...

else:
    from p2pmed.medical.context import Records
