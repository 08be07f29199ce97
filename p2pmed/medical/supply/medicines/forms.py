"""What a product's form says: in which units it is dosed and counted, its route, and its pack.

Rule: pure. A dose is converted only by the product's strength and by what one container holds;
where either is unknown, the result is ``None``.
"""

from __future__ import annotations

import re
from contextlib import suppress
from enum import StrEnum
from fractions import Fraction
from math import ceil
from typing import Final

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical.supply.medicines.dosing.quantities import (
    MASSES,
    NUMBER,
    PARTS,
    PLASTERS,
    SWALLOWED_UNITS,
    Strength,
    Unit,
    generic,
    in_symbols,
    is_bag,
    number_text,
    parse_exact_number,
    says_form,
    strength_of,
    unit_in_medicine_name,
)
from p2pmed.medical.supply.medicines.dosing.salts import element_share, gluconate_strength
from p2pmed.sentences import say, say_amount
from p2pmed.values import Value


class Route(StrEnum):
    """The way by which a medicine enters the body."""

    ORAL = "oral"
    SUBLINGUAL = "sublingual"
    INHALED = "inhaled"
    SKIN = "skin"
    EYE = "eye"
    EAR = "ear"
    NOSE = "nose"
    RECTAL = "rectal"
    VAGINAL = "vaginal"
    IM = "im"
    IV = "iv"
    SC = "sc"

    def words(self) -> str:
        """As directions say it."""
        return _ROUTES[self][0]

    @property
    def snomed(self) -> str:
        """Its code in SNOMED CT."""
        return _ROUTES[self][1]


_ROUTES: Final = {
    Route.ORAL: (say("by mouth"), "26643006"),
    Route.SUBLINGUAL: (say("under the tongue"), "37839007"),
    Route.INHALED: (say("inhaled"), "447694001"),
    Route.SKIN: (say("on the skin"), "6064005"),
    Route.EYE: (say("into the eye"), "54485002"),
    Route.EAR: (say("into the ear"), "10547007"),
    Route.NOSE: (say("into the nose"), "46713006"),
    Route.RECTAL: (say("into the rectum"), "37161004"),
    Route.VAGINAL: (say("into the vagina"), "16857009"),
    Route.IM: (say("into a muscle"), "78421000"),
    Route.IV: (say("into a vein"), "47625008"),
    Route.SC: (say("under the skin"), "34206005"),
}


class DoseUnit(StrEnum):
    """The unit of one dose of a medicine."""

    TABLET = "tablet"
    CAPSULE = "capsule"
    ML = "ml"
    SACHET = "sachet"
    AMPOULE = "ampoule"
    DROP = "drop"
    PUFF = "puff"
    GRAM = "gram"
    PIECE = "piece"
    PILL = "pill"
    APPLICATION = "application"
    MG = "mg"
    MCG = "mcg"
    IU = "IU"

    def word(self, count: int | Fraction) -> str:
        """Its name, singular or plural to fit ``count``."""
        return self.value if count <= 1 or self in SYMBOLS else f"{self.value}s"


MICROGRAMS: Final = {DoseUnit.MCG: 1, DoseUnit.MG: 1_000, DoseUnit.GRAM: 1_000_000}
SYMBOLS: Final = {DoseUnit.ML: "mL", DoseUnit.MG: "mg", DoseUnit.MCG: "ug", DoseUnit.IU: "[iU]"}
"""Units that have no plural, with their codes in UCUM."""


class Dose(Value):
    """A number and its unit."""

    number: Fraction
    unit: DoseUnit

    def words(self) -> str:
        """Such as ``2 puffs``."""
        return say_amount(number_text(self.number), self.unit.word(self.number), " ")


class Form(Value):
    """How products of one form are taken."""

    words: str
    """A pattern that finds it in a product's form or name."""
    route: Route | None
    dosed_in: tuple[DoseUnit, ...] = ()
    """Beside the unit in which it is counted; the first is that of a bare number."""
    is_container: bool = False
    """One piece holds many doses, and is handed out whole."""
    is_single_use: bool = False
    """What a dose leaves in an opened one is thrown away."""
    other_routes: tuple[Route, ...] = ()
    """Beside ``route``, those by which it can be given; model-made."""
    comes_in: str = "bottle"
    """The container of one piece; empty if it has none."""


