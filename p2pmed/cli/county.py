"""``p2pmed county``: a county on PostgreSQL: trial, move, gateways, and the database's upkeep."""

from __future__ import annotations

import argparse
import json
import logging
import sys
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.cli.progress import progress_bar
from p2pmed.cli.session import (
    add_flag,
    add_home_option,
    add_json_option,
    command,
    confirmed,
    fetch_status,
    group,
    home_of,
    passphrase_of,
    print_answer,
    run_async,
)
from p2pmed.cli.store import need_store
from p2pmed.errors import ConfigError, P2pmedError
from p2pmed.extras import OptionalExtra
from p2pmed.functions.columns import column_lines, field_lines, size_text
from p2pmed.sentences import say

if TYPE_CHECKING:
    import asyncio

    from p2pmed.county.database import Sql
    from p2pmed.county.trial import Trial
    from p2pmed.identity.manifest import Manifest

LOOK_S: Final = 0.5
SIZES: Final = {"seats": (3, 7), "gateways": (2, 8), "villages": (2, 16)}
"""Of a trial: the usual number, and the most."""


def add(commands: Any) -> None:
    """Declare the commands."""
    verbs = group(commands, "county", "run a large county on PostgreSQL, with gateways")
    trial = command(verbs, "trial", _trial, "trial-county --villages 4", add_json_option)
    trial.add_argument("folder", nargs="?", type=Path, default=Path("trial-county"))
    for name, (usual, most) in SIZES.items():
        choices, result = range(1, most + 1), f"of a new trial (default: {usual})"
        trial.add_argument(f"--{name}", type=int, choices=choices, metavar="N", help=result)
    move = command(
        verbs, "move", _move, "--home seat-1 postgresql://p2pmed@db1,db2/shan", add_home_option
    )
    move.add_argument("database", help="its address, without a password")
    command(
        verbs, "gateway", _gateway, "--home gateway-1 --passphrase-file secret.txt", add_home_option
    )
    command(verbs, "status", _status, "--home seat-1", add_home_option)
    rebuild = command(verbs, "rebuild", _rebuild, "--home seat-1 --views", add_home_option)
    add_flag(rebuild, "--views", "only the views; entries and blocks stay")
    close = command(verbs, "close", _close, "--home seat-1 2026-05", add_home_option)
    export = command(
        verbs, "export", _export, "--home seat-1 may.bundle --month 2026-05", add_home_option
    )
    export.add_argument("file", type=Path, help="the name of the new file")
    export.add_argument("--month", help="only this closed month")
    drop = command(verbs, "drop", _drop, "--home seat-1 2026-05", add_home_option)
    archive = command(verbs, "archive", _archive, "--home seat-1 2026-05", add_home_option)
    unarchive = command(verbs, "unarchive", _unarchive, "--home seat-1 2026-05", add_home_option)
    for each in (close, drop, archive, unarchive):
        each.add_argument("month", help="such as 2026-05")
    for each in (rebuild, drop):
        add_flag(each, "--yes", "do not ask")


def _need_extra() -> None:
    if not OptionalExtra.POSTGRES.is_installed:
        raise OptionalExtra.POSTGRES.missing()


def _is_stop_requested() -> asyncio.Event:
    import asyncio

    from p2pmed.system.processes import on_stop

    requested = asyncio.Event()
    on_stop(requested.set)
    return requested


# --- processes ------------------------------------------------------------------------------


def _trial(parsed: argparse.Namespace) -> int:
    """Run a whole county on this machine, with its own PostgreSQL, store and made-up villages."""
    _need_extra()
    from p2pmed.county.trial import trial

    async def run() -> None:
        import asyncio

        requested = {name: number for name in SIZES if (number := getattr(parsed, name))}
        sizes = {name: usual for name, (usual, _) in SIZES.items()} | requested
        async with trial(parsed.folder, **sizes) as running:
            print_answer(parsed, _describe(running), lines=_trial_lines)
            sys.stdout.flush()
            if any(len(getattr(running, name)) != number for name, number in requested.items()):
                _print_line(
                    say("this trial keeps its first size: for other numbers, name a new folder")
                )
            stop, alive = _is_stop_requested(), running.processes
            while not stop.is_set():
                for each in (each for each in alive if each.has_ended):
                    _print_line(say("{0} has ended: see {1}", each.home.name, f"{each.home}.log"))
                alive = [each for each in alive if not each.has_ended]
                with suppress(TimeoutError):
                    await asyncio.wait_for(stop.wait(), LOOK_S)

    run_async(run())
    return 0


