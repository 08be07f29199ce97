"""Claim what was done for a patient: ``/p/HANDLE/claim``.

Rule: what the contract gives, and why it cuts a line, is shown as soon as the claim is written, and
the clinic can take it back until it is settled.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from aiohttp import web

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.columns import money_text
from p2pmed.functions.typed_numbers import minor_units, whole_number
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical import ClaimLine
from p2pmed.medical.care.visits import charged_visits, charges_in
from p2pmed.medical.fhir.display.codes import codings_of
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.insurance.claims.adjudication import product_row
from p2pmed.medical.insurance.claims.answers import Claim, InsurancePolicy
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.form_page import FormPage, TypedFormFields, add_form
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.story import moment_of
from p2pmed.medical.patient.chart import WITHDRAWN_MARKS
from p2pmed.medical.record.origins import resource_origin
from p2pmed.medical.supply.medicines import MEDICINE_LIST_SYSTEM
from p2pmed.sentences import say

LINES: Final = 4
VISITS_MAX: Final = 8
RECENT_MS: Final = 90 * DAY_MS


def add_claiming(site: Site) -> None:
    """The form, what the contract gives, and the patient's claims."""
    add_form(site, "/p/{handle}/claim", _page, _press, does="claim.submit")


async def _press(page: FormPage) -> None:
    if not page.typed["withdraw"]:
        page.done(made=await _claim(page.site, page.request, page.typed))
        return
    claim = page.site.handles.patient(page.typed["withdraw"])
    known = page.node.claims.show(claim)
    if isinstance(known, Claim) and known.withdrawn:
        raise Conflict("this claim was already withdrawn")
    receipt = (await page.node.claims.withdraw(claim, "typing-error")).receipt
    if not receipt.verdict.applied:
        raise Conflict(receipt.meaning, code="refused")
    page.done()


async def _claim(site: Site, request: web.Request, form: Mapping[str, str]) -> Claim:
    """Write it; the claim with what the contract gives. Raises ``Invalid`` or ``Conflict``."""
    claims, patient = site.node.claims, site.handles.patient(request.match_info["handle"])
    policies = {each.policy.hex(): each for each in claims.cover(patient).policies}
    policy = policies.get(form.get("policy", ""))
    if policy is None or not form.get("visit"):
        raise Invalid("the policy or the visit is missing", hint="choose one of each")
    lines = tuple(filter(None, (_line(form, number, policy) for number in range(LINES))))
    if not lines:
        raise Invalid("the claim has no items", hint="write what was done, and what it costs")
    visit = site.handles.patient(form["visit"])
    receipt = (
        await claims.submit(patient, policy.policy, encounters=(visit,), lines=lines)
    ).receipt
    if not receipt.verdict.applied:
        raise Conflict(receipt.meaning, code="refused")
    made = claims.show(receipt.id)
    assert isinstance(made, Claim)
    return made


def _line(form: Mapping[str, str], number: int, policy: InsurancePolicy) -> ClaimLine | None:
    """One line as it was typed: amounts as people write them, 15.00 for 1500 fen.

    1,500 is asked about: it is fifteen hundred to some people.
    """
    item, count, price = (form.get(f"{name}{number}", "") for name in ("item", "count", "price"))
    if not item and not price:
        return None
    minor = minor_units(price, policy.currency)
    quantity = whole_number(count or "1", "quantity")
    if not item or quantity is None:
        raise Invalid(say("Line {0} needs an item, a quantity and an amount.", number + 1))
    code = "-".join(item.split())
    return ClaimLine(item=code, quantity=quantity, amount=minor)


async def _page(page: FormPage) -> web.StreamResponse:
    person = await page.site.person(page.request)
    cover = page.node.claims.cover(person.patient)
    names = {each.product: each.name for each in cover.products}
    given = _given(page.node, person)
    for number, (item, count) in enumerate(given[:LINES] if "given" in page.request.query else ()):
        page.typed = TypedFormFields({f"item{number}": item, f"count{number}": count} | page.typed)
    return page.show(
        "claim.html",
        person=person,
        policies=[(each, names.get(each.product, "")) for each in cover.policies],
        claims=cover.claims,
        visits=_visits(page.site, person),
        lines=range(LINES),
        items=sorted({word for each in cover.policies for word in _items(page.site, each.product)}),
        given=given,
        made=None,
        money=money_text,
    )


def _items(site: Site, product: bytes) -> Iterator[str]:
    """The items that a contract's rules name."""
    row = product_row(site.node.state(), product)
    trees: list[Any] = (
        [row.terms.allowed, *(each.rule for each in row.terms.conditions)] if row else []
    )
    while trees:
        tree = trees.pop()
        if isinstance(tree, list | tuple):
            trees += tree
            if any(each in (["var", "item"], ("var", "item")) for each in tree):
                yield from (each for each in tree[1:] if isinstance(each, str))


def _given(node: Node, person: OpenedPatient) -> list[tuple[str, str]]:
    """Code and count of the listed medicines of the last visit, except those that tell a secret."""
    opened = person.opened
    current = opened.records if node.desk.reads_records() else []
    visits = [each for each in charged_visits(opened, current) if not each.at_counter]
    parts, restricted = (visits[0].parts, visits[0].restricted) if visits else ((), frozenset())
    return [
        (text_or_empty(coding.get("code")), str(charge.quantity))
        for charge in charges_in(parts, node.codes.catalogue(), restricted)
        if charge.amount and charge.quantity and not charge.is_restricted
        for coding in codings_of(charge.concept)
        if coding.get("system") == MEDICINE_LIST_SYSTEM
    ]


def _visits(site: Site, person: OpenedPatient) -> list[tuple[str, str, str]]:
    """Visits of the last months, the newest first: handle, day, and why."""
    since, is_shown = site.node.desk.now_ms() - RECENT_MS, site.node.desk.reads_records()
    found = [
        (item, person.said[item.id])
        for item in reversed(person.items)
        if item.kind == "Encounter"
        and item.id in person.said
        and not WITHDRAWN_MARKS.intersection(item.marks)
        and moment_of(item) > since
    ]
    found = [each for each in found if not resource_origin(each[1][1]).follows]
    return [
        (site.handles.handle(item.id), occurred_day(members), described.what if is_shown else "")
        for item, (described, members) in found[:VISITS_MAX]
    ]
