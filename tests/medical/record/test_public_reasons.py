"""A reason that every member reads names no secret of a patient."""

from __future__ import annotations

from typing import Any

import pytest

from p2pmed.errors import ConfigError
from p2pmed.functions.asked import reason_code
from p2pmed.medical.fhir.secrecy import choosing
from p2pmed.medical.record.public_reasons import public_reason

from .test_nameless import AMOXICILLIN, log_of, register

RESULT = b'{"resourceType": "Observation", "status": "final", "code": {"text": "Result"}}'


@pytest.mark.parametrize("text", ["was her HIV test", "self-harm", "came for an abortion", "VIH"])
def test_a_secret_is_refused(text: str) -> None:
    """Also one that the writer leaves open to the readers of the record."""
    with choosing(leave_open=[text]), pytest.raises(ConfigError, match="names a secret"):
        public_reason(reason_code(text))


@pytest.mark.parametrize("code", ["wrong-patient", "typed-39-for-37", "certificate-cd4" + "0" * 13])
def test_usual_reasons_pass(code: str) -> None:
    """A certificate's number is no word."""
    assert public_reason(code) == code


async def test_no_act_publishes_such_a_reason(opened_at: Any, ask: Any) -> None:
    """Neither by a request nor, for the record's entries, from Python."""
    mu, reason = await opened_at("mu"), "was-her-hiv-test"
    patient = await register(mu)
    record = (await mu.patients.add(RESULT, patient=patient)).id
    await mu.prescriptions.issue(patient, AMOXICILLIN, "1", days=5)
    (issued,) = (each.id for each in log_of(mu) if each.kind == "prescription.issue")
    for attempt in (
        lambda: mu.patients.retract(record, reason=reason),
        lambda: mu.patients.amend(record, RESULT, reason=reason),
        lambda: ask(mu, "prescription.cancel", prescription=issued.hex(), reason=reason),
    ):
        with pytest.raises(ConfigError, match="names a secret"):
            await attempt()
    assert reason not in [getattr(mu.body(each), "reason", "") for each in log_of(mu)]