_APPLIED: Final = (DoseUnit.APPLICATION,)
_NEEDLE: Final = (Route.IM, Route.IV, Route.SC)
_MUCOSA: Final = (Route.NOSE, Route.RECTAL, Route.VAGINAL)
_LOCAL: Final = (Route.ORAL, Route.SUBLINGUAL, Route.SKIN, Route.EAR, Route.NOSE)
_SOLUBLE: Final = r"soluble|regular|rapid|rápida|短效|سريعة"
"""Of insulins, only these can go into a vein."""
_NOT_INHALED: Final = "白药|麝香|痛|伤|双氯芬酸|卡因|硝酸甘油|鼻|口腔|外用"
"""A Chinese aerosol with one of these words is a spray; model-made."""
_DROPS: Final = r"(?:drops|gouttes|gotas)\b"
INSULIN: Final = Form(
    r"insulin|胰岛素|نسولين", Route.SC, (DoseUnit.IU, DoseUnit.ML), True, comes_in="vial"
)
INJECTION: Final = Form(
    r"\b(?:inj(?:ection|ectable)?|inyectable|ampoules?|vials?)\b|注射|حقن\b",
    None,
    (DoseUnit.AMPOULE, DoseUnit.ML),
    is_single_use=True,
    other_routes=(*_NEEDLE, Route.RECTAL),
    comes_in="vial",
)
INFUSION: Final = Form(
    r"\b(?:infusi[oó]n|perfusion)\b|输液|وريدي", Route.IV, (DoseUnit.ML,), is_single_use=True
)
_FORMS: Final = (
    INSULIN,
    INFUSION,
    Form(r"\b(?:enema|lavement)\b|灌肠|开塞露", Route.RECTAL, (DoseUnit.PIECE,), comes_in="tube"),
    Form(r"\bsuppositor(?:y|ies)\b|栓", Route.RECTAL, (DoseUnit.PIECE,), comes_in=""),
    INJECTION,
    Form(
        r"nebuli[sz]|雾化|吸入用",
        Route.INHALED,
        (DoseUnit.ML,),
        is_single_use=True,
        comes_in="vial",
    ),
    Form(PLASTERS, Route.SKIN, (DoseUnit.PIECE,), comes_in="plaster"),
    Form(
        rf"\binhal(?:er|ateur|ador)\b|\A(?!.*(?:{_NOT_INHALED})).*气雾|بخاخ",
        Route.INHALED,
        (DoseUnit.PUFF,),
        True,
        comes_in="inhaler",
    ),
    Form(r"\bspray\b|[喷气]雾", None, (DoseUnit.PUFF,), True, False, (*_LOCAL, Route.INHALED)),
    Form(rf"\beye {_DROPS}|滴眼", Route.EYE, (DoseUnit.DROP,), True, False, (Route.EAR,)),
    Form(rf"\bear {_DROPS}|滴耳", Route.EAR, (DoseUnit.DROP,), True),
    Form(rf"\b{_DROPS}", None, (DoseUnit.DROP, DoseUnit.ML), True, False, (*_LOCAL, Route.EYE)),
    Form(r"\beye ointment|ophtalmique|oftálmica|眼膏", Route.EYE, _APPLIED, True, comes_in="tube"),
    Form(
        r"\b(?:oral|buccal|mouth) gel\b|\bgel (?:oral|buc+al)\b|口腔凝胶",
        Route.ORAL,
        _APPLIED,
        True,
        False,
        (Route.SUBLINGUAL,),
        comes_in="tube",
    ),
    Form(
        r"\b(?:cream|crème|crema|ointment|gel)\b|软膏|乳膏|凝胶",
        Route.SKIN,
        _APPLIED,
        True,
        False,
        (*_LOCAL, *_MUCOSA),
        comes_in="tube",
    ),
    Form(r"\bpill\b|丸", Route.ORAL, (DoseUnit.PILL,), True, False, (Route.SUBLINGUAL,)),
)
"""Of several that fit, the first holds."""
_BY_MOUTH: Final = Form("", Route.ORAL, other_routes=(Route.SUBLINGUAL, Route.VAGINAL), comes_in="")
_UNKNOWN: Final = Form("", None, comes_in="")
_NAMES: Final = (
    *("insulin", "infusion", "enema", "suppository", "injection", "nebuliser", "plaster"),
    *("inhaler", "spray", "eye-drops", "ear-drops", "drops", "eye-ointment", "oral-gel", "cream"),
    *("pill", "oral", "unknown"),
)
FORM_NAMED: Final = dict(zip(_NAMES, (*_FORMS, _BY_MOUTH, _UNKNOWN), strict=True))
"""By the name under which records store it."""
_HERB_PIECES: Final = ((("姜",), "slice"), (("枣", "梅", "栀子"), "fruit"))
"""Endings of the herbs that formulas count, and what one piece of them is; model-made."""
_IU: Final = re.compile(
    rf"(?<![\d.,/])({NUMBER}) ?(?:iu|ui|units|单位)( ?/ ?({NUMBER})? ?ml)?", re.IGNORECASE
)
_MIXED: Final = re.compile(r"(?<![\d./])(\d+(?:\.\d+)?(?:/\d+(?:\.\d+)?)+) ?mg\b(?! ?/)")
_BETWEEN: Final = re.compile(r"(?<=\d) ?mg ?[/:：] ?(?=[\d.]+ ?mg)")
"""Labels may repeat the unit: 150mg/12.5mg."""
_PERCENT: Final = re.compile(rf"(?<![\d.,/])({NUMBER}) ?%")
_SLOW: Final = re.compile(
    r"\b(?:slow|modified|controlled|extended|prolonged)[- ]release|enteric|[缓控]释|肠溶",
    re.IGNORECASE,
)
_VOLUME: Final = re.compile(rf"(?<![\d.,/])(?<!/ )({NUMBER}) ?ml\b", re.IGNORECASE)
_BESIDE_MASS: Final = re.compile(
    rf"(?<![\d.,/])({NUMBER}) ?ml ?[:：∶] ?{NUMBER} ?(?:{MASSES})\b"
    rf"|\d ?(?:{MASSES}) ?[:：∶] ?({NUMBER}) ?ml\b",
    re.IGNORECASE,
)
"""The volume that holds a mass, as Chinese labels write it: ``100ml:2g`` or ``2g:100ml``."""
BOXED: Final = "box"
"""In place of a row's form: one piece is a pack of unknown size."""


