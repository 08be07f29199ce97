"""Another program's records are corrected by their typed values; illnesses and medicines end."""

from decimal import Decimal

from tests.released.comparison.access_cases import ADMIT, DESK, HOSPITAL
from tests.released.comparison.cases import ADULT, PEOPLE, ago, visit
from tests.released.comparison.village_cases import BILL, ZINC, attempt, do, issue, order, seen

DAY = str(ago(3))
HL7 = "http://terminology.hl7.org/CodeSystem/"
WARFARIN, IBUPROFEN = "Warfarin 5 mg tablet", "Ibuprofen 400 mg tablet"


def _coded(system, code):
    return {"coding": [{"system": system, "code": code}]}


def _record(kind, **fields):
    about = "patient" if kind in ("AllergyIntolerance", "Immunization") else "subject"
    return {"resourceType": kind, about: {"reference": "Patient/"}} | fields


def _amount(value, unit):
    return {"value": value, "unit": unit, "system": "http://unitsofmeasure.org", "code": unit}


def typed(value, unit):
    return {"$": "Quantity", "value": Decimal(value), "unit": unit}


def potassium():
    return _record(
        "Observation",
        status="final",
        category=[_coded(f"{HL7}observation-category", "laboratory")],
        code=_coded("http://loinc.org", "2823-3"),
        effectiveDateTime=DAY,
        valueQuantity=_amount(6.8, "mmol/L"),
        interpretation=[_coded(f"{HL7}v3-ObservationInterpretation", "HH")],
        referenceRange=[{"low": _amount(3.5, "mmol/L"), "high": _amount(5.1, "mmol/L")}],
    )


def _records():
    """Each with the changes that are made to it, one at a time."""
    values = ({"value": typed(each, "mmol/L")} for each in ("4.1", "5.6", "7.2", "2.9"))
    yield potassium(), [*values, {"value": "haemolysed"}, {"effective": str(ago(4))}, {}]
    parts = [
        {"code": _coded("http://loinc.org", code), "valueQuantity": _amount(value, "mm[Hg]")}
        for code, value in (("8480-6", 190), ("8462-4", 95))
    ]
    pressure = {"code": _coded("http://loinc.org", "85354-9"), "component": parts}
    pressure["category"] = [_coded(f"{HL7}observation-category", "exam")]
    parts = [
        {"$": "Component", "code": code, "value": typed(value, "mm[Hg]")}
        for code, value in (("8480-6", "130"), ("8462-4", "95"))
    ]
    yield (
        _record("Observation", status="final", effectiveDateTime=DAY, **pressure),
        [{"components": parts}, {"category": "vital-signs"}],
    )
    ulcer = {"code": {"text": "Peptic ulcer"}, "onsetPeriod": {"start": DAY, "end": str(ago(1))}}
    ulcer["clinicalStatus"] = _coded(f"{HL7}condition-clinical", "active")
    ulcer["verificationStatus"] = _coded(f"{HL7}condition-ver-status", "confirmed")
    changes = {"clinical_status": "resolved"}, {"certainty": "refuted"}, {"code": "Asthma"}
    yield _record("Condition", **ulcer), [*changes, {"onset": str(ago(9))}]
    over = {"clinicalStatus": _coded(f"{HL7}condition-clinical", "resolved")}
    over |= {"abatementDateTime": str(ago(1))}
    yield _record("Condition", **ulcer | over), [{"clinical_status": "active"}]
    allergy = {"code": {"text": "Ibuprofen"}, "reaction": [{"manifestation": [{"text": "Rash"}]}]}
    allergy["clinicalStatus"] = _coded(f"{HL7}allergyintolerance-clinical", "active")
    changes = {"substance": "Penicillin"}, {"reaction": "Hives"}, {"clinical_status": "resolved"}
    yield _record("AllergyIntolerance", criticality="high", **allergy), changes
    taken = {"medicationCodeableConcept": {"text": WARFARIN}, "status": "active"}
    changes = {"medication": "Amlodipine 5 mg"}, {"status": "stopped"}
    yield _record("MedicationStatement", effectiveDateTime=DAY, **taken), changes
    changes = *changes, {"quantity": typed("30", "{tablet}")}
    yield _record("MedicationRequest", intent="order", authoredOn=DAY, **taken), changes
    shot = {"vaccineCode": {"text": "Hepatitis B"}, "occurrenceDateTime": DAY, "lotNumber": "A"}
    shot["location"] = {"display": "Mu"}
    changes = {"lot": "B"}, {"vial": "V7"}, {"place": "Tam"}
    yield _record("Immunization", status="completed", **shot), [*changes, {"by": "Nang"}, {}]


def corrections(_):
    after = ("chart",), ("check", IBUPROFEN)
    for number, (record, changes) in enumerate(_records(), 1):
        begun, kind = [ADULT, ("add", record)], record["resourceType"]
        for at, each in enumerate(changes, 1):
            name = f"{kind} {number}, change {at}: {' '.join(each) or 'nothing'}"
            yield name, [*begun, ("retype", kind, each), *after]
        yield f"{kind} {number} is withdrawn", [*begun, ("retract", kind), *after]
    for each in ({"phone": "555 0100"}, {"birth_date": "2020-04-02"}, {"died": DAY}):
        yield f"Patient: {' '.join(each)}", [ADULT, ("retype", "Patient", each), *after]


