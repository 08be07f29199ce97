"""What speaks against a medicine or a vaccine, by the tables and the patient's chart.

Rule: few findings, each with something to do, the gravest first. What could not be looked for is
said, with the question to ask the patient: silence would read as "none". Words are compared as
whole words, in any letter case. Pure.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from functools import lru_cache
from typing import Final

from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.alike import (
    herb_key,
    plainly,
    share_a_word,
    share_only_a_syllable,
)
from p2pmed.medical.supply.medicines.known import CHILD_MONTHS, Allergy, Known, Taken
from p2pmed.medical.supply.medicines.quantities import spelled
from p2pmed.medical.supply.medicines.tables import Dose, Level, Substance
from p2pmed.medical.supply.medicines.wishes import read_dose
from p2pmed.sentences import error_text, joined, say
from p2pmed.values import Discreet, replace

NEAR_WEEKS: Final = 4
"""A course may last into the weeks in which a medicine does harm."""
ASK: Final = "Ask: has any medicine ever made you ill?"
DIED: Final = "The record says that this person has died."
CLOSED: Final = f"Some records are closed to this place. {ASK}"
MISSING: Final = f"Some records are damaged on this device. {ASK}"
ON_THE_CARD: Final = "Record a vaccine on the vaccination card: only there it counts."
HOW_OLD: Final = "How old is the patient? The most for a child is lower."
COMPARE: Final = "ask, and compare"
NO_TABLE: Final = "no table for this patient, or no strength"
NO_WEIGHT: Final = "there is no recent weight"
_IN_VACCINES: Final = re.compile(
    r"\b(?:eggs?|oeufs?|œufs?|huevos?|gelatin|yeast|levure|levadura|latex|neom[iy]c|streptom|gentam"
    r"|aminoglyc)|蛋|明胶|酵母|بيض"
)
_HAN: Final = re.compile(r"[\u3400-\u9fff]")
_APART: Final = re.compile(r"(?<=[a-z]{4})(?=\d+ ?(?:mg|mcg|g)\b)|(?<=[a-z])(?=[\u3400-\u9fff])")
"""Where people leave out a space: ``amoxicillin250mg``."""


class Order(Discreet, kw_only=True):
    """What is to be prescribed or given."""

    medicine: str
    daily: Fraction | None
    """Micrograms on a day on which it is taken; ``None`` if the dose does not say."""
    once: Fraction | None = None
    """Micrograms at one time."""
    ingredients: tuple[str, ...] = ()
    """Codes and further names by which the tables may know it."""
    is_new: bool = True
    """A new treatment; else more of what the patient takes is no surprise."""
    is_direct: bool = False
    """Handed out without a prescription."""
    is_ingredient: bool = False
    """Of a formula: Bai Shao is not Bai Zhu, though they begin alike."""
    is_vaccine: bool = False
    is_live: bool = False

    @property
    def words(self) -> tuple[str, ...]:
        """All that names it."""
        return (self.medicine, *self.ingredients)


class Finding(Discreet, kw_only=True):
    """Something that speaks against it."""

    level: Level
    text: str
    is_allergy: bool = False
    unquoted: str = ""
    """``text`` without the words of an entry that may be closed later, if it has such words."""

    def as_written(self) -> Finding:
        """As another entry may repeat it."""
        return replace(self, text=self.unquoted or self.text, unquoted="")


class Checked(Discreet, kw_only=True):
    """What came of all checks."""

    found: tuple[Finding, ...]
    """The gravest first."""
    checked: tuple[str, ...]
    """What was looked for."""
    unchecked: tuple[str, ...]
    """What could not be, and what to ask."""

    def plus(self, found: Iterable[Finding], unchecked: Iterable[str]) -> Checked:
        """With what a door has found of the lot or the timing, and what it could not check."""
        every = _gravest_first((*self.found, *found))
        return Checked(found=every, checked=self.checked, unchecked=(*self.unchecked, *unchecked))


def check(order: Order, known: Known, tables: Mapping[str, Substance]) -> Checked:
    """Everything that ``tables`` and the record say of ``order``."""
    tables = {**starter.substances(), **tables} if order.is_vaccine else tables
    own = tuple(_found_in(order.words, tables))
    allergic, uncompared = _against_allergies(order, own, known, tables)
    unchecked = list(map(str, uncompared))
    found = [*_never(order, known, own, tables), *allergic, *_to_ask(uncompared)]
    found += [Finding(level=Level.STOP, text=DIED)] if known.died else []
    unchecked += [CLOSED] * known.closed + [MISSING] * known.missing
    if order.is_vaccine:
        return _of_vaccine(order, known, found, unchecked)
    if not own:
        why = "no table of medicines is published here" if not tables else "it is in no table here"
        unchecked.append(f"{order.medicine}: {why}. {ASK}")
        if order.is_direct and not known.asked:
            unchecked.insert(0, f"allergies: nobody has asked. {ASK}")
        same_name = (taken for taken in known.taken if not taken.never and _like(order, taken))
        found += [_twice(e, asks=order.is_new or _is_doubled(order, e)) for e in same_name]
        found += [again] if order.daily and (again := _weigh_first(known)) else []
        return Checked(found=_gravest_first(found), checked=(), unchecked=tuple(unchecked))
    if not starter.antigens().isdisjoint(each.code for each in own):
        found.append(Finding(level=Level.NOTE, text=ON_THE_CARD))
    others = [(taken, tuple(_found_in(taken.words, tables))) for taken in known.taken]
    found += [*_beside(order, own, others), *_too_young(own, known)]
    checks = ["the same medicine twice", "interactions"]
    dose, lacking = _dose(order, own, known, [taken for taken, same in others if same == own])
    if not known.asked:
        unchecked.insert(0, f"allergies: nobody has asked. {ASK}")
    elif not uncompared:
        checks.insert(0, "allergies")
    strange = [taken.words[0] for taken, same in others if not same and not taken.never]
    if strange:
        unchecked.append(f"interactions with {', '.join(strange)[:120]}: in no table here")
    found += dose
    checks += [] if lacking else ["dose"]
    unchecked += [f"dose: {lacking}"] if lacking else []
    for name, looked, why in (
        ("pregnancy", _unborn(own, known), "its table says nothing. Ask"),
        ("kidneys", _kidneys(own, known), ""),
    ):
        if looked is None:
            unchecked.append(f"{name}: {why}")
        else:
            checks.append(name)
            found += looked
    unconfirmed = [each.code for each in own if not each.confirmed_by]
    if unconfirmed:
        unchecked.append(f"the table of {', '.join(unconfirmed)} is confirmed by nobody")
    return Checked(found=_gravest_first(found), checked=tuple(checks), unchecked=tuple(unchecked))


def _beside(
    order: Order, own: Sequence[Substance], others: Iterable[tuple[Taken, Sequence[Substance]]]
) -> Iterator[Finding]:
    """The same medicine twice, and interactions."""
    for taken, same in others:
        if taken.never:
            continue
        theirs, ours = ({each.code for each in some} for some in (same, own))
        if theirs & ours:
            yield _twice(taken, asks=order.is_new or theirs != ours or _overlaps(order, taken))
        yield from _together(own, same)


def _too_young(own: Sequence[Substance], known: Known) -> Iterator[Finding]:
    for each in own:
        months = starter.caution_of(each).months_from
        if known.months is not None and known.months < months:
            age = f"{months // 12} years" if months > 12 else f"{months} month{'s' * (months > 1)}"
            text = say("{0} is not usually given under {1} of age.", each.code, age)
            yield Finding(level=Level.ASK, text=text)


def _of_vaccine(order: Order, known: Known, found: list[Finding], unchecked: list[str]) -> Checked:
    """Its age and intervals are the schedule's business."""
    checks = [] if unchecked or not known.asked else ["allergies"]
    if not known.asked:
        unchecked.insert(0, f"allergies: nobody has asked. {ASK}")
    if order.is_live and known.likely_pregnant:
        text = say(
            "{0} is a live vaccine, and the record says that she may be pregnant.", order.medicine
        )
        found.append(Finding(level=Level.ASK, text=text))
    elif order.is_live and known.pregnant is None:
        unchecked.append("pregnancy: nobody has asked. Could the patient be pregnant?")
    elif order.is_live:
        checks.append("pregnancy")
    return Checked(found=_gravest_first(found), checked=tuple(checks), unchecked=tuple(unchecked))


