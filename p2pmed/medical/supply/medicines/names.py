"""The one resolver of medicines and allergens: which codes their words mean. Pure.

Only a code, or a text that holds nothing but exact names, is *resolved*; all else waits to be
coded. A name that stands among other words makes a *suspect*, which warns and clears nothing.
"""

from __future__ import annotations

import csv
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cache, cached_property, lru_cache, partial
from importlib.resources import files
from typing import Any, Final, TypeAlias

import msgspec

from p2pmed.medical.catalogue import ConceptCatalogue, ConceptRow
from p2pmed.medical.catalogue.medicines import (
    CARRIERS,
    PRODUCT,
    UNKNOWN,
    WITHOUT_CARRIER,
    ProductCode,
    StoredCodes,
    codes_of_system,
)
from p2pmed.medical.catalogue.medicines import OTHER_MEDICINE_CODE as OTHER_MEDICINE_CODE
from p2pmed.medical.catalogue.rows import SUBSTANCE_SYSTEM, row_of
from p2pmed.medical.countries import GENERAL_COUNTRY, countries
from p2pmed.medical.countries.folders import brand_in
from p2pmed.medical.earlier.stored_english import value_in_stored_text
from p2pmed.medical.fhir.display.codes import concept_codes, concept_text
from p2pmed.medical.fhir.repeats import cached_by_resource
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.dosing.quantities import generic
from p2pmed.medical.supply.medicines.name_spelling import (
    HAN,
    by_spelling,
    lower_unaccented,
    search_forms,
    spaced,
)
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.tables import Substance
from p2pmed.medical.supply.medicines.wishes import bare_name, parts_of
from p2pmed.values import replace

KEPT: Final = "medicine."
"""Before a substance's code, the id of the row that holds a clinic's own names for it."""
SHARED_MAX: Final = 8
"""Products that are kept for one listed name: records may code it in several ways."""
_ALLERGY_TO: Final = re.compile(r"^(?:allerg(?:y|ic) to |对)| allergy$|类?过敏$")
_GLUCOSE: Final = "葡萄糖"
_MADE_OF_GLUCOSE: Final = re.compile("葡萄糖(?:醛?酸|胺|苷)|(?:氨基|脱氧)葡萄糖")
"""Gluconates, glucosamine and the like. A medicine's own derivatives stay suspects of it."""
_Rows: TypeAlias = dict[str, list[tuple[str, Medicine]]]


