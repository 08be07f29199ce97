"""A consent to teaching in the patient's timeline, with the number of cases made by it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.hooks import Result, TimelineSource
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.teaching.rules import CASES, TeachingConsent, consent_holds
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.record.typed.fields import (
    HL7_CODE_SYSTEMS,
    Coding,
    codeable_concept,
    fhir_json,
    patient_reference,
)

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


async def _consents(node: Records, patient: bytes, entries: Sequence[Entry]) -> list[Result]:
    """They say nothing that the ledger does not show to every member."""
    state, found = node.state(), []
    made = [row.consent for _, row in CASES.scan(state, patient)]
    for entry in entries:
        if not isinstance(body := node.body(entry), TeachingConsent):
            continue
        terms = body.terms
        holds = consent_holds(state, patient, terms.number, node.opener.now_ms())
        what = "Consent to teaching, with pictures" if terms.pictures else "Consent to teaching"
        resource = fhir_json(
            resourceType="Consent",
            status="active" if holds else "inactive",
            scope=codeable_concept(Coding("patient-privacy", HL7_CODE_SYSTEMS + "consentscope")),
            category=[{"text": f"{what}; cases made: {made.count(terms.number)}"}],
            patient=patient_reference(patient),
            dateTime=instant_of(terms.at),
            policyRule=codeable_concept(Coding("OPTIN", HL7_CODE_SYSTEMS + "v3-ActCode")),
            provision={
                "purpose": codeable_concept(Coding("TRAIN", HL7_CODE_SYSTEMS + "v3-ActReason"))[
                    "coding"
                ],
                **({"period": {"end": instant_of(terms.until)}} if terms.until else {}),
            },
        )
        found.append(
            Result(
                id=entry.id,
                author=entry.author,
                resource=resource,
                kind="Consent",
                occurred_ms=terms.at,
            )
        )
    return found


TIMELINE: Final = TimelineSource(kinds=frozenset({"teaching.consent"}), open=_consents)
