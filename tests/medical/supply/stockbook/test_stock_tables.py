"""The step of products and packs, delivery notes, stock-takes and joins."""

import pytest

from p2pmed.errors import ConfigError

ZINC, INJECTION = "Zinc 20 mg tablet", "Gentamicin 40 mg/ml injection"


def lying(node):
    return {(each.item, each.lot): each.quantity for each in node.stock.show().lying}


async def asked(node, kind, text, *choose):
    shown = await node.tables.preview(kind, text, choose=choose)
    return [each.key for each in shown.choices if not each.answer]


@pytest.fixture
async def node(opened_at):
    made = await opened_at("Mu")
    await made.medicines.adopt()
    return made


async def test_a_corrected_line_is_remembered_and_a_note_is_loaded_once(node):
    note = "name,unit,quantity,lot\nZincfant 20 mg,box,{},Z1\n".format
    assert await asked(node, "stock.delivery", note(3)) == [
        "pack:Zincfant 20 mg · box",
        "/unlisted",
        "/pack",
    ]
    choose = (f"product:Zincfant 20 mg · box={ZINC}", "pack:Zincfant 20 mg · box=30")
    await node.tables.load("stock.delivery", note(3), choose=choose)
    with pytest.raises(ConfigError, match="has all of this already"):
        await node.tables.load("stock.delivery", note(3))
    again = await node.tables.load("stock.delivery", note("0.5"))
    assert lying(node) == {(ZINC, "Z1"): 105}
    await node.tables.undo(again.load)
    await node.stock.receive(ZINC, "1 box", lot="Z1")
    assert lying(node) == {(ZINC, "Z1"): 120}


async def test_a_new_product_needs_a_yes_and_its_code_implies_its_unit(node):
    text = "name,Form,Size,unit,quantity\nZifi,{},5 mg x 10,box,2\n".format
    with pytest.raises(ConfigError, match="is on no list"):
        await node.tables.load("stock.delivery", text("tablet"))
    for form in ("tablet", "injection"):
        await node.tables.load("stock.delivery", text(form), choose=("/unlisted=yes",))
    amounts = {each.code: each.amount for each in node.stock.show().lying}
    assert [*amounts] == ["zifi-5-mg-ampoule", "zifi-5-mg-tablet"]
    assert [each.split()[:2] for each in amounts.values()] == [
        ["20", "ampoules"],
        ["20", "tablets"],
    ]


async def test_a_stock_take_counts_what_it_names_and_can_be_undone(node):
    for lot in "ABC":
        await node.stock.receive(ZINC, "100", lot=lot)
    patient = (await node.patients.receive(family="Li", age="40")).patient
    await node.medicines.give(patient, ZINC, "1", times=1, days=10, lot="A", happened=True)
    text = "name,unit,quantity,lot\nZinc sulfate 20mg tabs,tab,50,a\nZinc 20 mg,tab,38,A\n"
    done = await node.tables.load("stock.stocktake", f"{text}{ZINC},,0,B\n{ZINC},,7,D\n")
    assert [each["difference"] for each in done.answer["differences"]] == [-2, -100, 7]
    await node.medicines.book()
    assert (lying(node), done.answer["not_counted"]) == (
        {(ZINC, "A"): 88, (ZINC, "C"): 100, (ZINC, "D"): 7},
        1,
    )
    await node.tables.undo(done.load)
    assert lying(node) == {(ZINC, "A"): 90, (ZINC, "B"): 100, (ZINC, "C"): 100}
    with pytest.raises(ConfigError, match="which one"):
        await node.stock.stocktake(f"name,quantity\n{ZINC},5\n")


async def test_a_dose_takes_no_box_and_a_join_mends_the_stock(node):
    name = "Gentamicin sulfate injection 80 mg/2 ml"
    await node.stock.opening(f"name,unit,quantity,lot,expiry\n{name},box,5,G1,2038-06-30\n")
    patient = (await node.patients.receive(family="Li", age="40")).patient
    await node.medicines.give(patient, name, "80 mg", times=2, days=3, happened=True)
    assert lying(node) == {(name, "G1"): 5}
    for into, pack, said in ((INJECTION, 0, "how many are in one"), (ZINC, 10, "other substances")):
        with pytest.raises(ConfigError, match=said):
            await node.stock.join(name, into, pack=pack)
    await node.stock.join(name, INJECTION, pack=10)
    await node.medicines.give(patient, name, "80 mg", times=2, days=3, happened=True)
    [lot] = node.stock.show().lying
    assert (lot.item, lot.quantity, lot.expiry) == (INJECTION, 44, "2038-06-30")


async def test_a_listed_code_that_is_bound_to_boxes_binds_no_other_place(node, opened_at, meet):
    other, code = await opened_at("Tam", "clinic", "shan/tam"), "zinc-20-mg-tablet"
    await other.medicines.adopt()
    await other.stock.opening(f"item,name,unit,quantity,lot\n{code},{ZINC},box,5,A\n")
    await meet(node, other)
    await node.stock.receive(ZINC, "240 tablets", lot="B")
    await other.stock.join(code, ZINC, pack=10)
    await meet(node, other)
    for each, left in ((node, 237), (other, 47)):
        patient = (await each.patients.receive(family="Li", age="40")).patient
        await each.medicines.give(patient, ZINC, "1", times=1, days=3, happened=True)
        assert [*lying(each).values()] == [left]
