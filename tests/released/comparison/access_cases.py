"""Who reads a patient after her no, a policy, a referral, or a laptop's leaving."""

from tests.released.comparison.cases import ADULT, ago, visit
from tests.released.comparison.village_cases import METFORMIN, ZINC, attempt, do, issue, order, seen

DESK, FAR = "clinic shan/mu", "clinic shan/tam"
HOSPITAL, COUNTY = "hospital shan", "county shan"
ORDINARY = ["DEMOGRAPHICS", "GENERAL", "MEDICATION", "LABORATORY"]
VIEWS = "views", ["Wang", "HIV infection", "Before", "After", "Metformin", "Dolutegravir"]
FIRST = [
    ADULT,
    ("save", visit(diagnoses=["HIV infection"], note="Before", at=ago(1)), True),
    issue(METFORMIN, 30),
    issue("Dolutegravir 50 mg tablet", 30),
]
AFTER = seen(note="After")
ADMIT = "about", DESK, "facility.admit"
NO = "end_grants", "", {"own": True}


def at(device, *steps):
    return [("switch", device), *steps, ("switch", device)]


def _refusals():
    grant = "grant", FAR, ORDINARY
    yield "a grant is ended", [FAR], [grant, ("meet",), ("end_grants", FAR, {}), AFTER]
    yield "the own grant is ended without saying so", [], [("end_grants", "", {})]
    renewed = [("renew_for", DESK), ("settle",), ADULT, ("meet",), NO]
    yield "a new patient of two laptops says no", [DESK], renewed
    calls = attempt("medicines.recall", ZINC, "L1", "quality"), do("messages.due", see="people.lot")
    for name, more in (("", {}), (", also to calls", {"no_recall_calls": True})):
        no = "end_grants", "", {"own": True} | more
        yield f"a patient says no{name}", [], [seen(order(ZINC, 5)), no, *calls]
    yield "a patient says no to two laptops", [DESK], [ADMIT, ("settle",), NO]
    yield "a patient says no at the second laptop", [DESK], [ADMIT, ("settle",), *at(DESK, NO)]
    yield "a patient says no before an admission", [DESK], [NO, ADMIT]
    yield "a patient says no after a grant", [FAR], [grant, ("meet",), NO]


def policy(category, *to):
    audiences = [{"$": "Audience", "value": each} for each in to]
    return do(
        "consent.hand_out", category={"$": "Category", "value": category}, audiences=audiences
    )


def _policies():
    alone, wide = policy("hiv_sti", "device"), policy("hiv_sti", "device", "facility")
    unshared = do("consent.unshared", see="patients categories")
    share = do("consent.share_restricted", see="patients")
    yield "a policy keeps records on one laptop", [DESK], [ADMIT, alone, *FIRST]
    yield "a policy comes before an admission", [DESK], [alone, *FIRST, ADMIT]
    yield "a waiting laptop has a policy", [DESK], [*at(DESK, alone), ("meet",), ADMIT, *FIRST]
    steps = [("renew_for", DESK), ("settle",), wide, unshared, share]
    yield "restricted entries are shared later", [DESK], steps


def _leavers():
    renew = attempt("consent.renew", see="patients")
    yield "a key is renewed without a laptop", [DESK], [ADMIT, ("renew_for",), ("settle",), AFTER]
    apart = [ADMIT, renew, *at(DESK, renew), ("settle",), AFTER]
    yield "both laptops renew the key while apart", [DESK], apart
    yield "a waiting laptop renews the key", [DESK], [*at(DESK, renew), ("settle",), AFTER]
    stolen = [ADMIT, ("revoke", DESK, COUNTY), ("settle",), AFTER]
    yield "a laptop is revoked", [DESK, COUNTY], stolen
    refuse = "about", DESK, "facility.refuse"
    yield "a refused laptop gets the key by name", [DESK], [refuse, ("renew_for", DESK), AFTER]
    search = [VIEWS, ("about", DESK, "search.admit"), VIEWS, ("about", DESK, "search.expel")]
    yield "a laptop comes into the search, and leaves it", [DESK], search


