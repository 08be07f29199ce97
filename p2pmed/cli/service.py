"""``p2pmed service install | remove``: a node that starts when the machine does."""

from __future__ import annotations

import argparse
from collections.abc import Mapping
from typing import Any

from p2pmed.cli.session import (
    add_flag,
    add_home_option,
    command,
    group,
    home_of,
    passphrase_of,
    print_answer,
)
from p2pmed.system import advice


def add(commands: Any) -> None:
    """Declare the commands."""
    verbs = group(commands, "service", "run a node whenever the machine is on")
    install = command(verbs, "install", _install, "--home /home/mu/clinic-a", add_home_option)
    how = install.add_mutually_exclusive_group()
    add_flag(how, "--ask", "keep no secret: after each start the node waits for `p2pmed unlock`")
    add_flag(how, "--unattended", "keep the passphrase, so that programs read without a sign-in")
    command(verbs, "remove", _remove, "--home /home/mu/clinic-a", add_home_option)


def _install(parsed: argparse.Namespace) -> int:
    """Start the node with the machine, and again when it fails (on Linux, with sudo)."""
    from p2pmed.app.provisioning.system_service import install
    from p2pmed.values import asdict

    passphrase = "" if parsed.ask else passphrase_of(parsed)
    done = install(home_of(parsed), passphrase=passphrase, unattended=parsed.unattended)
    return print_answer(parsed, asdict(done), lines=_installed)


def _installed(answer: Mapping[str, Any]) -> list[str]:
    when = "with this machine" if answer["at_boot"] else "only when this account signs in"
    lines = [f"{answer['service']} starts {when}", f"its log: {answer['log']}"]
    if not answer["kept"]:
        lines.append("after each start it waits for its passphrase: `p2pmed unlock`")
    elif answer["unattended"]:
        where = "under a key of its TPM" if answer["tpm"] else "on its disk"
        lines.append(f"this machine keeps the passphrase {where}: a thief can read its records")
    else:
        lines.append("it syncs and votes by itself; records open when somebody signs in")
    if answer["firewall"]:
        lines.append(f"{answer['firewall']} lets neighbours in")
    return [*lines, *(f"{advice.BY_HAND}: {each}" for each in answer["to_do"])]


def _remove(parsed: argparse.Namespace) -> int:
    """Start the node with the machine no longer; the home stays."""
    from p2pmed.app.provisioning.system_service import remove

    return print_answer(parsed, {"removed": remove(home_of(parsed))})
