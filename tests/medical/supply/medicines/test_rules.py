"""What holds over all clinical rules, and when a check may be clear."""

from fractions import Fraction
from itertools import product

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from p2pmed.errors import Invalid
from p2pmed.functions.sheet_files import file_of
from p2pmed.medical import catalogue
from p2pmed.medical.patient.chart import Age
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks import CheckedOrder, check_order_safety
from p2pmed.medical.supply.medicines.patient_facts import Allergy, Measured, PatientMedicine
from p2pmed.medical.supply.medicines.rulebook.changes import changes_between
from p2pmed.medical.supply.medicines.rulebook.in_force import book_of
from p2pmed.medical.supply.medicines.rulebook.rule import LIMITS, RuleKind, RuleRoute, new_rule
from p2pmed.medical.supply.medicines.rulebook.rule_sentences import rule_text, source_of
from p2pmed.medical.supply.medicines.rulebook.sheet import table_of
from p2pmed.medical.supply.medicines.rulebook.workbook_reader import read_rules
from p2pmed.medical.supply.medicines.table_file import read_table
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.values import replace as changed
from tests.medical.supply.medicines.guideline_doses import level, order, patient

BOOK = starter.substances("", "cn")
RULES = list(BOOK.rules.values())
ADULT, CHILD = patient(70, 480), patient(12, 24)


def outcome(name, wanted, known, book=BOOK):
    return next(
        each.outcome for each in check_order_safety(wanted, known, book).checks if each.name == name
    )


def ill(known, code):
    return changed(known, illnesses=(catalogue.Diagnosis(words=code, codes=(code,)),))


def with_egfr(known, value):
    return changed(known, results={"egfr": Measured(value=Fraction(value), day="2027-03-01")})


def loaded(text, book=BOOK):
    return read_rules(text, book, BOOK.rules, catalogue.shipped_catalogue("cn"))[0]


def test_no_dose_that_is_held_for_an_adult_passes_for_a_child():
    """Just over each adult's limit of each substance, by each route."""
    routes = {RuleRoute.INJECTED: "im", RuleRoute.RECTAL: "rectal", RuleRoute.INHALED: "inhaled"}
    rules = [e for e in BOOK.of_kind(RuleKind.DOSE) if not e.months_to and not e.in_iu]
    tried = 0
    for rule, limit in product(rules, LIMITS):
        most = getattr(rule, limit) * (70 if limit.endswith("kg") else 1)
        route = routes.get(rule.route, "oral")
        wanted = order(rule.of, route, most * 1.01 / 1_000, 1)
        if most and outcome("dose", wanted, ADULT) == "found":
            tried += 1
            assert all(level(wanted, e) for e in (CHILD, patient(60, 150))), (rule.id, limit)
    assert tried > 200


def test_no_other_finding_of_an_adult_is_lost_for_a_child():
    """Illnesses, results and kidneys."""
    for rule in RULES:
        code = next((e for e in BOOK if rule.of in BOOK.classes_of(e)), rule.of)
        if rule.kind is RuleKind.ILLNESS:
            name, child = "illnesses", ill(CHILD, rule.others[0])
        elif rule.kind is RuleKind.KIDNEYS:
            name, child = "kidneys", with_egfr(CHILD, rule.egfr_under - 1)
        elif rule.kind is RuleKind.RESULT:
            value = Fraction(rule.over + 1 if rule.over else rule.under - 1, 1_000)
            result = {rule.others[0]: Measured(value=value, day="2027-03-01")}
            name, child = "test results", changed(CHILD, results=result)
        else:
            continue
        assert outcome(name, order(code, "oral", 1, 1), child) == "found", rule.id


@settings(max_examples=15, deadline=None)
@given(st.lists(st.sampled_from(RULES), min_size=1, max_size=5, unique=True), st.booleans())
def test_loading_rules_never_removes_another(rules, is_withdrawn):
    """Whether they are changed or withdrawn; and the preview names just them."""
    new = [replace(each, source="County", withdrawn=is_withdrawn) for each in rules]
    after = book_of([loaded(file_of(table_of(new), "csv").decode("utf-8-sig"))], "", "cn")
    named = {each.id for each in rules}
    assert all(after.rules[e.id] == e for e in RULES if e.id not in named)
    assert {each.id for each in changes_between(BOOK.rules, after.rules)} == named


