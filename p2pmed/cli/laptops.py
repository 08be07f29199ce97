"""Enrolment over the LAN: ``p2pmed laptops`` at the county, ``p2pmed pair`` at a new laptop."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

from p2pmed.cli.derived_commands import add_function, call_operation, show_operation
from p2pmed.cli.network import cheap_keystores, show_enrolled
from p2pmed.cli.output import harmless
from p2pmed.cli.session import (
    add_file,
    add_home_option,
    add_json_option,
    add_passphrase,
    command,
    home_of,
    passphrase_of,
    print_answer,
    read_passphrase,
    read_secret,
    run_async,
)
from p2pmed.cli.table import read_table
from p2pmed.errors import INPUT_ERRORS, CredentialError

if TYPE_CHECKING:
    from p2pmed.identity.credentials import Credential


def add(commands: Any) -> None:
    """Declare the commands."""
    verbs = add_function(commands, read_table()["laptops"])
    verbs.choices["open"].set_defaults(run=_open)
    key = command(verbs, "key", _key, "/media/stick/authority --home county", add_home_option)
    key.add_argument("folder", type=Path, help="the authority's, whose passphrase is asked for")
    add_file(key, "--clerk-file", "the passphrase for adding laptops")
    pair = command(commands, "pair", _pair, "clinic-a", add_passphrase, add_json_option)
    pair.add_argument("folder", type=Path, help="the home that made the request")
    pair.add_argument("--county", default="", metavar="HOST:PORT", help="an address to dial")


def _open(parsed: argparse.Namespace) -> int:
    words = read_secret(parsed.clerk_file, "passphrase for adding laptops: ", new=False)
    return show_operation(parsed, call_operation(parsed, words=words))


def _key(parsed: argparse.Namespace) -> int:
    """Give a stopped county a key for adding laptops."""
    from p2pmed.node.joining.issuing_keys import create_issuing_key

    home = home_of(parsed)
    # It is the authority's passphrase, not the home's.
    passphrase = read_passphrase(None, parsed.passphrase_file, owner=parsed.folder)
    clerk = read_secret(parsed.clerk_file, "new passphrase for adding laptops: ")
    key = create_issuing_key(home, parsed.folder, passphrase, clerk, cheap=cheap_keystores())
    return print_answer(parsed, {"key": key.hex()}, then="`p2pmed run`, `p2pmed laptops open`")


def _pair(parsed: argparse.Namespace) -> int:
    """Enrol a new home at a county on this network, by two short codes."""
    passphrase = passphrase_of(parsed)
    return show_enrolled(parsed, run_async(_paired(parsed, passphrase)), passphrase)


async def _paired(parsed: argparse.Namespace, passphrase: str) -> Credential:
    from p2pmed.app.provisioning.laptops.pairing_client import ended, pair

    print("looking for a county that adds laptops", file=sys.stderr, flush=True)
    async with pair(parsed.folder, passphrase, address=parsed.county) as pairing:
        print(harmless(f"type this code at {pairing.network}: {pairing.code}"), file=sys.stderr)
        while True:
            print("the code that it then shows: ", end="", file=sys.stderr, flush=True)
            if not (typed := await _line()):
                raise ended()
            try:
                return await pairing.confirm(typed)
            except (*INPUT_ERRORS, CredentialError) as error:
                if pairing.is_over:
                    raise
                print(harmless(error.with_hint), file=sys.stderr)


async def _line() -> str:
    """A line of standard input, from a thread that does not keep Ctrl-C waiting."""
    import asyncio
    from concurrent.futures import Future
    from threading import Thread

    line: Future[str] = Future()
    line.set_running_or_notify_cancel()

    def read() -> None:
        with open(sys.stdin.fileno(), "rb", buffering=0, closefd=False) as unbuffered:
            line.set_result(unbuffered.readline(256).decode(errors="replace"))

    Thread(target=read, daemon=True).start()
    return await asyncio.wrap_future(line)
