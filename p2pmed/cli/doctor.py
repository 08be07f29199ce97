"""``p2pmed doctor``: what stands between a node and its work, in plain words.

Each line is ``ok``, ``warn`` or ``fail`` and says what to do. It looks, and changes nothing; what
it could not look at it says. Exit status 1 if anything fails.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import shutil
import sqlite3
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from p2pmed.cli.doctor_county import check_database, check_seats, check_store
from p2pmed.cli.doctor_peers import (
    FAIL,
    OK,
    WARN,
    Line,
    Patient,
    check_multicast,
    check_peers,
    clocks_apart,
    common_ms,
)
from p2pmed.cli.session import (
    PASSPHRASE_VARIABLE,
    add_home,
    ask_node,
    ask_status,
    command,
    home_of,
    passphrase_of,
    show,
)
from p2pmed.errors import P2pmedError, counted
from p2pmed.functions.columns import size_text, utc_text
from p2pmed.node.admin.mesh_words import waits_told
from p2pmed.storage.files import GATEWAY, NO_MEDICINE, open_passphrase

ROOM_FAIL_BYTES: Final = 64 * 1024 * 1024
ROOM_WARN_BYTES: Final = 512 * 1024 * 1024
EXPIRES_SOON_MS: Final = 30 * 86_400_000
CLOCK_BEHIND_MS: Final = 5 * 60_000
LEAD_WAITED_MS: Final = 86_400_000
"""A ledger that is no further ahead is not worth a successor."""
"""A wall clock this far before the ledger's time is wrong."""
BACKUP_DAYS: Final = 7
COUNTY_TABLES: Final = {
    "vaccines": ("vaccination schedule", "p2pmed vaccines schedule FILE"),
    "cold": ("limits of the cold chain", "p2pmed cold limits FILE"),
    "products": ("names of products", "p2pmed product publish FILE"),
    "medicines": (
        "medicine list with its checks",
        "p2pmed medicines publish FILE, and p2pmed prescription facts FILE",
    ),
}
SQLITE_FIXED: Final = (3, 51, 3)


def add(commands: Any) -> None:
    """Declare the command."""
    parser = command(commands, "doctor", _doctor, "--home clinic-a", add_home)
    parser.add_argument(
        "--peer",
        action="append",
        default=[],
        metavar="HOST:PORT",
        help="say what is between this node and that one; also takes an invitation",
    )


def _doctor(parsed: argparse.Namespace) -> int:
    """Look for what keeps a node from working, and say what to do."""
    patient = Patient(parsed, home_of(parsed))
    lines: list[Line] = []
    for check in OF_GATEWAYS if (patient.home / GATEWAY).exists() else CHECKS:
        try:
            lines += check(patient)
        except P2pmedError as error:
            name = check.__name__.removeprefix("check").strip("_")
            lines.append(Line(name, FAIL, str(error), error.hint))
        if patient.config is None and lines[-1].level == FAIL:
            break  # no home, or none that can be read: nothing else to look at
    failed = any(line.level == FAIL for line in lines)
    answer = {
        "home": str(patient.home),
        "ok": not failed,
        "checks": [
            {"check": line.check, "level": line.level, "says": line.says, "do": line.do}
            for line in lines
        ],
    }
    show(parsed, answer, lines=_text)
    return 1 if failed else 0


def _text(answer: Mapping[str, Any]) -> list[str]:
    lines = []
    for row in answer["checks"]:
        lines.append(f"{row['level']:<4}  {row['check']:<10}  {row['says']}")
        if row["do"]:
            lines.append(f"{'':<18}{row['do']}")
    return lines


# --- the home -------------------------------------------------------------------------------


def _home(patient: Patient) -> Iterator[Line]:
    from p2pmed.node.home.backup import is_running
    from p2pmed.node.home.config import read_config
    from p2pmed.storage.home import HomeFile, read_home

    patient.running = is_running(patient.home)
    patient.config = read_config(read_home(patient.home, HomeFile.CONFIG))
    mode = patient.home.stat().st_mode & 0o077
    if mode:
        yield Line("home", WARN, "others on this machine may look into it", "chmod 700 its folder")
    elif not os.access(patient.home, os.W_OK):
        yield Line("home", FAIL, "it cannot be written", "check its owner, and how it is mounted")
    else:
        state = "its node is running" if patient.running else "its node is not running"
        state = "it is a gateway's" if (patient.home / GATEWAY).exists() else state
        yield Line("home", OK, f"{patient.home} can be read; {state}")
    if patient.running:
        yield from _node(patient)


