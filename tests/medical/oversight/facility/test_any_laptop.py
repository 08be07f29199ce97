"""Any laptop will do: three laptops of a clinic give a lone laptop's answer to every reading.

A generated series of steps runs on one laptop, and again with each step on a random one of three,
of which the last is admitted half-way. The readings are those of the declarations that need no
argument, or only a patient.
"""

import json
import random
import re

import pytest
from county_laptops import COUNTY_WAYS, county_laptops_of
from one_clinic import WAYS, laptops_of, place_of
from touched_pages import open_touched_pages

from p2pmed.errors import P2pmedError
from p2pmed.medical import ClinicVisit, Measurements, MedicationOrder
from p2pmed.medical.functions import functions
from p2pmed.medical.oversight.facility.shared_secrets import WrapSharing
from p2pmed.values import replace

MEDICINES = ("Paracetamol 500 mg tablet", "Amoxicillin 500 mg capsule", "Metformin 500 mg tablet")
ILLNESSES = ("Hypertension", "Cough", "Depression", "HIV infection")
FAMILIES = ("Khin", "Moe", "Wang", "Zhao", "Htun", "Aung", "Naing", "Thida")
OWN = {
    "facility.show": "it lists the laptops",
    "patient.readers": "a grant goes to the clinic's key, or to the lone laptop's",
    "patient.audience": "the same",
    "patient.reads": "each laptop logs its own readings",
    "patient.unshared": "it names the laptops that would read",
}
"""The readings whose answer is a device's own, and why."""
OWN_FIELDS = {
    "as_of": "how fresh a laptop's news of the others is",
    "device": "which laptop wrote it",
    "author": "which laptop wrote it",
    "by": "which laptop wrote it",
    "document": "a summary's FHIR names the laptop that made it",
    "number": "each laptop numbers its own receipts and prescriptions",
    "series": "and has its own series of receipts",
    "behind": "these laptops sync without a link, so they count as cut off",
    "names": "the random ids by which receipts may name a visit",
}
_SIGNED_CODE = r"^(?:P2P\w+:|RECEIPT).*"
_ID = r"[0-9a-f-]{8,}(?<!\d{4}-\d\d-\d\d)"
_TIME = r"T\d\d:[\d:.+Z-]+|\b\d\d:\d\d\b"
_OF_ONE_RUN = re.compile(f"{_SIGNED_CODE}|{_TIME}|{_ID}")


@pytest.fixture
async def laptops(way, opened_at, meet, care_authority, tmp_path):
    making = county_laptops_of if way in COUNTY_WAYS else laptops_of
    async with making(way, opened_at, meet, care_authority, tmp_path) as made:
        yield made


class Week:
    """A clinic's work, step by step; two with one seed do the same."""

    def __init__(self, seed, hospital):
        self.dice, self.hospital = random.Random(seed), hospital
        self.patients, self.visits, self.referrals, self.sheets = [], [], [], []

    def steps(self):
        """Each half makes one of everything, and changes something of what there is."""
        making = [self.register, self.arrive, self.visit, self.visit, self.prescribe, self.refer]
        changing = [self.correct, self.pay, self.answer, self.cancel, self.sell]
        halves = [self.dice.sample(each, len(each)) for each in (making * 2, making + changing)]
        return [self.begin, self.register, self.sell, *halves[0], self.pay], halves[1]

    async def begin(self, node):
        await node.medicines.country("general")
        await node.medicines.adopt()
        for name in MEDICINES:
            await node.stockbook.receive(name, "500", lot="L1", expiry="2039-01")

    async def register(self, node):
        family, born = FAMILIES[len(self.patients)], f"19{self.dice.randint(50, 99)}-04-05"
        made = await node.registration.receive(family=family, birth_date=born, gender="male")
        self.patients.append(made.patient)

    async def arrive(self, node):
        await node.visits.arrive(self.dice.choice(self.patients), reasons=["Pain"])

    async def visit(self, node):
        order = MedicationOrder(medicine=self.dice.choice(MEDICINES), dose=1, times=2, days=5)
        visit = ClinicVisit(
            diagnoses=(self.dice.choice(ILLNESSES),), orders=(order,), no_known_allergy=True
        )
        patient = self.dice.choice(self.patients)
        self.visits.append((patient, (await node.visits.save(patient, visit)).receipt.id))

    async def correct(self, node):
        stored = await node.visits.read(self.visits.pop(0)[1])
        weighed = replace(stored.visit, measurements=Measurements(weight=61))
        await node.visits.amend(stored.record, weighed)

    async def pay(self, node):
        patient, visit = self.visits.pop()
        lines = (await node.cashier.bill_of(patient, visit)).lines
        prices = tuple(f"{each.name}:0.50" for each in lines)
        await node.cashier.take(patient, visit=visit, prices=prices, currency="CNY")

    async def sell(self, node):
        await node.cashier.sell(lines=[f"Soap:1:{self.dice.randint(1, 99)}.00"], currency="CNY")

    async def prescribe(self, node):
        medicine = ("Amlodipine 5 mg", "Loratadine 10 mg", "Folic acid 5 mg")[len(self.sheets)]
        patient = self.dice.choice(self.patients)
        issued = await node.prescriptions.issue(
            patient, medicine, "1", times=1, days=5, because="ok"
        )
        self.sheets.append(issued.number)

    async def cancel(self, node):
        await node.prescriptions.cancel(self.sheets[0], reason="mistake")

    async def refer(self, node):
        patient = self.dice.choice(self.patients)
        sent = await node.referrals.send(patient, place_of(self.hospital), reason="E11")
        self.referrals.append((patient, getattr(sent, "receipt", sent).id))

    async def answer(self, node):
        patient, referral = self.referrals[0]
        potassium = {
            "resourceType": "Observation",
            "status": "final",
            "code": {"text": "Potassium"},
            "valueQuantity": {"value": 7.1, "unit": "mmol/L"},
            "subject": {"reference": f"Patient/{patient.hex()}"},
        }
        await self.hospital.referrals.return_result(referral, json.dumps(potassium).encode())


