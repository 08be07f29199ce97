"""The command line: ``p2pmed``, or ``python -m p2pmed``.

Most commands are derived from what the acts of functions declare (``table.py``). The others have a
module per family with ``add(commands)``, which declares parsers, and a function per command that
returns an exit status. Only the family of the command that was typed is loaded, and what is heavy
only by the function that needs it: asking a running node needs none of it.
``main`` turns every error into one clear sentence on standard error, a hint where there is one,
and a status that is not 0: no traceback reaches a user unless ``P2PMED_DEBUG`` asks for it.
"""

from __future__ import annotations

import argparse
import gc
import json
import os
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from importlib import import_module
from typing import Any, Final

from p2pmed.cli.installed_commands import add_installed, claims, installed_rows
from p2pmed.cli.output import harmless, take_every_character
from p2pmed.cli.parser import Parser, sentence_translator
from p2pmed.errors import P2pmedError, from_system

__all__ = ["add_all", "build_parser", "main"]

FAMILIES: Final = {
    "start": ("start",),
    "network": ("network", "init", "enrol"),
    "laptops": ("laptops", "pair"),
    "kits": ("kits",),
    "invite": ("invite",),
    "run": ("run",),
    "service": ("service",),
    "staff": ("unlock", "lock", "staff"),
    "recovery": ("recovery",),
    "general": (
        "status",
        "show",
        "online",
        "holds",
        "revoke",
        "replace",
        "late",
        "accept",
        "submit",
        "peers",
        "dial",
        "metrics",
    ),
    "mesh": ("mesh",),
    "county": ("county",),
    "store": ("store",),
    "update": ("update",),
    "practice": ("practice",),
    "sim": ("sim",),
    "demo": ("demo",),
    "bundle": ("bundle",),
    "backup": ("backup", "restore"),
    "verify": ("verify",),
    "evidence": ("evidence",),
    "doctor": ("doctor",),
    "foreign": ("import",),
    "patient": ("patient",),
    "card": ("card",),
    "case": ("case",),
    "bench": ("bench",),
}
"""Modules of this package, and the commands that each declares. All other commands are derived from
what the acts of functions declare (``table.py``). ``overview.py`` sorts them for the help.
"""

OBJECTS_NEW: Final = 20_000
"""Made before Python looks for garbage among them. A start makes hundreds of thousands that stay,
and with Python's 700 spent a tenth of its time on looking.
"""

STATUS_FAILED: Final = 1
STATUS_INTERRUPTED: Final = 130


class _Top(Parser):
    """The parser of the command's name. Its help is a short page, not a list of all."""

    commands: Any

    def format_help(self) -> str:
        from p2pmed.cli.overview import first_page
        from p2pmed.cli.table import read_names

        own = {word for name, row in read_names().items() for word in (name, *row.get("also", ()))}
        return first_page(name for name in self.commands.choices if name not in own)

    def spelled_like(self, word: str, known: list[str]) -> list[str]:
        from p2pmed.cli.overview import GROUPS

        close = super().spelled_like(word, [*known, *GROUPS])
        return [f"help {each}" if each in GROUPS else each for each in close]


def build_parser(requested: str = "", verb: str = "") -> argparse.ArgumentParser:
    """The whole command line, or as much of it as the command ``requested`` and its ``verb``
    need."""
    from p2pmed import __version__

    parser = _Top(prog="p2pmed")
    parser.add_argument("--version", action="version", version=f"p2pmed {__version__}")
    commands = parser.commands = parser.add_subparsers(
        title="commands", metavar="COMMAND", required=True, parser_class=Parser
    )
    installed = installed_rows()
    if not requested:
        add_all(commands)
    elif not claims(installed, [requested, verb]):
        from p2pmed.cli.table import read_names

        if _add_requested(commands, own := _command_of(requested)):
            commands.choices[requested] = commands.choices[own]
            installed = [row for row in installed if row["name"] == requested]
        else:  # a request for help, or a word that is no command: names are enough
            for name, row in read_names().items():
                commands.add_parser(name, aliases=row.get("also", ()), add_help=False)
    if installed:
        add_installed(commands, installed)
    return parser


def _add_requested(commands: Any, requested: str) -> bool:
    """Declare the family of one command; ``False`` if p2pmed has none of that name."""
    for family, names in FAMILIES.items():
        if requested in names:
            import_module(f"p2pmed.cli.{family}").add(commands)
            return True
    from p2pmed.cli.table import names_of, read_names

    if requested not in read_names():
        return False
    from p2pmed.cli.derived_commands import add_function

    for row in _derived():
        if requested in names_of(row):
            add_function(commands, row)
    return True