def _node(patient: Patient) -> Iterator[Line]:
    """What the running node says of itself."""
    import asyncio

    from p2pmed.web.asking import runs_another_program, serving

    try:
        patient.status = ask_node(patient.parsed, "general.status")
        patient.told = ask_node(patient.parsed, "general.peers")
    except P2pmedError as error:
        yield Line("node", FAIL, str(error), error.hint or "look at its log, or restart it")
        return
    if asyncio.run(runs_another_program(home_of(patient.parsed))):
        what = "it runs another version than the one that is installed now"
        yield Line("node", WARN, what, "restart it")
    if limit := asyncio.run(serving(patient.home)).get("full_at_mb"):
        what = f"the database has reached its limit of {limit} MB"
        yield Line("database", WARN, what, "pass a higher max_mb or a lower keep_days to join()")
    status = patient.status
    if status["revoked"]:
        do = "ask the authority; a revoked device is enrolled again, with a new home"
        yield Line("node", FAIL, "this device's credential was revoked", do)
    if status["halted"]:
        yield Line("node", FAIL, f"its ledger is halted: {status['halted']}", "call for help")
    elif status.get("muted"):
        do = "read: p2pmed mesh resume --help"
        yield Line("node", WARN, "it was restored from a backup and does not vote", do)
    else:
        yield Line(
            "node",
            OK,
            f"it answers; {counted(status['entries'], 'entry', 'entries')}, {status['pending']} "
            "pending",
        )
    if status["discrepancies"]:
        many = counted(status["discrepancies"], "contradiction waits", "contradictions wait")
        what = f"{many} for a person's decision"
        yield Line("node", WARN, what, "p2pmed discrepancies")


def _recovery(patient: Patient) -> Iterator[Line]:
    if (patient.home / NO_MEDICINE).exists():
        return
    if (patient.status or ask_status(patient.parsed))["recoverable"]:
        yield Line("recovery", OK, "the recovery words were shown: is the paper still there?")
    else:
        says = "if this device is lost, nobody can read its patients' records again"
        yield Line("recovery", WARN, says, "write its recovery words down: p2pmed recovery words")


def _backup(patient: Patient) -> Iterator[Line]:
    from datetime import UTC, datetime

    made = (patient.status or ask_status(patient.parsed))["backed_up"]
    days = (datetime.now(UTC) - datetime.fromisoformat(made)).days if made else None
    if days is None:
        do = "plug a stick in: p2pmed backup --daily /media/STICK"
        yield Line("backup", WARN, "this home was never backed up", do)
    elif days > BACKUP_DAYS:
        do = "plug its stick in; the running node does the rest"
        yield Line("backup", WARN, f"the last backup is {days} days old", do)
    else:
        yield Line("backup", OK, f"made {made}")


def _keystore(patient: Patient) -> Iterator[Line]:
    from p2pmed.node.home.setup import load_keys

    if open_passphrase(patient.home):
        patient.keys = load_keys(patient.home, passphrase_of(patient.parsed))
        yield Line("keystore", OK, "it has no passphrase: whoever reads the folder has the keys")
        return
    given = patient.parsed.passphrase_file or os.environ.get(PASSPHRASE_VARIABLE)
    if not given:
        yield Line(
            "keystore",
            WARN,
            "not checked: no passphrase was given",
            f"give --passphrase-file FILE, or set {PASSPHRASE_VARIABLE}",
        )
        return
    patient.keys = load_keys(patient.home, passphrase_of(patient.parsed))
    yield Line("keystore", OK, "the passphrase opens it")


