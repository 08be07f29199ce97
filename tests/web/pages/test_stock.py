"""The stock's table, a delivery and a count."""

import re
from datetime import date, timedelta

import pytest

from p2pmed.errors import Conflict
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.supply.stockbook.reasons import MovementReason
from p2pmed.medical.supply.stockbook.table import months_left

ZINC, SYRUP = "Zinc 20 mg tablet", "Paracetamol 120 mg/5 ml suspension"
GTIN = "09506000134352"


def cells(page, name):
    """The words in each cell of an item's row."""
    [row] = (each for each in re.findall("<tr>.*?</tr>", page, re.DOTALL) if name in each)
    found = re.findall("<td[^>]*>(.*?)</td>", row, re.DOTALL)
    return [words(each) for each in found]


def words(page):
    return " ".join(re.sub("<[^>]*>|[\u2066-\u2069]", " ", page).split())


def line(at, item, quantity, counted="", **more):
    fields = {"item": item, "quantity": quantity, "counted": counted, **more}
    return {f"{name}{at}": value for name, value in fields.items()}


async def test_the_table_has_amount_first_expiry_and_months_left(clinic):
    """Of medicines, supplies and packs; what has expired is neither amount nor next expiry."""
    stock, today = clinic.node.stock, clinic.node.desk.days.this_day()
    await clinic.node.medicines.adopt()
    await stock.item("gloves", "Gloves", packs=("box=100",))
    begun = date.today().replace(day=1) - timedelta(30)
    await stock.receive("gloves", "130", day=today - (date.today() - begun).days)
    for lot, expiry in (("A", "2020-01"), ("B", "2090-06"), ("C", "2099-01")):
        await stock.receive(ZINC, "50", lot=lot, expiry=expiry, sure=True)
    await clinic.node.drugs.commission(GTIN, "M22", "2099-05", ("A", "B"))
    page = await clinic.get("/stock")
    assert cells(page, ZINC) == ["100 tablets", "2090-06", "not known", ""]
    assert "Expired Not usable: 50 tablets" in words(page)
    assert cells(page, GTIN) == ["2 packs", "2099-05", "not known", ""]
    assert cells(page, "Gloves") == ["130 pieces", "", "none used", ""]
    await stock.move("gloves", "100", "waste", reason=MovementReason.BROKEN)
    assert cells(await clinic.get("/stock?q=glo"), "Gloves")[0] == "30 pieces"


async def test_a_medicine_that_runs_out_is_ordered_also_when_its_amount_is_in_doubt(clinic):
    node, first = clinic.node, clinic.node.desk.days.this_day() - date.today().day - 29
    await node.medicines.adopt()
    await node.stock.receive(ZINC, "13 boxes", pack=10, day=first)
    patient, names = node.patients.new_pseudonym(), (PatientName(text="Mo Lin"),)
    await node.patients.register(Demographics(patient=patient, names=names, birth_date="1980"))
    at = node.desk.days.clock_ms(first + 1, 600)
    await node.medicines.give(patient, ZINC, quantity=100, at=at)
    row = cells(await clinic.get("/stock"), ZINC)
    assert row == ["30 tablets", "", "0.3", "220 tablets (22 boxes) Order now"]
    await node.medicines.give(patient, ZINC, happened=True)
    page = await clinic.get("/stock")
    assert cells(page, ZINC) == [
        "30 tablets Needs a stock count",
        "",
        "not known",
        "at least 220 tablets",
    ]
    assert ("not deducted from the stock" in page, "Mo Lin" in page) == (True, False)
    await node.stock.count(ZINC, "20")
    assert "not deducted from the stock" not in await clinic.get("/stock")
    assert cells(await clinic.get("/stock"), ZINC) == [
        "20 tablets",
        "",
        "not known",
        "at least 230 tablets",
    ]


