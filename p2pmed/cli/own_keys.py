"""Keys of a person's own, in a file under a passphrase of theirs: made, and signed with."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import TYPE_CHECKING, Any

from p2pmed.cli.codes import ask_pin
from p2pmed.errors import ConfigError

if TYPE_CHECKING:
    from p2pmed.identity.persons import PersonKeys


def add_people(parser: argparse.ArgumentParser, text: str, *, signing: bool = False) -> None:
    """``--person FILE`` for each key file; ``signing``: ``--sign ROLE=FILE``."""
    name, metavar = ("--sign", "ROLE=FILE") if signing else ("--person", "FILE")
    parser.add_argument(
        name, dest="person", action="append", default=[], metavar=metavar, help=text or None
    )
    parser.set_defaults(signing=signing)


def people_values(parsed: argparse.Namespace) -> dict[str, Any]:
    """The people who were named, for an operation; asks for their passphrases."""
    roles, files = [], []
    for text in parsed.person:
        role, equals, file = text.partition("=") if parsed.signing else ("", "=", text)
        if not equals:
            raise ConfigError("--sign: ROLE=FILE is needed", hint="such as nurse=nurse.keys")
        roles.append(role)
        files.append(Path(file).absolute())
    return {
        "person_files": [str(file) for file in files],
        "person_passphrases": [
            ask_pin(f"passphrase of {f'the {role[:32]}' if role else file.name}: ")
            for role, file in zip(roles, files, strict=True)
        ],
        **({"person_roles": roles} if parsed.signing else {}),
    }


def make_own_keys(path: Path) -> PersonKeys:
    """New keys in a new file.

    Raises ``ConfigError`` for a passphrase that is easy to guess, or a file that exists.
    """
    from p2pmed.aio.clock import SystemEntropy
    from p2pmed.identity.chosen_secrets import check_chosen_secret
    from p2pmed.identity.keystore import seal_keystore
    from p2pmed.identity.persons import PersonKeys
    from p2pmed.storage.new_file import write_new_file

    passphrase = ask_pin("a passphrase for these keys: ", new=True)
    check_chosen_secret(passphrase)
    keys = PersonKeys.generate(SystemEntropy())
    sealed = seal_keystore(keys.to_secret_bytes(), passphrase, entropy=SystemEntropy())
    write_new_file(path, sealed)
    return keys
