"""A rule as a line of a workbook, in kilograms and milligrams. Pure."""

from __future__ import annotations

import csv
import re
from collections.abc import Iterable, Mapping
from decimal import Decimal
from typing import Any, Final

import msgspec

from p2pmed.errors import Invalid
from p2pmed.functions.importing.cells import RowCells
from p2pmed.functions.sheet_tables import Sheet
from p2pmed.functions.typed_numbers import typed_number
from p2pmed.medical.supply.medicines.forms import MICROGRAMS, DoseUnit
from p2pmed.medical.supply.medicines.rulebook.rule import (
    LIMITS,
    RuleKind,
    RuleRoute,
    SafetyRule,
    new_rule,
)
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.sentences import say

_DOSES: Final = (*LIMITS, "least_day_per_kg")
_AGES: Final = ("months_from", "months_to")
_COURSE: Final = ("most_times", "most_days", "days_between")
_USUAL: Final = ("usual_once", "usual_times", "usual_days")
_CONDITIONS: Final = ("day_over", "days_over")
_FURTHER: Final = ("once_over", "ever_had", "days_after", "unless_has", "day_over_per_kg")
"""An interaction's other conditions."""
_ILLNESSES: Final = ("ever_had", "unless_has")
_COUNTED: Final = [e.value for e in DoseUnit if e not in (*MICROGRAMS, DoseUnit.IU)]
_NEEDLES: Final = ("im", "iv", "sc")
_WHOLE: Final = (
    *(*_AGES, "weeks_from", "weeks_to", "egfr_under", "hours"),
    *(*_COURSE, "usual_times", "usual_days", "days_over", "days_after"),
)
_THOUSANDTHS: Final = {"kg_from": "grams_from", "kg_to": "grams_to"} | {
    name: name
    for name in (
        *(*_DOSES, "under", "over", "usual_once"),
        *("day_over", "day_up_to", "once_over", "day_over_per_kg"),
    )
}
"""By column, the field that holds its thousandths."""
_ICD_START: Final = re.compile(r"[A-Z][0-9]{1,2}(\.?[0-9]{1,3})?")
_TEXTS: Final = ("effect", "advice", "source", "place", "confirmed_by")
_LEVELS: Final = {each.name.lower(): each for each in FindingLevel}
COLUMNS: Final = (
    *("id", "kind", "of", "with", "level", "route", *_AGES, "kg_from", "kg_to"),
    *("weeks_from", "weeks_to", "egfr_under", "unit", *_DOSES, "under", "over", "hours"),
    *(*_TEXTS, "withdrawn"),
    *(*_COURSE, *_USUAL, *_CONDITIONS, "day_up_to", "may_last", *_FURTHER),
)
_WARNING: Final = ("level", "route", "advice")
CELLS: Final[Mapping[RuleKind, tuple[tuple[str, ...], tuple[str, ...]]]] = {
    RuleKind.NAME: (("with",), ()),
    RuleKind.ATC: (("with",), ()),
    RuleKind.CLASS: (("with",), ()),
    RuleKind.ALLERGY: (("with",), ("level",)),
    RuleKind.INTERACTION: (
        ("with",),
        ("level", "route", "effect", "advice", "unit", *_CONDITIONS, *_FURTHER),
    ),
    RuleKind.DOSE: (
        (*_DOSES, "most_times", "most_days", "usual_once"),
        (
            "route",
            *_AGES,
            "kg_from",
            "kg_to",
            "egfr_under",
            "unit",
            "days_between",
            "day_over",
            "day_up_to",
            "may_last",
            "unless_has",
            "advice",
            *_USUAL,
        ),
    ),
    RuleKind.WEEKLY: ((), ()),
    RuleKind.AGE: (_AGES, _WARNING),
    RuleKind.KIDNEYS: (("egfr_under",), _WARNING),
    RuleKind.PREGNANCY: ((), (*_WARNING, "weeks_from", "weeks_to", "unit", "day_over")),
    RuleKind.ILLNESS: (("with",), _WARNING),
    RuleKind.RESULT: (("under", "over"), ("with", *_WARNING, *_AGES)),
    RuleKind.QUESTION: (("advice",), ()),
    RuleKind.COMPLETE: (("with",), ()),
    RuleKind.GRAVE: (("under", "over"), _AGES),
    RuleKind.NOTIFY: (("hours",), ("with",)),
}
"""By kind, the cells of which it needs one, and the others that it reads."""
_ONLY_BESIDE: Final = {
    **dict.fromkeys(("day_over", "day_up_to", "days_between"), "most_days"),
    **dict.fromkeys(("may_last", "unless_has"), "most_days"),
    **dict.fromkeys(("usual_times", "usual_days"), "usual_once"),
    "usual_once": "usual_times",
}
"""For each cell of a dose rule, the other cell that it requires."""
_OF_EVERY_KIND: Final = ("id", "kind", "of", "source", "place", "confirmed_by", "withdrawn")
SHEET: Final = Sheet(
    vocabulary="rules",
    columns=COLUMNS,
    needed=("kind", "of"),
    example="kind,of,with,level,months_to,most_once_per_kg,most_day_per_kg,effect,source,place\n"
    "interaction,warfarin,paracetamol,note,,,,bleeding,Example: replace it,page 1\n"
    "dose,amoxicillin,,,144,50,100,,Example: replace it,page 2\n",
    loaded_by="medicines.load-rules",
    lines_max=10_000,
    is_partial=True,
    amounts=tuple(_THOUSANDTHS),
)


