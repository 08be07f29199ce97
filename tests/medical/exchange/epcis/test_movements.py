"""Events move packs by their time, place and standing, and a capture says what came of them."""

import json
from contextlib import asynccontextmanager
from datetime import date, timedelta

import msgspec
import pytest

from p2pmed.medical.exchange.epcis import formatters
from p2pmed.medical.exchange.epcis.documents import as_json, read_document, read_kept
from p2pmed.medical.exchange.epcis.members import EpcisFieldError
from p2pmed.testing import local_network, until

GLN = {"hospital": "0614141000012", "clinic": "0614141000029"}
PLACE = {
    "hospital": "urn:epc:id:sgln:0614141.00001.0",
    "clinic": "urn:epc:id:sgln:0614141.00002.0",
    "outside": "urn:epc:id:sgln:4012345.00077.0",
}
PACKS = [f"urn:epc:id:sgtin:4012345.012345.{n}" for n in range(4)]
PALLET = "urn:epc:id:sscc:4012345.0000000001"
DAY = date.today() - timedelta(2)


def event(step, hour, codes, at=None, **more):
    when = {"eventTime": f"{DAY}T{hour:02}:00:00Z", "eventTimeZoneOffset": "+00:00"}
    said = {"type": "ObjectEvent", "action": "OBSERVE", "bizStep": step, "epcList": codes}
    return said | when | ({"readPoint": {"id": PLACE[at]}} if at else {}) | more


def made(codes=PACKS, lot="L1", at=None):
    ilmd = {"cbvmda:lotNumber": lot, "cbvmda:itemExpirationDate": "2090-01-31"}
    return event("commissioning", 1, codes, at, action="ADD", ilmd=ilmd)


def packed(parent, codes, at=None):
    said = event("packing", 2, codes, at, type="AggregationEvent", action="ADD", parentID=parent)
    return {"childEPCs" if name == "epcList" else name: each for name, each in said.items()}


def shipped(codes=PACKS, at=None, hour=3, **to):
    parties = [{"type": kind, "destination": PLACE[name]} for kind, name in to.items()]
    return event("shipping", hour, codes, at, destinationList=parties)


def came(codes=PACKS, at="clinic", hour=9):
    return event("receiving", hour, codes, at)


def withdrawn(wrong):
    return wrong | {"errorDeclaration": {"declarationTime": f"{DAY}T05:00:00Z"}}


def shelf(node):
    return {each.lot: each.packs for each in node.drugs.stock().lots}


async def expected(node):
    return {each.lot: each.packs for each in (await node.epcis.expected()).lots}


@asynccontextmanager
async def mesh(*roles):
    async with local_network() as network:
        nodes = [await network.open(network.home(e, name=e, place=f"shan/{e}")) for e in roles]
        await network.found_mesh(engine="raft")
        for role, node in zip(roles, nodes, strict=True):
            if role in GLN:
                said = (await node.epcis.place(GLN[role])).receipt
                await until(lambda said=said: all(e.find(said.id) for e in nodes), "it is known")
        yield nodes


@pytest.fixture
async def clinic():
    async with mesh("clinic") as (node,):
        yield node


@pytest.fixture
def capture(tmp_path):
    async def captured(node, *events):
        head = {"@context": [], "type": "EPCISDocument", "schemaVersion": "2.0"}
        body = {"creationDate": f"{DAY}T00:00:00", "epcisBody": {"eventList": events}}
        (file := tmp_path / "events.json").write_text(json.dumps(head | body))
        return await node.epcis.capture(str(file))

    return captured


@pytest.mark.parametrize("at", ["outside", None])
async def test_announced_packs_are_expected_until_they_come(clinic, capture, at):
    told = await capture(
        clinic, made(at=at), came(at=at, hour=2), shipped(at=at, location="clinic")
    )
    assert (told.moved.expected, told.moved.taken_in, told.moved.not_moved) == (4, 0, ())
    assert (shelf(clinic), await expected(clinic)) == ({}, {"L1": 4})
    assert (await capture(clinic, came(PACKS[:3]))).moved.taken_in == 3
    assert (shelf(clinic), await expected(clinic)) == ({"L1": 3}, {"L1": 1})
    await capture(clinic, event("void_shipping", 10, PACKS[3:], "outside"))
    assert await expected(clinic) == {}