class MedicineResolver:
    """Gives words their codes, by a place's tables, list of medicines and catalogue."""

    def __init__(
        self,
        tables: Mapping[str, Substance],
        catalogue: ConceptCatalogue,
        rows: Iterable[Medicine] = (),
    ) -> None:
        self.tables, self._catalogue, self._rows = tables, catalogue, rows
        self._read: dict[object, ProductCode] = {}
        self.shared: Mapping[str, dict[object, ProductCode]] = {}
        """By listed name: the products that resolvers with the same tables have worked out."""

    @cached_by_resource
    def medicine(self, concept: Any) -> ProductCode:
        """The product of a FHIR concept, by its codes, or else by its words."""
        named = (each for code in concept_codes(concept) for each in self._exactly(code))
        chosen = codes_of_system(concept, SUBSTANCE_SYSTEM) or tuple(dict.fromkeys(named))
        found = self.product(concept_text(concept), chosen)
        if not codes_of_system(concept, PRODUCT):
            return found
        stored = StoredCodes().medicine(concept)
        return replace(found, base=stored.base, strength=stored.strength, form=stored.form)

    def product(
        self, text: str, substances: Sequence[str] = (), more: Sequence[str] = ()
    ) -> ProductCode:
        """The product of a name or a typed line.

        ``substances`` are those that somebody chose, and ``more`` further words that may name it.
        """
        key = generic(text), _without_misread(text, substances), tuple(more)
        is_public = all(each in self.tables or each in self.shared for each in (*substances, *more))
        read = self.shared.get(text, self._read) if is_public else self._read
        if key not in read:
            read = read if len(read) < SHARED_MAX else self._read
            read[key] = read.get(key) or self._product(*key)
        return read[key]

    def _product(self, text: str, chosen: tuple[str, ...], more: tuple[str, ...]) -> ProductCode:
        name, (strength, stem, form) = medicine_name(text), parts_of(_without_pack(text))
        said = f"{lower_unaccented(stem)}|{form}"
        kept = (e.id for e in self._catalogue.called(name, ["item"]) if e.id.startswith(KEPT))
        named = tuple(e.removeprefix(KEPT) for e in kept) or self._exactly(name)
        if not named and (row := self._row_called(name)):  # in whichever language
            named, (_, stem, form) = row.ingredients, parts_of(row.name)
        substances = chosen or named
        is_known = self._are_known(substances)
        suspects = {*substances, *(c for e in (*substances, name) for c in _named(e, self.tables))}
        meant = suspects - {OTHER_MEDICINE_CODE} | self.mentioned(more)
        suspects = meant | self.mentioned(() if is_known else (text,))
        meant |= {each.code for each in self._facts(suspects - meant) if _begins(text, each)}
        groups = [] if is_known else starter.groups_by_stem(name)
        groups += self._groups((*suspects, *groups))
        mentions = {*suspects - meant, *self._groups(suspects - meant)}
        own, base = UNKNOWN + lower_unaccented(stem).replace(" ", "-"), self._exactly(stem)
        if is_known and (brand_in(stem) or not (base or self.mentioned([stem]))):
            base, form = substances, own + form  # a brand, which may be any form of them
        is_plain = self._are_known(base) and {*base} == {*(substances or base)}
        return ProductCode(
            base="+".join(sorted(base)) if is_plain else own,
            strength=strength,
            form=form,
            substances=substances,
            suspects=frozenset(suspects),
            groups=frozenset(groups),
            mentions=frozenset(mentions - meant - {*self._groups(meant)}),
            name=name,
            words=said,
        )

    def with_groups(self, product: ProductCode) -> ProductCode:
        """Add the drug groups and suspected substances from this facility's tables to a product."""
        here = self.product(product.name, product.substances)
        return replace(
            product, suspects=product.suspects | here.suspects, groups=product.groups | here.groups
        )

    def allergen(self, concept: Any, more: Iterable[str] = ()) -> ProductCode:
        """What the ``code`` of an allergy bars; ``more`` are further words of its record."""
        words, codes = concept_text(concept), allergens_in(concept, self.tables, self._catalogue)
        carriers = CARRIERS if codes_of_system(concept, WITHOUT_CARRIER) else frozenset()
        codes = codes - carriers
        suspects = codes | self.mentioned((words, *codes, *concept_codes(concept), *more))
        return ProductCode(
            base="+".join(sorted(codes)),
            substances=tuple(sorted(codes)),
            suspects=frozenset(suspects - carriers),
            name=_ALLERGY_TO.sub("", medicine_name(words).casefold()),
        )

    def mentioned(self, words: Collection[str]) -> set[str]:
        """The substances whose names stand anywhere in ``words``."""
        every = (self.tables, starter.substances()) if words else ()
        return {each.code for tables in every for each in found_in(words, tables)}

    def is_in_tables(self, product: ProductCode) -> bool:
        """Whether this place's tables know all that is in a medicine."""
        each = product.substances
        is_named = len(each) == 1 and _named(product.name, self.tables)
        return bool(is_named or (each and all(_named(code, self.tables) for code in each)))

    def _exactly(self, name: str) -> tuple[str, ...]:
        """The substances of one exact name, or of several with ``+`` between them.

        The codes that ship come first, since they are the same at every place.
        """
        called = partial(shipped_substances().called, kinds=["allergen"])
        names = [whole] if called(whole := name.replace("+", " ")) else name.split("+")
        parts = [self._narrowest(e, [row.id for row in called(e)]) for e in names]
        return tuple(code for part in parts for code in part) if all(parts) else ()

    def _narrowest(self, name: str, shipped: list[str]) -> list[str]:
        """The table's own substance where only its class ships: glipizide, not *sulfonylurea*."""
        own = sorted(_named(name, self.tables))
        is_member = own and all({*shipped} <= {*self.tables[code].groups} for code in own)
        return own if is_member else shipped

    def _facts(self, codes: Iterable[str]) -> list[Substance]:
        return [some[e] for e in codes for some in (self.tables, starter.substances()) if e in some]

    def _groups(self, codes: Iterable[str]) -> list[str]:
        return [group for each in self._facts(codes) for group in each.groups]

    def _are_known(self, codes: Sequence[str]) -> bool:
        """Each is one substance with a table's row: *insulin* and *other medicine* are many."""
        one_each = starter.substances().keys() - {"insulin"}
        many = (e in shipped_substances().rows and e not in one_each for e in codes)
        return bool(codes) and all(self._facts([code]) for code in codes) and not any(many)

    def _row_called(self, name: str) -> Medicine | None:
        """A row of the list with this name, unless another one holds other substances."""
        near = self._listed.get(key := name.casefold()[:2]) or ()
        rows = [
            row
            for each, row in (*near, *_starter_rows().get(key, ()))
            if each.casefold().startswith(name.casefold().partition(" ")[0])
            and medicine_name(each).casefold() == name.casefold()
        ]
        return rows[0] if len({frozenset(row.ingredients) for row in rows}) == 1 else None

    @cached_property
    def _listed(self) -> _Rows:
        return _by_beginning(self._rows)


