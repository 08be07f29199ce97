"""An id that names nobody is ``NotFound``, and never an empty answer."""

import inspect
from functools import partial
from pathlib import Path

from situations import new_clinic

from p2pmed import NotFound
from p2pmed.functions.function import mark_of
from p2pmed.medical import Demographics, PatientName
from p2pmed.node.functions import all_functions

NOBODY = bytes(range(16))
UNKNOWN = (NotFound, "unknown-patient")
DOCS = Path(__file__).parents[2] / "docs"
FURTHER = {
    "traditional.check": {"ingredients": ["甘草 6 g"]},
    "medicines.add_allergy": {"substance": "Penicillin"},
    "consent.grant": {"reader": bytes(range(32))},
    "consent.revoke": {"grant": bytes(32)},
}
WHAT_IS_HERE = {"patients.is_known", "patients.about", "timelines.as_of"}
"""They tell what has arrived under a pseudonym, and are asked before its registration has."""
LEFT_OUT = {*WHAT_IS_HERE, "emergency.admit"}  # which first misses the emergency key


def calls_with_a_patient(node):
    """Each operation, and each plain method of the manual, that needs no other argument."""
    manual = "".join(each.read_text("utf-8") for each in DOCS.rglob("*.md"))
    for function in all_functions():
        for name, method in inspect.getmembers(function.load(), inspect.isfunction):
            declared = [*inspect.signature(method).parameters.values()][1:]
            if name.startswith("_") or all(each.name != "patient" for each in declared):
                continue
            needed = {e.name for e in declared if e.default is e.empty and e.kind != e.VAR_KEYWORD}
            names = [f"{each}.{name}" for each in function.attributes]
            more = FURTHER.get(names[-1], {})
            is_public = mark_of(method) or any(each in manual for each in names)
            if is_public and needed <= {"patient", *more} and names[-1] not in LEFT_OUT:
                yield names[-1], partial(getattr(node.services.serving(function), name), **more)


async def test_every_call_refuses_an_unknown_patient(tmp_path):
    async with new_clinic(tmp_path) as clinic:
        answers = {}
        for name, call in calls_with_a_patient(clinic.node):
            try:
                answer = call(patient=NOBODY)
                answers[name] = await answer if inspect.isawaitable(answer) else answer
            except Exception as error:
                answers[name] = error
        assert {"visits.to_sign", "cashier.bill_of", "summaries.make", *FURTHER} <= {*answers}
        told = {k: (type(e), getattr(e, "code", "")) for k, e in answers.items()}
        wrong = [f"{k}: {answers[k]!r}" for k, e in told.items() if e != UNKNOWN]
        assert not wrong, "\n".join(wrong)


async def test_an_erased_patient_is_not_unknown(tmp_path):
    async with new_clinic(tmp_path) as clinic:
        node = clinic.node
        patient = node.patients.new_pseudonym()
        made = await node.cards.enrol(
            Demographics(patient=patient, names=(PatientName(text="Wang"),))
        )
        async with node.cards.present(made.card.text) as hand:
            await node.erasure.erase_patient(patient, reason="patient-wish", for_good=True, by=hand)
        assert (await node.charts.show(patient)).erased
