"""``p2pmed county`` and ``doctor``, as an operator types them."""

from __future__ import annotations

import asyncio
import json
import secrets
import shutil
from pathlib import Path

import aiohttp
import pytest
from counties import Database, eventually, new_database, psycopg

from p2pmed.cli import main
from p2pmed.node.home.config import read_config
from p2pmed.testing.homes import PASSPHRASE, local_network


@pytest.fixture
def run(capsys, monkeypatch):
    monkeypatch.setenv("P2PMED_PASSPHRASE", PASSPHRASE)
    monkeypatch.setenv("SSL_CERT_FILE", "")

    async def run(*words) -> dict:
        await asyncio.to_thread(main, [*map(str, words), "--json"])
        return json.loads(capsys.readouterr().out)

    return run


@pytest.mark.lengthy
async def test_a_county_moves_over_and_is_looked_after(server, run, tmp_path):
    """The move can be repeated and keeps people's settings; ``doctor`` names what is wrong."""
    url = server.url(new_database(server))
    async with local_network() as network:
        home, clinic = network.home("county", place="county"), network.home("clinic")
        settings = home / "p2pmed.toml"
        settings.write_text("# ours\nport = 0\ndiscovery = false\n[mesh]\nname = 'Shan'\n")
        await run("mesh", "found", "--home", home)
        await run("drugs", "recall", "--home", home, "09506000134352", "L1", "contamination")

        async def error(*words) -> str:
            return (await run("county", *words))["error"]

        async def doctor() -> str:
            checks = (await run("doctor", "--home", home))["checks"]
            return " ".join(f"{c['level']} {c['says']}" for c in checks if c["check"] == "database")

        assert "no database" in await error("status", "--home", home)
        assert "no county's ledger" in await error("move", "--home", clinic, url)
        assert "no such database" in await error("move", "--home", home, server.url("absent"))
        assert not read_config(settings.read_text()).database
        moved = await run("county", "move", "--home", home, url)
        assert moved["transactions"] == (await run("status", "--home", home))["entries"] > 1
        assert moved["views_height"] == moved["county_height"] > 0
        assert await run("county", "move", "--home", home, url) == moved
        assert settings.read_text().startswith("# ours\n")
        assert read_config(settings.read_text()).database == url
        assert await run("county", "rebuild", "--home", home) == moved
        assert await run("county", "rebuild", "--home", home, "--views") == moved
        assert (await run("county", "status", "--home", home))["months"][0]["state"] == "open"
        told = await run("county", "export", "--home", home, tmp_path / "all.bundle")
        assert (await run("bundle", "inspect", told["file"]))["entries"] == moved["transactions"]
        assert "is no month" in await error("close", "--home", home, "May")
        assert "no such month" in await error("drop", "--home", home, "2020-01")
        assert "has run as a node" in await error("gateway", "--home", home)

        assert (await doctor()).startswith("ok it answers")
        async with Database(url) as database:
            assert len(await database.rows("TABLE county.recalls")) == 1
        settings.write_text(settings.read_text().replace(":5432/", ":5431/"))
        assert await doctor() == "fail the database does not answer"
        (home / "database-trouble").write_text('["the database\'s disk is full", ""]')
        assert "disk is full" in await doctor()

        home = network.home("county", place="north")  # its settings were copied
        (home / "p2pmed.toml").write_text(f'database = "{url}"\nport = 0\ndiscovery = false\n')
        await run("mesh", "found", "--home", home)
        for words in (["rebuild"], ["status"], ["close", "2020-01"], ["drop", "2020-01"]):
            assert "another county" in await error(*words, "--home", home)
        assert await doctor() == "fail the database holds another county"
        async with Database(url) as database:
            assert len(await database.rows("TABLE county.recalls")) == 1