class MedicineProduct(Value, kw_only=True):
    """A medicine as it lies on the shelf."""

    unit: Unit
    """In which it is counted and handed out."""
    form: Form = _UNKNOWN
    strength: Strength | None = None
    element: Fraction = Fraction(1)
    """The part of ``strength`` that dose rules count, if that is the weight of a salt."""
    iu: Strength | None = None
    """As ``strength``, in international units."""
    holds: Dose | None = None
    """What one ampoule, bag or inhaler holds, or the drink that a sachet makes."""
    routes: tuple[Route, ...] = ()
    """Those by which it can be given; none if nothing says its form."""
    parts: tuple[Fraction, ...] = ()
    """Of a solid combination, the micrograms in one, in the order of its printed strengths."""
    vial_ml: Fraction | None = None
    """Of a liquid that is counted in millilitres and comes in vials of one dose, what one holds."""
    is_taken_whole: bool = False
    """A capsule, or a tablet whose coat or slow release is lost when it is split."""
    is_oral_by_name: bool = False
    """Its name says a form such as tablets or syrup, even if it is counted in boxes."""
    is_boxed: bool = False
    """One piece is a pack of unknown size, so that no dose says how many are used."""
    is_counted_singly: bool = False
    """Its form is unknown, and its amount counts the same pieces as its dose."""

    @property
    def route(self) -> Route | None:
        """The usual route of its form."""
        return self.form.route

    @property
    def only_route(self) -> Route | None:
        """Its route, if the form allows no other."""
        return self.routes[0] if len(self.routes) == 1 else None

    @property
    def is_container(self) -> bool:
        """Whether one whole piece is handed out, however little is taken."""
        return self.form.is_container and self.unit in (Unit.PIECE, Unit.AMPOULE)

    @property
    def dose_units(self) -> tuple[DoseUnit, ...]:
        """The units that a dose may have, the usual one first."""
        own, others = DoseUnit(self.unit.value), self.form.dosed_in
        is_whole = self.unit is Unit.PIECE or self.form is INSULIN
        units = (*others, own) if is_whole else (own, *others)
        units += (DoseUnit.AMPOULE,) * bool(self.vial_ml)
        if self.unit is Unit.SACHET and self.holds:  # the drink that it makes
            units += (self.holds.unit,)
        masses = (DoseUnit.MG, DoseUnit.GRAM, DoseUnit.MCG)
        has_iu = bool(self.iu or self._iu_in_one)
        return tuple(dict.fromkeys((*units, *masses, *[DoseUnit.IU] * has_iu)))

    @property
    def _iu_in_one(self) -> Fraction | None:
        """The units in a vial whose strength is in milligrams, as penicillin's is."""
        is_named = self.holds and self.holds.unit is DoseUnit.IU and not self.iu
        return self.holds.number if self.holds and is_named else None

    def micrograms(self, dose: Dose) -> Fraction | None:
        """How much of the substance a dose is."""
        if dose.unit in MICROGRAMS:
            return dose.number * MICROGRAMS[dose.unit]
        if dose.unit is DoseUnit.IU and self._iu_in_one:
            dose = Dose(dose.number / self._iu_in_one, DoseUnit(self.unit.value))
        one = self._in_one(dose.unit, self.strength)
        return dose.number * one if one else None

    def checked_micrograms(self, dose: Dose) -> Fraction | None:
        """A dose in micrograms as dose rules count it: the element, and not its salt."""
        much = self.micrograms(dose)
        return much * self.element if much and dose.unit not in MICROGRAMS else much

    def international_units(self, dose: Dose) -> Fraction | None:
        """The same for a substance that is measured so."""
        if self._iu_in_one:
            return None
        one = 1 if dose.unit is DoseUnit.IU else self._in_one(dose.unit, self.iu)
        return dose.number * one if one else None

    def _in_one(self, unit: DoseUnit, strength: Strength | None) -> Fraction | None:
        """An inhaler's strength is that of a puff; a liquid's counts by the millilitre."""
        if strength is None or unit is DoseUnit.IU:
            return None
        if self.vial_ml and unit is DoseUnit.AMPOULE:
            return (in_ml := strength.in_one(Unit.ML)) and in_ml * self.vial_ml
        is_whole = unit.value == self.unit.value
        held = self.holds if is_whole and self.holds and self.holds.unit is not unit else None
        if held and (one := self._in_one(held.unit, strength)):
            return one * held.number
        if strength.ml or unit is DoseUnit.ML:
            return strength.in_one(Unit.ML) if unit is DoseUnit.ML else None
        is_part = unit in (DoseUnit.DROP, DoseUnit.APPLICATION, DoseUnit.PIECE, DoseUnit.GRAM)
        return strength.micrograms if (is_whole and not self.is_container) or not is_part else None

    def units(self, dose: Dose) -> Fraction | None:
        """A dose in the unit in which the product is counted."""
        own = DoseUnit(self.unit.value)
        is_own = dose.unit is own or {dose.unit, own} == {DoseUnit.TABLET, DoseUnit.CAPSULE}
        if is_own or (dose.unit is DoseUnit.AMPOULE and self.unit is Unit.PIECE):
            return dose.number
        if self.vial_ml and dose.unit is DoseUnit.AMPOULE:
            return dose.number * self.vial_ml
        if self.holds and dose.unit is self.holds.unit:
            return dose.number / self.holds.number
        one = Dose(Fraction(1), own)
        for content in (self.micrograms, self.international_units):
            if (much := content(dose)) and (each := content(one)):
                return much / each
        return None

    def uses(self, dose: Dose) -> Fraction | None:
        """How much of the stock one dose uses up."""
        may_be_box = self.unit is Unit.PIECE and self.form is _UNKNOWN
        if self.is_boxed or (may_be_box and not self.is_counted_singly):
            return None
        units = self.units(dose)
        is_wasted = self.form.is_single_use and self.unit is not Unit.ML
        return Fraction(ceil(units)) if units and is_wasted else units

    def can_measure(self, units: Fraction) -> bool:
        """Whether a patient can take so many units: quarters, or tenths of a millilitre."""
        return not PARTS[self.unit is Unit.ML] * units % 1


