"""A seat with an S3 store, against SeaweedFS on loopback."""

from __future__ import annotations

import asyncio
import json
import os
import random
import secrets
import shutil
import signal
import sqlite3
import subprocess
import sys
import threading
from contextlib import asynccontextmanager, closing, contextmanager
from functools import partial
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer
from pathlib import Path

import pytest

pytest.importorskip("obstore", reason="obstore: pip install 'p2pmed[s3]'")

from counties import ask, eventually, ids_of, packs
from poor_lines import poor_line

import p2pmed
from p2pmed.app.backup import rotation
from p2pmed.app.backup.backup_file import copy_home
from p2pmed.cli import main
from p2pmed.county import months, store_keeping
from p2pmed.county import store_backups as seats
from p2pmed.county.export import export
from p2pmed.county.local_store import program
from p2pmed.county.store import PIECE_BYTES, Access, Store, StoreError, pieces_of, read_access
from p2pmed.county.store_pieces import Holds, read_index, read_piece
from p2pmed.county.store_shelf import StoreShelf, marks_in
from p2pmed.errors import ConfigError, Invalid, Unavailable
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.node.node import open_node
from p2pmed.replica.logs import erasure_hooks
from p2pmed.storage.schema import checksum, table_of
from p2pmed.storage.shelf import held_in
from p2pmed.testing.homes import PASSPHRASE, local_network
from p2pmed.values import replace
from p2pmed.wire.chunks import CHUNK_BYTES, stored_bytes
from p2pmed.world import Space

MARKER = "Zzyzx标记"
SETTINGS = 'host = "127.0.0.1"\nport = 0\ndiscovery = false\n[attachments]\nstore_mb = 1\n'


@pytest.fixture(autouse=True)
def _retries_do_not_wait(monkeypatch):
    monkeypatch.setattr("p2pmed.county.store.BACKOFF_S", 0.001)


@pytest.fixture
def run(capsys, monkeypatch):
    monkeypatch.setenv("P2PMED_PASSPHRASE", PASSPHRASE)
    monkeypatch.setattr(store_keeping, "LOOK_S", 0.1)
    monkeypatch.setattr(store_keeping, "REST", 0)

    async def run(*words) -> dict:
        await asyncio.to_thread(main, [*map(str, words), "--json"])
        return json.loads(capsys.readouterr().out)

    return run


async def doctor(run, home: Path) -> str:
    checks = (await run("doctor", "--home", home))["checks"]
    return " ".join(f"{c['level']} {c['says']}" for c in checks if c["check"] == "store")


def raw_copy(store: Store) -> dict[str, bytes]:
    sizes = {
        f"{top}/{n}": s
        for top in ("seats", "months", "month-pieces")
        for n, s in store.sizes(top).items()
    }
    return {name: b"".join(store.pieces(name, size)) for name, size in sizes.items()}


def within_reach(store: Store, seat: str) -> bytes:
    """Every row, gone or not, of every piece whose key a backup has."""
    indexes = (read_index(store.keys, each.name) for each in seats.backups_of(store, seat))
    return b"".join(row for index in indexes for each in index for row in read_piece(store, each))


def secrets_of(node) -> tuple[list[bytes], list[bytes]]:
    """A piece of each entry of a node, and their loose keys."""
    logs = node.inner.replica.logs
    entries = [entry for log_key, end in logs.frontier() for entry in logs.entries(log_key, 0, end)]
    return [e.raw[-80:-48] for e in entries], [e.loose for e in entries if any(e.loose)]


def shell(seaweed, *commands: str) -> None:
    master = f"-master=127.0.0.1:{seaweed.ports['master.port']}.{seaweed.ports['master.port.grpc']}"
    subprocess.run(
        [program(), "shell", master],
        input="\n".join([*commands, ""]).encode(),
        env={"HOME": str(seaweed.folder)},
        capture_output=True,
        check=True,
    )


def other_bucket(seaweed) -> tuple[str, Access]:
    name = f"b{secrets.token_hex(4)}"
    shell(seaweed, f"s3.bucket.create -name {name}")
    return name, replace(seaweed.access, url=seaweed.access.url.replace("county", name))


async def attach(node, patient: bytes, folder: Path, size: int = 400_000):
    content = MARKER.encode() + secrets.token_bytes(size)
    (folder / "scan.bin").write_bytes(content)
    return (await node.attachments.attach(patient, folder / "scan.bin"))[0].link, content


async def read(node, link) -> bytes:
    async with node.attachments.open(link) as reader:
        return await reader.read()


async def register(node) -> bytes:
    name = PatientName(family=MARKER, given=("Fang",))
    person = Demographics(patient=node.patients.new_pseudonym(), names=(name,), birth_date="1980")
    return (await node.patients.register(person))[0]


@asynccontextmanager
async def seat_home(run, access: Access, file: Path):
    async with local_network() as network:
        home = network.home("hospital")
        (home / "p2pmed.toml").write_text(SETTINGS)
        file.write_bytes(access.text())
        assert "error" not in await run("store", "connect", "--home", home, file, "--same-disk")
        yield home