async def test_rebuild_makes_dropped_views_and_keys_again(county, run):
    """``doctor`` names each: a restore that ended before the keys, and a dropped schema."""
    seat = await county.seat()
    await county.caught_up(seat)
    home = county.homes[seat]
    parts = """SELECT relname FROM pg_class WHERE relnamespace::regnamespace::text IN
        ('p2pmed', 'county') ORDER BY 1"""
    whole = await county.database.rows(parts)
    keys = """ALTER TABLE p2pmed.fact DROP CONSTRAINT fact_pkey; DROP INDEX p2pmed.entry_id_idx;
        CREATE INDEX entry_id_idx ON ONLY p2pmed.entry (id)"""
    for damage, says, flags in (
        ("DROP SCHEMA county CASCADE", "views of the schema `county` are missing", ["--views"]),
        (keys, "lack keys or indexes", []),
    ):
        with psycopg.connect(county.url) as sql:
            sql.execute(damage)
        assert says in str((await run("doctor", "--home", home))["checks"])
        rebuilt = await run("county", "rebuild", "--home", home, "--yes", *flags)
        assert rebuilt["transactions"] == seat.status()["entries"]
        assert await county.database.rows(parts) == whole


async def test_an_analyst_reads_the_views_and_nothing_else(server, county):
    """The grants of the manual give every view, and no table with entries."""
    from p2pmed.county.queries import VIEWS

    await county.caught_up(await county.seat())
    page = (Path(__file__).parents[2] / "docs" / "reference" / "county-sql.md").read_text()
    grants, *examples = (part.partition("```")[0] for part in page.split("```sql\n")[1:])
    with psycopg.connect(county.url) as sql:
        sql.execute(grants)
        sql.execute("SET ROLE analyst")
        for example in examples:
            sql.execute(example)
        named = "SELECT viewname FROM pg_views WHERE schemaname = 'county'"
        assert {name for (name,) in sql.execute(named)} == set(VIEWS)
        for view in VIEWS:
            [line] = (line for line in page.splitlines() if line.startswith(f"| `{view}` |"))
            for column in sql.execute(f"TABLE county.{view}").description:
                assert f"`{column.name}`" in line
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            sql.execute("TABLE p2pmed.entry")


async def test_doctor_fails_at_a_gateway_whenever_health_does(county, run):
    """And names the cause: a seat without a database, a revoked gateway, a dump restored badly."""
    seat, plain = await county.seat(), await county.seat(database="")
    await county.caught_up(seat)

    async def asked(gateway) -> tuple[int, str]:
        checks = (await run("doctor", "--home", county.homes[gateway]))["checks"]
        async with aiohttp.request("GET", f"{county.pages[gateway]}/health") as answer:
            return answer.status, " ".join(str(c) for c in checks if c["level"] == "fail")

    def grant(rights: str) -> None:
        with psycopg.connect(owners) as sql:
            sql.execute(f"GRANT USAGE ON SCHEMA p2pmed, county TO {user}")
            sql.execute(f"GRANT {rights} ON ALL TABLES IN SCHEMA p2pmed, county TO {user}")

    status, told = await asked(await county.gateway(plain))
    assert (status, "without the setting `database`" in told) == (503, True)

    owners, user = county.url, f"user_{secrets.token_hex(4)}"
    with psycopg.connect(owners) as sql:
        sql.execute(f"CREATE ROLE {user} LOGIN")
    county.url = owners.replace("p2pmed@", f"{user}@")
    gateway = await county.gateway(seat)
    for rights, health in (("SELECT", 503), ("ALL", 200)):
        grant(rights)
        status, told = await asked(gateway)
        assert (status, "all that is in the schemas" in told) == (health, True)

    county.url = owners
    gateway = await county.gateway(seat)
    assert await asked(gateway) == (200, "")
    office = await county.open(county.network.home("authority", place="county"), [seat.port])
    await run("revoke", "--home", county.homes[office], gateway.key.hex(), "--yes")
    await eventually(lambda: _is_refused(gateway), "the revocation")
    status, told = await asked(gateway)
    assert (status, "refuses this gateway" in told) == (503, True)