def _print_line(line: str) -> None:
    with suppress(OSError):  # the terminal may be closed
        print(line, file=sys.stderr, flush=True)


def _describe(running: Trial) -> dict[str, Any]:
    return {
        "folder": str(running.folder),
        "database": running.server.url(),
        "store": str(running.store.file) if running.store else None,
        "no_store": running.no_store,
        "token": running.token,
        "processes": [
            {
                "name": each.home.name,
                "pid": each.pid,
                "pages": f"http://127.0.0.1:{each.ready['web']}/" if "web" in each.ready else "",
            }
            for each in running.processes
        ],
    }


def _trial_lines(answer: Mapping[str, Any]) -> list[str]:
    from shlex import quote

    from p2pmed.county.trial import GTIN, PASSPHRASE

    rows = [(each["name"], each["pid"], each["pages"]) for each in answer["processes"]]
    return [
        "A county runs; nobody in it is real. Ctrl-C stops it; the same command starts it again.",
        *column_lines([("home", "process", "pages"), *rows], empty=""),
        f"Sign in at a gateway with the token {answer['token']}",
        f"and at a seat or village with the passphrase: {PASSPHRASE}",
        "Try, in another window:",
        f"  cd {quote(answer['folder'])}",
        f"  psql {quote(answer['database'])} -c 'SELECT * FROM county.packs'",  # noqa: S608
        f"  p2pmed drugs recall --home seat-1 {GTIN} L1 contamination",
        "  p2pmed county status --home gateway-1",
        "  p2pmed store list store.toml" if answer["store"] else answer["no_store"],
    ]


def _gateway(parsed: argparse.Namespace) -> int:
    """Run a gateway: it takes in channels and bundles, serves views, and keeps nothing."""
    _need_extra()
    from p2pmed.cli.run import ready_line
    from p2pmed.county.gateway import open_gateway
    from p2pmed.county.server import serve_gateway
    from p2pmed.node.home.setup import load_keys
    from p2pmed.system.memory import shield
    from p2pmed.system.processes import notify_supervisor

    async def run() -> None:
        from contextlib import nullcontext

        async with open_gateway(home, keys) as gateway:
            port, requested = gateway.config.web, _is_stop_requested()
            async with serve_gateway(gateway, port) if port else nullcontext(0) as web:
                ready = {"ready": True, "device": gateway.key.hex(), "port": gateway.links.port}
                said = ready_line(gateway.links.port, web, is_practice=gateway.manifest.is_practice)
                ready |= {"web": web} if web else {}
                print(json.dumps(ready) if parsed.json else said, flush=True)
                notify_supervisor("READY=1", f"STATUS={said}")
                await requested.wait()

    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(name)s %(message)s")
    shield()
    home = home_of(parsed)
    keys = load_keys(home, passphrase_of(parsed))
    run_async(run())
    return 0


# --- filling the database -------------------------------------------------------------------


def _move(parsed: argparse.Namespace) -> int:
    """Copy a stopped seat's county to PostgreSQL, and name the database in its settings."""
    _need_extra()
    from p2pmed.app.backup.backup_file import is_running
    from p2pmed.county.first_load import name_database
    from p2pmed.node.home.config import Config

    Config(database=parsed.database or "?")
    if is_running(home_of(parsed)):
        raise ConfigError("its node is running", hint="stop it for the move; the other seats go on")
    answer = _fill(parsed, parsed.database, passphrase_of(parsed))
    name_database(home_of(parsed), parsed.database)
    then = "" if "is_copy" in answer else "start it again: p2pmed run"
    return print_answer(parsed, answer, lines=_filled_lines, then=then)


def _filled_lines(answer: Mapping[str, Any]) -> list[str]:
    lines = field_lines({name: value for name, value in answer.items() if name != "is_copy"})
    if "is_copy" not in answer:
        return lines
    return [
        *lines,
        say("this home was copied or restored: the database also has entries that it signed since"),
        say("if it replaces the seat, start it: p2pmed run"),
        say("if this was a rehearsal, never start it; after the real move: p2pmed county rebuild"),
    ]


