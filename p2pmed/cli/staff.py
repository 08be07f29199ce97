"""Who is at the device: ``unlock``, ``lock``, ``staff``.

A running node answers peers without anybody at it; patients' records open only while a staff
member has unlocked it.
"""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

from p2pmed.cli.derived_commands import add_function, call_operation, run_operation, show_operation
from p2pmed.cli.session import (
    add_home_option,
    command,
    home_of,
    passphrase_of,
    print_answer,
    read_secret,
)
from p2pmed.cli.table import read_table
from p2pmed.errors import ConfigError
from p2pmed.system import advice


def add(commands: Any) -> None:
    """Declare the commands."""
    add_function(commands, read_table()["session"])
    commands.choices["unlock"].set_defaults(run=_unlock)
    commands.choices["lock"].set_defaults(run=_lock)
    verbs = add_function(commands, read_table()["staff"])
    verbs.choices["passwd"].set_defaults(run=_passwd)
    pin = verbs.choices["pin"]
    pin.add_argument("--off", action="store_true", help="no PIN any more")
    pin.set_defaults(run=_pin)
    regain = command(verbs, "regain", _regain, "--home clinic-a", add_home_option)
    regain.add_argument("name", nargs="?", default="", help="whose passphrase, if several have one")
    regain.add_argument("--words-file", type=Path, help="file with the envelope's words")
    regain.add_argument("--new-passphrase-file", type=Path, help="file with the new passphrase")


def _unlock(parsed: argparse.Namespace) -> int:
    _must_run(parsed)
    parsed.by_pin = parsed.by_pin or parsed.pin_file is not None
    words = (
        read_secret(parsed.pin_file, "PIN: ", new=False)
        if parsed.by_pin
        else passphrase_of(parsed, person=parsed.name)
    )
    return show_operation(parsed, call_operation(parsed, words=words))


def _lock(parsed: argparse.Namespace) -> int:
    _must_run(parsed)
    return run_operation(parsed)


def _must_run(parsed: argparse.Namespace) -> None:
    from p2pmed.app.backup.backup_file import is_running

    if not is_running(home_of(parsed)):
        raise ConfigError("no node runs in that home", hint="start one with `p2pmed run`")


def _passwd(parsed: argparse.Namespace) -> int:
    """Change it, and say what keeps the old one."""
    from p2pmed.app.provisioning.system_service import Start, start_of

    status = run_operation(parsed)
    if parsed.json:
        return status
    if not parsed.start:
        print("the node starts with the home's own passphrase as before; --start changes that")
    elif start_of(home_of(parsed)) in (Start.PASSPHRASE, Start.UNATTENDED):
        print(f"let the service know the new one: `{advice.SERVICE_INSTALL}`, as before")
    return status


def _pin(parsed: argparse.Namespace) -> int:
    known = {"words": ""} if parsed.off else {}
    return show_operation(parsed, call_operation(parsed, **known))


def _regain(parsed: argparse.Namespace) -> int:
    """A new passphrase for a stopped home, by the words of its envelope."""
    from p2pmed.app.staff.reset_envelope import open_envelope

    words = read_secret(parsed.words_file, "the envelope's words: ", new=False)
    new = read_secret(parsed.new_passphrase_file, "new passphrase: ")
    who = open_envelope(home_of(parsed), words, new, name=parsed.name)
    # Without a name, a former administrator may know the words: a reset needs a code as well.
    by_page = "p2pmed start, and on the sign-in page these words with an administrator's code"
    return print_answer(parsed, {"staff": who, "next": "p2pmed staff envelope" if who else by_page})
