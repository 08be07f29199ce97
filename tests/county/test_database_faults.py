"""A database that restarts, fails over, hangs or is wrongly named costs time and never data."""

from __future__ import annotations

import asyncio
import os
import shutil
import signal
import socket
from datetime import UTC, datetime

import pytest
from counties import (
    all_views,
    ask,
    county_on,
    eventually,
    ids_of,
    need_postgres,
    new_database,
    packs,
    psycopg,
)

from p2pmed.county import schema
from p2pmed.county.database import (
    Database,
    DatabaseError,
    fetch_rows,
    must_take_writes,
    noted_trouble,
)
from p2pmed.county.local_server import local_server
from p2pmed.errors import ConfigError
from p2pmed.node.home.config import Config


@pytest.mark.lengthy
async def test_a_restart_and_a_failover_that_lost_commits(tmp_path):
    """A village is anchored, its home is deleted, and the standby never heard of it: the seat
    writes all again, and still has the keys and the attachment.
    """
    need_postgres()
    async with local_server() as primary:
        standby = await primary.standby(primary.sockets / "standby")
        await standby.start()
        async with county_on(primary.url("postgres", standby)) as county:
            seat = await county.seat()
            gateway = await county.gateway(seat)
            mu = await county.village(gateway)
            await (await packs(mu, "A")).anchored(timeout=60)
            await primary.stop(crash=True)
            receipt = await packs(mu, "B")
            await primary.start()
            await receipt.anchored(timeout=60)
            await standby.stop()

            home = county.network.home("clinic", place="county/li")
            li = await county.open(home, [gateway.links.port])
            await li.found_mesh(name="Li")
            patient = (await ask(li, "patient.register", family="Aung", given=["Mya"]))["patient"]
            (tmp_path / "note.txt").write_text("a note")
            await li.attachments.attach_file(bytes.fromhex(patient), tmp_path / "note.txt")
            await (await packs(mu, "C")).anchored(timeout=60)
            told = {
                each.id: each.raw for each in li.inner.replica.logs.about(bytes.fromhex(patient))
            }
            for name in told:
                await li.receipt(name).anchored(timeout=60)
            files = li.attachments.held()
            assert files
            await eventually(lambda: seat.attachments.held() == files, "the file at the seat")
            await county.close(li)
            shutil.rmtree(home)

            await primary.stop(crash=True)
            await standby.start()
            try:
                with pytest.raises(DatabaseError, match="takes no writes"):
                    await Database(standby.url()).rows("SELECT 1")
                with psycopg.connect(standby.url()) as sql:
                    kept = sql.execute("SELECT id FROM county.transactions").fetchall()
                assert kept
                assert told.keys().isdisjoint(row[0] for row in kept)
                await standby.promote()
                await (await packs(mu, "D")).anchored(timeout=60)
                await county.close(mu)
                await county.caught_up(seat)
                assert told.keys() <= ids_of(seat) == await county.ids()
                assert {name: seat.find(name).raw for name in told} == told
                assert not any(log_key.frozen for log_key in seat.inner.replica.logs)
                views = await all_views(county.database)
                assert [row[1] for row in views["packs"]] == ["A0001", "B0001", "C0001", "D0001"]
                assert not views["forks"]
                await county.database.run(lambda sql: schema.empty(sql, 0, views_only=False))
                await county.caught_up(seat)
                assert await all_views(county.database) == views
            finally:
                await standby.stop()


async def test_a_server_that_hangs_is_given_up(server):
    """With a stopped server a transaction ends by its time limit, and a cancelled one at once."""
    async with Database(server.url()) as database:
        for cancelled in (False, True):
            [(pid,)] = await database.rows("SELECT pg_backend_pid()")
            os.kill(pid, signal.SIGSTOP)
            try:
                asking = database.run(
                    lambda sql: fetch_rows(sql, "SELECT 1"), patience_s=0.2 + cancelled
                )
                with pytest.raises(TimeoutError if cancelled else DatabaseError):
                    await asyncio.wait_for(asking, 0.1 if cancelled else None)
            finally:
                os.kill(pid, signal.SIGCONT)
        assert await database.rows("SELECT 1") == [(1,)]