def rule_in(row: RowCells, of: str = "", others: tuple[str, ...] | None = None) -> SafetyRule:
    """The rule of a line; ``of`` and ``others`` are the codes that its words mean.

    Raises ``Invalid`` that names the cell. One that its kind does not read is refused, since
    its writer would count on it.
    """
    kind = RuleKind(row.choice("kind", [each.value for each in RuleKind]))
    needed, more = CELLS[kind]
    for name in (e for e in COLUMNS if row[e] and e not in (*_OF_EVERY_KIND, *needed, *more)):
        raise Invalid(say("a rule of the kind {0} has no {1}", kind.value, name))
    if needed and not any(row[name] for name in needed):
        raise Invalid(say("{0} is needed", " / ".join(needed)), code="required")
    if "with" in more:
        row.text("with", needed=True)
    fields: dict[str, Any] = {name: " ".join(row[name].split()) for name in _TEXTS}
    fields |= {name: _number(row, name, 1) for name in _WHOLE}
    fields |= {field: _number(row, name, 1_000) for name, field in _THOUSANDTHS.items()}
    fields["may_last"] = bool(row["may_last"]) and row.flag("may_last")
    fields |= {name: _illness_codes(row, name) for name in _ILLNESSES}
    if (fields["once_over"] or fields["day_over_per_kg"]) and not fields["day_over"]:
        raise Invalid(say("{0} is needed", "day_over"), code="required")
    if 0 < fields["day_up_to"] <= fields["day_over"]:
        raise Invalid(say("{0}: the range ends before it begins", "day_over"))
    if kind is RuleKind.DOSE and fields["advice"] and not any(fields[e] for e in LIMITS):
        raise Invalid(say("{0} is needed", " / ".join(LIMITS)), code="required")
    for start in ("months_from", "grams_from", "weeks_from"):
        if 0 < fields[start.replace("from", "to")] <= fields[start]:
            raise Invalid(say("{0}: the range ends before it begins", start.replace("grams", "kg")))
    for name, base in _ONLY_BESIDE.items():
        if kind is RuleKind.DOSE and fields[name] and not fields[base]:
            raise Invalid(say("{0} is needed", base), code="required")
    unit = row.choice("unit", ("mg", "iu", *_COUNTED), "mg")
    route = row["route"] and row.choice("route", [*(e.value for e in RuleRoute if e), *_NEEDLES])
    rule = new_rule(
        kind=kind,
        of=of or row.text("of", needed=True),
        others=row.words("with") if others is None else others,
        level=_LEVELS[row.choice("level", _LEVELS, "ask")],
        route=RuleRoute.INJECTED if route in _NEEDLES else RuleRoute(route),
        needle=route if route in _NEEDLES else "",
        in_iu=unit == "iu",
        counted_in=unit if unit in _COUNTED else "",
        withdrawn=bool(row["withdrawn"]) and row.flag("withdrawn"),
        **fields,
    )
    try:
        said = msgspec.to_builtins(msgspec.structs.replace(rule, id=row["id"].lower() or rule.id))
        return msgspec.convert(said, SafetyRule)
    except msgspec.ValidationError as error:
        at = re.search(r"\$\[(\d+)\]", str(error))
        name = SafetyRule.__struct_fields__[int(at[1])] if at else kind.value
        name = {"others": "with"}.get(name, name.replace("grams", "kg"))
        raise Invalid(
            say("{0}: the value is too long, too large or not allowed here", name)
        ) from None