async def test_a_receipt_before_the_makers_file_counts_when_that_comes(clinic, capture):
    (why,) = (await capture(clinic, came([PALLET]))).moved.not_moved
    assert "no pack" in why
    sent = shipped([PALLET], "outside", location="clinic")
    told = await capture(clinic, made(at="outside"), packed(PALLET, PACKS, "outside"), sent)
    assert (told.moved.taken_in, told.moved.expected, shelf(clinic)) == (4, 0, {"L1": 4})
    again = await capture(clinic, came([PALLET]))
    assert (again.moved.taken_in, shelf(clinic)) == (0, {"L1": 4})
    assert "captured before" in again.moved.not_moved[0]


async def test_a_shipment_goes_to_its_location_in_the_order_of_time(capture):
    async with mesh("manufacturer", "hospital", "clinic") as (maker, _, clinic):
        sent = shipped([PALLET], owning_party="hospital", location="clinic")
        told = await capture(maker, sent, packed(PALLET, PACKS[:3]), made())
        assert (told.moved.taken_in, told.moved.shipped, told.moved.not_moved) == (4, 3, ())
        await until(lambda: clinic.drugs.stock().coming, "it is announced")
        assert (await capture(clinic, came([PALLET]))).moved.received == 3

        away = await capture(maker, shipped(PACKS[3:], owning_party="hospital", location="outside"))
        assert (away.moved.shipped, shelf(maker)) == (0, {"L1": 1})
        assert "no member" in away.moved.not_moved[0]
        await capture(maker, wrong := shipped(PACKS[3:], hour=4, location="hospital"))
        told = await capture(maker, shipped(PACKS[3:], hour=4, location="clinic"), withdrawn(wrong))
        assert (told.moved.taken_back, told.moved.shipped) == (1, 1)
        assert "hospital" not in [each.to.name for each in maker.drugs.stock().leaving]


@pytest.mark.parametrize("is_one_file", [False, True])
async def test_withdrawn_events_name_no_lot_and_fill_no_box(clinic, capture, is_one_file):
    wrong = made(lot="L17", at="outside"), packed(PALLET, PACKS, "outside")
    right = made(lot="L71", at="outside"), packed(PALLET, PACKS[:2], "outside")
    if not is_one_file:
        await capture(clinic, *wrong)
    await capture(clinic, *wrong * is_one_file, *right, *map(withdrawn, wrong), came([PALLET]))
    assert shelf(clinic) == {"L71": 2}
    await capture(clinic, came(PACKS[2:]))
    assert shelf(clinic) == {"L71": 4}


async def test_a_correction_of_packs_on_the_shelf_is_a_warning(clinic, capture):
    await capture(clinic, wrong := made(lot="L17", at="outside"), came())
    told = await capture(clinic, withdrawn(wrong), made(lot="L71", at="outside"))
    (line,) = (each for each in told.moved.not_moved if each.startswith("CAREFUL"))
    assert all(each in line for each in ("L17", "L71", "4 packs"))


async def test_a_case_is_what_has_contents(clinic, capture):
    blisters = [f"urn:epc:id:sgtin:4012345.112345.{n}" for n in range(3)]
    case, unlisted = (f"urn:epc:id:sgtin:4012345.099999.{n}" for n in range(2))
    codes = [*blisters, case, unlisted]
    await capture(clinic, made(codes, at="outside"), packed(case, blisters, "outside"))
    told = await capture(clinic, came([case, unlisted]))
    assert (shelf(clinic), len(told.moved.not_moved)) == ({"L1": 3}, 1)


async def test_a_capture_says_why_packs_stayed(clinic, capture):
    other = made(PACKS[1:2], at="clinic")
    other["ilmd"]["cbvmda:itemExpirationDate"] = "2091-01-31"
    events = made(PACKS[:1], at="clinic"), other, came(PACKS[2:3]), came(PACKS[3:], "outside")
    told = await capture(clinic, *events, event("inspecting", 4, PACKS))
    assert (told.moved.taken_in, len(told.moved.not_moved)) == (1, 4)
    lines = formatters.captured(msgspec.to_builtins(told, enc_hook=str))
    assert lines[:2] == ["5 events kept", "taken in: 1 pack"]


