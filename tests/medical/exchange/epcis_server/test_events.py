"""Events go in, and come out of the questions that should find them."""

from __future__ import annotations

import io
import json
from typing import Any

from epcis_events import CONTEXT, EPC, document, event

from p2pmed.medical.exchange.epcis.documents import as_json, read_document
from p2pmed.medical.exchange.epcis.rules import Captured, packed

LINK = "https://id.gs1.org/01/10614141073464/21/"


async def test_what_is_captured_comes_back_as_it_was(epcis: Any) -> None:
    """Numbers with their digits, codes as links unless the client says otherwise."""
    lot = {"epcClass": "urn:epc:class:lgtin:4012345.012345.998877", "quantity": 200.5, "uom": "KGM"}
    sent = event(1, quantityList=[lot], **{"ex:field": "value"})
    job = await epcis.capture(document(sent, ex="https://ex.example/"))
    assert (job["running"], job["success"], job["errors"]) == (False, True, [])
    (back,) = await epcis.found(**{"GS1-EPC-Format": "Never_Translates"})
    assert {name: back[name] for name in sent} == sent
    assert back["eventID"].startswith("ni:///sha-256;")
    assert back["recordTime"] > back["eventTime"]
    (back,) = await epcis.found()
    assert back["epcList"] == [f"{LINK}1"]


async def test_no_event_hides_the_others(epcis: Any) -> None:
    """Neither one of a type of its own, nor what another member's program wrote past all checks."""
    when = {"eventTime": "2026-03-01T10:00:00Z", "eventTimeZoneOffset": "+00:00"}
    own = {"type": "ex:Visit", **when, "ex:who": 5}
    for wrong in ({"readPoint": "urn:x:y"}, {"epcList": 5}, {"ilmd": []}):
        sent = document({**own, **wrong}, ex="https://ex.example/")
        told = await epcis.ask("POST", "capture", 400, json=sent)
        assert next(iter(wrong)) in told["title"]
    job = await epcis.capture(document(own, event(1), ex="https://ex.example/"))
    assert job["success"]
    for raw in (b"{}", b'{"type": "ObjectEvent"}', b'{"type": "EPCISMasterData"}', b"5"):
        await epcis.node.submit(Captured(event=packed(raw)))
    assert [each["type"] for each in await epcis.found()] == ["ex:Visit", "ObjectEvent"]
    assert len((await epcis.node.epcis.events()).events) == 2


async def test_only_its_author_takes_an_event_s_place(epcis: Any) -> None:
    """A captured event stands for the transactions that it names, if its own device wrote them."""
    node = epcis.node
    made = await node.drugs.commission("09506000134352", "L1", "2035-01-31", ("A1",))
    document = read_document(json.dumps(event(1, **{"@context": CONTEXT})).encode())
    body = Captured(event=packed(as_json(document.events[0])), acts=(made.receipt.id,))
    index, steps = node.epcis.index, "SELECT text FROM term WHERE name = 'bizStep' ORDER BY text"
    await index.catch_up()
    index._query("INSERT INTO epcis_named VALUES (x'', ?, ?)", (made.receipt.id, bytes(32)))
    assert index._query(steps) == [("commissioning",)]
    await node.submit(body)
    assert index._query(steps) == [("shipping",)]


async def test_master_data_is_kept_whole_or_refused(epcis: Any) -> None:
    """What is longer than the ledger takes would be lost."""
    places = [{"id": f"urn:x:{number:0900}"} for number in range(1_200)]
    told = {"type": "urn:epcglobal:epcis:vtype:BusinessLocation", "vocabularyElementList": places}
    header = {"epcisMasterData": {"vocabularyList": [told]}}
    long = {**document(event(1)), "epcisHeader": header}
    kind = {"Content-Type": "application/json"}
    sent = io.BytesIO(json.dumps(long).encode())
    answer = await epcis.ask("POST", "capture", 400, data=sent, headers=kind)
    assert "too long" in answer["title"]
    assert await epcis.found() == []


