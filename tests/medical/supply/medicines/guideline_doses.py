"""Children's doses of four guidelines, and the share of them that the gate holds."""

import csv
from fractions import Fraction

import pytest

from p2pmed.medical.patient.chart import Age
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks import CheckedOrder, check_order_safety
from p2pmed.medical.supply.medicines.names import substances_named_in
from p2pmed.medical.supply.medicines.patient_facts import Measured, PatientFacts
from p2pmed.medical.supply.medicines.tables import FindingLevel
from tests.harness.published import DATA

CHILDREN = ((4.5, 2), (8, 8), (12.5, 26), (17.5, 56), (25, 96), (35, 132))
"""Kilograms and months: the middle of each of Papua New Guinea's weight bands."""
PER_KG = """amoxicillin oral 3 25; ampicillin im 4 50; azithromycin oral 1 15; ceftriaxone im 2 50
ciprofloxacin oral 2 15; cloxacillin im 4 50; cloxacillin oral 4 25; co-trimoxazole oral 2 25
benzylpenicillin im 4 15; erythromycin oral 4 10; gentamicin im 1 7.5; metronidazole oral 3 15
tinidazole oral 1 50; ethambutol oral 1 20; isoniazid oral 1 10; pyrazinamide oral 1 35
rifampicin oral 1 15; carbamazepine oral 2 7.5; phenobarbital oral 1 5; phenytoin oral 2 3
chloroquine oral 1 10; quinine oral 3 10; quinine im 2 10; aminophylline oral 4 5
salbutamol oral 4 0.15; digoxin oral 1 0.01; furosemide oral 2 1"""
BY_BAND = """epinephrine sc 1 0 0 0 0.25 0.25 0.25; albendazole oral 1 200 200 400 400 400 400
aminophylline oral 4 0 25 50 75 100 100; amoxicillin oral 3 125 125 250 250 500 500
ampicillin im 4 250 375 500 500 500 500; atropine im 1 0 0.15 0.15 0.15 0.3 0.45
cloxacillin oral 4 0 0 250 250 250 250; co-trimoxazole oral 2 100 200 300 400 600 800
diazepam iv 1 1.25 2.5 2.5 3.75 5 10; erythromycin oral 4 50 75 125 175 250 0
furosemide im 1 5 7.5 10 15 20 20; gentamicin im 1 30 50 80 100 140 200
mebendazole oral 2 50 50 100 100 100 100; metronidazole oral 3 100 100 200 200 300 300
morphine im 4 0 0 2.5 2.5 5 7.5; phenobarbital oral 1 15 30 60 90 120 150
phenytoin oral 1 30 60 60 90 120 150; promethazine im 1 0 6.25 12.5 18.75 25 37.5
salbutamol oral 4 0 1 1 2 2 4; tinidazole oral 1 125 250 500 750 1000 1500"""
"""Substance, route, doses a day and mg, from pages 157 to 166 of Standard Treatment for Common
Illnesses of Children in Papua New Guinea (2016). Co-trimoxazole is counted as sulfamethoxazole."""
SOUTH_AFRICA = """amoxicillin oral 3 15; erythromycin oral 4 12.5; metronidazole oral 3 7.5
paracetamol oral 4 15; ceftriaxone im 1 65; ciprofloxacin oral 2 15; metronidazole oral 3 14.5
iron oral 3 1.5; amoxicillin oral 1 25; furosemide iv 1 1; amoxicillin oral 1 50 2000
chlorphenamine oral 3 0.1; cloxacillin oral 4 18.5; fluconazole oral 1 6.5
co-amoxiclav oral 3 16.25; quinine im 1 17.5; amoxicillin oral 3 27.5; praziquantel oral 1 40
lamivudine oral 2 4 150; fluconazole oral 1 3 200; diazepam rectal 1 0.5 10
carbamazepine oral 2 8.75; valproate oral 2 8.75; prednisone oral 1 1.5; hydrocortisone iv 1 5 100
isoniazid oral 1 12.5 300; ceftriaxone im 1 50; morphine iv 4 0.1; ibuprofen oral 4 5
codeine oral 4 0.5; morphine oral 4 0.3; diazepam oral 2 0.04; promethazine im 1 0.25
phenobarbital oral 1 20 210; nifedipine oral 1 0.375 10"""
"""Substance, route, doses a day, the middle of its mg/kg, and a ceiling in mg, from Standard
Treatment Guidelines and Essential Medicines List for South Africa, Primary Health Care (2008).
Flucloxacillin is counted as cloxacillin."""
ZIMBABWE = """praziquantel oral 1 40; chloramphenicol im 4 9.375; chloramphenicol iv 4 12.5
rifampicin oral 1 12.5; ciprofloxacin oral 1 20; azithromycin oral 1 20; erythromycin oral 4 12.5
metronidazole oral 3 10; phenobarbital oral 1 5; carbamazepine oral 2 10; isoniazid oral 1 10 300
fluconazole oral 1 9 800; aspirin oral 4 18.75; ibuprofen oral 3 10.5; levothyroxine oral 1 0.004
rifampicin oral 1 15; pyrazinamide oral 1 35; ethambutol oral 1 20; prednisolone oral 1 1.5
hydrocortisone iv 1 6; hydrocortisone iv 4 3; theophylline oral 3 5; gentamicin im 1 6
ampicillin iv 4 50; paracetamol oral 4 10; paracetamol oral 6 12.5; cloxacillin iv 4 18.75
cloxacillin im 4 25; cloxacillin oral 4 18.75; artesunate oral 1 4; amodiaquine oral 1 10
artesunate iv 1 2.4; quinine oral 3 10; codeine oral 6 0.75; morphine oral 6 0.04
metoclopramide oral 3 0.15; promethazine oral 3 0.0375; amoxicillin oral 3 40
co-amoxiclav oral 2 80; ceftriaxone im 1 80; dexamethasone iv 4 0.35; streptomycin im 4 7.5
dapsone oral 1 1.5; kanamycin im 2 7.5"""
"""The same from Zimbabwe's EDLIZ (7th edition, 2015), in the copy of github.com/michaeldera/edliz:
its regimens in mg/kg for children beyond the newborn period. No rule may be built from it."""


