"""Medicines: a pack is checked and given, packs come in, a lot is recalled: ``/medicines``.

Rule: a pack is good only if the ledger knows it and somebody has compared its print. What is not to
be given has no button to go on. The page ``?for=HANDLE`` is about one patient.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from contextlib import AsyncExitStack
from typing import Any, Final

from aiohttp import web

from p2pmed.errors import Conflict, Invalid, NotFound, P2pmedError
from p2pmed.functions.answers import plain
from p2pmed.functions.roles import PRESCRIBER_ROLES
from p2pmed.functions.typed_lookups import own_place
from p2pmed.functions.typed_numbers import count_or_all, whole_number
from p2pmed.medical.countries import national_pack
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.answer_buttons import save_answers
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.person import OpenedPatient, open_patient_for_page
from p2pmed.medical.pages.recalls import recalled_here
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import second_person, staff_of
from p2pmed.medical.pages.today import parse_form_choice
from p2pmed.medical.supply.drugs import formatters
from p2pmed.medical.supply.drugs.alerts import CallOutcome
from p2pmed.medical.supply.drugs.answers import CheckedPack, ShelfLot, TakenIn
from p2pmed.medical.supply.drugs.argument_types import find_shipment
from p2pmed.medical.supply.drugs.box_service import box_or_pack
from p2pmed.medical.supply.drugs.questions import parse_scanned_pack
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, pack_key
from p2pmed.medical.supply.medicines import Against, Medicine, bodies_of, pack_answer, units_in_pack
from p2pmed.medical.supply.medicines.formulary import name_in, row_for, unlisted
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.products import product_of
from p2pmed.medical.supply.stockbook import name_item, own_size
from p2pmed.medical.supply.stockbook.pages import delivery_shown
from p2pmed.mesh.successors import acts_as_device
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

PREFIX_MAX: Final = 15
"""Of a serial's 20 characters, what is left beside the number."""
TAKING_IN: Final = ("take", "redate", "come", "scan")
"""The buttons that stand on the page of a delivery."""
Form = Mapping[str, str]


class PackButtonResult(Redacted, kw_only=True):
    """What came of the last press of a button."""

    done: str = ""
    """What was done, as a code of the template."""
    lines: tuple[str, ...] = ()
    """Words of the ledger: why it was refused, and of what to be careful."""
    fault: P2pmedError | None = None
    checked: CheckedPack | None = None
    instead: tuple[ShelfLot, ...] = ()
    """Lots of the same medicine that may be given."""
    clash: tuple[str, ...] = ()
    """What speaks against the medicine for this patient."""
    grave: bool = False
    unanswered: bool = False
    unchecked: tuple[str, ...] = ()
    asks_allergies: bool = False
    asks_pregnancy: bool = False
    numbered: tuple[str, ...] = ()
    """Numbers to be written on packs that were taken in."""
    received: tuple[str, TakenIn, int] | None = None
    """Of packs that were taken in: their medicine, and how many of their lot are here now."""
    more: TakenIn | None = None
    """Packs whose codes hold no lot: the next one of that lot is only scanned."""
    redate: TakenIn | None = None
    """Packs whose lot is known with another date."""
    unshipped: str | None = None
    """After a scan of what is in no shipment: the pack's code, or empty for an outer box."""
    calls: tuple[Any, ...] = ()
    """Who got packs of a lot that was recalled."""
    reached: int = 0
    account: tuple[str, ...] = ()
    """Where all of that lot went."""
    lot: tuple[str, str] = ("", "")
    """GTIN and lot of the recall."""
    about: tuple[str, str, str] = ("", "", "")
    """Its product's name, its lot as it is stored, and its reason."""


def add_medicines(site: Site) -> None:
    """The page and its forms."""
    does = {"": "drugs.commission", "check": "drugs.verify", "give": "drugs.dispense"}
    does["happened"] = does["give"]
    add_form(
        site, "/medicines", _shown, _press, "pack", of="drugs", does=does, readers="drugs.stock"
    )