MORE = {
    "action": "ADD",
    "bizStep": "commissioning",
    "persistentDisposition": {"set": ["recalled"]},
    "quantityList": [
        {"epcClass": "urn:epc:class:lgtin:4012345.012345.L1", "quantity": 200.5, "uom": "KGM"}
    ],
    "bizTransactionList": [{"type": "po", "bizTransaction": "http://transaction.example/po/1"}],
    "sourceList": [{"type": "owning_party", "source": "urn:epc:id:pgln:4012345.00225"}],
    "ilmd": {"cbvmda:lotNumber": "L1"},
    "ex:outer": {"ex:deep": 5},
    "sensorElementList": [
        {
            "sensorMetadata": {
                "startTime": "2026-03-01T00:00:00Z",
                "endTime": "2026-03-01T04:00:00Z",
                "ex:probe": "left",
            },
            "sensorReport": [{"type": "Temperature", "maxValue": 8.2, "uom": "CEL"}],
        }
    ],
}
QUESTIONS = [
    ("?EQ_bizStep=shipping|receiving", [0, 1, 2]),
    ("?EQ_bizStep=urn:epcglobal:cbv:bizstep:receiving", [2]),
    ("?EQ_bizStep=https://ref.gs1.org/cbv/BizStep-receiving", [2]),
    (f"?MATCH_epc={LINK}1", [1]),
    (f"?MATCH_epc={EPC}1", [1]),
    ("?MATCH_epc=urn:epc:idpat:sgtin:0614141.107346.*", [0, 1, 2, 4]),
    ("?MATCH_epc=urn:epc:id:sscc:0614141.1234567890", []),
    ("?MATCH_anyEPC=urn:epc:id:sscc:0614141.1234567890", [3]),
    ("?MATCH_parentID=urn:epc:id:sscc:0614141.1234567890", [3]),
    ("?GE_eventTime=2026-03-01T03:31:00Z", [1, 2, 3, 4]),
    ("?LT_eventTime=2026-03-01T10:01:00%2B06:30", [0]),
    ("?EQ_ex:field=4.5", [1]),
    ("?GT_https://ex.example/%23field=4", [1]),
    ("?EXISTS_ex:field=true", [1]),
    ("?EXISTS_errorDeclaration=true", []),
    ("?eventType=AggregationEvent", [3]),
    ("?WD_readPoint=https://id.gs1.org/414/0614141000005", [0, 1, 2, 4]),
    ("?EQ_source_owning_party=https://id.gs1.org/417/4012345002256", [4]),
    ("?EQ_bizTransaction_po=http://transaction.example/po/1", [4]),
    ("?EQ_bizTransaction_urn:epcglobal:cbv:btt:po=http://transaction.example/po/1", [4]),
    ("?EQ_persistentDisposition_set=recalled", [4]),
    ("?MATCH_epcClass=urn:epc:class:lgtin:4012345.012345.L1&GE_quantity_KGM=200", [4]),
    ("?GT_quantity=200.5", []),
    ("?EQ_type=Temperature&GE_maxValue_CEL=8&LT_maxValue_CEL=9", [4]),
    ("?GE_startTime=2026-03-01T00:00:00Z&LT_endTime=2026-03-01T05:00:00Z", [4]),
    ("?EQ_SENSORMETADATA_ex:probe=left", [4]),
    ("?EQ_ILMD_cbvmda:lotNumber=L1", [4]),
    ("?GE_ILMD_urn:epcglobal:cbv:mda%23itemExpirationDate=x", None),
    ("?EXISTS_INNER_ex:deep=true", [4]),
    ("?EQ_INNER_ex:deep=5", [4]),
    ("?HASATTR_readPoint=urn:epcglobal:cbv:mda%23name", [0, 1, 2, 4]),
    ("?EQATTR_readPoint_urn:epcglobal:cbv:mda%23name=Mu", [0, 1, 2, 4]),
    ("?EQATTR_readPoint_urn:epcglobal:cbv:mda%23name=Shan", []),
    ("?orderBy=eventTime&eventCountLimit=2", [4, 3]),
    ("?orderBy=eventTime&orderDirection=ASC&eventCountLimit=2", [0, 1]),
]


async def test_a_question_finds_what_it_means(epcis: Any) -> None:
    """Every spelling of a code is one; an extension is found by its prefix and its namespace."""
    packed = event(3, type="AggregationEvent", parentID="urn:epc:id:sscc:0614141.1234567890")
    packed |= {"childEPCs": ["urn:epc:id:giai:4000001.12345"], "bizStep": "packing"}
    packed |= {"readPoint": {"id": "urn:epc:id:sgln:0614141.00001.0"}}
    del packed["epcList"]
    with_field = event(1, **{"ex:field": "4.5"})
    sent = document(event(0), with_field, event(2, bizStep="receiving"), packed, event(4, **MORE))
    sent["@context"] = [CONTEXT, {"ex": "https://ex.example/"}]
    place = {"id": "urn:epc:id:sgln:0614141.00000.0"}
    child = {"id": "urn:epc:id:sgln:0614141.07346.1234"}
    child["attributes"] = [{"id": "urn:epcglobal:cbv:mda#name", "attribute": "Mu"}]
    place["children"] = ["urn:epc:id:sgln:0614141.07346.1234"]
    location = {
        "type": "urn:epcglobal:epcis:vtype:Location",
        "vocabularyElementList": [place, child],
    }
    sent["epcisHeader"] = {"epcisMasterData": {"vocabularyList": [location]}}
    assert (await epcis.capture(sent))["success"]
    for asked, numbers in QUESTIONS:
        if numbers is None:
            await epcis.ask("GET", f"events{asked}", 400)
            continue
        found = [int(each["eventTime"][14:16]) for each in await epcis.found(asked)]
        assert found == numbers, asked