def _credential(patient: Patient) -> Iterator[Line]:
    from p2pmed.identity.credentials import check_chain
    from p2pmed.identity.manifest import open_manifest
    from p2pmed.node.home.setup import read_chain
    from p2pmed.storage.files import read_file
    from p2pmed.storage.home import HomeFile

    raw = read_file(patient.home / HomeFile.MANIFEST)
    if raw is None:
        do = "carry request.txt to the authority, then: p2pmed enrol"
        yield Line("credential", FAIL, "this home is not enrolled in a network", do)
        return
    manifest, patient.network = open_manifest(raw)
    now = common_ms(patient.told, _now_ms())
    if now < manifest.created_ms:
        what = f"the clock says {utc_text(now)}, before the network was made"
        yield Line("clock", FAIL, what, "set the machine's date and time")
    leaf = check_chain(
        read_chain(patient.home), manifest=manifest, network_id=patient.network, at_ms=now
    )
    patient.roles = tuple(role.value for role in leaf.roles)
    roles = ", ".join(patient.roles)
    until = utc_text(leaf.not_after)
    if leaf.not_after - now < EXPIRES_SOON_MS:
        do = "ask the authority for a new one, with the request.txt of this home"
        yield Line("credential", WARN, f"{leaf.name} ({roles}) only until {until}", do)
    else:
        yield Line("credential", OK, f"{leaf.name} ({roles}) in {manifest.name!r} until {until}")


def _clock(patient: Patient) -> Iterator[Line]:
    newest = _ledger_time(patient)
    now = _now_ms()
    if apart := list(clocks_apart(patient.told, now)):
        yield from apart
    elif patient.status and (since := ask_node(patient.parsed, "clock.show")["unconfirmed_since"]):
        what = f"the clock says {utc_text(now)}, and this node was last in use on {since}"
        yield Line("clock", WARN, what, "if the date is right: p2pmed clock confirm DATE")
    elif newest is None:
        yield Line("clock", OK, f"{utc_text(now)}; there is no ledger to compare it with")
    elif now + CLOCK_BEHIND_MS < newest:
        what = f"the clock says {utc_text(now)}, the ledger was at {utc_text(newest)} already"
        check = "ledger" if patient.told["peers"] else "clock"  # neighbours agree with the clock
        yield Line(check, FAIL, what, _way_back(newest - now))
    else:
        yield Line("clock", OK, f"{utc_text(now)}, after the ledger's {utc_text(newest)}")


def _way_back(lead_ms: int) -> str:
    """Either may be wrong, the clock or the ledger, whose time never falls: a person knows."""
    if lead_ms <= LEAD_WAITED_MS:
        return "if this clock is wrong, set it; if it is right, leave it: the ledger waits for it"
    return (
        "if this date is wrong, set it; if it is right, leave it: a wrong clock pushed the ledger"
        " ahead, so take it back: p2pmed clock confirm DATE"
    )


def _mesh(patient: Patient) -> Iterator[Line]:
    """What keeps the others and this node from deciding together."""
    if patient.status is None:
        return
    if patient.status["ledger"] is None:
        yield from _no_ledger(patient, patient.status["ledgers"])
        return
    for says, do in waits_told(ask_node(patient.parsed, "mesh.show")):
        yield Line("mesh", WARN, says, do)


def _villages(patient: Patient) -> Iterator[Line]:
    """Whether a county's device has room for further villages."""
    from p2pmed.node.home.at_rest import villages_at_rest

    if {"county", "hospital"}.isdisjoint(patient.roles) or (patient.running and not patient.status):
        return
    most = patient.config.mesh.villages_max
    away: list[str] = []
    if patient.status:  # a running node goes by the number that it was started with
        shown = ask_node(patient.parsed, "mesh.show")
        count = shown.get("villages", len(patient.status["ledgers"]))
        most = shown.get("villages_max", most)
        away = [
            each for each in shown.get("turned_away", ()) if each not in patient.status["ledgers"]
        ]
    else:
        count = villages_at_rest(patient.home)
    if 10 * count >= 9 * most:
        says = f"{count} of at most {most} villages: a new one beyond that is not anchored"
        if away:
            named = ", ".join(each[:12] for each in away[:5]) + (", ..." if away[5:] else "")
            says += f"; ledgers turned away since the start: {named}"
        do = "raise mesh.villages_max in p2pmed.toml, and restart"
        yield Line("villages", FAIL if count >= most else WARN, says, do)


def _no_ledger(patient: Patient, known: Mapping[str, int]) -> Iterator[Line]:
    """What a node misses that carries the ledgers of others and lives in none."""
    from p2pmed.node.laptops.villages import own_village

    if not known:
        return
    says = "this node lives in no ledger: nothing that it writes becomes final here"
    do = f"p2pmed mesh follow {max(known, key=lambda name: known[name])[:12]}"
    if own_village(patient.home):  # the ledgers that it knows are those of other places
        do = "let it meet its village's first laptop; if that is lost: p2pmed mesh found --help"
    if not {"county", "hospital"}.isdisjoint(patient.roles):
        do = "found the county's ledger, or follow it: p2pmed mesh found --help"
    yield Line("mesh", WARN, says, do)


