"""Cases for a village: a clinic with two laptops, its pharmacy, another pharmacy, and the county.

They run one after another in the same village. So each has an amount of its own, and only a
product that no other case has may get a new price.
"""

from itertools import count, product

from tests.released.comparison.cases import ADULT, ago, visit

AMOXICILLIN, ZINC, METFORMIN = (
    "Amoxicillin 500 mg capsule",
    "Zinc 20 mg tablet",
    "Metformin 500 mg tablet",
)
SYRUP, INJECTION = "Paracetamol 120 mg/5 ml suspension", "Ceftriaxone 250 mg injection"
PRICES = {AMOXICILLIN: "0.50", ZINC: "0.10", METFORMIN: "0.20", SYRUP: "0.05", INJECTION: "4.00"}
BEGIN = [("village", PRICES), ADULT]
RECEIPT = "issued.total issued.lines.name+quantity+due+paid"


def do(operation, *given, see="", **named):
    return "do", operation, given, named, see


def attempt(operation, *given, see="", **named):
    return "attempt", operation, given, named, see


BILL = do("cashier.bill_of", "@patient", see="left lines.name+quantity+listed+due+paid")
READ = do("visits.read", "@visit")
FILL = attempt("prescriptions.give", "@issue.code", see="gave owed")


def seen(*orders, **fields):
    return "save", visit(*orders, diagnoses=["Tonsillitis"], no_known_allergy=True, **fields)


def order(medicine, days, **fields):
    return {"medicine": medicine, "dose": 1, "times": 1, "days": days} | fields


def issue(medicine, days, **named):
    return do("prescriptions.issue", "@patient", medicine, "1", days=days, see="quantity", **named)


def sell(*lines, **named):
    return do("cashier.sell", lines=lines, see=RECEIPT, **named)


def take(**named):
    return do("cashier.take", "@patient", see=RECEIPT, **named)


def _at_each(devices, step):
    return [each for device in devices for each in (("at", device), step)]


def _fills(days):
    """A prescription is filled, and then paid: on bills, or by a sale as 0.7.0 taught."""
    ways = [*product(["pharmacy"], ("clinic", "pharmacy", "desk")), ("town", "clinic")]
    for filler, first in (*ways, ("clinic", "desk")):
        second = filler if first != filler else "clinic"
        steps = [seen(), issue(AMOXICILLIN, next(days)), ("at", filler), FILL]
        steps += _at_each((first, second), ("pay_all",))
        steps += _at_each(("clinic", filler), ("owed",))
        yield f"filled at the {filler}, bills paid at the {first} and the {second}", steps
    for filler, has_visit in product(("town", "pharmacy", "clinic"), (False, True)):
        many = next(days)
        steps = [*[seen()] * has_visit, issue(AMOXICILLIN, many), ("at", filler), FILL]
        steps += [sell(f"{AMOXICILLIN}:{many}"), ("owed",), ("at", "clinic"), ("owed",)]
        yield (
            f"filled and sold at the {filler}, {'after a' if has_visit else 'without'} visit",
            steps,
        )
    for device in ("clinic", "desk"):
        many = next(days)
        given = do("medicines.give", "@patient", ZINC, "1", times=1, days=many)
        steps = [given, ("used",), ("at", device), sell(f"{ZINC}:{many}"), ("owed",)]
        yield f"given without a visit, and sold at the {device}", steps
    many = next(days)
    steps = [seen(order(ZINC, many)), sell(f"{ZINC}:{many}"), ("owed",), BILL, ("used",)]
    yield "a stranger buys what a visit's patient got", steps
    many = next(days)
    steps = [seen(), issue(AMOXICILLIN, many), ("at", "town")]
    steps += [do("prescriptions.give", "@issue.code", 2, see="gave owed"), ("pay_all",)]
    steps += [FILL, ("owed",), do("prescriptions.undo", "@issue.number"), ("owed",)]
    yield "filled in two parts, of which the second is undone", steps