@pytest.mark.parametrize("clinic", [["clinic", "county"]], indirect=True)
async def test_a_medicine_that_is_loose_and_in_packs_has_one_row(clinic):
    """What lies in packs is not ordered again; a pack of unknown size is counted by itself."""
    node, first = clinic.node, clinic.node.desk.days.this_day() - date.today().day - 29
    await node.medicines.adopt()
    await node.stock.receive(ZINC, "130", expiry="2099-01", day=first)
    patient, names = node.patients.new_pseudonym(), (PatientName(text="Mo Lin"),)
    await node.patients.register(Demographics(patient=patient, names=names, birth_date="1980"))
    at = node.desk.days.clock_ms(first + 1, 600)
    await node.medicines.give(patient, ZINC, quantity=100, at=at)
    await node.medicines.add(ZINC, gtins=(GTIN,))
    await node.drugs.commission(GTIN, "M22", "2090-05", ("A", "B"))
    row = cells(await clinic.get("/stock"), ZINC)
    assert row == ["30 tablets + 2 packs", "2090-05", "not known", ""]
    await node.products.publish(f"gtin,name,unit,units\n{GTIN},{ZINC},tablet,100\n")
    assert cells(await clinic.get("/stock"), ZINC) == [
        "230 tablets",
        "2090-05",
        "2.3",
        "20 tablets",
    ]
    page = await clinic.get(f"/stock/item?code={GTIN}")
    assert ("M22" in page, "Issue or count stock" in page) == (True, True)


def test_months_left_are_never_rounded_up():
    assert [str(months_left(*each)) for each in ((199, 100), (5, 0))] == ["1.9", "None"]


async def test_a_delivery_is_one_form_and_a_wrong_line_stays_alone(clinic):
    """Sent again with that line corrected, it takes nothing in twice. So does a count."""
    await clinic.node.medicines.adopt()
    form = line(0, ZINC, "3", "boxes", pack="100", lot="Z1", expiry="2090-06")
    form |= line(1, SYRUP, "20", lot="P1") | {"evidence": "DN-7"}
    status, _, page = await clinic.post("/stock/receive", act="deliver", **form)
    kept = dict(re.findall(r'name="(\w+\d|evidence)" value="([^"]+)"', page))
    assert (status, "boxes, bottles or single units?" in page) == (400, True)
    assert kept == {"item1": SYRUP, "quantity1": "20", "lot1": "P1", "evidence": "DN-7"}
    [keep] = set(re.findall('name="keep" value="([^"]+)"', page))
    added = {"act": "add", "name": "Quinine 300 mg tablet", "keep": keep}
    status, _, page = await clinic.post("/stock/receive", **added, **kept)
    assert (status, page.count(f'name="item1" value="{SYRUP}" autocomplete')) == (200, 1)
    await clinic.post("/stock/receive", act="deliver", counted1="bottles", pack1="100", **kept)
    steps = clinic.node.stock.book().steps
    assert [(each.lot, each.evidence) for each in steps] == [("P1", "DN-7"), ("Z1", "DN-7")]

    syrup, zinc = re.findall('name="(count [^"]*)"', await clinic.get("/stock/count"))
    status, _, page = await clinic.post(
        "/stock/count", act="count-all", **{syrup: "x", zinc: "290", f"why {zinc}": "count"}
    )
    assert (status, 'value="x"' in page, f'name="{zinc}" value=""' in page) == (400, True, True)
    assert [each.quantity for each in clinic.node.stock.show().lying] == [2000, 290]
    assert (await clinic.post("/stock/count", act="count-all"))[0] == 400
    for shown, status, left in (("300", 400, 290), ("290", 200, 300)):  # 10 went meanwhile
        sent = await clinic.post(
            "/stock/count", act="count-all", **{zinc: "300", f"shown {zinc}": shown}
        )
        assert (sent[0], clinic.node.stock.show().lying[1].quantity) == (status, left)
        assert f'name="shown {zinc}" value="{left}"' in sent[2]


