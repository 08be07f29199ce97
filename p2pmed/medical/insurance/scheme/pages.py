"""Insurance on the pages: a patient's at ``/p/HANDLE/insurance``, all claims at ``/insurance``.

Rule: who pays what is shown before the claim is written. Each button is held against its own act,
since clerks of clinics and of insurers share these pages.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from functools import cache, partial
from itertools import chain
from typing import Any, Final

from aiohttp import web

from p2pmed.app.web.pages.rights import may_write, place_named
from p2pmed.errors import INPUT_ERRORS, Denied, Invalid, NotFound
from p2pmed.functions.answers import Written, plain
from p2pmed.functions.columns import money_text
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.typed_lookups import day_text, own_place, parse_clinic_date
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.medical.insurance.scheme import formatters
from p2pmed.medical.insurance.scheme.answers import Offer, Quote, Sent
from p2pmed.medical.insurance.scheme.argument_types import VISIT_KINDS
from p2pmed.medical.insurance.scheme.claim_answers import JudgedClaim, Status, is_taken_back
from p2pmed.medical.insurance.scheme.family import has_signed, reported
from p2pmed.medical.insurance.scheme.item_products import counted_name
from p2pmed.medical.insurance.scheme.reasons import who_text
from p2pmed.medical.insurance.scheme.rules import MEMBERS_MAX, insurer_of
from p2pmed.medical.insurance.scheme.service import LISTED_MAX
from p2pmed.medical.offices import holds_office
from p2pmed.medical.pages.find import by_card
from p2pmed.medical.pages.form_page import FormPage, TypedFormFields, add_form
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import ButtonResult, StoreroomForm, button_result, show_result
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.supply.medicines import Medicine, Unit, unit_in_medicine_name
from p2pmed.medical.supply.medicines.formulary import medicines_at
from p2pmed.sentences import say
from p2pmed.values import replace

LAST_SHOWN: Final = 30
AT_ONCE_MAX: Final = 500
"""The oldest open claims that the desk opens, and settles with one press."""
Press = Callable[[Site, web.Request, StoreroomForm], Awaitable[ButtonResult]]
Shows = Callable[[Site, web.Request, StoreroomForm], Awaitable[dict[str, Any]]]
BUTTONS: Final = (
    "claim enrol pay join renew leave cancel settle sign report waive accept receive withdraw cut "
    "reverse reopen tie"
)
"""Each is named after the operation that it does."""


def add_insurance(site: Site) -> None:
    """The pages of a patient, of all claims, of one claim, and of a product."""
    _add(site, "/p/{handle}/insurance", "scheme_patient.html", _patient, _for_patient)
    _add(site, "/insurance", "scheme_desk.html", _desk, _at_desk)
    _add(site, "/insurance/claim/{claim}", "scheme_claim.html", _claim, _for_claim)
    _add(site, "/insurance/product/{product}", "scheme_product.html", _product, _at_desk)


def _add(site: Site, path: str, template: str, shows: Shows, press: Press) -> None:
    async def show(page: FormPage) -> web.StreamResponse:
        known = await shows(site, page.request, page.typed)
        result, fault = (
            page.results.pop("told", ButtonResult(fault=page.fault)),
            known.pop("fault", None),
        )
        if fault and not result.fault and not result.done:
            result = ButtonResult(fault=fault)
        if isinstance(result.found, Sent):
            known["claimed"] = await _bill_of(site, result.found.receipt.id)
        page.fault = result.fault if page.request.method == "POST" else None
        return page.show(template, told=result, **helpers(site), **known)

    async def pressed(page: FormPage) -> None:
        if page.typed["act"]:
            show_result(page, await press(site, page.request, page.typed))

    does = {button: f"scheme.{button}" for button in BUTTONS.split()}
    add_form(site, path, show, pressed, of="scheme", does=does, readers="scheme.show")


async def _bill_of(site: Site, claim: bytes) -> Any:
    """The bill in which a claim of this facility stands, if the cashier is in use."""
    bill = await site.node.cashier.bill_of_claim(claim) if "cashier" in site.frame.shown() else None
    return bill if bill and bill.claim == claim else None


def _paid(site: Site, claim: JudgedClaim) -> int | None:
    """What the patient has paid of a share that fell; ``None`` if no receipt says it."""
    if not claim.refund or "cashier" not in site.frame.shown():
        return None
    with reads_to("select"):
        found = site.node.cashier.receipts(claim.claim)
    return found[0].before + sum(e.total for e in found if not e.cancelled) if found else None


def _priced_amount(
    site: Site, rows: Callable[[], Mapping[str, Medicine]], product: bytes, code: str, units: int
) -> str:
    """Say for how much an insurer's price is, such as ``24 capsules``."""
    found = site.node.scheme.book.product(product)
    item = found.items.get(code) if found else None
    names = (*item.also, item.name) if item else ()
    listed = (rows()[each].unit for each in names if each in rows())
    return next(filter(None, chain(listed, map(unit_in_medicine_name, names))), Unit.PIECE).many(
        units
    )