def _referrals():
    send = do("referrals.send", "@patient", "shan", reason="Back pain", records=["@visit"])
    show = attempt("referrals.show", "@send.receipt.id", see="reason records.#")
    there = [("meet",), *at(HOSPITAL, show), show]
    yield "a visit is referred", [HOSPITAL], [AFTER, send, *there]
    yield "a referred patient says no", [HOSPITAL], [AFTER, send, NO, *there]


def access(_):
    for name, devices, steps in (*_refusals(), *_policies(), *_leavers(), *_referrals()):
        yield name, [("open", "clinic", [ZINC]), *FIRST, ("meet", *devices), *steps, VIEWS]


def _losses():
    lost, renew = ("lose_first", DESK, COUNTY), attempt("consent.renew", see="patients")
    settle, heir = ("settle",), ("succeed", COUNTY)
    kept = [ADMIT, settle, (*lost, True), settle, renew, AFTER]
    yield "the first of two laptops is lost", [DESK, COUNTY], kept
    yield "a lost laptop's colleague is not kept", [DESK, COUNTY], [ADMIT, lost, settle, renew]
    yield "the only laptop is lost, and has an heir", [DESK, COUNTY], [lost, settle, heir, renew]
    own = [renew, settle, lost, settle, heir, settle, ADULT, AFTER]
    yield "a laptop with a key of its own is lost", [DESK, COUNTY], own
    grant = "grant", FAR, ORDINARY
    steps = [ADMIT, grant, settle, ("revoke", DESK, COUNTY), settle, ("end_grants", FAR, {}), AFTER]
    yield "a laptop is lost beside a grant", [DESK, COUNTY, FAR], steps
    shop = "pharmacy shan/mu"
    search = [VIEWS, ("about", shop, "search.admit"), renew, settle]
    yield "a pharmacy was let into the search", [shop], search


def _returns():
    readers = do("consent.readers", "@patient")
    again = attempt(
        "consent.withdraw", "@patient", "@readers.0.grant", own=True, no_recall_calls=True
    )
    yield "a patient says no twice", [DESK], [ADMIT, ("settle",), readers, NO, again]
    late = [ADMIT, *at(DESK, ADULT, AFTER), NO]
    yield "a patient of the second laptop says no before they meet", [DESK], late
    general = [{"$": "Category", "value": "general"}]
    shared = do("referrals.send", "@patient", "shan", reason="Back pain", categories=general)
    close = do("referrals.close", "@send.receipt.id")
    yield "a referral with a grant is closed", [HOSPITAL], [shared, VIEWS, close, AFTER]
    at_home = do("referrals.send", "@patient", "shan/mu", reason="Back pain", records=["@visit"])
    show = attempt("referrals.show", "@send.receipt.id", see="reason records.#")
    ward = "hospital shan/mu"
    yield "a referral stays in the village", [ward], [at_home, ("meet",), *at(ward, show)]
    secret = "Fluoxetine 20 mg capsule"
    steps = [ADMIT, issue(secret, 30), ("settle",), *at(DESK, ("chart",), ("check", secret))]
    yield "a restricted prescription is checked at the second laptop", [DESK], steps


def losses(_):
    for name, devices, steps in (*_losses(), *_returns()):
        yield name, [("open", "clinic", [ZINC]), *FIRST, ("meet", *devices), *steps, VIEWS]