def _fill(parsed: argparse.Namespace, url: str, passphrase: str) -> dict[str, Any]:
    from p2pmed import open_node
    from p2pmed.county.database import Database
    from p2pmed.county.first_load import fill

    async def run() -> dict[str, Any]:
        opening = open_node(home_of(parsed), passphrase=passphrase, network=False, unlock=False)
        async with Database(url) as database, opening as node:
            is_copy = node.inner.core.identity.muted
            return await fill(node, database, report) | ({"is_copy": True} if is_copy else {})

    with progress_bar(quiet=parsed.json) as report:
        return run_async(run())


def _rebuild(parsed: argparse.Namespace) -> int:
    """Empty the database, and fill it again from this seat."""
    url, manifest, _ = _settings(parsed)
    from p2pmed.app.backup.backup_file import is_running
    from p2pmed.county.schema import empty
    from p2pmed.node.home.setup import load_keys

    home = home_of(parsed)
    status = fetch_status(parsed)
    if not status["ledger"]:
        raise ConfigError("only a seat can fill the database again")
    if passphrase := "" if is_running(home) else passphrase_of(parsed):
        load_keys(home, passphrase)  # before anything is deleted
    result = (
        [] if parsed.views else ["What only the database has is lost; villages wait meanwhile."]
    )
    if not confirmed(parsed, result, "Empty it?"):
        return 1
    if not parsed.views:
        _must_be_in_store(parsed)
    _run(parsed, partial(empty, created_ms=manifest.created_ms, views_only=parsed.views))
    if passphrase:
        return print_answer(parsed, _fill(parsed, url, passphrase), lines=_filled_lines)
    return print_answer(parsed, run_async(_watch(parsed, url, status)))


async def _watch(parsed: argparse.Namespace, url: str, status: Mapping[str, Any]) -> dict[str, Any]:
    """Wait until the running seat has written again what it had."""
    import asyncio

    from p2pmed.app.backup.backup_file import is_running
    from p2pmed.county.database import NO_KEYS, Database, DatabaseError, noted_trouble
    from p2pmed.county.first_load import progress

    whole = status["entries"] + sum(status["ledgers"].values())
    height = min(status["height"], status["ledgers"].get(status["ledger"], 0))
    async with Database(url) as database:
        with progress_bar(quiet=parsed.json) as report:
            while True:
                there = await progress(database)
                done = there["transactions"] + there["blocks"]
                shown = there["views_height"]  # a seat that is behind may write them first
                if done >= whole and shown is not None and shown >= height:
                    return there
                report({"what": "transactions and blocks", "done": done, "of": whole})
                await asyncio.sleep(LOOK_S)
                if not is_running(home_of(parsed)):
                    raise ConfigError("the seat has stopped", hint="it goes on when it is started")
                trouble = noted_trouble(home_of(parsed))
                if trouble and trouble[0] != NO_KEYS[0]:  # that was before they were made again
                    raise DatabaseError(trouble[0], hint=trouble[1])


# --- upkeep ---------------------------------------------------------------------------------


def _settings(parsed: argparse.Namespace) -> tuple[str, Manifest, bytes]:
    """The database, and the manifest and id of the network, of a seat's or gateway's home."""
    _need_extra()
    from p2pmed.identity.manifest import open_manifest
    from p2pmed.node.home.config import read_config
    from p2pmed.storage.home import HomeFile, read_home

    home = home_of(parsed)
    url = read_config(read_home(home, HomeFile.CONFIG)).database
    if not url:
        raise ConfigError(say("{0} has no database", home), hint="see `p2pmed county move --help`")
    return url, *open_manifest(read_home(home, HomeFile.MANIFEST))


def _must_be_in_store(parsed: argparse.Namespace) -> None:
    """Raises ``StoreError`` if the database may have the only copy of what this seat dropped."""
    from p2pmed.node.home.config import read_config
    from p2pmed.storage.home import HomeFile, read_home

    if read_config(read_home(home_of(parsed), HomeFile.CONFIG)).store:
        need_store()
        from p2pmed.county.store_backups import must_have_history

        must_have_history(home_of(parsed))


def own_ledger(parsed: argparse.Namespace) -> list[bytes]:
    """The ledger of a seat's home, which tells its county from others of the same network.

    Empty for a gateway, and for a seat whose own copy cannot be read: it may need the export.
    """
    from p2pmed.storage.home import DATABASE

    with suppress(P2pmedError):
        if (home_of(parsed) / DATABASE).exists() and (ledger := fetch_status(parsed)["ledger"]):
            return [bytes.fromhex(ledger)]
    return []