def _gravest_first(found: Iterable[Finding]) -> tuple[Finding, ...]:
    once = {(each.level, each.text): each for each in found}
    return tuple(sorted(once.values(), key=lambda each: -each.level))


def _found_in(words: Iterable[str], tables: Mapping[str, Substance]) -> Iterator[Substance]:
    """The substances that ``words`` name."""
    text = "|".join(f" {_APART.sub(' ', plainly(each))} " for each in words)
    found = {
        each.code: (each, hits)
        for each in tables.values()
        if (hits := [name for name in _spellings(each.code, each.names) if name in text])
    }
    groups = {group for each, _ in found.values() for group in each.groups}
    for code, (each, hits) in found.items():
        # "Penicillin V" names one substance, and not its group beside it.
        longer = [name for other, (_, more) in found.items() if other != code for name in more]
        if code not in groups or not all(any(hit in name for name in longer) for hit in hits):
            yield each


@lru_cache(maxsize=4_096)
def _spellings(code: str, names: tuple[str, ...]) -> tuple[str, ...]:
    """As they stand in a text: as whole words, but for Chinese, which has no spaces."""
    plain = (_APART.sub(" ", plainly(name)) for name in (code, *names))
    return tuple(name if _HAN.search(name) else f" {name} " for name in plain if name)


