"""Ties a product's items to what records name: rows of the catalogue, and medicines. Pure.

An item is tied by a code or an exact name, or else by whoever signs the product for a facility.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from functools import lru_cache

from p2pmed.medical.catalogue import ConceptCatalogue, ConceptRow
from p2pmed.medical.catalogue.name_spelling import normalised_name
from p2pmed.medical.catalogue.results import TEST_KINDS
from p2pmed.medical.insurance.scheme.terms import CoverTerms, Item
from p2pmed.medical.supply.medicines import Medicine
from p2pmed.wire.hashing import labelled_digest


def medicine_key(name: str) -> str:
    """An exact name, for what has no code of the list of medicines."""
    return f"medicine {normalised_name(name)}"[:160]


def listed_key(code: str) -> str:
    """A row of the list of medicines, whatever it is called."""
    return f"listed {code}"


def keys_by_name(rows: Collection[Medicine]) -> dict[str, tuple[str, str]]:
    """The keys of each listed medicine, by its name, and by each translation that only it has."""
    keys = {row.code: (listed_key(row.code), medicine_key(row.name)) for row in rows}
    others = sorted({(medicine_key(each.name), row.code) for row in rows for each in row.names})
    counts = Counter(name for name, _ in others)
    found = {name: keys[code] for name, code in others if counts[name] == 1}
    return found | {each[1]: each for each in keys.values()}


def tie(product: CoverTerms, item: Item, *keys: str) -> ConceptRow:
    """The row that ties an item to a row's id or a medicine's keys, while it keeps its name."""
    named = labelled_digest(
        "catalogue", product.insurer + f"{product.code} {item.code} {item.name}".encode()
    )
    return ConceptRow(id=named.hex()[:32], kind="item", en=item.code, about=keys)


def keys_of(product: CoverTerms, item: Item, catalogue: ConceptCatalogue) -> Iterator[str]:
    """What an item is claimed for."""
    if (said := catalogue.rows.get(tie(product, item).id)) and said.about:
        yield from said.about
        return
    for word in (item.name, item.code, *item.also):
        row = (
            catalogue.rows.get(word) or catalogue.by_code(word) or catalogue.named(word, TEST_KINDS)
        )
        is_row = row and row.kind in TEST_KINDS and item.kind != "medicine"
        yield row.id if row and is_row else medicine_key(word)
    yield from map(listed_key, (item.code, *item.also))


@lru_cache(maxsize=8)
def items_by_key(
    product: CoverTerms, catalogue: ConceptCatalogue
) -> Mapping[str, Mapping[str, Item]]:
    """The inverse of ``keys_of``, with the items by their codes."""
    found: dict[str, dict[str, Item]] = {}
    for item in product.terms.items:
        for key in keys_of(product, item, catalogue):
            found.setdefault(key, {})[item.code] = item
    return found