def _tables(patient: Patient) -> Iterator[Line]:
    """What a county has not published yet, and its villages work by."""
    if patient.status is None or "county" not in patient.roles:
        return
    if (patient.home / NO_MEDICINE).exists():
        return
    parts = ask_node(patient.parsed, "medicines.starter")["parts"]
    published = {each["part"]: each["published"] for each in parts}
    published["products"] = bool(ask_node(patient.parsed, "product.list")["products"])
    for name, (what, do) in COUNTY_TABLES.items():
        if not published[name]:
            yield Line("tables", WARN, f"the villages have no published {what}", do)


def _ledger_time(patient: Patient) -> int | None:
    """Block time of the newest block of the home ledger."""
    if patient.running:
        if patient.status is None:
            return None
        found = ask_node(patient.parsed, "mesh.show").get("time_ms")
        return int(found) if found is not None else None
    from p2pmed.node.audit.home import newest_block_time

    return newest_block_time(patient.home)


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


# --- the machine ----------------------------------------------------------------------------


def _disk(patient: Patient) -> Iterator[Line]:
    free = shutil.disk_usage(patient.home).free
    text = f"{size_text(free)} free"
    do = "free some room; a node without room refuses new records"
    if free < ROOM_FAIL_BYTES:
        yield Line("disk", FAIL, text, do)
    else:
        yield Line(
            "disk",
            WARN if free < ROOM_WARN_BYTES else OK,
            text,
            do if free < ROOM_WARN_BYTES else "",
        )
    version = sqlite3.sqlite_version
    if sqlite3.sqlite_version_info < SQLITE_FIXED:
        fixed = ".".join(map(str, SQLITE_FIXED))
        says = (
            f"SQLite {version}: safe as used here; before {fixed} a second writer can damage a file"
        )
        yield Line("sqlite", OK, says, "never open node.db with another program while a node runs")
    else:
        yield Line("sqlite", OK, f"SQLite {version}")


def _memory(patient: Patient) -> Iterator[Line]:
    """Whether keys of open records may be written to swap."""
    session = patient.status["session"] if patient.status else {"locked": True}
    if session["locked"]:
        return
    with contextlib.suppress(OSError):
        if len(Path("/proc/swaps").read_text().splitlines()) < 2:
            yield Line("memory", OK, "this machine has no swap")
            return
    if session.get("memory_locked"):
        yield Line("memory", OK, "the keys of open records are kept out of swap")
    else:
        do = "encrypt the swap, or let the node lock 512 MiB: `ulimit -l`, LimitMEMLOCK in systemd"
        yield Line("memory", WARN, "the keys of open records may be written to swap", do)


def _addresses(patient: Patient) -> Iterator[Line]:
    from p2pmed.aio.interfaces import machine_addresses

    found = machine_addresses()
    if patient.config.loopback:
        yield Line("addresses", OK, "this machine only (loopback = true in p2pmed.toml)")
    elif found:
        yield Line("addresses", OK, ", ".join(found))
    else:
        do = "connect the cable or the Wi-Fi; the node works alone meanwhile"
        yield Line("addresses", WARN, "this machine has no network address", do)


def _port(patient: Patient) -> Iterator[Line]:
    from p2pmed.aio.probe import port_taken

    port = patient.config.port
    if patient.running:
        used = patient.status["port"] if patient.status else port
        yield Line("port", OK, f"{used}, in use by this home's node")
    elif port == 0:
        yield Line("port", OK, "any free one (port = 0 in p2pmed.toml)")
    elif why := port_taken(patient.config.host, port):
        do = "stop that program, or set another port in p2pmed.toml"
        yield Line("port", FAIL, f"{port} on {patient.config.host}: {why}", do)
    else:
        yield Line("port", OK, f"{port} is free")


CHECKS: Final[tuple[Callable[[Patient], Iterator[Line]], ...]] = (
    _home,
    _keystore,
    _credential,
    _clock,
    _recovery,
    _backup,
    _mesh,
    _villages,
    _tables,
    check_database,
    check_store,
    _disk,
    _memory,
    _addresses,
    _port,
    check_multicast,
    check_peers,
)
"""In this order; each knows what those before it found."""
OF_GATEWAYS: Final = (_home, _keystore, _credential, check_database, check_seats)