def _like(order: Order, taken: Taken) -> bool:
    """Whether two names begin alike, where no table knows them."""
    if order.is_ingredient:
        own, theirs = herb_key(order.medicine), herb_key(taken.words[0])
        return own in theirs or theirs in own
    first, other = (plainly(name).partition(" ")[0] for name in (order.medicine, taken.words[0]))
    return first == other


def _overlaps(order: Order, taken: Taken) -> bool:
    """A formula is taken from today on, so its ingredient comes on top of an earlier course."""
    return order.is_ingredient and bool(taken.days) and not taken.is_beside


def _is_doubled(order: Order, taken: Taken) -> bool:
    own, theirs = (herb_key(e.partition("(")[0]) for e in (order.medicine, taken.words[0]))
    return own == theirs and _overlaps(order, taken)


def _twice(taken: Taken, *, asks: bool) -> Finding:
    last = f" for {taken.days} days" if taken.days else ""
    text = say("{0} is there already{1}. Instead of it, or on top?", taken.words[0], last)
    return Finding(level=Level.ASK if asks else Level.NOTE, text=text)


def _never(
    order: Order, known: Known, own: Sequence[Substance], tables: Mapping[str, Substance]
) -> Iterator[Finding]:
    """Orders not to give it, by whatever name, or not to give anything of its group."""
    codes = _with_groups(own)
    for taken in known.taken:
        same = any(each.code in codes for each in _found_in(taken.words, tables))
        if taken.never and (same or _like(order, taken)):
            text = say("The record says of {0}: not to be given.", taken.words[0])
            yield Finding(level=Level.STOP, text=text)


def _against_allergies(
    order: Order, own: Sequence[Substance], known: Known, tables: Mapping[str, Substance]
) -> tuple[tuple[Finding, ...], tuple[str, ...]]:
    """What the patient's allergies have against ``order``, and those to medicines that could not
    be compared with it: by the tables, and where they know nothing, by words.

    The groups that ship can raise a finding in any clinic. They clear nothing unless they are among
    the ``tables``.
    """
    found, uncompared, shipped = [], [], starter.substances() if known.allergies else {}
    own_shipped = tuple(_found_in(order.words, shipped))
    for allergy in known.allergies:
        to = tuple(_found_in(allergy.words, tables))
        finding = _against(allergy, to, order.medicine, own)
        if finding is None or finding.level < Level.STOP:
            to_shipped = tuple(_found_in(allergy.words, shipped))
            contains = {each.code for each in to_shipped} & _with_groups(own_shipped)
            if contains or not (finding or (own and to)):
                finding = _against(allergy, to_shipped, order.medicine, own_shipped)
        if finding is not None:
            found.append(replace(finding, is_allergy=True))
        elif (order.is_vaccine and _is_in_vaccines(allergy)) or (
            allergy.to_medicine and not ((own or order.is_vaccine) and to)
        ):
            uncompared.append(say("{0}: {1}", _allergic(allergy), COMPARE))
    return tuple(found), tuple(uncompared)


