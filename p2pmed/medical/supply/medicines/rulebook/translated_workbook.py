"""The workbook of rules in another language. A cell that comes back unedited changes nothing."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache
from typing import Final

from p2pmed.functions.importing import vocabulary
from p2pmed.functions.importing.cells import RowCells
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.supply.medicines.formulary import name_in
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, SafetyRule
from p2pmed.medical.supply.medicines.rulebook.sheet import COLUMNS, SHEET, in_order, line_of
from p2pmed.medical.supply.medicines.starter import LANGUAGES, medicines_by_code, translations

_translations: Final = cache(translations)


def translated_table(rules: Iterable[SafetyRule], language: str) -> list[list[str]]:
    """As ``table_of``; in English for a language whose headings the importer does not read."""
    lines: list[tuple[str, ...]] = [COLUMNS]
    for rule in in_order(rules):
        said = _translated(rule, language) if language in vocabulary.LANGUAGES else {}
        lines.append((*map(said.get, COLUMNS, line_of(rule), strict=False),))
    return SHEET.words(language).table(lines)


def untranslate(row: RowCells, rule: SafetyRule) -> None:
    """Put ``rule``'s own words into the cells of its line that hold their translation."""
    if "".join(row.values()).isascii():
        return
    saved = dict(zip(COLUMNS, line_of(rule), strict=True))
    for language in vocabulary.LANGUAGES:
        for column, said in _translated(rule, language).items():
            if row[column] == said:
                row[column] = saved[column]


def substance_name(language: str, code: str) -> str:
    """What a substance, a class or a vaccine is called; its code if it has no name there."""
    names = dict(zip(LANGUAGES, _translations().get(code, ()), strict=False))
    return names.get(language) or SHEET.words(language).shipped.get(code, code)


def _translated(rule: SafetyRule, language: str) -> dict[str, str]:
    """The cells that name medicines, tests and illnesses, and those with sentences."""

    def substance(code: str) -> str:
        name, product = substance_name(language, code), medicines_by_code().get(code)
        return name_in(product, language) if product and name == code else name

    def listed(code: str) -> str:
        return row.name(language) if (row := shipped_catalogue().rows.get(code)) else code

    words = SHEET.words(language).shipped
    cells = {
        "of": (listed if rule.kind in (RuleKind.GRAVE, RuleKind.NOTIFY) else substance)(rule.of),
        "effect": words.get(rule.effect, rule.effect),
        "advice": words.get(rule.advice, rule.advice),
    }
    if rule.kind in (RuleKind.CLASS, RuleKind.ALLERGY, RuleKind.INTERACTION, RuleKind.RESULT):
        name = listed if rule.kind is RuleKind.RESULT else substance
        cells["with"] = "; ".join(map(name, rule.others))
    return cells