async def test_each_reason_is_named_and_an_earlier_destruction_counts(clinic, capture):
    async def reasons(*events):
        return " ".join((await capture(clinic, *events)).moved.not_moved)

    assert "1 pack: no event names their lot" in await reasons(came(PACKS[:1]))
    destroyed = event("destroying", 10, PACKS[:1], "clinic", action="DELETE")
    assert "1 pack: they were never taken in" in await reasons(destroyed)
    moved = (await capture(clinic, made(PACKS[:1], at="outside"))).moved
    assert (moved.taken_in, moved.destroyed, shelf(clinic)) == (1, 1, {})
    assert "1 pack: they are in the records already" in await reasons(made(PACKS[:1], at="clinic"))


XML = """<e:EPCISDocument xmlns:e="urn:epcglobal:epcis:xsd:1" xmlns:o="https://maker.example/"
schemaVersion="1.2" creationDate="2026-03-01T10:00:00.123"><EPCISBody><EventList>
<ObjectEvent><eventTime>2026-03-01T10:00:00</eventTime>
<eventTimeZoneOffset>+08:00</eventTimeZoneOffset><epcList/><action>ADD</action></ObjectEvent>
<extension><o:LineCleared><eventTime>2026-03-01T10:00:00Z</eventTime>
<eventTimeZoneOffset>+08:00</eventTimeZoneOffset></o:LineCleared></extension>
<ObjectEvent><eventTime>2026-03-01T10:00:00</eventTime>
<eventTimeZoneOffset>+08:00</eventTimeZoneOffset><epcList><epc>{0}</epc><epc>{0}</epc></epcList>
<action>ADD</action><bizStep>urn:epcglobal:cbv:bizstep:commissioning</bizStep>
<disposition>urn:epcglobal:cbv:disp:commissioned</disposition>
<readPoint><id>0614141000029</id></readPoint>
<bizTransactionList><bizTransaction type="order">No 12</bizTransaction></bizTransactionList>
{1}</ObjectEvent></EventList></EPCISBody></e:EPCISDocument>"""


@pytest.mark.parametrize(
    "lot",
    [
        "<SAPExtension><ObjAttributes><LOTNO>L1</LOTNO><DATEX>2090-01-31</DATEX></ObjAttributes>"
        "<ObjAttGroupList/></SAPExtension>",
        '<extension><o:extension name="BATCH">L1</o:extension>'
        '<o:extension name="EXPIRY">20900131</o:extension></extension>',
        "<extension><ilmd><lotNumber>L1</lotNumber>"
        "<itemExpirationDate>2090-01-31</itemExpirationDate></ilmd></extension>",
    ],
)
async def test_a_makers_own_xml_is_read(clinic, tmp_path, lot):
    (file := tmp_path / "events.xml").write_text(XML.format(PACKS[0], lot))
    assert (await clinic.epcis.capture(str(file))).events == 3
    assert [(e.lot, e.expiry, e.packs) for e in clinic.drugs.stock().lots] == [
        ("L1", "2090-01-31", 1)
    ]
    *_, last = read_document(file.read_bytes(), xml=True).events
    assert read_kept(as_json(last))["eventTime"] == "2026-03-01T10:00:00+08:00"


def test_an_unbound_prefix_is_named_with_its_line():
    with pytest.raises(EpcisFieldError, match=r"line 13.*unbound prefix"):
        read_document(XML.format(PACKS[0], "<sap:lot/>").encode(), xml=True)


def test_json_may_have_a_makers_field_but_no_misspelt_one():
    (kept,) = read_document(json.dumps(made() | {"SAPExtension": {"A": "1"}}).encode()).events
    assert kept["p2pmed:SAPExtension"] == {"A": "1"}
    with pytest.raises(EpcisFieldError, match="destinationlist: no such field"):
        read_document(json.dumps(made() | {"destinationlist": []}).encode())


async def test_goods_without_serials_are_named(clinic, capture):
    lot = {"epcClass": "urn:epc:class:lgtin:4012345.012345.L9", "quantity": 40}
    [said] = (await capture(clinic, came([]) | {"quantityList": [lot]})).moved.not_moved
    assert "product 04012345123456, lot L9, amount 40: without serial numbers, enter" in said
