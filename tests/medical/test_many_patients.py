"""Each reading operation about many patients answers with a ``PatientsAnswer``.

A new operation fails here until it does so, or is listed with the reason why it need not.
"""

from p2pmed.functions.completeness import is_about_many
from p2pmed.medical.functions import functions

NOT_ABOUT_MANY = {
    "it is about one record, paper or case, which the caller names": """
        appointment.slip arbitration.save arbitration.show attach.get card.emergency card.scan
        case.export cashier.bill cashier.verify certificate.check consult.copy consult.show
        patient.read_summary prescription.sheet prescription.show refer.show surgery.show
        teaching.draft teaching.show visits.read
    """,
    "it is about goods, equipment or free slots": """
        appointment.count appointment.free cold.list drugs.alerts drugs.box drugs.expiring
        drugs.handover drugs.order drugs.pick drugs.records drugs.stock drugs.trace drugs.verify
        epcis.events epcis.expected equipment.list equipment.show price.chain price.check
        product.list reserves.show stock.book stock.norms stock.show supplies.follow supplies.gifts
        vaccines.need vaccines.use vaccines.vials waste.list
    """,
    "it lists definitions or texts that name no patient": """
        codes.expand codes.find codes.list codes.lookup codes.rows codes.translate codes.validate
        feedback.comments feedback.list forms.list forms.show medicines.list medicines.rules
        medicines.starter pathways.list scheme.products sums.list teaching.list traditional.list
        trials.list trials.protocol
    """,
    "it is about devices, staff, or what they did": """
        arbitration.arbiters attach.status audit.reads courier.road discrepancies.decided
        discrepancies.unresolved emergency.holder facility.show gaps.show import.sources
        messages.status phone.lists province.show qual.list qual.stops supervision.show tables.list
    """,
    "it is about money between institutions": """
        fraud.reports payments.books payments.check payments.owed payments.seals rebates.show
        scheme.divide scheme.trial
    """,
    "it previews a change to what this device holds": """
        closure.plan patient.earlier patient.unshared
    """,
    "it reads a file that the caller gives": "roster.preview tables.preview trials.check",
    "it is about one study, and says which places took part": "sums.show trials.show",
}


def test_each_question_about_many_patients_says_whether_it_is_complete():
    readings = [each for function in functions() for each in function.acts() if not each.changes]
    silent = {
        each.operation
        for each in readings
        if not any(argument.says.is_patient and argument.needed for argument in each.parameters)
        if not is_about_many(each.answer)
    }
    assert silent == {name for names in NOT_ABOUT_MANY.values() for name in names.split()}
