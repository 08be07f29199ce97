"""A clinic's morning, for the demonstration and for practice: tables, stock, and who waits."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable
from datetime import date, timedelta
from typing import Any, TypeAlias

from p2pmed.cli.demo.village import Village
from p2pmed.errors import ConfigError
from p2pmed.medical.countries import GENERAL_COUNTRY

OperationCaller: TypeAlias = Callable[..., Awaitable[dict[str, Any]]]
"""One operation of a node, by its name and values."""


async def fill_store(request: OperationCaller, village: Village) -> None:
    """Adopt the country's starter set, and take in medicines and vaccines as of last year."""
    if village.country != GENERAL_COUNTRY:
        await request("medicines.country", country=village.country)
    await request("medicines.adopt")
    today = date.today()
    lot = {"lot": "2401", "expiry": f"{today.year + 3}-06", "day": str(today - timedelta(400))}
    for name, (count, _) in village.stock.items():
        await request("stock.receive", item=name, quantity=str(count), **lot)
    for code, name in village.vaccines.items():
        await request("stock.item", code=code, name=name, unit="dose", packs=["vial=10"])
        await request("stock.receive", item=code, quantity="5 vials", **lot)


async def open_clinic(request: OperationCaller, village: Village) -> list[str]:
    """Fill the store, and let people wait; their pseudonyms, in hex."""
    await fill_store(request, village)
    people = []
    for family, given, gender, days, reason in village.waiting:
        born = (date.today() - timedelta(days)).isoformat()
        who = await request(
            "patient.register", family=family, given=[given], gender=gender, birth_date=born
        )
        await request("visits.arrive", patient=who["patient"], reasons=[reason])
        people.append(who["patient"])
    allergy = {
        "resourceType": "AllergyIntolerance",
        "code": {"text": village.words["allergy"]},
        "patient": {"reference": f"Patient/{people[0]}"},
        "reaction": [{"manifestation": [{"text": village.words["reaction"]}]}],
    }
    await request("patient.add", patient=people[0], fhir=json.dumps(allergy))
    return people


async def play_morning(
    request: OperationCaller, village: Village, notify: Callable[[str], None]
) -> str:
    """The gate stops amoxicillin for the first who waits, and lets another antibiotic pass.

    Returns that patient's pseudonym, in hex.
    """
    patient, *_ = await open_clinic(request, village)
    line = village.medicines.stopped
    visit = await request("visits.record", patient=patient, temperature="38.6", gives=[line])
    if visit["given"] or not visit["held_because"]:
        raise ConfigError(
            "the gate let amoxicillin pass an allergy to penicillin: that is a defect"
        )
    notify(f"the gate stops amoxicillin: {' '.join(visit['held_because'][line])}")
    name = village.medicines.instead
    given = await request(
        "medicines.give", patient=patient, medicine=name, dose="1", times=1, days=3
    )
    [row] = (await request("medicines.list", text=name))["medicines"]
    notify(
        f"azithromycin is given instead: {given['check']['quantity']}, and {row['stock']} are left"
    )
    await request("medicines.book")
    return patient