async def test_a_seat_comes_back_from_a_bucket_that_tells_nothing(run, access, tmp_path):
    """Attachments leave the disk; a raw copy has no marker, pseudonym, entry or loose key; the file
    alone restores the seat; an erasure takes the patient's objects and the older backups along.
    """
    file = tmp_path / "shan.toml"
    async with seat_home(run, replace(access, key=""), file) as home:
        store, seat = Store(read_access(file)), seats.seat_of(home)
        async with open_node(home, passphrase=PASSPHRASE) as node:
            await node.found_mesh()
            erased, kept = await register(node), await register(node)
            await attach(node, erased, tmp_path)
            added = [await attach(node, kept, tmp_path) for _ in range(5)]
            await eventually(lambda: len(marks_in(home)[0]) == 6, "all uploaded")
            await eventually(lambda: len(held_in(home / "files")) == 2, "1 MiB of cache")
            assert [await read(node, link) for link, _ in added] == [each for _, each in added]
            assert "ok it answers; attachments: 6 there, 0 to upload" in await doctor(run, home)
            assert node.desk.files_only_here() == 6
            await eventually(lambda: (home / "backed-up").exists(), "the first backup")
            entries, keys = secrets_of(node)
        old = await asyncio.to_thread(rotation.add, seats.ServerBackups(store, home))
        opened, copy = within_reach(store, seat), raw_copy(store)
        raw = b"".join(name.encode() + content for name, content in copy.items())
        assert keys
        assert all(each in opened for each in (kept, *keys, *entries))
        for secret in (MARKER.encode(), erased, kept, b"SQLite", store._key, *entries, *keys):
            assert secret not in raw
            assert secret.hex().encode() not in raw
        assert store.access.key.encode() not in opened
        shutil.rmtree(home)

    again = tmp_path / "again"
    assert (await run("store", "list", file))["seats"][0]["home"] == home.name
    assert "0 seats" in (await run("store", "restore", file, "other", again))["error"]
    assert (await run("store", "restore", file, home.name, again))["made"] == old.made
    async with open_node(again, passphrase=PASSPHRASE) as node:
        await eventually(lambda: len(node.attachments.held()) == 6, "found in the store")
        assert await read(node, added[0][0]) == added[0][1]
        assert not held_in(again / "files")
        await eventually(lambda: (again / "backed-up").exists(), "its backup counts")
        staff = [PersonKeys.generate(node.inner.world.entropy) for _ in range(2)]
        await node.erasure.shred(erased, (), reason=ShredReason.WRONG_PATIENT, staff=staff)
        gone = set(keys) - set(secrets_of(node)[1])
        assert gone
        await eventually(lambda: len(store.sizes(f"{seat}/files")) == 5, "deleted there")
        await eventually(lambda: all(b.erasures for b in seats.backups_of(store, seat)), "replaced")
    opened = within_reach(store, seat)
    assert {key for key in keys if key not in opened} == gone
    forget = ("store", "forget", file, again.name, "--yes")
    assert "may still run" in (await run(*forget))["error"]
    assert (await run(*forget, "--force"))["deleted"] >= 7
    assert not raw_copy(store)


async def test_a_full_bucket_costs_time_and_versions_are_named(run, seaweed, tmp_path):
    """Over its quota the disk keeps the file; ``doctor`` names that, and a bucket with versions."""
    name, access = other_bucket(seaweed)
    async with seat_home(run, access, tmp_path / "file") as home:
        async with open_node(home, passphrase=PASSPHRASE) as node:
            patient = await register(node)
            await eventually(lambda: (home / "backed-up").exists(), "the first backup")
            # What `s3.bucket.quota.enforce` does, without its wait for the volumes' next report.
            shell(seaweed, f"fs.configure -locationPrefix=/buckets/{name}/ -readOnly -apply")
            link, content = await attach(node, patient, tmp_path)
            await eventually(
                lambda: "attachments_wait" in str(node.findings.now()), "a noted cause"
            )
            told = await doctor(run, home)
            assert "fail attachments wait" in told
            assert "may be full" in told
            assert await read(node, link) == content
            await attach(node, patient, tmp_path)
            await eventually(lambda: node.desk.files.room < 400_000, "no room for a third")
            assert not node.desk.files.pressed
            shell(seaweed, f"fs.configure -locationPrefix=/buckets/{name}/ -delete -apply")
            await eventually(lambda: link.file in marks_in(home)[0], "uploaded after all")
            await eventually(
                lambda: "attachments_wait" not in str(node.findings.now()), "no trouble"
            )
            await eventually(lambda: node.desk.files.room == 1024 * 1024, "room again")
        shell(seaweed, f"s3.bucket.versioning -name {name} -enable")
        assert "fail the bucket keeps versions" in await doctor(run, home)
        refused = await run("store", "connect", "--home", home, tmp_path / "file")
        assert "keeps versions" in refused["error"]
        (tmp_path / "file").write_bytes(replace(access, keys_url=seaweed.access.url).text())
        refused = await run("store", "connect", "--home", home, tmp_path / "file")
        assert "could never be erased" in refused["error"]
        (tmp_path / "file").write_bytes(replace(access, versions_days=7).text())
        await run("store", "connect", "--home", home, tmp_path / "file")
        assert "ok what is erased stays in old versions for 7 days" in await doctor(run, home)


async def test_what_the_store_lost_comes_from_another_node(run, access, tmp_path, monkeypatch):
    """A clinic's file reaches the store through the seat, and again after the store lost it."""
    monkeypatch.setattr(store_keeping, "COMPARE_S", 0)
    (tmp_path / "file").write_bytes(access.text())
    async with local_network("clinic") as network:
        [clinic], home, store = network.nodes, network.home("hospital"), Store(access)
        (home / "p2pmed.toml").write_text(f'peers = ["127.0.0.1:{clinic.port}"]\n{SETTINGS}')
        seats.connect(home, tmp_path / "file")
        folder, patient = f"{seats.seat_of(home)}/files", await register(clinic)
        async with open_node(home, passphrase=PASSPHRASE) as node:
            for _ in range(3):
                await attach(clinic, patient, tmp_path)
            await eventually(lambda: len(marks_in(home)[0]) == 3, "all in the store")
            await eventually(lambda: len(held_in(home / "files")) == 2, "one has left")
            [file] = marks_in(home)[0].keys() - held_in(home / "files").keys()
            store.delete(f"{folder}/{file.hex()}")
            await eventually(lambda: len(store.sizes(folder)) == 3, "there again")
            assert node.desk.files.rotten == 1


