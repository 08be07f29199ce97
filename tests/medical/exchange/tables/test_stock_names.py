"""Items and lots that differ stay apart, whatever is shortened or skipped."""

from __future__ import annotations

import pytest

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.medical.supply.medicines.dosing.quantities import SWALLOWED_UNITS, Unit
from p2pmed.medical.supply.medicines.formulary import one_of
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.stockbook.queries import shelves, stock_items

from .test_loads import asked

FORCEPS = "Artery forceps stainless steel Halsted mosquito {} 14 cm"
LONG_NAMES = (
    FORCEPS,
    "Artery forceps of stainless steel for minor surgery {} with a long handle and a lock",
    "Forceps 14 cm, stainless steel, Halsted mosquito, {}",
)


def lots(node):
    return list(shelves(node.state(), own_place(node.desk)))


def stock(node):
    names = {each.item: each.name for each in stock_items(node.state())}
    return {names[each.item]: each.quantity for each in lots(node)}


async def load(node, *lines):
    text = "".join(f'"{name}",piece,{count},A\n' for name, count in lines)
    return await node.tables.load(
        "stock.opening", f"name,unit,quantity,lot\n{text}", choose=("name/long=yes",)
    )


@pytest.mark.parametrize("name", LONG_NAMES)
async def test_long_names_of_two_files_stay_two_items_and_are_found(opened_at, name):
    node, lines = await opened_at("Mu"), [(name.format("straight"), 5), (name.format("curved"), 7)]
    for line in lines:
        await load(node, line)
    await load(node, *reversed(lines), ("Tape", 1))
    await node.stock.receive(name.format("Curved"), "10", lot="A")
    assert sorted(stock(node).values()) == [1, 5, 17]


async def test_a_list_that_an_earlier_version_shortened_is_not_booked_twice(opened_at):
    node, short = await opened_at("Mu"), "Forceps 14 cm, stainless steel, Halsted…"
    await node.stock.opening(f'name,unit,quantity,lot\n"{short}",piece,5,A\n')
    await load(node, (LONG_NAMES[2].format("curved"), 5), ("Tape", 1))
    assert stock(node) == {short: 5, "Tape": 1}


async def test_two_listed_medicines_keep_the_words_in_which_they_differ(opened_at):
    node = await opened_at("Mu")
    name = "Ceftriaxone sodium powder for solution for {} injection 1 g".format
    for route in ("intravenous", "intramuscular"):
        await node.medicines.add(name(route))
    for route, count in (("intravenous", "5"), ("intramuscular", "7")):
        await node.stock.receive(name(route), count)
    assert stock(node) == {
        "Ceftriaxone so…intravenous injection 1 g": 5,
        "Ceftriaxone…intramuscular injection 1 g": 7,
    }


async def test_strengths_in_a_spare_column_are_asked_about_and_other_columns_named(opened_at):
    node = await opened_at("Mu")
    text = "name,Strength,quantity,unit,lot,Supplier\nWarfarin,1 mg,5,tablet,A,X\n"
    same, other = (f"{text}Warfarin,{each},7,tablet,B,Y\n" for each in ("1MG", "5 mg"))
    for each in (same, other):
        assert asked(await node.tables.preview("stock.opening", each, on_page=True)) == [
            "/unlisted"
        ]
    loaded = await node.tables.load("stock.opening", other, choose=("/unlisted=yes",))
    assert stock(node) == {"Warfarin 1 mg": 5, "Warfarin 5 mg": 7}
    assert "CAREFUL: columns that were not read: Supplier" in loaded.told


def two_dates(number):
    return (
        f"name,unit,quantity,lot,expiry\nSwab,piece,100,{number},2037-06-30\n"
        f"Swab,piece,50,{number},2038-12-31\n"
    )


@pytest.mark.parametrize("number", ["", "L1", "A" * 13])
async def test_a_delivery_joins_the_lot_of_its_own_date(opened_at, number):
    node = await opened_at("Mu")
    await node.stock.opening(two_dates(number))
    for count, day in (("10", "2038-12-31"), ("1", "2037-06-30")):
        assert not (await node.stock.receive("Swab", count, lot=number, expiry=day)).warnings
    dated = {day_text(each.expiry): each.quantity for each in lots(node)}
    assert dated == {"2037-06-30": 101, "2038-12-31": 60}


async def test_a_limit_is_named_as_the_cause(opened):
    node = await opened("Office", "county", "shan")
    with pytest.raises(Invalid, match="line 3: a lot number longer than 13 characters"):
        await node.stock.opening(two_dates("A" * 14))
    for length, said in ((80, "no medicine on the list"), (81, "longer than 80 characters")):
        with pytest.raises(Invalid, match=said):
            await node.prices.publish(f"name,amount,currency\n{'Z' * length},1,CNY\n")