def add_all(commands: Any) -> None:
    """Declare every command of p2pmed's own."""
    from p2pmed.cli.derived_commands import add_function

    for family in FAMILIES:
        import_module(f"p2pmed.cli.{family}").add(commands)
    for row in _derived():
        add_function(commands, row)


def _derived() -> list[Mapping[str, Any]]:
    """Functions whose commands no module of this package declares."""
    from p2pmed.cli.table import names_of, read_table

    declared = {name for names in FAMILIES.values() for name in names}
    return [row for row in read_table().values() if declared.isdisjoint(names_of(row))]


def main(arguments: Sequence[str] | None = None) -> int:
    """Run one command; its exit status."""
    if sys.platform == "win32" and arguments is None:
        from p2pmed.system.launcher import follow_link
        from p2pmed.system.paths import as_typed

        follow_link()
        arguments = list(map(as_typed, sys.argv[1:]))
        if home := os.environ.get("P2PMED_HOME"):
            os.environ["P2PMED_HOME"] = home.strip('" ')  # cmd's `set` keeps both
    take_every_character()
    gc.set_threshold(OBJECTS_NEW, *gc.get_threshold()[1:])
    words = list(sys.argv[1:] if arguments is None else arguments)
    if len(words) == 2 and words[0] == "help":
        from p2pmed.cli import overview

        if words[1] in (*overview.GROUPS, overview.ALL):
            print(overview.group_page(words[1]), end="")
            return 0
    if not words or words[:1] == ["help"]:
        words = [*words[1:], "--help"]
    parsed = build_parser(*words[:2]).parse_args(words)
    try:
        return int(parsed.run(parsed))
    except P2pmedError as error:
        status = _fail(error, parsed)
        if error.patients and not parsed.json:
            _say_who(parsed, error.patients)
        return status
    except KeyboardInterrupt:
        return STATUS_INTERRUPTED
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return STATUS_FAILED
    except OSError as error:
        return _fail(from_system(error), parsed)
    except Exception as error:
        if os.environ.get("P2PMED_DEBUG"):
            raise
        if _is_node_outdated(parsed):
            from p2pmed.node.control.program_mark import CHANGED

            return _fail(P2pmedError(CHANGED), parsed)
        hint = "please report it; P2PMED_DEBUG=1 shows where"
        text = f"p2pmed failed by its own fault ({type(error).__name__})"
        return _fail(P2pmedError(text, hint=hint), parsed)


def _command_of(word: str) -> str:
    """The command that a function's name stands for: ``refer`` for ``referrals``."""
    from p2pmed.cli.table import read_names

    return next((name for name, row in read_names().items() if word in row.get("also", ())), word)


def _is_node_outdated(parsed: argparse.Namespace) -> bool:
    """Whether a node that this command may have asked runs an older program than this one."""
    if not hasattr(parsed, "home"):
        return False
    import asyncio

    from p2pmed.app.admin.control_client import runs_another_program
    from p2pmed.cli.session import home_of

    try:
        return asyncio.run(runs_another_program(home_of(parsed)))
    except P2pmedError, OSError, RuntimeError:
        return False


def _say_who(parsed: argparse.Namespace, patients: Sequence[bytes]) -> None:
    """Name those who may be meant, for the person who has to choose."""
    from p2pmed.cli.session import call_node
    from p2pmed.functions.columns import people_lines

    with suppress(P2pmedError, OSError):
        requested = {"patients": [patient.hex() for patient in patients]}
        for line in people_lines(call_node(parsed, "patient.who", requested)["patients"]):
            print(f"        {harmless(line)}", file=sys.stderr)


def _fail(error: P2pmedError, parsed: argparse.Namespace) -> int:
    text, hint = error.sentence, error.command_hint
    if getattr(parsed, "json", False):
        answer = {"ok": False, "error": text, "hint": hint, **error.values()}
        print(harmless(json.dumps(answer, ensure_ascii=False)))
    result = sentence_translator() or str
    print(f"p2pmed: {harmless(result(text))}", file=sys.stderr)
    if hint:
        print(f"        {harmless(result(hint))}", file=sys.stderr)
    return STATUS_FAILED