async def test_damage_and_loss_are_named(run, access, tmp_path):
    """A reader and ``doctor`` tell of a changed bit; an emptied bucket gets a backup again."""
    async with seat_home(run, access, tmp_path / "file") as home:
        store, seat = Store(access), seats.seat_of(home)
        async with open_node(home, passphrase=PASSPHRASE) as node:
            patient = await register(node)
            with pytest.raises(Invalid, match="larger than"):
                await attach(node, patient, tmp_path, 3_000_000)
            links = [(await attach(node, patient, tmp_path))[0] for _ in range(2)]
            await eventually(lambda: node.desk.files.room == 1024 * 1024, "both uploaded")
            links.append((await attach(node, patient, tmp_path))[0])
            await eventually(lambda: len(marks_in(home)[0]) == 3, "all uploaded")
            await eventually(lambda: len(held_in(home / "files")) == 2, "one has left")
            [link] = [each for each in links if each.file not in held_in(home / "files")]
            raw = raw_copy(store)[name := f"{seat}/files/{link.file.hex()}"]
            store.put(name, [bytes([raw[0] ^ 1]), raw[1:]], 0)
            with pytest.raises(Unavailable, match="damaged"):
                await read(node, link)
            await eventually(lambda: [*(home / "files").glob("*.part")], "given up")
            assert "fail it has lost 0 attachments and damaged 1" in await doctor(run, home)
            await eventually(lambda: (home / "backed-up").exists(), "the first backup")
            seats.forget(store, seat)
            told = await doctor(run, home)
            assert "fail it has lost 3 attachments" in told
            assert "no backup of this seat" in told
            (home / "backed-up").unlink()
            node.desk.shelf._failed = 0.0, StoreError("a reader's")  # so that it compares now
            await eventually(lambda: (home / "backed-up").exists(), "another backup")
        assert "fail it has lost" in await doctor(run, home), "the damaged one is nowhere"
        assert seats.backups_of(store, seat)


async def test_a_wrong_file_is_named(run, access, seaweed, tmp_path):
    """Each mistake in the store's file has its sentence, and leaves the home as it was."""
    file = tmp_path / "file"
    async with seat_home(run, access, file) as home:
        for wrong, said in (
            (replace(access, key=""), "same disk"),
            (replace(access, key="0" * 64), "another key"),
            (replace(access, secret_key="wrong"), "refuses the credentials"),
            (replace(access, secret_key=""), "secret_key"),
            (replace(access, url="s3://county"), "does not name a server"),
            (replace(access, url=access.url.replace("county", "absent")), "no such bucket"),
        ):
            file.write_bytes(wrong.text())
            assert said in (await run("store", "connect", "--home", home, file))["error"]
        assert read_access(home / "store.toml") == access
        Store(access).seal("seats/00/backups/1000-0", [], 0)
        assert "has not backed up since 1970" in await doctor(run, home)
        (home / "stored").mkdir()
        (home / "stored" / f"{'0' * 64}.4096").touch()
        with pytest.raises(ConfigError, match="lacks 1 attachments"):
            seats.connect(home, home / "store.toml")


@contextmanager
def answering(status: int, body: bytes = b""):
    """A server on loopback with one answer: SeaweedFS cannot be made to give each of them."""
    asked: list[str] = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            asked.append(self.headers["Authorization"])
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}", asked
        finally:
            server.shutdown()


def test_only_the_file_names_server_and_credentials(monkeypatch):
    """``AWS_*`` variables that name another server on loopback, and other keys, change nothing."""
    with answering(507) as (ours, asked), answering(200) as (other, not_asked):
        for name in ("ENDPOINT_URL_S3", "ENDPOINT", "METADATA_ENDPOINT"):
            monkeypatch.setenv(f"AWS_{name}", other)
        monkeypatch.setenv("AWS_SKIP_SIGNATURE", "true")
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", "theirs")
        store = Store(Access(f"{ours}/b", "ours", "secret", key="0" * 64))
        with pytest.raises(StoreError, match="is full"):
            store.read("x", 0, 1)
    assert "Credential=ours/" in asked[0]
    assert not not_asked
    assert os.environ["AWS_ENDPOINT"] == other
    with pytest.raises(StoreError, match="does not answer"):
        store.read("x", 0, 1)


def test_a_proxy_is_used_only_where_it_is_meant(monkeypatch):
    """The system's is for stores outside; a failure through one names it."""
    with answering(507) as (ours, asked), answering(403) as (proxy, passed):
        for name in ("HTTP_PROXY", "http_proxy"):
            monkeypatch.setenv(name, proxy)
        for name in ("NO_PROXY", "no_proxy"):
            monkeypatch.setenv(name, "")
        near = Access(f"{ours}/b", "ours", "secret", key="0" * 64)
        with pytest.raises(StoreError, match="is full") as direct:
            Store(near).read("x", 0, 1)
        assert (len(asked) > 0, passed, "proxy" in direct.value.hint) == (True, [], False)
        outside = replace(near, url="http://store.test/b")
        assert replace(outside, proxy="none").way == ""
        for access in (replace(near, proxy=proxy), outside):
            passed.clear()
            with pytest.raises(StoreError, match="denies") as refused:
                Store(access).read("x", 0, 1)
            assert passed
            assert "proxy" in refused.value.hint


