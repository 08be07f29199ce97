"""Villages, gateways and seats against a real PostgreSQL server."""

from __future__ import annotations

import subprocess

import aiohttp
import pytest
from counties import GTIN, all_views, ask, eventually, ids_of, packs, programs
from raw_copy import RawCopy

from p2pmed.app.admin.holdings import revoked_lines
from p2pmed.county import relay, schema
from p2pmed.county.database import DatabaseError, noted_trouble
from p2pmed.errors import ConfigError
from p2pmed.identity.staff import open_staff
from p2pmed.ledger.transaction import open_entry
from p2pmed.medical.supply.medicines.rules import MedicineRecall
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.storage.staff_files import every_staff, pepper_of
from p2pmed.testing.homes import PASSPHRASE
from p2pmed.transport.proof import OLDEST_SERVED, VERSIONS

FULL = """
CREATE FUNCTION no_room() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN RAISE 'could not extend file' USING ERRCODE = 'disk_full'; END $$;
CREATE TRIGGER no_room BEFORE INSERT ON p2pmed.entry EXECUTE FUNCTION no_room()"""
"""The server's own error for a full disk, which a test cannot have without the right to mount."""


async def test_a_county_through_its_gateway(county):
    """A village is anchored and hears of a recall; the views say so, and equal rebuilt ones."""
    seat = await county.seat()
    gateway = await county.gateway(seat)
    village = await county.village(gateway)
    await ask(village, "stock.item", code="GLOVE", name="gloves", unit="pair")
    await ask(village, "stock.receive", item="GLOVE", quantity="40", lot="G1", expiry="2040-06")
    stopped = await village.medicines.recall("GLOVE", "G1", "torn")
    await village.medicines.recall("GLOVE", "G2", "torn")
    await (await village.medicines.recall("GLOVE", "G2", "torn", lifted=True)).final()
    await (await packs(village, "A", 3)).anchored(timeout=60)
    assert list(village.inner.replica.links) == [gateway.key]
    assert [each["name"] for each in (await ask(seat, "general.peers"))["peers"]] == ["Mu"]
    loose = await seat.submit(MedicineRecall("GLOVE", "G3", "torn", False))
    recall = await ask(seat, "drugs.recall", gtin=GTIN, lot="L1", reason="contamination")
    await eventually(lambda: village.find(bytes.fromhex(recall["id"])), "the recall at the village")
    progress = seat.inner.replica.anchoring.village_progress
    await eventually(lambda: any(row["executed"] for row in progress()), "the village's anchor")
    await county.close(village)
    await county.caught_up(seat)

    views = await all_views(county.database)
    assert {row[0] for row in views["transactions"]} == ids_of(seat)
    assert [(row[1], row[4], row[6]) for row in views["packs"]] == [
        (f"A000{n}", "held", "county/mu") for n in (1, 2, 3)
    ]
    assert views["recalls"] == [(GTIN, "L1", bytes.fromhex(recall["id"]), seat.key)]
    assert views["stock_recalls"] == [
        ("GLOVE", "G1", "county/mu", stopped.id),
        ("GLOVE", "G3", None, loose.id),
    ]
    assert views["stock"] == [("county/mu", "GLOVE", "G1", 40)]
    assert [(row[1], row[3] > 0) for row in views["villages"]] == [("Mu", True)]

    await county.database.rows("UPDATE p2pmed.fact SET fields = '{}' RETURNING 1")
    await county.database.rows(
        "INSERT INTO p2pmed.fact VALUES ('packs', '\\xffff', '{}'), ('gone', '', '{}') RETURNING 1"
    )
    await county.database.rows("UPDATE p2pmed.facts SET turn = DEFAULT, mark = NULL RETURNING 1")
    await eventually(lambda: _are(county, views), "the views compared and mended")
    await county.database.run(lambda sql: schema.empty(sql, 0, views_only=False))
    await eventually(lambda: _are(county, views), "the views rebuilt from nothing")