class ListedProducts:
    """Keeps the products of a place's listed names while its tables stay the same.

    Any other words may be a patient's, and go with the resolver that has read them.
    """

    def __init__(self) -> None:
        self._sources: tuple[object, object, list[Medicine]] = None, None, []
        self._products: dict[str, dict[object, ProductCode]] = {}

    def resolver(
        self, tables: RuleBook, catalogue: ConceptCatalogue, rows: list[Medicine]
    ) -> MedicineResolver:
        """Make a resolver that uses and fills this cache."""
        before = self._sources
        if before[0] is not tables or before[1] is not catalogue or before[2] != rows:
            self._sources, self._products = (tables, catalogue, rows), {e.name: {} for e in rows}
        made = MedicineResolver(tables, catalogue, rows)
        made.shared = self._products
        return made


def _by_beginning(rows: Iterable[Medicine]) -> _Rows:
    """Taking every name of a long list apart would hold up the node."""
    found: _Rows = {}
    for row in (row for row in rows if row.ingredients):
        for name in spellings_of(row):
            found.setdefault(name.casefold()[:2], []).append((name, row))
    return found


@cache
def _starter_rows() -> _Rows:
    return _by_beginning(row for code in countries() for row in starter.medicines("", code))


def medicine_names_of(row: Medicine) -> Iterator[str]:
    """In all languages."""
    yield row.name
    yield from (each.name for each in row.names)


def spellings_of(row: Medicine) -> Iterator[str]:
    """Its names, and the one that Chinese pages print for it and put into their fields."""
    yield from medicine_names_of(row)
    if printed := _printed_by_names().get(row.names):
        yield printed


@cache
def _printed_by_names() -> dict[object, str]:
    """Only of the general set: on a country's list, a plainer name may be another product."""
    printed = starter.printed_names("zh", GENERAL_COUNTRY)
    return {row.names: printed[row.name] for row in starter.medicines("", GENERAL_COUNTRY)}


def _without_pack(line: str) -> str:
    return (value_in_stored_text(line[:400], "line", "name") or line)[:200]


@lru_cache(maxsize=1_024)
def medicine_name(line: str) -> str:
    """A recorded line without its pack, strength, form, dose and amount."""
    return " ".join(bare_name(_without_pack(line)).split()).strip(", ") or line


def kept_name(name: str, substance: ConceptRow) -> ConceptRow:
    """The catalogue's row by which ``name`` means a substance."""
    return ConceptRow(id=KEPT + substance.id, kind="item", names=(name,))


def substances_named_in(text: str, tables: Mapping[str, Substance]) -> tuple[Substance, ...]:
    """The substances that the name of a medicine says; groups of them are none."""
    return tuple(found_in((text,), tables))