def _is_in_vaccines(allergy: Allergy) -> bool:
    """Whether some vaccines hold traces of it, which only their leaflet says."""
    return _IN_VACCINES.search(plainly(allergy.words[0])) is not None


def _to_ask(uncompared: Iterable[str]) -> tuple[Finding, ...]:
    """An allergy that no table can compare with a medicine is compared by a person, beforehand."""
    return tuple(
        Finding(level=Level.ASK, text=say("{0}.", each), is_allergy=True) for each in uncompared
    )


def bars(allergy: str, medicine: str) -> bool:
    """Whether a medicine contains what an allergy names, by the groups that ship."""
    shipped = starter.substances()
    own = _with_groups(named_in(medicine, shipped))
    return any(each.code in own for each in named_in(allergy, shipped))


def named_in(text: str, tables: Mapping[str, Substance]) -> tuple[Substance, ...]:
    """The substances that the name of a medicine says; groups of them are none."""
    return tuple(_found_in((text,), tables))


def _against(
    allergy: Allergy, to: Sequence[Substance], medicine: str, own: Sequence[Substance]
) -> Finding | None:
    """``to`` is what the tables know of the allergy, ``own`` what they know of the medicine."""
    if allergy.is_event:
        told = replace(allergy, is_event=False)
        bare = _against(replace(told, reaction="a serious reaction"), to, medicine, own)
        found = _against(told, to, medicine, own)
        return replace(found, unquoted=bare.text) if found and bare else None
    codes, same = {each.code for each in to}, Level.ASK if allergy.mild else Level.STOP
    if codes & _with_groups(own) or _is_named(allergy, own):
        return Finding(level=same, text=say("{0}. This contains it.", _had(allergy)))
    is_alike = share_a_word(allergy.words[0], medicine)
    if is_alike and not share_only_a_syllable(allergy.words[0], medicine):
        return Finding(level=same, text=say("{0}. By its name, this contains it.", _had(allergy)))
    wider = _with_groups(to)
    related = [each.level for one in own for each in one.related if each.to in wider]
    if any(group in wider for one in own for group in one.groups):
        related.append(Level.ASK)
    if not related:  # Sheng Jiang and Gan Jiang are both ginger, so a person compares
        return _to_ask([say("{0}: {1}", _allergic(allergy), COMPARE)])[0] if is_alike else None
    level = Level.STOP if allergy.grave else max(related)
    text = say("{0}, which is related. What happened then?", _had(allergy))
    return Finding(level=level, text=text)


def _then(*sentences: str) -> str:
    """Several sentences as one text, of which each is translated by itself."""
    return joined(" ", (error_text(each) for each in sentences if each))


def _with_groups(substances: Sequence[Substance]) -> set[str]:
    """Their codes, and those of the groups that they belong to."""
    return {code for each in substances for code in (each.code, *each.groups)}


def _is_named(allergy: Allergy, own: Sequence[Substance]) -> bool:
    return any(_found_in(allergy.words, {each.code: each for each in own}))


def _had(allergy: Allergy) -> str:
    if not allergy.reaction:
        return _allergic(allergy)
    reaction, cause = allergy.reaction, allergy.words[0]
    if allergy.year:
        return say("The patient had {0} in {1} from {2}", reaction, allergy.year, cause)
    return say("The patient had {0} from {1}", reaction, cause)


def _allergic(allergy: Allergy) -> str:
    """In words that may say so themselves: "Allergy to nut"."""
    what = allergy.words[0]
    says_so = any(word in what.casefold() for word in ("allerg", "intoleran"))
    return what if says_so else say("Allergic to {0}", what)


