"""``p2pmed card``: cards are printed here, and staff make their keys."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

from p2pmed.cli.codes import check_output, write_code
from p2pmed.cli.derived_commands import add_function, call_operation
from p2pmed.cli.own_keys import make_own_keys
from p2pmed.cli.session import add_json_option, command, print_answer
from p2pmed.cli.table import read_table


def add(commands: Any) -> None:
    """Declare the commands: what a node does, and what needs none."""
    verbs = add_function(commands, read_table()["card"])
    for name in ("issue", "reissue", "emergency"):
        parser = verbs.choices[name]
        parser.add_argument(
            "--out", type=Path, required=True, metavar="FILE", help=".svg, .png, .txt, or -"
        )
        parser.set_defaults(run=_print)
    person = command(verbs, "person", _person, "nurse.keys", add_json_option)
    person.add_argument("file", type=Path)


def _print(parsed: argparse.Namespace) -> int:
    check_output(parsed.out)
    answer = call_operation(parsed)
    write_code(parsed.out, answer.pop("text"))
    return print_answer(parsed, answer)


def _person(parsed: argparse.Namespace) -> int:
    """Make a staff member's own keys; needs no home."""
    return print_answer(parsed, {"person": make_own_keys(parsed.file).person.hex()})
