"""Which rules apply at a place: those that ship, and over them what overseers have published."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from typing import Final, TypeAlias

from msgspec.structs import replace

from p2pmed.kinds.published_tables import WITHDRAWN
from p2pmed.ledger.state import Readable
from p2pmed.medical.countries import GENERAL_COUNTRY, country_at
from p2pmed.medical.countries.folders import Country, Notifiable, NotifiableClass
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.name_spelling import lower_unaccented
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.facts import lay_over
from p2pmed.medical.supply.medicines.rulebook.rule import (
    DETAILED_RULES,
    RULES,
    RuleKind,
    SafetyRule,
)
from p2pmed.medical.supply.medicines.tables import SUBSTANCES, Substance
from p2pmed.values import replace as replace_value

Publication: TypeAlias = Sequence[SafetyRule | Substance]
"""What one transaction has published, as far as it still counts."""
BOOKS_MAX: Final = 16
_books: Final[dict[object, RuleBook]] = {}
"""By all that a book is made of. Every check asks for one, and building it takes long."""


def safety_rules_at(state: Readable, place: str) -> RuleBook:
    """The rules of a place. Those that ship hold whether or not it has adopted the starter set."""
    by = starter.confirmed_by(state, place, starter.StarterPart.MEDICINES) or ""
    country = country_at(state, place).code
    tables = SUBSTANCES, RULES, DETAILED_RULES
    starts = [e for table in tables for e in (table.key(), WITHDRAWN.key(table.key()))]
    key = (by, country, *(row for start in starts for row in state.scan(start)))
    if (found := _books.get(key)) is None:
        if len(_books) >= BOOKS_MAX:
            _books.clear()
        found = _books[key] = book_of(publications(state), by, country)
    return found


def publications(state: Readable) -> list[Publication]:
    """The oldest first."""
    rows: list[tuple[int, bytes, SafetyRule | Substance]]
    rows = [(row.hlc, row.id, row.substance) for _, row in SUBSTANCES.scan(state)]
    rows += [(row.hlc, row.id, SafetyRule.of_plain(row.rule)) for _, row in RULES.scan(state)]
    rows += [(row.hlc, row.id, row.rule) for _, row in DETAILED_RULES.scan(state)]
    rows.sort(key=lambda each: each[:2])
    return [[each[2] for each in some] for _, some in groupby(rows, lambda each: each[1])]


def book_of(
    published: Iterable[Publication], by: str = "", country: str = GENERAL_COUNTRY
) -> RuleBook:
    """The shipped rules, which ``by`` has confirmed, and over them what was published."""
    shipped = starter.substances(by, country)
    rows, rules = dict(shipped), dict(shipped.rules)
    for publication in published:
        facts = [each for each in publication if isinstance(each, Substance)]
        codes = _shipped_codes(facts, rows)
        for row in facts:
            code = codes.get(row.code, row.code)
            known = rows[code].names if code in rows else ()
            names = (*row.names, *[row.code] * (code != row.code), *known)
            rows[code] = replace(row, code=code, names=tuple(dict.fromkeys(names)))
        lay_over(rules, (_recoded(row, codes) for row in facts))
        rules |= {each.id: each for each in publication if isinstance(each, SafetyRule)}
    return RuleBook(rows, rules.values())


def _shipped_codes(facts: Sequence[Substance], rows: Mapping[str, Substance]) -> dict[str, str]:
    """For a row under a code of its own, the one known code among its names: it is that row."""
    found, own = {}, {each.code for each in facts}
    codes = {lower_unaccented(code): code for code in rows if code not in own}
    for row in (each for each in facts if each.code not in rows):
        same = {codes.get(lower_unaccented(name)) for name in (row.code, *row.names)} - {
            None,
            *row.groups,
        }
        if len(same) == 1:
            found[row.code] = str(same.pop())
    return found


def _recoded(row: Substance, codes: Mapping[str, str]) -> Substance:
    return replace(
        row,
        code=codes.get(row.code, row.code),
        groups=tuple(codes.get(each, each) for each in row.groups),
        related=tuple(replace(e, to=codes.get(e.to, e.to)) for e in row.related),
        together=tuple(replace(e, other=codes.get(e.other, e.other)) for e in row.together),
    )


def law_at(state: Readable, place: str) -> Country:
    """A place's country, with the classes of notifiable illnesses that overseers have published."""
    country = country_at(state, place)
    rules = safety_rules_at(state, place).of_kind(RuleKind.NOTIFY)
    if not rules:
        return country
    law = country.notifiable or Notifiable(source=rules[0].source, classes=())
    names = {name.casefold(): e.names for e in law.classes for name in e.names.values()}
    own = (
        NotifiableClass(
            names=names.get(rule.others[0].casefold(), {"en": rule.others[0]}),
            hours=rule.hours,
            illnesses=(rule.of,),
        )
        for rule in rules
        if rule.others
    )
    return replace_value(country, notifiable=replace_value(law, classes=(*own, *law.classes)))
