"""A revoked device that is in reach gets its signed revocation; no mere claim revokes one."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.replica.county_sync.urgent_entries import UrgentEntries, UrgentEntry
from p2pmed.testing.homes import local_network, until
from p2pmed.transport.channel import NOT_ACCEPTED
from p2pmed.wire import codec


def revocation(node):
    reason = RevocationReason.KEY_COMPROMISED
    return Revocation(subject=node.key, serial=EVERY_SERIAL, reason=reason, text="")


def codes(node):
    return {each.code: each for each in node.findings.now()}


def stop_dialling(node, monkeypatch):
    """Returns what still dials another node, once."""
    links = node.inner.shell.links
    dial = links.dial
    monkeypatch.setattr(links, "dial", lambda *_, **__: None)
    return lambda other: dial(f"127.0.0.1:{other.port}")


async def parted(network, monkeypatch):
    """The county and the laptop know each other's logs, and have no channel."""
    county, laptop = network.nodes
    await network.in_sight()
    await until(lambda: all(len(e.desk.logs) == 2 for e in network.nodes), "both logs are there")
    calls = SimpleNamespace(
        county=stop_dialling(county, monkeypatch), laptop=stop_dialling(laptop, monkeypatch)
    )
    county.inner.shell.links.drop(laptop.key, "closing")
    await until(lambda: not laptop.inner.core.links, "they are apart")
    return calls


@pytest.mark.parametrize("caller", ["laptop", "county"])
@pytest.mark.promise("threats.md", "a stolen device, also one")
async def test_whoever_dials_a_revoked_device_learns_it(caller, monkeypatch):
    async with local_network("county", "clinic") as network:
        county, laptop = network.nodes
        calls = await parted(network, monkeypatch)
        await county.submit(revocation(laptop))
        getattr(calls, caller)(county if caller == "laptop" else laptop)
        await until(lambda: laptop.status().revoked, "the laptop knows")
        assert codes(laptop)["revoked"].do.startswith("record nothing more here")
        assert "refused_by_peers" not in codes(laptop)
        assert not county.inner.core.links
        receipt = (await laptop.patients.receive(family="Wang", birth_date="1990")).receipt
        assert receipt.verdict.code == "author_revoked"


async def test_a_revoked_only_validator_makes_nothing_final_that_it_calls_refused(monkeypatch):
    """Its ledger cannot order the revocation, whose log it no longer gets."""
    async with local_network("county", "clinic") as network:
        county, laptop = network.nodes
        await laptop.found_mesh()
        calls = await parted(network, monkeypatch)
        await (await laptop.patients.receive(family="Li", birth_date="1980")).receipt.final()
        await county.submit(revocation(laptop))
        calls.laptop(county)
        await until(lambda: laptop.status().revoked, "the laptop knows")
        receipt = (await laptop.patients.receive(family="Wang", birth_date="1990")).receipt
        with pytest.raises(TimeoutError):
            await receipt.final(timeout=1)
        assert receipt.verdict.code == "author_revoked"


@pytest.mark.promise("threats.md", "a stolen device, also one")
async def test_a_laptop_that_is_refused_without_a_frame_says_so(monkeypatch):
    """A peer may have no revocation to show. The laptop then does not say "switch them on"."""
    monkeypatch.setattr(UrgentEntries, "revocation_for", lambda self, device: b"")
    async with local_network("county", "clinic") as network:
        county, laptop = network.nodes
        await network.found_mesh()
        assert "refused_by_peers" not in codes(laptop)
        await county.submit(revocation(laptop))
        await until(lambda: "refused_by_peers" in codes(laptop), "the laptop is refused")
        assert not laptop.status().revoked
        assert "switch them on" not in str(laptop.status().findings)


async def test_only_a_signed_revocation_of_this_device_is_taken(monkeypatch):
    """Not noise, a changed entry or another device's revocation."""
    async with local_network("county", "clinic") as network:
        county, laptop = network.nodes
        calls = await parted(network, monkeypatch)
        urgent, other = (
            county.inner.core.component(UrgentEntries),
            SimpleNamespace(key=bytes(range(32))),
        )
        assert urgent.revocation_for(laptop.key) == b""
        await county.submit(revocation(other))
        last = await county.submit(revocation(laptop))
        true = codec.decode(urgent.revocation_for(laptop.key), UrgentEntry)
        unsigned = true.entry.replace(county.find(last.id).signature, bytes(64))
        changed = codec.encode(UrgentEntry(true.opening, unsigned))
        for shown in (b"noise", changed, urgent.revocation_for(other.key)):
            assert shown
            monkeypatch.setattr(urgent, "revocation_for", lambda device, shown=shown: shown)
            address = f"127.0.0.1:{county.port}"
            attempt = asyncio.create_task(laptop.inner.shell.finder.attempt(address))
            calls.laptop(county)
            assert await attempt == NOT_ACCEPTED
            await laptop.catch_up()
            assert not laptop.inner.core.component(UrgentEntries).ahead
        assert not laptop.status().revoked