def product_named(
    name: str, unit: Unit, *, form: str = "", strength: str = "", holds: Dose | None = None
) -> MedicineProduct:
    """A product by its row of the list; what the row leaves out is read from the name."""
    text = f"{form} {generic(name)}"
    found = next((e for e in _FORMS if re.search(e.words, text, re.IGNORECASE)), None)
    found = INFUSION if found in (None, INJECTION) and not form and is_bag(name) else found
    if unit in (*SWALLOWED_UNITS, Unit.SACHET) or (unit is Unit.ML and not found):
        found = _BY_MOUTH
    mass = iu = None
    vial_ml = holds.number if holds and unit is Unit.ML and holds.unit is DoseUnit.ML else None
    with suppress(*INPUT_ERRORS):  # a number that can be read in two ways
        mass = gluconate_strength(name) or _strength_in(strength or name, unit)
        if not mass and found is INJECTION and (share := _PERCENT.search(strength or name)):
            mass = Strength(
                parse_exact_number(share[1], "strength") * 10_000, Fraction(1)
            )  # grams in 100 ml
        if said := _IU.search(strength or name):
            iu, holds = _in_units(said, found, holds)
        if found and (volume := _VOLUME.search(in_symbols(name))):
            holds = Dose(parse_exact_number(volume[1], "strength"), DoseUnit.ML)
    found = found or (INJECTION if unit is Unit.AMPOULE else _UNKNOWN)
    return MedicineProduct(
        unit=unit,
        form=found,
        routes=_routes(found, text),
        parts=_combined_strengths(strength or name, unit),
        is_taken_whole=unit is Unit.CAPSULE
        or (unit is Unit.TABLET and bool(_SLOW.search(f"{form} {name}"))),
        is_oral_by_name=found is _UNKNOWN
        and bool(unit_in_medicine_name(text) and _routes(_BY_MOUTH, text)),
        vial_ml=vial_ml or _vial_in(name, unit, holds),
        strength=mass,
        element=element_share(name, mass),
        iu=iu,
        holds=holds if holds and holds.number else None,
    )