def _shared_bills(days):
    """A fill is on the bills of the clinic and of its pharmacy; then something changes."""
    undo = ("at", "pharmacy"), do("prescriptions.undo", "@issue.number")
    supply = do("cashier.bill_of_supply", "@give.receipt.id", see="left")
    part = do(
        "cashier.take", "@bill_of_supply.patient", visit="@bill_of_supply.visit", amount="1.00"
    )
    stories = {
        "paid in part at the pharmacy": lambda _: [supply, part],
        "paid in part at the clinic": lambda _: [("at", "clinic"), take(amount="1.00")],
        "looked up at the clinic": lambda _: [("at", "clinic"), supply, take()],
        "paid at the clinic, and undone": lambda _: [("at", "clinic"), take(), *undo],
        "paid at the pharmacy, and undone": lambda _: [("pay_all",), *undo],
        "paid by a sale, and undone": lambda many: [sell(f"{AMOXICILLIN}:{many}"), *undo],
    }
    for name, story in stories.items():
        steps = [seen(), issue(AMOXICILLIN, many := next(days)), ("at", "pharmacy"), FILL]
        steps += [*story(many), *_at_each(("pharmacy", "clinic"), ("owed",)), ("pay_all",)]
        yield f"a fill is {name}", [*steps, ("at", "pharmacy"), ("owed",)]


def _prices(days):
    """A price changes between a visit and its bill."""
    names = iter(("Amlodipine 5 mg tablet", "Enalapril 5 mg tablet", "Aspirin 100 mg tablet"))
    ways = {"at once": (0, False), "after it was paid": (0, True), "the next day": (24, False)}
    for when, (hours, is_paid) in ways.items():
        name = next(names)
        steps = [("at", "county"), do("prices.set", name, "3.00", currency="CNY"), ("at", "clinic")]
        steps += [seen(order(name, 30)), *[take()] * is_paid, ("later", hours), ("at", "county")]
        steps += [do("prices.set", name, "0.30", currency="CNY"), ("at", "clinic")]
        yield f"a price is set again {when}", [*steps, ("charged", "0.30")]


def _visit_bills(days):
    for device in ("clinic", "desk"):
        steps = [seen(order(ZINC, next(days))), ("at", device), BILL, take(), BILL, READ]
        steps += [("correct", {}, {"days": 2}), BILL, ("owed",), take(), ("at", "clinic"), BILL]
        yield f"a visit is paid, shortened and refunded at the {device}", steps
    steps = [
        seen(order(ZINC, next(days))),
        take(),
        do("cashier.cancel", "@take.issued.id", "typing-error"),
    ]
    yield "a receipt is cancelled", [*steps, BILL, ("owed",), take(), ("owed",)]
    steps = [seen(order(ZINC, next(days))), take(), ("withdraw",), ("owed",), ("pay_all",)]
    yield "a paid visit is withdrawn", [*steps, ("used",)]
    tests = [{"$": "LabTest", "name": "Hb", "result": "9.1"}]
    steps = [seen(order("Cough syrup", 3), tests=tests, procedures=["Dressing"]), BILL]
    steps += [
        attempt("cashier.take", "@patient"),
        take(prices=["Cough syrup:6.00", "Dressing:2"]),
        BILL,
    ]
    yield "a visit's lines have no list price", steps
    later = do("visits.save", "@patient", visit(order(INJECTION, 1)), follows="@visit")
    yield "a later treatment joins a paid bill", [seen(order(ZINC, 3)), take(), later, BILL, take()]
    for line in (f"{ZINC}:7:0.50", f"{ZINC}:7:9.00", "Bandage:2:3.00", "Bandage:2", f"{SYRUP}:100"):
        yield f"a sale of {line}", [sell(line, currency="CNY"), ("owed",), ("used",)]


def _cashiers(steps):
    """The devices at which these steps ask for the unpaid bills."""
    device, found = "clinic", set()
    for verb, *given in steps:
        device = given[0] if verb == "at" else device
        found.update([device] * (verb in ("owed", "pay_all")))
    return sorted(found)


def cashier(_):
    days = count(4)
    for name, steps in (*_fills(days), *_visit_bills(days), *_shared_bills(days), *_prices(days)):
        yield name, [BEGIN[0], ("clean_slate", _cashiers(steps)), BEGIN[1], *steps]


