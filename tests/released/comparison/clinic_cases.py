"""Cases of several operations at one clinic: its stock book, a visit's later life, and claims."""

from itertools import count

from tests.released.comparison.cases import ADULT, ago, visit
from tests.released.comparison.village_cases import (
    BILL,
    INJECTION,
    READ,
    RECEIPT,
    ZINC,
    attempt,
    do,
    order,
    seen,
    take,
)

PARACETAMOL, GTIN = "Paracetamol 500 mg tablet", "09506000134352"
AMLODIPINE = "Amlodipine 5 mg tablet"
SHELF = do("stock.show", see="lying.item+lot+at+quantity+expiry")
TERMS = f"""what,code,name,value,percent,kind
product,,,basic
currency,,,CNY
lump_sum,,,100.00
place,shan/mu,,,40
item,consult,Consultation,15.00,80,consultation
item,amlo5,{AMLODIPINE},0.50,50,medicine
"""


def _receive(quantity, lot="A", **named):
    named = {"lot": lot, "expiry": "2029-01-31", "day": ago(5)} | named
    return attempt("stock.receive", ZINC, quantity, see="quantity left", **named)


def _count(quantity, **named):
    return attempt("stock.count", ZINC, quantity, see="counted book difference", **named)


def _move(quantity, to, **named):
    return attempt("stock.move", ZINC, quantity, to, see="quantity left", **named)


def _load(kind, *lines, head="name,quantity,unit,lot,expiry", choose=()):
    return attempt("tables.load", f"stock.{kind}", "\n".join((head, *lines, "")), choose=choose)


def shelves(_):
    """Each case has a clinic of its own, and the shelf is compared after each step."""
    given, line = seen(order(ZINC, 10)), f"{ZINC},40,tablet,A,2029-01-31"
    undo = attempt("stock.undo", "@receive.receipt.id")
    boxes = _receive("2 boxes", pack=20), _receive("1 box", "B", pack=30)
    stories = {
        "boxes of two sizes": [*boxes, _count("1 box", lot="B"), _move("1 box", "ward 2", lot="A")],
        "goods without a lot": [_receive("30", ""), _receive("9", "", expiry="2028-01-31"), given],
        "a lot with two dates": [_receive("30"), _receive("30", expiry="2030-01-31"), given],
        "a delivery twice": [_receive("30"), _receive("30"), undo, given, _receive("3 strips")],
        "waste": [_receive("30"), _move("5", "waste", reason="expired"), _move("99", "ward 2")],
        "a count after a visit": [_receive("30"), given, _count("18"), ("withdraw",), _count("28")],
        "more given than there is": [
            _receive("4"),
            given,
            _receive("50", "B"),
            _count("44", lot="B"),
        ],
        "a recalled lot": [
            *(_receive("30"), _receive("30", "B", expiry="2030-01-31")),
            *(attempt("medicines.recall", ZINC, "A", "quality"), given),
        ],
        "an expired lot": [_receive("30", expiry="2026-11-30"), _receive("30", "B"), given],
        "a delivery note": [_load("delivery", line), _load("delivery", line), given],
        "a stock-take": [
            *(_receive("30"), _receive("30", "B"), given),
            *(_load("stocktake", line), _load("stocktake", f"{ZINC},7,tablet,,")),
        ],
        "a note in boxes": [
            _load(
                "delivery",
                f"{ZINC},3,盒,A,2029-01-31,20mg*10片",
                head="name,quantity,unit,lot,expiry,规格",
            ),
            *(_load("stocktake", f"{ZINC},2,box,A,2029-01-31"), given),
        ],
        "two names are joined": [
            do("stock.item", "zn", "Zinc tabs", unit="tablet"),
            do("stock.receive", "zn", "25", lot="C", expiry="2029-01-31"),
            *(attempt("stock.join", "zn", ZINC), given),
        ],
    }
    for name, steps in stories.items():
        yield name, [("open", "clinic"), ADULT, *(e for step in steps for e in (step, SHELF))]


def _later(*orders, **fields):
    return do("visits.save", "@patient", visit(*orders, **fields), follows="@visit", see="held.#")


