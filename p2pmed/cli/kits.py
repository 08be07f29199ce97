"""``p2pmed kits``: a county makes its villages' kits and slips, and a laptop starts from one."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

from p2pmed.cli.derived_commands import add_function, call_operation, show_operation
from p2pmed.cli.network import cheap_keystores, show_enrolled
from p2pmed.cli.session import (
    add_file,
    add_flag,
    add_json_option,
    add_passphrase,
    command,
    passphrase_of,
    read_secret,
    run_async,
)
from p2pmed.cli.table import read_table
from p2pmed.errors import ConfigError
from p2pmed.extras import OptionalExtra
from p2pmed.system import advice


def add(commands: Any) -> None:
    """Declare the commands."""
    verbs = add_function(commands, read_table()["kits"])
    for make in (verbs.choices["make"], verbs.choices["replace"]):
        make.add_argument(
            "--slips", type=Path, metavar="FILE", help="write the slips to print, as HTML"
        )
        make.set_defaults(run=_make)
    example = "clinic-a /media/stick --person 'Ma Aye'"
    start = command(verbs, "start", _start, example, add_passphrase, add_json_option)
    start.add_argument("folder", type=Path, help="a new folder: the home")
    start.add_argument("kit", type=Path, help="the kit's file, or a folder with kits")
    start.add_argument("--person", required=True, metavar="NAME", help="the first staff member")
    add_file(start, "--code-file", "the code on the slip")
    add_file(start, "--words-file", "the recovery words of the laptop that this one replaces")
    add_flag(start, "--again", "use a kit that has set up a computer already")


def _make(parsed: argparse.Namespace) -> int:
    if parsed.slips:
        OptionalExtra.PAGES.require()
        if parsed.slips.resolve().is_relative_to(Path(parsed.file).resolve()):
            raise ConfigError("the slips must not travel with the kits", hint="name another folder")
    words = read_secret(parsed.clerk_file, "passphrase for adding laptops: ", new=False)
    answer = call_operation(parsed, words=words)
    if parsed.slips:
        from p2pmed.app.provisioning.kits.answers import Slip
        from p2pmed.app.web.pages.kits import slips_file
        from p2pmed.storage.new_file import write_new_file

        slips = [Slip(**each) for each in answer["slips"]]
        write_new_file(parsed.slips, slips_file(slips).encode(), force=True)
    return show_operation(parsed, answer)


def _start(parsed: argparse.Namespace) -> int:
    """Set up a village's new home from its kit, and the code on its slip."""
    from p2pmed.app.provisioning.kits.first_start import start_from_kit
    from p2pmed.node.joining.mesh_settlement import own_replacement

    code = read_secret(parsed.code_file, "the code on the slip: ", new=False)
    passphrase = passphrase_of(parsed, confirm=True)
    starting = start_from_kit(
        parsed.folder,
        parsed.kit,
        code,
        person=parsed.person,
        passphrase=passphrase,
        again=parsed.again,
        words=read_secret(parsed.words_file, "", new=False) if parsed.words_file else "",
        cheap=cheap_keystores(),
    )
    status = show_enrolled(parsed, run_async(starting), passphrase)
    if own_replacement(parsed.folder).ledger and not (parsed.words_file or parsed.json):
        home = advice.quoted(parsed.folder)
        print("\nCAREFUL: this laptop replaces a lost one, and cannot read its records yet.")
        print(f"Enter that one's recovery words first: `p2pmed recovery use --home {home}`")
    return status
