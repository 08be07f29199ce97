"""``node.medicines``: the list, the gate, and the starter set.

Rule: every way of giving a medicine or a vaccine asks ``judge`` or ``screen`` before it writes.
What is planned waits until its findings are answered. What has happened is always stored, and its
findings go to the day's list.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import date
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.aio.write_locks import hold_resource
from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Card, Patient, ReasonCode, Record, When
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.columns import verdict_lines
from p2pmed.functions.function import Says, act, counts_as_operation
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import (
    ADMIN_ROLES,
    ALL_STAFF,
    DISPENSING_ROLES,
    PRESCRIBER_ROLES,
    STOCK_ROLES,
)
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.persons import Countersignature, Signer
from p2pmed.medical.clinic_time import clinic_today, doubts_of_today, local_time
from p2pmed.medical.countries import countries, country_at
from p2pmed.medical.countries.adoption import choice_of
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.patient.chart.day_visit import following_its_day
from p2pmed.medical.record.access import visitor_records
from p2pmed.medical.record.access.medicine_names import with_card
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.origins import NO_ORIGIN, EntryOrigin
from p2pmed.medical.supply.drugs import OrderLine
from p2pmed.medical.supply.medicines import (
    dispense_reversal,
    fhir,
    formatters,
    formulary,
    starter,
    starter_set,
    upkeep,
)
from p2pmed.medical.supply.medicines.allergy_entries import SaidAllergy, add_allergy
from p2pmed.medical.supply.medicines.answers import (
    GivenBooked,
    ListedMedicine,
    MedicineCheck,
    MedicineGiven,
    MedicinesFound,
    MedicinesListed,
    RulesFound,
    RulesLoaded,
    RulesSaved,
    StarterSet,
)
from p2pmed.medical.supply.medicines.argument_types import (
    AddedTo,
    AlreadyGiven,
    ByRoute,
    Days,
    Dose,
    Evening,
    HowOften,
    InVisit,
    IsCourse,
    Lasting,
    Lot,
    Named,
    OverrideReason,
    Quantity,
    SecondSigners,
    SkinTested,
    Times,
    asked_for,
    with_options,
)
from p2pmed.medical.supply.medicines.bill_details import billing_json
from p2pmed.medical.supply.medicines.chart_loader import (
    known_about,
    open_for_checks,
    without_courses,
)
from p2pmed.medical.supply.medicines.checks import (
    Checked,
    CheckedOrder,
    SafetyFinding,
    check_order_safety,
)
from p2pmed.medical.supply.medicines.controlled_substances import is_controlled
from p2pmed.medical.supply.medicines.dosing import regimens
from p2pmed.medical.supply.medicines.dosing.bottles import in_whole_bottles
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.formulary_changes import list_with, write_lists
from p2pmed.medical.supply.medicines.gate import CheckedMedicine, Giving, check_of, for_others
from p2pmed.medical.supply.medicines.imported_orders import review_arrived
from p2pmed.medical.supply.medicines.incoming_orders import products_in
from p2pmed.medical.supply.medicines.infusions import (
    running_with,
    with_infusions,
    with_whole_infusions,
)
from p2pmed.medical.supply.medicines.ingredients import planned_ingredient
from p2pmed.medical.supply.medicines.joined_medicines import must_be_one
from p2pmed.medical.supply.medicines.lots.loose_lots import chosen_lots
from p2pmed.medical.supply.medicines.lots.recalls import code_on_label, recall_lot, recall_result
from p2pmed.medical.supply.medicines.lots.stock_deductions import (
    NUMBER_BYTES,
    LooseGoods,
    Lots,
    lowers_stock,
)
from p2pmed.medical.supply.medicines.lots.stock_deductions import StockDeductions as Shelved
from p2pmed.medical.supply.medicines.names import (
    ListedProducts,
    MedicineResolver,
    substances_named_in,
)
from p2pmed.medical.supply.medicines.objections import was_given
from p2pmed.medical.supply.medicines.order_figures import (
    against_dose,
    also_taking,
    check_steps,
    doubting,
    for_checks,
    incomplete,
    planned,
)
from p2pmed.medical.supply.medicines.order_reader import product_of, read_name, read_orders
from p2pmed.medical.supply.medicines.order_values import MedicationOrder
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder, only_named
from p2pmed.medical.supply.medicines.orders import Schedule
from p2pmed.medical.supply.medicines.patient_facts import PatientFacts
from p2pmed.medical.supply.medicines.repeats import with_answers
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.in_force import safety_rules_at
from p2pmed.medical.supply.medicines.rulebook.rule import RULES_MAX, RuleKind
from p2pmed.medical.supply.medicines.rulebook.service import CHARS_MAX, RULE_OWNERS, RuleKeeper
from p2pmed.medical.supply.medicines.rulebook.sheet import SHEET
from p2pmed.medical.supply.medicines.rules import Medicine, StarterAdopt, joined_to
from p2pmed.medical.supply.medicines.shipped_tables import read_ahead
from p2pmed.medical.supply.medicines.skin_tests import as_tested_alone, record_if_positive
from p2pmed.medical.supply.medicines.starter import StarterPart
from p2pmed.medical.supply.medicines.stored_medication import doses_in
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.medical.supply.medicines.unordered_infusion import with_infusion
from p2pmed.medical.supply.stockbook import (
    MovementEnd,
    Orders,
    in_store,
    may_lack_dispensings,
    own_place,
    pack_of,
    usable_stock,
)
from p2pmed.mesh.qualifications import qualification_fault
from p2pmed.sentences import say
from p2pmed.storage.named_files import local_path
from p2pmed.values import replace
from p2pmed.wire import cbor
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart import OpenedChart
    from p2pmed.medical.supply.medicines.context import MedicinesContext

PURPOSE: Final = "prescription.accept"


class Medicines:
    """``node.medicines``: find a medicine, check it for a patient, and give it."""

    def __init__(self, node: MedicinesContext) -> None:
        self._products = ListedProducts()
        self._node = node
        self.loose = LooseGoods(node)
        self.rulebook = RuleKeeper(node)

    @property
    def _place(self) -> str:
        return own_place(self._node.desk)

    @property
    def tables(self) -> RuleBook:
        """The tables of allergies, doses and interactions that medicines are checked
        against here.
        """
        return safety_rules_at(self._node.state(), self._place)

    # --- the list ---------------------------------------------------------------------------

    def bars(self, allergy: str, medicine: str) -> bool:
        """Whether a medicine contains what an allergy names, or belongs to its group."""
        codes = self.resolver()
        return codes.allergen({"text": allergy}).bars(codes.product(medicine))

    def resolver(self) -> MedicineResolver:
        """What gives the words of medicines and allergies their codes here."""
        rows = [*formulary.listed(self._node.state(), self._place).values()]
        return self._products.resolver(self.tables, self._node.codes.catalogue(), rows)

    def ingredients(self, medicine: str) -> tuple[str, ...]:
        """The codes of the substances that a name says, in any language; none if unknown."""
        found = substances_named_in(medicine, self.tables)
        return tuple(sorted({each.code for each in found}))

    def is_controlled(self, medicine: str, unit: Unit) -> bool:
        """Whether this country's list, or else the UN's, has a medicine that is counted so."""
        row, country = self.row_of(medicine), country_at(self._node.state(), self._place).code
        named = (row.name, row.ingredients) if row else (medicine, ())
        return is_controlled(country, self.resolver(), *named, is_liquid=unit is Unit.ML)

    def rows(self) -> dict[str, Medicine]:
        """The whole list of medicines by code, including withdrawn ones."""
        return formulary.medicines_at(self._node.state(), self._place)

    @act(ALL_STAFF, name="list", example="amox", words=formatters.found)
    def find(
        self,
        text: Annotated[str, Says(help="part of a name, in any language", limit=80)] = "",
        *,
        language: Annotated[
            str, Says(help="the language for medicine names: zh, ar, fr or es", limit=8)
        ] = "",
    ) -> MedicinesFound:
        """Search the medicine list, and show what is in stock."""
        tables, lying = self.tables, self.loose.lying(self.loose.store)
        rows = formulary.fitting(formulary.offered(self.rows().values(), lying), text, tables)
        desk, state = self._node.desk, self._node.state()
        stock = usable_stock(desk, self.loose.waiting())
        there = {e.code: in_store(desk, stock, e.code, e.unit.value, e.gtins) for e in rows}
        country = country_at(state, self._place).code
        found = [
            ListedMedicine(
                code=row.code,
                name=row.name,
                shown=formulary.name_in(row, language),
                unit=row.unit,
                ingredients=row.ingredients,
                strength=row.strength,
                form=row.form,
                gtins=row.gtins,
                stock=there[row.code][0],
                packs=there[row.code][1],
                short=sum(max(0, -left) for left, _ in lying.get(row.code, {}).values()),
                confirmed=bool(row.confirmed_by),
                source=row.source,
                dose_units=product_of(row, row.name).dose_units,
                pack=pack_of(desk, row.code, country),
                also=formulary.also_called(row, language, tables),
            )
            for row in rows
        ]
        found.sort(key=lambda each: (not (each.stock or each.packs), each.shown.casefold()))
        behind = any(each.stock for each in found) and may_lack_dispensings(self._node)
        return MedicinesFound(tuple(found), behind=behind)

    def row_of(self, text: str, unit: Unit | None = None) -> Medicine | None:
        """Find a medicine on the list by code or name.

        Of several forms, choose the one in ``unit``, else the only one in stock.
        """
        rows, in_stock = self.rows(), partial(self.loose.lying, self.loose.store)
        row = formulary.one_of(formulary.meant(rows.values(), text), unit, in_stock)
        # A joined product's name leads on, once its stock has gone there. Its code stays its own.
        if row and joined_to(row) in rows and text != row.code and row.code not in in_stock():
            return rows[joined_to(row)]
        return row

    def code_of(self, text: str) -> str:
        """The code of the listed medicine that a code, a name or a typed line means; else empty."""
        row = read_name(text[:200], self.row_of).row if text else None
        return row.code if row else ""

    def orders(self) -> list[OrderLine]:
        """Suggested orders for stock that has no serial numbers."""
        return Orders(self._node.desk, self.rows(), self.loose).medicines()

    @act(STOCK_ROLES, example='"Quinine 300 mg tablet"', words=formatters.listed)
    async def add(
        self,
        name: Annotated[
            str, Says(help="the medicine's name, with its strength and dosage form", limit=80)
        ],
        *,
        unit: Annotated[Unit | None, Says(help="the unit, such as tablet")] = None,
        ingredients: Annotated[
            OneOrMore[str],
            Says(
                option="ingredient",
                help="the active ingredients, only if the name does not show them",
                items=8,
            ),
        ] = (),
        gtins: Annotated[
            OneOrMore[str], Says(option="gtin", help="the number under its bar code", items=20)
        ] = (),
    ) -> MedicinesListed:
        """Add a medicine to this clinic's list, marked as unconfirmed.

        One that is on the list already only gets the further bar codes; other rows lose them.
        """
        body = list_with(self._node, name, unit=unit, ingredients=ingredients, gtins=gtins)
        return await write_lists(self._node, [body])

    @act(ADMIN_ROLES, example="list.csv", words=formatters.listed)
    async def publish(
        self,
        table: Annotated[
            dict[str, Any], Says(form="json", sheet=formulary.SHEET, help="a list of medicines")
        ],
    ) -> MedicinesListed:
        """Add the medicines in a table to the medicine list.

        Those of an authority, a county or a regulator hold in every village, and those of a clinic
        at that clinic.
        """
        read = partial(formulary.read_list, table=table)
        self._node.desk.days.must_be_sure()
        bodies, left_out = await self._node.desk.reading(table, read)
        return replace(await write_lists(self._node, bodies, is_table=True), left_out=left_out)

    @act(
        STOCK_ROLES,
        example="zinc-20-mg-tablet L1 contamination",
        words=verdict_lines,
        does="Recall the lot",
        reads_to="decide",
    )
    async def recall(
        self,
        medicine: Named,
        lot: Lot,
        reason: ReasonCode,
        *,
        lifted: Annotated[bool, Says(help="allow this lot to be given again")] = False,
    ) -> Receipt:
        """Stop the use of a lot: the county stops it everywhere, a clinic only for itself.

        Overseers are authorities, counties and regulators. A lot that the stock book never had is
        stopped too, in case it comes, and the note `no_match` names the lots in stock.
        """
        code = self._code_to_recall(medicine)
        return await recall_lot(self._node.desk, code, lot, reason, lifted=lifted)

    def recall_result(self, medicine: str, lot: str) -> list[str]:
        """Tell what ``recall`` would stop here, or that the stock book has no such lot."""
        return recall_result(self._node.desk, self._code_to_recall(medicine), lot)

    def _code_to_recall(self, medicine: str) -> str:
        row = self.row_of(medicine)
        return row.code if row else code_on_label(self._node.desk, medicine)

    # --- the gate ---------------------------------------------------------------------------

    @act(
        DISPENSING_ROLES,
        example='3f2a "Zinc 20 mg" 1 --times 1 --days 10',
        words=formatters.checked,
        reads=True,
        partly=True,
        reads_to="show",
    )
    async def check(
        self,
        patient: Patient,
        medicine: Named,
        dose: Dose = "",
        *,
        times: Times = 0,
        days: Days = 0,
        quantity: Quantity = 0,
        lot: Lot = "",
        frequency: HowOften = None,
        evening: Evening = "",
        route: ByRoute = None,
        lasting: Lasting = False,
        course: IsCourse = False,
        added_to: AddedTo = "",
        skin_test: SkinTested = None,
    ) -> MedicineCheck:
        """Run a medicine's safety checks for a patient, such as for allergies and dose.

        The answer also names what cannot be checked. ``times`` is doses per day; ``quantity`` is
        the total to hand out, such as 20 tablets.
        """
        order = replace(asked_for(medicine, dose, times, days, quantity, lot), skin_test=skin_test)
        order = with_options(
            order, frequency, evening, route, lasting=lasting, course=course, added_to=added_to
        )
        if not medicine.strip():
            raise Invalid.of("medicine", "which one?", hint="see `p2pmed medicines list`")
        # As the chart: nothing is written beside it.
        opened = await self._node.charts._open(patient)
        return check_of((await self.judge(patient, [order], opened=opened))[0], opened.as_of)

    @act(
        DISPENSING_ROLES,
        example='3f2a "Zinc 20 mg" 1 --times 1 --days 10',
        words=formatters.given,
        writes_words=True,
        partly=True,
        reads_to="show",
        turn=TurnMode.SHARED,
    )
    async def give(
        self,
        patient: Patient,
        medicine: Named,
        dose: Dose = "",
        *,
        times: Times = 0,
        days: Days = 0,
        quantity: Quantity = 0,
        lot: Lot = "",
        frequency: HowOften = None,
        evening: Evening = "",
        route: ByRoute = None,
        lasting: Lasting = False,
        course: IsCourse = False,
        added_to: AddedTo = "",
        skin_test: SkinTested = None,
        because: OverrideReason = "",
        second: SecondSigners = (),
        happened: AlreadyGiven = False,
        at: When = None,
        encounter: InVisit = "",
        card: Card | None = None,
    ) -> MedicineGiven:
        """Give a medicine: it is checked, deducted from the stock, and added to the chart.

        Raises ``Against`` until its safety warnings are answered.
        ``times`` is doses per day; ``quantity`` is the total to hand out, such as 20 tablets.
        """
        if card is not None and card.patient != patient:
            raise Invalid("that card is another patient's")
        order = replace(asked_for(medicine, dose, times, days, quantity, lot), skin_test=skin_test)
        order = with_options(
            order, frequency, evening, route, lasting=lasting, course=course, added_to=added_to
        )
        more: Any = {"encounter": {"reference": f"Encounter/{encounter}"}} if encounter else {}
        with with_card(self._node, card):
            if encounter:
                await self._must_have_visit(patient, encounter)
            order = as_tested_alone(self._node, order)
            await record_if_positive(self._node, patient, order)
            receipt, judged = await self.give_one(
                patient, order, at=at, because=because, second=second, happened=happened, **more
            )
        check = check_of(judged, visitor_records.as_of(self._node, patient))
        return MedicineGiven(receipt=receipt, check=check)

    @counts_as_operation("give")
    async def add_allergy(
        self, patient: Patient, substance: str, *, reaction: str = "", severe: bool = False
    ) -> Receipt | None:
        """Record a patient's allergy to ``substance``; anybody who may give a medicine may do so.

        ``reaction`` says how she reacted, and ``severe`` marks a severe allergy. Returns the
        receipt, or ``None`` if the chart already has this allergy and the call adds nothing to it.

        Example::

            await node.medicines.add_allergy(patient, "Penicillin", reaction="rash")
        """
        return await add_allergy(self._node, patient, SaidAllergy(substance, reaction, severe))

    async def _must_have_visit(self, patient: bytes, encounter: str) -> None:
        records = (await self._node.charts._open(patient)).records
        if ("Encounter", encounter) not in (
            (e.get("resourceType"), e.get("id")) for _, e in records
        ):
            raise NotFound("this visit is not this patient's at this facility, or it was withdrawn")

    async def give_one(
        self,
        patient: bytes,
        order: MedicationOrder,
        *,
        at: int | None = None,
        because: str = "",
        restricted: Category | None = None,
        stops: Sequence[bytes] = (),
        **more: Any,
    ) -> tuple[Receipt, CheckedMedicine]:
        """Check, give and record one medicine at once. Raises ``Against`` and ``Denied``.

        ``stops`` are the FHIR resources that end what it replaces; they are written with it.
        """
        must_be_one(order.medicine)
        written, moment = (
            RecordBatch(self._node, patient),
            local_time(at or self._node.desk.now_ms()),
        )
        written.restricted = restricted
        for raw in stops:
            written.offer(raw)
        if not more.get("encounter"):
            opened = await open_for_checks(self._node, patient, more.get("opened"))
            more |= {"opened": opened, "origin_of": following_its_day(self._node, opened, moment)}
        giving = await self.hand_out(written, patient, [order], at=moment, because=because, **more)
        if giving.stopped:
            raise giving.stopped[0].refusal(because, seconded=bool(more.get("second")))
        if not giving.given:
            raise Invalid.of("medicine", "which one?", hint="see `p2pmed medicines list`")
        return (await written.write())[len(stops)], giving.given[0]

    async def hand_out(
        self,
        written: RecordBatch,
        patient: bytes,
        orders: Iterable[ProductOrder | MedicationOrder],
        *,
        at: str,
        encounter: Mapping[str, Any] | None = None,
        extra: Sequence[bytes] = (),
        because: str = "",
        second: Sequence[Signer] = (),
        happened: bool = False,
        source: MovementEnd | None = None,
        opened: OpenedChart | None = None,
        returned: Shelved | None = None,
        origin_of: Callable[[ProductOrder], EntryOrigin] = lambda _: NO_ORIGIN,
    ) -> Giving:
        """Add each medicine that passes the safety checks, and its stock movement, to the batch
        ``written``; the caller submits it.

        ``at`` is a FHIR dateTime: an earlier day implies ``happened``.
        """
        day, source = date.fromisoformat(at[:10]), source or self.loose.store
        extra = (*written.resources, *extra)
        happened = happened or day < clinic_today(self._node)
        await self.loose.refresh()
        judged = await self.judge(
            patient,
            orders,
            extra=extra,
            day=day,
            source=source,
            opened=opened,
            returned=returned,
        )
        if not judged:
            return Giving(given=(), stopped=())
        held = [e for e in judged if not (happened or e.passes(because, seconded=bool(second)))]
        given, stopped, codes = (
            list[CheckedMedicine](),
            with_whole_infusions(held, judged),
            self.resolver(),
        )
        bags = {n: self._node.desk.entropy.token(4) for e in judged if (n := e.ordered.infusion)}
        for each in (e for e in judged if all(e.ordered != one.ordered for one in stopped)):
            passes = each.passes(because, seconded=bool(second))
            why = because + self.seconded(second, each) if passes and each.grave else because
            number = self._node.desk.entropy.token(NUMBER_BYTES) if lowers_stock(each.lots) else b""
            written.local += regimens.counted(self._node.desk.disk, each)
            raw = fhir.dispense_json(
                each if passes else replace(each, marks=()),
                patient,
                codes,
                at=at,
                encounter=encounter,
                booking=number,
                infusion=bags.get(each.ordered.infusion, b""),
                billing=billing_json(self._node.desk, each, source, encounter),
                because=why,
            )
            with written.following(origin_of(each.ordered)):
                written.offer(raw)
            if each.row is not None and number:
                when = {"source": source, "day": (day - DAY_ZERO).days, "patient": patient}
                when["moment"] = self.loose.moment_of(each.row.code, at, returned)
                written.local += self.loose.rows(number, each.row.code, each.lots, **when)  # type: ignore[arg-type]
            elif each.row is not None or each.unread_line:
                written.afterwards.append(self.loose.note_undeducted)
            if not passes:
                written.offer(
                    fhir.warning_json(each, patient, at=at, because=because, encounter=encounter)
                )
            given.append(each)
        return Giving(given=tuple(given), stopped=tuple(stopped))

    async def judge(
        self,
        patient: bytes,
        orders: Iterable[ProductOrder | MedicationOrder],
        *,
        extra: Sequence[bytes] = (),
        day: date | None = None,
        source: MovementEnd | None = None,
        opened: OpenedChart | None = None,
        returned: Shelved | None = None,
    ) -> tuple[CheckedMedicine, ...]:
        """Check medicines that are given together, against the chart and each other.

        ``extra`` are FHIR resources that are written with them, such as today's weight;
        ``opened`` is the record, if the caller has it; ``returned`` comes back to the stock.
        """
        products = [each for each in products_in(orders, self.row_of) if each.text]
        if not products:
            return ()
        day = day or clinic_today(self._node)
        await read_ahead(self._node.desk)
        opened = await without_courses(self._node, patient, products, opened)
        known, found = (
            await known_about(self._node, patient, day, extra, opened),
            list[CheckedMedicine](),
        )
        await hold_resource()  # the shelf, only now: reading the record may have waited
        is_of_today = day == clinic_today(self._node)
        for ordered, read in zip(products, with_infusions(products), strict=True):
            rest = self._running(known[0], ordered.added_to)
            one, order = self._planned(running_with(read, rest))
            order = replace(
                order,
                is_last=ordered is products[-1],
                is_repeat=ordered.is_repeat,
                could_repeat=is_of_today,
            )
            is_loose = not (ordered.elsewhere or ordered.pack)
            one = in_whole_bottles(self._node.desk, one, returned)
            lots, bad, gaps = (
                self.lots_for(one, day, source, returned) if is_loose else ((), [], ())
            )
            requests, unread = self._incomplete(one)
            more = [*bad, *requests, *self._of_clock(day), *against_dose(ordered)]
            beside, of_bag = with_infusion(known, ordered.added_to, products, self._named)
            whole, shared = self._checked(order, beside, more, (*unread, *gaps, *of_bag))
            whole, shared = doubting(whole, one), doubting(shared, one)
            weight = None if known[0].weigh_again else known[0].weight
            band = regimens.band_of(known[0].age, weight.value if weight else None)
            one = replace(one, ordered=ordered, whole=whole, shared=shared, lots=lots, band=band)
            found.append(await with_answers(self._node, patient, one, known, more, opened))
            known = also_taking(known, one, order)
        return tuple(found)

    def read(self, orders: Iterable[MedicationOrder]) -> list[list[ProductOrder]]:
        """Read orders by this place's list: for each, its medicine and then its additives."""
        groups = read_orders(orders, self.row_of)
        products = iter(with_infusions([one for each in groups for one in each]))
        return [[next(products) for _ in each] for each in groups]

    def _named(self, text: str) -> tuple[CheckedMedicine, CheckedOrder]:
        return self._planned(read_name(text, self.row_of))

    def _incomplete(self, one: CheckedMedicine) -> tuple[list[SafetyFinding], list[str]]:
        is_known = bool(one.row or self.ingredients(one.text))
        return incomplete(one, is_known=is_known)

    def _running(self, known: PatientFacts, name: str) -> Schedule | None:
        """What is left of the order of an infusion that is on the chart."""
        names = self._named(name)[1].words if name else ()
        return next((each.rest for each in known.taken if each.words[0] in names), None)

    async def screen(
        self,
        patient: bytes,
        order: CheckedOrder | ProductOrder | MedicationOrder | str,
        *,
        day: date | None = None,
        extra: Sequence[bytes] = (),
        found: Iterable[SafetyFinding] = (),
        opened: OpenedChart | None = None,
        beside: Iterable[ProductOrder] = (),
    ) -> CheckedMedicine:
        """Run the safety checks for a caller that manages its own stock: a prescription, a pack or
        a vaccine.

        Text is parsed as a typed medicine line. ``found`` adds the caller's own warnings about the
        lot or the timing. ``beside`` are medicines that go with it, and are not recorded yet.
        """
        entered, gaps = None, list[str]()
        if not isinstance(order, CheckedOrder):
            is_name = isinstance(order, str)  # of a pack or a record: nobody can enter it again
            given = MedicationOrder(medicine=order) if isinstance(order, str) else order
            one, order = self._planned(next(products_in([given], self.row_of)))
            entered = one if one.is_typed and not is_name else replace(one, unread_line="")
            if not (one.is_typed and is_name):
                requests, gaps = self._incomplete(entered)
                found = (*found, *requests)
        row = None if order.is_vaccine else self.row_of(order.medicine)
        order = replace(order, substances=row.ingredients, product=row.code) if row else order
        day = day or clinic_today(self._node)
        known = await known_about(self._node, patient, day, extra, opened)
        for each in beside:
            known = also_taking(known, *self._planned(each))
        whole, shared = self._checked(order, known, [*found, *self._of_clock(day)], gaps)
        if entered:
            whole, shared = doubting(whole, entered), doubting(shared, entered)
        named = only_named(order.medicine)
        return CheckedMedicine(
            ordered=named, text=order.medicine, whole=whole, shared=shared, row=row
        )

    async def survey(
        self, patient: bytes, orders: Iterable[CheckedOrder], *, day: date
    ) -> list[Checked]:
        """Run the safety checks on several alternative medicines, each by itself."""
        orders, tables = list(orders), self.tables
        known = (await known_about(self._node, patient, day, ()))[0] if orders else PatientFacts()
        return [check_order_safety(order, known, tables) for order in orders]

    def _planned(self, ordered: ProductOrder) -> tuple[CheckedMedicine, CheckedOrder]:
        """An order, and what the checks take from it; nothing is checked yet."""
        if ordered.portion:
            return planned_ingredient(ordered, ordered.portion, self.rows().values())
        one = planned(ordered)
        return one, for_checks(one.regimen, one.text, one.row, is_new=False, is_direct=True)

    def lots_for(
        self,
        one: CheckedMedicine,
        day: date,
        source: MovementEnd | None = None,
        returned: Shelved | None = None,
    ) -> tuple[Lots, list[SafetyFinding], tuple[str, ...]]:
        """Choose the lots of unserialized stock for a medicine; also returns warnings, and what
        could not be checked.
        """
        return chosen_lots(self, one, day, source or self.loose.store, returned)

    def _of_clock(self, day: date) -> list[SafetyFinding]:
        """Ages, weeks and expiry rest on the day, so a doubt of today's date is a question."""
        doubts = doubts_of_today(self._node) if day == clinic_today(self._node) else ()
        return [SafetyFinding(level=FindingLevel.ASK, text=text) for text in doubts]

    def _checked(
        self,
        order: CheckedOrder,
        known: tuple[PatientFacts, PatientFacts],
        more: list[SafetyFinding],
        gaps: Sequence[str],
    ) -> tuple[Checked, Checked]:
        """By all that opens here, and as others may read it."""
        tables = self.tables
        whole = shared = check_steps(order, lambda e: check_order_safety(e, known[0], tables)).plus(
            more, gaps
        )
        if known[0] != known[1]:
            of_open = check_steps(order, lambda e: check_order_safety(e, known[1], tables))
            shared = for_others(whole, of_open.plus(more, gaps))
        return whole, shared.as_written()

    def agreed(self, second: Sequence[Signer], said: Sequence[str]) -> tuple[Countersignature, ...]:
        """Get a second person's signature for overriding a warning; ``said`` is the patient,
        medicine, findings and reason.

        Raises ``Invalid`` if it is the first person, or somebody who may not prescribe.
        """
        node, message = self._node, labelled_digest("prescription", cbor.encode([*map(str, said)]))
        for person in second:
            if person.person == node.sessions._actor:
                raise Invalid("a second person must sign, but you chose your own account")
            others = {each.person for each in node.sessions._staff()}
            if person.person in others - {
                e.person for e in node.sessions._device_staff.colleagues(PRESCRIBER_ROLES)
            }:
                raise Invalid("the second person needs the role of a prescriber")
            unable = qualification_fault(
                node.state(), person.person, "prescribe", node.desk.now_ms()
            )
            if unable is not None:
                raise Invalid(say("the second person may not prescribe: {0}", unable.meaning))
        return tuple(person.countersign(node.network, PURPOSE, message) for person in second)

    def seconded(self, second: Sequence[Signer], judged: CheckedMedicine) -> str:
        """The second signer of an override, for its note.

        Raises ``Invalid`` as ``agreed`` does.
        """
        self.agreed(second, (judged.text, *judged.against))
        who = second[0].person
        return say(" (agreed: {0})", self._node.desk.staff().get(who) or who.hex()[:16])

    async def review(
        self,
        written: RecordBatch,
        patient: bytes,
        resources: Sequence[bytes],
        *,
        at: str,
        encounter: Mapping[str, Any] | None = None,
        opened: OpenedChart | None = None,
    ) -> tuple[str, ...]:
        """Run the safety checks on FHIR resources that record a medicine or vaccine as given, such
        as a form's. Warnings are added to the batch ``written``, and returned.
        """
        read = [await parse_record(raw) for raw in resources]
        others = [raw for raw, e in zip(resources, read, strict=True) if not fhir.given_in(e)]
        day, reported = date.fromisoformat(at[:10]), list[str]()
        if len(others) < len(resources):
            written.afterwards.append(self.loose.note_undeducted)
        for members in read:
            for name, order in self.orders_in(members):
                judged = await self.screen(patient, order, day=day, extra=others, opened=opened)
                found = [was_given(name, text) for text in judged.against]
                if new := [each for each in found if each not in reported]:
                    with suppress(Denied, NotFound):
                        written.add(fhir.warning_json(judged, patient, at=at, encounter=encounter))
                    reported += new
        return tuple(reported)

    def orders_in(
        self, members: Mapping[str, Any]
    ) -> list[tuple[str, CheckedOrder | ProductOrder | str]]:
        """What a resource says was given: its name, with each dose or else by that name alone."""
        if (given := fhir.given_in(members)) is None:
            return []
        name, is_vaccine = given
        if is_vaccine:
            return [(name, self._node.hooks.vaccine_order(name))]
        return [(name, each) for each in doses_in(members, name, self.row_of)] or [(name, name)]

    async def review_stored(
        self, patient: bytes, resources: Sequence[Resource], records: Container[bytes]
    ) -> int:
        """Put on the day's list what speaks against the medicines and vaccines that a program has
        just stored in ``records``, and note that they have lowered no stock.
        """
        if any(each.type in fhir.GIVEN for each in resources):
            await self.loose.note_undeducted()
        return await self.review_arrived(patient, resources, records)

    async def review_arrived(
        self, patient: bytes, resources: Sequence[Resource], records: Container[bytes]
    ) -> int:
        """Put warnings about another system's current medicines on the day's list; count those."""
        return await review_arrived(self._node, patient, resources, records)

    async def report(self, patient: bytes, judged: CheckedMedicine, because: str) -> None:
        """Put medicines that were given despite unreviewed warnings on the day's list.

        If the patient's medicines are confidential, only the note on the dispensing record is kept.
        """
        with suppress(Denied, NotFound):
            written = RecordBatch(self._node, patient)
            written.add(self.warning(patient, judged, because))
            await written.write()

    def warning(
        self,
        patient: bytes,
        judged: CheckedMedicine,
        because: str,
        encounter: Mapping[str, Any] | None = None,
    ) -> bytes:
        """The FHIR resource that puts a medicine's findings on the day's list."""
        at = local_time(self._node.desk.now_ms())
        return fhir.warning_json(judged, patient, at=at, because=because, encounter=encounter)

    @act(DISPENSING_ROLES, example="77c0", reads_to="decide")
    async def undo(self, record: Record) -> Receipt:
        """Undo a medicine or infusion that was never given, and return it to the stock."""
        entry = self._node.find(record)
        opened = await self._node.patients._opened(entry) if entry is not None else None
        if entry is None or opened is None or opened[0] != "MedicationDispense":
            raise NotFound("that record is not a medicine that was given here")
        patient, dispense = entry.envelope.subject, await parse_record(opened[1])
        return await self.withdraw(patient, record, dispense, reason="typing-error")

    async def withdraw(
        self, patient: bytes, record: bytes, dispense: Mapping[str, Any], *, reason: str
    ) -> Receipt:
        """Retract a dispensing record, with the rest of its infusion if any, and restock it."""
        return await dispense_reversal.withdraw(
            self._node, patient, record, dispense, reason=reason
        )

    @act(STOCK_ROLES, does="Save")
    async def book(self) -> GivenBooked:
        """Deduct today's dispensed medicines from the stock now, instead of at night."""
        return GivenBooked(await upkeep.book_all(self._node))

    async def keep(self) -> None:
        """Background task: enter medicines given on earlier days in the stock book."""
        await upkeep.keep(self._node)

    async def book_earlier_days(self) -> None:
        """Write the loose goods and packs that patients got before today."""
        await upkeep.book_earlier_days(self._node)

    # --- the clinical rules -----------------------------------------------------------------

    @act(ALL_STAFF, example="warfarin", words=formatters.rules)
    def rules(
        self,
        text: Annotated[str, Says(help="a substance, a test or a rule's id", limit=80)] = "",
        *,
        kind: Annotated[RuleKind | None, Says(help="only rules of this kind")] = None,
        unconfirmed: Annotated[bool, Says(help="only rules that nobody has confirmed")] = False,
    ) -> RulesFound:
        """List the clinical rules that apply here, each with its source and who confirmed it."""
        return self.rulebook.find(text, kind, unconfirmed=unconfirmed)

    @act(ALL_STAFF, name="save-rules", example="rules.xlsx", does="Save")
    async def save_rules(
        self,
        file: Annotated[
            Path, Says(help="the file name, ending in .xlsx or .csv", form="new", find=local_path)
        ],
    ) -> RulesSaved:
        """Save the clinical rules as a workbook, to edit and load again."""
        return await self.rulebook.save(file)

    @act(RULE_OWNERS, name="load-rules", example="rules.xlsx", words=formatters.rules_loaded)
    async def load_rules(
        self,
        table: Annotated[
            str, Says(form="table", sheet=SHEET, limit=CHARS_MAX, help="a spreadsheet of rules")
        ],
    ) -> RulesLoaded:
        """Load changed clinical rules from a workbook, for all villages.

        For an authority, a county or a regulator. All other rules stay; `withdrawn` ends one.
        """
        return await self.rulebook.load(table)

    @act(
        RULE_OWNERS,
        name="confirm-rules",
        example="'Dr Hla Hla' --rule pregnancy.warfarin",
        words=formatters.rules_loaded,
        does="Confirm",
    )
    async def confirm_rules(
        self,
        by: Annotated[
            str, Says(help="the person who checked these rules and takes responsibility", limit=160)
        ],
        *,
        rules: Annotated[
            OneOrMore[str],
            Says(
                option="rule", help="the rule's id, as shown by `medicines rules`", items=RULES_MAX
            ),
        ] = (),
    ) -> RulesLoaded:
        """Confirm clinical rules as they are now, for all villages.

        For an authority, a county or a regulator. `ID@SEAL` is refused if the rule has changed
        since it was listed with that seal. Name at least one rule (``--rule``): with none, it
        confirms nothing and raises ``Invalid``.
        """
        return await self.rulebook.confirm(by, rules)

    # --- the starter set --------------------------------------------------------------------

    @act(ALL_STAFF, words=formatters.starter)
    def starter(self) -> StarterSet:
        """Show which of the default clinical tables are in use, unconfirmed or missing."""
        lines = starter_set.starter_status(self._node)
        country = country_at(self._node.state(), self._place).code
        lying = self.loose.lying(self.loose.store)
        is_loose = bool(lying) and not self.rows().keys().isdisjoint(lying)
        stocked = is_loose or bool(self._node.hooks.lots_of_packs())
        return StarterSet(parts=lines, stocked=stocked, country=country)

    @act(ADMIN_ROLES, example="cn", does="Save", reads_to="decide")
    async def country(
        self,
        country: Annotated[str, Says(help="the country's two-letter code, or general", limit=16)],
    ) -> Receipt:
        """Choose this facility's country, which decides ID number formats and the starter set.

        A part of the starter set that changes by it is unconfirmed again.
        """
        if (code := country.strip().lower()) not in countries():
            raise Invalid(
                "country: there is no data for that country",
                hint=say("one of {0}", ", ".join(countries())),
                field="country",
            )
        return await self._node.desk.submit(StarterAdopt(parts=(choice_of(code),)))

    @act(STOCK_ROLES, does="Use the starter set", reads_to="decide")
    async def adopt(self) -> Receipt:
        """Load the starter set: medicines, illnesses, vaccinations and refrigerator limits.

        Its rules for the safety checks hold without this. All of it is unconfirmed until a
        clinician of this place confirms it. What an authority publishes counts first.
        """
        state = self._node.state()
        return await starter_set.adopt(
            self._node,
            {part: starter.confirmed_by(state, self._place, part) or "" for part in StarterPart},
        )

    @act(PRESCRIBER_ROLES, example="medicines 'Dr Hla Hla'", does="Confirm", reads_to="decide")
    async def confirm(
        self,
        part: Annotated[StarterPart, Says(help="which table of the starter set")],
        by: Annotated[
            str, Says(help="the person who checked this table and takes responsibility", limit=160)
        ],
    ) -> Receipt:
        """Confirm a part of the starter set for this facility; for clinicians only."""
        return await starter_set.confirm(self._node, part, by)