def test_an_interaction_that_is_named_the_other_way_reads_the_same():
    old = next(e for e in RULES if e.kind == "interaction" and len({e.of, *e.others}) == 2)
    new = replace(old, of=old.others[0], others=(old.of,))
    [change] = changes_between({old.id: old}, {old.id: new})
    assert (change.change, change.after) == ("changed", change.before)


def test_a_line_without_an_id_changes_no_rule_and_an_absent_column_no_cell():
    """Each dose rule as a new line with another limit, and by its id with few columns."""
    doses = list(
        {(e.of, e.months_from, e.months_to): e for e in BOOK.of_kind(RuleKind.DOSE)}.values()
    )
    head, *lines = table_of(replace(e, most_day=7_000, source="County") for e in doses)
    text = file_of([head, *(["", *line[1:]] for line in lines)], "csv").decode("utf-8-sig")
    after = book_of([loaded(text)], "", "cn")
    assert {each.change for each in changes_between(BOOK.rules, after.rules)} == {"new"}
    assert loaded(text, after) == []
    few = "id;kind;of;most_day\n" + "\n".join(f"{e.id};dose;{e.of};7,5" for e in doses)
    for old, new in zip(doses, loaded(few), strict=True):
        assert new == replace(old, most_day=7_500, source="", place="")


def test_a_released_table_s_dose_leaves_the_rules_of_other_ranges():
    """The newborns' limit is within the row's ages, and is not named by it."""
    row = {"code": "paracetamol", "doses": [{"months_to": 144, "most_mg_kg_day": 600}]}
    after = book_of([read_table({"source": "County", "substances": [row]}).substances], "", "cn")
    assert [e.id for e in RULES if after.rules.get(e.id) != e] == ["dose.paracetamol.0-144m"]


def test_a_check_that_no_source_covers_still_names_its_rule():
    """Programs have read it there since it was called clear."""
    checks = check_order_safety(order("ibuprofen", "oral", 200, 1), ill(ADULT, "L40"), BOOK).checks
    [illnesses] = [each for each in checks if each.name == "illnesses"]
    assert (illnesses.outcome, illnesses.rule[:9]) == ("unknown", "check for")
    assert "K25" in illnesses.rule


def test_a_table_of_a_released_version_hides_nothing_that_it_does_not_name():
    """Each substance gets a row with one interaction; warfarin's stands under another code."""
    pair = [{"with": "zinc", "level": "note", "effect": "nausea"}]
    rows = [{"code": code, "together": pair} for code in [*BOOK][:190] if code != "warfarin"]
    rows.append({"code": "coumarin", "names": ["Warfarin"], "together": pair})
    after = book_of([read_table({"source": "County", "substances": rows}).substances], "", "cn")
    assert all(after.rules[e.id] == e for e in RULES if "zinc" not in e.id)
    assert "interaction.warfarin.zinc" in after.rules


def test_a_released_table_s_dose_replaces_the_day_s_limit_and_not_the_single_one():
    """And the preview calls that loosened."""
    row = {"code": "paracetamol", "doses": [{"months_to": 144, "most_mg_kg_day": 90}]}
    after = book_of([read_table({"source": "County", "substances": [row]}).substances], "", "cn")
    assert not level(order("paracetamol", "oral", 180, 6), CHILD, after)
    assert level(order("paracetamol", "oral", 500, 1), CHILD, after) is FindingLevel.STOP
    assert changes_between(BOOK.rules, after.rules)[0].change in ("lost", "loosened")
    [told] = changes_between(BOOK.rules, after.rules)
    assert "15 mg/kg at one time" in told.after.replace("\u00a0", " ")


def test_the_saved_table_loads_as_no_change():
    """Every rule survives its line."""
    assert loaded(file_of(table_of(RULES), "csv").decode("utf-8-sig")) == []