def patient(kg, months, **more):
    """Somebody without allergies, weighed today."""
    weight = Measured(value=Fraction(str(kg)) * 1_000, day="2027-03-15")
    age = Age(youngest=months, oldest=months)
    return PatientFacts(asked=True, months=months, age=age, weight=weight, pregnant=False, **more)


def order(code, route, mg, times, **more):
    once = Fraction(str(mg)).limit_denominator(10**6) * 1_000
    said = {"once": once, "daily": once * times, "route": route}
    return CheckedOrder(medicine=code, substances=(code,), **said | more)


def level(wanted, known, book=None):
    """The gravest finding."""
    found = check_order_safety(wanted, known, book or starter.substances("", "cn")).found
    return max((each.level for each in found), default=FindingLevel.NOTE)


def papua_new_guinea():
    """Substance, route, mg at one time, doses a day, kilograms and months."""
    for line in (PER_KG + "\n" + BY_BAND).replace(";", "\n").splitlines():
        code, route, times, *doses = line.split()
        each = [float(doses[0]) * kg for kg, _ in CHILDREN] if len(doses) == 1 else doses
        for mg, child in zip(map(float, each), CHILDREN, strict=True):
            if mg:
                yield code, route, round(mg, 4), int(times), *child


def from_two_years(regimens):
    """The same of the shipped substances, for the children from two years on."""
    for line in regimens.replace(";", "\n").splitlines():
        code, route, times, per_kg, *most = line.split()
        for kg, months in CHILDREN[2:] if code in starter.substances("", "cn") else ():
            mg = min([float(per_kg) * kg, *map(float, most)])
            yield code, route, round(mg, 4), int(times), kg, months


def epoct():
    """The same of ePOCT+: the middle of each range per kilogram, for its own children."""
    if not (file := DATA / "epoct-doses/doses.csv").exists():
        pytest.skip("the sample data is not here")
    routes, found = {"Orally": "oral", "IM": "im", "IV": "iv"}, set()
    for row in csv.DictReader(file.read_text("utf-8").splitlines()):
        name = row["label"].replace("Phenoxymehtyl", "Phenoxymethyl").partition("(")[0]
        name = "co-amoxiclav" if "clavulanic" in name else name
        codes = [each.code for each in substances_named_in(name, starter.substances("", "cn"))]
        if len(codes) != 1 or codes == ["ors"] or row["by_age"] == "True":
            continue
        if row["minimal_dose_per_kg"] and (route := routes.get(row["administration_route_name"])):
            per_kg = (float(row["minimal_dose_per_kg"]) + float(row["maximal_dose_per_kg"])) / 2
            times, as_ours = int(row["doses_per_day"]), 5 if codes == ["co-trimoxazole"] else 1
            for kg, months in [(4, 1)] if "under 2 months" in row["label"] else CHILDREN[1:4]:
                day = min(per_kg * kg, float(row["maximal_dose"])) * as_ours
                found.add((codes[0], route, round(day / times - 0.00005, 4), times, kg, months))
    return sorted(found)


def held(doses, factor):
    """Those of ``doses`` that meet a question or a stop when they are taken ``factor`` times."""
    return [
        (code, route, mg, times, kg, months)
        for code, route, mg, times, kg, months in doses
        if level(order(code, route, round(mg * factor, 4), times), patient(kg, months))
    ]