async def _press(page: FormPage) -> None:
    action = BUTTONS.get(page.typed.setdefault("act", "check"), _check)
    if handle := page.request.query.get("for"):
        patient = page.site.handles.patient(handle)
        await save_answers(page, patient)
    page.results["told"] = await action(page.site, page.request, page.typed)


async def _person(site: Site, request: web.Request) -> OpenedPatient | None:
    handle = request.query.get("for", "")
    if not handle:
        return None
    return await open_patient_for_page(site.node, site.handles.patient(handle), handle, strip=True)


async def _shown(page: FormPage) -> web.StreamResponse:
    if page.typed["act"] in TAKING_IN:
        taken = page.results.pop("told", PackButtonResult(fault=page.fault))
        shown = await delivery_shown(page.site, page.request)
        return page.show("stock-receive.html", told=None, **shown | {"taken": taken})
    return page.show(
        "pack.html",
        person=await _person(page.site, page.request),
        told=PackButtonResult(fault=page.fault),
        own_place=own_place(page.node.desk),
        recalled=recalled_here(page.node),
        signers=staff_of(page.site, PRESCRIBER_ROLES),
    )


async def _check(site: Site, request: web.Request, typed: Form) -> PackButtonResult:
    """Is this pack genuine, and may it be given: to this patient, if it is for one?"""
    drugs = site.node.drugs
    found = await drugs.scan(
        typed["pack"], serial=typed["serial"], lot=typed["lot"], expiry=typed["expiry"]
    )
    if not found.verified:
        return PackButtonResult(checked=found, instead=_instead(site.node, typed))
    person, named = await _person(site, request), typed["drug"] or found.name
    if person is None or not named:
        return PackButtonResult(checked=found)
    judged = await site.node.medicines.screen(person.patient, named)
    whole, may_answer = judged.whole, site.may("medicines.give")
    requested = whole.of_patient if may_answer and whole.asks_allergies else ()
    return PackButtonResult(
        checked=found,
        clash=judged.against,
        grave=judged.grave,
        unchecked=tuple(each for each in judged.to_check if each not in requested),
        asks_allergies=bool(requested),
        asks_pregnancy=may_answer and any(each.asks_pregnancy for each in whole.found),
    )


def _instead(node: Node, typed: Form) -> tuple[ShelfLot, ...]:
    gtin = parse_scanned_pack(node.desk, typed["pack"], serial=typed["serial"]).gtin
    good = [
        lot
        for lot in node.drugs.stock().lots
        if not (lot.recalled or lot.expired or lot.unreleased) and lot.set_aside < lot.packs
    ]
    return tuple(lot for lot in good if lot.gtin == gtin and lot.lot != typed["lot"])


async def _give(site: Site, request: web.Request, typed: Form) -> PackButtonResult:
    """Hand the pack to the patient, if it passes the gate or the patient has it already."""
    person = await _person(site, request)
    if person is None:
        raise Invalid("no patient was chosen", hint="find the patient, then press “Give medicine”")
    checked = await _check(site, request, typed)
    if checked.checked is None or not checked.checked.verified:
        return checked
    try:
        async with AsyncExitStack() as stack:
            given = await site.node.drugs.dispense(
                typed["pack"],
                typed["serial"] or None,
                person.patient,
                lot=typed["lot"],
                drug=typed["drug"],
                quantity=count_or_all(typed["count"]),
                full=whole_number(typed["full"], "full") or 0,
                because=typed["because"],
                second=await second_person(site.node, typed, stack),
                happened=typed["act"] == "happened",
                again=bool(typed["again"]),
            )
    except Against as against:
        return replace(checked, clash=(against.findings,), grave=against.grave, unanswered=True)
    except P2pmedError as fault:  # the form stays
        return replace(checked, fault=fault)
    return _outcome("given", given)


