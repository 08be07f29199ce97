"""Jobs, refusals, pages, queries with names, and programs that are told."""

from __future__ import annotations

import asyncio
import hmac
import json
import sys
import threading
from typing import Any

import pytest
from aiohttp import web
from epcis_events import document, event

from p2pmed.app.web.server import serve_http
from p2pmed.errors import DiskFull
from p2pmed.medical.exchange.epcis import acts, event_hash, index
from p2pmed.medical.exchange.epcis.documents import read_document
from p2pmed.medical.exchange.epcis.identifiers import canonical
from p2pmed.medical.runtime.views.transactions import ROWS_AT_ONCE, TransactionView


async def test_a_bad_event_is_named_and_the_others_are_kept_if_asked(epcis: Any) -> None:
    """All or none, unless the program says otherwise; the same again changes nothing."""
    bad = event(2, bizStep="transforming")
    sent = document(event(1), bad, event(3))
    told = await epcis.ask("POST", "capture", 400, json=sent)
    assert told["type"] == "epcisException:ValidationException"
    assert told["title"].startswith("epcisBody.eventList[1].bizStep: ")
    assert await epcis.found() == []
    job = await epcis.capture(sent, **{"GS1-Capture-Error-Behaviour": "proceed"})
    assert (job["success"], len(job["errors"]), len(await epcis.found())) == (False, 1, 2)
    assert (await epcis.capture(document(event(1))))["success"]
    assert len(await epcis.found()) == 2

    name = {"eventID": "urn:uuid:374d95fc-9457-4a51-bd6a-0bba133845a8"}
    made = await epcis.ask("POST", "events", 201, json=event(4, **name))
    assert made["eventID"] == name["eventID"]
    told = await epcis.ask("POST", "events", 409, json=event(5, **name))
    assert told["type"] == "epcisException:ResourceAlreadyExistsException"
    job = await epcis.capture(document(event(5, **name)))
    assert (job["success"], job["errors"][0]["title"][:12]) == (False, "eventList[0]")
    wrong = {"declarationTime": "2026-03-02T10:00:00Z", "reason": "did_not_occur"}
    await epcis.ask("POST", "events", 201, json=event(4, **name, errorDeclaration=wrong))
    both = await epcis.ask("GET", "events/" + name["eventID"])
    assert len(both["epcisBody"]["queryResults"]["resultsBody"]["eventList"]) == 2
    assert len(await epcis.found("?EXISTS_errorDeclaration=true")) == 1


async def test_refusals_say_what_is_wrong(epcis: Any) -> None:
    """By the standard's own names."""
    await epcis.capture(document(*map(event, range(5))))
    refused = [
        ("GET", "events?EQ_zzz=1", 400, "QueryParameterException"),
        ("GET", "events?EQ_bizStep=shiping", 400, "QueryParameterException"),
        ("GET", "events?GE_eventTime=yesterday", 400, "QueryParameterException"),
        ("GET", "events?maxEventCount=2", 413, "QueryTooLargeException"),
        ("GET", "events?maxEventCount=9&eventCountLimit=2", 400, "QueryParameterException"),
        ("GET", "events?nextPageToken=zzz", 403, "SecurityException"),
        ("GET", "events/urn:x:y", 404, "NoSuchNameException"),
        ("GET", "queries/none/events", 404, "NoSuchNameException"),
        ("GET", "events?EQ_eventID=" + "x" * 8_000, 414, "URITooLongException"),
        ("POST", "capture", 415, "UnsupportedMediaTypeException"),
        ("PUT", "events", 405, "ImplementationException"),
    ]
    for method, path, status, kind in refused:
        told = await epcis.ask(method, path, status)
        assert told["type"] == f"epcisException:{kind}", path
    await epcis.ask("GET", "epcs", 406, headers={"Accept": "application/xml"})
    async with epcis.client.get(
        epcis.url + "events", headers={"Accept": "application/xml"}
    ) as answer:
        assert answer.content_type == "application/xml"
        assert len(read_document(await answer.read(), xml=True).events) == 5
    await epcis.ask("GET", "events", 401, headers={"Authorization": "Bearer no"})
    await epcis.ask("GET", "events", 403, headers={"Origin": "http://127.0.0.1"})
    reader = epcis.node.tokens.create("reader", may=("epcis.read",)).secret
    headers = {"Authorization": f"Bearer {reader}"}
    await epcis.ask("GET", "events", headers=headers)
    await epcis.ask("POST", "events", 403, json=event(1), headers=headers)
    allowed = await epcis.ask("OPTIONS", "capture", 204)
    assert (allowed["Allow"], allowed["GS1-EPCIS-Capture-Limit"]) == ("GET, POST, OPTIONS", "2000")


