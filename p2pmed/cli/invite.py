"""``p2pmed invite``: begin a network, print its invitation, or close it."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

from p2pmed.cli.session import (
    add_flag,
    add_json_option,
    add_passphrase,
    call_node,
    command,
    passphrase_of,
    print_answer,
    show_written,
)
from p2pmed.identity.roles import Role
from p2pmed.storage.files import open_passphrase


def add(commands: Any) -> None:
    """Declare the command."""
    example = "mu --role clinic --place shan"
    parser = command(commands, "invite", _invite, example, add_passphrase, add_json_option)
    parser.add_argument(
        "home",
        type=Path,
        metavar="folder",
        help="of the first device, a county or an authority",
    )
    parser.add_argument(
        "--role",
        choices=[role.value for role in Role if role is not Role.AUTHORITY],
        help="of those who join; a device, the default, runs without medicine",
    )
    parser.add_argument("--place", default="", help="catchment, such as county/village")
    add_flag(parser, "--close", "close all, or those of --role and --place; members stay")


def _invite(parsed: argparse.Namespace) -> int:
    """Print the secret with which programs join a network; a new folder begins one."""
    from p2pmed.node.home.setup import AUTHORITY_FILE
    from p2pmed.node.joining.invitations import invite
    from p2pmed.storage.home_folders import is_vacant

    if parsed.close:
        return _close(parsed)
    role = parsed.role or Role.DEVICE.value
    is_new = not (parsed.home / AUTHORITY_FILE).is_file() and is_vacant(parsed.home)
    if is_new:
        has_none = role == Role.DEVICE and not parsed.passphrase_file
    else:
        has_none = bool(open_passphrase(parsed.home))
    passphrase = None if has_none else passphrase_of(parsed, confirm=is_new)
    text = invite(parsed.home, role=role, place=parsed.place, passphrase=passphrase)
    return print_answer(parsed, {"invitation": text}, lines=lambda answer: [text])


def _close(parsed: argparse.Namespace) -> int:
    from p2pmed.node.joining.invitations import closed, closing

    for body in closing(parsed.home, parsed.place or None, parsed.role):
        fields = {
            "subject": f"hex:{body.subject.hex()}",
            "serial": f"hex:{body.serial.hex()}",
            "reason": body.reason.value,
            "text": body.text,
        }
        answer = call_node(
            parsed, "general.submit", {"kind": "credential.revoke", "fields": fields}
        )
        closed(parsed.home, body)
    return show_written(parsed, answer)