def _corrections():
    """A visit with a separate prescription is corrected, or withdrawn."""
    ways = {
        "drops it from what was read": [READ, ("correct", {"orders": []})],
        "changes its days": [READ, ("correct", {}, {"days": 14})],
        "changes only the note": [READ, ("correct", {"note": "Better"})],
        "withdraws the visit": [("withdraw",)],
    }
    for (way, steps), device in product(ways.items(), ("clinic", "desk")):
        begun = [seen(), issue(METFORMIN, 30), ("at", device)]
        yield f"after a prescription the {device} {way}", [*begun, *steps, ("chart",), FILL]
    since = [("at", "desk"), issue(METFORMIN, 30), ("at", "clinic")]
    steps = [seen(order(ZINC, 5)), READ, *since, ("correct", {"orders": []})]
    yield "a colleague prescribes while a correction is open", [*steps, ("chart",), FILL]
    steps = [seen(), issue(METFORMIN, 30), ("at", "town"), FILL, ("at", "clinic"), READ]
    yield "a filled prescription is dropped", [*steps, ("correct", {"orders": []}), ("chart",)]


def _pharmacy():
    ways = {
        "in part": ((5,), {}),
        "in packs of 12": ((), {"pack": 12}),
        "from a named lot": ((), {"lot": "L1"}),
        "from an unknown lot": ((), {"lot": "X9"}),
        "beyond its amount": ((99,), {}),
        "in another strength": ((), {"medicine": "Amoxicillin 250 mg capsule", "reason": "none"}),
    }
    for (way, (given, named)), device in product(ways.items(), ("pharmacy", "clinic")):
        fill = attempt("prescriptions.give", "@issue.code", *given, see="gave owed", **named)
        steps = [seen(), issue(AMOXICILLIN, 10), ("at", device), ("restart_count",), fill]
        yield f"the {device} fills {way}", [*steps, ("used",), ("at", "clinic"), ("chart",)]
    syrup = do("prescriptions.issue", "@patient", SYRUP, "5 ml", times=3, days=3, see="quantity")
    yield "a syrup is filled", [syrup, ("at", "town"), ("restart_count",), FILL, ("used",)]
    steps = [issue(METFORMIN, 5, repeats=1), ("at", "town"), FILL, FILL, FILL, ("at", "clinic")]
    yield "a prescription with a repeat", [*steps, ("chart",)]
    cancel = do("prescriptions.cancel", "@issue.number", "typing-error")
    yield "a cancelled prescription", [issue(ZINC, 5), cancel, ("chart",), ("at", "town"), FILL]
    steps = [issue(ZINC, 5), ("at", "town"), do("prescriptions.hold", "@issue.code")]
    yield "a reserved prescription", [*steps, ("at", "pharmacy"), FILL, ("at", "town"), FILL]


def _two_laptops():
    for name, fields in {
        "an order": {"orders": [{"$": "MedicationOrder", **order(ZINC, 9)}]},
        "a restricted diagnosis": {"diagnoses": [{"$": "VisitDiagnosis", "name": "HIV infection"}]},
    }.items():
        steps = [seen(order(ZINC, 5), note="Cough"), ("at", "desk"), READ, ("correct", fields)]
        steps += [("at", "clinic"), ("read",), ("chart",), BILL, ("used",)]
        yield f"the other laptop corrects {name}", steps
    steps = [seen(order("Warfarin 5 mg tablet", 30), at=ago(3)), ("at", "desk"), ("chart",)]
    yield "the other laptop checks", [*steps, ("check", "Ibuprofen 400 mg tablet")]
    steps = [do("visits.arrive", "@patient", reasons=["Cough"]), ("at", "desk")]
    steps += [seen(order(ZINC, 5)), ("at", "clinic"), ("read",), BILL, ("used",)]
    yield "a check-in is finished on the other laptop", steps


def _apart():
    """Both laptops write before either has seen the other's entry."""
    other = "clinic shan/mu"
    begun = [("open", "clinic", [ZINC]), ("meet", other), ("call", "consent.renew"), ADULT]
    begun += [seen(order(ZINC, 5)), ("meet",), READ]
    ways = {
        "correct a visit": (("correct", {"note": "Better"}), ("correct", {}, {"days": 8})),
        "give medicines": (seen(order(METFORMIN, 30)), seen(order(METFORMIN, 20))),
    }
    for name, (here, there) in ways.items():
        steps = [*begun, here, ("switch", other), there, ("switch", other), ("meet",), ("meet",)]
        yield f"both laptops {name} while apart", [*steps, ("chart",), BILL, ("shelf",)]


def village(_):
    for name, steps in (*_corrections(), *_pharmacy(), *_two_laptops()):
        yield name, [*BEGIN, *steps]
    yield from _apart()
