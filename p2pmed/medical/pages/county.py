"""The county's and the insurer's desk: ``/county``. Who needs help; claims, recalls, reviews.

Rule: no patient is named here. Whoever may read one finds the person as everybody does.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Final

from aiohttp import web

from p2pmed.app.health.arrival import places_without
from p2pmed.app.web.pages.rights import may_write, place_named
from p2pmed.errors import Conflict, P2pmedError
from p2pmed.functions.columns import money_text
from p2pmed.medical.insurance.claims.adjudication import PRODUCTS
from p2pmed.medical.insurance.claims.answers import Claim
from p2pmed.medical.insurance.claims.views import unsettled
from p2pmed.medical.insurance.claims.written_rules import encoded_rule
from p2pmed.medical.node_types import Node
from p2pmed.medical.offices import holds_office
from p2pmed.medical.pages.links import branches
from p2pmed.medical.pages.recalls import holders_of_recalled
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.supply.drugs.answers import RecalledLot
from p2pmed.medical.supply.drugs.packs import Recall
from p2pmed.medical.supply.drugs.queries import holders_of_lot
from p2pmed.medical.supply.drugs.views import recalled_lots
from p2pmed.medical.supply.medicines.lots.recalls import is_a_name
from p2pmed.medical.supply.medicines.rules import MedicineRecall, loose_recalls, pack_name
from p2pmed.medical.supply.stockbook.lot_packs import lot_item
from p2pmed.medical.supply.stockbook.quantities import stock_quantity_text
from p2pmed.values import Value

CLAIMS_MAX: Final = 200


class Recalled(Value, kw_only=True):
    """A recalled lot, and how far the news of it has come."""

    gtin: str
    lot: str
    name: str
    """Of the medicine; empty if nobody has published it."""
    reason: str
    shelves: int
    """Packs that places still have."""
    given: int
    reached: int
    """Of those given, how many patients were called and reached."""
    moving: int
    untold: tuple[tuple[str, int], ...]
    """Places that are not known to have got the recall, each with how many packs it has."""


class RecalledLoose(Value, kw_only=True):
    """A recalled lot of loose goods, and where the news of it has not come."""

    name: str
    lot: str
    reason: str
    untold: tuple[str, ...]
    holders: tuple[tuple[str, str], ...] = ()
    """The places that still have some by their books, with the amounts."""


class Contract(Value, kw_only=True):
    """An insurer's product that waits for this hospital's signature."""

    product: bytes
    name: str
    version: int
    insurer: str
    ceiling: str
    waiting_days: int
    conditions: tuple[tuple[str, str], ...]
    """What must be true of a line, and the reason that its refusal names."""
    pays: str


def add_county(site: Site) -> None:
    """The page and its forms: a contract is signed, claims are settled, a lot is recalled."""

    async def shown(request: web.Request) -> web.StreamResponse:
        return _page(site, request)

    async def pressed(request: web.Request) -> web.StreamResponse:
        form = await request.post()
        if form.get("product"):
            signed = await site.node.claims.approve(site.handles.patient(str(form["product"])))
            refusal = [] if signed.receipt.verdict.applied else [signed.receipt.meaning]
            return _page(site, request, refused=refusal)
        if "lot" in form:
            return await _recall(site, request, {name: str(each) for name, each in form.items()})
        site.node.desk.require("claim.adjudicate")
        named = {site.handles.patient(str(each)) for each in form.getall("claim", [])}
        claims = [each for each in _to_settle(site.node) if _counts_here(site.node, each)]
        wanted = [each for each in claims if each.claim in named]
        if not wanted:
            raise Conflict(
                "nothing is waiting to be settled",
                hint="somebody else has already settled these claims",
            )
        settled = [await site.node.claims.adjudicate(each.claim) for each in wanted]
        refused = [each.receipt.meaning for each in settled if not each.receipt.verdict.applied]
        return _page(site, request, settled=len(settled) - len(refused), refused=refused)

    site.add("/county", shown, changes=pressed, does="drugs.recall", readers="general.status")


async def _recall(site: Site, request: web.Request, typed: Mapping[str, str]) -> web.StreamResponse:
    """Stop a lot everywhere; the answer says who has it, and which lots are spelled alike."""
    node, named = site.node, typed.get("pack", "").strip()
    recall = named, typed["lot"].strip(), typed.get("reason") or "other"
    try:
        row = node.medicines.row_of(named)
        if not row.code.isdecimal() if row else is_a_name(named):
            receipt = await node.medicines.recall(*recall)
            said = [receipt.request_notes.no_match if receipt.verdict.applied else receipt.meaning]
            refused = [*filter(None, said)]
            return _page(site, request, refused=refused, is_recalled=receipt.verdict.applied)
        answer = await node.drugs.recall(*recall)
    except P2pmedError as error:
        return _page(site, request, refused=[error.with_hint], typed=typed)
    if not answer.receipt.verdict.applied:
        return _page(site, request, refused=[answer.receipt.meaning], typed=typed)
    return _page(site, request, stopped=answer)


def _page(
    site: Site,
    request: web.Request,
    *,
    settled: int = 0,
    refused: list[str] | None = None,
    stopped: RecalledLot | None = None,
    is_recalled: bool = False,
    typed: Mapping[str, str] | None = None,
) -> web.StreamResponse:
    node, claims = site.node, _to_settle(site.node)
    ready = [each for each in claims if _agrees(each) and _counts_here(node, each)]
    agreed, places = Counter[str](), node.findings.places()
    for claim in ready:
        agreed[claim.currency] += claim.total
    return site.show(
        request,
        "county.html",
        places=places,
        branches=branches(places, node.desk.clock.wall_ms()),
        claims=claims,
        agreeing=[each.claim for each in ready],
        agreed=[money_text(total, currency) for currency, total in agreed.items()],
        to_check=[(each, _counts_here(node, each)) for each in claims if each not in ready],
        contracts=_contracts(node),
        may_sign=may_write(node, "product.approve"),
        may_settle=may_write(node, "claim.adjudicate"),
        may_recall=may_write(node, "drug.recall"),
        open_claims=len(node.scheme.book.to_do()),
        may_insure=may_write(node, "policy.issue"),
        may_publish=may_write(node, "price.list"),
        stopped=stopped,
        is_recalled=is_recalled,
        typed=typed or {},
        recalled=_recalled(node),
        recalled_loose=_recalled_loose(node),
        openings=[each for each in node.emergency.overview().emergencies if not each.finding],
        contradictions=len(node.contradictions.unresolved().discrepancies),
        money=money_text,
        settled=settled,
        refused=refused or [],
    )


def _contracts(node: Node) -> list[Contract]:
    return [
        Contract(
            product=product,
            name=row.terms.product,
            version=row.terms.version,
            insurer=node.desk.describe(row.terms.insurer).name or "?",
            ceiling=money_text(row.terms.ceiling, row.terms.currency),
            waiting_days=row.terms.waiting_days,
            conditions=tuple(
                (encoded_rule(each.rule), each.reason) for each in row.terms.conditions
            ),
            pays=encoded_rule(row.terms.allowed),
        )
        for product, row in PRODUCTS.scan(node.state())
        if holds_office(node.desk, row.terms.hospital) and not row.approved
    ]


def _to_settle(node: Node) -> list[Claim]:
    """Claims that nobody has settled, each with what its contract gives."""
    waiting = unsettled(node.desk, CLAIMS_MAX)
    return [each for each in map(node.claims.show, waiting) if isinstance(each, Claim)]


def _counts_here(node: Node, claim: Claim) -> bool:
    """Whether this device's mesh settles it, and not that of a village below."""
    return not node.desk.is_judged_elsewhere(claim.by.device)