def helpers(site: Site) -> dict[str, Any]:
    """What the macros of ``scheme_parts.html`` need."""
    rows = cache(lambda: medicines_at(site.node.state(), own_place(site.node.desk)))
    return {
        "money": money_text,
        "counted_name": counted_name,
        "priced_amount": partial(_priced_amount, site, rows),
        "day_text": day_text,
        "place_name": lambda place: place_named(site.node, place),
        "remarks": lambda claim: formatters.remarks(plain(claim), _paid(site, claim)),
        "refund_lines": lambda claim: formatters.refund_lines(plain(claim), _paid(site, claim)),
        "left_text": lambda left, currency: formatters.left_text(plain(left), currency),
    }


# --- one patient ---------------------------------------------------------------------------


def _choices(typed: StoreroomForm) -> tuple[tuple[str, ...], dict[str, Any]]:
    """The lines as the clerk changed them, and what else was said about the visit."""
    items = [f"{name[6:]}={count or 0}" for name, count in typed.items() if name[:6] == "units:"]
    items += [f"{typed['more']}={typed['count'] or 1}"] if typed["more"] else []
    nights = whole_number(typed["nights"], "nights") if typed["nights"] else None
    if typed["nights"] and (nights is None or nights > 366):
        raise Invalid(say("{0} must be a whole number", "nights"))
    kind = VISIT_KINDS.get(typed["kind"], "")
    return tuple(items), {"nights": nights, "kind": kind, "product": typed["product"]}


async def _named(site: Site, text: str) -> bytes:
    """By a scanned card, a card's number, or a whole name."""
    found = by_card(site.node, text)
    return found[0] if len(found) == 1 else await site.node.desk.patient(text)


async def _all_named(site: Site, text: str) -> tuple[bytes, ...]:
    named = list(filter(None, map(str.strip, re.split(r"[\n;；]", text))))
    if len(named) >= MEMBERS_MAX:
        raise Invalid(say("a policy must have 1 to {0} members", MEMBERS_MAX))
    return tuple([await _named(site, each) for each in named])


async def _for_patient(site: Site, request: web.Request, typed: StoreroomForm) -> ButtonResult:
    node, patient = site.node, site.handles.patient(request.match_info["handle"])
    scheme, product, done = node.scheme, typed["product"], None
    match typed["act"]:
        case "claim":
            items, more = _choices(typed)
            visit = site.handles.patient(typed["visit"])
            sent = await scheme.claim(
                patient, items=items, visit=visit, sure=bool(typed["over"]), **more
            )
            return (
                ButtonResult(done=True, found=sent)
                if sent.receipt.verdict.applied
                else button_result(sent)
            )
        case "enrol":
            others = await _all_named(site, typed["other_card"])
            done = await scheme.enrol(typed["offer"], members=(patient, *others))
        case "pay":
            paid = typed["amount"], typed["receipt"]
            done = await scheme.pay(patient, *paid, back=bool(typed["back"]), product=product)
        case "join":
            newcomer = await _named(site, typed["new_card"])
            day = (
                parse_clinic_date(node.desk.days, typed["joined"], "date")
                if typed["joined"]
                else None
            )
            done = await scheme.join(patient, newcomer, date=day, product=product)
        case "renew":
            staying = await _all_named(site, typed["other_card"])
            done = await scheme.renew(patient, product=product, members=staying)
        case "leave":
            done = await scheme.leave(patient, product=product)
        case "cancel":
            done = await scheme.cancel(patient, product=product)
    return button_result(done, formatters.enrolled) if done else ButtonResult()


