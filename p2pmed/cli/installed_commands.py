"""The commands of installed applications. They come before p2pmed's own of the same name."""

from __future__ import annotations

import os
import sys
from argparse import Namespace
from collections.abc import Mapping, Sequence
from typing import Any


def installed_rows() -> list[Mapping[str, Any]]:
    """Each installed function as a row of ``table.py``; one that does not load is reported."""
    if not any(map(_brings_functions, sys.path)):
        return []  # nearly always; importlib.metadata takes longer than all the rest of a help text
    from importlib.metadata import entry_points

    from p2pmed.cli.table import row_of

    rows: list[Mapping[str, Any]] = []
    for point in sorted(entry_points(group="p2pmed.functions"), key=lambda point: point.name):
        try:
            rows.append(row_of(point.load()))
        except Exception as error:  # help and the other commands must not depend on it
            print(f"p2pmed: no commands of {point.value}: {error!r}", file=sys.stderr)
    return rows


def claims(rows: Sequence[Mapping[str, Any]], words: Sequence[str]) -> bool:
    """Whether a command line begins with an application's command."""
    return any(
        list(words[: len(typed)]) == typed
        for row in rows
        for operation in row["acts"]
        for typed in [
            [operation["name"]] if operation["alone"] else [row["name"], operation["name"]]
        ]
    )


def add_installed(commands: Any, rows: Sequence[Mapping[str, Any]]) -> None:
    """Declare the applications' commands; the help of a name that is declared mentions them."""
    from p2pmed.cli.session import group

    groups: dict[str, Any] = {}
    for row in rows:
        name = row["name"]
        for operation in row["acts"]:
            top = operation["name"] if operation["alone"] else name
            if top in commands.choices and (operation["alone"] or name not in groups):
                typed = top if operation["alone"] else f"{name} {operation['name']}"
                parser = commands.choices[top]
                parser.epilog = (
                    f"{parser.epilog or ''}\np2pmed {typed}: {operation['help']}.".lstrip()
                )
                continue
            if not operation["alone"] and name not in groups:
                groups[name] = group(commands, name, row["help"])
            _add_contained(commands if operation["alone"] else groups[name], operation)


def _add_contained(commands: Any, operation: Mapping[str, Any]) -> None:
    """An operation that cannot be declared says so when it is typed, and harms no other."""
    from p2pmed.cli.derived_commands import add_operation
    from p2pmed.errors import ConfigError
    from p2pmed.sentences import say

    if not (said := operation.get("fault")):
        try:
            add_operation(commands, operation, is_installed=True)
            return
        except Exception as error:
            said = say("{0} is no command: {1}", operation["operation"], str(error))

    def refuse(*_: object) -> None:
        raise ConfigError(said)

    parser = commands.choices.get(operation["name"])
    if parser is None:
        parser = commands.add_parser(operation["name"], help=said.replace("%", "%%"))
    # Whatever follows the command, it is the fault that is told.
    parser.parse_known_args = lambda *_: (Namespace(run=refuse, json="--json" in sys.argv), [])


def _brings_functions(folder: str) -> bool:
    """Whether a package that is installed there names functions of its own."""
    try:
        installed = [each.path for each in os.scandir(folder) if each.name.endswith(".dist-info")]
    except OSError:
        return False
    for path in installed:
        try:
            with open(os.path.join(path, "entry_points.txt"), "rb") as file:
                if b"[p2pmed.functions]" in file.read():
                    return True
        except OSError:
            continue
    return False