def _strength_in(text: str, unit: Unit) -> Strength | None:
    """The strength in a name. Of an ampoule, ``2ml:80mg`` stays the 80 mg that one holds."""
    mass, label = strength_of(text), _BESIDE_MASS.search(in_symbols(text))
    if not (mass and label and unit is Unit.ML):
        return mass
    ml = parse_exact_number(label[1] or label[2], "strength")
    return Strength(mass.micrograms, ml) if ml else mass


def _combined_strengths(text: str, unit: Unit) -> tuple[Fraction, ...]:
    """The micrograms of each substance in a solid combination, such as ``150/12.5 mg``."""
    mixed = (
        _MIXED.search(_BETWEEN.sub("/", text)) if unit in (*SWALLOWED_UNITS, Unit.SACHET) else None
    )
    return tuple(Fraction(each) * 1_000 for each in mixed[1].split("/")) if mixed else ()


def _vial_in(name: str, unit: Unit, holds: Dose | None) -> Fraction | None:
    """A Chinese oral liquid of up to 20 ml comes in vials of one dose."""
    is_small = holds and holds.unit is DoseUnit.ML and 0 < holds.number <= 20
    return holds.number if holds and is_small and unit is Unit.ML and "口服液" in name else None


def _in_units(
    said: re.Match[str], form: Form | None, holds: Dose | None
) -> tuple[Strength, Dose | None]:
    """A strength in IU, and what one holds: an injection of 300 IU/3 ml holds 3 ml."""
    ml = parse_exact_number(said[3] or "1", "strength") if said[2] else None
    if ml and said[3] and (form is INJECTION or (form is INSULIN and ml > 1)):
        holds = holds or Dose(ml, DoseUnit.ML)
    return Strength(parse_exact_number(said[1], "strength"), ml), holds


def _routes(form: Form, text: str) -> tuple[Route, ...]:
    """Where only its unit was taken for a sign that it is swallowed, any route may be right."""
    if form is _BY_MOUTH and not says_form(re.sub(r"(?i)ml\b|solution|solución", "", text)):
        return ()
    if form is INSULIN and re.search(_SOLUBLE, text, re.IGNORECASE):
        return _NEEDLE
    return tuple(filter(None, (form.route, *form.other_routes)))


def container_of(medicine: str) -> str:
    """What one piece of a medicine is, such as a bottle; empty if its name does not tell."""
    herb = next((word for end, word in _HERB_PIECES if medicine.endswith(end)), "")
    return herb or product_named(medicine, Unit.PIECE).form.comes_in


def with_container(line: str) -> str:
    """A report's name of an item, with a word such as ``(tube)`` in place of ``(piece)``."""
    name = line.removesuffix(" (piece)")
    return line if name == line else f"{name} ({container_of(name) or 'piece'})"