def test_the_bucket_can_stand_in_the_hosts_name_and_one_object_is_deleted_alone():
    """Seen by a proxy, which is told the whole address."""
    asked = []

    class Proxy(BaseHTTPRequestHandler):
        def do_DELETE(self):
            asked.append(self.path)
            self.send_response(204)
            self.end_headers()

        def do_GET(self):
            self.send_error(404, explain="NoSuchKey")

    def delete_and_confirm():
        proxy.handle_request()
        proxy.handle_request()

    with HTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        access = Access("http://oss.test/shan/in", "a", "b", key="0" * 64)
        access = replace(access, proxy=f"127.0.0.1:{proxy.server_port}")
        for in_host in (False, True):
            threading.Thread(target=delete_and_confirm, daemon=True).start()
            Store(replace(access, bucket_in_host=in_host), patience_s=5).delete("x")
    assert asked == ["http://oss.test/shan/in/x", "http://shan.oss.test/in/x"]


@pytest.mark.parametrize("size", [0, PIECE_BYTES, 9 * PIECE_BYTES + 1])
def test_an_encrypted_object_opens_only_whole_and_under_its_name(access, size):
    """Cut at a piece's end, changed, lengthened or renamed, it is refused."""
    store, plain = Store(access), random.Random(1).randbytes(size)
    store.seal("a/b", (plain[at : at + PIECE_BYTES] for at in range(0, size, PIECE_BYTES)), size)
    assert b"".join(store.opened("a/b")) == plain
    raw = b"".join(store.pieces("a/b", store.sizes("a")["b"]))
    changed = raw[:-1] + bytes([raw[-1] ^ 1])
    for name, bad in (("a/b", raw[:-18]), ("a/b", changed), ("a/b", raw + b"x"), ("a/c", raw)):
        store.put(name, [bad], 0)
        with pytest.raises(StoreError, match="damaged"):
            list(store.opened(name))


def shelved(home: Path, access: Access) -> tuple[StoreShelf, bytes, int, bytes]:
    """A shelf without a cache that has uploaded a file: its name, size and first chunk."""
    shelf, chunk = StoreShelf(home, Store(access), "seats/a", 0), secrets.token_bytes(CHUNK_BYTES)
    incoming = shelf.create(bytes(32))
    incoming.write(chunk)
    incoming.write(bytes(4096))
    file = incoming.keep()
    incoming.close()
    assert not shelf.move()  # no entry tells of it yet
    shelf.told([file])
    assert shelf.move()
    return shelf, file, incoming.size, chunk


@pytest.mark.skipif(sys.platform == "win32", reason="it stops a process")
def test_silence_is_not_rot(access, seaweed, tmp_path, monkeypatch):
    """While the server is frozen the file stays held, and its deletion outlasts a restart."""
    shelf, file, size, chunk = shelved(tmp_path, access)
    assert shelf.move()
    assert not held_in(tmp_path / "files")
    monkeypatch.setattr("p2pmed.county.store_shelf.READ_S", 0.1)
    hasty = StoreShelf(tmp_path, Store(access, patience_s=0.1), "seats/a", 0)
    os.kill(seaweed.pid, signal.SIGSTOP)
    try:
        assert hasty.check(file, size, 0, 64)
        for work in (partial(hasty.read, file, 0, 1), lambda: [*hasty.compare()]):
            with pytest.raises(StoreError, match="too slow"):
                work()
        assert hasty.held() == {file: size}
    finally:
        os.kill(seaweed.pid, signal.SIGCONT)
    assert shelf.read(file, 0, CHUNK_BYTES) == chunk
    shelf.drop(file)
    shelf = StoreShelf(tmp_path, shelf.store, "seats/a", 0)
    assert not [*shelf.compare()]
    assert shelf.move()
    assert not raw_copy(shelf.store)
    assert not [*(tmp_path / "stored").iterdir()]


@pytest.mark.promise("attachments.md", "Each minute")
def test_what_the_store_spoils_is_found(access, tmp_path):
    """A file stays on the disk while its object is wrong; later rot and loss are reported."""
    shelf, file, size, chunk = shelved(tmp_path, access)
    name = f"seats/a/files/{file.hex()}"
    good = shelf.store.read(name, 0, stored_bytes(size))
    bad = good[: size - 1] + b"\x01" + good[size:]
    shelf.store.put(name, [bad], 0)
    with pytest.raises(StoreError, match="does not give back"):
        shelf.move()
    assert held_in(tmp_path / "files")
    assert [shelf.move() for _ in range(3)] == [True, True, False]
    assert shelf.check(file, size, 0, 64)
    shelf.store.delete(name)
    assert shelf.check(file, size, 0, 64)
    with pytest.raises(StoreError, match="has lost this attachment"):
        shelf.read(file, 0, 1)
    assert shelf.has_failed
    assert [*shelf.compare()] == [({}, [file])]
    assert [*marks_in(tmp_path)[2]] == [file]
    shelf.store.put(name, [bad], 0)
    assert [*shelf.compare()] == [({file: size}, [])]
    assert not marks_in(tmp_path)[2]
    assert not shelf.check(file, size, 0, 64)
    shelf.doubt(file)
    assert shelf.begin(file, size)[1] == (1,)
    assert shelf.read(file, 0, CHUNK_BYTES) == chunk
    assert ([*shelf.compare()], shelf.held()) == ([], {})


