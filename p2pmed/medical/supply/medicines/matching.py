"""Find the listed medicine that a line of a table describes, and how many are in its pack. Pure.

Rule: substances, strength and form must all agree. A salt, a maker, a language and a pack may
differ. Where several rows fit equally, none is proposed.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from math import prod
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.dosing.quantities import SWALLOWED_UNITS, Unit, is_weight
from p2pmed.medical.supply.medicines.earlier.old_items import is_outer_pack, is_word_of
from p2pmed.medical.supply.medicines.forms import DoseUnit
from p2pmed.medical.supply.medicines.names import medicine_names_of
from p2pmed.medical.supply.medicines.order_reader import is_word_for, product_of
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.table_import.descriptions import (
    Described,
    describe,
    spellings_in,
)
from p2pmed.medical.supply.medicines.table_import.price_basis import SINGLE_UNIT
from p2pmed.medical.supply.medicines.tables import Substance
from p2pmed.medical.supply.products import singular_unit
from p2pmed.sentences import say
from p2pmed.values import replace

_LIQUIDS: Final = ("suspension", "syrup", "liquid")
_UNITS: Final = {
    "tablet": Unit.TABLET,
    "capsule": Unit.CAPSULE,
    "sachet": Unit.SACHET,
    "injection": Unit.AMPOULE,
    **dict.fromkeys(_LIQUIDS, Unit.ML),
}
"""By form; all others are counted in pieces."""
_FORMS: Final = {unit: form for form, unit in _UNITS.items()}
_ONLY_TAKEN_OTHERWISE: Final = frozenset(
    {"dispersible", "chewable", "melting", "soft", "dry", "enteric"}
)
_BAG_ML: Final = 50
_CARTONS: Final = ("carton", "case", "箱", "件")
_BAGS: Final = ("包", "袋", "瓶", "bag", "bottle")
"""Words for one sachet, ampoule or piece, and also for a pack of them."""
_STRIPS: Final = ("板", "strip", "blister", "plaquette")


class ProductFinder:
    """Compares descriptions with the rows of a list."""

    def __init__(self, rows: Iterable[Medicine], tables: Mapping[str, Substance]) -> None:
        self._rows, self._tables = list(rows), tables

    def describe(self, text: str) -> Described:
        """Read a text by this place's names of substances."""
        return describe(text, self._name_variants)

    def alike(self, line: Described) -> list[Medicine]:
        """The rows with a line's substances, in any strength and form."""
        return [row for row, _ in self._with_keys(line)]

    def fitting(self, line: Described, word: str = "") -> Medicine | None:
        """The one row that a line describes; ``word`` is the unit in which the line counts."""
        line = line if line.form else replace(line, form=self.describe(word).form)
        found = [(row, its) for row, its in self._with_keys(line) if _fits(line, its, row)]
        if not (line.form or line.substances):  # the herb 板蓝根 is not the granules named after it
            found = [each for each in found if self._has_formless_name(each[0])]
        # Of "0.9%" and "0.9% 250 ml", the one whose name says as much as the line.
        best = [e for e, _ in found if bool(self.describe(e.name).ml) == bool(line.ml)]
        rows = best if len(found) > 1 else [row for row, _ in found]
        return rows[0] if len(rows) == 1 else None

    def other_liquid(self, line: Described) -> Medicine | None:
        """The row that an oral liquid's line would describe, if it had the list's word for it."""
        others = (e for e in _LIQUIDS if line.form in _LIQUIDS and e != line.form)
        return next(filter(None, (self.fitting(replace(line, form=e)) for e in others)), None)

    def is_compatible(self, line: Described, word: str, row: Medicine) -> bool:
        """Whether nothing in a line contradicts a row that has the line's name."""
        its, form = self._of_row(row), line.form or self.describe(word).form
        # 粒 and "tab" are also said of the other form.
        is_swallowed = not line.form and {form, its.form} == {"tablet", "capsule"}
        if form and its.form and form != its.form and not is_swallowed:
            return False
        if _has_other_volume(line, its):
            return False
        is_compared = line.has_strength and its.has_strength
        return line.kinds <= its.kinds and (not is_compared or _is_as_strong(line, its))

    def may_be(self, line: Described, row: Medicine) -> bool:
        """Whether a person may say that a name means a row: it would act the same in a patient.

        A capsule may be misnamed a tablet, and a strength written in other units.
        """
        its = self._of_row(row)
        is_injected = {each.form == "injection" for each in (line, its) if each.form}
        if len(is_injected) > 1 or _has_other_volume(line, its):
            return False
        is_compared = bool(line.mass.whole) and its.has_strength
        is_as_strong = not is_compared or _is_as_strong(line, its)
        return is_as_strong and line.kinds - _ONLY_TAKEN_OTHERWISE <= its.kinds

    def has_strength(self, row: Medicine) -> bool:
        """Whether a row says how strong it is; the starter set's mixtures do not."""
        return self._of_row(row).has_strength

    def _has_formless_name(self, row: Medicine) -> bool:
        return not all(self.describe(each).form for each in medicine_names_of(row))

    def _with_keys(self, line: Described) -> list[tuple[Medicine, Described]]:
        found = (each for key in sorted(line.keys) for each in self._by_key.get(key, ()))
        return [*{row.code: (row, its) for row, its in found}.values()]

    @cached_property
    def _name_variants(self) -> Mapping[str, str]:
        return spellings_in(self._tables)

    @cached_property
    def _by_key(self) -> dict[str, list[tuple[Medicine, Described]]]:
        found = defaultdict(list)
        for row in self._rows:
            its = self._of_row(row)
            for key in sorted(its.keys):
                found[key].append((row, its))
        return found

    def _of_row(self, row: Medicine) -> Described:
        """Only one of a row's names may say that it is coated."""
        held = starter.holds(row.name)
        more = held.words() if held and held.unit in (DoseUnit.ML, DoseUnit.IU) else ""
        own = self.describe(f"{row.name} {row.form} {more}")
        if not own.has_strength:
            own = self.describe(f"{row.name} {row.strength} {row.form} {more}")
        names = [self.describe(each) for each in medicine_names_of(row)]
        return replace(
            own,
            keys=frozenset(key for each in names for key in each.keys),
            kinds=own.kinds.union(*(each.kinds for each in names)),
            form=own.form or _FORMS.get(row.unit, ""),
        )