def _left_out():
    """The clinic renews its key without a laptop, which goes on working."""
    out = [ADMIT, ("settle",), ("renew_for",), ("settle",)]
    theirs = [ADMIT, ("settle",), *at(DESK, ADULT, AFTER), ("settle",), ("renew_for",)]
    yield "a laptop that registered the patient is left out", [DESK], [*theirs, ("settle",), AFTER]
    rival = at(DESK, attempt("consent.renew"), AFTER)
    apart = [ADMIT, ("settle",), ("renew_for",), *at(DESK, ("renew_for",)), ("settle",)]
    yield "two laptops leave each other out", [DESK], [*apart, ("turn_keys",), AFTER, *rival]
    card = at(DESK, attempt("consent.treat", "@patient", card="@card"))
    steps = [
        ("show_card",),
        ADMIT,
        ("settle",),
        NO,
        ("settle",),
        ("renew_for",),
        ("settle",),
        *card,
    ]
    yield "after a no she shows her card to a laptop that was left out", [DESK], steps
    yield "a patient says no to a laptop that was left out", [DESK], [*out, *at(DESK, NO)]
    unaware = [ADMIT, ("settle",), ("renew_for",), *at(DESK, ADULT), ("settle",), ("turn_keys",)]
    yield "a laptop that was left out registers her unawares", [DESK], [*unaware, AFTER]
    ward, turn = "hospital shan/mu", (("settle",), ("turn_keys",))
    lost = [ADMIT, ("settle",), ("switch", DESK), ("lose_first", ward, COUNTY), *turn]
    yield (
        "a lost laptop's heir comes late",
        [DESK, COUNTY, ward],
        [*lost, ("succeed", COUNTY), *turn],
    )
    asked = [*at(DESK, attempt("consent.renew")), ("meet",), do("consent.renew")]
    yield "a laptop that asked gets the key by a renewal", [DESK], asked


def _granted_again():
    grant = "grant", FAR, [*ORDINARY, "CONSENT"]
    back = [ADMIT, ("settle",), *at(FAR, ("grant", FAR, ORDINARY)), ("settle",)]
    yield "another clinic grants after a no", [DESK, FAR], [grant, ("meet",), NO, *back]
    card = do("consent.treat", "@patient", card="@card"), ("settle",)
    steps = [("show_card",), do("consent.renew"), NO, ("renew_for", DESK), ("settle",), *card]
    yield "a patient comes back with her card after a no", [DESK], steps
    referred = do("referrals.send", "@patient", "shan/tam", reason="Back pain", records=["@visit"])
    steps = [("grant", FAR, ORDINARY), ("meet",), *at(FAR, NO), ("meet",), AFTER, referred]
    yield "she is referred to a clinic to which she said no", [FAR], steps
    asks = at(FAR, do("consent.ask", "@patient", words="Referred"))
    listed = do("consent.overview", "@patient", see="readers.place+purpose requests.place")
    yield "a clinic asks to read", [FAR], [*asks, ("meet",), listed]
    own = [("grant", DESK, ORDINARY), ADMIT, ("settle",), *at(DESK, NO), ("settle",)]
    yield "a patient says no at a laptop with a grant of its own", [DESK], own
    alone, wide = policy("hiv_sti", "device"), policy("hiv_sti", "device", "facility")
    steps = [alone, *FIRST, ADMIT, ("settle",), *at(DESK, NO), ("settle",)]
    yield "a patient says no beside a policy", [DESK], steps
    yield "a policy is widened", [DESK], [alone, *FIRST, ADMIT, ("settle",), wide]
    closed = ("name_records",), do("closing.close", "@patient", "@records.0"), ("settle",)
    yield "an entry is restricted beside a grant", [FAR], [("grant", FAR, ORDINARY), *closed]
    lost = ("lose_first", DESK, COUNTY), ("settle",), ("succeed", COUNTY), ("settle",)
    yield "a patient says no, and the only laptop is lost", [DESK, COUNTY], [NO, ("meet",), *lost]
    lost = ("revoke", DESK, COUNTY), ("settle",), ("turn_keys",), do("stock.show", see="lying.#")
    theirs = [ADMIT, ("settle",), *at(DESK, ADULT, AFTER), ("settle",)]
    yield "the laptop that registered the patient is lost", [DESK, COUNTY], [*theirs, *lost]


def leavers(_):
    after = ("settle",), ("turn_keys",), VIEWS
    for name, devices, steps in (*_left_out(), *_granted_again()):
        yield name, [("open", "clinic", [ZINC]), *FIRST, ("meet", *devices), *steps, *after]
