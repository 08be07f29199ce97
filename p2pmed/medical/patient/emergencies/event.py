"""One opening in an emergency, and what it is as FHIR."""

from __future__ import annotations

import json

from p2pmed.medical.record.emergency import REVIEW_MS, EmergencyRow
from p2pmed.system.local_time import utc_at
from p2pmed.values import Redacted


class EmergencyEvent(Redacted, kw_only=True):
    """One opening, as the ledger knows it."""

    opening: bytes
    patient: bytes
    row: EmergencyRow

    def is_overdue(self, now_ms: int) -> bool:
        """Whether nobody has reviewed it in time: for the supervisor."""
        return not self.row.review and now_ms >= self.row.opened + REVIEW_MS

    def to_fhir(self) -> bytes:
        """An AuditEvent: DICOM's 110113 and 110127, and the purpose ETREAT of HL7."""
        dicom = "http://dicom.nema.org/resources/ontology/DCM"
        reason_system = "http://terminology.hl7.org/CodeSystem/v3-ActReason"
        moment = utc_at(self.row.opened).isoformat()
        people = [self.row.first, self.row.second]
        event = {
            "resourceType": "AuditEvent",
            "type": {"system": dicom, "code": "110113", "display": "Security Alert"},
            "subtype": [
                {"system": dicom, "code": "110127", "display": "Emergency Override Started"}
            ],
            "action": "R",
            "recorded": moment,
            "purposeOfEvent": [
                {
                    "coding": [{"system": reason_system, "code": "ETREAT"}],
                    "text": self.row.reason.value,
                }
            ],
            "agent": [
                {"who": {"identifier": {"value": person.hex()}}, "requestor": number == 0}
                for number, person in enumerate(people)
            ],
            "source": {"observer": {"identifier": {"value": self.row.author.hex()}}},
            "entity": [{"what": {"identifier": {"value": self.patient.hex()}}}],
        }
        return json.dumps(event, separators=(",", ":")).encode()
