"""A reason that every member reads names no secret of a patient."""

from __future__ import annotations

import inspect
from typing import Any

import pytest

from p2pmed.errors import Invalid
from p2pmed.functions.argument_types import reason_code
from p2pmed.functions.program_arguments import CheckedSignature
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical.fhir.secrecy import with_restriction_choices
from p2pmed.medical.record import public_reasons
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.record.public_reasons import public_reason
from p2pmed.medical.record.records import RecordRetract
from p2pmed.medical.record.traits import HasPublicReason
from p2pmed.node.functions import all_functions

from .test_nameless import AMOXICILLIN, log_of, register

RESULT = b'{"resourceType": "Observation", "status": "final", "code": {"text": "Result"}}'
NOT_OF_CARE = {
    *("appointment.withdraw", "appointment.return", "discrepancies.resolve"),
    *("qual.suspend", "qual.lift", "qual.revoke", "reserves.cancel", "trials.amend"),
}
"""Acts whose reasons are about times, goods, staff or a study, and about no patient."""


@pytest.mark.parametrize("text", ["was her HIV test", "self-harm", "came for an abortion", "VIH"])
def test_a_secret_is_refused(text: str) -> None:
    """Also one that the writer leaves open to the readers of the record."""
    with (
        with_restriction_choices(leave_open=[text]),
        pytest.raises(Invalid, match="mentions something confidential"),
    ):
        public_reason(reason_code(text))


@pytest.mark.parametrize("code", ["wrong-patient", "typed-39-for-37", "certificate-cd4" + "0" * 13])
def test_usual_reasons_pass(code: str) -> None:
    """A certificate's number is no word."""
    assert public_reason(code) == code


async def test_no_act_publishes_such_a_reason(opened_at: Any, ask: Any) -> None:
    """Neither by a request, nor by a method that is no act, nor as a bare transaction."""
    mu, reason = await opened_at("mu"), "was-her-hiv-test"
    patient = await register(mu)
    record = (await mu.patients.add(RESULT, patient=patient)).id
    await mu.prescriptions.issue(patient, AMOXICILLIN, "1", days=5)
    (issued,) = (each.id for each in log_of(mu) if each.kind == "prescription.issue")
    for attempt in (
        lambda: mu.patients.retract(record, reason=reason),
        lambda: mu.patients.amend(record, RESULT, reason=reason),
        lambda: mu.submit(RecordRetract(record=record, reason=reason), patient=patient),
        lambda: mu.prescriptions.cancel(issued.hex(), reason),
        lambda: ask(mu, "prescription.cancel", prescription=issued.hex(), reason=reason),
    ):
        with pytest.raises(Invalid, match="mentions something confidential"):
            await attempt()
    assert reason not in [getattr(mu.body(each), "reason", "") for each in log_of(mu)]


async def test_every_act_checks_its_reason_before_it_runs(monkeypatch: Any) -> None:
    """The methods are called without a service, so one that began would fail in another way."""
    monkeypatch.setattr(CheckedSignature, "converted", lambda _, *given: given)  # None for all else
    tried = []
    for function in all_functions():
        is_care = ".medical." in function.service and ".supply." not in function.service
        for act in function.acts() if is_care else ():
            reasons = [e for e in act.public if e.argument in ("reason", "result", "outcome")]
            for each in () if act.operation in NOT_OF_CARE else reasons:
                method = getattr(function.load(), act.method)
                if method.__code__.co_name == "wait":  # ``delegate`` passes it on to a part
                    method = method.__wrapped__
                declared = inspect.signature(method).parameters.values()
                given = {e.name: None for e in declared if e.kind is not e.VAR_KEYWORD}
                with pytest.raises(Invalid, match="mentions something confidential"):
                    await method(**given | {each.argument: "her-hiv-test"})
                tried.append(act.operation)
    assert {"claim.withdraw", "link.join", "surgery.close", "vaccines.classify"} <= {*tried}


async def test_each_public_reason_names_a_field(opened_at: Any) -> None:
    """A misspelled one would check nothing."""
    registry = (await opened_at("mu")).inner.replica.registry
    fields = {(kind.name, name) for kind in registry for name in kind.body.__struct_fields__}
    named = {
        (e, registry.trait(e, HasPublicReason).field) for e in registry.having(HasPublicReason)
    }
    assert ("surgery.close", "outcome") in named
    assert named <= fields


async def test_reasons_of_earlier_versions_are_listed(opened_at: Any, monkeypatch: Any) -> None:
    """Neither closing nor an erasure removes them, and a nameless one names no patient."""
    mu = await opened_at("mu")
    patient, other = await register(mu), await register(mu, "Oo")
    records = [(await mu.patients.add(RESULT, patient=patient)).id for _ in range(2)]
    await mu.prescriptions.issue(patient, AMOXICILLIN, "1", days=5)
    (issued,) = (each.id for each in log_of(mu) if each.kind == "prescription.issue")
    with monkeypatch.context() as earlier:  # released versions had no such check
        earlier.setattr(public_reasons, "secret_in_reason", lambda code: None)
        await mu.patients.amend(records[0], RESULT, reason="was-her-hiv-test")
        await mu.patients.retract(records[1], reason="wrong-patient")
        await mu.prescriptions.cancel(issued.hex(), "had-an-abortion")

    async def listed(**asked: Any) -> list[tuple[Any, ...]]:
        found = (await mu.closing.exposed(**asked)).entries
        assert all("every facility can read the reason" in each.why_not for each in found)
        return [(each.patient, each.kind, each.category, each.closed) for each in found]

    both = [
        (patient, "record.amend", "hiv_sti", False),
        (b"", "prescription.end", "reproductive", False),
    ]
    assert await listed(close=True) == both
    assert (await listed(patient=patient), await listed(patient=other)) == (both[:1], [])
    staff = [PersonKeys.generate(mu.inner.world.entropy) for _ in range(2)]
    await mu.erasure.shred(patient, (), reason=ShredReason.PATIENT_WISH, staff=staff)
    assert [each[1:] for each in await listed()] == [each[1:] for each in both]