def _fits(line: Described, its: Described, row: Medicine) -> bool:
    if line.kinds != its.kinds or not _is_same_form(line, its) or _has_other_volume(line, its):
        return False
    if its.has_strength:
        return _is_as_strong(line, its)
    if its.form == "injection" and its.ml:
        return line.ml == its.ml
    # The starter list's mixtures have no strength, and their boxes show a weight.
    return not line.has_strength or row.code in starter.medicines_by_code()


def _has_other_volume(line: Described, its: Described) -> bool:
    """A dose takes whole ampoules, bags and sachets, so their size is part of the product."""
    return its.form in ("injection", "sachet") and bool(line.ml and its.ml) and line.ml != its.ml


def _is_same_form(line: Described, its: Described) -> bool:
    """A line that says no form is taken for a tablet or capsule, if it has no volume either."""
    if line.form:
        return line.form == its.form
    if not its.has_strength:
        return not line.mass.per_ml  # the herb by the gram is not its granules
    if line.is_form_in_doubt or (line.ml and its.form in ("cream", "gel", "ointment")):
        return False
    is_solid = not (line.ml or line.mass.per_ml or line.iu.per_ml or line.is_in_a_container)
    return is_solid == (its.form in ("tablet", "capsule"))


def _is_as_strong(line: Described, its: Described) -> bool:
    for own, other in ((line.mass, its.mass), (line.iu, its.iu)):
        if own.per_ml and other.per_ml:
            return own.per_ml == other.per_ml
        if own.whole and other.whole:  # co-trimoxazole 400/80 is also called 480
            return {*own.whole} == {*other.whole} or own.whole == (sum(other.whole),)
    return False


def is_weighed(line: Described, word: str) -> bool:
    """Whether a line's goods go by weight: 片 are then a herb's slices. ``15g`` may be a tube."""
    return (
        is_weight(word) and (word.isalpha() or line.form in ("", "tablet")) and not line.substances
    )


def unit_of_new(line: Described, word: str) -> Unit | None:
    """In what a new product is counted; ``None`` if neither its form nor the line's unit says."""
    if is_weighed(line, word):
        return Unit.GRAM
    if line.form == "injection" and (line.ml or 0) >= _BAG_ML:
        return Unit.PIECE
    if line.form:
        return _UNITS.get(line.form, Unit.PIECE)
    words = (word, *(each for _, each in line.counts))
    units = (unit for each in words for unit in Unit if is_word_for(each, DoseUnit(unit.value)))
    return next((unit for unit in units if unit is not Unit.PIECE), None)


def in_own_pack(line: Described, own: Described, word: str) -> Described:
    """Drop the number in a column of packs, if the product's ``own`` words name its pack.

    Beside ``0.5g*24片`` that column repeats the 24, or counts the boxes in a carton.
    """
    further = [singular_unit(each) for _, each in line.counts[len(own.counts) :]]
    is_carton = singular_unit(word.casefold()) in _CARTONS
    is_whole = own.counts and own.has_strength and not (is_carton or _are_strips(further))
    return replace(line, counts=own.counts, holder=own.holder) if is_whole else line


