"""How often the checks interrupt ordinary work, in the clinic that ``p2pmed practice`` makes."""

import asyncio
import json
from datetime import date, datetime, timedelta

import pytest

from p2pmed.cli import practice
from p2pmed.cli.demo.history import FILE
from p2pmed.cli.demo.village import village_in
from p2pmed.cli.demo.year import Year
from p2pmed.functions.function import admitting
from p2pmed.node.node import open_node
from tests.medical.supply.medicines.test_county_rules import registered

ORDINARY = """1 9 Paracetamol 120 mg/5 ml suspension, 5 ml 4|Amoxicillin 250 mg tablet, 1 tablet 2
2 12 Zinc 20 mg tablet, 1 tablet 1|ORS 1 L sachet, 1 sachet 1
3 14 Artemether-lumefantrine 20/120 mg tablet, 1 tablet 2|Paracetamol 100 mg tablet, 2 tablets 3
4 16 Albendazole 400 mg tablet, 1 tablet 1|Iron 60 mg tablet, 1 tablet 1
2 11 Vitamin A 200000 IU capsule, 1 capsule 1|Mebendazole 500 mg tablet, 1 tablet 1
5 18 Co-trimoxazole 400/80 mg tablet, 1 tablet 2
6 20 Ibuprofen 200 mg tablet, 1 tablet 3|Cefalexin 250 mg capsule, 1 capsule 3
7 22 Prednisolone 5 mg tablet, 4 tablets 1|Salbutamol 100 mcg inhaler, 2 puffs 4
9 28 Metronidazole 250 mg tablet, 1 tablet 3
10 31 Phenoxymethylpenicillin 250 mg tablet, 2 tablets 2
14 46 Paracetamol 500 mg tablet, 1 tablet 4|Loratadine 10 mg tablet, 1 tablet 1
25 60 Artemether-lumefantrine 20/120 mg tablet, 4 tablets 2|Paracetamol 500 mg tablet, 2 tablets 3
30 65 Amoxicillin 500 mg capsule, 2 capsules 3
35 70 Doxycycline 100 mg tablet, 1 tablet 2|Metronidazole 250 mg tablet, 2 tablets 2
40 70 Ibuprofen 400 mg tablet, 1 tablet 3|Omeprazole 20 mg capsule, 1 capsule 1
45 75 Ciprofloxacin 250 mg tablet, 2 tablets 2
55 80 Metformin 500 mg tablet, 2 tablets 2|Gliclazide 80 mg tablet, 1 tablet 1
60 75 Amlodipine 5 mg tablet, 1 tablet 1|Hydrochlorothiazide 25 mg tablet, 1 tablet 1
65 70 Enalapril 5 mg tablet, 2 tablets 1|Aspirin 100 mg tablet, 1 tablet 1
70 68 Furosemide 40 mg tablet, 1 tablet 1|Bisoprolol 5 mg tablet, 1 tablet 1"""
"""Model-made visits: years, kilograms, and each medicine with its doses a day."""


def treatment(kg, at):
    """For the practice's own people, whatever their records say: a fever or a chest infection."""
    if kg >= 50:
        return (
            "Paracetamol 500 mg tablet, 2 tablets 3",
            "Amoxicillin 500 mg capsule, 1 capsule 3",
        )[at % 2]
    return f"Paracetamol 120 mg/5 ml suspension, {int(kg / 2)} ml 3"


async def write_history(node, home):
    """Of the made-up year: lasting illnesses, pregnancies, and all care of the last five weeks."""
    patients = json.loads((home / FILE).read_bytes())["patients"]
    village, since = village_in("general"), datetime.now() - timedelta(weeks=5)
    lasting = {village.words["pressure"], village.words["diabetes"]}
    for step in Year(village, len(patients), date.today()).steps():
        begins = "last_period" in step.values or lasting & {*step.values.get("diagnoses", ())}
        is_care = step.operation in ("visits.record", "medicines.give", "episodes.birth")
        if is_care and (begins or step.at > since):
            await practice._query(node, step.operation, **step.values_for(patients))
    chart = await node.charts.read(bytes.fromhex(patients[0]))
    assert chart.problems.items
    assert chart.medicines.items


@pytest.mark.lengthy
async def test_at_most_one_ordinary_visit_in_ten_meets_a_question(tmp_path):
    """As on a page: each of its own people, and twenty who are new."""
    home, asked = tmp_path / "practice-clinic", []
    setup = practice.PracticeSetup(network="ordinary", one_machine=True)
    await asyncio.to_thread(practice._make, home, setup)
    async with open_node(home, passphrase=practice.PASSPHRASE, network=False) as node:
        await write_history(node, home)
        visits = []
        for at, patient in enumerate(node.patients.known()):
            years = (await node.charts.read(patient)).age.youngest / 12
            kg = min(4 + 5 * years, 8 + 2.5 * years, 60)
            visits.append((patient, f"{kg:.1f}", treatment(kg, at)))
        for line in ORDINARY.splitlines():
            years, kg, medicines = line.split(" ", 2)
            visits.append((await registered(node, int(years) * 366), kg, medicines))
        for patient, kg, medicines in visits:
            gives = tuple(f"{each} times a day, 3 days" for each in medicines.split("|"))
            with admitting(lambda roles: None):
                saved = await node.visits.record(patient, weight=kg, sure=True, gives=gives)
            asked += [saved.held_because] if saved.held_because else []
    print(len(asked), "of", len(visits), "visits met a question", asked)
    assert len(asked) <= len(visits) / 10
