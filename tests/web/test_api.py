"""Programs over HTTP: what a token allows and nothing else, and a description for generators."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import aclosing
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from p2pmed.app.web.server import serve_http
from p2pmed.errors import NotFound
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.medical import DiscrepancyReport
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.node.node import open_node

PASSPHRASE = "for these tests only"


@pytest.fixture
async def served(tmp_path: Path) -> Any:
    """A node, and a client that knows where it is served."""
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    home = tmp_path / "home"
    init_home(home, name="a", roles=["insurer"], place="a", passphrase=PASSPHRASE, cheap=True)
    self_enrol(tmp_path / "authority", PASSPHRASE, home, PASSPHRASE)
    async with (
        open_node(home, passphrase=PASSPHRASE, network=False) as node,
        serve_http(node, 0) as port,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}") as client,
    ):
        yield node, client


def by(secret: str, **headers: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {secret}", **headers}


async def test_a_program_writes_in_the_name_that_its_token_has(served: Any) -> None:
    """Whoever is at the device has nothing to do with it, and a person who left has no name."""
    node, client = served
    person = await node.sessions._device_staff.add("Ma Aye", "seven other words", roles=EVERY_ROLE)
    await node.sessions._device_staff.add("Ko Min", "another seven words", roles=EVERY_ROLE)
    made = [
        node.tokens.create("of nobody", may=("*",)),
        node.tokens.create("hers", staff="Ma Aye", may=("*",)),
    ]
    tokens = [each.secret for each in made]

    async def wrote(secret: str) -> bytes | int:
        asked = {"family": "Wang", "another_person": True}
        async with client.post("/v1/patient.register", json=asked, headers=by(secret)) as answer:
            told = await answer.json(content_type=None)
        entry = node.find(bytes.fromhex(told["id"])) if answer.status == 200 else None
        return entry.envelope.actor if entry else answer.status

    await node.sessions.unlock("another seven words", name="Ko Min")
    assert [await wrote(each) for each in tokens] == [b"", 423]
    await node.sessions.unlock(PASSPHRASE, name="keeper")
    assert [await wrote(each) for each in tokens] == [b"", person]
    node.sessions._device_staff.remove("Ma Aye")
    assert [await wrote(each) for each in tokens] == [b"", 401]


@pytest.mark.promise("threats.md", "a web page that opens")
async def test_a_program_does_what_its_token_allows(served: Any) -> None:
    """The answer is that of the command line; everything else is refused in a sentence."""
    node, client = served
    made = node.tokens.create("billing", may=("claim.show", "claim.approve"))
    async with client.post("/v1/claim.show", json={}, headers=by(made.secret)) as answer:
        assert await answer.json() == {
            "products": [],
            "policies": [],
            "claims": [],
            "is_complete": True,
            "incomplete_because": [],
        }
        assert answer.headers["Cache-Control"] == "no-store"
    wrong: list[tuple[int, str, str, dict[str, Any]]] = [
        (401, "token", "/v1/claim.show", {"json": {}}),
        (401, "token", "/v1/claim.show", {"json": {}, "headers": by("no such")}),
        (403, "claim.submit", "/v1/claim.submit", {"json": {}, "headers": by(made.secret)}),
        (400, "product is needed", "/v1/claim.approve", {"json": {}, "headers": by(made.secret)}),
        (400, "called clam", "/v1/claim.show", {"json": {"clam": "a"}, "headers": by(made.secret)}),
        (
            400,
            "not JSON",
            "/v1/claim.approve",
            {"data": b"{", "headers": by(made.secret, **{"Content-Type": "application/json"})},
        ),
        (415, "JSON", "/v1/claim.show", {"data": b"{}", "headers": by(made.secret)}),
        (421, "host", "/v1/claim.show", {"json": {}, "headers": by(made.secret, Host="evil")}),
        (
            403,
            "pages",
            "/v1/claim.show",
            {"json": {}, "headers": by(made.secret, Origin="http://x")},
        ),
    ]
    for status, said, path, asked in wrong:
        async with client.post(path, **asked) as answer:
            told = await answer.json(content_type="application/problem+json")
            assert (answer.status, told["status"]) == (status, status), (path, told)
            assert said in told["title"]
    async with client.get("/fhir/metadata", headers=by(made.secret, Origin="null")) as answer:
        assert answer.status == 403
    with pytest.raises(NotFound, match=r"no act over HTTP is called claim\.shwo"):
        node.tokens.create("misspelt", may=("claim.shwo",))
    node.tokens.revoke("billing")
    async with client.post("/v1/claim.show", json={}, headers=by(made.secret)) as answer:
        assert answer.status == 401


async def test_the_interface_describes_itself(served: Any) -> None:
    """Each act with its arguments and its answer, for generators of clients."""
    _, client = served
    async with client.get("/v1/openapi.json") as answer:
        told = await answer.json()
    assert told["openapi"] == "3.1.0"
    submit = told["paths"]["/v1/claim.submit"]["post"]
    asked = submit["requestBody"]["content"]["application/json"]["schema"]
    assert asked["required"] == ["patient", "policy", "encounters", "lines"]
    answered = submit["responses"]["200"]["content"]["application/json"]["schema"]["$ref"]
    schema = told["components"]["schemas"][answered.rpartition("/")[2]]
    assert {"claim", "total", "verdict"} <= set(schema["properties"])


async def test_what_arrives_is_streamed_and_goes_on_where_it_was(served: Any) -> None:
    """With the id of the last event a program misses nothing, and a stream holds up no closing."""
    node, client = served
    secret = node.tokens.create("screen", may=("events",)).secret

    async def heard(stream: Any) -> AsyncIterator[tuple[str, dict[str, Any]]]:
        name = ""
        async for line in stream.content:
            if line.startswith(b"id: "):
                name = line[4:].decode().strip()
            if line.startswith(b"data: "):
                yield name, json.loads(line[6:])

    async def until(stream: Any, wanted: bytes) -> tuple[str, list[str]]:
        """The event's name when ``wanted`` is told of, and all ids so far: the node writes too."""
        told = list[str]()
        async with asyncio.timeout(10), aclosing(heard(stream)) as events:
            async for name, event in events:
                assert event["what"] == "stored"
                told.append(event["id"])
                if told[-1] == wanted.hex():
                    return name, told
        raise AssertionError("the stream ended")

    async with client.get("/v1/events", headers=by(secret)) as stream:
        assert stream.headers["Content-Type"] == "text/event-stream"
        first = await node.submit(_report(1))
        name, _ = await until(stream, first.id)
    second = await node.submit(_report(2))
    async with client.get("/v1/events", headers=by(secret, **{"Last-Event-ID": name})) as stream:
        _, told = await until(stream, second.id)
    assert first.id.hex() not in told
    for wrong in ("abc", "gg=="):
        async with client.get(
            "/v1/events", headers=by(secret, **{"Last-Event-ID": wrong})
        ) as refused:
            assert refused.status == 400, await refused.text()


def _report(number: int) -> DiscrepancyReport:
    return DiscrepancyReport(first=bytes([number]) * 32, second=bytes(32), reason="x")