def _later_lives():
    course = order("Ceftriaxone 250 mg injection", 3, times=2, route="im")
    begun = seen(order(PARACETAMOL, 5), course)
    once = {"medicine": INJECTION, "dose": 1, "frequency": "once"}
    move = [("remember_visit",), ADULT, do("visits.move", "@remembered", "@patient")]
    yield "a visit is moved", [begun, *move]
    yield "a visit with a later treatment is moved", [begun, _later(once), *move]
    yield "a later dose is recorded as an order", [begun, _later(once), _later(once)]
    yield "a visit with a later treatment is withdrawn", [begun, _later(once), ("withdraw",)]
    yield "a course is stopped", [begun, ("save", visit(stopped=[INJECTION]))]
    given = do("medicines.give", "@patient", PARACETAMOL, "1", times=3, days=2)
    yield (
        "a medicine is given beside a visit",
        [begun, given, READ, ("correct", {"note": "Better"})],
    )
    yield "a medicine is undone", [given, do("medicines.undo", "@give.receipt.id")]
    arrive = do("visits.arrive", "@patient", reasons=["Cough"])
    yield "a check-in is finished and withdrawn", [arrive, begun, ("read",), ("withdraw",)]
    yield "a check-in is finished and moved", [arrive, begun, *move]
    measured = "record", {"upper": "190", "lower": "120"}
    correct = attempt("visits.correct", "@visit", upper="130", lower="80")
    yield "a pressure is corrected", [measured, correct]
    waits = seen(order(PARACETAMOL, 5, at_pharmacy=True))
    yield "an unsigned prescription is changed", [waits, READ, ("correct", {}, {"days": 3})]
    yield "an unsigned prescription is moved", [waits, *move]
    for dose in ("1-0-1", "2-1-1", "2-0-1"):
        yield f"the dose {dose}", [seen(order(PARACETAMOL, 4, dose=dose, times=0)), ("read",)]
    taper = order(
        "Prednisolone 5 mg tablet", 3, dose=4, steps=[{"$": "DoseStep", "dose": 2, "days": 3}]
    )
    yield "a taper is corrected", [seen(taper), READ, ("correct", {}, {"days": 2}), ("read",)]
    for first, then in (
        ("Fluoxetine 20 mg capsule", "Prozac 20 mg"),
        ("Lithium 300 mg", "Lithium 400 mg"),
    ):
        ill = visit(order(first, 28, unit="tablet"), diagnoses=["Depression"], at=ago(28))
        yield (
            f"{first}, and then {then}",
            [("save", ill, True), seen(order(then, 28, unit="tablet"))],
        )


def visits(_):
    for name, steps in _later_lives():
        yield name, [ADULT, *steps, ("chart",), ("used",), ("attempt", *BILL[1:])]


def claims(_):
    """An insured patient's visit is claimed and paid, in each order."""
    claim = do("scheme.claim", "@patient", see="quote.insurer_pays quote.patient_pays")
    named = "@claim.receipt.id"
    pay, due = do("cashier.pay", named, see=RECEIPT), attempt("cashier.due", named, see="left")
    settle = ("at", "insurer"), do("scheme.settle", see="claims.# waiting"), ("at", "clinic")
    shorten = READ, ("correct", {}, {"days": 10})
    stories = {
        "claimed, and paid": [claim, pay, *settle, due],
        "claimed, and paid in two parts": [
            claim,
            do("cashier.pay", named, amount="1.00"),
            due,
            pay,
        ],
        "claimed, and paid on its bill": [claim, take(), due],
        "paid, and then claimed": [take(), claim, due],
        "claimed, paid and corrected": [
            claim,
            pay,
            *shorten,
            due,
            do("scheme.withdraw", named),
            claim,
        ],
        "claimed, paid and cut": [
            *(claim, pay, ("at", "insurer")),
            *(attempt("scheme.cut", named, 2, 5, "not-needed"), *settle, due),
        ],
    }
    for (name, steps), number in zip(stories.items(), count(), strict=False):
        enrol = do("scheme.enrol", "basic", members=["@patient"], see="premium")
        premium = do("scheme.pay", "@patient", "100.00", f"R{number}", see="paid")
        begun = [("insured", TERMS), ADULT, enrol, premium, seen(order(AMLODIPINE, 30))]
        yield name, [*begun, *steps, BILL]