def readings():
    """Each reading operation, and whether it is about one patient."""
    for act in (act for function in functions() for act in function.acts()):
        needed = {each.name for each in act.parameters if each.needed}
        if not act.changes and needed <= {"patient"} and act.operation not in OWN:
            yield act.operation, bool(needed)


def comparable(value, own_words):
    """An answer without the ids, times and names that differ between any two runs."""
    if isinstance(value, dict):
        # Each laptop has its own cash box, and signs where no person does; their sum is compared.
        if "takings" in value:
            value = {**value, "devices": None, "cashiers": None}
        return {k: comparable(v, own_words) for k, v in value.items() if k not in OWN_FIELDS}
    if isinstance(value, list | tuple):
        return sorted((comparable(each, own_words) for each in value), key=str)
    if isinstance(value, str):
        return _OF_ONE_RUN.sub("#", own_words.sub("here", value))
    return "#" if isinstance(value, int) and value > 10**11 else value


async def answers(ask, node, week):
    own_words, found = (
        re.compile(rf"{place_of(week.hospital)}|{place_of(node)}|\b(Lone|East|West|North)\b"),
        {},
    )
    for operation, is_about_one in readings():
        for at, patient in enumerate(week.patients if is_about_one else [b""]):
            try:
                answer = await ask(node, operation, **{"patient": patient.hex()} if patient else {})
            except P2pmedError as error:
                answer = error.code
            found[f"{operation} {at}"] = comparable(answer, own_words)
    return found


def differences(one, other, path=""):
    if isinstance(one, dict) and isinstance(other, dict):
        for name in one | other:
            yield from differences(one.get(name), other.get(name), f"{path}.{name}")
    elif isinstance(one, list) and isinstance(other, list) and len(one) == len(other):
        for pair in zip(one, other, strict=True):
            yield from differences(*pair, path)
    elif one != other:
        yield f"{path}: {str(one)[:150]} is {str(other)[:150]}"


async def play(week, laptops, nodes, seed):
    """Run the week on ``nodes``; the third is admitted half-way. Returns each step's outcome."""
    dice, outcomes = random.Random(seed), []
    working, waiting = nodes[:1], nodes[1:]
    for half in week.steps():
        for at, step in enumerate(half):
            # The first laptop works alone for a while, so that there is a past to share.
            if waiting and at == (0 if outcomes[at:] else len(half) * 2 // 3):
                await laptops.admit(dice.choice(working), waiting[0], *working, week.hospital)
                working.append(waiting.pop(0))
            await laptops.sync(*working, week.hospital)
            try:
                await step(dice.choice(working))
                outcomes.append(step.__name__)
            except P2pmedError as error:
                outcomes.append(f"{step.__name__}: {error}")
    await laptops.sync(*working, week.hospital)
    return outcomes


async def judged(laptops, opened_at, ask, seed):
    found = []
    for village, names in (("shan/tam", ["Lone"]), ("shan/mu", ["East", "West", "North"])):
        hospital = await opened_at(f"Hospital of {names[0]}", "hospital", f"{village}_hospital")
        nodes, week = [await laptops.open(name, village) for name in names], Week(seed, hospital)
        steps = await play(week, laptops, nodes, seed)
        found += [{"steps": steps, **await answers(ask, each, week)} for each in nodes]
    await open_touched_pages(nodes[-1], briefly=seed == 1)
    return sorted({line for each in found[1:] for line in differences(found[0], each)})


@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    ("way", "seed"),
    [
        ("invited", 1),
        *(
            pytest.param(e, 2 + at, marks=pytest.mark.lengthy)
            for at, e in enumerate(WAYS + COUNTY_WAYS)
        ),
    ],
)
async def test_any_laptop_gives_the_lone_laptops_answers(laptops, opened_at, ask, seed):
    found = await judged(laptops, opened_at, ask, seed)
    assert not found, "\n".join(found)


@pytest.mark.lengthy
@pytest.mark.parametrize("way", ["invited"])
async def test_the_judge_finds_receipts_and_prescriptions_that_stay_on_one_laptop(
    laptops, opened_at, ask, monkeypatch
):
    monkeypatch.setattr(WrapSharing, "_unshared", lambda self, entry: [])
    found = await judged(laptops, opened_at, ask, 1)
    assert {".cashier.month", ".prescription.list"} <= {each.split()[0] for each in found}