async def _patient(site: Site, request: web.Request, typed: StoreroomForm) -> dict[str, Any]:
    node, place = site.node, own_place(site.node.desk)
    person = await site.person(request)
    known: dict[str, Any] = {
        "person": person,
        "claimed": None,
        "has_contract": bool(node.claims.cover(person.patient).policies),
    }
    try:
        cover = node.scheme.cover(person.patient)
    except (Denied, NotFound) as error:
        return known | {"cover": None, "fault": error}
    cover = replace(cover, policies=tuple(e for e in cover.policies if e.paid or not e.has_left))
    signed = [each for each in node.scheme.book.products() if has_signed(node.state(), each, place)]
    today = day_text(node.desk.days.this_day())
    codes = {
        e.product: found.code
        for e in cover.policies
        if (found := node.scheme.book.product(e.product))
    }
    return (
        known
        | _draft(site, person, typed, has_policy=bool(cover.policies))
        | {
            "cover": cover,
            "not_come": "" if cover.is_whole else formatters.NOT_COME,
            "codes": codes,
            "offers": list({(each.insurer, each.code): each for each in signed}.values()),
            "is_insured": any(each.end >= today and not each.has_left for each in cover.policies),
            "undone": node.scheme.drafts.undone(person.patient, person.opened),
            "changed": node.scheme.drafts.changed(person.patient, person.opened),
        }
    )


def _draft(
    site: Site, person: OpenedPatient, typed: StoreroomForm, *, has_policy: bool
) -> dict[str, Any]:
    """The claim for the chosen visit, or what care would cost today."""
    scheme, handle = site.node.scheme, site.handles.handle
    visits = scheme.drafts.unclaimed(person.patient, person.opened) if has_policy else []
    wanted = typed["other"] or typed["visit"]
    chosen = next((e for e in visits if handle(e.record) == wanted), visits[0] if visits else None)
    chosen = None if wanted == "planned" else chosen
    known: dict[str, Any] = {"visits": visits, "visit": chosen, "quote": None, "fault": None}
    same = TypedFormFields(product=typed["product"]) if typed["other"] else typed
    for form in (same, TypedFormFields(product=typed["product"]))[: 2 * has_policy]:
        try:
            items, more = _choices(form)
            draft = scheme.drafts.draft(person.patient, person.opened, chosen, items, **more)
        except INPUT_ERRORS as error:  # the form is shown again, as the record has it
            known["fault"] = known["fault"] or error
            continue
        lines = {each.item for each in draft.quote.lines}
        dropped = [name for name, _, count in (e.rpartition("=") for e in items) if count == "0"]
        return known | {
            "quote": draft.quote,
            "bill": draft.case.bill,
            "product": draft.case.product,
            "dropped": [e for e in dropped if e in draft.case.product.items and e not in lines],
        }
    return known


# --- all claims ----------------------------------------------------------------------------


