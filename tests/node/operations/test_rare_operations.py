"""Operations that other tests reach only below their service; ``tox -e writes`` needs a call."""

from p2pmed.identity.persons import PersonKeys
from p2pmed.medical.record.emergency import Finding, Reason
from p2pmed.medical.supply.products import Product
from p2pmed.medical.supply.products.rules import DescribeProducts

GTIN = "09506000134352"


async def test_a_device_is_repaired_checked_and_retired(opened, ask):
    node = await opened()
    number = (await node.equipment.register("Pump", "pump")).number
    await ask(node, "equipment.check", device=number)
    await ask(node, "equipment.fault", device=number, what="leaks")
    assert (await ask(node, "equipment.repair", device=number))["device"]["why_not"]
    retired = await ask(node, "equipment.retire", device=number, why="rusted")
    assert retired["device"]["state"] == "retired"


async def test_a_gift_is_declined(opened):
    node = await opened()
    await node.stock.item("net", "Bed net")
    gift = (await node.supplies.pledge("Rotary", ("net=100",))).receipt.id
    assert (await node.supplies.decline(gift, "no room")).receipt.verdict.applied


async def test_a_device_joins_and_leaves_the_search(opened_at, meet):
    one, other = await opened_at("one"), await opened_at("other")
    assert (await one.search.begin()).verdict.applied
    await meet(one, other)
    assert (await one.search.admit(other.key)).verdict.applied
    assert (await one.search.expel(other.key)).receipt.verdict.applied


async def test_a_rebate_is_ended(opened_at, meet):
    maker = await opened_at("maker", "pharmacy", "shan/m", holds_all=True)
    payee = await opened_at("payee")
    await meet(maker, payee)
    today, terms = maker.desk.days.this_day(), f"gtin,currency,per_pack\n{GTIN},CNY,5\n"
    contract = await maker.rebates.offer(payee.key, terms, start=today, end=today + 9)
    assert (await maker.rebates.end(contract.receipt.id)).receipt.verdict.applied


async def test_a_team_takes_vials_along(opened_at, meet):
    node, county = await opened_at("Mu"), await opened_at("county", "county", "shan")
    product = Product(GTIN, "hpv", "dose", 10, "", ("cold", "heat-marked"), outside_days=4)
    await county.submit(DescribeProducts((product,)))
    await meet(node, county)
    await node.stock.item("hpv", "HPV", unit="dose", packs=("vial=10",), gtins=(GTIN,))
    await node.stock.receive("hpv", "5 vials", lot="X1", expiry="2099-01-31", sure=True)
    await node.stock.move("hpv", "3 vials", "team A")
    taken = await node.vaccines.outside("hpv", team="A", peak_indicator=True)
    assert taken.receipt.verdict.applied


async def test_an_emergency_is_seconded_and_reviewed(opened):
    node = await opened()
    staff = tuple(PersonKeys.generate(node.desk.entropy) for _ in range(3))
    await node.emergency.publish({each.person: each.box_public for each in staff})
    patient = (await node.patients.receive(family="Li", age="40")).patient
    ask = await node.emergency.asks.ask(patient, reason=Reason.UNCONSCIOUS, by=staff[0])
    assert (await node.emergency.agree(ask.id, people=staff[1:2])).verdict.applied
    event = await node.emergency.take(ask.id, people=staff[:1])
    review = await node.emergency.judge(event.opening, finding=Finding.JUSTIFIED, people=staff[2:])
    assert review.verdict.applied


async def test_a_lone_validator_asks_for_other_seats(opened_at, meet):
    node, other = await opened_at("one"), await opened_at("other")
    await node.found_mesh([node.key], engine="bft")
    await meet(node, other)
    assert (await node.mesh.elect(seats=1)).receipt.id
    assert (await node.mesh.change(add=(other.key,))).receipt.id
