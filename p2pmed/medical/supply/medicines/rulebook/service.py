"""What a county does with the clinical rules."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.answers import plain
from p2pmed.functions.importing.choices import Summary
from p2pmed.functions.importing.loads import running_load
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.roles import ADMIN_ROLES, PRESCRIBER_ROLES, StaffRole
from p2pmed.functions.sheet_files import file_of
from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.medical.countries import country_at
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.answers import ListedRule, RulesFound, RulesLoaded, RulesSaved
from p2pmed.medical.supply.medicines.name_spelling import lower_unaccented
from p2pmed.medical.supply.medicines.names import medicine_names_of
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.changes import (
    RuleChange,
    change_lines,
    changes_between,
)
from p2pmed.medical.supply.medicines.rulebook.facts import lay_over, row_with, rules_in
from p2pmed.medical.supply.medicines.rulebook.in_force import (
    Publication,
    book_of,
    publications,
    safety_rules_at,
)
from p2pmed.medical.supply.medicines.rulebook.rule import (
    RULES_MAX,
    DetailedRules,
    MedicineRules,
    RuleKind,
    SafetyRule,
)
from p2pmed.medical.supply.medicines.rulebook.rule_sentences import (
    rule_text,
    source_of,
    subject_of,
)
from p2pmed.medical.supply.medicines.rulebook.shadowed_rules import stricter_than
from p2pmed.medical.supply.medicines.rulebook.sheet import SHEET, in_order, table_of
from p2pmed.medical.supply.medicines.rulebook.translated_workbook import translated_table
from p2pmed.medical.supply.medicines.rulebook.workbook_reader import read_rules
from p2pmed.medical.supply.medicines.starter import StarterPart
from p2pmed.medical.supply.medicines.table_file import facts_in_transactions
from p2pmed.medical.supply.medicines.tables import MedicineFacts, Substance, substances
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.storage.new_file import write_new_file
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.context import MedicinesContext

RULE_OWNERS: Final = ADMIN_ROLES | PRESCRIBER_ROLES | {StaffRole.PHARMACIST}
CHARS_MAX: Final = 2_000_000
"""Of a workbook as text: about ten times the rules that ship."""
NAMES_MAX: Final = 40
"""Of one row of ``medicine.facts``."""


class RuleKeeper:
    """``node.medicines.rulebook``: lists, saves, loads and confirms the clinical rules."""

    def __init__(self, node: MedicinesContext) -> None:
        self._node = node

    @property
    def _place(self) -> str:
        return own_place(self._node.desk)

    @property
    def oversees(self) -> bool:
        """Whether this device publishes for all places: an authority, a county or a regulator."""
        me = member(self._node.state(), self._node.key)
        return me is not None and not OVERSEER_ROLES.isdisjoint(me.roles)

    @property
    def _owned(self) -> RuleBook:
        return safety_rules_at(self._node.state(), self._place)

    def find(self, text: str, kind: RuleKind | None, *, unconfirmed: bool) -> RulesFound:
        """The rules about a substance or its classes, or whose id holds ``text``."""
        book, wanted = self._owned, lower_unaccented(text)
        named = [
            c for c, row in book.items() if any(wanted in lower_unaccented(e) for e in row.names)
        ]
        codes = {each for code in named for each in (code, *book.classes_of(code))}
        rows = starter.medicines_by_code().values()
        codes |= {
            e.code
            for e in rows
            if any(wanted in lower_unaccented(name) for name in medicine_names_of(e))
        }
        found = (
            rule
            for rule in in_order(book.rules.values())
            if wanted in lower_unaccented(rule.id)
            or rule.of in codes
            or (rule.kind in (RuleKind.INTERACTION, RuleKind.ALLERGY) and codes & {*rule.others})
            if kind in (None, rule.kind) and not (unconfirmed and rule.confirmed_by)
        )
        return RulesFound(tuple(listed_rule(each, stricter_than(each, book)) for each in found))

    def rules_table(self, language: str = "") -> list[list[str]]:
        """The cells of the workbook that ``load_rules`` reads."""
        rules = self._owned.rules.values()
        return translated_table(rules, language) if language else table_of(rules)

    async def save(self, file: Path) -> RulesSaved:
        """Write the workbook to a new file."""
        table = self.rules_table()
        await asyncio.to_thread(
            lambda: write_new_file(file, file_of(table, file.suffix[1:].lower()))
        )
        return RulesSaved(file=str(file), rules=len(table) - 1)

    async def load(self, table: str) -> RulesLoaded:
        """Publish the lines of a workbook that differ from the rules in force."""
        self._must_oversee()
        book, catalogue = self._owned, await self._node.codes.current()
        country = country_at(self._node.state(), self._place).code
        shipped = starter.substances("", country).rules
        products = [*self._node.medicines.rows().values()]
        rules, illnesses, left_out = await self._node.desk.by_size(
            len(table), read_rules, table, book, shipped, catalogue, products
        )
        bodies = [*_bodies(rules), *self._node.codes.defining(illnesses)]
        if not bodies:
            raise Conflict("every rule in this table is already in use")
        changes = self._preview([rules])
        receipt = await write_table(self._node.desk, SHEET, bodies, len(rules))
        await self._node.codes.current()
        return RulesLoaded(receipt=receipt, changes=changes, left_out=left_out)

    async def confirm(self, by: str, rules: Sequence[str]) -> RulesLoaded:
        """Publish rules as they are, with a name. An id may have ``@`` and its seal behind it."""
        self._must_oversee()
        if not (by := " ".join(by.split())):
            raise Invalid.of("by", "who has checked these rules, and takes responsibility?")
        if not rules:
            raise Invalid.of("rules", "which one?", hint="see `p2pmed medicines rules`")
        book, found = self._owned, dict[str, SafetyRule]()
        for name, _, seal in (each.partition("@") for each in rules):
            if (rule := book.rules.get(name)) is None:
                raise NotFound(say("no rule has the id {0}", name))
            if seal and seal != rule.seal:
                raise Conflict(
                    say("the rule {0} has changed since you opened it: read it again", name)
                )
            found[name] = msgspec.structs.replace(rule, confirmed_by=by)
        changes, bodies = self._preview([[*found.values()]]), _bodies([*found.values()])
        self._node.desk.must_know(bodies)
        return RulesLoaded(receipt=(await self._node.desk.submit_all(bodies))[-1], changes=changes)

    def keeping_rules(self, facts: MedicineFacts) -> tuple[list[Wire], tuple[RuleChange, ...]]:
        """The transactions that publish ``facts`` and keep every rule that it does not name.

        The ledger holds one row of each substance, so the rules of the row before it are published
        again: by themselves, or within the new row where the mesh knows no single rules yet.
        """
        earlier, book = substances(self._node.state()), self._owned
        knows_rules = self._node.desk.knows("medicine.rules", 1)
        rows, kept = list[Substance](), list[SafetyRule]()
        for row in facts.substances:
            old = earlier.get(row.code, row)
            names = tuple(dict.fromkeys((*row.names, *old.names)))[:NAMES_MAX]
            rules = {e.id: e for e in rules_in(old) if book.rules.get(e.id) == e}
            lay_over(rules, [row])
            unnamed = [e for e in rules.values() if e in rules_in(old) and e not in rules_in(row)]
            new = msgspec.structs.replace(row, names=names)
            if unnamed and not knows_rules:
                groups = list(dict.fromkeys((*row.groups, *old.groups)))
                new = row_with(new, groups, [*rules.values()])
            rows.append(new)
            kept += unnamed * knows_rules
        changes = self._preview([kept, rows], replacing={each.code for each in rows})
        return [*_bodies(kept), *facts_in_transactions(MedicineFacts(tuple(rows)))], changes

    def _preview(
        self, new: Sequence[Publication], replacing: Iterable[str] = ()
    ) -> tuple[RuleChange, ...]:
        """What ``new`` would change; the preview of a load shows it too."""
        state, gone = self._node.state(), {*replacing}
        stays = (
            [e for e in each if isinstance(e, SafetyRule) or e.code not in gone]
            for each in publications(state)
        )
        by = starter.confirmed_by(state, self._place, StarterPart.MEDICINES) or ""
        after = book_of([*stays, *new], by, country_at(state, self._place).code)
        changes = tuple(changes_between(self._owned.rules, after.rules))
        if (run := running_load()) is not None:
            summary = run.summary or Summary(lines=len(changes))
            run.summary = replace(summary, told=(*change_lines(plain(changes)), *summary.told))
        return changes

    def _must_oversee(self) -> None:
        self._node.desk.days.must_be_sure()
        if not self.oversees:
            raise Invalid(
                "only a health authority, a county or a regulator can publish a table of medicines",
                hint="for practice, do it at the county's site: `p2pmed practice county`",
            )


def listed_rule(rule: SafetyRule, stricter: SafetyRule | None = None) -> ListedRule:
    """A rule as people read it."""
    return ListedRule(
        id=rule.id,
        kind=rule.kind,
        about=subject_of(rule),
        says=rule_text(rule),
        source=source_of(rule),
        has_source=bool(rule.source),
        confirmed_by=rule.confirmed_by,
        seal=rule.seal,
        outranked_by=stricter.id if stricter else "",
    )


def _bodies(rules: Sequence[SafetyRule]) -> list[Wire]:
    """Pack rules into transactions, in version 1 where possible, which older villages read."""
    once = {each.id: each for each in rules}.values()
    simple, detailed = [e.plain for e in once if e.plain], [e for e in once if not e.plain]
    return [*map(MedicineRules, _batches(simple)), *map(DetailedRules, _batches(detailed))]


def _batches[T](rules: Sequence[T]) -> list[tuple[T, ...]]:
    return [tuple(rules[at : at + RULES_MAX]) for at in range(0, len(rules), RULES_MAX)]