def test_each_rule_is_worded_with_its_exact_numbers_and_its_source():
    """No two rules about one thing read alike, so nothing that applies is left out."""
    assert len({(each.of, rule_text(each)) for each in RULES}) == len(RULES)
    assert "0.5 mg in a day" in rule_text(BOOK.rules["dose.digoxin.216m"])
    assert all(each.place if each.source else source_of(each) == "no source" for each in RULES)


@pytest.mark.parametrize(
    ("name", "change", "expected"),
    [
        ("dose.gliclazide.144m", {"most_day": 3_200_000}, "loosened"),
        ("dose.gliclazide.144m", {"most_once": 0}, "loosened"),
        ("dose.gliclazide.144m", {"most_day": 160_000}, "changed"),
        ("dose.gliclazide.144m", {"months_from": 216}, "loosened"),
        ("dose.gliclazide.144m", {"route": RuleRoute.ORAL}, "loosened"),
        ("dose.gliclazide.144m", {"of": "glipizide"}, "lost"),
        ("dose.gliclazide.144m", {"confirmed_by": "Dr Hla"}, "confirmed"),
        ("pregnancy.warfarin", {"level": FindingLevel.ASK}, "loosened"),
        ("pregnancy.warfarin", {"weeks_to": 14}, "loosened"),
        ("kidneys.metformin.egfr30", {"egfr_under": 15}, "loosened"),
        ("kidneys.metformin.egfr30", {"egfr_under": 45}, "changed"),
        ("illness.quinine.i44.i45.i48", {"others": ("I44",)}, "loosened"),
        ("grave.potassium", {"over": 7_000}, "loosened"),
        ("grave.potassium", {"under": 2_000}, "loosened"),
    ],
)
def test_a_change_is_called_what_it_is(name, change, expected):
    """Whatever lets more pass is loosened."""
    after = {**BOOK.rules, name: replace(BOOK.rules[name], **change)}
    assert [each.change for each in changes_between(BOOK.rules, after)] == [expected]


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("kind,of,with\ninteraction,warfarine sodiun,zinc", "line 2: no substance"),
        ("kind,of,with\ninteraction,warfarin,paracetamoll", "no substance"),
        ("kind,of,most_day\ndose,zinc,0", "0 is not a valid limit"),
        ("kind,of,most_day\ndose,zinc,lots", "not a valid number"),
        ("kind,of,most_day,most_dya\ndose,zinc,5,5", "most_dya"),
        ("kind,of,most_day,level\ndose,zinc,5,stop", "has no level"),
        ("kind,of,months_to\ndose,zinc,12", "is needed"),
        ("kind,of,most_day,months_from,months_to\ndose,zinc,5,24,12", "ends before"),
        ("kind,of,most_day,kg_to\ndose,zinc,5,900", "kg_to: the value is too long"),
        (
            "kind,of,most_day\ndose,zinc,5\ndose,zinc,6",
            "line 3: the rule dose.zinc is listed twice",
        ),
        ("kind,of,with\nillness,zinc,asthma", "not a code in ICD-10"),
        ("kind,of,with,over\nresult,zinc,moonshine,5", "no test"),
        ("kind,of,with\ncomplete,zinc,everything", "nothing is called"),
        ("kind,of,with,hours\nnotify,moon fever,B,24", "no illness"),
        ("kind,of,withdrawn\nweekly,zinc,yes", "no rule has the id"),
    ],
)
def test_a_slip_in_a_workbook_is_named(text, cause):
    """None of them would do what its writer meant."""
    with pytest.raises(Invalid, match=cause):
        loaded(text)


def test_a_pharmacist_adds_a_substance_in_her_own_words():
    """Its ATC code puts it into its class, and decimal commas are read."""
    text = (
        "kind;of;with;most_day;source\nname;Ramipril;雷米普利;;\natc;雷米普利;c09aa05;;WHO\n"
        "dose;Ramipril;;2,5;Leaflet\ninteraction;Ramipril;华法林;;Leaflet\n"
    )
    book = book_of([loaded(text)], "", "cn")
    assert book["ramipril"].groups == ("ace-inhibitor",)
    assert "interaction.ramipril.warfarin" in book.rules
    wanted = CheckedOrder(medicine="雷米普利", daily=Fraction(3_000))
    assert "2½ mg" in check_order_safety(wanted, ADULT, book).found[0].text