def _together(own: Sequence[Substance], others: Sequence[Substance]) -> Iterator[Finding]:
    """Each pair once, whichever of the two rows has it; the gravest, if both do."""
    found: dict[frozenset[str], Finding] = {}
    for one, other in [(a, b) for a in own for b in others] + [(b, a) for a in own for b in others]:
        for row in one.together:
            pair = frozenset({one.code, other.code})
            graver = pair not in found or row.level > found[pair].level
            if row.other in (other.code, *other.groups) and graver:
                text = say("{0} with {1} can cause {2}.", one.code, other.code, row.effect)
                found[pair] = Finding(level=row.level, text=_then(text, row.instead))
    yield from found.values()


def _dose(
    order: Order, own: Sequence[Substance], known: Known, same: Sequence[Taken]
) -> tuple[list[Finding], str]:
    """What speaks against the dose, and why it is not checked in full; empty if it is.

    ``same`` is what the patient has of this substance already.
    """
    rows = [row for each in own for row in each.doses]
    if not rows or len(own) != 1:
        return [], NO_TABLE
    at_once = _at_once(order.once, own[0], known)
    if order.daily is None:
        return at_once, NO_TABLE
    again, fitting = _weigh_first(known), [row for row in rows if _fits(row, known)]
    # A slip of the decimal point shows by an old weight too.
    found = [*_beyond(fitting, order.daily, known)]
    found += [each for each in at_once if all(each.level > other.level for other in found)]
    more = _on_top(order, same)
    if not found and (added := sum(daily for _, daily in more if daily)):
        found += _in_all(fitting, order.daily + added, known, [name for name, _ in more])
    if again:
        return [again, *found], NO_WEIGHT
    if known.months is None and any(row.months_from or row.months_to for row in rows):
        # Whoever lowers the dose to the limit that is named may still give a child too much.
        asks = [Finding(level=Level.ASK, text=HOW_OLD)] if found else []
        return [*found, *asks], "the age is not known"
    if known.weight is None and any(row.most_kg_day for row in fitting):
        return found, NO_WEIGHT
    if not any(row.most_day or row.most_kg_day for row in fitting):
        return found, NO_TABLE
    unsaid = ", ".join(name for name, daily in more if daily is None)
    return found, f"together with {unsaid[:120]}" if unsaid else ""


def _on_top(order: Order, same: Sequence[Taken]) -> list[tuple[str, Fraction | None]]:
    """Names and micrograms a day of what is given in the same step, and of other strengths that
    are still in the house. More of the same strength is a refill.
    """
    found = [(each.words[0], each.daily) for each in same if each.is_beside]
    for each in (each for each in same if each.days and not each.never):
        strength, daily = read_dose(each.line)
        if strength is None or all(strength != read_dose(name)[0] for name in order.words):
            found.append((each.words[0], daily))
    return found


def _in_all(
    rows: Sequence[Dose], daily: Fraction, known: Known, names: Sequence[str]
) -> list[Finding]:
    """A question only: the one may be meant in place of the other."""
    most = _most(rows, known)
    if most is None or daily <= most:
        return []
    text = say(
        "With {0} it comes to {1} mg a day. The most{2} is {3} mg.",
        "; ".join(names)[:120],
        _round(daily / 1_000),
        _for_whom(known),
        _round(most / 1_000),
    )
    return [Finding(level=Level.ASK, text=text)]


def _at_once(once: Fraction | None, substance: Substance, known: Known) -> list[Finding]:
    """A day's most, taken at one time, is too much."""
    caution = starter.caution_of(substance)
    if once is None or not caution.once_mg:
        return []
    most = Fraction(caution.once_mg * 1_000)
    if known.weight and caution.once_mg_kg and known.age.may_be(0, CHILD_MONTHS):
        most = min(most, caution.once_mg_kg * known.weight.value)
    return [*_over(once, most, "at one time", known)]


