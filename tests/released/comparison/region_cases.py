"""Two villages and their county, each a mesh of its own: what reaches whom through the county."""

from p2pmed.testing import PASSPHRASE
from tests.released.comparison.access_cases import ORDINARY
from tests.released.comparison.box_cases import NAME, PACKS, boxed, give
from tests.released.comparison.cases import ADULT, ago
from tests.released.comparison.clinic_cases import GTIN, SHELF
from tests.released.comparison.record_cases import IBUPROFEN, WARFARIN
from tests.released.comparison.village_cases import METFORMIN, ZINC, attempt, do, issue, order, seen

PLACES = {
    "county": ("county", "shan"),
    "clinic": ("clinic", "shan/mu"),
    "far": ("clinic", "shan/tam"),
}
CHART = ("chart",), ("check", IBUPROFEN)
CATEGORIES = [{"$": "Category", "value": each.lower()} for each in ORDINARY]
GRANT = do("consent.grant", "@patient", "@far.keys.box_public", categories=CATEGORIES)


def _go(device):
    return ("idle",), ("at", device)


def _patients():
    there = [*_go("far"), *CHART, issue(WARFARIN, 30), *_go("clinic"), *CHART]
    ended = do("consent.withdraw", "@patient", "@grant.id")
    read = attempt("timelines.by_date", "@patient", see="records.# missing")
    steps = [seen(order(METFORMIN, 30)), GRANT, *there, ended, *_go("far"), read]
    yield "another village treats her until her grant ends", steps
    card = do("consent.treat", "@patient", card="@card")
    steps = [issue(WARFARIN, 30), ("show_card",), *_go("far"), read, card, *_go("far"), *CHART]
    yield "she shows her card in another village", steps
    shown = do("prescriptions.look_up", "@issue.code", see="state")
    filled = attempt("prescriptions.give", "@issue.code", box_empty=True, see="gave")
    steps = [issue(ZINC, 30), shown, *_go("far"), shown, filled]
    yield "her prescription is filled in another village", steps
    sent = do("referrals.send", "@patient", "shan/tam", reason="Back pain", records="@records")
    steps = [seen(), issue(ZINC, 5), ("name_entries",), sent, *_go("far")]
    cancel = do("prescriptions.cancel", "@issue.number", "typing-error")
    shown = attempt("referrals.show", "@send.receipt.id", see="reason records.#")
    yield "she is referred to another village", [*steps, *_go("clinic"), cancel, *_go("far"), shown]


def _goods():
    came = do("stock.receive", ZINC, "50", lot="A", expiry="2029-01-31", day=ago(2))
    sent = do("stock.move", ZINC, "20", "shan/mu", lot="A")
    arrived = attempt("stock.receive", ZINC, "20", lot="A", sent=True, see="left")
    yield (
        "the county ships loose goods",
        [("at", "county"), came, sent, *_go("clinic"), arrived, SHELF],
    )
    sent = do("drugs.ship", "@clinic.key", GTIN, ["A", "B"])
    came = attempt("drugs.receive", "@ship.receipt.id")
    table = do("products.publish", f"gtin,name,unit,units\n{GTIN},{NAME},tablet,100\n")
    steps = [("at", "county"), table, boxed("K1", "AB"), sent, *_go("clinic"), PACKS, came]
    called = attempt("drugs.patients", NAME, "K1", see="patients.#")
    yield "the county ships boxes", [*steps, give(10), PACKS, SHELF, *_go("county"), called]


def _locked():
    """Another village prescribes while her own is locked, and so asks for no names."""
    lock, unlock = do("sessions.lock"), do("sessions.unlock", PASSPHRASE)
    card = do("consent.treat", "@patient", card="@card")
    back = [issue(WARFARIN, 30), *_go("clinic"), unlock, ("chart",), *_go("clinic"), CHART[1]]
    steps = [("show_card",), lock, *_go("far"), card, *_go("far"), seen(), *back]
    yield "a locked village misses her card's use", steps
    many = [issue(ZINC, 1, because="Again")] * 17
    steps = [GRANT, *_go("far"), seen(), *_go("clinic"), lock, *_go("far"), *many, *back]
    yield "a locked village misses many prescriptions", steps


def _boxes():
    """These cases follow those of ``_goods``, whose product they use."""
    listed = do("drugs.order", see="products.name+unit+stock+coming")
    part = do("drugs.dispense", GTIN, "D", "@patient", quantity=30, drug=NAME)
    dated = do("drugs.redate", GTIN, "K2", "2029-06-30")
    sent = do("drugs.ship", "@far.key", GTIN, ["C", "D"])
    came = attempt("drugs.receive", "@ship.receipt.id")
    dates = do("drugs.stock", see="lots.lot+packs+left+expiry")
    steps = [boxed("K2", "CD"), dated, part, sent, *_go("far"), listed]
    yield "an opened box with a corrected date is on its way", [*steps, came, dates, listed]
    there = do("stock.show", "shan/mu", see="lying.item+lot+quantity")
    steps = [("at", "county"), boxed("K3", "E"), ("at", "clinic"), boxed("K4", "EF")]
    yield "two places register one box", [*steps, *_go("county"), there]


def region(_):
    for name, steps in (*_patients(), *_locked(), *_goods(), *_boxes()):
        yield name, [("region", PLACES), ADULT, *steps]
