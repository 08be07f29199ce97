"""A home as a county has it: tens of thousands of patients, each with visits and vaccinations.

Rule: filled through the facade, in as many runs as it takes: each goes on where the last one ended,
so that a large home is made once and measured often.

    python -m p2pmed.bench.big_home FOLDER 50000 1000000
"""

from __future__ import annotations

import asyncio
import random
import sys
from collections.abc import Callable, Iterator, Sequence
from datetime import date, timedelta
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec

from p2pmed import Node, open_node
from p2pmed.aio.loop import run
from p2pmed.bench.lone_home import lone_home
from p2pmed.bench.people import Villager, villagers
from p2pmed.bench.worker import PASSPHRASE
from p2pmed.functions.receipts import Receipt
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.fhir.resources import Resource, read_resource
from p2pmed.medical.record.blind_index import IndexUse
from p2pmed.medical.record.keys.keyring import KeyRing
from p2pmed.medical.record.records import RecordAdd, RecordDraft, seal_record
from p2pmed.node.home.config import Config
from p2pmed.values import replace

TOGETHER: Final = 240
"""Transactions of one submission, and some of a patient more."""
IN_FLIGHT: Final = 2
CONFIG: Final = Config(discovery=False)
LOINC: Final = "http://loinc.org"
ICD: Final = "http://hl7.org/fhir/sid/icd-10"
CVX: Final = "http://hl7.org/fhir/sid/cvx"
CATEGORIES: Final = "http://terminology.hl7.org/CodeSystem/observation-category"
CODES: Final = ("718-7", "8480-6", "8462-4", "29463-7", "8302-2", "8310-5", "2339-0", "4548-4")
"""Of results, the first the commonest."""
ILLNESSES: Final = ("I10", "E11.9", "J06.9", "J45.909", "M54.5", "K29.7", "N39.0", "A09")
OF_CHILDREN: Final = (("19", 1), ("198", 45), ("178", 45), ("198", 80), ("05", 280))
"""Vaccines of whoever is under five, and the days after birth."""
OF_OTHERS: Final = ("141", "115", "213")
VILLAGES: Final = 40
A_VISIT: Final = 5
"""Resources of one: the encounter, two results, an illness and a vaccine."""
FOUND: Final = ("Observation", "Condition")
FIRST_DAY: Final = date(2006, 1, 1)
DAYS: Final = 7_300
CHILD: Final = date(2021, 12, 1)


async def fill(node: Node, patients: int, records: int) -> None:
    """Register people until there are ``patients``, each with one visit, then give all of them
    visits until there are so many ``records``. Everything can be found as it is written.
    """
    if not node.search._keys.held(IndexUse.SEARCH):
        await node.found_mesh()
        await node.search._keys.begin(IndexUse.SEARCH)
    await node.catch_up()
    writer = _Writer(node)
    known = len(node.patients.known())
    for one in villagers(patients)[known:]:
        patient = node.patients.new_pseudonym()
        await writer.take(patient, node.patients._new_ring(patient), one, 1)
    await writer.end()
    visits = records // patients // A_VISIT - 1
    for patient in node.patients.known() if visits > 0 else ():
        written = sum(entry.kind == "record.add" for entry in node.desk.logs.about(patient))
        if written <= A_VISIT:
            await writer.take(patient, node.patients._ring(patient), None, visits)
    await writer.end()


