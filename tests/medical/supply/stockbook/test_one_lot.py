"""A lot, a ward or a team is one, however its name is typed."""

from datetime import date

import pytest
from served_pages import clinic as clinic
from situations import words_of

from p2pmed.medical.supply.stockbook import (
    MovementEnd,
    MovementEndKind,
    StockMove,
    StockMovement,
    UnfitLot,
)
from p2pmed.medical.supply.stockbook.doubts import lots_in_doubt, twin_lots
from p2pmed.medical.supply.typed_lots import normalised_lot, recalled_number

ZINC, FAR = "Zinc 20 mg tablet", "2090-03-31"
STORE, OUTSIDE, PATIENTS = (
    MovementEnd("shan/mu", kind)
    for kind in (MovementEndKind.STORE, MovementEndKind.OUTSIDE, MovementEndKind.PATIENT)
)


@pytest.fixture
async def node(clinic):
    await clinic.node.medicines.adopt()
    await clinic.node.stock.receive(ZINC, "1000", lot="PCM77", expiry=FAR)
    return clinic.node


def shelf(node):
    return {(e.at, e.lot): e.quantity for e in node.stock.show(item=ZINC).lying if e.quantity}


async def stored_as_typed(node, lot, quantity, source, target, expiry=0):
    """Write a movement as 0.10.0 did."""
    code = node.medicines.row_of(ZINC).code
    move = StockMovement(code, lot, quantity, source, target, "used", b"", expiry, "")
    day = node.desk.days.this_day()
    await node.desk.submit(StockMove(day=day, moves=(move,), told=(), first=False))


def test_which_numbers_are_one_lot():
    assert len({*map(normalised_lot, ("AB-12", "ab 12", "Ab12", "ＡＢ１２", "AB/12"))}) == 1
    assert len({*map(normalised_lot, ("1-23", "12-3", "123"))}) == 3
    assert recalled_number("2024-01") == recalled_number("202401")


async def test_each_way_in_and_out_finds_the_lot(node, clinic):
    await node.stock.receive(ZINC, "100", lot="pcm 77", expiry=FAR)
    await node.stock.delivery(f"item,quantity,lot,expiry\n{ZINC},7,Pcm77,{FAR}\n")
    await node.stock.move(ZINC, "30", "ward A", lot="pcm77")
    await node.stock.move(ZINC, "20", "Ward  a", lot="pCM77")
    await node.cashier.sell(lines=(f"{ZINC}:7:70",), lots=("pcm 77",), currency="KES")
    await clinic.post("/register", name="Sai Lon", sex="male", years="37")
    [patient] = node.patients.known()
    number = (await node.prescriptions.issue(patient, ZINC, "1", times=1, days=10)).number
    await node.prescriptions.give(number, lot="pcm77")
    await node.stock.count(ZINC, "49", at="ward a", lot="pcm77")
    assert shelf(node) == {("store", "PCM77"): 1040, ("ward A", "PCM77"): 49}
    assert not twin_lots(node.desk)


async def test_two_spellings_in_one_file_are_one_lot(node):
    await node.stock.delivery(f"item,quantity,lot\n{ZINC},7,n-1\n{ZINC},8,N-1\n")
    assert shelf(node)["store", "n-1"] == 15


async def test_another_expiry_is_another_lot(node):
    await node.stock.receive(ZINC, "5", lot="pcm77", expiry="2091-01-31")
    await node.stock.receive(ZINC, "5", lot="Pcm77", expiry="2091-01-31")
    assert shelf(node) == {("store", "PCM77"): 1000, ("store", "pcm77"): 10}
    assert not twin_lots(node.desk)


async def test_a_lot_that_the_shelf_lacks_is_a_question(node, clinic):
    for take in (
        lambda: node.stock.move(ZINC, "5", "ward A", lot="PCM78"),
        lambda: node.cashier.sell(lines=(f"{ZINC}:7:70",), lots=("PCM78",), currency="KES"),
    ):
        with pytest.raises(UnfitLot, match="PCM77"):
            await take()
    _, her, _ = await clinic.post("/register", name="Sai Lon", sex="male", years="37")
    order = {"medicine": ZINC, "dose": "1", "unit": "tablet", "times": "1", "days": "3"}
    _, _, asked = await clinic.post(f"{her}/visit/check", **order, lot="PCM78")
    assert "Lots in stock: PCM77" in words_of(asked)
    _, _, quiet = await clinic.post(f"{her}/visit/check", **order, lot="pcm 77")
    assert "Lots in stock" not in words_of(quiet)
    await node.stock.move(ZINC, "5", "ward A", lot="PCM78", happened=True)


async def join(clinic, lot):
    code = clinic.node.medicines.row_of(ZINC).code
    assert 'value="twins"' in await clinic.get("/today")
    assert (await clinic.post("/stock", act="twins", item=code, lot=lot))[0] == 200
    assert 'value="twins"' not in await clinic.get("/today")
    [row] = (await clinic.node.reports.show(f"{date.today():%Y%m}")).stock
    assert row.closing == sum(shelf(clinic.node).values())
    return row


async def test_stored_twins_are_joined_in_one_step(node, clinic):
    await stored_as_typed(node, "pcm77", 18, STORE, PATIENTS)
    row = await join(clinic, "pcm77")
    assert (shelf(node), row.received, row.sent) == ({("store", "PCM77"): 982}, 1000, 0)
    await stored_as_typed(node, "Pcm77", 200, OUTSIDE, STORE)
    await join(clinic, "Pcm77")
    await node.stock.receive(ZINC, "18", lot="Pcm77")
    assert (shelf(node), lots_in_doubt(node.desk)) == ({("store", "PCM77"): 1200}, [])


async def test_goods_that_a_count_has_missed_are_not_taken_twice(node, clinic):
    await stored_as_typed(node, "pcm77", 18, STORE, PATIENTS)
    await node.stock.count(ZINC, "982", lot="PCM77")
    row = await join(clinic, "pcm77")
    assert (shelf(node), row.adjusted) == ({("store", "PCM77"): 982}, 0)


async def test_stored_twins_of_a_ward_are_joined(node, clinic):
    for name, quantity in (("A", 30), ("a", 20)):
        ward = MovementEnd("shan/mu", MovementEndKind.WARD, name)
        await stored_as_typed(node, "PCM77", quantity, STORE, ward)
    await join(clinic, "PCM77")
    await node.stock.move(ZINC, "1", "ward a", lot="PCM77")
    assert shelf(node) == {("store", "PCM77"): 949, ("ward A", "PCM77"): 51}


async def test_a_delivery_notes_preview_reads_its_columns_and_names_a_recalled_lot(node):
    await node.medicines.recall(ZINC, "Z9", "contamination")
    head = "Description,Qty ordered,Qty supplied,Unit price,Total,Batch"
    note = f"{head}\n{ZINC},90,70,0.5,35,z9\n{ZINC},20,20,0.5,10,Z8\n"
    seen = await node.tables.preview("stock.delivery", note)
    columns = {each.key: each.answer for each in seen.choices}
    assert [columns[each] for each in head.split(",")[1:5]] == ["skip", "quantity", "skip", "skip"]
    [warning] = [each for each in seen.summary.told if "recalled" in each]
    assert ("z9" in warning, "Z8" in warning, seen.ready) == (True, False, True)