async def test_a_month_is_archived_and_comes_back(run, county, access, tmp_path):
    """Its rows come back byte for byte; the bucket shows none; a failing store drops nothing."""
    (tmp_path / "store.toml").write_bytes(access.text())
    seat = await county.seat(store=str(tmp_path / "store.toml"))
    home, database = county.homes[seat], county.database
    await packs(await county.village(await county.gateway(seat)), "A")
    await ask(seat, "drugs.recall", gtin="09506000134352", lot="L1", reason="contamination")
    await eventually(lambda: database.rows("TABLE county.packs"), "the village's pack")
    await county.caught_up(seat)
    await county.close(seat)
    [(month,)] = await database.rows("SELECT max(month) FROM p2pmed.entry")
    words = ("--home", home, f"{month // 100}-{month % 100:02}")

    async def rows() -> list[list[tuple]]:
        query = f"SELECT * FROM p2pmed.{{}} WHERE month = {month} ORDER BY raw"
        return [await database.rows(query.format(table)) for table in months.PARTITIONED]

    assert "still takes rows" in (await run("county", "archive", *words))["error"]
    await database.rows("UPDATE p2pmed.county SET first_open = 999901 RETURNING 1")
    before = await rows()
    (tmp_path / "store.toml").write_bytes(replace(access, secret_key="wrong").text())
    assert "credentials" in (await run("county", "archive", *words))["error"]
    assert await rows() == before
    (tmp_path / "store.toml").write_bytes(access.text())
    for _ in range(2):
        told = await run("county", "archive", *words)
        assert told == {"month": words[2], "entries": len(before[0]), "blocks": len(before[1])}
        assert await rows() == [[], []]
        assert await run("county", "unarchive", *words) == told
        assert await rows() == before
    assert "not dropped" in (await run("county", "unarchive", *words))["error"]
    assert (await run("store", "list", tmp_path / "store.toml"))["months"] == [words[2]]
    raw = b"".join(raw_copy(Store(access)).values())
    assert all(before)
    assert not any(row[-1][-32:] in raw for table in before for row in table)

    await run("county", "archive", *words)
    assert "months" not in await doctor(run, home)
    store = Store(access)
    store.delete(seats.months_in(store)[words[2]])
    assert f"fail it has lost archived months: {words[2]}" in await doctor(run, home)
    await run("county", "unarchive", *words)
    await run("county", "drop", *words, "--yes")
    assert await rows() == [[], []]
    assert "months" not in await doctor(run, home)

    await run("county", "unarchive", *words)
    folder, bundle = seats.months_in(store)[words[2]].rpartition("/")[0], []
    write = partial(asyncio.to_thread, bundle.append)
    await database.run(
        partial(export, write=write, keys=seat.keys, network=seat.network, month=month)
    )
    await run("county", "archive", *words)
    for name in store.sizes("month-pieces"):
        spoil(store, f"month-pieces/{name}")
    said = f"damaged archived months: {words[2]}"
    assert said in await doctor(run, home)
    assert said in (await run("county", "unarchive", *words))["error"]
    assert await rows() == [[], []]
    async with open_node(home, passphrase=PASSPHRASE) as node:
        await eventually(lambda: said in str(node.findings.now()), "the seat's own finding")
    store.seal(f"{folder}/1", [b"".join(bundle)], 0)  # as 0.3.0 archived it
    assert await run("county", "unarchive", *words) == told
    assert await rows() == before


async def test_a_copied_bucket_brings_no_dropped_attachment_back(
    run, access, tmp_path, monkeypatch
):
    """It goes as soon as it is found; a killed restore's folder goes with the next try."""
    monkeypatch.setattr(store_keeping, "COMPARE_S", 0)
    monkeypatch.setattr("p2pmed.replica.network.attachments.WALK_MS", 3_600_000)
    async with seat_home(run, access, tmp_path / "file") as home:
        store, seat = seats.store_of(home), seats.seat_of(home)
        async with open_node(home, passphrase=PASSPHRASE) as node:
            patient = await register(node)
            link, _ = await attach(node, patient, tmp_path)
            await eventually(lambda: link.file in marks_in(home)[0], "uploaded")
            name = f"{seat}/files/{link.file.hex()}"
            copy = raw_copy(store)[name]
            await node.attachments.drop(link)
            await eventually(lambda: not store.sizes(f"{seat}/files"), "deleted")
            await eventually(lambda: not marks_in(home)[1], "no longer marked")
            store.put(name, [copy], len(copy))
            await eventually(lambda: not store.sizes(f"{seat}/files"), "deleted again")
            await eventually(lambda: seats.backups_of(store, seat), "a backup")
        (left := tmp_path / ".restoring-new").mkdir()
        (left / "backup").write_bytes(b"half")
        seats.restore(store, seat, tmp_path / "new")
        assert not [*tmp_path.glob(".restoring-*")]


async def test_credentials_that_may_not_delete_are_refused(run, seaweed, tmp_path, monkeypatch):
    """Nothing could be erased. The refusal is staged: the test's server has one account."""

    def denied(self, name):
        raise StoreError("the store denies access")

    async with seat_home(run, other_bucket(seaweed)[1], tmp_path / "file") as home:
        monkeypatch.setattr(Store, "delete", denied)
        refused = await run("store", "connect", "--home", home, tmp_path / "file")
        assert "denies access" in refused["error"]


def spoil(store: Store, name: str) -> None:
    raw = raw_copy(store)[name]
    store.put(name, [raw[:-1] + bytes([raw[-1] ^ 1])], 0)


