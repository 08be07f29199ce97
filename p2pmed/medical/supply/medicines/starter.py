"""The starter set: medicines, clinical rules and illnesses that ship with the program.

Rule: its clinical rules count everywhere, and the rest at a place that has adopted it; both only
where nobody has published something else.
A confirmation holds for the content that was confirmed: after an update that changes a part, the
part is unconfirmed again. A country's ``medicines.toml`` adds to the general set's substances, and
has a list of its own. Its ``rules.csv`` adds to the general set's rules.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterable, Iterator, Mapping
from enum import StrEnum
from fractions import Fraction
from functools import cache
from importlib.resources import files
from typing import Any, Final

import msgspec

from p2pmed.ledger.state import Readable
from p2pmed.medical.catalogue.lookup import SOURCE, shipped_catalogue
from p2pmed.medical.countries import GENERAL_COUNTRY, countries, country_at, file_of
from p2pmed.medical.countries.adoption import adopted
from p2pmed.medical.countries.folders import text_of
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.forms import Dose, DoseUnit
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.facts import bare_row
from p2pmed.medical.supply.medicines.rulebook.rule import SafetyRule
from p2pmed.medical.supply.medicines.rulebook.sheet import shipped_rules
from p2pmed.medical.supply.medicines.rules import Medicine, Translation
from p2pmed.medical.supply.medicines.tables import Substance
from p2pmed.values import Value
from p2pmed.wire.hashing import labelled_digest

LANGUAGES: Final = ("zh", "ar", "fr", "es")
_PROPER_NAMES: Final = {
    "ors": "ORS",
    "folic-acid": "Folic acid",
    "vitamin-a": "Vitamin A",
    "magnesium-sulfate": "Magnesium sulfate",
}
_ELEMENTS: Final = {"zinc": "补锌", "iron": "补铁"}
"""The table's Chinese names are those of one salt, but the strengths are the element's."""


class StarterPart(StrEnum):
    """A part of the default clinical tables, which a clinician confirms separately."""

    MEDICINES = "medicines"
    ILLNESSES = "illnesses"
    VACCINES = "vaccines"
    COLD = "cold"


class Illness(Value, kw_only=True):
    """A common illness, to pick from."""

    code: str
    """ICD-10."""
    name: str
    names: Mapping[str, str]
    """By language."""


@cache
def _table(country: str) -> Mapping[str, Any]:
    return tomllib.loads(file_of(country, "medicines.toml"))


def _lines(name: str, *folders: str) -> Iterator[list[str]]:
    for country in dict.fromkeys(folders):
        for line in _table(country).get(name, "").strip().splitlines():
            yield [cell.strip() for cell in line.split("|")]


def _several(cell: str) -> list[str]:
    return [each.strip() for each in cell.split(",") if each.strip()]


def _contents(part: StarterPart, country: str) -> Any:
    if part is StarterPart.MEDICINES:
        return {**_table(country), "rules": text_of(country, "rules.csv")}
    if part is StarterPart.ILLNESSES:
        return shipped_catalogue(country).rows
    cold = files("p2pmed.medical.supply.coldchain").joinpath("who.json")
    is_cold = part is StarterPart.COLD
    return msgspec.json.decode(cold.read_bytes() if is_cold else file_of(country, "schedule.json"))


@cache
def source_of(part: StarterPart, country: str = GENERAL_COUNTRY) -> str:
    """Where a part is from."""
    return SOURCE if part is StarterPart.ILLNESSES else str(_contents(part, country)["source"])


@cache
def content_of(part: StarterPart, country: str = GENERAL_COUNTRY) -> bytes:
    """The digest of a part as it ships, with what it takes from the general set."""
    folders = (GENERAL_COUNTRY, country) if part is StarterPart.MEDICINES else (country,)
    said = (msgspec.json.encode(_contents(part, each)) for each in dict.fromkeys(folders))
    return labelled_digest("starter", b"".join(said))


def confirmed_by(state: Readable, place: str, part: StarterPart) -> str | None:
    """Who has confirmed a part at a place: empty if nobody has, ``None`` if it is not adopted."""
    said = adopted(state, place, part)
    if said is None:
        return None
    is_same = said.content == content_of(part, country_at(state, place).code)
    return said.confirmed_by if is_same else ""


@cache
def substances(by: str = "", country: str = GENERAL_COUNTRY) -> RuleBook:
    """Substances, classes and antigens by code, with their rules; ``by`` has confirmed them."""
    rows: dict[str, Substance] = {}
    folders = dict.fromkeys((GENERAL_COUNTRY, country))
    for folder in folders:
        said = [(e[0], [e[0], *e[1:-1]], e[-1]) for e in _lines("substances", folder)]
        said += [(code, [], more) for code, more in _lines("antigens", folder)]
        for code, names, more in said:
            row = rows.get(code) or bare_row(code, (), _table(folder)["source"])
            every = tuple(dict.fromkeys(filter(None, (*row.names, *names, *_several(more)))))
            rows[code] = msgspec.structs.replace(row, names=every, confirmed_by=by)
    for code in rows.keys() & brands().keys():
        rows[code] = msgspec.structs.replace(rows[code], names=(*rows[code].names, *brands()[code]))
    rules = (rule for folder in folders for rule in _rules(folder))
    return RuleBook(rows, (msgspec.structs.replace(each, confirmed_by=by) for each in rules))


@cache
def brands() -> Mapping[str, list[str]]:
    """The brands of controlled substances, by substance."""
    return {code: _several(cell) for code, cell in _lines("brands", GENERAL_COUNTRY)}


@cache
def _rules(folder: str) -> list[SafetyRule]:
    return shipped_rules(text_of(folder, "rules.csv"))


def groups_of(code: str) -> set[str]:
    """The groups to which any country's table gives a substance."""
    tables = (substances("", each) for each in countries())
    return {group for table in tables if code in table for group in table[code].groups}


