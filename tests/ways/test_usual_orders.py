"""The checks stay quiet: usual orders pass by call on a node that has adopted nothing.

The orders are model-made, after the usual doses of primary care; they were written down before any
was tried.
"""

from datetime import date, timedelta

import pytest
from situations import new_clinic

from p2pmed.medical import ClinicVisit, Measurements, MedicationOrder

MAN, WOMAN, ELDER = (45, "male", 70), (30, "female", 58), (72, "female", 55)
CHILD, TODDLER = (6, "male", 20), (2, "female", 12)
ORDERS = (
    (MAN, "Paracetamol 500 mg tablet", 2, 3, 3),
    (MAN, "Ibuprofen 400 mg tablet", 1, 3, 5),
    (MAN, "Amoxicillin 500 mg capsule", 1, 3, 7),
    (MAN, "Amlodipine 5 mg tablet", 1, 1, 30),
    (MAN, "Enalapril 10 mg tablet", 1, 1, 30),
    (MAN, "Metformin 500 mg tablet", 1, 2, 30),
    (MAN, "Omeprazole 20 mg capsule", 1, 1, 14),
    (MAN, "Doxycycline 100 mg capsule", 1, 2, 7),
    (MAN, "Ciprofloxacin 500 mg tablet", 1, 2, 5),
    (MAN, "Prednisolone 5 mg tablet", 8, 1, 5),
    (MAN, "Azithromycin 500 mg tablet", 1, 1, 3),
    (MAN, "Salbutamol 100 microgram inhaler", "2 puffs", 3, 7),
    (WOMAN, "Paracetamol 500 mg tablet", 1, 4, 3),
    (WOMAN, "Nitrofurantoin 100 mg tablet", 1, 2, 5),
    (WOMAN, "Metronidazole 400 mg tablet", 1, 3, 7),
    (WOMAN, "Loratadine 10 mg tablet", 1, 1, 10),
    (WOMAN, "Folic acid 5 mg tablet", 1, 1, 30),
    (WOMAN, "Cefalexin 500 mg capsule", 1, 3, 7),
    (WOMAN, "Ferrous sulfate 200 mg tablet", 1, 1, 30),
    (ELDER, "Hydrochlorothiazide 25 mg tablet", 1, 1, 30),
    (ELDER, "Simvastatin 20 mg tablet", 1, 1, 30),
    (ELDER, "Aspirin 100 mg tablet", 1, 1, 30),
    (ELDER, "Losartan 50 mg tablet", 1, 1, 30),
    (ELDER, "Furosemide 40 mg tablet", 1, 1, 14),
    (CHILD, "Paracetamol 500 mg tablet", 0.5, 3, 3),
    (CHILD, "Amoxicillin 250 mg capsule", 2, 2, 5),
    (CHILD, "Albendazole 400 mg tablet", 1, 1, 1),
    (TODDLER, "Zinc 20 mg tablet", 1, 1, 10),
    (TODDLER, "Paracetamol 120 mg/5 ml syrup", "5 ml", 3, 3),
    (TODDLER, "ORS sachet", 1, 2, 3),
)


@pytest.mark.lengthy
async def test_at_least_28_of_30_usual_orders_pass_without_a_question(tmp_path):
    asked = {}
    async with new_clinic(tmp_path) as clinic:
        for (years, gender, kilograms), medicine, dose, times, days in ORDERS:
            born = str(date.today() - timedelta(366 * years))
            patient, _ = await clinic.node.patients.register(
                family="Wang", birth_date=born, gender=gender
            )
            order = MedicationOrder(medicine=medicine, dose=dose, times=times, days=days)
            visit = ClinicVisit(orders=(order,), measurements=Measurements(weight=kilograms))
            saved = await clinic.node.visits.save(patient, visit)
            assert len(saved.given) + len(saved.held_orders) == 1
            asked |= {(medicine, years): saved.held_because} if saved.held_orders else {}
    assert len(ORDERS) == 30
    assert len(asked) <= 2, asked