def _agrees(claim: Claim) -> bool:
    """Whether the contract gives all that was asked for."""
    return bool(claim.lines) and all(line.allowed == line.amount for line in claim.lines)


def _recalled(node: Node) -> list[Recalled]:
    state = node.state()
    found = []
    for key, row in recalled_lots(node.desk):
        entry = node.find(row.recall)
        body = node.body(entry) if entry is not None else None
        if entry is None or not isinstance(body, Recall):
            continue
        gtin, lot = key[:14].decode("ascii"), key[14:].decode("ascii")
        reach = holders_of_lot(state, gtin, lot)
        held = Counter(node.desk.describe(e.holder).place for e in reach for _ in e.held)
        unreported = [(place, held[place]) for place in places_without(node, entry)]
        found.append(
            Recalled(
                gtin=gtin,
                lot=lot,
                name=_pack_name(node, gtin, [each.holder for each in reach]),
                reason=body.reason,
                shelves=sum(len(each.held) for each in reach),
                given=sum(len(each.dispensed) for each in reach),
                reached=sum(each.reached for each in reach),
                moving=sum(len(each.in_transit) for each in reach),
                untold=tuple(unreported),
            )
        )
    return found


def _pack_name(node: Node, gtin: str, holders: list[bytes]) -> str:
    """The published name, or else the one under which a holder took the packs in."""
    places = sorted({node.desk.describe(each).place or "" for each in holders})
    return next(filter(None, (pack_name(node.state(), e, gtin) for e in ("", *places))), "")


def _recalled_loose(node: Node) -> list[RecalledLoose]:
    """Those of overseers, which hold everywhere."""
    recalls = [(code, node.find(entry)) for code, _, entry in loose_recalls(node.state(), "")]
    rows = node.medicines.rows() if recalls else {}
    held = holders_of_recalled(node) if recalls else {}
    return [
        RecalledLoose(
            name=rows[code].name if code in rows else code,
            lot=body.lot,
            reason=body.reason,
            untold=tuple(places_without(node, entry)),
            holders=_holders(node, held.get(entry.id, {}), body.lot),
        )
        for code, entry in recalls
        if entry is not None and isinstance(body := node.body(entry), MedicineRecall)
    ]


def _holders(
    node: Node, held: Mapping[tuple[str, str], int], lot: str
) -> tuple[tuple[str, str], ...]:
    return tuple(
        (place_named(node, place), stock_quantity_text(item, units))
        for (place, code), units in sorted(held.items())
        if units > 0 and (item := lot_item(node.desk, code, lot, place))
    )
