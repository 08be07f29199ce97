"""What ``node.medicines`` answers."""

from __future__ import annotations

from typing import Literal

from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.medical.countries import GENERAL_COUNTRY
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.forms import DoseUnit
from p2pmed.medical.supply.medicines.rulebook.changes import RuleChange
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind
from p2pmed.medical.supply.medicines.starter import StarterPart
from p2pmed.values import Redacted, Value


class ListedMedicine(Value, kw_only=True):
    """A row of the list, with what the place has of it."""

    code: str
    """The row's code."""
    name: str
    """What records call it."""
    shown: str
    """In the language that was asked for."""
    unit: Unit
    """What it is counted in."""
    ingredients: tuple[str, ...]
    """Its active substances."""
    strength: str
    """Its strength."""
    form: str
    """Its form, such as a tablet."""
    gtins: tuple[str, ...]
    """The GTINs of its packs."""
    stock: int | None
    """Units that may be given, loose and in packs; ``None`` if none lie here."""
    confirmed: bool
    """Whether somebody has confirmed the row."""
    source: str
    """Where the row comes from."""
    packs: int = 0
    """Beside ``stock``, packs whose size is not known; opened ones are among them."""
    also: str = ""
    """Beside a Chinese name, what else is typed for it: pinyin initials, and brands."""
    dose_units: tuple[DoseUnit, ...] = ()
    """The units that its dose may have; a bare number has the first."""
    pack: int = 0
    """Units in one box or bottle; 0 if nobody has said."""
    short: int = 0
    """Units that patients got beyond what the book had: ``stock`` is unsure until it is counted."""


class MedicinesFound(Value):
    """Rows of the list, those in stock first."""

    medicines: tuple[ListedMedicine, ...]
    behind: bool = False
    """There may be less: other computers book what patients got only after midnight."""


class MedicinesListed(Written, kw_only=True):
    """Rows that were written."""

    codes: tuple[str, ...]
    """The codes of the rows."""
    unknown: tuple[str, ...]
    """Rows of which no table knows all ingredients: only their names can be compared."""
    left_out: IgnoredContent | None = None


class CheckResult(Redacted, kw_only=True):
    """What one safety check answers, such as that of allergies."""

    name: str
    """The check's name."""
    outcome: Literal["found", "clear", "unknown"]
    """Whether it found something, found nothing, or could not compare."""
    fact: str
    """What was found, what was compared, or what is missing."""
    rule: str = ""
    """What it was compared with, if nothing was found and nothing is missing."""


class MedicineCheck(NotedAnswer, Redacted, kw_only=True):
    """What the gate says of one medicine for one patient."""

    medicine: str
    quantity: str
    """In words; empty if nobody has said."""
    lots: tuple[str, ...]
    """The lots from which it is taken, if the stock book has any."""
    against: tuple[str, ...]
    """The findings for which a prescriber must give a reason."""
    grave: bool
    """Whether that takes a second person."""
    notes: tuple[str, ...]
    checked: tuple[str, ...]
    unchecked: tuple[str, ...]
    checks: tuple[CheckResult, ...] = ()
    caveats: tuple[str, ...] = ()
    """What holds for every patient, such as that nobody has confirmed the table."""
    directions: str = ""
    """The order as it was understood: dose, frequency and route."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word the patient's record is, and of which date."""


class MedicineGiven(Written, kw_only=True):
    """A medicine that stands in the record."""

    check: MedicineCheck


class GivenBooked(Value):
    """How many entries the stock book got."""

    entries: int
    """How many entries were written."""


class ListedRule(Value, kw_only=True):
    """A clinical rule as people read it."""

    id: str
    kind: RuleKind
    """What kind of rule it is."""
    about: str
    """What it is about."""
    says: str
    """The rule in words."""
    source: str
    """With the place in it; or that it has none."""
    has_source: bool
    """Whether it names a source."""
    confirmed_by: str
    seal: str
    """Changes with the rule's content."""
    outranked_by: str = ""
    """The id of a stricter rule that decides in its place."""


class RulesFound(Value):
    """Clinical rules that apply here."""

    rules: tuple[ListedRule, ...]


class RulesSaved(Value, kw_only=True):
    """A workbook of all rules."""

    file: str
    rules: int
    """How many rules it has."""


class RulesLoaded(Written, kw_only=True):
    """What became of each rule that a load or a confirmation changed, the lost ones first."""

    changes: tuple[RuleChange, ...]
    left_out: IgnoredContent | None = None


class StarterLine(Value, kw_only=True):
    """One part of the starter set at this place."""

    part: StarterPart
    """Which part it is."""
    published: bool
    """Whether an overseer has published its own, which counts first."""
    adopted: bool
    """Whether this place has adopted it."""
    confirmed_by: str
    source: str
    """Where it comes from."""


class StarterSet(Value, kw_only=True):
    """What a clinic needs on its first morning."""

    parts: tuple[StarterLine, ...]
    stocked: bool
    """Whether any medicine lies here."""
    country: str = GENERAL_COUNTRY
    """Whose set it is."""

    @property
    def missing(self) -> tuple[StarterPart, ...]:
        """Parts that are neither published nor adopted; no overseer publishes illnesses."""
        absent = tuple(each.part for each in self.parts if not (each.published or each.adopted))
        return () if absent == (StarterPart.ILLNESSES,) else absent

    @property
    def unconfirmed(self) -> tuple[StarterPart, ...]:
        """Parts that count here, and that no clinician has confirmed."""
        used = (each for each in self.parts if each.adopted and not each.confirmed_by)
        mixed = StarterPart.MEDICINES  # it fills the gaps of what is published
        return tuple(each.part for each in used if not each.published or each.part is mixed)