async def test_pages_hold_each_event_once(epcis: Any) -> None:
    """Though others are captured meanwhile; the last page leads nowhere."""
    await epcis.capture(document(*map(event, range(5))))
    url, seen = epcis.url + "events?perPage=2&orderBy=eventTime", []
    while url:
        async with epcis.client.get(url) as answer:
            body = (await answer.json())["epcisBody"]["queryResults"]["resultsBody"]
            seen += [each["eventTime"][14:16] for each in body["eventList"]]
            url = str(answer.links["next"]["url"]) if "next" in answer.links else ""
        await epcis.capture(document(event(10 + len(seen))))
    assert seen == ["04", "03", "02", "01", "00"]


async def test_a_query_is_there_once_it_is_on_the_disk(epcis: Any, monkeypatch: Any) -> None:
    """A full disk loses neither a new one, which can be sent again, nor one that was to go."""
    query = {"name": "ours", "query": {"EQ_bizStep": ["receiving"]}}

    async def full(*asked: Any) -> None:
        raise DiskFull("the disk is full")

    assert await epcis.ask("GET", "queries") == []
    with monkeypatch.context() as patched:
        patched.setattr(type(epcis.node.desk.library), "write", full)
        await epcis.ask("POST", "queries", 500, json=query)
    await epcis.ask("POST", "queries", 201, json=query)
    with monkeypatch.context() as patched:
        patched.setattr(type(epcis.node.desk.library), "write", full)
        await epcis.ask("DELETE", "queries/ours", 500)
    assert await epcis.ask("GET", "queries/ours") == [query]


async def test_no_address_is_called_for_a_revoked_token(epcis: Any, monkeypatch: Any) -> None:
    """Its subscription is dropped instead."""
    called, dropped = list[bytes](), asyncio.Event()

    async def call(client: Any, wanted: Any, told: bytes) -> bool:
        called.append(told)
        dropped.set()
        return True

    async def drop(self: Any, names: Any) -> None:
        if names:
            dropped.set()

    monkeypatch.setattr("p2pmed.medical.exchange.epcis_server.subscriptions._call", call)
    monkeypatch.setattr("p2pmed.app.web.stored_subscriptions.Kept.drop", drop)
    own = {"Authorization": f"Bearer {epcis.node.tokens.create('leaving', may=('*',)).secret}"}
    query = {"name": "ours", "query": {"EQ_bizStep": ["receiving"]}}
    await epcis.ask("POST", "queries", 201, json=query)
    wanted = {"dest": epcis.url + "told", "signatureToken": "secret", "stream": True}
    await epcis.ask("POST", "queries/ours/subscriptions", 201, json=wanted, headers=own)
    epcis.node.tokens.revoke("leaving")
    await epcis.capture(document(event(1, bizStep="receiving")))
    await asyncio.wait_for(dropped.wait(), 60)
    assert not called