def _weigh_first(known: Known) -> Finding | None:
    """A child grows out of a dose."""
    if known.months is None or known.months >= CHILD_MONTHS:
        return None
    if known.weight is None:
        return Finding(level=Level.ASK, text="Weigh the child first.")
    if not known.weigh_again:
        return None
    last = say("Last weight: {0} kg, {1}.", _round(known.weight.value / 1000), known.weight.day)
    return Finding(level=Level.ASK, text=_then("Weigh the child first.", last))


def _fits(row: Dose, known: Known) -> bool:
    """Whether a row is about this patient; without a weight, only one for any weight is."""
    by_age = known.age.may_be(row.months_from, row.months_to or None)
    if known.weight is None:
        return by_age and not (row.grams_from or row.grams_to)
    grams = known.weight.value
    return by_age and row.grams_from <= grams < (row.grams_to or grams + 1)


def _most(rows: Sequence[Dose], known: Known) -> Fraction | None:
    """The lowest limit of a day, in micrograms."""
    limits = [Fraction(row.most_day) for row in rows]
    limits += [row.most_kg_day * known.weight.value / 1_000 for row in rows] if known.weight else []
    return min(filter(None, limits), default=None)


def _for_whom(known: Known) -> str:
    return f" for {_round(known.weight.value / 1_000)} kg" if known.weight else ""


def _over(much: Fraction, most: Fraction | None, when: str, known: Known) -> Iterator[Finding]:
    amount, who = f"{_round(much / 1_000)} mg {when}", _for_whom(known)
    if most and much >= 2 * most:
        text = say("{0} is {1} times the most{2}.", amount, _round(much / most), who)
        yield Finding(level=Level.STOP, text=_then(text, "Look at the decimal point."))
    elif most and much > most:
        text = say("{0} is more than the most{1}: {2} mg.", amount, who, _round(most / 1_000))
        yield Finding(level=Level.ASK, text=text)


def _beyond(rows: Sequence[Dose], daily: Fraction, known: Known) -> Iterator[Finding]:
    """More than the most of a day, or less than half of the least."""
    yield from _over(daily, _most(rows, known), "a day", known)
    grams = known.weight.value if known.weight else Fraction(0)
    least = max((row.least_kg_day for row in rows), default=0) * grams / 1_000
    if daily * 2 < least:
        amount, who = f"{_round(daily / 1_000)} mg a day", _for_whom(known)
        yield Finding(
            level=Level.ASK,
            text=say(
                "{0} is less than half of the least{1}: {2} mg.", amount, who, _round(least / 1_000)
            ),
        )


def _unborn(own: Sequence[Substance], known: Known) -> list[Finding] | None:
    """``None`` where the table says nothing of it."""
    if known.pregnant is False:
        return []
    rows = [(each, row) for each in own for row in each.unborn]
    found = []
    for each, row in rows:
        if known.pregnant and 0 < starter.caution_of(each).weeks_to <= (known.weeks or 0):
            continue
        weeks = f" from week {row.weeks_from} on" if row.weeks_from else ""
        asked = "" if known.pregnant else "Could the patient be pregnant?"
        text = _then(say("{0} can harm an unborn child{1}.", each.code, weeks), asked, row.instead)
        level = row.level if known.pregnant else Level.ASK
        if known.pregnant and known.weeks is not None and known.weeks < row.weeks_from:
            near = known.weeks + NEAR_WEEKS >= row.weeks_from
            level = min(level, Level.ASK if near else Level.NOTE)
        found.append(Finding(level=level, text=text))
    return found if rows else None


def _kidneys(own: Sequence[Substance], known: Known) -> list[Finding]:
    """Silent without a value: most people have none."""
    measured = known.filtration
    rows = [(each, row) for each in own for row in each.kidneys]
    return [
        Finding(
            level=row.level,
            text=say(
                "Kidney value {0} on {1}: {2}", _round(measured.value), measured.day, row.what
            ),
        )
        for _, row in rows
        if measured is not None and measured.value < row.under
    ]


def _round(number: Fraction) -> str:
    """To a tenth, for a sentence."""
    return spelled(Fraction(round(number * 10), 10)) if number < 100 else str(round(number))