async def test_a_seat_names_a_village_that_is_too_old_for_its_gateway(county, monkeypatch):
    seat = await county.seat()
    gateway = await county.gateway(seat)
    village = await county.village(gateway)
    monkeypatch.setattr("p2pmed.transport.proof.VERSIONS", VERSIONS[: OLDEST_SERVED - 1])
    gateway.links.drop(village.key, "closing")

    def named():
        return [each.says for each in seat.findings.now() if each.code == "peer_too_old"]

    await eventually(named, "the finding at the seat")
    assert "Mu (county/mu)" in named()[0]


async def _are(county, views) -> bool:
    return await all_views(county.database) == views


async def test_a_village_with_its_own_part_is_anchored_through_a_gateway(county):
    """It gets its anchors and a recall, and nothing that another village wrote."""
    seat = await county.seat()
    gateway = await county.gateway(seat)
    li = await county.village(gateway, name="Li")
    theirs = await packs(li, "A")
    await theirs.anchored(timeout=60)
    await county.close(li)
    mu = await county.village(
        gateway, mesh=MeshPolicy(follow=False, hold="county/mu", own_part=True)
    )
    await (await packs(mu, "B")).anchored(timeout=60)
    recall = await ask(seat, "drugs.recall", gtin=GTIN, lot="L1", reason="contamination")
    await eventually(lambda: mu.find(bytes.fromhex(recall["id"])), "the recall at the village")
    assert mu.find(theirs.id) is None


async def test_nothing_is_acknowledged_while_the_database_is_full(county):
    """Whether the gateway or the seat would write it; the cause is noted, and then all goes on."""
    seat = await county.seat()
    gateway = await county.gateway(seat)
    village = await county.village(gateway)
    await (await packs(village, "A")).anchored(timeout=60)
    await county.caught_up(seat)
    await county.database.run(lambda sql: sql.execute(FULL))

    receipt = await packs(village, "B")
    await eventually(lambda: noted_trouble(county.homes[gateway]), "the gateway's trouble")
    assert seat.find(receipt.id) is None
    await eventually(lambda: not village.inner.replica.links, "the channel's end")
    logs, own = village.inner.replica.logs, village.inner.replica.local_log.key
    await seat.import_entries(logs.read(own, 0, logs.next_seq(own), bytes_max=2**20))  # a stick
    trouble = await eventually(lambda: noted_trouble(county.homes[seat]), "the seat's trouble")
    assert trouble[0] == "the database's disk is full"
    village.dial(f"127.0.0.1:{gateway.links.port}")
    await eventually(lambda: village.key in seat.inner.replica.links, "the village at the seat")
    with pytest.raises(TimeoutError):
        await receipt.replicated(1, timeout=1)

    await county.database.run(lambda sql: sql.execute("DROP FUNCTION no_room CASCADE"))
    await receipt.anchored(timeout=60)
    assert receipt.id in await county.ids()
    await eventually(lambda: not noted_trouble(county.homes[seat]), "the end of the trouble")


@pytest.mark.promise("privacy.md", "Nobody without a grant")
@pytest.mark.promise("privacy.md", "The county stores a copy")
async def test_a_raw_copy_decrypts_nothing(county, server, tmp_path):
    """Neither a dump nor the server's files hold a name or a key; with a clinic's key, the seat's
    disk opens a record and the database does not.
    """
    seat = await county.seat()
    gateway = await county.gateway(seat)
    home = county.network.home("clinic", place="county/mu")
    clinic = await county.open(home, [gateway.links.port])
    told = await ask(clinic, "patient.register", family="Zzmarker", given=["标记"])
    patient = bytes.fromhex(told["patient"])
    await eventually(lambda: ids_of(clinic) <= ids_of(seat), "the record at the seat")
    await county.caught_up(seat)
    keyed = [entry for entry in seat.inner.replica.logs.about(patient) if entry.mark]
    assert keyed
    assert all(entry.loose for entry in keyed)

    await county.database.run(lambda sql: sql.execute("CHECKPOINT"))
    dump = subprocess.run([programs() / "pg_dump", county.url], capture_output=True, check=True)
    files = b"".join(path.read_bytes() for path in _written(server))
    raw = next(raw for file, raw in every_staff(home) if file.anonymous)
    box = open_staff(raw, PASSPHRASE, device=clinic.key, pepper=pepper_of(home)).boxes[0]
    seeds = [node.keys.signing_seed for node in (seat, clinic)]
    assert keyed[0].signature in files
    assert keyed[0].signature.hex().encode() in dump.stdout
    for secret in (b"Zzmarker", "标记".encode(), box, *seeds, *(entry.loose for entry in keyed)):
        assert secret not in files
        assert secret not in dump.stdout
        assert secret.hex().encode() not in dump.stdout
    rows = await county.database.rows("SELECT raw FROM p2pmed.entry")
    copy = RawCopy((open_entry(raw, network=seat.network) for (raw,) in rows), seat.network)
    assert RawCopy.of(county.homes[seat], seat.network).plunder([box]).records
    assert not copy.plunder([box]).records
    assert patient.hex() not in str(await all_views(county.database))