def test_a_changed_rule_keeps_neither_confirmation_nor_citation():
    """They were given for another value."""
    old = replace(BOOK.rules["dose.gliclazide.144m"], confirmed_by="Dr Hla")
    text = file_of(table_of([replace(old, most_day=480_000)]), "csv").decode("utf-8-sig")
    [new] = loaded(text, book_of([[old]], "", "cn"))
    assert (new.most_day, new.confirmed_by, new.source) == (480_000, "", "")


@pytest.mark.parametrize(
    ("name", "wanted", "known", "expected"),
    [
        ("dose", order("gliclazide", "oral", 80, 2), ADULT, "clear"),
        ("dose", order("gliclazide", "oral", 320, 1), ADULT, "found"),
        ("dose", order("gliclazide", "oral", 80, 2), with_egfr(ADULT, 40), "unknown"),
        ("dose", order("methyldopa", "oral", 250, 2), ADULT, "unknown"),
        ("dose", order("nifedipine", "oral", 10, 2), ADULT, "unknown"),
        ("dose", order("metformin", "oral", 1_000, 3), with_egfr(ADULT, 31), "found"),
        ("dose", order("tramadol", "rectal", 50, 2), ADULT, "unknown"),
        ("dose", order("tramadol", "im", 200, 1), ADULT, "found"),
        ("dose", order("tramadol", "oral", 200, 1), ADULT, "clear"),
        ("dose", order("paracetamol", "oral", 180, 4), CHILD, "clear"),
        ("dose", order("paracetamol", "oral", 180, 4, daily=None), CHILD, "unknown"),
        ("dose", order("methyldopa", "oral", 4_000, 1, daily=None), ADULT, "found"),
        ("illnesses", order("ibuprofen", "oral", 200, 1), ill(ADULT, "L40"), "unknown"),
        ("illnesses", order("ibuprofen", "oral", 200, 1), ill(ADULT, "A98.4"), "found"),
        ("kidneys", order("metformin", "oral", 500, 1), with_egfr(ADULT, 80), "clear"),
        ("kidneys", order("ibuprofen", "oral", 200, 1), with_egfr(ADULT, 80), "unknown"),
        ("age", order("tetracycline", "oral", 1, 1), CHILD, "found"),
        ("age", order("tetracycline", "eye", 1, 1), CHILD, "unknown"),
    ],
)
def test_clear_needs_a_source_for_the_whole_question(name, wanted, known, expected):
    """Single dose, day, route and kidneys; a rule without a source clears nothing."""
    assert outcome(name, wanted, known) == expected


def test_weak_kidneys_without_a_rule_are_named_as_not_checked():
    """Healthy ones are not."""
    wanted = order("zinc", "oral", 20, 1)
    weak, well = (check_order_safety(wanted, with_egfr(ADULT, e), BOOK).unchecked for e in (59, 60))
    assert [each for each in weak if each not in well] == [
        "kidneys: no rule covers this medicine, so look it up"
    ]


def test_a_pair_without_a_rule_is_clear_only_if_both_are_complete():
    """A county's formulary may say so."""
    known = changed(ADULT, taken=(PatientMedicine(words=("Zinc",), days=5),))
    whole = [
        new_rule(kind=RuleKind.COMPLETE, of=code, others=("interactions",), source="Formulary")
        for code in ("zinc", "loratadine")
    ]
    books = (book_of([whole[:count]], "") for count in (1, 2))
    wanted = order("loratadine", "oral", 10, 1)
    assert [outcome("interactions", wanted, known, e) for e in books] == ["unknown", "clear"]


