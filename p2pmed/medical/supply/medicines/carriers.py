"""Give a skin test's result to the substance that was tested, and never to its carrier. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from p2pmed.medical.catalogue.medicines import CARRIERS, OTHER_MEDICINE_CODE, MedicineCodes
from p2pmed.medical.supply.medicines.dosing.quantities import is_plain_fluid
from p2pmed.medical.supply.medicines.order_reader import MedicineLookup, read_name
from p2pmed.medical.supply.medicines.order_values import MedicationOrder
from p2pmed.medical.supply.medicines.orders import SkinTest
from p2pmed.medical.supply.medicines.parts import infusions_of, parts_in
from p2pmed.sentences import say
from p2pmed.values import replace

SOLVENTS: Final = CARRIERS | {"lidocaine"}
"""What carries a medicine that is mixed into it."""


class AssignedTests(NamedTuple):
    """Orders in which no carrier has a skin test that can be its additive's."""

    orders: tuple[MedicationOrder, ...]
    questions: tuple[str, ...] = ()
    """One for each result of which nothing tells whose it is."""
    guessed: frozenset[str] = frozenset()
    """The medicines that have such a result only to be safe."""


def is_carrier(
    name: str, row_of: MedicineLookup, codes: MedicineCodes, *, is_bag: bool = False
) -> bool:
    """Whether a product only carries medicines. An unknown name does if it ``is_bag`` of one."""
    contents, is_certain = _contents(name, row_of, codes)
    if is_bag:
        return contents <= SOLVENTS
    return contents <= CARRIERS and bool(contents) and is_certain


def _contents(name: str, row_of: MedicineLookup, codes: MedicineCodes) -> tuple[set[str], bool]:
    """The substances that a product may have, and whether its name is known."""
    read = read_name(name, row_of)
    product = codes.medicine({"text": read.product})
    contents = {*product.suspects, *(read.row.ingredients if read.row else ())} - {
        OTHER_MEDICINE_CODE
    }
    return contents, bool(product.substances or read.row)


def _may_be_premixed(name: str, row_of: MedicineLookup, codes: MedicineCodes) -> bool:
    """Whether an infusion bag's contents are unknown, so it may hold the skin-tested medicine."""
    return not (_contents(name, row_of, codes)[0] or is_plain_fluid(name))


def has_skin_test(orders: Sequence[MedicationOrder]) -> bool:
    """Whether one of the orders or of their additives has a result."""
    return any(each.order.skin_test for each in parts_in(orders))


def with_tested_substances(
    orders: Sequence[MedicationOrder], row_of: MedicineLookup, codes: MedicineCodes
) -> AssignedTests:
    """Move each carrier's result to what runs in it."""
    parts = parts_in(orders)
    results, questions = [each.order.skin_test for each in parts], list[str]()
    guessed = set[str]()
    for group in infusions_of(parts):
        names = {at: parts[at].order.medicine for at in group}
        bag = group[0] if group[1:] else None
        fluids = [at for at in group if is_carrier(names[at], row_of, codes, is_bag=at == bag)]
        for at in fluids:
            substances = sorted(names.keys() - fluids)
            is_own = _is_only_positive(results, at, substances)
            is_certain = _move(results, at, substances)
            if is_own and _may_be_premixed(names[at], row_of, codes):
                results[at] = SkinTest.POSITIVE
                guessed.add(names[at])
                question = say("Which had the skin test: {0}, or what runs in it?", names[at])
            elif not is_certain:
                question = say(
                    "{0} is only a carrier. Which medicine had the skin test?", names[at]
                )
            else:
                continue
            guessed |= {names[e] for e in group if results[e] != parts[e].order.skin_test}
            questions.append(question)
    return AssignedTests(_with_results(orders, results), tuple(questions), frozenset(guessed))


def _is_only_positive(results: Sequence[SkinTest | None], at: int, others: Sequence[int]) -> bool:
    return [each for each in (at, *others) if results[each] == SkinTest.POSITIVE] == [at]


def _move(results: list[SkinTest | None], carrier: int, substances: Sequence[int]) -> bool:
    """Move one result, and say whether its place is certain.

    In doubt a positive one stops all that it may be of, and a negative one clears none.
    """
    result, results[carrier] = results[carrier], None
    if result is None or result in (results[at] for at in substances):
        return True
    untested = [at for at in substances if results[at] is None]
    if len(untested) == 1 or result == SkinTest.POSITIVE:
        for at in untested or substances or [carrier]:
            results[at] = result
    return len(untested) == 1


def _with_results(
    orders: Sequence[MedicationOrder], results: Sequence[SkinTest | None]
) -> tuple[MedicationOrder, ...]:
    left = iter(results)

    def changed(order: MedicationOrder) -> MedicationOrder:
        order = replace(order, skin_test=next(left))
        mixed = tuple(replace(each, skin_test=next(left)) for each in order.additives)
        return replace(order, additives=mixed)

    return tuple(map(changed, orders))