def _illness_codes(row: RowCells, name: str) -> tuple[str, ...]:
    """Words in their place would match no illness, and so would switch the rule off."""
    codes = tuple(each.upper() for each in row.words(name)) if row[name] else ()
    for code in (each for each in codes if not _ICD_START.fullmatch(each)):
        raise Invalid(say("{0}: {1} is not an ICD-10 code", name, repr(code[:40])))
    return codes


def _number(row: RowCells, name: str, scale: int) -> int:
    if not row[name]:
        return 0
    number = typed_number(row[name], name, row.mark)
    if number is None or number < 0 or (number * scale).denominator != 1:
        raise Invalid(say("{0}: {1} is not a valid number here", name, repr(row[name])))
    if not number and not name.endswith("_from"):
        raise Invalid(
            say("{0}: 0 is not a valid limit. Leave the cell empty, or write a limit", name)
        )
    return int(number * scale)


def decimal_of(thousandths: int) -> str:
    """Exactly, and without trailing zeros."""
    return f"{Decimal(thousandths).scaleb(-3).normalize():f}"


def unit_of_doses(rule: SafetyRule) -> str:
    """Return the unit of a dosing rule's amounts: mg, IU, or a countable unit such as tablets."""
    return rule.counted_in or ("IU" if rule.in_iu else "mg")


def line_of(rule: SafetyRule) -> list[str]:
    """A rule's cells, in the order of ``COLUMNS``."""
    cells = {name: getattr(rule, name) or "" for name in ("id", "of", *_WHOLE, *_TEXTS)}
    cells |= {e: decimal_of(n) for e, field in _THOUSANDTHS.items() if (n := getattr(rule, field))}
    cells |= {"kind": rule.kind.value, "with": "; ".join(rule.others)}
    cells |= {"route": rule.needle or rule.route.value, "may_last": "yes" * rule.may_last}
    cells |= {name: "; ".join(getattr(rule, name)) for name in _ILLNESSES}
    if "level" in CELLS[rule.kind][1]:
        cells["level"] = rule.level.name.lower()
    if rule.kind is RuleKind.DOSE or rule.day_over:
        cells["unit"] = unit_of_doses(rule)
    cells["withdrawn"] = "yes" * rule.withdrawn
    return [str(cells.get(name, "")) for name in COLUMNS]


def fill_from(row: RowCells, rule: SafetyRule, columns: Iterable[str]) -> None:
    """Give a line the cells that ``rule`` has in ``columns``."""
    saved = dict(zip(COLUMNS, line_of(rule), strict=True))
    for name in columns:
        row[name] = (
            saved[name].replace(".", row.mark or ".") if name in _THOUSANDTHS else saved[name]
        )


def table_of(rules: Iterable[SafetyRule]) -> list[list[str]]:
    """The head, and a line for each rule; those of one substance stand together."""
    return [list(COLUMNS), *map(line_of, in_order(rules))]


def in_order(rules: Iterable[SafetyRule]) -> list[SafetyRule]:
    """By what they are about, and then by kind."""
    kinds = list(RuleKind)
    return sorted(rules, key=lambda e: (e.of, kinds.index(e.kind), e.months_from, e.id))


def shipped_rules(text: str) -> list[SafetyRule]:
    """The rules of a ``rules.csv`` that ships, which has codes and decimal points."""
    rows = [RowCells("", row) for row in csv.DictReader(text.splitlines())]
    for row in rows:
        row.mark = "."
    return [rule_in(row) for row in rows]
