"""Sharing the pages: the clinic's authority, its own certificate, and what the server is told."""

from __future__ import annotations

import ssl
from contextlib import suppress

import pytest

from p2pmed.app.web import tls
from p2pmed.app.web.own_certificate import read_certificate
from p2pmed.app.web.shared_pages import OWN_ROW, ROW, answer_lines
from p2pmed.errors import ConfigError
from tests.harness.certificates import issue
from tests.node.access.staffed import is_durable

HOST = "mu.health.example"


@pytest.fixture
async def clinic(opened, monkeypatch):
    """A node without a network, and what its web server has been told."""
    monkeypatch.setattr("p2pmed.app.web.shared_pages.reachable", lambda host, nearby: ())
    node, heard = await opened(), []

    async def server(shared):
        if shared and shared.port == 1:
            raise ConfigError("the port is taken")
        heard.append(shared and shared.port)

    node.pages.server = server
    return node, heard


async def test_the_authority_outlasts_sharing_until_it_is_forgotten(clinic):
    node, heard = clinic
    first = await node.pages.share(port=7_000, name="Mu.local")
    assert (first.addresses, is_durable(node, ROW)) == (("https://mu.local:7000",), True)
    assert (await node.pages.stop()).addresses == ()
    assert (await node.pages.share(port=7_001, name="mu")).fingerprint == first.fingerprint
    await node.pages.stop(forget=True)
    assert (await node.pages.share(port=7_002, name="mu")).fingerprint != first.fingerprint
    assert heard == [7_000, None, 7_001, None, 7_002]


async def test_a_bad_name_or_port_changes_nothing(clinic):
    node, _ = clinic
    await node.pages.share(port=7_000, name="mu")
    for port, name, cause in ((7_001, "mu!", "no name"), (0, "mu", "1 to"), (1, "mu", "taken")):
        with pytest.raises(ConfigError, match=cause):
            await node.pages.share(port=port, name=name)
    assert node.pages.shared().port == 7_000


async def test_an_own_certificate_is_served_while_it_is_valid(clinic, tmp_path, monkeypatch):
    node, heard = clinic
    chain, key = issue(tmp_path, HOST)
    with pytest.raises(ConfigError, match="not shared"):
        await node.pages.certificate(chain, key=key)
    await node.pages.share(port=7_000, name="mu")
    shown = await node.pages.certificate(chain, key=key)
    assert (shown.own_address, heard) == (f"https://{HOST}:7000", [7_000, 7_000])
    assert is_durable(node, OWN_ROW)
    until_ms = node.pages.own_certificate().until_ms
    monkeypatch.setattr(type(node.desk), "now_ms", lambda desk: until_ms)
    assert (node.pages.show().own_address, node.pages.show().own_until) == ("", shown.own_until)


def test_a_certificate_is_read_only_with_its_key_within_its_days_for_its_names(tmp_path):
    chain, key = issue(tmp_path, "*.health.example")
    pem, issuers_key = chain.read_bytes(), key.with_name("between.key").read_bytes()
    good, now_ms = pem + key.read_bytes(), int(chain.stat().st_mtime * 1_000)
    own = read_certificate(good, "MU.health.example", now_ms)
    assert (own.host, len(own.chain)) == (HOST, 2)
    for given, host, at_ms, cause in (
        (pem + issuers_key, HOST, now_ms, "another certificate"),
        (good, HOST, own.until_ms, "valid from"),
        (good, HOST, 0, "valid from"),
        (good, "", now_ms, "for these names"),
        (good, "*.health.example", now_ms, "for these names"),
        (good, "a.b.health.example", now_ms, "for these names"),
    ):
        with pytest.raises(ConfigError, match=cause):
            read_certificate(given, host, at_ms)


async def test_a_device_that_trusts_the_authority_accepts_the_pages(clinic):
    node, _ = clinic
    await node.pages.share(name="mu")
    authority = node.pages.authority(node.pages.shared())
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.install(server, *tls.certify(authority, ["mu.local"], node.desk.now_ms()))
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    trust = ssl.create_default_context(cadata=authority.certificate)
    phone = trust.wrap_bio(back, there, server_hostname="mu.local")
    for side in (phone, server.wrap_bio(there, back, server_side=True), phone):
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    assert phone.getpeercert()["subjectAltName"] == (("DNS", "mu.local"),)
    assert (tls.is_private("192.168.1.5"), tls.is_private("203.0.113.5")) == (True, False)


def test_the_lines_for_people_say_what_is_served_and_what_has_ended():
    assert "for this machine alone" in answer_lines({"addresses": ()})[0]
    answer = {"addresses": ["https://mu.local"], "fingerprint": "F", "thumbprint": "T"}
    assert "as soon as p2pmed runs" in answer_lines(answer | {"served": False})[1]
    answer |= {"served": True, "own_until": "2030-01-01"}
    assert answer_lines(answer)[1] == "the clinic's own certificate ended on 2030-01-01"
    assert (
        answer_lines(answer | {"own_address": "A"})[1] == "A opens on any device, until 2030-01-01"
    )