async def _at_desk(site: Site, request: web.Request, typed: StoreroomForm) -> ButtonResult:
    scheme, done = site.node.scheme, list[Written]()
    match typed["act"]:
        case "settle":
            claims = tuple(map(site.handles.patient, typed["claims"].split()))
            decided = (
                formatters.decided(plain(await scheme.settle(claims=claims))) if claims else []
            )
            return ButtonResult(done=bool(claims), lines=tuple(decided))
        case "sign":
            done.append(await scheme.sign(site.handles.patient(typed["offer"]).hex()))
        case "tie":
            product = site.handles.patient(typed["offer"]).hex()
            done.append(await scheme.tie(product, typed["item"], typed["to"]))
        case "report":
            done.append(await scheme.report())
        case "waive":
            done.append(await scheme.waive(typed["place"]))
        case "accept":
            done.append(await scheme.accept(site.handles.patient(typed["policy"]).hex()))
        case "receive":
            policy = site.handles.patient(typed["policy"]).hex()
            done.append(await scheme.receive(policy, typed["amount"], typed["receipt"]))
    return button_result(done[0]) if done else ButtonResult()


def _needs_a_look(claim: JudgedClaim) -> bool:
    """Lines that the record does not bear out are for an examiner."""
    return not claim.ordered and any(not each.recorded for each in claim.lines)


def _is_shared(offer: Offer, place: str) -> bool:
    """Whether a facility has signed a product in which other places could wait for it."""
    return place in offer.signed and len(offer.signed + offer.unsigned) > 1


def _to_settle(claim: JudgedClaim) -> int:
    """What settling it adds to the insurer's debt, as far as that is known."""
    if is_taken_back(claim):
        return -sum(each.amount for each in claim.movements)
    return 0 if claim.ordered else claim.insurer_pays


async def _desk(site: Site, request: web.Request, typed: StoreroomForm) -> dict[str, Any]:
    node, scheme, place = site.node, site.node.scheme, own_place(site.node.desk)
    is_insurer, yesterday = may_write(node, "scheme.settle"), node.desk.days.this_day() - 1
    waiting = scheme.book.waiting(AT_ONCE_MAX)
    uncertain = [each for each in waiting if each.status is Status.UNCERTAIN]
    ready = [
        e
        for e in waiting
        if e.status is not Status.UNCERTAIN and holds_office(node.desk, e.insurer)
    ]
    sums = Counter[str]()
    for each in ready:
        sums[each.currency] += _to_settle(each)
    offers = scheme.products().products
    signs = any(_is_shared(each, place) for each in offers)
    silent = Counter(
        one for each in uncertain if holds_office(node.desk, each.insurer) for one in each.waits_for
    )
    changed = await scheme.drafts.all_changed()
    shown: dict[str, Any] = {
        "changed": [*filter(None, map(scheme.book.claim, sorted(changed)[:LISTED_MAX]))],
        "is_insurer": is_insurer,
        "count": len(scheme.book.to_do()),
        "undone": scheme.undone()[:LISTED_MAX],
        "ready": ready,
        "sums": [money_text(amount, currency) for currency, amount in sums.items()],
        "typed_in": [each for each in ready if _needs_a_look(each)][:LISTED_MAX],
        "waiting": (uncertain if is_insurer else waiting)[:LISTED_MAX],
        "silent": [
            (one, count)
            for one, count in silent.items()
            if reported(node.state(), insurer_of(node.state(), node.key), one) < yesterday
        ],
        "last": [each for each in scheme.book.newest(LAST_SHOWN) if each.movements],
        "offers": offers,
        "place": place,
        "to_report": day_text(yesterday)
        if signs and reported(node.state(), insurer_of(node.state(), node.key), place) < yesterday
        else "",
        "unpaid": scheme.policies(unpaid=True).policies[:LISTED_MAX]
        if is_insurer and site.may("scheme.policies")
        else (),
    }
    lists = map(shown.__getitem__, ("changed", "undone", "typed_in", "waiting", "last"))
    return shown | {"patient_names": await _patient_names(site, chain(*lists))}


async def _patient_names(site: Site, claims: Iterable[JudgedClaim]) -> dict[bytes, str]:
    """By claim. Only the facility that made a claim knows whose it is."""
    book = site.node.scheme.book
    patients = {each.claim: found for each in claims if (found := book.patient_of(each.claim))}
    with reads_to("list"):
        people = await site.node.visits._people([*{*patients.values()}]) if patients else {}
    return {claim: people[each].name for claim, each in patients.items() if each in people}


