"""``p2pmed network roots | successor | retire | sign | publish``: when a root key was stolen."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any, Final

from p2pmed.cli.derived_commands import add_function, call_operation, show_operation
from p2pmed.cli.session import add_json_option, add_passphrase, command, passphrase_of, print_answer
from p2pmed.cli.table import read_table
from p2pmed.errors import ConfigError
from p2pmed.storage.files import replace_file
from p2pmed.storage.named_files import read_named_file

STATEMENT_BYTES_MAX: Final = 64 * 1024


def add_verbs(commands: Any) -> Any:
    """Declare them, and give where ``network create`` and others can stand beside them."""
    verbs = add_function(commands, read_table()["network"])
    retire = verbs.choices["retire"]
    retire.add_argument("--out", type=Path, required=True, help="file for the statement")
    retire.set_defaults(run=_retire)
    successor = command(
        verbs,
        "successor",
        _successor,
        "authority-spare-1 authority-new",
        add_passphrase,
        add_json_option,
    )
    successor.add_argument("folder", type=Path, help="of a root that is not stolen")
    successor.add_argument("new", type=Path, help="a new folder, to be taken elsewhere")
    sign = command(
        verbs, "sign", _sign, "authority-spare-1 retire.p2pmed", add_passphrase, add_json_option
    )
    sign.add_argument("folder", type=Path, help="of a root that is not stolen")
    sign.add_argument("statement", type=Path, help="the statement's file")
    return verbs


def add_retired(parser: argparse.ArgumentParser) -> None:
    """``--retired FILE``: what is known from elsewhere of stolen root keys."""
    parser.add_argument(
        "--retired",
        type=Path,
        action="append",
        default=[],
        metavar="FILE",
        help="the roots' statement that retires a root key; may be repeated",
    )


def network_id(text: str | None) -> bytes | None:
    """A network's id, known from elsewhere, if one was given. Raises ``ConfigError``."""
    try:
        found = bytes.fromhex(text or "")
    except ValueError:
        found = b""
    if text is not None and len(found) != 32:
        raise ConfigError("a network's id has 64 hex digits", hint="`p2pmed proof` tells it")
    return found or None


def _successor(parsed: argparse.Namespace) -> int:
    """Make a new root key that shall vote in a stolen one's place."""
    from p2pmed.node.home.setup import create_successor

    return print_answer(
        parsed, {"root": create_successor(parsed.folder, parsed.new, passphrase_of(parsed))}
    )


def _retire(parsed: argparse.Namespace) -> int:
    from p2pmed.node.home.setup import SUCCESSOR_FILE

    if parsed.successor:
        parsed.successor = Path(parsed.successor) / SUCCESSOR_FILE
    answer = call_operation(parsed)
    parsed.out.write_bytes(bytes.fromhex(answer.pop("statement")))
    return show_operation(parsed, {"statement": str(parsed.out), **answer})


def _sign(parsed: argparse.Namespace) -> int:
    """Sign a statement with a root key."""
    from p2pmed.node.home.setup import sign_retirement

    statement = read_named_file(parsed.statement, STATEMENT_BYTES_MAX, "statement")
    signed, words = sign_retirement(parsed.folder, statement, passphrase_of(parsed))
    replace_file(parsed.statement, signed)
    return print_answer(parsed, {"statement": str(parsed.statement), "signed_by": words})