def names_a_pack(line: Described) -> bool:
    """Whether a line says how many tablets are in a box, or how many millilitres in a bottle."""
    return bool(line.counts or (line.ml and _UNITS.get(line.form) is Unit.ML and _is_bottle(line)))


def units_in_one(line: Described, word: str, row: Medicine) -> int:
    """How many of a product's units are in one ``word``, by the line alone; 0 if it does not say.

    Without a word, it is the whole pack that the line describes.
    """
    if word and is_word_of(word, row.unit):
        return _in_own_word(line, singular_unit(word.casefold()), row)
    return 0 if _is_larger(line, singular_unit(word.casefold()), row) else _in_pack(line, word, row)


def in_liquid_pack(line: Described, size: int, unit: str) -> int:
    """The millilitres in a pack whose ``size`` is a bare number; 0 if that says nothing."""
    if is_word_for(unit, DoseUnit.ML):
        return size
    if not line.ml or line.ml.denominator != 1 or not _is_bottle(replace(line, counts=())):
        return 0
    return size if size == line.ml else int(line.ml) * size


def names_other_form(text: str, row: Medicine) -> bool:
    """Whether ``text`` names another form than ``row``, which a look-up ignores."""
    is_its_name = " ".join(text.casefold().split()) in map(
        str.casefold, (row.code, *medicine_names_of(row))
    )
    said = "" if is_its_name else describe(text, {}).form
    own = said and (describe(f"{row.name} {row.form}", {}).form or _FORMS.get(row.unit, ""))
    return bool(own) and own != said


def must_be_of_its_form(text: str, row: Medicine) -> None:
    """Raise ``Invalid`` if ``text`` names another form than ``row``."""
    if names_other_form(text, row):
        raise Invalid(
            say("{0} is another dosage form: the list has {1}", text[:80], row.name),
            hint="pick that one if it is what you mean; otherwise add this medicine to the list",
        )


def _in_own_word(line: Described, word: str, row: Medicine) -> int:
    """A word that can mean one unit does, unless the line names a pack that it may mean too."""
    whole, unit = _in_pack(line, "", row), DoseUnit(row.unit.value)
    if whole <= 1 or row.unit in (Unit.ML, Unit.GRAM):
        return 1
    if line.holder:
        return whole if singular_unit(line.holder) == word else 1
    inside = [singular_unit(each) for _, each in line.counts]
    if word in inside:  # 10袋*5包, counted in 包
        return _in_pack(line, word, row) or 1
    is_known = is_word_for(word, unit) or SINGLE_UNIT.fullmatch(word)
    return int(bool(is_known) and not (word in _BAGS and any(inside)))


def _is_larger(line: Described, word: str, row: Medicine) -> bool:
    """Whether a line counts something larger than the pack that it describes."""
    holder = singular_unit(line.holder)
    if word in _CARTONS:
        is_one_box = row.unit in SWALLOWED_UNITS and [e for _, e in line.counts] in (["片"], ["粒"])
        return holder not in _CARTONS and bool(holder or is_one_box or not line.counts)
    return holder in _STRIPS and word not in ("", *_STRIPS)


def _in_pack(line: Described, word: str, row: Medicine) -> int:
    counts = _counted(line, "" if word == line.holder else word, row)
    if row.unit is Unit.ML:
        is_whole = line.ml and line.ml.denominator == 1 and _is_bottle(line)
        return int(line.ml or 0) * prod(counts or ()) if is_whole and counts is not None else 0
    is_one_in_a_box = product_of(row, row.name).is_container and counts is not None
    return prod(counts) if counts else int(is_one_in_a_box)


def _is_bottle(line: Described) -> bool:
    """The 5 ml of ``125 mg/5 ml`` are a spoon."""
    return line.ml != 5 or not line.has_strength or bool(line.counts)


def _are_strips(words: Sequence[str]) -> bool:
    return bool(words) and {*words} <= {*_STRIPS}


def _counted(line: Described, word: str, row: Medicine) -> list[int] | None:
    """The numbers of a pack that lie inside one ``word``; ``None`` if they are not known."""
    word, counts = singular_unit(word.casefold()), line.counts
    words = [singular_unit(each) for _, each in counts]
    if word and word in words:  # 12片*2板, counted in 板
        counts = counts[: words.index(word)]
    elif word in _STRIPS or _are_strips(words):  # that says nothing of what one strip holds
        return None
    elif row.unit is Unit.ML and word and not is_outer_pack(word):  # one bottle or vial
        return []
    if product_of(row, row.name).is_container:  # the puffs or pills in it are no units
        return [count for count, each in counts if is_word_for(each, DoseUnit.PIECE)]
    return [count for count, _ in counts]
