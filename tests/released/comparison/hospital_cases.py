"""Another program's orders and hand-overs, as real senders write their dosages."""

from itertools import product

from tests.released.comparison.cases import ADULT, ago

DAILY = {"frequency": 1, "period": 1, "periodUnit": "d"}
HL7 = "http://terminology.hl7.org/CodeSystem/v3-GTSAbbreviation"
CLASHES = {
    "Erythromycin 250 mg": "Simvastatin 20 mg tablet",
    "Prednisolone 5 mg": "Aspirin 100 mg tablet",
    "Warfarin 5 mg": "Ibuprofen 400 mg tablet",
}


def _days(many, unit="d"):
    return {"value": many, "system": "http://unitsofmeasure.org", "code": unit}


def _dosage(unit="tablet", timing=(), **repeat):
    dose = {"value": 1} | ({"unit": unit} if unit else {})
    return {
        "doseAndRate": [{"doseQuantity": dose}],
        "timing": {"repeat": DAILY | repeat, **dict(timing)},
    }


def _record(kind, medicine, **fields):
    named = {"subject": {"reference": "Patient/"}, "medicationCodeableConcept": {"text": medicine}}
    return {"resourceType": kind, "status": "active"} | named | fields


def _order(medicine, since, *dosages, **supply):
    fields = {"intent": "order", "authoredOn": str(ago(since)), "dosageInstruction": dosages}
    return _record("MedicationRequest", medicine, **fields) | (
        {"dispenseRequest": supply} if supply else {}
    )


def _period(first, last):
    return {"start": str(ago(first)), "end": str(ago(last))}


def _orders():
    antibiotic, steroid, warfarin = CLASHES
    week, seven = {"boundsDuration": _days(7)}, {"value": 7, "unit": "tablet"}
    for begun in (2, -5, 8):
        dosage = _dosage(
            timing={"event": [f"{ago(begun)}T12:00:00Z"]}, duration=7, durationUnit="d"
        )
        yield f"a week from an event {begun} days ago", _order(antibiotic, 9, dosage)
        valid = _period(begun, -20)
        name = f"a week, which can be filled from {begun} days ago"
        yield name, _order(antibiotic, 9, _dosage(), quantity=seven, validityPeriod=valid)
    yield "a week of last month", _order("Amoxicillin 500 mg", 35, _dosage(**week))
    yield "a week with a last day", _order(antibiotic, 9, _dosage(boundsPeriod=_period(9, 3)))
    repeats = {"expectedSupplyDuration": _days(7), "numberOfRepeatsAllowed": 2}
    yield "a week with two repeats", _order(antibiotic, 10, _dosage(), **repeats)
    steps = [_dosage(when=["MORN"], **week)] * 3
    yield "three morning steps without numbers", _order(steroid, 10, *steps)
    numbered = (each | {"sequence": at} for at, each in enumerate(steps, 1))
    yield "three morning steps with numbers", _order(steroid, 10, *numbered)
    both = (_dosage(when=[each], boundsDuration=_days(14)) for each in ("MORN", "EVE"))
    yield "a morning and an evening dose", _order(steroid, 10, *both)
    for unit in ("", "box"):
        quantity = {"value": 1} | ({"unit": unit} if unit else {})
        yield f"one {unit or 'without a unit'}", _order(warfarin, 3, _dosage(""), quantity=quantity)
    mondays = _dosage(dayOfWeek=["mon", "thu"], periodUnit="wk", frequency=2, count=4)
    yield "four doses on weekdays", _order(warfarin, 10, mondays)
    at_least = _dosage(boundsDuration=_days(7) | {"comparator": ">="})
    yield "at least a week", _order(warfarin, 10, at_least)
    as_needed = _dosage() | {"asNeededBoolean": True}
    yield "seven tablets as needed", _order(antibiotic, 10, as_needed, quantity=seven)
    patch = {"text": "every 3 days", "timing": {"repeat": {"duration": 72, "durationUnit": "h"}}}
    yield "a patch for 72 hours", _order("Fentanyl patch", 10, patch)
    month = _dosage(timing={"code": {"text": "Once daily"}}, duration=30, durationUnit="d")
    for name, reason in (("without", {}), ("with", {"statusReason": {"text": "Bleeding"}})):
        stopped = _order(warfarin, 35, month) | {"status": "stopped"} | reason
        yield f"a past month, stopped {name} a reason", stopped
    yield "a week of last spring", _order(antibiotic, 200, _dosage(**week))
    yield (
        "no length, and an expired validity",
        _order(antibiotic, 20, _dosage(), validityPeriod=_period(20, 5)),
    )
    done = _order(warfarin, 10, _dosage()) | {"status": "completed"}
    yield "completed, without a length", done
    first = _dosage(boundsPeriod=_period(12, 6))
    yield "a step with a last day, and a week", _order(steroid, 12, first, _dosage(**week))
    hours = (_dosage(timeOfDay=[each], **week) for each in ("08:00:00", "20:00:00"))
    yield "a week at two hours of the day", _order(antibiotic, 3, *hours)
    endless = _dosage(boundsDuration=_days(99_999, "a"))
    yield "an endless length", _order(warfarin, 10, endless)
    two = _dosage(**week) | {"doseAndRate": [{"doseQuantity": {"value": 2, "unit": "tablet"}}]}
    yield "two tablets for a week", _order(antibiotic, 3, two)
    yield "a cancelled month", _order(warfarin, 10, month) | {"status": "cancelled"}
    taken = {"effectivePeriod": _period(10, -10), "dosage": [_dosage(**week)]}
    yield "a statement with a last day", _record("MedicationStatement", warfarin, **taken)


def _supplies():
    systems = {"HL7's": HL7, "a local": "https://hospital.example/frequency", "no": ""}
    for code, (whose, system) in product(("MO", "WK", "AM", "BID", "Q8H"), systems.items()):
        coding = {"code": code, "display": "Morning"} | ({"system": system} if system else {})
        dosage = _dosage() | {"timing": {"code": {"coding": [coding]}}}
        fields = {"status": "completed", "whenHandedOver": str(ago(25)), "daysSupply": _days(28)}
        supply = _record(
            "MedicationDispense", "Warfarin 5 mg", dosageInstruction=[dosage], **fields
        )
        yield f"a supply for {code} in {whose} system", supply


def dosages(_):
    for name, record in (*_orders(), *_supplies()):
        clash = CLASHES.get(record["medicationCodeableConcept"]["text"], "Zinc 20 mg tablet")
        yield name, [ADULT, ("add", record), ("chart",), ("check", clash)]