async def test_a_program_is_told_of_new_events(epcis: Any) -> None:
    """By a signed call, over an open connection, and by a WebSocket."""
    came: asyncio.Queue[Any] = asyncio.Queue()

    async def take(request: web.Request) -> web.Response:
        raw = await request.read()
        signed = request.headers["GS1-Signature"]
        assert hmac.compare_digest(signed, hmac.digest(b"secret", raw, "sha256").hex())
        await came.put(json.loads(raw))
        return web.Response()

    app = web.Application()
    app.router.add_post("/told", take)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    try:
        query = {"name": "ours", "query": {"EQ_bizStep": ["receiving"]}}
        await epcis.ask("POST", "queries", 201, json=query)
        await epcis.ask("POST", "queries", 409, json=query)
        assert await epcis.ask("GET", "queries/ours") == [query]
        dest = f"http://127.0.0.1:{runner.addresses[0][1]}/told"
        wanted = {"dest": dest, "signatureToken": "secret", "stream": True}
        made = await epcis.ask("POST", "queries/ours/subscriptions", 201, json=wanted)
        assert "secret" not in json.dumps(made)
        accept = {"Accept": "text/event-stream"}
        async with (
            epcis.client.get(epcis.url + "queries/ours/events", headers=accept) as stream,
            epcis.client.ws_connect(epcis.url + "queries/ours/events") as socket,
        ):
            assert await stream.content.readline() == b": waiting\n"
            await asyncio.sleep(0.1)  # until the socket is heard
            await epcis.capture(document(event(1), event(2, bizStep="receiving")))
            documents = [await asyncio.wait_for(came.get(), 30)]
            documents.append(json.loads((await asyncio.wait_for(socket.receive(), 30)).data))
            while (line := await asyncio.wait_for(stream.content.readline(), 30))[:1] != b"d":
                pass
            documents.append(json.loads(line.removeprefix(b"data: ")))
        for each in documents:
            results = each["epcisBody"]["queryResults"]
            assert [one["eventTime"][14:16] for one in results["resultsBody"]["eventList"]] == [
                "02"
            ]
        assert documents[0]["epcisBody"]["queryResults"]["subscriptionID"] == made["subscriptionID"]
        (known,) = await epcis.ask("GET", "queries/ours/subscriptions")
        assert known["lastNotifiedAt"]
        await epcis.capture(document(event(3, bizStep="receiving")))
        await asyncio.wait_for(came.get(), 30)
        # The second event was recorded last, though it came before the third.
        epcis.node.epcis.index._query("UPDATE epcis_event SET record_ms = 2e12 WHERE n = 2")
        since = {**wanted, "initialRecordTime": "2033-01-01T00:00:00Z"}
        await epcis.ask("POST", "queries/ours/subscriptions", 201, json=since)
        told = await asyncio.wait_for(came.get(), 10)
        (late,) = told["epcisBody"]["queryResults"]["resultsBody"]["eventList"]
        assert late["eventTime"][14:16] == "02"
        await epcis.ask("DELETE", "queries/ours", 204)
        await epcis.ask("GET", f"queries/ours/subscriptions/{known['subscriptionID']}", 404)
    finally:
        await runner.cleanup()


async def test_a_subscription_outlasts_its_server(epcis: Any) -> None:
    """What was captured while nobody was told comes, once."""
    came: asyncio.Queue[Any] = asyncio.Queue()

    async def take(request: web.Request) -> web.Response:
        events = (await request.json())["epcisBody"]["queryResults"]["resultsBody"]["eventList"]
        for each in events:
            await came.put(each["eventTime"][14:16])
        return web.Response()

    app = web.Application()
    app.router.add_post("/told", take)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    try:
        await epcis.ask("POST", "queries", 201, json={"name": "ours", "query": {}})
        wanted = {"dest": f"http://127.0.0.1:{runner.addresses[0][1]}/told", "stream": True}
        await epcis.capture(document(event(1)))
        async with serve_http(epcis.node, 0) as port:
            other = epcis._replace(url=f"http://127.0.0.1:{port}/epcis/")
            made = await other.ask("POST", "queries/ours/subscriptions", 201, json=wanted)
            await epcis.capture(document(event(2)))
            assert await asyncio.wait_for(came.get(), 30) == "02"
        for minute in (3, 4):
            await epcis.capture(document(event(minute)))
            async with serve_http(epcis.node, 0) as port:
                assert await asyncio.wait_for(came.get(), 30) == f"0{minute}"
        async with serve_http(epcis.node, 0) as port:
            other = epcis._replace(url=f"http://127.0.0.1:{port}/epcis/")
            where = f"queries/ours/subscriptions/{made['subscriptionID']}"
            assert (await other.ask("GET", where))["dest"] == wanted["dest"]
            await epcis.capture(document(event(5)))
            assert await asyncio.wait_for(came.get(), 30) == "05"
            await other.ask("DELETE", where, 204)
        async with serve_http(epcis.node, 0) as port:
            other = epcis._replace(url=f"http://127.0.0.1:{port}/epcis/")
            await other.ask("GET", where, 404)
        assert came.empty()
    finally:
        await runner.cleanup()