async def _take_in(site: Site, request: web.Request, typed: Form) -> PackButtonResult:
    """Packs that came without a shipment in the ledger."""
    code = parse_scanned_pack(site.node.desk, typed["pack"], lot=typed["lot"])
    if typed["one"] not in ("", code.gtin):  # the lot was typed for the pack before
        raise Invalid(
            "that pack contains a different medicine",
            hint="receive it separately, with its own lot",
        )
    known_pack = PACK_TABLE.get(site.node.state(), pack_key(code.gtin, code.serial))
    is_held = known_pack and acts_as_device(site.node.state(), site.node.key, known_pack.holder)
    if national_pack(code.serial) and is_held:
        raise Conflict("this pack has already been scanned", hint="continue with the next pack")
    is_new_name, units = _is_new_name(site.node, code.gtin, typed), count_or_all(typed["full"])
    _ask_for_contents(site.node, code.gtin, typed["drug"], units)
    taken = await site.node.drugs.commission(
        typed["pack"],
        typed["lot"],
        typed["expiry"],
        tuple(typed["serial"].split()),
        count=count_or_all(typed["count"]),
        prefix=f"{code.lot[:PREFIX_MAX]}-",  # so that the numbers of two lots differ
    )
    result, known = _outcome("taken", taken), taken.known
    if result.done:
        if is_new_name:
            await site.node.medicines.add(typed["drug"], gtins=(code.gtin,))
        more = taken if national_pack(typed["pack"]) else None
        await _note_contents(site.node, code.gtin, units)
        received = _received(site, request, taken)
        return replace(result, numbered=taken.numbered, more=more, received=received)
    mismatch = taken.receipt.verdict.code == "reference_mismatch"
    if mismatch and known is not None and known.expiry != taken.expiry:
        return replace(result, redate=taken)
    return result


def _received(site: Site, request: web.Request, taken: TakenIn) -> tuple[str, TakenIn, int]:
    lots = [e for e in site.node.drugs.stock().lots if (e.gtin, e.lot) == (taken.gtin, taken.lot)]
    row = _listed_as(site.node, taken.gtin)
    name = name_in(row, site.language(request)) if row else lots[0].name if lots else ""
    return name or taken.gtin, taken, sum(each.packs for each in lots)


def _listed_as(node: Node, gtin: str) -> Medicine | None:
    return next((e for e in node.medicines.rows().values() if gtin in e.gtins), None)


def _ask_for_contents(node: Node, gtin: str, name: str, units: int) -> None:
    """Raise ``Invalid`` for a new kind of pack without a size, if others have had one."""
    if units or product_of(node.state(), gtin) or units_in_pack(node.desk, gtin):
        return
    row = node.medicines.row_of(name) if name else _listed_as(node, gtin)
    if row and (last := own_size(node.desk, row.code)):
        hint = say(
            "type the number under “Units in one box or bottle”; the last ones had {0}",
            row.unit.many(last),
        )
        raise Invalid("how many units are in one box or bottle?", hint=hint)


async def _note_contents(node: Node, gtin: str, units: int) -> None:
    """Store what an unpublished pack holds, for its price."""
    desk, row = node.desk, _listed_as(node, gtin)
    if row is None or product_of(node.state(), gtin) or (units_in_pack(desk, gtin) and not units):
        return
    await desk.submit_all(bodies_of(desk, [pack_answer(gtin, units)] if units else []))
    await name_item(desk, row.code, row, units)


def _is_new_name(node: Node, gtin: str, typed: Form) -> bool:
    """Whether a product gets the name that was typed for it.

    Raises ``Invalid`` or ``Conflict`` for a part of a name, and if the product is known as
    something else.
    """
    name, known, medicines = typed["drug"], node.drugs.name_of(gtin), node.medicines
    if not name:
        return False
    row, is_published = medicines.row_of(name), product_of(node.state(), gtin) is not None
    if row is None and name != known and medicines.find(name).medicines:
        raise unlisted(medicines.rows().values(), name, medicines.tables)
    is_same = known in (name, row.name if row else name)
    if is_published:
        is_same = is_same or medicines.ingredients(name) in ((), medicines.ingredients(known))
    if known and not is_same and (is_published or not typed["renamed"]):
        raise Conflict(
            say("this bar code is saved as {0}", known),
            hint="check the pack: if that is the right medicine, leave the name empty",
            code="" if is_published else "other-name",
        )
    if not is_published:
        row_for(name, medicines.tables)  # a name that cannot be listed takes no pack in
    return not (is_published or is_same)