async def test_a_column_of_words_is_no_misspelt_date(opened):
    prices = (await opened("Office", "county", "shan")).prices
    text = "gtin,amount,currency,Form\n09506000134352,2.50,CNY,{}\n"
    assert (await prices.publish(text.format("tablet"))).left_out.columns == ("Form",)
    with pytest.raises(Invalid, match="nothing is called 'form'"):
        await prices.publish(text.format("1 March 2037"))


async def test_a_shortened_name_keeps_its_size_and_the_load_says_so(opened_at):
    node, short = await opened_at("Mu"), "Suture polyglactin 910 braided absor…2-0"
    loaded = await load(node, ("Suture polyglactin 910 braided absorbable, size 2-0", 5))
    assert stock(node) == {short: 5}
    assert f"names that were shortened: 1, such as {short}" in loaded.told


async def test_a_second_files_strength_is_asked_about(opened_at):
    tables = (await opened_at("Mu")).tables
    text = "name,规格,quantity,unit,lot\n阿莫西林胶囊,{},5,粒,{}\n".format
    first = "name,quantity,unit,lot\n阿莫西林胶囊,5,粒,A\n"
    await tables.load("stock.opening", first, choose=("/unlisted=yes",))
    assert asked(await tables.preview("stock.opening", text("0.5g", "B")))[0] == "规格/in-name"
    apart = ("规格/in-name=yes", "/unlisted=yes")
    assert (await tables.preview("stock.opening", text("0.5g", "B"), choose=apart)).ready


async def test_a_price_lists_strengths_and_packs_are_asked_about(opened):
    node = await opened("Office", "county", "shan")
    text = (
        "name,Strength,Unit,amount,currency\nZifi tablet,100 mg,tablet,0.10,CNY\n"
        "Zifi tablet,200 mg,tablet,0.20,CNY\nZifi tablet,400 mg,box of 100,40.00,CNY\n"
    )
    shown = await node.tables.preview("price.publish", text)
    assert asked(shown) == ["/unlisted"]
    choose = ("Strength/in-name=yes", "/unlisted=yes")
    assert (await node.tables.load("price.publish", text, choose=choose)).answer["prices"] == 3
    assert [node.prices.check(f"Zifi tablet {e}00 mg", "1").listed for e in "24"] == [20, 40]


@pytest.mark.parametrize(
    ("name", "unit", "left"),
    [
        ("阿莫西林胶囊 0.25g", "粒", 47),
        ("Amoxicilline 250 mg gélule", "gélule", 47),
        ("Amoxicillin 250mg caps", "Caps", 47),
        ("阿莫西林胶囊 0.25g", "盒", 50),
        ("Amoxicillin 250 mg capsule", "box", 50),
        ("Amoxicillin 250mg", "EA", 47),
        ("Amoxicillin 200 mg tablet", "strip", 50),
    ],
)
async def test_loaded_stock_keeps_the_oral_limit_and_no_capsule_takes_a_box(
    opened_at, name, unit, left
):
    node = await opened_at("Mu")
    await node.medicines.country("cn")
    await node.medicines.adopt()
    listed = len(node.medicines.rows())
    patient = (await node.patients.receive(family="Li", age="40")).patient
    await node.stock.opening(f"name,quantity,unit,lot\n{name},50,{unit},K\n")
    assert left == 50 or len(node.medicines.rows()) == listed
    with pytest.raises(Conflict, match=r"mg a day is .* the most"):
        await node.medicines.give(patient, name, "12", times=4, days=1)
    given = await node.medicines.give(patient, name, "1", times=3, days=1)
    assert [each.quantity for each in node.stock.show().lying] == [left]
    assert ("not lowered" in str(given.check.unchecked)) == (left == 50)
    await node.medicines.recall(node.stock.show().lying[0].code, "K", "contamination")
    with pytest.raises(Conflict, match="recalled"):
        await node.medicines.give(patient, name, "1", times=3, days=1)


@pytest.mark.parametrize("name", LONG_NAMES)
async def test_long_names_of_one_file_stay_two_items(opened_at, name):
    node = await opened_at("Mu")
    await load(node, (name.format("straight"), 5), (name.format("curved"), 7))
    assert sorted(stock(node).values()) == [5, 7]


def test_a_name_of_several_forms_means_that_of_its_unit_or_the_one_in_stock():
    tablet, capsule = (Medicine(code=e.value, name=f"Zifi {e}", unit=e) for e in SWALLOWED_UNITS)
    assert one_of([tablet, capsule], None, lambda: ["capsule"]) == capsule
    assert one_of([tablet, capsule], None, list) is None
    assert one_of([tablet, capsule], Unit.TABLET, lambda: ["capsule"]) == tablet
    assert one_of([capsule], Unit.TABLET, list) == capsule
    assert one_of([capsule], Unit.ML, list) is None


