"""The commands of p2pmed's functions as a table, so that help need not load their services.

``python -m p2pmed.cli.table`` writes it from the declarations; a test fails if it is out of date.
"""

from __future__ import annotations

import argparse
import json
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from p2pmed.functions.function import DeclaredOperation, Function, Lines, Parameter

FILE: Final = Path(__file__).parent / "commands.json"
NAMES: Final = Path(__file__).parent / "names.json"


@cache
def read_table() -> dict[str, Any]:
    """By its name, each function's row."""
    found: dict[str, Any] = json.loads(FILE.read_bytes())
    return found


def read_names() -> dict[str, Any]:
    """All that ``p2pmed --help`` tells, without any command's module: what each command does, and
    the roles of those who work with it, if not everybody, and the functions whose names call it.
    """
    found: dict[str, Any] = json.loads(NAMES.read_bytes())
    return found


def names() -> dict[str, Any]:
    """What that file must hold."""
    from p2pmed.cli import add_all
    from p2pmed.medical.functions import FOLDERS, functions

    commands = argparse.ArgumentParser().add_subparsers()
    add_all(commands)
    places = {name: row["places"] for row in read_table().values() for name in names_of(row)}
    also: dict[str, list[str]] = {}
    for folder, function in zip(FOLDERS, functions(), strict=True):
        name = folder.partition(".")[2]
        if name not in commands.choices:
            also.setdefault(function.name, []).append(name)
    return {
        each.dest: {
            "help": str(each.help),
            "places": places.get(each.dest, []),
            **({"also": also[each.dest]} if each.dest in also else {}),
        }
        for each in commands._get_subactions()
    }


def names_of(row: Mapping[str, Any]) -> tuple[str, ...]:
    """Commands that a function has at the top: its own, and those that stand beside it."""
    beneath = not all(operation["alone"] for operation in row["acts"])
    return (*([row["name"]] if beneath else []), *(a["name"] for a in row["acts"] if a["alone"]))


def table() -> dict[str, Any]:
    """What the file must hold. Functions of one name share it: their commands stand together."""
    from p2pmed.node.functions import all_functions

    found: dict[str, Any] = {}
    for function in all_functions():
        row = row_of(function)
        whole = found.setdefault(function.name, {**row, "acts": []})
        whole["acts"] += row["acts"]
        whole["places"] = whole["places"] if row["places"] else []
    return found


def row_of(function: Function) -> dict[str, Any]:
    """One function's commands."""
    operations = {declared.name: _operation_row(declared) for declared in function.acts()}
    for declared in function.acts():
        if declared.confirm:
            first = operations[declared.confirm]
            operations[declared.name]["confirm"] = {
                "operation": first["operation"],
                "words": first["words"],
                "asks": [each["name"] for each in first["parameters"]],
            }
    typed = [operations[declared.name] for declared in function.acts() if declared.typed]
    for operation, (marked, why) in function.faulty_acts().items():
        name = marked.command or operation.partition(".")[2]
        typed += [{"name": name, "alone": marked.alone, "help": why, "fault": why}] * marked.typed
    places = list(function.places)
    return {"name": function.name, "help": function.help, "places": places, "acts": typed}


def _operation_row(operation: DeclaredOperation) -> dict[str, Any]:
    return {
        "name": operation.command,
        "operation": operation.operation,
        "help": operation.help,
        "example": operation.example,
        "writes": operation.writes,
        **({"changes": True} if operation.does and not operation.writes else {}),
        "words": _place(operation.words),
        "refusal": _place(operation.refusal),
        "good": operation.good,
        "alone": operation.alone,
        "progress": bool(operation.progress),
        **({"public": [each.name for each in operation.public]} if operation.public else {}),
        "parameters": [_parameter(each) for each in operation.parameters],
    }


def _place(lines: Lines | None) -> str:
    """Where the function is that makes lines of an answer."""
    return f"{lines.__module__}:{lines.__qualname__}" if lines else ""


def _parameter(each: Parameter) -> dict[str, Any]:
    row = {
        "name": each.name,
        "option": each.option,
        "help": each.says.help,
        "metavar": each.says.metavar,
        "choices": each.choices,
        "form": each.says.form,
        "sheet": each.says.form == "json" and bool(each.says.sheet),
        "file": each.says.file,
        "roles": each.says.roles is not None,
        "number": each.type is int and each.says.find is None,
        "flag": each.type is bool,
        "decision": each.is_decision and not each.needed,
        "many": each.many,
        "together": each.says.together,
        "needed": each.needed,
        "default": each.usual,
    }
    return {name: value for name, value in row.items() if value not in ("", None, False)}


if __name__ == "__main__":
    from p2pmed.cli.service_types import type_files
    from p2pmed.node.operation_table import OPERATIONS, operations_text

    OPERATIONS.write_text(operations_text(), encoding="utf-8")
    for file, text in type_files().items():
        file.write_text(text, encoding="utf-8")
    for file, make in ((FILE, table), (NAMES, names)):  # the second reads the first
        text = json.dumps(make(), indent=1, ensure_ascii=False) + "\n"
        file.write_text(text, encoding="utf-8")
