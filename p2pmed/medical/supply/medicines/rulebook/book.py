"""The rules that apply at a place, indexed for the checks. Pure."""

from __future__ import annotations

from collections.abc import ItemsView, Iterable, Iterator, KeysView, Mapping, ValuesView
from fractions import Fraction
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from p2pmed.medical.catalogue import LabResult, shipped_catalogue
from p2pmed.medical.catalogue.results import GivenNumber, lab_result_of, unit_of
from p2pmed.medical.patient.chart import Age
from p2pmed.medical.supply.medicines.name_spelling import by_spelling
from p2pmed.medical.supply.medicines.rulebook.facts import bare_row, row_with
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, SafetyRule
from p2pmed.medical.supply.medicines.tables import Substance

ATC_SUBSTANCE: Final = 7
"""The length of an ATC code that names one substance; a shorter one names a class."""


class RuleBook(Mapping[str, Substance]):
    """Rules by id, and as a mapping the substances and classes whose names are known.

    The checks read only the rules. A ``Substance`` repeats those that it has fields for, since
    programs read them there.
    """

    def __init__(self, substances: Mapping[str, Substance], rules: Iterable[SafetyRule]) -> None:
        self.rules: Mapping[str, SafetyRule] = {
            each.id: each for each in rules if not each.withdrawn
        }
        self._about: dict[str, list[SafetyRule]] = {}
        for rule in self.rules.values():
            self._about.setdefault(rule.of, []).append(rule)
        self._class_codes = [
            (rule.of, code)
            for rule in self.of_kind(RuleKind.ATC)
            for code in rule.others
            if len(code) < ATC_SUBSTANCE
        ]
        self._classes: dict[str, list[str]] = {}
        """``classes_of`` for the codes that have rules."""
        rows = dict(substances)
        for rule in self.of_kind(RuleKind.NAME):
            row = rows.get(rule.of) or bare_row(rule.of, [rule.of], rule.source)
            rows[rule.of] = replace(row, names=tuple(dict.fromkeys((*row.names, *rule.others))))
        self._rows = {code: self._with_rules(row) for code, row in rows.items()}

    def __getitem__(self, code: str) -> Substance:
        return self._rows[code]

    def __iter__(self) -> Iterator[str]:
        return iter(self._rows)

    def __len__(self) -> int:
        return len(self._rows)

    def keys(self) -> KeysView[str]:
        """The codes of the substances; faster than the view that ``Mapping`` makes."""
        return self._rows.keys()

    def items(self) -> ItemsView[str, Substance]:
        """The substances with their codes; faster than the view that ``Mapping`` makes."""
        return self._rows.items()

    def values(self) -> ValuesView[Substance]:
        """The substances; faster than the view that ``Mapping`` makes."""
        return self._rows.values()

    @cached_property
    def by_spelling(self) -> Mapping[str, list[str]]:
        """The codes of the substances that each spelling of a name means."""
        return by_spelling(self.values())

    def of_kind(self, kind: RuleKind) -> list[SafetyRule]:
        """All rules of one kind."""
        return [each for each in self.rules.values() if each.kind is kind]

    def own(self, kind: RuleKind, code: str) -> list[SafetyRule]:
        """The rules of one kind that are about ``code`` itself."""
        return [each for each in self._about.get(code, ()) if each.kind is kind]

    def about(self, kind: RuleKind, codes: Iterable[str]) -> list[SafetyRule]:
        """The rules of one kind that are about any of ``codes``, or about a class of theirs."""
        wider = dict.fromkeys(e for code in codes for e in (code, *self.classes_of(code)))
        return [rule for code in wider for rule in self.own(kind, code)]

    def atc_of(self, code: str) -> list[str]:
        """A substance's ATC codes, or how those of a class begin."""
        return [atc for rule in self.own(RuleKind.ATC, code) for atc in rule.others]

    def classes_of(self, code: str) -> list[str]:
        """The narrowest first: amoxicillin is a penicillin, and so a beta-lactam."""
        if code not in self._about:
            return []
        if code not in self._classes:
            self._classes[code] = self._find_classes(code)
        return [*self._classes[code]]

    def _find_classes(self, code: str) -> list[str]:
        whole = [atc for atc in self.atc_of(code) if len(atc) == ATC_SUBSTANCE]
        by_atc = (name for name, start in self._class_codes for e in whole if e.startswith(start))
        found = list(dict.fromkeys((code, *by_atc)))
        for each in found:  # it grows meanwhile
            wider = (name for rule in self.own(RuleKind.CLASS, each) for name in rule.others)
            found += [name for name in dict.fromkeys(wider) if name not in found]
        return found[1:]

    def is_complete(self, check: str, codes: Iterable[str]) -> bool:
        """Whether, for each of ``codes``, a source says that its rules cover all of a check."""
        covered = [
            any(e.source and check in e.others for e in self.own(RuleKind.COMPLETE, code))
            for code in codes
        ]
        return bool(covered) and all(covered)

    def is_grave(self, result: LabResult, age: Age) -> bool:
        """Whether a result reaches a grave limit, at any age that the patient can have."""
        if result.row is None or result.value is None:
            return False
        value, shipped = result.value, shipped_catalogue().rows.get(result.row.id)
        if shipped and unit_of(shipped) != unit_of(result.row):  # a county's own first unit
            given = GivenNumber(value, unit_of(result.row))
            value = lab_result_of(shipped_catalogue(), shipped, given).value or value
        number, sign = Fraction(value) * 1_000, result.comparator[:1]
        return any(
            (rule.under and number <= rule.under and sign != ">")
            or (rule.over and number >= rule.over and sign != "<")
            for rule in self.own(RuleKind.GRAVE, result.row.id)
            if age.may_be(rule.months_from, rule.months_to or None)
        )

    def _with_rules(self, row: Substance) -> Substance:
        """It counts as confirmed once all rules about it and its classes are."""
        classes = self.classes_of(row.code)
        rules = [rule for code in (row.code, *classes) for rule in self._about.get(code, ())]
        names = dict.fromkeys(each.confirmed_by for each in rules)
        by = ", ".join(names) if all(names) else ""
        row = row_with(row, classes, self._about.get(row.code, ()))
        return replace(row, confirmed_by=by) if rules else row