def _run[T](parsed: argparse.Namespace, work: Callable[[Sql], Awaitable[T]]) -> T:
    """One transaction in the home's database, once that is found to be of its county."""
    url, _, network = _settings(parsed)
    line = own_ledger(parsed)
    from p2pmed.county.database import Database
    from p2pmed.county.schema import check_county_schema

    async def run() -> T:
        async with Database(url) as database:
            await database.run(partial(check_county_schema, network=network, line=line))
            return await database.run(work, patience_s=None)

    return run_async(run())


def _status(parsed: argparse.Namespace) -> int:
    """Show how much the database holds, and its months."""

    async def look(sql: Sql) -> dict[str, Any]:
        from p2pmed.county.months import list_months
        from p2pmed.county.queries import read_view

        return {
            **(await read_view(sql, "progress", {}))["rows"][0],
            "months": await list_months(sql),
        }

    def lines(answer: Mapping[str, Any]) -> list[str]:
        rows = [
            (each["month"], each["state"], size_text(each["bytes"])) for each in answer["months"]
        ]
        rest = {name: value for name, value in answer.items() if name != "months"}
        return [*field_lines(rest), *column_lines([("month", "state", "size"), *rows], empty="")]

    return print_answer(parsed, _run(parsed, look), lines=lines)


def _close(parsed: argparse.Namespace) -> int:
    """Close a month, and all before it: what comes late goes to the next one."""
    _need_extra()
    from p2pmed.county.months import close_month, read_month

    _run(parsed, partial(close_month, month=read_month(parsed.month)))
    return _status(parsed)


def _drop(parsed: argparse.Namespace) -> int:
    """Delete a closed month's entries and blocks from the database."""
    _need_extra()
    from p2pmed.county.months import drop_month, read_month

    month = read_month(parsed.month)
    result = [
        "Analysts will no longer see its transactions.",
        "What seats have dropped of it is then in the store alone.",
    ]
    if not confirmed(parsed, result, "Drop it?"):
        return 1
    _must_be_in_store(parsed)
    _run(parsed, partial(drop_month, month=month))
    return _status(parsed)


def _archive(parsed: argparse.Namespace) -> int:
    """Move a closed month from the database to the store, encrypted."""
    url, _, network = _settings(parsed)
    need_store()
    from p2pmed.county.database import Database
    from p2pmed.county.months import read_month
    from p2pmed.county.store_backups import store_of
    from p2pmed.county.store_months import archive

    home, month = home_of(parsed), read_month(parsed.month)
    store = store_of(home)
    _run(parsed, lambda sql: sql.execute("SELECT"))  # it must be this county's

    async def run() -> dict[str, int]:
        async with Database(url) as database:
            return await archive(database, store, month, home=home, network=network)

    return print_answer(parsed, {"month": parsed.month, **run_async(run())})


def _unarchive(parsed: argparse.Namespace) -> int:
    """Bring an archived month back from the store into the database."""
    _, _, network = _settings(parsed)
    need_store()
    from p2pmed.county.months import read_month
    from p2pmed.county.store_backups import store_of
    from p2pmed.county.store_months import bring_back

    month, store = read_month(parsed.month), store_of(home := home_of(parsed))
    counts = _run(parsed, partial(bring_back, store=store, month=month, home=home, network=network))
    return print_answer(parsed, {"month": parsed.month, **counts})


def _export(parsed: argparse.Namespace) -> int:
    """Write the database's entries and blocks, or a closed month's, to a bundle without keys."""
    _, _, network = _settings(parsed)
    from p2pmed.aio.threads import in_thread
    from p2pmed.county.export import export
    from p2pmed.county.months import must_be_whole, read_month
    from p2pmed.node.home.setup import load_keys
    from p2pmed.storage.new_file import NewFile

    month = read_month(parsed.month) if parsed.month else None
    keys = load_keys(home_of(parsed), passphrase_of(parsed))
    with NewFile(parsed.file, force=False) as file, progress_bar(quiet=parsed.json) as report:

        async def write(piece: bytes) -> None:
            await in_thread(file.write, piece)
            report({"what": "bytes written", "done": file.size})

        counts = _run(parsed, partial(export, write=write, keys=keys, network=network, month=month))
        file.keep()
    _run(parsed, must_be_whole)  # the file stays: what is left may be all that there is
    return print_answer(parsed, {"file": str(parsed.file), "bytes": file.size, **counts})
