"""A function with a transaction type, operations, a view, a timeline entry, erasure and a page."""

import argparse
import json
from collections.abc import Iterator, Sequence
from typing import Annotated, Any

from p2pmed import Wire, kinds
from p2pmed.functions import (
    Desk,
    Erased,
    Function,
    Link,
    OpenedRecord,
    Patient,
    Result,
    Says,
    TimelineSource,
    Value,
    View,
    Written,
    act,
)
from p2pmed.testing import local_network, run


class BedTaken(Wire):
    """A patient lies in a bed of our ward from here on."""

    ward: str
    bed: int


LAST = kinds.Table("ward.last_bed", BedTaken)


@kinds.transaction("ward.bed_taken", BedTaken)
def take_bed(taken: kinds.Act[BedTaken], view: kinds.View) -> None:
    """Store the bed as its ward's last one. It is never refused."""
    LAST.put(view, taken.body, taken.body.ward.encode())


KINDS = [take_bed]


def births(record: OpenedRecord) -> Iterator[tuple[str, str]]:
    if record.type == "Patient":
        yield "ward_birth", json.loads(record.raw).get("birthDate")


BIRTHS = View(name="ward", tables={"ward_birth": "day TEXT"}, record=births, categories=())


DIETS: dict[bytes, str] = {}  # what this application keeps outside the ledger


class Bed(Value):
    """The bed of a ward that was taken last."""

    bed: int | None


class Counted(Value):
    """A number of people, and of registrations that are closed to this device."""

    people: int
    closed: int


class Beds:
    """Beds of a ward."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(example="3f2a B 3")
    async def take(
        self,
        patient: Patient,
        ward: Annotated[str, Says(help="its letter")],
        bed: int,
        *,
        diet: str = "",
    ) -> Written:
        """Lay a patient in a bed."""
        DIETS[patient] = diet
        receipt = await self._desk.submit(BedTaken(ward, bed), patient=patient)
        return Written(receipt=receipt)

    @act(example="B")
    def last(self, ward: str) -> Bed:
        """Which bed was taken last."""
        taken = LAST.get(self._desk.state(), ward.encode())
        return Bed(taken.bed if taken else None)

    @act(example="2020-01-01")
    async def born(self, since: str) -> Counted:
        """How many people were born on a day or later."""
        views = self._desk.views
        await views.refresh(BIRTHS)
        sql = """SELECT count(DISTINCT person) FROM ward_birth JOIN registration USING (patient)
                 WHERE day >= ?"""
        [(people,)] = views.query(BIRTHS, sql, [since])
        return Counted(people, views.closed(BIRTHS))


async def stays(desk: Desk, patient: bytes, entries: Sequence[Any]) -> list[Result]:
    """Show each taken bed on the patient's timeline, as a FHIR Encounter."""
    found = []
    for entry in entries:
        taken = desk.body(entry)
        assert isinstance(taken, BedTaken)
        stay = {
            "resourceType": "Encounter",
            "status": "in-progress",
            "class": {"code": "IMP"},
            "type": [{"text": f"Bed {taken.ward}{taken.bed}"}],
        }
        found.append(
            Result(
                id=entry.id,
                author=entry.author,
                kind="Encounter",
                occurred_ms=None,
                resource=json.dumps(stay).encode(),
            )
        )
    return found


TIMELINE = TimelineSource(kinds=frozenset({"ward.bed_taken"}), open=stays)


def erase(erased: Erased) -> None:
    """Delete what this application keeps about a patient whose whole record is erased."""
    if erased.wholly:
        DIETS.pop(erased.patient, None)


def add_pages(site: Any) -> None:
    """Add the page /beds, for those who may call ``beds.last``."""

    async def beds(request: Any) -> Any:
        last = site.node.service("beds").last("B")
        return site.show(request, "beds.html", last=last)

    site.add("/beds", beds, readers="beds.last")


BEDS = Function(
    name="beds",
    help="beds of a ward",
    service=f"{__name__}:Beds",
    attribute="beds",
    kinds=(__name__,),
    timeline=f"{__name__}:TIMELINE",
    views=(f"{__name__}:BIRTHS",),
    erase=f"{__name__}:erase",
    pages=(f"{__name__}:add_pages",),
    menu=(Link("/beds", "Beds"),),
)


async def main() -> None:
    async with local_network("hospital", functions=[BEDS]) as network:
        [node] = network.nodes
        patient, _ = await node.patients.register(family="Wang", birth_date="2021-05-04")
        beds = node.service("beds")
        await beds.take(patient, "B", 3, diet="no salt")
        print(beds.last("B"))
        print(await beds.born("2020-01-01"))
        timeline = await node.timelines.of(patient)
        print(*(item.kind for item in timeline))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.parse_args()
    run(main())
