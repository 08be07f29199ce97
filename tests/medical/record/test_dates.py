"""One date check, whichever function writes the record."""

from __future__ import annotations

from datetime import date, timedelta
from typing import Any

import pytest

from p2pmed.errors import ConfigError, InvalidTransaction
from p2pmed.medical import Demographics, Immunization, PatientName

DAY_MS = 86_400_000


def day(ahead: int) -> str:
    return str(date.today() + timedelta(ahead))


async def born(node: Any, on: str) -> bytes:
    patient, names = node.patients.new_pseudonym(), (PatientName(text="Mo"),)
    await node.patients.register(Demographics(patient=patient, names=names, birth_date=on))
    return patient


async def test_nothing_happens_before_the_birth_or_in_the_future(opened_at: Any) -> None:
    """In a visit, at the counter, in a form and in a file; the day of the birth is allowed."""
    node = await opened_at("Mu")
    patient, now = await born(node, day(-100)), node.desk.now_ms()
    for ahead, why in ((-102, "before the birth"), (2, "still to come")):
        with pytest.raises(ConfigError, match=why):
            await node.visits.record(patient, weight="5", at=now + ahead * DAY_MS)
        with pytest.raises(ConfigError, match=why):
            await node.medicines.give(patient, "Zinc", at=now + ahead * DAY_MS)
        with pytest.raises(ConfigError, match=why):
            await node.forms.fill(
                patient, "Antenatal contact", {"danger": "None", "period": day(ahead)}
            )
        with pytest.raises(InvalidTransaction, match=why):
            await node.patients.add(
                Immunization(patient=patient, vaccine="BCG", occurred=day(ahead))
            )
    assert len(await node.patients.timeline(patient)) == 1
    for when in (day(-100), day(-100)[:4]):
        await node.patients.add(Immunization(patient=patient, vaccine="BCG", occurred=when))


async def test_a_lot_gives_nothing_before_it_came(opened_at: Any) -> None:
    """The answer says why the stock stays."""
    node = await opened_at("Mu")
    await node.medicines.adopt()
    await node.stock.receive("Zinc 20 mg", "100", lot="A", expiry="2099-03")
    patient, then = await born(node, "1980"), node.desk.now_ms() - 40 * DAY_MS
    given = await node.medicines.give(patient, "Zinc 20 mg", quantity=10, at=then)
    assert given.check.lots == ()
    assert any("came after that day" in each for each in given.check.unchecked)
