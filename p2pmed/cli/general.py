"""Questions to a node: ``status`` answers for one that does not run, too."""

from __future__ import annotations

import argparse
from collections.abc import Mapping
from typing import Any

from p2pmed.cli.derived_commands import add_function
from p2pmed.cli.session import call_node, fetch_status, home_of, print_answer
from p2pmed.cli.table import read_table
from p2pmed.errors import ConfigError
from p2pmed.functions.columns import field_lines, finding_lines, place_checks
from p2pmed.sentences import say


def add(commands: Any) -> None:
    """Declare the commands."""
    add_function(commands, read_table()["general"])
    status = commands.choices["status"]
    status.add_argument("--storage", action="store_true", help="what takes the room on the disk")
    status.set_defaults(run=_status)


def _status(parsed: argparse.Namespace) -> int:
    from p2pmed.storage.files import GATEWAY

    if (home_of(parsed) / GATEWAY).exists():
        raise ConfigError(
            "this is a gateway's home", hint="see `p2pmed doctor` and `p2pmed county status`"
        )
    if parsed.storage:
        from p2pmed.app.admin.formatters import storage

        return print_answer(parsed, call_node(parsed, "storage.report"), lines=storage)
    status = fetch_status(parsed)
    if not status["running"] and _is_held(parsed):
        # A node within a program, one that starts, or another command: the lock does not say which.
        unknown = say("perhaps: a program has this home open, and answers no commands")
        status["running"] = None if parsed.json else unknown
    return print_answer(parsed, status, lines=_status_lines)


def _status_lines(status: Mapping[str, Any]) -> list[str]:
    """Field by field, then the findings and a county's places as ``doctor`` prints them."""
    fields = field_lines({key: status[key] for key in status if key not in ("findings", "places")})
    found = finding_lines([*status.get("findings", ()), *place_checks(status.get("places", ()))])
    return [*fields, "", *found] if found else fields


def _is_held(parsed: argparse.Namespace) -> bool:
    from p2pmed.app.backup.backup_file import is_running

    return is_running(home_of(parsed))