def _written(server):
    """The log of all writes, and the tables that are not the server's own."""
    yield from (server.folder / "pg_wal").glob("0*")
    tables = (server.folder / "base").glob("*/[0-9]*")
    yield from (path for path in tables if path.name.isdigit() and int(path.name) >= 16_384)


async def test_bundles_and_views_over_http(county, tmp_path):
    """Any gateway takes a bundle, torn, whole or twice, and serves the views; by token only."""
    seat = await county.seat()
    first, second = await county.gateway(seat), await county.gateway(seat)
    village = await county.village()
    await (await packs(village, "A", 3)).final(timeout=60)
    await ask(village, "bundle.export", file=str(tmp_path / "mu.bundle"))
    bundle = (tmp_path / "mu.bundle").read_bytes()
    tokens = {may: seat.tokens.create(may, may=(may,)).secret for may in ("*", "county.read")}
    tokens["all"] = seat.tokens.create("all", may=("county.*",)).secret
    known = "SELECT 1 FROM p2pmed.token OFFSET 1"
    await eventually(lambda: county.database.rows(known), "the tokens in the database")

    async with aiohttp.ClientSession() as session:

        async def http(gateway, path, token="all", data=None):
            headers = {"Authorization": f"Bearer {tokens.get(token, token)}"}
            url, method = county.pages[gateway] + path, "GET" if data is None else "POST"
            async with session.request(method, url, data=data, headers=headers) as answer:
                return answer.status, await answer.json(content_type=None)

        for token, status in (("", 401), ("guess", 401), ("*", 401), ("county.read", 403)):
            assert (await http(first, "/v1/bundles", token, bundle))[0] == status
        for sent, state in ((b"no bundle", "refused"), (bundle[:-200], "torn")):
            status, told = await http(first, "/v1/bundles", data=sent)
            assert (status, told["status"]) == (422, state)
        status, told = await http(second, "/v1/bundles", data=bundle)
        assert (status, told["whole"]) == (200, True)
        assert ids_of(village) <= await county.ids()
        status, told = await http(first, "/v1/bundles", data=bundle)
        assert (status, told["entries_new"], told["blocks_new"]) == (200, 0, 0)
        await county.caught_up(seat)
        assert len(await county.database.rows("SELECT id FROM p2pmed.entry")) == len(ids_of(seat))

        _, page = await http(first, f"/v1/views/packs?device={village.key.hex()}&limit=2")
        _, rest = await http(second, f"/v1/views/packs?offset={page['next_offset']}")
        assert [row["serial"] for row in page["rows"] + rest["rows"]] == ["A0001", "A0002", "A0003"]
        assert (page["rows"][0]["expiry"], rest["next_offset"]) == ("2040-03-31", None)
        assert (await http(first, "/v1/views/packs?limit=0"))[1]["next_offset"] is None
        _, page = await http(first, "/v1/views/devices?roles=pharmacy")
        assert [row["device"] for row in page["rows"]] == [village.key.hex()]
        wrong = ("nothing", "packs?x=1", "packs?expiry=soon", "packs?device=zz", "packs?limit=-1")
        for path in (*wrong, "packs?lot=%00", "packs?lot=a&lot=b"):
            assert (await http(first, f"/v1/views/{path}"))[0] == 400, path

        front, origin = county.pages[first], {"Origin": county.pages[first]}
        async with session.post(f"{front}/signin", data={"token": tokens["all"]}) as answer:
            assert answer.status == 403
        signing = {"data": {"token": tokens["all"]}, "headers": origin, "allow_redirects": False}
        async with session.post(f"{front}/signin", **signing) as answer:
            cookie = {"Cookie": f"county={answer.cookies['county'].value}"}
        form = aiohttp.FormData()
        form.add_field("bundle", bundle, filename="mu.bundle")
        async with session.post(front, data=form, headers=cookie | origin) as answer:
            assert "The county has received everything in this transfer file" in await answer.text()
        async with session.get(f"{county.pages[second]}/views/packs", headers=cookie) as answer:
            assert "A0003" in await answer.text()
        async with session.get(f"{front}/views/packs") as answer:
            assert (answer.status, "A0003" in await answer.text()) == (401, False)

        seat.tokens.revoke("all")
        await eventually(lambda: _is_empty(county, known), "the token's end")
        assert (await http(first, "/v1/views/packs"))[0] == 401
        assert (await http(first, "/health"))[0] == 200
        first.database.note(DatabaseError("the database's disk is full"))
        _, health = await http(first, "/health")
        assert (health["ok"], health["trouble"]) == (False, "the database's disk is full")
        first.database.note(None)
        await county.close(seat)
        assert (await http(first, "/health"))[1]["title"] == "no seat answers"
        assert (await http(first, "/v1/views/packs", "county.read"))[0] == 200


