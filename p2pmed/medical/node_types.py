"""``Node`` as type checkers see it with medicine's services; at run time, the library's class.

Written by ``make reference``. It imports every service, so only pages and servers may import it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal, overload

__all__ = ["Node"]

if TYPE_CHECKING:
    from p2pmed.app.admin.clocks import Clocks
    from p2pmed.app.admin.devices import Devices
    from p2pmed.app.admin.disk_space import Storage
    from p2pmed.app.admin.node_commands import Itself, Rows
    from p2pmed.app.admin.peer_commands import Nearby
    from p2pmed.app.backup.daily_backup import Drives
    from p2pmed.app.provisioning.kits.service import Kits
    from p2pmed.app.provisioning.laptops.service import Laptops
    from p2pmed.app.staff.service import Staff
    from p2pmed.app.staff.tokens import Tokens
    from p2pmed.app.updates.service import Updates
    from p2pmed.app.verify.proofs.evidence import Evidence
    from p2pmed.app.web.shared_pages import Pages
    from p2pmed.functions.wide_parameters import FOR_CALLERS
    from p2pmed.medical.access_context import RecordsDesk, RecordsSessions
    from p2pmed.medical.care.appointments.service import Appointments
    from p2pmed.medical.care.certificates.service import Certificates
    from p2pmed.medical.care.consultations.service import Consultations
    from p2pmed.medical.care.episodes.service import Episodes
    from p2pmed.medical.care.forms.service import Forms
    from p2pmed.medical.care.inbox.service import Inbox
    from p2pmed.medical.care.messages.service import Messages
    from p2pmed.medical.care.monitoring.service import Monitoring
    from p2pmed.medical.care.pathways.service import Pathways
    from p2pmed.medical.care.phones.service import Phones
    from p2pmed.medical.care.prescriptions.service import Prescriptions
    from p2pmed.medical.care.referrals.service import Referrals
    from p2pmed.medical.care.surgery.service import Surgery
    from p2pmed.medical.care.takehome.service import TakeHome
    from p2pmed.medical.care.teaching.service import Teaching
    from p2pmed.medical.care.terminology.service import Terminology
    from p2pmed.medical.care.traditional.service import Traditional
    from p2pmed.medical.care.vaccines.service import Vaccines
    from p2pmed.medical.care.visits.service import Visits
    from p2pmed.medical.exchange.couriers.service import Couriers
    from p2pmed.medical.exchange.epcis.service import Epcis
    from p2pmed.medical.exchange.fhir_files.exchange import Exports, Imports
    from p2pmed.medical.exchange.intake.service import Intake
    from p2pmed.medical.exchange.province.service import Province
    from p2pmed.medical.exchange.resources.index import Index
    from p2pmed.medical.exchange.tables.service import Tables
    from p2pmed.medical.insurance.arbitration.service import Arbitration
    from p2pmed.medical.insurance.cashier.service import Cashier
    from p2pmed.medical.insurance.claims.service import Claims
    from p2pmed.medical.insurance.fraud.service import Fraud
    from p2pmed.medical.insurance.payments.service import Payments
    from p2pmed.medical.insurance.rebates.service import Rebates
    from p2pmed.medical.insurance.scheme.service import Scheme
    from p2pmed.medical.oversight.cases.service import Cases
    from p2pmed.medical.oversight.closure.service import Closure
    from p2pmed.medical.oversight.discrepancies.service import Discrepancies
    from p2pmed.medical.oversight.facility.service import Facilities
    from p2pmed.medical.oversight.qualifications.service import Qualifications
    from p2pmed.medical.oversight.reports.service import Reports
    from p2pmed.medical.oversight.supervision.service import Supervision
    from p2pmed.medical.patient.attachments.service import Attachments
    from p2pmed.medical.patient.audit.service import Audit
    from p2pmed.medical.patient.cards.service import Cards
    from p2pmed.medical.patient.chart.service import Charts
    from p2pmed.medical.patient.closing.service import Closing
    from p2pmed.medical.patient.consent.service import Consent
    from p2pmed.medical.patient.disputes.service import Disputes
    from p2pmed.medical.patient.emergencies.service import Emergencies
    from p2pmed.medical.patient.erasure.service import Erasure
    from p2pmed.medical.patient.gaps.service import Gaps
    from p2pmed.medical.patient.linking.service import Linking
    from p2pmed.medical.patient.registration.service import Registration
    from p2pmed.medical.patient.roster.service import Roster
    from p2pmed.medical.patient.search.service import Search
    from p2pmed.medical.patient.summaries.service import Summaries
    from p2pmed.medical.patient.timelines.service import Timelines
    from p2pmed.medical.public_health.feedback.service import Feedback
    from p2pmed.medical.public_health.outbreaks.service import Outbreaks
    from p2pmed.medical.public_health.outcomes.service import Outcomes
    from p2pmed.medical.public_health.quality.service import Quality
    from p2pmed.medical.public_health.reactions.service import Reactions
    from p2pmed.medical.public_health.reserves.service import Reserves
    from p2pmed.medical.public_health.sums.service import Sums
    from p2pmed.medical.public_health.trials.service import Trials
    from p2pmed.medical.record.access.opener import Opener
    from p2pmed.medical.record.access.people import People
    from p2pmed.medical.record.access.reader import Reader
    from p2pmed.medical.record.access.restricted_diagnoses import RestrictedDiagnoses
    from p2pmed.medical.runtime.arrivals import Arrivals
    from p2pmed.medical.runtime.owed_audits import OwedAudits
    from p2pmed.medical.runtime.views.service import Views
    from p2pmed.medical.supply.coldchain.service import ColdChain
    from p2pmed.medical.supply.drugs.service import Drugs
    from p2pmed.medical.supply.equipment.service import Equipment
    from p2pmed.medical.supply.medicines.service import Medicines
    from p2pmed.medical.supply.prices.service import Prices
    from p2pmed.medical.supply.products.service import Products
    from p2pmed.medical.supply.stockbook.service import Stockbook
    from p2pmed.medical.supply.supplies.service import Supplies
    from p2pmed.medical.supply.waste.service import Waste
    from p2pmed.medical.upcalls import Hooks
    from p2pmed.node import node
    from p2pmed.node.admin.meshes import Meshes

    class MedicalMeshes(Meshes):
        """``node.mesh``, whose nodes in adopted villages have medicine too."""

        @property
        def adopted(self) -> dict[str, Node]: ...  # type: ignore[override]

    class Node(node.Node):
        """One node of a network; made by ``open_node``."""

        mesh: MedicalMeshes
        appointments: Appointments
        arbitration: Arbitration
        arrivals: Arrivals
        attachments: Attachments
        audit: Audit
        cards: Cards
        cases: Cases
        cashier: Cashier
        certificates: Certificates
        charts: Charts
        claims: Claims
        clock: Clocks
        closing: Closing
        closure: Closure
        codes: Terminology
        cold: ColdChain
        coldchain: ColdChain
        consent: Consent
        consultations: Consultations
        contradictions: Discrepancies
        couriers: Couriers
        desk: RecordsDesk
        devices: Devices
        disputes: Disputes
        drives: Drives
        drugs: Drugs
        emergency: Emergencies
        epcis: Epcis
        episodes: Episodes
        equipment: Equipment
        erasure: Erasure
        evidence: Evidence
        exports: Exports
        facility: Facilities
        feedback: Feedback
        forms: Forms
        fraud: Fraud
        gaps: Gaps
        hooks: Hooks
        imports: Imports
        inbox: Inbox
        intake: Intake
        kits: Kits
        laptops: Laptops
        linking: Linking
        medicines: Medicines
        messages: Messages
        monitoring: Monitoring
        opener: Opener
        outbreaks: Outbreaks
        outcomes: Outcomes
        owed_audits: OwedAudits
        pages: Pages
        pathways: Pathways
        patients: Registration
        payments: Payments
        people: People
        phones: Phones
        prescriptions: Prescriptions
        prices: Prices
        products: Products
        province: Province
        qualifications: Qualifications
        quality: Quality
        reactions: Reactions
        reader: Reader
        rebates: Rebates
        referrals: Referrals
        registration: Registration
        reports: Reports
        reserves: Reserves
        resources: Index
        restricted: RestrictedDiagnoses
        roster: Roster
        scheme: Scheme
        search: Search
        sessions: RecordsSessions
        staff: Staff
        stock: Stockbook
        stockbook: Stockbook
        summaries: Summaries
        sums: Sums
        supervision: Supervision
        supplies: Supplies
        surgery: Surgery
        tables: Tables
        takehome: TakeHome
        teaching: Teaching
        terminology: Terminology
        timelines: Timelines
        tokens: Tokens
        traditional: Traditional
        trials: Trials
        updates: Updates
        vaccines: Vaccines
        views: Views
        visits: Visits
        waste: Waste

        if FOR_CALLERS:

            @overload
            def service(self, attribute: Literal["appointments"]) -> Appointments: ...
            @overload
            def service(self, attribute: Literal["arbitration"]) -> Arbitration: ...
            @overload
            def service(self, attribute: Literal["attachments"]) -> Attachments: ...
            @overload
            def service(self, attribute: Literal["audit"]) -> Audit: ...
            @overload
            def service(self, attribute: Literal["cards"]) -> Cards: ...
            @overload
            def service(self, attribute: Literal["cases"]) -> Cases: ...
            @overload
            def service(self, attribute: Literal["cashier"]) -> Cashier: ...
            @overload
            def service(self, attribute: Literal["certificates"]) -> Certificates: ...
            @overload
            def service(self, attribute: Literal["charts"]) -> Charts: ...
            @overload
            def service(self, attribute: Literal["claims"]) -> Claims: ...
            @overload
            def service(self, attribute: Literal["clock"]) -> Clocks: ...
            @overload
            def service(self, attribute: Literal["closing"]) -> Closing: ...
            @overload
            def service(self, attribute: Literal["closure"]) -> Closure: ...
            @overload
            def service(self, attribute: Literal["coldchain"]) -> ColdChain: ...
            @overload
            def service(self, attribute: Literal["consent"]) -> Consent: ...
            @overload
            def service(self, attribute: Literal["consultations"]) -> Consultations: ...
            @overload
            def service(self, attribute: Literal["contradictions"]) -> Discrepancies: ...
            @overload
            def service(self, attribute: Literal["couriers"]) -> Couriers: ...
            @overload
            def service(self, attribute: Literal["devices"]) -> Devices: ...
            @overload
            def service(self, attribute: Literal["disputes"]) -> Disputes: ...
            @overload
            def service(self, attribute: Literal["drives"]) -> Drives: ...
            @overload
            def service(self, attribute: Literal["drugs"]) -> Drugs: ...
            @overload
            def service(self, attribute: Literal["emergency"]) -> Emergencies: ...
            @overload
            def service(self, attribute: Literal["epcis"]) -> Epcis: ...
            @overload
            def service(self, attribute: Literal["episodes"]) -> Episodes: ...
            @overload
            def service(self, attribute: Literal["equipment"]) -> Equipment: ...
            @overload
            def service(self, attribute: Literal["erasure"]) -> Erasure: ...
            @overload
            def service(self, attribute: Literal["evidence"]) -> Evidence: ...
            @overload
            def service(self, attribute: Literal["exports"]) -> Exports: ...
            @overload
            def service(self, attribute: Literal["facility"]) -> Facilities: ...
            @overload
            def service(self, attribute: Literal["feedback"]) -> Feedback: ...
            @overload
            def service(self, attribute: Literal["forms"]) -> Forms: ...
            @overload
            def service(self, attribute: Literal["fraud"]) -> Fraud: ...
            @overload
            def service(self, attribute: Literal["gaps"]) -> Gaps: ...
            @overload
            def service(self, attribute: Literal["imports"]) -> Imports: ...
            @overload
            def service(self, attribute: Literal["inbox"]) -> Inbox: ...
            @overload
            def service(self, attribute: Literal["intake"]) -> Intake: ...
            @overload
            def service(self, attribute: Literal["itself"]) -> Itself: ...
            @overload
            def service(self, attribute: Literal["kits"]) -> Kits: ...
            @overload
            def service(self, attribute: Literal["linking"]) -> Linking: ...
            @overload
            def service(self, attribute: Literal["medicines"]) -> Medicines: ...
            @overload
            def service(self, attribute: Literal["mesh"]) -> Meshes: ...
            @overload
            def service(self, attribute: Literal["messages"]) -> Messages: ...
            @overload
            def service(self, attribute: Literal["monitoring"]) -> Monitoring: ...
            @overload
            def service(self, attribute: Literal["nearby"]) -> Nearby: ...
            @overload
            def service(self, attribute: Literal["opener"]) -> Opener: ...
            @overload
            def service(self, attribute: Literal["outbreaks"]) -> Outbreaks: ...
            @overload
            def service(self, attribute: Literal["outcomes"]) -> Outcomes: ...
            @overload
            def service(self, attribute: Literal["pages"]) -> Pages: ...
            @overload
            def service(self, attribute: Literal["pathways"]) -> Pathways: ...
            @overload
            def service(self, attribute: Literal["payments"]) -> Payments: ...
            @overload
            def service(self, attribute: Literal["people"]) -> People: ...
            @overload
            def service(self, attribute: Literal["phones"]) -> Phones: ...
            @overload
            def service(self, attribute: Literal["prescriptions"]) -> Prescriptions: ...
            @overload
            def service(self, attribute: Literal["prices"]) -> Prices: ...
            @overload
            def service(self, attribute: Literal["products"]) -> Products: ...
            @overload
            def service(self, attribute: Literal["province"]) -> Province: ...
            @overload
            def service(self, attribute: Literal["qualifications"]) -> Qualifications: ...
            @overload
            def service(self, attribute: Literal["quality"]) -> Quality: ...
            @overload
            def service(self, attribute: Literal["reactions"]) -> Reactions: ...
            @overload
            def service(self, attribute: Literal["reader"]) -> Reader: ...
            @overload
            def service(self, attribute: Literal["rebates"]) -> Rebates: ...
            @overload
            def service(self, attribute: Literal["referrals"]) -> Referrals: ...
            @overload
            def service(self, attribute: Literal["registration"]) -> Registration: ...
            @overload
            def service(self, attribute: Literal["reports"]) -> Reports: ...
            @overload
            def service(self, attribute: Literal["reserves"]) -> Reserves: ...
            @overload
            def service(self, attribute: Literal["restricted"]) -> RestrictedDiagnoses: ...
            @overload
            def service(self, attribute: Literal["roster"]) -> Roster: ...
            @overload
            def service(self, attribute: Literal["rows"]) -> Rows: ...
            @overload
            def service(self, attribute: Literal["scheme"]) -> Scheme: ...
            @overload
            def service(self, attribute: Literal["search"]) -> Search: ...
            @overload
            def service(self, attribute: Literal["stockbook"]) -> Stockbook: ...
            @overload
            def service(self, attribute: Literal["storage"]) -> Storage: ...
            @overload
            def service(self, attribute: Literal["summaries"]) -> Summaries: ...
            @overload
            def service(self, attribute: Literal["sums"]) -> Sums: ...
            @overload
            def service(self, attribute: Literal["supervision"]) -> Supervision: ...
            @overload
            def service(self, attribute: Literal["supplies"]) -> Supplies: ...
            @overload
            def service(self, attribute: Literal["surgery"]) -> Surgery: ...
            @overload
            def service(self, attribute: Literal["tables"]) -> Tables: ...
            @overload
            def service(self, attribute: Literal["takehome"]) -> TakeHome: ...
            @overload
            def service(self, attribute: Literal["teaching"]) -> Teaching: ...
            @overload
            def service(self, attribute: Literal["terminology"]) -> Terminology: ...
            @overload
            def service(self, attribute: Literal["timelines"]) -> Timelines: ...
            @overload
            def service(self, attribute: Literal["tokens"]) -> Tokens: ...
            @overload
            def service(self, attribute: Literal["traditional"]) -> Traditional: ...
            @overload
            def service(self, attribute: Literal["trials"]) -> Trials: ...
            @overload
            def service(self, attribute: Literal["updates"]) -> Updates: ...
            @overload
            def service(self, attribute: Literal["vaccines"]) -> Vaccines: ...
            @overload
            def service(self, attribute: Literal["visits"]) -> Visits: ...
            @overload
            def service(self, attribute: Literal["waste"]) -> Waste: ...
            @overload
            def service(self, attribute: str) -> Any: ...
            def service(self, attribute: str) -> Any: ...

else:
    from p2pmed.node.node import Node
