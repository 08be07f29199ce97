"""What DHIS2 refuses, and the way to it through a proxy."""

from __future__ import annotations

import asyncio
import ssl

import pytest

from p2pmed.errors import ConfigError, Denied
from p2pmed.medical.oversight.reports.dhis2 import server_at
from tests.harness.certificates import issue
from tests.medical.oversight.reports.dhis2_server import ELEMENTS, TOKEN, dhis2

MALARIA, MEASLES = sorted(ELEMENTS)


async def deliver(address, malaria, measles, **settings):
    counts = {MALARIA: malaria, MEASLES: measles}
    listed = [{"dataElement": element, "value": str(count)} for element, count in counts.items()]
    values = {"dataSet": "pBOMPrpg1QX", "period": "202703", "orgUnit": "DiszpKrYNg8"}
    async with server_at(address, TOKEN, **settings) as there:
        return await there.deliver("mu", values | {"dataValues": listed}, dry_run=False, whole=True)


async def test_a_zero_is_left_out_where_only_positive_numbers_are_taken():
    """The other values arrive, and a number that was corrected to 0 is deleted."""
    async with dhis2() as (server, address):
        server.positive = ELEMENTS
        for measles, held in ((0, ["1"]), (2, ["1", "2"]), (0, ["1"])):
            assert (await deliver(address, 1, measles)).state == "complete"
            assert sorted(server.values.values()) == held
        server.locked = True
        assert (await deliver(address, 1, 0)).notes == ("202703: the period is locked",)


@pytest.mark.parametrize(
    "part",
    [
        "Periods",
        "DataElements",
        "CategoryOptionCombos",
        "AttributeOptionCombos",
        "OrganisationUnits",
    ],
)
async def test_nothing_is_stored_outside_the_ministrys_form(part):
    async with dhis2() as (server, address):
        server.misfit = f"strict{part}"
        assert (await deliver(address, 1, 1)).state == "refused"
        assert (server.values, server.complete) == ({}, [])


@pytest.mark.parametrize(("only_whole", "state"), [(False, "complete"), (True, "stored")])
async def test_a_conflict_does_not_tell_whether_the_place_was_marked(only_whole, state):
    async with dhis2() as (server, address):
        server.lacks_compulsory, server.marks_only_whole = True, only_whole
        told = await deliver(address, 1, 1)
        assert (told.state, told.notes) == (state, ("a compulsory field is empty",))


async def test_a_missing_right_is_no_expired_token():
    async with dhis2() as (server, address):
        server.forbids = True
        with pytest.raises(Denied, match="does not allow this: Access is denied"):
            await deliver(address, 1, 1)


async def test_the_proxy_is_asked_for_a_tunnel_and_gets_no_token(monkeypatch, tmp_path):
    """A server on this machine is reached without it."""
    asked = []

    async def refuse(reader, writer):
        asked.append((await reader.readuntil(b"\r\n\r\n")).decode())
        writer.write(b"HTTP/1.1 407 Who are you\r\nContent-Length: 0\r\n\r\n")
        writer.close()

    async with await asyncio.start_server(refuse, "127.0.0.1") as proxy, dhis2() as (_, address):
        monkeypatch.setenv("https_proxy", f"127.0.0.1:{proxy.sockets[0].getsockname()[1]}")
        monkeypatch.setenv("no_proxy", "")
        monkeypatch.setenv("HOME", str(tmp_path))
        (tmp_path / ".netrc").write_text("machine 127.0.0.1 login mu password word")
        (tmp_path / ".netrc").chmod(0o600)
        assert (await deliver(address, 1, 1)).state == "complete"
        with pytest.raises(ConfigError, match="the proxy wants a login"):
            await deliver(secure := address.replace("http://127.0.0.1", "https://dhis.test"), 1, 1)
    [request] = asked
    assert request.startswith(f"CONNECT {secure.removeprefix('https://')} ")
    assert TOKEN not in request
    assert "Proxy-Authorization: Basic bXU6d29yZA==" in request


async def test_a_certificate_is_named_as_the_cause_and_the_nodes_authority_counts(tmp_path):
    async def forbid(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 401 No\r\nContent-Length: 0\r\n\r\n")
        writer.close()

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*_chain_for_localhost(tmp_path))
    async with await asyncio.start_server(forbid, "127.0.0.1", ssl=context) as server:
        address = f"https://localhost:{server.sockets[0].getsockname()[1]}"
        with pytest.raises(ConfigError, match="certificate not trusted: unknown authority"):
            await deliver(address, 1, 1)
        with pytest.raises(Denied):
            await deliver(address, 1, 1, ca_certificate=(tmp_path / "root.pem").read_text())


def _chain_for_localhost(folder):
    chain, key = issue(folder, "localhost")
    end = "-----END CERTIFICATE-----\n"
    between, own, _ = chain.read_text().split(end)
    chain.write_text(own + end + between + end)
    return chain, key
