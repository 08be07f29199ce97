"""``node.traditional``: treat by traditional medicine, and keep a book of formulas.

Rule: a formula passes the gate whole or not at all, since without one ingredient it is another.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from decimal import Decimal
from difflib import get_close_matches
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.argument_types import Patient, When
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, CARE
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.medical.care.traditional import formatters, resources
from p2pmed.medical.care.traditional.answers import (
    BookFormula,
    FormulaBook,
    FormulaCheck,
    IngredientCheck,
    Treated,
)
from p2pmed.medical.care.traditional.rules import (
    INGREDIENTS_MAX,
    NAME_MAX,
    FormulaSet,
    Ingredient,
    formulas_of,
)
from p2pmed.medical.care.traditional.typed_formulas import (
    Diagnosis,
    changed,
    line_of,
    read_diagnosis,
    read_ingredients,
)
from p2pmed.medical.care.visits import VisitSubject
from p2pmed.medical.record.access.manual_restrictions import filing_as_chosen
from p2pmed.medical.supply.medicines import (
    Against,
    AlreadyGiven,
    CheckedMedicine,
    DoseUnit,
    MedicationOrder,
    OverrideReason,
    SecondSigners,
    herb_key,
    portion_text,
    quoted,
)
from p2pmed.medical.supply.stockbook import own_place
from p2pmed.sentences import join_sentences, say

if TYPE_CHECKING:
    from p2pmed.medical.care.traditional.context import TraditionalContext

DAYS_MAX: Final = 366
DIAGNOSES_MAX: Final = 16
UNNAMED: Final = "Traditional formula"
ALIKE: Final = {True: 0.75, False: 0.65}
"""From which ratio two names are alike, in Latin letters or not: one of three characters."""

Formula: TypeAlias = Annotated[
    str, Says(help="the formula's name, as shown by `traditional list`", limit=NAME_MAX)
]
Ingredients: TypeAlias = Annotated[
    OneOrMore[str],
    Says(
        option="ingredient",
        help='an ingredient and its amount for one day, such as "Gui Zhi 9 g"',
        items=INGREDIENTS_MAX,
    ),
]
Without: TypeAlias = Annotated[
    OneOrMore[str],
    Says(help="an ingredient of the saved formula to leave out", items=INGREDIENTS_MAX),
]
Days: TypeAlias = Annotated[int, Says(help="the number of days", limit=DAYS_MAX)]
Diagnoses: TypeAlias = Annotated[
    OneOrMore[str],
    Says(
        option="diagnosis",
        help="in words, with its code in brackets if you have it",
        items=DIAGNOSES_MAX,
    ),
]
Illnesses: TypeAlias = Annotated[
    OneOrMore[str],
    Says(
        option="illness",
        help="a Western diagnosis, which is counted in reports",
        items=DIAGNOSES_MAX,
    ),
]
Weight: TypeAlias = Annotated[str, Says(help="the weight in kg; weigh a child first", limit=32)]


class Traditional:
    """``node.traditional``: record traditional diagnoses, and give formulas through the gate."""

    def __init__(self, node: TraditionalContext) -> None:
        self._node = node

    @act(ALL_STAFF, name="list", words=formatters.book)
    def book(self) -> FormulaBook:
        """List the traditional formulas saved at this facility."""
        return FormulaBook(
            tuple(
                BookFormula(name=each.name, ingredients=tuple(map(line_of, each.ingredients)))
                for each in formulas_of(self._node.state(), own_place(self._node.desk))
            )
        )

    @act(CARE, example='"Gan Cao Tang" --ingredient "Gan Cao 6 g"', reads_to="decide")
    async def formula(
        self,
        name: Annotated[
            str, Says(help="do not name any patient", limit=NAME_MAX, seen_by="members")
        ],
        *,
        ingredients: Annotated[
            OneOrMore[str],
            Says(
                option="ingredient",
                help='an ingredient and its amount for one day, such as "Gui Zhi 9 g"',
                seen_by="members",
            ),
        ] = (),
        withdrawn: Annotated[
            bool, Says(help="remove this formula from the saved formulas")
        ] = False,
    ) -> Receipt:
        """Save or change a formula; earlier records keep the ingredients that were given."""
        known, parts = self._in_book(name), () if withdrawn else read_ingredients(ingredients)
        if not (known if withdrawn else parts):
            raise _which_ingredients()
        called = known.name if known else " ".join(name.split())
        return await self._node.desk.submit(validated_body(lambda: FormulaSet(called, parts)))

    @act(
        CARE,
        example='3f2a "Gan Cao Tang" --days 3',
        words=formatters.checked,
        reads=True,
        reads_to="show",
    )
    async def check(
        self,
        patient: Patient,
        formula: Formula = "",
        *,
        ingredients: Ingredients = (),
        without: Without = (),
        days: Days = 1,
        diagnoses: Diagnoses = (),
        illnesses: Illnesses = (),
        weight: Weight = "",
    ) -> FormulaCheck:
        """Run the safety checks on each ingredient of a formula, and list those not checked."""
        name, parts = self._composed(formula, ingredients, without, days)
        if not parts:
            raise _which_ingredients()
        orders = await self._orders(patient, name, parts, days)
        judged = await self._node.visits._preview(
            patient, orders, words=(*diagnoses, *illnesses), weight=weight
        )
        return _formula_check(name, judged)

    @act(
        CARE,
        example='3f2a "Gan Cao Tang" --days 3 --diagnosis "Sore throat"',
        words=formatters.treated,
        within=filing_as_chosen,
        reads_to="show",
    )
    async def record(
        self,
        patient: Patient,
        formula: Formula = "",
        *,
        diagnoses: Diagnoses = (),
        illnesses: Illnesses = (),
        ingredients: Ingredients = (),
        without: Without = (),
        days: Days = 0,
        how: Annotated[str, Says(help="how it is prepared and taken", limit=400)] = "",
        note: Annotated[str, Says(help="tongue, pulse and other findings", limit=10_000)] = "",
        weight: Weight = "",
        system: Annotated[str, Says(help="the URL of the code system", limit=200)] = "",
        because: OverrideReason = "",
        second: SecondSigners = (),
        happened: AlreadyGiven = False,
        at: When = None,
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
    ) -> Treated:
        """Record a visit of traditional medicine, and hand out its formula.

        ``ingredients`` are added to a formula of the book, or change its amounts. Raises
        ``Against``, and writes nothing, until the warnings of every ingredient are answered.
        """
        visits, calendar = self._node.visits, self._node.desk.days
        name, parts = self._composed(formula, ingredients, without, days)
        found = [read_diagnosis(each, system) for each in dict.fromkeys(diagnoses) if each.strip()]
        unchecked = await self._unchecked(found)
        orders = await self._orders(patient, name, parts, days)
        if not parts:  # needles or massage: no formula carries the directions
            reported = (note.strip(), how.strip(), f"days: {days}" if days else "")
            note = "; ".join(filter(None, reported))

        def more(about: VisitSubject) -> Iterator[bytes]:
            yield from (resources.condition(about, each) for each in found)
            if parts:
                yield resources.formula(about, name, parts, days, how.strip())

        judged = await visits._preview(
            patient, orders, words=(*diagnoses, *illnesses), weight=weight
        )
        if not (happened or (at is not None and calendar.begun(at) < calendar.this_day())):
            _must_pass(judged, because, seconded=bool(second))
        saved = await visits.record(
            patient,
            diagnoses=illnesses,
            note=note,
            orders=orders,
            more=more,
            because=because,
            second=second,
            happened=happened,
            at=at,
            weight=weight,
        )
        return Treated(
            receipt=saved.receipt,
            check=_formula_check(name, judged),
            unchecked_codes=unchecked,
            not_given=tuple(saved.held_because),
            withheld=tuple(each.text for each in saved.withheld),
            questions=tuple(each.text for each in saved.questions),
        )

    def _in_book(self, name: str) -> FormulaSet | None:
        book = formulas_of(self._node.state(), own_place(self._node.desk))
        return next((each for each in book if herb_key(each.name) == herb_key(name)), None)

    def _composed(
        self, name: str, typed: Sequence[str], without: Sequence[str], days: int
    ) -> tuple[str, tuple[Ingredient, ...]]:
        """The name and the ingredients; none, if no formula is meant."""
        name, known = " ".join(name.split()), self._in_book(name)
        parts = changed(known.ingredients if known else (), read_ingredients(typed), without)
        if name and not parts:
            raise _which_ingredients()
        if name and known is None:
            self._must_not_be_misspelt(name, parts)
        if parts and not 1 <= days <= DAYS_MAX:
            raise Invalid.of("days", "enter a number of days from 1 to {0}", DAYS_MAX)
        if known is not None:
            name = known.name if parts == known.ingredients else f"{known.name} (modified)"
        return name or UNNAMED, parts

    def _must_not_be_misspelt(self, name: str, parts: Sequence[Ingredient]) -> None:
        """Else what was meant as an addition to a formula of the book is given alone."""
        key, given = herb_key(name), {herb_key(each.name) for each in parts}
        book = formulas_of(self._node.state(), own_place(self._node.desk))
        by_key = {herb_key(each.name): each for each in book}
        for near in get_close_matches(key, by_key, n=1, cutoff=ALIKE[key.isascii()]):
            usual = {herb_key(each.name) for each in by_key[near].ingredients}
            if 2 * len(usual & given) <= len(usual):
                raise NotFound(
                    say("no saved formula has this name: did you mean {0}?", by_key[near].name),
                    hint="write its name as it was saved, or save the new formula first",
                )

    async def _orders(
        self, patient: bytes, name: str, parts: Sequence[Ingredient], days: int
    ) -> list[MedicationOrder]:
        """Make an order of each ingredient, without a formula name that would restrict it."""
        shown = UNNAMED if (await self._node.restricted.words(patient)).secret_of(name) else name
        return [
            MedicationOrder(
                medicine=each.name,
                dose=Decimal(each.thousandths) / 1_000,
                unit=DoseUnit.PIECE if each.is_counted else DoseUnit.GRAM,
                days=days,
                formula=shown,
            )
            for each in parts
        ]

    async def _unchecked(self, diagnoses: Sequence[Diagnosis]) -> tuple[str, ...]:
        """Codes whose list is not loaded. Raises ``ConfigError`` for one that its list lacks."""
        coded, codes = [each for each in diagnoses if each.code], self._node.codes
        loaded = {each.url for each in (await codes.list()).works} if coded else set()
        for each in coded:
            if each.system in loaded:
                await codes.lookup(each.code, system=each.system)
        return tuple(each.code for each in coded if each.system not in loaded)


def _which_ingredients() -> Invalid:
    return Invalid(
        "the formula's ingredients are missing",
        hint="choose a saved formula, or write each ingredient with its amount: Gui Zhi 9 g",
    )


def _must_pass(judged: Sequence[CheckedMedicine], because: str, *, seconded: bool) -> None:
    """Raises ``Against`` with the findings of all ingredients, since one reason answers all."""
    stopped = [each for each in judged if not each.passes(because, seconded=seconded)]
    if stopped:
        gravest = max(stopped, key=lambda each: each.grave).refusal(because, seconded=seconded)
        reported = join_sentences(
            " ", (say("{0}: {1}", e.text, quoted(e.whole.found)) for e in stopped)
        )
        said = say("CHECK FIRST: {0}", reported)
        raise Against(said, hint=gravest.hint, grave=gravest.grave, field=gravest.field)


def _formula_check(name: str, judged: Sequence[CheckedMedicine]) -> FormulaCheck:
    parts = (
        IngredientCheck(
            name=each.text,
            amount=portion_text(each.ordered.portion) if each.ordered.portion else "",
            known=bool(each.whole.checked),
            against=each.against,
            grave=each.grave,
            notes=each.notes,
            checked=each.whole.checked,
            unchecked=each.whole.unchecked,
        )
        for each in judged
    )
    return FormulaCheck(
        formula=name,
        ingredients=tuple(parts),
        asks_allergies=any(each.whole.asks_allergies for each in judged),
        asks_pregnancy=any(e.asks_pregnancy for each in judged for e in each.whole.found),
    )