async def _product(site: Site, request: web.Request, typed: StoreroomForm) -> dict[str, Any]:
    node, place = site.node, own_place(site.node.desk)
    product = node.scheme.book.product(site.handles.patient(request.match_info["product"]))
    if product is None:
        raise web.HTTPNotFound
    here, today = product.places.get(place), node.desk.days.this_day()
    day = max(today, product.terms.valid_from)
    return {
        "product": product,
        "who_text": who_text,
        "unnamed": place if not here and may_write(node, "scheme.agree") else "",
        "tied": node.scheme.tied(product) if here else {},
        "claimable": node.scheme.claimable(),
        "prices": {
            e.code: product.price(e, here, day) if here else e.price for e in product.terms.items
        },
        "settings": formatters.settings(product.terms),
        "to_sign": bool(here)
        and not has_signed(node.state(), product, place)
        and may_write(node, "scheme.agree"),
    }


# --- one claim -----------------------------------------------------------------------------


async def _for_claim(site: Site, request: web.Request, typed: StoreroomForm) -> ButtonResult:
    scheme, claim = site.node.scheme, site.handles.patient(request.match_info["claim"])
    match typed["act"]:
        case "claim":
            patient, (items, more) = scheme.book.patient_of(claim), _choices(typed)
            if patient is None:
                raise Invalid("this computer has no access to this claim")
            sent = await scheme.claim(
                patient, items=items, sure=bool(typed["over"]), replaces=claim, **more
            )
            raise web.HTTPSeeOther(f"/insurance/claim/{site.handles.handle(sent.receipt.id)}")
        case "withdraw":
            return button_result(await scheme.withdraw(claim))
        case "settle":
            decided = await scheme.settle(claims=(claim,))
            return ButtonResult(
                done=claim in decided.claims, lines=tuple(formatters.decided(plain(decided)))
            )
        case "cut":
            line, units = (whole_number(typed[name], name) for name in ("line", "units"))
            await scheme.cut(
                claim, line or 0, -1 if units is None else units, typed["reason"][:200]
            )
        case "reverse":
            await scheme.reverse(claim, typed["reason"][:200])
        case "reopen":
            await scheme.reopen(claim)
        case _:
            return ButtonResult()
    return ButtonResult(done=True)


async def _claim(site: Site, request: web.Request, typed: StoreroomForm) -> dict[str, Any]:
    node = site.node
    claim = node.scheme.show(site.handles.patient(request.match_info["claim"]))
    assert isinstance(claim, JudgedClaim)  # one was named
    is_insurer = holds_office(node.desk, claim.insurer)
    others = (key for _, key in node.scheme.book.to_do() if key != claim.claim)
    is_own = clinic_of(node.desk).has_place(claim.provider)
    return {
        "claim": claim,
        "insurer": node.desk.describe(claim.insurer).name or "?",
        "is_insurer": is_insurer,
        "is_provider": is_own and may_write(node, "scheme.claim"),
        "patient": node.scheme.book.patient_of(claim.claim),
        "is_undone": claim.claim in node.scheme.drafts.all_undone(),
        "bill": await _bill_of(site, claim.claim) if is_own else None,
        "again": await _replacement(site, claim) if is_own else None,
        "following": next(others, None) if is_insurer else None,
    }


async def _replacement(site: Site, claim: JudgedClaim) -> Quote | None:
    """What the visit would be claimed with now; ``None`` if this claim cannot be replaced."""
    drafts, patient = site.node.scheme.drafts, site.node.scheme.book.patient_of(claim.claim)
    if patient and claim.lines and site.may("scheme.claim"):
        with suppress(*INPUT_ERRORS, Denied):
            quote = drafts.replacement(patient, await drafts.open(patient), claim).quote
            return quote if quote.lines else None
    return None
