"""One list of medicines, and one gate through which every medicine and vaccine is given.

``rules.py`` and ``formulary.py`` are the list, ``starter.py`` what ships with the program, and
``names.py`` gives words their codes.
``checks`` says what speaks against a medicine, by ``rulebook`` and the chart
(``patient_facts.py``); ``gate.py`` what it takes to pass. ``lots/stock_deductions.py`` lowers the
stock. ``service.py`` is ``node.medicines``, which visits, prescriptions, the counter, the store,
phones and forms call.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import MEDICINES, Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.supply.medicines.argument_types import (
        AlreadyGiven,
        ByRoute,
        Evening,
        HowOften,
        IsCourse,
        Lasting,
        OverrideReason,
        SecondSigners,
        SkinTested,
        asked_for,
        with_options,
    )
    from p2pmed.medical.supply.medicines.bill_details import donated_units
    from p2pmed.medical.supply.medicines.carriers import AssignedTests
    from p2pmed.medical.supply.medicines.chart_loader import known_about, open_for_checks
    from p2pmed.medical.supply.medicines.checked_product import (
        CheckedProduct,
        checked_of,
        product_in,
    )
    from p2pmed.medical.supply.medicines.checks import (
        ALLERGY_QUESTION,
        Checked,
        CheckedOrder,
        SafetyFinding,
    )
    from p2pmed.medical.supply.medicines.checks.conditions import ADULT_GRAMS
    from p2pmed.medical.supply.medicines.checks.findings import (
        CLOSED_MEDICINES,
        OTHER_STOCK_UNIT,
        is_caveat,
    )
    from p2pmed.medical.supply.medicines.checks.patient import FREE_COMPLAINTS
    from p2pmed.medical.supply.medicines.dispensed_lots import (
        BILL,
        BILL_BYTES,
        GTIN_SYSTEM,
        bill_json,
        bill_name,
        donated_in,
        donated_json,
        lots_in,
        new_bill,
    )
    from p2pmed.medical.supply.medicines.dosing.dosage import (
        STEPS_MAX,
        amount_json,
        course_json,
        dosages_json,
        is_unedited,
        order_from,
    )
    from p2pmed.medical.supply.medicines.dosing.quantities import (
        NUMBER,
        PARTS,
        SWALLOWED_UNITS,
        Unit,
        generic,
        how_often,
        number_text,
        parse_exact_number,
        says_form,
        strength_of,
        unit_for,
        unit_in_medicine_name,
    )
    from p2pmed.medical.supply.medicines.dosing.regimens import proposals, suitable
    from p2pmed.medical.supply.medicines.earlier.old_items import (
        STOCK_BOOK,
        code_for,
        is_counted_in,
        is_outer_pack,
        is_word_of,
    )
    from p2pmed.medical.supply.medicines.earlier.old_orders import order_in_json
    from p2pmed.medical.supply.medicines.entry import (
        ADDITIVE,
        FIELDS,
        NOTHING_TO_PRESCRIBE,
        order_of_row,
    )
    from p2pmed.medical.supply.medicines.fhir import (
        LOT,
        MEDICINE_LIST_SYSTEM,
        answered,
        dispense_json,
        given_in,
        is_deducted,
        is_dispense_done,
        is_from_its_order,
        named_lot,
        order_extensions,
        pack_members,
        pack_text,
        reordered,
        reworded,
        unanswered,
    )
    from p2pmed.medical.supply.medicines.forms import (
        INFUSION,
        INJECTION,
        INSULIN,
        MICROGRAMS,
        Dose,
        DoseUnit,
        MedicineProduct,
        Route,
        container_of,
        product_named,
        with_container,
    )
    from p2pmed.medical.supply.medicines.gate import (
        CONSIDERED,
        REASON,
        REASON_AND_SECOND,
        Against,
        BarredLot,
        CheckedMedicine,
        Giving,
        quoted,
    )
    from p2pmed.medical.supply.medicines.infusions import (
        WAITS,
        WAITS_FOR_ADDITIVE,
        infusions_in,
        stored_infusions,
        with_infusions,
        with_whole_infusions,
    )
    from p2pmed.medical.supply.medicines.ingredients import portion_text
    from p2pmed.medical.supply.medicines.joined_medicines import apart, must_be_one
    from p2pmed.medical.supply.medicines.lots.booking_numbers import BOOKING, booking_of
    from p2pmed.medical.supply.medicines.matching import (
        ProductFinder,
        must_be_of_its_form,
        names_a_pack,
        names_other_form,
    )
    from p2pmed.medical.supply.medicines.name_spelling import herb_key, lower_unaccented
    from p2pmed.medical.supply.medicines.names import (
        OTHER_MEDICINE_CODE,
        MedicineResolver,
        all_allergens,
        all_substances,
        allergens_in,
        kept_name,
        medicine_name,
        medicine_names_of,
        shipped_substances,
        spellings_of,
        substances_named_in,
    )
    from p2pmed.medical.supply.medicines.objections import sentences, was_given
    from p2pmed.medical.supply.medicines.order_figures import (
        NO_UNIT,
        doubting,
        for_checks,
        not_understood,
        planned,
        slips,
        unread_gaps,
    )
    from p2pmed.medical.supply.medicines.order_reader import (
        MedicineLookup,
        counted_in,
        must_agree,
        product_of,
        read_medicine_order,
        read_name,
        read_orders,
        read_part,
        timing_conflict,
    )
    from p2pmed.medical.supply.medicines.order_values import (
        Additive,
        DoseStep,
        MedicationOrder,
        OrderedProduct,
        PrescriptionTerms,
        exact_number,
    )
    from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
    from p2pmed.medical.supply.medicines.orders import Frequency, MedicineOrder, SkinTest
    from p2pmed.medical.supply.medicines.parts import (
        Part,
        additive_of,
        infusions_of,
        joined,
        orders_from,
        parts_in,
    )
    from p2pmed.medical.supply.medicines.repeats import (
        answered_before,
        marks_in,
        marks_json,
        marks_of,
        with_answers,
    )
    from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
    from p2pmed.medical.supply.medicines.rulebook.changes import RuleChange, change_lines
    from p2pmed.medical.supply.medicines.rulebook.in_force import law_at, safety_rules_at
    from p2pmed.medical.supply.medicines.rules import (
        JOINED,
        NAME_CHARS_MAX,
        ROWS_MAX,
        Medicine,
        MedicineList,
        MedicineRecall,
        joined_to,
        pack_name,
        written_row,
    )
    from p2pmed.medical.supply.medicines.shared_answers import (
        bodies_of,
        line_answers,
        pack_answer,
        units_in_pack,
    )
    from p2pmed.medical.supply.medicines.shipped_tables import read_ahead
    from p2pmed.medical.supply.medicines.starter import StarterPart, confirmed_by, groups_of
    from p2pmed.medical.supply.medicines.stored_medication import (
        PACK_SYSTEM,
        StoredMedicine,
        as_entered,
        entered_in,
        is_free_text,
        is_repeatable,
        medicine_order_in,
        with_days,
    )
    from p2pmed.medical.supply.medicines.table_file import SHEET, example, read_table, undefined
    from p2pmed.medical.supply.medicines.table_import.spare_columns import (
        is_pack_size,
        may_say_packs,
        refuse_unread_packs,
        without_pack,
    )
    from p2pmed.medical.supply.medicines.tables import FindingLevel, Substance, substances
    from p2pmed.medical.supply.medicines.unlisted_units import unit_of_unlisted

__all__ = [
    "ADDITIVE",
    "ADULT_GRAMS",
    "ALLERGY_QUESTION",
    "BILL",
    "BILL_BYTES",
    "BOOKING",
    "CLOSED_MEDICINES",
    "CONSIDERED",
    "FIELDS",
    "FREE_COMPLAINTS",
    "FUNCTION",
    "GTIN_SYSTEM",
    "INFUSION",
    "INJECTION",
    "INSULIN",
    "JOINED",
    "LOT",
    "MEDICINE_LIST_SYSTEM",
    "MICROGRAMS",
    "NAME_CHARS_MAX",
    "NOTHING_TO_PRESCRIBE",
    "NO_UNIT",
    "NUMBER",
    "OTHER_MEDICINE_CODE",
    "OTHER_STOCK_UNIT",
    "PACK_SYSTEM",
    "PARTS",
    "REASON",
    "REASON_AND_SECOND",
    "ROWS_MAX",
    "SHEET",
    "STEPS_MAX",
    "STOCK_BOOK",
    "SWALLOWED_UNITS",
    "WAITS",
    "WAITS_FOR_ADDITIVE",
    "Additive",
    "Against",
    "AlreadyGiven",
    "AssignedTests",
    "BarredLot",
    "ByRoute",
    "Checked",
    "CheckedMedicine",
    "CheckedOrder",
    "CheckedProduct",
    "Dose",
    "DoseStep",
    "DoseUnit",
    "Evening",
    "FindingLevel",
    "Frequency",
    "Giving",
    "HowOften",
    "IsCourse",
    "Lasting",
    "MedicationOrder",
    "Medicine",
    "MedicineList",
    "MedicineLookup",
    "MedicineOrder",
    "MedicineProduct",
    "MedicineRecall",
    "MedicineResolver",
    "OrderedProduct",
    "OverrideReason",
    "Part",
    "PrescriptionTerms",
    "ProductFinder",
    "ProductOrder",
    "Route",
    "RuleBook",
    "RuleChange",
    "SafetyFinding",
    "SecondSigners",
    "SkinTest",
    "SkinTested",
    "StarterPart",
    "StoredMedicine",
    "Substance",
    "Unit",
    "additive_of",
    "all_allergens",
    "all_substances",
    "allergens_in",
    "amount_json",
    "answered",
    "answered_before",
    "apart",
    "as_entered",
    "asked_for",
    "bill_json",
    "bill_name",
    "bodies_of",
    "booking_of",
    "change_lines",
    "checked_of",
    "code_for",
    "confirmed_by",
    "container_of",
    "counted_in",
    "course_json",
    "dispense_json",
    "donated_in",
    "donated_json",
    "donated_units",
    "dosages_json",
    "doubting",
    "entered_in",
    "exact_number",
    "example",
    "for_checks",
    "generic",
    "given_in",
    "groups_of",
    "herb_key",
    "how_often",
    "infusions_in",
    "infusions_of",
    "is_caveat",
    "is_counted_in",
    "is_deducted",
    "is_dispense_done",
    "is_free_text",
    "is_from_its_order",
    "is_outer_pack",
    "is_pack_size",
    "is_repeatable",
    "is_unedited",
    "is_word_of",
    "joined",
    "joined_to",
    "kept_name",
    "known_about",
    "law_at",
    "line_answers",
    "lots_in",
    "lower_unaccented",
    "marks_in",
    "marks_json",
    "marks_of",
    "may_say_packs",
    "medicine_name",
    "medicine_names_of",
    "medicine_order_in",
    "must_agree",
    "must_be_of_its_form",
    "must_be_one",
    "named_lot",
    "names_a_pack",
    "names_other_form",
    "new_bill",
    "not_understood",
    "number_text",
    "open_for_checks",
    "order_extensions",
    "order_from",
    "order_in_json",
    "order_of_row",
    "orders_from",
    "pack_answer",
    "pack_members",
    "pack_name",
    "pack_text",
    "parse_exact_number",
    "parts_in",
    "planned",
    "portion_text",
    "product_in",
    "product_named",
    "product_of",
    "proposals",
    "quoted",
    "read_ahead",
    "read_medicine_order",
    "read_name",
    "read_orders",
    "read_part",
    "read_table",
    "refuse_unread_packs",
    "reordered",
    "reworded",
    "safety_rules_at",
    "says_form",
    "sentences",
    "shipped_substances",
    "slips",
    "spellings_of",
    "stored_infusions",
    "strength_of",
    "substances",
    "substances_named_in",
    "suitable",
    "timing_conflict",
    "unanswered",
    "undefined",
    "unit_for",
    "unit_in_medicine_name",
    "unit_of_unlisted",
    "units_in_pack",
    "unread_gaps",
    "was_given",
    "with_answers",
    "with_container",
    "with_days",
    "with_infusions",
    "with_options",
    "with_whole_infusions",
    "without_pack",
    "written_row",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="medicines",
    help="find, check and give medicines, and load the starter set",
    service="p2pmed.medical.supply.medicines.service:Medicines",
    attribute="medicines",
    public=True,
    places=MEDICINES,
    context="records",
    needs=("charts", "codes", "erasure", "timelines"),
    kinds=(
        "p2pmed.medical.supply.medicines.rules",
        "p2pmed.medical.supply.medicines.rulebook.rule",
    ),
    views=("p2pmed.medical.supply.medicines.views:RECALLED",),
    has_state_views=True,
    tasks=(
        "p2pmed.medical.supply.medicines.upkeep:keep",
        "p2pmed.medical.supply.medicines.upkeep:follow_notes",
        "p2pmed.medical.record.access.shared_rows:keep_sending",
    ),
    hears=("p2pmed.medical.record.access.concurrent_writes:note_arrivals",),
    pages=(
        "p2pmed.medical.supply.medicines.pages:add_medicine_pages",
        "p2pmed.medical.supply.medicines.rulebook.pages:add_rule_pages",
    ),
    local=tuple(
        f"p2pmed.medical.supply.medicines.{e}"
        for e in ("table_import.known_products", "dosing.regimens", "repeats")
    ),
    hooks=("resolver", "p2pmed.medical.supply.medicines.lots.stock_deductions:shelf_notes"),
)