async def _redate(site: Site, request: web.Request, typed: Form) -> PackButtonResult:
    """The packs show another date than the one that was typed first."""
    drugs = site.node.drugs
    return _outcome("redated", await drugs.redate(typed["pack"], typed["lot"], typed["expiry"]))


async def _come(site: Site, request: web.Request, typed: Form) -> PackButtonResult:
    """A shipment has come, whole or without some packs."""
    shipment = site.handles.patient(typed["shipment"])
    came = await site.node.drugs.receive(shipment, missing=tuple(typed["serial"].split()))
    return _outcome("came", came)


async def _scan(site: Site, request: web.Request, typed: Form) -> PackButtonResult:
    """A box, or one pack of it, was scanned: all of its shipment has come."""
    desk, text = site.node.desk, typed["shipment"] or typed["pack"]
    try:
        shipment = find_shipment(desk, text)
    except Invalid, NotFound:
        is_pack = _is_pack_code(site.node, text)
        if not (is_pack or box_or_pack(text)):
            raise
        fault = NotFound(
            "that is not part of any shipment on its way",
            hint="if the supplier does not use p2pmed, receive its packs with this form",
        )
        return PackButtonResult(fault=fault, unshipped=text if is_pack else "")
    return _outcome("came", await site.node.drugs.receive(shipment))


def _is_pack_code(node: Node, text: str) -> bool:
    try:
        parse_scanned_pack(node.desk, text)
    except Invalid:
        return False
    return True


async def _called(site: Site, request: web.Request, typed: Form) -> PackButtonResult:
    """Somebody on the list was called."""
    outcome = parse_form_choice(CallOutcome, typed["reason"])
    dispensed = site.handles.patient(typed["one"]) if typed["one"] else b""
    who = site.handles.patient(typed["who"]).hex() if typed["who"] else ""
    await site.node.drugs.called(
        typed["pack"], typed["lot"], typed["serial"], outcome, who=who, handed=dispensed
    )
    return await _calls(site, request, typed)


async def _recall(site: Site, request: web.Request, typed: Form) -> PackButtonResult:
    """Stop a lot, and say whom to call."""
    reason = typed["reason"] or "other"
    result = _outcome("recalled", await site.node.drugs.recall(typed["pack"], typed["lot"], reason))
    calls = await _calls(site, request, typed) if result.done else result
    return replace(calls, done="recalled") if result.done else result


async def _calls(site: Site, request: web.Request, typed: Form) -> PackButtonResult:
    """Who got packs of a lot, with their telephones."""
    got = await site.node.drugs.patients(typed["pack"], typed["lot"])
    desk, recalls = site.node.desk, Recalls(site.node.desk)
    entries = filter(None, map(desk.find, recalls.of(got.gtin, got.lot)))
    reason = next((getattr(desk.body(each), "reason", "") for each in entries), "")
    return PackButtonResult(
        about=(recalls.name_of(got.gtin), got.lot, reason),
        done="calls",
        calls=got.patients,
        reached=got.reached,
        account=tuple(line for each in got.accounts for line in formatters.account(plain(each))),
        lot=(typed["pack"], typed["lot"]),
    )


def _outcome(done: str, answer: Any) -> PackButtonResult:
    """What became of a transaction: the ledger's words only where it refused or warns."""
    lines = formatters.written(plain(answer))
    if answer.receipt.verdict.code != "applied":
        return PackButtonResult(lines=(say(answer.receipt.meaning),))
    return PackButtonResult(
        done=done, lines=tuple(line for line in lines if line.startswith("CAREFUL"))
    )


BUTTONS: Final[Mapping[str, Callable[[Site, web.Request, Form], Awaitable[PackButtonResult]]]] = {
    "check": _check,
    "give": _give,
    "happened": _give,
    "take": _take_in,
    "redate": _redate,
    "come": _come,
    "scan": _scan,
    "called": _called,
    "recall": _recall,
    "calls": _calls,
}