@pytest.mark.parametrize(
    ("allergy", "medicine", "expected"),
    [
        ("Doxycycline", "tetracycline", "found"),
        ("Carbamazepine", "phenobarbital", "found"),
        ("磺胺", "glipizide", "found"),
        ("Albendazole", "mebendazole", "found"),
        ("Fluconazole", "clotrimazole", "found"),
        ("Metronidazole", "miconazole", "unknown"),
        ("Aspirin", "paracetamol", "unknown"),
        ("Berberine", "paracetamol", "unknown"),
        ("Penicillin", "paracetamol", "clear"),
    ],
)
def test_an_allergy_is_clear_only_where_the_classification_parts_the_two(
    allergy, medicine, expected
):
    """One chemical subgroup is related, and one pharmacological subgroup is not known."""
    said = {"reaction": "", "grave": False, "mild": False, "year": "", "to_medicine": True}
    one = Allergy(words=(allergy,), concept={"text": allergy}, **said)
    known = changed(ADULT, allergies=(one,))
    assert outcome("allergies", order(medicine, "oral", 1, 1), known) == expected


def test_a_medicine_that_is_known_only_by_its_class_doubles_a_member():
    """消渴丸 holds glibenclamide."""
    known = changed(
        ADULT, taken=(PatientMedicine(words=("消渴丸",), substances=("sulfonylurea",), days=5),)
    )
    assert (
        outcome("the same medicine twice", order("glibenclamide", "oral", 5, 1), known) == "found"
    )


def test_a_child_s_dose_without_a_rule_is_a_question():
    """A cream, and a heavy teenager, get none."""
    wanted = order("bisoprolol", "oral", 5, 1)
    assert level(wanted, CHILD) is level(wanted, patient(35, 170)) is FindingLevel.ASK
    assert not level(wanted, patient(55, 170))
    assert not level(order("mupirocin", "skin", 5, 1), CHILD)


def test_international_units_and_fixed_combinations_have_limits():
    """Those of a combination are of its first strength."""
    vitamin = order("vitamin-a", "oral", 1, 1, once=None, daily=None, iu_once=Fraction(200_000))
    assert (level(vitamin, CHILD), level(vitamin, patient(8, 8))) == (
        FindingLevel.NOTE,
        FindingLevel.STOP,
    )
    parts = (Fraction(2_000_000), Fraction(400_000))
    tenfold = order("co-trimoxazole", "oral", 1, 1, once=None, daily=None, parts_once=parts)
    assert level(tenfold, CHILD) is FindingLevel.STOP


def test_every_numeric_test_has_a_grave_limit():
    """A bound such as "over 5" reaches no lower limit, and a child's creatinine has its own."""
    tests = catalogue.shipped_catalogue()
    assert all(BOOK.own(RuleKind.GRAVE, row.id) for row in tests.of("test") if row.units)
    for text, months, expected in (
        ("Haemoglobin: 38 g/L", 30, True),
        ("Haemoglobin: 7 g/dL", 300, True),
        ("Haemoglobin: 7.1 g/dL", 300, False),
        ("Haemoglobin: >5 g/dL", 300, False),
        ("血小板: 12 ×10^9/L", 300, True),
        ("Platelets: 12000 /uL", 300, True),
        ("Platelets: 250 ×10⁹/L", 300, False),
        ("白细胞: 0.6 10^9/L", 300, True),
        ("WBC: 7", 300, False),
        ("血钠: 115 mmol/L", 300, True),
        ("Sodium: 140", 300, False),
        ("Bilirubin: 12 mg/dL", 300, True),
        ("总胆红素: 12 μmol/L", 300, False),
        ("Potassium: 6", 300, True),
        ("Potassium: <7", 300, False),
        ("Creatinine: 200 umol/L", 30, True),
        ("Creatinine: 200 umol/L", 300, False),
    ):
        age = Age(youngest=months, oldest=months)
        assert BOOK.is_grave(catalogue.parse_lab_result(tests, text), age) is expected, text


def test_each_illness_rule_can_be_met_by_an_illness_of_the_catalogue():
    """Nobody has to know an ICD-10 code."""
    illnesses = catalogue.shipped_catalogue()
    codes = [row.code for row in illnesses.of("illness")]
    rules = (rule for code in BOOK for rule in BOOK.own(RuleKind.ILLNESS, code))
    assert not {e.others for e in rules if not any(code.startswith(e.others) for code in codes)}
    for name, code in (("白血病", "C95.9"), ("Leukaemia", "C95.9"), ("免疫缺陷", "D84.9")):
        assert illnesses.named(name, ("illness",)).code == code
