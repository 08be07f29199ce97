"""Calculate a family's past claims under another product. Pure."""

from __future__ import annotations

from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.insurance.scheme.answers import Changed
from p2pmed.medical.insurance.scheme.claim_answers import Reason, Status
from p2pmed.medical.insurance.scheme.claim_prices import Use, judge
from p2pmed.medical.insurance.scheme.family import Family, Opened, reported_lines
from p2pmed.medical.insurance.scheme.terms import CoverTerms
from p2pmed.values import replace


def tried_on(
    product: CoverTerms, family: Family, opened: list[Opened], meant: set[bytes]
) -> list[tuple[Changed, bool]]:
    """What a family's claims under ``meant`` would get, and whether they lack a fact for it."""
    found, uses = [], list[Use]()
    for each in sorted(opened, key=lambda each: (each.claimed.bill.first_day, each.id)):
        was, waiting = family.judged(each), family.waiting(each)
        if not was or not waiting or was.currency != product.currency:
            continue
        if was.product not in meant or was.status in (Status.WITHDRAWN, Status.REVERSED):
            continue
        # A provider asks the list price, so it would ask the new one.
        bill, place = waiting.case.bill, product.places.get(was.provider)
        prices = (
            product.price(product.items[e.item], place, was.first_day)
            if place and e.item in product.items
            else None
            for e in bill.lines
        )
        lines = tuple(
            line if price is None else replace(line, asked=price)
            for line, price in zip(bill.lines, prices, strict=True)
        )
        case = replace(waiting.case, product=product, bill=replace(bill, lines=lines))
        verdict = judge(case, uses, family.cuts(each))
        uses.append(verdict.use)
        reported = reported_lines(case, verdict.lines, family.cuts(each))
        changed = Changed(
            claim=each.id,
            day=day_text(was.first_day),
            paid=was.insurer_pays,
            would_pay=verdict.use.total,
            why=tuple(dict.fromkeys(why for line in reported for why in line.why)),
        )
        found.append((changed, any(Reason.UNKNOWN_WHO in line.reasons for line in reported)))
    return found