def groups_by_stem(name: str) -> list[str]:
    """The groups whose members are named like this: piperacillin is a penicillin."""
    stems = _table(GENERAL_COUNTRY)["stems"].items()
    return [group for group, stem in stems if re.search(stem, name, re.IGNORECASE)]


@cache
def antigens() -> frozenset[str]:
    """The codes of what vaccines contain."""
    return frozenset(code for code, _ in _lines("antigens", *countries()))


def translations() -> dict[str, list[str]]:
    """By substance, its names in ``LANGUAGES``; one that nobody has written is empty."""
    rows = reversed([*_lines("substances", *countries())])
    return {code: names for code, *names, _ in rows}


@cache
def medicines(by: str = "", country: str = GENERAL_COUNTRY) -> tuple[Medicine, ...]:
    """The rows of the list; ``by`` has confirmed them."""
    names, table = translations(), _table(country)
    forms = {form: rest for form, *rest in _lines("forms", GENERAL_COUNTRY, country)}
    found = []
    for cell, strength, form, *called in _lines("medicines", country):
        codes, (unit, *words) = _several(cell), forms[form]
        on_the_box, english = (*called, "", "")[:2]
        name = english or f"{_in_english(codes)} {strength} {form}"
        unnamed = [""] * len(LANGUAGES)
        parts = zip(*(unnamed if english else names[code] for code in codes), strict=True)
        texts = (" + ".join(each) if all(each) else "" for each in parts)
        foreign = {
            language: f"{text[:1].upper()}{text[1:]} {strength} {word}"
            for language, text, word in zip(LANGUAGES, texts, words, strict=True)
            if text
        } | ({table["language"]: on_the_box} if on_the_box else {})
        found.append(
            Medicine(
                code=code_for(name),
                name=name,
                unit=Unit(unit),
                ingredients=tuple(codes),
                strength=strength,
                form=form,
                names=tuple(Translation(*pair) for pair in foreign.items()),
                source=table["source"],
                confirmed_by=by,
            )
        )
    return tuple(found)


@cache
def printed_names(language: str, country: str) -> dict[str, str]:
    """By their English names, what pages and papers call all shipped products in a language.

    The name on a country's box may add a salt or a coating, so it holds only in that country.
    """
    found, names = dict[str, str](), translations()
    forms = {form: chinese for form, _, chinese, *_ in _lines("forms", *countries())}
    for folder in (*countries(), country):
        lines = zip(medicines("", folder), _lines("medicines", folder), strict=True)
        for row, (_, _, _, *called) in lines:
            said = {each.language: each.name for each in row.names}.get(language, row.name)
            if language == "zh" and not (called and folder == country):
                said = _literal_chinese(row, names, forms[row.form]) or said
            found[row.name] = said
    return found


def _literal_chinese(row: Medicine, names: Mapping[str, list[str]], form: str) -> str:
    """Substances, form and strength; empty for a product with a name of its own."""
    begins = f"{_in_english(row.ingredients)} "
    if not (row.strength and row.name.startswith(begins + row.strength)):
        return ""
    parts = " + ".join(_ELEMENTS.get(each, names[each][0]) for each in row.ingredients)
    return f"{parts}{form} {row.name.removeprefix(begins).removesuffix(row.form).strip()}"


def _in_english(codes: Iterable[str]) -> str:
    return " + ".join(_PROPER_NAMES.get(code, code.capitalize()) for code in codes)


@cache
def medicines_by_code() -> Mapping[str, Medicine]:
    """The rows of every country's list."""
    return {row.code: row for country in countries() for row in medicines("", country)}


@cache
def _held() -> Mapping[str, Dose]:
    lines = ((name, *held.split()) for name, held in _lines("holds", *countries()))
    return {name: Dose(Fraction(number), DoseUnit(unit)) for name, number, unit in lines}


def holds(name: str) -> Dose | None:
    """What one ampoule, bag or inhaler of a shipped product holds, by its English name."""
    return _held().get(name)


def pack_of(code: str, country: str) -> tuple[str, int] | None:
    """The usual pack of a shipped product in a country, and how many units are in it."""
    usual = {
        unit: (pack, int(size)) for unit, pack, size in _lines("packs", GENERAL_COUNTRY, country)
    }
    row = medicines_by_code().get(code)
    return usual.get(row.unit) if row else None


def code_for(name: str) -> str:
    """A code that is made of a name: ``zinc-20-mg-tablet``."""
    text = "-".join(re.findall(r"[a-z0-9]+(?:\.[0-9]+)?", name.lower()))
    if text and name.isascii() and len(text) <= 64:
        return text
    return "-".join(filter(None, (text[:40], labelled_digest("stock", name.encode()).hex()[:8])))


@cache
def illnesses() -> tuple[Illness, ...]:
    """Common illnesses of a village clinic."""
    return tuple(
        Illness(code=row.code, name=row.en, names={each: row.name(each) for each in LANGUAGES})
        for row in shipped_catalogue().of("illness")
        if row.code
    )