class _Writer:
    """Collects transactions of many patients, and writes them while the next are made."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._drafts: list[Draft] = []
        self._flight: list[asyncio.Task[list[Receipt]]] = []

    async def take(self, patient: bytes, ring: KeyRing, who: Villager | None, visits: int) -> None:
        """Write about one patient, who is registered first if it is said ``who`` that is."""
        node, before = self._node, len(self._drafts)
        place, entropy = node.patients._place(patient), node.desk.entropy
        if who is not None:
            person = read_resource(_person(who))
            self._drafts += node.patients._registration(person, patient, ring=ring, before=before)
            self._drafts += node.search._indexing.with_new(patient, person)
        first = len(self._drafts)
        seal = partial(seal_record, ring=ring, place=place, entropy=entropy)
        for number, record in enumerate(records_of(patient, who, visits)):
            resource = read_resource(msgspec.json.encode(record))
            body = partial(_sealed, seal, resource, record, first + number - number % A_VISIT)
            self._drafts.append(Draft(body=body, subject=patient))
        if len(self._drafts) >= TOGETHER:
            await self._submit()

    async def _submit(self) -> None:
        if len(self._flight) == IN_FLIGHT:
            await self._land()
        self._flight.append(asyncio.create_task(self._node.submit_drafts(self._drafts)))
        self._drafts = []
        await asyncio.sleep(0)

    async def _land(self) -> None:
        await self._node.search._indexing.wrote([each.id for each in await self._flight.pop(0)])

    async def end(self) -> None:
        """Wait until all is durable."""
        if self._drafts:
            await self._submit()
        while self._flight:
            await self._land()


def _sealed(
    seal: Callable[[Resource], RecordDraft],
    resource: Resource,
    record: dict[str, Any],
    visit: int,
    ids: Sequence[bytes],
) -> RecordAdd:
    """The body of a record; what was found in a visit names that."""
    if resource.type in FOUND:
        encounter = {"reference": f"Encounter/{ids[visit].hex()}"}
        resource = replace(resource, raw=msgspec.json.encode({**record, "encounter": encounter}))
    return seal(resource).added()


def _person(who: Villager) -> bytes:
    village = {"city": f"Village {int(who.number) % VILLAGES}"}
    return msgspec.json.encode({**msgspec.json.decode(who.to_fhir()), "address": [village]})


def records_of(patient: bytes, who: Villager | None, visits: int) -> Iterator[dict[str, Any]]:
    """FHIR resources of a patient's visits; a small child who is registered has vaccines first."""
    dice = random.Random(patient)
    subject = {"reference": f"Patient/{patient.hex()}"}
    born = date.fromisoformat(who.birth) if who else FIRST_DAY
    if born > CHILD:
        for code, after in OF_CHILDREN:
            yield _dose(subject, code, born + timedelta(days=after + dice.randint(0, 30)))
        return
    for _ in range(visits):
        day = FIRST_DAY + timedelta(days=dice.randrange(DAYS))
        yield {
            "resourceType": "Encounter",
            "status": "finished",
            "class": {"code": "AMB"},
            "subject": subject,
            "period": {"start": f"{day}T09:00:00Z"},
        }
        for _ in range(2):
            yield {
                "resourceType": "Observation",
                "status": "final",
                "category": [_coded(CATEGORIES, "vital-signs")],
                "code": _coded(LOINC, CODES[int(len(CODES) * dice.random() ** 2)]),
                "effectiveDateTime": f"{day}T09:10:00Z",
                "valueQuantity": {"value": dice.randint(40, 200), "unit": "1"},
                "subject": subject,
            }
        illness = _coded(ICD, dice.choice(ILLNESSES))
        yield {
            "resourceType": "Condition",
            "code": illness,
            "recordedDate": f"{day}",
            "subject": subject,
        }
        yield _dose(subject, dice.choice(OF_OTHERS), day)


def _dose(subject: dict[str, str], code: str, day: date) -> dict[str, Any]:
    return {
        "resourceType": "Immunization",
        "status": "completed",
        "vaccineCode": _coded(CVX, code),
        "patient": subject,
        "occurrenceDateTime": f"{day}",
    }


def _coded(system: str, code: str) -> dict[str, Any]:
    return {"coding": [{"system": system, "code": code}]}


def made(folder: Path) -> Path:
    """The home in ``folder``, which is made with the first run."""
    if folder.exists():
        return folder / "clinic"
    folder.mkdir(parents=True)
    return lone_home(folder, "clinic")


async def main(home: Path, patients: int, records: int) -> None:
    """Fill a home until it has so many."""
    async with open_node(home, passphrase=PASSPHRASE, config=CONFIG, network=False) as node:
        await fill(node, patients, records)


if __name__ == "__main__":
    run(main(made(Path(sys.argv[1])), int(sys.argv[2]), int(sys.argv[3])))