async def _is_empty(county, query) -> bool:
    return not await county.database.rows(query)


@pytest.mark.promise("near.md", "A neighbour has proved")
async def test_who_gets_a_link_through_a_gateway(county):
    """Not a seat, a device with another way in, or a revoked one; only a county's device relays."""
    seat = await county.seat()
    first, second = await county.gateway(seat), await county.gateway(seat)
    village = await county.village(first)
    await (await packs(village, "A")).anchored(timeout=60)
    with pytest.raises(ConfigError, match="role county"):
        await county.gateway(seat, role="clinic")

    async def refusal(party, node) -> str:
        visit = relay.Visit(node.key, node.inner.replica.identity.chain, "127.0.0.1", 2)
        async with aiohttp.ClientSession() as session:
            with pytest.raises(relay.Ended) as raised:
                await relay.call(party, session, f"127.0.0.1:{seat.port}", visit).__aenter__()
        return str(raised.value)

    assert await refusal(second._party, village) == relay.ELSEWHERE
    assert "directly" in await refusal(second._party, seat)
    own = village.inner.shell.links._identity
    of_village = relay.Party(seat.network, own, second._opener, second._party.authenticate)
    assert "credential" in await refusal(of_village, village)

    await county.close(first)
    village.dial(f"127.0.0.1:{second.links.port}")
    await (await packs(village, "B")).anchored(timeout=60)
    await ask(seat, "general.revoke", device=village.key.hex(), reason="key_compromised")
    await eventually(lambda: not seat.inner.replica.links, "the village's link ended")
    assert "blocked" in await refusal(second._party, village)


async def test_a_stolen_gateway_is_found_and_revoked(county):
    """It has no log: the view gives its key, and says whether the revocation holds."""
    seat = await county.seat()
    gateway = await county.gateway(seat)
    office = await county.open(county.network.home("authority", place="county"), [seat.port])

    async def is_shown(revoked: bool) -> bool:
        rows = await county.database.rows("SELECT device, revoked FROM county.gateways")
        return rows == [(gateway.key, revoked)]

    assert not any((await gateway.reach_servers()).values())
    await eventually(lambda: is_shown(False), "the gateway's row")
    told = await ask(seat, "general.revoke", device="\\x" + gateway.key.hex())
    assert any("no member has this key" in line for line in revoked_lines(told))
    await county.caught_up(seat)
    assert not any((await gateway.reach_servers()).values())
    assert await is_shown(False)
    await ask(office, "general.revoke", device=gateway.key.hex())
    await eventually(lambda: is_shown(True), "its revocation")
    assert all((await gateway.reach_servers()).values())
