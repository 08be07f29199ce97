"""A file goes into the record of whom it names, at every door that takes one."""

from __future__ import annotations

import json
from typing import Any

import pytest

from p2pmed.errors import InvalidTransaction
from p2pmed.medical import Correction, Demographics, Identifier, PatientName


def result(**subject: Any) -> bytes:
    """A creatinine of somebody."""
    return json.dumps(
        {
            "resourceType": "Observation",
            "status": "final",
            "code": {"text": "Creatinine"},
            "valueQuantity": {"value": 6.4, "unit": "mg/dL"},
            "subject": subject,
        }
    ).encode()


async def test_a_result_of_somebody_else_is_refused(opened_at: Any) -> None:
    """Adding and amending: by pseudonym, by its first digits, by name; a person may answer."""
    clinic = await opened_at("clinic")

    async def registered(family: str, given: str) -> bytes:
        who = Demographics(
            patient=clinic.patients.new_pseudonym(),
            names=(PatientName(family=family, given=(given,)),),
        )
        return (await clinic.patients.register(who))[0]

    zaw, moe = await registered("Tun", "Zaw"), await registered("Kyaw", "Moe")
    own = await clinic.patients.add(result(reference=f"Patient/{moe.hex()}"), patient=moe)
    before = len(clinic.patients._entries(moe))
    card = Correction(identifiers=(Identifier("0042", "urn:cards"),))
    await clinic.patients._correct(zaw, card)
    others = (
        result(identifier={"system": "urn:cards", "value": "0042"}),
        result(reference=f"Patient/{zaw.hex()}"),
        result(reference=f"Patient/{zaw.hex()[:9]}"),
        result(reference="Patient/h-778", display="Zaw Tun"),
        result(reference="Device/5"),
    )
    for other in others:
        with pytest.raises(InvalidTransaction, match="subject"):
            await clinic.patients.add(other, patient=moe)
        with pytest.raises(InvalidTransaction, match="subject"):
            await clinic.patients.amend(own.id, other, reason="typing-error")
    assert len(clinic.patients._entries(moe)) == before
    await clinic.patients.add(others[3], patient=moe, same_person=True)
    await clinic.patients.add(result(reference=f"Patient/{moe.hex()[:6]}"), patient=moe)
    await clinic.linking.link(zaw, moe, reason="same-card")
    await clinic.patients.add(others[1], patient=moe)


async def test_a_day_to_come_is_refused_at_every_door(opened_at: Any) -> None:
    """A slip of the year; who knows that the clock is wrong says so."""
    clinic = await opened_at("clinic")
    ahead = f"{clinic.inner.world.clock.wall_ms() // 31_556_952_000 + 1971}-12-31"
    born = json.dumps({"resourceType": "Patient", "name": [{"text": "Li"}], "birthDate": ahead})
    late = result(reference="Patient/h-1")[:-1] + f', "effectiveDateTime": "{ahead}"}}'.encode()
    patient, _ = await clinic.patients.register(born.encode(), clock_behind=True)
    own = await clinic.patients.add(late, patient=patient, clock_behind=True)
    doors = (
        clinic.patients.register(born.encode()),
        clinic.cards.enrol(born.encode()),
        clinic.patients.add(late, patient=patient),
        clinic.patients.amend(own.id, late, reason="typing-error"),
        clinic.patients._correct(patient, born.replace("Li", "Lo").encode()),
    )
    for door in doors:
        with pytest.raises(InvalidTransaction, match="in the future") as caught:
            await door
        assert "--clock-behind" in caught.value.command_hint
