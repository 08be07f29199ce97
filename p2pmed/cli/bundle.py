"""``p2pmed bundle``: where an export is written, and what a bundle holds, which needs no node."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

from p2pmed.cli.derived_commands import add_function, call_operation, show_operation
from p2pmed.cli.destination import add_same_disk, destination
from p2pmed.cli.session import add_json_option, command, print_answer
from p2pmed.cli.table import read_table

SUFFIX = ".bundle"


def add(commands: Any) -> None:
    """Declare the commands."""
    verbs = add_function(commands, read_table()["bundle"])
    add_same_disk(verbs.choices["export"], run=_export)
    inspect = command(verbs, "inspect", _inspect, "/media/stick/mu-2024-05.bundle", add_json_option)
    inspect.add_argument("file", type=Path)
    inspect.add_argument(
        "--home",
        type=Path,
        help="a data directory of the same network, to open an export without an addressee",
    )


def _export(parsed: argparse.Namespace) -> int:
    path, same_disk = destination(parsed, SUFFIX)
    return show_operation(
        parsed, {**call_operation(parsed, file=str(path)), "same_disk": same_disk}
    )


def _inspect(parsed: argparse.Namespace) -> int:
    """What a bundle holds; needs no passphrase."""
    from p2pmed.app.drives.contents import describe_summary, inspect_file
    from p2pmed.app.drives.formatters import contents
    from p2pmed.identity.device_wraps import network_seed
    from p2pmed.identity.manifest import open_manifest
    from p2pmed.storage.home import HomeFile, read_home

    seeds = []
    if parsed.home is not None:
        seeds.append(network_seed(*open_manifest(read_home(parsed.home, HomeFile.MANIFEST))))
    answer = {"file": str(parsed.file), **describe_summary(inspect_file(parsed.file, seeds=seeds))}
    print_answer(parsed, answer, lines=contents)
    return 0 if answer["status"] == "complete" else 1
