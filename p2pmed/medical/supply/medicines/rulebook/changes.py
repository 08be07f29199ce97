"""What a load does to the rules: each one that is lost, loosened, changed or new. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final, Literal

from msgspec.structs import replace

from p2pmed.medical.supply.medicines.rulebook.rule import LIMITS, RuleKind, SafetyRule
from p2pmed.medical.supply.medicines.rulebook.rule_sentences import rule_text, subject_of
from p2pmed.sentences import say, say_check
from p2pmed.values import Value

_ORDER: Final = ("lost", "loosened", "changed", "new", "confirmed")
_NO_END: Final = 2**60


class RuleChange(Value, kw_only=True):
    """What becomes of one rule."""

    id: str
    change: Literal["lost", "loosened", "changed", "new", "confirmed"]
    """What happens to the rule."""
    about: str
    """What it is about."""
    before: str
    """The old rule in words."""
    after: str
    """The new rule in words."""


def changes_between(
    before: Mapping[str, SafetyRule], after: Mapping[str, SafetyRule]
) -> list[RuleChange]:
    """The gravest first. A rule whose limits only moved to another id is not lost."""
    found = []
    for name in dict.fromkeys((*before, *after)):
        old, new = before.get(name), after.get(name)
        if old == new:
            continue
        rest = after.get(f"{name}.once")
        if old and rest and not new:
            new = rest
        elif old and rest and new and rest.id not in before and _is_split_from(rest, old):
            new = replace(new, most_once=rest.most_once, most_once_per_kg=rest.most_once_per_kg)
        elif new and not old and (whole := before.get(name.removesuffix(".once"))):
            is_split = after.get(whole.id) != whole and _is_split_from(new, whole)
            if is_split or whole.id not in after:
                continue
        found.append(
            RuleChange(
                id=name,
                change=_change(old, new),
                about=subject_of(old or after[name]),
                before=rule_text(old) if old else "",
                after=rule_text(_in_order_of(old, new)) if new else "",
            )
        )
    return sorted(found, key=lambda each: (_ORDER.index(each.change), each.id))


def _in_order_of(old: SafetyRule | None, new: SafetyRule) -> SafetyRule:
    """Turn an interaction round, if the old rule names the same medicines the other way."""
    if old and new.kind is RuleKind.INTERACTION and {old.of, *old.others} == {new.of, *new.others}:
        return replace(new, of=old.of, others=old.others)
    return new


def _is_split_from(rest: SafetyRule, whole: SafetyRule) -> bool:
    """Whether it is the single dose of a rule whose daily limits a released table has replaced."""
    return rest == replace(whole, id=rest.id, most_day=0, most_day_per_kg=0, least_day_per_kg=0)


def _change(
    old: SafetyRule | None, new: SafetyRule | None
) -> Literal["lost", "loosened", "changed", "new", "confirmed"]:
    if new is None or (old and old.kind is not new.kind):
        return "lost"
    if new.kind is RuleKind.COMPLETE and not (old and {*new.others} <= {*old.others}):
        return "loosened"  # an unknown becomes clear
    if old is None:
        return "new"
    if new.confirmed_by and old.content == new.content:
        return "confirmed"
    new = _in_order_of(old, new)
    if old.of != new.of:
        return "lost"
    return "loosened" if is_looser(old, new) else "changed"


def is_looser(old: SafetyRule, new: SafetyRule) -> bool:
    """Whether ``new`` lets anything pass that ``old`` holds."""
    ends = ("months_to", "grams_to", "weeks_to", "egfr_under", "day_up_to")
    return (
        new.level < old.level
        or not {*old.others} <= {*new.others}
        or (new.in_iu, new.counted_in) != (old.in_iu, old.counted_in)
        or any(getattr(new, e) > getattr(old, e) for e in ("day_over", "days_over"))
        or bool(new.route and new.route is not old.route)
        or bool(new.needle and new.needle != old.needle)
        or bool(new.ever_had and not (old.ever_had and {*old.ever_had} <= {*new.ever_had}))
        or not {*new.unless_has} <= {*old.unless_has}
        or bool(new.day_over and _end(new, "once_over") > _end(old, "once_over"))
        or new.day_over_per_kg != old.day_over_per_kg  # against a child's share, either may be more
        or new.days_after < old.days_after
        or new.may_last > old.may_last
        or bool(new.kind is RuleKind.DOSE and new.advice and not old.advice)
        or any(
            getattr(new, e) > getattr(old, e) for e in ("months_from", "grams_from", "weeks_from")
        )
        or any(
            getattr(new, e) < getattr(old, e) for e in ("under", "least_day_per_kg", "days_between")
        )
        or any(_end(new, e) < _end(old, e) for e in ends)
        or any(
            _end(new, e) > _end(old, e)
            for e in (*LIMITS, "over", "hours", "most_times", "most_days")
        )
    )


def _end(rule: SafetyRule, name: str) -> int:
    return getattr(rule, name) or _NO_END


def change_lines(changes: Iterable[Mapping[str, str]]) -> list[str]:
    """A line for each change; confirmations are only counted."""
    lines, confirmed = [], 0
    for each in changes:
        about, before, after = each["about"], each["before"], each["after"]
        confirmed += each["change"] == "confirmed"
        lines += {
            "lost": [say_check("CAREFUL: a rule of {0} is removed: {1}", about, before)],
            "loosened": [
                say_check(
                    "CAREFUL: a rule of {0} becomes less strict: {1} → {2}", about, before, after
                )
            ],
            "changed": [say("a rule of {0} is changed: {1} → {2}", about, before, after)],
            "new": [say("a rule of {0} is new: {1}", about, after)],
        }.get(each["change"], [])
    return lines + [say("rules that are confirmed: {0}", confirmed)] * bool(confirmed)