async def test_a_seat_mends_its_backup_and_can_leave_the_store(run, access, tmp_path, monkeypatch):
    """A damaged name hides no backup, an erasure before a stop is named, all files come back."""
    file = tmp_path / "shan.toml"
    async with seat_home(run, access, file) as home:
        store, seat = Store(read_access(file)), seats.seat_of(home)
        async with open_node(home, passphrase=PASSPHRASE) as node:
            await node.found_mesh()
            erased, kept = await register(node), await register(node)
            added = [await attach(node, kept, tmp_path) for _ in range(4)]
            await eventually(lambda: len(held_in(home / "files")) == 2, "1 MiB of cache")
            await eventually(lambda: (home / "backed-up").exists(), "the first backup")
        [first] = seats.backups_of(store, seat)
        spoil(store, f"{seat}/name")
        [listed] = (await run("store", "list", file))["seats"]
        assert listed["backups"] == [first.made]
        seats.probe(store, home)
        spoil(store, first.name)
        failed = await run("store", "restore", file, home.name, tmp_path / "again")
        assert f"the backup of {first.made} is damaged" in failed["error"]

        monkeypatch.setattr(store_keeping, "REST", 10_000)
        async with open_node(home, passphrase=PASSPHRASE) as node:
            await eventually(lambda: max(seats.backups_of(store, seat) or [first]) > first, "new")
            staff = [PersonKeys.generate(node.inner.world.entropy) for _ in range(2)]
            await node.erasure.shred(erased, (), reason=ShredReason.WRONG_PATIENT, staff=staff)
        assert "still hold what was erased" in await doctor(run, home)

        assert "need 2 MB" in (await run("store", "disconnect", "--home", home))["error"]
        settings = home / "p2pmed.toml"
        settings.write_text(settings.read_text().replace("store_mb = 1", "store_mb = 9"))
        assert (await run("store", "disconnect", "--home", home))["attachments"] == 2
        assert not await doctor(run, home)
        seats.forget(store, seat)
        async with open_node(home, passphrase=PASSPHRASE) as node:
            assert [await read(node, link) for link, _ in added] == [each for _, each in added]


async def test_damaged_rows_do_not_push_the_last_whole_backup_out(run, access, tmp_path):
    """Not for days, nor by an erasure; the backup of 0.3.0 with a date far ahead goes first."""
    async with seat_home(run, access, tmp_path / "file") as home:
        target = seats.ServerBackups(store := seats.store_of(home), home)
        async with open_node(home, passphrase=PASSPHRASE, network=False):
            pass
        store.seal(f"{seats.seat_of(home)}/backups/4000000000000-0", [b"?"], 1)

        def day(erasures=0):
            (home / "backed-up").unlink(missing_ok=True)
            return rotation.renew(target, erasures)[-1]

        whole = [day() for _ in range(rotation.KEPT)]
        assert target.backups() == whole
        with closing(sqlite3.connect(home / "node.db")) as connection, connection:
            connection.execute("UPDATE bulk SET sum = sum + 1")
        damaged = [day() for _ in range(rotation.KEPT + 1)]
        assert target.backups() == [whole[-1], *damaged[1:]]
        after_erasure = day(7)
        assert target.backups() == [whole[-1], after_erasure]
        with closing(sqlite3.connect(home / "node.db")) as connection, connection:
            connection.execute("UPDATE bulk SET sum = sum - 1")
        repaired = day(7)
        assert target.backups() == [after_erasure, repaired]


async def test_a_backup_that_is_damaged_while_the_seat_runs(run, access, tmp_path):
    """``doctor`` names it at once, and the seat replaces it when it next reads it."""
    async with seat_home(run, access, tmp_path / "file") as home:
        store, seat = seats.store_of(home), seats.seat_of(home)
        async with open_node(home, passphrase=PASSPHRASE) as node:
            await eventually(lambda: (home / "backed-up").exists(), "the first backup")
            keeper = store_keeping.Keeper(node, home)
            await keeper.back_up()
            [first] = seats.backups_of(store, seat)
            spoil(store, first.name)
            assert f"fail the backup of {first.made} is damaged" in await doctor(run, home)
            keeper._read_at = 0.0  # the hour is over
            await keeper.back_up()
            assert first not in seats.backups_of(store, seat)
            assert "backup" not in await doctor(run, home)
            [second] = seats.backups_of(store, seat)
            assert seats.damaged_among(store, store, [second.name], -1) == ([], [second.name])

            spoil(store, max(read_index(store, second.name), key=lambda each: each.holds).name)
            assert f"fail the backup of {second.made} is damaged" in await doctor(run, home)
            keeper._read_at = 0.0
            await keeper.back_up()
            assert "backup" not in await doctor(run, home)
            [third] = seats.backups_of(store, seat)
            listed = {each.name.rpartition("/")[2] for each in read_index(store, third.name)}
            assert store.sizes(f"{seat}/pieces").keys() == listed


def add_rows(home: Path, space: Space, megabytes: float) -> None:
    """Rows with hashes for keys, as a busy day leaves them in a stopped home."""
    pairs = (
        (secrets.token_bytes(32), secrets.token_bytes(968)) for _ in range(int(megabytes * 1e3))
    )
    rows = [(int(space), key, value, checksum(space, key, value)) for key, value in pairs]
    with closing(sqlite3.connect(home / "node.db")) as connection, connection:
        connection.executemany(f"INSERT INTO {table_of(space)} VALUES (?, ?, ?, ?)", rows)


def all_rows(file: Path) -> list[list[tuple]]:
    with closing(sqlite3.connect(file)) as connection:
        return [sorted(connection.execute(f"SELECT * FROM {table}")) for table in ("kv", "bulk")]