@pytest.mark.parametrize(
    ("known", "typed"), [("2020-11", "2099-11"), ("2090-01", "2099-01"), ("2090-06", "2020-06")]
)
async def test_a_delivery_changes_no_date_until_somebody_has_looked(clinic, known, typed):
    """The answer holds for the date that was asked about; a call is asked too."""
    stock, lot = clinic.node.stock, "Z0"
    await stock.item("gloves", "Gloves")
    first = await stock.receive("gloves", "100", lot=lot, expiry=known, sure=True)
    assert any("expired" in each for each in first.warnings) == (known < "2021")
    form = line(0, "Gloves", "1", "single", lot=lot, expiry=typed) | {"act": "deliver"}
    for sure in ("", f"{lot}/2098-01"):
        status, _, page = await clinic.post("/stock/receive", sure0=sure, **form)
        told = words(page).partition("is on record with the expiry date")[2].partition(".")[0]
        assert (status, known[:4] in told) == (400, True)
        assert [(e.quantity, e.expiry[:7]) for e in stock.show().lying] == [(100, known)]
    [sure] = re.findall('type="checkbox" name="sure0" value="([^"]*)"', page)
    await clinic.post("/stock/receive", sure0=sure, **form)
    assert [(e.quantity, e.expiry[:7]) for e in stock.show().lying] == [(101, typed)]
    with pytest.raises(Conflict, match=typed):
        await stock.receive("gloves", "1", lot=lot, expiry=known)


@pytest.mark.parametrize("path", ["/medicines", "/shelf", "/store", "/formulary", "/supplies"])
async def test_the_address_of_each_former_tab_opens_under_the_one_tab(clinic, path):
    tabs = re.search('<nav class="tabs.*?</nav>', await clinic.get(path), re.DOTALL)[0]
    assert ('href="/stock" aria-current' in tabs, f'"{path}"' in tabs) == (True, False)


async def test_a_medicine_that_was_given_and_never_received_is_named_everywhere(clinic):
    node, name = clinic.node, "Enalapril 5 mg tablet"
    await node.medicines.adopt()
    await node.stock.receive(ZINC, "50")
    who = await node.patients.receive(family="Mei", gender="male", birth_date="1950-03-04")
    given = await node.medicines.give(who.patient, name, happened=True)
    assert cells(await clinic.get("/stock"), name) == ["No delivery recorded", "", "not known", ""]
    [ordered] = (each for each in node.drugs.order().products if each.name == name)
    assert (ordered.not_deducted, ordered.monthly) == (True, None)
    item = words(await clinic.get(f"/stock/item?code={ordered.code}"))
    assert ("No delivery recorded" in item, "Out of stock" in item) == (True, False)
    assert ZINC in await clinic.get("/stock/count")
    assert name in words(await clinic.get(f"/reports?period={date.today():%Y%m}"))
    await node.medicines.undo(given.receipt.id)
    assert [each.name for each in node.drugs.order().products] == [ZINC]


async def test_report_and_table_order_alike_and_a_missed_deduction_leaves_the_least(clinic):
    node, today = clinic.node, clinic.node.desk.days.this_day()
    await node.medicines.adopt()
    await node.stock.receive(ZINC, "500", day=today - 120)
    who = await node.patients.receive(family="Mei", gender="male", birth_date="1950-03-04")
    await node.stock.move(ZINC, "490", patient=who.patient, day=today - 100)
    [ordered] = node.drugs.order().products
    assert ordered.order
    for day in (date.today(), date.today().replace(day=1) - timedelta(1)):
        [row] = (await node.reports.show(f"{day:%Y%m}")).stock
        assert (row.monthly, row.order) == (ordered.monthly, ordered.order)
    await node.medicines.give(who.patient, ZINC, happened=True)
    assert cells(await clinic.get("/stock"), ZINC)[-1] == f"at least {ordered.order} tablets"
    item = words(await clinic.get(f"/stock/item?code={ordered.code}"))
    assert f"Monthly need: at least {ordered.monthly} tablets" in item
    await node.medicines.book()
    assert (await clinic.get(f"/stock/item?code={ordered.code}")).count('value="undo"') == 1
    await node.medicines.give(who.patient, ZINC, quantity=4, happened=True)
    item = words(await clinic.get(f"/stock/item?code={ordered.code}"))
    assert "4 tablets today, 4 tablets this month, 0 tablets last month" in item