def endings(_):
    def ill(name, days):
        return "save", visit(diagnoses=[name], at=ago(days)), True

    def stop(name):
        return attempt("episodes.stop", "@patient", name)

    def weighed(kilos):
        weight = {"code": _coded("http://loinc.org", "29463-7"), "effectiveDateTime": DAY}
        amount = _amount(kilos, "kg")
        return "add", _record("Observation", status="final", valueQuantity=amount, **weight)

    taken = "save", visit(order(WARFARIN, 30), at=ago(5)), True
    allergy = "add", _record("AllergyIntolerance", code={"text": "Warfarin"}, recordedDate=DAY)
    week = {"timing": {"repeat": {"boundsDuration": _amount(7, "d")}}}
    ordered = {"status": "active", "intent": "order", "dosageInstruction": [week]}
    ordered |= {"authoredOn": str(ago(10)), "medicationCodeableConcept": {"text": "Erythromycin"}}
    guessed = "add", _record("MedicationRequest", **ordered)
    stories = {
        "an illness is cured": [ill("Peptic ulcer", 9), do("episodes.cure", "@patient", "ulcer")],
        "a cold passes": [ill("Common cold", 60)],
        "a pregnancy of last year": [ill("Pregnancy", 400)],
        "a medicine is stopped": [taken, stop("Warfarin")],
        "an allergy comes after its medicine": [taken, allergy],
        "a barred medicine is stopped": [taken, allergy, stop("Warfarin")],
        "a prescribed medicine is stopped": [issue(ZINC, 30), stop("Zinc")],
        "two weights of one moment": [weighed(60), weighed(62)],
        "a guessed end passes": [guessed],
        "a guessed end is confirmed": [guessed, stop("Erythromycin")],
    }
    summary = do("summaries.make", "@patient", see="headings.title+lines")
    for name, steps in stories.items():
        yield name, [PEOPLE["woman"], *steps, ("chart",), ("check", IBUPROFEN), summary]


def _results():
    def ranged(text, **value):
        return {"referenceRange": [{"text": text}], **value}

    def number(value, **more):
        return {"valueQuantity": _amount(value, "U/L") | more}

    for text in ("10-40", "(10,5 - 40 U/L)", "<40", ">60", "10-40 mg/dl", "see the note"):
        yield f"55 beside {text}", ranged(text, **number(55))
    for sign, value in ((">", 500), (">", 20), ("<", 5), ("<", 30)):
        yield f"{sign}{value} as a number", ranged("10-40", **number(value, comparator=sign))
        yield f"{sign}{value} as words", ranged("<40", valueString=f"{sign}{value}")
    for said in ("positive", "negative", "cloudy"):
        yield f"{said} beside negative", ranged("negative", valueString=said)
    for flag in ("HH", "N"):
        flags = [_coded(f"{HL7}v3-ObservationInterpretation", flag)]
        yield f"the flag {flag}", number(55) | {"interpretation": flags}


def _returned():
    """A hospital returns results for a referral, and the clinic's inbox ranks them."""
    test = {"status": "final", "effectiveDateTime": DAY, "category": potassium()["category"]}
    steps = [("meet", HOSPITAL), ("name_records",), _refer(), ("meet",), ("switch", HOSPITAL)]
    steps += [do("referrals.accept", "@send.receipt.id")]
    for name, fields in _results():
        steps += [("return_result", _record("Observation", code={"text": name}, **test, **fields))]
    steps += [("switch", HOSPITAL), ("meet",), do("referrals.returned", "@patient", see="kind")]
    return [*steps, do("referrals.show", "@send.receipt.id", see="answer.text+gravity"), ("chart",)]


def _refer():
    return do("referrals.send", "@patient", "shan", reason="Jaundice", records="@records")


def _sent_along():
    """What went with a referral changes afterwards."""
    begun = [
        ("add", potassium()),
        issue(ZINC, 30),
        ("meet", HOSPITAL),
        ("name_records",),
        _refer(),
    ]
    shown = do("referrals.show", "@send.receipt.id", see="described.records")
    there = ("meet",), ("switch", HOSPITAL), shown, ("switch", HOSPITAL)
    ways = {
        "a result is corrected": [("retype", "Observation", {"value": typed("4.1", "mmol/L")})],
        "a result is withdrawn": [("retract", "Observation")],
        "a prescription is cancelled": [
            do("prescriptions.cancel", "@issue.number", "typing-error")
        ],
    }
    for name, steps in ways.items():
        yield f"after a referral {name}", [*begun, *there, *steps, *there]


def _check_ins():
    """A colleague takes a test at the check-in, and the visit is saved on another laptop."""
    tested = do("visits.arrive", "@patient", tests=["Malaria test: positive"])
    waiting = do("visits.today", see="waiting.#")
    for name, between in (("after they meet", [("settle",)]), ("while they are apart", [])):
        steps = [
            ("meet", DESK),
            ADMIT,
            ("settle",),
            tested,
            *between,
            ("switch", DESK),
            seen(),
            ("settle",),
        ]
        yield f"a check-in is finished {name}", [*steps, ("read",), BILL, waiting]
    begun, there = [("meet", DESK), ADMIT, ("settle",)], ("switch", DESK)
    paid = do("cashier.take", "@patient", prices=["Dressing:2.00"], currency="CNY")
    steps = [*begun, seen(procedures=["Dressing"]), ("settle",), paid, there, paid, ("settle",)]
    yield "a visit is paid on two laptops that are apart", [*steps, BILL]


def results(_):
    ranges = "results with each kind of range", _returned()
    for name, steps in (ranges, *_sent_along(), *_check_ins()):
        yield name, [("open", "clinic"), ADULT, *steps]
