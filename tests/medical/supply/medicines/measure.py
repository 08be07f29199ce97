"""Measure both kinds of error of the safety checks on a CSV file of usual adult orders.

``docs/reference/rules-measured.md`` has the command and the columns.
"""

import argparse
import csv
from fractions import Fraction

from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks import check_order_safety
from p2pmed.medical.supply.medicines.order_figures import for_checks, incomplete
from p2pmed.medical.supply.medicines.order_reader import product_of
from p2pmed.medical.supply.medicines.wishes import Wish
from p2pmed.values import replace
from tests.harness.typed_lines import planned
from tests.medical.supply.medicines.guideline_doses import patient

LISTS = ("general", "cn")
ADULT = patient(60, 480)
CHILDREN = (patient(12, 24), patient(35, 150))


def checked(row, wish, known, book):
    """What the gate finds."""
    one = planned(wish, lambda *_: row)
    order = for_checks(one.order, one.text, row, is_new=False, is_direct=True)
    found, gaps = incomplete(one, is_known=True)
    return check_order_safety(order, known, book).plus(found, gaps)


def is_held(result):
    return any(each.level for each in result.found)


def tenfold(wish):
    number, unit = wish.dose.split()
    return replace(wish, dose=f"{float(Fraction(number) * 10):.10g} {unit}")


def for_a_month(wish):
    return replace(wish, days=30, frequency="", every=1)


def orders_in(lines):
    """By list, each order's product, its wish, and whether it is a single dose or short course."""
    found = {each: [] for each in LISTS}
    for number, cells in enumerate(csv.DictReader(lines), 2):
        rows = {each.name: each for each in starter.medicines("", cells["list"])}
        days = cells["days"]
        wish = Wish(
            medicine=cells["product"],
            dose=cells["dose"],
            times=int(cells["times"]),
            days=int(days) if days.isdecimal() else 30 * (days == "lasting"),
            lasting=days == "lasting" or None,
            route=cells.get("route") or "",
            frequency=cells.get("frequency") or "",
        )
        row = rows.get(wish.medicine)
        order = row and planned(wish, lambda *_, row=row: row).order
        if not (order and order.dose) or order.unread or len(wish.dose.split()) != 2:
            raise ValueError(f"line {number}: the product, dose, route or frequency is unknown")
        found[cells["list"]].append((row, wish, cells.get("short") == "yes"))
    return found


def misses(country, orders, usual_for=ADULT):
    """By aim, the orders that miss it, each with what a page shows, and how many were tried."""
    book = starter.substances("", country)

    def tried(pairs, known=ADULT):
        return [(row, wish, checked(row, wish, known, book)) for row, wish in dict.fromkeys(pairs)]

    usual = tried(((row, wish) for row, wish, _ in orders), usual_for)
    much = tried((row, tenfold(wish)) for row, wish, _ in orders)
    long = tried((row, for_a_month(wish)) for row, wish, is_short in orders if is_short)
    held = [(row, wish) for row, wish, result in (*usual, *much, *long) if is_held(result)]
    young = [each for child in CHILDREN for each in tried(held, child)]
    aims = {
        "usual, with no line at all": (usual, lambda e: not (e.found or e.to_check)),
        "usual, not held": (usual, lambda e: not is_held(e)),
        "ten times the dose, held": (much, is_held),
        "single or short, given for 30 days, held": (long, is_held),
        "held for an adult, held for a child": (young, is_held),
    }
    return {
        aim: ([(wish, e) for _, wish, e in every if not is_met(e)], len(every))
        for aim, (every, is_met) in aims.items()
    }


def print_products():
    for country in LISTS:
        for row in starter.medicines("", country):
            product = product_of(row, row.name)
            names = (each.name for each in row.names if each.language == "zh")
            cells = " ".join(product.dose_units), " ".join(product.routes), next(names, "")
            print(country, row.name, *cells, sep=" | ")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", nargs="?", help="without one, list the products and no rules")
    parser.add_argument("--misses", action="store_true", help="also name each order that misses")
    options = parser.parse_args()
    if not options.file:
        print_products()
        return
    with open(options.file, encoding="utf-8-sig", newline="") as lines:
        lists = orders_in(lines)
    for country, orders in lists.items():
        for aim, (missed, count) in misses(country, orders).items():
            share = f"{1 - len(missed) / count:.0%}" if count else "none"
            print(f"{country}: {aim}: {count - len(missed)} of {count} ({share})")
            for wish, result in missed if options.misses else ():
                shown = *(each.text for each in result.found), *result.to_check
                print(f"    {wish.medicine}, {wish.dose} x {wish.times}, {wish.days} days:", *shown)


if __name__ == "__main__":
    main()
