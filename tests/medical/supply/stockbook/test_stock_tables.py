"""The step of products and packs, delivery notes, stock-takes and joins."""

import pytest

from p2pmed.errors import Conflict, Invalid
from p2pmed.medical.supply.medicines.table_import import table_products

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
    with pytest.raises(Conflict, match="all of this is in the stock book already"):
        await node.tables.load("stock.delivery", note(3))
    with pytest.raises(Conflict, match=r"already added 90\stablets"):
        await node.tables.load("stock.delivery", note("0.5"))
    again = await node.tables.load("stock.delivery", note("0.5"), given=("evidence=DN2",))
    assert lying(node) == {(ZINC, "Z1"): 105}
    await node.tables.undo(again.load)
    await node.stock.receive(ZINC, "1 box", lot="Z1")
    assert lying(node) == {(ZINC, "Z1"): 120}


async def test_a_new_product_needs_a_yes_and_its_code_implies_its_unit(node):
    text = "name,Form,Size,unit,quantity\nZifi,{},5 mg x 10,box,2\n".format
    with pytest.raises(Invalid, match="is not on any list"):
        await node.tables.load("stock.delivery", text("tablet"))
    for form in ("tablet", "injection"):
        await node.tables.load("stock.delivery", text(form), choose=("/unlisted=yes",))
    amounts = {each.code: each.amount for each in node.stock.show().lying}
    assert [*amounts] == ["zifi-5-mg-injection-ampoule", "zifi-5-mg-tablet"]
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
    done = await node.tables.load(
        "stock.stocktake", f"{text}{ZINC},,0,B\n{ZINC},,7,D\n", choose=("/far=yes",)
    )
    assert [each["difference"] for each in done.answer["differences"]] == [-2, -100, 7]
    await node.medicines.book()
    assert (lying(node), done.answer["not_counted"]) == (
        {(ZINC, "A"): 88, (ZINC, "C"): 100, (ZINC, "D"): 7},
        1,
    )
    await node.tables.undo(done.load)
    assert lying(node) == {(ZINC, "A"): 90, (ZINC, "B"): 100, (ZINC, "C"): 100}
    with pytest.raises(Invalid, match="which one"):
        await node.stock.stocktake(f"name,quantity\n{ZINC},5\n")


async def test_a_dose_takes_no_box_and_a_join_mends_the_stock(node):
    name = "Gentamicin sulfate injection 80 mg/2 ml"
    await node.stock.opening(f"name,unit,quantity,lot,expiry\n{name},box,5,G1,2038-06-30\n")
    patient = (await node.patients.receive(family="Li", age="40")).patient
    await node.medicines.give(patient, name, "80 mg", times=2, days=3, happened=True)
    assert lying(node) == {(name, "G1"): 5}
    for into, pack, said in (
        (INJECTION, 0, "how many units are in one"),
        (ZINC, 10, "differs from"),
    ):
        with pytest.raises((Conflict, Invalid), match=said):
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


async def answers(node, kind, text, *choose):
    shown = await node.tables.preview(kind, text, choose=choose)
    return [each.answer for each in shown.choices if each.key.startswith(("product:", "pack:"))]


async def test_answers_reach_the_facilitys_other_computer_until_the_load_is_undone(
    node, opened_at, meet
):
    second, other = await opened_at("Mu2"), await opened_at("Tam", "clinic", "shan/tam")
    await other.medicines.adopt()
    note = "name,unit,quantity,lot\nZincfant 20 mg,box,3,Z1\nZinc 20 mg test strip,box,1,\n"
    choose = (f"product:Zincfant 20 mg · box={ZINC}", "pack:Zincfant 20 mg · box=120")
    choose += ("product:Zinc 20 mg test strip · box=supply",)
    done = await node.tables.load("stock.delivery", note, choose=choose)
    await meet(node, second, other)
    assert await answers(second, "stock.delivery", note) == ["zinc-20-mg-tablet", "120", "supply"]
    assert (await answers(other, "stock.delivery", note))[:2] == ["new", ""]
    await node.tables.undo(done.load)
    assert (await answers(node, "stock.delivery", note, choose[0]))[:2] == [ZINC, ""]