async def test_a_commit_is_flushed_whatever_the_server_prefers(server):
    """An acknowledgement must not rest on a commit that the server only means to write."""
    name = new_database(server)
    async with Database(server.url()) as database:
        await database.run(
            lambda sql: sql.execute(f"ALTER DATABASE {name} SET synchronous_commit = off")
        )
    async with Database(server.url(name)) as database:
        assert await database.rows("SHOW synchronous_commit") == [("on",)]


async def test_the_defaults_of_a_database_change_nothing(server):
    """Its style of dates, its encoding for clients and its isolation are the administrator's."""
    name = new_database(server)
    with psycopg.connect(server.url(), autocommit=True) as sql:
        for setting in (
            "DateStyle = 'SQL, DMY'",
            "client_encoding = LATIN1",
            "default_transaction_isolation = serializable",
        ):
            sql.execute(f"ALTER DATABASE {name} SET {setting}")
    async with Database(server.url(name)) as database:
        query = "SELECT to_timestamp(0), %s::text, current_setting('transaction_isolation')"
        right = (datetime(1970, 1, 1, tzinfo=UTC), "村", "read committed")
        assert await database.rows(query, ("村",)) == [right]


async def test_a_connection_that_ended_while_idle_is_no_outage(server):
    """But work that was cut off is not repeated: it may have written half of a file."""
    async with Database(server.url()) as database:
        [(process,)] = await database.rows("SELECT pg_backend_pid()")
        with psycopg.connect(server.url()) as sql:
            sql.execute("SELECT pg_terminate_backend(%s, 10000)", (process,))
        assert await database.rows("SELECT 1") == [(1,)]
        begun = []

        async def cut_off(sql):
            begun.append(sql)
            await sql.execute("SELECT pg_terminate_backend(pg_backend_pid())")

        with pytest.raises(DatabaseError, match="does not answer"):
            await database.run(cut_off)
        assert len(begun) == 1


async def test_a_server_that_became_read_only_is_noticed(server):
    """Its old connections stay open, and answer questions."""
    async with Database(server.url()) as database:
        await database.run(must_take_writes)
        await database.run(lambda sql: sql.execute("SET default_transaction_read_only = on"))
        with pytest.raises(DatabaseError, match="takes no writes"):
            await database.run(must_take_writes)


async def test_a_pooler_may_give_each_transaction_to_any_process(server):
    """PgBouncer lets two clients share one: neither leaves a statement or a setting in it."""
    if (program := shutil.which("pgbouncer")) is None:
        pytest.skip("PgBouncer is not installed: apt-get install pgbouncer")
    name, folder = new_database(server), server.sockets
    (folder / "pool.ini").write_text(
        f"[databases]\n* = host={folder} user=p2pmed\n[pgbouncer]\nunix_socket_dir = {folder}\n"
        "listen_port = 6432\nauth_type = any\npool_mode = transaction\ndefault_pool_size = 1\n"
    )
    user = ["-u", folder.owner()] if os.geteuid() == 0 else []
    pooler = await asyncio.create_subprocess_exec(program, "-q", *user, folder / "pool.ini")
    url = f"postgresql://p2pmed@/{name}?host={folder}&port=6432"
    try:
        async with Database(url) as one, Database(url) as other:
            await eventually(lambda: one.rows("SELECT 1"), "the pooler")
            for database in [one, other] * 8:
                assert await database.rows("SELECT 1") == [(1,)]
        with psycopg.connect(url) as sql:
            assert sql.execute("SHOW idle_in_transaction_session_timeout").fetchone() == ("0",)
    finally:
        pooler.terminate()
        await pooler.wait()


async def test_errors_name_their_cause(server, tmp_path):
    """No server, no database, no tables; and no error quotes a value."""
    with psycopg.connect(server.url()) as sql:
        sql.execute("CREATE ROLE barred NOLOGIN")
    for url, query, cause in (
        (f"postgresql:///x?host={tmp_path}", "SELECT 1", "does not answer"),
        (server.url("absent"), "SELECT 1", "no such database"),
        (server.url().replace("p2pmed@", "barred@"), "SELECT 1", "refuses this user"),
        (server.url("template0"), "SELECT 1", "refuses the connection: .* has closed it"),
        (server.url(), "TABLE p2pmed.log", "no county yet"),
        # Only its words: a lock table that was really filled keeps the shared server's memory.
        (server.url(), "DO $$ BEGIN RAISE 'out of shared memory'; END $$", "for locks"),
        (server.url(), "SELECT 'Aung'::int", r"failed \(InvalidTextRepresentation\)$"),
    ):
        async with Database(url) as database:
            with pytest.raises(DatabaseError, match=cause):
                await database.rows(query)