@pytest.mark.lengthy
async def test_a_day_uploads_what_it_wrote_and_transfers_go_on(run, access, tmp_path):
    """A line that fails after two pieces costs those no second time, up or down. The rows are
    exactly the home's, without the deleted; a restored seat and a damaged catalogue go on too.
    """
    with poor_line(access) as line:
        async with seat_home(run, line.access, tmp_path / "file") as home:
            async with open_node(home, passphrase=PASSPHRASE, network=False):
                pass
            add_rows(home, Space.STATE, 3.5)
            store, seat, new = seats.store_of(home), seats.seat_of(home), tmp_path / "new"

            def fail_after_two_pieces(method: str) -> None:
                line.requests, line.sent, line.received = [], 0, 0
                line.refuses = lambda request: (
                    sum(e.startswith(method) and "/pieces/" in e for e in line.requests) > 2
                    and (line.sent if method == "PUT" else line.received) > 2e6
                )

            def back_up(home: Path) -> int:
                line.refuses, line.sent = lambda request: False, 0
                rotation.add(seats.ServerBackups(store, home))
                return line.sent

            fail_after_two_pieces("PUT")
            with pytest.raises(StoreError):
                rotation.add(seats.ServerBackups(store, home))
            assert not seats.backups_of(Store(access), seat)
            assert 1.4e6 < back_up(home) < 1.6e6

            add_rows(home, Space.STATE, 0.1)
            with closing(sqlite3.connect(home / "node.db")) as connection, connection:
                connection.execute("DELETE FROM settled WHERE space = 6 AND hex(key) LIKE '%00'")
            assert 100_000 < back_up(home) < 120_000

            fail_after_two_pieces("GET")
            with pytest.raises(StoreError):
                seats.restore(store, seat, new)
            line.refuses, line.received = lambda request: False, 0
            seats.restore(store, seat, new)
            assert line.received < 1.8e6
            assert not [*tmp_path.glob(".restoring-*")]
            copy_home(home, tmp_path / "copy")
            assert all_rows(new / "node.db") == all_rows(tmp_path / "copy")
            assert back_up(new) < 20_000

            with closing(sqlite3.connect(new / seats.CATALOGUE)) as connection, connection:
                connection.execute("UPDATE piece SET sum = 0")
            assert back_up(new) > 3.5e6


async def test_a_rotten_piece_does_not_push_the_last_whole_backup_out(run, access, tmp_path):
    """All later backups share it, so the one that replaces the oldest must not list it unread."""
    async with seat_home(run, access, tmp_path / "file") as home:
        async with open_node(home, passphrase=PASSPHRASE, network=False):
            pass
        store, target = Store(access), seats.ServerBackups(Store(access), home)
        oldest = rotation.add(target)
        add_rows(home, Space.STATE, 0.1)
        *_, newest = (rotation.add(target) for _ in range(rotation.KEPT - 1))
        spoil(store, max(read_index(store, newest.name), key=lambda each: each.size).name)
        names = [each.name for each in target.backups()]
        assert seats.damaged_among(store, store, names)[0] == names[1:]
        left = rotation.renew(target, now=True)
        assert oldest not in left
        assert seats.damaged_among(store, store, [left[-1].name]) == ([], [])


async def test_a_locked_bucket_outlasts_its_seat_and_erasure_is_real(
    run, access, seaweed, tmp_path
):
    """The server denies deleting. Pieces that were written over are read from their versions; no
    key is left for those with an erased patient's keys.
    """
    name, locked = other_bucket(seaweed)
    user, bucket = secrets.token_hex(4), f"arn:aws:s3:::{name}"
    shell(
        seaweed,
        f"s3.bucket.lock -name {name} -enable",
        f"s3.configure -user={user} -access_key={user} -secret_key=s -actions=Read,Write,List"
        " -apply",
    )
    deny = {"Effect": "Deny", "Principal": "*", "Action": ["s3:Delete*"]}
    policy = {"Version": "2012-10-17", "Statement": [deny | {"Resource": [bucket, f"{bucket}/*"]}]}
    put = "curl -sf --noproxy * -X PUT --aws-sigv4 aws:amz:us-east-1:s3"
    unsigned, admin = "x-amz-content-sha256: UNSIGNED-PAYLOAD", f"p2pmed:{locked.secret_key}"
    request = ["-H", unsigned, "-u", admin, "-d", json.dumps(policy), f"{locked.url}?policy="]
    subprocess.run([*put.split(), *request], check=True)
    locked = replace(locked, access_key=user, secret_key="s")
    thief = Store(locked)
    await eventually(lambda: is_allowed(partial(thief.put, "a", [b"a"], 1)), "the account")
    await eventually(lambda: not is_allowed(partial(thief.delete, "a")), "the policy")

    file = tmp_path / "shan.toml"
    async with seat_home(run, replace(locked, keys_url=access.url), file) as home:
        store, seat = seats.store_of(home), seats.seat_of(home)
        async with open_node(home, passphrase=PASSPHRASE) as node:
            await node.found_mesh()
            erased, kept = await register(node), await register(node)
            await attach(node, erased, tmp_path)
            await eventually(lambda: marks_in(home)[0], "uploaded")
            keys = secrets_of(node)[1]
        await asyncio.to_thread(rotation.add, seats.ServerBackups(store, home))
        before = raw_copy(store)
        assert all(key in within_reach(store, seat) for key in keys)
        async with open_node(home, passphrase=PASSPHRASE) as node:
            staff = [PersonKeys.generate(node.inner.world.entropy) for _ in range(2)]
            await node.erasure.shred(erased, (), reason=ShredReason.WRONG_PATIENT, staff=staff)
            gone = set(keys) - set(secrets_of(node)[1])
            await eventually(lambda: all(b.erasures for b in seats.backups_of(store, seat)), "new")
            await eventually(lambda: not marks_in(home)[1], "nothing waits to be deleted")
            assert "fail" not in await doctor(run, home)
        opened = within_reach(store, seat)
        assert {key for key in keys if key not in opened} == gone != set()
        assert before.items() <= raw_copy(store).items()
        assert not any(each.endswith("/name") or "backups" in each for each in raw_copy(store))

    for each in raw_copy(store):
        thief.put(each, [b"pay"], 3)
    assert not (await run("store", "restore", file, home.name, tmp_path / "new"))["damaged_rows"]
    async with open_node(tmp_path / "new", passphrase=PASSPHRASE, network=False) as node:
        assert set(secrets_of(node)[1]) >= set(keys) - gone
        assert node.inner.replica.logs.about(kept)


