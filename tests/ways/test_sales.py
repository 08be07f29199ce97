"""A sale and a count store no guess, by any way in."""

from served_pages import pages_of
from situations import (
    PASSPHRASE,
    TABLE_WAYS,
    Refusal,
    Situation,
    form_fields,
    judge,
    refusal_on,
    send,
)

import p2pmed

ZINC, GTIN = "Zinc 20 mg tablet", "09506000134352"
ASKED = Refusal("were handed out today", "handed-out-today")


async def by_counter(clinic, operation, values):
    """The page *Sell*. A hand-over is ticked where the page has offered it."""
    async with pages_of(clinic.node, PASSPHRASE) as pages:
        fields = form_fields(await pages.get("/sell"), 'value="sell"')
        fields |= {"act": ["sell"], "currency": [values["currency"]]}
        for n, line in enumerate(values["lines"]):
            for name, text in zip(("item", "count", "price"), line.split(":"), strict=True):
                fields[f"{name}{n}"] = [text]
        fields |= {e: ["1"] for e in ("new_sale", "already_left", "short") if values.get(e)}
        if "pays" in values:
            page = (await send(pages, "/sell", fields))[1]
            assert "Luo" in page
            name = "pays " + page.partition('name="pays ')[2].partition('"')[0]
            fields[name] = ["1"]
        return refusal_on(*await send(pages, "/sell", fields))


async def shelf_debt_takings(node, values):
    lying = p2pmed.to_json(node.stock.show())["lying"]
    return (
        sum(each["quantity"] for each in lying if each["at"] == "store"),
        sum(each.left for each in (await node.cashier.unpaid()).bills),
        sum(each.amount for each in node.cashier.day().takings),
    )


async def luo(node):
    return (await node.patients.register(family="Luo", birth_date="1970-01-01", gender="male"))[0]


async def hand_over(node):
    await node.medicines.give(await luo(node), ZINC, "1", times=1, days=10)


async def named_hand_over(node):
    given = await node.medicines.give(await luo(node), ZINC, "1", times=1, days=10)
    return {"pays": [given.receipt.id.hex()[:8]]}


async def visit(node):
    await node.visits.record(await luo(node), gives=(f"{ZINC}, 10 tablets",))


async def movement(node):
    await node.stock.move(ZINC, "10", "outside")


async def paid_movement(node):
    await movement(node)
    await node.cashier.sell(lines=[f"{ZINC}:10"], already_left=True)


async def sale(node):
    await node.cashier.sell(lines=[f"{ZINC}:10"])


async def recall(node):
    await node.medicines.recall(ZINC, "L1", "contamination")


async def dressing_packs(node):
    await node.tables.load("price.publish", "name,amount,currency,unit\nDressing,3.00,CNY,次\n")
    await node.medicines.add("Dressing pack 10 cm")
    await node.stock.receive("Dressing pack 10 cm", "5")


def selling(*lines, after=None, **expected):
    """The shelf has 100 tablets at 0.20. ``leaves`` is the shelf, the debts and the takings."""

    async def arrange(node):
        await node.medicines.adopt()
        await node.prices.set(ZINC, "0.20", currency="CNY")
        await node.stock.receive(ZINC, "100", lot="L1", expiry="2090-01")
        return {"lines": [*lines], "currency": "CNY"} | ((after and await after(node)) or {})

    return Situation(
        operation="cashier.sell",
        arrange=arrange,
        stored=shelf_debt_takings,
        ways={"the counter": by_counter},
        role="county",  # which may set prices
        **expected,
    )


async def loose_tablets(node, values):
    return sum(each["quantity"] for each in p2pmed.to_json(node.stock.show())["lying"])


def counting(operation, values, *, boxes=1, **expected):
    """The lot A1 has 40 loose tablets, and scanned boxes of 20."""

    async def arrange(node):
        await node.medicines.adopt()
        await node.medicines.add(ZINC, gtins=[GTIN])
        await node.products.publish(f"gtin,name,unit,units\n{GTIN},{ZINC},tablet,20\n")
        if boxes:
            await node.drugs.commission(GTIN, "A1", "2090-03-31", ["S1"])
        await node.stock.receive(ZINC, "40", lot="A1", expiry="2090-03-31")
        return values

    return Situation(
        operation=operation, arrange=arrange, stored=loose_tablets, role="county", **expected
    )


