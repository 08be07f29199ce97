"""Types of the services, written by ``python -m p2pmed.cli.table``."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from p2pmed.medical.care.appointments.service import Appointments
    from p2pmed.medical.care.certificates.service import Certificates
    from p2pmed.medical.care.consultations.service import Consultations
    from p2pmed.medical.care.episodes.service import Episodes
    from p2pmed.medical.care.forms.service import Forms
    from p2pmed.medical.care.pathways.service import Pathways
    from p2pmed.medical.care.phones.service import Phones
    from p2pmed.medical.care.prescriptions.service import Prescriptions
    from p2pmed.medical.care.referrals.service import Referrals
    from p2pmed.medical.care.surgery.service import Surgery
    from p2pmed.medical.care.terminology.service import Codes
    from p2pmed.medical.care.vaccines.service import Vaccines
    from p2pmed.medical.care.visits.service import Visits
    from p2pmed.medical.exchange.epcis.service import Epcis
    from p2pmed.medical.insurance.claims.service import Claims
    from p2pmed.medical.oversight.cases.service import Cases
    from p2pmed.medical.oversight.discrepancies.service import Contradictions
    from p2pmed.medical.oversight.qualifications.service import Qualifications
    from p2pmed.medical.patient.attachments.service import PatientFiles
    from p2pmed.medical.patient.audit.service import Reads
    from p2pmed.medical.patient.cards.service import CardDesk
    from p2pmed.medical.patient.chart.service import Charts
    from p2pmed.medical.patient.closing.service import Closing
    from p2pmed.medical.patient.consent.service import Sharing
    from p2pmed.medical.patient.disputes.service import Disputes
    from p2pmed.medical.patient.emergencies.service import Emergencies
    from p2pmed.medical.patient.erasure.service import Erasure
    from p2pmed.medical.patient.linking.service import Linking
    from p2pmed.medical.patient.registration.service import Reception
    from p2pmed.medical.patient.search.service import Finding
    from p2pmed.medical.patient.summaries.service import Summaries
    from p2pmed.medical.patient.timelines.service import Reading
    from p2pmed.medical.supply.coldchain.service import ColdChain
    from p2pmed.medical.supply.drugs.service import Drugs
    from p2pmed.medical.supply.equipment.service import Equipment
    from p2pmed.medical.supply.medicines.service import Medicines
    from p2pmed.medical.supply.prices.service import Prices
    from p2pmed.medical.supply.products.service import Products
    from p2pmed.medical.supply.stockbook.service import Stock
    from p2pmed.medical.supply.supplies.service import Supplies
    from p2pmed.medical.supply.waste.service import Waste


class MedicalServices:
    """The attributes that ``Node`` has for the medical functions."""

    appointments: Appointments
    attachments: PatientFiles
    cards: CardDesk
    cases: Cases
    certificates: Certificates
    charts: Charts
    claims: Claims
    closing: Closing
    codes: Codes
    cold: ColdChain
    consent: Sharing
    consultations: Consultations
    contradictions: Contradictions
    disputes: Disputes
    drugs: Drugs
    emergency: Emergencies
    epcis: Epcis
    episodes: Episodes
    equipment: Equipment
    erasure: Erasure
    forms: Forms
    linking: Linking
    medicines: Medicines
    pathways: Pathways
    patients: Reception
    phones: Phones
    prescriptions: Prescriptions
    prices: Prices
    products: Products
    qualifications: Qualifications
    reads: Reads
    referrals: Referrals
    search: Finding
    stock: Stock
    summaries: Summaries
    supplies: Supplies
    surgery: Surgery
    timelines: Reading
    vaccines: Vaccines
    visits: Visits
    waste: Waste