async def test_a_synchronous_standby_that_is_gone_is_named(server, county, run):
    """By ``doctor``, ``/health`` and the answer to a bundle, though others wait for a lock."""
    seat = await county.seat()
    gateway = await county.gateway(seat)
    token = seat.tokens.create("all", may=("county.*",)).secret
    await county.caught_up(seat)
    await eventually(lambda: county.database.rows("TABLE p2pmed.token"), "the token")

    async def asked(method: str, path: str) -> tuple[int, bool]:
        url, headers = county.pages[gateway] + path, {"Authorization": f"Bearer {token}"}
        async with aiohttp.request(method, url, headers=headers) as answer:
            return answer.status, "wait for a standby" in await answer.text()

    def name_standby(name: str) -> None:
        with psycopg.connect(server.url(), autocommit=True) as sql:
            sql.execute(f"ALTER SYSTEM SET synchronous_standby_names = '{name}'")
            sql.execute("SELECT pg_reload_conf()")

    async def write() -> None:
        while True:
            await county.database.rows("UPDATE p2pmed.county SET version = version RETURNING 1")

    waits = """SELECT 1 FROM pg_stat_activity WHERE now() - query_start > '3s'
        HAVING bool_or(wait_event = 'SyncRep') AND bool_or(wait_event_type = 'Lock')"""
    name_standby("gone")
    writers = [asyncio.ensure_future(write()) for _ in range(2)]
    try:
        await eventually(lambda: county.database.rows(waits), "a commit and a lock that wait")
        told = str((await run("doctor", "--home", county.homes[seat]))["checks"])
        assert ("wait for a standby" in told, "wait for a lock" in told) == (True, False)
        assert await asked("GET", "/health") == await asked("POST", "/v1/bundles") == (503, True)
        assert await asked("GET", "/v1/views/packs") == (200, False)
    finally:
        name_standby("")
        for each in writers:
            each.cancel()
        await asyncio.gather(*writers, return_exceptions=True)

    async def is_healthy() -> bool:
        return await asked("GET", "/health") == (200, False)

    await eventually(is_healthy, "health again")


async def _is_refused(gateway) -> bool:
    return all((await gateway.reach_servers()).values())


async def test_a_gateway_on_another_countys_database(server, county, run, monkeypatch):
    """Both counties are of one network, so the database alone looks right."""
    seat = await county.seat()
    north = await county.seat(database=server.url(new_database(server)))
    await county.caught_up(seat)

    async def failed(at) -> list[str]:
        checks = (await run("doctor", "--home", county.homes[await county.gateway(at)]))["checks"]
        return [each["says"] for each in checks if each["level"] == "fail"]

    assert await failed(seat) == []
    monkeypatch.setattr("p2pmed.cli.doctor_county.NAMED_S", 0)
    assert ["another county's" in each for each in await failed(north)] == [True]


async def test_row_security_is_named_and_hides_nothing(server, run):
    """Forced on the owner without a policy, it would make every table look empty."""
    name = new_database(server)
    with psycopg.connect(server.url(name), autocommit=True) as sql:
        sql.execute(f'CREATE ROLE "{name}" LOGIN; ALTER DATABASE "{name}" OWNER TO "{name}"')
    url = server.url(name).replace("p2pmed@", f"{name}@")
    async with local_network() as network:
        home = network.home("county", place="county")
        await run("mesh", "found", "--home", home)
        await run("county", "move", "--home", home, url)
        async with Database(url) as database:
            force = "ALTER TABLE p2pmed.county ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY"
            await database.run(lambda sql: sql.execute(force))
        assert "row security" in (await run("county", "status", "--home", home))["error"]
        assert "row security" in str((await run("doctor", "--home", home))["checks"])


async def test_a_move_that_is_rehearsed_with_a_copy_says_so(server, run, tmp_path):
    """The copy signs entries that no seat has; ``rebuild`` at the real seat removes them."""
    url = server.url(new_database(server))
    async with local_network() as network:
        home = network.home("county", place="county")
        await run("mesh", "found", "--home", home)
        copy = await asyncio.to_thread(shutil.copytree, home, tmp_path / "copy")
        (copy / "boot").unlink()  # as in a backup: not every file system tells a copy
        assert (await run("county", "move", "--home", copy, url))["is_copy"]
        moved = await run("county", "move", "--home", home, url)
        entries = (await run("status", "--home", home))["entries"]
        assert "is_copy" not in moved
        assert moved["transactions"] > entries
        assert (await run("county", "rebuild", "--home", home))["transactions"] == entries