def is_allowed(request) -> bool:
    try:
        request()
    except StoreError:
        return False
    return True


async def test_entries_of_a_lost_piece_come_from_a_peer(run, access, tmp_path):
    """The restore warns of them; a backup of 0.3.0, which is one object, restores whole."""
    (file := tmp_path / "file").write_bytes(access.text())
    async with local_network("clinic") as network:
        [clinic], home, store = network.nodes, network.home("hospital"), Store(access)
        (home / "p2pmed.toml").write_text(f'peers = ["127.0.0.1:{clinic.port}"]\n{SETTINGS}')
        patient = await register(clinic)
        async with open_node(home, passphrase=PASSPHRASE) as node:
            await eventually(lambda: ids_of(clinic) <= ids_of(node), "the clinic's entries")
        seats.connect(home, file)
        seat, copy = seats.seat_of(home), tmp_path / "copy"
        copy_home(home, copy)
        store.seal(f"{seat}/backups/1000-0", pieces_of(copy), copy.stat().st_size)
        made = rotation.add(seats.ServerBackups(store, home))
        assert not seats.restore(store, seat, tmp_path / "old", older=1)["damaged_rows"]
        assert all_rows(tmp_path / "old" / "node.db") == all_rows(copy)

        store.delete(f"{seat}/backups/1000-0")
        [piece] = (each for each in read_index(store, made.name) if each.holds is Holds.ENTRIES)
        store.delete(piece.name)
        assert seats.restore(store, seat, tmp_path / "new")["damaged_rows"] == piece.rows
        async with open_node(tmp_path / "new", passphrase=PASSPHRASE) as node:
            await eventually(lambda: ids_of(clinic) <= ids_of(node), "fetched again")
            assert node.inner.replica.logs.about(patient)


def test_a_refused_deletion_holds_up_no_upload(access, tmp_path, monkeypatch):
    """The fault is still raised, for ``doctor``."""

    def refuse(name: str) -> None:
        raise StoreError("the store denies access")

    shelf, file, _, _ = shelved(tmp_path, access)
    shelf.drop(bytes(32))
    monkeypatch.setattr(shelf.store, "delete", refuse)
    with pytest.raises(StoreError, match="denies"):
        shelf.move()
    assert [*raw_copy(shelf.store)] == [f"seats/a/files/{file.hex()}"]


@pytest.mark.parametrize(
    "server", ["127.0.0.1:99999", "127.0.0.1.5", "127.0.0.300", "a..b", "[:::]", "[1]"]
)
def test_a_mistyped_server_is_refused(server, tmp_path):
    """Before any request is made."""
    (tmp_path / "a.toml").write_bytes(Access(f"http://{server}/shan", "a", "b").text())
    with pytest.raises(ConfigError, match="does not name a server"):
        read_access(tmp_path / "a.toml")


@pytest.mark.parametrize(
    ("status", "said"),
    [(301, "elsewhere"), (413, "so large"), (429, "too slow"), (500, "fails"), (0, "not answer")],
)
def test_a_buckets_name_is_no_cause(status, said):
    """A proxy's answers, which SeaweedFS does not give; status 0 is a server that has stopped."""
    with answering(status) as (server, _):
        store = Store(Access(f"{server}/certificates-timeout", "a", "b", key="0" * 64))
        if status:
            with pytest.raises(StoreError, match=said):
                store.folders("seats")
    if not status:
        with pytest.raises(StoreError, match=said):
            store.folders("seats")


async def test_an_adopted_village_comes_back_with_its_county(run, access, tmp_path, monkeypatch):
    """With its file, which the next backup does not upload again; its erasures count too."""
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    file, depot, content = tmp_path / "shan.toml", tmp_path / "depot", secrets.token_bytes(300_000)
    config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
    async with local_network() as network:
        home = network.home("county", place="shan")
        (home / "p2pmed.toml").write_text(SETTINGS)
        file.write_bytes(access.text())
        assert "error" not in await run("store", "connect", "--home", home, file, "--same-disk")
        store, seat = Store(read_access(file)), seats.seat_of(home)
        async with (
            p2pmed.join(depot, p2pmed.invite(depot), config=config) as mesh,
            open_node(home, passphrase=PASSPHRASE) as county,
        ):
            await county.found_mesh()
            await county.mesh.adopt(p2pmed.invite(depot, role="county"))
            office = county.mesh.adopted["depot"]
            mesh.dial(f"127.0.0.1:{office.port}")
            await eventually(lambda: office.ledger, "the mesh's ledger")
            name = await office.files.put(content)
            office.desk.disk.stage(Space.LOCAL, erasure_hooks.MARK, b"erasure")
            await eventually(
                lambda: {each.erasures > 0 for each in seats.backups_of(store, seat)} == {True},
                "only backups from after the erasure",
            )
        before = sum(store.sizes(f"{seat}/pieces").values())
        mark = seats.backups_of(store, seat)[-1].erasures
        await asyncio.to_thread(rotation.add, seats.ServerBackups(store, home), mark)
        assert sum(store.sizes(f"{seat}/pieces").values()) - before < len(content)
        shutil.rmtree(home)
    restored = await run("store", "restore", file, home.name, tmp_path / "again")
    assert restored["adopted"] == ["depot"]
    async with open_node(tmp_path / "again", passphrase=PASSPHRASE) as county:
        await eventually(lambda: "depot" in county.mesh.adopted, "the adopted home")
        assert await county.mesh.adopted["depot"].files.get(name) == content
