"""Between visits, as FHIR R4: a question and its answer, a call, a result that was read.

Rule: pure.
"""

from __future__ import annotations

from p2pmed.medical.care.inbox import TASKS
from p2pmed.medical.care.visits.resources import VisitSubject
from p2pmed.medical.record.typed.fields import (
    Coding,
    codeable_concept,
    fhir_json,
    patient_reference,
    record_named,
)


def message(about: VisitSubject, text: str, *, answers: bytes = b"") -> bytes:
    """A question of the patient's; an answer, where it ``answers`` one, the record that asked."""
    patient = patient_reference(about.patient)
    return fhir_json(
        resourceType="Communication",
        status="completed",
        subject=patient,
        sender=None if answers else patient,
        recipient=[patient] if answers else None,
        inResponseTo=[record_named(answers)] if answers else None,
        sent=about.at,
        payload=[{"contentString": text}],
    )


def task(
    about: VisitSubject, *, kind: str, result: str, record: bytes = b"", until: str = ""
) -> bytes:
    """Something that was done for a patient outside a visit: a call, a result that was seen."""
    words = {"call": "Call the patient", "seen": "Read a result"}
    words["compared"] = "Entered on two computers"
    code = "seen" if kind == "compared" else kind  # so that every laptop takes it as answered
    focus = record_named(record) if record else None
    return fhir_json(
        resourceType="Task",
        status="completed",
        intent="order",
        code={**codeable_concept(Coding(code, TASKS)), "text": words[kind]},
        focus=focus,
        **{"for": patient_reference(about.patient)},
        authoredOn=about.at,
        restriction={"period": {"start": until}} if until else None,
        output=[{"type": {"text": "Result"}, "valueCode": result}],
    )