async def test_pallets_are_indexed_in_slices_and_paged_by_bytes(
    epcis: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An index that is opened again between two slices has each row once."""
    monkeypatch.setattr(index, "ANSWER_BYTES_MAX", 60_000)
    step, cuts = TransactionView.step, []

    def cut_once(view: Any) -> bool:
        more = step(view)
        if view._rest is not None and not cuts:
            cuts.append(view._rest)
            view._rest = None  # as after a restart
        return more

    monkeypatch.setattr(TransactionView, "step", cut_once)
    codes = [f"urn:epc:id:sgtin:0614141.107346.{n}" for n in range(ROWS_AT_ONCE + 100)]
    await epcis.capture(document(*(event(n, epcList=codes) for n in range(3))))
    rows = epcis.node.epcis.index._query("SELECT count(*) FROM epcis_term WHERE name = 'epc'")
    assert (len(cuts), rows) == (1, [(3 * len(codes),)])
    pages, address = [], f"{epcis.url}events?MATCH_epc={codes[-1]}"
    while address:
        async with epcis.client.get(address) as answer:
            told = (await answer.json())["epcisBody"]["queryResults"]["resultsBody"]
            pages.append(len(told["eventList"]))
            address = answer.links.get("next", {}).get("url")
    assert pages == [2, 1]


async def test_no_turn_of_the_loop_goes_through_a_whole_pallet(
    epcis: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Counted in codes that are spelled, or rows that are fetched, before another task runs."""
    counts, loop = [0], threading.get_ident()

    def counting(real: Any, weigh: Any) -> Any:
        def counted(*given: Any) -> Any:
            found = real(*given)
            counts[-1] += weigh(found) if threading.get_ident() == loop else 0
            return found

        return counted

    async def turns() -> None:
        while True:
            counts.append(0)
            await asyncio.sleep(0)

    for module in (event_hash, acts):
        monkeypatch.setattr(module, "canonical", counting(module.canonical, lambda _: 1))
    monkeypatch.setattr(index.Index, "_query", counting(index.Index._query, len))
    codes = [f"urn:epc:id:sgtin:0614141.007346.{n}" for n in range(1_600)]
    pallet = event(0, epcList=codes, bizStep="destroying", action="DELETE")
    watching = asyncio.create_task(turns())
    try:
        assert (await epcis.capture(document(pallet)))["success"]
        listed, address = [], f"{epcis.url}epcs?perPage=1000"
        while address:
            async with epcis.client.get(address) as answer:
                listed += (await answer.json())["member"]
                address = answer.links.get("next", {}).get("url")
        await epcis.ask("GET", f"epcs/{codes[-1]}")
        await epcis.ask("GET", f"epcs/{codes[-1]}0", 404)
    finally:
        watching.cancel()
    assert max(counts) < 1_200
    assert listed == sorted(map(canonical, codes))
    assert (await epcis.capture(document(pallet)))["success"]  # its mark is the same
    assert len(await epcis.found()) == 1


async def test_a_pallet_that_an_event_only_names_is_gone_through_off_the_loop(
    epcis: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A short event destroys the packs of earlier events, and a search opens the long ones."""
    service, loop, on_loop = epcis.node.epcis, threading.get_ident(), []
    pallet, case = (f"urn:epc:id:sscc:0614141.123456789{n}" for n in range(2))
    codes = [f"urn:epc:id:sgtin:0614141.007346.{n}" for n in range(600)]
    lot = {"cbvmda:lotNumber": "L1", "cbvmda:itemExpirationDate": "2099-01-01"}

    def packing(number: int, parent: str, children: list[str], action: str = "ADD") -> Any:
        said = event(number, type="AggregationEvent", bizStep="packing", action=action)
        del said["epcList"]
        return {**said, "parentID": parent, "childEPCs": children}

    earlier = document(
        event(0, epcList=codes[:3], bizStep="commissioning", action="ADD", ilmd=lot),
        packing(1, case, codes),
        packing(2, pallet, [case]),
        packing(3, case, codes[:1], "DELETE"),
    )
    assert (await epcis.capture(earlier))["success"]

    def watch(module: Any, name: str, size: Any) -> None:
        real = getattr(module, name)

        def watched(*given: Any) -> Any:
            found = real(*given)
            if threading.get_ident() == loop and size(found) > 500:
                on_loop.append(name)
            return found

        monkeypatch.setattr(module, name, watched)

    watch(acts, "packs_in", len)
    watch(index, "packed_into", len)
    watch(index, "read_kept", lambda kept: len(kept.get("childEPCs", ())))
    found = await service.events(("EQ_bizStep=packing",))
    assert [len(each.about) for each in found.events] == [2, 2, 601]
    with monkeypatch.context() as few:
        few.setattr(sys.modules[type(service).__module__], "CODES_REPORTED_MAX", 4)
        assert (await service.events(("EQ_bizStep=packing",))).more == 1
    searching, on_loop[:] = on_loop[:], []
    destroying = event(4, epcList=[pallet], bizStep="destroying", action="DELETE")
    assert (await epcis.capture(document(destroying)))["success"]
    assert [lot.serials for lot in epcis.node.drugs.stock().lots] == [("0",)]
    assert (searching, on_loop) == ([], [])
