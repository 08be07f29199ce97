"""``p2pmed doctor``: what stands between a node and its work, in plain words.

It shows the node's own findings (``replica/maintenance/findings.py``), and adds what can only be
tried from outside: the passphrase, the port, the network, a county's servers.

Each line is ``ok``, ``warn`` or ``fail`` and says what to do. It looks, and changes nothing; what
it could not look at it says. Exit status 1 if anything fails.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import shutil
import sqlite3
import sys
import time
from collections.abc import Callable, Iterator
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final

from p2pmed.cli.doctor_county import check_county_servers, check_database, check_store
from p2pmed.cli.doctor_peers import (
    FAIL,
    OK,
    WARN,
    Line,
    Patient,
    check_multicast,
    check_peers,
    without_repeats,
)
from p2pmed.cli.session import (
    PASSPHRASE_VARIABLE,
    add_home_option,
    call_node,
    command,
    fetch_status,
    home_of,
    passphrase_of,
    print_answer,
)
from p2pmed.errors import P2pmedError, counted_noun
from p2pmed.functions.columns import finding_lines, place_checks, utc_text
from p2pmed.storage.files import GATEWAY, NO_MEDICINE, open_passphrase
from p2pmed.system import advice
from p2pmed.system.files import is_private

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
PYTHON_WITHOUT_SQLCIPHER: Final = (3, 15)


def add(commands: Any) -> None:
    """Declare the command."""
    parser = command(commands, "doctor", _doctor, "--home clinic-a", add_home_option)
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
            lines.append(Line(name, FAIL, str(error), error.command_hint))
        if patient.config is None and lines[-1].level == FAIL:
            break  # no home, or none that can be read: nothing else to look at
    failed = any(line.level == FAIL for line in lines)
    answer: dict[str, Any] = {
        "home": str(patient.home),
        "ok": not failed,
        "checks": [
            {name: getattr(line, name) for name in ("check", "code", "level", "says", "do")}
            for line in without_repeats(lines)
        ],
    }
    print_answer(parsed, answer, lines=lambda _: finding_lines(answer["checks"]))
    return 1 if failed else 0


# --- the home -------------------------------------------------------------------------------


def _home(patient: Patient) -> Iterator[Line]:
    from p2pmed.app.backup.backup_file import is_running
    from p2pmed.node.home.config import read_config
    from p2pmed.storage.home import HomeFile, read_home

    patient.running = is_running(patient.home)
    patient.config = read_config(read_home(patient.home, HomeFile.CONFIG))
    if not is_private(patient.home):
        yield Line("home", WARN, "others on this machine may look into it", advice.MAKE_PRIVATE)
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

    from p2pmed.app.admin.control_client import runs_another_program, serving

    try:
        patient.status = call_node(patient.parsed, "general.status")
        patient.told = call_node(patient.parsed, "general.peers")
    except P2pmedError as error:
        yield Line("node", FAIL, str(error), error.command_hint or "look at its log, or restart it")
        return
    if asyncio.run(runs_another_program(home_of(patient.parsed))):
        what = "it runs another version than the one that is installed now"
        yield Line("node", WARN, what, "restart it")
    if limit := asyncio.run(serving(patient.home)).get("full_at_mb"):
        what = f"the database has reached its limit of {limit} MB"
        yield Line("database", WARN, what, "pass a higher max_mb or a lower keep_days to join()")
    status = patient.status
    entries = counted_noun(status["entries"], "entry", "entries")
    patient.sound["node"] = f"it answers; {entries}, {status['pending']} pending"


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
    chain = read_chain(patient.home)
    leaf = check_chain(chain, manifest=manifest, network_id=patient.network, at_ms=None)
    patient.roles = tuple(role.value for role in leaf.roles)
    who = f"{leaf.name} ({', '.join(patient.roles)}) in {manifest.name!r}"
    patient.sound["credential"] = f"{who} until {utc_text(leaf.not_after)}"
    if (patient.home / GATEWAY).exists():  # it runs no node that has findings
        from p2pmed.replica.maintenance.findings import Facts, judge

        span = leaf.not_before, leaf.not_after
        facts = Facts(now_ms=_now_ms(), network_ms=manifest.created_ms, credential_ms=span)
        yield from _lines(patient, [each.as_dict() for each in judge(facts)])


def _findings(patient: Patient) -> Iterator[Line]:
    """The node's own findings and a county's places, as ``status`` has them."""
    if not patient.network:
        return
    status = patient.status or fetch_status(patient.parsed)
    sound = patient.sound
    sound["clock"] = utc_text(_now_ms())
    if status["recoverable"] and not (patient.home / NO_MEDICINE).exists():
        sound["recovery"] = "the recovery words were shown: is the paper still there?"
    if status["backed_up"]:
        sound["backup"] = f"made {status['backed_up']}"
    sound["disk"] = f"{shutil.disk_usage(patient.home).free / 1e9:.1f} GB free"
    yield from _lines(patient, status.get("findings", []))
    yield from (Line(**each) for each in place_checks(status.get("places", ())))


def _lines(patient: Patient, findings: list[dict[str, Any]]) -> Iterator[Line]:
    """The findings, then an ``ok`` for each topic that has none."""
    yield from (Line(**each) for each in findings)
    topics = {each["check"] for each in findings}
    yield from (Line(name, OK, says) for name, says in patient.sound.items() if name not in topics)


def _tables(patient: Patient) -> Iterator[Line]:
    """What a county has not published yet, and its villages work by."""
    if patient.status is None or "county" not in patient.roles:
        return
    if (patient.home / NO_MEDICINE).exists():
        return
    parts = call_node(patient.parsed, "medicines.starter")["parts"]
    published = {each["part"]: each["published"] for each in parts}
    published["products"] = bool(call_node(patient.parsed, "product.list")["products"])
    for name, (what, do) in COUNTY_TABLES.items():
        if not published[name]:
            yield Line("tables", WARN, f"the villages have no published {what}", do)


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


# --- the machine ----------------------------------------------------------------------------


def _sqlite(patient: Patient) -> Iterator[Line]:
    from p2pmed.storage.schema import refuse_old_sqlite

    refuse_old_sqlite()
    version = sqlite3.sqlite_version
    if sqlite3.sqlite_version_info < SQLITE_FIXED:
        fixed = ".".join(map(str, SQLITE_FIXED))
        says = (
            f"SQLite {version}: safe as used here; before {fixed} a second writer can damage a file"
        )
        yield Line("sqlite", OK, says, "never open node.db with another program while a node runs")
    else:
        yield Line("sqlite", OK, f"SQLite {version}")


def _indexes(patient: Patient) -> Iterator[Line]:
    """Warn a medical node that has no SQLCipher, and so cannot keep its indexes on the disk."""
    if (patient.home / NO_MEDICINE).exists() or find_spec("sqlcipher3") is not None:
        return
    says = (
        "SQLCipher is not installed, so the indexes of records are kept in memory and built again "
        "after each unlock; no record is affected"
    )
    if sys.version_info >= PYTHON_WITHOUT_SQLCIPHER:
        do = "for a clinic, install p2pmed with Python 3.14: SQLCipher has no build for 3.15 yet"
    else:
        do = "pip install 'p2pmed[index]'"
    yield Line("indexes", WARN, says, do)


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
        do = advice.ENCRYPT_SWAP
        yield Line("memory", WARN, "the keys of open records may be written to swap", do)


def _addresses(patient: Patient) -> Iterator[Line]:
    from p2pmed.aio.interfaces import machine_addresses, machine_interfaces, routed_ipv6

    found = machine_addresses() or [e for link in machine_interfaces() for e in link.addresses]
    is_county = not {"county", "hospital"}.isdisjoint(patient.roles)
    found = [*found, *routed_ipv6(patient.config.host, is_public=is_county)]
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


def _firewall(patient: Patient) -> Iterator[Line]:
    from p2pmed.system.firewall import missing_rules

    if not patient.config.loopback and (missing := missing_rules(patient.config.port)):
        says = "Windows Firewall has no rule for this node, and may keep neighbours out"
        do = f"{advice.BY_HAND}: {' & '.join(map(' '.join, missing))}"
        yield Line("firewall", WARN, says, do)


CHECKS: Final[tuple[Callable[[Patient], Iterator[Line]], ...]] = (
    _home,
    _keystore,
    _credential,
    _findings,
    _tables,
    check_database,
    check_store,
    _sqlite,
    _indexes,
    _memory,
    _addresses,
    _port,
    _firewall,
    check_multicast,
    check_peers,
)
"""In this order; each knows what those before it found."""
OF_GATEWAYS: Final = (_home, _keystore, _credential, check_database, check_county_servers)