async def test_a_file_that_is_loaded_again_adds_only_the_lines_that_were_left_out(node):
    note = f"name,unit,quantity,lot\n{ZINC},tablet,50,A\n{INJECTION},box,2,B\n"
    await node.tables.load("stock.delivery", note, choose=("/pack=skip",))
    done = await node.tables.load("stock.delivery", note, choose=(f"pack:{INJECTION} · box=10",))
    assert lying(node) == {(ZINC, "A"): 50, (INJECTION, "B"): 20}
    assert done.told[1].endswith(f"left unchanged: {ZINC} A")
    with pytest.raises(Conflict, match="another delivery file"):  # a corrected lot number
        await node.tables.load("stock.delivery", note.replace("2,B", "2,C"))


@pytest.mark.parametrize(("answer", "tablets"), [("packs", 500), ("singles", 5)])
async def test_a_table_without_units_is_asked_whether_it_counts_packs(node, answer, tablets):
    note = f"Désignation,Conditionnement,Quantité,Batch\n{ZINC},B/100,5,A\n"
    assert await asked(node, "stock.delivery", note) == ["/counts"]
    with pytest.raises(Invalid, match="has no unit") as refused:
        await node.stock.delivery(f"name,Pack size,quantity\n{ZINC},100,5\n")
    assert refused.value.field == "choose"
    await node.tables.load("stock.delivery", note, choose=(f"/counts={answer}",))
    assert lying(node) == {(ZINC, "A"): tablets}


async def test_a_count_in_boxes_asks_for_each_lots_size_if_none_is_stored(node, monkeypatch):
    knows = type(node.desk).knows  # as under the rules before edition 11
    monkeypatch.setattr(type(node.desk), "knows", lambda *e: e[1] != "stock.packs" and knows(*e))
    note = f"name,Pack size,unit,quantity,lot\n{ZINC},28,box,9,A\n{ZINC},7,box,9,B\n"
    await node.tables.load("stock.delivery", note)
    count = f"name,unit,quantity,lot\n{ZINC},box,8,A\n{ZINC},box,8,B\n"
    keys = [f"pack:{ZINC} · box · {lot}" for lot in "AB"]
    assert await asked(node, "stock.stocktake", count) == [*keys, "/pack"]
    await node.tables.load("stock.stocktake", count, choose=(f"{keys[0]}=28", f"{keys[1]}=7"))
    assert lying(node) == {(ZINC, "A"): 224, (ZINC, "B"): 56}
    assert await asked(node, "stock.stocktake", count) == []
    with pytest.raises(Invalid, match="packs of several sizes"):
        await node.stock.count(ZINC, "8 boxes", lot="B")


async def test_supplies_have_each_facilitys_own_packs_and_one_unit(node, opened_at, meet):
    county = await opened_at("c", "county", "shan")
    await county.stock.item("gloves", "Gloves", unit="glove", packs=("box=100",))
    await meet(node, county)
    note = "name,unit,quantity\nGloves,box,2\nGauze,{},4\n".format
    assert await asked(node, "stock.delivery", note("roll")) == [
        "pack:Gloves · box",
        "/unlisted",
        "/pack",
    ]
    for each, unit, size in ((node, "roll", 50), (county, "box", 200)):
        choose = f"pack:Gloves · box={size}", "/unlisted=yes"
        await each.tables.load("stock.delivery", note(unit), choose=choose)
    await meet(node, county)
    await node.stock.receive("Gloves", "1 box")
    await node.stock.receive("Gauze", "1")
    assert lying(node) == {("Gloves", ""): 150, ("Gauze", ""): 5}
    assert [each.code for each in county.stock.show().lying if each.place == "shan"] == [
        "gauze-box",
        "gloves",
    ]