async def by_answered_preview(clinic, operation, values):
    path = f"/tables/{operation}"
    async with pages_of(clinic.node, PASSPHRASE) as pages:
        page = (await send(pages, path, {}, {"file": values["table"]}))[1]
        for act in ("preview", "load", ""):
            while "<progress" in page:
                page = await pages.get(path)
            if act:
                assert '<select name="with-with_packs">' in page
                fields = form_fields(page, 'id="preview"') | {"with-with_packs": ["no"]}
                page = (await send(pages, path, fields | {"act": [act]}))[1]


TEN = f"{ZINC}:10:"
COUNT = {"item": ZINC, "quantity": "52", "lot": "A1"}
TABLE = {"table": f"name,quantity,unit,lot\n{ZINC},52,tablet,A1\n"}
WHICH = Refusal("loose and in scanned packs", "loose-and-packs")
SITUATIONS = {
    "a plain sale": selling(f"{ZINC}:20:", leaves=(80, 0, 400)),
    "a recalled lot": selling(
        TEN, after=recall, refusal=Refusal("recalled", "against"), leaves=(100, 0, 0)
    ),
    "more than the shelf has": selling(
        f"{ZINC}:120:",
        refusal=Refusal("the stock book has only", "unfit-lot"),
        leaves=(100, 0, 0),
        answer={"short": True},
        answer_leaves=(-20, 0, 2400),
    ),
    "a stranger buys what a patient owes": selling(
        TEN,
        after=hand_over,
        refusal=ASKED,
        leaves=(90, 200, 0),
        answer={"new_sale": True},
        answer_leaves=(80, 200, 200),
    ),
    "a named hand-over": selling(TEN, f"{ZINC}:3:", after=named_hand_over, leaves=(87, 0, 260)),
    "another amount than the hand-over": selling(
        f"{ZINC}:12:", after=hand_over, leaves=(78, 200, 240)
    ),
    "what a visit gave": selling(TEN, after=visit, refusal=ASKED, leaves=(90, 200, 0)),
    "what was given out": selling(
        TEN,
        after=movement,
        refusal=ASKED,
        leaves=(90, 0, 0),
        answer={"already_left": True},
        answer_leaves=(90, 0, 200),
    ),
    "what was given out and paid": selling(TEN, after=paid_movement, leaves=(80, 0, 400)),
    "a second equal sale": selling(TEN, after=sale, leaves=(80, 0, 400)),
    "a service, and goods without a stock": selling(
        "Dressing:1:", "Soap:2:1.00", after=dressing_packs, leaves=(105, 0, 400)
    ),
    "a slip in a stocked medicine's name": selling(
        "Zincc 20 mg tablet:10:2.00",
        refusal=Refusal(f"it could be {ZINC}", "which-item"),
        leaves=(100, 0, 0),
        answer={"already_left": True},
        answer_leaves=(100, 0, 200),
    ),
    "a count of the loose part": counting(
        "stock.count",
        COUNT,
        refusal=WHICH,
        leaves=40,
        answer={"with_packs": False},
        answer_leaves=52,
    ),
    "a count with the boxes": counting("stock.count", COUNT | {"with_packs": True}, leaves=32),
    "a count of a loose lot": counting("stock.count", COUNT, boxes=0, leaves=52),
    "a counted table": counting(
        "stock.stocktake",
        TABLE,
        refusal=WHICH,
        leaves=40,
        ways=TABLE_WAYS,
    ),
    "a counted table of loose goods": counting(
        "stock.stocktake",
        TABLE | {"with_packs": False},
        leaves=52,
        ways={"the preview page": by_answered_preview},
    ),
}
test_every_way = judge(SITUATIONS)
