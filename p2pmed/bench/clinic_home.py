"""Build the clinic that ``p2pmed bench clinic`` measures, through the library's public names.

    python -P clinic_home.py FOLDER PATIENTS VISITS

The clinic opens once a week and always sees ``A_DAY`` people, so more patients mean a longer
history and the same day's work. Every visit hands out a medicine from the stock, and is paid at
once or, in the last days, sometimes not yet. Children are vaccinated, and some people bring a
hospital's answer. It is run by its path, and uses only names that version 0.9.0 has.
"""

from __future__ import annotations

import asyncio
import json
import random
import sys
import time
from datetime import date, timedelta
from itertools import count
from pathlib import Path
from typing import Final

from p2pmed import Node, invite, join
from p2pmed.bench.people import villagers
from p2pmed.bench.worker import PASSPHRASE
from p2pmed.medical import ClinicVisit, Measurements, MedicationOrder, VisitDiagnosis

A_DAY: Final = 18
WEEK: Final = 7
OWING_DAYS: Final = 3
"""On each of the last so many days two people have not paid."""
CARE: Final = (
    ("Diarrhoea", "Zinc 20 mg tablet", 1, 10),
    ("Hypertension", "Amlodipine 5 mg tablet", 1, 6),
    ("Headache", "Paracetamol 500 mg tablet", 3, 3),
    ("Gastritis", "Omeprazole 20 mg capsule", 1, 6),
)
"""An illness, and its medicine with times and days; the first is a child's."""
_REAL_NS: Final = time.time_ns


def _set_clock(days_ago: int) -> None:
    """This process exists to write a past, and its node reads the wall clock."""
    time.time_ns = lambda: _REAL_NS() - days_ago * 86_400 * 10**9
    time.time = lambda: time.time_ns() / 1e9


def _is_child(number: int) -> bool:
    return number % 10 == 0


def _visit(number: int, day: date, *, comes_again: bool) -> ClinicVisit:
    illness, medicine, times, days = CARE[0 if _is_child(number) else 1 + number % 3]
    adult = Measurements(systolic=120 + number % 15, diastolic=82, weight=61)
    return ClinicVisit(
        complaints=("Feels unwell",),
        diagnoses=(VisitDiagnosis(illness),),
        measurements=Measurements(weight=11, temperature=37.2) if _is_child(number) else adult,
        orders=(MedicationOrder(medicine=medicine, dose=1, times=times, days=days),),
        next_visit=day + timedelta(WEEK) if comes_again and illness == "Hypertension" else None,
    )


class Clinic:
    """``patients`` people who each come ``visits`` times, in weeks that follow each other."""

    def __init__(self, patients: int, visits: int) -> None:
        self._people, self._visits, self._today = villagers(patients), visits, date.today()
        groups = (range(at, min(at + A_DAY, patients)) for at in range(0, patients, A_DAY))
        self.days = [(group, round_number) for group in groups for round_number in range(visits)]
        self.patients: dict[int, bytes] = {}
        self.last: dict[int, bytes] = {}
        """Each one's last visit."""

    async def open(self, node: Node) -> None:
        """Adopt the rules, and receive and price enough of each medicine."""
        await node.search.find_people(name="Wang")  # the first search begins the index of names
        await (await node.medicines.country("general")).final()
        await (await node.medicines.adopt()).final()
        enough, expiry = str(len(self.days) * A_DAY * 10 + 5_000), self._today + timedelta(900)
        for _, medicine, _, _ in CARE:
            await node.stockbook.receive(medicine, enough, lot="A1", expiry=str(expiry))
            await node.prices.set(medicine, "0.50", currency="CNY")

    async def work(self, node: Node, at: int) -> None:
        """The day with this number."""
        (group, round_number), left = self.days[at], len(self.days) - 1 - at
        day, comes_again = (
            self._today - timedelta(WEEK * left),
            round_number + 1 < self._visits or not left,
        )
        await node.service("clock").confirm(
            node.desk.days.this_day()
        )  # the node doubts a leap of days
        await node.visits.today()
        for place, number in zip(count(), group):
            patient = (
                self.patients[number] if round_number else await self._register(node, number, day)
            )
            if _is_child(number) and not round_number:
                await node.vaccines.give(patient, "penta", lot="V1", happened=True, because="late")
            visit = _visit(number, day, comes_again=comes_again)
            saved = await node.visits.save(patient, visit, happened=True)
            self.last[number] = saved.receipt.id
            if left >= OWING_DAYS or place // 2 != left:
                await node.cashier.take(patient)
            if not left and place % 6 == 1:
                await node.referrals.enter_paper_answer(patient, "Go on.", hospital="Shan hospital")
        await node.search.find_people(name=self._people[group[0]].family)  # indexes the new ones
        if not left:
            for number in [*self.patients][1:9]:
                await node.visits.arrive(self.patients[number])
            await node.cashier.unpaid()
            await node.views.refresh(*node.views.declared())

    async def _register(self, node: Node, number: int, day: date) -> bytes:
        who, dice = self._people[number], random.Random(number)
        age = dice.randrange(500, 700) if _is_child(number) else dice.randrange(7_000, 26_000)
        self.patients[number], _ = await node.patients.register(
            family=who.family,
            given=(who.given,),
            birth_date=str(day - timedelta(age)),
            gender=who.gender,
            phones=(who.phone,),
            another_person=True,
        )
        return self.patients[number]


async def build(folder: Path, clinic: Clinic) -> dict[str, object]:
    """Make the home; what the measuring must know of it, with the last day's adults first."""
    home = folder / "home"
    for at in range(len(clinic.days)):
        _set_clock(WEEK * (len(clinic.days) - 1 - at))
        invited = None if at else invite(home, role="clinic", place="shan", passphrase=PASSPHRASE)
        async with join(home, invited, passphrase=PASSPHRASE, loopback=True) as node:
            if not at:
                await clinic.open(node)
            await clinic.work(node, at)
    adults = [each for each in reversed(clinic.patients) if not _is_child(each)]
    return {
        "patients": [clinic.patients[each].hex() for each in adults],
        "visits": [clinic.last[each].hex() for each in adults],
        "count": len(clinic.patients),
        "numbers": adults,
        "family": villagers(1)[0].family,
    }


if __name__ == "__main__":
    where = Path(sys.argv[1])
    told = asyncio.run(build(where, Clinic(int(sys.argv[2]), int(sys.argv[3]))))
    (where / "clinic.json").write_text(json.dumps(told))
    print(0)