def found_in(words: Iterable[str], tables: Mapping[str, Substance]) -> Iterator[Substance]:
    """The substances whose names stand anywhere in ``words``."""
    text = "|".join(f" {spaced(each)} " for each in words)
    candidates: Iterable[Substance] = tables.values()
    if isinstance(tables, RuleBook):
        known = tables.by_spelling
        named = {code for name in known if name in text for code in known[name]}
        candidates = [each for each in candidates if each.code in named]
    found = {
        each.code: (each, hits)
        for each in candidates
        if (hits := [name for name in search_forms(each.code, each.names) if _is_in(name, text)])
    }
    groups = {group for each, _ in found.values() for group in each.groups}
    for code, (each, hits) in found.items():
        # "Penicillin V" names one substance, and not its group beside it; 罗红霉素 is not 红霉素.
        others = [name for other, (_, more) in found.items() if other != code for name in more]
        for hit in hits:
            around = [name for name in others if hit in name and hit != name]
            is_part = around and (code in groups or HAN.search(hit))
            if not is_part or text.count(hit) > max(map(text.count, around)):
                yield each
                break


def _is_in(name: str, text: str) -> bool:
    """Chinese has no spaces, so a name may be a part of another: 维生素B1 of 维生素B12."""
    if name not in text:
        return False
    if name[-1].isdecimal():
        return any(not rest[:1].isdecimal() for rest in text.split(name)[1:])
    return name != _GLUCOSE or name in _MADE_OF_GLUCOSE.sub("", text)


def _without_misread(text: str, substances: Sequence[str]) -> tuple[str, ...]:
    """Rows and records of earlier releases name glucose as the substance of a gluconate."""
    is_misread = _GLUCOSE in text and not _is_in(_GLUCOSE, text)
    return tuple(each for each in substances if not (is_misread and each == "dextrose"))


def _begins(phrase: str, substance: Substance) -> bool:
    """Whether a text begins with a name of the substance, as the line of a medicine does."""
    text = f"{spaced(phrase)} ".lstrip()
    return any(text.startswith(e.lstrip()) for e in search_forms(substance.code, substance.names))


def _named(text: str, tables: Mapping[str, Substance]) -> set[str]:
    known = tables.by_spelling if isinstance(tables, RuleBook) else by_spelling(tables.values())
    return {code for each in search_forms(text, ()) for code in known.get(each, ())}


def allergens_in(
    concept: Any, tables: Mapping[str, Substance], catalogue: ConceptCatalogue
) -> set[str]:
    """The substances and allergens that an allergy's ``code`` means; none if it is unresolved."""
    if row := catalogue.row_in(concept, ["allergen"]):
        return {row.id}

    def named(text: str) -> set[str]:
        ids = {row.id for row in catalogue.called(text, ["allergen"])}
        return _named(text, tables) or _named(text, starter.substances()) or ids

    if coded := set().union(*map(named, concept_codes(concept))):
        return coded
    texts = re.split("[,;、،] ?| and ", concept_text(concept).casefold(), maxsplit=8)
    parts = [named(each) or named(_ALLERGY_TO.sub("", each)) for each in texts]
    return set().union(*parts) if all(parts) else set()


def all_allergens(tables: Mapping[str, Substance], catalogue: ConceptCatalogue) -> ConceptCatalogue:
    """All that an allergy can be coded as: substances, their groups, foods and the like."""
    foreign, rows = starter.translations(), catalogue.of("allergen")
    for code, each in {**starter.substances(), **tables}.items():
        names: dict[str, Any] = dict(zip(starter.LANGUAGES, foreign.get(code, ()), strict=False))
        rows.append(
            ConceptRow(id=code, kind="allergen", en=code.capitalize(), names=each.names, **names)
        )
    return ConceptCatalogue(rows)


def all_substances(tables: Mapping[str, Substance]) -> ConceptCatalogue:
    """All that a medicine can be coded as. The checks have no rules for ``contents.csv``.

    A row there that is a further name in the tables has their warnings, and is another medicine.
    """
    lines = files(__package__).joinpath("contents.csv").read_text("utf-8").splitlines()
    more = {e["id"]: row_of(e | {"kind": "allergen"}) for e in csv.DictReader(lines)}
    rows = (
        msgspec.structs.replace(row, names=tuple(e for e in row.names if e not in more))
        for row in all_allergens(tables, ConceptCatalogue(())).rows.values()
    )
    return ConceptCatalogue((*rows, *more.values()))


@cache
def shipped_substances() -> ConceptCatalogue:
    """The same without a county's tables."""
    return all_substances({})