async def test_a_delivery_under_a_joined_name_counts_its_boxes(node):
    await node.stock.item("z-box", "Zincfant", unit="box")
    await node.stock.receive("z-box", "1", lot="A")
    await node.stock.join("z-box", ZINC, pack=20)
    for name in ("z-box", "Zincfant"):
        await node.stock.receive(name, "2", lot="A")
    assert lying(node) == {(ZINC, "A"): 100}
    await node.stock.count("z-box", "4", lot="A")
    assert lying(node) == {(ZINC, "A"): 80}


@pytest.mark.parametrize(
    ("name", "into"),
    [
        ("Gentamicin injection 1 ml: 40 mg", INJECTION),
        ("Zinc 20 mg SR tablet", ZINC),
        ("Zinc 20 mg vial", ZINC),
    ],
)
async def test_another_ampoule_or_form_is_not_joined(node, name, into):
    await node.stock.item("old", name, unit="piece")
    with pytest.raises(Conflict, match="differs from"):
        await node.stock.join("old", into, pack=1)


async def test_vials_and_new_supplies_are_counted_singly_also_under_the_head_item(node):
    await node.medicines.country("cn")
    await node.stock.item("mr", "Measles-rubella vaccine", unit="dose", packs=("vial=10",))
    lines = ("Measles-rubella vaccine,vial,5", "Aspirin 100 mg tablet x 30,box,2", "口罩 50只,盒,2")
    note = "\n".join(("Item,unit,quantity", *lines))
    await node.tables.load("stock.delivery", note, choose=("/unlisted=yes",))
    assert lying(node) == {
        ("Measles-rubella vaccine", ""): 50,
        ("Aspirin 100 mg tablet", ""): 60,
        ("口罩 50只", ""): 100,
    }


async def test_stock_goes_on_under_this_facilitys_own_code_and_unseen_lines_get_their_proposal(
    node, monkeypatch
):
    monkeypatch.setattr(table_products, "SHOWN_MAX", 1)
    await node.stock.item("own", "Zinc sulfate 20 mg", unit="tablet")
    note = "name,unit,quantity\nZinc sulfate 20 mg,tablet,5\nAspirin 100mg tabs,tablet,6\n"
    assert await answers(node, "stock.delivery", note) == ["own", "1"]
    await node.tables.load("stock.delivery", note)
    assert lying(node) == {("Zinc sulfate 20 mg", ""): 5, ("Aspirin 100 mg tablet", ""): 6}


@pytest.mark.parametrize(("kind", "after"), [("stock.delivery", 17), ("stock.stocktake", 7)])
async def test_one_line_goes_back_alone_and_the_rest_with_its_file(node, kind, after):
    for lot in "AB":
        await node.stock.receive(ZINC, "10", lot=lot)
    text = f"name,unit,quantity,lot\n{ZINC},tablet,5,A\n{ZINC},tablet,7,B\n"
    done = await node.tables.load(kind, text)
    step = node.stock.book().steps[0]
    with pytest.raises(Invalid, match="which one"):
        await node.stock.undo(step.id, item=ZINC)
    await node.stock.undo(step.id, item=step.code, lot="A")
    assert lying(node) == {(ZINC, "A"): 10, (ZINC, "B"): after}
    assert [each.lot for each in node.stock.book().steps if each.undone] == ["A"]
    assert node.stock.show().lying[0].counted is None
    await node.tables.undo(done.load)
    assert lying(node) == {(ZINC, "A"): 10, (ZINC, "B"): 10}


async def test_an_opening_stock_is_previewed_as_it_loads(node):
    text = "name,Size,unit,quantity,lot\nZifi,0.25g*24片,盒,10,K\nTelmisartan 40 mg,,tablet,90,T\n"
    assert await asked(node, "stock.opening", text) == ["/unlisted"]
    with pytest.raises(Invalid, match="is not on any list"):
        await node.tables.load("stock.opening", text)
    await node.tables.load("stock.opening", text, choose=("/unlisted=yes",))
    assert sorted(lying(node).values()) == [90, 240]


async def test_the_boxes_in_a_carton_do_not_multiply_a_box(node):
    text = "name,规格,包装,unit,quantity\n二甲双胍片,0.5g*24片,400,盒,10\n"
    await node.tables.load("stock.delivery", text)
    assert [*lying(node).values()] == [240]