@pytest.mark.parametrize("clinic", [["clinic", "county"]], indirect=True)
async def test_today_names_a_recalled_device_that_is_in_use(clinic):
    await clinic.node.equipment.register("Suction pump", "pump", "(01)09506000134352(21)A1")
    await clinic.node.equipment.recall("09506000134352", "battery burns")
    assert "Recalled, and still in use: Suction pump" in words(await clinic.get("/today"))


async def test_goods_without_a_lot_number_keep_their_dates(clinic):
    stock = clinic.node.stock

    def shelf():
        return {(each.expiry or "")[:4]: each.quantity for each in stock.show().lying}

    await stock.item("gloves", "Gloves")
    await stock.receive("gloves", "10", expiry="2020-01", sure=True)
    for expiry in ("2099-01", "2090-01", "2090-01", ""):
        form = line(0, "Gloves", "10", "single", expiry=expiry)
        await clinic.post("/stock/receive", act="deliver", **form)
    assert shelf() == {"2020": 10, "2090": 20, "2099": 10, "": 10}
    assert [each.quantity for each in clinic.node.drugs.expiring().loose] == [10]
    assert (await stock.move("gloves", "22", "lost")).quantity == "22\xa0pieces"
    assert (await stock.count("gloves", "25")).difference == -3
    await stock.move("gloves", "1", "waste", reason=MovementReason.EXPIRED)
    assert shelf() == {"2020": 9, "2099": 5, "": 10}
    await clinic.post(
        "/stock/count", act="count-all", **{"count gloves ": "7", "why count gloves ": "count"}
    )
    form = {"item": "gloves", "lot": "-", "source": "store", "quantity": "7"}
    await clinic.post("/stock/item?code=gloves", act="return", **form)
    assert shelf() == {"2099": 5, "": 10}


@pytest.mark.parametrize("clinic", [["clinic", "county"]], indirect=True)
@pytest.mark.parametrize(("ticks", "held"), [({"beside1": "B"}, "B"), ({}, "AB")])
async def test_a_refrigerator_sets_aside_the_lots_that_were_in_it(clinic, ticks, held):
    node = clinic.node
    table = f"gtin,name,unit,units,keeping\n{GTIN},Penta,dose,10,freeze-sensitive"
    await node.cold.publish()
    await node.tables.load("product.publish", table)
    for lot in "AB":
        await node.drugs.commission(GTIN, lot, "2099-05", (lot,))
    assert 'name="beside1" value="B"' in await clinic.get("/cold")
    now = node.desk.now_ms()

    async def read(hours, degrees, **more):
        node.desk.now_ms = lambda: now + hours * 3_600_000
        await clinic.post("/cold", act="read", sensor="fridge-2", now=degrees, **more)
        return "".join(sorted({each.lot for each in node.cold.overview().held}))

    await read(0, "-3", **ticks)
    assert await read(2, "-3") == await read(4, "4") == held
    await read(6, "-3")  # another alarm, with whatever is in it now
    assert await read(8, "4") == "AB"


async def test_an_items_only_entry_is_taken_back_on_its_page(clinic):
    await clinic.node.stock.item("gloves", "Gloves")
    await clinic.node.stock.receive("gloves", "10")
    page = await clinic.get(path := "/stock/item?code=gloves")
    [entry] = re.findall(r'name="entry" value="(\w+)"', page)
    status, *_ = await clinic.post(path, act="undo", entry=entry, item="gloves")
    assert (status, clinic.node.stock.show().lying) == (200, ())