@pytest.mark.parametrize("is_prescribed", [False, True])
@pytest.mark.parametrize(
    ("listed", "unit", "left"),
    [("tablet", "carton", 50), ("tablet", "EA", 47), ("syrup", "piece", 50), ("syrup", "毫升", 47)],
)
async def test_stock_under_a_listed_code_drops_only_in_the_lists_unit(
    opened_at, listed, unit, left, is_prescribed
):
    node, name = await opened_at("Mu"), f"Zifi {listed}"
    await node.medicines.add(name)
    (code,) = node.medicines.rows()
    await node.stock.opening(f"item,name,quantity,unit,lot\n{code},{name},50,{unit},K\n")
    patient = (await node.patients.receive(family="Li", age="40")).patient
    if is_prescribed:
        issued = await node.prescriptions.issue(patient, name, "1", times=3, days=1)
        notes = (await node.prescriptions.give(issued.receipt.id, box_empty=True)).unchecked
    else:
        given = await node.medicines.give(patient, name, "1", times=3, days=1)
        assert given.check.lots == ("K",), "a recall must still find this patient"
        notes = given.check.unchecked
    assert [each.quantity for each in node.stock.show().lying] == [left]
    assert ("another unit" in str(notes)) == (left == 50)
    (found,) = node.medicines.find().medicines
    assert (found.stock, found.packs) == ((None, 50) if left == 50 else (47, 0))


@pytest.mark.parametrize("mark", ".,")
async def test_a_fine_price_is_exact(opened, mark):
    node = await opened("Office", "county", "shan")
    prices = {"Zifi": "0.025", "Zafa": "1.3333333333333333", "Zofo": "2.500", "Zufu": "0.004"}
    lines = (f"{name} tablet;{price.replace('.', mark)};CNY\n" for name, price in prices.items())
    text = "name;amount;currency\n" + "".join(lines)
    await node.tables.load("price.publish", text, choose=("/unlisted=yes",))
    listed = [node.prices.check(f"{e} tablet", "1", per=1_000).listed for e in prices]
    assert listed == [2_500, 133_333, 250_000, 400]


async def test_the_newer_of_an_exact_and_a_whole_price_holds_and_can_be_taken_back(opened_at):
    node, name = await opened_at("Office", ["county", "clinic"], "shan"), "Zifi tablet"
    await node.medicines.add(name)
    await node.prices.set(name, "0.05", currency="CNY")
    text = f"name,amount,currency,place,per_units\n{name},3.50,CNY,shan,100\n"
    loaded = await node.tables.load("price.publish", text)
    sold = (await node.cashier.sell(lines=(f"{name}:30",))).issued
    assert (sold.total, sold.over, sold.left) == (105, 0, 0)
    await node.tables.undo(loaded.load)
    assert node.prices.check(name, "1", per=100).listed == 500
    await node.prices.set(name, "1.40", per=100)
    await node.catch_up()
    assert node.prices.check(name, "1", per=100).listed == 140
    with pytest.raises(Invalid, match=r"15\.125"):  # it may be thousands
        await node.prices.publish(f"name,amount,currency\n{name},15.125,CNY\n")


async def test_one_answer_drops_the_signs_that_no_lot_can_have(opened_at):
    node = await opened_at("Mu")
    text = "name,unit,quantity,lot\nSwab,piece,1,#12\nSwab,piece,2,甲13\nSwab,piece,3,Ａ-1\n"
    assert asked(await node.tables.preview("stock.opening", text)) == ["lot/signs"]
    choose = ("lot/signs=yes",)
    for unclear in ("Swab,piece,4,乙13\n", "Swab,piece,4,甲\n"):
        assert not (await node.tables.preview("stock.opening", text + unclear, choose=choose)).ready
    await node.tables.load("stock.opening", text, choose=choose)
    assert {each.lot: each.quantity for each in lots(node)} == {"12": 1, "13": 2, "A-1": 3}


async def test_a_price_whose_line_says_for_how_many_it_is_needs_no_pack(opened_at):
    node, name = await opened_at("Office", ["county", "clinic"], "shan"), "Zifi 5 mg tablet"
    await node.medicines.add(name)
    text = f"name,per_units,Price per box,currency\n{name},24,6.00,CNY\n"
    shown = await node.tables.preview("price.publish", text, on_page=True)
    assert not asked(shown)
    assert [each.answer for each in shown.choices if each.key.startswith("pack:")] == ["24"]
    await node.tables.load("price.publish", text)
    assert node.prices.check(name, "1", per=100).listed == 2_500


@pytest.mark.parametrize(
    ("line", "questions"),
    [("Zifi 5 mg tablet", []), ("Zifi 5 mg tablet x 30", ["/counts"]), ("Gauze", [])],
)
async def test_an_opening_stock_asks_for_a_unit_only_if_a_line_needs_one(
    opened_at, line, questions
):
    node = await opened_at("Mu")
    await node.medicines.add("Zifi 5 mg tablet")
    text = f"name,quantity,lot\nZifi 5 mg tablet,300,A\n{line},5,B\n"
    assert asked(await node.tables.preview("stock.opening", text, on_page=True)) == questions