async def test_a_missing_root_certificate_is_no_missing_database(tmp_path):
    """libpq says of both that they do not exist. The mock only agrees to TLS, as a server does."""

    async def agree(reader, writer):
        await reader.read(8)
        writer.write(b"S")
        writer.close()
        await writer.wait_closed()

    async with await asyncio.start_server(agree, "127.0.0.1", 0) as mock:
        at = f"postgresql://127.0.0.1:{mock.sockets[0].getsockname()[1]}/shan?gssencmode=disable"
        with pytest.raises(DatabaseError, match="authority is missing"):
            await Database(f"{at}&sslmode=verify-full&sslrootcert={tmp_path}/no").rows("SELECT 1")


async def test_a_server_that_its_full_disk_stopped(server, tmp_path):
    """The cause stays noted while the server is down, and ends with the next write."""
    async with Database(server.url(), home=tmp_path) as database:
        with pytest.raises(DatabaseError) as full:
            await database.rows("DO $$ BEGIN RAISE disk_full; END $$")
        with pytest.raises(DatabaseError) as down:
            await Database(f"postgresql:///x?host={tmp_path}").rows("SELECT 1")
        for error in (full, down, down):
            database.note(error.value)
        assert noted_trouble(tmp_path)[0] == "the database does not answer since its disk was full"
        database.note(None)
        database.note(down.value)
        assert noted_trouble(tmp_path)[0] == "the database does not answer"


async def test_schemas_that_an_administrator_made(server):
    """Empty ones are used; one with somebody else's table is named, and left as it is."""
    async with Database(server.url(new_database(server))) as database:

        async def prepare(sql):
            await schema.prepare(sql, b"network", [b"ledger"], 0)

        made = "CREATE SCHEMA p2pmed; CREATE SCHEMA county; CREATE TABLE county.staff ()"
        await database.run(lambda sql: sql.execute(made))
        with pytest.raises(DatabaseError, match="somebody else's tables"):
            await database.run(prepare)
        await database.run(lambda sql: sql.execute("DROP TABLE county.staff"))
        await database.run(prepare)
        await database.run(prepare)
        assert await database.rows("SELECT transactions FROM county.progress") == [(0,)]


async def test_another_county_is_kept_out(county):
    """Two counties that name one database do not mix."""
    seat = await county.seat()
    await county.caught_up(seat)
    other = await county.seat()

    def is_refused() -> bool:
        return "another county" in str(noted_trouble(county.homes[other]))

    await eventually(is_refused, "the refusal")
    assert await county.ids() == ids_of(seat)
    swap = "UPDATE p2pmed.county SET ledger = 'other', generation = DEFAULT"  # as by a wrong dump
    await county.database.run(lambda sql: sql.execute(swap))
    await eventually(lambda: "another" in str(noted_trouble(county.homes[seat])), "the same")


@pytest.mark.parametrize(
    "url",
    [
        "db1/shan",
        "postgresql://me:secret@db/x",
        "postgresql://db/x?pass%77ord=secret",
        "postgresql://me:12/secret@db/x",
        "postgresql://me:a/secret?b@db/x",
    ],
)
def test_the_setting_takes_no_password(url):
    """Settings are copied and shown; and the refusal does not repeat it."""
    with pytest.raises(ConfigError, match="database") as raised:
        Config(database=url)
    assert "secret" not in raised.value.with_hint
    assert Config(database="postgresql://me@db1:5432,db2:5432/x?sslmode=verify-full")
    for servers in ("db1:5432", "db1:5432,db2:5432", "[::1]:5432"):
        assert Config(database=f"postgresql://{servers}/x%40y?user=me@office")


async def test_a_first_server_that_hangs_is_named_and_tried_last(server):
    """It takes the connection and never answers."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        first = f"127.0.0.1:{silent.getsockname()[1]}"
        url = server.url("postgres").replace("@", f"@{first},") + "?connect_timeout=2"
        async with Database(url) as database:
            with pytest.raises(DatabaseError):  # which closes the connection
                await database.rows("SELECT 1 / 0")
            assert database.passed_over == [first]
            silent.accept()[0].close()
            assert await database.rows("SELECT 1") == [(1,)]
            silent.setblocking(False)
            with pytest.raises(BlockingIOError):
                silent.accept()
