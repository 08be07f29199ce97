"""Reads a pharmacist's workbook against the rules in force: which lines differ. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from difflib import get_close_matches
from functools import lru_cache
from typing import Final

from msgspec.structs import replace

from p2pmed.errors import Invalid
from p2pmed.functions.importing.cells import RowCells
from p2pmed.functions.importing.vocabulary import LANGUAGES
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.medical.catalogue import PROBLEM_KINDS, ConceptCatalogue, ConceptRow
from p2pmed.medical.supply.medicines.name_spelling import lower_unaccented
from p2pmed.medical.supply.medicines.names import medicine_names_of
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, SafetyRule
from p2pmed.medical.supply.medicines.rulebook.sheet import (
    COLUMNS,
    SHEET,
    fill_from,
    line_of,
    rule_in,
)
from p2pmed.medical.supply.medicines.rulebook.translated_workbook import substance_name, untranslate
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.starter import code_for, medicines_by_code
from p2pmed.sentences import say

COVERABLE: Final = ("interactions", "age", "pregnancy", "kidneys", "illnesses", "test results")
"""The checks that a rule of the kind ``complete`` can name."""
_SHAPES: Final = {
    RuleKind.ILLNESS: r"[A-Z]\d(\d(\.?\d{1,3})?)?",
    RuleKind.ATC: r"[A-Z]\d\d([A-Z]([A-Z](\d\d)?)?)?",
}
_CODED: Final = re.compile(r"(.{1,80}?) ?[(（]([A-Za-z]\d\d(?:\.\d{1,3})?)[)）]")
_ID_MAX: Final = 64
_NAME_MAX: Final = 160
_OF_PRODUCTS: Final = (RuleKind.DOSE, RuleKind.AGE, RuleKind.PREGNANCY, RuleKind.ILLNESS)
"""The kinds of rule that may be about one row of the list, such as a mixture."""
_OF_SUBSTANCES: Final = (RuleKind.CLASS, RuleKind.ALLERGY, RuleKind.INTERACTION)


def read_rules(
    text: str,
    book: RuleBook,
    shipped: Mapping[str, SafetyRule],
    catalogue: ConceptCatalogue,
    products: Iterable[Medicine] = (),
) -> tuple[list[SafetyRule], dict[str, tuple[str, ConceptRow]], IgnoredContent]:
    """The rules of a file that differ from ``book``'s. Raises ``Invalid`` with the line.

    With them, the catalogue's rows that its notifiable illnesses need: by id, each with its line.
    """
    table, found = SHEET.find(text), dict[str, SafetyRule]()
    headings = {SHEET.words(code).heading(e) for code in ("", *LANGUAGES) for e in COLUMNS}
    for name in table.left_out.columns:  # it may hold a limit
        if get_close_matches(name.casefold(), headings, cutoff=0.7):
            hint = say("it may have {0}", ", ".join(COLUMNS))
            raise Invalid.of("table", "nothing is called {0}", repr(name), hint=hint)
    words, absent = (
        _TermCoder(book, catalogue, (*medicines_by_code().values(), *products)),
        [e for e in COLUMNS if not table.has(e)],
    )
    for row in table.rows:
        if row["kind"].lower() == RuleKind.NAME and row["of"]:
            words.add(row["of"], row.words("with"))
    for row in table.rows:
        with row:
            if old := book.rules.get(row["id"].lower()):
                untranslate(row, old)
                fill_from(row, old, absent)
            rule = _rule(row, old, words)
            if not (row["id"] or rule.withdrawn):
                rule = _beside(rule, book.rules.get(rule.id))
            if found.setdefault(rule.id, rule) != rule:
                raise Invalid(
                    say("the rule {0} is listed twice", rule.id),
                    hint="a copied line is a new rule: clear its id, or give it a new id",
                )
            if rule.withdrawn and rule.id not in book.rules and rule.id not in shipped:
                raise Invalid(say("no rule has the id {0}", rule.id))
    rules = (_truthful(e, book.rules.get(e.id), shipped.get(e.id)) for e in found.values())
    differing = [e for e in rules if book.rules.get(e.id) != (None if e.withdrawn else e)]
    return differing, words.illnesses, table.left_out


def _beside(new: SafetyRule, old: SafetyRule | None) -> SafetyRule:
    """A line without an id adds a rule, also where its made id is taken: then both hold."""
    if old is None or old.content == new.content:
        return new
    if new.kind is RuleKind.NOTIFY:
        raise Invalid(
            say("the rule {0} is listed twice", new.id), hint="to change a rule, write its id"
        )
    return replace(new, id=f"{new.id}.{new.seal}")


def _rule(row: RowCells, old: SafetyRule | None, words: _TermCoder) -> SafetyRule:
    if old is not None:
        saved = dict(zip(COLUMNS, line_of(old), strict=True))
        if all(row[name] == saved[name] for name in COLUMNS):
            return old
        if row["withdrawn"] and row.flag("withdrawn"):
            return replace(old, withdrawn=True)
        if all(row[name] == saved[name] for name in ("kind", "of", "with")):
            return rule_in(row)
    kind = RuleKind(row.choice("kind", [each.value for each in RuleKind]))
    if kind is RuleKind.NOTIFY:
        return rule_in(row, words.illness(row), (", ".join(row.words("with")),))
    rule = rule_in(row, *words.codes(kind, row.text("of", needed=True), row.words("with")))
    if kind is RuleKind.DOSE and words.is_product(rule.of) and not rule.counted_in:
        raise Invalid(say("unit: a product’s dose is counted in its own unit, such as tablet"))
    return rule


def _truthful(new: SafetyRule, old: SafetyRule | None, shipped: SafetyRule | None) -> SafetyRule:
    """A changed rule keeps neither its old confirmation nor the citation that it shipped with."""

    def facts(rule: SafetyRule) -> SafetyRule:
        return replace(rule, source="", place="", confirmed_by="", advice="", effect="")

    if old and new.confirmed_by == old.confirmed_by and new.content != old.content:
        new = new.content
    is_cited_alike = shipped and (new.source, new.place) == (shipped.source, shipped.place)
    if shipped and is_cited_alike and not new.withdrawn and facts(new) != facts(shipped):
        new = replace(new, source="", place="")
    return new


_listed_name = lru_cache(maxsize=16_384)(lower_unaccented)
"""A table with a fault is read many times, each time against the same thousands of names."""


class _TermCoder:
    """Gives the words of a line their codes: a misspelt one would turn its rule off."""

    def __init__(
        self, book: RuleBook, catalogue: ConceptCatalogue, products: Iterable[Medicine]
    ) -> None:
        self._products = {
            _listed_name(e): row.code
            for row in products
            for e in (row.code, *medicine_names_of(row))
        }
        self._catalogue = catalogue
        self.illnesses: dict[str, tuple[str, ConceptRow]] = {}
        self._codes = {_listed_name(name): code for code, row in book.items() for name in row.names}
        self._codes |= {_listed_name(code): code for code in book}
        self._book = book

    def is_product(self, code: str) -> bool:
        return (
            lower_unaccented(code) in self._products and lower_unaccented(code) not in self._codes
        )

    def add(self, name: str, more: tuple[str, ...]) -> None:
        code = self._codes.setdefault(lower_unaccented(name), code_for(name))
        for each in more:
            self._codes.setdefault(lower_unaccented(each), code)

    def codes(
        self, kind: RuleKind, of: str, others: tuple[str, ...]
    ) -> tuple[str, tuple[str, ...]]:
        if kind is RuleKind.GRAVE:
            return self._row(of, "test"), others
        is_product = kind in _OF_PRODUCTS and lower_unaccented(of) not in self._codes
        code = (is_product and self._products.get(lower_unaccented(of))) or self._substance(of)
        if kind in _OF_SUBSTANCES:
            others = tuple(map(self._substance, others))
        elif kind is RuleKind.RESULT:
            others = tuple(self._row(each, "test") for each in others)
        elif kind is RuleKind.NAME:
            others += (of,) * (lower_unaccented(of) != lower_unaccented(code))
        elif kind is RuleKind.COMPLETE:
            others = tuple(each.lower() for each in others)
            for each in (each for each in others if each not in COVERABLE):
                hint = say("one of {0}", ", ".join(COVERABLE))
                raise Invalid(say("nothing is called {0}", repr(each)), hint=hint)
        elif shape := _SHAPES.get(kind):
            others = tuple(code for each in others for code in each.upper().split())
            for each in (each for each in others if not re.fullmatch(shape, each)):
                system = "ICD-10" if kind is RuleKind.ILLNESS else "ATC"
                raise Invalid(
                    say("{0} is not a code in {1}, or the start of one", repr(each), system)
                )
        return code, others

    def illness(self, line: RowCells) -> str:
        """The id of a notifiable illness. One that the catalogue lacks is named with its code."""
        text, catalogue = line.text("of", needed=True), self._catalogue
        coded = _CODED.fullmatch(text)
        name, code = (coded[1], coded[2].upper()) if coded else (text, "")
        own = catalogue.rows.get(name.lower())
        rows = [own] if own and own.kind in PROBLEM_KINDS else catalogue.called(name, ["illness"])
        rows = rows or [each for each in catalogue.of("illness") if code and each.code == code]
        if len(rows) == 1 and code in ("", rows[0].code):
            row = ConceptRow(id=rows[0].id, kind=rows[0].kind, notify=True)
        elif code and not rows:
            name_id = "-".join(re.findall("[a-z0-9]+", name.lower()))[:_ID_MAX].strip("-")
            is_free = name.isascii() and name_id and name_id not in catalogue.rows
            name_id = name_id if is_free else code.lower().replace(".", "-")
            row = ConceptRow(id=name_id, kind="illness", code=code, en=name, notify=True)
        else:
            hint = "write a new illness with its ICD-10 code, such as Scrub typhus (A75.3)"
            raise Invalid(
                say("the catalogue has no {0} called {1}", "illness", repr(text)), hint=hint
            )
        if not (rows and rows[0].notify):
            self.illnesses[row.id] = line.where, replace(row, source=line["source"][:_NAME_MAX])
        return row.id

    def _substance(self, name: str) -> str:
        saved = (e for e in self._book for each in LANGUAGES if substance_name(each, e) == name)
        if code := self._codes.get(lower_unaccented(name)) or next(saved, ""):
            return code
        near = [
            self._codes[e] for e in get_close_matches(lower_unaccented(name), self._codes, 1, 0.8)
        ]
        hint = say("a line of the kind “name” adds a substance or a class")
        hint = (
            say("write {0} if you mean that, or add a row for the new name", repr(near[0]))
            if near
            else hint
        )
        raise Invalid(say("no substance or class is called {0}", repr(name)), hint=hint)

    def _row(self, name: str, kind: str) -> str:
        own = self._catalogue.rows.get(name.lower())
        rows = [own] if own and own.kind == kind else self._catalogue.called(name, [kind])
        if len(rows) != 1 or not rows[0].units:
            hint = "add it to the catalogue first, on the page of all tables"
            raise Invalid(say("the catalogue has no {0} called {1}", kind, repr(name)), hint=hint)
        return rows[0].id
